//! The equipment page: scanner status and backups.

use axum::extract::{Form, Query};
use axum::response::{IntoResponse as _, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::{cancel_form, cancel_job, job_client, job_table, list_jobs};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, forbidden};
use crate::formatting::{format_number, full_timestamp, time};
use crate::frame::{Frame, View, load_error_page};
use crate::language::say;

pub(super) const PAGE_PATH: &str = "/equipment";
pub(super) const LIVE_PATH: &str = "/live/equipment";

pub(super) async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    show(&api, &frame, &FormDraft::new(query))
        .await
        .unwrap_or_else(|status| load_error_page(&status))
}

pub(super) async fn submit(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let mut draft = FormDraft::new(fields);
    match apply_form(&api, &frame, &draft).await {
        Ok(()) => Redirect::to(PAGE_PATH).into_response(),
        Err(error) => {
            draft.error = Some(error);
            draft.with_error_status(
                show(&api, &frame, &draft)
                    .await
                    .unwrap_or_else(|status| load_error_page(&status)),
            )
        }
    }
}

pub(super) async fn live(api: ApiClient, frame: Frame) -> Response {
    match (scanner_table(&api, &frame).await, list_jobs(&api).await) {
        (Ok(scanners), Ok(jobs)) => {
            html! { (frame.live_fragments()) (scanners) (backup_summary(&jobs)) (job_table(&frame, &jobs, false)) }
                .into_response()
        }
        (Err(status), _) | (_, Err(status)) => load_error_page(&status),
    }
}

async fn apply_form(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<(), FormError> {
    let test_restore = match draft.get("do") {
        "backup" => false,
        "test-restore" => true,
        "cancel" => return cancel_job(api, frame, draft).await,
        _ => return Err(FormError::Input(say!("job-page-outdated"))),
    };
    let context = draft.request_context(frame);
    job_client(api)
        .request_backup(pb::RequestBackupRequest { context, test_restore })
        .await?;
    Ok(())
}

async fn show(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<Response, Status> {
    let title = say!("equipment-title");
    if !frame.may_call("JobService/ListJobs") {
        return Ok(forbidden(frame, View::Equipment, &title));
    }
    let (scanners, jobs) = (scanner_table(api, frame).await?, list_jobs(api).await?);
    let waivers = crate::targeting::scan_waivers(api, frame).await;
    let content = html! {
        h1 { (title) }
        section.rule {
            header { h2 { (say!("equipment-scanners")) } a href="/lanes" { (say!("equipment-to-lanes")) } }
            (scanners)
            (waivers)
        }
        section.rule {
            header { h2 { (say!("equipment-backups")) } }
            (backup_summary(&jobs))
            @if frame.may_call("JobService/RequestBackup") {
                form.stacked.gap method="post" action=(PAGE_PATH) {
                    (draft.error_and_request_id())
                    (frame.name_field())
                    div.row {
                        button name="do" value="backup" { (say!("equipment-back-up")) }
                        button name="do" value="test-restore" { (say!("equipment-test")) }
                    }
                }
                (cancel_form(PAGE_PATH))
            }
            div.gap { (job_table(frame, &jobs, false)) }
        }
    };
    Ok(frame.page(View::Equipment, &title, LIVE_PATH, &content))
}

fn backup_summary(jobs: &pb::ListJobsResponse) -> Markup {
    let finished = |job: Option<&pb::Job>| match job {
        Some(job) => full_timestamp(job.finished_at_ms),
        None => html! { (say!("job-none")) },
    };
    html! {
        dl.kv id="last-good" {
            dt { (say!("equipment-last-backup")) } dd { (finished(jobs.last_good_backup.as_ref())) }
            dt { (say!("equipment-last-test")) } dd { (finished(jobs.last_good_test_restore.as_ref())) }
            dt { (say!("equipment-schedule")) }
            dd { @if jobs.nightly_backup { (say!("equipment-nightly")) } @else { (say!("equipment-unscheduled")) } }
        }
    }
}

async fn scanner_table(api: &ApiClient, frame: &Frame) -> Result<Markup, Status> {
    let listed = api
        .scans()
        .list_scanners(pb::ListScannersRequest::default())
        .await?
        .into_inner();
    Ok(html! {
        div.wide id="scanners" {
            @if listed.scanners.is_empty() { p.m { (say!("equipment-no-scanners")) } } @else {
                table.stack {
                    thead {
                        tr {
                            th { (say!("name")) } th { (say!("lane")) } th { (say!("job-state")) }
                            th { (say!("equipment-last-scan")) } th.r { (say!("equipment-scans")) }
                        }
                    }
                    tbody { @for scanner in &listed.scanners { (scanner_row(scanner, frame.now())) } }
                }
            }
        }
    })
}

fn scanner_row(scanner: &pb::list_scanners_response::Scanner, now: u64) -> Markup {
    let definition = scanner.definition.clone().unwrap_or_default();
    let (state, is_fault) = match scanner.state() {
        pb::ScannerState::Unspecified | pb::ScannerState::Ok => (say!("equipment-ok"), false),
        pb::ScannerState::Closed => (say!("equipment-closed"), false),
        pb::ScannerState::GatewaySilent => (say!("equipment-gateway-silent"), true),
        pb::ScannerState::FolderUnreadable => (say!("equipment-folder-unreadable"), true),
        pb::ScannerState::Quiet => (say!("equipment-quiet"), true),
        pb::ScannerState::Faulty => (say!("equipment-faulty"), true),
    };
    html! {
        tr {
            td { b { (definition.name) } " " span.m { (definition.terminal) } }
            td data-label=(say!("lane")) { @if let Some(lane) = definition.lane { (lane) } }
            td { b.tag.warn[is_fault] { (state) } }
            td data-label=(say!("equipment-last-scan")) { @if let Some(at) = scanner.last_scan_at_ms { (time(at, now)) } @else { (say!("job-none")) } }
            td.r data-label=(say!("equipment-scans")) { (format_number(scanner.scans_last_day)) }
        }
    }
}
