//! Splits a name into normalised words and classifies them.

use std::ops::Bound::{Included, Unbounded};

use super::scripts::latinize_legal_forms;
use super::spelling::{PhoneticHashes, WordSignature, abbreviates, hash, is_vowel};
use super::vocabulary::{CONTACT_MARKERS, VOCABULARY};

/// Words beyond this limit are ignored, because a set of words is a `u32` bit mask.
pub(super) const MAX_WORDS: usize = 32;
/// The maximum number of consecutive words that can match one word written without spaces.
const MAX_JOINED_WORDS: usize = 4;
/// The maximum number of words in a legal form or acronym.
const MAX_PHRASE_WORDS: usize = 6;
/// The minimum length at which a word can match another with different vowels.
pub(super) const MIN_PATTERN_LETTERS: usize = 4;
/// The lengths to which EDIFACT truncates party names, in characters.
const FIELD_WIDTHS: [usize; 2] = [35, 70];

/// The function of a word in a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// A word that can identify a party: any word without one of the other roles.
    Distinctive,
    /// A business or geographic word, such as "trading" or "europe".
    Generic,
    Number,
    /// An article, conjunction, title or similar word, such as "the" or "van".
    Particle,
    /// A legal form such as "Ltd", with the index of its group of equivalent forms.
    LegalForm(u8),
}

#[derive(Debug, Clone)]
pub(crate) struct Word {
    /// Lower-case ASCII letters or digits.
    pub(crate) text: String,
    /// The original spelling, if `text` is a normalised synonym or number.
    original: Option<String>,
    pub(crate) signature: WordSignature,
    pub(super) role: Role,
    /// The word is an initial, is followed by a full stop, or may be truncated to a field width.
    pub(crate) shortened: bool,
    /// Written in Arabic or Hebrew script, which omit most vowels.
    pub(crate) unvowelled: bool,
    /// The word follows a comma, a line break or similar punctuation.
    pub(super) after_break: bool,
    /// The word is part of a marker: a phrase that introduces another party, such as "c/o".
    pub(super) is_party_marker: bool,
}

impl Word {
    pub(super) fn original(&self) -> &str {
        self.original.as_deref().unwrap_or(&self.text)
    }

    pub(super) fn is_legal_form(&self) -> bool {
        matches!(self.role, Role::LegalForm(_))
    }

    pub(super) fn introduces_contact(&self) -> bool {
        self.is_party_marker && CONTACT_MARKERS.contains(&self.text.as_str())
    }

    /// Returns the number of letters that count as evidence. A non-distinctive word counts as one letter.
    pub(super) fn weight(&self) -> usize {
        if self.role == Role::Distinctive {
            self.text.len()
        } else {
            1
        }
    }

    /// Returns whether the word is unlikely to occur in unrelated names.
    pub(super) fn is_rare(&self) -> bool {
        self.role == Role::Distinctive && !VOCABULARY.is_common(&self.text)
    }

    pub(super) fn is_address_word(&self) -> bool {
        VOCABULARY.address_words.contains(self.text.as_str())
    }

    /// Returns the spellings that may abbreviate a listed word: the normalised text, the original ("tech" for
    /// "technical"), and the original without a plural ending ("systms" for "system"). The last is needed because
    /// listed generic words are normalised to the singular.
    pub(crate) fn short_forms(&self) -> [&str; 3] {
        [
            &self.text,
            self.original(),
            self.original().trim_end_matches(['i', 'e', 's']),
        ]
    }

    /// Returns whether this word may abbreviate `listed`, even without a full stop.
    pub(super) fn abbreviates(&self, listed: &Self) -> bool {
        if self.signature.first_letter != listed.signature.first_letter || self.text == listed.text {
            return false;
        }
        let [text, original, singular] = self.short_forms();
        abbreviates(text, &listed.text)
            || abbreviates(original, &listed.text)
            || abbreviates(original, listed.original()) && abbreviates(singular, &listed.text)
    }

    /// Returns whether this word is marked as shortened and is a prefix of `other`.
    pub(super) fn is_shortened_form_of(&self, other: &Self) -> bool {
        self.shortened && other.text.starts_with(&self.text)
    }
}

