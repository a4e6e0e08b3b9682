//! Records and reconciles reports. A *report* is one document's data about one container, and a *visit* is one stay of
//! that container in the port. No report is discarded: each is first stored with its visit, then compared with the
//! visit's existing data. The policy's *table of differences* sets the response to each kind of discrepancy.
//!
//! This module requires cluster version 5.

mod bill_copies;
mod bill_joins;
mod bill_masses;
mod bills;
mod calls;
mod declarations;
mod deliveries;
mod ended;
mod exits;
mod goods_text;
mod odd_loads;
mod permits;
mod releases;
mod screening;
mod similar_bills;
mod withdrawals;

use std::sync::Arc;

use imbl::{OrdMap, Vector};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::canonical;
use portcullis_domain::command::{DocumentCommand, ExternalBody, VisitCommand};
use portcullis_domain::comparison::{Baseline, Discrepancy, Implication, VisitDocuments};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::finding::{Finding, FindingCode, is_exercise};
use portcullis_domain::gate::needs_review;
use portcullis_domain::id::{EntryNo, InspectionNo, Principal, SourceId};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::load_change::as_load_change;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::outcome::Outcome;
use portcullis_domain::policy::{Difference, Response};
use portcullis_domain::report::{RecordedReport, Report};
use portcullis_domain::transitions::LogPosition;

use super::announcements::{filter_unread_text_findings, is_changeable};
use super::awaited::WaitChanges;
use super::leaves::Leaves;
use super::scans::DoubtChange;
use super::{Decision, Ledger};
use crate::ledger::alarms::alarm_raised;

pub use permits::StandingPermit;

/// Maximum number of reports stored per visit. Further reports are logged without a visit and stop the container.
pub(super) const REPORTS_MAX: usize = 256;

/// The ledger's report reconciliation state. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Reconciliation {
    /// For each container released by an officer, the blockers that the release resolved and the number of causes of
    /// each.
    pub(super) accepted_blockers: OrdMap<InspectionNo, Vec<(String, u64)>>,
    discharged_calls: calls::DischargedCalls,
    permits: permits::Permits,
    withdrawals: withdrawals::Withdrawals,
    deliveries: deliveries::Deliveries,
    /// Included in snapshots from cluster version 6.
    pub(super) releases: releases::Releases,
    /// Included in snapshots from cluster version 7.
    pub(super) bills: bills::Bills,
    /// Included in snapshots from cluster version 7.
    pub(super) shipment_loads: odd_loads::ShipmentLoads,
    /// Empty between commands.
    pub(super) doubt_changes: Vector<(InspectionNo, DoubtChange)>,
    pub(super) wait_changes: WaitChanges,
    /// Included in snapshots from cluster version 8.
    pub(super) last_standing_permit_change: Option<EntryNo>,
}

canonical!(struct Reconciliation { accepted_blockers, discharged_calls, permits, withdrawals, deliveries } besides {
    releases, bills, shipment_loads, doubt_changes, wait_changes, last_standing_permit_change
});

/// The caller and output buffer of the request being applied.
pub(super) struct RequestContext<'a> {
    pub(super) by: Actor,
    pub(super) source: &'a SourceId,
    pub(super) principal: &'a Principal,
    pub(super) leaves: &'a mut Leaves,
}

