//! The selector's work queue, with a concurrency limit per class and delayed retries.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::id::InspectionNo;
use tokio::time::Instant;

/// Maximum number of inspections in progress per class. Enough for a full batch in each stage of the worker.
const IN_PROGRESS_MAX: usize = 256;

/// The reason an inspection is queued. Each class has its own concurrency limit, so neither can starve the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    /// The inspection is blocked until it is selected.
    Awaiting,
    /// Reselection, or a retry.
    Recheck,
}

/// The inspections that the selector has to process. An inspection is never processed twice concurrently. If pushed
/// while in progress, it is requeued on completion.
#[derive(Debug, Default)]
pub(super) struct Queue {
    /// Indexed by class.
    waiting: [BTreeSet<InspectionNo>; 2],
    in_progress_counts: [usize; 2],
    /// For each inspection in progress, the class that it was taken from. If the inspection has been pushed again
    /// since, the second value is the class to requeue it in.
    in_progress: BTreeMap<InspectionNo, (Class, Option<Class>)>,
    retries: BTreeSet<(Instant, InspectionNo)>,
    retry_times: BTreeMap<InspectionNo, Instant>,
}

impl Queue {
    pub(super) fn push(&mut self, no: InspectionNo, class: Class) {
        match self.in_progress.get_mut(&no) {
            Some((_, requeue_class)) => *requeue_class = Some(class),
            None => {
                self.waiting.iter_mut().for_each(|waiting| _ = waiting.remove(&no));
                self.waiting[class as usize].insert(no);
            }
        }
    }

    /// Schedules a retry at `at`, replacing any pending retry of the inspection.
    pub(super) fn retry(&mut self, no: InspectionNo, at: Instant) {
        if let Some(earlier) = self.retry_times.insert(no, at) {
            self.retries.remove(&(earlier, no));
        }
        self.retries.insert((at, no));
    }

    /// Returns the next inspection whose class is below its limit. Call [`Self::done`] after processing it.
    pub(super) fn take(&mut self, now: Instant) -> Option<InspectionNo> {
        while let Some(&(at, no)) = self.retries.first()
            && at <= now
        {
            self.retries.pop_first();
            self.retry_times.remove(&no);
            if !self.waiting[Class::Awaiting as usize].contains(&no) {
                self.push(no, Class::Recheck);
            }
        }
        [Class::Awaiting, Class::Recheck].into_iter().find_map(|class| {
            let count = &mut self.in_progress_counts[class as usize];
            let no = (*count < IN_PROGRESS_MAX).then(|| self.waiting[class as usize].pop_first())??;
            *count += 1;
            self.in_progress.insert(no, (class, None));
            Some(no)
        })
    }

    pub(super) fn done(&mut self, no: InspectionNo) {
        if let Some((class, requeue_class)) = self.in_progress.remove(&no) {
            self.in_progress_counts[class as usize] -= 1;
            if let Some(class) = requeue_class {
                self.push(no, class);
            }
        }
    }

    /// Returns whether [`Self::take`] would return an inspection, ignoring scheduled retries.
    pub(super) fn is_ready(&self) -> bool {
        let mut classes = self.waiting.iter().zip(self.in_progress_counts);
        classes.any(|(waiting, count)| !waiting.is_empty() && count < IN_PROGRESS_MAX)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn drain(queue: &mut Queue, now: Instant) -> Vec<u64> {
        std::iter::from_fn(|| queue.take(now)).map(|no| no.0).collect()
    }

    #[test]
    fn stuck_rechecks_do_not_starve_new_containers() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        (0..1000).for_each(|no| queue.push(InspectionNo(no), Class::Recheck));
        assert_eq!(drain(&mut queue, now).len(), IN_PROGRESS_MAX);
        assert!(!queue.is_ready());
        queue.push(InspectionNo(5000), Class::Awaiting);
        assert_eq!(drain(&mut queue, now), [5000]);
    }

    #[test]
    fn push_while_in_progress_requeues_and_latest_retry_wins() {
        let (mut queue, now, no) = (Queue::default(), Instant::now(), InspectionNo(7));
        queue.push(no, Class::Awaiting);
        assert_eq!(drain(&mut queue, now), [7]);
        queue.push(no, Class::Recheck);
        assert!(drain(&mut queue, now).is_empty());
        queue.done(no);
        assert_eq!(drain(&mut queue, now), [7]);
        queue.done(no);
        let [soon, late] = [1, 60].map(|seconds| now + Duration::from_secs(seconds));
        queue.retry(no, soon);
        queue.retry(no, late);
        assert!(drain(&mut queue, soon).is_empty());
        assert_eq!(drain(&mut queue, late), [7]);
    }
}
