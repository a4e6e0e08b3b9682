//! Locates a table's header row by its column names.

use std::collections::BTreeSet;

use csv::StringRecord;
use unicode_normalization::UnicodeNormalization as _;

use super::{TableError, shortened};

/// Number of rows searched for the header, which may follow a title or export metadata.
const HEADER_ROWS: usize = 20;

/// The row that contains the most required column names.
pub(super) struct Header {
    /// The 0-based row index.
    pub(super) row: usize,
    pub(super) line: u64,
    pub(super) names: Vec<String>,
    /// The number of required columns present.
    found: usize,
}

impl Header {
    /// Returns the best header in the leading rows of any candidate (a sheet or separator). Each row is paired with its
    /// line number. The first match wins ties.
    pub(super) fn find<C: Copy>(
        candidates: impl Iterator<Item = (C, impl Iterator<Item = (u64, StringRecord)>)>,
        wanted: &[&str],
    ) -> Option<(C, Self)> {
        let wanted: Vec<String> = wanted.iter().map(|name| folded(name)).collect();
        let mut best: Option<(C, Self)> = None;
        for (candidate, rows) in candidates {
            for (row, (line, record)) in rows.take(HEADER_ROWS).enumerate() {
                let there: BTreeSet<String> = record.iter().map(folded).collect();
                let found = wanted.iter().filter(|name| there.contains(*name)).count();
                if found > best.as_ref().map_or(0, |(_, best)| best.found) {
                    let mut names: Vec<String> = record.iter().map(|name| name.trim().to_owned()).collect();
                    // Ignore an empty trailing column.
                    while names.pop_if(|name| name.is_empty()).is_some() {}
                    best = Some((
                        candidate,
                        Self {
                            row,
                            line,
                            names,
                            found,
                        },
                    ));
                }
            }
        }
        best
    }

    /// Formats the missing required columns for an error message. Returns `None` if all are present.
    pub(super) fn missing(&self, wanted: &[&str]) -> Option<String> {
        let there: BTreeSet<String> = self.names.iter().map(|name| folded(name)).collect();
        let missing = wanted.iter().filter(|name| !there.contains(&folded(name)));
        let missing: Vec<String> = missing.map(|name| format!("{name:?}")).collect();
        (!missing.is_empty()).then(|| missing.join(", "))
    }

    /// Formats the column names for an error message.
    pub(super) fn listed(&self) -> String {
        let names = self.names.iter().map(String::as_str).filter(|name| !name.is_empty());
        let all = Vec::from_iter(names).join(", ");
        let shown: String = all.chars().take(200).collect();
        if shown.len() < all.len() { shown + "..." } else { shown }
    }
}

/// Builds the error for a table with none of the required columns.
pub(super) fn absent(wanted: &[&str], first_line: &str) -> TableError {
    let some: Vec<String> = wanted.iter().take(3).map(|name| format!("{name:?}")).collect();
    TableError::Header {
        wanted: some.join(", ") + if wanted.len() > 3 { " and so on" } else { "" },
        found: shortened(first_line),
    }
}

/// Normalises a column name: ignores case, spaces, underscores and hyphens.
pub(super) fn folded(name: &str) -> String {
    name.nfkc()
        .filter(|c| !c.is_whitespace() && !matches!(c, '_' | '-'))
        .flat_map(char::to_lowercase)
        .collect()
}
