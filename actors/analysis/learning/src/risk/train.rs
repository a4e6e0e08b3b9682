//! Trains a risk model. The tree count and calibration are tuned on the most recent records, then the model is refitted
//! on all records.

use portcullis_detectors::risk::{InvalidModel, ModelParts, RiskModel, TrainingData};
use thiserror::Error;

use super::encode::{self, Encoding};
use super::missing_inputs;
use super::records::Record;
use super::weighting::is_weighted_model_better;
use crate::boosting::{self, BoostedTrees, BoostingParams, Calibration, LabelledRows, Matrix, Tuning, fit};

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
    /// Minimum sum of the loss's second derivatives (Hessians) over the rows in a leaf. A sum of 1 corresponds to about
    /// five rows at even odds.
    pub child_curvature: f64,
    /// L2 regularisation of leaf values.
    pub l2: f64,
    /// Fraction of rows sampled for each tree.
    pub row_share: f64,
    /// Fraction of features sampled for each tree.
    pub feature_share: f64,
    /// Training weight of rows with critical fraud, relative to other rows. Calibration corrects the resulting bias.
    pub critical_weight: f64,
    /// Fraction of rows held out to tune the tree count and calibration. The most recent rows are used.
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
        "{part} has {rows} declarations, {frauds} of them fraud; at least {ROWS_MIN} are needed, with \
         {ROWS_PER_OUTCOME_MIN} of each outcome: use a longer period"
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
const ROWS_MIN: usize = 100;
/// Minimum number of declarations per outcome in each split.
const ROWS_PER_OUTCOME_MIN: usize = 10;

impl TrainOptions {
    fn boosting_params(&self) -> BoostingParams {
        BoostingParams {
            seed: self.seed,
            trees: self.trees,
            early_stopping_rounds: self.patience,
            learning_rate: self.learning_rate,
            leaves: self.leaves,
            min_child_hessian: self.child_curvature,
            l2: self.l2,
            row_subsample: self.row_share,
            feature_subsample: self.feature_share,
        }
    }

    /// Validates that every option is in range.
    pub fn check(&self) -> Result<(), TrainError> {
        let is_fraction = |value: f64| value > 0.0 && value <= 1.0;
        let require = |condition: bool, option, why| {
            if condition {
                Ok(())
            } else {
                Err(TrainError::Option { option, why })
            }
        };
        require((1..=4096).contains(&self.trees), "trees", "must be from 1 to 4096")?;
        require((2..=1024).contains(&self.leaves), "leaves", "must be from 2 to 1024")?;
        require(self.patience >= 1, "patience", "must be at least 1")?;
        require(
            is_fraction(self.learning_rate),
            "learning_rate",
            "must be above 0 and at most 1",
        )?;
        require(
            is_fraction(self.row_share),
            "row_share",
            "must be above 0 and at most 1",
        )?;
        require(
            is_fraction(self.feature_share),
            "feature_share",
            "must be above 0 and at most 1",
        )?;
        require(
            (0.05..=0.5).contains(&self.later_share),
            "later_share",
            "must be from 0.05 to 0.5",
        )?;
        require((2..=100).contains(&self.folds), "folds", "must be from 2 to 100")?;
        require(
            (0.1..=100.0).contains(&self.critical_weight),
            "critical_weight",
            "must be from 0.1 to 100",
        )?;
        require(
            (0.1..=1e6).contains(&self.smoothing),
            "smoothing",
            "must be from 0.1 to 1,000,000",
        )?;
        require((0.1..=1e6).contains(&self.l2), "l2", "must be from 0.1 to 1,000,000")?;
        require(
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
/// total tree counts. Records carry no currency, so set it with [`RiskModel::with_currency`].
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
    if probabilities.len() != records.len()
        || !probabilities
            .iter()
            .all(|probability| (1e-9..=1.0).contains(probability))
    {
        return Err(TrainError::Option {
            option: "probabilities",
            why: "each declaration needs one, above 0 and at most 1",
        });
    }
    let validation_len = (records.len() as f64 * options.later_share.clamp(0.0, 1.0)) as usize;
    let split_index = records.len() - validation_len;
    let early = WeightedSample::new(&records[..split_index], &probabilities[..split_index]);
    let later = WeightedSample::new(&records[split_index..], &probabilities[split_index..]);
    let settings = tune(&early, &later, options, progress)?;
    fit_final_model(
        &WeightedSample::new(records, probabilities),
        settings,
        options,
        progress,
    )
}

/// Like [`train`], with an explicit validation set. Trains on all of `records`, and uses `validation` only to tune the
/// tree count and calibration.
pub fn train_with_validation(
    records: &[Record],
    validation: &[Record],
    options: &TrainOptions,
    progress: &dyn Fn(u64, u64),
) -> Result<RiskModel, TrainError> {
    let [training, validation] = [records, validation].map(|part| WeightedSample::new(part, &vec![1.0; part.len()]));
    let settings = tune(&training, &validation, options, progress)?;
    fit_final_model(&training, settings, options, progress)
}

/// Records with inverse-probability weights. The weights are normalised to a mean of 1, so that limits expressed in
/// rows still apply.
struct WeightedSample<'a> {
    records: &'a [Record],
    sample_weights: Vec<f64>,
}

impl<'a> WeightedSample<'a> {
    fn new(records: &'a [Record], probabilities: &[f64]) -> Self {
        let inverses = || probabilities.iter().map(|probability| 1.0 / probability);
        let mean = inverses().sum::<f64>() / probabilities.len() as f64;
        let sample_weights = inverses().map(|inverse| inverse / mean).collect();
        Self {
            records,
            sample_weights,
        }
    }

