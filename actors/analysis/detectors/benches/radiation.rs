//! Benchmarks rebinning one second of germanium portal data (8 detectors, 4 samples, 16,384 channels), and nuclide
//! identification at the end of the pass.
//!
//! Run with `cargo bench -p portcullis-detectors --bench radiation`. Each benchmark starts with an interpreter that has
//! already received the first 8 s of a passing load of potash.
#![allow(clippy::unwrap_used, missing_docs, reason = "benchmarks may panic")]

use criterion::{Criterion, criterion_group, criterion_main};
use portcullis_detectors::radiation::spectral::response::Detector;
use portcullis_detectors::radiation::spectral::slices::SpectralBackground;
use portcullis_detectors::radiation::spectral::{PLANNED_SECONDS, SpectralInterpreter, templates_of};
use portcullis_domain::reading::{DetectorCounts, RadiationKind, RadiationSample, Spectrum};

const CHANNELS: usize = 16_384;
const KEV_PER_CHANNEL: f64 = 0.1875;

/// Generates a sample of `real_s` seconds: a background that falls with energy, plus `lines` given as (keV, counts).
fn sample(real_s: f64, seed: usize, lines: &[(f64, u32)]) -> RadiationSample {
    let mut counts: Vec<u32> = (0..CHANNELS)
        .map(|channel| {
            // Deterministic pseudo-random counts, denser at low energies.
            let mean = real_s * 0.35 * (-(channel as f64) / 1_500.0).exp();
            let pseudo_random = (channel * 7_919 + seed * 104_729) % 1_000;
            mean as u32 + u32::from((pseudo_random as f64) < mean.fract() * 1_000.0)
        })
        .collect();
    for (kev, hits) in lines {
        for hit in 0..*hits {
            counts[(kev / KEV_PER_CHANNEL) as usize + (hit % 5) as usize] += 1;
        }
    }
    let real_us = (real_s * 1e6) as u64;
    let detectors = (0..8).map(|index| DetectorCounts {
        name: format!("A{index}"),
        kind: RadiationKind::Gamma,
        live_time_us: real_us,
        counts: counts.iter().map(|count| u64::from(*count)).sum(),
        spectrum: Some(Spectrum {
            calibration_kev: vec![0.01 * f64::from(index), KEV_PER_CHANNEL, -2e-9],
            counts: counts.clone(),
        }),
        windows: Vec::new(),
        description: Default::default(),
    });
    RadiationSample {
        real_time_us: real_us,
        detectors: detectors.collect(),
    }
}

fn germanium_portal(criterion: &mut Criterion) {
    let background_samples = [sample(60.0, 0, &[])];
    let background = SpectralBackground::measured(&Detector::HPGE, &background_samples).unwrap();
    templates_of(&Detector::HPGE);
    let samples: Vec<RadiationSample> = (0..36)
        .map(|seed| sample(0.25, seed, &[(1_460.8, 12), (185.7, 6)]))
        .collect();
    let mut primed = SpectralInterpreter::new(Some(background), None, PLANNED_SECONDS);
    for sample in &samples[..32] {
        primed.push(sample);
    }
    criterion.bench_function("a second of 8 detectors x 16384 channels", |bench| {
        bench.iter_batched(
            || primed.clone(),
            |mut interpreter| {
                for sample in &samples[32..] {
                    interpreter.push(sample);
                }
                interpreter
            },
            criterion::BatchSize::SmallInput,
        );
    });
    criterion.bench_function("identification at the end of a pass", |bench| {
        bench.iter_batched(
            || primed.clone(),
            |mut interpreter| interpreter.finish(),
            criterion::BatchSize::SmallInput,
        );
    });
}

criterion_group!(benches, germanium_portal);
criterion_main!(benches);
