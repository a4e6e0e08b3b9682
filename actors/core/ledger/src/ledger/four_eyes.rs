//! Checks that the two names in a four-eyes approval belong to different people.
//!
//! The creator of a login link can use it, and one account can be bound to two names in turn. The ledger therefore
//! records the *origins* of each login: the link creator or account that could have performed it. Two names with a
//! shared origin count as one person. Their agreement raises the same alarm as a ruling by a single officer, and
//! neither can close that alarm. Origins outlive a logout. An unconfirmed account also has its *sponsors* as origins,
//! such as the administrators who set it up or reset it and so could be using it; see `users/confirmation.rs`.

use imbl::OrdMap;
use portcullis_domain::access::Name;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::canonical;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{Digest, Principal, Timestamp};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::ruling::{Awaited, PENDING_RULING_TTL_MS};
use portcullis_domain::transitions::LogPosition;

use super::Ledger;

/// How long origins outlive their session. This covers two waiting periods, because a ruling from that session can wait
/// for a second officer and then for a third.
const ORIGIN_RETENTION_MS: u64 = 2 * PENDING_RULING_TTL_MS;
/// Marks an origin that is an account at the identity provider.
const PROVIDER_PREFIX: &str = "account ";
/// The name in root's certificate after `portcullis setup`. Only the CA can issue it.
pub(super) const ROOT: &str = "system/root";

/// The origins of recent logins, and the people involved in active alarms.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Origins {
    /// The creator of each unused login link, and that creator's origins.
    link_creators: OrdMap<Digest, Vec<String>>,
    /// Expiry time of each (name, origin) pair.
    logins: OrdMap<(String, String), Timestamp>,
    /// For each alarm, the origins that are barred from acknowledging or shelving it.
    involved: OrdMap<AlarmKey, Vec<String>>,
}

canonical!(struct Origins { link_creators, logins, involved });

impl Ledger {
    /// Returns `name` and every person or account that could have acted under it recently.
    pub(super) fn origins_of(&self, name: &Principal) -> Vec<String> {
        self.origins_of_name(name.as_str())
    }

    pub(super) fn origins_of_name(&self, name: &str) -> Vec<String> {
        [vec![name.to_owned()], self.login_origins(name), self.sponsors_of(name)].concat()
    }

    fn login_origins(&self, name: &str) -> Vec<String> {
        let logins = self.origins.logins.range((name.to_owned(), String::new())..);
        let matching = logins.take_while(|((login_name, _), _)| login_name.as_str() == name);
        let current = matching.filter(|(_, until)| self.now < **until);
        current.map(|((_, origin), _)| origin.clone()).collect()
    }

    /// Returns whether another person could have logged in under this name recently.
    pub(super) fn was_accessible_to_others(&self, name: &str) -> bool {
        self.login_origins(name)
            .iter()
            .any(|origin| origin.as_str() != name && !origin.starts_with(PROVIDER_PREFIX))
    }

