//! Goods descriptions: reads those of a command before a node proposes it, and matches rules against stored ones.

use crate::base::finding::Finding;
use crate::freight::equipment::EquipmentId;
use crate::freight::goods_text::intake;
use crate::freight::house_bills;
use crate::freight::manifest::packed::PackedManifest;
use crate::ledger::Ledger;
use crate::log::command::{DocumentCommand, ExternalBody};
use crate::screening::air::add_gas_hazard_references;
use crate::screening::inspection::Inspection;
use crate::screening::targeting::{Condition, Evaluation};

impl Ledger {
    /// Runs [`goods_text::apply`](crate::goods_text::apply) on a command's manifest, if the cluster version allows it.
    /// Call this on every external command before its parties are sealed. `salt` returns a random salt.
    pub fn read_goods_text(&self, body: &mut ExternalBody, mut salt: impl FnMut() -> [u8; 16]) {
        let Some((equipment, manifest, findings)) = body.manifest_mut() else {
            return;
        };
        if self.legacy_read_goods_text(manifest, findings, &mut salt).is_some() {
            return;
        }
        if self.awaits_missing_input() {
            house_bills::mark_groupage(manifest);
        }
        let (original, original_findings) = (manifest.clone(), findings.clone());
        intake::apply(manifest, findings, salt);
        if manifest.goods != original.goods && self.has_stored_unread(equipment, &original) {
            (*manifest, *findings) = (original, original_findings);
        } else if manifest.parties.len() > original.parties.len() {
            add_gas_hazard_references(manifest, []);
            if self.has_rule_on_contacts(&original, manifest) {
                intake::unread_contact_finding().add_to(findings);
            }
        }
    }

    pub(in crate::ledger) fn evaluate_condition(&self, condition: &Condition, case: &Inspection) -> Evaluation {
        self.legacy_evaluation(condition, case)
            .unwrap_or_else(|| condition.evaluate(case))
    }

    /// Returns whether the same goods were stored before cluster version 7. Resending them must change nothing.
    fn has_stored_unread(&self, equipment: &EquipmentId, manifest: &PackedManifest) -> bool {
        let is_same = |known: &PackedManifest| known.goods == manifest.goods;
        let routing = manifest.routing();
        let is_same_visit = |known: &PackedManifest| {
            known.routing() == routing
                && (!routing.is_empty() || (known.has_document() && known.document == manifest.document))
        };
        self.open_inspection(equipment)
            .is_some_and(|case| case.documents().any(is_same))
            || self.ended_visits(equipment).any(|visit| {
                visit
                    .declarations
                    .iter()
                    .any(|known| is_same(known) && is_same_visit(known))
            })
    }

    /// Returns whether a targeting rule searches for text that was removed as a contact, as in `ATTN: CIGARETTES`.
    fn has_rule_on_contacts(&self, original: &PackedManifest, redacted: &PackedManifest) -> bool {
        let [before, after] = [original, redacted].map(|manifest| {
            Vec::from_iter(manifest.goods.iter().map(|item| item.description.to_ascii_lowercase())).join("\n")
        });
        let rules = self.rules().filter(|(_, rule)| !rule.has_ended(self.now));
        let terms = rules.flat_map(|(_, rule)| rule.spec.condition.expr().description_terms());
        terms
            .map(str::to_ascii_lowercase)
            .any(|term| before.contains(&term) && !after.contains(&term))
    }
}

impl ExternalBody {
    /// Returns whether [`Ledger::read_goods_text`] may change the command. This test needs no ledger.
    pub fn has_goods_text_to_read(&mut self) -> bool {
        self.manifest_mut().is_some_and(|(_, manifest, _)| {
            intake::has_work(manifest) || !house_bills::groupage_bills(manifest).is_empty()
        })
    }

    /// Returns the manifest that the command declares or reports, with its container and findings.
    fn manifest_mut(&mut self) -> Option<(&EquipmentId, &mut PackedManifest, &mut Vec<Finding>)> {
        match self {
            Self::Announce(announcement) | Self::Document(DocumentCommand::Declare { announcement, .. }) => Some((
                &announcement.equipment,
                &mut announcement.manifest,
                &mut announcement.findings,
            )),
            Self::Amend {
                equipment,
                declaration,
                findings,
                ..
            } => Some((equipment, declaration.as_mut()?, findings)),
            Self::Document(DocumentCommand::Report(command)) => {
                Some((&command.equipment, &mut command.report.content, &mut command.findings))
            }
            _ => None,
        }
    }
}
