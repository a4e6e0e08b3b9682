//! Encodes an inspection's image reviews. A reading is one analyst's verdict on an image. Only this module discloses
//! readings, so it must ensure that a second analyst cannot see the first analyst's reading.

use portcullis_domain::image_review::{ImageReading, ImageReview, ImageSource, ImageVerdict, Round};
use portcullis_domain::inspection::Inspection;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::image_review::State;

use crate::casework::encode_mark;

/// Encodes a review for customs, without comments and remarks. Includes either all of [`ImageReview::all_readings`] or
/// no readings.
pub fn encode_image_review(case: &Inspection, review: &ImageReview) -> pb::ImageReview {
    let state = match (review.settled, review.outcome) {
        (Some(_), Some(_)) => State::Settled,
        (Some(_), None) => State::Cancelled,
        (None, _) if review.pending_round() == Some(Round::Arbitration) => State::Disputed,
        (None, _) => State::Waiting,
    };
    // If a scan is reassigned, its review and readings move to the other container.
    let mut detached = case.scans.iter().filter(|recorded| recorded.detached);
    let moved =
        state == State::Cancelled && detached.any(|recorded| review.task.source == ImageSource::Scan(recorded.scan.id));
    let disclosed = review.all_readings().filter(|_| state != State::Waiting && !moved);
    let images = case.review_evidence(review);
    let positions = (0..)
        .zip(&case.evidence)
        .filter(|(_, recorded)| images.contains(recorded));
    pb::ImageReview {
        id: review.id.0,
        opened_at_ms: review.opened_at.0,
        ground: review.task.ground.as_str().to_owned(),
        evidence: positions.map(|(position, _)| position).collect(),
        pass: images.first().map_or(0, |recorded| recorded.pass.0),
        state: state.into(),
        outcome: encode_image_verdict(review.outcome).into(),
        readings: disclosed.map(encode_reading).collect(),
        settled_at_ms: review.settled.map(|(_, at)| at.0),
        overruled: review.overruled,
    }
}

pub(crate) fn encode_reading(reading: &ImageReading) -> pb::ImageReading {
    let marks = reading.report.marks.iter().map(|mark| pb::ReadingMark {
        mark: Some(encode_mark(*mark)),
        comment: String::new(),
    });
    pb::ImageReading {
        by: reading.by.to_string(),
        at_ms: reading.at.0,
        round: encode_round(reading.round).into(),
        verdict: encode_image_verdict(Some(reading.report.verdict)).into(),
        marks: marks.collect(),
        remark: String::new(),
        viewing_ms: reading.report.viewing_ms,
        // Whether the goods had not been declared yet when the image was read.
        undeclared: reading.undeclared,
    }
}

pub(crate) fn encode_image_verdict(verdict: Option<ImageVerdict>) -> pb::ImageVerdict {
    match verdict {
        None => pb::ImageVerdict::Unspecified,
        Some(ImageVerdict::Clear) => pb::ImageVerdict::Clear,
        Some(ImageVerdict::Suspicious) => pb::ImageVerdict::Suspicious,
        Some(ImageVerdict::Unreadable) => pb::ImageVerdict::Unreadable,
    }
}

pub(crate) fn encode_round(round: Round) -> pb::ReadingRound {
    match round {
        Round::First => pb::ReadingRound::First,
        Round::Second => pb::ReadingRound::Second,
        Round::Arbitration => pb::ReadingRound::Arbitration,
    }
}
