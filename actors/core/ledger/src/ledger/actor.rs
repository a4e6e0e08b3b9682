//! Validates actor commands and turns them into events. Commands are fenced: each placement of an actor on a node has
//! an epoch, and only commands with the current epoch are accepted.
//!
//! A *pass* is one drive of a container through a lane's sensors. *Fusion* actors combine the evidence into a verdict.
//! Each `Rule` is a feature gate that a cluster version enables.

use portcullis_domain::command::{AbortCause, ActorBody, ActorCommand};
use portcullis_domain::detail::Detail;
use portcullis_domain::drift::ChartKey;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::{CommandNo, Digest, Epoch, InspectionNo, LaneId, PassNo, SampleNo};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::Lane;
use portcullis_domain::outcome::{Answer, Outcome, Refusal, RefusalReason};
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::selection::Ground;

use super::validation::invalid_field;
use super::{CACHED_OUTCOMES_PER_ACTOR, Decision, Ledger, SequenceWindow};

impl Ledger {
    /// Checks the epoch and sequence number. Returns `Some` if the command is stale or a duplicate and must not be
    /// decided.
    pub(super) fn fence(&mut self, command: &ActorCommand) -> Option<Outcome> {
        let refuse =
            |reason, field: &str, detail: Detail| Some(Outcome::Refused(Refusal::typed(reason, field, detail)));
        let placement = self.membership.placements().get(&command.key).copied();
        // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
        let is_current = mutant!(
            OldEpochObeyed,
            placement.is_some(),
            placement.is_some_and(|placement| placement.live && placement.epoch == command.epoch),
        );
        if !is_current {
            self.fenced_command_count += 1;
            let cause = match placement {
                Some(current) if current.live => detail!("fenced-placed-again", epoch = current.epoch),
                Some(_) => detail!("fenced-process-lost"),
                None => detail!("fenced-never-placed"),
            };
            return refuse(
                RefusalReason::Fenced,
                "epoch",
                detail!("actor-fenced", actor = command.key, epoch = command.epoch, cause),
            );
        }
        let window = self
            .sequences
            .entry(command.key.clone())
            .or_insert_with(|| SequenceWindow {
                epoch: command.epoch,
                highest: portcullis_domain::id::Sequence(0),
                outcomes: imbl::OrdMap::new(),
            });
        if window.epoch != command.epoch {
            *window = SequenceWindow {
                epoch: command.epoch,
                highest: portcullis_domain::id::Sequence(0),
                outcomes: imbl::OrdMap::new(),
            };
        }
        if let Some(outcome) = window.outcomes.get(&command.sequence) {
            return Some(outcome.clone());
        }
        if command.sequence.0.saturating_add(CACHED_OUTCOMES_PER_ACTOR) <= window.highest.0 || command.sequence.0 == 0 {
            return refuse(
                RefusalReason::SequenceTooOld,
                "sequence",
                detail!(
                    "actor-sequence-too-old",
                    highest = window.highest,
                    window = CACHED_OUTCOMES_PER_ACTOR
                ),
            );
        }
        None
    }

