//! The policy section that lists the rulings that need four-eyes approval.

use super::Tier;
use crate::base::codec::canonical;
use crate::screening::adjudication::Ruling;

/// A ruling that two officers have to agree on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FourEyesRule {
    /// The tier of the engine's conclusion.
    pub concluded: Tier,
    /// The officer's ruling.
    pub ruling: Ruling,
}

canonical!(struct FourEyesRule { concluded, ruling });

impl FourEyesRule {
    /// Releasing a container that the engine recommended for examination.
    pub const RELEASE_DESPITE_EXAM: Self = Self {
        concluded: Tier::Exam,
        ruling: Ruling::Release,
    };
}
