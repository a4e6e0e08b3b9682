//! Handles reports that arrive after their visit has ended. They never release a container, and raise an alarm if they
//! would have stopped it.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ExternalBody, Revision, TargetingCommand, VisitCommand};
use portcullis_domain::comparison::{VisitDocuments, is_plan, is_plausibly_empty};
use portcullis_domain::consignments::{consignment_bills, merge_as_one_load};
use portcullis_domain::declarations::{are_different_consignments, lacks_cargo_info};
use portcullis_domain::detail::Detail;
use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::finding::{Finding, FindingCode, is_exercise};
use portcullis_domain::gate::needs_review;
use portcullis_domain::id::{EntryNo, InspectionNo, RuleNo, SourceId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::manifest::{Announcement, Manifest};
use portcullis_domain::outcome::{Answer, Outcome};
use portcullis_domain::report::{RecordedReport, Report, ReportKind, accepted_report_contents};
use portcullis_domain::routing::{Routing, VesselCall};
use portcullis_domain::targeting::Evaluation;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::visit::{StopKey, StopTarget};

use super::declarations::apply_revision;
use super::exits::land_exit_difference;
use super::{RequestContext, is_duplicate, reported_event};
use crate::ledger::alarms::alarm_raised;
use crate::ledger::announcements::{document_reference, filter_unread_text_findings};
use crate::ledger::documents::is_revision_of;
use crate::ledger::visits::EndedVisit;
use crate::ledger::{Decision, Ledger};

/// If the port's time zone is not set, a report's local time can be up to 12 hours behind log time.
pub(super) const TIME_ZONE_MARGIN_MS: u64 = 12 * 3600 * 1000;

impl EndedVisit {
    /// Returns the report of the visit's departure, if any.
    pub(super) fn exit_report(&self) -> Option<&RecordedReport> {
        let mut exits = self.reports.iter().filter(|recorded| recorded.report.kind.is_exit());
        let closing_exit = exits.clone().rfind(|recorded| recorded.at == self.at);
        closing_exit.or_else(|| exits.find(|recorded| recorded.at > self.at))
    }

    /// Returns whether a move happened before the visit's departure, or `None` if the timestamps are inconclusive.
    pub(super) fn includes_move(&self, moved_at: Option<Timestamp>) -> Option<bool> {
        let moved_at = moved_at?;
        match self.exit_report().and_then(|exit| exit.report.moved_at()) {
            Some(left_at) => (moved_at != left_at).then_some(moved_at < left_at),
            None if moved_at > self.at => Some(false),
            None => (self.was_reported && self.at.millis_since(moved_at) > TIME_ZONE_MARGIN_MS).then_some(true),
        }
    }

    fn documents(&self) -> impl Iterator<Item = &PackedManifest> {
        self.declarations.iter().chain(accepted_report_contents(&self.reports))
    }
}

impl Ledger {
    /// Finds the ended visit that a document or arrival refers to. The time of the reported move decides if it is
    /// conclusive. Otherwise the report is matched by vessel call, bill or document reference, and a matching open
    /// visit takes precedence.
    pub(super) fn ended_visit_of(&self, equipment: &EquipmentId, report: &Report) -> Option<EndedVisit> {
        let new = &report.content;
        let matches_open_visit = || {
            let open = self.open_inspection(equipment);
            open.is_some_and(|case| refers_to_visit(new, &case.routing(), case.accepted_documents()))
        };
        // The return of an empty container falls between two laden visits and belongs to neither.
        let is_empty_return = report.kind == ReportKind::GateIn && is_plausibly_empty(new);
        let mut visits = self
            .ended_visits(equipment)
            .filter(|visit| !is_empty_return || visit.declarations.iter().all(|declaration| declaration.empty));
        visits.find(|visit| {
            visit.includes_move(report.moved_at()).unwrap_or_else(|| {
                // A container that left by land may come back for the same call.
                let has_sailed = visit
                    .exit_report()
                    .is_some_and(|exit| exit.report.kind == ReportKind::Loading);
                let may_return = !has_sailed
                    && (report.kind == ReportKind::GateIn
                        || (visit.exit_report().is_some() && new.routing.is_outbound()));
                !may_return && refers_to_visit(new, &visit.routing, visit.documents()) && !matches_open_visit()
            })
        })
    }

    /// Returns whether an announcement refers to an ended visit at the announcing terminal, wherever the container is
    /// now. A matching reference is not enough, because callers of `Announce` reuse references.
    pub(in crate::ledger) fn is_for_ended_visit(&self, announcement: &Announcement) -> bool {
        let ended = || self.ended_visit_of(&announcement.equipment, &Report::from_announcement(announcement));
        !is_exercise(&announcement.findings)
            && !announcement.manifest.routing().is_empty()
            && ended().is_some_and(|visit| visit.may_be_at(&announcement.terminal))
    }

    /// Stores a report with an ended visit, and raises the `late` alarm if it would have stopped the container.
    pub(super) fn store_late_report(
        &mut self,
        request: &mut RequestContext<'_>,
        visit: &EndedVisit,
        report: Report,
        revision: Revision,
        document_findings: &[Finding],
    ) -> Outcome {
        let (inspection, equipment, new) = (visit.inspection, &visit.equipment, &report.content);
        let answer = match report.kind.is_exit() {
            true => Answer::Exit {
                inspection: Some(inspection),
                // The container was cleared to leave.
                free: true,
            },
            false => Answer::Announced {
                inspection,
                known: true,
                stage: Stage::Departed,
                findings: Vec::new(),
                unchanged: Vec::new(),
            },
        };
        let digest = |manifest: &PackedManifest| manifest.document.as_ref().map(|document| document.digest);
        let is_known_document = visit.documents().any(|known| digest(known) == digest(new));
        let unread = filter_unread_text_findings(document_findings)
            .next()
            .filter(|_| !is_known_document);
        let is_first_exit = report.kind.is_exit() && visit.exit_report().is_none();
        if unread.is_none() && !is_first_exit && visit.documents().any(|known| is_duplicate(new, known)) {
            return self.apply_decision(request.by.clone(), Decision::no_change(answer), request.leaves);
        }
        let cause = self.late_stop_reason(visit, &report, revision, request.source);
        let seal = self.damaged_seal_finding(new, document_findings);
        let cause = cause
            .or(seal.map(|finding| detail!("late-contradiction", finding = finding.to_detail())))
            .or(unread.map(|_| detail!("late-unread-text")));
        let event = reported_event(Some(inspection), equipment, report);
        let outcome = self.apply_decision(
            request.by.clone(),
            Decision::with_response(event, answer),
            request.leaves,
        );
        let alarm = AlarmKey::Late(equipment.clone());
        let detail = cause.map(|reason| detail!("late-after-exit", cause = reason, container = equipment, inspection));
        if let Some(detail) = detail.filter(|detail| self.lacks_cause(&alarm, detail)) {
            self.log_after(request, alarm_raised(alarm, detail));
        }
        outcome
    }

    /// Returns the reason why a late report would have stopped its container, if any. The cluster's leader screens the
    /// report against the watch lists separately.
    fn late_stop_reason(
        &self,
        visit: &EndedVisit,
        report: &Report,
        revision: Revision,
        source: &SourceId,
    ) -> Option<Detail> {
        let (new, declarations) = (&report.content, &visit.declarations);
        let context = VisitDocuments {
            declarations,
            reports: &visit.reports,
            is_selection_final: true,
            selection_depends_on_goods: true,
            baseline: visit.baseline.as_ref(),
            compares_headings: self.compares_headings(),
            counts_consignments_once: self.counts_consignments_once(),
            reading: self.legacy_text_reading().unwrap_or_default(),
            ..VisitDocuments::default()
        };
        let same_kind = || {
            (0..)
                .zip(declarations)
                .filter(|(_, old)| DocumentKind::of(old) == DocumentKind::of(new))
        };
        let is_same_consignment = |old: &PackedManifest| {
            consignment_bills(old) == consignment_bills(new)
                && !are_different_consignments(old, new)
                && (old.same_cargo(new) || !new.routing.bills.is_empty())
        };
        let earlier_version = same_kind()
            .find(|(_, old)| is_same_document(old, new))
            .or_else(|| same_kind().find(|(_, old)| is_same_consignment(old)));
        let mut differences = match earlier_version {
            _ if is_plan(new) || lacks_cargo_info(new) => context.compare_report(new, None, source.as_str()),
            Some((at, old)) => context.compare_revision(Some(&apply_revision(old, new.clone(), revision)), Some(at)),
            None => context.compare_revision(Some(new), None),
        };
        differences.extend(land_exit_difference(&visit.routing, report).filter(|_| visit.exit_report().is_none()));
        if let Some(finding) = self
            .findings_for_differences(differences, true)
            .into_iter()
            .find(needs_review)
        {
            return Some(detail!("late-contradiction", finding = finding.to_detail()));
        }
        // Rebuild a temporary inspection, to see which holds and targeting rules match only once the report is added.
        let position = LogPosition {
            entry: EntryNo(0),
            number: self.command_no,
            at: self.now,
        };
        let announcement = bare_announcement(visit, report, merge_as_one_load(declarations));
        let mut case =
            Inspection::from_announcement(position, visit.inspection, source.clone(), announcement, Vec::new());
        (case.declarations, case.reports) = (declarations.clone(), visit.reports.clone());
        let (bills_before, rules_before) = (case.possible_bills(), self.matching_rules(&case));
        case.reports.push(RecordedReport {
            report: report.clone().into(),
            source: source.clone(),
            at: self.now,
        });
        case.manifest = merge_as_one_load(&[declarations.as_slice(), std::slice::from_ref(new)].concat());
        case.manifest.gross_mass_g = merge_as_one_load(declarations).declared_mass_g();
        if let Some(key) = case
            .possible_bills()
            .difference(&bills_before)
            .find_map(|bill| self.holds_on_bill(bill).next())
        {
            return Some(detail!("late-held-document", hold = key));
        }
        let rule = self
            .matching_rules(&case)
            .into_iter()
            .find(|rule| !rules_before.contains(rule))?;
        Some(detail!("late-rule-match", rule))
    }

    pub(super) fn matching_rules(&self, case: &Inspection) -> Vec<RuleNo> {
        let active = self.selecting_rules().filter(|(_, rule)| rule.is_active(self.now));
        let matching =
            active.filter(|(_, rule)| self.evaluate_condition(&rule.spec.condition, case) == Evaluation::Match);
        matching.map(|(no, _)| no).collect()
    }

    /// Opens a new visit for a hold placed within a day of a reported exit, so that the terminal is notified. The exit
    /// report may have been a mistake.
    pub(super) fn reopen_for_hold(&self, body: &ExternalBody) -> Option<Event> {
        let (ExternalBody::Targeting(TargetingCommand::PlaceHold { equipment, .. })
        | ExternalBody::Visit(VisitCommand::PlaceStop {
            key: StopKey {
                target: StopTarget::Container(equipment),
                ..
            },
            ..
        })) = body
        else {
            return None;
        };
        let no = self
            .recent_departure(equipment)
            .filter(|_| self.open_inspection(equipment).is_none())?;
        let visit = self.ended_visits(equipment).find(|visit| visit.inspection == no)?;
        let routing = Routing {
            arrived: None,
            full: false,
            ..visit.routing.clone()
        };
        let manifest = Manifest {
            routing,
            ..Manifest::default()
        };
        let detail = detail!("hold-after-exit", inspection = no);
        Some(Event::Announced {
            inspection: InspectionNo(self.command_no.0),
            announcement: bare_announcement(&visit, &visit.exit_report()?.report, manifest.into()),
            findings: vec![Finding::typed(FindingCode::PlanDiffers, "visit", detail)],
        })
    }
}

fn bare_announcement(visit: &EndedVisit, report: &Report, manifest: PackedManifest) -> Announcement {
    Announcement {
        equipment: visit.equipment.clone(),
        terminal: report.terminal.clone(),
        ready_at: None,
        due_at: None,
        priority: 0,
        manifest,
        findings: Vec::new(),
    }
}

fn is_same_document(old: &PackedManifest, new: &PackedManifest) -> bool {
    document_reference(new).is_some_and(|wanted| document_reference(old) == Some(wanted) || is_revision_of(old, new))
}

/// Returns whether a document refers to a visit. A shared voyage is enough. A shared bill or document reference also
/// counts, unless the document and the visit have different vessel calls.
fn refers_to_visit<'a>(
    new: &PackedManifest,
    routing: &Routing,
    documents: impl Iterator<Item = &'a PackedManifest>,
) -> bool {
    let (new_routing, documents) = (&new.routing, Vec::from_iter(documents));
    let routings = || documents.iter().map(|one| &one.routing).chain([routing]);
    let is_same_voyage = |one: &Option<VesselCall>, other: &Option<VesselCall>| {
        let both = one.as_ref().zip(other.as_ref());
        both.is_some_and(|(one, other)| {
            !one.voyage.is_empty() && !other.voyage.is_empty() && one.is_compatible_with(other)
        })
    };
    let is_next_leg =
        new_routing.call().is_some() && routing.call().is_some() && routing.same_call(new_routing) != Some(true);
    routings().any(|known| {
        is_same_voyage(&known.inbound, &new_routing.inbound) || is_same_voyage(&known.outbound, &new_routing.outbound)
    }) || (!is_next_leg
        && (routings().any(|known| known.shares_bill(new_routing))
            || documents.iter().any(|old| is_same_document(old, new))))
}
