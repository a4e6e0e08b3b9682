//! The actors' store of raw readings, which can also prepare a record that a lane joins to a container.

use std::sync::Arc;

use portcullis_actors::{BlobError, Blobs, BoxFuture};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::ledger::Join;
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_wire::status;
use tonic::Status;

use super::Scans;
use super::analysis::read_originals;
use crate::actor_ports;
use crate::closed::deletion;
use crate::services::Gateway;

impl Gateway {
    /// The store that this node's actors use.
    pub(crate) fn blobs(&self) -> Arc<dyn Blobs> {
        self.scans.clone()
    }
}

impl Blobs for Scans {
    fn put(&self, inspection: InspectionNo, blobs: Vec<(Digest, Arc<[u8]>)>) -> BoxFuture<'_, Result<(), BlobError>> {
        let store = actor_ports::Core(self.core.consensus.clone());
        Box::pin(async move { store.put(inspection, blobs).await })
    }

    fn copy_joined(&self, join: Join) -> BoxFuture<'_, Result<(Scan, Analysis), BlobError>> {
        Box::pin(async move {
            let prepared = self.prepare_join(join).await;
            prepared.map_err(|status| BlobError(status.message().to_owned()))
        })
    }
}

impl Scans {
    async fn prepare_join(&self, join: Join) -> Result<(Scan, Analysis), Status> {
        let gone = |why| status::reading_missing("scan", why);
        let _slot = self.slots.acquire().await;
        let files = self.originals(&join.scan, |kind| !kind.is_personal()).await?;
        let files = files.ok_or_else(|| gone("the record's files are on no node any more"))?;
        let case = self.visit(join.inspection).await?;
        let case = case.ok_or_else(|| gone("the readings of the container's visit were deleted"))?;
        let neighbour = match join.neighbour {
            Some(no) => self.visit(no).await?,
            None => None,
        };
        let (view, originals) = (self.core.consensus.view(), read_originals(&files, join.scan.setup));
        self.store_and_analyse(
            &view.ledger,
            (&case, neighbour.as_deref()),
            join.scan,
            (&files, &originals),
        )
        .await
    }

    /// An open or ended visit; none if its readings were deleted, so that it cannot take new ones.
    async fn visit(&self, no: InspectionNo) -> Result<Option<Arc<Inspection>>, Status> {
        let view = self.core.consensus.view();
        if let Some(case) = view.ledger.inspection(no) {
            return Ok(Some(Arc::clone(case)));
        }
        let closed = self.core.closed(&view, no).await?;
        Ok(closed
            .filter(|(_, entries)| deletion(entries).is_none())
            .map(|(case, _)| Arc::new(case)))
    }
}
