//! The simulated terminal operating system, which announces containers.

use std::sync::Arc;

use portcullis_domain::id::Timestamp;
use portcullis_proto::v1 as pb;
use portcullis_simulator::Visit;
use tokio::sync::Semaphore;

use super::port::SimulatedPort;

/// Announces each container when it is due, retrying until the cluster responds.
pub async fn announce_all(port: Arc<SimulatedPort>, visits: impl Iterator<Item = Visit>) {
    let plan_start = port.clock.now();
    let in_flight = Arc::new(Semaphore::new(16));
    for visit in visits {
        let due = plan_start.plus_millis(visit.ready_after_ms);
        let wait = due.millis_since(port.clock.now());
        tokio::select! {
            () = port.stop.cancelled() => return,
            () = tokio::time::sleep(port.clock.rate.real_duration(wait)) => {}
        }
        let Ok(permit) = in_flight.clone().acquire_owned().await else {
            return;
        };
        let request = announcement(&visit, plan_start);
        let (port, first_node_index) = (port.clone(), visit.index as usize);
        tokio::spawn(async move {
            let _permit = permit;
            announce(&port, request, first_node_index).await;
        });
    }
}

/// Builds the announcement request for `visit`, for a plan that starts at `plan_start`.
pub fn announcement(visit: &Visit, plan_start: Timestamp) -> pb::AnnounceRequest {
    pb::AnnounceRequest {
        context: Some(pb::RequestContext {
            source: "simulated-terminal".to_owned(),
            request_id: format!("visit-{}", visit.index),
            principal: "simulated-terminal".to_owned(),
        }),
        announcement: Some(portcullis_wire::announcement::encode_announcement(
            &visit.announcement_for_start(plan_start),
        )),
    }
}

/// Sends an announcement, retrying on each node in turn until it is accepted or refused.
pub async fn announce(port: &SimulatedPort, request: pb::AnnounceRequest, first_node_index: usize) {
    if let Err(status) = port.write(&request, first_node_index).await {
        tracing::error!(%status, "an announcement was refused");
    }
}
