//! Parses the 2012 edition of N42.42: `RadInstrumentData/RadMeasurement/Spectrum`, which refers to detectors and
//! calibrations by id.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::reading::DetectorDescription;

use super::calibration::EnergyScale;
use super::description::{self, Resolution};
use super::elements::{InheritedTimes, parse_flag, parse_local_start_time, parse_start_time, uses_counted_zeros};
use super::notes::{FindingCollector, escaped};
use super::samples::{DetectorEntry, Interval, IntervalKey, SampleCollector, channel_text};
use super::windows::WindowRanges;
use super::{
    DetectorInfo, DetectorKind, DetectorSample, Instrument, N42Error, SampleClass, dedup, location_of, values,
};
use crate::xml::Element;

/// Element names for real (elapsed) time. The second name comes from the 2006 edition.
pub(super) const REAL_TIME_NAMES: [&str; 2] = ["RealTimeDuration", "RealTime"];
/// Element names for live time, which excludes the detector's dead time. The second name comes from the 2006 edition.
pub(super) const LIVE_TIME_NAMES: [&str; 2] = ["LiveTimeDuration", "LiveTime"];

/// Definitions that measurements refer to, keyed by id.
struct References<'e> {
    scales: BTreeMap<&'e str, EnergyScale>,
    resolutions: BTreeMap<&'e str, Resolution>,
    windows: BTreeMap<&'e str, WindowRanges>,
    /// Detectors that report gamma rays as spectra and neutrons as gross counts.
    dual_mode_detectors: BTreeSet<&'e str>,
}

/// Parses `records` as a single record, because a device may write a separate record for each interval.
pub(super) fn read<'e>(
    records: &[&'e Element<'_>],
    samples: &mut SampleCollector<'e>,
    notes: &mut FindingCollector,
) -> Result<Instrument, N42Error> {
    let children = |name: &'static str| records.iter().flat_map(move |record| record.children(name));
    let mut references = References {
        scales: BTreeMap::new(),
        resolutions: BTreeMap::new(),
        windows: BTreeMap::new(),
        dual_mode_detectors: BTreeSet::new(),
    };
    for information in children("RadDetectorInformation") {
        let name = information.attribute("id").unwrap_or_default();
        let description = information.text_at(&["RadDetectorDescription"]).unwrap_or_default();
        if mentions(description, "gamma") && mentions(description, "neutron") {
            references.dual_mode_detectors.insert(name);
        }
        samples.declare(
            information,
            DetectorInfo {
                name: name.to_owned(),
                kind: parse_detector_kind(information.text_at(&["RadDetectorCategoryCode"])),
                description: information.text_at(&["RadDetectorKindCode"]).map(str::to_owned),
            },
        )?;
        let texts = [
            "RadDetectorKindCode",
            "RadDetectorDescription",
            "RadDetectorName",
            "Remark",
        ];
        let texts = texts.iter().flat_map(|name| information.children(name));
        samples.update_description(name, description::from_texts(texts.map(Element::trimmed_text)));
    }
    for calibration in children("FWHMCalibration") {
        let id = calibration.attribute("id").unwrap_or_default();
        if let Some(resolution) = Resolution::parse_2012(calibration, notes) {
            references.resolutions.entry(id).or_insert(resolution);
        }
    }
    for calibration in children("EnergyCalibration") {
        let id = calibration.attribute("id").unwrap_or_default();
        if !references.scales.contains_key(id)
            && let Some(scale) = EnergyScale::parse_2012(calibration, notes)
        {
            references.scales.insert(id, scale);
        }
    }
    for windows in children("EnergyWindows") {
        match windows.attribute("id").zip(WindowRanges::parse_2012(windows)) {
            Some((id, parsed)) => _ = references.windows.entry(id).or_insert(parsed),
            None => notes.add(FindingCode::ElementUnused, "EnergyWindows", || {
                detail!("n42-energy-windows-invalid")
            }),
        }
    }
    let mut position = 0;
    for measurement in children("RadMeasurement") {
        read_measurement(measurement, position, &references, samples, notes)?;
        position += 1;
    }
    // `DerivedData` is computed from measurements, so it is used only if those measurements are missing. Foreground and
    // background are considered separately.
    let measured = [
        SampleClass::Foreground,
        SampleClass::Background,
        SampleClass::Calibration,
        SampleClass::Unspecified,
    ]
    .map(|class| (class, samples.has_class(class)));
    let has_non_background = measured
        .iter()
        .any(|(class, present)| *present && *class != SampleClass::Background);
    let mut intervals: BTreeMap<(Option<&str>, Option<&str>), usize> = BTreeMap::new();
    for derived in children("DerivedData") {
        let class = parse_class(derived, &mut FindingCollector::new(Vec::new()));
        let has_original = match class {
            SampleClass::Background => measured.contains(&(class, true)),
            _ => has_non_background,
        };
        if has_original {
            dedup::report_duplicate(notes, "DerivedData", || detail!("n42-derived-data-ignored"));
            continue;
        }
        notes.add(FindingCode::ElementMisplaced, "DerivedData", || {
            detail!("n42-derived-data-used")
        });
        // Derived results with the same start and duration describe one exposure, so they share a position.
        let times = (
            derived.text_at(&["StartDateTime"]),
            derived.text_at(&[REAL_TIME_NAMES[0]]),
        );
        position += 1;
        let interval_position = match times {
            (None, None) => position,
            times => *intervals.entry(times).or_insert(position),
        };
        read_measurement(derived, interval_position, &references, samples, notes)?;
    }
    let information = children("RadInstrumentInformation").next();
    Ok(information.map(read_instrument).unwrap_or_default())
}

