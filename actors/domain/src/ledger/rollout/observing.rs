//! Observe-only lanes, whose conclusions are proposals.

use crate::base::id::LaneId;
use crate::base::refusal::Refusal;
use crate::base::version::Rule;
use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger};
use crate::log::event::Event;
use crate::log::outcome::Answer;
use crate::screening::inspection::Inspection;

impl Ledger {
    /// Whether a lane records and proposes, and sends no barrier orders.
    pub fn is_observe_only(&self, lane: LaneId) -> bool {
        self.rollout.observing.contains_key(&lane)
    }

    /// Whether the conclusion about a container is only a proposal. A hold, an open gate entry or a rescan is binding on
    /// any lane: otherwise a driver could escape it by choosing the lane (P15). An unread image is not: it is read afterwards.
    pub(in crate::ledger) fn only_observes(&self, case: &Inspection) -> bool {
        let targeting = &case.targeting;
        let binding = targeting.hold.is_some() || targeting.review_due || targeting.examination_due;
        let binding = binding || (self.holds(Rule::ReleasesAreGated) && case.needs_more_than_analyst());
        if self.rollout.observing.is_empty() || binding || case.second_look.is_some() {
            return false;
        }
        let pass_lane = case.stage.lane().filter(|_| !case.is_before_pass());
        if self.holds(Rule::ScannersBelongToLanes) {
            // One enforcing lane is enough, or a driver could escape it by also passing an observe-only one.
            let mut lanes = case
                .scans
                .iter()
                .filter(|one| !one.detached)
                .map(|one| self.lane_of_scan(&one.scan));
            if !lanes.all(|lane| lane.is_some_and(|lane| self.is_observe_only(lane))) {
                return false;
            } else if pass_lane.is_none() && case.usable_scans().next().is_some() {
                return true;
            }
        }
        match pass_lane {
            Some(lane) => self.is_observe_only(lane),
            // All its passes were aborted. Before cluster version 6, it may also have been scanned by a scanner without a lane.
            None => {
                let mut lanes = self.lanes().filter(|(_, lane)| lane.spec.terminal == case.terminal);
                lanes.next().is_some_and(|(id, _)| self.is_observe_only(id))
                    && lanes.all(|(id, _)| self.is_observe_only(id))
            }
        }
    }

    pub(super) fn set_lane_mode(&self, lane: LaneId, observe_only: bool, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        self.known_lane(lane)?;
        match self.is_observe_only(lane) == observe_only {
            true => Decision::nothing_new(Answer::Done),
            false => Decision::event(Event::LaneModeSet {
                lane,
                observe_only,
                reason,
            }),
        }
    }
}
