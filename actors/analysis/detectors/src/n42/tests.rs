//! N42 parser tests: real files checked against published values, individual deviations from the standard, and
//! malicious input.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use proptest::prelude::*;

use super::*;
use crate::test_data;

mod detectors;
mod unused;

fn codes(record: &RadiationRecord) -> BTreeSet<FindingCode> {
    record.findings.iter().map(|finding| finding.code).collect()
}

fn gamma_counts(sample: &Sample) -> u64 {
    sample.counts(DetectorKind::Gamma).unwrap()
}

#[test]
fn portal_pass_matches_published_values() {
    let Some(bytes) = test_data::load("n42/passthrough.n42") else {
        return;
    };
    let record = read(&bytes).unwrap();
    assert_eq!(record.form, Edition::Form2006);
    assert_eq!(record.instrument.manufacturer.as_deref(), Some("ORTEC"));
    assert_eq!(record.instrument.model.as_deref(), Some("OSASP"));
    assert_eq!(record.instrument.serial.as_deref(), Some("Serial #10000033"));
    assert_eq!(record.instrument.class.as_deref(), Some("SpecPortal"));
    assert_eq!(record.instrument.lane_number, Some(1));
    assert_eq!(record.detectors.len(), 8);
    assert!(
        record
            .detectors
            .iter()
            .all(|detector| detector.kind == DetectorKind::Gamma)
    );
    assert_eq!(record.detectors[0].description.as_deref(), Some("HPGe 50%"));
    assert_eq!(record.samples.len(), 133);
    assert_eq!(gamma_counts(&record.samples[0]), 454);
    assert_eq!(record.samples[90].number, 91);
    assert_eq!(gamma_counts(&record.samples[90]), 20_301);
    assert_eq!(record.samples.iter().map(gamma_counts).max(), Some(20_301));
    assert_eq!(record.samples.iter().map(gamma_counts).sum::<u64>(), 600_266);
    let first = &record.samples[0];
    assert_eq!((first.class, first.occupied), (SampleClass::Foreground, Some(true)));
    assert_eq!(
        (first.start_ms, first.real_time_us),
        (Some(1_264_291_704_078), Some(250_000))
    );
    assert_eq!(first.detectors.len(), 8);
    assert_eq!(first.detectors[1].live_time_us, Some(230_000));
    assert_eq!(first.counts(DetectorKind::Neutron), None);
    for detector_sample in record.samples.iter().flat_map(|sample| &sample.detectors) {
        let spectrum = detector_sample.spectrum.as_ref().unwrap();
        assert_eq!(spectrum.counts.len(), 16_384);
        assert_eq!(
            spectrum.counts.unpack().into_iter().map(u64::from).sum::<u64>(),
            detector_sample.counts
        );
        assert_eq!(spectrum.calibration_kev.len(), 3);
    }
    assert_eq!(
        codes(&record),
        BTreeSet::from([
            FindingCode::OccupancyUnusable,
            FindingCode::TimesMixed,
            FindingCode::DeadTimeHigh,
            FindingCode::NeutronsAbsent,
        ])
    );
    let summed = read_with(&bytes, SpectrumRetention::SumOnly).unwrap();
    assert_eq!(summed.samples.iter().map(gamma_counts).sum::<u64>(), 600_266);
    assert!(summed.samples[0].detectors[0].spectrum.is_none());
    assert_eq!(summed.findings, record.findings);
}

#[test]
fn portal_pass_parses_faster_than_real_time() {
    let Some(bytes) = test_data::load("n42/passthrough.n42") else {
        return;
    };
    let start = Instant::now();
    let record = read(&bytes).unwrap();
    let elapsed = start.elapsed();
    eprintln!("{} samples in {elapsed:?}", record.samples.len());
    // The pass itself lasts 33 s.
    assert!(elapsed < Duration::from_secs(33), "{elapsed:?}");
}

#[test]
fn background_and_barium_files_match_published_values() {
    for (file, total, min_live_time_us) in [
        ("n42/background_20100317.n42", 467_199, 596_520_000),
        ("n42/ba133_source_640s_20100317.n42", 2_621_142, 624_460_000),
    ] {
        let Some(bytes) = test_data::load(file) else {
            continue;
        };
        let record = read(&bytes).unwrap();
        assert_eq!(record.samples.len(), 1, "{file}");
        let sample = &record.samples[0];
        assert_eq!(gamma_counts(sample), total, "{file}");
        assert_eq!(
            sample.detectors.iter().filter_map(|d| d.live_time_us).min(),
            Some(min_live_time_us)
        );
        assert_eq!(sample.class, SampleClass::Foreground, "both files are labelled Item");
        let codes = codes(&record);
        assert!(codes.contains(&FindingCode::OccupancyUnusable), "{file}");
        assert!(codes.contains(&FindingCode::TimesMixed), "{file}");
    }
}

