//! Generates a fault schedule from a seed: first every fault once on its own, then a mix of pairs and single faults.

use std::time::Duration;

use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::fault::{Fault, FaultTarget};

/// Probability that a step tries a pair of faults, once every fault has run on its own.
const PAIR_PERCENT: u8 = 75;

/// A group of faults that are active at the same time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The step number, starting at 1.
    pub number: u64,
    /// A single fault, or a network fault and a node fault, in injection order.
    pub faults: Vec<Fault>,
    /// How long the faults stay active after their injection is confirmed.
    pub lasts: Duration,
}

/// An endless iterator of steps.
#[derive(Debug, Clone)]
pub struct Schedule {
    rng: ChaCha8Rng,
    faults: Vec<Fault>,
    /// Faults that have not yet run on their own.
    untried: Vec<Fault>,
    number: u64,
}

impl Schedule {
    /// Creates the schedule for a seed and a set of faults.
    pub fn new(seed: u64, faults: &[Fault]) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut untried = faults.to_vec();
        untried.shuffle(&mut rng);
        Self {
            rng,
            faults: faults.to_vec(),
            untried,
            number: 0,
        }
    }
}

impl Iterator for Schedule {
    type Item = Step;

    fn next(&mut self) -> Option<Step> {
        let faults = match self.untried.pop() {
            Some(fault) => vec![fault],
            None => {
                let faults_on = |target| {
                    let faults = self.faults.iter().copied();
                    faults.filter(|fault| fault.target() == target).collect::<Vec<_>>()
                };
                let (network, node) = (faults_on(FaultTarget::Network), faults_on(FaultTarget::Node));
                let try_pair = self.rng.random_range(0..100) < PAIR_PERCENT;
                match (try_pair, network.choose(&mut self.rng), node.choose(&mut self.rng)) {
                    (true, Some(network), Some(node)) if !network.is_compatible_with(*node) => vec![*node],
                    (true, Some(network), Some(node)) if node.must_be_injected_first() => vec![*node, *network],
                    // Inject the network fault first, because confirming it needs traffic from running nodes.
                    (true, Some(network), Some(node)) => vec![*network, *node],
                    _ => vec![*self.faults.choose(&mut self.rng)?],
                }
            }
        };
        let duration_ms = faults
            .iter()
            .map(|fault| self.rng.random_range(fault.duration_range_ms()))
            .max()?;
        self.number += 1;
        Some(Step {
            number: self.number,
            faults,
            lasts: Duration::from_millis(duration_ms),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::fault::ALL;
    use super::*;

    #[test]
    fn each_fault_runs_alone_before_compatible_pairs() {
        let steps: Vec<Step> = Schedule::new(7, &ALL).take(400).collect();
        let first: BTreeSet<Fault> = steps[..ALL.len()].iter().map(|step| step.faults[0]).collect();
        assert_eq!(first.len(), ALL.len());
        assert!(steps[..ALL.len()].iter().all(|step| step.faults.len() == 1));
        let pairs: BTreeSet<&[Fault]> = steps
            .iter()
            .map(|step| &step.faults[..])
            .filter(|faults| faults.len() == 2)
            .collect();
        assert!(pairs.len() > 80, "{} different pairs", pairs.len());
        assert!(pairs.iter().all(|pair| pair[0].is_compatible_with(pair[1])));
        let starts_with_node_fault = |pair: &&[Fault]| pair[0].target() == FaultTarget::Node;
        assert!(
            pairs
                .iter()
                .all(|pair| starts_with_node_fault(pair) == pair[0].must_be_injected_first()
                    && !pair[1].must_be_injected_first())
        );
    }

    #[test]
    fn seed_determines_the_schedule() {
        let steps = |seed| Schedule::new(seed, &ALL).take(60).collect::<Vec<_>>();
        assert_eq!(steps(7), steps(7));
        assert_ne!(steps(7), steps(8));
    }

    #[test]
    fn single_fault_repeats_and_empty_schedule_ends() {
        let steps: Vec<Step> = Schedule::new(1, &[Fault::KillLeader]).take(3).collect();
        assert!(steps.iter().all(|step| step.faults == [Fault::KillLeader]));
        assert_eq!(Schedule::new(1, &[]).next(), None);
    }
}
