//! An image model for one site, trained on its own honest scans with projected objects, and on its real finds.
//!
//! 1. Each scan becomes [`Examples`]; the image is not kept.
//! 2. A few trees rate all candidates. The honest ones that they rate highest are the hard negatives, and those that they rate
//!    highest on each object are its positives (`mining`).
//! 3. Shipments are dealt into folds, and a classifier is boosted without each fold. Its scores on that fold calibrate the model,
//!    which is the mean of these classifiers. For 8-bit exports of few shipments, the shipped classifier is averaged in.
//! 4. The signatures of the loads become the references of the goods match (`goods`), and reefer units, floors and end walls
//!    those of their like.

mod examples;
mod goods;
mod mining;

use std::collections::{BTreeMap, BTreeSet};

use portcullis_detectors::radiography::{Candidate, Classifier, ImageModel, Line, SiteParts};
use thiserror::Error;

pub use self::examples::Examples;
use self::mining::Row;
use crate::boosting::{Calibration, Growth};

/// The fewest shipments with honest scans that a model can be trained on. A useful one takes about 30.
pub const SCANS_MIN: usize = 3;
/// Folds of the calibration.
const FOLDS: usize = 4;
/// Real threats are hidden with care: this share of what shows of projected objects is taken to show of them.
const REAL_SHOWN: f64 = 0.8;
/// Likelihood ratios are trusted up to so much for each honest shipment, and up to the second number.
const RATIO_MAX: (usize, usize) = (4, 1_000);
/// The share of a general classifier in the score, and the most shipments beside which it is used: their trees and its must fit
/// into one model.
pub(crate) const GENERAL: (f64, usize) = (0.6, 200);
/// The 90th percentile of a maximum lies this many standard deviations above its mean, and the median this many below (Gumbel).
const GUMBEL: (f64, f64) = (1.3, 0.16);

/// Why a scan gives no examples, or the examples no model.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum SiteError {
    /// The scan cannot be searched.
    #[error(
        "no container was found in the image, or less than half of one; provide a side view of the whole container"
    )]
    NoContainer,
    /// Too few scans.
    #[error("the compliant scans are of {0} shipments; provide at least {SCANS_MIN}, and about 30 for a useful model")]
    TooFew(usize),
    /// Nothing can be learned.
    #[error(
        "projected objects are invisible in nearly all scans, because the loads are black; export the scans with 16 bits"
    )]
    Invisible,
    /// The model that came of it is not sound.
    #[error("the trained model is invalid: {0}")]
    Model(String),
}

/// Trains and calibrates a model. Time and memory beyond `examples` are bounded. `progress` is told how many steps are done,
/// of how many.
///
/// # Errors
/// When there are too few scans, or objects do not show in them.
pub fn train(
    examples: &[&Examples],
    name: &str,
    seed: u64,
    progress: &dyn Fn(u64, u64),
) -> Result<ImageModel, SiteError> {
    train_beside(None, examples, name, seed, progress)
}

/// The same, averaged with a `general` classifier that has seen many more kinds of load than a few dozen shipments show.
pub(crate) fn train_beside(
    general: Option<&Classifier>,
    examples: &[&Examples],
    name: &str,
    seed: u64,
    progress: &dyn Fn(u64, u64),
) -> Result<ImageModel, SiteError> {
    let honest = examples.iter().filter(|one| !one.honest.is_empty());
    let shipments: BTreeSet<u64> = honest.map(|one| one.shipment).collect();
    if shipments.len() < SCANS_MIN {
        return Err(SiteError::TooFew(shipments.len()));
    }
    let folds = FOLDS.min(shipments.len());
    let dealt: BTreeMap<u64, usize> = shipments.iter().copied().zip((0..folds).cycle()).collect();
    let fold_of = |shipment: u64| dealt.get(&shipment).copied().unwrap_or(shipment as usize % folds);
    let rows = mining::rows(examples, seed)?;
    let steps = folds as u64 + 2;
    progress(1, steps);
    let own_share = if general.is_some() { 1.0 - GENERAL.0 } else { 1.0 };
    let general = general.map(|general| scaled(general, GENERAL.0)).unwrap_or_default();
    let (mut classifier, mut scores) = (general.clone(), Scores::default());
    for fold in 0..folds {
        let others: Vec<Row<'_>> = rows
            .iter()
            .copied()
            .filter(|row| fold_of(row.shipment) != fold)
            .collect();
        let boosted = mining::boost(&others, &growth(seed.wrapping_add(fold as u64), shipments.len()));
        let add_to = |sum: &mut Classifier, slope: f64| {
            let (bias, trees) = boosted.in_integers(Calibration { slope, offset: 0.0 });
            sum.bias += bias;
            sum.trees.extend(trees);
        };
        let mut alone = general.clone();
        add_to(&mut alone, own_share);
        let held_out = examples.iter().filter(|one| fold_of(one.shipment) == fold);
        held_out.for_each(|one| scores.add(&alone, one));
        add_to(&mut classifier, own_share / folds as f64);
        progress(fold as u64 + 2, steps);
    }
    let parts = SiteParts {
        classifier,
        calibration: likelihood_line(&scores.honest, &scores.threats, 1.0),
        ratio_max: (RATIO_MAX.0 * shipments.len()).min(RATIO_MAX.1) as u32,
        shown: (1_000.0 * REAL_SHOWN * scores.threats.len() as f64 / scores.objects.max(1) as f64) as u16,
        ranking: scores.ranking(),
        goods: goods::train(examples),
    };
    progress(steps, steps);
    let model = ImageModel::of_site(name, parts, examples.iter().map(|one| &one.look)).map_err(SiteError::Model)?;
    let pictures = examples
        .iter()
        .flat_map(|one| one.structures.iter().map(|picture| (one.shipment, picture)));
    Ok(model.with_structures(&Vec::from_iter(pictures)))
}

