//! Regression tests for N42 files with quirks that are easy to misread. The files are external test data, and a test
//! skips with a message if its file is missing.

use std::path::PathBuf;

use portcullis_detectors::n42::{self, DetectorKind, RadiationRecord, SampleClass};
use portcullis_detectors::{Declared, Interpretation, Interpreter};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{RadiationSample, ReadingContent};

/// File numbers are unique across these directories.
const FOLDERS: [&str; 2] = ["faults", "faults-0.2"];

fn load(name: &str) -> Option<Vec<u8>> {
    let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
    let bytes = root.and_then(|root| {
        FOLDERS
            .iter()
            .find_map(|folder| std::fs::read(root.join(folder).join(name)).ok())
    });
    if bytes.is_none() {
        portcullis_test_support::Missing::OutsideData.skip(name);
    }
    bytes
}

fn record(name: &str) -> Option<RadiationRecord> {
    Some(n42::read(&load(name)?).unwrap_or_else(|error| panic!("{name}: {error}")))
}

fn has(findings: &[Finding], code: FindingCode) -> bool {
    findings.iter().any(|finding| finding.code == code)
}

fn samples(record: &RadiationRecord, class: SampleClass) -> Vec<RadiationSample> {
    record.of_class(class).cloned().map(RadiationSample::from).collect()
}

/// Interprets a pass the same way as a lane.
fn interpreted(backgrounds: Vec<RadiationSample>, pass: Vec<RadiationSample>) -> Interpretation {
    let equipment = EquipmentId::new("MSKU1234565").unwrap();
    let declared = Declared {
        manifest: &Manifest::default(),
        equipment: &equipment,
    };
    let mut interpreter = Interpreter::new(Modality::Radiation);
    for background in backgrounds {
        interpreter.take_prelude(&ReadingContent::RadiationBackground(background));
    }
    for sample in pass {
        interpreter.push(&ReadingContent::Radiation(sample), declared);
    }
    interpreter.finish(declared).unwrap()
}

#[test]
fn a_background_finds_the_source_from_the_record_itself_and_from_another_one() {
    let Some(own) = record("01-own-background.n42") else {
        return;
    };
    let (Some(pass), Some(empty)) = (record("01-foreground-only.n42"), record("01-background-only.n42")) else {
        return;
    };
    let backgrounds = samples(&own, SampleClass::Background);
    assert_eq!(backgrounds.len(), 1);
    assert!(
        backgrounds[0].detectors[0].spectrum.is_some(),
        "the background must include a spectrum, not just count rates"
    );
    for (background, foreground) in [
        (backgrounds, samples(&own, SampleClass::Foreground)),
        (
            samples(&empty, SampleClass::Background),
            samples(&pass, SampleClass::Foreground),
        ),
    ] {
        let found = interpreted(background, foreground);
        assert!(
            !has(&found.findings, FindingCode::BackgroundMissing),
            "{:?}",
            found.findings
        );
        let nuclide = found
            .findings
            .iter()
            .find(|finding| finding.code == FindingCode::NuclideFound);
        assert!(nuclide.unwrap().detail.contains("Cs137"), "{nuclide:?}");
    }
}

#[test]
fn one_exposure_on_three_scales_is_one_sample_and_shows_its_source_without_a_background() {
    for (name, width_kev) in [("02-three-scales-source.n42", 6.0), ("02-three-scales-quiet.n42", 24.0)] {
        let Some(record) = record(name) else { continue };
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
        assert!(has(&record.findings, FindingCode::CountedOnce), "{name}");
        let found = interpreted(Vec::new(), samples(&record, SampleClass::Foreground));
        let source = name.contains("source");
        assert_eq!(
            found.weights.of(ThreatFamily::Nuclear),
            if source { 13_000 } else { 0 },
            "{name}"
        );
        assert_eq!(has(&found.findings, FindingCode::NuclideFound), source, "{name}");
    }
}

#[test]
fn a_marker_without_counts_does_not_refuse_the_record() {
    let Some(record) = record("03-marker-before-start.n42") else {
        return;
    };
    assert_eq!(record.samples.len(), 12);
    assert!(has(&record.findings, FindingCode::ValueUnreadable));
    let found = interpreted(Vec::new(), samples(&record, SampleClass::Foreground));
    assert!(found.weights.of(ThreatFamily::Nuclear) > 0, "{:?}", found.findings);
}

