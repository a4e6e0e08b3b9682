//! Whether two names are two people (P15).
//!
//! The maker of a login link can use it, and one account can be bound to two names in turn. So the ledger remembers who or what
//! stood behind each login. Two names that share one of those count as one person: their agreement raises the same alarm as a
//! ruling by one officer, and none of them can close it. Logging out does not erase this. An unconfirmed account also has its
//! sponsors as origins: see `users/confirmation.rs`.

use imbl::OrdMap;

use super::Ledger;
use crate::auth::access::Name;
use crate::base::codec::canonical;
use crate::base::id::{Digest, Principal, Timestamp};
use crate::base::refusal::{Refusal, RefusalReason};
use crate::base::version::Rule;
use crate::cluster::alarm::AlarmKey;
use crate::freight::equipment::EquipmentId;
use crate::log::event::{Actor, Event, Leaf};
use crate::log::transitions::Spot;
use crate::screening::ruling::{Awaited, WAITS_MS};

/// After a session has ended, a ruling made in it can wait for a second officer, and then for a third.
const REMEMBERED_MS: u64 = 2 * WAITS_MS;
/// Marks an origin that is an account at the identity provider.
const PROVIDER_PREFIX: &str = "account ";
/// Root's certificate after `portcullis setup`. Only the CA can give somebody this name.
const ROOT: &str = "system/root";

/// Who stood behind recent logins, and who is involved in standing alarms.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Origins {
    /// Who made each unused link, and who stood behind that name.
    link_makers: OrdMap<Digest, Vec<String>>,
    /// A name, a link maker or account that logged in under it, and until when that matters.
    logins: OrdMap<(String, String), Timestamp>,
    /// Everybody who may not close an alarm.
    involved: OrdMap<AlarmKey, Vec<String>>,
}

canonical!(struct Origins { link_makers, logins, involved });

impl Ledger {
    /// The name itself, and everybody and every account that can have acted under it lately.
    pub(super) fn origins_of(&self, name: &Principal) -> Vec<String> {
        self.origins_of_name(name.as_str())
    }

    pub(super) fn origins_of_name(&self, name: &str) -> Vec<String> {
        [vec![name.to_owned()], self.login_origins(name), self.sponsors_of(name)].concat()
    }

    fn login_origins(&self, name: &str) -> Vec<String> {
        let logins = self.origins.logins.range((name.to_owned(), String::new())..);
        let of_name = logins.take_while(|((known, _), _)| known.as_str() == name);
        let current = of_name.filter(|(_, until)| self.now < **until);
        current.map(|((_, origin), _)| origin.clone()).collect()
    }

    /// Whether another person can have logged in under this name lately.
    pub(super) fn was_open_to_others(&self, name: &str) -> bool {
        self.login_origins(name)
            .iter()
            .any(|origin| origin.as_str() != name && !origin.starts_with(PROVIDER_PREFIX))
    }

