//! Tests the portal interpreter on third-party measured and simulated gamma spectra. The files are external test data,
//! and a test skips with a message if its file is missing.

use std::path::PathBuf;

use portcullis_detectors::Interpretation;
use portcullis_detectors::n42::{self, SampleClass};
use portcullis_detectors::radiation::PortalInterpreter;
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{DetectorCounts, DetectorDescription, RadiationSample};

const PORTAL_NAI: &str = "NaI_2x4x16-NaI";
const LABR3: &str = "LaBr3_RadSeeker-CL-LaBr";
const CZT: &str = "CZT_CZT_H3D_M400";
const HPGE: &str = "HPGe_Detective-EX";
/// The weight of evidence from which the shipped policy holds a container for inspection, in milli-decibans.
const HOLD_THRESHOLD: i32 = 5_700;
/// Minimum weight of an unexplained alarm.
const UNEXPLAINED_WEIGHT: i32 = 13_000;

/// A pass with its background.
struct Pass {
    background: Vec<RadiationSample>,
    samples: Vec<RadiationSample>,
}

impl Pass {
    /// Loads the samples and background from one file.
    fn load(path: &str) -> Option<Self> {
        let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
        let Some(bytes) = root.and_then(|root| std::fs::read(root.join(path)).ok()) else {
            portcullis_test_support::Missing::OutsideData.skip(path);
            return None;
        };
        let record = n42::read(&bytes).unwrap();
        let of_class = |class| record.samples_of_class(class).cloned().map(RadiationSample::from);
        Some(Self {
            background: of_class(SampleClass::Background).collect(),
            samples: of_class(SampleClass::Foreground)
                .chain(of_class(SampleClass::Unspecified))
                .collect(),
        })
    }

    /// Loads a pass, using all samples of a second file as its background.
    fn load_with_background(path: &str, background: &str) -> Option<Self> {
        let other = Self::load(background)?;
        Some(Self {
            background: [other.background, other.samples].concat(),
            ..Self::load(path)?
        })
    }

    fn load_recording(detector: &str, name: &str) -> Option<Self> {
        Self::load_with_background(
            &format!("recorded/{detector}/{name}.n42"),
            &format!("recorded/{detector}/background.n42"),
        )
    }

    fn interpret(&self) -> Interpretation {
        let mut portal = PortalInterpreter::new(&self.samples[0], &self.background, &Manifest::default());
        for sample in &self.samples {
            let interim = portal.push(sample);
            assert!(finding(&interim, FindingCode::NuclideFound).is_none(), "{interim:?}");
            assert!(
                finding(&interim, FindingCode::GammaUnexplained).is_none(),
                "{interim:?}"
            );
        }
        portal.finish()
    }
}

fn detectors(samples: &mut [RadiationSample]) -> impl Iterator<Item = &mut DetectorCounts> {
    samples.iter_mut().flat_map(|sample| &mut sample.detectors)
}

fn apply_gain_drift(samples: &mut [RadiationSample], gain: f64) {
    let spectra = detectors(samples).filter_map(|detector| detector.spectrum.as_mut());
    spectra
        .flat_map(|spectrum| &mut spectrum.calibration_kev)
        .for_each(|term| *term *= gain);
}

fn finding(result: &Interpretation, code: FindingCode) -> Option<&Finding> {
    result.findings.iter().find(|finding| finding.code == code)
}

/// Returns the nuclides shown to the officer.
fn nuclide_names(result: &Interpretation) -> Vec<&str> {
    let entries = finding(result, FindingCode::NuclideFound).map(|finding| finding.detail.split(", "));
    entries
        .into_iter()
        .flatten()
        .filter_map(|part| part.split(' ').next())
        .collect()
}

fn nuclear_weight(result: &Interpretation) -> i32 {
    result.weights.for_family(ThreatFamily::Nuclear)
}

