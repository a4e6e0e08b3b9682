//! Checks that no container is released with an unread image, and that no single person overrules an image analyst
//! (P19).
//!
//! If the policy requires every image to be read, the expected images are derived from the evidence. Under other
//! policies, the choice of images is checked by [`Replay`](crate::ledger::Replay).

use std::collections::{BTreeMap, BTreeSet};

use crate::base::finding::is_exercise;
use crate::base::id::{Digest, InspectionNo};
use crate::log::event::{Actor, Event, Leaf};
use crate::screening::image_review::{ImageReading, ImageSource, ImageVerdict, ReviewGround};
use crate::screening::images::is_defective;
use crate::screening::policy::CERTAIN_PPM;
use crate::sensing::evidence::Modality;

/// An open inspection that was announced within the audited range.
#[derive(Debug, Default)]
struct Visit {
    /// The scans and passes that produced an image of the container.
    images: Vec<ImageSource>,
    read: Vec<ImageSource>,
    /// Keyed by the log entry that opened the review.
    open: BTreeMap<u64, (ImageSource, Vec<ImageReading>)>,
    /// The worst analyst verdict that has stopped the container since its last release.
    stopped: Option<ImageVerdict>,
    /// The worst such verdict not yet resolved by an examination or rescan.
    unanswered: Option<ImageVerdict>,
    /// Two officers disagreed, so the next ruling comes from a third officer.
    disagreed: bool,
    /// Images that are read while the truck drives on. They block only a later conclusion.
    unawaited: Vec<ImageSource>,
    /// Since the last release, an officer has ordered a rescan or an image file was defective.
    image_replaceable: bool,
    cleared: bool,
}

#[derive(Debug, Default)]
pub(super) struct ImageReviews {
    /// The policies that require every image to be read.
    strict: BTreeSet<Digest>,
    reads_all: bool,
    visits: BTreeMap<InspectionNo, Visit>,
}

impl ImageReviews {
    pub(super) fn follow(&mut self, entry: u64, leaf: &Leaf, found: &mut impl FnMut(String)) {
        if let Some(policy) = leaf.event.policy()
            && policy
                .image_review
                .as_ref()
                .is_some_and(|one| one.share_ppm == CERTAIN_PPM)
        {
            self.strict.insert(policy.digest());
        }
        match &leaf.event {
            Event::PolicyActivated { policy } => self.reads_all = self.strict.contains(policy),
            Event::PolicyAdopted { policy, .. } => self.reads_all = self.strict.contains(&policy.digest()),
            Event::Announced {
                inspection, findings, ..
            } if !is_exercise(findings) => {
                self.visits.insert(*inspection, Visit::default());
            }
            // A release freeze does not change decisions.
            Event::ReleaseSuspended { .. } | Event::ReleaseResumed { .. } => {}
            event => {
                if let Some(no) = event.closes() {
                    self.visits.remove(&no);
                } else if let [no] = event.subjects().inspections[..]
                    && let Some(visit) = self.visits.get_mut(&no)
                {
                    let faults = [visit.follow(entry, leaf), visit.check_release(event, self.reads_all)];
                    faults
                        .into_iter()
                        .flatten()
                        .for_each(|what| found(format!("{no} {what}")));
                }
            }
        }
    }
}

