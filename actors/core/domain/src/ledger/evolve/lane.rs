//! Applies events about lanes.

use crate::base::id::{InspectionNo, LaneId};
use crate::base::version::Rule;
use crate::cluster::placement::ActorKey;
use crate::ledger::Ledger;
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::LogPosition;
use crate::sensing::lane::Lane;

impl Ledger {
    pub(super) fn evolve_lane(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        let LogPosition { entry, .. } = position;
        match event {
            Event::LaneDefined { spec } => {
                let id = spec.id;
                let previous = self.lanes.remove(&id);
                if let Some(previous) = previous.as_ref().filter(|_| self.is_rule_active(Rule::LanesChange)) {
                    // A changed device, such as one with a new key, restarts its sequence numbers. Forget its mark,
                    // which is the position of the last reading used.
                    for device in previous
                        .spec
                        .devices
                        .iter()
                        .filter(|old| spec.device(&old.id) != Some(old))
                    {
                        self.device_marks.remove(&device.id);
                    }
                }
                let lane = Lane {
                    spec,
                    open: previous.as_ref().is_none_or(|lane| lane.open),
                    next: previous.as_ref().and_then(|lane| lane.next),
                    current: previous.and_then(|lane| lane.current),
                    entry,
                };
                self.lanes.insert(id, lane);
                self.prune_charts();
                self.prune_device_duties();
            }
            Event::LaneOpened { lane } => {
                self.update_lane(position, lane, |lane| lane.open = true);
                self.scans.restart_inactivity_timers(lane, position.at);
                self.lane_switch_entries.remove(&lane);
            }
            Event::LaneClosed { lane } => {
                self.update_lane(position, lane, |lane| lane.open = false);
                self.lane_switch_entries.remove(&lane);
            }
            Event::LaneSwitched { lane, open, .. } => {
                self.update_lane(position, lane, |lane| lane.open = open);
                self.lane_switch_entries.insert(lane, position.entry);
                if open {
                    self.scans.restart_inactivity_timers(lane, position.at);
                }
            }
            Event::LaneRemoved { lane } => {
                self.lane_switch_entries.remove(&lane);
                self.rollout.observing.remove(&lane);
                self.clear_lane_traffic(lane);
                if let Some(previous) = self.lanes.remove(&lane) {
                    for device in &previous.spec.devices {
                        self.device_marks.remove(&device.id);
                    }
                }
                // Retain the placement's epoch, in case a new lane reuses the lane id.
                if let Some(placement) = self.placements.get_mut(&ActorKey::Lane(lane)) {
                    placement.live = false;
                }
                self.prune_charts();
                self.prune_device_duties();
            }
            Event::DeviceDutyChanged {
                device, change, reason, ..
            } => self.evolve_device_duty(entry, actor, device, change, reason),
            // `track_planning` applies these.
            Event::LaneCalendarChanged { .. } | Event::UtcOffsetsSet { .. } | Event::ServiceStandardSet { .. } => {}
            events_outside!(Lane) => {}
        }
    }

    pub(super) fn update_lane(&mut self, position: LogPosition, id: LaneId, change: impl FnOnce(&mut Lane)) {
        if let Some(lane) = self.lanes.get_mut(&id) {
            lane.entry = position.entry;
            change(lane);
        }
    }

    pub(super) fn leave_lane(&mut self, position: LogPosition, no: InspectionNo) {
        let lane = self.cases.get(no).and_then(|case| case.stage.lane());
        if let Some(lane) = lane {
            self.update_lane(position, lane, |lane| {
                lane.current = lane.current.filter(|current| *current != no);
                lane.next = lane.next.filter(|next| *next != no);
            });
        }
    }
}
