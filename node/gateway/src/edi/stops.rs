//! The containers that a partner was last told to stop. They outlive the cluster that stopped them.

use std::collections::BTreeMap;

use portcullis_edifact::Status;
use portcullis_proto::v1;
use serde::{Deserialize, Serialize};

use super::HISTORY_MS;
use crate::fence::kept_entries;

/// Ordered by strictness.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    /// Selected for a scan. The next cluster usually selects it again, so it is reported only if that one would release it.
    Scan,
    /// Under review, or due for an examination.
    Review,
    /// On hold or seized.
    Detained,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Stop {
    kind: Kind,
    /// It is a former cluster's, and the current one does not know of it. No release is sent meanwhile.
    unreported: bool,
    /// Since when the container has no open visit.
    absent_since_ms: Option<u64>,
    /// The size of the current cluster's log when its visit ended there.
    ended_at_size: Option<u64>,
}

/// What the current cluster says about a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Seen {
    Stopped(Kind),
    /// For its documents or its selection.
    Waiting,
    /// Released, or kept only by the freeze.
    Cleared {
        scanned: bool,
    },
    /// Its visit is over for this partner.
    Ended {
        detained: bool,
    },
    Unknown,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stops {
    /// The current cluster; empty in a new record, and in one from before 0.5.0.
    pub(super) cluster: String,
    /// The record reaches back before the current cluster, so that a report from it is complete.
    pub(super) knows_former: bool,
    containers: BTreeMap<String, Stop>,
}

impl Stops {
    pub(super) fn insert(&mut self, container: &str, kind: Kind) {
        let stop = Stop {
            kind,
            unreported: false,
            absent_since_ms: None,
            ended_at_size: None,
        };
        self.containers.insert(container.to_owned(), stop);
    }

    /// Carries the stops over to another cluster, except those of visits whose end it has in its log.
    pub(super) fn carry_over(&mut self, to: &v1::GetRecoveryResponse) {
        let kept = kept_entries(to, &self.cluster);
        self.containers.retain(|_, stop| {
            stop.unreported = true;
            stop.ended_at_size.take().is_none_or(|size| size > kept)
        });
        self.cluster.clone_from(&to.cluster_id);
        self.knows_former = true;
    }

    pub(super) fn unreported(&self) -> impl Iterator<Item = (&String, Kind)> {
        let unreported = self.containers.iter().filter(|(_, stop)| stop.unreported);
        unreported.map(|(container, stop)| (container, stop.kind))
    }

    pub(super) fn mark_reported(&mut self, container: &str) {
        if let Some(stop) = self.containers.get_mut(container) {
            stop.unreported = false;
        }
    }

    /// Records a container's state. Returns whether the partner may be told; if not, its last stop stands.
    pub(super) fn observe(&mut self, container: &str, seen: Seen, at: Moment) -> bool {
        let kind = match seen {
            Seen::Stopped(kind) => Some(kind),
            Seen::Ended { detained: true } => Some(Kind::Detained),
            _ => None,
        };
        let is_absent = matches!(seen, Seen::Unknown | Seen::Ended { .. });
        if let Some(stop) = self.containers.get_mut(container) {
            let is_met =
                kind >= Some(stop.kind) || (stop.kind == Kind::Scan && seen == Seen::Cleared { scanned: true });
            if !is_met && (stop.unreported || at.frozen || seen == Seen::Unknown) {
                stop.absent_since_ms = is_absent.then(|| stop.absent_since_ms.unwrap_or(at.now_ms));
                return false;
            }
        }
        match kind {
            Some(kind) => self.insert(container, kind),
            None if is_absent => {}
            None => drop(self.containers.remove(container)),
        }
        // A restore can bring the visit back as it was before its stop.
        if let Some(stop) = self.containers.get_mut(container).filter(|_| is_absent) {
            stop.absent_since_ms.get_or_insert(at.now_ms);
            stop.ended_at_size.get_or_insert(at.log_size);
        }
        true
    }

    pub(super) fn expire(&mut self, now_ms: u64) {
        let is_recent = |since| now_ms.saturating_sub(since) < HISTORY_MS;
        self.containers
            .retain(|_, stop| stop.absent_since_ms.is_none_or(is_recent));
    }
}

/// When containers were read.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Moment {
    pub(super) now_ms: u64,
    pub(super) log_size: u64,
    pub(super) frozen: bool,
}

