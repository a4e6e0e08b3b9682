//! Models the number painted on a container: the announced number, a variant one typo away, or another container's
//! number.

use std::fmt;

use portcullis_domain::equipment::{EquipmentId, Iso6346};

use super::alignment::likelihood;
use super::confusion::{Character, Sight, Symbol, symbols};

/// Assumed probability that an announced number has a typo: one substitution, or one transposition of adjacent
/// characters.
const MISTYPED_SHARE: f64 = 0.003;
/// Assumed fraction of typos that are transpositions.
const EXCHANGED_SHARE: f64 = 0.4;
/// Assumed probability that a swapped container has the same owner. Yards group containers by owner.
const SAME_OWNER_SHARE: f64 = 0.1;
/// Probability that a real container has a valid ISO 6346 check digit. Some were assigned a wrong one.
const CHECK_DIGIT_HOLDS: f64 = 0.98;
/// Probability of reading a number without error. Gate readers achieve at least 95 %, and typically 98 to 99 %.
const READ_WHOLE: f64 = 0.97;
/// Probability that a complete read of a real container has a valid check digit. One erroneous read in ten is valid by
/// chance.
const FITS_AS_READ: f64 = CHECK_DIGIT_HOLDS * READ_WHOLE + (1.0 - CHECK_DIGIT_HOLDS * READ_WHOLE) / 10.0;
/// Assumed probability that a read captures stray text, such as another number in view or garbage.
const STRAY_SHARE: f64 = 0.005;
/// Assumed mix of stray texts: real numbers, texts in the format of a number, and arbitrary texts.
const STRAY_REAL: f64 = 0.45;
const STRAY_SHAPED: f64 = 0.45;
const STRAY_ANY: f64 = 0.1;
/// The number of equally likely lengths of an arbitrary text.
const LENGTHS: f64 = 17.0;

/// A hypothesis about the painted number, with its prior probability.
struct Painted {
    share: f64,
    sharp: Vec<Character>,
    blurred: Vec<Character>,
}

impl Painted {
    fn new(share: f64, places: impl Fn(Sight) -> Vec<Character>) -> Self {
        Self {
            share,
            sharp: places(Sight::Sharp),
            blurred: places(Sight::Blurred),
        }
    }

    fn places(&self, sight: Sight) -> &[Character] {
        match sight {
            Sight::Sharp => &self.sharp,
            Sight::Blurred => &self.blurred,
        }
    }
}

/// A parsed OCR result.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Text {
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
    pub(super) fits: bool,
}

/// A longer text cannot be a container number, even allowing for OCR errors.
const SYMBOLS_MAX: usize = 24;
/// A number has eleven characters; one may be missing.
const LEGIBLE_MIN: usize = 10;

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.symbols.iter().try_for_each(|symbol| symbol.fmt(f))
    }
}

impl Text {
    /// Parses raw OCR output. Returns `None` if it has no legible character or is far too long to be a number.
    pub(super) fn of(text: &str) -> Option<Self> {
        let symbols = symbols(text);
        if symbols.len() > SYMBOLS_MAX || !symbols.iter().any(|symbol| symbol.is_legible()) {
            return None;
        }
        let check_digit = EquipmentId::new(text)
            .ok()
            .and_then(|id| match Iso6346::of(id.as_str()) {
                Iso6346::Number { expected, found, .. } => found.map(|found| CheckDigit {
                    expected,
                    fits: found == expected,
                }),
                Iso6346::Other => None,
            });
        Some(Self { symbols, check_digit })
    }

    /// Returns whether enough characters are legible to treat this as a complete number. A partial number can support a
    /// match, but cannot distinguish another container from a poor image.
    pub(super) fn is_whole(&self) -> bool {
        self.legible() >= LEGIBLE_MIN
    }

    fn legible(&self) -> usize {
        self.symbols.iter().filter(|symbol| symbol.is_legible()).count()
    }
}

/// All hypotheses about the painted number, given the announced one.
pub(super) struct Numbers {
    symbols: Vec<Symbol>,
    announced: Vec<Painted>,
    same_owner: Option<Painted>,
    any_owner: Painted,
}

