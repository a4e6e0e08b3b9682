//! Targets traders through a custom watch list. Rules cannot name traders, because rules stay in the log permanently,
//! and the names could then never be erased.

use axum::extract::Form;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::watchlist_service_client::WatchlistServiceClient;

use super::WATCHLISTS_PATH;
use crate::api_client::ApiClient;
use crate::controls::{
    FormDraft, FormError, READ_AFTER_WRITE, forbidden, form_page, reason_form, redirect_with_outcome,
};
use crate::frame::{Frame, View, refusal_page};
use crate::language::say;

const IMPORT_METHOD: &str = "WatchlistService/ImportWatchlist";
const MAX_NAMES_FIELD_LEN: usize = 20_000;
/// A list older than this raises an alarm to prompt a review.
const REVIEW_AFTER_DAYS: u32 = 365;

pub(super) fn form(frame: &Frame, draft: &FormDraft) -> Markup {
    html! {
        @if frame.may_call(IMPORT_METHOD) {
            form.panel.stacked #traders method="post" action="/targeting/traders" {
                h2 { (say!("traders-title")) }
                (draft.error_and_request_id())
                (draft.text_area("traders", &say!("traders-names"), MAX_NAMES_FIELD_LEN, true))
                label { span { (say!("traders-list")) } input name="list" value=(draft.get("list")) maxlength="64" pattern="[!-~]+" required autocomplete="off"; }
                (frame.name_field())
                div { button { (say!("traders-add")) } }
                p.s.m { (say!("traders-means")) }
            }
        }
    }
}

pub(super) async fn add(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    if !frame.may_call(IMPORT_METHOD) {
        return forbidden(&frame, View::Targeting, &say!("targeting-title"));
    }
    let mut draft = FormDraft::new(fields);
    match import(api, &frame, &draft).await {
        Ok(()) => redirect_with_outcome(WATCHLISTS_PATH, "listed"),
        Err(problem) => {
            draft.error = Some(problem);
            draft.with_error_status(form_page(
                &frame,
                View::Targeting,
                &say!("targeting-title"),
                &form(&frame, &draft),
            ))
        }
    }
}

async fn import(api: ApiClient, frame: &Frame, draft: &FormDraft) -> Result<(), FormError> {
    let (mut client, name) = (WatchlistServiceClient::new(api), draft.get("list"));
    let lists = client.list_watchlists(pb::ListWatchlistsRequest {
        consistency: READ_AFTER_WRITE,
    });
    // An import under an existing name would replace that list.
    if lists
        .await?
        .get_ref()
        .lists
        .iter()
        .any(|list| list.name.eq_ignore_ascii_case(name))
    {
        return Err(FormError::Input(say!("traders-list-exists", name = name)));
    }
    let request = pb::ImportWatchlistRequest {
        context: draft.request_context(frame),
        name: name.to_owned(),
        files: vec![pb::WatchlistFile {
            name: "traders.csv".to_owned(),
            content: csv(draft.get("traders")).into(),
        }],
        max_age_days: Some(REVIEW_AFTER_DAYS),
        allow_shrink: false,
        threshold: None,
    };
    client.import_watchlist(request).await?;
    Ok(())
}

/// Converts one name per line into a watch list CSV file.
fn csv(names: &str) -> String {
    let names = names.lines().map(str::trim).filter(|name| !name.is_empty());
    let rows = names.map(|name| format!("\"{}\",\n", name.replace('"', "\"\"")));
    String::from_iter(std::iter::once("Name,Reason\n".to_owned()).chain(rows))
}

/// Renders the form that removes a watch list.
pub(super) fn removal_form(frame: &Frame, list: &str) -> Markup {
    html! {
        @if frame.may_call("WatchlistService/RemoveWatchlist") {
            details.more {
                summary { (say!("traders-remove", name = list)) }
                p.caution { (say!("traders-remove-means")) }
                (reason_form(frame, "/targeting/watchlists/removal", &[("list", list.to_owned())], &say!("traders-remove-list")))
            }
        }
    }
}

pub(super) async fn remove(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let draft = FormDraft::new(fields);
    let request = pb::RemoveWatchlistRequest {
        context: draft.request_context(&frame),
        name: draft.get("list").to_owned(),
        reason: draft.get("reason").to_owned(),
    };
    match WatchlistServiceClient::new(api).remove_watchlist(request).await {
        Ok(_) => redirect_with_outcome(WATCHLISTS_PATH, "unlisted"),
        Err(status) => refusal_page(&status, WATCHLISTS_PATH),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn commas_and_quotes_stay_inside_a_name() {
        assert_eq!(
            super::csv("Acme, Inc.\r\n\r\n OOO \"Sever\" "),
            "Name,Reason\n\"Acme, Inc.\",\n\"OOO \"\"Sever\"\"\",\n"
        );
    }
}
