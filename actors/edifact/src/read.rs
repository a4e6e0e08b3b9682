//! Reads a file: checks that the envelope is complete, and hands each message to the reader of its type.
//!
//! The readers follow qualifiers and trigger segments rather than one directory's segment table, because these have stayed the
//! same from directory 91.1 on while the tables changed.

mod cuscar;
mod equipment;
mod fields;
mod goods;
mod header;
mod lists;
mod notes;
mod parties;
mod ports;
mod references;
mod reports;
mod routing;
mod segment;
mod text;
mod unused;

use std::borrow::Cow;
use std::collections::BTreeSet;

use portcullis_documents::{file_type, unread};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{PartyDetails, PartyRole};

use self::cuscar::Cuscar;
pub use self::cuscar::structured::{StructuredError, read_structured};
use self::fields::PersonalSegments;
use self::header::Header;
use self::lists::List;
use self::notes::Notes;
use self::ports::Ports;
use self::segment::{Segment, cut, segments};
use crate::error::ReadError;
use crate::interchange::{Address, Aside, Envelope, Interchange, MessageType, ReadOptions, SkipReason, Skipped};
use crate::limits::{BYTES_MAX, Budget, ENTRY_BYTES};

/// How much of a file is enough to find its header, in bytes.
const HEAD_BYTES: usize = 4_096;

/// A partner's CONTRL or APERAK for something that we sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receipt {
    /// It reports an error or a rejection.
    pub rejected: bool,
}

enum Body {
    Cuscar(Cuscar),
    List(Box<List>),
    /// A message of another type, of which only the containers are noted.
    Other,
}

/// The interchange between UNB and UNZ that is being read.
struct Open {
    envelope: Envelope,
    messages: usize,
    groups: usize,
}

struct Reader<'a> {
    options: &'a ReadOptions,
    salt: &'a mut dyn FnMut() -> [u8; 16],
    budget: Budget,
    notes: Notes,
    open: Option<Open>,
    names: BTreeSet<String>,
    message: Option<(Header<'a>, Body)>,
    personal: PersonalSegments,
    /// Of the open interchange and the open group: the notes of its header, and the index of its first message.
    enclosing: [(Notes, usize); 2],
    /// Why the first message was refused, as long as no other is usable.
    unusable: Option<ReadError>,
    read: Interchange,
}

/// The beginning of a file as text, whatever is wrong with the rest.
fn head(bytes: &[u8]) -> Cow<'_, str> {
    let head = bytes.get(..HEAD_BYTES).unwrap_or(bytes);
    text::decode(head, &mut Notes::default()).unwrap_or_else(|_| String::from_utf8_lossy(head))
}

/// Whether a file begins as EDIFACT does, in any encoding that [`read`] takes.
pub fn is_interchange(bytes: &[u8]) -> bool {
    text::begins_interchange(&head(bytes))
}

/// The interchange header of a file, even of one that [`read`] refuses.
pub fn envelope(bytes: &[u8]) -> Option<Envelope> {
    let text = text::normalise(&head(bytes), &mut Notes::default()).ok()?;
    let first = segments(&text).next()?.ok()?;
    (first.tag() == "UNB").then(|| envelope_of(&first))
}

/// Whether a file holds nothing but tests, even one that [`read`] refuses. One real message makes it a real file.
pub fn is_test(bytes: &[u8]) -> bool {
    if !is_interchange(bytes) {
        return false;
    }
    let notes = &mut Notes::default();
    let text = text::decode(bytes, notes).unwrap_or_else(|_| String::from_utf8_lossy(bytes));
    let text = text::normalise(&text, notes).unwrap_or_default();
    // `undecided`: a message outside a test interchange awaits its BGM.
    let (mut found, mut in_test, mut undecided) = (false, false, false);
    // Each segment is parsed alone, so that a damaged one hides no later message.
    let mut released = false;
    let pieces = text.split_inclusive(|c| {
        let ends = c == '\'' && !released;
        released = c == '?' && !released;
        ends
    });
    let mut in_test_message = false;
    for piece in pieces {
        let says = |test: fn(&Segment<'_>) -> bool| {
            segments(piece)
                .next()
                .and_then(Result::ok)
                .is_some_and(|one| test(&one))
        };
        match piece.get(..3).unwrap_or_default() {
            "UNB" | "UNH" if undecided => return false,
            "UNB" => (in_test, in_test_message) = (says(|unb| envelope_of(unb).test), false),
            "UNZ" => in_test = false,
            "UNH" => (undecided, in_test_message) = (!in_test, false),
            "BGM" if undecided && says(header::marks_test) => (undecided, in_test_message) = (false, true),
            "UNT" => in_test_message = false,
            "UNG" | "UNE" => {}
            _ if in_test || in_test_message => {}
            _ => return false,
        }
        found |= in_test || in_test_message;
    }
    found && !undecided
}

