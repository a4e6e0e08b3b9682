//! Splits a cell that contains several names. A query for one of these names would not match the unsplit cell.

use crate::list::{Entry, EntryKind};
use crate::matching::name::{
    ends_with_legal_form, has_business_words, has_legal_form, has_only_common_words, is_distinctive, is_only_legal_form,
};

/// Phrases that separate two names, in lower case. The first match wins, so a phrase must be listed before any shorter
/// phrase that would also match.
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
/// Connectors that are recognised only directly after an opening bracket.
const BRACKET_CONNECTORS: [&str; 6] = ["ex ", "ex-", "ex.", "now ", "or ", "also "];
const OPENING_BRACKETS: [char; 3] = ['(', '[', '（'];
const CLOSING_BRACKETS: [char; 3] = [')', ']', '）'];
/// The maximum nesting depth of brackets that is searched for names.
const MAX_DEPTH: usize = 2;
/// Shorter text in brackets is probably a place or a note.
const MIN_BRACKETED_NAME_LEN: usize = 9;

/// The meaning of the commas in a cell.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CommaMode {
    Separator,
    /// Commas are treated as part of the name, unless several items have a legal form.
    Unknown,
}

/// Adds the individual names in `cell` to `entry`, but not the whole cell, and returns how many were added. A part that
/// might not be a name is added as a weak alias.
pub(super) fn add_split_names(entry: &mut Entry, cell: &str, weak: bool, commas: CommaMode) -> usize {
    let (mut names, count_before) = (Vec::new(), entry.names.len());
    collect_names(&strip_html(cell), commas, 0, &mut names);
    names.dedup();
    for (name, is_doubtful) in names.iter().filter(|(name, _)| name != trim_separators(cell)) {
        let words = name.split_whitespace().count();
        if is_distinctive(name) || words > 2 && !name.contains(char::is_numeric) && !is_only_legal_form(name) {
            let is_name_part = words == 1 && (entry.kind == EntryKind::Person || name.ends_with('.'));
            entry.add_name(
                name,
                weak || *is_doubtful || is_name_part || words <= 2 && has_only_common_words(name),
            );
        }
    }
    entry.names.len() - count_before
}

/// Returns whether `text` is a personal name with the surname first, such as "Tolvane, Mirko".
pub(super) fn is_surname_first(text: &str) -> bool {
    let is_surname = |name: &str| !name.trim().contains(' ');
    (text.split_once(','))
        .is_some_and(|(first, rest)| is_surname(first) && !rest.contains(',') && !has_business_words(rest))
}

/// Appends the names in `text` to `names`, each with a flag that is set if it might not be a name.
fn collect_names(text: &str, commas: CommaMode, depth: usize, names: &mut Vec<(String, bool)>) {
    for piece in split_at_connectors(text) {
        names.extend(name_before_address(piece).map(|name| (name.to_owned(), false)));
        let items = split_name_list(piece, commas);
        let is_list = items.len() > 1;
        for item in items.into_iter().map(trim_separators) {
            let may_be_place =
                is_list && (commas == CommaMode::Unknown && !has_legal_form(item) || has_only_common_words(item));
            names.push((item.to_owned(), may_be_place));
            if depth < MAX_DEPTH && item.contains(OPENING_BRACKETS) {
                collect_brackets(item, depth, names);
            }
        }
    }
}

