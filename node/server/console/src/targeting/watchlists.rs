//! Watch lists: open hits and their dismissal, the state of each list, and checking a name.

use std::slice::from_ref;

use axum::extract::{Form, Query};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::watchlist_service_client::WatchlistServiceClient;
use tonic::Status;

use super::{WATCHLISTS_PATH, approvals, client, tab_page, traders};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, READ_AFTER_WRITE, case_link, forbidden};
use crate::formatting::{capitalize, person_name, ruling_label};
use crate::frame::{Frame, View, load_error_page, status_message};
use crate::input_format::short_date;
use crate::language::say;
use crate::selection::party_role_label;

const LIST_METHOD: &str = "WatchlistService/ListOpenHits";

pub(super) async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    show(&api, &frame, &FormDraft::new(query), None).await
}

/// Checks the text against the watch lists, both as a name and as an identifier. Uses POST to keep the name out of
/// URLs.
pub(super) async fn check(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    if !frame.may_call("WatchlistService/CheckName") {
        return forbidden(&frame, View::Targeting, &say!("targeting-title"));
    }
    let mut draft = FormDraft::new(fields);
    let text = vec![draft.get("name").to_owned()];
    let request = pb::CheckNameRequest {
        names: text.clone(),
        identifiers: text,
        ..Default::default()
    };
    let checked = WatchlistServiceClient::new(api.clone()).check_name(request).await;
    let checked = checked.map_err(|status| draft.error = Some(status.into())).ok();
    draft.with_error_status(show(&api, &frame, &draft, checked.map(tonic::Response::into_inner)).await)
}

async fn show(api: &ApiClient, frame: &Frame, draft: &FormDraft, checked: Option<pb::CheckNameResponse>) -> Response {
    if !frame.may_call(LIST_METHOD) {
        return forbidden(frame, View::Targeting, &say!("targeting-title"));
    }
    let loaded = async {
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
    let (open_hits, lists, requests) = match loaded.await {
        Ok(loaded) => loaded,
        Err(status) => return load_error_page(&status),
    };
    let content = html! {
        div.desk {
            div {
                section.rule #hits {
                    header { h2 { (say!("hits-title")) } }
                    p.m {
                        @if !open_hits.inspections.is_empty() { (say!("hits-means")) }
                        @else if lists.is_empty() { (say!("hits-no-lists")) }
                        @else { (say!("hits-none")) }
                    }
                    ul.entries {
                        @for case in &open_hits.inspections {
                            @for hit in case.hits.iter().filter(|hit| !hit.dismissed) { (entry(frame, case, hit, &requests, false)) }
                        }
                    }
                    @if let Some(last) = open_hits.inspections.last().filter(|_| open_hits.more) {
                        p.gap { a.btn href=(format!("{WATCHLISTS_PATH}?after={}", last.inspection)) { (say!("input-next-page")) } }
                    }
                }
            }
            div {
                @if !lists.is_empty() {
                    form.panel.stacked #check method="post" action=(format!("{WATCHLISTS_PATH}#check")) {
                        h2 { (say!("hits-check-title")) }
                        @if let Some(problem) = &draft.error { (problem.render()) }
                        (draft.text_input("name", &say!("hits-check-label"), 1000, true))
                        div { button { (say!("hits-check")) } }
                        @if let Some(checked) = &checked { (name_check_results(checked)) }
                    }
                }
                section.panel #lists {
                    h2 { (say!("hits-lists")) }
                    @for watchlist in &lists { (watchlist_summary(watchlist)) (traders::removal_form(frame, &watchlist.name)) }
                    @if frame.may_call("WatchlistService/ImportWatchlist") { p { a.btn href="/uploads/watchlist" { (say!("upload-watchlist")) } } }
                    @else { p.s.m { (say!("hits-import")) } }
                }
            }
        }
    };
    tab_page(frame, WATCHLISTS_PATH, draft.get("done"), &content)
}

async fn pending_approvals(api: &ApiClient) -> Result<Vec<pb::PendingApproval>, Status> {
    let request = pb::ListApprovalsRequest {
        consistency: READ_AFTER_WRITE,
    };
    Ok(client(api).list_approvals(request).await?.into_inner().approvals)
}