#[test]
fn parses_helicopter_file_with_one_measurement_per_sample() {
    let Some(bytes) = test_data::load("n42/Q8910_Helicopter.N42") else {
        return;
    };
    let record = read(&bytes).unwrap();
    assert_eq!(record.samples.len(), 81);
    assert_eq!(record.samples.iter().map(gamma_counts).max(), Some(418_494));
    assert_eq!(record.samples.iter().map(gamma_counts).sum::<u64>(), 2_769_195);
    assert_eq!((record.samples[0].number, record.samples[80].number), (5623, 5703));
    assert_eq!(record.detectors[0].name, "Fusion.Vgd00");
    assert_eq!(record.samples[33].detectors[0].live_time_us, Some(986_407));
    assert_eq!(
        codes(&record),
        BTreeSet::from([FindingCode::AttributeSpelling, FindingCode::NeutronsAbsent])
    );
}

#[test]
fn parses_uranium_file_despite_undeclared_xml_prefix() {
    let Some(bytes) = test_data::load("n42/U235_Unshielded_6000.n42") else {
        return;
    };
    let record = read(&bytes).unwrap();
    assert_eq!(record.form, Edition::Form2012);
    assert_eq!(record.document_id, None);
    let foreground: Vec<_> = record.samples_of_class(SampleClass::Foreground).collect();
    let background: Vec<_> = record.samples_of_class(SampleClass::Background).collect();
    assert_eq!((foreground.len(), background.len()), (1, 1));
    assert_eq!(
        (gamma_counts(foreground[0]), gamma_counts(background[0])),
        (247_264, 148_833)
    );
    assert_eq!(foreground[0].detectors[0].live_time_us, Some(1_800_000_000));
    assert_eq!(foreground[0].detectors[0].real_time_us, Some(1_808_689_941));
    let spectrum = foreground[0].detectors[0].spectrum.as_ref().unwrap();
    assert_eq!(spectrum.counts.len(), 16_384);
    assert_eq!(spectrum.calibration_kev[1], 0.488_827_497);
    assert_eq!(record.detectors[0].description.as_deref(), Some("HPGe"));
    assert_eq!(
        codes(&record),
        BTreeSet::from([
            FindingCode::PrefixUndeclared,
            FindingCode::DocumentIdEmpty,
            FindingCode::NeutronsAbsent,
        ])
    );
}

#[test]
fn parses_every_test_data_file() {
    for file in test_data::list("n42") {
        let Some(bytes) = test_data::load(&file) else {
            continue;
        };
        let record = read_with(&bytes, SpectrumRetention::SumOnly).unwrap_or_else(|error| panic!("{file}: {error:?}"));
        assert!(!record.samples.is_empty(), "{file}");
    }
}

#[test]
fn truncated_file_error_reports_the_offset() {
    let Some(bytes) = test_data::load("n42/U235_Unshielded_6000.n42") else {
        return;
    };
    let end = bytes.iter().rposition(|byte| *byte == b'>').unwrap();
    for cut in (1..end).step_by(997) {
        match read_with(&bytes[..cut], SpectrumRetention::SumOnly) {
            Err(N42Error::Xml(XmlError::Truncated { place })) => {
                assert_eq!(place.offset, cut);
                assert!(
                    cut < 200 || place.path.starts_with("RadInstrumentData"),
                    "{cut}: {place}"
                );
            }
            Err(N42Error::Xml(XmlError::NoRoot)) if cut < 100 => {}
            other => panic!("cut at {cut}: {other:?}"),
        }
    }
}

/// Wraps `spectrum` in a 2006-edition document.
fn document_2006(spectrum: &str) -> String {
    format!(
        "<?xml version='1.0'?><N42InstrumentData xmlns='http://physics.nist.gov/Divisions/Div846/Gp4/ANSIN4242/2005/ANSIN4242'>\
         <Measurement><InstrumentInformation/><DetectorData><DetectorMeasurement DetectorType='Gamma'><SpectrumMeasurement>\
         {spectrum}</SpectrumMeasurement></DetectorMeasurement></DetectorData></Measurement></N42InstrumentData>"
    )
}

/// Wraps `content` in the root element of a 2012-edition document.
fn document_2012(content: &str) -> String {
    format!(
        "<?xml version='1.0'?><RadInstrumentData n42DocUUID='x' xmlns='http://physics.nist.gov/N42/2011/N42'>{content}</RadInstrumentData>"
    )
}

fn read_text(text: &str) -> Result<RadiationRecord, N42Error> {
    read(text.as_bytes())
}

