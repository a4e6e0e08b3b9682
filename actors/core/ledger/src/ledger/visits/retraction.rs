//! Retracts an exit that was recorded by mistake.
//!
//! An ended visit is never reopened. The retraction opens a new visit with the same documents, and carries the old
//! selection over. The new visit is released by its own screening, so holds, lists and rules apply as they are now.

use std::sync::Arc;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::canonical;
use portcullis_domain::command::{ExternalBody, TargetingCommand};
use portcullis_domain::comparison::Baseline;
use portcullis_domain::declarations::declares_goods;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Amendment, Event};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{Digest, InspectionNo, Principal, TerminalId};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::manifest::Announcement;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::outcome::{Answer, Outcome, Refusal, RefusalReason};
use portcullis_domain::routing::ArrivalMode;
use portcullis_domain::selection::{Channel, Controls, Ground, Selection};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::visit::{RETRACTION_DOUBT_FIELD, TWO_OFFICERS_FIELD};

use super::EndedVisit;
use crate::ledger::alarms::alarm_raised;
use crate::ledger::reports::RequestContext;
use crate::ledger::scans::DoubtChange;
use crate::ledger::targeting::empty_selection;
use crate::ledger::validation::{check_reason, refuse};
use crate::ledger::{Decision, Ledger};

/// The exit of a released container within the last day, with the state of its visit that the history does not store.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::ledger) struct RetractableExit {
    inspection: InspectionNo,
    terminal: TerminalId,
    recorded_by: Principal,
    selection: Option<Arc<Selection>>,
    dismissed: Vec<Digest>,
    /// A lane or an officer decided the release, and no scan was waived.
    checked: bool,
    arrived: Option<ArrivalMode>,
    planned_mass_g: Option<u64>,
    /// The findings that determine how the documents are merged, and how many officers a release takes.
    findings: Vec<Finding>,
    /// The released load, with the seals that customs applied.
    baseline: Baseline,
    /// An alarm about the container was raised after the exit.
    is_in_doubt: bool,
    is_retracted: bool,
    next_visit: Option<InspectionNo>,
}

canonical!(struct RetractableExit {
    inspection, terminal, recorded_by, selection, dismissed, checked, arrived, planned_mass_g, findings, baseline,
    is_in_doubt, is_retracted, next_visit
});

impl Ledger {
    /// Returns the record that lets an officer retract the departure of `case`, if it leaves under a release.
    pub(in crate::ledger) fn retractable_exit(&self, case: &Inspection, by: &Actor) -> Option<Arc<RetractableExit>> {
        let Actor::External { principal, .. } = by else {
            return None;
        };
        if !self.retracts_exits() || case.stage != Stage::Released {
            return None;
        }
        let is_decided = case.conclusion.is_some() || !case.adjudications.is_empty() || case.targeting.waived;
        let merge_findings = case.findings.iter().filter(|item| item.code == FindingCode::SameLoad);
        let mut findings = Vec::from_iter(merge_findings.cloned());
        let mut overridden = case.blocker_counts().map(|(blocker, _)| blocker);
        if overridden.any(|blocker| blocker.is_overridable_in_emergency())
            || self.policy_requires_two_officers(case, Ruling::Release)
        {
            let detail = detail!("two-officers-carried-over", inspection = case.no);
            findings.push(Finding::typed(FindingCode::ExitRetracted, TWO_OFFICERS_FIELD, detail));
        }
        Some(Arc::new(RetractableExit {
            inspection: case.no,
            terminal: case.terminal.clone(),
            recorded_by: principal.clone(),
            selection: case.targeting.selection.clone(),
            dismissed: case.targeting.dismissed.clone(),
            checked: is_decided && case.waived_scan().is_none(),
            arrived: case.visit.arrival.map(|arrival| arrival.mode),
            planned_mass_g: case.visit.planned_mass_g,
            findings,
            baseline: self.load_baseline(case.no).clone(),
            is_in_doubt: false,
            is_retracted: false,
            next_visit: None,
        }))
    }

