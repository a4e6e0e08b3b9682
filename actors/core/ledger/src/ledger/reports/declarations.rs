//! Decides which plans, manifests, declarations and arrivals are stored as a visit's declarations. The rest are stored
//! as reports.
//!
//! The declarations together form the container's manifest. Reports are only kept alongside them and compared with
//! them. A *plan* is a stowage plan, a discharge or loading list, an arrival report, or a list row without goods.

use std::collections::BTreeSet;

use portcullis_domain::command::{DocumentCommand, ExternalBody, Revision};
use portcullis_domain::comparison::{Discrepancy, is_plan};
use portcullis_domain::consignments::{consignment_bills, merge_consignments, without_consignments};
use portcullis_domain::declarations::{corrects_plan, lacks_cargo_info};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::finding::{Finding, FindingCode, is_exercise};
use portcullis_domain::id::SourceId;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::manifest::{Announcement, FINDINGS_MAX};
use portcullis_domain::outcome::{Answer, Outcome, Refusal, RefusalReason};
use portcullis_domain::policy::Difference;
use portcullis_domain::report::{Report, ReportKind};
use portcullis_domain::routing::{ArrivalMode, Bill, BillNo, Direction};

use super::{RequestContext, is_duplicate, reported_event};
use crate::ledger::announcements::{
    AnnouncementChange, document_reference, ignored_field_changes, other_source_finding, references_match,
};
use crate::ledger::documents::{
    ManifestSlot, earlier_version_index, is_copy, is_for_another_voyage, is_from_message, is_revision_of,
    omits_dangerous_goods, rolled_manifest_index, with_amended_response,
};
use crate::ledger::validation::{invalid_field, refuse};
use crate::ledger::visits::VisitMatch;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    /// Applies an announcement to its visit. Any document that does not end up among the declarations is stored as a
    /// report.
    pub(super) fn apply_declaration(&mut self, request: &mut RequestContext<'_>, body: ExternalBody) -> Outcome {
        let (announcement, revision) = match &body {
            ExternalBody::Announce(announcement) => (announcement, None),
            ExternalBody::Document(DocumentCommand::Declare { announcement, revision }) => {
                (announcement, Some(*revision))
            }
            _ => return self.apply_without_reconciling(request, body),
        };
        if announcement.manifest.check().is_err() || announcement.findings.len() > FINDINGS_MAX {
            return self.apply_without_reconciling(request, body);
        }
        let equipment = announcement.equipment.clone();
        let mut report = Report::from_announcement(announcement);
        let ended_visit = self.ended_visit_of(&equipment, &report);
        if let Some(visit) = ended_visit.filter(|_| revision.is_some() || self.is_for_ended_visit(announcement)) {
            let revision = revision.unwrap_or(Revision::Original);
            report.content = report.content.sealed();
            return self.store_late_report(request, &visit, report, revision, &announcement.findings);
        }
        let case_before = self.open_inspection(&equipment).cloned();
        let outcome = match case_before
            .as_ref()
            .filter(|open| self.is_unrelated_arrival(open, announcement))
        {
            Some(open) if is_stale_arrival(open, announcement) => {
                report.content = report.content.sealed();
                let differences =
                    self.comparison_context(open)
                        .compare_report(&report.content, None, request.source.as_str());
                let findings = [
                    self.findings_for_differences(differences, false),
                    self.blocking_document_findings(open, Some(&report.content), &announcement.findings),
                ];
                self.log_report(request, open, report, findings.concat());
                return self.apply_decision(request.by.clone(), Decision::no_change(Answer::Done), request.leaves);
            }
            Some(_) => self.apply_decision(request.by.clone(), Decision::no_change(Answer::Done), request.leaves),
            None => self.apply_without_reconciling(request, body),
        };
        let Outcome::Applied(applied) = &outcome else {
            return outcome;
        };
        let events = match (applied.answer.announced(), case_before) {
            (None, _) => {
                report.content = report.content.sealed();
                vec![reported_event(None, &equipment, report)]
            }
            (Some((no, true)), Some(case_before)) => {
                report.content = report.content.sealed();
                let case_after = self.cases.get(no);
                case_after
                    .map(|case_after| self.unstored_document_events(&case_before, case_after, report))
                    .unwrap_or_default()
            }
            _ => Vec::new(),
        };
        events.into_iter().for_each(|event| self.log_after(request, event));
        outcome
    }

    /// Returns whether an arrival must not change an open visit's terminal or declarations. This applies if the arrival
    /// predates the container's last transfer between terminals. It also applies to the return of the empty container,
    /// if that return predates this visit or its report overtook the report of the visit's exit.
    pub(in crate::ledger) fn is_unrelated_arrival(&self, open: &Inspection, announcement: &Announcement) -> bool {
        let (report, terminal) = (Report::from_announcement(announcement), &announcement.terminal);
        let is_before_exit_report = || {
            *terminal != open.terminal
                && self.is_released(open)
                && !self.is_permitted_destination(open, terminal)
                && self.match_announcement_to_visit(open, announcement) != VisitMatch::Later
        };
        let is_empty_return = || {
            report.kind == ReportKind::GateIn
                && self.needs_no_visit(announcement)
                && (self.predates_visit(open, &report) || is_before_exit_report())
        };
        !is_exercise(&announcement.findings) && (is_stale_arrival(open, announcement) || is_empty_return())
    }

    /// Returns the events that store a report for a document that did not become a declaration, or for the declaration
    /// that it displaced.
    fn unstored_document_events(&self, before: &Inspection, after: &Inspection, report: Report) -> Vec<Event> {
        let new = &report.content;
        let is_revised =
            |old: &PackedManifest| is_revision_of(old, new) || document_reference(old) == document_reference(new);
        let mut displaced = before
            .individual_declarations()
            .iter()
            .zip(after.individual_declarations());
        let displaced = displaced.find(|(old, current)| {
            old != current && !is_revised(old) && has_content(old) && !is_duplicate(old, current)
        });
        let mut events = displaced.map_or_else(Vec::new, |(old, _)| {
            let (kind, content) = (ReportKind::Displaced, old.clone());
            self.store_report_events(
                after,
                Report {
                    kind,
                    content,
                    ..report.clone()
                },
                &[],
            )
        });
        let is_stored = before.individual_declarations() != after.individual_declarations();
        let is_new = !is_stored && has_content(new) && !after.documents().any(|known| is_duplicate(new, known));
        // If a declaration has no routing details, targeting rules see only the visit's route. If the declaration has a
        // different route, store it as a report too, so that the rules see that route.
        let port = &new.routing.discharge_port;
        let is_route_hidden_from_rules =
            is_stored && !new.has_details() && !port.is_empty() && after.routing().discharge_port != *port;
        let may_correct_refusal = (before.unresolved_refusal().is_some() && new.has_document())
            || after.open_waits().any(|wait| wait.input.is_supplied_by(new));
        if is_new || is_route_hidden_from_rules || may_correct_refusal {
            let new_findings = after.findings.get(before.findings.len()..).unwrap_or_default();
            events.extend(self.store_report_events(after, report, new_findings));
        }
        events
    }

    /// Decides how an additional document changes an open visit.
    pub(in crate::ledger) fn decide_additional_document(
        &self,
        open: &Inspection,
        source: &SourceId,
        announcement: Announcement,
        revision: Revision,
    ) -> Result<Decision, Refusal> {
        let (stored, mut new) = (open.individual_declarations(), announcement.manifest.clone().sealed());
        let earlier_index = earlier_version_index(open, &new).filter(|_| !is_plan(&new));
        let revised_index = earlier_index.filter(|_| revision != Revision::Original);
        if let Some(index) = revised_index {
            new = apply_revision(&stored[index], new, revision);
            new.check()
                .map_err(|error| invalid_field("announcement.manifest", &error))?;
        }
        let rebooked_index = rolled_manifest_index(open, &new);
        let slot = match rebooked_index.or(revised_index) {
            index @ Some(_) => Some(ManifestSlot::At(index)),
            None => self.manifest_slot(open, &new),
        };
        let is_reannouncement = slot.is_none();
        // `Some(Some(i))` replaces declaration `i`, `Some(None)` appends a declaration, and `None` stores none.
        let index = match slot {
            Some(ManifestSlot::At(Some(index)))
                if is_copy(&stored[index], &new) || is_less_detailed(&new, &stored[index]) =>
            {
                None
            }
            Some(ManifestSlot::At(index)) => Some(index),
            None if DocumentKind::of(&new) == DocumentKind::Declaration
                && self.is_additional_declaration(open, &new, references_match) =>
            {
                Some(lacks_cargo_info(&open.manifest).then_some(0))
            }
            Some(ManifestSlot::Ignored) | None => None,
        };
        let mismatch = self
            .visit_mismatch(open, &announcement)
            .filter(|_| rebooked_index.is_none());
        let mut findings =
            Vec::from_iter(other_source_finding(open, source).filter(|_| is_reannouncement || index.is_none()));
        findings.extend(self.findings_for_differences(Vec::from_iter(mismatch), false));
        if let Some(index) = index {
            let change = AnnouncementChange {
                unchanged: ignored_field_changes(open, &announcement, false),
                amendment: Amendment::default(),
                declaration: Some(new),
                replaces: index.and_then(|index| u32::try_from(index).ok()),
                document_findings: announcement.findings,
            };
            return self.change_announcement(open, change, findings);
        }
        let is_known = lacks_cargo_info(&new)
            || stored
                .iter()
                .chain([&open.manifest])
                .any(|document| document.same_cargo(&new));
        if is_reannouncement && !is_known {
            let detail = detail!("v1-manifest-differs", source, first_source = open.source);
            findings.push(Finding::typed(
                FindingCode::ManifestDiffers,
                "announcement.manifest",
                detail,
            ));
        }
        let differences = self.comparison_context(open).compare_report(
            &new,
            earlier_index.map(|index| &stored[index]),
            source.as_str(),
        );
        findings.extend(self.findings_for_differences(differences, false));
        findings.extend(self.blocking_document_findings(open, Some(&new), &announcement.findings));
        let event = self.new_findings_event(open, findings.clone());
        let response = Answer::Announced {
            inspection: open.no,
            known: true,
            stage: match event {
                Some(Event::Disputed { .. }) => Stage::UnderReview,
                _ => open.stage,
            },
            findings,
            unchanged: ignored_field_changes(open, &announcement, is_reannouncement && !is_known),
        };
        Ok(Decision { event, response })
    }

    /// Detects signs that a container left unreported and returned, in a document that could not open a new visit.
    fn visit_mismatch(&self, open: &Inspection, announcement: &Announcement) -> Option<Discrepancy> {
        let (new, terminal) = (&announcement.manifest, &announcement.terminal);
        if is_for_another_voyage(open, new) {
            let number = document_reference(new).unwrap_or_default();
            let detail = detail!("v4-other-voyage", number);
            return Some(Discrepancy::declared(Difference::Visit, detail));
        }
        let mode = new
            .routing
            .arrived
            .filter(|_| !self.is_permitted_destination(open, terminal))?;
        let is_from_previous_terminal = open
            .visit
            .transferred
            .as_ref()
            .is_some_and(|(_, origin)| origin == terminal);
        let import_became_export =
            (open.routing().direction, new.routing.direction) == (Some(Direction::Import), Some(Direction::Export));
        let detail = if *terminal != open.terminal && open.was_physically_present() && !is_from_previous_terminal {
            detail!("arrived-without-permit", terminal)
        } else if import_became_export && mode == ArrivalMode::GateIn && !new.empty && !open.left_unreleased() {
            detail!("import-arrived-as-export")
        } else {
            return None;
        };
        Some(Discrepancy::observed(Difference::Visit, detail))
    }

    /// Retracts some of the consignments that a message declared for a container.
    pub(in crate::ledger) fn cancel_bills(
        &self,
        equipment: EquipmentId,
        message_reference: &str,
        bills: &[BillNo],
    ) -> Result<Decision, Refusal> {
        let case = self.announced_inspection(&equipment)?;
        let found = (0..)
            .zip(case.individual_declarations())
            .find(|(_, item)| is_from_message(item, message_reference));
        let cancelled = BTreeSet::from_iter(bills);
        let is_cancelled = |bill: &Bill| bills.iter().any(|item| item.is_compatible_with(&bill.number));
        // If all of this container's master bills are cancelled, cancel everything that the message declared for it,
        // including the house bills.
        let found = found.filter(|(_, old)| {
            let mut masters = old.routing.bills.iter().filter(|bill| !bill.house).peekable();
            masters.peek().is_none() || !masters.all(is_cancelled)
        });
        let Some((index, old, rest)) =
            found.and_then(|(index, old)| Some((index, old, without_consignments(old, &cancelled)?)))
        else {
            return self.cancel(equipment, message_reference);
        };
        if rest.goods == old.goods {
            let detail = detail!("change-bills-unknown", container = equipment);
            return refuse(RefusalReason::InvalidArgument, "bills", detail);
        }
        let change = AnnouncementChange {
            amendment: Amendment::default(),
            declaration: Some(rest.into()),
            replaces: Some(index),
            document_findings: Vec::new(),
            unchanged: Vec::new(),
        };
        self.change_announcement(case, change, Vec::new())
            .map(with_amended_response)
    }
}

