//! Conversions for optional and waived devices.

use portcullis_domain::command::{ExternalBody, ExternalCommand, TargetingCommand};
use portcullis_domain::device_duty::DutyChange;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, EntryNo, LaneId, Timestamp};
use portcullis_domain::version::Rule;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::DeviceDutyAction as Action;

use crate::audience::Audience;
use crate::context::decode_context;
use crate::invalid::{self, InvalidField};

/// Decodes `ChangeDeviceDuty`.
///
/// # Errors
/// Fails if a field is missing or invalid.
pub fn decode_change_device_duty(request: pb::ChangeDeviceDutyRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let fields = invalid::required("change", request.change)?;
    let change = match fields.action() {
        Action::Unspecified => return Err(InvalidField::missing("change.action")),
        Action::MakeOptional => DutyChange::MakeOptional,
        Action::MakeDue => DutyChange::MakeDue,
        Action::ProposeWaiver => DutyChange::ProposeWaiver { hours: fields.hours },
        Action::ConfirmWaiver => DutyChange::ConfirmWaiver(EntryNo(fields.waiver)),
        Action::EndWaiver => DutyChange::EndWaiver,
    };
    let command = TargetingCommand::ChangeDeviceDuty {
        device: invalid::parse("change.device", &fields.device)?,
        change,
        reason: invalid::reason(fields.reason)?,
    };
    Ok(context.command(ExternalBody::Targeting(command)))
}

/// Encodes a change to a device's duty.
pub fn encode_duty_change(device: &DeviceId, change: DutyChange, reason: &str) -> pb::DeviceDutyChange {
    let (action, hours, waiver) = match change {
        DutyChange::MakeOptional => (Action::MakeOptional, 0, 0),
        DutyChange::MakeDue => (Action::MakeDue, 0, 0),
        DutyChange::ProposeWaiver { hours } => (Action::ProposeWaiver, hours, 0),
        DutyChange::ConfirmWaiver(id) => (Action::ConfirmWaiver, 0, id.0),
        DutyChange::EndWaiver => (Action::EndWaiver, 0, 0),
    };
    pb::DeviceDutyChange {
        device: device.to_string(),
        action: action.into(),
        hours,
        waiver,
        reason: reason.to_owned(),
    }
}

/// Encodes the duty of a device with these sensors as of `now`, or `None` before cluster version 8. Only customs may
/// read a proposal.
pub fn encode_duty(
    ledger: &Ledger,
    device: &DeviceId,
    sensors: &[Modality],
    now: Timestamp,
    audience: Audience,
) -> Option<pb::DeviceDuty> {
    let duty = ledger.device_duty(device, now);
    let proposal = duty.proposal.filter(|_| audience == Audience::Customs);
    ledger.is_rule_active(Rule::DevicesAreDue).then(|| pb::DeviceDuty {
        device: device.to_string(),
        optional: duty.optional,
        required_by_policy: sensors.iter().any(|sensor| ledger.policy_requires_sensor(*sensor)),
        waived_until_ms: duty.waived_until.map(|until| until.0),
        proposal: proposal.map(|proposal| pb::device_duty::Proposal {
            waiver: proposal.id.0,
            proposed_by: proposal.proposed_by.to_string(),
            reason: proposal.reason,
            until_ms: proposal.until.0,
        }),
    })
}

/// Encodes the duties of a lane's measuring devices as of `now`.
pub fn encode_lane_duties(ledger: &Ledger, lane: LaneId, now: Timestamp, audience: Audience) -> Vec<pb::DeviceDuty> {
    let devices = ledger.measuring_devices(lane);
    Vec::from_iter(devices.filter_map(|device| encode_duty(ledger, &device.id, &device.sensors, now, audience)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_change_round_trips_and_the_action_is_required() {
        let decode = |change| {
            let context = Some(pb::RequestContext {
                source: "cli".to_owned(),
                request_id: "1".to_owned(),
                principal: "ana".to_owned(),
            });
            decode_change_device_duty(pb::ChangeDeviceDutyRequest { context, change }).map(|command| command.body)
        };
        for change in [
            DutyChange::MakeOptional,
            DutyChange::MakeDue,
            DutyChange::ProposeWaiver { hours: 8 },
            DutyChange::ConfirmWaiver(EntryNo(7)),
            DutyChange::EndWaiver,
        ] {
            let (device, reason): (DeviceId, _) = ("north".parse().unwrap(), "broken".to_owned());
            let encoded = encode_duty_change(&device, change, &reason);
            let command = TargetingCommand::ChangeDeviceDuty { device, change, reason };
            assert_eq!(decode(Some(encoded)), Ok(ExternalBody::Targeting(command)));
        }
        assert_eq!(decode(Some(Default::default())).unwrap_err().field, "change.action");
    }
}
