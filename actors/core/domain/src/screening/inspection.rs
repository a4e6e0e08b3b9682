//! An inspection: the complete record of one container visit, from announcement to departure.

use std::fmt;
use std::sync::Arc;

use crate::base::codec::{canonical, to_bytes};
use crate::base::detail::{Detail, ToValue, Value};
use crate::base::finding::{Exercise, Finding, FindingCode, is_exercise};
use crate::base::id::{
    CommandNo, Digest, EntryNo, Epoch, InspectionNo, LaneId, PassNo, SourceId, TerminalId, Timestamp,
};
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::packed::PackedManifest;
use crate::screening::drift::ChartKey;
use crate::screening::fusion::{FusionCase, FusionRule, Reason, Verdict, applicable_requirements};
use crate::screening::image_review::ImageReview;
use crate::screening::live_pass::streamed_portal_alarm;
use crate::screening::other_number::other_numbers;
use crate::screening::policy::{Policy, Tier};
use crate::screening::report::RecordedReport;
use crate::screening::rescan::GrantedRescan;
use crate::screening::rollout::CaseRollout;
use crate::screening::ruling::{Awaited, Reservation, RulingState};
use crate::screening::scans::{ALWAYS_SUSPICIOUS, FIRST_SCAN_PASS, RecordedScan, rank_reasons, supersedes};
use crate::screening::selection::{Channel, Ground, Targeting};
use crate::screening::visit::Visit;
use crate::sensing::evidence::{Evidence, Modality};

pub use crate::screening::adjudication::{Adjudication, Ruling};
pub use crate::screening::live_pass::{LivePasses, PassFingerprints};

/// The time allowed for an officer's decision, counted from the conclusion or from any later evidence.
const DECISION_WINDOW_MS: u64 = 3600 * 1000;
/// A decision is due at least this long before the container's departure.
const DEPARTURE_LEAD_TIME_MS: u64 = 2 * 3600 * 1000;

/// The lifecycle stage of an inspection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Stage {
    /// Announced by a source system.
    Announced,
    /// The manifest has been scored. The container is not ready to be called up to a lane yet, or did not come when it
    /// was called.
    Profiled,
    /// Waiting for a lane.
    Queued,
    /// Called up to a lane.
    Assigned {
        /// The lane.
        lane: LaneId,
    },
    /// On a lane, being scanned or waiting for the conclusion.
    InPass {
        /// The lane.
        lane: LaneId,
    },
    /// Free to leave.
    Released,
    /// An officer must review the evidence.
    UnderReview,
    /// Held, for example because the conclusion calls for an examination or because an officer ordered it.
    Held,
    /// Seized by customs.
    Seized,
    /// The container has left the port.
    Departed,
    /// The container never arrived, and the sender withdrew its announcement.
    Withdrawn,
    /// Scanned on an observe-only lane. Its conclusion is a proposal, which neither releases nor holds it.
    Observed,
    /// The visit was closed without a release. The container's next visit inherits its controls, such as a required
    /// scan or examination.
    Closed,
}

canonical!(enum Stage {
    1 => Announced, 2 => Profiled, 3 => Queued, 4 => Assigned { lane }, 5 => InPass { lane },
    6 => Released, 7 => UnderReview, 8 => Held, 9 => Seized, 10 => Departed, 11 => Withdrawn, 12 => Observed,
    13 => Closed
});

impl Stage {
    /// Returns the name used in the API and logs.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns the lane that the container is called up to or on, if any.
    pub fn lane(self) -> Option<LaneId> {
        match self {
            Self::Assigned { lane } | Self::InPass { lane } => Some(lane),
            _ => None,
        }
    }
}

