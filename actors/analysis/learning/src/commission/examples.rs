//! Selects example scans for the report: false positives, real finds, and scans with an inserted ("projected")
//! synthetic threat that was detected or missed.

use portcullis_domain::detail;
use portcullis_domain::detail::Value;
use portcullis_domain::explanation::ImageRegion;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::policy::Tier;

use super::RunContext;
use super::metrics::{TrialMetrics, describe_reason};
use super::picture::Picture;
use super::report::{Example, keyword};
use super::scoring::Trial;
use super::thresholds::{ALWAYS_HELD, HoldScorer};
use super::trials::Projection;
use crate::projection::{Shape, project};

/// The report shows at most this many false positives, and at most this many real finds.
const EXAMPLES_PER_KIND_MAX: usize = 4;
const ANOMALY_BOXES_MAX: usize = 3;

/// Selects the examples. To avoid cherry-picking, each threat shape is shown by the detected threat with the median
/// score and by the missed threat with the median score.
pub(super) fn choose(run: &RunContext<'_>, metrics: &TrialMetrics<'_>) -> Vec<Example> {
    let hold_scorer = HoldScorer::new(metrics.untuned, metrics.now);
    let is_held = |trial: &Trial<'_>| trial.is_held(metrics.policy, metrics.now);
    let mut chosen: Vec<(&Trial<'_>, Option<&Projection<'_>>)> = Vec::new();
    for (shape, held) in Shape::TESTING.iter().flat_map(|shape| [(shape, true), (shape, false)]) {
        let is_match = |item: &&Projection<'_>| item.shape.name() == shape.name() && is_held(&item.trial) == held;
        let mut candidates: Vec<&Projection<'_>> = metrics.projections().filter(is_match).collect();
        candidates.retain(|item| hold_scorer.score(&item.trial) != ALWAYS_HELD);
        candidates.sort_by_cached_key(|item| hold_scorer.score(&item.trial));
        chosen.extend(
            candidates
                .get(candidates.len() / 2)
                .map(|item| (&item.trial, Some(*item))),
        );
    }
    let false_positives = metrics
        .compliant()
        .map(|item| &item.unmodified)
        .filter(|trial| is_held(trial));
    let finds = metrics.scans.iter().map(|item| &item.unmodified);
    let finds = finds.filter(|trial| trial.member.container.has_confirmed_find());
    let recorded = false_positives
        .take(EXAMPLES_PER_KIND_MAX)
        .chain(finds.take(EXAMPLES_PER_KIND_MAX));
    chosen.extend(recorded.map(|trial| (trial, None)));
    let examples = chosen
        .into_iter()
        .filter_map(|(trial, projection)| example(run, metrics, trial, projection));
    examples.collect()
}

fn example(
    run: &RunContext<'_>,
    metrics: &TrialMetrics<'_>,
    trial: &Trial<'_>,
    projection: Option<&Projection<'_>>,
) -> Option<Example> {
    let container = trial.member.container;
    let (mut strips, mut threat) = (run.source.strips(trial.member.source_index).ok()?, None);
    if let Some(item) = projection {
        let projected = project(&strips, &container.manifest, item.shape, item.seed)?;
        (strips, threat) = (projected.strips, Some(projected.bounds));
    }
    let picture = Picture::from_strips(&strips)?;
    let content = match projection {
        Some(item) => detail!("commission-example-projected", shape = keyword(item.shape.name())),
        None if container.is_compliant() => detail!("commission-example-compliant"),
        None => detail!("commission-example-find", class = container.class),
    };
    let verdict = trial.verdict(metrics.policy, metrics.now);
    let reasons = Value::list(", ", verdict.reasons.iter().filter_map(describe_reason));
    let facts = match verdict.tier {
        Tier::Release => detail!("commission-example-missed", content),
        _ => detail!("commission-example-held", content, reasons),
    };
    let findings = trial
        .evidence
        .iter()
        .flat_map(|item| &item.findings)
        .map(|entry| &entry.finding);
    let marks =
        findings.filter(|finding| matches!(finding.code, FindingCode::DensityAnomaly | FindingCode::AlgorithmRegion));
    Some(Example {
        name: container.name.clone(),
        caption: facts.to_string(),
        facts,
        size: picture.size(),
        threat,
        marks: marks
            .filter_map(|finding| ImageRegion::from_finding(finding)?.pixels)
            .map(|[left, top, width, height]| [left, top, left + width, top + height])
            .take(ANOMALY_BOXES_MAX)
            .collect(),
        jpeg: picture.report_jpeg(),
    })
}
