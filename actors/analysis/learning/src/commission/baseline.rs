//! Scores the same test scans again under the base policy (the policy that commissioning started from), to show whether
//! training helped.

use portcullis_domain::evidence::Modality;
use portcullis_domain::reading::ReadingContent;

use super::metrics::TrialMetrics;
use super::report::Baseline;
use super::scoring::{Trial, manifest_and_recorded_evidence, scan_evidence};
use super::source::strips_of;
use super::trials::{Projection, ScanTrials, as_readings};
use super::{CommissionError, RunContext, hold_breakdown};
use crate::parallel;
use crate::projection::project;

/// Measures the base policy on the trials in `new_policy_metrics`. `run.policy` must be the base policy, and
/// `run.models` must hold all of its models. Returns `None` if there are no compliant scans.
pub(super) fn measure(
    run: &RunContext<'_>,
    new_policy_metrics: &TrialMetrics<'_>,
    progress: &dyn Fn(u64, u64),
) -> Result<Option<Baseline>, CommissionError> {
    let compliant: Vec<&ScanTrials<'_>> = new_policy_metrics.compliant().collect();
    let results = parallel::map(&compliant, &|result| repeat_trials(run, result), progress);
    let results = results.into_iter().collect::<Result<Vec<_>, _>>()?;
    let metrics = TrialMetrics {
        policy: run.policy,
        untuned: run.policy,
        scans: &results,
        target_hold_rate: new_policy_metrics.target_hold_rate,
        now: new_policy_metrics.now,
    };
    let hold_rate = metrics.measured_hold_rate(results.iter().map(|result| &result.unmodified));
    Ok(hold_rate.map(|hold_rate| Baseline {
        policy: run.policy.name.clone(),
        policy_digest: run.policy.digest().to_string(),
        hold_rate,
        by_load: metrics.by_load(),
        hold_parts: hold_breakdown::by_scan_kind(&metrics),
    }))
}

fn repeat_trials<'a>(run: &RunContext<'_>, original: &ScanTrials<'a>) -> Result<ScanTrials<'a>, CommissionError> {
    let member = original.unmodified.member;
    let readings = run.reread(member, Modality::Radiography)?;
    let (manifest, strips) = (&member.container.manifest, strips_of(&readings));
    let mut declaration_evidence = manifest_and_recorded_evidence(run, member.container);
    declaration_evidence.retain(|item| item.modality == Modality::Manifest);
    let rescore = |original_trial: &Trial<'a>, readings: Vec<ReadingContent>| {
        let mut evidence = scan_evidence(run, &run.models.images, false, manifest, readings);
        // The raw scores of external algorithms do not depend on the policy.
        let algorithm_evidence = original_trial
            .evidence
            .iter()
            .filter(|item| item.modality != Modality::Radiography && run.policy.accepts_evidence(item));
        evidence.extend(algorithm_evidence.chain(&declaration_evidence).cloned());
        Trial {
            member,
            evidence,
            sensor: original_trial.sensor,
        }
    };
    let projections = Vec::from_iter(original.projections.iter().filter_map(|item| {
        let projected = project(&strips, manifest, item.shape, item.seed)?;
        Some(Projection {
            trial: rescore(&item.trial, as_readings(projected.strips)),
            shape: item.shape,
            seed: item.seed,
            with_half_training_set: None,
        })
    }));
    Ok(ScanTrials {
        unmodified: rescore(&original.unmodified, readings),
        with_half_training_set: None,
        projections,
        with_wrong_hs_heading: None,
        calibration_scores: Vec::new(),
    })
}
