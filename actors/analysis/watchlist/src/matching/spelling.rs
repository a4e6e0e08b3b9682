//! Phonetic hashes and edit distances of single words. All input is lower-case ASCII.

/// Parses the first sound in `letters`. Returns the number of letters consumed, and a canonical spelling shared across
/// romanisation systems.
#[inline]
fn next_sound(letters: &[u8]) -> (usize, &[u8]) {
    match letters {
        [b's', b'h', b'c', b'h', ..] | [b't', b's', b'c', b'h', ..] => (4, b"S"),
        [b's' | b't', b'c', b'h', ..] => (3, b"S"),
        [b'd', b'z', b'h', ..] => (3, b"i"),
        [b's' | b'c', b'h', ..] => (2, b"S"),
        [b'z', b'h', ..] | [b't', b's' | b'z', ..] => (2, b"s"),
        [b'k', b'h', ..] => (2, b"h"),
        [b'g', b'h', ..] | [b'c', b'k', ..] => (2, b"k"),
        [b'p', b'h', ..] => (2, b"f"),
        [b't' | b'd', b'h', ..] | [b'a' | b'o' | b'u', b'e', ..] => (2, &letters[..1]),
        [b'd', b'j', ..] | [b'e', b'e', ..] => (2, b"i"),
        [b'c', b'e', ..] => (2, b"se"),
        [b'c', b'i', ..] => (2, b"si"),
        [b'o', b'u' | b'o', ..] => (2, b"u"),
        [b'x', ..] => (1, b"ks"),
        [b'y' | b'j', ..] => (1, b"i"),
        [b'w', ..] => (1, b"v"),
        [b'c' | b'q', ..] => (1, b"k"),
        [b'z', ..] => (1, b"s"),
        _ => (1, &letters[..1]),
    }
}

/// The phonetic hashes of a word. They are equal for its common romanisations, such as "Youssef" and "Jusef".
pub(super) struct PhoneticHashes {
    pub(super) all_sounds: u64,
    /// The hash with every run of vowels replaced by one placeholder.
    pub(super) vowel_pattern: u64,
    /// The hash of the consonants alone, if there are at least three.
    pub(super) consonants: Option<u64>,
}

impl PhoneticHashes {
    pub(super) fn of(word: &str) -> Self {
        let (mut all_sounds, mut vowel_pattern, mut consonants) =
            (FNV_OFFSET_BASIS, FNV_OFFSET_BASIS, FNV_OFFSET_BASIS);
        let (mut rest, mut last, mut consonant_count) = (word.as_bytes(), 0, 0);
        while !rest.is_empty() {
            let (length, letters) = next_sound(rest);
            for &letter in letters {
                if letter == last && !letter.is_ascii_digit() {
                    continue;
                }
                all_sounds = mix(all_sounds, letter);
                if !is_vowel(letter) {
                    vowel_pattern = mix(vowel_pattern, letter);
                } else if !is_vowel(last) {
                    vowel_pattern = mix(vowel_pattern, b'*');
                }
                if !is_vowel(letter) && letter != b'v' {
                    (consonants, consonant_count) = (mix(consonants, letter), consonant_count + 1);
                }
                last = letter;
            }
            rest = &rest[length..];
        }
        Self {
            all_sounds,
            vowel_pattern,
            consonants: (consonant_count >= 3).then_some(consonants),
        }
    }
}

#[inline]
pub(super) fn is_vowel(letter: u8) -> bool {
    matches!(letter, b'a' | b'e' | b'i' | b'o' | b'u')
}

const FNV_OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;

#[inline]
fn mix(hash: u64, byte: u8) -> u64 {
    (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
}

/// Computes the FNV-1a hash. A collision can add a false hit for review, but cannot hide a real one.
pub(crate) fn hash(bytes: impl IntoIterator<Item = u8>) -> u64 {
    bytes.into_iter().fold(FNV_OFFSET_BASIS, mix)
}

/// The letter set, length and first letter of a word, used to rule out most word pairs cheaply.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WordSignature {
    pub(crate) letter_set: u32,
    pub(crate) length: u16,
    pub(crate) first_letter: u8,
}

impl WordSignature {
    pub(crate) fn of(word: &str) -> Self {
        Self {
            letter_set: word.bytes().fold(0, |set, letter| set | 1 << (letter % 32)),
            length: u16::try_from(word.len()).unwrap_or(u16::MAX),
            first_letter: word.bytes().next().unwrap_or_default(),
        }
    }

