//! Tries the simple ways to save deadlines: each gives one lane more working time.

use std::cmp::Reverse;
use std::ops::Range;

use portcullis_domain::calendar::LanePeriod;
use portcullis_domain::id::{LaneId, Timestamp};
use portcullis_ledger::{Workload, WorkloadLane};

use super::run::{Pace, Run};
use super::{Estimate, STEP_MS};

/// Each try is a run, so only those that add the most passes are played.
const TRIES_MAX: usize = 6;
/// Each reported remedy takes two more runs, for its range.
const REPORTED_MAX: usize = 3;
/// The slow run allows this long for a person to act.
const REACTION_MS: u64 = 5 * 60_000;

/// The kinds of remedy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemedyKind {
    /// Opens a lane that a person has closed.
    OpenLane,
    /// Keeps a lane open outside its weekly hours.
    LongerHours,
    /// Postpones a planned closure.
    PostponeClosure,
    /// Repairs an open lane that cannot take work.
    Repair,
}

/// A change that saves deadlines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remedy {
    /// The kind.
    pub kind: RemedyKind,
    /// The lane.
    pub lane: LaneId,
    /// The time in which the lane must work.
    pub period: Range<Timestamp>,
    /// The number of deadlines that it saves.
    pub saved: Estimate,
}

/// Returns the remedies that save deadlines in the first of `runs`, best first.
pub(super) fn try_remedies(workload: &Workload, runs: &[Run<'_>]) -> Vec<Remedy> {
    let Some(last_miss) = runs[0].coming_misses().max() else {
        return Vec::new();
    };
    // Another lane is of no use before a queue forms, or after the last missed deadline.
    let first_wait = runs[0].first_wait().unwrap_or(workload.now);
    let from = Timestamp(first_wait.0 - first_wait.0 % STEP_MS).max(workload.now);
    let useful = from..Timestamp(last_miss.0.next_multiple_of(STEP_MS));
    if useful.is_empty() {
        return Vec::new();
    }
    let mut remedies = candidates(workload, &useful);
    for remedy in &mut remedies {
        remedy.saved = Estimate::exact(saved(workload, remedy, &runs[0]));
    }
    remedies.retain(|remedy| remedy.saved.likely > 0);
    // Of two that save as much, prefer the one that takes no repair, and then the shorter one.
    remedies.sort_by_key(|remedy| {
        (
            Reverse(remedy.saved.likely),
            remedy.kind == RemedyKind::Repair,
            remedy.length_ms(),
        )
    });
    remedies.truncate(REPORTED_MAX);
    let missed = Estimate::of(runs.iter().map(|run| run.coming_misses().count() as u64));
    for remedy in &mut remedies {
        let others = runs[1..].iter().map(|run| saved(workload, remedy, run));
        let saved = Estimate::of(std::iter::once(remedy.saved.likely).chain(others));
        remedy.saved = with_counting_noise(saved, missed.high);
    }
    remedies
}

/// Widens a count of passes by two standard deviations. Cycles vary by about a quarter, both those that are counted
/// and those that the rate was measured from, which matters when there are few.
fn with_counting_noise(count: Estimate, at_most: u64) -> Estimate {
    let noise = (0.75 * libm::sqrt(count.likely as f64)).ceil() as u64;
    Estimate {
        low: count.low.saturating_sub(noise),
        likely: count.likely,
        high: at_most.min(count.high + noise),
    }
}

impl Remedy {
    fn length_ms(&self) -> u64 {
        self.period.end.millis_since(self.period.start)
    }
}

/// Returns the remedies worth a run: one of each group that would play alike, those that add the most passes first.
fn candidates(workload: &Workload, useful: &Range<Timestamp>) -> Vec<Remedy> {
    let mut all: Vec<(&WorkloadLane, Remedy)> = Vec::new();
    for lane in &workload.lanes {
        let openings = lane.closures.iter().filter_map(|closure| {
            let period = closure.from.max(useful.start)..closure.until.min(useful.end);
            (!period.is_empty()).then(|| (closure_kind(lane, closure), period))
        });
        let changes = match lane.obstacle {
            Some(_) => vec![(RemedyKind::Repair, useful.clone())],
            None => openings.collect(),
        };
        for (kind, period) in changes {
            let is_alike = |(other, known): &(&WorkloadLane, Remedy)| {
                (known.kind, &known.period, &other.repaired) == (kind, &period, &lane.repaired)
                    && other.cycle_s <= lane.cycle_s
            };
            if !all.iter().any(is_alike) {
                let (id, saved) = (lane.lane, Estimate::default());
                all.push((
                    lane,
                    Remedy {
                        kind,
                        lane: id,
                        period,
                        saved,
                    },
                ));
            }
        }
    }
    // A lane with a sensor that no working lane has may be the only help, however slow it is.
    let is_available =
        |sensor| (workload.lanes.iter()).any(|lane| works_now(lane, workload.now) && lane.working.contains(sensor));
    all.sort_by_key(|&(lane, ref remedy)| {
        let passes = remedy.length_ms() / u64::from(lane.cycle_s.max(1));
        (lane.repaired.iter().all(is_available), Reverse(passes))
    });
    all.into_iter().take(TRIES_MAX).map(|(_, remedy)| remedy).collect()
}

fn works_now(lane: &WorkloadLane, now: Timestamp) -> bool {
    lane.obstacle.is_none() && lane.closures.first().is_none_or(|closure| closure.from > now)
}

fn closure_kind(lane: &WorkloadLane, closure: &LanePeriod) -> RemedyKind {
    match &lane.calendar {
        Some(calendar) if calendar.period_at(closure.from).is_some() => RemedyKind::PostponeClosure,
        Some(calendar) if !calendar.switched_off => RemedyKind::LongerHours,
        _ => RemedyKind::OpenLane,
    }
}

/// Returns how many fewer deadlines are missed with the remedy than in `without`.
fn saved(workload: &Workload, remedy: &Remedy, without: &Run<'_>) -> u64 {
    let reaction_ms = if without.pace == Pace::Slow { REACTION_MS } else { 0 };
    let works_from = workload
        .now
        .plus_millis(reaction_ms)
        .clamp(remedy.period.start, remedy.period.end);
    let mut lanes = workload.lanes.clone();
    for lane in lanes.iter_mut().filter(|lane| lane.lane == remedy.lane) {
        if remedy.kind == RemedyKind::Repair {
            (lane.obstacle, lane.working, lane.free_at) = (None, lane.repaired.clone(), works_from);
        } else {
            let rest = lane
                .closures
                .iter()
                .flat_map(|closure| closure.without(works_from..remedy.period.end));
            lane.closures = rest.collect();
        }
    }
    let missed = Run::play(workload, &lanes, without.pace).coming_misses().count();
    without.coming_misses().count().saturating_sub(missed) as u64
}
