//! Makes a lane's device fail. It can connect through any node, so every node gets the fault.

use std::time::Duration;

use futures::future::{join, join_all};
use portcullis_config::{DrillInvariants, PlannedFault};
use portcullis_proto::v1::{self, fault::Kind};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::device_outage::DeviceOutage;
use super::faults::{FaultInjector, describe_effect};
use super::lane_targets::{PortLanes, no_replacement};
use super::lease::FaultLease;
use super::report::{Check, format_seconds};
use super::to_millis;
use crate::output::print_stderr;

/// How long a fault waits for containers to queue.
pub(super) const PEAK_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// Even on a fast clock, a failure lasts long enough for a gateway's heartbeat and the scheduler's response.
const MIN_REAL_DURATION: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// What is known about a failed device.
#[derive(Debug, Clone)]
pub(super) struct DeviceRecord {
    pub(super) lane: u32,
    pub(super) name: String,
    /// The time from the fault until the lane reported it.
    pub(super) noticed_after: Option<Duration>,
    pub(super) releases: Check,
    /// The other checks, or for each the reason why it is inconclusive. Empty until the fault is over.
    pub(super) expectations: Vec<Result<Check, String>>,
}

/// Returns how long a fault lasts in real time. A device's fault follows the port's clock, as the trucks do.
pub(crate) fn real_duration(fault: &PlannedFault, status: &v1::GetStatusResponse) -> Duration {
    match fault.device {
        Some(_) => (fault.lasts * 1000 / status.port_speed_permille.max(1000)).max(fault.lasts.min(MIN_REAL_DURATION)),
        None => fault.lasts,
    }
}

impl FaultInjector<'_> {
    /// Waits until containers queue for the fault's lane, and returns its number.
    pub(super) async fn wait_for_peak(&self, fault: &PlannedFault) -> Result<u32, String> {
        let minutes = PEAK_TIMEOUT.as_secs() / 60;
        print_stderr(format!("Waiting for containers to queue, for up to {minutes} minutes."));
        let poll = async {
            loop {
                if let Ok(lanes) = PortLanes::read(self.members).await
                    && let Ok(lane) = lanes.lane(fault)
                    && lane.state.queued >= lanes.peak_queue(lane)
                {
                    return lane.number;
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        let peak = timeout(PEAK_TIMEOUT, poll).await;
        peak.map_err(|_| format!("no peak came within {minutes} minutes"))
    }

    /// Fails the device, watches its lane, and waits for the device to work again. Returns when the fault ended.
    pub(super) async fn fail_device(&self, fault: &PlannedFault, wanted: &DrillInvariants) -> Result<Instant, String> {
        let (members, lanes) = (self.members, PortLanes::read(self.members).await?);
        let target = lanes.device(fault)?;
        let (lane, name) = (target.lane.number, target.device.name.clone());
        // The plan was checked too, but a lane may have closed or failed since.
        if !self.may_interrupt && !lanes.has_replacement(&target.lane, &[]) {
            return Err(no_replacement(lane));
        }
        let unreadable = |status: tonic::Status| format!("lane-{lane} could not be watched: {}", status.message());
        let status = self.wait_for_leader().await.ok_or("no node knew a leader")?;
        let mut outage = DeviceOutage::prepare(members, target).await.map_err(unreadable)?;
        let describe = |outage: &DeviceOutage, expectations| DeviceRecord {
            lane,
            name: name.clone(),
            noticed_after: outage.noticed_after,
            releases: outage.check_releases(),
            expectations,
        };
        let index = self.add_record(None, fault, "the drill was stopped meanwhile");
        self.record(index).device = Some(describe(&outage, Vec::new()));
        let started_s = self.started_at.elapsed().as_secs_f64();
        print_stderr(format!("{started_s:5.1} s  lane-{lane} loses {name}"));

        let lasts = real_duration(fault, &status);
        let (ends_at, leased) = (Instant::now() + lasts, PlannedFault { lasts, ..fault.clone() });
        let acquire = |member| FaultLease::acquire(member, self.drill_entry, Kind::FailedDevice(name.clone()), &leased);
        let leases: Vec<_> = match join_all(members.0.iter().map(acquire)).await.into_iter().collect() {
            Ok(leases) => leases,
            Err(reason) => {
                self.record_unconfirmed(index, reason);
                return Ok(Instant::now());
            }
        };
        let mut last_look = Ok(());
        let watch = timeout_at(ends_at, async {
            loop {
                sleep(POLL_INTERVAL).await;
                last_look = outage.observe(members).await;
                self.record(index).device = Some(describe(&outage, Vec::new()));
            }
        });
        let (affected, _) = join(join_all(leases.into_iter().map(FaultLease::renew_until_end)), watch).await;
        let effect = describe_effect(affected.into_iter().sum());
        let mut expectations = match (&effect, last_look) {
            (Err(_), _) => Vec::new(),
            (Ok(_), Err(status)) => vec![Err(unreadable(status))],
            (Ok(_), Ok(())) => Vec::from_iter(outage.expectations(wanted)),
        };
        self.record(index).observed_effect = effect;

        let recovery = timeout(self.recovery_timeout, async {
            while outage.device_works(members).await != Some(true) {
                sleep(POLL_INTERVAL).await;
            }
        });
        let is_back = recovery.await.is_ok();
        self.record(index).recovered_at = is_back.then(|| self.started_at.elapsed());
        let verb = if is_back { "worked" } else { "did not work" };
        let found = format!("{name} {verb} after {}", format_seconds(to_millis(ends_at.elapsed())));
        expectations.push(Ok(Check::new("The device is back", is_back, found)));
        let final_look = outage.look_up_cases(members).await;
        expectations.extend(final_look.err().map(unreadable).map(Err));
        self.record(index).device = Some(describe(&outage, expectations));
        Ok(if is_back { Instant::now() } else { ends_at })
    }
}

#[cfg(test)]
mod tests {
    use super::super::lane_targets::tests::fault;
    use super::*;

    #[test]
    fn a_device_fails_for_less_real_time_on_a_fast_clock_but_long_enough_to_be_noticed() {
        let seconds = [1_000, 2_000, 600_000].map(|port_speed_permille| {
            let status = v1::GetStatusResponse {
                port_speed_permille,
                ..Default::default()
            };
            real_duration(&fault("lane-1", "radiography"), &status).as_secs()
        });
        assert_eq!(seconds, [60, 30, 20]);
    }
}
