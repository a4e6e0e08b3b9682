//! Reads each row of a device's table as a record, apart from its totals. An invalid row never affects other rows.

use portcullis_documents::table::RunningSum;
use portcullis_documents::table::devices::{mentions_total, split_row, workbook_to_csv};
use portcullis_documents::tree::{Node, Path};
use portcullis_domain::detail;

use super::header::Header;
use super::{LogRecord, record_id};
use crate::record::measurement::PLAUSIBLE_KG;
use crate::record::{Mapping, Record, container_numbers_in};

/// A row that reaches this length with an unclosed quote is reported as malformed.
const PARTIAL_ROW_BYTES_MAX: usize = 4096;
/// Two trucks in a row can weigh the same. From this many equal weighings, they no longer pass a check.
const DOUBTFUL_WEIGHINGS: u32 = 3;
/// This many are no chance, even in a convoy of equal loads.
const STUCK_WEIGHINGS: u32 = 5;
const TOTAL_TOLERANCE_KG: f64 = 1.0;

#[derive(Debug, Clone)]
pub(super) struct CsvLog {
    mapping: Mapping,
    /// `None` until the header is found. Earlier lines are skipped as a title.
    header: Option<Header>,
    /// The first line number and the text of a row whose quoted cell continues on the next line.
    partial_row: Option<(u64, String)>,
    /// The text that identifies the previous row (see `add_record`), and how many rows directly before it had the same
    /// text. The count gives repeated rows distinct ids.
    previous: (String, u64),
    /// The latest gross mass as written, and the number of consecutive tickets that have it.
    gross_mass: (String, u32),
    gross_sum_kg: RunningSum,
    finished: Vec<LogRecord>,
    /// Whether the next line is the first of a file that has inherited its header.
    is_restarted: bool,
}

impl CsvLog {
    /// Returns a reader if the mapping can describe a table. A time column is required, because the file's modification
    /// time applies only to the last row.
    pub(super) fn new(mapping: &Mapping) -> Option<Self> {
        let is_table = mapping.has_measurements() && mapping.time.is_some();
        is_table.then(|| Self {
            mapping: Mapping {
                root: None,
                ..mapping.clone()
            },
            is_restarted: false,
            header: None,
            gross_sum_kg: RunningSum::default(),
            gross_mass: (String::new(), 0),
            partial_row: None,
            previous: (String::new(), 0),
            finished: Vec::new(),
        })
    }

    /// Returns a reader for a file that continues this table without repeating its header.
    pub(super) fn restarted(&self) -> Self {
        Self {
            partial_row: None,
            previous: (String::new(), 0),
            finished: Vec::new(),
            is_restarted: true,
            gross_sum_kg: RunningSum::default(),
            ..self.clone()
        }
    }

    pub(super) fn is_header(&self, line: &str) -> bool {
        Header::find(line, &self.mapping).is_some()
    }

    pub(super) fn workbook_text(&self, bytes: &[u8]) -> Result<String, String> {
        match workbook_to_csv(bytes, |line| self.is_header(line)).map_err(|error| error.to_string())? {
            text if text.is_empty() => {
                Err("no sheet has a header with all mapped columns; correct the mapping".to_owned())
            }
            text => Ok(text),
        }
    }

    pub(super) fn lacks_header(&self) -> bool {
        self.header.is_none()
    }

    pub(super) fn push(&mut self, line_number: u64, text: &str) {
        // A device that restarts may write its header again, even with other columns.
        if let Some(header) = Header::find(text, &self.mapping) {
            self.flush_partial_row();
            self.header = Some(header);
            self.gross_sum_kg.start_section();
            return;
        }
        let Some(header) = &self.header else { return };
        let separator = header.separator;
        // After a header with other columns, the old one would give a wrong meaning to each value.
        let is_column = |cell: &String| !cell.is_empty() && header.names.contains(cell);
        if std::mem::take(&mut self.is_restarted)
            && split_row(text, separator).is_some_and(|cells| cells.iter().any(is_column))
        {
            self.header = None;
            return;
        }
        // A stray quote must not swallow the rows after it.
        if self.partial_row.is_some()
            && split_row(text, separator).is_some_and(|cells| header.matches_column_count(&cells))
        {
            self.flush_partial_row();
        }
        let (line_number, text) = match self.partial_row.take() {
            Some((first, start)) => (first, format!("{start}\n{text}")),
            None => (line_number, text.to_owned()),
        };
        match split_row(&text, separator) {
            None if text.len() < PARTIAL_ROW_BYTES_MAX => self.partial_row = Some((line_number, text)),
            Some(cells) if cells.iter().all(String::is_empty) => {}
            cells => self.add_record(line_number, &text, cells.as_deref()),
        }
    }

    /// Emits the buffered row with an unclosed quote, if any, as a malformed record.
    pub(super) fn flush_partial_row(&mut self) {
        if let Some((line_number, text)) = self.partial_row.take() {
            self.add_record(line_number, &text, None);
        }
    }

