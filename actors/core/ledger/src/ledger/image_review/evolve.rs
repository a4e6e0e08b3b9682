//! Applies image review events, and raises alarms for verdicts that arrive too late.

use std::sync::Arc;

use portcullis_domain::alarm::{AlarmKey, ReviewAlarm};
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::id::{EntryNo, Principal};
use portcullis_domain::image_review::{Duty, ImageReview, ImageVerdict, ReviewGround};
use portcullis_domain::transitions::LogPosition;

use super::state::OpenReview;
use crate::ledger::Ledger;

impl Ledger {
    pub(in crate::ledger) fn evolve_image_review(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        match event {
            Event::DutyStarted { analyst, terminals } => {
                let new_duty = Duty {
                    terminals: Vec::new(),
                    since: position.at,
                    held: Vec::new(),
                    current_since: position.at,
                };
                self.image_reviews.duties.entry(analyst).or_insert(new_duty).terminals = terminals;
            }
            Event::DutyEnded { analyst, returned, .. } => self.sign_off(position, analyst, returned),
            Event::ImageAllocated { review, analyst } => {
                if let Some(duty) = self.image_reviews.duties.get_mut(&analyst) {
                    if duty.held.is_empty() {
                        duty.current_since = position.at;
                    }
                    duty.held.push(review);
                }
                self.image_reviews.update(review, |open| open.holder = Some(analyst));
            }
            Event::ImageReviewOpened {
                inspection,
                ref equipment,
                ref task,
                ..
            } => {
                self.image_reviews.to_open.pop_front();
                if let ReviewGround::Reassigned(source_inspection) = task.ground {
                    let same_image = self
                        .image_reviews
                        .reviews_of(source_inspection)
                        .filter(|open| open.review.task.image == task.image);
                    for id in Vec::from_iter(same_image.map(|open| open.review.id)) {
                        self.image_reviews.update(id, |open| open.cancellable = true);
                    }
                    self.recheck_reviews(source_inspection);
                }
                let case = self.cases.get(inspection);
                self.image_reviews.insert(OpenReview {
                    inspection,
                    equipment: equipment.clone(),
                    review: ImageReview::new(position.entry, position.at, Arc::clone(task)),
                    holder: None,
                    ended: case.is_none(),
                    cancellable: case.is_some_and(|case| case.is_exercise()),
                });
                self.add_verdict_check(position.entry);
                self.add_departure_check(inspection, equipment);
                self.apply_to_inspection(position, inspection, actor, event);
            }
            Event::ImageRead {
                inspection,
                review,
                ref reading,
                ..
            } => {
                self.image_reviews.deallocate(review, position.at);
                self.image_reviews
                    .update(review, |open| open.review.readings.push(reading.clone()));
                self.apply_to_inspection(position, inspection, actor, event);
            }
            Event::ImageReviewSettled {
                inspection,
                review,
                outcome,
                ..
            } => {
                self.image_reviews.deallocate(review, position.at);
                if let Some(open) = self.image_reviews.remove(review) {
                    self.handle_review_outcome(position, &open, outcome);
                }
                self.apply_to_inspection(position, inspection, actor, event);
            }
            events_outside!(ImageReview) => {}
        }
    }

    fn sign_off(&mut self, position: LogPosition, analyst: Principal, unfinished_reviews: Vec<EntryNo>) {
        self.image_reviews.duties.remove(&analyst);
        for id in &unfinished_reviews {
            self.image_reviews.deallocate(*id, position.at);
        }
        let unfinished_by_analyst = std::mem::take(&mut self.image_reviews.returned)
            .into_iter()
            .chain([(analyst, unfinished_reviews)]);
        self.image_reviews.returned = unfinished_by_analyst
            .filter(|(_, ids)| ids.iter().any(|id| self.open_review(*id).is_some()))
            .collect();
    }

    fn handle_review_outcome(&mut self, position: LogPosition, open: &OpenReview, outcome: Option<ImageVerdict>) {
        let (no, equipment) = (open.inspection, &open.equipment);
        match outcome {
            None if !open.cancellable => {
                let detail = detail!("review-expired", container = equipment, inspection = no);
                self.raise_or_renew_alarm(
                    AlarmKey::ImageReview(ReviewAlarm::Expired),
                    position.entry,
                    position.at,
                    detail,
                );
                if open
                    .review
                    .all_readings()
                    .any(|reading| reading.report.verdict != ImageVerdict::Clear)
                {
                    self.raise_late_alarm(position, no, equipment, detail!("late-analyst-doubt"));
                }
            }
            Some(verdict) if verdict != ImageVerdict::Clear && self.has_left(no, equipment) => {
                let cause = detail!("late-analyst-verdict", verdict = verdict.as_str());
                self.raise_late_alarm(position, no, equipment, cause);
            }
            _ => {}
        }
        // Overruling an analyst's objection requires two different people: the analyst who cleared the image, and the
        // senior officer who arbitrated.
        if let [first, second, senior] = Vec::from_iter(open.review.all_readings())[..]
            && outcome == Some(ImageVerdict::Clear)
        {
            let agreeing = if first.report.verdict == ImageVerdict::Clear {
                first
            } else {
                second
            };
            self.raise_if_same_person(position, equipment, &agreeing.by, &senior.by);
        }
        // Clearing an image also requires two people if a restore from backup may have lost an earlier verdict on it.
        if let [first, second] = &open.review.readings[..]
            && outcome == Some(ImageVerdict::Clear)
            && self.may_have_lost_verdict(open)
        {
            self.raise_if_same_person(position, equipment, &first.by, &second.by);
        }
        if outcome == Some(ImageVerdict::Suspicious) {
            self.propagate_suspicion(position, open);
        }
    }
}
