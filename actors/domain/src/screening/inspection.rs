//! An inspection: the whole case of one visit of a container, from announcement to departure.

use std::fmt;
use std::sync::Arc;

use crate::base::codec::{canonical, to_bytes};
use crate::base::finding::{Exercise, Finding, is_exercise};
use crate::base::id::{
    CommandNo, Digest, EntryNo, Epoch, InspectionNo, LaneId, PassNo, SourceId, TerminalId, Timestamp,
};
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::packed::PackedManifest;
use crate::screening::drift::ChartKey;
use crate::screening::fusion::{Case, FusionRule, Reason, Verdict, required_of};
use crate::screening::image_review::ImageReview;
use crate::screening::policy::{Policy, Tier};
use crate::screening::report::RecordedReport;
use crate::screening::rescan::SecondLook;
use crate::screening::rollout::CaseRollout;
use crate::screening::ruling::{Attention, Awaited, Reservation};
use crate::screening::scans::{ALWAYS_SUSPICIOUS, FIRST_SCAN_PASS, RecordedScan, rank_reasons, supersedes};
use crate::screening::selection::{Channel, Ground, Targeting};
use crate::screening::visit::Visit;
use crate::sensing::evidence::{Evidence, Modality};

pub use crate::screening::adjudication::{Adjudication, Ruling};

/// An officer should have decided so long after the conclusion, or after evidence that came later, milliseconds.
const AFTER_CONCLUSION_MS: u64 = 3600 * 1000;
/// And so long before the container leaves.
const BEFORE_LEAVING_MS: u64 = 2 * 3600 * 1000;

/// Where an inspection stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// A source told us.
    Announced,
    /// The manifest is weighed; the container is not due yet, or was called up and never came.
    Profiled,
    /// Waits for a lane.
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
    /// Concluded Review: an officer has to look at the evidence.
    UnderReview,
    /// Not to leave: concluded Exam, or held by an officer.
    Held,
    /// Taken by customs.
    Seized,
    /// Gone.
    Departed,
    /// It never came: whoever announced it took the announcement back.
    Withdrawn,
    /// Scanned on an observe-only lane. Its conclusion is a proposal, which neither releases nor holds it.
    Observed,
    /// Its visit was closed without a release. Its next visit inherits its controls.
    Closed,
}

canonical!(enum Stage {
    1 => Announced, 2 => Profiled, 3 => Queued, 4 => Assigned { lane }, 5 => InPass { lane },
    6 => Released, 7 => UnderReview, 8 => Held, 9 => Seized, 10 => Departed, 11 => Withdrawn, 12 => Observed,
    13 => Closed
});

impl Stage {
    /// The word in API and logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Announced => "announced",
            Self::Profiled => "profiled",
            Self::Queued => "queued",
            Self::Assigned { .. } => "assigned",
            Self::InPass { .. } => "in_pass",
            Self::Released => "released",
            Self::UnderReview => "under_review",
            Self::Held => "held",
            Self::Seized => "seized",
            Self::Departed => "departed",
            Self::Withdrawn => "withdrawn",
            Self::Observed => "observed",
            Self::Closed => "closed",
        }
    }

    /// The lane that has the container.
    pub fn lane(self) -> Option<LaneId> {
        match self {
            Self::Assigned { lane } | Self::InPass { lane } => Some(lane),
            _ => None,
        }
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

/// Evidence as it stands in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedEvidence {
    /// The log entry that recorded it. Several pieces may share one entry.
    pub entry: EntryNo,
    /// The pass it belongs to; 0 for the manifest.
    pub pass: PassNo,
    /// When it was recorded.
    pub at: Timestamp,
    /// What it says. Never changes, so it is shared between versions.
    pub evidence: Arc<Evidence>,
}

canonical!(struct RecordedEvidence { entry, pass, at, evidence });

/// The engine's committed verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conclusion {
    /// What was found.
    pub verdict: Verdict,
    /// The policy it was judged by.
    pub policy: Digest,
    /// The evidence set: positions in [`Inspection::evidence`].
    pub evidence: Vec<u32>,
    /// When.
    pub at: Timestamp,
    /// The log entry that holds it.
    pub entry: EntryNo,
}

canonical!(struct Conclusion { verdict, policy, evidence, at, entry });