/// What a complete file says if it holds nothing but acknowledgements.
pub fn receipt(bytes: &[u8]) -> Option<Receipt> {
    let notes = &mut Notes::default();
    let text = text::decode(bytes, notes).ok().filter(|_| bytes.len() <= BYTES_MAX)?;
    let text = text::normalise(&text, notes).ok()?;
    let (mut rejected, mut messages, mut open) = (false, 0_usize, 0_i64);
    for segment in segments(&text) {
        let segment = segment.ok()?;
        match segment.tag() {
            "UNH" if !matches!(segment.get(1, 0), "CONTRL" | "APERAK") => return None,
            "UNH" => (messages, open) = (messages + 1, open + 1),
            "UNB" => open += 1,
            "UNT" | "UNZ" => open -= 1,
            "UCI" | "UCF" => rejected |= segment.get(3, 0) == "4",
            "UCM" => rejected |= segment.get(2, 0) == "4",
            "BGM" => rejected |= segment.get(2, 0) == "27" || segment.get(3, 0) == "RE",
            "ERC" => rejected = true,
            _ => {}
        }
    }
    (messages > 0 && open == 0).then_some(Receipt { rejected })
}

/// Reads a file of CUSCAR, COPRAR, BAPLIE, CODECO and COARRI messages, in time and memory linear in its size.
///
/// Names and identifiers of parties may belong to persons, so each is salted; `salt` must give random bytes.
///
/// # Errors
/// [`ReadError`] names the segment, the reason and what to do. A fault of one container is no error, nor is one of a message
/// beside a usable one; see [`Message::skipped`](crate::Message::skipped) and [`Message::refusal`](crate::Message::refusal).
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
            _ => file_type::name_of(bytes)
                .filter(|name| !name.contains("EDIFACT"))
                .unwrap_or("another kind of file"),
        };
        return Err(ReadError::NotEdifact { found });
    }
    let mut notes = Notes::default();
    let mut text = text::normalise(&text::decode(bytes, &mut notes)?, &mut notes)?;
    // The last segment lacks its terminator if it is cut off, or if the sender left that out.
    let complete = end_of_last_segment(&text);
    let tail = text.split_off(complete);
    let mut reader = Reader {
        options,
        salt,
        budget: Budget::new(),
        notes,
        open: None,
        names: BTreeSet::new(),
        message: None,
        personal: PersonalSegments::default(),
        enclosing: Default::default(),
        unusable: None,
        read: Interchange {
            digest: Digest::of(bytes),
            envelope: None,
            messages: Vec::new(),
            names: Vec::new(),
            findings: Vec::new(),
        },
    };
    let mut last = 0;
    for segment in segments(&text) {
        let mut segment = segment?;
        if let Some((header, _)) = &reader.message {
            segment.personal = reader.personal.includes(&segment, header.message.message_type);
        }
        last = segment.position;
        reader.take(&segment)?;
    }
    if !tail.is_empty() {
        reader.take_unterminated(&format!("{tail}'"), last)?;
    }
    reader.finish(last)
}

/// The length of a normalised text without what follows its last terminator.
fn end_of_last_segment(text: &str) -> usize {
    let is_terminator = |at: &usize| text[..*at].bytes().rev().take_while(|byte| *byte == b'?').count() % 2 == 0;
    text.rmatch_indices('\'')
        .map(|(at, _)| at)
        .find(is_terminator)
        .map_or(0, |at| at + 1)
}

