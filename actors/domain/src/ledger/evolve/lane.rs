//! Applies events about lanes.

use crate::base::id::{InspectionNo, LaneId};
use crate::base::version::Rule;
use crate::cluster::placement::ActorKey;
use crate::ledger::Ledger;
use crate::log::event::{Event, events_outside};
use crate::log::transitions::Spot;
use crate::sensing::lane::Lane;

impl Ledger {
    pub(super) fn evolve_lane(&mut self, spot: Spot, event: Event) {
        let Spot { entry, .. } = spot;
        match event {
            Event::LaneDefined { spec } => {
                let id = spec.id;
                let known = self.lanes.remove(&id);
                if let Some(known) = known.as_ref().filter(|_| self.holds(Rule::LanesChange)) {
                    // A changed device, such as one with a new key, restarts its sequence numbers.
                    for device in known
                        .spec
                        .devices
                        .iter()
                        .filter(|old| spec.device(&old.id) != Some(old))
                    {
                        self.devices.remove(&device.id);
                    }
                }
                let lane = Lane {
                    spec,
                    open: known.as_ref().is_none_or(|lane| lane.open),
                    next: known.as_ref().and_then(|lane| lane.next),
                    current: known.and_then(|lane| lane.current),
                    entry,
                };
                self.lanes.insert(id, lane);
                self.forget_charts();
            }
            Event::LaneOpened { lane } => {
                self.change_lane(spot, lane, |lane| lane.open = true);
                self.scans.restart_quiet_limits(lane, spot.at);
                self.switched.remove(&lane);
            }
            Event::LaneClosed { lane } => {
                self.change_lane(spot, lane, |lane| lane.open = false);
                self.switched.remove(&lane);
            }
            Event::LaneSwitched { lane, open, .. } => {
                self.change_lane(spot, lane, |lane| lane.open = open);
                self.switched.insert(lane, spot.entry);
                if open {
                    self.scans.restart_quiet_limits(lane, spot.at);
                }
            }
            Event::LaneRemoved { lane } => {
                self.switched.remove(&lane);
                self.rollout.observing.remove(&lane);
                self.forget_traffic(lane);
                if let Some(known) = self.lanes.remove(&lane) {
                    for device in &known.spec.devices {
                        self.devices.remove(&device.id);
                    }
                }
                // Retain the placement's epoch, in case a new lane reuses the number.
                if let Some(placement) = self.placements.get_mut(&ActorKey::Lane(lane)) {
                    placement.live = false;
                }
                self.forget_charts();
            }
            events_outside!(Lane) => {}
        }
    }

    pub(super) fn change_lane(&mut self, spot: Spot, id: LaneId, change: impl FnOnce(&mut Lane)) {
        if let Some(lane) = self.lanes.get_mut(&id) {
            lane.entry = spot.entry;
            change(lane);
        }
    }

    pub(super) fn leave_lane(&mut self, spot: Spot, no: InspectionNo) {
        let lane = self.cases.get(no).and_then(|case| case.stage.lane());
        if let Some(lane) = lane {
            self.change_lane(spot, lane, |lane| {
                lane.current = lane.current.filter(|current| *current != no);
                lane.next = lane.next.filter(|next| *next != no);
            });
        }
    }
}
