//! Missing evidence and lifted holds up to cluster version 6.

use portcullis_domain::checks::Gap;
use portcullis_domain::gate::Blocker;
use portcullis_domain::inspection::{Conclusion, Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    /// Verdicts recorded no gaps.
    pub(in crate::ledger) fn legacy_gaps(&self) -> Option<Vec<Gap>> {
        self.before(Rule::ReleasesListChecks)?;
        Some(Vec::new())
    }

    /// Missing evidence was a blocker only if it was the conclusion's sole reason.
    pub(in crate::ledger) fn legacy_lacks_required_check(&self, case: &Inspection) -> Option<bool> {
        self.before(Rule::ReleasesListChecks)?;
        Some(case.stage == Stage::UnderReview && case.awaits_late_evidence())
    }

    /// One officer could decide without required evidence.
    pub(in crate::ledger) fn legacy_is_overridable(&self, blocker: Blocker) -> Option<bool> {
        self.before(Rule::ReleasesListChecks)?;
        Some(blocker.is_overridable_in_emergency() && blocker != Blocker::MissingEvidence)
    }

    /// A hold at the time of the conclusion still counted after it was lifted.
    pub(in crate::ledger) fn legacy_concluded_tier(&self, conclusion: &Conclusion) -> Option<Tier> {
        self.before(Rule::ReleasesListChecks)?;
        Some(conclusion.verdict.tier)
    }

    /// Returns the conclusion's tier if only such a hold explains it.
    pub(in crate::ledger) fn legacy_tier_with_hold(&self, case: &Inspection) -> Option<Tier> {
        let is_replaced = case.visit.lane_work.completion.is_some() && case.was_held_only_for_missing_evidence();
        let conclusion = case.conclusion.as_ref().filter(|_| !is_replaced)?;
        self.legacy_concluded_tier(conclusion)
            .filter(|tier| *tier > case.tier_without_lifted_hold(&conclusion.verdict))
    }
}
