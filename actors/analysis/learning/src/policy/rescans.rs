//! Tunes a policy's rescan rule: which containers are rescanned, and how far their hold thresholds are lowered.
//!
//! Containers that would go to review are rescanned first, followed by those with the highest odds of any threat, until
//! the requested rescan rate is reached. All rescans take equally long, so this order maximises finds per minute.
//!
//! A rescan clears some containers that would have been held, which frees part of the false positive budget. The freed
//! part is used to lower the thresholds for rescanned containers, because that detects the most threats.

use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::{ODDS_LIMIT, Policy};
use portcullis_domain::rescan::RescanPolicy;

use super::LabelledSample;
use super::learning::false_positive_rate;
use super::scoring::screen_sample;
use crate::estimate::Proportion;

/// Maximum wait for a rescan, in seconds (provisional value).
const RESCAN_WAIT_MAX_S: u32 = 1_800;
/// Enough steps for a precision of one milli-deciban.
const BISECTION_STEPS: u32 = 21;

/// Configures `policy` to rescan at most the fraction `max_rescan_rate` of all containers, with a false positive rate
/// of at most `false_positive_budget`. Does nothing if the samples have no rescan evidence.
pub(crate) fn configure(
    policy: &mut Policy,
    samples: &[&LabelledSample],
    max_rescan_rate: f64,
    false_positive_budget: f64,
) {
    let rescan_evidence = samples.iter().flat_map(|sample| &sample.again);
    let has_top_view = rescan_evidence
        .into_iter()
        .any(|evidence| evidence.modality == Modality::RadiographyAbove);
    if !has_top_view || max_rescan_rate <= 0.0 {
        return;
    }
    let limit = i32::try_from(ODDS_LIMIT).unwrap_or(i32::MAX);
    let rescan_policy = |min_score, threshold_reduction| {
        Some(RescanPolicy {
            with: Modality::RadiographyAbove,
            from: min_score,
            lowers: threshold_reduction,
            // The top view may replace a side view that is missing or inconclusive.
            makes_up_for: Modality::Radiography,
            wait_s: RESCAN_WAIT_MAX_S,
        })
    };
    let min_score = bisect(-limit, limit, |min_score| {
        policy.look_again = rescan_policy(min_score, 0);
        rescan_rate(policy, samples) <= max_rescan_rate
    });
    // Find the smallest threshold reduction that exceeds the budget, then step back by one.
    let first_over_budget = bisect(0, limit, |threshold_reduction| {
        policy.look_again = rescan_policy(min_score, threshold_reduction);
        false_positive_rate(policy, samples) > false_positive_budget
    });
    policy.look_again = rescan_policy(min_score, (first_over_budget - 1).max(0));
}

/// Returns the weighted fraction of containers that the policy rescans.
pub(crate) fn rescan_rate(policy: &Policy, samples: &[&LabelledSample]) -> f64 {
    let mut share = Proportion::default();
    for sample in samples {
        share.add(screen_sample(policy, sample).rescanned, sample.weight);
    }
    share.value()
}

/// Returns the smallest value between `low` and `high` that satisfies a monotonic predicate, or `high` if there is
/// none.
fn bisect(low: i32, high: i32, mut predicate: impl FnMut(i32) -> bool) -> i32 {
    let (mut low, mut high) = (low, high);
    for _ in 0..BISECTION_STEPS {
        let middle = low.midpoint(high);
        if predicate(middle) {
            high = middle;
        } else {
            low = middle;
        }
    }
    high
}
