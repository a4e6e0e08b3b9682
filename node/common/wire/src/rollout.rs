//! Conversions for the requests and state of a phased policy rollout.

use std::cmp::Reverse;

use portcullis_domain::command::{ExternalBody, ExternalCommand, RolloutCommand};
use portcullis_domain::explanation::describe_reason;
use portcullis_domain::id::{Digest, LaneId, Timestamp};
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::rollout::{Band, Canary, Comparison, Evaluation, FairnessCheck, Requirements, Side};
use portcullis_ledger::{Ending, Ledger, Run};
use portcullis_proto::v1 as pb;

use crate::announcement::encode_digest;
use crate::context::decode_context;
use crate::invalid::{self, InvalidField};
use crate::policy::{decode_candidate_policy, encode_activation};
use crate::vocabulary::encode_tier;

/// The maximum number of lanes in a canary.
const LANES_MAX: usize = 1024;

type CommandResult = Result<ExternalCommand, InvalidField>;

/// Decodes a request to propose a candidate policy.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_propose_policy(request: pb::ProposePolicyRequest) -> CommandResult {
    let context = decode_context(request.context)?;
    let evaluation = request.evaluation.as_ref().map(decode_evaluation);
    Ok(context.command(ExternalBody::Rollout(RolloutCommand::Propose {
        policy: decode_candidate_policy(request.policy)?.into(),
        evaluation: evaluation.transpose()?,
    })))
}

pub(crate) fn decode_evaluation(evaluation: &pb::PolicyEvaluation) -> Result<Evaluation, InvalidField> {
    Ok(Evaluation {
        report: invalid::digest("evaluation.report_sha256", &evaluation.report_sha256)?,
        // The number of compliant containers in the test. `held` counts those of them that the policy held.
        honest: evaluation.honest,
        held: evaluation.held,
        interval: decode_band("evaluation.interval", evaluation.interval)?,
        threats: evaluation.threats,
        detected: evaluation.detected,
    })
}

/// Decodes a request to approve a candidate.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_approve_policy(request: pb::ApprovePolicyRequest) -> CommandResult {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::Rollout(RolloutCommand::Approve {
        policy: invalid::digest("sha256", &request.sha256)?,
        reason: invalid::reason(request.reason)?,
    })))
}

/// Decodes a request to run a candidate policy as a shadow (only compared with the active policy) or as a canary
/// (deciding a share of the containers).
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_start_rollout(request: pb::StartRolloutRequest) -> CommandResult {
    let context = decode_context(request.context)?;
    let canary = request.canary.map(|spec| {
        Ok::<_, InvalidField>(Canary {
            share_ppm: spec.share_ppm,
            lanes: invalid::bounded_list("canary.lanes", spec.lanes, LANES_MAX, |lane| Ok(LaneId(lane)))?,
            band: decode_band("canary.band", spec.band)?,
        })
    });
    Ok(context.command(ExternalBody::Rollout(RolloutCommand::Start {
        policy: invalid::digest("sha256", &request.sha256)?,
        canary: canary.transpose()?,
        reason: invalid::bounded_text("reason", request.reason, TEXT_MAX)?,
    })))
}

/// Decodes a request to stop the running rollout.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_stop_rollout(request: pb::StopRolloutRequest) -> CommandResult {
    let context = decode_context(request.context)?;
    let reason = invalid::reason(request.reason)?;
    Ok(context.command(ExternalBody::Rollout(RolloutCommand::Stop { reason })))
}

/// Decodes a request to set the requirements for activating a policy.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_set_requirements(request: pb::SetRolloutRequirementsRequest) -> CommandResult {
    let context = decode_context(request.context)?;
    let required = invalid::required("requirements", request.requirements)?;
    Ok(context.command(ExternalBody::Rollout(RolloutCommand::Require {
        requirements: Requirements {
            evaluation: required.evaluation,
            shadow_ms: required.shadow_ms,
            shadow_containers: required.shadow_containers,
            second_approver: required.second_approver,
            fairness_containers: required.fairness_containers,
        },
        reason: invalid::reason(request.reason)?,
    })))
}

/// Decodes a request to set the mode of a lane.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_set_lane_mode(request: pb::SetLaneModeRequest) -> CommandResult {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::Rollout(RolloutCommand::SetLaneMode {
        lane: LaneId(request.lane),
        observe_only: request.observe_only,
        reason: invalid::reason(request.reason)?,
    })))
}

fn decode_band(field: &str, band: Option<pb::HoldRateBand>) -> Result<Band, InvalidField> {
    let pb::HoldRateBand { low_ppm, high_ppm } = invalid::required(field, band)?;
    Ok(Band { low_ppm, high_ppm })
}

fn encode_band(Band { low_ppm, high_ppm }: Band) -> pb::HoldRateBand {
    pb::HoldRateBand { low_ppm, high_ppm }
}

pub(crate) fn encode_evaluation(evaluation: &Evaluation) -> pb::PolicyEvaluation {
    pb::PolicyEvaluation {
        report_sha256: encode_digest(&evaluation.report),
        honest: evaluation.honest,
        held: evaluation.held,
        interval: Some(encode_band(evaluation.interval)),
        threats: evaluation.threats,
        detected: evaluation.detected,
    }
}

