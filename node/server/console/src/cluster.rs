//! The cluster page: a table that compares the status of all nodes.

use axum::extract::{Form, Path};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::actor_key::Key;

use crate::api_client::ApiClient;
use crate::form::Fields;
use crate::formatting::{format_duration, hex, index_progress};
use crate::frame::{Frame, View, refusal_page};
use crate::language::say;

pub(crate) async fn page(frame: Frame) -> Response {
    frame.page(View::Cluster, &say!("cluster"), "/live/cluster", &render_nodes(&frame))
}

pub(crate) async fn live(frame: Frame) -> Response {
    html! { (frame.live_fragments()) (render_nodes(&frame)) }.into_response()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NodeAction {
    Drain,
    Undrain,
    MakeLeader,
    /// Only in the demo.
    Kill,
}

impl NodeAction {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "drain" => Some(Self::Drain),
            "undrain" => Some(Self::Undrain),
            "lead" => Some(Self::MakeLeader),
            "kill" => Some(Self::Kill),
            _ => None,
        }
    }
}

/// Drains or undrains a node, transfers leadership to it, or asks the demo to kill it.
pub(crate) async fn apply_node_action(
    api: ApiClient,
    frame: Frame,
    Path((node, action)): Path<(u64, String)>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let context = frame.request_context(Fields(fields).get("request"), "");
    let mut cluster = api.cluster();
    let parsed = NodeAction::parse(&action);
    let back = if parsed == Some(NodeAction::Kill) {
        "/lanes"
    } else {
        "/cluster"
    };
    let result = match parsed {
        Some(NodeAction::Kill) => crate::lanes::request_kill(api, &frame, context, node).await,
        Some(NodeAction::Drain) => cluster
            .drain_node(pb::DrainNodeRequest { context, node })
            .await
            .map(drop),
        Some(NodeAction::Undrain) => cluster
            .undrain_node(pb::UndrainNodeRequest { context, node })
            .await
            .map(drop),
        Some(NodeAction::MakeLeader) => {
            let node = Some(node);
            // Do not retry: if another node won the election, a retry would force it to step down.
            api.without_retries()
                .cluster()
                .transfer_leader(pb::TransferLeaderRequest { context, node })
                .await
                .map(drop)
        }
        None => Err(tonic::Status::not_found(format!("{action:?} is not a node action"))),
    };
    match result {
        Ok(()) => Redirect::to(back).into_response(),
        Err(status) => refusal_page(&status, back),
    }
}

/// Renders one node's cell in a table row.
type CellRenderer<'a> = Box<dyn Fn(&pb::Node) -> Markup + 'a>;

