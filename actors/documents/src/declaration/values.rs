//! Lenient parsing of a declaration's values: masses, numbers, countries, amounts and texts.

use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{Amount, TEXT_MAX};
use unicode_normalization::UnicodeNormalization as _;

use super::reader::Reader;
use super::shortened;
use super::units::{self, Unit};
use crate::country;
use crate::decimal::{self, NotPlain};
use crate::xml::Element;

impl Reader {
    pub(super) fn mass(&mut self, element: &Element<'_>, here: &impl Fn(&str) -> String) -> Option<u64> {
        self.mark_used(element);
        let field = here(element.name);
        // A unit may carry a qualifier after `#`.
        let unit = element
            .attribute("unitCode")
            .map(|unit| unit.split('#').next().unwrap_or(unit).to_ascii_uppercase());
        let unit = match unit {
            None => {
                self.note(
                    FindingCode::ElementMissing,
                    &format!("{field}@unitCode"),
                    "kilograms were assumed",
                );
                Unit::KILOGRAM
            }
            Some(code) => Unit::of(&code).or_else(|| {
                let detail = format!(
                    "{:?} is not a UN/ECE Recommendation 20 unit of mass; the mass was ignored",
                    shortened(&code)
                );
                self.note(FindingCode::ValueUnreadable, &field, detail);
                None
            })?,
        };
        let millionths = self.number(element.trimmed(), units::PLACES, &field, "mass")?;
        let Some(grams) = unit.grams(millionths) else {
            self.note(
                FindingCode::ValueUnreadable,
                &field,
                "the mass is too large and was ignored",
            );
            return None;
        };
        if grams == 0 {
            self.note(FindingCode::MassZero, &field, "the stated mass is zero");
        }
        Some(grams)
    }

    pub(super) fn amount(&mut self, element: &Element<'_>, here: &impl Fn(&str) -> String) -> Option<Amount> {
        self.mark_used(element);
        let field = here(element.name);
        let hundredths = self.number(element.trimmed(), 2, &field, "monetary amount")?;
        let currency = element.attribute("currencyID").unwrap_or_default().to_ascii_uppercase();
        let proper = currency.len() == 3 && currency.bytes().all(|byte| byte.is_ascii_uppercase());
        match i64::try_from(hundredths) {
            Ok(hundredths) if proper => Some(Amount {
                hundredths,
                currency: currency.into(),
            }),
            _ => {
                let (written, currency) = (shortened(element.trimmed()), shortened(&currency));
                let detail = format!("{written:?} in currency {currency:?} is invalid and was ignored");
                self.note(FindingCode::ValueUnreadable, &field, detail);
                None
            }
        }
    }

    /// Parses a number and scales it by 10^`places`. Reports non-standard formats, and returns `None` for an ambiguous
    /// or invalid number.
    pub(super) fn number(&mut self, text: &str, places: usize, field: &str, what: &str) -> Option<u64> {
        if let Some(value) = scaled(text, places) {
            return Some(value);
        }
        let written = shortened(text);
        let read = decimal::plain(text, None);
        let value = read.as_ref().ok().and_then(|plain| scaled(plain, places));
        let (code, detail) = match (&read, value) {
            (Ok(plain), Some(_)) => (FindingCode::ValueSpelling, format!("{written:?} was read as {plain}")),
            (Err(NotPlain::Ambiguous), _) => (
                FindingCode::ValueUnreadable,
                format!("{written:?} is ambiguous (a comma before three digits) and was ignored"),
            ),
            _ => (
                FindingCode::ValueUnreadable,
                format!("{written:?} is not a {what} and was ignored"),
            ),
        };
        self.note(code, field, detail);
        value
    }

    pub(super) fn country(&mut self, code: &str, field: &str) -> String {
        let upper = code.to_ascii_uppercase();
        if upper != code && country::is_known(&upper) {
            self.note(
                FindingCode::ValueSpelling,
                field,
                format!("{code:?} was read as {upper}"),
            );
            return upper;
        }
        if !country::is_known(code) {
            let written: String = code.chars().take(20).collect();
            self.note(
                FindingCode::CountryUnknown,
                field,
                format!("{written:?} is not a current country code"),
            );
        }
        let shaped = code.len() == 2 && code.bytes().all(|byte| byte.is_ascii_uppercase());
        if shaped { code.to_owned() } else { String::new() }
    }

    /// Returns the text of the child `name`, truncated to `TEXT_MAX` bytes.
    pub(super) fn text(&mut self, parent: &Element<'_>, name: &str) -> Option<String> {
        let mut text = normalised(self.take(parent.child(name)?)?);
        if text.len() > TEXT_MAX {
            let end = (0..=TEXT_MAX).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
            let detail = format!("the text has {} bytes and was truncated to {end}", text.len());
            self.note(FindingCode::ValueUnreadable, name, detail);
            text.truncate(end);
        }
        Some(text)
    }
}

/// Composes accents and normalises spaces.
pub(super) fn normalised(text: &str) -> String {
    if text.is_ascii() {
        return text.to_owned();
    }
    let plain = |c: char| if c.is_whitespace() && !c.is_ascii() { ' ' } else { c };
    text.nfc().map(plain).collect()
}

/// Parses a decimal and scales it by 10^`places`, rounding half up. Returns `None` if it is negative, malformed or too
/// large.
fn scaled(text: &str, places: usize) -> Option<u64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if (whole.is_empty() && fraction.is_empty()) || !digits(whole) || !digits(fraction) {
        return None;
    }
    let kept: String = whole
        .chars()
        .chain(fraction.chars().chain(std::iter::repeat('0')).take(places))
        .collect();
    let value: u64 = if kept.is_empty() { 0 } else { kept.parse().ok()? };
    let up = fraction.as_bytes().get(places).is_some_and(|digit| *digit >= b'5');
    value.checked_add(u64::from(up))
}
