//! Runs a drill: records its start in the log, injects its faults under probe load, and records the verdict.

use std::sync::Arc;
use std::time::Duration;

use portcullis_client::signal::shutdown_signal;
use portcullis_config::{DrillFile, FaultTarget, FaultTrigger, PlannedFault};
use portcullis_domain::drill::{DURATION_MAX_MS, DrillVerdict};
use portcullis_domain::id::RequestId;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_proto::v1;
use portcullis_wire::context::{Context, encode_context};
use portcullis_wire::drill::encode_verdict;
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::device_fault::PEAK_TIMEOUT;
use super::evaluate::{self, Observations};
use super::faults::FaultInjector;
use super::gateway::{self, SimulatedGateway};
use super::lane_stalls::LaneStallMonitor;
use super::lanes::LaneSimulation;
use super::members::Members;
use super::plan::cannot_start_error;
use super::probe_writes::{ProbeResults, ProbeWriters};
use super::readiness::ReadinessMonitor;
use super::recovery::{AlarmCounts, list_alarms, new_alarms, wait_for_recovery};
use super::report::{Report, WriteStats};
use super::{guards, log, to_millis};
use crate::failure::{CallKind, Exit, Failure};
use crate::output::print_stderr;
use crate::simulated_port::DrillCoordinator;
use crate::time::{format_rfc3339, now};

/// How long write latency is measured before the first fault and after the last.
const STEADY_STATE_WINDOW: Duration = Duration::from_secs(3);
/// Upper bound for screening one simulated container, in port time.
const MAX_TIME_PER_CONTAINER: Duration = Duration::from_secs(900);
/// Time allowed for the parts of a drill other than its faults.
const DURATION_MARGIN: Duration = Duration::from_secs(60);

/// One run of a drill.
pub(crate) struct DrillRun {
    pub(crate) members: Members,
    pub(crate) status: v1::GetStatusResponse,
    pub(crate) drill: DrillFile,
    pub(crate) context: Context,
    /// Whether the user has accepted an interruption of the port.
    pub(crate) may_interrupt: bool,
    /// The command that repeats this drill.
    pub(crate) rerun_command: String,
}