/// A word, or consecutive words joined into one, with the hashes used for matching.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Span {
    pub(crate) word_mask: u32,
    pub(super) letter_count: usize,
    pub(crate) text_hash: u64,
    pub(crate) sound_hash: u64,
    pub(super) vowel_pattern_hash: u64,
    pub(super) consonant_hash: Option<u64>,
    pub(super) unvowelled: bool,
    /// The span consists of the first letters of its words.
    pub(crate) acronym: bool,
}

impl Span {
    pub(crate) fn new(word_mask: u32, text: &str, unvowelled: bool, acronym: bool) -> Self {
        let sounds = PhoneticHashes::of(text);
        Self {
            word_mask,
            letter_count: text.len(),
            text_hash: hash(text.bytes()),
            sound_hash: sounds.all_sounds,
            vowel_pattern_hash: sounds.vowel_pattern,
            consonant_hash: sounds.consonants.filter(|_| !acronym),
            unvowelled,
            acronym,
        }
    }

    /// Returns the vowel pattern hash, or `None` for acronyms and short words, because thousands of those share a
    /// pattern.
    fn pattern_key(&self) -> Option<u64> {
        (!self.acronym && self.letter_count >= MIN_PATTERN_LETTERS).then_some(self.vowel_pattern_hash)
    }

    /// Returns a key that is equal for any two spans that match exactly or phonetically. It does not cover matches by
    /// edit distance or as an acronym.
    pub(crate) fn coarse_key(&self) -> u64 {
        self.consonant_hash.unwrap_or(self.vowel_pattern_hash)
    }

    /// Returns the single index key of a listed multi-word span. Only personal names can match with different vowels.
    pub(crate) fn joined_key(&self, personal: bool) -> u64 {
        match personal && (self.consonant_hash.is_some() || self.letter_count >= 2 * MIN_PATTERN_LETTERS) {
            true => self.coarse_key(),
            false => self.sound_hash,
        }
    }

    /// Returns the index keys of a listed word. Any query span that matches the word exactly or phonetically has one of
    /// these keys among its [`Self::query_keys`].
    pub(crate) fn index_keys(&self, personal: bool) -> impl Iterator<Item = u64> + use<> {
        // Consonants alone match only if one side is unvowelled. The inverted hash is a separate key for unvowelled
        // words, so that a query with vowels finds only those.
        let unvowelled = self.consonant_hash.filter(|_| self.unvowelled).map(|key| !key);
        [
            Some(self.sound_hash),
            self.pattern_key().filter(|_| personal),
            self.consonant_hash,
            unvowelled,
        ]
        .into_iter()
        .flatten()
    }

    /// Returns the keys to look up for a query span. Short multi-word spans do not match by vowel pattern.
    pub(crate) fn query_keys(&self) -> impl Iterator<Item = u64> + use<> {
        let consonants = self.consonant_hash.map(|key| if self.unvowelled { key } else { !key });
        let may_match_by_pattern = self.word_mask.is_power_of_two() || self.letter_count >= 2 * MIN_PATTERN_LETTERS;
        [
            Some(self.sound_hash),
            self.pattern_key().filter(|_| may_match_by_pattern),
            consonants,
        ]
        .into_iter()
        .flatten()
    }
}

/// A name prepared for matching.
#[derive(Debug, Clone)]
pub(crate) struct Name {
    pub(crate) words: Vec<Word>,
    pub(crate) spans: Vec<Span>,
    /// The mask of the distinctive and generic words. A match normally pairs all required words of at least one name.
    pub(crate) required_mask: u32,
    /// The text fills a fixed-width field, so it may have been truncated in or after its last word.
    pub(super) may_be_truncated: bool,
}

impl Name {
    pub(crate) fn parse(text: &str) -> Self {
        let (mut words, may_be_truncated) = parse_words(text);
        words.truncate(MAX_WORDS);
        Self::from_words(words, may_be_truncated)
    }

    pub(super) fn from_words(mut words: Vec<Word>, may_be_truncated: bool) -> Self {
        let is_required = |word: &Word| matches!(word.role, Role::Distinctive | Role::Generic);
        // A name such as "The 88 Company" has no required word, so treat all its words as distinctive.
        if !words.iter().any(is_required) {
            words.iter_mut().for_each(|word| word.role = Role::Distinctive);
        }
        Self {
            required_mask: mask_where(&words, is_required),
            spans: build_spans(&words),
            words,
            may_be_truncated,
        }
    }

