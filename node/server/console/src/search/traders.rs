//! Trader search by partial name, and the trader history page.

use axum::extract::Query;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::{Code, Status};

use crate::api_client::ApiClient;
use crate::controls::{case_link, forbidden, url_with_query};
use crate::form::Fields;
use crate::formatting::{format_number, time_element};
use crate::frame::{Frame, View, load_error_page, refusal_page};
use crate::input_format::short_date;
use crate::language::say;
use crate::selection::party_role_label;

pub(super) const SEARCH_METHOD: &str = "PrivacyService/SearchParties";
/// The API's limit on returned visits.
const MAX_VISITS: u32 = 200;

/// Returns the URL of a trader's history page.
pub(crate) fn trader_url(name: &str) -> String {
    url_with_query("/search/trader", &[("name", name)])
}

async fn search(
    api: &ApiClient,
    text: &str,
    limit: u32,
    visit_limit: u32,
) -> Result<pb::SearchPartiesResponse, Status> {
    let request = pb::SearchPartiesRequest {
        text: text.to_owned(),
        limit,
        visit_limit,
        ..Default::default()
    };
    Ok(api.privacy().search_parties(request).await?.into_inner())
}

/// Renders the matching traders. Returns `None` if there are no matches and all records could be searched.
pub(super) async fn result_group(api: &ApiClient, text: &str, filtered: bool) -> Result<Option<Markup>, Status> {
    let found = search(api, text, 20, 1).await?;
    let labels = [
        say!("trader-visits"),
        say!("trader-examined"),
        say!("trader-finds"),
        say!("trader-last"),
    ];
    Ok((!found.traders.is_empty() || found.unavailable_records > 0).then(|| {
        html! {
            section.rule #traders {
                header { h2.free { (say!("lookup-by-trader", text = text)) } }
                @if filtered { p.m { (say!("trader-unfiltered")) } }
                @if found.unavailable_records > 0 { p role="status" { b { (say!("trader-incomplete", count = found.unavailable_records)) } } }
                table.stack.hitlist {
                    thead { tr { th { (say!("trader-name")) } @for label in &labels { th { (label) } } } }
                    tbody {
                        @for trader in &found.traders {
                            @let counts = [trader.visit_count, trader.examined_count, trader.found_count];
                            tr {
                                td { a href=(trader_url(&trader.name)) { (trader.name) } }
                                @for (label, count) in labels.iter().zip(counts) { td data-label=(label) { (format_number(count.into())) } }
                                td.nw data-label=(labels[3]) { @if let Some(last) = trader.visits.first() { (short_date(last.declared_at_ms)) } }
                            }
                        }
                    }
                }
                @if found.truncated { p.m.gap { (say!("trader-more")) } }
            }
        }
    }))
}

pub(super) async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    let title = say!("trader-history");
    if !frame.may_call(SEARCH_METHOD) {
        return forbidden(&frame, View::Search, &title);
    }
    // A limit of 1 is enough, because an exact match is returned first.
    match search(&api, Fields(query).get("name"), 1, MAX_VISITS).await {
        Ok(found) => match found.traders.first() {
            Some(trader) => frame.page(View::Search, &title, "", &history(trader)),
            None => refusal_page(&Status::not_found(say!("trader-unknown")), "/search"),
        },
        Err(status) if status.code() == Code::InvalidArgument => refusal_page(&status, "/search"),
        Err(status) => load_error_page(&status),
    }
}

fn history(trader: &pb::Trader) -> Markup {
    let counts = [
        (say!("trader-visits"), trader.visit_count),
        (say!("trader-examined"), trader.examined_count),
        (say!("trader-finds"), trader.found_count),
    ];
    let (declared, examination) = (say!("lookup-announced"), say!("trader-examination"));
    html! {
        p.m { (say!("trader-history")) }
        h1.typed { (trader.name) }
        dl.totals { @for (label, count) in &counts { div { dt { (label) } dd { (format_number((*count).into())) } } } }
        section.rule #visits {
            header { h2 { (say!("trader-newest", count = trader.visits.len())) } }
            table.stack.hitlist {
                thead { tr { th { (say!("holds-container")) } th { (say!("trader-role")) } th { (say!("lookup-goods")) } th { (examination) } th { (declared) } } }
                tbody {
                    @for visit in &trader.visits {
                        tr {
                            td { (case_link(&visit.equipment_id, Some(visit.inspection))) }
                            td { (visit.roles().map(party_role_label).collect::<Vec<_>>().join(", ")) }
                            td { (visit.goods) }
                            td data-label=(examination) {
                                @match visit.found {
                                    Some(true) => b { (say!("exams-found")) },
                                    Some(false) => (say!("exams-nothing-found")),
                                    None => span.m { (say!("trader-not-examined")) },
                                }
                                @if visit.seized { " " b.tag.alert { (say!("lookup-seized")) } }
                            }
                            td.nw data-label=(declared) { (time_element(visit.declared_at_ms, &short_date(visit.declared_at_ms))) }
                        }
                    }
                }
            }
            p.s.m.gap { (say!("trader-means")) }
        }
    }
}
