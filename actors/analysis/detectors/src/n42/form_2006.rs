//! Parses the 2006 edition of N42.42:
//! `N42InstrumentData/Measurement/DetectorData/DetectorMeasurement/SpectrumMeasurement/Spectrum`.
//!
//! Devices omit levels, and put times, detector names and sample numbers at varying depths. The parser therefore passes
//! a context down the tree, and the innermost value wins.

use std::collections::BTreeMap;
use std::rc::Rc;

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::reading::DetectorDescription;

use super::calibration::EnergyScale;
use super::description::{self, Resolution};
use super::deviations::DeviationPairs;
use super::elements::{InheritedTimes, parse_flag, parse_local_start_time, parse_start_time, uses_counted_zeros};
use super::notes::{FindingCollector, escaped};
use super::samples::{DetectorEntry, Interval, IntervalKey, SampleCollector, channel_text};
use super::windows::WindowRanges;
use super::{
    DetectorInfo, DetectorKind, DetectorSample, Instrument, N42Error, SampleClass, location_of, values, windows,
};
use crate::xml::Element;

/// Elements that contain a count without a spectrum. Their structure varies between devices.
pub(super) const GROSS_COUNTS: [&str; 4] = [
    "GrossCountMeasurement",
    "GrossCountData",
    "GrossCounts",
    "CountDoseData",
];
/// Children of `GROSS_COUNTS` elements that contain the count itself.
const COUNT_VALUES: [&str; 6] = [
    "CountData",
    "GrossCounts",
    "GrossCount",
    "Counts",
    "NeutronCounts",
    "GammaCounts",
];
/// Element names for real (elapsed) time. The second name comes from the 2012 edition.
pub(super) const REAL_TIME_NAMES: [&str; 3] = ["RealTime", "RealTimeDuration", "SampleRealTime"];
/// Element names for live time, which excludes the detector's dead time. The second name comes from the 2012 edition.
pub(super) const LIVE_TIME_NAMES: [&str; 3] = ["LiveTime", "LiveTimeDuration", "SampleLiveTime"];

/// Values inherited from enclosing elements.
#[derive(Debug, Clone)]
struct Context {
    /// The ordinal of the enclosing `Measurement` or `DetectorData` element in the document.
    position: usize,
    sample_number: Option<u32>,
    start_ms: Option<i64>,
    local_start_ms: Option<i64>,
    /// Whether the start time belongs to this interval, rather than to the whole measurement.
    has_own_start: bool,
    inherited_times: InheritedTimes,
    /// Whether a vehicle was in the portal.
    occupied: Option<bool>,
    detector: String,
    kind: Option<DetectorKind>,
    description: DetectorDescription,
}

/// Calibrations shared between spectra, either by id or because a device writes them only in the first sample.
#[derive(Default)]
struct Calibrations<'e> {
    scales_by_id: BTreeMap<&'e str, Rc<EnergyScale>>,
    last_scale_by_detector: BTreeMap<String, Rc<EnergyScale>>,
    resolutions: BTreeMap<&'e str, Resolution>,
    /// Non-linearity corrections by detector name. The empty name applies to all detectors.
    deviations: BTreeMap<&'e str, Option<Rc<DeviationPairs>>>,
}

impl<'e> Calibrations<'e> {
    /// Collects the `NonlinearityCorrection`s of an element and its `InstrumentInformation`. They apply until replaced.
    fn collect_deviations(&mut self, element: &'e Element<'_>, detector: &'e str, notes: &mut FindingCollector) {
        for parent in element.children("InstrumentInformation").chain([element]) {
            for correction in parent.children("NonlinearityCorrection") {
                let detector = correction.attribute("Detector").unwrap_or(detector);
                self.deviations
                    .insert(detector, DeviationPairs::parse_2006(correction, notes).map(Rc::new));
            }
        }
    }

