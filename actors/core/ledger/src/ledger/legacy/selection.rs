//! Selection in cluster versions 3 to 5.

use std::sync::Arc;

use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::selection::Selection;
use portcullis_domain::version::Rule;

use crate::ledger::targeting::evolve::drop_dismissed_hits;
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    /// Completes a withdrawn visit's selection up to version 4. Version 3 carried dismissed hits over too.
    pub(in crate::ledger) fn legacy_carry_over(&self, case: &Inspection, selection: &mut Arc<Selection>) -> Option<()> {
        self.before(Rule::ReportsAreReconciled)?;
        Arc::make_mut(selection).controls.review |= self.needs_review(case);
        if self.is_rule_active(Rule::ReleasesAreGated) {
            drop_dismissed_hits(case, selection);
        }
        Some(())
    }

    /// Up to version 5, an officer could not order a rescan.
    pub(in crate::ledger) fn legacy_rescan_order(&self, no: InspectionNo) -> Option<Result<Decision, Refusal>> {
        self.before(Rule::EvidenceIsAwaited)?;
        let detail = detail!("v5-referral-already-scanned", inspection = no);
        Some(refuse(RefusalReason::WrongStage, "inspection", detail))
    }

    /// Version 3 checked only for contradictory declarations.
    pub(in crate::ledger) fn legacy_needs_review(&self, case: &Inspection) -> Option<bool> {
        self.before(Rule::ReleasesAreGated)?;
        let mut codes = case.findings.iter().map(|finding| finding.code);
        Some(codes.any(|code| matches!(code, FindingCode::GoodsDiffer | FindingCode::GoodsLate)))
    }
}
