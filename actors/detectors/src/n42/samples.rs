//! Groups per-detector measurements into samples, one per interval, without double counting.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::finding::FindingCode;
use portcullis_domain::reading::DetectorDescription;

use super::calibration::{Placed, Scale};
use super::counts::{self, BadCounts, Channels};
use super::notes::Notes;
use super::packed::{PackedCounts, PackedSpectrum};
use super::windows::Gross;
use super::{
    CHANNELS_MAX, DETECTORS_MAX, DetectorInfo, DetectorKind, DetectorSample, N42Error, RECORD_CHANNELS_MAX,
    SAMPLES_MAX, Sample, SampleClass, Spectra, description, join, once, place,
};
use crate::xml::Element;

/// Identifies a measurement's interval within its document.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    /// The sample number given in the document.
    Number(u32),
    /// The position of the element that contains all of the interval's data.
    Position(usize),
}

/// Metadata shared by all detectors in an interval.
#[derive(Debug, Clone, Copy)]
pub(super) struct Interval {
    pub(super) key: Key,
    /// The position of the enclosing element. Set even if the key is a sample number.
    pub(super) position: usize,
    pub(super) class: SampleClass,
    pub(super) start_ms: Option<i64>,
    pub(super) local_start_ms: Option<i64>,
    /// Whether the start time is specific to this interval, rather than inherited from an enclosing one.
    pub(super) own_start: bool,
    pub(super) real_time_us: Option<u64>,
    pub(super) occupied: Option<bool>,
    /// Whether the document guarantees that all data with this key covers the same interval. If not, the device may
    /// have reused or omitted sample numbers.
    pub(super) certain: bool,
}

/// One detector's counts over one interval, with the source details needed to detect duplicates.
#[derive(Debug, Clone)]
pub(super) struct Share<'e> {
    pub(super) sample: DetectorSample,
    /// The raw channel data. Empty if there is no spectrum.
    pub(super) channels_text: &'e str,
    /// The number of channels, or 0 if there is no spectrum.
    pub(super) channels: usize,
    /// Lower edge of the first channel and upper edge of the last, in keV, if known.
    pub(super) range_kev: Option<(f64, f64)>,
    pub(super) start_ms: Option<i64>,
    /// Gross counts as given in the document. `None` for a spectrum.
    pub(super) gross: Option<Gross>,
}

impl<'e> Share<'e> {
    /// Creates an entry from gross counts, with no spectrum.
    pub(super) fn gross(
        detector: String,
        kind: DetectorKind,
        (real_time_us, live_time_us): (Option<u64>, Option<u64>),
        gross: Gross,
    ) -> Self {
        let (counts, windows) = gross.resolved();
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
    fn absorb(&mut self, other: &Self) -> bool {
        let (Some(gross), Some(more)) = (&mut self.gross, &other.gross) else {
            return false;
        };
        let absorbed =
            self.start_ms == other.start_ms && (gross.has_windows() || more.has_windows()) && gross.absorb(more);
        if absorbed {
            (self.sample.counts, self.sample.windows) = gross.resolved();
        }
        absorbed
    }

    /// Returns whether both entries describe the same exposure: spectra on different energy scales, a spectrum and its
    /// total, or identical channels. Used when the interval key may not be unique.
    fn repeats(&self, other: &Self) -> bool {
        let differ = |a: Option<i64>, b: Option<i64>| a.zip(b).is_some_and(|(a, b)| a != b);
        let (one, two) = (&self.sample, &other.sample);
        if differ(self.start_ms, other.start_ms) {
            return false;
        }
        if (self.channels == 0) != (other.channels == 0) {
            return true;
        }
        if one.live_time_us != two.live_time_us || one.real_time_us != two.real_time_us || self.channels == 0 {
            return false;
        }
        let same_text = one.counts > 0 && self.channels_text == other.channels_text;
        same_text || self.channels != other.channels || self.scale_differs(other)
    }

    /// Returns whether the energy ranges differ by more than detector drift can explain.
    fn scale_differs(&self, other: &Self) -> bool {
        const DRIFT: f64 = 0.05;
        match (self.range_kev, other.range_kev) {
            (Some((_, one)), Some((_, two))) => (one - two).abs() > DRIFT * one.max(two),
            _ => false,
        }
    }

    /// Ranks duplicates of one exposure; the highest is kept. Prefers a spectrum to gross counts, then wider energy
    /// coverage, then finer channels.
    fn worth(&self) -> (bool, u32, usize) {
        /// The energy range that interpreters use.
        const RANGE: (f64, f64) = (45.0, 2_900.0);
        let Some((low, high)) = self.range_kev else {
            return (self.channels > 0, 0, self.channels);
        };
        let seen = high.min(RANGE.1) - low.max(RANGE.0);
        // Round to tenths, so that a few keV at either end do not change the ranking.
        let covered = (10.0 * seen / (RANGE.1 - RANGE.0)).round().max(0.0) as u32;
        let within = self.channels as f64 * (seen / (high - low)).clamp(0.0, 1.0);
        (self.channels > 0, covered, within as usize)
    }
}

/// A sample that is still being assembled.
#[derive(Debug)]
pub(super) struct Open<'e> {
    pub(super) number: u32,
    pub(super) interval: Interval,
    pub(super) shares: Vec<Share<'e>>,
}

