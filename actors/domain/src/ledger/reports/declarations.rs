//! Decides which plans, manifests, declarations and arrivals are stored as a visit's declarations. The rest are stored
//! as reports.

use std::collections::BTreeSet;

use super::{Request, repeats, reported};
use crate::base::finding::{Finding, FindingCode, is_exercise};
use crate::base::id::SourceId;
use crate::base::refusal::{Refusal, RefusalReason};
use crate::freight::amendment::Amendment;
use crate::freight::consignments::{joined, own_bills, without};
use crate::freight::declarations::{corrects_plan, says_nothing};
use crate::freight::document::DocumentKind;
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{Announcement, FINDINGS_MAX};
use crate::freight::routing::{ArrivalMode, Bill, BillNo, Direction};
use crate::ledger::announcements::{Change, announced_by_another, reference, unchanged};
use crate::ledger::documents::{
    Placing, earlier_version, is_copy, is_message, is_of_another_voyage, is_revision_of, marked_if_amended,
    omits_dangerous_goods, rolled,
};
use crate::ledger::validation::{invalid, refuse};
use crate::ledger::visits::Journey;
use crate::ledger::{Decision, Ledger};
use crate::log::command::{DocumentCommand, ExternalBody, Revision};
use crate::log::event::Event;
use crate::log::outcome::{Answer, Outcome};
use crate::screening::comparison::{Found, is_plan};
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::Difference;
use crate::screening::report::{Report, ReportKind};

impl Ledger {
    /// Applies an announcement to its visit. Any document that does not end up among the declarations is stored as a
    /// report.
    pub(super) fn apply_declaration(&mut self, request: &mut Request<'_>, body: ExternalBody) -> Outcome {
        let (announcement, revision) = match &body {
            ExternalBody::Announce(announcement) => (announcement, None),
            ExternalBody::Document(DocumentCommand::Declare { announcement, revision }) => {
                (announcement, Some(*revision))
            }
            _ => return self.apply_plainly(request, body),
        };
        if announcement.manifest.check().is_err() || announcement.findings.len() > FINDINGS_MAX {
            return self.apply_plainly(request, body);
        }
        let equipment = announcement.equipment.clone();
        let mut report = Report::of(announcement);
        let ended = self.ended_visit_of(&equipment, &report);
        if let Some(visit) = ended.filter(|_| revision.is_some() || self.is_filed_late(announcement)) {
            let revision = revision.unwrap_or(Revision::Original);
            report.content = report.content.sealed();
            return self.file_late(request, &visit, report, revision, &announcement.findings);
        }
        let before = self.open_inspection(&equipment).cloned();
        let outcome = match before
            .as_ref()
            .filter(|open| self.leaves_visit_alone(open, announcement))
        {
            Some(open) if is_stale_arrival(open, announcement) => {
                report.content = report.content.sealed();
                let found = self.known(open).report(&report.content, None, request.source.as_str());
                let findings = [
                    self.findings_for(found, false),
                    self.unread_in(open, Some(&report.content), &announcement.findings),
                ];
                self.log_report(request, open, report, findings.concat());
                return self.carry_out(request.by.clone(), Decision::nothing_new(Answer::Done), request.leaves);
            }
            Some(_) => self.carry_out(request.by.clone(), Decision::nothing_new(Answer::Done), request.leaves),
            None => self.apply_plainly(request, body),
        };
        let Outcome::Applied(applied) = &outcome else {
            return outcome;
        };
        let events = match (applied.answer.announced(), before) {
            (None, _) => {
                report.content = report.content.sealed();
                vec![reported(None, &equipment, report)]
            }
            (Some((no, true)), Some(before)) => {
                report.content = report.content.sealed();
                let after = self.cases.get(no);
                after
                    .map(|after| self.left_out(&before, after, report))
                    .unwrap_or_default()
            }
            _ => Vec::new(),
        };
        events.into_iter().for_each(|event| self.log_after(request, event));
        outcome
    }

