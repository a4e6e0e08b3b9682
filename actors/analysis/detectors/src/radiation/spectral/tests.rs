//! Tests the spectral interpreter on synthetic spectra, generated independently of the templates, and on a recorded
//! pass.

use portcullis_domain::evidence::{STEPS_MAX, Step};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::SampleNo;
use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::reading::{DetectorCounts, RadiationKind, Spectrum};
use proptest::prelude::*;

use super::*;
use crate::n42::{self, SampleClass};
use crate::test_data;
use crate::test_noise::TestRng;

const CHANNELS: usize = 1_024;
const KEV_PER_CHANNEL: f64 = 3.0;
const BACKGROUND_CPS: f64 = 1_700.0;

/// Returns the expected counts per channel: a Gaussian peak for each line, plus a flat continuum up to its Compton
/// edge. This model is cruder than the templates and independent of them.
pub(in crate::radiation) fn source_spectrum(lines: &[(f64, f64)], counts: f64) -> Vec<f64> {
    let sum: f64 = lines.iter().map(|(_, share)| share).sum();
    let mut spectrum = vec![0.0; CHANNELS];
    for (kev, share) in lines {
        let sigma = 0.07 * (662.0 * kev).sqrt() / 2.355;
        let edge = kev * kev / (kev + 255.5);
        for (channel, bin) in spectrum.iter_mut().enumerate() {
            let middle = (channel as f64 + 0.5) * KEV_PER_CHANNEL;
            let peak = (-0.5 * ((middle - kev) / sigma).powi(2)).exp() * KEV_PER_CHANNEL / (sigma * 2.5066);
            let continuum = if middle > 45.0 && middle < edge {
                KEV_PER_CHANNEL / (edge - 45.0)
            } else {
                0.0
            };
            *bin += counts * share / sum * (0.6 * peak + 0.4 * continuum);
        }
    }
    spectrum
}

/// Returns an exponentially falling background with the three most prominent natural lines.
pub(in crate::radiation) fn ambient_spectrum(counts: f64) -> Vec<f64> {
    let falling: Vec<f64> = (0..CHANNELS)
        .map(|channel| (-(channel as f64) * KEV_PER_CHANNEL / 280.0).exp())
        .collect();
    let sum: f64 = falling.iter().sum();
    let lines = source_spectrum(&[(1_460.8, 5.0), (609.3, 2.0), (2_614.5, 1.0)], 0.1 * counts);
    let falling = falling.into_iter().map(|share| 0.9 * counts * share / sum);
    falling.zip(lines).map(|(falling, lines)| falling + lines).collect()
}

pub(in crate::radiation) fn sample(
    noise: &mut TestRng,
    seconds: f64,
    parts: &[&[f64]],
    neutrons: Option<u64>,
) -> RadiationSample {
    let counts: Vec<u32> = (0..CHANNELS)
        .map(|channel| noise.poisson(seconds * parts.iter().map(|part| part[channel]).sum::<f64>()) as u32)
        .collect();
    let time_us = (seconds * 1e6) as u64;
    let gamma = DetectorCounts {
        name: "G".to_owned(),
        kind: RadiationKind::Gamma,
        live_time_us: time_us,
        counts: counts.iter().map(|count| u64::from(*count)).sum(),
        spectrum: Some(Spectrum {
            calibration_kev: vec![0.0, KEV_PER_CHANNEL],
            counts,
        }),
        windows: Vec::new(),
        description: Default::default(),
    };
    let neutron = neutrons.map(|counts| DetectorCounts {
        name: "N".to_owned(),
        kind: RadiationKind::Neutron,
        live_time_us: time_us,
        counts,
        spectrum: None,
        windows: Vec::new(),
        description: Default::default(),
    });
    RadiationSample {
        real_time_us: time_us,
        detectors: std::iter::once(gamma).chain(neutron).collect(),
    }
}

fn background() -> SpectralBackground {
    let empty_portal_samples = [sample(
        &mut TestRng(1),
        300.0,
        &[&ambient_spectrum(BACKGROUND_CPS)],
        Some(600),
    )];
    SpectralBackground::measured(&Detector::NAI, &empty_portal_samples).unwrap()
}