const CALIBRATION: &str =
    "<Calibration Type='Energy'><Equation><Coefficients>0 3 0</Coefficients></Equation></Calibration>";

#[test]
fn parses_2012_gamma_and_neutron_gross_counts() {
    let text = document_2012(
        "<RadDetectorInformation id='g'><RadDetectorCategoryCode>Gamma</RadDetectorCategoryCode></RadDetectorInformation>\
         <RadDetectorInformation id='n'><RadDetectorCategoryCode>Neutron</RadDetectorCategoryCode></RadDetectorInformation>\
         <RadDetectorInformation id='silent'><RadDetectorCategoryCode>Gamma</RadDetectorCategoryCode></RadDetectorInformation>\
         <RadMeasurement><MeasurementClassCode>Foreground</MeasurementClassCode><RealTimeDuration>PT1S</RealTimeDuration>\
         <OccupancyIndicator>true</OccupancyIndicator>\
         <GrossCounts radDetectorInformationReference='g'><LiveTimeDuration>PT0.9S</LiveTimeDuration><CountData>120</CountData></GrossCounts>\
         <GrossCounts radDetectorInformationReference='n'><LiveTimeDuration>PT1S</LiveTimeDuration><CountData>3</CountData></GrossCounts>\
         </RadMeasurement><RadMeasurement><MeasurementClassCode>Foreground</MeasurementClassCode>\
         <OccupancyIndicator>false</OccupancyIndicator>\
         <GrossCounts radDetectorInformationReference='g'><CountData>90</CountData></GrossCounts></RadMeasurement>",
    );
    let record = read_text(&text).unwrap();
    let sample = &record.samples[0];
    assert_eq!(sample.counts(DetectorKind::Gamma), Some(120));
    assert_eq!(sample.counts(DetectorKind::Neutron), Some(3));
    assert_eq!(sample.occupied, Some(true));
    assert_eq!(
        codes(&record),
        BTreeSet::from([FindingCode::DetectorSilent, FindingCode::LiveTimeMissing])
    );
}

#[test]
fn parses_2006_neutron_counts_alongside_spectra() {
    let text = document_2006(&format!(
        "<Spectrum Detector='A' SampleNumber='1'><RealTime>PT1S</RealTime><LiveTime>PT1S</LiveTime>{CALIBRATION}<ChannelData>1 2</ChannelData></Spectrum>"
    ))
    .replace(
        "</DetectorMeasurement>",
        "</DetectorMeasurement><DetectorMeasurement DetectorType='Neutron'><GrossCountMeasurement Detector='N' SampleNumber='1'>\
         <GrossCountData><LiveTime>PT1S</LiveTime><GrossCounts>4</GrossCounts></GrossCountData></GrossCountMeasurement></DetectorMeasurement>",
    );
    let record = read_text(&text).unwrap();
    assert_eq!(record.samples.len(), 1);
    assert_eq!(record.samples[0].counts(DetectorKind::Gamma), Some(3));
    assert_eq!(record.samples[0].counts(DetectorKind::Neutron), Some(4));
    assert_eq!(record.samples[0].detectors[1].live_time_us, Some(1_000_000));
}

/// Detectors `g` (gamma) and `n` (neutrons), and three calibrations. With 50 channels, `c` spans 3,000 keV, `wide`
/// 9,000 keV and `part` 500 keV.
const DEFINITIONS: &str = "<RadDetectorInformation id='g'><RadDetectorCategoryCode>Gamma</RadDetectorCategoryCode></RadDetectorInformation>\
    <RadDetectorInformation id='n'><RadDetectorCategoryCode>Neutron</RadDetectorCategoryCode></RadDetectorInformation>\
    <EnergyCalibration id='c'><CoefficientValues>0 60 0</CoefficientValues></EnergyCalibration>\
    <EnergyCalibration id='wide'><CoefficientValues>0 180 0</CoefficientValues></EnergyCalibration>\
    <EnergyCalibration id='part'><CoefficientValues>0 10 0</CoefficientValues></EnergyCalibration>";

/// Returns channel data for 50 channels with `counts` in each.
fn flat_channels(counts: u32) -> String {
    format!("{counts} ").repeat(50)
}

fn spectrum_2012(detector: &str, calibration: &str, counts: u32) -> String {
    format!(
        "<Spectrum radDetectorInformationReference='{detector}' energyCalibrationReference='{calibration}'>\
         <LiveTimeDuration>PT1S</LiveTimeDuration><ChannelData>{}</ChannelData></Spectrum>",
        flat_channels(counts)
    )
}

fn gross_2012(detector: &str, counts: u64) -> String {
    format!("<GrossCounts radDetectorInformationReference='{detector}'><CountData>{counts}</CountData></GrossCounts>")
}

