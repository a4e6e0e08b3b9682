//! The open reviews and the analysts on duty, indexed so that no command has to scan the backlog.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};
use portcullis_domain::codec::canonical;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{EntryNo, InspectionNo, Principal, TerminalId, Timestamp};
use portcullis_domain::image_review::{Duty, ImageReview, ReviewTask, Round};

use crate::ledger::Ledger;

/// A review without a final verdict. It can outlive its visit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenReview {
    /// The inspection, which may be closed.
    pub inspection: InspectionNo,
    /// The container.
    pub equipment: EquipmentId,
    /// The task and its readings so far.
    pub review: ImageReview,
    /// The analyst to whom the review is allocated.
    pub holder: Option<Principal>,
    /// Whether the visit has ended, so that no container is waiting for the review.
    pub ended: bool,
    /// Whether to cancel the review when its visit ends or its scan is detached. It is set in three cases: the
    /// inspection is a simulated exercise, another review has taken over the image, or the recovery after a restore has
    /// accepted that the container already left.
    pub(super) cancellable: bool,
}

canonical!(struct OpenReview { inspection, equipment, review, holder, ended, cancellable });

/// The number of open reviews in each state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ReviewBacklog {
    /// Waiting for a first reader.
    pub first: usize,
    /// Waiting for a second reader.
    pub second: usize,
    /// Allocated to an analyst and waiting for a verdict.
    pub allocated: usize,
    /// Waiting for arbitration by a senior officer.
    pub disputed: usize,
    /// When the oldest open review was opened.
    pub oldest: Option<Timestamp>,
}

/// Identifies a queue of unallocated reviews. Determines their priority and which analysts are eligible.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct QueueKey {
    pub(super) visit_ended: bool,
    pub(super) terminal: Option<TerminalId>,
    pub(super) first_reader: Option<Principal>,
}

/// The ledger's image review state. Empty before cluster version 5. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct ImageReviewState {
    open: OrdMap<EntryNo, Arc<OpenReview>>,
    pub(super) duties: OrdMap<Principal, Duty>,
    /// The reviews allocated to each analyst when their duty ended.
    pub(super) returned: OrdMap<Principal, Vec<EntryNo>>,
    // The next four fields are indexes derived from `open`.
    pub(super) queues: OrdMap<QueueKey, OrdSet<EntryNo>>,
    pub(super) from_ended_visits: OrdSet<EntryNo>,
    disputed: OrdSet<EntryNo>,
    by_inspection: OrdSet<(InspectionNo, EntryNo)>,
    /// Inspections that may need a review opened or settled. Empty between commands.
    pub(super) to_recheck: OrdSet<InspectionNo>,
    /// Reviews to open that a recheck of their inspection would not find, for example because the image came from
    /// another inspection. Empty between commands.
    pub(super) to_open: Vector<(InspectionNo, EquipmentId, Arc<ReviewTask>)>,
}

canonical!(struct ImageReviewState { open, duties, returned } besides { queues, from_ended_visits, disputed, by_inspection, to_recheck, to_open });

impl OpenReview {
    /// Returns the review's queue, or `None` if it is not waiting for allocation.
    pub(super) fn queue(&self) -> Option<QueueKey> {
        let is_waiting =
            self.holder.is_none() && matches!(self.review.pending_round(), Some(Round::First | Round::Second));
        is_waiting.then(|| QueueKey {
            visit_ended: self.ended,
            terminal: self.review.task.terminal.clone(),
            first_reader: self.review.all_readings().next().map(|reading| reading.by.clone()),
        })
    }
}

impl ImageReviewState {
    /// Rebuilds the indexes, which snapshots omit.
    pub(in crate::ledger) fn reindex(&mut self) {
        for (_, open) in std::mem::take(&mut self.open) {
            self.insert(Arc::unwrap_or_clone(open));
        }
    }

    /// Marks the inspection's reviews as belonging to an ended visit. They stay open.
    pub(in crate::ledger) fn end_visit(&mut self, no: InspectionNo) {
        for id in Vec::from_iter(self.reviews_of(no).map(|open| open.review.id)) {
            self.update(id, |open| open.ended = true);
            self.to_recheck.insert(no);
        }
    }