    /// Applies the spectrum's non-linearity correction to `scale`, falling back to the detector's.
    fn corrected(
        &self,
        scale: Rc<EnergyScale>,
        spectrum: &Element<'_>,
        detector: &str,
        notes: &mut FindingCollector,
    ) -> Rc<EnergyScale> {
        let mut parents = spectrum.children("Calibration").chain([spectrum]);
        let deviations = match parents.find_map(|parent| parent.child("NonlinearityCorrection")) {
            Some(inline) => DeviationPairs::parse_2006(inline, notes).map(Rc::new),
            None => self
                .deviations
                .get(detector)
                .or(self.deviations.get(""))
                .cloned()
                .flatten(),
        };
        match deviations {
            Some(deviations) => Rc::new(EnergyScale::Corrected(scale, deviations)),
            None => scale,
        }
    }

    /// Returns the spectrum's inline resolution calibration, or else a referenced one.
    fn resolution(&self, spectrum: &Element<'_>, notes: &mut FindingCollector) -> Option<Resolution> {
        let inline = spectrum
            .children("Calibration")
            .find_map(|inline| Resolution::parse_2006(inline, notes));
        let mut references = spectrum
            .attribute("CalibrationIDs")
            .unwrap_or_default()
            .split_ascii_whitespace();
        inline.or_else(|| references.find_map(|id| self.resolutions.get(id).copied()))
    }
}

/// Parses related `records` into `samples`. `roots` are the root elements of the enclosing documents, which may also
/// contain shared data.
pub(super) fn read<'e>(
    roots: &[&'e Element<'_>],
    records: &[&'e Element<'_>],
    samples: &mut SampleCollector<'e>,
    notes: &mut FindingCollector,
) -> Result<Instrument, N42Error> {
    let mut calibrations = Calibrations::default();
    let all_elements = || roots.iter().flat_map(|root| root.self_and_descendants());
    let shared = all_elements().filter(|element| element.name == "Calibration");
    for calibration in shared {
        if let Some(id) = calibration.attribute("ID")
            && !calibrations.scales_by_id.contains_key(id)
            && let Some(scale) = EnergyScale::parse_2006(calibration, notes)
        {
            calibrations.scales_by_id.insert(id, Rc::new(scale));
        }
        if let Some(id) = calibration.attribute("ID")
            && let Some(resolution) = Resolution::parse_2006(calibration, notes)
        {
            calibrations.resolutions.entry(id).or_insert(resolution);
        }
    }
    for root in roots {
        calibrations.collect_deviations(root, "", notes);
    }
    let mut instrument: Option<Instrument> = None;
    let mut position = 0;
    for record in records {
        if !roots.iter().any(|root| std::ptr::eq(*root, *record)) {
            calibrations.collect_deviations(record, "", notes);
        }
        // Some devices describe the instrument once for all measurements.
        let record_info = record.child("InstrumentInformation").into_iter();
        let measurement_info = record
            .children("Measurement")
            .filter_map(|child| child.child("InstrumentInformation"));
        for information in record_info.chain(measurement_info) {
            let found = read_instrument(information);
            declare_detectors(information, samples)?;
            match &instrument {
                None => instrument = Some(found),
                Some(first) if *first != found => {
                    notes.add(FindingCode::ValueUnreadable, "InstrumentInformation", || {
                        detail!("n42-instruments-differ")
                    });
                }
                Some(_) => {}
            }
        }
        for measurement in record.children("Measurement") {
            position += 1;
            let outer = Context {
                position,
                sample_number: None,
                start_ms: None,
                local_start_ms: None,
                has_own_start: false,
                inherited_times: InheritedTimes::default(),
                occupied: None,
                detector: String::new(),
                kind: None,
                description: DetectorDescription::default(),
            };
            let mut ctx = inner_context(measurement, &outer, notes);
            // The start time of a whole measurement is not the start time of each interval.
            ctx.has_own_start = false;
            walk(measurement, &ctx, &mut position, &mut calibrations, samples, notes)?;
        }
    }
    let mut corrected_detectors = calibrations.deviations.keys();
    if let Some(name) = corrected_detectors.find(|name| !name.is_empty() && samples.kind_of(name).is_none()) {
        notes.add(FindingCode::ElementUnused, "NonlinearityCorrection", || {
            detail!(
                "n42-correction-without-spectrum",
                detector = escaped(&values::shortened(name))
            )
        });
    }
    if instrument.is_none() {
        // A document that wraps the record in an event report has the instrument information outside the record.
        let outside = all_elements().find(|element| element.name == "InstrumentInformation");
        instrument = outside.map(read_instrument);
    }
    if instrument.is_none() {
        notes.add(FindingCode::ElementMissing, "InstrumentInformation", || {
            detail!("n42-instrument-missing")
        });
    }
    Ok(instrument.unwrap_or_default())
}

