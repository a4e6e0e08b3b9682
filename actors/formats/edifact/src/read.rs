//! Parses a file: checks that the envelope is complete and dispatches each message to the parser for its type.
//!
//! The parsers rely on qualifiers and on trigger segments (those that start a group), which have been stable since
//! directory 91.1. A directory is a release of the EDIFACT standard. The parsers do not use the segment tables, which
//! differ between directories.
//!
//! Envelopes nest: an interchange (UNB to UNZ) holds optional groups (UNG to UNE) of messages (UNH to UNT).

mod cuscar;
mod equipment;
mod fields;
pub(crate) mod format;
mod goods;
mod header;
mod lists;
mod long_text;
mod notes;
mod parties;
mod ports;
pub(crate) mod quote;
mod references;
mod reports;
mod routing;
mod segment;
mod text;
mod unused;

use std::borrow::Cow;
use std::collections::BTreeSet;

use portcullis_documents::{file_type, unread};
use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{PARTIES_MAX, PartyDetails, PartyRole};

use self::cuscar::Cuscar;
pub use self::cuscar::structured::{StructuredError, read_structured};
use self::fields::PersonalDataTracker;
use self::header::Header;
use self::lists::EquipmentList;
use self::notes::Notes;
use self::ports::LocalPorts;
use self::segment::{Segment, segments, truncate_chars};
use crate::error::ReadError;
use crate::interchange::{
    Address, Envelope, Interchange, MessageType, ReadOptions, ScreeningText, SkipReason, SkippedEquipment,
};
use crate::limits::{BYTES_MAX, Budget, ENTRY_OVERHEAD_BYTES};

/// Number of leading bytes searched for the interchange header.
const HEAD_BYTES: usize = 4_096;

/// A partner's acknowledgement (a CONTRL or APERAK message) of something that we sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receipt {
    /// Whether the partner reports an error or a rejection.
    pub rejected: bool,
}

enum Body {
    Cuscar(Box<Cuscar>),
    List(Box<EquipmentList>),
    /// An unsupported message type. Only its container numbers are recorded.
    Other,
}

/// The interchange (UNB to UNZ) currently being parsed.
struct OpenInterchange {
    envelope: Envelope,
    messages: usize,
    groups: usize,
}

struct Reader<'a> {
    options: &'a ReadOptions,
    salt: &'a mut dyn FnMut() -> [u8; 16],
    budget: Budget,
    notes: Notes,
    open_interchange: Option<OpenInterchange>,
    names: BTreeSet<String>,
    message: Option<(Header<'a>, Body)>,
    personal_segments: PersonalDataTracker,
    /// Index 0 is for the open interchange, and index 1 for the open group. Each pair has the notes collected from that
    /// envelope's header, and the index of the first message inside it.
    enclosing_headers: [(Notes, usize); 2],
    /// The first message's error. Cleared once any message is usable.
    first_error: Option<ReadError>,
    output: Interchange,
}

/// Decodes the start of a file, regardless of errors in the rest.
fn decode_head(bytes: &[u8]) -> Cow<'_, str> {
    let head = bytes.get(..HEAD_BYTES).unwrap_or(bytes);
    text::decode(head, &mut Notes::default()).unwrap_or_else(|_| String::from_utf8_lossy(head))
}

/// Returns whether a file starts with an EDIFACT header, in any encoding that [`read`] supports.
pub fn is_interchange(bytes: &[u8]) -> bool {
    text::begins_interchange(&decode_head(bytes))
}

/// Returns a file's interchange header, even if [`read`] rejects the file.
pub fn read_envelope(bytes: &[u8]) -> Option<Envelope> {
    let text = text::normalise(&decode_head(bytes), &mut Notes::default()).ok()?;
    let first = segments(&text).next()?.ok()?;
    (first.tag() == "UNB").then(|| parse_unb(&first))
}

