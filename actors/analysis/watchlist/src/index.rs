//! An in-memory index over watch lists.

mod details;
mod names;

use std::cell::LazyCell;
use std::cmp::Reverse;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use serde::Serialize;

use self::details::{PartyDetails, identifier_kind};
use self::names::NameIndex;
use crate::error::QueryError;
use crate::list::{Entry, EntryKind, Format, IdentifierKind, MAX_NAME_CHARS, Watchlist, normalize_identifier};
use crate::matching::MATCHER_VERSION;
use crate::matching::name::Name;
use crate::matching::query::{Corroboration, Query};
use crate::matching::spelling::hash;
use crate::matching::vessel::{is_same_name, vessel_names};
use crate::read::cell_numbers::extract_identifiers;

/// A match that looks coincidental normally loses points. A port's own lists are exempt if they have fewer entries than
/// this, because short lists produce few coincidences.
const LONG_LIST_MIN_ENTRIES: usize = 1_000;
/// A shorter number in free text could be a postcode, a quantity or a tax office code.
const MIN_EMBEDDED_IDENTIFIER_CHARS: usize = 10;
/// The score threshold for vessel candidates. Low enough to find a listed vessel whose prefix, such as "Tanker", counts
/// as an extra word.
const VESSEL_CANDIDATE_SCORE: u8 = 50;

/// The part of an entry that matched.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MatchedOn {
    /// An identifier, matched exactly.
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
    /// The match score, from 1 to 100. An identifier always scores 100.
    pub score: u8,
    /// An explanation for the reviewing officer.
    pub reason: String,
    /// The typed form of `reason`.
    #[serde(skip)]
    pub facts: Detail,
    /// The [`MATCHER_VERSION`] that produced the score.
    pub matcher_version: u32,
}

/// The position of a name or identifier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Location {
    list: u32,
    entry: u32,
    /// Index into the entry's names or identifiers. Name 0 is the primary name.
    item: u32,
}

/// Watch lists prepared for queries.
#[derive(Debug, Default)]
pub struct Index {
    lists: Vec<Watchlist>,
    /// The location of each name, indexed by its id in `names`.
    locations: Vec<Location>,
    names: NameIndex,
    /// The hash and location of each identifier, sorted by hash.
    identifiers: Vec<(u32, Location)>,
}

impl Index {
    /// Indexes the names and identifiers of the lists.
    pub fn new(lists: Vec<Watchlist>) -> Self {
        let mut locations = Vec::with_capacity(lists.iter().map(Watchlist::name_count).sum());
        let mut identifiers = Vec::with_capacity(lists.iter().map(Watchlist::identifier_count).sum());
        for (watchlist, list) in lists.iter().zip(0..) {
            for (listed, entry) in watchlist.entries.iter().zip(0..) {
                let location = |item| Location { list, entry, item };
                locations.extend((0..).take(listed.names.len()).map(location));
                let keys = listed
                    .identifiers
                    .iter()
                    .map(|identifier| identifier_key(&identifier.value));
                identifiers.extend(keys.zip((0..).map(location)));
            }
        }
        identifiers.sort_unstable();
        let entries = lists.iter().flat_map(|list| &list.entries);
        let names = entries.flat_map(|entry| {
            entry
                .names
                .iter()
                .map(|name| (name.text.as_str(), entry.kind, name.weak))
        });
        Self {
            names: NameIndex::new(names),
            lists,
            locations,
            identifiers,
        }
    }

    /// Returns the indexed lists, in their original order.
    pub fn lists(&self) -> &[Watchlist] {
        &self.lists
    }

