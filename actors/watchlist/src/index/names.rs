//! Finds the listed names that are worth comparing with a query. It holds numbers and distinct words, and no parsed names.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use crate::matching::name::{Name, Role, Span, Word, range};
use crate::matching::query::{LEAST_LETTERS, Passage};
use crate::matching::spelling::{self, Signature, hash};

/// Bits of a name's number.
const NAME_BITS: u32 = 27;
/// Bits of a word's position, and of the number of words in a span.
const POSITION_BITS: u32 = 5;
const LENGTH_BITS: u32 = 3;
const SPAN_BITS: u32 = NAME_BITS + POSITION_BITS + LENGTH_BITS;
/// Sets apart the spans without a required word, such as "Co Ltd", which most queries need not visit.
const OPTIONAL: u64 = 0x9e37_79b9_7f4a_7c15;
/// Sets apart the keys of words without their first letter.
const TAIL: u64 = 0xc2b2_ae3d_27d4_eb4f;
/// Above this threshold, one shared word cannot make up for a distinctive word that one name lacks.
const ONE_WORD_SCORE: u8 = 60;

/// Values by key, each pair packed into eight bytes. Keys are truncated, so a lookup can return further values.
#[derive(Debug, Default)]
struct Table<const VALUE_BITS: u32>(Vec<u64>);

impl<const VALUE_BITS: u32> Table<VALUE_BITS> {
    fn slot(key: u64) -> u64 {
        key.wrapping_mul(OPTIONAL) >> VALUE_BITS
    }

    fn push(&mut self, key: u64, value: u64) {
        self.0.push(Self::slot(key) << VALUE_BITS | value);
    }

    fn finish(&mut self) {
        self.0.sort_unstable();
        self.0.dedup();
        self.0.shrink_to_fit();
    }

    fn get(&self, key: u64) -> impl Iterator<Item = u64> {
        let slot = Self::slot(key);
        let start = self.0.partition_point(|pair| pair >> VALUE_BITS < slot);
        let pairs = self.0[start..]
            .iter()
            .take_while(move |pair| *pair >> VALUE_BITS == slot);
        pairs.map(|pair| pair & ((1 << VALUE_BITS) - 1))
    }
}

/// What distinguishes listed words of the same text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Traits {
    required: bool,
    shortened: bool,
    unvowelled: bool,
}

/// A distinct listed word. Its text and its postings end where those of the next begin.
#[derive(Debug)]
struct Term {
    text: u32,
    postings: u32,
    traits: Traits,
}

/// For each listed name: the words of the query, and its own, that may have a partner.
type Covered = Vec<(u32, u32)>;

#[derive(Debug, Default)]
pub(super) struct Names {
    /// The required and the distinctive words of each name.
    roles: Vec<(u32, u32)>,
    /// Sorted by text.
    terms: Vec<Term>,
    signatures: Vec<Signature>,
    texts: String,
    /// The name and the position of each use of each term.
    postings: Vec<u32>,
    /// Terms by sound, by text, and by text without the first letter.
    keys: Table<32>,
    /// Spans of several words.
    spans: Table<SPAN_BITS>,
    /// Zeroed, for reuse.
    spare: Mutex<Vec<Covered>>,
}

