//! Tracks whether a cluster has received all scans in a folder. A restored cluster waits for this confirmation.

use std::time::Instant;

/// A watcher's catch-up progress since its journal was bound to the current cluster.
#[derive(Debug, Default)]
pub(super) struct CatchUp {
    cluster_id: String,
    phase: Option<Phase>,
}

#[derive(Debug, Clone, Copy)]
enum Phase {
    /// Waiting for a listing that starts after this instant and so finds all lost scans.
    Listing(Instant),
    /// Waiting for delivery of the scans pending at this instant, which include all lost scans.
    Delivering(Instant),
    Done,
}

impl CatchUp {
    /// Restarts the catch-up if the cluster has changed.
    pub(super) fn set_cluster(&mut self, cluster_id: &str, now: Instant) {
        if self.cluster_id != cluster_id {
            cluster_id.clone_into(&mut self.cluster_id);
            self.phase = Some(Phase::Listing(now));
        }
    }

    /// Records that every scan in the folder at `until` has been found and delivered.
    pub(super) fn record_delivered(&mut self, until: Instant, now: Instant) {
        match self.phase {
            Some(Phase::Listing(since)) if until > since => self.phase = Some(Phase::Delivering(now)),
            Some(Phase::Delivering(since)) if until > since => self.phase = Some(Phase::Done),
            _ => {}
        }
    }

    /// Returns the cluster's ID once catch-up is complete.
    pub(super) fn caught_up_cluster_id(&self) -> Option<String> {
        matches!(self.phase, Some(Phase::Done)).then(|| self.cluster_id.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn catch_up_requires_new_listing_and_delivery_per_cluster() {
        let (mut progress, start) = (CatchUp::default(), Instant::now());
        for (offset, cluster) in [(0, "former"), (100, "restored")] {
            let at = |seconds: u64| start + Duration::from_secs(offset + seconds);
            progress.set_cluster(cluster, at(1));
            // None of these completes the catch-up: a listing from before the switch, then the first new listing, then
            // an update while a scan from that listing is still pending.
            for (until, now) in [(0, 2), (3, 5), (4, 20)] {
                progress.record_delivered(at(until), at(now));
                assert_eq!(progress.caught_up_cluster_id(), None);
            }
            progress.record_delivered(at(21), at(22));
            progress.set_cluster(cluster, at(23));
            assert_eq!(progress.caught_up_cluster_id().as_deref(), Some(cluster));
        }
    }
}
