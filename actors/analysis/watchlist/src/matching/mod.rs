//! Compares two names word by word.
//!
//! Words are paired greedily, best pairs first. The score starts at 100, and each difference has a cost in points. Sets
//! of words are `u32` bit masks. The required words of a name are its distinctive and generic words, as opposed to
//! legal forms, particles and numbers. A generic word is a business or geographic term such as "trading". A rare word
//! is a distinctive word that is not an everyday word.
//!
//! The index relies on two invariants of every match. First, all required words of at least one name are paired, unless
//! two rare words match. Second, at least one pair of required words matches by something other than an initial or
//! abbreviation. The index also relies on [`bound`], which must be updated whenever a cost is lowered.

pub(crate) mod bound;
mod chance;
pub(crate) mod name;
pub(crate) mod query;
mod scripts;
pub(crate) mod spelling;
pub(crate) mod vessel;
mod vocabulary;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use serde::Serialize;

use self::name::{MIN_PATTERN_LETTERS, Name, Role, Span, Word};
use self::query::{Corroboration, Query};
use self::spelling::WordSignature;
use crate::list::{EntryKind, MAX_NAME_CHARS};

/// The version of the scoring rules, incremented by any change that can alter a score. Record it with every hit.
pub const MATCHER_VERSION: u32 = 5;
/// The lowest score that counts as a hit by default.
pub const DEFAULT_THRESHOLD: u8 = 70;
/// The maximum score of a name embedded in a longer text without delimiters.
pub const MAX_SCORE_IN_TEXT: u8 = 100 - query::EMBEDDED_COST;

/// The cost of listed words that are missing because the query was truncated to a field width.
const TRUNCATION_COST: u32 = 10;
const WEAK_ALIAS_COST: u32 = 20;
/// The minimum cost of the unpaired words when two names share two rare words. Such a match stays below the default
/// threshold, because the two words may be a place, such as "Buenos Aires".
const OTHER_WORDS_MIN_COST: u32 = 32;
/// Shorter words are often syllables or initials, which unrelated names share.
const MIN_RARE_LETTERS: usize = 4;

/// The similarity of two names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NameMatch {
    /// The score from 1 to 100, where 100 means equal after normalisation. It is not a probability.
    pub score: u8,
    /// A description of each difference and its cost in points.
    pub reason: String,
    /// The typed form of `reason`.
    #[serde(skip)]
    pub facts: Detail,
}

