use portcullis_domain::reading::{Calibrant, CalibratedIon};
use proptest::prelude::*;

use super::*;

const STEP_NS: u32 = 20_000;
const EXPECTED_NS: u64 = 12_000_000;

/// Builds a spectrum with `peaks` (reduced mobility, height) over a falling baseline. `drift_time_scale` scales all
/// drift times.
fn spectrum(calibrant: (&str, f64), peaks: &[(f64, f64)], drift_time_scale: f64) -> DriftSpectrum {
    let drift_constant = calibrant.1 * EXPECTED_NS as f64 * drift_time_scale;
    let mut intensities = Vec::new();
    for point in 0..1_500_u32 {
        let time = f64::from(point * STEP_NS);
        let mut value = 200.0 + 300.0 * (-time / 5e6).exp();
        for (mobility, height) in peaks.iter().chain([&(calibrant.1, 4_000.0)]) {
            let centre = drift_constant / mobility;
            let sigma = centre / 40.0 / 2.354_82;
            value += height * (-0.5 * ((time - centre) / sigma).powi(2)).exp();
        }
        // Add a little deterministic noise.
        value += f64::from(point * 7_919 % 13) - 6.0;
        intensities.push(value.round() as u32);
    }
    DriftSpectrum {
        start_ns: 0,
        step_ns: STEP_NS,
        intensities,
        full_scale: None,
        calibration: Vec::new(),
        calibrant: Some(Calibrant {
            name: calibrant.0.to_owned(),
            reduced_mobility: (calibrant.1 * 1e4).round() as u32,
            expected_ns: EXPECTED_NS,
        }),
    }
}

fn calibrated_ion(substance: &str, mobility: f64) -> CalibratedIon {
    CalibratedIon {
        substance: substance.to_owned(),
        reduced_mobility: (mobility * 1e4).round() as u32,
    }
}

fn analysis(purpose: SwabPurpose, polarity: Polarity, peaks: &[(f64, f64)], drift_time_scale: f64) -> IonMobility {
    let calibrant = match polarity {
        Polarity::Positive => ("nicotinamide", 1.860),
        Polarity::Negative => ("4-nitrobenzonitrile", 1.652),
    };
    let ions = PUBLISHED_IONS.into_iter().filter(|ion| ion.polarity == polarity);
    let calibration = ions
        .map(|ion| calibrated_ion(&ion.substance, ion.reduced_mobility))
        .collect();
    IonMobility {
        swab: "swab-1".to_owned(),
        purpose,
        polarity,
        spectrum: Some(DriftSpectrum {
            calibration,
            ..spectrum(calibrant, peaks, drift_time_scale)
        }),
        alarms: Vec::new(),
    }
}

fn interpret(analyses: &[IonMobility]) -> Interpretation {
    let mut interpreter = TraceInterpreter::new();
    analyses.iter().for_each(|analysis| interpreter.push(analysis));
    interpreter.interpret()
}

/// Returns a blank (clean swab) and a sample analysis for each polarity.
fn swabs(positive: &[(f64, f64)], negative: &[(f64, f64)], drift_time_scale: f64) -> Vec<IonMobility> {
    use SwabPurpose::{Blank, Sample};
    vec![
        analysis(Blank, Polarity::Positive, &[], drift_time_scale),
        analysis(Blank, Polarity::Negative, &[], drift_time_scale),
        analysis(Sample, Polarity::Positive, positive, drift_time_scale),
        analysis(Sample, Polarity::Negative, negative, drift_time_scale),
    ]
}

fn codes(result: &Interpretation) -> Vec<FindingCode> {
    result.findings.iter().map(|finding| finding.code).collect()
}

