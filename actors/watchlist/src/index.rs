//! An in-memory index over watch lists.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use serde::Serialize;

use crate::error::QueryError;
use crate::list::{Entry, MAX_NAME_CHARS, Watchlist, normalize_identifier};
use crate::matching::name::{Name, Role};
use crate::matching::spelling::{self, MAX_EDITS, Signature};
use crate::matching::{MATCHER_VERSION, compare};

/// The part of an entry that matched.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MatchedOn {
    /// An identifier, exactly.
    Identifier,
    /// The primary name.
    Name,
    /// An alias.
    Alias,
    /// An alias that the publisher marks as weak.
    WeakAlias,
}

/// An entry that matches a query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Hit<'i> {
    /// The position of the list in [`Index::lists`].
    pub list: usize,
    /// The list's [`Watchlist::sha256`].
    pub list_sha256: &'i str,
    /// The entry.
    pub entry: &'i Entry,
    /// The part of the entry that matched.
    pub matched_on: MatchedOn,
    /// The listed name or identifier that matched best.
    pub matched: &'i str,
    /// 1 to 100. An identifier always scores 100.
    pub score: u8,
    /// An explanation for the reviewing officer.
    pub reason: String,
    /// The [`MATCHER_VERSION`] that produced the score.
    pub matcher_version: u32,
}

/// The position of a name or identifier.
#[derive(Debug, Clone, Copy)]
struct Location {
    list: usize,
    entry: usize,
    item: usize,
}

/// Words of one listed name.
#[derive(Debug, Clone, Copy)]
struct Posting {
    name: u32,
    words: u32,
}

/// The distinct listed words of one length. The signatures are stored apart so that scanning them is fast.
#[derive(Debug, Default)]
struct Words {
    signatures: Vec<Signature>,
    postings: Vec<(String, Vec<Posting>)>,
}

/// Watch lists prepared for queries.
#[derive(Debug, Default)]
pub struct Index {
    lists: Vec<Watchlist>,
    names: Vec<(Location, Name)>,
    /// `required` and `has_shortened` of each name, stored compactly.
    summaries: Vec<(u32, bool)>,
    /// Sorted by key.
    spans: Vec<(u64, Posting)>,
    words_by_length: BTreeMap<usize, Words>,
    identifiers: HashMap<String, Vec<Location>>,
}

impl Index {
    /// Indexes the names and identifiers of the lists.
    pub fn new(lists: Vec<Watchlist>) -> Self {
        let mut index = Self::default();
        for (list, watchlist) in lists.iter().enumerate() {
            for (entry, listed) in watchlist.entries.iter().enumerate() {
                for (item, name) in listed.names.iter().enumerate() {
                    index
                        .names
                        .push((Location { list, entry, item }, Name::parse(&name.text)));
                }
                for (item, identifier) in listed.identifiers.iter().enumerate() {
                    let locations = index.identifiers.entry(identifier.value.clone()).or_default();
                    locations.push(Location { list, entry, item });
                }
            }
        }
        let mut words: BTreeMap<&str, Vec<Posting>> = BTreeMap::new();
        for ((_, parsed), name) in index.names.iter().zip(0..) {
            index.summaries.push((parsed.required, parsed.has_shortened));
            for span in &parsed.spans {
                index.spans.extend(span.index_keys().map(|key| {
                    (
                        key,
                        Posting {
                            name,
                            words: span.words,
                        },
                    )
                }));
            }
            for (at, word) in parsed
                .words
                .iter()
                .enumerate()
                .filter(|(at, _)| parsed.required >> at & 1 == 1)
            {
                words
                    .entry(&word.text)
                    .or_default()
                    .push(Posting { name, words: 1 << at });
            }
        }
        index.spans.sort_unstable_by_key(|(key, posting)| (*key, posting.name));
        for (word, postings) in words {
            let signature = Signature::of(word);
            let words = index.words_by_length.entry(signature.length()).or_default();
            words.signatures.push(signature);
            words.postings.push((word.to_owned(), postings));
        }
        index.lists = lists;
        index
    }

    /// The indexed lists, in the order given.
    pub fn lists(&self) -> &[Watchlist] {
        &self.lists
    }

