//! Tests for detector metadata (material, resolution, energy windows, non-linearity) and for grouping counts into
//! samples.

use portcullis_domain::reading::DetectorMaterial;

use super::*;

/// Parses a single-sample document and returns its first detector's counts, in the form that a streaming portal sends.
fn first_detector(text: &str) -> DetectorCounts {
    let record = read_text(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    assert_eq!(record.samples.len(), 1, "{text}");
    RadiationSample::from(record.samples[0].clone()).detectors.remove(0)
}

fn definitions_with_kind(code: &str) -> String {
    let category = "</RadDetectorCategoryCode>";
    DEFINITIONS.replacen(
        category,
        &format!("{category}<RadDetectorKindCode>{code}</RadDetectorKindCode>"),
        1,
    )
}

#[test]
fn parses_2012_material_and_resolution() {
    let fwhm = "<FWHMCalibration id='r'><EnergyValues>100 400 1600</EnergyValues><FWHMValues>10 20 40</FWHMValues></FWHMCalibration>";
    let content = measurement("Foreground", 0, 1, &spectrum_2012("g", "c", 5));
    let description = first_detector(&document_2012(&format!(
        "{}{fwhm}{content}",
        definitions_with_kind("LaBr3")
    )))
    .description;
    assert_eq!(description.material, Some(DetectorMaterial::LaBr3));
    assert!((description.fwhm_662_kev.unwrap() - 661.657_f64.sqrt()).abs() < 1e-6);
    let undeclared = first_detector(&document_2012(&format!("{DEFINITIONS}{content}")));
    assert_eq!(undeclared.description, DetectorDescription::default());
}

#[test]
fn converts_germanium_resolution_from_channels_to_kev() {
    let Some(bytes) = test_data::load("n42/passthrough.n42") else {
        return;
    };
    let record = read_with(&bytes, SpectrumRetention::SumOnly).unwrap();
    for detector in record.samples.iter().flat_map(|sample| &sample.detectors) {
        assert_eq!(detector.description.material, Some(DetectorMaterial::HpGe));
        assert!(
            (1.2..2.0).contains(&detector.description.fwhm_662_kev.unwrap()),
            "{detector:?}"
        );
    }
}

#[test]
fn parses_energy_windows_from_one_list_or_several_elements() {
    let ranges = |id: &str, starts: &str, ends: &str| {
        format!(
            "<EnergyWindows id='{id}'><WindowStartEnergyValues>{starts}</WindowStartEnergyValues>\
             <WindowEndEnergyValues>{ends}</WindowEndEnergyValues></EnergyWindows>"
        )
    };
    let counts = |id: &str, values: &str| {
        format!(
            "<GrossCounts radDetectorInformationReference='g' energyWindowsReference='{id}'><CountData>{values}</CountData></GrossCounts>"
        )
    };
    let xml_2012 = |ranges: String, counts: String| {
        document_2012(&(definitions_with_kind("PVT") + &ranges + &measurement("Foreground", 0, 1, &counts)))
    };
    let xml_2006 = |start: u32, end: u32, counts: u32| {
        format!(
            "<GrossCountMeasurement><DetectorType>PVT</DetectorType><WindowStart Units='keV'>{start}</WindowStart>\
             <WindowEnd Units='keV'>{end}</WindowEnd><GrossCounts>{counts}</GrossCounts></GrossCountMeasurement>"
        )
    };
    for text in [
        xml_2012(ranges("w", "20 200", "200 3000"), counts("w", "70 30")),
        xml_2012(
            ranges("low", "20", "200") + &ranges("high", "200", "3000"),
            gross_2012("g", 100) + &counts("high", "30") + &counts("low", "70"),
        ),
        document_2006(&(xml_2006(20, 200, 70) + &xml_2006(200, 3_000, 30))),
    ] {
        let panel = first_detector(&text);
        let windows: Vec<_> = panel
            .windows
            .iter()
            .map(|window| (window.range_kev, window.counts))
            .collect();
        assert_eq!(
            windows,
            [(Some((20.0, 200.0)), 70), (Some((200.0, 3_000.0)), 30)],
            "{text}"
        );
        assert_eq!(
            (panel.counts, panel.description.material),
            (100, Some(DetectorMaterial::Pvt))
        );
    }
}

#[test]
fn deviation_pairs_correct_line_energy_in_both_editions() {
    // The uncorrected calibration polynomial puts this line at 78 to 81 keV.
    let line = "<ChannelData>".to_owned() + &"0 ".repeat(26) + "1000 " + &"0 ".repeat(997) + "</ChannelData>";
    let pairs =
        "<NonlinearityCorrection><Deviation>60 -20</Deviation><Deviation>1460 0</Deviation></NonlinearityCorrection>";
    let pairs_for_a = pairs.replacen('>', " Detector='A'>", 1);
    let xml_2006 = |inline: &str, shared: &str, detector: &str| {
        let information = format!("<InstrumentInformation>{shared}</InstrumentInformation>");
        document_2006(&format!(
            "<Spectrum Detector='{detector}'>{CALIBRATION}{inline}{line}</Spectrum>"
        ))
        .replace("<InstrumentInformation/>", &information)
    };
    let xml_2012 = document_2012(&format!(
        "<EnergyCalibration id='c'><CoefficientValues>0 3 0</CoefficientValues><EnergyValues>60 1460</EnergyValues>\
         <EnergyDeviationValues>-20 0</EnergyDeviationValues></EnergyCalibration>{}",
        measurement(
            "Foreground",
            0,
            1,
            &format!("<Spectrum energyCalibrationReference='c'>{line}</Spectrum>")
        )
    ));
    for (text, expected_kev) in [
        (xml_2006(pairs, "", "A"), 59.6),
        (xml_2006("", pairs, "A"), 59.6),
        (xml_2006("", &pairs_for_a, "A"), 59.6),
        (xml_2006("", &pairs_for_a, "B"), 79.5),
        (xml_2012, 59.6),
    ] {
        let spectrum = first_detector(&text).spectrum.unwrap();
        let energy = |channel: usize| calibration::evaluate_polynomial(&spectrum.calibration_kev, channel as f64 + 0.5);
        let weighted = spectrum
            .counts
            .iter()
            .enumerate()
            .map(|(channel, counts)| energy(channel) * f64::from(*counts));
        let centroid = weighted.sum::<f64>() / 1_000.0;
        assert!(
            (centroid - expected_kev).abs() < 1.0,
            "{centroid} keV, not {expected_kev}"
        );
    }
}

#[test]
fn merges_partial_samples_of_one_interval() {
    let neutrons = "</DetectorMeasurement><DetectorMeasurement Detector='N' DetectorType='Neutron'>\
                    <GrossCountMeasurement><GrossCounts>4</GrossCounts></GrossCountMeasurement></DetectorMeasurement>";
    let xml_2006 = |number: &str, source: &str| {
        document_2006(&format!(
            "<Spectrum {number}>{source}<ChannelData>1 2</ChannelData></Spectrum>"
        ))
        .replace("</DetectorMeasurement>", neutrons)
    };
    let per_detector =
        measurement("Foreground", 0, 1, &gross_2012("g", 3)) + &measurement("Foreground", 0, 1, &gross_2012("n", 4));
    for (text, class) in [
        (
            xml_2006("", "<SourceType>Background</SourceType>"),
            SampleClass::Background,
        ),
        (
            xml_2006("SampleNumber='7'", "<SourceType>Item</SourceType>"),
            SampleClass::Foreground,
        ),
        (xml_2006("SampleNumber='7'", ""), SampleClass::Unspecified),
        (
            document_2012(&format!("{DEFINITIONS}{per_detector}")),
            SampleClass::Foreground,
        ),
    ] {
        let samples = read_text(&text).unwrap().samples;
        let summary = |sample: &Sample| (sample.class, gamma_counts(sample), sample.counts(DetectorKind::Neutron));
        assert_eq!(
            samples.iter().map(summary).collect::<Vec<_>>(),
            [(class, 3, Some(4))],
            "{text}"
        );
    }
}

#[test]
fn long_unoccupied_sample_is_labelled_background() {
    let interval = |seconds: u32, occupied: u8| {
        format!(
            "<DetectorData><SampleRealTime>PT{seconds}S</SampleRealTime><Occupied>{occupied}</Occupied>\
             <DetectorMeasurement DetectorType='Gamma'><GrossCounts>{}</GrossCounts></DetectorMeasurement></DetectorData>",
            400 * seconds
        )
    };
    let intervals = [interval(30, 0), interval(1, 0), interval(1, 1)].concat();
    let record = read_text(&format!(
        "<N42InstrumentData><Measurement>{intervals}</Measurement></N42InstrumentData>"
    ))
    .unwrap();
    let classes: Vec<_> = record.samples.iter().map(|sample| sample.class).collect();
    assert_eq!(
        classes,
        [
            SampleClass::Background,
            SampleClass::Unspecified,
            SampleClass::Unspecified
        ]
    );
}
