//! Results of single files, counted by detector and class.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::Scored;
use super::labels::{Kind, Label};
use crate::Estimate;

/// Spectra are reported by length of the measurement if a folder has at most so many lengths.
const LENGTHS_MAX: usize = 4;
/// The class that natural and medical sources are counted in as well.
const HARMLESS: &str = "natural or medical";

/// A share with its counts and its 95 % interval.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Rate {
    /// How many.
    pub count: u64,
    /// Of how many.
    pub of: u64,
    /// The share.
    #[serde(flatten)]
    pub share: Estimate,
}

impl Rate {
    /// None of nothing.
    fn of(outcomes: impl Iterator<Item = bool>) -> Option<Self> {
        let (count, of) = outcomes.fold((0, 0), |(count, of), hit| (count + u64::from(hit), of + 1));
        (of > 0).then(|| Self {
            count,
            of,
            share: Estimate::of(count, of),
        })
    }
}

/// Files of one kind, detector and length.
#[derive(Debug, Clone, Serialize)]
pub struct Group {
    /// What they hold.
    pub kind: Kind,
    /// The detector; empty for all together.
    pub set: String,
    /// Length of the measurements, where spectra are reported by it.
    pub seconds: Option<u32>,
    /// How many files.
    pub files: usize,
    /// Sent to review or exam, by true class.
    pub held: BTreeMap<String, Rate>,
    /// With a gamma or neutron alarm, by true class; empty for images.
    pub alarms: BTreeMap<String, Rate>,
    /// A right nuclide is named, of the sources that the labels mark `in_library`.
    pub identified: Option<Rate>,
    /// The same of the other sources.
    pub identified_others: Option<Rate>,
}

type Row<'a> = (&'a Label, Scored);

pub(super) fn groups(rows: &[Row<'_>], set: impl Fn(&Label) -> &str) -> Vec<Group> {
    let seconds = |label: &Label| label.seconds.filter(|_| label.kind == Kind::Spectrum);
    let lengths: BTreeSet<u32> = rows.iter().filter_map(|(label, _)| seconds(label)).collect();
    let mut groups: BTreeMap<_, Vec<&Row<'_>>> = BTreeMap::new();
    for row @ (label, _) in rows {
        let length = seconds(label).filter(|_| lengths.len() <= LENGTHS_MAX);
        groups.entry((label.kind, set(label), length)).or_default().push(row);
    }
    let group = |((kind, set, seconds), rows): ((Kind, &str, Option<u32>), Vec<&Row<'_>>)| Group {
        kind,
        set: set.to_owned(),
        seconds,
        files: rows.len(),
        held: by_class(&rows, |one| one.held),
        alarms: if kind == Kind::Image {
            BTreeMap::new()
        } else {
            by_class(&rows, |one| one.alarm)
        },
        identified: identified(&rows, true),
        identified_others: identified(&rows, false),
    };
    groups.into_iter().map(group).collect()
}

fn by_class(rows: &[&Row<'_>], hit: fn(&Scored) -> bool) -> BTreeMap<String, Rate> {
    let mut outcomes: BTreeMap<&str, Vec<bool>> = BTreeMap::new();
    for (label, one) in rows {
        let harmless = matches!(label.class.as_str(), "natural" | "medical").then_some(HARMLESS);
        for class in harmless.into_iter().chain([label.class.as_str()]) {
            outcomes.entry(class).or_default().push(hit(one));
        }
    }
    let rates = outcomes
        .into_iter()
        .map(|(class, hits)| Some((class.to_owned(), Rate::of(hits.into_iter())?)));
    rates.flatten().collect()
}

fn identified(rows: &[&Row<'_>], in_library: bool) -> Option<Rate> {
    let folded = |name: &String| name.replace(['-', ' '], "").to_lowercase();
    let sources = rows.iter().filter(|(label, _)| {
        label.kind == Kind::Spectrum && !label.nuclides.is_empty() && label.in_library == in_library
    });
    Rate::of(sources.map(|(label, one)| {
        label
            .nuclides
            .iter()
            .map(folded)
            .any(|right| one.nuclides.iter().any(|name| folded(name) == right))
    }))
}
