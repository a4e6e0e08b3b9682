//! Audits selections and customs holds. A *selection* assigns a container its *controls*: a scan, a document check or a
//! physical examination. It may include a *draw*, the verifiable random number used for random sampling.
//!
//! A control may be removed only by a waiver or by withdrawing its cause. No container may be released or leave while a
//! control is outstanding.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::finding::{FindingCode, is_exercise};
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::scans::ScanResult;
use portcullis_domain::selection::{Controls, Draw};
use portcullis_domain::targeting::Action;
use portcullis_domain::visit::Closure;

use super::Coverage;
use super::draws::{DrawAudit, SelectionContext};

/// A withdrawn container that is announced again within 90 days inherits its draw and controls.
const INHERITANCE_PERIOD_MS: u64 = 90 * 24 * 3600 * 1000;

/// The controls and draw that any later selection of the container must preserve.
#[derive(Debug)]
struct Baseline {
    controls: Controls,
    draw: Option<Draw>,
}

/// An open inspection.
#[derive(Debug, Default)]
struct Visit {
    /// `None` until the audit sees a selection.
    baseline: Option<Baseline>,
    exercise: bool,
    /// The manifest was risk-scored under a policy that scans only selected containers, and no selection has followed.
    awaits_selection: bool,
    /// The inspection was opened by a scan, and no document has announced the container since.
    unannounced: bool,
    /// A scan referred the unannounced container to an officer, so no draw or conclusion is required.
    stopped_by_scan: bool,
    /// The container must pass the sensors that measure every container, such as a radiation portal.
    needs_passive_scan: bool,
    document_check_due: bool,
    examination_due: bool,
    scan_waived: bool,
    /// The visit follows a retracted exit, and its controls were completed before that exit.
    has_carried_checks: bool,
    had_pass: bool,
    concluded: bool,
    seized: bool,
}

#[derive(Debug, Default)]
pub(super) struct SelectionAudit {
    pub(super) draws: DrawAudit,
    visits: BTreeMap<InspectionNo, Visit>,
    withdrawn: BTreeMap<EquipmentId, (Baseline, Timestamp)>,
    holds: BTreeSet<EquipmentId>,
}

