//! The fusion actor, one per shard of the inspections.
//!
//! Scores manifests, reanalyses scans when new documents arrive, proposes conclusions from the recorded evidence, and
//! notifies a lane when a pass has gathered enough evidence to stop early.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use portcullis_detectors::manifest::{self, ManifestModels};
use portcullis_domain::command::ActorBody;
use portcullis_domain::evidence::{EVIDENCE_FINDINGS_MAX, Evidence, Modality, SampleFinding, Step};
use portcullis_domain::fusion::{FusionCase, FusionRule};
use portcullis_domain::id::{CommandNo, DeviceId, Digest, Epoch, InspectionNo, LaneId, PassNo, SampleNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::message::{Feature, Message, Steer};
use portcullis_domain::outcome::Refusal;
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_domain::scan::Analysis;
use portcullis_ledger::Ledger;
use tokio::time::Instant;
use tracing::{debug, info, warn};

use crate::analysis_jobs::{AnalysisJobs, run_guarded};
use crate::block_in_place::block_in_place;
use crate::models::ModelCache;
use crate::runner::{ActorBehaviour, ActorContext, ExitReason};
use crate::services::BlobError;

/// Limit on tracked passes. A shard sees one 64th of all passes, so a real port never reaches the limit.
const TRACKED_PASSES_MAX: usize = 1024;
/// Fallback in case a change notification is missed.
const LEDGER_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a container waits to be assessed by a canary (a candidate policy on trial) before it is concluded under the
/// active policy.
const CANARY_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) enum FusionMessage {
    /// One sensor's interim result after a sample of a running pass.
    Feature(Feature),
    /// The result of reanalysing a scan against documents that arrived after it.
    Reanalysed(ReanalysisKey, Result<Analysis, BlobError>),
}

/// An inspection, and the id of one of its scans.
type ReanalysisKey = (InspectionNo, Digest);

pub(crate) struct FusionArgs {
    pub(crate) shard: u8,
    /// Shared by all actors on this node.
    pub(crate) models: Arc<ModelCache>,
}

/// Handles the inspections whose number maps to one shard.
///
/// Lives until the ledger reassigns the shard under a new epoch, and rebuilds its work list from the ledger on start.
/// Interim results are lost on a restart, which at worst lets a pass run to its end.
pub(crate) struct FusionActor {
    context: ActorContext<Self>,
    shard: u8,
    models: Arc<ModelCache>,
    /// The last command covered by the fallback poll.
    polled_through: CommandNo,
    polled_at: Instant,
    /// The active policy at the last poll.
    policy: Option<Digest>,
    /// Inspections that may need a command. They are rechecked on every wake-up.
    to_check: BTreeSet<InspectionNo>,
    tracked_passes: BTreeMap<InspectionNo, TrackedPass>,
    /// When each container started waiting for the canary.
    canary_wait_started: BTreeMap<InspectionNo, Instant>,
    reanalyses: AnalysisJobs<ReanalysisKey>,
}

/// A running pass, reconstructed from the interim results that have reached this shard.
struct TrackedPass {
    lane: LaneId,
    lane_epoch: Epoch,
    pass: PassNo,
    expected_sensors: u32,
    sensors: BTreeMap<DeviceId, SensorProgress>,
    /// The stopping rule was not met at any sample up to this one.
    checked_through: SampleNo,
    stop_sent: bool,
}

/// The interim results of one sensor in a pass.
struct SensorProgress {
    evidence: Evidence,
    last_sample: SampleNo,
    ended: bool,
}

impl ActorBehaviour for FusionActor {
    type Message = FusionMessage;
    type CommandTag = InspectionNo;
    type Args = FusionArgs;

    fn start(context: ActorContext<Self>, FusionArgs { shard, models }: FusionArgs) -> Self {
        let ledger = context.ledger();
        let to_check = inspections_to_check(&ledger, shard, context.now()).collect();
        Self {
            context,
            shard,
            models,
            polled_through: ledger.last_command_no(),
            polled_at: Instant::now(),
            policy: active_policy_digest(&ledger),
            to_check,
            tracked_passes: BTreeMap::new(),
            canary_wait_started: BTreeMap::new(),
            reanalyses: AnalysisJobs::new(),
        }
    }

    fn context(&mut self) -> &mut ActorContext<Self> {
        &mut self.context
    }

