//! Converts inspections and queries to full-text terms. Every condition except the date, the disposition and the tier is
//! a term, so FTS5 can evaluate any combination by intersecting posting lists, newest first.

use std::collections::BTreeSet;

use portcullis_domain::id::TerminalId;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::routing::{BillNo, Routing, VesselCall, search_key};
use portcullis_domain::search::{Query, officers, threats};

use crate::images::has_image;

/// Shorter words match whole words only, because a prefix query would have to merge a large part of the index.
const MIN_PREFIX_CHARS: usize = 3;

/// The columns of the full-text table for one inspection.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Terms {
    /// The goods descriptions.
    pub(crate) goods: String,
    /// All other searchable fields, as terms that start with a tag for the field. The container number and the vessels'
    /// names are split into trigrams. Finds and officers' names are split into words. There is one term for each
    /// commodity code, origin, terminal, examination, bill of lading, vessel id, voyage, direction,
    /// seal, reference and threat.
    pub(crate) codes: String,
}

impl Terms {
    pub(crate) fn from_inspection(case: &Inspection) -> Self {
        let items = || case.manifest.goods.iter();
        let mut codes = trigrams(case.equipment.as_str());
        codes.extend(items().map(|item| term(HS_CODE, &item.commodity_code)));
        codes.extend(items().map(|item| term(ORIGIN, &item.origin)));
        codes.extend(case.targeting.examination_has_finds().map(|_| EXAMINED.to_owned()));
        let is_reviewed = case.image_reviews.iter().any(|review| review.outcome.is_some());
        codes.extend(is_reviewed.then(|| REVIEWED.to_owned()));
        codes.extend(has_image(case).then(|| IMAGED.to_owned()));
        codes.push(terminal_term(&case.terminal));
        let routing = case.routing();
        codes.extend(routing.direction.map(|value| term(DIRECTION, value.as_str())));
        codes.extend(routing_terms(
            case.documents().map(|value| &value.routing).chain([&routing]),
        ));
        for declared in case.documents() {
            codes.extend(declared.seals.iter().map(|seal| unicode_term(SEAL, seal)));
            let reference = declared.document.as_ref().and_then(|value| value.reference.as_ref());
            codes.extend(reference.map(|value| unicode_term(REFERENCE, value)));
            // The document itself shows its reference without the tag that the reader adds.
            let untagged = reference.and_then(|value| value.rsplit_once('@'));
            codes.extend(untagged.map(|(value, _)| unicode_term(REFERENCE, value)));
        }
        let records = &case.targeting.examinations;
        let seals = records.iter().map(|record| &record.examination.new_seal);
        codes.extend(
            seals
                .filter(|seal| !seal.is_empty())
                .map(|seal| unicode_term(NEW_SEAL, seal)),
        );
        codes.extend((case.targeting.examination_has_finds() == Some(true)).then(|| HAS_FIND.to_owned()));
        for find in records.last().iter().flat_map(|record| &record.examination.finds) {
            codes.extend(word_terms(FIND_WORD, &format!("{} {}", find.goods, find.family.name())));
        }
        codes.extend(threats(case).iter().map(|threat| unicode_term(THREAT, threat)));
        codes.extend(officers(case).flat_map(|officer| officer_terms(officer.as_str())));
        let goods: Vec<String> = items().map(|item| segment_words(&item.description)).collect();
        Self {
            goods: goods.join(" "),
            codes: codes.join(" "),
        }
    }
}

// Each term in the `codes` column starts with one of these tags. Tags start with a digit, so that prefix queries for
// words do not scan these terms.
const CONTAINER_TRIGRAM: &str = "0c";
const HS_CODE: &str = "0h";
const ORIGIN: &str = "0o";
pub(crate) const EXAMINED: &str = "0e";
pub(crate) const REVIEWED: &str = "1r";
pub(crate) const IMAGED: &str = "1i";
const TERMINAL: &str = "0m";
const BILL: &str = "0b";
/// A bill of lading number without the carrier code at its start.
const BILL_STEM: &str = "0a";
const DIRECTION: &str = "0r";
const VESSEL_NAME: &str = "0n";
const VESSEL_ID: &str = "0i";
const VOYAGE: &str = "0v";
const SEAL: &str = "0s";
const NEW_SEAL: &str = "0w";
const REFERENCE: &str = "0z";
const HAS_FIND: &str = "0g";
const FIND_WORD: &str = "0f";
const THREAT: &str = "0x";
const OFFICER: &str = "0p";

