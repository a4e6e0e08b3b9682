//! Groups a folder's files into scans. A record (an XML or JSON metadata file) forms a scan with the files that it
//! references. Any other file is a scan by itself.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use portcullis_command::failure::Failure;
use portcullis_domain::scan::FileKind;
use portcullis_scans::record::{
    LogRecord, RECORD_BYTES_MAX, Record, RecordError, completed_numbers_in, container_numbers_in,
    container_numbers_in_path, end_of_date_in, glob_matches, kind_from_extension,
};

use super::catalog::Catalog;
use super::listing::{Entry, Fingerprint, Listing};
use super::settings::Scanner;

/// Files that are not part of a scan unless a record references them.
const NON_SCAN_PATTERNS: [&str; 9] = [
    "*.csv", "*.db", "*.ini", "*.log", "*.md", "*.py", "*.toml", "*.txt", "license*",
];

/// A shorter record ID could occur by chance in an unrelated file name.
const ID_LENGTH_MIN: usize = 8;
/// A record ID needs this many digits to be matched against file names.
const ID_DIGITS_MIN: usize = 4;
/// If an unfinished record in a log file contains an alarm, it is submitted after at most this long.
const UNFINISHED_ALARM_TIMEOUT: Duration = Duration::from_secs(5);

/// The files of one scan.
#[derive(Debug, Clone)]
pub(super) struct ScanGroup {
    /// The record file, the log that contains the scan, or a standalone file.
    pub(super) primary: Entry,
    /// The scan's metadata. Its file list has been moved to `files`.
    pub(super) record: Record,
    /// Whether `primary` was successfully parsed as a record.
    pub(super) has_record: bool,
    /// The name, kind and listing entry of each file, starting with `primary`. The entry is `None` for a missing file.
    pub(super) files: Vec<(String, FileKind, Option<Entry>)>,
    /// A measurement of background radiation, used if a radiation portal's record has none of its own. Not in `files`,
    /// because many scans share it.
    pub(super) background: Option<Entry>,
    /// If the path of `primary` contains a date, the latest time at which that day ends in any time zone, in
    /// milliseconds since 1970.
    pub(super) path_date_ms: Option<u64>,
    /// How far the device's clock was ahead, in milliseconds. The record keeps its stated time.
    pub(super) clock_offset_ms: i64,
    /// Set if the scan is one record within a log file. `files` is then empty.
    pub(super) log_part: Option<Arc<LogPart>>,
}

/// One portal pass or table row within a log file.
#[derive(Debug)]
pub(super) struct LogPart {
    pub(super) source: LogRecord,
    /// Derived from the record's content, because the file's fingerprint changes with every append.
    pub(super) fingerprint: Fingerprint,
    pub(super) is_finished: bool,
}

/// Builds the groups for a listing. Records must be added before other files.
#[derive(Default)]
struct GroupBuilder<'a> {
    groups: Vec<ScanGroup>,
    claimed_files: BTreeSet<Fingerprint>,
    /// Indexes into `groups`, by directory and record ID. An unreadable record also uses its file stem as an ID.
    by_id: BTreeMap<&'a str, BTreeMap<String, usize>>,
    portal_files: BTreeSet<Fingerprint>,
    /// Background files, keyed by directory and the container numbers in the file name, then by mtime.
    backgrounds: BTreeMap<(&'a str, Vec<String>), BTreeMap<u64, &'a Entry>>,
}

/// Caches parsed records, so that each version of a file is read only once.
#[derive(Debug, Default)]
pub(super) struct RecordCache {
    records: BTreeMap<Fingerprint, ParsedRecord>,
    /// The name of the last readable record. Cleared when that file leaves the folder.
    last_record: Option<String>,
}

/// A record and its parse error, if any. After an error, the record holds only the salvaged fields.
type ParsedRecord = (Record, Option<RecordError>);

