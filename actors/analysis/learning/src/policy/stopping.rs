//! Tunes the early-stopping rule, which ends a pass once the scores clear the thresholds by a margin. Finds the
//! smallest margins that leave error rates almost unchanged.

use portcullis_domain::policy::{Policy, Tier};

use super::LabelledSample;
use super::scoring::{final_verdict, no_early_stopping};
use crate::estimate::Proportion;

/// Step size of the search for a margin, in milli-decibans.
const MARGIN_STEP: i32 = 500;
/// Limits the search to 50 decibans. If that margin is still too small, early stopping is disabled.
const MARGIN_STEPS_MAX: i32 = 100;

/// Sets the smallest stopping margins that keep the extra errors, compared with full passes, within two limits. Early
/// releases may miss an additional fraction `extra_missed` of threats. Early examinations may affect an additional
/// fraction `extra_examined` of compliant containers.
pub(super) fn tune(policy: &mut Policy, samples: &[&LabelledSample], extra_missed: f64, extra_examined: f64) {
    policy.stopping = no_early_stopping();
    let miss_rate = |policy: &Policy| {
        rate(
            policy,
            samples,
            |sample| sample.content.is_some(),
            |tier| tier == Tier::Release,
        )
    };
    let false_exam_rate = |policy: &Policy| {
        rate(
            policy,
            samples,
            |sample| sample.content.is_none(),
            |tier| tier == Tier::Exam,
        )
    };
    let (max_missed, max_examined) = (
        miss_rate(policy) + extra_missed,
        false_exam_rate(policy) + extra_examined,
    );
    let release_margin = smallest_margin(|margin| {
        let mut candidate = policy.clone();
        candidate.stopping.release_margin = margin;
        miss_rate(&candidate) <= max_missed
    });
    // Set the release margin first, because the search for the examination margin depends on it. When one family's
    // score calls for an examination, the pass stops only once all other families are decided too.
    policy.stopping.release_margin = release_margin;
    let exam_margin = smallest_margin(|margin| {
        let mut candidate = policy.clone();
        candidate.stopping.exam_margin = margin;
        false_exam_rate(&candidate) <= max_examined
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
