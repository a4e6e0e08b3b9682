//! A case's scans, which come from installed scanners or from repeated passes through a lane. Provides the list, the
//! original files, and the form that assigns a scan to the correct container.

use axum::Router;
use axum::extract::{Form, Path};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::scan_file::Kind;
use tonic::Code;

use crate::api_client::ApiClient;
use crate::controls::{FormDraft, forbidden, form_page, redirect_with_outcome};
use crate::formatting::{container_number, full_timestamp, hex, tier_badge, time};
use crate::frame::{Frame, View, load_error_page, refusal_page, status_message};
use crate::language::{say, translate_code};
use crate::{Backend, evidence, viewer};

const IDENTIFY_METHOD: &str = "ScanService/IdentifyScan";

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route("/case/{inspection}/scans/{pass}/{file}", get(file))
        .route("/case/{inspection}/identify", post(identify))
}

async fn file(api: ApiClient, Path((inspection, pass, file)): Path<(u64, u32, u32)>) -> Response {
    match api
        .scans()
        .get_scan_file(pb::GetScanFileRequest {
            inspection,
            pass,
            file,
            decode: false,
        })
        .await
    {
        Ok(response) => {
            let response = response.into_inner();
            let disposition = if response.media_type.starts_with("image/") {
                "inline"
            } else {
                "attachment"
            };
            (
                [
                    (CONTENT_TYPE, response.media_type),
                    (CONTENT_DISPOSITION, disposition.to_owned()),
                ],
                response.content,
            )
                .into_response()
        }
        Err(status)
            if matches!(
                status.code(),
                Code::NotFound | Code::InvalidArgument | Code::PermissionDenied
            ) =>
        {
            refusal_page(&status, &format!("/case/{inspection}"))
        }
        Err(status) => load_error_page(&status),
    }
}

async fn identify(
    api: ApiClient,
    frame: Frame,
    Path(inspection): Path<u64>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let (mut draft, title) = (FormDraft::new(fields), say!("scan-identify"));
    if !frame.may_call(IDENTIFY_METHOD) {
        return forbidden(&frame, View::Queue, &title);
    }
    let scan = draft.get("scan").to_owned();
    let byte = |offset: usize| u8::from_str_radix(scan.get(offset..offset + 2)?, 16).ok();
    let request = pb::IdentifyScanRequest {
        context: draft.request_context(&frame),
        inspection,
        scan: (0..scan.len())
            .step_by(2)
            .map(|offset| byte(offset).unwrap_or(0))
            .collect(),
        equipment_id: draft.get("container").to_owned(),
    };
    match api.scans().identify_scan(request).await {
        Ok(moved) => return redirect_with_outcome(&format!("/case/{}", moved.get_ref().inspection), "identified"),
        Err(status) => draft.error = Some(status.into()),
    }
    let content = html! {
        (form(&frame, inspection, &scan, &draft)) p.gap { a href=(format!("/case/{inspection}")) { (say!("exams-open-case")) } }
    };
    draft.with_error_status(form_page(&frame, View::Queue, &title, &content))
}

fn form(frame: &Frame, inspection: u64, scan: &str, draft: &FormDraft) -> Markup {
    html! {
        form.stacked.noprint method="post" action=(format!("/case/{inspection}/identify")) {
            (draft.error_and_request_id())
            input type="hidden" name="scan" value=(scan);
            label {
                span { (say!("scan-right-container")) }
                input name="container" value=(draft.get("container")) list="candidates" maxlength="24" required autocomplete="off";
            }
            (frame.name_field())
            div { button { (say!("scan-identify")) } }
        }
    }
}

