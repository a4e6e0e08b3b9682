//! Uploading a list or manifest: its preview, and the confirmation that applies it.

use axum::extract::Request;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::document_service_client::DocumentServiceClient;

use super::upload_form::UploadForm;
use super::{UPLOAD_METHOD, client, results, step_page};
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
    let mut upload = UploadForm::read(&frame, UPLOAD_METHOD, request, MAX_FILE_MIB).await?;
    match render_preview(&api, &frame, &upload).await {
        Ok(content) => return Ok(step_page(&frame, &say!("upload-list"), &content)),
        Err(problem) => upload.draft.error = Some(problem),
    }
    Err(upload.draft.with_error_status(form_page(
        &frame,
        View::Uploads,
        &say!("upload-list"),
        &form(&upload.draft),
    )))
}

async fn render_preview(api: &ApiClient, frame: &Frame, upload: &UploadForm) -> Result<Markup, FormError> {
    let ((name, content), (_, column_mapping)) = (upload.file("file")?, upload.file("mapping")?);
    let terminal = upload.draft.get("terminal");
    let confirmation_draft = FormDraft::new(vec![
        ("terminal".to_owned(), terminal.to_owned()),
        ("content".to_owned(), STANDARD.encode(&content)),
        ("mapping".to_owned(), STANDARD.encode(&column_mapping)),
    ]);
    let document = Some(pb::SubmitDocumentRequest {
        context: upload.draft.request_context(frame),
        content,
        column_mapping,
        terminal: terminal.to_owned(),
        ..Default::default()
    });
    let response = client(api)
        .preview_document(pb::PreviewDocumentRequest { document })
        .await?
        .into_inner();
    Ok(html! {
        p.notice role="status" {
            (say!("upload-list-read", name = name, types = response.message_types.join(", "), count = response.total, terminal = terminal))
            " " (say!("upload-not-yet"))
        }
        @if response.cancels_unlisted { p.caution { (say!("upload-list-cancels")) } }
        (results::findings(&response.findings))
        (confirmation(frame, &confirmation_draft))
        @if response.containers.len() < (response.total as usize) { p.m { (say!("upload-first-rows", count = response.containers.len())) } }
        (table(&response.containers))
    })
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
    let lines = |texts: &[String]| html! { @for text in texts { div { (text) } } };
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
                        td { @if row.empty { (say!("documents-empty")) } (lines(&row.goods)) }
                        td { (lines(&row.parties)) }
                        td.nw { @if let Some(grams) = row.gross_mass_g { (format_number(grams / 1000)) " kg" } }
                        td { (lines(&row.seals)) }
                        td { (lines(&row.bills)) }
                        td { (results::remarks(&result)) }
                    }
                }
            }
        }
    }
}

fn confirmation(frame: &Frame, draft: &FormDraft) -> Markup {
    html! {
        form.stacked #confirm-list method="post" action="/uploads/list/confirm" enctype="multipart/form-data" {
            (draft.error_and_request_id())
            @for name in ["terminal", "content", "mapping"] { input type="hidden" name=(name) value=(draft.get(name)); }
            (frame.name_field())
            div { button { (say!("upload-list-confirm")) } }
        }
    }
}

pub(super) async fn confirm(api: ApiClient, frame: Frame, request: Request) -> Result<Response, Response> {
    let mut upload = UploadForm::read(&frame, UPLOAD_METHOD, request, MAX_ENCODED_MIB).await?;
    let content = apply(api, &frame, &upload).await;
    let content = content.unwrap_or_else(|problem| {
        upload.draft.error = Some(problem);
        confirmation(&frame, &upload.draft)
    });
    Ok(upload
        .draft
        .with_error_status(step_page(&frame, &say!("upload-list"), &content)))
}

async fn apply(api: ApiClient, frame: &Frame, upload: &UploadForm) -> Result<Markup, FormError> {
    let decode = |name: &str| {
        STANDARD
            .decode(upload.draft.get(name))
            .map_err(|_| FormError::Input(say!("photo-incomplete")))
    };
    let request = pb::SubmitDocumentRequest {
        context: upload.draft.request_context(frame),
        content: decode("content")?.into(),
        column_mapping: decode("mapping")?.into(),
        terminal: upload.draft.get("terminal").to_owned(),
        ..Default::default()
    };
    let applied = DocumentServiceClient::new(api)
        .submit_document(request)
        .await?
        .into_inner();
    let rows = Vec::from_iter(applied.messages.iter().flat_map(|message| message.containers.clone()));
    Ok(html! {
        @for refusal in applied.messages.iter().filter_map(|message| message.refusal.as_ref()) {
            p.problem lang="en" { (format_sentence(&refusal.detail)) }
        }
        (results::findings(&applied.findings))
        (results::table(frame, rows))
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
}
