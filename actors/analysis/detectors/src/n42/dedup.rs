//! Removes duplicated counts: repeated intervals, and sums that are reported along with their parts.
//!
//! Some instruments add a virtual detector that sums the others, or a measurement that sums all slices of a pass.
//! Treating these as independent data would double the duration and count the same photons twice.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::finding::FindingCode;

use super::notes::{FindingCollector, escaped};
use super::samples::{DetectorEntry, PendingSample};
use super::{DetectorKind, SampleClass};

/// Matching counts alone indicate a duplicate if their surprisal exceeds this threshold. The surprisal, in nats, is -ln
/// of the probability that the counts match by chance. The threshold corresponds to a chance match in about one
/// document in a thousand.
const STRICT_THRESHOLD: f64 = 7.0;
/// Surprisal threshold when other evidence also suggests a duplicate.
const CORROBORATED_THRESHOLD: f64 = 4.0;
/// Surprisal threshold for a detector whose name suggests a sum.
const NAMED_SUM_THRESHOLD: f64 = 1.0;

/// Adds a finding that duplicated data was counted only once.
pub(super) fn report_duplicate(notes: &mut FindingCollector, field: &str, detail: impl FnOnce() -> Detail) {
    notes.add(FindingCode::CountedOnce, field, detail);
}

/// Removes samples and detectors that duplicate or sum other samples and detectors.
pub(super) fn drop_redundant(samples: &mut Vec<PendingSample<'_>>, notes: &mut FindingCollector) {
    drop_copies(samples, notes);
    drop_exact_sums(samples, notes);
    drop_overlapping_samples(samples, notes);
    drop_sums_of_detectors(samples, notes);
    samples.retain(|sample| !sample.entries.is_empty());
}

/// Returns the surprisal, in nats, of an independent Poisson count matching `counts` exactly by chance.
fn match_surprisal(counts: u64) -> f64 {
    libm::log(1.0 + libm::sqrt(std::f64::consts::TAU * counts as f64))
}

/// Removes samples with identical start times and data, which occur when one record is copied into another.
fn drop_copies(samples: &mut Vec<PendingSample<'_>>, notes: &mut FindingCollector) {
    let mut first_seen: BTreeMap<(SampleClass, i64, Option<u64>, u64), usize> = BTreeMap::new();
    let mut copies = BTreeSet::new();
    for (index, sample) in samples.iter().enumerate() {
        let Some(start_ms) = sample.interval.start_ms.filter(|_| sample.interval.key_is_unique) else {
            continue;
        };
        let counts = sample
            .entries
            .iter()
            .map(|entry| entry.sample.counts)
            .fold(0, u64::saturating_add);
        let key = (sample.interval.class, start_ms, sample.interval.real_time_us, counts);
        let first_index = *first_seen.entry(key).or_insert(index);
        let same = |(left, right): (&DetectorEntry<'_>, &DetectorEntry<'_>)| {
            left.sample.detector == right.sample.detector
                && left.sample.kind == right.sample.kind
                && left.sample.counts == right.sample.counts
                && left.channels_text == right.channels_text
        };
        let Some(earlier) = samples.get(first_index).filter(|_| first_index < index) else {
            continue;
        };
        let identical =
            earlier.entries.len() == sample.entries.len() && earlier.entries.iter().zip(&sample.entries).all(same);
        let surprisal: f64 = sample
            .entries
            .iter()
            .map(|entry| match_surprisal(entry.sample.counts) * if entry.channels > 8 { 4.0 } else { 1.0 })
            .sum();
        if identical && surprisal > STRICT_THRESHOLD {
            copies.insert(index);
        }
    }
    if !copies.is_empty() {
        report_duplicate(notes, "sample", || {
            detail!("n42-samples-duplicated", count = copies.len())
        });
        let mut index = 0..;
        samples.retain(|_| !index.next().is_some_and(|index| copies.contains(&index)));
    }
}

/// Removes a sample whose counts are exactly the sum of all other samples of its class, and whose duration matches
/// their total.
fn drop_exact_sums(samples: &mut Vec<PendingSample<'_>>, notes: &mut FindingCollector) {
    let mut totals: BTreeMap<(SampleClass, DetectorKind, &str), u64> = BTreeMap::new();
    let mut times: BTreeMap<SampleClass, (u64, usize)> = BTreeMap::new();
    for sample in samples.iter() {
        let (class_time_us, sample_count) = times.entry(sample.interval.class).or_default();
        *class_time_us = class_time_us.saturating_add(sample.real_us().unwrap_or(0));
        *sample_count += 1;
        for entry in &sample.entries {
            let key = (sample.interval.class, entry.sample.kind, entry.sample.detector.as_str());
            let total = totals.entry(key).or_default();
            *total = total.saturating_add(entry.sample.counts);
        }
    }
    let is_sum = |sample: &PendingSample<'_>| {
        let class = sample.interval.class;
        // The total includes this sample. If the sample is the sum of the others, it is therefore half of the total.
        let is_half_of_total = |entry: &DetectorEntry<'_>| {
            let total = totals.get(&(class, entry.sample.kind, entry.sample.detector.as_str()));
            total == Some(&entry.sample.counts.saturating_mul(2))
        };
        let surprisal: f64 = sample
            .entries
            .iter()
            .map(|entry| match_surprisal(entry.sample.counts))
            .sum();
        let (class_time_us, sample_count) = times.get(&class).copied().unwrap_or_default();
        // Without durations, the counts are the only evidence, so use the stricter threshold.
        let (duration_matches, threshold) = match sample.real_us() {
            Some(real) => (
                real.saturating_mul(2).abs_diff(class_time_us) <= class_time_us / 20,
                CORROBORATED_THRESHOLD,
            ),
            None => (class_time_us == 0, STRICT_THRESHOLD),
        };
        sample_count > 2 && surprisal > threshold && duration_matches && sample.entries.iter().all(is_half_of_total)
    };
    if let Some(index) = samples.iter().position(is_sum) {
        report_duplicate(notes, "sample", || detail!("n42-sample-sum-of-all"));
        samples.remove(index);
    }
}

