//! Brings a port file's week to real nodes: the lanes' calendars, and the containers with their times and vessels.
//!
//! Only the share that is scanned is announced.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures::StreamExt as _;
use portcullis_client::call;
use portcullis_config::{PortFile, PortLane};
use portcullis_domain::calendar::{LaneCalendar, WeeklyHours};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{TerminalId, Timestamp};
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::policy::Scope;
use portcullis_domain::routing::{NAME_MAX, VesselCall};
use portcullis_domain::schedule::WaitingContainer;
use portcullis_ledger::{OUTLOOK_MS, WorkloadLane};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::calendar_change::Change;
use portcullis_simulator::Visit;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::vessels::with_routing;
use crate::simulated_port::{Nodes, SimulatedPort, announce, announcement, demo_context};

const DAYS: u8 = 7;
/// For a port whose week has too many containers.
const FEWEST_DAYS: u8 = 2;
const QUARTER_HOUR_MS: u64 = 15 * 60_000;
/// The cluster refuses closures that end much later.
const CALENDAR_MS: u64 = 365 * 24 * 3_600_000;
/// Concurrent announcements share commits, but many more would starve the lanes of a busy machine.
const ANNOUNCEMENTS_IN_FLIGHT: usize = 32;
/// The outlook is incomplete until the first day is announced, and a party's name takes a durable write of its own.
/// Containers that are ready in this time after the start therefore name no parties.
const NAMELESS_MS: Range<u64> = 3_600_000..OUTLOOK_MS;
/// Long enough for all of them on a busy machine, where early retries would only add work.
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_secs(20);

/// One drawn week of a port file.
pub(super) struct PortTimetable {
    pub(super) file: PortFile,
    /// The last quarter of an hour before the first container is ready, or else the start of the first day.
    pub(super) starts_at: Timestamp,
    pub(super) lanes: Vec<WorkloadLane>,
    /// In the order in which they are ready.
    pub(super) arrivals: Vec<Arrival>,
    /// The sensors that only some containers need.
    special_sensors: Vec<Modality>,
}

/// A container to scan.
pub(super) struct Arrival {
    pub(super) terminal: TerminalId,
    pub(super) container: WaitingContainer,
    pub(super) vessel: Option<VesselCall>,
}

impl PortTimetable {
    pub(super) fn draw(file: PortFile, seed: u64) -> anyhow::Result<Self> {
        let (mut lanes, mut arrivals, mut midnight) = (Vec::new(), Vec::new(), Timestamp::ZERO);
        let timetables = file.timetables(DAYS).or_else(|_| file.timetables(FEWEST_DAYS))?;
        let mut rng = StdRng::seed_from_u64(seed);
        for timetable in timetables {
            let (workload, calls) = timetable.draw_with_calls(&mut || rng.random());
            midnight = timetable.period.start;
            lanes.extend(workload.lanes);
            let containers = workload.containers.into_iter().zip(calls);
            arrivals.extend(containers.map(|(container, discharge)| Arrival {
                terminal: workload.terminal.clone(),
                container: container.waiting,
                vessel: discharge.map(|(position, at)| vessel_call(&file, position, at)),
            }));
        }
        arrivals.sort_by_key(|arrival| arrival.container.ready_at);
        let first_ms = arrivals
            .first()
            .map_or(midnight, |arrival| arrival.container.ready_at)
            .0;
        let needs = BTreeSet::from_iter(arrivals.iter().flat_map(|arrival| &arrival.container.needs).copied());
        Ok(Self {
            starts_at: Timestamp(first_ms - first_ms % QUARTER_HOUR_MS),
            special_sensors: Vec::from_iter(needs.into_iter().filter(|need| !is_always_needed(&file, *need))),
            file,
            lanes,
            arrivals,
        })
    }

    /// Drops the containers that are not ready within an outlook from `now`.
    pub(super) fn keep_first_day(&mut self, now: Timestamp) {
        self.arrivals
            .retain(|arrival| arrival.container.ready_at.millis_since(now) < OUTLOOK_MS);
    }

    /// Returns the sensors that the policy must require, and for which containers.
    pub(super) fn required_sensors(&self) -> impl Iterator<Item = (Modality, Scope)> {
        let first_terminal = self.file.terminals.iter().take(1);
        let common = first_terminal.flat_map(|terminal| &terminal.sensors);
        let common = common.filter(|sensor| is_always_needed(&self.file, **sensor));
        let special = self.special_sensors.iter().enumerate();
        common
            .map(|sensor| (*sensor, Scope::Every))
            .chain(special.map(|(position, sensor)| (*sensor, Scope::Commodity(marker_code(position)))))
    }

