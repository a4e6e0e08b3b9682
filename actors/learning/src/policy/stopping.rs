//! Tunes the early-stopping rule: finds the smallest margins that leave error rates almost unchanged.

use portcullis_domain::policy::{Policy, Tier};

use super::Labelled;
use super::scoring::{judge, never};
use crate::estimate::Share;

/// Margins are searched in steps of half a deciban, up to 50 decibans. If that is not enough, early stopping is
/// disabled.
const STEP: i32 = 500;
const STEPS: i32 = 100;

/// Sets the smallest stopping margins within two limits, both relative to full passes. The release margin may miss an
/// additional fraction `extra_missed` of threats. The examination margin may examine an additional fraction
/// `extra_examined` of compliant containers.
pub(super) fn set(policy: &mut Policy, samples: &[&Labelled], more_missed: f64, more_examined: f64) {
    policy.stopping = never();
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
    let (most_missed, most_examined) = (missed(policy) + more_missed, examined(policy) + more_examined);
    let release_margin = least(|margin| {
        let mut tried = policy.clone();
        tried.stopping.release_margin = margin;
        missed(&tried) <= most_missed
    });
    // Set the release margin first: a pass stops for one family's examination only once all other families are decided
    // too.
    policy.stopping.release_margin = release_margin;
    let exam_margin = least(|margin| {
        let mut tried = policy.clone();
        tried.stopping.exam_margin = margin;
        examined(&tried) <= most_examined
    });
    policy.stopping.exam_margin = exam_margin;
}

fn rate(policy: &Policy, samples: &[&Labelled], about: impl Fn(&Labelled) -> bool, hit: impl Fn(Tier) -> bool) -> f64 {
    let mut share = Share::default();
    for sample in samples.iter().filter(|sample| about(sample)) {
        share.add(hit(judge(policy, sample).tier), sample.weight);
    }
    share.value()
}

/// Finds the smallest acceptable margin by bisection, which works because a wider margin stops fewer passes.
fn least(good: impl Fn(i32) -> bool) -> i32 {
    if !good(STEP * STEPS) {
        return never().release_margin;
    }
    let (mut low, mut high) = (-1, STEPS);
    while high - low > 1 {
        let middle = low.midpoint(high);
        if good(STEP * middle) {
            high = middle;
        } else {
            low = middle;
        }
    }
    STEP * high
}
