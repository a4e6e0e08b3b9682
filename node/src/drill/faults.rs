//! Injects a drill's faults on schedule, and records their effects. Each node applies a fault to itself.

use std::cell::{Cell, RefCell, RefMut};
use std::time::Duration;

use futures::future::{join, join_all};
use portcullis_config::{DrillFile, FaultAction, FaultTarget, FaultTrigger, PlannedFault};
use portcullis_proto::v1::{self, fault::Kind};
use portcullis_server::platform::faults::PROCESS_FAULT_DELAY;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::device_fault::DeviceRecord;
use super::failover::GatewayHost;
use super::lane_targets::PortLanes;
use super::lease::FaultLease;
use super::members::{Member, Members};
use super::report::Check;
use crate::output::print_stderr;
use crate::simulated_port::{DrillCoordinator, lane_host};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A node counts as alive if its last heartbeat is more recent than this.
const MAX_HEARTBEAT_AGE_MS: u64 = 1_500;
const LEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// The record of one attempted fault. Times are relative to the start of the drill.
#[derive(Debug, Clone)]
pub(super) struct FaultRecord {
    /// The target node, or `None` if the fault was skipped or concerns a device.
    pub(super) node: Option<u64>,
    pub(super) device: Option<DeviceRecord>,
    pub(super) kind: FaultAction,
    /// When the fault took effect.
    pub(super) injected_at: Duration,
    /// When a new leader was observed, if the target was the leader.
    pub(super) new_leader_at: Option<Duration>,
    /// When the node or device was observed back in service without the fault.
    pub(super) recovered_at: Option<Duration>,
    /// Whether the node kept running after its disk failed.
    pub(super) ignored_disk_failure: bool,
    /// Evidence that the fault had an effect, or the reason why there is none.
    pub(super) observed_effect: Result<String, String>,
}

pub(super) struct FaultInjector<'a> {
    pub(super) members: &'a Members,
    pub(super) coordinator: &'a DrillCoordinator,
    pub(super) drill_entry: u64,
    pub(super) started_at: Instant,
    /// How long to wait for a node or device to recover.
    pub(super) recovery_timeout: Duration,
    /// Whether a device may fail although no other lane can take its lane's work.
    pub(super) may_interrupt: bool,
    /// Held from taking a node down until it recovers, so that such faults never overlap.
    outage_lock: Mutex<()>,
    /// Set if a node did not confirm a fault. The fault may be active, so no more are injected.
    has_unconfirmed_fault: Cell<bool>,
    /// Updated incrementally, so that an aborted drill can still report its faults.
    records: RefCell<Vec<FaultRecord>>,
    /// One check for each loss of the scanner gateway's machine.
    pub(super) takeovers: RefCell<Vec<Check>>,
}

impl<'a> FaultInjector<'a> {
    pub(super) fn new(
        members: &'a Members,
        coordinator: &'a DrillCoordinator,
        drill_entry: u64,
        started_at: Instant,
        recovery_timeout: Duration,
        may_interrupt: bool,
    ) -> Self {
        Self {
            members,
            coordinator,
            drill_entry,
            started_at,
            recovery_timeout,
            may_interrupt,
            outage_lock: Mutex::new(()),
            has_unconfirmed_fault: Cell::new(false),
            records: RefCell::default(),
            takeovers: RefCell::default(),
        }
    }

    /// Injects all faults on schedule and returns the time at which the last one ended. A node whose process exited
    /// recovers later than that.
    ///
    /// `trigger_timeout` limits how long a fault waits for an event on the simulated lanes.
    pub(super) async fn inject_all(&self, drill: &DrillFile, trigger_timeout: Duration) -> Instant {
        let injections = drill.faults.iter().map(async |fault| {
            let ended_at = self.inject_planned(fault, drill, trigger_timeout).await;
            // The simulated lanes pause at the event that triggers a fault.
            if fault.during.is_some() {
                self.coordinator.resume();
            }
            ended_at.unwrap_or_else(|reason| {
                self.add_record(None, fault, &reason);
                Instant::now()
            })
        });
        join_all(injections)
            .await
            .into_iter()
            .max()
            .unwrap_or_else(Instant::now)
    }

    /// Returns the faults recorded so far.
    pub(super) fn records(&self) -> Vec<FaultRecord> {
        self.records.borrow().clone()
    }

    /// Returns whether the drill took `node` down and has not yet seen it recover.
    pub(super) fn has_taken_down(&self, node: u64) -> bool {
        self.records
            .borrow()
            .iter()
            .any(|record| record.node == Some(node) && record.kind.makes_unavailable() && record.recovered_at.is_none())
    }

