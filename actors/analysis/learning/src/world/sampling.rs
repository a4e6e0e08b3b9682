//! Samples containers from a scenario, either at their natural frequencies or with threats oversampled and reweighted.

use portcullis_domain::evidence::ThreatFamily;

use super::{ByFamily, Container, World, family_value};
use crate::noise::SeededRng;

/// First RNG stream used by `World::arrivals`. Stratified samples use the lower streams.
const ARRIVAL_STREAM_OFFSET: u64 = 1 << 40;

/// A sampled container with an importance weight that corrects for oversampling.
#[derive(Debug, Clone, PartialEq)]
pub struct WeightedContainer {
    /// The container.
    pub container: Container,
    /// The importance weight. Its mean over a sample is 1.
    pub weight: f64,
}

/// A stratified sample of a scenario. Half the containers are compliant, a quarter are threats in proportion to their
/// prevalence, and a quarter are threats split evenly across families so that rare families can be evaluated. Weights
/// restore the true proportions.
#[derive(Debug, Clone)]
pub struct StratifiedSample<'a> {
    world: &'a World,
    seed: u64,
    hours: f64,
    compliant_count: u64,
    threat_counts: [u64; 6],
    containers: u64,
}

impl<'a> StratifiedSample<'a> {
    /// Creates a sample of size `containers`, spread over the first `hours` hours after sensor calibration.
    pub fn new(world: &'a World, containers: u64, hours: f64, seed: u64) -> Self {
        let total_share = world.total_threat_share();
        let family_count = world.threat_share.iter().filter(|share| **share > 0.0).count().max(1) as f64;
        let quarter = containers as f64 / 4.0;
        let threat_counts = world.threat_share.map(|share| {
            if share > 0.0 {
                (quarter * (share / total_share + 1.0 / family_count)).floor() as u64
            } else {
                0
            }
        });
        Self {
            world,
            seed,
            hours,
            compliant_count: containers - threat_counts.iter().sum::<u64>().min(containers),
            threat_counts,
            containers,
        }
    }

    /// Returns the sample size.
    pub fn len(&self) -> u64 {
        self.containers
    }

    /// Returns whether the sample is empty.
    pub fn is_empty(&self) -> bool {
        self.containers == 0
    }

    /// Returns the container at `index`. The result is deterministic for a given seed, regardless of access order.
    pub fn get(&self, index: u64) -> WeightedContainer {
        let (content, weight) = self.stratum(index);
        let mut rng = SeededRng::new(self.seed, index);
        let hours = rng.unit() * self.hours;
        WeightedContainer {
            container: self.world.observe(content, hours, &mut rng),
            weight,
        }
    }

    /// Iterates over the sample in index order.
    pub fn iter(&self) -> impl Iterator<Item = WeightedContainer> + '_ {
        (0..self.containers).map(|index| self.get(index))
    }

    /// Returns the threat, if any, and the importance weight of the container at `index`.
    fn stratum(&self, index: u64) -> (Option<ThreatFamily>, f64) {
        let total = self.containers as f64;
        let mut remaining = index;
        for family in ThreatFamily::ALL {
            let count = self.threat_counts.get(family.index()).copied().unwrap_or(0);
            if remaining < count {
                return (
                    Some(family),
                    family_value(&self.world.threat_share, family) * total / count as f64,
                );
            }
            remaining -= count;
        }
        (
            None,
            (1.0 - self.world.total_threat_share()) * total / self.compliant_count.max(1) as f64,
        )
    }
}

impl World {
    /// Returns an endless stream of containers at the scenario's arrival rate and threat prevalence.
    pub fn arrivals(&self, seed: u64) -> impl Iterator<Item = Container> + '_ {
        (0..).map(move |index: u64| {
            let mut rng = SeededRng::new(seed, ARRIVAL_STREAM_OFFSET + index);
            let content = sample_content(&self.threat_share, rng.unit());
            self.observe(content, index as f64 / self.per_hour, &mut rng)
        })
    }
}

fn sample_content(shares: &ByFamily, mut uniform: f64) -> Option<ThreatFamily> {
    ThreatFamily::ALL.into_iter().find(|family| {
        uniform -= family_value(shares, *family);
        uniform < 0.0
    })
}
