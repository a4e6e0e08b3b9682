//! Queries each node for the raw readings that it stores.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt as _;
use portcullis_domain::id::Digest;
use portcullis_domain::replica_placement::{Mention, mentioned, readings_of};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_reading_request::Target;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use portcullis_wire::kept::decode_kept;
use tokio::time::Instant;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::cluster::deadline;
use crate::port::Nodes;

const AT_ONCE: usize = 8;

/// Waits up to `timeout` for replication to finish, then locates the readings that `log` references. Returns the sorted
/// ids of the nodes with an intact copy of each reading, and the set of readings retrievable from the archive or a
/// node.
///
/// # Errors
/// Fails if a node does not respond within `timeout`.
pub(super) async fn gather(
    nodes: &Nodes,
    log: &[Vec<u8>],
    within: Duration,
) -> anyhow::Result<(BTreeMap<Digest, Vec<u64>>, BTreeSet<Digest>)> {
    let named: BTreeSet<Digest> = log
        .iter()
        .filter_map(|leaf| readings_of(leaf).ok().flatten())
        .flat_map(|(_, digests)| digests)
        .collect();
    let end = Instant::now() + within;
    while !are_copied(nodes, log.len() as u64, within).await && Instant::now() < end {
        tokio::time::sleep(within / 100).await;
    }
    let mut held: BTreeMap<Digest, Vec<u64>> = BTreeMap::new();
    for node in nodes.ids() {
        let Some(channel) = nodes.channel(node) else { continue };
        let asked =
            futures::stream::iter(named.iter().copied()).map(|digest| has(channel.clone(), digest, true, within));
        let mut asked = std::pin::pin!(asked.buffered(AT_ONCE));
        let mut digests = named.iter();
        while let (Some(has), Some(digest)) = (asked.next().await, digests.next()) {
            if has? {
                held.entry(*digest).or_default().push(node);
            }
        }
    }
    let moved = archived(log);
    let mut back = BTreeSet::new();
    let channel = nodes.ids().first().and_then(|node| nodes.channel(*node));
    for digest in moved.into_iter().filter(|digest| !held.contains_key(digest)) {
        let Some(channel) = &channel else { continue };
        if has(channel.clone(), digest, false, within).await? {
            back.insert(digest);
        }
    }
    // A reading that is still on a node need not be fetched from the archive.
    back.extend(held.keys());
    Ok((held, back))
}

/// Returns the readings that the log records as archived.
fn archived(log: &[Vec<u8>]) -> BTreeSet<Digest> {
    let mentions: Vec<Mention> = log.iter().filter_map(|leaf| mentioned(leaf).ok().flatten()).collect();
    let moved: BTreeSet<_> = mentions
        .iter()
        .filter_map(|mention| match mention {
            Mention::Deleted {
                inspections,
                archived: true,
            } => Some(inspections),
            _ => None,
        })
        .flatten()
        .collect();
    let recorded = mentions.iter().filter_map(|mention| match mention {
        Mention::Recorded(inspection, digests) if moved.contains(inspection) => Some(digests),
        _ => None,
    });
    recorded.flatten().copied().collect()
}

/// Returns whether every node reports no missing readings for the first `size` log entries.
async fn are_copied(nodes: &Nodes, size: u64, within: Duration) -> bool {
    for node in nodes.ids() {
        let Some(channel) = nodes.channel(node) else { continue };
        let mut readings = ReadingServiceClient::new(channel);
        let Ok(answer) = readings
            .get_reading_copies(deadline(pb::GetReadingCopiesRequest {}, within))
            .await
        else {
            return false;
        };
        let copies = answer.into_inner();
        let done = |one: &pb::NodeCopies| one.answered && one.checked >= size && one.missing == 0;
        if copies.nodes.is_empty() || !copies.nodes.iter().all(done) {
            return false;
        }
    }
    true
}

/// Returns whether the node serves readings that match `digest`. With `local_only`, they must come from its own disk.
async fn has(node: Channel, digest: Digest, here: bool, within: Duration) -> anyhow::Result<bool> {
    let end = Instant::now() + within;
    loop {
        match tokio::time::timeout(within, get(node.clone(), digest, here, within)).await? {
            Ok(readings) => return Ok(Digest::of(&decode_kept(&readings)) == digest),
            Err(status) if status.code() == Code::NotFound => return Ok(false),
            Err(status) if Instant::now() > end => {
                return Err(anyhow::Error::new(status).context(format!("readings {digest}")));
            }
            Err(_) => tokio::time::sleep(within / 200).await,
        }
    }
}

async fn get(node: Channel, digest: Digest, here: bool, within: Duration) -> Result<Vec<pb::SignedReading>, Status> {
    let request = pb::GetReadingRequest {
        target: Some(Target::Digest(digest.0.to_vec().into())),
        here,
    };
    let mut answers = ReadingServiceClient::new(node)
        .get_reading(deadline(request, within))
        .await?
        .into_inner();
    let mut readings = Vec::new();
    while let Some(answer) = answers.message().await? {
        readings.extend(answer.readings);
    }
    Ok(readings)
}