    /// Returns the consecutive words in `mask` as a separate name.
    pub(super) fn part(&self, mask: u32) -> Self {
        let start = mask.trailing_zeros();
        let spans = self.spans.iter().filter(|span| span.word_mask & !mask == 0);
        let shifted = |span: &Span| Span {
            word_mask: span.word_mask >> start,
            ..*span
        };
        Self {
            words: self.words_in(mask).cloned().collect(),
            spans: spans.map(shifted).collect(),
            required_mask: (self.required_mask & mask) >> start,
            may_be_truncated: self.may_be_truncated && mask & self.last_word_mask() != 0,
        }
    }

    pub(super) fn letter_count(&self, mask: u32) -> usize {
        self.words_in(mask).map(|word| word.text.len()).sum()
    }

    /// Returns the total evidence weight of the words in `mask`, in letters.
    pub(super) fn weight(&self, mask: u32) -> usize {
        self.words_in(mask).map(Word::weight).sum()
    }

    /// Returns the mask of the words that suggest a company.
    pub(super) fn business_mask(&self) -> u32 {
        self.role_mask(|role| matches!(role, Role::Generic | Role::LegalForm(_)))
    }

    pub(super) fn last_word_mask(&self) -> u32 {
        self.words.len().checked_sub(1).map_or(0, |position| 1 << position)
    }

    pub(super) fn role_mask(&self, predicate: fn(Role) -> bool) -> u32 {
        mask_where(&self.words, |word| predicate(word.role))
    }

    /// Iterates over the words in `mask`, in order.
    pub(super) fn words_in(&self, mask: u32) -> impl Iterator<Item = &Word> + Clone {
        self.words
            .iter()
            .enumerate()
            .filter(move |(position, _)| mask >> position & 1 == 1)
            .map(|(_, word)| word)
    }
}

fn mask_where(words: &[Word], predicate: impl Fn(&Word) -> bool) -> u32 {
    let words = words.iter().enumerate().filter(|(_, word)| predicate(word));
    words.fold(0, |mask, (position, _)| mask | 1 << position)
}

/// Returns the mask of the words in `start..end`.
pub(crate) fn range_mask(start: usize, end: usize) -> u32 {
    ((1_u64 << end) - (1_u64 << start)) as u32
}

/// Splits `text` into classified words. Also returns whether the text may be truncated.
pub(super) fn parse_words(text: &str) -> (Vec<Word>, bool) {
    let length = text.chars().count();
    let may_be_truncated = FIELD_WIDTHS.iter().any(|width| (width - 1..=*width).contains(&length));
    let mut words = classify(&tokenize(&latinize_legal_forms(text)), may_be_truncated);
    if let Some(last) = words.last_mut() {
        last.shortened |= may_be_truncated;
    }
    (words, may_be_truncated)
}

/// Returns whether `text` has a word that can identify a party.
pub(crate) fn is_distinctive(text: &str) -> bool {
    parse_words(text).0.iter().any(|word| word.weight() > 1)
}

pub(crate) fn ends_with_legal_form(text: &str) -> bool {
    parse_words(text).0.last().is_some_and(Word::is_legal_form)
}

pub(crate) fn has_legal_form(text: &str) -> bool {
    parse_words(text).0.iter().any(Word::is_legal_form)
}

/// Returns whether `text` consists only of legal forms.
pub(crate) fn is_only_legal_form(text: &str) -> bool {
    let (words, _) = parse_words(text);
    !words.is_empty() && words.iter().all(Word::is_legal_form)
}

/// Returns whether `text` has no rare word and no legal form.
pub(crate) fn has_only_common_words(text: &str) -> bool {
    let (words, _) = parse_words(text);
    !words.iter().any(|word| word.is_rare() || word.is_legal_form())
}

pub(crate) fn has_business_words(text: &str) -> bool {
    Name::parse(text).business_mask() != 0
}

