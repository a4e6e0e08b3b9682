//! Benchmarks the decision log's Merkle tree: hashing a leaf, appending it and computing the new root.
//!
//! Run with `cargo bench -p portcullis-domain --bench merkle`. Leaves are 512 bytes. The number of hashes needed to
//! append a leaf and compute the root depends on how many bits are set in the leaf count. A count near a million has 20
//! bits. On average half of them are set, and in the worst case all are.
#![allow(missing_docs, reason = "benchmarks have no public API")]

use std::hint::black_box;

use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use portcullis_domain::merkle::{Frontier, leaf_hash, leaf_hashes};

const LEAF: [u8; 512] = [7; 512];
const LEAVES_PER_RAFT_ENTRY: u64 = 32;
/// A million, and the next size at which every bit is set.
const SIZES: [u64; 2] = [1_000_000, (1 << 20) - 1];

fn frontier_with_size(size: u64) -> Frontier {
    let leaf = leaf_hash(&LEAF);
    let mut frontier = Frontier::default();
    (0..size).for_each(|_| frontier.append(leaf));
    frontier
}

fn tree_head(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("merkle");
    group.throughput(Throughput::Bytes(LEAF.len() as u64));
    group.bench_function("leaf hash", |bench| bench.iter(|| leaf_hash(black_box(&LEAF))));
    for size in SIZES {
        let frontier = frontier_with_size(size);
        group.throughput(Throughput::Elements(1));
        group.bench_function(BenchmarkId::new("root", size), |bench| {
            bench.iter(|| black_box(&frontier).root());
        });
        for leaves in [1, LEAVES_PER_RAFT_ENTRY] {
            group.throughput(Throughput::Elements(leaves));
            group.bench_function(BenchmarkId::new(format!("append {leaves} and root"), size), |bench| {
                bench.iter_batched_ref(
                    || frontier.clone(),
                    |frontier| {
                        let leaves = vec![black_box(&LEAF[..]); leaves as usize];
                        frontier.extend(leaf_hashes(&leaves));
                        frontier.root()
                    },
                    BatchSize::SmallInput,
                );
            });
        }
    }
    group.finish();
}

criterion_group!(benches, tree_head);
criterion_main!(benches);
