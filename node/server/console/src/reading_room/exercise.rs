//! Practice for image analysts. An exercise is one of the port's cleared scans, into which a simulated threat object
//! may have been inserted (threat image projection, "tip" in message keys). The analyst marks the image and gets
//! feedback.

use axum::extract::{Form, Path, Query};
use axum::response::{IntoResponse as _, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::judge_practice_response::Outcome;
use tonic::{Code, Status};

use super::{PRACTICE_METHOD, PRACTICE_PATH, fragment_response, room_page};
use crate::api_client::ApiClient;
use crate::controls::forbidden;
use crate::form::Fields;
use crate::frame::{Frame, View, load_error_page, refusal_page};
use crate::language::say;
use crate::readings::XrayPicture;
use crate::station;
use crate::viewer::image_pane::{ViewerImage, outline};
use crate::viewer::images;
use crate::viewer::tools::Viewer;

pub(super) async fn redirect_to_random_exercise(api: ApiClient, frame: Frame) -> Response {
    if !frame.may_call(PRACTICE_METHOD) {
        return forbidden(&frame, View::Reading, &say!("practice"));
    }
    match api.practice().draw_practice(pb::DrawPracticeRequest {}).await {
        Ok(drawn) => Redirect::to(&format!("{PRACTICE_PATH}/{}", drawn.get_ref().exercise)).into_response(),
        Err(status) if status.code() == Code::NotFound => {
            let content =
                html! { div.sheets { div.idle { h1 { (say!("tip-none")) } p.m { (say!("tip-none-means")) } } } };
            room_page(&frame, PRACTICE_PATH, "", &Markup::default(), &content)
        }
        Err(status) => load_error_page(&status),
    }
}

/// Loads the exercise's image and declared goods. If `original` is set, the image has no projected object.
async fn load(api: &ApiClient, exercise: &str, original: bool) -> Result<(XrayPicture, String), Status> {
    let request = pb::GetPracticeImageRequest {
        exercise: exercise.to_owned(),
        original,
    };
    let mut parts = api.practice().get_practice_image(request).await?.into_inner();
    let (mut strips, mut goods) = (Vec::new(), String::new());
    while let Some(part) = parts.message().await? {
        strips.extend(part.strip);
        goods += &part.goods;
    }
    Ok((images::from_strips(strips)?, goods))
}

fn viewer_image(picture: &XrayPicture, exercise: &str, original: bool) -> ViewerImage {
    ViewerImage {
        view: Some(pb::Modality::Radiography),
        caption: html! { @if original { (say!("tip-original")) } },
        ..ViewerImage::new(
            picture,
            "",
            format!("{PRACTICE_PATH}/{exercise}/image?original={original}"),
        )
    }
}

pub(super) async fn image(
    api: ApiClient,
    Path(exercise): Path<String>,
    Query(query): Query<Vec<(String, String)>>,
) -> Response {
    let params = Fields(query);
    let found = load(&api, &exercise, params.get("original") == "true").await;
    images::png_response(found.map(|(picture, _)| picture), &params).await
}

pub(super) async fn page(api: ApiClient, frame: Frame, Path(exercise): Path<String>) -> Response {
    if !frame.may_call(PRACTICE_METHOD) {
        return forbidden(&frame, View::Reading, &say!("practice"));
    }
    // Only the size is needed here, so load the original and skip the projection.
    let (picture, goods) = match load(&api, &exercise, true).await {
        Ok(found) => found,
        Err(status) => return refusal_page(&status, PRACTICE_PATH),
    };
    let viewer = Viewer {
        draft_key: format!("exercise {exercise}"),
        images: vec![viewer_image(&picture, &exercise, false)],
        can_mark: true,
        ..Viewer::default()
    };
    let details = html! {
        h1 { (say!("practice")) }
        p.m { (say!("tip-task")) }
        section.load {
            header { h2 { (say!("declared-goods")) } }
            @if goods.is_empty() { p.m { (say!("no-goods")) } } @else { p { b { (goods) } } }
        }
    };
    let panel = station::verdict_panel(&format!("{PRACTICE_PATH}/{exercise}"), false, &Markup::default());
    let content = html! {
        div.sheets { (station::layout("", &viewer.figure(&Markup::default()), &details, &panel)) }
        (crate::assets::script("/viewer/single.js"))
    };
    let score = html! { p #score data-text=(say!("tip-score", right = "#r", all = "#a")) {} };
    room_page(&frame, PRACTICE_PATH, "", &score, &content)
}

pub(super) async fn submit_answer(
    api: ApiClient,
    Path(exercise): Path<String>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    fragment_response(feedback(&api, &exercise, &Fields(fields)).await)
}

/// Renders the outcome. If an object was projected, also shows its position and the original scan.
async fn feedback(api: &ApiClient, exercise: &str, fields: &Fields) -> Result<Markup, Status> {
    let marks = station::parse_report(fields)?
        .marks
        .iter()
        .filter_map(|reported| reported.mark)
        .collect();
    let request = pb::JudgePracticeRequest {
        exercise: exercise.to_owned(),
        marks,
    };
    let response = api.practice().judge_practice(request).await?.into_inner();
    let mut original = viewer_image(&load(api, exercise, true).await?.0, exercise, true);
    original.marks = html! { @if let Some(object) = &response.object { g.decisive #m1 { (outline(original.geometry.bounds(object), "")) } } };
    let (is_correct, outcome) = match response.outcome() {
        Outcome::Hit => (true, say!("tip-hit")),
        Outcome::CorrectRejection => (true, say!("tip-correct")),
        Outcome::FalseAlarm => (false, say!("tip-false-alarm")),
        Outcome::Miss | Outcome::Unspecified => (false, say!("tip-miss")),
    };
    let stray_marks = response.on_object.iter().filter(|is_on_object| !**is_on_object).count();
    Ok(html! {
        div.judge #feedback data-right[is_correct] {
            div role="status" {
                h2 { (outcome) }
                @if response.object.is_none() { p { (say!("tip-no-object")) } } @else {
                    p { (say!("tip-object", shape = response.shape.replace(' ', "-"))) }
                    @if stray_marks > 0 { p.m { (say!("tip-stray", count = stray_marks)) } }
                }
            }
            form action=(PRACTICE_PATH) { button.go #next { (say!("tip-next")) kbd aria-hidden="true" { "n" } } }
        }
        @if response.object.is_some() { (original.pane(true, false)) }
    })
}
