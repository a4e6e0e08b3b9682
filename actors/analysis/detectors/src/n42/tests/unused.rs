//! Tests that unused counts, times and calibrations are reported, and that errors identify non-N42 file types.

use super::*;

/// Parses `text` and returns the field of each `ElementUnused` finding.
fn unused_elements(text: &str) -> Vec<String> {
    let record = read_text(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    let unused = record
        .findings
        .iter()
        .filter(|finding| finding.code == FindingCode::ElementUnused);
    unused.map(|finding| finding.field.to_string()).collect()
}

/// Returns `text` with `extra` appended inside the first `parent` element.
fn with_child(text: &str, parent: &str, extra: &str) -> String {
    let end = format!("</{parent}>");
    assert!(text.contains(&end), "{parent}");
    text.replacen(&end, &format!("{extra}{end}"), 1)
}

#[test]
fn reports_unused_2012_elements() {
    let valid = document_2012(
        &(DEFINITIONS.to_owned()
            + &measurement("Foreground", 0, 1, &(spectrum_2012("g", "c", 5) + &gross_2012("n", 2)))),
    );
    let other_scale = "<EnergyCalibration id='c'><CoefficientValues>0 61 0</CoefficientValues></EnergyCalibration>";
    for (parent, extra, reported) in [
        ("Spectrum", "<ChannelData>1 2</ChannelData>", Some("ChannelData")),
        (
            "Spectrum",
            "<LiveTimeDuration>PT2S</LiveTimeDuration>",
            Some("LiveTimeDuration"),
        ),
        (
            "Spectrum",
            "<SpectrumExtension><Gain>2</Gain></SpectrumExtension>",
            Some("SpectrumExtension"),
        ),
        (
            "GrossCounts",
            "<TotalCountData>90</TotalCountData>",
            Some("TotalCountData"),
        ),
        ("RadMeasurement", "<ScaleFactor>2</ScaleFactor>", Some("ScaleFactor")),
        (
            "EnergyCalibration",
            "<EnergyBoundaryValues>0 1</EnergyBoundaryValues>",
            Some("EnergyBoundaryValues"),
        ),
        ("RadInstrumentData", other_scale, Some("EnergyCalibration")),
        (
            "RadInstrumentData",
            "<TotalEfficiencyCalibration/>",
            Some("TotalEfficiencyCalibration"),
        ),
        (
            "RadInstrumentData",
            "<Vendor><ChannelData>1</ChannelData></Vendor>",
            Some("Vendor"),
        ),
        ("RadInstrumentData", "<Vendor><Colour>red</Colour></Vendor>", None),
        ("RadInstrumentData", DEFINITIONS, None),
        (
            "RadMeasurement",
            "<Remark>x</Remark><DoseRate><DoseRateValue>1</DoseRateValue></DoseRate>",
            None,
        ),
    ] {
        assert_eq!(
            unused_elements(&with_child(&valid, parent, extra)),
            Vec::from_iter(reported),
            "{extra}"
        );
    }
}

#[test]
fn reports_unused_2006_elements() {
    let valid = document_2006(&format!(
        "<Spectrum Detector='A'>{CALIBRATION}<ChannelData>1 2</ChannelData></Spectrum>\
         <GrossCountMeasurement Detector='N' DetectorType='Neutron'><GrossCounts>2</GrossCounts></GrossCountMeasurement>"
    ));
    let for_unknown_detector =
        "<NonlinearityCorrection Detector='B'><Deviation>60 -20</Deviation></NonlinearityCorrection>";
    for (parent, extra, reported) in [
        ("Spectrum", CALIBRATION, Some("Calibration")),
        (
            "Spectrum",
            "<Calibration Type='AbsoluteEfficiency'/>",
            Some("Calibration"),
        ),
        ("Measurement", CALIBRATION, Some("Calibration")),
        ("Measurement", for_unknown_detector, Some("NonlinearityCorrection")),
        ("Equation", "<Coefficients>0 9 0</Coefficients>", Some("Coefficients")),
        ("Calibration", "<GainShift>1.1</GainShift>", Some("GainShift")),
        (
            "GrossCountMeasurement",
            "<GrossCounts>7</GrossCounts>",
            Some("GrossCounts"),
        ),
        (
            "GrossCountMeasurement",
            "<BackgroundCounts>7</BackgroundCounts>",
            Some("BackgroundCounts"),
        ),
        (
            "DetectorData",
            "<CountDoseData DetectorType='Gamma'><CountRate>9</CountRate></CountDoseData>",
            Some("CountRate"),
        ),
        (
            "DetectorData",
            "<Vendor><DeadTime>PT1S</DeadTime></Vendor>",
            Some("DeadTime"),
        ),
        ("DetectorData", "<Speed>2</Speed>", None),
    ] {
        assert_eq!(
            unused_elements(&with_child(&valid, parent, extra)),
            Vec::from_iter(reported),
            "{extra}"
        );
    }
    assert_eq!(
        unused_elements(&valid.replace("<ChannelData>", "<ChannelData Start='20'>")),
        ["ChannelData"]
    );
    let many: String = (0..100).map(|number| format!("<Own{number}>1</Own{number}>")).collect();
    assert_eq!(
        unused_elements(&with_child(&valid, "Spectrum", &many)).len(),
        9,
        "eight individual findings, plus one for the rest"
    );
}

#[test]
fn wrong_file_type_error_names_the_type_and_remedy() {
    for (file, name, advice) in [
        ("26-spectrum.spe", "SPE", "convert it to N42"),
        ("26-image.tif", "TIFF", "X-ray image"),
        ("26-table.xlsx", "workbook", "export"),
        ("17-priced.xml", "declaration", "as the declaration"),
    ] {
        let Some(bytes) = test_data::load(&format!("faults-0.2/{file}")) else {
            continue;
        };
        let error = read(&bytes).unwrap_err().to_string();
        assert!(error.contains(name) && error.contains(advice), "{file}: {error}");
    }
    let error = read(b"PK\x03\x04\x14\x00\x00\x00").unwrap_err().to_string();
    assert!(error.contains("a ZIP archive") && error.contains("unpack"), "{error}");
}
