//! Phased rollout: a candidate policy runs in shadow, then as a canary, and passes a port's checkpoints before it is activated.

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
pub use comparison::{Comparison, DISAGREEMENTS_KEPT, Tally};
pub use reference::{REFERENCE_RESULTS_MAX, ReferenceOutcome, ReferenceResult, RowProblem};

/// Which containers a canary decides, and which hold rates it may have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Canary {
    /// The share of containers, millionths.
    pub share_ppm: u32,
    /// Only on these lanes; empty for all.
    pub lanes: Vec<LaneId>,
    /// It is rolled back when its hold rate is outside.
    pub band: Band,
}

canonical!(struct Canary { share_ppm, lanes, band });

impl Canary {
    /// Whether the canary that started at entry `run` takes a container whose pass is complete.
    ///
    /// The lot is a hash over the digests of the signed readings. They do not exist before the scan, so neither the number, the
    /// time nor the text of an announcement can steer it, and an auditor can compute it from the log.
    pub fn takes(&self, run: EntryNo, case: &Inspection) -> bool {
        case.pass_complete && self.takes_from(run, case, case.stage.lane().as_slice())
    }

    /// Like [`Self::takes`], for a container that is ready for its conclusion and was measured on `lanes`. The canary must cover them all.
    pub(crate) fn takes_from(&self, run: EntryNo, case: &Inspection, lanes: &[LaneId]) -> bool {
        let is_covered = |lane| self.lanes.is_empty() || self.lanes.contains(lane);
        if lanes.is_empty() || case.is_simulated() || !lanes.iter().all(is_covered) {
            return false;
        }
        let mut input = [b"portcullis.canary.v1".to_vec(), to_bytes(&(run, case.no))].concat();
        let evidence = case.evidence_at(&case.evidence_set());
        for one in evidence.iter().filter(|one| one.modality != Modality::Manifest) {
            input.extend(one.digest.0);
        }
        let hash = Digest::of(&input).0;
        let lot = u64::from_be_bytes(std::array::from_fn(|at| hash[at])) % u64::from(CERTAIN_PPM);
        lot < u64::from(self.share_ppm)
    }
}

/// What a policy needs before it is activated or runs as a canary. The default requires nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Requirements {
    /// A recorded evaluation.
    pub evaluation: bool,
    /// Time in shadow, milliseconds of log time.
    pub shadow_ms: u64,
    /// Containers compared in shadow.
    pub shadow_containers: u64,
    /// An approval by a second person.
    pub second_approver: bool,
    /// A fairness check on at least so many containers in shadow; 0 requires none.
    pub fairness_containers: u64,
}

canonical!(struct Requirements { evaluation, shadow_ms, shadow_containers, second_approver, fairness_containers });

/// The result of comparing a candidate's holds in shadow between groups of containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FairnessCheck {
    /// The containers that it had judged in shadow.
    pub containers: u64,
    /// The groups that it holds disproportionately.
    pub disparities: u32,
}

canonical!(struct FairnessCheck { containers, disparities });

impl Requirements {
    /// Whether any checkpoint is lower than it was.
    pub fn lowers(&self, before: &Self) -> bool {
        (before.evaluation && !self.evaluation)
            || (before.second_approver && !self.second_approver)
            || self.shadow_ms < before.shadow_ms
            || self.shadow_containers < before.shadow_containers
            || self.fairness_containers < before.fairness_containers
    }
}

/// The result of testing a policy offline, as its proposer states it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Evaluation {
    /// SHA-256 of the report file.
    pub report: Digest,
    /// Honest containers in the test.
    pub honest: u32,
    /// Those of them that the policy held.
    pub held: u32,
    /// The 95 % interval of the hold rate.
    pub interval: Band,
    /// Threats in the test.
    pub threats: u32,
    /// Those of them that the policy held.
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

/// What the models of a canary make of a container's readings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assessment {
    /// The entry that started the canary.
    pub run: EntryNo,
    /// The candidate.
    pub policy: Digest,
    /// The entry that holds this assessment.
    pub entry: EntryNo,
    /// Its time.
    pub at: Timestamp,
    /// The evidence that differs from the recorded evidence.
    pub evidence: Vec<Evidence>,
}

canonical!(struct Assessment { run, policy, entry, at, evidence });

/// An inspection's part in a rollout. It is empty before cluster version 3.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CaseRollout {
    /// Its conclusion is the proposal of an observe-only lane.
    pub observed: bool,
    /// From the assessment by a canary until the conclusion.
    pub assessment: Option<Arc<Assessment>>,
}

canonical!(struct CaseRollout { observed, assessment });

impl Inspection {
    /// The inspection with the evidence that a policy judges: the assessed evidence for the canary's, else the recorded.
    pub fn as_judged_by(&self, policy: Digest) -> Cow<'_, Self> {
        match self.rollout.assessment.as_deref().filter(|one| one.policy == policy) {
            Some(one) if !one.evidence.is_empty() => Cow::Owned(self.with_evidence(&one.evidence, one.entry, one.at)),
            _ => Cow::Borrowed(self),
        }
    }

    /// The inspection with other interpretations of its readings. Each piece replaces the one of the same modality and
    /// readings in the evidence set, or else joins the pass or scan that has those readings.
    #[must_use]
    pub fn with_evidence(&self, evidence: &[Evidence], entry: EntryNo, at: Timestamp) -> Self {
        let mut case = self.clone();
        for one in evidence {
            let recorded = |pass: PassNo| RecordedEvidence {
                entry,
                pass,
                at,
                evidence: Arc::new(one.clone()),
            };
            match self.position_of(one) {
                Some(position) => case.evidence[position] = recorded(self.evidence[position].pass),
                None => {
                    let pass = self.scan_pass_with_readings_of(one).unwrap_or(self.passes);
                    case.push_weighed_evidence(recorded(pass));
                }
            }
        }
        case
    }

    /// The pass number of the weighed scan whose readings `evidence` interprets.
    fn scan_pass_with_readings_of(&self, evidence: &Evidence) -> Option<PassNo> {
        let weighed = self.evidence_set().into_iter().map(|at| &self.evidence[at as usize]);
        let mut same_readings = weighed.filter(|one| one.evidence.readings == evidence.readings);
        same_readings
            .find(|one| one.pass >= FIRST_SCAN_PASS)
            .map(|one| one.pass)
    }

    /// Adds evidence so that it becomes part of the evidence set. A scan lists its evidence, and so does a conclusion that rests on scans.
    fn push_weighed_evidence(&mut self, recorded: RecordedEvidence) {
        let position = self.evidence.len() as u32;
        if let Some(scan) = self.scans.iter_mut().find(|scan| scan.pass == recorded.pass) {
            scan.evidence.push(position);
            if let Some(conclusion) = &mut self.conclusion {
                Arc::make_mut(conclusion).evidence.push(position);
            }
        }
        self.evidence.push(recorded);
    }

    /// Where the evidence set has the piece of the same modality and readings.
    pub(crate) fn position_of(&self, evidence: &Evidence) -> Option<usize> {
        let mut positions = self.evidence_set().into_iter().map(|position| position as usize);
        positions.find(|position| {
            let recorded = &self.evidence[*position].evidence;
            recorded.modality == evidence.modality && recorded.readings == evidence.readings
        })
    }
}
