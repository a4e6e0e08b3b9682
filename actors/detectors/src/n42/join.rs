//! Merges partial samples that cover the same interval.
//!
//! Some devices label spectra with a sample number or source type but leave the accompanying neutron counts unlabelled.
//! Others write one measurement per detector. Treating these parts as separate samples would multiply the duration of a
//! pass.

use std::collections::{BTreeMap, BTreeSet};

use super::SampleClass;
use super::samples::{Key, Open};

/// Maximum number of merge targets tried per sample. Bounds the work on malicious documents.
const CANDIDATES_MAX: usize = 64;

/// Merges each partial sample into the matching sample. Merged parts stay in the slice, with no entries.
pub(super) fn join_parts(samples: &mut [Open<'_>]) {
    join_by(samples, |sample| Some(sample.interval.position), is_better_labelled);
    join_by(samples, |sample| Some(sample.interval.key), is_better_labelled);
    let start = |sample: &Open<'_>| sample.interval.start_ms.filter(|_| sample.interval.own_start);
    join_by(samples, start, |host, part| {
        let simultaneous = host.interval.class == part.interval.class && !numbered(part) && host.real_us().is_some();
        simultaneous && host.interval.position < part.interval.position
    });
}

/// Labels an unclassified, unoccupied sample as background if it is much longer than every occupied sample.
pub(super) fn label_backgrounds(samples: &mut [Open<'_>]) {
    const LONGER: u64 = 5;
    let occupied = samples.iter().filter(|sample| sample.interval.occupied == Some(true));
    let Some(longest) = occupied.filter_map(Open::real_us).max() else {
        return;
    };
    for sample in samples {
        let long = sample.real_us().is_some_and(|real| real / LONGER >= longest);
        if long && sample.interval.occupied == Some(false) && sample.interval.class == SampleClass::Unspecified {
            sample.interval.class = SampleClass::Background;
        }
    }
}

fn numbered(sample: &Open<'_>) -> bool {
    matches!(sample.interval.key, Key::Number(_))
}

/// Returns whether `target` has a class or sample number that `part` lacks, and no conflicting label.
fn is_better_labelled(host: &Open<'_>, part: &Open<'_>) -> bool {
    let (of_host, of_part) = (host.interval, part.interval);
    if of_host.class == of_part.class {
        return numbered(host) && !numbered(part);
    }
    of_part.class == SampleClass::Unspecified && (of_part.key == of_host.key || !numbered(part))
}

/// Within each group, merges each part into the first target that satisfies `belongs` and `can_merge`. Foreground
/// targets are tried first.
fn join_by<G: Ord>(
    samples: &mut [Open<'_>],
    group: impl Fn(&Open<'_>) -> Option<G>,
    belongs: impl Fn(&Open<'_>, &Open<'_>) -> bool,
) {
    let mut groups: BTreeMap<G, Vec<usize>> = BTreeMap::new();
    for (at, sample) in samples
        .iter()
        .enumerate()
        .filter(|(_, sample)| !sample.shares.is_empty())
    {
        if let Some(group) = group(sample) {
            groups.entry(group).or_default().push(at);
        }
    }
    for mut members in groups.into_values().filter(|members| members.len() > 1) {
        members.sort_by_key(|at| samples.get(*at).map(|sample| sample.interval.class));
        for part in &members {
            for host in members.iter().take(CANDIDATES_MAX) {
                if let Ok([host, part]) = samples.get_disjoint_mut([*host, *part])
                    && belongs(host, part)
                    && complement(host, part)
                {
                    host.shares.append(&mut part.shares);
                    break;
                }
            }
        }
    }
}

/// Returns whether the samples have no detector in common and their durations, if known, agree within 10 %.
fn complement(host: &Open<'_>, part: &Open<'_>) -> bool {
    let times = host.real_us().zip(part.real_us());
    if host.shares.is_empty() || times.is_some_and(|(one, two)| one.abs_diff(two) > one / 10) {
        return false;
    }
    let detectors = part
        .shares
        .iter()
        .map(|share| (share.sample.kind, &share.sample.detector));
    let detectors: BTreeSet<_> = detectors.collect();
    let mut of_host = host.shares.iter();
    !of_host.any(|share| detectors.contains(&(share.sample.kind, &share.sample.detector)))
}
