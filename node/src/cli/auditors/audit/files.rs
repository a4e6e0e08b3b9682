//! Downloads the files that log entries reference. A file is omitted only for a reason that the cluster reports; any
//! other failure aborts the export.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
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
use crate::failure::{CallKind, Exit, Failure};

pub(super) const RETRY_DELAY: Duration = Duration::from_millis(200);
const MAX_CONCURRENT_REQUESTS: usize = 4;
/// The most that `OpenCommitments` accepts.
const RECORDS_PER_REQUEST: usize = 1024;

/// A file's salt and content, or the reason for omitting the file.
type FetchedFile = Result<(Bytes, Bytes), OmissionReason>;
/// A file to download, with a log entry that references it and that entry's inspection.
type PendingFile = (Attachment, (u64, Option<InspectionNo>));

pub(super) struct AttachmentFetcher<'a> {
    cluster: &'a Cluster,
    manifest: &'a PackManifest,
    /// If set, files that mention any other container are withheld.
    only_container: Option<EquipmentId>,
    pending: BTreeMap<Attachment, (u64, Option<InspectionNo>)>,
    /// False once a node has turned out to be older than 0.8.0, which added `OpenCommitments`.
    can_fetch_pages: bool,
}

impl<'a> AttachmentFetcher<'a> {
    pub(super) fn new(cluster: &'a Cluster, manifest: &'a PackManifest, only_container: Option<EquipmentId>) -> Self {
        Self {
            cluster,
            manifest,
            only_container,
            pending: BTreeMap::new(),
            can_fetch_pages: true,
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
    pub(super) async fn fetch_pending(&mut self, writer: &mut Writer) -> Result<(), Failure> {
        let pending = std::mem::take(&mut self.pending).into_iter();
        let (mut records, mut files): (Vec<PendingFile>, Vec<PendingFile>) = pending
            .filter(|(attachment, _)| !writer.has_attachment(*attachment))
            .partition(|(attachment, _)| attachment.kind == AttachmentKind::Personal);
        records.sort_by_key(|(_, (entry, _))| *entry);
        let mut remaining = &records[..];
        while self.can_fetch_pages && !remaining.is_empty() {
            let page = self.fetch_page(remaining).await?;
            self.can_fetch_pages = !page.is_empty();
            for (record, (attachment, _)) in page.iter().zip(remaining) {
                self.add_to_pack(writer, *attachment, decode_record(record))?;
            }
            remaining = remaining.get(page.len()..).unwrap_or_default();
        }
        files.extend(remaining);
        let this = &*self;
        let mut downloads = stream::iter(files)
            .map(|file| Box::pin(async move { (file.0, this.fetch_one(file).await) }))
            .buffer_unordered(MAX_CONCURRENT_REQUESTS);
        while let Some((attachment, fetched)) = downloads.next().await {
            self.add_to_pack(writer, attachment, fetched?)?;
        }
        Ok(())
    }

    /// Fetches the first of `records`. Returns none if the node lacks the method.
    async fn fetch_page(&self, records: &[PendingFile]) -> Result<Vec<v1::OpenCommitmentResponse>, Failure> {
        let commitments = records.iter().take(RECORDS_PER_REQUEST).map(record_request).collect();
        match self.cluster.call(&v1::OpenCommitmentsRequest { commitments }).await {
            // An unknown method has no reason code. Any other such failure recurs when the records are fetched singly.
            Err(failure) if failure.exit == Exit::Error && failure.reason.is_none() => Ok(Vec::new()),
            page => Ok(page?.records),
        }
    }

    async fn fetch_one(&self, file: PendingFile) -> Result<FetchedFile, Failure> {
        let (attachment, (_, inspection)) = file;
        let sha256 = Bytes::from(attachment.digest.0.to_vec());
        Ok(match attachment.kind {
            AttachmentKind::Documents => self.fetch_document(sha256).await?,
            AttachmentKind::Readings => self.fetch_readings(sha256, inspection).await?,
            AttachmentKind::Models => {
                let consistency = v1::Consistency::Quorum.into();
                let model = self.cluster.call(&v1::GetModelRequest { sha256, consistency }).await?;
                Ok((Bytes::new(), model.model))
            }
            AttachmentKind::Personal => decode_record(&self.cluster.call(&record_request(&file)).await?),
        })
    }

    fn add_to_pack(&self, writer: &mut Writer, attachment: Attachment, fetched: FetchedFile) -> Result<(), Failure> {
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

/// The log holds only a salted hash of personal data (a cryptographic commitment). Opening the commitment returns the
/// salt and the content.
fn record_request(&(attachment, (entry, _)): &PendingFile) -> v1::OpenCommitmentRequest {
    let commitment = Bytes::from(attachment.digest.0.to_vec());
    v1::OpenCommitmentRequest { entry, commitment }
}

fn decode_record(record: &v1::OpenCommitmentResponse) -> FetchedFile {
    require_stored(record.state()).map(|()| (record.salt.clone(), record.content.clone()))
}

fn require_stored(state: v1::PersonalDataState) -> Result<(), OmissionReason> {
    match state {
        v1::PersonalDataState::Stored => Ok(()),
        v1::PersonalDataState::Erased => Err(OmissionReason::Erased),
        v1::PersonalDataState::Unavailable | v1::PersonalDataState::Unspecified => Err(OmissionReason::Unavailable),
    }
}