/// Renders the scans section of the case page, including any images not shown at the top of the page.
pub(crate) async fn section(api: &ApiClient, frame: &Frame, case: &pb::Inspection) -> Markup {
    if case.scans.is_empty() {
        return Markup::default();
    }
    let mut response = Ok(pb::GetScanRecordsResponse::default());
    if frame.may_call("ScanService/GetScanRecords") {
        let request = pb::GetScanRecordsRequest {
            inspection: case.number,
            ..Default::default()
        };
        response = api
            .scans()
            .get_scan_records(request)
            .await
            .map(tonic::Response::into_inner);
    }
    let load_error = response.as_ref().err().map(status_message);
    let response = response.unwrap_or_default();
    let is_open = !matches!(
        case.stage(),
        pb::Stage::Departed | pb::Stage::Withdrawn | pb::Stage::Closed
    );
    let may_identify = is_open && frame.may_call(IDENTIFY_METHOD) && frame.is_officer_at(&case.terminal);
    let displayed_passes = Vec::from_iter(viewer::headline_evidence(case).map(|item| item.pass));
    let other_images = viewer::other_images(case, &displayed_passes);
    html! {
        section.rule #scans {
            header { h2 { (say!("scans-title", count = case.scans.len())) } }
            @if let Some(load_error) = &load_error { p role="alert" { (load_error) } }
            (candidates(&response.candidates))
            @for (index, scan) in case.scans.iter().enumerate() {
                h3.gap { (full_timestamp(scan.captured_at_ms)) ", " (source_label(scan)) }
                (scan_details(case, scan, response.records.get(index)))
                @for image in other_images.iter().filter(|image| image.evidence.pass == scan.pass) {
                    (viewer::figure(api, case, image, &[], viewer::Tools::None).await)
                }
                @if !displayed_passes.contains(&scan.pass) { @for item in viewer::scan_evidence(case, scan) { (evidence::findings(&item.findings)) } }
                // `flaw` is the reason why a scan does not count as the container's required scan, if there is one.
                @if may_identify && scan.lane.is_none() && !matches!(scan.flaw.as_str(), "detached" | "nearby" | "candidate") {
                    details.more.noprint open[crate::gate::has_condition(case, "identity")] {
                        summary { (say!("scan-identify")) } (form(frame, case.number, &hex(&scan.id), &FormDraft::new(Vec::new())))
                    }
                }
            }
            @for image in other_images.iter().filter(|image|
                case.scans.iter().all(|scan| scan.pass != image.evidence.pass)) {
                h3.gap { (full_timestamp(image.evidence.captured_at_ms)) ", " (say!("scan-lane-pass")) }
                (viewer::figure(api, case, image, &[], viewer::Tools::None).await)
            }
        }
    }
}

/// Renders the capture time of the container's latest image, as an entry of a description list.
pub(crate) fn capture_time(case: &pb::Inspection, now: u64) -> Markup {
    html! {
        @match case.scanned_at_ms {
            Some(at) => { dt { (say!("scanned")) } dd { span.noprint { (time(at, now)) } span.paper { (full_timestamp(at)) } } },
            None => { dt { (say!("short-radiography")) } dd { (say!("not-scanned")) } },
        }
    }
}

fn source_label(scan: &pb::Scan) -> String {
    match (scan.lane, scan.signed_by_gateway) {
        _ if !scan.uploaded_by.is_empty() => say!(
            "upload-scan-source",
            scanner = &scan.scanner,
            name = crate::formatting::person_name(&scan.uploaded_by)
        ),
        (Some(lane), _) => say!("scan-by-lane", lane = lane),
        (None, true) => say!("scan-signed", scanner = &scan.scanner),
        (None, false) => say!("scan-unsigned", scanner = &scan.scanner),
    }
}

/// Lists the containers that a scan may belong to. `differences` counts the characters in which a container's number
/// differs from the scanned one. `nearby` means that it passed the lane at the time of a radiation alarm.
fn candidates(items: &[pb::get_scan_records_response::Candidate]) -> Markup {
    html! {
        @if !items.is_empty() {
            p { b { (say!("scan-candidates")) } }
            ul.notes {
                @for item in items {
                    li {
                        a href=(format!("/case/{}", item.inspection)) { (container_number(&item.equipment_id)) } " "
                        span.m { @match item.differences { _ if item.nearby => (say!("scan-nearby")), Some(0) => (say!("scan-mentioned")), Some(count) => (say!("scan-differs", count = count)), None => (say!("scan-awaited")) } }
                    }
                }
            }
        }
        datalist #candidates { @for item in items { option value=(item.equipment_id) {} } }
    }
}