fn mentions(text: &str, word: &str) -> bool {
    text.to_ascii_lowercase().contains(word)
}

fn read_instrument(information: &Element<'_>) -> Instrument {
    let text = |name: &str| information.text_at(&[name]).map(str::to_owned);
    Instrument {
        manufacturer: text("RadInstrumentManufacturerName"),
        model: text("RadInstrumentModelName"),
        serial: text("RadInstrumentIdentifier"),
        class: text("RadInstrumentClassCode"),
        lane_number: None,
    }
}

fn read_measurement<'e>(
    measurement: &'e Element<'_>,
    position: usize,
    references: &References<'e>,
    samples: &mut SampleCollector<'e>,
    notes: &mut FindingCollector,
) -> Result<(), N42Error> {
    let mut inherited = InheritedTimes::default();
    inherited.update(measurement, &REAL_TIME_NAMES, &LIVE_TIME_NAMES, notes);
    let interval = Interval {
        key: IntervalKey::Position(position),
        position,
        class: parse_class(measurement, notes),
        start_ms: parse_start_time(measurement, &["StartDateTime", "StartTime"], notes),
        local_start_ms: parse_local_start_time(measurement, &["StartDateTime", "StartTime"]),
        has_own_start: true,
        real_time_us: inherited.real_us,
        occupied: measurement
            .text_at(&["OccupancyIndicator"])
            .or_else(|| measurement.text_at(&["Occupied"]))
            .and_then(|flag| parse_flag(flag, "OccupancyIndicator", notes)),
        key_is_unique: true,
    };
    for element in &measurement.children {
        let entry = match element.name {
            "Spectrum" => read_spectrum(element, &inherited, references, samples, notes)?,
            "GrossCounts" => read_gross_counts(element, &inherited, references, samples, notes)?,
            _ => None,
        };
        if let Some(entry) = entry {
            samples.add(element, interval, entry, None, notes)?;
        }
    }
    Ok(())
}

fn read_spectrum<'e>(
    element: &'e Element<'_>,
    inherited: &InheritedTimes,
    references: &References<'e>,
    samples: &mut SampleCollector<'e>,
    notes: &mut FindingCollector,
) -> Result<Option<DetectorEntry<'e>>, N42Error> {
    let Some(data) = data_element(element, "ChannelData", notes) else {
        return Ok(None);
    };
    let detector = detector_name(element, DetectorKind::Gamma, samples);
    let kind = samples.kind_of(&detector).unwrap_or(DetectorKind::Gamma);
    let counted_zeros = uses_counted_zeros(data, "compressionCode", "Compression", notes)?;
    let reference = element.attribute("energyCalibrationReference").unwrap_or_default();
    let scale = match (references.scales.get(reference), references.scales.first_key_value()) {
        (Some(scale), _) => Some(scale),
        // If there is only one calibration, use it even though its id does not match.
        (None, Some((id, scale))) if references.scales.len() == 1 => {
            notes.add(FindingCode::CalibrationOdd, "energyCalibrationReference", || {
                detail!(
                    "n42-calibration-reference-unknown",
                    reference = escaped(&values::shortened(reference)),
                    used = escaped(&id)
                )
            });
            Some(scale)
        }
        (None, _) => {
            if kind == DetectorKind::Gamma {
                notes.add(FindingCode::CalibrationOdd, "Coefficients", || {
                    detail!("n42-calibration-missing")
                });
            }
            None
        }
    };
    let parsed = samples.parse_spectrum(data, counted_zeros, scale, 1, &detector, notes)?;
    let (real, live) = inherited.resolve(element, &REAL_TIME_NAMES, &LIVE_TIME_NAMES, notes)?;
    let resolution = resolution(element, references, samples);
    Ok(Some(DetectorEntry {
        sample: DetectorSample {
            detector,
            kind,
            real_time_us: real.or(inherited.real_us),
            live_time_us: live,
            counts: parsed.counts,
            spectrum: parsed.spectrum,
            windows: Vec::new(),
            description: DetectorDescription {
                material: None,
                fwhm_662_kev: resolution.and_then(|curve| curve.fwhm_662_kev(&parsed.scale, parsed.channels, notes)),
            },
        },
        gross: None,
        channels_text: channel_text(data),
        channels: parsed.channels,
        range_kev: parsed.range_kev,
        start_ms: None,
    }))
}

