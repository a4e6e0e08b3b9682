//! Evaluates a risk model on held-out declarations from a later period.

use std::collections::BTreeMap;
use std::time::Instant;

use portcullis_detectors::risk::{RiskModel, Score};
use serde::Serialize;

use super::metrics::{Interval, area_under_curve, bootstrap, brier, calibration_error};
use super::records::Record;
use super::train::{TrainError, TrainOptions, train, train_with_validation};
use crate::Estimate;

/// Percentages of top-ranked declarations at which precision and recall are reported.
const REVIEW_PERCENTAGES: [usize; 4] = [1, 2, 5, 10];

/// Evaluation metrics of a risk model. Maps are keyed by the percentage of declarations reviewed: "1", "2", "5", "10".
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct RiskReport {
    /// Area under the ROC curve: the probability that a fraudulent declaration ranks above a compliant one.
    pub auc: f64,
    /// The 95 % confidence interval of `auc`.
    pub auc_interval: Interval,
    /// Share of frauds among the declarations reviewed.
    pub precision_at: BTreeMap<String, Estimate>,
    /// Share of all frauds captured by the declarations reviewed.
    pub recall_at: BTreeMap<String, Estimate>,
    /// Mean squared error of the probabilities.
    pub brier: Estimate,
    /// Expected calibration error in ten bins of equal width.
    pub ece: Estimate,
    /// Recall of critical fraud (drugs, weapons, counterfeit goods or false origin) under the same ranking.
    pub critical: CriticalReport,
    /// Training time in seconds.
    pub fit_s: f64,
    /// Scoring time per declaration on one core, in microseconds.
    pub score_us_per_row: f64,
}

/// Ranking metrics for critical fraud.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct CriticalReport {
    /// Share of all critical frauds captured by the declarations reviewed.
    pub recall_at: BTreeMap<String, Estimate>,
}

/// Trains on `records` and evaluates on `test`, a held-out set from a later period. The tree count and calibration are
/// chosen on `validation` if given, otherwise on the most recent part of `records`.
///
/// All metrics except the two timings are deterministic for the same data, options and seed.
pub fn evaluate(
    records: &[Record],
    test: &[Record],
    validation: Option<&[Record]>,
    options: &TrainOptions,
    progress: &dyn Fn(u64, u64),
) -> Result<RiskReport, TrainError> {
    let started_at = Instant::now();
    let model = match validation {
        Some(validation) => train_with_validation(records, validation, options, progress)?,
        None => train(records, options, progress)?,
    };
    let fit_s = started_at.elapsed().as_secs_f64();
    Ok(evaluate_model(&model, test, fit_s, options.seed))
}

/// A declaration with its score.
type Ranked<'a> = (i32, &'a Record);

/// Evaluates a model on held-out declarations. `fit_s` is copied into the report, and `seed` seeds the bootstrap.
pub fn evaluate_model(model: &RiskModel, test: &[Record], fit_s: f64, seed: u64) -> RiskReport {
    let started_at = Instant::now();
    let scored: Vec<Score> = test.iter().map(|record| model.score(&record.item)).collect();
    let score_us_per_row = started_at.elapsed().as_secs_f64() * 1e6 / test.len().max(1) as f64;
    let scores: Vec<i32> = scored.iter().map(|score| score.total).collect();
    let probabilities: Vec<f64> = scored
        .iter()
        .map(|score| f64::from(score.probability_ppm()) / 1e6)
        .collect();
    let frauds: Vec<bool> = test.iter().map(|record| record.fraud).collect();
    let area = area_under_curve(&scores, &frauds);
    let mut ranked: Vec<Ranked<'_>> = scores.iter().copied().zip(test).collect();
    // Highest risk first. The stable sort keeps ties in chronological order.
    ranked.sort_by_key(|(score, _)| std::cmp::Reverse(*score));
    let at_review_rates = |metric: &dyn Fn(&[Ranked<'_>]) -> Estimate| {
        REVIEW_PERCENTAGES
            .iter()
            .map(|percent| {
                let reviewed = (ranked.len() * percent).div_ceil(100);
                (percent.to_string(), metric(ranked.get(..reviewed).unwrap_or_default()))
            })
            .collect::<BTreeMap<_, _>>()
    };
    let fraud_count = frauds.iter().filter(|fraud| **fraud).count();
    let critical_count = test.iter().filter(|record| record.critical).count();
    let share = |hits: usize, all: usize| Estimate::from_counts(hits as u64, all as u64);
    let frauds_in = |top: &[Ranked<'_>]| top.iter().filter(|(_, record)| record.fraud).count();
    let critical_frauds_in = |top: &[Ranked<'_>]| top.iter().filter(|(_, record)| record.critical).count();
    RiskReport {
        auc: area.value,
        auc_interval: Interval {
            low: area.low,
            high: area.high,
        },
        precision_at: at_review_rates(&|top| share(frauds_in(top), top.len())),
        recall_at: at_review_rates(&|top| share(frauds_in(top), fraud_count)),
        brier: bootstrap(test.len(), seed, |rows| brier(&probabilities, &frauds, rows)),
        ece: bootstrap(test.len(), seed, |rows| {
            calibration_error(&probabilities, &frauds, rows)
        }),
        critical: CriticalReport {
            recall_at: at_review_rates(&|top| share(critical_frauds_in(top), critical_count)),
        },
        fit_s,
        score_us_per_row,
    }
}
