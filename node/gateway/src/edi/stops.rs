//! Tracks stops: containers whose last status instructed a partner to block them. The gateway persists stops so that
//! they survive the loss of the cluster that issued them.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_edifact::Status;
use portcullis_proto::v1;
use serde::{Deserialize, Serialize};

use super::HISTORY_MS;
use crate::fence::kept_entries;

/// The reason for a stop, ordered from least to most strict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    /// Selected for a scan. A successor cluster usually selects the container again, so this stop is reported only if
    /// the successor would release it.
    Scan,
    /// Under review, or due for an examination.
    Review,
    /// On hold or seized.
    Detained,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Stop {
    kind: Kind,
    /// The stop came from a former cluster and has not been reported to the current cluster. No release is sent while
    /// this is set.
    unreported: bool,
    /// When the container was first observed without an open visit.
    absent_since_ms: Option<u64>,
    /// A log size at which the current cluster had this stop. `None` if it has not been observed in this cluster.
    log_size: Option<u64>,
    /// The sensors required for the container's scan.
    sensors: BTreeSet<String>,
    /// The container is due for an examination, so recovery must not treat it as merely awaiting an image analyst.
    #[serde(default)]
    examination: bool,
}

impl Stop {
    fn new(kind: Kind) -> Self {
        Self {
            kind,
            unreported: false,
            absent_since_ms: None,
            log_size: None,
            sensors: BTreeSet::new(),
            examination: false,
        }
    }
}

pub(super) fn required_sensors(inspection: &v1::Inspection) -> BTreeSet<String> {
    let built_in = inspection.required_sensors().map(|one| one.as_str_name().to_owned());
    built_in.chain(inspection.required_sensor_kinds.clone()).collect()
}

/// A container's state in the current cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Seen {
    Stopped(Kind),
    /// Waiting for documents or for selection.
    Waiting,
    /// Released, or blocked only because the cluster is frozen.
    Cleared {
        scanned: bool,
    },
    /// The visit has ended for this partner.
    Ended {
        detained: bool,
    },
    Unknown,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stops {
    /// The current cluster's ID. Empty in new records and in records from before 0.5.0.
    pub(super) cluster: String,
    /// Whether this record predates the current cluster, which makes a report based on it complete.
    pub(super) knows_former: bool,
    containers: BTreeMap<String, Stop>,
}

impl Stops {
    /// Adds a stop with no details other than its kind.
    pub(super) fn insert(&mut self, container: &str, kind: Kind) {
        self.containers.insert(container.to_owned(), Stop::new(kind));
    }

    /// Carries the stops over to a successor cluster. Stops that may be missing from its log are marked unreported.
    pub(super) fn carry_over(&mut self, to: &v1::GetRecoveryResponse) {
        let kept = kept_entries(to, &self.cluster);
        for stop in self.containers.values_mut() {
            stop.log_size = stop.log_size.filter(|size| *size <= kept);
            stop.unreported = stop.log_size.is_none();
        }
        self.cluster.clone_from(&to.cluster_id);
        self.knows_former = true;
    }

    pub(super) fn unreported(&self) -> impl Iterator<Item = (&String, Kind)> {
        let unreported = self.containers.iter().filter(|(_, stop)| stop.unreported);
        unreported.map(|(container, stop)| (container, stop.kind))
    }

    /// Returns the containers that are on hold or seized in an open visit.
    pub(super) fn detained(&self) -> impl Iterator<Item = &String> {
        self.containers.iter().filter_map(|(container, stop)| {
            (stop.kind == Kind::Detained && stop.absent_since_ms.is_none()).then_some(container)
        })
    }

    /// Marks the container's stop as requiring an examination. Call this after `observe`.
    pub(super) fn mark_examination(&mut self, container: &str) {
        if let Some(stop) = self.containers.get_mut(container) {
            stop.examination = true;
        }
    }

    pub(super) fn is_examination(&self, container: &str) -> bool {
        self.containers.get(container).is_some_and(|stop| stop.examination)
    }

    pub(super) fn mark_reported(&mut self, container: &str) {
        if let Some(stop) = self.containers.get_mut(container) {
            stop.unreported = false;
        }
    }

