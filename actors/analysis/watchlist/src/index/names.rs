//! An inverted index that selects the candidate names to compare with a query. It stores only name ids and distinct
//! words, not parsed names.
//!
//! Sets of words within a name are `u32` bit masks. A *span* is one word, or several consecutive words joined into one.
//! A *required* word is any word other than a legal form, particle or number.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use crate::list::EntryKind;
use crate::matching::bound::{NameSummary, ScoreBound};
use crate::matching::max_edits;
use crate::matching::name::{Name, Span, Word, range_mask};
use crate::matching::query::Passage;
use crate::matching::spelling::{self, MIN_ABBREVIATION_LETTERS, WordSignature, hash};

/// The bit width of a name id.
const NAME_BITS: u32 = 27;
/// The bit width of a word's position in its name.
const POSITION_BITS: u32 = 5;
/// The bit width of a span's word count.
const LENGTH_BITS: u32 = 3;
const SPAN_BITS: u32 = NAME_BITS + POSITION_BITS + LENGTH_BITS;
/// XORed into the keys of spans without a required word, such as "Co Ltd", so that most queries can skip them. Also
/// serves as the hash multiplier.
const OPTIONAL_KEY_SALT: u64 = 0x9e37_79b9_7f4a_7c15;
/// XORed into keys that hash a word without its first letter.
const TAIL_KEY_SALT: u64 = 0xc2b2_ae3d_27d4_eb4f;
/// A binary search for one name costs about as much as reading this many postings.
const POSTINGS_PER_SEARCH: usize = 16;

/// A multimap that packs each key-value pair into eight bytes. Keys are truncated, so a lookup can return false
/// positives.
#[derive(Debug, Default)]
struct PackedMultimap<const VALUE_BITS: u32> {
    pairs: Vec<u64>,
    /// The start offset of each bucket in `pairs`, then the end of the last bucket. A binary search over all pairs
    /// would be dominated by cache misses.
    bucket_offsets: Vec<u32>,
}

impl<const VALUE_BITS: u32> PackedMultimap<VALUE_BITS> {
    fn truncated_key(key: u64) -> u64 {
        key.wrapping_mul(OPTIONAL_KEY_SALT) >> VALUE_BITS
    }

    fn push(&mut self, key: u64, value: u64) {
        self.pairs.push(Self::truncated_key(key) << VALUE_BITS | value);
    }

    fn finish(&mut self) {
        self.pairs.sort_unstable();
        self.pairs.dedup();
        self.pairs.shrink_to_fit();
        let mut starts = vec![0; self.bucket(u64::MAX) + 2];
        for pair in &self.pairs {
            starts[self.bucket(pair >> VALUE_BITS) + 1] += 1;
        }
        (1..starts.len()).for_each(|index| starts[index] += starts[index - 1]);
        self.bucket_offsets = starts;
    }

    /// Returns the bucket index, which is monotonic in `truncated_key`. A bucket has 16 pairs on average.
    fn bucket(&self, truncated_key: u64) -> usize {
        (((truncated_key << VALUE_BITS >> 32) * (self.pairs.len() as u64 / 16)) >> 32) as usize
    }

    fn get(&self, key: u64) -> impl Iterator<Item = u64> {
        self.pairs_for(key).iter().copied().map(Self::value)
    }

    fn value(pair: u64) -> u64 {
        pair & ((1 << VALUE_BITS) - 1)
    }

    /// Returns the packed pairs with this key, sorted by value.
    fn pairs_for(&self, key: u64) -> &[u64] {
        let truncated_key = Self::truncated_key(key);
        let bucket = match self.bucket_offsets.get(self.bucket(truncated_key)..) {
            Some(&[start, end, ..]) => &self.pairs[start as usize..end as usize],
            _ => &[],
        };
        let start = bucket.partition_point(|pair| pair >> VALUE_BITS < truncated_key);
        let end = bucket.partition_point(|pair| pair >> VALUE_BITS <= truncated_key);
        &bucket[start..end]
    }
}

/// The properties that distinguish listed words with the same text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct TermFlags {
    required: bool,
    /// The word is an initial, ends with a full stop, or may be truncated.
    shortened: bool,
    /// The word was written in a script that omits most vowels.
    unvowelled: bool,
    /// The word may be part of a person's name, for which matching is more tolerant.
    personal: bool,
}

/// A distinct listed word, as offsets into `texts` and `postings`. Each range ends where the next term's begins.
#[derive(Debug)]
struct Term {
    text_start: u32,
    postings_start: u32,
}

/// Consecutive terms with the same first letter, length and flags.
#[derive(Debug)]
struct TermGroup {
    /// The signature of the group's first term.
    signature: WordSignature,
    flags: TermFlags,
    terms: Range<usize>,
}