#[test]
fn identifies_each_substance_and_raises_its_family_weight() {
    for ion in PUBLISHED_IONS {
        let peaks = [(ion.reduced_mobility, 600.0)];
        let result = match ion.polarity {
            Polarity::Positive => interpret(&swabs(&peaks, &[], 1.0)),
            Polarity::Negative => interpret(&swabs(&[], &peaks, 1.0)),
        };
        assert_eq!(result.ability, DetectionCapability::Clear, "{ion:?} {result:?}");
        assert_eq!(codes(&result), [FindingCode::SubstanceFound], "{ion:?} {result:?}");
        assert_eq!(result.findings[0].field, ion.substance);
        for family in ThreatFamily::ALL {
            let weight = result.weights.for_family(family);
            if family == ion.family {
                assert!((12_000..25_000).contains(&weight), "{ion:?} {result:?}");
            } else {
                assert!(weight <= 0, "{ion:?} {result:?}");
            }
        }
    }
}

#[test]
fn clean_swabs_are_weak_negative_evidence() {
    let result = interpret(&swabs(&[], &[], 1.0));
    assert_eq!((result.ability, codes(&result)), (DetectionCapability::Clear, vec![]));
    for family in [ThreatFamily::Narcotics, ThreatFamily::Explosives] {
        assert!(
            (-4_000..-1_000).contains(&result.weights.for_family(family)),
            "{result:?}"
        );
    }
}

#[test]
fn calibrant_compensates_for_scaled_drift_times() {
    for drift_time_scale in [0.96, 0.985, 1.03, 1.05] {
        let result = interpret(&swabs(&[(1.161, 600.0)], &[], drift_time_scale));
        assert_eq!(
            codes(&result),
            [FindingCode::SubstanceFound],
            "{drift_time_scale}: {result:?}"
        );
        assert!(result.weights.for_family(ThreatFamily::Narcotics) > 12_000);
    }
}

#[test]
fn peak_two_percent_off_does_not_match() {
    let result = interpret(&swabs(&[(1.161 * 1.02, 600.0)], &[], 1.0));
    assert_eq!(codes(&result), []);
}

#[test]
fn contaminated_blank_suppresses_matching_peak() {
    let mut analyses = swabs(&[(1.161, 600.0)], &[], 1.0);
    analyses[0] = analysis(SwabPurpose::Blank, Polarity::Positive, &[(1.161, 500.0)], 1.0);
    let result = interpret(&analyses);
    assert_eq!(codes(&result), [FindingCode::BlankContaminated]);
    assert_eq!(
        result.weights.for_family(ThreatFamily::Narcotics),
        0,
        "cocaine may be present, so the absence of heroin must not lower the weight"
    );
    assert_eq!(result.ability, DetectionCapability::Degraded);
    assert!(result.weights.for_family(ThreatFamily::Narcotics) <= 0, "{result:?}");
    // A peak ten times higher than the blank's is not carry-over.
    analyses[2] = analysis(SwabPurpose::Sample, Polarity::Positive, &[(1.161, 5_000.0)], 1.0);
    assert!(interpret(&analyses).weights.for_family(ThreatFamily::Narcotics) > 12_000);
    // A later clean blank supersedes the contaminated one.
    analyses[2] = analysis(SwabPurpose::Sample, Polarity::Positive, &[(1.161, 600.0)], 1.0);
    analyses.insert(1, analysis(SwabPurpose::Blank, Polarity::Positive, &[], 1.0));
    assert!(interpret(&analyses).weights.for_family(ThreatFamily::Narcotics) > 12_000);
}

#[test]
fn contaminated_blank_still_applies_after_recalibration() {
    let mut analyses = swabs(&[(1.161, 600.0)], &[], 1.0);
    analyses[0] = analysis(SwabPurpose::Blank, Polarity::Positive, &[(1.161, 500.0)], 1.0);
    analyses[0].spectrum.as_mut().unwrap().calibration = vec![calibrated_ion("Cocaine-1", 1.162)];
    assert_eq!(codes(&interpret(&analyses)), [FindingCode::BlankContaminated]);
}

#[test]
fn missing_blank_reduces_peak_weight() {
    let analyses = swabs(&[(1.161, 600.0)], &[], 1.0);
    let result = interpret(&analyses[1..]);
    assert!(codes(&result).contains(&FindingCode::BlankMissing));
    assert_eq!(result.ability, DetectionCapability::Degraded);
    let weight = |result: &Interpretation| result.weights.for_family(ThreatFamily::Narcotics);
    assert!(0 < weight(&result) && weight(&result) < weight(&interpret(&analyses)));
}

