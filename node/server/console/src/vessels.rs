//! Vessel call pages: the list of calls with open inspections, and the containers of a single call.

use axum::Router;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Code;

use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::{
    READ_AFTER_WRITE, VESSEL_CALL_PATH, bill_link, case_link, forbidden, url_with_query, vessel_call_search_url,
};
use crate::formatting::{direction_label, format_number, time, vessel_call_name};
use crate::frame::{Frame, View, load_error_page, refusal_page};
use crate::language::say;
use crate::verdict;

const LIST_METHOD: &str = "VisitService/ListVesselCalls";
const CONTAINERS_PER_PAGE: u32 = 200;
const MAX_BILLS_PER_ROW: usize = 2;

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route("/vessels", get(list_page))
        .route(VESSEL_CALL_PATH, get(call_page))
}

async fn list_page(api: ApiClient, frame: Frame) -> Response {
    if !frame.may_call(LIST_METHOD) {
        return forbidden(&frame, View::Vessels, &say!("view-vessels"));
    }
    render_list(&api, &frame, frame.query_param("vessel"), None).await
}

/// Renders the list of calls. `problem` explains why the list is shown instead of a requested call.
async fn render_list(api: &ApiClient, frame: &Frame, vessel: &str, problem: Option<(StatusCode, String)>) -> Response {
    let terminal = frame.query_param("terminal");
    let request = pb::ListVesselCallsRequest {
        vessel: vessel.to_owned(),
        terminal: terminal.to_owned(),
        consistency: READ_AFTER_WRITE,
    };
    let response = match api.visits().list_vessel_calls(request).await {
        Ok(response) => response.into_inner(),
        Err(status) => return load_error_page(&status),
    };
    let content = html! {
        @if let Some((_, text)) = &problem { p.notice role="status" { (text) } }
        h1 { (say!("view-vessels")) }
        form.filters.gap method="get" action="/vessels" aria-label=(say!("lookup-filters")) {
            label { span { (say!("vessels-filter")) } input name="vessel" value=(vessel) maxlength="128" autocomplete="off"; }
            label { span { (say!("exams-terminal")) } input name="terminal" value=(terminal) maxlength="64" autocomplete="off"; }
            button { (say!("lookup-apply")) }
        }
        @if response.calls.is_empty() { p.gap { (say!("vessels-none")) } } @else { (calls_table(frame, &response.calls)) }
        @if response.truncated { p.caution { (say!("vessels-truncated")) } }
        p.s.m.gap { (say!("vessels-means")) }
    };
    let page = frame.page(View::Vessels, &say!("view-vessels"), "", &content);
    (problem.map_or(StatusCode::OK, |(code, _)| code), page).into_response()
}

fn counts(call: &pb::VesselCallSummary) -> [(String, String); 9] {
    [
        (say!("vessels-containers"), call.containers),
        (say!("vessels-expected"), call.expected),
        (progress_label(pb::CallProgress::WithoutManifest), call.without_manifest),
        (progress_label(pb::CallProgress::Screening), call.screening),
        (progress_label(pb::CallProgress::Selected), call.selected),
        (progress_label(pb::CallProgress::Held), call.held),
        (progress_label(pb::CallProgress::Released), call.released),
        // Shortlanded containers are missing from the discharge report. Overlanded ones were discharged, but were not
        // announced beforehand or have no declared goods.
        (say!("vessels-shortlanded"), call.shortlanded),
        (say!("vessels-overlanded"), call.overlanded),
    ]
    .map(|(name, count)| (name, format_number(count.into())))
}

fn progress_label(progress: pb::CallProgress) -> String {
    match progress {
        pb::CallProgress::WithoutManifest => say!("vessels-without-manifest"),
        pb::CallProgress::Screening => say!("vessels-screening"),
        pb::CallProgress::Selected => say!("vessels-selected"),
        pb::CallProgress::Held => say!("vessels-held"),
        pb::CallProgress::Released => say!("vessels-released"),
        pb::CallProgress::Unspecified => String::new(),
    }
}

