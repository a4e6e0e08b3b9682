//! Applies events about lanes.

use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    pub(super) fn evolve_lane(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        let LogPosition { entry, .. } = position;
        match event {
            Event::LaneDefined { spec } => {
                if self.is_rule_active(Rule::LanesChange) {
                    self.lanes.forget_changed_devices(&spec);
                }
                self.lanes.define(spec, entry);
                self.prune_charts();
                self.prune_device_duties();
            }
            Event::LaneOpened { lane } => {
                self.lanes.switch(entry, lane, true);
                self.scans.restart_inactivity_timers(lane, position.at);
            }
            Event::LaneClosed { lane } => self.lanes.switch(entry, lane, false),
            Event::LaneSwitched { lane, open, .. } => {
                self.lanes.switch_with_reason(entry, lane, open);
                if open {
                    self.scans.restart_inactivity_timers(lane, position.at);
                }
            }
            Event::LaneRemoved { lane } => {
                self.rollout.observing.remove(&lane);
                self.clear_lane_traffic(lane);
                self.lanes.remove(lane);
                self.membership.end_placement(&ActorKey::Lane(lane));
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

    pub(super) fn leave_lane(&mut self, position: LogPosition, no: InspectionNo) {
        let lane = self.cases.get(no).and_then(|case| case.stage.lane());
        if let Some(lane) = lane {
            self.lanes.update(position.entry, lane, |lane| {
                lane.current = lane.current.filter(|current| *current != no);
                lane.next = lane.next.filter(|next| *next != no);
            });
        }
    }
}
