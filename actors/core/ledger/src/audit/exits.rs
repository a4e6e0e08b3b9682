//! Checks that only cleared containers leave the port, and that only observe-only lanes record observations.
//!
//! An observe-only lane can record an advisory observation instead of a conclusion. The observed container may leave.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::finding::is_exercise;
use portcullis_domain::id::{Digest, InspectionNo, LaneId};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::Origin;
use portcullis_domain::visit::Cause;

use super::Coverage;

#[derive(Debug, Default)]
pub(super) struct ExitAudit {
    cleared: BTreeSet<InspectionNo>,
    /// The seized containers among `cleared`. They leave in customs custody, regardless of any hold.
    seized: BTreeSet<InspectionNo>,
    /// Exercises may end regardless of the decision, since there is no real container.
    exercises: BTreeSet<InspectionNo>,
    /// Whether each lane is observe-only, for lanes whose mode appears in the audited entries.
    observe_only: BTreeMap<LaneId, bool>,
    /// The lane of each pass in progress.
    pass_lanes: BTreeMap<InspectionNo, LaneId>,
    /// For each open inspection, maps scan ids to their lanes.
    scans: BTreeMap<InspectionNo, BTreeMap<Digest, LaneId>>,
}

impl ExitAudit {
    /// Checks that only observe-only lanes record an observation in place of a conclusion.
    fn check_lane_modes(&mut self, leaf: &Leaf, coverage: Coverage, report_violation: &mut impl FnMut(String)) {
        match &leaf.event {
            Event::LaneModeSet { lane, observe_only, .. } => drop(self.observe_only.insert(*lane, *observe_only)),
            Event::LaneRemoved { lane } => drop(self.observe_only.insert(*lane, false)),
            Event::PassStarted { inspection, lane, .. } => drop(self.pass_lanes.insert(*inspection, *lane)),
            Event::Concluded { inspection, .. } | Event::Aborted { inspection, .. } => {
                self.pass_lanes.remove(inspection);
            }
            Event::NodeUp { aborted, .. } | Event::NodeDown { aborted, .. } | Event::Placed { aborted, .. } => {
                self.pass_lanes.retain(|inspection, _| !aborted.contains(inspection));
            }
            Event::ScanRecorded {
                inspection,
                scan,
                result,
                ..
            } if result.stage.is_some() => {
                if let Origin::LaneScanner { lane, .. } = scan.origin {
                    self.scans.entry(*inspection).or_default().insert(scan.id, lane);
                }
            }
            Event::ScanDetached { inspection, scan, .. }
            | Event::CauseRemoved {
                inspection,
                cause: Cause::Scan(scan),
                ..
            } => {
                self.scans.get_mut(inspection).map(|scans| scans.remove(scan));
            }
            Event::Observed { inspection, .. } => {
                let scan_lanes = self.scans.remove(inspection).unwrap_or_default().into_values();
                for lane in BTreeSet::from_iter(scan_lanes.chain(self.pass_lanes.remove(inspection))) {
                    if !self.observe_only.get(&lane).copied().unwrap_or(!coverage.is_complete()) {
                        report_violation(format!("{inspection} is only observed on {lane}, which enforces"));
                    }
                }
            }
            other => {
                other.closed_inspection().map(|closed| self.scans.remove(&closed));
            }
        }
    }

