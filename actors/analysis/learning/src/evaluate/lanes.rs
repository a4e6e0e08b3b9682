//! Evaluates a policy on containers scanned by simulated lanes.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::policy::Policy;
use serde::Serialize;

use super::fusion::{FamilyMetrics, by_family};
use super::metrics::{PolicyMetrics, ScoredContainer, compute_metrics};
use super::published_rates::{self, PublishedComparison};
use crate::concealment::ConcealmentKind;
use crate::estimate::{ErrorRates, Estimate, Proportion};
use crate::policy::{ClaimedRates, LabelledSample, rescans, screen_sample};

/// Assumed duration of a rescan, including the drive to the other lane, queueing and the pass.
const RESCAN_MINUTES: f64 = 3.0;
/// Rescan rates at which the trade-off between misses and lane time is reported.
const RESCAN_RATES: [f64; 6] = [0.05, 0.1, 0.2, 0.3, 0.5, 1.0];

/// A policy's performance on simulated lanes.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct LanesReport {
    /// The policy's name.
    pub policy: String,
    /// Number of containers evaluated.
    pub containers: u64,
    /// The policy's performance.
    #[serde(flatten)]
    pub measure: PolicyMetrics,
    /// Results for each threat family in the sample.
    pub by_family: BTreeMap<&'static str, FamilyMetrics>,
    /// Results for each concealment method in the sample.
    pub by_hiding: BTreeMap<&'static str, FamilyMetrics>,
    /// The effect of rescans, or `None` if the policy or the lanes do not rescan.
    pub second_looks: Option<RescanReport>,
    /// A comparison with published customs detection rates.
    #[serde(rename = "founding")]
    pub practice: Vec<PublishedComparison>,
}

/// The effect of rescans, at the policy's rescan rate and at other rates.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct RescanReport {
    /// The fraction of containers that were rescanned.
    pub share: Estimate,
    /// The policy's miss rate without rescans.
    pub missed_without: Estimate,
    /// The policy's false positive rate without rescans.
    pub needless_without: Estimate,
    /// Miss rate and lane time at several rescan rates, with the false positive rate kept at that of the policy. For
    /// each rate, two thresholds are fitted on the evaluated containers: one that triggers a rescan, and one that holds
    /// the container after the rescan.
    pub by_share: Vec<RescanTradeoff>,
}

/// Results at one rescan rate.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct RescanTradeoff {
    /// The fraction of containers that are rescanned.
    pub share: f64,
    /// Mean lane time per container, including rescans.
    pub minutes: f64,
    /// The fraction of threats that are released.
    pub missed: Estimate,
}

/// Evaluates a policy on labelled containers. If `claims` is `None`, the claimed rates are predicted from the policy's
/// calibration table.
pub fn lanes(policy: &Policy, containers: &[LabelledSample], claims: Option<&ClaimedRates>) -> LanesReport {
    let scored: Vec<ScoredContainer> = containers
        .iter()
        .map(|container| score_container(policy, container))
        .collect();
    let methods: BTreeSet<ConcealmentKind> = containers.iter().filter_map(|container| container.hiding).collect();
    let measure_method = |method: ConcealmentKind| {
        let pairs = scored.iter().zip(containers);
        FamilyMetrics::from_results(
            pairs
                .filter(|(_, sample)| sample.hiding == Some(method))
                .map(|(scored, _)| scored),
        )
    };
    LanesReport {
        policy: policy.name.clone(),
        containers: containers.len() as u64,
        measure: compute_metrics(&scored, claims),
        by_family: by_family(&scored),
        by_hiding: methods
            .into_iter()
            .map(|method| (method.description(), measure_method(method)))
            .collect(),
        second_looks: evaluate_rescans(policy, containers),
        practice: published_rates::compare(&scored),
    }
}

fn score_container(policy: &Policy, container: &LabelledSample) -> ScoredContainer {
    let outcome = screen_sample(policy, container);
    let final_sample_numbers = container
        .evidence
        .iter()
        .filter_map(|evidence| evidence.final_step())
        .map(|step| step.sample.0);
    let end_sample = if outcome.verdict.stopped {
        outcome.verdict.at_sample.0
    } else {
        final_sample_numbers.max().unwrap_or(0)
    };
    // Each sample lasts one second.
    let minutes = f64::from(end_sample) / 60.0 + if outcome.rescanned { RESCAN_MINUTES } else { 0.0 };
    ScoredContainer::new(container.content, container.weight, &outcome.verdict, policy, minutes)
}

fn evaluate_rescans(policy: &Policy, containers: &[LabelledSample]) -> Option<RescanReport> {
    let has_rescan_policy = policy.look_again.is_some();
    let has_rescan_evidence = containers.iter().any(|container| !container.again.is_empty());
    if !has_rescan_policy || !has_rescan_evidence {
        return None;
    }
    let samples: Vec<&LabelledSample> = containers.iter().collect();
    let mut rescanned = Proportion::default();
    for sample in containers {
        rescanned.add(screen_sample(policy, sample).rescanned, sample.weight);
    }
    let evaluate_policy = |policy: &Policy| {
        let mut tally = ErrorRates::default();
        let (mut minutes, mut total_weight) = (0.0, 0.0);
        for sample in containers {
            let scored = score_container(policy, sample);
            tally.add(sample.content, sample.weight, scored.tier);
            minutes += sample.weight * scored.minutes;
            total_weight += sample.weight;
        }
        (tally, minutes / total_weight)
    };
    let false_positive_rate = |tally: &ErrorRates| tally.false_review.value() + tally.false_exam.value();
    let budget = false_positive_rate(&evaluate_policy(policy).0);
    let no_rescans = Policy {
        look_again: None,
        ..policy.clone()
    };
    let (rates_without_rescans, _) = evaluate_policy(&no_rescans);
    let tradeoffs = RESCAN_RATES.map(|rescan_rate| {
        let mut candidate = no_rescans.clone();
        rescans::configure(&mut candidate, &samples, rescan_rate, budget);
        let (tally, minutes) = evaluate_policy(&candidate);
        RescanTradeoff {
            share: rescans::rescan_rate(&candidate, &samples),
            minutes,
            missed: tally.missed.estimate(),
        }
    });
    Some(RescanReport {
        share: rescanned.estimate(),
        missed_without: rates_without_rescans.missed.estimate(),
        needless_without: super::metrics::sum_rates(
            rates_without_rescans.false_review.estimate(),
            rates_without_rescans.false_exam.estimate(),
        ),
        by_share: tradeoffs.to_vec(),
    })
}
