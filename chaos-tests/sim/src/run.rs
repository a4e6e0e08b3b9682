//! Executes one run: starts the cluster, injects and heals faults, and checks the invariants.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context as _, bail};
use portcullis_chaos::invariants::{self, Evidence, QuorumOutage, Recovery, Violation};
use portcullis_chaos::simulation::{InjectedFault, Outcome};
use portcullis_chaos::write::CallOutcome;
use portcullis_domain::placement::FUSION_SHARDS;
use portcullis_ledger::Ledger;
use sha2::{Digest as _, Sha256};

use crate::fault::{self, ActiveFault};
use crate::fault_kind::{Family, Kind};
use crate::instruction_watchers::InstructionWatchers;
use crate::invariants::InvariantChecker;
use crate::log_coverage::{self, LogCoverage};
use crate::plan::{Plan, Planned};
use crate::world::World;
use crate::{personal_data, restore, timestamps};

/// Time allowed for the cluster to start serving.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(30);
/// Time allowed for healing a fault after it ends, including any operator actions.
const HEAL_TIMEOUT: Duration = Duration::from_secs(90);
/// Time allowed for the first applied write after all faults are healed.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(15);
/// Time allowed for concluding every inspection after the workload winds down.
const CONCLUSION_TIMEOUT: Duration = Duration::from_secs(120);
/// An isolated node must detect the loss of quorum within this time: the timeout set in `plan`, plus a margin.
const QUORUM_LOSS_DETECTION_TIME: Duration = Duration::from_millis(2500);
/// How long the workload continues after the last fault is healed.
const POST_FAULT_LOAD_DURATION: Duration = Duration::from_secs(3);
/// Tolerance on deadlines, for delays in the simulated network and clock.
const DEADLINE_SLACK: Duration = Duration::from_millis(500);
/// A controller and four sensors.
const DEVICES_PER_LANE: u64 = 5;
const STEPS_PER_INVARIANT_CHECK: u64 = 10;
const STEPS_PER_FAULT_TICK: u64 = 5;

static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Installs a hook that records panics, so that they are reported as violations.
pub(crate) fn install_panic_hook() {
    std::panic::set_hook(Box::new(|info| {
        let trace = std::backtrace::Backtrace::force_capture().to_string();
        let own_frames: Vec<&str> = trace
            .lines()
            .filter(|line| line.contains("portcullis"))
            .take(6)
            .map(str::trim)
            .collect();
        PANICS
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(format!("{info} [{}]", own_frames.join(" < ")));
    }));
}

/// A fault that has been injected and is not yet healed.
struct RunningFault {
    planned: Planned,
    began_at: Duration,
    ended_at: Option<Duration>,
    active: Box<dyn ActiveFault>,
    effect: Option<String>,
    /// Whether another fault was active at the same time.
    overlapped: bool,
}

/// The state of a run in progress.
struct Run {
    plan: Plan,
    world: World,
    invariants: InvariantChecker,
    replication: personal_data::ReplicationTracker,
    watchers: InstructionWatchers,
    /// The state that the run restores at its end.
    backup: Option<Arc<Ledger>>,
    steps: u64,
    running_faults: Vec<RunningFault>,
    finished_faults: Vec<InjectedFault>,
    /// Periods in which all nodes were isolated and must have detected it.
    isolation_periods: Vec<QuorumOutage>,
    violations: Vec<Violation>,
}

/// Runs a plan to its end.
///
/// # Errors
/// Fails if the simulation itself fails. Invariant violations are returned in the outcome.
pub(crate) fn run(plan: Plan, coverage: &LogCoverage) -> anyhow::Result<Outcome> {
    let world = World::new(&plan)?;
    let mut run = Run {
        watchers: InstructionWatchers::start(&world, plan.seed),
        backup: None,
        world,
        plan,
        invariants: InvariantChecker::default(),
        replication: personal_data::ReplicationTracker::default(),
        steps: 0,
        running_faults: Vec::new(),
        finished_faults: Vec::new(),
        isolation_periods: Vec::new(),
        violations: Vec::new(),
    };
    match run.execute() {
        Ok((evidence, healed_at, concluded_at)) => Ok(run.into_outcome(evidence, healed_at, concluded_at, coverage)),
        Err(error) => {
            run.violations.push(Violation {
                // The violated invariant: the cluster must recover in time once faults are healed.
                promise: "P10",
                what: format!("{error:#}"),
            });
            Ok(run.into_outcome(Evidence::default(), Duration::ZERO, None, coverage))
        }
    }
}

