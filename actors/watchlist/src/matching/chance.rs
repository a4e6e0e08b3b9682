//! Detects chance matches, which ordinary names produce against a long list: inexact matches based on one short word or
//! on common words.

use super::name::{Name, Role, Word};
use super::vocabulary::VOCABULARY;
use super::{Comparison, DEFAULT_THRESHOLD, Difference, Kind, legal_forms_conflict};
use crate::list::EntryKind;

/// At this word length, thousands of company names are within one typo of some listed word.
const SHORT_WORD: usize = 7;
/// Unrelated companies often share a whole name of this length.
const ACRONYM: usize = 4;
/// The maximum cost of a pair of words that sound the same.
const SAME_SOUND: u32 = 7;
const ONE_ERROR: u32 = 12;
const LEAST_COST: u8 = 10;

/// Returns the points to deduct from a chance match. Scores from 70 to 100 become 60 to 67, so they all remain hits at
/// a threshold of 60.
pub(super) fn cost(score: u8) -> u8 {
    let above = score.saturating_sub(DEFAULT_THRESHOLD);
    (LEAST_COST + above - above / 4).min(score)
}

/// Returns an explanation if the match is probably due to chance. `embedded` means that the matched words are not
/// delimited from the surrounding text.
pub(super) fn reason(
    query: &Name,
    listed: &Name,
    kind: EntryKind,
    found: &Comparison,
    embedded: bool,
) -> Option<&'static str> {
    let has = |kind| found.differences.iter().any(|one| one.kind == kind);
    let is_respelt = |pair: &Difference| pair.cost > SAME_SOUND;
    let is_rare_pair = |pair: &&Difference| {
        query.select(pair.query).any(Word::is_rare) && listed.select(pair.listed).any(Word::is_rare)
    };
    let rare = || found.main.iter().filter(is_rare_pair);
    let has_extra_word = found.differences.iter().any(|one| {
        matches!(one.kind, Kind::OnlyInQuery | Kind::OnlyInList)
            && (one.query & query.required | one.listed & listed.required) != 0
    });
    if rare().count() > 1 {
        return None;
    }
    let letters = |pair: &Difference| query.letters(pair.query).min(listed.letters(pair.listed));
    let is_common = rare().count() == 0;
    let is_acronym = matches!(&found.main[..], [pair] if letters(pair) <= ACRONYM);
    let is_slight = is_common || is_acronym;
    let is_inexact = rare().any(|pair| !matches!(pair.kind, Kind::Same | Kind::Spacing));
    if is_slight && (has_extra_word || has(Kind::WeakAlias) || embedded && (has(Kind::LegalForms) || has(Kind::Order)))
    {
        return Some("only common words or a few letters match");
    }
    if has_extra_word && (has(Kind::Numbers) || rare().all(is_respelt)) {
        return Some("only one rare word is alike, and the names differ twice");
    }
    if (is_slight || is_inexact) && has_other_form(query, listed) {
        return Some("no rare word is the same, and the legal forms differ");
    }
    let [pair] = found.main[..] else { return None };
    if letters(&pair) > SHORT_WORD && !is_common && pair.cost <= ONE_ERROR {
        return None;
    }
    let is_no_company = matches!(kind, EntryKind::Person | EntryKind::Vessel | EntryKind::Aircraft);
    let adds_form = forms(query).count() > 0 && forms(listed).count() == 0;
    // Matching remaining words support the match, such as the legal forms in "Zarvo LLC" and "OOO Zarko".
    let others = rest(query, pair.query);
    let rest_agrees = !others.is_empty() && others == rest(listed, pair.listed);
    let is_other_word = is_respelt(&pair) || is_slight && pair.kind == Kind::Transliteration;
    let differs = pair.cost > ONE_ERROR
        || is_other_word && !rest_agrees
        || is_slight && adds_form
        || has(Kind::WeakAlias) && found.differences.len() > 1;
    if is_no_company && (adds_form || has_extra_word) {
        return Some("only one word is alike, and the entry is no company");
    }
    differs.then_some("only one word is alike, and the names differ")
}

/// Returns the roles of the words outside the `matched` mask.
fn rest(name: &Name, matched: u32) -> Vec<Role> {
    name.select(!matched).map(|word| word.role).collect()
}

fn forms(name: &Name) -> impl Iterator<Item = &str> {
    name.words
        .iter()
        .filter(|word| word.is_legal_form())
        .map(|word| word.text.as_str())
}

/// Returns whether the names have legal forms of different types, or the query has a country-specific form and the
/// listed forms are all from elsewhere.
fn has_other_form(query: &Name, listed: &Name) -> bool {
    let mut national = forms(query).filter_map(|form| VOCABULARY.national_form(form));
    legal_forms_conflict(query, listed)
        || forms(listed).count() > 0
            && national.any(|law| forms(listed).all(|form| VOCABULARY.national_form(form) != Some(law)))
}
