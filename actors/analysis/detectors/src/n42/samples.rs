//! Groups per-detector measurements into samples, one per interval, without double counting.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::reading::DetectorDescription;

use super::calibration::{EnergyScale, ResolvedScale};
use super::counts::{self, ChannelDataError, ChannelSummary};
use super::notes::{FindingCollector, escaped};
use super::packed::{PackedCounts, PackedSpectrum};
use super::windows::GrossCounts;
use super::{
    CHANNELS_MAX, DETECTORS_MAX, DetectorInfo, DetectorKind, DetectorSample, N42Error, RECORD_CHANNELS_MAX,
    SAMPLES_MAX, Sample, SampleClass, SpectrumRetention, dedup, description, join, location_of,
};
use crate::xml::Element;

/// Identifies a measurement's interval within its document.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum IntervalKey {
    /// The sample number given in the document.
    Number(u32),
    /// The position of the element that contains all of the interval's data.
    Position(usize),
}

/// Metadata shared by all detectors in an interval.
#[derive(Debug, Clone, Copy)]
pub(super) struct Interval {
    pub(super) key: IntervalKey,
    /// The position of the enclosing element. Set even if the key is a sample number.
    pub(super) position: usize,
    pub(super) class: SampleClass,
    pub(super) start_ms: Option<i64>,
    pub(super) local_start_ms: Option<i64>,
    /// Whether the start time is specific to this interval, rather than inherited from an enclosing one.
    pub(super) has_own_start: bool,
    pub(super) real_time_us: Option<u64>,
    pub(super) occupied: Option<bool>,
    /// Whether the document guarantees that all data with this key covers the same interval. If not, the device may
    /// have reused or omitted sample numbers.
    pub(super) key_is_unique: bool,
}

/// One detector's counts over one interval, with the source details needed to detect duplicates.
#[derive(Debug, Clone)]
pub(super) struct DetectorEntry<'e> {
    pub(super) sample: DetectorSample,
    /// The raw channel data. Empty if there is no spectrum.
    pub(super) channels_text: &'e str,
    /// The number of channels, or 0 if there is no spectrum.
    pub(super) channels: usize,
    /// Lower edge of the first channel and upper edge of the last, in keV, if known.
    pub(super) range_kev: Option<(f64, f64)>,
    pub(super) start_ms: Option<i64>,
    /// Gross counts as given in the document. `None` for a spectrum.
    pub(super) gross: Option<GrossCounts>,
}

impl<'e> DetectorEntry<'e> {
    /// Creates an entry from gross counts, with no spectrum.
    pub(super) fn from_gross_counts(
        detector: String,
        kind: DetectorKind,
        (real_time_us, live_time_us): (Option<u64>, Option<u64>),
        gross: GrossCounts,
    ) -> Self {
        let (counts, windows) = gross.total_and_windows();
        Self {
            sample: DetectorSample {
                detector,
                kind,
                real_time_us,
                live_time_us,
                counts,
                spectrum: None,
                windows,
                description: DetectorDescription::default(),
            },
            gross: Some(gross),
            channels_text: "",
            channels: 0,
            range_kev: None,
            start_ms: None,
        }
    }

    /// Merges `other` if it has additional energy windows for the same interval. Returns whether it was merged.
    fn merge_windows(&mut self, other: &Self) -> bool {
        let (Some(gross), Some(other_gross)) = (&mut self.gross, &other.gross) else {
            return false;
        };
        let merged = self.start_ms == other.start_ms
            && (gross.has_windows() || other_gross.has_windows())
            && gross.merge(other_gross);
        if merged {
            (self.sample.counts, self.sample.windows) = gross.total_and_windows();
        }
        merged
    }

    /// Returns whether both entries describe the same exposure: spectra on different energy scales, a spectrum and its
    /// total, or identical channels. Used when the interval key may not be unique.
    fn is_same_exposure(&self, other: &Self) -> bool {
        let differ = |a: Option<i64>, b: Option<i64>| a.zip(b).is_some_and(|(a, b)| a != b);
        let (left, right) = (&self.sample, &other.sample);
        if differ(self.start_ms, other.start_ms) {
            return false;
        }
        if (self.channels == 0) != (other.channels == 0) {
            return true;
        }
        if left.live_time_us != right.live_time_us || left.real_time_us != right.real_time_us || self.channels == 0 {
            return false;
        }
        let same_text = left.counts > 0 && self.channels_text == other.channels_text;
        same_text || self.channels != other.channels || self.scale_differs(other)
    }

