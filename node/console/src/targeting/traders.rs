//! Targets traders through a custom watch list. Rules cannot name traders, because rules stay in the log permanently.

use axum::extract::Form;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::watchlist_service_client::WatchlistServiceClient;

use super::WATCHLISTS;
use crate::api_client::ApiClient;
use crate::controls::{Draft, FRESH, Problem, done, forbidden, form_page, reason_form};
use crate::frame::{Frame, View, refused};
use crate::language::say;

const IMPORT: &str = "WatchlistService/ImportWatchlist";
const NAMES_MAX: usize = 20_000;
/// An older list raises an alarm to prompt a review.
const REVIEW_AFTER_DAYS: u32 = 365;

pub(super) fn form(frame: &Frame, draft: &Draft) -> Markup {
    html! {
        @if frame.may(IMPORT) {
            form.panel.stacked #traders method="post" action="/targeting/traders" {
                h2 { (say!("traders-title")) }
                (draft.head())
                (draft.area("traders", &say!("traders-names"), NAMES_MAX, true))
                label { span { (say!("traders-list")) } input name="list" value=(draft.get("list")) maxlength="64" pattern="[!-~]+" required autocomplete="off"; }
                (frame.name_field())
                div { button { (say!("traders-add")) } }
                p.s.m { (say!("traders-means")) }
            }
        }
    }
}

pub(super) async fn add(api: ApiClient, frame: Frame, Form(sent): Form<Vec<(String, String)>>) -> Response {
    if !frame.may(IMPORT) {
        return forbidden(&frame, View::Targeting, &say!("targeting-title"));
    }
    let mut draft = Draft::new(sent);
    match import(api, &frame, &draft).await {
        Ok(()) => done(WATCHLISTS, "listed"),
        Err(problem) => {
            draft.problem = Some(problem);
            draft.respond(form_page(
                &frame,
                View::Targeting,
                &say!("targeting-title"),
                &form(&frame, &draft),
            ))
        }
    }
}

async fn import(api: ApiClient, frame: &Frame, draft: &Draft) -> Result<(), Problem> {
    let (mut client, name) = (WatchlistServiceClient::new(api), draft.get("list"));
    let lists = client.list_watchlists(pb::ListWatchlistsRequest { consistency: FRESH });
    // An import under an existing name would replace that list.
    if lists
        .await?
        .get_ref()
        .lists
        .iter()
        .any(|one| one.name.eq_ignore_ascii_case(name))
    {
        return Err(Problem::Input(say!("traders-list-exists", name = name)));
    }
    let request = pb::ImportWatchlistRequest {
        context: draft.context(frame),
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
pub(super) fn removal(frame: &Frame, list: &str) -> Markup {
    html! {
        @if frame.may("WatchlistService/RemoveWatchlist") {
            details.more {
                summary { (say!("traders-remove", name = list)) }
                p.caution { (say!("traders-remove-means")) }
                (reason_form(frame, "/targeting/watchlists/removal", &[("list", list.to_owned())], &say!("traders-remove-list")))
            }
        }
    }
}

pub(super) async fn remove(api: ApiClient, frame: Frame, Form(sent): Form<Vec<(String, String)>>) -> Response {
    let draft = Draft::new(sent);
    let request = pb::RemoveWatchlistRequest {
        context: draft.context(&frame),
        name: draft.get("list").to_owned(),
        reason: draft.get("reason").to_owned(),
    };
    match WatchlistServiceClient::new(api).remove_watchlist(request).await {
        Ok(_) => done(WATCHLISTS, "unlisted"),
        Err(status) => refused(&status, WATCHLISTS),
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