fn calls_table(frame: &Frame, calls: &[pb::VesselCallSummary]) -> Markup {
    let (terminal, arrives, departs) = (say!("exams-terminal"), say!("call-arrives"), say!("call-departs"));
    html! {
        table.stack.compact.calls.gap #calls {
            thead {
                tr {
                    th { (say!("vessels-call")) } th { (terminal) } th { (arrives) } th { (departs) }
                    @for (name, _) in counts(&pb::VesselCallSummary::default()) { th.r { (name) } }
                }
            }
            tbody {
                @for summary in calls {
                    @let call = summary.call.clone().unwrap_or_default();
                    tr {
                        td { a href=(url_with_query(VESSEL_CALL_PATH, &[("vessel", &summary.id), ("terminal", &summary.terminal)])) { (vessel_call_name(&call)) } }
                        td data-label=(terminal) { (summary.terminal) }
                        td data-label=(arrives) { @if let Some(at) = call.arrives_at_ms { (time(at, frame.now())) } }
                        td data-label=(departs) { @if let Some(at) = call.departs_at_ms { (time(at, frame.now())) } }
                        @for (name, count) in counts(summary) { td.r data-label=(name) { (count) } }
                    }
                }
            }
        }
    }
}

async fn call_page(api: ApiClient, frame: Frame) -> Response {
    if !frame.may_call("VisitService/GetVesselCall") {
        return forbidden(&frame, View::Vessels, &say!("view-vessels"));
    }
    let vessel = frame.query_param("vessel");
    let request = pb::GetVesselCallRequest {
        vessel: vessel.to_owned(),
        terminal: frame.query_param("terminal").to_owned(),
        page_size: CONTAINERS_PER_PAGE,
        page_token: frame.query_param("page").to_owned(),
        consistency: READ_AFTER_WRITE,
        progress: match frame.query_param("progress") {
            "" => 0,
            name => pb::CallProgress::from_str_name(name).map_or(-1, i32::from),
        },
        text: frame.query_param("text").to_owned(),
        order_by: sort_order(&frame).to_owned(),
    };
    let (vessel, problem) = match api.visits().get_vessel_call(request).await {
        Ok(response) => {
            let summary = response.get_ref().call.clone().unwrap_or_default();
            let title = summary.call.as_ref().map(vessel_call_name).unwrap_or_default();
            return frame.page(
                View::Vessels,
                &title,
                "",
                &call_details(&frame, &summary, response.get_ref()),
            );
        }
        Err(status) if status.code() == Code::NotFound => ("", (StatusCode::NOT_FOUND, say!("vessels-unknown"))),
        Err(status)
            if ["(text)", "(progress)", "(order_by)"]
                .iter()
                .any(|field| status.message().contains(field)) =>
        {
            return refusal_page(&status, &url_with_query(VESSEL_CALL_PATH, &[("vessel", vessel)]));
        }
        Err(status) if status.code() == Code::InvalidArgument => (vessel, (StatusCode::OK, say!("vessels-choose"))),
        Err(status) => return load_error_page(&status),
    };
    render_list(&api, &frame, vessel, Some(problem)).await
}

fn sort_order(frame: &Frame) -> &str {
    match frame.query_param("order") {
        "" => "status",
        order => order,
    }
}

fn filters(frame: &Frame, call: &pb::VesselCallSummary, matching: u32) -> Markup {
    use pb::CallProgress::{Held, Released, Screening, Selected, WithoutManifest};
    html! {
        form.filters.gap method="get" action=(VESSEL_CALL_PATH) aria-label=(say!("lookup-filters")) {
            @for (name, value) in [("vessel", call.id.as_str()), ("terminal", call.terminal.as_str()), ("order", sort_order(frame))] {
                input type="hidden" name=(name) value=(value);
            }
            label.double { span { (say!("vessels-text")) } input name="text" value=(frame.query_param("text")) maxlength="64" autocomplete="off"; }
            label {
                span { (say!("vessels-progress")) }
                select name="progress" {
                    option value="" { (say!("lookup-any")) }
                    @for choice in [Held, WithoutManifest, Screening, Selected, Released] {
                        option value=(choice.as_str_name()) selected[choice.as_str_name() == frame.query_param("progress")] { (progress_label(choice)) }
                    }
                }
            }
            button { (say!("queue-filter")) }
            p.m #matching { (say!("vessels-matching", count = matching, all = call.containers)) }
        }
    }
}

