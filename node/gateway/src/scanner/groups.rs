//! Sorts the files of a folder into scans: each record with the files that it names, and each other file by itself.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::scan::FileKind;
use portcullis_scans::record::{RECORD_BYTES_MAX, Record, RecordError, kind_of, matches, numbers_in};

use super::listing::{Entry, Listing, Stamp};
use super::settings::Scanner;

/// Files that are no scans, unless a record names them.
const UNRELATED: [&str; 10] = [
    "*background*.n42",
    "*.csv",
    "*.db",
    "*.ini",
    "*.log",
    "*.md",
    "*.py",
    "*.toml",
    "*.txt",
    "license*",
];

/// The files of one scan.
#[derive(Debug, Clone)]
pub(super) struct Group {
    /// The record, or the file that stands alone.
    pub(super) lead: Entry,
    /// What is known about the scan. Its files are in `files` instead.
    pub(super) record: Record,
    /// `lead` is a record that could be read.
    pub(super) has_record: bool,
    /// Each with its name, and none for one that the folder lacks. `lead` comes first.
    pub(super) files: Vec<(String, FileKind, Option<Entry>)>,
}

/// Records that were parsed, so that each state of a file is read once.
#[derive(Debug, Default)]
pub(super) struct Parsed(BTreeMap<Stamp, Result<Record, String>>);

impl Group {
    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.files.iter().filter_map(|(_, _, entry)| entry.as_ref())
    }

    /// Whether more is to be expected: the rest of a record, its image, or the record of an image.
    pub(super) fn is_incomplete(&self, expects_records: bool) -> bool {
        let mut interpreted = self
            .files
            .iter()
            .filter(|(_, kind, _)| kind.is_interpreted())
            .peekable();
        let is_whole = interpreted.peek().is_some() && interpreted.all(|(_, _, entry)| entry.is_some());
        let is_bare = self.record.problems.is_empty() && !expects_records && !self.record.containers.is_empty();
        !is_whole || !(self.has_record || is_bare)
    }
}

fn is_record(entry: &Entry) -> bool {
    matches("*.xml", &entry.name) || matches("*.json", &entry.name)
}

fn stem(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(stem, _)| stem)
}

/// Every part of a file name that starts and ends with a whole word or number, longest first for each start.
fn word_runs(name: &str) -> impl Iterator<Item = &str> {
    let is_end = |pair: &[u8]| b"._- ".contains(&pair[1]) || (pair[0].is_ascii_digit() && !pair[1].is_ascii_digit());
    let ends = move || (1..name.len()).filter(move |at| is_end(&name.as_bytes()[at - 1..]));
    let starts = name.match_indices(['.', '_', '-', ' ']).map(|(at, _)| at + 1);
    [0].into_iter()
        .chain(starts)
        .flat_map(move |start| ends().rev().filter_map(move |end| name.get(start..end)))
}

impl Parsed {
    /// None while the file changes.
    fn get(&mut self, entry: &Entry, scanner: &Scanner) -> Option<Result<Record, String>> {
        if entry.size > RECORD_BYTES_MAX as u64 {
            return Some(Err(RecordError::TooLarge.to_string()));
        }
        if let Some(known) = self.0.get(&entry.stamp) {
            return Some(known.clone());
        }
        let record = match entry.read() {
            Ok(bytes) => Record::read(&bytes?, scanner.mapping.as_ref()).map_err(|error| error.to_string()),
            Err(error) => return Some(Err(format!("the record cannot be opened: {error}"))),
        };
        self.0.insert(entry.stamp, record.clone());
        Some(record)
    }

