//! The table of background jobs, and the Equipment page, which requests backups.

mod equipment;
mod training_result;

use axum::Router;
use axum::routing::get;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::job_service_client::JobServiceClient;
use tonic::Status;

use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, READ_AFTER_WRITE};
use crate::formatting::{person_name, time};
use crate::frame::{Frame, quoted, request_id_field};
use crate::input_format::ppm_as_percent;
use crate::language::say;

/// An idle worker claims a job well within this time.
const CLAIM_TIMEOUT_MS: u64 = 30_000;
const MAX_RESPONSE_BYTES: usize = 9 << 20;

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route(equipment::PAGE_PATH, get(equipment::page).post(equipment::submit))
        .route(equipment::LIVE_PATH, get(equipment::live))
}

pub(crate) fn job_client(api: &ApiClient) -> JobServiceClient<ApiClient> {
    JobServiceClient::new(api.clone()).max_decoding_message_size(MAX_RESPONSE_BYTES)
}

pub(crate) async fn list_jobs(api: &ApiClient) -> Result<pb::ListJobsResponse, Status> {
    Ok(job_client(api)
        .list_jobs(pb::ListJobsRequest {
            consistency: READ_AFTER_WRITE,
        })
        .await?
        .into_inner())
}

pub(crate) async fn cancel_job(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<(), FormError> {
    let jobs = list_jobs(api).await?.jobs;
    let job = jobs.iter().find(|job| job.id.to_string() == draft.get("job"));
    let job = job.ok_or_else(|| FormError::Input(say!("job-page-outdated")))?;
    let request = pb::CancelJobRequest {
        context: draft.request_context(frame),
        job: job.id,
        kind: job.kind,
    };
    job_client(api).cancel_job(request).await?;
    Ok(())
}

/// Renders the training jobs if `is_training` is set, and all other jobs otherwise.
pub(crate) fn job_table(frame: &Frame, listed: &pb::ListJobsResponse, is_training: bool) -> Markup {
    let jobs = Vec::from_iter(
        listed
            .jobs
            .iter()
            .filter(|job| (job.kind() == pb::JobKind::Training) == is_training),
    );
    let may_cancel = frame.may_call(if is_training {
        "JobService/RequestTraining"
    } else {
        "JobService/RequestBackup"
    });
    html! {
        div.wide id="jobs" {
            @if is_worker_missing(listed) { p.soon { (say!("job-no-worker")) } }
            @if jobs.is_empty() { p.m { (say!("job-none")) } } @else {
                table.stack {
                    thead { tr { th { (say!("what")) } th { (say!("job-requested")) } th { (say!("by")) } th { (say!("job-state")) } } }
                    tbody {
                        @for job in jobs {
                            tr data-job=(job.id) {
                                td { (job_name(job)) }
                                td data-label=(say!("job-requested")) { (time(job.requested_at_ms, frame.now())) }
                                td data-label=(say!("by")) { (person_name(&job.requested_by)) }
                                td {
                                    (render_state(job))
                                    @if may_cancel && matches!(job.state(), pb::JobState::Queued | pb::JobState::Running) {
                                        " " button form="cancel-job" name="job" value=(job.id) { (say!("job-cancel")) }
                                    }
                                    (training_result::render(frame, job))
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Renders the form that the table's cancel buttons submit. It is outside the table because its random request id would
/// change the table's markup on every poll.
pub(crate) fn cancel_form(page: &str) -> Markup {
    html! { form id="cancel-job" method="post" action=(page) { (request_id_field()) input type="hidden" name="do" value="cancel"; } }
}

fn is_worker_missing(listed: &pb::ListJobsResponse) -> bool {
    let has_job_in = |state: pb::JobState| listed.jobs.iter().any(|job| job.state() == state);
    let activity_times = listed
        .jobs
        .iter()
        .map(|job| job.requested_at_ms.max(job.finished_at_ms));
    let idle_ms = listed.now_ms.saturating_sub(activity_times.max().unwrap_or(0));
    has_job_in(pb::JobState::Queued) && !has_job_in(pb::JobState::Running) && idle_ms > CLAIM_TIMEOUT_MS
}

fn job_name(job: &pb::Job) -> String {
    match job.kind() {
        pb::JobKind::Unspecified => String::new(),
        pb::JobKind::Backup => say!("job-backup"),
        pb::JobKind::TestRestore => say!("job-test-restore"),
        pb::JobKind::Training if job.quick => say!("job-quick-training", rate = ppm_as_percent(job.hold_rate_ppm)),
        pb::JobKind::Training => say!("job-training", rate = ppm_as_percent(job.hold_rate_ppm)),
    }
}

fn render_state(job: &pb::Job) -> Markup {
    let (text, is_fault) = match job.state() {
        pb::JobState::Unspecified | pb::JobState::Queued => (say!("job-queued"), false),
        pb::JobState::Running => (say!("job-running"), false),
        pb::JobState::Succeeded => (say!("job-succeeded"), false),
        pb::JobState::Cancelled => (say!("job-cancelled"), false),
        pb::JobState::Failed => (say!("job-failed"), true),
        pb::JobState::Lost => (say!("job-lost"), true),
    };
    let known_percent = (job.percent > 0).then_some(job.percent);
    html! {
        b.tag.warn[is_fault] { (text) } " "
        @if job.state() == pb::JobState::Running { progress max="100" value=[known_percent] aria-label=(job_name(job)) {} " " }
        @if job.state() == pb::JobState::Failed { (say!("problem-job-failed")) " " (quoted(&job.detail)) }
        @else if let Some(step) = step_name(&job.detail) { (step) } @else { span lang="en" { (job.detail) } }
    }
}

/// Translates a step of `portcullis commission`.
fn step_name(step: &str) -> Option<String> {
    Some(match step {
        "Copying readings" => say!("job-step-copying"),
        "Reading" => say!("job-step-reading"),
        "Projecting threats into training scans" => say!("job-step-projecting"),
        "Training" => say!("job-step-training"),
        "Testing scans" => say!("job-step-testing"),
        "Injecting sources" => say!("job-step-injecting"),
        "Testing the base policy" => say!("job-step-comparing"),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job_list(state: pb::JobState, now_ms: u64) -> pb::ListJobsResponse {
        let job = pb::Job {
            kind: pb::JobKind::Backup.into(),
            state: state.into(),
            detail: "<script>".to_owned(),
            percent: 40,
            ..Default::default()
        };
        pb::ListJobsResponse {
            jobs: vec![job],
            now_ms,
            ..Default::default()
        }
    }

    #[test]
    fn cancel_needs_an_open_job_and_permission_for_its_kind() {
        let render = |method: &str, state| {
            job_table(&Frame::for_test("ana", &[method]), &job_list(state, 0), false).into_string()
        };
        let running = render("JobService/RequestBackup", pb::JobState::Running);
        assert!(
            running.contains("cancel-job") && running.contains(r#"value="40""#),
            "{running}"
        );
        assert!(running.contains("&lt;script&gt;"), "{running}");
        assert!(!render("JobService/RequestTraining", pb::JobState::Running).contains("cancel-job"));
        assert!(!render("JobService/RequestBackup", pb::JobState::Failed).contains("cancel-job"));
    }

    #[test]
    fn training_step_is_translated() {
        let job = pb::Job {
            state: pb::JobState::Running.into(),
            detail: "Copying readings".to_owned(),
            ..Default::default()
        };
        let rendered = crate::language::in_german(|| render_state(&job).into_string());
        assert!(
            rendered.contains("Scans werden kopiert") && !rendered.contains("Copying"),
            "{rendered}"
        );
    }

    #[test]
    fn long_queued_job_indicates_missing_worker() {
        assert!(is_worker_missing(&job_list(pb::JobState::Queued, 60_000)));
        assert!(!is_worker_missing(&job_list(pb::JobState::Queued, 5_000)));
        assert!(!is_worker_missing(&job_list(pb::JobState::Running, 60_000)));
    }
}
