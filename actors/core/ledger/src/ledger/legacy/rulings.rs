//! Officers' rulings and analysts' readings up to cluster version 5.

use portcullis_domain::id::Principal;
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::ruling::Awaited;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;
use crate::ledger::image_review::OpenReview;
use crate::ledger::validation::refuse;

impl Ledger {
    /// In version 5, neither of two analysts who disagreed could arbitrate.
    pub(in crate::ledger) fn legacy_is_repeat_reading(&self, by: &Principal, open: &OpenReview) -> Option<bool> {
        self.before(Rule::OfficersConcede)?;
        Some(open.review.all_readings().any(|earlier| earlier.by == *by))
    }

    /// Up to version 5, neither of two officers who disagreed could concede.
    pub(in crate::ledger) fn legacy_is_repeat_ruling(&self, by: &Principal, pending: &Awaited) -> Option<bool> {
        self.before(Rule::OfficersConcede)?;
        Some(pending.has_ruling_by(by))
    }

    /// Up to version 4, a hit did not allow a seizure from review. In version 1, a release was final.
    pub(in crate::ledger) fn legacy_ruling_stage(
        &self,
        inspection: &Inspection,
        ruling: Ruling,
    ) -> Option<Result<(), Refusal>> {
        self.before(Rule::HitsAllowSeizure)?;
        let may_be_held_again = self.is_rule_active(Rule::DeclarationsAreJudged);
        let allowed = match inspection.stage {
            Stage::UnderReview => matches!(ruling, Ruling::Release | Ruling::Hold),
            Stage::Held => matches!(ruling, Ruling::Release | Ruling::Seize),
            Stage::Released | Stage::Observed => ruling == Ruling::Hold && may_be_held_again,
            _ => false,
        };
        if allowed {
            return Some(Ok(()));
        }
        let released_clause = may_be_held_again.then(|| detail!("v2-ruling-may-hold"));
        let (no, stage) = (inspection.no, inspection.stage);
        let detail = detail!("v2-ruling-wrong-stage", inspection = no, stage, released_clause);
        Some(refuse(RefusalReason::WrongStage, "inspection", detail))
    }
}
