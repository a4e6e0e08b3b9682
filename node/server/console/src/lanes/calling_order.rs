//! Lists of a terminal's containers with their expected call-ups: the queue, and those that will miss their deadline.

use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::outlook::{OUTLOOK_METHOD, load_outlook};
use crate::api_client::ApiClient;
use crate::controls::{case_link, forbidden, url_with_query};
use crate::formatting::time;
use crate::frame::{Frame, View, load_error_page};
use crate::language::say;

pub(super) const PAGE_PATH: &str = "/lanes/queue";
/// The most containers that the node lists.
const MAX_CONTAINERS: u32 = 10_000;

/// Shows both lists in full.
pub(super) async fn page(api: ApiClient, frame: Frame) -> Response {
    let title = say!("calling-order");
    if !frame.may_call(OUTLOOK_METHOD) {
        return forbidden(&frame, View::Lanes, &title);
    }
    let request = pb::GetOutlookRequest {
        terminal: frame.query_param("terminal").to_owned(),
        containers_max: MAX_CONTAINERS,
        brief: true,
        ..Default::default()
    };
    let outlook = match load_outlook(api, request).await {
        Ok(outlook) => outlook,
        Err(status) => return load_error_page(&status),
    };
    let content = html! {
        h1 { (title) }
        p.m.out { (say!("calling-order-means")) }
        @for terminal in &outlook.terminals {
            @let missed = terminal.missed_count.unwrap_or_default().likely;
            @if !terminal.missed.is_empty() {
                section.rule { h2 { (terminal.terminal) ": " (say!("outlook-missed-list", count = missed)) } (table(&terminal.missed, outlook.now_ms)) }
            }
            section.rule { h2 { (terminal.terminal) ": " (say!("outlook-queue-list", count = terminal.waiting)) } (table(&terminal.queue, outlook.now_ms)) }
        }
    };
    frame.page(View::Lanes, &title, "", &content)
}

/// Renders the first containers of a list of `total`, with a link to the rest.
pub(super) fn excerpt(terminal: &str, containers: &[pb::QueuedContainer], total: u64, now: u64) -> Markup {
    html! {
        (table(containers, now))
        @if total > containers.len() as u64 {
            p { a href=(url_with_query(PAGE_PATH, &[("terminal", terminal)])) { (say!("calling-order-all", count = total)) } }
        }
    }
}

fn table(containers: &[pb::QueuedContainer], now: u64) -> Markup {
    html! {
        div.wide tabindex="0" role="group" aria-label=(say!("calling-order")) {
            table.calling-order {
                thead {
                    tr {
                        th { (say!("container")) } th { (say!("calling-order-priority")) } th { (say!("calling-order-ready")) }
                        th { (say!("calling-order-due")) } th { (say!("calling-order-called")) } th { (say!("lane")) } th { (say!("calling-order-remark")) }
                    }
                }
                tbody { @for container in containers { (row(container, now)) } }
            }
        }
    }
}

fn row(container: &pb::QueuedContainer, now: u64) -> Markup {
    html! {
        tr {
            td { (case_link(&container.equipment_id, Some(container.inspection))) }
            td { @if container.priority > 0 { (container.priority) } }
            td { (time(container.ready_at_ms, now)) }
            td { @if let Some(due) = container.due_at_ms { (time(due, now)) } }
            td { @if let Some(at) = container.called_at_ms { (time(at, now)) } @else { (say!("calling-order-later")) } }
            td { @if let Some(lane) = container.lane { (lane) } }
            td {
                @if container.late { span.soon { (say!("calling-order-late")) } " " }
                @if container.missed_call_ups > 0 { span.m { (say!("calling-order-absent", count = container.missed_call_ups)) } }
            }
        }
    }
}
