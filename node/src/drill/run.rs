//! Runs a drill: records its start in the log, injects its faults under probe load, and records the verdict.

use std::sync::Arc;
use std::time::Duration;

use portcullis_client::signal::asked_to_stop;
use portcullis_config::{DrillFile, On, PlannedFault};
use portcullis_domain::drill::{DrillVerdict, LASTS_MAX_MS};
use portcullis_domain::id::RequestId;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_proto::v1;
use portcullis_wire::context::{Context, encode_context};
use portcullis_wire::drill::encode_verdict;
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::faults::Faults;
use super::gateway::{self, SimulatedGateway};
use super::judge::{self, Observations};
use super::lanes::Lanes;
use super::members::Members;
use super::plan::refused;
use super::probe_writes::{ProbeResults, Writers};
use super::readiness::Readiness;
use super::recovery::{Alarms, alarms, all_back, new_alarms};
use super::report::{Report, Writes};
use super::standstill::Standstill;
use super::{guards, log, ms};
use crate::failure::{CallKind, Exit, Failure};
use crate::output::remark;
use crate::simulated_port::Scene;
use crate::time::{exact, now};

/// How long write latency is measured before the first fault and after the last.
const WATCHED: Duration = Duration::from_secs(3);
/// Upper bound for screening one simulated container, in port time.
const CONTAINER: Duration = Duration::from_secs(900);
/// Time allowed for the parts of a drill other than its faults.
const MARGIN: Duration = Duration::from_secs(60);

/// One run of a drill.
pub(crate) struct Run {
    pub(crate) members: Members,
    pub(crate) status: v1::GetStatusResponse,
    pub(crate) drill: DrillFile,
    pub(crate) context: Context,
    /// The command that repeats this drill.
    pub(crate) again: String,
}

impl Run {
    pub(crate) async fn run(self) -> Result<Report, Failure> {
        let (members, drill) = (&self.members, &self.drill);
        let asked = asked_to_stop();
        let before: Alarms = alarms(members)
            .await
            .into_iter()
            .map(|alarm| (alarm.name, alarm.times))
            .collect();
        let personal_before = members.personal_copies().await.ok().flatten();
        let entry = self.begin().await?;
        let (begun, began_at) = (Instant::now(), exact(now()));
        remark(format!(
            "The drill {} has started, log entry {entry}. Ctrl-C reverts all faults.",
            drill.name
        ));
        let writers = Writers::start(members, &drill.load, entry, &self.context, begun);
        let scene = Arc::new(Scene::new(drill.lanes.as_ref().and_then(|lanes| lanes.wrong)));
        let faults = Faults::new(members, &scene, entry, begun, self.back_within());
        let (mut seen, mut lanes) = (Observations::default(), None);
        let simulated_gateway = drill.gateway.then_some(SimulatedGateway {
            members,
            context: &self.context,
        });

        let steady = async |when| {
            let since = ms(begun.elapsed());
            sleep(WATCHED).await;
            judge::steady(drill, when, writers.probes().median_latency(since))
        };
        let course = async {
            let at_first = steady("before").await;
            seen.expected.push(at_first.clone());
            if !at_first.held {
                return Some(at_first.complaint());
            }
            lanes = drill.lanes.as_ref().map(|wanted| Lanes::start(wanted, &scene, members));
            if let Some(simulated) = &simulated_gateway {
                match Box::pin(simulated.run()).await {
                    Ok(checks) => seen.expected.extend(checks),
                    Err(status) => return Some(format!("the simulated gateway failed: {}", status.message())),
                }
            }
            let over = faults.carry_out(drill, self.screening()).await;
            let newest = writers.probes().newest();
            let back = all_back(members, newest, &before, over, self.back_within()).await;
            seen.expected.push(judge::back(drill, &back));
            if lanes.is_some() {
                // Containers that take longer are reported as undecided.
                let _ = tokio::time::timeout(self.screening(), scene.over.cancelled()).await;
            }
            seen.expected.push(steady("afterwards").await);
            None
        };
        let mut standstill = Standstill::default();
        let mut readiness = Readiness::default();
        let bearable = Duration::from_secs((drill.holds.lane_stands_at_most_s + drill.guards.patience_s).into());
        seen.aborted = tokio::select! {
            unsteady = course => unsteady,
            () = asked => Some(guards::STOPPED.to_owned()),
            why = guards::broken(drill, &faults, &writers) => Some(why),
            why = standstill.watch(&faults, bearable) => Some(why),
            never = readiness.watch(members) => match never {},
        };
        seen.expected.extend(standstill.check(&drill.holds));
        let watched = ms(begun.elapsed());
        tokio::spawn(end_at_once());
        members.end_faults(Some(entry)).await;
        if let Some(why) = &seen.aborted {
            remark(format!("Reverting all faults: {why}. Ctrl-C exits without a report."));
            let back = all_back(members, entry, &before, Instant::now(), self.back_within()).await;
            seen.expected.push(judge::back(drill, &back));
        }
        if let Some(simulated) = &simulated_gateway
            && let Err(status) = Box::pin(simulated.remove()).await
        {
            remark(format!(
                "The simulated scanner remains ({}); run `portcullis scanner remove {}`.",
                status.message(),
                gateway::NAME
            ));
        }
        if let Some(lanes) = lanes {
            if !scene.over.is_cancelled() {
                remark("The simulated lanes are removed once their scans are over, which can take minutes.");
            }
            match lanes.end().await {
                Ok(checks) => seen.expected.extend(checks),
                Err(why) => seen.unseen = Some(why),
            }
        }

        let probes = writers.stop().await;
        let silence = probes.longest_silence(watched);
        seen.expected.insert(0, judge::answering(drill, silence));
        let alarms = self.look_back(&mut seen, &faults, &probes, &before).await;
        seen.promises.extend(readiness.check());
        if let (Some(before), Ok(Some(after))) = (personal_before, members.personal_copies().await) {
            seen.promises.extend(judge::personal_data(before.lost, &after));
        }
        let (verdict, reason) = seen.verdict();
        if let Err(why) = end(members, &self.context, Some(entry), verdict, &reason).await {
            remark(format!(
                "The verdict could not be recorded; the drill will expire automatically: {why}"
            ));
        }
        Ok(Report {
            drill: drill.name.clone(),
            about: drill.about.clone(),
            verdict: verdict.as_str().to_owned(),
            reason,
            cluster: self.status.cluster_id.clone(),
            began_at,
            seconds: begun.elapsed().as_secs_f64(),
            entry,
            writes: Writes::of(probes),
            silent_ms: silence.0,
            faults: seen.faults,
            checks: [seen.promises, seen.expected].concat(),
            alarms,
            earlier: Vec::new(),
            again: self.again.clone(),
        })
    }

