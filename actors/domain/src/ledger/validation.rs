//! Argument checks shared by several commands.

use crate::base::id::InvalidId;
use crate::base::refusal::{Refusal, RefusalReason};
use crate::freight::manifest::TEXT_MAX;

/// Checks the reason that a person gives for a decision.
pub(super) fn check_reason(reason: &str) -> Result<(), Refusal> {
    match reason.trim().is_empty() || reason.len() > TEXT_MAX {
        true => Err(Refusal::new(
            RefusalReason::InvalidArgument,
            "reason",
            format!("a reason of 1 to {TEXT_MAX} bytes is needed"),
        )),
        false => Ok(()),
    }
}

/// Builds the refusal for a field with an invalid value.
pub(super) fn invalid_field(field: &str, error: &InvalidId) -> Refusal {
    Refusal::new(
        RefusalReason::InvalidArgument,
        field,
        format!("{}: {}", error.value, error.why),
    )
}

pub(super) fn refuse<T>(reason: RefusalReason, field: &str, detail: impl Into<String>) -> Result<T, Refusal> {
    Err(Refusal::new(reason, field, detail))
}
