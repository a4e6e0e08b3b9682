//! Spelling keys and edit distances of single words. All input is lower-case ASCII.

/// Letter groups that romanisation systems use for the same sound, longest first.
const SOUNDS: [(&str, &str); 26] = [
    ("shch", "S"),
    ("tsch", "S"),
    ("sch", "S"),
    ("tch", "S"),
    ("dzh", "i"),
    ("sh", "S"),
    ("ch", "S"),
    ("zh", "s"),
    ("kh", "h"),
    ("gh", "k"),
    ("ph", "f"),
    ("th", "t"),
    ("dh", "d"),
    ("dj", "i"),
    ("ts", "s"),
    ("tz", "s"),
    ("ce", "se"),
    ("ci", "si"),
    ("ou", "u"),
    ("oo", "u"),
    ("ee", "i"),
    ("ae", "a"),
    ("oe", "o"),
    ("ue", "u"),
    ("ck", "k"),
    ("x", "ks"),
];

/// A key that is equal for common romanisations of one word, such as "Youssef" and "Jusef".
pub(super) fn sound_key(word: &str) -> String {
    let mut key = String::with_capacity(word.len());
    let mut push = |letter: char| {
        if letter.is_ascii_digit() || !key.ends_with(letter) {
            key.push(letter);
        }
    };
    let mut rest = word.as_bytes();
    while let [first, tail @ ..] = rest {
        let group = SOUNDS
            .iter()
            .find(|(from, _)| from.as_bytes()[0] == *first && rest.starts_with(from.as_bytes()));
        if let Some((from, to)) = group {
            to.chars().for_each(&mut push);
            rest = &rest[from.len()..];
            continue;
        }
        push(match first {
            b'y' | b'j' => 'i',
            b'w' => 'v',
            b'c' | b'q' => 'k',
            b'z' => 's',
            other => char::from(*other),
        });
        rest = tail;
    }
    key
}

pub(super) fn is_vowel(letter: u8) -> bool {
    matches!(letter, b'a' | b'e' | b'i' | b'o' | b'u')
}

/// FNV-1a. A collision can only add a hit for review; it cannot hide one.
pub(super) fn hash(bytes: impl IntoIterator<Item = u8>) -> u64 {
    bytes.into_iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
    })
}

/// Hashes a sound key with every run of vowels replaced by one placeholder.
pub(super) fn pattern_hash(key: &str) -> u64 {
    let runs = key.as_bytes().chunk_by(|a, b| is_vowel(*a) && is_vowel(*b));
    hash(runs.map(|run| if is_vowel(run[0]) { b'*' } else { run[0] }))
}

/// Hashes the consonants of a sound key, if it has at least three.
pub(super) fn consonant_hash(key: &str) -> Option<u64> {
    let consonants = key.bytes().filter(|letter| !is_vowel(*letter) && *letter != b'v');
    (consonants.clone().count() >= 3).then(|| hash(consonants))
}

/// The length and letter set of a word. They bound the edit distance from below at a small cost.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Signature {
    letters: u32,
    length: u16,
    first: u8,
}

impl Signature {
    pub(crate) fn of(word: &str) -> Self {
        Self {
            letters: word.bytes().fold(0, |set, letter| set | 1 << (letter % 32)),
            length: u16::try_from(word.len()).unwrap_or(u16::MAX),
            first: word.bytes().next().unwrap_or_default(),
        }
    }

    pub(crate) fn length(self) -> usize {
        usize::from(self.length)
    }

    /// The most edits that two words may differ by.
    fn tolerance(self, other: Self) -> u32 {
        match self.length.min(other.length) {
            0..=2 | 65.. => 0,
            6.. if self.first == other.first => 2,
            _ => 1,
        }
    }

    /// False if [`edits`] is certain to return `None`.
    pub(crate) fn may_be_close(self, other: Self) -> bool {
        let tolerance = self.tolerance(other);
        tolerance > 0
            && (self.letters & !other.letters).count_ones() <= tolerance
            && (other.letters & !self.letters).count_ones() <= tolerance
            && u32::from(self.length.abs_diff(other.length)) <= tolerance
    }
}

/// The most letters by which the lengths of two close words differ.
pub(crate) const MAX_EDITS: usize = 2;

/// The number of insertions, deletions, substitutions and transpositions between two words, if they are close.
pub(crate) fn edits(a: (&str, Signature), b: (&str, Signature)) -> Option<u32> {
    if !a.1.may_be_close(b.1) {
        return None;
    }
    u32::try_from(strsim::osa_distance(a.0, b.0))
        .ok()
        .filter(|edits| *edits <= a.1.tolerance(b.1))
}
