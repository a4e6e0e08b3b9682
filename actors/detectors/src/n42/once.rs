//! Removes duplicated counts: repeated intervals, and sums that are reported along with their parts.
//!
//! Some instruments add a virtual detector that sums the others, or a measurement that sums all slices of a pass.
//! Treating these as independent data would double the duration and count the same photons twice.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::finding::FindingCode;

use super::notes::Notes;
use super::samples::{Open, Share};
use super::{DetectorKind, SampleClass};

/// Surprisal, in nats, above which matching counts alone indicate a duplicate. Corresponds to a chance match in about
/// one document in a thousand.
const SURE: f64 = 7.0;
/// Surprisal threshold when other evidence also suggests a duplicate.
const LIKELY: f64 = 4.0;
/// Surprisal threshold for a detector whose name suggests a sum.
const NAMED: f64 = 1.0;

/// Adds a finding that duplicated data was counted only once.
pub(super) fn note(notes: &mut Notes, field: &str, detail: impl FnOnce() -> String) {
    notes.add(FindingCode::CountedOnce, field, detail);
}

/// Removes samples and detectors that duplicate or sum other samples and detectors.
pub(super) fn drop_sums(samples: &mut Vec<Open<'_>>, notes: &mut Notes) {
    drop_copies(samples, notes);
    drop_exact_sums(samples, notes);
    drop_sums_in_time(samples, notes);
    drop_sums_of_detectors(samples, notes);
    samples.retain(|sample| !sample.shares.is_empty());
}

/// Returns the surprisal, in nats, of an independent Poisson count matching `counts` exactly by chance.
fn surprise(counts: u64) -> f64 {
    libm::log(1.0 + libm::sqrt(std::f64::consts::TAU * counts as f64))
}

/// Removes samples with identical start times and data, which occur when one record is copied into another.
fn drop_copies(samples: &mut Vec<Open<'_>>, notes: &mut Notes) {
    let mut first: BTreeMap<(SampleClass, i64, Option<u64>, u64), usize> = BTreeMap::new();
    let mut copies = BTreeSet::new();
    for (at, sample) in samples.iter().enumerate() {
        let Some(start_ms) = sample.interval.start_ms.filter(|_| sample.interval.certain) else {
            continue;
        };
        let counts = sample
            .shares
            .iter()
            .map(|share| share.sample.counts)
            .fold(0, u64::saturating_add);
        let key = (sample.interval.class, start_ms, sample.interval.real_time_us, counts);
        let before = *first.entry(key).or_insert(at);
        let same = |(one, two): (&Share<'_>, &Share<'_>)| {
            one.sample.detector == two.sample.detector
                && one.sample.kind == two.sample.kind
                && one.sample.counts == two.sample.counts
                && one.channels_text == two.channels_text
        };
        let Some(earlier) = samples.get(before).filter(|_| before < at) else {
            continue;
        };
        let alike = earlier.shares.len() == sample.shares.len() && earlier.shares.iter().zip(&sample.shares).all(same);
        let sure: f64 = sample
            .shares
            .iter()
            .map(|share| surprise(share.sample.counts) * if share.channels > 8 { 4.0 } else { 1.0 })
            .sum();
        if alike && sure > SURE {
            copies.insert(at);
        }
    }
    if !copies.is_empty() {
        note(notes, "sample", || format!("{} samples are duplicates", copies.len()));
        let mut at = 0..;
        samples.retain(|_| !at.next().is_some_and(|at| copies.contains(&at)));
    }
}