impl DrillRun {
    pub(crate) async fn run(self) -> Result<Report, Failure> {
        let (members, drill) = (&self.members, &self.drill);
        let shutdown_signal = shutdown_signal();
        let alarms_before: AlarmCounts = list_alarms(members)
            .await
            .into_iter()
            .map(|alarm| (alarm.name, alarm.times))
            .collect();
        let personal_data_before = members.personal_data_replication().await.ok();
        let entry = self.begin().await?;
        let (started, began_at) = (Instant::now(), format_rfc3339(now()));
        print_stderr(format!(
            "The drill {} has started, log entry {entry}. Ctrl-C reverts all faults.",
            drill.name
        ));
        let writers = ProbeWriters::start(members, &drill.load, entry, &self.context, started);
        let detector_fault = drill.lanes.as_ref().and_then(|lanes| lanes.wrong);
        let coordinator = Arc::new(DrillCoordinator::new(detector_fault));
        let injector = FaultInjector::new(
            members,
            &coordinator,
            entry,
            started,
            self.recovery_timeout(),
            self.may_interrupt,
        );
        let (mut observations, mut lanes) = (Observations::default(), None);
        let simulated_gateway = drill.gateway.then_some(SimulatedGateway {
            members,
            context: &self.context,
        });

        let check_steady_state = async |phase| {
            let since = to_millis(started.elapsed());
            sleep(STEADY_STATE_WINDOW).await;
            evaluate::check_steady_state(drill, phase, writers.results().median_latency(since))
        };
        let scenario = async {
            let baseline = check_steady_state("before").await;
            observations.expectations.push(baseline.clone());
            if !baseline.passed {
                return Some(baseline.failure_message());
            }
            lanes = drill
                .lanes
                .as_ref()
                .map(|config| LaneSimulation::start(config, &coordinator, members));
            if let Some(simulated) = &simulated_gateway {
                match Box::pin(simulated.run()).await {
                    Ok(checks) => observations.expectations.extend(checks),
                    Err(status) => return Some(format!("the simulated gateway failed: {}", status.message())),
                }
            }
            let faults_ended_at = injector.inject_all(drill, self.screening_timeout()).await;
            observations.expectations.extend(injector.takeovers.take());
            let newest = writers.results().newest_entry();
            let recovery = wait_for_recovery(
                members,
                newest,
                &alarms_before,
                faults_ended_at,
                self.recovery_timeout(),
            )
            .await;
            observations
                .expectations
                .push(evaluate::check_recovery(drill, &recovery));
            if lanes.is_some() {
                // Wait for the lane simulation to finish. Containers that miss the timeout are reported as undecided.
                let _ = tokio::time::timeout(self.screening_timeout(), coordinator.over.cancelled()).await;
            }
            observations.expectations.push(check_steady_state("afterwards").await);
            None
        };
        let mut stall_monitor = LaneStallMonitor::default();
        let mut readiness = ReadinessMonitor::default();
        // The stall that the drill's invariants (`holds`) allow, plus a grace period before the drill is aborted.
        let max_lane_stall = Duration::from_secs((drill.holds.lane_stands_at_most_s + drill.guards.patience_s).into());
        observations.abort_reason = tokio::select! {
            abort_reason = scenario => abort_reason,
            () = shutdown_signal => Some(guards::STOPPED_BY_USER.to_owned()),
            cause = guards::wait_for_abort(drill, &injector, &writers) => Some(cause),
            cause = stall_monitor.watch(&injector, max_lane_stall) => Some(cause),
            never = readiness.watch(members) => match never {},
        };
        observations.expectations.extend(stall_monitor.check(&drill.holds));
        let observed_ms = to_millis(started.elapsed());
        tokio::spawn(exit_on_signal());
        members.end_faults(Some(entry)).await;
        if let Some(cause) = &observations.abort_reason {
            print_stderr(format!("Reverting all faults: {cause}. Ctrl-C exits without a report."));
            let recovery =
                wait_for_recovery(members, entry, &alarms_before, Instant::now(), self.recovery_timeout()).await;
            observations
                .expectations
                .push(evaluate::check_recovery(drill, &recovery));
        }
        if let Some(simulated) = &simulated_gateway
            && let Err(status) = Box::pin(simulated.remove()).await
        {
            print_stderr(format!(
                "The simulated scanner remains ({}); run `portcullis scanner remove {}`.",
                status.message(),
                gateway::NAME
            ));
        }
        if let Some(lanes) = lanes {
            if !coordinator.over.is_cancelled() {
                print_stderr("The simulated lanes are removed once their scans are over, which can take minutes.");
            }
            match lanes.finish().await {
                Ok(checks) => observations.expectations.extend(checks),
                Err(cause) => observations.unverified_reason = Some(cause),
            }
        }

        let probes = writers.stop().await;
        let longest_gap = probes.longest_gap(observed_ms);
        observations
            .expectations
            .insert(0, evaluate::check_availability(drill, longest_gap));
        let alarms = self
            .run_final_checks(&mut observations, &injector, &probes, &alarms_before)
            .await;
        observations.invariants.extend(readiness.check());
        if let (Some(before), Ok(after)) = (personal_data_before, members.personal_data_replication().await) {
            observations
                .invariants
                .extend(evaluate::check_personal_data(before.lost, &after));
        }
        let (verdict, reason) = observations.verdict();
        if let Err(cause) = end_drill(members, &self.context, Some(entry), verdict, &reason).await {
            print_stderr(format!(
                "The verdict could not be recorded; the drill will expire automatically: {cause}"
            ));
        }
        Ok(Report {
            drill: drill.name.clone(),
            about: drill.about.clone(),
            verdict: verdict.as_str().to_owned(),
            reason,
            cluster: self.status.cluster_id.clone(),
            began_at,
            seconds: started.elapsed().as_secs_f64(),
            entry,
            writes: WriteStats::from_probes(probes),
            silent_ms: longest_gap.0,
            faults: observations.faults,
            checks: [observations.invariants, observations.expectations].concat(),
            alarms,
            earlier: Vec::new(),
            again: self.rerun_command.clone(),
        })
    }