    /// Returns whether the energy ranges differ by more than detector drift can explain.
    fn scale_differs(&self, other: &Self) -> bool {
        const MAX_RELATIVE_DRIFT: f64 = 0.05;
        match (self.range_kev, other.range_kev) {
            (Some((_, left)), Some((_, right))) => (left - right).abs() > MAX_RELATIVE_DRIFT * left.max(right),
            _ => false,
        }
    }

    /// Ranks entries that describe the same exposure. The entry with the highest rank is kept. Prefers a spectrum to
    /// gross counts, then wider energy coverage, then finer channels.
    fn quality_rank(&self) -> (bool, u32, usize) {
        /// The energy range that interpreters use.
        const RANGE_KEV: (f64, f64) = (45.0, 2_900.0);
        let Some((low, high)) = self.range_kev else {
            return (self.channels > 0, 0, self.channels);
        };
        let overlap_kev = high.min(RANGE_KEV.1) - low.max(RANGE_KEV.0);
        // Round to tenths, so that a few keV at either end do not change the ranking.
        let coverage_tenths = (10.0 * overlap_kev / (RANGE_KEV.1 - RANGE_KEV.0)).round().max(0.0) as u32;
        let channels_in_range = self.channels as f64 * (overlap_kev / (high - low)).clamp(0.0, 1.0);
        (self.channels > 0, coverage_tenths, channels_in_range as usize)
    }
}

/// A sample that is still being assembled.
#[derive(Debug)]
pub(super) struct PendingSample<'e> {
    pub(super) number: u32,
    pub(super) interval: Interval,
    pub(super) entries: Vec<DetectorEntry<'e>>,
}

impl PendingSample<'_> {
    /// Returns the sample's duration in microseconds.
    pub(super) fn real_us(&self) -> Option<u64> {
        let longest_entry = || self.entries.iter().filter_map(|entry| entry.sample.real_time_us).max();
        self.interval.real_time_us.or_else(longest_entry)
    }
}

/// Accumulates samples and detectors while a document is parsed.
pub(super) struct SampleCollector<'e> {
    retention: SpectrumRetention,
    samples: Vec<PendingSample<'e>>,
    index: BTreeMap<(IntervalKey, SampleClass), usize>,
    detectors: Vec<DetectorInfo>,
    /// Position in `detectors`, by name.
    detector_index: BTreeMap<String, usize>,
    declared_detectors: BTreeSet<String>,
    detectors_with_data: BTreeSet<String>,
    /// Gamma detector descriptions merged from the whole document, because a device may give them only in the first
    /// sample.
    descriptions: BTreeMap<String, DetectorDescription>,
    channels_left: usize,
    /// The counts of the most recently parsed spectrum. Retained to reuse the allocation.
    counts_buffer: Vec<u32>,
}

#[derive(Debug)]
pub(super) struct ParsedSpectrum {
    pub(super) counts: u64,
    pub(super) channels: usize,
    pub(super) range_kev: Option<(f64, f64)>,
    pub(super) spectrum: Option<PackedSpectrum>,
    pub(super) scale: ResolvedScale,
}

impl<'e> SampleCollector<'e> {
    pub(super) fn new(retention: SpectrumRetention) -> Self {
        Self {
            retention,
            samples: Vec::new(),
            index: BTreeMap::new(),
            detectors: Vec::new(),
            detector_index: BTreeMap::new(),
            declared_detectors: BTreeSet::new(),
            detectors_with_data: BTreeSet::new(),
            descriptions: BTreeMap::new(),
            channels_left: RECORD_CHANNELS_MAX,
            counts_buffer: Vec::new(),
        }
    }

    /// Registers a detector that the document declares.
    pub(super) fn declare(&mut self, element: &Element<'_>, detector: DetectorInfo) -> Result<(), N42Error> {
        self.declared_detectors.insert(detector.name.clone());
        self.register(element, detector)
    }

