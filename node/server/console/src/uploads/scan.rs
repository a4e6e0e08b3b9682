//! The form and handler for uploading the files of one scan.

use axum::extract::Request;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::upload_form::UploadForm;
use super::{UPLOAD_METHOD, client, results, scanners, step_page};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, form_page};
use crate::frame::{Frame, View};
use crate::input_format;
use crate::language::{port_time_zone, say};

/// Leaves headroom below the API's 64 MiB limit.
const MAX_UPLOAD_MIB: usize = 63;

/// Returns the current wall-clock time. Capture times use the wall clock even if the port's clock is simulated. The
/// seconds are included because a time truncated to the minute could make a rescan seem older than the order for it.
pub(super) fn default_capture_time() -> String {
    port_time_zone()
        .to_datetime(jiff::Timestamp::now())
        .strftime("%Y-%m-%dT%H:%M:%S")
        .to_string()
}

pub(super) fn form(frame: &Frame, draft: &FormDraft, scanners: &[pb::ScannerDefinition]) -> Markup {
    let options = Vec::from_iter(
        scanners
            .iter()
            .map(|scanner| (scanner.name.as_str(), scanner.name.clone())),
    );
    html! {
        form.stacked #upload-scan method="post" action="/uploads/scan" enctype="multipart/form-data" {
            (draft.error_and_request_id())
            @if options.is_empty() { p { (say!("upload-no-scanner")) } } @else {
                p.s.m { (say!("upload-scan-help", limit = MAX_UPLOAD_MIB)) " " (say!("upload-scan-second-person")) }
                label { span { (say!("upload-scan-files")) } input type="file" name="file" multiple required; }
                (draft.select("scanner", &say!("upload-scanner"), &options))
                (draft.text_input("containers", &say!("upload-scan-numbers"), 160, false))
                label { span { (say!("upload-scan-time")) } input type="datetime-local" step="1" name="captured" value=(draft.get("captured")); }
                (frame.name_field())
                div { button { (say!("upload-scan-send")) } }
            }
        }
    }
}

pub(super) async fn upload(api: ApiClient, frame: Frame, request: Request) -> Result<Response, Response> {
    let mut submitted = UploadForm::read(&frame, UPLOAD_METHOD, request, MAX_UPLOAD_MIB).await?;
    let title = say!("upload-scan");
    match submit(&api, &frame, &submitted).await {
        Ok(content) => return Ok(step_page(&frame, &title, &content)),
        Err(problem) => submitted.draft.error = Some(problem),
    }
    let selected_scanner = pb::ScannerDefinition {
        name: submitted.draft.get("scanner").to_owned(),
        ..Default::default()
    };
    let scanner_options = scanners(&api).await.unwrap_or_else(|_| vec![selected_scanner]);
    Err(submitted.draft.with_error_status(form_page(
        &frame,
        View::Uploads,
        &title,
        &form(&frame, &submitted.draft, &scanner_options),
    )))
}

async fn submit(api: &ApiClient, frame: &Frame, submitted: &UploadForm) -> Result<Markup, FormError> {
    let draft = &submitted.draft;
    let request = pb::UploadScanRequest {
        context: draft.request_context(frame),
        scanner: draft.get("scanner").to_owned(),
        files: submitted
            .files("file")
            .into_iter()
            .map(|(name, content)| pb::UploadedFile { name, content })
            .collect(),
        containers: draft.get("containers").to_owned(),
        captured_at_ms: draft
            .parse_optional("captured", input_format::parse_datetime_ms, || say!("upload-bad-time"))?,
    };
    let stored = client(api).upload_scan(request).await?.into_inner();
    Ok(html! {
        div.notice #upload-summary role="status" {
            p { (say!("upload-scan-stored", time = input_format::short_date(stored.captured_at_ms))) }
            @if stored.restored > 0 { p { (say!("upload-scan-restored")) } }
            @for part in &stored.parts {
                p { (results::link(frame, &part.equipment_id, Some(part.inspection))) @if part.known && stored.restored == 0 { ": " (say!("upload-row-duplicate")) } }
            }
        }
        p { (say!("upload-scan-second-person")) }
    })
}
