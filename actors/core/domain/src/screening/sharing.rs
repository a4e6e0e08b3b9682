//! Private matching between agencies: the watch lists that this cluster shares, and the partners whose lists it checks
//! against.
//!
//! A *share* is one watch list that one partner agency is allowed to query.

use crate::base::codec::canonical;
use crate::base::id::{Digest, ListName, Principal, Timestamp};
use crate::screening::selection::DailyCounts;

/// The maximum number of shares (shared watch lists). The same limit applies to partners.
pub const SHARES_MAX: usize = 32;
/// The maximum length of a share or partner name, in bytes.
pub const NAME_MAX: usize = 48;
/// The prefix of a partner's list name in watch-list hits.
pub const PARTNER_LIST_PREFIX: &str = "partner:";

/// The Ed25519 public key that verifies each published edition of a share. The partner pins it.
pub type ShareKey = [u8; 32];

/// The terms on which one partner may query one watch list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareTerms {
    /// The watch list.
    pub list: ListName,
    /// The authenticated name of the partner, such as `system/north-port`.
    pub grantee: Principal,
    /// The number of identifiers that may be queried per UTC day.
    pub quota: u32,
    /// The public key.
    pub key: ShareKey,
    /// The commitment (salted hash) that refers to the stored record from which all secret keys of the share are
    /// derived.
    pub secret: Digest,
}

canonical!(struct ShareTerms { list, grantee, quota, key, secret });

/// A shared watch list and its usage counters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharedList {
    /// The terms of access.
    pub terms: ShareTerms,
    /// The number of manual key rotations.
    pub rotations: u32,
    /// The start of the last UTC day with a query.
    pub day: Timestamp,
    /// The number of queried identifiers counted against the quota on `day`.
    pub used: u32,
    /// The number of queried identifiers counted since the share was granted.
    pub total: u64,
}

canonical!(struct SharedList { terms, rotations, day, used, total });

impl SharedList {
    /// Returns the number of identifiers counted against the quota on the day of `now`.
    pub fn used_at(&self, now: Timestamp) -> u32 {
        if DailyCounts::for_day(now).start > self.day {
            0
        } else {
            self.used
        }
    }

    /// Identifiers that may still be queried on the day of `now`.
    pub fn remaining_quota(&self, now: Timestamp) -> u32 {
        self.terms.quota.saturating_sub(self.used_at(now))
    }
}

/// Another agency's share, against which every container is checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Partner {
    /// The name of the share at that agency.
    pub share: ListName,
    /// The pinned key.
    pub key: ShareKey,
}

canonical!(struct Partner { share, key });

/// A change to a share or partner, used as both command and event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The name of the share or partner.
    pub name: ListName,
    /// The kind of change.
    pub kind: ChangeKind,
    /// The reason for the change.
    pub reason: String,
}

canonical!(struct Change { name, kind, reason });

/// The kind of a [`Change`].
#[derive(Debug, Clone, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ChangeKind {
    /// Creates a share or changes its quota. An existing share retains its keys and usage.
    Grant(ShareTerms),
    /// Replaces a share's key for the oblivious pseudorandom function (OPRF). The public key that the partner pinned is
    /// unchanged.
    Rotate,
    /// Ends a share.
    Revoke,
    /// Adds a partner, or replaces its share and pinned key.
    AddPartner(Partner),
    /// Removes a partner. Its existing hits are retained.
    RemovePartner,
}

canonical!(enum ChangeKind { 1 => Grant(terms), 2 => Rotate, 3 => Revoke, 4 => AddPartner(partner), 5 => RemovePartner });

impl ChangeKind {
    /// Returns the name used in the API and logs.
    pub fn as_str(&self) -> &'static str {
        self.into()
    }
}

impl Change {
    /// The commitment to the secret of a granted share.
    pub fn secret(&self) -> Option<Digest> {
        match &self.kind {
            ChangeKind::Grant(terms) => Some(terms.secret),
            _ => None,
        }
    }

    /// Zeroes the keys, which differ between retries of the same grant.
    pub(crate) fn blank_keys(&mut self) {
        if let ChangeKind::Grant(terms) = &mut self.kind {
            (terms.key, terms.secret) = ([0; 32], Digest([0; 32]));
        }
    }
}