pub(crate) fn encode_canary(canary: &Canary) -> pb::Canary {
    pb::Canary {
        share_ppm: canary.share_ppm,
        lanes: canary.lanes.iter().map(|lane| lane.0).collect(),
        band: Some(encode_band(canary.band)),
    }
}

pub(crate) fn encode_requirements(required: Requirements) -> pb::RolloutRequirements {
    pb::RolloutRequirements {
        evaluation: required.evaluation,
        shadow_ms: required.shadow_ms,
        shadow_containers: required.shadow_containers,
        second_approver: required.second_approver,
        fairness_containers: required.fairness_containers,
    }
}

pub(crate) fn encode_fairness(
    FairnessCheck {
        containers,
        disparities,
    }: FairnessCheck,
) -> pb::FairnessCheck {
    pb::FairnessCheck {
        containers,
        disparities,
    }
}

pub(crate) fn encode_comparison(comparison: &Comparison) -> pb::PolicyComparison {
    pb::PolicyComparison {
        inspection: comparison.inspection.0,
        equipment_id: comparison.equipment.to_string(),
        at_ms: comparison.at.0,
        active: encode_tier(comparison.active).into(),
        candidate: comparison.candidate.map_or(pb::Tier::Unspecified, encode_tier).into(),
        // Whether the active policy holds the container as a nuclear threat while the candidate is more lenient.
        nuclear: comparison.nuclear,
        because: comparison.reason.as_ref().map(describe_reason).unwrap_or_default(),
        reason: comparison.reason.as_ref().map(crate::inspection::encode_reason),
    }
}

/// Encodes the state of the rollout at `now`. The caller fills in `read_point`.
pub fn encode_rollout(ledger: &Ledger, now: Timestamp) -> pb::GetRolloutResponse {
    let rollout = ledger.rollout();
    let name = |digest: &Digest| {
        ledger
            .policy_by_digest(digest)
            .map(|record| record.name.clone())
            .unwrap_or_default()
    };
    let mut candidates = Vec::from_iter(&rollout.candidates);
    candidates.sort_by_key(|(_, candidate)| Reverse(candidate.entry));
    let candidates = candidates.into_iter().map(|(digest, candidate)| {
        let unmet = ledger.unmet_promotion_criteria(digest, None, now);
        pb::PolicyCandidate {
            policy_sha256: encode_digest(digest),
            policy_name: name(digest),
            evaluation: candidate.evaluation.as_ref().map(encode_evaluation),
            shadow_ms: rollout.shadow_ms(digest, now),
            shadow_containers: candidate.shadow_containers,
            approvals: Vec::from_iter(candidate.approvals.iter().map(|(record, _)| encode_activation(record))),
            unmet: unmet.iter().map(ToString::to_string).collect(),
            fairness: candidate.fairness.map(encode_fairness),
        }
    });
    let active = ledger.policy().map(|(digest, _)| digest);
    pb::GetRolloutResponse {
        rollout: rollout.run.as_ref().map(|run| encode_run(run, name(&run.policy))),
        candidates: candidates.collect(),
        requirements: Some(encode_requirements(rollout.requirements)),
        observe_only_lanes: rollout.observing.keys().map(|lane| lane.0).collect(),
        active_sha256: active.as_ref().map(encode_digest).unwrap_or_default(),
        active_name: active.as_ref().map(name).unwrap_or_default(),
        read_point: None,
    }
}

fn encode_run(run: &Run, policy_name: String) -> pb::Rollout {
    let state = match run.ended.as_ref().map(|(ending, _)| *ending) {
        None => pb::RolloutState::Running,
        Some(Ending::Stopped) => pb::RolloutState::Stopped,
        Some(Ending::RolledBack(Side::Above)) => pb::RolloutState::RolledBackHigh,
        Some(Ending::RolledBack(Side::Below)) => pb::RolloutState::RolledBackLow,
        Some(Ending::Activated) => pb::RolloutState::Activated,
        Some(Ending::Superseded) => pb::RolloutState::Superseded,
    };
    let tally = &run.tally;
    let counts = tally
        .counts
        .iter()
        .map(|((active, candidate), count)| pb::RolloutCount {
            active: encode_tier(*active).into(),
            candidate: encode_tier(*candidate).into(),
            containers: *count,
        });
    pb::Rollout {
        policy_sha256: encode_digest(&run.policy),
        policy_name,
        canary: run.canary.as_ref().map(encode_canary),
        state: state.into(),
        started: Some(encode_activation(&run.started)),
        ended: run.ended.as_ref().map(|(_, by)| encode_activation(by)),
        containers: tally.containers(),
        active_held: tally.active_held(),
        candidate_held: tally.candidate_held(),
        disagreed: tally.disagreement_count(),
        nuclear: tally.nuclear,
        skipped: tally.skipped,
        counts: counts.collect(),
        disagreements: tally.disagreements.iter().map(encode_comparison).collect(),
    }
}
