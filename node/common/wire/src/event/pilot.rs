//! Encodes the details of events about pilot deployments.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::pilot::encode_outcome;

/// Encodes an event of the `Pilot` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        // A reference result is the outcome of the port's existing process, with which the pilot is compared.
        Event::ReferenceResultRecorded {
            inspection,
            equipment,
            outcome,
        } => Details::ReferenceResultRecorded(pb_event::ReferenceResultRecorded {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            outcome: encode_outcome(*outcome).into(),
        }),
        _ => return None,
    })
}
