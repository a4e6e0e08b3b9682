//! Separates the words that name goods from references, quantities, packing clauses and negations.

use std::ops::Range;

use super::listed::starts_with_term;
use super::tokens::{LOOKAHEAD, Token, is_quantity, mark_taken, skip, split, value_after};
use super::vocabulary::{Class, Classes, fold};

/// Across a space, shorter terms match by chance, such as "gassed" in "gas sedan".
const BROKEN_TERM_LETTERS_MIN: usize = 8;

/// A word, or a listed compound such as "dry ice", that names goods.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Word {
    pub(crate) text: String,
    pub(crate) link: Link,
    /// Whether "and", "or" or a sign for them separates it from the previous word.
    pub(super) follows_conjunction: bool,
    classes: Classes,
}

/// How a word relates to the previous one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Link {
    /// It continues the same name.
    Adjacent,
    /// It follows "of": "bags of *coffee*".
    Content,
    /// It follows another preposition: "mugs for *coffee*".
    Dependent,
    /// It starts a phrase.
    Start,
    /// An earlier negation may cover it: "no meat or *fruit*".
    MaybeNegated,
}

impl Word {
    pub(crate) fn is(&self, classes: &[Class]) -> bool {
        self.classes.has_any(classes)
    }

    pub(super) fn parts(&self) -> impl Iterator<Item = &str> {
        self.text.split(' ')
    }
}

