//! Encodes the details of events about reports, standing permits, withdrawals and deliveries.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::audience::Audience;
use crate::inspection::reports::encode_report;
use crate::visit::encode_cause;

/// Encodes an event of the `Reconciliation` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event, audience: Audience) -> Option<Details> {
    Some(match event {
        Event::Reported {
            inspection,
            equipment,
            report,
            selects_again: repeats_selection,
        } => Details::Reported(pb_event::Reported {
            inspection: inspection.map(|no| no.0),
            equipment_id: equipment.to_string(),
            report: Some(encode_report(report)),
            selects_again: *repeats_selection,
        }),
        Event::StandingPermitSet {
            from,
            to,
            within_ms,
            reason,
        } => Details::StandingPermitSet(pb_event::StandingPermitSet {
            origin: from.to_string(),
            destination: to.to_string(),
            within_ms: *within_ms,
            reason: match audience {
                Audience::Customs => reason.clone(),
                Audience::Logistics => String::new(),
            },
        }),
        // A cause is the reason why containers were stopped, such as a contraband find or a watch list.
        Event::WithdrawalRequested { cause, reason, ends } => {
            Details::WithdrawalRequested(pb_event::WithdrawalRequested {
                cause: Some(encode_cause(cause)),
                reason: reason.clone(),
                ends_at_ms: ends.0,
            })
        }
        Event::CauseWithdrawn {
            cause,
            first: first_officer,
            reason,
        } => Details::CauseWithdrawn(pb_event::CauseWithdrawn {
            cause: Some(encode_cause(cause)),
            first: first_officer.to_string(),
            reason: reason.clone(),
        }),
        Event::CauseRemoved {
            inspection,
            equipment,
            cause,
            controls: _,
            stage,
        } => Details::CauseRemoved(pb_event::CauseRemoved {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            cause: Some(encode_cause(cause)),
            stage: stage.map_or("", |stage| stage.as_str()).to_owned(),
        }),
        _ => return None,
    })
}