    fn on_wake(&mut self, changed: BTreeSet<InspectionNo>) -> Result<(), ExitReason> {
        self.to_check.extend(changed);
        if self.polled_at.elapsed() >= LEDGER_POLL_INTERVAL {
            // Catch up on missed changes, such as one made while this actor was starting.
            let ledger = self.context.ledger();
            let shard = self.shard;
            let missed = ledger.changed_since(self.polled_through).map(|case| case.no);
            self.to_check
                .extend(missed.filter(|inspection_no| shard_of(*inspection_no) == shard));
            // A new policy may allow fewer passes, which affects inspections that have not changed themselves.
            if self.policy != active_policy_digest(&ledger) {
                let now = self.context.now();
                block_in_place(|| self.to_check.extend(inspections_to_check(&ledger, shard, now)));
                self.policy = active_policy_digest(&ledger);
            }
            // `changed_since` does not return closed inspections.
            self.tracked_passes
                .retain(|inspection_no, _| ledger.inspection(*inspection_no).is_some());
            self.canary_wait_started.retain(|inspection_no, _| {
                ledger
                    .inspection(*inspection_no)
                    .is_some_and(|case| ledger.awaits_canary_assessment(case))
            });
            self.polled_through = ledger.last_command_no();
            self.polled_at = Instant::now();
        }
        self.submit_due_commands();
        Ok(())
    }

    fn on_message(&mut self, message: FusionMessage) -> Result<(), ExitReason> {
        match message {
            FusionMessage::Feature(interim_result) => self.handle_interim_result(interim_result),
            FusionMessage::Reanalysed(key, result) => self.record_reanalysis(key, result),
        }
        Ok(())
    }

    fn on_refusal(&mut self, inspection: InspectionNo, _: Refusal) -> Result<(), ExitReason> {
        // The command was based on outdated state. Recheck on the next wake-up, which is at most a second away.
        self.to_check.insert(inspection);
        Ok(())
    }
}

fn active_policy_digest(ledger: &Ledger) -> Option<Digest> {
    ledger.policy().map(|(digest, _)| digest)
}

/// Returns the shard's inspections that need a command now or must be rechecked periodically.
fn inspections_to_check(ledger: &Ledger, shard: u8, now: Timestamp) -> impl Iterator<Item = InspectionNo> {
    ledger
        .inspections_from(InspectionNo(0))
        .filter(move |case| {
            shard_of(case.no) == shard && (needs_command(ledger, case, now) || needs_periodic_check(case))
        })
        .map(|case| case.no)
}

/// Returns whether the shard must score the inspection's manifest, conclude it or complete its rescan.
fn needs_command(ledger: &Ledger, case: &Inspection, now: Timestamp) -> bool {
    case.stage == Stage::Announced
        || ledger.is_ready_to_conclude(case, now)
        || ledger.is_ready_to_complete_rescan(case, now)
}

/// Returns whether the container is waiting for a rescan, for further sensors, or for a scan that an examination may
/// replace. These waits can end without a change to the inspection, so no notification would arrive.
fn needs_periodic_check(case: &Inspection) -> bool {
    let is_rescan_granted = case.second_look.is_some();
    let is_scanned = !case.scans.is_empty() && !case.is_unannounced();
    match case.stage {
        Stage::InPass { .. } => case.pass_complete,
        _ if case.awaits_rescan() => true,
        _ => case.is_before_pass() && (is_rescan_granted || is_scanned || case.is_referred_for_examination()),
    }
}

impl FusionActor {
    /// Submits the next command for each inspection in `to_check` that needs one.
    fn submit_due_commands(&mut self) {
        let ledger = self.context.ledger();
        let now = self.context.now();
        let pending: BTreeSet<InspectionNo> = self.context.commands.pending().copied().collect();
        for inspection_no in std::mem::take(&mut self.to_check) {
            let Some(case) = ledger.inspection(inspection_no) else {
                // The inspection has been closed.
                self.tracked_passes.remove(&inspection_no);
                continue;
            };
            self.untrack_finished_pass(case);
            if !pending.contains(&inspection_no) {
                self.start_reanalysis(case);
            }
            if !needs_command(&ledger, case, now) {
                if needs_periodic_check(case) {
                    self.to_check.insert(inspection_no);
                }
                continue;
            }
            if self.waits_for_canary(&ledger, case)
                || pending.contains(&inspection_no)
                || !self.context.commands.has_capacity()
            {
                self.to_check.insert(inspection_no);
                continue;
            }
            let body = if case.stage == Stage::Announced {
                debug!(inspection = %inspection_no, "scoring the manifest");
                Some(ActorBody::Profile {
                    inspection: inspection_no,
                    evidence: manifest_evidence(case, &self.models.for_active_policy(&ledger).manifests),
                })
            } else if ledger.is_ready_to_complete_rescan(case, now) {
                Some(ActorBody::CompleteRescan {
                    inspection: inspection_no,
                })
            } else {
                conclusion_command(&ledger, case)
            };
            match body {
                Some(body) => {
                    self.context.submit(body, inspection_no);
                    // Keep checking until the local replica shows the effect, so that a refused command is retried.
                    self.to_check.insert(inspection_no);
                }
                None => {
                    self.to_check.insert(inspection_no);
                }
            }
        }
    }

