//! Stores what the planner works from: the lanes' calendars and measured cycles, and the terminals' service standards.

use std::ops::{Range, RangeInclusive};

use imbl::OrdMap;
use portcullis_domain::calendar::{CalendarChange, LaneCalendar, LanePeriod, UtcOffsets};
use portcullis_domain::codec::canonical;
use portcullis_domain::command::{PlanningCommand, PlanningStep};
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::id::{InspectionNo, LaneId, TerminalId, Timestamp};
use portcullis_domain::inspection::Stage;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::schedule::{CallUpWindow, CycleMeter, PlannerConfig};

use super::validation::refuse;
use super::{Decision, Ledger};

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;
/// A longer cycle, if it is also over three times the usual one, is a jam. Two absent trucks in a row take less.
const JAM_MS: u64 = 15 * MINUTE_MS;
const PERIODS_MAX: usize = 200;
const PERIOD_DAYS_MAX: u64 = 400;
const SERVICE_STANDARDS_MS: RangeInclusive<u64> = 30 * MINUTE_MS..=14 * DAY_MS;

/// Empty before cluster version 8.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Planning {
    calendars: OrdMap<LaneId, LaneCalendar>,
    offsets: UtcOffsets,
    service_standards_ms: OrdMap<TerminalId, u64>,
    paces: OrdMap<LaneId, Pace>,
}

canonical!(struct Planning { calendars, offsets, service_standards_ms, paces });

/// The measurement of one lane's cycle.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Pace {
    meter: CycleMeter,
    /// When the lane could last take another container.
    freed_at: Timestamp,
}

canonical!(struct Pace { meter, freed_at });

impl Ledger {
    /// Returns a lane's calendar, if it has ever had one.
    pub fn lane_calendar(&self, lane: LaneId) -> Option<&LaneCalendar> {
        self.planning.calendars.get(&lane)
    }

    /// Returns the offsets by which the weekly hours are read.
    pub fn utc_offsets(&self) -> &UtcOffsets {
        &self.planning.offsets
    }

    /// Returns the parts of `range` in which a lane is expected to be closed, in order.
    pub fn lane_closures(&self, lane: LaneId, range: Range<Timestamp>) -> Vec<LanePeriod> {
        self.calendar_or_default(lane).closures(range, self.utc_offsets())
    }

    /// Returns the lanes that are not open or closed as their calendars say.
    pub fn lanes_to_switch(&self, now: Timestamp) -> impl Iterator<Item = LaneId> {
        self.planning.calendars.iter().filter_map(move |(id, calendar)| {
            (self.lane(*id)?.open != calendar.is_open(now, self.utc_offsets())).then_some(*id)
        })
    }

    /// Returns the longest wait for a lane that a terminal accepts, in milliseconds.
    pub fn service_standard_ms(&self, terminal: &TerminalId) -> u64 {
        let stored = self.planning.service_standards_ms.get(terminal).copied();
        stored.unwrap_or(PlannerConfig::default().service_standard_ms)
    }

    /// Returns a lane's measured cycle in seconds, or `None` until it has been busy.
    pub fn lane_cycle_s(&self, lane: LaneId) -> Option<u32> {
        self.cycle_meter(lane)?.mean_s()
    }

    pub(super) fn cycle_meter(&self, lane: LaneId) -> Option<&CycleMeter> {
        self.planning.paces.get(&lane).map(|pace| &pace.meter)
    }

    /// Returns whether a person's opening or closing of a lane would change nothing.
    pub(super) fn is_switched(&self, lane: LaneId, open: bool) -> Result<bool, Refusal> {
        Ok(self.require_lane(lane)?.open == open && {
            let calendar = self.calendar_or_default(lane);
            calendar.switched_off != open && calendar.is_open(self.now, self.utc_offsets()) == open
        })
    }

    pub(super) fn decide_planning(&self, command: PlanningCommand) -> Result<Decision, Refusal> {
        match command {
            PlanningCommand::ChangeCalendar { lane, change } => self.change_calendar(lane, change),
            PlanningCommand::SetServiceStandard { terminal, standard_ms } => {
                if !self.lanes().any(|(_, lane)| lane.spec.terminal == terminal) {
                    let detail = detail!("terminal-has-no-lane", terminal);
                    refuse(RefusalReason::InvalidArgument, "terminal", detail)
                } else if !SERVICE_STANDARDS_MS.contains(&standard_ms) {
                    let detail = detail!("service-standard-range");
                    refuse(RefusalReason::InvalidArgument, "standard_ms", detail)
                } else if standard_ms == self.service_standard_ms(&terminal) {
                    Decision::no_change(Answer::Done)
                } else {
                    Decision::event(Event::ServiceStandardSet { terminal, standard_ms })
                }
            }
        }
    }