#[test]
fn missing_calibrant_is_inconclusive() {
    for fault in [0, 1, 2] {
        let mut analyses = swabs(&[(1.161, 600.0)], &[(1.389, 600.0)], 1.0);
        for analysis in &mut analyses {
            let spectrum = analysis.spectrum.as_mut().unwrap();
            match fault {
                0 => spectrum.calibrant = None,
                1 => spectrum.calibrant.as_mut().unwrap().expected_ns = 29_000_000,
                _ => spectrum.intensities.fill(300),
            }
        }
        let result = interpret(&analyses);
        // `Shielded` means inconclusive.
        assert_eq!(result.ability, DetectionCapability::Shielded, "{fault}");
        assert_eq!(result.weights, Weights::ZERO);
        assert!(codes(&result).contains(&FindingCode::CalibrantMissing));
    }
}

#[test]
fn saturated_peak_is_scored_and_reported() {
    let mut analyses = swabs(&[(1.161, 6_000.0)], &[], 1.0);
    let spectrum = analyses[2].spectrum.as_mut().unwrap();
    spectrum.full_scale = Some(5_000);
    for point in &mut spectrum.intensities {
        *point = (*point).min(5_000);
    }
    let result = interpret(&analyses);
    assert!(codes(&result).contains(&FindingCode::SpectrumSaturated), "{result:?}");
    assert_eq!(result.ability, DetectionCapability::Degraded);
    assert!(result.weights.for_family(ThreatFamily::Narcotics) > 8_000, "{result:?}");
}

#[test]
fn single_polarity_gives_no_evidence_on_other_family() {
    let analyses = swabs(&[], &[], 1.0);
    let result = interpret(&[analyses[0].clone(), analyses[2].clone()]);
    assert_eq!(result.ability, DetectionCapability::Degraded);
    assert_eq!(result.weights.for_family(ThreatFamily::Explosives), 0);
    assert!(result.weights.for_family(ThreatFamily::Narcotics) < 0);
}

#[test]
fn missing_polarity_is_reported_only_after_finish() {
    let run_to_finish = |analyses: &[IonMobility]| {
        let mut interpreter = TraceInterpreter::new();
        for analysis in analyses {
            interpreter.push(analysis);
            assert!(!codes(&interpreter.interpret()).contains(&FindingCode::ElementMissing));
        }
        interpreter.finish();
        interpreter.interpret()
    };
    let analyses = swabs(&[], &[], 1.0);
    assert_eq!(codes(&run_to_finish(&analyses)), []);
    let positive_only = run_to_finish(&[analyses[0].clone(), analyses[2].clone()]);
    assert_eq!(codes(&positive_only), [FindingCode::ElementMissing]);
    assert_eq!(
        positive_only.findings[0].detail,
        "positive ions only: explosives were not tested for"
    );
    // A polarity with an unusable spectrum is reported as unusable, not as missing.
    let mut uncalibrated = analyses;
    uncalibrated[3].spectrum.as_mut().unwrap().calibrant = None;
    let partly_usable = run_to_finish(&uncalibrated);
    assert_eq!(codes(&partly_usable), [FindingCode::CalibrantMissing]);
    assert_eq!(partly_usable.ability, DetectionCapability::Degraded);
}