impl ScanGroup {
    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.files.iter().filter_map(|(_, _, entry)| entry.as_ref())
    }

    /// Returns the scan's journal keys.
    pub(super) fn fingerprints(&self) -> Vec<Fingerprint> {
        let file_keys = self.entries().map(|entry| entry.fingerprint);
        file_keys
            .chain(self.log_part.as_ref().map(|part| part.fingerprint))
            .collect()
    }

    /// Returns the file name for use in messages, with the line number for a log record.
    pub(super) fn name(&self) -> String {
        match &self.log_part {
            Some(part) => format!("{}:{}", self.primary.name, part.source.line),
            None => self.primary.name.clone(),
        }
    }

    /// Orders scans oldest first, and a corrected log row after its earlier version.
    fn sort_key(&self) -> (u64, Option<(u64, u64)>) {
        let corrected_mtime_ms = self.primary.corrected_mtime_ms;
        let in_log = self
            .log_part
            .as_ref()
            .map(|part| (corrected_mtime_ms, part.source.line));
        (self.record.captured_at_ms.unwrap_or(corrected_mtime_ms), in_log)
    }

    /// Returns how long to wait for an incomplete, unchanged scan before submitting it anyway.
    pub(super) fn incomplete_timeout(&self, configured: Duration) -> Duration {
        match self.log_part.is_some() && !self.record.alarms.is_empty() {
            true => configured.min(UNFINISHED_ALARM_TIMEOUT),
            false => configured,
        }
    }

    /// Extracts the date and container numbers from the file paths. The numbers identify the container only if no
    /// record contradicts them.
    fn apply_path_hints(&mut self, path_prefix: &str) {
        let path = |entry: &Entry| format!("{path_prefix}{}", entry.name);
        self.path_date_ms = end_of_date_in(&path(&self.primary));
        let in_paths = Vec::from_iter(self.entries().flat_map(|entry| container_numbers_in_path(&path(entry))));
        let in_directory = container_numbers_in_path(&format!("{path_prefix}{}", self.primary.split_path().0));
        let record = &mut self.record;
        // `containers` identifies the scanned containers. `mentioned` holds numbers that merely appear in the text or a
        // path, which can cause a hold but never a release.
        if record.is_damaged
            && record
                .mentioned
                .iter()
                .any(|number| !record.containers.contains(number))
        {
            record.containers.clear();
        } else if !record.is_damaged && !self.has_record {
            record.containers = container_numbers_in_path(&path(&self.primary));
        }
        // Numbers in paths are more reliable than numbers in the text, so list them first.
        let in_text = std::mem::take(&mut record.mentioned);
        if record.has_missing_or_invalid_number() {
            let completed = completed_numbers_in(&path(&self.primary));
            record.add_mentioned_numbers([in_paths, in_directory, completed, in_text].concat());
        }
        // A lone, well-formed file of unknown layout may just be a list of containers. Marking it as damaged would stop
        // every container that it lists.
        record.is_damaged &= self.files.len() > 1 || record.problems != [RecordError::UnknownLayout.to_string()];
    }

    /// Returns whether more data is expected: the rest of a record, a record's image, or an image's record.
    pub(super) fn is_incomplete(&self, expects_records: bool) -> bool {
        if let Some(part) = &self.log_part {
            return !part.is_finished;
        }
        // "Interpreted" files are those that the cluster analyses, such as X-ray images, rather than only storing.
        let mut interpreted = self
            .files
            .iter()
            .filter(|(_, kind, _)| kind.is_interpreted())
            .peekable();
        let has_content = interpreted.peek().is_some() || !self.record.measurements.is_empty();
        let has_all_files = has_content && interpreted.all(|(_, _, entry)| entry.is_some());
        // Most portals never write a container number, and their alarms must reach the cluster before the truck leaves.
        let is_portal = self.files.first().is_some_and(|(_, kind, _)| *kind == FileKind::Portal);
        let needs_no_record = is_portal || !self.record.containers.is_empty();
        let is_standalone = self.record.problems.is_empty() && !expects_records && needs_no_record;
        !has_all_files || !(self.has_record || is_standalone)
    }
}

