//! Renders a case's image reviews and the analysts' verdicts.

use portcullis_proto::v1;
use portcullis_proto::v1::image_review::State;

use crate::layout::Layout;

pub(crate) fn render(reviews: &[v1::ImageReview], layout: Layout) -> String {
    let mut fields = Vec::new();
    for review in reviews {
        let state = match review.state() {
            State::Waiting | State::Unspecified => "waits for an analyst",
            State::Disputed => "waits for a senior officer",
            State::Settled => verdict_label(review.outcome()),
            State::Cancelled => "cancelled",
        };
        let overruled = if review.overruled {
            "; officers have released it since"
        } else {
            ""
        };
        fields.push(("review", format!("{}: {state}{overruled}", review.id)));
        // A reading is one person's assessment of the image.
        for reading in &review.readings {
            let round = match reading.round() {
                v1::ReadingRound::First | v1::ReadingRound::Unspecified => "first reading",
                v1::ReadingRound::Second => "second reading",
                v1::ReadingRound::Arbitration => "arbitration",
            };
            let (label, at) = (verdict_label(reading.verdict()), layout.format_time(reading.at_ms));
            fields.push((round, format!("{label}, by {} at {at}", reading.by)));
            fields.push(("remark", reading.remark.clone()));
            fields.extend(
                reading
                    .marks
                    .iter()
                    .map(|annotation| ("mark", describe_mark(annotation))),
            );
        }
    }
    layout.key_values(&fields)
}

pub(crate) fn verdict_label(verdict: v1::ImageVerdict) -> &'static str {
    match verdict {
        v1::ImageVerdict::Unspecified => "no verdict",
        v1::ImageVerdict::Clear => "clear",
        v1::ImageVerdict::Suspicious => "suspicious",
        v1::ImageVerdict::Unreadable => "unreadable",
    }
}

fn describe_mark(annotation: &v1::ReadingMark) -> String {
    let region = annotation.mark.unwrap_or_default();
    let [left, top, right, bottom] =
        [region.left, region.top, region.right, region.bottom].map(|edge| f64::from(edge) / 100.0);
    let view = if region.view() == v1::Modality::RadiographyAbove {
        "view from above, "
    } else {
        ""
    };
    let colon = if annotation.comment.is_empty() { "" } else { ": " };
    format!(
        "{view}{left} to {right} % from the left, {top} to {bottom} % from the top{colon}{}",
        annotation.comment
    )
}
