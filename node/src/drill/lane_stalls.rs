//! Measures how long the port's real lanes stall during a drill. A lane can stall even while the cluster accepts
//! writes.

use std::collections::BTreeMap;
use std::time::Duration;

use portcullis_config::DrillInvariants;
use portcullis_proto::v1;
use tokio::time::{Instant, sleep};

use super::faults::FaultInjector;
use super::report::{Check, format_seconds};
use super::{gateway, to_millis};
use crate::exercise::TERMINAL;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(super) struct LaneStallMonitor {
    /// When each open lane was last seen healthy: hosted by a node, with all of its devices attached. Lanes that were
    /// never healthy are omitted, because the drill did not cause their outage.
    last_healthy: BTreeMap<u32, Instant>,
    /// The longest stall so far, and its lane.
    longest_stall: Option<(Duration, u32)>,
}

impl LaneStallMonitor {
    /// Polls the lanes until one has stalled for longer than `limit`, then returns the reason for aborting the drill.
    pub(super) async fn watch(&mut self, injector: &FaultInjector<'_>, limit: Duration) -> String {
        let request = v1::ListLanesRequest {
            consistency: v1::Consistency::Local.into(),
            ..v1::ListLanesRequest::default()
        };
        loop {
            if let Some(member) = injector
                .members
                .0
                .iter()
                .find(|member| !injector.has_taken_down(member.id))
                && let Ok(list) = member.call(&request).await
            {
                for lane in &list.lanes {
                    let number = lane.definition.as_ref().map_or(0, |definition| definition.lane);
                    // A device that the drill has failed has a check of its own.
                    if injector.has_failed_device_of(number) {
                        self.last_healthy.remove(&number);
                    } else {
                        self.observe(lane, Instant::now());
                    }
                }
            }
            if let Some((time, lane)) = self.longest_stall.filter(|(time, _)| *time > limit) {
                return format!(
                    "lane-{lane} has been without a node or a device for {}",
                    format_seconds(to_millis(time))
                );
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn observe(&mut self, lane: &v1::Lane, now: Instant) {
        let Some(id) = lane
            .definition
            .as_ref()
            .filter(|definition| definition.terminal != TERMINAL && definition.terminal != gateway::NAME)
            .map(|definition| definition.lane)
        else {
            return;
        };
        // `ScannerState::Quiet` does not count as down, because the scanner may just have no traffic.
        let is_down = |scanner: &v1::LaneScanner| {
            matches!(
                scanner.state(),
                v1::ScannerState::GatewaySilent | v1::ScannerState::FolderUnreadable
            )
        };
        if !lane.open {
            self.last_healthy.remove(&id);
        } else if lane.node.is_some() && lane.absent.is_empty() && !lane.scanners.iter().any(is_down) {
            self.last_healthy.insert(id, now);
        } else {
            self.longest_stall = self
                .longest_stall
                .max(self.last_healthy.get(&id).map(|since| (now - *since, id)));
        }
    }

    /// Checks the longest stall against the drill's limit. Returns `None` if the port has no working lane.
    pub(super) fn check(&self, limits: &DrillInvariants) -> Option<Check> {
        let max_stall_s = limits.lane_stands_at_most_s;
        let (passed, found) = match self.longest_stall {
            None if self.last_healthy.is_empty() => return None,
            None => (true, format!("none of {} was seen without", self.last_healthy.len())),
            Some((time, lane)) => (
                time <= Duration::from_secs(max_stall_s.into()),
                format!(
                    "lane-{lane} was without for {}; {max_stall_s} s are allowed",
                    format_seconds(to_millis(time))
                ),
            ),
        };
        Some(Check::new(
            "The port's lanes had a node and their devices",
            passed,
            found,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_gateway_counts_as_a_stall_but_idle_scanner_does_not() {
        let (mut monitor, start) = (LaneStallMonitor::default(), Instant::now());
        let states = [
            v1::ScannerState::Ok,
            v1::ScannerState::Quiet,
            v1::ScannerState::GatewaySilent,
        ];
        for (second, state) in (0..).zip(states) {
            let lane = v1::Lane {
                definition: Some(v1::LaneDefinition::default()),
                open: true,
                node: Some(1),
                scanners: vec![v1::LaneScanner {
                    state: state.into(),
                    ..Default::default()
                }],
                ..Default::default()
            };
            monitor.observe(&lane, start + Duration::from_secs(second));
        }
        assert_eq!(monitor.longest_stall, Some((Duration::from_secs(1), 0)));
    }
}
