//! Encodes the details of events about roles, accounts and sessions.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::access::encode_grant;
use crate::announcement::encode_digest;
use crate::user::encode_user_change;

/// Encodes an event of the `Access` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::RoleGranted { grant, reason } => Details::RoleGranted(pb_event::RoleGranted {
            grant: Some(encode_grant(grant)),
            reason: reason.clone(),
        }),
        Event::RoleRevoked { grant, reason } => Details::RoleRevoked(pb_event::RoleRevoked {
            grant: Some(encode_grant(grant)),
            reason: reason.clone(),
        }),
        Event::LoginLinkMade {
            name,
            ends: expires_at,
            reason,
            ..
        } => Details::LoginLinkMade(pb_event::LoginLinkMade {
            name: name.to_string(),
            ends_at_ms: expires_at.0,
            reason: reason.clone(),
        }),
        Event::SessionBegan {
            session,
            name,
            link,
            ends: expires_at,
            ..
        } => Details::SessionBegan(pb_event::SessionBegan {
            id: encode_digest(session),
            name: name.to_string(),
            ends_at_ms: expires_at.0,
            link: link.is_some(),
        }),
        Event::SessionsEnded { name, session, reason } => Details::SessionsEnded(pb_event::SessionsEnded {
            name: name.to_string(),
            id: session.as_ref().map(encode_digest).unwrap_or_default(),
            reason: reason.clone(),
        }),
        Event::AccountBound { name, account, reason } => Details::AccountBound(pb_event::AccountBound {
            name: name.to_string(),
            account: account.as_ref().map(encode_digest).unwrap_or_default(),
            reason: reason.clone(),
        }),
        Event::UserChanged { name, change } => Details::UserChanged(encode_user_change(name, change)),
        _ => return None,
    })
}