impl Ledger {
    /// Atomically applies a request and all the events that it implies.
    pub(super) fn apply_request(&mut self, request: &mut RequestContext<'_>, body: ExternalBody) -> Outcome {
        if let Some(outcome) = self.legacy_request(request, &body) {
            return outcome;
        }
        let permit_or_reopening = self
            .standing_permit_event_for_request(request.principal, &body)
            .or_else(|| self.reopen_for_hold(&body));
        let preceding_events = Vec::from_iter(
            permit_or_reopening
                .into_iter()
                .chain(self.observation_end_events(&body))
                .chain(self.late_order_alarms(&body)),
        );
        let diversion = self.diversion_event(request.principal, &body);
        let savepoint =
            (!preceding_events.is_empty() || diversion.is_some()).then(|| (self.clone(), request.leaves.next_entry()));
        self.log_findings_before(request, diversion);
        for event in preceding_events {
            self.log_before(request, event);
        }
        let outcome = match body {
            ExternalBody::Document(ref command) if self.is_about_bill_cargo(command) => {
                self.apply_bill_cargo(request, command)
            }
            ExternalBody::Announce(ref announcement)
            | ExternalBody::Document(DocumentCommand::Declare { ref announcement, .. })
                if !is_exercise(&announcement.findings) =>
            {
                self.apply_declaration(request, body)
            }
            ExternalBody::Document(DocumentCommand::Report(report)) => self.apply_report(request, *report),
            ExternalBody::Visit(VisitCommand::ChangeCall(change)) => self.change_call(request, &change),
            ExternalBody::Visit(VisitCommand::RetractExit { inspection, reason }) => {
                self.retract_exit(request, inspection, reason)
            }
            ExternalBody::Recovery(command) => self.apply_recovery(request, command),
            ExternalBody::User(command) => self.apply_user(request, *command),
            ExternalBody::Rollout(ref command) => {
                for event in self.events_before_rollout(command) {
                    self.log_before(request, event);
                }
                self.apply_without_reconciling(request, body)
            }
            body => self.apply_without_reconciling(request, body),
        };
        if let (Outcome::Refused(_), Some((ledger_before, first_new_entry))) = (&outcome, savepoint) {
            *self = ledger_before;
            request.leaves.truncate(first_new_entry);
        }
        if let Outcome::Applied(applied) = &outcome
            && let Some((no, _)) = applied.answer.announced()
        {
            self.join_bill_cargo(request, no);
            for other in self.visits_losing_certainty(no) {
                self.join_bill_cargo(request, other);
            }
        }
        outcome
    }

    pub(super) fn apply_without_reconciling(
        &mut self,
        request: &mut RequestContext<'_>,
        body: ExternalBody,
    ) -> Outcome {
        self.apply_to_visit(
            request.by.clone(),
            (request.source, request.principal),
            body,
            request.leaves,
        )
    }

    /// Logs an event before the request's main event.
    fn log_before(&mut self, request: &mut RequestContext<'_>, event: Event) {
        self.log_additional_event(request, event);
        self.advance_command_number();
    }

    /// Logs findings before the request's main event. They are attributed to the cluster, so that the sender is not
    /// recorded as one of the systems that announced the container.
    fn log_findings_before(&mut self, request: &mut RequestContext<'_>, event: Option<Event>) {
        if let Some(event) = event {
            self.apply_decision(Actor::Cluster, Decision::event(event), request.leaves);
            self.advance_command_number();
        }
    }

    /// Logs an event after the request's main event.
    pub(super) fn log_after(&mut self, request: &mut RequestContext<'_>, event: Event) {
        self.advance_command_number();
        self.log_additional_event(request, event);
    }

    /// Logs an additional event for a request. If a report is too large for the log, raises an alarm instead of failing
    /// the request.
    fn log_additional_event(&mut self, request: &mut RequestContext<'_>, event: Event) {
        let subject = match &event {
            Event::Reported { equipment, report, .. } => Some((equipment.clone(), report.terminal.clone())),
            _ => None,
        };
        let outcome = self.apply_decision(request.by.clone(), Decision::event(event), request.leaves);
        if let (Outcome::Refused(refusal), Some((equipment, terminal))) = (outcome, subject) {
            let (alarm, detail) = (
                AlarmKey::Refused(terminal),
                detail!("report-not-stored", container = equipment, cause = refusal.to_detail()),
            );
            self.log_additional_event(request, alarm_raised(alarm, detail));
        }
    }

    pub(super) fn comparison_context<'a>(&'a self, case: &'a Inspection) -> VisitDocuments<'a> {
        let examinations = case.targeting.examinations.iter();
        VisitDocuments {
            declarations: case.individual_declarations(),
            reports: &case.reports,
            customs_seals: examinations
                .map(|recorded| recorded.examination.new_seal.as_str())
                .collect(),
            is_selection_final: !is_changeable(case),
            selection_depends_on_goods: self.policy().is_some_and(|(_, policy)| policy.selection.is_some()),
            baseline: self.declared_load_baseline(case.no),
            compares_headings: self.compares_headings(),
            counts_consignments_once: self.counts_consignments_once(),
            reading: self.legacy_text_reading().unwrap_or_default(),
            follows_load: self.follows_loads(),
        }
    }

    pub(super) fn response_to_difference(&self, difference: Difference) -> Response {
        let configured = self.policy().and_then(|(_, policy)| policy.response_to(difference));
        configured
            .or_else(|| self.legacy_default_response(difference))
            .unwrap_or(difference.default_response())
    }