    /// The scans that have a file for which `is_new` holds, oldest first. Only directories with such a file, and those above them,
    /// are read.
    pub(super) fn groups(
        &mut self,
        listing: &Listing,
        scanner: &Scanner,
        is_new: &dyn Fn(&Entry) -> bool,
    ) -> Vec<Group> {
        let is_related = |entry: &Entry| !UNRELATED.iter().any(|pattern| matches(pattern, entry.split().1));
        let mut directories = BTreeSet::new();
        for entry in listing.values().filter(|entry| is_new(entry) && is_related(entry)) {
            let name = &entry.name;
            directories.extend(name.match_indices('/').map(|(at, _)| &name[..=at]).chain([""]));
        }
        if directories.is_empty() {
            return Vec::new();
        }
        let by_name = BTreeMap::from_iter(listing.values().map(|entry| (entry.name.to_lowercase(), entry)));
        let near = Vec::from_iter(listing.values().filter(|entry| directories.contains(entry.split().0)));
        let (mut groups, mut unreadable) = (Vec::new(), Vec::new());
        for entry in near.iter().filter(|entry| is_record(entry)) {
            match self.get(entry, scanner) {
                Some(Ok(record)) => groups.push(with_record(entry, record, listing, &by_name)),
                Some(Err(why)) => unreadable.push((entry, why)),
                None => {}
            }
        }
        let mut claimed = BTreeSet::from_iter(groups.iter().flat_map(Group::entries).map(|entry| entry.stamp));
        let mut by_stem = BTreeMap::new();
        for (entry, why) in unreadable {
            if claimed.insert(entry.stamp) {
                by_stem.insert((entry.split().0, stem(entry.split().1)), groups.len());
                groups.push(alone(entry, Some(why), None, &by_name));
            }
        }
        // An image takes its low energy first.
        let is_low = |entry: &Entry| {
            (scanner.low_energy_suffix.iter()).any(|end| stem(&entry.name).to_lowercase().ends_with(end))
        };
        let (low, others): (Vec<&Entry>, Vec<&Entry>) = near.into_iter().partition(|entry| is_low(entry));
        for entry in others.into_iter().chain(low).filter(|entry| is_related(entry)) {
            let (directory, own) = entry.split();
            if claimed.contains(&entry.stamp) || is_record(entry) {
                continue;
            }
            // Only its record says which picture is the X-ray image, so the officer gets them all in one case.
            if let Some(&at) = word_runs(own).find_map(|run| by_stem.get(&(directory, run))) {
                let kind = match kind_of(own) {
                    FileKind::Image => FileKind::Photo,
                    kind => kind,
                };
                groups[at].files.push((own.to_owned(), kind, Some(entry.clone())));
            } else {
                let group = alone(
                    entry,
                    None,
                    scanner.low_energy_suffix.as_deref().filter(|_| !is_low(entry)),
                    &by_name,
                );
                claimed.extend(group.entries().map(|entry| entry.stamp));
                groups.push(group);
            }
        }
        let live = BTreeSet::from_iter(listing.values().map(|entry| entry.stamp));
        self.0.retain(|stamp, _| live.contains(stamp));
        groups.retain(|group| group.entries().any(is_new));
        groups.sort_by_key(|group| group.record.captured_at_ms.unwrap_or(group.lead.modified_ms));
        groups
    }

    /// Whether the folder has had a record.
    pub(super) fn has_any(&self) -> bool {
        self.0.values().any(Result::is_ok)
    }
}

fn with_record(lead: &Entry, mut record: Record, listing: &Listing, by_name: &BTreeMap<String, &Entry>) -> Group {
    let (directory, own) = lead.split();
    let mut files = vec![(own.to_owned(), FileKind::Record, Some(lead.clone()))];
    let mut taken = BTreeSet::from([lead.stamp]);
    for (written, kind) in std::mem::take(&mut record.files) {
        // Scanners write paths of their own disks, in any case.
        let path = written.replace('\\', "/");
        let last = path.rsplit('/').next().unwrap_or_default();
        let find = |name: &str| {
            let name = format!("{directory}{}", name.trim_start_matches("./"));
            listing
                .get(&name)
                .or_else(|| by_name.get(&name.to_lowercase()).copied())
        };
        let entry = find(&path).or_else(|| find(last));
        if entry.is_none_or(|entry| taken.insert(entry.stamp)) {
            files.push((last.to_owned(), kind, entry.cloned()));
        }
    }
    // Files that differ from the record only in their extension. They are its images only if it names none.
    let start = format!("{}.", stem(&lead.name).to_lowercase());
    let names_images = files.iter().any(|(_, kind, _)| *kind == FileKind::Image);
    for (name, entry) in by_name
        .range(start.clone()..)
        .take_while(|(name, _)| name.starts_with(&start))
    {
        let kind = match kind_of(name) {
            FileKind::Image if names_images => FileKind::Photo,
            kind => kind,
        };
        if !name[start.len()..].trim_end_matches(".gz").contains('.') && taken.insert(entry.stamp) {
            files.push((entry.split().1.to_owned(), kind, Some((*entry).clone())));
        }
    }
    Group {
        lead: lead.clone(),
        record,
        has_record: true,
        files,
    }
}

/// A bare image or portal record, or a file that nothing explains. `problem` is why it is no record.
fn alone(lead: &Entry, problem: Option<String>, low_suffix: Option<&str>, by_name: &BTreeMap<String, &Entry>) -> Group {
    let (own, kind) = (lead.split().1, kind_of(&lead.name));
    let mut files = vec![(own.to_owned(), kind, Some(lead.clone()))];
    if let Some(suffix) = low_suffix.filter(|_| kind == FileKind::Image) {
        let (start, extension) = lead.name.split_at(stem(&lead.name).len());
        let low = by_name.get(&format!("{start}{suffix}{extension}").to_lowercase());
        let name = low.map_or("", |low| low.split().1).to_owned();
        files.push((name, FileKind::LowEnergyImage, low.copied().cloned()));
    }
    let unexplained = || "no record names this file, and it is no image or N42 record".to_owned();
    let record = Record {
        containers: numbers_in(own),
        problems: Vec::from_iter(problem.or_else(|| (!kind.is_interpreted()).then(unexplained))),
        ..Record::default()
    };
    Group {
        lead: lead.clone(),
        record,
        has_record: false,
        files,
    }
}
