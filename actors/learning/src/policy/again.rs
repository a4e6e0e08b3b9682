//! Second looks: from which odds on they are worth their minutes, and what they make room for.
//!
//! Whatever would be reviewed is looked at again first, and then those with the highest odds of any threat, until the share that was
//! asked for is used up: all second looks take the same time, so the highest odds are the most that a minute can find. What they
//! clear leaves room in the budget of needless holds. It is used where it catches most, among those that were looked at twice.

use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::{ODDS_LIMIT, Policy};
use portcullis_domain::rescan::LookAgain;

use super::Labelled;
use super::learning::needless;
use super::scoring::look;
use crate::estimate::Share;

/// A container does not wait longer for its second look, seconds (working value).
const WAIT_S: u32 = 1_800;
/// Halvings of the odds in search of the share: to a thousandth of a deciban.
const HALVINGS: u32 = 21;

/// Has a policy look again at up to this share of all containers, with no more needless holds than `budget`. Nothing changes unless the
/// samples say what a second look shows.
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
    // The greatest that the budget allows is just below the least that it does not.
    let beyond = least(0, limit, |lowers| {
        policy.look_again = again(from, lowers);
        needless(policy, samples) > budget
    });
    policy.look_again = again(from, (beyond - 1).max(0));
}

/// Share of all containers that a policy looks at again.
pub(crate) fn looked_again(policy: &Policy, samples: &[&Labelled]) -> f64 {
    let mut share = Share::default();
    for sample in samples {
        share.add(look(policy, sample).again, sample.weight);
    }
    share.value()
}

/// The least value between two for which something holds that goes on holding beyond it; the upper one if it never does.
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
