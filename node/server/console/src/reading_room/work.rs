//! The analyst's work page. `assets/viewer/reading.js` fetches the current and next image as HTML fragments.

use std::hash::{DefaultHasher, Hasher as _};

use axum::extract::{Form, Path};
use axum::response::{IntoResponse as _, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use prost::Message as _;
use tonic::Status;

use super::{OVERVIEW_PATH, START_DUTY_METHOD, WORK_PATH, fragment_response, room_page};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, READ_AFTER_WRITE};
use crate::formatting::format_duration;
use crate::frame::{Frame, load_error_page, refusal_page, request_id_field};
use crate::language::say;
use crate::viewer::tools::{Viewer, error_placeholder};
use crate::{station, viewer};

/// An image is allocated to an analyst for a limited time. The page warns this long before that time is up.
const EXPIRY_WARNING_MS: u64 = 120_000;

async fn load(api: &ApiClient, frame: &Frame) -> Result<pb::ImageWork, Status> {
    let request = pb::GetImageWorkRequest {
        principal: frame.request_context("", "").unwrap_or_default().principal,
        consistency: READ_AFTER_WRITE,
    };
    let found = api.reading_room().get_image_work(request).await?;
    Ok(found.into_inner().work.unwrap_or_default())
}

/// Returns a key for the displayed version of a task. It includes a hash of the declared goods, so that a verdict is
/// rejected if they changed after the analyst saw them.
fn task_key(task: &pb::ImageTask) -> String {
    let mut hasher = DefaultHasher::new();
    if let Some(manifest) = task.inspection.as_ref().and_then(|case| case.manifest.as_ref()) {
        hasher.write_u8(manifest.empty.into());
        manifest
            .goods
            .iter()
            .for_each(|item| hasher.write(&item.encode_to_vec()));
    }
    format!("{}-{:x}", task.review, hasher.finish())
}

fn status_line(work: &pb::ImageWork) -> Markup {
    let remaining_ms = work.expires_at_ms.map(|at| at.saturating_sub(work.port_time_ms));
    html! {
        p #work data-tasks=(Vec::from_iter(work.tasks.iter().map(task_key)).join(" ")) data-on-duty[work.on_duty] {
            @if let Some(remaining_ms) = remaining_ms.filter(|remaining_ms| *remaining_ms < EXPIRY_WARNING_MS) { span.soon { (say!("room-expires", time = format_duration(remaining_ms))) } " " }
            (say!("room-waiting", count = work.waiting))
        }
    }
}

pub(super) async fn page(api: ApiClient, frame: Frame) -> Response {
    if !frame.may_call(START_DUTY_METHOD) {
        return Redirect::to(OVERVIEW_PATH).into_response();
    }
    let work = match load(&api, &frame).await {
        Ok(work) => work,
        Err(status) => return load_error_page(&status),
    };
    let bar = html! {
        p #last role="status" {}
        (error_placeholder())
        (status_line(&work))
        form.on-duty method="post" action="/reading/duty/end" { (request_id_field()) button { (say!("room-end-duty")) } }
    };
    let content = html! {
        div.banner #taken-back hidden role="alert" { b { (say!("room-taken-back")) } button type="button" { (say!("room-go-on")) } }
        div.sheets data-changed=(say!("room-goods-changed")) {
            div.idle.off-duty {
                h1 { (say!("room-off-duty")) }
                p.m { (say!("room-off-duty-means")) }
                noscript { p.caution { (say!("station-needs-scripts")) } }
                form method="post" action="/reading/duty/start" { (request_id_field()) (frame.name_field()) button.go { (say!("room-start-duty")) } }
            }
            div.idle.on-duty.no-tasks { h1 { (say!("room-empty")) } p.m { (say!("room-empty-means")) } }
            p.idle.tasks.m { (say!("film-loading")) }
        }
        (crate::assets::script("/viewer/reading.js"))
    };
    room_page(&frame, WORK_PATH, "", &bar, &content)
}

/// Serves the analyst's status line, and the first task that the browser has not loaded yet. The `have` parameter lists
/// the keys of the tasks that it has loaded.
pub(super) async fn live(api: ApiClient, frame: Frame) -> Response {
    let work = match load(&api, &frame).await {
        Ok(work) => work,
        Err(status) => return fragment_response(Err(status)),
    };
    let next_task = work.tasks.iter().find(|task| {
        frame
            .query_param("have")
            .split(' ')
            .all(|loaded_key| loaded_key != task_key(task))
    });
    fragment_response(Ok(
        html! { (status_line(&work)) @if let Some(task) = next_task { (render_task(&api, task).await) } },
    ))
}

async fn render_task(api: &ApiClient, task: &pb::ImageTask) -> Markup {
    let case = &task.inspection.clone().unwrap_or_default();
    let scans = viewer::scans_from_evidence(case, case.evidence.iter().collect());
    let viewer = Viewer {
        draft_key: format!("review {} {}", task.review, case.equipment_id),
        images: station::load_viewer_images(api, case, &scans).await,
        can_mark: true,
        comparable_url: Some(format!("/case/{}/comparable", case.number)),
        title: None,
    };
    let details = html! { (station::heading(case, &scans)) (station::goods_and_findings(case, &scans)) };
    let hidden_fields =
        html! { input type="hidden" name="shown" value=(task_key(task)); (station::both_containers_checkbox(case)) };
    let panel = station::verdict_panel(&format!("/reading/reviews/{}", task.review), true, &hidden_fields);
    station::layout(&task_key(task), &viewer.figure(&Markup::default()), &details, &panel)
}

pub(super) async fn submit(
    api: ApiClient,
    frame: Frame,
    Path(review): Path<u64>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    fragment_response(record_verdict(&api, &frame, review, &FormDraft::new(fields)).await)
}

async fn record_verdict(api: &ApiClient, frame: &Frame, review: u64, draft: &FormDraft) -> Result<Markup, Status> {
    let report = station::parse_report(&draft.fields)?;
    let current_work = load(api, frame).await?;
    if current_work
        .tasks
        .iter()
        .any(|task| task.review == review && task_key(task) != draft.get("shown"))
    {
        return Err(Status::failed_precondition(say!("room-goods-changed")));
    }
    let request = pb::SubmitImageVerdictRequest {
        context: draft.request_context(frame),
        review,
        report: Some(report),
    };
    let response = api.reading_room().submit_image_verdict(request).await?.into_inner();
    Ok(html! {
        @if let Some(work) = &response.work { (status_line(work)) }
        @if response.applied.is_some_and(|applied| applied.warning.is_some()) { div.banner.omission role="alert" { (say!("room-text-lost")) } }
    })
}

pub(super) async fn start_duty(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let context = FormDraft::new(fields).request_context(&frame);
    match api.reading_room().start_duty(pb::StartDutyRequest { context }).await {
        Ok(_) => Redirect::to(WORK_PATH).into_response(),
        Err(status) => refusal_page(&status, WORK_PATH),
    }
}

pub(super) async fn end_duty(api: ApiClient, frame: Frame, Form(form): Form<Vec<(String, String)>>) -> Response {
    let form = FormDraft::new(form);
    let request = pb::EndDutyRequest {
        context: form.request_context(&frame),
        analyst: form.get("analyst").to_owned(),
    };
    let back = if request.analyst.is_empty() {
        WORK_PATH
    } else {
        OVERVIEW_PATH
    };
    match api.reading_room().end_duty(request).await {
        Ok(_) => Redirect::to(back).into_response(),
        Err(status) => refusal_page(&status, back),
    }
}
