//! Determines which images need a review. The ledger opens and settles reviews automatically, before applying the next
//! command.
//!
//! A review's *ground* is the reason for it. The ground `DriveOn` means that the container is already released and its
//! truck need not wait for the verdict.

use std::sync::Arc;

use portcullis_domain::alarm::{AlarmKey, ReviewAlarm};
use portcullis_domain::codec::to_bytes;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::evidence::{Evidence, Weights};
use portcullis_domain::id::{Digest, InspectionNo, TerminalId};
use portcullis_domain::image_review::{ImageReading, ImageReview, ImageSource, ImageVerdict, ReviewGround, ReviewTask};
use portcullis_domain::images::{Image, image_key, xray_views};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::CERTAIN_PPM;
use portcullis_domain::scan::{Order, Origin, Scan};
use portcullis_domain::transitions::LogPosition;

use super::state::OpenReview;
use crate::ledger::Ledger;

impl Ledger {
    /// Queues a changed inspection for [`Self::next_review_event`].
    pub(in crate::ledger) fn recheck_reviews(&mut self, no: InspectionNo) {
        if !self.image_reviews.is_empty() || self.configured_review_policy().is_some() {
            self.image_reviews.to_recheck.insert(no);
        }
    }

    /// Applies a policy that is being activated to the images of all unreleased containers. Raises an alarm if its
    /// image review is weaker than the current policy's, for example because fewer images are read.
    pub(in crate::ledger) fn apply_review_policy(&mut self, position: LogPosition, policy: Digest, by: &Actor) {
        let new_review_policy = self
            .policies
            .get(&policy)
            .and_then(|policy| policy.image_review.clone());
        if new_review_policy.is_some() {
            self.image_reviews
                .to_recheck
                .extend(self.cases.iter_from(InspectionNo(0)).map(|case| case.no));
        }
        let in_service = self.closed_count > 0 || self.cases.len() > 0;
        if in_service
            && new_review_policy
                .unwrap_or_default()
                .is_weaker_than(&self.image_review_policy())
        {
            let key = AlarmKey::ImageReview(ReviewAlarm::Lowered);
            let detail = detail!("review-lowered", entry = position.entry);
            self.raise_or_renew_alarm(key.clone(), position.entry, position.at, detail);
            if let Actor::External { principal, .. } = by {
                self.bar_from_acknowledging(key, &[principal]);
            }
        }
    }

    /// Returns the next event that opens or settles a review. Openings come first, so that a container cannot be
    /// released before its review opens.
    pub(in crate::ledger) fn next_review_event(&mut self) -> Option<Event> {
        if let Some((no, equipment, task)) = self.image_reviews.to_open.front() {
            return Some(self.review_opened_event(*no, equipment, Arc::clone(task)));
        }
        while let Some(no) = self.image_reviews.to_recheck.get_min().copied() {
            let opening = self
                .cases
                .get(no)
                .and_then(|case| Some(self.review_opened_event(no, &case.equipment, self.next_review_task(case)?)));
            // Defer a release while a scanner record is pending. Interpreting and aligning it requeues the inspection.
            let can_apply_now = |event: &Event| event.clearance_change() != Some(true) || !self.awaits_lane_actor(no);
            let settlement = || {
                self.image_reviews
                    .reviews_of(no)
                    .find_map(|open| self.settlement_due(open).filter(can_apply_now))
            };
            if let due @ Some(_) = opening.or_else(settlement) {
                return due;
            }
            self.image_reviews.to_recheck.remove(&no);
        }
        None
    }

    fn review_opened_event(&self, inspection: InspectionNo, equipment: &EquipmentId, task: Arc<ReviewTask>) -> Event {
        Event::ImageReviewOpened {
            inspection,
            equipment: equipment.clone(),
            revokes: task.ground != ReviewGround::DriveOn
                && self
                    .cases
                    .get(inspection)
                    .is_some_and(|case| case.stage == Stage::Released && !case.is_trial_image(task.source)),
            task,
        }
    }

