//! Tracks stops: containers whose last status instructed a partner to block them. The gateway persists stops so that
//! they survive the loss of the cluster that issued them.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_edifact::Status;
use portcullis_proto::v1;
use serde::{Deserialize, Serialize};

use super::HISTORY_RETENTION_MS;
use crate::fence::restored_log_size;

/// The reason for a stop, ordered from least to most strict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum StopKind {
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
    kind: StopKind,
    /// The stop came from a former cluster and has not been reported to the current cluster. No release is sent while
    /// this is set.
    unreported: bool,
    /// When the container was first observed without an open visit.
    absent_since_ms: Option<u64>,
    /// The size of the current cluster's decision log when the stop was observed, so a log of this size contains the
    /// stop. `None` if the stop has not been observed in this cluster.
    log_size: Option<u64>,
    /// The sensors required for the container's scan.
    sensors: BTreeSet<String>,
    /// The container is due for an examination, so recovery must not treat it as merely awaiting an image analyst.
    #[serde(default)]
    examination: bool,
}

impl Stop {
    fn new(kind: StopKind) -> Self {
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
    let built_in = inspection
        .required_sensors()
        .map(|sensor| sensor.as_str_name().to_owned());
    built_in.chain(inspection.required_sensor_kinds.clone()).collect()
}

/// A container's state in the current cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ContainerState {
    Stopped(StopKind),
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
    /// Whether the gateway already kept this record under a former cluster. Only then can it give a complete report of
    /// that cluster's stops.
    pub(super) knows_former: bool,
    containers: BTreeMap<String, Stop>,
}

impl Stops {
    /// Adds a stop with no details other than its kind.
    pub(super) fn insert(&mut self, container: &str, kind: StopKind) {
        self.containers.insert(container.to_owned(), Stop::new(kind));
    }

    /// Carries the stops over to a successor cluster. Stops that may be missing from its log are marked unreported.
    pub(super) fn carry_over(&mut self, successor: &v1::GetRecoveryResponse) {
        let restored_size = restored_log_size(successor, &self.cluster);
        for stop in self.containers.values_mut() {
            stop.log_size = stop.log_size.filter(|size| *size <= restored_size);
            stop.unreported = stop.log_size.is_none();
        }
        self.cluster.clone_from(&successor.cluster_id);
        self.knows_former = true;
    }

    pub(super) fn unreported(&self) -> impl Iterator<Item = (&String, StopKind)> {
        let unreported = self.containers.iter().filter(|(_, stop)| stop.unreported);
        unreported.map(|(container, stop)| (container, stop.kind))
    }

    /// Returns the containers that are on hold or seized in an open visit.
    pub(super) fn detained(&self) -> impl Iterator<Item = &String> {
        self.containers.iter().filter_map(|(container, stop)| {
            (stop.kind == StopKind::Detained && stop.absent_since_ms.is_none()).then_some(container)
        })
    }

    /// Marks the container's stop as requiring an examination. Call this after `observe`.
    pub(super) fn mark_examination_due(&mut self, container: &str) {
        if let Some(stop) = self.containers.get_mut(container) {
            stop.examination = true;
        }
    }

    pub(super) fn is_examination_due(&self, container: &str) -> bool {
        self.containers.get(container).is_some_and(|stop| stop.examination)
    }

    pub(super) fn mark_reported(&mut self, container: &str) {
        if let Some(stop) = self.containers.get_mut(container) {
            stop.unreported = false;
        }
    }

    /// Records a container's state and returns whether that state may be sent to the partner. If it may not, the
    /// container's previous stop remains in force.
    pub(super) fn observe(
        &mut self,
        container: &str,
        state: ContainerState,
        sensors: BTreeSet<String>,
        read_point: ReadPoint,
    ) -> bool {
        let kind = match state {
            ContainerState::Stopped(kind) => Some(kind),
            ContainerState::Ended { detained: true } => Some(StopKind::Detained),
            _ => None,
        };
        let has_no_open_visit = matches!(state, ContainerState::Unknown | ContainerState::Ended { .. });
        if let Some(stop) = self.containers.get_mut(container) {
            // The new state upholds the recorded stop if it is at least as strict. A selection for a scan is also
            // upheld by a pending or completed scan with all the required sensors.
            let upholds_stop = match state {
                ContainerState::Stopped(StopKind::Scan) | ContainerState::Cleared { scanned: true } => {
                    stop.kind == StopKind::Scan && stop.sensors.is_subset(&sensors)
                }
                _ => kind >= Some(stop.kind),
            };
            if !upholds_stop && (stop.unreported || read_point.frozen || state == ContainerState::Unknown) {
                stop.absent_since_ms = has_no_open_visit.then(|| stop.absent_since_ms.unwrap_or(read_point.now_ms));
                return false;
            }
        }
        match kind {
            Some(kind) => {
                let stop = Stop {
                    log_size: Some(read_point.log_size),
                    sensors,
                    ..Stop::new(kind)
                };
                self.containers.insert(container.to_owned(), stop);
            }
            None if has_no_open_visit => {}
            None => drop(self.containers.remove(container)),
        }
        // Retain the stop after the visit ends, because a restore can roll the visit back to before the stop.
        if let Some(stop) = self.containers.get_mut(container).filter(|_| has_no_open_visit) {
            stop.absent_since_ms.get_or_insert(read_point.now_ms);
        }
        true
    }

    pub(super) fn expire(&mut self, now_ms: u64) {
        let is_recent = |since| now_ms.saturating_sub(since) < HISTORY_RETENTION_MS;
        self.containers
            .retain(|_, stop| stop.absent_since_ms.is_none_or(is_recent));
    }
}