impl Stage {
    /// Returns the stage's name for use in a sentence.
    pub fn detail(self) -> Detail {
        match self {
            Self::Announced => detail!("stage-announced"),
            Self::Profiled => detail!("stage-profiled"),
            Self::Queued => detail!("stage-queued"),
            Self::Assigned { lane } => detail!("stage-assigned", lane),
            Self::InPass { lane } => detail!("stage-in-pass", lane),
            Self::Released => detail!("stage-released"),
            Self::UnderReview => detail!("stage-under-review"),
            Self::Held => detail!("stage-held"),
            Self::Seized => detail!("stage-seized"),
            Self::Departed => detail!("stage-departed"),
            Self::Withdrawn => detail!("stage-withdrawn"),
            Self::Observed => detail!("stage-observed"),
            Self::Closed => detail!("stage-closed"),
        }
    }
}

impl ToValue for Stage {
    fn to_value(&self) -> Value {
        Value::Detail(self.detail())
    }
}

impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.lane() {
            Some(lane) => write!(f, "{} {lane}", self.as_str()),
            None => f.write_str(self.as_str()),
        }
    }
}

/// Evidence as recorded in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedEvidence {
    /// The log entry that recorded it. Several pieces may share one entry.
    pub entry: EntryNo,
    /// The pass it belongs to; 0 for the manifest.
    pub pass: PassNo,
    /// When it was recorded.
    pub at: Timestamp,
    /// The evidence. Immutable, and shared between versions of the inspection.
    pub evidence: Arc<Evidence>,
}

canonical!(struct RecordedEvidence { entry, pass, at, evidence });

/// The engine's committed verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conclusion {
    /// The verdict.
    pub verdict: Verdict,
    /// The digest of the policy used.
    pub policy: Digest,
    /// The evidence set: positions in [`Inspection::evidence`].
    pub evidence: Vec<u32>,
    /// The time of the conclusion.
    pub at: Timestamp,
    /// The log entry that recorded the conclusion.
    pub entry: EntryNo,
}

canonical!(struct Conclusion { verdict, policy, evidence, at, entry });

/// The state of one container visit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspection {
    /// The inspection number, equal to the number of the announcing command.
    pub no: InspectionNo,
    /// The number of the last command that changed it.
    pub version: CommandNo,
    /// The container.
    pub equipment: EquipmentId,
    /// The container's terminal.
    pub terminal: TerminalId,
    /// The system that first announced the container.
    pub source: SourceId,
    /// Other systems that also announced the container.
    pub other_sources: Vec<SourceId>,
    /// When it was announced.
    pub announced_at: Timestamp,
    /// The earliest call-up time. Postponed after a missed call-up.
    pub ready_at: Timestamp,
    /// The departure deadline.
    pub due_at: Option<Timestamp>,
    /// The scheduling priority. 0 is normal; higher values go first.
    pub priority: u8,
    /// The declared cargo, with personal fields replaced by salted hashes. Immutable, and shared between versions of
    /// the inspection.
    pub manifest: PackedManifest,
    /// Findings about the container number, the documents and the visit's history.
    pub findings: Vec<Finding>,
    /// The current stage.
    pub stage: Stage,
    /// The number of passes started.
    pub passes: PassNo,
    /// The placement epoch of the lane actor that started the current pass. Distinguishes that actor from a later owner
    /// of the lane.
    pub pass_epoch: Epoch,
    /// The images and suspicion of its called-up passes.
    pub live_passes: LivePasses,
    /// Whether all sources have finished reporting for the current pass.
    pub pass_complete: bool,
    /// All evidence, in order of recording.
    pub evidence: Vec<RecordedEvidence>,
    /// The conclusion. An inspection has at most one.
    pub conclusion: Option<Arc<Conclusion>>,
    /// The officers' rulings, in order.
    pub adjudications: Vec<Adjudication>,
    /// The departure time.
    pub departed_at: Option<Timestamp>,
    /// The individual declarations if there are several, otherwise empty. `manifest` holds their combination.
    pub declarations: Vec<PackedManifest>,
    /// An officer's temporary lock on the case, and any ruling that awaits another officer.
    pub attention: RulingState,
    /// The rescan granted before the conclusion, if any.
    pub second_look: Option<GrantedRescan>,
    /// Its selection, hold and examinations.
    pub targeting: Targeting,
    /// The observe-only status and any canary assessment.
    pub rollout: CaseRollout,
    /// Movement state: the container's arrival, permit to move, agency holds, and the hauliers that picked it up.
    pub visit: Visit,
    /// The scans of installed scanners and repeat passes, in order of recording.
    pub scans: Vec<RecordedScan>,
    /// Reports other than declarations, in order of recording.
    pub reports: Vec<RecordedReport>,
    /// The analysts' reviews of its images, in order of opening.
    pub image_reviews: Vec<ImageReview>,
}

