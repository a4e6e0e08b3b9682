//! Tracks the columns and elements that a parser ignores, so that no listed name is dropped silently.

use portcullis_documents::unread::{Relevance, UsageTracker};
use portcullis_documents::xml::Element;

use super::quoted;
use super::table::{Header, Row, normalize_header};
use crate::error::ListError;

/// Header substrings that indicate a column of names or aliases.
const NAME_HEADER_SUBSTRINGS: &str =
    "name alias knownas spelling translit tradingas doingbusiness bezeichnung firma nombre denominat naam nazwa";
/// Header words that indicate a column of names, but only as whole words.
const NAME_HEADER_WORDS: &str = "aka akas fka dba nom noms nome formerly";
/// Header substrings that indicate the name of something other than a listed party, as in "List name".
const NON_PARTY_SUBSTRINGS: &str =
    "list regime program source file user officer country city street port type strength quality language";
/// The maximum number of distinct locations that are reported.
const MAX_LOCATIONS: usize = 100;

/// The locations in a file whose content the parser ignored.
#[derive(Default)]
pub(super) struct UnreadContent {
    tracker: UsageTracker<String>,
    locations: Vec<String>,
    /// The first unread column whose header indicates names.
    pub(super) name_column: Option<String>,
    /// The first unread column of the current table that contains words.
    pub(super) text_column: Option<String>,
    /// The first unread text column of a table without primary names.
    pub(super) suspected_name_column: Option<String>,
    /// The error for the first name or identifier cell that holds a spreadsheet error, a date or an uncalculated
    /// formula.
    pub(super) cell_error: Option<ListError>,
}

impl UnreadContent {
    /// Records that `content` at `location` was ignored.
    pub(super) fn record(&mut self, location: String, content: &str) {
        if self.locations.len() < MAX_LOCATIONS && !self.locations.contains(&location) {
            self.locations.push(location.clone());
        }
        if self.locations.contains(&location) {
            self.tracker.register(location, Relevance::of_unknown_field(content));
        }
    }

    /// Records the cells of `row` in unknown columns. `known` flags the columns that are parsed or deliberately
    /// ignored.
    pub(super) fn record_row(&mut self, sheet_prefix: &str, header: &Header, known: &[bool], row: &Row) {
        for (index, cell) in row.cells.iter().enumerate() {
            if known.get(index) == Some(&true) || !cell.contains(char::is_alphanumeric) {
                continue;
            }
            let title = header.row.get(index);
            let location = match title {
                "" => format!("{sheet_prefix}column {} without a header", index + 1),
                _ => format!("{sheet_prefix}column {}", quoted(title)),
            };
            if Relevance::of_unknown_field(cell) == Relevance::Text {
                if self.name_column.is_none() && is_name_header(title) {
                    self.name_column = Some(location.clone());
                }
                self.text_column.get_or_insert_with(|| location.clone());
            }
            self.record(location, cell);
        }
    }

    /// Records the text of unknown elements, and of repeated `singletons`, which are parsed only once per parent.
    /// `known` and `singletons` are space-separated element names.
    pub(super) fn record_elements(&mut self, root: &Element<'_>, known: &str, singletons: &str) {
        let [known, singletons] = [known, singletons].map(|names| Vec::from_iter(names.split_whitespace()));
        for parent in root.self_and_descendants() {
            let mut seen = Vec::new();
            for child in parent.children.iter().filter(|child| !child.trimmed_text().is_empty()) {
                if seen.contains(&child.name) {
                    self.record(
                        format!("a repeated element {}", quoted(child.name)),
                        child.trimmed_text(),
                    );
                } else if singletons.contains(&child.name) {
                    seen.push(child.name);
                } else if !known.contains(&child.name) {
                    self.record(format!("element {}", quoted(child.name)), child.trimmed_text());
                }
            }
        }
    }

    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        let findings = self
            .tracker
            .findings(|location| (location.clone(), "its content".to_owned()));
        findings
            .into_iter()
            .map(|finding| format!("{}: {}", finding.field, finding.detail))
    }
}

fn is_name_header(title: &str) -> bool {
    let normalized = normalize_header(title);
    let contains_any = |parts: &str| parts.split(' ').any(|part| normalized.contains(part));
    let words = title.replace(['.', '/'], "").to_lowercase();
    let mut words = words.split(|c: char| !c.is_alphabetic());
    let is_name = contains_any(NAME_HEADER_SUBSTRINGS)
        || words.any(|word| NAME_HEADER_WORDS.split(' ').any(|other| other == word));
    // "Importer name" and "Listed name" are name columns, although they contain "port" and "list".
    is_name && (!contains_any(NON_PARTY_SUBSTRINGS) || contains_any("porter listed"))
}
