//! The figures of replays: finds, budget use and estimated fraud rates. Shares are fractions of 1.

use serde::Serialize;

use super::days;
use super::replay::{Pick, Replay};
use crate::estimate::{Estimate, Share};
use crate::risk::Record;

/// Besides calendar days, the budget is checked over so many consecutive declarations: a day of a larger port.
const VOLUMES: [usize; 2] = [1_000, 5_000];

/// The result of [`evaluate`](super::evaluate).
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SelectionReport {
    /// The seed.
    pub seed: u64,
    /// The period whose outcomes are all known.
    pub initial: Period,
    /// The period that is replayed.
    pub evaluated: Period,
    /// The synthetic pattern of the second scenario.
    pub injected_pattern: String,
    /// How many declarations belong to it.
    pub injected: usize,
    /// The figures for each budget.
    pub budgets: Vec<BudgetReport>,
}

/// Consecutive declarations.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Period {
    /// The first day.
    pub from: String,
    /// The last day.
    pub to: String,
    /// How many there are.
    pub declarations: usize,
    /// Their true fraud rate.
    pub fraud_rate: f64,
}

impl Period {
    pub(super) fn of(records: &[Record]) -> Self {
        let date = |record: Option<&Record>| record.map(|record| record.date.clone()).unwrap_or_default();
        Self {
            from: date(records.first()),
            to: date(records.last()),
            declarations: records.len(),
            fraud_rate: fraud_rate(records),
        }
    }
}

/// The figures for one budget.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct BudgetReport {
    /// The budget.
    pub budget: f64,
    /// The declarations as they are.
    pub recorded: Scenario,
    /// The declarations with the injected pattern.
    pub new_pattern: Scenario,
    /// The scans of the adaptive strategy on the declarations as they are.
    pub budget_use: BudgetUse,
    /// How often the intervals cover the true rate.
    pub coverage: Coverage,
}

/// The three strategies on the same declarations.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Scenario {
    /// Random selection.
    pub random: Run,
    /// The highest risks by the initial model.
    pub fixed: Run,
    /// A random share, retraining and trader history.
    pub adaptive: Run,
    /// The true fraud rate.
    pub fraud_rate: f64,
    /// Its inverse-probability estimate (Hájek) from the adaptive strategy's selections.
    pub weighted_estimate: Estimate,
    /// Its estimate from that strategy's random sample alone, with an exact interval.
    pub sample_estimate: Estimate,
    /// The size of that sample.
    pub sample: usize,
}

impl Scenario {
    /// `replays` are those of the random, the fixed and the adaptive strategy.
    pub(super) fn of(records: &[Record], injected: &[usize], replays: &[Replay]) -> Self {
        let [random, fixed, adaptive] = [0, 1, 2].map(|at| Run::of(records, injected, &replays[at]));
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

/// What one strategy found.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Run {
    /// Selected declarations.
    pub scanned: usize,
    /// Their share of all.
    pub scanned_share: f64,
    /// The frauds among them.
    pub finds: usize,
    /// The critical ones among those.
    pub critical_finds: usize,
    /// Finds per scan.
    pub hit_rate: Estimate,
    /// Finds of the injected pattern.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pattern_finds: Option<usize>,
    /// The share that was found of the later half of the injected pattern.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub late_pattern_recall: Option<Estimate>,
    /// Models that were trained after the initial one.
    pub retrained: u32,
    /// Retrainings that had too few outcomes, so that the previous model stayed.
    pub not_retrained: u32,
}

impl Run {
    fn of(records: &[Record], injected: &[usize], replay: &Replay) -> Self {
        let picks = &replay.picks;
        let count = |wanted: fn(&Record) -> bool| picks.iter().filter(|pick| wanted(&records[pick.at])).count();
        let among = |places: &[usize]| {
            picks
                .iter()
                .filter(|pick| places.binary_search(&pick.at).is_ok())
                .count()
        };
        let finds = count(|record| record.fraud);
        let late = &injected[injected.len() / 2..];
        Self {
            scanned: picks.len(),
            scanned_share: picks.len() as f64 / records.len() as f64,
            finds,
            critical_finds: count(|record| record.critical),
            hit_rate: Estimate::of(finds as u64, picks.len() as u64),
            pattern_finds: (!injected.is_empty()).then(|| among(injected)),
            late_pattern_recall: (!injected.is_empty()).then(|| Estimate::of(among(late) as u64, late.len() as u64)),
            retrained: replay.retrained,
            not_retrained: replay.not_retrained,
        }
    }
}

/// Scans against the budget over time.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct BudgetUse {
    /// Over calendar days, and over fixed numbers of declarations.
    pub spreads: Vec<Spread>,
    /// Each calendar day.
    pub days: Vec<Day>,
}

