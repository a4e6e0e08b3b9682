//! Tails the log files in a folder. A radiation portal appends a record for each vehicle that passes, and other devices
//! append table rows.
//!
//! Each poll reads only the appended bytes. Offsets are not persisted: after a restart, restore or rename, a log is
//! re-read from the start and the journal filters out delivered records.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use portcullis_command::failure::{Failure, sanitize_text};
use portcullis_command::output::print_stderr;
use portcullis_command::time;
use portcullis_domain::scan::FileKind;
use portcullis_scans::record::{LOG_HEAD_BYTES, LogReader, LogRecord, glob_matches, kind_from_extension};

use super::groups::{LogPart, ScanGroup};
use super::journal::Journal;
use super::listing::{Entry, Fingerprint, Listing};
use super::settings::Scanner;
use super::unread::is_data_file;
use crate::state::io_context;

const CHUNK_BYTES: u64 = 1 << 20;
/// Limits how much of a log is read at once, because the records are held in memory. A portal writes about 20 MiB a
/// day.
const UNREAD_BYTES_MAX: u64 = 256 << 20;
/// A change counts as an append if this many bytes at both ends of the previously read data are unchanged.
const EDGE_BYTES: u64 = 1024;
/// A fully delivered log that has been idle this long is marked as done in the journal, so that a restart does not
/// re-read it.
const RETIRE_AFTER: Duration = Duration::from_secs(3600);
/// A newly appended record should be dated close to the time at which the file was written. If its timestamp, read as
/// UTC, differs by more than this, the portal must be in another time zone.
const UTC_DIFFERENCE_MAX_MS: u64 = 30 * 60_000;
/// Never treated as logs, although documentation and scripts may contain log excerpts.
const NON_LOG_PATTERNS: [&str; 3] = ["*.md", "*.py", "*.toml"];

/// The logs of one folder. Files are keyed by their names in the listing.
#[derive(Debug, Default)]
pub(super) struct Logs {
    tails: BTreeMap<String, Tail>,
    /// File versions that were not recognised as logs.
    non_logs: BTreeMap<String, Fingerprint>,
    /// Finished records awaiting delivery. They outlive their file, which a device may truncate at midnight.
    undelivered: BTreeMap<Fingerprint, ScanGroup>,
    /// [`Journal::rollbacks`] at the latest update.
    pub(super) rollbacks: u64,
}

/// The read position in one log.
#[derive(Debug)]
struct Tail {
    reader: LogReader,
    /// The last file version that was read to the end.
    fingerprint: Fingerprint,
    offset: u64,
    /// The first and last `EDGE_BYTES` of the data read so far.
    edges: [Vec<u8>; 2],
    changed_at: Instant,
    finished: Vec<Fingerprint>,
    unfinished: Vec<ScanGroup>,
}

fn may_be_log(entry: &Entry) -> bool {
    let name = entry.split_path().1;
    is_data_file(entry)
        || (kind_from_extension(name) == FileKind::Raw
            && !NON_LOG_PATTERNS.iter().any(|pattern| glob_matches(pattern, name)))
}

fn read_at(file: &File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length as usize];
    file.read_exact_at(&mut bytes, offset).map(|()| bytes)
}

fn edges(file: &File, end: u64) -> io::Result<[Vec<u8>; 2]> {
    let length = end.min(EDGE_BYTES);
    Ok([read_at(file, 0, length)?, read_at(file, end - length, length)?])
}

fn to_group(log: &Entry, source: LogRecord, is_finished: bool) -> (Fingerprint, ScanGroup) {
    let (digest, mut record) = (source.digest(), source.record.clone());
    let fingerprint = std::array::from_fn(|index| digest.0[index]);
    record.captured_at_ms.get_or_insert(log.corrected_mtime_ms);
    for problem in &mut record.problems {
        *problem = format!("line {}: {problem}", source.line);
    }
    let group = ScanGroup {
        primary: log.clone(),
        record,
        has_record: true,
        path_date_ms: None,
        files: Vec::new(),
        background: None,
        log_part: Some(Arc::new(LogPart {
            source,
            fingerprint,
            is_finished,
        })),
    };
    (fingerprint, group)
}