    /// Adds the checks that need the final logs and alarms to `observations`. Returns the alarms raised during the
    /// drill.
    async fn run_final_checks(
        &self,
        observations: &mut Observations,
        injector: &FaultInjector<'_>,
        probes: &ProbeResults,
        alarms_before: &AlarmCounts,
    ) -> Vec<String> {
        // Read to the end of the log, because a duplicate write would follow the acknowledged one.
        let last = self
            .members
            .log_size()
            .await
            .saturating_sub(1)
            .max(probes.newest_entry())
            .max(injector.drill_entry);
        // Let the last writes replicate to all nodes before reading them.
        let _ = wait_for_recovery(&self.members, last, alarms_before, Instant::now(), STEADY_STATE_WINDOW).await;
        let (logs, read_error) = log::read_from_all_nodes(&self.members, injector.drill_entry, last).await;
        let barrier_orders = self.drill.lanes.as_ref().map(|_| injector.coordinator.barrier_orders());
        observations.invariants = log::check_invariants(&logs, probes, barrier_orders.as_deref());
        let records = injector.records();
        observations.invariants.extend(evaluate::check_disk_failures(&records));
        observations.unverified_reason = observations.unverified_reason.take().or(read_error);
        injector.devices().for_each(|device| observations.add_device(device));
        observations.acknowledged_writes = probes.acknowledged.len();
        observations.faults = records
            .iter()
            .map(|record| evaluate::fault_report(record, probes, &logs, self.port_clock_speed()))
            .collect();
        let mut alarms: Vec<String> = new_alarms(&self.members, alarms_before)
            .await
            .into_iter()
            .map(|alarm| alarm.name)
            .collect();
        alarms.extend(logs.iter().flat_map(log::LogReader::acknowledged_alarms));
        alarms.sort();
        alarms.dedup();
        // Expect alarms only if there is evidence (`proof`) that every fault had an effect.
        if observations.abort_reason.is_none() && observations.faults.iter().all(|fault| fault.proof.is_some()) {
            observations.expectations.extend(
                self.drill
                    .holds
                    .alarms
                    .iter()
                    .map(|kind| evaluate::check_alarm(kind, &alarms, &records)),
            );
        }
        alarms
    }

    /// Returns the number of port seconds per real second.
    fn port_clock_speed(&self) -> f64 {
        f64::from(self.status.port_speed_permille.max(1)) / 1000.0
    }

    fn recovery_timeout(&self) -> Duration {
        Duration::from_secs(self.drill.holds.back_within_s.into())
    }

    /// Returns the wall-clock time limit for screening all simulated containers.
    fn screening_timeout(&self) -> Duration {
        let containers = self.drill.lanes.as_ref().map_or(0, |lanes| lanes.containers);
        MAX_TIME_PER_CONTAINER
            .div_f64(self.port_clock_speed())
            .max(DURATION_MARGIN)
            * containers
    }

    /// Returns the drill's worst-case duration, with all faults running sequentially.
    fn max_duration(&self) -> Duration {
        let faults = || self.drill.faults.iter();
        let fault_duration = |fault: &PlannedFault| {
            let repetitions = if fault.on == FaultTarget::EachNode {
                self.members.0.len() as u32
            } else {
                1
            };
            (fault.lasts + self.recovery_timeout()) * repetitions
        };
        let start =
            |fault: &PlannedFault| fault.after + PEAK_TIMEOUT * u32::from(fault.during == Some(FaultTrigger::Peak));
        let last_start = faults().map(start).max().unwrap_or_default();
        let gateway_duration = gateway::DURATION_MAX * u32::from(self.drill.gateway);
        last_start
            + gateway_duration
            + faults().map(fault_duration).sum::<Duration>()
            + self.screening_timeout()
            + self.recovery_timeout()
            + DURATION_MARGIN
    }

    /// Records the start of the drill and returns its log entry.
    async fn begin(&self) -> Result<u64, Failure> {
        let request = v1::BeginDrillRequest {
            context: Some(encode_context(&self.context)),
            name: self.drill.name.clone(),
            plan: self.drill.text.clone(),
            lasts_ms: to_millis(self.max_duration().mul_f64(self.port_clock_speed())).clamp(1, DURATION_MAX_MS),
        };
        match self.members.write(&request).await {
            Ok(response) => Ok(response.applied.and_then(|applied| applied.entry).unwrap_or_default()),
            Err(status) if status.code() == Code::FailedPrecondition => {
                Err(cannot_start_error(&self.drill, &[status.message().to_owned()]))
            }
            Err(status) => Err(Failure::from_status(
                &status,
                CallKind::Write(self.context.request.as_str()),
            )),
        }
    }
}

/// Exits on the next stop signal, without waiting for recovery. Nodes revert their faults when the leases expire.
async fn exit_on_signal() {
    shutdown_signal().await;
    std::process::exit(i32::from(Exit::Interrupted as u8));
}

/// Records the end of the drill that started at entry `drill`, or of the running drill if `None`.
pub(super) async fn end_drill(
    members: &Members,
    context: &Context,
    drill: Option<u64>,
    verdict: DrillVerdict,
    reason: &str,
) -> Result<(), String> {
    let request = RequestId::new(format!("end-{:032x}", rand::random::<u128>()));
    let context = Context {
        request: request.map_err(|error| error.to_string())?,
        ..context.clone()
    };
    let mut reason = reason.to_owned();
    while reason.len() > TEXT_MAX {
        reason.pop();
    }
    let request = v1::EndDrillRequest {
        context: Some(encode_context(&context)),
        verdict: encode_verdict(verdict).into(),
        reason,
        drill,
    };
    members
        .write(&request)
        .await
        .map(drop)
        .map_err(|status| status.message().to_owned())
}
