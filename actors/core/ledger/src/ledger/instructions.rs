//! Derives each container's instruction, such as to wait, go to a lane or leave, and tracks when the barrier of a lane
//! needs a new order.

use portcullis_domain::event::Event;
use portcullis_domain::id::{EntryNo, InspectionNo, LaneId, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::instruction::Instruction;
use portcullis_domain::lane::Lane;
use portcullis_domain::policy::Tier;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::visit::Permit;

use super::Ledger;

impl Ledger {
    /// Returns the instruction for a container at `now`.
    ///
    /// Returns `None` if the visit has ended, an observe-only lane defers to the port's own procedure, or the container
    /// is known only from a scan. [`Self::instruction_dependency`] must cover everything that this reads.
    pub fn instruction(&self, case: &Inspection, now: Timestamp) -> Option<Instruction> {
        let needs_rescan = case.second_look.is_some() || case.awaits_rescan();
        let to_lane = match needs_rescan {
            true => Instruction::ScanAgain,
            false => Instruction::GoToLane,
        };
        let known_only_from_scan = case.is_waiting() && self.awaits_announcement(case) && case.visit.stops.is_empty();
        Some(match case.stage {
            _ if !case.is_open() || known_only_from_scan => return None,
            Stage::Observed if self.release_blockers(case).is_empty() => return None,
            _ if self.may_leave(case) => Instruction::Leave,
            Stage::Assigned { lane } => to_lane(Some(lane).filter(|lane| !self.is_trial_lane(*lane))),
            _ if self.needs_lane(case, now) => match case.visit.lane_work.advised_lane {
                Some((lane, _))
                    if self
                        .lane(lane)
                        .is_some_and(|advised| advised.spec.terminal == case.terminal && !self.is_trial_lane(lane)) =>
                {
                    to_lane(Some(lane))
                }
                _ if !case.awaits_rescan() && self.will_be_scheduled(case) => Instruction::Wait,
                _ => to_lane(None),
            },
            Stage::Held
                if needs_examination(case, self.legacy_tier_with_hold(case).or_else(|| case.proposed_tier())) =>
            {
                Instruction::GoToExamination
            }
            _ => Instruction::Wait,
        })
    }

    /// Returns the permit under which the container may pass a gate at `now`, or has already passed it.
    pub fn usable_permit<'a>(&self, case: &'a Inspection, now: Timestamp) -> Option<&'a Permit> {
        let permit = case.visit.valid_permit(now);
        permit.filter(|permit| case.stage != Stage::Seized && (permit.left_at.is_some() || !self.is_frozen()))
    }

    /// Returns whether the container's terminal has a scheduled lane that can scan it.
    fn will_be_scheduled(&self, case: &Inspection) -> bool {
        let required_sensors = self
            .policy()
            .map(|(_, policy)| self.sensors_for_next_lane(case, policy))
            .unwrap_or_default();
        let mut scheduled = self
            .lanes
            .values()
            .filter(|lane| lane.spec.scheduled && !self.is_trial_lane(lane.spec.id));
        scheduled.any(|lane| lane.spec.terminal == case.terminal && self.lane_has_sensors(lane, &required_sensors))
    }

    /// Returns the log entry that last released or stopped the container after its pass, provided that it is still the
    /// last container to have passed through `lane`.
    pub fn clearance_change_at_barrier(&self, lane: LaneId, no: InspectionNo) -> Option<EntryNo> {
        let (last_inspection, change) = self.scans.traffic.at_barrier.get(&lane)?;
        change.filter(|_| *last_inspection == no)
    }

    /// Records that the container's pass through the lane has a result, so the container is now at the barrier. Does
    /// nothing if `lane` is `None`.
    pub(super) fn record_at_barrier(&mut self, lane: Option<LaneId>, no: InspectionNo) {
        if let Some(lane) = lane {
            self.scans.traffic.at_barrier.insert(lane, (no, None));
        }
    }

    /// Returns whether scanner records drive the lane's barrier. This is the case if the lane has a controller and all
    /// its sensors deliver files.
    pub fn is_barrier_driven_by_scanners(&self, lane: &Lane) -> bool {
        !lane.spec.devices.is_empty()
            && lane.spec.modalities().is_empty()
            && self.scanners_of(lane.spec.id).next().is_some()
    }

    /// Records `event` if it changes the clearance of a container at a barrier. Must be called before the event is
    /// applied.
    pub(super) fn record_clearance_change(&mut self, position: LogPosition, no: InspectionNo, event: &Event) {
        let Some(may_leave) = event.clearance_change() else {
            return;
        };
        let was_measured = |case: &Inspection| case.conclusion.is_some() || !case.scans.is_empty();
        if self
            .cases
            .get(no)
            .is_some_and(|case| was_measured(case) && may_leave != (case.stage == Stage::Released))
        {
            let barriers = &mut self.scans.traffic.at_barrier;
            let lanes = barriers
                .iter()
                .filter(|(_, (last_inspection, _))| *last_inspection == no)
                .map(|(lane, _)| *lane);
            for lane in Vec::from_iter(lanes) {
                barriers.insert(lane, (no, Some(position.entry)));
            }
        }
    }
}

/// Returns whether a held container should go to examination. Under a hold or a radiation alarm, it stays in place
/// until an officer orders the examination.
fn needs_examination(case: &Inspection, proposed: Option<Tier>) -> bool {
    let targeting = &case.targeting;
    if case.radiation_alarm().is_some() {
        return case.is_referred_for_examination();
    }
    let is_on_hold = targeting.hold.is_some() || !case.visit.stops.is_empty();
    let is_suspected = proposed == Some(Tier::Exam)
        || case
            .adjudications
            .last()
            .is_some_and(|last| last.ruling == Ruling::Hold);
    targeting.examination_due || (is_suspected && !is_on_hold && targeting.examinations.is_empty() && !targeting.waived)
}