impl Names {
    pub(super) fn new<'t>(texts: impl Iterator<Item = &'t str>) -> Self {
        let mut index = Self::default();
        let mut terms: HashMap<(Box<str>, Traits), u32> = HashMap::new();
        let mut uses: Vec<(u32, u32)> = Vec::new();
        for (text, number) in texts.zip(0_u32..) {
            let name = Name::parse(text);
            (index.roles).push((name.required, name.with_role(|role| role == Role::Distinctive)));
            for span in name.spans.iter().filter(|span| !span.words.is_power_of_two()) {
                let key = match (span.acronym, span.words & name.required) {
                    (true, _) => !span.text,
                    (false, 0) => span.text ^ OPTIONAL,
                    (false, _) => span.coarse_key(),
                };
                let start = u64::from(number << POSITION_BITS | span.words.trailing_zeros());
                (index.spans).push(key, start << LENGTH_BITS | u64::from(span.words.count_ones()));
            }
            for (word, at) in name.words.into_iter().zip(0..) {
                let traits = Traits {
                    required: name.required >> at & 1 == 1,
                    shortened: word.shortened,
                    unvowelled: word.unvowelled,
                };
                let next = terms.len() as u32;
                let term = *terms.entry((word.text.into(), traits)).or_insert(next);
                uses.push((term, number << POSITION_BITS | at));
            }
        }
        index.spans.finish();
        index.roles.shrink_to_fit();
        let mut terms = Vec::from_iter(terms);
        terms.sort_unstable();
        uses.sort_unstable();
        index.postings.reserve_exact(uses.len());
        index.terms.reserve_exact(terms.len());
        index.signatures.reserve_exact(terms.len());
        for ((text, traits), term) in terms {
            index.add_term(&text, traits);
            let start = uses.partition_point(|(other, _)| *other < term);
            let own = uses[start..].iter().take_while(|(other, _)| *other == term);
            index.postings.extend(own.map(|(_, posting)| posting));
        }
        index.keys.finish();
        index.texts.shrink_to_fit();
        index
    }

    fn add_term(&mut self, text: &str, traits: Traits) {
        let number = self.terms.len() as u64;
        let span = Span::new(1, text, traits.unvowelled, false);
        if traits.required {
            let spellings = [span.text, hash(text.bytes().skip(1)) ^ TAIL];
            (span.index_keys().chain(spellings)).for_each(|key| self.keys.push(key, number));
        } else {
            self.keys.push(span.text ^ OPTIONAL, number);
        }
        self.terms.push(Term {
            text: self.texts.len() as u32,
            postings: self.postings.len() as u32,
            traits,
        });
        self.signatures.push(Signature::of(text));
        self.texts.push_str(text);
    }

    fn text(&self, term: usize) -> &str {
        let end = self
            .terms
            .get(term + 1)
            .map_or(self.texts.len(), |next| next.text as usize);
        &self.texts[self.terms[term].text as usize..end]
    }

    /// The names that use a term, each with the set of that word.
    fn uses(&self, term: usize) -> impl Iterator<Item = (usize, u32)> {
        let next = self.terms.get(term + 1);
        let end = next.map_or(self.postings.len(), |next| next.postings as usize);
        let postings = self.postings[self.terms[term].postings as usize..end].iter();
        postings.map(|posting| ((posting >> POSITION_BITS) as usize, 1 << (posting % 32)))
    }

    /// A superset of the names that score at least `threshold` against the passage, in any order.
    pub(super) fn candidates(&self, passage: &Passage, threshold: u8) -> Vec<usize> {
        let query = &passage.name;
        let spare = || self.spare.lock().unwrap_or_else(PoisonError::into_inner);
        let reused = spare().pop();
        let mut covered = reused.unwrap_or_else(|| vec![(0, 0); self.roles.len()]);
        let mut touched = Vec::new();
        let mut cover = |words: u32, (name, listed): (usize, u32)| {
            let sets = &mut covered[name];
            if sets.0 == 0 {
                touched.push(name);
            }
            *sets = (sets.0 | words, sets.1 | listed);
        };
        let (mut terms, mut short_forms) = (Vec::new(), Vec::new());
        for span in &query.spans {
            let optional = (span.words & query.required != 0).then_some(span.text ^ OPTIONAL);
            let found = span.query_keys().chain(optional).flat_map(|key| self.keys.get(key));
            terms.extend(found.map(|term| (term as usize, span.words)));
            let acronym = span.words.is_power_of_two().then_some(!span.text);
            let keys = [Some(span.coarse_key()).filter(|_| !span.acronym), optional, acronym];
            for value in keys.into_iter().flatten().flat_map(|key| self.spans.get(key)) {
                let (posting, length) = ((value >> LENGTH_BITS) as usize, value as usize % (1 << LENGTH_BITS));
                let start = posting % 32;
                cover(span.words, (posting >> POSITION_BITS, range(start, start + length)));
            }
        }
        for (word, at) in query
            .words
            .iter()
            .zip(0..)
            .filter(|(_, at)| query.required >> at & 1 == 1)
        {
            self.spellings(word, |term, is_short_form| match is_short_form {
                true => short_forms.push((term, 1_u32 << at)),
                false => terms.push((term, 1 << at)),
            });
        }
        terms.sort_unstable();
        for same in terms.chunk_by(|a, b| a.0 == b.0) {
            let words = same.iter().fold(0, |set, (_, words)| set | words);
            self.uses(same[0].0).for_each(|posting| cover(words, posting));
        }
        // Short forms alone make no match.
        for (term, words) in short_forms {
            for (name, listed) in self.uses(term) {
                let sets = &mut covered[name];
                if sets.0 != 0 {
                    *sets = (sets.0 | words, sets.1 | listed);
                }
            }
        }
        let fragment = if query.cut { query.last() } else { 0 };
        let (distinctive, is_strict) = (
            query.with_role(|role| role == Role::Distinctive),
            threshold > ONE_WORD_SCORE,
        );
        touched.retain(|&name| {
            let (in_query, in_list) = std::mem::take(&mut covered[name]);
            let (required, listed_distinctive) = self.roles[name];
            let (is_complete, is_one_word) = (required & !in_list == 0, is_strict && required.is_power_of_two());
            let may_match = |&(part, _): &(u32, u8)| {
                let (words, missing) = (part & query.required, part & query.required & !in_query & !fragment);
                let too_little = is_strict && words.is_power_of_two() && listed_distinctive & !in_list != 0;
                let begins_it = missing == 0 && (!too_little || part & fragment != 0);
                words & in_query != 0 && (begins_it || is_complete && !(is_one_word && missing & distinctive != 0))
            };
            let may_be_inside =
                || is_complete && query.letters(in_query) >= LEAST_LETTERS[if is_one_word { 1 } else { 2 }];
            passage.parts.iter().any(may_match) || may_be_inside()
        });
        spare().push(covered);
        touched
    }

    /// Reports the required terms that differ from a word by a few edits, and those of which one is a short form of the other.
    fn spellings(&self, word: &Word, mut found: impl FnMut(usize, bool)) {
        let (text, signature) = (word.text.as_str(), word.signature);
        let [first, rest @ ..] = text.as_bytes() else { return };
        let is_close =
            |term: usize| spelling::edits((text, signature), (self.text(term), self.signatures[term])).is_some();
        let initial = |term: &Term| self.texts.as_bytes().get(term.text as usize);
        let start = self.terms.partition_point(|term| initial(term) < Some(first));
        let end = self.terms.partition_point(|term| initial(term) <= Some(first));
        for (&other, term) in self.signatures[start..end].iter().zip(start..) {
            if !(signature.may_be_close(other) | signature.may_shorten(other) | other.may_shorten(signature)) {
                continue;
            }
            let (traits, listed) = (self.terms[term].traits, self.text(term));
            if traits.required && is_close(term) {
                found(term, false);
            } else if traits.required
                && (word.shortened && listed.starts_with(text)
                    || traits.shortened && text.starts_with(listed)
                    || spelling::abbreviates(text, listed))
            {
                found(term, true);
            }
        }
        // With another first letter there is only one edit: that letter is replaced, dropped, added, or swapped with the second.
        let tail = hash(rest.iter().copied());
        let swapped = hash(rest.iter().take(1).chain([first]).chain(rest.iter().skip(1)).copied());
        let keys = [tail ^ TAIL, tail, hash(text.bytes()) ^ TAIL, swapped];
        let terms = keys.into_iter().flat_map(|key| self.keys.get(key));
        (terms.map(|term| term as usize).filter(|term| is_close(*term))).for_each(|term| found(term, false));
    }
}
