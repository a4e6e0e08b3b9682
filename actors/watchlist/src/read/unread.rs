//! Tracks the columns and elements that a parser ignores, so that no listed name is dropped silently.

use portcullis_documents::unread::{Account, Relevance};
use portcullis_documents::xml::Element;

use super::quoted;
use super::table::{Header, Row, fold};
use crate::error::ListError;

/// Header substrings that indicate a column of names or aliases.
const NAME_PARTS: &str =
    "name alias knownas spelling translit tradingas doingbusiness bezeichnung firma nombre denominat naam nazwa";
/// Header words that indicate a column of names, but only as whole words.
const NAME_WORDS: &str = "aka akas fka dba nom noms nome formerly";
/// Header substrings that indicate the name of something other than a listed party, as in "List name".
const OTHER_NAMES: &str =
    "list regime program source file user officer country city street port type strength quality language";
/// The maximum number of distinct locations that are reported.
const MAX_PLACES: usize = 100;

/// The locations in a file whose content the parser ignored.
#[derive(Default)]
pub(super) struct Unread {
    account: Account<String>,
    places: Vec<String>,
    /// The first unread column whose header indicates names.
    pub(super) names: Option<String>,
    /// The first unread column of the current table that contains words.
    pub(super) text: Option<String>,
    /// The first unread text column of a table without primary names.
    pub(super) instead_of_names: Option<String>,
    /// The error for the first name or identifier cell that holds a spreadsheet error, a date or an uncalculated
    /// formula.
    pub(super) lost_value: Option<ListError>,
}

impl Unread {
    /// Records that `content` at `location` was ignored.
    pub(super) fn note(&mut self, place: String, content: &str) {
        if self.places.len() < MAX_PLACES && !self.places.contains(&place) {
            self.places.push(place.clone());
        }
        if self.places.contains(&place) {
            self.account.register(place, Relevance::of_unknown(content));
        }
    }

    /// Records the cells of `row` in unknown columns. `known` flags the columns that are parsed or deliberately
    /// ignored.
    pub(super) fn row(&mut self, prefix: &str, header: &Header, known: &[bool], row: &Row) {
        for (at, cell) in row.cells.iter().enumerate() {
            if known.get(at) == Some(&true) || !cell.contains(char::is_alphanumeric) {
                continue;
            }
            let title = header.row.get(at);
            let place = match title {
                "" => format!("{prefix}column {} without a header", at + 1),
                _ => format!("{prefix}column {}", quoted(title)),
            };
            if Relevance::of_unknown(cell) == Relevance::Text {
                if self.names.is_none() && announces_names(title) {
                    self.names = Some(place.clone());
                }
                self.text.get_or_insert_with(|| place.clone());
            }
            self.note(place, cell);
        }
    }

    /// Records the text of unknown elements, and of repeated `singletons`, which are parsed only once per parent.
    /// `known` and `singletons` are space-separated element names.
    pub(super) fn elements(&mut self, root: &Element<'_>, known: &str, once: &str) {
        let [known, once] = [known, once].map(|names| Vec::from_iter(names.split_whitespace()));
        for parent in root.all() {
            let mut seen = Vec::new();
            for child in parent.children.iter().filter(|child| !child.trimmed().is_empty()) {
                if seen.contains(&child.name) {
                    self.note(format!("a repeated element {}", quoted(child.name)), child.trimmed());
                } else if once.contains(&child.name) {
                    seen.push(child.name);
                } else if !known.contains(&child.name) {
                    self.note(format!("element {}", quoted(child.name)), child.trimmed());
                }
            }
        }
    }

    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        let findings = self.account.findings(|place| (place.clone(), "its content".to_owned()));
        findings.into_iter().map(|one| format!("{}: {}", one.field, one.detail))
    }
}

fn announces_names(title: &str) -> bool {
    let folded = fold(title);
    let has = |parts: &str| parts.split(' ').any(|part| folded.contains(part));
    let words = title.replace(['.', '/'], "").to_lowercase();
    let mut words = words.split(|c: char| !c.is_alphabetic());
    let is_name = has(NAME_PARTS) || words.any(|word| NAME_WORDS.split(' ').any(|other| other == word));
    // "Importer name" and "Listed name" are name columns, although they contain "port" and "list".
    is_name && (!has(OTHER_NAMES) || has("porter listed"))
}
