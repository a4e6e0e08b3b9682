//! Tracks readings that no node has, so that an operator can import them and the lost count drops again.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{MutexGuard, PoisonError};

use portcullis_domain::id::{Digest, InspectionNo};

use super::ReadingStore;
use super::progress::CopyProgress;

/// Number of lost readings listed or rechecked at a time.
pub(crate) const PAGE_SIZE: usize = 2_000;
/// The maximum number of lost readings to track, at 40 bytes each. Further lost readings are only counted. A new scan
/// of the log finds them again once the tracked readings are restored.
const MAX_TRACKED: usize = 1_000_000;

impl ReadingStore {
    pub(super) fn lost_readings(&self) -> MutexGuard<'_, BTreeMap<Digest, InspectionNo>> {
        self.0.lost.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a reading as lost, unless it is already tracked.
    pub(super) fn mark_lost(&self, progress: &mut CopyProgress, inspection: InspectionNo, digest: Digest) {
        let mut lost = self.lost_readings();
        if lost.len() >= MAX_TRACKED || lost.insert(digest, inspection).is_none() {
            progress.lost += 1;
        }
    }

    /// Returns the page of lost readings that follows the digest `after`.
    pub(crate) fn lost_readings_page(&self, after: Option<Digest>) -> Vec<(Digest, InspectionNo)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let lost = self.lost_readings();
        lost.range((from, Bound::Unbounded))
            .take(PAGE_SIZE)
            .map(|(digest, inspection)| (*digest, *inspection))
            .collect()
    }

    /// Rechecks one page of lost readings, and drops those that are present again or were deleted under the retention
    /// rules. Returns the cursor for the next page.
    pub(super) async fn recheck_lost(&self, progress: &mut CopyProgress, after: Option<Digest>) -> Option<Digest> {
        let page = self.lost_readings_page(after);
        let last = page.last()?.0;
        let (blobs, candidates) = (self.0.blobs.clone(), page.clone());
        let absent = self.0.fetcher.replica.blocking.run(move || {
            let absent = candidates
                .into_iter()
                .filter(|(digest, _)| !blobs.has(*digest).unwrap_or(false));
            Ok(absent
                .map(|(digest, inspection)| (inspection, digest))
                .collect::<Vec<_>>())
        });
        let still_lost = self.exclude_deleted(absent.await.ok()?).await.ok()?;
        let mut lost = self.lost_readings();
        for (digest, _) in &page {
            lost.remove(digest);
        }
        progress.lost = progress.lost.saturating_sub((page.len() - still_lost.len()) as u64);
        lost.extend(still_lost.into_iter().map(|(inspection, digest)| (digest, inspection)));
        (page.len() == PAGE_SIZE).then_some(last)
    }
}
