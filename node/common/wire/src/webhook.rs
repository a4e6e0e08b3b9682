//! Conversions for webhook commands, secrets, events and listings.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use portcullis_domain::command::{ExternalBody, ExternalCommand, WebhookCommand};
use portcullis_domain::id::{Digest, EntryNo, Timestamp, WebhookName};
use portcullis_domain::webhook::{Target, URL_MAX, Webhook, WebhookChange};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;

use crate::audience::CLEARANCE_CHANGED;
use crate::context::decode_context;
use crate::invalid::{self, InvalidField, Within as _};
use crate::watch::decode_kinds;

const SECRET_PREFIX: &str = "whsec_";
/// Subscribes to the instruction feed instead of events.
const INSTRUCTION_CHANGED: &str = "instruction_changed";
/// The kinds of events that can release a container.
const RELEASING_KINDS: [&str; 12] = [
    "adjudicated",
    "agency_hold_removed",
    "approved",
    "cause_removed",
    "checks_changed",
    "concluded",
    "evidence_completed",
    "image_review_settled",
    "release_resumed",
    "ruled",
    "scan_waived",
    "selected",
];

/// The HMAC key of a webhook. The `Debug` output omits the key.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(pub Vec<u8>);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

/// Encodes a secret in the format that Standard Webhooks libraries expect.
pub fn encode_secret(secret: &Secret) -> String {
    format!("{SECRET_PREFIX}{}", STANDARD.encode(&secret.0))
}

/// Decodes a secret.
///
/// # Errors
/// Fails if the secret is malformed. The error names the `secret` field but never includes its value.
pub fn decode_secret(text: &str) -> Result<Secret, InvalidField> {
    let encoded = text.strip_prefix(SECRET_PREFIX);
    let key = encoded.and_then(|encoded| STANDARD_NO_PAD.decode(encoded.trim_end_matches('=')).ok());
    let reason = "expected whsec_ followed by the base64 of 24 to 64 random bytes";
    key.filter(|key| (24..=64).contains(&key.len()))
        .map(Secret)
        .ok_or_else(|| InvalidField::new("secret", reason))
}

/// Decodes the field `name`.
///
/// # Errors
/// Fails if the name is not a valid label.
pub fn decode_name(name: &str) -> Result<WebhookName, InvalidField> {
    invalid::parse("name", name)
}

/// Decodes the field `target`. The node checks the URL against its allow list.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_target(target: Option<pb::WebhookTarget>) -> Result<Target, InvalidField> {
    let target = invalid::required("target", target)?;
    let decode = || {
        let mut kinds = match target.kinds.iter().filter(|kind| *kind == INSTRUCTION_CHANGED).count() {
            0 => decode_kinds(target.kinds)?,
            count if count == target.kinds.len() => target.kinds,
            _ => {
                let reason = format!("{INSTRUCTION_CHANGED} must be the only kind; add a second webhook for events");
                return Err(InvalidField::new("kinds", reason));
            }
        };
        kinds.sort_unstable();
        kinds.dedup();
        let has = |wanted: &str| kinds.iter().any(|kind| kind == wanted);
        if has("webhooks_advanced") {
            return Err(InvalidField::new("kinds", "webhooks_advanced is never delivered"));
        }
        if let Some(kind) = RELEASING_KINDS
            .into_iter()
            .find(|kind| has(kind) && !has(CLEARANCE_CHANGED))
        {
            let reason = format!(
                "{kind} can release a container; add {CLEARANCE_CHANGED}, so that the receiver also gets a later hold"
            );
            return Err(InvalidField::new("kinds", reason));
        }
        if has("move_permitted") && !(has("permit_cancelled") && has(CLEARANCE_CHANGED)) {
            let reason =
                format!("add permit_cancelled and {CLEARANCE_CHANGED}, so that the receiver learns when a permit ends");
            return Err(InvalidField::new("kinds", reason));
        }
        let subscriber = Some(target.subscriber.as_str()).filter(|name| !name.is_empty());
        Ok(Target {
            url: invalid::bounded_text("url", target.url, URL_MAX)?,
            subscriber: subscriber.map(|name| invalid::parse("subscriber", name)).transpose()?,
            kinds,
        })
    };
    decode().within("target")
}

