//! Lays a port file out over particular days, and draws the containers that are scanned on them.

use std::collections::BTreeSet;
use std::ops::Range;

use jiff::ToSpan as _;
use jiff::civil::{Date, Time};
use portcullis_domain::calendar::{CalendarChange, UtcOffsets};
use portcullis_domain::id::{CommandNo, InspectionNo, Timestamp};
use portcullis_domain::schedule::WaitingContainer;
use portcullis_ledger::{CycleBasis, LaneIntake, Workload, WorkloadContainer, WorkloadLane};
use thiserror::Error;

use super::time::{HOUR_MS, calendar_with, instant, utc_offsets};
use super::{CargoKind, ListedArrival, PortFile, PortLane, PortTerminal, PortTime, TruckStream};

const CONTAINERS_MAX: usize = 1_000_000;
const SCANS_MAX: usize = 100_000;

/// One terminal of a port file, on particular days.
#[derive(Debug, Clone)]
pub struct Timetable<'a> {
    /// The terminal.
    pub terminal: &'a PortTerminal,
    /// The days, from local midnight to local midnight.
    pub period: Range<Timestamp>,
    /// The terminal's lanes, with their closures in the period.
    pub lanes: Vec<WorkloadLane>,
    /// The number of vessels and listed containers that bring nothing in the period.
    pub left_out: usize,
    port: &'a PortFile,
    /// The days and the week before them, in which a weekly discharge or closure may have begun.
    dates: Range<Date>,
    offsets: UtcOffsets,
    /// When each discharged or listed container is ready.
    fixed_arrivals: Vec<(Timestamp, Source<'a>)>,
    /// The periods in which trucks come, each with the mean milliseconds between two.
    truck_periods: Vec<(Range<Timestamp>, f64)>,
}

/// A vessel's position in [`PortFile::vessels`], and the start of one of its discharges.
type VesselCall = (usize, Timestamp);

/// Where a container comes from.
#[derive(Debug, Clone, Copy)]
enum Source<'a> {
    Road,
    Vessel(VesselCall),
    Row(&'a ListedArrival),
}

/// The days to play have more containers than can be simulated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("these days have more than {CONTAINERS_MAX} containers, or more than {SCANS_MAX} to scan")]
pub struct TooMuchTraffic;

impl PortFile {
    /// Lays out each terminal over `days` days from `first_day`.
    ///
    /// # Errors
    /// Fails if the port expects more than 1,000,000 containers, or more than 100,000 scans.
    pub fn timetables(&self, days: u8) -> Result<Vec<Timetable<'_>>, TooMuchTraffic> {
        let (mut timetables, mut containers, mut scans) = (Vec::new(), 0.0, 0.0);
        for terminal in &self.terminals {
            let timetable = Timetable::new(self, terminal, days)?;
            containers += timetable.expected_containers();
            scans += timetable.expected_containers() * terminal.scanned_percent / 100.0;
            let rows = timetable.fixed_arrivals.iter().filter_map(|(_, source)| source.row());
            scans += rows.filter(|row| row.is_selected).count() as f64 * (1.0 - terminal.scanned_percent / 100.0);
            if containers > CONTAINERS_MAX as f64 || scans > SCANS_MAX as f64 {
                return Err(TooMuchTraffic);
            }
            timetables.push(timetable);
        }
        Ok(timetables)
    }
}

impl<'a> Source<'a> {
    fn row(self) -> Option<&'a ListedArrival> {
        match self {
            Self::Row(row) => Some(row),
            Self::Road | Self::Vessel(_) => None,
        }
    }

    fn call(self) -> Option<VesselCall> {
        match self {
            Self::Vessel(call) => Some(call),
            Self::Road | Self::Row(_) => None,
        }
    }
}

