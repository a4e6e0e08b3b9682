//! Candidate policies, and the promotion criteria that they must meet before deciding any container. See
//! [`UnmetCriterion`].
//!
//! A candidate runs *in shadow* when its verdicts are only compared with those of the active policy.

use std::fmt;
use std::sync::Arc;

use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, Principal, Timestamp};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::Policy;
use portcullis_domain::rollout::{Evaluation, FairnessCheck, Requirements};

use super::Candidate;
use crate::ledger::policies::invalid_policy_refusal;
use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger};

/// The rollback window: for this long after an activation, the previous policy is exempt from the promotion criteria.
const ROLLBACK_WINDOW_MS: u64 = 7 * 24 * 3600 * 1000;
/// The maximum number of approvals stored per candidate.
const APPROVALS_MAX: usize = 16;

/// A promotion criterion that a policy has not met.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnmetCriterion {
    /// The policy has no evaluation.
    Evaluation,
    /// The shadow time still required, in milliseconds.
    ShadowTime(u64),
    /// The number of containers still to be compared in shadow.
    ShadowContainers(u64),
    /// No second person has approved the policy.
    SecondApprover,
    /// A fairness check on at least this many shadow containers is required.
    FairnessCheck(u64),
    /// The latest fairness check found this many disparities.
    Disparities(u32),
}

impl fmt::Display for UnmetCriterion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.detail().fmt(f)
    }
}

impl UnmetCriterion {
    fn detail(&self) -> Detail {
        match *self {
            Self::Evaluation => detail!("criterion-evaluation"),
            Self::ShadowTime(ms) => {
                let (count, unit) = match ms.div_ceil(1000) {
                    seconds @ ..120 => (seconds, "s"),
                    seconds @ ..7200 => (seconds.div_ceil(60), "min"),
                    seconds => (seconds.div_ceil(3600), "h"),
                };
                detail!("criterion-shadow-time", count, unit)
            }
            Self::ShadowContainers(1) => detail!("criterion-shadow-container"),
            Self::ShadowContainers(count) => detail!("criterion-shadow-containers", count),
            Self::SecondApprover => detail!("criterion-second-approver"),
            Self::FairnessCheck(count) => detail!("criterion-fairness-check", count),
            Self::Disparities(count) => detail!("criterion-disparities", count),
        }
    }
}

impl Ledger {
    /// Returns the unmet criteria that prevent `by` from putting a policy into effect at `now`. If `by` is `None`, any
    /// approval counts.
    pub fn unmet_promotion_criteria(
        &self,
        policy: &Digest,
        by: Option<&Principal>,
        now: Timestamp,
    ) -> Vec<UnmetCriterion> {
        let (required, candidate) = (self.rollout.requirements, self.rollout.candidates.get(policy));
        let remaining_ms = required.shadow_ms.saturating_sub(self.rollout.shadow_ms(policy, now));
        let compared_containers = candidate.map_or(0, |progress| progress.shadow_containers);
        let remaining_containers = required.shadow_containers.saturating_sub(compared_containers);
        // A name's origins are all identities that could have acted under it. An approval counts only if the approver
        // shares no origin with the caller.
        let caller_origins = by.map(|by| self.origins_of(by)).unwrap_or_default();
        let mut approvals = candidate.iter().flat_map(|progress| &progress.approvals);
        let approved = approvals.any(|(_, origins)| !origins.iter().any(|origin| caller_origins.contains(origin)));
        let evaluated = candidate.is_some_and(|progress| progress.evaluation.is_some());
        let (min_containers, check) = (
            required.fairness_containers,
            candidate.and_then(|progress| progress.fairness),
        );
        let (checked, disparities) = check.map_or((0, 0), |check| (check.containers, check.disparities));
        [
            (required.evaluation && !evaluated, UnmetCriterion::Evaluation),
            (remaining_ms > 0, UnmetCriterion::ShadowTime(remaining_ms)),
            (
                remaining_containers > 0,
                UnmetCriterion::ShadowContainers(remaining_containers),
            ),
            (required.second_approver && !approved, UnmetCriterion::SecondApprover),
            (checked < min_containers, UnmetCriterion::FairnessCheck(min_containers)),
            (
                min_containers > 0 && disparities > 0,
                UnmetCriterion::Disparities(disparities),
            ),
        ]
        .into_iter()
        .filter_map(|(unmet, criterion)| unmet.then_some(criterion))
        .collect()
    }

    /// Refuses a policy that does not meet the promotion criteria, unless this is a rollback.
    pub(in crate::ledger) fn check_promotion_criteria(&self, by: &Principal, policy: &Policy) -> Result<(), Refusal> {
        let digest = policy.digest();
        let unmet = self.unmet_promotion_criteria(&digest, Some(by), self.now);
        if unmet.is_empty() || self.rollback_target() == Some(digest) {
            return Ok(());
        }
        let unmet: Vec<_> = unmet.iter().map(UnmetCriterion::detail).collect();
        let detail = detail!(
            "policy-criteria-unmet",
            policy = policy.name,
            criteria = Value::list(", ", &unmet)
        );
        Err(Refusal::typed(RefusalReason::CheckpointUnmet, "policy", detail))
    }

