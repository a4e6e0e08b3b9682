//! The reading service: serves the raw readings behind decisions, and manages their replication and retention.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use futures::stream;
use portcullis_domain::detail;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::RefusalReason;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_reading_request::Target;
use portcullis_proto::v1::reading_service_server::ReadingService;
use portcullis_wire::reading_blob::readings_from_blob;
use portcullis_wire::retention::{decode_set_retention, encode_current_retention};
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, status};
use tokio::sync::OwnedSemaphorePermit;
use tokio::sync::Semaphore;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::backpressure::with_backpressure;
use super::reading_room::permissions;
use super::scans::Scans;
use super::{Core, GrpcServices, READ_RETRY_DELAY, RpcContext, at_capacity, read_error_status};
use crate::access::Caller;
use crate::archive::Archive;
use crate::closed::{ReadingsDeletion, readings_deletion};

/// Target size of a streamed message. A single reading is at most 1 MiB.
const MESSAGE_BYTES: usize = 1 << 20;
/// Maximum number of calls that hold readings in memory at the same time.
pub(super) const MAX_READERS: usize = 16;
/// Timeout for another node to report its replication progress.
const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// A request metadata key that backups use. Some readings are stored as a much smaller recipe for recomputing them.
/// With this key, `GetReading` returns that recipe instead of the readings.
pub const AS_STORED_HEADER: &str = "portcullis-as-stored";

/// Where to look for a blob.
#[derive(Clone, Copy)]
pub(super) enum LookupScope {
    ThisNode,
    /// On any node, then in the archive.
    Anywhere,
}

/// Turns stored blobs into readings, for tasks outside the services.
#[derive(Clone)]
pub(crate) struct ReadingExpander(Arc<Scans>);

impl ReadingExpander {
    pub(crate) async fn expand(&self, blob: Bytes) -> Result<Bytes, Status> {
        self.0.expand(blob, LookupScope::Anywhere).await
    }
}

impl GrpcServices {
    pub(crate) fn reading_expander(&self) -> ReadingExpander {
        ReadingExpander(Arc::clone(&self.scans))
    }
}

impl Readings {
    /// Acquires a permit to hold readings or imported personal records in memory.
    pub(super) fn acquire_permit(&self) -> Result<OwnedSemaphorePermit, Status> {
        let detail =
            || format!("this node is already transferring data for {MAX_READERS} callers; retry or use another node");
        let permit = Arc::clone(&self.reader_permits).try_acquire_owned();
        permit.map_err(|_| at_capacity("TOO_MANY_READERS", &detail()))
    }
}

#[portcullis_macros::grpc_service]
impl ReadingService for GrpcServices {
    writes! {
        SetReadingCopies: portcullis_wire::retention::decode_set_reading_copies,
    }

    type GetReadingStream = ReceiverStream<Result<pb::GetReadingResponse, Status>>;

    async fn get_reading(
        &self,
        request: Request<pb::GetReadingRequest>,
    ) -> Result<Response<Self::GetReadingStream>, Status> {
        let core = &self.core;
        let permit = self.readings.acquire_permit()?;
        let caller = Caller::from_request(&request);
        let as_stored = request.metadata().contains_key(AS_STORED_HEADER);
        let request = request.into_inner();
        let (inspection, detail) = match &request.target {
            Some(Target::Source(source)) => (source.inspection, source.device.clone()),
            Some(Target::Digest(digest)) => (0, digest.iter().map(|byte| format!("{byte:02x}")).collect()),
            None => (0, String::new()),
        };
        let (field, digest) = match request.target {
            Some(Target::Digest(digest)) => {
                let digest = <[u8; 32]>::try_from(&digest[..]);
                let digest = digest.map_err(|_| status::invalid(&InvalidField::new("digest", "expected 32 bytes")))?;
                ("digest", Digest(digest))
            }
            Some(Target::Source(source)) => {
                permissions::check_lookup_by_inspection(core, &caller)?;
                ("source.device", self.readings.digest_of(&source).await?)
            }
            None => return Err(status::invalid(&InvalidField::missing("digest"))),
        };
        let is_local_only = request.here;
        let scope = if is_local_only {
            LookupScope::ThisNode
        } else {
            LookupScope::Anywhere
        };
        let Some(mut blob) = self.readings.load_blob_in(digest, scope).await? else {
            let reason = match is_local_only {
                true => format!("readings {digest} are not on this node"),
                false => {
                    format!(
                        "readings {digest} are on no node of the cluster; they are lost, or the port's rules may have deleted them"
                    )
                }
            };
            return Err(status::reading_missing(field, &reason));
        };
        if !as_stored {
            blob = self.scans.expand(blob, scope).await?;
        }
        let allocated = core
            .consensus
            .with_ledger(|ledger| permissions::allocated_inspection(ledger, &caller, digest));
        let (log, inspection) = (&self.access_log, allocated.map_or(inspection, |no| no.0));
        match allocated.is_some() || permissions::is_only_analyst(core, &caller) {
            true => {
                log.record_routine_access(&caller, "readings", inspection, detail)
                    .await?
            }
            false => log.record_access(&caller, "readings", inspection, detail).await?,
        }
        let messages = split_into_messages(digest, &blob)?.into_iter().map(move |message| {
            // The permit is released when the stream ends or hits the idle timeout.
            let _held = &permit;
            Ok(message)
        });
        let idle_timeout = core.config.limits.stream_idle;
        Ok(Response::new(with_backpressure(
            stream::iter(messages),
            1,
            idle_timeout,
        )))
    }