/// Returns whether a webhook receives the instruction feed instead of events.
pub fn delivers_instructions(target: &Target) -> bool {
    target.kinds == [INSTRUCTION_CHANGED]
}

/// Decodes the fields common to all webhook writes and combines them with `command`.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_command(
    context: Option<pb::RequestContext>,
    name: &str,
    command: WebhookCommand,
) -> Result<ExternalCommand, InvalidField> {
    let (context, name) = (decode_context(context)?, decode_name(name)?);
    Ok(context.command(ExternalBody::Webhook { name, command }))
}

/// Derives the salt for a secret's record from the request id, so that a retry produces an identical command. A
/// predictable salt is safe because the secret is unguessable.
pub fn derive_secret_salt(context: Option<&pb::RequestContext>) -> [u8; 16] {
    let (source, request) = context.map_or(("", ""), |context| (&context.source, &context.request_id));
    let digest = Digest::of(format!("webhook {source} {request}").as_bytes());
    std::array::from_fn(|at| digest.0[at])
}

fn encode_target(target: &Target) -> pb::WebhookTarget {
    pb::WebhookTarget {
        url: target.url.clone(),
        subscriber: target.subscriber.as_ref().map(ToString::to_string).unwrap_or_default(),
        kinds: target.kinds.clone(),
    }
}

/// The delivery status of a webhook.
#[derive(Debug, Clone, Copy)]
pub struct Delivery<'a> {
    /// The first entry that is neither delivered nor filtered out.
    pub next: u64,
    /// Why the last attempt failed.
    pub problem: Option<&'a str>,
    /// Whether the webhook's alarm is raised.
    pub stalled: bool,
}

/// Encodes a webhook for a listing.
pub fn encode_webhook(
    name: &WebhookName,
    webhook: &Webhook,
    delivery: Delivery<'_>,
    log_size: u64,
    now: Timestamp,
) -> pb::Webhook {
    let (state, problem) = match (webhook.suspended, delivery.problem) {
        (Some(cause), _) => (pb::WebhookState::Suspended, cause.explain(name)),
        (None, Some(cause)) if delivery.stalled => (pb::WebhookState::Stalled, cause.to_owned()),
        (None, Some(cause)) => (pb::WebhookState::Retrying, cause.to_owned()),
        (None, None) => (pb::WebhookState::Active, String::new()),
    };
    pb::Webhook {
        name: name.to_string(),
        target: Some(encode_target(&webhook.target)),
        state: state.into(),
        problem,
        first_entry: webhook.first.0,
        next_entry: delivery.next,
        committed_entry: webhook.cursor.0,
        lag_entries: log_size.saturating_sub(delivery.next),
        previous_secret_until_ms: webhook.unexpired_previous_secret(now).map(|(_, until)| until.0),
    }
}

/// Encodes the details of the event at `entry`, omitting the hashes of secrets.
pub(crate) fn encode_change(entry: EntryNo, name: &WebhookName, change: &WebhookChange) -> Details {
    let base = |action: &str| pb::WebhookChange {
        name: name.to_string(),
        action: action.to_owned(),
        ..Default::default()
    };
    Details::WebhookChanged(match change {
        WebhookChange::Added { target, from, .. } => pb::WebhookChange {
            target: Some(encode_target(target)),
            from_entry: Some(from.map_or(entry.0 + 1, |from| from.0)),
            ..base("added")
        },
        WebhookChange::Removed => base("removed"),
        WebhookChange::Replayed { from } => pb::WebhookChange {
            from_entry: Some(from.0),
            ..base("replayed")
        },
        WebhookChange::SecretRotated { until, .. } => pb::WebhookChange {
            previous_secret_until_ms: Some(until.0),
            ..base("secret_rotated")
        },
        WebhookChange::Suspended => base("suspended"),
    })
}

