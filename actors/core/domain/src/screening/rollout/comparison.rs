//! Compares the verdicts of the active and candidate policies, and tallies the results of a run.

use imbl::{OrdMap, Vector};

use crate::base::codec::canonical;
use crate::base::finding::FindingCode;
use crate::base::id::{EntryNo, InspectionNo, Timestamp};
use crate::freight::equipment::EquipmentId;
use crate::screening::chart_key::ChartKey;
use crate::screening::fusion::{Reason, Verdict};
use crate::screening::inspection::Inspection;
use crate::screening::policy::{Policy, Tier};
use crate::sensing::evidence::{Modality, ThreatFamily};

/// The number of recent disagreements that the ledger retains per run. The log has all of them.
pub const MAX_RETAINED_DISAGREEMENTS: usize = 200;

/// One container's tier under each policy, based on evidence alone. Holds and selections apply under both policies and
/// are ignored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Comparison {
    /// The inspection.
    pub inspection: InspectionNo,
    /// The container.
    pub equipment: EquipmentId,
    /// The log entry of the conclusion (shadow run) or of the last evidence (canary).
    pub entry: EntryNo,
    /// When the container was assessed.
    pub at: Timestamp,
    /// The tier under the active policy.
    pub active: Tier,
    /// The tier under the candidate; `None` if the readings could not be reinterpreted.
    pub candidate: Option<Tier>,
    /// Whether the active policy holds the container because of a possible nuclear threat, and the candidate drops that
    /// reason or gives it a lower tier.
    pub nuclear: bool,
    /// The main reason of the stricter policy; `None` if the policies agree.
    pub reason: Option<Reason>,
}

canonical!(struct Comparison { inspection, equipment, entry, at, active, candidate, nuclear, reason });

impl Comparison {
    /// Compares two verdicts on a container. `policy` is the active policy.
    pub fn from_verdicts(
        case: &Inspection,
        entry: EntryNo,
        at: Timestamp,
        policy: &Policy,
        active: &Verdict,
        candidate: Option<&Verdict>,
    ) -> Self {
        let (active, candidate) = (
            active.without_outstanding_controls(),
            candidate.map(Verdict::without_outstanding_controls),
        );
        let stricter = match &candidate {
            Some(candidate) if candidate.tier > active.tier => Some(candidate),
            Some(candidate) if candidate.tier < active.tier => Some(&active),
            _ => None,
        };
        Self {
            inspection: case.no,
            equipment: case.equipment.clone(),
            entry,
            at,
            active: active.tier,
            candidate: candidate.as_ref().map(|verdict| verdict.tier),
            nuclear: candidate
                .as_ref()
                .is_some_and(|verdict| case.lowers_nuclear_tier(policy, &active, verdict)),
            reason: stricter.and_then(|verdict| verdict.reasons.first().cloned()),
        }
    }
}

impl Inspection {
    /// Returns whether the active policy's verdict overrides the canary's: either for a nuclear reason, or because
    /// evidence that the active policy requires is missing, inconclusive, stale, drifting or not authentic. A canary
    /// must never release such a container (invariant P7).
    pub fn active_overrides_canary(&self, policy: &Policy, active: &Verdict, candidate: &Verdict) -> bool {
        let unmet_requirements = active.reasons.iter().filter(|reason| match reason {
            Reason::Missing { .. } | Reason::NotSeen { .. } | Reason::Stale { .. } | Reason::Drifting { .. } => true,
            Reason::Found { code, .. } => code.is_about_delivery(),
            Reason::Score { .. } | Reason::PassesExhausted { .. } | Reason::NothingAgainst => false,
        });
        unmet_requirements.map(Reason::tier).any(|tier| tier > candidate.tier)
            || self.lowers_nuclear_tier(policy, active, candidate)
    }

    /// Returns whether `candidate` drops or downgrades a nuclear reason of `active`.
    ///
    /// A hold for another reason is no substitute: the officer would not see the nuclear reason, and no alarm would be
    /// raised. The radiation portal and each custom sensor kind that feeds the nuclear family in the active `policy`
    /// are compared separately, one sensor at a time.
    fn lowers_nuclear_tier(&self, policy: &Policy, active: &Verdict, candidate: &Verdict) -> bool {
        let kinds = policy.sensor_kinds.iter();
        let kinds = kinds.filter(|kind| kind.families.contains(&ThreatFamily::Nuclear));
        let mut sensors = kinds.map(|kind| kind.modality()).chain([Modality::Radiation]);
        sensors.any(|sensor| self.lowers_nuclear_tier_for_sensor(sensor, active, candidate))
    }

