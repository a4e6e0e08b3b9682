//! Saved column mappings for partners that use non-standard headers.

use std::collections::BTreeMap;

use super::ColumnInfo;
use super::basic_headers::is_basic;
use super::columns::ColumnMeaning;
use crate::table::{Locale, Table, excerpt};
use crate::vocabulary::words;

/// Assigns meanings to column headers, overriding automatic recognition.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Mapping {
    /// Maps a normalised header to its meaning and its line in the mapping file.
    pub(super) entries: BTreeMap<String, (ColumnMeaning, u64)>,
    pub(super) locale: Locale,
}

/// The error returned for an invalid mapping.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the column mapping cannot be used: {0}")]
pub struct MappingError(String);

/// Normalises a header for comparison.
pub fn header_key(header: &str) -> String {
    Some(words(header).concat())
        .filter(|key| !key.is_empty())
        .unwrap_or_else(|| header.trim().to_owned())
}

/// Returns false for a basic header that names parties or goods.
pub(super) fn can_be_ignored(header: &str) -> bool {
    !ColumnMeaning::from_header(header).is_some_and(|builtin| builtin.column.is_screened() && is_basic(header))
}

impl Mapping {
    /// Sets the code page and date order in which lists are read.
    #[must_use]
    pub fn with_locale(self, locale: Locale) -> Self {
        Self { locale, ..self }
    }

    /// Returns the name of every meaning that a column can be given.
    pub fn meanings() -> Vec<String> {
        ColumnMeaning::all().map(|meaning| meaning.to_string()).collect()
    }

    /// Reads a table with the columns `Column` and `Meaning`.
    ///
    /// # Errors
    /// Fails, giving the line number, if a meaning is unknown, a column is repeated, or an entry would leave parties or
    /// goods unscreened.
    pub fn read(bytes: &[u8]) -> Result<Self, MappingError> {
        Self::read_in(bytes, Locale::default())
    }

    /// Like [`Self::read`], with the locale of both the mapping and its lists.
    ///
    /// # Errors
    /// Fails like [`Self::read`].
    pub fn read_in(bytes: &[u8], locale: Locale) -> Result<Self, MappingError> {
        let table =
            Table::read_in(bytes, &["Column", "Meaning"], locale).map_err(|error| MappingError(error.to_string()))?;
        let column_indices = ["Column", "Meaning"].map(|name| table.column(name).unwrap_or_default());
        let mut entries = BTreeMap::new();
        for row in table.rows() {
            let [header, meaning] = column_indices.map(|index| row.text(index));
            let reject = |reason: String| Err(MappingError(format!("line {}: {reason}", row.line)));
            let Some(meaning) = ColumnMeaning::from_header(meaning) else {
                return reject(format!(
                    "{:?} is not a known meaning; use one such as goods, consignee, gross mass (t) or ignore",
                    excerpt(meaning)
                ));
            };
            if meaning.column.is_ignored() && !can_be_ignored(header) {
                return reject(format!(
                    "{:?} names parties or goods and cannot be ignored",
                    excerpt(header)
                ));
            } else if header.is_empty() || entries.insert(header_key(header), (meaning, row.line)).is_some() {
                return reject("name each column once".to_owned());
            }
        }
        match entries.is_empty() {
            true => Err(MappingError("it has no rows".to_owned())),
            false => Ok(Self { entries, locale }),
        }
    }

    /// Returns an editable CSV mapping that records how these columns were interpreted.
    pub fn template(columns: &[ColumnInfo]) -> String {
        let names = Vec::from_iter(columns.iter().map(|column| {
            let conflicts_with = |other: &ColumnInfo| other.header == column.header && other.meaning != column.meaning;
            match column.header.is_empty() || columns.iter().any(conflicts_with) {
                true => format!("column {}", column.letter),
                false => column.header.clone(),
            }
        }));
        Self::to_csv(
            names
                .iter()
                .zip(columns)
                .map(|(name, column)| (name.as_str(), column.meaning.as_str())),
        )
    }

    /// Writes a mapping file from pairs of a header and a meaning. The first pair for each header counts.
    pub fn to_csv<'a>(choices: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
        let mut seen = std::collections::BTreeSet::new();
        let mut text = "Column,Meaning\n".to_owned();
        for (name, meaning) in choices {
            let (name, meaning) = (name.replace('"', "\"\""), meaning.replace(['"', ',', '\r', '\n'], " "));
            // Escape names that a spreadsheet would interpret as formulas.
            let escape_prefix = if name.starts_with(['=', '+', '-', '@']) {
                "'"
            } else {
                ""
            };
            if seen.insert(header_key(&name)) {
                text += &format!("\"{escape_prefix}{name}\",{meaning}\n");
            }
        }
        text
    }

    /// Returns a header's mapped meaning, falling back to automatic recognition.
    pub(super) fn meaning(&self, header: &str) -> Option<ColumnMeaning> {
        let entry = (!self.entries.is_empty()).then(|| self.entries.get(&header_key(header)));
        entry
            .flatten()
            .map(|(meaning, _)| *meaning)
            .or_else(|| ColumnMeaning::from_header(header))
    }
}