    /// Starts reanalysing a scan whose analysis is outdated, typically because newer documents have arrived.
    fn start_reanalysis(&mut self, case: &Inspection) {
        if let Some(key @ (inspection, scan)) = case.scan_to_reanalyse().map(|recorded| (case.no, recorded.scan.id))
            && self.reanalyses.try_start(key)
        {
            let blobs = Arc::clone(&self.context.services.blobs);
            self.context.spawn_task(async move {
                FusionMessage::Reanalysed(key, run_guarded(blobs.reanalyse(inspection, scan)).await)
            });
        }
    }

    fn record_reanalysis(&mut self, key @ (inspection, scan): ReanalysisKey, result: Result<Analysis, BlobError>) {
        let attempts = self.reanalyses.finish(key);
        match result {
            Ok(analysis) => {
                self.context.submit(
                    ActorBody::ReanalyseScan {
                        inspection,
                        scan,
                        analysis,
                    },
                    inspection,
                );
            }
            Err(BlobError(error)) => {
                warn!(%inspection, error, attempts, "a scan could not be analysed again; retrying")
            }
        }
    }

    /// Returns whether the conclusion must still wait for the canary's assessment. The first call starts the timeout.
    fn waits_for_canary(&mut self, ledger: &Ledger, case: &Inspection) -> bool {
        ledger.awaits_canary_assessment(case)
            && self
                .canary_wait_started
                .entry(case.no)
                .or_insert_with(Instant::now)
                .elapsed()
                < CANARY_TIMEOUT
    }

    fn untrack_finished_pass(&mut self, case: &Inspection) {
        let is_running = self
            .tracked_passes
            .get(&case.no)
            .is_none_or(|tracked| match case.stage {
                Stage::InPass { .. } => tracked.pass >= case.passes && !case.pass_complete,
                // Interim results may be ahead of the local replica.
                Stage::Assigned { .. } => tracked.pass > case.passes,
                _ => false,
            });
        if !is_running {
            self.tracked_passes.remove(&case.no);
        }
    }

    /// Records an interim result, and asks the lane to stop the pass if the policy's stopping rule is now met.
    fn handle_interim_result(&mut self, interim_result: Feature) {
        let ledger = self.context.ledger();
        let Some(case) = ledger.inspection(interim_result.inspection) else {
            return;
        };
        // Never stop a rescan (`second_look`) early. Nor stop the pass of an undeclared container, because its
        // documents may require more evidence once they arrive.
        if case.conclusion.is_some()
            || case.is_unannounced()
            || ledger.awaits_manifest(case)
            || case.second_look.is_some()
            || interim_result.pass < case.passes
        {
            return;
        }
        if self.tracked_passes.len() >= TRACKED_PASSES_MAX
            && !self.tracked_passes.contains_key(&interim_result.inspection)
        {
            // An untracked pass runs to its end, which only costs time.
            return;
        }
        let new_pass = || TrackedPass {
            lane: interim_result.lane,
            lane_epoch: interim_result.lane_epoch,
            pass: interim_result.pass,
            expected_sensors: interim_result.sources,
            sensors: BTreeMap::new(),
            checked_through: SampleNo(0),
            stop_sent: false,
        };
        let tracked = self
            .tracked_passes
            .entry(interim_result.inspection)
            .or_insert_with(new_pass);
        if (interim_result.pass, interim_result.lane_epoch) > (tracked.pass, tracked.lane_epoch) {
            *tracked = new_pass();
        } else if (interim_result.pass, interim_result.lane_epoch) < (tracked.pass, tracked.lane_epoch)
            || tracked.stop_sent
        {
            return;
        }
        tracked.merge_interim_result(&interim_result);
        let Some(complete_through) = tracked.complete_through() else {
            return;
        };
        let Some((_, policy)) = ledger.policy() else { return };
        let stop_sample = if complete_through > tracked.checked_through {
            let mut evidence: Vec<&Evidence> = case.manifest_evidence().into_iter().collect();
            evidence.extend(
                tracked
                    .sensors
                    .values()
                    .map(|sensor| &sensor.evidence)
                    .filter(|evidence| !evidence.steps.is_empty()),
            );
            let stop_sample = FusionRule::AllEvidence.first_stop(
                &case.policy_for(policy),
                &FusionCase {
                    manifest: &case.manifest,
                    evidence: &evidence,
                    passes: interim_result.pass.0,
                    now: self.context.now(),
                    // Sensor drift does not affect early stopping.
                    adrift: &[],
                    findings: &[],
                },
                complete_through,
            );
            tracked.checked_through = complete_through;
            stop_sample
        } else {
            None
        };
        tracked.prune_checked_steps();
        let Some(sample) = stop_sample else { return };
        tracked.stop_sent = true;
        debug!(inspection = %case.no, sample = sample.0, "evidence is sufficient");
        let stop_request = Steer {
            inspection: case.no,
            pass: interim_result.pass,
            sample,
            stop: true,
        };
        let lane = ActorKey::Lane(tracked.lane);
        self.context.send(&lane, Message::Steer(stop_request));
    }
}

