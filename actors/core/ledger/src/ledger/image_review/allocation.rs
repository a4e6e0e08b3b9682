//! Allocates reviews at random to the analysts on duty, reclaims them on timeout, and reports alarms when no analyst is
//! eligible.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::alarm::{AlarmKey, ReviewAlarm};
use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{AllocationCommand, ClusterCommand};
use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, EntryNo, Principal, Timestamp};
use portcullis_domain::image_review::{ASSIGNED_REVIEWS_MAX, Duty, DutyEnd, ImageSource};
use portcullis_domain::outcome::{Refusal, RefusalReason};

use super::state::{OpenReview, QueueKey};
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

/// An analyst's next review is drawn at random from a pool of the oldest waiting reviews, so that analysts cannot
/// choose their next image by timing a verdict.
const DRAW_POOL_SIZE: usize = 8;
/// A review whose visit has ended expires 30 days after it was opened.
const REVIEW_EXPIRY_MS: u64 = 30 * 24 * 3600 * 1000;
/// Maximum number of reviews expired per plan.
const EXPIRIES_MAX: usize = 64;

impl Ledger {
    /// Returns the commands that are due to reclaim, allocate and expire reviews, in that order. `seed` must be fresh
    /// and secret.
    pub fn plan_allocation(&self, now: Timestamp, seed: [u8; 32]) -> Vec<ClusterCommand> {
        let (timed_out, mut active): (Vec<_>, Vec<_>) = self
            .analysts_on_duty()
            .partition(|(_, duty)| self.has_timed_out(duty, now));
        let mut plan = Vec::from_iter(
            timed_out
                .into_iter()
                .map(|(analyst, _)| AllocationCommand::TakeBack(analyst.clone())),
        );
        active.sort_by_cached_key(|(analyst, _)| Digest::of(&to_bytes(&(seed, (*analyst).clone()))));
        let mut taken = BTreeSet::new();
        let mut last_allocated = BTreeMap::<&Principal, EntryNo>::new();
        // Allocate in rounds, so that no analyst gets a second image while another has none. `duty.held` lists the
        // reviews that an analyst already has.
        for slot in 0..ASSIGNED_REVIEWS_MAX {
            for &(analyst, duty) in active.iter().filter(|(_, duty)| duty.held.len() <= slot) {
                let previous = last_allocated.get(&analyst).or(duty.held.last()).copied();
                if let Some(review) = self.draw_review(analyst, duty, previous, &taken, seed) {
                    last_allocated.insert(analyst, review);
                    taken.insert(review);
                    plan.push(AllocationCommand::Allocate {
                        review,
                        analyst: analyst.clone(),
                    });
                }
            }
        }
        let from_ended_visits = self
            .image_reviews
            .from_ended_visits
            .iter()
            .filter_map(|id| self.open_review(*id));
        let expired = from_ended_visits
            .take_while(|open| has_expired(open, now))
            .take(EXPIRIES_MAX);
        plan.extend(expired.map(|open| AllocationCommand::Expire(open.review.id)));
        plan.into_iter().map(ClusterCommand::Allocation).collect()
    }

    fn draw_review(
        &self,
        analyst: &Principal,
        duty: &Duty,
        previous: Option<EntryNo>,
        taken: &BTreeSet<EntryNo>,
        seed: [u8; 32],
    ) -> Option<EntryNo> {
        // Start with the reviews that the analyst left unfinished when their last duty ended, so that signing off and
        // on again cannot skip an image.
        let mut returned = self.image_reviews.returned_by(analyst).iter().copied();
        if let resumed @ Some(_) = returned.find(|id| !taken.contains(id) && self.may_take_review(analyst, duty, *id)) {
            return resumed;
        }
        // Containers that share an image go to the same analyst, who then needs to read it only once.
        if let Some(open) = previous.and_then(|id| self.open_review(id))
            && let ImageSource::Scan(scan) = open.review.task.source
        {
            let others = self.inspections_with_scan(scan).filter(|no| *no != open.inspection);
            let same_image_review = others
                .flat_map(|no| self.image_reviews.reviews_of(no))
                .filter(|other| other.review.task.source == open.review.task.source)
                .map(|other| other.review.id)
                .find(|id| !taken.contains(id) && self.may_take_review(analyst, duty, *id));
            if same_image_review.is_some() {
                return same_image_review;
            }
        }
        let mut oldest = Vec::new();
        for (queue, ids) in self
            .image_reviews
            .queues
            .iter()
            .filter(|(queue, _)| self.may_serve_queue(analyst, duty, queue))
        {
            let eligible = ids.iter().filter(|id| {
                !taken.contains(*id) && !self.is_own_upload(analyst, **id) && !self.will_be_cancelled_by_recovery(**id)
            });
            oldest.extend(eligible.take(DRAW_POOL_SIZE).map(|id| (queue.visit_ended, *id)));
        }
        // Waiting containers take priority over those that have left.
        oldest.sort_unstable();
        let (only_ended_visits, _) = *oldest.first()?;
        let pool = oldest
            .into_iter()
            .take(DRAW_POOL_SIZE)
            .filter(|(ended, _)| *ended == only_ended_visits);
        pool.map(|(_, id)| id)
            .min_by_key(|id| Digest::of(&to_bytes(&(seed, *id))))
    }

