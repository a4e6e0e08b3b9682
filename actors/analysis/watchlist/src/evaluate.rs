//! Measures the matcher on labelled pairs of names.

use serde::Serialize;

use crate::error::ListError;
use crate::list::{EntryKind, MAX_FILE_BYTES};
use crate::matching::{MATCHER_VERSION, compare_names};
use crate::read::table::Table;
use crate::read::{check_limit, decode, quoted};

const QUERY_HEADERS: &[&str] = &["name1", "query"];
const LISTED_HEADERS: &[&str] = &["name2", "listed"];
const LABEL_HEADERS: &[&str] = &["ismatch", "match", "label"];
const KIND_HEADERS: &[&str] = &["schema", "kind", "type"];

/// The result of [`evaluate_pairs`]. A ratio is 0 if its denominator is 0.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct PairsReport {
    /// The number of pairs.
    pub pairs: usize,
    /// Matching pairs that were hits.
    pub true_positives: usize,
    /// Non-matching pairs that were hits.
    pub false_positives: usize,
    /// Matching pairs that were missed.
    pub false_negatives: usize,
    /// Non-matching pairs that were not hits.
    pub true_negatives: usize,
    /// The share of hits that are matching pairs.
    pub precision: f64,
    /// The share of matching pairs that were hits.
    pub recall: f64,
    /// The harmonic mean of precision and recall.
    pub f1: f64,
    /// The lowest score that counted as a hit.
    pub threshold: u8,
    /// The [`MATCHER_VERSION`].
    pub matcher_version: u32,
}

/// Scores a CSV file with the columns `name1` (the query), `name2` (the listed name), `is_match` and, optionally, `schema`
/// (the kind of the listed entry).
///
/// # Errors
/// Fails if the file is empty or truncated, lacks a column, or has a label other than true/false, yes/no or 1/0.
pub fn evaluate_pairs(bytes: &[u8], threshold: u8) -> Result<PairsReport, ListError> {
    check_limit(bytes.len(), MAX_FILE_BYTES, "bytes")?;
    let text = decode(bytes, &mut Vec::new())?;
    if text.trim().is_empty() {
        return Err(ListError::Empty);
    }
    let no_header = || ListError::Row {
        line: 1,
        problem: "a pairs file needs a header with the columns name1, name2 and is_match".to_owned(),
    };
    let is_known_header = |name: &str| {
        [QUERY_HEADERS, LISTED_HEADERS, LABEL_HEADERS]
            .iter()
            .any(|names| names.contains(&name))
    };
    let table = Table::find(&text, is_known_header).ok_or_else(no_header)?;
    let [Some(query), Some(listed), Some(label), kind] =
        [QUERY_HEADERS, LISTED_HEADERS, LABEL_HEADERS, KIND_HEADERS].map(|names| table.header.position(names))
    else {
        return Err(no_header());
    };
    let mut confusion_matrix = [[0_usize; 2]; 2];
    for row in table.full_width_rows() {
        let row = row?;
        let expected = match row.get(label).to_lowercase().as_str() {
            "true" | "yes" | "1" => true,
            "false" | "no" | "0" => false,
            other => return Err(row.error(format!("is_match is {}; write true or false", quoted(other)))),
        };
        let kind = EntryKind::from_label(row.get(kind)).unwrap_or(EntryKind::Party);
        let hit = compare_names(row.get(query), row.get(listed), kind).is_some_and(|found| found.score >= threshold);
        confusion_matrix[usize::from(expected)][usize::from(hit)] += 1;
    }
    let [[true_negatives, false_positives], [false_negatives, true_positives]] = confusion_matrix;
    let pairs = confusion_matrix.as_flattened().iter().sum();
    if pairs == 0 {
        return Err(ListError::Empty);
    }
    let ratio = |part: usize, rest: usize| part as f64 / (part + rest).max(1) as f64;
    Ok(PairsReport {
        pairs,
        true_positives,
        false_positives,
        false_negatives,
        true_negatives,
        precision: ratio(true_positives, false_positives),
        recall: ratio(true_positives, false_negatives),
        f1: ratio(2 * true_positives, false_positives + false_negatives),
        threshold,
        matcher_version: MATCHER_VERSION,
    })
}