    /// Returns whether an arrival must not change an open visit's terminal or declarations. This applies if it predates
    /// the last transfer, or if it is an empty return that either predates this visit or is reported before the visit's
    /// exit.
    pub(in crate::ledger) fn leaves_visit_alone(&self, open: &Inspection, announcement: &Announcement) -> bool {
        let (report, terminal) = (Report::of(announcement), &announcement.terminal);
        let is_ahead = || {
            *terminal != open.terminal
                && self.is_released(open)
                && !self.is_destination(open, terminal)
                && self.journey(open, announcement) != Journey::Later
        };
        let is_return = || {
            report.kind == ReportKind::GateIn
                && self.needs_no_visit(announcement)
                && (self.precedes(open, &report) || is_ahead())
        };
        self.reconciles()
            && !is_exercise(&announcement.findings)
            && (is_stale_arrival(open, announcement) || is_return())
    }

    /// Returns the events that store a report for a document that did not become a declaration, or for the declaration
    /// that it displaced.
    fn left_out(&self, before: &Inspection, after: &Inspection, report: Report) -> Vec<Event> {
        let new = &report.content;
        let is_revised = |old: &PackedManifest| is_revision_of(old, new) || reference(old) == reference(new);
        let mut displaced = before.each_declaration().iter().zip(after.each_declaration());
        let displaced =
            displaced.find(|(old, now)| old != now && !is_revised(old) && has_facts(old) && !repeats(old, now));
        let mut events = displaced.map_or_else(Vec::new, |(old, _)| {
            let (kind, content) = (ReportKind::Displaced, old.clone());
            self.keep(
                after,
                Report {
                    kind,
                    content,
                    ..report.clone()
                },
                &[],
            )
        });
        let is_stored = before.each_declaration() != after.each_declaration();
        let is_new = !is_stored && has_facts(new) && !after.documents().any(|known| repeats(new, known));
        // For a declaration without routing details, rules see only the visit's route, so a differing route needs a
        // report.
        let port = &new.routing.discharge_port;
        let is_hidden = is_stored && !new.has_details() && !port.is_empty() && after.routing().discharge_port != *port;
        if is_new || is_hidden || (before.open_refusal().is_some() && new.is_documented()) {
            let news = after.findings.get(before.findings.len()..).unwrap_or_default();
            events.extend(self.keep(after, report, news));
        }
        events
    }

    /// Decides how an additional document changes an open visit.
    pub(in crate::ledger) fn file(
        &self,
        open: &Inspection,
        source: &SourceId,
        announcement: Announcement,
        revision: Revision,
    ) -> Result<Decision, Refusal> {
        let (known, mut new) = (open.each_declaration(), announcement.manifest.clone().sealed());
        let version = earlier_version(open, &new).filter(|_| !is_plan(&new));
        let revised = version.filter(|_| revision != Revision::Original);
        if let Some(at) = revised {
            new = revised_by(&known[at], new, revision);
            new.check().map_err(|error| invalid("announcement.manifest", &error))?;
        }
        let rolled = rolled(open, &new);
        let placing = match rolled.or(revised) {
            at @ Some(_) => Some(Placing::At(at)),
            None => self.placing(open, &new),
        };
        let is_plain = placing.is_none();
        let at = match placing {
            Some(Placing::At(Some(at))) if is_copy(&known[at], &new) || says_less(&new, &known[at]) => None,
            Some(Placing::At(at)) => Some(at),
            None if DocumentKind::of(&new) == DocumentKind::Declaration && self.is_further(open, &new) => {
                Some(says_nothing(&open.manifest).then_some(0))
            }
            Some(Placing::Ignored) | None => None,
        };
        let misfit = self.misfit(open, &announcement).filter(|_| rolled.is_none());
        let mut findings = Vec::from_iter(announced_by_another(open, source).filter(|_| is_plain || at.is_none()));
        findings.extend(self.findings_for(Vec::from_iter(misfit), false));
        if let Some(at) = at {
            let change = Change {
                unchanged: unchanged(open, &announcement, false),
                amendment: Amendment::default(),
                declaration: Some(new),
                replaces: at.and_then(|at| u32::try_from(at).ok()),
                of_document: announcement.findings,
            };
            return self.change(open, change, findings);
        }
        let is_known = says_nothing(&new) || known.iter().chain([&open.manifest]).any(|one| one.same_cargo(&new));
        if is_plain && !is_known {
            let detail = format!("{source} declares other contents than {} did", open.source);
            findings.push(Finding::new(
                FindingCode::ManifestDiffers,
                "announcement.manifest",
                detail,
            ));
        }
        let found = self
            .known(open)
            .report(&new, version.map(|at| &known[at]), source.as_str());
        findings.extend(self.findings_for(found, false));
        findings.extend(self.unread_in(open, Some(&new), &announcement.findings));
        let event = self.learn(open, findings.clone());
        let answer = Answer::Announced {
            inspection: open.no,
            known: true,
            stage: match event {
                Some(Event::Disputed { .. }) => Stage::UnderReview,
                _ => open.stage,
            },
            findings,
            unchanged: unchanged(open, &announcement, is_plain && !is_known),
        };
        Ok(Decision { event, answer })
    }