/// Returns whether a file contains only test messages, even if [`read`] rejects it. A single production message makes
/// this false.
pub fn is_test(bytes: &[u8]) -> bool {
    if !is_interchange(bytes) {
        return false;
    }
    let notes = &mut Notes::default();
    let text = text::decode(bytes, notes).unwrap_or_else(|_| String::from_utf8_lossy(bytes));
    let text = text::normalise(&text, notes).unwrap_or_default();
    // Outside a test interchange, only the BGM segment shows whether a message is a test.
    let (mut found_test, mut in_test_interchange, mut awaiting_bgm) = (false, false, false);
    // Parse each segment separately, so that a damaged segment cannot hide later messages.
    let mut escaped = false;
    let pieces = text.split_inclusive(|c| {
        let is_terminator = c == '\'' && !escaped;
        escaped = c == '?' && !escaped;
        is_terminator
    });
    let mut in_test_message = false;
    for piece in pieces {
        let satisfies = |predicate: fn(&Segment<'_>) -> bool| {
            segments(piece)
                .next()
                .and_then(Result::ok)
                .is_some_and(|segment| predicate(&segment))
        };
        match piece.get(..3).unwrap_or_default() {
            "UNB" | "UNH" if awaiting_bgm => return false,
            "UNB" => (in_test_interchange, in_test_message) = (satisfies(|unb| parse_unb(unb).test), false),
            "UNZ" => in_test_interchange = false,
            "UNH" => (awaiting_bgm, in_test_message) = (!in_test_interchange, false),
            "BGM" if awaiting_bgm && satisfies(header::marks_test) => (awaiting_bgm, in_test_message) = (false, true),
            "UNT" => in_test_message = false,
            "UNG" | "UNE" => {}
            _ if in_test_interchange || in_test_message => {}
            _ => return false,
        }
        found_test |= in_test_interchange || in_test_message;
    }
    found_test && !awaiting_bgm
}

/// Parses a file of acknowledgements. Returns `None` if it is incomplete or contains any other message type.
pub fn read_receipt(bytes: &[u8]) -> Option<Receipt> {
    read_rejections(bytes).map(|rejections| Receipt {
        rejected: !rejections.is_empty(),
    })
}

/// Like [`read_receipt`], but returns what each rejecting message refers to: interchange references, document numbers
/// and container numbers. A message that a CONTRL rejects is given by the document number with which we wrote it.
pub fn read_rejections(bytes: &[u8]) -> Option<Vec<Vec<String>>> {
    let notes = &mut Notes::default();
    let text = text::decode(bytes, notes).ok().filter(|_| bytes.len() <= BYTES_MAX)?;
    let text = text::normalise(&text, notes).ok()?;
    let (mut rejected, mut messages, mut depth) = (false, 0_usize, 0_i64);
    let (mut rejections, mut references) = (Vec::new(), Vec::<String>::new());
    for segment in segments(&text) {
        let segment = segment.ok()?;
        match segment.tag() {
            "UNH" if !matches!(segment.get(1, 0), "CONTRL" | "APERAK") => return None,
            "UNH" => (messages, depth) = (messages + 1, depth + 1),
            "UNB" => depth += 1,
            "UNT" | "UNZ" => depth -= 1,
            "UCI" | "UCF" => {
                references.push(segment.get(0, 0).to_owned());
                // The whole interchange is lost, whichever of its messages was at fault.
                rejections.extend((segment.get(3, 0) == "4").then(|| vec![segment.get(0, 0).to_owned()]));
            }
            "UCM" if segment.get(2, 0) == "4" => {
                rejected = true;
                let interchange = references.first().map_or("", String::as_str);
                references.push(format!("{interchange:.14}{:0>6}", segment.get(0, 0)));
            }
            "RFF" => references.push(segment.get(0, 1).to_owned()),
            "DOC" | "EQD" => references.push(segment.get(1, 0).to_owned()),
            "BGM" => rejected |= segment.get(2, 0) == "27" || segment.get(3, 0) == "RE",
            "ERC" => rejected = true,
            _ => {}
        }
        if segment.tag() == "UNT" {
            rejections.extend(std::mem::take(&mut rejected).then_some(std::mem::take(&mut references)));
        }
    }
    rejections.extend(rejected.then_some(references));
    (messages > 0 && depth == 0).then_some(rejections)
}

/// Reads a file of CUSCAR, COPRAR, BAPLIE, CODECO and COARRI messages, in time and memory linear in its size.
///
/// Party names and identifiers may be personal data, so each is salted; `salt` must return random bytes.
///
/// # Errors
/// Fails if the whole file is unusable. The [`ReadError`] gives the segment, the reason and a remedy. Invalid
/// containers are reported in [`Message::skipped`](crate::Message::skipped) instead. Invalid messages are reported in
/// [`Message::refusal`](crate::Message::refusal), provided that at least one message is usable.
pub fn read(bytes: &[u8], options: &ReadOptions, mut salt: impl FnMut() -> [u8; 16]) -> Result<Interchange, ReadError> {
    read_salted(bytes, options, &mut salt)
}