    pub(super) fn apply(&mut self, leaf: &Leaf, coverage: Coverage, report_violation: &mut impl FnMut(String)) {
        self.check_lane_modes(leaf, coverage, report_violation);
        match &leaf.event {
            Event::Announced {
                inspection, findings, ..
            } if is_exercise(findings) => {
                self.exercises.insert(*inspection);
            }
            Event::Concluded {
                inspection, verdict, ..
            } if verdict.tier == Tier::Release => {
                self.cleared.insert(*inspection);
            }
            Event::ScanWaived { inspection, .. }
            | Event::Observed { inspection, .. }
            | Event::ChecksChanged {
                inspection,
                released: true,
                ..
            }
            | Event::EvidenceCompleted {
                inspection,
                released: true,
                ..
            }
            | Event::StopRemoved {
                inspection,
                released: true,
                ..
            } => drop(self.cleared.insert(*inspection)),
            Event::Adjudicated {
                inspection,
                ruling: ruling @ (Ruling::Release | Ruling::Seize),
                ..
            }
            | Event::Ruled {
                inspection,
                ruling: ruling @ (Ruling::Release | Ruling::Seize),
                ..
            } => {
                self.cleared.insert(*inspection);
                if *ruling == Ruling::Seize {
                    self.seized.insert(*inspection);
                }
            }
            Event::Selected { inspection, stage, .. }
            | Event::ScanWaiverRevoked { inspection, stage, .. }
            | Event::ImageReviewSettled {
                inspection,
                stage: Some(stage),
                ..
            }
            | Event::CauseRemoved {
                inspection,
                stage: Some(stage),
                ..
            }
            | Event::Approved {
                inspection: Some(inspection),
                stage: Some(stage),
                ..
            } => {
                self.seized.remove(inspection);
                match stage {
                    Stage::Released | Stage::Observed => self.cleared.insert(*inspection),
                    _ => self.cleared.remove(inspection),
                };
            }
            Event::HoldPlaced {
                inspection: Some(inspection),
                ..
            }
            | Event::StopApplied { inspection, .. }
            | Event::RelatedFindNoted { inspection, .. }
                if !self.seized.contains(inspection) =>
            {
                self.cleared.remove(inspection);
            }
            Event::NqrReported { inspection, status, .. }
                if status.stops_container() && !self.seized.contains(inspection) =>
            {
                self.cleared.remove(inspection);
            }
            Event::ScanRecorded { inspection, .. }
            | Event::ScanDetached { inspection, .. }
            | Event::RescanOrdered { inspection, .. }
            | Event::ImageReviewOpened { inspection, .. }
                if leaf.event.clearance_change() == Some(false) =>
            {
                self.cleared.remove(inspection);
            }
            // A find, such as contraband, revokes the clearance if the previous examination record had no finds.
            Event::ExaminationRecorded {
                inspection,
                examination,
                found_before: Some(false),
                ..
            } if !examination.finds.is_empty() && !self.seized.contains(inspection) => {
                self.cleared.remove(inspection);
            }
            Event::Concluded { inspection, .. }
            | Event::Adjudicated { inspection, .. }
            | Event::Ruled { inspection, .. }
            | Event::EvidenceAfterConclusion {
                inspection,
                reopened: true,
                ..
            }
            | Event::Amended {
                inspection,
                reopened: true,
                ..
            }
            | Event::Reported {
                inspection: Some(inspection),
                selects_again: true,
                ..
            }
            | Event::ObservationEnded { inspection, .. }
            | Event::Disputed { inspection, .. } => {
                self.cleared.remove(inspection);
            }
            Event::Departed { inspection, equipment }
            | Event::VisitClosed {
                inspection,
                equipment,
                cleared: true,
                ..
            } => {
                let may_leave = self.cleared.contains(inspection) || self.exercises.contains(inspection);
                if !may_leave && coverage.covers(*inspection) {
                    report_violation(format!(
                        "it lets {equipment} ({inspection}) leave, which is not free to go"
                    ));
                }
                self.remove_inspection(*inspection);
            }
            Event::ReleaseResumed {
                inspection, equipment, ..
            } if !self.cleared.contains(inspection) && coverage.covers(*inspection) => {
                report_violation(format!(
                    "it resumes the release of {equipment} ({inspection}), which has none"
                ));
            }
            Event::Withdrawn { inspection, .. } | Event::VisitClosed { inspection, .. } => {
                self.remove_inspection(*inspection)
            }
            _ => {}
        }
    }

    fn remove_inspection(&mut self, inspection: InspectionNo) {
        self.cleared.remove(&inspection);
        self.seized.remove(&inspection);
        self.exercises.remove(&inspection);
        self.pass_lanes.remove(&inspection);
    }
}
