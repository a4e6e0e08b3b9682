//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use portcullis_config::{FaultTrigger, NodeConfig, PortClock};
use portcullis_domain::id::{ClusterId, InspectionNo, LaneId};
use portcullis_proto::v1 as pb;
use portcullis_simulator::{PortPlan, SensorSet};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::transport::Channel;

use crate::certificates::Certificates;
use crate::cluster::{Cluster, ClusterSpec};
use crate::process::Server;
use crate::simulated_port::{DrillCoordinator, Nodes, SimulatedPort};

#[doc(hidden)]
impl Certificates {
    pub async fn grant(&self, addresses: &[String]) -> anyhow::Result<()> {
        self.grant_roles(addresses).await
    }
    pub fn operator(&self) -> PathBuf {
        self.operator_certificate()
    }
    pub async fn people(&self, address: &str) -> anyhow::Result<Vec<String>> {
        self.login_instructions(address).await
    }
}

#[doc(hidden)]
impl Cluster {
    pub fn lay_out(spec: &ClusterSpec) -> anyhow::Result<Self> {
        Self::prepare(spec)
    }
    pub fn ended(&mut self) -> anyhow::Result<Vec<u64>> {
        self.reap_exited()
    }
}

#[doc(hidden)]
impl Server {
    pub fn nodes(
        dir: &Path,
        cluster: ClusterId,
        addresses: &BTreeMap<u64, SocketAddr>,
        overrides: &[String],
        adjust: impl Fn(&mut NodeConfig),
    ) -> anyhow::Result<BTreeMap<u64, Self>> {
        Self::configure_nodes(dir, cluster, addresses, overrides, adjust)
    }
    pub fn age(&self) -> Duration {
        self.uptime()
    }
    pub fn ended(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        self.take_exit_status()
    }
}

#[doc(hidden)]
impl Nodes {
    pub fn at(&self, address: &str) -> Channel {
        self.channel_to(address)
    }
    pub async fn each(&self) -> Vec<Result<pb::GetNodeStatusResponse, Status>> {
        self.node_statuses().await
    }
}

#[doc(hidden)]
impl SimulatedPort {
    pub fn playing(plan: PortPlan, outfit: SensorSet, clock: PortClock, nodes: Nodes, stop: CancellationToken) -> Self {
        Self::from_plan(plan, outfit, clock, nodes, stop)
    }
    pub fn in_scene(self, drill: Arc<DrillCoordinator>) -> Self {
        self.with_drill(drill)
    }
    pub fn telling(self, done: mpsc::UnboundedSender<(InspectionNo, Instant)>) -> Self {
        self.with_pass_end_sender(done)
    }
}

#[doc(hidden)]
impl DrillCoordinator {
    pub fn spoiled(&self) -> u32 {
        self.faulty_passes()
    }
    pub async fn hold(&self, moment: FaultTrigger) -> bool {
        self.pause_at(moment).await
    }
    pub fn go_on(&self) {
        self.resume()
    }
    pub async fn lane(&self) -> Option<LaneId> {
        self.wait_for_first_lane().await
    }
    pub async fn reach(&self, moment: FaultTrigger) {
        self.pause_if_requested(moment).await
    }
}
