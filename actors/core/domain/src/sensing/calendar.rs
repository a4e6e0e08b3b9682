//! When a lane is open: its weekly hours, and the closures and openings that override them.

mod hours;

use std::collections::BTreeSet;
use std::ops::Range;

pub use self::hours::WeeklyHours;
use crate::base::codec::canonical;
use crate::base::id::Timestamp;

const DAY_MS: u64 = 86_400_000;
/// Weekly hours repeat within this time, even across a change of the clocks.
const REPEAT_MS: u64 = 8 * DAY_MS;

/// A closure or an extra opening.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LanePeriod {
    /// The start.
    pub from: Timestamp,
    /// The end, which is not part of the period.
    pub until: Timestamp,
    /// Whether the lane is open.
    pub open: bool,
    /// The stated reason, which may be empty.
    pub reason: String,
}

canonical!(struct LanePeriod { from, until, open, reason });

/// A change to a lane's calendar.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CalendarChange {
    /// Replaces the weekly hours.
    SetHours(WeeklyHours),
    /// Plans a period, in place of whatever was planned for its time.
    Add(LanePeriod),
    /// Removes whatever was planned for a time.
    Cancel {
        /// The start.
        from: Timestamp,
        /// The end.
        until: Timestamp,
    },
}

canonical!(enum CalendarChange { 1 => SetHours(hours), 2 => Add(period), 3 => Cancel { from, until } });

/// The port's offsets from UTC in seconds, each with the time from which it applies, in order. The first also applies
/// to earlier times. They are replicated, because the nodes' time zone databases may differ.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UtcOffsets(pub Vec<(Timestamp, i32)>);

canonical!(newtype UtcOffsets);

/// A lane's calendar. A period overrides `switched_off`, which overrides the weekly hours.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LaneCalendar {
    /// The weekly hours.
    pub hours: WeeklyHours,
    /// The periods, in order. They do not overlap.
    pub periods: Vec<LanePeriod>,
    /// Whether a person has closed the lane until further notice.
    pub switched_off: bool,
}

canonical!(struct LaneCalendar { hours, periods, switched_off });

impl LanePeriod {
    /// Returns its start and end.
    pub fn range(&self) -> Range<Timestamp> {
        self.from..self.until
    }

    /// Returns its parts before and after `range`.
    pub fn without(&self, range: Range<Timestamp>) -> impl Iterator<Item = Self> {
        let (until, from) = (self.until.min(range.start), self.from.max(range.end));
        let parts = [Self { until, ..self.clone() }, Self { from, ..self.clone() }];
        parts.into_iter().filter(|part| part.from < part.until)
    }
}

impl UtcOffsets {
    /// Returns the offset at a time, or `None` if the table is empty.
    pub fn at(&self, at: Timestamp) -> Option<i32> {
        let started = self.0.partition_point(|(from, _)| *from <= at);
        self.0.get(started.saturating_sub(1)).map(|(_, offset_s)| *offset_s)
    }
}

impl LaneCalendar {
    /// Returns the period that covers a time.
    pub fn period_at(&self, at: Timestamp) -> Option<&LanePeriod> {
        self.periods.iter().find(|period| period.range().contains(&at))
    }

    /// Returns whether the lane should be open. The weekly hours apply only once the offsets are known.
    pub fn is_open(&self, at: Timestamp, offsets: &UtcOffsets) -> bool {
        let is_within_hours = |offset_s: i32| self.hours.contains(local_ms(at, offset_s));
        match self.period_at(at) {
            Some(period) => period.open,
            None => !self.switched_off && offsets.at(at).is_none_or(is_within_hours),
        }
    }

    /// Returns the parts of `range` in which the lane is closed, in order. Only a planned closure has a reason.
    pub fn closures(&self, range: Range<Timestamp>, offsets: &UtcOffsets) -> Vec<LanePeriod> {
        let edges = Vec::from_iter(self.edges(&range, offsets));
        let mut closures: Vec<LanePeriod> = Vec::new();
        for pair in edges.windows(2).filter(|pair| !self.is_open(pair[0], offsets)) {
            let (from, until) = (pair[0], pair[1]);
            let reason = self.period_at(from).map_or("", |period| &period.reason);
            match closures.last_mut() {
                Some(last) if last.until == from && last.reason == reason => last.until = until,
                _ => closures.push(LanePeriod {
                    from,
                    until,
                    open: false,
                    reason: reason.to_owned(),
                }),
            }
        }
        closures
    }

    /// Returns when the lane next opens or closes, if that is within eight days.
    pub fn next_change(&self, now: Timestamp, offsets: &UtcOffsets) -> Option<Timestamp> {
        let is_open = self.is_open(now, offsets);
        let mut edges = self.edges(&(now..now.plus_millis(REPEAT_MS)), offsets).into_iter();
        edges.find(|edge| self.is_open(*edge, offsets) != is_open)
    }

    /// Applies a change, and forgets the periods that have ended.
    pub fn apply(&mut self, change: CalendarChange, now: Timestamp) {
        match change {
            CalendarChange::SetHours(hours) => self.hours = hours,
            CalendarChange::Cancel { from, until } => self.clear(from..until),
            CalendarChange::Add(period) => {
                self.clear(period.range());
                let position = self.periods.partition_point(|other| other.from < period.from);
                self.periods.insert(position, period);
            }
        }
        self.periods.retain(|period| period.until > now);
    }

    /// Records that a person has opened or closed the lane, which ends the current period. A lane that is opened
    /// outside its hours stays open until they next end.
    pub fn switch(&mut self, open: bool, now: Timestamp, offsets: &UtcOffsets) {
        self.switched_off = !open;
        self.periods.retain(|period| period.from > now);
        if open && !self.is_open(now, offsets) {
            let next_period = self.periods.first().map(|period| period.from);
            let ends = self.next_change(now, offsets).into_iter().chain(next_period);
            let opening = LanePeriod {
                from: now,
                until: ends.fold(now.plus_millis(REPEAT_MS), Ord::min),
                open: true,
                reason: String::new(),
            };
            self.periods.insert(0, opening);
        }
    }

    /// Cuts a time out of the periods.
    fn clear(&mut self, range: Range<Timestamp>) {
        self.periods = Vec::from_iter(self.periods.iter().flat_map(|period| period.without(range.clone())));
    }

    /// Returns the ends of `range`, and every time between them at which the lane may open or close.
    fn edges(&self, range: &Range<Timestamp>, offsets: &UtcOffsets) -> BTreeSet<Timestamp> {
        let mut edges = BTreeSet::from_iter(self.periods.iter().flat_map(|period| [period.from, period.until]));
        edges.extend(offsets.0.iter().map(|(from, _)| *from));
        for offset_s in BTreeSet::from_iter(offsets.0.iter().map(|(_, offset_s)| *offset_s)) {
            let local = local_ms(range.start, offset_s)..local_ms(range.end, offset_s);
            let in_utc = |edge_ms: u64| Timestamp(local_ms(Timestamp(edge_ms), offset_s.saturating_neg()));
            edges.extend(self.hours.edges(local).map(in_utc));
        }
        edges.retain(|edge| range.contains(edge));
        edges.extend([range.start, range.end]);
        edges
    }
}

/// Returns what the port's clocks show at a time, in milliseconds since they showed the start of 1970.
fn local_ms(at: Timestamp, offset_s: i32) -> u64 {
    at.0.saturating_add_signed(i64::from(offset_s) * 1000)
}