/// Returns the sample's start and end time, in milliseconds.
fn span(sample: &PendingSample<'_>) -> Option<(i64, i64)> {
    let real_us = sample.real_us()?;
    let start = sample.interval.start_ms.filter(|_| sample.interval.has_own_start)?;
    Some((start, start.saturating_add(i64::try_from(real_us / 1_000).ok()?)))
}

/// Finds samples whose time span contains shorter samples from the same detectors. The enclosing sample then includes
/// the counts of those parts. If the parts cover at least half of its duration, the enclosing sample is dropped.
/// Otherwise the parts are dropped.
fn drop_overlapping_samples(samples: &mut [PendingSample<'_>], notes: &mut FindingCollector) {
    /// Work budget, in neighbour comparisons per sample. Realistic documents stay below it.
    const STEPS_PER_SAMPLE: usize = 256;
    let mut spans: Vec<(i64, i64, usize)> = samples
        .iter()
        .enumerate()
        .filter_map(|(index, sample)| span(sample).map(|(start, end)| (start, end, index)))
        .collect();
    spans.sort_unstable();
    let mut steps_left = STEPS_PER_SAMPLE.saturating_mul(spans.len());
    let mut dropped = BTreeSet::new();
    for (start, end, index) in &spans {
        let duration_ms = end - start;
        let from = spans.partition_point(|(other, ..)| other < start);
        let Some(whole) = samples.get(*index) else { continue };
        let mut contained = Vec::new();
        for (other_start, other_end, other) in spans.iter().skip(from).take_while(|(other, ..)| other < end) {
            steps_left = steps_left.saturating_sub(1);
            if steps_left == 0 {
                return;
            }
            // Start times may be rounded to whole seconds.
            let inside = *other_end <= end + 1_000 && (other_end - other_start) * 5 <= duration_ms * 4;
            let same_class = samples
                .get(*other)
                .is_some_and(|part| part.interval.class == whole.interval.class);
            if inside && same_class && !dropped.contains(other) {
                contained.push(*other);
            }
        }
        if contained.len() < 2 {
            continue;
        }
        let parts = || contained.iter().filter_map(|part| samples.get(*part));
        let parts_ms: i64 = parts().filter_map(span).map(|(start, end)| end - start).sum();
        let parts_total = |entry: &DetectorEntry<'_>| {
            let part_entries = parts()
                .flat_map(|part| &part.entries)
                .filter(|part| same_detector(part, entry));
            let mut counts = part_entries.map(|part| part.sample.counts).peekable();
            counts.peek().is_some().then(|| counts.fold(0, u64::saturating_add))
        };
        let is_consistent = |entry: &DetectorEntry<'_>| {
            parts_total(entry).is_some_and(|parts_total| {
                let whole = entry.sample.counts as f64;
                let slack = 5.0 * libm::sqrt(whole) + 0.1 * whole + 1.0;
                (parts_total as f64) <= whole + slack
                    && (parts_ms * 2 < duration_ms || parts_total as f64 >= 0.4 * whole - slack)
            })
        };
        if parts_ms > duration_ms + duration_ms / 4 || !whole.entries.iter().all(is_consistent) {
            continue;
        }
        if parts_ms * 2 >= duration_ms {
            report_duplicate(notes, "sample", || {
                detail!(
                    "n42-sample-sum-of-others",
                    sample = whole.number,
                    count = contained.len()
                )
            });
            dropped.insert(*index);
        } else {
            report_duplicate(notes, "sample", || {
                detail!(
                    "n42-samples-parts-of-another",
                    count = contained.len(),
                    sample = whole.number
                )
            });
            dropped.extend(contained);
        }
    }
    for index in dropped {
        if let Some(sample) = samples.get_mut(index) {
            sample.entries.clear();
        }
    }
}

fn same_detector(left: &DetectorEntry<'_>, right: &DetectorEntry<'_>) -> bool {
    left.sample.detector == right.sample.detector && left.sample.kind == right.sample.kind
}