/// Collects the name outside the brackets and any names inside them. Brackets in the middle of a name, as in "Zarvenko
/// (Hong Kong) Ltd", are retained unless they contain an alias.
fn collect_brackets(text: &str, depth: usize, names: &mut Vec<(String, bool)>) {
    let parts = Vec::from_iter(split_at_brackets(text));
    let last_unbracketed = parts
        .iter()
        .rposition(|part| !part.starts_with(OPENING_BRACKETS) && part.contains(char::is_alphanumeric));
    let (mut outer, mut text_before_bracket) = (String::new(), "");
    for (index, part) in parts.into_iter().enumerate() {
        let Some(inner) = part.strip_prefix(OPENING_BRACKETS) else {
            text_before_bracket = part;
            outer.push_str(part);
            continue;
        };
        let (inner, text_before_bracket) = (
            inner.strip_suffix(CLOSING_BRACKETS).unwrap_or(inner).trim(),
            std::mem::take(&mut text_before_bracket),
        );
        let is_note = inner.starts_with(char::is_lowercase) || inner.contains(':');
        if let Some(aliases) = strip_connector(inner) {
            let commas = if is_surname_first(aliases) {
                CommaMode::Unknown
            } else {
                CommaMode::Separator
            };
            collect_names(aliases, commas, depth + 1, names);
        } else if is_acronym(inner, text_before_bracket) {
            names.push((inner.to_owned(), true));
        } else if !is_note
            && is_distinctive(inner)
            && (has_legal_form(inner) || is_acronym(text_before_bracket.trim(), inner))
        {
            collect_names(inner, CommaMode::Unknown, depth + 1, names);
        } else if Some(index) < last_unbracketed || is_only_legal_form(inner) {
            outer.push_str(part);
        } else if !is_note {
            let candidates = inner
                .split(';')
                .map(str::trim)
                .filter(|name| name.len() >= MIN_BRACKETED_NAME_LEN);
            names.extend(candidates.map(|name| (name.to_owned(), true)));
        }
    }
    names.push((trim_separators(&outer).to_owned(), false));
}

/// Splits `text` into top-level bracketed segments and the segments between them.
fn split_at_brackets(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let end = match text.find(OPENING_BRACKETS) {
            Some(0) => {
                let mut depth = 0;
                let closing = text.char_indices().find(|(_, c)| is_outside_brackets(&mut depth, *c));
                closing.map(|(offset, c)| offset + c.len_utf8())
            }
            next => next,
        };
        let segment;
        (segment, text) = text.split_at(end.unwrap_or(text.len()));
        Some(segment).filter(|segment| !segment.is_empty())
    })
}

/// Updates the bracket `depth` for `c`, and returns whether all brackets are now closed.
fn is_outside_brackets(depth: &mut usize, c: char) -> bool {
    *depth = (*depth + usize::from(OPENING_BRACKETS.contains(&c)))
        .saturating_sub(usize::from(CLOSING_BRACKETS.contains(&c)));
    *depth == 0
}

/// Splits after each separator that is outside brackets.
fn split_outside_brackets(text: &str, is_separator: impl Fn(char) -> bool) -> impl Iterator<Item = &str> {
    let mut depth = 0;
    text.split_inclusive(move |c| is_outside_brackets(&mut depth, c) && is_separator(c))
}

/// Returns whether `short` has 3 to 12 letters, mostly capitals, that appear in order in `name`.
fn is_acronym(short: &str, name: &str) -> bool {
    let letters = || short.chars().filter(|c| c.is_alphabetic());
    let mut rest = name.chars().flat_map(char::to_lowercase);
    (3..=12).contains(&letters().count())
        && 2 * letters().filter(|c| c.is_uppercase()).count() > letters().count()
        && !is_only_legal_form(short)
        && letters()
            .flat_map(char::to_lowercase)
            .all(|letter| rest.any(|other| other == letter))
}

fn trim_separators(text: &str) -> &str {
    let text = text.trim_matches(|c: char| c.is_whitespace() || ",;:|/-–".contains(c));
    let text = text.strip_prefix("and ").unwrap_or(text);
    text.strip_suffix(" and").unwrap_or(text).trim_end_matches(',')
}

