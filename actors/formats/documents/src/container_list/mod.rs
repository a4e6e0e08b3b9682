//! Parses container lists: CSV or xlsx files with one row per container or goods item.
//!
//! Only the container column is required. Rows with the same container and reference form one manifest. Every cell is
//! either used or reported, unless the vocabulary lists its header as irrelevant.

mod basic_headers;
pub(crate) mod columns;
mod draft;
mod headers;
mod layout;
mod mapping;
mod mass_columns;
mod masses;
mod notes;
mod preview;
pub mod quote;
mod reader;
mod references;
pub mod results;
#[cfg(test)]
mod tests;
mod totals;
mod values;

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::document::LIST_FORMAT_PREFIX;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{Document, FINDINGS_MAX};
use thiserror::Error;

use self::columns::{Column, ColumnMeaning, column_letters};
pub use self::draft::ListedUrgency;
use self::draft::{CellPosition, Notation};
use self::layout::Header;
pub use self::mapping::{Mapping, MappingError, header_key};
pub use self::preview::{ColumnPreview, preview_columns};
use self::reader::Reader;
use crate::decimal::{DecimalMark, infer_mark};
use crate::declaration::DeclaredContainer;
use crate::file_type;
use crate::table::{self, CellLocation, Locale, Sheet, TableError, dates, excerpt};

/// Maximum number of rows in a list.
pub const ROWS_MAX: usize = 250_000;
/// Maximum number of containers in a list. A container counts once for each of its references.
pub const CONTAINERS_MAX: usize = 25_000;
/// Maximum number of columns that are described in the result.
const COLUMNS_SHOWN_MAX: usize = 1_000;

/// A parsed container list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerList {
    /// Whether the file is an Excel workbook.
    pub workbook: bool,
    /// One entry per container and reference, in order of first appearance.
    pub rows: Vec<ListEntry>,
    /// All text that may name a party, including text in unused columns.
    pub names: BTreeSet<String>,
    /// File-level findings, such as unused sheets, columns and rows.
    pub findings: Vec<Finding>,
    /// The columns of all tables. A repeated header is listed once.
    pub columns: Vec<ColumnInfo>,
}

/// Describes how a column was interpreted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColumnInfo {
    /// Sheet name, or empty for a text file.
    pub sheet: String,
    /// 1-based line number of the header.
    pub line: u64,
    /// Spreadsheet column letters, such as `AB`.
    pub letter: String,
    /// Header text, joined if it spans several rows.
    pub header: String,
    /// The column's meaning, as written in a [`Mapping`].
    pub meaning: String,
}

/// One container's entry in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListEntry {
    /// 1-based line number of the entry's first row.
    pub line: u64,
    /// The parsed container, or the cell's text if it is not a valid container number.
    pub container: Result<DeclaredContainer, String>,
    /// Its priority and deadline, if the list has such columns.
    pub urgency: ListedUrgency,
}

/// An error that rejects the whole list.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}", self.detail())]
pub enum ListError {
    /// The file is not a table with a container column.
    #[error(transparent)]
    Table(#[from] TableError),
    /// Two columns have the same meaning.
    Twice(String, String),
    /// A number's separator could be either a decimal mark or a thousands separator.
    Ambiguous(CellLocation),
    /// The given line has goods or parties that cannot be assigned to a container.
    Orphan(u64),
    /// There are no containers below the header.
    Empty,
    /// A limit is exceeded.
    Limit {
        /// The quantity that exceeds the limit.
        what: &'static str,
        /// The maximum allowed.
        limit: usize,
    },
    /// The layout is ambiguous.
    Layout {
        /// The sheet and line.
        place: String,
        /// The cause and how to fix it.
        why: &'static str,
    },
    /// None of the mapping's columns occur in the list.
    MappingUnused,
}

impl ListError {
    /// Returns the message in translatable form.
    pub fn detail(&self) -> Detail {
        match self {
            Self::Table(error) => error.detail(),
            Self::Twice(first, second) => detail!(
                "list-columns-same",
                first = format!("{first:?}"),
                second = format!("{second:?}")
            ),
            Self::Ambiguous(cell) => detail!("list-number-ambiguous", cell = cell.detail()),
            Self::Orphan(line) => detail!("list-row-without-container", line),
            Self::Empty => detail!("list-without-rows"),
            Self::Limit { what, limit } => detail!("list-limit", limit, what = Detail::from_phrase(what)),
            Self::Layout { place, why } => {
                detail!("list-layout-unclear", quote = place, why = Detail::from_phrase(why))
            }
            Self::MappingUnused => detail!("list-mapping-unused"),
        }
    }

