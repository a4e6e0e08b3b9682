//! A simulated container: its true contents, sensor observations and resulting evidence.

use portcullis_domain::evidence::{
    DetectionCapability, Evidence, ReadingRange, Step, ThreatFamily, WEIGHT_LIMIT, Weights,
};
use portcullis_domain::id::{DeviceId, Digest, Timestamp};

use super::{World, family_value};
use crate::noise::SeededRng;

/// The result of one sensor's measurement.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Observation {
    /// A score, in standard deviations above the mean for compliant cargo at the sensor's last calibration.
    Seen(f64),
    /// Shielding made the measurement inconclusive.
    Shielded,
    /// The sensor produced no reading.
    Failed,
}

/// A simulated container with its ground truth.
#[derive(Debug, Clone, PartialEq)]
pub struct Container {
    /// The concealed threat, if any.
    pub content: Option<ThreatFamily>,
    /// Scan time, in hours since the sensors were calibrated.
    pub hours: f64,
    /// One observation per sensor, in the scenario's sensor order.
    pub looks: Vec<Observation>,
}

const MILLIS_PER_HOUR: f64 = 3_600_000.0;
/// Converts a natural-log likelihood ratio to milli-decibans: 10,000 / ln 10.
const MILLI_DECIBANS_PER_NAT: f64 = 10_000.0 / std::f64::consts::LN_10;

impl World {
    /// Samples each sensor's observation of a container with the given content.
    pub(super) fn observe(&self, content: Option<ThreatFamily>, hours: f64, rng: &mut SeededRng) -> Container {
        let independent_noise: Vec<f64> = self.sensors.iter().map(|_| rng.normal()).collect();
        let observations = self
            .sensors
            .iter()
            .zip(self.dependence.correlate(&independent_noise))
            .zip(&self.shields)
            .map(|((sensor, noise), shielding_probability)| {
                // Always make all three random draws, so that changing one probability does not shift the random
                // sequence.
                let failed = rng.chance(sensor.failed_share);
                let shielded = rng.chance(sensor.shielded_share);
                let adversary_shielded = rng.chance(*shielding_probability) && content.is_some();
                if failed {
                    Observation::Failed
                } else if shielded || adversary_shielded {
                    Observation::Shielded
                } else {
                    let signal = content.map_or(0.0, |family| family_value(&sensor.d_prime, family));
                    Observation::Seen(signal + noise + sensor.drift_per_hour * hours)
                }
            })
            .collect();
        Container {
            content,
            hours,
            looks: observations,
        }
    }
}

impl Container {
    /// Returns the scan time as a timestamp on the port's clock.
    pub fn at(&self) -> Timestamp {
        Timestamp::ZERO.plus_millis((self.hours.max(0.0) * MILLIS_PER_HOUR) as u64)
    }

    /// Returns each sensor's evidence. The weight per threat family is the log-likelihood ratio d' x - d'^2 / 2, where
    /// x is the score and d' is the shift in the mean score that such a threat causes. It is rounded down to
    /// milli-decibans and clamped to [`WEIGHT_LIMIT`]. A shielded sensor has zero weights, and a failed sensor produces
    /// no evidence.
    pub fn evidence(&self, world: &World) -> Vec<Evidence> {
        world
            .sensors
            .iter()
            .zip(&self.looks)
            .zip(world.sensor_sample_numbers())
            .filter_map(|((sensor, observation), sample)| {
                let (ability, weights) = match observation {
                    Observation::Failed => return None,
                    Observation::Shielded => (DetectionCapability::Shielded, Weights::ZERO),
                    Observation::Seen(score) => (
                        DetectionCapability::Clear,
                        Weights(sensor.d_prime.map(|d| weight(d, *score))),
                    ),
                };
                let device = DeviceId::new(sensor.modality.as_str()).ok();
                let readings = device.map(|device| ReadingRange {
                    device,
                    boot: 1,
                    first: 1,
                    last: 1,
                });
                Some(Evidence {
                    modality: sensor.modality,
                    readings: readings.filter(|_| sensor.modality != portcullis_domain::evidence::Modality::Manifest),
                    // A simulated score has no raw reading to hash.
                    digest: Digest([0; 32]),
                    interpreter: "world/1".to_owned(),
                    score: None,
                    gases: Vec::new(),
                    captured_at: self.at(),
                    findings: Vec::new(),
                    steps: vec![Step {
                        sample,
                        ability,
                        weights,
                    }],
                })
            })
            .collect()
    }
}

fn weight(d_prime: f64, score: f64) -> i32 {
    let nats = d_prime * score - d_prime * d_prime / 2.0;
    let limit = f64::from(WEIGHT_LIMIT);
    (nats * MILLI_DECIBANS_PER_NAT).floor().clamp(-limit, limit) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weight_is_floored_log_likelihood_ratio() {
        // ln LR = 2 * 1.5 - 2 = 1 nat = 4.3429 decibans.
        assert_eq!(weight(2.0, 1.5), 4_342);
        assert_eq!(weight(2.0, 0.5), -4_343);
        assert_eq!(weight(0.0, 3.0), 0);
        assert_eq!(weight(9.0, 30.0), WEIGHT_LIMIT);
    }
}
