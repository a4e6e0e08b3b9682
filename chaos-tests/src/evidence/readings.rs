//! Queries each node for the raw readings that it stores.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt as _;
use portcullis_domain::id::Digest;
use portcullis_ledger::replica_placement::{ReadingEvent, decode_reading_event, readings_of};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_reading_request::Target;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use portcullis_wire::reading_blob::readings_to_blob;
use tokio::time::Instant;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::cluster::request_with_timeout;
use crate::port::Nodes;

const CONCURRENT_REQUESTS: usize = 8;

/// Waits up to `timeout` for replication to finish, then locates the readings that `log` references. Returns the sorted
/// ids of the nodes with an intact copy of each reading, and the set of readings retrievable from the archive or a
/// node.
///
/// # Errors
/// Fails if a node does not respond within `timeout`.
pub(super) async fn gather(
    nodes: &Nodes,
    log: &[Vec<u8>],
    timeout: Duration,
) -> anyhow::Result<(BTreeMap<Digest, Vec<u64>>, BTreeSet<Digest>)> {
    let referenced: BTreeSet<Digest> = log
        .iter()
        .filter_map(|leaf| readings_of(leaf).ok().flatten())
        .flat_map(|(_, digests)| digests)
        .collect();
    let give_up_at = Instant::now() + timeout;
    while !is_fully_replicated(nodes, log.len() as u64, timeout).await && Instant::now() < give_up_at {
        tokio::time::sleep(timeout / 100).await;
    }
    let mut replicas: BTreeMap<Digest, Vec<u64>> = BTreeMap::new();
    for node in nodes.ids() {
        let Some(channel) = nodes.channel(node) else { continue };
        let responses = futures::stream::iter(referenced.iter().copied())
            .map(|digest| serves_intact(channel.clone(), digest, true, timeout));
        let mut responses = std::pin::pin!(responses.buffered(CONCURRENT_REQUESTS));
        let mut digests = referenced.iter();
        while let (Some(is_stored), Some(digest)) = (responses.next().await, digests.next()) {
            if is_stored? {
                replicas.entry(*digest).or_default().push(node);
            }
        }
    }
    let archived = archived_readings(log);
    let mut retrievable = BTreeSet::new();
    let channel = nodes.ids().first().and_then(|node| nodes.channel(*node));
    for digest in archived.into_iter().filter(|digest| !replicas.contains_key(digest)) {
        let Some(channel) = &channel else { continue };
        if serves_intact(channel.clone(), digest, false, timeout).await? {
            retrievable.insert(digest);
        }
    }
    // A reading that is still on a node need not be fetched from the archive.
    retrievable.extend(replicas.keys());
    Ok((replicas, retrievable))
}

/// Returns the readings that the log records as archived.
fn archived_readings(log: &[Vec<u8>]) -> BTreeSet<Digest> {
    let reading_events: Vec<ReadingEvent> = log
        .iter()
        .filter_map(|leaf| decode_reading_event(leaf).ok().flatten())
        .collect();
    let archived_inspections: BTreeSet<_> = reading_events
        .iter()
        .filter_map(|event| match event {
            ReadingEvent::Deleted {
                inspections,
                archived: true,
            } => Some(inspections),
            _ => None,
        })
        .flatten()
        .collect();
    let recorded = reading_events.iter().filter_map(|event| match event {
        ReadingEvent::Recorded(inspection, digests) if archived_inspections.contains(inspection) => Some(digests),
        _ => None,
    });
    recorded.flatten().copied().collect()
}

/// Returns whether every node reports no missing readings for the first `size` log entries.
async fn is_fully_replicated(nodes: &Nodes, size: u64, timeout: Duration) -> bool {
    for node in nodes.ids() {
        let Some(channel) = nodes.channel(node) else { continue };
        let mut readings = ReadingServiceClient::new(channel);
        let Ok(response) = readings
            .get_reading_copies(request_with_timeout(pb::GetReadingCopiesRequest {}, timeout))
            .await
        else {
            return false;
        };
        let copies = response.into_inner();
        let is_complete = |report: &pb::NodeCopies| report.answered && report.checked >= size && report.missing == 0;
        if copies.nodes.is_empty() || !copies.nodes.iter().all(is_complete) {
            return false;
        }
    }
    true
}

/// Returns whether the node serves readings that match `digest`. With `local_only`, they must come from its own disk.
async fn serves_intact(node: Channel, digest: Digest, local_only: bool, timeout: Duration) -> anyhow::Result<bool> {
    let give_up_at = Instant::now() + timeout;
    loop {
        match tokio::time::timeout(timeout, fetch_readings(node.clone(), digest, local_only, timeout)).await? {
            Ok(readings) => return Ok(Digest::of(&readings_to_blob(&readings)) == digest),
            Err(status) if status.code() == Code::NotFound => return Ok(false),
            Err(status) if Instant::now() > give_up_at => {
                return Err(anyhow::Error::new(status).context(format!("readings {digest}")));
            }
            Err(_) => tokio::time::sleep(timeout / 200).await,
        }
    }
}

async fn fetch_readings(
    node: Channel,
    digest: Digest,
    local_only: bool,
    timeout: Duration,
) -> Result<Vec<pb::SignedReading>, Status> {
    let request = pb::GetReadingRequest {
        target: Some(Target::Digest(digest.0.to_vec().into())),
        here: local_only,
    };
    let mut responses = ReadingServiceClient::new(node)
        .get_reading(request_with_timeout(request, timeout))
        .await?
        .into_inner();
    let mut readings = Vec::new();
    while let Some(response) = responses.message().await? {
        readings.extend(response.readings);
    }
    Ok(readings)
}
