//! Uploading a list or manifest: its preview, and the confirmation that applies it.

use axum::extract::Request;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::document_service_client::DocumentServiceClient;

use super::upload_form::UploadForm;
use super::{UPLOAD_METHOD, client, columns, orders, results, step_page};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, form_page};
use crate::formatting::container_number;
use crate::frame::{Frame, View, format_sentence};
use crate::language::{format_number, say};

/// The API's file size limit.
const MAX_FILE_MIB: usize = 32;
/// The size of the largest file once it is Base64-encoded in the confirmation form.
const MAX_ENCODED_MIB: usize = 43;

pub(super) fn form(draft: &FormDraft) -> Markup {
    html! {
        form.stacked #upload-list method="post" action="/uploads/list" enctype="multipart/form-data" {
            (draft.error_and_request_id())
            p.s.m { (say!("upload-list-help", limit = MAX_FILE_MIB)) }
            label { span { (say!("upload-list-file")) } input type="file" name="file" required; }
            (draft.text_input("terminal", &say!("terminal"), 64, true))
            label { span { (say!("upload-mapping")) } input type="file" name="mapping"; }
            div { button { (say!("upload-list-preview")) } }
        }
    }
}

pub(super) async fn preview(api: ApiClient, frame: Frame, request: Request) -> Result<Response, Response> {
    let is_encoded = request.uri().path() == columns::PREVIEW_PATH;
    let limit_mib = if is_encoded { MAX_ENCODED_MIB } else { MAX_FILE_MIB };
    let mut upload = UploadForm::read(&frame, UPLOAD_METHOD, request, limit_mib).await?;
    let preview = match embed_files(&mut upload) {
        Ok(()) => load_preview(&api, &frame, &upload.draft).await,
        Err(problem) => Err(problem),
    };
    match preview {
        Ok(preview) => return Ok(preview_page(&frame, upload.draft, &preview)),
        Err(problem) => upload.draft.error = Some(problem),
    }
    Err(upload.draft.with_error_status(form_page(
        &frame,
        View::Uploads,
        &say!("upload-list"),
        &form(&upload.draft),
    )))
}

/// Copies newly chosen files into the fields that carry them through further previews to the confirmation.
fn embed_files(upload: &mut UploadForm) -> Result<(), FormError> {
    let ((name, content), (_, mapping)) = (upload.file("file")?, upload.file("mapping")?);
    if !name.is_empty() {
        upload.draft.fields.0.extend([
            ("name".to_owned(), name),
            ("content".to_owned(), STANDARD.encode(content)),
            ("mapping".to_owned(), STANDARD.encode(mapping)),
        ]);
    }
    Ok(())
}

fn submission(frame: &Frame, draft: &FormDraft) -> Result<pb::SubmitDocumentRequest, FormError> {
    let decode = |name: &str| {
        STANDARD
            .decode(draft.get(name))
            .map_err(|_| FormError::Input(say!("photo-incomplete")))
    };
    Ok(pb::SubmitDocumentRequest {
        context: draft.request_context(frame),
        content: decode("content")?.into(),
        column_mapping: decode("mapping")?.into(),
        terminal: draft.get("terminal").to_owned(),
        ..Default::default()
    })
}

async fn load_preview(
    api: &ApiClient,
    frame: &Frame,
    draft: &FormDraft,
) -> Result<pb::PreviewDocumentResponse, FormError> {
    let request = pb::PreviewDocumentRequest {
        document: Some(submission(frame, draft)?),
        choose_columns: draft.get("mapping").is_empty(),
        choices: columns::choices(draft),
    };
    Ok(client(api).preview_document(request).await?.into_inner())
}

