//! Re-reads stored files to detect corruption before they are needed. The caller schedules the scrubs.

use std::convert::Infallible;
use std::io::{self, ErrorKind};
use std::sync::Arc;

use futures::future::BoxFuture;
use portcullis_domain::store_fault::StoreKind;

use crate::consensus::Consensus;
use crate::storage::scrub_cursor::{ScrubCursor, THROTTLE_FACTOR};

impl Consensus {
    /// Returns the cursor for scrubs of `store`.
    pub fn scrub_cursor(&self, store: StoreKind) -> ScrubCursor {
        let snapshots = &self.replica().snapshots;
        ScrubCursor {
            disk: Arc::clone(snapshots.disk()),
            blocking: self.replica().blocking,
            path: snapshots
                .folder()
                .with_file_name("meta")
                .join(format!("scrub-{}", store.directory())),
        }
    }

    /// Checks every bundle (file) of the decision log. Use [`Self::log_damage`] to get the result.
    pub fn scrub_log(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let check = |number| async move {
                self.check_bundle(number).await;
                Ok::<(), Infallible>(())
            };
            let cursor = self.scrub_cursor(StoreKind::DecisionLog);
            let Ok(()) = cursor.run(self.log_coverage().bundles, 0, check).await;
        })
    }

    /// Describes the first bundle that a read or scrub found damaged or missing, after confirming that the fault
    /// persists.
    pub fn log_damage(&self) -> BoxFuture<'_, Option<String>> {
        Box::pin(async {
            loop {
                let (number, fault) = self.replica().decision_log.bundles.first_fault()?;
                if !self.check_bundle(number).await {
                    return Some(fault);
                }
            }
        })
    }

    /// Records and returns whether a bundle is intact. Fetches the bundle if it is not stored locally yet.
    async fn check_bundle(&self, number: u64) -> bool {
        let (replica, log) = (self.replica(), Arc::clone(&self.replica().decision_log));
        let bundles = &replica.decision_log.bundles;
        let fault = match bundles.root(number) {
            None => None,
            Some(root) if bundles.contains(number) => {
                let verified = replica.blocking.run(move || log.bundles.verify(number, root).map(drop));
                verified.await.err().map(|error| describe(&error))
            }
            Some(_) => {
                let fetched = self.fetcher().fetch_bundles(number..number + 1).await;
                (fetched.is_err() && !bundles.contains(number))
                    .then(|| "is missing, and no other node has sent it".to_owned())
            }
        };
        let intact = fault.is_none();
        bundles.set_fault(number, fault);
        intact
    }

    /// Checks every raw reading, one pack file at a time. Resumes an interrupted scrub, or else begins with the pack
    /// at index `start` modulo the pack count.
    pub fn scrub_readings(&self, start: usize) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let packs = &self.readings().blobs().pack_numbers();
            let check = |index: u64| async move {
                let (number, blobs) = (packs[index as usize], self.readings().blobs().clone());
                if let Err(error) = self.replica().blocking.run(move || blobs.scrub(number)).await {
                    tracing::error!(%error, "a pack of raw readings cannot be checked");
                }
                Ok::<(), Infallible>(())
            };
            let cursor = self.scrub_cursor(StoreKind::Readings);
            let Ok(()) = cursor.run(packs.len() as u64, start as u64, check).await;
        })
    }

    /// Returns the number of damaged readings that this process has detected. Call [`Self::repair_readings`] when it
    /// changes.
    pub fn damaged_reading_count(&self) -> usize {
        self.readings().blobs().damaged_count()
    }

    /// Finds the readings that are damaged or whose pack file is missing, and queues them to be copied from another
    /// node. A reading that no node has is counted as lost.
    pub fn repair_readings(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.readings().find_absent(THROTTLE_FACTOR))
    }

    /// Returns whether any damaged reading is still waiting to be copied.
    pub fn readings_await_repair(&self) -> bool {
        self.readings().awaits_repair()
    }

    /// Verifies the newest snapshot and describes any damage.
    pub fn snapshot_damage(&self) -> BoxFuture<'_, Option<String>> {
        Box::pin(async {
            let newest = || self.replica().current_snapshot().map(|(_, file)| file.path);
            let path = newest()?;
            let (snapshots, file) = (self.replica().snapshots.clone(), path.clone());
            let error = self
                .replica()
                .blocking
                .run(move || snapshots.verify(&file))
                .await
                .err()?;
            let name = path.file_name()?.to_string_lossy();
            (newest()? == path).then(|| format!("{name} {}", describe(&error)))
        })
    }
}

fn describe(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::InvalidData => "fails its checksum".to_owned(),
        ErrorKind::NotFound => "is missing".to_owned(),
        kind => format!("cannot be read ({kind})"),
    }
}