/// Compares a name, or a longer text that may contain one, with a listed name of the given kind.
///
/// Returns `None` if the names are unrelated, or if one is longer than [`MAX_NAME_CHARS`].
pub fn compare_names(query: &str, listed: &str, kind: EntryKind) -> Option<NameMatch> {
    if query.chars().count().max(listed.chars().count()) > MAX_NAME_CHARS {
        return None;
    }
    Query::parse(query).best_match(&Name::parse(listed), kind, false, 1, &|| Corroboration::None)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DifferenceKind {
    Same,
    Spacing,
    Transliteration,
    Spelling,
    Shortened,
    Abbreviated,
    Truncated,
    Acronym,
    OnlyInQuery,
    OnlyInList,
    /// The names share two rare words, but other required words are unpaired.
    OtherWords,
    Numbers,
    LegalForms,
    WordOrder,
    /// The match is inexact and rests on few distinctive letters.
    WeakEvidence,
    WeakAlias,
}

/// A relation between words of the query and words of the listed name, with its cost in points.
#[derive(Debug, Clone, Copy)]
struct Difference {
    kind: DifferenceKind,
    query_mask: u32,
    listed_mask: u32,
    cost: u32,
}

struct Comparison {
    score: u8,
    required_pairs: Vec<Difference>,
    differences: Vec<Difference>,
}

/// Returns whether to apply the matching rules for personal names.
fn is_personal(kind: EntryKind, query_is_business: bool, listed_is_business: bool) -> bool {
    match kind {
        EntryKind::Person => !query_is_business || listed_is_business,
        EntryKind::Party => !query_is_business && !listed_is_business,
        _ => false,
    }
}

fn compare(query: &Name, listed: &Name, kind: EntryKind, is_weak_alias: bool) -> Option<Comparison> {
    let personal = is_personal(kind, query.business_mask() != 0, listed.business_mask() != 0);
    let pairs = pair_words(query, listed, personal);
    let (paired_query, paired_listed) = pairs
        .iter()
        .fold((0, 0), |(a, b), pair| (a | pair.query_mask, b | pair.listed_mask));
    let is_required =
        |pair: &&Difference| pair.query_mask & query.required_mask != 0 && pair.listed_mask & listed.required_mask != 0;
    let required_pairs = Vec::from_iter(pairs.iter().filter(is_required).copied());
    let truncated_tail = truncated_words(query, listed, paired_query, paired_listed);
    let (paired_query, paired_listed) = truncated_tail.map_or((paired_query, paired_listed), |tail_mask| {
        (paired_query | query.last_word_mask(), paired_listed | tail_mask)
    });
    let (unpaired_query, unpaired_listed) = (
        query.required_mask & !paired_query,
        listed.required_mask & !paired_listed,
    );
    let both_have_unpaired = unpaired_query != 0 && unpaired_listed != 0;
    let has_rare_words = || may_be_company(kind) && share_two_rare_words(query, listed, &required_pairs);
    let only_short_forms = (required_pairs.iter())
        .all(|pair| matches!(pair.kind, DifferenceKind::Shortened | DifferenceKind::Abbreviated));
    if only_short_forms || both_have_unpaired && !has_rare_words() {
        return None;
    }

    let mut differences = pairs;
    differences.retain(|pair| pair.kind != DifferenceKind::Same);
    if truncated_tail.is_some() {
        differences.retain(|pair| {
            pair.query_mask != query.last_word_mask() || !last_word_is_prefix(query, listed, pair.listed_mask)
        });
    }
    let mut add = |kind, query, listed, cost| {
        differences.push(Difference {
            kind,
            query_mask: query,
            listed_mask: listed,
            cost,
        })
    };
    if let Some(tail_mask) = truncated_tail {
        add(DifferenceKind::Truncated, 0, tail_mask, TRUNCATION_COST);
    }
    let extra = query.words_in(unpaired_query).chain(listed.words_in(unpaired_listed));
    let extra_cost: u32 = extra
        .map(|word| extra_word_cost(word.role, personal, required_pairs.len()))
        .sum();
    let other_words_cost =
        OTHER_WORDS_MIN_COST + 2 * (unpaired_query.count_ones() + unpaired_listed.count_ones()).saturating_sub(2);
    if both_have_unpaired || other_words_cost < extra_cost && has_rare_words() {
        add(
            DifferenceKind::OtherWords,
            unpaired_query,
            unpaired_listed,
            other_words_cost,
        );
    } else if unpaired_query != 0 {
        add(DifferenceKind::OnlyInQuery, unpaired_query, 0, extra_cost);
    } else if unpaired_listed != 0 {
        add(DifferenceKind::OnlyInList, 0, unpaired_listed, extra_cost);
    }
    let unpaired = |predicate: fn(Role) -> bool| {
        [(query, paired_query), (listed, paired_listed)].map(|(name, paired)| name.role_mask(predicate) & !paired)
    };
    let numbers = unpaired(|role| role == Role::Number);
    match numbers {
        [0, 0] => {}
        [a, b] => add(DifferenceKind::Numbers, a, b, if a == 0 || b == 0 { 14 } else { 20 }),
    }
    match unpaired(|role| matches!(role, Role::LegalForm(_))) {
        [0, 0] => {}
        [a, b] => add(
            DifferenceKind::LegalForms,
            a,
            b,
            if a != 0 && b != 0 && legal_forms_conflict(query, listed) {
                15
            } else {
                2
            },
        ),
    }
    match unpaired(|role| role == Role::Particle) {
        [0, 0] => {}
        [a, 0] => add(DifferenceKind::OnlyInQuery, a, 0, 1),
        [0, b] => add(DifferenceKind::OnlyInList, 0, b, 1),
        [a, b] => add(DifferenceKind::Spelling, a, b, 2),
    }
    if !required_pairs.is_sorted_by_key(|pair| pair.listed_mask) {
        add(DifferenceKind::WordOrder, 0, 0, if personal { 1 } else { 5 });
    }
    let inexact = extra_cost > 0
        || truncated_tail.is_some()
        || numbers != [0, 0]
        || required_pairs
            .iter()
            .any(|pair| !matches!(pair.kind, DifferenceKind::Same | DifferenceKind::Spacing));
    let cost = weak_evidence_cost(
        shared_letters(query, listed, &required_pairs),
        extra_cost > 0 || truncated_tail.is_some(),
    );
    if inexact && cost > 0 {
        add(DifferenceKind::WeakEvidence, 0, 0, cost);
    }
    if is_weak_alias {
        add(DifferenceKind::WeakAlias, 0, 0, WEAK_ALIAS_COST);
    }
    let total_cost: u32 = differences.iter().map(|difference| difference.cost).sum();
    let score = u8::try_from(100_u32.saturating_sub(total_cost))
        .ok()
        .filter(|score| *score > 0)?;
    Some(Comparison {
        score,
        required_pairs,
        differences,
    })
}

/// Two shared rare words can identify a company but not a person, since unrelated people often share two given names.
fn may_be_company(kind: EntryKind) -> bool {
    matches!(kind, EntryKind::Organisation | EntryKind::Party)
}

/// Returns whether the query contains two rare listed words unabbreviated. The first of these words must come before
/// any punctuation in the query, because the text after punctuation may be an address.
fn share_two_rare_words(query: &Name, listed: &Name, pairs: &[Difference]) -> bool {
    let is_rare = |word: &&Word| word.text.len() >= MIN_RARE_LETTERS && word.is_rare();
    let rare_pairs = pairs.iter().filter(|pair| {
        !matches!(
            pair.kind,
            DifferenceKind::Shortened | DifferenceKind::Abbreviated | DifferenceKind::Acronym
        ) && query.words_in(pair.query_mask).any(|word| is_rare(&word))
    });
    let (paired_query, paired_listed) =
        rare_pairs.fold((0_u32, 0), |(a, b), pair| (a | pair.query_mask, b | pair.listed_mask));
    let mut leading = query.words.iter().skip(1).take(paired_query.trailing_zeros() as usize);
    listed.words_in(paired_listed).filter(is_rare).count() >= 2 && !leading.any(|word| word.after_break)
}

/// If the query looks like the listed name truncated to a field width, returns the mask of the listed words that were
/// cut off.
fn truncated_words(query: &Name, listed: &Name, paired_query: u32, paired_listed: u32) -> Option<u32> {
    if !query.may_be_truncated || query.required_mask & !paired_query & !query.last_word_mask() != 0 {
        return None;
    }
    let tail = name::range_mask((u32::BITS - paired_listed.leading_zeros()) as usize, listed.words.len());
    let listed_continues_query = match paired_query & query.last_word_mask() {
        0 => last_word_is_prefix(query, listed, tail),
        paired => paired & query.required_mask != 0,
    };
    let has_unpaired_required = tail & listed.required_mask != 0 || query.required_mask & !paired_query != 0;
    (listed_continues_query && has_unpaired_required).then_some(tail)
}

/// Returns whether the last word of the query is a prefix of any listed word in `mask`.
fn last_word_is_prefix(query: &Name, listed: &Name, mask: u32) -> bool {
    let mut last = query.words_in(query.last_word_mask());
    last.any(|last| {
        listed
            .words_in(mask)
            .any(|word| word.original().starts_with(last.original()))
    })
}

fn legal_forms_conflict(query: &Name, listed: &Name) -> bool {
    let [a, b] = [query, listed].map(|name| {
        name.words.iter().fold(0_u32, |groups, word| match word.role {
            Role::LegalForm(group @ 1..) => groups | 1 << group,
            _ => groups,
        })
    });
    a != 0 && b != 0 && a & b == 0
}

/// Returns the cost of a word that only one name has. People often omit middle names, whereas an extra word in a
/// company name usually indicates a different company.
fn extra_word_cost(role: Role, personal: bool, pairs: usize) -> u32 {
    match (personal, role, pairs) {
        (true, _, 2..) => 7,
        (false, Role::Generic, _) => 12,
        (false, _, 3..) => 18,
        (false, _, 2) => 24,
        _ => 40,
    }
}

/// Counts the distinctive letters that two names share. A generic word counts as one letter, and an abbreviation as at
/// most two.
fn shared_letters(query: &Name, listed: &Name, pairs: &[Difference]) -> usize {
    let shared = pairs.iter().map(|pair| {
        let letters = query.weight(pair.query_mask).min(listed.weight(pair.listed_mask));
        match (pair.kind, letters) {
            (DifferenceKind::Abbreviated, 5..) => 2,
            (DifferenceKind::Abbreviated, _) => 1,
            _ => letters,
        }
    });
    shared.sum()
}

/// Returns the additional cost of an inexact match that is based on few distinctive letters.
fn weak_evidence_cost(letters: usize, has_extra_words: bool) -> u32 {
    match (letters, has_extra_words) {
        (0..=3, _) => 28,
        (4, _) | (5..=6, true) => 22,
        (5..=6, false) => 16,
        (7, _) => 6,
        _ => 0,
    }
}

/// Pairs words greedily, cheapest first, and returns the pairs in query order.
fn pair_words(query: &Name, listed: &Name, personal: bool) -> Vec<Difference> {
    let mut candidates = Vec::new();
    let mut add = |query, listed, relation: Option<(DifferenceKind, u32)>| {
        candidates.extend(relation.map(|(kind, cost)| Difference {
            kind,
            query_mask: query,
            listed_mask: listed,
            cost,
        }));
    };
    for a in &query.spans {
        for b in &listed.spans {
            add(a.word_mask, b.word_mask, match_spans(a, b, personal));
        }
    }
    for (i, a) in query.words.iter().enumerate() {
        for (j, b) in listed.words.iter().enumerate() {
            add(1 << i, 1 << j, match_words(a, b, personal));
        }
    }
    // Particles and legal forms pair only if equal; `compare` assigns a cost to the unpaired ones.
    candidates.retain(|pair| {
        let required = [
            pair.query_mask & query.required_mask != 0,
            pair.listed_mask & listed.required_mask != 0,
        ];
        pair.cost <= 2 || required == [true, true]
    });
    candidates.sort_by_key(|pair| {
        (
            pair.cost,
            pair.query_mask.count_ones(),
            pair.query_mask,
            pair.listed_mask,
        )
    });
    let (mut paired_query, mut paired_listed) = (0, 0);
    candidates.retain(|pair| {
        let both_unpaired = pair.query_mask & paired_query == 0 && pair.listed_mask & paired_listed == 0;
        if both_unpaired {
            paired_query |= pair.query_mask;
            paired_listed |= pair.listed_mask;
        }
        both_unpaired
    });
    candidates.sort_by_key(|pair| pair.query_mask);
    candidates
}

#[inline]
fn match_spans(a: &Span, b: &Span, personal: bool) -> Option<(DifferenceKind, u32)> {
    let same_consonants =
        a.unvowelled != b.unvowelled && a.consonant_hash.is_some() && a.consonant_hash == b.consonant_hash;
    if a.vowel_pattern_hash != b.vowel_pattern_hash && !same_consonants {
        return None;
    }
    let is_single_word = [a, b].map(|span| span.word_mask.is_power_of_two());
    let letters = a.letter_count.min(b.letter_count);
    if a.acronym || b.acronym {
        return (a.text_hash == b.text_hash && is_single_word.contains(&true))
            .then_some((DifferenceKind::Acronym, if personal { 14 } else { 20 }));
    }
    // 1 if a span consists of several words joined together, otherwise 0.
    let joined = u32::from(is_single_word != [true, true]);
    if a.text_hash == b.text_hash {
        Some(if joined == 0 {
            (DifferenceKind::Same, 0)
        } else {
            (DifferenceKind::Spacing, 2)
        })
    } else if !is_single_word.contains(&true) || letters < 2 {
        None
    } else if a.sound_hash == b.sound_hash {
        Some((DifferenceKind::Transliteration, 5 + 2 * joined))
    } else if same_consonants {
        let plausible = joined == 0 || personal && a.letter_count.max(b.letter_count) >= 9;
        plausible.then_some((DifferenceKind::Transliteration, 10 + 3 * joined))
    } else {
        // Only the vowels differ. Joined words need twice as many letters, because short ones would match by chance.
        (personal && letters >= MIN_PATTERN_LETTERS << joined)
            .then_some((DifferenceKind::Transliteration, 11 + 2 * joined))
    }
}

/// Returns the maximum edit distance at which words with these lengths and first letters can match.
pub(crate) fn max_edits(a: WordSignature, b: WordSignature, personal: bool) -> Option<u32> {
    let length_difference = u32::from(a.length.abs_diff(b.length));
    let letters = usize::from(a.length.min(b.length));
    (length_difference..=a.edit_tolerance(b)).rfind(|edits| misspelling_cost(*edits, letters, personal).is_some())
}

fn misspelling_cost(edits: u32, letters: usize, personal: bool) -> Option<u32> {
    match (edits, letters, personal) {
        (1, 5.., _) => Some(12),
        (1, 4, _) => Some(18),
        (1, 3, true) => Some(26),
        (2, 8.., true) | (2, 10.., false) => Some(22),
        (2, _, true) => Some(28),
        _ => None,
    }
}

fn match_words(a: &Word, b: &Word, personal: bool) -> Option<(DifferenceKind, u32)> {
    if a.role == Role::Number || b.role == Role::Number {
        return None;
    }
    let letters = a.text.len().min(b.text.len());
    let edits = spelling::edit_distance((&a.text, a.signature), (&b.text, b.signature));
    let misspelt = edits.and_then(|edits| misspelling_cost(edits, letters, personal));
    let shortened = (a.is_shortened_form_of(b) || b.is_shortened_form_of(a)).then_some(match (letters, personal) {
        (3.., _) => 10,
        (_, true) => 16,
        (_, false) => 22,
    });
    // Lists spell names out in full, so only the query word can be an abbreviation.
    let is_abbreviated = a.abbreviates(b) && !(personal && b.is_rare());
    let abbreviated = is_abbreviated.then(|| if b.is_rare() { 12 } else { 8 });
    // An abbreviation that omits vowels can also match as a typo. Charge the lower abbreviation cost in that case.
    let abbreviation_cost = abbreviated.filter(|_| edits == Some(2) || b.role == Role::Generic);
    misspelt
        .map(|cost| (DifferenceKind::Spelling, abbreviation_cost.unwrap_or(cost)))
        .or(shortened.map(|cost| (DifferenceKind::Shortened, cost)))
        .or(abbreviated.map(|cost| (DifferenceKind::Abbreviated, cost)))
}

impl Comparison {
    /// Explains the score. Words are quoted in normalised form, with query words before listed words.
    fn reasons(&self, query: &Name, listed: &Name) -> Vec<Detail> {
        if self.differences.is_empty() {
            return vec![detail!("match-same-name")];
        }
        let words = |name: &Name, set| match set {
            0 => detail!("match-no-words"),
            _ => {
                let words = Vec::from_iter(name.words_in(set).map(|word| word.text.as_str())).join(" ");
                detail!("match-words", words)
            }
        };
        let parts = self.differences.iter().map(|difference| {
            let declared = words(query, difference.query_mask);
            let listed = words(listed, difference.listed_mask);
            let reason = match difference.kind {
                DifferenceKind::Same | DifferenceKind::Spacing => detail!("match-spacing", declared, listed),
                DifferenceKind::Transliteration => detail!("match-transliteration", declared, listed),
                DifferenceKind::Spelling => detail!("match-spelling", declared, listed),
                DifferenceKind::Shortened | DifferenceKind::Abbreviated => {
                    detail!("match-abbreviation", declared, listed)
                }
                DifferenceKind::Truncated => detail!("match-truncated"),
                DifferenceKind::Acronym => detail!("match-acronym", declared, listed),
                DifferenceKind::OnlyInQuery => detail!("match-only-declared", declared),
                DifferenceKind::OnlyInList => detail!("match-only-listed", listed),
                DifferenceKind::OtherWords => detail!("match-other-words", declared, listed),
                DifferenceKind::Numbers => detail!("match-numbers", declared, listed),
                DifferenceKind::LegalForms => detail!("match-legal-forms", declared, listed),
                DifferenceKind::WordOrder => detail!("match-word-order"),
                DifferenceKind::WeakEvidence => detail!("match-weak-evidence"),
                DifferenceKind::WeakAlias => detail!("match-weak-alias"),
            };
            detail!("match-deduction", reason, points = difference.cost)
        });
        parts.collect()
    }
}
