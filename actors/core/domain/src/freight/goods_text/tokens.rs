//! Splits a description into listed phrases, other words and numbers.

use std::ops::Range;

use super::vocabulary::{Class, Classes, Phrase, VOCABULARY, fold, is_ignorable};

/// A stock phrase with this many letters is recognised even if a lost line break has joined it to another word.
const JOINED_PHRASE_LETTERS_MIN: usize = 11;
/// The same limit for the label of a commodity code.
const JOINED_LABEL_LETTERS_MIN: usize = 6;
/// The most tokens that any pattern inspects from one position. Keeps the running time linear.
pub(super) const LOOKAHEAD: usize = 16;

pub(super) struct Token<'a> {
    /// The folded letters or digits.
    pub(super) text: String,
    pub(super) classes: Classes,
    /// The byte range in the description.
    pub(super) span: Range<usize>,
    /// The spaces and punctuation before the token.
    pub(super) gap: &'a str,
    /// Whether the token has been recognised as something other than goods.
    pub(super) is_taken: bool,
}

impl Token<'_> {
    pub(super) fn is(&self, classes: &[Class]) -> bool {
        self.classes.has_any(classes)
    }

    pub(super) fn is_number(&self) -> bool {
        self.text.starts_with(|c: char| c.is_ascii_digit())
    }

    pub(super) fn follows_space(&self) -> bool {
        self.gap.contains(is_space)
    }

    /// Returns the gap without its outer spaces.
    pub(super) fn punctuation(&self) -> &str {
        self.gap.trim_matches(is_space)
    }

    pub(super) fn starts_clause(&self) -> bool {
        self.gap.contains([',', ';', '.', '(', ')', '*', '،', '؛', '，']) || self.gap.contains(" - ")
    }
}

fn is_space(c: char) -> bool {
    c.is_ascii_whitespace() || matches!(c, '\u{a0}' | '\u{202f}' | '\u{3000}')
}

pub(super) fn mark_taken(tokens: &mut [Token<'_>]) {
    tokens.iter_mut().for_each(|token| token.is_taken = true);
}

/// Returns the index of the first token from `start` that fails `test`, looking at most [`LOOKAHEAD`] tokens ahead.
pub(super) fn skip<'a>(tokens: &[Token<'a>], start: usize, test: impl Fn(&Token<'a>) -> bool) -> usize {
    let ahead = tokens.iter().skip(start).take(LOOKAHEAD);
    start + ahead.take_while(|token| test(token)).count()
}

