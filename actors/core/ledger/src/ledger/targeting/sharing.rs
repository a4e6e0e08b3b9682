//! Watch list sharing with other agencies: grants shares, charges queries to their quotas, and registers partners.
//!
//! A *share* is another agency's permission to query one of this port's watch lists. A *partner* is an agency whose
//! list this port queries.

use imbl::OrdMap;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::canonical;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, ListName, Timestamp};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::selection::{DailyCounts, Ground};
use portcullis_domain::sharing::{Change, ChangeKind, NAME_MAX, Partner, SHARES_MAX, ShareTerms, SharedList};

use super::refuse;
use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger};

#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Sharing {
    shares: OrdMap<ListName, SharedList>,
    partners: OrdMap<ListName, Partner>,
}

canonical!(struct Sharing { shares, partners });

impl Ledger {
    /// Returns the shares, which let other agencies query a watch list, sorted by name.
    pub fn shares(&self) -> impl Iterator<Item = (&ListName, &SharedList)> {
        self.sharing.shares.iter()
    }

    /// Returns the share with this name.
    pub fn share(&self, name: &ListName) -> Option<&SharedList> {
        self.sharing.shares.get(name)
    }

    /// Returns the agencies whose lists this port queries, sorted by name.
    pub fn partners(&self) -> impl Iterator<Item = (&ListName, &Partner)> {
        self.sharing.partners.iter()
    }

    /// Whether any partner is registered.
    pub fn has_partners(&self) -> bool {
        !self.sharing.partners.is_empty()
    }

    pub(super) fn change_sharing(&self, mut change: Change) -> Result<Decision, Refusal> {
        check_reason(&change.reason)?;
        let (name, partners) = (&change.name, &self.sharing.partners);
        if name.as_str().len() > NAME_MAX {
            let detail = detail!("share-name-too-long", max = NAME_MAX);
            return refuse(RefusalReason::InvalidArgument, "name", detail);
        }
        let has_effect = match &mut change.kind {
            ChangeKind::Grant(terms) => self.check_grant(name, terms)?,
            ChangeKind::Rotate | ChangeKind::Revoke => self.require_share(name).map(|_| true)?,
            ChangeKind::AddPartner(_) if partners.len() >= SHARES_MAX && !partners.contains_key(name) => {
                let detail = detail!("partners-limit", max = SHARES_MAX);
                return refuse(RefusalReason::TooMany, "name", detail);
            }
            ChangeKind::AddPartner(partner) => partners.get(name) != Some(&*partner),
            ChangeKind::RemovePartner if partners.contains_key(name) => true,
            ChangeKind::RemovePartner => {
                let detail = detail!("partner-unknown", name);
                return refuse(RefusalReason::UnknownList, "name", detail);
            }
        };
        match has_effect {
            true => Decision::event(Event::SharingChanged { change }),
            false => Decision::no_change(Answer::Done),
        }
    }

    /// Validates a grant and returns whether it changes anything. If the share exists, copies its keys into `terms`.
    fn check_grant(&self, name: &ListName, terms: &mut ShareTerms) -> Result<bool, Refusal> {
        if terms.quota == 0 {
            return refuse(RefusalReason::InvalidArgument, "quota", detail!("value-below-one"));
        }
        if !self.targeting.watch_lists.contains_key(&terms.list) {
            let detail = detail!("watch-list-unknown", list = terms.list);
            return refuse(RefusalReason::UnknownList, "list", detail);
        }
        match self.share(name).map(|share| &share.terms) {
            Some(old) if old.list != terms.list || old.grantee != terms.grantee => {
                let detail = detail!("share-name-taken", name, list = old.list, grantee = old.grantee);
                refuse(RefusalReason::InvalidArgument, "name", detail)
            }
            Some(old) => {
                (terms.key, terms.secret) = (old.key, old.secret);
                Ok(old.quota != terms.quota)
            }
            None if self.sharing.shares.len() >= SHARES_MAX => {
                let detail = detail!("shares-limit", max = SHARES_MAX);
                refuse(RefusalReason::TooMany, "name", detail)
            }
            None => Ok(true),
        }
    }

    fn require_share(&self, name: &ListName) -> Result<&SharedList, Refusal> {
        self.share(name).ok_or_else(|| {
            let detail = detail!("share-unknown", name);
            Refusal::typed(RefusalReason::UnknownList, "name", detail)
        })
    }

    /// Refuses the removal of a list that is shared with another agency.
    pub(in crate::ledger) fn check_unshared(&self, list: &ListName) -> Result<(), Refusal> {
        match self.shares().find(|(_, share)| share.terms.list == *list) {
            Some((name, _)) => {
                let detail = detail!("watch-list-shared", list, name);
                refuse(RefusalReason::InvalidArgument, "name", detail)
            }
            None => Ok(()),
        }
    }

    /// Charges a query to a share's quota in full, or refuses it. `key_version` is the secret and rotation count from
    /// which the node derived its key.
    pub(in crate::ledger) fn charge_share(
        &self,
        name: &ListName,
        key_version: (Digest, u32),
        identifiers: u32,
    ) -> Result<Decision, Refusal> {
        let share = self.require_share(name)?;
        if (share.terms.secret, share.rotations) != key_version {
            return refuse(RefusalReason::StalePlan, "edition", detail!("share-key-rotated"));
        }
        let (quota, remaining) = (share.terms.quota, share.remaining_quota(self.now));
        if identifiers > remaining {
            let detail = detail!("share-quota-spent", remaining, quota);
            return refuse(RefusalReason::QuotaSpent, "blinded", detail);
        }
        Decision::event(Event::ShareQueried {
            share: name.clone(),
            grantee: share.terms.grantee.clone(),
            identifiers,
        })
    }

    /// Updates `grounds` so that a current partner has a [`Ground::NotChecked`] exactly if it is in `unchecked`.
    /// Grounds of removed partners are left as they are.
    pub(super) fn update_unchecked_grounds(&self, grounds: &mut Vec<Ground>, unchecked: &[ListName]) {
        for (name, _) in self.partners() {
            let ground = Ground::NotChecked(name.clone());
            if !unchecked.contains(name) {
                grounds.retain(|existing| *existing != ground);
            } else if !grounds.contains(&ground) {
                grounds.push(ground);
            }
        }
    }

    pub(in crate::ledger) fn evolve_sharing(&mut self, Change { name, kind, .. }: Change) {
        let Sharing { shares, partners } = &mut self.sharing;
        match kind {
            ChangeKind::Grant(terms) => {
                let new_share = || SharedList {
                    terms: terms.clone(),
                    rotations: 0,
                    day: Timestamp::ZERO,
                    used: 0,
                    total: 0,
                };
                shares.entry(name).or_insert_with(new_share).terms.quota = terms.quota;
            }
            ChangeKind::Rotate => {
                if let Some(share) = shares.get_mut(&name) {
                    share.rotations = share.rotations.wrapping_add(1);
                }
            }
            ChangeKind::Revoke => drop(shares.remove(&name)),
            ChangeKind::AddPartner(partner) => drop(partners.insert(name, partner)),
            ChangeKind::RemovePartner => {
                partners.remove(&name);
                self.alarms.remove(&AlarmKey::Partner(name));
            }
        }
    }

    pub(in crate::ledger) fn record_share_query(&mut self, name: &ListName, identifiers: u32, at: Timestamp) {
        if let Some(share) = self.sharing.shares.get_mut(name) {
            share.used = share.used_at(at).saturating_add(identifiers);
            share.day = share.day.max(DailyCounts::for_day(at).start);
            share.total += u64::from(identifiers);
        }
    }
}
