//! Whether a case is suspected, and of what kind the suspicion is.

use crate::screening::fusion::{Reason, Verdict};
use crate::screening::image_review::ImageVerdict;
use crate::screening::inspection::Inspection;
use crate::screening::policy::Tier;
use crate::screening::selection::{Channel, Ground};

impl Inspection {
    /// Whether `verdict` flags the container because of sensor measurements, rather than only documents or missing
    /// evidence.
    pub fn is_flagged_by_sensors(&self, verdict: &Verdict) -> bool {
        let measured = || {
            self.evidence
                .iter()
                .filter(|record| record.evidence.modality.is_measured())
        };
        let mut hold_reasons = verdict.reasons.iter().filter(|reason| reason.tier() > Tier::Release);
        hold_reasons.any(|reason| match reason {
            Reason::Score { .. } => measured().next().is_some(),
            Reason::Found { code, .. } => measured()
                .flat_map(|record| &record.evidence.findings)
                .any(|noted| noted.finding.code == *code),
            _ => false,
        })
    }

    /// Whether a binding conclusion flags the container because of sensor measurements.
    pub fn has_suspicious_conclusion(&self) -> bool {
        !self.rollout.observed
            && self
                .conclusion
                .as_ref()
                .is_some_and(|conclusion| self.is_flagged_by_sensors(&conclusion.verdict))
    }

    /// Returns the suspicion that only an officer can clear. A notice can be withdrawn and an unreadable image
    /// replaced, and either may release the container at once.
    pub fn lasting_suspicion(&self) -> Tier {
        let scans = self
            .scans
            .iter()
            .filter(|item| !item.scan.is_notice() || item.suspicion == Tier::Exam);
        let reviews = self
            .image_reviews
            .iter()
            .filter(|item| item.is_adverse() && item.outcome == Some(ImageVerdict::Suspicious));
        scans
            .map(|item| item.suspicion)
            .chain(reviews.map(|_| Tier::Review))
            .fold(Tier::Release, Tier::max)
    }

    /// Whether an officer has referred the container for an examination that is still pending.
    pub fn is_referred_for_examination(&self) -> bool {
        let mut grounds = self.targeting.selection.iter().flat_map(|selection| &selection.grounds);
        self.targeting.examination_due && grounds.any(|ground| *ground == Ground::Referral(Channel::Examination))
    }
}
