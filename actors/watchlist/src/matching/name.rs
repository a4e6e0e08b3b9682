//! Splits a name into normalised words and classifies them.

use super::spelling::{Signature, consonant_hash, hash, is_vowel, pattern_hash, sound_key};
use super::vocabulary::VOCABULARY;

/// Later words are ignored. A set of words is a `u32` bit mask.
const MAX_WORDS: usize = 32;
/// The most consecutive words that can match one word written without spaces.
const MAX_JOINED: usize = 4;
/// The most words in a legal form or acronym.
const MAX_PHRASE: usize = 6;
/// The shortest word that can match another with different vowels.
pub(super) const MIN_PATTERN_LETTERS: usize = 4;
/// EDIFACT cuts party names after this many characters.
const FIELD_WIDTH: usize = 35;

/// The function of a word in a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Distinctive,
    Generic,
    Number,
    Particle,
    /// With its group of equivalent forms.
    LegalForm(u8),
}

#[derive(Debug, Clone)]
pub(crate) struct Word {
    /// Lower-case ASCII letters or digits.
    pub(crate) text: String,
    pub(crate) signature: Signature,
    pub(crate) role: Role,
    /// An initial, a word followed by a full stop, or a word cut by a field width.
    shortened: bool,
    /// Written in Arabic or Hebrew script, which omit most vowels.
    unvowelled: bool,
}

impl Word {
    /// Whether this word may stand for the other one.
    pub(super) fn shortens(&self, other: &Self) -> bool {
        self.shortened && other.text.starts_with(&self.text)
    }
}

/// One word, or consecutive words read as one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Span {
    pub(crate) words: u32,
    pub(super) letters: usize,
    pub(super) text: u64,
    pub(super) sound: u64,
    pub(super) pattern: u64,
    pub(super) consonants: Option<u64>,
    pub(super) unvowelled: bool,
    /// The span stands for the first letters of its words.
    pub(super) acronym: bool,
}

impl Span {
    fn new(words: u32, text: &str, unvowelled: bool, acronym: bool) -> Self {
        let key = sound_key(text);
        Self {
            words,
            letters: text.len(),
            text: hash(text.bytes()),
            sound: hash(key.bytes()),
            pattern: pattern_hash(&key),
            consonants: consonant_hash(&key).filter(|_| !acronym),
            unvowelled,
            acronym,
        }
    }

    /// Acronyms and short words never match by their vowel pattern, which thousands of them share.
    fn pattern_key(&self) -> Option<u64> {
        (!self.acronym && self.letters >= MIN_PATTERN_LETTERS).then_some(self.pattern)
    }

    /// The keys under which a listed span is indexed. Spans that match without edits share a key with [`Self::query_keys`].
    pub(crate) fn index_keys(&self) -> impl Iterator<Item = u64> + use<> {
        let unvowelled = self.consonants.filter(|_| self.unvowelled).map(|key| !key);
        [Some(self.sound), self.pattern_key(), self.consonants, unvowelled]
            .into_iter()
            .flatten()
    }

    /// The keys to look up for a span of a query.
    pub(crate) fn query_keys(&self) -> impl Iterator<Item = u64> + use<> {
        let consonants = self.consonants.map(|key| if self.unvowelled { key } else { !key });
        [Some(self.sound), self.pattern_key(), consonants].into_iter().flatten()
    }
}

/// A name prepared for matching.
#[derive(Debug, Clone)]
pub(crate) struct Name {
    pub(crate) words: Vec<Word>,
    pub(crate) spans: Vec<Span>,
    /// The distinctive and generic words. One of two matching names has a partner for each of them.
    pub(crate) required: u32,
    /// Some word may stand for a longer one.
    pub(crate) has_shortened: bool,
}

impl Name {
    pub(crate) fn parse(text: &str) -> Self {
        let mut words = classify(&tokens(text));
        if (FIELD_WIDTH - 1..=FIELD_WIDTH).contains(&text.chars().count())
            && let Some(last) = words.last_mut()
        {
            last.shortened = true;
        }
        let is_required = |word: &Word| matches!(word.role, Role::Distinctive | Role::Generic);
        // A name such as "The 88 Company" has to be matched on what it has.
        if !words.iter().any(is_required) {
            words.iter_mut().for_each(|word| word.role = Role::Distinctive);
        }
        let required = words.iter().enumerate().filter(|(_, word)| is_required(word));
        Self {
            has_shortened: required.clone().any(|(_, word)| word.shortened),
            required: required.fold(0, |set, (at, _)| set | 1 << at),
            spans: spans(&words),
            words,
        }
    }

