//! The section of the Policies page that trains a policy for a target hold rate, and shows the progress and report.

use axum::extract::{Form, Path};
use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::{IntoResponse as _, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::{cancel_form, cancel_job, job_client, job_table, list_jobs};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, forbidden};
use crate::formatting::hex;
use crate::frame::{Frame, View, load_error_page, refusal_page};
use crate::input_format::{parse_decimal, ppm_as_percent};
use crate::language::say;
use crate::policies;

/// Receives this section's forms. A GET request shows the Policies page.
pub(super) const PAGE_PATH: &str = "/policies/training";
pub(crate) const LIVE_PATH: &str = "/live/training";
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

pub(crate) async fn section(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<Markup, Status> {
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

/// Formats a share as a percentage, rounded to one decimal.
fn rounded_percent(ppm: u32) -> String {
    ppm_as_percent(ppm.saturating_add(500) / 1000 * 1000)
}

/// Renders a trained policy's measured hold rate, with links to its report and rollout.
pub(super) fn render_result(frame: &Frame, job: &pb::Job) -> Markup {
    let Some(result) = &job.result else { return html! {} };
    let evaluation = result.evaluation.clone().unwrap_or_default();
    let compliant_count = evaluation.honest;
    let interval = evaluation.interval.unwrap_or_default();
    let [low, high] = [interval.low_ppm, interval.high_ppm].map(rounded_percent);
    html! {
        p { (say!("training-result", held = evaluation.held, total = compliant_count, low = low, high = high)) }
        p {
            @if frame.may_call("JobService/GetJobReport") {
                a href=(format!("{PAGE_PATH}/{}/report", job.id)) { (say!("training-report")) }
            } @else { span.m { (say!("training-report-restricted")) } }
            // The query makes the browser load the page again, because the candidate is newer than the open page.
            " · " a href=(format!("/policies?job={}#policy-{}", job.id, hex(&result.policy_sha256))) { (say!("training-roll-out")) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interval_is_shown_to_one_decimal() {
        assert_eq!([76_676, 400_012].map(rounded_percent), ["7.7 %", "40 %"]);
    }

    #[test]
    fn report_link_requires_permission() {
        let job = pb::Job {
            id: 7,
            result: Some(pb::TrainingResult::default()),
            ..Default::default()
        };
        let is_offered = |method: &str| {
            render_result(&Frame::for_test("ana", &[method]), &job)
                .into_string()
                .contains("/policies/training/7/report")
        };
        assert!(is_offered("JobService/GetJobReport") && !is_offered("JobService/RequestTraining"));
    }

    #[test]
    fn unknown_action_does_not_start_training() {
        assert_eq!(TrainingAction::parse(""), Some(TrainingAction::Start));
        assert_eq!(TrainingAction::parse("unknown"), None);
    }
}
