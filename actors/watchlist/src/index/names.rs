//! An inverted index that selects the candidate names to compare with a query. It stores only name ids and distinct
//! words, not parsed names.
//!
//! Sets of words within a name are `u32` bit masks.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use crate::list::EntryKind;
use crate::matching::bound::{Bound, Outline};
use crate::matching::most_edits;
use crate::matching::name::{Name, Span, Word, range};
use crate::matching::query::Passage;
use crate::matching::spelling::{self, LEAST_ABBREVIATION, Signature, hash};

/// The bit width of a name id.
const NAME_BITS: u32 = 27;
/// The bit widths of a word position and of a span's word count.
const POSITION_BITS: u32 = 5;
const LENGTH_BITS: u32 = 3;
const SPAN_BITS: u32 = NAME_BITS + POSITION_BITS + LENGTH_BITS;
/// XORed into the keys of spans without a required word, such as "Co Ltd", so that most queries can skip them. Also
/// serves as the hash multiplier.
const OPTIONAL: u64 = 0x9e37_79b9_7f4a_7c15;
/// XORed into keys that hash a word without its first letter.
const TAIL: u64 = 0xc2b2_ae3d_27d4_eb4f;

/// A multimap that packs each key-value pair into eight bytes. Keys are truncated, so a lookup can return false
/// positives.
#[derive(Debug, Default)]
struct Table<const VALUE_BITS: u32> {
    pairs: Vec<u64>,
    /// The start offset of each bucket in `pairs`, then the end of the last bucket. A binary search over all pairs
    /// would be dominated by cache misses.
    starts: Vec<u32>,
}

impl<const VALUE_BITS: u32> Table<VALUE_BITS> {
    fn slot(key: u64) -> u64 {
        key.wrapping_mul(OPTIONAL) >> VALUE_BITS
    }

    fn push(&mut self, key: u64, value: u64) {
        self.pairs.push(Self::slot(key) << VALUE_BITS | value);
    }

    fn finish(&mut self) {
        self.pairs.sort_unstable();
        self.pairs.dedup();
        self.pairs.shrink_to_fit();
        let mut starts = vec![0; self.bucket(u64::MAX) + 2];
        for pair in &self.pairs {
            starts[self.bucket(pair >> VALUE_BITS) + 1] += 1;
        }
        (1..starts.len()).for_each(|at| starts[at] += starts[at - 1]);
        self.starts = starts;
    }

    /// Returns the bucket index, which is monotonic in `slot`. A bucket has 16 pairs on average.
    fn bucket(&self, slot: u64) -> usize {
        (((slot << VALUE_BITS >> 32) * (self.pairs.len() as u64 / 16)) >> 32) as usize
    }

    fn get(&self, key: u64) -> impl Iterator<Item = u64> {
        let slot = Self::slot(key);
        let bucket = match self.starts.get(self.bucket(slot)..) {
            Some(&[start, end, ..]) => &self.pairs[start as usize..end as usize],
            _ => &[],
        };
        let start = bucket.partition_point(|pair| pair >> VALUE_BITS < slot);
        let pairs = bucket[start..]
            .iter()
            .take_while(move |pair| *pair >> VALUE_BITS == slot);
        pairs.map(|pair| pair & ((1 << VALUE_BITS) - 1))
    }
}

/// The properties that distinguish listed words with the same text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Traits {
    required: bool,
    shortened: bool,
    unvowelled: bool,
    /// The word may be part of a person's name, for which matching is more tolerant.
    personal: bool,
}

/// A distinct listed word, as offsets into `texts` and `postings`. Each range ends where the next term's begins.
#[derive(Debug)]
struct Term {
    text: u32,
    postings: u32,
}

/// Consecutive terms with the same first letter, length and flags.
#[derive(Debug)]
struct Group {
    /// The signature of the group's first term.
    signature: Signature,
    traits: Traits,
    terms: Range<usize>,
}

/// For each listed name, the masks of the query words and of the listed words that may be paired.
type Covered = Vec<(u32, u32)>;

#[derive(Debug, Default)]
pub(super) struct Names {
    outlines: Vec<Outline>,
    terms: Vec<Term>,
    /// Sorted by first letter.
    groups: Vec<Group>,
    /// The letters of each term, as a bit mask.
    letters: Vec<u32>,
    texts: String,
    /// The packed name id and word position of every occurrence, grouped by term.
    postings: Vec<u32>,
    /// Term ids, keyed by phonetic hash, by text, and by text without the first letter.
    keys: Table<32>,
    /// The postings of multi-word spans.
    spans: Table<SPAN_BITS>,
    /// Zeroed scratch buffers, reused across queries.
    spare: Mutex<Vec<Covered>>,
}