    /// Returns the maximum edit distance allowed between the two words.
    pub(super) fn edit_tolerance(self, other: Self) -> u32 {
        match self.length.min(other.length) {
            0..=2 | 65.. => 0,
            6.. if self.first_letter == other.first_letter => 2,
            _ => 1,
        }
    }

    /// Returns `false` only if the words certainly differ by more than `max_edits`, which must be 1 or 2.
    #[inline]
    pub(crate) fn may_be_close(self, other: Self, max_edits: u32) -> bool {
        // Each letter unique to `a` costs one edit, in addition to the insertions that make `a` as long as `b`.
        // `x & (x - 1)` removes one letter from the set for each edit that remains. If any letter is left over, the
        // words are too far apart.
        let excess_letters = |a: Self, b: Self| {
            let remaining_edits = max_edits.saturating_sub(b.length.saturating_sub(a.length).into());
            let unique_letters = a.letter_set & !b.letter_set;
            let unique_letters = unique_letters & unique_letters.wrapping_sub(u32::from(remaining_edits > 0));
            unique_letters & unique_letters.wrapping_sub(u32::from(remaining_edits > 1))
        };
        (u32::from(self.length.abs_diff(other.length)) <= max_edits)
            & (excess_letters(self, other) | excess_letters(other, self) == 0)
    }

    /// Returns `false` if this word cannot be an abbreviation of `other`.
    #[inline]
    pub(crate) fn may_abbreviate(self, other: Self) -> bool {
        (self.letter_set & !other.letter_set == 0) & (self.length <= other.length)
    }
}

/// Returns the number of insertions, deletions, substitutions and transpositions between two words, or `None` if it
/// exceeds their tolerance.
pub(crate) fn edit_distance(a: (&str, WordSignature), b: (&str, WordSignature)) -> Option<u32> {
    let tolerance = a.1.edit_tolerance(b.1);
    if tolerance == 0 || !a.1.may_be_close(b.1, tolerance) {
        return None;
    }
    osa_distance(a.0.as_bytes(), b.0.as_bytes(), tolerance)
}

/// Returns the optimal string alignment distance, if it is at most `max_edits`.
fn osa_distance(mut a: &[u8], mut b: &[u8], max_edits: u32) -> Option<u32> {
    while let ([x, rest_a @ ..], [y, rest_b @ ..]) = (a, b)
        && x == y
    {
        (a, b) = (rest_a, rest_b);
    }
    let length_difference = u32::try_from(a.len().abs_diff(b.len())).ok()?;
    if length_difference > max_edits || a.is_empty() || b.is_empty() {
        return (length_difference <= max_edits).then_some(length_difference);
    }
    let max_edits = max_edits.checked_sub(1)?;
    let mut best = None;
    let swapped = a.len() > 1 && b.len() > 1 && a[0] == b[1] && a[1] == b[0];
    for (i, j) in [(1, 1), (1, 0), (0, 1), (2, 2)] {
        if (i < 2 || swapped)
            && let Some(rest) = osa_distance(&a[i..], &b[j..], max_edits)
        {
            best = Some(best.unwrap_or(u32::MAX).min(rest + 1));
        }
    }
    best
}

/// The minimum length of a word that [`abbreviates`] another.
pub(crate) const MIN_ABBREVIATION_LETTERS: usize = 3;

/// Returns whether `short`, written without a full stop, may abbreviate `full`: as a prefix ("marit"), by its
/// consonants ("mchnry"), or by omitting some vowels ("machnry").
pub(crate) fn abbreviates(short: &str, full: &str) -> bool {
    let (short, full) = (short.as_bytes(), full.as_bytes());
    if short.len() < MIN_ABBREVIATION_LETTERS || short.len() >= full.len() || short[0] != full[0] {
        return false;
    }
    let mut rest = full[1..].iter();
    let mut consonants = short[1..].iter();
    full.starts_with(short)
        || consonants.all(|letter| !is_vowel(*letter) && rest.any(|other| other == letter))
        || short.len() > MIN_ABBREVIATION_LETTERS && omits_vowels(short, full)
}

/// Returns whether `short` is `full` without some vowels or doubled letters. If `short` has at least six letters, it
/// may also omit the end of `full`.
pub(super) fn omits_vowels(short: &[u8], full: &[u8]) -> bool {
    let (mut rest, mut previous) = (short, 0);
    for &letter in full {
        match rest {
            [] if short.len() >= 6 => break,
            [next, later @ ..] if *next == letter => rest = later,
            _ if is_vowel(letter) || letter == b'y' || letter == previous => {}
            _ => return false,
        }
        previous = letter;
    }
    rest.is_empty()
}
