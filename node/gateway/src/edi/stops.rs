//! The containers that a partner was last told to stop. They outlive the cluster that stopped them.

use std::collections::{BTreeMap, BTreeSet};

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
    /// The current cluster's log has the stop at this size; none if it was not seen there.
    log_size: Option<u64>,
    /// The sensors that its scan requires.
    sensors: BTreeSet<String>,
    /// It is due for an examination, so a recovery must not take it for a container that only awaited an analyst.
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
    /// Adds a stop of which only the kind is known.
    pub(super) fn insert(&mut self, container: &str, kind: Kind) {
        self.containers.insert(container.to_owned(), Stop::new(kind));
    }

    /// Carries the stops over to another cluster. Those that its log may lack become unreported.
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

    /// The containers that are on hold or seized in an open visit.
    pub(super) fn detained(&self) -> impl Iterator<Item = &String> {
        self.containers.iter().filter_map(|(container, stop)| {
            (stop.kind == Kind::Detained && stop.absent_since_ms.is_none()).then_some(container)
        })
    }

    /// Marks the stop that was just observed as one for an examination.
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

    /// Records a container's state. Returns whether the partner may be told; if not, its last stop stands.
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
        // A restore can bring the visit back as it was before its stop.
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

/// When containers were read.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Moment {
    pub(super) now_ms: u64,
    /// From after the reads.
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
