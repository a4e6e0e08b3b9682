//! Applies image review events, and raises alarms for verdicts that arrive too late.

use std::sync::Arc;

use super::room::OpenReview;
use crate::base::id::{EntryNo, Principal};
use crate::cluster::alarm::{AlarmKey, ReviewAlarm};
use crate::ledger::Ledger;
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::Spot;
use crate::screening::image_review::{Duty, ImageReview, ImageVerdict, ReviewGround};

impl Ledger {
    pub(in crate::ledger) fn evolve_image_review(&mut self, spot: Spot, actor: &Actor, event: Event) {
        match event {
            Event::DutyStarted { analyst, terminals } => {
                let new = Duty {
                    terminals: Vec::new(),
                    since: spot.at,
                    held: Vec::new(),
                    current_since: spot.at,
                };
                self.room.duties.entry(analyst).or_insert(new).terminals = terminals;
            }
            Event::DutyEnded { analyst, returned, .. } => self.sign_off(spot, analyst, returned),
            Event::ImageAllocated { review, analyst } => {
                if let Some(duty) = self.room.duties.get_mut(&analyst) {
                    if duty.held.is_empty() {
                        duty.current_since = spot.at;
                    }
                    duty.held.push(review);
                }
                self.room.change(review, |open| open.holder = Some(analyst));
            }
            Event::ImageReviewOpened {
                inspection,
                ref equipment,
                ref task,
                ..
            } => {
                self.room.due.pop_front();
                if let ReviewGround::Reassigned(from) = task.ground {
                    let same = self
                        .room
                        .of_inspection(from)
                        .filter(|open| open.review.task.image == task.image);
                    for id in Vec::from_iter(same.map(|open| open.review.id)) {
                        self.room.change(id, |open| open.dispensable = true);
                    }
                    self.recheck_reviews(from);
                }
                let case = self.cases.get(inspection);
                self.room.insert(OpenReview {
                    inspection,
                    equipment: equipment.clone(),
                    review: ImageReview::opened(spot.entry, spot.at, Arc::clone(task)),
                    holder: None,
                    ended: case.is_none(),
                    dispensable: case.is_some_and(|case| case.is_simulated()),
                });
                self.list_review(spot.entry);
                self.list_departure(inspection, equipment);
                self.follow(spot, inspection, actor, event);
            }
            Event::ImageRead {
                inspection,
                review,
                ref reading,
                ..
            } => {
                self.room.deallocate(review, spot.at);
                self.room
                    .change(review, |open| open.review.readings.push(reading.clone()));
                self.follow(spot, inspection, actor, event);
            }
            Event::ImageReviewSettled {
                inspection,
                review,
                outcome,
                ..
            } => {
                self.room.deallocate(review, spot.at);
                if let Some(open) = self.room.remove(review) {
                    self.note_outcome(spot, &open, outcome);
                }
                self.follow(spot, inspection, actor, event);
            }
            events_outside!(ImageReview) => {}
        }
    }

    fn sign_off(&mut self, spot: Spot, analyst: Principal, returned: Vec<EntryNo>) {
        self.room.duties.remove(&analyst);
        for id in &returned {
            self.room.deallocate(*id, spot.at);
        }
        let all = std::mem::take(&mut self.room.returned)
            .into_iter()
            .chain([(analyst, returned)]);
        self.room.returned = all
            .filter(|(_, ids)| ids.iter().any(|id| self.open_review(*id).is_some()))
            .collect();
    }

    fn note_outcome(&mut self, spot: Spot, open: &OpenReview, outcome: Option<ImageVerdict>) {
        let (no, equipment) = (open.inspection, &open.equipment);
        match outcome {
            None if !open.dispensable => {
                let detail = format!("the image of {equipment} ({no}) never got its verdict, and the visit has ended");
                self.raise(AlarmKey::ImageReview(ReviewAlarm::Expired), spot.entry, spot.at, detail);
                if open
                    .review
                    .all_readings()
                    .any(|one| one.report.verdict != ImageVerdict::Clear)
                {
                    self.raise_late(spot, no, equipment, "an analyst's unconfirmed doubt");
                }
            }
            Some(verdict) if verdict != ImageVerdict::Clear && self.has_left(no, equipment) => {
                let what = format!("an analyst's verdict ({})", verdict.as_str());
                self.raise_late(spot, no, equipment, &what);
            }
            _ => {}
        }
        // Overruling an analyst requires two people (P15).
        if let [first, second, senior] = Vec::from_iter(open.review.all_readings())[..]
            && outcome == Some(ImageVerdict::Clear)
        {
            let agreeing = if first.report.verdict == ImageVerdict::Clear {
                first
            } else {
                second
            };
            self.check_pair(spot, equipment, &agreeing.by, &senior.by);
        }
        if let [first, second] = &open.review.readings[..]
            && outcome == Some(ImageVerdict::Clear)
            && self.may_have_lost_verdict(open)
        {
            self.check_pair(spot, equipment, &first.by, &second.by);
        }
        if outcome == Some(ImageVerdict::Suspicious) {
            self.share_suspicion(spot, open);
        }
    }
}