impl Visit {
    fn follow(&mut self, entry: u64, leaf: &Leaf) -> Option<&'static str> {
        self.image_replaceable |= leaf.event.evidence().iter().any(is_defective);
        let mut sensors = leaf.event.evidence().iter().map(|one| one.modality);
        let has_image = sensors.any(|one| matches!(one, Modality::Radiography | Modality::RadiographyAbove));
        match &leaf.event {
            Event::EvidenceRecorded {
                pass,
                completes_pass: true,
                ..
            } if has_image => self.images.push(ImageSource::Pass(*pass)),
            Event::ScanRecorded { scan, .. } => {
                self.images.retain(|one| *one != ImageSource::Scan(scan.id));
                self.images.extend(has_image.then_some(ImageSource::Scan(scan.id)));
            }
            Event::ScanDetached { scan, .. } => self.images.retain(|one| *one != ImageSource::Scan(*scan)),
            Event::ExaminationRecorded { correction: None, .. } => self.unanswered = None,
            Event::Concluded { .. } => self.unawaited.clear(),
            Event::RescanOrdered { .. } => self.image_replaceable = true,
            Event::RulingsDiffer { .. } => self.disagreed = true,
            Event::ImageReviewOpened { task, .. } => {
                self.open.insert(entry, (task.source, task.inherited.clone()));
                let drives_on = task.ground == ReviewGround::DriveOn;
                self.unawaited.retain(|one| *one != task.source);
                self.unawaited.extend(drives_on.then_some(task.source));
                let stays = self.cleared && leaf.event.clearance().is_none() && !drives_on;
                return stays.then_some("stays released with an unread image");
            }
            Event::ImageRead { review, reading, .. } => {
                let (_, earlier) = self.open.get_mut(&review.0)?;
                let is_own = matches!(&leaf.actor, Actor::External { principal, .. } if *principal == reading.by);
                // A reader may settle a disagreement, but never supplies both readings that clear an image.
                let is_clear = |one: &ImageReading| one.report.verdict == ImageVerdict::Clear;
                let settles = earlier.len() == 2;
                let is_repeated = earlier
                    .iter()
                    .any(|one| one.by == reading.by && (!settles || (is_clear(one) && is_clear(reading))));
                earlier.push(reading.clone());
                return (is_repeated || !is_own).then_some("has an image reading that is not another person's own");
            }
            Event::ImageReviewSettled { review, outcome, .. } => return self.settle(review.0, *outcome),
            _ => {}
        }
        None
    }

    fn settle(&mut self, review: u64, outcome: Option<ImageVerdict>) -> Option<&'static str> {
        let (source, readings) = self.open.remove(&review)?;
        let Some(verdict) = outcome else {
            return self
                .images
                .contains(&source)
                .then_some("loses the review of an image that shows it");
        };
        self.read.push(source);
        if verdict != ImageVerdict::Clear {
            (self.stopped, self.unanswered) = (self.stopped.max(outcome), self.unanswered.max(outcome));
            return None;
        }
        let clear = readings
            .iter()
            .filter(|one| one.report.verdict == ImageVerdict::Clear)
            .count();
        let needed = if readings.len() > 1 || readings.iter().any(|one| one.second_due) {
            2
        } else {
            1
        };
        (clear < needed).then_some("has an image cleared without the readings that this takes")
    }

    fn check_release(&mut self, event: &Event, reads_all: bool) -> Option<&'static str> {
        let was_cleared = self.cleared;
        self.cleared = event.clearance().unwrap_or(was_cleared) && !matches!(event, Event::LeftUnreleased { .. });
        let officers = match event {
            Event::Adjudicated { .. } => 1 + u8::from(std::mem::take(&mut self.disagreed)),
            Event::Ruled { .. } => 2,
            _ => 0,
        };
        if !self.cleared {
            return None;
        }
        let (stopped, unanswered) = (self.stopped.take(), self.unanswered.take());
        let is_rescanned = unanswered == Some(ImageVerdict::Unreadable) && self.read.len() > 1;
        let is_replaced = !was_cleared
            && std::mem::take(&mut self.image_replaceable)
            && stopped == Some(ImageVerdict::Unreadable)
            && self.read.len() > 1;
        let unread = self.images.iter().filter(|one| reads_all && !self.read.contains(one));
        let mut unread = unread.chain(self.open.values().map(|(source, _)| source));
        let is_unread = unread.any(|one| !self.unawaited.contains(one));
        match event {
            // Emergency releases are exempt because they raise an alarm.
            Event::Ruled { first: None, .. } => None,
            _ if is_unread && !was_cleared => Some("is released with an unread image"),
            _ if stopped.is_some() && !is_replaced && officers == 0 => {
                Some("is released against an analyst's verdict, without an officer")
            }
            _ if unanswered.is_some() && !is_rescanned && officers < 2 => {
                Some("is released against an analyst's verdict, without an examination or two officers")
            }
            _ => None,
        }
    }
}
