//! Decides when the policy requires a rescan ("second look"), and how long a container waits for it.

use super::{Decision, Ledger};
use crate::base::id::Timestamp;
use crate::base::refusal::{Refusal, RefusalReason};
use crate::base::version::Rule;
use crate::log::event::Event;
use crate::screening::fusion::Verdict;
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::{Policy, Tier};
use crate::screening::rescan::{LookAgain, worth_another};
use crate::sensing::evidence::Modality;

impl Ledger {
    /// Returns the rescan that a container needs after its pass, before `verdict` can become its conclusion.
    ///
    /// Returns `None` if the container was already rescanned, the policy requires no rescan, or no open lane at its
    /// terminal has the required sensor.
    pub fn second_look_due(&self, case: &Inspection, policy: &Policy, verdict: &Verdict) -> Option<LookAgain> {
        // No rescan follows a canary assessment, which comes after the last pass, or a pass on an observe-only lane,
        // which cannot redirect containers.
        let last_pass = case.rollout.assessment.is_some() || self.only_observes(case);
        let has_passed = || matches!(case.stage, Stage::InPass { .. }) || self.may_look_again_after_scans(case);
        if last_pass || case.second_look.is_some() || !has_passed() {
            return None;
        }
        let evidence = case.evidence_at(&case.evidence_set());
        let adrift = self.charts.adrift();
        // A pending image review must not suppress the rescan.
        let only_unread = verdict.is_only_blocked() && !case.needs_more_than_analyst();
        let unblocked = only_unread.then(|| verdict.without_outstanding());
        let verdict = unblocked.as_ref().unwrap_or(verdict);
        let again = worth_another(policy, &case.as_case(&evidence, self.now, &adrift), verdict)?;
        self.can_look_again(case, again.with).then_some(again)
    }

    /// Whether a container is eligible for a rescan because its scans replaced its first pass. Suspicious scans are
    /// excluded: they need an officer whatever a rescan shows.
    pub(super) fn may_look_again_after_scans(&self, case: &Inspection) -> bool {
        self.holds(Rule::AllPassesCount)
            && case.suspicion() == Tier::Release
            && self.is_satisfied_by_scans(case)
            && case.passes.0 == 0
            && case.weighed_scans().all(|one| one.scan.origin.lane().is_some())
    }

    /// Whether a container's pending rescan should be abandoned, because it has timed out by `now` or no lane can
    /// perform it.
    pub fn gave_up_second_look(&self, case: &Inspection, now: Timestamp) -> bool {
        let waits = matches!(case.stage, Stage::Queued | Stage::Profiled);
        case.second_look
            .as_ref()
            .is_some_and(|look| waits && (now >= look.ends || !self.can_look_again(case, look.with)))
    }

    fn can_look_again(&self, case: &Inspection, with: Modality) -> bool {
        self.lanes.values().any(|lane| {
            lane.open
                && !self.is_observe_only(lane.spec.id)
                && lane.spec.scheduled
                && lane.spec.terminal == case.terminal
                && self.lane_has(lane, &[with])
 // An exercise has no truck that an installed scanner could measure.
 && (!case.is_simulated() || lane.spec.modalities().contains(&with))
        })
    }

    pub(super) fn look_again(&self, case: &Inspection, policy: &Policy, verdict: Verdict) -> Result<Decision, Refusal> {
        let Some(again) = self.second_look_due(case, policy, &verdict) else {
            return Err(Refusal::new(
                RefusalReason::StalePlan,
                "inspection",
                format!(
                    "a second look at {} is not due: it had one, the policy wants none, or no lane can take it",
                    case.no
                ),
            ));
        };
        Decision::event(Event::SecondLookGranted {
            inspection: case.no,
            equipment: case.equipment.clone(),
            with: again.with,
            verdict,
            ends: self.now.plus_millis(u64::from(again.wait_s) * 1_000),
        })
    }
}
