//! Lenient parsing of a declaration's values: masses, numbers, countries, amounts and texts.

use portcullis_domain::checks::DeclaredValue;
use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{Amount, TEXT_MAX};
use unicode_normalization::UnicodeNormalization as _;

use super::excerpt;
use super::reader::Reader;
use super::units::{self, MassUnit};
use crate::country;
use crate::decimal::{self, DecimalError};
use crate::xml::Element;

impl Reader {
    pub(super) fn read_mass_g(&mut self, element: &Element<'_>, field_path: &impl Fn(&str) -> String) -> Option<u64> {
        let known = self.findings.len();
        let grams = self.parse_mass_g(element, field_path);
        for finding in self.findings[known..]
            .iter_mut()
            .filter(|item| item.code == FindingCode::ValueUnreadable)
        {
            let detail = DeclaredValue::Mass.unreadable(element.trimmed_text(), finding.to_detail());
            *finding = Finding::typed(FindingCode::CheckValueUnreadable, finding.field.clone(), detail);
        }
        grams
    }

    fn parse_mass_g(&mut self, element: &Element<'_>, field_path: &impl Fn(&str) -> String) -> Option<u64> {
        self.mark_used(element);
        let field = field_path(element.name);
        // A unit may carry a qualifier after `#`.
        let unit = element
            .attribute("unitCode")
            .map(|unit| unit.split('#').next().unwrap_or(unit).to_ascii_uppercase());
        let unit = match unit {
            None => {
                self.add_finding(
                    FindingCode::ElementMissing,
                    &format!("{field}@unitCode"),
                    detail!("declaration-mass-unit-assumed"),
                );
                MassUnit::KILOGRAM
            }
            Some(code) => MassUnit::from_code(&code).or_else(|| {
                let detail = detail!("declaration-mass-unit-unknown", input = format!("{:?}", excerpt(&code)));
                self.add_finding(FindingCode::ValueUnreadable, &field, detail);
                None
            })?,
        };
        let millionths = self.parse_number(element.trimmed_text(), units::DECIMAL_PLACES, &field, || {
            detail!("document-expected-mass")
        })?;
        let Some(grams) = unit.grams(millionths) else {
            self.add_finding(
                FindingCode::ValueUnreadable,
                &field,
                detail!("declaration-mass-too-large"),
            );
            return None;
        };
        if grams == 0 {
            self.add_finding(FindingCode::MassZero, &field, detail!("declaration-mass-zero"));
        }
        Some(grams)
    }

    pub(super) fn read_amount(
        &mut self,
        element: &Element<'_>,
        field_path: &impl Fn(&str) -> String,
    ) -> Option<Amount> {
        self.mark_used(element);
        let field = field_path(element.name);
        let hundredths = self.parse_number(element.trimmed_text(), 2, &field, || {
            detail!("document-expected-amount")
        })?;
        let currency = element.attribute("currencyID").unwrap_or_default().to_ascii_uppercase();
        let is_valid_currency = currency.len() == 3 && currency.bytes().all(|byte| byte.is_ascii_uppercase());
        match i64::try_from(hundredths) {
            Ok(hundredths) if is_valid_currency => Some(Amount {
                hundredths,
                currency: currency.into(),
            }),
            _ => {
                let (raw, currency) = (excerpt(element.trimmed_text()), excerpt(&currency));
                let detail = detail!(
                    "declaration-amount-invalid",
                    input = format!("{raw:?}"),
                    currency = format!("{currency:?}")
                );
                self.add_finding(FindingCode::ValueUnreadable, &field, detail);
                None
            }
        }
    }

    /// Parses a number and scales it by 10^`decimal_places`. Reports non-standard formats, and returns `None` for an
    /// ambiguous or invalid number.
    pub(super) fn parse_number(
        &mut self,
        text: &str,
        decimal_places: usize,
        field: &str,
        expected: fn() -> Detail,
    ) -> Option<u64> {
        if let Some(value) = parse_scaled(text, decimal_places) {
            return Some(value);
        }
        let raw = excerpt(text);
        let result = decimal::normalize_decimal(text, None);
        let value = result
            .as_ref()
            .ok()
            .and_then(|canonical| parse_scaled(canonical, decimal_places));
        let (code, detail) = match (&result, value) {
            (Ok(canonical), Some(_)) => (
                FindingCode::ValueSpelling,
                detail!(
                    "declaration-number-normalised",
                    input = format!("{raw:?}"),
                    number = Value::number(canonical)
                ),
            ),
            (Err(DecimalError::Ambiguous), _) => (
                FindingCode::ValueUnreadable,
                detail!("declaration-number-ambiguous", input = format!("{raw:?}")),
            ),
            _ => (
                FindingCode::ValueUnreadable,
                detail!(
                    "declaration-number-invalid",
                    input = format!("{raw:?}"),
                    expected = expected()
                ),
            ),
        };
        self.add_finding(code, field, detail);
        value
    }

    pub(super) fn parse_country(&mut self, code: &str, field: &str) -> String {
        let upper = code.to_ascii_uppercase();
        if upper != code && country::is_known(&upper) {
            self.add_finding(
                FindingCode::ValueSpelling,
                field,
                detail!("declaration-code-normalised", input = format!("{code:?}"), code = upper),
            );
            return upper;
        }
        if !country::is_known(code) {
            let raw: String = code.chars().take(20).collect();
            self.add_finding(
                FindingCode::CountryUnknown,
                field,
                detail!("declaration-country-unknown", input = format!("{raw:?}")),
            );
        }
        let is_well_formed = code.len() == 2 && code.bytes().all(|byte| byte.is_ascii_uppercase());
        if is_well_formed { code.to_owned() } else { String::new() }
    }

    /// Returns the text of the child `name`, truncated to `TEXT_MAX` bytes.
    pub(super) fn read_child_text(&mut self, parent: &Element<'_>, name: &str) -> Option<String> {
        let mut text = normalised(self.consume_text(parent.child(name)?)?);
        if text.len() > TEXT_MAX {
            let end = (0..=TEXT_MAX).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
            let detail = detail!(
                "declaration-text-truncated",
                length_bytes = text.len(),
                kept_bytes = end
            );
            self.add_finding(FindingCode::ValueUnreadable, name, detail);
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
    let normalise_space = |c: char| if c.is_whitespace() && !c.is_ascii() { ' ' } else { c };
    text.nfc().map(normalise_space).collect()
}

/// Parses a decimal and scales it by 10^`decimal_places`, rounding half up. Returns `None` if it is negative, malformed
/// or too large.
fn parse_scaled(text: &str, decimal_places: usize) -> Option<u64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if (whole.is_empty() && fraction.is_empty()) || !is_digits(whole) || !is_digits(fraction) {
        return None;
    }
    let scaled_digits: String = whole
        .chars()
        .chain(fraction.chars().chain(std::iter::repeat('0')).take(decimal_places))
        .collect();
    let value: u64 = if scaled_digits.is_empty() {
        0
    } else {
        scaled_digits.parse().ok()?
    };
    let round_up = fraction
        .as_bytes()
        .get(decimal_places)
        .is_some_and(|digit| *digit >= b'5');
    value.checked_add(u64::from(round_up))
}
