//! Implements the actors' blob store, which stores raw readings and interprets stored records and scans.

use std::sync::{Arc, PoisonError};

use portcullis_actors::{BlobError, BoxFuture, ReadingStore};
use portcullis_domain::detail;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_ledger::RecordTask;
use tonic::Status;

use super::Scans;
use super::analysis::{decode_originals, update_from_originals};
use crate::actor_ports;
use crate::closed::readings_deletion;
use crate::services::GrpcServices;

impl GrpcServices {
    /// Returns the blob store for this node's actors.
    pub(crate) fn blobs(&self) -> Arc<dyn ReadingStore> {
        Arc::<Scans>::clone(&self.scans)
    }
}

impl ReadingStore for Scans {
    fn put(&self, inspection: InspectionNo, blobs: Vec<(Digest, Arc<[u8]>)>) -> BoxFuture<'_, Result<(), BlobError>> {
        let store = actor_ports::ConsensusAdapter(self.core.consensus.clone());
        Box::pin(async move { store.put(inspection, blobs).await })
    }

    fn interpret(&self, task: RecordTask) -> BoxFuture<'_, Result<(Scan, Analysis), BlobError>> {
        Box::pin(async move {
            self.interpret_record(task)
                .await
                .map_err(|status| BlobError(status.message().to_owned()))
        })
    }

    fn reanalyse(&self, inspection: InspectionNo, scan: Digest) -> BoxFuture<'_, Result<Analysis, BlobError>> {
        Box::pin(async move {
            self.reanalyse_scan(inspection, scan)
                .await
                .map_err(|error| BlobError(format!("{error:#}")))
        })
    }
}

impl Scans {
    /// Interprets a stored record. Fails if its files may be on an unreachable node. If they are lost, returns no
    /// evidence.
    async fn interpret_record(&self, task: RecordTask) -> Result<(Scan, Analysis), Status> {
        let (mut scan, _slot) = (task.scan, self.decode_slots.acquire().await);
        let files = self.load_originals(&scan, |kind| !kind.is_personal()).await?;
        let last_trailer = || self.last_trailer.lock().unwrap_or_else(PoisonError::into_inner);
        let decoded = files.map(|files| {
            let cached = last_trailer().take_if(|(revision, _)| *revision == scan.revision);
            (
                cached.map_or_else(|| decode_originals(&files, scan.setup), |(_, originals)| originals),
                files,
            )
        });
        // Load the visit only now, because its documents may change during the slow decoding.
        let case = self.load_visit(task.inspection).await?;
        let (Some(case), Some((mut originals, files))) = (&case, decoded) else {
            let detail = detail!("scan-files-lost");
            scan.findings
                .push(Finding::typed(FindingCode::ScanUnreadable, "files", detail));
            let manifest = case.map_or(Digest([0; 32]), |case| case.manifest_digest());
            return Ok((
                scan,
                Analysis {
                    evidence: Vec::new(),
                    manifest,
                },
            ));
        };
        let neighbour = match task.neighbour {
            Some(no) => self.load_visit(no).await?,
            None => None,
        };
        // A joined record had no container number, and was matched to its container by time and order on the lane.
        if !scan.is_joined() {
            update_from_originals(&mut scan, &mut originals);
        }
        let view = self.core.consensus.view();
        let (scan, analysis) = self
            .store_and_analyse(&view.ledger, (case, neighbour.as_deref()), scan, (&files, &originals))
            .await?;
        if scan.position + 1 < scan.containers {
            *last_trailer() = Some((scan.revision, originals));
        }
        Ok((scan, analysis))
    }

    /// Returns an open or closed visit, or `None` if its readings were deleted and it cannot accept new ones.
    async fn load_visit(&self, no: InspectionNo) -> Result<Option<Arc<Inspection>>, Status> {
        let view = self.core.consensus.view();
        if let Some(case) = view.ledger.inspection(no) {
            return Ok(Some(Arc::clone(case)));
        }
        let closed = self.core.closed_inspection(&view, no).await?;
        Ok(closed
            .filter(|(_, entries)| readings_deletion(entries).is_none())
            .map(|(case, _)| Arc::new(case)))
    }
}
