//! Encodes the details of events about drills.

use portcullis_domain::event::{Event, events_outside};
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::drill::encode_verdict;

/// Encodes an event of the `Drill` area. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::DrillBegan {
            name,
            plan,
            ends,
            approved_by,
        } => Details::DrillBegan(pb_event::DrillBegan {
            approved_by: approved_by.as_ref().map(ToString::to_string).unwrap_or_default(),
            name: name.clone(),
            plan: plan.clone(),
            ends_at_ms: ends.0,
        }),
        Event::DrillEnded { name, verdict, reason } => Details::DrillEnded(pb_event::DrillEnded {
            name: name.clone(),
            verdict: encode_verdict(*verdict) as i32,
            reason: reason.clone(),
        }),
        Event::DrillMarked { mark: probe_write_id } => {
            Details::DrillMarked(pb_event::DrillMarked { mark: *probe_write_id })
        }
        Event::DrillApproved { name, plan, ends } => Details::DrillApproved(pb_event::DrillApproved {
            name: name.clone(),
            plan: plan.0.to_vec().into(),
            ends_at_ms: ends.0,
        }),
        Event::DrillRulesSet {
            second_person: needs_approval,
            reason,
        } => Details::DrillRulesSet(pb_event::DrillRulesSet {
            second_person: *needs_approval,
            reason: reason.clone(),
        }),
        events_outside!(Drill) => return None,
    })
}