/// Returns the record's ID if it is distinctive enough to match against file names.
fn distinctive_id(record: &Record) -> Option<String> {
    record
        .id
        .clone()
        .filter(|id| id.len() >= ID_LENGTH_MIN && container_numbers_in(id).is_empty())
}

fn may_be_scan_file(entry: &Entry) -> bool {
    !NON_SCAN_PATTERNS
        .iter()
        .any(|pattern| glob_matches(pattern, entry.split_path().1))
}

/// Returns whether a new file should trigger grouping.
pub(super) fn may_start_scan(entry: &Entry) -> bool {
    may_be_scan_file(entry) && !glob_matches("*background*.n42", entry.split_path().1)
}

fn is_record(entry: &Entry) -> bool {
    glob_matches("*.xml", &entry.name) || glob_matches("*.json", &entry.name)
}

fn stem(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(stem, _)| stem)
}

/// Yields the parts of a file name that could be a record ID, longest first for each start position. A part starts at
/// the beginning of the name or after a separator, and ends before a separator or at the end of a run of digits. A part
/// of at least `ID_LENGTH_MIN` bytes may also end before a letter.
fn id_candidates(name: &str) -> impl Iterator<Item = &str> {
    let ends = move |start: usize| {
        (start + 1..name.len()).filter(move |&at| {
            let (last, next) = (name.as_bytes()[at - 1], name.as_bytes()[at]);
            b"._- ".contains(&next)
                || (!next.is_ascii_digit() && (last.is_ascii_digit() || at - start >= ID_LENGTH_MIN))
        })
    };
    let starts = name.match_indices(['.', '_', '-', ' ']).map(|(at, _)| at + 1);
    [0].into_iter()
        .chain(starts)
        .flat_map(move |start| ends(start).rev().filter_map(move |end| name.get(start..end)))
}

impl RecordCache {
    /// Returns the parsed record, or `None` if the file has changed since it was listed.
    fn get(&mut self, entry: &Entry, scanner: &Scanner) -> Option<ParsedRecord> {
        if let Some(cached) = self.records.get(&entry.fingerprint) {
            return Some(cached.clone());
        }
        let mapping = scanner.mapping.as_ref();
        let salvage = |bytes: &[u8], error| (Record::salvage(bytes, mapping, &error), Some(error));
        let bytes = match entry.read_up_to(RECORD_BYTES_MAX as u64 + 1) {
            Ok(bytes) => bytes?,
            Err(error) => return Some(salvage(&[], RecordError::Io(error.to_string()))),
        };
        let record = match Record::read(&bytes, mapping) {
            Ok(record) => (record, None),
            Err(RecordError::N42) => (Record::default(), Some(RecordError::N42)),
            Err(error) => salvage(&bytes, error),
        };
        self.records.insert(entry.fingerprint, record.clone());
        Some(record)
    }

    /// Returns whether a file is an image, a portal file or a readable record.
    pub(super) fn is_scan_file(&mut self, entry: &Entry, scanner: &Scanner) -> bool {
        match is_record(entry) {
            true => matches!(self.get(entry, scanner), Some((_, None | Some(RecordError::N42)))),
            false => may_start_scan(entry) && kind_from_extension(&entry.name).is_interpreted(),
        }
    }

    /// Returns the scans with at least one file that matches `is_new`, oldest first.
    pub(super) fn groups(
        &mut self,
        listing: &Listing,
        scanner: &Scanner,
        is_new: &dyn Fn(&Entry) -> bool,
    ) -> Result<Vec<ScanGroup>, Failure> {
        self.groups_among(listing, &Catalog::from(listing), scanner, is_new)
    }

