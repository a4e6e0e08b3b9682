//! Encodes the details of events about officers' rulings.

use portcullis_domain::event::{Event, events_outside};
use portcullis_domain::ruling::FirstRuling;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::{self as of, Details};

use crate::announcement::encode_digest;
use crate::inspection::encode_adjudication;
use crate::vocabulary::encode_ruling;

/// Encodes an event of the `Ruling` area. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::Adjudicated {
            inspection,
            equipment,
            ruling,
            reason,
        } => Details::Adjudicated(of::Adjudicated {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            ruling: encode_ruling(*ruling) as i32,
            reason: reason.clone(),
        }),
        Event::Reserved {
            inspection,
            equipment,
            ends,
        } => Details::Reserved(of::Reserved {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            ends_at_ms: ends.0,
        }),
        Event::RulingSealed {
            inspection,
            equipment,
            seal,
            ends,
        } => Details::RulingSealed(of::RulingSealed {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            seal_sha256: encode_digest(seal),
            ends_at_ms: ends.0,
        }),
        Event::RulingsDiffer {
            inspection,
            equipment,
            first,
            ruling,
            reason,
            ends,
        } => Details::RulingsDiffer(of::RulingsDiffer {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            first: Some(encode_first_ruling(first)),
            ruling: encode_ruling(*ruling) as i32,
            reason: reason.clone(),
            ends_at_ms: ends.0,
        }),
        Event::Ruled {
            inspection,
            equipment,
            ruling,
            reason,
            first,
        } => Details::Ruled(of::Ruled {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            ruling: encode_ruling(*ruling) as i32,
            reason: reason.clone(),
            first: first.as_ref().map(encode_first_ruling),
        }),
        Event::RemovalAuthorized { reason, .. } => {
            Details::RemovalAuthorized(of::RemovalAuthorized { reason: reason.clone() })
        }
        events_outside!(Ruling) => return None,
    })
}

fn encode_first_ruling(first: &FirstRuling) -> pb::event::FirstRuling {
    pb::event::FirstRuling {
        adjudication: Some(encode_adjudication(&first.adjudication)),
        salt: first.salt.to_vec().into(),
    }
}