fn build_spans(words: &[Word]) -> Vec<Span> {
    let mut spans = Vec::with_capacity(4 * words.len());
    let [mut joined, mut original, mut initials] = [const { String::new() }; 3];
    for start in 0..words.len() {
        let mut mask = 0;
        joined.clear();
        original.clear();
        initials.clear();
        for (position, word) in words.iter().enumerate().skip(start).take(MAX_PHRASE_WORDS) {
            mask |= 1 << position;
            if position - start < MAX_JOINED_WORDS {
                joined.push_str(&word.text);
                original.push_str(word.original());
                spans.push(Span::new(mask, &joined, word.unvowelled, false));
                // Also join the original spellings. A line break can split "TECHNIKA" into "TECH NIKA", and
                // normalisation would then expand "TECH" to "technology".
                if position > start && original != joined {
                    spans.push(Span::new(mask, &original, word.unvowelled, false));
                }
            }
            let is_required = |word: &Word| matches!(word.role, Role::Distinctive | Role::Generic);
            if is_required(word) && is_required(&words[start]) {
                initials.extend(word.text.chars().next());
                // Two letters with a vowel are more likely a word than initials.
                if initials.len() > 2 || initials.len() == 2 && !initials.bytes().any(is_vowel) {
                    spans.push(Span::new(mask, &initials, false, true));
                }
            }
        }
    }
    spans
}

struct Token {
    text: String,
    ends_with_dot: bool,
    unvowelled: bool,
    after_break: bool,
    is_party_marker: bool,
}

/// Transliterates to ASCII and splits at spaces and punctuation.
fn tokenize(name: &str) -> Vec<Token> {
    let mut tokens: Vec<Token> = Vec::new();
    let mut after_break = false;
    for chunk in name.split_inclusive(char::is_whitespace) {
        let unvowelled = chunk.contains(|c| matches!(c, '\u{590}'..='\u{6ff}'));
        let ascii = transliterate(chunk);
        let (mut after_letter, mut after_slash) = (false, false);
        for piece in ascii.split_inclusive(|c: char| !c.is_ascii_alphanumeric()) {
            let ends_with_dot = piece.ends_with('.');
            let text = replace_lookalike_digits(piece.trim_end_matches(|c: char| !c.is_ascii_alphanumeric()));
            let is_letter = matches!(text.as_slice(), [b'a'..=b'z']);
            match tokens.last_mut() {
                // "S.A.R.L." and "M/V" are single words.
                Some(last) if after_letter && is_letter => {
                    last.text.extend(text.iter().copied().map(char::from));
                    last.ends_with_dot = false;
                    last.is_party_marker = after_slash && VOCABULARY.is_slashed_marker(&last.text);
                    after_break = false;
                }
                _ => tokens.extend(
                    text.chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit())
                        .map(|part| Token {
                            text: part.iter().copied().map(char::from).collect(),
                            ends_with_dot,
                            unvowelled,
                            after_break: std::mem::take(&mut after_break),
                            is_party_marker: false,
                        }),
                ),
            }
            after_slash = piece.ends_with('/');
            after_letter = is_letter && (ends_with_dot || after_slash);
            after_break |= piece == "-" || piece.ends_with([',', ';', ':', '/', '(', ')', '|', '\n', '\r', '\t']);
        }
    }
    flag_party_markers(&mut tokens);
    tokens
}

fn flag_party_markers(tokens: &mut [Token]) {
    let mut joined = String::new();
    for start in 0..tokens.len() {
        joined.clear();
        for end in start..tokens.len().min(start + MAX_PHRASE_WORDS) {
            joined.push_str(&tokens[end].text);
            match VOCABULARY
                .party_markers
                .range::<str, _>((Included(&*joined), Unbounded))
                .next()
            {
                Some(marker) if *marker == joined => tokens[start..=end]
                    .iter_mut()
                    .for_each(|token| token.is_party_marker = true),
                Some(marker) if marker.starts_with(&joined) => {}
                _ => break,
            }
        }
    }
}

