//! Reporting gate-outs (containers leaving the terminal) in bulk. If an exit is already on record for a container
//! (`left_before`), the row may repeat that report, so it is recorded only if the user ticks it.

use axum::extract::{Form, Request};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::gate_out_row::Doubt;

use super::upload_form::{MAX_NUMBERS_MIB, UploadForm, number_list_fields};
use super::{UPLOAD_METHOD, client, results, step_page};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, forbidden, form_page};
use crate::formatting::container_number;
use crate::frame::{Frame, View, request_id_field};
use crate::language::say;

const CONFIRM_PATH: &str = "/uploads/gate-outs/confirm";

pub(super) fn form(draft: &FormDraft) -> Markup {
    html! {
        form.stacked #upload-gate-outs method="post" action="/uploads/gate-outs" enctype="multipart/form-data" {
            (draft.error_and_request_id())
            p.s.m { (say!("upload-exits-help", limit = MAX_NUMBERS_MIB)) }
            (number_list_fields(draft))
            div { button { (say!("upload-exits-preview")) } }
        }
    }
}

pub(super) async fn preview(api: ApiClient, frame: Frame, request: Request) -> Result<Response, Response> {
    let mut upload = UploadForm::read(&frame, UPLOAD_METHOD, request, MAX_NUMBERS_MIB).await?;
    match preview_rows(&api, &upload).await {
        Ok(rows) => return Ok(step_page(&frame, &say!("upload-exits"), &selection_form(&frame, rows))),
        Err(problem) => upload.draft.error = Some(problem),
    }
    Err(upload.draft.with_error_status(form_page(
        &frame,
        View::Uploads,
        &say!("upload-exits"),
        &form(&upload.draft),
    )))
}

async fn preview_rows(api: &ApiClient, upload: &UploadForm) -> Result<Vec<pb::GateOutRow>, FormError> {
    let content = upload.number_list()?;
    Ok(client(api)
        .preview_gate_outs(pb::PreviewGateOutsRequest { content })
        .await?
        .into_inner()
        .rows)
}

fn is_preselected(row: &pb::GateOutRow) -> bool {
    row.gate_out
        .as_ref()
        .is_some_and(|gate_out| !gate_out.left_before && !row.mistyped && row.doubt() == Doubt::Unspecified)
}

fn selection_form(frame: &Frame, mut rows: Vec<pb::GateOutRow>) -> Markup {
    rows.sort_by_key(|row| (is_preselected(row), row.may_leave));
    let unticked = rows
        .iter()
        .filter(|row| row.gate_out.is_some() && !is_preselected(row))
        .count();
    html! {
        form.stacked #confirm-gate-outs method="post" action=(CONFIRM_PATH) {
            (request_id_field())
            p.notice role="status" { (say!("upload-not-yet")) " " (say!("upload-exits-times")) }
            @if unticked > 0 { p.caution { (say!("upload-exits-unticked", count = unticked)) } }
            table.compact #upload-preview {
                thead { tr { th { (say!("container")) } th { (say!("upload-remarks")) } th { (say!("upload-line")) } } }
                tbody {
                    @for row in &rows {
                        tr {
                            td.nw {
                                @if let Some(gate_out) = &row.gate_out {
                                    label { span { input type="checkbox" name="exit" value=(to_field(gate_out)) checked[is_preselected(row)]; " " (container_number(&gate_out.equipment_id)) } }
                                }
                            }
                            td.soon[is_preselected(row) && !row.may_leave] { @if let Some(doubt) = doubt_remark(row) { b { (doubt) } " " } (row_remark(row)) }
                            td.m { (row.line) ": " (row.text) }
                        }
                    }
                }
            }
            (frame.name_field())
            div { button { (say!("upload-exits-confirm")) } }
        }
    }
}

fn doubt_remark(row: &pb::GateOutRow) -> Option<String> {
    match row.doubt() {
        Doubt::Unspecified => None,
        Doubt::Hidden => Some(say!("upload-exit-hidden")),
        Doubt::NotAnExit => Some(say!("upload-exit-other-movement")),
        Doubt::OtherColumn => Some(say!("upload-exit-other-column")),
    }
}