/// For each listed name, the masks of the query words and of the listed words that may be paired.
type CoverageMasks = Vec<(u32, u32)>;

#[derive(Debug, Default)]
pub(super) struct NameIndex {
    summaries: Vec<NameSummary>,
    terms: Vec<Term>,
    /// Sorted by first letter.
    groups: Vec<TermGroup>,
    /// The letters of each term, as a bit mask.
    letter_sets: Vec<u32>,
    texts: String,
    /// The packed name id and word position of every occurrence, grouped by term.
    postings: Vec<u32>,
    /// Term ids, keyed by phonetic hash, by text, and by text without the first letter.
    terms_by_key: PackedMultimap<32>,
    /// The postings of multi-word spans.
    spans: PackedMultimap<SPAN_BITS>,
    /// Zeroed scratch buffers, reused across queries.
    scratch_pool: Mutex<Vec<CoverageMasks>>,
}

impl NameIndex {
    /// Builds the index. Each item is a name, the kind of its entry, and whether the name is a weak alias.
    pub(super) fn new<'t>(names: impl Iterator<Item = (&'t str, EntryKind, bool)>) -> Self {
        let mut index = Self::default();
        let mut terms: HashMap<(Box<str>, TermFlags), u32> = HashMap::new();
        let mut occurrences: Vec<(u32, u32)> = Vec::new();
        for ((text, kind, weak), name_id) in names.zip(0_u32..) {
            let name = Name::parse(text);
            let summary = NameSummary::new(&name, kind, weak);
            let personal = summary.may_be_personal();
            index.summaries.push(summary);
            for span in name.spans.iter().filter(|span| !span.word_mask.is_power_of_two()) {
                let key = match (span.acronym, span.word_mask & name.required_mask) {
                    (true, _) => !span.text_hash,
                    (false, 0) => span.text_hash ^ OPTIONAL_KEY_SALT,
                    (false, _) => span.joined_key(personal),
                };
                let start = u64::from(name_id << POSITION_BITS | span.word_mask.trailing_zeros());
                (index.spans).push(key, start << LENGTH_BITS | u64::from(span.word_mask.count_ones()));
            }
            for (word, position) in name.words.into_iter().zip(0..) {
                let flags = TermFlags {
                    required: name.required_mask >> position & 1 == 1,
                    shortened: word.shortened,
                    unvowelled: word.unvowelled,
                    personal,
                };
                let next = terms.len() as u32;
                let term = *terms.entry((word.text.into(), flags)).or_insert(next);
                occurrences.push((term, name_id << POSITION_BITS | position));
            }
        }
        index.spans.finish();
        index.summaries.shrink_to_fit();
        let mut terms = Vec::from_iter(terms);
        terms.sort_unstable_by_key(|((text, flags), term)| (text.bytes().next(), text.len(), *flags, *term));
        occurrences.sort_unstable();
        index.postings.reserve_exact(occurrences.len());
        index.terms.reserve_exact(terms.len());
        index.letter_sets.reserve_exact(terms.len());
        for ((text, flags), term) in terms {
            index.add_term(&text, flags);
            let start = occurrences.partition_point(|(other, _)| *other < term);
            let term_occurrences = occurrences[start..].iter().take_while(|(other, _)| *other == term);
            index.postings.extend(term_occurrences.map(|(_, posting)| posting));
        }
        index.terms_by_key.finish();
        index.texts.shrink_to_fit();
        index
    }

    fn add_term(&mut self, text: &str, flags: TermFlags) {
        let term_id = self.terms.len() as u64;
        let span = Span::new(1, text, flags.unvowelled, false);
        if flags.required {
            let spellings = [span.text_hash, hash(text.bytes().skip(1)) ^ TAIL_KEY_SALT];
            (span.index_keys(flags.personal).chain(spellings)).for_each(|key| self.terms_by_key.push(key, term_id));
        } else {
            self.terms_by_key.push(span.text_hash ^ OPTIONAL_KEY_SALT, term_id);
        }
        self.terms.push(Term {
            text_start: self.texts.len() as u32,
            postings_start: self.postings.len() as u32,
        });
        let (signature, end) = (WordSignature::of(text), self.terms.len());
        let is_same_group = |group: &TermGroup| {
            (group.signature.first_letter, group.signature.length, group.flags)
                == (signature.first_letter, signature.length, flags)
        };
        match self.groups.last_mut() {
            Some(group) if is_same_group(group) => group.terms.end = end,
            _ => self.groups.push(TermGroup {
                signature,
                flags,
                terms: end - 1..end,
            }),
        }
        self.letter_sets.push(signature.letter_set);
        self.texts.push_str(text);
    }

    fn text(&self, term: usize) -> &str {
        let end = self
            .terms
            .get(term + 1)
            .map_or(self.texts.len(), |next| next.text_start as usize);
        &self.texts[self.terms[term].text_start as usize..end]
    }

    /// Returns the postings of `term`, sorted by name id.
    fn occurrences(&self, term: usize) -> &[u32] {
        let next = self.terms.get(term + 1);
        let end = next.map_or(self.postings.len(), |next| next.postings_start as usize);
        &self.postings[self.terms[term].postings_start as usize..end]
    }

    /// Returns a superset of the ids of the names that score at least `threshold` against the passage, in unspecified
    /// order.
    pub(super) fn candidates(&self, passage: &Passage, threshold: u8) -> Vec<usize> {
        let query = &passage.name;
        let lock_pool = || self.scratch_pool.lock().unwrap_or_else(PoisonError::into_inner);
        let reused = lock_pool().pop();
        let mut covered = reused.unwrap_or_else(|| vec![(0, 0); self.summaries.len()]);
        let bound = ScoreBound::new(passage, threshold);
        // Minor words, such as initials and generic words, cannot produce a hit unless another word matches too.
        let minor_words = bound.minor_words();
        // Collect terms and span keys, each with the mask of the query words that it may pair with.
        let (mut terms, mut short_forms, mut span_keys) = (Vec::new(), Vec::new(), Vec::new());
        for span in &query.spans {
            let optional_key =
                (span.word_mask & query.required_mask != 0).then_some(span.text_hash ^ OPTIONAL_KEY_SALT);
            let found = span
                .query_keys()
                .chain(optional_key)
                .flat_map(|key| self.terms_by_key.get(key));
            terms.extend(found.map(|term| (term as usize, span.word_mask)));
            let acronym = span.word_mask.is_power_of_two().then_some(!span.text_hash);
            let [sound_key, coarse_key] =
                [span.sound_hash, span.coarse_key()].map(|key| (!span.acronym).then_some(key));
            span_keys.extend(
                [sound_key, coarse_key, optional_key, acronym]
                    .into_iter()
                    .flatten()
                    .map(|key| (key, span.word_mask)),
            );
        }
        for (word, position) in query
            .words
            .iter()
            .zip(0..)
            .filter(|(_, position)| query.required_mask >> position & 1 == 1)
        {
            // A match cannot consist only of abbreviations (short forms), so they normally need not select candidates.
            // But an abbreviation plus a required minor word can be a match. If the query has such a word, treat
            // abbreviations like any other term.
            self.for_each_similar_term(word, |term, is_short_form| {
                match is_short_form && minor_words & query.required_mask == 0 {
                    true => short_forms.push((term, 1_u32 << position)),
                    false => terms.push((term, 1 << position)),
                }
            });
        }
        terms.sort_unstable();
        let terms = terms.chunk_by(|a, b| a.0 == b.0);
        let terms = Vec::from_iter(
            terms.map(|same_term| (same_term[0].0, same_term.iter().fold(0, |set, (_, words)| set | words))),
        );
        let mut candidate_ids: Vec<usize> = Vec::new();
        // The first pass collects candidates. The second only adds minor words and short forms to the masks of those
        // candidates.
        for is_first_pass in [true, false] {
            let wanted = (!is_first_pass).then(|| Vec::clone(&candidate_ids));
            let mut mark_pairable = |words: u32, (name, listed): (usize, u32)| {
                let masks = &mut covered[name];
                if masks.0 == 0 {
                    if !is_first_pass {
                        return;
                    }
                    candidate_ids.push(name);
                }
                *masks = (masks.0 | words, masks.1 | listed);
            };
            let belongs_to_pass = |words: u32| is_first_pass == (words & !minor_words != 0);
            for &(key, words) in span_keys.iter().filter(|(_, words)| belongs_to_pass(*words)) {
                let pairs = self.spans.pairs_for(key);
                visit_postings(pairs, wanted.as_deref(), decode_span, |posting| {
                    mark_pairable(words, posting)
                });
            }
            let terms = terms.iter().filter(|(_, words)| belongs_to_pass(*words));
            for &(term, words) in terms.chain(short_forms.iter().filter(|_| !is_first_pass)) {
                let postings = self.occurrences(term);
                visit_postings(postings, wanted.as_deref(), decode_word, |posting| {
                    mark_pairable(words, posting)
                });
            }
        }
        candidate_ids.retain(|&name| {
            let (paired_query, paired_listed) = std::mem::take(&mut covered[name]);
            bound.is_candidate(self.summaries[name], paired_query, paired_listed)
        });
        lock_pool().push(covered);
        candidate_ids
    }

    /// Calls `visit(term, is_short_form)` for each required term that is within a few edits of `word`, abbreviates it,
    /// or is abbreviated by it. A single-letter `word` would match too many terms, so [`ScoreBound::is_candidate`] handles
    /// that case instead.
    fn for_each_similar_term(&self, word: &Word, mut visit: impl FnMut(usize, bool)) {
        let (text, signature) = (word.text.as_str(), word.signature);
        let [first, rest @ ..] = text.as_bytes() else { return };
        let edits = |listed: &str| spelling::edit_distance((text, signature), (listed, WordSignature::of(listed)));
        let mut short_forms = word.short_forms().to_vec();
        short_forms.dedup();
        short_forms.retain(|form| form.len() >= MIN_ABBREVIATION_LETTERS);
        // Compute the letters common to all short forms, and their minimum length.
        let common_signature = short_forms.iter().map(|form| WordSignature::of(form));
        let common_signature = common_signature.fold(signature, |all, form| WordSignature {
            letter_set: all.letter_set & form.letter_set,
            length: all.length.min(form.length),
            ..all
        });
        let start = self
            .groups
            .partition_point(|group| group.signature.first_letter < *first);
        let groups = self.groups[start..]
            .iter()
            .take_while(|group| group.signature.first_letter == *first);
        for group in groups.filter(|group| group.flags.required) {
            let (length, shortened) = (group.signature.length, group.flags.shortened);
            let terms = self.letter_sets[group.terms.clone()].iter().zip(group.terms.clone());
            let terms = terms.map(|(&letter_set, term)| {
                (
                    WordSignature {
                        letter_set,
                        ..group.signature
                    },
                    term,
                )
            });
            if let Some(edit_limit) = max_edits(signature, group.signature, group.flags.personal) {
                let similar_terms = terms
                    .clone()
                    .filter(|(other, _)| signature.may_be_close(*other, edit_limit));
                let similar_terms =
                    similar_terms.filter(|(_, term)| edits(self.text(*term)).is_some_and(|edits| edits <= edit_limit));
                similar_terms.for_each(|(_, term)| visit(term, false));
            }
            if length > common_signature.length && (word.shortened && !rest.is_empty() || !short_forms.is_empty()) {
                let is_expansion = |listed: &str| {
                    word.shortened && listed.starts_with(text)
                        || short_forms.iter().any(|form| spelling::abbreviates(form, listed))
                };
                let expansions = terms.clone().filter(|(other, term)| {
                    common_signature.may_abbreviate(*other)
                        && self.text(*term) != text
                        && is_expansion(self.text(*term))
                });
                expansions.for_each(|(_, term)| visit(term, true));
            }
            if length < signature.length && shortened {
                let abbreviations =
                    terms.filter(|(other, term)| other.may_abbreviate(signature) && text.starts_with(self.text(*term)));
                abbreviations.for_each(|(_, term)| visit(term, true));
            }
        }
        // If the first letters differ, only one edit is allowed: the first letter is replaced, dropped, added, or
        // swapped with the second.
        let tail = hash(rest.iter().copied());
        let swapped = hash(rest.iter().take(1).chain([first]).chain(rest.iter().skip(1)).copied());
        let keys = [tail ^ TAIL_KEY_SALT, tail, hash(text.bytes()) ^ TAIL_KEY_SALT, swapped];
        let terms = keys.into_iter().flat_map(|key| self.terms_by_key.get(key));
        (terms
            .map(|term| term as usize)
            .filter(|term| edits(self.text(*term)).is_some()))
        .for_each(|term| visit(term, false));
    }
}

