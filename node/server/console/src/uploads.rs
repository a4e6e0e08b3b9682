//! The Uploads page: lists and manifests, scan orders, gate-outs, scans and watch lists.
//!
//! Previews are stateless. The confirmation form carries the previewed data, so any node can handle it.

mod columns;
mod document;
mod gate_outs;
mod orders;
mod results;
mod scan;
mod upload_form;
mod watchlist;

use axum::Router;
use axum::response::Response;
use axum::routing::get;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::upload_service_client::UploadServiceClient;

use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, forbidden};
use crate::frame::{Frame, View, load_error_page};
use crate::language::say;

/// Stands for the upload service methods that only clerks may call.
const UPLOAD_METHOD: &str = "UploadService/PreviewDocument";

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route("/uploads", get(overview))
        .route("/uploads/list", get(overview).post(document::preview))
        .route(columns::PREVIEW_PATH, get(overview).post(document::preview))
        .route("/uploads/list/confirm", get(overview).post(document::confirm))
        .route("/uploads/gate-outs", get(overview).post(gate_outs::preview))
        .route("/uploads/gate-outs/confirm", get(overview).post(gate_outs::confirm))
        .route(orders::PAGE_PATH, get(orders::show).post(orders::preview))
        .route(orders::CONFIRM_PATH, get(orders::show).post(orders::confirm))
        .route("/uploads/scan", get(overview).post(scan::upload))
        .route("/uploads/watchlist", get(watchlist::show).post(watchlist::import))
}

async fn overview(api: ApiClient, frame: Frame) -> Response {
    let title = say!("upload-title");
    if !frame.may_call(UPLOAD_METHOD) {
        return forbidden(&frame, View::Uploads, &title);
    }
    let scanners = match scanners(&api).await {
        Ok(scanners) => scanners,
        Err(status) => return load_error_page(&status),
    };
    let granted = frame.grants.iter().filter(|grant| grant.role() == pb::Role::Clerk);
    let mut terminals = granted
        .map(|grant| &grant.terminal)
        .chain(scanners.iter().map(|scanner| &scanner.terminal));
    let draft = FormDraft::new(vec![
        (
            "terminal".to_owned(),
            terminals.find(|name| !name.is_empty()).cloned().unwrap_or_default(),
        ),
        ("captured".to_owned(), scan::default_capture_time()),
    ]);
    let content = html! {
        h1 { (title) }
        div.cards {
            section.panel { h2 { (say!("upload-list")) } (document::form(&draft)) }
            section.panel { h2 { (say!("orders-title")) } (orders::form(&frame, &draft)) }
            section.panel { h2 { (say!("upload-exits")) } (gate_outs::form(&draft)) }
            section.panel { h2 { (say!("upload-scan")) } (scan::form(&frame, &draft, &scanners)) }
        }
        @if frame.may_call(watchlist::IMPORT_METHOD) { p.gap { a.btn href="/uploads/watchlist" { (say!("upload-watchlist")) } } }
    };
    frame.page(View::Uploads, &title, "", &content)
}

async fn scanners(api: &ApiClient) -> Result<Vec<pb::ScannerDefinition>, tonic::Status> {
    let listed = api.scans().list_scanners(pb::ListScannersRequest::default()).await?;
    Ok(listed
        .into_inner()
        .scanners
        .into_iter()
        .filter_map(|scanner| scanner.definition)
        .collect())
}

fn client(api: &ApiClient) -> UploadServiceClient<ApiClient> {
    UploadServiceClient::new(api.clone()).max_decoding_message_size(32 << 20)
}

/// Renders a preview, result or error page with a back link.
fn step_page(frame: &Frame, title: &str, content: &Markup) -> Response {
    let (view, back) = match frame.may_call(UPLOAD_METHOD) {
        true => (View::Uploads, "/uploads"),
        false => (View::Targeting, "/targeting/watchlists"),
    };
    let content = html! { h1 { (title) } div.stacked.gap.free { (content) p { a href=(back) { (say!("back")) } } } };
    frame.page(view, title, "", &content)
}