impl Tail {
    /// Starts tailing a file, or returns `None` if it is not a log.
    fn start(file: &File, entry: &Entry, scanner: &Scanner) -> io::Result<Option<Self>> {
        let head = read_at(file, 0, entry.size.min(LOG_HEAD_BYTES as u64))?;
        let reader = LogReader::recognise(&head, entry.split_path().1, scanner.mapping.as_ref());
        Ok(reader.map(|reader| Self {
            reader,
            fingerprint: Fingerprint::default(),
            offset: 0,
            edges: Default::default(),
            changed_at: Instant::now(),
            finished: Vec::new(),
            unfinished: Vec::new(),
        }))
    }

    fn was_appended_to(&self, file: &File, entry: &Entry) -> bool {
        entry.size > self.offset && edges(file, self.offset).is_ok_and(|edges| edges == self.edges)
    }

    /// Reads up to the listed size, ignoring later appends, and returns the newly finished records. After a failed
    /// read, `edges` no longer matches, so the next attempt starts over.
    fn advance(&mut self, file: &File, entry: &Entry) -> io::Result<Vec<LogRecord>> {
        if entry.size - self.offset > UNREAD_BYTES_MAX {
            let reason = format!(
                "it has more than {} MiB; split it into daily files",
                UNREAD_BYTES_MAX >> 20
            );
            return Err(io::Error::other(reason));
        }
        let new_edges = edges(file, entry.size)?;
        while self.offset < entry.size {
            let chunk = read_at(file, self.offset, CHUNK_BYTES.min(entry.size - self.offset))?;
            self.reader.push(&chunk);
            self.offset += chunk.len() as u64;
        }
        (self.fingerprint, self.edges, self.changed_at) = (entry.fingerprint, new_edges, Instant::now());
        let records = self.reader.take_records(entry.modified_ms);
        let unfinished = self.reader.unfinished_records(entry.modified_ms).into_iter();
        self.unfinished = unfinished.map(|record| to_group(entry, record, false).1).collect();
        Ok(records)
    }

    fn fingerprints(&self) -> impl Iterator<Item = Fingerprint> {
        self.unfinished
            .iter()
            .flat_map(ScanGroup::fingerprints)
            .chain(self.finished.iter().rev().copied())
    }
}

/// Drops the leading records that predate `since_ms`. A log with only older records is left intact, since it must have
/// been copied in deliberately.
fn skip_old_records(records: &mut Vec<LogRecord>, since_ms: u64, name: &str) {
    let is_old = |item: &LogRecord| item.record.captured_at_ms.is_some_and(|at| at < since_ms);
    let first_recent = records
        .iter()
        .position(|item| item.record.captured_at_ms >= Some(since_ms));
    if let Some(last_old) = records[..first_recent.unwrap_or(0)].iter().rposition(is_old) {
        let (count, since) = (records.drain(..=last_old).count(), time::format_date_time(since_ms));
        print_stderr(sanitize_text(&format!(
            "{name}: {count} records are from before {since} and are left out; `scanner submit` sends them."
        )));
    }
}

impl Logs {
    /// Reads changes from the logs that match `is_new`. Returns the records that are not in `journal`, and the first
    /// failure.
    pub(super) fn update(
        &mut self,
        listing: &Listing,
        scanner: &Scanner,
        is_new: &dyn Fn(&Entry) -> bool,
        journal: Option<&Journal>,
    ) -> (Vec<ScanGroup>, Option<Failure>) {
        let rollbacks = journal.map_or(0, |journal| journal.rollbacks);
        let is_restored = std::mem::replace(&mut self.rollbacks, rollbacks) != rollbacks;
        let stale = self
            .tails
            .keys()
            .filter(|name| is_restored || listing.get(name).is_none());
        for name in Vec::from_iter(stale.cloned()) {
            self.remove_tail(&name);
        }
        self.non_logs
            .retain(|name, key| listing.get(name).is_some_and(|entry| entry.fingerprint == *key));
        let mut failure = None;
        for entry in listing.values().filter(|entry| is_new(entry) && may_be_log(entry)) {
            let is_current = self
                .tails
                .get(&entry.name)
                .is_some_and(|tail| tail.fingerprint == entry.fingerprint);
            if is_current || self.non_logs.contains_key(&entry.name) {
                continue;
            }
            let result = self.read(entry, scanner, journal);
            // Report errors only for known logs. Other files are reported as unread, or as part of their scan.
            if self.contains(entry) {
                failure = failure.or(io_context(&entry.path, "read the file", result).err());
            }
        }
        let is_undelivered = |key: &Fingerprint| journal.is_none_or(|journal| !journal.contains(key));
        self.undelivered.retain(|key, _| is_undelivered(key));
        let mut groups = self.undelivered.clone();
        for group in self.tails.values().flat_map(|tail| &tail.unfinished) {
            for key in group.fingerprints().into_iter().filter(is_undelivered) {
                groups.entry(key).or_insert_with(|| group.clone());
            }
        }
        (groups.into_values().collect(), failure)
    }

