//! Downloads the files that log entries reference. A file is omitted only for a reason that the cluster reports; any
//! other failure aborts the export.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use portcullis_audit::{Attachment, Kind, Manifest, Omission, Writer, names_other_container};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1;
use portcullis_proto::v1::event::Details;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_wire::kept::decode_kept;
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::file_failure;
use crate::cli::readings;
use crate::client::{Cluster, stream_may_go_on};
use crate::failure::{CallKind, Failure};

pub(super) const RETRY_AFTER: Duration = Duration::from_millis(200);
const CONCURRENT: usize = 4;

/// A file's salt and content, or the reason for omitting the file.
type Fetched = Result<(Bytes, Bytes), Omission>;

pub(super) struct Files<'a> {
    cluster: &'a Cluster,
    manifest: &'a Manifest,
    /// If set, files that mention any other container are withheld.
    only: Option<EquipmentId>,
    /// Files to download, each with a log entry that references it and that entry's inspection.
    wanted: BTreeMap<Attachment, (u64, Option<InspectionNo>)>,
}

impl<'a> Files<'a> {
    pub(super) fn new(cluster: &'a Cluster, manifest: &'a Manifest, only: Option<EquipmentId>) -> Self {
        Self {
            cluster,
            manifest,
            only,
            wanted: BTreeMap::new(),
        }
    }

    pub(super) fn want(&mut self, entry: u64, event: &Event) {
        for attachment in Attachment::of(event) {
            if attachment.kind.is_in(self.manifest) {
                let inspection = event.subjects().inspections.first().copied();
                self.wanted.entry(attachment).or_insert((entry, inspection));
            }
        }
    }

    /// Downloads each pending file into the pack, or records why it was omitted.
    pub(super) async fn fetch(&mut self, writer: &Writer) -> Result<(), Failure> {
        let wanted = std::mem::take(&mut self.wanted).into_iter();
        let this = &*self;
        stream::iter(wanted.filter(|(attachment, _)| !writer.has(*attachment)))
            .map(|(attachment, named)| Box::pin(this.fetch_one(writer, attachment, named)))
            .buffer_unordered(CONCURRENT)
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
            Kind::Documents => self.document(sha256).await?,
            Kind::Readings => self.readings(sha256, inspection).await?,
            Kind::Models => {
                let consistency = v1::Consistency::Quorum.into();
                let model = self.cluster.ask(&v1::GetModelRequest { sha256, consistency }).await?;
                Ok((Bytes::new(), model.model))
            }
            Kind::Personal => {
                let commitment = sha256;
                let record = self
                    .cluster
                    .ask(&v1::OpenCommitmentRequest { entry, commitment })
                    .await?;
                stored(record.state()).map(|()| (record.salt, record.content))
            }
        };
        match fetched {
            Ok((_, content)) if self.is_shared(attachment.kind, &content) => writer.omit(attachment, Omission::Shared),
            Ok((salt, content)) => writer.attach(attachment, &salt, &content),
            Err(why) => writer.omit(attachment, why),
        }
        .map_err(file_failure)
    }

    fn is_shared(&self, kind: Kind, content: &[u8]) -> bool {
        self.only.as_ref().is_some_and(|own| match kind {
            // Workbooks are compressed and cannot be searched for container numbers, so treat them as shared.
            Kind::Documents => content.starts_with(b"PK") || names_other_container(content, own),
            Kind::Personal => std::str::from_utf8(content).is_ok() && names_other_container(content, own),
            Kind::Readings | Kind::Models => false,
        })
    }

    async fn document(&self, sha256: Bytes) -> Result<Fetched, Failure> {
        let mut content = Vec::new();
        loop {
            let (sha256, offset) = (sha256.clone(), content.len() as u64);
            let page = self.cluster.ask(&v1::GetDocumentRequest { sha256, offset }).await?;
            if let Err(why) = stored(page.state()) {
                return Ok(Err(why));
            }
            content.extend_from_slice(&page.content);
            if page.content.is_empty() || content.len() as u64 >= page.size_bytes {
                return Ok(Ok((Bytes::new(), content.into())));
            }
        }
    }

    async fn readings(&self, sha256: Bytes, inspection: Option<InspectionNo>) -> Result<Fetched, Failure> {
        let target = v1::get_reading_request::Target::Digest(sha256);
        let deadline = Instant::now() + self.cluster.timeout();
        loop {
            let status = match readings::get(self.cluster, &target).await {
                Ok(readings) => return Ok(Ok((Bytes::new(), decode_kept(&readings).into()))),
                Err(status) => status,
            };
            if self.were_deleted(inspection).await? {
                return Ok(Err(Omission::Deleted));
            } else if status.code() == Code::NotFound {
                return Ok(Err(Omission::Unavailable));
            } else if !stream_may_go_on(&status) || Instant::now() >= deadline {
                let failure = Failure::of_status(&status, CallKind::Read);
                return Err(
                    failure.next("nothing was written; retry when all nodes are up, or export with --no-readings")
                );
            }
            sleep(RETRY_AFTER).await;
        }
    }

    async fn were_deleted(&self, inspection: Option<InspectionNo>) -> Result<bool, Failure> {
        let request = v1::GetInspectionRequest {
            target: inspection.map(|no| Target::Inspection(no.0)),
            consistency: v1::Consistency::Quorum.into(),
            view: v1::InspectionView::Full.into(),
        };
        let timeline = self.cluster.ask(&request).await?.timeline;
        let mut details = timeline.into_iter().filter_map(|event| event.details);
        Ok(details.any(|one| matches!(one, Details::ReadingsDeleted(deleted) if !deleted.archived)))
    }
}

fn stored(state: v1::PersonalDataState) -> Result<(), Omission> {
    match state {
        v1::PersonalDataState::Stored => Ok(()),
        v1::PersonalDataState::Erased => Err(Omission::Erased),
        v1::PersonalDataState::Unavailable | v1::PersonalDataState::Unspecified => Err(Omission::Unavailable),
    }
}