#[test]
fn alarm_weight_follows_reported_error_rates() {
    let interpret_alarm = |true_alarm_ppm, false_alarm_ppm| {
        let mut alarm_only = swabs(&[], &[], 1.0).remove(2);
        alarm_only.spectrum = None;
        alarm_only.alarms = vec![TraceAlarm {
            substance: "RDX".to_owned(),
            channel: "RDX-Cl".to_owned(),
            true_alarm_ppm,
            false_alarm_ppm,
        }];
        interpret(&[alarm_only])
    };
    let weight = |result: &Interpretation| result.weights.for_family(ThreatFamily::Explosives);
    let good = interpret_alarm(Some(950_000), Some(1_000));
    let default_rates = interpret_alarm(None, None);
    let poor = interpret_alarm(Some(500_000), Some(400_000));
    assert_eq!(good.ability, DetectionCapability::Degraded);
    assert_eq!(codes(&good), [FindingCode::TraceAlarm]);
    assert!(
        weight(&good) > weight(&default_rates) && weight(&default_rates) > weight(&poor),
        "{good:?} {default_rates:?} {poor:?}"
    );
    // (0.5 x 0.95 + 0.5 x 0.001) / (0.005 x 0.95 + 0.995 x 0.001) = 82.8, 19.2 decibans.
    assert!((weight(&good) - 19_180).abs() < 20, "{good:?}");
    assert_eq!(weight(&interpret_alarm(Some(0), Some(1_000_000))), 0);
}

#[test]
fn alarm_on_blank_is_reported_as_contamination() {
    let mut analyses = swabs(&[], &[], 1.0);
    analyses[0].alarms = vec![TraceAlarm {
        substance: "cocaine".to_owned(),
        channel: String::new(),
        true_alarm_ppm: None,
        false_alarm_ppm: None,
    }];
    let result = interpret(&analyses);
    assert_eq!(codes(&result), [FindingCode::BlankContaminated]);
    assert!(result.weights.for_family(ThreatFamily::Narcotics) < 0);
}

#[test]
fn analyses_beyond_the_limit_are_ignored() {
    let mut interpreter = TraceInterpreter::new();
    let cocaine_swab = swabs(&[(1.161, 600.0)], &[], 1.0).remove(2);
    let without_spectrum = IonMobility {
        spectrum: None,
        ..cocaine_swab.clone()
    };
    (0..ANALYSES_MAX).for_each(|_| interpreter.push(&without_spectrum));
    interpreter.push(&cocaine_swab);
    assert_eq!(interpreter.interpret().weights, Weights::ZERO);
}

#[test]
fn identification_and_full_weight_require_device_calibration() {
    let run = |calibration: &[CalibratedIon], mobility: f64| {
        let mut analyses = swabs(&[(mobility, 600.0)], &[], 1.0);
        analyses[2].spectrum.as_mut().unwrap().calibration = calibration.to_vec();
        let result = interpret(&analyses);
        (codes(&result), result.weights.for_family(ThreatFamily::Narcotics))
    };
    let device_ions = [calibrated_ion("Cocaine-1", 1.175), calibrated_ion("MDMA", 1.47)];
    for mobility in [1.175, 1.47] {
        let (codes, weight) = run(&device_ions, mobility);
        assert!(
            codes == [FindingCode::SubstanceFound] && weight > 12_000,
            "{codes:?} {weight}"
        );
    }
    assert_eq!(run(&device_ions, 1.161).0, []);
    for mobility in [1.161, 1.175] {
        let (codes, weight) = run(&[], mobility);
        assert_eq!(codes, [FindingCode::TraceUncalibrated; 2]);
        assert!((1_000..3_000).contains(&weight), "{weight}");
    }
}

/// 530 smoothed spectra of a harmless sample. The instrument's own reactant ion serves as the calibrant (the reference
/// of known mobility).
fn measured_spectra() -> Option<Vec<DriftSpectrum>> {
    let (packed, mut bytes) = (crate::test_data::load("ims/small.mea.gz")?, Vec::new());
    std::io::copy(&mut flate2::read::GzDecoder::new(packed.as_slice()), &mut bytes).unwrap();
    let rows = bytes.splitn(2, |byte| *byte == 0).last().unwrap().chunks(2 * 1_670);
    let point = |pair: &[u8]| u32::from(i16::from_le_bytes([pair[0], pair[1]]).abs_diff(i16::MIN));
    Some(Vec::from_iter(rows.map(|row| DriftSpectrum {
        start_ns: 0,
        step_ns: 6_667,
        intensities: row.chunks(2).map(point).collect(),
        full_scale: None,
        calibrant: Some(Calibrant {
            name: "reactant ion".to_owned(),
            reduced_mobility: 20_600,
            expected_ns: 7_740_000,
        }),
        calibration: Vec::new(),
    })))
}

