//! Collects the data from a run that the invariant checkers need.

pub(crate) mod decoded_log;
mod readings;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Context as _;
use futures::StreamExt as _;
use portcullis_domain::id::Digest;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::log_service_client::LogServiceClient;
use prost::Message as _;
use tonic::transport::Channel;

use crate::cluster::request_with_timeout;
use crate::history::{History, Request};
use crate::port::Nodes;
use crate::write::CallOutcome;

pub use decoded_log::{DecodedLog, LogReplay};

const CONCURRENT_REQUESTS: usize = 32;

/// The input to the invariant checkers.
#[derive(Debug, Clone, Default)]
pub struct Evidence {
    /// The clients' operations and observations.
    pub history: History,
    /// Each node's final log, as encoded leaves from entry 0, by node id.
    pub logs: BTreeMap<u64, Vec<Vec<u8>>>,
    /// The nodes that store an intact copy of each raw reading that the log references, by digest.
    pub readings: BTreeMap<Digest, Vec<u64>>,
    /// Readings that were retrieved from the archive or are still on a node.
    pub archived: BTreeSet<Digest>,
    /// Log heads reported by nodes, in addition to those in the history.
    pub heads: Vec<Head>,
    /// When each log size was first observed on any node. Empty if the nodes were not sampled.
    pub applied: BTreeMap<u64, Duration>,
    /// Periods in which every node must have detected the loss of quorum. No barrier may open during them.
    pub cut_off: Vec<QuorumOutage>,
    /// Recovery times after faults.
    pub recoveries: Vec<Recovery>,
    /// Samples of bounded metrics, such as queue lengths.
    pub figures: Vec<BoundedMetric>,
    /// How far a call may overrun its deadline because of machine or simulation overhead.
    pub slack: Duration,
}

/// The log size and root reported by a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Head {
    /// The reporting node.
    pub node: u64,
    /// Number of entries.
    pub size: u64,
    /// The Merkle root of those entries.
    pub root: Digest,
}

/// A period without a quorum. Times are relative to the start of the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuorumOutage {
    /// The start of the fault plus the time that nodes need to detect it.
    pub from: Duration,
    /// The end of the period.
    pub until: Duration,
}

/// The cluster's recovery after a group of faults. Times are relative to the start of the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recovery {
    /// When the last fault was healed.
    pub healed: Duration,
    /// When the first write sent after `healed` was applied.
    pub served: Option<Duration>,
    /// Maximum time from `healed` to `served`.
    pub serve_within: Duration,
    /// When all announced inspections were concluded. Set only for the last recovery, after which the workload stops
    /// announcing containers.
    pub concluded: Option<Duration>,
    /// Maximum time from `healed` to `concluded`, or `None` if the workload continued.
    pub conclude_within: Option<Duration>,
}

/// A sample of a metric with an upper bound, such as a queue length.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BoundedMetric {
    /// The sampled node.
    pub node: u64,
    /// The metric's name.
    pub name: String,
    /// The observed value.
    pub value: u64,
    /// The maximum allowed value.
    pub limit: u64,
}

impl Evidence {
    /// Waits until the nodes agree on the log size and root, then collects their logs and readings. If they never
    /// agree, collects the diverging logs, which the replica agreement check (invariant P6) then reports.
    ///
    /// # Errors
    /// Fails if a node does not respond within `timeout`.
    pub async fn gather(history: History, nodes: &Nodes, timeout: Duration) -> anyhow::Result<Self> {
        let give_up_at = tokio::time::Instant::now() + timeout;
        let mut evidence = Self {
            history,
            ..Self::default()
        };
        loop {
            evidence.gather_logs(nodes, timeout).await?;
            (evidence.readings, evidence.archived) = readings::gather(nodes, evidence.reference_log(), timeout).await?;
            // Retention may have deleted readings in the meantime, which adds log entries. If so, collect again.
            let unchanged = fetch_heads(nodes, timeout).await? == evidence.heads;
            if unchanged || tokio::time::Instant::now() > give_up_at {
                return Ok(evidence);
            }
        }
    }

    async fn gather_logs(&mut self, nodes: &Nodes, timeout: Duration) -> anyhow::Result<()> {
        let give_up_at = tokio::time::Instant::now() + timeout;
        let heads = loop {
            let heads = fetch_heads(nodes, timeout).await;
            let agree = |heads: &[Head]| {
                heads
                    .windows(2)
                    .all(|pair| (pair[0].size, pair[0].root) == (pair[1].size, pair[1].root))
            };
            match heads {
                Ok(heads) if agree(&heads) => break heads,
                last_result if tokio::time::Instant::now() > give_up_at => break last_result?,
                _ => tokio::time::sleep(timeout / 200).await,
            }
        };
        let mut logs = BTreeMap::new();
        for head in &heads {
            let channel = nodes.channel(head.node).context("a node left while its log was read")?;
            let log = fetch_leaves(&channel, head.size, timeout).await;
            logs.insert(
                head.node,
                log.with_context(|| format!("reading the log of node {}", head.node))?,
            );
        }
        (self.logs, self.heads) = (logs, heads);
        Ok(())
    }

