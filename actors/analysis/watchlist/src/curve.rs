//! Computes hit rate and recall by threshold, to help a port choose the threshold for a list.

use serde::Serialize;

use crate::error::ListError;
use crate::index::Index;
use crate::list::MAX_FILE_BYTES;
use crate::read::{check_limit, decode};

const THRESHOLDS: [u8; 9] = [50, 55, 60, 65, 70, 75, 80, 90, 100];
/// The maximum number of listed names sampled for each recall measurement.
const MAX_SAMPLE_SIZE: usize = 1_000;

/// The result of [`threshold_curve`] at one threshold. A recall is `None` if its transformation changes no listed name.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[non_exhaustive]
pub struct CurvePoint {
    /// The lowest score that counts as a hit.
    pub threshold: u8,
    /// The number of declared names with a hit, per 1,000.
    pub hits_per_1000: f64,
    /// The share of listed names that are found when wrapped over lines of 35 characters.
    pub recall_wrapped: Option<f64>,
    /// The recall when one letter is missing from the longest word.
    pub recall_misspelt: Option<f64>,
    /// The recall when "Trading" is appended.
    pub recall_extra_word: Option<f64>,
    /// The recall when the name is embedded in a sentence.
    pub recall_in_sentence: Option<f64>,
}

/// Measures the hit rate on `names`, a text file with one declared name per line, and the recall on variants of an
/// evenly spaced sample of the listed names.
///
/// # Errors
/// Fails if the file has no names, is too large, is not text, or has a line that is too long.
pub fn threshold_curve(index: &Index, names: &[u8]) -> Result<Vec<CurvePoint>, ListError> {
    check_limit(names.len(), MAX_FILE_BYTES, "bytes")?;
    let text = decode(names, &mut Vec::new())?;
    let mut best_scores = Vec::new();
    for (name, line) in text
        .lines()
        .zip(1..)
        .filter(|(name, _)| name.contains(char::is_alphanumeric))
    {
        let hits = index.check_name(name, THRESHOLDS[0]).map_err(|error| ListError::Row {
            line,
            problem: error.to_string(),
        })?;
        best_scores.push(hits.first().map_or(0, |hit| hit.score));
    }
    if best_scores.is_empty() {
        return Err(ListError::Empty);
    }
    let (wrapped, misspelt) = (variant_scores(index, wrap), variant_scores(index, misspell));
    let extended = variant_scores(index, |name| format!("{name} Trading"));
    let in_sentence = variant_scores(index, |name| format!("goods held by {name} until further notice"));
    let points = THRESHOLDS.map(|threshold| {
        let hit_rate = |scores: &[u8]| {
            let hits = scores.iter().filter(|score| **score >= threshold).count();
            (!scores.is_empty()).then(|| hits as f64 / scores.len() as f64)
        };
        CurvePoint {
            threshold,
            hits_per_1000: 1_000.0 * hit_rate(&best_scores).unwrap_or_default(),
            recall_wrapped: hit_rate(&wrapped),
            recall_misspelt: hit_rate(&misspelt),
            recall_extra_word: hit_rate(&extended),
            recall_in_sentence: hit_rate(&in_sentence),
        }
    });
    Ok(points.into())
}

/// Returns the score of each sampled entry when queried with its transformed primary name, or 0 for a miss.
fn variant_scores(index: &Index, transform: fn(&str) -> String) -> Vec<u8> {
    let entries = index.lists().iter().flat_map(|list| &list.entries);
    let changed = Vec::from_iter(entries.filter(|entry| {
        entry
            .names
            .first()
            .is_some_and(|name| transform(&name.text) != name.text)
    }));
    let sample = changed.iter().step_by(changed.len().div_ceil(MAX_SAMPLE_SIZE).max(1));
    let scores = sample.map(|entry| {
        let hits = index
            .check_name(&transform(entry.display_name()), THRESHOLDS[0])
            .unwrap_or_default();
        hits.iter()
            .find(|hit| std::ptr::eq(hit.entry, *entry))
            .map_or(0, |hit| hit.score)
    });
    scores.collect()
}

fn wrap(name: &str) -> String {
    let letters = Vec::from_iter(name.chars());
    Vec::from_iter(letters.chunks(35).map(String::from_iter)).join("\n")
}

fn misspell(name: &str) -> String {
    let words = name.split(|c: char| !c.is_alphabetic());
    let longest = words.max_by_key(|word| word.len()).unwrap_or_default();
    let middle = longest.chars().count() / 2;
    let rest = longest.chars().take(middle).chain(longest.chars().skip(middle + 1));
    name.replacen(longest, &String::from_iter(rest), 1)
}