// The fields after `besides` are not part of this encoding.
canonical!(struct Inspection {
    no, version, equipment, terminal, source, other_sources, announced_at, ready_at, due_at, priority, manifest,
    findings, stage, passes, pass_epoch, live_passes, pass_complete, evidence, conclusion, adjudications, departed_at
} besides { declarations, attention, second_look, rollout, targeting, visit, scans, reports, image_reviews });

impl Inspection {
    /// Returns whether `adjudications[index]` belongs to the reversal of a seizure, which is recorded as two
    /// simultaneous holds directly after it.
    pub fn is_seizure_reversal(&self, index: usize) -> bool {
        let mut starts = [1, 2].into_iter().filter_map(|distance| index.checked_sub(distance));
        starts.any(|start| {
            matches!(self.adjudications.get(start..start + 3), Some([seizure, first, second])
                if [seizure.ruling, first.ruling, second.ruling] == [Ruling::Seize, Ruling::Hold, Ruling::Hold]
                    && first.at == second.at)
        })
    }

    /// Returns the indices of the evidence used for a conclusion: the latest manifest evidence, the completed pass, and
    /// the pass before a rescan. Usable scans fill in missing modalities and replace evidence of lower quality.
    pub fn evidence_set(&self) -> Vec<u32> {
        let manifest_index = self.manifest_evidence_index();
        if let Some(set) = self.evidence_set_of_scans(manifest_index) {
            return set;
        }
        let pass_before_rescan = self.second_look.as_ref().map(|rescan| rescan.after);
        let mut set: Vec<u32> = self
            .evidence
            .iter()
            .enumerate()
            .filter(|(index, recorded)| match recorded.pass {
                PassNo(0) => manifest_index == Some(*index),
                pass => (self.pass_complete && pass == self.passes) || pass_before_rescan == Some(pass),
            })
            .filter_map(|(index, _)| u32::try_from(index).ok())
            .collect();
        if self.scans.is_empty() {
            return set;
        }
        let Some(conclusion) = &self.conclusion else {
            // Scans from before cluster version 6 have no lane and were never combined with a pass.
            let scans = || self.usable_scans().filter(|item| !item.scan.is_legacy_scanner_record());
            for candidate in self.evidence_at(&self.best_evidence(scans())) {
                let mut existing = self
                    .evidence_at(&set)
                    .into_iter()
                    .filter(|item| item.modality == candidate.modality);
                if existing.all(|item| supersedes(candidate, item)) {
                    set.retain(|position| self.evidence[*position as usize].evidence.modality != candidate.modality);
                }
            }
            return self.supplement_evidence_set(set, scans());
        };
        set.retain(|position| !self.is_superseded(*position, &conclusion.evidence));
        set.extend(
            conclusion
                .evidence
                .iter()
                .filter(|position| self.evidence[**position as usize].pass >= FIRST_SCAN_PASS),
        );
        set.sort_unstable();
        set
    }

