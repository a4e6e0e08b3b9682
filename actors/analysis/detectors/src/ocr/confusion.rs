//! The OCR confusion matrix: the probability of reading each symbol, given the painted character.
//!
//! An OCR reader usually returns the right character, sometimes a lookalike, and occasionally none. The probabilities
//! are assumptions, chosen so that about 97 of 100 eleven-character numbers are read without error. Gate readers
//! guarantee at least 95 % and typically reach 98 to 99 %. The lookalike pairs are published, but their error rates are
//! not, because they depend on the font, the reader and dirt.

use std::fmt::{self, Write as _};
use std::sync::LazyLock;

/// Alphabet size: digits, letters, and a placeholder for an illegible character.
pub(super) const SYMBOL_COUNT: usize = 37;
/// Index of the placeholder for an illegible character.
const ILLEGIBLE: usize = 36;

/// Assumed probability that a character is illegible.
const P_ILLEGIBLE: f64 = 0.002;
/// Assumed total probability of misreading a character as any dissimilar one.
const P_DISSIMILAR: f64 = 0.000_2;

/// Lookalike pairs, with the assumed probability of confusion in each direction. The first group comes from a licence
/// plate reader vendor (Genetec, "OCR equivalence": 0 O D Q, 1 I, 2 Z, 5 S, 8 B, 6 G). The rest come from a review of
/// plate readers.
const LOOKALIKES: [(char, char, f64); 26] = [
    ('0', 'O', 0.003),
    ('0', 'D', 0.001),
    ('0', 'Q', 0.001),
    ('O', 'D', 0.001),
    ('O', 'Q', 0.001),
    ('1', 'I', 0.003),
    ('2', 'Z', 0.002),
    ('5', 'S', 0.002),
    ('8', 'B', 0.002),
    ('6', 'G', 0.002),
    ('P', 'B', 0.000_3),
    ('P', 'R', 0.000_3),
    ('C', 'G', 0.000_3),
    ('K', 'X', 0.000_3),
    ('F', 'E', 0.000_3),
    ('V', 'W', 0.000_3),
    ('X', 'Y', 0.000_3),
    ('V', 'U', 0.000_3),
    ('4', 'A', 0.000_3),
    ('3', '8', 0.000_3),
    ('6', '8', 0.000_3),
    ('5', '3', 0.000_3),
    ('5', '8', 0.000_3),
    ('0', '8', 0.000_3),
    ('3', '9', 0.000_3),
    ('4', '9', 0.000_3),
];

/// Assumed probability of misreading a character when the reader is not confident.
const P_BLURRED_ERROR: f64 = 0.25;

/// One character of OCR output: a digit, a letter, or illegible.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Symbol(usize);

impl Symbol {
    /// Returns the symbol for an ASCII digit or letter (ignoring case), or `None` for any other character.
    pub(super) fn from_char(c: char) -> Option<Self> {
        let c = c.to_ascii_uppercase();
        match c {
            '0'..='9' => Some(Self(c as usize - '0' as usize)),
            'A'..='Z' => Some(Self(c as usize - 'A' as usize + 10)),
            _ => None,
        }
    }

    /// Returns whether this is a digit or letter.
    pub(super) fn is_legible(self) -> bool {
        self.0 < ILLEGIBLE
    }

    /// All digits.
    pub(super) fn digits() -> impl Iterator<Item = Self> + Clone {
        (0..10).map(Self)
    }

    /// All letters.
    pub(super) fn letters() -> impl Iterator<Item = Self> + Clone {
        (10..ILLEGIBLE).map(Self)
    }

    pub(super) fn is_digit(self) -> bool {
        self.0 < 10
    }
}

impl fmt::Display for Symbol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let byte = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ".get(self.0);
        f.write_char(byte.map_or('?', |byte| char::from(*byte)))
    }
}

/// Converts `text` to symbols. Separators are skipped, and other non-alphanumeric characters become illegible.
pub(super) fn parse_symbols(text: &str) -> Vec<Symbol> {
    text.chars()
        .filter(|c| !matches!(c, ' ' | '-' | '/'))
        .map(|c| Symbol::from_char(c).unwrap_or(Symbol(ILLEGIBLE)))
        .collect()
}

/// The probability distribution of the symbol read at one position of a number.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct SymbolDistribution([f64; SYMBOL_COUNT]);

/// Selects the OCR error model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadQuality {
    /// The reader is confident.
    Sharp,
    /// The reader is not confident.
    Blurred,
}

