//! The text that an officer must read in a case's original documents, and the download of those files.

use axum::extract::Path;
use axum::http::StatusCode;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::PersonalDataState as State;
use portcullis_proto::v1::document_service_client::DocumentServiceClient;

use crate::api_client::ApiClient;
use crate::controls::{forbidden, form_page};
use crate::formatting::hex;
use crate::frame::{Frame, View, refusal_page, status_message};
use crate::gate::has_condition;
use crate::language::say;
use crate::verdict::finding;

const QUOTE_METHOD: &str = "DocumentService/QuoteDocuments";
/// The release conditions that ask an officer to read the original.
const CONDITIONS: [&str; 3] = ["unread_text", "unread_value", "unscreened"];

pub(crate) async fn section(api: &ApiClient, frame: &Frame, case: &pb::Inspection) -> Markup {
    if !frame.may_call(QUOTE_METHOD) || !CONDITIONS.iter().any(|kind| has_condition(case, kind)) {
        return Markup::default();
    }
    let request = pb::QuoteDocumentsRequest {
        inspection: case.number,
    };
    let mut client = DocumentServiceClient::new(api.clone()).max_decoding_message_size(32 << 20);
    let response = client.quote_documents(request).await.map(tonic::Response::into_inner);
    html! {
        section.rule #originals {
            header { h2 { (say!("originals-title")) } span.s.m { (say!("originals-logged")) } }
            @match response {
                Err(status) => p.problem role="alert" { (status_message(&status)) },
                Ok(response) => {
                    @for item in &response.unquoted { p { (finding(item)) " " b { (say!("originals-incomplete")) } } }
                    @for document in &response.documents { (render_document(document)) }
                    @if response.documents.is_empty() { p.caution { (absence(State::Unavailable)) } }
                }
            }
        }
    }
}

fn render_document(document: &pb::QuotedDocument) -> Markup {
    let (digest, is_stored) = (hex(&document.sha256), document.state() == State::Stored);
    html! {
        @if is_stored {
            p { a href=(format!("/originals/{digest}")) { (say!("originals-download", name = format!("{digest:.8}"))) } }
        } @else {
            p.caution { (format!("{digest:.8}: ")) (absence(document.state())) }
        }
        @for quote in document.quotes.iter().filter(|_| is_stored) {
            @if let Some(item) = quote.finding.as_ref().filter(|_| quote.incomplete) {
                p { (finding(item)) " " b { (say!("originals-incomplete")) } }
            }
            @for passage in &quote.passages {
                div.passage { bdi.m { (passage.place) } blockquote.typed dir="auto" { (passage.text) } }
            }
        }
    }
}

fn absence(state: State) -> String {
    match state {
        State::Erased => say!("originals-erased"),
        _ => say!("originals-unavailable"),
    }
}

pub(crate) async fn download(api: ApiClient, frame: Frame, Path(digest): Path<String>) -> Response {
    let title = say!("originals-title");
    if !frame.may_call(QUOTE_METHOD) {
        return forbidden(&frame, View::Queue, &title);
    }
    let byte = |at: usize| u8::from_str_radix(digest.get(at..at + 2)?, 16).ok();
    let sha256: Option<Vec<u8>> = (0..digest.len()).step_by(2).map(byte).collect();
    let (mut client, mut content) = (DocumentServiceClient::new(api), Vec::new());
    loop {
        let request = pb::GetDocumentRequest {
            sha256: sha256.clone().unwrap_or_default().into(),
            offset: content.len() as u64,
        };
        let part = match client.get_document(request).await {
            Ok(part) => part.into_inner(),
            Err(status) => return refusal_page(&status, "/queue"),
        };
        if part.state() != State::Stored {
            let page = form_page(&frame, View::Queue, &title, &html! { p { (absence(part.state())) } });
            return (StatusCode::NOT_FOUND, page).into_response();
        }
        content.extend_from_slice(&part.content);
        if content.len() as u64 >= part.size_bytes {
            break;
        }
    }
    // As `.txt`, a sender's file opens neither in a browser, which runs scripts, nor in a spreadsheet, which runs formulas.
    let extension = if content.starts_with(b"PK\x03\x04") {
        "xlsx"
    } else {
        "txt"
    };
    let disposition = format!("attachment; filename=\"original-{digest:.8}.{extension}\"");
    let headers = [
        (CONTENT_TYPE, "application/octet-stream"),
        (CONTENT_DISPOSITION, &disposition),
    ];
    (headers, content).into_response()
}
