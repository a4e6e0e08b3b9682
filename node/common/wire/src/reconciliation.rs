//! Conversions for requests that affect many containers: vessel call changes, standing permits, withdrawals and
//! delivery confirmations.

use portcullis_domain::command::{CallChange, ExternalBody, ExternalCommand, VisitCommand};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::outcome::Answer;
use portcullis_domain::visit::Cause;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;

use crate::audience::Audience;
use crate::context::decode_context;
use crate::invalid::{self, InvalidField, Within as _};
use crate::reader::Reader;
use crate::routing::decode_vessel_call;
use crate::visit::encode_cause;

/// Decodes a request to move a vessel call to another terminal.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_move_vessel_call(request: pb::MoveVesselCallRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(
        context.command(ExternalBody::Visit(VisitCommand::ChangeCall(CallChange {
            call: decode_vessel_call(invalid::required("call", request.call)?).within("call")?,
            terminal: invalid::parse("terminal", &request.terminal)?,
            to: Some(invalid::parse("destination", &request.destination)?),
            reason: invalid::reason(request.reason)?,
        }))),
    )
}

/// Decodes a request to cancel a vessel call.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_cancel_vessel_call(request: pb::CancelVesselCallRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(
        context.command(ExternalBody::Visit(VisitCommand::ChangeCall(CallChange {
            call: decode_vessel_call(invalid::required("call", request.call)?).within("call")?,
            terminal: invalid::parse("terminal", &request.terminal)?,
            to: None,
            reason: invalid::reason(request.reason)?,
        }))),
    )
}

/// Decodes a request to add a standing permit, which lets routine transhipments and exports move from one terminal to
/// another.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_add_standing_permit(request: pb::AddStandingPermitRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::Visit(VisitCommand::SetStandingPermit {
        from: invalid::parse("origin", &request.origin)?,
        to: invalid::parse("destination", &request.destination)?,
        within_ms: Some(invalid::positive("within_ms", request.within_ms)?),
        reason: invalid::reason(request.reason)?,
    })))
}

/// Decodes a request to cancel a standing permit.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_cancel_standing_permit(
    request: pb::CancelStandingPermitRequest,
) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::Visit(VisitCommand::SetStandingPermit {
        from: invalid::parse("origin", &request.origin)?,
        to: invalid::parse("destination", &request.destination)?,
        within_ms: None,
        reason: invalid::reason(request.reason)?,
    })))
}

/// Decodes a confirmation that events were delivered to a terminal.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_confirm_delivery(request: pb::ConfirmDeliveryRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::Visit(VisitCommand::ConfirmDelivery {
        terminal: invalid::parse("terminal", &request.terminal)?,
        log_size: Some(invalid::positive("log_size", request.log_size)?),
    })))
}

/// Decodes a request to retire a terminal's gateway.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_retire_gateway(request: pb::RetireGatewayRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::Visit(VisitCommand::ConfirmDelivery {
        terminal: invalid::parse("terminal", &request.terminal)?,
        log_size: None,
    })))
}

/// Decodes a request to withdraw a cause for stopping containers. A cause is a contraband find or a watch list.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_withdraw_cause(request: pb::WithdrawCauseRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::Visit(VisitCommand::WithdrawCause {
        cause: decode_cause(request.cause)?,
        reason: invalid::reason(request.reason)?,
    })))
}

/// Decodes the field `cause`.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_cause(cause: Option<pb::StopCause>) -> Result<Cause, InvalidField> {
    Ok(
        match invalid::required("cause", cause.and_then(|message| message.cause))? {
            pb::stop_cause::Cause::Find(no) => Cause::Find(InspectionNo(invalid::positive("cause.find", no)?)),
            pb::stop_cause::Cause::List(name) => Cause::List(invalid::parse("cause.list", &name)?),
            pb::stop_cause::Cause::Alarm(_) => {
                return Err(InvalidField::new(
                    "cause.alarm",
                    "an alarm cannot be withdrawn; acknowledge it",
                ));
            }
            pb::stop_cause::Cause::Scan(_) => {
                return Err(InvalidField::new(
                    "cause.scan",
                    "a scan cannot be withdrawn; assign it with `scanner identify`",
                ));
            }
        },
    )
}

/// Returns the numbers of containers that a write changed and left unchanged, in that order.
pub fn encode_counts(answer: &Answer) -> [u32; 2] {
    match answer {
        Answer::Containers { changed, unchanged } => {
            [*changed, *unchanged].map(|count| u32::try_from(count).unwrap_or(u32::MAX))
        }
        _ => [0, 0],
    }
}

/// Counts the containers stopped because of a find or watch list.
pub fn count_stopped(ledger: &Ledger, cause: &Cause) -> u32 {
    u32::try_from(ledger.inspections_stopped_by(cause).count()).unwrap_or(u32::MAX)
}

/// Encodes the withdrawals that await a second officer's approval.
pub fn encode_pending_withdrawals(ledger: &Ledger) -> Vec<pb::PendingWithdrawal> {
    Vec::from_iter(
        ledger
            .withdrawal_requests()
            .map(|(cause, request)| pb::PendingWithdrawal {
                cause: Some(encode_cause(cause)),
                requested_by: request.by.to_string(),
                reason: request.reason.clone(),
                expires_at_ms: request.ends.0,
                containers: count_stopped(ledger, cause),
            }),
    )
}

/// Encodes the standing permits whose origin or destination is a terminal that the caller (`reader`) may see.
pub fn encode_standing_permits(ledger: &Ledger, reader: &Reader) -> Vec<pb::StandingPermit> {
    let for_customs = |text: &str| match reader.audience() {
        Audience::Customs => text.to_owned(),
        Audience::Logistics => String::new(),
    };
    let visible = ledger
        .standing_permits()
        .filter(|_| reader.audience() == Audience::Customs || !ledger.is_frozen())
        .filter(|((from, to), _)| reader.covers_terminal(from) || reader.covers_terminal(to));
    Vec::from_iter(visible.map(|((from, to), permit)| pb::StandingPermit {
        origin: from.to_string(),
        destination: to.to_string(),
        within_ms: permit.within_ms,
        issued_at_ms: permit.at.0,
        by: for_customs(permit.by.as_str()),
        reason: for_customs(&permit.reason),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::encode_context;
    use crate::samples;

    #[test]
    fn cause_round_trips_and_is_required() {
        for cause in [Cause::Find(InspectionNo(7)), Cause::List("ofac".parse().unwrap())] {
            assert_eq!(decode_cause(Some(encode_cause(&cause))), Ok(cause));
        }
        assert_eq!(decode_cause(Some(pb::StopCause::default())).unwrap_err().field, "cause");
    }

    #[test]
    fn move_requires_a_vessel_call_and_a_destination() {
        let field = |voyage: &str, destination: &str| {
            let request = pb::MoveVesselCallRequest {
                context: Some(encode_context(&samples::context())),
                call: Some(pb::VesselCall {
                    voyage: voyage.to_owned(),
                    ..Default::default()
                }),
                terminal: "T1".to_owned(),
                destination: destination.to_owned(),
                reason: "berth closed".to_owned(),
            };
            decode_move_vessel_call(request).err().map(|invalid| invalid.field)
        };
        assert_eq!(field("1W", "T2"), None);
        assert_eq!(field("1W", "").unwrap(), "destination");
        assert_eq!(field("", "T2").unwrap(), "call.vessel_name");
    }
}
