//! Encodes the details of events about policies, models and remembered columns.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::encode_digest;
use crate::audience::Audience;
use crate::policy::encode_policy_for;

/// Encodes an event of the `Policy` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event, audience: Audience) -> Option<Details> {
    Some(match event {
        Event::PolicyAdded { policy } => Details::PolicyAdded(pb_event::PolicyAdded {
            policy: Some(encode_policy_for(audience, policy)),
            policy_sha256: encode_digest(&policy.digest()),
        }),
        Event::PolicyAdopted { policy, reason } => Details::PolicyAdopted(pb_event::PolicyAdopted {
            policy: Some(encode_policy_for(audience, policy)),
            policy_sha256: encode_digest(&policy.digest()),
            reason: reason.clone(),
        }),
        Event::ColumnsRemembered { choices } => Details::ColumnsRemembered(pb_event::ColumnsRemembered {
            headers: choices.iter().map(|(header, _)| header.to_string()).collect(),
            meanings: Vec::from_iter(choices.iter().map(|(_, meaning)| meaning.clone().unwrap_or_default())),
        }),
        _ => return None,
    })
}