    fn find_exit(&self, no: InspectionNo) -> Option<(&EquipmentId, &Arc<RetractableExit>)> {
        let mut exits = self.departures.retractable.iter();
        exits.find(|(equipment, exit)| exit.inspection == no && self.recent_departure(equipment) == Some(no))
    }

    /// Returns the terminal of an ended visit whose exit is recent enough to be retracted.
    pub(in crate::ledger) fn terminal_of_exit(&self, no: InspectionNo) -> Option<&TerminalId> {
        self.find_exit(no).map(|(_, exit)| &exit.terminal)
    }

    /// Returns the container's exit if an officer could still retract it.
    fn open_exit(&self, equipment: &EquipmentId) -> Option<&Arc<RetractableExit>> {
        let exit = self.departures.retractable.get(equipment)?;
        (exit.next_visit.is_none() && self.recent_departure(equipment) == Some(exit.inspection)).then_some(exit)
    }

    pub(in crate::ledger) fn terminal_of_open_exit(&self, equipment: &EquipmentId) -> Option<&TerminalId> {
        self.open_exit(equipment).map(|exit| &exit.terminal)
    }

    /// Returns the container's open visit if it continues one whose exit was retracted.
    pub(in crate::ledger) fn visit_after_retraction(&self, equipment: &EquipmentId) -> Option<InspectionNo> {
        let case = self.open_inspection(equipment)?;
        let is_marked = case.findings.iter().any(|item| item.code == FindingCode::ExitRetracted);
        is_marked.then_some(case.no)
    }

    /// Returns the alarms for a scan order that is dropped for containers that have just left without a scan.
    pub(in crate::ledger) fn late_order_alarms(&self, body: &ExternalBody) -> Vec<Event> {
        let ExternalBody::Targeting(TargetingCommand::OrderScans {
            containers,
            confirmed: false,
        }) = body
        else {
            return Vec::new();
        };
        let alarms = containers.iter().filter_map(|equipment| {
            let exit = self.open_exit(equipment).filter(|exit| !exit.is_in_doubt)?;
            let selection = exit.selection.as_deref()?;
            let was_ordered = selection.grounds.iter().any(|item| matches!(item, Ground::Order(_)));
            (!selection.controls.scan && !was_ordered).then(|| late_alarm(equipment, exit, detail!("late-scan-order")))
        });
        alarms.collect()
    }

    /// Raises an alarm if a cancellation takes goods from a container that has just left. `is_cancelled` selects the
    /// document, and `is_partial` means that only some of its bills are cancelled.
    pub(in crate::ledger) fn late_cancellation(
        &self,
        equipment: &EquipmentId,
        is_cancelled: impl Fn(&PackedManifest) -> bool,
        is_partial: bool,
    ) -> Option<Decision> {
        let exit = self.open_exit(equipment)?;
        let inspection = exit.inspection;
        let visit = self
            .ended_visits(equipment)
            .find(|visit| visit.inspection == inspection)?;
        // The only document of a container that was seen in the port cannot be cancelled.
        let may_cancel = is_partial || visit.declarations.len() > 1 || (exit.arrived.is_none() && !exit.checked);
        let takes_goods = visit
            .declarations
            .iter()
            .any(|item| is_cancelled(item) && declares_goods(item));
        (may_cancel && takes_goods).then(|| Decision {
            event: (!exit.is_in_doubt).then(|| late_alarm(equipment, exit, detail!("late-cancellation"))),
            response: Answer::Announced {
                inspection,
                known: true,
                stage: Stage::Departed,
                findings: Vec::new(),
                unchanged: Vec::new(),
            },
        })
    }

    /// Forgets a retracted exit. Later documents are compared with the load that was released before it.
    pub(super) fn finish_retraction(&mut self, equipment: &EquipmentId, no: InspectionNo) {
        if let Some(exit) = self.departures.retractable.remove(equipment) {
            self.reconciliation.releases.set_baseline(no, exit.baseline.clone());
        }
    }