    fn register(&mut self, element: &Element<'_>, detector: DetectorInfo) -> Result<(), N42Error> {
        let existing = self.detector_index.get(&detector.name).copied();
        if let Some(existing) = existing.and_then(|index| self.detectors.get_mut(index)) {
            // Status lists in the 2006 edition omit the detector kind, so take it from the detector's data.
            if existing.kind == DetectorKind::Other {
                existing.kind = detector.kind;
            }
            existing.description = existing.description.take().or(detector.description);
            return Ok(());
        }
        if self.detectors.len() >= DETECTORS_MAX {
            let place = location_of(element, "");
            return Err(N42Error::Limit {
                what: "detectors",
                limit: DETECTORS_MAX,
                place,
            });
        }
        self.detector_index.insert(detector.name.clone(), self.detectors.len());
        self.detectors.push(detector);
        Ok(())
    }

    /// Fills in missing fields of a gamma detector's description from `update`.
    pub(super) fn update_description(&mut self, detector: &str, update: DetectorDescription) {
        if update != DetectorDescription::default() {
            let existing = self.descriptions.entry(detector.to_owned()).or_default();
            *existing = description::merge(*existing, update);
        }
    }

    /// Returns the kind of `detector`, if it is registered as a gamma or neutron detector.
    pub(super) fn kind_of(&self, detector: &str) -> Option<DetectorKind> {
        let info = self.detectors.get(*self.detector_index.get(detector)?)?;
        (info.kind != DetectorKind::Other).then_some(info.kind)
    }

    /// Returns the name of the detector of `kind`, if there is exactly one. Counts without a detector reference are
    /// attributed to it.
    pub(super) fn sole_detector(&self, kind: DetectorKind) -> Option<&str> {
        let mut matching = self.detectors.iter().filter(|detector| detector.kind == kind);
        let only = matching.next()?;
        matching.next().is_none().then_some(only.name.as_str())
    }

    /// Returns whether any sample has this class.
    pub(super) fn has_class(&self, class: SampleClass) -> bool {
        self.samples.iter().any(|sample| sample.interval.class == class)
    }

    /// Parses the counts of a spectrum. Some devices record one exposure on several energy scales and concatenate the
    /// results into one list. `scale_count` is the number of those scales. Only the counts on the first scale are used.
    pub(super) fn parse_spectrum(
        &mut self,
        data: &Element<'_>,
        counted_zeros: bool,
        scale: Option<&EnergyScale>,
        scale_count: usize,
        detector: &str,
        notes: &mut FindingCollector,
    ) -> Result<ParsedSpectrum, N42Error> {
        let keep = self.retention == SpectrumRetention::Keep;
        let limit = CHANNELS_MAX.min(self.channels_left);
        self.counts_buffer.clear();
        let words = (keep || scale_count > 1).then_some(&mut self.counts_buffer);
        let text = channel_text(data);
        let parsed = counts::parse_channels(text, counted_zeros, words, limit).map_err(|error| {
            let place = location_of(data, "Spectrum");
            match error {
                ChannelDataError::InvalidValue(why) => N42Error::Value {
                    element: data.name.to_owned(),
                    place,
                    why,
                },
                ChannelDataError::TooManyChannels if limit == CHANNELS_MAX => N42Error::Limit {
                    what: "channels in one spectrum",
                    limit,
                    place,
                },
                ChannelDataError::TooManyChannels => N42Error::Limit {
                    what: "channels in one record",
                    limit: RECORD_CHANNELS_MAX,
                    place,
                },
            }
        })?;
        self.channels_left -= parsed.len;
        if parsed.fractional {
            notes.add(FindingCode::CountsFractional, "ChannelData", || {
                detail!("n42-counts-fractional", detector = escaped(&detector))
            });
        }
        let mut counted_zeros = counted_zeros;
        let mut parsed = parsed;
        if scale_count > 1 && parsed.len >= scale_count {
            let mut counts = PackedCounts::new(&self.counts_buffer, counted_zeros, parsed.len).unpack();
            counts.truncate(parsed.len / scale_count);
            parsed = ChannelSummary {
                len: counts.len(),
                total: counts.iter().copied().map(u64::from).sum(),
                ..parsed
            };
            (self.counts_buffer, counted_zeros) = (counts, false);
            dedup::report_duplicate(notes, "ChannelData", || {
                detail!(
                    "n42-several-energy-scales",
                    detector = escaped(&detector),
                    scales = scale_count
                )
            });
        }
        let calibration = match scale {
            Some(scale) => scale.resolve(parsed.len, notes),
            None => ResolvedScale::default(),
        };
        let spectrum = keep.then(|| {
            let mut counts = PackedCounts::new(&self.counts_buffer, counted_zeros, parsed.len);
            if calibration.edges.is_some() {
                counts = PackedCounts::new(&calibration.rebin(counts.unpack()), false, parsed.len);
            }
            PackedSpectrum {
                calibration_kev: calibration.polynomial.clone(),
                counts,
            }
        });
        Ok(ParsedSpectrum {
            counts: parsed.total,
            channels: parsed.len,
            range_kev: calibration
                .energy(0)
                .zip(calibration.energy(parsed.len))
                .filter(|(low, high)| low < high),
            spectrum,
            scale: calibration,
        })
    }

