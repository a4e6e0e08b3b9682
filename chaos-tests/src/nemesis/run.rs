//! Drives a nemesis run. Each step injects faults under load, reverts them, confirms both actions, waits for recovery
//! and verifies the log.

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::arena::{ActiveFault, FaultInjector, RevertedFault};
use super::control::{self, FailoverComparison};
use super::fault::Fault;
use super::namespace::Network;
use super::report::{FaultReport, Report, StepReport, WriteCounts};
use super::schedule::{Schedule, Step};
use super::traffic::{RECOVERY_TIMEOUT, Traffic};
use crate::checker::Checker;
use crate::cluster::{Cluster, ClusterSpec};
use crate::load::LoadGenerator;
use crate::write_journal::WriteJournal;

/// Several clients, so that writes continue while one waits for an unresponsive node.
const CLIENT_COUNT: usize = 3;

/// The parameters of a run.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Seed for choosing steps, victims and timing.
    pub seed: u64,
    /// The faults to choose from.
    pub faults: Vec<Fault>,
    /// Number of nodes.
    pub nodes: u64,
    /// Time limit, after which no new step starts.
    pub at_most: Duration,
    /// Maximum number of steps.
    pub steps: u64,
    /// Timeout for the cluster to serve again, and for all nodes to agree.
    pub within: Duration,
    /// Number of leader kills in the final failover comparison with etcd, or 0 to skip it.
    pub control_kills: u32,
}

/// A run in progress: a cluster under load on a private network, and its checker.
pub struct Run {
    plan: Plan,
    dir: PathBuf,
    injector: FaultInjector,
    checker: Checker,
    traffic: Traffic,
    steps_file: File,
    completed: Vec<StepReport>,
}

impl Run {
    /// Creates the network and starts the cluster in `dir`. Must be called inside the sandbox.
    ///
    /// # Errors
    /// Fails if the network cannot be created or the cluster does not serve in time.
    pub async fn start(plan: Plan, program: &Path, dir: &Path) -> anyhow::Result<Self> {
        let network = Arc::new(Network::create(dir, plan.nodes).await.context("creating the network")?);
        let mut traffic = Traffic::new(plan.seed)?;
        let cluster_spec = ClusterSpec {
            nodes: plan.nodes,
            // Use disks that can simulate power loss and other faults.
            power: true,
            seats: network.locations().clone(),
            lanes: traffic.lanes(),
            clock: traffic.clock(),
            ..ClusterSpec::new(program, dir)
        };
        let cluster = Cluster::start(&cluster_spec, plan.within)
            .await
            .context("starting the cluster")?;
        traffic.start(&cluster);
        let journal = WriteJournal::open(&dir.join("account.jsonl"))?;
        let channels = cluster.nodes.values().map(|node| node.channel.clone()).collect();
        let checker = Checker::new(
            LoadGenerator::with_clients(CLIENT_COUNT, channels, journal),
            plan.within,
        );
        let steps_file = File::create_new(dir.join("steps.jsonl")).context("creating steps.jsonl")?;
        let within = plan.within;
        Ok(Self {
            plan,
            dir: dir.to_owned(),
            injector: FaultInjector {
                cluster,
                network,
                within,
            },
            checker,
            traffic,
            steps_file,
            completed: Vec::new(),
        })
    }

    /// Runs the steps, calling `on_step` after each, and then the final checks and the failover comparison with etcd.
    ///
    /// # Errors
    /// Fails if the cluster does not recover in time, or a fault cannot be injected or reverted. Invariant violations
    /// and unconfirmed faults are returned in the report.
    pub async fn run(mut self, mut on_step: impl FnMut(&StepReport)) -> anyhow::Result<Report> {
        let started = Instant::now();
        let mut violations = Vec::new();
        let mut schedule = Schedule::new(self.plan.seed, &self.plan.faults);
        while started.elapsed() < self.plan.at_most && (self.completed.len() as u64) < self.plan.steps {
            let Some(step) = schedule.next() else { break };
            let describe_step = || format!("step {} ({})", step.number, names(&step.faults));
            // Seed each step separately, so that its random choices do not affect later steps.
            let mut rng = ChaCha8Rng::seed_from_u64(self.plan.seed.wrapping_add(step.number));
            let (report, new_violations) = self.run_step(&step, &mut rng).await.with_context(describe_step)?;
            writeln!(self.steps_file, "{}", serde_json::to_string(&report)?).context("writing steps.jsonl")?;
            on_step(&report);
            self.completed.push(report);
            violations = new_violations;
            if !violations.is_empty() {
                break;
            }
        }
        let fault_phase_duration = started.elapsed();
        let mut failover = FailoverComparison::default();
        if violations.is_empty() {
            let checked = self
                .traffic
                .finish_and_check(&mut self.injector.cluster, self.plan.within)
                .await;
            violations = checked.context("checking the port workload")?;
            // The port workload may have nothing left to write, so use the load generator to check that the cluster
            // still serves.
            self.checker.load().resume();
            let served = self
                .checker
                .load()
                .wait_for_write_after(Instant::now(), RECOVERY_TIMEOUT)
                .await;
            self.checker.load().pause().await?;
            violations.extend(
                served
                    .err()
                    .map(|error| format!("P10: after the workload stopped: {error}")),
            );
        }
        if violations.is_empty() {
            failover = control::compare_failover(&mut self.injector, &self.checker, &self.dir, &self.plan)
                .await
                .context("timing kills of the leader")?;
            let new_violations = self.checker.final_check(&mut self.injector.cluster).await;
            let new_violations = new_violations.context("running the final check")?;
            violations = new_violations.iter().map(ToString::to_string).collect();
        }
        self.injector.cluster.stop().await;
        let report = Report::new(
            &self.plan,
            &self.dir,
            &self.completed,
            &self.checker,
            violations,
            fault_phase_duration,
        );
        Ok(Report {
            port: self.traffic.counts().clone(),
            control: failover,
            ..report
        })
    }

