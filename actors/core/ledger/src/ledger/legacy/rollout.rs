//! Observe-only lanes and canaries up to cluster version 5.

use portcullis_domain::id::LaneId;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    /// Up to version 5, neither a scan's lane nor a suspicious result made a conclusion binding.
    pub(in crate::ledger) fn legacy_is_conclusion_advisory(&self, case: &Inspection) -> Option<bool> {
        self.before(Rule::ScannersBelongToLanes)?;
        let needs_officer = self.is_rule_active(Rule::ReleasesAreGated) && case.needs_officer_ignoring_image_review();
        Some(self.may_be_advisory(case) && !needs_officer && self.is_pass_observed(case))
    }

    /// Up to version 5, a canary assessed only live passes.
    pub(in crate::ledger) fn legacy_measuring_lanes_if_ready(&self, case: &Inspection) -> Option<Vec<LaneId>> {
        self.before(Rule::ScannersBelongToLanes)?;
        let is_ready = case.pass_complete && !self.is_satisfied_by_scans(case);
        Some(Vec::from_iter(case.stage.lane().filter(|_| is_ready)))
    }
}
