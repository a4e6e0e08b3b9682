//! Simulates a risk analyst who activates new policies while containers are being screened, and occasionally submits an
//! invalid policy.

use portcullis_domain::evidence::Modality;
use portcullis_domain::image_review::ImageReviewPolicy;
use portcullis_domain::selection::{CERTAIN_PPM, SelectionPolicy};
use portcullis_proto::v1 as pb;
use portcullis_wire::policy::{decode_policy, encode_policy};
use prost::Message as _;
use rand::RngExt as _;
use rand::seq::IndexedMutRandom as _;

use super::client::Client;
use crate::history::Request;
use crate::write::CallOutcome;

/// Maximum change to a threshold, in milli-decibans (a unit of log odds).
const MAX_THRESHOLD_SHIFT: i32 = 3_000;

/// Changes the policy periodically, and idles once the workload winds down.
pub(super) async fn run(mut client: Client) {
    let mut policy_number = 0;
    // A policy with a selection section scans only some containers. The cluster refuses such a policy until the newest
    // cluster version is active, so retry until it is accepted.
    let mut selection_pending = client.shared.options.selective;
    loop {
        let options = &client.shared.options;
        let pause = match selection_pending {
            true => options.pause,
            false => options.operator_pause * 2,
        };
        client.pause(pause).await;
        if client.shared.is_winding_down() || !client.shared.operators_enabled() {
            continue;
        }
        let Some(active) = fetch_active_policy(&mut client).await else {
            continue;
        };
        policy_number += 1;
        let active = match client.shared.options.selective {
            true => with_selection(&mut client, active, selection_pending),
            false => active,
        };
        let policy = mutate_policy(&mut client, active, policy_number);
        if client.shared.options.rollouts && !selection_pending && client.rng.random_ratio(3, 4) {
            super::rollout::start_candidate(&mut client, policy).await;
            continue;
        }
        let context = client.context("risk", "analyst");
        let request = Request::ActivatePolicy(pb::ActivatePolicyRequest {
            context,
            policy: Some(policy),
            reason: "what officers found last week".to_owned(),
        });
        selection_pending &= !matches!(client.write(request).await, CallOutcome::Applied(_));
    }
}

/// Reads the active policy from a random node. The result may be stale.
async fn fetch_active_policy(client: &mut Client) -> Option<pb::Policy> {
    let consistency = [pb::Consistency::Local, pb::Consistency::Lease, pb::Consistency::Quorum];
    let request = Request::GetPolicy(pb::GetPolicyRequest {
        consistency: consistency[client.rng.random_range(0..3)].into(),
        ..pb::GetPolicyRequest::default()
    });
    let CallOutcome::Applied(bytes) = client.send(request).await else {
        return None;
    };
    pb::GetPolicyResponse::decode(&*bytes).ok()?.policy
}

/// Gives the policy new random sampling rates, high enough to matter in a short run. Sometimes adds a passive check (a
/// radiation portal that every container passes), and occasionally disables selection so that everything is scanned.
fn with_selection(client: &mut Client, active: pb::Policy, is_first_activation: bool) -> pb::Policy {
    let Ok(mut policy) = decode_policy(active.clone()) else {
        return active;
    };
    let rng = &mut client.rng;
    let section = SelectionPolicy {
        random_scan_ppm: rng.random_range(150_000..350_000),
        random_examination_ppm: rng.random_range(100_000..250_000),
        passive: Vec::from_iter(rng.random_ratio(1, 4).then_some(Modality::Radiation)),
        ..SelectionPolicy::with_budget(600_000)
    };
    policy.selection = (is_first_activation || rng.random_ratio(7, 8)).then_some(section);
    policy.image_review = client.shared.options.image_review.then(|| ImageReviewPolicy {
        share_ppm: CERTAIN_PPM
            / if is_first_activation || rng.random_ratio(3, 4) {
                1
            } else {
                2
            },
        second_read_ppm: CERTAIN_PPM / 2,
        ..ImageReviewPolicy::default()
    });
    encode_policy(&policy)
}

/// Changes one randomly chosen setting of the policy.
fn mutate_policy(client: &mut Client, mut policy: pb::Policy, policy_number: u32) -> pb::Policy {
    policy.name = format!("drill {policy_number}");
    if let Some(stopping) = policy.stopping.as_mut().filter(|_| client.shared.options.early_stops) {
        // A pass stops early only if its scores are this far below the review threshold. The simulated sensors never
        // reach the margin of the initial policy, so remove the margin.
        stopping.release_margin_milli_decibans = 0;
    }
    let make_invalid = client.misbehaves(|rates| rates.wrong_moment);
    match client.rng.random_range(0..3) {
        0 if make_invalid => policy.passes_max = 0,
        0 => policy.passes_max = client.rng.random_range(1..=4),
        1 => {
            if let Some(stopping) = &mut policy.stopping {
                stopping.least_samples = client.rng.random_range(1..=20);
            }
        }
        _ => {
            let shift = client.rng.random_range(-MAX_THRESHOLD_SHIFT..=MAX_THRESHOLD_SHIFT);
            if let Some(family) = policy.families.choose_mut(&mut client.rng) {
                let review_threshold = family.review_milli_decibans + shift;
                family.review_milli_decibans = match make_invalid {
                    true => family.exam_milli_decibans + 1,
                    false => review_threshold.min(family.exam_milli_decibans),
                };
            }
        }
    }
    policy
}