    /// Adds the device and actor counts from every node status response in the history to `figures`, with the given
    /// limits.
    pub fn record_load_metrics(&mut self, max_devices: u64, max_actors: u64) {
        for operation in &self.history.operations {
            let outcome = &operation.told;
            let (Request::GetNodeStatus(_), CallOutcome::Applied(bytes)) = (&*operation.request, outcome) else {
                continue;
            };
            let status = pb::GetNodeStatusResponse::decode(&**bytes).unwrap_or_default();
            let load = status.node.unwrap_or_default().load.unwrap_or_default();
            for (name, value, limit) in [
                ("attached devices", u64::from(load.devices), max_devices),
                ("actors", u64::from(load.actors), max_actors),
            ] {
                self.figures.push(BoundedMetric {
                    node: operation.node,
                    name: name.to_owned(),
                    value,
                    limit,
                });
            }
        }
    }

    /// Returns the log that the others are compared with: the longest. Among equally long logs, picks the log that most
    /// nodes have.
    pub(crate) fn reference_log(&self) -> &[Vec<u8>] {
        let replica_count = |log: &Vec<Vec<u8>>| self.logs.values().filter(|other| *other == log).count();
        let longest = self.logs.values().max_by_key(|log| (log.len(), replica_count(log)));
        longest.map_or(&[], Vec::as_slice)
    }
}

/// Fetches every node's local log head.
async fn fetch_heads(nodes: &Nodes, timeout: Duration) -> anyhow::Result<Vec<Head>> {
    let mut heads = Vec::new();
    for id in nodes.ids() {
        let Some(channel) = nodes.channel(id) else { continue };
        let response = fetch_head(&channel, timeout)
            .await
            .with_context(|| format!("the head of node {id}"))?;
        heads.push(Head {
            node: id,
            size: response.size,
            root: parse_digest(&response.root).with_context(|| format!("node {id} reported a malformed root"))?,
        });
    }
    Ok(heads)
}

async fn fetch_head(node: &Channel, timeout: Duration) -> anyhow::Result<pb::GetHeadResponse> {
    let mut log = LogServiceClient::new(node.clone());
    let request = pb::GetHeadRequest {
        consistency: pb::Consistency::Local.into(),
    };
    let response = log.get_head(request_with_timeout(request, timeout));
    let response = tokio::time::timeout(timeout, response)
        .await
        .context("request timed out")?;
    Ok(response?.into_inner())
}

/// Fetches a node's first `size` leaves.
async fn fetch_leaves(node: &Channel, size: u64, timeout: Duration) -> anyhow::Result<Vec<Vec<u8>>> {
    let entries = futures::stream::iter(0..size).map(|entry| fetch_leaf(node.clone(), entry, timeout));
    let mut entries = std::pin::pin!(entries.buffered(CONCURRENT_REQUESTS));
    let mut leaves = Vec::new();
    while let Some(leaf) = entries.next().await {
        leaves.push(leaf?);
    }
    Ok(leaves)
}

/// Fetches one leaf. Retries, because the node may first have to download the bundle of log entries that contains the
/// leaf.
async fn fetch_leaf(node: Channel, entry: u64, timeout: Duration) -> anyhow::Result<Vec<u8>> {
    let mut log = LogServiceClient::new(node);
    let give_up_at = tokio::time::Instant::now() + timeout;
    loop {
        let response = log.get_entry(request_with_timeout(pb::GetEntryRequest { entry }, timeout));
        match tokio::time::timeout(timeout, response).await {
            Ok(Ok(response)) => return Ok(response.into_inner().leaf.to_vec()),
            Ok(Err(status)) if tokio::time::Instant::now() > give_up_at => {
                return Err(anyhow::Error::new(status).context(format!("entry {entry}")));
            }
            Ok(Err(_)) => tokio::time::sleep(timeout / 200).await,
            Err(_) => anyhow::bail!("reading entry {entry} timed out after {timeout:?}"),
        }
    }
}

/// Parses a digest from a protobuf bytes field.
pub(crate) fn parse_digest(bytes: &[u8]) -> Option<Digest> {
    bytes.try_into().ok().map(Digest)
}