    fn is_uniform(&self) -> bool {
        self.sample_weights.iter().all(|weight| (weight - 1.0).abs() < 1e-9)
    }

    /// Returns each record's boosting weight, which includes its sample weight if `weighted` is set.
    fn boosting_weights(&self, options: &TrainOptions, weighted: bool) -> Vec<f64> {
        let equal = vec![1.0; self.records.len()];
        let sample_weights = if weighted { &self.sample_weights } else { &equal };
        let missing_input_weights = missing_inputs::neutral_weights(self.records, sample_weights);
        let rows = self.records.iter().zip(sample_weights).zip(missing_input_weights);
        rows.map(|((record, sample_weight), weight)| {
            sample_weight * weight * if record.critical { options.critical_weight } else { 1.0 }
        })
        .collect()
    }
}

fn check_split_size(part: &'static str, records: &[Record]) -> Result<(), TrainError> {
    let frauds = records.iter().filter(|record| record.fraud).count();
    let rows = records.len();
    if rows < ROWS_MIN || frauds < ROWS_PER_OUTCOME_MIN || rows - frauds < ROWS_PER_OUTCOME_MIN {
        return Err(TrainError::TooFew { part, rows, frauds });
    }
    Ok(())
}

fn outcomes(records: &[Record]) -> Vec<bool> {
    records.iter().map(|record| record.fraud).collect()
}

/// Settings tuned on the validation set.
#[derive(Debug, Clone, Copy)]
struct TunedSettings {
    tuning: Tuning,
    /// Whether the trees are trained with the sample weights. The model's prior odds are always computed with them.
    weighted: bool,
}

fn tune(
    early_sample: &WeightedSample<'_>,
    later_sample: &WeightedSample<'_>,
    options: &TrainOptions,
    progress: &dyn Fn(u64, u64),
) -> Result<TunedSettings, TrainError> {
    options.check()?;
    let (early, later) = (early_sample.records, later_sample.records);
    check_split_size("the earlier part", early)?;
    check_split_size("the later part", later)?;
    let (encoding, mut matrix) = Encoding::fit(early, options.folds, options.smoothing, options.seed);
    let mut validation_matrix = encoding.transform(later);
    missing_inputs::mask_inputs(&mut matrix, early, &encoding, options.seed);
    missing_inputs::mask_inputs(&mut validation_matrix, later, &encoding, options.seed);
    let total_steps = 2 * options.trees as u64;
    let zero_margins = vec![0.0; early.len().max(later.len())];
    let (early_outcomes, later_outcomes) = (outcomes(early), outcomes(later));
    let compare_weighting = !(early_sample.is_uniform() && later_sample.is_uniform());
    let tune_candidate = |weighted: bool, progress: &dyn Fn(u64)| {
        let training = LabelledRows {
            matrix: &matrix,
            outcomes: &early_outcomes,
            weights: &early_sample.boosting_weights(options, weighted),
            margins: &zero_margins[..early.len()],
        };
        let validation = LabelledRows {
            matrix: &validation_matrix,
            outcomes: &later_outcomes,
            weights: &later_sample.boosting_weights(options, weighted),
            margins: &zero_margins[..later.len()],
        };
        let tuning = boosting::tune_weighted(
            training,
            validation,
            &later_sample.sample_weights,
            &options.boosting_params(),
            progress,
        );
        let scores =
            compare_weighting.then(|| raw_scores(training, tuning.trees, options, &validation_matrix, later.len()));
        (TunedSettings { tuning, weighted }, scores.unwrap_or_default())
    };
    let (weighted_settings, weighted_scores) = tune_candidate(true, &|done| progress(done, total_steps));
    if !compare_weighting {
        return Ok(weighted_settings);
    }
    let (mut settings, scores) = tune_candidate(false, &|_| {});
    let weighting_helps = |with: &[f64], without: &[f64]| {
        is_weighted_model_better(with, without, &later_outcomes, &later_sample.sample_weights)
    };
    let unweighted_tree_odds = log_odds(&scores, settings.tuning.calibration);
    if weighting_helps(
        &log_odds(&weighted_scores, weighted_settings.tuning.calibration),
        &unweighted_tree_odds,
    ) {
        return Ok(weighted_settings);
    }
    // The trees do not benefit from the sample weights. Check whether the calibration does.
    let unweighted_calibration = Calibration::fit(
        &scores,
        &zero_margins[..later.len()],
        &later_outcomes,
        &vec![1.0; later.len()],
    );
    if !weighting_helps(&unweighted_tree_odds, &log_odds(&scores, unweighted_calibration)) {
        settings.tuning.calibration = unweighted_calibration;
    }
    Ok(settings)
}

fn log_odds(scores: &[f64], Calibration { slope, offset }: Calibration) -> Vec<f64> {
    scores.iter().map(|score| offset + slope * score).collect()
}

/// Fits `trees` trees on `training` and returns the uncalibrated scores of the first `rows` rows of `features`.
fn raw_scores(
    training: LabelledRows<'_>,
    trees: usize,
    options: &TrainOptions,
    features: &Matrix,
    rows: usize,
) -> Vec<f64> {
    let boosted = fit(training, trees, &options.boosting_params(), |_, _| true);
    let score_row = |row| {
        let trees = boosted
            .trees
            .iter()
            .map(|tree| BoostedTrees::tree_value(tree, features, row));
        boosted.base + trees.sum::<f64>()
    };
    (0..rows).map(score_row).collect()
}

fn fit_final_model(
    sample: &WeightedSample<'_>,
    TunedSettings { tuning, weighted }: TunedSettings,
    options: &TrainOptions,
    progress: &dyn Fn(u64, u64),
) -> Result<RiskModel, TrainError> {
    let records = sample.records;
    let (encoding, mut matrix) = Encoding::fit(records, options.folds, options.smoothing, options.seed);
    let data = TrainingData {
        currency: None,
        ranges: missing_inputs::feature_ranges(&matrix),
    };
    missing_inputs::mask_inputs(&mut matrix, records, &encoding, options.seed);
    let total_steps = (options.trees + tuning.trees) as u64;
    let mut done = options.trees as u64;
    let rows = LabelledRows {
        matrix: &matrix,
        outcomes: &outcomes(records),
        weights: &sample.boosting_weights(options, weighted),
        margins: &vec![0.0; records.len()],
    };
    let boosted = fit(rows, tuning.trees, &options.boosting_params(), |_, _| {
        done += 1;
        progress(done, total_steps);
        true
    });
    let prior = encode::prior(records, &sample.sample_weights, options.smoothing);
    let model = to_model(
        model_name(records, options),
        prior,
        encoding,
        &boosted,
        tuning.calibration,
    )?;
    Ok(model.with_training_data(data)?)
}

/// Builds a human-readable name that describes the training data. Dates are truncated to ten characters, because only
/// records read from a file are guaranteed to use `YYYY-MM-DD`.
fn model_name(records: &[Record], options: &TrainOptions) -> String {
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
    boosted: &BoostedTrees,
    calibration: Calibration,
) -> Result<RiskModel, InvalidModel> {
    let (bias, trees) = boosted.quantise(calibration);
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
