//! Fuzz tests with readings from broken or malicious devices. Interpreters must not panic, must use bounded time and
//! memory, must respect the weight cap, and must give impossible readings no weight.
//!
//! The test suite includes a short run. See `hostile_documents.rs` for how to start a long one.

use portcullis_detectors::nqr::NqrInterpreter;
use portcullis_detectors::radiation::RadiationInterpreter;
use portcullis_detectors::radiation::spectral::SpectralInterpreter;
use portcullis_detectors::radiography::RadiographyInterpreter;
use portcullis_detectors::trace::TraceInterpreter;
use portcullis_detectors::{Interpretation, WEIGHT_CAP, magnetometer, ocr, weighbridge};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{DetectionCapability, EVIDENCE_FINDINGS_MAX, Weights};
use portcullis_domain::reading::{
    AbilityAssessment, AlarmDecision, BoundingBox, OcrCandidate, RadiationKind, RadiationSample, Recognition,
    SealReading, SealState, ThreatCategory, ThreatFlag, ThreatObject, ThreatReport, Weighing,
};

use crate::support::noise::TestRng;
use crate::support::spoil::Corrupt;
use crate::support::{cases, readings};

const MEBIBYTE: usize = 1 << 20;

fn assert_within_limits(result: &Interpretation) {
    assert!(
        result.weights.0.iter().all(|weight| weight.abs() <= WEIGHT_CAP),
        "{result:?}"
    );
    assert!(
        result.findings.len() <= EVIDENCE_FINDINGS_MAX,
        "{}",
        result.findings.len()
    );
}

/// Asserts that the result is inconclusive (`Shielded`) and has a finding that explains why.
fn assert_inconclusive(result: &Interpretation, label: &str) {
    assert_eq!(
        (result.weights, result.ability),
        (Weights::ZERO, DetectionCapability::Shielded),
        "{label}: {result:?}"
    );
    assert!(!result.findings.is_empty(), "{label}");
}

fn corrupted<T: Corrupt + Clone>(rng: &mut TestRng, valid: &T) -> T {
    let mut reading = valid.clone();
    for _ in 0..=rng.below(4) {
        reading.corrupt(rng);
    }
    reading
}

fn valid_samples() -> Vec<RadiationSample> {
    let mut rng = TestRng(3);
    (0..10).map(|_| readings::radiation(&mut rng, 0.5, 2, 256)).collect()
}

#[test]
fn fuzz_radiation_samples() {
    let valid = valid_samples();
    let mut interpreter = SpectralInterpreter::new(None, None, 5);
    valid.iter().for_each(|sample| _ = interpreter.push(sample));
    assert_ne!(interpreter.finish().ability, DetectionCapability::Shielded);
    cases::run("radiation", 60, |rng| {
        let samples = corrupted(rng, &valid);
        let mut gross_count = RadiationInterpreter::new(None, samples.len());
        let mut spectral = SpectralInterpreter::new(None, None, 5);
        for sample in &samples {
            let weights = [gross_count.push(sample).weights, spectral.push(sample).weights];
            assert!(
                weights
                    .iter()
                    .all(|weights| weights.0.iter().all(|weight| weight.abs() <= WEIGHT_CAP))
            );
        }
        let progress = gross_count.finish();
        assert_within_limits(&Interpretation {
            weights: progress.weights,
            ability: progress.ability,
            findings: gross_count.findings(),
        });
        spectral.finish();
        assert_within_limits(&spectral.interpretation());
        // Each fuzz case returns its heap budget.
        8 * MEBIBYTE
    });
}

#[test]
fn invalid_spectra_give_no_weight() {
    type Change = fn(&mut RadiationSample);
    fn set_calibration(sample: &mut RadiationSample, calibration: &[f64]) {
        let spectra = sample
            .detectors
            .iter_mut()
            .filter_map(|detector| detector.spectrum.as_mut());
        spectra.for_each(|spectrum| spectrum.calibration_kev = calibration.to_vec());
    }
    let changes: [(&str, Change); 8] = [
        ("no live time", |sample| {
            sample
                .detectors
                .iter_mut()
                .for_each(|detector| detector.live_time_us = 0)
        }),
        ("no calibration", |sample| set_calibration(sample, &[])),
        ("calibration not a number", |sample| {
            set_calibration(sample, &[0.0, f64::NAN])
        }),
        ("infinite calibration", |sample| {
            set_calibration(sample, &[0.0, f64::INFINITY, 0.0])
        }),
        ("falling calibration", |sample| {
            set_calibration(sample, &[3_000.0, -3.0])
        }),
        ("constant calibration", |sample| set_calibration(sample, &[600.0, 0.0])),
        ("huge energies", |sample| set_calibration(sample, &[1e300, 1e290])),
        ("no channels", |sample| {
            let spectra = sample
                .detectors
                .iter_mut()
                .filter_map(|detector| detector.spectrum.as_mut());
            spectra.for_each(|spectrum| spectrum.counts.clear());
        }),
    ];
    for (label, change) in changes {
        let mut samples = valid_samples();
        for sample in &mut samples {
            sample
                .detectors
                .retain(|detector| detector.kind == RadiationKind::Gamma);
            change(sample);
        }
        let mut interpreter = SpectralInterpreter::new(None, None, 5);
        samples.iter().for_each(|sample| _ = interpreter.push(sample));
        interpreter.finish();
        assert_inconclusive(&interpreter.interpretation(), label);
    }
}

