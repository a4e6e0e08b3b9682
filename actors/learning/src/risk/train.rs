//! Trains a risk model. The tree count and calibration are tuned on the most recent records, then the model is refitted
//! on all records.

use portcullis_detectors::risk::{InvalidModel, ModelParts, RiskModel, TrainingData};
use thiserror::Error;

use super::encode::{self, Encoding};
use super::gaps;
use super::records::Record;
use super::weighting::weights_help;
use crate::boosting::{self, Boosted, Calibration, Choice, Growth, Matrix, Rows, fit};

/// Training hyperparameters. The defaults were tuned on the last quarter of a year of training data.
#[derive(Debug, Clone, PartialEq)]
pub struct TrainOptions {
    /// Seeds fold assignment and subsampling. The same seed gives the same model.
    pub seed: u64,
    /// Maximum number of trees.
    pub trees: usize,
    /// Training stops early after this many trees without improvement on the validation set.
    pub patience: usize,
    /// Shrinkage applied to each tree, in (0, 1].
    pub learning_rate: f64,
    /// Maximum number of leaves per tree.
    pub leaves: usize,
    /// Minimum sum of loss Hessians in a leaf. One unit is about five rows at even odds.
    pub child_curvature: f64,
    /// L2 regularisation of leaf values.
    pub l2: f64,
    /// Fraction of rows sampled for each tree.
    pub row_share: f64,
    /// Fraction of features sampled for each tree.
    pub feature_share: f64,
    /// Weight of critical fraud rows. Calibration corrects the resulting bias.
    pub critical_weight: f64,
    /// Fraction of rows, the most recent, held out to tune the tree count and calibration.
    pub later_share: f64,
    /// Number of folds for out-of-fold target encoding.
    pub folds: u32,
    /// Weight of the global prior in target encoding, in rows.
    pub smoothing: f64,
}

impl Default for TrainOptions {
    fn default() -> Self {
        Self {
            seed: 1,
            trees: 600,
            patience: 60,
            learning_rate: 0.05,
            leaves: 63,
            child_curvature: 5.0,
            l2: 5.0,
            row_share: 0.8,
            feature_share: 0.4,
            critical_weight: 4.0,
            later_share: 0.25,
            folds: 5,
            smoothing: 10.0,
        }
    }
}

/// An error training a risk model.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TrainError {
    /// The training or validation set is too small.
    #[error(
        "{part} has {rows} declarations, {frauds} of them fraud; at least {ROWS_LEAST} are needed, with \
         {OUTCOMES_LEAST} of each outcome: use a longer period"
    )]
    TooFew {
        /// Name of the split.
        part: &'static str,
        /// Number of declarations in the split.
        rows: usize,
        /// Number of fraudulent declarations in the split.
        frauds: usize,
    },
    /// An option is out of range.
    #[error("option {option}: {why}")]
    Option {
        /// The option name.
        option: &'static str,
        /// The violated constraint.
        why: &'static str,
    },
    /// The trained model is invalid, for example because it has too many categories or trees.
    #[error(transparent)]
    Model(#[from] InvalidModel),
}

/// Minimum number of declarations in each split.
const ROWS_LEAST: usize = 100;
/// Minimum number of declarations per outcome in each split.
const OUTCOMES_LEAST: usize = 10;

impl TrainOptions {
    fn growth(&self) -> Growth {
        Growth {
            seed: self.seed,
            trees: self.trees,
            patience: self.patience,
            learning_rate: self.learning_rate,
            leaves: self.leaves,
            child_curvature: self.child_curvature,
            l2: self.l2,
            row_share: self.row_share,
            feature_share: self.feature_share,
        }
    }

    /// Validates that every option is in range.
    pub fn check(&self) -> Result<(), TrainError> {
        let share = |value: f64| value > 0.0 && value <= 1.0;
        let need = |holds: bool, option, why| {
            if holds {
                Ok(())
            } else {
                Err(TrainError::Option { option, why })
            }
        };
        need((1..=4096).contains(&self.trees), "trees", "must be from 1 to 4096")?;
        need((2..=1024).contains(&self.leaves), "leaves", "must be from 2 to 1024")?;
        need(self.patience >= 1, "patience", "must be at least 1")?;
        need(
            share(self.learning_rate),
            "learning_rate",
            "must be above 0 and at most 1",
        )?;
        need(share(self.row_share), "row_share", "must be above 0 and at most 1")?;
        need(
            share(self.feature_share),
            "feature_share",
            "must be above 0 and at most 1",
        )?;
        need(
            (0.05..=0.5).contains(&self.later_share),
            "later_share",
            "must be from 0.05 to 0.5",
        )?;
        need((2..=100).contains(&self.folds), "folds", "must be from 2 to 100")?;
        need(
            (0.1..=100.0).contains(&self.critical_weight),
            "critical_weight",
            "must be from 0.1 to 100",
        )?;
        need(
            (0.1..=1e6).contains(&self.smoothing),
            "smoothing",
            "must be from 0.1 to 1,000,000",
        )?;
        need((0.1..=1e6).contains(&self.l2), "l2", "must be from 0.1 to 1,000,000")?;
        need(
            (0.0..=1e6).contains(&self.child_curvature),
            "child_curvature",
            "must be from 0 to 1,000,000",
        )
    }
}

