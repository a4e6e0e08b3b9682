//! Errors that reject an entire file.

use thiserror::Error;

/// An error that makes the whole file unusable. Segment positions are 1-based and exclude the optional UNA header.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ReadError {
    /// The file does not start with an EDIFACT header.
    #[error("this is {found}, not an EDIFACT interchange; send a file that begins with UNA, UNB or UNH")]
    NotEdifact {
        /// The detected file type, such as "a PDF document".
        found: &'static str,
    },
    /// The file cannot be decoded in its character set.
    #[error("the file's characters cannot be read: {0}; send it in UTF-8 or in the character set that UNB names")]
    Encoding(String),
    /// A segment cannot be split or is out of place.
    #[error("segment {segment} is invalid: {why}; correct the file and send it again")]
    Syntax {
        /// The segment's position.
        segment: usize,
        /// A description of the problem.
        why: String,
    },
    /// The end of the interchange or of a message is missing.
    #[error("the interchange is truncated after segment {segment}: {missing} is missing; send the complete file")]
    Truncated {
        /// The last complete segment.
        segment: usize,
        /// The expected content, such as `UNT`.
        missing: &'static str,
    },
    /// The message type is not supported.
    #[error(
        "segment {segment} begins a message of type {message_type}, which is not supported; send CUSCAR, COPRAR, BAPLIE, \
         CODECO, COARRI, IFCSUM or IFTMCS"
    )]
    Unsupported {
        /// The position of the message's UNH.
        segment: usize,
        /// The message type.
        message_type: String,
    },
    /// A message has more than one possible meaning.
    #[error("segment {segment} is ambiguous: {why}; correct the message and send it again")]
    Ambiguous {
        /// The position of the ambiguous segment.
        segment: usize,
        /// A description of the ambiguity.
        why: String,
    },
    /// An envelope without a message.
    #[error("the interchange contains no message; send one with UNH and UNT")]
    Empty,
    /// The file exceeds a resource limit.
    #[error("the interchange has more than {limit} {what}; split it")]
    Limit {
        /// The kind of item being counted, such as "segments".
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// A gateway has [marked](crate::mark_rejected) the file as rejected, with the given reason.
    #[error("the EDIFACT gateway rejected the file: {0}")]
    Rejected(String),
}
