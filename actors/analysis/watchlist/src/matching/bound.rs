//! Computes an upper bound on a match score from the words that may be paired, so that the index can skip most full
//! comparisons.
//!
//! A score starts at 100, and each difference between the names has a *cost* in points. Sets of words within a name are
//! `u32` bit masks. A *required* word is any word other than a legal form, particle or number. A *passage* is a run of
//! consecutive words from the query.

use super::name::{Name, Role};
use super::query::{EMBEDDED_COST, MIN_EMBEDDED_LETTERS, Passage};
use super::{
    OTHER_WORDS_MIN_COST, TRUNCATION_COST, WEAK_ALIAS_COST, extra_word_cost, is_personal, may_be_company,
    weak_evidence_cost,
};
use crate::list::EntryKind;

/// The properties of a listed name that are needed to compute the bound.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NameSummary {
    required_mask: u32,
    distinctive_mask: u32,
    /// The first letters of the first eight words. Later words are assumed to match any initial.
    initials: [u8; 8],
    kind: EntryKind,
    has_business_words: bool,
    is_weak_alias: bool,
}

impl NameSummary {
    pub(crate) fn new(name: &Name, kind: EntryKind, is_weak_alias: bool) -> Self {
        Self {
            required_mask: name.required_mask,
            distinctive_mask: name.role_mask(|role| role == Role::Distinctive),
            initials: std::array::from_fn(|position| {
                name.words
                    .get(position)
                    .and_then(|word| word.text.bytes().next())
                    .unwrap_or(0)
            }),
            kind,
            has_business_words: name.business_mask() != 0,
            is_weak_alias,
        }
    }

    /// Returns whether the matching rules for personal names can apply to this name.
    pub(crate) fn may_be_personal(self) -> bool {
        is_personal(self.kind, false, self.has_business_words)
    }

    /// Returns the mask of the required words that may begin with `letter`.
    fn words_beginning_with(self, letter: u8) -> u32 {
        let words = self.initials.iter().zip(0..);
        self.required_mask
            & words.fold(u32::MAX << self.initials.len(), |mask, (initial, position)| {
                mask | u32::from(*initial == letter) << position
            })
    }
}

/// Filters out listed names that cannot reach the threshold against one passage.
pub(crate) struct ScoreBound<'p> {
    passage: &'p Passage,
    distinctive_mask: u32,
    business_mask: u32,
    /// The letter and mask of each required single-letter word.
    initials: Vec<(u8, u32)>,
    /// The mask of the last word if it may be truncated, otherwise 0.
    truncated_word: u32,
    /// The maximum number of points that a match can lose and still reach the threshold.
    max_cost: u32,
}

impl<'p> ScoreBound<'p> {
    pub(crate) fn new(passage: &'p Passage, threshold: u8) -> Self {
        let query = &passage.name;
        let words = query.words.iter().zip(0..);
        let initials =
            words.filter(|(word, position)| word.text.len() == 1 && query.required_mask >> position & 1 == 1);
        Self {
            initials: initials
                .map(|(word, position)| (word.signature.first_letter, 1 << position))
                .collect(),
            passage,
            distinctive_mask: query.role_mask(|role| role == Role::Distinctive),
            business_mask: query.business_mask(),
            truncated_word: if query.may_be_truncated {
                query.last_word_mask()
            } else {
                0
            },
            max_cost: 100_u32.saturating_sub(threshold.into()),
        }
    }

    /// Returns a mask of passage words that cannot produce a hit unless another word also matches. The mask is either
    /// empty, or holds all initials plus some low-weight words, such as generic ones.
    pub(crate) fn minor_words(&self) -> u32 {
        let query = &self.passage.name;
        let may_hit_alone = |mask| {
            [EntryKind::Person, EntryKind::Organisation].into_iter().any(|kind| {
                let best_case = NameSummary {
                    required_mask: u32::MAX,
                    distinctive_mask: 0,
                    initials: [0; 8],
                    kind,
                    has_business_words: true,
                    is_weak_alias: false,
                };
                self.may_reach_threshold(best_case, mask, u32::MAX)
            })
        };
        let initials = self.initials.iter().fold(0, |mask, (_, word)| mask | word);
        if may_hit_alone(initials) {
            return 0;
        }
        let low_weight_words = query.words.iter().zip(0..).filter(|(word, _)| word.weight() == 1);
        low_weight_words.fold(initials, |mask, (_, position)| {
            if may_hit_alone(mask | 1 << position) {
                mask
            } else {
                mask | 1 << position
            }
        })
    }