/// Builds a measurement that begins `start` seconds after midnight and lasts for `seconds`.
fn measurement(class: &str, start: u32, seconds: u32, content: &str) -> String {
    let clock = format!("{:02}:{:02}:{:02}", start / 3600, start / 60 % 60, start % 60);
    format!(
        "<RadMeasurement><MeasurementClassCode>{class}</MeasurementClassCode><StartDateTime>2024-05-01T{clock}Z</StartDateTime>\
         <RealTimeDuration>PT{seconds}S</RealTimeDuration>{content}</RadMeasurement>"
    )
}

#[test]
fn exposure_on_several_energy_scales_keeps_the_best_spectrum() {
    let content =
        [("part", 7), ("c", 9), ("wide", 9)].map(|(calibration, counts)| spectrum_2012("g", calibration, counts));
    let all = content.concat() + &gross_2012("g", 1_000) + &gross_2012("n", 3);
    let record = read_text(&document_2012(&format!(
        "{DEFINITIONS}{}",
        measurement("Foreground", 0, 1, &all)
    )))
    .unwrap();
    assert_eq!(record.samples.len(), 1);
    let sample = &record.samples[0];
    assert_eq!(
        (gamma_counts(sample), sample.counts(DetectorKind::Neutron)),
        (450, Some(3))
    );
    assert_eq!(sample.detectors[0].spectrum.as_ref().unwrap().calibration_kev[1], 60.0);
    assert_eq!(
        codes(&record),
        BTreeSet::from([FindingCode::CountedOnce, FindingCode::LiveTimeMissing])
    );
    // Repeat with the 2006 edition, which does not mark the spectra as sharing an interval.
    let spectrum = |width: u32, counts| {
        format!(
            "<Spectrum Detector='A'><RealTime>PT1S</RealTime><LiveTime>PT1S</LiveTime><Calibration><Equation>\
             <Coefficients>0 {width} 0</Coefficients></Equation></Calibration><ChannelData>{}</ChannelData></Spectrum>",
            flat_channels(counts)
        )
    };
    let scales = read_text(&document_2006(
        &(spectrum(10, 7) + &spectrum(60, 9) + &spectrum(180, 9)),
    ))
    .unwrap();
    assert_eq!(scales.samples.iter().map(gamma_counts).collect::<Vec<_>>(), [450]);
    let series = read_text(&document_2006(&(spectrum(60, 7) + &spectrum(60, 9) + &spectrum(61, 8)))).unwrap();
    assert_eq!(
        series.samples.iter().map(gamma_counts).collect::<Vec<_>>(),
        [350, 450, 400]
    );
}

#[test]
fn drops_sample_that_sums_the_others() {
    let slices: Vec<u32> = (0..10).map(|slice| 100 + 7 * slice).collect();
    let parts: String = slices
        .iter()
        .zip(0..)
        .map(|(counts, start)| measurement("Foreground", start, 1, &spectrum_2012("g", "c", *counts)))
        .collect();
    let whole = spectrum_2012("g", "c", slices.iter().sum());
    let expected: Vec<u64> = slices.iter().map(|counts| u64::from(50 * counts)).collect();
    let gamma_counts_per_sample = |content: &str| {
        let record = read_text(&document_2012(&format!("{DEFINITIONS}{content}"))).unwrap();
        let numbers: Vec<u32> = record.samples.iter().map(|sample| sample.number).collect();
        assert_eq!(numbers, (1..).take(numbers.len()).collect::<Vec<_>>());
        record.samples.iter().map(gamma_counts).collect::<Vec<_>>()
    };
    assert_eq!(gamma_counts_per_sample(&parts), expected);
    assert_eq!(
        gamma_counts_per_sample(&(measurement("Foreground", 0, 10, &whole) + &parts)),
        expected,
        "sum precedes its parts"
    );
    // Without start times, the sum is recognised from its counts.
    let untimed = |text: &str| {
        text.replace("<StartDateTime>", "<Remark>")
            .replace("</StartDateTime>", "</Remark>")
    };
    assert_eq!(
        gamma_counts_per_sample(&untimed(&format!(
            "{parts}{}",
            measurement("Foreground", 0, 10, &whole)
        ))),
        expected
    );
    // A sum with a rounding error is recognised because it covers the same time span.
    let approximate_sum = spectrum_2012("g", "c", slices.iter().sum::<u32>() + 1);
    assert_eq!(
        gamma_counts_per_sample(&(parts.clone() + &measurement("Foreground", 0, 10, &approximate_sum))),
        expected
    );
    // A sample with a different class, detector or time is new data, not a duplicate.
    let background = measurement("Background", 0, 10, &whole);
    assert_eq!(gamma_counts_per_sample(&(parts.clone() + &background)).len(), 11);
    let later = measurement("Foreground", 100, 10, &whole).replace("PT10S", "PT12S");
    assert_eq!(gamma_counts_per_sample(&(parts + &later)).len(), 11);
}