    /// Returns the file's lanes. A policy holds for the whole port, and can require only what every terminal has. Where a
    /// special sensor is missing, the slowest lane therefore gets it, although no container there needs it.
    pub(super) fn equipped_lanes(&self) -> Vec<PortLane> {
        let mut lanes = self.file.lanes.clone();
        for terminal in &self.file.terminals {
            let mut able = Vec::from_iter(lanes.iter_mut().filter(|lane| {
                lane.terminal == terminal.id && terminal.sensors.iter().all(|need| lane.sensors.contains(need))
            }));
            for sensor in &self.special_sensors {
                if !able.iter().any(|lane| lane.sensors.contains(sensor))
                    && let Some(slowest) = able.iter_mut().max_by_key(|lane| lane.usual_pass_s)
                {
                    slowest.sensors.push(*sensor);
                }
            }
        }
        lanes
    }

    /// Returns the share of each terminal's call-ups to which no truck comes.
    pub(super) fn absent_shares(&self) -> BTreeMap<TerminalId, f64> {
        let terminals = self.file.terminals.iter();
        BTreeMap::from_iter(terminals.map(|terminal| (terminal.id.clone(), f64::from(terminal.absent_percent) / 100.0)))
    }

    /// Formats a time by the port's clocks, such as `Mon 08:00`.
    pub(super) fn local_time(&self, at: Timestamp) -> String {
        format_local(&self.file, at, "%a %H:%M")
    }

    /// Sets the service standards, and the lanes' hours and closures.
    pub(super) async fn set_calendars(&self, nodes: &Nodes) -> anyhow::Result<()> {
        for (number, terminal) in self.file.terminals.iter().enumerate() {
            let request = pb::SetServiceStandardRequest {
                context: Some(demo_context(&format!("standard-{number}"))),
                terminal: terminal.id.to_string(),
                standard_ms: terminal.service_standard_ms,
            };
            let result = nodes.write(&request).await;
            result.with_context(|| format!("setting the service standard of {}", terminal.id))?;
        }
        for lane in &self.lanes {
            let changes = lane
                .calendar
                .iter()
                .flat_map(|calendar| calendar_changes(calendar, self.starts_at));
            for (number, change) in Vec::from_iter(changes).into_iter().enumerate() {
                let request = pb::ChangeLaneCalendarRequest {
                    context: Some(demo_context(&format!("calendar-{}-{number}", lane.lane.0))),
                    lane: lane.lane.0,
                    change: Some(pb::CalendarChange { change: Some(change) }),
                };
                let result = nodes.write(&request).await;
                result.with_context(|| format!("setting the calendar of {}", lane.lane))?;
            }
        }
        Ok(())
    }

    /// Announces `first`, and then each container a day before it is ready, so that the outlook knows it. The
    /// containers take their numbers and contents from `loads`.
    pub(super) async fn announce(
        self: Arc<Self>,
        port: Arc<SimulatedPort>,
        first: Vec<Visit>,
        loads: impl Iterator<Item = Visit> + Send,
    ) {
        let (timetable, port) = (&self, &port);
        let arrivals = (0..self.arrivals.len()).zip(loads);
        let visits = arrivals.map(|(position, load)| timetable.visit(&timetable.arrivals[position], load));
        let announce_in_time = |visit: Visit| async move {
            let ready_at = timetable.starts_at.plus_millis(visit.ready_after_ms);
            let wait_ms = ready_at.millis_since(port.clock.now()).saturating_sub(OUTLOOK_MS);
            tokio::time::sleep(port.clock.rate.real_duration(wait_ms)).await;
            let (request, node) = (announcement(&visit, timetable.starts_at), visit.index as usize);
            let first_try = call(&port.nodes.nth(node), &request, ANNOUNCEMENT_TIMEOUT).await;
            if first_try.is_err() {
                announce(port, request, node + 1).await;
            }
        };
        futures::stream::iter(first.into_iter().chain(visits))
            .for_each_concurrent(ANNOUNCEMENTS_IN_FLIGHT, announce_in_time)
            .await;
    }

