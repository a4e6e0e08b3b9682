//! Assigns waiting containers to a terminal's lanes using [`plan`], and validates lane advice.
//!
//! A *live* lane, whose sensors stream their readings, calls up (summons) one container at a time. A lane whose sensors
//! all deliver files cannot issue call-ups, so from cluster version 6 the scheduler *advises* containers to queue there
//! instead. Advice is not binding: a pass on any suitably equipped lane counts.

use portcullis_domain::calendar::LanePeriod;
use portcullis_domain::command::ActorBody;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{Epoch, LaneId, TerminalId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::{DeviceKind, Lane};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::Policy;
use portcullis_domain::schedule::{CandidateLane, PlannerConfig, WaitingContainer, plan};

use super::validation::refuse;
use super::{Decision, Ledger, ScannerState};

/// A lane that uses advice takes more containers until its queue would take this long to scan. Advice also stops
/// counting towards the queue after this long, so that trucks that never arrive do not use up capacity.
pub(super) const QUEUE_HORIZON_MS: u64 = 15 * 60_000;

/// The planner knows the closures of this many milliseconds ahead, which covers a long weekend.
const CALENDAR_HORIZON_MS: u64 = 5 * 86_400_000;

/// The kinds of waiting containers, in the order in which they are planned.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ScanKind {
    /// A rescan required by the policy. Needs an enforcing lane, that is, a lane that is not observe-only.
    PolicyRescan,
    /// A rescan that the policy requires of a simulated container. Needs a lane that is both live and enforcing.
    ExerciseRescan,
    /// A rescan ordered by an officer. Live lanes accept it without a call-up.
    OrderedRescan,
    /// A simulated container. Needs a live lane, because there is no truck to follow advice.
    Exercise,
    Regular,
}

impl Ledger {
    /// Whether the scheduler uses advice instead of call-ups for this lane.
    pub fn uses_lane_advice(&self, lane: &Lane) -> bool {
        lane.spec.scheduled && self.scanners_of(lane.spec.id).next().is_some() && lane.spec.modalities().is_empty()
    }

    /// Whether a container must be sent to a lane, as opposed to waiting for the result of a completed pass.
    pub(super) fn needs_lane(&self, case: &Inspection, now: Timestamp) -> bool {
        let is_scanned = || {
            self.awaits_records(case, now)
                || self.is_satisfied_by_scans(case)
                || self.is_evidence_overdue(case, now)
                || self.awaits_manifest(case)
                || self.deferred_completion(case).is_some()
        };
        (case.stage == Stage::Queued || case.has_rescan_order() || (case.awaits_rescan() && self.can_fill_gaps(case)))
            && (case.scans.is_empty() || !is_scanned())
            && !self.awaits_goods(case)
            && !self.has_record_in_inbox(case.no)
    }