    pub(super) fn decide_planning_step(&self, step: &PlanningStep) -> Result<Decision, Refusal> {
        let event = match step {
            PlanningStep::FollowCalendar(lane) => self.calendar_switch(*lane),
            PlanningStep::SetUtcOffsets(offsets) => (offsets != self.utc_offsets()).then(|| Event::UtcOffsetsSet {
                offsets: offsets.clone(),
            }),
            PlanningStep::SetCallUpWindow { inspection, window } => self.window_change(*inspection, *window),
        };
        event.map_or_else(|| Decision::no_change(Answer::Done), Decision::event)
    }

    /// Updates the calendars, standards and cycles. Runs before the event's other effects.
    pub(super) fn track_planning(&mut self, actor: &Actor, event: &Event) {
        match *event {
            Event::LaneCalendarChanged { lane, ref change } => {
                let mut calendar = self.calendar_or_default(lane);
                calendar.apply(change.clone(), self.now);
                self.planning.calendars.insert(lane, calendar);
            }
            Event::LaneOpened { lane } => self.track_switch(lane, true, actor),
            Event::LaneClosed { lane } => self.track_switch(lane, false, actor),
            Event::LaneSwitched { lane, open, .. } => self.track_switch(lane, open, actor),
            Event::LaneRemoved { lane } => {
                self.planning.calendars.remove(&lane);
                self.planning.paces.remove(&lane);
            }
            // A changed estimate says that the lane itself has changed.
            Event::LaneDefined { ref spec }
                if self.lane(spec.id).map(|lane| lane.spec.usual_pass_s) != Some(spec.usual_pass_s) =>
            {
                self.planning.paces.remove(&spec.id);
            }
            Event::UtcOffsetsSet { ref offsets } => self.planning.offsets = offsets.clone(),
            Event::ServiceStandardSet {
                ref terminal,
                standard_ms,
            } => {
                self.planning.service_standards_ms.insert(terminal.clone(), standard_ms);
            }
            // The time that a failover takes is no part of a cycle.
            Event::Placed {
                key: ActorKey::Lane(lane),
                ..
            } => self.pace_mut(lane).meter.record_idle(),
            Event::PassStarted { lane, .. } => self.pace_mut(lane).freed_at = self.now,
            Event::Aborted { inspection, .. } => {
                if let Some(Stage::Assigned { lane }) = self.inspection(inspection).map(|case| case.stage) {
                    self.pace_mut(lane).freed_at = self.now;
                }
            }
            Event::Assigned { inspection, lane, .. } => self.measure_call_up(inspection, lane),
            Event::ScanRecorded {
                inspection, ref scan, ..
            } => self.measure_advised_scan(inspection, scan.origin.lane(), scan.captured_at.min(self.now)),
            _ => {}
        }
    }

    fn calendar_or_default(&self, lane: LaneId) -> LaneCalendar {
        self.lane_calendar(lane).cloned().unwrap_or_else(|| LaneCalendar {
            switched_off: self.lane(lane).is_some_and(|lane| !lane.open),
            ..LaneCalendar::default()
        })
    }

