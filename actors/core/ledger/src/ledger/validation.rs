//! Argument checks shared by several commands.

use portcullis_domain::detail::Detail;
use portcullis_domain::id::InvalidId;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::outcome::{Refusal, RefusalReason};

/// Checks the reason that a person gives for a decision.
pub(super) fn check_reason(reason: &str) -> Result<(), Refusal> {
    match reason.trim().is_empty() || reason.len() > TEXT_MAX {
        true => Err(Refusal::typed(
            RefusalReason::InvalidArgument,
            "reason",
            detail!("reason-length", max_bytes = TEXT_MAX),
        )),
        false => Ok(()),
    }
}

/// Builds the refusal for a field with an invalid value.
pub(super) fn invalid_field(field: &str, error: &InvalidId) -> Refusal {
    Refusal::typed(
        RefusalReason::InvalidArgument,
        field,
        detail!("field-invalid", value = error.value, cause = error.why),
    )
}

pub(super) fn refuse<T>(reason: RefusalReason, field: &str, detail: Detail) -> Result<T, Refusal> {
    Err(Refusal::typed(reason, field, detail))
}
