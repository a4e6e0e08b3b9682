//! Benchmarks N42.42 parsing on a vehicle's pass through a radiation portal: 24 samples from 8 germanium detectors.
//! Covers the 2006 and 2012 editions of the format, with and without `CountedZeroes` compression. Also uses a recorded
//! pass if the test data is available.
//!
//! Run with `cargo bench -p portcullis-detectors --bench n42`, with `PORTCULLIS_TEST_DATA` set to the test data
//! directory. The `anchor` row is a baseline that counts newlines in the same bytes with memchr.
#![allow(clippy::unwrap_used, missing_docs, reason = "benchmarks may panic")]
#![allow(unreachable_pub, dead_code, reason = "the support modules are shared with tests")]

#[path = "support/documents.rs"]
mod documents;
#[path = "support/noise.rs"]
mod noise;

use std::hint::black_box;

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use noise::TestRng;
use portcullis_detectors::n42::{SpectrumRetention, read_with};
use portcullis_domain::reading::RadiationSample;

const SAMPLES: usize = 24;
const DETECTORS: usize = 8;
const CHANNELS: usize = 16_384;

fn documents() -> Vec<(String, Vec<u8>)> {
    let mut rng = TestRng(1);
    let mut documents = Vec::new();
    for compress_zeros in [false, true] {
        let form = if compress_zeros {
            "counted zeros"
        } else {
            "all channels"
        };
        let xml_2006 = documents::n42_2006(&mut rng, SAMPLES, DETECTORS, CHANNELS, compress_zeros);
        let xml_2012 = documents::n42_2012(&mut rng, SAMPLES, DETECTORS, CHANNELS, compress_zeros);
        documents.push((format!("2006, {form}"), xml_2006.into_bytes()));
        documents.push((format!("2012, {form}"), xml_2012.into_bytes()));
    }
    let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(std::path::PathBuf::from);
    match root.and_then(|root| std::fs::read(root.join("n42/passthrough.n42")).ok()) {
        Some(bytes) => documents.push(("recorded pass".to_owned(), bytes)),
        None => portcullis_test_support::Missing::OutsideData.skip("n42/passthrough.n42"),
    }
    documents
}

fn parsing(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("n42");
    group.sample_size(20);
    for (name, bytes) in documents() {
        let record = read_with(&bytes, SpectrumRetention::Keep).unwrap();
        assert!(!record.samples.is_empty());
        group.throughput(Throughput::Bytes(bytes.len() as u64));
        for (label, spectra) in [
            ("keep", SpectrumRetention::Keep),
            ("sum only", SpectrumRetention::SumOnly),
        ] {
            group.bench_with_input(BenchmarkId::new(label, &name), &bytes, |bench, bytes| {
                bench.iter(|| read_with(black_box(bytes), spectra).unwrap());
            });
        }
        // Unpack one sample at a time, as an interpreter does.
        group.bench_with_input(
            BenchmarkId::new("keep, then unpack each sample", &name),
            &bytes,
            |bench, bytes| {
                bench.iter(|| {
                    let record = read_with(black_box(bytes), SpectrumRetention::Keep).unwrap();
                    for sample in record.samples {
                        black_box(RadiationSample::from(sample));
                    }
                });
            },
        );
        group.bench_with_input(BenchmarkId::new("anchor: memchr", &name), &bytes, |bench, bytes| {
            bench.iter(|| memchr::memchr_iter(b'\n', black_box(bytes)).count());
        });
    }
    group.finish();
}

criterion_group!(benches, parsing);
criterion_main!(benches);
