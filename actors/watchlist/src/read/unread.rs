//! Accounts for the columns and elements that a reader does not use.

use portcullis_documents::unread::{Account, Relevance};
use portcullis_documents::xml::Element;

use super::quoted;
use super::table::{Header, Row, fold};
use crate::error::ListError;

/// Parts of headers that announce names or aliases.
const NAME_PARTS: &str =
    "name alias knownas spelling translit tradingas doingbusiness bezeichnung firma nombre denominat naam nazwa";
/// Whole words that do.
const NAME_WORDS: &str = "aka akas fka dba nom noms nome formerly";
/// Parts of headers that announce the name of something that is not listed.
const OTHER_NAMES: &str =
    "list regime program source file user officer country city street port type strength quality language";
/// The most distinct places that are reported.
const MAX_PLACES: usize = 100;

/// The places of a file that have content and were not read.
#[derive(Default)]
pub(super) struct Unread {
    account: Account<String>,
    places: Vec<String>,
    /// The first column whose header announces names.
    pub(super) names: Option<String>,
    /// The first column of the current table with words in it.
    pub(super) text: Option<String>,
    /// The same in a table without primary names.
    pub(super) instead_of_names: Option<String>,
    /// The first cell that should have a name or an identifier, and has lost its value.
    pub(super) lost_value: Option<ListError>,
}

impl Unread {
    /// Registers content that is not used.
    pub(super) fn note(&mut self, place: String, content: &str) {
        if self.places.len() < MAX_PLACES && !self.places.contains(&place) {
            self.places.push(place.clone());
        }
        if self.places.contains(&place) {
            self.account.register(place, Relevance::of_unknown(content));
        }
    }

    /// Registers the cells of a row that are outside the columns which the reader uses or knows to be irrelevant.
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

    /// Registers the text of the elements that are not `known`, and of each repetition of one that is read only `once`.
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
    // "Importer name" and "Listed name" have "port" and "list" in them.
    is_name && (!has(OTHER_NAMES) || has("porter listed"))
}
