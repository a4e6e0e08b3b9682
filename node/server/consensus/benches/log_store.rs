//! Benchmarks durable appends to the Raft log against plain file writes on the same disk.
//!
//! Run with `cargo bench -p portcullis-consensus --bench log_store`. Files go to `TMPDIR`; results on an in-memory file
//! system are meaningless. Entries are 256 bytes, and each append is durable before the next one starts.
#![allow(clippy::unwrap_used, missing_docs, reason = "benchmarks may panic")]

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use bytes::Bytes;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use portcullis_consensus::bench_support::Log;
use tokio::runtime::Runtime;

const ENTRY_BYTES: usize = 256;
const BATCH_SIZES: [u64; 3] = [1, 64, 1024];
/// Size of the preallocated file. Writes wrap around at its end.
const FILE_BYTES: u64 = 64 << 20;

fn durable_append(criterion: &mut Criterion) {
    let folder = tempfile::tempdir().unwrap();
    let mut group = criterion.benchmark_group("durable_append");
    group
        .sample_size(30)
        .measurement_time(Duration::from_secs(3))
        .warm_up_time(Duration::from_millis(500));
    for batch in BATCH_SIZES {
        group.throughput(Throughput::Elements(batch));
        let bytes = vec![7; ENTRY_BYTES * batch as usize];

        let file = File::create(folder.path().join("zeroed")).unwrap();
        for offset in (0..FILE_BYTES).step_by(1 << 20) {
            file.write_all_at(&[0; 1 << 20], offset).unwrap();
        }
        file.sync_all().unwrap();
        let mut offset = 0;
        group.bench_function(BenchmarkId::new("preallocated file", batch), |bench| {
            bench.iter(|| {
                if offset + bytes.len() as u64 > FILE_BYTES {
                    offset = 0;
                }
                file.write_all_at(&bytes, offset).unwrap();
                file.sync_data().unwrap();
                offset += bytes.len() as u64;
            });
        });

        let file = File::create(folder.path().join("growing")).unwrap();
        let mut offset = 0;
        group.bench_function(BenchmarkId::new("growing file", batch), |bench| {
            bench.iter(|| {
                file.write_all_at(&bytes, offset).unwrap();
                file.sync_data().unwrap();
                offset += bytes.len() as u64;
            });
        });
        drop(file);

        let payload = Bytes::from(vec![7; ENTRY_BYTES]);
        let runtime = Runtime::new().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let mut log = Log::create(folder.path());
        group.bench_function(BenchmarkId::new("log", batch), |bench| {
            bench.iter(|| runtime.block_on(log.append(batch, &payload)));
        });
    }
    group.finish();
}

criterion_group!(benches, durable_append);
criterion_main!(benches);
