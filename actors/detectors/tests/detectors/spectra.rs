//! Tests the portal interpreter on third-party measured and simulated gamma spectra. The files are external test data,
//! and a test skips with a message if its file is missing.

use std::path::PathBuf;

use portcullis_detectors::Interpretation;
use portcullis_detectors::n42::{self, SampleClass};
use portcullis_detectors::radiation::PortalInterpreter;
use portcullis_domain::evidence::{Ability, ThreatFamily};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{DetectorCounts, DetectorDescription, RadiationSample};

const PORTAL_NAI: &str = "NaI_2x4x16-NaI";
const LABR3: &str = "LaBr3_RadSeeker-CL-LaBr";
const CZT: &str = "CZT_CZT_H3D_M400";
const HPGE: &str = "HPGe_Detective-EX";
/// The shipped policy's hold threshold, in milli-decibans.
const HELD: i32 = 5_700;
/// Minimum weight of an unexplained alarm.
const UNEXPLAINED: i32 = 13_000;

/// A pass with its background.
struct Pass {
    background: Vec<RadiationSample>,
    samples: Vec<RadiationSample>,
}

impl Pass {
    /// Loads the samples and background from one file.
    fn of(path: &str) -> Option<Self> {
        let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
        let Some(bytes) = root.and_then(|root| std::fs::read(root.join(path)).ok()) else {
            portcullis_test_support::Missing::OutsideData.skip(path);
            return None;
        };
        let record = n42::read(&bytes).unwrap();
        let of_class = |class| record.of_class(class).cloned().map(RadiationSample::from);
        Some(Self {
            background: of_class(SampleClass::Background).collect(),
            samples: of_class(SampleClass::Foreground)
                .chain(of_class(SampleClass::Unspecified))
                .collect(),
        })
    }

    /// Loads a pass, using all samples of a second file as its background.
    fn against(path: &str, background: &str) -> Option<Self> {
        let other = Self::of(background)?;
        Some(Self {
            background: [other.background, other.samples].concat(),
            ..Self::of(path)?
        })
    }

    fn recorded(detector: &str, name: &str) -> Option<Self> {
        Self::against(
            &format!("recorded/{detector}/{name}.n42"),
            &format!("recorded/{detector}/background.n42"),
        )
    }

    fn interpreted(&self) -> Interpretation {
        let mut portal = PortalInterpreter::new(&self.samples[0], &self.background, &Manifest::default());
        for sample in &self.samples {
            let early = portal.push(sample);
            assert!(finding(&early, FindingCode::NuclideFound).is_none(), "{early:?}");
            assert!(finding(&early, FindingCode::GammaUnexplained).is_none(), "{early:?}");
        }
        portal.finish()
    }
}

fn detectors(samples: &mut [RadiationSample]) -> impl Iterator<Item = &mut DetectorCounts> {
    samples.iter_mut().flat_map(|sample| &mut sample.detectors)
}

fn drift(samples: &mut [RadiationSample], gain: f64) {
    let spectra = detectors(samples).filter_map(|detector| detector.spectrum.as_mut());
    spectra
        .flat_map(|spectrum| &mut spectrum.calibration_kev)
        .for_each(|term| *term *= gain);
}

fn finding(found: &Interpretation, code: FindingCode) -> Option<&Finding> {
    found.findings.iter().find(|finding| finding.code == code)
}

/// Returns the nuclides shown to the officer.
fn names(found: &Interpretation) -> Vec<&str> {
    let named = finding(found, FindingCode::NuclideFound).map(|finding| finding.detail.split(", "));
    named
        .into_iter()
        .flatten()
        .filter_map(|part| part.split(' ').next())
        .collect()
}

fn weight(found: &Interpretation) -> i32 {
    found.weights.of(ThreatFamily::Nuclear)
}

