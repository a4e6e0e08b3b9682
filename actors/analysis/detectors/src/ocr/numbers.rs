//! Models the number painted on a container: the announced number, a variant one typo away, or another container's
//! number.

use std::fmt;

use portcullis_domain::equipment::{EquipmentId, Iso6346};

use super::alignment::likelihood;
use super::confusion::{ReadQuality, Symbol, SymbolDistribution, parse_symbols};

/// Assumed probability that an announced number has a typo: one substitution, or one transposition of adjacent
/// characters.
const P_TYPO: f64 = 0.003;
/// Assumed fraction of typos that are transpositions.
const TRANSPOSITION_FRACTION: f64 = 0.4;
/// Assumed probability that a container that arrives in place of the announced one has the same owner. Yards group
/// containers by owner.
const P_SAME_OWNER: f64 = 0.1;
/// Probability that a real container has a valid ISO 6346 check digit. Some were assigned a wrong one.
const P_PAINTED_DIGIT_VALID: f64 = 0.98;
/// Probability of reading a number without error. Gate readers achieve at least 95 %, and typically 98 to 99 %.
const P_CORRECT_READ: f64 = 0.97;
/// Probability that a complete read of a real container has a valid check digit. One erroneous read in ten is valid by
/// chance.
const P_READ_DIGIT_VALID: f64 =
    P_PAINTED_DIGIT_VALID * P_CORRECT_READ + (1.0 - P_PAINTED_DIGIT_VALID * P_CORRECT_READ) / 10.0;
/// Assumed probability that a read captures stray text, such as another number in view or garbage.
const P_STRAY: f64 = 0.005;
/// Assumed fraction of stray texts that are real container numbers.
const STRAY_REAL: f64 = 0.45;
/// Assumed fraction of stray texts that have the format of a container number, with a random check digit.
const STRAY_WELL_FORMED: f64 = 0.45;
/// Assumed fraction of stray texts that are arbitrary characters.
const STRAY_ARBITRARY: f64 = 0.1;
/// The number of equally likely lengths of an arbitrary text.
const TEXT_LENGTH_COUNT: f64 = 17.0;

/// A hypothesis about the painted number, with its prior probability.
struct Hypothesis {
    prior: f64,
    /// For each character, the distribution of the symbol that is read when the OCR reader is confident.
    sharp: Vec<SymbolDistribution>,
    /// Like `sharp`, for a reader that is not confident.
    blurred: Vec<SymbolDistribution>,
}

impl Hypothesis {
    fn new(prior: f64, characters: impl Fn(ReadQuality) -> Vec<SymbolDistribution>) -> Self {
        Self {
            prior,
            sharp: characters(ReadQuality::Sharp),
            blurred: characters(ReadQuality::Blurred),
        }
    }

    fn characters(&self, quality: ReadQuality) -> &[SymbolDistribution] {
        match quality {
            ReadQuality::Sharp => &self.sharp,
            ReadQuality::Blurred => &self.blurred,
        }
    }
}

/// A parsed OCR result.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OcrText {
    pub(super) symbols: Vec<Symbol>,
    /// `None` unless the text is a complete ISO 6346 number.
    pub(super) check_digit: Option<CheckDigit>,
}

/// The result of verifying a complete number's check digit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CheckDigit {
    /// The digit computed from the rest of the number.
    pub(super) expected: u8,
    /// Whether the digit that was read equals `expected`.
    pub(super) is_valid: bool,
}

const NUMBER_SYMBOLS: usize = 11;
const SIZE_CODE_SYMBOLS: usize = 4;
/// A longer text cannot be a container number, even allowing for OCR errors.
const SYMBOLS_MAX: usize = 24;
/// A text with this many legible characters counts as complete. A number has eleven, so one may be missing.
const LEGIBLE_MIN: usize = 10;

impl fmt::Display for OcrText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.symbols.iter().try_for_each(|symbol| symbol.fmt(f))
    }
}

impl OcrText {
    /// Parses raw OCR output. Returns `None` if it has no legible character or is far too long to be a number.
    /// A valid number is read without a size code that follows it.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let symbols = parse_symbols(text);
        if symbols.len() == NUMBER_SYMBOLS + SIZE_CODE_SYMBOLS {
            let start = String::from_iter(symbols[..NUMBER_SYMBOLS].iter().map(Symbol::to_string));
            let is_valid = |number: &Self| number.check_digit.is_some_and(|digit| digit.is_valid);
            if let Some(number) = Self::parse(&start).filter(is_valid) {
                return Some(number);
            }
        }
        if symbols.len() > SYMBOLS_MAX || !symbols.iter().any(|symbol| symbol.is_legible()) {
            return None;
        }
        let check_digit = EquipmentId::new(text)
            .ok()
            .and_then(|id| match Iso6346::parse(id.as_str()) {
                Iso6346::Number { expected, found, .. } => found.map(|found| CheckDigit {
                    expected,
                    is_valid: found == expected,
                }),
                Iso6346::Other => None,
            });
        Some(Self { symbols, check_digit })
    }

    /// Returns whether enough characters are legible to treat this as a complete number. A partial number can support a
    /// match, but cannot distinguish another container from a poor image.
    pub(super) fn is_complete(&self) -> bool {
        self.legible_count() >= LEGIBLE_MIN
    }

    fn legible_count(&self) -> usize {
        self.symbols.iter().filter(|symbol| symbol.is_legible()).count()
    }
}