    /// Like `groups`, but assumes that all new files are in `candidates`. Reads only those files and their neighbours.
    pub(super) fn groups_among(
        &mut self,
        candidates: &Listing,
        catalog: &Catalog,
        scanner: &Scanner,
        is_new: &dyn Fn(&Entry) -> bool,
    ) -> Result<Vec<ScanGroup>, Failure> {
        let new = Vec::from_iter(
            candidates
                .values()
                .filter(|entry| is_new(entry) && may_start_scan(entry)),
        );
        if new.is_empty() {
            return Ok(Vec::new());
        }
        let (nearby, mut builder) = (catalog.with_neighbours(&new), GroupBuilder::default());
        let live = BTreeSet::from_iter(nearby.values().map(|entry| entry.fingerprint));
        self.records.retain(|key, _| live.contains(key));
        self.last_record.take_if(|name| catalog.get(name).is_none());
        let (mut unreadable, mut others) = (Vec::new(), Vec::new());
        for entry in nearby.values() {
            match is_record(entry).then(|| self.get(entry, scanner)) {
                Some(Some((record, None))) => {
                    self.last_record = Some(entry.name.clone());
                    builder.add_record(entry, record, catalog);
                }
                Some(Some((_, Some(RecordError::N42)))) => others.push((entry, FileKind::Portal)),
                Some(Some((record, Some(error)))) => unreadable.push((entry, record, error)),
                None if may_be_scan_file(entry) => others.push((entry, kind_from_extension(&entry.name))),
                Some(None) | None => {}
            }
        }
        for (entry, record, error) in unreadable {
            builder.add_unreadable(entry, record, &error, catalog);
        }
        // Add low-energy images last, so that their main images can claim them first.
        let suffix = scanner.low_energy_suffix.as_deref();
        let is_low_energy = |entry: &Entry| suffix.is_some_and(|end| stem(&entry.name).to_lowercase().ends_with(end));
        others.sort_by_cached_key(|(entry, _)| is_low_energy(entry));
        for (entry, kind) in others {
            builder.add_non_record_file(entry, kind, suffix.filter(|_| !is_low_energy(entry)), catalog);
        }
        catalog.store.check()?;
        Ok(builder.finish(is_new, &scanner.path_prefix))
    }

    /// Returns whether the folder is known to contain a readable record.
    pub(super) fn has_seen_record(&self) -> bool {
        self.last_record.is_some()
    }
}

impl<'a> GroupBuilder<'a> {
    fn add(&mut self, primary: &'a Entry, own_ids: impl IntoIterator<Item = String>, group: ScanGroup) {
        self.claimed_files
            .extend(group.entries().map(|entry| entry.fingerprint));
        let ids = self.by_id.entry(primary.split_path().0).or_default();
        // Require digits, because a word such as "scan" may appear in every file name.
        let own_ids = own_ids
            .into_iter()
            .filter(|id| id.bytes().filter(u8::is_ascii_digit).count() >= ID_DIGITS_MIN);
        ids.extend(own_ids.map(|id| (id, self.groups.len())));
        self.groups.push(group);
    }

    /// Attaches a file to the scan whose ID appears in its name, and returns whether it was attached. Scanners write
    /// more files than their records list.
    fn attach(&mut self, entry: &Entry, kind: FileKind) -> bool {
        let (directory, file_name) = entry.split_path();
        let Some(&index) = id_candidates(file_name).find_map(|candidate| self.by_id.get(directory)?.get(candidate))
        else {
            return false;
        };
        // Images are attached as photos, and the `request` module later reclassifies X-ray views. An image with a
        // container number in its name may be a separate scan.
        let (group, numbers) = (&self.groups[index], container_numbers_in(file_name));
        let record = &group.record;
        // A number that a damaged record only mentions counts only if the record has an ID, which shows that its layout
        // was recognised. Any other file may list a whole day's containers.
        let belongs_to_record = |number| {
            record.containers.contains(number)
                || (record.is_damaged && record.id.is_some() && record.mentioned.contains(number))
        };
        let kind = match kind {
            _ if kind.is_interpreted() && !numbers.iter().all(belongs_to_record) => {
                return false;
            }
            FileKind::Image if group.has_record && group.record.measurements.is_empty() && !numbers.is_empty() => {
                return false;
            }
            FileKind::Image => FileKind::Photo,
            kind => kind,
        };
        self.groups[index]
            .files
            .push((file_name.to_owned(), kind, Some(entry.clone())));
        true
    }