impl Run {
    fn execute(&mut self) -> anyhow::Result<(Evidence, Duration, Option<Duration>)> {
        self.run_until("the cluster serves", STARTUP_TIMEOUT, |world| {
            match world.counts().applied("announce") {
                0 => Err("no announcement is applied".to_owned()),
                _ => Ok(()),
            }
        })?;
        self.run_faults()?;
        let (healed_at, healed_log_size) = (self.world.now(), self.world.log_size());
        self.run_for(POST_FAULT_LOAD_DURATION)?;
        self.world.wind_down_clients();
        let settled = self.run_until("everything is concluded", CONCLUSION_TIMEOUT, check_settled);
        let concluded_at = match settled {
            Ok(()) => Some(self.world.now()),
            Err(error) => {
                self.violations.push(Violation {
                    promise: "P10",
                    what: format!("{error:#}"),
                });
                None
            }
        };
        let watchers = self.watchers.clone();
        self.run_until("the instruction watchers catch up", HEAL_TIMEOUT, |_| {
            watchers.caught_up(healed_log_size).map(drop)
        })?;
        self.world.stop_workload();
        let mut evidence = None;
        self.run_until("the logs are read", HEAL_TIMEOUT, |world| {
            evidence = world.take_evidence();
            evidence.as_ref().map(|_| ()).ok_or_else(|| "not yet".to_owned())
        })?;
        let evidence = evidence
            .context("the logs were not read")?
            .map_err(|error| anyhow::anyhow!("reading the logs: {error}"))?;
        Ok((evidence, healed_at, concluded_at))
    }

    /// Advances the simulation by one step and runs the periodic checks that are due.
    fn step(&mut self) -> anyhow::Result<()> {
        self.world.step()?;
        self.steps += 1;
        if self.steps.is_multiple_of(STEPS_PER_INVARIANT_CHECK) {
            let only_process_faults = self
                .running_faults
                .iter()
                .all(|fault| fault.planned.kind.family() == Family::Process);
            self.invariants.check(&self.world, only_process_faults);
            if self.running_faults.is_empty() && self.finished_faults.is_empty() {
                self.replication.sample(&self.world);
            }
            if !self.invariants.has_no_violations() || !self.watchers.lock().violations.is_empty() {
                bail!("stopped at step {}: an invariant does not hold", self.steps);
            }
        }
        if self.steps.is_multiple_of(50) {
            self.world.supervise();
            self.watchers.sample(&self.world);
            if self.plan.ends_with_restore() && !self.running_faults.is_empty() {
                self.backup = restore::take_backup(&self.world).or(self.backup.take());
            }
        }
        if self.steps.is_multiple_of(STEPS_PER_FAULT_TICK) {
            self.tick_faults();
        }
        Ok(())
    }

    fn run_for(&mut self, duration: Duration) -> anyhow::Result<()> {
        let end = self.world.now() + duration;
        while self.world.now() < end {
            self.step()?;
        }
        Ok(())
    }

    fn run_until(
        &mut self,
        description: &str,
        timeout: Duration,
        mut probe: impl FnMut(&mut World) -> Result<(), String>,
    ) -> anyhow::Result<()> {
        let end = self.world.now() + timeout;
        loop {
            for _ in 0..20 {
                self.step()?;
            }
            match probe(&mut self.world) {
                Ok(()) => return Ok(()),
                Err(reason) if self.world.now() > end => {
                    bail!(
                        "{description}: not within {timeout:?}: {reason}; {}",
                        self.world.describe()
                    )
                }
                Err(_) => {}
            }
        }
    }

    /// Injects all planned faults and runs until the last is healed.
    fn run_faults(&mut self) -> anyhow::Result<()> {
        let start = self.world.now();
        let mut planned: Vec<Planned> = self.plan.faults.clone();
        planned.sort_by_key(|planned| planned.at);
        for planned in planned {
            while self.world.now() < start + planned.at {
                self.step()?;
            }
            let (fault_seed, duration) = (planned.draw, planned.lasts);
            let begun = fault::begin(&mut self.world, planned.kind, fault_seed, duration);
            tracing::info!(fault = planned.kind.name(), possible = begun.is_some(), at = ?self.world.now(), "fault");
            match begun {
                Some(active) => self.running_faults.push(RunningFault {
                    began_at: self.world.now(),
                    ended_at: None,
                    planned,
                    active,
                    effect: None,
                    overlapped: false,
                }),
                None => self.finished_faults.push(InjectedFault {
                    number: planned.number,
                    kind: planned.kind.name().to_owned(),
                    // `proof` describes the fault's observed effect. This fault could not be injected.
                    proof: None,
                }),
            }
        }
        while !self.running_faults.is_empty() {
            self.step()?;
            let now = self.world.now();
            if let Some(stuck) = self
                .running_faults
                .iter()
                .find(|entry| entry.ended_at.is_some_and(|at| now > at + HEAL_TIMEOUT))
            {
                let kind = stuck.planned.kind.name();
                bail!(
                    "{kind} was not healed within {HEAL_TIMEOUT:?}: {}",
                    self.world.describe()
                );
            }
        }
        Ok(())
    }

