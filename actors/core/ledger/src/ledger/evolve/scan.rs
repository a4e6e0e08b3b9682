//! Applies events about scanning: a container's assignment to a lane, its pass through the lane, the evidence and the
//! conclusion.

use portcullis_domain::drift::DriftAlarm;
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    /// Returns the drift alarms that a conclusion raises.
    pub(super) fn evolve_scan(&mut self, position: LogPosition, actor: Actor, event: Event) -> Vec<DriftAlarm> {
        let mut drift_alarms = Vec::new();
        match event {
            Event::Profiled { inspection, .. } | Event::Enqueued { inspection } => {
                self.apply_to_inspection(position, inspection, &actor, event)
            }
            Event::Assigned { inspection, lane, .. } => {
                self.leave_lane(position, inspection);
                self.apply_to_inspection(position, inspection, &actor, event);
                self.lanes
                    .update(position.entry, lane, |lane| lane.next = Some(inspection));
            }
            Event::PassStarted { inspection, lane, .. } => {
                self.apply_to_inspection(position, inspection, &actor, event);
                self.lanes.update(position.entry, lane, |lane| {
                    lane.next = None;
                    lane.current = Some(inspection);
                });
                if self.is_rule_active(Rule::AlarmsAreJoined) {
                    self.track_live_pass(position, lane, inspection);
                }
            }
            Event::EvidenceRecorded {
                inspection,
                ref evidence,
                ..
            }
            | Event::EvidenceAfterConclusion {
                inspection,
                ref evidence,
                ..
            } => {
                self.lanes.advance_device_marks(evidence);
                if let Event::EvidenceRecorded {
                    pass, ref fingerprints, ..
                } = event
                {
                    self.index_called_up_pass(inspection, pass, fingerprints);
                }
                self.apply_to_inspection(position, inspection, &actor, event);
            }
            Event::Aborted { inspection, .. } => {
                self.leave_lane(position, inspection);
                self.apply_to_inspection(position, inspection, &actor, event);
            }
            // The container leaves the lane to wait for a rescan.
            Event::SecondLookGranted { inspection, .. } => {
                self.leave_lane(position, inspection);
                self.apply_to_inspection(position, inspection, &actor, event);
            }
            Event::Concluded {
                inspection,
                ref evidence,
                ref verdict,
                ..
            }
            | Event::Observed {
                inspection,
                ref evidence,
                ref verdict,
                ..
            } => {
                // Count the container if a canary policy should have assessed it but did not.
                self.count_if_unassessed(inspection);
                drift_alarms = self.update_drift_charts(position, inspection, evidence, verdict);
                let case = self.cases.get(inspection).filter(|case| !case.is_before_pass());
                let lane = case.and_then(|case| case.stage.lane());
                self.leave_lane(position, inspection);
                self.apply_to_inspection(position, inspection, &actor, event);
                if self.is_rule_active(Rule::BarriersFollowClearance) {
                    self.record_at_barrier(lane, inspection);
                }
                if self.is_rule_active(Rule::ReleasesListChecks) {
                    self.count_missed_checks(position, inspection);
                }
            }
            events_outside!(Scan) => {}
        }
        drift_alarms
    }
}