    fn next_review_task(&self, case: &Inspection) -> Option<Arc<ReviewTask>> {
        // `mutant!` marks a deliberate bug that runs only in mutation tests.
        mutant!(ImageNotReviewed, return None);
        self.configured_review_policy()
            .filter(|_| !case.is_disclosed_exercise() && case.stage != Stage::Seized)?;
        // Activating a policy must not revoke existing releases.
        let is_cleared = matches!(case.stage, Stage::Released | Stage::Observed);
        let activation_entry = self
            .policies
            .activations()
            .get(&self.policies.active()?)
            .map(|record| record.entry);
        let mut images = case
            .images()
            .filter(|image| !is_cleared || Some(image.entry) > activation_entry);
        images.find_map(|image| {
            let mut reviews = case.image_reviews.iter();
            let ground = match reviews.rfind(|record| record.task.image == image.key && !is_cancelled(record)) {
                None if is_rescan_of_reviewed_image(case, &image) => ReviewGround::Rescan,
                None if self.stays_released_during_review(case, &image) => self
                    .review_reason(Some(case), &image)
                    .and(Some(ReviewGround::DriveOn))?,
                None => self.review_reason(Some(case), &image)?,
                Some(last) => {
                    let cleared_before_declaration = last.outcome == Some(ImageVerdict::Clear)
                        && last.all_readings().all(|record| record.undeclared);
                    (cleared_before_declaration && !is_cleared && !case.lacks_goods_declaration())
                        .then_some(ReviewGround::Declared)?
                }
            };
            Some(review_task(Some(&case.terminal), image, ground, Vec::new()))
        })
    }

    /// Returns whether a released container stays released while this image is reviewed. False if the release depends
    /// on the image's scan, or if a restore may have lost its verdict.
    fn stays_released_during_review(&self, case: &Inspection, image: &Image) -> bool {
        let is_supplementary = matches!(image.source, ImageSource::Scan(id) if case.scan(id).is_some_and(|scan| !case.conclusion_uses_scan(scan)));
        case.stage == Stage::Released
            && is_supplementary
            && self.lets_drive_on(case)
            && !self.is_resubmitted(case, image.source)
    }

    /// Returns whether a released container keeps its release while a further pass is assessed.
    pub(in crate::ledger) fn lets_drive_on(&self, case: &Inspection) -> bool {
        self.configured_review_policy().is_some_and(|section| section.drive_on) || self.examination_stands(case)
    }

    /// Returns the reason why the active policy requires a review of `image`, if any. `case` is `None` if the visit has
    /// ended.
    fn review_reason(&self, case: Option<&Inspection>, image: &Image) -> Option<ReviewGround> {
        let (review_policy, (_, policy)) = (self.configured_review_policy()?, self.policy()?);
        // `share_ppm` is the fraction of images to sample at random, and `CERTAIN_PPM` is 100 %.
        if review_policy.share_ppm >= CERTAIN_PPM {
            return Some(ReviewGround::All);
        }
        let selection = case.and_then(|case| case.targeting.selection.as_ref());
        let mut rules = selection.into_iter().flat_map(|item| item.rules());
        if let Some(no) = rules.find(|no| {
            self.rule(*no)
                .is_some_and(|rule| review_policy.rules.contains(&rule.spec.name))
        }) {
            return Some(ReviewGround::Rule(no));
        }
        if let Some(threshold) = review_policy.score_from {
            let fused = case.map(|case| match &case.conclusion {
                Some(conclusion) => conclusion.verdict.scores,
                None => self.compute_verdict(case, policy).scores,
            });
            // The fused scores combine the inspection's evidence. Use them only if this image is part of that evidence.
            let is_in_evidence = |case: &Inspection| {
                let evidence_views = xray_views(case.evidence_at(&case.evidence_set()));
                image.views.iter().any(|view| evidence_views.contains(view))
            };
            let scores = image
                .scores
                .into_iter()
                .chain(fused.filter(|_| case.is_some_and(is_in_evidence)));
            if scores.flat_map(|item| item.0).any(|score| score >= threshold) {
                return Some(ReviewGround::Score);
            }
        }
        // If the scan may have been resubmitted after a restore from backup, the former cluster may have sampled it and
        // received a verdict that is now lost, so always review the image.
        if review_policy.share_ppm > 0 && case.is_some_and(|case| self.is_resubmitted(case, image.source)) {
            return Some(ReviewGround::Random);
        }
        // The draw is unpredictable, because it depends on the image's bytes and its entry's timestamp in milliseconds.
        let [a, b, c, d, ..] = Digest::of(&to_bytes(&(image.key, image.at))).0;
        (u32::from_be_bytes([a, b, c, d]) % CERTAIN_PPM < review_policy.share_ppm).then_some(ReviewGround::Random)
    }

