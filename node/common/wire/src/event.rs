//! Encodes decision log events for API clients.

mod access;
mod alarm;
mod casework;
mod cluster;
mod drill;
mod examination;
mod image_review;
mod lane;
mod lane_work;
mod log_key;
mod movement;
mod pilot;
mod plain;
mod policy;
mod privacy;
mod reconciliation;
mod recovery;
mod retention;
mod rollout;
mod ruling;
mod scan;
mod scanner;
mod stop;
mod targeting;
mod visit;

use portcullis_domain::event::{Actor, Disclosure, Event, Leaf, events_in};
use portcullis_domain::id::EntryNo;
use portcullis_domain::merkle::leaf_hash;
use portcullis_proto::v1 as pb;

use crate::announcement::encode_digest;
use crate::audience::{Audience, DisclosedSummary};
use crate::json::event_json;
use crate::vocabulary::encode_actor_key;

/// Encodes a leaf (a decision log entry) with only the information that any reader of the log may see.
pub fn encode_event(entry: EntryNo, leaf: &Leaf) -> pb::Event {
    encode_event_for(Audience::default(), entry, leaf)
}

/// Encodes a leaf, redacted for `audience`.
pub fn encode_event_for(audience: Audience, entry: EntryNo, leaf: &Leaf) -> pb::Event {
    let DisclosedSummary { kind, subjects } = DisclosedSummary::new(&leaf.event, audience);
    let summary = pb::Event {
        entry: entry.0,
        command_number: leaf.number.0,
        at_ms: leaf.at.0,
        kind: kind.to_owned(),
        actor: None,
        inspections: subjects.inspections.iter().map(|inspection| inspection.0).collect(),
        equipment_id: subjects
            .equipment
            .map(|equipment| equipment.to_string())
            .unwrap_or_default(),
        lane: subjects.lane.map(|lane| lane.0),
        detail_json: "{}".to_owned(),
        may_leave: leaf.event.clearance_change(),
        instruction: None,
        redacted: Some(true),
        details: None,
    };
    match audience.disclosure(&leaf.event) {
        Disclosure::Withheld | Disclosure::Clearance => summary,
        Disclosure::PublicFields => pb::Event {
            details: targeting::encode_public_details(&leaf.event)
                .or_else(|| scan::encode_public_details(&leaf.event))
                .or_else(|| reconciliation::encode_details(&leaf.event, audience))
                .or_else(|| movement::encode_details(&leaf.event, audience)),
            ..summary
        },
        disclosure @ (Disclosure::Whole | Disclosure::Redacted) => pb::Event {
            actor: Some(encode_actor(&leaf.actor)),
            detail_json: event_json(&leaf.event).to_string(),
            redacted: (disclosure == Disclosure::Redacted).then_some(true),
            details: encode_details(entry, leaf, audience),
            ..summary
        },
    }
}

/// Converts an event to its kind-specific protobuf message.
///
/// An event that is not in the table of plain events is encoded by the module of its area, such as `Cluster` or `Lane`.
/// A test fails for an event that has neither.
fn encode_details(entry: EntryNo, leaf: &Leaf, audience: Audience) -> Option<pb::event::Details> {
    let event = &leaf.event;
    if let Some(details) = plain::encode_details(event) {
        return Some(details);
    }
    match event {
        events_in!(Cluster) => cluster::encode_details(event, audience),
        events_in!(Lane) => lane::encode_details(event),
        events_in!(Policy) => policy::encode_details(event, audience),
        events_in!(Visit) => visit::encode_details(event),
        events_in!(Movement) => movement::encode_details(event, audience),
        events_in!(Reconciliation) => reconciliation::encode_details(event, audience),
        events_in!(Recovery) => recovery::encode_details(event),
        events_in!(Stop) => stop::encode_details(event),
        events_in!(Scan) => scan::encode_details(entry, leaf),
        events_in!(Scanner) => scanner::encode_details(entry, leaf),
        events_in!(LaneWork) => lane_work::encode_details(entry, leaf),
        events_in!(ImageReview) => image_review::encode_details(entry, event),
        events_in!(Ruling) => ruling::encode_details(event),
        events_in!(Alarm) => alarm::encode_details(event, audience),
        events_in!(Retention) => retention::encode_details(event),
        events_in!(Access) => access::encode_details(event),
        events_in!(Drill) => drill::encode_details(event),
        events_in!(LogKey) => log_key::encode_details(event),
        events_in!(Targeting) => targeting::encode_details(event),
        events_in!(Examination) => examination::encode_details(event),
        events_in!(Casework) => casework::encode_details(event),
        events_in!(Privacy) => privacy::encode_details(event),
        events_in!(Pilot) => pilot::encode_details(event),
        events_in!(Rollout) => rollout::encode_details(entry, leaf, audience),
        Event::SharingChanged { change } => Some(crate::sharing::encode_change(change)),
        Event::ShareQueried {
            share,
            grantee,
            identifiers,
        } => Some(crate::sharing::encode_query(share, grantee, *identifiers)),
        Event::JobChanged { change } => Some(crate::job::encode_change(change)),
        Event::WebhookChanged { name, change } => Some(crate::webhook::encode_change(entry, name, change)),
        Event::WebhooksAdvanced { cursors } => Some(crate::webhook::encode_cursors(cursors)),
    }
}

