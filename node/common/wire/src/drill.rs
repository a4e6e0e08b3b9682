//! Protobuf conversions for drills.

use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::drill::{Approval, Drill, DrillVerdict, NAME_MAX, PLAN_MAX};
use portcullis_domain::id::EntryNo;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_proto::v1 as pb;

use crate::context::decode_context;
use crate::invalid::{self, InvalidField};

/// Decodes a request to begin a drill.
///
/// # Errors
/// Fails on the first invalid field.
pub fn decode_begin_drill(request: pb::BeginDrillRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::BeginDrill {
        name: invalid::bounded_text("name", request.name, NAME_MAX)?,
        plan: invalid::bounded_text("plan", request.plan, PLAN_MAX)?,
        lasts_ms: request.lasts_ms,
    }))
}

/// Decodes a request to approve a drill.
///
/// # Errors
/// Fails on the first invalid field.
pub fn decode_approve_drill(request: pb::ApproveDrillRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::ApproveDrill {
        name: invalid::bounded_text("name", request.name, NAME_MAX)?,
        plan: invalid::bounded_text("plan", request.plan, PLAN_MAX)?,
    }))
}

/// Decodes a request that sets whether drills need a second person's approval.
///
/// # Errors
/// Fails on the first invalid field.
pub fn decode_set_drill_rules(request: pb::SetDrillRulesRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::SetDrillRules {
        second_person: request.second_person,
        reason: invalid::reason(request.reason)?,
    }))
}

/// Decodes a probe write, with which a drill measures whether and when writes are acknowledged.
///
/// # Errors
/// Fails if the request context is invalid.
pub fn decode_mark_drill(request: pb::MarkDrillRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::MarkDrill { mark: request.mark }))
}

/// Decodes a request to end a drill.
///
/// # Errors
/// Fails on the first invalid field.
pub fn decode_end_drill(request: pb::EndDrillRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let verdict = invalid::known_enum("verdict", request.verdict, |variant| match variant {
        pb::DrillVerdict::Unspecified => None,
        pb::DrillVerdict::Passed => Some(DrillVerdict::Passed),
        pb::DrillVerdict::Failed => Some(DrillVerdict::Failed),
        pb::DrillVerdict::Inconclusive => Some(DrillVerdict::Inconclusive),
        pb::DrillVerdict::Aborted => Some(DrillVerdict::Aborted),
    })?;
    Ok(context.command(ExternalBody::EndDrill {
        drill: request.drill.map(EntryNo),
        verdict,
        reason: invalid::bounded_text("reason", request.reason, TEXT_MAX)?,
    }))
}

/// Encodes a drill's verdict.
pub fn encode_verdict(verdict: DrillVerdict) -> pb::DrillVerdict {
    match verdict {
        DrillVerdict::Passed => pb::DrillVerdict::Passed,
        DrillVerdict::Failed => pb::DrillVerdict::Failed,
        DrillVerdict::Inconclusive => pb::DrillVerdict::Inconclusive,
        DrillVerdict::Aborted => pb::DrillVerdict::Aborted,
    }
}

/// Encodes a running drill.
pub fn encode_drill(drill: &Drill) -> pb::Drill {
    pb::Drill {
        name: drill.name.clone(),
        by: drill.by.to_string(),
        entry: drill.entry.0,
        began_at_ms: drill.at.0,
        ends_at_ms: drill.ends.0,
    }
}

/// Encodes the approval of a drill that has not started yet.
pub fn encode_approval(approval: &Approval) -> pb::DrillApproval {
    pb::DrillApproval {
        name: approval.name.clone(),
        by: approval.by.to_string(),
        ends_at_ms: approval.ends.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::encode_context;
    use crate::samples;

    #[test]
    fn verdicts_round_trip_and_unspecified_is_rejected() {
        let mut request = pb::EndDrillRequest {
            context: Some(encode_context(&samples::context())),
            verdict: 0,
            drill: None,
            reason: "all held".to_owned(),
        };
        assert_eq!(decode_end_drill(request.clone()).unwrap_err().field, "verdict");
        for verdict in DrillVerdict::ALL {
            request.verdict = encode_verdict(verdict).into();
            let command = decode_end_drill(request.clone()).unwrap();
            assert!(matches!(command.body, ExternalBody::EndDrill { verdict: decoded, .. } if decoded == verdict));
        }
    }

    #[test]
    fn oversized_plan_is_rejected() {
        let request = pb::BeginDrillRequest {
            context: Some(encode_context(&samples::context())),
            name: "leader-cut-off".to_owned(),
            plan: "#".repeat(PLAN_MAX + 1),
            lasts_ms: 1,
        };
        assert_eq!(decode_begin_drill(request).unwrap_err().field, "plan");
    }
}
