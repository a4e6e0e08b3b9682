//! Computes an upper bound on a match score from the words that may be paired, so that the index can skip most full
//! comparisons.
//!
//! Sets of words within a name are `u32` bit masks.

use super::name::{Name, Role};
use super::query::{EMBEDDED_COST, MIN_EMBEDDED_LETTERS, Passage};
use super::{
    OTHER_WORDS_MIN_COST, TRUNCATION_COST, WEAK_ALIAS_COST, evidence_cost, extra_word_cost, is_personal, may_be_company,
};
use crate::list::EntryKind;

/// The properties of a listed name that are needed to compute the bound.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NameSummary {
    required: u32,
    distinctive: u32,
    /// The first letters of the first eight words. Later words are assumed to match any initial.
    initials: [u8; 8],
    kind: EntryKind,
    has_business_words: bool,
    weak: bool,
}

impl NameSummary {
    pub(crate) fn new(name: &Name, kind: EntryKind, weak: bool) -> Self {
        Self {
            required: name.required,
            distinctive: name.role_mask(|role| role == Role::Distinctive),
            initials: std::array::from_fn(|position| {
                name.words
                    .get(position)
                    .and_then(|word| word.text.bytes().next())
                    .unwrap_or(0)
            }),
            kind,
            has_business_words: name.business_words() != 0,
            weak,
        }
    }

    /// Returns whether the matching rules for personal names can apply to this name.
    pub(crate) fn may_be_personal(self) -> bool {
        is_personal(self.kind, false, self.has_business_words)
    }

    /// Returns the mask of the required words that may begin with `letter`.
    fn beginning_with(self, letter: u8) -> u32 {
        let words = self.initials.iter().zip(0..);
        self.required
            & words.fold(u32::MAX << self.initials.len(), |mask, (initial, position)| {
                mask | u32::from(*initial == letter) << position
            })
    }
}

/// Filters out listed names that cannot reach the threshold against one passage.
pub(crate) struct ScoreBound<'p> {
    passage: &'p Passage,
    distinctive: u32,
    business: u32,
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
        let initials = words.filter(|(word, position)| word.text.len() == 1 && query.required >> position & 1 == 1);
        Self {
            initials: initials
                .map(|(word, position)| (word.signature.first, 1 << position))
                .collect(),
            passage,
            distinctive: query.role_mask(|role| role == Role::Distinctive),
            business: query.business_words(),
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
                    required: u32::MAX,
                    distinctive: 0,
                    initials: [0; 8],
                    kind,
                    has_business_words: true,
                    weak: false,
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
    /// listed words in `paired_listed` are paired. The masks need not include words matched by an initial in the
    /// passage.
    pub(crate) fn admits(&self, listed: NameSummary, mut in_query: u32, mut in_list: u32) -> bool {
        for &(letter, word) in &self.initials {
            let expansions = listed.beginning_with(letter);
            if expansions != 0 {
                (in_query, in_list) = (in_query | word, in_list | expansions);
            }
        }
        self.may_reach_threshold(listed, in_query, in_list)
    }

    fn may_reach_threshold(&self, listed: NameSummary, in_query: u32, in_list: u32) -> bool {
        let query = &self.passage.name;
        let is_within_budget = |cost: u32| cost + if listed.weak { WEAK_ALIAS_COST } else { 0 } <= self.max_cost;
        let only_listed = listed.required & !in_list;
        let max_pairs = |part: u32| {
            let sets = [part & query.required & in_query, listed.required & in_list];
            sets[0].count_ones().min(sets[1].count_ones()) as usize
        };
        let may_match = |&(part, cost): &(u32, u8)| {
            if is_within_budget(OTHER_WORDS_MIN_COST + u32::from(cost))
                && may_be_company(listed.kind)
                && (listed.distinctive & in_list).count_ones() >= 2
                && part & self.distinctive & in_query != 0
            {
                return true;
            }
            let only_declared = part & query.required & !in_query;
            let may_be_truncated = part & self.truncated_word != 0 && only_declared & !self.truncated_word == 0;
            let conflict = only_declared != 0 && only_listed != 0;
            if conflict && !may_be_truncated || max_pairs(part) == 0 {
                return false;
            }
            let personal = is_personal(listed.kind, part & self.business != 0, listed.has_business_words);
            let extra_words_cost = |role, [a, b]: [u32; 2]| {
                ((only_declared & a).count_ones() + (only_listed & b).count_ones())
                    * extra_word_cost(role, personal, max_pairs(part))
            };
            let distinctive = [self.distinctive, listed.distinctive];
            let mut min_cost = extra_words_cost(Role::Distinctive, distinctive)
                + extra_words_cost(Role::Generic, distinctive.map(|set| !set));
            if may_be_truncated {
                min_cost = min_cost.min(TRUNCATION_COST);
            }
            if min_cost > 0 {
                min_cost += evidence_cost(query.weight(part & in_query), true);
            }
            is_within_budget(min_cost + u32::from(cost))
        };
        // A legal form can count as one more word.
        let may_be_embedded = || query.weight(in_query) >= MIN_EMBEDDED_LETTERS[max_pairs(u32::MAX).min(2)];
        self.passage.parts.iter().any(may_match)
            || only_listed == 0 && is_within_budget(EMBEDDED_COST.into()) && may_be_embedded()
    }
}
