//! A visit's X-ray images, and the effect of their reviews on its release.

use crate::base::codec::to_bytes;
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::{Digest, EntryNo, PassNo, Timestamp};
use crate::screening::fusion::MAX_DEVICE_CLOCK_SKEW_MS;
use crate::screening::gate::Blocker;
use crate::screening::image_review::{ImageReview, ImageSource, ImageVerdict, ReviewGround};
use crate::screening::inspection::{Inspection, RecordedEvidence, Stage};
use crate::screening::scans::RecordedScan;
use crate::sensing::evidence::{DetectionCapability, Evidence, Modality, Weights};
use crate::sensing::scan::{FileKind, Scan};

/// The X-ray views of one scan or pass.
pub struct Image {
    /// Where the image comes from.
    pub source: ImageSource,
    /// See [`ReviewTask::image`](crate::image_review::ReviewTask::image).
    pub key: Digest,
    /// Its views, each with the digest of its readings.
    pub views: Vec<(Modality, Digest)>,
    /// The scores of the scan's verdict, or `None` for a lane pass.
    pub scores: Option<Weights>,
    /// The entry that recorded its evidence.
    pub entry: EntryNo,
    /// When it was first recorded.
    pub at: Timestamp,
}

fn is_xray_view(evidence: &Evidence) -> bool {
    matches!(evidence.modality, Modality::Radiography | Modality::RadiographyAbove)
}

/// Returns whether the evidence comes from an image file whose defect could hide a threat, such as truncation or low
/// contrast.
pub(crate) fn is_from_defective_file(evidence: &Evidence) -> bool {
    evidence
        .findings
        .iter()
        .any(|item| item.finding.marks_defective_image())
}

/// Returns whether an image is unusable because of a faulty file or faulty strips (batches of image columns), rather
/// than because of the load.
pub fn is_defective(evidence: &Evidence) -> bool {
    let has_finding = |code: FindingCode| evidence.findings.iter().any(|item| item.finding.code == code);
    let is_inconclusive = evidence
        .final_step()
        .is_some_and(|step| step.ability == DetectionCapability::Shielded);
    is_from_defective_file(evidence)
        || (is_inconclusive && has_finding(FindingCode::ImageUnusable) && !has_finding(FindingCode::NotPenetrated))
}

/// Returns the X-ray views among `evidence`, each with the digest of its readings.
pub fn xray_views<'a>(evidence: impl IntoIterator<Item = &'a Evidence>) -> Vec<(Modality, Digest)> {
    let views = evidence.into_iter().filter(|item| is_xray_view(item));
    views.map(|item| (item.modality, item.digest)).collect()
}

/// Returns an image id that is the same in every inspection that records the scan. The digests of the stored files
/// cannot serve as the id, because they differ between inspections.
pub fn image_key(scan: &Scan) -> Digest {
    let files = scan.files.iter().filter(|file| file.kind == FileKind::Image);
    let sizes_and_fingerprint = (Vec::from_iter(files.map(|file| file.size)), scan.fingerprint);
    let container_position = ((scan.position, scan.containers), scan.setup.order);
    let mut identity = to_bytes(&(scan.id, (sizes_and_fingerprint, container_position)));
    // A low-contrast file can have the same size and fingerprint as its good replacement, so an extra byte gives the
    // defective file a different id.
    let has_defective_file = scan.findings.iter().any(Finding::marks_defective_scan_file);
    identity.extend((!scan.is_legacy_scanner_record() && has_defective_file).then_some(1));
    Digest::of(&identity)
}

impl Inspection {
    /// Returns whether at least one review is clear and all others are clear or cancelled.
    pub fn are_image_reviews_clear(&self) -> bool {
        let worst = self.image_reviews.iter().filter_map(|review| review.outcome).max();
        worst == Some(ImageVerdict::Clear) && self.image_reviews.iter().all(|review| review.settled.is_some())
    }

    /// The review with this id.
    pub fn image_review(&self, id: EntryNo) -> Option<&ImageReview> {
        self.image_reviews.iter().find(|review| review.id == id)
    }

    /// Returns the latest analysis of each X-ray view in a review.
    pub fn review_evidence(&self, review: &ImageReview) -> Vec<&RecordedEvidence> {
        let pass = match review.task.source {
            ImageSource::Pass(pass) => Some(pass),
            ImageSource::Scan(id) => self.scan(id).map(|scan| scan.pass),
        };
        let current = self.images().find(|image| image.key == review.task.image);
        let views = current.as_ref().map_or(&review.task.views, |image| &image.views);
        let latest_analysis = |view: &(Modality, Digest)| {
            let mut pass_evidence = self.evidence.iter().filter(|record| Some(record.pass) == pass);
            pass_evidence.rfind(|record| (record.evidence.modality, record.evidence.digest) == *view)
        };
        views.iter().filter_map(latest_analysis).collect()
    }

    /// Returns whether `readings` belong to a defective image that can be replaced (from cluster version 6).
    pub(crate) fn is_defective_image(&self, readings: Digest) -> bool {
        let is_replaceable = |pass| {
            self.scans
                .iter()
                .all(|record| record.pass != pass || !record.scan.is_legacy())
        };
        self.evidence.iter().any(|record| {
            record.evidence.digest == readings && is_defective(&record.evidence) && is_replaceable(record.pass)
        })
    }

    /// Whether the review is of an image that is defective.
    pub fn shows_defective_image(&self, review: &ImageReview) -> bool {
        // Only a scan that a lane recorded under cluster version 6 or later can replace an image, so reviews from
        // earlier versions are unaffected.
        self.scans.iter().any(|record| !record.scan.is_legacy())
            && review
                .task
                .views
                .iter()
                .any(|(_, readings)| self.is_defective_image(*readings))
    }