/// Returns the index of the value after a label and any words such as "no.".
pub(super) fn value_after(tokens: &[Token<'_>], label: usize) -> usize {
    skip(tokens, label + 1, |token| token.is(&[Class::NumberSign]))
}

/// Returns whether a count or measure, such as `20 PALLETS` or `1,250.5 KG`, starts at `at`.
pub(super) fn is_quantity(tokens: &[Token<'_>], at: usize) -> bool {
    let is_count = |token: &Token<'_>| token.is_number() && token.text.len() <= 5 && !token.text.starts_with("00");
    let is_unit = |token: &Token<'_>| {
        token.gap.starts_with(['%', '\''])
            || (token.is(&[Class::Unit, Class::Package]) && token.punctuation().is_empty())
    };
    let end = skip(tokens, at + 1, |token| {
        token.is_number() && matches!(token.gap, "." | ",")
    });
    let unit = skip(tokens, end, |token| {
        token.is(&[Class::Material]) && !token.is(&[Class::Package])
    });
    tokens.get(at).is_some_and(is_count) && tokens.get(unit).is_some_and(is_unit)
}

struct Letter {
    folded: char,
    span: Range<usize>,
    /// Whether the letter follows a gap, or a change between digits, Latin letters and other scripts.
    starts_word: bool,
}

fn letters_of(text: &str) -> Vec<Letter> {
    let mut letters: Vec<Letter> = Vec::with_capacity(text.len());
    let kind = |c: char| {
        (
            c.is_ascii_digit(),
            c < '\u{250}' || ('\u{1e00}'..'\u{1f00}').contains(&c),
        )
    };
    for (at, c) in text.char_indices() {
        let span = at..at + c.len_utf8();
        let previous = letters.last_mut().filter(|last| last.span.end == at);
        if is_ignorable(c) {
            if let Some(last) = previous {
                last.span.end = span.end;
            }
        } else if let Some(folded) = fold(c) {
            let starts_word = previous.is_none_or(|last| kind(last.folded) != kind(folded));
            letters.push(Letter {
                folded,
                span,
                starts_word,
            });
        }
    }
    letters
}

/// Returns the longest listed phrase at the start of `letters`, and its number of letters.
fn phrase_at(letters: &[Letter], text: &str) -> Option<(&'static Phrase, usize)> {
    let (mut node, mut longest) = (&*VOCABULARY, None);
    for (count, letter) in (1..).zip(letters) {
        let Some(child) = node.child(letter.folded) else { break };
        node = child;
        let Some(phrase) = &node.phrase else { continue };
        let (written, is_compound) = (&text[letters[0].span.start..letter.span.end], phrase.text.contains(' '));
        let is = |classes: &[Class]| phrase.classes.has_any(classes);
        let is_match = if letters[0].starts_word && letters.get(count).is_none_or(|next| next.starts_word) {
            // French "thé" is not English "the".
            let has_other_accents = is(&[Class::Filler]) && phrase.is_ascii && !written.is_ascii();
            is_compound || !(has_other_accents || written.contains([',', ';', ':', '@', '[', ']']))
        } else if is(&[Class::Code]) {
            (is_compound && count >= JOINED_LABEL_LETTERS_MIN) || is_joined_code_label(letters, count, text)
        } else if is(&[Class::Un]) {
            // Only its class tells `PAINTUN1263 CLASS 3` from `SPRAY GUN 1200`.
            let after = String::from_iter(letters[count..].iter().take(9).map(|letter| letter.folded));
            after.trim_start_matches(|c: char| c.is_ascii_digit()) == "class"
                && !text[..letters[0].span.start].ends_with(['J', 'j', 'G', 'g'])
        } else {
            is_compound && count >= JOINED_PHRASE_LETTERS_MIN && is(&[Class::Stock, Class::Packing])
        };
        longest = is_match.then_some((phrase, count)).or(longest);
    }
    longest
}

/// Returns whether a label of `count` letters, such as that in `MUGSHTS: 691200`, has lost the line break before it.
fn is_joined_code_label(letters: &[Letter], count: usize, text: &str) -> bool {
    let Some(value) = letters.get(count..count + 6) else {
        return false;
    };
    let label = letters[0].span.start..letters[count - 1].span.end;
    let gap = &text[label.end..value[0].span.start];
    // "Lights", "cloths" and "RoHS" only end like a label, and `SZHS170412` is a reference.
    let may_end_word = text[..label.start].ends_with(|c| "cgoptv".contains(char::to_ascii_lowercase(&c)));
    value.iter().all(|letter| letter.folded.is_ascii_digit())
        && !text[label.clone()].contains(is_space)
        && (text[label].contains('.') || !(may_end_word || matches!(gap, "" | "-" | "/")))
}

pub(super) fn split(text: &str) -> Vec<Token<'_>> {
    let mut letters = letters_of(text);
    let (mut tokens, mut at) = (Vec::<Token<'_>>::new(), 0);
    while let Some(letter) = letters.get(at) {
        let phrase = phrase_at(&letters[at..], text);
        at += phrase.map_or(1, |(_, count)| count);
        if let Some(word) = tokens.last_mut().filter(|_| phrase.is_none() && !letter.starts_word) {
            word.text.push(letter.folded);
            word.span.end = letter.span.end;
            continue;
        }
        tokens.push(Token {
            text: phrase.map_or_else(|| letter.folded.into(), |(phrase, _)| phrase.text.clone()),
            classes: phrase.map(|(phrase, _)| phrase.classes).unwrap_or_default(),
            span: letter.span.start..letters[at - 1].span.end,
            gap: &text[tokens.last().map_or(0, |last| last.span.end)..letter.span.start],
            is_taken: false,
        });
        if let Some(next) = letters.get_mut(at) {
            next.starts_word |= phrase.is_some();
        }
    }
    tokens
}