fn call_details(frame: &Frame, summary: &pb::VesselCallSummary, response: &pb::GetVesselCallResponse) -> Markup {
    let call = summary.call.clone().unwrap_or_default();
    let link = |order: &str, page: &str| {
        let mut query = vec![
            ("vessel", summary.id.as_str()),
            ("terminal", summary.terminal.as_str()),
            ("order", order),
            ("page", page),
        ];
        query.extend(["text", "progress"].map(|name| (name, frame.query_param(name))));
        url_with_query(VESSEL_CALL_PATH, &query)
    };
    let sortable_header = |column: &str, title: String| {
        html! {
            th aria-sort=[(column == sort_order(frame)).then_some("ascending")] {
                a href=(link(column, "")) { (title) }
            }
        }
    };
    html! {
        header.page-head {
            h1.free { (vessel_call_name(&call)) }
            @if frame.may_call("SearchService/SearchInspections") { a.btn href=(vessel_call_search_url(&call)) { (say!("vessels-all-containers")) } }
        }
        dl.facts {
            @if !call.vessel_id.is_empty() { div { dt { (say!("call-vessel-id")) } dd { (call.vessel_id) } } }
            div { dt { (say!("exams-terminal")) } dd { (summary.terminal) } }
            @if let Some(at) = call.arrives_at_ms { div { dt { (say!("call-arrives")) } dd { (time(at, frame.now())) } } }
            @if let Some(at) = call.departs_at_ms { div { dt { (say!("call-departs")) } dd { (time(at, frame.now())) } } }
        }
        dl.totals { @for (name, count) in counts(summary) { div { dt { (name) } dd { (count) } } } }
        (filters(frame, summary, response.matching))
        table.stack.compact.hitlist.gap #containers {
            thead {
                tr {
                    (sortable_header("container", say!("holds-container")))
                        (sortable_header("status", say!("vessels-status")))
                    (sortable_header("goods", say!("goods"))) th { (say!("visit-arrival")) }
                    th { (say!("vessels-move")) } th { (say!("visit-direction")) } th { (say!("visit-bills")) }
                }
            }
            tbody { @for container in &response.containers { (row(container)) } }
        }
        @if !response.next_page_token.is_empty() { p.gap { a.btn href=(link(sort_order(frame), &response.next_page_token)) { (say!("input-next-page")) } } }
    }
}

fn row(container: &pb::CallContainer) -> Markup {
    let case = container.inspection.clone().unwrap_or_default();
    let routing = case.visit.clone().and_then(|visit| visit.routing).unwrap_or_default();
    html! {
        tr {
            td { (case_link(&case.equipment_id, Some(case.number))) }
            td { @if container.progress() == pb::CallProgress::Held { (verdict::headline_sentence(&case)) } @else { (progress_label(container.progress())) } }
            td { @if container.goods == "empty" { (say!("documents-empty")) } @else { (container.goods) } }
            td {
                @if container.shortlanded { b { (say!("vessels-shortlanded")) } }
                @else if container.overlanded { b { (say!("vessels-overlanded")) } }
                @else if container.expected { (say!("vessels-expected")) }
                @else { (say!("vessels-arrived")) }
            }
            td { @if container.outbound { (say!("vessels-outbound")) } @else { (say!("vessels-inbound")) } }
            td { (direction_label(routing.direction())) }
            td {
                @for bill in routing.bills.iter().take(MAX_BILLS_PER_ROW) { (bill_link(&bill.number)) " " }
                @if routing.bills.len() > MAX_BILLS_PER_ROW { "…" }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn call_row_shows_counts_link_and_escaped_name() {
        let call = pb::VesselCallSummary {
            call: Some(pb::VesselCall {
                vessel_name: "<b>Star".to_owned(),
                voyage: "042W".to_owned(),
                ..Default::default()
            }),
            terminal: "T1".to_owned(),
            without_manifest: 1_200,
            held: 3,
            id: "#7".to_owned(),
            ..Default::default()
        };
        let html = in_german(|| calls_table(&Frame::for_test("person/ana", &[]), &[call])).into_string();
        for part in [
            "vessel=%237&amp;terminal=T1\">&lt;b&gt;Star 042W<",
            "\"Ohne Manifest\">1.200<",
            "\"Angehalten\">3<",
        ] {
            assert!(html.contains(part), "{part}: {html}");
        }
    }

    #[test]
    fn seized_container_row_shows_status_find_and_goods() {
        let mut container = pb::CallContainer {
            progress: pb::CallProgress::Held.into(),
            goods: "<bananas>".to_owned(),
            ..Default::default()
        };
        let headline = container
            .inspection
            .get_or_insert_default()
            .headline
            .get_or_insert_default();
        headline.set_status(pb::headline::Status::Seized);
        headline.finds.push(pb::headline::Find {
            goods: "cocaine".to_owned(),
            ..Default::default()
        });
        let html = row(&container).into_string();
        assert!(
            html.contains("Seized.</b> Found: cocaine.</td><td>&lt;bananas&gt;"),
            "{html}"
        );
    }
}