impl Numbers {
    /// Builds the model for `announced`. Appends the check digit if an ISO 6346 number lacks one.
    pub(super) fn new(announced: &EquipmentId) -> Self {
        let mut text = announced.as_str().to_owned();
        let shape = Iso6346::of(&text);
        if let Iso6346::Number {
            expected, found: None, ..
        } = shape
        {
            text.push(char::from(b'0' + expected % 10));
        }
        let symbols = symbols(&text);
        let owner = symbols.get(..4).filter(|_| shape != Iso6346::Other);
        Self {
            same_owner: owner.map(|owner| Painted::new(SAME_OWNER_SHARE, |sight| number_of(Some(owner), sight))),
            any_owner: Painted::new(1.0 - SAME_OWNER_SHARE, |sight| number_of(None, sight)),
            announced: ways(&symbols),
            symbols,
        }
    }

    /// Returns the announced number, including its check digit.
    pub(super) fn symbols(&self) -> &[Symbol] {
        &self.symbols
    }

    /// Returns the prior probability of each variant of the announced number. They sum to 1.
    pub(super) fn ways(&self) -> impl Iterator<Item = f64> {
        self.announced.iter().map(|painted| painted.share)
    }

    /// Returns the likelihood ratio of `text` for each variant, against another container's number.
    pub(super) fn factors(&self, text: &Text, sight: Sight) -> Vec<f64> {
        let shaped = self.shaped(text, sight);
        // In a blurred read, the check digit is valid only by chance.
        let real = match (sight, text.check_digit) {
            (Sight::Sharp, Some(digit)) => shaped * check_digit_factor(digit),
            _ => shaped,
        };
        let stray = STRAY_REAL * real + STRAY_SHAPED * shaped + STRAY_ANY * any_text(text);
        let seen = |likelihood: f64| (1.0 - STRAY_SHARE) * likelihood + STRAY_SHARE * stray;
        let other = seen(real);
        self.announced
            .iter()
            .map(|painted| seen(likelihood(painted.places(sight), &text.symbols)) / other)
            .collect()
    }

    /// Returns the likelihood of `text` given another ISO 6346 number, ignoring the check digit.
    fn shaped(&self, text: &Text, sight: Sight) -> f64 {
        let any = likelihood(self.any_owner.places(sight), &text.symbols);
        match &self.same_owner {
            Some(same) => same.share * likelihood(same.places(sight), &text.symbols) + self.any_owner.share * any,
            None => any,
        }
    }
}

/// Returns the likelihood ratio of this check digit result for a real container, against a uniformly random digit.
fn check_digit_factor(digit: CheckDigit) -> f64 {
    if digit.fits {
        FITS_AS_READ * 10.0
    } else {
        (1.0 - FITS_AS_READ) * 10.0 / 9.0
    }
}

/// Returns the likelihood of `text` as a uniformly random string.
fn any_text(text: &Text) -> f64 {
    let each = 1.0 / (Symbol::digits().count() + Symbol::letters().count()) as f64;
    text.symbols.iter().map(|_| each).product::<f64>() / LENGTHS
}

/// Returns the pattern of an ISO 6346 number: three letters, U, six digits and a check digit. `owner`, if given, fixes
/// the owner code and category.
fn number_of(owner: Option<&[Symbol]>, sight: Sight) -> Vec<Character> {
    let letters = match owner {
        Some(owner) => owner.iter().map(|letter| Character::painted(*letter, sight)).collect(),
        None => {
            let mut letters = vec![Character::any_of(Symbol::letters(), sight); 3];
            letters.extend(Symbol::of('U').map(|category| Character::painted(category, sight)));
            letters
        }
    };
    let digit = Character::any_of(Symbol::digits(), sight);
    letters.into_iter().chain(std::iter::repeat_n(digit, 7)).collect()
}