fn scan_details(case: &pb::Inspection, scan: &pb::Scan, record: Option<&pb::ScanRecord>) -> Markup {
    let file_url = |file: usize| format!("/case/{}/scans/{}/{file}", case.number, scan.pass);
    let files = Vec::from_iter(
        record
            .iter()
            .flat_map(|item| &item.files)
            .enumerate()
            .filter(|(_, file)| file.stored),
    );
    let photos = Vec::from_iter(files.iter().filter(|(_, file)| file.kind() == Kind::Photo));
    let (failed_checks, other_findings): (Vec<_>, Vec<_>) = scan
        .findings
        .iter()
        .partition(|item| item.code == "RECOGNITION_INCOMPLETE");
    let noted = other_findings.into_iter().map(|finding| pb::NotedFinding {
        sample: 0,
        finding: Some(finding.clone()),
    });
    let verdict = scan.verdict.as_ref().map(pb::Conclusion::tier);
    html! {
        dl.kv {
            @if let Some(verdict) = verdict.filter(|verdict| scan.flaw != "unreadable" || *verdict != pb::Tier::Release) {
                dt { (say!("scan-result")) }
                dd {
                    @if scan.inconclusive { b { (say!("scan-inconclusive")) } }
                    @else if verdict == pb::Tier::Release { (say!("scan-clean")) } @else { (tier_badge(verdict)) }
                }
            }
            @if !failed_checks.is_empty() {
                dt { (say!("scan-vendor-failed")) }
                dd.typed { (Vec::from_iter(failed_checks.iter().map(|item| item.detail.as_str())).join(", ")) }
            }
            @if !scan.flaw.is_empty() {
                dt { @if matches!(scan.flaw.as_str(), "nearby" | "candidate") { (say!("scan-attribution")) } @else { (say!("scan-does-not-count")) } }
                dd {
                    span.hazard { (translate_code("scan-flaw", &scan.flaw, "").unwrap_or_else(|| scan.flaw.clone())) }
                    @if let Some(original) = scan.copy_of { " " a href=(format!("/case/{original}")) { (say!("inspection")) " " (original) } }
                }
            }
            // `named` is the container number as the scanner read it. `joined` means that the scan had no number, and
            // was matched to this container by time and order.
            @if scan.named != case.equipment_id { dt { (say!("scan-read-as")) } dd { @if scan.joined { (say!("scan-joined")) } @else { (scan.named) } } }
            @if scan.containers > 1 { dt { (say!("scan-containers")) } dd { (scan.containers) } }
            @if let Some(record) = record {
                @if !record.plates.is_empty() { dt { (say!("scan-plates")) } dd.typed { (record.plates.join(", ")) } }
                @if !record.staff.is_empty() { dt { (say!("scan-staff")) } dd.typed { (record.staff.join(", ")) } }
            }
            @if files.len() > photos.len() {
                dt { (say!("scan-files")) }
                dd {
                    @for (index, file) in files.iter().filter(|(_, file)| file.kind() != Kind::Photo) {
                        a href=(file_url(*index)) download=(file.name) { @if file.name.is_empty() { (index + 1) } @else { (file.name) } } " "
                    }
                }
            }
        }
        (evidence::findings(&Vec::from_iter(noted)))
        @if !photos.is_empty() {
            details.more open[crate::gate::has_condition(case, "identity")] {
                summary { (say!("scan-photos", count = photos.len())) }
                ul.photos {
                    @for (number, (index, _)) in (1_u32..).zip(photos) {
                        li { a href=(file_url(*index)) { img src=(file_url(*index)) loading="lazy" alt=(say!("photo-number", number = number)); } }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assessed_container_without_an_image_is_not_scanned() {
        let case = pb::Inspection {
            conclusion: Some(pb::Conclusion::default()),
            ..Default::default()
        };
        assert_eq!(
            capture_time(&case, 0).into_string(),
            "<dt>X-ray</dt><dd>Not scanned</dd>"
        );
    }

    #[test]
    fn inconclusive_scan_and_failed_algorithm_are_not_shown_as_clear() {
        let scan = pb::Scan {
            verdict: Some(pb::Conclusion {
                tier: pb::Tier::Release.into(),
                ..Default::default()
            }),
            inconclusive: true,
            findings: vec![pb::Finding {
                code: "RECOGNITION_INCOMPLETE".to_owned(),
                detail: "<ARD>".to_owned(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let page = scan_details(&pb::Inspection::default(), &scan, None).into_string();
        assert!(
            page.contains("Inconclusive") && !page.contains("Nothing suspicious"),
            "{page}"
        );
        assert!(
            page.contains("Failed vendor checks</dt><dd class=\"typed\">&lt;ARD&gt;"),
            "{page}"
        );
    }
}
