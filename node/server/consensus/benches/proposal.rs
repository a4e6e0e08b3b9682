//! Benchmarks encoding commands into a Raft entry (on the leader) and decoding them (on every node).
//!
//! Run with `cargo bench -p portcullis-consensus --bench proposal`. Entries hold 1, 32 or 64 commands; 64 is the
//! maximum.
#![allow(clippy::unwrap_used, missing_docs, reason = "benchmarks may panic")]

use std::hint::black_box;

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use portcullis_consensus::bench_support::{pack, unpack};
use portcullis_domain::command::{ClusterCommand, Command, CommandBody};
use portcullis_domain::id::{BootId, NodeId, Timestamp};

const COMMAND_COUNTS: [u64; 3] = [1, 32, 64];

fn node_up(number: u64) -> Command {
    Command {
        at: Timestamp(1),
        traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01".to_owned(),
        body: CommandBody::Cluster(ClusterCommand::NodeUp {
            node: NodeId(number),
            boot: BootId(number),
            expect: None,
            capacity: 1,
            version: 1,
        }),
    }
}

fn proposal(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("proposal");
    for count in COMMAND_COUNTS {
        let commands: Vec<Command> = (0..count).map(node_up).collect();
        let packed = pack(&commands);
        assert_eq!(unpack(&packed), commands);
        group.throughput(Throughput::Elements(count));
        group.bench_function(BenchmarkId::new("pack", count), |bench| {
            bench.iter(|| pack(black_box(&commands)));
        });
        group.bench_function(BenchmarkId::new("unpack", count), |bench| {
            bench.iter(|| unpack(black_box(&packed)));
        });
    }
    group.finish();
}

criterion_group!(benches, proposal);
criterion_main!(benches);