/// The case of one visit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspection {
    /// Its number: that of the command that announced it.
    pub no: InspectionNo,
    /// The number of the last command that changed it.
    pub version: CommandNo,
    /// Which container.
    pub equipment: EquipmentId,
    /// Where.
    pub terminal: TerminalId,
    /// Who announced it first.
    pub source: SourceId,
    /// Who else did.
    pub other_sources: Vec<SourceId>,
    /// When it was announced.
    pub announced_at: Timestamp,
    /// From when on it can be called up; later than announced once it did not come when it was called up.
    pub ready_at: Timestamp,
    /// When it must leave.
    pub due_at: Option<Timestamp>,
    /// 0 is ordinary; higher goes first.
    pub priority: u8,
    /// What is declared, personal fields sealed. Never changes, so it is shared between versions.
    pub manifest: PackedManifest,
    /// What was odd about id, document and course of events.
    pub findings: Vec<Finding>,
    /// Where it stands.
    pub stage: Stage,
    /// Passes that were started.
    pub passes: PassNo,
    /// Under which placement the lane runs the pass under way: another owner of the lane did not start it.
    pub pass_epoch: Epoch,
    /// Every source of the running pass has said everything.
    pub pass_complete: bool,
    /// All evidence, in order of recording.
    pub evidence: Vec<RecordedEvidence>,
    /// The one conclusion.
    pub conclusion: Option<Arc<Conclusion>>,
    /// What people decided.
    pub adjudications: Vec<Adjudication>,
    /// When it left.
    pub departed_at: Option<Timestamp>,
    /// The single declarations, if there are several; `manifest` says what they declare together.
    pub declarations: Vec<PackedManifest>,
    /// How officers stand to it.
    pub attention: Attention,
    /// The second look that was granted, if any.
    pub second_look: Option<SecondLook>,
    /// Its selection, hold and examinations.
    pub targeting: Targeting,
    /// What an observe-only lane or a canary made of it.
    pub rollout: CaseRollout,
    /// Its arrival, permit, stops and collectors.
    pub visit: Visit,
    /// The scans of installed scanners and repeat passes, in order of recording.
    pub scans: Vec<RecordedScan>,
    /// What was reported besides its declarations, in order of recording.
    pub reports: Vec<RecordedReport>,
    /// The analysts' reviews of its images, in order of opening.
    pub image_reviews: Vec<ImageReview>,
}

canonical!(struct Inspection {
    no, version, equipment, terminal, source, other_sources, announced_at, ready_at, due_at, priority, manifest,
    findings, stage, passes, pass_epoch, pass_complete, evidence, conclusion, adjudications, departed_at
} besides { declarations, attention, second_look, rollout, targeting, visit, scans, reports, image_reviews });

impl Inspection {
    /// Positions of the evidence that counts for a conclusion: the manifest's, as it was weighed last, that of the pass that
    /// completed, and that of the one before a second look. Its usable scans supply the other sensors, and those that they measured more clearly.
    pub fn evidence_set(&self) -> Vec<u32> {
        let manifest = self.weighed_manifest();
        if let Some(set) = self.evidence_set_of_scans(manifest) {
            return set;
        }
        let first = self.second_look.as_ref().map(|look| look.after);
        let mut set: Vec<u32> = self
            .evidence
            .iter()
            .enumerate()
            .filter(|(index, recorded)| match recorded.pass {
                PassNo(0) => manifest == Some(*index),
                pass => (self.pass_complete && pass == self.passes) || first == Some(pass),
            })
            .filter_map(|(index, _)| u32::try_from(index).ok())
            .collect();
        if self.scans.is_empty() {
            return set;
        }
        let Some(conclusion) = &self.conclusion else {
            // Scans from before cluster version 6 have no lane, and never counted beside a pass.
            let scans = || self.usable_scans().filter(|one| one.scan.origin.lane().is_some());
            for offered in self.evidence_at(&self.best_evidence(scans())) {
                let mut rivals = self
                    .evidence_at(&set)
                    .into_iter()
                    .filter(|one| one.modality == offered.modality);
                if rivals.all(|one| supersedes(offered, one)) {
                    set.retain(|at| self.evidence[*at as usize].evidence.modality != offered.modality);
                }
            }
            return self.supplemented(set, scans());
        };
        set.retain(|at| !self.is_superseded(*at, &conclusion.evidence));
        set.extend(
            conclusion
                .evidence
                .iter()
                .filter(|at| self.evidence[**at as usize].pass >= FIRST_SCAN_PASS),
        );
        set.sort_unstable();
        set
    }

    /// Whether `set` has a scan's evidence in place of this evidence of a completed pass.
    fn is_superseded(&self, position: u32, set: &[u32]) -> bool {
        let own = &self.evidence[position as usize];
        let first = self.second_look.as_ref().map(|look| look.after);
        let mut weighed = set.iter().filter_map(|at| self.evidence.get(*at as usize));
        ((self.pass_complete && own.pass == self.passes) || first == Some(own.pass))
            && !set.contains(&position)
            && weighed.any(|one| one.pass >= FIRST_SCAN_PASS && one.evidence.modality == own.evidence.modality)
    }

