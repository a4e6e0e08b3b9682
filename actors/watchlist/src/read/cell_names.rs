//! The names in a cell of a local list that holds more than one name. Compared as a whole, it would match none of them.

use crate::matching::name::{ends_with_legal_form, is_distinctive};

/// Words between two names, in lower case.
const CONNECTORS: [&str; 16] = [
    "/",
    "aka",
    "a.k.a",
    "a/k/a",
    "fka",
    "f.k.a",
    "f/k/a",
    "dba",
    "d.b.a",
    "d/b/a",
    "t/a",
    "alias",
    "formerly",
    "previously",
    "vormals",
    "ehemals",
];
const CONNECTING_PHRASES: [&str; 5] = [
    "also known as",
    "formerly known as",
    "known as",
    "trading as",
    "doing business as",
];

/// The names in a cell, apart from the cell itself. `commas`: it is a list, whose items they may separate.
pub(super) fn further_names(cell: &str, commas: bool) -> Vec<String> {
    let plain = without_tags(cell);
    let mut names = Vec::new();
    for piece in plain.split([';', '|']).flat_map(between_connectors) {
        let piece = piece.trim();
        names.extend(before_address(piece).map(str::to_owned));
        match commas && piece.contains(',') && piece.split(',').filter(|item| is_distinctive(item)).count() > 1 {
            true => names.extend(piece.split(',').map(|name| name.trim().to_owned())),
            false => names.push(piece.to_owned()),
        }
    }
    names.retain(|name| name != cell.trim() && is_distinctive(name));
    names.dedup();
    names
}

fn without_tags(text: &str) -> String {
    let mut parts = text.split('<');
    let first = parts.next().unwrap_or_default().to_owned();
    let plain = parts.fold(first, |plain, part| {
        plain + " " + part.split_once('>').map_or(part, |(_, after)| after)
    });
    if plain.contains('&') {
        plain.replace("&amp;", "&").replace("&nbsp;", " ")
    } else {
        plain
    }
}

fn between_connectors(text: &str) -> Vec<String> {
    let words = Vec::from_iter(text.split_inclusive(char::is_whitespace));
    let bare = Vec::from_iter(words.iter().map(|word| word.trim().trim_matches(['(', '[', '.', ':'])));
    let (mut pieces, mut start, mut at) = (Vec::new(), 0, 1);
    while at + 1 < words.len() {
        let rest = &bare[at..];
        let begins = |phrase: &&str| {
            let mut wanted = phrase.split(' ').enumerate();
            phrase
                .get(..rest[0].len())
                .is_some_and(|first| first.eq_ignore_ascii_case(rest[0]))
                && wanted.all(|(at, one)| rest.get(at).is_some_and(|word| word.eq_ignore_ascii_case(one)))
        };
        if let Some(phrase) = CONNECTING_PHRASES.into_iter().chain(CONNECTORS).find(begins) {
            pieces.push(words[start..at].concat());
            start = at + phrase.split(' ').count();
        }
        at = start.max(at + 1);
    }
    let last = words[start..].concat();
    pieces.push(if last.contains('(') {
        last
    } else {
        last.replace(')', "")
    });
    pieces
}

/// The beginning of a text, if punctuation and a legal form or a house number set it off from the rest.
fn before_address(text: &str) -> Option<&str> {
    let mut splits = text
        .match_indices([',', '\n', '\t', '('])
        .take(3)
        .map(|(at, _)| (text[..at].trim(), &text[at + 1..]));
    let is_name = |(name, rest): &(&str, &str)| {
        (ends_with_legal_form(name) || rest.trim_start().starts_with(|c: char| c.is_ascii_digit()))
            && is_distinctive(rest)
    };
    splits.find(is_name).map(|(name, _)| name)
}
