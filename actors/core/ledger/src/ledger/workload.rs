//! Describes the work ahead of each terminal's lanes, for the outlook.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::calendar::{LaneCalendar, LanePeriod};
use portcullis_domain::detail::Detail;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, InspectionNo, LaneId, TerminalId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::{DeviceKind, Lane};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::{Policy, Scope};
use portcullis_domain::schedule::{CycleMeter, WaitingContainer};

use super::Ledger;
use super::scheduling::QUEUE_HORIZON_MS;

/// How far the outlook looks ahead, in milliseconds.
pub const OUTLOOK_MS: u64 = 24 * 3_600_000;
/// Until a terminal has selections of its own, one in this many announced containers is expected to be scanned.
const PRIOR_SELECTIONS: u64 = 10;
const MILLION: u64 = 1_000_000;

/// Tells whether a lane's device is not attached. The ledger does not know that.
pub type IsAbsent<'a> = &'a dyn Fn(LaneId, &DeviceId) -> bool;

/// A terminal's lanes, and the containers that need them within [`OUTLOOK_MS`].
#[derive(Debug, Clone, PartialEq)]
pub struct Workload {
    /// The terminal.
    pub terminal: TerminalId,
    /// The time that it describes.
    pub now: Timestamp,
    /// The longest wait that the terminal accepts, in milliseconds.
    pub service_standard_ms: u64,
    /// The scheduled lanes, by number. If there are none, the lanes to which trucks come uncalled.
    pub lanes: Vec<WorkloadLane>,
    /// The containers, by inspection number.
    pub containers: Vec<WorkloadContainer>,
    /// The expected number of analysts' readings for a million X-ray images.
    pub readings_ppm: u64,
}

/// A lane of a [`Workload`].
#[derive(Debug, Clone, PartialEq)]
pub struct WorkloadLane {
    /// The lane.
    pub lane: LaneId,
    /// The sensors that work now.
    pub working: Vec<Modality>,
    /// The sensors that it has once it is repaired.
    pub repaired: Vec<Modality>,
    /// The time from one call-up to the next, in seconds.
    pub cycle_s: u32,
    /// The source of `cycle_s`.
    pub basis: CycleBasis,
    /// How containers come to it.
    pub intake: LaneIntake,
    /// When it has scanned the containers that it already has.
    pub free_at: Timestamp,
    /// Its calendar, if it has one.
    pub calendar: Option<LaneCalendar>,
    /// Its closures within [`OUTLOOK_MS`], in order.
    pub closures: Vec<LanePeriod>,
    /// Why it cannot take work, although it is open.
    pub obstacle: Option<Detail>,
}

/// The source of a lane's cycle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CycleBasis {
    /// The lane's definition, until enough cycles are measured.
    Configured,
    /// Enough cycles to rely on.
    Measured,
}

/// How containers come to a lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LaneIntake {
    /// It calls them up.
    CallUps,
    /// The scheduler advises them to queue there.
    Advice,
    /// They come uncalled.
    Unscheduled,
}

/// A container of a [`Workload`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkloadContainer {
    /// What the planner knows about it.
    pub waiting: WaitingContainer,
    /// The earliest time of its call-up. After a missed call-up, that is later than the start of its wait.
    pub callable_at: Timestamp,
    /// Whether it needs a lane. Otherwise it is not selected yet, and stands for those that will be.
    pub is_certain: bool,
    /// Whether it was advised to a lane some time ago, and has not come.
    pub is_advised: bool,
}

/// Picks containers that stand for those among the announced ones that will need a scan.
#[derive(Default)]
struct Announced<'a> {
    undecided: Vec<&'a Inspection>,
    selections: u64,
    scanned: u64,
}

impl<'a> Announced<'a> {
    fn count_selection(&mut self, case: &Inspection) {
        self.selections += 1;
        self.scanned += u64::from(case.is_waiting() || case.passes.0 > 0 || !case.scans.is_empty());
    }

    /// Returns evenly spread containers, in the share that the terminal's open visits have shown.
    fn expected(self) -> impl Iterator<Item = &'a Inspection> {
        let picked_of = move |count: u64| count * (self.scanned + 1) / (self.selections + PRIOR_SELECTIONS);
        let numbered = (0..).zip(self.undecided);
        numbered.filter_map(move |(index, case)| (picked_of(index + 1) > picked_of(index)).then_some(case))
    }
}

