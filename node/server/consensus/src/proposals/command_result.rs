//! The result of a proposed command, and its wire encoding for forwarded commands.

use std::time::Duration;

use portcullis_domain::codec;
use portcullis_domain::outcome::Outcome;
use portcullis_proto::internal::v1 as pb;

use crate::errors::{NotAppliedReason, ProposeError};
use crate::raft_log::proposal::MAX_COMMAND_BYTES;

/// The outcome of applying a command, or the proposal error.
pub(crate) type CommandResult = Result<Outcome, ProposeError>;

pub(crate) fn no_leader(detail: &str) -> ProposeError {
    ProposeError::not_applied(NotAppliedReason::NoLeader, detail)
}

pub(crate) fn too_large(size: usize) -> ProposeError {
    ProposeError::not_applied(
        NotAppliedReason::TooLarge,
        format!("the command has {size} bytes; the limit is {MAX_COMMAND_BYTES}"),
    )
}

/// Encodes a result for the node that forwarded the command.
pub(crate) fn encode_result(result: CommandResult) -> pb::ProposeAnswer {
    use pb::propose_answer::{Answer as WireResult, NotApplied, Stopped, Unknown};
    let result = match result {
        Ok(outcome) => WireResult::Outcome(codec::to_bytes(&outcome).into()),
        Err(ProposeError::NotApplied {
            reason,
            detail,
            retry_after,
        }) => WireResult::NotApplied(NotApplied {
            reason: reason.as_str().to_owned(),
            detail,
            retry_after_ms: u32::try_from(retry_after.as_millis()).unwrap_or(u32::MAX),
        }),
        Err(ProposeError::Unknown { detail }) => WireResult::Unknown(Unknown { detail }),
        Err(ProposeError::Stopped { detail }) => WireResult::Stopped(Stopped { detail }),
    };
    pb::ProposeAnswer { answer: Some(result) }
}

/// Decodes a result received from the leader.
pub(crate) fn decode_result(response: pb::ProposeAnswer) -> CommandResult {
    use pb::propose_answer::Answer as WireResult;
    match response.answer {
        Some(WireResult::Outcome(bytes)) => codec::from_bytes(&bytes).map_err(|error| {
            ProposeError::unknown(format!(
                "it was applied, but this version cannot read the outcome: {error}"
            ))
        }),
        Some(WireResult::NotApplied(rejection)) => match NotAppliedReason::parse(&rejection.reason) {
            Some(reason) => Err(ProposeError::NotApplied {
                reason,
                detail: rejection.detail,
                retry_after: Duration::from_millis(rejection.retry_after_ms.into()),
            }),
            None => Err(ProposeError::unknown(format!(
                "the leader responded {}: {}",
                rejection.reason, rejection.detail
            ))),
        },
        Some(WireResult::Unknown(unknown)) => Err(ProposeError::Unknown { detail: unknown.detail }),
        Some(WireResult::Stopped(stopped)) => Err(ProposeError::Stopped { detail: stopped.detail }),
        None => Err(ProposeError::unknown("the leader's response is empty")),
    }
}
