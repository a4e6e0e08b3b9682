//! Stores raw readings on several nodes, reads them back from any replica, and reports their replication status.

use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use portcullis_domain::id::{Digest, InspectionNo, NodeId};
use portcullis_ledger::replica_placement::Layout;
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::reading_copies_client::ReadingCopiesClient;
use tokio::time::timeout;

use crate::blobs::pack::MAX_BLOB_BYTES;
use crate::catch_up::fetch::BlobFetchError;
use crate::consensus::Consensus;
use crate::errors::ReadError;
use crate::network::peers::TrafficClass;
use crate::readings::{LOST_PAGE, ReadingReplicationStatus};

impl Consensus {
    /// Stores an inspection's readings durably on the configured number of nodes. If fewer nodes are in service, stores
    /// them on all of those. Each reading must be paired with its [`blob_key`](crate::blob_key). Idempotent.
    ///
    /// # Errors
    /// Fails if a reading exceeds [`MAX_BLOB_BYTES`] or too few copies were stored.
    pub fn store_readings(
        &self,
        inspection: InspectionNo,
        readings: Vec<(Digest, Bytes)>,
    ) -> BoxFuture<'_, Result<(), ReadError>> {
        Box::pin(async move {
            if let Some((_, oversized)) = readings.iter().find(|(_, content)| content.len() > MAX_BLOB_BYTES) {
                return Err(ReadError::Storage(format!(
                    "readings of {} bytes; the limit is {MAX_BLOB_BYTES}",
                    oversized.len()
                )));
            }
            let stored = self.readings().replicate(inspection, readings).await;
            stored.map_err(ReadError::Storage)
        })
    }

    /// Returns the readings stored under `digest`, from this node or a peer, or `None` if no node has them. For an
    /// image from an installed scanner, the result may be an encoded [`DerivedReadings`](crate::DerivedReadings), which
    /// describes how to compute the readings.
    ///
    /// # Errors
    /// Fails on a disk error, or if a node that may have the readings does not respond.
    pub fn reading(&self, digest: Digest) -> BoxFuture<'_, Result<Option<Bytes>, ReadError>> {
        Box::pin(async move {
            let found = self.readings().get(digest).await;
            match found.map_err(|error| ReadError::Storage(error.to_string()))? {
                Ok(content) => Ok(Some(content)),
                Err(BlobFetchError::NotFound) => Ok(None),
                Err(BlobFetchError::Unavailable(detail)) => Err(ReadError::ReadingAway { detail }),
            }
        })
    }

    /// Returns the readings stored under `digest`, if they are on this node's disk.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn local_reading(&self, digest: Digest) -> BoxFuture<'_, Result<Option<Bytes>, ReadError>> {
        Box::pin(async move {
            let local = self.readings().get_local(digest).await;
            local.map_err(|error| ReadError::Storage(error.to_string()))
        })
    }

    /// Returns the nodes that currently store readings, sorted by id.
    pub fn reading_replicas(&self) -> Vec<NodeId> {
        self.readings().replica_nodes()
    }

    /// Returns the nodes that store readings, their zones, and the number of copies.
    pub fn replica_layout(&self) -> Layout {
        self.readings().layout()
    }

    /// Returns a page of the readings that no node has, sorted by digest and starting after `after`.
    ///
    /// # Errors
    /// Fails if a node that is marked as up does not respond.
    pub fn lost_readings(
        &self,
        after: Option<Digest>,
        max_wait: Duration,
    ) -> BoxFuture<'_, Result<Vec<(Digest, InspectionNo)>, String>> {
        Box::pin(async move {
            let mut lost = self.readings().lost_readings_page(after);
            let is_up = |node: &NodeId| self.with_ledger(|ledger| ledger.node(*node).is_some_and(|record| record.up));
            let others = self
                .reading_replicas()
                .into_iter()
                .filter(|node| node.0 != self.node())
                .filter(is_up);
            let lost_after = Some(after.map_or_else(Bytes::new, |digest| Bytes::copy_from_slice(&digest.0)));
            for node in others {
                let request = pb::GetCopiesRequest {
                    lost_after: lost_after.clone(),
                };
                let page = self
                    .request_replication_status(node, request, max_wait)
                    .await?
                    .lost_page;
                let parse = |blob: pb::LostBlob| {
                    Some((Digest(blob.digest[..].try_into().ok()?), InspectionNo(blob.inspection)))
                };
                lost.extend(page.into_iter().filter_map(parse));
            }
            lost.sort_unstable();
            lost.truncate(LOST_PAGE);
            Ok(lost)
        })
    }

    /// Returns the replication status of the readings assigned to this node.
    pub fn reading_replication_status(&self) -> ReadingReplicationStatus {
        self.readings().replication_status()
    }

    /// Queries a member's replication status.
    ///
    /// # Errors
    /// Fails if `node` is not a member or does not respond.
    pub fn reading_replication_status_of(
        &self,
        node: NodeId,
        max_wait: Duration,
    ) -> BoxFuture<'_, Result<ReadingReplicationStatus, String>> {
        Box::pin(async move {
            if node.0 == self.node() {
                return Ok(self.reading_replication_status());
            }
            self.request_replication_status(node, pb::GetCopiesRequest::default(), max_wait)
                .await
                .map(replication_status_from_proto)
        })
    }

    async fn request_replication_status(
        &self,
        node: NodeId,
        request: pb::GetCopiesRequest,
        max_wait: Duration,
    ) -> Result<pb::GetCopiesResponse, String> {
        let address = self.peers().address_of(node.0);
        let address = address.ok_or_else(|| format!("{node} is not a member of the cluster"))?;
        let mut client = ReadingCopiesClient::new(self.peers().channel(node.0, &address, TrafficClass::Control));
        match timeout(max_wait, client.get_copies(self.peers().request(node.0, request))).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(format!("{node}: {}", status.message())),
            Err(_) => Err(format!("{node}: no response within {} ms", max_wait.as_millis())),
        }
    }

    /// Checks that the readings on `leaving` are no longer needed: the current replicas must have every reading
    /// referenced by the first `entries` log entries. Nodes that are down are skipped.
    ///
    /// # Errors
    /// Fails with a list of the nodes that are not ready, and the reason for each.
    pub fn check_readings_moved_from(
        &self,
        leaving: NodeId,
        entries: u64,
        max_wait: Duration,
    ) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let replicas = self.readings().replica_nodes();
            let is_up = |node: &&NodeId| self.with_ledger(|ledger| ledger.node(**node).is_some_and(|record| record.up));
            let checks = replicas.iter().filter(is_up).map(|node| async {
                let node = *node;
                match self.reading_replication_status_of(node, max_wait).await {
                    // `keepers` lists the nodes that `node` believes store readings, and `checked` is the number of log
                    // entries that it has scanned.
                    Ok(status) if status.keepers.contains(&leaving) || status.checked < entries => {
                        Err(format!("{node} is still checking for missing readings"))
                    }
                    Ok(status) if status.missing > 0 => {
                        Err(format!("{node} still has to copy {} readings", status.missing))
                    }
                    Ok(_) => Ok(()),
                    Err(error) => Err(error),
                }
            });
            let problems: Vec<String> = join_all(checks).await.into_iter().filter_map(Result::err).collect();
            match problems.is_empty() {
                true => Ok(()),
                false => Err(problems.join("; ")),
            }
        })
    }
}

pub(super) fn replication_status_to_proto(status: ReadingReplicationStatus) -> pb::GetCopiesResponse {
    pb::GetCopiesResponse {
        keepers: status.keepers.into_iter().map(|node| node.0).collect(),
        checked: status.checked,
        deleted: status.deleted,
        missing: status.missing,
        // The number of readings whose only copy is on this node, because no other node stores readings.
        alone: status.alone,
        lost: status.lost,
        lost_page: Vec::new(),
    }
}

fn replication_status_from_proto(status: pb::GetCopiesResponse) -> ReadingReplicationStatus {
    ReadingReplicationStatus {
        keepers: status.keepers.into_iter().map(NodeId).collect(),
        checked: status.checked,
        deleted: status.deleted,
        missing: status.missing,
        alone: status.alone,
        lost: status.lost,
    }
}
