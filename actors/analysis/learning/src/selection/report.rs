//! Replay metrics: finds, budget use and estimated fraud rates. Shares range from 0 to 1.

use serde::Serialize;

use super::replay::{Pick, Replay};
use super::split_by_day;
use crate::estimate::{Estimate, Proportion};
use crate::risk::Record;

/// Budget use is reported per calendar day, and also per window of each of these numbers of declarations. A window
/// stands for one day at a larger port.
const WINDOW_SIZES: [usize; 2] = [1_000, 5_000];

/// The result of [`evaluate`](super::evaluate).
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SelectionReport {
    /// The seed.
    pub seed: u64,
    /// The period whose outcomes are all known.
    pub initial: Period,
    /// The period that is replayed.
    pub evaluated: Period,
    /// A description of the synthetic fraud pattern that is injected for [`BudgetReport::new_pattern`].
    pub injected_pattern: String,
    /// Number of declarations in the injected pattern.
    pub injected: usize,
    /// Results for each budget.
    pub budgets: Vec<BudgetReport>,
}

/// Summary of the declarations in a date range.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Period {
    /// The first day.
    pub from: String,
    /// The last day.
    pub to: String,
    /// Number of declarations.
    pub declarations: usize,
    /// The true fraud rate.
    pub fraud_rate: f64,
}

impl Period {
    pub(super) fn from_records(records: &[Record]) -> Self {
        let date = |record: Option<&Record>| record.map(|record| record.date.clone()).unwrap_or_default();
        Self {
            from: date(records.first()),
            to: date(records.last()),
            declarations: records.len(),
            fraud_rate: fraud_rate(records),
        }
    }
}

/// Results for one scan budget.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct BudgetReport {
    /// The scan budget as a share of declarations.
    pub budget: f64,
    /// Results on the unmodified declarations.
    pub recorded: Scenario,
    /// Results with the injected pattern.
    pub new_pattern: Scenario,
    /// Budget use of the adaptive strategy on the unmodified declarations.
    pub budget_use: BudgetUse,
    /// How often the confidence intervals contain the true rate.
    pub coverage: Coverage,
}

/// Results of the three strategies on the same declarations.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Scenario {
    /// Random selection.
    pub random: StrategyResult,
    /// Selection by the initial model's risk score alone.
    pub fixed: StrategyResult,
    /// Selection partly at random and partly by risk, with retraining and trader history.
    pub adaptive: StrategyResult,
    /// The true fraud rate.
    pub fraud_rate: f64,
    /// Inverse-probability (Hájek) estimate of the fraud rate from the adaptive strategy's selections.
    pub weighted_estimate: Estimate,
    /// Fraud rate in the adaptive strategy's random sample, with an exact confidence interval.
    pub sample_estimate: Estimate,
    /// Size of the random sample.
    pub sample: usize,
}

impl Scenario {
    /// `replays` must hold the random, fixed and adaptive replays, in that order.
    pub(super) fn new(records: &[Record], injected: &[usize], replays: &[Replay]) -> Self {
        let [random, fixed, adaptive] = [0, 1, 2].map(|index| StrategyResult::new(records, injected, &replays[index]));
        let picks = &replays[2].picks;
        Self {
            random,
            fixed,
            adaptive,
            fraud_rate: fraud_rate(records),
            weighted_estimate: weighted_estimate(records, picks),
            sample_estimate: sample_estimate(records, picks),
            sample: picks.iter().filter(|pick| pick.random).count(),
        }
    }
}

/// Results of one strategy.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct StrategyResult {
    /// Number of selected declarations.
    pub scanned: usize,
    /// Share of all declarations that were selected.
    pub scanned_share: f64,
    /// Number of frauds found.
    pub finds: usize,
    /// Number of critical frauds found.
    pub critical_finds: usize,
    /// Finds per scan.
    pub hit_rate: Estimate,
    /// Finds of the injected pattern.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pattern_finds: Option<usize>,
    /// Recall on the second half of the injected declarations.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub late_pattern_recall: Option<Estimate>,
    /// Number of times the model was retrained.
    pub retrained: u32,
    /// Number of retraining attempts that had too few outcomes and kept the previous model.
    pub not_retrained: u32,
}

impl StrategyResult {
    fn new(records: &[Record], injected: &[usize], replay: &Replay) -> Self {
        let picks = &replay.picks;
        let count =
            |predicate: fn(&Record) -> bool| picks.iter().filter(|pick| predicate(&records[pick.index])).count();
        let count_picked = |indices: &[usize]| {
            picks
                .iter()
                .filter(|pick| indices.binary_search(&pick.index).is_ok())
                .count()
        };
        let finds = count(|record| record.fraud);
        let second_half = &injected[injected.len() / 2..];
        Self {
            scanned: picks.len(),
            scanned_share: picks.len() as f64 / records.len() as f64,
            finds,
            critical_finds: count(|record| record.critical),
            hit_rate: Estimate::from_counts(finds as u64, picks.len() as u64),
            pattern_finds: (!injected.is_empty()).then(|| count_picked(injected)),
            late_pattern_recall: (!injected.is_empty())
                .then(|| Estimate::from_counts(count_picked(second_half) as u64, second_half.len() as u64)),
            retrained: replay.retrained,
            not_retrained: replay.retrain_failures,
        }
    }
}

