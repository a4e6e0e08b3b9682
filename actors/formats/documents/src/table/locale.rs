//! The conventions of an office that its files do not state: the code page, and the order of day and month.

use std::borrow::Cow;
use std::collections::BTreeSet;

use encoding_rs::{Encoding, WINDOWS_1252};
use portcullis_domain::text_file;

use super::TableError;

/// An office's code page and date order. The default states neither.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Locale {
    code_page: Option<&'static Encoding>,
    day_first: Option<bool>,
}

impl Locale {
    /// Parses a code page such as `windows-1256`, and the date order `day-first` or `month-first`.
    pub fn new(code_page: Option<&str>, date_order: Option<&str>) -> Result<Self, &'static str> {
        let code_page = code_page.map(|name| {
            Encoding::for_label(name.as_bytes())
                .filter(|encoding| encoding.is_single_byte())
                .ok_or("the code page is unknown; give one such as windows-1256")
        });
        let day_first = date_order.map(|order| match order {
            "day-first" => Ok(true),
            "month-first" => Ok(false),
            _ => Err("the date order is unknown; give day-first or month-first"),
        });
        Ok(Self {
            code_page: code_page.transpose()?,
            day_first: day_first.transpose()?,
        })
    }

    /// Returns whether a file's dates start with the day. The orders that its own dates prove override the office's,
    /// because partners abroad send files too. Returns `None` if the order is unknown or mixed.
    pub fn day_first(self, proven: impl IntoIterator<Item = bool>) -> Option<bool> {
        let proven = BTreeSet::from_iter(proven);
        proven.first().copied().or(self.day_first).filter(|_| proven.len() < 2)
    }

    /// Returns whether a text file is Unicode, or has plausible words in the code page.
    pub fn can_decode(self, bytes: &[u8]) -> bool {
        self.decode(bytes).is_ok()
    }

    /// Decodes a text file, and also returns the code page if it is not Unicode. A code page that yields implausible
    /// words is refused, because a garbled name would match no watch list.
    pub(super) fn decode(self, bytes: &[u8]) -> Result<(Cow<'_, str>, Option<&'static str>), TableError> {
        let error = match text_file::decode(bytes) {
            Ok(text) => return Ok((text, None)),
            Err(error) => error,
        };
        let is_binary = bytes.iter().any(|byte| *byte < b'\t');
        if is_binary || Encoding::for_bom(bytes).is_some() || non_ascii_words(bytes).any(is_utf8) {
            return Err(error.into());
        }
        let is_western = non_ascii_words(bytes).all(is_western);
        let has_latin_letter = |word: &[u8]| word.iter().any(u8::is_ascii_alphabetic);
        let has_other_script = non_ascii_words(bytes).any(|word| letter_count(word) > 2 && !has_latin_letter(word));
        let encoding = match self.code_page {
            Some(page) if is_latin(page) => (!has_other_script).then_some(page),
            // An office that writes Arabic also gets lists in French.
            Some(page) if !is_western || !non_ascii_words(bytes).any(has_latin_letter) => {
                fits_script(bytes, page).then_some(page)
            }
            _ => is_western.then_some(WINDOWS_1252),
        };
        let decoded = encoding.and_then(|encoding| {
            let text = encoding.decode_without_bom_handling_and_without_replacement(bytes)?;
            let has_unassigned_byte = text.contains(|c| matches!(c, '\u{80}'..='\u{9f}'));
            (!has_unassigned_byte).then_some((text, Some(encoding.name())))
        });
        decoded.ok_or(TableError::CodePage {
            line: error.line,
            tried: self.code_page.unwrap_or(WINDOWS_1252).name(),
        })
    }
}

fn non_ascii_words(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let words = bytes.split(|byte| byte.is_ascii() && !byte.is_ascii_alphabetic());
    words.filter(|word| !word.is_ascii())
}

/// Counts the bytes in the range where all Windows code pages have letters.
fn letter_count(word: &[u8]) -> usize {
    word.iter().filter(|byte| **byte >= 0xc0).count()
}