impl Seen {
    /// For a visit with this status. `open` is whether it goes on for the partner.
    pub(super) fn of(inspection: &v1::Inspection, status: Status, open: bool) -> Self {
        let cleared = Self::Cleared {
            scanned: inspection.passes > 0 || !inspection.required_sensors.is_empty(),
        };
        let only_frozen = matches!(&inspection.release_gate[..], [entry] if entry.kind == "frozen");
        match status {
            Status::Released | Status::Observed => cleared,
            _ if !open => Self::Ended {
                detained: status == Status::Detained,
            },
            Status::Review if only_frozen => cleared,
            Status::Detained => Self::Stopped(Kind::Detained),
            Status::Review | Status::Examination => Self::Stopped(Kind::Review),
            Status::Scan if inspection.stage() != v1::Stage::Profiled => Self::Stopped(Kind::Scan),
            Status::Scan | Status::Pending | Status::Withdrawn => Self::Waiting,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEARED: Seen = Seen::Cleared { scanned: false };

    fn at(log_size: u64, frozen: bool) -> Moment {
        Moment {
            now_ms: 0,
            log_size,
            frozen,
        }
    }

    /// After these states at log sizes 10, 20, ..., and a restore of `kept` entries.
    fn restored(states: &[Seen], kept: u64) -> Stops {
        let mut stops = Stops {
            cluster: "A".to_owned(),
            ..Stops::default()
        };
        for (step, seen) in (1..).zip(states) {
            assert!(stops.observe("C", *seen, at(10 * step, false)));
        }
        stops.carry_over(&v1::GetRecoveryResponse {
            cluster_id: "B".to_owned(),
            former_cluster_ids: vec!["A".to_owned()],
            former_log_sizes: vec![kept],
            ..Default::default()
        });
        stops
    }

    #[test]
    fn a_lost_stop_stands_until_it_is_reported_and_the_freeze_has_ended() {
        let mut stops = restored(&[Seen::Stopped(Kind::Detained)], 5);
        let ended = Seen::Ended { detained: false };
        for seen in [
            Seen::Unknown,
            Seen::Waiting,
            Seen::Stopped(Kind::Review),
            ended,
            CLEARED,
        ] {
            assert!(!stops.observe("C", seen, at(6, false)), "{seen:?}");
        }
        stops.mark_reported("C");
        assert!(!stops.observe("C", CLEARED, at(7, true)));
        assert!(!stops.observe("C", Seen::Unknown, at(8, false)));
        assert!(stops.observe("C", CLEARED, at(9, false)));
    }

    #[test]
    fn a_stop_that_the_new_cluster_has_too_needs_no_report() {
        for kind in [Kind::Scan, Kind::Review, Kind::Detained] {
            let mut stops = restored(&[Seen::Stopped(kind)], 5);
            let scanned = stops
                .clone()
                .observe("C", Seen::Cleared { scanned: true }, at(6, false));
            assert_eq!(scanned, kind == Kind::Scan);
            assert!(!stops.observe("C", CLEARED, at(6, false)));
            assert!(stops.observe("C", Seen::Stopped(kind), at(7, true)));
            assert!(stops.observe("C", CLEARED, at(8, false)));
        }
    }

    #[test]
    fn a_closed_seizure_is_reported_only_if_the_restore_reopens_it_and_ordinary_cargo_never() {
        let count = |states: &[Seen], kept| restored(states, kept).unreported().count();
        let seized = [CLEARED, Seen::Ended { detained: true }];
        assert_eq!([count(&seized, 19), count(&seized, 20)], [1, 0]);
        assert_eq!(count(&[Seen::Waiting], 5), 0);
        assert_eq!(count(&[Seen::Stopped(Kind::Review), CLEARED], 5), 0);
    }

    #[test]
    fn only_stops_without_an_open_visit_expire() {
        for (seen, left) in [(Seen::Unknown, 0), (CLEARED, 1)] {
            let mut stops = restored(&[Seen::Stopped(Kind::Detained)], 5);
            stops.observe("C", seen, at(6, false));
            stops.expire(HISTORY_MS - 1);
            assert_eq!(stops.unreported().count(), 1);
            stops.expire(HISTORY_MS);
            assert_eq!(stops.unreported().count(), left);
        }
    }
}