    /// Returns whether the drill made a device of `lane` fail, and has not yet seen it recover.
    pub(super) fn has_failed_device_of(&self, lane: u32) -> bool {
        let records = self.records.borrow();
        let mut unrecovered = records.iter().filter(|record| record.recovered_at.is_none());
        unrecovered.any(|record| record.device.as_ref().is_some_and(|device| device.lane == lane))
    }

    /// Returns what is known about the failed devices.
    pub(super) fn devices(&self) -> impl Iterator<Item = DeviceRecord> {
        self.records().into_iter().filter_map(|record| record.device)
    }

    async fn inject_planned(
        &self,
        fault: &PlannedFault,
        drill: &DrillFile,
        trigger_timeout: Duration,
    ) -> Result<Instant, String> {
        sleep_until(self.started_at + fault.after).await;
        let mut fault = fault.clone();
        if fault.during == Some(FaultTrigger::Peak) {
            fault.on = FaultTarget::Lane(self.wait_for_peak(&fault).await?);
        } else if let Some(trigger) = fault.during
            && timeout(trigger_timeout, self.coordinator.pause_at(trigger)).await != Ok(true)
        {
            return Err("its trigger never occurred".to_owned());
        }
        if fault.does == FaultAction::FailingDevice && !self.has_unconfirmed_fault.get() {
            return Box::pin(self.fail_device(&fault, &drill.holds)).await;
        }
        if fault.on == FaultTarget::BusiestLane {
            fault.on = FaultTarget::Lane(PortLanes::read(self.members).await?.lane(&fault)?.number);
        }
        Ok(self.inject_on_nodes(&fault, trigger_timeout).await?)
    }

