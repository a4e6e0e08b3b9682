//! Watch lists: open hits and their dismissal, the state of each list, and checking a name.

use std::slice::from_ref;

use axum::extract::{Form, Query};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::watchlist_service_client::WatchlistServiceClient;
use tonic::Status;

use super::{WATCHLISTS_PATH, approvals, client, tab, traders};
use crate::api_client::ApiClient;
use crate::controls::{Draft, READ_AFTER_WRITE, case_link, forbidden};
use crate::frame::{Frame, View, load_error_page, status_message};
use crate::language::say;
use crate::selection::role;
use crate::typed::short_date;
use crate::words::{capitalize, person, ruling};

const LIST_METHOD: &str = "WatchlistService/ListOpenHits";

pub(super) async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    show(&api, &frame, &Draft::new(query), None).await
}

/// Checks the text against the watch lists, both as a name and as an identifier. Uses POST to keep the name out of
/// URLs.
pub(super) async fn check(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    if !frame.may("WatchlistService/CheckName") {
        return forbidden(&frame, View::Targeting, &say!("targeting-title"));
    }
    let mut draft = Draft::new(fields);
    let text = vec![draft.get("name").to_owned()];
    let request = pb::CheckNameRequest {
        names: text.clone(),
        identifiers: text,
        ..Default::default()
    };
    let checked = WatchlistServiceClient::new(api.clone()).check_name(request).await;
    let checked = checked.map_err(|status| draft.problem = Some(status.into())).ok();
    draft.respond(show(&api, &frame, &draft, checked.map(tonic::Response::into_inner)).await)
}

async fn show(api: &ApiClient, frame: &Frame, draft: &Draft, checked: Option<pb::CheckNameResponse>) -> Response {
    if !frame.may(LIST_METHOD) {
        return forbidden(frame, View::Targeting, &say!("targeting-title"));
    }
    let found = async {
        let mut client = WatchlistServiceClient::new(api.clone());
        let after = draft.get("after").parse().unwrap_or(0);
        let hits = client
            .list_open_hits(pb::ListOpenHitsRequest {
                after,
                consistency: READ_AFTER_WRITE,
            })
            .await?;
        let lists = client.list_watchlists(pb::ListWatchlistsRequest::default()).await?;
        Ok::<_, Status>((
            hits.into_inner(),
            lists.into_inner().lists,
            pending_approvals(api).await?,
        ))
    };
    let (open, lists, requests) = match found.await {
        Ok(found) => found,
        Err(status) => return load_error_page(&status),
    };
    let content = html! {
        div.desk {
            div {
                section.rule #hits {
                    header { h2 { (say!("hits-title")) } }
                    p.m {
                        @if !open.inspections.is_empty() { (say!("hits-means")) }
                        @else if lists.is_empty() { (say!("hits-no-lists")) }
                        @else { (say!("hits-none")) }
                    }
                    ul.entries {
                        @for case in &open.inspections {
                            @for hit in case.hits.iter().filter(|hit| !hit.dismissed) { (entry(frame, case, hit, &requests, false)) }
                        }
                    }
                    @if let Some(last) = open.inspections.last().filter(|_| open.more) {
                        p.gap { a.btn href=(format!("{WATCHLISTS_PATH}?after={}", last.inspection)) { (say!("input-next-page")) } }
                    }
                }
            }
            div {
                @if !lists.is_empty() {
                    form.panel.stacked #check method="post" action=(format!("{WATCHLISTS_PATH}#check")) {
                        h2 { (say!("hits-check-title")) }
                        @if let Some(problem) = &draft.problem { (problem.show()) }
                        (draft.text("name", &say!("hits-check-label"), 1000, true))
                        div { button { (say!("hits-check")) } }
                        @if let Some(checked) = &checked { (matches(checked)) }
                    }
                }
                section.panel #lists {
                    h2 { (say!("hits-lists")) }
                    @for one in &lists { (list(one)) (traders::removal_form(frame, &one.name)) }
                    @if frame.may("WatchlistService/ImportWatchlist") { p { a.btn href="/uploads/watchlist" { (say!("upload-watchlist")) } } }
                    @else { p.s.m { (say!("hits-import")) } }
                }
            }
        }
    };
    tab(frame, WATCHLISTS_PATH, draft.get("done"), &content)
}

async fn pending_approvals(api: &ApiClient) -> Result<Vec<pb::PendingApproval>, Status> {
    let request = pb::ListApprovalsRequest {
        consistency: READ_AFTER_WRITE,
    };
    Ok(client(api).list_approvals(request).await?.into_inner().approvals)
}

/// Renders a case's open hits for the case page.
pub(crate) async fn case_hits(api: &ApiClient, frame: &Frame, inspection: u64) -> Markup {
    if !frame.may("WatchlistService/ListHits") {
        return Markup::default();
    }
    let found = async {
        let request = pb::ListHitsRequest {
            inspection,
            consistency: READ_AFTER_WRITE,
        };
        let hits = WatchlistServiceClient::new(api.clone()).list_hits(request).await?;
        Ok::<_, Status>((hits.into_inner(), pending_approvals(api).await?))
    };
    let found = found.await;
    html! {
        section.rule #hits {
            header { h2 { (say!("hits-of-case")) } }
            @match &found {
                Ok((case, requests)) => ul.entries {
                    @for hit in case.hits.iter().filter(|hit| !hit.dismissed) { (entry(frame, case, hit, requests, true)) }
                },
                Err(status) => p { (status_message(status)) },
            }
        }
    }
}