/// Takes labelled references, such as `INVOICE NO. EX/17-18/042`.
pub(super) fn take_references(tokens: &mut [Token<'_>]) {
    for label in 0..tokens.len() {
        if tokens[label].is(&[Class::Attribute]) {
            let has_value = tokens
                .get(label + 1)
                .is_some_and(|value| !value.is_number() && !value.starts_clause())
                && !starts_with_term(&tokens[label + 1..]);
            mark_taken(&mut tokens[label..=label + usize::from(has_value)]);
        }
        if !tokens[label].is(&[Class::Reference]) {
            continue;
        }
        let start = value_after(tokens, label);
        let is_attached =
            |token: &Token<'_>| !token.follows_space() && !token.gap.contains([',', ';']) && !token.is(&[Class::Phone]);
        let end = skip(tokens, start + 1, is_attached).min(tokens.len());
        let is_phone = tokens.get(start).is_some_and(|first| first.is(&[Class::Phone]));
        let last_number = tokens[start..end].iter().rposition(Token::is_number);
        match last_number.filter(|_| !is_phone && !is_quantity(tokens, start)) {
            Some(last) => {
                // A longer word after the last digit may be goods.
                let suffix_end = skip(tokens, start + last + 1, |token| token.text.len() <= 3);
                mark_taken(&mut tokens[label..suffix_end.min(end)]);
            }
            // "No" is a negation in "oil seal no wood packing".
            None if start > label + 1
                && tokens
                    .get(start)
                    .is_none_or(|next| !next.is(&[Class::Material, Class::Packing])) =>
            {
                mark_taken(&mut tokens[label..start]);
            }
            None => {}
        }
    }
}

/// Returns the words of the goods, without negated ones.
pub(super) fn take(tokens: &mut [Token<'_>]) -> Vec<Word> {
    let clauses = Vec::from_iter((0..tokens.len()).filter_map(|at| packing_clause(tokens, at)));
    for clause in &clauses {
        mark_taken(&mut tokens[clause.clone()]);
    }
    let words = remaining_words(tokens);
    // If nothing else is named, "100 steel drums" are the goods.
    let names_goods = |clause: &Range<usize>| {
        let clause = &tokens[clause.clone()];
        clause.len() > 1 && clause[0].is(&[Class::Material])
    };
    match clauses.into_iter().find(names_goods).filter(|_| words.is_empty()) {
        Some(clause) => {
            tokens[clause].iter_mut().for_each(|token| token.is_taken = false);
            remaining_words(tokens)
        }
        None => words,
    }
}

/// Returns the clause around the noun at `at`, if that noun describes how the goods are packed.
fn packing_clause(tokens: &[Token<'_>], at: usize) -> Option<Range<usize>> {
    let noun = Some(&tokens[at]).filter(|noun| noun.is(&[Class::Package, Class::Packing]) && !noun.is_taken)?;
    let skip_back = |from: usize, classes: &[Class]| {
        let pairs = tokens[..=from].windows(2).rev().take(LOOKAHEAD);
        from - pairs
            .take_while(|pair| pair[0].is(classes) && !pair[1].starts_clause())
            .count()
    };
    let start = skip_back(at, &[Class::Material, Class::Treatment, Class::Conjunction]);
    let opening = skip_back(start, &[Class::Filler]).checked_sub(1);
    let opening = opening.filter(|at| tokens[*at].is(&[Class::Negation, Class::NegatingPrefix, Class::Inside]));
    let is_counted = tokens[..start]
        .last()
        .is_some_and(|before| !before.is_taken && (before.is_number() || before.is(&[Class::Unit, Class::Numeral])));
    let next = tokens.get(skip(tokens, at + 1, |token| token.is(&[Class::Filler])));
    let is_treated = next.is_some_and(|next| next.is(&[Class::Treatment]));
    // A "packing machine" is goods.
    let is_attribute = tokens
        .get(at + 1)
        .is_some_and(|next| next.punctuation().is_empty() && !next.is_number() && next.classes == Classes::default());
    if opening.is_some() || (noun.is(&[Class::Packing]) && !is_attribute) {
        // The material can also follow the noun: "sans emballage en bois".
        let material = skip(tokens, at + 1, |token| {
            token.is(&[Class::Preposition, Class::Of, Class::Inside])
        });
        let end = skip(tokens, material, |token| token.is(&[Class::Material])).min(material + 1);
        let has_material = end > material && (material > at + 1 || tokens[material].gap.contains(':'));
        return Some(opening.unwrap_or(start)..if has_material { end } else { at + 1 });
    }
    (is_counted || is_treated).then_some(start..at + 1)
}

/// Returns whether the token at `at` is a number, its unit, a single letter, or the letters of a serial number.
fn is_numeric(tokens: &[Token<'_>], at: usize) -> bool {
    let (token, before) = (
        &tokens[at],
        tokens[..at]
            .last()
            .filter(|before| before.is_number() && !before.is_taken),
    );
    let is_long_number = |other: &Token<'_>| other.is_number() && other.text.len() >= 5;
    let is_serial = tokens
        .get(at + 1)
        .is_some_and(|next| next.gap.is_empty() && is_long_number(next));
    let labels_number = token.is(&[Class::NumberSign]) && tokens.get(at + 1).is_some_and(Token::is_number);
    token.is_number()
        || token.is(&[Class::Numeral])
        || token.text.len() == 1
        || labels_number
        || (is_serial && token.text.len() <= 4)
        || (token.is(&[Class::Unit]) && before.is_some())
}

fn remaining_words(tokens: &[Token<'_>]) -> Vec<Word> {
    let mut words = Vec::new();
    let (mut link, mut negates_next, mut in_negation) = (Link::Start, false, false);
    let mut follows_conjunction = false;
    for (at, token) in tokens.iter().enumerate() {
        follows_conjunction |= token.is(&[Class::Conjunction]) || token.gap.contains(['&', '+']);
        let is_stock = token.is_taken || token.is(&[Class::Stock, Class::Treatment]);
        if is_stock || token.starts_clause() {
            (link, negates_next) = (Link::Start, false);
            in_negation &= token.is(&[Class::Treatment]) || (!is_stock && token.punctuation() == ",");
        }
        if is_stock || token.is(&[Class::Filler, Class::Conjunction]) {
            continue;
        }
        if token.is(&[Class::Of]) {
            link = link.max(Link::Content);
        } else if token.is(&[Class::Preposition, Class::Inside]) {
            link = link.max(Link::Dependent);
        } else if is_numeric(tokens, at) {
            negates_next = false;
        } else if token.is(&[Class::Negation, Class::NegatingPrefix]) {
            // In "hazardous: no", the word may be an answer.
            negates_next = !token.gap.contains(':');
            in_negation |= token.is(&[Class::Negation]);
        } else if !std::mem::take(&mut negates_next) || token.gap.contains(':') {
            words.push(Word {
                text: token.text.clone(),
                link: if in_negation { Link::MaybeNegated } else { link },
                follows_conjunction: std::mem::take(&mut follows_conjunction),
                classes: token.classes,
            });
            link = Link::Adjacent;
        }
    }
    words
}

/// Returns whether any part of a text, even a packing clause, has one of the `names` or a word that starts with one of
/// the `stems`, without a clear negation.
pub(crate) fn affirms(text: &str, stems: &[&str], names: &[&str]) -> bool {
    let tokens = split(text);
    let is_linked = |at: usize| {
        tokens
            .get(at)
            .is_some_and(|token| matches!(token.gap, " " | "-" | ": "))
    };
    let word = |at: usize| if is_linked(at) { tokens[at].text.as_str() } else { "" };
    let is_negation = |token: &Token<'_>| {
        token.is(&[Class::Negation, Class::NegatingPrefix])
            && !token.gap.contains(':')
            && !matches!(token.text.as_str(), "except" | "excluding")
    };
    let is_negated = |start: usize, end: usize| {
        (is_linked(start) && tokens[..start].last().is_some_and(is_negation))
            || matches!((word(end), word(end + 1)), ("free", "") | ("not", "required"))
    };
    stems.iter().chain(names).any(|term| {
        let (letters, is_stem) = (String::from_iter(term.chars().filter_map(fold)), stems.contains(term));
        (0..tokens.len()).any(|at| term_end(&tokens, at, &letters, is_stem).is_some_and(|end| !is_negated(at, end)))
    })
}

/// Returns the index after the tokens that spell `term` from `start`.
fn term_end(tokens: &[Token<'_>], start: usize, term: &str, is_stem: bool) -> Option<usize> {
    let (mut rest, is_long) = (term, term.len() >= BROKEN_TERM_LETTERS_MIN);
    for (at, token) in tokens.iter().enumerate().skip(start) {
        if !is_long && at > start && !token.gap.is_empty() {
            return None;
        } else if is_stem && token.text.starts_with(rest) {
            return Some(at + 1);
        }
        rest = rest.strip_prefix(token.text.as_str())?;
        if rest.is_empty() {
            // A short name can be part of a reference, such as `HCN4711`.
            let is_joined = |at: usize| at > 0 && tokens.get(at).is_some_and(|token| token.gap.is_empty());
            return (is_long || !(is_joined(start) || is_joined(at + 1))).then_some(at + 1);
        }
    }
    None
}
