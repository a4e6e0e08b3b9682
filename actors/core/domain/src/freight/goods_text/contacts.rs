//! Finds telephone numbers, e-mail addresses and contacts' names.

use std::ops::Range;

use super::listed::starts_with_term;
use super::tokens::{LOOKAHEAD, Token, is_quantity, mark_taken, skip};
use super::vocabulary::Class;

/// Replaces a contact in a stored description.
pub(super) const PLACEHOLDER: &str = "[contact]";
const LABELS: &[Class] = &[Class::Phone, Class::Email, Class::Person, Class::WeakPerson];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Contact {
    pub(super) text: String,
    /// The byte range in the description, without the label.
    pub(super) span: Range<usize>,
    /// For a name, the words after it. They are screened with it, in case the name goes on. `None` for other contacts.
    pub(super) after_name: Option<String>,
}

/// Takes the contacts and their labels. Returns them in order, without overlaps.
pub(super) fn take(tokens: &mut [Token<'_>], text: &str) -> Vec<Contact> {
    let (mut contacts, mut at) = (Vec::<Contact>::new(), 0);
    while at < tokens.len() {
        let is_label = |token: &&Token<'_>| !token.is_taken && (token.is(LABELS) || token.is(&[Class::NumberSign]));
        let label_count = tokens[..at].iter().rev().take(LOOKAHEAD).take_while(is_label).count();
        let labels = &tokens[at - label_count..at];
        // A number directly after a name needs no label of its own.
        let follows_name = contacts
            .last()
            .is_some_and(|last| last.after_name.is_some() && last.span.end == tokens[at - 1].span.end);
        let name_end = name_end(tokens, at, labels);
        let address_end = address_end(tokens, at, labels, follows_name);
        if tokens[at].gap.ends_with('[') && text[tokens[at].span.start - 1..].starts_with(PLACEHOLDER) {
            mark_taken(&mut tokens[at - label_count..=at]);
        } else if let Some(end) = address_end.or(name_end) {
            let opening = tokens[at].gap.len() - tokens[at].gap.trim_end_matches(['+', '(']).len();
            let span = tokens[at].span.start - opening..tokens[end - 1].span.end;
            let after = skip(tokens, end, may_be_name).min(end + 3);
            contacts.push(Contact {
                text: text[span.clone()].to_owned(),
                after_name: address_end
                    .is_none()
                    .then(|| text[span.end..tokens[after - 1].span.end].to_owned()),
                span,
            });
            mark_taken(&mut tokens[at - label_count..end]);
            at = end - 1;
        }
        at += 1;
    }
    contacts
}

/// Returns the end of the telephone number or e-mail address that starts at `at`, if there is one.
fn address_end(tokens: &[Token<'_>], at: usize, labels: &[Token<'_>], follows_name: bool) -> Option<usize> {
    let has = |classes| labels.iter().any(|label| label.is(classes));
    // A label can be a single letter, or joined to the previous word.
    let ends_in_label =
        |before: &Token<'_>| ["t", "f", "p", "m"].contains(&before.text.as_str()) || before.text.ends_with("tel");
    let has_short_label = tokens.get(at)?.gap.contains(':') && tokens[..at].last().is_some_and(ends_in_label);
    email_end(tokens, at, has(&[Class::Email]))
        .or_else(|| phone_end(tokens, at, follows_name || has_short_label || has(LABELS)))
}

fn phone_end(tokens: &[Token<'_>], at: usize, is_labelled: bool) -> Option<usize> {
    let (mut groups, mut digits) = (Vec::new(), 0);
    for (index, token) in tokens.iter().enumerate().skip(at).take(LOOKAHEAD) {
        let is_joined = token.punctuation().chars().all(|c| " -./()".contains(c)) || token.text.len() >= 7;
        let is_other = (digits >= 7 || index == at) && token.follows_space() && is_quantity(tokens, index);
        if !token.is_number() || token.is_taken || (index > at && !is_joined) || is_other {
            break;
        }
        groups.push(token.text.len());
        digits += token.text.len();
    }
    let gap = tokens[at].gap.trim_end_matches('(');
    let is_international = digits >= 9 && gap.ends_with('+') && (gap != "+" || at == 0 || !tokens[at - 1].is_number());
    let is_north_american =
        matches!(groups[..], [3, 3, 4] | [1, 3, 3, 4]) && tokens[at + groups.len() - 1].gap == "-" && gap != "-";
    (is_international || is_north_american || (is_labelled && digits >= 7)).then_some(at + groups.len())
}

fn email_end(tokens: &[Token<'_>], at: usize, is_labelled: bool) -> Option<usize> {
    let is_attached = |token: &Token<'_>| matches!(token.gap, "" | "." | "-" | "_" | "+");
    let is_country = |token: &Token<'_>| token.text.len() == 2 && !token.is_number();
    // After a label, allow for line breaks, and for systems that cannot transmit `@`.
    let (mut breaks_left, mut has_sign, mut end) = (if is_labelled { 2 } else { 0 }, false, None);
    for (index, token) in tokens.iter().enumerate().skip(at + 1).take(LOOKAHEAD) {
        if token.punctuation() == "@" && !has_sign && !is_quantity(tokens, index) {
            (has_sign, breaks_left, end) = (true, usize::from(!token.follows_space()), None);
        } else if token.punctuation() == "." && (has_sign || is_labelled) && (end.is_none() || token.gap == ".") {
            if token.is(&[Class::Domain]) || (is_country(token) && token.gap == "." && (has_sign || end.is_some())) {
                end = Some(index + 1);
            } else if has_sign && token.gap == "." && !token.is_number() && breaks_left > 0 {
                // The last part is unknown, and may be joined to the goods. Leave it in the text.
                end = end.or(Some(index));
            }
        } else if !is_attached(token) {
            if end.is_some() || breaks_left == 0 || !matches!(token.punctuation(), "" | "(" | ")" | "?") {
                break;
            }
            if !has_sign && (at..index).any(|word| starts_with_term(&tokens[word..])) {
                break;
            }
            breaks_left -= 1;
        }
    }
    end
}

fn may_be_name(token: &Token<'_>) -> bool {
    !token.is_taken && !token.is_number() && !token.is(LABELS) && !token.is(&[Class::Stock, Class::Negation])
}

/// Returns the end of a labelled name. If that end is unclear, the name is left in place, because goods may follow it.
fn name_end(tokens: &[Token<'_>], at: usize, labels: &[Token<'_>]) -> Option<usize> {
    let label = labels
        .last()
        .filter(|label| label.is(&[Class::Person, Class::WeakPerson]))?;
    let (mut end, mut word_count) = (at, 0);
    while let Some(token) = tokens
        .get(end)
        .filter(|token| may_be_name(token) && end < at + LOOKAHEAD)
        && !(word_count > 0 && token.starts_clause() && tokens[end - 1].text.len() > 1)
        && email_end(tokens, end, false).is_none()
    {
        word_count +=
            usize::from(token.text.len() > 1 && !token.is(&[Class::Title]) && (end == at || token.gap != "-"));
        end += 1;
    }
    let value = skip(tokens, end, |token| token.is(LABELS) || token.is(&[Class::NumberSign]));
    let is_certain = label.is(&[Class::Person])
        || tokens[at].gap.contains(':')
        || tokens[at].is(&[Class::Title])
        || labels.len() > 1;
    let words_max = match address_end(tokens, value, &tokens[end..value], is_certain) {
        Some(_) => 4,
        None if is_certain => 2,
        None => 0,
    };
    let end = (at..end).find(|word| starts_with_term(&tokens[*word..])).unwrap_or(end);
    (end > at && (1..=words_max).contains(&word_count)).then_some(end)
}
