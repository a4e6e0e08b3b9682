//! Encodes the details of events about officers' rulings.

use portcullis_domain::event::Event;
use portcullis_domain::ruling::FirstRuling;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::inspection::encode_adjudication;
use crate::vocabulary::encode_ruling;

/// Encodes an event of the `Ruling` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::Adjudicated {
            inspection,
            equipment,
            ruling,
            reason,
        } => Details::Adjudicated(pb_event::Adjudicated {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            ruling: encode_ruling(*ruling) as i32,
            reason: reason.clone(),
        }),
        Event::RulingsDiffer {
            inspection,
            equipment,
            first: first_ruling,
            ruling,
            reason,
            ends,
        } => Details::RulingsDiffer(pb_event::RulingsDiffer {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            first: Some(encode_first_ruling(first_ruling)),
            ruling: encode_ruling(*ruling) as i32,
            reason: reason.clone(),
            ends_at_ms: ends.0,
        }),
        Event::Ruled {
            inspection,
            equipment,
            ruling,
            reason,
            first: first_ruling,
        } => Details::Ruled(pb_event::Ruled {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            ruling: encode_ruling(*ruling) as i32,
            reason: reason.clone(),
            first: first_ruling.as_ref().map(encode_first_ruling),
        }),
        Event::RemovalAuthorized { reason, .. } => {
            Details::RemovalAuthorized(pb_event::RemovalAuthorized { reason: reason.clone() })
        }
        _ => return None,
    })
}

fn encode_first_ruling(first: &FirstRuling) -> pb::event::FirstRuling {
    pb::event::FirstRuling {
        adjudication: Some(encode_adjudication(&first.adjudication)),
        salt: first.salt.to_vec().into(),
    }
}
