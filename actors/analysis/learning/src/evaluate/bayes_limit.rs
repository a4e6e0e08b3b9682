//! The Bayes limit: the best possible single-pass performance, given full knowledge of the scenario's parameters.

use std::collections::BTreeMap;

use portcullis_domain::evidence::ThreatFamily;

use super::ranking::roc_steps;
use crate::binormal::Correlation;
use crate::estimate::{Estimate, Proportion};
use crate::world::{Container, Observation, World};

/// Computes exact likelihood ratios from a scenario's true sensor correlations, drift and deliberate shielding rates.
pub(super) struct BayesLimit<'a> {
    world: &'a World,
    /// Cached score weights, keyed by the bitmask of sensors that produced a score.
    subsets: BTreeMap<u64, SensorSubset>,
}

/// Optimal score weights for one subset of sensors.
struct SensorSubset {
    /// `(share of all threats, score weights, offset)` for each threat family that occurs. With R as the sensors'
    /// correlation matrix and d as their d' values for the family, the weights are R^-1 d and the offset is d^T R^-1 d
    /// / 2.
    families: Vec<(f64, Vec<f64>, f64)>,
}

impl<'a> BayesLimit<'a> {
    pub(super) fn new(world: &'a World) -> Self {
        Self {
            world,
            subsets: BTreeMap::new(),
        }
    }

    /// Returns the natural log of the likelihood ratio of all sensor results, for the scenario's threat mix against no
    /// threat. By the Neyman-Pearson lemma, thresholding it minimises misses at any false positive rate.
    pub(super) fn log_ratio(&mut self, container: &Container) -> f64 {
        let mut sensor_mask = 0;
        let mut scores = Vec::new();
        let mut shielding_log_ratio = 0.0;
        let (observations, deliberate_shielding_rates) = (&container.looks, &self.world.shields);
        for (index, ((sensor, observation), deliberate_rate)) in self
            .world
            .sensors
            .iter()
            .zip(observations)
            .zip(deliberate_shielding_rates)
            .enumerate()
        {
            match observation {
                Observation::Seen(score) => {
                    sensor_mask |= 1_u64 << index;
                    scores.push(score - sensor.drift_per_hour * container.hours);
                    shielding_log_ratio += libm::log((1.0 - deliberate_rate).max(f64::MIN_POSITIVE));
                }
                Observation::Shielded => {
                    let natural_rate = sensor.shielded_share;
                    let threat_rate = natural_rate + (1.0 - natural_rate) * deliberate_rate;
                    shielding_log_ratio += libm::log(threat_rate / natural_rate.max(1e-12));
                }
                Observation::Failed => {}
            }
        }
        let world = self.world;
        let subset = self
            .subsets
            .entry(sensor_mask)
            .or_insert_with(|| SensorSubset::new(world, sensor_mask));
        let family_log_ratios: Vec<f64> = subset
            .families
            .iter()
            .map(|(share, weights, offset)| {
                let sum: f64 = weights.iter().zip(&scores).map(|(weight, score)| weight * score).sum();
                libm::log(*share) + sum - offset
            })
            .collect();
        let largest = family_log_ratios.iter().copied().fold(f64::NEG_INFINITY, f64::max);
        let sum: f64 = family_log_ratios.iter().map(|log| libm::exp(log - largest)).sum();
        largest + libm::log(sum) + shielding_log_ratio
    }
}

impl SensorSubset {
    fn new(world: &World, sensor_mask: u64) -> Self {
        let sensors: Vec<usize> = (0..world.sensors.len())
            .filter(|index| sensor_mask >> index & 1 == 1)
            .collect();
        // A principal submatrix is always positive definite. If the factorisation still fails, assume independence.
        let correlation = world
            .dependence
            .submatrix(&sensors)
            .or_else(|_| Correlation::uniform(sensors.len(), 0.0))
            .ok();
        let total_threat_share = world.total_threat_share();
        let families = ThreatFamily::ALL
            .into_iter()
            .filter_map(|family| {
                let share = world.threat_share.get(family.index())? / total_threat_share;
                let d: Vec<f64> = sensors
                    .iter()
                    .filter_map(|index| world.sensors.get(*index)?.d_prime.get(family.index()).copied())
                    .collect();
                let weights = correlation.as_ref()?.solve(&d);
                let offset = weights.iter().zip(&d).map(|(weight, d)| weight * d).sum::<f64>() / 2.0;
                (share > 0.0).then_some((share, weights, offset))
            })
            .collect();
        Self { families }
    }
}

/// Returns the miss rate at a false positive rate. `ratios` holds `(log-likelihood ratio, is_threat, weight)` for each
/// container.
pub(super) fn miss_rate_at(ratios: &[(f64, bool, f64)], false_positive_rate: f64) -> Estimate {
    let compliant_total: f64 = ratios.iter().filter(|row| !row.1).map(|row| row.2).sum();
    let mut remaining_budget = false_positive_rate * compliant_total;
    let mut threshold = f64::INFINITY;
    for (ratio, _, compliant_weight) in roc_steps(ratios.iter().copied()) {
        if compliant_weight > remaining_budget {
            break;
        }
        remaining_budget -= compliant_weight;
        threshold = ratio;
    }
    let mut missed = Proportion::default();
    for (ratio, _, weight) in ratios.iter().filter(|row| row.1) {
        missed.add(*ratio < threshold, *weight);
    }
    missed.estimate()
}