impl Open<'_> {
    /// Returns the sample's duration in microseconds.
    pub(super) fn real_us(&self) -> Option<u64> {
        let of_shares = || self.shares.iter().filter_map(|share| share.sample.real_time_us).max();
        self.interval.real_time_us.or_else(of_shares)
    }
}

/// Accumulates samples and detectors while a document is parsed.
pub(super) struct Samples<'e> {
    spectra: Spectra,
    samples: Vec<Open<'e>>,
    index: BTreeMap<(Key, SampleClass), usize>,
    detectors: Vec<DetectorInfo>,
    /// Position in `detectors`, by name.
    names: BTreeMap<String, usize>,
    declared: BTreeSet<String>,
    heard: BTreeSet<String>,
    /// Gamma detector descriptions merged from the whole document, because a device may give them only in the first
    /// sample.
    descriptions: BTreeMap<String, DetectorDescription>,
    channels_left: usize,
    /// The counts of the most recently parsed spectrum. Retained to reuse the allocation.
    words: Vec<u32>,
}

#[derive(Debug)]
pub(super) struct Read {
    pub(super) counts: u64,
    pub(super) channels: usize,
    pub(super) range_kev: Option<(f64, f64)>,
    pub(super) spectrum: Option<PackedSpectrum>,
    pub(super) scale: Placed,
}

impl<'e> Samples<'e> {
    pub(super) fn new(spectra: Spectra) -> Self {
        Self {
            spectra,
            samples: Vec::new(),
            index: BTreeMap::new(),
            detectors: Vec::new(),
            names: BTreeMap::new(),
            declared: BTreeSet::new(),
            heard: BTreeSet::new(),
            descriptions: BTreeMap::new(),
            channels_left: RECORD_CHANNELS_MAX,
            words: Vec::new(),
        }
    }

    /// Registers a detector that the document declares.
    pub(super) fn declare(&mut self, element: &Element<'_>, detector: DetectorInfo) -> Result<(), N42Error> {
        self.declared.insert(detector.name.clone());
        self.know(element, detector)
    }

    fn know(&mut self, element: &Element<'_>, detector: DetectorInfo) -> Result<(), N42Error> {
        let known = self.names.get(&detector.name).copied();
        if let Some(known) = known.and_then(|at| self.detectors.get_mut(at)) {
            // Status lists in the 2006 edition omit the detector kind, so take it from the detector's data.
            if known.kind == DetectorKind::Other {
                known.kind = detector.kind;
            }
            known.description = known.description.take().or(detector.description);
            return Ok(());
        }
        if self.detectors.len() >= DETECTORS_MAX {
            let place = place(element, "");
            return Err(N42Error::Limit {
                what: "detectors",
                limit: DETECTORS_MAX,
                place,
            });
        }
        self.names.insert(detector.name.clone(), self.detectors.len());
        self.detectors.push(detector);
        Ok(())
    }