    /// Returns the candidates that are due for a fairness check, each with its shadow container count. A check is due
    /// when the count reaches the required number, and again each time it grows by 10%.
    pub fn due_fairness_checks(&self) -> impl Iterator<Item = (Digest, u64)> {
        let min_containers = self.rollout.requirements.fairness_containers;
        self.rollout.candidates.iter().filter_map(move |(digest, candidate)| {
            let sufficient_check = candidate.fairness.filter(|check| check.containers >= min_containers);
            let next_due =
                sufficient_check.map_or(min_containers, |check| check.containers + check.containers.div_ceil(10));
            (min_containers > 0 && candidate.shadow_containers >= next_due)
                .then_some((*digest, candidate.shadow_containers))
        })
    }

    /// Records a fairness check, unless the stored check covers at least as many containers. This discards stale checks
    /// from a former leader.
    pub(in crate::ledger) fn record_fairness(&self, policy: Digest, check: FairnessCheck) -> Result<Decision, Refusal> {
        let (candidate, _) = self.require_candidate(policy)?;
        if check.containers > candidate.shadow_containers {
            let detail = detail!("policy-shadow-too-short", containers = candidate.shadow_containers);
            return Err(Refusal::typed(RefusalReason::StalePlan, "check.containers", detail));
        }
        match candidate
            .fairness
            .is_some_and(|stored| stored.containers >= check.containers)
        {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::FairnessChecked { policy, check }),
        }
    }

    /// Returns the previous policy if the rollback window is still open.
    fn rollback_target(&self) -> Option<Digest> {
        let active = self.policies.active()?;
        let recent = self.now.millis_since(self.policies.activations().get(&active)?.at) <= ROLLBACK_WINDOW_MS;
        let earlier = self
            .policies
            .activations()
            .iter()
            .filter(|(digest, _)| **digest != active);
        let (previous, _) = earlier.max_by_key(|(_, activation)| activation.entry)?;
        recent.then_some(*previous)
    }

    pub(super) fn propose_policy(
        &self,
        policy: Arc<Policy>,
        evaluation: Option<Evaluation>,
    ) -> Result<Decision, Refusal> {
        policy.check().map_err(invalid_policy_refusal)?;
        evaluation.as_ref().map(check_evaluation).transpose()?;
        self.check_models(&policy)?;
        let digest = policy.digest();
        let is_unchanged = |candidate: &Candidate| evaluation.is_none() || candidate.evaluation == evaluation;
        if self.policies.active() == Some(digest) || self.rollout.candidates.get(&digest).is_some_and(is_unchanged) {
            return Decision::no_change(Answer::Done);
        }
        Decision::event(Event::PolicyProposed { policy, evaluation })
    }

    pub(super) fn approve_policy(&self, by: &Principal, policy: Digest, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let approvals = &self.require_candidate(policy)?.0.approvals;
        if approvals.iter().any(|(_, origins)| *origins == self.origins_of(by)) {
            return Decision::no_change(Answer::Done);
        }
        if approvals.len() >= APPROVALS_MAX {
            let detail = detail!("policy-approvals-limit", max = APPROVALS_MAX);
            return Err(Refusal::typed(RefusalReason::TooMany, "sha256", detail));
        }
        Decision::event(Event::PolicyApproved { policy, reason })
    }

    pub(super) fn set_rollout_requirements(
        &self,
        requirements: Requirements,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        match self.rollout.requirements == requirements {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::RolloutRequirementsSet { requirements, reason }),
        }
    }

    pub(super) fn require_candidate(&self, digest: Digest) -> Result<(&Candidate, &Policy), Refusal> {
        match (self.rollout.candidates.get(&digest), self.policies.get(&digest)) {
            (Some(candidate), Some(policy)) => Ok((candidate, policy)),
            (_, Some(policy)) if self.policies.active() == Some(digest) => {
                let detail = detail!("policy-already-active", name = policy.name);
                Err(Refusal::typed(RefusalReason::InvalidArgument, "sha256", detail))
            }
            _ => {
                let detail = detail!("policy-candidate-unknown", digest);
                Err(Refusal::typed(RefusalReason::UnknownPolicy, "sha256", detail))
            }
        }
    }
}

fn check_evaluation(evaluation: &Evaluation) -> Result<(), Refusal> {
    // `honest` is the number of compliant containers tested, and `held` is how many of them the policy held.
    let (field, detail) = if evaluation.honest == 0 {
        ("honest", detail!("evaluation-without-compliant"))
    } else if evaluation.held > evaluation.honest {
        ("held", detail!("evaluation-held-count"))
    } else if evaluation.detected > evaluation.threats {
        ("detected", detail!("evaluation-detected-count"))
    } else if !evaluation.interval.is_valid() {
        ("interval", detail!("evaluation-band-range"))
    } else {
        return Ok(());
    };
    let field = format!("evaluation.{field}");
    Err(Refusal::typed(RefusalReason::InvalidArgument, field, detail))
}
