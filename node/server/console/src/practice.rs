//! Practice on completed cases. Nothing is recorded, and the actual decision is revealed after the user answers.

use axum::extract::{Form, Path};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_inspection_request::Target;
use rand::seq::SliceRandom as _;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::case;
use crate::decision;
use crate::form::Fields;
use crate::formatting::{capitalize, ruling_label, tier_badge};
use crate::frame::{Frame, View, load_error_page, refusal_page};
use crate::language::{phrase, say};
use crate::viewer;

/// The maximum number of cases checked for an available image.
const MAX_CANDIDATES: usize = 60;

/// Redirects to a random recent case that an officer decided, that has departed, and whose image is still stored.
pub(crate) async fn redirect_to_random_case(api: ApiClient) -> Response {
    let request = pb::SearchInspectionsRequest {
        tiers: vec![pb::Tier::Review.into(), pb::Tier::Exam.into()],
        page_size: 500,
        ..pb::SearchInspectionsRequest::default()
    };
    let mut cases = match api.search().search_inspections(request).await {
        Ok(found) => Vec::from_iter(
            found
                .into_inner()
                .results
                .into_iter()
                .filter_map(|result| result.inspection),
        ),
        Err(status) => return load_error_page(&status),
    };
    cases.retain(|case| case.stage() == pb::Stage::Departed);
    cases.shuffle(&mut rand::rng());
    for found in cases.iter().take(MAX_CANDIDATES) {
        let inspection = found.number;
        let Ok(case) = load_departed(&api, inspection).await else {
            continue;
        };
        if !case.adjudications.is_empty() && has_image(&api, &case).await {
            return Redirect::to(&format!("/practice/{inspection}")).into_response();
        }
    }
    let status = Status::not_found("too few held containers have left the port to practise on; try again later");
    refusal_page(&status, "/queue")
}

async fn has_image(api: &ApiClient, case: &pb::Inspection) -> bool {
    match viewer::displayed_scans(case).first() {
        Some(scan) => viewer::images::fetch_by_digest(api, &scan.evidence.digest)
            .await
            .is_ok(),
        None => false,
    }
}

/// Loads a case. Fails unless it has departed, because open cases must not be used for practice.
async fn load_departed(api: &ApiClient, inspection: u64) -> Result<pb::Inspection, Status> {
    let request = pb::GetInspectionRequest {
        target: Some(Target::Inspection(inspection)),
        view: pb::InspectionView::Full.into(),
        ..pb::GetInspectionRequest::default()
    };
    let found = api.inspections().get_inspection(request).await?.into_inner().inspection;
    match found.filter(|case| case.stage() == pb::Stage::Departed) {
        Some(case) => Ok(case),
        None => Err(Status::failed_precondition(
            "this container has not departed; practise on another case",
        )),
    }
}

pub(crate) async fn page(api: ApiClient, frame: Frame, Path(inspection): Path<u64>) -> Response {
    show(api, frame, inspection, None).await
}

pub(crate) async fn submit_answer(
    api: ApiClient,
    frame: Frame,
    Path(inspection): Path<u64>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let chosen = Fields(fields).get("ruling").parse().ok();
    let chosen = chosen.and_then(|number: i32| pb::Ruling::try_from(number).ok());
    show(api, frame, inspection, Some(chosen.unwrap_or_default())).await
}

async fn show(api: ApiClient, frame: Frame, inspection: u64, chosen: Option<pb::Ruling>) -> Response {
    let mut case = match load_departed(&api, inspection).await {
        Ok(case) => case,
        Err(status) => return refusal_page(&status, "/queue"),
    };
    let rulings = std::mem::take(&mut case.adjudications);
    case.image_reviews.clear();
    case.checks.clear();
    // Restore the state in which the officer saw the case.
    let held = case
        .conclusion
        .as_ref()
        .is_some_and(|concluded| concluded.tier() == pb::Tier::Exam);
    case.stage = if held { pb::Stage::Held } else { pb::Stage::UnderReview }.into();
    case.set_examination(pb::inspection::ExaminationResult::None);
    if let Some(headline) = &mut case.headline {
        use pb::headline::{Control, Status};
        headline.set_status(if held { Status::Examination } else { Status::Review });
        headline.set_control(Control::Unspecified);
        headline.finds.clear();
    }
    let panel = html! { div.panel #decide { (answer_panel(&case, &rulings, chosen)) } };
    let content = html! {
        div.banner.practice { b { (say!("practice")) } " " (say!("practice-means")) }
        div.gap { (case::render_evidence_only(&api, &frame, &case, &panel).await) }
    };
    frame.page(View::Other, &say!("practice"), "", &content)
}

fn answer_panel(case: &pb::Inspection, rulings: &[pb::Adjudication], chosen: Option<pb::Ruling>) -> Markup {
    let proposed = crate::selection::proposed_tier(case).unwrap_or_default();
    html! {
        @match chosen {
            None => {
                header { h2 { (say!("what-would-you-do")) } }
                form method="post" {
                    fieldset.choose {
                        legend.vh { (say!("what-happens-to-it")) }
                        @for item in [pb::Ruling::Release, pb::Ruling::Hold, pb::Ruling::Seize] {
                            label { input type="radio" name="ruling" value=(item as i32) required; span { (capitalize(&ruling_label(item))) } }
                        }
                    }
                    button.go.gap { (say!("show-what-was-decided")) }
                }
            }
            Some(chosen) => {
                header { h2 { (say!("you-would", ruling = ruling_label(chosen))) } }
                @for item in rulings { p { (decision::ruling_sentence(item)) } }
                @if rulings.is_empty() { p.m { (say!("nobody-decided")) } }
                p { (phrase!("engine-had-proposed", tier = tier_badge(proposed))) }
                form action="/practice" { button.go { (say!("next-case")) } }
            }
        }
    }
}
