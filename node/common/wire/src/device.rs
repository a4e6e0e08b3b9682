//! Protobuf conversions for the stream between a device and its lane.

use portcullis_domain::evidence::EVIDENCE_FINDINGS_MAX;
use portcullis_domain::id::{DeviceId, EntryNo, Epoch, InspectionNo, LaneId, PassNo, SampleNo};
use portcullis_domain::message::{FromDevice, PassReport, RefusedReadings, ToDevice};
use portcullis_proto::v1 as pb;

use crate::invalid::{self, InvalidField, Within};
use crate::reading::{decode_signed_reading, encode_signed_reading};
use crate::vocabulary::{decode_ability, decode_finding, encode_ability, encode_device_reason, encode_finding};

/// Maximum number of distinct refusal reasons in a pass report.
const REASONS_MAX: usize = 64;

/// The handshake in which a device identifies itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hello {
    /// The device's lane.
    pub lane: LaneId,
    /// The device's ID.
    pub device: DeviceId,
    /// The boot ID, which increases each time the device starts.
    pub boot: u64,
    /// Opts out of relaying. If another node runs the lane, the connection is refused with that node's address.
    pub home_only: bool,
    /// Requests a report on the device's readings after each pass.
    pub pass_reports: bool,
}

/// A frame sent by a device.
#[derive(Debug, Clone, PartialEq)]
pub enum DeviceFrame {
    /// The handshake. Sent once, as the first frame.
    Hello(Hello),
    /// A message for the lane actor.
    Message(FromDevice),
    /// The response to a ping, echoing its nonce.
    Pong(u64),
}

/// A frame sent to a device.
#[derive(Debug, Clone, PartialEq)]
pub enum LaneFrame {
    /// A message from the lane actor.
    Message(ToDevice),
    /// A liveness check with a nonce.
    Ping(u64),
}

/// Decodes a message from a device.
///
/// # Errors
/// Fails with the path of the first invalid field, such as `reading.signature`.
pub fn decode_device_message(message: pb::DeviceMessage) -> Result<DeviceFrame, InvalidField> {
    use pb::device_message::Message;
    Ok(match invalid::required("message", message.message)? {
        Message::Hello(hello) => DeviceFrame::Hello(Hello {
            lane: LaneId(hello.lane),
            device: invalid::parse("hello.device", &hello.device)?,
            boot: hello.boot,
            home_only: hello.home_only,
            pass_reports: hello.pass_reports,
        }),
        Message::Reading(reading) => {
            DeviceFrame::Message(FromDevice::Reading(decode_signed_reading(reading).within("reading")?))
        }
        Message::Arrived(arrived) => DeviceFrame::Message(FromDevice::Arrived {
            equipment: invalid::parse("arrived.equipment_id", &arrived.equipment_id)?,
        }),
        Message::PassEnded(ended) => DeviceFrame::Message(FromDevice::PassEnded {
            inspection: InspectionNo(invalid::positive("pass_ended.inspection", ended.inspection)?),
            pass: PassNo(invalid::positive("pass_ended.pass", ended.pass)?),
        }),
        Message::Pong(pong) => DeviceFrame::Pong(pong.nonce),
    })
}

/// Encodes a message from a device.
pub fn encode_device_message(frame: &DeviceFrame) -> pb::DeviceMessage {
    use pb::device_message::Message;
    let message = match frame {
        DeviceFrame::Hello(hello) => Message::Hello(pb::Hello {
            lane: hello.lane.0,
            device: hello.device.to_string(),
            boot: hello.boot,
            home_only: hello.home_only,
            pass_reports: hello.pass_reports,
        }),
        DeviceFrame::Message(FromDevice::Reading(reading)) => Message::Reading(encode_signed_reading(reading)),
        DeviceFrame::Message(FromDevice::Arrived { equipment }) => Message::Arrived(pb::Arrived {
            equipment_id: equipment.to_string(),
        }),
        DeviceFrame::Message(FromDevice::PassEnded { inspection, pass }) => Message::PassEnded(pb::PassEnded {
            inspection: inspection.0,
            pass: pass.0,
        }),
        DeviceFrame::Pong(nonce) => Message::Pong(pb::Pong { nonce: *nonce }),
    };
    pb::DeviceMessage { message: Some(message) }
}