fn read_instrument(information: &Element<'_>) -> Instrument {
    let text = |name: &str| information.text_at(&[name]).map(str::to_owned);
    Instrument {
        manufacturer: text("Manufacturer"),
        model: text("InstrumentModel"),
        serial: text("InstrumentID"),
        class: text("InstrumentType"),
        lane_number: information
            .text_at(&["LaneNumber"])
            .and_then(|number| number.parse().ok()),
    }
}

fn declare_detectors(information: &Element<'_>, samples: &mut SampleCollector<'_>) -> Result<(), N42Error> {
    for status in information.children("DetectorStatus") {
        if let Some(name) = status.attribute("Detector").or_else(|| status.attribute("Sensor")) {
            let kind = DetectorKind::Other;
            samples.declare(
                status,
                DetectorInfo {
                    name: name.to_owned(),
                    kind,
                    description: None,
                },
            )?;
        }
    }
    Ok(())
}

/// Recursively parses the children of `element`, whose context is `ctx`.
fn walk<'e>(
    element: &'e Element<'_>,
    ctx: &Context,
    position: &mut usize,
    calibrations: &mut Calibrations<'e>,
    samples: &mut SampleCollector<'e>,
    notes: &mut FindingCollector,
) -> Result<(), N42Error> {
    calibrations.collect_deviations(element, element.attribute("Detector").unwrap_or_default(), notes);
    for child in &element.children {
        match child.name {
            "Spectrum" => read_spectrum(child, &inner_context(child, ctx, notes), calibrations, samples, notes)?,
            "DetectorData" => {
                // Each `DetectorData` is a separate interval, unless sample numbers group them differently.
                *position += 1;
                let outer = Context {
                    position: *position,
                    ..ctx.clone()
                };
                let inner = inner_context(child, &outer, notes);
                walk(child, &inner, position, calibrations, samples, notes)?;
            }
            "InstrumentInformation"
            | "MeasuredItemInformation"
            | "AnalysisResults"
            | "Calibration"
            | "NonlinearityCorrection" => {}
            name if GROSS_COUNTS.contains(&name) => {
                read_gross_counts(child, &inner_context(child, ctx, notes), samples, notes)?
            }
            _ if child.children.is_empty() => {}
            _ => {
                let inner = inner_context(child, ctx, notes);
                walk(child, &inner, position, calibrations, samples, notes)?;
            }
        }
    }
    Ok(())
}

/// Returns the context inside `element`, whose own values override those of `outer`.
fn inner_context(element: &Element<'_>, outer: &Context, notes: &mut FindingCollector) -> Context {
    let mut ctx = outer.clone();
    if let Some(name) = detector_name(element, notes) {
        ctx.detector = name.to_owned();
    }
    if let Some(kind) = element.attribute("DetectorType").and_then(parse_kind) {
        ctx.kind = Some(kind);
    }
    let types = element
        .text_at(&["DetectorType"])
        .into_iter()
        .chain(element.attribute("DetectorType"));
    ctx.description = description::merge(description::from_texts(types), outer.description);
    if let Some(number) = element
        .attribute("SampleNumber")
        .or_else(|| element.attribute("Number"))
    {
        match number.parse() {
            Ok(number) => ctx.sample_number = Some(number),
            Err(_) => notes.add(FindingCode::ValueUnreadable, "SampleNumber", || {
                detail!("n42-sample-number-invalid", text = escaped(&values::shortened(number)))
            }),
        }
    }
    ctx.local_start_ms = parse_local_start_time(element, &["StartTime", "StartDateTime"]).or(ctx.local_start_ms);
    if let Some(start) = parse_start_time(element, &["StartTime", "StartDateTime"], notes) {
        ctx.start_ms = Some(start);
        ctx.has_own_start = true;
    }
    ctx.inherited_times.update(element, &["SampleRealTime"], &[], notes);
    if let Some(flag) = element.text_at(&["Occupied"]) {
        ctx.occupied = parse_flag(flag, "Occupied", notes);
    }
    ctx
}

