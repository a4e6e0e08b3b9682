//! Encodes the details of events about agency holds and related finds.

use portcullis_domain::event::{Event, events_outside};
use portcullis_proto::v1::event::{self as of, Details};

use crate::announcement::encode_digest;
use crate::stop::{encode_stop, encode_stop_key};

/// Encodes an event of the `Stop` area. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::StopPlaced { key, note } => Details::AgencyHoldPlaced(of::AgencyHoldPlaced {
            hold: Some(encode_stop_key(key)),
            note_sha256: encode_digest(note),
        }),
        Event::StopLiftRequested { key, reason, ends } => {
            Details::AgencyHoldLiftRequested(of::AgencyHoldLiftRequested {
                hold: Some(encode_stop_key(key)),
                reason: reason.clone(),
                ends_at_ms: ends.0,
            })
        }
        Event::StopLifted { key, first, reason } => Details::AgencyHoldLifted(of::AgencyHoldLifted {
            hold: Some(encode_stop_key(key)),
            first: first.to_string(),
            reason: reason.clone(),
        }),
        Event::StopApplied {
            inspection,
            equipment,
            stop,
        } => Details::AgencyHoldApplied(of::AgencyHoldApplied {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            hold: Some(encode_stop(stop)),
        }),
        Event::StopRemoved {
            inspection,
            equipment,
            key,
            released,
        } => Details::AgencyHoldRemoved(of::AgencyHoldRemoved {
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
        } => Details::RelatedFind(of::RelatedFind {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            find: find.0,
            bill: bill.to_string(),
        }),
        events_outside!(Stop) => return None,
    })
}
