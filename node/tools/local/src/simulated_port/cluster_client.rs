//! The simulated port's cluster client, with timeouts and failover between nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use portcullis_client::{call, channel};
use portcullis_domain::id::Digest;
use portcullis_domain::policy::Policy;
use portcullis_proto::{Call, v1 as pb};
use portcullis_wire::policy::encode_policy;
use tonic::Status;
use tonic::transport::Channel;

/// Timeout of one call.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Timeout of a status request.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
/// Write attempts per node.
const WRITE_ATTEMPTS: usize = 3;

/// The nodes, in failover order.
#[derive(Debug, Clone)]
pub struct Nodes {
    channels: Vec<(String, Channel)>,
    /// The index of the node that last responded, which is tried first.
    responsive: Arc<AtomicUsize>,
}

impl Nodes {
    /// Connects lazily to these nodes.
    pub fn new(addresses: &[String]) -> Self {
        Self {
            channels: addresses
                .iter()
                .map(|address| (address.clone(), channel(address)))
                .collect(),
            responsive: Arc::default(),
        }
    }

    /// The n-th node's channel, wrapping around.
    pub fn nth(&self, n: usize) -> Channel {
        self.channels[n % self.channels.len()].1.clone()
    }

    /// Returns a channel to the node at `address`, creating one if the node joined after this client was built.
    pub fn channel_to(&self, address: &str) -> Channel {
        let known = self.channels.iter().find(|(known, _)| known == address);
        known.map_or_else(|| channel(address), |(_, channel)| channel.clone())
    }

    /// Returns the cluster status from the first node that responds.
    pub async fn status(&self) -> Result<pb::GetStatusResponse, Status> {
        self.call_with_failover(&pb::GetStatusRequest {}, 1, STATUS_TIMEOUT)
            .await
    }

    /// Each node's own status.
    pub async fn node_statuses(&self) -> Vec<Result<pb::GetNodeStatusResponse, Status>> {
        let mut all = Vec::new();
        for (_, channel) in &self.channels {
            all.push(call(channel, &pb::GetNodeStatusRequest {}, CALL_TIMEOUT).await);
        }
        all
    }

    /// Tries each node in turn, up to `rounds` times. Returns the first successful response, or the last error.
    async fn call_with_failover<R: Call>(
        &self,
        request: &R,
        rounds: usize,
        timeout: Duration,
    ) -> Result<R::Answer, Status> {
        let mut last_error = Status::unavailable("there are no nodes");
        let first = self.responsive.load(Ordering::Relaxed);
        for index in first..first + rounds * self.channels.len() {
            match call(&self.nth(index), request, timeout).await {
                Ok(response) => {
                    self.responsive.store(index % self.channels.len(), Ordering::Relaxed);
                    return Ok(response);
                }
                Err(status) => last_error = status,
            }
        }
        Err(last_error)
    }

    /// Returns the response of the first node that serves the read.
    pub(super) async fn read<R: Call>(&self, request: &R) -> Result<R::Answer, Status> {
        self.call_with_failover(request, 1, CALL_TIMEOUT).await
    }

    /// Sends a write to the first node that accepts it.
    pub async fn write<R: Call>(&self, request: &R) -> Result<(), Status> {
        self.call_with_failover(request, WRITE_ATTEMPTS, CALL_TIMEOUT)
            .await
            .map(drop)
    }

    /// Uploads a manifest risk model.
    pub async fn add_model(&self, model: &'static [u8]) -> Result<(), Status> {
        let digest = Digest::of(model).to_string();
        let request = pb::AddModelRequest {
            context: Some(demo_context(&format!("model-{}", digest.get(..16).unwrap_or(&digest)))),
            model: model.into(),
        };
        self.write(&request).await
    }

    /// Activates a policy.
    pub async fn activate(&self, policy: &Policy, reason: &str) -> Result<(), Status> {
        let request = pb::ActivatePolicyRequest {
            context: Some(demo_context("policy")),
            policy: Some(encode_policy(policy)),
            reason: reason.to_owned(),
        };
        self.write(&request).await
    }

    /// All inspections, without details.
    pub async fn inspections(&self) -> Result<Vec<pb::Inspection>, Status> {
        let mut last_error = Status::unavailable("there are no nodes");
        for (_, channel) in &self.channels {
            match list_inspections(channel).await {
                Ok(all) => return Ok(all),
                Err(status) => last_error = status,
            }
        }
        Err(last_error)
    }
}

/// The request context of a simulated write.
pub fn demo_context(request_id: &str) -> pb::RequestContext {
    pb::RequestContext {
        source: "simulated-terminal".to_owned(),
        request_id: request_id.to_owned(),
        principal: "demo".to_owned(),
    }
}

/// Returns the ID of the node that currently runs `lane`.
pub fn lane_host(lane: u32, status: &pb::GetStatusResponse) -> Option<u64> {
    let key = Some(pb::ActorKey {
        key: Some(pb::actor_key::Key::Lane(lane)),
    });
    status
        .placements
        .iter()
        .find(|placed| placed.live && placed.key == key)
        .map(|placed| placed.node)
}

async fn list_inspections(channel: &Channel) -> Result<Vec<pb::Inspection>, Status> {
    let mut all = Vec::new();
    let mut page_token = String::new();
    loop {
        let request = pb::ListInspectionsRequest {
            page_size: 500,
            page_token,
            consistency: pb::Consistency::Quorum.into(),
            view: pb::InspectionView::Basic.into(),
            ..pb::ListInspectionsRequest::default()
        };
        let page = call(channel, &request, CALL_TIMEOUT).await?;
        all.extend(page.inspections);
        if page.next_page_token.is_empty() {
            return Ok(all);
        }
        page_token = page.next_page_token;
    }
}