fn assert_held_for(found: &Interpretation, nuclide: &str) {
    assert!(names(found).contains(&nuclide), "{nuclide}: {found:?}");
    assert!(finding(found, FindingCode::GammaUnexplained).is_some(), "{found:?}");
    assert!(weight(found) >= UNEXPLAINED, "{found:?}");
}

#[test]
fn measured_files_give_their_nuclides() {
    let passes = [
        (Pass::of("n42/passthrough.n42"), "Co60"),
        (Pass::of("n42/U235_Unshielded_6000.n42"), "U235"),
        (
            Pass::against("n42/ba133_source_640s_20100317.n42", "n42/background_20100317.n42"),
            "Ba133",
        ),
    ];
    for (pass, nuclide) in passes {
        let Some(found) = pass.map(|pass| pass.interpreted()) else {
            continue;
        };
        assert_held_for(&found, nuclide);
        assert_eq!(names(&found), [nuclide]);
    }
}

#[test]
fn a_source_is_found_in_one_spectrum_without_a_background() {
    let Some(pass) = Pass::of("faults-0.2/20-one-spectrum.n42") else {
        return;
    };
    let found = pass.interpreted();
    assert_held_for(&found, "Am241");
    assert!(finding(&found, FindingCode::BackgroundMissing).is_some());
    assert_eq!(found.ability, Ability::Degraded);
}

#[test]
fn without_a_background_a_quiet_pass_speaks_for_nothing() {
    for detector in [PORTAL_NAI, LABR3, CZT, HPGE] {
        let Some(pass) = Pass::of(&format!("recorded/{detector}/quiet-0.n42")) else {
            continue;
        };
        let found = pass.interpreted();
        assert_eq!(
            (weight(&found), found.ability),
            (0, Ability::Degraded),
            "{detector}: {found:?}"
        );
    }
}

#[test]
fn low_enriched_uranium_and_gallium_are_told_apart() {
    for seconds in [5, 60] {
        let Some(uranium) = Pass::recorded(PORTAL_NAI, &format!("U235_Unshielded_0300-{seconds}s")) else {
            return;
        };
        assert_held_for(&uranium.interpreted(), "U235");
        let gallium = Pass::recorded(PORTAL_NAI, &format!("Ga67_Unshielded-{seconds}s"))
            .unwrap()
            .interpreted();
        assert_eq!(names(&gallium), ["Ga67"]);
        assert!(weight(&gallium) < HELD);
    }
}

#[test]
fn a_longer_measurement_of_a_medical_source_adds_neither_nuclides_nor_a_hold() {
    for detector in [PORTAL_NAI, LABR3, CZT, HPGE] {
        for (name, nuclide) in [
            ("Lu177_Unshielded", "Lu177"),
            ("I131_Phantom", "I131"),
            ("Tl201_Shielded", "Tl201"),
        ] {
            let Some(pass) = Pass::recorded(detector, &format!("{name}-60s")) else {
                return;
            };
            let found = pass.interpreted();
            assert_eq!(names(&found), [nuclide], "{detector}");
            assert!(weight(&found) <= 0, "{detector}: {found:?}");
        }
    }
}

#[test]
fn neptunium_plutonium_and_a_source_that_piles_up_are_held() {
    for (name, nuclide) in [
        ("Np237_Shielded", "Np237"),
        ("Pu238_Unshielded", "Pu238"),
        ("Co60_Shielded", "Co60"),
    ] {
        let Some(pass) = Pass::recorded(HPGE, &format!("{name}-5s")) else {
            return;
        };
        assert_held_for(&pass.interpreted(), nuclide);
    }
}

#[test]
fn a_source_that_piles_up_beyond_recognition_is_not_taken_for_natural_goods() {
    let Some(pass) = Pass::recorded(PORTAL_NAI, "Co60_Shielded-5s") else {
        return;
    };
    let found = pass.interpreted();
    assert!(finding(&found, FindingCode::GammaUnexplained).is_some(), "{found:?}");
}

