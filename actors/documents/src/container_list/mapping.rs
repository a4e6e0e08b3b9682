//! A saved column mapping, for a partner's own headers.

use std::collections::BTreeMap;

use super::ColumnRead;
use super::columns::{Meaning, words};
use crate::table::{Table, shortened};

/// What headers mean, where their names do not say it.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Mapping {
    /// With the line of each entry.
    pub(super) entries: BTreeMap<String, (Meaning, u64)>,
}

/// Why a mapping is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the column mapping cannot be used: {0}")]
pub struct MappingError(String);

/// A header as it is compared.
pub(super) fn key(header: &str) -> String {
    Some(words(header).concat())
        .filter(|key| !key.is_empty())
        .unwrap_or_else(|| header.trim().to_owned())
}

impl Mapping {
    /// Reads a table with the columns `Column` and `Meaning`.
    ///
    /// # Errors
    /// Names the line with an unknown meaning or a repeated column, or that would leave parties or goods unscreened.
    pub fn read(bytes: &[u8]) -> Result<Self, MappingError> {
        let table = Table::read(bytes, &["Column", "Meaning"]).map_err(|error| MappingError(error.to_string()))?;
        let at = ["Column", "Meaning"].map(|name| table.column(name).unwrap_or_default());
        let mut entries = BTreeMap::new();
        for row in table.rows() {
            let [header, meaning] = at.map(|at| row.text(at));
            let refuse = |why: String| Err(MappingError(format!("line {}: {why}", row.line)));
            let Some(meaning) = Meaning::named(meaning) else {
                return refuse(format!(
                    "{:?} is no meaning; use one such as goods, consignee, gross mass (t) or ignore",
                    shortened(meaning)
                ));
            };
            if meaning.column.is_ignored() && Meaning::named(header).is_some_and(|own| own.column.is_screened()) {
                return refuse(format!(
                    "{:?} names parties or goods and cannot be ignored",
                    shortened(header)
                ));
            } else if header.is_empty() || entries.insert(key(header), (meaning, row.line)).is_some() {
                return refuse("name each column once".to_owned());
            }
        }
        match entries.is_empty() {
            true => Err(MappingError("it has no rows".to_owned())),
            false => Ok(Self { entries }),
        }
    }

    /// A mapping that states how these columns were read, to edit and save.
    pub fn template(columns: &[ColumnRead]) -> String {
        let mut seen = std::collections::BTreeSet::new();
        let mut text = "Column,Meaning\n".to_owned();
        for column in columns {
            let repeated = |other: &ColumnRead| other.header == column.header && other.meaning != column.meaning;
            let name = match column.header.is_empty() || columns.iter().any(repeated) {
                true => format!("column {}", column.letter),
                false => column.header.replace('"', "\"\""),
            };
            // A spreadsheet would take it for a formula.
            let guard = if name.starts_with(['=', '+', '-', '@']) {
                "'"
            } else {
                ""
            };
            if seen.insert(key(&name)) {
                text += &format!("\"{guard}{name}\",{}\n", column.meaning);
            }
        }
        text
    }

    /// The entry for a header, or else its own meaning.
    pub(super) fn meaning(&self, header: &str) -> Option<Meaning> {
        let entry = (!self.entries.is_empty()).then(|| self.entries.get(&key(header)));
        entry
            .flatten()
            .map(|(meaning, _)| *meaning)
            .or_else(|| Meaning::named(header))
    }
}