pub(crate) fn encode_cursors(cursors: &[(WebhookName, EntryNo)]) -> Details {
    let cursor = |(name, next): &(WebhookName, EntryNo)| pb::webhook_cursors::Cursor {
        name: name.to_string(),
        next_entry: next.0,
    };
    Details::WebhooksAdvanced(pb::WebhookCursors {
        cursors: cursors.iter().map(cursor).collect(),
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use portcullis_domain::event::Event;
    use portcullis_domain::inspection::{Ruling, Stage};
    use portcullis_domain::policy::Tier;

    use super::*;
    use crate::samples;

    /// Returns a sample of each kind of webhook event.
    pub(crate) fn events() -> Vec<Event> {
        let name: WebhookName = "tos".parse().unwrap();
        let change = WebhookChange::Added {
            target: target(&[]).unwrap(),
            secret: Digest([7; 32]),
            from: None,
        };
        let cursors = vec![(name.clone(), EntryNo(2))];
        vec![
            Event::WebhookChanged { name, change },
            Event::WebhooksAdvanced { cursors },
        ]
    }

    fn target(kinds: &[&str]) -> Result<Target, InvalidField> {
        decode_target(Some(pb::WebhookTarget {
            url: "https://tos.port.example/hooks".to_owned(),
            subscriber: "system/tos-1".to_owned(),
            kinds: kinds.iter().map(|kind| (*kind).to_owned()).collect(),
        }))
    }

    #[test]
    fn subscribing_to_releases_requires_subscribing_to_holds() {
        let mut releasing = Vec::new();
        for mut event in samples::events() {
            match &mut event {
                Event::Concluded { verdict, .. } => verdict.tier = Tier::Release,
                Event::Adjudicated { ruling, .. } | Event::Ruled { ruling, .. } => *ruling = Ruling::Release,
                Event::Selected { stage, .. } => *stage = Stage::Released,
                _ => {}
            }
            // Moves are exempt, because they only pass an existing release on to another terminal. That release is not
            // sent to a receiver whose filter would miss a later hold.
            if event.clearance_change() == Some(true) && !matches!(event, Event::Moved { .. }) {
                assert_eq!(target(&[event.kind()]).unwrap_err().field, "target.kinds");
                assert!(target(&[event.kind(), CLEARANCE_CHANGED]).is_ok());
                releasing.push(event.kind());
            }
        }
        releasing.sort_unstable();
        releasing.dedup();
        assert_eq!(releasing, RELEASING_KINDS);
        assert!(target(&["departed"]).is_ok());
        assert!(target(&["move_permitted", "permit_cancelled"]).is_err());
        assert!(target(&["move_permitted", "permit_cancelled", CLEARANCE_CHANGED]).is_ok());
        assert!(target(&["webhooks_advanced"]).is_err() && target(&["released"]).is_err());
    }

    #[test]
    fn instructions_are_opt_in_and_need_a_webhook_of_their_own() {
        assert!(delivers_instructions(&target(&[INSTRUCTION_CHANGED; 2]).unwrap()));
        assert!(!delivers_instructions(&target(&[]).unwrap()));
        assert_eq!(
            target(&[INSTRUCTION_CHANGED, "departed"]).unwrap_err().field,
            "target.kinds"
        );
    }

    #[test]
    fn secrets_round_trip_and_errors_do_not_leak_them() {
        for length in [24, 32, 64] {
            let secret = Secret(vec![0xfb; length]);
            let text = encode_secret(&secret);
            assert_eq!(decode_secret(text.trim_end_matches('=')).as_ref(), Ok(&secret));
            assert_eq!(decode_secret(&text), Ok(secret));
        }
        let of_length = |length| encode_secret(&Secret(vec![1; length]));
        for bad in [
            of_length(23),
            of_length(65),
            of_length(32).replace("whsec_", ""),
            "whsec_AQEB!".to_owned(),
        ] {
            assert!(!decode_secret(&bad).unwrap_err().to_string().contains("AQEB"));
        }
    }
}