impl SymbolDistribution {
    /// Returns the distribution for a position where `symbol` is painted.
    pub(super) fn painted(symbol: Symbol, quality: ReadQuality) -> Self {
        let row = match quality {
            ReadQuality::Sharp => CONFUSION_MATRIX.get(symbol.0).copied(),
            ReadQuality::Blurred => Some(blurred_row(symbol)),
        };
        // Only the illegible symbol has no row, and it is never painted.
        Self(row.unwrap_or([1.0 / SYMBOL_COUNT as f64; SYMBOL_COUNT]))
    }

    /// Returns the distribution for a position where each symbol in `painted` is equally likely.
    pub(super) fn any_of(painted: impl Iterator<Item = Symbol>, quality: ReadQuality) -> Self {
        let mut sum = [0.0; SYMBOL_COUNT];
        let mut count = 0.0;
        for symbol in painted {
            count += 1.0;
            for (total, probability) in sum.iter_mut().zip(Self::painted(symbol, quality).0) {
                *total += probability;
            }
        }
        Self(sum.map(|total| total / f64::max(count, 1.0)))
    }

    /// Returns the probability of reading `symbol` at this position.
    pub(super) fn probability_of(&self, symbol: Symbol) -> f64 {
        self.0.get(symbol.0).copied().unwrap_or(0.0)
    }
}

static CONFUSION_MATRIX: LazyLock<[[f64; SYMBOL_COUNT]; ILLEGIBLE]> = LazyLock::new(|| {
    let mut matrix = [[P_DISSIMILAR / (ILLEGIBLE - 1) as f64; SYMBOL_COUNT]; ILLEGIBLE];
    for (a, b, probability) in LOOKALIKES {
        if let (Some(Symbol(a)), Some(Symbol(b))) = (Symbol::from_char(a), Symbol::from_char(b)) {
            matrix[a][b] = probability;
            matrix[b][a] = probability;
        }
    }
    for (index, row) in matrix.iter_mut().enumerate() {
        row[ILLEGIBLE] = P_ILLEGIBLE;
        row[index] = 0.0;
        row[index] = 1.0 - row.iter().sum::<f64>();
    }
    matrix
});

/// Returns the confusion row for a blurred character, where all substitutions are equally likely.
fn blurred_row(Symbol(index): Symbol) -> [f64; SYMBOL_COUNT] {
    let mut row = [P_BLURRED_ERROR / (ILLEGIBLE - 1) as f64; SYMBOL_COUNT];
    row[ILLEGIBLE] = P_ILLEGIBLE;
    if let Some(correct) = row.get_mut(index) {
        *correct = 1.0 - P_BLURRED_ERROR - P_ILLEGIBLE;
    }
    row
}

#[cfg(test)]
mod tests {
    use super::*;

    fn p_read_as(painted: char, recognised: char, quality: ReadQuality) -> f64 {
        SymbolDistribution::painted(Symbol::from_char(painted).unwrap(), quality)
            .probability_of(Symbol::from_char(recognised).unwrap())
    }

    #[test]
    fn distributions_sum_to_one() {
        for quality in [ReadQuality::Sharp, ReadQuality::Blurred] {
            for symbol in Symbol::digits().chain(Symbol::letters()) {
                let total: f64 = SymbolDistribution::painted(symbol, quality).0.iter().sum();
                assert!((total - 1.0).abs() < 1e-12, "{symbol:?}");
            }
            let total: f64 = SymbolDistribution::any_of(Symbol::letters(), quality).0.iter().sum();
            assert!((total - 1.0).abs() < 1e-12);
        }
    }

    #[test]
    fn lookalikes_are_confused_far_more_often_than_other_pairs() {
        for (a, b, _) in LOOKALIKES {
            assert!(
                p_read_as(a, b, ReadQuality::Sharp) > 40.0 * p_read_as('7', 'M', ReadQuality::Sharp),
                "{a}{b}"
            );
            assert_eq!(p_read_as(a, b, ReadQuality::Sharp), p_read_as(b, a, ReadQuality::Sharp));
        }
        assert!(p_read_as('0', 'O', ReadQuality::Sharp) > 400.0 * p_read_as('7', 'M', ReadQuality::Sharp));
    }

    #[test]
    fn whole_number_accuracy_matches_gate_readers() {
        let p_all_correct: f64 = "CBHU6192031"
            .chars()
            .map(|c| p_read_as(c, c, ReadQuality::Sharp))
            .product();
        assert!((0.95..0.99).contains(&p_all_correct), "{p_all_correct}");
    }

    #[test]
    fn skips_separators_and_marks_other_characters_illegible() {
        let text = parse_symbols("cbhu 61-9/2?ä");
        assert_eq!(text.len(), 10);
        assert_eq!(text.iter().filter(|symbol| symbol.is_legible()).count(), 8);
        assert_eq!(parse_symbols("CBHU6192")[..], text[..8]);
    }
}
