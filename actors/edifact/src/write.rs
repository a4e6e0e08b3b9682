//! Writes EDIFACT interchanges. [`InterchangeWriter::add`] escapes every value, so text cannot terminate a segment or
//! element.

mod acknowledgement;
mod cusres;

use std::str::FromStr;

use edifact_rs::{Charset, ServiceStringAdvice, Writer};

pub use self::acknowledgement::{Acknowledgement, ContainerError, SyntaxFault, Verdict, aperak, contrl};
pub use self::cusres::{CodeTable, CusresProfile, Status, StatusCode, StatusReport, cusres, cusres_with_instructions};
use crate::interchange::Address;

const IN_MEMORY: &str = "tags are constants, values are within the character set, and the output is a Vec";

/// The character set of an outgoing interchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Syntax {
    /// Upper-case letters, digits and some punctuation; syntax version 2.
    Unoa,
    /// UNOA plus lower-case letters; syntax version 2.
    Unob,
    /// ISO 8859-1; syntax version 3.
    #[default]
    Unoc,
}

/// The envelope of an outgoing interchange.
#[derive(Debug, Clone)]
pub struct Outgoing {
    /// The character set.
    pub syntax: Syntax,
    /// This port's address.
    pub sender: Address,
    /// The partner's address.
    pub recipient: Address,
    /// The interchange control reference, at most 14 digits. It must never repeat for one recipient.
    pub reference: u64,
    /// Creation time, in milliseconds since the Unix epoch. All times are sent in UTC.
    pub at_ms: u64,
    /// Sets the test indicator.
    pub test: bool,
}

/// Builds an interchange in memory, segment by segment.
struct Segments<'a> {
    envelope: &'a Outgoing,
    writer: Writer<Vec<u8>>,
    messages: usize,
}

impl Syntax {
    fn charset(self) -> Charset {
        match self {
            Self::Unoa => Charset::UnoA,
            Self::Unob => Charset::UnoB,
            Self::Unoc => Charset::UnoC,
        }
    }

    /// Returns whether `text` can be sent unchanged in this character set.
    pub fn permits(self, text: &str) -> bool {
        self.fit(text) == text
    }

    /// Converts text to this character set. Control characters become spaces, and other unsupported characters become
    /// `.`.
    fn fit(self, text: &str) -> String {
        let fit = |c: char| match if self == Self::Unoa { c.to_ascii_uppercase() } else { c } {
            c if c.is_control() => ' ',
            c if self.charset().permits(c) => c,
            _ => '.',
        };
        text.chars().map(fit).collect()
    }
}

impl FromStr for Syntax {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.to_ascii_uppercase().as_str() {
            "UNOA" => Ok(Self::Unoa),
            "UNOB" => Ok(Self::Unob),
            "UNOC" => Ok(Self::Unoc),
            _ => Err(format!("{text:?} is not UNOA, UNOB or UNOC")),
        }
    }
}

/// Formats a Unix time in milliseconds as `YYYYMMDDHHMM` in UTC (format 203).
fn minute(ms: u64) -> String {
    let at = i64::try_from(ms).ok().and_then(chrono::DateTime::from_timestamp_millis);
    at.unwrap_or_default().format("%Y%m%d%H%M").to_string()
}

fn field(text: &str, characters: usize) -> String {
    text.chars().take(characters).collect()
}

impl<'a> Segments<'a> {
    fn begin(envelope: &'a Outgoing) -> Self {
        let charset = envelope.syntax.charset();
        let writer = Writer::with_una(Vec::new(), ServiceStringAdvice::default()).expect(IN_MEMORY);
        let mut segments = Self {
            envelope,
            writer: writer.with_charset(charset),
            messages: 0,
        };
        let (sender, recipient, at) = (&envelope.sender, &envelope.recipient, minute(envelope.at_ms));
        let version = if envelope.syntax == Syntax::Unoc { "3" } else { "2" };
        segments.add(
            "UNB",
            &[
                &[charset.syntax_identifier(), version],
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
                &[&at[2..8], &at[8..]],
                &[&envelope.reference.to_string()],
                &[],
                &[],
                &[],
                &[],
                &[],
                &[if envelope.test { "1" } else { "" }],
            ],
        );
        segments
    }

    /// Adds a segment, omitting trailing empty components and elements.
    fn add(&mut self, tag: &str, elements: &[&[&str]]) {
        let fitted = |components: &&[&str]| {
            let used = components
                .iter()
                .rposition(|value| !value.is_empty())
                .map_or(0, |last| last + 1);
            components[..used]
                .iter()
                .map(|value| self.envelope.syntax.fit(value))
                .collect()
        };
        let mut elements: Vec<Vec<String>> = elements.iter().map(fitted).collect();
        while elements.last().is_some_and(Vec::is_empty) {
            elements.pop();
        }
        self.writer
            .write_composites::<_, String>(tag, &elements)
            .expect(IN_MEMORY);
    }

    /// Adds an FTX segment of up to five 70-character lines, a size that every EDIFACT directory allows.
    fn add_text(&mut self, subject: &str, text: &str) {
        let characters: Vec<char> = text.chars().take(5 * 70).collect();
        let lines: Vec<String> = characters.chunks(70).map(String::from_iter).collect();
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        self.add("FTX", &[&[subject], &[], &[], &lines]);
    }

    /// Adds UNH, the segments written by `body`, and UNT. `body` receives a unique document number.
    fn message(&mut self, identifier: &[&str], body: impl FnOnce(&mut Self, &str)) {
        self.messages += 1;
        let (reference, before) = (self.messages.to_string(), self.writer.segment_count());
        self.add("UNH", &[&[&reference], identifier]);
        let number = format!("{}{:06}", self.envelope.reference, self.messages);
        body(self, &number);
        let count = self.writer.segment_count() - before + 1;
        self.add("UNT", &[&[&count.to_string()], &[&reference]]);
    }

    fn end(mut self) -> Vec<u8> {
        let (messages, reference) = (self.messages.to_string(), self.envelope.reference.to_string());
        self.add("UNZ", &[&[&messages], &[&reference]]);
        self.writer.finish().expect(IN_MEMORY)
    }
}

#[cfg(test)]
mod tests;