/// Evidence that a detector is the sum of all other detectors of its kind.
#[derive(Debug, Clone, Default)]
struct SumCandidate {
    is_exact_sum: bool,
    surprisal: f64,
    /// Twice this detector's counts. For a true sum this equals `kind_total`, the counts of all detectors of its kind
    /// in the same samples.
    doubled_counts: u64,
    kind_total: u64,
    /// The largest number of other detectors of the same kind in any one sample.
    max_peers: usize,
    /// Whether this is the only detector of its kind that has spectra.
    has_sole_spectrum: bool,
}

fn drop_sums_of_detectors(samples: &mut [PendingSample<'_>], notes: &mut FindingCollector) {
    let mut candidates: BTreeMap<(DetectorKind, String), SumCandidate> = BTreeMap::new();
    for sample in samples.iter() {
        for entry in &sample.entries {
            let same_kind = || {
                sample
                    .entries
                    .iter()
                    .filter(|other| other.sample.kind == entry.sample.kind)
            };
            let others = same_kind().count() - 1;
            if others == 0 {
                continue;
            }
            let kind_total = same_kind()
                .map(|other| other.sample.counts)
                .fold(0, u64::saturating_add);
            let counts = entry.sample.counts;
            let with_spectrum = same_kind().filter(|other| other.channels > 0).count();
            let candidate = candidates
                .entry((entry.sample.kind, entry.sample.detector.clone()))
                .or_insert_with(|| SumCandidate {
                    is_exact_sum: true,
                    has_sole_spectrum: true,
                    ..SumCandidate::default()
                });
            candidate.is_exact_sum &= counts.saturating_mul(2) == kind_total;
            candidate.surprisal += match_surprisal(counts);
            candidate.doubled_counts = candidate.doubled_counts.saturating_add(counts.saturating_mul(2));
            candidate.kind_total = candidate.kind_total.saturating_add(kind_total);
            candidate.max_peers = candidate.max_peers.max(others);
            candidate.has_sole_spectrum &= entry.channels > 0 && with_spectrum == 1;
        }
    }
    let mut dropped: BTreeSet<(DetectorKind, String)> = BTreeSet::new();
    let mut resolved_kinds: BTreeSet<DetectorKind> = BTreeSet::new();
    for ((kind, name), candidate) in &candidates {
        if resolved_kinds.contains(kind) {
            continue;
        }
        let lowercase_name = name.to_ascii_lowercase();
        let named_as_sum = ["sum", "total", "combined"]
            .iter()
            .any(|word| lowercase_name.contains(word));
        // Two real detectors have similar counts, so treating one as a copy of the other needs stronger evidence.
        let threshold = match (candidate.max_peers, named_as_sum, candidate.has_sole_spectrum) {
            (1, false, false) => STRICT_THRESHOLD + CORROBORATED_THRESHOLD,
            (1, ..) | (_, false, false) => STRICT_THRESHOLD,
            (_, false, true) => CORROBORATED_THRESHOLD,
            (_, true, _) => NAMED_SUM_THRESHOLD,
        };
        let is_approximate_sum = candidate.doubled_counts.abs_diff(candidate.kind_total) <= candidate.kind_total / 50;
        let is_sum = candidate.surprisal > threshold
            && (candidate.is_exact_sum || (named_as_sum && candidate.max_peers > 1 && is_approximate_sum));
        if !is_sum {
            continue;
        }
        resolved_kinds.insert(*kind);
        if candidate.has_sole_spectrum {
            report_duplicate(notes, "Detector", || {
                detail!("n42-detector-combined-spectrum", detector = escaped(&name))
            });
            let others = candidates
                .keys()
                .filter(|(other, other_name)| other == kind && other_name != name);
            dropped.extend(others.cloned());
        } else {
            report_duplicate(notes, "Detector", || {
                detail!("n42-detector-sum-of-others", detector = escaped(&name))
            });
            dropped.insert((*kind, name.clone()));
        }
    }
    // Some devices report minimum, maximum and average rates as extra detectors alongside the total.
    for (kind, name) in candidates.keys() {
        let lowercase_name = name.to_ascii_lowercase();
        let suffix = ["minimum", "maximum", "average"]
            .iter()
            .find_map(|word| lowercase_name.strip_prefix(word));
        let has_total = |suffix: &str| {
            let total = format!("total{suffix}");
            candidates
                .keys()
                .any(|(other, name)| other == kind && name.eq_ignore_ascii_case(&total))
        };
        if suffix.is_some_and(has_total) {
            report_duplicate(notes, "Detector", || {
                detail!("n42-detector-derived", detector = escaped(&name))
            });
            dropped.insert((*kind, name.clone()));
            dropped.retain(|(_, name)| !name.to_ascii_lowercase().starts_with("total"));
        }
    }
    if dropped.is_empty() {
        return;
    }
    for sample in samples {
        sample
            .entries
            .retain(|entry| !dropped.contains(&(entry.sample.kind, entry.sample.detector.clone())));
    }
}
