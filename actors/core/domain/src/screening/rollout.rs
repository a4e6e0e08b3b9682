//! Phased rollout of a candidate policy. It first runs in shadow, where its verdicts are only compared, and then as a
//! canary, where it decides a share of the containers. It must meet the port's requirements before it is activated.

mod band;
mod comparison;
mod reference;

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use crate::base::codec::{canonical, to_bytes};
use crate::base::id::{Digest, EntryNo, LaneId, PassNo, Timestamp};
use crate::screening::inspection::{Inspection, RecordedEvidence};
use crate::screening::policy::CERTAIN_PPM;
use crate::screening::scans::FIRST_SCAN_PASS;
use crate::sensing::evidence::{Evidence, Modality};

pub use band::{Band, BandTest, Side};
pub use comparison::{Comparison, MAX_RETAINED_DISAGREEMENTS, Tally};
pub use reference::{REFERENCE_RESULTS_MAX, ReferenceOutcome, ReferenceResult, RowProblem};

/// A canary's scope and acceptable hold rates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Canary {
    /// The share of containers that the canary decides, in parts per million.
    pub share_ppm: u32,
    /// The lanes covered; empty for all lanes.
    pub lanes: Vec<LaneId>,
    /// The canary is rolled back if its hold rate leaves this band.
    pub band: Band,
}

canonical!(struct Canary { share_ppm, lanes, band });

impl Canary {
    /// Returns whether the container's pass is complete and the container falls in the canary's random sample. `run` is
    /// the log entry that started the canary.
    ///
    /// Sampling hashes the digests of the signed readings. These do not exist before the scan, so an announcement's
    /// number, time or text cannot be chosen to steer the result. An auditor can recompute it from the log.
    pub fn selects(&self, run: EntryNo, case: &Inspection) -> bool {
        case.pass_complete && self.selects_on_lanes(run, case, case.stage.lane().as_slice())
    }

    /// Like [`Self::selects`], for a container that is ready for its conclusion and was measured on `lanes`. The canary
    /// must cover them all.
    pub fn selects_on_lanes(&self, run: EntryNo, case: &Inspection, lanes: &[LaneId]) -> bool {
        let is_covered = |lane| self.lanes.is_empty() || self.lanes.contains(lane);
        if lanes.is_empty() || case.is_exercise() || !lanes.iter().all(is_covered) {
            return false;
        }
        let mut input = [b"portcullis.canary.v1".to_vec(), to_bytes(&(run, case.no))].concat();
        let evidence = case.evidence_at(&case.evidence_set());
        for item in evidence.iter().filter(|item| item.modality != Modality::Manifest) {
            input.extend(item.digest.0);
        }
        let hash = Digest::of(&input).0;
        let draw_ppm = u64::from_be_bytes(std::array::from_fn(|at| hash[at])) % u64::from(CERTAIN_PPM);
        draw_ppm < u64::from(self.share_ppm)
    }
}

/// Prerequisites for activating a policy or running it as a canary. The default requires nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Requirements {
    /// A recorded evaluation.
    pub evaluation: bool,
    /// Minimum time in shadow, in milliseconds of log time.
    pub shadow_ms: u64,
    /// Minimum number of containers compared in shadow.
    pub shadow_containers: u64,
    /// An approval by a second person.
    pub second_approver: bool,
    /// Minimum number of shadow containers covered by a fairness check; 0 if no check is required.
    pub fairness_containers: u64,
}

canonical!(struct Requirements { evaluation, shadow_ms, shadow_containers, second_approver, fairness_containers });

/// The result of checking whether a candidate policy, while in shadow, would hold some groups of containers
/// disproportionately often.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FairnessCheck {
    /// The number of containers that the candidate had assessed in shadow.
    pub containers: u64,
    /// The number of groups that the candidate holds disproportionately.
    pub disparities: u32,
}

canonical!(struct FairnessCheck { containers, disparities });

impl Requirements {
    /// Returns whether any requirement is weaker than in `before`.
    pub fn is_weaker_than(&self, before: &Self) -> bool {
        (before.evaluation && !self.evaluation)
            || (before.second_approver && !self.second_approver)
            || self.shadow_ms < before.shadow_ms
            || self.shadow_containers < before.shadow_containers
            || self.fairness_containers < before.fairness_containers
    }
}

