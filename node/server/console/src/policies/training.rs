//! The section of the Policies page that trains a policy for a target hold rate, and shows the progress and report.

use axum::extract::{Form, Path};
use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::{IntoResponse as _, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, forbidden};
use crate::frame::{Frame, View, load_error_page, refusal_page};
use crate::input_format::parse_decimal;
use crate::jobs::{cancel_form, cancel_job, job_client, job_table, list_jobs};
use crate::language::say;
use crate::policies;

/// Receives this section's forms. A GET request shows the Policies page.
pub(super) const PAGE_PATH: &str = "/policies/training";
pub(super) const LIVE_PATH: &str = "/live/training";
const DEFAULT_HOLD_RATE_PERCENT: &str = "10";
/// The report's HTML comes from the worker, so it is sandboxed: a separate origin, and no scripts, forms or network
/// access.
const REPORT_CSP: &str =
    "sandbox; default-src 'none'; img-src data:; style-src 'unsafe-inline'; frame-ancestors 'none'; base-uri 'none'";

pub(super) async fn submit(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let mut draft = FormDraft::new(fields);
    match apply_form(&api, &frame, &draft).await {
        Ok(()) => Redirect::to(policies::PAGE_PATH).into_response(),
        Err(error) => {
            draft.error = Some(error);
            draft.with_error_status(policies::show(&api, &frame, &FormDraft::new(Vec::new()), &draft).await)
        }
    }
}

pub(super) async fn live(api: ApiClient, frame: Frame) -> Response {
    match list_jobs(&api).await {
        Ok(jobs) => html! { (frame.live_fragments()) (job_table(&frame, &jobs, true)) }.into_response(),
        Err(status) => load_error_page(&status),
    }
}

pub(super) async fn report(api: ApiClient, frame: Frame, Path(job): Path<u64>) -> Response {
    if !frame.may_call("JobService/GetJobReport") {
        return forbidden(&frame, View::Policies, &say!("training-title"));
    }
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CONTENT_SECURITY_POLICY, REPORT_CSP),
    ];
    match job_client(&api).get_job_report(pb::GetJobReportRequest { job }).await {
        Ok(report) => (headers, crate::training_report::translate(&report.get_ref().html)).into_response(),
        Err(status) => refusal_page(&status, policies::PAGE_PATH),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TrainingAction {
    Cancel,
    Start,
}

impl TrainingAction {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "cancel" => Some(Self::Cancel),
            "" => Some(Self::Start),
            _ => None,
        }
    }
}

async fn apply_form(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<(), FormError> {
    let action = TrainingAction::parse(draft.get("do")).ok_or_else(|| FormError::Input(say!("job-page-outdated")))?;
    if action == TrainingAction::Cancel {
        return cancel_job(api, frame, draft).await;
    }
    let rate = parse_decimal(draft.get("hold_rate"), 4).and_then(|ppm| u32::try_from(ppm).ok());
    let request = pb::RequestTrainingRequest {
        context: draft.request_context(frame),
        hold_rate_ppm: rate.ok_or_else(|| FormError::Input(say!("training-bad-rate")))?,
        quick: !draft.get("quick").is_empty(),
    };
    job_client(api).request_training(request).await?;
    Ok(())
}

pub(super) async fn section(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<Markup, Status> {
    let jobs = list_jobs(api).await?;
    let rate = match draft.get("hold_rate") {
        "" => DEFAULT_HOLD_RATE_PERCENT,
        entered => entered,
    };
    // The redirect keeps the fragment, so the browser returns to this section.
    let action = format!("{PAGE_PATH}#training");
    Ok(html! {
        section.rule #training {
            header { h2 { (say!("training-title")) } }
            p.m.out { (say!("training-means")) }
            @if frame.may_call("JobService/RequestTraining") {
                form.answer.gap method="post" action=(action) {
                    (draft.error_and_request_id())
                    label { span { (say!("training-rate")) } input type="number" name="hold_rate" value=(rate) min="0.01" max="50" step="0.01" required; }
                    (draft.select("quick", &say!("training-depth"), &[("", say!("training-full")), ("1", say!("training-quick"))]))
                    (frame.name_field())
                    button { (say!("training-start")) }
                }
                (cancel_form(&action))
            } @else if let Some(error) = &draft.error { (error.render()) }
            h3.gap { (say!("training-runs")) }
            (job_table(frame, &jobs, true))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_action_does_not_start_training() {
        assert_eq!(TrainingAction::parse(""), Some(TrainingAction::Start));
        assert_eq!(TrainingAction::parse("unknown"), None);
    }
}