    /// Fills in missing fields of a gamma detector's description from `update`.
    pub(super) fn describe(&mut self, detector: &str, more: DetectorDescription) {
        if more != DetectorDescription::default() {
            let known = self.descriptions.entry(detector.to_owned()).or_default();
            *known = description::completed(*known, more);
        }
    }

    /// Returns the kind of `detector`, if it is registered as a gamma or neutron detector.
    pub(super) fn kind_of(&self, detector: &str) -> Option<DetectorKind> {
        let info = self.detectors.get(*self.names.get(detector)?)?;
        (info.kind != DetectorKind::Other).then_some(info.kind)
    }

    /// Returns the name of the detector of `kind`, if there is exactly one. Counts without a detector reference are
    /// attributed to it.
    pub(super) fn only(&self, kind: DetectorKind) -> Option<&str> {
        let mut of_kind = self.detectors.iter().filter(|detector| detector.kind == kind);
        let only = of_kind.next()?;
        of_kind.next().is_none().then_some(only.name.as_str())
    }

    /// Returns whether any sample has this class.
    pub(super) fn has(&self, class: SampleClass) -> bool {
        self.samples.iter().any(|sample| sample.interval.class == class)
    }

    /// Parses the counts of a spectrum. Some devices concatenate the same exposure on `scale_count` energy scales into
    /// one list. Only the first is used.
    pub(super) fn spectrum(
        &mut self,
        data: &Element<'_>,
        counted_zeros: bool,
        scale: Option<&Scale>,
        scales: usize,
        detector: &str,
        notes: &mut Notes,
    ) -> Result<Read, N42Error> {
        let keep = self.spectra == Spectra::Keep;
        let limit = CHANNELS_MAX.min(self.channels_left);
        self.words.clear();
        let words = (keep || scales > 1).then_some(&mut self.words);
        let text = channel_text(data);
        let read = counts::channels(text, counted_zeros, words, limit).map_err(|bad| {
            let place = place(data, "Spectrum");
            match bad {
                BadCounts::Value(why) => N42Error::Value {
                    element: data.name.to_owned(),
                    place,
                    why,
                },
                BadCounts::TooMany if limit == CHANNELS_MAX => N42Error::Limit {
                    what: "channels in one spectrum",
                    limit,
                    place,
                },
                BadCounts::TooMany => N42Error::Limit {
                    what: "channels in one record",
                    limit: RECORD_CHANNELS_MAX,
                    place,
                },
            }
        })?;
        self.channels_left -= read.len;
        if read.fractional {
            notes.add(FindingCode::CountsFractional, "ChannelData", || {
                format!("detector {detector:?} has fractional counts; they were rounded")
            });
        }
        let mut counted_zeros = counted_zeros;
        let mut read = read;
        if scales > 1 && read.len >= scales {
            let mut counts = PackedCounts::new(&self.words, counted_zeros, read.len).unpack();
            counts.truncate(read.len / scales);
            read = Channels {
                len: counts.len(),
                total: counts.iter().copied().map(u64::from).sum(),
                ..read
            };
            (self.words, counted_zeros) = (counts, false);
            once::note(notes, "ChannelData", || {
                format!("detector {detector:?} has one exposure on {scales} energy scales in one list")
            });
        }
        let placed = match scale {
            Some(scale) => scale.place(read.len, notes),
            None => Placed::default(),
        };
        let spectrum = keep.then(|| {
            let mut counts = PackedCounts::new(&self.words, counted_zeros, read.len);
            if placed.edges.is_some() {
                counts = PackedCounts::new(&placed.spread(counts.unpack()), false, read.len);
            }
            PackedSpectrum {
                calibration_kev: placed.polynomial.clone(),
                counts,
            }
        });
        Ok(Read {
            counts: read.total,
            channels: read.len,
            range_kev: placed
                .energy(0)
                .zip(placed.energy(read.len))
                .filter(|(low, high)| low < high),
            spectrum,
            scale: placed,
        })
    }

