//! Determines when a cluster has every scan of a folder, which a restored cluster waits for.

use std::time::Instant;

/// A watcher's progress since its journal began to follow the current cluster.
#[derive(Debug, Default)]
pub(super) struct CatchUp {
    cluster_id: String,
    phase: Option<Phase>,
}

#[derive(Debug, Clone, Copy)]
enum Phase {
    /// The lost scans are known only after a listing that begins later than this.
    Listing(Instant),
    /// All lost scans were pending at this time.
    Delivering(Instant),
    Done,
}

impl CatchUp {
    /// Starts over if the journal now follows another cluster.
    pub(super) fn note_cluster(&mut self, cluster_id: &str, now: Instant) {
        if self.cluster_id != cluster_id {
            cluster_id.clone_into(&mut self.cluster_id);
            self.phase = Some(Phase::Listing(now));
        }
    }

    /// Notes that the folder was listed since `until`, and that nothing has been pending for longer.
    pub(super) fn note_delivered(&mut self, until: Instant, now: Instant) {
        match self.phase {
            Some(Phase::Listing(since)) if until > since => self.phase = Some(Phase::Delivering(now)),
            Some(Phase::Delivering(since)) if until > since => self.phase = Some(Phase::Done),
            _ => {}
        }
    }

    /// The cluster that has all earlier scans.
    pub(super) fn cluster_id(&self) -> Option<String> {
        matches!(self.phase, Some(Phase::Done)).then(|| self.cluster_id.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn each_cluster_needs_a_new_listing_and_the_delivery_of_what_it_found() {
        let (mut progress, start) = (CatchUp::default(), Instant::now());
        for (offset, cluster) in [(0, "former"), (100, "restored")] {
            let at = |seconds: u64| start + Duration::from_secs(offset + seconds);
            progress.note_cluster(cluster, at(1));
            // A listing from before the change, a new one, and a scan that is pending since then.
            for (until, now) in [(0, 2), (3, 5), (4, 20)] {
                progress.note_delivered(at(until), at(now));
                assert_eq!(progress.cluster_id(), None);
            }
            progress.note_delivered(at(21), at(22));
            progress.note_cluster(cluster, at(23));
            assert_eq!(progress.cluster_id().as_deref(), Some(cluster));
        }
    }
}