impl TrackedPass {
    /// Merges an interim result, ignoring one that is out of order. A step is added only when the result changes.
    fn merge_interim_result(&mut self, interim_result: &Feature) {
        let sensor = self
            .sensors
            .entry(interim_result.device.clone())
            .or_insert_with(|| SensorProgress {
                evidence: Evidence {
                    modality: interim_result.modality,
                    readings: None,
                    digest: Digest([0; 32]),
                    interpreter: String::new(),
                    score: None,
                    gases: Vec::new(),
                    captured_at: Timestamp::ZERO,
                    findings: Vec::new(),
                    steps: Vec::new(),
                },
                last_sample: SampleNo(0),
                ended: false,
            });
        sensor.ended |= interim_result.last;
        let step = Step {
            sample: interim_result.sample,
            ability: interim_result.ability,
            weights: interim_result.weights,
        };
        let steps = &mut sensor.evidence.steps;
        match steps.last_mut() {
            Some(last) if last.sample > step.sample => return,
            Some(last) if last.sample == step.sample => *last = step,
            Some(last) if (last.ability, last.weights) == (step.ability, step.weights) => {}
            // A sensor that ended without any sample contributes no evidence.
            None if interim_result.last && interim_result.sample == SampleNo(0) => {}
            _ => steps.push(step),
        }
        sensor.last_sample = sensor.last_sample.max(interim_result.sample);
    }

    /// Returns the latest sample that all running sensors have reported.
    ///
    /// Returns `None` if a sensor has not reported yet, if a sensor that must see the container's whole length is still
    /// running, or if all sensors have ended.
    fn complete_through(&self) -> Option<SampleNo> {
        let all_reported = u32::try_from(self.sensors.len()).is_ok_and(|count| count >= self.expected_sensors);
        let slowest_running_sample = self
            .sensors
            .values()
            .filter(|sensor| !sensor.ended)
            .map(|sensor| sensor.last_sample)
            .min();
        let scanning = |sensor: &SensorProgress| !sensor.ended && sensor.evidence.modality.needs_full_pass();
        let whole_length_scanned = !self.sensors.values().any(scanning);
        slowest_running_sample
            .filter(|complete_through| all_reported && whole_length_scanned && *complete_through > SampleNo(0))
    }

    /// Drops the steps before the last checked one, which can no longer affect the stopping rule.
    fn prune_checked_steps(&mut self) {
        let checked_through = self.checked_through;
        for sensor in self.sensors.values_mut() {
            let steps = &mut sensor.evidence.steps;
            let checked_count = steps.partition_point(|step| step.sample <= checked_through);
            steps.drain(..checked_count.saturating_sub(1));
        }
    }
}

/// Scores an inspection's manifest and returns the result as evidence.
pub(crate) fn manifest_evidence(case: &Inspection, models: &ManifestModels) -> Evidence {
    let interpretation = manifest::interpret_at(&case.manifest, &case.equipment, models, case.announced_at);
    let sample = SampleNo(0);
    Evidence {
        modality: Modality::Manifest,
        readings: None,
        digest: case.manifest_digest(),
        interpreter: models.version().to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at: case.announced_at,
        findings: interpretation
            .findings
            .into_iter()
            .take(EVIDENCE_FINDINGS_MAX)
            .map(|finding| SampleFinding { sample, finding })
            .collect(),
        steps: vec![Step {
            sample,
            ability: interpretation.ability,
            weights: interpretation.weights,
        }],
    }
}