#[test]
fn fuzz_magnetic_profiles() {
    let valid = readings::magnetic_profile(&mut TestRng(4), 60);
    let manifest = readings::banana_manifest();
    assert_ne!(
        magnetometer::interpret(&valid, &manifest).ability,
        DetectionCapability::Shielded
    );
    cases::run("magnetic profile", 60, |rng| {
        let result = magnetometer::interpret(&corrupted(rng, &valid), &manifest);
        assert_within_limits(&result);
        if result.ability == DetectionCapability::Shielded {
            assert_inconclusive(&result, "profile");
        }
        24 * MEBIBYTE
    });
}

#[test]
fn fuzz_resonance_waveforms() {
    let valid = readings::nqr_waveform(&mut TestRng(5), 64);
    let manifest = readings::banana_manifest();
    assert_ne!(
        NqrInterpreter::new().push(&valid, &manifest).ability,
        DetectionCapability::Shielded
    );
    cases::run("resonance", 60, |rng| {
        let mut interpreter = NqrInterpreter::new();
        assert_within_limits(&interpreter.push(&valid, &manifest));
        assert_within_limits(&interpreter.push(&corrupted(rng, &valid), &manifest));
        8 * MEBIBYTE
    });
}

fn report() -> ThreatReport {
    ThreatReport {
        maker: "Maker".to_owned(),
        algorithm: "recognition".to_owned(),
        version: "1".to_owned(),
        decision: AlarmDecision::Alarm,
        abort: None,
        test_prevalence_ppm: Some(10_000),
        objects: vec![
            ThreatObject {
                flag: ThreatFlag::Threat,
                category: ThreatCategory::Contraband,
                ability: AbilityAssessment::NoInterference,
                probability_ppm: Some(900_000),
                bounds: Some(BoundingBox {
                    column: 10,
                    row: 10,
                    width: 5,
                    height: 5,
                }),
            };
            2
        ],
    }
}

#[test]
fn fuzz_image_strips_and_threat_reports() {
    let strips = readings::image(20_000);
    let manifest = readings::banana_manifest();
    let valid_report = report();
    let mut interpreter = RadiographyInterpreter::new();
    strips.iter().for_each(|strip| _ = interpreter.push_strip(strip));
    interpreter.finish();
    assert_ne!(interpreter.interpret(&manifest).ability, DetectionCapability::Shielded);
    cases::run("image", 30, |rng| {
        let strips = corrupted(rng, &strips);
        let mut interpreter = RadiographyInterpreter::new();
        for strip in &strips {
            if interpreter.push_strip(strip) && rng.below(3) == 0 {
                assert_within_limits(&interpreter.interpret(&manifest));
            }
        }
        interpreter.push_report(&corrupted(rng, &valid_report));
        interpreter.finish();
        assert_within_limits(&interpreter.interpret(&manifest));
        24 * MEBIBYTE
    });
}

#[test]
fn fuzz_ion_mobility_spectra() {
    let valid = readings::swabs();
    let mut interpreter = TraceInterpreter::new();
    valid.iter().for_each(|swab| interpreter.push(swab));
    assert_ne!(interpreter.interpret().ability, DetectionCapability::Shielded);
    cases::run("trace", 6, |rng| {
        let mut interpreter = TraceInterpreter::new();
        for swab in corrupted(rng, &valid).iter().take(20) {
            interpreter.push(swab);
        }
        assert_within_limits(&interpreter.interpret());
        4 * MEBIBYTE
    });
}

#[test]
fn fuzz_weighings_and_ocr_readings() {
    let weighing = Weighing {
        gross_mass_kg: 36_000,
        vehicle_mass_kg: Some(15_000),
        sigma_kg: Some(50),
        speed_mm_s: 0,
        axles_kg: vec![7_000, 9_000, 10_000, 10_000],
    };
    let recognition = Recognition {
        candidates: vec![
            OcrCandidate {
                text: "MSKU1234565".to_owned(),
                confidence_permille: 950,
            };
            2
        ],
        seal: Some(SealReading {
            state: SealState::Intact,
            candidates: vec![OcrCandidate {
                text: "ML-GB1234567".to_owned(),
                confidence_permille: 900,
            }],
        }),
    };
    let recognitions = vec![recognition; 3];
    let manifest = readings::banana_manifest();
    let equipment = EquipmentId::new("MSKU1234565").unwrap();
    cases::run("weighing", 1, |rng| {
        let result = weighbridge::interpret(&corrupted(rng, &weighing), &manifest);
        assert_within_limits(&result);
        if result.ability == DetectionCapability::Shielded {
            assert_inconclusive(&result, "weighing");
        }
        MEBIBYTE
    });
    cases::run("recognition", 1, |rng| {
        assert_within_limits(&ocr::interpret(&corrupted(rng, &recognitions), &equipment, &manifest));
        MEBIBYTE
    });
}