impl<'a> Timetable<'a> {
    fn new(port: &'a PortFile, terminal: &'a PortTerminal, days: u8) -> Result<Self, TooMuchTraffic> {
        let day = |offset: i32| port.first_day.saturating_add(offset.days());
        let midnight = |offset: i32| instant(day(offset).to_datetime(Time::midnight()), &port.time_zone);
        let period = midnight(0)..midnight(days.into());
        let mut timetable = Self {
            terminal,
            offsets: utc_offsets(&port.time_zone, &period),
            period,
            lanes: Vec::new(),
            left_out: 0,
            port,
            dates: day(-7)..day(days.into()),
            fixed_arrivals: Vec::new(),
            truck_periods: Vec::new(),
        };
        for lane in port.lanes.iter().filter(|lane| lane.terminal == terminal.id) {
            timetable.add_lane(lane);
        }
        for position in (0..port.vessels.len()).filter(|position| port.vessels[*position].terminal == terminal.id) {
            timetable.add_arrivals(timetable.discharges(position))?;
        }
        for arrival in port.arrivals.iter().filter(|arrival| arrival.terminal == terminal.id) {
            let times = timetable.instants(arrival.ready).into_iter();
            timetable.add_arrivals(times.map(|at| (at, Source::Row(arrival))).collect())?;
        }
        for trucks in port.trucks.iter().filter(|trucks| trucks.terminal == terminal.id) {
            timetable.add_trucks(trucks);
        }
        Ok(timetable)
    }

    /// Draws the containers of one run. `random` returns uniform numbers from 0 to below 1.
    ///
    /// The same numbers give the same containers whatever the lanes, and a higher share scanned only adds some.
    pub fn draw(&self, random: &mut dyn FnMut() -> f64) -> Workload {
        self.draw_with_calls(random).0
    }

    /// Like [`Self::draw`], but also returns for each discharged container its vessel's position in
    /// [`PortFile::vessels`], and the start of the discharge.
    pub fn draw_with_calls(&self, random: &mut dyn FnMut() -> f64) -> (Workload, Vec<Option<VesselCall>>) {
        let mut arrivals = self.fixed_arrivals.clone();
        for (period, mean_gap_ms) in &self.truck_periods {
            let mut at_ms = period.start.0 as f64;
            loop {
                at_ms -= mean_gap_ms * (1.0 - random()).ln();
                match at_ms < period.end.0 as f64 {
                    true => arrivals.push((Timestamp(at_ms as u64), Source::Road)),
                    false => break,
                }
            }
        }
        arrivals.sort_by_key(|(ready_at, _)| *ready_at);
        let (mut containers, mut calls) = (Vec::new(), Vec::new());
        for (ready_at, source) in arrivals {
            let row = source.row();
            let (selection_percent, cargo_percent) = (100.0 * random(), 100.0 * random());
            if selection_percent < self.terminal.scanned_percent || row.is_some_and(|row| row.is_selected) {
                let stated = row.and_then(|row| row.cargo).map(|index| &self.port.cargo[index]);
                let cargo = stated.or_else(|| self.cargo_at(cargo_percent));
                let mut container = self.container(InspectionNo(containers.len() as u64), ready_at, cargo);
                if let Some(due) = row.and_then(|row| row.due) {
                    container.waiting.due_at = self.instants(due).pop();
                }
                containers.push(container);
                calls.push(source.call());
            }
        }
        let workload = Workload {
            terminal: self.terminal.id.clone(),
            now: self.period.start,
            service_standard_ms: self.terminal.service_standard_ms,
            lanes: self.lanes.clone(),
            containers,
            readings_ppm: 0,
        };
        (workload, calls)
    }

    fn expected_containers(&self) -> f64 {
        let periods = self.truck_periods.iter();
        let by_road = periods.map(|(period, mean_gap_ms)| period.end.millis_since(period.start) as f64 / mean_gap_ms);
        self.fixed_arrivals.len() as f64 + by_road.sum::<f64>()
    }

