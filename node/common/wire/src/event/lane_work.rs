//! Encodes the details of events about lane suggestions, ordered rescans and late evidence.

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::EntryNo;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::inspection::scans::encode_verdict;

/// Encodes an event of the `LaneWork` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(entry: EntryNo, leaf: &Leaf) -> Option<Details> {
    Some(match &leaf.event {
        Event::CallUpWindowSet {
            inspection,
            equipment,
            window,
        } => Details::CallUpWindowSet(pb_event::CallUpWindowSet {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            from_ms: window.map(|window| window.from.0),
            until_ms: window.map(|window| window.until.0),
        }),
        Event::EvidenceCompleted {
            inspection,
            equipment,
            policy,
            evidence,
            verdict,
            ..
        } => Details::EvidenceCompleted(pb_event::EvidenceCompleted {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            verdict: Some(encode_verdict(verdict, *policy, evidence.clone(), (entry, leaf.at))),
        }),
        _ => return None,
    })
}