fn assert_held_for(result: &Interpretation, nuclide: &str) {
    assert!(nuclide_names(result).contains(&nuclide), "{nuclide}: {result:?}");
    assert!(finding(result, FindingCode::GammaUnexplained).is_some(), "{result:?}");
    assert!(nuclear_weight(result) >= UNEXPLAINED_WEIGHT, "{result:?}");
}

#[test]
fn identifies_nuclides_in_measured_files() {
    let passes = [
        (Pass::load("n42/passthrough.n42"), "Co60"),
        (Pass::load("n42/U235_Unshielded_6000.n42"), "U235"),
        (
            Pass::load_with_background("n42/ba133_source_640s_20100317.n42", "n42/background_20100317.n42"),
            "Ba133",
        ),
    ];
    for (pass, nuclide) in passes {
        let Some(result) = pass.map(|pass| pass.interpret()) else {
            continue;
        };
        assert_held_for(&result, nuclide);
        assert_eq!(nuclide_names(&result), [nuclide]);
    }
}

#[test]
fn a_source_is_found_in_one_spectrum_without_a_background() {
    let Some(pass) = Pass::load("faults-0.2/20-one-spectrum.n42") else {
        return;
    };
    let result = pass.interpret();
    assert_held_for(&result, "Am241");
    assert!(finding(&result, FindingCode::BackgroundMissing).is_some());
    assert_eq!(result.ability, DetectionCapability::Degraded);
}

#[test]
fn quiet_pass_without_background_gives_no_evidence() {
    for detector in [PORTAL_NAI, LABR3, CZT, HPGE] {
        let Some(pass) = Pass::load(&format!("recorded/{detector}/quiet-0.n42")) else {
            continue;
        };
        let result = pass.interpret();
        assert_eq!(
            (nuclear_weight(&result), result.ability),
            (0, DetectionCapability::Degraded),
            "{detector}: {result:?}"
        );
    }
}

#[test]
fn distinguishes_low_enriched_uranium_from_gallium() {
    for seconds in [5, 60] {
        let Some(uranium) = Pass::load_recording(PORTAL_NAI, &format!("U235_Unshielded_0300-{seconds}s")) else {
            return;
        };
        assert_held_for(&uranium.interpret(), "U235");
        let gallium = Pass::load_recording(PORTAL_NAI, &format!("Ga67_Unshielded-{seconds}s"))
            .unwrap()
            .interpret();
        assert_eq!(nuclide_names(&gallium), ["Ga67"]);
        assert!(nuclear_weight(&gallium) < HOLD_THRESHOLD);
    }
}

#[test]
fn long_measurement_of_medical_source_causes_no_false_positive() {
    for detector in [PORTAL_NAI, LABR3, CZT, HPGE] {
        for (name, nuclide) in [
            ("Lu177_Unshielded", "Lu177"),
            ("I131_Phantom", "I131"),
            ("Tl201_Shielded", "Tl201"),
        ] {
            let Some(pass) = Pass::load_recording(detector, &format!("{name}-60s")) else {
                return;
            };
            let result = pass.interpret();
            assert_eq!(nuclide_names(&result), [nuclide], "{detector}");
            assert!(nuclear_weight(&result) <= 0, "{detector}: {result:?}");
        }
    }
}

#[test]
fn neptunium_plutonium_and_source_with_pile_up_are_held() {
    for (name, nuclide) in [
        ("Np237_Shielded", "Np237"),
        ("Pu238_Unshielded", "Pu238"),
        ("Co60_Shielded", "Co60"),
    ] {
        let Some(pass) = Pass::load_recording(HPGE, &format!("{name}-5s")) else {
            return;
        };
        assert_held_for(&pass.interpret(), nuclide);
    }
}

#[test]
fn severe_pile_up_is_not_mistaken_for_natural_radioactivity() {
    let Some(pass) = Pass::load_recording(PORTAL_NAI, "Co60_Shielded-5s") else {
        return;
    };
    let result = pass.interpret();
    assert!(finding(&result, FindingCode::GammaUnexplained).is_some(), "{result:?}");
}