    /// The entries that have this identifier, of any kind, after [`normalize_identifier`]; in list order.
    ///
    /// # Errors
    /// The identifier is empty or too long.
    pub fn check_identifier(&self, identifier: &str) -> Result<Vec<Hit<'_>>, QueryError> {
        check_query(identifier)?;
        let locations = self.identifiers.get(&normalize_identifier(identifier));
        let hits = locations.into_iter().flatten().map(|&location| {
            let listed = &self.entry(location).identifiers[location.item];
            let reason = format!("same {}: {}", listed.kind, listed.value);
            self.hit(location, MatchedOn::Identifier, &listed.value, 100, reason)
        });
        Ok(hits.collect())
    }

    /// The entries with a name that scores at least `threshold`: one hit per entry, best first, ties in list order.
    ///
    /// # Errors
    /// The name is empty or too long.
    pub fn check_name(&self, name: &str, threshold: u8) -> Result<Vec<Hit<'_>>, QueryError> {
        let query = parse_query(name)?;
        Ok(self.score(&query, self.candidates(&query), threshold))
    }

    /// Returns the same hits as [`Self::check_name`] by comparing with every name. Use it to verify the index.
    ///
    /// # Errors
    /// The name is empty or too long.
    pub fn check_name_exhaustively(&self, name: &str, threshold: u8) -> Result<Vec<Hit<'_>>, QueryError> {
        Ok(self.score(&parse_query(name)?, (0..self.names.len()).collect(), threshold))
    }

    /// A superset of the names that `compare` accepts, in order.
    fn candidates(&self, query: &Name) -> Vec<usize> {
        // For each listed name: the query's words and its own words that may have a partner.
        let mut covered = vec![(0_u32, 0_u32); self.names.len()];
        let mut cover = |words: u32, posting: &Posting| {
            let (in_query, in_list) = &mut covered[posting.name as usize];
            *in_query |= words;
            *in_list |= posting.words;
        };
        for span in &query.spans {
            for key in span.query_keys() {
                let start = self.spans.partition_point(|(other, _)| *other < key);
                for (_, posting) in self.spans[start..].iter().take_while(|(other, _)| *other == key) {
                    cover(span.words, posting);
                }
            }
        }
        for (at, word) in query.words.iter().enumerate() {
            if !matches!(word.role, Role::Distinctive | Role::Generic) {
                continue;
            }
            let length = word.signature.length();
            for (_, words) in self
                .words_by_length
                .range(length.saturating_sub(MAX_EDITS)..=length + MAX_EDITS)
            {
                for (signature, (text, postings)) in words.signatures.iter().zip(&words.postings) {
                    if word.signature.may_be_close(*signature)
                        && spelling::edits((&word.text, word.signature), (text, *signature)).is_some()
                    {
                        postings.iter().for_each(|posting| cover(1 << at, posting));
                    }
                }
            }
        }
        let is_candidate = |&name: &usize| {
            let ((in_query, in_list), (required, has_shortened)) = (covered[name], self.summaries[name]);
            if in_query & query.required == 0 || in_list & required == 0 {
                return false;
            }
            let complete = |in_query: u32, in_list: u32| query.required & !in_query == 0 || required & !in_list == 0;
            complete(in_query, in_list)
                || (has_shortened || query.has_shortened) && {
                    let (more_in_query, more_in_list) = query.shortened_pairs(&self.names[name].1);
                    complete(in_query | more_in_query, in_list | more_in_list)
                }
        };
        (0..covered.len()).filter(is_candidate).collect()
    }

    fn score(&self, query: &Name, candidates: Vec<usize>, threshold: u8) -> Vec<Hit<'_>> {
        let mut matches = Vec::new();
        for candidate in candidates {
            let (location, name) = &self.names[candidate];
            let entry = self.entry(*location);
            let comparison = compare(query, name, entry.kind, entry.names[location.item].weak);
            if let Some(comparison) = comparison.filter(|comparison| comparison.score >= threshold) {
                matches.push((*location, name, comparison));
            }
        }
        matches.sort_by_key(|(at, _, comparison)| (at.list, at.entry, Reverse(comparison.score)));
        matches.dedup_by_key(|(at, ..)| (at.list, at.entry));
        matches.sort_by_key(|(.., comparison)| Reverse(comparison.score));
        let hits = matches.into_iter().map(|(location, name, comparison)| {
            let listed = &self.entry(location).names[location.item];
            let matched_on = match (listed.weak, location.item) {
                (true, _) => MatchedOn::WeakAlias,
                (false, 0) => MatchedOn::Name,
                (false, _) => MatchedOn::Alias,
            };
            self.hit(
                location,
                matched_on,
                &listed.text,
                comparison.score,
                comparison.reason(query, name),
            )
        });
        hits.collect()
    }

    fn entry(&self, location: Location) -> &Entry {
        &self.lists[location.list].entries[location.entry]
    }

    fn hit<'i>(&'i self, at: Location, matched_on: MatchedOn, matched: &'i str, score: u8, reason: String) -> Hit<'i> {
        Hit {
            list: at.list,
            list_sha256: &self.lists[at.list].sha256,
            entry: self.entry(at),
            matched_on,
            matched,
            score,
            reason,
            matcher_version: MATCHER_VERSION,
        }
    }
}

fn check_query(text: &str) -> Result<(), QueryError> {
    if text.chars().count() > MAX_NAME_CHARS {
        return Err(QueryError::TooLong);
    }
    (!normalize_identifier(text).is_empty())
        .then_some(())
        .ok_or(QueryError::Empty)
}

fn parse_query(text: &str) -> Result<Name, QueryError> {
    check_query(text).map(|()| Name::parse(text))
}
