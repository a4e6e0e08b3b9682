//! Encodes the details of events about arrivals, permits to move, collectors (those who pick up a container) and closed
//! visits.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::air::encode_gases;
use crate::audience::Audience;
use crate::routing::{encode_arrival, encode_routing};
use crate::visit::{encode_closure, encode_collector, encode_nqr_status};

/// Encodes an event of the `Movement` area that is not plain, with the fields that `audience` may see. Returns `None`
/// for other events.
pub(super) fn encode_details(event: &Event, audience: Audience) -> Option<Details> {
    let for_customs = |reason: &String| match audience {
        Audience::Customs => reason.clone(),
        Audience::Logistics => String::new(),
    };
    Some(match event {
        Event::Moved {
            inspection,
            equipment,
            amendment,
            routing,
            arrived,
            planned_mass_g,
            released: _,
        } => Details::Moved(pb_event::Moved {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            planned_mass_g: *planned_mass_g,
            terminal: amendment.terminal.as_ref().map(ToString::to_string),
            ready_at_ms: amendment.ready_at.map(|at| at.0),
            routing: routing.as_deref().and_then(encode_routing),
            arrived: encode_arrival(*arrived).into(),
        }),
        Event::MovePermitted {
            inspection,
            equipment,
            destination,
            within_ms,
            returns: covers_return_trip,
            reason,
        } => Details::MovePermitted(pb_event::MovePermitted {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            destination: destination.to_string(),
            within_ms: *within_ms,
            returns: *covers_return_trip,
            reason: for_customs(reason),
        }),
        Event::PermitCancelled {
            inspection,
            equipment,
            reason,
        } => Details::PermitCancelled(pb_event::PermitCancelled {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            reason: for_customs(reason),
        }),
        Event::AirMeasured {
            inspection,
            equipment,
            check,
        } => Details::AirMeasured(pb_event::AirMeasured {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            gases: encode_gases(&check.gases),
            vented: check.vented,
            measured_at_ms: check.measured_at.map(|at| at.0),
        }),
        Event::NqrReported {
            inspection,
            equipment,
            status,
        } => Details::NqrReported(pb_event::NqrReported {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            status: encode_nqr_status(*status).into(),
        }),
        Event::Collected {
            inspection,
            equipment,
            collector,
        } => Details::Collected(pb_event::Collected {
            inspection: inspection.map(|no| no.0),
            equipment_id: equipment.to_string(),
            collector: Some(encode_collector(audience, collector)),
        }),
        Event::VisitClosed {
            inspection,
            equipment,
            closure,
            cleared: was_free_to_leave,
        } => Details::VisitClosed(pb_event::VisitClosed {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            closure: Some(encode_closure(audience, closure)),
            cleared: *was_free_to_leave,
        }),
        Event::SelectionCarriedOver {
            inspection,
            equipment,
            earlier,
            checked,
            ..
        } => Details::SelectionCarriedOver(pb_event::SelectionCarriedOver {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            earlier_inspection: earlier.0,
            checked: *checked,
        }),
        _ => return None,
    })
}