/// Encodes a log entry with its hash and event. The raw leaf bytes are included only if `audience` may see the whole
/// event.
pub fn encode_entry(audience: Audience, entry: EntryNo, bytes: &[u8], leaf: &Leaf) -> pb::GetEntryResponse {
    let fully_disclosed = audience.disclosure(&leaf.event) == Disclosure::Whole;
    pb::GetEntryResponse {
        entry: entry.0,
        leaf: if fully_disclosed { bytes.to_vec() } else { Vec::new() }.into(),
        leaf_hash: encode_digest(&leaf_hash(bytes)),
        event: Some(encode_event_for(audience, entry, leaf)),
    }
}

fn encode_actor(actor: &Actor) -> pb::Actor {
    use pb::actor::{Actor as Kind, PlacedActor};
    let kind = match actor {
        Actor::External {
            source,
            request,
            principal,
        } => Kind::External(pb::RequestContext {
            source: source.to_string(),
            request_id: request.to_string(),
            principal: principal.to_string(),
        }),
        Actor::Placed { key, epoch } => Kind::Placed(PlacedActor {
            key: Some(encode_actor_key(key)),
            epoch: epoch.0,
        }),
        Actor::Cluster => Kind::Cluster(true),
    };
    pb::Actor {
        actor: Some(kind),
        text: actor.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::codec::to_bytes;
    use portcullis_domain::id::{CommandNo, InspectionNo, Timestamp};
    use portcullis_proto::EVENT_KINDS;
    use prost::Message as _;
    use prost::encoding::decode_key;

    use super::*;
    use crate::samples;

    fn leaf(event: Event) -> Leaf {
        Leaf {
            number: CommandNo(9),
            at: Timestamp(1_000),
            actor: Actor::Cluster,
            event,
            salt: None,
        }
    }

    #[test]
    fn every_event_kind_has_a_sample_and_a_matching_details_field() {
        let mut kinds = Vec::new();
        for event in samples::events() {
            let tag = to_bytes(&event)[0];
            let encoded = encode_event_for(Audience::Customs, EntryNo(3), &leaf(event));
            let only_details = pb::Event {
                details: encoded.details,
                ..pb::Event::default()
            };
            let mut bytes = &*only_details.encode_to_vec();
            let (field, _) = decode_key(&mut bytes).unwrap();
            assert_eq!(field, 100 + u32::from(tag), "details field number of {}", encoded.kind);
            kinds.push(encoded.kind);
        }
        kinds.sort_unstable();
        kinds.dedup();
        let mut listed = EVENT_KINDS.to_vec();
        listed.sort_unstable();
        assert_eq!(kinds, listed, "`samples::events` must cover every kind in event.proto");
    }

    /// Users' scripts parse `detail_json`, so it must match the golden file of released output.
    #[test]
    fn detail_json_is_stable() {
        let encoded: String = samples::events()
            .into_iter()
            .map(|event| encode_event(EntryNo(3), &leaf(event)))
            .map(|event| format!("{} {}\n", event.kind, event.detail_json))
            .collect();
        let released = include_str!("../tests/golden/detail_json.txt");
        for (actual, expected) in encoded.lines().zip(released.lines()) {
            assert_eq!(actual, expected);
        }
        assert!(encoded.starts_with(released), "a kind is missing");
    }

    #[test]
    fn party_names_are_never_in_clear_text() {
        let announced = Event::Announced {
            inspection: InspectionNo(1),
            announcement: samples::announcement(),
            findings: Vec::new(),
        };
        let encoded = encode_event(EntryNo(3), &leaf(announced)).encode_to_vec();
        let name = samples::PARTY.as_bytes();
        assert!(!encoded.windows(name.len()).any(|part| part == name));
    }

    #[test]
    fn entry_hash_matches_leaf_bytes() {
        for actor in samples::actors() {
            let text = actor.to_string();
            let leaf = Leaf {
                actor,
                ..leaf(samples::events().remove(0))
            };
            let bytes = leaf.bytes();
            let encoded = encode_entry(Audience::default(), EntryNo(0), &bytes, &leaf);
            assert_eq!(encoded.leaf, bytes);
            assert_eq!(encoded.leaf_hash, leaf_hash(&bytes).0.as_slice());
            assert_eq!(encoded.event.unwrap().actor.unwrap().text, text);
        }
    }
}