/// Builds the command that concludes an inspection from its recorded evidence, or `LookAgain` if the policy requires a
/// rescan first. Returns `None` if there is no policy.
fn conclusion_command(ledger: &Ledger, case: &Inspection) -> Option<ActorBody> {
    let (digest, policy) = ledger.deciding_policy(case)?;
    let canary_run = ledger.rollout().running().map(|run| run.started.entry);
    let assessment = case.rollout.assessment.as_ref();
    if assessment.is_some_and(|assessment| Some(assessment.run) == canary_run && assessment.policy != digest) {
        info!(inspection = %case.no, "the active policy overrules the canary");
    }
    let case = &*case.with_evidence_for_policy(digest);
    let verdict = ledger.compute_verdict(case, policy);
    // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
    #[allow(clippy::redundant_locals, reason = "redundant only in builds without mutants")]
    let verdict = portcullis_domain::mutant!(
        VerdictBelieved,
        portcullis_domain::fusion::Verdict {
            scores: portcullis_domain::evidence::Weights(verdict.scores.0.map(|score| score / 1000 * 1000)),
            ..verdict
        },
        verdict,
    );
    if let Some(rescan) = ledger.required_rescan(case, policy, &verdict) {
        debug!(inspection = %case.no, with = %rescan.with, "rescan required");
        return Some(ActorBody::LookAgain {
            inspection: case.no,
            policy: digest,
            verdict,
        });
    }
    debug!(
        inspection = %case.no,
        tier = %verdict.tier,
        sample = verdict.at_sample.0,
        stopped = verdict.stopped,
        "concluding"
    );
    Some(ActorBody::Conclude {
        inspection: case.no,
        policy: digest,
        evidence: case.evidence_set(),
        verdict,
    })
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::{DetectionCapability, Weights};

    use super::*;

    fn interim_result(device: &str, sample: u32, last: bool) -> Feature {
        Feature {
            lane: LaneId(1),
            lane_epoch: Epoch(1),
            inspection: InspectionNo(1),
            pass: PassNo(1),
            device: DeviceId::new(device).unwrap(),
            modality: Modality::Nqr,
            sample: SampleNo(sample),
            ability: DetectionCapability::Clear,
            weights: Weights([i32::try_from(sample).unwrap(); 6]),
            last,
            sources: 2,
        }
    }

    fn tracked_pass() -> TrackedPass {
        TrackedPass {
            lane: LaneId(1),
            lane_epoch: Epoch(1),
            pass: PassNo(1),
            expected_sensors: 2,
            sensors: BTreeMap::new(),
            checked_through: SampleNo(0),
            stop_sent: false,
        }
    }

    #[test]
    fn sample_is_complete_only_when_every_running_sensor_has_reported_it() {
        let mut tracked = tracked_pass();
        tracked.merge_interim_result(&interim_result("a", 5, false));
        assert_eq!(tracked.complete_through(), None);
        tracked.merge_interim_result(&interim_result("b", 3, false));
        assert_eq!(tracked.complete_through(), Some(SampleNo(3)));
        tracked.merge_interim_result(&interim_result("b", 3, true));
        assert_eq!(tracked.complete_through(), Some(SampleNo(5)));
        tracked.merge_interim_result(&interim_result("a", 6, true));
        assert_eq!(tracked.complete_through(), None);
    }

    #[test]
    fn pruning_keeps_the_last_checked_step() {
        let mut tracked = tracked_pass();
        for sample in 1..=50 {
            tracked.merge_interim_result(&interim_result("a", sample, false));
        }
        tracked.checked_through = SampleNo(48);
        tracked.prune_checked_steps();
        let remaining: Vec<_> = tracked
            .sensors
            .values()
            .flat_map(|sensor| &sensor.evidence.steps)
            .map(|step| step.sample.0)
            .collect();
        assert_eq!(remaining, [48, 49, 50]);
    }

    #[test]
    fn no_sample_is_complete_while_the_radiation_portal_is_scanning() {
        let portal = |sample, last| Feature {
            modality: Modality::Radiation,
            ..interim_result("portal", sample, last)
        };
        let mut tracked = tracked_pass();
        tracked.merge_interim_result(&interim_result("coil", 9, false));
        tracked.merge_interim_result(&portal(7, false));
        assert_eq!(tracked.complete_through(), None);
        tracked.merge_interim_result(&portal(8, true));
        assert_eq!(tracked.complete_through(), Some(SampleNo(9)));
    }
}
