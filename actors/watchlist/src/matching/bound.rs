//! Computes an upper bound on a match score from the words that may be paired, so that the index can skip most full
//! comparisons.
//!
//! Sets of words within a name are `u32` bit masks.

use super::name::{Name, Role};
use super::query::{INSIDE, LEAST_LETTERS, Passage};
use super::{CUT_OFF, OTHER_WORDS, WEAK_ALIAS, evidence_cost, extra_word_cost, is_personal, may_be_company};
use crate::list::EntryKind;

/// The properties of a listed name that are needed to compute the bound.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Outline {
    required: u32,
    distinctive: u32,
    /// The first letters of the first eight words. Later words are assumed to match any initial.
    initials: [u8; 8],
    kind: EntryKind,
    business: bool,
    weak: bool,
}

impl Outline {
    pub(crate) fn of(name: &Name, kind: EntryKind, weak: bool) -> Self {
        Self {
            required: name.required,
            distinctive: name.with_role(|role| role == Role::Distinctive),
            initials: std::array::from_fn(|at| {
                name.words
                    .get(at)
                    .and_then(|word| word.text.bytes().next())
                    .unwrap_or(0)
            }),
            kind,
            business: name.business_words() != 0,
            weak,
        }
    }

    /// Returns whether the matching rules for personal names can apply to this name.
    pub(crate) fn may_be_personal(self) -> bool {
        is_personal(self.kind, false, self.business)
    }

    /// Returns the mask of the required words that may begin with `letter`.
    fn beginning_with(self, letter: u8) -> u32 {
        let words = self.initials.iter().zip(0..);
        self.required
            & words.fold(u32::MAX << self.initials.len(), |set, (initial, at)| {
                set | u32::from(*initial == letter) << at
            })
    }
}

/// Filters out listed names that cannot reach the threshold against one passage.
pub(crate) struct Bound<'p> {
    passage: &'p Passage,
    distinctive: u32,
    business: u32,
    /// The letter and mask of each required single-letter word.
    initials: Vec<(u8, u32)>,
    /// The mask of the last word if it may be truncated, otherwise 0.
    fragment: u32,
    /// The maximum number of points that a match can lose and still reach the threshold.
    allowed: u32,
}

impl<'p> Bound<'p> {
    pub(crate) fn new(passage: &'p Passage, threshold: u8) -> Self {
        let query = &passage.name;
        let words = query.words.iter().zip(0..);
        let initials = words.filter(|(word, at)| word.text.len() == 1 && query.required >> at & 1 == 1);
        Self {
            initials: initials.map(|(word, at)| (word.signature.first, 1 << at)).collect(),
            passage,
            distinctive: query.with_role(|role| role == Role::Distinctive),
            business: query.business_words(),
            fragment: if query.cut { query.last() } else { 0 },
            allowed: 100_u32.saturating_sub(threshold.into()),
        }
    }

    /// Returns a mask of passage words that cannot produce a hit unless another word also matches. The mask is either
    /// empty, or holds all initials plus some low-weight words, such as generic ones.
    pub(crate) fn minor_words(&self) -> u32 {
        let query = &self.passage.name;
        let may_suffice = |set| {
            [EntryKind::Person, EntryKind::Organisation].into_iter().any(|kind| {
                let ideal = Outline {
                    required: u32::MAX,
                    distinctive: 0,
                    initials: [0; 8],
                    kind,
                    business: true,
                    weak: false,
                };
                self.may_reach(ideal, set, u32::MAX)
            })
        };
        let initials = self.initials.iter().fold(0, |set, (_, word)| set | word);
        if may_suffice(initials) {
            return 0;
        }
        let light = query.words.iter().zip(0..).filter(|(word, _)| word.weight() == 1);
        light.fold(
            initials,
            |set, (_, at)| if may_suffice(set | 1 << at) { set } else { set | 1 << at },
        )
    }

    /// Returns `false` if `listed` cannot reach the threshold when at most the passage words `in_query` and the listed
    /// words `in_list` are paired. The masks need not include words matched by an initial in the passage.
    pub(crate) fn admits(&self, listed: Outline, mut in_query: u32, mut in_list: u32) -> bool {
        for &(letter, word) in &self.initials {
            let full = listed.beginning_with(letter);
            if full != 0 {
                (in_query, in_list) = (in_query | word, in_list | full);
            }
        }
        self.may_reach(listed, in_query, in_list)
    }

    fn may_reach(&self, listed: Outline, in_query: u32, in_list: u32) -> bool {
        let query = &self.passage.name;
        let is_allowed = |cost: u32| cost + if listed.weak { WEAK_ALIAS } else { 0 } <= self.allowed;
        let only_listed = listed.required & !in_list;
        let pairs = |part: u32| {
            let sets = [part & query.required & in_query, listed.required & in_list];
            sets[0].count_ones().min(sets[1].count_ones()) as usize
        };
        let may_match = |&(part, cost): &(u32, u8)| {
            if is_allowed(OTHER_WORDS + u32::from(cost))
                && may_be_company(listed.kind)
                && (listed.distinctive & in_list).count_ones() >= 2
                && part & self.distinctive & in_query != 0
            {
                return true;
            }
            let only_declared = part & query.required & !in_query;
            let may_be_cut = part & self.fragment != 0 && only_declared & !self.fragment == 0;
            let conflict = only_declared != 0 && only_listed != 0;
            if conflict && !may_be_cut || pairs(part) == 0 {
                return false;
            }
            let personal = is_personal(listed.kind, part & self.business != 0, listed.business);
            let extra = |role, [a, b]: [u32; 2]| {
                ((only_declared & a).count_ones() + (only_listed & b).count_ones())
                    * extra_word_cost(role, personal, pairs(part))
            };
            let distinctive = [self.distinctive, listed.distinctive];
            let mut least = extra(Role::Distinctive, distinctive) + extra(Role::Generic, distinctive.map(|set| !set));
            if may_be_cut {
                least = least.min(CUT_OFF);
            }
            if least > 0 {
                least += evidence_cost(query.weight(part & in_query), true);
            }
            is_allowed(least + u32::from(cost))
        };
        // A legal form can count as one more word.
        let may_be_inside = || query.weight(in_query) >= LEAST_LETTERS[pairs(u32::MAX).min(2)];
        self.passage.parts.iter().any(may_match) || only_listed == 0 && is_allowed(INSIDE.into()) && may_be_inside()
    }
}