fn read_salted(
    bytes: &[u8],
    options: &ReadOptions,
    salt: &mut dyn FnMut() -> [u8; 16],
) -> Result<Interchange, ReadError> {
    if let Some(reason) = crate::rejected::reason(bytes) {
        return Err(ReadError::Rejected(reason));
    }
    if bytes.len() > BYTES_MAX {
        return Err(ReadError::Limit {
            what: "bytes",
            limit: BYTES_MAX,
        });
    }
    if !is_interchange(bytes) {
        let found = match bytes {
            [] => "an empty file",
            [0xe4, 0xd5, 0xc1 | 0xc2 | 0xc8, ..] => return Err(ReadError::Encoding("they are EBCDIC".to_owned())),
            _ => file_type::detect(bytes)
                .filter(|name| !name.contains("EDIFACT"))
                .unwrap_or("another kind of file"),
        };
        return Err(ReadError::NotEdifact { found });
    }
    let mut notes = Notes::default();
    let mut text = text::normalise(&text::decode(bytes, &mut notes)?, &mut notes)?;
    // The final terminator is missing if the file is truncated or the sender omitted it.
    let terminated_len = end_of_last_segment(&text);
    let tail = text.split_off(terminated_len);
    let mut reader = Reader {
        options,
        salt,
        budget: Budget::new(),
        notes,
        open_interchange: None,
        names: BTreeSet::new(),
        message: None,
        personal_segments: PersonalDataTracker::default(),
        enclosing_headers: Default::default(),
        first_error: None,
        output: Interchange {
            digest: Digest::of(bytes),
            envelope: None,
            messages: Vec::new(),
            names: Vec::new(),
            findings: Vec::new(),
        },
    };
    let mut last_position = 0;
    for segment in segments(&text) {
        let mut segment = segment?;
        if let Some((header, _)) = &reader.message {
            segment.is_personal = reader
                .personal_segments
                .next_is_personal(&segment, header.message.message_type);
        }
        last_position = segment.position;
        reader.process_segment(&segment)?;
    }
    if !tail.is_empty() {
        reader.process_unterminated(&format!("{tail}'"), last_position)?;
    }
    reader.finish(last_position)
}

/// Returns the offset just past the last unescaped segment terminator in normalised text.
fn end_of_last_segment(text: &str) -> usize {
    let is_terminator = |at: &usize| text[..*at].bytes().rev().take_while(|byte| *byte == b'?').count() % 2 == 0;
    text.rmatch_indices('\'')
        .map(|(at, _)| at)
        .find(is_terminator)
        .map_or(0, |at| at + 1)
}

fn parse_unb(unb: &Segment<'_>) -> Envelope {
    let address = |element| Address {
        id: unb.code(element, 0).to_owned(),
        qualifier: unb.code(element, 1).to_owned(),
        routing: unb.code(element, 2).to_owned(),
    };
    Envelope {
        sender: address(1),
        recipient: address(2),
        reference: unb.code(4, 0).to_owned(),
        acknowledgement_requested: unb.get(8, 0) == "1",
        test: unb.get(10, 0) == "1",
    }
}

/// Adds a finding if a trailer's count or reference does not match the parsed content.
fn check_trailer(trailer: &Segment<'_>, tag: &'static str, count: usize, reference: &str, notes: &mut Notes) {
    if trailer.get(0, 0).parse() != Ok(count) {
        let detail = detail!(
            "edifact-trailer-count-differs",
            tag,
            input = format!("{:?}", truncate_chars(trailer.get(0, 0), 10)),
            count
        );
        notes.add_finding(FindingCode::CountDiffers, tag, detail);
    }
    if trailer.code(1, 0) != reference {
        let detail = detail!(
            "edifact-trailer-reference-differs",
            tag,
            trailer_reference = format!("{:?}", trailer.code(1, 0)),
            header_reference = format!("{reference:?}")
        );
        notes.add_finding(FindingCode::ValueUnreadable, tag, detail);
    }
}

/// Processes a segment of an unsupported message, recording its containers as skipped.
fn process_unsupported(segment: &Segment<'_>, header: &mut Header<'_>, budget: &mut Budget) -> Result<(), ReadError> {
    let raw_number = match (segment.tag(), segment.qualifier()) {
        ("EQD", _) => segment.get(1, 0),
        ("SGP", number) => number,
        ("RFF", "AAQ" | "EQ") => segment.get(0, 1),
        ("BGM", _) => {
            header.process_segment(segment);
            ""
        }
        _ => "",
    };
    if !raw_number.is_empty() {
        budget.containers.add(1)?;
        // `Header::finish` fills in the reason.
        header.message.skipped.push(SkippedEquipment {
            segment: segment.position,
            written: truncate_chars(raw_number, 35).to_owned(),
            reason: SkipReason::Invalid(String::new()),
        });
    }
    Ok(())
}