/// Returns whether the announcement reports an arrival at a terminal that the container has since left.
pub(super) fn is_stale_arrival(open: &Inspection, announcement: &Announcement) -> bool {
    let new = &announcement.manifest;
    let is_origin = open
        .visit
        .transferred
        .as_ref()
        .is_some_and(|(_, origin)| *origin == announcement.terminal);
    is_origin
        && is_plan(new)
        && match new.routing.arrived {
            None => false,
            Some(_) if new.routing.details.moved_at.is_some() => open.has_moved_since(new),
            Some(ArrivalMode::Discharge) => open.routing().same_call(&new.routing) == Some(true),
            Some(ArrivalMode::GateIn) => {
                !open.visit.is_in_transit() && open.accepted_documents().any(|known| is_revision_of(known, new))
            }
        }
}

/// Applies a revision to the earlier message with the same reference, and returns the result.
pub(super) fn apply_revision(old: &PackedManifest, new: PackedManifest, revision: Revision) -> PackedManifest {
    let rest = match revision {
        Revision::Original | Revision::Replacement => None,
        Revision::Addition => Some(old.clone()),
        Revision::Change => without_consignments(old, &consignment_bills(&new)).map(PackedManifest::from),
    };
    match rest {
        Some(rest) => merge_consignments(&rest, &new),
        None => new,
    }
}

/// Returns whether `new` is a plan that would only lose information by replacing `earlier`.
fn is_less_detailed(new: &PackedManifest, earlier: &PackedManifest) -> bool {
    let loses_dangerous_goods = omits_dangerous_goods(new, earlier) && !is_revision_of(earlier, new);
    let only_confirms_arrival = new.routing.arrived.is_some() && !corrects_plan(new, earlier);
    is_plan(new) && new.empty == earlier.empty && (loses_dangerous_goods || only_confirms_arrival)
}

fn has_content(document: &PackedManifest) -> bool {
    !(lacks_cargo_info(document)
        && document.parties.is_empty()
        && document.seals.is_empty()
        && document.routing.is_empty())
}
