//! Locates a table's header row by its column names.

use std::collections::BTreeSet;

use unicode_normalization::UnicodeNormalization as _;

use super::{Sheet, TableError, excerpt};

/// Number of rows searched for the header, which may follow a title or export metadata.
const HEADER_SEARCH_ROWS: usize = 20;

/// The row that contains the most required column names.
pub(super) struct Header {
    /// The 0-based row index.
    pub(super) row: usize,
    pub(super) line: u64,
    pub(super) names: Vec<String>,
    /// The number of required columns present.
    pub(super) match_count: usize,
}

impl Header {
    /// Finds the row with the most `required` names among a sheet's leading rows. The first match wins ties.
    pub(super) fn find(sheet: &Sheet, required: &[&str]) -> Option<Self> {
        let required: Vec<String> = required.iter().map(|name| normalize_name(name)).collect();
        let match_counts = sheet.rows.iter().take(HEADER_SEARCH_ROWS).map(|(_, record)| {
            let present: BTreeSet<String> = record.iter().map(normalize_name).collect();
            required.iter().filter(|name| present.contains(*name)).count()
        });
        let (row, match_count) = match_counts.enumerate().rev().max_by_key(|(_, count)| *count)?;
        let (line, record) = &sheet.rows[row];
        let mut names: Vec<String> = record.iter().map(|name| name.trim().to_owned()).collect();
        // Ignore an empty trailing column.
        while names.pop_if(|name| name.is_empty()).is_some() {}
        (match_count > 0).then_some(Self {
            row,
            line: *line,
            names,
            match_count,
        })
    }

    /// Formats the missing required columns for an error message. Returns `None` if all are present.
    pub(super) fn describe_missing_columns(&self, required: &[&str]) -> Option<String> {
        let present: BTreeSet<String> = self.names.iter().map(|name| normalize_name(name)).collect();
        let missing = required.iter().filter(|name| !present.contains(&normalize_name(name)));
        let missing: Vec<String> = missing.map(|name| format!("{name:?}")).collect();
        (!missing.is_empty()).then(|| missing.join(", "))
    }

    /// Formats the column names for an error message.
    pub(super) fn display_names(&self) -> String {
        let names = self.names.iter().map(String::as_str).filter(|name| !name.is_empty());
        let all = Vec::from_iter(names).join(", ");
        let shown: String = all.chars().take(200).collect();
        if shown.len() < all.len() { shown + "..." } else { shown }
    }
}

/// Builds the error for a table with none of the required columns.
pub(super) fn not_found_error(required: &[&str], first_line: &str) -> TableError {
    let examples: Vec<String> = required.iter().take(3).map(|name| format!("{name:?}")).collect();
    TableError::Header {
        wanted: examples.join(", ") + if required.len() > 3 { " and so on" } else { "" },
        found: excerpt(first_line),
    }
}

/// Normalises a column name: ignores case, spaces, underscores and hyphens.
pub(super) fn normalize_name(name: &str) -> String {
    name.nfkc()
        .filter(|c| !c.is_whitespace() && !matches!(c, '_' | '-'))
        .flat_map(char::to_lowercase)
        .collect()
}