fn row_remark(row: &pb::GateOutRow) -> String {
    let clearance = if row.may_leave {
        say!("upload-exit-cleared")
    } else {
        say!("upload-exit-unreleased")
    };
    match row
        .gate_out
        .as_ref()
        .map(|gate_out| (gate_out.inspection.is_some(), gate_out.left_before))
    {
        None => say!("upload-exit-no-number"),
        Some((true, false)) => clearance,
        Some((true, true)) => format!("{} {clearance}", say!("upload-exit-returned")),
        Some((false, true)) => say!("upload-exit-repeated"),
        Some((false, false)) if row.mistyped => say!("upload-exit-mistyped"),
        Some((false, false)) => say!("upload-exit-unknown"),
    }
}

fn to_field(gate_out: &pb::GateOut) -> String {
    let inspection = gate_out.inspection.map(|number| number.to_string()).unwrap_or_default();
    format!("{}:{inspection}:{}", gate_out.equipment_id, gate_out.left_before)
}

fn from_field(value: &str) -> Option<pb::GateOut> {
    let (equipment, rest) = value.split_once(':')?;
    let (inspection, left_before) = rest.split_once(':')?;
    Some(pb::GateOut {
        equipment_id: equipment.to_owned(),
        inspection: inspection.parse().ok(),
        left_before: left_before.parse().ok()?,
    })
}

pub(super) async fn confirm(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let title = say!("upload-exits");
    if !frame.may_call(UPLOAD_METHOD) {
        return forbidden(&frame, View::Uploads, &title);
    }
    let ticked = Vec::from_iter(
        fields
            .iter()
            .filter(|(name, _)| name == "exit")
            .map(|(_, value)| value.clone()),
    );
    let mut draft = FormDraft::new(fields);
    let gate_outs: Option<Vec<_>> = ticked.iter().map(|value| from_field(value)).collect();
    draft.error = Some(match gate_outs.filter(|parsed| !parsed.is_empty()) {
        None => FormError::Input(say!("upload-exits-none")),
        Some(gate_outs) => {
            let request = pb::ReportGateOutsRequest {
                context: draft.request_context(&frame),
                gate_outs,
            };
            match client(&api).report_gate_outs(request).await {
                Ok(response) => {
                    return step_page(&frame, &title, &results::table(&frame, response.into_inner().results));
                }
                Err(status) => status.into(),
            }
        }
    });
    let retry = html! {
        form.stacked method="post" action=(CONFIRM_PATH) {
            (draft.error_and_request_id())
            @for value in &ticked { input type="hidden" name="exit" value=(value); }
            @if draft.is_cluster_unavailable() { div { button { (say!("upload-exits-confirm")) } } }
        }
    };
    draft.with_error_status(step_page(&frame, &title, &retry))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn doubtful_row_is_not_preselected_and_gives_the_reason() {
        for (doubt, reason) in [
            (Doubt::Hidden, "hidden or filtered out"),
            (Doubt::NotAnExit, "does not clearly say"),
            (Doubt::OtherColumn, "outside the container column"),
        ] {
            let row = pb::GateOutRow {
                gate_out: Some(pb::GateOut::default()),
                doubt: doubt.into(),
                ..Default::default()
            };
            let rendered = selection_form(&Frame::for_test("person/kim", &[]), vec![row]).into_string();
            assert!(
                !rendered.contains(" checked") && rendered.contains(reason),
                "{rendered}"
            );
        }
    }

    #[test]
    fn repeated_gate_out_is_not_preselected_and_input_is_escaped() {
        for left_before in [false, true] {
            let exit = pb::GateOut {
                equipment_id: "MSKU1234565".to_owned(),
                inspection: Some(7),
                left_before,
            };
            assert_eq!(from_field(&to_field(&exit)).as_ref(), Some(&exit));
            let row = pb::GateOutRow {
                text: "<img src=x>".to_owned(),
                gate_out: Some(exit),
                may_leave: true,
                ..Default::default()
            };
            let rendered = selection_form(&Frame::for_test("person/kim", &[]), vec![row]).into_string();
            assert_eq!(rendered.contains(" checked"), !left_before, "{rendered}");
            assert_eq!(
                rendered.contains("only if it has left again"),
                left_before,
                "{rendered}"
            );
            assert!(rendered.contains("times in the list are not read"), "{rendered}");
            assert!(rendered.contains("&lt;img src=x&gt;"), "{rendered}");
        }
    }
}
