//! Parses a message header: the message type, its function and the document that it acts on.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::document::MANIFEST_FORMAT_PREFIX;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::manifest::Document;
use portcullis_domain::routing::{NAME_MAX, VesselCall};

use super::notes::Notes;
use super::ports::{Itinerary, LocalPorts, VesselTimes};
use super::reports::MoveLocations;
use super::routing::{Bills, Route, collect_bills};
use super::segment::{Segment, truncate_chars};
use crate::error::ReadError;
use crate::interchange::{
    DateTime, Envelope, FORWARDING_TYPES, Message, MessageFunction, MessageType, SkipReason, SkippedEquipment,
};

/// The message being built, and the state parsed from its header.
pub(super) struct Header<'a> {
    pub(super) message: Message,
    /// The position of the BGM (beginning of message) segment, and its document name code, which gives the kind of
    /// document.
    pub(super) document_name: Option<(usize, String)>,
    /// The ports of the whole message.
    pub(super) route: Route,
    pub(super) itinerary: Itinerary,
    pub(super) ports: LocalPorts<'a>,
    pub(super) bills: Bills,
    /// The vessel and voyage of the main transport.
    vessel: Option<VesselCall>,
    vessel_times: VesselTimes,
    /// The vessel and voyage of another transport stage, used if there is no main transport.
    fallback_vessel: Option<VesselCall>,
    pub(super) move_locations: MoveLocations,
    /// The default time for all moves in the message.
    pub(super) moved_at: Option<DateTime>,
    is_test: bool,
    /// The first error that makes the message unusable.
    pub(super) refusal: Option<ReadError>,
    /// The FTX+OSI code, which distinguishes discharge (`D`) from loading (`L`) in early COARRI guides.
    pub(super) service_code: String,
    pub(super) notes: Notes,
}

impl<'a> Header<'a> {
    pub(super) fn new(unh: &Segment<'_>, envelope: Option<&Envelope>, ports: LocalPorts<'a>) -> Self {
        let name = truncate_chars(unh.get(1, 0), 6).to_ascii_uppercase();
        let types = [
            MessageType::Cuscar,
            MessageType::Coprar,
            MessageType::Baplie,
            MessageType::Codeco,
            MessageType::Coarri,
        ];
        let (format_prefix, known) = match FORWARDING_TYPES.contains(&name.as_str()) {
            true => (MANIFEST_FORMAT_PREFIX, Some(MessageType::Cuscar)),
            false => ("edifact/", types.into_iter().find(|known| known.as_str() == name)),
        };
        let message_type = known.unwrap_or(MessageType::Other);
        let refusal = known.is_none().then(|| ReadError::Unsupported {
            segment: unh.position,
            message_type: if name.is_empty() {
                "(none)".to_owned()
            } else {
                name.clone()
            },
        });
        let directory = format!(
            "{}{}",
            truncate_chars(unh.get(1, 1), 3),
            truncate_chars(unh.get(1, 2), 3)
        );
        let directory = directory.replace(|c: char| !c.is_ascii_alphanumeric(), "");
        let message = Message {
            segment: unh.position,
            reference: unh.code(0, 0).to_owned(),
            message_type,
            format: format!("{format_prefix}{name}/{directory}").to_ascii_lowercase(),
            sender: envelope.map(|unb| unb.sender.id.clone()).unwrap_or_default(),
            recipient: envelope.map(|unb| unb.recipient.id.clone()).unwrap_or_default(),
            document_number: unh.code(0, 0).to_owned(),
            previous_number: None,
            function: MessageFunction::Original,
            issued: None,
            voyage: None,
            items: Vec::new(),
            skipped: Vec::new(),
            findings: Vec::new(),
            asides: Vec::new(),
            refusal: None,
        };
        Self {
            message,
            document_name: None,
            route: Route::default(),
            itinerary: Itinerary::default(),
            ports,
            bills: Bills::default(),
            vessel: None,
            vessel_times: VesselTimes::default(),
            fallback_vessel: None,
            move_locations: MoveLocations::default(),
            moved_at: None,
            is_test: envelope.is_some_and(|unb| unb.test),
            refusal,
            service_code: String::new(),
            notes: Notes::default(),
        }
    }

    /// Builds the error for a message whose intent is unclear, located at its BGM segment.
    pub(super) fn ambiguity_error(&self, reason: String) -> ReadError {
        let segment = self
            .document_name
            .as_ref()
            .map_or(self.message.segment, |(position, _)| *position);
        ReadError::Ambiguous { segment, why: reason }
    }

    /// Returns whether the message is an IFCSUM or IFTMCS.
    pub(super) fn is_forwarding(&self) -> bool {
        FORWARDING_TYPES.contains(&self.message.type_name())
    }

    pub(super) fn refuse(&mut self, error: ReadError) {
        self.refusal.get_or_insert(error);
    }