    /// Stops tailing a log. An unfinished pass that has an alarm is still queued for delivery.
    fn remove_tail(&mut self, name: &str) {
        let unfinished = self.tails.remove(name).into_iter().flat_map(|tail| tail.unfinished);
        for group in unfinished.filter(|group| !group.record.alarms.is_empty()) {
            self.undelivered
                .extend(group.fingerprints().pop().map(|key| (key, group)));
        }
    }

    fn read(&mut self, entry: &Entry, scanner: &Scanner, journal: Option<&Journal>) -> io::Result<()> {
        let Some(file) = entry.open()? else { return Ok(()) };
        let name = &entry.name;
        let has_grown = self
            .tails
            .get(name)
            .is_some_and(|tail| tail.was_appended_to(&file, entry));
        let is_first_read = !self.contains(entry);
        if !has_grown {
            let tail = Tail::start(&file, entry, scanner)?;
            self.remove_tail(name);
            self.tails.extend(tail.map(|tail| (name.clone(), tail)));
        }
        let Some(tail) = self.tails.get_mut(name) else {
            self.non_logs.insert(name.clone(), entry.fingerprint);
            return Ok(());
        };
        let mut records = tail.advance(&file, entry)?;
        if let Some(journal) = journal.filter(|_| !has_grown) {
            skip_old_records(&mut records, journal.since_ms, name);
        }
        let assumes_utc = tail.reader.assumes_utc();
        if assumes_utc && is_first_read {
            print_stderr(sanitize_text(&format!(
                "{name}: its times have no zone and are read as UTC; set time_zone in the mapping."
            )));
        }
        let latest_ms = records.last().and_then(|last| last.record.captured_at_ms);
        let has_clock_offset =
            latest_ms.is_some_and(|at| at.abs_diff(entry.corrected_mtime_ms) > UTC_DIFFERENCE_MAX_MS);
        // `remove_tail` may have queued an unfinished version of a pass that has now been read again. Drop that
        // version, so that it cannot overwrite the more complete one in the cluster.
        let fresh_records = || {
            records
                .iter()
                .map(|item| &item.record)
                .chain(tail.unfinished.iter().map(|item| &item.record))
        };
        self.undelivered.retain(|_, queued| {
            !queued.is_incomplete(false) || fresh_records().all(|item| item.id != queued.record.id)
        });
        for record in records {
            let (key, mut group) = to_group(entry, record, true);
            if assumes_utc && has_grown && has_clock_offset {
                let problem =
                    "the portal's clock is not on UTC, so the capture time is wrong; set time_zone in the mapping";
                group.record.problems.push(problem.to_owned());
            }
            tail.finished.push(key);
            if journal.is_none_or(|journal| !journal.contains(&key)) {
                self.undelivered.entry(key).or_insert(group);
            }
        }
        Ok(())
    }

    pub(super) fn contains(&self, entry: &Entry) -> bool {
        self.tails.contains_key(&entry.name)
    }

    /// Returns whether a file is a log, or might be one but has not been examined yet.
    pub(super) fn may_contain(&self, entry: &Entry) -> bool {
        may_be_log(entry) && !self.non_logs.contains_key(&entry.name)
    }

    /// Marks idle, fully delivered logs as done in the journal.
    pub(super) fn retire(&self, journal: &mut Journal, now: Instant) -> Result<(), Failure> {
        let mut idle = self.tails.values().filter(|tail| now - tail.changed_at >= RETIRE_AFTER);
        idle.try_for_each(|tail| journal.add_log(tail.fingerprint, tail.fingerprints()))
    }

    /// Returns the fingerprints of each log's finished records.
    pub(super) fn record_fingerprints(&self) -> Vec<&[Fingerprint]> {
        self.tails.values().map(|tail| &tail.finished[..]).collect()
    }
}
