//! Encodes the details of events about drills.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::drill::encode_verdict;

/// Encodes an event of the `Drill` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::DrillEnded { name, verdict, reason } => Details::DrillEnded(pb_event::DrillEnded {
            name: name.clone(),
            verdict: encode_verdict(*verdict) as i32,
            reason: reason.clone(),
        }),
        _ => return None,
    })
}
