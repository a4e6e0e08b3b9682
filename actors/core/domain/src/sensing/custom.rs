//! Custom sensor kinds and threat families: the names that a port gives them, and the scores that such sensors report.

use std::fmt;
use std::str::FromStr;

use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_text};
use crate::base::id::InvalidId;

/// The maximum length of a sensor kind or threat family name, in bytes.
pub const CUSTOM_NAME_MAX: usize = 23;

/// The name of a custom sensor kind or threat family: a lower-case ASCII letter, then letters, digits or underscores.
///
/// Stored inline, so that modalities and families stay `Copy` and log entries can be decoded without a policy.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CustomName([u8; CUSTOM_NAME_MAX]);

impl CustomName {
    /// The name.
    pub fn as_str(&self) -> &str {
        let end = self.0.iter().position(|byte| *byte == 0).unwrap_or(CUSTOM_NAME_MAX);
        std::str::from_utf8(&self.0[..end]).unwrap_or_default()
    }
}

impl FromStr for CustomName {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
        let starts_with_letter = text.starts_with(|first: char| first.is_ascii_lowercase());
        if text.len() > CUSTOM_NAME_MAX || !starts_with_letter || !text.bytes().all(allowed) {
            let reason = format!("use 1 to {CUSTOM_NAME_MAX} characters of a-z, 0-9 and _, starting with a letter");
            return Err(InvalidId::new("name", text, reason));
        }
        let mut bytes = [0; CUSTOM_NAME_MAX];
        bytes[..text.len()].copy_from_slice(text.as_bytes());
        Ok(Self(bytes))
    }
}

impl fmt::Display for CustomName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for CustomName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

impl Canonical for CustomName {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self.as_str(), out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        from.take_str()?
            .parse()
            .map_err(|error: InvalidId| CodecError::Invalid {
                what: "name",
                why: error.why,
            })
    }
}

/// The raw output of a custom sensor or an external algorithm, in millionths of its own unit. Higher is more suspicious.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Score(pub i64);

canonical!(newtype Score);

const MILLION: u64 = 1_000_000;

impl Score {
    /// The maximum magnitude, 10^9 units. Scores in this range round-trip through a double.
    pub const MAX: Self = Self(1_000_000_000_000_000);

    /// Whether its magnitude is at most [`Self::MAX`].
    pub fn is_in_range(self) -> bool {
        self.0.unsigned_abs() <= Self::MAX.0.unsigned_abs()
    }
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        let magnitude = self.0.unsigned_abs();
        let digits = format!("{}.{:06}", magnitude / MILLION, magnitude % MILLION);
        write!(f, "{sign}{}", digits.trim_end_matches('0').trim_end_matches('.'))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::codec::{from_bytes, to_bytes};

    #[test]
    fn valid_names_round_trip_and_invalid_names_are_rejected() {
        for text in ["b", "bio_agent2", &"x".repeat(CUSTOM_NAME_MAX)] {
            let name: CustomName = text.parse().unwrap();
            assert_eq!((name.as_str(), from_bytes(&to_bytes(&name))), (text, Ok(name)));
        }
        for text in ["", "Bio", "2bio", "bio-agent", "bio\0", "b\u{e4}r", &"x".repeat(24)] {
            assert!(text.parse::<CustomName>().is_err(), "{text:?}");
            assert!(from_bytes::<CustomName>(&to_bytes(&text.to_owned())).is_err());
        }
    }
}