#[test]
fn measured_spectra_give_no_false_peaks_or_detections() {
    let Some(spectra) = measured_spectra() else { return };
    let (mut false_peaks, mut with_real_peak) = (Vec::new(), 0);
    assert_eq!(spectra.len(), 530);
    for spectrum in spectra {
        let scaled = ScaledSpectrum::new(&spectrum).unwrap();
        let peaks_near = |ms: f64| scaled.peaks(2.06 * 7.74 / ms, MIN_PEAK_SNR).unwrap();
        // Overlapping windows from 3 to 6.5 ms.
        false_peaks.extend((0..=12).flat_map(|step| peaks_near(3.1 * 1.06_f64.powi(step))));
        // The sample has a real ion at 9.83 ms, which only appears in the spectra taken while its compound reaches the
        // detector.
        if spectrum.intensities[1_475] > spectrum.intensities[1_440] + 100 {
            with_real_peak += 1;
            assert_ne!(peaks_near(9.83), []);
        }
        let result = interpret(&[IonMobility {
            spectrum: Some(spectrum),
            ..analysis(SwabPurpose::Sample, Polarity::Positive, &[], 1.0)
        }]);
        assert!(!codes(&result).contains(&FindingCode::SubstanceFound), "{result:?}");
        assert!(result.weights.for_family(ThreatFamily::Narcotics) < 3_000, "{result:?}");
    }
    assert_eq!(false_peaks, []);
    assert!(with_real_peak > 100, "{with_real_peak}");
}

proptest! {
    #[test]
    fn arbitrary_spectra_never_panic_or_exceed_weight_cap(
        intensities in prop::collection::vec(prop_oneof![Just(0_u32), Just(u32::MAX), any::<u32>(), 0_u32..500], 0..400),
        start_ns in prop_oneof![Just(0_u64), any::<u64>(), 0_u64..20_000_000],
        step_ns in prop_oneof![Just(0_u32), any::<u32>(), 10_000_u32..100_000],
        full_scale in any::<Option<u32>>(),
        mobility in prop_oneof![any::<u32>(), 8_000_u32..25_000],
        expected_ns in prop_oneof![any::<u64>(), 1_000_000_u64..30_000_000],
        calibrated in any::<bool>(),
        positive in any::<bool>(),
    ) {
        let calibrant = Calibrant { name: "x".to_owned(), reduced_mobility: mobility, expected_ns };
        let spectrum = DriftSpectrum {
            calibration: Vec::new(),
            start_ns, step_ns, intensities, full_scale, calibrant: calibrated.then_some(calibrant),
        };
        let analysis = IonMobility {
            swab: String::new(),
            purpose: SwabPurpose::Sample,
            polarity: if positive { Polarity::Positive } else { Polarity::Negative },
            spectrum: Some(spectrum),
            alarms: Vec::new(),
        };
        let result = interpret(&[analysis]);
        prop_assert!(result.weights.0.iter().all(|weight| weight.abs() <= WEIGHT_CAP));
        prop_assert!(result.ability != DetectionCapability::Clear);
        if result.ability == DetectionCapability::Shielded {
            prop_assert_eq!(result.weights, Weights::ZERO);
        }
    }

    #[test]
    fn noise_alone_identifies_no_substance(seed in any::<u64>()) {
        let mut state = seed | 1;
        let mut analyses = swabs(&[], &[], 1.0);
        for analysis in &mut analyses {
            for point in &mut analysis.spectrum.as_mut().unwrap().intensities {
                // The sum of four uniform values (xorshift, Marsaglia 2003) is approximately normal.
                let mut sum = 0;
                for _ in 0..4 {
                    state ^= state << 13;
                    state ^= state >> 7;
                    state ^= state << 17;
                    sum += (state >> 40) % 16;
                }
                *point += sum as u32;
            }
        }
        let result = interpret(&analyses);
        prop_assert!(!codes(&result).contains(&FindingCode::SubstanceFound), "{:?}", result);
    }
}
