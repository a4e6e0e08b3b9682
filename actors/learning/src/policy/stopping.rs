//! Tunes the early-stopping rule: finds the smallest margins that leave error rates almost unchanged.

use portcullis_domain::policy::{Policy, Tier};

use super::LabelledSample;
use super::scoring::{final_verdict, no_early_stopping};
use crate::estimate::Proportion;

/// Margins are searched in steps of half a deciban, up to 50 decibans. If that is not enough, early stopping is
/// disabled.
const MARGIN_STEP: i32 = 500;
const MARGIN_STEPS_MAX: i32 = 100;

/// Sets the smallest stopping margins within two limits, both relative to full passes. The release margin may miss an
/// additional fraction `extra_missed` of threats. The examination margin may examine an additional fraction
/// `extra_examined` of compliant containers.
pub(super) fn tune(policy: &mut Policy, samples: &[&LabelledSample], extra_missed: f64, extra_examined: f64) {
    policy.stopping = no_early_stopping();
    let missed = |policy: &Policy| {
        rate(
            policy,
            samples,
            |sample| sample.content.is_some(),
            |tier| tier == Tier::Release,
        )
    };
    let examined = |policy: &Policy| {
        rate(
            policy,
            samples,
            |sample| sample.content.is_none(),
            |tier| tier == Tier::Exam,
        )
    };
    let (max_missed, max_examined) = (missed(policy) + extra_missed, examined(policy) + extra_examined);
    let release_margin = smallest_margin(|margin| {
        let mut candidate = policy.clone();
        candidate.stopping.release_margin = margin;
        missed(&candidate) <= max_missed
    });
    // Set the release margin first: a pass stops for one family's examination only once all other families are decided
    // too.
    policy.stopping.release_margin = release_margin;
    let exam_margin = smallest_margin(|margin| {
        let mut candidate = policy.clone();
        candidate.stopping.exam_margin = margin;
        examined(&candidate) <= max_examined
    });
    policy.stopping.exam_margin = exam_margin;
}

fn rate(
    policy: &Policy,
    samples: &[&LabelledSample],
    include: impl Fn(&LabelledSample) -> bool,
    is_hit: impl Fn(Tier) -> bool,
) -> f64 {
    let mut share = Proportion::default();
    for sample in samples.iter().filter(|sample| include(sample)) {
        share.add(is_hit(final_verdict(policy, sample).tier), sample.weight);
    }
    share.value()
}

/// Finds the smallest acceptable margin by bisection, which works because a wider margin stops fewer passes.
fn smallest_margin(is_acceptable: impl Fn(i32) -> bool) -> i32 {
    if !is_acceptable(MARGIN_STEP * MARGIN_STEPS_MAX) {
        return no_early_stopping().release_margin;
    }
    let (mut low, mut high) = (-1, MARGIN_STEPS_MAX);
    while high - low > 1 {
        let middle = low.midpoint(high);
        if is_acceptable(MARGIN_STEP * middle) {
            high = middle;
        } else {
            low = middle;
        }
    }
    MARGIN_STEP * high
}
