//! The nodes above the lane board, each with the lanes that it runs, and the demo's button that kills one.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::drill_service_client::DrillServiceClient;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::frame::Frame;
use crate::language::say;

/// An older heartbeat says nothing about a node's devices. Nodes send four a second by default, and the ledger records
/// a node as up for some seconds after its last one.
const HEARTBEAT_TTL_MS: u64 = 2_000;
/// The real time after which a drill expires if the demo has not ended it.
const DRILL_TTL_S: u64 = 120;
/// The longest drill that a node accepts, on the port's clock.
const MAX_DRILL_MS: u64 = 24 * 3_600_000;

/// Returns whether the node is known to work. Without a quorum no node is, because the replica may be stale.
pub(super) fn is_working(status: &pb::GetStatusResponse, id: u64) -> bool {
    let is_heard = |node: &pb::Node| {
        id == status.answering_node || node.heartbeat_age_ms.is_some_and(|age| age <= HEARTBEAT_TTL_MS)
    };
    status.has_quorum
        && status
            .nodes
            .iter()
            .any(|node| node.id == id && node.up && is_heard(node))
}

/// Returns whether the user may kill the node. The node that serves the page is spared, so that the board stays live.
pub(super) fn may_kill(frame: &Frame, id: u64) -> bool {
    frame.is_simulated()
        && frame.may_call("DrillService/BeginDrill")
        && frame.status.nodes.len() >= 3
        && id != frame.status.answering_node
}

/// Renders the nodes, unless there is only one.
pub(super) fn summary(frame: &Frame, lanes: &[pb::Lane]) -> Markup {
    let status = &frame.status;
    let lanes_on = |id: u64| {
        let hosted = lanes.iter().filter(|lane| lane.node == Some(id));
        Vec::from_iter(hosted.filter_map(|lane| Some(lane.definition.as_ref()?.lane.to_string())))
    };
    html! {
        div #hosts {
            @if status.nodes.len() > 1 {
                div.totals {
                    @for node in &status.nodes {
                        @let hosted = lanes_on(node.id);
                        @let works = is_working(status, node.id);
                        div id=(format!("host-{}", node.id)) {
                            b { (say!("node-number", node = node.id)) } " "
                            @if !node.up { span.late { (say!("does-not-answer")) } }
                            @else if !works { span.soon { (say!("board-unknown")) } }
                            @else if node.drained { span.soon { (say!("out-of-service")) } }
                            @else if !node.not_ready.is_empty() { span.soon { (say!("board-host-not-ready")) } }
                            @if works && status.drill.is_none() && may_kill(frame, node.id) { (kill_form(frame, node)) }
                            div.m {
                                @if hosted.is_empty() { (say!("board-no-lanes")) }
                                @else { (say!("board-lanes", count = hosted.len(), lanes = hosted.join(", "))) }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn kill_form(frame: &Frame, node: &pb::Node) -> Markup {
    html! {
        form.inline method="post" action=(format!("/cluster/{}/kill", node.id)) {
            // Stable for a minute of the port's clock: a double click is idempotent, and a refusal can be retried.
            input type="hidden" name="request" value=(format!("kill-{}-{}-{}", node.id, node.boot, frame.now() / 60_000));
            button.link { (say!("board-kill", node = node.id)) }
        }
    }
}

/// Begins a drill that asks `portcullis demo` to kill a node. The console injects no fault: the demo recognizes the
/// drill by its name, kills its own child process, restarts it, and ends the drill.
pub(crate) async fn request_kill(
    api: ApiClient,
    frame: &Frame,
    context: Option<pb::RequestContext>,
    node: u64,
) -> Result<(), Status> {
    if !may_kill(frame, node) || !frame.status.nodes.iter().any(|member| member.id == node) {
        return Err(Status::not_found(say!("board-kill-refused")));
    }
    let name = format!("demo-kill-node-{node}");
    let request = pb::BeginDrillRequest {
        context,
        plan: format!(
            "name = \"{name}\"\nabout = \"A visitor of the demo kills a node.\"\n\n\
             [[faults]]\non = \"node-{node}\"\ndoes = \"end\"\n\n\
             [holds]\nsilent_at_most_ms = 60000\nback_within_s = 60\n"
        ),
        name,
        // Real seconds times the clock speed in thousandths gives milliseconds on the port's clock.
        lasts_ms: (DRILL_TTL_S * u64::from(frame.status.port_speed_permille)).clamp(1, MAX_DRILL_MS),
    };
    DrillServiceClient::new(api).begin_drill(request).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::super::tests::{lane_on, three_nodes};
    use super::*;

    #[test]
    fn each_node_lists_its_lanes_and_a_silent_node_is_marked() {
        let mut frame = three_nodes(&[]);
        frame.status.nodes[1].heartbeat_age_ms = Some(HEARTBEAT_TTL_MS + 1);
        frame.status.nodes[2].up = false;
        let page = summary(&frame, &[lane_on(1, 1), lane_on(2, 2), lane_on(3, 1)]).into_string();
        let nodes = Vec::from_iter(page.split("id=\"host-").skip(1));
        assert!(nodes[0].contains("Lanes 1, 3") && !nodes[0].contains("<span"), "{page}");
        assert!(
            nodes[1].contains("Lane 2") && nodes[1].contains("Status unknown"),
            "{page}"
        );
        assert!(
            nodes[2].contains("No lanes") && nodes[2].contains("Not responding"),
            "{page}"
        );
    }

    #[test]
    fn only_a_simulated_port_offers_to_kill_the_other_nodes() {
        let killable = |methods: &[&str], speed_permille: u32| {
            let mut frame = three_nodes(methods);
            frame.status.port_speed_permille = speed_permille;
            let page = summary(&frame, &[]).into_string();
            [1, 2, 3].map(|node| page.contains(&format!("/cluster/{node}/kill")))
        };
        assert_eq!(killable(&["DrillService/BeginDrill"], 6000), [false, true, true]);
        assert_eq!(killable(&["DrillService/BeginDrill"], 1000), [false; 3]);
        assert_eq!(killable(&[], 6000), [false; 3]);
    }
}