    /// Marks a review to be cancelled once its visit has ended.
    pub(in crate::ledger) fn cancel_with_visit(&mut self, no: InspectionNo, review: EntryNo) {
        self.update(review, |open| open.cancellable = true);
        self.to_recheck.insert(no);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(in crate::ledger) fn reviews_of(&self, no: InspectionNo) -> impl Iterator<Item = &OpenReview> {
        let ids = self.by_inspection.range((no, EntryNo(0))..=(no, EntryNo(u64::MAX)));
        ids.filter_map(|(_, id)| self.open.get(id).map(Arc::as_ref))
    }

    pub(super) fn returned_by(&self, analyst: &Principal) -> &[EntryNo] {
        self.returned.get(analyst).map_or(&[][..], Vec::as_slice)
    }

    pub(super) fn insert(&mut self, open: OpenReview) {
        let id = open.review.id;
        if let Some(queue) = open.queue() {
            self.queues.entry(queue).or_default().insert(id);
        }
        if open.review.pending_round() == Some(Round::Arbitration) {
            self.disputed.insert(id);
        }
        if open.ended {
            self.from_ended_visits.insert(id);
        }
        self.by_inspection.insert((open.inspection, id));
        self.open.insert(id, Arc::new(open));
    }

    pub(super) fn remove(&mut self, id: EntryNo) -> Option<OpenReview> {
        let open = Arc::unwrap_or_clone(self.open.remove(&id)?);
        if let Some(queue) = open.queue()
            && let Some(ids) = self.queues.get_mut(&queue)
        {
            ids.remove(&id);
            if ids.is_empty() {
                self.queues.remove(&queue);
            }
        }
        self.disputed.remove(&id);
        self.from_ended_visits.remove(&id);
        self.by_inspection.remove(&(open.inspection, id));
        Some(open)
    }

    pub(super) fn update(&mut self, id: EntryNo, change: impl FnOnce(&mut OpenReview)) {
        if let Some(mut open) = self.remove(id) {
            change(&mut open);
            self.insert(open);
        }
    }

    /// Removes a review from its analyst. If it was their current review, restarts the timer for the next.
    pub(super) fn deallocate(&mut self, id: EntryNo, at: Timestamp) {
        let mut holder = None;
        self.update(id, |open| holder = open.holder.take());
        if let Some(duty) = holder.and_then(|holder| self.duties.get_mut(&holder)) {
            if duty.held.first() == Some(&id) {
                duty.current_since = at;
            }
            duty.held.retain(|held| *held != id);
        }
    }
}

impl Ledger {
    /// Returns the analysts on duty, sorted by name.
    pub fn analysts_on_duty(&self) -> impl Iterator<Item = (&Principal, &Duty)> {
        self.image_reviews.duties.iter()
    }

    /// Returns the analyst's duty, if they are on duty.
    pub fn duty(&self, analyst: &Principal) -> Option<&Duty> {
        self.image_reviews.duties.get(analyst)
    }

    /// Returns the open review with this id.
    pub fn open_review(&self, id: EntryNo) -> Option<&OpenReview> {
        self.image_reviews.open.get(&id).map(Arc::as_ref)
    }

    /// Returns the open reviews, oldest first.
    pub fn open_reviews(&self) -> impl Iterator<Item = &OpenReview> {
        self.image_reviews.open.values().map(Arc::as_ref)
    }

    /// Returns the reviews waiting for a senior officer, oldest first.
    pub fn disputed_reviews(&self) -> impl Iterator<Item = &OpenReview> {
        self.image_reviews
            .disputed
            .iter()
            .filter_map(|id| self.open_review(*id))
    }

    /// Counts the open reviews by state.
    pub fn review_backlog(&self) -> ReviewBacklog {
        let count_waiting = |for_second_reader: bool| {
            let queues = self
                .image_reviews
                .queues
                .iter()
                .filter(|(queue, _)| queue.first_reader.is_some() == for_second_reader);
            queues.map(|(_, ids)| ids.len()).sum::<usize>()
        };
        ReviewBacklog {
            first: count_waiting(false),
            second: count_waiting(true),
            allocated: self.analysts_on_duty().map(|(_, duty)| duty.held.len()).sum(),
            disputed: self.image_reviews.disputed.len(),
            oldest: self.open_reviews().next().map(|open| open.review.opened_at),
        }
    }
}
