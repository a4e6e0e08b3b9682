//! Containers whose required sensors are spread over several lanes, from cluster version 6.

use super::{EVIDENCE_MAX, SCANS_MAX};
use crate::base::version::Rule;
use crate::ledger::Ledger;
use crate::screening::inspection::Inspection;
use crate::screening::policy::Policy;
use crate::sensing::evidence::Modality;
use crate::sensing::lane::Lane;

impl Ledger {
    /// Whether any single lane at the container's terminal has all of `sensors`.
    pub(in crate::ledger) fn has_lane_with(&self, case: &Inspection, sensors: &[Modality]) -> bool {
        let mut lanes = self.lanes.values();
        lanes.any(|lane| lane.spec.terminal == case.terminal && self.lane_has_sensors(lane, sensors))
    }

    /// Returns the sensors that one more pass needs in order to complete a container's evidence.
    pub(in crate::ledger) fn sensors_to_finish(&self, case: &Inspection, policy: &Policy) -> Vec<Modality> {
        let mut needs = case.needs(policy);
        if case.second_look.is_none() {
            // Scans from before cluster version 6 have no lane, and cannot be combined with a pass.
            for scan in case.usable_scans().filter(|one| one.scan.origin.lane().is_some()) {
                let measured = case.scan_evidence(scan);
                needs.retain(|need| measured.iter().all(|one| one.modality != *need));
            }
        }
        needs
    }

    /// Whether a lane should scan a waiting container without a call-up, because no single lane has all required
    /// sensors and other lanes must supply the rest. The pass is recorded as a scan, and the container continues to
    /// wait.
    pub fn takes_partial_pass(&self, lane: &Lane, case: &Inspection) -> bool {
        let Some((_, policy)) = self.policy().filter(|_| self.is_rule_active(Rule::AllPassesCount)) else {
            return false;
        };
        let is_waiting =
            case.is_before_pass() && case.stage.lane() != Some(lane.spec.id) && !self.awaits_selection(case);
        let has_room = case.scans.len() < SCANS_MAX && case.evidence.len() < EVIDENCE_MAX;
        if !is_waiting || !has_room || case.is_simulated() || lane.spec.terminal != case.terminal {
            return false;
        }
        let needs = case.needs(policy);
        !self.has_lane_with(case, &needs)
            && needs.iter().all(|need| self.has_lane_with(case, &[*need]))
            && !self.lane_has_sensors(lane, &self.sensors_to_finish(case, policy))
    }
}