    fn update_exit(&mut self, equipment: &EquipmentId, change: impl FnOnce(&mut RetractableExit)) {
        if self.departures.retractable.contains_key(equipment) {
            change(Arc::make_mut(&mut self.departures.retractable[equipment]));
        }
    }

    /// Records that a visit follows the container's exit. Its controls would be lost if the exit were retracted.
    pub(in crate::ledger) fn record_visit_after_exit(&mut self, equipment: &EquipmentId, no: InspectionNo) {
        self.update_exit(equipment, |exit| exit.next_visit = Some(no));
    }

    /// Records that `alarm` casts doubt on the release of a container that was reported as gone. If the exit is already
    /// retracted, a late alarm stops the new visit.
    pub(in crate::ledger) fn record_alarm_after_exit(&mut self, alarm: &AlarmKey) {
        let (AlarmKey::Late(equipment) | AlarmKey::Exit(equipment)) = alarm else {
            return;
        };
        self.update_exit(equipment, |exit| exit.is_in_doubt = true);
        if let (AlarmKey::Late(_), Some(no)) = (alarm, self.visit_after_retraction(equipment)) {
            let change = (no, DoubtChange::Raise(doubt_finding(equipment)));
            self.reconciliation.doubt_changes.push_back(change);
        }
    }

    pub(super) fn decide_retraction(&self, no: InspectionNo, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        self.check_not_frozen()?;
        let Some((equipment, exit)) = self.find_exit(no) else {
            return refuse_retraction(detail!("retraction-no-exit", inspection = no));
        };
        if let Some(later) = exit.next_visit {
            return refuse_retraction(detail!("retraction-later-visit", container = equipment, later));
        } else if self.has_record_in_inbox(no) {
            return refuse_retraction(detail!("retraction-record-pending", container = equipment));
        }
        Decision::event(Event::ExitRetracted {
            inspection: no,
            equipment: equipment.clone(),
            reason,
        })
    }

    /// Logs the retraction, and opens the new visit. The answer names that visit.
    pub(in crate::ledger) fn retract_exit(
        &mut self,
        request: &mut RequestContext<'_>,
        no: InspectionNo,
        reason: String,
    ) -> Outcome {
        let ended = self.find_exit(no).and_then(|(equipment, exit)| {
            let visit = self.ended_visits(equipment).find(|visit| visit.inspection == no)?;
            Some((visit, Arc::clone(exit)))
        });
        let decision = self.decide_retraction(no, reason);
        let mut outcome = self.apply_decision(request.by.clone(), decision, request.leaves);
        if let (Outcome::Applied(applied), Some((visit, exit))) = (&mut outcome, ended) {
            let (inspection, equipment) = (InspectionNo(self.command_no.0 + 1), visit.equipment.clone());
            for event in document_events(inspection, visit, &exit) {
                self.log_after(request, event);
            }
            if let Some(event) = self.carry_over_event(&equipment) {
                self.log_after(request, event);
            }
            let known = false;
            applied.answer = Answer::Inspection { inspection, known };
        }
        outcome
    }

    /// Returns the event that carries the selection of a retracted exit over to the new visit, unless it is in doubt.
    pub(in crate::ledger) fn carry_over_event(&self, equipment: &EquipmentId) -> Option<Event> {
        let exit = self.departures.retractable.get(equipment)?;
        if !exit.is_retracted || exit.is_in_doubt || (!exit.checked && exit.selection.is_none()) {
            return None;
        }
        let mut selection = exit.selection.as_deref().cloned().unwrap_or(Selection {
            grounds: vec![Ground::Everything],
            ..empty_selection(self.policies.active()?)
        });
        if exit.checked {
            // The grounds stay, so that only a new ground orders a control.
            (selection.controls, selection.passive) = Default::default();
        }
        Some(Event::SelectionCarriedOver {
            inspection: exit.next_visit?,
            equipment: equipment.clone(),
            earlier: exit.inspection,
            selection: Arc::new(selection),
            dismissed: exit.dismissed.clone(),
            checked: exit.checked,
        })
    }