    /// Returns whether `set` replaces the completed-pass evidence at `position` with evidence from a scan.
    fn is_superseded(&self, position: u32, set: &[u32]) -> bool {
        let original = &self.evidence[position as usize];
        let pass_before_rescan = self.second_look.as_ref().map(|rescan| rescan.after);
        let mut included = set.iter().filter_map(|index| self.evidence.get(*index as usize));
        ((self.pass_complete && original.pass == self.passes) || pass_before_rescan == Some(original.pass))
            && !set.contains(&position)
            && included.any(|item| item.pass >= FIRST_SCAN_PASS && item.evidence.modality == original.evidence.modality)
    }

    /// Returns the evidence set of a container that has scan evidence but no completed lane pass, otherwise `None`.
    fn evidence_set_of_scans(&self, manifest_index: Option<usize>) -> Option<Vec<u32>> {
        if self.scans.is_empty() || self.pass_complete || self.second_look.is_some() {
            return None;
        }
        let mut set = match &self.conclusion {
            Some(conclusion) => conclusion.evidence.clone(),
            None => self.usable_evidence(),
        };
        set.retain(|position| self.evidence[*position as usize].pass >= FIRST_SCAN_PASS);
        if set.is_empty() {
            return None;
        }
        set.extend(manifest_index.and_then(|position| u32::try_from(position).ok()));
        set.sort_unstable();
        Some(set)
    }

    /// The evidence at the given positions.
    pub fn evidence_at(&self, positions: &[u32]) -> Vec<&Evidence> {
        positions
            .iter()
            .filter_map(|position| self.evidence.get(*position as usize))
            .map(|recorded| &*recorded.evidence)
            .collect()
    }

    /// Computes a policy's verdict on the evidence at the given indices. `drifting` lists the drift monitoring charts
    /// that have an active alarm.
    pub fn compute_verdict(
        &self,
        rule: FusionRule,
        policy: &Policy,
        evidence: &[u32],
        now: Timestamp,
        drifting: &[ChartKey],
    ) -> Verdict {
        let included = self.evidence_at(evidence);
        let mut verdict = rule.judge(&self.policy_for(policy), &self.as_fusion_case(&included, now, drifting));
        // Where a scan has replaced evidence from a lane pass, the findings of the replaced evidence still apply.
        // Replaced scan evidence needs no such step, because each scan has its own verdict with its findings.
        let superseded = (0..)
            .zip(&self.evidence)
            .filter(|(position, _)| self.is_superseded(*position, evidence));
        for sample_finding in superseded.flat_map(|(_, item)| &item.evidence.findings) {
            let code = sample_finding.finding.code;
            if let Some(tier) = policy.tier_for_finding(code) {
                verdict.reasons.push(Reason::Found { code, tier });
                rank_reasons(&mut verdict);
            }
        }
        if rule >= FusionRule::Checked {
            self.require_review_of_mismatches(&mut verdict, evidence);
            self.require_review_of_opaque_load(&mut verdict, evidence);
        }
        let verdict = self.apply_release_gate(rule, self.with_outstanding_controls(verdict));
        match &self.conclusion {
            // Before cluster version 6, a container could be released despite a mandatory finding. Recomputing such a
            // release must give the same verdict, so the findings are added only to other conclusions.
            Some(conclusion) if conclusion.verdict.tier > Tier::Release => self.with_mandatory_findings(verdict),
            _ => verdict,
        }
    }

    /// Requires a review if a lane pass has a mandatory finding: one that needs an officer under every
    /// policy. Scans are skipped, because each scan's own verdict already includes such findings.
    pub fn with_mandatory_findings(&self, mut verdict: Verdict) -> Verdict {
        let pass_evidence = self.evidence.iter().filter(|item| item.pass < FIRST_SCAN_PASS);
        let portal_alarm = pass_evidence
            .clone()
            .find_map(|item| streamed_portal_alarm(&item.evidence));
        let mut codes = pass_evidence
            .flat_map(|item| &item.evidence.findings)
            .map(|sample_finding| sample_finding.finding.code);
        // Before cluster version 7, the wait for an analyst or a late record hid such a finding.
        let is_unflagged = || self.live_passes.is_recorded() && !self.is_flagged_by_sensors(&verdict);
        let mandatory = codes.find(|code| ALWAYS_SUSPICIOUS.contains(code)).or(portal_alarm);
        if let Some(code) = mandatory.or_else(|| self.has_pass_with_other_number().then_some(FindingCode::OcrMismatch))
            && (verdict.tier == Tier::Release || is_unflagged())
        {
            if verdict.tier == Tier::Release || verdict.is_held_only_by_gate() {
                verdict.reasons.clear();
            }
            let tier = Tier::Review;
            verdict.reasons.push(Reason::Found { code, tier });
            rank_reasons(&mut verdict);
        }
        verdict
    }

