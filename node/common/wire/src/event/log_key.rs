//! Encodes the details of events about the log's signing key.

use portcullis_domain::event::{Event, events_outside};
use portcullis_proto::v1::event::{self as pb_event, Details};

/// Encodes an event of the `LogKey` area. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::LogKeySet {
            public, endorsement, ..
        } => Details::LogKeySet(pb_event::LogKeySet {
            public_key: public.to_vec().into(),
            endorsed: endorsement.is_some(),
        }),
        Event::LogKeyRetired {
            lost: private_key_lost,
            reason,
        } => Details::LogKeyRetired(pb_event::LogKeyRetired {
            lost: *private_key_lost,
            reason: reason.clone(),
        }),
        events_outside!(LogKey) => return None,
    })
}