    /// Queues a review for a scan that is about to be recorded, if it was reassigned from another visit or its visit
    /// has ended.
    pub(in crate::ledger) fn queue_scan_review(
        &mut self,
        position: LogPosition,
        (no, equipment): (InspectionNo, &EquipmentId),
        scan: &Scan,
        (evidence, scores): (&[Evidence], Weights),
    ) {
        let image = Image {
            source: ImageSource::Scan(scan.id),
            key: image_key(scan),
            views: xray_views(evidence),
            scores: Some(scores),
            entry: position.entry,
            at: position.at,
        };
        let case = self.cases.get(no);
        let is_known = match case {
            Some(case) => case.images().any(|known| known.key == image.key),
            None => self.scans.has_image(scan, no),
        };
        if is_known || image.views.is_empty() {
            return;
        }
        let earlier_review = self
            .inspections_with_scan(scan.id)
            .filter(|other| *other != no)
            .find_map(|other| {
                let case_reviews = self.cases.get(other).into_iter().flat_map(|case| &case.image_reviews);
                let open = self.image_reviews.reviews_of(other).map(|open| &open.review);
                let mut uncleared = case_reviews
                    .filter(|candidate| candidate.outcome > Some(ImageVerdict::Clear))
                    .chain(open);
                Some((other, uncleared.find(|candidate| candidate.task.image == image.key)?))
            });
        // The ledger does not retain an ended visit's verdicts, so its image is reviewed again.
        let mut others = self.scans.visits_of(scan.id).into_iter().map(|(other, _)| other);
        let ended_visit = others.find(|other| self.cases.get(*other).is_none() && self.scans.has_image(scan, *other));
        let (ground, inherited) = match earlier_review {
            Some((from, review)) => (Some(ReviewGround::Reassigned(from)), inherited_readings(review)),
            None if ended_visit.is_some() && self.configured_review_policy().is_some() => {
                (ended_visit.map(ReviewGround::Reassigned), Vec::new())
            }
            None if case.is_none() => (self.review_reason(None, &image), Vec::new()),
            None => return,
        };
        let terminal = case.map(|case| &case.terminal).or_else(|| match &scan.origin {
            Origin::Scanner { id, .. } | Origin::LaneScanner { id, .. } => {
                self.scanner(id).map(|scanner| &scanner.spec.terminal)
            }
            Origin::Lane(lane) => self.lane(*lane).map(|lane| &lane.spec.terminal),
        });
        let review_to_open =
            ground.map(|ground| (no, equipment.clone(), review_task(terminal, image, ground, inherited)));
        self.image_reviews.to_open.extend(review_to_open);
    }

