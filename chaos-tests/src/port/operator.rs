//! A simulated operator who closes, opens and redefines busy lanes, drains nodes, transfers leadership and sets
//! retention rules.

use std::collections::BTreeSet;
use std::sync::Arc;

use portcullis_domain::id::LaneId;
use portcullis_domain::lane::LaneSpec;
use portcullis_proto::v1 as pb;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::client::{Client, is_final_refusal};
use crate::history::Request;
use crate::write::CallOutcome;

/// Lanes and nodes that the operator has yet to return to service.
#[derive(Default)]
struct OutOfService {
    closed: BTreeSet<LaneId>,
    drained: BTreeSet<u64>,
}

/// Performs random operations until aborted. Once the workload winds down, only returns lanes and nodes to service.
pub(super) async fn run(mut client: Client, lanes: Vec<LaneSpec>) {
    let mut out_of_service = OutOfService::default();
    if client.shared.options.archive {
        // Refused until the new cluster has activated the latest cluster version.
        while !matches!(set_retention(&mut client).await, CallOutcome::Applied(_)) {
            client.pause(client.shared.options.pause).await;
        }
    }
    loop {
        client.pause(client.shared.options.operator_pause).await;
        if client.shared.is_winding_down() || !client.shared.operators_enabled() {
            return_to_service(&mut client, &mut out_of_service).await;
            continue;
        }
        let Some(lane) = lanes.choose(&mut client.rng) else {
            return;
        };
        match client.rng.random_range(0..6) {
            // Close at most one lane, so that the port keeps making progress.
            0 if out_of_service.closed.is_empty() && lanes.len() > 1 => {
                out_of_service.closed.insert(lane.id);
                send_as_operator(&mut client, |context| close_lane_request(lane.id, context)).await;
            }
            1 => redefine(&mut client, lane).await,
            2 => {
                let nodes = client.shared.nodes.ids();
                let target = nodes.choose(&mut client.rng).copied();
                let context = client.context("operations", "operator");
                let request = pb::TransferLeaderRequest { context, node: target };
                client.send(Request::TransferLeader(request)).await;
            }
            3 if out_of_service.drained.is_empty() => {
                let nodes = client.shared.nodes.ids();
                if let Some(node) = nodes.choose(&mut client.rng).copied().filter(|_| nodes.len() > 1) {
                    out_of_service.drained.insert(node);
                    send_as_operator(&mut client, |context| {
                        Request::DrainNode(pb::DrainNodeRequest { context, node })
                    })
                    .await;
                }
            }
            4 if client.shared.options.archive => {
                set_retention(&mut client).await;
            }
            _ => return_to_service(&mut client, &mut out_of_service).await,
        }
    }
}

/// Changes the lane's usual pass duration. Refused while a container is in the lane.
async fn redefine(client: &mut Client, lane: &LaneSpec) {
    let spec = LaneSpec {
        usual_pass_s: client.rng.random_range(80..120),
        ..lane.clone()
    };
    let definition = Some(portcullis_wire::lane::encode_lane_spec(&spec));
    send_as_operator(client, |context| {
        Request::DefineLane(pb::DefineLaneRequest { context, definition })
    })
    .await;
}

/// Sets a free-space target that the disks never meet, so that the nodes keep archiving or deleting raw readings.
async fn set_retention(client: &mut Client) -> CallOutcome {
    let rules = pb::Retention {
        free_percent: Some(50),
        archive: client.rng.random_ratio(2, 3),
        ..pb::Retention::default()
    };
    send_as_operator(client, |context| {
        Request::SetRetention(pb::SetRetentionRequest {
            context,
            retention: Some(rules),
            reason: "disks are short".to_owned(),
            replaces: None,
        })
    })
    .await
}

async fn return_to_service(client: &mut Client, out_of_service: &mut OutOfService) {
    for lane in out_of_service.closed.clone() {
        let response = send_as_operator(client, |context| {
            Request::OpenLane(pb::OpenLaneRequest {
                context,
                lane: lane.0,
                reason: String::new(),
            })
        })
        .await;
        if is_final_outcome(&response) {
            out_of_service.closed.remove(&lane);
        }
    }
    for node in out_of_service.drained.clone() {
        let response = send_as_operator(client, |context| {
            Request::UndrainNode(pb::UndrainNodeRequest { context, node })
        })
        .await;
        if is_final_outcome(&response) {
            out_of_service.drained.remove(&node);
        }
    }
}

/// Returns true if the request was applied or permanently refused, for example because the node has left.
fn is_final_outcome(response: &CallOutcome) -> bool {
    match response {
        CallOutcome::Applied(_) => true,
        CallOutcome::Refused(reason) => is_final_refusal(reason),
        CallOutcome::Unknown => false,
    }
}

fn close_lane_request(lane: LaneId, context: Option<pb::RequestContext>) -> Request {
    Request::CloseLane(pb::CloseLaneRequest {
        context,
        lane: lane.0,
        reason: "the road is wet".to_owned(),
    })
}

async fn send_as_operator(
    client: &mut Client,
    request: impl FnOnce(Option<pb::RequestContext>) -> Request,
) -> CallOutcome {
    let context = client.context("operations", "operator");
    client.send_with_retries(&Arc::new(request(context))).await
}
