//! Encodes the details of events about alarms and drift charts.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::audience::{Audience, WITHHELD_TEXT};
use crate::detail::encode_detail;
use crate::drift::encode_trend;
use crate::vocabulary::{encode_modality, encode_sensor_kind};

/// Encodes an event of the `Alarm` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event, audience: Audience) -> Option<Details> {
    let is_withheld = |alarm: &AlarmKey| audience != Audience::Customs && alarm.is_confidential();
    let alarm_text = |alarm: &AlarmKey, text: &str| if is_withheld(alarm) { WITHHELD_TEXT } else { text }.to_owned();
    Some(match event {
        Event::DriftAlarmed { alarm } => Details::DriftAlarmed(pb_event::DriftAlarmed {
            chart: alarm.chart.to_string(),
            trend: encode_trend(alarm.trend) as i32,
            lane: alarm.lane.map(|lane| lane.0),
            modality: alarm.modality.map_or(0, |modality| encode_modality(modality) as i32),
            sensor_kind: alarm.modality.map(encode_sensor_kind).unwrap_or_default(),
            // The number of containers that the chart had counted when the alarm was raised.
            after: alarm.after,
            // The number of containers since the chart's cumulative sum was last zero.
            run: alarm.run,
            since_ms: alarm.since.0,
            inspection: alarm.inspection.0,
        }),
        Event::AlarmRaised { alarm, detail, facts } => Details::AlarmRaised(pb_event::AlarmRaised {
            alarm: alarm.to_string(),
            detail: alarm_text(alarm, detail),
            facts: facts.as_ref().filter(|_| !is_withheld(alarm)).map(encode_detail),
        }),
        Event::AlarmAcknowledged { alarm, reason } => Details::AlarmAcknowledged(pb_event::AlarmAcknowledged {
            alarm: alarm.to_string(),
            reason: alarm_text(alarm, reason),
        }),
        Event::AlarmShelved { alarm, until, reason } => Details::AlarmShelved(pb_event::AlarmShelved {
            alarm: alarm.to_string(),
            until_ms: until.0,
            reason: alarm_text(alarm, reason),
        }),
        Event::MailConfigured { recipients, .. } => Details::MailConfigured(crate::mail::encode_event(recipients)),
        Event::MailSent { recipients, .. } => Details::MailSent(crate::mail::encode_event(recipients)),
        _ => return None,
    })
}
