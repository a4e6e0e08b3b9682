//! The effect of image reviews on an inspection.

use super::LogPosition;
use crate::log::event::Event;
use crate::screening::image_review::{ImageReview, ImageVerdict};
use crate::screening::inspection::{Inspection, Stage};

/// Returns whether `event` adds nothing for officers to consider, so that a pending ruling remains valid.
pub(super) fn preserves_pending_ruling(event: &Event) -> bool {
    match event {
        Event::ImageReviewOpened { .. } | Event::ImageRead { .. } => true,
        Event::ImageReviewSettled { outcome, stage, .. } => *outcome <= Some(ImageVerdict::Clear) && stage.is_none(),
        _ => false,
    }
}

impl Inspection {
    /// Applies an image review event. Ignores other events.
    pub(super) fn apply_image_review_event(&mut self, position: LogPosition, event: Event) {
        match event {
            Event::ImageReviewOpened { task, revokes, .. } => {
                self.image_reviews
                    .push(ImageReview::new(position.entry, position.at, task));
                if revokes {
                    self.stage = Stage::UnderReview;
                }
            }
            Event::ImageRead { review, reading, .. } => {
                if let Some(review) = self.image_reviews.iter_mut().find(|existing| existing.id == review) {
                    review.readings.push(reading);
                }
            }
            Event::ImageReviewSettled {
                review, outcome, stage, ..
            } => {
                let is_failed_trial = outcome == Some(ImageVerdict::Unreadable)
                    && self
                        .image_review(review)
                        .is_some_and(|open| self.is_trial_image(open.task.source));
                if let Some(review) = self.image_reviews.iter_mut().find(|existing| existing.id == review) {
                    (review.settled, review.outcome) = (Some((position.entry, position.at)), outcome);
                    review.overruled |= is_failed_trial;
                }
                self.overrule_reviews_of_replaced_files();
                if outcome > Some(ImageVerdict::Clear) && !is_failed_trial {
                    self.cancel_unused_permit();
                }
                self.stage = stage.unwrap_or(self.stage);
            }
            _ => {}
        }
    }
}
