//! Runs a demo fault as a drill: the fault is recorded in the log and injected by the target node itself. The demo's
//! traffic provides the load.

use std::time::Duration;

use portcullis_client::call;
use portcullis_domain::drill::DURATION_MAX_MS;
use portcullis_local::process::Server;
use portcullis_proto::v1::{self as pb, fault::Kind};
use portcullis_server::platform::faults::PROCESS_FAULT_DELAY;
use tonic::Status;

use crate::cli::{FaultKind, FaultSpec};
use crate::simulated_port::{CALL_TIMEOUT, Nodes, demo_context};

/// The name of a drill that the console's lane board begins, up to the id of the node to kill.
const KILL_REQUEST_PREFIX: &str = "demo-kill-node-";

/// A drill run by the demo, identified by its log entry.
pub(super) struct Drill {
    entry: u64,
}

impl Drill {
    /// Takes over a running drill in which a visitor asks for a node to be killed. Also returns that node.
    pub(super) fn from_kill_request(running: &pb::Drill) -> Option<(Self, u64)> {
        let node = running.name.strip_prefix(KILL_REQUEST_PREFIX)?.parse().ok()?;
        Some((Self { entry: running.entry }, node))
    }

    /// Starts the drill and returns once the fault is active. The drill expires after `ttl_ms` on the simulated port's
    /// clock.
    ///
    /// # Errors
    /// Fails if the cluster rejects the drill, as a two-node cluster does, or if the node rejects the fault.
    pub(super) async fn begin(
        spec: FaultSpec,
        duration: Duration,
        ttl_ms: u64,
        node: &Server,
        nodes: &Nodes,
    ) -> Result<Self, Status> {
        let (action_toml, kind) = match spec.kind {
            FaultKind::KillLeader | FaultKind::KillLaneHost => ("does = \"end\"".to_owned(), Kind::End(true)),
            FaultKind::PauseLaneHost => (
                format!("does = \"stall\"\nlasts_s = {}", duration.as_secs()),
                Kind::Stall(true),
            ),
        };
        let (name, id) = (spec.kind.as_str(), node.id);
        let plan = format!(
            "name = \"{name}\"\nabout = \"demo --fault {spec}\"\n\n[[faults]]\non = \"node-{id}\"\n{action_toml}\n\n\
             [holds]\nsilent_at_most_ms = 60000\nback_within_s = 60\n"
        );
        let begin = pb::BeginDrillRequest {
            context: Some(demo_context(&format!("drill-{:016x}", rand::random::<u64>()))),
            name: name.to_owned(),
            plan,
            lasts_ms: ttl_ms.clamp(1, DURATION_MAX_MS),
        };
        let channel = nodes.channel_to(&node.address);
        let applied = call(&channel, &begin, CALL_TIMEOUT).await?.applied;
        let drill = Self {
            entry: applied.and_then(|applied| applied.entry).unwrap_or_default(),
        };
        let fault = pb::SetFaultRequest {
            drill: drill.entry,
            fault: Some(pb::Fault { kind: Some(kind) }),
            lasts_ms: duration.as_millis() as u32,
            number: 0,
        };
        let set_fault = async {
            // A quorum read ensures that the node has applied the start of the drill.
            let head = pb::GetHeadRequest {
                consistency: pb::Consistency::Quorum.into(),
            };
            call(&channel, &head, CALL_TIMEOUT).await?;
            call(&channel, &fault, CALL_TIMEOUT).await
        };
        if let Err(status) = set_fault.await {
            drill
                .end(pb::DrillVerdict::Aborted, "the node did not accept the fault", nodes)
                .await?;
            return Err(status);
        }
        tokio::time::sleep(PROCESS_FAULT_DELAY).await;
        Ok(drill)
    }

    /// Ends the drill and records its verdict in the log.
    pub(super) async fn end(self, verdict: pb::DrillVerdict, reason: &str, nodes: &Nodes) -> Result<(), Status> {
        let request = pb::EndDrillRequest {
            context: Some(demo_context(&format!("drill-{}-end", self.entry))),
            verdict: verdict.into(),
            reason: reason.to_owned(),
            drill: Some(self.entry),
        };
        nodes.write(&request).await
    }
}