    /// Adds one detector's entry to the sample for `interval`, creating the sample if necessary.
    pub(super) fn add(
        &mut self,
        element: &Element<'_>,
        interval: Interval,
        share: Share<'e>,
        description: Option<String>,
        notes: &mut Notes,
    ) -> Result<(), N42Error> {
        let share = Share {
            start_ms: interval.start_ms,
            ..share
        };
        let detector = &share.sample.detector;
        self.heard.insert(detector.clone());
        self.describe(detector, share.sample.description);
        self.know(
            element,
            DetectorInfo {
                name: detector.clone(),
                kind: share.sample.kind,
                description,
            },
        )?;
        let known = self.index.get(&(interval.key, interval.class)).copied();
        let open = known.and_then(|at| self.samples.get_mut(at));
        if let Some(sample) = open {
            let same =
                |other: &&mut Share<'_>| other.sample.detector == *detector && other.sample.kind == share.sample.kind;
            let mut before = sample.shares.iter_mut().find(same);
            if before.as_mut().is_some_and(|before| before.absorb(&share)) {
                return Ok(());
            }
            match before {
                None => {
                    sample.shares.push(share);
                    return Ok(());
                }
                Some(before) if interval.certain || before.repeats(&share) => {
                    once::note(notes, element.name, || {
                        format!(
                            "detector {detector:?} reports one interval several times; the fullest spectrum was \
                             used"
                        )
                    });
                    if share.worth() > before.worth() {
                        *before = share;
                    }
                    return Ok(());
                }
                Some(_) => notes.add(FindingCode::SampleGap, "SampleNumber", || {
                    format!("detector {detector:?} sent one sample number twice; both were kept")
                }),
            }
        }
        if self.samples.len() >= SAMPLES_MAX {
            let place = place(element, "");
            return Err(N42Error::Limit {
                what: "samples",
                limit: SAMPLES_MAX,
                place,
            });
        }
        let at = self.samples.len();
        self.index.insert((interval.key, interval.class), at);
        let number = match interval.key {
            Key::Number(number) => number,
            Key::Position(_) => u32::try_from(at + 1).unwrap_or(u32::MAX),
        };
        self.samples.push(Open {
            number,
            interval,
            shares: vec![share],
        });
        Ok(())
    }

    /// Renumbers position-keyed samples to close the gaps left by removed samples.
    fn renumber(&mut self) {
        for (number, sample) in (1..).zip(&mut self.samples) {
            if matches!(sample.interval.key, Key::Position(_)) {
                sample.number = number;
            }
        }
    }

    /// Completes each gamma entry's description from the rest of the document, falling back to hints in the detector's
    /// name.
    fn complete_descriptions(&mut self) {
        for share in self.samples.iter_mut().flat_map(|sample| &mut sample.shares) {
            let counts = &mut share.sample;
            if counts.kind == DetectorKind::Gamma {
                let elsewhere = self.descriptions.get(&counts.detector).copied().unwrap_or_default();
                let named = description::from_texts([counts.detector.as_str()]);
                counts.description = [elsewhere, named]
                    .into_iter()
                    .fold(counts.description, description::completed);
            } else {
                counts.description = DetectorDescription::default();
                counts.windows.clear();
            }
        }
    }