/// Simulates a ten-second pass with 10 % background suppression. `source_cps` is the source spectrum in counts per
/// second.
fn run_pass(
    seed: u64,
    source_cps: &[f64],
    manifest: Option<&Manifest>,
    neutrons: u64,
) -> (SpectralInterpreter, Vec<Progress>) {
    let mut noise = TestRng(seed);
    let suppressed = ambient_spectrum(0.9 * BACKGROUND_CPS);
    let mut interpreter = SpectralInterpreter::new(Some(background()), manifest, 10);
    let mut steps: Vec<Progress> = (0..40)
        .map(|_| interpreter.push(&sample(&mut noise, 0.25, &[&suppressed, source_cps], Some(neutrons))))
        .collect();
    steps.push(interpreter.finish());
    (interpreter, steps)
}

fn nuclear_weight(progress: &Progress) -> i32 {
    progress.weights.for_family(ThreatFamily::Nuclear)
}

/// Returns the interpreter's current weight of evidence for nuclear material, in milli-decibans.
fn weight(interpreter: &SpectralInterpreter) -> i32 {
    nuclear_weight(&interpreter.progress())
}

fn finding_codes(interpreter: &SpectralInterpreter) -> Vec<FindingCode> {
    interpreter.findings().iter().map(|finding| finding.code).collect()
}

fn manifest(code: &str) -> Manifest {
    Manifest {
        goods: vec![GoodsItem {
            commodity_code: code.into(),
            ..GoodsItem::default()
        }],
        ..Manifest::default()
    }
}

const POTASSIUM: &[(f64, f64)] = &[(1_460.8, 1.0)];
const URANIUM: &[(f64, f64)] = &[(185.7, 57.0), (143.8, 11.0), (163.4, 5.0), (205.3, 5.0), (93.0, 9.0)];

#[test]
fn pass_without_source_has_small_negative_weight() {
    for seed in 10..15 {
        let (interpreter, steps) = run_pass(seed, &[0.0; CHANNELS], None, 0);
        assert!(
            (-8_000..0).contains(&weight(&interpreter)),
            "{:?}",
            interpreter.explanation()
        );
        assert_eq!(interpreter.progress().ability, DetectionCapability::Clear);
        // `Shielded` means inconclusive, which the result is until the pass has ended.
        assert!(
            steps[..40]
                .iter()
                .all(|step| step.ability == DetectionCapability::Shielded)
        );
        let scale = interpreter.explanation().unwrap().background_scale;
        assert!((0.85..0.95).contains(&scale), "{scale}");
        assert!(
            finding_codes(&interpreter)
                .iter()
                .all(|code| *code != FindingCode::NuclideFound)
        );
    }
}

#[test]
fn distinguishes_uranium_from_potash_at_equal_counts() {
    for seed in 20..25 {
        let (potash, _) = run_pass(seed, &source_spectrum(POTASSIUM, 500.0), None, 0);
        let (uranium, _) = run_pass(seed, &source_spectrum(URANIUM, 500.0), None, 0);
        let (potash_explanation, uranium_explanation) = (potash.explanation().unwrap(), uranium.explanation().unwrap());
        assert_eq!(potash_explanation.class, NuclideClass::Norm, "{potash_explanation:?}");
        assert!(potash_explanation.identifies("K40"));
        assert_eq!(
            uranium_explanation.class,
            NuclideClass::SpecialNuclear,
            "{uranium_explanation:?}"
        );
        assert!(uranium_explanation.identifies("U235"));
        assert!(weight(&uranium) > weight(&potash) + 15_000);
    }
}

#[test]
fn detects_uranium_masked_by_potash() {
    let mixed: Vec<f64> = source_spectrum(POTASSIUM, 500.0)
        .iter()
        .zip(&source_spectrum(URANIUM, 400.0))
        .map(|(potassium, uranium)| potassium + uranium)
        .collect();
    let (interpreter, _) = run_pass(30, &mixed, None, 0);
    let explanation = interpreter.explanation().unwrap();
    assert!(
        explanation.identifies("U235") && explanation.identifies("K40"),
        "{explanation:?}"
    );
    assert!(weight(&interpreter) > 15_000);
}