    /// Records a container's state and returns whether it may be sent to the partner. If not, the previous stop remains
    /// in force.
    pub(super) fn observe(&mut self, container: &str, seen: Seen, sensors: BTreeSet<String>, at: Moment) -> bool {
        let kind = match seen {
            Seen::Stopped(kind) => Some(kind),
            Seen::Ended { detained: true } => Some(Kind::Detained),
            _ => None,
        };
        let is_absent = matches!(seen, Seen::Unknown | Seen::Ended { .. });
        if let Some(stop) = self.containers.get_mut(container) {
            let is_met = match seen {
                Seen::Stopped(Kind::Scan) | Seen::Cleared { scanned: true } => {
                    stop.kind == Kind::Scan && stop.sensors.is_subset(&sensors)
                }
                _ => kind >= Some(stop.kind),
            };
            if !is_met && (stop.unreported || at.frozen || seen == Seen::Unknown) {
                stop.absent_since_ms = is_absent.then(|| stop.absent_since_ms.unwrap_or(at.now_ms));
                return false;
            }
        }
        match kind {
            Some(kind) => {
                let stop = Stop {
                    log_size: Some(at.log_size),
                    sensors,
                    ..Stop::new(kind)
                };
                self.containers.insert(container.to_owned(), stop);
            }
            None if is_absent => {}
            None => drop(self.containers.remove(container)),
        }
        // Retain the stop after the visit ends, because a restore can roll the visit back to before the stop.
        if let Some(stop) = self.containers.get_mut(container).filter(|_| is_absent) {
            stop.absent_since_ms.get_or_insert(at.now_ms);
        }
        true
    }

    pub(super) fn expire(&mut self, now_ms: u64) {
        let is_recent = |since| now_ms.saturating_sub(since) < HISTORY_MS;
        self.containers
            .retain(|_, stop| stop.absent_since_ms.is_none_or(is_recent));
    }
}

/// The time and cluster state at which containers were read.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Moment {
    pub(super) now_ms: u64,
    /// The log size, fetched after the reads.
    pub(super) log_size: u64,
    pub(super) frozen: bool,
}

impl Seen {
    /// Classifies a visit with the given `status`. `open` is whether the visit is still open for the partner.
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

    /// Observes `states` at log sizes 10, 20, ..., and then simulates a restore of `restored_size` log entries.
    fn restored(states: &[Seen], kept: u64) -> Stops {
        let mut stops = Stops {
            cluster: "A".to_owned(),
            ..Stops::default()
        };
        for (step, seen) in (1..).zip(states) {
            assert!(stops.observe("C", *seen, [].into(), at(10 * step, false)));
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
            assert!(!stops.observe("C", seen, [].into(), at(6, false)), "{seen:?}");
        }
        stops.mark_reported("C");
        assert!(!stops.observe("C", CLEARED, [].into(), at(7, true)));
        assert!(!stops.observe("C", Seen::Unknown, [].into(), at(8, false)));
        assert!(stops.observe("C", CLEARED, [].into(), at(9, false)));
    }

    #[test]
    fn a_stop_that_the_new_cluster_has_too_needs_no_report() {
        for kind in [Kind::Scan, Kind::Review, Kind::Detained] {
            let mut stops = restored(&[Seen::Stopped(kind)], 5);
            let scanned = stops
                .clone()
                .observe("C", Seen::Cleared { scanned: true }, [].into(), at(6, false));
            assert_eq!(scanned, kind == Kind::Scan);
            assert!(!stops.observe("C", CLEARED, [].into(), at(6, false)));
            assert!(stops.observe("C", Seen::Stopped(kind), [].into(), at(7, true)));
            assert!(stops.observe("C", CLEARED, [].into(), at(8, false)));
        }
    }

    #[test]
    fn a_stop_is_reported_only_if_the_restored_log_lacks_it_and_ordinary_cargo_never() {
        let count = |states: &[Seen], kept| restored(states, kept).unreported().count();
        let seized = [CLEARED, Seen::Ended { detained: true }];
        assert_eq!([count(&seized, 19), count(&seized, 20)], [1, 0]);
        let held_again = [Seen::Stopped(Kind::Detained); 2];
        assert_eq!([count(&held_again, 19), count(&held_again, 20)], [1, 0]);
        assert_eq!(count(&[Seen::Waiting], 5), 0);
        assert_eq!(count(&[Seen::Stopped(Kind::Review), CLEARED], 5), 0);
    }

    #[test]
    fn a_radiation_pass_does_not_meet_a_lost_selection_for_an_x_ray() {
        let (mut stops, scanned) = (Stops::default(), Seen::Cleared { scanned: true });
        let sensors = |names: &str| names.split(' ').map(str::to_owned).collect();
        stops.observe("C", Seen::Stopped(Kind::Scan), sensors("radiation xray"), at(10, false));
        stops.carry_over(&v1::GetRecoveryResponse::default());
        for seen in [Seen::Stopped(Kind::Scan), scanned] {
            assert!(!stops.observe("C", seen, sensors("radiation"), at(6, false)));
        }
        assert!(stops.observe("C", scanned, sensors("radiation xray"), at(7, false)));
    }

    #[test]
    fn only_stops_without_an_open_visit_expire() {
        for (seen, left) in [(Seen::Unknown, 0), (CLEARED, 1)] {
            let mut stops = restored(&[Seen::Stopped(Kind::Detained)], 5);
            stops.observe("C", seen, [].into(), at(6, false));
            stops.expire(HISTORY_MS - 1);
            assert_eq!(stops.unreported().count(), 1);
            stops.expire(HISTORY_MS);
            assert_eq!(stops.unreported().count(), left);
        }
    }
}