    /// Returns the entries that have this identifier after [`normalize_identifier`], in list order. Identifiers of any
    /// kind match, except that a query labelled as an IMO number never matches a passport or tax number.
    ///
    /// # Errors
    /// Fails if the identifier is empty or too long.
    pub fn check_identifier(&self, identifier: &str) -> Result<Vec<Hit<'_>>, QueryError> {
        validate_query(identifier)?;
        let value = normalize_identifier(identifier);
        let is_imo = !value.starts_with("IMO") && identifier.trim_start().to_ascii_uppercase().starts_with("IMO");
        let key = identifier_key(&value);
        let start = self.identifiers.partition_point(|(other, _)| *other < key);
        let same_key = self.identifiers[start..].iter().take_while(|(other, _)| *other == key);
        let hits = same_key.filter_map(|&(_, location)| {
            let listed = &self.entry(location).identifiers[location.item as usize];
            let other_scheme = is_imo && matches!(listed.kind, IdentifierKind::Passport | IdentifierKind::Tax);
            (listed.value == value && !other_scheme).then(|| {
                let kind = identifier_kind(listed.kind);
                let facts = detail!("match-same-identifier", kind, identifier = listed.value);
                self.hit(location, MatchedOn::Identifier, &listed.value, 100, facts)
            })
        });
        Ok(hits.collect())
    }

    /// Returns the entries whose identifier appears in free text, such as an address. The identifier must be written
    /// with at least 10 letters or digits, as in `IMO 9000003`.
    pub fn check_identifiers_in(&self, text: &str) -> Vec<Hit<'_>> {
        if self.identifiers.is_empty() || !text.contains(char::is_numeric) {
            return Vec::new();
        }
        let words = text
            .split(|c: char| !c.is_alphanumeric())
            .filter(|word| word.contains(char::is_numeric));
        let mut numbers = extract_identifiers(text);
        numbers.extend(words.map(str::to_owned));
        numbers
            .retain(|number| number.chars().filter(|c| c.is_alphanumeric()).count() >= MIN_EMBEDDED_IDENTIFIER_CHARS);
        numbers.sort_unstable();
        numbers.dedup();
        Vec::from_iter(
            numbers
                .iter()
                .flat_map(|number| self.check_identifier(number).unwrap_or_default()),
        )
    }

    /// Returns the entries with a name that scores at least `threshold` against all or part of `name`. There is one hit
    /// per entry, best first, with ties in list order.
    ///
    /// # Errors
    /// Fails if the name is empty or too long.
    pub fn check_name(&self, name: &str, threshold: u8) -> Result<Vec<Hit<'_>>, QueryError> {
        self.check_party(name, &[], threshold)
    }

    /// Like `check_name`, but also takes the party's address, country code and identifiers as `details`. A likely
    /// chance match is not penalised if the entry shares a country or identifier with the party. Details never lower a
    /// score.
    ///
    /// # Errors
    /// Fails if the name is empty or too long.
    pub fn check_party(&self, name: &str, details: &[&str], threshold: u8) -> Result<Vec<Hit<'_>>, QueryError> {
        Ok(self.search(&parse_query(name)?, &[&[name], details].concat(), threshold))
    }

    /// Like `check_name`, but for text that is not expected to contain a name, such as a goods description. A name must
    /// be complete and distinctive, or follow a phrase such as "notify". Vessels and aircraft are excluded.
    ///
    /// # Errors
    /// Fails if the text is empty or too long.
    pub fn check_prose(&self, text: &str, threshold: u8) -> Result<Vec<Hit<'_>>, QueryError> {
        Ok(self.search(&parse_query(text)?.into_prose(), &[text], threshold))
    }

    /// Returns the vessels whose name equals any of the [`vessel_names`] in `text`. Merely similar names do not match,
    /// because ships in a fleet have similar names.
    ///
    /// # Errors
    /// Fails if the text is empty or too long.
    pub fn check_vessel(&self, text: &str) -> Result<Vec<Hit<'_>>, QueryError> {
        validate_query(text)?;
        let mut hits: Vec<Hit<'_>> = Vec::new();
        for name in vessel_names(text) {
            let query = Query::parse(name);
            let passages = query.passages.iter();
            let mut candidates =
                Vec::from_iter(passages.flat_map(|passage| self.names.candidates(passage, VESSEL_CANDIDATE_SCORE)));
            candidates.sort_unstable();
            for location in candidates.into_iter().map(|candidate| self.locations[candidate]) {
                let entry = self.entry(location);
                let listed = &entry.names[location.item as usize];
                let is_new = hits.iter().all(|hit| !std::ptr::eq(hit.entry, entry));
                if entry.kind == EntryKind::Vessel && !listed.weak && is_new && is_same_name(name, &listed.text) {
                    let matched_on = if location.item == 0 {
                        MatchedOn::Name
                    } else {
                        MatchedOn::Alias
                    };
                    hits.push(self.hit(
                        location,
                        matched_on,
                        &listed.text,
                        100,
                        detail!("match-same-vessel-name", name),
                    ));
                }
            }
        }
        Ok(hits)
    }

    fn search(&self, query: &Query, details: &[&str], threshold: u8) -> Vec<Hit<'_>> {
        let passages = query.passages.iter();
        let mut candidates = Vec::from_iter(passages.flat_map(|passage| self.names.candidates(passage, threshold)));
        candidates.sort_unstable();
        candidates.dedup();
        self.score(query, details, candidates, threshold)
    }

    /// Returns the same hits as [`Self::check_name`] by comparing with every name. Use it to verify the index.
    ///
    /// # Errors
    /// Fails if the name is empty or too long.
    pub fn check_name_exhaustively(&self, name: &str, threshold: u8) -> Result<Vec<Hit<'_>>, QueryError> {
        Ok(self.score(
            &parse_query(name)?,
            &[name],
            (0..self.locations.len()).collect(),
            threshold,
        ))
    }

    fn score(&self, query: &Query, details: &[&str], candidates: Vec<usize>, threshold: u8) -> Vec<Hit<'_>> {
        let details = LazyCell::new(|| PartyDetails::extract(details.iter().copied()));
        let matches = candidates.into_iter().filter_map(|candidate| {
            let location = self.locations[candidate];
            let entry = self.entry(location);
            let listed = &entry.names[location.item as usize];
            let list = &self.lists[location.list as usize];
            let corroboration = || match list.format {
                Format::PlainCsv | Format::PlainXlsx if list.entries.len() < LONG_LIST_MIN_ENTRIES => {
                    Corroboration::ShortList
                }
                _ => details
                    .shared_with(entry)
                    .map_or(Corroboration::None, Corroboration::Shared),
            };
            let name_match = query.best_match(
                &Name::parse(&listed.text),
                entry.kind,
                listed.weak,
                threshold,
                &corroboration,
            )?;
            Some((location, listed, name_match))
        });
        let mut matches = Vec::from_iter(matches);
        matches.sort_by_key(|(position, _, name_match)| (position.list, position.entry, Reverse(name_match.score)));
        matches.dedup_by_key(|(position, ..)| (position.list, position.entry));
        matches.sort_by_key(|(.., name_match)| Reverse(name_match.score));
        let hits = matches.into_iter().map(|(location, listed, name_match)| {
            let matched_on = match (listed.weak, location.item) {
                (true, _) => MatchedOn::WeakAlias,
                (false, 0) => MatchedOn::Name,
                (false, _) => MatchedOn::Alias,
            };
            self.hit(location, matched_on, &listed.text, name_match.score, name_match.facts)
        });
        hits.collect()
    }

    fn entry(&self, location: Location) -> &Entry {
        &self.lists[location.list as usize].entries[location.entry as usize]
    }

    fn hit<'i>(
        &'i self,
        location: Location,
        matched_on: MatchedOn,
        matched: &'i str,
        score: u8,
        facts: Detail,
    ) -> Hit<'i> {
        Hit {
            list: location.list as usize,
            list_sha256: &self.lists[location.list as usize].sha256,
            entry: self.entry(location),
            matched_on,
            matched,
            score,
            reason: facts.to_string(),
            facts,
            matcher_version: MATCHER_VERSION,
        }
    }
}

fn identifier_key(value: &str) -> u32 {
    hash(value.bytes()) as u32
}

fn validate_query(text: &str) -> Result<(), QueryError> {
    if text.chars().count() > MAX_NAME_CHARS {
        return Err(QueryError::TooLong);
    }
    (!normalize_identifier(text).is_empty())
        .then_some(())
        .ok_or(QueryError::Empty)
}

fn parse_query(text: &str) -> Result<Query, QueryError> {
    validate_query(text).map(|()| Query::parse(text))
}
