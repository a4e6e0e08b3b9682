//! Applies document commands: merges a container's plans, manifests and declarations, and handles cancellations.
//!
//! Every change is handled as an amendment or a withdrawal. A sender therefore cannot use a document to remove a
//! container's hold, repeat its random sampling, or cancel a check that it was selected for.
//!
//! A *plan* is a stowage plan, a discharge or loading list, an arrival report, or a list row without goods. Each `Rule`
//! is a feature gate that a cluster version enables.

use super::announcements::{
    AnnouncementChange, check_exercise, document_reference, filter_unread_text_findings, ignored_field_changes,
    is_changeable, other_source_finding, references_match, unstored_declaration_finding,
};
use super::idempotency::Fingerprint;
use super::{Decision, Ledger};
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::{Principal, RequestId, SourceId, Timestamp};
use crate::base::version::Rule;
use crate::freight::declarations::{corrects_plan, lacks_cargo_info, merge_declarations, plan_differences};
use crate::freight::document::{DocumentKind, MessageReference};
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{Announcement, FINDINGS_MAX};
use crate::freight::routing::{ArrivalMode, Routing};
use crate::log::command::{DocumentCommand, Revision};
use crate::log::event::{Amendment, Event};
use crate::log::outcome::{Answer, Outcome, Refusal};
use crate::screening::gate::needs_review;
use crate::screening::inspection::{Inspection, Stage};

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
            } => self.cancel_bills(equipment, &reference, &bills),
            DocumentCommand::Refuse {
                terminal,
                document,
                what: reason,
            } => self.report_refused_document(by, terminal, document, &reason),
            // A report produces several events, so `apply_request` handles it.
            DocumentCommand::Report(_) => Decision::no_change(Answer::Done),
            DocumentCommand::Restow(equipment) => self.record_restow(by, equipment),
            DocumentCommand::Store(document) => Decision::event(Event::DocumentStored(document)),
        }
    }

    fn declare(
        &self,
        source: &SourceId,
        mut announcement: Announcement,
        revision: Revision,
    ) -> Result<Decision, Refusal> {
        let open = self
            .open_inspection(&announcement.equipment)
            .filter(|case| !case.is_unannounced());
        let Some(open) = open.filter(|_| revision != Revision::Original && announcement.manifest.check().is_ok())
        else {
            return self.announce(source, announcement);
        };
        check_exercise(open, &announcement)?;
        // From cluster version 5, every document is stored and reconciled with the container's other documents. The
        // rest of this function handles earlier versions.
        if self.uses_v5_visit_rules() {
            return self.decide_additional_document(open, source, announcement, revision);
        }
        let kind = DocumentKind::of(&announcement.manifest);
        let Some(index) = earlier_version_index(open, &announcement.manifest).filter(|_| kind != DocumentKind::Plan)
        else {
            return match self.manifest_slot(open, &announcement.manifest) {
                Some(slot) => self.place_manifest(open, source, announcement, slot),
                None => self.announce(source, announcement),
            };
        };
        if revision == Revision::Addition {
            let document = announcement.manifest.document.clone();
            announcement.manifest =
                merge_declarations(&[open.individual_declarations()[index].clone(), announcement.manifest]);
            announcement.manifest.document = document;
        }
        self.place_manifest(open, source, announcement, ManifestSlot::At(Some(index)))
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

    pub(super) fn place_manifest(
        &self,
        open: &Inspection,
        source: &SourceId,
        announcement: Announcement,
        mut slot: ManifestSlot,
    ) -> Result<Decision, Refusal> {
        let ignored_changes = ignored_field_changes(open, &announcement, false);
        let manifest = announcement.manifest.sealed();
        let stored = open.individual_declarations();
        let plan_difference = match DocumentKind::of(&manifest) {
            DocumentKind::Plan if has_manifest(open) => plan_differences(&manifest, &open.manifest),
            DocumentKind::Plan => None,
            _ if has_manifest(open) => None,
            _ => plan_differences(&open.manifest, &manifest),
        };
        let empty_to_full_detail = || {
            changes_empty_to_full(open, &manifest).then(|| "an earlier document says empty, this one full".to_owned())
        };
        let mut findings = Vec::from_iter(
            plan_difference
                .or_else(empty_to_full_detail)
                .map(|detail| Finding::new(FindingCode::PlanDiffers, "manifest", detail)),
        );
        if self.is_rule_active(Rule::VisitsAreTracked) {
            findings.extend(unused_description_finding(open, &manifest));
        }
        if self.is_rule_active(Rule::ReleasesAreGated) {
            if let index @ Some(_) = rolled_manifest_index(open, &manifest) {
                // The container was rebooked ("rolled") onto another voyage. Replace the old voyage's manifest, so that
                // its later cancellation does not withdraw the container.
                slot = ManifestSlot::At(index);
            } else if let ManifestSlot::At(Some(index)) = slot
                && DocumentKind::of(&manifest) == DocumentKind::Plan
            {
                let earlier = &stored[index];
                if manifest.empty && !earlier.empty && (earlier.routing.full || !lacks_cargo_info(earlier)) {
                    // Flag the change, because an empty container could be released without a manifest.
                    let detail = "an earlier plan says full, this one empty";
                    findings.push(Finding::new(FindingCode::PlanDiffers, "manifest", detail));
                } else if omits_dangerous_goods(&manifest, earlier)
                    && !is_revision_of(earlier, &manifest)
                    && !changes_empty_to_full(open, &manifest)
                {
                    // Keep the earlier plan: the manifest must still be checked against its dangerous goods.
                    slot = ManifestSlot::Ignored;
                } else if manifest.routing.arrived.is_some() && !corrects_plan(&manifest, earlier) {
                    slot = ManifestSlot::Ignored;
                }
            } else if is_for_another_voyage(open, &manifest) {
                // The container may have left unreported and come back, and must not inherit a release.
                let number = document_reference(&manifest).unwrap_or_default();
                let detail = format!(
                    "manifest {number} is of another voyage, and no loading or gate-out has ended the earlier visit"
                );
                findings.push(Finding::new(FindingCode::GoodsDiffer, "manifest", detail));
            }
        }
        match slot {
            ManifestSlot::At(index) if index.is_none_or(|index| !is_copy(&stored[index], &manifest)) => {
                let change = AnnouncementChange {
                    amendment: Amendment::default(),
                    declaration: Some(manifest),
                    replaces: index.and_then(|index| u32::try_from(index).ok()),
                    document_findings: announcement.findings,
                    unchanged: ignored_changes,
                };
                self.change_announcement(open, change, findings)
            }
            _ => {
                // Record a second sender, so that it is notified of holds and releases.
                findings.extend(other_source_finding(open, source));
                findings.extend(filter_unread_text_findings(&announcement.findings));
                if self.is_rule_active(Rule::VisitsAreTracked) {
                    findings.extend(unstored_declaration_finding(open, &manifest));
                }
                let mut new_findings = findings.iter().filter(|finding| !open.findings.contains(finding));
                let contradicts = self.is_rule_active(Rule::ReleasesAreGated) && new_findings.clone().any(needs_review);
                let revokes = contradicts && self.is_revocable(open);
                // The limit on findings must not drop a contradiction that blocks the release.
                let has_room = open.findings.len() < FINDINGS_MAX
                    || revokes
                    || (contradicts && !open.findings.iter().any(needs_review));
                let answer = Answer::Announced {
                    inspection: open.no,
                    known: true,
                    stage: if revokes { Stage::UnderReview } else { open.stage },
                    findings: findings.clone(),
                    unchanged: ignored_changes,
                };
                if new_findings.next().is_none() || !has_room {
                    return Decision::no_change(answer);
                }
                let (inspection, equipment) = (open.no, open.equipment.clone());
                let event = match revokes {
                    true => Event::Disputed {
                        inspection,
                        equipment,
                        findings,
                    },
                    false => Event::AnnouncedAgain {
                        inspection,
                        equipment,
                        findings,
                    },
                };
                Decision::with_response(event, answer)
            }
        }
    }

    pub(super) fn cancel(&self, equipment: EquipmentId, message_reference: &str) -> Result<Decision, Refusal> {
        let case = self.announced_inspection(&equipment)?;
        let answer = |stage| Answer::Announced {
            inspection: case.no,
            known: true,
            stage,
            findings: Vec::new(),
            unchanged: Vec::new(),
        };
        let stored = case.individual_declarations();
        let index = stored
            .iter()
            .position(|document| is_from_message(document, message_reference));
        // The container is still expected if another document announced it, or if a manifest superseded the cancelled
        // plan.
        let Some(index) =
            index.filter(|index| DocumentKind::of(&stored[*index]) != DocumentKind::Plan || !has_manifest(case))
        else {
            // Only cluster version 5 and later record that a plan was cancelled.
            let plan = index.filter(|_| self.uses_v5_visit_rules());
            let event =
                plan.and_then(|index| self.new_findings_event(case, vec![cancelled_plan_finding(&stored[index])]));
            return Ok(Decision {
                event,
                response: answer(case.stage),
            });
        };
        let is_cancelled = |other: usize| {
            self.uses_v5_visit_rules() && case.findings.contains(&cancelled_plan_finding(&stored[other]))
        };
        if (0..stored.len()).all(|other| other == index || is_cancelled(other)) {
            let event = self
                .withdraw(equipment, format!("message {message_reference} was cancelled"))?
                .event;
            let answer = answer(Stage::Withdrawn);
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

    /// Returns whether a container without an open inspection is on hold, or may still need the checks of a withdrawn
    /// visit.
    pub(super) fn has_pending_controls(&self, equipment: &EquipmentId) -> bool {
        self.hold_on(equipment).is_some() || self.was_withdrawn(equipment) || self.is_under_agency_hold(equipment)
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
            Some(ArrivalMode::GateIn) if self.uses_v5_visit_rules() => self.is_empty_without_held_bill(manifest),
            Some(ArrivalMode::GateIn) => manifest.empty,
            Some(ArrivalMode::Discharge) => {
                self.recent_departure_routing(equipment).is_some_and(matches_last_visit)
                    && self.conflict_with_ended_visit(equipment, manifest).is_none()
            }
        };
        let can_skip = can_skip && !self.has_pending_controls(equipment);
        can_skip && DocumentKind::of(manifest) == DocumentKind::Plan && !announcement.findings.iter().any(needs_review)
    }
}

/// Returns the finding for a plan cancelled after the manifest arrived. The finding marks the plan, so that the visit
/// can be withdrawn once all its other documents are cancelled too.
fn cancelled_plan_finding(plan: &PackedManifest) -> Finding {
    let detail = format!("plan {} was cancelled", document_reference(plan).unwrap_or_default());
    Finding::new(FindingCode::ElementUnused, "plan", detail)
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

/// Returns a finding if a plan describes the cargo differently from the manifest. The case and the rules use the
/// manifest's description.
fn unused_description_finding(open: &Inspection, new: &PackedManifest) -> Option<Finding> {
    let all = || open.individual_declarations().iter().chain([new]);
    let (plans, manifests): (Vec<_>, Vec<_>) =
        all().partition(|document| DocumentKind::of(document) == DocumentKind::Plan);
    let declared = Vec::from_iter(
        manifests
            .iter()
            .flat_map(|document| &document.goods)
            .map(|item| &item.description),
    );
    let mut planned = plans
        .iter()
        .flat_map(|document| &document.goods)
        .map(|item| &item.description);
    let unused = !declared.is_empty() && planned.any(|text| !text.is_empty() && !declared.contains(&text));
    let detail = "a plan describes the cargo in other words than the manifest; rules and the case use the manifest's";
    unused.then(|| Finding::new(FindingCode::ElementUnused, "plan.description", detail))
}

/// Returns whether `new` declares the container full although earlier documents declared it empty. An empty container
/// needs no manifest.
fn changes_empty_to_full(open: &Inspection, new: &PackedManifest) -> bool {
    open.manifest.empty && new.routing.full && !new.empty
}

pub(super) fn omits_dangerous_goods(plan: &PackedManifest, earlier: &PackedManifest) -> bool {
    let mut numbers = earlier.goods.iter().filter_map(|item| item.dangerous_goods);
    numbers.any(|number| plan.goods.iter().all(|item| item.dangerous_goods != Some(number)))
}

fn has_manifest(case: &Inspection) -> bool {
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
        (Some(known), Some(wanted)) if kind == DocumentKind::Declaration => references_match(known, wanted, true),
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
