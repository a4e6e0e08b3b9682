//! Scores each scan with a model that was not trained on its shipment. A scan is scored as recorded, with synthetic
//! threats inserted ("projected") into it, and with a wrong HS heading in its declaration.

use std::sync::Arc;

use portcullis_detectors::radiography::{ImageScoring, declared_heading};
use portcullis_domain::evidence::{Modality, Score};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{ImageStrip, ReadingContent};

use super::scoring::{Trial, scan_evidence};
use super::shipments::shuffled;
use super::source::strips_of;
use super::survey::DatasetMember;
use super::training::TrainedModels;
use super::{CommissionError, RunContext, external};
use crate::parallel;
use crate::projection::{Shape, project};

/// Maximum number of compliant scans that receive projected threats. All scans are scored unmodified.
const SCANS_WITH_PROJECTIONS_MAX: usize = 250;
const SCANS_WITH_PROJECTIONS_MAX_QUICK: usize = 15;
/// In small data sets, each shape is projected into each scan up to this many times, aiming for
/// [`PROJECTIONS_PER_SHAPE`] in total.
const ROUNDS_MAX: usize = 3;
const PROJECTIONS_PER_SHAPE: usize = 60;

/// A scan with a projected threat.
#[derive(Debug, Clone)]
pub(super) struct Projection<'a> {
    pub(super) trial: Trial<'a>,
    pub(super) shape: Shape,
    /// Seed for reproducing the projection.
    pub(super) seed: u64,
    /// The same projection, scored by the model trained on half of the scans.
    pub(super) with_half_training_set: Option<Trial<'a>>,
}

/// All trials of one scan.
#[derive(Debug, Clone)]
pub(super) struct ScanTrials<'a> {
    pub(super) unmodified: Trial<'a>,
    /// The unmodified scan, scored by the model trained on half of the scans.
    pub(super) with_half_training_set: Option<Trial<'a>>,
    pub(super) projections: Vec<Projection<'a>>,
    /// The scan with its declared HS heading replaced by another one that the model was trained on.
    pub(super) with_wrong_hs_heading: Option<Trial<'a>>,
    /// The external algorithm's scores on projections of the training shapes, used for its calibration.
    pub(super) calibration_scores: Vec<Score>,
}

pub(super) fn run_all<'a>(
    run: &RunContext<'_>,
    members: &'a [DatasetMember<'a>],
    trained: Option<&TrainedModels>,
    progress: &dyn Fn(u64, u64),
) -> Result<Vec<ScanTrials<'a>>, CommissionError> {
    let scans = shuffled(
        members.iter().filter(|candidate| candidate.has_scan).collect(),
        !run.options.seed,
    );
    let compliant_count = scans
        .iter()
        .filter(|candidate| candidate.container.is_compliant())
        .count();
    let (mut remaining, projection_rounds) = match run.options.quick {
        true => (SCANS_WITH_PROJECTIONS_MAX_QUICK, 1),
        false => (
            SCANS_WITH_PROJECTIONS_MAX,
            PROJECTIONS_PER_SHAPE.div_ceil(compliant_count.max(1)).min(ROUNDS_MAX),
        ),
    };
    let plan: Vec<(&DatasetMember<'_>, usize)> = scans
        .into_iter()
        .map(|member| {
            let gets_projections = member.container.is_compliant() && remaining > 0;
            remaining -= usize::from(gets_projections);
            (member, if gets_projections { projection_rounds } else { 0 })
        })
        .collect();
    let results = parallel::map(
        &plan,
        &|(member, projection_rounds)| run_scan(run, member, trained, *projection_rounds),
        progress,
    );
    results.into_iter().collect()
}

fn run_scan<'a>(
    run: &RunContext<'_>,
    member: &'a DatasetMember<'a>,
    trained: Option<&TrainedModels>,
    projection_rounds: usize,
) -> Result<ScanTrials<'a>, CommissionError> {
    let readings = run.reread(member, Modality::Radiography)?;
    let (manifest, strips) = (&member.container.manifest, strips_of(&readings));
    let model = trained.map(|trained| trained.out_of_fold_model(member.shipment));
    let scorer = model.map_or_else(
        || run.models.images.clone(),
        |model| ImageScoring::Learned(Arc::clone(model)),
    );
    let half_training_set_scorer = trained.and_then(|trained| trained.half_training_set_model(member.shipment));
    let half_training_set_scorer = half_training_set_scorer.filter(|_| projection_rounds > 0);
    let trial =
        |scorer: &ImageScoring, run_algorithms: bool, manifest: &Manifest, readings: Vec<ReadingContent>| Trial {
            member,
            evidence: scan_evidence(run, scorer, run_algorithms, manifest, readings),
            sensor: Modality::Radiography,
        };
    let half_training_set_trial = |readings: &[ReadingContent]| {
        Some(trial(
            half_training_set_scorer.as_ref()?,
            false,
            manifest,
            readings.to_vec(),
        ))
    };

    let mut projections = Vec::new();
    let shapes = Shape::TESTING
        .into_iter()
        .cycle()
        .take(projection_rounds * Shape::TESTING.len());
    for (nth, shape) in shapes.enumerate() {
        let seed = run.seed_of(member, 1 + nth as u64);
        let Some(projected) = project(&strips, manifest, shape, seed) else {
            continue;
        };
        let readings = as_readings(projected.strips);
        projections.push(Projection {
            with_half_training_set: (nth < Shape::TESTING.len())
                .then(|| half_training_set_trial(&readings))
                .flatten(),
            trial: trial(&scorer, true, manifest, readings),
            shape,
            seed,
        });
    }
    let headings = model.filter(|_| projection_rounds > 0).map(|model| model.hs_headings());
    let swapped = headings.and_then(|headings| with_other_heading(manifest, &headings, run.seed_of(member, 0)));
    Ok(ScanTrials {
        with_half_training_set: half_training_set_trial(&readings),
        with_wrong_hs_heading: swapped.map(|manifest| trial(&scorer, false, &manifest, readings.clone())),
        calibration_scores: match projection_rounds {
            0 => Vec::new(),
            _ => external::calibration_scores(run, member, &strips),
        },
        unmodified: trial(&scorer, true, manifest, readings),
        projections,
    })
}

pub(super) fn as_readings(strips: Vec<ImageStrip>) -> Vec<ReadingContent> {
    strips.into_iter().map(ReadingContent::ImageStrip).collect()
}

fn with_other_heading(manifest: &Manifest, known: &[u16], seed: u64) -> Option<Manifest> {
    let declared = declared_heading(manifest)?;
    let other = shuffled(known.to_vec(), seed)
        .into_iter()
        .find(|other| *other != declared)?;
    let mut manifest = manifest.clone();
    for item in &mut manifest.goods {
        item.commodity_code = format!("{other:04}").into();
    }
    Some(manifest)
}