impl SelectionAudit {
    pub(super) fn apply(&mut self, leaf: &Leaf, coverage: Coverage, report_violation: &mut impl FnMut(String)) {
        let was_selective = self.draws.is_policy_selective();
        self.draws.apply(&leaf.event);
        if was_selective && !self.draws.is_policy_selective() {
            self.visits
                .values_mut()
                .for_each(|visit| visit.awaits_selection = false);
        }
        let mut released = None;
        match &leaf.event {
            Event::Announced {
                inspection, findings, ..
            } => {
                let visit = self.visit_mut(*inspection);
                visit.exercise = is_exercise(findings);
                visit.unannounced = findings.iter().any(|finding| finding.code == FindingCode::Unannounced);
            }
            Event::Amended {
                inspection,
                reopened: true,
                ..
            } => self.visit_mut(*inspection).unannounced = false,
            Event::ScanRecorded {
                inspection,
                result:
                    ScanResult {
                        stage: Some(Stage::UnderReview | Stage::Held),
                        ..
                    },
                ..
            }
            | Event::ImageReviewSettled {
                inspection,
                stage: Some(Stage::UnderReview),
                ..
            } => {
                let visit = self.visit_mut(*inspection);
                if visit.unannounced && visit.baseline.is_none() {
                    (visit.stopped_by_scan, visit.awaits_selection) = (true, false);
                }
            }
            Event::Profiled { inspection, .. } => {
                let selective = self.draws.is_policy_selective() && coverage.covers(*inspection);
                let visit = self.visit_mut(*inspection);
                visit.awaits_selection = selective && !visit.had_pass;
                (visit.stopped_by_scan, visit.scan_waived) = (false, false);
            }
            Event::PassStarted { inspection, .. } => self.visit_mut(*inspection).had_pass = true,
            Event::Selected {
                inspection,
                equipment,
                stage,
                ..
            } => {
                self.check_selection(leaf, coverage, report_violation);
                released = (*stage == Stage::Released).then_some((inspection, equipment));
            }
            Event::ScanWaived {
                inspection, equipment, ..
            } => {
                self.visit_mut(*inspection).scan_waived = true;
                released = Some((inspection, equipment));
            }
            Event::ScanWaiverRevoked { inspection, .. } => self.visit_mut(*inspection).scan_waived = false,
            Event::SelectionCarriedOver {
                inspection,
                selection,
                checked,
                ..
            } => {
                let (visit, controls, draw) = (
                    self.visit_mut(*inspection),
                    selection.controls.clone(),
                    selection.draw.clone(),
                );
                (visit.baseline, visit.has_carried_checks) = (Some(Baseline { controls, draw }), *checked);
            }
            Event::HoldPlaced { equipment, .. } => drop(self.holds.insert(equipment.clone())),
            Event::Approved {
                inspection,
                equipment,
                action,
                stage,
                ..
            } => {
                self.apply_action(action);
                released = inspection
                    .as_ref()
                    .filter(|_| *stage == Some(Stage::Released))
                    .map(|inspection| (inspection, equipment));
            }
            Event::ExaminationRecorded {
                inspection,
                correction: None,
                ..
            } => {
                self.visits
                    .entry(*inspection)
                    .and_modify(|visit| visit.examination_due = false);
            }
            // A container with an advisory result from an observe-only lane may leave, so its controls must be
            // complete, as for a release.
            Event::Observed {
                inspection, equipment, ..
            } => {
                self.visit_mut(*inspection).concluded = true;
                released = Some((inspection, equipment));
            }
            Event::Concluded {
                inspection,
                equipment,
                verdict,
                ..
            } => {
                self.visit_mut(*inspection).concluded = true;
                released = (verdict.tier == Tier::Release).then_some((inspection, equipment));
            }
            Event::Adjudicated {
                inspection,
                equipment,
                ruling,
                ..
            }
            | Event::Ruled {
                inspection,
                equipment,
                ruling,
                ..
            } => {
                let visit = self.visit_mut(*inspection);
                visit.seized = *ruling == Ruling::Seize;
                // An officer's release counts as the document check.
                visit.document_check_due &= *ruling != Ruling::Release;
                released = (*ruling == Ruling::Release).then_some((inspection, equipment));
            }
            Event::CauseRemoved {
                inspection,
                equipment,
                controls,
                stage,
                ..
            } => {
                let visit = self.visit_mut(*inspection);
                if let Some((baseline, controls)) = visit.baseline.as_mut().zip(controls.as_ref()) {
                    visit.document_check_due &= controls.review;
                    (baseline.controls.review, baseline.controls.scan) =
                        (controls.review, controls.scan || baseline.draw.is_none());
                }
                released = (*stage == Some(Stage::Released)).then_some((inspection, equipment));
            }
            Event::ImageReviewSettled {
                inspection,
                equipment,
                stage: Some(Stage::Released),
                ..
            }
            | Event::ChecksChanged {
                inspection,
                equipment,
                released: true,
            }
            | Event::EvidenceCompleted {
                inspection,
                equipment,
                released: true,
                ..
            }
            | Event::StopRemoved {
                inspection,
                equipment,
                released: true,
                ..
            } => released = Some((inspection, equipment)),
            // The exit was ordinary, or two officers confirmed it during recovery, so the next visit inherits nothing.
            Event::VisitClosed {
                inspection,
                closure: Closure::LeftEarly,
                cleared: false,
                ..
            } => {
                self.visits.remove(inspection);
            }
            Event::Withdrawn {
                inspection, equipment, ..
            }
            | Event::VisitClosed {
                inspection,
                equipment,
                cleared: false,
                ..
            } => {
                let visit = self.visits.remove(inspection).filter(|visit| !visit.exercise);
                // Skip inspections that predate the audit: they may have been exercises, whose selections are not
                // inherited.
                if let Some(baseline) = visit
                    .and_then(|visit| visit.baseline)
                    .filter(|_| coverage.covers(*inspection))
                {
                    self.withdrawn.insert(equipment.clone(), (baseline, leaf.at));
                    if self.withdrawn.len().is_multiple_of(1024) {
                        self.withdrawn
                            .retain(|_, (_, at)| leaf.at.millis_since(*at) <= INHERITANCE_PERIOD_MS);
                    }
                }
            }
            Event::Departed { inspection, equipment }
            | Event::VisitClosed {
                inspection, equipment, ..
            } => self.check_departure(*inspection, equipment, coverage, report_violation),
            _ => {}
        }
        if let Some((inspection, equipment)) = released
            && let Some(reason) = self.release_blocker(*inspection, equipment)
        {
            report_violation(format!("it releases {equipment} ({inspection}) {reason}"));
        }
    }

    fn visit_mut(&mut self, inspection: InspectionNo) -> &mut Visit {
        self.visits.entry(inspection).or_default()
    }

