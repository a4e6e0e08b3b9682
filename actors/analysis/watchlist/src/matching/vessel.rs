//! Finds the names in a vessel field, which may also hold a prefix, a voyage and former names.

use std::ops::Range;

use super::name::{MAX_WORDS, Name};

/// Ship prefixes and labels, without spaces or punctuation.
const PREFIXES: &str = "mv mt ms ss my sv fv rv mn nm cv mts mfv mcv lpg lng lpgc lngc tkh vsl vessel ship name motorvessel \
    motorship motortanker motonave oceanvessel mothervessel containership feeder tanker tug barge";
/// Words that introduce another name of the vessel, or a substitute vessel.
const NAME_MARKERS: &str = "ex exname former formerly formerlyknownas previously prev fka aka now renamed or";
/// Words that introduce a voyage or another number.
const NUMBER_MARKERS: &str = "v vy voy voyage voyno voyageno vno vn viaje reise trip imo imono mmsi callsign";
/// Compass directions that may follow a voyage number.
const DIRECTIONS: &str = "n e s w nb eb sb wb";
const MAX_PHRASE_WORDS: usize = 3;
const MAX_NAME_WORDS: usize = 8;

struct Token {
    /// Lower-case ASCII.
    text: String,
    bytes: Range<usize>,
    /// The token follows a bracket, a slash or similar punctuation.
    after_break: bool,
}

impl Token {
    fn has_digit(&self) -> bool {
        self.text.contains(|c: char| c.is_ascii_digit())
    }
}

fn tokenize(text: &str) -> Vec<Token> {
    let (mut tokens, mut start, mut previous_end) = (Vec::new(), 0, 0);
    let is_separator = |c: char| !c.is_alphanumeric();
    for piece in text.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        if !word.is_empty() && tokens.len() < MAX_WORDS {
            let gap = any_ascii::any_ascii(&text[previous_end..start]);
            previous_end = start + word.len();
            tokens.push(Token {
                text: any_ascii::any_ascii(word).to_ascii_lowercase(),
                bytes: start..previous_end,
                after_break: gap.contains(|c| "()[]<>/\\,;:|\"\n".contains(c)) || gap.contains(" -"),
            });
        }
        start += piece.len();
    }
    tokens
}

/// Returns the number of leading tokens that form one of the space-separated `phrases`.
fn phrase_length(tokens: &[Token], phrases: &str) -> Option<usize> {
    (1..=tokens.len().min(MAX_PHRASE_WORDS)).rfind(|count| {
        let joined = String::from_iter(tokens[..*count].iter().map(|token| token.text.as_str()));
        phrases.split_whitespace().any(|phrase| phrase == joined)
    })
}

/// Returns the number of leading tokens that form a voyage number. A bare number below 100 does not count, because such
/// numbers distinguish sister ships.
fn voyage_length(tokens: &[Token]) -> Option<usize> {
    let marker_length = phrase_length(tokens, NUMBER_MARKERS).unwrap_or(0);
    let number = tokens.get(marker_length).filter(|token| token.has_digit())?;
    let length = marker_length + 1 + phrase_length(&tokens[marker_length + 1..], DIRECTIONS).unwrap_or(0);
    let is_sister_ship_number = !number.text.starts_with('0') && matches!(number.text.parse::<u8>(), Ok(..100));
    (length > 1 || !is_sister_ship_number).then_some(length)
}

/// Returns the substrings of a vessel field that may be a complete vessel name. The first is the whole text.
pub fn vessel_names(text: &str) -> Vec<&str> {
    let tokens = tokenize(text);
    let ends_name = |rest: &[Token]| {
        rest.first().is_none_or(|next| next.after_break)
            || phrase_length(rest, NAME_MARKERS)
                .or_else(|| voyage_length(rest))
                .is_some()
            || phrase_length(rest, "mv mt ms") == Some(rest.len())
    };
    let (mut names, mut next_start) = (vec![text], 0);
    for (start, first) in tokens.iter().enumerate() {
        let rest = &tokens[start..];
        let marker_length = phrase_length(rest, NAME_MARKERS);
        if start < next_start || start > next_start && !first.after_break && marker_length.is_none() {
            continue;
        }
        let skipped = marker_length
            .or_else(|| phrase_length(rest, PREFIXES))
            .or_else(|| voyage_length(rest))
            .unwrap_or(0);
        next_start = start + skipped;
        // The skipped words may be part of the name, so also emit candidates that include them.
        for length in (skipped + 1..=rest.len().min(MAX_NAME_WORDS)).filter(|length| ends_name(&rest[*length..])) {
            let name = &text[first.bytes.start..rest[length - 1].bytes.end];
            if name.chars().filter(|c| c.is_alphabetic()).count() > 1 && !names.contains(&name) {
                names.push(name);
            }
        }
    }
    names
}

/// Returns whether `name` equals `listed`, ignoring spacing and any ship prefix of `listed`.
pub(crate) fn is_same_name(name: &str, listed: &str) -> bool {
    let tokens = tokenize(listed);
    let after_prefix = phrase_length(&tokens, PREFIXES).and_then(|length| tokens.get(length));
    let key = |text: &str| String::from_iter(Name::parse(text).words.into_iter().map(|word| word.text));
    key(name) == key(listed) || after_prefix.is_some_and(|first| key(name) == key(&listed[first.bytes.start..]))
}
