//! The names in a cell that holds more than one name. Compared as a whole, it would match none of them.

use crate::list::{Entry, EntryKind};
use crate::matching::name::{
    ends_with_legal_form, has_legal_form, is_business, is_commonplace, is_distinctive, is_only_form,
};

/// Phrases between two names, in lower case; the longer of two that begin alike comes first.
const CONNECTORS: [&str; 41] = [
    "/",
    "aka",
    "a.k.a",
    "a/k/a",
    "fka",
    "f.k.a",
    "f/k/a",
    "n.k.a",
    "n/k/a",
    "dba",
    "d.b.a",
    "d/b/a",
    "t/a",
    "alias",
    "also known as",
    "formerly known as",
    "previously known as",
    "now known as",
    "known as",
    "trading as",
    "doing business as",
    "former name",
    "formerly",
    "previously",
    "vormals",
    "ehemals",
    "anciennement",
    "ранее",
    "affiliated entity",
    "affiliated entities",
    "subordinate entity",
    "subordinate entities",
    "subordinate institution",
    "subordinate institutions",
    "subordinate institute",
    "subordinate unit",
    "entity:",
    "entities:",
    "subsidiary:",
    "subsidiaries:",
    "affiliate:",
];
/// The same at the start of a bracket only.
const BRACKET_CONNECTORS: [&str; 6] = ["ex ", "ex-", "ex.", "now ", "or ", "also "];
const OPENING: [char; 3] = ['(', '[', '（'];
const CLOSING: [char; 3] = [')', ']', '）'];
/// The levels of brackets that are searched.
const MAX_DEPTH: usize = 2;
/// A shorter word in brackets is probably a place or a note.
const LONG_WORD: usize = 9;

/// The meaning of the commas in a cell.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Commas {
    Separate,
    /// They belong to the name, unless several items have a legal form.
    Unknown,
}

/// Adds the names in a cell, apart from the cell itself, and returns their number. A part that may be no name is a weak alias.
pub(super) fn add_further_names(entry: &mut Entry, cell: &str, weak: bool, commas: Commas) -> usize {
    let (mut names, known) = (Vec::new(), entry.names.len());
    collect(&without_tags(cell), commas, 0, &mut names);
    names.dedup();
    for (name, is_doubtful) in names.iter().filter(|(name, _)| name != trimmed(cell)) {
        let words = name.split_whitespace().count();
        if is_distinctive(name) || words > 2 && !name.contains(char::is_numeric) && !is_only_form(name) {
            let is_name_part = words == 1 && (entry.kind == EntryKind::Person || name.ends_with('.'));
            entry.add_name(
                name,
                weak || *is_doubtful || is_name_part || words <= 2 && is_commonplace(name),
            );
        }
    }
    entry.names.len() - known
}

/// Whether a text reads as "Tolvane, Mirko".
pub(super) fn is_inverted(text: &str) -> bool {
    let is_surname = |name: &str| !name.trim().contains(' ');
    (text.split_once(',')).is_some_and(|(first, rest)| is_surname(first) && !rest.contains(',') && !is_business(rest))
}

fn collect(text: &str, commas: Commas, depth: usize, names: &mut Vec<(String, bool)>) {
    for piece in between_connectors(text) {
        names.extend(before_address(piece).map(|name| (name.to_owned(), false)));
        let items = items(piece, commas);
        let is_list = items.len() > 1;
        for item in items.into_iter().map(trimmed) {
            let may_be_place = is_list && (commas == Commas::Unknown && !has_legal_form(item) || is_commonplace(item));
            names.push((item.to_owned(), may_be_place));
            if depth < MAX_DEPTH && item.contains(OPENING) {
                collect_brackets(item, depth, names);
            }
        }
    }
}

/// Gives a name without its brackets, and the names in them. A bracket inside a name, as in "Zarvenko (Hong Kong) Ltd", stays
/// unless it holds an alias.
fn collect_brackets(text: &str, depth: usize, names: &mut Vec<(String, bool)>) {
    let parts = Vec::from_iter(runs(text));
    let last = parts
        .iter()
        .rposition(|part| !part.starts_with(OPENING) && part.contains(char::is_alphanumeric));
    let (mut outer, mut before) = (String::new(), "");
    for (at, part) in parts.into_iter().enumerate() {
        let Some(inner) = part.strip_prefix(OPENING) else {
            before = part;
            outer.push_str(part);
            continue;
        };
        let (inner, before) = (
            inner.strip_suffix(CLOSING).unwrap_or(inner).trim(),
            std::mem::take(&mut before),
        );
        let is_note = inner.starts_with(char::is_lowercase) || inner.contains(':');
        if let Some(aliases) = after_connector(inner) {
            let commas = if is_inverted(aliases) {
                Commas::Unknown
            } else {
                Commas::Separate
            };
            collect(aliases, commas, depth + 1, names);
        } else if is_acronym(inner, before) {
            names.push((inner.to_owned(), true));
        } else if !is_note && is_distinctive(inner) && (has_legal_form(inner) || is_acronym(before.trim(), inner)) {
            collect(inner, Commas::Unknown, depth + 1, names);
        } else if Some(at) < last || is_only_form(inner) {
            outer.push_str(part);
        } else if !is_note {
            let possible = inner.split(';').map(str::trim).filter(|name| name.len() >= LONG_WORD);
            names.extend(possible.map(|name| (name.to_owned(), true)));
        }
    }
    names.push((trimmed(&outer).to_owned(), false));
}

