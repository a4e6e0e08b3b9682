//! Encodes the details of events about pilot deployments.

use portcullis_domain::event::{Event, events_outside};
use portcullis_proto::v1::event::{self as of, Details};

use crate::pilot::encode_outcome;

/// Encodes an event of the `Pilot` area. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::ReferenceResultRecorded {
            inspection,
            equipment,
            outcome,
        } => Details::ReferenceResultRecorded(of::ReferenceResultRecorded {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            outcome: encode_outcome(*outcome).into(),
        }),
        Event::ObservationEnded { inspection, equipment } => Details::ObservationEnded(of::ObservationEnded {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
        }),
        events_outside!(Pilot) => return None,
    })
}
