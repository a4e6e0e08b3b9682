//! Parses the digests and digest prefixes that identify policies and models on the command line.

use bytes::Bytes;

use crate::failure::{Exit, Failure};

/// Shorter prefixes are too likely to be ambiguous.
const DIGITS_MIN: usize = 8;
const DIGITS: usize = 64;

/// A digest or digest prefix, as lowercase hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DigestPrefix(String);

impl DigestPrefix {
    /// Returns `None` unless `text` is a valid digest or prefix.
    pub(super) fn of(text: &str) -> Option<Self> {
        let hex = text.bytes().all(|byte| byte.is_ascii_hexdigit());
        (hex && (DIGITS_MIN..=DIGITS).contains(&text.len())).then(|| Self(text.to_ascii_lowercase()))
    }

    /// Parses `text`, or returns a usage error that suggests running `list_command`.
    pub(super) fn parse(text: &str, list: &str) -> Result<Self, Failure> {
        Self::of(text).ok_or_else(|| {
            let what = format!("{text:?} is not a digest: {DIGITS_MIN} to {DIGITS} hexadecimal digits");
            Failure::usage("DIGEST", what).next(format!("list digests: {list}"))
        })
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the decoded digest, or `None` if this is only a prefix.
    pub(super) fn whole(&self) -> Option<Bytes> {
        let digest = hex::decode(&self.0).ok().filter(|_| self.0.len() == DIGITS)?;
        Some(digest.into())
    }

    /// Returns the single digest that starts with this prefix. Fails if none or several match.
    pub(super) fn only(&self, digests: impl Iterator<Item = Bytes>, list: &str) -> Result<Bytes, Failure> {
        let mut found = digests.filter(|digest| hex::encode(digest).starts_with(&self.0));
        match (found.next(), found.next()) {
            (Some(digest), None) => Ok(digest),
            (None, _) => Err(
                Failure::new(Exit::NotFound, "no file and no digest in the cluster matches")
                    .field(self.as_str())
                    .next(format!("list digests: {list}")),
            ),
            (Some(_), Some(_)) => {
                let what = format!("several digests begin with {}", self.0);
                Err(Failure::usage("DIGEST", what).next("give more digits"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_beginning_of_a_digest_must_belong_to_one_only() {
        let digests = || [0xab, 0xac, 0xab].into_iter().map(|byte| Bytes::from(vec![byte; 32]));
        let only = |digits: &str| DigestPrefix::of(digits).unwrap().only(digests(), "portcullis risk ls");
        assert_eq!(only("ACACACAC").unwrap(), vec![0xac; 32]);
        assert_eq!(only("adadadad").unwrap_err().exit, Exit::NotFound);
        assert_eq!(only("abababab").unwrap_err().exit, Exit::Usage);
    }

    #[test]
    fn what_is_too_short_too_long_or_no_number_is_no_digest() {
        for text in ["abcdef0", "calm.toml", &"a".repeat(65)] {
            assert_eq!(DigestPrefix::of(text), None, "{text}");
            assert_eq!(DigestPrefix::parse(text, "").unwrap_err().exit, Exit::Usage);
        }
        let whole = DigestPrefix::of(&"AB".repeat(32)).unwrap();
        assert_eq!(whole.whole().unwrap(), vec![0xab; 32]);
        assert_eq!(DigestPrefix::of("abababab").unwrap().whole(), None);
    }
}