    fn lowers_nuclear_tier_for_sensor(&self, sensor: Modality, active: &Verdict, candidate: &Verdict) -> bool {
        let tier = |verdict: &Verdict| self.nuclear_tier_for_sensor(sensor, verdict);
        let detection_tier = |verdict: &Verdict| {
            let detections = verdict.reasons.iter().filter(|reason| match reason {
                Reason::Found { code, .. } => !code.is_about_delivery(),
                other => matches!(other, Reason::Score { .. }),
            });
            tier(&Verdict {
                reasons: detections.cloned().collect(),
                ..verdict.clone()
            })
        };
        tier(candidate) < tier(active) || detection_tier(candidate) < detection_tier(active)
    }

    /// Returns the highest tier among a verdict's nuclear reasons: the nuclear score, a radiation portal finding, or
    /// portal evidence that is missing, inconclusive, stale or drifting.
    pub fn nuclear_tier(&self, verdict: &Verdict) -> Tier {
        self.nuclear_tier_for_sensor(Modality::Radiation, verdict)
    }

    /// Like `nuclear_tier`, with `sensor` in place of the radiation portal.
    fn nuclear_tier_for_sensor(&self, sensor: Modality, verdict: &Verdict) -> Tier {
        let sensor_evidence = self.evidence.iter().map(|item| &*item.evidence);
        let sensor_evidence = sensor_evidence.filter(|item| item.modality == sensor);
        let is_from_sensor = |code: FindingCode| {
            let mut findings = sensor_evidence.clone().flat_map(|item| &item.findings);
            findings.any(|sample_finding| sample_finding.finding.code == code)
        };
        let nuclear = verdict.reasons.iter().filter(|reason| match reason {
            Reason::Score { family, .. } => *family == ThreatFamily::Nuclear,
            Reason::Missing { modality, .. } | Reason::NotSeen { modality, .. } | Reason::Stale { modality, .. } => {
                *modality == sensor
            }
            Reason::Found { code, .. } => is_from_sensor(*code),
            Reason::Drifting {
                chart: ChartKey::Device(device),
                ..
            } => {
                let mut ranges = sensor_evidence.clone().filter_map(|item| item.readings.as_ref());
                ranges.any(|range| range.device == *device)
            }
            Reason::Drifting {
                chart: ChartKey::Algorithm(kind),
                ..
            } => sensor == Modality::Custom(*kind),
            Reason::Drifting { .. } | Reason::PassesExhausted { .. } | Reason::NothingAgainst => false,
        });
        nuclear.map(Reason::tier).max().unwrap_or(Tier::Release)
    }
}

impl FindingCode {
    /// Returns whether the finding concerns the delivery of readings. The lane raises such findings, and they cannot be
    /// reproduced from stored readings.
    pub fn is_about_delivery(self) -> bool {
        matches!(
            self,
            Self::ReadingGap | Self::ReadingRefused | Self::DeviceLost | Self::ClockOff | Self::ReadingStray
        )
    }
}

/// Aggregated comparisons of a run.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Tally {
    /// Container counts by `(active tier, candidate tier)`.
    pub counts: OrdMap<(Tier, Tier), u64>,
    /// Containers for which the candidate drops or downgrades a nuclear hold.
    pub nuclear: u64,
    /// Containers that the candidate could not judge.
    pub skipped: u64,
    /// The latest disagreements, newest first.
    pub disagreements: Vector<Comparison>,
}

canonical!(struct Tally { counts, nuclear, skipped, disagreements });

impl Tally {
    /// Counts a comparison.
    pub fn add(&mut self, comparison: &Comparison) {
        let Some(candidate) = comparison.candidate else {
            self.skipped += 1;
            return;
        };
        *self.counts.entry((comparison.active, candidate)).or_default() += 1;
        self.nuclear += u64::from(comparison.nuclear);
        if candidate != comparison.active {
            self.disagreements.push_front(comparison.clone());
            if self.disagreements.len() > MAX_RETAINED_DISAGREEMENTS {
                self.disagreements.pop_back();
            }
        }
    }

    fn count(&self, predicate: impl Fn(Tier, Tier) -> bool) -> u64 {
        let counts = self.counts.iter();
        let counts = counts.filter(|((active, candidate), _)| predicate(*active, *candidate));
        counts.map(|(_, count)| count).sum()
    }

    /// Counts the containers that both policies assessed.
    pub fn containers(&self) -> u64 {
        self.count(|_, _| true)
    }

    /// Counts the containers that the active policy holds.
    pub fn active_held(&self) -> u64 {
        self.count(|active, _| active > Tier::Release)
    }

    /// Counts the containers that the candidate holds.
    pub fn candidate_held(&self) -> u64 {
        self.count(|_, candidate| candidate > Tier::Release)
    }

    /// Counts the containers on which the tiers differ.
    pub fn disagreement_count(&self) -> u64 {
        self.count(|active, candidate| active != candidate)
    }
}
