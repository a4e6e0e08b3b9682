//! The present state of each terminal, lane and device, as metrics. Nothing here plays an outlook.

use std::collections::BTreeMap;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::id::{InspectionNo, LaneId, TerminalId, Timestamp};
use portcullis_domain::inspection::Stage;
use portcullis_domain::placement::ActorKey;
use portcullis_ledger::{IsAbsent, Ledger, ScannerState, Workload};
use portcullis_planning::outlook::{QueuePoint, waits_now};

use super::labels::{Labels, SiteLabels, summed};
use super::metric::MetricFamily;

const LANE_STATES: [&str; 4] = ["working", "unable", "unserved", "closed"];

/// The inputs of one scrape.
pub(crate) struct LaneGauges<'a> {
    pub(crate) ledger: &'a Ledger,
    pub(crate) labels: &'a SiteLabels<'a>,
    pub(crate) now: Timestamp,
    pub(crate) is_absent: IsAbsent<'a>,
}

impl LaneGauges<'_> {
    /// Returns the terminals' queues, the lanes' states and the devices' health.
    pub(crate) fn metrics(&self) -> Vec<MetricFamily> {
        let workloads = self.ledger.workloads(self.now, self.is_absent);
        let by_terminal = |value: fn(&Workload) -> u64| {
            summed((workloads.iter()).map(|workload| (self.labels.terminal(&workload.terminal), value(workload))))
        };
        let cycles = self.ledger.lanes().filter_map(|(id, _)| {
            let cycle_s = self
                .ledger
                .lane_cycle_s(id)
                .filter(|_| self.labels.has_own_series(id))?;
            Some((self.labels.lane(id), f64::from(cycle_s)))
        });
        let devices = self.ledger.lanes().flat_map(|(id, _)| self.devices_down(id));
        let laneless = self.ledger.scanners().filter(|scanner| scanner.lane().is_none());
        let laneless = laneless.map(|scanner| {
            let is_down = is_failure(self.ledger.scanner_state(scanner, self.now));
            (self.labels.scanner(&scanner.spec.id), is_down)
        });
        let devices = devices.chain(laneless).map(|(labels, down)| (labels, u64::from(down)));
        vec![
            MetricFamily::gauge("portcullis_terminal_waiting", "Containers that wait for a lane.")
                .with_points(by_terminal(|workload| QueuePoint::current(workload).waiting.likely)),
            MetricFamily::gauge(
                "portcullis_terminal_overdue",
                "Waiting containers that are past their deadline or, without one, the service standard.",
            )
            .with_points(by_terminal(overdue_count)),
            MetricFamily::gauge(
                "portcullis_terminal_capacity_per_hour",
                "Containers that the open, working lanes can scan in an hour of the port's clock.",
            )
            .with_points(by_terminal(|workload| {
                QueuePoint::current(workload).capacity_per_hour.into()
            })),
            MetricFamily::gauge(
                "portcullis_terminal_oldest_queued_seconds",
                "Like portcullis_oldest_queued_seconds, by terminal.",
            )
            .with_unit("seconds")
            .with_points(self.oldest_queued_seconds(&workloads)),
            MetricFamily::gauge(
                "portcullis_lane_state",
                "1 for the lane's state. Unable lanes are open but cannot take work, and no node runs unserved ones.",
            )
            .with_points(summed(self.lane_states())),
            MetricFamily::gauge(
                "portcullis_lane_cycle_seconds",
                "Measured time from one call-up to the next while the lane is busy, on the port's clock.",
            )
            .with_unit("seconds")
            .with_points(cycles),
            MetricFamily::gauge(
                "portcullis_device_down",
                "1 if the device is not attached, or its gateway is silent or cannot read its folder. 0 on a closed lane.",
            )
            .with_points(summed(devices)),
        ]
    }

    /// Returns the active alarms that concern one terminal, lane or scanner.
    pub(crate) fn alarms(&self) -> MetricFamily {
        let alarms = self.ledger.alarms();
        let active = alarms.iter().map(|(key, _)| key).filter(|key| alarms.is_raised(key));
        let points = active.filter_map(|key| {
            let mut labels = match key {
                AlarmKey::Outlook(terminal) | AlarmKey::Refused(terminal) | AlarmKey::Undelivered(terminal) => {
                    self.labels.terminal(terminal)
                }
                AlarmKey::Lane(lane) | AlarmKey::Unable(lane) | AlarmKey::Observing(lane) => self.labels.lane(*lane),
                AlarmKey::Scanner(scanner) | AlarmKey::Record(scanner) => self.labels.scanner(scanner),
                _ => return None,
            };
            labels.push(("about", key.kind().to_owned()));
            Some((labels, 1))
        });
        MetricFamily::gauge(
            "portcullis_terminal_alarms",
            "Active alarms about a terminal, a lane or a scanner, by subject.",
        )
        .with_points(summed(points))
    }

    /// Returns the deadlines that the leader's latest outlooks will miss.
    pub(crate) fn endangered(&self, counts: BTreeMap<TerminalId, u64>) -> MetricFamily {
        let points = (counts.iter()).map(|(terminal, count)| (self.labels.terminal(terminal), *count));
        MetricFamily::gauge(
            "portcullis_terminal_deadlines_endangered",
            "Deadlines of the next 24 hours that the outlook expects to be missed. Only the leader reports them.",
        )
        .with_points(summed(points))
    }

    fn oldest_queued_seconds(&self, workloads: &[Workload]) -> BTreeMap<Labels, f64> {
        let mut oldest_ms = BTreeMap::from_iter(workloads.iter().map(|workload| (&workload.terminal, 0)));
        for case in self.ledger.inspections_from(InspectionNo(0)) {
            if case.stage == Stage::Queued && !case.is_exercise() && !case.equipment.is_placeholder() {
                let oldest: &mut u64 = oldest_ms.entry(&case.terminal).or_default();
                *oldest = (*oldest).max(self.now.millis_since(case.announced_at.max(case.ready_at)));
            }
        }
        let mut points = BTreeMap::new();
        for (terminal, wait_ms) in oldest_ms {
            let oldest: &mut f64 = points.entry(self.labels.terminal(terminal)).or_default();
            *oldest = oldest.max(wait_ms as f64 / 1000.0);
        }
        points
    }

    fn lane_states(&self) -> Vec<(Labels, u64)> {
        let obstacles = self.ledger.lane_obstacles(self.now, self.is_absent);
        let mut points = Vec::new();
        for (id, lane) in self.ledger.lanes() {
            // Obstacles are known only for scheduled lanes, so the devices decide for the others.
            let current = if !lane.open {
                "closed"
            } else if !self.is_running(id) {
                "unserved"
            } else if obstacles.contains_key(&id) || self.devices_down(id).iter().all(|(_, is_down)| *is_down) {
                "unable"
            } else {
                "working"
            };
            for state in LANE_STATES {
                let mut labels = self.labels.lane(id);
                labels.push(("state", state.to_owned()));
                points.push((labels, u64::from(state == current)));
            }
        }
        points
    }

    /// Returns each device and installed scanner of a lane, and whether it is down.
    fn devices_down(&self, id: LaneId) -> Vec<(Labels, bool)> {
        let Some(lane) = self.ledger.lane(id) else {
            return Vec::new();
        };
        let is_running = self.is_running(id);
        let devices = lane.spec.devices.iter().map(|device| {
            let is_down = lane.open && (!is_running || (self.is_absent)(id, &device.id));
            (self.labels.device(id, &device.id), is_down)
        });
        let scanners = self.ledger.scanners_of(id).map(|scanner| {
            let is_down = is_failure(self.ledger.scanner_state(scanner, self.now));
            (self.labels.scanner(&scanner.spec.id), is_down)
        });
        devices.chain(scanners).collect()
    }

    fn is_running(&self, lane: LaneId) -> bool {
        (self.ledger.placement(&ActorKey::Lane(lane))).is_some_and(|placement| placement.live)
    }
}

/// A quiet scanner may merely have no traffic.
fn is_failure(state: ScannerState) -> bool {
    matches!(state, ScannerState::GatewaySilent | ScannerState::FolderUnreadable)
}

fn overdue_count(workload: &Workload) -> u64 {
    let waiting = workload.containers.iter().filter(|one| waits_now(one, workload.now));
    let deadlines = waiting.map(|one| {
        let standard = one.waiting.ready_at.plus_millis(workload.service_standard_ms);
        one.waiting.due_at.unwrap_or(standard)
    });
    deadlines.filter(|deadline| *deadline <= workload.now).count() as u64
}