/// All hypotheses about the painted number, given the announced one.
pub(super) struct NumberModel {
    symbols: Vec<Symbol>,
    announced_variants: Vec<Hypothesis>,
    same_owner: Option<Hypothesis>,
    any_owner: Hypothesis,
}

impl NumberModel {
    /// Builds the model for `announced`. Appends the check digit if an ISO 6346 number lacks one.
    pub(super) fn new(announced: &EquipmentId) -> Self {
        let mut text = announced.as_str().to_owned();
        let shape = Iso6346::parse(&text);
        if let Iso6346::Number {
            expected, found: None, ..
        } = shape
        {
            text.push(char::from(b'0' + expected % 10));
        }
        let symbols = parse_symbols(&text);
        let owner = symbols.get(..4).filter(|_| shape != Iso6346::Other);
        Self {
            same_owner: owner
                .map(|owner| Hypothesis::new(P_SAME_OWNER, |quality| iso_number_pattern(Some(owner), quality))),
            any_owner: Hypothesis::new(1.0 - P_SAME_OWNER, |quality| iso_number_pattern(None, quality)),
            announced_variants: typo_variants(&symbols),
            symbols,
        }
    }

    /// Returns the announced number, including its check digit.
    pub(super) fn symbols(&self) -> &[Symbol] {
        &self.symbols
    }

    /// Returns the prior probability of each variant of the announced number. They sum to 1.
    pub(super) fn variant_priors(&self) -> impl Iterator<Item = f64> {
        self.announced_variants.iter().map(|variant| variant.prior)
    }

    /// Returns the likelihood ratio of `text` for each variant, against another container's number.
    pub(super) fn variant_ratios(&self, text: &OcrText, quality: ReadQuality) -> Vec<f64> {
        let well_formed = self.well_formed_likelihood(text, quality);
        // In a blurred read, the check digit is valid only by chance.
        let real_number_likelihood = match (quality, text.check_digit) {
            (ReadQuality::Sharp, Some(digit)) => well_formed * check_digit_factor(digit),
            _ => well_formed,
        };
        let stray = STRAY_REAL * real_number_likelihood
            + STRAY_WELL_FORMED * well_formed
            + STRAY_ARBITRARY * arbitrary_text_likelihood(text);
        let with_stray = |likelihood: f64| (1.0 - P_STRAY) * likelihood + P_STRAY * stray;
        let other_container_likelihood = with_stray(real_number_likelihood);
        self.announced_variants
            .iter()
            .map(|variant| {
                with_stray(likelihood(variant.characters(quality), &text.symbols)) / other_container_likelihood
            })
            .collect()
    }

    /// Returns the likelihood of `text` given another ISO 6346 number, ignoring the check digit.
    fn well_formed_likelihood(&self, text: &OcrText, quality: ReadQuality) -> f64 {
        let any = likelihood(self.any_owner.characters(quality), &text.symbols);
        match &self.same_owner {
            Some(same) => same.prior * likelihood(same.characters(quality), &text.symbols) + self.any_owner.prior * any,
            None => any,
        }
    }
}

/// Returns the likelihood ratio of this check digit result for a real container, against a uniformly random digit.
fn check_digit_factor(digit: CheckDigit) -> f64 {
    if digit.is_valid {
        P_READ_DIGIT_VALID * 10.0
    } else {
        (1.0 - P_READ_DIGIT_VALID) * 10.0 / 9.0
    }
}

/// Returns the likelihood of `text` as a uniformly random string.
fn arbitrary_text_likelihood(text: &OcrText) -> f64 {
    let per_symbol = 1.0 / (Symbol::digits().count() + Symbol::letters().count()) as f64;
    text.symbols.iter().map(|_| per_symbol).product::<f64>() / TEXT_LENGTH_COUNT
}

/// Returns the pattern of an ISO 6346 number: three letters, U, six digits and a check digit. `owner`, if given, fixes
/// the owner code and category.
fn iso_number_pattern(owner: Option<&[Symbol]>, quality: ReadQuality) -> Vec<SymbolDistribution> {
    let letters = match owner {
        Some(owner) => owner
            .iter()
            .map(|letter| SymbolDistribution::painted(*letter, quality))
            .collect(),
        None => {
            let mut letters = vec![SymbolDistribution::any_of(Symbol::letters(), quality); 3];
            letters.extend(Symbol::from_char('U').map(|category| SymbolDistribution::painted(category, quality)));
            letters
        }
    };
    let digit = SymbolDistribution::any_of(Symbol::digits(), quality);
    letters.into_iter().chain(std::iter::repeat_n(digit, 7)).collect()
}

