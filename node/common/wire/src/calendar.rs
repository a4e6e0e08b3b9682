//! Conversions for the lanes' calendars and the terminals' service standards.

use portcullis_domain::calendar::{CalendarChange, LanePeriod};
use portcullis_domain::command::{ExternalBody, ExternalCommand, PlanningCommand};
use portcullis_domain::id::{LaneId, Timestamp};
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::calendar_change::Change;

use crate::context::decode_context;
use crate::invalid::{self, InvalidField};

/// Decodes `ChangeLaneCalendar`.
///
/// # Errors
/// Fails if a field is missing or invalid.
pub fn decode_change_lane_calendar(request: pb::ChangeLaneCalendarRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let change = match invalid::required("change", request.change.and_then(|change| change.change))? {
        Change::Hours(text) => CalendarChange::SetHours(invalid::parse("change.hours", &text)?),
        Change::Add(period) => CalendarChange::Add(decode_period(period).map_err(|error| error.within("change.add"))?),
        Change::Cancel(period) => {
            let LanePeriod { from, until, .. } =
                decode_period(period).map_err(|error| error.within("change.cancel"))?;
            CalendarChange::Cancel { from, until }
        }
    };
    let lane = LaneId(request.lane);
    Ok(context.command(ExternalBody::Planning(PlanningCommand::ChangeCalendar { lane, change })))
}

/// Decodes `SetServiceStandard`.
///
/// # Errors
/// Fails if a field is missing or invalid.
pub fn decode_set_service_standard(request: pb::SetServiceStandardRequest) -> Result<ExternalCommand, InvalidField> {
    let command = PlanningCommand::SetServiceStandard {
        terminal: invalid::parse("terminal", &request.terminal)?,
        standard_ms: request.standard_ms,
    };
    Ok(decode_context(request.context)?.command(ExternalBody::Planning(command)))
}

/// Encodes a lane's calendar, if it has one.
pub fn encode_calendar(ledger: &Ledger, lane: LaneId, now: Timestamp) -> Option<pb::LaneCalendar> {
    let calendar = ledger.lane_calendar(lane)?;
    let coming = calendar.periods.iter().filter(|period| period.until > now);
    Some(pb::LaneCalendar {
        hours: calendar.hours.to_string(),
        periods: coming.map(encode_period).collect(),
        switched_off: calendar.switched_off,
        next_change_at_ms: calendar.next_change(now, ledger.utc_offsets()).map(|at| at.0),
    })
}

pub(crate) fn encode_calendar_change(change: &CalendarChange) -> pb::CalendarChange {
    let change = match change {
        CalendarChange::SetHours(hours) => Change::Hours(hours.to_string()),
        CalendarChange::Add(period) => Change::Add(encode_period(period)),
        CalendarChange::Cancel { from, until } => Change::Cancel(pb::LanePeriod {
            from_ms: from.0,
            until_ms: until.0,
            ..pb::LanePeriod::default()
        }),
    };
    pb::CalendarChange { change: Some(change) }
}

pub(crate) fn encode_period(period: &LanePeriod) -> pb::LanePeriod {
    pb::LanePeriod {
        from_ms: period.from.0,
        until_ms: period.until.0,
        open: period.open,
        reason: period.reason.clone(),
    }
}

pub(crate) fn decode_period(period: pb::LanePeriod) -> Result<LanePeriod, InvalidField> {
    Ok(LanePeriod {
        from: invalid::timestamp("from_ms", period.from_ms)?,
        until: invalid::timestamp("until_ms", period.until_ms)?,
        open: period.open,
        reason: invalid::bounded_text("reason", period.reason, TEXT_MAX)?,
    })
}