fn scaled(classifier: &Classifier, factor: f64) -> Classifier {
    let scale = |value: &mut i32| *value = (factor * f64::from(*value)).round() as i32;
    let mut scaled = classifier.clone();
    scale(&mut scaled.bias);
    let nodes = scaled.trees.iter_mut().flat_map(|tree| &mut tree.nodes);
    nodes.for_each(|node| scale(&mut node.value));
    scaled
}

/// Each tree sees few features, so that none rests on what is peculiar to a few loads. More shipments carry more trees.
fn growth(seed: u64, shipments: usize) -> Growth {
    Growth {
        seed,
        trees: (140 + shipments / 2).min(350),
        patience: 0,
        learning_rate: 0.12,
        leaves: 24,
        child_curvature: 3.0,
        l2: 10.0,
        row_share: 0.7,
        feature_share: 0.14,
    }
}

/// Scores of images by classifiers that had not seen their shipment.
#[derive(Default)]
struct Scores {
    honest: Vec<f64>,
    /// With an object that shows.
    threats: Vec<f64>,
    /// Objects, with those that do not show.
    objects: usize,
}

impl Scores {
    fn add(&mut self, classifier: &Classifier, examples: &Examples) {
        let best = |candidates: &Vec<Candidate>| candidates.iter().map(|one| classifier.score(one)).reduce(f64::max);
        let honest = examples.honest.first().and_then(best);
        self.honest.extend(honest);
        let find = Some(&examples.find).filter(|find| examples.confirmed && !find.is_empty());
        let shown = examples.objects.iter().chain(find).filter_map(best);
        self.threats
            .extend(shown.map(|score| score.max(honest.unwrap_or(score))));
        self.objects += examples.objects.len() + usize::from(find.is_some());
    }

    /// From moments, which a few dozen scans give more steadily than percentiles.
    fn ranking(&self) -> Line {
        let count = self.honest.len().max(2) as f64;
        let mean = self.honest.iter().sum::<f64>() / count;
        let squares: f64 = self.honest.iter().map(|score| (score - mean) * (score - mean)).sum();
        let deviation = (squares / (count - 1.0)).sqrt().max(0.1);
        let slope = 1.0 / ((GUMBEL.0 + GUMBEL.1) * deviation);
        Line::new(slope, -slope * (mean - GUMBEL.1 * deviation))
    }
}

/// Logistic regression with both classes weighted alike, whose odds are then a likelihood ratio. `usual` is the slope that it is
/// drawn to. Together the classes count as twice the honest scores, because the others are made from the same scans.
fn likelihood_line(honest: &[f64], threats: &[f64], usual: f64) -> Line {
    // Centred, so that Newton's method starts where the classes meet.
    let mean = |scores: &[f64]| scores.iter().sum::<f64>() / scores.len().max(1) as f64;
    let middle = mean(honest).midpoint(mean(threats));
    let scores: Vec<f64> = honest
        .iter()
        .chain(threats)
        .map(|score| usual * (score - middle))
        .collect();
    let outcomes: Vec<bool> = (0..scores.len()).map(|at| at >= honest.len()).collect();
    let share = honest.len() as f64 / threats.len().max(1) as f64;
    let counts: Vec<f64> = outcomes
        .iter()
        .map(|threat| if *threat { share } else { 1.0 })
        .collect();
    let Calibration { slope, offset } = Calibration::fit(&scores, &vec![0.0; scores.len()], &outcomes, &counts);
    Line::new(usual * slope, offset - usual * slope * middle)
}