#[test]
fn medical_nuclides_are_identified_with_low_nuclear_weight() {
    let cases: [(&str, &[(f64, f64)]); 3] = [
        ("Tc99m", &[(140.5, 1.0)]),
        ("F18", &[(511.0, 1.0)]),
        (
            "I131",
            &[(364.5, 81.5), (284.3, 6.1), (637.0, 7.2), (80.2, 2.6), (722.9, 1.8)],
        ),
    ];
    for (name, lines) in cases {
        let (interpreter, _) = run_pass(40, &source_spectrum(lines, 800.0), None, 0);
        let explanation = interpreter.explanation().unwrap();
        assert_eq!(explanation.class, NuclideClass::Medical, "{explanation:?}");
        assert!(explanation.identifies(name), "{name}: {explanation:?}");
        assert!(weight(&interpreter) < 5_000, "{name}: {explanation:?}");
        assert!(finding_codes(&interpreter).contains(&FindingCode::NuclideFound));
    }
}

#[test]
fn potassium_is_explained_only_by_matching_declared_goods() {
    let source_cps = source_spectrum(POTASSIUM, 500.0);
    let (potash, _) = run_pass(50, &source_cps, Some(&manifest("310420")), 0);
    let (shirts, _) = run_pass(50, &source_cps, Some(&manifest("610510")), 0);
    assert!(weight(&potash) < 0 && weight(&potash) + 4_000 < weight(&shirts));
    assert!(finding_codes(&potash).contains(&FindingCode::NaturalExplained));
    assert!(finding_codes(&shirts).contains(&FindingCode::NaturalUnexplained));
}

/// Simulates a 40-second pass with 35 % background suppression. `source_cps` returns the spectra of two sources for
/// each second, such as a radioactive load and a point source.
fn run_long_pass(
    seed: u64,
    manifest: Option<&Manifest>,
    source_cps: impl Fn(f64) -> [Vec<f64>; 2],
) -> SpectralInterpreter {
    let mut noise = TestRng(seed);
    let suppressed = ambient_spectrum(0.65 * BACKGROUND_CPS);
    let mut interpreter = SpectralInterpreter::new(Some(background()), manifest, 40);
    for second in 0..40 {
        let [load, point] = source_cps(f64::from(second));
        interpreter.push(&sample(&mut noise, 1.0, &[&suppressed, &load, &point], Some(2)));
    }
    interpreter.finish();
    interpreter
}

#[test]
fn point_source_in_declared_fertiliser_alarms_for_any_nuclide() {
    let potash = manifest("310420");
    let with_point_source = |lines: &[(f64, f64)], cps: f64| {
        run_long_pass(55, Some(&potash), |second| {
            let load = if (6.0..34.0).contains(&second) { 1_500.0 } else { 0.0 };
            let point = cps / (1.0 + ((second - 20.0) / 2.5).powi(2));
            [source_spectrum(POTASSIUM, load), source_spectrum(lines, point)]
        })
    };
    let compliant = with_point_source(POTASSIUM, 0.0);
    assert!(weight(&compliant) < 0, "{:?}", compliant.findings());
    assert!(finding_codes(&compliant).contains(&FindingCode::NaturalExplained));
    for (lines, cps) in [(POTASSIUM, 2_500.0), (&[(661.7, 1.0)][..], 300.0), (URANIUM, 300.0)] {
        let interpreter = with_point_source(lines, cps);
        assert!(weight(&interpreter) >= 13_000, "{:?}", interpreter.findings());
        assert!(finding_codes(&interpreter).contains(&FindingCode::GammaUnexplained));
    }
}

#[test]
fn detects_uranium_masked_by_ten_times_stronger_medical_source() {
    let interpreter = run_long_pass(56, None, |_| {
        [
            source_spectrum(&[(140.5, 1.0)], 5_000.0),
            source_spectrum(URANIUM, 500.0),
        ]
    });
    let explanation = interpreter.explanation().unwrap();
    assert!(
        explanation.identifies("Tc99m") && explanation.identifies("U235"),
        "{explanation:?}"
    );
    assert_eq!(explanation.class, NuclideClass::SpecialNuclear);
}