    /// Forgets the departure, so that later documents, scans and exits belong to the new visit.
    pub(super) fn evolve_retraction(&mut self, position: LogPosition, by: &Actor, equipment: &EquipmentId) {
        let (Some(exit), Actor::External { principal, .. }) = (self.departures.retractable.get(equipment).cloned(), by)
        else {
            return;
        };
        let (no, recorded_by) = (exit.inspection, &exit.recorded_by);
        self.update_exit(equipment, |exit| exit.is_retracted = true);
        self.departures.forget(equipment);
        self.history.remove(equipment, no);
        self.reconciliation.bills.remove_visit(no);
        self.closed_count = self.closed_count.saturating_sub(1);
        if exit.is_in_doubt {
            let controls = Controls {
                review: true,
                ..Controls::for_channel(Channel::Scan)
            };
            self.carry_over_controls(no, equipment, &controls);
        }
        if self.shared_origin(recorded_by, principal).is_some() {
            let detail = detail!("retraction-own-exit", principal, inspection = no, recorded_by);
            self.raise_single_officer_alarm(position, equipment, &[recorded_by, principal], detail);
        }
    }
}

fn refuse_retraction(detail: Detail) -> Result<Decision, Refusal> {
    refuse(RefusalReason::WrongStage, "inspection", detail)
}

fn doubt_finding(container: &EquipmentId) -> Finding {
    let detail = detail!("doubt-retracted-exit", container);
    Finding::typed(FindingCode::ReleaseInDoubt, RETRACTION_DOUBT_FIELD, detail)
}

fn late_alarm(container: &EquipmentId, exit: &RetractableExit, cause: Detail) -> Event {
    let detail = detail!("late-after-exit", cause, container, inspection = exit.inspection);
    alarm_raised(AlarmKey::Late(container.clone()), detail)
}

/// Returns the events that open `inspection` with the documents, reports and arrival of an ended visit.
fn document_events(inspection: InspectionNo, visit: EndedVisit, exit: &RetractableExit) -> Vec<Event> {
    let equipment = &visit.equipment;
    let detail = detail!("visit-after-retraction", inspection = exit.inspection);
    let mut findings = [equipment.findings(), exit.findings.clone()].concat();
    findings.push(Finding::typed(FindingCode::ExitRetracted, "visit", detail));
    findings.extend(exit.is_in_doubt.then(|| doubt_finding(equipment)));
    let mut declarations = visit.declarations.into_iter();
    let mut events = Vec::from_iter(declarations.next().map(|manifest| Event::Announced {
        inspection,
        announcement: Announcement {
            equipment: equipment.clone(),
            terminal: exit.terminal.clone(),
            ready_at: None,
            due_at: None,
            priority: 0,
            manifest,
            findings: Vec::new(),
        },
        findings,
    }));
    events.extend(declarations.map(|declaration| Event::Amended {
        inspection,
        equipment: equipment.clone(),
        amendment: Amendment::default(),
        declaration: Some(declaration),
        replaces: None,
        findings: Vec::new(),
        reopened: false,
    }));
    let reports = visit.reports.into_iter().filter(|item| !item.report.kind.is_exit());
    events.extend(reports.map(|recorded| Event::Reported {
        inspection: Some(inspection),
        equipment: equipment.clone(),
        report: recorded.report,
        selects_again: false,
    }));
    events.push(Event::Moved {
        inspection,
        equipment: equipment.clone(),
        amendment: Amendment::default(),
        routing: (!visit.routing.is_empty()).then(|| Arc::new(visit.routing)),
        arrived: exit.arrived,
        planned_mass_g: exit.planned_mass_g,
        released: false,
    });
    events
}