    /// Merges and deduplicates the samples, runs the whole-document checks, and returns the detectors and samples.
    pub(super) fn finish(mut self, notes: &mut Notes) -> (Vec<DetectorInfo>, Vec<Sample>) {
        let before = self.samples.len();
        join::join_parts(&mut self.samples);
        self.samples.retain(|sample| !sample.shares.is_empty());
        join::label_backgrounds(&mut self.samples);
        once::drop_sums(&mut self.samples, notes);
        if self.samples.len() < before {
            self.renumber();
        }
        self.complete_descriptions();
        for name in self.declared.difference(&self.heard) {
            notes.add(FindingCode::DetectorSilent, "Detector", || {
                format!("detector {name:?} is declared but sent no data")
            });
        }
        if !self.declared.is_empty() {
            for name in self.heard.difference(&self.declared) {
                notes.add(FindingCode::DetectorUndeclared, "Detector", || {
                    format!("detector {name:?} sent data but is not declared")
                });
            }
        }
        let shares = || self.samples.iter().flat_map(|sample| &sample.shares);
        if !shares().any(|share| share.sample.kind == DetectorKind::Neutron) {
            notes.add(FindingCode::NeutronsAbsent, "Detector", || {
                "no neutron detector sent data".to_owned()
            });
        }
        let mut channels_of: BTreeMap<&str, usize> = BTreeMap::new();
        for sample in &self.samples {
            for share in &sample.shares {
                check_times(sample.interval, &share.sample, notes);
                if share.channels == 0 {
                    continue;
                }
                let detector = share.sample.detector.as_str();
                let before = *channels_of.entry(detector).or_insert(share.channels);
                if before != share.channels {
                    notes.add(FindingCode::ChannelsDiffer, "ChannelData", || {
                        format!(
                            "detector {detector:?} has {before} channels and then {}",
                            share.channels
                        )
                    });
                }
            }
        }
        let flags: BTreeSet<bool> = self
            .samples
            .iter()
            .filter_map(|sample| sample.interval.occupied)
            .collect();
        if flags.len() == 1 {
            notes.add(FindingCode::OccupancyUnusable, "Occupied", || {
                "the flag is the same in every sample, so it cannot separate background from vehicle".to_owned()
            });
        }
        let disorder = self
            .samples
            .windows(2)
            .filter(|pair| pair[0].interval.class == pair[1].interval.class)
            .find(|pair| pair[0].number.checked_add(1) != Some(pair[1].number));
        if let Some(pair) = disorder {
            notes.add(FindingCode::SampleGap, "SampleNumber", || {
                format!("sample {} follows sample {}", pair[1].number, pair[0].number)
            });
        }
        let sample = |open: Open<'_>| Sample {
            number: open.number,
            class: open.interval.class,
            start_ms: open.interval.start_ms,
            local_start_ms: open.interval.local_start_ms,
            real_time_us: open.interval.real_time_us,
            occupied: open.interval.occupied,
            detectors: open.shares.into_iter().map(|share| share.sample).collect(),
        };
        (self.detectors, self.samples.into_iter().map(sample).collect())
    }
}

/// Returns the raw channel data, which some devices wrap in a `Data` child element.
pub(super) fn channel_text<'e>(data: &'e Element<'_>) -> &'e str {
    match data.child("Data") {
        Some(inner) if data.trimmed().is_empty() => &inner.text,
        _ => &data.text,
    }
}

fn check_times(interval: Interval, share: &DetectorSample, notes: &mut Notes) {
    let detector = &share.detector;
    let real = share.real_time_us.or(interval.real_time_us);
    match (share.live_time_us, real) {
        (None, _) => notes.add(FindingCode::LiveTimeMissing, "LiveTime", || {
            format!("detector {detector:?} reports no live time; rates fall back to real time")
        }),
        (Some(0), _) => notes.add(FindingCode::LiveTimeMissing, "LiveTime", || {
            format!("detector {detector:?} reports a live time of zero (100 % dead time)")
        }),
        (Some(live), Some(real)) if live > real => {
            notes.add(FindingCode::LiveTimeImpossible, "LiveTime", || {
                format!("detector {detector:?} reports a live time of {live} us in a real time of {real} us")
            });
        }
        (Some(live), Some(real)) if live < real - real / 10 => {
            notes.add(FindingCode::DeadTimeHigh, "LiveTime", || {
                format!("detector {detector:?} reports a live time of {live} us in a real time of {real} us")
            });
        }
        _ => {}
    }
}