/// The time and cluster state at which containers were read.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ReadPoint {
    pub(super) now_ms: u64,
    /// The log size, fetched after the reads.
    pub(super) log_size: u64,
    pub(super) frozen: bool,
}

impl ContainerState {
    /// Classifies a visit with the given `status`. `open` is whether the visit is still open for the partner.
    pub(super) fn from_inspection(inspection: &v1::Inspection, status: Status, open: bool) -> Self {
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
            Status::Detained => Self::Stopped(StopKind::Detained),
            Status::Review | Status::Examination => Self::Stopped(StopKind::Review),
            Status::Scan if inspection.stage() != v1::Stage::Profiled => Self::Stopped(StopKind::Scan),
            Status::Scan | Status::Pending | Status::Withdrawn => Self::Waiting,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEARED: ContainerState = ContainerState::Cleared { scanned: false };

    fn read_point(log_size: u64, frozen: bool) -> ReadPoint {
        ReadPoint {
            now_ms: 0,
            log_size,
            frozen,
        }
    }

    /// Observes `states` at log sizes 10, 20, ..., and then simulates a restore of `restored_size` log entries.
    fn stops_after_restore(states: &[ContainerState], restored_size: u64) -> Stops {
        let mut stops = Stops {
            cluster: "A".to_owned(),
            ..Stops::default()
        };
        for (step, state) in (1..).zip(states) {
            assert!(stops.observe("C", *state, [].into(), read_point(10 * step, false)));
        }
        stops.carry_over(&v1::GetRecoveryResponse {
            cluster_id: "B".to_owned(),
            former_cluster_ids: vec!["A".to_owned()],
            former_log_sizes: vec![restored_size],
            ..Default::default()
        });
        stops
    }

    #[test]
    fn lost_stop_applies_until_reported_and_cluster_unfrozen() {
        let mut stops = stops_after_restore(&[ContainerState::Stopped(StopKind::Detained)], 5);
        let ended = ContainerState::Ended { detained: false };
        for state in [
            ContainerState::Unknown,
            ContainerState::Waiting,
            ContainerState::Stopped(StopKind::Review),
            ended,
            CLEARED,
        ] {
            assert!(!stops.observe("C", state, [].into(), read_point(6, false)), "{state:?}");
        }
        stops.mark_reported("C");
        assert!(!stops.observe("C", CLEARED, [].into(), read_point(7, true)));
        assert!(!stops.observe("C", ContainerState::Unknown, [].into(), read_point(8, false)));
        assert!(stops.observe("C", CLEARED, [].into(), read_point(9, false)));
    }

    #[test]
    fn stop_present_in_new_cluster_needs_no_report() {
        for kind in [StopKind::Scan, StopKind::Review, StopKind::Detained] {
            let mut stops = stops_after_restore(&[ContainerState::Stopped(kind)], 5);
            let scanned = stops.clone().observe(
                "C",
                ContainerState::Cleared { scanned: true },
                [].into(),
                read_point(6, false),
            );
            assert_eq!(scanned, kind == StopKind::Scan);
            assert!(!stops.observe("C", CLEARED, [].into(), read_point(6, false)));
            assert!(stops.observe("C", ContainerState::Stopped(kind), [].into(), read_point(7, true)));
            assert!(stops.observe("C", CLEARED, [].into(), read_point(8, false)));
        }
    }

    #[test]
    fn reports_only_stops_missing_from_restored_log() {
        let count =
            |states: &[ContainerState], restored_size| stops_after_restore(states, restored_size).unreported().count();
        let seized = [CLEARED, ContainerState::Ended { detained: true }];
        assert_eq!([count(&seized, 19), count(&seized, 20)], [1, 0]);
        let held_again = [ContainerState::Stopped(StopKind::Detained); 2];
        assert_eq!([count(&held_again, 19), count(&held_again, 20)], [1, 0]);
        assert_eq!(count(&[ContainerState::Waiting], 5), 0);
        assert_eq!(count(&[ContainerState::Stopped(StopKind::Review), CLEARED], 5), 0);
    }

    #[test]
    fn radiation_scan_does_not_satisfy_lost_xray_selection() {
        let (mut stops, scanned) = (Stops::default(), ContainerState::Cleared { scanned: true });
        let sensors = |names: &str| names.split(' ').map(str::to_owned).collect();
        stops.observe(
            "C",
            ContainerState::Stopped(StopKind::Scan),
            sensors("radiation xray"),
            read_point(10, false),
        );
        stops.carry_over(&v1::GetRecoveryResponse::default());
        for state in [ContainerState::Stopped(StopKind::Scan), scanned] {
            assert!(!stops.observe("C", state, sensors("radiation"), read_point(6, false)));
        }
        assert!(stops.observe("C", scanned, sensors("radiation xray"), read_point(7, false)));
    }

    #[test]
    fn only_stops_without_an_open_visit_expire() {
        for (state, remaining) in [(ContainerState::Unknown, 0), (CLEARED, 1)] {
            let mut stops = stops_after_restore(&[ContainerState::Stopped(StopKind::Detained)], 5);
            stops.observe("C", state, [].into(), read_point(6, false));
            stops.expire(HISTORY_RETENTION_MS - 1);
            assert_eq!(stops.unreported().count(), 1);
            stops.expire(HISTORY_RETENTION_MS);
            assert_eq!(stops.unreported().count(), remaining);
        }
    }
}
