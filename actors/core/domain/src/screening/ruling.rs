//! Four-eyes rulings and case reservations.
//!
//! The second officer must decide independently, so the first ruling is sealed: the decision log records only its
//! salted hash, and the ledger stores its content without exposing it. The second ruling unseals it. If the two differ,
//! a third officer sees both and decides, or one of the two officers concedes.

use crate::base::codec::{canonical, to_bytes};
use crate::base::id::{CommandNo, Digest, InspectionNo, Principal, Timestamp};
use crate::screening::adjudication::{Adjudication, Ruling};

pub use crate::screening::policy::four_eyes::FourEyesRule;

/// How long a ruling may await another officer before it expires, in milliseconds: one shift.
pub const PENDING_RULING_TTL_MS: u64 = 8 * 3600 * 1000;

/// The maximum duration of a reservation, in milliseconds.
pub const MAX_RESERVATION_MS: u64 = 3600 * 1000;

/// An officer's temporary lock on a case, which stops others from starting work on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reservation {
    /// The officer who holds the reservation.
    pub by: Principal,
    /// The expiry time.
    pub ends: Timestamp,
}

canonical!(struct Reservation { by, ends });

/// The content of the first officer's sealed ruling.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirstRuling {
    /// The ruling, with its officer, time and reason.
    pub adjudication: Adjudication,
    /// A random salt that prevents brute-forcing the ruling from its hash.
    pub salt: [u8; 16],
}

canonical!(struct FirstRuling { adjudication, salt });

impl FirstRuling {
    /// Returns the hash that represents this ruling in the decision log until it is unsealed.
    pub fn seal(&self, no: InspectionNo) -> Digest {
        Digest::of(&to_bytes(&(no, self.clone())))
    }
}

/// The state of a ruling that awaits another officer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Awaited {
    /// Awaits a second officer, who cannot see the first ruling yet.
    Second {
        /// The first officer.
        by: Principal,
        /// The salted hash of the first ruling.
        seal: Digest,
        /// The time of the first ruling.
        at: Timestamp,
        /// When the first ruling expires.
        ends: Timestamp,
    },
    /// Awaits a third officer to resolve a disagreement.
    Third {
        /// The first officer's ruling.
        first: Adjudication,
        /// The second officer's ruling.
        second: Adjudication,
        /// When both rulings expire.
        ends: Timestamp,
    },
}

canonical!(enum Awaited { 1 => Second { by, seal, at, ends }, 2 => Third { first, second, ends } });

impl Awaited {
    /// Returns the expiry time.
    pub fn expires_at(&self) -> Timestamp {
        match self {
            Self::Second { ends, .. } | Self::Third { ends, .. } => *ends,
        }
    }

    /// Returns the other officer's ruling, which `officer` must adopt to concede a disagreement.
    pub fn concession(&self, officer: &Principal) -> Option<Ruling> {
        match self {
            Self::Third { first, second, .. } if first.by == *officer => Some(second.ruling),
            Self::Third { first, second, .. } if second.by == *officer => Some(first.ruling),
            _ => None,
        }
    }

    /// Returns whether `officer` has already ruled.
    pub fn has_ruling_by(&self, officer: &Principal) -> bool {
        match self {
            Self::Second { by, .. } => by == officer,
            Self::Third { first, second, .. } => first.by == *officer || second.by == *officer,
        }
    }
}

/// The reservation and four-eyes state of an open case.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RulingState {
    /// The reservation of the officer working on the case.
    pub reservation: Option<Reservation>,
    /// The ruling that awaits another officer.
    pub awaited: Option<Awaited>,
    /// The last command that changed facts relevant to a ruling; `None` if that is the case's latest command.
    pub facts: Option<CommandNo>,
}

canonical!(struct RulingState { reservation, awaited, facts });