    pub(super) fn decide_actor(&self, command: &ActorCommand) -> Result<Decision, Refusal> {
        let key = &command.key;
        match &command.body {
            ActorBody::Profile { inspection, evidence } => self.profile(key, *inspection, evidence),
            ActorBody::Enqueue { inspection } => {
                let case = self.require_inspection(*inspection)?;
                require_actor(key, &ActorKey::Scheduler(case.terminal.clone()))?;
                require_stage(case, case.stage == Stage::Profiled, detail!("stage-profiled"))?;
                require_stage(case, !self.awaits_selection(case), detail!("expected-selected"))?;
                if case.ready_at > self.now {
                    return Err(Refusal::typed(
                        RefusalReason::StalePlan,
                        "inspection",
                        detail!("inspection-not-due", inspection),
                    ));
                }
                Decision::event(Event::Enqueued {
                    inspection: *inspection,
                })
            }
            ActorBody::Assign {
                inspection,
                expect,
                lane,
                lane_epoch,
            } => self.assign(key, *inspection, *expect, *lane, *lane_epoch),
            ActorBody::Advise { inspection, lane } => {
                let case = self.require_inspection(*inspection)?;
                require_actor(key, &ActorKey::Scheduler(case.terminal.clone()))?;
                self.advise_lane(case, *lane)
            }
            ActorBody::RecordPass {
                inspection,
                scan,
                analysis,
            } => {
                let (id, lane) = self.actor_lane(key)?;
                match self.legacy_record_pass(id, *inspection, scan, analysis) {
                    Some(decision) => decision,
                    None if scan.origin.scanner().is_some() => self.record_pass(id, *inspection, scan, analysis),
                    None => self.record_live_pass(lane, *inspection, scan, &analysis.evidence),
                }
            }
            ActorBody::Align(alignment) => self.decide_alignment(self.actor_lane(key)?.0, alignment),
            ActorBody::OpenVisit { equipment } => {
                let (id, lane) = self.actor_lane(key)?;
                self.open_unannounced_visit(id, Ok(&lane.spec.terminal), equipment.clone())
            }
            ActorBody::ReanalyseScan {
                inspection,
                scan,
                analysis,
            } => {
                require_actor(key, &ActorKey::Fusion(shard_of(*inspection)))?;
                self.reanalyse_scan(*inspection, *scan, analysis.clone())
            }
            ActorBody::CompleteRescan { inspection } => {
                require_actor(key, &ActorKey::Fusion(shard_of(*inspection)))?;
                self.complete_rescan(*inspection)
            }
            ActorBody::Claim { inspection } => self.claim(key, *inspection),
            ActorBody::StartPass { inspection } => {
                let (id, lane) = self.actor_lane(key)?;
                let case = self.require_inspection(*inspection)?;
                require_stage(
                    case,
                    case.stage == Stage::Assigned { lane: id },
                    detail!("expected-assigned-here"),
                )?;
                if lane.current.is_some() {
                    return Err(lane_busy(id));
                }
                let pass = PassNo(case.passes.0 + 1);
                Decision::with_response(
                    Event::PassStarted {
                        inspection: *inspection,
                        lane: id,
                        pass,
                    },
                    Answer::Pass { pass },
                )
            }
            ActorBody::RecordEvidence {
                inspection,
                pass,
                evidence,
                completes_pass,
            } => self.legacy_record_evidence(self.actor_lane(key)?.1, (*inspection, *pass), evidence, *completes_pass),
            ActorBody::Abort { inspection, cause } => self.abort(key, *inspection, *cause),
            // Requests a rescan.
            ActorBody::LookAgain {
                inspection,
                policy,
                verdict,
            } => {
                let (case, active_digest, active_policy) = self.unconcluded_inspection(key, *inspection)?;
                require_stage(
                    case,
                    case.pass_complete || self.may_rescan_after_scans(case),
                    detail!("expected-scanned"),
                )?;
                require_active_policy(*policy, active_digest)?;
                let verdict = self.verify_verdict(case, active_policy, verdict)?;
                self.grant_rescan(case, active_policy, verdict)
            }
            ActorBody::Conclude {
                inspection,
                policy,
                evidence,
                verdict,
            } => self.conclude(key, *inspection, *policy, evidence, verdict),
        }
    }

