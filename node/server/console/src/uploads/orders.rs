//! Ordering scans with a list of container numbers.

use axum::body::Bytes;
use axum::extract::{Form, Request};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::scan_order_row::Effect;

use super::upload_form::{MAX_NUMBERS_MIB, UploadForm, number_list_fields};
use super::{client, step_page};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, forbidden};
use crate::formatting::container_number;
use crate::frame::{Frame, View, request_id_field};
use crate::language::say;

const ORDER_METHOD: &str = "UploadService/OrderScans";
pub(super) const PAGE_PATH: &str = "/uploads/orders";
pub(super) const CONFIRM_PATH: &str = "/uploads/orders/confirm";

pub(super) fn form(frame: &Frame, draft: &FormDraft) -> Markup {
    html! {
        form.stacked #upload-orders method="post" action=(PAGE_PATH) enctype="multipart/form-data" {
            (draft.error_and_request_id())
            p.s.m { (say!("orders-help", limit = MAX_NUMBERS_MIB)) }
            (number_list_fields(draft))
            (frame.name_field())
            div { button { (say!("orders-preview")) } }
        }
    }
}

pub(super) async fn show(frame: Frame) -> Response {
    match frame.may_call(ORDER_METHOD) {
        true => step_page(
            &frame,
            &say!("orders-title"),
            &form(&frame, &FormDraft::new(Vec::new())),
        ),
        false => forbidden(&frame, View::Uploads, &say!("orders-title")),
    }
}

/// Builds a request. `step` distinguishes the writes of one form.
pub(super) fn request(frame: &Frame, draft: &FormDraft, step: u8, content: Bytes) -> pb::OrderScansRequest {
    let context = draft.request_context(frame).map(|context| pb::RequestContext {
        request_id: format!("{}-{step}", context.request_id),
        ..context
    });
    pb::OrderScansRequest {
        context,
        content,
        ..Default::default()
    }
}

pub(super) async fn preview(api: ApiClient, frame: Frame, body: Request) -> Result<Response, Response> {
    let upload = UploadForm::read(&frame, ORDER_METHOD, body, MAX_NUMBERS_MIB).await?;
    let content = upload.number_list();
    Ok(send(&api, &frame, upload.draft, content, true).await)
}

pub(super) async fn confirm(api: ApiClient, frame: Frame, Form(mut fields): Form<Vec<(String, String)>>) -> Response {
    let ticked = fields.iter().filter(|(name, _)| name == "order");
    let numbers = Vec::from_iter(ticked.map(|(_, number)| number.as_str())).join("\n");
    fields.push(("numbers".to_owned(), numbers.clone()));
    let content = match numbers.is_empty() {
        true => Err(FormError::Input(say!("upload-exits-none"))),
        false => Ok(numbers.into()),
    };
    send(&api, &frame, FormDraft::new(fields), content, false).await
}

/// Previews a list, or orders the numbers that were ticked in its preview.
async fn send(
    api: &ApiClient,
    frame: &Frame,
    mut draft: FormDraft,
    content: Result<Bytes, FormError>,
    dry_run: bool,
) -> Response {
    let sent = async {
        let request = pb::OrderScansRequest {
            dry_run,
            include_doubtful: !dry_run,
            ..request(frame, &draft, 0, content?)
        };
        Ok::<_, FormError>(client(api).order_scans(request).await?.into_inner().rows)
    }
    .await;
    let content = match sent {
        Ok(rows) if dry_run => html! {
            form.stacked #confirm-orders method="post" action=(CONFIRM_PATH) {
                (request_id_field())
                (table(rows, true))
                (frame.name_field())
                div { button { (say!("orders-confirm")) } }
            }
        },
        Ok(rows) => table(rows, false),
        Err(problem) => {
            draft.error = Some(problem);
            form(frame, &draft)
        }
    };
    draft.with_error_status(step_page(frame, &say!("orders-title"), &content))
}

fn is_ordered(row: &pb::ScanOrderRow) -> bool {
    matches!(
        row.effect(),
        Effect::Scan | Effect::RevokesRelease | Effect::AwaitsDocuments
    )
}

/// Renders the effect on each row, starting with those that order nothing.
pub(super) fn table(mut rows: Vec<pb::ScanOrderRow>, is_preview: bool) -> Markup {
    // Omit titles and headers. A garbled number has digits.
    rows.retain(|row| !row.equipment_id.is_empty() || row.text.contains(|c: char| c.is_ascii_digit()));
    rows.sort_by_key(is_ordered);
    let count = rows.iter().filter(|row| is_ordered(row)).count();
    html! {
        p.notice #orders-summary role="status" { (say!("orders-count", count = count)) @if is_preview { " " (say!("upload-not-yet")) } }
        @if count < rows.len() { p.caution { (say!("orders-skipped", count = rows.len() - count)) } }
        table.compact #orders {
            thead { tr { th { (say!("container")) } th { (say!("upload-remarks")) } @if is_preview { th { (say!("upload-line")) } } } }
            tbody {
                @for row in &rows {
                    tr {
                        td.nw {
                            @if is_preview && !matches!(row.effect(), Effect::Unspecified | Effect::Settled | Effect::Waived) {
                                label { span { input type="checkbox" name="order" value=(row.equipment_id) checked[is_ordered(row)]; " " (container_number(&row.equipment_id)) } }
                            } @else { (container_number(&row.equipment_id)) }
                        }
                        td.soon[!is_ordered(row)] { (remark(row.effect())) }
                        @if is_preview { td.m { (row.line) ": " (row.text) } }
                    }
                }
            }
        }
    }
}

fn remark(effect: Effect) -> String {
    match effect {
        Effect::Unspecified => say!("upload-exit-no-number"),
        Effect::Scan => say!("order-scan"),
        Effect::RevokesRelease => say!("order-revokes"),
        Effect::AwaitsDocuments => say!("order-awaits-documents"),
        Effect::Settled => say!("order-settled"),
        Effect::Waived => say!("order-waived"),
        Effect::Left => say!("order-left"),
        Effect::Mistyped => say!("upload-exit-mistyped"),
        Effect::Doubtful => say!("order-doubtful"),
    }
}
