//! Detects chance matches. On a long list, many ordinary names resemble some entry by coincidence. Such matches are
//! inexact, and rest on one short word or on common words.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;

use super::name::{Name, Role, Word};
use super::vocabulary::VOCABULARY;
use super::{Comparison, DEFAULT_THRESHOLD, Difference, DifferenceKind, legal_forms_conflict};
use crate::list::EntryKind;

/// At this word length, thousands of company names are within one typo of some listed word.
const SHORT_WORD_MAX_LETTERS: usize = 7;
/// Unrelated companies often share a whole name of this length.
const ACRONYM_MAX_LETTERS: usize = 4;
/// The maximum cost (points deducted from the score) of a pair of words that sound the same.
const MAX_HOMOPHONE_COST: u32 = 7;
const SINGLE_TYPO_COST: u32 = 12;
const MIN_CHANCE_COST: u8 = 10;

/// Returns the points to deduct from a chance match. Scores from 70 to 100 become 60 to 67, so they all remain hits at
/// a threshold of 60.
pub(super) fn cost(score: u8) -> u8 {
    let points_above_threshold = score.saturating_sub(DEFAULT_THRESHOLD);
    (MIN_CHANCE_COST + points_above_threshold - points_above_threshold / 4).min(score)
}

/// Returns an explanation if the match is probably due to chance. `embedded` means that the matched words are not
/// delimited from the surrounding text.
pub(super) fn reason(
    query: &Name,
    listed: &Name,
    kind: EntryKind,
    comparison: &Comparison,
    embedded: bool,
) -> Option<Detail> {
    let has_difference = |kind| comparison.differences.iter().any(|difference| difference.kind == kind);
    let sounds_different = |pair: &Difference| pair.cost > MAX_HOMOPHONE_COST;
    let is_rare_pair = |pair: &&Difference| {
        query.words_in(pair.query_mask).any(Word::is_rare) && listed.words_in(pair.listed_mask).any(Word::is_rare)
    };
    let rare_pairs = || comparison.required_pairs.iter().filter(is_rare_pair);
    let has_extra_word = comparison.differences.iter().any(|difference| {
        matches!(
            difference.kind,
            DifferenceKind::OnlyInQuery | DifferenceKind::OnlyInList
        ) && (difference.query_mask & query.required_mask | difference.listed_mask & listed.required_mask) != 0
    });
    if rare_pairs().count() > 1 {
        return None;
    }
    let min_letter_count = |pair: &Difference| {
        query
            .letter_count(pair.query_mask)
            .min(listed.letter_count(pair.listed_mask))
    };
    let only_common_words = rare_pairs().count() == 0;
    let is_acronym = matches!(&comparison.required_pairs[..], [pair] if min_letter_count(pair) <= ACRONYM_MAX_LETTERS);
    let is_weak_evidence = only_common_words || is_acronym;
    let is_inexact = rare_pairs().any(|pair| !matches!(pair.kind, DifferenceKind::Same | DifferenceKind::Spacing));
    if is_weak_evidence
        && (has_extra_word
            || has_difference(DifferenceKind::WeakAlias)
            || embedded && (has_difference(DifferenceKind::LegalForms) || has_difference(DifferenceKind::WordOrder)))
    {
        return Some(detail!("match-chance-common-words"));
    }
    if has_extra_word && (has_difference(DifferenceKind::Numbers) || rare_pairs().all(sounds_different)) {
        return Some(detail!("match-chance-two-differences"));
    }
    if (is_weak_evidence || is_inexact) && legal_forms_differ(query, listed) {
        return Some(detail!("match-chance-legal-forms"));
    }
    let [pair] = comparison.required_pairs[..] else {
        return None;
    };
    if min_letter_count(&pair) > SHORT_WORD_MAX_LETTERS && !only_common_words && pair.cost <= SINGLE_TYPO_COST {
        return None;
    }
    let is_non_company = matches!(kind, EntryKind::Person | EntryKind::Vessel | EntryKind::Aircraft);
    let adds_legal_form = legal_forms(query).count() > 0 && legal_forms(listed).count() == 0;
    // The match is more credible if the remaining words have the same roles in both names. For example, "Zarvo LLC" and
    // "OOO Zarko" each have just a legal form left.
    let other_roles = remaining_roles(query, pair.query_mask);
    let other_roles_match = !other_roles.is_empty() && other_roles == remaining_roles(listed, pair.listed_mask);
    let is_different_word = sounds_different(&pair) || is_weak_evidence && pair.kind == DifferenceKind::Transliteration;
    let differs = pair.cost > SINGLE_TYPO_COST
        || is_different_word && !other_roles_match
        || is_weak_evidence && adds_legal_form
        || has_difference(DifferenceKind::WeakAlias) && comparison.differences.len() > 1;
    if is_non_company && (adds_legal_form || has_extra_word) {
        return Some(detail!("match-chance-no-company"));
    }
    differs.then(|| detail!("match-chance-one-word"))
}

/// Returns whether the names share only words that any address may have, as in "Third Floor".
pub(super) fn shares_only_address_words(query: &Name, listed: &Name, comparison: &Comparison) -> bool {
    let both_are_companies = [query, listed].iter().all(|name| legal_forms(name).count() > 0);
    !both_are_companies && paired_words(listed, comparison).all(Word::is_address_word)
}

/// Returns whether only its number identifies the listed name, as in "Department 154", and the query lacks that number.
pub(super) fn lacks_identifying_number(query: &Name, listed: &Name, comparison: &Comparison) -> bool {
    let listed_numbers = listed.role_mask(|role| role == Role::Number);
    let is_ordinary = |word: &Word| word.is_address_word() || !word.is_rare();
    comparison.differences.iter().any(|difference| {
        let has_other_number = difference.query_mask != 0 && listed_numbers != 0;
        difference.kind == DifferenceKind::Numbers
            && difference.listed_mask == listed_numbers
            && (shares_only_address_words(query, listed, comparison)
                || has_other_number && paired_words(listed, comparison).all(is_ordinary))
    })
}

fn paired_words<'n>(listed: &'n Name, comparison: &Comparison) -> impl Iterator<Item = &'n Word> {
    let pairs = comparison.required_pairs.iter();
    listed.words_in(pairs.fold(0, |mask, pair| mask | pair.listed_mask))
}

/// Returns the roles of the words outside the `matched` mask.
fn remaining_roles(name: &Name, matched: u32) -> Vec<Role> {
    name.words_in(!matched).map(|word| word.role).collect()
}

fn legal_forms(name: &Name) -> impl Iterator<Item = &str> {
    name.words
        .iter()
        .filter(|word| word.is_legal_form())
        .map(|word| word.text.as_str())
}

/// Returns whether the names have legal forms of different types, or the query has a country-specific form and the
/// listed forms are all from elsewhere.
fn legal_forms_differ(query: &Name, listed: &Name) -> bool {
    let mut jurisdictions = legal_forms(query).filter_map(|form| VOCABULARY.jurisdiction_of(form));
    legal_forms_conflict(query, listed)
        || legal_forms(listed).count() > 0
            && jurisdictions.any(|jurisdiction| {
                legal_forms(listed).all(|form| VOCABULARY.jurisdiction_of(form) != Some(jurisdiction))
            })
}