/// Renders a case's open hits for the case page.
pub(crate) async fn case_hits(api: &ApiClient, frame: &Frame, inspection: u64) -> Markup {
    if !frame.may_call("WatchlistService/ListHits") {
        return Markup::default();
    }
    let loaded = async {
        let request = pb::ListHitsRequest {
            inspection,
            consistency: READ_AFTER_WRITE,
        };
        let hits = WatchlistServiceClient::new(api.clone()).list_hits(request).await?;
        Ok::<_, Status>((hits.into_inner(), pending_approvals(api).await?))
    };
    let loaded = loaded.await;
    html! {
        section.rule #hits {
            header { h2 { (say!("hits-of-case")) } }
            @match &loaded {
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
    is_on_case_page: bool,
) -> Markup {
    let listed = hit.listed.clone().unwrap_or_default();
    let mut fields = vec![("hit", hit.number.to_string())];
    fields.extend(is_on_case_page.then(|| ("on-case", "1".to_owned())));
    let subject = case.inspection.to_string();
    let form = |button: String| approvals::request_form(frame, approvals::DISMISS, &subject, &fields, &button);
    let request = requests
        .iter()
        .find(|approval| approval.inspection == Some(case.inspection) && approval.hit == hit.record);
    let can_dismiss = frame.may_call("WatchlistService/DismissHit");
    html! {
        li {
            header {
                @if !is_on_case_page { h3 { (case_link(&case.equipment_id, Some(case.inspection))) } }
                    (match_score_tag(&listed))
            }
            dl.kv {
                dt { (field_label(&hit.field)) }
                dd {
                    b { (hit.declared) }
                    (details(from_ref(&hit.declared_address), from_ref(&hit.declared_country), &hit.declared_identifiers))
                }
                (listed_entry_rows(&listed))
            }
            @if !hit.dismissal_requested_by.is_empty() {
                p { (say!("hits-dismissal-requested", who = person_name(&hit.dismissal_requested_by))) @if let Some(approval) = request { " " q.typed { (approval.reason) } } }
                @if let Some(approval) = request.filter(|_| can_dismiss) { (approvals::response_form(frame, approval, &fields, Some(say!("hits-approve-dismissal")))) }
            } @else if can_dismiss {
                details.more { summary { (say!("hits-dismiss")) } (form(say!("hits-request-dismissal"))) }
            }
            @if can_dismiss {
                @let decision_url = format!("/case/{}#decide", case.inspection);
                p.tags.noprint {
                    span { (say!("hits-true-match")) }
                    a.btn href=(decision_url) data-choose="place_hold" { (say!("action-place-hold")) }
                    a.btn href=(decision_url) data-choose="3" { (capitalize(&ruling_label(pb::Ruling::Seize))) }
                }
            }
        }
    }
}

fn field_label(field: &str) -> String {
    match (
        pb::PartyRole::from_str_name(&format!("PARTY_ROLE_{}", field.to_ascii_uppercase())),
        field,
    ) {
        (Some(party), _) => party_role_label(party),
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
fn listed_entry_rows(listed: &pb::WatchlistMatch) -> Markup {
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
            @if let Some(reason) = crate::detail::translate_match(listed) { dd { (reason) } } @else { dd lang="en" { (listed.reason) } }
        }
    }
}

fn name_check_results(checked: &pb::CheckNameResponse) -> Markup {
    let hits: Vec<_> = checked.checks.iter().flat_map(|check| &check.hits).collect();
    let omitted: u32 = checked.checks.iter().map(|check| check.omitted).sum();
    html! {
        p role="status" { b { (say!("hits-found", count = hits.len() + omitted as usize)) } }
        ul.entries { @for hit in hits { li { p { (match_score_tag(hit)) } dl.kv { (listed_entry_rows(hit)) } } } }
        @if omitted > 0 { p.m { (say!("and-more", count = omitted)) } }
    }
}

fn watchlist_summary(list: &pb::Watchlist) -> Markup {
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
            (say!("hits-list-facts", count = list.entries, date = short_date(list.imported_at_ms), who = person_name(&list.imported_by)))
        }
    }
}
