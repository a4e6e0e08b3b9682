//! Changes copies of the live terminals' workloads, so that a change can be played before anybody makes it.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::calendar::{CalendarChange, LaneCalendar, LanePeriod, UtcOffsets, WeeklyHours};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{InspectionNo, LaneId, Timestamp};
use portcullis_domain::schedule::WaitingContainer;
use portcullis_ledger::{Ledger, OUTLOOK_MS, Workload, WorkloadContainer, WorkloadLane};
use thiserror::Error;

use super::waits_now;

/// A change to try.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// Adds a lane with this one's rate, sensors and weekly hours. It takes the next free number after its terminal's.
    AddLane(LaneId),
    /// Replaces a lane's weekly hours.
    Hours(LaneId, WeeklyHours),
    /// Plans a closure or an opening.
    Period(LaneId, LanePeriod),
    /// Scans this percentage, up to 100, of each terminal's announced containers that are not ready yet.
    Scanned(f64),
}

/// The reason why a [`Change`] cannot be tried.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum InvalidChange {
    /// Holds the lane, and the numbers of those that exist.
    #[error("{0} is not in the outlook; its lanes are {1}")]
    UnknownLane(LaneId, String),
    /// The period is empty, over, or too far away.
    #[error("the period is not within the next 24 hours; save the port as a file to play later days")]
    OutsideOutlook,
    /// Weekly hours would have no effect.
    #[error("{0} is closed until further notice, so hours do not apply; try opening it instead")]
    SwitchedOff(LaneId),
    /// The terminal has the highest possible lane number.
    #[error("no lane number is free for another lane like {0}")]
    NoFreeNumber(LaneId),
}

/// A live terminal as it is.
#[derive(Debug, Clone)]
pub struct Baseline {
    /// The outlook's input.
    pub workload: Workload,
    /// The other announced containers that are ready within 24 hours. They need no sensors.
    pub unselected: Vec<WorkloadContainer>,
}

impl Baseline {
    /// Completes a workload of `ledger`.
    pub fn new(ledger: &Ledger, workload: Workload) -> Self {
        let selected = BTreeSet::from_iter(workload.containers.iter().map(|one| one.waiting.inspection));
        let coming = workload.now.plus_millis(1)..workload.now.plus_millis(OUTLOOK_MS);
        let cases = ledger.inspections_from(InspectionNo(0)).filter(|case| {
            let is_coming = case.terminal == workload.terminal && coming.contains(&case.ready_at);
            is_coming && case.is_open() && case.scans.is_empty() && !case.is_exercise() && !selected.contains(&case.no)
        });
        let unselected = Vec::from_iter(cases.map(|case| WorkloadContainer {
            waiting: WaitingContainer {
                inspection: case.no,
                version: case.version,
                priority: case.priority,
                ready_at: case.ready_at,
                due_at: case.due_at,
                needs: Vec::new(),
            },
            callable_at: case.ready_at,
            is_certain: false,
            is_advised: false,
        }));
        Self { workload, unselected }
    }

    /// Returns the number of announced containers that are not ready yet, and how many of them need a lane.
    pub fn announced_and_selected(&self) -> (usize, usize) {
        let containers = self.workload.containers.iter();
        let selected = containers.filter(|one| !waits_now(one, self.workload.now)).count();
        (selected + self.unselected.len(), selected)
    }

    /// Returns the containers if `percent` of the announced ones are scanned. Those that wait already stay.
    fn containers_at_share(&self, percent: f64) -> Vec<WorkloadContainer> {
        let (announced, selected) = self.announced_and_selected();
        let wanted = (announced as f64 * percent / 100.0).round() as usize;
        let all = self.workload.containers.iter().cloned();
        let (mut containers, coming): (Vec<_>, Vec<_>) = all.partition(|one| waits_now(one, self.workload.now));
        containers.extend(pick_evenly(&coming, wanted));
        let needs = commonest_needs(&self.workload);
        for mut added in pick_evenly(&self.unselected, wanted.saturating_sub(selected)) {
            added.waiting.needs.clone_from(&needs);
            containers.push(added);
        }
        containers.sort_by_key(|one| one.waiting.inspection);
        containers
    }
}

