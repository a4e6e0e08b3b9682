//! The targeting pages: holds, rules, watch-list hits, four-eyes approvals and the scan budget.

mod approvals;
mod backtest;
mod budget;
mod builder;
mod condition;
mod grounds;
mod holds;
mod rules;
mod traders;
mod waivers;
mod watchlists;

use axum::Router;
use axum::response::Response;
use axum::routing::{get, post};
use maud::{Markup, html};
use portcullis_proto::v1::targeting_service_client::TargetingServiceClient;

use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::{SCAN_WAIVERS_PATH, notice};
use crate::frame::{Frame, View};
use crate::language::say;

pub(crate) use approvals::{rejection_forms, section as approvals};
pub(crate) use grounds::grounds;
pub(crate) use holds::{bill_form as bill_hold_form, list as hold_list};
pub(crate) use waivers::summary as scan_waivers;
pub(crate) use watchlists::case_hits as hits;

const HOLDS_PATH: &str = "/targeting";
const RULES_PATH: &str = "/targeting/rules";
const WATCHLISTS_PATH: &str = "/targeting/watchlists";

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route(HOLDS_PATH, get(holds::page).post(holds::place))
        .route("/targeting/approvals", post(approvals::submit))
        .route(RULES_PATH, get(rules::page).post(rules::submit))
        .route("/targeting/rules/retirement", post(rules::retire))
        .route("/targeting/traders", post(traders::add))
        .route("/targeting/watchlists/removal", post(traders::remove))
        .route(SCAN_WAIVERS_PATH, get(waivers::page).post(waivers::propose))
        .route(waivers::RESPONSE_PATH, post(waivers::respond))
        .route(WATCHLISTS_PATH, get(watchlists::page).post(watchlists::check))
}

fn client(api: &ApiClient) -> TargetingServiceClient<ApiClient> {
    TargetingServiceClient::new(api.clone())
}

/// Renders one of the tabs. `done` selects the confirmation message for the preceding action.
fn tab_page(frame: &Frame, current: &str, done: &str, content: &Markup) -> Response {
    let mut tabs = vec![
        (HOLDS_PATH, say!("holds-tab")),
        (RULES_PATH, say!("rules-tab")),
        (WATCHLISTS_PATH, say!("hits-tab")),
        (SCAN_WAIVERS_PATH, say!("waivers-tab")),
    ];
    if frame.may_call("UploadService/OrderScans") {
        tabs.push(("/uploads/orders", say!("orders-title")));
    }
    let confirmation = match done {
        "held" => Some(say!("holds-done")),
        "bill-held" => Some(say!("bill-done-held")),
        "tip-off" => Some(say!("holds-done-early")),
        "requested" => Some(say!("approvals-done-requested")),
        "approved" => Some(say!("approvals-done")),
        "rejected" => Some(say!("approvals-done-rejected")),
        "waiver-ended" => Some(say!("waivers-done-ended")),
        "added" => Some(say!("rules-done-added")),
        "listed" => Some(say!("traders-done")),
        "unlisted" => Some(say!("traders-done-removed")),
        "retired" => Some(say!("rules-done-retired")),
        _ => None,
    };
    let name = tabs.iter().find(|(path, _)| *path == current);
    let title = name.map(|(_, name)| name.clone()).unwrap_or_default();
    let content = html! {
        (notice(confirmation))
        h1 { (say!("targeting-title")) }
        nav.subviews aria-label=(say!("targeting-title")) {
            // Users from agencies other than customs see only the holds tab.
            @for (path, name) in tabs.iter().filter(|(path, _)| *path == current || frame.may_call("TargetingService/ListRules")) { a href=(path) aria-current=[(*path == current).then_some("page")] { (name) } }
        }
        (content)
    };
    frame.page(View::Targeting, &title, "", &content)
}
