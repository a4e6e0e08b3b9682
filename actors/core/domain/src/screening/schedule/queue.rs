//! The calling order among containers of one priority: deadlines that cannot wait, and then the oldest.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

use super::capacity::{Capacity, PASS_WORK, Pass, signed};
use super::{CandidateLane, PlannerConfig, WaitingContainer};
use crate::base::id::Timestamp;
use crate::sensing::evidence::Modality;

/// Containers of one priority, from which lanes take one at a time. A container's index is its position by age.
pub(super) struct Queue<'a> {
    entries: Vec<Entry<'a>>,
    classes: Vec<Class>,
}

struct Entry<'a> {
    container: &'a WaitingContainer,
    class: usize,
    is_taken: bool,
    /// From this time on the container's deadline cannot wait, in milliseconds.
    urgent_from_ms: i64,
}

/// The containers that the same lanes can scan.
struct Class {
    /// Ascending indices into the planner's lanes.
    lanes: Vec<usize>,
    capacity: Capacity,
    /// For each class, whether it has no lanes but these. Its containers are then *confined* to these lanes.
    confines: Vec<bool>,
    /// The number of waiting containers that are confined to these lanes.
    backlog: i64,
    by_age: BTreeSet<usize>,
    /// The containers whose deadline can be kept.
    by_deadline: BTreeSet<(Timestamp, usize)>,
}

impl<'a> Queue<'a> {
    /// `containers` are ordered oldest first. `starts` has the time at which each lane can start its next pass.
    pub(super) fn new(
        containers: &[&'a WaitingContainer],
        lanes: &[CandidateLane],
        starts: &[Timestamp],
        config: &PlannerConfig,
    ) -> Self {
        let mut queue = Self::classify(containers, lanes, starts);
        let due_times = containers.iter().enumerate();
        let mut deadlines = Vec::from_iter(due_times.filter_map(|(index, container)| Some((container.due_at?, index))));
        deadlines.sort_unstable();
        // A deadline that is lost for lack of a rare sensor must not count against the other lanes.
        let mut rarest_first = Vec::from_iter(&queue.classes);
        rarest_first.sort_by_key(|class| class.lanes.len());
        for class in rarest_first {
            class.drop_lost_deadlines(&mut deadlines, &queue.entries, lanes, starts);
        }
        for class in &queue.classes {
            class.mark_urgency(&deadlines, &mut queue.entries, config);
        }
        for (number, class) in queue.classes.iter_mut().enumerate() {
            let is_member = |index: &usize| queue.entries[*index].class == number;
            class.by_age = (0..containers.len()).filter(is_member).collect();
            class.by_deadline = deadlines
                .iter()
                .copied()
                .filter(|(_, index)| is_member(index))
                .collect();
            class.backlog = signed(queue.entries.iter().filter(|entry| class.confines[entry.class]).count() as u64);
        }
        queue
    }

    /// Removes and returns the container for a pass. Returns `None` only if the lane can scan none.
    pub(super) fn take(&mut self, pass: Pass) -> Option<&'a WaitingContainer> {
        let index = self.most_urgent(pass).or_else(|| self.oldest(pass))?;
        let entry = &mut self.entries[index];
        entry.is_taken = true;
        let own = &mut self.classes[entry.class];
        own.by_age.remove(&index);
        if let Some(due_at) = entry.container.due_at {
            own.by_deadline.remove(&(due_at, index));
        }
        for class in &mut self.classes {
            class.backlog -= i64::from(class.confines[entry.class]);
        }
        Some(entry.container)
    }