    async fn run_step(&mut self, step: &Step, rng: &mut ChaCha8Rng) -> anyhow::Result<(StepReport, Vec<String>)> {
        let timeout = self.plan.within;
        let roles = self.injector.roles().await?;
        let first_serial = self.checker.load().journal().next_serial();
        self.checker.load().resume();
        self.checker
            .load()
            .wait_for_write_after(Instant::now(), timeout)
            .await?;
        tokio::time::sleep(Duration::from_millis(rng.random_range(50..300))).await;
        self.checker.load().wait_for_next_send().await;

        let injection_started = Instant::now();
        let mut active: Vec<ActiveFault> = Vec::new();
        for fault in &step.faults {
            let fault = self.injector.inject(*fault, &roles, rng).await;
            active.push(fault.context("injecting the fault")?);
        }
        let injected_at = Instant::now();
        let outage_start = self.traffic.now();
        let served = self.checker.load().wait_for_write_after(injected_at, step.lasts);
        let (served, ()) = tokio::join!(
            async { served.await.is_ok().then(|| injected_at.elapsed()) },
            tokio::time::sleep(step.lasts)
        );
        let write_counts = WriteCounts::from_journal(&self.checker.load().journal(), first_serial);
        if step.faults.iter().any(|fault| fault.breaks_quorum()) {
            self.traffic.record_quorum_outage(outage_start);
        }

        let mut reverted_faults: Vec<RevertedFault> = Vec::new();
        for fault in active.into_iter().rev() {
            reverted_faults.push(self.injector.revert(fault).await.context("reverting the fault")?);
        }
        let healed_at = Instant::now();
        self.traffic.record_healed();
        self.checker.load().wait_for_write_after(healed_at, timeout).await?;
        let recovery = healed_at.elapsed();
        let mut faults = Vec::new();
        for fault in reverted_faults.into_iter().rev() {
            let reverted = self.injector.verify_reverted(&fault).await;
            faults.push(FaultReport::new(fault, reverted));
        }
        self.checker.load().pause().await?;
        let head = self.injector.cluster.wait_until_caught_up(timeout).await?;
        let caught_up = healed_at.elapsed();

        let reread = step.number.is_multiple_of(8);
        let mut log_violations = self
            .checker
            .check_log(&self.injector.cluster, &head, reread, rng)
            .await?;
        log_violations.extend(self.checker.check_retries(first_serial, rng).await?);
        let mut violations: Vec<String> = log_violations.iter().map(ToString::to_string).collect();
        let blocking_fault = step.faults.iter().find(|fault| fault.blocks_acknowledgements());
        if let (Some(fault), Some(acknowledged_after)) = (blocking_fault, served) {
            violations.push(format!(
                "step {}: a write that was sent under {} was acknowledged after {} ms",
                step.number,
                fault.name(),
                millis(acknowledged_after)
            ));
        }
        let report = StepReport {
            step: step.number,
            faults,
            lasted_ms: millis(injected_at.duration_since(injection_started) + step.lasts),
            during: write_counts,
            served_ms: served.map(millis),
            recovery_ms: millis(recovery),
            caught_up_ms: millis(caught_up),
            entries: self.checker.log_size(),
        };
        Ok((report, violations))
    }
}

fn names(faults: &[Fault]) -> String {
    faults.iter().map(|fault| fault.name()).collect::<Vec<_>>().join(" + ")
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