/// The outermost brackets of a text, and the texts between them.
fn runs(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let end = match text.find(OPENING) {
            Some(0) => {
                let mut depth = 0;
                let closing = text.char_indices().find(|(_, c)| is_outside(&mut depth, *c));
                closing.map(|(at, c)| at + c.len_utf8())
            }
            next => next,
        };
        let run;
        (run, text) = text.split_at(end.unwrap_or(text.len()));
        Some(run).filter(|run| !run.is_empty())
    })
}

/// Counts open brackets, and tells whether none is open after this character.
fn is_outside(depth: &mut usize, c: char) -> bool {
    *depth = (*depth + usize::from(OPENING.contains(&c))).saturating_sub(usize::from(CLOSING.contains(&c)));
    *depth == 0
}

/// Splits after each separator that is outside brackets.
fn split_outside(text: &str, is_separator: impl Fn(char) -> bool) -> impl Iterator<Item = &str> {
    let mut depth = 0;
    text.split_inclusive(move |c| is_outside(&mut depth, c) && is_separator(c))
}

/// Whether at least three letters, mostly capitals, are taken in order from a name.
fn is_acronym(short: &str, name: &str) -> bool {
    let letters = || short.chars().filter(|c| c.is_alphabetic());
    let mut rest = name.chars().flat_map(char::to_lowercase);
    (3..=12).contains(&letters().count())
        && 2 * letters().filter(|c| c.is_uppercase()).count() > letters().count()
        && !is_only_form(short)
        && letters()
            .flat_map(char::to_lowercase)
            .all(|letter| rest.any(|other| other == letter))
}

fn trimmed(text: &str) -> &str {
    let text = text.trim_matches(|c: char| c.is_whitespace() || ",;:|/-–".contains(c));
    let text = text.strip_prefix("and ").unwrap_or(text);
    text.strip_suffix(" and").unwrap_or(text).trim_end_matches(',')
}

/// The items of a list of names, or the whole text if it is none.
fn items(text: &str, commas: Commas) -> Vec<&str> {
    const SEPARATORS: [char; 4] = [',', '，', '、', '،'];
    if !text.contains(SEPARATORS) && !["/", " or ", " and "].iter().any(|word| text.contains(word)) {
        return vec![text];
    }
    let (mut items, mut start, mut end, mut previous) = (Vec::new(), 0, 0, "");
    for part in split_outside(text, |c| SEPARATORS.contains(&c)) {
        // "Zarvenko Co., Ltd." is one item.
        let continues = without_prefix(part.trim_start(), "ltd").is_some();
        if end > start && !continues && !is_only_form(part.split(OPENING).next().unwrap_or(part)) {
            items.push(&text[std::mem::replace(&mut start, end)..end]);
        }
        for word in split_outside(part, |c| c == ' ' || c == '/') {
            let is_conjunction = matches!(word, "or " | "and ");
            if (is_conjunction || previous.ends_with('/')) && is_only_form(previous) {
                items.push(&text[start..end]);
                start = end + if is_conjunction { word.len() } else { 0 };
            }
            (previous, end) = (word, end + word.len());
        }
    }
    items.push(&text[start..]);
    let is_name = |item: &&&str| (commas == Commas::Separate || has_legal_form(item)) && is_distinctive(item);
    if items.len() > 1 && items.iter().filter(is_name).count() > 1 {
        items
    } else {
        vec![text]
    }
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

/// The length of the connector at the start of a text, with the punctuation after it.
fn connector(text: &str) -> Option<usize> {
    let first = text.bytes().next()?.to_ascii_lowercase();
    let mut phrases = CONNECTORS.iter().filter(|phrase| phrase.as_bytes()[0] == first);
    phrases.find_map(|phrase| {
        let rest = without_prefix(text, phrase)?;
        let after = rest.trim_start_matches(|c: char| c.is_whitespace() || ".,:".contains(c));
        (after.len() < rest.len() && !after.is_empty()).then_some(text.len() - after.len())
    })
}

fn without_prefix<'t>(text: &'t str, prefix: &str) -> Option<&'t str> {
    let (start, rest) = text.split_at_checked(prefix.len())?;
    start.eq_ignore_ascii_case(prefix).then_some(rest)
}

fn after_connector(bracket: &str) -> Option<&str> {
    let other = || BRACKET_CONNECTORS.iter().find_map(|word| without_prefix(bracket, word));
    connector(bracket).map(|length| &bracket[length..]).or_else(other)
}

fn between_connectors(text: &str) -> Vec<&str> {
    let mut pieces = Vec::new();
    for (part, number) in split_outside(text, |c| matches!(c, ';' | '|' | '；')).zip(0..) {
        let (mut start, mut at) = (0, 0);
        for word in split_outside(part, char::is_whitespace) {
            // "Aka Marine" is a name, and "a.k.a. Zarvo" is not.
            let may_connect = at >= start
                && (at > 0 || number > 0 || word.contains(['.', '/']) || word.starts_with(char::is_lowercase));
            if may_connect && let Some(length) = connector(&part[at..]) {
                pieces.push(&part[start..at]);
                start = at + length;
            }
            at += word.len();
        }
        pieces.push(part[start..].trim());
    }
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