#[test]
fn gain_drift_is_reported_without_alarm() {
    for (number, gain) in [0.95, 0.97, 1.03, 1.05].into_iter().enumerate() {
        let Some(mut pass) = Pass::load_recording(PORTAL_NAI, &format!("quiet-{number}")) else {
            return;
        };
        pass.samples.extend(
            Pass::load_recording(PORTAL_NAI, &format!("quiet-1{number}"))
                .unwrap()
                .samples,
        );
        apply_gain_drift(&mut pass.samples, gain);
        let result = pass.interpret();
        assert!(
            nuclear_weight(&result) < 0 && finding(&result, FindingCode::GammaAlarm).is_none(),
            "{gain}: {result:?}"
        );
        assert!(
            finding(&result, FindingCode::GainCorrected).is_some(),
            "{gain}: {result:?}"
        );
    }
}

#[test]
fn correct_nuclide_ranks_first_despite_gain_drift() {
    for detector in [PORTAL_NAI, CZT, HPGE] {
        for background_drifts in [false, true] {
            let Some(mut pass) = Pass::load_recording(detector, "Ba133_Unshielded-5s") else {
                return;
            };
            apply_gain_drift(&mut pass.samples, 1.03);
            if background_drifts {
                apply_gain_drift(&mut pass.background, 1.03);
            }
            let result = pass.interpret();
            assert_eq!(
                nuclide_names(&result).first(),
                Some(&"Ba133"),
                "{detector}, {background_drifts}"
            );
        }
    }
}

#[test]
fn missing_detector_type_is_inferred_from_peak_width() {
    for (detector, kind) in [(PORTAL_NAI, "NaI"), (HPGE, "HPGe")] {
        let Some(mut pass) = Pass::load_recording(detector, "Eu152_Unshielded-5s") else {
            return;
        };
        assert!(finding(&pass.interpret(), FindingCode::DetectorAssumed).is_none());
        detectors(&mut pass.samples).for_each(|detector| detector.description = DetectorDescription::default());
        let result = pass.interpret();
        assert!(
            finding(&result, FindingCode::DetectorAssumed)
                .unwrap()
                .detail
                .contains(kind),
            "{result:?}"
        );
        assert_eq!(nuclide_names(&result), ["Eu152"]);
    }
}

#[test]
fn pure_continuum_is_held_with_no_nuclide_identified() {
    let Some(pass) = Pass::load("faults-0.4/68-beta-source.n42") else {
        return;
    };
    let result = pass.interpret();
    assert!(finding(&result, FindingCode::GammaUnexplained).is_some(), "{result:?}");
    assert!(
        nuclear_weight(&result) >= UNEXPLAINED_WEIGHT && nuclide_names(&result).is_empty(),
        "{result:?}"
    );
}

#[test]
fn harmless_nuclides_do_not_mask_beta_source() {
    for (detector, name) in [
        (PORTAL_NAI, "K40_Unshielded-5s"),
        (PORTAL_NAI, "Tc99m_Phantom-5s"),
        (HPGE, "Ra226_Shielded-5s"),
    ] {
        let (Some(mut pass), Some(mut beta)) = (
            Pass::load_recording(detector, name),
            Pass::load_recording(detector, "Sr90_Unshielded-5s"),
        ) else {
            return;
        };
        assert!(nuclear_weight(&pass.interpret()) < HOLD_THRESHOLD, "{name}");
        for (target, added) in detectors(&mut pass.samples).zip(detectors(&mut beta.samples)) {
            target.counts += added.counts;
            let channels = target.spectrum.as_mut().unwrap().counts.iter_mut();
            channels
                .zip(&added.spectrum.as_ref().unwrap().counts)
                .for_each(|(target, added)| *target += added);
        }
        // The summed spectrum contains the background twice, so double the background rate by halving its measurement
        // time.
        pass.background.iter_mut().for_each(|sample| sample.real_time_us /= 2);
        detectors(&mut pass.background).for_each(|detector| detector.live_time_us /= 2);
        assert!(nuclear_weight(&pass.interpret()) >= UNEXPLAINED_WEIGHT, "{name}");
    }
}
