//! Fences and decides actor commands. Only the holder of the current placement may propose a command, and the ledger
//! validates it.

use super::validation::invalid;
use super::{Decision, Ledger, OUTCOMES_KEPT, SequenceWindow};
use crate::base::id::{CommandNo, Digest, Epoch, InspectionNo, LaneId, PassNo, SampleNo};
use crate::base::version::Rule;
use crate::cluster::placement::{ActorKey, shard_of};
use crate::log::command::{AbortCause, ActorBody, ActorCommand};
use crate::log::event::Event;
use crate::log::outcome::{Answer, Outcome, Refusal, RefusalReason};
use crate::screening::drift::ChartKey;
use crate::screening::fusion::Verdict;
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::Policy;
use crate::screening::scans::FIRST_SCAN_PASS;
use crate::screening::selection::Ground;
use crate::sensing::evidence::{Evidence, Modality};
use crate::sensing::lane::{DeviceKind, Lane};

/// Maximum number of evidence items per inspection.
const EVIDENCE_MAX: usize = 256;

impl Ledger {
    /// Checks the epoch and sequence number. Returns `Some` if the command is stale or a duplicate and must not be
    /// decided.
    pub(super) fn fence(&mut self, command: &ActorCommand) -> Option<Outcome> {
        let refuse = |reason, field: &str, detail: String| Some(Outcome::Refused(Refusal::new(reason, field, detail)));
        let placement = self.placements.get(&command.key).copied();
        let holds = mutant!(
            OldEpochObeyed,
            placement.is_some(),
            placement.is_some_and(|placement| placement.live && placement.epoch == command.epoch),
        );
        if !holds {
            self.fenced += 1;
            let why = match placement {
                Some(now) if now.live => format!("it was placed again under {}", now.epoch),
                Some(_) => "its process was lost, and nobody runs it yet".to_owned(),
                None => "it was never placed".to_owned(),
            };
            return refuse(
                RefusalReason::Fenced,
                "epoch",
                format!("{} does not run under {}: {why}", command.key, command.epoch),
            );
        }
        let window = self
            .sequences
            .entry(command.key.clone())
            .or_insert_with(|| SequenceWindow {
                epoch: command.epoch,
                high: crate::base::id::Sequence(0),
                outcomes: imbl::OrdMap::new(),
            });
        if window.epoch != command.epoch {
            *window = SequenceWindow {
                epoch: command.epoch,
                high: crate::base::id::Sequence(0),
                outcomes: imbl::OrdMap::new(),
            };
        }
        if let Some(known) = window.outcomes.get(&command.sequence) {
            return Some(known.clone());
        }
        if command.sequence.0.saturating_add(OUTCOMES_KEPT) <= window.high.0 || command.sequence.0 == 0 {
            return refuse(
                RefusalReason::SequenceTooOld,
                "sequence",
                format!("the last one was {}; {OUTCOMES_KEPT} are remembered", window.high),
            );
        }
        None
    }