fn is_latin(code_page: &'static Encoding) -> bool {
    code_page.decode_without_bom_handling(b"\xc9").0 == "É"
}

/// Returns whether text is plausible in a code page for a script other than Latin. Text in another page mixes scripts
/// or cases within its words. A few such words are typing errors.
fn fits_script(bytes: &[u8], code_page: &'static Encoding) -> bool {
    let is_latin_letter = |c: char| c.is_alphabetic() && c < '\u{250}';
    let (mut plausible_count, mut garbled_count) = (0_usize, 0_usize);
    for word in non_ascii_words(bytes).filter(|word| letter_count(word) > 0) {
        let text = code_page.decode_without_bom_handling(word).0;
        let is_garbled = text.chars().zip(text.chars().skip(1)).any(|(one, next)| {
            let are_letters = one.is_alphabetic() && next.is_alphabetic();
            (are_letters && is_latin_letter(one) != is_latin_letter(next))
                || (one.is_lowercase() && next.is_uppercase())
                // Cyrillic capitals become Arabic letters, but А becomes one of Urdu.
                || (are_letters && (one == 'ہ' || next == 'ہ'))
                || (one.is_ascii() && matches!(next, '\u{64b}'..='\u{652}' | '\u{200e}' | '\u{200f}'))
        });
        garbled_count += usize::from(is_garbled);
        plausible_count += usize::from(!is_garbled);
    }
    2 * garbled_count <= plausible_count
}

/// Returns whether a word is much likelier in Windows-1250, whose č, ć, ř, ě, ł and ş are è, æ, ø, ì, ³ and º.
fn is_central_european(word: &[u8]) -> bool {
    let lower = Vec::from_iter(word.iter().map(|byte| {
        if (0x80..0xc0).contains(byte) {
            *byte
        } else {
            byte | 0x20
        }
    }));
    let is_typical = |pair: &[u8]| {
        matches!(
            pair,
            [0xe8 | 0xf8, 0xe1 | 0xed]
                | [0xe1 | 0xed, 0xe8 | 0xf8]
                | [0xec, b'a'..=b'z']
                | [b'a' | b'e' | b'i' | b'u', 0xb3 | 0xb9 | 0xbf]
        )
    };
    lower.windows(2).any(is_typical)
        || matches!(
            lower[..],
            [0xe8, b'a' | b'e' | b'i' | b'o' | b'u', ..]
                | [0xaa, _, _, ..]
                | [.., b'a', 0xe8 | 0xf8]
                | [.., b'i', 0xe6]
                | [.., 0xe8, b'e', b'k']
        )
}

/// Returns whether a word starts with more valid UTF-8 than a code page produces by chance.
fn is_utf8(word: &[u8]) -> bool {
    word.utf8_chunks().next().is_some_and(|chunk| {
        let mut letters = chunk.valid().chars().filter(|c| !c.is_ascii());
        letters
            .next()
            .is_some_and(|first| letters.next().is_some() || (chunk.invalid().is_empty() && first < '\u{180}'))
    })
}

/// Returns whether a word is plausible in Windows-1252. In that code page, other scripts become runs of accented
/// letters, Turkish letters become Icelandic ones, and Polish, DOS or Mac letters become symbols or rare capitals.
fn is_western(word: &[u8]) -> bool {
    let is_misplaced_symbol = |pair: &[u8]| {
        matches!(pair[0], 0x82..=0x84 | 0x86..=0x89 | 0xa2..=0xa5 | 0xaf | 0xb3 | 0xb9) && pair[1].is_ascii_alphabetic()
            || (pair[0].is_ascii_lowercase() && matches!(pair[1], 0x8a | 0x8c | 0x8e | 0x9f))
    };
    (letter_count(word) < 2 || word.iter().any(u8::is_ascii_alphabetic))
        && word.windows(4).all(|run| letter_count(run) < 4)
        && !word.iter().any(|byte| matches!(byte | 0x20, 0xf0 | 0xfd | 0xfe))
        && !word.windows(2).any(is_misplaced_symbol)
        && !is_central_european(word)
}
