//! Protobuf conversions for alarms, and for requests to acknowledge or shelve them.

use portcullis_domain::alarm::{Alarm, AlarmKey, Response};
use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::id::Timestamp;
use portcullis_proto::v1 as pb;

use crate::audience::{Audience, WITHHELD_TEXT};
use crate::context::decode_context;
use crate::detail::encode_detail;
use crate::invalid::{self, InvalidField};

/// Decodes a request to acknowledge an alarm.
///
/// # Errors
/// Fails with the path of the first invalid field. The ledger checks whether the alarm exists.
pub fn decode_acknowledge_alarm(request: pb::AcknowledgeAlarmRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::AcknowledgeAlarm {
        alarm: invalid::parse("alarm", &request.alarm)?,
        reason: invalid::reason(request.reason)?,
    }))
}

/// Decodes a request to shelve an alarm, which hides it until a given time.
///
/// # Errors
/// Fails with the path of the first invalid field. The ledger checks whether the alarm exists.
pub fn decode_shelve_alarm(request: pb::ShelveAlarmRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::ShelveAlarm {
        alarm: invalid::parse("alarm", &request.alarm)?,
        until: Timestamp(request.until_ms),
        reason: invalid::reason(request.reason)?,
    }))
}

/// Encodes an alarm's state at time `now`.
pub fn encode_alarm(key: &AlarmKey, alarm: &Alarm, now: Timestamp, audience: Audience) -> pb::Alarm {
    let withheld = audience != Audience::Customs && key.is_confidential();
    let text = |text: &str| if withheld { WITHHELD_TEXT } else { text }.to_owned();
    let encode_response = |action: &Response| pb::AlarmResponse {
        by: action.by.to_string(),
        at_ms: action.at.0,
        reason: text(&action.reason),
    };
    let facts = alarm.facts.as_ref().filter(|_| !withheld);
    let shelved = alarm.shelved.as_ref().filter(|_| alarm.is_shelved(now));
    pb::Alarm {
        name: key.to_string(),
        detail: text(&alarm.detail),
        facts: facts.map(encode_detail),
        latest_cause: facts.and_then(|_| alarm.causes().first().map(ToString::to_string)),
        entry: alarm.entry.0,
        raised_at_ms: alarm.raised_at.0,
        times: alarm.times,
        // When the alarm's cause cleared, if it has.
        returned_at_ms: alarm.returned_at.map(|at| at.0),
        acknowledged: alarm.acknowledged.as_ref().map(encode_response),
        shelved: shelved.map(|(_, action)| encode_response(action)),
        shelved_until_ms: shelved.map(|(until, _)| until.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::encode_context;
    use crate::samples;

    #[test]
    fn invalid_acknowledgement_fields_are_reported() {
        let decode = |alarm: &str, reason: &str| {
            let request = pb::AcknowledgeAlarmRequest {
                seen_entry: None,
                context: Some(encode_context(&samples::context())),
                alarm: alarm.to_owned(),
                reason: reason.to_owned(),
            };
            decode_acknowledge_alarm(request).map_err(|invalid| invalid.field)
        };
        assert!(decode("node:3", "a cable").is_ok());
        assert_eq!(decode("node-3", "a cable").unwrap_err(), "alarm");
        assert_eq!(decode("node:3", " ").unwrap_err(), "reason");
    }

    #[test]
    fn encoded_alarm_includes_responses_and_withholds_confidential_text() {
        let response_at = |at| Response {
            by: "officer-7".parse().unwrap(),
            at: Timestamp(at),
            reason: "a cable".to_owned(),
        };
        let alarm = Alarm {
            entry: portcullis_domain::id::EntryNo(4),
            raised_at: Timestamp(10),
            detail: "gone".to_owned(),
            facts: Some(samples::secret_facts()),
            times: 2,
            returned_at: None,
            acknowledged: Some(response_at(11)),
            shelved: Some((Timestamp(20), response_at(12))),
        };
        let key: AlarmKey = "node:3".parse().unwrap();
        let encoded = encode_alarm(&key, &alarm, Timestamp(15), Audience::default());
        assert_eq!((encoded.name.as_str(), encoded.shelved_until_ms), ("node:3", Some(20)));
        assert_eq!(encoded.acknowledged.unwrap().reason, "a cable");
        assert_eq!(
            encode_alarm(&key, &alarm, Timestamp(20), Audience::default()).shelved,
            None
        );

        for name in [
            "list:ofac",
            "draw:changed",
            "alone:MSKU1234565",
            "collector:MSKU1234565",
        ] {
            let texts = |audience| {
                let encoded = encode_alarm(&name.parse().unwrap(), &alarm, Timestamp(15), audience);
                assert_eq!(
                    format!("{encoded:?}").contains(samples::SECRET),
                    audience == Audience::Customs
                );
                [
                    encoded.detail,
                    encoded.acknowledged.unwrap().reason,
                    encoded.shelved.unwrap().reason,
                ]
            };
            assert_eq!(texts(Audience::Customs), ["gone", "a cable", "a cable"]);
            assert_eq!(texts(Audience::default()), [WITHHELD_TEXT; 3]);
        }
    }
}
