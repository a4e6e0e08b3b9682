//! Encodes the details of events about agency holds (`Stop` in the domain types) and related finds: contraband found in
//! another container on the same bill of lading.

use portcullis_domain::event::{Event, events_outside};
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::encode_digest;
use crate::stop::{encode_stop, encode_stop_key};

/// Encodes an event of the `Stop` area. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::StopPlaced { key, note } => Details::AgencyHoldPlaced(pb_event::AgencyHoldPlaced {
            hold: Some(encode_stop_key(key)),
            note_sha256: encode_digest(note),
        }),
        Event::StopLiftRequested { key, reason, ends } => {
            Details::AgencyHoldLiftRequested(pb_event::AgencyHoldLiftRequested {
                hold: Some(encode_stop_key(key)),
                reason: reason.clone(),
                ends_at_ms: ends.0,
            })
        }
        Event::StopLifted {
            key,
            first: requester,
            reason,
        } => Details::AgencyHoldLifted(pb_event::AgencyHoldLifted {
            hold: Some(encode_stop_key(key)),
            first: requester.to_string(),
            reason: reason.clone(),
        }),
        Event::StopApplied {
            inspection,
            equipment,
            stop,
        } => Details::AgencyHoldApplied(pb_event::AgencyHoldApplied {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            hold: Some(encode_stop(stop)),
        }),
        Event::StopRemoved {
            inspection,
            equipment,
            key,
            released,
        } => Details::AgencyHoldRemoved(pb_event::AgencyHoldRemoved {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            hold: Some(encode_stop_key(key)),
            released: *released,
        }),
        Event::RelatedFindNoted {
            inspection,
            equipment,
            find,
            bill,
        } => Details::RelatedFind(pb_event::RelatedFind {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            find: find.0,
            bill: bill.to_string(),
        }),
        events_outside!(Stop) => return None,
    })
}
