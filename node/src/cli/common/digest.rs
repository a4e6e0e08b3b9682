//! Parses the digests and digest prefixes that identify policies and models on the command line.

use bytes::Bytes;

use crate::failure::{Exit, Failure};

/// Shorter prefixes are too likely to be ambiguous.
const MIN_PREFIX_DIGITS: usize = 8;
const FULL_DIGEST_DIGITS: usize = 64;

/// A digest or digest prefix, as lowercase hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DigestPrefix(String);

impl DigestPrefix {
    /// Returns `None` unless `text` is a valid digest or prefix.
    pub(crate) fn new(text: &str) -> Option<Self> {
        let is_hex = text.bytes().all(|byte| byte.is_ascii_hexdigit());
        (is_hex && (MIN_PREFIX_DIGITS..=FULL_DIGEST_DIGITS).contains(&text.len()))
            .then(|| Self(text.to_ascii_lowercase()))
    }

    /// Parses `text`, or returns a usage error that suggests running `list_command`.
    pub(crate) fn parse(text: &str, list_command: &str) -> Result<Self, Failure> {
        Self::new(text).ok_or_else(|| {
            let message =
                format!("{text:?} is not a digest: {MIN_PREFIX_DIGITS} to {FULL_DIGEST_DIGITS} hexadecimal digits");
            Failure::usage("DIGEST", message).with_hint(format!("list digests: {list_command}"))
        })
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the decoded digest, or `None` if this is only a prefix.
    pub(crate) fn full_digest(&self) -> Option<Bytes> {
        let digest = hex::decode(&self.0)
            .ok()
            .filter(|_| self.0.len() == FULL_DIGEST_DIGITS)?;
        Some(digest.into())
    }

    /// Returns the single digest that starts with this prefix. Fails if none or several match.
    pub(crate) fn resolve(&self, digests: impl Iterator<Item = Bytes>, list_command: &str) -> Result<Bytes, Failure> {
        let mut matching = digests.filter(|digest| hex::encode(digest).starts_with(&self.0));
        match (matching.next(), matching.next()) {
            (Some(digest), None) => Ok(digest),
            (None, _) => Err(
                Failure::new(Exit::NotFound, "no file and no digest in the cluster matches")
                    .with_field(self.as_str())
                    .with_hint(format!("list digests: {list_command}")),
            ),
            (Some(_), Some(_)) => {
                let message = format!("several digests begin with {}", self.0);
                Err(Failure::usage("DIGEST", message).with_hint("give more digits"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_must_match_exactly_one_digest() {
        let digests = || [0xab, 0xac, 0xab].into_iter().map(|byte| Bytes::from(vec![byte; 32]));
        let resolve = |digits: &str| {
            DigestPrefix::new(digits)
                .unwrap()
                .resolve(digests(), "portcullis risk ls")
        };
        assert_eq!(resolve("ACACACAC").unwrap(), vec![0xac; 32]);
        assert_eq!(resolve("adadadad").unwrap_err().exit, Exit::NotFound);
        assert_eq!(resolve("abababab").unwrap_err().exit, Exit::Usage);
    }

    #[test]
    fn rejects_short_long_and_non_hex_input() {
        for text in ["abcdef0", "calm.toml", &"a".repeat(65)] {
            assert_eq!(DigestPrefix::new(text), None, "{text}");
            assert_eq!(DigestPrefix::parse(text, "").unwrap_err().exit, Exit::Usage);
        }
        let full = DigestPrefix::new(&"AB".repeat(32)).unwrap();
        assert_eq!(full.full_digest().unwrap(), vec![0xab; 32]);
        assert_eq!(DigestPrefix::new("abababab").unwrap().full_digest(), None);
    }
}
