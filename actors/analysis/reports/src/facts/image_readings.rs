//! Summarises analysts' image readings for reports.

use portcullis_domain::id::{Principal, Timestamp};
use portcullis_domain::image_review::{ImageReview, ImageVerdict, Round};

/// The first or second reading of an image in a completed review. Readings in open reviews are omitted, so that a
/// report cannot reveal one analyst's verdict to the other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnalystReading {
    /// The analyst.
    pub by: Principal,
    /// When the review was opened.
    pub opened_at: Timestamp,
    /// When the reading was recorded.
    pub at: Timestamp,
    /// The verdict.
    pub verdict: ImageVerdict,
    /// The reported viewing time in milliseconds, capped at how long the log shows the image as assigned to the
    /// analyst. `None` if unknown.
    pub viewing_ms: Option<u64>,
    /// Whether the other analyst gave the same verdict. `None` if there was only one reading.
    pub agreed: Option<bool>,
    /// Whether a senior officer cleared an image that this reading flagged, or vice versa.
    pub overturned: bool,
}

impl AnalystReading {
    pub(crate) fn from_review(review: &ImageReview) -> impl Iterator<Item = Self> {
        let is_clear = |verdict| verdict == ImageVerdict::Clear;
        let by_analysts = review
            .readings
            .iter()
            .filter(|reading| reading.round != Round::Arbitration);
        by_analysts.filter_map(move |reading| {
            let verdict = reading.report.verdict;
            let other = review
                .all_readings()
                .find(|other| ![reading.round, Round::Arbitration].contains(&other.round));
            Some(Self {
                by: reading.by.clone(),
                opened_at: review.opened_at,
                at: reading.at,
                verdict,
                viewing_ms: [reading.report.viewing_ms, reading.held_ms]
                    .into_iter()
                    .filter(|ms| *ms > 0)
                    .min(),
                agreed: other.map(|other| other.report.verdict == verdict),
                overturned: is_clear(review.outcome?) != is_clear(verdict),
            })
        })
    }
}