/// The scanned share over time, compared with the budget.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct BudgetUse {
    /// Variation across calendar days and across fixed-size windows of declarations.
    pub spreads: Vec<ScanShareVariation>,
    /// Counts per calendar day.
    pub days: Vec<DailyScans>,
}

/// The scans of one day.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DailyScans {
    /// The day.
    pub date: String,
    /// Number of declarations.
    pub declarations: usize,
    /// Number of selected declarations.
    pub scanned: usize,
}

/// How the scanned share varies between periods.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ScanShareVariation {
    /// Declarations per period, or `None` if the periods are calendar days.
    pub declarations: Option<usize>,
    /// The number of periods.
    pub periods: usize,
    /// Number of periods whose scanned share is between 90 % and 110 % of the budget.
    pub within_a_tenth: usize,
    /// The lowest scanned share.
    pub lowest: f64,
    /// The highest scanned share.
    pub highest: f64,
}

impl BudgetUse {
    pub(super) fn new(records: &[Record], replay: &Replay, budget: f64) -> Self {
        let picks_before = |end: usize| replay.picks.partition_point(|pick| pick.index < end);
        let scanned = |from: usize, count: usize| picks_before(from + count) - picks_before(from);
        let mut from = 0;
        let by_day = split_by_day(records).map(|day| {
            from += day.len();
            DailyScans {
                date: day[0].date.clone(),
                declarations: day.len(),
                scanned: scanned(from - day.len(), day.len()),
            }
        });
        let days: Vec<DailyScans> = by_day.collect();
        let shares = days.iter().map(|day| day.scanned as f64 / day.declarations as f64);
        let mut spreads = vec![ScanShareVariation::new(None, &Vec::from_iter(shares), budget)];
        for window_size in WINDOW_SIZES
            .into_iter()
            .filter(|window_size| *window_size <= records.len())
        {
            let shares = (0..records.len() / window_size)
                .map(|index| scanned(index * window_size, window_size) as f64 / window_size as f64);
            spreads.push(ScanShareVariation::new(
                Some(window_size),
                &Vec::from_iter(shares),
                budget,
            ));
        }
        Self { spreads, days }
    }
}

impl ScanShareVariation {
    fn new(declarations: Option<usize>, shares: &[f64], budget: f64) -> Self {
        // The epsilon keeps a deviation of exactly 10 % in range despite rounding.
        let is_within = |share: &&f64| (**share / budget - 1.0).abs() <= 0.1 + 1e-9;
        Self {
            declarations,
            periods: shares.len(),
            within_a_tenth: shares.iter().filter(is_within).count(),
            lowest: shares.iter().copied().fold(1.0, f64::min),
            highest: shares.iter().copied().fold(0.0, f64::max),
        }
    }
}

/// How often the confidence intervals contain the true fraud rate, over replays with different seeds. These replays
/// select like the adaptive strategy, but without retraining.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Coverage {
    /// The number of replays.
    pub repeats: usize,
    /// Number of replays whose inverse-probability interval contains the true rate.
    pub weighted: usize,
    /// Number of replays whose exact random-sample interval contains the true rate.
    pub sample: usize,
    /// The mean of the inverse-probability estimates.
    pub weighted_mean: Option<f64>,
}

impl Coverage {
    pub(super) fn new(records: &[Record], repeats: &[Replay]) -> Self {
        let truth = fraud_rate(records);
        let covers = |estimate: &Estimate| (estimate.low..=estimate.high).contains(&truth);
        let weighted = || repeats.iter().map(|replay| weighted_estimate(records, &replay.picks));
        let samples = repeats.iter().map(|replay| sample_estimate(records, &replay.picks));
        let sum: f64 = weighted().map(|estimate| estimate.value).sum();
        Self {
            repeats: repeats.len(),
            weighted: weighted().filter(covers).count(),
            sample: samples.filter(covers).count(),
            weighted_mean: (!repeats.is_empty()).then(|| sum / repeats.len() as f64),
        }
    }
}

fn fraud_rate(records: &[Record]) -> f64 {
    records.iter().filter(|record| record.fraud).count() as f64 / records.len().max(1) as f64
}

fn weighted_estimate(records: &[Record], picks: &[Pick]) -> Estimate {
    let mut share = Proportion::default();
    for pick in picks {
        share.add(records[pick.index].fraud, 1.0 / pick.probability);
    }
    share.estimate()
}

fn sample_estimate(records: &[Record], picks: &[Pick]) -> Estimate {
    let sample = || picks.iter().filter(|pick| pick.random);
    let frauds = sample().filter(|pick| records[pick.index].fraud).count();
    Estimate::exact(frauds as u64, sample().count() as u64)
}
