//! Simulates image analysts for the demo history.

use portcullis_domain::casework::ImageMark;
use portcullis_domain::command::{AllocationCommand, ClusterCommand, ExternalBody, ImageReviewCommand};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::EntryNo;
use portcullis_domain::image_review::{ImageReport, ImageVerdict, Round};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::port::{Port, Refused};

/// `(name, typical seconds per image, probability of disagreeing as the second reader)`.
const ANALYSTS: [(&str, u64, f64); 3] = [
    ("image-analyst-1", 35, 0.04),
    ("image-analyst-2", 55, 0.03),
    ("image-analyst-3", 20, 0.15),
];
/// The region to mark when the image contains no hidden object.
const MIDDLE: ImageMark = ImageMark {
    view: Modality::Radiography,
    left: 5_500,
    top: 4_000,
    right: 6_200,
    bottom: 5_500,
};

impl Port<'_> {
    /// Completes the image review opened by the latest scan, if any, and advances the clock by the viewing time.
    pub(super) fn read_image(&mut self, suspicious: bool, place: Option<ImageMark>) -> Result<(), Refused> {
        let Some(review) = self.driver.ledger.open_reviews().next().map(|open| open.review.id) else {
            return Ok(());
        };
        let mut random = ChaCha8Rng::seed_from_u64(review.0);
        let mut turn = random.random_range(0..ANALYSTS.len());
        while let Some(round) = self
            .driver
            .ledger
            .open_review(review)
            .and_then(|open| open.review.awaits())
        {
            let (analyst, seconds, differs) = ANALYSTS[turn % ANALYSTS.len()];
            let marks = suspicious != (round == Round::Second && random.random_bool(differs));
            let report = ImageReport {
                verdict: if marks {
                    ImageVerdict::Suspicious
                } else {
                    ImageVerdict::Clear
                },
                marks: Vec::from_iter(marks.then_some(place.unwrap_or(MIDDLE))),
                note: None,
                viewing_ms: seconds * random.random_range(500..1_500) * (1 + u64::from(marks)),
            };
            match round {
                Round::Arbitration => self.review("supervisor", ImageReviewCommand::Arbitrate { review, report })?,
                Round::First | Round::Second => self.read_as(analyst, review, report, random.random())?,
            }
            turn += 1;
        }
        Ok(())
    }

    fn read_as(&mut self, name: &str, review: EntryNo, report: ImageReport, lot: u32) -> Result<(), Refused> {
        self.review(name, ImageReviewCommand::StartDuty { terminals: Vec::new() })?;
        let analyst = name.parse()?;
        self.cluster(ClusterCommand::Allocation(AllocationCommand::Allocate {
            review,
            analyst,
        }))?;
        self.driver.now = self.driver.now.plus_millis(report.viewing_ms);
        self.review(name, ImageReviewCommand::Read { review, report, lot })
    }

    /// Takes all analysts off duty.
    pub(super) fn close_reading_room(&mut self) -> Result<(), Refused> {
        for analyst in Vec::from_iter(self.driver.ledger.duties().map(|(analyst, _)| analyst.clone())) {
            self.review("supervisor", ImageReviewCommand::EndDuty { analyst })?;
        }
        Ok(())
    }

    fn review(&mut self, by: &str, command: ImageReviewCommand) -> Result<(), Refused> {
        self.external(by, ExternalBody::ImageReview(command))
    }
}