/// Splits a list of names into items. Returns the whole text as one item if it is not a list.
fn split_name_list(text: &str, commas: CommaMode) -> Vec<&str> {
    const SEPARATORS: [char; 4] = [',', '，', '、', '،'];
    if !text.contains(SEPARATORS) && !["/", " or ", " and "].iter().any(|word| text.contains(word)) {
        return vec![text];
    }
    let (mut items, mut start, mut end, mut previous) = (Vec::new(), 0, 0, "");
    for part in split_outside_brackets(text, |c| SEPARATORS.contains(&c)) {
        // "Zarvenko Co., Ltd." is one item.
        let continues_previous_item = strip_prefix_ignore_case(part.trim_start(), "ltd").is_some();
        if end > start
            && !continues_previous_item
            && !is_only_legal_form(part.split(OPENING_BRACKETS).next().unwrap_or(part))
        {
            items.push(&text[std::mem::replace(&mut start, end)..end]);
        }
        for word in split_outside_brackets(part, |c| c == ' ' || c == '/') {
            let is_conjunction = matches!(word, "or " | "and ");
            if (is_conjunction || previous.ends_with('/')) && is_only_legal_form(previous) {
                items.push(&text[start..end]);
                start = end + if is_conjunction { word.len() } else { 0 };
            }
            (previous, end) = (word, end + word.len());
        }
    }
    items.push(&text[start..]);
    let is_name = |item: &&&str| (commas == CommaMode::Separator || has_legal_form(item)) && is_distinctive(item);
    if items.len() > 1 && items.iter().filter(is_name).count() > 1 {
        items
    } else {
        vec![text]
    }
}

fn strip_html(text: &str) -> String {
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

/// Returns the length in bytes of the connector at the start of `text`, including trailing punctuation.
fn connector_len(text: &str) -> Option<usize> {
    let first = text.bytes().next()?.to_ascii_lowercase();
    let mut phrases = CONNECTORS.iter().filter(|phrase| phrase.as_bytes()[0] == first);
    phrases.find_map(|phrase| {
        let rest = strip_prefix_ignore_case(text, phrase)?;
        let after = rest.trim_start_matches(|c: char| c.is_whitespace() || ".,:".contains(c));
        (after.len() < rest.len() && !after.is_empty()).then_some(text.len() - after.len())
    })
}

fn strip_prefix_ignore_case<'t>(text: &'t str, prefix: &str) -> Option<&'t str> {
    let (start, rest) = text.split_at_checked(prefix.len())?;
    start.eq_ignore_ascii_case(prefix).then_some(rest)
}

fn strip_connector(bracket: &str) -> Option<&str> {
    let after_bracket_connector = || {
        BRACKET_CONNECTORS
            .iter()
            .find_map(|word| strip_prefix_ignore_case(bracket, word))
    };
    connector_len(bracket)
        .map(|length| &bracket[length..])
        .or_else(after_bracket_connector)
}

fn split_at_connectors(text: &str) -> Vec<&str> {
    let mut pieces = Vec::new();
    for (part, part_index) in split_outside_brackets(text, |c| matches!(c, ';' | '|' | '；')).zip(0..) {
        let (mut start, mut offset) = (0, 0);
        for word in split_outside_brackets(part, char::is_whitespace) {
            // A leading "Aka", as in "Aka Marine", is part of the name, whereas "a.k.a. Zarvo" starts with a connector.
            let may_be_connector = offset >= start
                && (offset > 0 || part_index > 0 || word.contains(['.', '/']) || word.starts_with(char::is_lowercase));
            if may_be_connector && let Some(length) = connector_len(&part[offset..]) {
                pieces.push(&part[start..offset]);
                start = offset + length;
            }
            offset += word.len();
        }
        pieces.push(part[start..].trim());
    }
    pieces
}

/// Returns the name that precedes an address. The boundary is punctuation that follows a legal form or precedes a house
/// number.
fn name_before_address(text: &str) -> Option<&str> {
    let mut splits = text
        .match_indices([',', '\n', '\t', '('])
        .take(3)
        .map(|(offset, _)| (text[..offset].trim(), &text[offset + 1..]));
    let is_name = |(name, rest): &(&str, &str)| {
        (ends_with_legal_form(name) || rest.trim_start().starts_with(|c: char| c.is_ascii_digit()))
            && is_distinctive(rest)
    };
    splits.find(is_name).map(|(name, _)| name)
}