/// Returns the distinct terms for bills, vessels and voyages. The trigrams of a name stay adjacent, for phrase queries.
fn routing_terms<'a>(routings: impl Iterator<Item = &'a Routing>) -> BTreeSet<String> {
    let (mut terms, mut names, mut ids) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for routing in routings {
        for bill in &routing.bills {
            terms.extend(
                bill.number
                    .spellings()
                    .zip([BILL, BILL_STEM])
                    .map(|(value, tag)| unicode_term(tag, value.as_str())),
            );
        }
        for call in routing.inbound.iter().chain(&routing.outbound) {
            names.insert(&call.vessel_name);
            ids.insert(&call.vessel_id);
            terms.extend((!call.voyage.is_empty()).then(|| unicode_term(VOYAGE, &call.voyage_key())));
        }
        let vessels = &routing.details.vessels;
        names.extend(vessels.iter().filter(|value| value.chars().any(char::is_alphabetic)));
        ids.extend(vessels);
    }
    terms.extend(names.into_iter().map(|name| vessel_name_trigrams(name).join(" ")));
    terms.extend(
        ids.into_iter()
            .map(|id| vessel_id_term(id))
            .filter(|term| term != VESSEL_ID),
    );
    terms
}

/// Returns the query terms for a bill. The query or the indexed bill may lack the carrier code, but bills with
/// different carrier codes do not match.
fn bill_terms(bill: &BillNo) -> impl Iterator<Item = String> {
    let full_number_terms = bill.spellings().map(|spelling| unicode_term(BILL, spelling.as_str()));
    full_number_terms.chain([unicode_term(BILL_STEM, bill.as_str())])
}

fn officer_terms(name: &str) -> Vec<String> {
    word_terms(OFFICER, name.trim_start_matches("person/"))
}

/// Returns a tagged term for each word of a find or a name. These words must stay out of the `goods` column, which
/// callers without a customs role can search.
fn word_terms(tag: &str, text: &str) -> Vec<String> {
    let text = segment_words(text);
    let words = text.split(|c: char| !c.is_alphanumeric());
    words
        .filter(|word| !word.is_empty())
        .map(|word| unicode_term(tag, word))
        .collect()
}

/// Like [`term`], for a name or number in any script.
fn unicode_term(tag: &str, text: &str) -> String {
    let kept = text.chars().filter(|c| c.is_alphanumeric());
    tag.chars().chain(kept).collect()
}

fn vessel_id_term(id: &str) -> String {
    unicode_term(VESSEL_ID, search_key(id).trim_start_matches("IMO"))
}

/// Returns the trigram at each position of a name. The last two are truncated, so that any one- or two-character
/// substring is a prefix of some term.
fn vessel_name_trigrams(name: &str) -> Vec<String> {
    let chars = Vec::from_iter(name.chars().filter(|c| c.is_alphanumeric()));
    let trigram_at = |at| VESSEL_NAME.chars().chain(chars[at..].iter().copied().take(3)).collect();
    (0..chars.len()).map(trigram_at).collect()
}

/// Matches a part of a vessel's name, or its whole id.
fn vessel_condition(text: &str) -> String {
    let id = vessel_id_term(text);
    let name = match vessel_name_trigrams(text).as_slice() {
        [] => String::new(),
        [short] | [short, _] => format!(" OR \"{short}\"*"),
        [full_trigrams @ .., _, _] => format!(" OR \"{}\"", full_trigrams.join(" ")),
    };
    format!("codes:(\"{id}\"{name})")
}

/// Encodes the terminal ID as digits, because the tokenizer would conflate `T-1`, `T1` and `t1`.
fn terminal_term(terminal: &TerminalId) -> String {
    let digits = terminal.as_str().bytes().map(|byte| format!("{byte:03}"));
    std::iter::once(TERMINAL.to_owned()).chain(digits).collect()
}

/// Like [`expression`], for the inspections of these terminals; `None` if there are no terminals.
pub(crate) fn expression_for_terminals(query: &Query, terminals: &BTreeSet<TerminalId>) -> Option<String> {
    let terminal_condition = match_any(terminals.iter().map(terminal_term), "")?;
    Some(Vec::from_iter(std::iter::once(terminal_condition).chain(expression(query))).join(" AND "))
}

/// Like [`expression`], for inspections with the term `flag`.
pub(crate) fn expression_with_flag(flag: &str, query: &Query) -> String {
    let all: Vec<String> = match_any([flag.to_owned()], "")
        .into_iter()
        .chain(expression(query))
        .collect();
    all.join(" AND ")
}