    fn add_record(&mut self, entry: &'a Entry, record: Record, catalog: &Catalog) {
        let id = distinctive_id(&record);
        self.add(entry, id, record_group(entry, record, catalog));
    }

    fn add_unreadable(&mut self, entry: &'a Entry, mut record: Record, error: &RecordError, catalog: &Catalog) {
        if self.claimed_files.contains(&entry.fingerprint)
            || (*error == RecordError::UnknownLayout && self.attach(entry, FileKind::Record))
        {
            return;
        }
        let file_name = entry.split_path().1;
        record.containers = container_numbers_in(file_name);
        let ids = distinctive_id(&record).into_iter().chain([stem(file_name).to_owned()]);
        let mut group = record_group(entry, record, catalog);
        group.has_record = false;
        // Drop references to missing files, since a damaged record may have garbled their names.
        group.files.retain(|(_, _, file)| {
            file.as_ref()
                .is_some_and(|file| !self.claimed_files.contains(&file.fingerprint))
        });
        self.add(entry, ids, group);
    }

    fn add_non_record_file(&mut self, entry: &'a Entry, kind: FileKind, low_suffix: Option<&str>, catalog: &Catalog) {
        let (directory, file_name) = entry.split_path();
        if kind == FileKind::Portal && glob_matches("*background*", file_name) {
            let by_mtime = self
                .backgrounds
                .entry((directory, container_numbers_in(file_name)))
                .or_default();
            by_mtime.insert(entry.modified_ms, entry);
            return;
        }
        self.portal_files
            .extend((kind == FileKind::Portal).then_some(entry.fingerprint));
        if !self.claimed_files.contains(&entry.fingerprint) && !self.attach(entry, kind) {
            self.add(entry, None, standalone_group((entry, kind), low_suffix, catalog));
        }
    }

    /// Returns the background file written closest in time to the portal file `pass`. Prefers files whose names have
    /// the same container numbers, and falls back to those without a number.
    fn background_of(&self, pass: &Entry) -> Option<Entry> {
        let ((directory, file_name), at) = (pass.split_path(), pass.modified_ms);
        let lookup = |numbers| self.backgrounds.get(&(directory, numbers));
        let by_mtime = lookup(container_numbers_in(file_name)).or_else(|| lookup(Vec::new()))?;
        let adjacent = by_mtime
            .range(..at)
            .next_back()
            .into_iter()
            .chain(by_mtime.range(at..).next());
        adjacent
            .min_by_key(|(written, _)| written.abs_diff(at))
            .map(|(_, entry)| (*entry).clone())
    }

    /// Returns the scans that contain a new file, oldest first.
    fn finish(mut self, is_new: &dyn Fn(&Entry) -> bool, path_prefix: &str) -> Vec<ScanGroup> {
        let mut groups = std::mem::take(&mut self.groups);
        groups.retain(|group| group.entries().any(is_new));
        for group in &mut groups {
            group.apply_path_hints(path_prefix);
            for (_, kind, entry) in group
                .files
                .iter_mut()
                .filter(|(_, kind, _)| *kind != FileKind::Background)
            {
                if let Some(pass) = entry
                    .as_ref()
                    .filter(|entry| self.portal_files.contains(&entry.fingerprint))
                {
                    (*kind, group.background) = (FileKind::Portal, self.background_of(pass));
                }
            }
        }
        groups.sort_by_key(ScanGroup::sort_key);
        groups
    }
}

