//! CONTRL and APERAK: whether a file could be read, and what became of its messages. Neither is ever a release.

use super::{Outgoing, Segments, Syntax, field, minute};
use crate::error::ReadError;
use crate::interchange::Envelope;

/// The most errors that one APERAK lists.
const ERRORS_MAX: usize = 999;
/// The most texts that the head of an APERAK can have.
const REMARKS_MAX: usize = 9;

/// Why an interchange is rejected, as far as code list 0085 tells reasons apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SyntaxFault {
    /// Its end is missing.
    Truncated,
    /// It has a message of a type that is not read.
    UnsupportedMessage,
    /// Its bytes are outside its character set.
    InvalidCharacters,
    /// It has no message.
    Empty,
    /// The sender is not the partner.
    UnknownSender,
    /// It is marked as a test.
    Test,
    /// Anything else.
    Unspecified,
    /// It is addressed to somebody else.
    OtherRecipient,
}

/// What became of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// All of it was applied.
    Accepted,
    /// Some containers were refused.
    Partly,
    /// Nothing was applied.
    Rejected,
}

/// The response to one message, or to a file whose messages could not be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acknowledgement {
    /// The document number of the message, else the reference of the interchange; may be empty.
    pub reference: String,
    /// What became of it.
    pub verdict: Verdict,
    /// Deviations that were tolerated.
    pub remarks: Vec<String>,
    /// What was refused.
    pub errors: Vec<ContainerError>,
}

/// One refusal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerError {
    /// The container number as written; empty if the refusal concerns the whole message.
    pub container: String,
    /// Why, and what to do.
    pub reason: String,
}

impl From<&ReadError> for SyntaxFault {
    fn from(error: &ReadError) -> Self {
        match error {
            ReadError::Truncated { .. } => Self::Truncated,
            ReadError::Unsupported { .. } => Self::UnsupportedMessage,
            ReadError::Encoding(_) => Self::InvalidCharacters,
            ReadError::Empty => Self::Empty,
            ReadError::NotEdifact { .. }
            | ReadError::Syntax { .. }
            | ReadError::Ambiguous { .. }
            | ReadError::Rejected(_)
            | ReadError::Limit { .. } => Self::Unspecified,
        }
    }
}

/// A CONTRL that acknowledges or rejects the interchange with the header `received`, which must have a reference.
pub fn contrl(envelope: &Outgoing, received: &Envelope, fault: Option<SyntaxFault>) -> Vec<u8> {
    let (action, code) = match fault {
        None => ("7", ""),
        Some(SyntaxFault::OtherRecipient) => ("4", "7"),
        Some(SyntaxFault::Truncated) => ("4", "13"),
        Some(SyntaxFault::UnsupportedMessage) => ("4", "14"),
        Some(SyntaxFault::Unspecified) => ("4", "18"),
        Some(SyntaxFault::InvalidCharacters) => ("4", "21"),
        Some(SyntaxFault::UnknownSender) => ("4", "23"),
        Some(SyntaxFault::Test) => ("4", "25"),
        Some(SyntaxFault::Empty) => ("4", "32"),
    };
    let identifier = match envelope.syntax {
        Syntax::Unoc => ["CONTRL", "D", "3", "UN"],
        Syntax::Unoa | Syntax::Unob => ["CONTRL", "2", "2", "UN"],
    };
    let (sender, recipient) = (&received.sender, &received.recipient);
    let mut segments = Segments::begin(envelope);
    segments.message(&identifier, |segments, _| {
        segments.add(
            "UCI",
            &[
                &[&field(&received.reference, 14)],
                &[
                    &field(&sender.id, 35),
                    &field(&sender.qualifier, 4),
                    &field(&sender.routing, 14),
                ],
                &[
                    &field(&recipient.id, 35),
                    &field(&recipient.qualifier, 4),
                    &field(&recipient.routing, 14),
                ],
                &[action],
                &[code],
            ],
        );
    });
    segments.end()
}

/// An interchange with one APERAK D.00B for each acknowledgement.
pub fn aperak(envelope: &Outgoing, acknowledgements: &[Acknowledgement]) -> Vec<u8> {
    let mut segments = Segments::begin(envelope);
    for one in acknowledgements {
        // Code list 1001: acknowledgement, acknowledgement with errors, application error.
        let (name, response) = match one.verdict {
            Verdict::Accepted => ("312", "AP"),
            Verdict::Partly => ("294", "CA"),
            Verdict::Rejected => ("313", "RE"),
        };
        let unlisted = one.errors.len().saturating_sub(ERRORS_MAX);
        let unlisted = (unlisted > 0).then(|| format!("{unlisted} more errors are not listed"));
        segments.message(&["APERAK", "D", "00B", "UN"], |segments, number| {
            segments.add("BGM", &[&[name], &[number], &["9"], &[response]]);
            segments.add("DTM", &[&["137", &minute(envelope.at_ms), "203"]]);
            for remark in unlisted.iter().chain(&one.remarks).take(REMARKS_MAX) {
                segments.add_text("AAI", remark);
            }
            if !one.reference.is_empty() {
                segments.add("RFF", &[&["ACW", &field(&one.reference, 70)]]);
            }
            for error in one.errors.iter().take(ERRORS_MAX) {
                segments.add("ERC", &[&["REFUSED"]]);
                segments.add_text("AAO", &error.reason);
                if !error.container.is_empty() {
                    segments.add("RFF", &[&["EQ", &field(&error.container, 35)]]);
                }
            }
        });
    }
    segments.end()
}
