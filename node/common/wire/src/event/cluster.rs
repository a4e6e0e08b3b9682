//! Encodes the details of events about cluster membership, versions and actor placement.

use portcullis_domain::event::Event;
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1::InstallationStored;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::encode_digest;
use crate::audience::Audience;
use crate::installation::encode_request;
use crate::policy::encode_policy_for;
use crate::vocabulary::encode_actor_key;

/// Encodes an event of the `Cluster` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event, audience: Audience) -> Option<Details> {
    let inspection_numbers = |inspections: &[InspectionNo]| inspections.iter().map(|inspection| inspection.0).collect();
    Some(match event {
        // The cluster was bootstrapped.
        Event::Founded { cluster, policy } => Details::Founded(pb_event::Founded {
            cluster_id: cluster.to_string(),
            policy: Some(encode_policy_for(audience, policy)),
            policy_sha256: encode_digest(&policy.digest()),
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
        Event::InstallationStored { version, .. } => {
            Details::InstallationStored(InstallationStored { version: *version })
        }
        Event::CertificateRequested { node, public_key } => {
            Details::CertificateRequested(encode_request(*node, public_key))
        }
        _ => return None,
    })
}