    fn check_selection(&mut self, leaf: &Leaf, coverage: Coverage, report_violation: &mut impl FnMut(String)) {
        let Event::Selected {
            inspection,
            equipment,
            selection,
            added,
            stage,
            hold,
            ..
        } = &leaf.event
        else {
            return;
        };
        let visit = self.visits.entry(*inspection).or_default();
        let (previous, controls) = (visit.baseline.take(), &selection.controls);
        let is_first = previous.is_none() && coverage.covers(*inspection);
        let inherited = (is_first && !visit.exercise)
            .then(|| self.withdrawn.remove(equipment))
            .flatten();
        let inherited = inherited.filter(|(_, at)| leaf.at.millis_since(*at) <= INHERITANCE_PERIOD_MS);
        let baseline = previous.as_ref().or(inherited.as_ref().map(|(baseline, _)| baseline));
        let context = SelectionContext {
            inspection: *inspection,
            equipment,
            selection,
            previous_draw: baseline
                .and_then(|baseline| baseline.draw.as_ref())
                .filter(|_| !visit.stopped_by_scan),
            is_first,
        };
        // Without a draw, a scan is due, unless it was made before a retracted exit.
        if !visit.has_carried_checks || context.previous_draw.or(selection.draw.as_ref()).is_some() {
            self.draws.check(&context, coverage, report_violation);
        }
        if is_first && visit.awaits_selection && selection.draw.is_none() {
            report_violation(format!(
                "{equipment} ({inspection}) has no draw under a selective policy"
            ));
        }
        if let Some(control) = baseline.and_then(|baseline| dropped_control(&baseline.controls, controls)) {
            report_violation(format!(
                "{equipment} ({inspection}) loses its {control} without a waiver"
            ));
        }
        // Controls that predate the audit may already have been carried out, so they are not marked as due.
        let previous_controls = match &previous {
            Some(previous) => previous.controls.clone(),
            None if is_first => Controls::default(),
            None => controls.clone(),
        };
        visit.document_check_due |= added.review || (controls.review && !previous_controls.review);
        visit.examination_due |= added.examine || (controls.examine && !previous_controls.examine);
        visit.scan_waived &= !added.scan;
        visit.concluded |=
            !coverage.covers(*inspection) && matches!(stage, Stage::Released | Stage::UnderReview | Stage::Held);
        (visit.awaits_selection, visit.needs_passive_scan) = (false, !selection.passive.is_empty());
        visit.baseline = Some(Baseline {
            controls: controls.clone(),
            draw: selection.draw.clone(),
        });
        if hold.is_some() {
            self.holds.insert(equipment.clone());
        }
    }

    fn apply_action(&mut self, action: &Action) {
        match action {
            Action::Waive { inspection } => {
                let visit = self.visit_mut(*inspection);
                (visit.document_check_due, visit.examination_due) = (false, false);
                if let Some(baseline) = &mut visit.baseline {
                    // Without a draw, the policy itself requires the scan, which cannot be waived.
                    baseline.controls = Controls {
                        scan: baseline.draw.is_none(),
                        ..Controls::default()
                    };
                }
            }
            Action::LiftHold { equipment } => drop(self.holds.remove(equipment)),
            Action::ReverseSeizure { inspection } => {
                self.visits.entry(*inspection).and_modify(|visit| visit.seized = false);
            }
            Action::DismissHit { .. } => {}
        }
    }

    /// Reports a container that leaves despite a hold or an outstanding control. Exercises are exempt. So is a seized
    /// container, because it leaves in customs custody, which ends its hold.
    fn check_departure(
        &mut self,
        inspection: InspectionNo,
        equipment: &EquipmentId,
        coverage: Coverage,
        report_violation: &mut impl FnMut(String),
    ) {
        let blocker = self.release_blocker(inspection, equipment);
        let visit = self.visits.remove(&inspection).unwrap_or_default();
        if visit.exercise {
            return;
        }
        self.holds.remove(equipment);
        if let Some(reason) = blocker.filter(|_| !visit.seized && coverage.covers(inspection)) {
            report_violation(format!("it lets {equipment} ({inspection}) leave {reason}"));
        }
    }

    /// Describes the first hold or outstanding control that blocks the container's release.
    fn release_blocker(&self, inspection: InspectionNo, equipment: &EquipmentId) -> Option<&'static str> {
        if self.holds.contains(equipment) {
            return Some("while it is on hold");
        }
        let visit = self.visits.get(&inspection)?;
        let needs_scan =
            visit.needs_passive_scan || visit.baseline.as_ref().is_some_and(|baseline| baseline.controls.scan);
        let reasons = [
            (visit.awaits_selection, "without a selection"),
            (
                needs_scan && !visit.concluded && !visit.stopped_by_scan && !visit.scan_waived,
                "before its scan",
            ),
            (visit.examination_due, "before its examination"),
            (visit.document_check_due, "before its document check"),
        ];
        reasons.into_iter().find_map(|(due, reason)| due.then_some(reason))
    }
}

/// Returns the name of a control that is in `before` but not in `after`.
fn dropped_control(before: &Controls, after: &Controls) -> Option<&'static str> {
    let controls = [
        (before.examine && !after.examine, "examination"),
        (before.scan && !after.scan, "scan"),
        (before.review && !after.review, "document check"),
    ];
    let sensor = before.sensors.iter().find(|sensor| !after.sensors.contains(sensor));
    let control = controls
        .into_iter()
        .find_map(|(is_dropped, name)| is_dropped.then_some(name));
    control.or(sensor.map(|sensor| sensor.as_str()))
}