    /// The words of this name and of the other that could pair as a shortened and a full form.
    pub(crate) fn shortened_pairs(&self, other: &Self) -> (u32, u32) {
        let mut sets = (0, 0);
        for (i, a) in self.words.iter().enumerate() {
            for (j, _) in other
                .words
                .iter()
                .enumerate()
                .filter(|(_, b)| a.shortens(b) || b.shortens(a))
            {
                sets = (sets.0 | 1 << i, sets.1 | 1 << j);
            }
        }
        sets
    }

    /// The words of a set, in order.
    pub(super) fn select(&self, set: u32) -> impl Iterator<Item = &Word> + Clone {
        self.words
            .iter()
            .enumerate()
            .filter(move |(at, _)| set >> at & 1 == 1)
            .map(|(_, word)| word)
    }
}

fn spans(words: &[Word]) -> Vec<Span> {
    let mut spans = Vec::new();
    for start in 0..words.len() {
        let (mut set, mut joined, mut initials) = (0, String::new(), String::new());
        for (at, word) in words.iter().enumerate().skip(start).take(MAX_PHRASE) {
            set |= 1 << at;
            if at - start < MAX_JOINED {
                joined.push_str(&word.text);
                spans.push(Span::new(set, &joined, word.unvowelled, false));
            }
            let counts = |word: &Word| matches!(word.role, Role::Distinctive | Role::Generic);
            if counts(word) && counts(&words[start]) {
                initials.extend(word.text.chars().next());
                // Two letters with a vowel are more likely a word than initials.
                if initials.len() > 2 || initials.len() == 2 && !initials.bytes().any(is_vowel) {
                    spans.push(Span::new(set, &initials, false, true));
                }
            }
        }
    }
    spans.shrink_to_fit();
    spans
}

struct Token {
    text: String,
    dotted: bool,
    unvowelled: bool,
}

/// Transliterates to ASCII and splits at spaces and punctuation.
fn tokens(name: &str) -> Vec<Token> {
    let mut tokens: Vec<Token> = Vec::new();
    for chunk in name.split_whitespace() {
        let unvowelled = chunk.contains(|c| matches!(c, '\u{590}'..='\u{6ff}'));
        let ascii = transliterate(chunk);
        let mut after_letter = false;
        for piece in ascii.split_inclusive(|c: char| !c.is_ascii_alphanumeric()) {
            let dotted = piece.ends_with('.');
            let text = restore_letters(piece.trim_end_matches(|c: char| !c.is_ascii_alphanumeric()));
            let is_letter = matches!(text.as_slice(), [b'a'..=b'z']);
            match tokens.last_mut() {
                // "S.A.R.L." and "M/V" are single words.
                Some(last) if after_letter && is_letter => {
                    last.text.extend(text.iter().copied().map(char::from));
                    last.dotted = false;
                }
                _ => tokens.extend(
                    text.chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit())
                        .map(|part| Token {
                            text: part.iter().copied().map(char::from).collect(),
                            dotted,
                            unvowelled,
                        }),
                ),
            }
            after_letter = is_letter && piece.ends_with(['.', '/']);
        }
    }
    tokens.truncate(2 * MAX_WORDS);
    tokens
}

fn transliterate(chunk: &str) -> String {
    const CYRILLIC: &str = "авекмнорстухі";
    const LATIN: &str = "abekmhopctyxi";
    let is_cyrillic = |c: &char| matches!(c, '\u{400}'..='\u{4ff}');
    let mostly_latin =
        chunk.chars().filter(char::is_ascii_alphabetic).count() > chunk.chars().filter(is_cyrillic).count();
    let mut ascii = String::with_capacity(chunk.len());
    for c in chunk.chars().flat_map(char::to_lowercase) {
        let lookalike = || CYRILLIC.chars().zip(LATIN.chars()).find(|(cyrillic, _)| *cyrillic == c);
        match c {
            _ if c.is_ascii() => ascii.push(c),
            '®' | '™' | '©' | '№' => ascii.push(' '),
            // Each Chinese character and Korean syllable is a word.
            '\u{3400}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}' => ascii.extend([" ", any_ascii::any_ascii_char(c), " "]),
            _ => match lookalike().filter(|_| mostly_latin) {
                Some((_, latin)) => ascii.push(latin),
                None => ascii.push_str(any_ascii::any_ascii_char(c)),
            },
        }
    }
    ascii.retain(|c| !matches!(c, '\'' | '`'));
    ascii.to_ascii_lowercase()
}

