//! The bill of lading page, with the bill's containers and holds. Also renders the case page's list of containers on
//! the same bills, shown after a find.

use std::collections::BTreeSet;

use axum::Router;
use axum::extract::Path;
use axum::response::Response;
use axum::routing::get;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::{Code, Status};

use crate::api_client::ApiClient;
use crate::controls::{FRESH, address, bill_address, forbidden, notice};
use crate::frame::{Frame, View, failed, refused, said};
use crate::language::say;
use crate::{Backend, search, targeting};

const READ: &str = "VisitService/GetBill";
/// Maximum number of a case's bills to look up after a find. Master bills take priority.
const RELATED_BILLS_MAX: usize = 20;

pub(crate) fn routes() -> Router<Backend> {
    Router::new().route("/bills/{bill}", get(page))
}

async fn load(api: &ApiClient, bill: &str, page: &str) -> Result<pb::GetBillResponse, Status> {
    let request = pb::GetBillRequest {
        bill: bill.to_owned(),
        page_token: page.to_owned(),
        consistency: FRESH,
    };
    Ok(api.visits().get_bill(request).await?.into_inner())
}

async fn page(api: ApiClient, frame: Frame, Path(bill): Path<String>) -> Response {
    if !frame.may(READ) {
        return forbidden(&frame, View::Vessels, &say!("visit-bill"));
    }
    let found = match load(&api, &bill, frame.parameter("page")).await {
        Ok(found) => found,
        Err(status) if status.code() == Code::InvalidArgument => return refused(&status, "/search"),
        Err(status) => return failed(&status),
    };
    let title = format!("{} {}", say!("visit-bill"), found.bill);
    frame.page(View::Vessels, &title, "", &content(&frame, &title, &found))
}

fn content(frame: &Frame, title: &str, found: &pb::GetBillResponse) -> Markup {
    let confirmation = match frame.parameter("done") {
        "bill-held" => Some(say!("bill-done-held")),
        "requested" => Some(say!("approvals-done-requested")),
        "rejected" => Some(say!("approvals-done-rejected")),
        "approved" => Some(say!("approvals-done")),
        _ => None,
    };
    let next = address(&bill_address(&found.bill), &[("page", &found.next_page_token)]);
    html! {
        (notice(confirmation))
        h1.free { (title) }
        @if found.in_port.is_empty() && found.left.is_empty() { p.caution { (say!("bill-unknown")) } }
        div.desk {
            div {
                @if !found.holds.is_empty() {
                    section.rule #holds { header { h2 { (say!("bill-holds")) } } (targeting::hold_list(frame, &found.holds, &[])) }
                }
                @for (id, title, results) in [("in-port", say!("bill-in-port"), &found.in_port), ("left", say!("bill-left"), &found.left)] {
                    section.rule id=(id) {
                        header { h2 { (title) } }
                        @if results.is_empty() { p.m { (say!("bill-none")) } } @else { (search::results(results)) }
                    }
                }
                @if !found.next_page_token.is_empty() { p.gap { a.btn href=(next) { (say!("lookup-older")) } } }
            }
            div { (targeting::bill_hold_form(frame, &found.bill)) }
        }
    }
}

/// Renders the other containers on the case's bills, if the case has a find or a seizure.
pub(crate) async fn related(api: &ApiClient, frame: &Frame, case: &pb::Inspection) -> Markup {
    let seized = case
        .adjudications
        .last()
        .is_some_and(|one| one.ruling() == pb::Ruling::Seize);
    let found = seized || case.examination() == pb::inspection::ExaminationResult::Found;
    let routing = case.visit.iter().filter_map(|visit| visit.routing.as_ref());
    let mut bills = Vec::from_iter(routing.flat_map(|routing| &routing.bills));
    if !found || bills.is_empty() || !frame.may(READ) {
        return Markup::default();
    }
    bills.sort_by_key(|bill| bill.house);
    let (mut pages, mut failure) = (Vec::new(), None);
    for bill in bills.iter().take(RELATED_BILLS_MAX) {
        match load(api, &bill.number, "").await {
            Ok(page) => pages.push(page),
            Err(status) => {
                failure = Some(status);
                break;
            }
        }
    }
    let complete = pages.len() == bills.len() && pages.iter().all(|page| page.next_page_token.is_empty());
    html! {
        section.rule #same-bill {
            header { h2 { (say!("bill-related")) } }
            @if let Some(status) = &failure { p role="alert" { (said(status)) } }
            (others(case.number, pages, complete))
        }
    }
}

fn others(own: u64, pages: Vec<pb::GetBillResponse>, complete: bool) -> Markup {
    let mut seen = BTreeSet::from([own]);
    let mut is_new = |one: &pb::SearchResult| one.inspection.as_ref().is_some_and(|case| seen.insert(case.number));
    let (mut in_port, mut left) = (Vec::new(), Vec::new());
    for page in pages {
        in_port.extend(page.in_port.into_iter().filter(&mut is_new));
        left.extend(page.left.into_iter().filter(&mut is_new));
    }
    html! {
        @if !complete { p.caution { (say!("bill-related-incomplete")) } }
        @else if in_port.is_empty() && left.is_empty() { p.m { (say!("bill-none")) } }
        @for (title, results) in [(say!("bill-left"), &left), (say!("bill-in-port"), &in_port)] {
            @if !results.is_empty() { h3.gap { (title) } (search::results(results)) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bill(in_port: &[u64], left: &[u64]) -> pb::GetBillResponse {
        let result = |number: &u64| pb::SearchResult {
            inspection: Some(pb::Inspection {
                number: *number,
                ..Default::default()
            }),
            ..Default::default()
        };
        pb::GetBillResponse {
            bill: "B1".to_owned(),
            in_port: in_port.iter().map(result).collect(),
            left: left.iter().map(result).collect(),
            ..Default::default()
        }
    }

    #[test]
    fn a_find_lists_each_other_container_once_and_never_calls_a_partial_list_empty() {
        let shown = others(1, vec![bill(&[1, 2], &[3]), bill(&[2], &[])], true).into_string();
        let links = ["/case/1\"", "/case/2\"", "/case/3\""].map(|link| shown.matches(link).count());
        assert_eq!(links, [0, 1, 1], "{shown}");
        let partial = others(1, Vec::new(), false).into_string();
        assert!(partial.contains("incomplete") && !partial.contains("None"), "{partial}");
    }

    #[test]
    fn an_unknown_bill_warns_and_can_be_held_by_those_who_may() {
        let shown = |methods: &[&str]| {
            let mut frame = Frame::of("", methods);
            frame.status.cluster_version = 4;
            content(&frame, "B1", &bill(&[], &[])).into_string()
        };
        let officer = shown(&["TargetingService/PlaceHold"]);
        assert!(
            officer.contains("Check the number") && officer.contains("name=\"bill\" value=\"B1\""),
            "{officer}"
        );
        assert!(!shown(&[]).contains("<form"));
    }
}