fn transliterate(chunk: &str) -> String {
    const CYRILLIC: &str = "авекмнорстухі";
    const LATIN: &str = "abekmhopctyxi";
    if chunk.is_ascii() && !chunk.contains(['\'', '`']) {
        return chunk.to_ascii_lowercase();
    }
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

/// Replaces a digit between two letters with the letter that it resembles.
fn replace_lookalike_digits(word: &str) -> Vec<u8> {
    let mut letters = word.as_bytes().to_vec();
    for (position, window) in word.as_bytes().windows(3).enumerate() {
        if let [b'a'..=b'z', digit @ (b'0' | b'1' | b'3' | b'4' | b'5'), b'a'..=b'z'] = window
            && word.len() > 3
        {
            letters[position + 1] = b"oi_eas"[usize::from(digit - b'0')];
        }
    }
    letters
}

fn classify(tokens: &[Token], may_be_truncated: bool) -> Vec<Word> {
    let mut words: Vec<Word> = Vec::new();
    let mut rest = tokens;
    while let Some(token) = rest.first() {
        let (token_count, text, role) = parse_incomplete_legal_form(rest, may_be_truncated)
            .filter(|_| !words.is_empty())
            .or_else(|| parse_legal_form(rest))
            .or_else(|| parse_number(rest, words.len()))
            .or_else(|| parse_split_word(rest))
            .unwrap_or_else(|| classify_plain_word(1, &token.text));
        let taken;
        (taken, rest) = rest.split_at(token_count);
        let original = String::from_iter(taken.iter().map(|token| token.text.as_str()));
        words.push(Word {
            signature: WordSignature::of(&text),
            shortened: text.len() == 1 || token.ends_with_dot,
            unvowelled: token.unvowelled,
            after_break: token.after_break,
            is_party_marker: token.is_party_marker,
            original: (original != text).then_some(original),
            text,
            role,
        });
    }
    words
}

fn classify_plain_word(token_count: usize, text: &str) -> (usize, String, Role) {
    let text = VOCABULARY.synonyms.get(text).copied().unwrap_or(text);
    let role = if VOCABULARY.particles.contains(text) {
        Role::Particle
    } else if VOCABULARY.generic_words.contains(text) {
        Role::Generic
    } else {
        Role::Distinctive
    };
    (token_count, text.to_owned(), role)
}

/// Rejoins a word from the synonym table that was split by a line break, such as "SERVI CES".
fn parse_split_word(tokens: &[Token]) -> Option<(usize, String, Role)> {
    let [first, second, ..] = tokens else { return None };
    let joined = [first.text.as_str(), &second.text].concat();
    (joined.len() >= 7 && VOCABULARY.synonyms.contains_key(joined.as_str())).then(|| classify_plain_word(2, &joined))
}

/// Parses a legal form that is abbreviated ("COMP") or truncated to a field width ("JOINT STOCK COM").
fn parse_incomplete_legal_form(tokens: &[Token], may_be_truncated: bool) -> Option<(usize, String, Role)> {
    if may_be_truncated && (2..=MAX_PHRASE_WORDS).contains(&tokens.len()) {
        let joined = String::from_iter(tokens.iter().map(|token| token.text.as_str()));
        if let Some(group) = VOCABULARY.truncated_legal_form(&joined) {
            return Some((tokens.len(), joined, Role::LegalForm(group)));
        }
    }
    let word = &tokens.first()?.text;
    let group = VOCABULARY.shortened_legal_form(word)?;
    parse_legal_form(tokens).or_else(|| Some((1, word.clone(), Role::LegalForm(group))))
}

/// Parses the longest legal form at the start of `tokens`. Returns the token count, text and role.
fn parse_legal_form(tokens: &[Token]) -> Option<(usize, String, Role)> {
    let mut joined = String::new();
    let (mut exact, mut misspelt) = (None, None);
    for (token, token_count) in tokens.iter().take(MAX_PHRASE_WORDS).zip(1..) {
        if token.is_party_marker && token_count > 1 {
            break;
        }
        joined.push_str(&token.text);
        if let Some(group) = VOCABULARY.legal_form_group(&joined) {
            // Two initials at the start of a name, as in "A. S. Petrov", are not a legal form.
            if token_count == 1 || joined.len() > 2 || tokens.len() == token_count {
                (exact, misspelt) = (Some((token_count, joined.clone(), Role::LegalForm(group))), None);
            }
        } else if token.text.len() > 2
            && let Some(group) = VOCABULARY.misspelt_legal_form(&joined, &token.text)
        {
            misspelt = Some((token_count, joined.clone(), Role::LegalForm(group)));
        }
    }
    misspelt.or(exact)
}

/// Parses a number in digits, English words or Roman numerals at the start of `tokens`. Returns the token count,
/// decimal text and role.
fn parse_number(tokens: &[Token], position: usize) -> Option<(usize, String, Role)> {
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
    let ends_name =
        position > 0 && !first.ends_with_dot && (tokens.len() == 1 || parse_legal_form(&tokens[1..]).is_some());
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