    /// Returns the commands that a terminal's scheduler should propose. They give each lane at most one new container,
    /// and withdraw advice where a lane can no longer scan the container.
    ///
    /// `cases` are the terminal's queued containers and ordered rescans. `live_lanes` are the lanes that can issue a
    /// call-up, with their live sensors.
    pub fn plan_lanes(
        &self,
        terminal: &TerminalId,
        cases: &[&Inspection],
        live_lanes: Vec<CandidateLane>,
        now: Timestamp,
    ) -> Vec<ActorBody> {
        let Some((_, policy)) = self.policy() else {
            return Vec::new();
        };
        let is_advisory = |id: LaneId| self.lane(id).is_some_and(|lane| self.uses_lane_advice(lane));
        let mut lanes = Vec::from_iter(live_lanes.into_iter().filter(|lane| !is_advisory(lane.lane)));
        let open_lanes = self
            .lanes
            .values()
            .filter(|lane| lane.spec.terminal == *terminal && lane.open);
        lanes.extend(
            open_lanes
                .filter(|lane| self.uses_lane_advice(lane))
                .map(|lane| self.advisory_candidate(lane, cases, now)),
        );
        for lane in &mut lanes {
            let available_sensors = &mut lane.can;
            available_sensors.extend(self.working_scanner_sensors(lane.lane, now));
            available_sensors.sort_unstable();
            available_sensors.dedup();
            let closures = self.lane_closures(lane.lane, now..now.plus_millis(CALENDAR_HORIZON_MS));
            lane.closures = closures.iter().map(LanePeriod::range).collect();
        }
        let working = Vec::from_iter(lanes.iter().map(|lane| (lane.lane, lane.can.clone())));
        lanes.retain(|lane| !self.yields_to_complete_lane(lane.lane, &lane.can, &working));
        let config = PlannerConfig {
            service_standard_ms: self.service_standard_ms(terminal),
            ..PlannerConfig::default()
        };

        let (mut commands, mut unplanned) = (Vec::new(), Vec::new());
        let has_free_slot = lanes.iter().any(|lane| lane.slot_free);
        for &case in cases {
            if let Some((advised, _)) = case.visit.lane_work.advised_lane {
                let required = self.sensors_for_next_lane(case, policy);
                let is_capable = |lane: &CandidateLane| lane.lane == advised && lane.can_scan(&required);
                // A rescan required by the policy (`second_look`) does not count on an observe-only lane.
                let would_not_count = case.second_look.is_some() && self.is_observe_only(advised);
                if !is_advisory(advised)
                    || would_not_count
                    || self.is_trial_lane(advised)
                    || !lanes.iter().any(is_capable)
                {
                    commands.push(ActorBody::Advise {
                        inspection: case.no,
                        lane: None,
                    });
                }
            } else if has_free_slot
                && self.needs_lane(case, now)
                && (case.awaits_rescan() || case.passes.0 < policy.passes_max)
            {
                unplanned.push(case);
            }
        }

        // Rescans that the policy requires are planned as a separate, earlier group only if some lanes cannot perform
        // them. Otherwise they are `Regular`, and compete with the other containers by deadline.
        let has_advisory = lanes.iter().any(|lane| is_advisory(lane.lane));
        let all_enforcing = lanes.iter().all(|lane| !self.is_observe_only(lane.lane));
        let kind_of = |case: &Inspection| match case.awaits_rescan() {
            true => ScanKind::OrderedRescan,
            false if case.second_look.is_some() && case.is_exercise() && has_advisory => ScanKind::ExerciseRescan,
            false if case.second_look.is_some() && !all_enforcing => ScanKind::PolicyRescan,
            false if case.is_exercise() && has_advisory => ScanKind::Exercise,
            false => ScanKind::Regular,
        };
        for kind in [
            ScanKind::PolicyRescan,
            ScanKind::ExerciseRescan,
            ScanKind::OrderedRescan,
            ScanKind::Exercise,
            ScanKind::Regular,
        ] {
            let accepts_kind = |lane: &&CandidateLane| match kind {
                ScanKind::PolicyRescan => !self.is_observe_only(lane.lane),
                ScanKind::ExerciseRescan => !is_advisory(lane.lane) && !self.is_observe_only(lane.lane),
                ScanKind::OrderedRescan => is_advisory(lane.lane) && !self.is_observe_only(lane.lane),
                ScanKind::Exercise => !is_advisory(lane.lane),
                ScanKind::Regular => !self.is_trial_lane(lane.lane),
            };
            let waiting = unplanned
                .iter()
                .filter(|case| kind_of(case) == kind)
                .map(|case| self.waiting_container(case, policy));
            let eligible_lanes = Vec::from_iter(lanes.iter().filter(accepts_kind).cloned());
            for assignment in plan(now, &Vec::from_iter(waiting), &eligible_lanes, &config) {
                lanes
                    .iter_mut()
                    .for_each(|lane| lane.slot_free &= lane.lane != assignment.lane);
                commands.push(match is_advisory(assignment.lane) {
                    true => ActorBody::Advise {
                        inspection: assignment.inspection,
                        lane: Some(assignment.lane),
                    },
                    false => ActorBody::Assign {
                        inspection: assignment.inspection,
                        expect: assignment.expect,
                        lane: assignment.lane,
                        lane_epoch: assignment.lane_epoch,
                    },
                });
            }
        }
        commands
    }

    /// Returns the sensors of a live lane that are due but do not work. Its passes then need another scan or an officer.
    pub(super) fn failed_due_sensors(&self, lane: LaneId, working: &[Modality]) -> Vec<Modality> {
        let devices = self.lane(lane).into_iter().flat_map(|lane| &lane.spec.devices);
        let failed = devices.filter_map(|device| match device.kind {
            DeviceKind::Sensor(sensor) if !working.contains(&sensor) && self.is_device_due(&device.id) => Some(sensor),
            _ => None,
        });
        failed.collect()
    }

    /// Returns whether a lane has lost a due sensor, and one of `lanes` that has lost none can do all of its work.
    pub(super) fn yields_to_complete_lane(
        &self,
        lane: LaneId,
        working: &[Modality],
        lanes: &[(LaneId, Vec<Modality>)],
    ) -> bool {
        let can_replace = |(other, can): &(LaneId, Vec<Modality>)| {
            working.iter().all(|sensor| can.contains(sensor))
                && !self.is_observe_only(*other)
                && !self.is_trial_lane(*other)
                && self.lane(*other).is_some_and(|other| !self.uses_lane_advice(other))
                && self.failed_due_sensors(*other, can).is_empty()
        };
        !self.failed_due_sensors(lane, working).is_empty() && lanes.iter().any(can_replace)
    }