    /// Records the risk assessment of a container's manifest.
    fn profile(&self, key: &ActorKey, no: InspectionNo, evidence: &Evidence) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        require_actor(key, &ActorKey::Fusion(shard_of(no)))?;
        require_stage(case, case.stage == Stage::Announced, detail!("stage-announced"))?;
        evidence.check().map_err(|error| invalid_field("evidence", &error))?;
        if evidence.modality != Modality::Manifest || evidence.steps.iter().any(|step| step.sample != SampleNo(0)) {
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "evidence",
                detail!("profile-has-other-evidence"),
            ));
        }
        if let Some(event) = self.legacy_profile(case, evidence) {
            return Decision::event(event);
        }
        if evidence.digest != case.manifest_digest() {
            return Err(Refusal::typed(
                RefusalReason::StalePlan,
                "evidence.digest",
                detail!("profile-outdated", inspection = no),
            ));
        }
        Decision::event(self.profiled_event(case, evidence))
    }

    pub(super) fn profiled_event(&self, case: &Inspection, evidence: &Evidence) -> Event {
        Event::Profiled {
            inspection: case.no,
            evidence: evidence.clone(),
            queued: case.ready_at <= self.now && !self.is_subject_to_selection(case),
        }
    }

    fn assign(
        &self,
        key: &ActorKey,
        no: InspectionNo,
        expected_version: CommandNo,
        id: LaneId,
        lane_epoch: Epoch,
    ) -> Result<Decision, Refusal> {
        let stale = |field: &str, detail: Detail| Err(Refusal::typed(RefusalReason::StalePlan, field, detail));
        let case = self.require_inspection(no)?;
        require_actor(key, &ActorKey::Scheduler(case.terminal.clone()))?;
        if case.version != expected_version {
            return stale(
                "expect",
                detail!(
                    "assignment-outdated",
                    inspection = no,
                    version = case.version,
                    expected_version
                ),
            );
        }
        require_stage(case, case.stage == Stage::Queued, detail!("stage-queued"))?;
        if case.scan_to_reanalyse().is_some() || self.is_satisfied_by_scans(case) {
            return stale("inspection", detail!("assignment-already-scanned", inspection = no));
        }
        let lane = self.require_lane(id)?;
        self.check_lane_accepts(lane, case)?;
        if !lane.spec.scheduled {
            return Err(Refusal::typed(
                RefusalReason::LaneUnable,
                "lane",
                detail!("lane-unscheduled", lane = id),
            ));
        }
        let placement = self.membership.placements().get(&ActorKey::Lane(id));
        if !placement.is_some_and(|placement| placement.live && placement.epoch == lane_epoch) {
            return stale(
                "lane_epoch",
                detail!("lane-epoch-outdated", lane = id, epoch = lane_epoch),
            );
        }
        if mutant!(LaneTakenTwice, false, lane.next.is_some()) {
            return Err(lane_busy(id));
        }
        self.check_lane_sensors(lane, case)?;
        Decision::event(Event::Assigned {
            inspection: no,
            lane: id,
            claimed: false,
        })
    }

    /// Checks that the lane has every sensor that the container still needs.
    fn check_lane_sensors(&self, lane: &Lane, case: &Inspection) -> Result<(), Refusal> {
        let (id, no) = (lane.spec.id, case.no);
        let available = self.sensors_of(lane);
        let (_, policy) = self.require_policy()?;
        if let Some(missing) = self
            .remaining_sensors(case, policy)
            .into_iter()
            .find(|sensor| !available.contains(sensor))
        {
            return Err(Refusal::typed(
                RefusalReason::LaneUnable,
                "lane",
                detail!("lane-lacks-sensor", lane = id, sensor = missing, inspection = no),
            ));
        }
        Ok(())
    }

    /// Returns whether a pass on `lane` would let the container evade a required X-ray scan that another lane can make.
    /// Observe-only lanes do not count as that other lane. False if `lane`
    /// itself is observe-only, because such a lane must not stop ordinary cargo.
    fn would_bypass_x_ray(&self, lane: &Lane, case: &Inspection) -> bool {
        let Some((_, policy)) = self.policy() else {
            return false;
        };
        if self.is_observe_only(lane.spec.id) || self.lane_has_sensors(lane, &[Modality::Radiography]) {
            return false;
        }
        let required_sensors = self.remaining_sensors(case, policy);
        required_sensors.contains(&Modality::Radiography)
            && self.lanes.values().any(|other| {
                !self.is_observe_only(other.spec.id)
                    && self.lane_has_sensors(other, &required_sensors)
                    && self.check_lane_accepts(other, case).is_ok()
            })
    }

    /// Assigns a container to the lane at which it has arrived without being called up.
    fn claim(&self, key: &ActorKey, no: InspectionNo) -> Result<Decision, Refusal> {
        let (id, lane) = self.actor_lane(key)?;
        let case = self.require_inspection(no)?;
        // A container that has arrived at this lane will not go to the lane that called it up.
        let assigned_elsewhere = matches!(case.stage, Stage::Assigned { lane } if lane != id);
        require_stage(
            case,
            assigned_elsewhere || matches!(case.stage, Stage::Profiled | Stage::Queued),
            detail!("expected-waiting-or-assigned"),
        )?;
        require_stage(case, !self.awaits_selection(case), detail!("expected-selected"))?;
        self.check_lane_accepts(lane, case)?;
        if self.claim_needs_sensors(lane, case) {
            self.check_lane_sensors(lane, case)?;
        }
        if mutant!(LaneTakenTwice, false, lane.is_busy()) {
            return Err(lane_busy(id));
        }
        Decision::event(Event::Assigned {
            inspection: no,
            lane: id,
            claimed: true,
        })
    }

    fn claim_needs_sensors(&self, lane: &Lane, case: &Inspection) -> bool {
        if let Some(needs_sensors) = self.legacy_claim_needs_sensors(case) {
            return needs_sensors;
        }
        // A container that was selected for a scan must use a lane with the required sensors. Otherwise its driver
        // could choose a lane without them, and get an officer's review instead of the scan.
        let is_targeted = case.targeting.selection.as_ref().is_some_and(|selection| {
            let has_specific_ground = selection.grounds.iter().any(|ground| *ground != Ground::Everything);
            selection.draw.is_some() || !selection.controls.sensors.is_empty() || has_specific_ground
        });
        is_targeted || self.would_bypass_x_ray(lane, case)
    }

    /// Checks that the lane may accept the container, regardless of its sensors.
    fn check_lane_accepts(&self, lane: &Lane, case: &Inspection) -> Result<(), Refusal> {
        let id = lane.spec.id;
        if !lane.open {
            return Err(Refusal::typed(
                RefusalReason::LaneClosed,
                "lane",
                detail!("lane-closed", lane = id),
            ));
        }
        if lane.spec.terminal != case.terminal {
            return Err(Refusal::typed(
                RefusalReason::LaneUnable,
                "lane",
                detail!(
                    "lane-other-terminal",
                    lane = id,
                    lane_terminal = lane.spec.terminal,
                    inspection = case.no,
                    terminal = case.terminal
                ),
            ));
        }
        if !case.is_exercise() {
            self.check_not_trial(id, case.no)?;
        }
        let is_rescan = case.second_look.is_some();
        if is_rescan && self.is_observe_only(id) {
            return Err(Refusal::typed(
                RefusalReason::LaneUnable,
                "lane",
                detail!("lane-cannot-rescan", lane = id, inspection = case.no),
            ));
        }
        let (_, policy) = self.require_policy()?;
        if case.passes.0 >= policy.passes_max {
            return Err(Refusal::typed(
                RefusalReason::WrongStage,
                "inspection",
                detail!("passes-exhausted", inspection = case.no, passes = case.passes),
            ));
        }
        Ok(())
    }

    fn abort(&self, key: &ActorKey, no: InspectionNo, cause: AbortCause) -> Result<Decision, Refusal> {
        let (id, _) = self.actor_lane(key)?;
        let case = self.require_inspection(no)?;
        let running = case.stage.lane() == Some(id) && !case.pass_complete;
        require_stage(case, running, detail!("expected-pass-running"))?;
        let cause = match (cause, case.stage) {
            (AbortCause::TimedOut | AbortCause::Absent, Stage::Assigned { .. }) => {
                self.legacy_absence_cause().unwrap_or(AbortCause::Absent)
            }
            (AbortCause::Absent, _) => AbortCause::TimedOut,
            _ => cause,
        };
        Decision::event(Event::Aborted {
            inspection: no,
            lane: id,
            cause,
        })
    }

    fn conclude(
        &self,
        key: &ActorKey,
        no: InspectionNo,
        policy_digest: Digest,
        evidence: &[u32],
        verdict: &Verdict,
    ) -> Result<Decision, Refusal> {
        let (case, active_digest, policy) = self.unconcluded_inspection(key, no)?;
        let (active_digest, policy) = self.deciding_policy(case).unwrap_or((active_digest, policy));
        let case = &*case.with_evidence_for_policy(active_digest);
        let passes_exhausted = case.stage == Stage::Queued && case.passes.0 >= policy.passes_max;
        let scanned = matches!(case.stage, Stage::InPass { .. }) && case.pass_complete;
        let scanned = (scanned && case.scan_to_reanalyse().is_none())
            || self.is_satisfied_by_scans(case)
            || self.is_evidence_overdue(case, self.now);
        let may_conclude_twice = mutant!(ConcludedTwice, case.stage == Stage::UnderReview, false);
        let rescan_abandoned = self.should_abandon_rescan(case, self.now);
        require_stage(
            case,
            scanned || passes_exhausted || may_conclude_twice || rescan_abandoned,
            detail!("expected-scanned"),
        )?;
        if self.awaits_lane_actor(no) {
            let detail = detail!("conclusion-record-pending", inspection = no);
            return Err(Refusal::typed(RefusalReason::EvidenceChanged, "evidence", detail));
        }
        require_active_policy(policy_digest, active_digest)?;
        let mut proposed = evidence.to_vec();
        proposed.sort_unstable();
        let recorded = case.evidence_set();
        if proposed != recorded {
            return Err(Refusal::typed(
                RefusalReason::EvidenceChanged,
                "evidence",
                detail!(
                    "conclusion-evidence-changed",
                    recorded = format!("{recorded:?}"),
                    proposed = format!("{proposed:?}")
                ),
            ));
        }
        let recomputed = self.verify_verdict(case, policy, verdict)?;
        if let Some(rescan) = self.required_rescan(case, policy, &recomputed) {
            return Err(Refusal::typed(
                RefusalReason::StalePlan,
                "inspection",
                detail!(
                    "conclusion-rescan-due",
                    inspection = no,
                    instrument = rescan.with.instrument()
                ),
            ));
        }
        let recomputed = self.with_conclusion_gaps(case, recomputed);
        let is_advisory = self
            .legacy_is_conclusion_advisory(case)
            .unwrap_or_else(|| self.is_conclusion_advisory(case) && !case.is_flagged_by_sensors(&recomputed));
        if is_advisory {
            return Decision::event(Event::Observed {
                inspection: no,
                equipment: case.equipment.clone(),
                policy: active_digest,
                evidence: recorded,
                verdict: recomputed,
            });
        }
        Decision::event(Event::Concluded {
            inspection: no,
            equipment: case.equipment.clone(),
            policy: active_digest,
            evidence: recorded,
            verdict: recomputed,
        })
    }

    /// Returns the inspection and the active policy. Fails unless `key` is its fusion shard and it has no conclusion
    /// yet.
    fn unconcluded_inspection(
        &self,
        key: &ActorKey,
        no: InspectionNo,
    ) -> Result<(&Inspection, Digest, &Policy), Refusal> {
        let case = self.require_inspection(no)?;
        require_actor(key, &ActorKey::Fusion(shard_of(no)))?;
        if mutant!(ConcludedTwice, false, case.conclusion.is_some()) {
            return Err(Refusal::typed(
                RefusalReason::AlreadyConcluded,
                "inspection",
                detail!("conclusion-exists", inspection = no),
            ));
        }
        let (active, policy) = self.require_policy()?;
        Ok((case, active, policy))
    }

    /// Recomputes the verdict and returns it. Fails if it differs from the proposed `verdict`.
    fn verify_verdict(&self, case: &Inspection, policy: &Policy, verdict: &Verdict) -> Result<Verdict, Refusal> {
        let recomputed = mutant!(VerdictBelieved, verdict.clone(), self.compute_verdict(case, policy));
        if !super::drift::same_drift(&recomputed, verdict) {
            return Err(Refusal::typed(
                RefusalReason::DriftChanged,
                "verdict.reasons",
                detail!("conclusion-drift-changed"),
            ));
        }
        if !recomputed.eq_ignoring_age(verdict) {
            return Err(Refusal::typed(
                RefusalReason::VerdictDiffers,
                "verdict",
                detail!(
                    "conclusion-verdict-differs",
                    recomputed = recomputed.tier,
                    proposed = verdict.tier
                ),
            ));
        }
        Ok(recomputed)
    }

    /// Computes the verdict from the recorded evidence at log time. A fusion actor proposes this verdict, and the
    /// ledger verifies it.
    pub fn compute_verdict(&self, case: &Inspection, policy: &Policy) -> Verdict {
        self.verdict_with_drift(case, policy, &self.drift_charts.drifting())
    }

    pub(super) fn verdict_with_drift(&self, case: &Inspection, policy: &Policy, drifting: &[ChartKey]) -> Verdict {
        if let Some(verdict) = self.legacy_verdict_with_drift(case, policy, drifting) {
            return verdict;
        }
        let mut verdict = case.compute_verdict(self.fusion_rule(), policy, &case.evidence_set(), self.now, drifting);
        // A container can be on a lane without its goods, for example if its hold was lifted during the pass.
        if case.conclusion.is_none() && self.is_stopped_without_goods(case) {
            verdict.block_release();
        }
        let mut verdict = case.with_mandatory_findings(verdict);
        let is_on_lane = case.stage.lane().is_some() || case.second_look.is_some();
        if is_on_lane && verdict.tier == Tier::Release && case.conclusion.is_none() {
            verdict = self.with_conclusion_gaps(case, verdict);
            verdict.gaps.clear();
        }
        verdict
    }

    pub(super) fn require_policy(&self) -> Result<(Digest, &Policy), Refusal> {
        self.policy()
            .map(|(digest, policy)| (digest, policy.as_ref()))
            .ok_or_else(|| Refusal::typed(RefusalReason::NotFounded, "policy", detail!("policy-none-active")))
    }

    fn actor_lane(&self, key: &ActorKey) -> Result<(LaneId, &Lane), Refusal> {
        match key {
            ActorKey::Lane(id) => Ok((*id, self.require_lane(*id)?)),
            other => Err(wrong_actor(other)),
        }
    }
}

fn require_actor(key: &ActorKey, owner: &ActorKey) -> Result<(), Refusal> {
    if key == owner { Ok(()) } else { Err(wrong_actor(key)) }
}

fn require_active_policy(policy: Digest, active: Digest) -> Result<(), Refusal> {
    if policy == active {
        return Ok(());
    }
    Err(Refusal::typed(
        RefusalReason::PolicyChanged,
        "policy",
        detail!("policy-not-active", active, policy),
    ))
}

fn wrong_actor(key: &ActorKey) -> Refusal {
    Refusal::typed(
        RefusalReason::InvalidArgument,
        "key",
        detail!("actor-not-responsible", actor = key),
    )
}

fn lane_busy(lane: LaneId) -> Refusal {
    Refusal::typed(RefusalReason::LaneBusy, "lane", detail!("lane-busy", lane))
}

pub(super) fn require_stage(case: &Inspection, condition: bool, expected: Detail) -> Result<(), Refusal> {
    if condition {
        return Ok(());
    }
    Err(Refusal::typed(
        RefusalReason::WrongStage,
        "inspection",
        detail!(
            "inspection-wrong-stage",
            inspection = case.no,
            stage = case.stage,
            expected
        ),
    ))
}
