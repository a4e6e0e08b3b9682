//! Downloads the files that log entries reference. A file is omitted only for a reason that the cluster reports; any
//! other failure aborts the export.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use portcullis_audit::{Attachment, AttachmentKind, OmissionReason, PackManifest, Writer, mentions_other_container};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1;
use portcullis_proto::v1::event::Details;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_wire::reading_blob::readings_to_blob;
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::file_failure;
use crate::cli::officers::readings;
use crate::client::{Cluster, is_stream_retryable};
use crate::failure::{CallKind, Failure};

pub(super) const RETRY_DELAY: Duration = Duration::from_millis(200);
const MAX_CONCURRENT_REQUESTS: usize = 4;

/// A file's salt and content, or the reason for omitting the file.
type FetchedFile = Result<(Bytes, Bytes), OmissionReason>;

pub(super) struct AttachmentFetcher<'a> {
    cluster: &'a Cluster,
    manifest: &'a PackManifest,
    /// If set, files that mention any other container are withheld.
    only_container: Option<EquipmentId>,
    /// Files to download, each with a log entry that references it and that entry's inspection.
    pending: BTreeMap<Attachment, (u64, Option<InspectionNo>)>,
}

impl<'a> AttachmentFetcher<'a> {
    pub(super) fn new(cluster: &'a Cluster, manifest: &'a PackManifest, only_container: Option<EquipmentId>) -> Self {
        Self {
            cluster,
            manifest,
            only_container,
            pending: BTreeMap::new(),
        }
    }

    pub(super) fn enqueue(&mut self, entry: u64, event: &Event) {
        for attachment in Attachment::referenced_by(event) {
            if attachment.kind.is_included_in(self.manifest) {
                let inspection = event.subjects().inspections.first().copied();
                self.pending.entry(attachment).or_insert((entry, inspection));
            }
        }
    }

    /// Downloads each pending file into the pack, or records why it was omitted.
    pub(super) async fn fetch_pending(&mut self, writer: &Writer) -> Result<(), Failure> {
        let pending = std::mem::take(&mut self.pending).into_iter();
        let this = &*self;
        stream::iter(pending.filter(|(attachment, _)| !writer.has_attachment(*attachment)))
            .map(|(attachment, reference)| Box::pin(this.fetch_one(writer, attachment, reference)))
            .buffer_unordered(MAX_CONCURRENT_REQUESTS)
            .try_collect()
            .await
    }

    async fn fetch_one(
        &self,
        writer: &Writer,
        attachment: Attachment,
        (entry, inspection): (u64, Option<InspectionNo>),
    ) -> Result<(), Failure> {
        let sha256 = Bytes::from(attachment.digest.0.to_vec());
        let fetched = match attachment.kind {
            AttachmentKind::Documents => self.fetch_document(sha256).await?,
            AttachmentKind::Readings => self.fetch_readings(sha256, inspection).await?,
            AttachmentKind::Models => {
                let consistency = v1::Consistency::Quorum.into();
                let model = self.cluster.call(&v1::GetModelRequest { sha256, consistency }).await?;
                Ok((Bytes::new(), model.model))
            }
            AttachmentKind::Personal => {
                // The log holds only a salted hash of personal data (a cryptographic commitment). Opening the
                // commitment returns the salt and the content.
                let commitment = sha256;
                let record = self
                    .cluster
                    .call(&v1::OpenCommitmentRequest { entry, commitment })
                    .await?;
                require_stored(record.state()).map(|()| (record.salt, record.content))
            }
        };
        match fetched {
            Ok((_, content)) if self.is_shared_with_other_container(attachment.kind, &content) => {
                writer.omit(attachment, OmissionReason::Shared)
            }
            Ok((salt, content)) => writer.attach(attachment, &salt, &content),
            Err(omission) => writer.omit(attachment, omission),
        }
        .map_err(file_failure)
    }

    fn is_shared_with_other_container(&self, kind: AttachmentKind, content: &[u8]) -> bool {
        self.only_container.as_ref().is_some_and(|own_container| match kind {
            // "PK" starts a ZIP file, such as an Excel workbook. Compressed content cannot be searched for container
            // numbers, so treat it as shared.
            AttachmentKind::Documents => content.starts_with(b"PK") || mentions_other_container(content, own_container),
            AttachmentKind::Personal => {
                std::str::from_utf8(content).is_ok() && mentions_other_container(content, own_container)
            }
            AttachmentKind::Readings | AttachmentKind::Models => false,
        })
    }

    async fn fetch_document(&self, sha256: Bytes) -> Result<FetchedFile, Failure> {
        let mut content = Vec::new();
        loop {
            let (sha256, offset) = (sha256.clone(), content.len() as u64);
            let page = self.cluster.call(&v1::GetDocumentRequest { sha256, offset }).await?;
            if let Err(omission) = require_stored(page.state()) {
                return Ok(Err(omission));
            }
            content.extend_from_slice(&page.content);
            if page.content.is_empty() || content.len() as u64 >= page.size_bytes {
                return Ok(Ok((Bytes::new(), content.into())));
            }
        }
    }

    async fn fetch_readings(&self, sha256: Bytes, inspection: Option<InspectionNo>) -> Result<FetchedFile, Failure> {
        let target = v1::get_reading_request::Target::Digest(sha256);
        let deadline = Instant::now() + self.cluster.timeout();
        loop {
            let status = match readings::fetch(self.cluster, &target).await {
                Ok(readings) => return Ok(Ok((Bytes::new(), readings_to_blob(&readings).into()))),
                Err(status) => status,
            };
            if self.readings_were_deleted(inspection).await? {
                return Ok(Err(OmissionReason::Deleted));
            } else if status.code() == Code::NotFound {
                return Ok(Err(OmissionReason::Unavailable));
            } else if !is_stream_retryable(&status) || Instant::now() >= deadline {
                let failure = Failure::from_status(&status, CallKind::Read);
                return Err(
                    failure.with_hint("nothing was written; retry when all nodes are up, or export with --no-readings")
                );
            }
            sleep(RETRY_DELAY).await;
        }
    }

    async fn readings_were_deleted(&self, inspection: Option<InspectionNo>) -> Result<bool, Failure> {
        let request = v1::GetInspectionRequest {
            target: inspection.map(|no| Target::Inspection(no.0)),
            consistency: v1::Consistency::Quorum.into(),
            view: v1::InspectionView::Full.into(),
        };
        let timeline = self.cluster.call(&request).await?.timeline;
        let mut details = timeline.into_iter().filter_map(|event| event.details);
        Ok(details.any(|detail| matches!(detail, Details::ReadingsDeleted(deleted) if !deleted.archived)))
    }
}

fn require_stored(state: v1::PersonalDataState) -> Result<(), OmissionReason> {
    match state {
        v1::PersonalDataState::Stored => Ok(()),
        v1::PersonalDataState::Erased => Err(OmissionReason::Erased),
        v1::PersonalDataState::Unavailable | v1::PersonalDataState::Unspecified => Err(OmissionReason::Unavailable),
    }
}