impl Ledger {
    /// Returns the workload of each terminal that has a lane or a container that needs one, by name.
    pub fn workloads(&self, now: Timestamp, is_absent: IsAbsent<'_>) -> Vec<Workload> {
        let Some((_, policy)) = self.policy() else {
            return Vec::new();
        };
        let mut containers: BTreeMap<&TerminalId, Vec<WorkloadContainer>> = BTreeMap::new();
        containers.extend(self.lanes().map(|(_, lane)| (&lane.spec.terminal, Vec::new())));
        let mut announced: BTreeMap<&TerminalId, Announced<'_>> = BTreeMap::new();
        let mut advised: BTreeMap<LaneId, u64> = BTreeMap::new();
        for case in self.inspections_from(InspectionNo(0)).map(AsRef::as_ref) {
            let case: &Inspection = case;
            let is_undecided = case.stage == Stage::Announced || self.awaits_selection(case) || self.awaits_goods(case);
            if case.targeting.selection.is_some() && !is_undecided {
                announced.entry(&case.terminal).or_default().count_selection(case);
            }
            let advice = case.visit.lane_work.advised_lane;
            if let Some((lane, _)) = advice.filter(|(_, at)| now.millis_since(*at) < QUEUE_HORIZON_MS) {
                *advised.entry(lane).or_default() += 1;
            } else if case.ready_at.millis_since(now) >= OUTLOOK_MS || !case.is_waiting() || case.is_exercise() {
                continue;
            } else if is_undecided {
                // One that is ready and still undecided waits for a document, which may never come.
                let undecided = &mut announced.entry(&case.terminal).or_default().undecided;
                undecided.extend((case.ready_at > now).then_some(case));
            } else if case.stage == Stage::Profiled || self.needs_lane(case, now) {
                let container = self.workload_container(case, policy, true);
                containers.entry(&case.terminal).or_default().push(container);
            }
        }
        for (terminal, announced) in announced {
            let expected = match self.is_selective() {
                true => announced.expected().collect(),
                false => announced.undecided,
            };
            for case in expected {
                let container = self.workload_container(case, policy, false);
                containers.entry(terminal).or_default().push(container);
            }
        }
        let mut obstacles = self.lane_obstacles(now, is_absent);
        let review = policy.image_review.as_ref();
        let workloads = containers.into_iter().map(|(terminal, mut containers)| {
            containers.sort_by_key(|container| container.waiting.inspection);
            let lanes = self.planned_lanes(terminal).map(|lane| WorkloadLane {
                obstacle: obstacles.remove(&lane.spec.id),
                ..self.workload_lane(lane, advised.get(&lane.spec.id).copied(), now, is_absent)
            });
            Workload {
                terminal: terminal.clone(),
                now,
                service_standard_ms: self.service_standard_ms(terminal),
                lanes: lanes.collect(),
                containers,
                readings_ppm: review.map_or(0, |review| {
                    u64::from(review.share_ppm) * (MILLION + u64::from(review.second_read_ppm)) / MILLION
                }),
            }
        });
        workloads.collect()
    }

    /// Returns why each open, scheduled lane that cannot take work cannot.
    pub fn lane_obstacles(&self, now: Timestamp, is_absent: IsAbsent<'_>) -> BTreeMap<LaneId, Detail> {
        let Some((_, policy)) = self.policy() else {
            return BTreeMap::new();
        };
        let mut obstacles = BTreeMap::new();
        let mut calling: BTreeMap<&TerminalId, Vec<(LaneId, Vec<Modality>)>> = BTreeMap::new();
        for (id, lane) in self.lanes().filter(|(_, lane)| lane.open && lane.spec.scheduled) {
            if let Some(obstacle) = self.call_up_obstacle(lane, is_absent) {
                obstacles.insert(id, obstacle);
            } else {
                let working = self.working_sensors(lane, now, is_absent);
                calling.entry(&lane.spec.terminal).or_default().push((id, working));
            }
        }
        let mut queued_needs = None;
        for (terminal, lanes) in &calling {
            for (id, working) in lanes {
                let mut missing = self
                    .lane(*id)
                    .map_or(Vec::new(), |lane| self.sensors_when_repaired(lane, policy));
                missing.retain(|sensor| !working.contains(sensor) && self.policy_requires_sensor(*sensor));
                let has_work = |(at, needs): &(&TerminalId, Vec<Modality>)| {
                    at == terminal && needs.iter().all(|need| working.contains(need))
                };
                if self.yields_to_complete_lane(*id, working, lanes) {
                    missing = self.failed_due_sensors(*id, working);
                } else if missing.is_empty()
                    || (queued_needs.get_or_insert_with(|| self.queued_needs(policy)).iter()).any(has_work)
                {
                    continue;
                }
                let sensors = Vec::from_iter(missing.iter().map(ToString::to_string)).join(", ");
                obstacles.insert(*id, detail!("lane-lacks-sensors", lane = *id, sensors));
            }
        }
        obstacles
    }

    fn planned_lanes(&self, terminal: &TerminalId) -> impl Iterator<Item = &Lane> {
        let all = self.lanes().map(|(_, lane)| lane);
        let lanes =
            Vec::from_iter(all.filter(|lane| lane.spec.terminal == *terminal && !self.is_trial_lane(lane.spec.id)));
        let has_scheduled = lanes.iter().any(|lane| lane.spec.scheduled);
        lanes
            .into_iter()
            .filter(move |lane| lane.spec.scheduled == has_scheduled)
    }