fn read_spectrum<'e>(
    element: &'e Element<'_>,
    ctx: &Context,
    calibrations: &mut Calibrations<'e>,
    samples: &mut SampleCollector<'e>,
    notes: &mut FindingCollector,
) -> Result<(), N42Error> {
    let Some(data) = element
        .child("ChannelData")
        .filter(|data| !channel_text(data).trim().is_empty())
    else {
        notes.add(FindingCode::ElementMissing, "ChannelData", || {
            detail!("n42-channel-data-missing", detector = escaped(&ctx.detector))
        });
        return Ok(());
    };
    let detector_type = element.text_at(&["DetectorType"]);
    if detector_type.is_some_and(|name| contains_ignore_case(name, "GMTube") || contains_ignore_case(name, "Geiger")) {
        notes.add(FindingCode::ValueUnreadable, "DetectorType", || {
            detail!("n42-geiger-tube-ignored", detector = escaped(&ctx.detector))
        });
        return Ok(());
    }
    let kind = detector_type
        .and_then(parse_kind)
        .or(ctx.kind.filter(|kind| *kind != DetectorKind::Other))
        .or_else(|| contains_ignore_case(&ctx.detector, "neutron").then_some(DetectorKind::Neutron))
        .unwrap_or(DetectorKind::Gamma);
    let counted_zeros = uses_counted_zeros(data, "Compression", "compressionCode", notes)?;
    let (scale, scale_count) = match kind {
        DetectorKind::Gamma => find_energy_scale(element, &ctx.detector, calibrations, notes),
        _ => (None, 1),
    };
    let scale = scale.map(|scale| calibrations.corrected(scale, element, &ctx.detector, notes));
    let parsed = samples.parse_spectrum(data, counted_zeros, scale.as_deref(), scale_count, &ctx.detector, notes)?;
    let (real, live) = ctx
        .inherited_times
        .resolve(element, &REAL_TIME_NAMES, &LIVE_TIME_NAMES, notes)?;
    let is_gamma = kind == DetectorKind::Gamma;
    let resolution = calibrations.resolution(element, notes).filter(|_| is_gamma);
    let calibrated = DetectorDescription {
        material: None,
        fwhm_662_kev: resolution.and_then(|known| known.fwhm_662_kev(&parsed.scale, parsed.channels, notes)),
    };
    let entry = DetectorEntry {
        sample: DetectorSample {
            detector: ctx.detector.clone(),
            kind,
            real_time_us: real,
            live_time_us: live,
            counts: parsed.counts,
            spectrum: parsed.spectrum.filter(|_| is_gamma),
            windows: Vec::new(),
            description: description::merge(calibrated, ctx.description),
        },
        gross: None,
        channels_text: if is_gamma { channel_text(data) } else { "" },
        channels: if is_gamma { parsed.channels } else { 0 },
        range_kev: parsed.range_kev,
        start_ms: None,
    };
    let description = detector_type
        .filter(|name| self::parse_kind(name).is_none())
        .map(str::to_owned);
    let interval = interval(element, ctx, notes);
    samples.add(element, interval, entry, description, notes)
}