    /// Returns the other names that count as the same person in four-eyes rules.
    pub fn names_of_same_person(&self, name: &Name) -> Vec<String> {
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

    /// Refuses a second officer who has a different name from the first but could be the same person.
    pub(super) fn check_two_people_ungated(&self, first: &Principal, second: &Principal) -> Result<(), Refusal> {
        let Some(origin) = self.shared_origin(first, second).filter(|_| first != second) else {
            return Ok(());
        };
        let detail = detail!("four-eyes-same-person", first, second, origin);
        Err(Refusal::typed(RefusalReason::OwnRuling, "context.principal", detail))
    }

    /// Returns a person or account that could have acted under both names, if any.
    pub(super) fn shared_origin(&self, first: &Principal, second: &Principal) -> Option<String> {
        let second_origins = self.origins_of(second);
        self.origins_of(first)
            .into_iter()
            .find(|origin| second_origins.contains(origin))
    }

    /// Returns the earlier officer that this ruling agrees with, if any. A third officer agrees with one of the first
    /// two.
    pub(super) fn agreeing_officer(&self, event: &Event, at: Timestamp) -> Option<Principal> {
        match event {
            Event::Ruled { first, .. } => first.as_ref().map(|first| first.adjudication.by.clone()),
            Event::Adjudicated { inspection, ruling, .. } => match self.cases.get(*inspection)?.pending_ruling(at)? {
                Awaited::Third { first, second, .. } => {
                    let agreeing = [first, second]
                        .into_iter()
                        .find(|adjudication| adjudication.ruling == *ruling);
                    agreeing.map(|adjudication| adjudication.by.clone())
                }
                Awaited::Second { .. } => None,
            },
            _ => None,
        }
    }

    /// Returns whether `leaf`, the next entry, is a four-eyes ruling in which one person could have acted as both
    /// officers.
    pub fn may_be_one_person(&self, leaf: &Leaf) -> bool {
        match (self.agreeing_officer(&leaf.event, leaf.at), &leaf.actor) {
            (Some(first), Actor::External { principal, .. }) => self.shared_origin(&first, principal).is_some(),
            _ => false,
        }
    }

    /// Refuses to let a person involved in an alarm acknowledge or shelve it.
    pub(super) fn check_uninvolved(&self, alarm: &AlarmKey, by: &Principal) -> Result<(), Refusal> {
        if let Some(result) = self.legacy_check_uninvolved(alarm, by) {
            return result;
        }
        // Root may always respond, as a last resort. Root invites the first administrator and so is an origin of most
        // unconfirmed accounts. Without this exemption, it would count as involved in all their alarms.
        if by.as_str() == ROOT {
            return Ok(());
        }
        let Some(origin) = self.involved_origin(alarm, by) else {
            return Ok(());
        };
        let subject = if origin == by.as_str() {
            Value::Text(origin.into())
        } else {
            Value::Detail(detail!("alarm-counts-as", principal = by, origin))
        };
        let detail = detail!("alarm-own", subject, alarm);
        Err(Refusal::typed(RefusalReason::OwnRuling, "context.principal", detail))
    }

    /// Returns an identity that is involved in `alarm` and could have acted as `by`.
    pub(super) fn involved_origin(&self, alarm: &AlarmKey, by: &Principal) -> Option<String> {
        let involved = self.origins.involved.get(alarm).map_or(&[][..], Vec::as_slice);
        self.origins_of(by).into_iter().find(|origin| involved.contains(origin))
    }

    pub(super) fn record_link_creator(&mut self, link: Digest, creator: &Principal) {
        let creators = std::mem::take(&mut self.origins.link_creators).into_iter();
        self.origins.link_creators = creators
            .filter(|(link, _)| self.sessions.link(link).is_some())
            .collect();
        let origins = self.origins_of(creator);
        self.origins.link_creators.insert(link, origins);
    }

    pub(super) fn record_login_origins(&mut self, name: &Name, link: Option<Digest>, session_end: Timestamp) {
        let origins = match link {
            Some(link) => self.origins.link_creators.remove(&link),
            None => self
                .identities
                .accounts()
                .get(name)
                .map(|id| vec![format!("{PROVIDER_PREFIX}{:.16}", id.to_string())]),
        };
        if let Some(origins) = origins {
            self.add_login_origins(name, origins, session_end);
        }
    }

    pub(super) fn remove_login_origins(&mut self, name: &str) {
        let logins = std::mem::take(&mut self.origins.logins).into_iter();
        self.origins.logins = logins
            .filter(|((login_name, _), _)| login_name.as_str() != name)
            .collect();
    }

    /// Records the origins that can act under `name` until `access_end`.
    pub(super) fn add_login_origins(&mut self, name: &Name, origins: Vec<String>, access_end: Timestamp) {
        let logins = std::mem::take(&mut self.origins.logins).into_iter();
        self.origins.logins = logins.filter(|(_, expires_at)| self.now < *expires_at).collect();
        for origin in origins {
            let expires_at = self
                .origins
                .logins
                .entry((name.to_string(), origin))
                .or_insert(access_end);
            *expires_at = access_end.plus_millis(ORIGIN_RETENTION_MS).max(*expires_at);
        }
    }

    /// Raises the alarm for a ruling without an independent second officer.
    pub(super) fn raise_single_officer_alarm(
        &mut self,
        position: LogPosition,
        equipment: &EquipmentId,
        officers: &[&Principal],
        detail: Detail,
    ) {
        let key = AlarmKey::Alone(equipment.clone());
        if self.legacy_single_officer_alarm(position, &key, &detail).is_some() {
            return;
        }
        self.raise_or_renew_alarm(
            key.clone(),
            position.entry,
            position.at,
            detail!("four-eyes-bypassed", container = equipment, cause = detail),
        );
        self.bar_from_acknowledging(key, officers);
    }

    /// Bars these officers from acknowledging or shelving an existing alarm.
    pub(super) fn bar_from_acknowledging(&mut self, key: AlarmKey, officers: &[&Principal]) {
        if self.alarms.get(&key).is_some() {
            let origins: Vec<String> = officers.iter().flat_map(|officer| self.origins_of(officer)).collect();
            let involved = self.origins.involved.entry(key).or_default();
            involved.extend(origins);
            involved.sort_unstable();
            involved.dedup();
        }
    }

    /// Raises the single-officer alarm if one person could have acted as both officers.
    pub(super) fn raise_if_same_person(
        &mut self,
        position: LogPosition,
        equipment: &EquipmentId,
        first: &Principal,
        second: &Principal,
    ) {
        if let Some(origin) = self.shared_origin(first, second) {
            let detail = detail!("four-eyes-shared-origin", first, second, origin);
            self.raise_single_officer_alarm(position, equipment, &[first, second], detail);
        }
    }

    /// Returns whether anyone is barred from responding to this alarm. Such an alarm ends only when it is acknowledged.
    pub fn needs_independent_acknowledgement(&self, alarm: &AlarmKey) -> bool {
        self.origins.involved.contains_key(alarm)
    }

    pub(super) fn prune_involved_people(&mut self, alarm: &AlarmKey) {
        if self.alarms.get(alarm).is_none() {
            self.origins.involved.remove(alarm);
        }
    }
}
