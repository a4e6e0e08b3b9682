//! The policy section that says which rulings need four-eyes approval.

use super::Tier;
use crate::base::codec::canonical;
use crate::screening::adjudication::Ruling;

/// A ruling that two officers have to agree on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TwoOfficers {
    /// What the engine had concluded.
    pub concluded: Tier,
    /// What is ruled.
    pub ruling: Ruling,
}

canonical!(struct TwoOfficers { concluded, ruling });

impl TwoOfficers {
    /// Letting go what the engine wanted opened.
    pub const LETTING_GO: Self = Self {
        concluded: Tier::Exam,
        ruling: Ruling::Release,
    };
}
