//! Finds readings that were on this node and are damaged or gone, and hands them to copying.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_domain::id::{Digest, InspectionNo};
use tokio::time::{Instant, sleep};

use super::Readings;
use super::progress::Progress;
use crate::blobs::Blobs;

/// How long a search waits for copying to reach the same entry.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Repairs {
    /// Absent, and not handed to copying yet.
    found: BTreeMap<Digest, InspectionNo>,
    /// Handed over, and neither copied nor counted as lost yet.
    queued: BTreeSet<Digest>,
    /// Every reading that was handed over and was still absent at the last search. A lost one is not queued again.
    tried: BTreeSet<Digest>,
}

impl Readings {
    fn repairs(&self) -> MutexGuard<'_, Repairs> {
        self.0.repairs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn blobs(&self) -> &Blobs {
        &self.0.blobs
    }

    /// Whether a damaged or deleted reading waits for its copy.
    pub(crate) fn awaits_repair(&self) -> bool {
        !self.repairs().queued.is_empty()
    }

    /// Looks again at the entries that copying has passed. After each step it pauses `pause` times as long as the step took.
    pub(crate) async fn find_absent(&self, pause: u32) {
        let (mut again, mut inventory) = (Progress::default().with(self.own_layout()), self.inventory().await);
        let (until, mut began) = (self.copies().checked, Instant::now());
        while again.checked < until && self.look_on(&mut again, &mut inventory).await {
            sleep(began.elapsed() * pause).await;
            began = Instant::now();
        }
        // Copying goes first, so that a new reading which is merely on its way does not count as damage.
        let caught_up = async {
            self.0
                .copies
                .subscribe()
                .wait_for(|copies| copies.checked >= again.checked)
                .await
                .is_ok()
        };
        let in_time = tokio::time::timeout(CATCH_UP_WITHIN, caught_up).await == Ok(true);
        let blobs = self.0.blobs.clone();
        let mut absent = BTreeMap::from_iter(again.missing.iter().map(|(no, digest)| (*digest, *no)));
        let still = self.0.fetcher.replica.blocking.run(move || {
            absent.retain(|digest, _| !blobs.has(*digest).unwrap_or(false));
            Ok(absent)
        });
        if let Ok(absent) = still.await
            && in_time
            && again.layout == self.own_layout()
        {
            let mut repairs = self.repairs();
            repairs.tried.retain(|digest| absent.contains_key(digest));
            repairs.found = absent;
        }
    }

    /// Adds what was found absent to the missing readings, and forgets the repairs that copying has dealt with.
    pub(super) fn queue_repairs(&self, progress: &mut Progress) {
        let mut repairs = self.repairs();
        if repairs.found.is_empty() && repairs.queued.is_empty() {
            return;
        }
        let missing = BTreeSet::from_iter(progress.missing.iter().map(|(_, digest)| *digest));
        repairs.queued.retain(|digest| missing.contains(digest));
        for (digest, inspection) in std::mem::take(&mut repairs.found) {
            if !missing.contains(&digest) && !self.lost().contains_key(&digest) && repairs.tried.insert(digest) {
                repairs.queued.insert(digest);
                progress.missing.push_back((inspection, digest));
            }
        }
    }
}