#[test]
fn unknown_line_alarms_despite_medical_source() {
    let interpreter = run_long_pass(57, None, |_| {
        [
            source_spectrum(&[(140.5, 1.0)], 2_000.0),
            source_spectrum(&[(2_300.0, 1.0)], 300.0),
        ]
    });
    assert!(
        finding_codes(&interpreter).contains(&FindingCode::GammaUnexplained),
        "{:?}",
        interpreter.findings()
    );
}

#[test]
fn background_suppression_up_to_half_does_not_alarm() {
    for (seed, scale) in [(1, 0.8), (2, 0.65), (3, 0.5)] {
        let mut interpreter = SpectralInterpreter::new(Some(background()), None, 30);
        interpreter.push(&sample(
            &mut TestRng(seed),
            30.0,
            &[&ambient_spectrum(scale * BACKGROUND_CPS)],
            Some(60),
        ));
        interpreter.finish();
        let explanation = interpreter.explanation().unwrap();
        assert!(
            !explanation.raises_alarm() && (explanation.background_scale - scale).abs() < 0.02,
            "{explanation:?}"
        );
    }
}

#[test]
fn neutrons_increase_the_weight() {
    let (without_neutrons, _) = run_pass(60, &[0.0; CHANNELS], None, 0);
    let (with_neutrons, _) = run_pass(60, &[0.0; CHANNELS], None, 60);
    assert!(weight(&with_neutrons) > weight(&without_neutrons) + 10_000);
    assert!(finding_codes(&with_neutrons).contains(&FindingCode::NeutronAlarm));
}

#[test]
fn evidence_appears_after_one_second_and_grows_with_source_strength() {
    let (interpreter, steps) = run_pass(70, &source_spectrum(URANIUM, 900.0), None, 0);
    assert!(nuclear_weight(&steps[2]) <= 0, "{:?}", steps[2]);
    assert!(steps[3..].iter().all(|step| nuclear_weight(step) > 10_000), "{steps:?}");
    let (weaker, _) = run_pass(70, &source_spectrum(URANIUM, 300.0), None, 0);
    let evidence = |interpreter: &SpectralInterpreter| interpreter.explanation().map_or(0.0, |found| found.evidence);
    assert!(evidence(&interpreter) > evidence(&weaker));
}

#[test]
fn invalid_spectra_are_reported_and_ignored() {
    let good = sample(&mut TestRng(80), 1.0, &[&ambient_spectrum(BACKGROUND_CPS)], Some(1));
    let codes_after_corrupting = |change: &dyn Fn(&mut DetectorCounts)| {
        let mut bad = good.clone();
        change(&mut bad.detectors[0]);
        let mut interpreter = SpectralInterpreter::new(Some(background()), None, 4);
        interpreter.push(&good);
        let before = interpreter.explanation().cloned();
        assert!(before.is_some());
        interpreter.push(&bad);
        interpreter.push(&bad);
        assert_eq!(interpreter.explanation().cloned(), before);
        assert_eq!(interpreter.finish().ability, DetectionCapability::Shielded);
        finding_codes(&interpreter)
    };
    assert!(codes_after_corrupting(&|bad| bad.live_time_us = 0).contains(&FindingCode::LiveTimeMissing));
    let codes_with_calibration = |calibration: Vec<f64>| {
        codes_after_corrupting(&move |bad| {
            if let Some(spectrum) = &mut bad.spectrum {
                spectrum.calibration_kev.clone_from(&calibration);
            }
        })
    };
    for calibration in [vec![], vec![0.0, f64::NAN], vec![0.0, -3.0], vec![0.0, 3.0, -0.01]] {
        assert!(codes_with_calibration(calibration).contains(&FindingCode::CalibrationOdd));
    }
}

#[test]
fn pass_without_spectra_is_inconclusive() {
    let mut counts_only = sample(&mut TestRng(90), 1.0, &[&ambient_spectrum(BACKGROUND_CPS)], None);
    counts_only.detectors[0].spectrum = None;
    let mut interpreter = SpectralInterpreter::new(Some(background()), None, 4);
    interpreter.push(&counts_only);
    let result = {
        interpreter.finish();
        interpreter.interpretation()
    };
    assert_eq!(
        (result.weights, result.ability),
        (Weights::ZERO, DetectionCapability::Shielded)
    );
    assert!(finding_codes(&interpreter).contains(&FindingCode::SpectrumMissing));
}

