//! Raw readings: keeping new ones on several nodes, getting them back from whichever node has them, and how far the copies are.

use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use portcullis_domain::id::{Digest, InspectionNo, NodeId};
use portcullis_domain::replica_placement::Layout;
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::reading_copies_client::ReadingCopiesClient;
use tokio::time::timeout;
use tonic::Code;

use crate::blobs::pack::BLOB_BYTES;
use crate::catch_up::fetch::NoBlob;
use crate::consensus::Consensus;
use crate::errors::ReadError;
use crate::network::peers::TrafficClass;
use crate::readings::{Copies, LOST_PAGE};

impl Consensus {
    /// Keeps readings of an inspection durably, each under its [`blob_key`](crate::blob_key), which comes with it: on as many nodes as the port wants,
    /// or on all that are in service. Keeping one again changes nothing.
    ///
    /// # Errors
    /// When one is larger than [`BLOB_BYTES`], or there are fewer copies than there should be.
    pub fn keep_readings(
        &self,
        inspection: InspectionNo,
        readings: Vec<(Digest, Bytes)>,
    ) -> BoxFuture<'_, Result<(), ReadError>> {
        Box::pin(async move {
            if let Some((_, large)) = readings.iter().find(|(_, content)| content.len() > BLOB_BYTES) {
                return Err(ReadError::Storage(format!(
                    "readings of {} bytes; the limit is {BLOB_BYTES}",
                    large.len()
                )));
            }
            let kept = self.readings().keep(inspection, readings).await;
            kept.map_err(ReadError::Storage)
        })
    }

    /// The readings with a digest, from this node or else from another. `None` when no node has them.
    /// An installed scanner's image may be returned as [`DerivedReadings`](crate::DerivedReadings).
    ///
    /// # Errors
    /// When the disk fails, or a node that may have them does not answer.
    pub fn reading(&self, digest: Digest) -> BoxFuture<'_, Result<Option<Bytes>, ReadError>> {
        Box::pin(async move {
            let found = self.readings().get(digest).await;
            match found.map_err(|error| ReadError::Storage(error.to_string()))? {
                Ok(content) => Ok(Some(content)),
                Err(NoBlob::Nowhere) => Ok(None),
                Err(NoBlob::Unanswered(detail)) => Err(ReadError::ReadingAway { detail }),
            }
        })
    }

    /// The readings with a digest, if they are on this node's disk.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn reading_here(&self, digest: Digest) -> BoxFuture<'_, Result<Option<Bytes>, ReadError>> {
        Box::pin(async move {
            let here = self.readings().here(digest).await;
            here.map_err(|error| ReadError::Storage(error.to_string()))
        })
    }

    /// The nodes on which readings are kept now, by id.
    pub fn keepers(&self) -> Vec<NodeId> {
        self.readings().keepers()
    }

    /// The same with their zones and the number of copies.
    pub fn layout(&self) -> Layout {
        self.readings().layout()
    }

    /// A page of the readings that no node has, by digest, from after one.
    ///
    /// # Errors
    /// Which node that is up did not answer.
    pub fn lost_readings(
        &self,
        after: Option<Digest>,
        patience: Duration,
    ) -> BoxFuture<'_, Result<Vec<(Digest, InspectionNo)>, String>> {
        Box::pin(async move {
            let mut lost = self.readings().lost_page(after);
            let is_up = |node: &NodeId| self.peek(|ledger| ledger.node(*node).is_some_and(|record| record.up));
            let others = self
                .keepers()
                .into_iter()
                .filter(|node| node.0 != self.node())
                .filter(is_up);
            let lost_after = Some(after.map_or_else(Bytes::new, |digest| Bytes::copy_from_slice(&digest.0)));
            for node in others {
                let request = pb::GetCopiesRequest {
                    lost_after: lost_after.clone(),
                };
                let page = self
                    .ask_copies(node, request, patience)
                    .await?
                    .unwrap_or_default()
                    .lost_page;
                let read = |blob: pb::LostBlob| {
                    Some((Digest(blob.digest[..].try_into().ok()?), InspectionNo(blob.inspection)))
                };
                lost.extend(page.into_iter().filter_map(read));
            }
            lost.sort_unstable();
            lost.truncate(LOST_PAGE);
            Ok(lost)
        })
    }

    /// How far this node is with the readings that it has to have.
    pub fn copies(&self) -> Copies {
        self.readings().copies()
    }

    /// The same of a member, asked of it. `None` if its program keeps no copies.
    ///
    /// # Errors
    /// Why it is not known: no such member, or it did not answer.
    pub fn copies_of(&self, node: NodeId, patience: Duration) -> BoxFuture<'_, Result<Option<Copies>, String>> {
        Box::pin(async move {
            if node.0 == self.node() {
                return Ok(Some(self.copies()));
            }
            Ok(self
                .ask_copies(node, pb::GetCopiesRequest::default(), patience)
                .await?
                .map(get_copies))
        })
    }

    async fn ask_copies(
        &self,
        node: NodeId,
        request: pb::GetCopiesRequest,
        patience: Duration,
    ) -> Result<Option<pb::GetCopiesResponse>, String> {
        let address = self.peers().address_of(node.0);
        let address = address.ok_or_else(|| format!("{node} is not a member of the cluster"))?;
        let mut client = ReadingCopiesClient::new(self.peers().channel(node.0, &address, TrafficClass::Control));
        match timeout(patience, client.get_copies(self.peers().request(node.0, request))).await {
            Ok(Ok(response)) => Ok(Some(response.into_inner())),
            Ok(Err(status)) if status.code() == Code::Unimplemented => Ok(None),
            Ok(Err(status)) => Err(format!("{node}: {}", status.message())),
            Err(_) => Err(format!("{node}: no response within {} ms", patience.as_millis())),
        }
    }

    /// Whether the nodes that keep readings now have all that the first `entries` of the decision log name, so that nobody needs
    /// what a node has that is not among them any more. Those that are down are not waited for.
    ///
    /// # Errors
    /// Who still lacks what.
    pub fn readings_moved_from(
        &self,
        leaving: NodeId,
        entries: u64,
        patience: Duration,
    ) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let keepers = self.readings().keepers();
            let up = |node: &&NodeId| self.peek(|ledger| ledger.node(**node).is_some_and(|record| record.up));
            let asked = keepers.iter().filter(up).map(|node| async {
                let node = *node;
                match self.copies_of(node, patience).await {
                    Ok(None) => Ok(()),
                    Ok(Some(copies)) if copies.keepers.contains(&leaving) || copies.checked < entries => {
                        Err(format!("{node} is still checking for missing readings"))
                    }
                    Ok(Some(copies)) if copies.missing > 0 => {
                        Err(format!("{node} still has to copy {} readings", copies.missing))
                    }
                    Ok(Some(_)) => Ok(()),
                    Err(why) => Err(why),
                }
            });
            let lacking: Vec<String> = join_all(asked).await.into_iter().filter_map(Result::err).collect();
            match lacking.is_empty() {
                true => Ok(()),
                false => Err(lacking.join("; ")),
            }
        })
    }
}

pub(super) fn put_copies(copies: Copies) -> pb::GetCopiesResponse {
    pb::GetCopiesResponse {
        keepers: copies.keepers.into_iter().map(|node| node.0).collect(),
        checked: copies.checked,
        deleted: copies.deleted,
        missing: copies.missing,
        alone: copies.alone,
        lost: copies.lost,
        lost_page: Vec::new(),
    }
}

fn get_copies(copies: pb::GetCopiesResponse) -> Copies {
    Copies {
        keepers: copies.keepers.into_iter().map(NodeId).collect(),
        checked: copies.checked,
        deleted: copies.deleted,
        missing: copies.missing,
        alone: copies.alone,
        lost: copies.lost,
    }
}
