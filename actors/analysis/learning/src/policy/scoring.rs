//! Scores labelled samples with the domain crate's production fusion rules.

use std::collections::BTreeSet;

use portcullis_domain::evidence::{Evidence, ThreatFamily, Weights};
use portcullis_domain::fusion::{FusionCase, FusionRule, Verdict};
use portcullis_domain::policy::{EarlyStopping, ODDS_LIMIT, Policy, Tier};
use portcullis_domain::rescan::recommend_rescan;

use super::LabelledSample;

/// A scored sample, the input to threshold tuning.
#[derive(Debug, Clone, Copy)]
pub(super) struct ScoredSample {
    pub(super) threat: Option<ThreatFamily>,
    pub(super) weight: f64,
    /// Scores at the end of the full pass.
    pub(super) scores: Weights,
    /// The lowest tier (release, review or examination) that the container can get, however the thresholds are tuned.
    /// It results from missing required evidence, from findings, and from families whose rules are not being tuned.
    pub(super) min_tier: Tier,
}

/// The result of screening a labelled container.
pub(crate) struct ScreeningResult<'a> {
    pub(crate) verdict: Verdict,
    /// The evidence that the verdict is based on.
    pub(crate) evidence: Vec<&'a Evidence>,
    pub(crate) rescanned: bool,
}

/// Screens a sample as a lane would, including a rescan if the policy calls for one and the sample has rescan evidence.
pub(crate) fn screen_sample<'a>(policy: &Policy, sample: &'a LabelledSample) -> ScreeningResult<'a> {
    let mut evidence: Vec<&Evidence> = sample.evidence.iter().collect();
    let verdict = FusionRule::AllEvidence.simulate(policy, &fusion_case(sample, &evidence));
    let rescan_evidence = &sample.again;
    if rescan_evidence.is_empty() || recommend_rescan(policy, &fusion_case(sample, &evidence), &verdict).is_none() {
        return ScreeningResult {
            verdict,
            evidence,
            rescanned: false,
        };
    }
    evidence.extend(rescan_evidence);
    ScreeningResult {
        verdict: FusionRule::AllEvidence.simulate(policy, &fusion_case(sample, &evidence)),
        evidence,
        rescanned: true,
    }
}

fn fusion_case<'a>(sample: &'a LabelledSample, evidence: &'a [&'a Evidence]) -> FusionCase<'a> {
    FusionCase {
        manifest: &sample.manifest,
        evidence,
        passes: 1,
        now: sample.at,
        // No drift alarms are active.
        adrift: &[],
        findings: &[],
    }
}

/// Returns the final verdict for a labelled container.
pub(crate) fn final_verdict(policy: &Policy, sample: &LabelledSample) -> Verdict {
    screen_sample(policy, sample).verdict
}

/// Returns a copy of `policy` with early stopping and rescans disabled, and with unreachable thresholds for every
/// family not in `untuned_families`. A verdict under the copy has the scores of a full pass, and the tier that applies
/// however the thresholds are tuned.
pub(super) fn with_thresholds_disabled(policy: &Policy, untuned_families: &BTreeSet<ThreatFamily>) -> Policy {
    let mut permissive = policy.clone();
    let limit = i32::try_from(ODDS_LIMIT).unwrap_or(i32::MAX);
    for rule in permissive
        .families
        .iter_mut()
        .filter(|rule| !untuned_families.contains(&rule.family))
    {
        rule.review = limit;
        rule.exam = limit;
    }
    permissive.stopping = no_early_stopping();
    permissive.look_again = None;
    permissive
}

/// Returns a stopping rule whose margins are too large to ever trigger.
pub(super) fn no_early_stopping() -> EarlyStopping {
    EarlyStopping {
        least_samples: 1,
        release_margin: i32::MAX,
        exam_margin: i32::MAX,
    }
}

/// Scores all samples with the coefficients, priors and requirements of a policy.
pub(super) fn score_samples<'a>(
    policy: &Policy,
    samples: impl IntoIterator<Item = &'a LabelledSample>,
    untuned_families: &BTreeSet<ThreatFamily>,
) -> Vec<ScoredSample> {
    let permissive = with_thresholds_disabled(policy, untuned_families);
    samples
        .into_iter()
        .map(|sample| {
            let verdict = final_verdict(&permissive, sample);
            ScoredSample {
                threat: sample.content,
                weight: sample.weight,
                scores: verdict.scores,
                min_tier: verdict.tier,
            }
        })
        .collect()
}

/// Returns the highest family score. The calibration table uses this score, because any one family can trigger a hold.
pub(crate) fn highest_score(scores: &Weights) -> i32 {
    scores.0.into_iter().max().unwrap_or(0)
}