#[test]
fn drops_detector_that_sums_the_others() {
    let names = ["a", "b", "c", "d"];
    let declared: String = names
        .iter()
        .chain(&["all"])
        .map(|name| format!("<RadDetectorInformation id='{name}'><RadDetectorCategoryCode>Gamma</RadDetectorCategoryCode></RadDetectorInformation>"))
        .collect();
    let calibration = "<EnergyCalibration id='c'><CoefficientValues>0 60 0</CoefficientValues></EnergyCalibration>";
    let sample = |start: u32, summed: u32| {
        let parts: String = names
            .iter()
            .zip(10 + start..)
            .map(|(name, counts)| spectrum_2012(name, "c", counts))
            .collect();
        measurement("Foreground", start, 1, &(parts + &spectrum_2012("all", "c", summed)))
    };
    let read = |summed: fn(u32) -> u32| {
        let samples: String = (0..3).map(|start| sample(start, summed(start))).collect();
        read_text(&document_2012(&format!("{declared}{calibration}{samples}"))).unwrap()
    };
    let record = read(|start| 4 * start + 46);
    assert!(record.samples.iter().all(|sample| sample.detectors.len() == 4));
    assert_eq!(gamma_counts(&record.samples[0]), 50 * 46);
    assert!(codes(&record).contains(&FindingCode::CountedOnce));
    // A fifth detector whose counts only approximate the sum is treated as real.
    let with_fifth_detector = read(|start| 4 * start + 45);
    assert!(
        with_fifth_detector
            .samples
            .iter()
            .all(|sample| sample.detectors.len() == 5)
    );
}

#[test]
fn merges_nested_and_consecutive_records() {
    let outer = measurement("Foreground", 0, 1, &spectrum_2012("g", "c", 5));
    let inner = measurement("Foreground", 1, 1, &spectrum_2012("g", "c", 6));
    let nested = document_2012(&format!(
        "{DEFINITIONS}{outer}<RadInstrumentData>{inner}<RadInstrumentData/></RadInstrumentData>"
    ));
    let joined = document_2012(&format!("{DEFINITIONS}{outer}"))
        + "\r\n\u{feff}"
        + &document_2012(&format!("{DEFINITIONS}{inner}"));
    // A copy of an earlier measurement does not add a sample.
    let copied = document_2012(&format!(
        "{DEFINITIONS}{outer}{inner}<Extension><RadInstrumentData>{outer}</RadInstrumentData></Extension>"
    ));
    for text in [nested, joined, copied] {
        let record = read_text(&text).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(
            record.samples.iter().map(gamma_counts).collect::<Vec<_>>(),
            [250, 300],
            "{text}"
        );
        assert!(codes(&record).contains(&FindingCode::ElementMisplaced));
    }
}

#[test]
fn derived_data_is_only_a_fallback() {
    let measured = measurement("Foreground", 0, 1, &spectrum_2012("g", "c", 5));
    let derived = |class: &str, counts| {
        measurement(class, 0, 1, &spectrum_2012("g", "c", counts)).replace("RadMeasurement", "DerivedData")
    };
    let read = |content: String| read_text(&document_2012(&format!("{DEFINITIONS}{content}"))).unwrap();
    let mixed = read(measured.clone() + &derived("Foreground", 4) + &derived("Background", 3));
    let found: Vec<_> = mixed
        .samples
        .iter()
        .map(|sample| (sample.class, gamma_counts(sample)))
        .collect();
    assert_eq!(found, [(SampleClass::Foreground, 250), (SampleClass::Background, 150)]);
    assert!(codes(&mixed).is_superset(&BTreeSet::from([
        FindingCode::CountedOnce,
        FindingCode::ElementMisplaced
    ])));
    // Derived results for the same interval count as one exposure.
    let derived_only = read(derived("Foreground", 4) + &derived("Foreground", 3));
    assert_eq!(derived_only.samples.iter().map(gamma_counts).collect::<Vec<_>>(), [200]);
}

#[test]
fn gross_counts_of_dual_mode_detector_are_neutrons() {
    let definitions = DEFINITIONS.replace(
        "Gamma</RadDetectorCategoryCode>",
        "Gamma</RadDetectorCategoryCode><RadDetectorDescription>Gamma and Neutron</RadDetectorDescription>",
    );
    let content = spectrum_2012("g", "c", 5) + &gross_2012("g", 4);
    let record = read_text(&document_2012(&format!(
        "{definitions}{}",
        measurement("Foreground", 0, 1, &content)
    )))
    .unwrap();
    assert_eq!(record.samples.len(), 1);
    assert_eq!(
        (
            gamma_counts(&record.samples[0]),
            record.samples[0].counts(DetectorKind::Neutron)
        ),
        (250, Some(4))
    );
}

