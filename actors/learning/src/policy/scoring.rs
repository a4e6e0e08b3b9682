//! Scores labelled samples with the domain crate's production fusion rules.

use std::collections::BTreeSet;

use portcullis_domain::evidence::{Evidence, ThreatFamily, Weights};
use portcullis_domain::fusion::{Case, FusionRule, Verdict};
use portcullis_domain::policy::{ODDS_LIMIT, Policy, Stopping, Tier};
use portcullis_domain::rescan::worth_another;

use super::Labelled;

/// A scored sample, the input to threshold tuning.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scored {
    pub(super) content: Option<ThreatFamily>,
    pub(super) weight: f64,
    /// Scores at the end of the full pass.
    pub(super) scores: Weights,
    /// The lowest possible tier, imposed by requirements, findings and families whose rules are not being tuned.
    pub(super) least: Tier,
}

/// The result of screening a labelled container.
pub(crate) struct Looked<'a> {
    pub(crate) verdict: Verdict,
    /// The evidence that the verdict is based on.
    pub(crate) evidence: Vec<&'a Evidence>,
    pub(crate) again: bool,
}

/// Screens a sample as a lane would, including a rescan if the policy calls for one and the sample has rescan evidence.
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

/// Returns the final verdict for a labelled container.
pub(crate) fn judge(policy: &Policy, sample: &Labelled) -> Verdict {
    look(policy, sample).verdict
}

/// Returns a copy of `policy` with early stopping and rescans disabled, and with unreachable thresholds for every
/// family not in `kept`. Its verdicts give the full-pass scores and the tier that applies regardless of the thresholds
/// being tuned.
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

/// Returns a stopping rule whose margins are too large to ever trigger.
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

/// Returns the highest family score. The calibration table uses this score, because any one family can trigger a hold.
pub(crate) fn highest(scores: &Weights) -> i32 {
    scores.0.into_iter().max().unwrap_or(0)
}
