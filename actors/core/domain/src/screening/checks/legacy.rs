//! Recognises visits that were decided before releases listed their checks.

use crate::screening::inspection::Inspection;

impl Inspection {
    /// Returns whether the visit has nothing that only cluster version 7 and later record.
    pub(crate) fn predates_checks(&self) -> bool {
        let concluded = self.conclusion.iter().map(|item| &item.verdict);
        let mut verdicts = concluded.chain(self.scans.iter().map(|item| &item.verdict));
        let measured = self.evidence.iter().flat_map(|item| &item.evidence.findings);
        let mut findings = measured.map(|item| &item.finding).chain(&self.findings);
        !self.live_passes.is_recorded()
            && self.waived_scan().is_none()
            && verdicts.all(|verdict| verdict.gaps.is_empty())
            && findings.all(|finding| finding.facts.is_none())
    }
}