    pub(super) fn waiting_container(&self, case: &Inspection, policy: &Policy) -> WaitingContainer {
        WaitingContainer {
            inspection: case.no,
            version: case.version,
            priority: case.priority,
            ready_at: case.waiting_since(),
            due_at: case.due_at,
            needs: self.sensors_for_next_lane(case, policy),
        }
    }

    /// Returns the sensors that a container's next lane must have.
    pub(super) fn sensors_for_next_lane(&self, case: &Inspection, policy: &Policy) -> Vec<Modality> {
        match case.awaits_rescan() {
            true if case.lacks_due_check() && !case.has_rescan_order() => case.rescan_sensors(policy),
            true if !case.has_rescan_order() && self.has_lane_with_sensors(case, &case.required_modalities(policy)) => {
                case.required_modalities(policy)
            }
            true => case.rescan_sensors(policy),
            // Prefer one complete pass, because an earlier scan may expire in the meantime.
            false if case.scans.is_empty() || self.has_lane_with_sensors(case, &case.required_modalities(policy)) => {
                case.required_modalities(policy)
            }
            false => self.remaining_sensors(case, policy),
        }
    }

    fn advisory_candidate(&self, lane: &Lane, cases: &[&Inspection], now: Timestamp) -> CandidateLane {
        let id = lane.spec.id;
        let pass_s = self.lane_cycle_s(id).unwrap_or(lane.spec.usual_pass_s);
        let pass_ms = u64::from(pass_s) * 1000;
        let advice = cases.iter().filter_map(|case| case.visit.lane_work.advised_lane);
        let queued = advice
            .filter(|(advised, at)| *advised == id && now.millis_since(*at) < QUEUE_HORIZON_MS)
            .count() as u64;
        // A scanner without recent scans may be broken or merely idle. Send one truck to find out.
        let all_inactive = self.scanners_of(id).all(|scanner| scanner.is_inactive(now));
        CandidateLane {
            lane: id,
            epoch: Epoch::NONE,
            can: Vec::new(),
            free_at: now.plus_millis(if all_inactive {
                queued * QUEUE_HORIZON_MS
            } else {
                queued * pass_ms
            }),
            pass_s,
            // Slow trucks lengthen the measured cycle, and advising fewer of them would lengthen it further.
            slot_free: queued * u64::from(pass_s.min(lane.spec.usual_pass_s)) * 1000 < QUEUE_HORIZON_MS,
            closures: Vec::new(),
        }
    }

    pub(super) fn working_scanner_sensors(&self, lane: LaneId, now: Timestamp) -> impl Iterator<Item = Modality> {
        self.scanners_of(lane)
            .filter(move |scanner| matches!(self.scanner_state(scanner, now), ScannerState::Ok | ScannerState::Quiet))
            .flat_map(super::Scanner::sensors)
    }

    pub(super) fn advise_lane(&self, case: &Inspection, lane: Option<LaneId>) -> Result<Decision, Refusal> {
        if case.visit.lane_work.advised_lane.map(|(advised, _)| advised) == lane {
            return Decision::no_change(Answer::Done);
        }
        if let Some(id) = lane {
            let (no, lane, (_, policy)) = (case.no, self.require_lane(id)?, self.require_policy()?);
            self.check_not_trial(id, no)?;
            let is_queued = case.stage == Stage::Queued;
            let is_capable = lane.spec.terminal == case.terminal
                && self.lane_has_sensors(lane, &self.sensors_for_next_lane(case, policy));
            if !is_queued && !case.awaits_rescan() {
                return refuse(
                    RefusalReason::WrongStage,
                    "inspection",
                    detail!("advice-not-waiting", inspection = no),
                );
            } else if !lane.open {
                return refuse(RefusalReason::LaneClosed, "lane", detail!("lane-closed", lane = id));
            } else if !is_capable || !self.uses_lane_advice(lane) {
                return refuse(
                    RefusalReason::LaneUnable,
                    "lane",
                    detail!("advice-lane-unsuitable", lane = id, inspection = no),
                );
            }
        }
        Decision::event(Event::LaneAdvised {
            inspection: case.no,
            equipment: case.equipment.clone(),
            lane,
        })
    }
}