/// Sorts scans oldest first, but keeps each log's rows in the order in which they were written. After a backlog, only that
/// order tells the ledger when a row with a wrong time was made. A correction follows its earlier version from any log.
pub(super) fn sorted_for_delivery(mut groups: Vec<ScanGroup>) -> Vec<ScanGroup> {
    groups.sort_by_key(|group| group.sort_key().1);
    let (mut latest_ms_by_log, mut latest_ms_by_id) = (BTreeMap::new(), BTreeMap::new());
    let mut keyed = Vec::from_iter(groups.into_iter().map(|group| {
        let (mut at_ms, in_log) = group.sort_key();
        if in_log.is_some() {
            let log_ms = latest_ms_by_log.entry(group.primary.name.clone()).or_insert(at_ms);
            at_ms = at_ms.max(*log_ms);
            if let Some(id) = &group.record.id {
                let id_ms = latest_ms_by_id.entry(id.clone()).or_insert(at_ms);
                at_ms = at_ms.max(*id_ms);
                *id_ms = at_ms;
            }
            *log_ms = at_ms;
        }
        ((at_ms, in_log), group)
    }));
    keyed.sort_by_key(|(key, _)| *key);
    keyed.into_iter().map(|(_, group)| group).collect()
}

fn record_group(primary: &Entry, mut record: Record, catalog: &Catalog) -> ScanGroup {
    let (directory, file_name) = primary.split_path();
    let mut files = vec![(file_name.to_owned(), FileKind::Record, Some(primary.clone()))];
    let mut included = BTreeSet::from([primary.fingerprint]);
    for (raw_path, kind) in std::mem::take(&mut record.files) {
        // Records contain paths on the scanner's own disk, with arbitrary letter case.
        let path = raw_path.replace('\\', "/");
        let base_name = path.rsplit('/').next().unwrap_or_default();
        let find = |name: &str| {
            let name = format!("{directory}{}", name.trim_start_matches("./"));
            catalog.get(&name).or_else(|| catalog.get_ignoring_case(&name))
        };
        let entry = find(&path).or_else(|| find(base_name));
        if entry.as_ref().is_none_or(|entry| included.insert(entry.fingerprint)) {
            files.push((base_name.to_owned(), kind, entry));
        }
    }
    // Add files with the same stem as the record. They count as X-ray images only if the record lists no image and does
    // not come from a weighbridge or camera.
    let prefix = format!("{}.", stem(&primary.name).to_lowercase());
    let lists_images = files.iter().any(|(_, kind, _)| *kind == FileKind::Image);
    for (name, entry) in catalog.with_lowercase_prefix(&prefix) {
        let kind = match kind_from_extension(&name) {
            FileKind::Image if lists_images || !record.measurements.is_empty() => FileKind::Photo,
            kind => kind,
        };
        if !name[prefix.len()..].trim_end_matches(".gz").contains('.') && included.insert(entry.fingerprint) {
            files.push((entry.split_path().1.to_owned(), kind, Some(entry)));
        }
    }
    ScanGroup {
        primary: primary.clone(),
        record,
        has_record: true,
        path_date_ms: None,
        clock_offset_ms: 0,
        background: None,
        log_part: None,
        files,
    }
}

/// Builds the group for a file without a record: an image, a portal file or an unrecognised file.
fn standalone_group((primary, kind): (&Entry, FileKind), low_suffix: Option<&str>, catalog: &Catalog) -> ScanGroup {
    let file_name = primary.split_path().1;
    let mut files = vec![(file_name.to_owned(), kind, Some(primary.clone()))];
    if let Some(suffix) = low_suffix.filter(|_| kind == FileKind::Image) {
        let (start, extension) = primary.name.split_at(stem(&primary.name).len());
        let low = catalog.get_ignoring_case(&format!("{start}{suffix}{extension}"));
        let name = low.as_ref().map_or("", |low| low.split_path().1).to_owned();
        files.push((name, FileKind::LowEnergyImage, low));
    }
    let unexplained = || "no record names this file, and it is no image or N42 record".to_owned();
    let record = Record {
        problems: Vec::from_iter((!kind.is_interpreted()).then(unexplained)),
        ..Record::default()
    };
    ScanGroup {
        primary: primary.clone(),
        record,
        has_record: false,
        path_date_ms: None,
        clock_offset_ms: 0,
        background: None,
        log_part: None,
        files,
    }
}
