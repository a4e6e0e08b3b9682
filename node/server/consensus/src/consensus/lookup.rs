//! Index lookups of decision log entries by inspection, container and time.

use std::collections::BTreeSet;
use std::io;

use futures::future::BoxFuture;
use portcullis_domain::codec;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::id::Timestamp;
use portcullis_ledger::replica_placement::readings_of;

use crate::consensus::Consensus;
use crate::decision_log::Leaves;
use crate::errors::ReadError;
use crate::index::by_inspection::decode_postings;
use crate::index::state_store::{
    INSPECTION_PREFIX, StateStore, TIME_PREFIX, container_prefix, inspection_key, number_at_end, numbered_key,
    time_prefix,
};

/// Entries per read when scanning the log.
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

    /// Returns those of `inspections` whose entries may reference raw readings. Unlike rebuilding each inspection, this
    /// queries the index once, and reads each page of the log at most once.
    ///
    /// # Errors
    /// Same as [`Consensus::entries_of_inspection`]. Also fails if the entries cannot be read.
    #[doc(hidden)]
    pub fn inspections_with_readings(
        &self,
        inspections: Vec<InspectionNo>,
    ) -> BoxFuture<'_, Result<BTreeSet<InspectionNo>, ReadError>> {
        Box::pin(async move {
            let lookup = self.query_index(move |store| {
                let mut entries = Vec::new();
                for inspection in inspections {
                    let postings = store.get(&inspection_key(inspection.0))?.unwrap_or_default();
                    entries.extend(decode_postings(&postings)?.into_iter().map(|entry| (entry, inspection)));
                }
                Ok(entries)
            });
            let entries = lookup.await?;
            filter_by_readings(entries, |from| self.entries(from, SCAN_BATCH_SIZE)).await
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

/// Returns the inspections for which one of `entries` references readings, is missing or cannot be decoded. `read(n)`
/// returns consecutive entries that start at `n`.
async fn filter_by_readings<F>(
    mut entries: Vec<(u64, InspectionNo)>,
    read: impl Fn(u64) -> F,
) -> Result<BTreeSet<InspectionNo>, ReadError>
where
    F: Future<Output = Result<Leaves, ReadError>>,
{
    entries.sort_unstable();
    let (mut found, mut page) = (BTreeSet::new(), Leaves::new());
    for (entry, inspection) in entries {
        if found.contains(&inspection) {
            continue;
        }
        if page.last().is_none_or(|(last, _)| *last < entry) {
            page = read(entry).await?;
        }
        let position = page.binary_search_by_key(&entry, |(number, _)| *number);
        if !position.is_ok_and(|at| matches!(readings_of(&page[at].1), Ok(None))) {
            found.insert(inspection);
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use bytes::Bytes;
    use portcullis_domain::event::{Actor, Event};
    use portcullis_domain::id::CommandNo;

    use super::*;

    const RECORDED: u64 = 14;
    const UNDECODABLE: u64 = 27;
    const LOG_SIZE: u64 = 30;

    /// The entries of ten inspections alternate.
    fn owner(entry: u64) -> InspectionNo {
        InspectionNo(entry % 10)
    }

    fn leaf(entry: u64) -> Bytes {
        let inspection = owner(entry);
        let event = match entry {
            UNDECODABLE => return Bytes::new(),
            RECORDED => Event::EvidenceAfterConclusion {
                inspection,
                evidence: Vec::new(),
                reopened: false,
            },
            _ => Event::Enqueued { inspection },
        };
        let leaf = Leaf {
            number: CommandNo(entry),
            at: Timestamp(1),
            actor: Actor::Cluster,
            event,
            salt: None,
        };
        leaf.bytes().into()
    }

    #[tokio::test]
    async fn only_inspections_known_to_lack_readings_are_ruled_out_in_one_pass() {
        let reads = RefCell::new(Vec::new());
        let read = |from: u64| {
            reads.borrow_mut().push(from);
            let page: Leaves = (from..LOG_SIZE).take(10).map(|entry| (entry, leaf(entry))).collect();
            std::future::ready(Ok(page))
        };
        // The last entry is indexed, but not replayed yet.
        let entries = Vec::from_iter((0..=LOG_SIZE).rev().map(|entry| (entry, owner(entry))));
        let found = filter_by_readings(entries, read).await.unwrap();
        assert_eq!(found, BTreeSet::from([RECORDED, UNDECODABLE, LOG_SIZE].map(owner)));
        assert_eq!(reads.into_inner(), [0, 10, 20, LOG_SIZE]);
    }

    #[tokio::test]
    async fn unreadable_page_rules_out_no_inspection() {
        let read = |_: u64| std::future::ready(Err(ReadError::Stopped));
        assert!(filter_by_readings(vec![(0, owner(0))], read).await.is_err());
    }
}