#[test]
fn drops_minimum_and_maximum_pseudo_detectors() {
    let names = ["minimumNeutrons", "maximumNeutrons", "totalNeutrons"];
    let declared = names.map(|name| {
        format!("<RadDetectorInformation id='{name}'><RadDetectorCategoryCode>Neutron</RadDetectorCategoryCode></RadDetectorInformation>")
    });
    let counts = [
        gross_2012(names[0], 1),
        gross_2012(names[1], 5),
        gross_2012(names[2], 40),
    ]
    .concat();
    let record = read_text(&document_2012(
        &(declared.concat() + &measurement("Foreground", 0, 20, &counts)),
    ))
    .unwrap();
    assert_eq!(record.samples[0].counts(DetectorKind::Neutron), Some(40));
}

#[test]
fn calibrations_agree_across_models_units_and_references() {
    let spectrum = |attributes: &str, inner: &str| {
        document_2006(&format!(
            "<Spectrum {attributes}><RealTime>PT1S</RealTime><LiveTime>PT1S</LiveTime>{inner}<ChannelData>{}</ChannelData></Spectrum>",
            flat_channels(1)
        ))
    };
    let equation = |attributes: &str, model: &str, values: &str| {
        format!(
            "<Calibration {attributes}><Equation Model='{model}'><Coefficients>{values}</Coefficients></Equation></Calibration>"
        )
    };
    let edges: Vec<String> = (0..50).map(|channel| (60 * channel).to_string()).collect();
    let edges_2012 = format!(
        "<EnergyCalibration id='c'><EnergyBoundaryValues>{}</EnergyBoundaryValues></EnergyCalibration>",
        edges.join(" ")
    );
    let by_edges = document_2012(&(edges_2012 + &measurement("Foreground", 0, 1, &spectrum_2012("g", "c", 1))));
    let shared = equation("ID='en' Type='Energy'", "Polynomial", "0 60 0");
    let shape = equation("ID='shape' Type='FWHM'", "Other", "1 2 3");
    for text in [
        spectrum("", &equation("EnergyUnits='keV'", "Polynomial", "0 60 0")),
        spectrum("", &equation("EnergyUnits='eV'", "Polynomial", "0 60000 0")),
        spectrum("", &equation("EnergyUnits='MeV'", "Polynomial", "0 0.06 0")),
        spectrum("", &equation("", "FullRangeFraction", "0 3000 0")),
        spectrum("", &equation("EnergyUnits='MeV'", "FullRangeFraction", "0 3 0")),
        spectrum("", &equation("", "LowerChannelEdge", &edges.join(" "))),
        spectrum(
            "",
            "<Calibration Type='Energy'><ArrayXY><PointXY><X>1 0</X><Y>60 0</Y></PointXY></ArrayXY></Calibration>",
        ),
        spectrum("CalibrationIDs='shape en'", "").replace(
            "<InstrumentInformation/>",
            &format!("<InstrumentInformation/>{shape}{shared}"),
        ),
        by_edges,
    ] {
        let record = read_text(&text).unwrap_or_else(|error| panic!("{text}: {error}"));
        let calibration = &record.samples[0].detectors[0]
            .spectrum
            .as_ref()
            .unwrap()
            .calibration_kev;
        let energy_at = |channel: f64| calibration.iter().rev().fold(0.0, |sum, term| sum * channel + term);
        assert!(
            energy_at(0.0).abs() < 1e-6 && (energy_at(50.0) - 3_000.0).abs() < 1e-6,
            "{text}: {calibration:?}"
        );
        assert!(
            !codes(&record).contains(&FindingCode::CalibrationOdd),
            "{text}: {:?}",
            record.findings
        );
    }
}

#[test]
fn uses_first_of_two_concatenated_energy_scales() {
    let text = document_2006(&format!(
        "<Spectrum><RealTime>PT1S</RealTime><LiveTime>PT1S</LiveTime><ray:SpectrumSize>50</ray:SpectrumSize><Calibration><Equation>\
         <Coefficients>0 60 0</Coefficients><Coefficients>0 180 0</Coefficients></Equation></Calibration>\
         <ChannelData>{}{}</ChannelData></Spectrum>",
        flat_channels(7),
        flat_channels(3)
    ));
    for spectra in [SpectrumRetention::Keep, SpectrumRetention::SumOnly] {
        let record = read_with(text.as_bytes(), spectra).unwrap();
        assert_eq!(gamma_counts(&record.samples[0]), 350);
    }
    let record = read_text(&text).unwrap();
    assert_eq!(
        record.samples[0].detectors[0].spectrum.as_ref().unwrap().counts.len(),
        50
    );
}

