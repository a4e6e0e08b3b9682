//! Selects the image regions that the classifier is trained on. A small preliminary classifier scores all regions. Its
//! top-scoring regions in compliant images become hard negatives, and those on each hidden object become positives.

use portcullis_detectors::radiography::{CANDIDATE_FEATURE_COUNT, Candidate, Classifier};

use super::{Examples, SiteError};
use crate::boosting::{BoostedTrees, BoostingParams, Calibration, LabelledRows, Matrix, fit};
use crate::noise::SeededRng;

/// Target number of compliant candidate regions sampled at random.
const RANDOM_NEGATIVES: usize = 6_000;
const TOTAL_HARD_NEGATIVES_TARGET: usize = 30_000;
const HARD_NEGATIVES_PER_IMAGE_MAX: usize = 80;
/// If there are more objects, about this many are sampled at random.
const OBJECTS_MAX: usize = 8_000;
const REGIONS_PER_OBJECT: usize = 4;
/// Minimum number of visible objects needed for training.
const VISIBLE_OBJECTS_MIN: usize = 20;
/// Weight of a real find relative to a projected object. An unconfirmed analyst mark has weight 1.
const FIND_WEIGHT: f64 = 4.0;

/// A training example.
#[derive(Clone, Copy)]
pub(super) struct Row<'a> {
    pub(super) shipment: u64,
    candidate: &'a Candidate,
    is_positive: bool,
    weight: f64,
}

/// The candidate regions of one compliant image or one object.
#[derive(Clone, Copy)]
struct CandidateGroup<'a> {
    shipment: u64,
    candidates: &'a [Candidate],
}

impl<'a> CandidateGroup<'a> {
    fn from_examples(examples: &[&'a Examples], select: impl Fn(&'a Examples) -> &'a [Vec<Candidate>]) -> Vec<Self> {
        let groups = examples.iter().flat_map(|scan| {
            let shipment = scan.shipment;
            select(scan).iter().map(move |candidates| Self { shipment, candidates })
        });
        groups.filter(|group| !group.candidates.is_empty()).collect()
    }

    fn rows(self, is_positive: bool, weight: f64) -> impl Iterator<Item = Row<'a>> {
        self.candidates.iter().map(move |candidate| Row {
            shipment: self.shipment,
            candidate,
            is_positive,
            weight,
        })
    }

    fn top_scoring(
        self,
        scorer: &Classifier,
        count: usize,
        is_positive: bool,
        weight: f64,
    ) -> impl Iterator<Item = Row<'a>> {
        let scored = self
            .rows(is_positive, weight)
            .map(|row| (scorer.score(row.candidate), row));
        let mut scored: Vec<(f64, Row<'a>)> = scored.collect();
        scored.sort_by(|a, b| b.0.total_cmp(&a.0));
        scored.into_iter().take(count).map(|(_, row)| row)
    }
}

/// Selects a bounded number of training rows from all examples.
pub(super) fn select_rows<'a>(examples: &[&'a Examples], seed: u64) -> Result<Vec<Row<'a>>, SiteError> {
    let mut rng = SeededRng::new(seed, 0);
    let negatives = CandidateGroup::from_examples(examples, |scan| &scan.negatives);
    let mut objects = CandidateGroup::from_examples(examples, |scan| &scan.objects);
    if objects.len() < VISIBLE_OBJECTS_MIN {
        return Err(SiteError::Invisible);
    }
    let keep_probability = OBJECTS_MAX as f64 / objects.len() as f64;
    objects.retain(|_| rng.chance(keep_probability));
    let keep_probability =
        RANDOM_NEGATIVES as f64 / negatives.iter().map(|group| group.candidates.len()).sum::<usize>() as f64;
    let all = negatives.iter().flat_map(|group| group.rows(false, 1.0));
    let mut rows: Vec<Row<'a>> = all.filter(|_| rng.chance(keep_probability)).collect();
    let best_overlaps = objects.iter().flat_map(|group| group.rows(true, 1.0).take(2));
    let params = BoostingParams {
        seed,
        trees: 30,
        early_stopping_rounds: 0,
        learning_rate: 0.3,
        leaves: 12,
        min_child_hessian: 3.0,
        l2: 10.0,
        row_subsample: 0.7,
        feature_subsample: 0.3,
    };
    let initial_rows: Vec<Row<'a>> = rows.iter().copied().chain(best_overlaps).collect();
    let (bias, trees) = boost(&initial_rows, &params).quantise(Calibration::IDENTITY);
    let scorer = Classifier { bias, trees };
    let hard_per_image = (TOTAL_HARD_NEGATIVES_TARGET / negatives.len().max(1)).clamp(1, HARD_NEGATIVES_PER_IMAGE_MAX);
    rows.extend(
        negatives
            .iter()
            .flat_map(|group| group.top_scoring(&scorer, hard_per_image, false, 1.0)),
    );
    rows.extend(
        objects
            .iter()
            .flat_map(|group| group.top_scoring(&scorer, REGIONS_PER_OBJECT, true, 1.0)),
    );
    for scan in examples {
        let marked = CandidateGroup {
            shipment: scan.shipment,
            candidates: &scan.find_candidates,
        };
        let weight = if scan.confirmed { FIND_WEIGHT } else { 1.0 };
        rows.extend(marked.top_scoring(&scorer, 2, true, 2.0 * weight));
    }
    Ok(rows)
}

pub(super) fn boost(rows: &[Row<'_>], params: &BoostingParams) -> BoostedTrees {
    let column = |index: usize| {
        rows.iter()
            .map(|row| i32::from(row.candidate.features[index]))
            .collect()
    };
    let matrix: Matrix = (0..CANDIDATE_FEATURE_COUNT).map(column).collect();
    let table = LabelledRows {
        matrix: &matrix,
        outcomes: &rows.iter().map(|row| row.is_positive).collect::<Vec<_>>(),
        weights: &rows.iter().map(|row| row.weight).collect::<Vec<_>>(),
        margins: &vec![0.0; rows.len()],
    };
    fit(table, params.trees, params, |_, _| true)
}
