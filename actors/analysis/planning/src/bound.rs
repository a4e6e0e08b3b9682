//! A lower bound on the deadlines that any plan misses, even one that knows the whole day.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use crate::arrivals::Arrival;
use crate::lanes::LaneModel;

/// Returns a lower bound for lanes that never fail and take their mean time for every pass. `arrivals` are ordered by
/// their ready time.
///
/// Each set of lanes that some container depends on gives a bound, and the highest one counts.
pub(crate) fn fewest_missed(arrivals: &[Arrival], lanes: &[LaneModel]) -> usize {
    let mut deadlines = Vec::new();
    let mut unscannable = 0;
    for arrival in arrivals {
        let Some(due_ms) = arrival.due_ms else { continue };
        let able = BTreeSet::from_iter((0..lanes.len()).filter(|lane| lanes[*lane].can_scan(arrival)));
        match able.is_empty() {
            true => unscannable += 1,
            false => deadlines.push((able, (arrival.ready_ms, due_ms))),
        }
    }
    let mut lane_sets = BTreeSet::from_iter(deadlines.iter().map(|(able, _)| able.clone()));
    lane_sets.insert(lane_sets.iter().flatten().copied().collect());
    let missed_on = |set: &BTreeSet<usize>| {
        let confined = deadlines.iter().filter(|(able, _)| able.is_subset(set));
        let periods = Vec::from_iter(confined.map(|(_, period)| *period));
        unmatched(&periods, &Vec::from_iter(set.iter().map(|lane| &lanes[*lane])))
    };
    unscannable + lane_sets.iter().map(missed_on).max().unwrap_or(0)
}

/// Divides each lane's open time into back-to-back passes, and counts the `(ready, due)` periods that get no pass
/// ending within them. Giving each pass to the earliest deadline is a maximum matching (Glover, 1967).
fn unmatched(periods: &[(u64, u64)], lanes: &[&LaneModel]) -> usize {
    let next_end = |lane: usize, from_ms: u64| Reverse((lanes[lane].next_open_ms(from_ms) + lanes[lane].pass_ms, lane));
    let start_ms = periods.first().map_or(0, |(ready_ms, _)| *ready_ms);
    let mut pass_ends = BinaryHeap::from_iter((0..lanes.len()).map(|lane| next_end(lane, start_ms)));
    let mut upcoming = periods.iter().peekable();
    let mut waiting = BinaryHeap::new();
    let mut missed = 0;
    while (upcoming.peek().is_some() || !waiting.is_empty())
        && let Some(Reverse((end_ms, lane))) = pass_ends.pop()
    {
        while let Some((_, due_ms)) = upcoming.next_if(|(ready_ms, _)| *ready_ms <= end_ms) {
            waiting.push(Reverse(*due_ms));
        }
        while waiting.pop().is_some_and(|Reverse(due_ms)| due_ms < end_ms) {
            missed += 1;
        }
        pass_ends.push(next_end(lane, end_ms));
    }
    missed
}