    /// Whether the camera of a called-up pass that counts read another container's number. From cluster version 7.
    fn has_pass_with_other_number(&self) -> bool {
        let mut counted = self
            .evidence_set()
            .into_iter()
            .map(|index| &self.evidence[index as usize]);
        self.live_passes.is_recorded()
            && counted.any(|item| item.pass < FIRST_SCAN_PASS && other_numbers(&item.evidence).next().is_some())
    }

    /// Returns the verdict that `policy` would reach from only the evidence that `conclusion` used. Holds, selections
    /// and the wait for an analyst are left out, because they would hide the difference between two policies.
    pub fn dry_run(&self, rule: FusionRule, policy: &Policy, conclusion: &Conclusion) -> Verdict {
        self.compute_verdict(rule, policy, &conclusion.evidence, conclusion.at, &[])
            .without_outstanding_controls()
    }

    /// Returns the modalities that the next pass must measure, sorted and deduplicated: the rescan's modality if one
    /// was granted, otherwise those that the policy requires.
    pub fn required_modalities(&self, policy: &Policy) -> Vec<Modality> {
        if let Some(rescan) = &self.second_look {
            return vec![rescan.with];
        }
        let policy = self.policy_for(policy);
        let mut modalities: Vec<Modality> = applicable_requirements(&policy, &self.manifest)
            .map(|requirement| policy.sensor_for(requirement.modality))
            .collect();
        modalities.sort_unstable();
        modalities.dedup();
        modalities
    }

    /// Builds the fusion input for this evidence.
    pub fn as_fusion_case<'a>(
        &'a self,
        evidence: &'a [&'a Evidence],
        now: Timestamp,
        drifting: &'a [ChartKey],
    ) -> FusionCase<'a> {
        FusionCase {
            manifest: &self.manifest,
            evidence,
            passes: self.passes.0,
            now,
            adrift: drifting,
            findings: &self.findings,
        }
    }

    /// Returns whether the visit has not ended yet.
    pub fn is_open(&self) -> bool {
        !matches!(self.stage, Stage::Departed | Stage::Withdrawn | Stage::Closed)
    }

    /// Returns whether the container is waiting for a call-up.
    pub fn is_waiting(&self) -> bool {
        matches!(self.stage, Stage::Announced | Stage::Profiled | Stage::Queued)
    }

    /// Returns whether this is an exercise. Exercises have no real container, never move a barrier and are excluded
    /// from statistics.
    pub fn is_exercise(&self) -> bool {
        is_exercise(&self.findings)
    }

    /// Returns whether the case may still need a ruling and has none yet.
    pub fn is_undecided(&self) -> bool {
        let is_settled = matches!(
            self.stage,
            Stage::Released | Stage::Observed | Stage::Seized | Stage::Departed | Stage::Withdrawn | Stage::Closed
        );
        !is_settled && self.adjudications.is_empty()
    }

    /// Returns whether this is an exercise and officers may be told so. An unmarked exercise looks like a real case
    /// until it is decided, unless it would trigger a real radiation response.
    pub fn is_disclosed_exercise(&self) -> bool {
        Exercise::from_findings(&self.findings)
            .is_some_and(|exercise| !(exercise.unmarked && self.is_undecided()) || self.radiation_alarm().is_some())
    }

    /// Returns the index of the latest manifest evidence.
    fn manifest_evidence_index(&self) -> Option<usize> {
        self.evidence.iter().rposition(|recorded| recorded.pass == PassNo(0))
    }

    /// Returns the latest manifest evidence.
    pub fn manifest_evidence(&self) -> Option<&Evidence> {
        Some(&self.evidence.get(self.manifest_evidence_index()?)?.evidence)
    }

    /// Returns the digest that identifies the manifest evidence: that of the document if there is exactly one,
    /// otherwise that of the combined manifest.
    pub fn manifest_digest(&self) -> Digest {
        match (&self.manifest.document, self.declarations.as_slice()) {
            (Some(document), []) => document.digest,
            _ => Digest::of(&to_bytes(&self.manifest)),
        }
    }

    /// Returns the individual declarations.
    pub fn individual_declarations(&self) -> &[PackedManifest] {
        match self.declarations.as_slice() {
            [] => std::slice::from_ref(&self.manifest),
            several => several,
        }
    }
}