    async fn get_reading_copies(
        &self,
        _: Request<pb::GetReadingCopiesRequest>,
    ) -> Result<Response<pb::GetReadingCopiesResponse>, Status> {
        let consensus = &self.core.consensus;
        let log_size = consensus.with_ledger(|ledger| ledger.log().size());
        let replicas = consensus.reading_replicas();
        let requests = replicas.iter().map(|node| async {
            // Ignore a node that has not started checking or uses a different replica set (`keepers`), because it has
            // not yet determined which readings it is missing.
            let copies = consensus.reading_replication_status_of(*node, PEER_TIMEOUT).await.ok();
            (*node, copies.filter(|copies| copies.keepers == replicas))
        });
        let mut response = pb::GetReadingCopiesResponse {
            log_size,
            copies: u32::try_from(consensus.replica_layout().copies()).unwrap_or(u32::MAX),
            ..Default::default()
        };
        for (node, copies) in join_all(requests).await {
            let mut node_status = pb::NodeCopies {
                node: node.0,
                ..Default::default()
            };
            if let Some(copies) = copies {
                (node_status.answered, node_status.checked, node_status.missing) =
                    (true, copies.checked, copies.missing);
                response.missing += copies.missing;
                // Readings that have a single copy because only one node stores readings.
                response.alone += copies.alone;
                response.lost += copies.lost;
            }
            response.nodes.push(node_status);
        }
        Ok(Response::new(response))
    }