    async fn inject_on_nodes(&self, fault: &PlannedFault, trigger_timeout: Duration) -> Result<Instant, &'static str> {
        let lane = match fault.on {
            FaultTarget::LaneHost => timeout(trigger_timeout, self.coordinator.wait_for_first_lane())
                .await
                .ok()
                .flatten(),
            _ => None,
        };
        let ids = || self.members.0.iter().map(|member| member.id);
        let action = fault.does;
        let outage_guard = match action.makes_unavailable() {
            true => Some(self.outage_lock.lock().await),
            false => None,
        };
        let targets = match fault.on {
            FaultTarget::EachNode => ids().map(FaultTarget::Node).collect(),
            target => vec![target],
        };
        let mut ends_at = Instant::now();
        for target in targets {
            if outage_guard.is_some() && !self.wait_for_all_nodes().await {
                return Err("the other nodes had not recovered, and losing another could have cost the quorum");
            }
            if self.has_unconfirmed_fault.get() {
                return Err("a node had not confirmed an earlier fault");
            }
            let status = self.wait_for_leader().await.ok_or("no node knew a leader")?;
            let gateway_host = match target {
                FaultTarget::GatewayHost => Some(Box::pin(GatewayHost::find(self.members)).await?),
                _ => None,
            };
            let is_target = |id: u64| match target {
                FaultTarget::GatewayHost => gateway_host.as_ref().is_some_and(|host| host.node == id),
                FaultTarget::Leader => status.leader == Some(id),
                FaultTarget::Follower => ids().find(|id| Some(*id) != status.leader) == Some(id),
                FaultTarget::LaneHost => lane.and_then(|lane| lane_host(lane.0, &status)) == Some(id),
                FaultTarget::Lane(lane) => lane_host(lane, &status) == Some(id),
                // The caller has replaced it with a lane.
                FaultTarget::BusiestLane => false,
                FaultTarget::Node(node) => node == id,
                FaultTarget::EveryNode | FaultTarget::EachNode => true,
            };
            ends_at = Instant::now() + fault.lasts;
            let nodes = self.members.0.iter().filter(|member| is_target(member.id));
            let injections = join_all(nodes.map(|member| self.inject_on_node(fault, member, &status)));
            let watch_takeover = async {
                if let Some(host) = &gateway_host {
                    let check = Box::pin(host.check_takeover(self.members, fault.lasts)).await;
                    self.takeovers.borrow_mut().push(check);
                }
            };
            let (injected, ()) = join(injections, watch_takeover).await;
            if injected.is_empty() {
                return Err("no such node existed");
            }
        }
        Ok(ends_at)
    }

    /// Records a fault that has had no effect yet, and returns the record's index.
    pub(super) fn add_record(&self, node: Option<u64>, fault: &PlannedFault, reason: &str) -> usize {
        let mut records = self.records.borrow_mut();
        records.push(FaultRecord {
            node,
            device: None,
            kind: fault.does,
            injected_at: self.started_at.elapsed(),
            new_leader_at: None,
            recovered_at: None,
            ignored_disk_failure: false,
            observed_effect: Err(reason.to_owned()),
        });
        records.len() - 1
    }

    pub(super) fn record(&self, index: usize) -> RefMut<'_, FaultRecord> {
        RefMut::map(self.records.borrow_mut(), |records| &mut records[index])
    }

    pub(super) fn record_unconfirmed(&self, index: usize, reason: String) {
        self.record(index).observed_effect = Err(reason);
        self.has_unconfirmed_fault.set(true);
    }

    /// Waits for a leader and returns the cluster status, or `None` on timeout.
    pub(super) async fn wait_for_leader(&self) -> Option<v1::GetStatusResponse> {
        let poll = async {
            loop {
                match self.members.find_status(|status| status.leader.is_some()).await {
                    Some(status) => return status,
                    None => sleep(POLL_INTERVAL).await,
                }
            }
        };
        timeout(LEADER_TIMEOUT, poll).await.ok()
    }

    /// Waits until it is safe to take another node down: all nodes are up, send heartbeats, have caught up and have all
    /// personal data. Returns `false` on timeout.
    async fn wait_for_all_nodes(&self) -> bool {
        let node_count = self.members.0.len();
        let poll = async {
            let initial = self.wait_for_leader().await.unwrap_or_default();
            let log_size = initial.nodes.iter().map(|node| node.log_size).max().unwrap_or(0);
            let all_healthy = |status: &v1::GetStatusResponse| {
                let is_healthy = |node: &&v1::Node| {
                    // The responding node receives no heartbeats from itself.
                    let has_recent_heartbeat = node.heartbeat_age_ms.is_some_and(|age| age < MAX_HEARTBEAT_AGE_MS);
                    node.up && node.log_size >= log_size && (has_recent_heartbeat || node.id == status.answering_node)
                };
                status.nodes.iter().filter(is_healthy).count() >= node_count
            };
            while self.members.find_status(all_healthy).await.is_none()
                || self.members.personal_data_gap().await.is_some()
            {
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(self.recovery_timeout, poll).await.is_ok()
    }

    /// Waits until `node` is up with a different boot ID than in `before`. Returns `false` on timeout.
    async fn wait_for_restart(&self, node: u64, before: &v1::GetStatusResponse) -> bool {
        let boot = |status: &v1::GetStatusResponse| {
            status
                .nodes
                .iter()
                .find(|peer| peer.id == node && peer.up)
                .map(|peer| peer.boot)
        };
        let has_restarted = |status: &v1::GetStatusResponse| boot(status).is_some() && boot(status) != boot(before);
        let poll = async {
            while self.members.find_status(has_restarted).await.is_none() {
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(self.recovery_timeout, poll).await.is_ok()
    }

    async fn inject_on_node(&self, fault: &PlannedFault, member: &Member, status: &v1::GetStatusResponse) {
        let node = member.id;
        let index = self.add_record(Some(node), fault, "the drill was stopped meanwhile");
        let record = || self.record(index);
        print_stderr(format!(
            "{:5.1} s  node-{node} {}",
            record().injected_at.as_secs_f64(),
            describe_action(fault.does)
        ));
        let (target_fault, peer_fault) = node_faults(fault.does, node);
        let acquisitions = self.members.0.iter().filter_map(|peer| {
            let kind = if peer.id == node {
                target_fault.clone()
            } else {
                peer_fault.clone()
            };
            Some(FaultLease::acquire(peer, self.drill_entry, kind?, fault))
        });
        let leases: Vec<FaultLease<'_>> = match join_all(acquisitions).await.into_iter().collect() {
            Ok(leases) => leases,
            Err(reason) => return self.record_unconfirmed(index, reason),
        };
        if matches!(
            fault.does,
            FaultAction::End | FaultAction::Stop | FaultAction::Stall | FaultAction::LoseStore
        ) {
            sleep(PROCESS_FAULT_DELAY).await;
        }
        record().injected_at = self.started_at.elapsed();
        if fault.during.is_some() {
            self.coordinator.resume();
        }
        let hold_and_recover = async {
            let observed_effect = if fault.does.ends_process() && self.wait_for_restart(node, status).await {
                Ok("the process was restarted".to_owned())
            } else {
                let affected_operations: u64 = join_all(leases.into_iter().map(FaultLease::renew_until_end))
                    .await
                    .into_iter()
                    .sum();
                record().ignored_disk_failure = fault.does == FaultAction::FailingDisk && affected_operations > 0;
                match affected_operations {
                    0 if fault.does.ends_process() => Err("the process was not restarted".to_owned()),
                    times => describe_effect(times),
                }
            };
            record().observed_effect = observed_effect;
            if !fault.does.makes_unavailable() || self.wait_for_all_nodes().await {
                record().recovered_at = Some(self.started_at.elapsed());
            }
        };
        let watch_failover = async {
            if status.leader == Some(node) && fault.on != FaultTarget::EveryNode {
                let has_new_leader =
                    |status: &v1::GetStatusResponse| status.leader.is_some_and(|leader| leader != node);
                while self
                    .members
                    .find_status_excluding(Some(node), has_new_leader)
                    .await
                    .is_none()
                {
                    sleep(POLL_INTERVAL).await;
                }
                record().new_leader_at = Some(self.started_at.elapsed());
            }
            std::future::pending().await
        };
        tokio::select! {
            () = hold_and_recover => {}
            () = watch_failover => {}
        }
    }
}

/// Describes the evidence that a fault affected this many operations.
pub(super) fn describe_effect(affected_operations: u64) -> Result<String, String> {
    match affected_operations {
        0 => Err("it had no effect".to_owned()),
        1 => Ok("it took effect once".to_owned()),
        times => Ok(format!("it took effect {times} times")),
    }
}

/// Returns the fault to set on the target node, and the fault to set on each of its peers.
fn node_faults(kind: FaultAction, node: u64) -> (Option<Kind>, Option<Kind>) {
    let (from_all, from_target) = (v1::CutOff::default(), v1::CutOff { from: vec![node] });
    let target_fault = match kind {
        // `Kind::CutOff` drops a node's outgoing requests. No request may reach a `Deaf` node, so its peers get the
        // fault.
        FaultAction::Deaf => return (None, Some(Kind::CutOff(from_target))),
        FaultAction::CutOff => return (Some(Kind::CutOff(from_all)), Some(Kind::CutOff(from_target))),
        // Simulates an expired certificate.
        FaultAction::CertificateOver => {
            return (
                Some(Kind::CertificateOver(from_all)),
                Some(Kind::CertificateOver(from_target)),
            );
        }
        FaultAction::FailingDevice => return (None, None),
        FaultAction::Mute => Kind::CutOff(from_all),
        FaultAction::End => Kind::End(true),
        FaultAction::Stop => Kind::Stop(true),
        FaultAction::Stall => Kind::Stall(true),
        FaultAction::SlowLink(millis) => Kind::SlowLinkMs(millis),
        FaultAction::SlowDisk(millis) => Kind::SlowDiskMs(millis),
        FaultAction::FullDisk => Kind::FullDisk(true),
        FaultAction::FailingDisk => Kind::FailingDisk(true),
        FaultAction::LoseStore => Kind::LoseStore(true),
        FaultAction::ClockOff(millis) => Kind::ClockOffMs(millis.into()),
    };
    (Some(target_fault), None)
}

/// Describes a fault, as a phrase that follows the name of its node or lane.
pub(crate) fn describe_action(kind: FaultAction) -> String {
    match kind {
        FaultAction::End => "crashes".to_owned(),
        FaultAction::Stop => "shuts down cleanly".to_owned(),
        FaultAction::FailingDisk => "has a failing disk".to_owned(),
        FaultAction::LoseStore => "loses its personal data store".to_owned(),
        FaultAction::CertificateOver => "has an expired certificate".to_owned(),
        FaultAction::FailingDevice => "loses a device".to_owned(),
        FaultAction::Stall => "freezes".to_owned(),
        FaultAction::CutOff => "is cut off from the others".to_owned(),
        FaultAction::Mute => "reaches no other node".to_owned(),
        FaultAction::Deaf => "is reached by no other node".to_owned(),
        FaultAction::SlowLink(millis) => format!("has {millis} ms of extra network latency"),
        FaultAction::SlowDisk(millis) => format!("has {millis} ms of extra disk latency"),
        FaultAction::FullDisk => "has a full disk".to_owned(),
        FaultAction::ClockOff(millis) if millis > 0 => format!("has a clock that is {millis} ms ahead"),
        FaultAction::ClockOff(millis) => format!("has a clock that is {} ms behind", millis.unsigned_abs()),
    }
}
