//! Plays a terminal's next 24 hours: when its queue clears, which deadlines it misses, and what would help.
//!
//! A [`Rehearsal`] plays any number of days in the same way, and [`apply_changes`] lets it try changes to the live port.

mod rehearsal;
mod remedy;
mod run;
#[cfg(test)]
mod tests;
mod what_if;

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{InspectionNo, LaneId, Timestamp};
use portcullis_ledger::{LaneIntake, OUTLOOK_MS, Workload, WorkloadContainer, WorkloadLane};

pub use self::rehearsal::{Rehearsal, RehearsalPlan};
pub use self::remedy::{Remedy, RemedyKind};
use self::run::{Pace, Run};
pub use self::what_if::{Baseline, Change, InvalidChange, apply_changes};

const HOUR_MS: u64 = 3_600_000;
const STEP_MS: u64 = 15 * 60_000;
/// The assumed time for an analyst's reading of one image.
const READING_MS: u64 = 5 * 60_000;

/// How much an outlook plays.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Depth {
    /// The likely run alone.
    Brief,
    /// Also a fast and a slow run, and the remedies.
    Full,
}

/// A value from several runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Estimate {
    /// The lowest value.
    pub low: u64,
    /// The value if every lane keeps its mean rate, or the median of a rehearsal's runs.
    pub likely: u64,
    /// The highest value.
    pub high: u64,
}

/// A container's expected turn in the likely run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Prospect {
    /// Its position in [`Workload::containers`].
    pub index: usize,
    /// Its inspection.
    pub inspection: InspectionNo,
    /// The time and lane of its call-up, if that is within 24 hours.
    pub call_up: Option<(Timestamp, LaneId)>,
    /// Its stated deadline, or the end of the service standard if that comes first.
    pub deadline: Timestamp,
    /// Whether it misses that deadline within 24 hours, or already has.
    pub is_late: bool,
}

/// A terminal's queue at one time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueuePoint {
    /// The time.
    pub at: Timestamp,
    /// The number of waiting containers.
    pub waiting: Estimate,
    /// The containers an hour that the open, working lanes can scan.
    pub capacity_per_hour: u32,
}

/// One hour of the likely run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hour {
    /// The start.
    pub from: Timestamp,
    /// The number of containers that join the queue.
    pub arriving: u32,
    /// The number of scans.
    pub scans: u32,
    /// The analysts needed for the images that are selected at random.
    pub analysts: u32,
}

/// A terminal's next 24 hours.
#[derive(Debug, Clone, PartialEq)]
pub struct Outlook {
    /// Every container of the workload, in calling order.
    pub prospects: Vec<Prospect>,
    /// When the longest queue has cleared, in milliseconds since 1970. `None` if the likely run has no queue or keeps it.
    /// A run that keeps it counts as the end of the 24 hours.
    pub clears_at: Option<Estimate>,
    /// The number of containers that still wait after 24 hours.
    pub left_over: Estimate,
    /// The number of deadlines that have not passed yet, and will be missed.
    pub missed: Estimate,
    /// The queue in steps of 15 minutes, starting now.
    pub queue: Vec<QueuePoint>,
    /// The hours, starting with the current one.
    pub hours: Vec<Hour>,
    /// The remedies that save deadlines, best first.
    pub remedies: Vec<Remedy>,
}

impl Estimate {
    /// Summarises the runs' values, of which the first is the likely one.
    fn of(values: impl Iterator<Item = u64>) -> Self {
        let widen = |all: Self, one: Self| Self {
            low: all.low.min(one.low),
            likely: all.likely,
            high: all.high.max(one.high),
        };
        values.map(Self::exact).reduce(widen).unwrap_or_default()
    }

    fn exact(value: u64) -> Self {
        Self {
            low: value,
            likely: value,
            high: value,
        }
    }
}

impl QueuePoint {
    /// Returns the real queue at the workload's time.
    pub fn current(workload: &Workload) -> Self {
        let waiting = workload.containers.iter().filter(|one| waits_now(one, workload.now));
        Self {
            at: workload.now,
            waiting: Estimate::exact(waiting.count() as u64),
            capacity_per_hour: capacity_per_hour(&workload.lanes, workload.now),
        }
    }
}

