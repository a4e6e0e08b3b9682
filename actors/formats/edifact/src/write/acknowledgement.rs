//! Writes acknowledgements. CONTRL reports whether a file could be parsed, and APERAK reports the result of each
//! message. Neither releases a container.

use super::{InterchangeWriter, OutgoingEnvelope, Syntax, format_timestamp, truncate};
use crate::error::ReadError;
use crate::interchange::Envelope;

/// Maximum number of errors in one APERAK.
const ERRORS_MAX: usize = 999;
/// Maximum number of free-text remarks in an APERAK header.
const REMARKS_MAX: usize = 9;

/// The reason for rejecting an interchange. Each variant maps to a syntax error code in EDIFACT code list 0085.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SyntaxFault {
    /// The interchange is truncated.
    Truncated,
    /// A message has an unsupported type.
    UnsupportedMessage,
    /// Some bytes are invalid in the declared character set.
    InvalidCharacters,
    /// The interchange contains no messages.
    Empty,
    /// The sender does not match the configured partner.
    UnknownSender,
    /// The interchange is marked as a test.
    Test,
    /// Any other error.
    Unspecified,
    /// The interchange is addressed to another recipient.
    OtherRecipient,
}

/// The result of processing a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The whole message was applied.
    Accepted,
    /// Some containers were refused.
    Partly,
    /// Nothing was applied.
    Rejected,
}

/// The response to one message, or to a file whose messages could not be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acknowledgement {
    /// The message's document number, falling back to the interchange reference. May be empty.
    pub reference: String,
    /// The processing result.
    pub verdict: Verdict,
    /// Deviations that were tolerated.
    pub remarks: Vec<String>,
    /// Errors for rejected containers or for the whole message.
    pub errors: Vec<ContainerError>,
}

/// An error reported in an APERAK.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerError {
    /// The container number as received. Empty if the error applies to the whole message.
    pub container: String,
    /// The cause of the error and how to fix it.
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

/// Writes a CONTRL that accepts or rejects an interchange. `received` is that interchange's header and must have a
/// reference.
pub fn contrl(envelope: &OutgoingEnvelope, received: &Envelope, fault: Option<SyntaxFault>) -> Vec<u8> {
    // Action 7 acknowledges the interchange, and action 4 rejects it.
    let (action, error_code) = match fault {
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
    let mut writer = InterchangeWriter::begin(envelope);
    writer.add_message(&identifier, |writer, _| {
        writer.add(
            "UCI",
            &[
                &[&truncate(&received.reference, 14)],
                &[
                    &truncate(&sender.id, 35),
                    &truncate(&sender.qualifier, 4),
                    &truncate(&sender.routing, 14),
                ],
                &[
                    &truncate(&recipient.id, 35),
                    &truncate(&recipient.qualifier, 4),
                    &truncate(&recipient.routing, 14),
                ],
                &[action],
                &[error_code],
            ],
        );
    });
    writer.finish()
}

/// Writes an interchange with one APERAK D.00B message per acknowledgement.
pub fn aperak(envelope: &OutgoingEnvelope, acknowledgements: &[Acknowledgement]) -> Vec<u8> {
    let mut writer = InterchangeWriter::begin(envelope);
    for ack in acknowledgements {
        // In EDIFACT code list 1001, 312 is an acknowledgement, 294 an acknowledgement with errors, and 313 an
        // application error.
        let (document_code, response) = match ack.verdict {
            Verdict::Accepted => ("312", "AP"),
            Verdict::Partly => ("294", "CA"),
            Verdict::Rejected => ("313", "RE"),
        };
        let unlisted = ack.errors.len().saturating_sub(ERRORS_MAX);
        let unlisted = (unlisted > 0).then(|| format!("{unlisted} more errors are not listed"));
        writer.add_message(&["APERAK", "D", "00B", "UN"], |writer, document_number| {
            writer.add("BGM", &[&[document_code], &[document_number], &["9"], &[response]]);
            writer.add("DTM", &[&["137", &format_timestamp(envelope.at_ms), "203"]]);
            for remark in unlisted.iter().chain(&ack.remarks).take(REMARKS_MAX) {
                writer.add_text("AAI", remark);
            }
            if !ack.reference.is_empty() {
                writer.add("RFF", &[&["ACW", &truncate(&ack.reference, 70)]]);
            }
            for error in ack.errors.iter().take(ERRORS_MAX) {
                writer.add("ERC", &[&["REFUSED"]]);
                writer.add_text("AAO", &error.reason);
                if !error.container.is_empty() {
                    writer.add("RFF", &[&["EQ", &truncate(&error.container, 35)]]);
                }
            }
        });
    }
    writer.finish()
}