/// Removes a sample whose counts are exactly the sum of all other samples of its class, and whose duration matches
/// their total.
fn drop_exact_sums(samples: &mut Vec<Open<'_>>, notes: &mut Notes) {
    let mut totals: BTreeMap<(SampleClass, DetectorKind, &str), u64> = BTreeMap::new();
    let mut times: BTreeMap<SampleClass, (u64, usize)> = BTreeMap::new();
    for sample in samples.iter() {
        let (time, count) = times.entry(sample.interval.class).or_default();
        *time = time.saturating_add(sample.real_us().unwrap_or(0));
        *count += 1;
        for share in &sample.shares {
            let key = (sample.interval.class, share.sample.kind, share.sample.detector.as_str());
            let total = totals.entry(key).or_default();
            *total = total.saturating_add(share.sample.counts);
        }
    }
    let is_sum = |sample: &Open<'_>| {
        let class = sample.interval.class;
        let half = |share: &Share<'_>| {
            let total = totals.get(&(class, share.sample.kind, share.sample.detector.as_str()));
            total == Some(&share.sample.counts.saturating_mul(2))
        };
        let sure: f64 = sample.shares.iter().map(|share| surprise(share.sample.counts)).sum();
        let (time, count) = times.get(&class).copied().unwrap_or_default();
        // Without durations, the counts are the only evidence, so use the stricter threshold.
        let (as_long, enough) = match sample.real_us() {
            Some(real) => (real.saturating_mul(2).abs_diff(time) <= time / 20, LIKELY),
            None => (time == 0, SURE),
        };
        count > 2 && sure > enough && as_long && sample.shares.iter().all(half)
    };
    if let Some(at) = samples.iter().position(is_sum) {
        note(notes, "sample", || {
            "a sample is the sum of all others and was ignored".to_owned()
        });
        samples.remove(at);
    }
}

/// Returns the sample's start and end time, in milliseconds.
fn span(sample: &Open<'_>) -> Option<(i64, i64)> {
    let real_us = sample.real_us()?;
    let start = sample.interval.start_ms.filter(|_| sample.interval.own_start)?;
    Some((start, start.saturating_add(i64::try_from(real_us / 1_000).ok()?)))
}

/// Resolves samples whose time span contains other samples from the same detectors, and which therefore include their
/// counts. Drops the enclosing sample if the parts cover at least half of it, and the parts otherwise.
fn drop_sums_in_time(samples: &mut [Open<'_>], notes: &mut Notes) {
    /// Work budget, in neighbour comparisons per sample. Realistic documents stay below it.
    const STEPS: usize = 256;
    let mut spans: Vec<(i64, i64, usize)> = samples
        .iter()
        .enumerate()
        .filter_map(|(at, sample)| span(sample).map(|(start, end)| (start, end, at)))
        .collect();
    spans.sort_unstable();
    let mut steps = STEPS.saturating_mul(spans.len());
    let mut gone = BTreeSet::new();
    for (start, end, at) in &spans {
        let length = end - start;
        let from = spans.partition_point(|(other, ..)| other < start);
        let Some(whole) = samples.get(*at) else { continue };
        let mut within = Vec::new();
        for (other_start, other_end, other) in spans.iter().skip(from).take_while(|(other, ..)| other < end) {
            steps = steps.saturating_sub(1);
            if steps == 0 {
                return;
            }
            // Start times may be rounded to whole seconds.
            let inside = *other_end <= end + 1_000 && (other_end - other_start) * 5 <= length * 4;
            let same_class = samples
                .get(*other)
                .is_some_and(|part| part.interval.class == whole.interval.class);
            if inside && same_class && !gone.contains(other) {
                within.push(*other);
            }
        }
        if within.len() < 2 {
            continue;
        }
        let parts = || within.iter().filter_map(|part| samples.get(*part));
        let parts_ms: i64 = parts().filter_map(span).map(|(start, end)| end - start).sum();
        let held = |share: &Share<'_>| {
            let of_parts = parts()
                .flat_map(|part| &part.shares)
                .filter(|part| same_detector(part, share));
            let mut counts = of_parts.map(|part| part.sample.counts).peekable();
            counts.peek().is_some().then(|| counts.fold(0, u64::saturating_add))
        };
        let fits = |share: &Share<'_>| {
            held(share).is_some_and(|held| {
                let whole = share.sample.counts as f64;
                let slack = 5.0 * libm::sqrt(whole) + 0.1 * whole + 1.0;
                (held as f64) <= whole + slack && (parts_ms * 2 < length || held as f64 >= 0.4 * whole - slack)
            })
        };
        if parts_ms > length + length / 4 || !whole.shares.iter().all(fits) {
            continue;
        }
        if parts_ms * 2 >= length {
            note(notes, "sample", || {
                format!(
                    "sample {} is the sum of {} others and was ignored",
                    whole.number,
                    within.len()
                )
            });
            gone.insert(*at);
        } else {
            note(notes, "sample", || {
                format!(
                    "{} samples are parts of sample {} and were ignored",
                    within.len(),
                    whole.number
                )
            });
            gone.extend(within);
        }
    }
    for at in gone {
        if let Some(sample) = samples.get_mut(at) {
            sample.shares.clear();
        }
    }
}

