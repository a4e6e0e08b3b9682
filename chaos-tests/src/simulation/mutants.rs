//! Mutation tests. A deliberate bug that goes undetected reveals a gap in the invariant checks.

use serde::{Deserialize, Serialize};

use super::process::Simulator;

/// Every mutant must be caught within this many seeds.
const MAX_SEEDS: u64 = 40;

/// A deliberate bug, as listed by `--list-mutants`. `broken` describes the bug, and `promise` names the invariant it
/// violates.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
struct Mutant {
    name: String,
    broken: String,
    promise: String,
}

/// The result of testing one mutant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MutantResult {
    /// Name of the mutant.
    pub name: String,
    /// Description of the bug.
    pub what: String,
    /// The invariant that the bug violates.
    pub promise: String,
    /// Maximum number of seeds to try.
    pub within: u64,
    /// Number of seeds needed to catch the mutant, or `None` if it survived.
    pub seeds: Option<u64>,
    /// The first violation detected.
    pub found: Option<String>,
}

/// For each mutant, runs seeds from 1 until a violation is detected or the seed limit is reached. `only` selects one
/// mutant by name.
///
/// # Errors
/// Fails if the simulator was built without mutants or cannot be run, or if `only` matches no mutant.
pub async fn test_mutants(
    simulator: &Simulator,
    only: Option<&str>,
    mut on_result: impl FnMut(&MutantResult),
) -> anyhow::Result<Vec<MutantResult>> {
    use futures::StreamExt as _;
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mut mutants: Vec<Mutant> = simulator.list("--list-mutants").await?;
    if let Some(only) = only {
        mutants.retain(|mutant| mutant.name == only);
        anyhow::ensure!(!mutants.is_empty(), "--mutant: there is no mutant named {only}");
    }
    let mut results = Vec::new();
    for mutant in mutants {
        let simulator = simulator.with_mutant(&mutant.name);
        let mut result = MutantResult {
            name: mutant.name,
            what: mutant.broken,
            promise: mutant.promise,
            within: MAX_SEEDS,
            seeds: None,
            found: None,
        };
        let runs = futures::stream::iter(1..=MAX_SEEDS).map(|seed| simulator.run(seed, None, None));
        // Consume results in seed order, so that the seed count does not depend on the machine.
        let mut runs = std::pin::pin!(runs.buffered(cores));
        while let Some(outcome) = runs.next().await {
            let outcome = outcome?;
            if let Some(first) = outcome.violations.first() {
                result.seeds = Some(outcome.seed);
                result.found = Some(first.clone());
                break;
            }
        }
        on_result(&result);
        results.push(result);
    }
    Ok(results)
}