/// Trains a model on `records`, which must be in chronological order.
///
/// A preliminary model is trained on the earlier records, and the tree count and calibration are tuned on the later
/// ones. The returned model is then trained on all records with those settings. `progress` receives the completed and
/// total tree counts. Records carry no currency, so set it with [`RiskModel::priced_in`].
pub fn train(records: &[Record], options: &TrainOptions, progress: &dyn Fn(u64, u64)) -> Result<RiskModel, TrainError> {
    train_weighted(records, &vec![1.0; records.len()], options, progress)
}

/// Like [`train`], for a biased sample. `probabilities` gives each record's probability of being examined.
///
/// Records get inverse-probability (Horvitz-Thompson) weights, so that scores and the prior describe all traffic, not
/// just the examined part. The trees and the calibration each use these weights only if that improves predictions on
/// the validation set.
pub fn train_weighted(
    records: &[Record],
    probabilities: &[f64],
    options: &TrainOptions,
    progress: &dyn Fn(u64, u64),
) -> Result<RiskModel, TrainError> {
    if probabilities.len() != records.len() || !probabilities.iter().all(|one| (1e-9..=1.0).contains(one)) {
        return Err(TrainError::Option {
            option: "probabilities",
            why: "each declaration needs one, above 0 and at most 1",
        });
    }
    let later = (records.len() as f64 * options.later_share.clamp(0.0, 1.0)) as usize;
    let at = records.len() - later;
    let early = Sample::new(&records[..at], &probabilities[..at]);
    let later = Sample::new(&records[at..], &probabilities[at..]);
    let plan = choose(&early, &later, options, progress)?;
    finish(&Sample::new(records, probabilities), plan, options, progress)
}

/// Like [`train`], with an explicit validation set. Trains on all of `records`, and uses `validation` only to tune the
/// tree count and calibration.
pub fn train_with(
    records: &[Record],
    later: &[Record],
    options: &TrainOptions,
    progress: &dyn Fn(u64, u64),
) -> Result<RiskModel, TrainError> {
    let [all, later] = [records, later].map(|part| Sample::new(part, &vec![1.0; part.len()]));
    let plan = choose(&all, &later, options, progress)?;
    finish(&all, plan, options, progress)
}

/// Records with inverse-probability weights. The weights are normalised to a mean of 1, so that limits expressed in
/// rows still apply.
struct Sample<'a> {
    records: &'a [Record],
    sampling: Vec<f64>,
}

impl<'a> Sample<'a> {
    fn new(records: &'a [Record], probabilities: &[f64]) -> Self {
        let inverses = || probabilities.iter().map(|probability| 1.0 / probability);
        let mean = inverses().sum::<f64>() / probabilities.len() as f64;
        let sampling = inverses().map(|inverse| inverse / mean).collect();
        Self { records, sampling }
    }

    fn is_uniform(&self) -> bool {
        self.sampling.iter().all(|times| (times - 1.0).abs() < 1e-9)
    }

    /// Returns each record's boosting weight, which includes its sample weight if `weighted` is set.
    fn weights(&self, options: &TrainOptions, weighted: bool) -> Vec<f64> {
        let equal = vec![1.0; self.records.len()];
        let sampling = if weighted { &self.sampling } else { &equal };
        let neutral = gaps::neutral_weights(self.records, sampling);
        let rows = self.records.iter().zip(sampling).zip(neutral);
        rows.map(|((record, times), weight)| {
            times * weight * if record.critical { options.critical_weight } else { 1.0 }
        })
        .collect()
    }
}

fn enough(part: &'static str, records: &[Record]) -> Result<(), TrainError> {
    let frauds = records.iter().filter(|record| record.fraud).count();
    let rows = records.len();
    if rows < ROWS_LEAST || frauds < OUTCOMES_LEAST || rows - frauds < OUTCOMES_LEAST {
        return Err(TrainError::TooFew { part, rows, frauds });
    }
    Ok(())
}

fn outcomes(records: &[Record]) -> Vec<bool> {
    records.iter().map(|record| record.fraud).collect()
}

/// Settings tuned on the validation set.
#[derive(Debug, Clone, Copy)]
struct Plan {
    choice: Choice,
    /// Whether the trees are trained with the sample weights. The prior always uses them.
    weighted: bool,
}

