//! Requests and the comparison of documents up to cluster version 5.

use crate::base::finding::Finding;
use crate::base::version::Rule;
use crate::freight::manifest::packed::PackedManifest;
use crate::ledger::Ledger;
use crate::ledger::announcements::filter_unread_text_findings;
use crate::ledger::reports::RequestContext;
use crate::log::command::ExternalBody;
use crate::log::outcome::Outcome;

impl Ledger {
    /// Applies a request without storing reports. Up to version 3, it had no side effects on the visit either.
    pub(in crate::ledger) fn legacy_request(
        &mut self,
        request: &mut RequestContext<'_>,
        body: &ExternalBody,
    ) -> Option<Outcome> {
        self.before(Rule::ReportsAreReconciled)?;
        if self.is_rule_active(Rule::VisitsAreTracked) {
            return Some(self.apply_without_reconciling(request, body.clone()));
        }
        let decision = self.decide_external(request.source, request.principal, body.clone());
        Some(self.apply_decision(request.by.clone(), decision, request.leaves))
    }

    /// Version 5 compared without a baseline. Earlier versions had no table of differences.
    pub(in crate::ledger) fn legacy_is_harmless_correction(
        &self,
        new: &PackedManifest,
        old: &PackedManifest,
    ) -> Option<bool> {
        self.before(Rule::ReleasesCoverOneLoad)?;
        Some(self.is_rule_active(Rule::ReportsAreReconciled) && self.is_harmless_against(new, old, None))
    }

    /// Up to version 4, a reviewed finding did not count as new in another document.
    pub(in crate::ledger) fn legacy_unread_text_findings(&self, document_findings: &[Finding]) -> Option<Vec<Finding>> {
        self.before(Rule::ReportsAreReconciled)?;
        Some(filter_unread_text_findings(document_findings).collect())
    }
}