/// Builds the FTS5 expression for `query`, or returns `None` if none of its conditions is a term. User input appears only inside
/// quoted strings.
pub(crate) fn expression(query: &Query) -> Option<String> {
    let container = (!query.container.is_empty()).then(|| trigrams(&query.container).join(" "));
    let call = (!query.voyage.is_empty()).then(|| VesselCall {
        voyage: query.voyage.as_str().into(),
        ..VesselCall::default()
    });
    let seal_tags = [SEAL].into_iter().chain(query.examiners_seals.then_some(NEW_SEAL));
    let seals = seal_tags.filter(|_| !query.seal.is_empty());
    let finds = query
        .find
        .iter()
        .flat_map(|word| word_terms(FIND_WORD, word))
        .map(|term| {
            let is_prefix = term.chars().count() >= FIND_WORD.len() + MIN_PREFIX_CHARS;
            match_any([term], if is_prefix { "*" } else { "" })
        });
    let officers = query.officer.iter().flat_map(|word| officer_terms(word));
    let finds = finds.chain(officers.map(|term| match_any([term], "")));
    // A threat matches by prefix only if it is all letters: "weapon" matches "weapons", but "U-23" must not match
    // "U-235".
    let threat_is_word = query.threat.len() >= MIN_PREFIX_CHARS && query.threat.chars().all(char::is_alphabetic);
    let threat = (!query.threat.is_empty()).then(|| unicode_term(THREAT, &query.threat));
    let conditions = [
        match_any(threat, if threat_is_word { "*" } else { "" }),
        match_any(seals.map(|tag| unicode_term(tag, &query.seal)), ""),
        match_any(
            (!query.reference.is_empty()).then(|| unicode_term(REFERENCE, &query.reference)),
            "",
        ),
        match_any(query.found.then(|| HAS_FIND.to_owned()), ""),
        match_any(query.bill.iter().flat_map(bill_terms), ""),
        (!query.vessel.is_empty()).then(|| vessel_condition(&query.vessel)),
        match_any(call.map(|call| unicode_term(VOYAGE, &call.voyage_key())), ""),
        match_any(query.directions.iter().map(|value| term(DIRECTION, value.as_str())), ""),
        match_any(container, ""),
        match_any(query.hs_codes.iter().map(|code| term(HS_CODE, code)), "*"),
        match_any(query.origins.iter().map(|origin| term(ORIGIN, origin)), ""),
    ];
    let words = query.goods.iter().map(|word| {
        let phrase = segment_words(word);
        let last = phrase
            .split(|c: char| !c.is_alphanumeric())
            .rfind(|part| !part.is_empty());
        let is_prefix = last.is_some_and(|last| last.chars().count() >= MIN_PREFIX_CHARS);
        format!("goods:\"{phrase}\"{}", if is_prefix { "*" } else { "" })
    });
    let all: Vec<String> = conditions.into_iter().chain(finds).flatten().chain(words).collect();
    (!all.is_empty()).then(|| all.join(" AND "))
}

/// Builds a condition that matches any of `phrases` in the `codes` column. A `suffix` of `*` matches by prefix.
fn match_any(phrases: impl IntoIterator<Item = String>, suffix: &str) -> Option<String> {
    let quoted: Vec<String> = phrases
        .into_iter()
        .map(|phrase| format!("\"{phrase}\"{suffix}"))
        .collect();
    (!quoted.is_empty()).then(|| format!("codes:({})", quoted.join(" OR ")))
}

fn term(tag: &str, value: &str) -> String {
    tag.chars()
        .chain(value.chars().filter(char::is_ascii_alphanumeric))
        .collect()
}

/// Returns the trigram terms of `text`. A phrase query over trigrams is a substring search.
fn trigrams(text: &str) -> Vec<String> {
    let windows = (0..text.len()).filter_map(|at| text.get(at..at + Query::MIN_CONTAINER_FRAGMENT_LEN));
    windows.map(|trigram| term(CONTAINER_TRIGRAM, trigram)).collect()
}

/// Replaces quotes and control characters with spaces, and makes each Chinese or Japanese character a separate word,
/// because these scripts have no spaces.
fn segment_words(text: &str) -> String {
    let mut words = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\u{3040}'..='\u{30ff}' | '\u{3400}'..='\u{9fff}' => words.extend([' ', c, ' ']),
            _ if c == '"' || c.is_control() => words.push(' '),
            _ => words.push(c),
        }
    }
    words
}
