//! Minimises the list of faults needed to reproduce a failing seed.

use serde::Serialize;

use super::outcome::Outcome;
use super::process::Simulator;

/// A minimised failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReducedFailure {
    /// The seed.
    pub seed: u64,
    /// The simulation step at which the failure was detected.
    pub step: u64,
    /// The faults that are needed, by number and kind.
    pub faults: Vec<(u32, String)>,
    /// The violations that occur with only these faults.
    pub violations: Vec<String>,
    /// The command that reproduces the failure.
    pub replay: String,
}

/// Removes faults one at a time, keeping each removal if the run still violates an invariant that the original run
/// violated.
///
/// # Errors
/// Fails if the simulator cannot be run.
pub async fn reduce(simulator: &Simulator, failed: &Outcome) -> anyhow::Result<ReducedFailure> {
    let violated = failed.violated_invariants();
    let mut needed: Vec<(u32, String)> = failed
        .faults
        .iter()
        .map(|fault| (fault.number, fault.kind.clone()))
        .collect();
    let mut minimal = failed.clone();
    let mut index = 0;
    while index < needed.len() {
        let mut candidate = needed.clone();
        candidate.remove(index);
        let numbers: Vec<u32> = candidate.iter().map(|(number, _)| *number).collect();
        let outcome = simulator.run(failed.seed, Some(&numbers), None).await?;
        match outcome
            .violated_invariants()
            .iter()
            .any(|invariant| violated.contains(invariant))
        {
            true => (needed, minimal) = (candidate, outcome),
            false => index += 1,
        }
    }
    let numbers: Vec<String> = needed.iter().map(|(number, _)| number.to_string()).collect();
    Ok(ReducedFailure {
        seed: failed.seed,
        step: minimal.steps,
        replay: format!(
            "cargo run --release -p portcullis-chaos -- sim --seed {} --only={}",
            failed.seed,
            numbers.join(",")
        ),
        faults: needed,
        violations: minimal.violations,
    })
}