#[test]
fn derived_data_and_records_in_events_are_read() {
    if let Some(record) = record("04-derived-data.n42") {
        assert_eq!(record.samples.len(), 1);
        assert_eq!(record.samples[0].detectors[0].live_time_us, Some(60_000_000));
        let said = record
            .findings
            .iter()
            .find(|finding| finding.field == "DerivedData")
            .unwrap();
        assert_eq!(said.code, FindingCode::ElementMisplaced);
    }
    if let Some(record) = record("05-event-envelope.n42") {
        assert!(record.samples.len() > 1);
        assert_eq!(record.instrument.class.as_deref(), Some("Portal"));
        assert!(has(&record.findings, FindingCode::ElementMisplaced));
    }
}

#[test]
fn a_detector_that_an_element_calls_neutron_counts_neutrons() {
    let Some(record) = record("07-neutron-named-by-element.n42") else {
        return;
    };
    let neutrons = record
        .samples
        .iter()
        .filter_map(|sample| sample.counts(DetectorKind::Neutron));
    assert_eq!(neutrons.sum::<u64>(), 120);
    assert!(record.samples.iter().all(|sample| sample.detectors.len() == 2));
    assert!(!has(&record.findings, FindingCode::NeutronsAbsent));
}

#[test]
fn neutrons_are_judged_by_the_background_in_their_record() {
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
    for (passing, alarm) in [(40, true), (2, false)] {
        let pass: String = (0..12).map(|_| measurement("Foreground", 1, passing)).collect();
        let document = format!(
            "<RadInstrumentData><RadDetectorInformation id='g'><RadDetectorCategoryCode>Gamma</RadDetectorCategoryCode>\
             </RadDetectorInformation><RadDetectorInformation id='n'><RadDetectorCategoryCode>Neutron\
             </RadDetectorCategoryCode></RadDetectorInformation><EnergyCalibration id='c'><CoefficientValues>0 48 0\
             </CoefficientValues></EnergyCalibration>{}{pass}</RadInstrumentData>",
            measurement("Background", 60, 120)
        );
        let record = n42::read(document.as_bytes()).unwrap();
        let background = samples(&record, SampleClass::Background);
        let found = interpreted(background, samples(&record, SampleClass::Foreground));
        assert_eq!(
            has(&found.findings, FindingCode::NeutronAlarm),
            alarm,
            "{:?}",
            found.findings
        );
    }
}

#[test]
fn plain_seconds_are_a_length_of_time() {
    let Some(record) = record("08-plain-seconds.n42") else {
        return;
    };
    let times = record
        .samples
        .iter()
        .flat_map(|sample| &sample.detectors)
        .map(|share| share.live_time_us);
    assert!(times.clone().count() > 1 && times.clone().all(|time| time == Some(1_000_000)));
    assert!(has(&record.findings, FindingCode::ValueSpelling));
}

/// Returns the nuclides identified in a record, using its own background.
fn nuclides(record: &RadiationRecord) -> String {
    let found = interpreted(
        samples(record, SampleClass::Background),
        samples(record, SampleClass::Foreground),
    );
    let named = found
        .findings
        .into_iter()
        .filter(|finding| finding.code == FindingCode::NuclideFound);
    named.map(|finding| finding.detail).collect()
}

#[test]
fn neutrons_without_a_source_type_belong_to_the_spectrum_beside_them() {
    let Some(record) = record("18-neutrons-beside-spectra.n42") else {
        return;
    };
    let pass = samples(&record, SampleClass::Foreground);
    assert_eq!((pass.len(), record.samples.len()), (10, 11));
    assert_eq!(pass.iter().map(|sample| sample.real_time_us).sum::<u64>(), 10_000_000);
    assert!(record.samples.iter().all(|sample| sample.detectors.len() == 2));
    assert!(nuclides(&record).contains("Cs137"), "{}", nuclides(&record));
}

#[test]
fn americium_is_named_once_the_non_linearity_is_corrected() {
    for name in ["19-nonlinear.n42", "19-same-linear.n42"] {
        let Some(record) = record(name) else { continue };
        let named = nuclides(&record);
        assert!(named.contains("Am241") && !named.contains("Xe133"), "{name}: {named}");
    }
}
