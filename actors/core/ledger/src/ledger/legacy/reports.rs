//! Requests and the comparison of documents up to cluster version 7.

use portcullis_domain::command::ExternalBody;
use portcullis_domain::detail::Detail;
use portcullis_domain::finding::Finding;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::outcome::Outcome;
use portcullis_domain::policy::{Difference, Response};
use portcullis_domain::report::{Report, ReportKind};
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;
use crate::ledger::announcements::filter_unread_text_findings;
use crate::ledger::reports::{REPORTS_MAX, RequestContext};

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

    /// Up to version 7, a changed seal, mass or bill and a refused document were only noted by default.
    pub(in crate::ledger) fn legacy_default_response(&self, difference: Difference) -> Option<Response> {
        self.before(Rule::ReleasesFollowLoads)?;
        let kinds = [
            Difference::Seal,
            Difference::Mass,
            Difference::Refused,
            Difference::Bill,
        ];
        kinds.contains(&difference).then_some(Response::Note)
    }

    /// Up to version 7, another terminal's refused document was stored with the visit, and could revoke its release.
    pub(in crate::ledger) fn legacy_stores_foreign_report(&self, case: &Inspection, report: &Report) -> Option<bool> {
        self.before(Rule::OnlyCustomsStopsForeignCargo)?;
        Some(report.kind == ReportKind::Refused && case.reports.len() < REPORTS_MAX / 2)
    }

    /// Up to version 7, another terminal's report of an exit suspended the release.
    pub(in crate::ledger) fn legacy_suspends_for_foreign_exit(&self, alarm_facts: &Detail) -> bool {
        self.before(Rule::OnlyCustomsStopsForeignCargo).is_some()
            && alarm_facts.find("exit-from-other-terminal").is_some()
    }

    /// Up to version 4, a reviewed finding did not count as new in another document.
    pub(in crate::ledger) fn legacy_unread_text_findings(&self, document_findings: &[Finding]) -> Option<Vec<Finding>> {
        self.before(Rule::ReportsAreReconciled)?;
        Some(filter_unread_text_findings(document_findings).collect())
    }
}