    /// Returns whether the reviewed file is defective and has been replaced in the evidence by a later, good image with
    /// its own review.
    pub fn is_reviewed_file_replaced(&self, review: &ImageReview) -> bool {
        let is_replacement = |later: &ImageReview| {
            let ImageSource::Scan(id) = later.task.source else {
                return false;
            };
            later.id > review.id
                && self.scan(id).is_some_and(|scan| self.conclusion_uses_scan(scan))
                && !self.shows_defective_image(later)
        };
        self.shows_defective_image(review) && self.image_reviews.iter().any(is_replacement)
    }

    /// Returns whether the release is waiting for an image verdict.
    pub fn awaits_analyst(&self) -> bool {
        self.blocking_reviews().next().is_some()
    }

    /// Returns the unsettled reviews that the release depends on.
    pub fn blocking_reviews(&self) -> impl Iterator<Item = &ImageReview> {
        self.image_reviews
            .iter()
            .filter(|review| review.settled.is_none() && self.release_depends_on(review))
    }

    /// Returns whether the release depends on this review. A `DriveOn` review, which was opened for an already released
    /// container, matters only if the container is selected afterwards, because its image then serves as the required
    /// scan.
    pub fn release_depends_on(&self, review: &ImageReview) -> bool {
        if self.is_trial_image(review.task.source) {
            return false;
        }
        let is_selected = || {
            self.targeting
                .selection
                .as_ref()
                .is_some_and(|selection| selection.needs_lane())
        };
        review.task.ground != ReviewGround::DriveOn
            || match &self.conclusion {
                Some(conclusion) => conclusion.entry > review.id,
                None => self.stage != Stage::Released && is_selected(),
            }
    }

    /// Returns whether pending image reviews are the only blocker. If so, clear verdicts release the container without
    /// an officer.
    pub fn awaits_only_analyst(&self) -> bool {
        self.awaits_analyst()
            && self.stage == Stage::UnderReview
            && self.attention.awaited.is_none()
            && self.is_approved_for_release()
            && !self.has_adverse_conclusion_since_ruling()
            && self
                .blocker_counts()
                .all(|(blocker, _)| blocker == Blocker::ImageReview)
    }

    /// Returns whether an adverse `verdict` has had no follow-up, so that overruling it needs two officers. An
    /// examination counts as follow-up, as does a clear rescan of an unreadable image.
    pub fn needs_follow_up(&self, verdict: ImageVerdict) -> bool {
        let is_followed_up = |review: &ImageReview| {
            let settled_entry = review.settled.map(|(entry, _)| entry);
            let is_after_review_opened = |at: Timestamp| review.opened_at.millis_since(at) <= MAX_DEVICE_CLOCK_SKEW_MS;
            let mut examinations = self
                .targeting
                .examinations
                .iter()
                .filter(|record| record.examination.examined_at.is_none_or(is_after_review_opened));
            let mut later = self.image_reviews.iter().filter(|other| other.id > review.id);
            let is_rescan = |other: &ImageReview| match other.task.source {
                source if source == review.task.source => false,
                ImageSource::Pass(_) => true,
                ImageSource::Scan(id) => self
                    .scan(id)
                    .is_some_and(|scan| self.sensor_flaw(scan, Modality::Radiography).is_none()),
            };
            examinations.any(|record| record.correction.is_none() && Some(record.entry) > settled_entry)
                || (verdict == ImageVerdict::Unreadable
                    && later.any(|other| other.outcome == Some(ImageVerdict::Clear) && is_rescan(other)))
        };
        let mut adverse = self.image_reviews.iter().filter(|review| review.is_adverse());
        adverse.any(|review| review.outcome == Some(verdict) && !is_followed_up(review))
    }

    /// Returns the images from completed passes and attached scans.
    pub fn images(&self) -> impl Iterator<Item = Image> {
        let pass_before_rescan = self.second_look.as_ref().map(|rescan| rescan.after);
        let passes = pass_before_rescan
            .into_iter()
            .chain(self.pass_complete.then_some(self.passes));
        // An image that only may be this container's is read in its own case.
        let scans = self
            .scans
            .iter()
            .filter(|record| !record.detached && !record.scan.has_finding(FindingCode::JoinUncertain));
        let pass_images = passes.filter_map(|pass| self.image_of_pass(pass));
        pass_images.chain(scans.filter_map(|scan| self.image_of_scan(scan)))
    }

    fn image_of_pass(&self, pass: PassNo) -> Option<Image> {
        let recorded = || {
            self.evidence
                .iter()
                .filter(|record| record.pass == pass && is_xray_view(&record.evidence))
        };
        let (last, views) = (
            recorded().next_back()?,
            xray_views(recorded().map(|record| &*record.evidence)),
        );
        Some(Image {
            source: ImageSource::Pass(pass),
            key: Digest::of(&to_bytes(&(pass, views.clone()))),
            views,
            scores: None,
            entry: last.entry,
            at: last.at,
        })
    }

    /// Returns the X-ray image of a recorded scan, if it has one.
    pub fn image_of_scan(&self, scan: &RecordedScan) -> Option<Image> {
        let mut recorded = scan
            .evidence
            .iter()
            .filter_map(|index| self.evidence.get(*index as usize));
        Some(Image {
            entry: recorded.find(|record| is_xray_view(&record.evidence))?.entry,
            source: ImageSource::Scan(scan.scan.id),
            key: image_key(&scan.scan),
            views: xray_views(self.scan_evidence(scan)),
            scores: Some(scan.verdict.scores),
            at: scan.at,
        })
    }
}
