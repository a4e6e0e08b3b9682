//! Checks that no container is released with an unread image, and that no single person overrules an image analyst. An
//! image is *read* when an analyst inspects it and gives a verdict.
//!
//! If the policy requires every image to be read, the expected images are derived from the evidence. Under other
//! policies, the choice of images is checked by [`Replay`](crate::ledger::Replay).

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::is_exercise;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::image_review::{ImageReading, ImageSource, ImageVerdict, ReviewGround};
use portcullis_domain::images::is_defective;
use portcullis_domain::policy::CERTAIN_PPM;

/// An open inspection that was announced within the audited range.
#[derive(Debug, Default)]
struct Visit {
    /// The scans and passes that produced an image of the container.
    images: Vec<ImageSource>,
    reviewed_images: Vec<ImageSource>,
    /// Keyed by the log entry that opened the review.
    open_reviews: BTreeMap<u64, (ImageSource, Vec<ImageReading>)>,
    /// The worst analyst verdict that has stopped the container since its last release.
    stopping_verdict: Option<ImageVerdict>,
    /// Like `stopping_verdict`, but only counts verdicts that no examination or rescan has resolved.
    unresolved_verdict: Option<ImageVerdict>,
    /// Two officers disagreed, so the next ruling comes from a third officer.
    officers_disagreed: bool,
    /// Images of an already released container, which need not wait for the analyst. They block a release only if the
    /// inspection is concluded afterwards.
    non_blocking_images: Vec<ImageSource>,
    /// Images from a trial lane, which matter only if an analyst finds them suspicious.
    trial_images: Vec<ImageSource>,
    /// Since the last release, an officer has ordered a rescan or an image file was defective.
    image_replaceable: bool,
    cleared: bool,
}

#[derive(Debug, Default)]
pub(super) struct ImageReviewAudit {
    /// The policies that require every image to be read.
    read_all_policies: BTreeSet<Digest>,
    must_read_all_images: bool,
    visits: BTreeMap<InspectionNo, Visit>,
}

impl ImageReviewAudit {
    /// `is_whole_log` is false for an excerpt, which has the first entry but may lack the end of the initial policy.
    pub(super) fn apply(
        &mut self,
        entry: u64,
        leaf: &Leaf,
        is_whole_log: bool,
        report_violation: &mut impl FnMut(String),
    ) {
        if let Some(policy) = leaf.event.policy()
            && policy
                .image_review
                .as_ref()
                .is_some_and(|section| section.share_ppm == CERTAIN_PPM)
        {
            self.read_all_policies.insert(policy.digest());
        }
        match &leaf.event {
            Event::PolicyActivated { policy } => self.must_read_all_images = self.read_all_policies.contains(policy),
            Event::Founded { policy, .. } if is_whole_log => {
                self.must_read_all_images = self.read_all_policies.contains(&policy.digest())
            }
            Event::PolicyAdopted { policy, .. } => {
                self.must_read_all_images = self.read_all_policies.contains(&policy.digest())
            }
            Event::Announced {
                inspection, findings, ..
            } if !is_exercise(findings) => {
                self.visits.insert(*inspection, Visit::default());
            }
            // After a restore, releases are suspended and later resumed. Neither event is a new release decision.
            Event::ReleaseSuspended { .. } | Event::ReleaseResumed { .. } => {}
            event => {
                if let Some(inspection) = event.closed_inspection() {
                    self.visits.remove(&inspection);
                } else if let [inspection] = event.subjects().inspections[..]
                    && let Some(visit) = self.visits.get_mut(&inspection)
                {
                    let violations = [
                        visit.apply(entry, leaf),
                        visit.check_release(event, self.must_read_all_images),
                    ];
                    violations
                        .into_iter()
                        .flatten()
                        .for_each(|violation| report_violation(format!("{inspection} {violation}")));
                }
            }
        }
    }
}

