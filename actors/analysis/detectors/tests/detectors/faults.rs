//! Regression tests for N42 files with quirks that are easy to misread. The files are external test data, and a test
//! skips with a message if its file is missing.

use std::path::PathBuf;

use portcullis_detectors::n42::{self, DetectorKind, RadiationRecord, SampleClass};
use portcullis_detectors::{DeclaredContainer, Interpretation, Interpreter};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{RadiationSample, ReadingContent};

/// The directories searched for test files. Each file name starts with a number that only one of them uses.
const DATA_DIRS: [&str; 2] = ["faults", "faults-0.2"];

fn load(name: &str) -> Option<Vec<u8>> {
    let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
    let bytes = root.and_then(|root| {
        DATA_DIRS
            .iter()
            .find_map(|dir| std::fs::read(root.join(dir).join(name)).ok())
    });
    if bytes.is_none() {
        portcullis_test_support::Missing::OutsideData.skip(name);
    }
    bytes
}

fn load_record(name: &str) -> Option<RadiationRecord> {
    Some(n42::read(&load(name)?).unwrap_or_else(|error| panic!("{name}: {error}")))
}

fn has_finding(findings: &[Finding], code: FindingCode) -> bool {
    findings.iter().any(|finding| finding.code == code)
}

fn samples(record: &RadiationRecord, class: SampleClass) -> Vec<RadiationSample> {
    record
        .samples_of_class(class)
        .cloned()
        .map(RadiationSample::from)
        .collect()
}

/// Interprets a pass the same way as an inspection lane does in production.
fn interpret_pass(backgrounds: Vec<RadiationSample>, pass: Vec<RadiationSample>) -> Interpretation {
    let equipment = EquipmentId::new("MSKU1234565").unwrap();
    let declared = DeclaredContainer {
        manifest: &Manifest::default(),
        equipment: &equipment,
    };
    let mut interpreter = Interpreter::new(Modality::Radiation);
    for background in backgrounds {
        interpreter.push_background(&ReadingContent::RadiationBackground(background));
    }
    for sample in pass {
        interpreter.push(&ReadingContent::Radiation(sample), declared);
    }
    interpreter.finish(declared).unwrap()
}

#[test]
fn detects_source_with_embedded_or_separate_background() {
    let Some(combined) = load_record("01-own-background.n42") else {
        return;
    };
    let (Some(pass), Some(background_only)) = (
        load_record("01-foreground-only.n42"),
        load_record("01-background-only.n42"),
    ) else {
        return;
    };
    let backgrounds = samples(&combined, SampleClass::Background);
    assert_eq!(backgrounds.len(), 1);
    assert!(
        backgrounds[0].detectors[0].spectrum.is_some(),
        "the background must include a spectrum, not just count rates"
    );
    for (background, foreground) in [
        (backgrounds, samples(&combined, SampleClass::Foreground)),
        (
            samples(&background_only, SampleClass::Background),
            samples(&pass, SampleClass::Foreground),
        ),
    ] {
        let result = interpret_pass(background, foreground);
        assert!(
            !has_finding(&result.findings, FindingCode::BackgroundMissing),
            "{:?}",
            result.findings
        );
        let nuclide = result
            .findings
            .iter()
            .find(|finding| finding.code == FindingCode::NuclideFound);
        assert!(nuclide.unwrap().detail.contains("Cs137"), "{nuclide:?}");
    }
}

#[test]
fn exposure_on_three_energy_scales_is_interpreted_as_one_sample() {
    for (name, width_kev) in [("02-three-scales-source.n42", 6.0), ("02-three-scales-quiet.n42", 24.0)] {
        let Some(record) = load_record(name) else { continue };
        assert_eq!(record.samples.len(), 1, "{name}");
        let sample = &record.samples[0];
        assert_eq!(
            (sample.detectors.len(), sample.real_time_us),
            (1, Some(60_000_000)),
            "{name}"
        );
        let calibration = &sample.detectors[0].spectrum.as_ref().unwrap().calibration_kev;
        assert_eq!(
            calibration[1], width_kev,
            "{name}: expected the finest scale that covers the whole energy range"
        );
        // `CountedOnce` reports that the duplicate spectra were not added together.
        assert!(has_finding(&record.findings, FindingCode::CountedOnce), "{name}");
        let result = interpret_pass(Vec::new(), samples(&record, SampleClass::Foreground));
        let has_source = name.contains("source");
        assert_eq!(
            result.weights.for_family(ThreatFamily::Nuclear),
            if has_source { 13_000 } else { 0 },
            "{name}"
        );
        assert_eq!(
            has_finding(&result.findings, FindingCode::NuclideFound),
            has_source,
            "{name}"
        );
    }
}

#[test]
fn tolerates_start_marker_measurement_without_counts() {
    let Some(record) = load_record("03-marker-before-start.n42") else {
        return;
    };
    assert_eq!(record.samples.len(), 12);
    assert!(has_finding(&record.findings, FindingCode::ValueUnreadable));
    let result = interpret_pass(Vec::new(), samples(&record, SampleClass::Foreground));
    assert!(
        result.weights.for_family(ThreatFamily::Nuclear) > 0,
        "{:?}",
        result.findings
    );
}

