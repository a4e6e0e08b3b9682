//! An officer's decision about a container.

use crate::base::codec::canonical;
use crate::base::id::{Principal, Timestamp};

/// What an officer decides about a container under review (release or hold), released (hold) or held (release or seize).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ruling {
    /// Let it go.
    Release,
    /// Keep it for an exam.
    Hold,
    /// Take it.
    Seize,
}

canonical!(enum Ruling { 1 => Release, 2 => Hold, 3 => Seize });

impl Ruling {
    /// The word in API and logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Release => "release",
            Self::Hold => "hold",
            Self::Seize => "seize",
        }
    }
}

/// A person's decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adjudication {
    /// What was decided.
    pub ruling: Ruling,
    /// By whom.
    pub by: Principal,
    /// Why, in the person's words.
    pub reason: String,
    /// When.
    pub at: Timestamp,
}

canonical!(struct Adjudication { ruling, by, reason, at });
