//! Reports that cannot open a visit: gate-outs, loadings, changes of status, moves in other ports, and refused
//! documents.

use std::sync::Arc;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ReportCommand, Revision};
use portcullis_domain::comparison::{Discrepancy, Implication, is_plausibly_empty};
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::finding::Finding;
use portcullis_domain::id::{Digest, Principal, TerminalId, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::manifest::{FINDINGS_MAX, TEXT_MAX};
use portcullis_domain::outcome::{Answer, Outcome, Refusal, RefusalReason};
use portcullis_domain::policy::Difference;
use portcullis_domain::report::{RecordedReport, Report, ReportKind, possible_bills};
use portcullis_domain::routing::{Direction, Routing, search_key};

use super::ended::TIME_ZONE_MARGIN_MS;
use super::{RequestContext, is_duplicate, reported_event};
use crate::ledger::alarms::alarm_raised;
use crate::ledger::announcements::document_reference;
use crate::ledger::documents::earlier_version_index;
use crate::ledger::exits::{DUPLICATE_EXIT_WINDOW_MS, is_exit_allowed};
use crate::ledger::unreleased_exits::{at_gate, unreleased_exit};
use crate::ledger::validation::{check_reason, invalid_field};
use crate::ledger::visits::EndedVisit;
use crate::ledger::{Decision, Ledger, RESPONSE_RETENTION_MS, way_out};

/// Maximum difference between the times that two systems report for the same move, in milliseconds.
const SAME_MOVE_TOLERANCE_MS: u64 = 5 * 60 * 1000;

impl Ledger {
    pub(super) fn apply_report(&mut self, request: &mut RequestContext<'_>, mut command: ReportCommand) -> Outcome {
        if let Err(error) = command.report.content.check() {
            return Outcome::Refused(invalid_field("report", &error));
        } else if command.report.remark.len() > TEXT_MAX || command.findings.len() > FINDINGS_MAX {
            let message = detail!("report-too-large", max_bytes = TEXT_MAX, max_findings = FINDINGS_MAX);
            return Outcome::Refused(Refusal::typed(RefusalReason::TooMany, "report", message));
        }
        command.report.content = command.report.content.sealed();
        if command.report.kind.is_exit() {
            return self.apply_exit(request, command);
        }
        let ReportCommand {
            equipment,
            report,
            findings,
            ..
        } = command;
        let ended = self.ended_visit_of(&equipment, &report);
        if let Some(visit) = ended.filter(|_| report.kind == ReportKind::Refused) {
            return self.store_late_report(request, &visit, report, Revision::Change, &[]);
        }
        let mut answer = Answer::Done;
        let open = self.non_simulated_visit(&equipment);
        let may_report = |case: &Inspection| {
            !self.is_limited_to_other_terminals(request.principal, case)
                || self.legacy_stores_foreign_report(case, &report) == Some(true)
        };
        match open.filter(|case| may_report(case)) {
            None => self.log_before(request, reported_event(None, &equipment, report)),
            Some(case) => {
                let mut differences = Vec::new();
                if report.kind == ReportKind::Document {
                    differences =
                        self.comparison_context(&case)
                            .compare_report(&report.content, None, request.source.as_str());
                } else if report.kind == ReportKind::Refused {
                    let earlier_version =
                        earlier_version_index(&case, &report.content).map(|at| &case.individual_declarations()[at]);
                    differences = self.comparison_context(&case).compare_report(
                        &report.content,
                        earlier_version,
                        detail!("sender-refused-document"),
                    );
                    differences.push(Discrepancy::observed(
                        Difference::Refused,
                        detail!(
                            "report-document-refused",
                            command = self.command_no,
                            remark = report.remark
                        ),
                    ));
                }
                // `Elsewhere` is a move in another port, and `report.remark` names that port.
                if report.kind == ReportKind::Elsewhere
                    && case.routing().loading_port != report.remark
                    && case.was_physically_present()
                    && !is_exit_allowed(self, &case)
                {
                    let (alarm, port) = (AlarmKey::Exit(equipment.clone()), &report.remark);
                    let detail = detail!("exit-seen-elsewhere", container = equipment, inspection = case.no, port);
                    if self.lacks_cause(&alarm, &detail) {
                        self.log_before(request, alarm_raised(alarm, detail));
                    }
                }
                answer = Answer::Inspection {
                    inspection: case.no,
                    known: true,
                };
                let wait = self.refusal_wait(&case, &report, &findings);
                // Two unreadable files give the same report, although the second may follow a correction.
                let is_new_wait = wait.as_ref().is_some_and(|wait| !case.still_waits_for(&wait.field));
                if is_new_wait || case.reports.last().is_none_or(|last| *last.report != report) {
                    let findings = [
                        self.findings_for_differences(differences, false),
                        self.blocking_document_findings(&case, Some(&report.content), &findings),
                    ];
                    let findings = [Vec::from_iter(wait), findings.concat()];
                    self.log_report(request, &case, report, findings.concat());
                }
            }
        }
        self.apply_decision(request.by.clone(), Decision::no_change(answer), request.leaves)
    }

    /// Raises an alarm to notify customs that a document was refused, in whole or in part.
    pub(in crate::ledger) fn report_refused_document(
        &self,
        by: &Principal,
        terminal: TerminalId,
        document: Digest,
        reason: &str,
    ) -> Result<Decision, Refusal> {
        check_reason(reason)?;
        let (alarm, detail) = (
            AlarmKey::Refused(terminal),
            detail!("terminal-document-refused", document, principal = by, reason),
        );
        let event = self.lacks_cause(&alarm, &detail).then_some(alarm_raised(alarm, detail));
        Ok(Decision {
            event,
            response: Answer::Done,
        })
    }

    fn non_simulated_visit(&self, equipment: &EquipmentId) -> Option<Arc<Inspection>> {
        self.open_inspection(equipment)
            .filter(|case| !case.is_exercise())
            .cloned()
    }

    /// Logs a report and its findings.
    pub(super) fn log_report(
        &mut self,
        request: &mut RequestContext<'_>,
        case: &Inspection,
        report: Report,
        findings: Vec<Finding>,
    ) {
        for event in self.store_report_events(case, report, &findings) {
            self.log_before(request, event);
        }
        let case = self.cases.get(case.no);
        let event = case.and_then(|case| self.new_findings_event(case, findings));
        self.log_findings_before(request, event);
    }

    fn apply_exit(&mut self, request: &mut RequestContext<'_>, command: ReportCommand) -> Outcome {
        let ReportCommand {
            equipment,
            report,
            collector,
            findings,
        } = command;
        let (by, left_no_later_than) = (
            request.principal,
            report.moved_at().map(|at| at.plus_millis(TIME_ZONE_MARGIN_MS)),
        );
        let ended_visit = self
            .ended_visits(&equipment)
            .find(|visit| self.is_exit_of(visit, &report));
        if let Some(event) = self
            .lapse_if_left(&equipment, left_no_later_than)
            .filter(|_| ended_visit.is_none())
        {
            self.log_before(request, event);
        }
        let open_visit = self
            .non_simulated_visit(&equipment)
            .filter(|case| ended_visit.is_none() && !self.predates_visit(case, &report));
        if let Some(mut event) = self.collected_event(by, &equipment, &collector) {
            if let (Event::Collected { inspection, .. }, None) = (&mut event, &open_visit) {
                *inspection = ended_visit.as_ref().map(|visit| visit.inspection);
            }
            self.log_before(request, event);
        }
        let gate = report.remark.clone();
        let decision = match (ended_visit, open_visit) {
            (Some(visit), _) => return self.store_late_report(request, &visit, report, Revision::Original, &findings),
            (None, None) => {
                let decision = self.decide_exit_without_visit(&equipment, &report);
                self.log_before(request, reported_event(None, &equipment, report));
                decision
            }
            (None, Some(case)) if self.is_transfer_gate_out(&case, &report) => {
                self.reconcile_exit(request, &case, report, &findings, true);
                Decision::no_change(Answer::Moving { inspection: case.no })
            }
            (None, Some(case)) if self.is_limited_to_other_terminals(by, &case) => {
                self.log_before(request, reported_event(None, &equipment, report));
                self.record_exit(by, equipment, gate)
            }
            (None, Some(case)) => {
                let by_land = report.kind == ReportKind::GateOut;
                let permit = self.standing_permit_event(&case, None).filter(|_| by_land);
                let is_permitted = permit.is_some() || case.visit.valid_permit(self.now).is_some();
                permit.into_iter().for_each(|event| self.log_before(request, event));
                self.reconcile_exit(request, &case, report, &findings, is_permitted);
                self.decide_exit(by, equipment, gate, by_land)
            }
        };
        self.apply_decision(request.by.clone(), decision, request.leaves)
    }

    /// Returns whether `report` describes the exit that ended `visit`, or an earlier exit during that visit.
    fn is_exit_of(&self, visit: &EndedVisit, report: &Report) -> bool {
        let open = self.non_simulated_visit(&visit.equipment);
        let nothing_pending = open.is_none() && !self.has_pending_controls(&visit.equipment);
        let mut known = visit.reports.iter();
        if known.any(|known| is_same_move(known, report, nothing_pending.then_some(self.now))) {
            return true;
        } else if visit.exit_report().is_some() || !visit.may_be_at(&report.terminal) {
            return false;
        }
        // The visit was ended by a gate system or by the next arrival before this report came in.
        match (report.moved_at(), open) {
            (Some(at), Some(next)) => {
                self.predates_visit(&next, report) || visit.at.millis_since(at) > TIME_ZONE_MARGIN_MS
            }
            (Some(at), None) => {
                at.min(self.now)
                    <= visit
                        .at
                        .plus_millis(if nothing_pending { DUPLICATE_EXIT_WINDOW_MS } else { 0 })
            }
            (None, _) => nothing_pending && self.now.millis_since(visit.at) <= RESPONSE_RETENTION_MS,
        }
    }

    /// Returns whether a move predates the visit, as when an exporter collects the empty container.
    pub(super) fn predates_visit(&self, case: &Inspection, report: &Report) -> bool {
        let arrivals = case
            .accepted_documents()
            .filter(|document| document.routing.arrived.is_some());
        let arrived_at = arrivals.filter_map(|document| document.routing.details.moved_at).min();
        if let Some((moved_at, arrived_at)) = report.moved_at().zip(arrived_at) {
            return arrived_at.millis_since(moved_at) > SAME_MOVE_TOLERANCE_MS;
        } else if self
            .ended_visits(&case.equipment)
            .any(|earlier| earlier.includes_move(report.moved_at()) == Some(true))
        {
            return true;
        }
        let is_old = report
            .moved_at()
            .is_some_and(|at| case.announced_at.millis_since(at) > TIME_ZONE_MARGIN_MS);
        let is_export_booking =
            case.routing().direction == Some(Direction::Export) && report.kind != ReportKind::Loading;
        is_plausibly_empty(&report.content)
            && !case.manifest.empty
            && (is_old || (is_export_booking && !case.was_physically_present()))
            && !self.has_pending_controls(&case.equipment)
    }

    /// Returns whether `report` is the gate-out of a completed transfer, which can be reported after the arrival at the
    /// destination.
    fn is_transfer_gate_out(&self, case: &Inspection, report: &Report) -> bool {
        let Some((at, origin)) = case
            .visit
            .transferred
            .as_ref()
            .filter(|_| report.kind == ReportKind::GateOut)
        else {
            return false;
        };
        let in_time = report
            .moved_at()
            .map_or(self.now.millis_since(*at) <= RESPONSE_RETENTION_MS, |left_at| {
                left_at <= at.plus_millis(SAME_MOVE_TOLERANCE_MS)
            });
        *origin == report.terminal && in_time
    }

    /// Returns whether the container is empty and the document refers to no held bill.
    pub(in crate::ledger) fn is_empty_without_held_bill(&self, content: &PackedManifest) -> bool {
        is_plausibly_empty(content) && !self.names_held_bill(content)
    }

    fn names_held_bill(&self, content: &PackedManifest) -> bool {
        possible_bills(content).any(|bill| self.holds_on_bill(&bill).next().is_some())
    }

    fn decide_exit_without_visit(&self, equipment: &EquipmentId, report: &Report) -> Result<Decision, Refusal> {
        if self.is_empty_without_held_bill(&report.content) && !self.has_pending_controls(equipment) {
            return Decision::no_change(Answer::Done);
        }
        let (alarm, gate) = (AlarmKey::Exit(equipment.clone()), report.remark.clone());
        let is_ordinary = self.is_ordinary_exit(equipment);
        let event = match self.ended_visits(equipment).last() {
            // The exit's own event does not carry the bills.
            _ if is_ordinary && self.names_held_bill(&report.content) => {
                let exit = detail!("exit-without-visit", container = equipment);
                self.exit_alarm_event(alarm, &at_gate(exit, &gate, None))
            }
            Some(EndedVisit { inspection, .. }) if !is_ordinary => {
                let detail = detail!("exit-after-visit", container = equipment, inspection, gate);
                self.exit_alarm_event(alarm, &detail)
            }
            _ => {
                let is_repeated = self.is_repeated_exit(None, equipment, &gate);
                unreleased_exit(None, equipment.clone(), gate, is_repeated).event
            }
        };
        Ok(Decision {
            event,
            response: Answer::Exit {
                inspection: None,
                // The container was not cleared to leave.
                free: false,
            },
        })
    }

    /// Stores an exit report and compares it with the visit. A blocking difference revokes the release, so that the
    /// exit raises an alarm.
    fn reconcile_exit(
        &mut self,
        request: &mut RequestContext<'_>,
        case: &Inspection,
        report: Report,
        document_findings: &[Finding],
        is_permitted: bool,
    ) {
        let (mut context, routing) = (self.comparison_context(case), case.routing());
        context.is_selection_final = true;
        let mut differences = context.compare_report(&report.content, None, request.source.as_str());
        // A loading report is often the first to state an export's verified mass.
        let is_verified_mass =
            |item: &&mut Discrepancy| report.kind == ReportKind::Loading && item.kind == Difference::Mass;
        for difference in differences.iter_mut().filter(is_verified_mass) {
            difference.implication = Implication::None;
        }
        differences.extend(land_exit_difference(&routing, &report).filter(|_| !is_permitted && !case.manifest.empty));
        let decided_at = case
            .adjudications
            .last()
            .map(|record| record.at)
            .or(case.conclusion.as_ref().map(|record| record.at));
        let left_before_decision = |(left_at, decided_at): (Timestamp, Timestamp)| {
            left_at > case.announced_at
                && decided_at.millis_since(left_at) > SAME_MOVE_TOLERANCE_MS
                && !self.is_in_lost_period(left_at)
        };
        if self.is_released(case)
            && !is_permitted
            && !case.left_unreleased()
            && case.visit.transferred.is_none()
            && report.moved_at().zip(decided_at).is_some_and(left_before_decision)
        {
            differences.push(Discrepancy::observed(Difference::Visit, detail!("exit-before-release")));
        }
        // A shortlanded container is one that supposedly never came off its vessel.
        if self.is_shortlanded(case) {
            differences.push(
                match case
                    .reports
                    .iter()
                    .any(|record| record.report.kind == ReportKind::Shortlanded)
                {
                    true => Discrepancy::observed(Difference::Visit, detail!("exit-of-shortlanded")),
                    false => Discrepancy::observed(Difference::Undischarged, detail!("exit-of-undischarged")),
                },
            );
        }
        let mut findings = self.findings_for_differences(differences, true);
        findings.extend(self.blocking_document_findings(case, Some(&report.content), document_findings));
        let rules_before = self.matching_rules(case);
        self.log_report(request, case, report, findings);
        // Targeting rules normally run when a container's checks are selected. That never happens after an exit, so
        // evaluate the rules here.
        let rules_after = self
            .cases
            .get(case.no)
            .map(|case| self.matching_rules(case))
            .unwrap_or_default();
        let applied_rules = Vec::from_iter(case.targeting.selection.iter().flat_map(|record| record.rules()));
        let (equipment, no) = (&case.equipment, case.no);
        if let Some(rule) = rules_after
            .into_iter()
            .find(|rule| !rules_before.contains(rule) && !applied_rules.contains(rule))
        {
            let detail = detail!("exit-matches-rule", container = equipment, rule, inspection = no);
            self.log_before(request, alarm_raised(AlarmKey::Late(equipment.clone()), detail));
        }
    }

    /// Returns the alarm text for a container that leaves while the alarm for one of its refused documents is
    /// unacknowledged.
    pub(in crate::ledger) fn unacknowledged_refusal(&self, case: &Inspection) -> Option<Detail> {
        let alarm = AlarmKey::Refused(case.unresolved_refusal()?.terminal.clone());
        let is_unacknowledged = self
            .alarms
            .get(&alarm)
            .is_some_and(|raised| raised.acknowledged.is_none());
        is_unacknowledged.then(|| {
            detail!(
                "exit-with-refused-document",
                container = case.equipment,
                inspection = case.no,
                alarm
            )
        })
    }
}

/// Returns a difference if a load that should leave by sea leaves through the gate.
pub(super) fn land_exit_difference(routing: &Routing, report: &Report) -> Option<Discrepancy> {
    let is_by_land = report.kind == ReportKind::GateOut && !report.content.empty;
    way_out::land_exit_difference(routing.direction).filter(|_| is_by_land)
}

/// Returns whether a report repeats or corrects a known exit. Pass `now` only if the container has no open visit or
/// pending control; a matching report without a time then counts as a duplicate.
fn is_same_move(known: &RecordedReport, new: &Report, now: Option<Timestamp>) -> bool {
    let old = &known.report;
    let seals = |report: &Report| Vec::from_iter(report.content.seals.iter().map(|seal| search_key(seal)));
    let (old_seals, new_seals) = (seals(old), seals(new));
    let is_resealed =
        !old_seals.is_empty() && !new_seals.is_empty() && !new_seals.iter().any(|seal| old_seals.contains(seal));
    let same_time = match old.moved_at().zip(new.moved_at()) {
        Some((old_time, new_time)) => old_time.0.abs_diff(new_time.0) <= SAME_MOVE_TOLERANCE_MS,
        None => now.is_some_and(|now| {
            let is_copy = document_reference(&old.content) == document_reference(&new.content)
                && is_duplicate(&new.content, &old.content);
            is_copy || (old.content.same_cargo(&new.content) && now.millis_since(known.at) <= DUPLICATE_EXIT_WINDOW_MS)
        }),
    };
    (old.kind, &old.terminal) == (new.kind, &new.terminal) && same_time && !is_resealed
}