impl Outlook {
    /// Plays a workload. The same workload always gives the same outlook.
    pub fn play(workload: &Workload, depth: Depth) -> Self {
        let paces = match depth {
            Depth::Brief => &Pace::ALL[..1],
            Depth::Full => &Pace::ALL[..],
        };
        let runs = Vec::from_iter(paces.iter().map(|pace| Run::play(workload, &workload.lanes, *pace)));
        let (likely, end) = (&runs[0], workload.now.plus_millis(OUTLOOK_MS));
        let point = |at: Timestamp| QueuePoint {
            at,
            waiting: Estimate::of(runs.iter().map(|run| run.waiting_at(at))),
            capacity_per_hour: capacity_per_hour(&workload.lanes, at.min(Timestamp(end.0 - 1))),
        };
        let later = (1..=OUTLOOK_MS / STEP_MS).map(|step| point(workload.now.plus_millis(step * STEP_MS)));
        Self {
            prospects: likely.prospects(),
            clears_at: (likely.clears_at())
                .map(|_| Estimate::of(runs.iter().filter_map(Run::end_of_peak).map(|at| at.0))),
            left_over: Estimate::of(runs.iter().map(|run| run.waiting_at(end))),
            missed: Estimate::of(runs.iter().map(|run| run.coming_misses().count() as u64)),
            queue: std::iter::once(QueuePoint::current(workload)).chain(later).collect(),
            hours: hours(workload, likely),
            remedies: match depth {
                Depth::Brief => Vec::new(),
                Depth::Full => remedy::try_remedies(workload, &runs),
            },
        }
    }

    /// Returns the containers that will miss a deadline that is still ahead at `now`, earliest deadline first.
    pub fn coming_misses(&self, now: Timestamp) -> Vec<&Prospect> {
        let mut misses = Vec::from_iter(self.prospects.iter().filter(|one| one.is_late && one.deadline > now));
        misses.sort_by_key(|one| (one.deadline, one.inspection));
        misses
    }
}

/// Returns whether a container has begun to wait. One that pauses after a missed call-up has.
pub fn waits_now(container: &WorkloadContainer, now: Timestamp) -> bool {
    container.waiting.ready_at <= now
}

/// Returns whether the scheduler decides when the terminal's containers come to a lane.
pub(crate) fn has_scheduled_lane(workload: &Workload) -> bool {
    workload.lanes.iter().any(|lane| lane.intake != LaneIntake::Unscheduled)
}

fn capacity_per_hour(lanes: &[WorkloadLane], at: Timestamp) -> u32 {
    let is_closed = |lane: &WorkloadLane| lane.closures.iter().any(|closure| closure.range().contains(&at));
    let has_side_view = |lane: &WorkloadLane| lane.repaired.contains(&Modality::Radiography);
    // Such a lane takes only what another lane has scanned, so it does not shorten a vessel's queue.
    let only_rescans = |lane: &WorkloadLane| {
        lane.repaired.contains(&Modality::RadiographyAbove) && !has_side_view(lane) && lanes.iter().any(has_side_view)
    };
    let working = (lanes.iter()).filter(|lane| lane.obstacle.is_none() && !is_closed(lane) && !only_rescans(lane));
    let per_hour: f64 = working.map(|lane| 3_600.0 / f64::from(lane.cycle_s.max(1))).sum();
    per_hour.round() as u32
}

fn hours(workload: &Workload, run: &Run<'_>) -> Vec<Hour> {
    const HOURS: usize = (OUTLOOK_MS / HOUR_MS) as usize;
    let first = workload.now.0 / HOUR_MS;
    // The last slot collects everything later.
    let slot = |at: Timestamp| ((at.0 / HOUR_MS).saturating_sub(first) as usize).min(HOURS);
    let (mut arriving, mut scans, mut images) = ([0; HOURS + 1], [0; HOURS + 1], [0_u64; HOURS + 1]);
    for (index, container) in workload.containers.iter().enumerate() {
        arriving[slot(container.waiting.ready_at)] += u32::from(!waits_now(container, workload.now));
        if let Some(at) = run.scanned_at(index) {
            scans[slot(at)] += 1;
            images[slot(at)] += u64::from(container.waiting.needs.contains(&Modality::Radiography));
        }
    }
    let hour = |slot: usize| {
        let from = Timestamp((first + slot as u64) * HOUR_MS);
        // A few minutes of the current hour say little, so they count as a quarter of an hour.
        let staffed_ms = (HOUR_MS - workload.now.millis_since(from)).max(STEP_MS);
        let reading_ms = images[slot] * workload.readings_ppm * READING_MS / 1_000_000;
        Hour {
            from,
            arriving: arriving[slot],
            scans: scans[slot],
            analysts: reading_ms.div_ceil(staffed_ms) as u32,
        }
    };
    (0..HOURS).map(hour).collect()
}