/// Returns a spectrum's energy scale. Uses the first of these that exists: the spectrum's inline calibration, a
/// calibration that it refers to by id, the detector's previous scale, or the document's shared calibration if there is
/// exactly one.
///
/// Some devices record one exposure on several energy scales and concatenate the channel data. The second value
/// returned is the number of those scales, normally 1.
fn find_energy_scale<'e>(
    spectrum: &'e Element<'_>,
    detector: &str,
    calibrations: &mut Calibrations<'e>,
    notes: &mut FindingCollector,
) -> (Option<Rc<EnergyScale>>, usize) {
    let inline = spectrum.children("Calibration").find_map(|calibration| {
        let scale = EnergyScale::parse_2006(calibration, notes)?;
        let sets = calibration
            .child("Equation")
            .map_or(1, |equation| equation.children("Coefficients").count());
        // With several coefficient sets, `SpectrumSize` is the size of each concatenated part.
        let is_concatenated = sets > 1 && spectrum.child("SpectrumSize").is_some();
        Some((Rc::new(scale), if is_concatenated { sets } else { 1 }))
    });
    let mut references = spectrum
        .attribute("CalibrationIDs")
        .unwrap_or_default()
        .split_ascii_whitespace();
    let referenced = || {
        references
            .find_map(|id| calibrations.scales_by_id.get(id))
            .map(|scale| (Rc::clone(scale), 1))
    };
    let found = inline.or_else(referenced).or_else(|| {
        let sole_scale = calibrations
            .scales_by_id
            .values()
            .next()
            .filter(|_| calibrations.scales_by_id.len() == 1);
        let found = calibrations.last_scale_by_detector.get(detector).or(sole_scale)?;
        notes.add(FindingCode::CalibrationOdd, "Calibration", || {
            detail!("n42-calibration-borrowed")
        });
        Some((Rc::clone(found), 1))
    });
    let Some((scale, sets)) = found else {
        notes.add(FindingCode::CalibrationOdd, "Coefficients", || {
            detail!("n42-calibration-missing")
        });
        return (None, 1);
    };
    match calibrations.last_scale_by_detector.get_mut(detector) {
        Some(last) => *last = Rc::clone(&scale),
        None => {
            _ = calibrations
                .last_scale_by_detector
                .insert(detector.to_owned(), Rc::clone(&scale))
        }
    }
    (Some(scale), sets)
}

fn read_gross_counts(
    element: &Element<'_>,
    ctx: &Context,
    samples: &mut SampleCollector<'_>,
    notes: &mut FindingCollector,
) -> Result<(), N42Error> {
    let kind = element
        .text_at(&["DetectorType"])
        .and_then(parse_kind)
        .or(ctx.kind)
        .or_else(|| samples.kind_of(&ctx.detector))
        .or_else(|| contains_ignore_case(&ctx.detector, "neutron").then_some(DetectorKind::Neutron))
        .or(ctx.description.material.map(|_| DetectorKind::Gamma))
        .unwrap_or(DetectorKind::Other);
    let value = count_element(element);
    // A rate that comes without counts is used only for neutrons. Dose rates are common but irrelevant here, and a
    // gamma rate duplicates its spectrum.
    let rate = element
        .text_at(&["CountRate"])
        .filter(|_| kind == DetectorKind::Neutron);
    if value.is_none() && rate.is_none() {
        if element.text_at(&["CountRate"]).is_some() {
            notes.add(FindingCode::ElementUnused, "CountRate", || {
                detail!("n42-rate-without-counts")
            });
        }
        return Ok(());
    }
    let parent = value.map_or(element, |value| timing_parent(element, value));
    let (real, live) = ctx
        .inherited_times
        .resolve(parent, &REAL_TIME_NAMES, &LIVE_TIME_NAMES, notes)?;
    let time = live.or(real).or(ctx.inherited_times.real_us);
    let ranges = value
        .into_iter()
        .chain([parent, element])
        .find_map(WindowRanges::parse_2006);
    let ranges = ranges.as_ref().map(Option::as_ref);
    let counts = match (value, rate) {
        (Some(value), _) => {
            windows::parse_counts(&value.text, kind, ranges, time, notes).map_err(|why| N42Error::Value {
                element: value.name.to_owned(),
                place: location_of(value, element.name),
                why,
            })?
        }
        (None, rate) => {
            let rate = rate
                .unwrap_or_default()
                .trim_end_matches(|c: char| c.is_ascii_alphabetic());
            match windows::parse_counts(&format!("{rate} cps"), kind, None, time, notes) {
                Ok(counts) => counts,
                Err(why) => {
                    notes.add(FindingCode::ValueUnreadable, "CountRate", || {
                        detail!("n42-value-unreadable", cause = why)
                    });
                    return Ok(());
                }
            }
        }
    };
    if kind == DetectorKind::Other {
        notes.add(FindingCode::ElementMissing, "DetectorType", || {
            detail!("n42-detector-type-missing", detector = escaped(&ctx.detector))
        });
    }
    let mut entry = DetectorEntry::from_gross_counts(ctx.detector.clone(), kind, (real, live), counts);
    entry.sample.description = ctx.description;
    let interval = interval(element, ctx, notes);
    samples.add(element, interval, entry, None, notes)
}