    /// Returns `false` if `listed` cannot reach the threshold when at most the passage words in `paired_query` and the
    /// listed words in `paired_listed` are paired. This function adds the passage's initials, and the listed words that
    /// they may stand for, to the masks.
    pub(crate) fn is_candidate(&self, listed: NameSummary, mut paired_query: u32, mut paired_listed: u32) -> bool {
        for &(letter, word) in &self.initials {
            let expansions = listed.words_beginning_with(letter);
            if expansions != 0 {
                (paired_query, paired_listed) = (paired_query | word, paired_listed | expansions);
            }
        }
        self.may_reach_threshold(listed, paired_query, paired_listed)
    }

    fn may_reach_threshold(&self, listed: NameSummary, paired_query: u32, paired_listed: u32) -> bool {
        let query = &self.passage.name;
        let is_within_budget =
            |cost: u32| cost + if listed.is_weak_alias { WEAK_ALIAS_COST } else { 0 } <= self.max_cost;
        let unpaired_listed = listed.required_mask & !paired_listed;
        let max_pairs = |part: u32| {
            let pairable_masks = [
                part & query.required_mask & paired_query,
                listed.required_mask & paired_listed,
            ];
            pairable_masks[0].count_ones().min(pairable_masks[1].count_ones()) as usize
        };
        let may_match = |&(part, cost): &(u32, u8)| {
            // Company names that share two rare words can match even if all their other words differ.
            if is_within_budget(OTHER_WORDS_MIN_COST + u32::from(cost))
                && may_be_company(listed.kind)
                && (listed.distinctive_mask & paired_listed).count_ones() >= 2
                && part & self.distinctive_mask & paired_query != 0
            {
                return true;
            }
            let unpaired_query = part & query.required_mask & !paired_query;
            let may_be_truncated = part & self.truncated_word != 0 && unpaired_query & !self.truncated_word == 0;
            let both_have_unpaired_words = unpaired_query != 0 && unpaired_listed != 0;
            if both_have_unpaired_words && !may_be_truncated || max_pairs(part) == 0 {
                return false;
            }
            let personal = is_personal(listed.kind, part & self.business_mask != 0, listed.has_business_words);
            let extra_words_cost = |role, [query_mask, listed_mask]: [u32; 2]| {
                ((unpaired_query & query_mask).count_ones() + (unpaired_listed & listed_mask).count_ones())
                    * extra_word_cost(role, personal, max_pairs(part))
            };
            let distinctive = [self.distinctive_mask, listed.distinctive_mask];
            let mut min_cost = extra_words_cost(Role::Distinctive, distinctive)
                + extra_words_cost(Role::Generic, distinctive.map(|set| !set));
            if may_be_truncated {
                min_cost = min_cost.min(TRUNCATION_COST);
            }
            if min_cost > 0 {
                min_cost += weak_evidence_cost(query.weight(part & paired_query), true);
            }
            is_within_budget(min_cost + u32::from(cost))
        };
        // `MIN_EMBEDDED_LETTERS` is indexed by the number of matched words minus one. Nothing is subtracted here,
        // because a shared legal form may count as one more word.
        let may_be_embedded = || query.weight(paired_query) >= MIN_EMBEDDED_LETTERS[max_pairs(u32::MAX).min(2)];
        self.passage.parts.iter().any(may_match)
            || unpaired_listed == 0 && is_within_budget(EMBEDDED_COST.into()) && may_be_embedded()
    }
}