    fn classify(containers: &[&'a WaitingContainer], lanes: &[CandidateLane], starts: &[Timestamp]) -> Self {
        let mut lane_sets: Vec<Vec<usize>> = Vec::new();
        let mut class_of_needs: BTreeMap<&[Modality], usize> = BTreeMap::new();
        let mut entries = Vec::with_capacity(containers.len());
        for &container in containers {
            let class = *class_of_needs.entry(&container.needs).or_insert_with(|| {
                let able = Vec::from_iter((0..lanes.len()).filter(|lane| lanes[*lane].can_scan(&container.needs)));
                lane_sets.iter().position(|known| *known == able).unwrap_or_else(|| {
                    lane_sets.push(able);
                    lane_sets.len() - 1
                })
            });
            entries.push(Entry {
                container,
                class,
                is_taken: false,
                urgent_from_ms: i64::MAX,
            });
        }
        let new_class = |own: &Vec<usize>| Class {
            lanes: own.clone(),
            capacity: Capacity::new(lanes, starts, own),
            confines: lane_sets.iter().map(|other| is_confined(other, own)).collect(),
            backlog: 0,
            by_age: BTreeSet::new(),
            by_deadline: BTreeSet::new(),
        };
        let classes = lane_sets.iter().map(new_class).collect();
        Self { entries, classes }
    }

    fn classes_of(&self, lane: usize) -> impl Iterator<Item = (usize, &Class)> {
        let classes = self.classes.iter().enumerate();
        classes.filter(move |(_, class)| class.lanes.binary_search(&lane).is_ok())
    }

    /// Returns the container with a deadline that cannot wait and that this pass keeps.
    fn most_urgent(&self, pass: Pass) -> Option<usize> {
        let firsts = self
            .classes_of(pass.lane)
            .filter_map(|(_, class)| class.by_deadline.range((pass.end, 0)..).next());
        let (urgent_from_ms, index) = firsts
            .map(|(_, index)| (self.entries[*index].urgent_from_ms, *index))
            .min()?;
        (urgent_from_ms <= signed(pass.start.0)).then_some(index)
    }

    /// Returns the oldest container of the backlog that takes longest to clear. So a lane with a rare sensor serves
    /// those who need it while they are the bottleneck, and otherwise everybody by age.
    fn oldest(&self, pass: Pass) -> Option<usize> {
        let oldest_confined = |(_, class): (usize, &Class)| {
            let confined = self.classes_of(pass.lane).filter(|(other, _)| class.confines[*other]);
            let oldest = confined.filter_map(|(_, other)| other.by_age.first()).min()?;
            Some((Reverse(class.cleared_at_ms(pass.start)), *oldest))
        };
        let (_, index) = self.classes_of(pass.lane).filter_map(oldest_confined).min()?;
        Some(index)
    }
}

impl Class {
    /// Removes the confined deadlines that these lanes cannot keep.
    fn drop_lost_deadlines(
        &self,
        deadlines: &mut Vec<(Timestamp, usize)>,
        entries: &[Entry<'_>],
        lanes: &[CandidateLane],
        starts: &[Timestamp],
    ) {
        let first_end = |lane: &usize| Reverse((starts[*lane].plus_millis(lanes[*lane].cycle_ms()), *lane));
        let first_ends = BinaryHeap::from_iter(self.lanes.iter().map(first_end));
        // Taking the earliest deadline first and skipping those that are missed even so keeps as many as possible
        // (Moore and Hodgson's rule, for equal passes).
        let keepable = |spare_ms: u64| {
            let (mut pass_ends, mut kept) = (first_ends.clone(), Vec::with_capacity(deadlines.len()));
            for &(due_at, index) in deadlines.iter() {
                if !self.confines[entries[index].class] {
                    kept.push((due_at, index));
                } else if let Some(mut earliest) = pass_ends.peek_mut()
                    && let Reverse((end, lane)) = *earliest
                    && end.plus_millis(spare_ms) <= due_at
                {
                    *earliest = Reverse((lanes[lane].next_open(end).plus_millis(lanes[lane].cycle_ms()), lane));
                    kept.push((due_at, index));
                }
            }
            kept
        };
        let mut kept = keepable(0);
        // Under overload every pass would end just in time, and half of them a little late. Some deadlines are lost
        // then anyway, so give up the tightest ones.
        if let Some(&Reverse((first_end, lane))) = first_ends.peek() {
            let reachable = |list: &[(Timestamp, usize)]| list.len() - list.partition_point(|(at, _)| *at < first_end);
            if reachable(deadlines) - reachable(&kept) > self.lanes.len() {
                kept = keepable(lanes[lane].cycle_ms() / 2);
            }
        }
        *deadlines = kept;
    }

    /// Plans the confined deadlines backwards, each as late as the dependable capacity and the margin allow. A
    /// container is urgent from its start in that plan.
    fn mark_urgency(&self, deadlines: &[(Timestamp, usize)], entries: &mut [Entry<'_>], config: &PlannerConfig) {
        let work_per_deadline = PASS_WORK * 100 / signed(config.dependable_percent.max(1));
        // Passes are not divisible, so each lane adds one to the margin.
        let margin_work = (self.capacity.full_rate.saturating_mul(signed(config.margin_ms)))
            .saturating_add(PASS_WORK * signed(self.lanes.len() as u64));
        let mut work_before = i64::MAX;
        for &(due_at, index) in deadlines.iter().rev() {
            let entry = &mut entries[index];
            if self.confines[entry.class] {
                let work_by_deadline = self.capacity.work_by(due_at).saturating_sub(margin_work);
                work_before = work_before.min(work_by_deadline).saturating_sub(work_per_deadline);
                entry.urgent_from_ms = entry.urgent_from_ms.min(self.capacity.time_of(work_before));
            }
        }
    }

    fn cleared_at_ms(&self, from: Timestamp) -> i64 {
        let work = self.capacity.work_by(from).saturating_add(self.backlog * PASS_WORK);
        self.capacity.time_of(work)
    }
}

/// Returns whether containers with the lanes `inner` compete for the lanes `outer` alone. Containers without any lane
/// compete with nobody.
fn is_confined(inner: &[usize], outer: &[usize]) -> bool {
    inner.is_empty() == outer.is_empty() && inner.iter().all(|lane| outer.binary_search(lane).is_ok())
}
