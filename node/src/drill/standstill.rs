//! Measures how long the port's real lanes stall during a drill. A lane can stall even while the cluster accepts
//! writes.

use std::collections::BTreeMap;
use std::time::Duration;

use portcullis_config::Holds;
use portcullis_proto::v1;
use tokio::time::{Instant, sleep};

use super::faults::Faults;
use super::report::{Check, seconds};
use super::{gateway, ms};
use crate::exercise::TERMINAL;

const LOOK: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(super) struct Standstill {
    /// When each open lane was last seen with a node and all of its devices. Lanes that were never healthy are omitted,
    /// because the drill did not cause their outage.
    whole: BTreeMap<u32, Instant>,
    /// The longest stall so far, and its lane.
    longest: Option<(Duration, u32)>,
}

impl Standstill {
    /// Polls the lanes until one has stalled for longer than `limit`, then returns the reason for aborting the drill.
    pub(super) async fn watch(&mut self, faults: &Faults<'_>, bearable: Duration) -> String {
        let request = v1::ListLanesRequest {
            consistency: v1::Consistency::Local.into(),
            ..v1::ListLanesRequest::default()
        };
        loop {
            if let Some(member) = faults.members.0.iter().find(|member| !faults.hurts(member.id))
                && let Ok(list) = member.ask(&request).await
            {
                list.lanes.iter().for_each(|lane| self.see(lane, Instant::now()));
            }
            if let Some((time, lane)) = self.longest.filter(|(time, _)| *time > bearable) {
                return format!(
                    "lane-{lane} has been without a node or a device for {}",
                    seconds(ms(time))
                );
            }
            sleep(LOOK).await;
        }
    }

    fn see(&mut self, lane: &v1::Lane, now: Instant) {
        let Some(id) = lane
            .definition
            .as_ref()
            .filter(|defined| defined.terminal != TERMINAL && defined.terminal != gateway::NAME)
            .map(|defined| defined.lane)
        else {
            return;
        };
        // A quiet scanner may just have no traffic.
        let is_down = |scanner: &v1::LaneScanner| {
            matches!(
                scanner.state(),
                v1::ScannerState::GatewaySilent | v1::ScannerState::FolderUnreadable
            )
        };
        if !lane.open {
            self.whole.remove(&id);
        } else if lane.node.is_some() && lane.absent.is_empty() && !lane.scanners.iter().any(is_down) {
            self.whole.insert(id, now);
        } else {
            self.longest = self.longest.max(self.whole.get(&id).map(|since| (now - *since, id)));
        }
    }

    /// Checks the longest stall against the drill's limit. Returns `None` if the port has no working lane.
    pub(super) fn check(&self, holds: &Holds) -> Option<Check> {
        let most = holds.lane_stands_at_most_s;
        let (held, found) = match self.longest {
            None if self.whole.is_empty() => return None,
            None => (true, format!("none of {} was seen without", self.whole.len())),
            Some((time, lane)) => (
                time <= Duration::from_secs(most.into()),
                format!(
                    "lane-{lane} was without for {}; {most} s are allowed",
                    seconds(ms(time))
                ),
            ),
        };
        Some(Check::new("The port's lanes had a node and their devices", held, found))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lane_stands_still_without_its_gateway_but_not_without_traffic() {
        let (mut standstill, start) = (Standstill::default(), Instant::now());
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
            standstill.see(&lane, start + Duration::from_secs(second));
        }
        assert_eq!(standstill.longest, Some((Duration::from_secs(1), 0)));
    }
}