    fn evidence_set_of_scans(&self, manifest: Option<usize>) -> Option<Vec<u32>> {
        if self.scans.is_empty() || self.pass_complete || self.second_look.is_some() {
            return None;
        }
        let mut set = match &self.conclusion {
            Some(conclusion) => conclusion.evidence.clone(),
            None => self.usable_evidence(),
        };
        set.retain(|at| self.evidence[*at as usize].pass >= FIRST_SCAN_PASS);
        if set.is_empty() {
            return None;
        }
        set.extend(manifest.and_then(|at| u32::try_from(at).ok()));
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

    /// [`Self::judged_by`] the rule of cluster versions 1 and 2.
    pub fn judged(&self, policy: &Policy, evidence: &[u32], now: Timestamp, adrift: &[ChartKey]) -> Verdict {
        self.judged_by(FusionRule::UpToFirstStop, policy, evidence, now, adrift)
    }

    /// What a policy makes of the evidence at the given positions. `adrift`: the charts whose alarm stands.
    pub fn judged_by(
        &self,
        rule: FusionRule,
        policy: &Policy,
        evidence: &[u32],
        now: Timestamp,
        adrift: &[ChartKey],
    ) -> Verdict {
        let weighed = self.evidence_at(evidence);
        let mut verdict = rule.judge(&self.policy_for(policy), &self.as_case(&weighed, now, adrift));
        // The findings of a superseded pass still count, as those of a scan do through its own verdict.
        let superseded = (0..)
            .zip(&self.evidence)
            .filter(|(at, _)| self.is_superseded(*at, evidence));
        for noted in superseded.flat_map(|(_, one)| &one.evidence.findings) {
            let code = noted.finding.code;
            if let Some(tier) = policy.tier_of(code) {
                verdict.reasons.push(Reason::Found { code, tier });
                rank_reasons(&mut verdict);
            }
        }
        let verdict = self.through_gate(rule, self.with_outstanding(verdict));
        match &self.conclusion {
            // A release from before cluster version 6 re-derives without these findings.
            Some(conclusion) if conclusion.verdict.tier > Tier::Release => self.with_mandatory_findings(verdict),
            _ => verdict,
        }
    }

    /// Turns a release into a review if a called-up pass has a finding that needs an officer under every policy.
    /// A scan has such findings in its own verdict.
    pub(crate) fn with_mandatory_findings(&self, mut verdict: Verdict) -> Verdict {
        let of_passes = self.evidence.iter().filter(|one| one.pass < FIRST_SCAN_PASS);
        let mut codes = of_passes
            .flat_map(|one| &one.evidence.findings)
            .map(|noted| noted.finding.code);
        if verdict.tier == Tier::Release
            && let Some(code) = codes.find(|code| ALWAYS_SUSPICIOUS.contains(code))
        {
            let tier = Tier::Review;
            (verdict.tier, verdict.reasons) = (tier, vec![Reason::Found { code, tier }]);
        }
        verdict
    }

    /// The verdict of a policy on the evidence of a conclusion alone. Holds, selections and the wait for an analyst are left out,
    /// because they would hide the difference between two policies.
    pub fn dry_run(&self, rule: FusionRule, policy: &Policy, conclusion: &Conclusion) -> Verdict {
        self.judged_by(rule, policy, &conclusion.evidence, conclusion.at, &[])
            .without_outstanding()
    }

    /// What a lane has to measure for its next pass: what the policy requires, or what looks again. In order, each once.
    pub fn needs(&self, policy: &Policy) -> Vec<Modality> {
        if let Some(look) = &self.second_look {
            return vec![look.with];
        }
        let policy = self.policy_for(policy);
        let mut needs: Vec<Modality> = required_of(&policy, &self.manifest)
            .map(|one| policy.sensor_for(one.modality))
            .collect();
        needs.sort_unstable();
        needs.dedup();
        needs
    }

    /// What a verdict on this evidence is about.
    pub fn as_case<'a>(&'a self, evidence: &'a [&'a Evidence], now: Timestamp, adrift: &'a [ChartKey]) -> Case<'a> {
        Case {
            manifest: &self.manifest,
            evidence,
            passes: self.passes.0,
            now,
            adrift,
            findings: &self.findings,
        }
    }

    /// Has not left the port.
    pub fn is_open(&self) -> bool {
        !matches!(self.stage, Stage::Departed | Stage::Withdrawn | Stage::Closed)
    }