impl Reader<'_> {
    fn process_segment(&mut self, segment: &Segment<'_>) -> Result<(), ReadError> {
        self.budget.segments.add(1)?;
        if matches!(segment.tag(), "NAD" | "CTA") {
            let truncate_name = |name: &String| {
                unread::encode_party(PartyDetails {
                    name,
                    ..PartyDetails::default()
                })
                .0
            };
            self.names.extend(
                parties::names(segment)
                    .iter()
                    .filter(|name| !name.is_empty())
                    .map(truncate_name),
            );
        }
        let truncated = |missing| ReadError::Truncated {
            segment: segment.position - 1,
            missing,
        };
        match (segment.tag(), &mut self.message) {
            ("UNT", Some(_)) => self.end_message(segment)?,
            ("UNB" | "UNG" | "UNH" | "UNE" | "UNZ", Some(_)) => return Err(truncated("UNT")),
            (_, Some((header, Body::List(list)))) => {
                list.process_segment(segment, header, &mut self.budget, self.salt)?
            }
            (_, Some((header, Body::Cuscar(cuscar)))) => {
                cuscar.process_segment(segment, header, &mut self.budget, self.salt)?
            }
            (_, Some((header, Body::Other))) => process_unsupported(segment, header, &mut self.budget)?,
            ("UNB", None) if self.open_interchange.is_some() => return Err(truncated("UNZ")),
            ("UNB", None) => self.begin_interchange(segment),
            ("UNG", None) => self.open_interchange.iter_mut().for_each(|open| open.groups += 1),
            ("UNE", None) => {}
            ("UNH", None) => self.begin_message(segment)?,
            ("UNZ", None) => {
                if let Some(open) = self.open_interchange.take() {
                    let count = if open.groups > 0 { open.groups } else { open.messages };
                    check_trailer(segment, "UNZ", count, &open.envelope.reference, &mut self.notes);
                }
            }
            (tag, None) => {
                return Err(ReadError::Syntax {
                    segment: segment.position,
                    why: format!("{tag} stands outside a message (UNH to UNT)"),
                });
            }
        }
        self.screen_envelope(segment)
    }

    /// Collects references from interchange and group envelopes. Header references apply to all enclosed messages.
    /// Those messages are already built when the trailer arrives, so references found only in the trailer go into each
    /// message's `asides`, the texts that are only checked against watch lists.
    fn screen_envelope(&mut self, segment: &Segment<'_>) -> Result<(), ReadError> {
        let (level, is_header) = match segment.tag() {
            "UNB" => (0, true),
            "UNG" => (1, true),
            "UNZ" => (0, false),
            "UNE" => (1, false),
            _ => return Ok(()),
        };
        let (header_notes, first_message) = std::mem::replace(
            &mut self.enclosing_headers[level],
            (Notes::default(), self.output.messages.len()),
        );
        if is_header {
            self.enclosing_headers[level].0.collect_identifiers(segment);
            return Ok(());
        }
        for (element, component, name, usage) in segment.components() {
            if fields::may_be_identifier(segment, (element, component), name, usage)
                && !header_notes.references.covers(name)
            {
                let (value, is_complete) = unread::encode_party(PartyDetails {
                    name,
                    ..PartyDetails::default()
                });
                self.notes
                    .extend((!is_complete).then(|| unread::truncation_finding(segment.tag())));
                for message in &mut self.output.messages[first_message..] {
                    self.budget.manifest_bytes.add(ENTRY_OVERHEAD_BYTES + value.len())?;
                    message.asides.push(ScreeningText {
                        role: Some(PartyRole::Other),
                        value: value.clone(),
                    });
                }
            }
        }
        Ok(())
    }

    /// Accepts an unterminated last segment only if it is the final trailer and repeats the header's full reference,
    /// which proves that the file is complete.
    fn process_unterminated(&mut self, text: &str, last_position: usize) -> Result<(), ReadError> {
        let expected = match (&self.open_interchange, &self.message) {
            (Some(open), None) => Some(("UNZ", &open.envelope.reference)),
            (None, Some((header, _))) => Some(("UNT", &header.message.reference)),
            _ => None,
        };
        let is_expected = |trailer: &Segment<'_>| {
            expected.is_some_and(|(tag, reference)| {
                trailer.tag() == tag && !reference.is_empty() && trailer.code(1, 0) == reference
            })
        };
        let Some(mut trailer) = segments(text).next().and_then(Result::ok).filter(is_expected) else {
            return Err(ReadError::Truncated {
                segment: last_position,
                missing: "the end of the next segment",
            });
        };
        trailer.position = last_position + 1;
        self.notes.add_finding(
            FindingCode::ValueSpelling,
            "last segment",
            detail!("edifact-terminator-missing"),
        );
        self.process_segment(&trailer)
    }

    fn begin_interchange(&mut self, unb: &Segment<'_>) {
        let envelope = parse_unb(unb);
        if envelope.reference.is_empty() {
            self.notes.add_finding(
                FindingCode::ElementMissing,
                "UNB",
                detail!("edifact-control-reference-missing"),
            );
        }
        if envelope.test {
            self.notes
                .add_finding(FindingCode::ElementUnused, "UNB", detail!("edifact-test-interchange"));
        }
        self.output.envelope.get_or_insert_with(|| envelope.clone()).test |= envelope.test;
        self.open_interchange = Some(OpenInterchange {
            envelope,
            messages: 0,
            groups: 0,
        });
    }

    fn begin_message(&mut self, unh: &Segment<'_>) -> Result<(), ReadError> {
        self.budget.messages.add(1)?;
        let envelope = match &mut self.open_interchange {
            Some(open) => {
                open.messages += 1;
                Some(&open.envelope)
            }
            None => {
                self.notes.add_finding(
                    FindingCode::ElementMissing,
                    "envelope",
                    detail!("edifact-envelope-missing"),
                );
                None
            }
        };
        let mut header = Header::new(unh, envelope, LocalPorts(&self.options.ports));
        header.notes.collect_identifiers(unh);
        for (notes, _) in &self.enclosing_headers {
            header.notes.merge_references(&notes.references, &mut self.budget)?;
        }
        let body = match header.message.message_type {
            MessageType::Cuscar => Body::Cuscar(Box::default()),
            MessageType::Other => Body::Other,
            _ => Body::List(Box::default()),
        };
        self.message = Some((header, body));
        Ok(())
    }

    fn end_message(&mut self, unt: &Segment<'_>) -> Result<(), ReadError> {
        let Some((mut header, body)) = self.message.take() else {
            return Ok(());
        };
        let count = unt.position - header.message.segment + 1;
        check_trailer(unt, "UNT", count, &header.message.reference, &mut header.notes);
        header.notes.collect_identifiers(unt);
        match body {
            Body::Other => {
                let mut seen = BTreeSet::new();
                header
                    .message
                    .skipped
                    .retain(|skipped| seen.insert(skipped.written.clone()));
            }
            Body::Cuscar(cuscar) => cuscar.finish(&mut header, self.output.digest, &mut self.budget)?,
            Body::List(list) => list.finish(&mut header, self.output.digest, &mut self.budget)?,
        }
        for party in header.message.items.iter().flat_map(|item| item.action.parties()) {
            let name = PartyDetails::parse(parties::identity_text(party)).name;
            if !self.names.contains(name) {
                self.names.insert(name.to_owned());
            }
        }
        if self.output.messages.is_empty() || header.refusal.is_none() {
            self.first_error.clone_from(&header.refusal);
        }
        let message = header.finish();
        let extra_texts = message.asides.len().saturating_sub(PARTIES_MAX) * message.items.len();
        self.budget
            .manifest_bytes
            .add(extra_texts * size_of::<ScreeningText>())?;
        let screening_texts = message
            .items
            .iter()
            .flat_map(|item| &item.asides)
            .chain(&message.asides);
        let party_texts = screening_texts.filter(|entry| entry.role.is_some());
        self.names
            .extend(party_texts.map(|entry| PartyDetails::parse(&entry.value).name.to_owned()));
        self.output.messages.push(message);
        Ok(())
    }

    fn finish(mut self, last_position: usize) -> Result<Interchange, ReadError> {
        let missing = match (&self.message, &self.open_interchange) {
            (Some(_), _) => "UNT",
            (None, Some(_)) => "UNZ",
            (None, None) if last_position == 0 => "UNB",
            (None, None) if self.output.messages.is_empty() => return Err(ReadError::Empty),
            (None, None) => {
                self.output.findings = self.notes.finish();
                self.output.names = self.names.into_iter().collect();
                return self.first_error.map_or(Ok(self.output), Err);
            }
        };
        Err(ReadError::Truncated {
            segment: last_position,
            missing,
        })
    }
}

#[cfg(test)]
mod tests;
