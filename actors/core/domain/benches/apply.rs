//! Benchmarks applying one Raft entry to the ledger, the replicated state machine. Its maps are persistent trees. They
//! are updated in place unless a reader holds a clone of the ledger (a view), in which case the modified tree nodes are
//! copied.
//!
//! Run with `cargo bench -p portcullis-domain --bench apply`. Each entry announces 1 or 32 new containers. The ledger
//! starts with 0 or 10 000 open inspections.
#![allow(clippy::unwrap_used, missing_docs, reason = "benchmarks may panic")]

#[path = "support/announcing.rs"]
mod announcing;

use std::hint::black_box;
use std::time::{Duration, Instant};

use announcing::{announce_command, ledger_with_inspections};
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use portcullis_domain::command::Command;
use portcullis_domain::ledger::Ledger;

const OPEN_INSPECTIONS: [u64; 2] = [0, 10_000];
const COMMANDS_PER_ENTRY: [u64; 2] = [1, 32];

/// Applies one entry in the same way as the state machine.
fn apply_entry(ledger: &mut Ledger, entry: Vec<Command>) {
    let commands = entry.len();
    let (outcomes, leaves) = ledger.apply_all(entry);
    assert_eq!(leaves.iter().count(), commands, "{outcomes:?}");
    black_box((outcomes, leaves));
    // The state machine records the log's root hash after each entry.
    black_box(ledger.log().root());
}

/// Returns the total time to apply `rounds` consecutive entries.
fn time_entries(open_inspections: u64, commands_per_entry: u64, rounds: u64, hold_view: bool) -> Duration {
    let mut ledger = ledger_with_inspections(open_inspections);
    let mut elapsed = Duration::ZERO;
    for round in 0..rounds {
        let first_container = open_inspections + round * commands_per_entry;
        let entry: Vec<Command> = (first_container..first_container + commands_per_entry)
            .map(announce_command)
            .collect();
        let view = hold_view.then(|| ledger.clone());
        let started = Instant::now();
        apply_entry(&mut ledger, entry);
        elapsed += started.elapsed();
        drop(view);
    }
    elapsed
}

fn apply(criterion: &mut Criterion) {
    for (name, hold_view) in [("apply", false), ("apply_with_a_view_held", true)] {
        let mut group = criterion.benchmark_group(name);
        for open in OPEN_INSPECTIONS {
            for commands in COMMANDS_PER_ENTRY {
                group.throughput(Throughput::Elements(commands));
                group.bench_function(BenchmarkId::new(format!("{open} open"), commands), |bench| {
                    bench.iter_custom(|rounds| time_entries(open, commands, rounds, hold_view));
                });
            }
        }
        group.finish();
    }
}

criterion_group!(benches, apply);
criterion_main!(benches);
