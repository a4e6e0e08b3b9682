//! Parsing and verification errors.

/// A malformed input, or a failed check.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The input could not be parsed.
    #[error("not a valid {what}: {why}")]
    Malformed {
        /// The name of the expected format.
        what: &'static str,
        /// A description of the problem.
        why: String,
    },
    /// A signature of a known key does not verify.
    #[error("the signature of {key} is invalid: the text was changed after signing")]
    BadSignature {
        /// The key's name and id.
        key: String,
    },
    /// The checkpoint is not signed by a trusted key.
    #[error("the checkpoint of {origin} is not signed by a trusted key, or by a successor of one")]
    UntrustedKey {
        /// The checkpoint's origin.
        origin: String,
    },
    /// Too few witnesses have cosigned.
    #[error("the checkpoint has {found} of the {required} required cosignatures; missing: {missing}")]
    TooFewCosignatures {
        /// The number of valid cosignatures from trusted witnesses.
        found: usize,
        /// The number of cosignatures required.
        required: usize,
        /// The comma-separated names of the witnesses that have not cosigned.
        missing: String,
    },
    /// An inclusion proof is invalid.
    #[error("the proof does not show that this is entry {index} of the log of {size} entries")]
    NotIncluded {
        /// The claimed position.
        index: u64,
        /// The size of the tree.
        size: u64,
    },
    /// A consistency proof is invalid.
    #[error("the log of {new} entries does not extend the earlier log of {old} entries")]
    Inconsistent {
        /// The earlier size.
        old: u64,
        /// The later size.
        new: u64,
    },
}

impl Error {
    pub(crate) fn malformed(what: &'static str, why: impl Into<String>) -> Self {
        Self::Malformed { what, why: why.into() }
    }
}