/// Decodes a message from a lane.
///
/// # Errors
/// Fails with the path of the first invalid field, such as `barrier.equipment_id`.
pub fn decode_lane_message(message: pb::LaneMessage) -> Result<LaneFrame, InvalidField> {
    use pb::lane_message::Message;
    let message = match invalid::required("message", message.message)? {
        Message::Welcome(welcome) => ToDevice::Welcome {
            lane_epoch: Epoch(welcome.lane_epoch),
        },
        Message::CallUp(call) => ToDevice::CallUp {
            inspection: InspectionNo(call.inspection),
            equipment: invalid::parse("call_up.equipment_id", &call.equipment_id)?,
            lane_epoch: Epoch(call.lane_epoch),
            entry: EntryNo(call.entry),
        },
        Message::StartPass(start) => ToDevice::Start {
            inspection: InspectionNo(start.inspection),
            equipment: invalid::parse("start_pass.equipment_id", &start.equipment_id)?,
            pass: PassNo(start.pass),
            lane_epoch: Epoch(start.lane_epoch),
        },
        Message::ContinuePass(continue_pass) => ToDevice::Continue {
            inspection: InspectionNo(continue_pass.inspection),
            sample: SampleNo(continue_pass.sample),
        },
        Message::StopPass(stop) => ToDevice::Stop {
            inspection: InspectionNo(stop.inspection),
            sample: SampleNo(stop.sample),
        },
        Message::Barrier(barrier) => ToDevice::Barrier {
            open: barrier.open,
            inspection: InspectionNo(barrier.inspection),
            equipment: invalid::parse("barrier.equipment_id", &barrier.equipment_id)?,
            lane_epoch: Epoch(barrier.lane_epoch),
            entry: EntryNo(barrier.entry),
        },
        Message::Refused(refused) => ToDevice::Refused {
            sequence: refused.sequence,
            reason: refused.reason.as_str().into(),
            detail: refused.detail,
        },
        Message::Detached(detached) => ToDevice::Detached {
            reason: detached.reason.as_str().into(),
        },
        Message::PassReport(report) => ToDevice::PassReport(decode_pass_report(report).within("pass_report")?),
        Message::Ping(ping) => return Ok(LaneFrame::Ping(ping.nonce)),
    };
    Ok(LaneFrame::Message(message))
}

/// Encodes a message from a lane.
pub fn encode_lane_message(frame: &LaneFrame) -> pb::LaneMessage {
    use pb::lane_message::Message;
    let message = match frame {
        LaneFrame::Ping(nonce) => Message::Ping(pb::Ping { nonce: *nonce }),
        LaneFrame::Message(message) => match message {
            ToDevice::Welcome { lane_epoch } => Message::Welcome(pb::Welcome {
                lane_epoch: lane_epoch.0,
            }),
            ToDevice::CallUp {
                inspection,
                equipment,
                lane_epoch,
                entry,
            } => Message::CallUp(pb::CallUp {
                inspection: inspection.0,
                equipment_id: equipment.to_string(),
                lane_epoch: lane_epoch.0,
                entry: entry.0,
            }),
            ToDevice::Start {
                inspection,
                equipment,
                pass,
                lane_epoch,
            } => Message::StartPass(pb::StartPass {
                inspection: inspection.0,
                equipment_id: equipment.to_string(),
                pass: pass.0,
                lane_epoch: lane_epoch.0,
            }),
            ToDevice::Continue { inspection, sample } => Message::ContinuePass(pb::ContinuePass {
                inspection: inspection.0,
                sample: sample.0,
            }),
            ToDevice::Stop { inspection, sample } => Message::StopPass(pb::StopPass {
                inspection: inspection.0,
                sample: sample.0,
            }),
            ToDevice::Barrier {
                open,
                inspection,
                equipment,
                lane_epoch,
                entry,
            } => Message::Barrier(pb::Barrier {
                open: *open,
                inspection: inspection.0,
                equipment_id: equipment.to_string(),
                lane_epoch: lane_epoch.0,
                entry: entry.0,
            }),
            ToDevice::Refused {
                sequence,
                reason,
                detail,
            } => Message::Refused(pb::DeviceRefusal {
                sequence: *sequence,
                reason: reason.to_string(),
                detail: detail.clone(),
                code: encode_device_reason(reason) as i32,
            }),
            ToDevice::PassReport(report) => Message::PassReport(encode_pass_report(report)),
            ToDevice::Detached { reason } => Message::Detached(pb::Detached {
                reason: reason.to_string(),
                code: encode_device_reason(reason) as i32,
            }),
        },
    };
    pb::LaneMessage { message: Some(message) }
}

