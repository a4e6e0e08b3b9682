//! Replicates new readings to enough nodes' disks before the write is acknowledged.

use std::time::Duration;

use bytes::Bytes;
use futures::stream::FuturesUnordered;
use futures::{StreamExt as _, stream};
use portcullis_domain::id::{Digest, InspectionNo, NodeId};
use portcullis_ledger::replica_placement::Layout;
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::reading_copies_client::ReadingCopiesClient;
use portcullis_transfer::Activity;
use tokio::time::sleep;

use super::ReadingStore;
use crate::network::peers::{PIECE_BYTES, TrafficClass};

/// If no replica responds within this time, the readings are also sent to one more node. Long enough that a merely busy
/// machine does not get extra load.
const HEDGE_DELAY: Duration = Duration::from_secs(2);
/// Maximum time without progress on a transfer to one node.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

impl ReadingStore {
    /// Stores an inspection's readings on the required number of nodes and zones, using the preferred nodes or else
    /// fallbacks. Nodes that are down do not count towards the requirement, and neither does a learner that fails: the
    /// cluster works without it, and it copies the readings later.
    pub(crate) async fn replicate(&self, inspection: InspectionNo, blobs: Vec<(Digest, Bytes)>) -> Result<(), String> {
        if blobs.is_empty() {
            return Ok(());
        }
        let (layout, ledger) = (self.layout(), &self.0.fetcher.replica.ledger);
        let is_up = |node: NodeId| ledger.read(|ledger| ledger.node(node).is_some_and(|record| record.up));
        let mut live_layout = layout.filter_nodes(is_up);
        if live_layout.copies() == 0 {
            // The cluster has no eligible node registered yet, or is being upgraded.
            live_layout = Layout::without_zones(vec![self.0.node_id]);
        }
        let required = live_layout.copies();
        let mut candidates = live_layout.preference_list(inspection).into_iter();
        let mut in_flight: FuturesUnordered<_> = candidates
            .by_ref()
            .take(required)
            .map(|node| self.store_on(node, &blobs))
            .collect();
        let mut stored_on = Vec::new();
        let (mut errors, mut failed) = (Vec::new(), Vec::new());
        let members = &self.0.fetcher.replica.members;
        let is_voter = |node: NodeId| members.borrow().voters.contains_key(&node.0);
        loop {
            live_layout = live_layout.filter_nodes(|node| is_voter(node) || (is_up(node) && !failed.contains(&node)));
            if !stored_on.is_empty() && live_layout.can_hold_all_copies(&stored_on) {
                return Ok(());
            }
            if in_flight.is_empty() {
                // Every request has finished, but a fallback node was in a zone that already has a copy. Try the next
                // candidate.
                in_flight.extend(candidates.next().map(|node| self.store_on(node, &blobs)));
            }
            let result = tokio::select! {
                result = in_flight.next() => result,
                () = sleep(HEDGE_DELAY) => {
                    in_flight.extend(candidates.next().map(|node| self.store_on(node, &blobs)));
                    continue;
                }
            };
            match result {
                Some((node, Ok(()))) => stored_on.push(node),
                Some((node, Err(error))) => {
                    errors.push(format!("{node}: {error}"));
                    failed.push(node);
                    in_flight.extend(candidates.next().map(|node| self.store_on(node, &blobs)));
                }
                None => {
                    let (count, errors) = (stored_on.len(), errors.join("; "));
                    return Err(format!(
                        "stored on {count} nodes, but {required} in different zones are required: {errors}"
                    ));
                }
            }
        }
    }

    async fn store_on(&self, node: NodeId, blobs: &[(Digest, Bytes)]) -> (NodeId, Result<(), String>) {
        let result = match node == self.0.node_id {
            true => self.store_locally(blobs.to_vec()).await,
            false => self.send(node, blobs.to_vec()).await,
        };
        (node, result)
    }

    /// Stores readings on this node's disk.
    pub(crate) async fn store_locally(&self, blobs: Vec<(Digest, Bytes)>) -> Result<(), String> {
        let blocking = self.0.fetcher.replica.blocking;
        self.0.blobs.put(blocking, &self.0.tasks, blobs).await
    }

    /// Sends readings to another node for storage.
    async fn send(&self, to: NodeId, blobs: Vec<(Digest, Bytes)>) -> Result<(), String> {
        let peers = &self.0.fetcher.peers;
        let address = peers.address_of(to.0).ok_or("it is not a member")?;
        let mut client = ReadingCopiesClient::new(peers.channel(to.0, &address, TrafficClass::Readings));
        let request = peers.request(to.0, stream::iter(blobs.into_iter().flat_map(split_into_pieces)));
        let activity = Activity::default();
        match activity
            .timeout(IDLE_TIMEOUT, client.keep(activity.track(request)))
            .await
        {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(status)) => Err(status.message().to_owned()),
            Err(_) => Err(format!("no response within {} s", IDLE_TIMEOUT.as_secs())),
        }
    }
}

/// Splits a reading into wire messages. Only the first carries the digest and the total length.
fn split_into_pieces((digest, mut content): (Digest, Bytes)) -> impl Iterator<Item = pb::ReadingPiece> {
    let mut header = Some((digest, content.len()));
    std::iter::from_fn(move || {
        let (digest, length) = match header.take() {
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
