//! Selects example scans for the report: false positives, detected and missed projected threats, and real finds.

use portcullis_domain::explanation::Place;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::policy::Tier;

use super::Run;
use super::figures::{Figures, in_words};
use super::judging::Trial;
use super::picture::Picture;
use super::report::Example;
use super::thresholds::{HELD_ANYWAY, Levels};
use super::trials::Projection;
use crate::projection::{Shape, project};

/// Applies separately to false positives and to real finds.
const OF_A_KIND: usize = 4;
const MARKS_MAX: usize = 3;

/// Selects the examples. For each threat shape, picks the median detection and the median miss, to avoid
/// cherry-picking.
pub(super) fn choose(run: &Run<'_>, figures: &Figures<'_>) -> Vec<Example> {
    let levels = Levels::of(figures.unset, figures.now);
    let is_held = |trial: &Trial<'_>| trial.is_held(figures.policy, figures.now);
    let mut chosen: Vec<(&Trial<'_>, Option<&Projection<'_>>)> = Vec::new();
    for (shape, held) in Shape::TESTING.iter().flat_map(|shape| [(shape, true), (shape, false)]) {
        let wanted = |one: &&Projection<'_>| one.shape.name() == shape.name() && is_held(&one.trial) == held;
        let mut all: Vec<&Projection<'_>> = figures.projections().filter(wanted).collect();
        all.retain(|one| levels.level(&one.trial) != HELD_ANYWAY);
        all.sort_by_cached_key(|one| levels.level(&one.trial));
        chosen.extend(all.get(all.len() / 2).map(|one| (&one.trial, Some(*one))));
    }
    let false_positives = figures.honest().map(|one| &one.plain).filter(|trial| is_held(trial));
    let finds = figures.tried.iter().map(|one| &one.plain);
    let finds = finds.filter(|trial| trial.member.container.is_find());
    let recorded = false_positives.take(OF_A_KIND).chain(finds.take(OF_A_KIND));
    chosen.extend(recorded.map(|trial| (trial, None)));
    let examples = chosen
        .into_iter()
        .filter_map(|(trial, projection)| example(run, figures, trial, projection));
    examples.collect()
}

fn example(
    run: &Run<'_>,
    figures: &Figures<'_>,
    trial: &Trial<'_>,
    projection: Option<&Projection<'_>>,
) -> Option<Example> {
    let container = trial.member.container;
    let (mut strips, mut threat) = (run.source.strips(trial.member.at).ok()?, None);
    if let Some(one) = projection {
        let projected = project(&strips, &container.manifest, one.shape, one.seed)?;
        (strips, threat) = (projected.strips, Some(projected.bounds));
    }
    let picture = Picture::of(&strips)?;
    let content = match projection {
        Some(one) => format!("Projected {}", one.shape.name()),
        None if container.is_honest() => "Presumed compliant".to_owned(),
        None => format!("Real find ({})", container.class),
    };
    let verdict = trial.verdict(figures.policy, figures.now);
    let reasons: Vec<String> = verdict.reasons.iter().filter_map(in_words).collect();
    let findings = trial
        .evidence
        .iter()
        .flat_map(|one| &one.findings)
        .map(|noted| &noted.finding);
    let marks =
        findings.filter(|finding| matches!(finding.code, FindingCode::DensityAnomaly | FindingCode::AlgorithmRegion));
    Some(Example {
        name: container.name.clone(),
        caption: match verdict.tier {
            Tier::Release => format!("{content}: missed"),
            _ => format!("{content}: held ({})", reasons.join(", ")),
        },
        size: picture.size(),
        threat,
        marks: marks
            .filter_map(|finding| bounds(&finding.detail))
            .take(MARKS_MAX)
            .collect(),
        jpeg: picture.shown(),
    })
}

/// Parses the bounding box from a finding's detail text.
fn bounds(detail: &str) -> Option<[u32; 4]> {
    let [left, top, width, height] = Place::of(detail)?.pixels?;
    Some([left, top, left + width, top + height])
}
