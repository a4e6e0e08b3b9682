//! Aggregates per-file results by detector and class.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::ScoredFile;
use super::labels::{Label, RecordingKind};
use crate::Estimate;

/// Spectra are grouped by measurement duration only if there are at most this many distinct durations.
const DURATION_GROUPS_MAX: usize = 4;
/// Natural and medical sources are counted in this combined class as well as in their own class.
const BENIGN_CLASS: &str = "natural or medical";

/// A proportion with its counts and 95 % confidence interval.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Rate {
    /// The numerator.
    pub count: u64,
    /// The denominator.
    pub of: u64,
    /// The proportion and its confidence interval.
    #[serde(flatten)]
    pub share: Estimate,
}

impl Rate {
    /// Returns `None` if `outcomes` is empty.
    fn from_outcomes(outcomes: impl Iterator<Item = bool>) -> Option<Self> {
        let (count, total) = outcomes.fold((0, 0), |(count, total), is_hit| (count + u64::from(is_hit), total + 1));
        (total > 0).then(|| Self {
            count,
            of: total,
            share: Estimate::from_counts(count, total),
        })
    }
}

/// Rates for files with the same kind, detector and measurement duration.
#[derive(Debug, Clone, Serialize)]
pub struct GroupRates {
    /// The type of recording.
    pub kind: RecordingKind,
    /// The detector name. Empty for the total across detectors.
    pub set: String,
    /// Measurement duration, if spectra are grouped by duration.
    pub seconds: Option<u32>,
    /// Number of files.
    pub files: usize,
    /// Share sent to review or exam, by true class.
    pub held: BTreeMap<String, Rate>,
    /// Share with a gamma or neutron alarm, by true class. Empty for images.
    pub alarms: BTreeMap<String, Rate>,
    /// Correct nuclide identification rate for sources labelled `in_library`.
    pub identified: Option<Rate>,
    /// Correct nuclide identification rate for all other sources.
    pub identified_others: Option<Rate>,
}

type Row<'a> = (&'a Label, ScoredFile);

pub(super) fn group_rates(rows: &[Row<'_>], detector_of: impl Fn(&Label) -> &str) -> Vec<GroupRates> {
    let seconds = |label: &Label| label.seconds.filter(|_| label.kind == RecordingKind::Spectrum);
    let durations: BTreeSet<u32> = rows.iter().filter_map(|(label, _)| seconds(label)).collect();
    let mut groups: BTreeMap<_, Vec<&Row<'_>>> = BTreeMap::new();
    for row @ (label, _) in rows {
        let duration = seconds(label).filter(|_| durations.len() <= DURATION_GROUPS_MAX);
        groups
            .entry((label.kind, detector_of(label), duration))
            .or_default()
            .push(row);
    }
    let group = |((kind, detector, seconds), rows): ((RecordingKind, &str, Option<u32>), Vec<&Row<'_>>)| GroupRates {
        kind,
        set: detector.to_owned(),
        seconds,
        files: rows.len(),
        held: rates_by_class(&rows, |scored| scored.held),
        alarms: if kind == RecordingKind::Image {
            BTreeMap::new()
        } else {
            rates_by_class(&rows, |scored| scored.alarm)
        },
        identified: identification_rate(&rows, true),
        identified_others: identification_rate(&rows, false),
    };
    groups.into_iter().map(group).collect()
}

fn rates_by_class(rows: &[&Row<'_>], is_hit: fn(&ScoredFile) -> bool) -> BTreeMap<String, Rate> {
    let mut outcomes: BTreeMap<&str, Vec<bool>> = BTreeMap::new();
    for (label, scored) in rows {
        let benign_class = matches!(label.class.as_str(), "natural" | "medical").then_some(BENIGN_CLASS);
        for class in benign_class.into_iter().chain([label.class.as_str()]) {
            outcomes.entry(class).or_default().push(is_hit(scored));
        }
    }
    let rates = outcomes
        .into_iter()
        .map(|(class, hits)| Some((class.to_owned(), Rate::from_outcomes(hits.into_iter())?)));
    rates.flatten().collect()
}

fn identification_rate(rows: &[&Row<'_>], in_library: bool) -> Option<Rate> {
    let normalize = |name: &String| name.replace(['-', ' '], "").to_lowercase();
    let sources = rows.iter().filter(|(label, _)| {
        label.kind == RecordingKind::Spectrum && !label.nuclides.is_empty() && label.in_library == in_library
    });
    Rate::from_outcomes(sources.map(|(label, scored)| {
        label
            .nuclides
            .iter()
            .map(normalize)
            .any(|expected| scored.nuclides.iter().any(|name| normalize(name) == expected))
    }))
}
