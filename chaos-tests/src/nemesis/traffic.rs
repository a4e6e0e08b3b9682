//! Runs the simulated port's workload throughout a nemesis run, and checks the invariants against its history.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use portcullis_config::PortClock;
use portcullis_domain::id::Timestamp;
use portcullis_domain::lane::LaneSpec;

use crate::cluster::Cluster;
use crate::history::History;
use crate::invariants::{Evidence, QuorumOutage, Recovery, check};
use crate::port::{Counts, Nodes, Port, PortOptions};
use crate::wait::eventually;

/// Seconds on the port's clock per real second. At this speed, scanning one container takes about a second.
const PORT_CLOCK_SPEED: f64 = 60.0;
/// Start time of the port's clock, in milliseconds since 1970: 2026-01-05T06:00:00Z.
const PORT_CLOCK_ORIGIN: Timestamp = Timestamp(1_767_592_800_000);
/// Time for a node to detect the loss of quorum: 1.5 s until it suspends its actors, plus time for messages in flight
/// to arrive.
const QUORUM_LOSS_DETECTION_TIME: Duration = Duration::from_millis(2500);
/// How far a call may overrun its deadline, because all nodes and clients share one machine.
const DEADLINE_SLACK: Duration = Duration::from_secs(2);
/// Time allowed for the cluster to serve again after all faults have ended.
pub(super) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(10);
/// At the end of a run, the timeout for all inspections to conclude grows by this much for each inspection that is
/// still open.
const TIME_PER_OPEN_INSPECTION: Duration = Duration::from_secs(1);

/// The port workload, and the fault timeline that the invariant checks need.
pub struct Traffic {
    port: Option<Port>,
    nodes: Nodes,
    clock: PortClock,
    counts: Counts,
    quorum_outages: Vec<QuorumOutage>,
    /// When each step was healed.
    healed_at: Vec<Duration>,
}

impl Traffic {
    /// Creates the workload for a seed, without starting it.
    ///
    /// # Errors
    /// Fails if the port cannot be created.
    pub fn new(seed: u64) -> anyhow::Result<Self> {
        let nodes = Nodes::default();
        let options = PortOptions {
            seed,
            // The arrival rate is below the lanes' capacity in the absence of faults.
            lanes: 6,
            per_minute: 1.0,
            ..PortOptions::default()
        };
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Ok(Self {
            port: Some(Port::new(options, nodes.clone()).context("creating the port")?),
            nodes,
            clock: PortClock {
                origin: PORT_CLOCK_ORIGIN,
                epoch_ms: u64::try_from(since_epoch.as_millis()).unwrap_or_default(),
                speed: PORT_CLOCK_SPEED,
            },
            counts: Counts::default(),
            quorum_outages: Vec::new(),
            healed_at: Vec::new(),
        })
    }

    /// Returns the lanes for the cluster's bootstrap configuration.
    pub fn lanes(&self) -> Vec<LaneSpec> {
        self.port.as_ref().map(Port::lanes).unwrap_or_default()
    }

    /// Returns the port clock that all nodes must use.
    pub fn clock(&self) -> PortClock {
        self.clock
    }

    /// Connects to the cluster and starts all clients.
    pub fn start(&mut self, cluster: &Cluster) {
        for node in cluster.nodes.values() {
            self.nodes.add(node.id, node.channel.clone());
        }
        if let Some(port) = &mut self.port {
            port.start();
        }
    }

    /// Returns the time since the history began.
    pub fn now(&self) -> Duration {
        self.port
            .as_ref()
            .map(|port| port.recorder().elapsed())
            .unwrap_or_default()
    }

    /// Records that the cluster had no quorum from history time `since` until now.
    pub fn record_quorum_outage(&mut self, since: Duration) {
        let (from, until) = (since + QUORUM_LOSS_DETECTION_TIME, self.now());
        if from < until {
            self.quorum_outages.push(QuorumOutage { from, until });
        }
    }

    /// Records that all faults are now healed.
    pub fn record_healed(&mut self) {
        let now = self.now();
        self.healed_at.push(now);
    }

    /// Returns the workload's operation counts, which are set when it finishes.
    pub fn counts(&self) -> &Counts {
        &self.counts
    }

