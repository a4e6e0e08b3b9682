//! Arrivals and moves in cluster version 4.

use portcullis_domain::id::TerminalId;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;
use crate::ledger::visits::{RELEASE_TRUSTED_MS, is_export};

impl Ledger {
    /// Up to version 4, the policy could not require a gate-in.
    pub(in crate::ledger) fn legacy_expects_gate_in(&self, case: &Inspection) -> Option<bool> {
        self.before(Rule::ReportsAreReconciled)?;
        Some(self.terminal_reports_gate_ins(case) && !case.was_handled() && is_export(case))
    }

    /// In version 4, even a first arrival at another terminal needed a permit.
    pub(in crate::ledger) fn legacy_may_arrive_at(&self, case: &Inspection, to: &TerminalId) -> Option<bool> {
        self.before(Rule::ReportsAreReconciled)?;
        Some(self.is_permitted_destination(case, to))
    }

    /// Version 4 stored no reports, so it logged a plan's changed mass with the move.
    pub(in crate::ledger) fn legacy_planned_mass_g(&self, case: &Inspection, reported_g: Option<u64>) -> Option<u64> {
        self.before(Rule::ReportsAreReconciled)?;
        reported_g.filter(|mass| Some(*mass) != case.planned_mass_g())
    }

    /// Version 4 trusted a release equally long against announcements with and without a document.
    pub(in crate::ledger) fn legacy_release_trusted_ms(&self) -> Option<u64> {
        self.before(Rule::ReportsAreReconciled)?;
        Some(RELEASE_TRUSTED_MS)
    }
}
