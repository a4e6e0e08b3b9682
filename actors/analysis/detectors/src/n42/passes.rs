//! Detects records that contain more than one vehicle. The signs are a pause between samples, several occupancies, or
//! several described items.
//!
//! A pass is one vehicle's drive through the portal. An occupancy is a period in which the portal senses a vehicle.

use std::collections::BTreeSet;

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;

use super::notes::FindingCollector;
use super::{RadiationRecord, Sample, SampleClass};
use crate::xml::Element;

/// Longer pauses between samples produce a finding. Allows for start times that are rounded to whole seconds.
const PAUSE_REPORT_THRESHOLD_MS: i64 = 2_000;
/// A longer pause ends the pass.
const PAUSE_MAX_MS: i64 = 60_000;
/// If the lane is vacant for longer than this, the next occupancy is a new vehicle. The gap between tractor and trailer
/// is shorter.
const VACANT_MAX_MS: i64 = 5_000;

/// An interruption in the sequence of samples.
struct Break {
    next_sample: u32,
    /// Whether the timestamps prove that a new pass begins here.
    starts_new_pass: bool,
}

impl RadiationRecord {
    /// Returns the number of passes (at least 1), based on start times and occupancy flags. An ambiguous interruption
    /// only produces a finding.
    pub fn pass_count(&self) -> usize {
        1 + find_breaks(&self.samples)
            .iter()
            .filter(|gap| gap.starts_new_pass)
            .count()
    }
}