/// Returns each terminal's workload after the changes, which apply in order. `port_lanes` are the numbers that an added
/// lane must avoid, and `offsets` are the port's for the next 24 hours.
///
/// # Errors
/// Returns the position of the first change that cannot be tried, and the reason.
pub fn apply_changes(
    baselines: &[Baseline],
    changes: &[Change],
    mut port_lanes: BTreeSet<LaneId>,
    offsets: &UtcOffsets,
) -> Result<Vec<Workload>, (usize, InvalidChange)> {
    let mut workloads = Vec::from_iter(baselines.iter().map(|baseline| baseline.workload.clone()));
    for (position, change) in changes.iter().enumerate() {
        let result = match change {
            Change::AddLane(model) => add_lane(&mut workloads, *model, &mut port_lanes, offsets),
            Change::Hours(lane, hours) => {
                change_calendar(&mut workloads, *lane, CalendarChange::SetHours(hours.clone()), offsets)
            }
            Change::Period(lane, period) => {
                change_calendar(&mut workloads, *lane, CalendarChange::Add(period.clone()), offsets)
            }
            Change::Scanned(percent) => {
                for (workload, baseline) in workloads.iter_mut().zip(baselines) {
                    workload.containers = baseline.containers_at_share(*percent);
                }
                Ok(())
            }
        };
        result.map_err(|reason| (position, reason))?;
    }
    Ok(workloads)
}

/// Returns the lane's workload, and its position there.
fn find_lane(workloads: &mut [Workload], id: LaneId) -> Result<(&mut Workload, usize), InvalidChange> {
    let lanes = workloads.iter().flat_map(|workload| &workload.lanes);
    let numbers = Vec::from_iter(lanes.map(|lane| lane.lane.0.to_string())).join(", ");
    let found = workloads.iter_mut().find_map(|workload| {
        let position = workload.lanes.iter().position(|lane| lane.lane == id)?;
        Some((workload, position))
    });
    found.ok_or(InvalidChange::UnknownLane(id, numbers))
}

fn add_lane(
    workloads: &mut [Workload],
    model_id: LaneId,
    port_lanes: &mut BTreeSet<LaneId>,
    offsets: &UtcOffsets,
) -> Result<(), InvalidChange> {
    let (workload, position) = find_lane(workloads, model_id)?;
    let highest = workload.lanes.last().map_or(0, |lane| lane.lane.0);
    let mut higher = (highest..=u32::MAX).skip(1).map(LaneId);
    let id = higher.find(|id| port_lanes.insert(*id));
    let model = &workload.lanes[position];
    let calendar = LaneCalendar {
        hours: model.calendar.clone().unwrap_or_default().hours,
        ..LaneCalendar::default()
    };
    let mut added = WorkloadLane {
        lane: id.ok_or(InvalidChange::NoFreeNumber(model_id))?,
        free_at: workload.now,
        ..model.clone()
    };
    if added.obstacle.take().is_some() {
        added.working.clone_from(&added.repaired);
    }
    set_calendar(&mut added, calendar, workload.now, offsets);
    workload.lanes.push(added);
    Ok(())
}

fn change_calendar(
    workloads: &mut [Workload],
    id: LaneId,
    change: CalendarChange,
    offsets: &UtcOffsets,
) -> Result<(), InvalidChange> {
    let (workload, position) = find_lane(workloads, id)?;
    let (now, lane) = (workload.now, &mut workload.lanes[position]);
    let mut calendar = lane.calendar.clone().unwrap_or_else(|| LaneCalendar {
        switched_off: !lane.closures.is_empty(),
        ..LaneCalendar::default()
    });
    match &change {
        CalendarChange::SetHours(_) if calendar.switched_off => return Err(InvalidChange::SwitchedOff(id)),
        CalendarChange::Add(period) if period.from.max(now) >= period.until.min(now.plus_millis(OUTLOOK_MS)) => {
            return Err(InvalidChange::OutsideOutlook);
        }
        _ => calendar.apply(change, now),
    }
    set_calendar(lane, calendar, now, offsets);
    Ok(())
}

fn set_calendar(lane: &mut WorkloadLane, calendar: LaneCalendar, now: Timestamp, offsets: &UtcOffsets) {
    lane.closures = calendar.closures(now..now.plus_millis(OUTLOOK_MS), offsets);
    lane.calendar = Some(calendar);
}

/// Returns `count` evenly spread containers, or all if there are no more.
fn pick_evenly(containers: &[WorkloadContainer], count: usize) -> Vec<WorkloadContainer> {
    let count = count.min(containers.len());
    let positions = (0..count).map(|picked| picked * containers.len() / count);
    positions.map(|position| containers[position].clone()).collect()
}

fn commonest_needs(workload: &Workload) -> Vec<Modality> {
    let mut counts: BTreeMap<&Vec<Modality>, usize> = BTreeMap::new();
    for container in &workload.containers {
        *counts.entry(&container.waiting.needs).or_default() += 1;
    }
    let commonest = counts.into_iter().max_by_key(|(_, count)| *count);
    commonest.map(|(needs, _)| needs.clone()).unwrap_or_default()
}
