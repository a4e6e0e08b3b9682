//! Readings that no node has. They are remembered, so that an operator can import them and the count goes down again.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{MutexGuard, PoisonError};

use portcullis_domain::id::{Digest, InspectionNo};

use super::Readings;
use super::progress::Progress;

/// Lost readings that are listed, and checked again, at a time.
pub(crate) const PAGE: usize = 2_000;
/// More are counted and not remembered, 40 bytes each. They are found again once these are back.
const REMEMBERED_MAX: usize = 1_000_000;

impl Readings {
    pub(super) fn lost(&self) -> MutexGuard<'_, BTreeMap<Digest, InspectionNo>> {
        self.0.lost.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a reading as lost, once.
    pub(super) fn count_lost(&self, progress: &mut Progress, inspection: InspectionNo, digest: Digest) {
        let mut lost = self.lost();
        if lost.len() >= REMEMBERED_MAX || lost.insert(digest, inspection).is_none() {
            progress.lost += 1;
        }
    }

    /// The next lost readings after a digest.
    pub(crate) fn lost_page(&self, after: Option<Digest>) -> Vec<(Digest, InspectionNo)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let lost = self.lost();
        lost.range((from, Bound::Unbounded))
            .take(PAGE)
            .map(|(digest, no)| (*digest, *no))
            .collect()
    }

    /// Stops counting those of the next page that are here again, or that the port's rules have deleted. Returns where to go on.
    pub(super) async fn forget_found(&self, progress: &mut Progress, after: Option<Digest>) -> Option<Digest> {
        let page = self.lost_page(after);
        let last = page.last()?.0;
        let (blobs, asked) = (self.0.blobs.clone(), page.clone());
        let absent = self.0.fetcher.replica.blocking.run(move || {
            let absent = asked
                .into_iter()
                .filter(|(digest, _)| !blobs.has(*digest).unwrap_or(false));
            Ok(absent.map(|(digest, no)| (no, digest)).collect::<Vec<_>>())
        });
        let still = self.not_deleted(absent.await.ok()?).await.ok()?;
        let mut lost = self.lost();
        for (digest, _) in &page {
            lost.remove(digest);
        }
        progress.lost = progress.lost.saturating_sub((page.len() - still.len()) as u64);
        lost.extend(still.into_iter().map(|(no, digest)| (digest, no)));
        (page.len() == PAGE).then_some(last)
    }
}
