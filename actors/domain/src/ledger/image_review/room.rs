//! The open reviews and the analysts on duty, indexed so that no command reads the backlog.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};

use crate::base::codec::canonical;
use crate::base::id::{EntryNo, InspectionNo, Principal, TerminalId, Timestamp};
use crate::freight::equipment::EquipmentId;
use crate::ledger::Ledger;
use crate::screening::image_review::{Duty, ImageReview, ReviewTask, Round};

/// A review without a final verdict. It outlives its visit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenReview {
    /// Its inspection, open or closed.
    pub inspection: InspectionNo,
    /// The container.
    pub equipment: EquipmentId,
    /// The task and its readings so far.
    pub review: ImageReview,
    /// The analyst who has it.
    pub holder: Option<Principal>,
    /// Its visit has ended, so no container waits for it.
    pub ended: bool,
    /// It is an exercise, another review has taken its image over, or a recovery has settled its exit.
    /// It ends with its visit, or when its scan is detached.
    pub(super) dispensable: bool,
}

canonical!(struct OpenReview { inspection, equipment, review, holder, ended, dispensable });

/// How many reviews are open, by what they wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ReviewBacklog {
    /// Their allocation to a first reader.
    pub first: usize,
    /// Their allocation to a second reader.
    pub second: usize,
    /// The verdict of the analyst who has them.
    pub allocated: usize,
    /// A senior officer.
    pub disputed: usize,
    /// When the oldest of all was opened.
    pub oldest: Option<Timestamp>,
}

/// What decides who may take a waiting review, and how soon.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Queue {
    pub(super) ended: bool,
    pub(super) terminal: Option<TerminalId>,
    pub(super) first_reader: Option<Principal>,
}

/// Empty before cluster version 5. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct ReadingRoom {
    open: OrdMap<EntryNo, Arc<OpenReview>>,
    pub(super) duties: OrdMap<Principal, Duty>,
    /// What each analyst held at the end of a duty.
    pub(super) returned: OrdMap<Principal, Vec<EntryNo>>,
    // Derived from `open`.
    pub(super) queues: OrdMap<Queue, OrdSet<EntryNo>>,
    pub(super) ended: OrdSet<EntryNo>,
    disputed: OrdSet<EntryNo>,
    by_inspection: OrdSet<(InspectionNo, EntryNo)>,
    /// Inspections that may need a review opened or settled. Empty between commands.
    pub(super) unchecked: OrdSet<InspectionNo>,
    /// Reviews to open that do not follow from their own inspection. Empty between commands.
    pub(super) due: Vector<(InspectionNo, EquipmentId, Arc<ReviewTask>)>,
}

canonical!(struct ReadingRoom { open, duties, returned } besides { queues, ended, disputed, by_inspection, unchecked, due });

impl OpenReview {
    /// None unless it waits for its allocation.
    pub(super) fn queue(&self) -> Option<Queue> {
        let waits = self.holder.is_none() && matches!(self.review.awaits(), Some(Round::First | Round::Second));
        waits.then(|| Queue {
            ended: self.ended,
            terminal: self.review.task.terminal.clone(),
            first_reader: self.review.all_readings().next().map(|one| one.by.clone()),
        })
    }
}

impl ReadingRoom {
    /// Rebuilds what a snapshot leaves out.
    pub(in crate::ledger) fn reindex(&mut self) {
        for (_, open) in std::mem::take(&mut self.open) {
            self.insert(Arc::unwrap_or_clone(open));
        }
    }

    /// Keeps the reviews of a visit that has ended.
    pub(in crate::ledger) fn end_visit(&mut self, no: InspectionNo) {
        for id in Vec::from_iter(self.of_inspection(no).map(|open| open.review.id)) {
            self.change(id, |open| open.ended = true);
            self.unchecked.insert(no);
        }
    }

    /// Has a review cancelled once its visit has ended.
    pub(in crate::ledger) fn cancel_with_visit(&mut self, no: InspectionNo, review: EntryNo) {
        self.change(review, |open| open.dispensable = true);
        self.unchecked.insert(no);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(in crate::ledger) fn of_inspection(&self, no: InspectionNo) -> impl Iterator<Item = &OpenReview> {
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
        if open.review.awaits() == Some(Round::Arbitration) {
            self.disputed.insert(id);
        }
        if open.ended {
            self.ended.insert(id);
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
        self.ended.remove(&id);
        self.by_inspection.remove(&(open.inspection, id));
        Some(open)
    }

    pub(super) fn change(&mut self, id: EntryNo, change: impl FnOnce(&mut OpenReview)) {
        if let Some(mut open) = self.remove(id) {
            change(&mut open);
            self.insert(open);
        }
    }

    /// Takes a review from its holder, whose next one becomes the current one.
    pub(super) fn deallocate(&mut self, id: EntryNo, at: Timestamp) {
        let mut holder = None;
        self.change(id, |open| holder = open.holder.take());
        if let Some(duty) = holder.and_then(|holder| self.duties.get_mut(&holder)) {
            if duty.held.first() == Some(&id) {
                duty.current_since = at;
            }
            duty.held.retain(|held| *held != id);
        }
    }
}

impl Ledger {
    /// The analysts on duty, by name.
    pub fn duties(&self) -> impl Iterator<Item = (&Principal, &Duty)> {
        self.room.duties.iter()
    }

    /// The duty of an analyst.
    pub fn duty(&self, analyst: &Principal) -> Option<&Duty> {
        self.room.duties.get(analyst)
    }

    /// An open review.
    pub fn open_review(&self, id: EntryNo) -> Option<&OpenReview> {
        self.room.open.get(&id).map(Arc::as_ref)
    }

    /// The open reviews, oldest first.
    pub fn open_reviews(&self) -> impl Iterator<Item = &OpenReview> {
        self.room.open.values().map(Arc::as_ref)
    }

    /// The reviews that wait for a senior officer, oldest first.
    pub fn disputed_reviews(&self) -> impl Iterator<Item = &OpenReview> {
        self.room.disputed.iter().filter_map(|id| self.open_review(*id))
    }

    /// How many reviews are open.
    pub fn review_backlog(&self) -> ReviewBacklog {
        let waiting = |second: bool| {
            let queues = self
                .room
                .queues
                .iter()
                .filter(|(queue, _)| queue.first_reader.is_some() == second);
            queues.map(|(_, ids)| ids.len()).sum::<usize>()
        };
        ReviewBacklog {
            first: waiting(false),
            second: waiting(true),
            allocated: self.duties().map(|(_, duty)| duty.held.len()).sum(),
            disputed: self.room.disputed.len(),
            oldest: self.open_reviews().next().map(|open| open.review.opened_at),
        }
    }
}