    /// Waits to be called up to a lane.
    pub fn is_waiting(&self) -> bool {
        matches!(self.stage, Stage::Announced | Stage::Profiled | Stage::Queued)
    }

    /// Is an exercise: there is no such container, so no barrier moves for it, and no statistic counts it.
    pub fn is_simulated(&self) -> bool {
        is_exercise(&self.findings)
    }

    /// Officers may still have to decide about it, and none has.
    pub fn is_undecided(&self) -> bool {
        let over = matches!(
            self.stage,
            Stage::Released | Stage::Observed | Stage::Seized | Stage::Departed | Stage::Withdrawn | Stage::Closed
        );
        !over && self.adjudications.is_empty()
    }

    /// Whether people may know that it is an exercise: one that is not marked is to be judged like any other case, unless
    /// it would start a real radiation response.
    pub fn is_known_exercise(&self) -> bool {
        Exercise::of(&self.findings)
            .is_some_and(|exercise| !(exercise.unmarked && self.is_undecided()) || self.radiation_alarm().is_some())
    }

    /// Where the evidence of the manifest stands, as it was weighed last.
    fn weighed_manifest(&self) -> Option<usize> {
        self.evidence.iter().rposition(|recorded| recorded.pass == PassNo(0))
    }

    /// What the manifest says, as it was weighed last.
    pub fn manifest_evidence(&self) -> Option<&Evidence> {
        Some(&self.evidence.get(self.weighed_manifest()?)?.evidence)
    }

    /// What the evidence of the manifest is known by: the document's digest, or that of everything that several ones declare.
    pub fn manifest_digest(&self) -> Digest {
        match (&self.manifest.document, self.declarations.as_slice()) {
            (Some(document), []) => document.digest,
            _ => Digest::of(&to_bytes(&self.manifest)),
        }
    }

    /// Each declaration by itself.
    pub fn each_declaration(&self) -> &[PackedManifest] {
        match self.declarations.as_slice() {
            [] => std::slice::from_ref(&self.manifest),
            several => several,
        }
    }
}

impl Inspection {
    /// The number of the last command that changed what a ruling rests on.
    pub fn facts(&self) -> CommandNo {
        self.attention.facts.unwrap_or(self.version)
    }

    /// Who works on it at this time.
    pub fn reserved(&self, now: Timestamp) -> Option<&Reservation> {
        self.attention.reservation.as_ref().filter(|one| now < one.ends)
    }

    /// The deadline for an officer's ruling. None from an officer's hold or referral until the examination is recorded.
    pub fn decide_by(&self) -> Option<Timestamp> {
        let targeting = &self.targeting;
        let referral = Ground::Referral(Channel::Examination);
        let referred = targeting
            .selection
            .as_ref()
            .is_some_and(|one| one.grounds.contains(&referral));
        let ruled = self.adjudications.last().map(|one| one.at);
        let examined = targeting.examinations.last().map(|one| one.at);
        let awaits_examination = match targeting.examination_due {
            true => referred || ruled.is_some(),
            false => ruled.is_some() && examined.is_none() && !targeting.waived,
        };
        if (self.stage == Stage::Held && awaits_examination) || self.awaits_only_analyst() {
            return None;
        }
        // What came in later gives officers something new to look at.
        let read = self.image_reviews.iter().filter_map(|one| Some(one.settled?.1));
        let told = self.evidence.iter().map(|one| one.at).chain(read);
        let selected = self.targeting.selected.map(|(_, at)| at);
        let selected = selected.filter(|_| matches!(self.stage, Stage::UnderReview | Stage::Held));
        let scanned = self.scans.last().map(|one| one.at);
        let scanned = scanned.filter(|_| matches!(self.stage, Stage::UnderReview | Stage::Held));
        let asked = self
            .conclusion
            .as_ref()
            .map(|conclusion| conclusion.at)
            .max(selected)
            .max(scanned)?;
        let told = told
            .chain([asked])
            .chain(examined.map(|at| at.max(ruled.unwrap_or(at))))
            .max()?;
        let after = told.plus_millis(AFTER_CONCLUSION_MS);
        let before = self
            .due_at
            .map(|due| Timestamp(due.0.saturating_sub(BEFORE_LEAVING_MS)));
        Some(before.map_or(after, |before| before.min(after)))
    }

    /// Whom it waits for at this time.
    pub fn awaited(&self, now: Timestamp) -> Option<&Awaited> {
        self.attention.awaited.as_ref().filter(|one| now < one.ends())
    }
}