fn same_detector(one: &Share<'_>, two: &Share<'_>) -> bool {
    one.sample.detector == two.sample.detector && one.sample.kind == two.sample.kind
}

/// Evidence that a detector is the sum of all other detectors of its kind.
#[derive(Debug, Clone, Default)]
struct Suspect {
    exact: bool,
    sure: f64,
    /// Twice this detector's counts. For a true sum this equals `kind_total`, the counts of all detectors of its kind
    /// in the same samples.
    twice: u64,
    all: u64,
    /// The largest number of other detectors of the same kind in any one sample.
    others: usize,
    /// Whether this is the only detector of its kind that has spectra.
    only_spectra: bool,
}

fn drop_sums_of_detectors(samples: &mut [Open<'_>], notes: &mut Notes) {
    let mut suspects: BTreeMap<(DetectorKind, String), Suspect> = BTreeMap::new();
    for sample in samples.iter() {
        for share in &sample.shares {
            let of_kind = || {
                sample
                    .shares
                    .iter()
                    .filter(|other| other.sample.kind == share.sample.kind)
            };
            let others = of_kind().count() - 1;
            if others == 0 {
                continue;
            }
            let all = of_kind().map(|other| other.sample.counts).fold(0, u64::saturating_add);
            let counts = share.sample.counts;
            let with_spectrum = of_kind().filter(|other| other.channels > 0).count();
            let suspect = suspects
                .entry((share.sample.kind, share.sample.detector.clone()))
                .or_insert_with(|| Suspect {
                    exact: true,
                    only_spectra: true,
                    ..Suspect::default()
                });
            suspect.exact &= counts.saturating_mul(2) == all;
            suspect.sure += surprise(counts);
            suspect.twice = suspect.twice.saturating_add(counts.saturating_mul(2));
            suspect.all = suspect.all.saturating_add(all);
            suspect.others = suspect.others.max(others);
            suspect.only_spectra &= share.channels > 0 && with_spectrum == 1;
        }
    }
    let mut gone: BTreeSet<(DetectorKind, String)> = BTreeSet::new();
    let mut summed: BTreeSet<DetectorKind> = BTreeSet::new();
    for ((kind, name), suspect) in &suspects {
        if summed.contains(kind) {
            continue;
        }
        let lower = name.to_ascii_lowercase();
        let named = ["sum", "total", "combined"].iter().any(|word| lower.contains(word));
        // Two real detectors have similar counts, so treating one as a copy of the other needs stronger evidence.
        let enough = match (suspect.others, named, suspect.only_spectra) {
            (1, false, false) => SURE + LIKELY,
            (1, ..) | (_, false, false) => SURE,
            (_, false, true) => LIKELY,
            (_, true, _) => NAMED,
        };
        let near = suspect.twice.abs_diff(suspect.all) <= suspect.all / 50;
        let sum = suspect.sure > enough && (suspect.exact || (named && suspect.others > 1 && near));
        if !sum {
            continue;
        }
        summed.insert(*kind);
        if suspect.only_spectra {
            note(notes, "Detector", || {
                format!(
                    "detector {name:?} has the spectrum of the other detectors' counts; those detectors were ignored"
                )
            });
            let others = suspects.keys().filter(|(other, of)| other == kind && of != name);
            gone.extend(others.cloned());
        } else {
            note(notes, "Detector", || {
                format!("detector {name:?} is the sum of the others and was ignored")
            });
            gone.insert((*kind, name.clone()));
        }
    }
    // Some devices report minimum, maximum and average rates as extra detectors alongside the total.
    for (kind, name) in suspects.keys() {
        let lower = name.to_ascii_lowercase();
        let what = ["minimum", "maximum", "average"]
            .iter()
            .find_map(|word| lower.strip_prefix(word));
        let has_total = |what: &str| {
            let total = format!("total{what}");
            suspects
                .keys()
                .any(|(other, name)| other == kind && name.eq_ignore_ascii_case(&total))
        };
        if what.is_some_and(has_total) {
            note(notes, "Detector", || {
                format!("detector {name:?} is derived from the total and was ignored")
            });
            gone.insert((*kind, name.clone()));
            gone.retain(|(_, name)| !name.to_ascii_lowercase().starts_with("total"));
        }
    }
    if gone.is_empty() {
        return;
    }
    for sample in samples {
        sample
            .shares
            .retain(|share| !gone.contains(&(share.sample.kind, share.sample.detector.clone())));
    }
}