    /// Converts differences to findings according to the policy's table of differences, with blocking findings first.
    /// `is_late` means that the goods were already assessed.
    pub(super) fn findings_for_differences(&self, differences: Vec<Discrepancy>, is_late: bool) -> Vec<Finding> {
        let (mut blocking, mut notes) = (Vec::new(), Vec::new());
        for Discrepancy {
            kind,
            observed: is_from_plan_or_terminal,
            detail,
            implication,
            ..
        } in differences
        {
            let response = self.response_to_difference(kind);
            let is_blocking = response == Response::Stop || implication == Implication::CustomsSealReplaced;
            let detail = match implication {
                Implication::CustomsSealReplaced => detail!("customs-seal-replaced", change = detail),
                Implication::LoadChanged(moved_at) if response != Response::Note => as_load_change(detail, moved_at),
                _ => detail,
            };
            if !is_blocking || kind.default_response() != Response::Stop {
                notes.push(Finding::typed(kind.code(), kind.as_str(), detail.clone()));
            }
            let code = match (is_from_plan_or_terminal, is_late) {
                (true, _) => FindingCode::PlanDiffers,
                (false, true) => FindingCode::GoodsLate,
                (false, false) => FindingCode::GoodsDiffer,
            };
            blocking.extend(is_blocking.then(|| Finding::typed(code, "manifest", detail)));
        }
        [blocking, notes].concat()
    }

    /// Returns whether the table of differences allows `new` to replace `old` without an officer's review.
    pub(super) fn is_harmless_correction(&self, new: &PackedManifest, old: &PackedManifest) -> bool {
        if let Some(is_harmless) = self.legacy_is_harmless_correction(new, old) {
            return is_harmless;
        }
        self.is_harmless_against(new, old, Some(Baseline::UNCHANGED))
    }

    pub(super) fn is_harmless_against(
        &self,
        new: &PackedManifest,
        old: &PackedManifest,
        baseline: Option<&Baseline>,
    ) -> bool {
        let context = VisitDocuments {
            declarations: std::slice::from_ref(old),
            selection_depends_on_goods: true,
            baseline,
            ..VisitDocuments::default()
        };
        context
            .compare_revision(Some(new), Some(0))
            .iter()
            .all(|difference| self.response_to_difference(difference.kind) != Response::Stop)
    }

    /// Returns the findings of a document that need an officer: a damaged seal, and text that the parser did not read
    /// and that was therefore not screened. A finding that an officer already reviewed for another document is tagged
    /// with this document's digest, so that it counts as new.
    pub(super) fn blocking_document_findings(
        &self,
        case: &Inspection,
        document: Option<&PackedManifest>,
        document_findings: &[Finding],
    ) -> Vec<Finding> {
        if let Some(findings) = self.legacy_unread_text_findings(document_findings) {
            return findings;
        }
        let digest = |manifest: &PackedManifest| manifest.document.as_ref().map(|document| document.digest);
        let make_distinct = |finding: Finding| {
            let was_reviewed = self.is_revocable(case) && case.findings.contains(&finding);
            match document.filter(|_| was_reviewed).and_then(digest) {
                Some(new) if case.documents().all(|manifest| digest(manifest) != Some(new)) => {
                    let detail = detail!(
                        "finding-in-document",
                        document = format!("{:.12}", new.to_string()),
                        finding = finding.to_detail()
                    );
                    Finding::typed(finding.code, finding.field, detail)
                }
                _ => finding,
            }
        };
        filter_unread_text_findings(document_findings)
            .map(make_distinct)
            .chain(document.and_then(|document| self.damaged_seal_finding(document, document_findings)))
            .collect()
    }

    /// Returns the finding that stops a laden container whose seal a document reports as damaged.
    pub(super) fn damaged_seal_finding(&self, document: &PackedManifest, findings: &[Finding]) -> Option<Finding> {
        let is_damaged = findings.iter().any(|finding| finding.code == FindingCode::SealBroken);
        (is_damaged && self.follows_loads() && !document.empty).then(|| {
            let seals = Vec::from_iter(document.seals.iter().map(|seal| seal.as_str())).join(", ");
            Finding::typed(
                FindingCode::PlanDiffers,
                "seal",
                detail!("seal-reported-damaged", seals),
            )
        })
    }