    pub(super) fn decide_actor(&self, command: &ActorCommand) -> Result<Decision, Refusal> {
        let key = &command.key;
        match &command.body {
            ActorBody::Profile { inspection, evidence } => self.profile(key, *inspection, evidence),
            ActorBody::Enqueue { inspection } => {
                let case = self.known_inspection(*inspection)?;
                allow(key, &ActorKey::Scheduler(case.terminal.clone()))?;
                at_stage(case, case.stage == Stage::Profiled, "profiled")?;
                at_stage(case, !self.awaits_selection(case), "selected")?;
                if case.ready_at > self.now {
                    return Err(Refusal::new(
                        RefusalReason::StalePlan,
                        "inspection",
                        format!("{inspection} is not due yet"),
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
                let case = self.known_inspection(*inspection)?;
                allow(key, &ActorKey::Scheduler(case.terminal.clone()))?;
                self.advise(case, *lane)
            }
            ActorBody::RecordPass {
                inspection,
                scan,
                analysis,
            } => self.record_pass(self.own_lane(key)?.0, *inspection, scan, analysis),
            ActorBody::OpenVisit { equipment } => {
                let (id, lane) = self.own_lane(key)?;
                self.open_visit(id, Ok(&lane.spec.terminal), equipment.clone())
            }
            ActorBody::ReanalyseScan {
                inspection,
                scan,
                analysis,
            } => {
                allow(key, &ActorKey::Fusion(shard_of(*inspection)))?;
                self.reanalyse_scan(*inspection, *scan, analysis.clone())
            }
            ActorBody::CompleteRescan { inspection } => {
                allow(key, &ActorKey::Fusion(shard_of(*inspection)))?;
                self.complete_rescan(*inspection)
            }
            ActorBody::Claim { inspection } => self.claim(key, *inspection),
            ActorBody::StartPass { inspection } => {
                let (id, lane) = self.own_lane(key)?;
                let case = self.known_inspection(*inspection)?;
                at_stage(
                    case,
                    case.stage == Stage::Assigned { lane: id },
                    "assigned to this lane",
                )?;
                if lane.current.is_some() {
                    return Err(busy(id));
                }
                let pass = PassNo(case.passes.0 + 1);
                Decision::answered(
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
            } => self.record(key, *inspection, *pass, evidence, *completes_pass),
            ActorBody::Abort { inspection, cause } => self.abort(key, *inspection, *cause),
            ActorBody::LookAgain {
                inspection,
                policy,
                verdict,
            } => {
                let (case, active, rules) = self.judgeable(key, *inspection)?;
                at_stage(
                    case,
                    case.pass_complete || self.may_look_again_after_scans(case),
                    "scanned completely",
                )?;
                judged_by(*policy, active)?;
                let verdict = self.same_verdict(case, rules, verdict)?;
                self.look_again(case, rules, verdict)
            }
            ActorBody::Conclude {
                inspection,
                policy,
                evidence,
                verdict,
            } => self.conclude(key, *inspection, *policy, evidence, verdict),
        }
    }

    fn profile(&self, key: &ActorKey, no: InspectionNo, evidence: &Evidence) -> Result<Decision, Refusal> {
        let case = self.known_inspection(no)?;
        allow(key, &ActorKey::Fusion(shard_of(no)))?;
        at_stage(case, case.stage == Stage::Announced, "announced")?;
        evidence.check().map_err(|error| invalid("evidence", &error))?;
        if evidence.modality != Modality::Manifest || evidence.steps.iter().any(|step| step.sample != SampleNo(0)) {
            return Err(Refusal::new(
                RefusalReason::InvalidArgument,
                "evidence",
                "profiling weighs the manifest and nothing else, before the first sample",
            ));
        }
        if self.holds(Rule::DeclarationsAreJudged) && evidence.digest != case.manifest_digest() {
            return Err(Refusal::new(
                RefusalReason::StalePlan,
                "evidence.digest",
                format!("what is declared about {no} has changed since it was weighed"),
            ));
        }
        Decision::event(Event::Profiled {
            inspection: no,
            evidence: evidence.clone(),
            queued: case.ready_at <= self.now && !self.is_subject_to_selection(case),
        })
    }

    fn assign(
        &self,
        key: &ActorKey,
        no: InspectionNo,
        expect: CommandNo,
        id: LaneId,
        lane_epoch: Epoch,
    ) -> Result<Decision, Refusal> {
        let stale = |field: &str, detail: String| Err(Refusal::new(RefusalReason::StalePlan, field, detail));
        let case = self.known_inspection(no)?;
        allow(key, &ActorKey::Scheduler(case.terminal.clone()))?;
        if case.version != expect {
            return stale(
                "expect",
                format!("{no} changed at {}; it was planned at {expect}", case.version),
            );
        }
        at_stage(case, case.stage == Stage::Queued, "queued")?;
        if case.scan_to_reanalyse().is_some() || self.is_satisfied_by_scans(case) {
            return stale("inspection", format!("{no} is about to be judged by its scans"));
        }
        let lane = self.known_lane(id)?;
        self.takes(lane, case)?;
        if !lane.spec.scheduled {
            return Err(Refusal::new(
                RefusalReason::LaneUnable,
                "lane",
                format!("{id} takes only containers that stand before it"),
            ));
        }
        let placement = self.placements.get(&ActorKey::Lane(id));
        if !placement.is_some_and(|placement| placement.live && placement.epoch == lane_epoch) {
            return stale("lane_epoch", format!("{id} does not run under {lane_epoch} any more"));
        }
        if mutant!(LaneTakenTwice, false, lane.next.is_some()) {
            return Err(busy(id));
        }
        self.is_able(lane, case)?;
        Decision::event(Event::Assigned {
            inspection: no,
            lane: id,
            claimed: false,
        })
    }

    /// Checks that the lane has every sensor that the container still needs.
    fn is_able(&self, lane: &Lane, case: &Inspection) -> Result<(), Refusal> {
        let (id, no) = (lane.spec.id, case.no);
        let can = self.sensors_of(lane);
        let (_, policy) = self.policy_in_force()?;
        if let Some(missing) = self
            .sensors_to_finish(case, policy)
            .into_iter()
            .find(|one| !can.contains(one))
        {
            return Err(Refusal::new(
                RefusalReason::LaneUnable,
                "lane",
                format!("{id} has no {missing}, which the policy requires of {no}"),
            ));
        }
        Ok(())
    }

    /// Returns whether a pass on `lane` would skip a required X-ray scan that another enforcing lane can make (P15).
    /// Always false before cluster version 6, and on an observe-only lane, which must not stop ordinary cargo.
    fn would_bypass_x_ray(&self, lane: &Lane, case: &Inspection) -> bool {
        let Some((_, policy)) = self.policy().filter(|_| self.holds(Rule::AllPassesCount)) else {
            return false;
        };
        if self.is_observe_only(lane.spec.id) || self.lane_has(lane, &[Modality::Radiography]) {
            return false;
        }
        let needs = self.sensors_to_finish(case, policy);
        needs.contains(&Modality::Radiography)
            && self.lanes.values().any(|other| {
                !self.is_observe_only(other.spec.id) && self.lane_has(other, &needs) && self.takes(other, case).is_ok()
            })
    }

    fn claim(&self, key: &ActorKey, no: InspectionNo) -> Result<Decision, Refusal> {
        let (id, lane) = self.own_lane(key)?;
        let case = self.known_inspection(no)?;
        // A container that has arrived at this lane will not go to the lane that called it up.
        let elsewhere = matches!(case.stage, Stage::Assigned { lane } if lane != id);
        at_stage(
            case,
            elsewhere || matches!(case.stage, Stage::Profiled | Stage::Queued),
            "waiting, or called up to another lane",
        )?;
        at_stage(case, !self.awaits_selection(case), "selected")?;
        self.takes(lane, case)?;
        // Check the sensors, or a driver could turn a selected scan into a review by choosing a lane that lacks them.
        let is_targeted = case.targeting.selection.as_ref().is_some_and(|one| {
            let has_own_ground = one.grounds.iter().any(|ground| *ground != Ground::Everything);
            one.draw.is_some()
                || !one.controls.sensors.is_empty()
                || (has_own_ground && self.holds(Rule::AllPassesCount))
        });
        if is_targeted || self.would_bypass_x_ray(lane, case) {
            self.is_able(lane, case)?;
        }
        if mutant!(LaneTakenTwice, false, lane.is_busy()) {
            return Err(busy(id));
        }
        Decision::event(Event::Assigned {
            inspection: no,
            lane: id,
            claimed: true,
        })
    }

    /// Checks that the lane may accept the container, regardless of its sensors.
    fn takes(&self, lane: &Lane, case: &Inspection) -> Result<(), Refusal> {
        let id = lane.spec.id;
        if !lane.open {
            return Err(Refusal::new(
                RefusalReason::LaneClosed,
                "lane",
                format!("{id} is closed"),
            ));
        }
        if lane.spec.terminal != case.terminal {
            return Err(Refusal::new(
                RefusalReason::LaneUnable,
                "lane",
                format!(
                    "{id} is at terminal {}, {} at {}",
                    lane.spec.terminal, case.no, case.terminal
                ),
            ));
        }
        if case.second_look.is_some() && self.is_observe_only(id) {
            return Err(Refusal::new(
                RefusalReason::LaneUnable,
                "lane",
                format!("{id} is observe-only, and cannot take the rescan of {}", case.no),
            ));
        }
        let (_, policy) = self.policy_in_force()?;
        if case.passes.0 >= policy.passes_max {
            return Err(Refusal::new(
                RefusalReason::WrongStage,
                "inspection",
                format!("{} broke off {} passes and is not scanned again", case.no, case.passes),
            ));
        }
        Ok(())
    }

    fn record(
        &self,
        key: &ActorKey,
        no: InspectionNo,
        pass: PassNo,
        evidence: &[Evidence],
        completes_pass: bool,
    ) -> Result<Decision, Refusal> {
        let (id, lane) = self.own_lane(key)?;
        let is_repeat = pass >= FIRST_SCAN_PASS && self.holds(Rule::ScansAreRecorded);
        let recorded = match self.known_inspection(no) {
            Err(_) if is_repeat => 0,
            case => case?.evidence.len(),
        };
        if recorded + evidence.len() > EVIDENCE_MAX {
            return Err(Refusal::new(
                RefusalReason::TooMany,
                "evidence",
                format!("{no} would have more than {EVIDENCE_MAX} pieces"),
            ));
        }
        for (index, one) in evidence.iter().enumerate() {
            self.check_evidence(lane, one, &evidence[..index])?;
        }
        if is_repeat {
            return self.record_repeat_pass(id, no, evidence);
        }
        let case = self.known_inspection(no)?;
        if case.conclusion.is_some() {
            if evidence.is_empty() {
                return Decision::nothing_new(Answer::Done);
            }
            return Decision::event(Event::EvidenceAfterConclusion {
                inspection: no,
                evidence: evidence.to_vec(),
                reopened: case.stage == Stage::Released,
            });
        }
        at_stage(case, case.stage == Stage::InPass { lane: id }, "in a pass on this lane")?;
        if pass != case.passes || case.pass_complete {
            return Err(Refusal::new(
                RefusalReason::WrongPass,
                "pass",
                match pass == case.passes {
                    true => format!("pass {pass} of {no} is complete and waits for its conclusion"),
                    false => format!("pass {pass} of {no} is not the present one, {}", case.passes),
                },
            ));
        }
        Decision::event(Event::EvidenceRecorded {
            inspection: no,
            pass,
            evidence: evidence.to_vec(),
            completes_pass,
        })
    }

    fn check_evidence(&self, lane: &Lane, one: &Evidence, before: &[Evidence]) -> Result<(), Refusal> {
        one.check().map_err(|error| invalid("evidence", &error))?;
        let Some(range) = &one.readings else {
            return Err(Refusal::new(
                RefusalReason::InvalidArgument,
                "evidence.readings",
                "a lane records what its devices read",
            ));
        };
        let is_source = |kind: DeviceKind| match (kind, one.modality) {
            // Evidence from an external algorithm refers to the imager's readings. The policy may have changed since
            // the pass began.
            (DeviceKind::Sensor(Modality::Radiography | Modality::RadiographyAbove), Modality::Custom(_)) => true,
            _ => kind == DeviceKind::Sensor(one.modality),
        };
        if !lane
            .spec
            .device(&range.device)
            .is_some_and(|device| is_source(device.kind))
        {
            return Err(Refusal::new(
                RefusalReason::InvalidArgument,
                "evidence.readings.device",
                format!("{} is not a {} sensor of {}", range.device, one.modality, lane.spec.id),
            ));
        }
        let used = self.devices.get(&range.device);
        let replayed = used.is_some_and(|mark| (range.boot, range.first) <= (mark.boot, mark.sequence));
        let twice = before
            .iter()
            .filter(|other| other.modality == one.modality)
            .any(|other| {
                other
                    .readings
                    .as_ref()
                    .is_some_and(|other| other.device == range.device)
            });
        if replayed || twice {
            return Err(Refusal::new(
                RefusalReason::ReadingReplayed,
                "evidence.readings",
                format!(
                    "readings of {} from boot {}, number {} on were used before",
                    range.device, range.boot, range.first
                ),
            ));
        }
        Ok(())
    }

    fn abort(&self, key: &ActorKey, no: InspectionNo, cause: AbortCause) -> Result<Decision, Refusal> {
        let (id, _) = self.own_lane(key)?;
        let case = self.known_inspection(no)?;
        let running = case.stage.lane() == Some(id) && !case.pass_complete;
        at_stage(
            case,
            running,
            "called up to or in a pass on this lane, with evidence outstanding",
        )?;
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
        let (case, active, policy) = self.judgeable(key, no)?;
        let (active, policy) = self.deciding_policy(case).unwrap_or((active, policy));
        let case = &*case.as_judged_by(active);
        let exhausted = case.stage == Stage::Queued && case.passes.0 >= policy.passes_max;
        let scanned = matches!(case.stage, Stage::InPass { .. }) && case.pass_complete;
        let scanned = (scanned && case.scan_to_reanalyse().is_none())
            || self.is_satisfied_by_scans(case)
            || self.is_evidence_overdue(case, self.now);
        let again = mutant!(ConcludedTwice, case.stage == Stage::UnderReview, false);
        let in_vain = self.gave_up_second_look(case, self.now);
        at_stage(case, scanned || exhausted || again || in_vain, "scanned completely")?;
        if self.has_record_in_inbox(no) {
            let why = format!("a record of {no} is not interpreted yet");
            return Err(Refusal::new(RefusalReason::EvidenceChanged, "evidence", why));
        }
        judged_by(policy_digest, active)?;
        let mut named = evidence.to_vec();
        named.sort_unstable();
        let recorded = case.evidence_set();
        if named != recorded {
            return Err(Refusal::new(
                RefusalReason::EvidenceChanged,
                "evidence",
                format!("recorded for this conclusion are {recorded:?}, named are {named:?}"),
            ));
        }
        let recomputed = self.same_verdict(case, policy, verdict)?;
        if let Some(again) = self.second_look_due(case, policy, &recomputed) {
            return Err(Refusal::new(
                RefusalReason::StalePlan,
                "inspection",
                format!("{no} has to be looked at again first, by {}", again.with.instrument()),
            ));
        }
        let is_suspicious = self.holds(Rule::AllPassesCount) && case.is_suspected_by(&recomputed);
        if self.only_observes(case) && !is_suspicious {
            return Decision::event(Event::Observed {
                inspection: no,
                equipment: case.equipment.clone(),
                policy: active,
                evidence: recorded,
                verdict: recomputed,
            });
        }
        Decision::event(Event::Concluded {
            inspection: no,
            equipment: case.equipment.clone(),
            policy: active,
            evidence: recorded,
            verdict: recomputed,
        })
    }

    /// Returns the inspection and the active policy. Fails unless `key` is its fusion shard and it has no conclusion
    /// yet.
    fn judgeable(&self, key: &ActorKey, no: InspectionNo) -> Result<(&Inspection, Digest, &Policy), Refusal> {
        let case = self.known_inspection(no)?;
        allow(key, &ActorKey::Fusion(shard_of(no)))?;
        if mutant!(ConcludedTwice, false, case.conclusion.is_some()) {
            return Err(Refusal::new(
                RefusalReason::AlreadyConcluded,
                "inspection",
                format!("{no} has a conclusion, and one is all it gets"),
            ));
        }
        let (active, policy) = self.policy_in_force()?;
        Ok((case, active, policy))
    }

    /// Recomputes the verdict and returns it. Fails if it differs from the proposed `verdict`.
    fn same_verdict(&self, case: &Inspection, policy: &Policy, verdict: &Verdict) -> Result<Verdict, Refusal> {
        let recomputed = mutant!(VerdictBelieved, verdict.clone(), self.verdict_of(case, policy));
        if !super::drift::same_drift(&recomputed, verdict) {
            return Err(Refusal::new(
                RefusalReason::DriftChanged,
                "verdict.reasons",
                "an alarm was raised or a chart was reset since it was proposed; judge again",
            ));
        }
        if !recomputed.agrees_with(verdict) {
            return Err(Refusal::new(
                RefusalReason::VerdictDiffers,
                "verdict",
                format!("the evidence gives {}, proposed was {}", recomputed.tier, verdict.tier),
            ));
        }
        Ok(recomputed)
    }

    /// Computes the verdict from the recorded evidence at log time. The engine proposes this verdict, and the ledger
    /// verifies it.
    pub fn verdict_of(&self, case: &Inspection, policy: &Policy) -> Verdict {
        self.verdict_with_drift(case, policy, &self.charts.adrift())
    }

    pub(super) fn verdict_with_drift(&self, case: &Inspection, policy: &Policy, drifting: &[ChartKey]) -> Verdict {
        let verdict = case.judged_by(self.fusion_rule(), policy, &case.evidence_set(), self.now, drifting);
        if self.holds(Rule::AllPassesCount) {
            case.with_mandatory_findings(verdict)
        } else {
            verdict
        }
    }

    pub(super) fn policy_in_force(&self) -> Result<(Digest, &Policy), Refusal> {
        self.policy()
            .map(|(digest, policy)| (digest, policy.as_ref()))
            .ok_or_else(|| Refusal::new(RefusalReason::NotFounded, "policy", "no policy is active"))
    }

    fn own_lane(&self, key: &ActorKey) -> Result<(LaneId, &Lane), Refusal> {
        match key {
            ActorKey::Lane(id) => Ok((*id, self.known_lane(*id)?)),
            other => Err(not_yours(other)),
        }
    }
}

fn allow(key: &ActorKey, owner: &ActorKey) -> Result<(), Refusal> {
    if key == owner { Ok(()) } else { Err(not_yours(key)) }
}

fn judged_by(policy: Digest, active: Digest) -> Result<(), Refusal> {
    if policy == active {
        return Ok(());
    }
    Err(Refusal::new(
        RefusalReason::PolicyChanged,
        "policy",
        format!("{active} is active, not {policy}"),
    ))
}

fn not_yours(key: &ActorKey) -> Refusal {
    Refusal::new(
        RefusalReason::InvalidArgument,
        "key",
        format!("this is not for {key} to ask"),
    )
}

fn busy(lane: LaneId) -> Refusal {
    Refusal::new(
        RefusalReason::LaneBusy,
        "lane",
        format!("{lane} has a container already"),
    )
}

fn at_stage(case: &Inspection, holds: bool, wanted: &str) -> Result<(), Refusal> {
    if holds {
        return Ok(());
    }
    Err(Refusal::new(
        RefusalReason::WrongStage,
        "inspection",
        format!("{} is {}; it would have to be {wanted}", case.no, case.stage),
    ))
}