fn render_nodes(frame: &Frame) -> Markup {
    let status = &frame.status;
    let up = status.nodes.iter().filter(|node| node.up).count();
    let lanes = |id: u64| {
        let lanes = status
            .placements
            .iter()
            .filter(|placement| placement.node == id && placement.live);
        let lanes = lanes.filter_map(|placement| match placement.key.as_ref()?.key.as_ref()? {
            Key::Lane(lane) => Some(lane.to_string()),
            _ => None,
        });
        lanes.collect::<Vec<_>>().join(", ")
    };
    let max_log_size = status.nodes.iter().map(|node| node.log_size).max().unwrap_or(0);
    let rows: Vec<(String, CellRenderer<'_>)> = vec![
        (
            say!("role"),
            Box::new(|node| {
                html! {
                    @if !node.up { b.late { (say!("does-not-answer")) } }
                    @else if status.leader == Some(node.id) { b { (say!("leader")) } }
                    @else if node.standby.is_some() { (say!("standby")) }
                    @else if node.drained { b.soon { (say!("out-of-service")) } }
                    @else { (say!("follower")) }
                    " " span.m { (say!("term", number = node.term)) }
                }
            }),
        ),
        (
            say!("last-heard"),
            Box::new(|node| {
                html! {
                    @match node.heartbeat_age_ms {
                        _ if node.id == status.answering_node => (say!("answers-this-page")),
                        Some(age) if age < 1000 => (say!("so-long-ago", time = format!("{age} ms"))),
                        Some(age) => (say!("so-long-ago", time = format_duration(age))),
                        None => (say!("never")),
                    }
                }
            }),
        ),
        (
            say!("log"),
            Box::new(|node| {
                html! {
                    (say!("log-entries", count = node.log_size))
                    @if node.log_size < max_log_size { " " span.m { (say!("entries-behind", count = max_log_size - node.log_size)) } }
                }
            }),
        ),
        (
            say!("indexes"),
            Box::new(|node| {
                html! {
                    @if !node.building_indexes.is_empty() { b.soon { (index_progress(&node.building_indexes)) } }
                    @else if node.up { (say!("indexes-built")) }
                }
            }),
        ),
        (
            say!("root-of-the-log"),
            Box::new(|node| html! { code { (hex(&node.root[..node.root.len().min(6)])) } }),
        ),
        (
            say!("clock"),
            Box::new(|node| {
                html! {
                    @match node.clock_error_ms {
                        Some(error) if error.abs() > 2_000 => b.late { (say!("so-much-off", time = format!("{error} ms"))) },
                        Some(error) => (say!("so-much-off", time = format!("{error} ms"))),
                        None => span.m { (say!("not-known")) },
                    }
                }
            }),
        ),
        (say!("runs-lanes"), Box::new(|node| html! { (lanes(node.id)) })),
        (
            say!("actors"),
            Box::new(|node| html! { (node.load.map_or(0, |load| load.actors)) }),
        ),
        (
            say!("devices"),
            Box::new(|node| html! { (node.load.map_or(0, |load| load.devices)) }),
        ),
        (
            say!("memory"),
            Box::new(|node| html! { (node.load.map_or(0, |load| load.memory_bytes) / 1_000_000) " MB" }),
        ),
        (
            say!("disk"),
            Box::new(
                |node| html! { (node.load.map_or(0, |load| load.disk_free_bytes) / 1_000_000_000) " GB " (say!("disk-free")) },
            ),
        ),
    ];
    html! {
        div #nodes {
            h1 {
                @if up == status.nodes.len() { (say!("all-nodes-work", count = up)) } @else { (say!("some-nodes-work", up = up, count = status.nodes.len())) }
            }
            p.m {
                @match status.leader { Some(leader) => (say!("node-leads", node = leader)), None => (say!("nobody-leads")) }
                " " (say!("cluster-version", number = status.cluster_version))
            }
            section.wide.gap tabindex="0" aria-label=(say!("cluster")) {
                table.cmp aria-label=(say!("nodes-side-by-side")) {
                    thead {
                        tr {
                            td {}
                            @for node in &status.nodes { th scope="col" { (say!("node-number", node = node.id)) " " span.s.m { (node.address) } } }
                        }
                    }
                    tbody {
                        @for (name, render_cell) in &rows {
                            tr { th scope="row" { (name) } @for node in &status.nodes { td { (render_cell(node)) } } }
                        }
                        @if frame.may_call("ClusterService/DrainNode") {
                            tr {
                                th scope="row" { span.vh { (say!("change")) } }
                                @for node in &status.nodes { td { (actions(status, node)) } }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn actions(status: &pb::GetStatusResponse, node: &pb::Node) -> Markup {
    let (drain_operation, caption) = if node.drained {
        ("undrain", say!("put-into-service"))
    } else {
        ("drain", say!("take-out-of-service"))
    };
    let form = |operation: &str, caption: &str| {
        html! {
            form.inline method="post" action=(format!("/cluster/{}/{operation}", node.id)) {
                // The request ID is stable until the node's state changes, so submitting twice is idempotent.
                input type="hidden" name="request" value=(format!("{operation}-{}-{}-{}", node.id, node.boot, node.since_ms));
                button { (caption) }
            }
        }
    };
    html! {
        (form(drain_operation, &caption)) " "
        @if node.up && node.voter && !node.drained && status.leader != Some(node.id) { (form("lead", &say!("make-leader"))) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_action_does_not_transfer_leadership() {
        assert_eq!(NodeAction::parse("lead"), Some(NodeAction::MakeLeader));
        assert_eq!(NodeAction::parse("unknown"), None);
    }
}