fn choose(
    early_sample: &Sample<'_>,
    later_sample: &Sample<'_>,
    options: &TrainOptions,
    progress: &dyn Fn(u64, u64),
) -> Result<Plan, TrainError> {
    options.check()?;
    let (early, later) = (early_sample.records, later_sample.records);
    enough("the earlier part", early)?;
    enough("the later part", later)?;
    let (encoding, mut matrix) = Encoding::learn(early, options.folds, options.smoothing, options.seed);
    let mut numbers = encoding.numbers(later);
    gaps::leave_out(&mut matrix, early, &encoding, options.seed);
    gaps::leave_out(&mut numbers, later, &encoding, options.seed);
    let all = 2 * options.trees as u64;
    let none = vec![0.0; early.len().max(later.len())];
    let (early_outcomes, later_outcomes) = (outcomes(early), outcomes(later));
    let compared = !(early_sample.is_uniform() && later_sample.is_uniform());
    let candidate = |weighted: bool, progress: &dyn Fn(u64)| {
        let learning = Rows {
            matrix: &matrix,
            outcomes: &early_outcomes,
            weights: &early_sample.weights(options, weighted),
            margins: &none[..early.len()],
        };
        let judging = Rows {
            matrix: &numbers,
            outcomes: &later_outcomes,
            weights: &later_sample.weights(options, weighted),
            margins: &none[..later.len()],
        };
        let choice = boosting::choose_sampled(learning, judging, &later_sample.sampling, &options.growth(), progress);
        let scores = compared.then(|| raw_scores(learning, choice.trees, options, &numbers, later.len()));
        (Plan { choice, weighted }, scores.unwrap_or_default())
    };
    let (weighted, weighted_scores) = candidate(true, &|done| progress(done, all));
    if !compared {
        return Ok(weighted);
    }
    let (mut plan, scores) = candidate(false, &|_| {});
    let help = |with: &[f64], without: &[f64]| weights_help(with, without, &later_outcomes, &later_sample.sampling);
    let odds = log_odds(&scores, plan.choice.calibration);
    if help(&log_odds(&weighted_scores, weighted.choice.calibration), &odds) {
        return Ok(weighted);
    }
    let plain = Calibration::fit(&scores, &none[..later.len()], &later_outcomes, &vec![1.0; later.len()]);
    if !help(&odds, &log_odds(&scores, plain)) {
        plan.choice.calibration = plain;
    }
    Ok(plan)
}

fn log_odds(scores: &[f64], Calibration { slope, offset }: Calibration) -> Vec<f64> {
    scores.iter().map(|score| offset + slope * score).collect()
}

/// Fits `trees` trees on `training` and returns the uncalibrated scores of the first `rows` rows of `features`.
fn raw_scores(learning: Rows<'_>, trees: usize, options: &TrainOptions, numbers: &Matrix, rows: usize) -> Vec<f64> {
    let boosted = fit(learning, trees, &options.growth(), |_, _| true);
    let of_row = |row| {
        let trees = boosted.trees.iter().map(|tree| Boosted::tree_value(tree, numbers, row));
        boosted.base + trees.sum::<f64>()
    };
    (0..rows).map(of_row).collect()
}

fn finish(
    sample: &Sample<'_>,
    Plan { choice, weighted }: Plan,
    options: &TrainOptions,
    progress: &dyn Fn(u64, u64),
) -> Result<RiskModel, TrainError> {
    let records = sample.records;
    let (encoding, mut matrix) = Encoding::learn(records, options.folds, options.smoothing, options.seed);
    let data = TrainingData {
        currency: None,
        ranges: gaps::ranges(&matrix),
    };
    gaps::leave_out(&mut matrix, records, &encoding, options.seed);
    let all = (options.trees + choice.trees) as u64;
    let mut done = options.trees as u64;
    let rows = Rows {
        matrix: &matrix,
        outcomes: &outcomes(records),
        weights: &sample.weights(options, weighted),
        margins: &vec![0.0; records.len()],
    };
    let boosted = fit(rows, choice.trees, &options.growth(), |_, _| {
        done += 1;
        progress(done, all);
        true
    });
    let prior = encode::prior(records, &sample.sampling, options.smoothing);
    let model = to_model(name(records, options), prior, encoding, &boosted, choice.calibration)?;
    Ok(model.trained_on(data)?)
}

/// Builds a human-readable name that describes the training data. Dates are truncated to ten characters, because only
/// records read from a file are guaranteed to use `YYYY-MM-DD`.
fn name(records: &[Record], options: &TrainOptions) -> String {
    let day =
        |record: Option<&Record>| -> String { record.iter().flat_map(|record| record.date.chars()).take(10).collect() };
    format!(
        "{} declarations from {} to {}, seed {}",
        records.len(),
        day(records.first()),
        day(records.last()),
        options.seed
    )
}

fn to_model(
    name: String,
    prior: i32,
    encoding: Encoding,
    boosted: &Boosted,
    calibration: Calibration,
) -> Result<RiskModel, InvalidModel> {
    let (bias, trees) = boosted.in_integers(calibration);
    RiskModel::new(ModelParts {
        name,
        prior,
        categories: encoding.categories,
        prices: encoding.prices,
        features: encoding.features,
        bias,
        trees,
    })
}
