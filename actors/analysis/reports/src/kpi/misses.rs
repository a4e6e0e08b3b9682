//! Estimates the number of missed threats from the logged selection probabilities.
//!
//! A Horvitz-Thompson sum estimates the total number of threats, from which the finds are subtracted. Only examinations
//! with a known probability enter the sum: mandatory ones, those required by a scan, and the random sample.
//! Discretionary examinations by officers have no known probability, so the random sample represents those containers
//! as well.

use portcullis_domain::selection::CERTAIN_PPM;

use crate::document::{Cell, Measure, Unit};
use crate::facts::{ExaminationReason, Facts};
use crate::stats::{MIN_OBSERVATIONS, Rate, measure_if_enough, weighted_count_interval};

/// With fewer finds in the random sample, the detection rate (finds / estimated threats) is biased upwards.
const MIN_RANDOM_FINDS: u64 = 5;

#[derive(Debug, Default)]
pub(super) struct MissEstimator {
    /// Number of containers that the estimate covers: those that could be picked at random for an examination.
    pub(super) covered: u64,
    /// Containers excluded from the estimate, such as those with zero probability of examination.
    pub(super) uncovered: u64,
    /// Threats found in the covered containers.
    pub(super) found: u64,
    required: Stratum,
    random: Stratum,
    /// The largest weight that a find could have: the inverse of the lowest examination probability.
    max_weight: f64,
}

/// A group of containers due for examination, each weighted by the inverse of its examination probability.
#[derive(Debug, Default)]
struct Stratum {
    due_count: u64,
    due_weight: f64,
    /// The hit rate among containers with a recorded outcome.
    outcomes: Rate,
    outcome_weight: f64,
    find_weight: f64,
    find_weight_squares: f64,
}

impl Stratum {
    fn add(&mut self, weight: f64, outcome: Option<bool>) {
        self.due_count += 1;
        self.due_weight += weight;
        let Some(found) = outcome else { return };
        self.outcomes.add(found);
        self.outcome_weight += weight;
        if found {
            self.find_weight += weight;
            self.find_weight_squares += weight * weight;
        }
    }

    /// Returns the factor that corrects for missing outcomes, assuming that they are missing at random.
    fn nonresponse_factor(&self) -> f64 {
        if self.outcomes.total > 0 {
            self.due_weight / self.outcome_weight
        } else {
            1.0
        }
    }
}

impl MissEstimator {
    /// Adds a container. With `scanned_only`, the population is the scanned containers, and probabilities are
    /// conditional on being scanned.
    pub(super) fn add(&mut self, facts: &Facts, scanned_only: bool) {
        let selection = facts
            .selection
            .filter(|selected| selected.examine_ppm > 0 && (!scanned_only || facts.is_scanned()));
        let Some(selection) = selection else {
            self.uncovered += 1;
            return;
        };
        let population_ppm = if scanned_only { selection.scan_ppm } else { CERTAIN_PPM };
        let weight = |ppm: u32| (f64::from(population_ppm) / f64::from(ppm.max(1))).max(1.0);
        self.covered += 1;
        self.found += u64::from(facts.had_threat() == Some(true));
        self.max_weight = self.max_weight.max(weight(selection.examine_ppm));
        match facts.examination_reason() {
            Some(ExaminationReason::Demanded(ppm)) => self.required.add(weight(ppm), facts.had_threat()),
            Some(ExaminationReason::Random(ppm)) => self.random.add(weight(ppm), facts.had_threat()),
            None => {}
        }
    }

    /// Returns the hit rate of the containers that were due for examination only because of the random draw.
    pub(super) fn random_hit_rate(&self) -> Rate {
        self.random.outcomes
    }

    /// Counts the containers that were due for an examination but have no outcome.
    pub(super) fn without_outcome(&self) -> u64 {
        [&self.required, &self.random]
            .map(|stratum| stratum.due_count - stratum.outcomes.total)
            .iter()
            .sum()
    }

    /// Returns the number of missed threats as `[estimate, lower bound, upper bound]`.
    fn estimate(&self) -> [f64; 3] {
        let (mut unexamined_threats, mut variance, mut sampled_finds) = (0.0, 0.0, 0);
        for stratum in [&self.required, &self.random] {
            let scale = stratum.nonresponse_factor();
            unexamined_threats += scale * stratum.find_weight - stratum.outcomes.events as f64;
            variance += scale * (scale * stratum.find_weight_squares - stratum.find_weight);
            sampled_finds += stratum.outcomes.events;
        }
        let (low, high) = weighted_count_interval(
            unexamined_threats,
            variance,
            self.max_weight * self.random.nonresponse_factor(),
        );
        let discretionary_finds = (self.found - sampled_finds) as f64;
        [unexamined_threats, low, high]
            .map(|threats| (threats - discretionary_finds).clamp(0.0, (self.covered - self.found) as f64))
    }

    /// Builds a cell by applying `transform`, which must be monotonic, to the estimate and its bounds.
    fn cell(&self, unit: Unit, transform: impl Fn(f64) -> f64) -> Cell {
        let sample = self.random_hit_rate();
        measure_if_enough(sample.total, MIN_OBSERVATIONS, || {
            let [value, at_low, at_high] = self.estimate().map(transform);
            Measure {
                value,
                unit,
                interval: Some((at_low.min(at_high), at_low.max(at_high))),
                events: Some(sample.events),
                total: Some(sample.total),
            }
        })
    }

    pub(super) fn missed(&self) -> Cell {
        self.cell(Unit::Number, |missed| missed)
    }

    pub(super) fn threat_rate(&self) -> Cell {
        self.cell(Unit::Share, |missed| (self.found as f64 + missed) / self.covered as f64)
    }

    pub(super) fn detection_rate(&self) -> Cell {
        match self.random_hit_rate().events {
            finds @ ..MIN_RANDOM_FINDS => Cell::TooFew {
                have: finds,
                need: MIN_RANDOM_FINDS,
            },
            _ => self.cell(Unit::Share, |missed| self.found as f64 / (self.found as f64 + missed)),
        }
    }
}
