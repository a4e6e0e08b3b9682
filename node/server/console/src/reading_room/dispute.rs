//! The page on which a senior officer settles a disagreement between two analysts. The image shows both analysts'
//! marks.

use axum::extract::{Form, Path};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::{ARBITRATE_METHOD, OVERVIEW_PATH, fragment_response, room_page};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, forbidden, outcome_with_warning};
use crate::formatting::person_name;
use crate::frame::{Frame, View, refusal_page};
use crate::language::say;
use crate::viewer::tools::Viewer;
use crate::{inspection, station, viewer};

pub(super) async fn page(api: ApiClient, frame: Frame, Path((inspection, review)): Path<(u64, u64)>) -> Response {
    if !frame.may_call(ARBITRATE_METHOD) {
        return forbidden(&frame, View::Reading, &say!("room-disputes"));
    }
    let link = html! { a href=(format!("/case/{inspection}")) { (say!("exams-open-case")) } };
    match content(&api, &frame, inspection, review).await {
        Ok(content) => room_page(&frame, "", "", &link, &content),
        Err(status) => refusal_page(&status, OVERVIEW_PATH),
    }
}

async fn content(api: &ApiClient, frame: &Frame, number: u64, review_id: u64) -> Result<Markup, Status> {
    let found = inspection::load(api, number, pb::InspectionView::Full).await?;
    let mut case = Box::new(found.inspection.unwrap_or_default());
    case.image_reviews = viewer::fetch_reviews(api, number).await?;
    let review = case
        .image_reviews
        .iter()
        .find(|item| item.id == review_id && item.state() == pb::image_review::State::Disputed);
    let review = review.ok_or_else(|| Status::not_found(say!("room-not-disputed")))?;
    let scans = viewer::scans_from_evidence(
        &case,
        review
            .evidence
            .iter()
            .filter_map(|index| case.evidence.get(*index as usize))
            .collect(),
    );
    let viewer = Viewer {
        draft_key: format!("dispute {review_id} {}", case.equipment_id),
        images: station::load_viewer_images(api, &case, &scans).await,
        can_mark: true,
        comparable_url: Some(format!("/case/{number}/comparable")),
        title: None,
    };
    let details = html! {
        (station::heading(&case, &scans))
        section #readings {
            header { h2 { (say!("room-disagree")) } }
            @if review.readings.iter().any(|item| frame.is_current_user(&item.by)) { p.m { (say!("concede-reading")) } }
            @for item in &review.readings {
                p { (person_name(&item.by)) ": " b { (station::verdict_name(item.verdict())) } }
                @if !item.remark.is_empty() { p.typed.m { (item.remark) } }
            }
            @for (scan, image) in scans.iter().zip(&viewer.images) { (viewer::manual_marks::list(&scan.review_marks, image.view.and(Some(&image.geometry)))) }
        }
        (station::goods_and_findings(&case, &scans))
    };
    let fields = html! {
        @if review.readings.iter().any(|item| !item.marks.is_empty()) { input type="hidden" name="adopt" value="1"; }
        (frame.name_field())
    };
    let panel = station::verdict_panel(&format!("/reading/disputes/{number}/{review_id}"), true, &fields);
    Ok(html! {
        div.sheets { (station::layout("", &viewer.figure(&Markup::default()), &details, &panel)) }
        (crate::assets::script("/viewer/single.js"))
    })
}

pub(super) async fn settle(
    api: ApiClient,
    frame: Frame,
    Path((inspection, review)): Path<(u64, u64)>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    fragment_response(record_arbitration(&api, &frame, inspection, review, &FormDraft::new(fields)).await)
}

/// Records the arbitration. A "suspicious" verdict without marks adopts the analysts' marks.
async fn record_arbitration(
    api: &ApiClient,
    frame: &Frame,
    inspection: u64,
    review: u64,
    draft: &FormDraft,
) -> Result<Markup, Status> {
    let mut report = station::parse_report(&draft.fields)?;
    if report.verdict() == pb::ImageVerdict::Suspicious && report.marks.is_empty() {
        let reviews = viewer::fetch_reviews(api, inspection).await?;
        let readings = reviews
            .iter()
            .filter(|item| item.id == review)
            .flat_map(|item| &item.readings);
        let marks = readings
            .filter(|item| item.round() != pb::ReadingRound::Arbitration)
            .flat_map(|item| &item.marks);
        report.marks = marks
            .map(|item| pb::ReadingMark {
                mark: item.mark,
                comment: String::new(),
            })
            .collect();
    }
    let request = pb::ArbitrateImageRequest {
        context: draft.request_context(frame),
        review,
        report: Some(report),
    };
    let applied = api.reading_room().arbitrate_image(request).await?.into_inner().applied;
    Ok(
        html! { a #onward href=(format!("{OVERVIEW_PATH}?done={}", outcome_with_warning("settled", applied))) { (say!("room-title")) } },
    )
}
