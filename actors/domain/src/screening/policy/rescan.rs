//! The policy section that says when a container is rescanned, and with which modality.

use crate::base::codec::canonical;
use crate::sensing::evidence::{Evidence, Modality};

/// When a container is looked at again before anybody has to decide, and with what.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LookAgain {
    /// What looks.
    pub with: Modality,
    /// Posterior odds of any family from which on it is worth its minutes, milli-decibans.
    pub from: i32,
    /// By how much the thresholds of Review are lower afterwards, milli-decibans: second looks clear others, whose place is free.
    pub lowers: i32,
    /// What it makes up for, where the policy requires that and it could not see.
    pub makes_up_for: Modality,
    /// What has waited for so long is judged by what is known, seconds of log time.
    pub wait_s: u32,
}

canonical!(struct LookAgain { with, from, lowers, makes_up_for, wait_s });

impl LookAgain {
    /// Whether it is part of what is judged.
    pub fn is_among(&self, evidence: &[&Evidence]) -> bool {
        let mut evidence = evidence.iter();
        evidence.any(|one| one.modality == self.with && one.total().is_some())
    }
}
