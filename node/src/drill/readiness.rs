//! Checks during a drill that a node that the leader has declared down stops reporting itself as ready (invariant P18).

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use portcullis_proto::v1;
use tokio::time::{Instant, sleep};

use super::members::Members;
use super::report::Check;
use super::to_millis;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long a node may still report itself as ready after being declared down. The node and the leader detect a failure
/// at about the same time, so this period only allows for a poll delayed by an unresponsive node.
const GRACE_PERIOD: Duration = Duration::from_secs(5);

/// Tracks how long nodes report themselves as ready after being declared down.
#[derive(Debug, Default)]
pub(super) struct ReadinessMonitor {
    /// When each down node was first seen to report itself as ready.
    ready_since: BTreeMap<u64, Instant>,
    /// The longest time for which a down node kept reporting itself as ready, and that node's ID. `None` until a down
    /// node has responded.
    longest_false_ready: Option<(Duration, u64)>,
}

impl ReadinessMonitor {
    /// Polls all nodes until the future is dropped.
    pub(super) async fn watch(&mut self, members: &Members) -> std::convert::Infallible {
        loop {
            let responses = join_all(members.0.iter().map(|member| member.call(&v1::GetStatusRequest {}))).await;
            self.observe(&responses.into_iter().flatten().collect::<Vec<_>>(), Instant::now());
            sleep(POLL_INTERVAL).await;
        }
    }

    fn observe(&mut self, views: &[v1::GetStatusResponse], now: Instant) {
        let leaders = views
            .iter()
            .filter(|view| view.has_quorum && view.leader == Some(view.answering_node));
        let down: Vec<u64> = leaders
            .flat_map(|view| &view.nodes)
            .filter(|node| !node.up)
            .map(|node| node.id)
            .collect();
        let self_reports = views
            .iter()
            .filter_map(|view| view.nodes.iter().find(|node| node.id == view.answering_node));
        let down_node_reports = self_reports.filter(|node| down.contains(&node.id));
        let previous_ready_since = std::mem::take(&mut self.ready_since);
        for node in down_node_reports {
            let since = previous_ready_since
                .get(&node.id)
                .copied()
                .filter(|_| node.not_ready.is_empty())
                .unwrap_or(now);
            if node.not_ready.is_empty() {
                self.ready_since.insert(node.id, since);
            }
            self.longest_false_ready = self.longest_false_ready.max(Some((now - since, node.id)));
        }
    }

    /// Returns `None` if no node responded while it was declared down.
    pub(super) fn check(&self) -> Option<Check> {
        let (longest, node) = self.longest_false_ready?;
        let found = format!(
            "node-{node} did for {} ms after it was declared down; {} ms are allowed",
            to_millis(longest),
            to_millis(GRACE_PERIOD)
        );
        Some(Check::new(
            "No node that could not serve said that it was ready",
            longest <= GRACE_PERIOD,
            found,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn down_node_that_keeps_reporting_ready_fails_the_drill() {
        let passes = |not_ready: &str| {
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
            let self_report = v1::Node {
                up: true,
                not_ready: not_ready.to_owned(),
                ..down.clone()
            };
            let (mut readiness, began) = (ReadinessMonitor::default(), Instant::now());
            assert!(readiness.check().is_none());
            for seconds in 0..7 {
                readiness.observe(
                    &[view(1, down.clone()), view(2, self_report.clone())],
                    began + Duration::from_secs(seconds),
                );
            }
            readiness.check().unwrap().passed
        };
        assert!(passes("too few nodes answer") && !passes(""));
    }
}