/// Returns the name id and single-word mask of a term's posting.
fn decode_word(posting: u32) -> (usize, u32) {
    ((posting >> POSITION_BITS) as usize, 1 << (posting % 32))
}

/// Returns the name id and word mask of a pair in [`NameIndex::spans`].
fn decode_span(pair: u64) -> (usize, u32) {
    let value = PackedMultimap::<SPAN_BITS>::value(pair);
    let (posting, length) = ((value >> LENGTH_BITS) as usize, value as usize % (1 << LENGTH_BITS));
    let start = posting % 32;
    (posting >> POSITION_BITS, range_mask(start, start + length))
}

/// Visits `postings`, which must be sorted by name id. May skip those of names that are not `wanted`, because a word such
/// as "Trading" occurs in far more names than a query has candidates.
fn visit_postings<T: Copy>(
    postings: &[T],
    wanted: Option<&[usize]>,
    decode: impl Fn(T) -> (usize, u32),
    mut visit: impl FnMut((usize, u32)),
) {
    let Some(names) = wanted.filter(|names| names.len() * POSTINGS_PER_SEARCH < postings.len()) else {
        postings.iter().for_each(|posting| visit(decode(*posting)));
        return;
    };
    for &name in names {
        let start = postings.partition_point(|posting| decode(*posting).0 < name);
        let rest = postings[start..].iter().map(|posting| decode(*posting));
        rest.take_while(|(other, _)| *other == name).for_each(&mut visit);
    }
}