    async fn list_lost_readings(
        &self,
        request: Request<pb::ListLostReadingsRequest>,
    ) -> Result<Response<pb::ListLostReadingsResponse>, Status> {
        let caller = Caller::from_request(&request);
        self.core
            .lost_readings(&caller, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn import_reading(
        &self,
        request: Request<Streaming<pb::ImportReadingRequest>>,
    ) -> Result<Response<pb::ImportReadingResponse>, Status> {
        let _permit = self.readings.acquire_permit()?;
        self.core
            .import_reading_blob(request.into_inner(), &self.reading_expander())
            .await
            .map(Response::new)
    }

    async fn get_retention(
        &self,
        _: Request<pb::GetRetentionRequest>,
    ) -> Result<Response<pb::GetRetentionResponse>, Status> {
        let mut response = self.core.consensus.with_ledger(encode_current_retention);
        response.archive = self
            .readings
            .archive
            .as_ref()
            .map(|archive| archive.url().to_owned())
            .unwrap_or_default();
        Ok(Response::new(response))
    }

    async fn set_retention(
        &self,
        request: Request<pb::SetRetentionRequest>,
    ) -> Result<Response<pb::SetRetentionResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        if request.retention.is_some_and(|rules| rules.archive) {
            self.readings.check_archive().await?;
        }
        let command = decode_set_retention(request).map_err(|invalid| status::invalid(&invalid))?;
        let applied = self.core.write(command, &rpc).await?;
        Ok(Response::new(pb::SetRetentionResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }
}

/// Raw readings, on the nodes and in the archive.
pub(super) struct Readings {
    pub(super) core: Arc<Core>,
    pub(super) archive: Option<Archive>,
    pub(super) reader_permits: Arc<Semaphore>,
}

impl Readings {
    /// Returns a blob as it is stored. Pass it to [`Scans::expand`] if it may be an image.
    pub(super) async fn load_blob_in(&self, digest: Digest, scope: LookupScope) -> Result<Option<Bytes>, Status> {
        match scope {
            LookupScope::ThisNode => {
                let found = self.core.consensus.local_reading(digest).await;
                found.map_err(|error| read_error_status(&error))
            }
            LookupScope::Anywhere => self.load_blob(digest).await,
        }
    }

    /// Returns a blob as it is stored, from this node, another one, or the archive.
    pub(super) async fn load_blob(&self, digest: Digest) -> Result<Option<Bytes>, Status> {
        let from_cluster = self.core.consensus.reading(digest).await;
        if let (Ok(None) | Err(_), Some(archive)) = (&from_cluster, &self.archive) {
            match archive.get(digest).await {
                Ok(None) => {}
                Ok(found) => return Ok(found),
                Err(detail) => return Err(status::unavailable("ARCHIVE_UNAVAILABLE", &detail, READ_RETRY_DELAY)),
            }
        }
        from_cluster.map_err(|error| read_error_status(&error))
    }

    /// Checks that the archive works before it is enabled, so that readings do not queue for a missing archive.
    async fn check_archive(&self) -> Result<(), Status> {
        let refuse = |detail: String| status::invalid(&InvalidField::new("retention.archive", detail));
        let Some(archive) = &self.archive else {
            let detail = "this node has no archive configured: set archive.url on every node and restart it";
            return Err(refuse(detail.to_owned()));
        };
        // `check` writes a marker file. If the archive is in use, verify the mount first, so that the marker is not
        // written to an empty mount point.
        let in_use = self
            .core
            .consensus
            .with_ledger(|ledger| ledger.former_cluster().is_some() || ledger.retention().0.archive);
        if in_use {
            archive.ensure_mounted().await.map_err(refuse)?;
        }
        archive.check().await.map_err(refuse)
    }

    /// Returns the digest under which a device's readings for an inspection are stored.
    async fn digest_of(&self, source: &pb::ReadingSource) -> Result<Digest, Status> {
        let view = self.core.consensus.view();
        let no = InspectionNo(source.inspection);
        let evidence: Vec<(u32, Arc<Evidence>)> = match view.ledger.inspection(no) {
            Some(open) => evidence_with_passes(open),
            None => match self.core.closed_inspection(&view, no).await? {
                Some((closed, events)) => match readings_deletion(&events) {
                    None => evidence_with_passes(&closed),
                    Some(ReadingsDeletion { archived: true, .. }) if self.archive.is_some() => {
                        evidence_with_passes(&closed)
                    }
                    Some(ReadingsDeletion { archived: true, .. }) => {
                        let detail = format!(
                            "the readings of {no} are in the port's archive, but this node has no archive configured \
                             (archive.url)"
                        );
                        return Err(status::reading_missing("source.inspection", &detail));
                    }
                    Some(ReadingsDeletion { entry, fate, rule, .. }) => {
                        let detail = format!(
                            "the readings of {no} were deleted by the port's rules ({fate} containers: {rule}); see entry {entry} \
                             of the log"
                        );
                        return Err(status::reading_missing("source.inspection", &detail));
                    }
                },
                None => {
                    let detail = detail!("inspection-not-found", inspection = no);
                    return Err(super::refusal_status(
                        RefusalReason::UnknownInspection,
                        "source.inspection",
                        detail,
                    ));
                }
            },
        };
        let is_from_device = |evidence: &Evidence| {
            let readings = evidence.readings.as_ref();
            readings.is_some_and(|readings| readings.device.as_str() == source.device)
        };
        let mut found = evidence
            .iter()
            .filter(|(pass, evidence)| (source.pass == 0 || *pass == source.pass) && is_from_device(evidence));
        found.next_back().map(|(_, evidence)| evidence.digest).ok_or_else(|| {
            let pass = match source.pass {
                0 => String::new(),
                pass => format!(" in pass {pass}"),
            };
            let detail = format!("no readings of {:?} are recorded for {no}{pass}", source.device);
            status::reading_missing("source.device", &detail)
        })
    }
}

/// Returns each piece of an inspection's evidence with its pass number.
fn evidence_with_passes(inspection: &Inspection) -> Vec<(u32, Arc<Evidence>)> {
    let recorded = inspection.evidence.iter();
    recorded
        .map(|recorded| (recorded.pass.0, Arc::clone(&recorded.evidence)))
        .collect()
}

fn split_into_messages(digest: Digest, blob: &Bytes) -> Result<Vec<pb::GetReadingResponse>, Status> {
    let readings = readings_from_blob(blob);
    let readings = readings.map_err(|error| status::internal(&format!("readings {digest}: {error}")))?;
    let count = u32::try_from(readings.len()).unwrap_or(u32::MAX);
    let mut messages: Vec<pb::GetReadingResponse> = Vec::new();
    let mut bytes = usize::MAX;
    for reading in readings {
        if bytes >= MESSAGE_BYTES {
            bytes = 0;
            messages.push(pb::GetReadingResponse {
                digest: Bytes::copy_from_slice(&digest.0),
                count,
                readings: Vec::new(),
            });
        }
        bytes += reading.body.len() + reading.signature.len();
        if let Some(last) = messages.last_mut() {
            last.readings.push(reading);
        }
    }
    Ok(messages)
}