    /// Adds the checks that need the final logs and alarms to `observations`. Returns the alarms raised during the
    /// drill.
    async fn look_back(
        &self,
        seen: &mut Observations,
        faults: &Faults<'_>,
        probes: &ProbeResults,
        before: &Alarms,
    ) -> Vec<String> {
        // Read to the end of the log, because a duplicate write would follow the acknowledged one.
        let last = self
            .members
            .log_size()
            .await
            .saturating_sub(1)
            .max(probes.newest())
            .max(faults.drill);
        // Let the last writes replicate to all nodes before reading them.
        let _ = all_back(&self.members, last, before, Instant::now(), WATCHED).await;
        let (logs, unread) = log::of_each(&self.members, faults.drill, last).await;
        let barrier_orders = self.drill.lanes.as_ref().map(|_| faults.scene.barrier_orders());
        seen.promises = log::promises(&logs, probes, barrier_orders.as_deref());
        let done = faults.done();
        seen.promises.extend(judge::disks(&done));
        seen.unseen = seen.unseen.take().or(unread);
        seen.acknowledged = probes.acknowledged.len();
        seen.faults = done
            .iter()
            .map(|done| judge::fault(done, probes, &logs, self.speed()))
            .collect();
        let mut alarms: Vec<String> = new_alarms(&self.members, before)
            .await
            .into_iter()
            .map(|alarm| alarm.name)
            .collect();
        alarms.extend(logs.iter().flat_map(log::Log::answered));
        alarms.sort();
        alarms.dedup();
        // A fault without effect cannot be expected to raise an alarm.
        if seen.aborted.is_none() && seen.faults.iter().all(|fault| fault.proof.is_some()) {
            seen.expected.extend(
                self.drill
                    .holds
                    .alarms
                    .iter()
                    .map(|kind| judge::alarmed(kind, &alarms, &done)),
            );
        }
        alarms
    }

    /// Returns the number of port seconds per real second.
    fn speed(&self) -> f64 {
        f64::from(self.status.port_speed_permille.max(1)) / 1000.0
    }

    fn back_within(&self) -> Duration {
        Duration::from_secs(self.drill.holds.back_within_s.into())
    }

    /// Returns the wall-clock time limit for screening all simulated containers.
    fn screening(&self) -> Duration {
        let containers = self.drill.lanes.as_ref().map_or(0, |lanes| lanes.containers);
        CONTAINER.div_f64(self.speed()).max(MARGIN) * containers
    }

    /// Returns the drill's worst-case duration, with all faults running sequentially.
    fn longest(&self) -> Duration {
        let faults = || self.drill.faults.iter();
        let takes = |fault: &PlannedFault| {
            let turns = if fault.on == On::EachNode {
                self.members.0.len() as u32
            } else {
                1
            };
            (fault.lasts + self.back_within()) * turns
        };
        let last = faults().map(|fault| fault.after).max().unwrap_or_default();
        let of_gateway = gateway::DURATION_MAX * u32::from(self.drill.gateway);
        last + of_gateway + faults().map(takes).sum::<Duration>() + self.screening() + self.back_within() + MARGIN
    }

    /// Records the start of the drill and returns its log entry.
    async fn begin(&self) -> Result<u64, Failure> {
        let request = v1::BeginDrillRequest {
            context: Some(encode_context(&self.context)),
            name: self.drill.name.clone(),
            plan: self.drill.text.clone(),
            lasts_ms: ms(self.longest().mul_f64(self.speed())).clamp(1, LASTS_MAX_MS),
        };
        match self.members.write(&request).await {
            Ok(answer) => Ok(answer.applied.and_then(|applied| applied.entry).unwrap_or_default()),
            Err(status) if status.code() == Code::FailedPrecondition => {
                Err(refused(&self.drill, &[status.message().to_owned()]))
            }
            Err(status) => Err(Failure::of_status(
                &status,
                CallKind::Write(self.context.request.as_str()),
            )),
        }
    }
}

/// Exits on the next stop signal, without waiting for recovery. Nodes revert their faults when the leases expire.
async fn end_at_once() {
    asked_to_stop().await;
    std::process::exit(i32::from(Exit::Interrupted as u8));
}

/// Records the end of the drill that started at entry `drill`, or of the running drill if `None`.
pub(super) async fn end(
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
