//! The field validation error, and the validation helpers shared by all decoders.

use std::fmt::Display;
use std::str::FromStr;

use portcullis_domain::id::{BootId, ClusterId, Digest, Timestamp};
use portcullis_domain::manifest::TEXT_MAX;
use thiserror::Error;

/// A message field that failed validation.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{field}: {reason}")]
pub struct InvalidField {
    /// Dotted path within the request, such as `announcement.manifest.goods[3].commodity_code`.
    pub field: String,
    /// A human-readable description of the problem.
    pub reason: String,
}

impl InvalidField {
    /// Creates an error for `field`.
    pub fn new(field: impl Into<String>, reason: impl Into<String>) -> Self {
        Self {
            field: field.into(),
            reason: reason.into(),
        }
    }

    /// Creates an error for a missing required field.
    pub fn missing(field: impl Into<String>) -> Self {
        Self::new(field, "it is required and missing")
    }

    /// Prefixes the field path with `outer`, the path of the containing message.
    #[must_use]
    pub fn within(mut self, outer: impl Display) -> Self {
        self.field = format!("{outer}.{}", self.field);
        self
    }
}

/// Prefixes an error's field path with the path of the containing message.
pub(crate) trait Within<T> {
    fn within(self, outer: impl Display) -> Result<T, InvalidField>;
}

impl<T> Within<T> for Result<T, InvalidField> {
    fn within(self, outer: impl Display) -> Self {
        self.map_err(|invalid| invalid.within(outer))
    }
}

/// Unwraps a required field.
pub(crate) fn required<T>(field: &str, value: Option<T>) -> Result<T, InvalidField> {
    value.ok_or_else(|| InvalidField::missing(field))
}

/// Parses a required string field into a typed value, such as a label, id or keyword.
pub(crate) fn parse<T>(field: &str, text: &str) -> Result<T, InvalidField>
where
    T: FromStr,
    T::Err: Display,
{
    if text.is_empty() {
        return Err(InvalidField::missing(field));
    }
    text.parse()
        .map_err(|error: T::Err| InvalidField::new(field, error.to_string()))
}

/// Checks that `text` has at most `max` bytes.
pub(crate) fn bounded_text<T: From<String>>(field: &str, text: String, max: usize) -> Result<T, InvalidField> {
    if text.len() > max {
        return Err(InvalidField::new(
            field,
            format!("it has {} bytes; at most {max} are allowed", text.len()),
        ));
    }
    Ok(text.into())
}

/// Checks that `text` has at most `max` Unicode characters.
pub(crate) fn bounded_chars<T: From<String>>(field: &str, text: String, max: usize) -> Result<T, InvalidField> {
    match text.chars().count() {
        count if count > max => Err(InvalidField::new(
            field,
            format!("it has {count} characters; at most {max} are allowed"),
        )),
        _ => Ok(text.into()),
    }
}

/// Validates the mandatory reason that a user gives for an action.
pub(crate) fn reason(reason: String) -> Result<String, InvalidField> {
    if reason.trim().is_empty() {
        return Err(InvalidField::missing("reason"));
    }
    bounded_text("reason", reason, TEXT_MAX)
}

/// Decodes a timestamp on the port's clock, rejecting values that appear to be in seconds.
pub(crate) fn timestamp(field: &str, ms: u64) -> Result<Timestamp, InvalidField> {
    // As seconds, these values are dates from 1973 on. As milliseconds, they are dates from 1970 to 1973.
    const LIKELY_SECONDS: std::ops::Range<u64> = 100_000_000..100_000_000_000;
    if LIKELY_SECONDS.contains(&ms) {
        let reason = format!("{ms} looks like seconds; give milliseconds since 1970, {ms}000");
        return Err(InvalidField::new(field, reason));
    }
    Ok(Timestamp(ms))
}

/// Decodes a list of at most `max` elements, adding the element's index to the path of any error.
pub(crate) fn bounded_list<A, B>(
    field: &str,
    values: Vec<A>,
    max: usize,
    mut decode: impl FnMut(A) -> Result<B, InvalidField>,
) -> Result<Vec<B>, InvalidField> {
    if values.len() > max {
        return Err(InvalidField::new(
            field,
            format!("it has {} elements; at most {max} are allowed", values.len()),
        ));
    }
    values
        .into_iter()
        .enumerate()
        .map(|(index, value)| {
            decode(value).map_err(|mut invalid| {
                // A scalar element has no field name.
                invalid.field = match invalid.field.as_str() {
                    "" => format!("{field}[{index}]"),
                    inner => format!("{field}[{index}].{inner}"),
                };
                invalid
            })
        })
        .collect()
}

/// Decodes exactly `N` bytes.
pub(crate) fn array<const N: usize>(field: &str, bytes: &[u8]) -> Result<[u8; N], InvalidField> {
    bytes
        .try_into()
        .map_err(|_| InvalidField::new(field, format!("it has {} bytes; exactly {N} are needed", bytes.len())))
}

/// Decodes a SHA-256 digest.
pub(crate) fn digest(field: &str, bytes: &[u8]) -> Result<Digest, InvalidField> {
    array(field, bytes).map(Digest)
}

/// Decodes a 16-byte cluster id.
pub(crate) fn cluster_id(field: &str, bytes: &[u8]) -> Result<ClusterId, InvalidField> {
    array(field, bytes).map(ClusterId)
}

/// Decodes a boot id, which must be nonzero.
pub(crate) fn boot_id(field: &str, boot: u64) -> Result<BootId, InvalidField> {
    match boot {
        0 => Err(InvalidField::missing(field)),
        boot => Ok(BootId(boot)),
    }
}

/// Checks a number that starts at 1. Zero, the protobuf default, is reported as a missing field.
pub fn positive<T: PartialEq + From<u8>>(field: &str, value: T) -> Result<T, InvalidField> {
    if value == T::from(0) {
        return Err(InvalidField::missing(field));
    }
    Ok(value)
}

/// Decodes a required enum field, rejecting unknown values.
pub(crate) fn known_enum<P, D>(
    field: &str,
    value: i32,
    to_domain: impl FnOnce(P) -> Option<D>,
) -> Result<D, InvalidField>
where
    P: TryFrom<i32>,
{
    if value == 0 {
        return Err(InvalidField::missing(field));
    }
    P::try_from(value)
        .ok()
        .and_then(to_domain)
        .ok_or_else(|| InvalidField::new(field, format!("{value} is not a value that this version supports")))
}
