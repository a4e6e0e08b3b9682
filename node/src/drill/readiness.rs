//! Checks invariant P18 during a drill: a node that the leader has declared down must stop reporting itself as ready.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use portcullis_proto::v1;
use tokio::time::{Instant, sleep};

use super::members::Members;
use super::ms;
use super::report::Check;

const LOOK: Duration = Duration::from_millis(500);
/// The node and the leader detect a failure at about the same time. The margin allows for a poll delayed by an
/// unresponsive node.
const ALLOWED: Duration = Duration::from_secs(5);

/// Tracks how long nodes report themselves as ready after being declared down.
#[derive(Debug, Default)]
pub(super) struct Readiness {
    /// When each down node was first seen to report itself as ready.
    since: BTreeMap<u64, Instant>,
    /// The longest false-ready period and its node ID. `None` until a down node has responded.
    longest: Option<(Duration, u64)>,
}

impl Readiness {
    /// Polls all nodes until the future is dropped.
    pub(super) async fn watch(&mut self, members: &Members) -> std::convert::Infallible {
        loop {
            let answers = join_all(members.0.iter().map(|member| member.ask(&v1::GetStatusRequest {}))).await;
            self.see(&answers.into_iter().flatten().collect::<Vec<_>>(), Instant::now());
            sleep(LOOK).await;
        }
    }

    fn see(&mut self, views: &[v1::GetStatusResponse], now: Instant) {
        let leaders = views
            .iter()
            .filter(|view| view.has_quorum && view.leader == Some(view.answering_node));
        let down: Vec<u64> = leaders
            .flat_map(|view| &view.nodes)
            .filter(|node| !node.up)
            .map(|node| node.id)
            .collect();
        let own = views
            .iter()
            .filter_map(|view| view.nodes.iter().find(|node| node.id == view.answering_node));
        // A binary before 0.3.0 does not report whether it is ready.
        let reporting = own
            .filter(|node| down.contains(&node.id) && !(node.program_version.is_empty() && node.not_ready.is_empty()));
        let before = std::mem::take(&mut self.since);
        for node in reporting {
            let since = before
                .get(&node.id)
                .copied()
                .filter(|_| node.not_ready.is_empty())
                .unwrap_or(now);
            if node.not_ready.is_empty() {
                self.since.insert(node.id, since);
            }
            self.longest = self.longest.max(Some((now - since, node.id)));
        }
    }

    /// Returns `None` if no node responded while it was declared down.
    pub(super) fn check(&self) -> Option<Check> {
        let (longest, node) = self.longest?;
        let found = format!(
            "node-{node} did for {} ms after it was declared down; {} ms are allowed",
            ms(longest),
            ms(ALLOWED)
        );
        Some(Check::new(
            "No node that could not serve said that it was ready",
            longest <= ALLOWED,
            found,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_is_down_and_goes_on_saying_ready_fails_the_drill() {
        let held = |not_ready: &str| {
            let view = |answering_node, node| v1::GetStatusResponse {
                has_quorum: true,
                leader: Some(1),
                answering_node,
                nodes: vec![node],
                ..Default::default()
            };
            let down = v1::Node {
                id: 2,
                ..Default::default()
            };
            let own = v1::Node {
                up: true,
                program_version: "0.3.0".to_owned(),
                not_ready: not_ready.to_owned(),
                ..down.clone()
            };
            let (mut readiness, began) = (Readiness::default(), Instant::now());
            assert!(readiness.check().is_none());
            for seconds in 0..7 {
                readiness.see(
                    &[view(1, down.clone()), view(2, own.clone())],
                    began + Duration::from_secs(seconds),
                );
            }
            readiness.check().unwrap().held
        };
        assert!(held("too few nodes answer") && !held(""));
    }
}
