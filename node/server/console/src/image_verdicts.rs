//! Renders image analysts' verdicts on a case. Their marks are shown by the viewer.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::image_review::State;

use crate::api_client::ApiClient;
use crate::formatting::{full_timestamp, person_name};
use crate::frame::{Frame, status_message};
use crate::language::say;

/// Returns whether any review is disputed, or found the image suspicious or unreadable and was not overruled. The case
/// page shows such verdicts near the top, where they are visible without scrolling.
pub(crate) fn is_adverse(case: &pb::Inspection) -> bool {
    let has_adverse_outcome =
        |review: &pb::ImageReview| review.outcome() > pb::ImageVerdict::Clear && !review.overruled;
    case.image_reviews
        .iter()
        .any(|review| has_adverse_outcome(review) || review.state() == State::Disputed)
}

/// Renders the verdicts, including the remarks if the user may read them.
pub(crate) async fn section(api: &ApiClient, frame: &Frame, case: &pb::Inspection) -> Markup {
    let has_readings = case.image_reviews.iter().any(|review| !review.readings.is_empty());
    if !has_readings || !frame.may_call("ReadingRoomService/GetImageReviews") {
        return render_reviews(frame, case.number, &case.image_reviews);
    }
    match crate::viewer::fetch_reviews(api, case.number).await {
        Ok(reviews) => render_reviews(frame, case.number, &reviews),
        Err(status) => {
            html! { (render_reviews(frame, case.number, &case.image_reviews)) p.problem { (status_message(&status)) } }
        }
    }
}

pub(crate) fn render_reviews(frame: &Frame, inspection: u64, reviews: &[pb::ImageReview]) -> Markup {
    html! {
        @if !reviews.is_empty() {
            section.rule #image-reviews {
                h2 { (say!("verdicts-title")) }
                @for review in reviews {
                    ul.grounds {
                        @for reading in &review.readings {
                            li {
                                b { (say!("verdicts-verdict", verdict = reading.verdict().as_str_name())) } " " span.typed { (reading.remark) } " "
                                span.m { "(" (person_name(&reading.by)) ", " (say!("verdicts-round", round = reading.round().as_str_name())) ", " (full_timestamp(reading.at_ms)) ")" }
                            }
                        }
                        @match review.state() {
                            State::Waiting => li { (say!("control-awaits-reading")) "." },
                            State::Disputed => li {
                                (say!("verdicts-disputed"))
                                @if frame.may_call("ReadingRoomService/ArbitrateImage") {
                                    " " a.btn.noprint href=(format!("/reading/disputes/{inspection}/{}", review.id)) { (say!("decide")) }
                                }
                            },
                            State::Cancelled => li.m { (say!("verdicts-cancelled")) },
                            State::Settled | State::Unspecified => { @if review.overruled { li.m { (say!("verdicts-overruled")) } } }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn verdict_shows_analyst_round_and_escaped_remark() {
        let reading = pb::ImageReading {
            by: "person/ida".to_owned(),
            round: pb::ReadingRound::Second.into(),
            verdict: pb::ImageVerdict::Suspicious.into(),
            remark: "<b>wall".to_owned(),
            ..Default::default()
        };
        let review = pb::ImageReview {
            readings: vec![reading],
            ..Default::default()
        };
        let rendered = in_german(|| render_reviews(&Frame::default(), 7, &[review])).into_string();
        for part in ["Verdächtig.", "&lt;b&gt;wall", "ida, Zweitauswertung"] {
            assert!(rendered.contains(part), "{part}: {rendered}");
        }
    }
}
