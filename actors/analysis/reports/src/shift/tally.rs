//! The queue, scans and deadlines of one terminal, or of all.

use portcullis_domain::id::{InspectionNo, TerminalId, Timestamp};

use crate::facts::Facts;
use crate::period::Period;
use crate::stats::Rate;

#[derive(Debug, Default)]
pub(super) struct Tally {
    /// The time of each scan.
    pub(super) scans: Vec<Timestamp>,
    /// When each container first joined the queue.
    arrivals: Vec<Timestamp>,
    /// The changes in the length of the queue, including those before the period.
    queue_changes: Vec<(Timestamp, i64)>,
    /// The number of stated deadlines in the period.
    pub(super) deadlines: u64,
    pub(super) misses: Vec<Miss>,
    /// Among the first call-ups that had a window, the share inside the first one.
    pub(super) in_first_window: Rate,
}

/// A container that was not scanned in time.
#[derive(Debug)]
pub(super) struct Miss {
    pub(super) inspection: InspectionNo,
    pub(super) terminal: TerminalId,
    pub(super) limit: Limit,
    pub(super) due_at: Timestamp,
    pub(super) scanned_at: Option<Timestamp>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Limit {
    Deadline,
    ServiceStandard,
}

/// The queue and the scans during a period.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Flow {
    pub(super) joined: u64,
    pub(super) scans: u64,
    pub(super) longest_queue: u64,
    pub(super) waiting_at_end: u64,
}

impl Tally {
    pub(super) fn add_waits(&mut self, row: &Facts, standard_ms: u64, period: Period) {
        let (lane_use, queued_at) = (&row.lane_use, row.timeline.queued_at);
        self.arrivals.extend(queued_at);
        for wait in &lane_use.waits {
            self.queue_changes.push((wait.from, 1));
            self.queue_changes.extend(wait.until.map(|until| (until, -1)));
        }
        if let (Some(called_at), Some((from, until))) = (lane_use.called_at, lane_use.first_window)
            && period.contains(called_at)
        {
            self.in_first_window.add((from..=until).contains(&called_at));
        }
        if let Some(due_at) = lane_use.due_at {
            self.add_limit(row, Limit::Deadline, due_at, period);
        }
        if let Some(queued_at) = queued_at {
            self.add_limit(row, Limit::ServiceStandard, queued_at.plus_millis(standard_ms), period);
        }
    }

    fn add_limit(&mut self, row: &Facts, limit: Limit, due_at: Timestamp, period: Period) {
        let scanned_at = row.lane_use.served_at;
        // A container that was withdrawn or released before its turn has no limit. One whose pass gave no reading has.
        let is_excused = scanned_at.is_none() && row.lane_use.live_passes.is_empty() && !row.needs_lane_at(due_at);
        if !period.contains(due_at) || is_excused {
            return;
        }
        self.deadlines += u64::from(limit == Limit::Deadline);
        let is_late = match limit {
            Limit::Deadline => scanned_at.is_none_or(|at| at > due_at),
            Limit::ServiceStandard => row.needs_lane_at(due_at),
        };
        if is_late {
            self.misses.push(Miss {
                inspection: row.no,
                terminal: row.terminal.clone(),
                limit,
                due_at,
                scanned_at,
            });
        }
    }

    pub(super) fn miss_count(&self, limit: Limit) -> u64 {
        self.misses.iter().filter(|miss| miss.limit == limit).count() as u64
    }

    /// Returns the flow in each of `periods`, which are consecutive.
    pub(super) fn flows(&self, periods: &[Period]) -> Vec<Flow> {
        let mut flows = vec![Flow::default(); periods.len()];
        let index_of = |at: &Timestamp| {
            let index = periods.partition_point(|period| period.until <= *at);
            periods.get(index).filter(|period| period.contains(*at)).map(|_| index)
        };
        for index in self.arrivals.iter().filter_map(index_of) {
            flows[index].joined += 1;
        }
        for index in self.scans.iter().filter_map(index_of) {
            flows[index].scans += 1;
        }
        // At one time, departures come first, so that the queue is never longer than it really was.
        let mut changes = self.queue_changes.clone();
        changes.sort_unstable();
        let (mut changes, mut waiting) = (changes.into_iter().peekable(), 0_i64);
        for (flow, period) in flows.iter_mut().zip(periods) {
            while let Some((_, change)) = changes.next_if(|(at, _)| *at <= period.from) {
                waiting += change;
            }
            let mut longest = waiting;
            while let Some((_, change)) = changes.next_if(|(at, _)| *at < period.until) {
                waiting += change;
                longest = longest.max(waiting);
            }
            (flow.longest_queue, flow.waiting_at_end) = (longest.unsigned_abs(), waiting.unsigned_abs());
        }
        flows
    }
}
