//! Errors that reject an entire file.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use thiserror::Error;

/// An error that makes the whole file unusable. Segment positions are 1-based and exclude the optional UNA header.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}", self.detail())]
pub enum ReadError {
    /// The file does not start with an EDIFACT header.
    NotEdifact {
        /// The detected file type, such as "a PDF document".
        found: &'static str,
    },
    /// The file cannot be decoded in its character set.
    Encoding(String),
    /// A segment cannot be split or is out of place.
    Syntax {
        /// The segment's position.
        segment: usize,
        /// A description of the problem.
        why: String,
    },
    /// The end of the interchange or of a message is missing.
    Truncated {
        /// The last complete segment.
        segment: usize,
        /// The expected content, such as `UNT`.
        missing: &'static str,
    },
    /// The message type is not supported.
    Unsupported {
        /// The position of the message's UNH.
        segment: usize,
        /// The message type.
        message_type: String,
    },
    /// A message has more than one possible meaning.
    Ambiguous {
        /// The position of the ambiguous segment.
        segment: usize,
        /// A description of the ambiguity.
        why: String,
    },
    /// An envelope without a message.
    Empty,
    /// The file exceeds a resource limit.
    Limit {
        /// The kind of item being counted, such as "segments".
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// A gateway has [marked](crate::mark_rejected) the file as rejected, with the given reason.
    Rejected(String),
}

impl ReadError {
    /// Returns the message in translatable form.
    pub fn detail(&self) -> Detail {
        match self {
            Self::NotEdifact { found } => detail!("interchange-file-type", found = Detail::from_phrase(found)),
            Self::Encoding(quote) => detail!("interchange-undecodable", quote),
            Self::Syntax { segment, why } => detail!("interchange-syntax", segment, quote = why),
            Self::Truncated { segment, missing } => {
                detail!("interchange-truncated", segment, missing = Detail::from_phrase(missing))
            }
            Self::Unsupported { segment, message_type } => detail!("interchange-unsupported", segment, message_type),
            Self::Ambiguous { segment, why } => detail!("interchange-ambiguous", segment, quote = why),
            Self::Empty => detail!("interchange-empty"),
            Self::Limit { what, limit } => detail!("interchange-limit", limit, what = Detail::from_phrase(what)),
            Self::Rejected(quote) => detail!("interchange-rejected", quote),
        }
    }
}