/// Renders the preview. `columns.js` replaces the parts with `data-preview`.
fn preview_page(frame: &Frame, mut draft: FormDraft, preview: &pb::PreviewDocumentResponse) -> Response {
    let is_readable = preview.refusal.is_empty();
    if !is_readable {
        let (advice, cause) = (say!("columns-refused"), format_sentence(&preview.refusal));
        draft.error = Some(
            match preview.refusal_facts.as_ref().and_then(crate::detail::translate) {
                Some(translated) => FormError::Input(format!("{advice} {}", format_sentence(&translated))),
                None => FormError::Unreadable { advice, cause },
            },
        );
    }
    let fields = html! {
        div.stacked #preview-status data-preview {
            (draft.error_and_request_id())
            @if is_readable {
                p.notice role="status" {
                    (say!("upload-list-read", name = draft.get("name"), types = preview.message_types.join(", "), count = preview.total, terminal = draft.get("terminal")))
                    " " (say!("upload-not-yet"))
                }
            }
        }
        @for name in ["terminal", "name", "content", "mapping"] { input type="hidden" name=(name) value=(draft.get(name)); }
        @if !preview.columns.is_empty() { (columns::menus(preview)) }
        (frame.name_field())
        div.stacked #preview-result data-preview {
            @if is_readable {
                input type="hidden" name="previewed" value=(STANDARD.encode(&preview.column_mapping));
                @if preview.cancels_unlisted { p.caution { (say!("upload-list-cancels")) } }
                (results::findings(&preview.findings))
                (columns::screening_warning(&preview.columns))
                @if preview.scans_need_order { (order_choice(&draft, preview)) }
                div { button { (say!("upload-list-confirm")) } }
                @if preview.containers.len() < (preview.total as usize) { p.m { (say!("upload-first-rows", count = preview.containers.len())) } }
                div.wide tabindex="0" role="group" aria-label=(say!("upload-list")) { (table(&preview.containers)) }
            }
        }
    };
    confirmation_page(frame, &draft, &fields)
}

/// Asks whether a list orders scans. There is no default, because a forgotten order would release its containers.
fn order_choice(draft: &FormDraft, preview: &pb::PreviewDocumentResponse) -> Markup {
    let options = [
        ("order", say!("orders-choice-order")),
        ("data", say!("orders-choice-data")),
    ];
    html! {
        @if preview.message_types == ["LIST"] {
            div.stacked #order-choice role="radiogroup" aria-label=(say!("orders-title")) {
                @for (value, text) in options {
                    label { span { input type="radio" name="purpose" value=(value) checked[draft.get("purpose") == value] required; " " (text) } }
                }
            }
        } @else { p.caution #order-choice { (say!("orders-choice-data")) } }
    }
}

fn table(containers: &[pb::PreviewedContainer]) -> Markup {
    let headings = [
        say!("container"),
        say!("documents-what"),
        say!("goods"),
        say!("parties"),
        say!("documents-mass"),
        say!("documents-seals"),
        say!("visit-bills"),
        say!("upload-remarks"),
    ];
    let lines = |row: &pb::PreviewedContainer, list: &str, texts: &[String]| {
        html! {
            @for text in texts { div { (text) } }
            @if row.shortened.iter().any(|name| name == list) { div.m { (say!("upload-and-more")) } }
        }
    };
    let kind = |kind: &str| match kind {
        "" | "restow" => say!("upload-row-skipped"),
        "cancellation" => say!("upload-cancellation"),
        kind => say!("documents-kind", kind = kind),
    };
    html! {
        table.compact #upload-preview {
            thead { tr { @for heading in &headings { th { (heading) } } } }
            tbody {
                @for row in containers {
                    @let result = row.result.clone().unwrap_or_default();
                    tr {
                        td { (container_number(&result.equipment_id)) }
                        td { (kind(&row.kind)) }
                        td { @if row.empty { (say!("documents-empty")) } (lines(row, "goods", &row.goods)) }
                        td { (lines(row, "parties", &row.parties)) }
                        td.nw { @if let Some(grams) = row.gross_mass_g { (format_number(grams / 1000)) " kg" } }
                        td { (lines(row, "seals", &row.seals)) }
                        td { (lines(row, "bills", &row.bills)) }
                        td { (results::remarks(&result)) }
                    }
                }
            }
        }
    }
}

fn confirmation_page(frame: &Frame, draft: &FormDraft, fields: &Markup) -> Response {
    let form = html! {
        form.stacked #confirm-list method="post" action="/uploads/list/confirm" enctype="multipart/form-data" { (fields) }
    };
    draft.with_error_status(step_page(frame, &say!("upload-list"), &form))
}

