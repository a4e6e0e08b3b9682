//! The result of one seed, as printed by `portcullis-sim`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The result of injecting one fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InjectedFault {
    /// The fault's number in the plan.
    pub number: u32,
    /// Name of the fault kind.
    pub kind: String,
    /// The fault's observed effect, or `None` if it could not be injected or had no effect.
    pub proof: Option<String>,
}

/// The result of one simulation run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Outcome {
    /// The seed.
    pub seed: u64,
    /// Invariant violations. Empty if the run passed.
    pub violations: Vec<String>,
    /// Faults, in the order of the plan.
    pub faults: Vec<InjectedFault>,
    /// Number of nodes at bootstrap.
    pub nodes: u64,
    /// Simulated seconds.
    pub simulated_s: f64,
    /// Wall-clock run time in seconds, filled in by the parent process.
    pub real_s: f64,
    /// Number of simulation steps.
    pub steps: u64,
    /// Number of times the state of all nodes was sampled at once.
    pub looks: u64,
    /// Number of client calls.
    pub operations: u64,
    /// Number of calls with a known outcome.
    pub answered: u64,
    /// Final size of the decision log, in entries.
    pub entries: u64,
    /// Bytes sent by clients and nodes on their outgoing connections.
    pub bytes: u64,
    /// Number of node process starts.
    pub starts: u64,
    /// Client call counts, by request kind and outcome.
    pub calls: BTreeMap<String, BTreeMap<String, u64>>,
    /// Counts of device and watcher events.
    pub events: BTreeMap<String, u64>,
    /// Hit count of each coverage point in the node's code.
    pub reached: BTreeMap<String, u64>,
    /// Nodes that exited on their own, with the reason.
    pub ends: Vec<(u64, String)>,
    /// Time from the end of all faults to the first applied write, in milliseconds.
    pub served_ms: Option<u64>,
    /// Further time until all inspections were concluded, in milliseconds.
    pub concluded_ms: Option<u64>,
    /// Digest of the whole run. The same seed always gives the same digest.
    pub digest: String,
}

impl Outcome {
    /// Returns the names of the violated invariants, sorted and deduplicated.
    pub fn violated_invariants(&self) -> Vec<&str> {
        let names = self
            .violations
            .iter()
            .filter_map(|violation| violation.split(':').next());
        let mut names: Vec<&str> = names.collect();
        names.sort_unstable();
        names.dedup();
        names
    }
}
