//! Revised and cancelled documents in cluster versions 3 and 4, before documents were stored as reports.

use portcullis_domain::command::Revision;
use portcullis_domain::declarations::{corrects_plan, lacks_cargo_info, merge_declarations, plan_differences};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gate::needs_review;
use portcullis_domain::id::SourceId;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::manifest::{Announcement, FINDINGS_MAX, Party};
use portcullis_domain::outcome::{Answer, Refusal};
use portcullis_domain::routing::Direction;
use portcullis_domain::version::Rule;

use crate::ledger::announcements::{
    AnnouncementChange, document_reference, filter_unread_text_findings, ignored_field_changes, other_source_finding,
};
use crate::ledger::documents::{
    ManifestSlot, cancellation_response, changes_empty_to_full, earlier_version_index, has_manifest, is_copy,
    is_for_another_voyage, is_revision_of, omits_dangerous_goods, rolled_manifest_index,
};
use crate::ledger::{Decision, Ledger};

impl Ledger {
    /// Before version 7, a bill has no register, cargo or mass of its own, its loads are not compared, and every
    /// declared mass is accepted.
    pub(in crate::ledger) fn legacy_ignore_bills(&self) -> Option<()> {
        self.before(Rule::BillsSpanContainers)
    }

    /// Decides a document that revises an earlier one.
    pub(in crate::ledger) fn legacy_revision(
        &self,
        open: &Inspection,
        source: &SourceId,
        announcement: &Announcement,
        revision: Revision,
    ) -> Option<Result<Decision, Refusal>> {
        self.before(Rule::ReportsAreReconciled)?;
        let mut announcement = announcement.clone();
        let kind = DocumentKind::of(&announcement.manifest);
        let Some(index) = earlier_version_index(open, &announcement.manifest).filter(|_| kind != DocumentKind::Plan)
        else {
            return Some(match self.manifest_slot(open, &announcement.manifest) {
                Some(slot) => self.place_manifest(open, source, announcement, slot),
                None => self.announce(source, announcement),
            });
        };
        if revision == Revision::Addition {
            let document = announcement.manifest.document.clone();
            announcement.manifest =
                merge_declarations(&[open.individual_declarations()[index].clone(), announcement.manifest]);
            announcement.manifest.document = document;
        }
        Some(self.place_manifest(open, source, announcement, ManifestSlot::At(Some(index))))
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
        let empty_to_full_detail = || changes_empty_to_full(open, &manifest).then(|| detail!("v4-document-now-full"));
        let mut findings = Vec::from_iter(
            plan_difference
                .or_else(empty_to_full_detail)
                .map(|detail| Finding::typed(FindingCode::PlanDiffers, "manifest", detail)),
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
                    let detail = detail!("v4-plan-now-empty");
                    findings.push(Finding::typed(FindingCode::PlanDiffers, "manifest", detail));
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
                let detail = detail!("v4-other-voyage", number);
                findings.push(Finding::typed(FindingCode::GoodsDiffer, "manifest", detail));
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

    /// Cancels the document at index `removable`. The cancellation of a superseded plan was not recorded.
    pub(in crate::ledger) fn legacy_cancellation(
        &self,
        case: &Inspection,
        removable: Option<usize>,
        reference: &str,
    ) -> Option<Result<Decision, Refusal>> {
        self.before(Rule::ReportsAreReconciled)?;
        Some(match removable {
            Some(index) => self.remove_document(case, index, case.individual_declarations().len() == 1, reference),
            None => Decision::no_change(cancellation_response(case, case.stage)),
        })
    }
}

/// Returns a finding if a declaration that will not be stored names a new party, or says that the container remains on
/// board. Such information must not be dropped silently.
pub(super) fn unstored_declaration_finding(open: &Inspection, manifest: &PackedManifest) -> Option<Finding> {
    let on_board = Some(Direction::RemainingOnBoard);
    if manifest.routing().direction == on_board && open.routing().direction != on_board {
        let detail = detail!("v4-remains-on-board");
        return Some(Finding::typed(FindingCode::PlanDiffers, "manifest.routing", detail));
    }
    let known = Vec::from_iter(open.individual_declarations().iter().flat_map(PackedManifest::parties));
    let is_known = |party: &Party| known.iter().any(|stored| stored.identity == party.identity.sealed());
    let detail = detail!("v4-party-unread");
    (!manifest.parties().iter().all(is_known))
        .then(|| Finding::typed(FindingCode::TextUnread, "manifest.parties", detail))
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
    let detail = detail!("v4-plan-description-unused");
    unused.then(|| Finding::typed(FindingCode::ElementUnused, "plan.description", detail))
}