    fn add_lane(&mut self, lane: &PortLane) {
        let mut calendar = calendar_with(lane.hours.clone());
        for closure in &lane.closures {
            for period in closure.periods(self.dates.clone(), &self.port.time_zone) {
                calendar.apply(CalendarChange::Add(period), self.period.start);
            }
        }
        self.lanes.push(WorkloadLane {
            lane: lane.id,
            working: lane.sensors.clone(),
            repaired: lane.sensors.clone(),
            cycle_s: lane.usual_pass_s,
            basis: CycleBasis::Configured,
            intake: LaneIntake::CallUps,
            free_at: self.period.start,
            closures: calendar.closures(self.period.clone(), &self.offsets),
            calendar: Some(calendar),
            obstacle: None,
        });
    }

    fn instants(&self, time: PortTime) -> Vec<Timestamp> {
        let occurrences = time.occurrences(self.dates.clone()).into_iter();
        occurrences.map(|at| instant(at, &self.port.time_zone)).collect()
    }

    /// Returns when each container leaves the vessel, for the calls that overlap the period.
    fn discharges(&self, position: usize) -> Vec<(Timestamp, Source<'a>)> {
        let vessel = &self.port.vessels[position];
        let (containers, per_hour) = (u64::from(vessel.containers), u64::from(vessel.per_hour));
        let ready_at = |start: Timestamp, index: u64| start.plus_millis(index * HOUR_MS / per_hour);
        let mut starts = self.instants(vessel.arrives);
        starts.retain(|start| *start < self.period.end && ready_at(*start, containers) > self.period.start);
        let calls = starts.into_iter();
        calls
            .flat_map(|start| {
                (0..containers).map(move |index| (ready_at(start, index), Source::Vessel((position, start))))
            })
            .collect()
    }

    fn add_arrivals(&mut self, mut arrivals: Vec<(Timestamp, Source<'a>)>) -> Result<(), TooMuchTraffic> {
        arrivals.retain(|(at, _)| self.period.contains(at));
        self.left_out += usize::from(arrivals.is_empty());
        self.fixed_arrivals.extend(arrivals);
        match self.fixed_arrivals.len() <= CONTAINERS_MAX {
            true => Ok(()),
            false => Err(TooMuchTraffic),
        }
    }

    fn add_trucks(&mut self, trucks: &TruckStream) {
        let pauses = calendar_with(trucks.hours.clone()).closures(self.period.clone(), &self.offsets);
        let starts = std::iter::once(self.period.start).chain(pauses.iter().map(|pause| pause.until));
        let ends = pauses.iter().map(|pause| pause.from).chain([self.period.end]);
        let mean_gap_ms = HOUR_MS as f64 / trucks.per_hour;
        let periods = starts.zip(ends).map(|(start, end)| (start..end, mean_gap_ms));
        self.truck_periods.extend(periods);
    }

    /// Returns the kind of cargo at a position from 0 to 100, where each kind is as wide as its share.
    fn cargo_at(&self, mut percent: f64) -> Option<&'a CargoKind> {
        self.port.cargo.iter().find(|kind| {
            percent -= kind.percent_at(&self.terminal.id);
            percent < 0.0
        })
    }

    fn container(&self, inspection: InspectionNo, ready_at: Timestamp, cargo: Option<&CargoKind>) -> WorkloadContainer {
        let extra_sensors = cargo.into_iter().flat_map(|kind| &kind.sensors);
        let needs = BTreeSet::from_iter(self.terminal.sensors.iter().chain(extra_sensors).copied());
        WorkloadContainer {
            waiting: WaitingContainer {
                inspection,
                version: CommandNo(0),
                priority: cargo.map_or(0, |kind| kind.priority),
                ready_at,
                due_at: cargo.and_then(|kind| Some(ready_at.plus_millis(kind.deadline_ms?))),
                needs: Vec::from_iter(needs),
            },
            callable_at: ready_at,
            is_certain: true,
            is_advised: false,
        }
    }
}