/// Returns the announced number and all variants that are one typo away.
fn ways(announced: &[Symbol]) -> Vec<Painted> {
    let plain = |symbols: &[Symbol], sight: Sight| -> Vec<Character> {
        symbols
            .iter()
            .map(|symbol| Character::painted(*symbol, sight))
            .collect()
    };
    let exchanges: Vec<Vec<Symbol>> = (1..announced.len())
        .filter_map(|at| {
            let mut exchanged = announced.to_vec();
            exchanged.swap(at - 1, at);
            (exchanged != announced).then_some(exchanged)
        })
        .collect();
    let exchanged_share = if exchanges.is_empty() { 0.0 } else { EXCHANGED_SHARE };
    let replaced_share = 1.0 - exchanged_share;
    let mut ways = vec![Painted::new(1.0 - MISTYPED_SHARE, |sight| plain(announced, sight))];
    for (at, typed) in announced.iter().enumerate() {
        let share = MISTYPED_SHARE * replaced_share / announced.len() as f64;
        let of_its_kind = |symbol: &Symbol| *symbol != *typed;
        ways.push(Painted::new(share, |sight| {
            let mut places = plain(announced, sight);
            if let Some(place) = places.get_mut(at) {
                *place = if typed.is_digit() {
                    Character::any_of(Symbol::digits().filter(of_its_kind), sight)
                } else {
                    Character::any_of(Symbol::letters().filter(of_its_kind), sight)
                };
            }
            places
        }));
    }
    for exchanged in &exchanges {
        let share = MISTYPED_SHARE * exchanged_share / exchanges.len() as f64;
        ways.push(Painted::new(share, |sight| plain(exchanged, sight)));
    }
    ways
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(announced: &str) -> Numbers {
        Numbers::new(&EquipmentId::new(announced).unwrap())
    }

    /// Returns the likelihood ratio of `text` for the announced number (possibly mistyped), against another number.
    fn factor(announced: &str, text: &str) -> f64 {
        let numbers = numbers(announced);
        let factors = numbers.factors(&Text::of(text).unwrap(), Sight::Sharp);
        numbers.ways().zip(factors).map(|(share, factor)| share * factor).sum()
    }

    #[test]
    fn the_ways_of_a_number_add_up_to_certainty() {
        for announced in ["CBHU6192031", "CBHU619203", "DM1234", "A", "AAAA", "MSTI6415664"] {
            let total: f64 = numbers(announced).ways().sum();
            assert!((total - 1.0).abs() < 1e-9, "{announced}: {total}");
        }
    }

    #[test]
    fn one_wrong_character_is_a_misreading_and_another_number_is_another_box() {
        // Another container of the same owner has a one-in-a-million chance of having this serial.
        assert!(factor("CBHU6192031", "CBHU6192031") > 1e6);
        assert!(factor("CBHU619203", "CBHU6192031") > 1e6);
        for text in ["CBHU6I92031", "CBHU6192038", "CBHU619203", "CBHU6192O31"] {
            assert!(factor("CBHU6192031", text) > 100.0, "{text}");
        }
        assert!(factor("CBHU6192031", "TTNU4873285") < 0.01);
    }

    #[test]
    fn a_check_digit_that_does_not_fit_speaks_for_a_garbled_reading() {
        let (fits, does_not) = (
            factor("CBHU6192031", "TTNU4873285"),
            factor("CBHU6192031", "TTNU4873280"),
        );
        assert!(does_not > 5.0 * fits, "{fits} {does_not}");
        assert!(does_not < 0.1, "{does_not}");
    }

    #[test]
    fn a_mistyped_number_is_more_likely_than_another_box_with_nearly_the_same_number() {
        // A transposition, which OCR rarely produces. It also invalidates the check digit.
        assert!(factor("CBHU6192031", "CBHU6129031") > 10.0);
    }

    #[test]
    fn a_sister_of_the_same_owner_is_told_from_a_misreading_by_its_check_digit() {
        // Serial 619205 instead of 619203, with a valid check digit, so two digits differ.
        let Iso6346::Number { expected, .. } = Iso6346::of("CBHU619205") else {
            panic!("expected an ISO 6346 number")
        };
        let sister = factor("CBHU6192031", &format!("CBHU619205{expected}"));
        assert!(sister < 1.0, "{sister}");
    }

    #[test]
    fn texts_without_a_legible_character_and_far_too_long_ones_are_none() {
        assert!(Text::of("").is_none() && Text::of("????").is_none() && Text::of(&"A1".repeat(13)).is_none());
        assert_eq!(Text::of("cbhu 619203-1"), Text::of("CBHU6192031"));
    }
}