    /// Waits for the open inspections to conclude, stops the workload and returns the invariant violations.
    ///
    /// # Errors
    /// Fails if the nodes' data cannot be read.
    pub async fn finish_and_check(&mut self, cluster: &mut Cluster, timeout: Duration) -> anyhow::Result<Vec<String>> {
        let Some(port) = self.port.take() else {
            return Ok(Vec::new());
        };
        let recorder = port.recorder();
        // Wait for a write after the last fault before winding down, because an idle port may never write again. A
        // timeout is reported by the liveness check.
        let last_healed = self.healed_at.last().copied().unwrap_or_default();
        let served = async || {
            let served = recorder.with_history(|history| history.first_write_applied_after(last_healed));
            served.ok_or_else(|| "no write has been acknowledged".to_owned())
        };
        let _ = eventually("a write of the port is applied", RECOVERY_TIMEOUT, served).await;
        port.wind_down();
        let wind_down_at = recorder.elapsed();
        let check_none_open = async || match port.open_inspections() {
            open if open.is_empty() => Ok(()),
            open => Err(format!("inspections {open:?} are open")),
        };
        let open_count = u32::try_from(port.open_inspections().len()).unwrap_or(u32::MAX);
        let conclude_within = timeout + TIME_PER_OPEN_INSPECTION.saturating_mul(open_count);
        let concluded = eventually("everything is concluded", conclude_within, check_none_open).await;
        let concluded = concluded.is_ok().then(|| recorder.elapsed());
        let still_open = match concluded {
            Some(_) => Vec::new(),
            None => port.describe_open_inspections().await,
        };
        self.counts = port.counts();
        let history = port.stop().await;
        let recoveries = self.recoveries(&history, concluded, wind_down_at + conclude_within);
        let mut evidence = Evidence::gather(history, &self.nodes, timeout).await?;
        evidence.recoveries = recoveries;
        evidence.cut_off = std::mem::take(&mut self.quorum_outages);
        evidence.slack = DEADLINE_SLACK;
        cluster.wait_for_convergence(timeout).await?;
        let mut violations: Vec<String> = check(&evidence).iter().map(ToString::to_string).collect();
        violations.extend(still_open.iter().map(|case| format!("P10: still open: {case}")));
        Ok(violations)
    }

    /// Returns each step's recovery times. The last step also requires all inspections to be concluded by `until`.
    fn recoveries(&self, history: &History, concluded: Option<Duration>, until: Duration) -> Vec<Recovery> {
        let recovery = |healed: &Duration| Recovery {
            healed: *healed,
            served: history.first_write_applied_after(*healed),
            serve_within: RECOVERY_TIMEOUT,
            concluded: None,
            conclude_within: None,
        };
        let mut recoveries: Vec<Recovery> = self.healed_at.iter().map(recovery).collect();
        if let Some(last) = recoveries.last_mut() {
            last.concluded = concluded;
            last.conclude_within = Some(until.saturating_sub(last.healed));
        }
        recoveries
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

    use std::sync::Arc;

    use portcullis_proto::v1 as pb;

    use super::*;
    use crate::history::{Recorder, Request};
    use crate::write::CallOutcome;

    #[tokio::test(start_paused = true)]
    async fn every_step_requires_a_write_and_the_last_requires_all_conclusions() {
        let recorder = Recorder::new();
        let write = Request::ReportDeparture(pb::ReportDepartureRequest {
            context: Some(pb::RequestContext::default()),
            ..pb::ReportDepartureRequest::default()
        });
        let mut traffic = Traffic::new(1).unwrap();
        let second = Duration::from_secs(1);
        for applied in [true, false] {
            traffic.healed_at.push(recorder.elapsed());
            tokio::time::advance(second).await;
            if applied {
                let index = recorder.invoke(&"gate".into(), 1, &Arc::new(write.clone()), second);
                recorder.complete(index, CallOutcome::Applied(Vec::new()));
            }
            tokio::time::advance(second).await;
        }
        let wind_down_at = recorder.elapsed();
        let recoveries = traffic.recoveries(&recorder.history(), Some(wind_down_at), wind_down_at + second);
        let seen = |recovery: &Recovery| (recovery.served, recovery.concluded, recovery.conclude_within);
        let seen: Vec<_> = recoveries.iter().map(seen).collect();
        assert_eq!(
            seen,
            [(Some(second), None, None), (None, Some(wind_down_at), Some(3 * second))]
        );
    }
}