#[test]
fn invalid_duration_fails_only_if_counts_have_no_valid_duration() {
    let with_counts = measurement("Foreground", 0, 1, &spectrum_2012("g", "c", 5));
    for marker in ["PT-0.5S", "soon", ""] {
        let marker = format!(
            "<RadMeasurement><MeasurementClassCode>NotSpecified</MeasurementClassCode><RealTimeDuration>{marker}</RealTimeDuration></RadMeasurement>"
        );
        let record = read_text(&document_2012(&format!("{DEFINITIONS}{marker}{with_counts}"))).unwrap();
        assert_eq!(record.samples.len(), 1);
    }
    let bad_real_time = read_text(&document_2012(&format!(
        "{DEFINITIONS}{}",
        with_counts.replace("<RealTimeDuration>PT1S", "<RealTimeDuration>soon")
    )))
    .unwrap();
    assert_eq!(bad_real_time.samples[0].detectors[0].live_time_us, Some(1_000_000));
    assert!(codes(&bad_real_time).contains(&FindingCode::ValueUnreadable));
    let both_times_bad = with_counts.replace("PT1S", "soon");
    assert!(read_text(&document_2012(&format!("{DEFINITIONS}{both_times_bad}"))).is_err());
}

#[test]
fn each_deviation_of_a_spectrum_is_a_finding() {
    let times = "<RealTime>PT1S</RealTime><LiveTime>PT1S</LiveTime>";
    let cases = [
        (
            format!("<Spectrum Sensor='A'>{times}{CALIBRATION}<ChannelData>1</ChannelData></Spectrum>"),
            FindingCode::AttributeSpelling,
        ),
        (
            format!(
                "<Spectrum>{times}{CALIBRATION}<ChannelData compressionCode='CountedZeroes'>0 3 1</ChannelData></Spectrum>"
            ),
            FindingCode::AttributeSpelling,
        ),
        (
            format!("<Spectrum>{times}{CALIBRATION}<ChannelData>1.25 0.25</ChannelData></Spectrum>"),
            FindingCode::CountsFractional,
        ),
        (
            format!("<Spectrum>{times}<ChannelData>1</ChannelData></Spectrum>"),
            FindingCode::CalibrationOdd,
        ),
        (
            format!(
                "<Spectrum>{times}<Calibration><Equation><Coefficients>1 2 3 4 5</Coefficients></Equation></Calibration><ChannelData>1</ChannelData></Spectrum>"
            ),
            FindingCode::CalibrationOdd,
        ),
        (
            format!("<Spectrum>{CALIBRATION}<ChannelData>1</ChannelData></Spectrum>"),
            FindingCode::LiveTimeMissing,
        ),
        (
            format!("<Spectrum><LiveTime>PT0S</LiveTime>{CALIBRATION}<ChannelData>1</ChannelData></Spectrum>"),
            FindingCode::LiveTimeMissing,
        ),
        (
            format!(
                "<Spectrum><RealTime>PT1S</RealTime><LiveTime>PT2S</LiveTime>{CALIBRATION}<ChannelData>1</ChannelData></Spectrum>"
            ),
            FindingCode::LiveTimeImpossible,
        ),
        (
            format!("<Spectrum SampleNumber='x'>{times}{CALIBRATION}<ChannelData>1</ChannelData></Spectrum>"),
            FindingCode::ValueUnreadable,
        ),
        (
            format!(
                "<Spectrum><StartTime>2010-01-01T00:00:00</StartTime>{times}{CALIBRATION}<ChannelData>1</ChannelData></Spectrum>"
            ),
            FindingCode::TimesMixed,
        ),
        (
            format!(
                "<Spectrum Detector='A' SampleNumber='1'>{times}{CALIBRATION}<ChannelData>1</ChannelData></Spectrum><Spectrum Detector='A' SampleNumber='2'>{times}{CALIBRATION}<ChannelData>1 2</ChannelData></Spectrum>"
            ),
            FindingCode::ChannelsDiffer,
        ),
        (
            format!(
                "<Spectrum SampleNumber='1'>{times}{CALIBRATION}<ChannelData>1</ChannelData></Spectrum><Spectrum SampleNumber='3'>{times}{CALIBRATION}<ChannelData>1</ChannelData></Spectrum>"
            ),
            FindingCode::SampleGap,
        ),
    ];
    for (spectrum, code) in cases {
        let record = read_text(&document_2006(&spectrum)).unwrap_or_else(|error| panic!("{spectrum}: {error}"));
        let mut found = codes(&record);
        assert!(found.remove(&FindingCode::NeutronsAbsent));
        assert_eq!(found, BTreeSet::from([code]), "{spectrum}");
    }
}

