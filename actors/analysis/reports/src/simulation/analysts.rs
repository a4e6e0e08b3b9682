//! Simulates image analysts for the demo history.

use portcullis_domain::casework::ImageMark;
use portcullis_domain::command::{AllocationCommand, ClusterCommand, ExternalBody, ImageReviewCommand};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::EntryNo;
use portcullis_domain::image_review::{ImageReport, ImageVerdict, Round};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::port::{SimulatedPort, SimulationError};

/// `(name, typical seconds per image, probability of disagreeing as the second reader)`.
const ANALYSTS: [(&str, u64, f64); 3] = [
    ("image-analyst-1", 35, 0.04),
    ("image-analyst-2", 55, 0.03),
    ("image-analyst-3", 20, 0.15),
];
/// The region to mark when the image contains no hidden object.
const DEFAULT_MARK: ImageMark = ImageMark {
    view: Modality::Radiography,
    left: 5_500,
    top: 4_000,
    right: 6_200,
    bottom: 5_500,
};

impl SimulatedPort<'_> {
    /// Completes the image review opened by the latest scan, if any, and advances the clock by the viewing time.
    pub(super) fn complete_image_review(
        &mut self,
        suspicious: bool,
        mark: Option<ImageMark>,
    ) -> Result<(), SimulationError> {
        let Some(review) = self.driver.ledger.open_reviews().next().map(|open| open.review.id) else {
            return Ok(());
        };
        let mut rng = ChaCha8Rng::seed_from_u64(review.0);
        let mut analyst_index = rng.random_range(0..ANALYSTS.len());
        while let Some(round) = self
            .driver
            .ledger
            .open_review(review)
            .and_then(|open| open.review.pending_round())
        {
            let (analyst, seconds, disagreement_rate) = ANALYSTS[analyst_index % ANALYSTS.len()];
            let flagged = suspicious != (round == Round::Second && rng.random_bool(disagreement_rate));
            let report = ImageReport {
                verdict: if flagged {
                    ImageVerdict::Suspicious
                } else {
                    ImageVerdict::Clear
                },
                marks: Vec::from_iter(flagged.then_some(mark.unwrap_or(DEFAULT_MARK))),
                note: None,
                viewing_ms: seconds * rng.random_range(500..1_500) * (1 + u64::from(flagged)),
            };
            match round {
                Round::Arbitration => {
                    self.send_review_command("supervisor", ImageReviewCommand::Arbitrate { review, report })?
                }
                Round::First | Round::Second => self.submit_reading(analyst, review, report, rng.random())?,
            }
            analyst_index += 1;
        }
        Ok(())
    }

    fn submit_reading(
        &mut self,
        name: &str,
        review: EntryNo,
        report: ImageReport,
        second_reading_draw: u32,
    ) -> Result<(), SimulationError> {
        self.send_review_command(name, ImageReviewCommand::StartDuty { terminals: Vec::new() })?;
        let analyst = name.parse()?;
        self.send_cluster_command(ClusterCommand::Allocation(AllocationCommand::Allocate {
            review,
            analyst,
        }))?;
        self.driver.now = self.driver.now.plus_millis(report.viewing_ms);
        self.send_review_command(
            name,
            ImageReviewCommand::Read {
                review,
                report,
                lot: second_reading_draw,
            },
        )
    }

    /// Takes all analysts off duty.
    pub(super) fn end_analyst_shifts(&mut self) -> Result<(), SimulationError> {
        for analyst in Vec::from_iter(
            self.driver
                .ledger
                .analysts_on_duty()
                .map(|(analyst, _)| analyst.clone()),
        ) {
            self.send_review_command("supervisor", ImageReviewCommand::EndDuty { analyst })?;
        }
        Ok(())
    }

    fn send_review_command(&mut self, principal: &str, command: ImageReviewCommand) -> Result<(), SimulationError> {
        self.send_external(principal, ExternalBody::ImageReview(command))
    }
}
