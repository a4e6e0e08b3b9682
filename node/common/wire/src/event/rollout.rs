//! Encodes the details of events about observe-only lanes and candidate policies.

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{EntryNo, PassNo};
use portcullis_domain::rollout::Side;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::encode_digest;
use crate::audience::Audience;
use crate::inspection::encode_evidence;
use crate::policy::encode_policy_for;
use crate::rollout::{encode_canary, encode_comparison, encode_evaluation, encode_fairness, encode_requirements};

/// Encodes an event of the `Rollout` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(entry: EntryNo, leaf: &Leaf, audience: Audience) -> Option<Details> {
    Some(match &leaf.event {
        Event::PolicyProposed { policy, evaluation } => Details::PolicyProposed(pb_event::PolicyProposed {
            policy: Some(encode_policy_for(audience, policy)),
            policy_sha256: encode_digest(&policy.digest()),
            evaluation: evaluation.as_ref().map(encode_evaluation),
        }),
        Event::RolloutStarted { policy, canary, reason } => Details::RolloutStarted(pb_event::RolloutStarted {
            policy_sha256: encode_digest(policy),
            canary: canary.as_ref().map(encode_canary),
            reason: reason.clone(),
        }),
        Event::ShadowCompared { policy, comparisons } => Details::ShadowCompared(pb_event::ShadowCompared {
            policy_sha256: encode_digest(policy),
            comparisons: comparisons.iter().map(encode_comparison).collect(),
        }),
        Event::CanaryAssessed {
            policy,
            evidence,
            comparison,
            ..
        } => Details::CanaryAssessed(pb_event::CanaryAssessed {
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
            held: held_count,
            containers,
        } => Details::CanaryRolledBack(pb_event::CanaryRolledBack {
            policy_sha256: encode_digest(policy),
            // Whether the candidate's hold rate was above the allowed range, as opposed to below it.
            above: *side == Side::Above,
            held: *held_count,
            containers: *containers,
        }),
        Event::FairnessChecked { policy, check } => Details::FairnessChecked(pb_event::FairnessChecked {
            policy_sha256: encode_digest(policy),
            check: Some(encode_fairness(*check)),
        }),
        Event::RolloutRequirementsSet { requirements, reason } => {
            Details::RolloutRequirementsSet(pb_event::RolloutRequirementsSet {
                requirements: Some(encode_requirements(*requirements)),
                reason: reason.clone(),
            })
        }
        _ => return None,
    })
}