    fn tick_faults(&mut self) {
        let now = self.world.now();
        let overlapping = self.running_faults.len() > 1;
        let mut still_running = Vec::new();
        for mut running_fault in std::mem::take(&mut self.running_faults) {
            running_fault.overlapped |= overlapping;
            let healed = match running_fault.ended_at {
                None if now >= running_fault.began_at + running_fault.planned.lasts => {
                    running_fault.active.tick(&mut self.world, now - running_fault.began_at);
                    running_fault.effect = running_fault.active.observed_effect(&mut self.world);
                    running_fault.active.end(&mut self.world);
                    running_fault.ended_at = Some(now);
                    let detected_by = running_fault.began_at + QUORUM_LOSS_DETECTION_TIME;
                    if running_fault.planned.kind == Kind::CutAll && !running_fault.overlapped && detected_by < now {
                        self.isolation_periods.push(QuorumOutage {
                            from: detected_by,
                            until: now,
                        });
                    }
                    false
                }
                None => {
                    running_fault.active.tick(&mut self.world, now - running_fault.began_at);
                    false
                }
                Some(_) => running_fault.active.poll_healed(&mut self.world),
            };
            if healed {
                let proof = running_fault
                    .active
                    .observed_effect(&mut self.world)
                    .or(running_fault.effect);
                tracing::info!(fault = running_fault.planned.kind.name(), proof, "over");
                self.finished_faults.push(InjectedFault {
                    number: running_fault.planned.number,
                    kind: running_fault.planned.kind.name().to_owned(),
                    proof,
                });
            } else {
                still_running.push(running_fault);
            }
        }
        self.running_faults = still_running;
    }

    /// Reports node failures as bugs, unless the plan has a disk or membership fault that could explain them.
    fn check_unexpected_exits(&mut self) {
        let can_cause_exit = |kind: Kind| {
            matches!(kind.family(), Family::Disk | Family::Membership)
                || matches!(kind, Kind::DiesAtWrite | Kind::DiesWhileStarting)
        };
        if self.plan.faults.iter().any(|planned| can_cause_exit(planned.kind)) {
            return;
        }
        for (node, error) in &self.world.failed_exits {
            self.violations.push(Violation {
                promise: "bug",
                what: format!("node {node} exited unexpectedly: {error}"),
            });
        }
    }