impl Names {
    /// Builds the index. Each item is a name, the kind of its entry, and whether the name is a weak alias.
    pub(super) fn new<'t>(names: impl Iterator<Item = (&'t str, EntryKind, bool)>) -> Self {
        let mut index = Self::default();
        let mut terms: HashMap<(Box<str>, Traits), u32> = HashMap::new();
        let mut uses: Vec<(u32, u32)> = Vec::new();
        for ((text, kind, weak), number) in names.zip(0_u32..) {
            let name = Name::parse(text);
            let outline = Outline::of(&name, kind, weak);
            let personal = outline.may_be_personal();
            index.outlines.push(outline);
            for span in name.spans.iter().filter(|span| !span.words.is_power_of_two()) {
                let key = match (span.acronym, span.words & name.required) {
                    (true, _) => !span.text,
                    (false, 0) => span.text ^ OPTIONAL,
                    (false, _) => span.joined_key(personal),
                };
                let start = u64::from(number << POSITION_BITS | span.words.trailing_zeros());
                (index.spans).push(key, start << LENGTH_BITS | u64::from(span.words.count_ones()));
            }
            for (word, at) in name.words.into_iter().zip(0..) {
                let traits = Traits {
                    required: name.required >> at & 1 == 1,
                    shortened: word.shortened,
                    unvowelled: word.unvowelled,
                    personal,
                };
                let next = terms.len() as u32;
                let term = *terms.entry((word.text.into(), traits)).or_insert(next);
                uses.push((term, number << POSITION_BITS | at));
            }
        }
        index.spans.finish();
        index.outlines.shrink_to_fit();
        let mut terms = Vec::from_iter(terms);
        terms.sort_unstable_by_key(|((text, traits), term)| (text.bytes().next(), text.len(), *traits, *term));
        uses.sort_unstable();
        index.postings.reserve_exact(uses.len());
        index.terms.reserve_exact(terms.len());
        index.letters.reserve_exact(terms.len());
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
            (span.index_keys(traits.personal).chain(spellings)).for_each(|key| self.keys.push(key, number));
        } else {
            self.keys.push(span.text ^ OPTIONAL, number);
        }
        self.terms.push(Term {
            text: self.texts.len() as u32,
            postings: self.postings.len() as u32,
        });
        let (signature, end) = (Signature::of(text), self.terms.len());
        let is_alike = |group: &Group| {
            (group.signature.first, group.signature.length, group.traits) == (signature.first, signature.length, traits)
        };
        match self.groups.last_mut() {
            Some(group) if is_alike(group) => group.terms.end = end,
            _ => self.groups.push(Group {
                signature,
                traits,
                terms: end - 1..end,
            }),
        }
        self.letters.push(signature.letters);
        self.texts.push_str(text);
    }

    fn text(&self, term: usize) -> &str {
        let end = self
            .terms
            .get(term + 1)
            .map_or(self.texts.len(), |next| next.text as usize);
        &self.texts[self.terms[term].text as usize..end]
    }

    /// Returns the name id and single-word mask of each occurrence of `term`.
    fn uses(&self, term: usize) -> impl Iterator<Item = (usize, u32)> {
        let next = self.terms.get(term + 1);
        let end = next.map_or(self.postings.len(), |next| next.postings as usize);
        let postings = self.postings[self.terms[term].postings as usize..end].iter();
        postings.map(|posting| ((posting >> POSITION_BITS) as usize, 1 << (posting % 32)))
    }

    /// Returns a superset of the ids of the names that score at least `threshold` against the passage, in unspecified
    /// order.
    pub(super) fn candidates(&self, passage: &Passage, threshold: u8) -> Vec<usize> {
        let query = &passage.name;
        let spare = || self.spare.lock().unwrap_or_else(PoisonError::into_inner);
        let reused = spare().pop();
        let mut covered = reused.unwrap_or_else(|| vec![(0, 0); self.outlines.len()]);
        let bound = Bound::new(passage, threshold);
        let minor = bound.minor_words();
        // Collect terms and span keys, each with the mask of the query words that it may pair with.
        let (mut terms, mut short_forms, mut span_keys) = (Vec::new(), Vec::new(), Vec::new());
        for span in &query.spans {
            let optional = (span.words & query.required != 0).then_some(span.text ^ OPTIONAL);
            let found = span.query_keys().chain(optional).flat_map(|key| self.keys.get(key));
            terms.extend(found.map(|term| (term as usize, span.words)));
            let acronym = span.words.is_power_of_two().then_some(!span.text);
            let [fine, coarse] = [span.sound, span.coarse_key()].map(|key| (!span.acronym).then_some(key));
            span_keys.extend(
                [fine, coarse, optional, acronym]
                    .into_iter()
                    .flatten()
                    .map(|key| (key, span.words)),
            );
        }
        for (word, at) in query
            .words
            .iter()
            .zip(0..)
            .filter(|(_, at)| query.required >> at & 1 == 1)
        {
            // Short forms cannot produce a match on their own, but can in combination with minor words.
            self.spellings(word, |term, is_short_form| {
                match is_short_form && minor & query.required == 0 {
                    true => short_forms.push((term, 1_u32 << at)),
                    false => terms.push((term, 1 << at)),
                }
            });
        }
        terms.sort_unstable();
        let terms = terms.chunk_by(|a, b| a.0 == b.0);
        let terms = Vec::from_iter(terms.map(|same| (same[0].0, same.iter().fold(0, |set, (_, words)| set | words))));
        let mut touched = Vec::new();
        // The first pass collects candidates. The second only adds minor words and short forms to the masks of those
        // candidates.
        for finds in [true, false] {
            let mut cover = |words: u32, (name, listed): (usize, u32)| {
                let sets = &mut covered[name];
                if sets.0 == 0 {
                    if !finds {
                        return;
                    }
                    touched.push(name);
                }
                *sets = (sets.0 | words, sets.1 | listed);
            };
            let is_due = |words: u32| finds == (words & !minor != 0);
            for &(key, words) in span_keys.iter().filter(|(_, words)| is_due(*words)) {
                for value in self.spans.get(key) {
                    let (posting, length) = ((value >> LENGTH_BITS) as usize, value as usize % (1 << LENGTH_BITS));
                    let start = posting % 32;
                    cover(words, (posting >> POSITION_BITS, range(start, start + length)));
                }
            }
            let terms = terms.iter().filter(|(_, words)| is_due(*words));
            for &(term, words) in terms.chain(short_forms.iter().filter(|_| !finds)) {
                self.uses(term).for_each(|posting| cover(words, posting));
            }
        }
        touched.retain(|&name| {
            let (in_query, in_list) = std::mem::take(&mut covered[name]);
            bound.admits(self.outlines[name], in_query, in_list)
        });
        spare().push(covered);
        touched
    }

    /// Calls `visit(term, is_short_form)` for each required term that is within a few edits of `word`, abbreviates it,
    /// or is abbreviated by it. A single-letter `word` would match too many terms, so [`ScoreBound::admits`] handles
    /// that case instead.
    fn spellings(&self, word: &Word, mut found: impl FnMut(usize, bool)) {
        let (text, signature) = (word.text.as_str(), word.signature);
        let [first, rest @ ..] = text.as_bytes() else { return };
        let edits = |listed: &str| spelling::edits((text, signature), (listed, Signature::of(listed)));
        let mut short_forms = word.short_forms().to_vec();
        short_forms.dedup();
        short_forms.retain(|form| form.len() >= LEAST_ABBREVIATION);
        // Compute the letters common to all short forms, and their minimum length.
        let shortest = short_forms.iter().map(|form| Signature::of(form));
        let shortest = shortest.fold(signature, |all, form| Signature {
            letters: all.letters & form.letters,
            length: all.length.min(form.length),
            ..all
        });
        let start = self.groups.partition_point(|group| group.signature.first < *first);
        let groups = self.groups[start..]
            .iter()
            .take_while(|group| group.signature.first == *first);
        for group in groups.filter(|group| group.traits.required) {
            let (length, shortened) = (group.signature.length, group.traits.shortened);
            let terms = self.letters[group.terms.clone()].iter().zip(group.terms.clone());
            let terms = terms.map(|(&letters, term)| {
                (
                    Signature {
                        letters,
                        ..group.signature
                    },
                    term,
                )
            });
            if let Some(most) = most_edits(signature, group.signature, group.traits.personal) {
                let close = terms.clone().filter(|(other, _)| signature.may_be_close(*other, most));
                let close = close.filter(|(_, term)| edits(self.text(*term)).is_some_and(|edits| edits <= most));
                close.for_each(|(_, term)| found(term, false));
            }
            if length > shortest.length && (word.shortened && !rest.is_empty() || !short_forms.is_empty()) {
                let is_full = |listed: &str| {
                    word.shortened && listed.starts_with(text)
                        || short_forms.iter().any(|form| spelling::abbreviates(form, listed))
                };
                let full = terms.clone().filter(|(other, term)| {
                    shortest.may_shorten(*other) && self.text(*term) != text && is_full(self.text(*term))
                });
                full.for_each(|(_, term)| found(term, true));
            }
            if length < signature.length && shortened {
                let short =
                    terms.filter(|(other, term)| other.may_shorten(signature) && text.starts_with(self.text(*term)));
                short.for_each(|(_, term)| found(term, true));
            }
        }
        // If the first letters differ, only one edit is allowed: the first letter is replaced, dropped, added, or
        // swapped with the second.
        let tail = hash(rest.iter().copied());
        let swapped = hash(rest.iter().take(1).chain([first]).chain(rest.iter().skip(1)).copied());
        let keys = [tail ^ TAIL, tail, hash(text.bytes()) ^ TAIL, swapped];
        let terms = keys.into_iter().flat_map(|key| self.keys.get(key));
        (terms
            .map(|term| term as usize)
            .filter(|term| edits(self.text(*term)).is_some()))
        .for_each(|term| found(term, false));
    }
}
