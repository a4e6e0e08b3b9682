//! The head of a message: what it is, and which document it acts on.

use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::manifest::Document;
use portcullis_domain::routing::{NAME_MAX, VesselCall};

use super::notes::Notes;
use super::ports::{Arrival, Itinerary, Ports};
use super::routing::{Bills, Route, take_bill};
use super::segment::{Segment, cut};
use crate::error::ReadError;
use crate::interchange::{DateTime, Envelope, Function, Message, MessageType};

/// A message that is being read.
pub(super) struct Header<'a> {
    pub(super) message: Message,
    /// The position of BGM and its document name code.
    pub(super) document_name: Option<(usize, String)>,
    /// The ports of the whole message.
    pub(super) route: Route,
    pub(super) itinerary: Itinerary,
    pub(super) ports: Ports<'a>,
    pub(super) bills: Bills,
    /// The vessel and voyage of the main transport.
    vessel: Option<VesselCall>,
    arrival: Arrival,
    /// The places in the header of a COARRI, with their qualifiers.
    pub(super) places: Vec<(String, String)>,
    /// The code of FTX+OSI, by which early COARRI guides tell discharge (`D`) from loading (`L`).
    pub(super) service: String,
    pub(super) notes: Notes,
}

impl<'a> Header<'a> {
    pub(super) fn new(unh: &Segment<'_>, envelope: Option<&Envelope>, ports: Ports<'a>) -> Result<Self, ReadError> {
        let name = cut(unh.get(1, 0), 6).to_ascii_uppercase();
        let types = [
            MessageType::Cuscar,
            MessageType::Coprar,
            MessageType::Baplie,
            MessageType::Codeco,
            MessageType::Coarri,
        ];
        let Some(message_type) = types.into_iter().find(|known| known.as_str() == name) else {
            return Err(ReadError::Unsupported {
                segment: unh.position,
                message_type: if name.is_empty() { "(none)".to_owned() } else { name },
            });
        };
        let directory = format!("{}{}", cut(unh.get(1, 1), 3), cut(unh.get(1, 2), 3));
        let directory = directory.replace(|c: char| !c.is_ascii_alphanumeric(), "");
        let message = Message {
            segment: unh.position,
            reference: unh.code(0, 0).to_owned(),
            message_type,
            format: format!("edifact/{name}/{directory}").to_ascii_lowercase(),
            sender: envelope.map(|one| one.sender.id.clone()).unwrap_or_default(),
            recipient: envelope.map(|one| one.recipient.id.clone()).unwrap_or_default(),
            document_number: unh.code(0, 0).to_owned(),
            previous_number: None,
            function: Function::Original,
            issued: None,
            voyage: None,
            items: Vec::new(),
            skipped: Vec::new(),
            findings: Vec::new(),
            asides: Vec::new(),
            refusal: None,
        };
        Ok(Self {
            message,
            document_name: None,
            route: Route::default(),
            itinerary: Itinerary::default(),
            ports,
            bills: Bills::default(),
            vessel: None,
            arrival: Arrival::default(),
            places: Vec::new(),
            service: String::new(),
            notes: Notes::default(),
        })
    }

    /// Takes a segment that precedes the first container or consignment.
    pub(super) fn take(&mut self, segment: &Segment<'_>) {
        let message_type = self.message.message_type;
        self.arrival.take(segment, message_type, self.ports, &mut self.notes);
        take_bill(segment, &mut self.bills);
        match (segment.tag(), segment.qualifier()) {
            ("BGM", _) if self.document_name.is_some() => segment.leave_unused(),
            ("BGM", name) => {
                self.document_name = Some((segment.position, cut(name, 3).to_owned()));
                if !segment.get(1, 0).is_empty() {
                    segment.text(1, 0, 70).clone_into(&mut self.message.document_number);
                }
                self.message.function = match self.function(segment.get(2, 0)) {
                    // A partial stowage plan says nothing about the containers that it leaves out.
                    Function::Replace if name == "659" => Function::Change,
                    function => function,
                };
            }
            ("DTM", "137") => segment.keep(&mut self.message.issued, segment.date_time(&mut self.notes)),
            ("RFF", "ACW") if self.message.function != Function::Original && !segment.get(0, 1).is_empty() => {
                segment.keep(
                    &mut self.message.previous_number,
                    Some(segment.text(0, 1, 70).to_owned()),
                );
            }
            ("TDT", "20") => {
                // BAPLIE 1.5 has the vessel in the fourth element.
                let is_early = self.message.format.ends_with("/1911");
                let (vessel, voyage) = (segment.code(if is_early { 3 } else { 7 }, 0), segment.code(1, 0));
                if !vessel.is_empty() && !voyage.is_empty() {
                    self.message.voyage = Some(format!("{vessel}/{voyage}"));
                }
                let text = |element, component| segment.text(element, component, 70);
                let fit = |text: &str| {
                    if text.len() > NAME_MAX {
                        cut(text, NAME_MAX / 4).into()
                    } else {
                        text.into()
                    }
                };
                let name = Some(text(7, 3))
                    .filter(|name| !name.is_empty())
                    .unwrap_or_else(|| text(3, 3));
                let call = VesselCall {
                    vessel_id: fit(text(if is_early { 3 } else { 7 }, 0)),
                    vessel_name: fit(name),
                    voyage: fit(text(1, 0)),
                    ..VesselCall::default()
                };
                segment.keep(
                    &mut self.vessel,
                    Some(call).filter(|call| *call != VesselCall::default()),
                );
            }
            ("RFF", "VON") => {
                if let Some(call) = self.vessel.as_mut().filter(|call| call.voyage.is_empty()) {
                    call.voyage = segment.text(0, 1, NAME_MAX / 4).into();
                }
            }
            ("LOC", qualifier) => {
                self.route.take(segment, self.ports);
                self.itinerary.take(segment, self.ports);
                if message_type == MessageType::Coarri {
                    self.places.push((cut(qualifier, 3).to_owned(), segment.place()));
                }
            }
            ("FTX", "OSI") => cut(segment.get(2, 0), 3).clone_into(&mut self.service),
            _ => {}
        }
    }

