//! Encodes the details of events about the retention and replication of raw readings.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::retention::encode_retention;

/// Encodes an event of the `Retention` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::RetentionSet { rules, reason } => Details::RetentionSet(pb_event::RetentionSet {
            retention: Some(encode_retention(rules)),
            reason: reason.clone(),
        }),
        Event::ReadingsDeleted {
            fate: case_outcome,
            rule,
            inspections,
            archived,
            ..
        } => Details::ReadingsDeleted(pb_event::ReadingsDeleted {
            fate: case_outcome.to_string(),
            rule: rule.to_string(),
            inspections: inspections.iter().map(|no| no.0).collect(),
            archived: *archived,
        }),
        _ => return None,
    })
}
