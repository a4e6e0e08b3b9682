//! What a set of lanes can scan over time: pass by pass in [`LaneTurns`], and as a running total in [`Capacity`].

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use super::CandidateLane;
use crate::base::id::{LaneId, Timestamp};

/// The work of one pass, in the fixed-point unit of [`Capacity`].
pub(super) const PASS_WORK: i64 = 1 << 32;

/// A planned pass.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pass {
    /// An index into the planner's lanes.
    pub(super) lane: usize,
    pub(super) start: Timestamp,
    pub(super) end: Timestamp,
}

/// The lanes in the order in which they can start a pass. Of lanes that are free together, the one with the fewest
/// sensors is first, and then the fastest.
pub(super) struct LaneTurns<'a> {
    lanes: &'a [CandidateLane],
    turns: BinaryHeap<Reverse<Turn>>,
}

/// A lane's next start, number of sensors, cycle, id and index.
type Turn = (Timestamp, usize, u32, LaneId, usize);

/// The work that a set of lanes can have done by each time, as a piecewise linear function. It is negative before the
/// first lane is free, so that it also measures how far the lanes are behind.
pub(super) struct Capacity {
    segments: Vec<Segment>,
    /// The work per millisecond with all lanes open.
    pub(super) full_rate: i64,
}

#[derive(Clone, Copy)]
struct Segment {
    from_ms: i64,
    work_before: i64,
    rate: i64,
}

impl<'a> LaneTurns<'a> {
    pub(super) fn new(lanes: &'a [CandidateLane], starts: &[Timestamp]) -> Self {
        let mut turns = Self {
            lanes,
            turns: BinaryHeap::new(),
        };
        for (index, start) in starts.iter().enumerate() {
            turns.push(index, *start);
        }
        turns
    }

    /// Returns the next pass, and removes its lane until [`Self::push_after`].
    pub(super) fn pop(&mut self) -> Option<Pass> {
        let Reverse((start, .., lane)) = self.turns.pop()?;
        let end = start.plus_millis(self.lanes[lane].cycle_ms());
        Some(Pass { lane, start, end })
    }

    /// Queues the lane of `pass` for its next one, and returns when that starts.
    pub(super) fn push_after(&mut self, pass: Pass) -> Timestamp {
        let start = self.lanes[pass.lane].next_open(pass.end);
        self.push(pass.lane, start);
        start
    }

    fn push(&mut self, index: usize, start: Timestamp) {
        let lane = &self.lanes[index];
        self.turns
            .push(Reverse((start, lane.can.len(), lane.pass_s, lane.lane, index)));
    }
}

impl Capacity {
    pub(super) fn new(lanes: &[CandidateLane], starts: &[Timestamp], indices: &[usize]) -> Self {
        let mut rate_changes: BTreeMap<Timestamp, i64> = BTreeMap::new();
        let mut full_rate = 0;
        for &index in indices {
            let (lane, mut opens_at) = (&lanes[index], starts[index]);
            let rate = work_rate(lane);
            full_rate += rate;
            *rate_changes.entry(opens_at).or_default() += rate;
            for closure in &lane.closures {
                if closure.start > opens_at {
                    opens_at = lane.next_open(closure.start);
                    *rate_changes.entry(closure.start).or_default() -= rate;
                    *rate_changes.entry(opens_at).or_default() += rate;
                }
            }
        }
        let mut segments: Vec<Segment> = Vec::new();
        for (at, change) in rate_changes {
            let (from_ms, previous) = (signed(at.0), segments.last());
            segments.push(Segment {
                from_ms,
                work_before: previous.map_or(0, |previous| previous.work_by(from_ms)),
                rate: previous.map_or(0, |previous| previous.rate) + change,
            });
        }
        Self { segments, full_rate }
    }

    pub(super) fn work_by(&self, at: Timestamp) -> i64 {
        let at_ms = signed(at.0);
        let started = self.segments.partition_point(|segment| segment.from_ms <= at_ms);
        self.last_of(started).work_by(at_ms)
    }

    /// Returns the latest time at which no more than `work` is done, in milliseconds.
    pub(super) fn time_of(&self, work: i64) -> i64 {
        let segment = self.last_of(self.segments.partition_point(|segment| segment.work_before <= work));
        let elapsed_ms = work.saturating_sub(segment.work_before) / segment.rate.max(1);
        segment.from_ms.saturating_add(elapsed_ms)
    }

    /// Returns the last of the first `count` segments, or the extension into the past if there is none.
    fn last_of(&self, count: usize) -> Segment {
        let past = Segment {
            from_ms: self.segments.first().map_or(0, |first| first.from_ms),
            work_before: 0,
            rate: self.full_rate,
        };
        self.segments[..count].last().copied().unwrap_or(past)
    }
}

impl Segment {
    fn work_by(&self, at_ms: i64) -> i64 {
        let work = (at_ms - self.from_ms).saturating_mul(self.rate);
        self.work_before.saturating_add(work)
    }
}

/// Returns a lane's work per millisecond.
fn work_rate(lane: &CandidateLane) -> i64 {
    (PASS_WORK / signed(lane.cycle_ms())).max(1)
}

pub(super) fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}
