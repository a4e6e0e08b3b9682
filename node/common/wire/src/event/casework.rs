//! Encodes the details of events about notes, reassignments, rejected requests and the safety instruction.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::encode_digest;
use crate::casework::encode_mark;

/// Encodes an event of the `Casework` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::NoteAdded {
            inspection,
            equipment,
            text,
            mark,
        } => Details::NoteAdded(pb_event::NoteAdded {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            text_sha256: text.as_ref().map(encode_digest).unwrap_or_default(),
            mark: mark.map(encode_mark),
        }),
        Event::RequestRejected {
            inspection,
            equipment,
            request,
            first: requester,
            reason,
        } => Details::RequestRejected(pb_event::RequestRejected {
            inspection: inspection.map(|no| no.0),
            equipment_id: equipment.as_ref().map(ToString::to_string).unwrap_or_default(),
            action: request.kind().to_owned(),
            request: request.to_string(),
            requested_by: requester.to_string(),
            reason: reason.clone(),
        }),
        _ => return None,
    })
}