/// Returns the resolution calibration that `spectrum` refers to. If there is none, but the record has exactly one
/// resolution calibration and one gamma detector, returns that calibration.
fn resolution(
    spectrum: &Element<'_>,
    references: &References<'_>,
    samples: &SampleCollector<'_>,
) -> Option<Resolution> {
    let resolutions = &references.resolutions;
    let referenced = spectrum
        .attribute("FWHMCalibrationReference")
        .and_then(|id| resolutions.get(id));
    let unambiguous = resolutions.len() == 1 && samples.sole_detector(DetectorKind::Gamma).is_some();
    referenced
        .or(resolutions.values().next().filter(|_| unambiguous))
        .copied()
}

fn read_gross_counts<'e>(
    element: &'e Element<'_>,
    inherited: &InheritedTimes,
    references: &References<'e>,
    samples: &mut SampleCollector<'e>,
    notes: &mut FindingCollector,
) -> Result<Option<DetectorEntry<'e>>, N42Error> {
    let Some(data) = data_element(element, "CountData", notes) else {
        return Ok(None);
    };
    let detector = detector_name(element, DetectorKind::Neutron, samples);
    let kind_from_name = mentions(&detector, "neutron").then_some(DetectorKind::Neutron);
    let kind = match references.dual_mode_detectors.contains(detector.as_str()) {
        true => DetectorKind::Neutron,
        false => samples
            .kind_of(&detector)
            .or(kind_from_name)
            .unwrap_or(DetectorKind::Other),
    };
    if kind == DetectorKind::Other {
        notes.add(FindingCode::ElementMissing, "RadDetectorCategoryCode", || {
            detail!("n42-detector-type-missing", detector = escaped(&detector))
        });
    }
    let (real, live) = inherited.resolve(element, &REAL_TIME_NAMES, &LIVE_TIME_NAMES, notes)?;
    let real = real.or(inherited.real_us);
    let reference = element.attribute("energyWindowsReference").filter(|id| !id.is_empty());
    let windows = reference.map(|id| references.windows.get(id));
    let counts =
        super::windows::parse_counts(channel_text(data), kind, windows, live.or(real), notes).map_err(|why| {
            N42Error::Value {
                element: data.name.to_owned(),
                place: location_of(data, "GrossCounts"),
                why,
            }
        })?;
    Ok(Some(DetectorEntry::from_gross_counts(
        detector,
        kind,
        (real, live),
        counts,
    )))
}

/// Returns the child `name`, which holds the counts. Adds a finding and returns `None` if it is missing or empty.
fn data_element<'e, 'a>(
    element: &'e Element<'a>,
    name: &'static str,
    notes: &mut FindingCollector,
) -> Option<&'e Element<'a>> {
    let data = element.child(name).filter(|data| !channel_text(data).trim().is_empty());
    if data.is_none() {
        notes.add(FindingCode::ElementMissing, name, || {
            detail!("n42-data-element-missing", parent = element.name)
        });
    }
    data
}

/// Returns the name of the detector that `element` refers to. Without a reference, falls back to the only detector of
/// `default_kind`, or else to an empty name.
fn detector_name(element: &Element<'_>, default_kind: DetectorKind, samples: &SampleCollector<'_>) -> String {
    match element.attribute("radDetectorInformationReference") {
        None | Some("") => samples.sole_detector(default_kind).unwrap_or_default().to_owned(),
        Some(name) => name.to_owned(),
    }
}

fn parse_detector_kind(text: Option<&str>) -> DetectorKind {
    match text {
        Some(text) if text.eq_ignore_ascii_case("Gamma") => DetectorKind::Gamma,
        Some(text) if text.eq_ignore_ascii_case("Neutron") => DetectorKind::Neutron,
        _ => DetectorKind::Other,
    }
}

fn parse_class(measurement: &Element<'_>, notes: &mut FindingCollector) -> SampleClass {
    let Some(code) = measurement.text_at(&["MeasurementClassCode"]) else {
        notes.add(FindingCode::ElementMissing, "MeasurementClassCode", || {
            detail!("n42-class-code-missing")
        });
        return SampleClass::Unspecified;
    };
    let known = [
        ("Foreground", SampleClass::Foreground),
        ("Background", SampleClass::Background),
        ("Calibration", SampleClass::Calibration),
        ("IntrinsicActivity", SampleClass::Calibration),
        ("NotSpecified", SampleClass::Unspecified),
    ];
    let found = known.iter().find(|(word, _)| code.eq_ignore_ascii_case(word));
    found.map_or_else(
        || {
            notes.add(FindingCode::ValueUnreadable, "MeasurementClassCode", || {
                detail!("n42-class-code-invalid", text = escaped(&values::shortened(code)))
            });
            SampleClass::Unspecified
        },
        |(_, class)| *class,
    )
}
