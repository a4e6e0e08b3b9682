//! Goods descriptions: reads those of a command before a node proposes it, and matches rules against stored ones.

use portcullis_domain::air::add_gas_hazard_references;
use portcullis_domain::command::ExternalBody;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::goods_text::intake;
use portcullis_domain::house_bills;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::targeting::{Condition, Evaluation};

use crate::ledger::Ledger;

impl Ledger {
    /// Runs [`goods_text::apply`](portcullis_domain::goods_text::apply) on a command's manifest, if the cluster version
    /// allows it. Call this on every external command before its parties are sealed. `salt` returns a random salt.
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