    fn workload_container(&self, case: &Inspection, policy: &Policy, is_certain: bool) -> WorkloadContainer {
        WorkloadContainer {
            waiting: self.waiting_container(case, policy),
            callable_at: case.ready_at,
            is_certain,
            is_advised: case.visit.lane_work.advised_lane.is_some(),
        }
    }

    fn workload_lane(
        &self,
        lane: &Lane,
        advised: Option<u64>,
        now: Timestamp,
        is_absent: IsAbsent<'_>,
    ) -> WorkloadLane {
        let id = lane.spec.id;
        let measured_s = self.cycle_meter(id).and_then(CycleMeter::settled_mean_s);
        let cycle_s = measured_s.unwrap_or(lane.spec.usual_pass_s);
        // On average, half of the current pass is over.
        let half_cycles =
            2 * (advised.unwrap_or(0) + u64::from(lane.next.is_some())) + u64::from(lane.current.is_some());
        let repaired = self
            .policy()
            .map(|(_, policy)| self.sensors_when_repaired(lane, policy));
        WorkloadLane {
            lane: id,
            // The devices of a closed lane may be switched off, and the faults of an unscheduled one are not known.
            working: match lane.open && lane.spec.scheduled {
                true => self.working_sensors(lane, now, is_absent),
                false => self.sensors_of(lane),
            },
            repaired: repaired.unwrap_or_default(),
            cycle_s,
            basis: measured_s.map_or(CycleBasis::Configured, |_| CycleBasis::Measured),
            intake: match lane.spec.scheduled {
                true if self.uses_lane_advice(lane) => LaneIntake::Advice,
                true => LaneIntake::CallUps,
                false => LaneIntake::Unscheduled,
            },
            free_at: now.plus_millis(half_cycles * u64::from(cycle_s) * 500),
            calendar: self.lane_calendar(id).cloned(),
            closures: self.lane_closures(id, now..now.plus_millis(OUTLOOK_MS)),
            obstacle: None,
        }
    }

    /// Returns why a lane with call-ups can issue none.
    fn call_up_obstacle(&self, lane: &Lane, is_absent: IsAbsent<'_>) -> Option<Detail> {
        let id = lane.spec.id;
        let devices = &lane.spec.devices;
        let has_controller = devices.iter().any(|device| device.kind == DeviceKind::Controller);
        let mut recipients = devices
            .iter()
            .filter(|device| !has_controller || device.kind == DeviceKind::Controller);
        if self.uses_lane_advice(lane) {
            None
        } else if !self.placement(&ActorKey::Lane(id)).is_some_and(|placed| placed.live) {
            Some(detail!("lane-not-running", lane = id))
        } else if recipients.all(|device| is_absent(id, &device.id)) {
            Some(match has_controller {
                true => detail!("lane-lacks-controller", lane = id),
                false => detail!("lane-lacks-devices", lane = id),
            })
        } else {
            None
        }
    }

    fn working_sensors(&self, lane: &Lane, now: Timestamp, is_absent: IsAbsent<'_>) -> Vec<Modality> {
        let attached = lane.spec.devices.iter().filter_map(|device| match device.kind {
            DeviceKind::Sensor(sensor) if !is_absent(lane.spec.id, &device.id) => Some(sensor),
            _ => None,
        });
        let sensors = attached.chain(self.working_scanner_sensors(lane.spec.id, now));
        Vec::from_iter(BTreeSet::from_iter(sensors))
    }

    /// Returns a lane's own sensors, and those without which it is of no use: the passive ones if the policy has any, and
    /// otherwise those that all laden cargo needs. A lane that is built for rescans needs only its own.
    fn sensors_when_repaired(&self, lane: &Lane, policy: &Policy) -> Vec<Modality> {
        let own = BTreeSet::from_iter(self.sensors_of(lane));
        let has = |modality| own.contains(&policy.sensor_for(modality));
        if (policy.look_again).is_some_and(|rescan| has(rescan.with) && !has(rescan.makes_up_for)) {
            return Vec::from_iter(own);
        }
        let mut least = Vec::from_iter(policy.selection.iter().flat_map(|selection| &selection.passive));
        if least.is_empty() {
            let required = policy.required.iter();
            let general = required.filter(|entry| !matches!(entry.scope, Scope::Commodity(_)));
            least.extend(general.map(|entry| &entry.modality));
        }
        let least = least.into_iter().map(|modality| policy.sensor_for(*modality));
        let sensors = least.filter(|sensor| sensor.is_measured()).chain(own);
        Vec::from_iter(BTreeSet::from_iter(sensors))
    }

    /// Returns the distinct sets of sensors that each terminal's queued containers need.
    fn queued_needs(&self, policy: &Policy) -> BTreeSet<(&TerminalId, Vec<Modality>)> {
        let cases = self.inspections_from(InspectionNo(0));
        let queued = cases.filter(|case| case.stage == Stage::Queued);
        queued
            .map(|case| (&case.terminal, self.sensors_for_next_lane(case, policy)))
            .collect()
    }
}