    /// Returns whether `analyst` may take reviews from `queue`. A second reading needs a different person. An analyst
    /// who could have made the first reading under another login is therefore eligible only if no independent analyst
    /// is on duty.
    fn may_serve_queue(&self, analyst: &Principal, duty: &Duty, queue: &QueueKey) -> bool {
        let covers_terminal = |duty: &Duty| {
            duty.terminals.is_empty()
                || queue
                    .terminal
                    .as_ref()
                    .is_some_and(|terminal| duty.terminals.contains(terminal))
        };
        let may_read_after = |first_reader: &Principal| {
            let is_independent = |other: &Principal| self.shared_origin(first_reader, other).is_none();
            let has_independent = || {
                self.analysts_on_duty()
                    .any(|(other, duty)| covers_terminal(duty) && is_independent(other))
            };
            first_reader != analyst && (is_independent(analyst) || !has_independent())
        };
        covers_terminal(duty) && queue.first_reader.as_ref().is_none_or(may_read_after)
    }

    fn may_take_review(&self, analyst: &Principal, duty: &Duty, id: EntryNo) -> bool {
        let queue = self.open_review(id).and_then(OpenReview::queue);
        queue.is_some_and(|queue| self.may_serve_queue(analyst, duty, &queue)) && !self.is_own_upload(analyst, id)
    }

    fn has_timed_out(&self, duty: &Duty, now: Timestamp) -> bool {
        let timeout_ms = u64::from(self.image_review_policy().timeout_s) * 1000;
        !duty.held.is_empty() && now.millis_since(duty.current_since) >= timeout_ms
    }

    pub(in crate::ledger) fn decide_allocation(&self, command: AllocationCommand) -> Result<Decision, Refusal> {
        let stale = |field: &str, detail: Detail| refuse(RefusalReason::StalePlan, field, detail);
        match command {
            AllocationCommand::Allocate { review, analyst } => match self.duty(&analyst) {
                Some(duty)
                    if duty.held.len() < ASSIGNED_REVIEWS_MAX && self.may_take_review(&analyst, duty, review) =>
                {
                    Decision::event(Event::ImageAllocated { review, analyst })
                }
                _ => stale("review", detail!("review-analyst-ineligible", analyst, review)),
            },
            AllocationCommand::TakeBack(analyst) => match self.duty(&analyst) {
                Some(duty) if self.has_timed_out(duty, self.now) => self.end_duty(analyst, DutyEnd::TimedOut),
                _ => stale("analyst", detail!("review-not-abandoned", analyst)),
            },
            AllocationCommand::Revoke(analyst) => self.end_duty(analyst, DutyEnd::Revoked),
            AllocationCommand::Expire(review) => match self.open_review(review) {
                Some(open) if has_expired(open, self.now) => Decision::event(self.settlement_event(open, None)),
                _ => stale("review", detail!("review-not-expired", review)),
            },
        }
    }

    /// Returns the alarms for reviews that no analyst can take, or that are overdue at `now`.
    pub(crate) fn review_alarms(&self, now: Timestamp) -> Vec<(AlarmKey, Detail)> {
        let has_no_eligible_analyst = |queue: &&QueueKey| {
            self.analysts_on_duty()
                .all(|(analyst, duty)| !self.may_serve_queue(analyst, duty, queue))
        };
        let mut alarms = Vec::new();
        for queue in self.image_reviews.queues.keys().filter(has_no_eligible_analyst) {
            let from_terminal = queue
                .terminal
                .as_ref()
                .map(|terminal| detail!("review-from-terminal", terminal));
            alarms.push(match queue.first_reader {
                None => (ReviewAlarm::Unstaffed, detail!("review-unstaffed", from_terminal)),
                Some(_) => (
                    ReviewAlarm::SecondReader,
                    detail!("review-no-second-reader", from_terminal),
                ),
            });
        }
        let (backlog, overdue_s) = (self.review_backlog(), self.image_review_policy().overdue_s);
        if backlog.disputed > 0 {
            let detail = detail!("review-disagreement");
            alarms.push((ReviewAlarm::Arbitration, detail.to_owned()));
        }
        if backlog
            .oldest
            .is_some_and(|at| now.millis_since(at) > u64::from(overdue_s) * 1000)
        {
            let minutes = overdue_s.div_ceil(60);
            alarms.push((ReviewAlarm::Overdue, detail!("review-overdue", minutes)));
        }
        Vec::from_iter(
            alarms
                .into_iter()
                .map(|(kind, detail)| (AlarmKey::ImageReview(kind), detail)),
        )
    }
}

fn has_expired(open: &OpenReview, now: Timestamp) -> bool {
    open.ended && now.millis_since(open.review.opened_at) > REVIEW_EXPIRY_MS
}