#[test]
fn templates_are_normalised_and_peak_at_line_energy() {
    for detector in Detector::ALL {
        let templates = templates_of(&detector);
        for template in &templates.templates {
            assert!(template.shape.iter().all(|share| share.is_finite() && *share >= 0.0));
            assert!((template.shape.iter().sum::<f64>() - 1.0).abs() < 1e-9);
        }
        let caesium = templates
            .templates
            .iter()
            .find(|template| template.nuclide.name == "Cs137")
            .unwrap();
        let peak = templates.grid.bin_of(661.7).unwrap();
        let share_in = |bin: usize| caesium.shape[bin];
        let valley = templates.grid.bin_of(560.0).unwrap();
        assert!(share_in(peak) > 4.0 * share_in(valley) && share_in(peak) > share_in(peak + 8));
        let bin_above_peak = templates.grid.bin_of(900.0).unwrap();
        assert!(caesium.shape[bin_above_peak..].iter().sum::<f64>() < 1e-6);
    }
}

#[test]
fn recorded_pass_yields_occupancy_background_and_per_second_evidence() {
    let Some(bytes) = test_data::load("n42/passthrough.n42") else {
        return;
    };
    let record = n42::read(&bytes).unwrap();
    let samples: Vec<RadiationSample> = record
        .samples_of_class(SampleClass::Foreground)
        .cloned()
        .map(RadiationSample::from)
        .collect();
    assert_eq!(samples.len(), 133);
    let mut interpreter = SpectralInterpreter::new(None, None, 33);
    let mut steps = Vec::new();
    for (index, sample) in samples.iter().enumerate() {
        let seconds = interpreter.seconds();
        let progress = interpreter.push(sample);
        if interpreter.seconds() > seconds {
            steps.push(Step {
                sample: SampleNo(index as u32 + 1),
                ability: progress.ability,
                weights: progress.weights,
            });
        }
    }
    assert_eq!(interpreter.finish().ability, DetectionCapability::Degraded);
    assert!((30..=STEPS_MAX).contains(&steps.len()), "{}", steps.len());
    assert!(interpreter.background().unwrap().cps() > 50.0);
    let occupancy = interpreter.occupancy().unwrap();
    assert!(
        occupancy.first < occupancy.last && (occupancy.first..=occupancy.last).contains(&22),
        "{occupancy:?}"
    );
    let explanation = interpreter.explanation().unwrap();
    // The Co-60 lines at 1173 and 1332 keV are prominent in the recorded spectra.
    assert!(
        explanation.identifies("Co60") && explanation.class == NuclideClass::Industrial,
        "{explanation:?}"
    );
    assert!(steps.is_sorted_by(|a, b| a.sample < b.sample));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn arbitrary_samples_never_panic_and_weights_stay_within_the_cap(
        times in prop::collection::vec((any::<u64>(), any::<u64>()), 1..6),
        calibration in prop::collection::vec(prop_oneof![prop::num::f64::ANY, -10.0..10.0], 0..4),
        counts in prop::collection::vec(prop_oneof![0_u32..50, any::<u32>()], 0..300),
        measured in any::<bool>(),
    ) {
        let measured_background = measured.then(background);
        let mut interpreter = SpectralInterpreter::new(measured_background, None, 4);
        let spectrum = Spectrum { calibration_kev: calibration, counts };
        for (real, live) in times {
            let detector = DetectorCounts {
                name: "G".to_owned(),
                kind: RadiationKind::Gamma,
                live_time_us: live % 3_000_000,
                counts: 0,
                spectrum: Some(spectrum.clone()),
windows: Vec::new(),
description: Default::default(),
};
            let sample = RadiationSample { real_time_us: real % 3_000_000, detectors: vec![detector] };
            let weight = nuclear_weight(&interpreter.push(&sample));
            prop_assert!(weight.abs() <= WEIGHT_CAP);
        }
        prop_assert!(nuclear_weight(&interpreter.finish()).abs() <= WEIGHT_CAP);
        prop_assert!(interpreter.findings().len() < 40);
    }
}