    /// Processes a segment that precedes the first container or consignment.
    pub(super) fn process_segment(&mut self, segment: &Segment<'_>) {
        let message_type = self.message.message_type;
        self.vessel_times
            .process_segment(segment, message_type, self.ports, &mut self.notes);
        collect_bills(segment, &mut self.bills);
        match (segment.tag(), segment.qualifier()) {
            ("BGM", _) if self.document_name.is_some() => segment.flag_unused(),
            ("BGM", name_code) => {
                self.document_name = Some((segment.position, truncate_chars(name_code, 3).to_owned()));
                if !segment.get(1, 0).is_empty() {
                    segment.text(1, 0, 70).clone_into(&mut self.message.document_number);
                }
                self.is_test |= marks_test(segment);
                self.message.function = match self.parse_function(segment.get(2, 0)) {
                    // A partial stowage plan must not cancel the containers that it omits.
                    MessageFunction::Replace if name_code == "659" => MessageFunction::Change,
                    function => function,
                };
            }
            ("DTM", "137") => segment.set_once(&mut self.message.issued, segment.date_time(&mut self.notes)),
            ("RFF", "ACW") if self.message.function != MessageFunction::Original && !segment.get(0, 1).is_empty() => {
                segment.set_once(
                    &mut self.message.previous_number,
                    Some(segment.text(0, 1, 70).to_owned()),
                );
            }
            ("DTM", "7" | "203") if matches!(message_type, MessageType::Codeco | MessageType::Coarri) => {
                segment.set_once(&mut self.moved_at, segment.date_time(&mut self.notes))
            }
            // Other transport stages: at the border, at departure, at destination, and the legs of the main carriage
            // (code list 8051).
            ("TDT", "11" | "12" | "13" | "21" | "22" | "23" | "24")
                if !segment.is_personal && !segment.peek(1, 0).is_empty() =>
            {
                self.fallback_vessel
                    .get_or_insert_with(|| parse_vessel_call(segment, 7));
            }
            ("TDT", "20") => {
                // BAPLIE 1.5 has the vessel in the fourth element.
                let is_baplie_1_5 = self.message.format.ends_with("/1911");
                let (vessel, voyage) = (segment.code(if is_baplie_1_5 { 3 } else { 7 }, 0), segment.code(1, 0));
                if !vessel.is_empty() && !voyage.is_empty() {
                    self.message.voyage = Some(format!("{vessel}/{voyage}"));
                }
                let call = parse_vessel_call(segment, if is_baplie_1_5 { 3 } else { 7 });
                segment.set_once(
                    &mut self.vessel,
                    Some(call).filter(|call| *call != VesselCall::default()),
                );
            }
            ("RFF", "VON") => {
                if let Some(call) = self.vessel.as_mut().filter(|call| call.voyage.is_empty()) {
                    call.voyage = segment.text(0, 1, NAME_MAX / 4).into();
                }
            }
            ("LOC", _) => {
                self.route.process_loc(segment, self.ports);
                self.itinerary.process_loc(segment, self.ports);
                self.move_locations.process_loc(segment, self.ports);
            }
            ("FTX", "OSI") => truncate_chars(segment.get(2, 0), 3).clone_into(&mut self.service_code),
            _ => {}
        }
    }

    /// Returns whether the containers arrive on the vessel. False for a loading order, whose containers must be
    /// screened before the vessel arrives.
    fn announces_arrival(&self) -> bool {
        match self.message.message_type {
            MessageType::Cuscar | MessageType::Baplie => true,
            MessageType::Coprar => matches!(&self.document_name, Some((_, code)) if code == "43" || code == "118"),
            MessageType::Codeco | MessageType::Coarri | MessageType::Other => false,
        }
    }

    /// Returns the vessel's arrival time at this port, if the containers arrive on that vessel.
    pub(super) fn arrival(&self) -> Option<DateTime> {
        self.vessel_times.arrival_time().filter(|_| self.announces_arrival())
    }

    /// Returns whether the document name code (list 1001) indicates outbound cargo, or `None` if it implies no
    /// direction.
    pub(super) fn is_outbound(&self) -> Option<bool> {
        match (self.message.message_type, self.document_name.as_ref()?.1.as_str()) {
            (MessageType::Coprar, "45" | "121") | (MessageType::Cuscar, "833") => Some(true),
            (MessageType::Coprar, "43" | "118") | (MessageType::Cuscar, "933") => Some(false),
            _ => None,
        }
    }

    /// Returns the main transport's call at this port. Times without an offset are treated as UTC.
    pub(super) fn vessel_call(&self, is_outbound: bool) -> Option<VesselCall> {
        let (arrival, departure) = self.vessel_times.port_stay(self.message.message_type, is_outbound);
        let utc = |at: DateTime| Timestamp(at.utc_ms().unwrap_or(at.local_ms));
        Some(VesselCall {
            arrives_at: arrival.map(utc),
            departs_at: departure.map(utc),
            ..self.vessel.as_ref().or(self.fallback_vessel.as_ref())?.clone()
        })
    }