/// Returns the announced number and all variants that are one typo away.
fn typo_variants(announced: &[Symbol]) -> Vec<Hypothesis> {
    let to_characters = |symbols: &[Symbol], quality: ReadQuality| -> Vec<SymbolDistribution> {
        symbols
            .iter()
            .map(|symbol| SymbolDistribution::painted(*symbol, quality))
            .collect()
    };
    let transpositions: Vec<Vec<Symbol>> = (1..announced.len())
        .filter_map(|index| {
            let mut transposed = announced.to_vec();
            transposed.swap(index - 1, index);
            (transposed != announced).then_some(transposed)
        })
        .collect();
    let transposition_fraction = if transpositions.is_empty() {
        0.0
    } else {
        TRANSPOSITION_FRACTION
    };
    let substitution_fraction = 1.0 - transposition_fraction;
    let mut variants = vec![Hypothesis::new(1.0 - P_TYPO, |quality| {
        to_characters(announced, quality)
    })];
    for (index, typed) in announced.iter().enumerate() {
        let prior = P_TYPO * substitution_fraction / announced.len() as f64;
        let differs_from_typed = |symbol: &Symbol| *symbol != *typed;
        variants.push(Hypothesis::new(prior, |quality| {
            let mut characters = to_characters(announced, quality);
            if let Some(character) = characters.get_mut(index) {
                *character = if typed.is_digit() {
                    SymbolDistribution::any_of(Symbol::digits().filter(differs_from_typed), quality)
                } else {
                    SymbolDistribution::any_of(Symbol::letters().filter(differs_from_typed), quality)
                };
            }
            characters
        }));
    }
    for transposed in &transpositions {
        let prior = P_TYPO * transposition_fraction / transpositions.len() as f64;
        variants.push(Hypothesis::new(prior, |quality| to_characters(transposed, quality)));
    }
    variants
}

#[cfg(test)]
mod tests {
    use super::*;

    fn model_for(announced: &str) -> NumberModel {
        NumberModel::new(&EquipmentId::new(announced).unwrap())
    }

    /// Returns the likelihood ratio of `text` for the announced number (possibly mistyped), against another number.
    fn match_ratio(announced: &str, text: &str) -> f64 {
        let model = model_for(announced);
        let factors = model.variant_ratios(&OcrText::parse(text).unwrap(), ReadQuality::Sharp);
        model
            .variant_priors()
            .zip(factors)
            .map(|(prior, factor)| prior * factor)
            .sum()
    }

    #[test]
    fn variant_priors_sum_to_one() {
        for announced in ["CBHU6192031", "CBHU619203", "DM1234", "A", "AAAA", "MSTI6415664"] {
            let total: f64 = model_for(announced).variant_priors().sum();
            assert!((total - 1.0).abs() < 1e-9, "{announced}: {total}");
        }
    }

    #[test]
    fn distinguishes_single_misread_from_different_number() {
        // Another container of the same owner has a one-in-a-million chance of having this serial.
        assert!(match_ratio("CBHU6192031", "CBHU6192031") > 1e6);
        assert!(match_ratio("CBHU619203", "CBHU6192031") > 1e6);
        for text in ["CBHU6I92031", "CBHU6192038", "CBHU619203", "CBHU6192O31"] {
            assert!(match_ratio("CBHU6192031", text) > 100.0, "{text}");
        }
        assert!(match_ratio("CBHU6192031", "TTNU4873285") < 0.01);
    }

    #[test]
    fn invalid_check_digit_suggests_a_misread() {
        let (valid, invalid) = (
            match_ratio("CBHU6192031", "TTNU4873285"),
            match_ratio("CBHU6192031", "TTNU4873280"),
        );
        assert!(invalid > 5.0 * valid, "{valid} {invalid}");
        assert!(invalid < 0.1, "{invalid}");
    }

    #[test]
    fn typo_is_likelier_than_similarly_numbered_container() {
        // A transposition, which OCR rarely produces. It also invalidates the check digit.
        assert!(match_ratio("CBHU6192031", "CBHU6129031") > 10.0);
    }

    #[test]
    fn valid_check_digit_distinguishes_nearby_serial_from_misread() {
        // Serial 619205 instead of 619203, with a valid check digit, so two digits differ.
        let Iso6346::Number { expected, .. } = Iso6346::parse("CBHU619205") else {
            panic!("expected an ISO 6346 number")
        };
        let ratio = match_ratio("CBHU6192031", &format!("CBHU619205{expected}"));
        assert!(ratio < 1.0, "{ratio}");
    }

    #[test]
    fn rejects_illegible_and_overlong_texts() {
        assert!(
            OcrText::parse("").is_none()
                && OcrText::parse("????").is_none()
                && OcrText::parse(&"A1".repeat(13)).is_none()
        );
        assert_eq!(OcrText::parse("cbhu 619203-1"), OcrText::parse("CBHU6192031"));
    }
}
