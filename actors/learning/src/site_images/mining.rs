//! Selects the classifier's training rows: hard negatives, and the top-scoring regions on each object.

use portcullis_detectors::radiography::{Candidate, Classifier, FEATURES};

use super::{Examples, SiteError};
use crate::boosting::{Boosted, Calibration, Growth, Matrix, Rows, fit};
use crate::noise::Noise;

/// Target number of compliant candidate regions sampled at random.
const RANDOM: usize = 6_000;
/// `(target total, maximum per image)`.
const HARD: (usize, usize) = (30_000, 80);
/// `(maximum number of objects, candidate regions per object)`.
const OBJECTS: (usize, usize) = (8_000, 4);
/// Minimum number of visible objects needed for training.
const VISIBLE_MIN: usize = 20;
/// Weight of a real find relative to a projected object. An unconfirmed analyst mark has weight 1.
const FIND_WEIGHT: f64 = 4.0;

/// A training example.
#[derive(Clone, Copy)]
pub(super) struct Row<'a> {
    pub(super) shipment: u64,
    candidate: &'a Candidate,
    object: bool,
    weight: f64,
}

/// The candidate regions of one compliant image or one object.
#[derive(Clone, Copy)]
struct Bag<'a> {
    shipment: u64,
    candidates: &'a [Candidate],
}

impl<'a> Bag<'a> {
    fn all(examples: &[&'a Examples], of: impl Fn(&'a Examples) -> &'a [Vec<Candidate>]) -> Vec<Self> {
        let bags = examples.iter().flat_map(|one| {
            let shipment = one.shipment;
            of(one).iter().map(move |candidates| Self { shipment, candidates })
        });
        bags.filter(|bag| !bag.candidates.is_empty()).collect()
    }

    fn rows(self, object: bool, weight: f64) -> impl Iterator<Item = Row<'a>> {
        self.candidates.iter().map(move |candidate| Row {
            shipment: self.shipment,
            candidate,
            object,
            weight,
        })
    }

    fn highest(self, rater: &Classifier, count: usize, object: bool, weight: f64) -> impl Iterator<Item = Row<'a>> {
        let rated = self.rows(object, weight).map(|row| (rater.score(row.candidate), row));
        let mut rated: Vec<(f64, Row<'a>)> = rated.collect();
        rated.sort_by(|a, b| b.0.total_cmp(&a.0));
        rated.into_iter().take(count).map(|(_, row)| row)
    }
}

/// Selects a bounded number of training rows from all examples.
pub(super) fn rows<'a>(examples: &[&'a Examples], seed: u64) -> Result<Vec<Row<'a>>, SiteError> {
    let mut noise = Noise::new(seed, 0);
    let honest = Bag::all(examples, |one| &one.honest);
    let mut objects = Bag::all(examples, |one| &one.objects);
    if objects.len() < VISIBLE_MIN {
        return Err(SiteError::Invisible);
    }
    let share = OBJECTS.0 as f64 / objects.len() as f64;
    objects.retain(|_| noise.chance(share));
    let share = RANDOM as f64 / honest.iter().map(|bag| bag.candidates.len()).sum::<usize>() as f64;
    let all = honest.iter().flat_map(|bag| bag.rows(false, 1.0));
    let mut rows: Vec<Row<'a>> = all.filter(|_| noise.chance(share)).collect();
    let fitting = objects.iter().flat_map(|bag| bag.rows(true, 1.0).take(2));
    let growth = Growth {
        seed,
        trees: 30,
        patience: 0,
        learning_rate: 0.3,
        leaves: 12,
        child_curvature: 3.0,
        l2: 10.0,
        row_share: 0.7,
        feature_share: 0.3,
    };
    let first: Vec<Row<'a>> = rows.iter().copied().chain(fitting).collect();
    let (bias, trees) = boost(&first, &growth).in_integers(Calibration::NONE);
    let rater = Classifier { bias, trees };
    let hard = (HARD.0 / honest.len().max(1)).clamp(1, HARD.1);
    rows.extend(honest.iter().flat_map(|bag| bag.highest(&rater, hard, false, 1.0)));
    rows.extend(objects.iter().flat_map(|bag| bag.highest(&rater, OBJECTS.1, true, 1.0)));
    for one in examples {
        let marked = Bag {
            shipment: one.shipment,
            candidates: &one.find,
        };
        let weight = if one.confirmed { FIND_WEIGHT } else { 1.0 };
        rows.extend(marked.highest(&rater, 2, true, 2.0 * weight));
    }
    Ok(rows)
}

pub(super) fn boost(rows: &[Row<'_>], growth: &Growth) -> Boosted {
    let column = |at: usize| rows.iter().map(|row| i32::from(row.candidate.features[at])).collect();
    let matrix: Matrix = (0..FEATURES).map(column).collect();
    let table = Rows {
        matrix: &matrix,
        outcomes: &rows.iter().map(|row| row.object).collect::<Vec<_>>(),
        weights: &rows.iter().map(|row| row.weight).collect::<Vec<_>>(),
        margins: &vec![0.0; rows.len()],
    };
    fit(table, growth.trees, growth, |_, _| true)
}
