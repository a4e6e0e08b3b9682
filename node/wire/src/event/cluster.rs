//! Encodes the details of events about cluster membership, versions and actor placement.

use portcullis_domain::event::{Event, events_outside};
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1::event::{self as of, Details};

use crate::announcement::encode_digest;
use crate::audience::Audience;
use crate::policy::encode_policy_for;
use crate::vocabulary::encode_actor_key;

/// Encodes an event of the `Cluster` area. Returns `None` for other events.
pub(super) fn encode_details(event: &Event, audience: Audience) -> Option<Details> {
    let numbers = |inspections: &[InspectionNo]| inspections.iter().map(|inspection| inspection.0).collect();
    Some(match event {
        Event::Founded { cluster, policy } => Details::Founded(of::Founded {
            cluster_id: cluster.to_string(),
            policy: Some(encode_policy_for(audience, policy)),
            policy_sha256: encode_digest(&policy.digest()),
        }),
        Event::NodeUp {
            node,
            boot,
            capacity,
            version,
            aborted,
        } => Details::NodeUp(of::NodeUp {
            node: node.0,
            boot: boot.0,
            capacity: *capacity,
            version: *version,
            aborted: numbers(aborted),
        }),
        Event::NodeDown { node, boot, aborted } => Details::NodeDown(of::NodeDown {
            node: node.0,
            boot: boot.0,
            aborted: numbers(aborted),
        }),
        Event::Placed {
            key,
            epoch,
            node,
            boot,
            aborted,
        } => Details::Placed(of::Placed {
            key: Some(encode_actor_key(key)),
            epoch: epoch.0,
            node: node.0,
            boot: boot.0,
            aborted: numbers(aborted),
        }),
        Event::VersionActivated { version } => Details::VersionActivated(of::VersionActivated { version: *version }),
        Event::NodeEnrolled {
            node,
            incarnation,
            address,
        } => Details::NodeEnrolled(of::NodeEnrolled {
            node: node.0,
            incarnation: incarnation.0.to_vec().into(),
            address: address.clone(),
        }),
        Event::StandbyEnrolled {
            node,
            incarnation,
            address,
        } => Details::StandbyEnrolled(of::StandbyEnrolled {
            node: node.0,
            incarnation: incarnation.0.to_vec().into(),
            address: address.clone(),
        }),
        Event::NodeDrained { node } => Details::NodeDrained(of::NodeDrained { node: node.0 }),
        Event::NodeUndrained { node } => Details::NodeUndrained(of::NodeUndrained { node: node.0 }),
        Event::NodeRemoved { node } => Details::NodeRemoved(of::NodeRemoved { node: node.0 }),
        Event::Restored {
            cluster,
            former,
            size,
            root,
        } => Details::Restored(of::Restored {
            cluster_id: cluster.to_string(),
            former_cluster_id: former.to_string(),
            former_size: *size,
            former_root: encode_digest(root),
        }),
        Event::NodeZoneSet { node, zone } => Details::NodeZoneSet(of::NodeZoneSet {
            node: node.0,
            zone: zone.clone(),
        }),
        events_outside!(Cluster) => return None,
    })
}