    /// Whether its containers come with the vessel. Those of a loading order must be screened before it arrives.
    fn announces_arrival(&self) -> bool {
        match self.message.message_type {
            MessageType::Cuscar | MessageType::Baplie => true,
            MessageType::Coprar => matches!(&self.document_name, Some((_, code)) if code == "43" || code == "118"),
            MessageType::Codeco | MessageType::Coarri | MessageType::Other => false,
        }
    }

    /// When the vessel arrives at this port, if the message's containers come with it.
    pub(super) fn arrival(&self) -> Option<DateTime> {
        self.arrival.time().filter(|_| self.announces_arrival())
    }

    /// Whether the document name code (list 1001) says that the vessel takes the containers away or brings them.
    pub(super) fn is_outbound(&self) -> Option<bool> {
        match (self.message.message_type, self.document_name.as_ref()?.1.as_str()) {
            (MessageType::Coprar, "45" | "121") | (MessageType::Cuscar, "833") => Some(true),
            (MessageType::Coprar, "43" | "118") | (MessageType::Cuscar, "933") => Some(false),
            _ => None,
        }
    }

    /// The call of the main transport at this port. A time without an offset is read as UTC.
    pub(super) fn call(&self, leaves: bool) -> Option<VesselCall> {
        let (arrival, departure) = self.arrival.stay(self.message.message_type, leaves);
        let utc = |at: DateTime| Timestamp(at.utc_ms().unwrap_or(at.local_ms));
        Some(VesselCall {
            arrives_at: arrival.map(utc),
            departs_at: departure.map(utc),
            ..self.vessel.clone()?
        })
    }

    /// By code list 1225.
    fn function(&mut self, code: &str) -> Function {
        match code.trim_start_matches('0') {
            // Original, duplicate, final transmission, copy, retransmission.
            "" | "9" | "7" | "22" | "31" | "35" => Function::Original,
            "5" | "18" => Function::Replace,
            // Also the change or replacement of one section.
            "4" | "20" | "21" | "33" | "36" => Function::Change,
            "2" => Function::Add,
            "3" => Function::Delete,
            "1" | "17" => Function::Cancel,
            _ => {
                let detail = format!(
                    "message function {:?} is unknown; the message was read as an original",
                    cut(code, 3)
                );
                self.notes.add(FindingCode::ValueUnreadable, "BGM", detail);
                Function::Original
            }
        }
    }

    /// Compares a control total with what the message has.
    pub(super) fn check_count(&mut self, what: &str, stated: Option<usize>, count: usize) {
        if let Some(stated) = stated.filter(|stated| *stated != count) {
            let detail = format!("CNT states {stated} {what}, the message has {count}");
            self.notes.add(FindingCode::CountDiffers, "CNT", detail);
        }
    }

    /// Whether its containers are retracted.
    pub(super) fn retracts(&self) -> bool {
        matches!(self.message.function, Function::Delete | Function::Cancel)
    }

    pub(super) fn document(&self, digest: Digest) -> Document {
        let subject = self.message.subject();
        Document {
            digest,
            format: self.message.format.as_str().into(),
            reference: (!subject.is_empty()).then(|| subject.into()),
        }
    }

    pub(super) fn finish(mut self) -> Message {
        if self.document_name.is_none() {
            self.notes.add(
                FindingCode::ElementMissing,
                "BGM",
                "the message was read as an original",
            );
        }
        let message = &self.message;
        if message.items.is_empty() && message.skipped.is_empty() && message.function != Function::Cancel {
            self.notes
                .add(FindingCode::EquipmentMissing, "EQD", "the message names no container");
        }
        self.message.asides = self.notes.take_asides();
        self.message.findings = self.notes.finish();
        self.message
    }
}

/// Whether BGM has the message function of a test.
pub(super) fn marks_test(bgm: &Segment<'_>) -> bool {
    bgm.get(2, 0).trim_start_matches('0') == "53"
}
