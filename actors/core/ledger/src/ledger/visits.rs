//! Handles the lifecycle of container visits: arrivals, movements, exits, and the boundary between one visit and the
//! next.
//!
//! One request can produce several events here, such as closing an earlier visit and announcing the next. Each event
//! gets its own command number, because an inspection's entries must have ascending numbers.

mod agency_holds;
mod air;
mod closing;
mod compression;
mod dictionaries;
mod history;
mod journey;
mod moves;
mod nqr;
mod retraction;

use std::sync::Arc;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{DocumentCommand, ExternalBody, VisitCommand};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::event::{Actor, Amendment, Event, events_outside};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{CommandNo, Principal, SourceId};
use portcullis_domain::manifest::{Announcement, FINDINGS_MAX};
use portcullis_domain::outcome::{AnnouncedField, Answer, Applied, Outcome, Refusal};
use portcullis_domain::routing::ArrivalMode;
use portcullis_domain::transitions::LogPosition;

use super::leaves::Leaves;
use super::{Decision, Ledger};
use crate::ledger::alarms::alarm_raised;

pub(super) use agency_holds::AgencyHolds;
pub use agency_holds::{AgencyHoldRecord, LiftRequest};
pub(super) use history::{EndReason, EndedVisit, History};
pub(super) use journey::{RELEASE_TRUSTED_MS, VisitMatch};
use moves::RoutingReport;
pub(super) use moves::is_export;
pub(super) use retraction::RetractableExit;

impl Ledger {
    pub(super) fn decide_visit(&self, by: &Principal, command: VisitCommand) -> Result<Decision, Refusal> {
        match command {
            VisitCommand::RecordArrival {
                equipment,
                terminal,
                mode,
            } => self.record_arrival(&equipment, terminal, mode),
            VisitCommand::RecordExit { equipment, gate, .. } => self.record_exit(by, equipment, gate),
            VisitCommand::PermitMove {
                inspection,
                destination,
                within_ms,
                returns,
                reason,
            } => self.permit_move(inspection, destination, within_ms, returns, reason),
            VisitCommand::CancelPermit { inspection, reason } => self.cancel_permit(inspection, reason),
            VisitCommand::PlaceStop { key, note } => self.place_agency_hold(by, key, note),
            VisitCommand::LiftStop { key, reason } => self.lift_agency_hold(by, key, reason),
            VisitCommand::Close { inspection, reason } => self.close_visit(inspection, reason),
            VisitCommand::RetractExit { inspection, reason } => self.decide_retraction(inspection, reason),
            VisitCommand::RecordAir { inspection, check } => self.record_air_check(inspection, check),
            VisitCommand::ReportNqr { inspection, status } => self.report_nqr(inspection, status),
            VisitCommand::SetStandingPermit {
                from,
                to,
                within_ms,
                reason,
            } => self.set_standing_permit(from, to, within_ms, reason),
            VisitCommand::WithdrawCause { cause, reason } => self.withdraw_cause(by, cause, reason),
            VisitCommand::ConfirmDelivery { terminal, log_size } => self.confirm_delivery(terminal, log_size),
            // Produces several events, so `apply_request` handles it.
            VisitCommand::ChangeCall(_) => Decision::no_change(Answer::Done),
        }
    }

    /// Atomically applies a request together with its side effects on the container's visit.
    pub(super) fn apply_to_visit(
        &mut self,
        by: Actor,
        (source, principal): (&SourceId, &Principal),
        mut body: ExternalBody,
        leaves: &mut Leaves,
    ) -> Outcome {
        let mut rollback = None;
        if let Some(event) = self.lapse_at_exit(&body) {
            rollback = Some((self.clone(), leaves.next_entry()));
            self.apply_decision(by.clone(), Decision::event(event), leaves);
            self.advance_command_number();
        }
        let (earlier_event, report) = (self.preceding_event(principal, &mut body), self.routing_report(&body));
        if let Some(event) = earlier_event {
            rollback.get_or_insert_with(|| (self.clone(), leaves.next_entry()));
            if let Some(alarm) = self.cross_terminal_closure_alarm(&event, report.as_ref(), principal) {
                self.apply_decision(by.clone(), Decision::event(alarm), leaves);
                self.advance_command_number();
            }
            if let refused @ Outcome::Refused(_) = self.apply_decision(by.clone(), Decision::event(event), leaves) {
                return refused;
            }
            self.advance_command_number();
        }
        let decision = self.decide_external(source, principal, body);
        let report_and_actor = report.map(|report| (report, by.clone()));
        match (self.apply_decision(by, decision, leaves), report_and_actor, rollback) {
            (refused @ Outcome::Refused(_), _, Some((before, next_entry))) => {
                *self = before;
                leaves.truncate(next_entry);
                refused
            }
            (Outcome::Applied(applied), Some((report, by)), _) => {
                self.apply_routing_report(applied, &report, &by, leaves)
            }
            (outcome, ..) => outcome,
        }
    }