    fn change_calendar(&self, lane: LaneId, change: CalendarChange) -> Result<Decision, Refusal> {
        self.require_lane(lane)?;
        let mut changed = self.calendar_or_default(lane);
        changed.apply(change.clone(), self.now);
        let fault = match &change {
            CalendarChange::SetHours(hours) if !hours.is_valid() => Some(("hours", detail!("calendar-hours-invalid"))),
            CalendarChange::Add(LanePeriod { from, until, .. }) | CalendarChange::Cancel { from, until }
                if until <= from =>
            {
                Some(("until_ms", detail!("calendar-period-reversed")))
            }
            CalendarChange::Add(period) if period.until <= self.now => {
                Some(("until_ms", detail!("calendar-period-over")))
            }
            CalendarChange::Add(period) if period.until.millis_since(self.now) > PERIOD_DAYS_MAX * DAY_MS => {
                Some(("until_ms", detail!("calendar-period-too-far", days = PERIOD_DAYS_MAX)))
            }
            CalendarChange::Add(period) if period.reason.len() > TEXT_MAX => {
                Some(("reason", detail!("text-too-long", max_bytes = TEXT_MAX)))
            }
            CalendarChange::Add(_) | CalendarChange::Cancel { .. } if changed.periods.len() > PERIODS_MAX => {
                Some(("lane", detail!("calendar-full", lane, max = PERIODS_MAX)))
            }
            _ => None,
        };
        match fault {
            Some((field, detail)) => refuse(RefusalReason::InvalidArgument, field, detail),
            None if changed == self.calendar_or_default(lane) => Decision::no_change(Answer::Done),
            None => Decision::event(Event::LaneCalendarChanged { lane, change }),
        }
    }

    fn calendar_switch(&self, lane: LaneId) -> Option<Event> {
        let calendar = self.lane_calendar(lane)?;
        let open = calendar.is_open(self.now, self.utc_offsets());
        let reason = calendar.period_at(self.now).map(|period| period.reason.clone());
        (self.lane(lane)?.open != open).then(|| Event::LaneSwitched {
            lane,
            open,
            reason: reason.unwrap_or_default(),
        })
    }

    fn window_change(&self, inspection: InspectionNo, window: Option<CallUpWindow>) -> Option<Event> {
        let case = self.inspection(inspection)?;
        let is_valid = window.is_none_or(|window| window.from < window.until);
        (is_valid && case.awaits_call_up() && case.call_up_window() != window).then(|| Event::CallUpWindowSet {
            inspection,
            equipment: case.equipment.clone(),
            window,
        })
    }

    fn track_switch(&mut self, lane: LaneId, open: bool, actor: &Actor) {
        let Planning {
            calendars,
            offsets,
            paces,
            ..
        } = &mut self.planning;
        if let Some(pace) = paces.get_mut(&lane) {
            pace.meter.record_idle();
        }
        if let Some(calendar) = calendars.get_mut(&lane).filter(|_| *actor != Actor::Cluster) {
            calendar.switch(open, self.now, offsets);
        }
    }

    fn pace_mut(&mut self, lane: LaneId) -> &mut Pace {
        self.planning.paces.entry(lane).or_default()
    }

    /// A lane is busy if the container was already waiting when the slot became free. A call-up that replaces an absent
    /// truck's ends no cycle, so the lost time lowers the rate.
    fn measure_call_up(&mut self, inspection: InspectionNo, id: LaneId) {
        let (Some(case), Some(lane)) = (self.inspection(inspection), self.lane(id)) else {
            return;
        };
        let (now, ready_at, follows_pass) = (self.now, case.ready_at, lane.current.is_some());
        let cycle_s = self.lane_cycle_s(id).unwrap_or(lane.spec.usual_pass_s);
        let pace = self.pace_mut(id);
        if ready_at > pace.freed_at || now.millis_since(pace.freed_at) > MINUTE_MS.max(u64::from(cycle_s) * 1000) {
            pace.meter.record_idle();
        } else if follows_pass {
            if pace.meter.running_cycle_ms(now) > JAM_MS.max(u64::from(cycle_s) * 3_000) {
                pace.meter.record_idle();
            }
            pace.meter.record_busy_call_up(now);
        }
    }

    /// A lane without call-ups is busy if the container was advised to it before the previous one was scanned.
    fn measure_advised_scan(&mut self, inspection: InspectionNo, lane: Option<LaneId>, captured_at: Timestamp) {
        let advice = self
            .inspection(inspection)
            .and_then(|case| case.visit.lane_work.advised_lane);
        let Some((lane, advised_at)) = advice.filter(|(advised, _)| Some(*advised) == lane) else {
            return;
        };
        let pace = self.pace_mut(lane);
        if captured_at <= pace.freed_at {
            return;
        }
        if advised_at > pace.freed_at || captured_at.millis_since(pace.freed_at) > super::scheduling::QUEUE_HORIZON_MS {
            pace.meter.record_idle();
        }
        pace.meter.record_busy_call_up(captured_at);
        pace.freed_at = captured_at;
    }
}