/// Reads a digit between two letters as the letter that it resembles.
fn restore_letters(word: &str) -> Vec<u8> {
    let mut letters = word.as_bytes().to_vec();
    for (at, window) in word.as_bytes().windows(3).enumerate() {
        if let [b'a'..=b'z', digit @ (b'0' | b'1' | b'3' | b'4' | b'5'), b'a'..=b'z'] = window
            && word.len() > 3
        {
            letters[at + 1] = b"oi_eas"[usize::from(digit - b'0')];
        }
    }
    letters
}

fn classify(tokens: &[Token]) -> Vec<Word> {
    let mut words: Vec<Word> = Vec::new();
    let mut rest = tokens;
    while let Some(token) = rest.first().filter(|_| words.len() < MAX_WORDS) {
        let (count, text, role) = legal_form(rest)
            .or_else(|| number(rest, words.len()))
            .unwrap_or_else(|| {
                let text = token.text.as_str();
                let text = VOCABULARY.synonyms.get(text).copied().unwrap_or(text);
                let role = if VOCABULARY.particles.contains(text) {
                    Role::Particle
                } else if VOCABULARY.generic.contains(text) {
                    Role::Generic
                } else {
                    Role::Distinctive
                };
                (1, text.to_owned(), role)
            });
        words.push(Word {
            signature: Signature::of(&text),
            shortened: text.len() == 1 || token.dotted,
            unvowelled: token.unvowelled,
            text,
            role,
        });
        rest = &rest[count..];
    }
    words
}

/// The longest legal form at the start of the tokens, with the number of its tokens.
fn legal_form(tokens: &[Token]) -> Option<(usize, String, Role)> {
    let mut joined = String::new();
    let (mut exact, mut misspelt) = (None, None);
    for (token, count) in tokens.iter().take(MAX_PHRASE).zip(1..) {
        joined.push_str(&token.text);
        if let Some(group) = VOCABULARY.legal_form(&joined) {
            // Two initials at the start of a name, as in "A. S. Petrov", are not a legal form.
            if count == 1 || joined.len() > 2 || tokens.len() == count {
                (exact, misspelt) = (Some((count, joined.clone(), Role::LegalForm(group))), None);
            }
        } else if token.text.len() > 2
            && let Some(group) = VOCABULARY.misspelt_legal_form(&joined)
        {
            misspelt = Some((count, joined.clone(), Role::LegalForm(group)));
        }
    }
    misspelt.or(exact)
}

/// A number in digits, English words or Roman numerals at the start of the tokens, with the number of its tokens.
fn number(tokens: &[Token], position: usize) -> Option<(usize, String, Role)> {
    let value = |token: &Token| {
        token
            .text
            .parse()
            .ok()
            .or(VOCABULARY.numbers.get(token.text.as_str()).copied())
    };
    let first = tokens.first()?;
    if first.text.starts_with(|c: char| c.is_ascii_digit()) {
        let digits = Some(first.text.trim_start_matches('0')).filter(|digits| !digits.is_empty());
        return Some((1, digits.unwrap_or("0").to_owned(), Role::Number));
    }
    // "I", "V" and "X" are initials unless they end the name.
    let ends_name = position > 0 && !first.dotted && (tokens.len() == 1 || legal_form(&tokens[1..]).is_some());
    let number: u32 = value(first).filter(|_| first.text.len() > 1 || ends_name)?;
    let is_tens = first.text.ends_with("ty");
    Some(
        match tokens
            .get(1)
            .and_then(value)
            .filter(|unit| is_tens && (1..10).contains(unit))
        {
            Some(unit) => (2, (number + unit).to_string(), Role::Number),
            None => (1, number.to_string(), Role::Number),
        },
    )
}