/// The scans of one day.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Day {
    /// The day.
    pub date: String,
    /// Its declarations.
    pub declarations: usize,
    /// Those that were selected.
    pub scanned: usize,
}

/// How the scanned share varies between periods.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Spread {
    /// The declarations of each period; none for calendar days.
    pub declarations: Option<usize>,
    /// The number of periods.
    pub periods: usize,
    /// Those whose scanned share is within a tenth of the budget.
    pub within_a_tenth: usize,
    /// The lowest scanned share.
    pub lowest: f64,
    /// The highest.
    pub highest: f64,
}

impl BudgetUse {
    pub(super) fn of(records: &[Record], replay: &Replay, budget: f64) -> Self {
        let before = |end: usize| replay.picks.partition_point(|pick| pick.at < end);
        let scanned = |from: usize, count: usize| before(from + count) - before(from);
        let mut from = 0;
        let by_day = days(records).map(|day| {
            from += day.len();
            Day {
                date: day[0].date.clone(),
                declarations: day.len(),
                scanned: scanned(from - day.len(), day.len()),
            }
        });
        let days: Vec<Day> = by_day.collect();
        let shares = days.iter().map(|day| day.scanned as f64 / day.declarations as f64);
        let mut spreads = vec![Spread::of(None, &Vec::from_iter(shares), budget)];
        for volume in VOLUMES.into_iter().filter(|volume| *volume <= records.len()) {
            let shares = (0..records.len() / volume).map(|at| scanned(at * volume, volume) as f64 / volume as f64);
            spreads.push(Spread::of(Some(volume), &Vec::from_iter(shares), budget));
        }
        Self { spreads, days }
    }
}

impl Spread {
    fn of(declarations: Option<usize>, shares: &[f64], budget: f64) -> Self {
        // A share that is off by exactly a tenth counts, however it was rounded.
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

/// The estimates of replays with other seeds, with a random share and trader history but without retraining.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Coverage {
    /// The number of replays.
    pub repeats: usize,
    /// Those in which the interval of the inverse-probability estimate covers the true rate.
    pub weighted: usize,
    /// Those in which the exact interval from the random sample does.
    pub sample: usize,
    /// The mean of the inverse-probability estimates.
    pub weighted_mean: Option<f64>,
}

impl Coverage {
    pub(super) fn of(records: &[Record], repeats: &[Replay]) -> Self {
        let truth = fraud_rate(records);
        let covers = |estimate: &Estimate| (estimate.low..=estimate.high).contains(&truth);
        let weighted = || repeats.iter().map(|one| weighted_estimate(records, &one.picks));
        let samples = repeats.iter().map(|one| sample_estimate(records, &one.picks));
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
    let mut share = Share::default();
    for pick in picks {
        share.add(records[pick.at].fraud, 1.0 / pick.probability);
    }
    share.estimate()
}

fn sample_estimate(records: &[Record], picks: &[Pick]) -> Estimate {
    let sample = || picks.iter().filter(|pick| pick.random);
    let frauds = sample().filter(|pick| records[pick.at].fraud).count();
    Estimate::exact(frauds as u64, sample().count() as u64)
}