#[test]
fn parses_derived_data_and_event_envelopes() {
    if let Some(record) = load_record("04-derived-data.n42") {
        assert_eq!(record.samples.len(), 1);
        assert_eq!(record.samples[0].detectors[0].live_time_us, Some(60_000_000));
        let reported = record
            .findings
            .iter()
            .find(|finding| finding.field == "DerivedData")
            .unwrap();
        assert_eq!(reported.code, FindingCode::ElementMisplaced);
    }
    if let Some(record) = load_record("05-event-envelope.n42") {
        assert!(record.samples.len() > 1);
        assert_eq!(record.instrument.class.as_deref(), Some("Portal"));
        assert!(has_finding(&record.findings, FindingCode::ElementMisplaced));
    }
}

#[test]
fn recognises_neutron_detector_declared_in_an_element() {
    let Some(record) = load_record("07-neutron-named-by-element.n42") else {
        return;
    };
    let neutrons = record
        .samples
        .iter()
        .filter_map(|sample| sample.counts(DetectorKind::Neutron));
    assert_eq!(neutrons.sum::<u64>(), 120);
    assert!(record.samples.iter().all(|sample| sample.detectors.len() == 2));
    assert!(!has_finding(&record.findings, FindingCode::NeutronsAbsent));
}

#[test]
fn neutron_alarm_uses_background_from_same_record() {
    let measurement = |class: &str, seconds: u32, neutrons: u32| {
        let gamma: Vec<String> = (0..64)
            .map(|channel| (seconds * (1_600 / (channel + 8))).to_string())
            .collect();
        format!(
            "<RadMeasurement><MeasurementClassCode>{class}</MeasurementClassCode>\
             <RealTimeDuration>PT{seconds}S</RealTimeDuration>\
             <Spectrum radDetectorInformationReference='g' energyCalibrationReference='c'>\
             <LiveTimeDuration>PT{seconds}S</LiveTimeDuration><ChannelData>{}</ChannelData></Spectrum>\
             <GrossCounts radDetectorInformationReference='n'><LiveTimeDuration>PT{seconds}S</LiveTimeDuration>\
             <CountData>{neutrons}</CountData></GrossCounts></RadMeasurement>",
            gamma.join(" ")
        )
    };
    for (foreground_counts, alarm) in [(40, true), (2, false)] {
        let pass: String = (0..12)
            .map(|_| measurement("Foreground", 1, foreground_counts))
            .collect();
        let document = format!(
            "<RadInstrumentData><RadDetectorInformation id='g'><RadDetectorCategoryCode>Gamma</RadDetectorCategoryCode>\
             </RadDetectorInformation><RadDetectorInformation id='n'><RadDetectorCategoryCode>Neutron\
             </RadDetectorCategoryCode></RadDetectorInformation><EnergyCalibration id='c'><CoefficientValues>0 48 0\
             </CoefficientValues></EnergyCalibration>{}{pass}</RadInstrumentData>",
            measurement("Background", 60, 120)
        );
        let record = n42::read(document.as_bytes()).unwrap();
        let background = samples(&record, SampleClass::Background);
        let result = interpret_pass(background, samples(&record, SampleClass::Foreground));
        assert_eq!(
            has_finding(&result.findings, FindingCode::NeutronAlarm),
            alarm,
            "{:?}",
            result.findings
        );
    }
}

#[test]
fn parses_bare_seconds_as_duration() {
    let Some(record) = load_record("08-plain-seconds.n42") else {
        return;
    };
    let times = record
        .samples
        .iter()
        .flat_map(|sample| &sample.detectors)
        .map(|detector| detector.live_time_us);
    assert!(times.clone().count() > 1 && times.clone().all(|time| time == Some(1_000_000)));
    // `ValueSpelling` reports a value that is readable but not in the standard format.
    assert!(has_finding(&record.findings, FindingCode::ValueSpelling));
}

/// Returns the nuclides identified in a record, using its own background.
fn nuclides(record: &RadiationRecord) -> String {
    let result = interpret_pass(
        samples(record, SampleClass::Background),
        samples(record, SampleClass::Foreground),
    );
    let identified = result
        .findings
        .into_iter()
        .filter(|finding| finding.code == FindingCode::NuclideFound);
    identified.map(|finding| finding.detail).collect()
}

#[test]
fn neutrons_without_a_source_type_belong_to_the_spectrum_beside_them() {
    let Some(record) = load_record("18-neutrons-beside-spectra.n42") else {
        return;
    };
    let pass = samples(&record, SampleClass::Foreground);
    assert_eq!((pass.len(), record.samples.len()), (10, 11));
    assert_eq!(pass.iter().map(|sample| sample.real_time_us).sum::<u64>(), 10_000_000);
    assert!(record.samples.iter().all(|sample| sample.detectors.len() == 2));
    assert!(nuclides(&record).contains("Cs137"), "{}", nuclides(&record));
}

#[test]
fn identifies_americium_after_non_linearity_correction() {
    for name in ["19-nonlinear.n42", "19-same-linear.n42"] {
        let Some(record) = load_record(name) else { continue };
        let identified = nuclides(&record);
        assert!(
            identified.contains("Am241") && !identified.contains("Xe133"),
            "{name}: {identified}"
        );
    }
}
