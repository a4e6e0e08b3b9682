//! The report on a trained policy.

use std::collections::BTreeMap;

use portcullis_domain::policy::Policy;
use serde::Serialize;

use super::ClaimedRates;
use super::guarantee::Guarantee;

/// A summary of a trained policy's parameters and expected performance.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct LearnReport {
    /// The policy's name.
    pub name: String,
    /// The hex SHA-256 of the policy's canonical bytes, which identifies it in the ledger.
    pub digest: String,
    /// The sizes of the three sample sets. The first fits the coefficients, the second tunes the thresholds and the
    /// calibration table, and the third estimates the error rates in `claims`.
    pub samples: [u64; 3],
    /// Each modality's coefficient, in thousandths.
    pub permille: BTreeMap<&'static str, i32>,
    /// Modalities that are required for some or all containers.
    pub required: Vec<&'static str>,
    /// Base policy requirements that were dropped because the sensor does not occur in the samples.
    pub requirements_left_out: Vec<&'static str>,
    /// The base policy's rules for holding on a finding that were dropped, because their false positives outweighed
    /// their benefit.
    pub rules_left_out: Vec<&'static str>,
    /// The policy's expected error rates.
    pub claims: ClaimedRates,
    /// Thresholds and guarantee for each family.
    pub families: BTreeMap<&'static str, FamilyReport>,
    /// The margin by which the scores must clear the thresholds for a pass to stop early with a release, in
    /// milli-decibans. `None` if such stops are disabled.
    pub release_margin: Option<i32>,
    /// Like `release_margin`, for stopping a pass early and sending the container to examination.
    pub exam_margin: Option<i32>,
}

/// One family's thresholds and miss-rate guarantee.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct FamilyReport {
    /// Prior odds, in milli-decibans.
    pub prior: i32,
    /// The review threshold on the posterior odds, in milli-decibans.
    pub review: i32,
    /// The examination threshold on the posterior odds, in milli-decibans.
    pub exam: i32,
    /// The bound on the miss rate.
    pub guarantee: Guarantee,
}

impl LearnReport {
    pub(super) fn new(
        policy: &Policy,
        samples: [u64; 3],
        [requirements_left_out, rules_left_out]: [Vec<&'static str>; 2],
        claims: ClaimedRates,
        guarantees: &[Guarantee],
    ) -> Self {
        let if_enabled = |margin: i32| (margin < i32::MAX).then_some(margin);
        let mut required: Vec<&'static str> = policy
            .required
            .iter()
            .filter(|entry| entry.modality.custom_name().is_none())
            .map(|entry| entry.modality.as_str())
            .collect();
        required.sort_unstable();
        required.dedup();
        Self {
            name: policy.name.clone(),
            digest: policy.digest().to_string(),
            samples,
            permille: policy
                .coefficients
                .iter()
                .filter(|entry| entry.modality.custom_name().is_none())
                .map(|entry| (entry.modality.as_str(), entry.permille))
                .collect(),
            required,
            requirements_left_out,
            rules_left_out,
            claims,
            families: policy
                .families
                .iter()
                .zip(guarantees)
                .map(|(rule, guarantee)| {
                    let report = FamilyReport {
                        prior: rule.prior,
                        review: rule.review,
                        exam: rule.exam,
                        guarantee: *guarantee,
                    };
                    (rule.family.as_str(), report)
                })
                .collect(),
            release_margin: if_enabled(policy.stopping.release_margin),
            exam_margin: if_enabled(policy.stopping.exam_margin),
        }
    }
}
