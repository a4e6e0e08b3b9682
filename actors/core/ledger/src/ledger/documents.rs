//! Applies document commands: merges a container's plans, manifests and declarations, and handles cancellations.
//!
//! Every change is handled as an amendment or a withdrawal. A sender therefore cannot use a document to remove a
//! container's hold, repeat its random sampling, or cancel a check that it was selected for.
//!
//! A *plan* is a stowage plan, a discharge or loading list, an arrival report, or a list row without goods.

use portcullis_domain::command::{DocumentCommand, Revision};
use portcullis_domain::declarations::lacks_cargo_info;
use portcullis_domain::document::{DocumentKind, MessageReference};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gate::needs_review;
use portcullis_domain::id::{Principal, RequestId, SourceId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::Announcement;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::outcome::{Answer, Outcome, Refusal};
use portcullis_domain::routing::{ArrivalMode, Routing};

use super::announcements::{AnnouncementChange, check_exercise, document_reference, is_changeable, references_match};
use super::idempotency::Fingerprint;
use super::{Decision, Ledger};

/// Where to store a manifest among the declarations of an open inspection.
pub(super) enum ManifestSlot {
    /// Replaces the declaration at this index, or is appended if `None`.
    At(Option<usize>),
    /// Not stored, because it adds no information or is a plan superseded by a manifest.
    Ignored,
}

impl Ledger {
    /// Returns the original outcome of the document command with this request id, if any. After a day, returns a
    /// `REQUEST_EXPIRED` refusal instead.
    pub fn document_outcome(&self, request: &RequestId) -> Option<Outcome> {
        self.cached_response(Fingerprint::for_document(request), request)
    }

    pub(super) fn decide_document(
        &self,
        source: &SourceId,
        by: &Principal,
        command: DocumentCommand,
    ) -> Result<Decision, Refusal> {
        match command {
            DocumentCommand::Begin { .. } | DocumentCommand::End => Decision::no_change(Answer::Done),
            DocumentCommand::Declare { announcement, revision } => {
                self.declare(source, announcement, revision).map(with_amended_response)
            }
            DocumentCommand::Cancel { equipment, reference } => self.cancel(equipment, &reference),
            DocumentCommand::Exit {
                equipment,
                gate,
                empty,
                latest: left_no_later_than,
            }
            | DocumentCommand::GateOut {
                equipment,
                gate,
                empty,
                latest: left_no_later_than,
                ..
            } => self.gate_out(by, equipment, gate, empty, left_no_later_than),
            DocumentCommand::CancelBills {
                equipment,
                reference,
                bills,
            } => match self.late_cancellation(&equipment, |item| is_from_message(item, &reference), true) {
                Some(late) => Ok(late),
                None => self.cancel_bills(equipment, &reference, &bills),
            },
            DocumentCommand::Refuse {
                terminal,
                document,
                what: reason,
            } => self.report_refused_document(by, terminal, document, &reason),
            // A report produces several events, so `apply_request` handles it.
            DocumentCommand::Report(_) => Decision::no_change(Answer::Done),
            DocumentCommand::RememberColumns(choices) => self.remember_columns(choices),
            DocumentCommand::Restow(equipment) => self.record_restow(by, equipment),
            DocumentCommand::Store(document) => Decision::event(Event::DocumentStored(document)),
        }
    }

    fn declare(&self, source: &SourceId, announcement: Announcement, revision: Revision) -> Result<Decision, Refusal> {
        let open = self
            .open_inspection(&announcement.equipment)
            .filter(|case| !case.is_unannounced());
        let Some(open) = open.filter(|_| revision != Revision::Original && announcement.manifest.check().is_ok())
        else {
            return self.announce(source, announcement);
        };
        check_exercise(open, &announcement)?;
        self.legacy_revision(open, source, &announcement, revision)
            .unwrap_or_else(|| self.decide_additional_document(open, source, announcement, revision))
    }

    /// Returns where to store a manifest when documents of several kinds are involved. `None` means that the rules for
    /// repeated announcements apply.
    pub(super) fn manifest_slot(&self, open: &Inspection, manifest: &PackedManifest) -> Option<ManifestSlot> {
        let (kind, stored) = (DocumentKind::of(manifest), open.individual_declarations());
        let is_declaration = |document: &PackedManifest| DocumentKind::of(document) == DocumentKind::Declaration;
        if kind == DocumentKind::Declaration && stored.iter().all(is_declaration) {
            return None;
        }
        let same_kind = || (0..stored.len()).filter(|index| DocumentKind::of(&stored[*index]) == kind);
        if kind == DocumentKind::Plan {
            let earlier = same_kind().next();
            // A less detailed plan, such as a bare container number, must not overwrite an earlier plan's data.
            let less_detailed =
                earlier.is_some_and(|index| lacks_cargo_info(manifest) && !lacks_cargo_info(&stored[index]));
            let less_detailed = less_detailed && !changes_empty_to_full(open, manifest);
            let is_repeat = earlier
                .is_some_and(|index| stored[index].same_cargo(manifest) && !is_revision_of(&stored[index], manifest));
            return Some(match has_manifest(open) || less_detailed || is_repeat {
                true => ManifestSlot::Ignored,
                false => ManifestSlot::At(earlier),
            });
        }
        if is_blank(manifest) {
            return Some(ManifestSlot::Ignored);
        }
        if let Some(blank) = same_kind().find(|index| is_blank(&stored[*index])) {
            return Some(ManifestSlot::At(Some(blank)));
        }
        let lacks_reference = document_reference(manifest).is_none()
            || same_kind().any(|index| document_reference(&stored[index]).is_none());
        if earlier_version_index(open, manifest).is_some() || (lacks_reference && same_kind().next().is_some()) {
            return None;
        }
        // The same cargo under a new reference is not a second consignment.
        Some(
            match same_kind().find(|index| self.is_same_consignment(&stored[*index], manifest)) {
                Some(index) if stored[index].parties == manifest.clone().sealed().parties => ManifestSlot::Ignored,
                matching_index => ManifestSlot::At(matching_index),
            },
        )
    }

    pub(super) fn cancel(&self, equipment: EquipmentId, message_reference: &str) -> Result<Decision, Refusal> {
        if let Some(late) = self.late_cancellation(&equipment, |item| is_from_message(item, message_reference), false) {
            return Ok(late);
        }
        let case = self.announced_inspection(&equipment)?;
        let stored = case.individual_declarations();
        let index = stored
            .iter()
            .position(|document| is_from_message(document, message_reference));
        // The container is still expected if another document announced it, or if a manifest superseded the cancelled
        // plan.
        let removable =
            index.filter(|index| DocumentKind::of(&stored[*index]) != DocumentKind::Plan || !has_manifest(case));
        if let Some(decision) = self.legacy_cancellation(case, removable, message_reference) {
            return decision;
        }
        let Some(index) = removable else {
            let event =
                index.and_then(|index| self.new_findings_event(case, vec![cancelled_plan_finding(&stored[index])]));
            return Ok(Decision {
                event,
                response: cancellation_response(case, case.stage),
            });
        };
        let is_cancelled = |other: usize| case.findings.contains(&cancelled_plan_finding(&stored[other]));
        let mut naming_container = (0..stored.len()).filter(|other| stored[*other].joined_bill().is_none());
        let is_last = naming_container.all(|other| other == index || is_cancelled(other));
        self.remove_document(case, index, is_last, message_reference)
    }

    /// Removes a cancelled document. Cancelling the last one withdraws the visit.
    pub(super) fn remove_document(
        &self,
        case: &Inspection,
        index: usize,
        is_last: bool,
        message_reference: &str,
    ) -> Result<Decision, Refusal> {
        if is_last {
            let event = self
                .withdraw(
                    case.equipment.clone(),
                    format!("message {message_reference} was cancelled"),
                )?
                .event;
            let answer = cancellation_response(case, Stage::Withdrawn);
            return Ok(Decision {
                event,
                response: answer,
            });
        }
        let change = AnnouncementChange {
            amendment: Amendment::default(),
            declaration: None,
            replaces: u32::try_from(index).ok(),
            document_findings: Vec::new(),
            unchanged: Vec::new(),
        };
        self.change_announcement(case, change, Vec::new())
            .map(with_amended_response)
    }

    fn gate_out(
        &self,
        by: &Principal,
        equipment: EquipmentId,
        gate: String,
        empty: bool,
        left_no_later_than: Option<Timestamp>,
    ) -> Result<Decision, Refusal> {
        let open = self.open_inspection(&equipment);
        // Reports come in batches, often hours after the gate has reported the departure, or after the next
        // announcement.
        let is_for_earlier_visit = open.is_none_or(|case| left_no_later_than.is_some_and(|at| at < case.announced_at));
        if let inspection @ Some(_) = self.recent_departure(&equipment).filter(|_| is_for_earlier_visit) {
            // `free` means that the container was cleared to leave.
            return Decision::no_change(Answer::Exit { inspection, free: true });
        }
        if open.is_none() && empty && !self.has_pending_controls(&equipment) {
            return Decision::no_change(Answer::Done);
        }
        // The gate-out of a transfer can be reported after the arrival at its destination.
        if let Some(case) = open
            && let Some((moved_at, origin)) = &case.visit.transferred
            && gate == origin.as_str()
            && self.now.millis_since(*moved_at) <= super::RESPONSE_RETENTION_MS
        {
            return Decision::no_change(Answer::Moving { inspection: case.no });
        }
        self.record_exit(by, equipment, gate)
    }

    /// Returns whether a container without an open inspection is on hold, has a scan order, or may still need the
    /// checks of a withdrawn visit.
    pub(super) fn has_pending_controls(&self, equipment: &EquipmentId) -> bool {
        self.hold_on(equipment).is_some()
            || self.was_withdrawn(equipment)
            || self.is_under_agency_hold(equipment)
            || self.waiting_order(equipment).is_some()
    }

    /// Returns whether to skip opening a visit: for an empty container returning to a terminal, or a discharge reported
    /// after the exit.
    pub(super) fn needs_no_visit(&self, announcement: &Announcement) -> bool {
        let (equipment, manifest) = (&announcement.equipment, &announcement.manifest);
        let routing = manifest.routing();
        let matches_last_visit = |departed: Routing| match (&departed.inbound, &routing.inbound) {
            (Some(earlier), Some(call)) => earlier.is_compatible_with(call),
            _ => departed.outbound.is_none(),
        };
        let can_skip = match routing.arrived {
            None => return false,
            Some(ArrivalMode::GateIn) => self.is_empty_without_held_bill(manifest),
            Some(ArrivalMode::Discharge) => {
                self.recent_departure_routing(equipment).is_some_and(matches_last_visit)
                    && self.conflict_with_ended_visit(equipment, manifest).is_none()
            }
        };
        can_skip && self.is_routine_plan(announcement)
    }

    /// Returns whether an announcement is a plan, and neither it nor its container needs a control.
    pub(super) fn is_routine_plan(&self, announcement: &Announcement) -> bool {
        !self.has_pending_controls(&announcement.equipment)
            && DocumentKind::of(&announcement.manifest) == DocumentKind::Plan
            && !announcement.findings.iter().any(needs_review)
    }
}

/// Returns the finding for a plan cancelled after the manifest arrived. The finding marks the plan, so that the visit
/// can be withdrawn once all its other documents are cancelled too.
fn cancelled_plan_finding(plan: &PackedManifest) -> Finding {
    let detail = detail!(
        "plan-cancelled",
        reference = document_reference(plan).unwrap_or_default()
    );
    Finding::typed(FindingCode::ElementUnused, "plan", detail)
}

pub(super) fn cancellation_response(case: &Inspection, stage: Stage) -> Answer {
    Answer::Announced {
        inspection: case.no,
        known: true,
        stage,
        findings: Vec::new(),
        unchanged: Vec::new(),
    }
}

/// Returns the short hash of the voyage from a cargo manifest's reference.
fn voyage_tag(manifest: &PackedManifest) -> Option<&str> {
    let reference = document_reference(manifest).filter(|_| DocumentKind::of(manifest) == DocumentKind::CargoManifest);
    MessageReference::parse(reference?)?.voyage()
}

/// Returns whether a cargo manifest has a voyage that differs from those of all the container's other cargo manifests
/// on the same leg.
pub(super) fn is_for_another_voyage(open: &Inspection, manifest: &PackedManifest) -> bool {
    let same_leg = open
        .individual_declarations()
        .iter()
        .filter(|stored| is_same_leg(stored, manifest));
    same_leg.filter_map(|stored| same_voyage(stored, manifest)).max() == Some(false)
}

/// Returns whether two cargo manifests have the same voyage, or `None` if either lacks one. Each format derives its
/// tags differently, so across formats a matching vessel call also counts.
fn same_voyage(left: &PackedManifest, right: &PackedManifest) -> Option<bool> {
    let same_tag = voyage_tag(left)? == voyage_tag(right)?;
    let formats = [left, right].map(|manifest| manifest.document.as_ref().map(|document| &document.format));
    let formats_differ = formats[0] != formats[1] && (left.has_manifest_format() || right.has_manifest_format());
    Some(same_tag || (formats_differ && left.routing.same_call(&right.routing) == Some(true)))
}

/// Detects a container rolled to another voyage, and returns the index of the old voyage's manifest with the same
/// cargo. Applies only if the container is outbound or has not been seen in the port.
pub(super) fn rolled_manifest_index(open: &Inspection, manifest: &PackedManifest) -> Option<usize> {
    let unseen = is_changeable(open) && !open.was_physically_present() && open.adjudications.is_empty();
    voyage_tag(manifest).filter(|_| unseen || manifest.routing.is_outbound())?;
    let is_old_booking = |known: &PackedManifest| {
        same_voyage(known, manifest) == Some(false) && is_same_leg(known, manifest) && known.same_cargo(manifest)
    };
    open.individual_declarations().iter().position(is_old_booking)
}

/// Distinguishes the inbound and outbound legs of a transhipment, which have different voyages.
fn is_same_leg(left: &PackedManifest, right: &PackedManifest) -> bool {
    left.routing.is_outbound() == right.routing.is_outbound()
}

/// Returns whether `new` declares the container full although earlier documents declared it empty. An empty container
/// needs no manifest.
pub(super) fn changes_empty_to_full(open: &Inspection, new: &PackedManifest) -> bool {
    open.manifest.empty && new.routing.full && !new.empty
}

pub(super) fn omits_dangerous_goods(plan: &PackedManifest, earlier: &PackedManifest) -> bool {
    let mut numbers = earlier.goods.iter().filter_map(|item| item.dangerous_goods);
    numbers.any(|number| plan.goods.iter().all(|item| item.dangerous_goods != Some(number)))
}

pub(super) fn has_manifest(case: &Inspection) -> bool {
    let is_manifest =
        |document: &PackedManifest| DocumentKind::of(document) != DocumentKind::Plan && !lacks_cargo_info(document);
    case.individual_declarations().iter().any(is_manifest)
}

fn is_blank(manifest: &PackedManifest) -> bool {
    lacks_cargo_info(manifest) && manifest.parties.is_empty() && manifest.seals.is_empty()
}

/// Returns whether a manifest came from the EDIFACT message with this reference.
pub(super) fn is_from_message(manifest: &PackedManifest, wanted: &str) -> bool {
    let known = document_reference(manifest).and_then(MessageReference::parse);
    let from_message = DocumentKind::of(manifest) != DocumentKind::Declaration;
    from_message
        && known
            .zip(MessageReference::parse(wanted))
            .is_some_and(|(known, wanted)| known.matches(wanted))
}

pub(super) fn is_revision_of(known: &PackedManifest, manifest: &PackedManifest) -> bool {
    document_reference(manifest).is_some_and(|wanted| is_from_message(known, wanted))
}

/// Returns the index of the declaration with the same kind and reference.
pub(super) fn earlier_version_index(open: &Inspection, manifest: &PackedManifest) -> Option<usize> {
    let kind = DocumentKind::of(manifest);
    let has_same_reference = |known: &PackedManifest| match (document_reference(known), document_reference(manifest)) {
        _ if kind == DocumentKind::CargoManifest => is_revision_of(known, manifest),
        (Some(known), Some(wanted)) if kind == DocumentKind::Declaration => references_match(known, wanted),
        (known, wanted) => known == wanted,
    };
    let mut known = open.individual_declarations().iter();
    known.position(|known| DocumentKind::of(known) == kind && has_same_reference(known))
}

/// Returns whether two documents have the same content and reference, even if their raw bytes differ.
pub(super) fn is_copy(known: &PackedManifest, manifest: &PackedManifest) -> bool {
    let same = known.same_cargo(manifest) && known.parties == manifest.parties && known.routing == manifest.routing;
    same && document_reference(known) == document_reference(manifest)
}

/// Changes the response to `Answer::Amended` if a declaration changed, to distinguish it from a repeat that only added
/// a finding.
pub(super) fn with_amended_response(decision: Decision) -> Decision {
    let answer = match (&decision.event, decision.response) {
        (
            Some(Event::Amended { .. }),
            Answer::Announced {
                inspection,
                stage,
                findings,
                unchanged,
                ..
            },
        ) => Answer::Amended {
            inspection,
            stage,
            findings,
            unchanged,
        },
        (_, answer) => answer,
    };
    let event = decision.event;
    Decision {
        event,
        response: answer,
    }
}
