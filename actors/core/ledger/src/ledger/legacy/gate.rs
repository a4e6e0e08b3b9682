//! The release gate up to cluster version 5.

use portcullis_domain::detail::Detail;
use portcullis_domain::gate::Blocker;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    /// Returns only the blockers that versions 1 to 5 each enforced.
    pub(in crate::ledger) fn legacy_case_blockers(&self, case: &Inspection) -> Option<Vec<Blocker>> {
        self.before(Rule::EvidenceIsAwaited)?;
        if case.stage == Stage::Released && self.is_rule_active(Rule::ReportsAreReconciled) && !case.is_exercise() {
            return Some(self.blockers_since_release(case));
        }
        let mut blockers = case.blockers(self.pending_selection(case));
        blockers.retain(|blocker| *blocker != Blocker::Unscreened || self.is_rule_active(Rule::ReportsAreReconciled));
        if !self.is_rule_active(Rule::ReleasesAreGated) && !blockers.is_empty() {
            blockers.retain(|blocker| !blocker.is_overridable_in_emergency());
            blockers.extend((blockers.is_empty() && case.stage != Stage::Observed).then_some(Blocker::Decision));
        }
        Some(blockers)
    }

    /// Returns the text of version 3 for a refused release. It is stored in snapshots, so it must not change.
    pub(in crate::ledger) fn legacy_release_refusal(&self, first: Blocker) -> Option<Detail> {
        self.before(Rule::ReleasesAreGated)?;
        Some(match first {
            Blocker::Hold => detail!("v3-release-on-hold"),
            _ => detail!("v3-release-examination-due"),
        })
    }

    /// Up to version 3, an observe-only lane's result could not be revoked.
    pub(in crate::ledger) fn legacy_is_revocable(&self, case: &Inspection) -> Option<bool> {
        self.before(Rule::ReleasesAreGated)?;
        Some(case.stage == Stage::Released || case.awaits_only_analyst())
    }
}
