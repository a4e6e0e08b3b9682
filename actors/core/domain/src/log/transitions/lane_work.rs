//! The effect of lane advice (the scheduler's recommendation of a lane), ordered rescans and late evidence on an
//! inspection.

use std::sync::Arc;

use super::LogPosition;
use crate::log::event::Event;
use crate::screening::image_review::{ImageReview, ImageSource, ImageVerdict};
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::lane_work::EvidenceCompletion;
use crate::screening::policy::Tier;
use crate::sensing::evidence::Modality;

impl Inspection {
    /// Applies a lane advice, rescan or late evidence event. Ignores other events.
    pub(super) fn apply_lane_work_event(&mut self, position: LogPosition, event: Event) {
        match event {
            Event::LaneAdvised { lane, .. } => self.visit.lane_work.advised_lane = lane.map(|lane| (lane, position.at)),
            Event::CallUpWindowSet { window, .. } => self.visit.lane_work.window = window,
            Event::RescanOrdered { .. } => {
                self.visit.lane_work.rescan_order = Some((position.entry, position.at));
                // Scans from before the order cannot count as the rescan.
                self.scans.iter_mut().for_each(|scan| scan.before_referral = true);
                if matches!(self.stage, Stage::Released | Stage::Observed) {
                    self.stage = Stage::UnderReview;
                }
            }
            Event::EvidenceCompleted {
                evidence,
                verdict,
                released,
                ..
            } => {
                self.complete_evidence(evidence, verdict.tier);
                if released {
                    self.stage = Stage::Released;
                }
            }
            Event::ChecksChanged { released: true, .. } => self.stage = Stage::Released,
            Event::ChecksChanged { released: false, .. } => self.stage = Stage::UnderReview,
            _ => {}
        }
    }

    /// Called when `event` discards a pending ruling. Prevents a rescan or late record from automatically deciding a
    /// case that officers had started to rule on. Ordered rescans and late records do not exist before cluster
    /// version 6.
    pub(super) fn on_pending_ruling_discarded(&mut self, event: &Event) {
        let is_record = matches!(event, Event::ScanRecorded { scan, .. } if !scan.is_legacy());
        self.visit.lane_work.needs_ruling |=
            self.has_rescan_order() || self.has_open_gaps() || (is_record && self.awaits_late_evidence());
    }

    /// Overrules "unreadable" verdicts on defective files that a good image has since replaced, so that they need no
    /// officer.
    pub(super) fn overrule_reviews_of_replaced_files(&mut self) {
        for index in 0..self.image_reviews.len() {
            let review = &self.image_reviews[index];
            if review.outcome == Some(ImageVerdict::Unreadable) && self.is_reviewed_file_replaced(review) {
                self.image_reviews[index].overruled = true;
            }
        }
    }

    /// Ends the wait for late evidence or a rescan. If an analyst's review was opened for the rescan's image, the
    /// "unreadable" verdicts on earlier images are overruled.
    pub fn complete_evidence(&mut self, evidence: Vec<u32>, tier: Tier) {
        self.visit.lane_work.completion = Some(Arc::new(EvidenceCompletion {
            evidence,
            tier: self.completed_evidence_tier().map_or(tier, |earlier| earlier.max(tier)),
            prior_ruling_count: self.adjudications.len() as u32,
        }));
        self.overrule_reviews_of_replaced_files();
        let Some((order_entry, _)) = self.visit.lane_work.rescan_order.take() else {
            return;
        };
        let is_review_of_rescan = |review: &ImageReview| match review.task.source {
            ImageSource::Scan(id) => {
                review.id > order_entry
                    && self.scan(id).is_some_and(|scan| {
                        self.sensor_flaw(scan, Modality::Radiography).is_none() && self.conclusion_uses_scan(scan)
                    })
            }
            ImageSource::Pass(_) => false,
        };
        if self.image_reviews.iter().any(is_review_of_rescan) {
            for review in self.image_reviews.iter_mut().filter(|review| review.id < order_entry) {
                review.overruled |= review.outcome == Some(ImageVerdict::Unreadable);
            }
        }
    }
}