/// The result of an offline policy evaluation, as reported by the proposer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Evaluation {
    /// SHA-256 of the report file.
    pub report: Digest,
    /// The number of compliant containers in the test.
    pub honest: u32,
    /// The number of compliant containers that the policy held.
    pub held: u32,
    /// The 95 % interval of the hold rate.
    pub interval: Band,
    /// Threats in the test.
    pub threats: u32,
    /// The number of threats that the policy held.
    pub detected: u32,
}

canonical!(struct Evaluation { report, honest, held, interval, threats, detected });

/// A share in millionths, displayed as a percentage without trailing zeros.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Percent(pub u32);

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = format!("{}.{:04}", self.0 / 10_000, self.0 % 10_000);
        write!(f, "{} %", digits.trim_end_matches('0').trim_end_matches('.'))
    }
}

/// The interpretation of a container's readings by a canary's models.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CanaryAssessment {
    /// The entry that started the canary.
    pub run: EntryNo,
    /// The candidate policy.
    pub policy: Digest,
    /// The entry that holds this assessment.
    pub entry: EntryNo,
    /// The time of that entry.
    pub at: Timestamp,
    /// The evidence that differs from the recorded evidence.
    pub evidence: Vec<Evidence>,
}

canonical!(struct CanaryAssessment { run, policy, entry, at, evidence });

/// An inspection's rollout state. Empty before cluster version 3.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CaseRollout {
    /// The conclusion is only a recommendation from an observe-only lane.
    pub observed: bool,
    /// The canary's assessment. Cleared at the conclusion.
    pub assessment: Option<Arc<CanaryAssessment>>,
}

canonical!(struct CaseRollout { observed, assessment });

impl Inspection {
    /// Returns the inspection with the evidence that `policy` uses: the assessment's evidence for the canary policy,
    /// otherwise the recorded evidence.
    pub fn with_evidence_for_policy(&self, policy: Digest) -> Cow<'_, Self> {
        match self
            .rollout
            .assessment
            .as_deref()
            .filter(|assessment| assessment.policy == policy)
        {
            Some(assessment) if !assessment.evidence.is_empty() => {
                Cow::Owned(self.with_evidence(&assessment.evidence, assessment.entry, assessment.at))
            }
            _ => Cow::Borrowed(self),
        }
    }

    /// Returns a copy with reinterpreted evidence. Each item replaces the member of the evidence set with the same
    /// modality and readings, or else is added to the pass or scan that has those readings.
    #[must_use]
    pub fn with_evidence(&self, evidence: &[Evidence], entry: EntryNo, at: Timestamp) -> Self {
        let mut case = self.clone();
        for item in evidence {
            let recorded = |pass: PassNo| RecordedEvidence {
                entry,
                pass,
                at,
                evidence: Arc::new(item.clone()),
            };
            match self.matching_evidence_index(item) {
                Some(position) => case.evidence[position] = recorded(self.evidence[position].pass),
                None => {
                    let pass = self.scan_pass_with_readings_of(item).unwrap_or(self.passes);
                    case.push_to_evidence_set(recorded(pass));
                }
            }
        }
        case
    }

    /// Finds the scan evidence in the evidence set that has the same readings as `evidence`, and returns its pass
    /// number.
    fn scan_pass_with_readings_of(&self, evidence: &Evidence) -> Option<PassNo> {
        let included = self.evidence_set().into_iter().map(|at| &self.evidence[at as usize]);
        let mut same_readings = included.filter(|recorded| recorded.evidence.readings == evidence.readings);
        same_readings
            .find(|recorded| recorded.pass >= FIRST_SCAN_PASS)
            .map(|recorded| recorded.pass)
    }

    /// Adds `recorded` to the evidence set. For scan evidence, also updates the index lists of the scan and the
    /// conclusion.
    fn push_to_evidence_set(&mut self, recorded: RecordedEvidence) {
        let position = self.evidence.len() as u32;
        if let Some(scan) = self.scans.iter_mut().find(|scan| scan.pass == recorded.pass) {
            scan.evidence.push(position);
            if let Some(conclusion) = &mut self.conclusion {
                Arc::make_mut(conclusion).evidence.push(position);
            }
        }
        self.evidence.push(recorded);
    }

    /// Returns the index in `self.evidence` of the evidence set's item with the same modality and readings.
    pub fn matching_evidence_index(&self, evidence: &Evidence) -> Option<usize> {
        let mut positions = self.evidence_set().into_iter().map(|position| position as usize);
        positions.find(|position| {
            let recorded = &self.evidence[*position].evidence;
            recorded.modality == evidence.modality && recorded.readings == evidence.readings
        })
    }
}
