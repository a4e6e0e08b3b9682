//! Tunes a policy's rescan rule: which containers are rescanned, and how far their hold thresholds are lowered.
//!
//! Containers that would go to review are rescanned first, followed by those with the highest odds of any threat, until
//! the requested rescan rate is reached. All rescans take equally long, so this order maximises finds per minute.
//!
//! Containers cleared by a rescan free up part of the false positive budget. That part is spent on the rescanned
//! containers, where it detects the most threats.

use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::{ODDS_LIMIT, Policy};
use portcullis_domain::rescan::LookAgain;

use super::Labelled;
use super::learning::needless;
use super::scoring::look;
use crate::estimate::Share;

/// Maximum wait for a rescan, in seconds (provisional value).
const WAIT_S: u32 = 1_800;
/// Enough steps for a precision of one milli-deciban.
const HALVINGS: u32 = 21;

/// Configures `policy` to rescan up to `share` of all containers, with a false positive rate of at most `budget`. Does
/// nothing if the samples have no rescan evidence.
pub(crate) fn set(policy: &mut Policy, samples: &[&Labelled], share: f64, budget: f64) {
    let shown = samples.iter().flat_map(|sample| &sample.again);
    let seen_above = shown.into_iter().any(|one| one.modality == Modality::RadiographyAbove);
    if !seen_above || share <= 0.0 {
        return;
    }
    let limit = i32::try_from(ODDS_LIMIT).unwrap_or(i32::MAX);
    let again = |from, lowers| {
        Some(LookAgain {
            with: Modality::RadiographyAbove,
            from,
            lowers,
            makes_up_for: Modality::Radiography,
            wait_s: WAIT_S,
        })
    };
    let from = least(-limit, limit, |from| {
        policy.look_again = again(from, 0);
        looked_again(policy, samples) <= share
    });
    // Find the smallest threshold reduction that exceeds the budget, then step back by one.
    let beyond = least(0, limit, |lowers| {
        policy.look_again = again(from, lowers);
        needless(policy, samples) > budget
    });
    policy.look_again = again(from, (beyond - 1).max(0));
}

/// Returns the weighted fraction of containers that the policy rescans.
pub(crate) fn looked_again(policy: &Policy, samples: &[&Labelled]) -> f64 {
    let mut share = Share::default();
    for sample in samples {
        share.add(look(policy, sample).again, sample.weight);
    }
    share.value()
}

/// Returns the smallest value between `low` and `high` that satisfies a monotonic predicate, or `high` if there is
/// none.
fn least(low: i32, high: i32, mut holds: impl FnMut(i32) -> bool) -> i32 {
    let (mut low, mut high) = (low, high);
    for _ in 0..HALVINGS {
        let middle = low.midpoint(high);
        if holds(middle) {
            high = middle;
        } else {
            low = middle;
        }
    }
    high
}
