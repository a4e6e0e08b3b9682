//! Replicates new readings to enough nodes' disks before the write is acknowledged.

use std::time::Duration;

use bytes::Bytes;
use futures::stream::FuturesUnordered;
use futures::{StreamExt as _, stream};
use portcullis_domain::id::{Digest, InspectionNo, NodeId};
use portcullis_domain::replica_placement::Layout;
use portcullis_domain::version::Rule;
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::reading_copies_client::ReadingCopiesClient;
use portcullis_transfer::Activity;
use tokio::time::sleep;

use super::Readings;
use crate::network::peers::{PIECE_BYTES, TrafficClass};

/// If no replica responds within this time, the readings are also sent to one more node. Long enough that a merely busy
/// machine does not get extra load.
const SLOW: Duration = Duration::from_secs(2);
/// Maximum time without progress on a transfer to one node.
const PATIENCE: Duration = Duration::from_secs(10);

impl Readings {
    /// Stores an inspection's readings on the required number of nodes and zones, using the preferred nodes or else
    /// fallbacks. Nodes that are down do not count towards the requirement.
    pub(crate) async fn keep(&self, inspection: InspectionNo, blobs: Vec<(Digest, Bytes)>) -> Result<(), String> {
        if blobs.is_empty() {
            return Ok(());
        }
        let (layout, ledger) = (self.layout(), &self.0.fetcher.replica.ledger);
        let mut up = ledger.read(|ledger| layout.only(|node| ledger.node(node).is_some_and(|record| record.up)));
        if up.copies() == 0 {
            // The cluster has no eligible node registered yet, or is being upgraded.
            up = Layout::without_zones(vec![self.0.me]);
        }
        let wanted = up.copies();
        let mut next = up.ranked(inspection).into_iter();
        let mut asked: FuturesUnordered<_> = next
            .by_ref()
            .take(wanted)
            .map(|node| self.keep_on(node, &blobs))
            .collect();
        let mut kept = Vec::new();
        let mut said = Vec::new();
        loop {
            let answer = tokio::select! {
                answer = asked.next() => answer,
                () = sleep(SLOW), if next.len() > 0 => {
                    asked.extend(next.next().map(|node| self.keep_on(node, &blobs)));
                    continue;
                }
            };
            match answer {
                Some(Ok(node)) => {
                    kept.push(node);
                    if up.can_hold_all_copies(&kept) {
                        return Ok(());
                    }
                    if asked.is_empty() {
                        // A fallback node was in a zone that already has a copy.
                        asked.extend(next.next().map(|node| self.keep_on(node, &blobs)));
                    }
                }
                Some(Err(why)) => {
                    said.push(why);
                    asked.extend(next.next().map(|node| self.keep_on(node, &blobs)));
                }
                None => {
                    let (count, said) = (kept.len(), said.join("; "));
                    return Err(format!(
                        "stored on {count} nodes, but {wanted} in different zones are required: {said}"
                    ));
                }
            }
        }
    }

    async fn keep_on(&self, node: NodeId, blobs: &[(Digest, Bytes)]) -> Result<NodeId, String> {
        let kept = match node == self.0.me {
            true => self.keep_here(blobs.to_vec()).await,
            false => self.send(node, blobs.to_vec()).await,
        };
        kept.map(|()| node).map_err(|why| format!("{node}: {why}"))
    }

    /// Stores readings on this node's disk.
    pub(crate) async fn keep_here(&self, blobs: Vec<(Digest, Bytes)>) -> Result<(), String> {
        let replica = &self.0.fetcher.replica;
        if replica.ledger.read(|ledger| ledger.holds(Rule::ImagesTakeLessRoom)) {
            self.0.blobs.squeeze();
        }
        let blocking = replica.blocking;
        self.0.blobs.put(blocking, &self.0.tasks, blobs).await
    }

    /// Sends readings to another node for storage.
    async fn send(&self, to: NodeId, blobs: Vec<(Digest, Bytes)>) -> Result<(), String> {
        let peers = &self.0.fetcher.peers;
        let address = peers.address_of(to.0).ok_or("it is not a member")?;
        let mut client = ReadingCopiesClient::new(peers.channel(to.0, &address, TrafficClass::Readings));
        let request = peers.request(to.0, stream::iter(blobs.into_iter().flat_map(pieces)));
        let activity = Activity::default();
        match activity.timeout(PATIENCE, client.keep(activity.track(request))).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(status)) => Err(status.message().to_owned()),
            Err(_) => Err(format!("no response within {} s", PATIENCE.as_secs())),
        }
    }
}

/// Splits a reading into wire messages. Only the first carries the digest and the total length.
fn pieces((digest, mut content): (Digest, Bytes)) -> impl Iterator<Item = pb::ReadingPiece> {
    let mut head = Some((digest, content.len()));
    std::iter::from_fn(move || {
        let (digest, length) = match head.take() {
            Some((digest, length)) => (
                Bytes::copy_from_slice(&digest.0),
                u32::try_from(length).unwrap_or(u32::MAX),
            ),
            None if content.is_empty() => return None,
            None => (Bytes::new(), 0),
        };
        let data = content.split_to(content.len().min(PIECE_BYTES));
        Some(pb::ReadingPiece { digest, length, data })
    })
}