    /// The other names that count as the same person in four-eyes rules.
    pub fn same_person_as(&self, name: &Name) -> Vec<String> {
        let name = name.to_string();
        let origins = self.origins_of_name(&name);
        let mut names = self.sponsored_by(&origins);
        for ((other, origin), until) in &self.origins.logins {
            if self.now < *until && origins.contains(origin) {
                names.push(other.clone());
            }
        }
        names.extend(origins);
        names.retain(|other| *other != name && !other.starts_with(PROVIDER_PREFIX));
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Refuses a second officer who has another name than the first, but can be the same person.
    pub(super) fn check_two_people(&self, first: &Principal, second: &Principal) -> Result<(), Refusal> {
        let applies = first != second && self.holds(Rule::AccountsAreLocal);
        let Some(origin) = self.shared_origin(first, second).filter(|_| applies) else {
            return Ok(());
        };
        let why = format!(
            "{first} and {second} count as one person, because {origin} can have acted as both through a login link or an \
             unconfirmed account; ask another officer, or have the accounts confirmed (`user confirm --help`)"
        );
        Err(Refusal::new(RefusalReason::OwnRuling, "context.principal", why))
    }

    /// Somebody or some account that can have acted under both names.
    pub(super) fn shared_origin(&self, one: &Principal, other: &Principal) -> Option<String> {
        let others = self.origins_of(other);
        self.origins_of(one).into_iter().find(|origin| others.contains(origin))
    }

    /// The first officer, if the event is a second one's agreement. A third officer agrees with one of two.
    pub(super) fn first_of_pair(&self, event: &Event, at: Timestamp) -> Option<Principal> {
        match event {
            Event::Ruled { first, .. } => first.as_ref().map(|first| first.adjudication.by.clone()),
            Event::Adjudicated { inspection, ruling, .. } => match self.cases.get(*inspection)?.awaited(at)? {
                Awaited::Third { first, second, .. } => {
                    let agreeing = [first, second].into_iter().find(|one| one.ruling == *ruling);
                    agreeing.map(|one| one.by.clone())
                }
                Awaited::Second { .. } => None,
            },
            _ => None,
        }
    }

    /// Whether the next entry is a four-eyes ruling in which one person can have acted as both officers.
    pub fn may_be_one_person(&self, leaf: &Leaf) -> bool {
        match (self.first_of_pair(&leaf.event, leaf.at), &leaf.actor) {
            (Some(first), Actor::External { principal, .. }) => self.shared_origin(&first, principal).is_some(),
            _ => false,
        }
    }

    /// Refuses a response to an alarm from somebody whom it is about.
    pub(super) fn check_uninvolved(&self, alarm: &AlarmKey, by: &Principal) -> Result<(), Refusal> {
        // Root invites the first administrator, so it is an origin of most unconfirmed accounts. It is also the last resort.
        if by.as_str() == ROOT && self.holds(Rule::AccountsAreLocal) {
            return Ok(());
        }
        let involved = self.origins.involved.get(alarm).map_or(&[][..], Vec::as_slice);
        let why = match self.origins_of(by).into_iter().find(|origin| involved.contains(origin)) {
            None => return Ok(()),
            Some(origin) if self.holds(Rule::AccountsAreLocal) => {
                let who = if origin == by.as_str() {
                    origin
                } else {
                    format!("{by} counts as {origin}, who")
                };
                format!(
                    "{who} is involved in {alarm}; another person has to answer it. If nobody is left, root on a node runs \
                     `alarm ack`, with that node's certificate as --identity unless `setup` installed it"
                )
            }
            Some(origin) if origin == by.as_str() => {
                format!("{by} is involved in {alarm}; another person has to answer it")
            }
            Some(origin) => format!(
                "{by} logged in through {origin}, who is involved in {alarm}; another person has to answer it, with a certificate \
                 or an account of their own"
            ),
        };
        Err(Refusal::new(RefusalReason::OwnRuling, "context.principal", why))
    }

    pub(super) fn note_link(&mut self, link: Digest, maker: &Principal) {
        if self.holds(Rule::FourEyesAreIndependent) {
            let makers = std::mem::take(&mut self.origins.link_makers).into_iter();
            self.origins.link_makers = makers.filter(|(link, _)| self.sessions.link(link).is_some()).collect();
            let origins = self.origins_of(maker);
            self.origins.link_makers.insert(link, origins);
        }
    }

    pub(super) fn note_login(&mut self, name: &Name, link: Option<Digest>, ends: Timestamp) {
        let origins = match link {
            Some(link) => self.origins.link_makers.remove(&link),
            None => self
                .accounts
                .get(name)
                .map(|id| vec![format!("{PROVIDER_PREFIX}{:.16}", id.to_string())]),
        };
        if let Some(origins) = origins {
            self.remember_origins(name, origins, ends);
        }
    }

    pub(super) fn forget_origins(&mut self, name: &str) {
        let logins = std::mem::take(&mut self.origins.logins).into_iter();
        self.origins.logins = logins.filter(|((known, _), _)| known.as_str() != name).collect();
    }

    /// Records who can act under a name until `ends`.
    pub(super) fn remember_origins(&mut self, name: &Name, origins: Vec<String>, ends: Timestamp) {
        let logins = std::mem::take(&mut self.origins.logins).into_iter();
        self.origins.logins = logins.filter(|(_, until)| self.now < *until).collect();
        for origin in origins {
            let until = self.origins.logins.entry((name.to_string(), origin)).or_insert(ends);
            *until = ends.plus_millis(REMEMBERED_MS).max(*until);
        }
    }

    /// Raises the alarm about a ruling that lacks an independent second officer.
    pub(super) fn raise_alone(&mut self, spot: Spot, equipment: &EquipmentId, officers: &[&Principal], what: String) {
        let key = AlarmKey::Alone(equipment.clone());
        if !self.holds(Rule::FourEyesAreIndependent) {
            return self.raise(key, spot.entry, spot.at, what);
        }
        self.raise(key.clone(), spot.entry, spot.at, format!("{equipment}: {what}"));
        self.involve(key, officers);
    }

    /// Keeps these officers from answering a standing alarm.
    pub(super) fn involve(&mut self, key: AlarmKey, officers: &[&Principal]) {
        if self.alarms.get(&key).is_some() {
            let origins: Vec<String> = officers.iter().flat_map(|officer| self.origins_of(officer)).collect();
            let involved = self.origins.involved.entry(key).or_default();
            involved.extend(origins);
            involved.sort_unstable();
            involved.dedup();
        }
    }

    /// Raises that alarm if one person can have been both officers.
    pub(super) fn check_pair(&mut self, spot: Spot, equipment: &EquipmentId, first: &Principal, second: &Principal) {
        if let Some(origin) = self.shared_origin(first, second) {
            let what = format!("{first} and {second} agreed, and {origin} can have acted as both");
            self.raise_alone(spot, equipment, &[first, second], what);
        }
    }

    /// Whether somebody may not answer this alarm, so that only an acknowledgement ends it.
    pub fn is_guarded(&self, alarm: &AlarmKey) -> bool {
        self.origins.involved.contains_key(alarm)
    }

    pub(super) fn forget_involved(&mut self, alarm: &AlarmKey) {
        if self.alarms.get(alarm).is_none() {
            self.origins.involved.remove(alarm);
        }
    }
}