    /// Returns the event that adds findings to an open inspection, or `None` if none is new. The event revokes the
    /// release if a finding needs a review.
    pub(super) fn new_findings_event(&self, case: &Inspection, mut findings: Vec<Finding>) -> Option<Event> {
        findings.retain(|finding| !case.findings.contains(finding));
        let starts_wait = findings.iter().any(|finding| finding.code == FindingCode::InputAwaited);
        let revokes = (self.is_revocable(case) && findings.iter().any(needs_review))
            || (starts_wait && self.is_suspended_by_wait(case));
        self.limit_findings(case, &mut findings);
        let (inspection, equipment) = (case.no, case.equipment.clone());
        match revokes {
            true => Some(Event::Disputed {
                inspection,
                equipment,
                findings,
            }),
            false if findings.is_empty() => None,
            false => Some(Event::AnnouncedAgain {
                inspection,
                equipment,
                findings,
            }),
        }
    }

    /// Returns the events that store a report with an open visit. `new_findings` are the findings that the report
    /// caused.
    fn store_report_events(&self, case: &Inspection, report: Report, new_findings: &[Finding]) -> Vec<Event> {
        if case.reports.len() >= REPORTS_MAX && !report.kind.is_exit() {
            let detail = detail!("reports-limit", max = REPORTS_MAX, command = self.command_no);
            let blocking_event =
                self.new_findings_event(case, vec![Finding::typed(FindingCode::TextUnread, "reports", detail)]);
            return blocking_event
                .into_iter()
                .chain([reported_event(None, &case.equipment, report)])
                .collect();
        }
        let needs_reselection = |finding: &Finding| {
            finding.field.parse().is_ok_and(|kind: Difference| {
                let awaits_correction = kind == Difference::Refused && self.awaits_missing_input();
                // Readers have a field of this name too.
                let is_namesake = kind == Difference::Bill && finding.code != kind.code();
                self.response_to_difference(kind) == Response::SelectAgain && !awaits_correction && !is_namesake
            })
        };
        vec![Event::Reported {
            inspection: Some(case.no).filter(|_| case.reports.len() < 2 * REPORTS_MAX),
            equipment: case.equipment.clone(),
            selects_again: !report.kind.is_exit()
                && self.may_reselect(case)
                && new_findings.iter().any(needs_reselection),
            report: Arc::new(report),
        }]
    }

    pub(super) fn may_reselect(&self, case: &Inspection) -> bool {
        is_changeable(case) && case.targeting.selection.is_some()
    }

    pub(super) fn evolve_reconciliation(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        match event {
            Event::Reported {
                inspection: Some(no),
                ref equipment,
                ref report,
                ..
            } => {
                if self.cases.get(no).is_some() {
                    self.apply_to_inspection(position, no, actor, event);
                    self.recheck_agency_holds(no);
                } else if let Actor::External { source, .. } = actor {
                    let (report, source) = (Arc::clone(report), source.clone());
                    self.history.add_report(
                        equipment,
                        no,
                        RecordedReport {
                            report,
                            source,
                            at: position.at,
                        },
                        REPORTS_MAX,
                    );
                }
            }
            Event::Reported { .. } => {}
            Event::StandingPermitSet {
                from,
                to,
                within_ms,
                reason,
            } => self.evolve_standing_permit(position, actor, (from, to), within_ms, reason),
            Event::WithdrawalRequested { cause, reason, ends } => self.request_withdrawal(actor, cause, reason, ends),
            Event::CauseWithdrawn { cause, .. } => self.evolve_withdrawal(cause),
            Event::CauseRemoved { inspection, .. } => self.apply_to_inspection(position, inspection, actor, event),
            Event::DeliveryConfirmed { terminal, log_size } => self.evolve_delivery(terminal, log_size),
            events_outside!(Reconciliation) => {}
        }
    }
}

/// Returns the event for a report that belongs to an ended visit or to no visit.
fn reported_event(inspection: Option<InspectionNo>, equipment: &EquipmentId, report: Report) -> Event {
    Event::Reported {
        inspection,
        equipment: equipment.clone(),
        report: Arc::new(report),
        selects_again: false,
    }
}

/// Returns whether `new` has the same cargo, parties and routing as `known`.
fn is_duplicate(new: &PackedManifest, known: &PackedManifest) -> bool {
    new == known || (new.same_cargo(known) && new.parties == known.parties && new.routing == known.routing)
}
