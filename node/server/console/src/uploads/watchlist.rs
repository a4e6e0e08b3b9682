//! The form and handler for importing a watch list.

use axum::extract::Request;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::watchlist_service_client::WatchlistServiceClient;

use super::upload_form::UploadForm;
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, forbidden, form_page};
use crate::frame::{Frame, View, format_sentence, quoted};
use crate::language::say;

pub(super) const IMPORT_METHOD: &str = "WatchlistService/ImportWatchlist";
/// Matches the API's limit.
const MAX_UPLOAD_MIB: usize = 127;

pub(super) async fn show(frame: Frame) -> Response {
    match frame.may_call(IMPORT_METHOD) {
        true => page(&frame, &form(&frame, &FormDraft::new(Vec::new()))),
        false => forbidden(&frame, View::Targeting, &say!("upload-watchlist")),
    }
}

fn page(frame: &Frame, content: &Markup) -> Response {
    let content = html! { (content) p.gap { a href="/targeting/watchlists" { (say!("hits-tab")) } } };
    form_page(frame, View::Targeting, &say!("upload-watchlist"), &content)
}

fn form(frame: &Frame, draft: &FormDraft) -> Markup {
    html! {
        form.stacked #upload-watchlist method="post" action="/uploads/watchlist" enctype="multipart/form-data" {
            (draft.error_and_request_id())
            p.m { (say!("upload-watchlist-help", limit = MAX_UPLOAD_MIB)) }
            (draft.text_input("name", &say!("upload-watchlist-name"), 64, true))
            label { span { (say!("upload-watchlist-files")) } input type="file" name="file" multiple required; }
            (draft.number_input("max_age_days", &say!("upload-watchlist-age"), "1"))
            (draft.number_input("threshold", &say!("upload-watchlist-threshold"), "1"))
            div.ticks { label { input type="checkbox" name="allow_shrink" value="1"; (say!("upload-watchlist-shrink")) } }
            (frame.name_field())
            div { button { (say!("upload-watchlist-send")) } }
        }
    }
}

pub(super) async fn import(api: ApiClient, frame: Frame, request: Request) -> Result<Response, Response> {
    let mut submitted = UploadForm::read(&frame, IMPORT_METHOD, request, MAX_UPLOAD_MIB).await?;
    let content = submit(api, &frame, &submitted).await;
    let content = content.unwrap_or_else(|problem| {
        submitted.draft.error = Some(problem);
        form(&frame, &submitted.draft)
    });
    Ok(submitted.draft.with_error_status(page(&frame, &content)))
}

async fn submit(api: ApiClient, frame: &Frame, submitted: &UploadForm) -> Result<Markup, FormError> {
    let draft = &submitted.draft;
    let number = |name: &str| {
        draft.parse_optional(
            name,
            |text| text.parse::<u32>().ok(),
            || say!("upload-bad-number", text = draft.get(name)),
        )
    };
    let request = pb::ImportWatchlistRequest {
        context: draft.request_context(frame),
        name: draft.get("name").to_owned(),
        files: submitted
            .files("file")
            .into_iter()
            .map(|(name, content)| pb::WatchlistFile { name, content })
            .collect(),
        max_age_days: number("max_age_days")?,
        threshold: number("threshold")?,
        allow_shrink: !draft.get("allow_shrink").is_empty(),
    };
    let imported = WatchlistServiceClient::new(api)
        .import_watchlist(request)
        .await?
        .into_inner();
    Ok(html! {
        p.notice #upload-summary role="status" {
            (say!("upload-watchlist-done", name = draft.get("name"), count = imported.entries))
            @if let Some(before) = imported.previous_entries { " " (say!("upload-watchlist-before", count = before)) }
        }
        @for (index, warning) in imported.warnings.iter().enumerate() {
            p.caution.gap {
                @match imported.warning_facts.get(index).filter(|facts| !facts.id.is_empty()) {
                    Some(facts) => {
                        @let translated = crate::detail::translate(facts);
                        span lang=[translated.is_none().then_some("en")] { (format_sentence(translated.as_ref().unwrap_or(warning))) }
                    }
                    None => { (say!("problem-import-warning")) " " (quoted(warning)) }
                }
            }
        }
    })
}