    fn visit(&self, arrival: &Arrival, load: Visit) -> Visit {
        let (container, mut visit) = (&arrival.container, with_routing(load, arrival.vessel.clone()));
        visit.ready_after_ms = container.ready_at.millis_since(self.starts_at);
        let announcement = &mut visit.announcement;
        announcement.terminal = arrival.terminal.clone();
        (announcement.ready_at, announcement.due_at) = (Some(container.ready_at), container.due_at);
        announcement.priority = container.priority;
        let mut manifest = Manifest::clone(&announcement.manifest);
        if NAMELESS_MS.contains(&visit.ready_after_ms) {
            manifest.parties.clear();
        }
        let special = self.special_sensors.iter().enumerate();
        for (position, sensor) in special.filter(|(_, sensor)| container.needs.contains(sensor)) {
            manifest.goods.push(GoodsItem {
                sequence: manifest.goods.len() as u32 + 1,
                commodity_code: marker_code(position).into(),
                description: format!("Cargo that needs the sensor {sensor}").into(),
                ..GoodsItem::default()
            });
        }
        announcement.manifest = manifest.into();
        visit
    }
}

fn is_always_needed(file: &PortFile, sensor: Modality) -> bool {
    file.terminals.iter().all(|terminal| terminal.sensors.contains(&sensor))
}

/// A policy requires a sensor of some containers by their goods, so each special sensor has a commodity code. Chapter 99
/// of the Harmonised System is free for national use.
fn marker_code(position: usize) -> String {
    format!("9999{position:02}")
}

fn calendar_changes(calendar: &LaneCalendar, now: Timestamp) -> impl Iterator<Item = Change> {
    let hours = (calendar.hours != WeeklyHours::default()).then(|| Change::Hours(calendar.hours.to_string()));
    let end = now.plus_millis(CALENDAR_MS);
    let periods = (calendar.periods.iter()).filter(move |period| period.until > now && period.from < end);
    hours.into_iter().chain(periods.map(move |period| {
        Change::Add(pb::LanePeriod {
            from_ms: period.from.0,
            until_ms: period.until.min(end).0,
            open: period.open,
            reason: period.reason.clone(),
        })
    }))
}

fn vessel_call(file: &PortFile, position: usize, arrives_at: Timestamp) -> VesselCall {
    // A character has up to four bytes.
    let name = String::from_iter(file.vessels[position].name.chars().take(NAME_MAX / 4));
    VesselCall {
        vessel_id: format!("ZZ{:04}", position + 1).into(),
        vessel_name: name.into(),
        voyage: format_local(file, arrives_at, "%jW").into(),
        arrives_at: Some(arrives_at),
        departs_at: None,
    }
}

fn format_local(file: &PortFile, at: Timestamp, format: &str) -> String {
    let at = jiff::Timestamp::from_millisecond(at.0 as i64).unwrap_or_default();
    file.time_zone.to_datetime(at).strftime(format).to_string()
}

#[cfg(test)]
mod tests {
    use portcullis_simulator::{PortOptions, PortPlan};

    use super::*;

    fn large_port() -> PortTimetable {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../cluster-config/ports/large.toml");
        PortTimetable::draw(PortFile::load(path.as_ref()).unwrap(), 7).unwrap()
    }

    #[test]
    fn every_terminal_gets_the_sensor_that_only_one_needs() {
        let lanes = large_port().equipped_lanes().into_iter();
        let top_views = lanes.filter(|lane| lane.sensors.contains(&Modality::RadiographyAbove));
        assert_eq!(Vec::from_iter(top_views.map(|lane| lane.id.0)), [3, 7]);
    }

    #[test]
    fn announcements_carry_the_files_times_vessels_and_special_sensors() {
        let timetable = large_port();
        let required = Vec::from_iter(timetable.required_sensors());
        let top_view = (Modality::RadiographyAbove, Scope::Commodity("999900".to_owned()));
        assert_eq!(required, [(Modality::Radiography, Scope::Every), top_view]);
        assert_eq!(timetable.local_time(timetable.starts_at), "Mon 06:00");

        let plan = PortPlan::new(7, 1_000, PortOptions::for_terminal("elsewhere").unwrap());
        let mut marked = 0;
        for (arrival, load) in timetable.arrivals.iter().zip(plan.visits()) {
            let sent = timetable.visit(arrival, load.clone());
            let (sent, planned) = (sent.announcement_for_start(timetable.starts_at), &arrival.container);
            assert_eq!((sent.ready_at, sent.due_at), (Some(planned.ready_at), planned.due_at));
            assert_eq!((&sent.terminal, sent.priority), (&arrival.terminal, planned.priority));
            assert_eq!(sent.manifest.routing.inbound, arrival.vessel);
            let is_marked = (sent.manifest.goods.iter()).any(|item| item.commodity_code.as_str() == "999900");
            assert_eq!(is_marked, planned.needs.contains(&Modality::RadiographyAbove));
            marked += u32::from(is_marked);
        }
        assert!(marked > 0);
    }
}
