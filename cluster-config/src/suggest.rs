//! "Did you mean" suggestions for unknown config keys.

use crate::error::Problem;
use crate::origin::Origin;
use crate::schema::FILE;
use crate::table::{Table, join};

/// Builds the error for an unknown key in `table`, suggesting the closest match and listing the valid keys.
///
/// `path` is the table's path, including list indices. `extra_names` are further candidates that are valid in this
/// config layer but are not keys.
pub(crate) fn unknown(table: &'static Table, path: &str, name: &str, origin: &Origin, others: &[&str]) -> Problem {
    let known: Vec<&str> = table.keys.iter().map(|key| key.name).collect();
    let what = if path.is_empty() {
        "unknown table"
    } else {
        "unknown key"
    };
    let meant = elsewhere(name)
        .or_else(|| nearest(name, known.iter().copied().chain(others.iter().copied())).map(|key| join(path, key)));
    let hint = match meant {
        Some(key) => format!("{what}; did you mean {}?", origin.spell(&key)),
        None => format!("{what}."),
    };
    Problem {
        origin: Some(origin.clone()),
        key: join(path, name),
        value: None,
        what: format!("{hint} Valid keys in {}: {}", table.heading(), known.join(", ")),
    }
}

/// Detects a key placed under the wrong header. Returns its path if exactly one table has a key called `name`, ignoring
/// the root table and arrays of tables.
fn elsewhere(name: &str) -> Option<String> {
    let mut paths = FILE
        .all()
        .into_iter()
        .filter(|table| !table.path().is_empty() && !table.heading().starts_with("[["))
        .filter(|table| table.key(name).is_some())
        .map(|table| table.path_of(name));
    paths.next().filter(|_| paths.next().is_none())
}

/// Returns the candidate most similar to `name`, if any is similar enough.
fn nearest<'a>(name: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    const ALIKE: f64 = 0.8;
    candidates
        .map(|candidate| (strsim::jaro_winkler(name, candidate), candidate))
        .filter(|(likeness, _)| *likeness >= ALIKE)
        .max_by(|(a, _), (b, _)| a.total_cmp(b))
        .map(|(_, candidate)| candidate)
}