fn entry(
    frame: &Frame,
    case: &pb::ListHitsResponse,
    hit: &pb::WatchlistHit,
    requests: &[pb::PendingApproval],
    on_case: bool,
) -> Markup {
    let listed = hit.listed.clone().unwrap_or_default();
    let mut fields = vec![("hit", hit.number.to_string())];
    fields.extend(on_case.then(|| ("on-case", "1".to_owned())));
    let subject = case.inspection.to_string();
    let form = |button: String| approvals::form(frame, approvals::DISMISS, &subject, &fields, &button);
    let request = requests
        .iter()
        .find(|approval| approval.inspection == Some(case.inspection) && approval.hit == hit.record);
    let can_dismiss = frame.may("WatchlistService/DismissHit");
    html! {
        li {
            header { @if !on_case { h3 { (case_link(&case.equipment_id, Some(case.inspection))) } } (match_score_tag(&listed)) }
            dl.kv {
                dt { (field(&hit.field)) }
                dd {
                    b { (hit.declared) }
                    (details(from_ref(&hit.declared_address), from_ref(&hit.declared_country), &hit.declared_identifiers))
                }
                (listing(&listed))
            }
            @if !hit.dismissal_requested_by.is_empty() {
                p { (say!("hits-dismissal-requested", who = person(&hit.dismissal_requested_by))) @if let Some(approval) = request { " " q.typed { (approval.reason) } } }
                @if let Some(approval) = request.filter(|_| can_dismiss) { (approvals::response_form(frame, approval, &fields, Some(say!("hits-approve-dismissal")))) }
            } @else if can_dismiss {
                details.more { summary { (say!("hits-dismiss")) } (form(say!("hits-request-dismissal"))) }
            }
            @if can_dismiss {
                @let decide = format!("/case/{}#decide", case.inspection);
                p.tags.noprint {
                    span { (say!("hits-true-match")) }
                    a.btn href=(decide) data-choose="place_hold" { (say!("action-place-hold")) }
                    a.btn href=(decide) data-choose="3" { (capitalize(&ruling(pb::Ruling::Seize))) }
                }
            }
        }
    }
}

fn field(field: &str) -> String {
    match (
        pb::PartyRole::from_str_name(&format!("PARTY_ROLE_{}", field.to_ascii_uppercase())),
        field,
    ) {
        (Some(party), _) => role(party),
        (_, "container") => say!("holds-container"),
        (_, "goods") => say!("goods"),
        (_, "seal") => say!("hits-seal"),
        _ => say!("declared"),
    }
}

fn match_score_tag(listed: &pb::WatchlistMatch) -> Markup {
    html! { @if listed.exact { b.tag.alert { (say!("hits-exact")) } } @else { span.tag { (say!("hits-score", score = listed.score)) } } }
}

/// The lines below a declared or listed name.
fn details(addresses: &[String], countries: &[String], numbers: &[String]) -> Markup {
    let lines = [addresses.join("; "), countries.join(", "), numbers.join(", ")];
    html! { @for line in lines.iter().filter(|line| !line.is_empty()) { br; (line) } }
}

/// Renders the matched watch list entry as description list rows.
fn listing(listed: &pb::WatchlistMatch) -> Markup {
    html! {
        dt { (say!("hits-listed")) }
        dd {
            b { (listed.matched) } @if listed.entry_name != listed.matched { " (" (listed.entry_name) ")" }
            (details(&listed.addresses, &listed.countries, &listed.identifiers))
        }
        dt { (say!("hits-list")) }
        dd { (listed.list) @if !listed.programmes.is_empty() { ": " (listed.programmes.join(", ")) } }
        @if !listed.reason.is_empty() {
            dt { (say!("hits-why")) }
            @if let Some(reason) = crate::catalogue::match_reason(&listed.reason) { dd { (reason) } } @else { dd lang="en" { (listed.reason) } }
        }
    }
}

fn matches(checked: &pb::CheckNameResponse) -> Markup {
    let hits: Vec<_> = checked.checks.iter().flat_map(|check| &check.hits).collect();
    let omitted: u32 = checked.checks.iter().map(|check| check.omitted).sum();
    html! {
        p role="status" { b { (say!("hits-found", count = hits.len() + omitted as usize)) } }
        ul.entries { @for hit in hits { li { p { (match_score_tag(hit)) } dl.kv { (listing(hit)) } } } }
        @if omitted > 0 { p.m { (say!("and-more", count = omitted)) } }
    }
}

fn list(list: &pb::Watchlist) -> Markup {
    html! {
        p {
            b { (list.name) } " "
            @if list.stale { b.tag.warn { (say!("hits-list-stale")) } " " }
            @match list.state() {
                pb::WatchlistState::Loading => span.tag { (say!("hits-list-loading")) },
                pb::WatchlistState::Unreadable => b.tag.alert { (say!("hits-list-unreadable")) },
                pb::WatchlistState::Ready | pb::WatchlistState::Unspecified => {}
            }
            br;
            (say!("hits-list-facts", count = list.entries, date = short_date(list.imported_at_ms), who = person(&list.imported_by)))
        }
    }
}