    fn into_outcome(
        mut self,
        mut evidence: Evidence,
        healed_at: Duration,
        concluded_at: Option<Duration>,
        coverage: &LogCoverage,
    ) -> Outcome {
        // `told` is the outcome that the client received.
        let applied_writes = evidence.history.operations.iter().filter(|operation| {
            operation.invoked.at >= healed_at
                && operation.request.context().is_some()
                && matches!(operation.told, CallOutcome::Applied(_))
        });
        let served = applied_writes
            .filter_map(|operation| operation.returned)
            .map(|at| at.at)
            .min();
        let sample_count = self.invariants.sample_count();
        let observations = std::mem::take(&mut self.invariants).into_observations();
        // List these violations first, because they explain why the run was aborted.
        self.violations.splice(0..0, observations.violations);
        let logs_were_read = !evidence.logs.is_empty();
        if logs_were_read {
            // The nodes ran on briefly after their logs were read, so ignore the log heads (size and root) observed
            // beyond that point.
            let entries_read = evidence.logs.values().map(Vec::len).max().unwrap_or(0) as u64;
            evidence
                .heads
                .extend(observations.heads.into_iter().filter(|head| head.size <= entries_read));
            evidence.applied = observations.first_seen_at;
            evidence.slack = DEADLINE_SLACK;
            self.violations
                .extend(timestamps::check(&evidence, &self.world.base_config.clock));
            // The limits on attached devices and on actors. A device may briefly be attached twice. Besides the lanes
            // and fusion shards there are two more actors: the scheduler and the placement actor.
            let lanes = u64::from(self.plan.port.lanes);
            evidence.record_load_metrics(lanes * DEVICES_PER_LANE * 2, lanes + u64::from(FUSION_SHARDS) + 2);
            evidence.cut_off = std::mem::take(&mut self.isolation_periods);
            evidence.recoveries.push(Recovery {
                healed: healed_at,
                served,
                serve_within: RECOVERY_TIMEOUT,
                concluded: concluded_at,
                conclude_within: Some(POST_FAULT_LOAD_DURATION + CONCLUSION_TIMEOUT),
            });
            self.violations.extend(invariants::check(&evidence));
            self.violations
                .extend(personal_data::check(&evidence, &self.world, &self.replication));
        }
        let longest_log = evidence.logs.values().max_by_key(|log| log.len());
        if let Some((backup, log)) = self.backup.as_ref().zip(longest_log)
            && let Err(error) = restore::check(&mut self.world, &self.watchers, backup, log)
        {
            self.violations.push(Violation {
                promise: "P6",
                what: format!("after a restore: {error:#}"),
            });
        }
        let watched = std::mem::take(&mut *self.watchers.lock());
        self.violations.splice(0..0, watched.violations);
        self.check_unexpected_exits();
        let message_counts = coverage.message_counts();
        for message in log_coverage::FORBIDDEN_MESSAGES
            .iter()
            .filter(|message| message_counts.contains_key(**message))
        {
            self.violations.push(Violation {
                promise: "bug",
                what: format!("a node logged: {message}"),
            });
        }
        for panic in PANICS.lock().unwrap_or_else(PoisonError::into_inner).drain(..) {
            self.violations.push(Violation {
                promise: "bug",
                what: panic,
            });
        }
        let counts = self.world.counts();
        let mut counts = match &evidence.history.operations[..] {
            [] => counts,
            _ => self.world.final_counts(),
        };
        counts.events.extend(watched.counts);
        let (operations, answered) = counts.total();
        self.finished_faults.sort_by_key(|injected| injected.number);
        let total_traffic = self.world.meters.total();
        let entries = evidence.logs.values().map(|log| log.len() as u64).max().unwrap_or(0);
        let millis =
            |from: Duration, to: Duration| u64::try_from(to.saturating_sub(from).as_millis()).unwrap_or(u64::MAX);
        let mut digest = Sha256::new();
        for leaf in evidence.logs.values().flatten() {
            digest.update(leaf);
        }
        digest.update(format!(
            "{counts:?} {total_traffic:?} {} {:?}",
            self.steps, self.finished_faults
        ));
        Outcome {
            seed: self.plan.seed,
            violations: self.violations.iter().map(ToString::to_string).collect(),
            faults: self.finished_faults,
            nodes: self.plan.nodes,
            simulated_s: self.world.now().as_secs_f64(),
            real_s: 0.0,
            steps: self.steps,
            looks: sample_count,
            operations,
            answered,
            entries,
            bytes: total_traffic.sent,
            starts: self.world.slots.values().map(|slot| slot.machine.start_count()).sum(),
            calls: counts.calls,
            events: counts.events,
            reached: message_counts,
            ends: self.world.failed_exits,
            served_ms: served.map(|served| millis(healed_at, served)),
            concluded_ms: concluded_at.map(|concluded_at| millis(healed_at, concluded_at)),
            digest: hex::encode(digest.finalize()),
        }
    }
}

/// Checks that every node is serving, all agree on the leader and log size, and all inspections are concluded.
fn check_settled(world: &mut World) -> Result<(), String> {
    let members = world.members();
    let statuses = world.statuses();
    let offline: Vec<&u64> = members.iter().filter(|id| !statuses.contains_key(id)).collect();
    if !offline.is_empty() {
        let reason = world
            .failed_exits
            .last()
            .map(|(id, reason)| format!("; last exit: node {id}: {reason}"))
            .unwrap_or_default();
        return Err(format!("nodes {offline:?} are not serving{reason}"));
    }
    let sizes: Vec<_> = statuses
        .values()
        .map(|status| (status.node, status.leader, status.log_size))
        .collect();
    if sizes
        .windows(2)
        .any(|pair| (pair[0].1, pair[0].2) != (pair[1].1, pair[1].2))
    {
        return Err(format!("nodes, their leaders and their logs: {sizes:?}"));
    }
    let marked_down: Vec<u64> = members.into_iter().filter(|id| !world.is_marked_up(*id)).collect();
    if !marked_down.is_empty() {
        return Err(format!("nodes {marked_down:?} are serving but not marked up"));
    }
    match world.open_inspections() {
        _ if world.is_settled() => Ok(()),
        open => Err(format!(
            "{} inspections are open: {:?}",
            open.len(),
            &open[..open.len().min(5)]
        )),
    }
}
