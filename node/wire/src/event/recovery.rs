//! Encodes the details of events about disaster recovery.

use portcullis_domain::event::{Event, events_outside};
use portcullis_proto::v1::event::{self as of, Details};

use crate::recovery::encode_lost_entry;

/// Encodes an event of the `Recovery` area. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::RecoveryStarted { former, size, until } => Details::RecoveryStarted(of::RecoveryStarted {
            former_cluster_id: former.to_string(),
            restored_log_size: *size,
            restored_until_ms: until.0,
        }),
        Event::RecoveryReported { lost, completes } => Details::RecoveryReported(of::RecoveryReported {
            entries: lost.iter().map(encode_lost_entry).collect(),
            terminal: completes.as_ref().map(ToString::to_string).unwrap_or_default(),
        }),
        Event::ScannerCaughtUp { scanner } => Details::ScannerCaughtUp(of::ScannerCaughtUp {
            scanner: scanner.to_string(),
        }),
        Event::RecoveryConfirmed {
            reason,
            accepted,
            first,
        } => Details::RecoveryConfirmed(of::RecoveryConfirmed {
            reason: reason.clone(),
            accepted: accepted.iter().copied().map(u32::from).collect(),
            first: first.as_ref().map(ToString::to_string).unwrap_or_default(),
        }),
        Event::ReleaseSuspended { inspection, equipment } => Details::ReleaseSuspended(of::FrozenContainer {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
        }),
        Event::ReleaseResumed {
            inspection, equipment, ..
        } => Details::ReleaseResumed(of::FrozenContainer {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
        }),
        events_outside!(Recovery) => return None,
    })
}