impl Inspection {
    /// Returns the number of the last command that changed facts relevant to a ruling.
    pub fn facts_version(&self) -> CommandNo {
        self.attention.facts.unwrap_or(self.version)
    }

    /// Returns the officer's reservation, unless it has expired by `now`.
    pub fn active_reservation(&self, now: Timestamp) -> Option<&Reservation> {
        self.attention
            .reservation
            .as_ref()
            .filter(|reservation| now < reservation.ends)
    }

    /// Returns the deadline for an officer's ruling. After an officer has held the container or referred it for
    /// examination, there is no deadline until the examination is recorded.
    pub fn ruling_deadline(&self) -> Option<Timestamp> {
        let targeting = &self.targeting;
        let referral = Ground::Referral(Channel::Examination);
        let referred = targeting
            .selection
            .as_ref()
            .is_some_and(|item| item.grounds.contains(&referral));
        let ruled_at = self.adjudications.last().map(|item| item.at);
        let examined_at = targeting.examinations.last().map(|item| item.at);
        let awaits_examination = match targeting.examination_due {
            true => referred || ruled_at.is_some(),
            false => ruled_at.is_some() && examined_at.is_none() && !targeting.waived,
        };
        if (self.stage == Stage::Held && awaits_examination) || self.awaits_routine_steps() {
            return None;
        }
        // New evidence or image verdicts restart the decision window.
        let review_times = self.image_reviews.iter().filter_map(|item| Some(item.settled?.1));
        let updated_at = self.evidence.iter().map(|item| item.at).chain(review_times);
        let selected_at = self.targeting.selected.map(|(_, at)| at);
        let selected_at = selected_at.filter(|_| matches!(self.stage, Stage::UnderReview | Stage::Held));
        let scanned_at = self.scans.last().map(|item| item.at);
        let scanned_at = scanned_at.filter(|_| matches!(self.stage, Stage::UnderReview | Stage::Held));
        let requested_at = self
            .conclusion
            .as_ref()
            .map(|conclusion| conclusion.at)
            .max(selected_at)
            .max(scanned_at)?;
        let updated_at = updated_at
            .chain([requested_at])
            .chain(examined_at.map(|at| at.max(ruled_at.unwrap_or(at))))
            .max()?;
        let window_end = updated_at.plus_millis(DECISION_WINDOW_MS);
        let departure_cutoff = self
            .due_at
            .map(|due| Timestamp(due.0.saturating_sub(DEPARTURE_LEAD_TIME_MS)));
        Some(departure_cutoff.map_or(window_end, |departure_cutoff| departure_cutoff.min(window_end)))
    }

    /// Returns the four-eyes ruling that awaits another officer, unless it has expired by `now`.
    pub fn pending_ruling(&self, now: Timestamp) -> Option<&Awaited> {
        self.attention
            .awaited
            .as_ref()
            .filter(|pending| now < pending.expires_at())
    }
}
