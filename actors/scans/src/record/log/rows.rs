//! Reads each row of a CSV table as a record. Each cell becomes a tree node named after its column, so that a mapping's
//! paths can select it.
//!
//! `portcullis_documents::table` is not used because it needs the whole file and rejects it if any row is invalid.
//! Here, an invalid row never affects other rows.

use portcullis_documents::tree::{Node, Path};
use portcullis_domain::detail;

use super::{LogRecord, record_id};
use crate::record::{Mapping, Record, container_numbers_in};

const SEPARATORS: [char; 4] = [',', ';', '\t', '|'];
/// A row that reaches this length with an unclosed quote is reported as malformed.
const PARTIAL_ROW_BYTES_MAX: usize = 4096;
/// Two trucks in a row can weigh the same. From this many equal weighings, they no longer pass a check.
const DOUBTFUL_WEIGHINGS: u32 = 3;
/// This many are no chance, even in a convoy of equal loads.
const STUCK_WEIGHINGS: u32 = 5;
/// Words that label a row of sums, in lower case.
const TOTAL_WORDS: [&str; 14] = [
    "total",
    "totals",
    "subtotal",
    "totaux",
    "totale",
    "totales",
    "totaal",
    "sum",
    "summe",
    "suma",
    "gesamt",
    "toplam",
    "итого",
    "合计",
];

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
    finished: Vec<LogRecord>,
    /// Whether the next line is the first of a file that has inherited its header.
    is_restarted: bool,
}

#[derive(Debug, Clone)]
struct Header {
    text: String,
    separator: char,
    names: Vec<String>,
}

/// Splits a row into trimmed cells. Returns `None` if the row ends inside quotes.
fn split(text: &str, separator: char) -> Option<Vec<String>> {
    let (mut cells, mut cell, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut characters = text.chars().chain([separator]).peekable();
    while let Some(character) = characters.next() {
        match character {
            '"' if is_quoted && characters.next_if_eq(&'"').is_some() => cell.push('"'),
            '"' if is_quoted || cell.is_empty() => is_quoted = !is_quoted,
            _ if character == separator && !is_quoted => cells.push(std::mem::take(&mut cell).trim_end().to_owned()),
            _ if character.is_whitespace() && cell.is_empty() => {}
            _ => cell.push(character),
        }
    }
    (!is_quoted).then_some(cells)
}

fn has_total_label(cells: &[String]) -> bool {
    let label = cells.iter().find(|cell| !cell.is_empty());
    label.is_some_and(|label| {
        label
            .to_lowercase()
            .split(|c: char| !c.is_alphanumeric())
            .any(|word| TOTAL_WORDS.contains(&word))
    })
}

impl Header {
    /// Parses a header line. Returns `None` unless it has the mapping's columns, so that a misspelt column name cannot
    /// silently drop a value.
    fn parse(text: &str, separator: char, mapping: &Mapping) -> Option<Self> {
        let mut names = split(text, separator)?;
        while names.pop_if(|name| name.is_empty()).is_some() {}
        let row = Node::from_row(&names, &names);
        let scalar_paths = [
            &mapping.time,
            &mapping.date,
            &mapping.id,
            &mapping.gross_mass,
            &mapping.vehicle_mass,
        ];
        let mut required = scalar_paths
            .into_iter()
            .flatten()
            .chain(&mapping.containers)
            .chain(&mapping.alarms);
        let is_header =
            names.len() > 1 && required.all(|path: &Path| path.without_value_predicates().first_text(&row).is_some());
        is_header.then(|| Self {
            text: text.to_owned(),
            separator,
            names,
        })
    }

    fn find(text: &str, mapping: &Mapping) -> Option<Self> {
        let candidates = SEPARATORS.into_iter().filter(|separator| text.contains(*separator));
        candidates
            .filter_map(|separator| Self::parse(text, separator, mapping))
            .max_by_key(|header| header.names.len())
    }

    fn matches_column_count(&self, cells: &[String]) -> bool {
        cells
            .get(self.names.len()..)
            .is_some_and(|surplus| surplus.iter().all(String::is_empty))
    }

    fn row(&self, cells: Option<&[String]>) -> Result<Node, String> {
        match cells {
            Some(cells) if self.matches_column_count(cells) => Ok(Node::from_row(&self.names, cells)),
            Some(cells) => Err(format!(
                "the row has {} values and the header has {}; check its quotes and separators",
                cells.len(),
                self.names.len()
            )),
            None => Err("the row ends within quotes; add the closing quote".to_owned()),
        }
    }
}

impl CsvLog {
    /// Returns a reader if `lines` include a matching header. A time column is required, because the file's
    /// modification time applies only to the last row.
    pub(super) fn recognise(lines: &[String], mapping: &Mapping) -> Option<Self> {
        let is_table = mapping.has_measurements()
            && mapping.time.is_some()
            && lines.iter().any(|text| Header::find(text, mapping).is_some());
        is_table.then(|| Self {
            mapping: Mapping {
                root: None,
                ..mapping.clone()
            },
            is_restarted: false,
            header: None,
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
            ..self.clone()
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
            return;
        }
        let Some(header) = &self.header else { return };
        let separator = header.separator;
        // After a header with other columns, the old one would give a wrong meaning to each value.
        let is_column = |cell: &String| !cell.is_empty() && header.names.contains(cell);
        if std::mem::take(&mut self.is_restarted)
            && split(text, separator).is_some_and(|cells| cells.iter().any(is_column))
        {
            self.header = None;
            return;
        }
        // A stray quote must not swallow the rows after it.
        if self.partial_row.is_some() && split(text, separator).is_some_and(|cells| header.matches_column_count(&cells))
        {
            self.flush_partial_row();
        }
        let (line_number, text) = match self.partial_row.take() {
            Some((first, start)) => (first, format!("{start}\n{text}")),
            None => (line_number, text.to_owned()),
        };
        match split(&text, separator) {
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

    fn add_record(&mut self, line: u64, text: &str, cells: Option<&[String]>) {
        let (Some(header), mapping) = (&self.header, &self.mapping) else {
            return;
        };
        let row = header.row(cells);
        let time = row.as_ref().ok().and_then(|row| mapping.time_text(row));
        let names_vehicle = |row: &Node| {
            let mut texts = mapping
                .id
                .iter()
                .chain(&mapping.plates)
                .filter_map(|path| path.first_text(row));
            texts.any(|text| !has_total_label(&[text.to_owned()]))
        };
        if cells.is_some_and(has_total_label)
            && !row.as_ref().is_ok_and(names_vehicle)
            && time.is_none_or(|time| mapping.parse_time(&time).is_err())
            && container_numbers_in(text).is_empty()
        {
            return;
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
