//! Sends the scheduler load reports: the lane's available modalities and the time at which it will be free.

use std::time::Duration;

use portcullis_domain::evidence::Modality;
use portcullis_domain::lane::{DeviceSpec, Lane};
use portcullis_domain::message::{LaneLoad, Message};
use portcullis_domain::placement::ActorKey;
use tokio::time::Instant;

use super::LaneActor;

const LOAD_REPORT_INTERVAL: Duration = Duration::from_secs(1);

impl LaneActor {
    /// Reports the load to the scheduler, and the unattached devices to the host, if the load has changed or the
    /// interval has elapsed.
    pub(super) fn report_load(&mut self, lane: &Lane) {
        let mut live_modalities: Vec<Modality> = self.sensors().map(|(.., modality)| modality).collect();
        live_modalities.sort_unstable();
        live_modalities.dedup();
        let measured_s = self.context.ledger().lane_cycle_s(self.id);
        let pass_s = measured_s.unwrap_or(lane.spec.usual_pass_s).max(1);
        let pass_ms = u64::from(pass_s) * 1000;
        let mut free_at = match (&self.pass, lane.current) {
            (Some(pass), _) => pass.started_at.plus_millis(pass_ms),
            (None, Some(_)) => self.context.now(),
            (None, None) => self.idle_since,
        };
        if let Some(call_up) = &self.call_up {
            free_at = free_at.max(call_up.created_at).plus_millis(pass_ms);
        }
        let load = LaneLoad {
            lane: self.id,
            epoch: self.context.epoch,
            live: live_modalities,
            controller: !self.barrier_recipients(lane).is_empty(),
            free_at,
            pass_s,
        };
        let due = self
            .last_report
            .as_ref()
            .is_none_or(|(last, sent_at)| *last != load || sent_at.elapsed() >= LOAD_REPORT_INTERVAL);
        if due {
            let attached = |device: &&DeviceSpec| self.devices.contains_key(&device.id);
            let absent = lane.spec.devices.iter().filter(|device| !attached(device));
            self.context
                .report_absent_devices(self.id, absent.map(|device| device.id.clone()).collect());
            let scheduler = ActorKey::Scheduler(lane.spec.terminal.clone());
            self.context.send(&scheduler, Message::LaneLoad(load.clone()));
            self.last_report = Some((load, Instant::now()));
        }
    }
}
