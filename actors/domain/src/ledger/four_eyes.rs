//! Whether two names are two people (P15).
//!
//! The maker of a login link can use it, and one account can be bound to two names in turn. So the ledger remembers who or what
//! stood behind each login. Two names that share one of those count as one person: their agreement raises the same alarm as a
//! ruling by one officer, and none of them can close it. Logging out does not erase this.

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
        let name = name.to_string();
        let logins = self.origins.logins.range((name.clone(), String::new())..);
        let of_name = logins.take_while(|((known, _), _)| *known == name);
        let current = of_name.filter(|(_, until)| self.now < **until);
        let origins: Vec<String> = current.map(|((_, origin), _)| origin.clone()).collect();
        [vec![name], origins].concat()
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
        let involved = self.origins.involved.get(alarm).map_or(&[][..], Vec::as_slice);
        let why = match self.origins_of(by).into_iter().find(|origin| involved.contains(origin)) {
            None => return Ok(()),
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
                .map(|id| vec![format!("account {:.16}", id.to_string())]),
        };
        let Some(origins) = origins else { return };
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
    pub(super) fn is_guarded(&self, alarm: &AlarmKey) -> bool {
        self.origins.involved.contains_key(alarm)
    }

    pub(super) fn forget_involved(&mut self, alarm: &AlarmKey) {
        if self.alarms.get(alarm).is_none() {
            self.origins.involved.remove(alarm);
        }
    }
}