#[test]
fn a_drifted_gain_raises_no_alarm_and_is_reported() {
    for (number, gain) in [0.95, 0.97, 1.03, 1.05].into_iter().enumerate() {
        let Some(mut pass) = Pass::recorded(PORTAL_NAI, &format!("quiet-{number}")) else {
            return;
        };
        pass.samples
            .extend(Pass::recorded(PORTAL_NAI, &format!("quiet-1{number}")).unwrap().samples);
        drift(&mut pass.samples, gain);
        let found = pass.interpreted();
        assert!(
            weight(&found) < 0 && finding(&found, FindingCode::GammaAlarm).is_none(),
            "{gain}: {found:?}"
        );
        assert!(
            finding(&found, FindingCode::GainCorrected).is_some(),
            "{gain}: {found:?}"
        );
    }
}

#[test]
fn the_source_is_named_first_at_a_drifted_gain() {
    for detector in [PORTAL_NAI, CZT, HPGE] {
        for background_too in [false, true] {
            let Some(mut pass) = Pass::recorded(detector, "Ba133_Unshielded-5s") else {
                return;
            };
            drift(&mut pass.samples, 1.03);
            if background_too {
                drift(&mut pass.background, 1.03);
            }
            let found = pass.interpreted();
            assert_eq!(names(&found).first(), Some(&"Ba133"), "{detector}, {background_too}");
        }
    }
}

#[test]
fn an_undeclared_detector_is_inferred_from_the_width_of_its_peaks() {
    for (detector, kind) in [(PORTAL_NAI, "NaI"), (HPGE, "HPGe")] {
        let Some(mut pass) = Pass::recorded(detector, "Eu152_Unshielded-5s") else {
            return;
        };
        assert!(finding(&pass.interpreted(), FindingCode::DetectorAssumed).is_none());
        detectors(&mut pass.samples).for_each(|detector| detector.description = DetectorDescription::default());
        let found = pass.interpreted();
        assert!(
            finding(&found, FindingCode::DetectorAssumed)
                .unwrap()
                .detail
                .contains(kind),
            "{found:?}"
        );
        assert_eq!(names(&found), ["Eu152"]);
    }
}

#[test]
fn a_bare_continuum_is_held_and_names_no_natural_nuclide() {
    let Some(pass) = Pass::of("faults-0.4/68-beta-source.n42") else {
        return;
    };
    let found = pass.interpreted();
    assert!(finding(&found, FindingCode::GammaUnexplained).is_some(), "{found:?}");
    assert!(weight(&found) >= UNEXPLAINED && names(&found).is_empty(), "{found:?}");
}

#[test]
fn a_beta_source_is_held_beside_harmless_nuclides_that_pass_alone() {
    for (detector, name) in [
        (PORTAL_NAI, "K40_Unshielded-5s"),
        (PORTAL_NAI, "Tc99m_Phantom-5s"),
        (HPGE, "Ra226_Shielded-5s"),
    ] {
        let (Some(mut pass), Some(mut beta)) = (
            Pass::recorded(detector, name),
            Pass::recorded(detector, "Sr90_Unshielded-5s"),
        ) else {
            return;
        };
        assert!(weight(&pass.interpreted()) < HELD, "{name}");
        for (own, added) in detectors(&mut pass.samples).zip(detectors(&mut beta.samples)) {
            own.counts += added.counts;
            let channels = own.spectrum.as_mut().unwrap().counts.iter_mut();
            channels
                .zip(&added.spectrum.as_ref().unwrap().counts)
                .for_each(|(own, added)| *own += added);
        }
        // The summed spectrum contains the background twice, so double the background rate.
        pass.background.iter_mut().for_each(|sample| sample.real_time_us /= 2);
        detectors(&mut pass.background).for_each(|detector| detector.live_time_us /= 2);
        assert!(weight(&pass.interpreted()) >= UNEXPLAINED, "{name}");
    }
}