#[test]
fn accepts_2006_compression_attribute_in_2012_document() {
    let text = document_2012(
        "<RadMeasurement><MeasurementClassCode>Background</MeasurementClassCode><Spectrum><LiveTimeDuration>PT1S</LiveTimeDuration>\
         <ChannelData Compression='CountedZeroes'>0 5 7</ChannelData></Spectrum></RadMeasurement>",
    );
    let record = read_text(&text).unwrap();
    assert_eq!(
        record.samples[0].detectors[0].spectrum.as_ref().unwrap().counts.len(),
        6
    );
    assert!(codes(&record).contains(&FindingCode::AttributeSpelling));
}

#[test]
fn errors_name_the_element_and_reason() {
    let spectrum = |inner: &str| document_2006(&format!("<Spectrum>{inner}</Spectrum>"));
    for (text, expected) in [
        ("<gpx/>".to_owned(), "gpx"),
        (document_2012(""), "RadMeasurement"),
        (document_2012("<RadMeasurement/>"), "RadMeasurement"),
        (document_2012("<AnalysisResults/>"), "found AnalysisResults instead"),
        (document_2006(""), "Measurement"),
        (
            spectrum("<RealTime>soon</RealTime><ChannelData>1</ChannelData>"),
            "RealTime",
        ),
        (
            spectrum("<LiveTime>-PT1S</LiveTime><ChannelData>1</ChannelData>"),
            "LiveTime",
        ),
        (spectrum("<ChannelData>1 two 3</ChannelData>"), "two"),
        (spectrum("<ChannelData>1 -2</ChannelData>"), "-2"),
        (spectrum("<ChannelData Compression='zip'>1</ChannelData>"), "zip"),
        (
            spectrum("<ChannelData Compression='CountedZeroes'>1 0</ChannelData>"),
            "run of zeros",
        ),
        (
            spectrum("<ChannelData Compression='CountedZeroes'>0 4000000000</ChannelData>"),
            "channels in one spectrum",
        ),
    ] {
        let error = read_text(&text).unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn runs_of_zeros_cannot_fill_memory() {
    let spectrum = "<Spectrum><ChannelData Compression='CountedZeroes'>0 65536</ChannelData></Spectrum>";
    let text = document_2006(&spectrum.repeat(RECORD_CHANNELS_MAX / CHANNELS_MAX + 1));
    let error = read_with(text.as_bytes(), SpectrumRetention::SumOnly).unwrap_err();
    assert!(
        matches!(
            error,
            N42Error::Limit {
                what: "channels in one record",
                ..
            }
        ),
        "{error}"
    );
}

#[test]
fn rejects_malicious_documents_quickly() {
    let deep = "<a>".repeat(100_000);
    let large = vec![b'1'; 50 << 20];
    let wide = format!("<N42InstrumentData>{}</N42InstrumentData>", "<a/>".repeat(1_000_000));
    let entities =
        "<!DOCTYPE x [<!ENTITY a 'aaaaaaaaaa'><!ENTITY b '&a;&a;&a;&a;'>]><N42InstrumentData>&b;</N42InstrumentData>";
    let attributes = format!(
        "<N42InstrumentData {}/>",
        (0..100_000).map(|i| format!("a{i}='' ")).collect::<String>()
    );
    let prefixes = format!(
        "<N42InstrumentData {}/>",
        (0..100_000).map(|i| format!("xmlns:a{i}='' ")).collect::<String>()
    );
    let start = Instant::now();
    for bytes in [
        deep.as_bytes(),
        &large,
        wide.as_bytes(),
        entities.as_bytes(),
        attributes.as_bytes(),
        prefixes.as_bytes(),
    ] {
        let error = read(bytes).unwrap_err();
        assert!(matches!(error, N42Error::Xml(_)), "{error:?}");
    }
    assert!(start.elapsed() < Duration::from_secs(5), "{:?}", start.elapsed());
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        let _ = read(&bytes);
    }

    #[test]
    fn arbitrary_values_in_valid_xml_never_panic(counts in "[ 0-9.eE+-]{0,60}", time in "[-PTDHMS0-9.]{0,12}", start in "[-TZ:+0-9.]{0,24}", flag in "[01a]?") {
        let text = document_2006(&format!(
            "<Spectrum SampleNumber='{flag}'><StartTime>{start}</StartTime><LiveTime>{time}</LiveTime><Occupied>{flag}</Occupied>\
             <ChannelData Compression='CountedZeroes'>{counts}</ChannelData></Spectrum>"
        ));
        let kept = read_text(&text);
        let summed = read_with(text.as_bytes(), SpectrumRetention::SumOnly);
        prop_assert_eq!(kept.is_ok(), summed.is_ok());
    }
}