    /// Parses a message function (code list 1225). An unknown code rejects the message.
    fn parse_function(&mut self, code: &str) -> MessageFunction {
        match code.trim_start_matches('0') {
            // Original, duplicate, final transmission, copy, retransmission.
            "" | "9" | "7" | "22" | "31" | "35" => MessageFunction::Original,
            // Confirmations, additional transmission, provisional, definitive, test; and a national code for an advance manifest.
            "6" | "42" | "43" | "46" | "47" | "53" | "VSA" => MessageFunction::Original,
            "5" | "18" => MessageFunction::Replace,
            // Change, including the codes that change or replace one section of the document.
            "4" | "20" | "21" | "33" | "36" => MessageFunction::Change,
            "2" => MessageFunction::Add,
            "3" | "40" => MessageFunction::Delete,
            "1" | "17" => MessageFunction::Cancel,
            _ => {
                let reason = format!(
                    "message function {:?} is none of 9 (original), 5 (replacement), 4 (change), 2 (addition), 3 (deletion) \
                     and 1 (cancellation)",
                    truncate_chars(code, 3)
                );
                self.refuse(self.ambiguity_error(reason));
                MessageFunction::Original
            }
        }
    }

    /// Adds a finding if a CNT control total differs from the actual count.
    pub(super) fn check_count(&mut self, items: &Detail, stated: Option<usize>, count: usize) {
        if let Some(stated) = stated.filter(|stated| *stated != count) {
            let detail = detail!("edifact-control-count-differs", stated, items, count);
            self.notes.add_finding(FindingCode::CountDiffers, "CNT", detail);
        }
    }

    /// Returns whether the message deletes or cancels its containers.
    pub(super) fn retracts(&self) -> bool {
        matches!(self.message.function, MessageFunction::Delete | MessageFunction::Cancel)
    }

    pub(super) fn document(&self, digest: Digest) -> Document {
        let document_number = self.message.target_document_number();
        Document {
            digest,
            format: self.message.format.as_str().into(),
            reference: (!document_number.is_empty()).then(|| document_number.into()),
        }
    }

    /// Returns the message with every container skipped for `reason`, so that it has no effect.
    fn skip_all(mut self, reason: &SkipReason) -> Message {
        let message = &mut self.message;
        message
            .skipped
            .iter_mut()
            .for_each(|entry| entry.reason = reason.clone());
        message
            .skipped
            .extend(message.items.drain(..).map(|item| SkippedEquipment {
                segment: item.segment,
                written: item.equipment.to_string(),
                reason: reason.clone(),
            }));
        message.skipped.sort_by_key(|entry| entry.segment);
        (message.function, message.previous_number) = (MessageFunction::Original, None);
        message.findings = self.notes.finish();
        self.message
    }

    pub(super) fn finish(mut self) -> Message {
        let refusal = self.refusal.as_ref().map(ToString::to_string);
        if self.is_test {
            self.notes
                .add_finding(FindingCode::ElementUnused, "BGM", detail!("edifact-test-message"));
            if let Some(reason) = refusal {
                self.notes.add_finding(
                    FindingCode::ValueUnreadable,
                    "BGM",
                    detail!("edifact-test-message-invalid", cause = reason),
                );
            }
            return self.skip_all(&SkipReason::Test);
        }
        if let Some(reason) = refusal {
            self.message.refusal = Some(reason.clone());
            return self.skip_all(&SkipReason::Invalid(reason));
        }
        if self.document_name.is_none() {
            self.notes
                .add_finding(FindingCode::ElementMissing, "BGM", detail!("edifact-original-assumed"));
        }
        let message = &self.message;
        if message.items.is_empty() && message.skipped.is_empty() && message.function != MessageFunction::Cancel {
            self.notes.add_finding(
                FindingCode::EquipmentMissing,
                "EQD",
                detail!("edifact-message-without-container"),
            );
        }
        self.message.asides = self.notes.take_screening_texts();
        self.message.findings = self.notes.finish();
        self.message
    }
}

/// Returns whether a BGM segment marks the message as a test.
pub(super) fn marks_test(bgm: &Segment<'_>) -> bool {
    bgm.get(2, 0).trim_start_matches('0') == "53"
}

/// Parses the vessel and voyage in a TDT segment. `id_element` is the index of the element with the vessel id.
fn parse_vessel_call(tdt: &Segment<'_>, id_element: usize) -> VesselCall {
    let text = |element, component| match tdt.text(element, component, 70) {
        long if long.len() > NAME_MAX => truncate_chars(long, NAME_MAX / 4).into(),
        text => text.into(),
    };
    VesselCall {
        vessel_id: text(id_element, 0),
        vessel_name: text(if tdt.peek(7, 3).is_empty() { 3 } else { 7 }, 3),
        voyage: text(1, 0),
        ..VesselCall::default()
    }
}