impl Visit {
    /// Applies the entry, and returns a description of the violation if it is one.
    fn apply(&mut self, entry: u64, leaf: &Leaf) -> Option<&'static str> {
        self.image_replaceable |= leaf.event.evidence().iter().any(is_defective);
        let mut sensors = leaf.event.evidence().iter().map(|item| item.modality);
        let has_image = sensors.any(|item| matches!(item, Modality::Radiography | Modality::RadiographyAbove));
        match &leaf.event {
            Event::EvidenceRecorded {
                pass,
                completes_pass: true,
                ..
            } if has_image => self.images.push(ImageSource::Pass(*pass)),
            Event::ScanRecorded { scan, .. } => {
                self.images.retain(|item| *item != ImageSource::Scan(scan.id));
                self.images.extend(has_image.then_some(ImageSource::Scan(scan.id)));
                self.trial_images
                    .extend(scan.clues.trial.then_some(ImageSource::Scan(scan.id)));
            }
            Event::ScanDetached { scan, .. } => self.images.retain(|item| *item != ImageSource::Scan(*scan)),
            Event::ExaminationRecorded { correction: None, .. } => self.unresolved_verdict = None,
            Event::Concluded { .. } => self.non_blocking_images.clear(),
            Event::RescanOrdered { .. } => self.image_replaceable = true,
            Event::RulingsDiffer { .. } => self.officers_disagreed = true,
            Event::ImageReviewOpened { task, .. } => {
                self.open_reviews.insert(entry, (task.source, task.inherited.clone()));
                let is_non_blocking = task.ground == ReviewGround::DriveOn || self.trial_images.contains(&task.source);
                self.non_blocking_images.retain(|item| *item != task.source);
                self.non_blocking_images.extend(is_non_blocking.then_some(task.source));
                let stays_released = self.cleared && leaf.event.clearance_change().is_none() && !is_non_blocking;
                return stays_released.then_some("stays released with an unread image");
            }
            Event::ImageRead { review, reading, .. } => {
                let (_, earlier_readings) = self.open_reviews.get_mut(&review.0)?;
                let is_submitted_by_reader =
                    matches!(&leaf.actor, Actor::External { principal, .. } if *principal == reading.by);
                // An analyst may read the same image again only to break a tie between two readings. Even then, the two
                // `Clear` readings that clear the image must come from different people.
                let is_clear = |item: &ImageReading| item.report.verdict == ImageVerdict::Clear;
                let is_tiebreak = earlier_readings.len() == 2;
                let is_repeated = earlier_readings
                    .iter()
                    .any(|item| item.by == reading.by && (!is_tiebreak || (is_clear(item) && is_clear(reading))));
                earlier_readings.push(reading.clone());
                return (is_repeated || !is_submitted_by_reader)
                    .then_some("has an image reading that is not another person's own");
            }
            Event::ImageReviewSettled { review, outcome, .. } => return self.settle(review.0, *outcome),
            _ => {}
        }
        None
    }

    fn settle(&mut self, review: u64, outcome: Option<ImageVerdict>) -> Option<&'static str> {
        let (source, readings) = self.open_reviews.remove(&review)?;
        let Some(verdict) = outcome else {
            return self
                .images
                .contains(&source)
                .then_some("loses the review of an image that shows it");
        };
        if !self.trial_images.contains(&source) {
            self.reviewed_images.push(source);
        } else if verdict == ImageVerdict::Unreadable {
            return None;
        }
        if verdict != ImageVerdict::Clear {
            (self.stopping_verdict, self.unresolved_verdict) =
                (self.stopping_verdict.max(outcome), self.unresolved_verdict.max(outcome));
            return None;
        }
        let clear_readings = readings
            .iter()
            .filter(|reading| reading.report.verdict == ImageVerdict::Clear)
            .count();
        // `second_due` marks a reading that a second analyst must check.
        let required_readings = if readings.len() > 1 || readings.iter().any(|reading| reading.second_due) {
            2
        } else {
            1
        };
        (clear_readings < required_readings).then_some("has an image cleared without the readings that this takes")
    }

    fn check_release(&mut self, event: &Event, must_read_all_images: bool) -> Option<&'static str> {
        let was_cleared = self.cleared;
        self.cleared =
            event.clearance_change().unwrap_or(was_cleared) && !matches!(event, Event::LeftUnreleased { .. });
        let officer_count = match event {
            Event::Adjudicated { .. } => 1 + u8::from(std::mem::take(&mut self.officers_disagreed)),
            Event::Ruled { .. } => 2,
            _ => 0,
        };
        if !self.cleared {
            return None;
        }
        let (stopping_verdict, unresolved_verdict) = (self.stopping_verdict.take(), self.unresolved_verdict.take());
        let is_rescanned = unresolved_verdict == Some(ImageVerdict::Unreadable) && self.reviewed_images.len() > 1;
        let is_replaced = !was_cleared
            && std::mem::take(&mut self.image_replaceable)
            && stopping_verdict == Some(ImageVerdict::Unreadable)
            && self.reviewed_images.len() > 1;
        let unread = self
            .images
            .iter()
            .filter(|image| must_read_all_images && !self.reviewed_images.contains(image));
        let mut unread = unread.chain(self.open_reviews.values().map(|(source, _)| source));
        let is_unread =
            unread.any(|image| !self.non_blocking_images.contains(image) && !self.trial_images.contains(image));
        match event {
            // An emergency release, in which one officer acts in place of two, is exempt because it raises an alarm.
            Event::Ruled { first: None, .. } => None,
            _ if is_unread && !was_cleared => Some("is released with an unread image"),
            _ if stopping_verdict.is_some() && !is_replaced && officer_count == 0 => {
                Some("is released against an analyst's verdict, without an officer")
            }
            _ if unresolved_verdict.is_some() && !is_rescanned && officer_count < 2 => {
                Some("is released against an analyst's verdict, without an examination or two officers")
            }
            _ => None,
        }
    }
}
