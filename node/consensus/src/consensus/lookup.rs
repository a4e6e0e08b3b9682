//! Index lookups of decision log entries by inspection, container and time.

use std::io;

use futures::future::BoxFuture;
use portcullis_domain::codec;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::id::Timestamp;

use crate::consensus::Consensus;
use crate::errors::ReadError;
use crate::index::state_store::{
    INSPECTION_PREFIX, StateStore, TIME_PREFIX, container_prefix, inspection_key, number_at_end, numbered_key,
    time_prefix,
};

/// Entries per read when scanning for a timestamp.
const SCAN_BATCH_SIZE: usize = 256;

impl Consensus {
    /// Returns the number of log entries that the index covers.
    pub fn indexed_count(&self) -> u64 {
        self.index().indexed_count()
    }

    /// Runs `query` once the index covers every entry that this replica has applied.
    async fn query_index<T: Send + 'static>(
        &self,
        query: impl FnOnce(&dyn StateStore) -> io::Result<T> + Send + 'static,
    ) -> Result<T, ReadError> {
        let store = self.index().caught_up_store(self.replica()).await?;
        self.replica()
            .blocking
            .run(move || query(&*store))
            .await
            .map_err(|error| ReadError::Storage(error.to_string()))
    }

    /// Returns the numbers of up to `max` log entries about an inspection, in ascending order starting at `from`. The
    /// inspection may be open or closed.
    ///
    /// # Errors
    /// Fails with [`ReadError::IndexBehind`] while the index is being opened or rebuilt, or [`ReadError::Storage`] if
    /// it is damaged.
    pub fn entries_of_inspection(
        &self,
        inspection: InspectionNo,
        from: u64,
        max: usize,
    ) -> BoxFuture<'_, Result<Vec<u64>, ReadError>> {
        Box::pin(async move {
            let entries = self.index().inspection_entries(self.replica(), inspection).await?;
            Ok(entries.into_iter().filter(|entry| *entry >= from).take(max).collect())
        })
    }

    /// Returns the numbers of up to `max` inspections of a container, open or closed, in ascending order starting at
    /// `from`.
    ///
    /// # Errors
    /// Same as [`Consensus::entries_of_inspection`].
    pub async fn inspections_of_container(
        &self,
        container: &EquipmentId,
        from: u64,
        max: usize,
    ) -> Result<Vec<u64>, ReadError> {
        let prefix = container_prefix(container);
        self.query_index(move |store| {
            let keys = store.keys(&prefix, &numbered_key(prefix.clone(), from), max)?;
            keys.iter().map(|key| number_at_end(key)).collect()
        })
        .await
    }

    /// Returns the container's highest inspection number that is at most `until`.
    ///
    /// # Errors
    /// Same as [`Consensus::entries_of_inspection`].
    pub async fn last_inspection_of_container(
        &self,
        container: &EquipmentId,
        until: u64,
    ) -> Result<Option<u64>, ReadError> {
        let prefix = container_prefix(container);
        self.query_index(move |store| {
            let end = numbered_key(prefix.clone(), until.saturating_add(1));
            store.last(&prefix, &end)?.map(|key| number_at_end(&key)).transpose()
        })
        .await
    }

    /// Returns the numbers of up to `max` inspections, open or closed, in ascending order starting at `from`.
    ///
    /// # Errors
    /// Same as [`Consensus::entries_of_inspection`].
    pub fn inspections(&self, from: u64, max: usize) -> BoxFuture<'_, Result<Vec<u64>, ReadError>> {
        Box::pin(async move {
            self.query_index(move |store| {
                let keys = store.keys(INSPECTION_PREFIX, &inspection_key(from), max)?;
                keys.iter().map(|key| number_at_end(key)).collect()
            })
            .await
        })
    }

    /// Returns the number of the first entry whose log time is `at` or later, or the log size if there is none.
    ///
    /// # Errors
    /// Same as [`Consensus::entries_of_inspection`]. Also fails if the entries cannot be read.
    pub fn first_entry_since(&self, at: Timestamp) -> BoxFuture<'_, Result<u64, ReadError>> {
        Box::pin(async move {
            // The log is split into files called bundles, and the index stores the time of each bundle's first entry.
            // Scan from the last bundle that starts before `at`: the target is in that bundle or immediately after it.
            let bundle_start = self.query_index(move |store| {
                let bundle_start = store.last(TIME_PREFIX, &time_prefix(at))?;
                bundle_start.map(|key| number_at_end(&key)).transpose()
            });
            let mut next = bundle_start.await?.unwrap_or(0);
            loop {
                let entries = self.entries(next, SCAN_BATCH_SIZE).await?;
                if entries.is_empty() {
                    return Ok(next);
                }
                for (entry, leaf) in entries {
                    let leaf = codec::from_bytes::<Leaf>(&leaf)
                        .map_err(|error| ReadError::Storage(format!("entry {entry}: {error}")))?;
                    if leaf.at >= at {
                        return Ok(entry);
                    }
                    next = entry + 1;
                }
            }
        })
    }
}
