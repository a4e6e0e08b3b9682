//! How much of an event callers outside customs may see. They must not learn how and why containers are selected.

use crate::base::finding::{Finding, FindingCode};
use crate::cluster::alarm::AlarmKey;
use crate::screening::policy::Policy;

/// How much of an event is disclosed to an audience. Only [`Disclosure::Whole`] includes the raw bytes of the log entry
/// (the leaf).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disclosure {
    /// Everything.
    Whole,
    /// Everything except an alarm's text and the confidential parts of a policy: selection rates, thresholds and
    /// responses to conflicting reports (`differences`).
    Redacted,
    /// The event's kind, the container, its clearance, and where it has to go or who picked it up. Omits the actor,
    /// reasons and screening results.
    PublicFields,
    /// Only the container and its clearance. An event that does not change the clearance is withheld instead.
    Clearance,
    /// Only the existence of the entry.
    Withheld,
}

impl Disclosure {
    pub(super) fn of_findings(findings: &[Finding]) -> Self {
        if findings.iter().any(Finding::is_for_customs_only) {
            Self::Clearance
        } else {
            Self::Whole
        }
    }

    pub(super) fn of_policy(policy: &Policy) -> Self {
        let is_confidential =
            policy.selection.is_some() || !policy.differences.is_empty() || policy.image_review.is_some();
        if is_confidential { Self::Redacted } else { Self::Whole }
    }

    pub(super) fn of_alarm(alarm: &AlarmKey) -> Self {
        if alarm.is_confidential() {
            Self::Redacted
        } else {
            Self::Whole
        }
    }
}

impl Finding {
    /// Returns whether a finding on a visit would tell a terminal why customs stops the container.
    pub fn is_for_customs_only(&self) -> bool {
        use FindingCode::{InputAwaited, InputOverdue, InputReceived, ReleaseInDoubt};
        matches!(self.code, ReleaseInDoubt | InputAwaited | InputOverdue | InputReceived) || self.marks_odd_load()
    }
}

impl AlarmKey {
    /// Returns whether an alarm's texts are restricted to customs roles. Its name is never restricted, because
    /// operators must be able to escalate it.
    pub fn is_confidential(&self) -> bool {
        matches!(
            self,
            Self::List(_)
                | Self::Partner(_)
                | Self::Draw
                | Self::Fairness
                | Self::Rollout(_)
                | Self::Late(_)
                | Self::Alone(_)
                | Self::Collector(_)
                | Self::Scan(_)
                | Self::ImageReview(_)
        )
    }
}
