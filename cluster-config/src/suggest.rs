//! "Did you mean" suggestions for unknown config keys.

use crate::error::Problem;
use crate::origin::Origin;
use crate::schema::ROOT_TABLE;
use crate::table::{Table, join_path};

/// Builds the error for an unknown key in `table`, suggesting the closest match and listing the valid keys.
///
/// `path` is the table's path, including list indices. `extra_names` are further candidates for the suggestion that are
/// not config keys, such as the environment variables of the CLI.
pub(crate) fn unknown_key(
    table: &'static Table,
    path: &str,
    name: &str,
    origin: &Origin,
    extra_names: &[&str],
) -> Problem {
    let known: Vec<&str> = table.keys.iter().map(|key| key.name).collect();
    let message = if std::ptr::eq(table, &ROOT_TABLE) {
        "unknown table"
    } else {
        "unknown key"
    };
    let suggestion = find_in_other_table(table, name).or_else(|| {
        closest_match(name, known.iter().copied().chain(extra_names.iter().copied())).map(|key| join_path(path, key))
    });
    let hint = match suggestion {
        Some(key) => format!("{message}; did you mean {}?", origin.format_key(&key)),
        None => format!("{message}."),
    };
    Problem {
        origin: Some(origin.clone()),
        key: join_path(path, name),
        value: None,
        what: format!("{hint} Valid keys in {}: {}", table.display_name(), known.join(", ")),
    }
}

/// Detects a key placed under the wrong header. Returns its path if exactly one table has a key called `name`, ignoring
/// the root table and arrays of tables. Only a node's configuration has other tables.
fn find_in_other_table(found_in: &Table, name: &str) -> Option<String> {
    let tables = ROOT_TABLE.with_descendants();
    if !tables.iter().any(|table| std::ptr::eq(*table, found_in)) {
        return None;
    }
    let mut paths = tables
        .into_iter()
        .filter(|table| !table.path().is_empty() && !table.display_name().starts_with("[["))
        .filter(|table| table.key(name).is_some())
        .map(|table| table.path_of(name));
    paths.next().filter(|_| paths.next().is_none())
}

/// Returns the candidate most similar to `name`, if any is similar enough.
fn closest_match<'a>(name: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    const MIN_SIMILARITY: f64 = 0.8;
    candidates
        .map(|candidate| (strsim::jaro_winkler(name, candidate), candidate))
        .filter(|(similarity, _)| *similarity >= MIN_SIMILARITY)
        .max_by(|(a, _), (b, _)| a.total_cmp(b))
        .map(|(_, candidate)| candidate)
}
