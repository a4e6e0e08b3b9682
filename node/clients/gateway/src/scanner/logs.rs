//! Tails the log files in a folder. A radiation portal appends a record for each vehicle that passes, and other devices
//! append table rows.
//!
//! Each poll reads only the appended bytes. Offsets are not persisted: after a restart, restore or rename, a log is
//! re-read from the start and the journal filters out delivered records.

mod batch;
mod zeros;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek as _};
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flate2::read::MultiGzDecoder;
use portcullis_command::failure::{Failure, sanitize_text};
use portcullis_command::output::print_stderr;
use portcullis_command::time;
use portcullis_domain::scan::FileKind;
use portcullis_scans::record::{LOG_HEAD_BYTES, LogReader, LogRecord, glob_matches, kind_from_extension};

use self::batch::{Batch, too_many_rows};
use self::zeros::ZeroRuns;
use super::device_clock::Stamp;
use super::groups::{LogPart, ScanGroup};
use super::journal::Journal;
use super::listing::{Entry, Fingerprint, Listing};
use super::settings::Scanner;
use super::unread::is_data_file;
use crate::state::io_context;

const CHUNK_BYTES: u64 = 64 << 10;
/// Limits how much of a log is read at once, because the records are held in memory. A portal writes about 20 MiB a
/// day.
const UNREAD_BYTES_MAX: u64 = 256 << 20;
/// A change counts as an append if this many bytes at both ends of the previously read data are unchanged.
const EDGE_BYTES: u64 = 1024;
/// A fully delivered log that has been idle this long is marked as done in the journal, so that a restart does not
/// re-read it.
const RETIRE_AFTER: Duration = Duration::from_secs(3600);
const WORKBOOK_BYTES_MAX: u64 = 32 << 20;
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
    /// The last line of each portal log that has changed. The caller takes them.
    pub(super) latest_lines: Vec<Stamp>,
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
    /// The corrected modification time at the last read.
    written_ms: u64,
    finished: Vec<Fingerprint>,
    unfinished: Vec<ScanGroup>,
    /// The offset of the first byte after any leading zeros.
    start: u64,
    zeros: ZeroRuns,
    /// Whether the file's start shows its format. Otherwise the format is that of the file that it replaced.
    is_recognised: bool,
    is_workbook: bool,
    /// Why a workbook could not be read. It may still be being written.
    workbook_problem: Option<String>,
    /// Whether the file is compressed, and damaged or still being written.
    is_cut_short: bool,
    /// Since when a part of the log has been unreadable, and whether that was reported.
    damage: Option<(Instant, bool)>,
    /// The file version that had too many rows, and the folder's backlog at that time.
    refused: Option<(Fingerprint, usize)>,
}

fn may_be_log(entry: &Entry) -> bool {
    let name = entry.split_path().1;
    is_data_file(entry)
        || ["*.csv.gz", "*.txt.gz"]
            .iter()
            .any(|pattern| glob_matches(pattern, name))
        || (kind_from_extension(name) == FileKind::Raw
            && !NON_LOG_PATTERNS.iter().any(|pattern| glob_matches(pattern, name)))
}

fn read_at(file: &File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length as usize];
    file.read_exact_at(&mut bytes, offset).map(|()| bytes)
}

fn edges(file: &File, start: u64, end: u64) -> io::Result<[Vec<u8>; 2]> {
    let length = (end - start).min(EDGE_BYTES);
    Ok([read_at(file, start, length)?, read_at(file, end - length, length)?])
}

/// Returns whether `copy` is named like `tickets.csv.1` or `tickets.csv-20260301` for the log `tickets.csv`. Either may
/// have moved to another directory.
fn is_rotated_copy(copy: &str, log: &str) -> bool {
    let [copy, log] = [copy, log].map(|path| path.rsplit_once('/').map_or(path, |(_, name)| name));
    copy.strip_prefix(log)
        .is_some_and(|suffix| suffix.starts_with(['.', '-', '_']))
}

fn is_compressed(entry: &Entry) -> bool {
    glob_matches("*.gz", entry.split_path().1)
}