pub(super) async fn confirm(api: ApiClient, frame: Frame, request: Request) -> Result<Response, Response> {
    let mut draft = UploadForm::read(&frame, UPLOAD_METHOD, request, MAX_ENCODED_MIB)
        .await?
        .draft;
    let has_menus = !(columns::choices(&draft).is_empty() && draft.get("previewed").is_empty());
    let preview = match has_menus {
        true => load_preview(&api, &frame, &draft).await,
        false => Ok(pb::PreviewDocumentResponse::default()),
    };
    let result = match preview {
        Ok(preview) if !is_confirmed(&draft, &preview) => {
            draft.error = Some(FormError::Input(say!("columns-check-again")));
            return Err(preview_page(&frame, draft, &preview));
        }
        Ok(preview) => apply(&api, &frame, &draft, preview).await,
        Err(problem) => Err(problem),
    };
    match result {
        Ok(content) => return Ok(step_page(&frame, &say!("upload-list"), &content)),
        Err(problem) => draft.error = Some(problem),
    }
    let retry = html! {
        (draft.error_and_request_id())
        @for (name, value) in &draft.fields.0 { @if name != "request" && name != "officer" { input type="hidden" name=(name) value=(value); } }
        (frame.name_field())
        div { button { (say!("upload-list-confirm")) } }
    };
    Err(confirmation_page(&frame, &draft, &retry))
}

/// Returns whether the clerk has seen a preview with these meanings, and has accepted any that limit screening.
fn is_confirmed(draft: &FormDraft, preview: &pb::PreviewDocumentResponse) -> bool {
    let needs_acceptance = preview.columns.iter().any(|column| column.limits_screening);
    preview.refusal.is_empty()
        && draft.get("previewed") == STANDARD.encode(&preview.column_mapping)
        && !(needs_acceptance && draft.get("accept").is_empty())
}

async fn apply(
    api: &ApiClient,
    frame: &Frame,
    draft: &FormDraft,
    preview: pb::PreviewDocumentResponse,
) -> Result<Markup, FormError> {
    let mut request = submission(frame, draft)?;
    if !preview.columns.is_empty() {
        request.column_mapping = preview.column_mapping;
    }
    // Order first, so that no container is released on its documents in between.
    let is_order = draft.get("purpose") == "order";
    if is_order {
        let order = orders::request(frame, draft, 1, request.content.clone());
        client(api).order_scans(order).await?;
    }
    let applied = DocumentServiceClient::new(api.clone())
        .submit_document(request)
        .await?
        .into_inner();
    let remembered = columns::remember(api, frame, draft, &preview.columns).await;
    let rows = Vec::from_iter(applied.messages.iter().flat_map(|message| message.containers.clone()));
    // Order again for the visits that the list has just opened, such as that of a returning container.
    let mut ordered = None;
    if is_order {
        let numbers = Vec::from_iter(rows.iter().map(|row| row.equipment_id.as_str())).join("\n");
        let order = orders::request(frame, draft, 2, numbers.into());
        ordered = Some(client(api).order_scans(order).await?.into_inner().rows);
    }
    Ok(html! {
        @for refusal in applied.messages.iter().filter_map(|message| message.refusal.as_ref()) {
            @let translated = refusal.facts.as_ref().and_then(crate::detail::translate);
            p.problem lang=[translated.is_none().then_some("en")] { (format_sentence(translated.as_ref().unwrap_or(&refusal.detail))) }
        }
        (remembered)
        (results::findings(&applied.findings))
        (results::table(frame, rows))
        @if let Some(rows) = ordered { h2 { (say!("orders-title")) } (orders::table(rows, false)) }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_uploaded_values() {
        let texts = || vec!["<img src=x>".to_owned()];
        let row = pb::PreviewedContainer {
            goods: texts(),
            parties: texts(),
            seals: texts(),
            bills: texts(),
            ..Default::default()
        };
        assert_eq!(table(&[row]).into_string().matches("&lt;img src=x&gt;").count(), 4);
    }

    #[test]
    fn says_which_list_is_shortened() {
        let row = pb::PreviewedContainer {
            shortened: vec!["parties".to_owned()],
            ..Default::default()
        };
        assert_eq!(table(&[row]).into_string().matches("and more").count(), 1);
    }
}
