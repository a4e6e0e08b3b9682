//! Encodes the details of events about disaster recovery.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::recovery::encode_lost_entry;

/// Encodes an event of the `Recovery` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::RecoveryReported {
            lost,
            completes: fully_reported_terminal,
        } => Details::RecoveryReported(pb_event::RecoveryReported {
            entries: lost.iter().map(encode_lost_entry).collect(),
            terminal: fully_reported_terminal
                .as_ref()
                .map(ToString::to_string)
                .unwrap_or_default(),
        }),
        Event::RecoveryConfirmed {
            reason,
            accepted,
            first: first_officer,
        } => Details::RecoveryConfirmed(pb_event::RecoveryConfirmed {
            reason: reason.clone(),
            accepted: accepted.iter().copied().map(u32::from).collect(),
            first: first_officer.as_ref().map(ToString::to_string).unwrap_or_default(),
        }),
        Event::ReleaseSuspended { inspection, equipment } => Details::ReleaseSuspended(pb_event::FrozenContainer {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
        }),
        Event::ReleaseResumed {
            inspection, equipment, ..
        } => Details::ReleaseResumed(pb_event::FrozenContainer {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
        }),
        _ => return None,
    })
}