fn envelope_of(unb: &Segment<'_>) -> Envelope {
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

/// Notes a trailer whose count or reference is not what was read.
fn check_trailer(trailer: &Segment<'_>, tag: &'static str, count: usize, reference: &str, notes: &mut Notes) {
    if trailer.get(0, 0).parse() != Ok(count) {
        let detail = format!(
            "{tag} states {:?}, the true count is {count}",
            cut(trailer.get(0, 0), 10)
        );
        notes.add(FindingCode::CountDiffers, tag, detail);
    }
    if trailer.code(1, 0) != reference {
        let detail = format!(
            "{tag} has the reference {:?}, its header {reference:?}",
            trailer.code(1, 0)
        );
        notes.add(FindingCode::ValueUnreadable, tag, detail);
    }
}

/// Takes a segment of a message whose type is not read.
fn take_other(segment: &Segment<'_>, header: &mut Header<'_>, budget: &mut Budget) -> Result<(), ReadError> {
    let written = match (segment.tag(), segment.qualifier()) {
        ("EQD", _) => segment.get(1, 0),
        ("SGP", number) => number,
        ("RFF", "AAQ" | "EQ") => segment.get(0, 1),
        ("BGM", _) => {
            header.take(segment);
            ""
        }
        _ => "",
    };
    if !written.is_empty() {
        budget.containers.add(1)?;
        // The header gives the reason at the end.
        header.message.skipped.push(Skipped {
            segment: segment.position,
            written: cut(written, 35).to_owned(),
            reason: SkipReason::Invalid(String::new()),
        });
    }
    Ok(())
}

impl Reader<'_> {
    fn take(&mut self, segment: &Segment<'_>) -> Result<(), ReadError> {
        self.budget.segments.add(1)?;
        if matches!(segment.tag(), "NAD" | "CTA") {
            let fit = |name: &String| {
                unread::party_value(PartyDetails {
                    name,
                    ..PartyDetails::default()
                })
                .0
            };
            self.names
                .extend(parties::names(segment).iter().filter(|name| !name.is_empty()).map(fit));
        }
        let truncated = |missing| ReadError::Truncated {
            segment: segment.position - 1,
            missing,
        };
        match (segment.tag(), &mut self.message) {
            ("UNT", Some(_)) => self.end_message(segment)?,
            ("UNB" | "UNG" | "UNH" | "UNE" | "UNZ", Some(_)) => return Err(truncated("UNT")),
            (_, Some((header, Body::List(list)))) => list.take(segment, header, &mut self.budget, self.salt)?,
            (_, Some((header, Body::Cuscar(cuscar)))) => cuscar.take(segment, header, &mut self.budget, self.salt)?,
            (_, Some((header, Body::Other))) => take_other(segment, header, &mut self.budget)?,
            ("UNB", None) if self.open.is_some() => return Err(truncated("UNZ")),
            ("UNB", None) => self.begin_interchange(segment),
            ("UNG", None) => self.open.iter_mut().for_each(|open| open.groups += 1),
            ("UNE", None) => {}
            ("UNH", None) => self.begin_message(segment)?,
            ("UNZ", None) => {
                if let Some(open) = self.open.take() {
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

    /// The references in the header of an interchange or group concern all its messages. These are complete by its trailer, so
    /// what only that has becomes an aside.
    fn screen_envelope(&mut self, segment: &Segment<'_>) -> Result<(), ReadError> {
        let (level, opens) = match segment.tag() {
            "UNB" => (0, true),
            "UNG" => (1, true),
            "UNZ" => (0, false),
            "UNE" => (1, false),
            _ => return Ok(()),
        };
        let (known, first) =
            std::mem::replace(&mut self.enclosing[level], (Notes::default(), self.read.messages.len()));
        if opens {
            self.enclosing[level].0.collect(segment);
            return Ok(());
        }
        for (element, component, name, how) in segment.components() {
            if fields::may_identify(segment, (element, component), name, how) && !known.references.covers(name) {
                let (value, whole) = unread::party_value(PartyDetails {
                    name,
                    ..PartyDetails::default()
                });
                self.notes.extend((!whole).then(|| unread::cut_off(segment.tag())));
                for message in &mut self.read.messages[first..] {
                    self.budget.manifest_bytes.add(ENTRY_BYTES + value.len())?;
                    message.asides.push(Aside {
                        role: Some(PartyRole::Other),
                        value: value.clone(),
                    });
                }
            }
        }
        Ok(())
    }

    /// Only a final trailer that repeats its header's whole reference proves that nothing else is missing.
    fn take_unterminated(&mut self, text: &str, last: usize) -> Result<(), ReadError> {
        let expected = match (&self.open, &self.message) {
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
                segment: last,
                missing: "the end of the next segment",
            });
        };
        trailer.position = last + 1;
        self.notes.add(
            FindingCode::ValueSpelling,
            "last segment",
            "the last segment has no terminator",
        );
        self.take(&trailer)
    }

    fn begin_interchange(&mut self, unb: &Segment<'_>) {
        let envelope = envelope_of(unb);
        if envelope.reference.is_empty() {
            self.notes.add(
                FindingCode::ElementMissing,
                "UNB",
                "the interchange has no control reference",
            );
        }
        if envelope.test {
            self.notes
                .add(FindingCode::ElementUnused, "UNB", "the interchange is marked as a test");
        }
        self.read.envelope.get_or_insert_with(|| envelope.clone()).test |= envelope.test;
        self.open = Some(Open {
            envelope,
            messages: 0,
            groups: 0,
        });
    }

    fn begin_message(&mut self, unh: &Segment<'_>) -> Result<(), ReadError> {
        self.budget.messages.add(1)?;
        let envelope = match &mut self.open {
            Some(open) => {
                open.messages += 1;
                Some(&open.envelope)
            }
            None => {
                self.notes.add(
                    FindingCode::ElementMissing,
                    "envelope",
                    "a message has no envelope (UNB and UNZ)",
                );
                None
            }
        };
        let mut header = Header::new(unh, envelope, Ports(&self.options.ports));
        header.notes.collect(unh);
        for (notes, _) in &self.enclosing {
            header.notes.share_references(&notes.references, &mut self.budget)?;
        }
        let body = match header.message.message_type {
            MessageType::Cuscar => Body::Cuscar(Cuscar::default()),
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
        header.notes.collect(unt);
        match body {
            Body::Other => {
                let mut seen = BTreeSet::new();
                header.message.skipped.retain(|one| seen.insert(one.written.clone()));
            }
            Body::Cuscar(cuscar) => cuscar.finish(&mut header, self.read.digest, &mut self.budget)?,
            Body::List(list) => list.finish(&mut header, self.read.digest, &mut self.budget)?,
        }
        for party in header.message.items.iter().flat_map(|item| item.action.parties()) {
            let name = PartyDetails::of(parties::value_of(party)).name;
            if !self.names.contains(name) {
                self.names.insert(name.to_owned());
            }
        }
        if self.read.messages.is_empty() || header.refusal.is_none() {
            self.unusable.clone_from(&header.refusal);
        }
        let message = header.finish();
        let asides = message
            .items
            .iter()
            .flat_map(|item| &item.asides)
            .chain(&message.asides);
        let of_parties = asides.filter(|aside| aside.role.is_some());
        self.names
            .extend(of_parties.map(|aside| PartyDetails::of(&aside.value).name.to_owned()));
        self.read.messages.push(message);
        Ok(())
    }

    fn finish(mut self, last: usize) -> Result<Interchange, ReadError> {
        let missing = match (&self.message, &self.open) {
            (Some(_), _) => "UNT",
            (None, Some(_)) => "UNZ",
            (None, None) if last == 0 => "UNB",
            (None, None) if self.read.messages.is_empty() => return Err(ReadError::Empty),
            (None, None) => {
                self.read.findings = self.notes.finish();
                self.read.names = self.names.into_iter().collect();
                return self.unusable.map_or(Ok(self.read), Err);
            }
        };
        Err(ReadError::Truncated { segment: last, missing })
    }
}

#[cfg(test)]
mod tests;