    pub(super) fn advance_command_number(&mut self) {
        self.command_no = CommandNo(self.command_no.0 + 1);
    }

    /// Returns the event to log before the request's own event, if any.
    fn preceding_event(&self, by: &Principal, body: &mut ExternalBody) -> Option<Event> {
        match body {
            ExternalBody::Announce(announcement)
            | ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) => {
                self.end_earlier_visit(announcement)
            }
            ExternalBody::Visit(VisitCommand::RecordArrival {
                equipment,
                terminal,
                mode,
            }) => {
                let open = self.open_inspection(equipment)?;
                self.unreported_exit(open, terminal, Some(*mode))
                    .or_else(|| self.dispute_second_arrival(open, *mode))
            }
            ExternalBody::Visit(VisitCommand::RecordExit {
                equipment, collector, ..
            })
            | ExternalBody::Document(DocumentCommand::GateOut {
                equipment, collector, ..
            }) => self.collected_event(by, equipment, collector),
            ExternalBody::Visit(VisitCommand::RecordAir { inspection, check }) => {
                self.air_referral(*inspection, check).ok()?
            }
            ExternalBody::Visit(VisitCommand::ReportNqr { inspection, status }) => {
                self.nqr_referral(*inspection, *status).ok()?
            }
            _ => None,
        }
    }

    fn end_earlier_visit(&self, announcement: &mut Announcement) -> Option<Event> {
        let open = self.open_inspection(&announcement.equipment)?;
        if self.match_announcement_to_visit(open, announcement) != VisitMatch::Later {
            let routing = announcement.manifest.routing();
            let exit = self.unreported_exit(open, &announcement.terminal, routing.arrived);
            return exit.or_else(|| self.dispute_late_announcement(open, &routing, &announcement.manifest));
        } else if self.early_exit_at(open.no).is_some() {
            return Some(self.superseded_event(open));
        }
        let detail = detail!("previous-exit-unreported");
        // Make room for the new finding only if the list is exactly at its limit. A list above the limit must stay
        // above it, so that the announcement is refused.
        if announcement.findings.len() == FINDINGS_MAX {
            announcement.findings.pop();
        }
        let finding = Finding::typed(FindingCode::DepartureUnreported, "announcement", detail);
        announcement.findings.insert(0, finding);
        Some(self.superseded_event(open))
    }

    /// Returns the alarm to raise when another terminal's document ends a visit, because the container may still be at
    /// the original terminal.
    fn cross_terminal_closure_alarm(
        &self,
        preceding: &Event,
        report: Option<&RoutingReport>,
        by: &Principal,
    ) -> Option<Event> {
        let case = self.cases.get(preceding.closed_inspection()?)?;
        let (equipment, no, from) = (&case.equipment, case.no, &case.terminal);
        let to = report?.terminal.as_ref().filter(|to| *to != from)?;
        Some(alarm_raised(
            AlarmKey::Exit(equipment.clone()),
            detail!(
                "visit-superseded",
                principal = by,
                container = equipment,
                to,
                from,
                inspection = no
            ),
        ))
    }

    /// Extracts the routing information from a request, whether or not its declaration will be stored.
    fn routing_report(&self, body: &ExternalBody) -> Option<RoutingReport> {
        let (manifest, announcement) = match body {
            ExternalBody::Announce(announcement)
            | ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) => {
                (&announcement.manifest, Some(announcement))
            }
            ExternalBody::Amend { declaration, .. } => (declaration.as_ref()?, None),
            _ => return None,
        };
        let routing = Some(manifest.routing()).filter(|routing| !routing.is_empty())?;
        let open = announcement.and_then(|incoming| Some((self.open_inspection(&incoming.equipment)?, incoming)));
        let is_plan = DocumentKind::of(manifest) == DocumentKind::Plan;
        Some(RoutingReport {
            routing,
            is_plan,
            planned_mass_g: manifest.declared_mass_g().filter(|_| is_plan && !manifest.empty),
            terminal: announcement.map(|incoming| incoming.terminal.clone()),
            ready_at: announcement.and_then(|incoming| incoming.ready_at),
            may_be_late: true,
            moved_at: manifest
                .has_details()
                .then(|| manifest.routing.details.moved_at)
                .flatten(),
            is_rollover: open
                .is_some_and(|(open, incoming)| self.match_announcement_to_visit(open, incoming) == VisitMatch::Rolled),
        })
    }

    /// Logs any new information in `report`, and updates the announcement's response to match.
    fn apply_routing_report(
        &mut self,
        mut applied: Applied,
        report: &RoutingReport,
        by: &Actor,
        leaves: &mut Leaves,
    ) -> Outcome {
        let case = applied.answer.announced().and_then(|(no, _)| self.cases.get(no));
        let Some(event) = case.and_then(|case| self.moved_event(case, report)) else {
            return Outcome::Applied(applied);
        };
        let changes_visit = !matches!(
            &event,
            Event::Moved { routing: None, arrived: None, amendment, .. } if *amendment == Amendment::default()
        );
        self.advance_command_number();
        if let Outcome::Applied(moved) = self.apply_decision(by.clone(), Decision::event(event), leaves)
            && applied.entry.is_none()
        {
            (applied.number, applied.entry) = (moved.number, moved.entry);
        }
        if let Answer::Announced {
            inspection,
            known: true,
            stage,
            findings,
            unchanged,
        }
        | Answer::Amended {
            inspection,
            stage,
            findings,
            unchanged,
        } = &mut applied.answer
            && changes_visit
            && let Some(case) = self.cases.get(*inspection).map(Arc::clone)
        {
            unchanged.retain(|field| match field {
                AnnouncedField::Terminal => report.terminal.as_ref() != Some(&case.terminal),
                AnnouncedField::ReadyAt => report.ready_at != Some(case.ready_at),
                _ => true,
            });
            *stage = case.stage;
            applied.answer = Answer::Amended {
                inspection: *inspection,
                stage: *stage,
                findings: std::mem::take(findings),
                unchanged: std::mem::take(unchanged),
            };
        }
        Outcome::Applied(applied)
    }

    pub(super) fn evolve_movement(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        match event {
            Event::Moved {
                inspection, arrived, ..
            } => {
                self.apply_to_inspection(position, inspection, actor, event);
                match arrived {
                    Some(ArrivalMode::GateIn) => self.track_export_gate_in(inspection),
                    Some(ArrivalMode::Discharge) => self.record_call_discharge(inspection),
                    None => {}
                }
                self.recheck_agency_holds(inspection);
            }
            Event::MovePermitted { inspection, .. }
            | Event::PermitCancelled { inspection, .. }
            | Event::NqrReported { inspection, .. }
            | Event::AirMeasured { inspection, .. }
            | Event::MoveStarted { inspection, .. } => self.apply_to_inspection(position, inspection, actor, event),
            Event::Collected {
                inspection,
                ref equipment,
                ref collector,
            } => {
                if let Some(detail) = moves::collector_alarm_detail(equipment, collector) {
                    let key = AlarmKey::Collector(equipment.clone());
                    self.raise_or_renew_alarm(key, position.entry, position.at, detail);
                }
                if let Some(no) = inspection {
                    self.apply_to_inspection(position, no, actor, event);
                }
            }
            Event::VisitClosed {
                inspection,
                ref closure,
                cleared,
                ..
            } => self.evolve_closure(position, actor, inspection, closure, cleared),
            Event::ExitRetracted { ref equipment, .. } => self.evolve_retraction(position, actor, equipment),
            Event::SelectionCarriedOver {
                inspection,
                ref equipment,
                ..
            } => {
                self.finish_retraction(equipment, inspection);
                self.apply_to_inspection(position, inspection, actor, event);
            }
            events_outside!(Movement) => {}
        }
    }
}
