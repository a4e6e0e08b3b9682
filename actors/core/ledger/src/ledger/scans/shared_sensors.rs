//! Containers whose required sensors are spread over several lanes, from cluster version 6.

use portcullis_domain::evidence::Modality;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::Lane;
use portcullis_domain::policy::Policy;

use super::{EVIDENCE_MAX, SCANS_MAX};
use crate::ledger::Ledger;

impl Ledger {
    /// Whether any single lane at the container's terminal has all of `sensors`.
    pub(in crate::ledger) fn has_lane_with_sensors(&self, case: &Inspection, sensors: &[Modality]) -> bool {
        let mut lanes = self.lanes.values();
        lanes.any(|lane| lane.spec.terminal == case.terminal && self.can_satisfy(lane, sensors))
    }

    /// Whether a lane has all of `sensors`, and is no trial lane.
    pub(in crate::ledger) fn can_satisfy(&self, lane: &Lane, sensors: &[Modality]) -> bool {
        self.lane_has_sensors(lane, sensors) && !self.is_trial_lane(lane.spec.id)
    }

    /// Returns the required sensors that the container's next pass must supply, because its scans do not cover them.
    pub(in crate::ledger) fn remaining_sensors(&self, case: &Inspection, policy: &Policy) -> Vec<Modality> {
        let mut required = case.required_modalities(policy);
        // Earlier scans do not count towards a rescan (`second_look`).
        if case.second_look.is_none() {
            // Scans from before cluster version 6 have no lane, and cannot be combined with a pass.
            for scan in case.usable_scans().filter(|item| !item.scan.is_legacy_scanner_record()) {
                let measured = case.original_evidence(scan);
                required.retain(|sensor| measured.iter().all(|item| item.modality != *sensor));
            }
        }
        required
    }

    /// Implements [`Self::accepts_partial_pass`].
    pub(in crate::ledger) fn accepts_partial_pass_ungated(&self, lane: &Lane, case: &Inspection) -> bool {
        let Some((_, policy)) = self.policy() else {
            return false;
        };
        let is_waiting =
            case.is_before_pass() && case.stage.lane() != Some(lane.spec.id) && !self.awaits_selection(case);
        let has_room = case.scans.len() < SCANS_MAX && case.evidence.len() < EVIDENCE_MAX;
        if self.is_trial_lane(lane.spec.id) {
            // Like an installed scanner, a trial lane records whatever drives through.
            return has_room && !case.is_exercise() && !matches!(case.stage, Stage::InPass { .. });
        } else if !is_waiting || !has_room || case.is_exercise() || lane.spec.terminal != case.terminal {
            return false;
        }
        let required = case.required_modalities(policy);
        !self.has_lane_with_sensors(case, &required)
            && required
                .iter()
                .all(|sensor| self.has_lane_with_sensors(case, &[*sensor]))
            && !self.lane_has_sensors(lane, &self.remaining_sensors(case, policy))
    }
}