/// Returns the element that contains the count: the innermost one with a known name.
fn count_element<'e, 'a>(element: &'e Element<'a>) -> Option<&'e Element<'a>> {
    let inner = element
        .children
        .iter()
        .filter(|child| COUNT_VALUES.contains(&child.name) || GROSS_COUNTS.contains(&child.name))
        .find_map(count_element);
    let has_value = element.children.is_empty() && !element.trimmed_text().is_empty();
    inner.or(has_value.then_some(element))
}

/// Returns the element whose times apply to `value`: the child of `element` that contains it, or else `element`.
fn timing_parent<'e, 'a>(element: &'e Element<'a>, value: &Element<'a>) -> &'e Element<'a> {
    element
        .children
        .iter()
        .find(|child| child.children.iter().any(|inner| std::ptr::eq(inner, value)))
        .unwrap_or(element)
}

fn interval(element: &Element<'_>, ctx: &Context, notes: &mut FindingCollector) -> Interval {
    Interval {
        key: ctx
            .sample_number
            .map_or(IntervalKey::Position(ctx.position), IntervalKey::Number),
        position: ctx.position,
        class: parse_class(element, notes),
        start_ms: ctx.start_ms,
        local_start_ms: ctx.local_start_ms,
        has_own_start: ctx.has_own_start,
        real_time_us: ctx.inherited_times.real_us,
        occupied: ctx.occupied,
        key_is_unique: false,
    }
}

fn parse_class(element: &Element<'_>, notes: &mut FindingCollector) -> SampleClass {
    if element
        .attribute("ID")
        .is_some_and(|id| id.eq_ignore_ascii_case("intrinsicActivity"))
    {
        return SampleClass::Calibration;
    }
    let Some(text) = element.text_at(&["SourceType"]) else {
        return SampleClass::Unspecified;
    };
    let known = [
        ("Item", SampleClass::Foreground),
        ("Background", SampleClass::Background),
        ("Calibration", SampleClass::Calibration),
        ("Stabilization", SampleClass::Calibration),
        ("IntrinsicActivity", SampleClass::Calibration),
    ];
    let found = known.iter().find(|(word, _)| text.eq_ignore_ascii_case(word));
    found.map_or_else(
        || {
            notes.add(FindingCode::ValueUnreadable, "SourceType", || {
                let text = values::shortened(text);
                detail!("n42-source-type-invalid", text = escaped(&text))
            });
            SampleClass::Unspecified
        },
        |(_, class)| *class,
    )
}

fn detector_name<'e>(element: &'e Element<'_>, notes: &mut FindingCollector) -> Option<&'e str> {
    if let Some(name) = element.attribute("Detector") {
        return Some(name);
    }
    let name = element.attribute("Sensor")?;
    notes.add(FindingCode::AttributeSpelling, "Sensor", || {
        detail!("n42-detector-named-as-sensor", detector = escaped(&name))
    });
    Some(name)
}

/// Returns the kind of radiation in a detector type, or `None` if the type only describes the hardware, such as
/// `HPGe 50%`.
fn parse_kind(text: &str) -> Option<DetectorKind> {
    if contains_ignore_case(text, "neutron") {
        return Some(DetectorKind::Neutron);
    }
    contains_ignore_case(text, "gamma").then_some(DetectorKind::Gamma)
}

fn contains_ignore_case(text: &str, word: &str) -> bool {
    text.to_ascii_lowercase().contains(&word.to_ascii_lowercase())
}
