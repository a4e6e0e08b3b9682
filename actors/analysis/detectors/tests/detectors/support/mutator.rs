//! Mutates valid documents for fuzzing: flips bits, deletes, duplicates, swaps and splices chunks, substitutes extreme
//! numbers, and inserts markup known to break parsers.

use super::noise::TestRng;

/// Extreme and malformed replacements for numbers.
const NUMBERS: [&str; 22] = [
    "",
    "0",
    "-0",
    "-1",
    "1e308",
    "-1e308",
    "1e-320",
    "NaN",
    "inf",
    "-inf",
    "4294967295",
    "4294967296",
    "9223372036854775808",
    "99999999999999999999999999999999",
    "0.000000000000000000001",
    "1.",
    ".5",
    "0x10",
    "+7",
    "PT-1S",
    "PT999999999999999S",
    "0 4294967295",
];

/// Fragments known to break XML parsers.
const MARKUP: [&str; 14] = [
    "<",
    ">",
    "&",
    "&amp;",
    "&#0;",
    "&#x110000;",
    "&lol;",
    "<!DOCTYPE a [<!ENTITY b \"c\">]>",
    "<![CDATA[",
    "]]>",
    "<?xml version='1.0' encoding='UTF-16'?>",
    "<!--",
    "\u{0}",
    "\u{fffd}\u{feff}",
];

/// Returns a random range within `bytes`, at most `max_len` long.
fn random_range(rng: &mut TestRng, bytes: &[u8], max_len: usize) -> std::ops::Range<usize> {
    let start = rng.below(bytes.len() + 1);
    let length = rng.below(max_len.min(bytes.len() - start) + 1);
    start..start + length
}

/// Finds tokens, such as tags or numbers, whose first byte matches `is_start` and whose remaining bytes match
/// `is_continuation`.
fn tokens(
    bytes: &[u8],
    is_start: impl Fn(u8) -> bool,
    is_continuation: impl Fn(u8) -> bool,
) -> Vec<std::ops::Range<usize>> {
    let mut found = Vec::new();
    let mut position = 0;
    while position < bytes.len() {
        if !is_start(bytes[position]) {
            position += 1;
            continue;
        }
        let end = bytes[position + 1..]
            .iter()
            .position(|byte| !is_continuation(*byte))
            .map_or(bytes.len(), |length| position + 1 + length);
        found.push(position..end);
        position = end;
    }
    found
}

fn numbers(bytes: &[u8]) -> Vec<std::ops::Range<usize>> {
    let is_number_byte = |byte: u8| byte.is_ascii_digit() || byte == b'.';
    tokens(bytes, is_number_byte, is_number_byte)
}

fn tags(bytes: &[u8]) -> Vec<std::ops::Range<usize>> {
    tokens(bytes, |byte| byte == b'<', |byte| byte != b'<')
}

fn replace(bytes: &mut Vec<u8>, range: std::ops::Range<usize>, replacement: &[u8]) {
    bytes.splice(range, replacement.iter().copied());
}

/// Applies one to six mutations to a text document. `splice_source` supplies chunks for splicing.
pub fn mutate_text(rng: &mut TestRng, bytes: &mut Vec<u8>, splice_source: &[u8]) {
    for _ in 0..=rng.below(6) {
        match rng.below(10) {
            0..=2 => {
                let found = numbers(bytes);
                if !found.is_empty() {
                    let at = found[rng.below(found.len())].clone();
                    replace(bytes, at, NUMBERS[rng.below(NUMBERS.len())].as_bytes());
                }
            }
            3 | 4 => {
                let found = tags(bytes);
                if !found.is_empty() {
                    let copied_tag = bytes[found[rng.below(found.len())].clone()].to_vec();
                    let at = found[rng.below(found.len())].clone();
                    // Replace the tag, append another to it, or delete it.
                    let replacement = [
                        copied_tag.as_slice(),
                        &[bytes[at.clone()].to_vec(), copied_tag.clone()].concat(),
                        &[],
                    ][rng.below(3)]
                    .to_vec();
                    replace(bytes, at, &replacement);
                }
            }
            5 => {
                let at = rng.below(bytes.len() + 1);
                replace(bytes, at..at, MARKUP[rng.below(MARKUP.len())].as_bytes());
            }
            6 => {
                let at = rng.below(bytes.len() + 1);
                let nested_tags = "<a b='1'>".repeat(rng.below(60));
                replace(bytes, at..at, nested_tags.as_bytes());
            }
            _ => mutate_bytes(rng, bytes, splice_source),
        }
    }
}

/// Applies one format-independent mutation.
pub fn mutate_bytes(rng: &mut TestRng, bytes: &mut Vec<u8>, splice_source: &[u8]) {
    match rng.below(7) {
        0 if !bytes.is_empty() => {
            let at = rng.below(bytes.len());
            bytes[at] ^= 1 << rng.below(8);
        }
        1 => {
            let at = random_range(rng, bytes, 200);
            replace(bytes, at, &[]);
        }
        2 => bytes.truncate(rng.below(bytes.len() + 1)),
        3 => {
            let chunk = bytes[random_range(rng, bytes, 2_000)].to_vec();
            let at = rng.below(bytes.len() + 1);
            replace(bytes, at..at, &chunk);
        }
        4 => {
            let chunk = random_range(rng, splice_source, 2_000);
            let at = random_range(rng, bytes, 2_000);
            replace(bytes, at, &splice_source[chunk]);
        }
        5 => {
            // Overwrite what may be a four-byte length or integer.
            let extreme = [0, 1, 0x7f, 0xff, 0x7fff_ffff, 0x8000_0000, u32::MAX][rng.below(7)];
            let extreme: u32 = extreme;
            let at = rng.below(bytes.len() + 1);
            let end = (at + 4).min(bytes.len());
            replace(
                bytes,
                at..end,
                &[extreme.to_le_bytes(), extreme.to_be_bytes()][rng.below(2)],
            );
        }
        _ => {
            let at = rng.below(bytes.len() + 1);
            let random: Vec<u8> = (0..rng.below(16)).map(|_| rng.bits() as u8).collect();
            replace(bytes, at..at, &random);
        }
    }
}
