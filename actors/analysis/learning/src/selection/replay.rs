//! Replays one selection strategy over the evaluation period. Outcomes are revealed at the end of each day, and only
//! for selected declarations.

use std::collections::BTreeMap;

use portcullis_detectors::risk::RiskModel;
use portcullis_domain::selection::{Budget, BudgetCategory, CERTAIN_PPM, SelectionPolicy, TraderHistory, draw};

use super::{Settings, split_by_day};
use crate::noise::SeededRng;
use crate::risk::{Record, TrainError, TrainOptions, train_weighted};

/// The random number stream for selection draws. In production, they come from a verifiable random function (VRF).
const DRAW_RNG_STREAM: u64 = 1;

/// How declarations are selected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Strategy {
    /// Spends the whole budget on a random sample.
    Random,
    /// Spends the whole budget on the declarations that the initial model ranks highest.
    Fixed,
    /// Selects the policy's share at random and the rest by risk. Takes each trader's history into account, and
    /// retrains the model periodically.
    Adaptive,
    /// Like `Adaptive`, but keeps the initial model. Fast enough to repeat with many seeds.
    NoRetraining,
}

impl Strategy {
    fn policy(self, policy: &SelectionPolicy) -> SelectionPolicy {
        let without_history = |random_scan_ppm| SelectionPolicy {
            random_scan_ppm,
            random_examination_ppm: 0,
            history_permille: 0,
            ..policy.clone()
        };
        match self {
            Self::Random => without_history(policy.budget_ppm),
            Self::Fixed => without_history(0),
            Self::Adaptive | Self::NoRetraining => policy.clone(),
        }
    }
}

#[derive(Debug, Clone, Default)]
struct RevealedOutcomes {
    records: Vec<Record>,
    probabilities: Vec<f64>,
    importers: BTreeMap<String, TraderHistory>,
}

impl RevealedOutcomes {
    fn reveal(&mut self, record: &Record, probability: f64) {
        if !record.item.importer.is_empty() {
            let history = self.importers.entry(record.item.importer.clone()).or_default();
            history.visits += 1;
            history.examined += 1;
            history.found += u32::from(record.fraud);
        }
        self.records.push(Record {
            item: record.item.manifest_fields_only(),
            ..record.clone()
        });
        self.probabilities.push(probability);
    }

    fn train(&self, settings: &Settings) -> Result<RiskModel, TrainError> {
        // Use fewer trees and a higher learning rate than the defaults, because a replay trains dozens of models.
        let options = TrainOptions {
            seed: settings.seed,
            trees: 120,
            patience: 20,
            learning_rate: 0.12,
            ..TrainOptions::default()
        };
        let equal = vec![1.0; self.records.len()];
        let probabilities = if settings.weighted { &self.probabilities } else { &equal };
        train_weighted(&self.records, probabilities, &options, &|_, _| {})
    }
}

/// The outcomes and model from the initial period, shared by all strategies.
pub(super) struct InitialState<'a> {
    settings: &'a Settings,
    outcomes: RevealedOutcomes,
    model: RiskModel,
}

impl<'a> InitialState<'a> {
    pub(super) fn new(initial: &[Record], settings: &'a Settings) -> Result<Self, TrainError> {
        let mut outcomes = RevealedOutcomes::default();
        initial.iter().for_each(|record| outcomes.reveal(record, 1.0));
        let model = outcomes.train(settings)?;
        Ok(Self {
            settings,
            outcomes,
            model,
        })
    }

    /// Returns the fraud rate of the initial period.
    pub(super) fn find_rate_ppm(&self) -> u32 {
        let frauds = self.outcomes.records.iter().filter(|record| record.fraud).count();
        (frauds as f64 / self.outcomes.records.len() as f64 * f64::from(CERTAIN_PPM)) as u32
    }
}

/// The declarations of the evaluation period, scored by the initial model.
pub(super) struct ScoredTraffic<'a> {
    records: &'a [Record],
    risks: Vec<i32>,
}

impl<'a> ScoredTraffic<'a> {
    pub(super) fn new(records: &'a [Record], initial: &InitialState<'_>) -> Self {
        let risks = records
            .iter()
            .map(|record| risk_score(&initial.model, record))
            .collect();
        Self { records, risks }
    }
}

/// Returns the record's risk in milli-decibans above the base rate.
fn risk_score(model: &RiskModel, record: &Record) -> i32 {
    let score = model.score(&record.item.manifest_fields_only());
    score.total.saturating_sub(model.parts().prior)
}

/// A declaration selected for a scan.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Pick {
    /// Index into the evaluation records.
    pub(super) index: usize,
    pub(super) random: bool,
    /// The overall probability of being selected, at random or by risk.
    pub(super) probability: f64,
}

