//! Scores and verdicts, always by the domain's own rules.

use std::collections::BTreeSet;

use portcullis_domain::evidence::{Evidence, ThreatFamily, Weights};
use portcullis_domain::fusion::{Case, FusionRule, Verdict};
use portcullis_domain::policy::{ODDS_LIMIT, Policy, Stopping, Tier};
use portcullis_domain::rescan::worth_another;

use super::Labelled;

/// What thresholds are set from.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scored {
    pub(super) content: Option<ThreatFamily>,
    pub(super) weight: f64,
    /// At the end of the whole pass.
    pub(super) scores: Weights,
    /// The tier that requirements, findings and kept rules lead to, whatever the other scores are.
    pub(super) least: Tier,
}

/// What came of a labelled container.
pub(crate) struct Looked<'a> {
    /// The verdict.
    pub(crate) verdict: Verdict,
    /// From what.
    pub(crate) evidence: Vec<&'a Evidence>,
    /// It was looked at twice.
    pub(crate) again: bool,
}

/// Looks at a labelled container as a lane does, and again if the policy wants that and the sample says what is seen then.
pub(crate) fn look<'a>(policy: &Policy, sample: &'a Labelled) -> Looked<'a> {
    let mut evidence: Vec<&Evidence> = sample.evidence.iter().collect();
    let verdict = FusionRule::AllEvidence.simulate(policy, &case(sample, &evidence));
    if sample.again.is_empty() || worth_another(policy, &case(sample, &evidence), &verdict).is_none() {
        return Looked {
            verdict,
            evidence,
            again: false,
        };
    }
    evidence.extend(&sample.again);
    Looked {
        verdict: FusionRule::AllEvidence.simulate(policy, &case(sample, &evidence)),
        evidence,
        again: true,
    }
}

fn case<'a>(sample: &'a Labelled, evidence: &'a [&'a Evidence]) -> Case<'a> {
    Case {
        manifest: &sample.manifest,
        evidence,
        passes: 1,
        now: sample.at,
        adrift: &[],
        findings: &[],
    }
}

/// The domain's verdict on a labelled container.
pub(crate) fn judge(policy: &Policy, sample: &Labelled) -> Verdict {
    look(policy, sample).verdict
}

/// The same policy with thresholds that no score reaches, but for families whose rules are kept, and no early stop: what is
/// left are the scores at the end of the pass, and the tiers of everything but those that thresholds are to be set for.
pub(super) fn unreachable(policy: &Policy, kept: &BTreeSet<ThreatFamily>) -> Policy {
    let mut open = policy.clone();
    let limit = i32::try_from(ODDS_LIMIT).unwrap_or(i32::MAX);
    for rule in open.families.iter_mut().filter(|rule| !kept.contains(&rule.family)) {
        rule.review = limit;
        rule.exam = limit;
    }
    open.stopping = never();
    open.look_again = None;
    open
}

/// A stopping rule that never holds: no score lies so far from any threshold.
pub(super) fn never() -> Stopping {
    Stopping {
        least_samples: 1,
        release_margin: i32::MAX,
        exam_margin: i32::MAX,
    }
}

/// Scores all samples with the coefficients, priors and requirements of a policy.
pub(super) fn score<'a>(
    policy: &Policy,
    samples: impl IntoIterator<Item = &'a Labelled>,
    kept: &BTreeSet<ThreatFamily>,
) -> Vec<Scored> {
    let open = unreachable(policy, kept);
    samples
        .into_iter()
        .map(|sample| {
            let verdict = judge(&open, sample);
            Scored {
                content: sample.content,
                weight: sample.weight,
                scores: verdict.scores,
                least: verdict.tier,
            }
        })
        .collect()
}

/// The score that the calibration table is about: the highest of all families, because a container is held when any
/// family's score says so.
pub(crate) fn highest(scores: &Weights) -> i32 {
    scores.0.into_iter().max().unwrap_or(0)
}
