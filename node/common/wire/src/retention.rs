//! Conversions for the retention rules and replica count of raw readings.

use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::retention::{FREE_PERCENT_MAX, Retention};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;

use crate::context::decode_context;
use crate::invalid::{self, InvalidField};

/// Decodes a request to set the retention rules.
///
/// # Errors
/// Returns the first invalid field, with its path within the request. Semantic validation of the rules is left to the
/// ledger.
pub fn decode_set_retention(request: pb::SetRetentionRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let rules = request.retention.ok_or_else(|| InvalidField::missing("retention"))?;
    // The rules that the caller expects to be active. The write is refused if they have changed.
    let replaces = request.replaces.as_ref().map(decode_retention).transpose();
    Ok(context.command(ExternalBody::SetRetention {
        rules: decode_retention(&rules).map_err(|invalid| invalid.within("retention"))?,
        replaces: replaces.map_err(|invalid| invalid.within("replaces"))?,
        reason: invalid::reason(request.reason)?,
    }))
}

fn decode_retention(rules: &pb::Retention) -> Result<Retention, InvalidField> {
    let free_percent = rules.free_percent.map(u8::try_from).transpose();
    let free_percent =
        free_percent.map_err(|_| InvalidField::new("free_percent", format!("expected 1 to {FREE_PERCENT_MAX}")))?;
    Ok(Retention {
        released: rules.released_days,
        held: rules.held_days,
        seized: rules.seized_days,
        free_percent,
        archive: rules.archive,
    })
}

/// Encodes retention rules.
pub fn encode_retention(rules: &Retention) -> pb::Retention {
    pb::Retention {
        released_days: rules.released,
        held_days: rules.held,
        seized_days: rules.seized,
        free_percent: rules.free_percent.map(u32::from),
        archive: rules.archive,
    }
}

/// Encodes the ledger's current retention rules and who set them.
pub fn encode_current_retention(ledger: &Ledger) -> pb::GetRetentionResponse {
    let (rules, change) = ledger.retention();
    pb::GetRetentionResponse {
        retention: Some(encode_retention(&rules)),
        by: change.map(|change| change.by.to_string()).unwrap_or_default(),
        set_at_ms: change.map_or(0, |change| change.at.0),
        reason: change.map(|change| change.reason.clone()).unwrap_or_default(),
        archive: String::new(),
    }
}

/// Decodes a request to set the number of nodes that store each reading.
///
/// # Errors
/// Returns the first invalid field. The ledger validates the range of the replica count.
pub fn decode_set_reading_copies(request: pb::SetReadingCopiesRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::SetCopies {
        copies: u8::try_from(request.copies).unwrap_or(u8::MAX),
        reason: invalid::reason(request.reason)?,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::encode_context;
    use crate::samples;

    #[test]
    fn rules_round_trip_and_errors_report_the_field() {
        let decode = |retention, reason: &str| {
            let request = pb::SetRetentionRequest {
                context: Some(encode_context(&samples::context())),
                retention,
                reason: reason.to_owned(),
                replaces: None,
            };
            decode_set_retention(request).map_err(|invalid| invalid.field)
        };
        let rules = pb::Retention {
            released_days: Some(90),
            free_percent: Some(10),
            ..pb::Retention::default()
        };
        let Ok(ExternalCommand {
            body: ExternalBody::SetRetention { rules: decoded, .. },
            ..
        }) = decode(Some(rules), "space")
        else {
            panic!("expected SetRetention")
        };
        assert_eq!(encode_retention(&decoded), rules);
        assert_eq!(decode(None, "space").unwrap_err(), "retention");
        assert_eq!(decode(Some(rules), "").unwrap_err(), "reason");
        let out_of_range = pb::Retention {
            free_percent: Some(300),
            ..rules
        };
        assert_eq!(
            decode(Some(out_of_range), "space").unwrap_err(),
            "retention.free_percent"
        );
    }
}
