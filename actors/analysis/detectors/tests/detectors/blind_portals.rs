//! Tests that a radiation portal reports missing data as inconclusive (`Shielded`) instead of clearing the container,
//! and that it ignores none of its detectors.

use portcullis_detectors::Interpretation;
use portcullis_detectors::radiation::PortalInterpreter;
use portcullis_domain::evidence::DetectionCapability;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{DetectorCounts, DetectorDescription, RadiationKind, RadiationSample, Spectrum};

/// Returns the reading of a detector that reports only total counts, without a spectrum.
fn counter(name: &str, seconds: u64, cps: u64) -> DetectorCounts {
    DetectorCounts {
        name: name.to_owned(),
        kind: RadiationKind::Gamma,
        live_time_us: seconds * 1_000_000,
        counts: seconds * cps,
        spectrum: None,
        windows: Vec::new(),
        description: DetectorDescription::default(),
    }
}

/// Returns a falling continuum spectrum scaled by `height`.
fn spectrometer(seconds: u64, height: u64) -> DetectorCounts {
    let counts: Vec<u32> = (0..128)
        .map(|channel| (seconds * (height / (4 + channel))) as u32)
        .collect();
    DetectorCounts {
        counts: counts.iter().copied().map(u64::from).sum(),
        spectrum: Some(Spectrum {
            calibration_kev: vec![0.0, 24.0],
            counts,
        }),
        ..counter("crystal", seconds, 0)
    }
}

/// Interprets twelve one-second samples, against a five-minute background unless `background` is empty.
fn interpret_pass(background: Vec<DetectorCounts>, counts_at: impl Fn(u32) -> Vec<DetectorCounts>) -> Interpretation {
    let sample = |seconds: u64, detectors| RadiationSample {
        real_time_us: seconds * 1_000_000,
        detectors,
    };
    let backgrounds = Vec::from_iter((!background.is_empty()).then(|| sample(300, background)));
    let mut portal = PortalInterpreter::new(&sample(1, counts_at(0)), &backgrounds, &Manifest::default());
    for index in 0..12 {
        portal.push(&sample(1, counts_at(index)));
    }
    portal.finish()
}

fn has_finding(result: &Interpretation, code: FindingCode) -> bool {
    result.findings.iter().any(|finding| finding.code == code)
}

#[test]
fn zero_counts_are_inconclusive() {
    let spectra = interpret_pass(vec![spectrometer(300, 400)], |_| vec![spectrometer(1, 0)]);
    let panels = interpret_pass(vec![counter("panel", 300, 400)], |_| vec![counter("panel", 1, 0)]);
    for result in [spectra, panels] {
        assert!(
            result.ability == DetectionCapability::Shielded && has_finding(&result, FindingCode::DetectorSilent),
            "{result:?}"
        );
    }
}

#[test]
fn gap_in_spectra_is_inconclusive() {
    let capability_with_gap = |gap: std::ops::Range<u32>| {
        let counts_at = |second| {
            vec![if gap.contains(&second) {
                counter("crystal", 1, 50_000)
            } else {
                spectrometer(1, 400)
            }]
        };
        interpret_pass(vec![spectrometer(300, 400)], counts_at).ability
    };
    assert_eq!(
        (capability_with_gap(0..0), capability_with_gap(5..8)),
        (DetectionCapability::Clear, DetectionCapability::Shielded)
    );
}

#[test]
fn a_counter_beside_a_spectrometer_raises_its_own_alarm() {
    let alarms_at_peak_cps = |cps| {
        let counts_at = |second| {
            vec![
                spectrometer(1, 400),
                counter("panel", 1, if second == 6 { cps } else { 400 }),
            ]
        };
        has_finding(
            &interpret_pass(vec![spectrometer(300, 400), counter("panel", 300, 400)], counts_at),
            FindingCode::GammaUnexplained,
        )
    };
    assert_eq!((alarms_at_peak_cps(400), alarms_at_peak_cps(10_000)), (false, true));
}

#[test]
fn a_last_sample_without_counts_does_not_hide_a_source() {
    let cps = |second| match second {
        6 => 20_000,
        11 => 0,
        _ => 400,
    };
    let result = interpret_pass(Vec::new(), |second| vec![counter("panel", 1, cps(second))]);
    assert!(has_finding(&result, FindingCode::GammaUnexplained), "{result:?}");
}