    /// Adds one detector's entry to the sample for `interval`, creating the sample if necessary.
    pub(super) fn add(
        &mut self,
        element: &Element<'_>,
        interval: Interval,
        entry: DetectorEntry<'e>,
        description: Option<String>,
        notes: &mut FindingCollector,
    ) -> Result<(), N42Error> {
        let entry = DetectorEntry {
            start_ms: interval.start_ms,
            ..entry
        };
        let detector = &entry.sample.detector;
        self.detectors_with_data.insert(detector.clone());
        self.update_description(detector, entry.sample.description);
        self.register(
            element,
            DetectorInfo {
                name: detector.clone(),
                kind: entry.sample.kind,
                description,
            },
        )?;
        let existing_index = self.index.get(&(interval.key, interval.class)).copied();
        let pending = existing_index.and_then(|index| self.samples.get_mut(index));
        if let Some(sample) = pending {
            let same_detector = |other: &&mut DetectorEntry<'_>| {
                other.sample.detector == *detector && other.sample.kind == entry.sample.kind
            };
            let mut existing = sample.entries.iter_mut().find(same_detector);
            if existing.as_mut().is_some_and(|existing| existing.merge_windows(&entry)) {
                return Ok(());
            }
            match existing {
                None => {
                    sample.entries.push(entry);
                    return Ok(());
                }
                Some(existing) if interval.key_is_unique || existing.is_same_exposure(&entry) => {
                    dedup::report_duplicate(notes, element.name, || {
                        detail!("n42-interval-repeated", detector = escaped(&detector))
                    });
                    if entry.quality_rank() > existing.quality_rank() {
                        *existing = entry;
                    }
                    return Ok(());
                }
                Some(_) => notes.add(FindingCode::SampleGap, "SampleNumber", || {
                    detail!("n42-sample-number-repeated", detector = escaped(&detector))
                }),
            }
        }
        if self.samples.len() >= SAMPLES_MAX {
            let place = location_of(element, "");
            return Err(N42Error::Limit {
                what: "samples",
                limit: SAMPLES_MAX,
                place,
            });
        }
        let index = self.samples.len();
        self.index.insert((interval.key, interval.class), index);
        let number = match interval.key {
            IntervalKey::Number(number) => number,
            IntervalKey::Position(_) => u32::try_from(index + 1).unwrap_or(u32::MAX),
        };
        self.samples.push(PendingSample {
            number,
            interval,
            entries: vec![entry],
        });
        Ok(())
    }

    /// Renumbers position-keyed samples to close the gaps left by removed samples.
    fn renumber(&mut self) {
        for (number, sample) in (1..).zip(&mut self.samples) {
            if matches!(sample.interval.key, IntervalKey::Position(_)) {
                sample.number = number;
            }
        }
    }

    /// Completes each gamma entry's description from the rest of the document, falling back to hints in the detector's
    /// name.
    fn complete_descriptions(&mut self) {
        for entry in self.samples.iter_mut().flat_map(|sample| &mut sample.entries) {
            let counts = &mut entry.sample;
            if counts.kind == DetectorKind::Gamma {
                let from_document = self.descriptions.get(&counts.detector).copied().unwrap_or_default();
                let from_name = description::from_texts([counts.detector.as_str()]);
                counts.description = [from_document, from_name]
                    .into_iter()
                    .fold(counts.description, description::merge);
            } else {
                counts.description = DetectorDescription::default();
                counts.windows.clear();
            }
        }
    }

    /// Merges and deduplicates the samples, runs the whole-document checks, and returns the detectors and samples.
    pub(super) fn finish(mut self, notes: &mut FindingCollector) -> (Vec<DetectorInfo>, Vec<Sample>) {
        let initial_count = self.samples.len();
        join::join_parts(&mut self.samples);
        self.samples.retain(|sample| !sample.entries.is_empty());
        join::label_backgrounds(&mut self.samples);
        dedup::drop_redundant(&mut self.samples, notes);
        if self.samples.len() < initial_count {
            self.renumber();
        }
        self.complete_descriptions();
        for name in self.declared_detectors.difference(&self.detectors_with_data) {
            notes.add(FindingCode::DetectorSilent, "Detector", || {
                detail!("n42-detector-silent", detector = escaped(&name))
            });
        }
        if !self.declared_detectors.is_empty() {
            for name in self.detectors_with_data.difference(&self.declared_detectors) {
                notes.add(FindingCode::DetectorUndeclared, "Detector", || {
                    detail!("n42-detector-undeclared", detector = escaped(&name))
                });
            }
        }
        let entries = || self.samples.iter().flat_map(|sample| &sample.entries);
        if !entries().any(|entry| entry.sample.kind == DetectorKind::Neutron) {
            notes.add(FindingCode::NeutronsAbsent, "Detector", || {
                detail!("n42-neutrons-absent")
            });
        }
        let mut channels_by_detector: BTreeMap<&str, usize> = BTreeMap::new();
        for sample in &self.samples {
            for entry in &sample.entries {
                check_times(sample.interval, &entry.sample, notes);
                if entry.channels == 0 {
                    continue;
                }
                let detector = entry.sample.detector.as_str();
                let first_channel_count = *channels_by_detector.entry(detector).or_insert(entry.channels);
                if first_channel_count != entry.channels {
                    notes.add(FindingCode::ChannelsDiffer, "ChannelData", || {
                        detail!(
                            "n42-channels-differ",
                            detector = escaped(&detector),
                            first = first_channel_count,
                            later = entry.channels
                        )
                    });
                }
            }
        }
        let occupancy_values: BTreeSet<bool> = self
            .samples
            .iter()
            .filter_map(|sample| sample.interval.occupied)
            .collect();
        if occupancy_values.len() == 1 {
            notes.add(FindingCode::OccupancyUnusable, "Occupied", || {
                detail!("n42-occupancy-constant")
            });
        }
        let out_of_sequence = self
            .samples
            .windows(2)
            .filter(|pair| pair[0].interval.class == pair[1].interval.class)
            .find(|pair| pair[0].number.checked_add(1) != Some(pair[1].number));
        if let Some(pair) = out_of_sequence {
            notes.add(FindingCode::SampleGap, "SampleNumber", || {
                detail!(
                    "n42-sample-out-of-sequence",
                    sample = pair[1].number,
                    previous = pair[0].number
                )
            });
        }
        let sample = |pending: PendingSample<'_>| Sample {
            number: pending.number,
            class: pending.interval.class,
            start_ms: pending.interval.start_ms,
            local_start_ms: pending.interval.local_start_ms,
            real_time_us: pending.interval.real_time_us,
            occupied: pending.interval.occupied,
            detectors: pending.entries.into_iter().map(|entry| entry.sample).collect(),
        };
        (self.detectors, self.samples.into_iter().map(sample).collect())
    }
}

