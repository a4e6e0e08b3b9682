//! Reads a row's priority and deadline.

use jiff::tz::TimeZone;
use portcullis_domain::detail;
use portcullis_domain::id::Timestamp;

use super::{Field, ManifestDraft, Notation, fields_in};
use crate::container_list::columns::Column;
use crate::decimal::ascii_digits;
use crate::table::dates;

const DAY_MS: u64 = 24 * 3_600_000;

/// The highest priority and the earliest deadline in a container's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ListedUrgency {
    /// Higher goes first.
    pub priority: Option<u8>,
    /// From cells with a UTC offset.
    due_at: Option<Timestamp>,
    /// From cells without one: the time on the port's clocks, as if it were UTC.
    due_at_local: Option<Timestamp>,
}

impl ListedUrgency {
    /// Returns the deadline. Times without an offset are in `port_zone`.
    pub fn due_at(&self, port_zone: &TimeZone) -> Option<Timestamp> {
        let local = self.due_at_local.and_then(|local| in_zone(local, port_zone));
        local.into_iter().chain(self.due_at).min()
    }
}

impl ManifestDraft {
    pub(super) fn add_urgency(&mut self, fields: &[Field<'_>], notation: Notation) {
        for field in fields_in(fields, Column::Priority) {
            let parsed = self.parse_cell(
                Some(field),
                || detail!("list-expected-priority"),
                |text| ascii_digits(text).parse::<u8>().ok(),
            );
            self.urgency.priority = self.urgency.priority.max(parsed.map(|(priority, _)| priority));
        }
        for field in fields_in(fields, Column::Deadline) {
            let Some((mut at, _)) = self.parse_time(field, notation) else {
                continue;
            };
            // A date without a time allows the whole day.
            if at.0.is_multiple_of(DAY_MS) && !dates::has_time_of_day(field.text) {
                at = at.plus_millis(DAY_MS);
            }
            let earliest = match dates::has_zone(field.text) {
                true => &mut self.urgency.due_at,
                false => &mut self.urgency.due_at_local,
            };
            *earliest = Some(earliest.map_or(at, |earlier| earlier.min(at)));
        }
    }
}

fn in_zone(local: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
    let local = TimeZone::UTC.to_datetime(jiff::Timestamp::from_millisecond(local.0.try_into().ok()?).ok()?);
    let instant = zone.to_timestamp(local).ok()?;
    instant.as_millisecond().try_into().ok().map(Timestamp)
}
