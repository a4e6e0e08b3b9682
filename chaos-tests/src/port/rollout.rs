//! Rolls out candidate policies, in shadow mode or as a canary whose hold rate may fall outside the allowed band.

use portcullis_proto::v1 as pb;
use portcullis_wire::policy::decode_policy;
use rand::RngExt as _;

use super::client::Client;
use crate::history::Request;

/// Stops the current rollout and starts a new one with a much stricter or much more lenient variant of `policy`.
pub(super) async fn start_candidate(client: &mut Client, mut policy: pb::Policy) {
    let lenient = client.rng.random_ratio(2, 3);
    for family in &mut policy.families {
        match lenient {
            true => (family.review_milli_decibans, family.exam_milli_decibans) = (300_000, 300_000),
            false => family.review_milli_decibans = -300_000,
        }
    }
    policy.required.retain(|_| !lenient);
    let Ok(digest) = decode_policy(policy.clone()).map(|policy| policy.digest()) else {
        return;
    };
    let canary = pb::Canary {
        share_ppm: client.rng.random_range(500_000..=1_000_000),
        lanes: Vec::new(),
        band: Some(pb::HoldRateBand {
            low_ppm: 50_000,
            high_ppm: 100_000,
        }),
    };
    let reason = "a trial".to_owned();
    let requests = [
        Request::StopRollout(pb::StopRolloutRequest {
            context: client.context("risk", "analyst"),
            reason: reason.clone(),
        }),
        Request::ProposePolicy(pb::ProposePolicyRequest {
            context: client.context("risk", "analyst"),
            policy: Some(policy),
            evaluation: None,
        }),
        Request::StartRollout(pb::StartRolloutRequest {
            context: client.context("risk", "analyst"),
            sha256: digest.0.to_vec().into(),
            canary: client.rng.random_ratio(3, 4).then_some(canary),
            reason,
        }),
    ];
    for request in requests {
        client.write(request).await;
    }
}