pub(super) fn report_multiple_vehicles(samples: &[Sample], records: &[&Element<'_>], notes: &mut FindingCollector) {
    for Break { next_sample, .. } in find_breaks(samples) {
        notes.add(FindingCode::SampleGap, "passes", || {
            detail!("n42-pass-interrupted", sample = next_sample)
        });
    }
    let all = || records.iter().flat_map(|record| record.self_and_descendants());
    let occupancies = all().filter_map(|element| match element.name {
        "OccupancyNumber" => Some(element.trimmed_text()),
        _ => element.attribute("OccupancyNumber"),
    });
    let items = all().filter(|element| element.name == "RadItemInformation");
    for (field, count) in [
        ("OccupancyNumber", BTreeSet::from_iter(occupancies).len()),
        ("RadItemInformation", items.count()),
    ] {
        if count > 1 {
            notes.add(FindingCode::SampleGap, field, || detail!("n42-several-vehicles", count));
        }
    }
}

fn find_breaks(samples: &[Sample]) -> Vec<Break> {
    let start = |sample: &Sample| sample.start_ms.or(sample.local_start_ms);
    let belongs_to_pass = |sample: &Sample| matches!(sample.class, SampleClass::Foreground | SampleClass::Unspecified);
    let mut ordered = Vec::from_iter(samples);
    let has_start_times = samples
        .iter()
        .all(|item| start(item).is_some() || !belongs_to_pass(item));
    if has_start_times {
        ordered.sort_by_key(|sample| start(sample));
    }
    let mut breaks = Vec::new();
    // `latest_span` is the start and end time of the latest sample that belongs to a pass. `occupied_until` is the end
    // time of the latest occupied sample.
    let (mut latest_span, mut occupied_until) = (None::<(i64, i64)>, None);
    let (mut pass_started, mut was_occupied, mut vacated, mut background_between) = (false, false, false, false);
    for sample in ordered {
        vacated |= was_occupied && sample.occupied == Some(false);
        if !belongs_to_pass(sample) {
            background_between |= pass_started && !has_start_times && sample.class == SampleClass::Background;
            continue;
        }
        let ms_since = |end: Option<i64>| {
            start(sample)
                .zip(end)
                .map_or(0, |(start, end)| start.saturating_sub(end))
        };
        let pause = ms_since(latest_span.map(|(_, end)| end));
        let occupied = sample.occupied == Some(true);
        let reoccupied = occupied && vacated;
        if pause > PAUSE_REPORT_THRESHOLD_MS || reoccupied || background_between {
            // A long pause does not start a new pass if this sample is unoccupied, or if it is the first occupied
            // sample. Otherwise the unoccupied samples before or after a vehicle would count as a pass of their own.
            let is_long_pause = pause > PAUSE_MAX_MS && sample.occupied != Some(false) && (was_occupied || !occupied);
            let is_long_vacancy = reoccupied && ms_since(occupied_until) > VACANT_MAX_MS;
            breaks.push(Break {
                next_sample: sample.number,
                starts_new_pass: has_start_times && (is_long_pause || is_long_vacancy),
            });
        }
        if let Some(start) = start(sample) {
            let longest = sample
                .detectors
                .iter()
                .filter_map(|item| item.real_time_us.or(item.live_time_us))
                .max();
            let length = (sample.real_time_us.or(longest).unwrap_or(0) / 1_000).cast_signed();
            let end = match latest_span {
                // Samples that inherit the same start time are consecutive.
                Some((previous_start, end)) if previous_start == start => end.saturating_add(length),
                Some((_, end)) if has_start_times => end.max(start.saturating_add(length)),
                _ => start.saturating_add(length),
            };
            latest_span = Some((start, end));
        }
        if occupied {
            (was_occupied, vacated, occupied_until) = (true, false, latest_span.map(|(_, end)| end));
        }
        (pass_started, background_between) = (true, false);
    }
    breaks
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::super::read;

    /// Builds a document of one-second samples from `(start second, occupied)` pairs. The occupancy flags are written
    /// only if `has_flags` is set.
    fn record(samples: &[(u32, bool)], form_2006: bool, zone: Option<&str>, has_flags: bool) -> String {
        let sample = |&(second, occupied): &(u32, bool)| {
            let (start, flag) = match form_2006 {
                true => ("StartTime", "Occupied"),
                false => ("StartDateTime", "OccupancyIndicator"),
            };
            let clock = format!("{:02}:{:02}:{:02}", second / 3600, second / 60 % 60, second % 60);
            let time = zone.map(|zone| format!("<{start}>2026-05-04T{clock}{zone}</{start}>"));
            let flag = has_flags.then(|| format!("<{flag}>{occupied}</{flag}>"));
            let head = time.unwrap_or_default() + &flag.unwrap_or_default();
            match form_2006 {
                true => format!(
                    "<DetectorData>{head}<SampleRealTime>PT1S</SampleRealTime><DetectorMeasurement Detector='g' \
                     DetectorType='Gamma'><SpectrumMeasurement><Spectrum><LiveTime>PT1S</LiveTime><ChannelData>1 2 {second}\
                     </ChannelData></Spectrum></SpectrumMeasurement></DetectorMeasurement></DetectorData>"
                ),
                false => format!(
                    "<RadMeasurement id='m{second}'><MeasurementClassCode>Foreground</MeasurementClassCode>{head}\
                     <RealTimeDuration>PT1S</RealTimeDuration><Spectrum radDetectorInformationReference='g'>\
                     <LiveTimeDuration>PT1S</LiveTimeDuration><ChannelData>1 2 {second}</ChannelData></Spectrum></RadMeasurement>"
                ),
            }
        };
        let body = String::from_iter(samples.iter().map(sample));
        match form_2006 {
            true => format!("<N42InstrumentData><Measurement>{body}</Measurement></N42InstrumentData>"),
            false => format!("<RadInstrumentData>{body}</RadInstrumentData>"),
        }
    }

    /// Returns the number of passes, and whether a finding warns of multiple vehicles.
    fn passes_and_warning(bytes: impl AsRef<[u8]>) -> (usize, bool) {
        let record = read(bytes.as_ref()).unwrap();
        let reported = record
            .findings
            .iter()
            .any(|finding| finding.detail.contains("vehicles"));
        (record.pass_count(), reported)
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(57), ..ProptestConfig::default() })]

        #[test]
        fn second_pass_is_counted_or_reported(
            lengths in (1..8_u32, 1..8_u32),
            pause in prop_oneof![3..60_u32, 61..50_000_u32],
            zone in prop::sample::select(vec![Some("Z"), Some("+02:00"), Some(""), None]),
            (form_2006, has_flags, reversed) in any::<(bool, bool, bool)>(),
        ) {
            let has_flags = has_flags || zone.is_none();
            let pass = |from: u32, length: u32| Vec::from_iter((0..length + 2).map(|at| (from + at, (1..=length).contains(&at))));
            let mut passes = [pass(0, lengths.0), pass(lengths.0 + 2 + pause, lengths.1)];
            prop_assert_eq!(passes_and_warning(record(&passes[0], form_2006, zone, has_flags)), (1, false));
            passes.rotate_left(reversed.into());
            let is_second_pass_certain = zone.is_some() && pause > if has_flags { 3 } else { 60 };
            let expected = (1 + usize::from(is_second_pass_certain), true);
            prop_assert_eq!(passes_and_warning(record(&passes.concat(), form_2006, zone, has_flags)), expected);
        }
    }

    #[test]
    fn two_vehicles_hours_apart_are_two_passes_and_real_records_are_one() {
        for (file, expected) in [
            ("faults-0.3/50-two-vehicles.n42", (2, true)),
            ("n42/passthrough.n42", (1, false)),
            ("n42/Q8910_Helicopter.N42", (1, false)),
            ("n42/U235_Unshielded_6000.n42", (1, false)),
        ] {
            if let Some(bytes) = crate::test_data::load(file) {
                assert_eq!(passes_and_warning(bytes), expected, "{file}");
            }
        }
    }

    #[test]
    fn flickering_occupancy_or_multiple_items_only_warn() {
        let flickering = record(&[(0, true), (1, false), (2, true)], true, Some("Z"), true);
        assert_eq!(passes_and_warning(flickering), (1, true));
        let items = "<RadItemInformation id='a'/><RadItemInformation id='b'/><RadMeasurement ";
        let two_items = record(&[(0, true)], false, None, false).replace("<RadMeasurement ", items);
        assert_eq!(passes_and_warning(two_items), (1, true));
    }

    #[test]
    fn ignores_trailing_padding_but_rejects_data_after_it() {
        let text = record(&[(0, true), (1, true)], false, Some("Z"), true);
        let utf16 = |unit: fn(u16) -> [u8; 2]| Vec::from_iter(format!("\u{feff}{text}").encode_utf16().flat_map(unit));
        for bytes in [
            text.clone().into_bytes(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            for padding in [&[0][..], &[0; 512], &[0x1a; 3]] {
                let padded = read(&[&bytes, padding].concat()).unwrap();
                assert_eq!(padded.samples, read(&bytes).unwrap().samples);
            }
        }
        assert!(read(format!("{text}\0\0{text}\0").as_bytes()).is_err());
    }
}
