//! Why a file is refused as a whole.

use thiserror::Error;

/// Why nothing of a file can be used. Segments count from 1, without UNA.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ReadError {
    /// It does not begin as EDIFACT does.
    #[error("this is {found}, not an EDIFACT interchange; send a file that begins with UNA, UNB or UNH")]
    NotEdifact {
        /// What it is, with its article.
        found: &'static str,
    },
    /// Its bytes are not text in its character set.
    #[error("the file's characters cannot be read: {0}; send it in UTF-8 or in the character set that UNB names")]
    Encoding(String),
    /// A segment cannot be split or is out of place.
    #[error("segment {segment} is invalid: {why}; correct the file and send it again")]
    Syntax {
        /// Its position.
        segment: usize,
        /// What is wrong.
        why: String,
    },
    /// Its end, or the end of a message, is missing.
    #[error("the interchange is truncated after segment {segment}: {missing} is missing; send the complete file")]
    Truncated {
        /// The last complete segment.
        segment: usize,
        /// What should follow.
        missing: &'static str,
    },
    /// A message of another type.
    #[error(
        "segment {segment} begins a message of type {message_type}, which is not supported; send CUSCAR, COPRAR, BAPLIE, \
         CODECO, COARRI, IFCSUM or IFTMCS"
    )]
    Unsupported {
        /// The position of its UNH.
        segment: usize,
        /// Its type.
        message_type: String,
    },
    /// A message whose meaning would have to be guessed.
    #[error("segment {segment} is ambiguous: {why}; correct the message and send it again")]
    Ambiguous {
        /// Its position.
        segment: usize,
        /// What is unclear.
        why: String,
    },
    /// An envelope without a message.
    #[error("the interchange contains no message; send one with UNH and UNT")]
    Empty,
    /// More than the reader takes.
    #[error("the interchange has more than {limit} {what}; split it")]
    Limit {
        /// What there is too much of.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// A gateway has [marked](crate::mark_rejected) it as rejected, for this reason.
    #[error("the EDIFACT gateway rejected the file: {0}")]
    Rejected(String),
}