/// Also matches formats that cannot be read, so that they are reported by name.
fn is_workbook(name: &str, head: &[u8]) -> bool {
    ["*.xls*", "*.ods"].iter().any(|pattern| glob_matches(pattern, name))
        && matches!(head, [b'P', b'K', 3, ..] | [0xd0, 0xcf, ..])
}

/// Returns the decompressed content from `offset` up to the listed size.
fn content<'a>(mut file: &'a File, entry: &Entry, offset: u64) -> io::Result<Box<dyn Read + 'a>> {
    file.seek(io::SeekFrom::Start(offset))?;
    let bytes = file.take(entry.size - offset);
    Ok(if is_compressed(entry) {
        Box::new(MultiGzDecoder::new(bytes).take(UNREAD_BYTES_MAX))
    } else {
        Box::new(bytes)
    })
}

fn fingerprint(record: &LogRecord) -> Fingerprint {
    let digest = record.digest();
    std::array::from_fn(|index| digest.0[index])
}

fn to_group(log: &Entry, source: LogRecord, is_finished: bool) -> (Fingerprint, ScanGroup) {
    let (fingerprint, mut record) = (fingerprint(&source), source.record.clone());
    record.captured_at_ms.get_or_insert(log.corrected_mtime_ms);
    for problem in &mut record.problems {
        *problem = format!("line {}: {problem}", source.line);
    }
    let group = ScanGroup {
        primary: log.clone(),
        record,
        has_record: true,
        path_date_ms: None,
        clock_offset_ms: 0,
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
    /// Starts tailing a file, or returns `None` if it is not a log. A file that replaces a log is always one.
    fn start(file: &File, entry: &Entry, scanner: &Scanner, replaced: Option<&Self>) -> io::Result<Option<Self>> {
        let (zeros, start) = ZeroRuns::skip_leading(file, entry.size)?;
        let (name, mapping, mut head) = (entry.split_path().1, scanner.mapping.as_ref(), Vec::new());
        content(file, entry, start)?
            .take(LOG_HEAD_BYTES as u64)
            .read_to_end(&mut head)?;
        let workbook_reader = mapping
            .filter(|_| is_workbook(name, &head))
            .and_then(LogReader::for_workbook);
        let is_workbook = workbook_reader.is_some();
        let reader = workbook_reader.or_else(|| LogReader::recognise(&head, name, mapping));
        let is_recognised = reader.is_some();
        let reader = reader.or_else(|| Some(replaced?.reader.restarted(&head, name, mapping)));
        Ok(reader.map(|reader| Self {
            reader,
            fingerprint: Fingerprint::default(),
            offset: start,
            edges: Default::default(),
            changed_at: Instant::now(),
            finished: Vec::new(),
            unfinished: Vec::new(),
            start,
            zeros,
            is_recognised,
            written_ms: 0,
            is_workbook,
            workbook_problem: None,
            is_cut_short: false,
            damage: replaced.and_then(|tail| tail.damage),
            refused: None,
        }))
    }

    fn was_appended_to(&self, file: &File, entry: &Entry) -> bool {
        entry.size > self.offset
            && !is_compressed(entry)
            && !self.is_workbook
            && (self.is_recognised || self.offset - self.start >= LOG_HEAD_BYTES as u64)
            && edges(file, self.start, self.offset).is_ok_and(|edges| edges == self.edges)
            && !self.zeros.any_filled(file)
    }

    /// Returns whether the file is unchanged. A network share can fill a gap without changing the file's size or time.
    fn is_current(&self, entry: &Entry) -> bool {
        self.fingerprint == entry.fingerprint
            && !(self.zeros.any() && matches!(entry.open(), Ok(Some(file)) if self.zeros.any_filled(&file)))
    }

    /// Converts the workbook to CSV. The text is empty if the workbook has a problem.
    fn workbook_text(&mut self, file: &File, entry: &Entry) -> io::Result<String> {
        let text = match entry.size {
            ..=WORKBOOK_BYTES_MAX => self.reader.workbook_text(&read_at(file, 0, entry.size)?),
            _ => Err(format!(
                "the workbook has more than {} MiB; split it",
                WORKBOOK_BYTES_MAX >> 20
            )),
        };
        self.workbook_problem = text.as_ref().err().cloned();
        Ok(text.unwrap_or_default())
    }

    /// Reads up to the listed size, ignoring later appends, and returns the newly finished records that `batch` keeps.
    /// After a failed read, `edges` no longer matches, so the next attempt starts over.
    fn advance(&mut self, file: &File, entry: &Entry, mut batch: Batch<'_>) -> io::Result<Vec<LogRecord>> {
        if entry.size - self.offset > UNREAD_BYTES_MAX {
            let reason = format!(
                "it has more than {} MiB; split it into daily files",
                UNREAD_BYTES_MAX >> 20
            );
            return Err(io::Error::other(reason));
        }
        if self.reader.is_table() && !self.is_workbook {
            batch.check_length(content(file, entry, self.offset)?)?;
        }
        let new_edges = edges(file, self.start, entry.size)?;
        let mut content: Box<dyn Read> = match self.is_workbook {
            true => Box::new(io::Cursor::new(self.workbook_text(file, entry)?)),
            false => content(file, entry, self.offset)?,
        };
        while !self.is_cut_short {
            let mut chunk = Vec::new();
            match content.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk) {
                Ok(0) => break,
                Err(error) if !is_compressed(entry) => return Err(error),
                result => self.is_cut_short = result.is_err(),
            }
            self.reader.push(&chunk);
            if !is_compressed(entry) && !self.is_workbook {
                self.zeros.find(&chunk, self.offset);
            }
            self.offset += chunk.len() as u64;
            if self.reader.is_table() {
                let added = batch.add_rows(self.reader.take_records(entry.modified_ms));
                self.refused = added.is_err().then_some((entry.fingerprint, batch.backlog));
                added?;
            }
        }
        self.is_cut_short |= is_compressed(entry) && self.offset >= UNREAD_BYTES_MAX;
        (self.fingerprint, self.edges, self.changed_at) = (entry.fingerprint, new_edges, Instant::now());
        batch.records.extend(self.reader.take_records(entry.modified_ms));
        // Where a compressed copy breaks off, its last record must not replace the complete one.
        let mut unfinished = if self.is_cut_short {
            Vec::new()
        } else {
            self.reader.unfinished_records(entry.modified_ms)
        };
        batch.finish(&mut unfinished, is_compressed(entry));
        if batch.skipped > 0 {
            let (name, skipped, since) = (&entry.name, batch.skipped, time::format_date_time(batch.since_ms));
            print_stderr(sanitize_text(&format!(
                "{name}: {skipped} records are from before {since} and are left out; `scanner submit` sends them."
            )));
        }
        self.finished.append(&mut batch.delivered);
        self.unfinished = unfinished
            .into_iter()
            .map(|record| to_group(entry, record, false).1)
            .collect();
        Ok(batch.records)
    }

    fn fingerprints(&self) -> impl Iterator<Item = Fingerprint> {
        self.unfinished
            .iter()
            .flat_map(ScanGroup::fingerprints)
            .chain(self.finished.iter().rev().copied())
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
        if is_restored {
            // Forces a read from the start. The tail stays, because a rotated table has no header of its own.
            for tail in self.tails.values_mut() {
                (tail.fingerprint, tail.edges, tail.refused) = Default::default();
            }
        }
        let stale = self
            .tails
            .keys()
            .filter(|name| listing.get(name).is_none_or(|entry| is_restored && !is_new(entry)));
        for name in Vec::from_iter(stale.cloned()) {
            self.remove_tail(&name);
        }
        self.non_logs
            .retain(|name, key| listing.get(name).is_some_and(|entry| entry.fingerprint == *key));
        let is_undelivered = |key: &Fingerprint| journal.is_none_or(|journal| !journal.contains(key));
        self.undelivered.retain(|key, _| is_undelivered(key));
        let mut failure = None;
        let entries = Vec::from_iter(listing.values().filter(|entry| is_new(entry) && may_be_log(entry)));
        // The second round reads a table that needed the header of its rotated copy.
        for (index, &entry) in entries.iter().chain(&entries).enumerate() {
            let is_current = self
                .tails
                .get(&entry.name)
                .is_some_and(|tail| index >= entries.len() || tail.is_current(entry));
            if is_current || self.non_logs.contains_key(&entry.name) {
                continue;
            }
            let result = self.read(entry, scanner, journal);
            // Report errors only for known logs. Other files are reported as unread, or as part of their scan.
            if self.contains(entry) {
                failure = failure.or(io_context(&entry.path, "read the file", result).err());
            }
        }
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
        // Parsing a refused table on every poll would delay the folder's other files.
        let refused = self.tails.get(name).and_then(|tail| tail.refused);
        if refused.is_some_and(|(version, backlog)| version == entry.fingerprint && backlog <= self.undelivered.len()) {
            return Err(too_many_rows());
        }
        let has_grown = self
            .tails
            .get(name)
            .is_some_and(|tail| tail.was_appended_to(&file, entry));
        let is_first_read = !self.contains(entry);
        if !has_grown {
            let rotated = || {
                self.tails
                    .iter()
                    .find(|(other, tail)| tail.reader.is_table() && is_rotated_copy(other, name))
                    .map(|(_, tail)| tail)
            };
            let tail = Tail::start(&file, entry, scanner, self.tails.get(name).or_else(rotated))?;
            if tail.is_some() {
                // The table that continues this one can now be read.
                self.non_logs.retain(|other, _| !is_rotated_copy(name, other));
            }
            self.remove_tail(name);
            self.tails.extend(tail.map(|tail| (name.clone(), tail)));
        }
        let Some(tail) = self.tails.get_mut(name) else {
            self.non_logs.insert(name.clone(), entry.fingerprint);
            return Ok(());
        };
        let records = tail.advance(&file, entry, Batch::new(journal, has_grown, self.undelivered.len()))?;
        let previous_write_ms = std::mem::replace(&mut tail.written_ms, entry.corrected_mtime_ms);
        let latest_ms = tail
            .reader
            .latest_line_ms(entry.modified_ms)
            .filter(|_| !is_compressed(entry));
        self.latest_lines
            .extend(latest_ms.map(|at| Stamp::of_log_line(at, entry)));
        if tail.reader.assumes_utc() && is_first_read {
            print_stderr(sanitize_text(&format!(
                "{name}: its times have no zone and are read as UTC; set time_zone in the mapping."
            )));
        }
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
        let (count, mut previous_ms) = (records.len(), None);
        for (index, record) in records.into_iter().enumerate() {
            let stated_ms = record.record.captured_at_ms;
            let (key, mut group) = to_group(entry, record, true);
            // A record without a readable time is dated by the file, which is exact only for the last one.
            if stated_ms.is_none() && index + 1 < count {
                let age_ms = entry
                    .corrected_mtime_ms
                    .saturating_sub(previous_ms.unwrap_or(previous_write_ms));
                group.record.span.before_ms = u32::try_from(age_ms).unwrap_or(u32::MAX);
            }
            previous_ms = stated_ms.or(previous_ms);
            tail.finished.push(key);
            if journal.is_none_or(|journal| !journal.contains(&key)) {
                self.undelivered.entry(key).or_insert(group);
            }
        }
        Ok(())
    }

    /// Warns once about each log that has been partly unreadable for `grace`, and returns their number.
    pub(super) fn report_damage(&mut self, grace: Duration, now: Instant) -> usize {
        let mut count = 0;
        for (name, tail) in &mut self.tails {
            let is_damaged = tail.is_cut_short || tail.reader.is_unreadable() || tail.zeros.has_gap();
            tail.damage = is_damaged.then(|| tail.damage.unwrap_or((now, false)));
            if let Some((since, is_reported)) = &mut tail.damage
                && now - *since >= grace
                && !std::mem::replace(is_reported, true)
            {
                print_stderr(sanitize_text(&match &tail.workbook_problem {
                    Some(problem) => format!("{name} is not screened: {problem}."),
                    None => format!(
                        "{name}: a part of this log is unreadable or filled with zeros, and is not screened; check the device."
                    ),
                }));
                count += 1;
            }
        }
        count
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