/// Returns the raw channel data, which some devices wrap in a `Data` child element.
pub(super) fn channel_text<'e>(data: &'e Element<'_>) -> &'e str {
    match data.child("Data") {
        Some(inner) if data.trimmed_text().is_empty() => &inner.text,
        _ => &data.text,
    }
}

fn check_times(interval: Interval, sample: &DetectorSample, notes: &mut FindingCollector) {
    let detector = &sample.detector;
    let real = sample.real_time_us.or(interval.real_time_us);
    match (sample.live_time_us, real) {
        (None, _) => notes.add(FindingCode::LiveTimeMissing, "LiveTime", || {
            detail!("n42-live-time-missing", detector = escaped(&detector))
        }),
        (Some(0), _) => notes.add(FindingCode::LiveTimeMissing, "LiveTime", || {
            detail!("n42-live-time-zero", detector = escaped(&detector))
        }),
        (Some(live), Some(real)) if live > real => {
            notes.add(FindingCode::LiveTimeImpossible, "LiveTime", || {
                detail!(
                    "n42-live-time",
                    detector = escaped(&detector),
                    live_us = live,
                    real_us = real
                )
            });
        }
        (Some(live), Some(real)) if live < real - real / 10 => {
            notes.add(FindingCode::DeadTimeHigh, "LiveTime", || {
                detail!(
                    "n42-live-time",
                    detector = escaped(&detector),
                    live_us = live,
                    real_us = real
                )
            });
        }
        _ => {}
    }
}
