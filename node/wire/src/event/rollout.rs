//! Encodes the details of events about observe-only lanes and candidate policies.

use portcullis_domain::event::{Event, Leaf, events_outside};
use portcullis_domain::id::{EntryNo, PassNo};
use portcullis_domain::rollout::Side;
use portcullis_proto::v1::event::{self as of, Details};

use crate::announcement::encode_digest;
use crate::audience::Audience;
use crate::inspection::encode_evidence;
use crate::policy::encode_policy_for;
use crate::rollout::{encode_canary, encode_comparison, encode_evaluation, encode_fairness, encode_requirements};

/// Encodes an event of the `Rollout` area. Returns `None` for other events.
pub(super) fn encode_details(entry: EntryNo, leaf: &Leaf, audience: Audience) -> Option<Details> {
    Some(match &leaf.event {
        Event::LaneModeSet {
            lane,
            observe_only,
            reason,
        } => Details::LaneModeSet(of::LaneModeSet {
            lane: lane.0,
            observe_only: *observe_only,
            reason: reason.clone(),
        }),
        Event::PolicyProposed { policy, evaluation } => Details::PolicyProposed(of::PolicyProposed {
            policy: Some(encode_policy_for(audience, policy)),
            policy_sha256: encode_digest(&policy.digest()),
            evaluation: evaluation.as_ref().map(encode_evaluation),
        }),
        Event::PolicyApproved { policy, reason } => Details::PolicyApproved(of::PolicyApproved {
            policy_sha256: encode_digest(policy),
            reason: reason.clone(),
        }),
        Event::RolloutStarted { policy, canary, reason } => Details::RolloutStarted(of::RolloutStarted {
            policy_sha256: encode_digest(policy),
            canary: canary.as_ref().map(encode_canary),
            reason: reason.clone(),
        }),
        Event::RolloutStopped { policy, reason } => Details::RolloutStopped(of::RolloutStopped {
            policy_sha256: encode_digest(policy),
            reason: reason.clone(),
        }),
        Event::ShadowCompared { policy, comparisons } => Details::ShadowCompared(of::ShadowCompared {
            policy_sha256: encode_digest(policy),
            comparisons: comparisons.iter().map(encode_comparison).collect(),
        }),
        Event::CanaryAssessed {
            policy,
            evidence,
            comparison,
            ..
        } => Details::CanaryAssessed(of::CanaryAssessed {
            policy_sha256: encode_digest(policy),
            comparison: Some(encode_comparison(comparison)),
            evidence: Vec::from_iter(
                evidence
                    .iter()
                    .map(|item| encode_evidence(item, entry, PassNo(0), leaf.at)),
            ),
        }),
        Event::CanaryRolledBack {
            policy,
            side,
            held,
            containers,
        } => Details::CanaryRolledBack(of::CanaryRolledBack {
            policy_sha256: encode_digest(policy),
            above: *side == Side::Above,
            held: *held,
            containers: *containers,
        }),
        Event::FairnessChecked { policy, check } => Details::FairnessChecked(of::FairnessChecked {
            policy_sha256: encode_digest(policy),
            check: Some(encode_fairness(*check)),
        }),
        Event::RolloutRequirementsSet { requirements, reason } => {
            Details::RolloutRequirementsSet(of::RolloutRequirementsSet {
                requirements: Some(encode_requirements(*requirements)),
                reason: reason.clone(),
            })
        }
        events_outside!(Rollout) => return None,
    })
}
