//! Changes to declarations up to cluster version 5.

use portcullis_domain::declarations::{
    change_of_load, declarant_differences, declares_goods, mass_difference, plan_differences,
    undeclared_dangerous_goods,
};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gate::is_contradiction;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::outcome::Refusal;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;
use crate::ledger::announcements::{
    ANNOUNCEMENT_FINDINGS_MAX, declaration_at, has_same_content, is_changeable, replaced_index,
};

impl Ledger {
    /// Version 2 needed the exact reference, and did not compare the parties' names.
    pub(in crate::ledger) fn legacy_amended_index(
        &self,
        case: &Inspection,
        declaration: &PackedManifest,
        replaces: Option<&str>,
    ) -> Option<Result<Option<u32>, Refusal>> {
        self.before(Rule::DocumentsAreCombined)?;
        let differs =
            |at: &u32| declaration_at(case, Some(*at)).is_none_or(|stored| !has_same_content(stored, declaration));
        Some(replaced_index(case, declaration, replaces, str::eq).map(|at| Some(at).filter(differs)))
    }

    /// Adds the findings for changed declarations. In version 5, a replaced declaration still counted as in force.
    pub(in crate::ledger) fn legacy_compare_declarations(
        &self,
        case: &Inspection,
        change: (Option<&PackedManifest>, Option<u32>),
        result: (&[PackedManifest], &PackedManifest),
        findings: &mut Vec<Finding>,
    ) -> Option<()> {
        self.before(Rule::ReleasesCoverOneLoad)?;
        match self.is_rule_active(Rule::ReportsAreReconciled) {
            true => self.compare_declarations(case, change, result, None, findings),
            false => self.compare_in_version_4(case, change, result, findings),
        }
        Some(())
    }

    /// Compares changed declarations by the rules up to cluster version 4, in which the policy cannot configure the
    /// response to each kind of difference.
    fn compare_in_version_4(
        &self,
        case: &Inspection,
        (declaration, replaces): (Option<&PackedManifest>, Option<u32>),
        (declarations, merged): (&[PackedManifest], &PackedManifest),
        findings: &mut Vec<Finding>,
    ) {
        let has_release_gate = self.is_rule_active(Rule::ReleasesAreGated);
        let has_goods = |documents: &[PackedManifest]| documents.iter().any(|document| declares_goods(document));
        let goods_retracted = has_release_gate && has_goods(case.individual_declarations()) && !has_goods(declarations);
        let goods_retracted = goods_retracted.then(|| detail!("v4-goods-retracted"));
        let is_plan = |document: &PackedManifest| DocumentKind::of(document) == DocumentKind::Plan;
        if let Some((new, old)) = declaration.zip(declaration_at(case, replaces))
            && has_release_gate
            && is_plan(old)
            && !is_plan(new)
        {
            findings.extend(
                plan_differences(old, new).map(|detail| Finding::typed(FindingCode::PlanDiffers, "manifest", detail)),
            );
        }
        if !is_changeable(case)
            && let Some(difference) = change_of_load(merged, &case.manifest).or(goods_retracted)
        {
            findings.push(Finding::typed(
                FindingCode::GoodsLate,
                "manifest",
                detail!("v4-goods-late", difference, stage = case.stage),
            ));
        } else if let Some((new, old)) = declaration.zip(declaration_at(case, replaces))
            && has_release_gate
            && let Some(difference) = self.changed_goods(new, old)
        {
            let detail = detail!("v4-amendment-declares", difference);
            findings.push(Finding::typed(FindingCode::GoodsDiffer, "manifest", detail));
        }
        if has_release_gate && !findings.iter().any(is_contradiction) && !merged.same_cargo(&case.manifest) {
            findings.extend(self.cross_check(case, declaration, declarations, merged));
        }
    }

    /// Looks for a contradiction after the declared load has changed. Compares the load with the plan (such as a
    /// stowage plan), the carrier's manifest with the customs declarations, and `new` with earlier documents. `merged`
    /// combines all `declarations`.
    fn cross_check(
        &self,
        case: &Inspection,
        new: Option<&PackedManifest>,
        declarations: &[PackedManifest],
        merged: &PackedManifest,
    ) -> Option<Finding> {
        let plan = declarations
            .iter()
            .find(|document| DocumentKind::of(document) == DocumentKind::Plan);
        let plan_difference = plan
            .and_then(|plan| undeclared_dangerous_goods(plan, merged))
            .or_else(|| mass_difference(case.planned_mass_g()?, merged))
            .filter(|_| declarations.iter().any(|document| declares_goods(document)));
        if let Some(detail) = plan_difference {
            return Some(Finding::typed(FindingCode::PlanDiffers, "manifest", detail));
        } else if let Some(detail) = declarant_differences(declarations) {
            return Some(Finding::typed(FindingCode::GoodsDiffer, "manifest", detail));
        }
        let new = new.filter(|_| !case.is_exercise())?;
        self.conflict_with_ended_visit(&case.equipment, new)
            .or_else(|| self.conflict_with_retracted_documents(&case.equipment, new, case.individual_declarations()))
    }

    /// Up to version 3, only goods that were declared late reopened a case.
    pub(in crate::ledger) fn legacy_amendment_needs_review(&self, findings: &[Finding]) -> Option<bool> {
        self.before(Rule::ReleasesAreGated)?;
        Some(findings.iter().any(|item| item.code == FindingCode::GoodsLate))
    }

    /// Up to version 3, the limit could drop a finding that needs a review.
    pub(in crate::ledger) fn legacy_findings_limit(&self, case: &Inspection) -> Option<usize> {
        self.before(Rule::ReleasesAreGated)?;
        Some(ANNOUNCEMENT_FINDINGS_MAX.saturating_sub(case.findings.len()))
    }
}