    /// Detects signs that a container left unreported and returned, in a document that could not open a new visit.
    fn misfit(&self, open: &Inspection, announcement: &Announcement) -> Option<Found> {
        let (new, terminal) = (&announcement.manifest, &announcement.terminal);
        if is_of_another_voyage(open, new) {
            let number = reference(new).unwrap_or_default();
            let detail = format!(
                "manifest {number} is of another voyage, and no loading or gate-out has ended the earlier visit"
            );
            return Some(Found::declared(Difference::Visit, detail));
        }
        let mode = new.routing.arrived.filter(|_| !self.is_destination(open, terminal))?;
        let is_late = open
            .visit
            .transferred
            .as_ref()
            .is_some_and(|(_, origin)| origin == terminal);
        let turned =
            (open.routing().direction, new.routing.direction) == (Some(Direction::Import), Some(Direction::Export));
        let detail = if *terminal != open.terminal && open.was_seen() && !is_late {
            format!("it arrived at {terminal} without a permit")
        } else if turned && mode == ArrivalMode::GateIn && !new.empty && !open.left_unreleased() {
            "it is announced as an import, and came in by land as an export".to_owned()
        } else {
            return None;
        };
        Some(Found::observed(Difference::Visit, detail))
    }

    /// Retracts some of the consignments that a message declared for a container.
    pub(in crate::ledger) fn cancel_bills(
        &self,
        equipment: EquipmentId,
        wanted: &str,
        bills: &[BillNo],
    ) -> Result<Decision, Refusal> {
        let case = self.announced(&equipment)?;
        let found = (0..)
            .zip(case.each_declaration())
            .find(|(_, one)| is_message(one, wanted));
        let named = BTreeSet::from_iter(bills);
        let is_named = |bill: &Bill| bills.iter().any(|one| one.may_be(&bill.number));
        // A master bill covers its house bills.
        let found = found.filter(|(_, old)| {
            let mut masters = old.routing.bills.iter().filter(|bill| !bill.house).peekable();
            masters.peek().is_none() || !masters.all(is_named)
        });
        let Some((at, old, rest)) = found.and_then(|(at, old)| Some((at, old, without(old, &named)?))) else {
            return self.cancel(equipment, wanted);
        };
        if rest.goods == old.goods {
            let why =
                format!("no goods of {equipment} are known under these bills; send a replacement of the whole message");
            return refuse(RefusalReason::InvalidArgument, "bills", why);
        }
        let change = Change {
            amendment: Amendment::default(),
            declaration: Some(rest.into()),
            replaces: Some(at),
            of_document: Vec::new(),
            unchanged: Vec::new(),
        };
        self.change(case, change, Vec::new()).map(marked_if_amended)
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
pub(super) fn revised_by(old: &PackedManifest, new: PackedManifest, revision: Revision) -> PackedManifest {
    let rest = match revision {
        Revision::Original | Revision::Replacement => None,
        Revision::Addition => Some(old.clone()),
        Revision::Change => without(old, &own_bills(&new)).map(PackedManifest::from),
    };
    match rest {
        Some(rest) => joined(&rest, &new),
        None => new,
    }
}

/// Returns whether `new` is a plan that would only lose information by replacing `earlier`.
fn says_less(new: &PackedManifest, earlier: &PackedManifest) -> bool {
    let omits = omits_dangerous_goods(new, earlier) && !is_revision_of(earlier, new);
    let confirms = new.routing.arrived.is_some() && !corrects_plan(new, earlier);
    is_plan(new) && new.empty == earlier.empty && (omits || confirms)
}

fn has_facts(document: &PackedManifest) -> bool {
    !(says_nothing(document) && document.parties.is_empty() && document.seals.is_empty() && document.routing.is_empty())
}
