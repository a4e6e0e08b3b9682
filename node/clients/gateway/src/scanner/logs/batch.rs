//! Collects the records of one read of a log in bounded memory, by dropping an archive's rows while it is read.

use std::io::{self, BufReader, Read};

use portcullis_scans::record::LogRecord;

use super::{Fingerprint, Journal, fingerprint};

/// Tables with more old rows than this are archives.
const OLD_ROWS_MAX: usize = 50_000;
/// A table that gains more old rows than this between two polls is an archive that is still being copied.
const APPENDED_OLD_ROWS_MAX: usize = 1_000;
/// Limits the rows of a folder that await delivery.
const UNDELIVERED_ROWS_MAX: usize = 100_000;
/// Leaves room for lines that are no records, such as titles and totals.
const LINES_MAX: usize = UNDELIVERED_ROWS_MAX + UNDELIVERED_ROWS_MAX / 10;

pub(super) struct Batch<'a> {
    pub(super) records: Vec<LogRecord>,
    /// The rows that were dropped because the journal has them.
    pub(super) delivered: Vec<Fingerprint>,
    /// The number of records that were dropped as old.
    pub(super) skipped: usize,
    /// Earlier records are old.
    pub(super) since_ms: u64,
    journal: Option<&'a Journal>,
    /// Set if the last of `records` is recent and was delivered.
    last_delivered: Option<Fingerprint>,
    is_appended: bool,
    /// The number of the folder's records that already await delivery.
    pub(super) backlog: usize,
    /// Whether the table is an archive whose old rows do not all come first.
    is_unordered: bool,
}

impl<'a> Batch<'a> {
    pub(super) fn new(journal: Option<&'a Journal>, is_appended: bool, backlog: usize) -> Self {
        Self {
            records: Vec::new(),
            delivered: Vec::new(),
            skipped: 0,
            since_ms: journal.map_or(0, |journal| journal.since_ms),
            journal,
            last_delivered: None,
            is_appended,
            backlog,
            is_unordered: false,
        }
    }

    /// Refuses a table that is clearly too long, without parsing it. With a journal, only parsing shows which rows count.
    pub(super) fn check_length(&self, table: impl Read) -> io::Result<()> {
        if self.journal.is_some() {
            return Ok(());
        }
        let mut has_digit = false;
        let mut line_ends = BufReader::new(table).bytes().map_while(Result::ok).filter(|byte| {
            has_digit |= byte.is_ascii_digit();
            matches!(byte, b'\r' | b'\n') && std::mem::take(&mut has_digit)
        });
        line_ends.nth(LINES_MAX).map_or(Ok(()), |_| Err(too_many_rows()))
    }

    /// Adds a table's next rows. Fails if too many would await delivery.
    pub(super) fn add_rows(&mut self, rows: Vec<LogRecord>) -> io::Result<()> {
        for row in rows {
            // Of consecutive recent rows that were delivered, only the last matters: it ends the leading old rows, and
            // bounds the time of the next row.
            let journal = self
                .journal
                .filter(|_| row.record.captured_at_ms >= Some(self.since_ms));
            let key = journal.and_then(|journal| Some(fingerprint(&row)).filter(|key| journal.contains(key)));
            if let Some(previous) = std::mem::replace(&mut self.last_delivered, key).filter(|_| key.is_some()) {
                self.records.pop();
                self.delivered.push(previous);
            }
            self.records.push(row);
        }
        let since_ms = self.since_ms;
        let old_rows_max = match self.is_appended || self.skipped > 0 {
            true => APPENDED_OLD_ROWS_MAX,
            false => OLD_ROWS_MAX.saturating_sub(self.backlog),
        };
        let is_archive = |rows: &[LogRecord]| rows.iter().filter(|row| is_old(row, since_ms)).count() > old_rows_max;
        if is_archive(&self.records) {
            // A few old rows after recent ones are kept, because the device's clock may have been reset.
            self.skipped += skip_leading(&mut self.records, since_ms, true);
            self.is_unordered |= is_archive(&self.records);
        }
        if self.is_unordered {
            self.skipped += self.records.extract_if(.., |row| is_old(row, since_ms)).count();
        }
        if self.records.len() > UNDELIVERED_ROWS_MAX.saturating_sub(self.backlog) {
            return Err(too_many_rows());
        }
        Ok(())
    }

    /// Drops the remaining old records at the start of the batch and of the log's `unfinished` records.
    pub(super) fn finish(&mut self, unfinished: &mut Vec<LogRecord>, is_compressed: bool) {
        let is_archive = self.skipped > 0 || is_compressed;
        if is_archive || !self.is_appended {
            self.skipped += skip_leading(&mut self.records, self.since_ms, is_archive);
            skip_leading(unfinished, self.since_ms, is_archive);
        }
    }
}

pub(super) fn too_many_rows() -> io::Error {
    io::Error::other(format!(
        "more than {UNDELIVERED_ROWS_MAX} rows of this folder would await delivery; split the table, or move old ones away"
    ))
}

fn is_old(item: &LogRecord, since_ms: u64) -> bool {
    item.record.captured_at_ms.is_some_and(|at| at < since_ms)
}

/// Drops the leading records that predate `since_ms`, and returns their number. Unless it is an archive, a log with only
/// older records is left intact, since it must have been copied in deliberately.
fn skip_leading(records: &mut Vec<LogRecord>, since_ms: u64, is_archive: bool) -> usize {
    let first_recent = records
        .iter()
        .position(|item| item.record.captured_at_ms >= Some(since_ms));
    let end = first_recent.unwrap_or(if is_archive { records.len() } else { 0 });
    let last_old = records[..end].iter().rposition(|item| is_old(item, since_ms));
    last_old.map_or(0, |last_old| records.drain(..=last_old).count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_table_is_refused_without_reading_to_its_end() {
        let batch = Batch::new(None, false, 0);
        assert!(
            batch
                .check_length("1,2\r\n,\r\n".repeat(UNDELIVERED_ROWS_MAX).as_bytes())
                .is_ok()
        );
        let rows = "1,2\n".repeat(LINES_MAX + 1);
        assert!(batch.check_length(rows.as_bytes().chain(io::repeat(b'1'))).is_err());
    }
}