/// The result of a replay.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Replay {
    /// In time order.
    pub(super) picks: Vec<Pick>,
    pub(super) retrained: u32,
    /// Number of retraining attempts that failed because too few fraudulent or too few compliant outcomes were known.
    /// The previous model then stays in use.
    pub(super) retrain_failures: u32,
}

/// Applies the production selection logic to each declaration, assuming that no scan or examination is mandatory.
pub(super) fn replay(
    initial: &InitialState<'_>,
    traffic: &ScoredTraffic<'_>,
    policy: &SelectionPolicy,
    strategy: Strategy,
    seed: u64,
) -> Replay {
    let policy = strategy.policy(policy);
    let mut rng = SeededRng::new(seed, DRAW_RNG_STREAM);
    let mut draw_ppm = || (rng.unit() * f64::from(CERTAIN_PPM)) as u32;
    let ppm_to_fraction = |ppm: u32| f64::from(ppm) / f64::from(CERTAIN_PPM);
    let (mut outcomes, mut budget, mut result) = (initial.outcomes.clone(), Budget::default(), Replay::default());
    let mut retrained_model = None;
    let mut index = 0;
    for (day_index, day) in split_by_day(traffic.records).enumerate() {
        if strategy == Strategy::Adaptive && day_index > 0 && day_index % initial.settings.retrain_days == 0 {
            match outcomes.train(initial.settings) {
                Ok(new) => (retrained_model, result.retrained) = (Some(new), result.retrained + 1),
                Err(_) => result.retrain_failures += 1,
            }
        }
        let picked_before = result.picks.len();
        for record in day {
            let history = outcomes
                .importers
                .get(&record.item.importer)
                .copied()
                .unwrap_or_default();
            let model_risk = retrained_model
                .as_ref()
                .map_or(traffic.risks[index], |model| risk_score(model, record));
            let risk = model_risk.saturating_add(policy.history_weight(history));
            let risk_selection_ppm = budget.probability_ppm(&policy, risk);
            let (sample_draw, risk_draw) = (draw_ppm(), draw_ppm());
            let budget_category = match draw::sampled_channel(&policy, sample_draw) {
                Some(_) => Some(BudgetCategory::Random),
                None => (risk_draw < risk_selection_ppm).then_some(BudgetCategory::Risk),
            };
            budget.record_container(&policy, risk, budget_category);
            result.picks.extend(budget_category.map(|budget_category| Pick {
                index,
                random: budget_category == BudgetCategory::Random,
                probability: 1.0
                    - (1.0 - ppm_to_fraction(policy.random_ppm())) * (1.0 - ppm_to_fraction(risk_selection_ppm)),
            }));
            index += 1;
        }
        for pick in &result.picks[picked_before..] {
            outcomes.reveal(&traffic.records[pick.index], pick.probability);
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use portcullis_detectors::risk::DeclaredItem;

    use super::super::Pattern;
    use super::*;

    /// Generates 100 declarations per day across 40 commodities. Commodities 0 to 3 are mostly fraudulent.
    fn declarations() -> Vec<Record> {
        let mut rng = SeededRng::new(3, 0);
        let record = |row: usize| {
            let goods = (rng.unit() * 40.0) as u32;
            Record {
                id: row.to_string(),
                date: format!("2020-01-{:02}", 1 + row / 100),
                item: DeclaredItem {
                    hs6: format!("{:02}0000", 10 + goods),
                    importer: format!("I{}", row % 50),
                    ..DeclaredItem::default()
                },
                fraud: rng.chance(if goods < 4 { 0.8 } else { 0.1 }),
                critical: false,
            }
        };
        (0..3_000).map(record).collect()
    }

    #[test]
    fn only_selected_outcomes_affect_replay() {
        let settings = Settings {
            budgets_ppm: vec![100_000],
            initial_days: 10,
            retrain_days: 7,
            weighted: true,
            history_permille: 1000,
            pattern: Pattern::Ring,
            repeats: 0,
            seed: 1,
        };
        let records = declarations();
        let (initial, later) = records.split_at(1_000);
        let initial_state = InitialState::new(initial, &settings).unwrap();
        let policy = SelectionPolicy::with_budget(100_000);
        let run = |later: &[Record]| {
            replay(
                &initial_state,
                &ScoredTraffic::new(later, &initial_state),
                &policy,
                Strategy::Adaptive,
                1,
            )
        };
        let baseline = run(later);
        assert_eq!((baseline.retrained, baseline.retrain_failures), (2, 0));
        let run_with_flipped_outcomes = |selected: bool| {
            let mut later = later.to_vec();
            for (index, record) in later.iter_mut().enumerate() {
                record.fraud ^= baseline.picks.iter().any(|pick| pick.index == index) == selected;
            }
            run(&later)
        };
        assert_eq!(run_with_flipped_outcomes(false), baseline);
        assert_ne!(run_with_flipped_outcomes(true), baseline);
    }
}
