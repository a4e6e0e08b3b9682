//! Tests false alarms and sensitivity with a long, a short or no background measurement.

use std::collections::BTreeSet;

use portcullis_domain::manifest::Manifest;

use super::spectral::tests::{ambient_spectrum, sample, source_spectrum};
use super::*;
use crate::Interpretation;
use crate::test_noise::TestRng;

const CAESIUM: &[(f64, f64)] = &[(661.7, 1.0)];
const ALARMS: [FindingCode; 4] = [
    FindingCode::GammaAlarm,
    FindingCode::NeutronAlarm,
    FindingCode::NuclideFound,
    FindingCode::SourceUnknown,
];

/// A simulated portal and its background count rates.
#[derive(Debug, Clone, Copy)]
struct Portal {
    cps: f64,
    neutron_cps: f64,
    /// Duration of the background measurement in seconds. With 0, the background is estimated from the pass.
    background_s: f64,
    has_spectra: bool,
}

impl Portal {
    fn sample(&self, rng: &mut TestRng, seconds: f64, source_cps: f64) -> RadiationSample {
        let neutrons = Some(rng.poisson(self.neutron_cps * seconds));
        if self.has_spectra {
            let parts = [ambient_spectrum(self.cps), source_spectrum(CAESIUM, source_cps)];
            return sample(rng, seconds, &[&parts[0], &parts[1]], neutrons);
        }
        let mut sample = sample(rng, seconds, &[], neutrons);
        sample.detectors[0].spectrum = None;
        sample.detectors[0].counts = rng.poisson((self.cps + source_cps) * seconds);
        sample
    }

    /// Simulates a 30-second pass with a source in its middle third. Returns the final weight and every finding code
    /// reported along the way.
    fn simulate_pass(&self, seed: u64, source_cps: f64) -> (i32, BTreeSet<FindingCode>) {
        let mut rng = TestRng(seed);
        let background = (self.background_s > 0.0).then(|| self.sample(&mut rng, self.background_s, 0.0));
        let mut codes = BTreeSet::new();
        let mut interpreter: Option<PortalInterpreter> = None;
        for second in 0..30 {
            let current_source_cps = if (10..20).contains(&second) { source_cps } else { 0.0 };
            let sample = self.sample(&mut rng, 1.0, current_source_cps);
            let interpreter = interpreter
                .get_or_insert_with(|| PortalInterpreter::new(&sample, background.as_slice(), &Manifest::default()));
            codes.extend(interpreter.push(&sample).findings.iter().map(|finding| finding.code));
        }
        let final_result = interpreter.unwrap().finish();
        codes.extend(final_result.findings.iter().map(|finding| finding.code));
        (final_result.weights.for_family(ThreatFamily::Nuclear), codes)
    }
}

#[test]
fn no_false_alarms_for_any_background_duration() {
    for has_spectra in [true, false] {
        for background_s in [0.0, 2.0, 10.0, 300.0] {
            let (mut ratio_sum, mut passes) = (0.0, 0.0);
            for cps in [100.0, 250.0, 690.0, 2_000.0] {
                let portal = Portal {
                    cps,
                    neutron_cps: 1.0,
                    background_s,
                    has_spectra,
                };
                for seed in 0..8 {
                    let (weight, codes) = portal.simulate_pass(1_000 * seed + cps as u64, 0.0);
                    assert!(
                        ALARMS.iter().all(|code| !codes.contains(code)),
                        "{portal:?} {seed}: {weight} {codes:?}"
                    );
                    ratio_sum += 10_f64.powf(f64::from(weight) / 10_000.0);
                    passes += 1.0;
                }
            }
            // Calibration check: without a source, the mean likelihood ratio is at most 1. It is exactly 1 if the
            // background is unknown.
            assert!(
                ratio_sum / passes <= 1.0,
                "spectra {has_spectra}, background of {background_s} s"
            );
        }
    }
}

#[test]
fn detects_sources_for_any_background_duration() {
    for has_spectra in [true, false] {
        for background_s in [0.0, 2.0, 300.0] {
            for cps in [100.0, 690.0, 2_000.0] {
                let portal = Portal {
                    cps,
                    neutron_cps: 1.0,
                    background_s,
                    has_spectra,
                };
                for seed in 0..3 {
                    let (_, codes) = portal.simulate_pass(seed, cps);
                    assert!(codes.contains(&FindingCode::GammaAlarm), "{portal:?} {seed}: {codes:?}");
                }
            }
        }
    }
}

#[test]
fn missing_neutron_background_is_estimated_from_the_pass() {
    let run_pass = |neutrons: f64| {
        let mut rng = TestRng(5);
        let mut interpreter: Option<PortalInterpreter> = None;
        for second in 0..30 {
            let rate = if (10..20).contains(&second) { neutrons } else { 1.0 };
            let sample = sample(
                &mut rng,
                1.0,
                &[&ambient_spectrum(690.0)],
                Some(neutron_counts(second, rate)),
            );
            interpreter
                .get_or_insert_with(|| PortalInterpreter::new(&sample, &[], &Manifest::default()))
                .push(&sample);
        }
        interpreter.unwrap().finish()
    };
    let codes = |result: &Interpretation| -> BTreeSet<FindingCode> {
        result.findings.iter().map(|finding| finding.code).collect()
    };
    let (source, quiet) = (run_pass(60.0), run_pass(1.0));
    assert!(codes(&source).contains(&FindingCode::NeutronAlarm), "{source:?}");
    assert!(source.weights.for_family(ThreatFamily::Nuclear) > 10_000, "{source:?}");
    assert!(!codes(&quiet).contains(&FindingCode::NeutronAlarm), "{quiet:?}");
    assert!(quiet.weights.for_family(ThreatFamily::Nuclear) < 1_000, "{quiet:?}");
    for result in [source, quiet] {
        assert!(codes(&result).contains(&FindingCode::BackgroundFromPass));
        assert!(!codes(&result).contains(&FindingCode::BackgroundMissing));
        assert_eq!(result.ability, DetectionCapability::Degraded);
    }
}

/// Returns a Poisson count for one second, seeded by `second`.
fn neutron_counts(second: u64, rate: f64) -> u64 {
    TestRng(second).poisson(rate)
}
