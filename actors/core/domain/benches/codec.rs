//! Benchmarks canonical encoding and decoding of a Raft command, the resulting decision log entry (a leaf), and a
//! ledger snapshot.
//!
//! `cargo bench -p portcullis-domain --bench codec`. Throughput is in canonical bytes. The snapshot holds 1000 open
//! inspections.
#![allow(clippy::unwrap_used, missing_docs, reason = "benchmarks may panic")]

#[path = "support/announcing.rs"]
mod announcing;

use std::fmt::Debug;
use std::hint::black_box;

use announcing::{announce_command, ledger_with_inspections};
use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use portcullis_domain::codec::{Canonical, from_bytes, to_bytes};
use portcullis_domain::event::Leaf;

const OPEN_INSPECTIONS: u64 = 1000;

fn bench_encode_and_decode<T: Canonical + PartialEq + Debug>(criterion: &mut Criterion, name: &str, value: &T) {
    let bytes = to_bytes(value);
    assert_eq!(from_bytes::<T>(&bytes).unwrap(), *value);
    let mut group = criterion.benchmark_group(name);
    group.throughput(Throughput::Bytes(bytes.len() as u64));
    group.bench_function("encode", |bench| bench.iter(|| to_bytes(black_box(value))));
    group.bench_function("decode", |bench| {
        bench.iter(|| from_bytes::<T>(black_box(&bytes)).unwrap());
    });
    group.finish();
}

fn codec(criterion: &mut Criterion) {
    bench_encode_and_decode(criterion, "command", &announce_command(OPEN_INSPECTIONS));
    let mut ledger = ledger_with_inspections(OPEN_INSPECTIONS);
    let leaf: Leaf = from_bytes(&ledger.apply(announce_command(OPEN_INSPECTIONS)).entry.unwrap().bytes).unwrap();
    bench_encode_and_decode(criterion, "leaf", &leaf);
    bench_encode_and_decode(criterion, "ledger", &ledger);
}

criterion_group!(benches, codec);
criterion_main!(benches);
