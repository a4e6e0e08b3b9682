//! Encodes the details of events about lanes.

use portcullis_domain::event::Event;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::calendar::encode_calendar_change;
use crate::device_duty::encode_duty_change;
use crate::lane::encode_lane_spec;

/// Encodes an event of the `Lane` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::LaneDefined { spec } => Details::LaneDefined(pb_event::LaneDefined {
            definition: Some(encode_lane_spec(spec)),
        }),
        Event::DeviceDutyChanged {
            lane,
            device,
            change,
            reason,
        } => Details::DeviceDutyChanged(pb_event::DeviceDutyChanged {
            lane: lane.0,
            change: Some(encode_duty_change(device, *change, reason)),
        }),
        Event::LaneCalendarChanged { lane, change } => Details::LaneCalendarChanged(pb_event::LaneCalendarChanged {
            lane: lane.0,
            change: Some(encode_calendar_change(change)),
        }),
        Event::UtcOffsetsSet { offsets } => Details::UtcOffsetsSet(pb_event::UtcOffsetsSet {
            offsets: Vec::from_iter(
                offsets
                    .0
                    .iter()
                    .map(|&(from, offset_s)| pb_event::utc_offsets_set::Offset {
                        from_ms: from.0,
                        offset_s,
                    }),
            ),
        }),
        _ => return None,
    })
}