    /// Returns whether a row without a container number is a total. Neither a label nor a matching sum is enough if the
    /// row could be a truck: a haulier may be called Total, and one truck may weigh as much as the two before it.
    fn is_total(&self, row: &Node, gross_kg: Option<f64>) -> bool {
        let mapping = &self.mapping;
        let any =
            |paths: &[Path], test: fn(&str) -> bool| paths.iter().filter_map(|path| path.first_text(row)).any(test);
        let has_digit = |text: &str| text.contains(char::is_numeric);
        let is_value = |text: &str| text.contains(char::is_numeric) && !mentions_total(text);
        let summed_rows = gross_kg
            .and_then(|kg| self.gross_sum_kg.rows_summing_to(kg, TOTAL_TOLERANCE_KG))
            .unwrap_or(0);
        let is_too_heavy = gross_kg.is_some_and(|kg| kg > *PLAUSIBLE_KG.end());
        if any(&mapping.alarms, |_| true) {
            return false;
        } else if summed_rows > 1 && is_too_heavy {
            return true;
        } else if any(mapping.id.as_slice(), is_value) || any(&mapping.plates, has_digit) {
            return false;
        }
        let key_columns = [
            mapping.id.as_slice(),
            mapping.date.as_slice(),
            mapping.time.as_slice(),
            &mapping.containers,
        ];
        let has_key_label = key_columns.into_iter().any(|paths| any(paths, mentions_total));
        let has_label = || row.children.iter().any(|cell| mentions_total(&cell.text));
        if any(mapping.time.as_slice(), is_value) || any(&mapping.containers, is_value) {
            // This may be the time of printing, or a count.
            return has_key_label && summed_rows > 0;
        }
        let has_word_as_ticket = any(mapping.id.as_slice(), |text| text.contains(char::is_alphabetic));
        has_key_label
            || summed_rows > 1
            || (summed_rows == 1 && has_word_as_ticket)
            || ((summed_rows == 1 || is_too_heavy || gross_kg.is_none()) && has_label())
    }

    fn add_record(&mut self, line: u64, text: &str, cells: Option<&[String]>) {
        let (Some(header), mapping) = (&self.header, &self.mapping) else {
            return;
        };
        let row = header.row(cells);
        // A total row often has fewer cells than the header.
        let short_row = cells
            .filter(|_| row.is_err())
            .map(|cells| Node::from_row(&header.names, cells));
        if let Some(row) = row.as_ref().ok().or(short_row.as_ref()) {
            let gross_kg = mapping.stated_gross_kg(row);
            if container_numbers_in(text).is_empty() && self.is_total(row, gross_kg) {
                return self.gross_sum_kg.start_section();
            }
            gross_kg.into_iter().for_each(|kg| self.gross_sum_kg.add(kg));
        }
        let has_partial_weighing = row.as_ref().is_ok_and(|row| mapping.has_unreadable_vehicle_mass(row));
        // Identify a row by the device's own id (its ticket number) if possible, so that a corrected row updates the
        // same record. Include the time, because devices reuse ticket numbers.
        let ticket = row.as_ref().ok().and_then(|row| {
            Some(format!(
                "{}@{}",
                mapping.id.as_ref()?.first_text(row)?,
                mapping.time_text(row)?
            ))
        });
        let identity = ticket
            .or_else(|| Some(cells?.join("\t")))
            .unwrap_or_else(|| text.to_owned());
        let repeats = if identity == self.previous.0 {
            self.previous.1 + 1
        } else {
            0
        };
        let empty_row_problem = || "the mapped columns of the row are empty; check the device's export".to_owned();
        let unmatched_paths = row.as_ref().ok().map(|row| mapping.unmatched_paths(row));
        let gross_mass = row
            .as_ref()
            .ok()
            .and_then(|row| Some(mapping.gross_mass.as_ref()?.first_text(row)?.to_owned()));
        let record = row.and_then(|row| mapping.apply(&row).ok_or_else(empty_row_problem));
        let mut record = Record {
            unmatched_paths,
            id: Some(record_id("row", &format!("{identity}#{repeats}"))),
            ..record.unwrap_or_else(|problem| Record {
                problems: vec![problem],
                // An unreadable row can hide an alarm only if the table has alarm columns.
                is_damaged: !mapping.alarms.is_empty(),
                ..Record::default()
            })
        };
        if record.has_missing_or_invalid_number() {
            record.add_mentioned_numbers(container_numbers_in(text));
        }
        if let Some(mass) = gross_mass.filter(|_| !record.measurements.is_empty()) {
            let count = match &self.gross_mass {
                (previous, count) if *previous == mass => count.saturating_add((repeats == 0).into()),
                _ => 1,
            };
            record.faults.extend(match count {
                STUCK_WEIGHINGS.. => Some(detail!("weighbridge-stuck")),
                DOUBTFUL_WEIGHINGS.. => Some(detail!("weighbridge-repeats")),
                _ => None,
            });
            self.gross_mass = (mass, count);
        }
        self.previous = (identity, repeats);
        self.finished.push(LogRecord {
            line,
            record,
            original: format!("{}\n{text}\n", header.text),
            counts: None,
            has_partial_weighing,
        });
    }

    pub(super) fn take_records(&mut self) -> Vec<LogRecord> {
        std::mem::take(&mut self.finished)
    }
}