    /// Queues a review of an image that looks unlike its shipment. None is needed if an analyst has already objected to
    /// the image, or if it still waits for its first analyst, who will see the finding.
    pub(in crate::ledger) fn queue_odd_load_review(&mut self, case: &Inspection, image: Image) {
        let is_unseen = self.image_reviews.reviews_of(case.no).any(|open| {
            open.review.task.image == image.key
                && open.review.task.ground != ReviewGround::DriveOn
                && open.holder.is_none()
                && open.review.all_readings().next().is_none()
        });
        let is_objected_to = case
            .image_reviews
            .iter()
            .any(|review| review.task.image == image.key && review.is_adverse());
        let is_queued = self
            .image_reviews
            .to_open
            .iter()
            .any(|(no, _, task)| *no == case.no && task.image == image.key);
        if !is_unseen && !is_objected_to && !is_queued {
            let task = review_task(Some(&case.terminal), image, ReviewGround::Declared, Vec::new());
            self.image_reviews
                .to_open
                .push_back((case.no, case.equipment.clone(), task));
        }
    }

    /// Extends a suspicious verdict to the other containers in the same scan, if the scan does not record which
    /// container is which.
    pub(super) fn propagate_suspicion(&mut self, position: LogPosition, open: &OpenReview) {
        let ReviewTask {
            source,
            ground,
            image: key,
            ..
        } = *open.review.task;
        let (ImageSource::Scan(id), false) = (source, matches!(ground, ReviewGround::Shared(_))) else {
            return;
        };
        let visits = self.scans.visits_of(id);
        let mut scans = visits.iter().filter_map(|(no, _)| self.cases.get(*no)?.scan(id));
        // The container order is stored only with open visits.
        let is_any_open = visits.iter().any(|(no, _)| self.cases.get(*no).is_some());
        if is_any_open && !scans.any(|record| record.scan.containers > 1 && record.scan.setup.order == Order::Unknown) {
            return;
        }
        for (no, equipment) in visits.into_iter().filter(|(no, _)| *no != open.inspection) {
            let Some(case) = self.cases.get(no) else {
                self.raise_late_alarm(position, no, &equipment, detail!("late-shared-image-verdict"));
                continue;
            };
            let mut reviews = case.image_reviews.iter().filter(|record| record.task.source == source);
            let is_stopped =
                reviews.any(|record| record.is_adverse() && record.outcome == Some(ImageVerdict::Suspicious));
            if let Some(image) = case.scan(id).and_then(|scan| case.image_of_scan(scan))
                && image.key != key
                && !is_stopped
            {
                let ground = ReviewGround::Shared(open.inspection);
                let shared = review_task(Some(&case.terminal), image, ground, inherited_readings(&open.review));
                self.image_reviews.to_open.push_back((no, equipment, shared));
            }
        }
    }
}

fn is_rescan_of_reviewed_image(case: &Inspection, image: &Image) -> bool {
    let rescan_order = case.visit.lane_work.rescan_order;
    let replaces_defective_image = |review: &ImageReview| image.entry > review.id && case.shows_defective_image(review);
    (rescan_order.is_some_and(|(order_entry, _)| image.entry > order_entry) && !case.image_reviews.is_empty())
        || (case.is_undecided() && case.image_reviews.iter().any(replaces_defective_image))
}

fn is_cancelled(review: &ImageReview) -> bool {
    review.settled.is_some() && review.outcome.is_none()
}

/// Returns the readings that another container inherits with the image. Readings that are all clear are not inherited,
/// because they were based on different declared goods.
fn inherited_readings(review: &ImageReview) -> Vec<ImageReading> {
    let has_adverse_verdict = review
        .all_readings()
        .any(|reading| reading.report.verdict != ImageVerdict::Clear);
    let mut readings = Vec::from_iter(review.all_readings().filter(|_| has_adverse_verdict).cloned());
    readings.iter_mut().for_each(|reading| reading.report.note = None);
    readings
}

fn review_task(
    terminal: Option<&TerminalId>,
    image: Image,
    ground: ReviewGround,
    inherited: Vec<ImageReading>,
) -> Arc<ReviewTask> {
    Arc::new(ReviewTask {
        terminal: terminal.cloned(),
        source: image.source,
        image: image.key,
        views: image.views,
        ground,
        inherited,
    })
}