    fn layout(sheet: &Sheet, line: u64, why: &'static str) -> Self {
        let place = match sheet.separator {
            Some(_) => format!("line {line}"),
            None => format!("sheet {:?}, row {line}", excerpt(&sheet.name)),
        };
        Self::Layout { place, why }
    }
}

/// Returns whether a file is a table, or at least is not recognised as another format.
pub fn may_be_list(bytes: &[u8]) -> bool {
    match file_type::detect(bytes) {
        Some(name) => name == file_type::CSV_TABLE || name == file_type::EXCEL_WORKBOOK,
        // Skip byte-order marks and UTF-16 zero bytes.
        None => bytes
            .iter()
            .find(|byte| byte.is_ascii_graphic())
            .is_some_and(|first| *first != b'<'),
    }
}

/// Parses a container list. `salt` must return random bytes, which are used to salt party names.
///
/// # Errors
/// Fails if the list is malformed, ambiguous or too large. The [`ListError`] gives the line or column and a remedy.
pub fn read(bytes: &[u8], salt: impl FnMut() -> [u8; 16]) -> Result<ContainerList, ListError> {
    read_with_mapping(bytes, &Mapping::default(), salt)
}

/// Parses a container list with a mapping that overrides automatic column recognition.
///
/// # Errors
/// Fails like [`read`], and also if the mapping matches no column.
pub fn read_with_mapping(
    bytes: &[u8],
    mapping: &Mapping,
    mut salt: impl FnMut() -> [u8; 16],
) -> Result<ContainerList, ListError> {
    let workbook = file_type::detect(bytes) == Some(file_type::EXCEL_WORKBOOK);
    let score = |sheet: &Sheet| {
        layout::header_rows(sheet, mapping)
            .first()
            .map_or(0, |(_, recognised_count)| *recognised_count)
    };
    let sheets = Sheet::read_all(bytes, mapping.locale, ROWS_MAX, score).map_err(|error| match error {
        TableError::Limit { what, limit } => ListError::Limit { what, limit },
        error => error.into(),
    })?;
    let headers = sheets.iter().map(|sheet| match sheet.hidden {
        true => Ok(Vec::new()),
        false => layout::headers(sheet, mapping),
    });
    let headers = headers.collect::<Result<Vec<_>, _>>()?;
    if headers.iter().all(Vec::is_empty) {
        let hidden = sheets
            .iter()
            .find_map(|sheet| Some((sheet, layout::header_rows(sheet, mapping).first()?.0)));
        return Err(match hidden {
            Some((sheet, index)) => ListError::layout(
                sheet,
                sheet.rows[index].0,
                detail!("reader-phrase-hidden-sheet").to_phrase(),
            ),
            None => table::no_header_error(bytes, &sheets, &["Container"]).into(),
        });
    }
    let mut reader = Reader::new(mapping, infer_notation(&sheets, &headers, mapping.locale)?);
    let all_sheets = || sheets.iter().zip(&headers).enumerate();
    let cover_sheets = all_sheets().filter(|(_, (sheet, headers))| headers.is_empty() && !sheet.hidden);
    let cover_grams_per_unit = notes::common_unit(cover_sheets.flat_map(|(_, (sheet, _))| {
        let rows = sheet.rows.iter().filter_map(|(_, row)| notes::default_unit(row));
        rows.chain(
            sheet
                .annotations
                .floating_texts
                .iter()
                .filter_map(|text| notes::parse_unit_note(text)),
        )
    }));
    for (sheet_index, (sheet, headers)) in all_sheets().filter(|(_, (_, headers))| !headers.is_empty()) {
        reader.read_table_sheet(sheet_index, sheet, headers, cover_grams_per_unit)?;
    }
    for (sheet_index, (sheet, _)) in all_sheets().filter(|(_, (_, headers))| headers.is_empty()) {
        reader.read_auxiliary_sheet(sheet_index, sheet)?;
    }
    reader.apply_container_notes()?;
    let containers = reader
        .entries
        .iter_mut()
        .filter_map(|entry| entry.container.as_mut().ok());
    draft::resolve_bill_masses(containers.map(|(.., draft)| draft));
    reader.check_mass_units();
    if reader.entries.is_empty() {
        return Err(ListError::Empty);
    }
    // Describe cells by position, since a sheet or column name may contain a party's name.
    let describe_cell = |(sheet, line, column): &CellPosition| {
        let sheet = if sheets.len() > 1 {
            format!("sheet {}, ", sheets[*sheet].number)
        } else {
            String::new()
        };
        match line {
            0 => (format!("{sheet}text box"), detail!("list-position-text-box")),
            line => (
                format!("{sheet}column {}", column_letters(*column)),
                detail!("list-position-line", line),
            ),
        }
    };
    let (columns, mut findings) = describe_columns(&sheets, &headers, mapping)?;
    findings.extend(sheets.iter().find_map(Sheet::encoding_finding));
    findings.append(&mut reader.total_mismatches);
    findings.extend(reader.usage.typed_findings(describe_cell));
    let document = Document {
        digest: Digest::of(bytes),
        format: format!("{LIST_FORMAT_PREFIX}{}", if workbook { "xlsx" } else { "csv" }).into(),
        reference: None,
    };
    let rows = reader.entries.into_iter().map(|entry| ListEntry {
        line: entry.line,
        urgency: entry
            .container
            .as_ref()
            .map(|(.., draft)| draft.urgency)
            .unwrap_or_default(),
        container: entry.container.map(|(equipment, reference, draft)| {
            let reference = reference.map(Into::into);
            draft.finish(
                equipment,
                Document {
                    reference,
                    ..document.clone()
                },
                &mut salt,
                describe_cell,
            )
        }),
    });
    Ok(ContainerList {
        workbook,
        rows: rows.collect(),
        names: reader.names,
        findings,
        columns,
    })
}

/// Infers a file's decimal mark and date order from its masses and dates.
fn infer_notation(sheets: &[Sheet], headers: &[Vec<Header>], locale: Locale) -> Result<Notation, TableError> {
    let (mut first_point_cell, mut first_comma_cell, mut date_orders) = (None, None, BTreeSet::new());
    for (sheet, headers) in sheets.iter().zip(headers) {
        let table_ends = headers
            .iter()
            .skip(1)
            .map(|header| header.rows.start)
            .chain([sheet.rows.len()]);
        for (header, end) in headers.iter().zip(table_ends) {
            for (line, row) in &sheet.rows[header.rows.end..end] {
                for (text, (name, meaning)) in row.iter().map(values::trimmed).zip(&header.columns) {
                    if matches!(meaning.column, Column::Eta | Column::Etd | Column::Deadline) {
                        date_orders.extend(dates::infer_day_first(text));
                    } else if meaning.column.is_mass() {
                        let number = values::split_unit(text).0;
                        let first_cell = match infer_mark(number).filter(|_| {
                            !number.contains(char::is_alphabetic)
                                && !values::is_placeholder(number)
                                && !values::is_ditto(number)
                        }) {
                            Some(DecimalMark::Point) => &mut first_point_cell,
                            Some(DecimalMark::Comma) => &mut first_comma_cell,
                            None => continue,
                        };
                        first_cell.get_or_insert_with(|| CellLocation {
                            line: *line,
                            column: excerpt(name),
                            value: excerpt(text),
                        });
                    }
                }
            }
        }
    }
    Ok(Notation {
        decimal_mark: table::decimal_mark(
            first_point_cell,
            first_comma_cell,
            sheets.first().and_then(|sheet| sheet.separator),
        )?,
        day_first: locale.day_first(date_orders),
    })
}

/// Returns a description of each column, and findings about unused sheets, columns and mapping entries.
fn describe_columns(
    sheets: &[Sheet],
    headers: &[Vec<Header>],
    mapping: &Mapping,
) -> Result<(Vec<ColumnInfo>, Vec<Finding>), ListError> {
    let (mut columns, mut findings) = (Vec::new(), Vec::new());
    let mut unmatched: BTreeMap<_, _> = mapping.entries.iter().collect();
    let mut add_finding = |code, field: String, detail: Detail| {
        let finding = Finding::typed(code, field, detail);
        if findings.len() < FINDINGS_MAX / 2 && !findings.contains(&finding) {
            findings.push(finding);
        }
    };
    for (sheet, headers) in sheets.iter().zip(headers) {
        let name = || format!("sheet {} {:?}", sheet.number, excerpt(&sheet.name));
        if sheet.hidden {
            add_finding(FindingCode::ElementUnused, name(), detail!("list-sheet-hidden"));
        } else if headers.is_empty() {
            add_finding(
                FindingCode::ElementUnused,
                name(),
                detail!("list-sheet-without-containers"),
            );
        } else if sheet.annotations.has_hidden_columns {
            add_finding(FindingCode::ValueSpelling, name(), detail!("list-hidden-columns-read"));
        }
        for (index, header) in headers.iter().enumerate() {
            if index > 0 && headers[index - 1].columns == header.columns {
                continue;
            }
            for (index, (name, meaning)) in header.columns.iter().enumerate() {
                let position = format!("column {}", column_letters(index));
                let is_mapped = [name, &position]
                    .map(|label| unmatched.remove(&header_key(label)))
                    .iter()
                    .any(Option::is_some);
                if name.is_empty() && !is_mapped {
                    continue;
                }
                let field = || {
                    if name.is_empty() {
                        position.clone()
                    } else {
                        excerpt(name)
                    }
                };
                if meaning.column == Column::Unknown {
                    add_finding(FindingCode::ElementUnused, field(), detail!("list-column-unused"));
                } else if meaning.column == Column::Irrelevant
                    && is_mapped
                    && ColumnMeaning::from_header(name) != Some(*meaning)
                {
                    add_finding(FindingCode::ElementUnused, field(), detail!("list-column-ignored"));
                }
                columns.extend((columns.len() < COLUMNS_SHOWN_MAX).then(|| ColumnInfo {
                    sheet: excerpt(&sheet.name),
                    line: header.line,
                    letter: column_letters(index),
                    header: values::truncate(name, 200).to_owned(),
                    meaning: meaning.to_string(),
                }));
            }
        }
    }
    if !unmatched.is_empty() && unmatched.len() == mapping.entries.len() {
        return Err(ListError::MappingUnused);
    }
    for (_, line) in unmatched.into_values() {
        add_finding(
            FindingCode::ElementUnused,
            format!("mapping, line {line}"),
            detail!("list-mapped-column-missing"),
        );
    }
    Ok((columns, findings))
}
