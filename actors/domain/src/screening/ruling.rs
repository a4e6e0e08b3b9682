//! Rulings that take two officers, and cases that one of them has reserved.
//!
//! Whoever decides second must not lean on who decided first. So the first ruling waits sealed: the decision log has its salted hash, the
//! ledger keeps what it says and tells nobody, and the second officer's ruling opens it. If they differ, a third one decides and sees both,
//! or one of the two concedes.

use crate::base::codec::{canonical, to_bytes};
use crate::base::id::{CommandNo, Digest, InspectionNo, Principal, Timestamp};
use crate::screening::adjudication::{Adjudication, Ruling};

pub use crate::screening::policy::four_eyes::TwoOfficers;

/// A ruling waits so long for another officer, milliseconds: a shift. Then it counts for nothing.
pub const WAITS_MS: u64 = 8 * 3600 * 1000;
/// A case is reserved for so long at most, milliseconds.
pub const RESERVED_MAX_MS: u64 = 3600 * 1000;

/// An officer works on a case: nobody else begins with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reservation {
    /// Who.
    pub by: Principal,
    /// Until when.
    pub ends: Timestamp,
}

canonical!(struct Reservation { by, ends });

/// What the first officer has decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirstRuling {
    /// What, by whom, when and why.
    pub adjudication: Adjudication,
    /// Random, so that nobody finds out by trying which ruling has the hash.
    pub salt: [u8; 16],
}

canonical!(struct FirstRuling { adjudication, salt });

impl FirstRuling {
    /// What the decision log has of it until it is opened.
    pub fn seal(&self, no: InspectionNo) -> Digest {
        Digest::of(&to_bytes(&(no, self.clone())))
    }
}

/// A case that waits for another officer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Awaited {
    /// For one who does not know yet what the first one has decided.
    Second {
        /// The first officer.
        by: Principal,
        /// Hash of what was decided.
        seal: Digest,
        /// When.
        at: Timestamp,
        /// When it counts for nothing any more.
        ends: Timestamp,
    },
    /// For one who settles what two officers see differently.
    Third {
        /// What the first one has decided.
        first: Adjudication,
        /// And the second one.
        second: Adjudication,
        /// When both count for nothing any more.
        ends: Timestamp,
    },
}

canonical!(enum Awaited { 1 => Second { by, seal, at, ends }, 2 => Third { first, second, ends } });

impl Awaited {
    /// When it is over.
    pub fn ends(&self) -> Timestamp {
        match self {
            Self::Second { ends, .. } | Self::Third { ends, .. } => *ends,
        }
    }

    /// The ruling with which an officer concedes a disagreement: that of the other one.
    pub(crate) fn concession(&self, officer: &Principal) -> Option<Ruling> {
        match self {
            Self::Third { first, second, .. } if first.by == *officer => Some(second.ruling),
            Self::Third { first, second, .. } if second.by == *officer => Some(first.ruling),
            _ => None,
        }
    }

    /// Whether an officer has decided already.
    pub fn has(&self, officer: &Principal) -> bool {
        match self {
            Self::Second { by, .. } => by == officer,
            Self::Third { first, second, .. } => first.by == *officer || second.by == *officer,
        }
    }
}

/// How officers stand to an open case.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Attention {
    /// Who works on it.
    pub reservation: Option<Reservation>,
    /// Whom it waits for.
    pub awaited: Option<Awaited>,
    /// The last command that changed what a ruling rests on, if others came after it.
    pub facts: Option<CommandNo>,
}

canonical!(struct Attention { reservation, awaited, facts });
