//! Encodes the details of events about cluster membership, versions and actor placement.

use portcullis_domain::event::{Event, events_outside};
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1::InstallationStored;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::encode_digest;
use crate::audience::Audience;
use crate::installation::encode_request;
use crate::policy::encode_policy_for;
use crate::vocabulary::encode_actor_key;

/// Encodes an event of the `Cluster` area. Returns `None` for other events.
pub(super) fn encode_details(event: &Event, audience: Audience) -> Option<Details> {
    let inspection_numbers = |inspections: &[InspectionNo]| inspections.iter().map(|inspection| inspection.0).collect();
    Some(match event {
        // The cluster was bootstrapped.
        Event::Founded { cluster, policy } => Details::Founded(pb_event::Founded {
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
        } => Details::NodeUp(pb_event::NodeUp {
            node: node.0,
            boot: boot.0,
            capacity: *capacity,
            version: *version,
            aborted: inspection_numbers(aborted),
        }),
        Event::NodeDown { node, boot, aborted } => Details::NodeDown(pb_event::NodeDown {
            node: node.0,
            boot: boot.0,
            aborted: inspection_numbers(aborted),
        }),
        Event::Placed {
            key,
            epoch,
            node,
            boot,
            aborted,
        } => Details::Placed(pb_event::Placed {
            key: Some(encode_actor_key(key)),
            epoch: epoch.0,
            node: node.0,
            boot: boot.0,
            aborted: inspection_numbers(aborted),
        }),
        Event::VersionActivated { version } => {
            Details::VersionActivated(pb_event::VersionActivated { version: *version })
        }
        // `incarnation` identifies the node's data directory.
        Event::NodeEnrolled {
            node,
            incarnation,
            address,
        } => Details::NodeEnrolled(pb_event::NodeEnrolled {
            node: node.0,
            incarnation: incarnation.0.to_vec().into(),
            address: address.clone(),
        }),
        Event::StandbyEnrolled {
            node,
            incarnation,
            address,
        } => Details::StandbyEnrolled(pb_event::StandbyEnrolled {
            node: node.0,
            incarnation: incarnation.0.to_vec().into(),
            address: address.clone(),
        }),
        Event::NodeDrained { node } => Details::NodeDrained(pb_event::NodeDrained { node: node.0 }),
        Event::NodeUndrained { node } => Details::NodeUndrained(pb_event::NodeUndrained { node: node.0 }),
        Event::NodeRemoved { node } => Details::NodeRemoved(pb_event::NodeRemoved { node: node.0 }),
        Event::Restored {
            cluster,
            former,
            size,
            root,
        } => Details::Restored(pb_event::Restored {
            cluster_id: cluster.to_string(),
            former_cluster_id: former.to_string(),
            former_size: *size,
            former_root: encode_digest(root),
        }),
        Event::NodeZoneSet { node, zone } => Details::NodeZoneSet(pb_event::NodeZoneSet {
            node: node.0,
            zone: zone.clone(),
        }),
        Event::InstallationStored { version, .. } => {
            Details::InstallationStored(InstallationStored { version: *version })
        }
        Event::CertificateRequested { node, public_key } => {
            Details::CertificateRequested(encode_request(*node, public_key))
        }
        events_outside!(Cluster) => return None,
    })
}
