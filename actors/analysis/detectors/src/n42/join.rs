//! Merges partial samples that cover the same interval.
//!
//! Some devices label spectra with a sample number or source type but leave the accompanying neutron counts unlabelled.
//! Others write one measurement per detector. Treating these parts as separate samples would multiply the duration of a
//! vehicle's pass.

use std::collections::{BTreeMap, BTreeSet};

use super::SampleClass;
use super::samples::{IntervalKey, PendingSample};

/// Maximum number of merge targets tried per sample. Bounds the work on malicious documents.
const CANDIDATES_MAX: usize = 64;

/// Merges each partial sample into the matching sample. Merged parts stay in the slice, with no entries.
pub(super) fn join_parts(samples: &mut [PendingSample<'_>]) {
    join_by(samples, |sample| Some(sample.interval.position), is_better_labelled);
    join_by(samples, |sample| Some(sample.interval.key), is_better_labelled);
    let start = |sample: &PendingSample<'_>| sample.interval.start_ms.filter(|_| sample.interval.has_own_start);
    join_by(samples, start, |target, part| {
        let simultaneous =
            target.interval.class == part.interval.class && !has_sample_number(part) && target.real_us().is_some();
        simultaneous && target.interval.position < part.interval.position
    });
}

/// Labels an unclassified sample as background if the portal was unoccupied (had no vehicle in it) and the sample is
/// much longer than every occupied sample.
pub(super) fn label_backgrounds(samples: &mut [PendingSample<'_>]) {
    const MIN_DURATION_RATIO: u64 = 5;
    let occupied = samples.iter().filter(|sample| sample.interval.occupied == Some(true));
    let Some(longest) = occupied.filter_map(PendingSample::real_us).max() else {
        return;
    };
    for sample in samples {
        let long = sample
            .real_us()
            .is_some_and(|real| real / MIN_DURATION_RATIO >= longest);
        if long && sample.interval.occupied == Some(false) && sample.interval.class == SampleClass::Unspecified {
            sample.interval.class = SampleClass::Background;
        }
    }
}

fn has_sample_number(sample: &PendingSample<'_>) -> bool {
    matches!(sample.interval.key, IntervalKey::Number(_))
}

/// Returns whether `target` has a class or sample number that `part` lacks, and no conflicting label.
fn is_better_labelled(target: &PendingSample<'_>, part: &PendingSample<'_>) -> bool {
    let (target_interval, part_interval) = (target.interval, part.interval);
    if target_interval.class == part_interval.class {
        return has_sample_number(target) && !has_sample_number(part);
    }
    part_interval.class == SampleClass::Unspecified
        && (part_interval.key == target_interval.key || !has_sample_number(part))
}

/// Within each group, merges each part into the first target that satisfies `is_same_interval` and `can_merge`.
/// Foreground targets are tried first.
fn join_by<G: Ord>(
    samples: &mut [PendingSample<'_>],
    group: impl Fn(&PendingSample<'_>) -> Option<G>,
    is_same_interval: impl Fn(&PendingSample<'_>, &PendingSample<'_>) -> bool,
) {
    let mut groups: BTreeMap<G, Vec<usize>> = BTreeMap::new();
    for (index, sample) in samples
        .iter()
        .enumerate()
        .filter(|(_, sample)| !sample.entries.is_empty())
    {
        if let Some(group) = group(sample) {
            groups.entry(group).or_default().push(index);
        }
    }
    for mut members in groups.into_values().filter(|members| members.len() > 1) {
        members.sort_by_key(|index| samples.get(*index).map(|sample| sample.interval.class));
        for part in &members {
            for target in members.iter().take(CANDIDATES_MAX) {
                if let Ok([target, part]) = samples.get_disjoint_mut([*target, *part])
                    && is_same_interval(target, part)
                    && can_merge(target, part)
                {
                    target.entries.append(&mut part.entries);
                    break;
                }
            }
        }
    }
}

/// Returns whether the samples have no detector in common and their durations, if known, agree within 10 %.
fn can_merge(target: &PendingSample<'_>, part: &PendingSample<'_>) -> bool {
    let times = target.real_us().zip(part.real_us());
    if target.entries.is_empty()
        || times.is_some_and(|(target_us, part_us)| target_us.abs_diff(part_us) > target_us / 10)
    {
        return false;
    }
    let detectors = part
        .entries
        .iter()
        .map(|entry| (entry.sample.kind, &entry.sample.detector));
    let detectors: BTreeSet<_> = detectors.collect();
    let mut target_entries = target.entries.iter();
    !target_entries.any(|entry| detectors.contains(&(entry.sample.kind, &entry.sample.detector)))
}
