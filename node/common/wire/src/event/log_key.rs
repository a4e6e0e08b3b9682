//! Encodes the details of events about the log's signing key.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

/// Encodes an event of the `LogKey` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::LogKeySet {
            public, endorsement, ..
        } => Details::LogKeySet(pb_event::LogKeySet {
            public_key: public.to_vec().into(),
            endorsed: endorsement.is_some(),
        }),
        _ => return None,
    })
}
