//! Announcements up to cluster version 4.

use portcullis_domain::declarations::{are_different_consignments, contradiction, declares_goods, lacks_cargo_info};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gate::needs_review;
use portcullis_domain::id::SourceId;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::Announcement;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::outcome::{Answer, Refusal};
use portcullis_domain::routing::ArrivalMode;
use portcullis_domain::version::Rule;

use crate::ledger::announcements::{
    AnnouncementChange, check_exercise, filter_unread_text_findings, ignored_field_changes, is_master_and_house,
    other_source_finding, references_match,
};
use crate::ledger::legacy::documents::unstored_declaration_finding;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    /// Decides an announcement up to version 4, when documents were not stored as reports.
    pub(in crate::ledger) fn legacy_announcement(
        &self,
        source: &SourceId,
        announcement: &Announcement,
    ) -> Option<Result<Decision, Refusal>> {
        self.before(Rule::ReportsAreReconciled)?;
        Some(match self.open_inspection(&announcement.equipment) {
            Some(open) => self.announce_open_visit(open, source, announcement.clone()),
            None => self.announce_new_visit(announcement.clone()),
        })
    }

    fn announce_open_visit(
        &self,
        open_case: &Inspection,
        source: &SourceId,
        announcement: Announcement,
    ) -> Result<Decision, Refusal> {
        check_exercise(open_case, &announcement)?;
        if self.is_rule_active(Rule::DocumentsAreCombined)
            && let Some(slot) = self.manifest_slot(open_case, &announcement.manifest)
        {
            return self.place_manifest(open_case, source, announcement, slot);
        }
        match self.is_rule_active(Rule::DeclarationsAreJudged) {
            true => self.announce_again(open_case, source, announcement),
            false => announce_again_in_version_1(open_case, source, &announcement),
        }
    }

    fn announce_new_visit(&self, announcement: Announcement) -> Result<Decision, Refusal> {
        let needs_no_visit = match announcement.manifest.routing().arrived {
            Some(ArrivalMode::GateIn) => announcement.manifest.empty && self.is_routine_plan(&announcement),
            _ => self.needs_no_visit(&announcement),
        };
        if needs_no_visit {
            return Decision::no_change(Answer::Done);
        }
        let mut findings = match self.is_rule_active(Rule::SwapBodiesHaveNumbers) {
            true => announcement.equipment.findings(),
            false => announcement.equipment.findings_of_version_1(),
        };
        if self.is_rule_active(Rule::DeclarationsAreJudged) {
            findings.extend(self.unknown_terminal_finding(&announcement.terminal));
        }
        findings.extend(self.conflict_with_history(&announcement));
        let mut decision = self.open_announced_visit(announcement, findings)?;
        if !self.is_rule_active(Rule::DeclarationsAreJudged)
            && let Answer::Announced { inspection, known, .. } = decision.response
        {
            decision.response = Answer::Inspection { inspection, known };
        }
        Ok(decision)
    }

    /// Up to version 4, the two legs of a transhipment were one consignment.
    pub(in crate::ledger) fn legacy_is_same_consignment(
        &self,
        first: &PackedManifest,
        second: &PackedManifest,
    ) -> Option<bool> {
        self.before(Rule::ReportsAreReconciled)?;
        let are_separate = is_master_and_house(first, second)
            || (self.is_rule_active(Rule::VisitsAreTracked) && are_different_consignments(first, second));
        Some(first.same_cargo(second) && !are_separate)
    }

    fn announce_again(
        &self,
        open: &Inspection,
        source: &SourceId,
        announcement: Announcement,
    ) -> Result<Decision, Refusal> {
        let mut findings = Vec::from_iter(other_source_finding(open, source));
        let is_stored_by_kind = self.is_rule_active(Rule::DocumentsAreCombined)
            && DocumentKind::of(&announcement.manifest) != DocumentKind::Declaration;
        let is_match = match self.is_rule_active(Rule::ReferencesHaveTags) {
            true => references_match,
            false => str::eq,
        };
        if !is_stored_by_kind && self.is_additional_declaration(open, &announcement.manifest, is_match) {
            let change = AnnouncementChange {
                unchanged: ignored_field_changes(open, &announcement, false),
                amendment: Amendment::default(),
                declaration: Some(announcement.manifest.sealed()),
                replaces: lacks_cargo_info(&open.manifest).then_some(0),
                document_findings: announcement.findings,
            };
            return self.change_announcement(open, change, findings);
        }
        let manifest = &announcement.manifest;
        let cargo_differs =
            !(lacks_cargo_info(manifest) || manifest.same_cargo(&open.manifest) || is_declared(open, manifest));
        if cargo_differs {
            findings.push(Finding::typed(
                FindingCode::ManifestDiffers,
                "announcement.manifest",
                detail!("v1-manifest-differs", source, first_source = open.source),
            ));
        }
        let contradiction = contradiction(manifest, &open.manifest)
            .or_else(|| {
                self.changed_goods(manifest, &open.manifest)
                    .filter(|_| self.is_rule_active(Rule::ReleasesAreGated) && declares_goods(manifest))
            })
            .filter(|_| cargo_differs);
        findings.extend(contradiction.as_ref().map(|difference| {
            let detail = detail!("v4-source-declares", source, difference);
            Finding::typed(FindingCode::GoodsDiffer, "announcement.manifest", detail)
        }));
        findings.extend(filter_unread_text_findings(&announcement.findings));
        if self.is_rule_active(Rule::VisitsAreTracked) {
            findings.extend(unstored_declaration_finding(open, manifest));
        }
        let mut new_findings: Vec<Finding> = findings
            .iter()
            .filter(|finding| !open.findings.contains(finding))
            .cloned()
            .collect();
        let revokes_release = self.is_revocable(open) && new_findings.iter().any(needs_review);
        self.limit_findings(open, &mut new_findings);
        let answer = Answer::Announced {
            inspection: open.no,
            known: true,
            stage: match revokes_release {
                true => Stage::UnderReview,
                false => open.stage,
            },
            findings,
            unchanged: ignored_field_changes(open, &announcement, cargo_differs),
        };
        let (inspection, equipment, findings) = (open.no, open.equipment.clone(), new_findings);
        if revokes_release {
            let event = Event::Disputed {
                inspection,
                equipment,
                findings,
            };
            return Decision::with_response(event, answer);
        }
        if findings.is_empty() {
            return Decision::no_change(answer);
        }
        let event = Event::AnnouncedAgain {
            inspection,
            equipment,
            findings,
        };
        Decision::with_response(event, answer)
    }
}

/// Handles a repeated announcement in cluster version 1, where it can only add findings.
fn announce_again_in_version_1(
    open: &Inspection,
    source: &SourceId,
    announcement: &Announcement,
) -> Result<Decision, Refusal> {
    let answer = Answer::Inspection {
        inspection: open.no,
        known: true,
    };
    let mut findings = Vec::from_iter(other_source_finding(open, source));
    if !announcement.manifest.same_cargo(&open.manifest) {
        findings.push(Finding::typed(
            FindingCode::ManifestDiffers,
            "announcement.manifest",
            detail!("v1-manifest-differs", source, first_source = open.source),
        ));
    }
    findings.retain(|finding| !open.findings.contains(finding));
    if findings.is_empty() {
        return Decision::no_change(answer);
    }
    Decision::with_response(
        Event::AnnouncedAgain {
            inspection: open.no,
            equipment: open.equipment.clone(),
            findings,
        },
        answer,
    )
}

/// Returns whether `manifest` has the same cargo as one of the inspection's declarations.
fn is_declared(open: &Inspection, manifest: &PackedManifest) -> bool {
    open.individual_declarations()
        .iter()
        .any(|known| known.same_cargo(manifest))
}