fn decode_pass_report(report: pb::PassReport) -> Result<PassReport, InvalidField> {
    Ok(PassReport {
        inspection: InspectionNo(report.inspection),
        pass: PassNo(report.pass),
        // Whether the pass was aborted.
        broke_off: report.broke_off,
        // The number of accepted readings.
        taken: report.taken,
        refused: invalid::bounded_list("refused", report.refused, REASONS_MAX, |refused| {
            Ok(RefusedReadings {
                reason: refused.reason.as_str().into(),
                count: refused.count,
                detail: refused.detail,
            })
        })?,
        // How well the sensor could inspect the container.
        ability: match report.ability {
            0 => None,
            code => Some(decode_ability("ability", code)?),
        },
        findings: invalid::bounded_list("findings", report.findings, EVIDENCE_FINDINGS_MAX, decode_finding)?,
    })
}

fn encode_pass_report(report: &PassReport) -> pb::PassReport {
    pb::PassReport {
        inspection: report.inspection.0,
        pass: report.pass.0,
        broke_off: report.broke_off,
        taken: report.taken,
        refused: report
            .refused
            .iter()
            .map(|refused| pb::RefusedReadings {
                reason: refused.reason.to_string(),
                code: encode_device_reason(&refused.reason) as i32,
                count: refused.count,
                detail: refused.detail.clone(),
            })
            .collect(),
        ability: report.ability.map_or(0, |ability| encode_ability(ability) as i32),
        findings: report.findings.iter().map(encode_finding).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples;

    #[test]
    fn device_frames_round_trip() {
        let hello = DeviceFrame::Hello(samples::hello());
        let messages = samples::messages_from_device().into_iter().map(DeviceFrame::Message);
        for frame in messages.chain([hello, DeviceFrame::Pong(7)]) {
            assert_eq!(decode_device_message(encode_device_message(&frame)), Ok(frame));
        }
    }

    #[test]
    fn lane_frames_round_trip() {
        for frame in samples::messages_to_device()
            .into_iter()
            .map(LaneFrame::Message)
            .chain([LaneFrame::Ping(7)])
        {
            assert_eq!(decode_lane_message(encode_lane_message(&frame)), Ok(frame));
        }
    }

    #[test]
    fn invalid_fields_are_reported_by_path() {
        use pb::device_message::Message;
        let field = |message| decode_device_message(pb::DeviceMessage { message }).unwrap_err().field;
        assert_eq!(field(None), "message");
        assert_eq!(field(Some(Message::Hello(pb::Hello::default()))), "hello.device");
        assert_eq!(
            field(Some(Message::Reading(pb::SignedReading::default()))),
            "reading.body"
        );
        assert_eq!(
            field(Some(Message::Arrived(pb::Arrived {
                equipment_id: "*".into()
            }))),
            "arrived.equipment_id"
        );
        assert_eq!(
            field(Some(Message::PassEnded(pb::PassEnded::default()))),
            "pass_ended.inspection"
        );
        let barrier = pb::lane_message::Message::Barrier(pb::Barrier::default());
        let invalid = decode_lane_message(pb::LaneMessage { message: Some(barrier) }).unwrap_err();
        assert_eq!(invalid.field, "barrier.equipment_id");
    }
}
