//! The selection, hold and examinations of one inspection, and what they require.

use std::borrow::Cow;
use std::sync::Arc;

use super::{CERTAIN_PPM, Channel, Controls, Hold, Selection};
use crate::base::codec::canonical;
use crate::base::finding::FindingCode;
use crate::base::id::{Digest, EntryNo, Timestamp};
use crate::screening::casework::Note;
use crate::screening::examination::ExaminationRecord;
use crate::screening::fusion::{Reason, Verdict};
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::{Policy, Requirement, Scope, Tier};
use crate::sensing::evidence::{Modality, ThreatFamily};

/// An inspection's targeting state. Empty before cluster version 3.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Targeting {
    /// `None` while the selection is pending, or if no selection criteria applied when the container was queued.
    pub selection: Option<Arc<Selection>>,
    /// The entry and the time of the latest selection or hold.
    pub selected: Option<(EntryNo, Timestamp)>,
    /// The manifest was rescored after the selection.
    pub stale: bool,
    /// The hold on the container.
    pub hold: Option<Arc<Hold>>,
    /// The container was selected for a document check, and no officer has released it since.
    pub review_due: bool,
    /// The container was selected for an examination, and none has been recorded since.
    pub examination_due: bool,
    /// Two officers have waived controls.
    pub waived: bool,
    /// The waived controls. They apply again if the declaration changes.
    pub suspended: Controls,
    /// Examination records and their corrections, oldest first. The last record is authoritative.
    pub examinations: Vec<Arc<ExaminationRecord>>,
    /// The salted hashes that refer to the examination photos.
    pub photos: Vec<Digest>,
    /// Officers' notes and marks, oldest first.
    pub notes: Vec<Note>,
    /// The watch-list hits that were dismissed.
    pub dismissed: Vec<Digest>,
    /// A snapshot of the requirements, so that the conclusion stays reproducible after later changes.
    required_at_conclusion: Option<Arc<RequiredControls>>,
}

canonical!(struct Targeting {
    selection, selected, stale, hold, review_due, examination_due, waived, suspended, examinations, photos,
    dismissed, required_at_conclusion, notes
});

/// The requirements that targeting adds to the policy for a conclusion.
#[derive(Debug, Clone, PartialEq, Eq)]
struct RequiredControls {
    /// The outstanding controls; `sensors` includes the passive sensors, which measure every container.
    controls: Controls,
    hold: bool,
}

canonical!(struct RequiredControls { controls, hold });

impl Targeting {
    /// Returns the selected channel, if there is a selection.
    pub fn channel(&self) -> Option<Channel> {
        self.selection.as_ref().map(|selection| selection.channel())
    }

    /// Returns whether the latest examination found something, or `None` if none is recorded.
    pub fn examination_has_finds(&self) -> Option<bool> {
        let record = self.examinations.last()?;
        Some(!record.examination.finds.is_empty())
    }

    /// Whether a customs hold is in place.
    pub fn is_on_hold(&self) -> bool {
        // Production builds use the last argument of `mutant!`. The one before it is a bug for mutation tests.
        mutant!(HoldOverlooked, false, self.hold.is_some())
    }

    pub(crate) fn snapshot_required_controls(&mut self) {
        self.required_at_conclusion = self.required_controls().map(Arc::new);
    }

    fn required_controls(&self) -> Option<RequiredControls> {
        let mut controls = match &self.selection {
            None if self.hold.is_none() => return None,
            None => Controls::for_channel(Channel::Scan),
            Some(selection) => selection.controls.clone(),
        };
        controls
            .sensors
            .extend(self.selection.iter().flat_map(|selected| &selected.passive));
        controls.review = self.review_due;
        controls.examine = self.examination_due;
        Some(RequiredControls {
            controls,
            hold: self.is_on_hold(),
        })
    }
}

impl Inspection {
    fn required_controls(&self) -> Option<RequiredControls> {
        match self.conclusion {
            Some(_) => self.targeting.required_at_conclusion.as_deref().cloned(),
            None => self.targeting.required_controls(),
        }
    }

    /// Returns whether the container is to be X-rayed, as opposed to passing a scanner by chance.
    pub fn is_meant_for_scan(&self) -> bool {
        self.required_controls().is_none_or(|required| required.controls.scan)
    }

    /// Returns `policy` with its required evidence adjusted to the controls and sensors that this container was
    /// selected for. The container is not released automatically without that evidence (invariant P7).
    pub fn policy_for<'a>(&self, policy: &'a Policy) -> Cow<'a, Policy> {
        let controls = match self.required_controls() {
            Some(RequiredControls { controls, .. }) if !controls.scan || !controls.sensors.is_empty() => controls,
            _ => return Cow::Borrowed(policy),
        };
        let mut adjusted = policy.clone();
        adjusted.required.retain(|_| controls.scan);
        adjusted
            .required
            .extend(controls.sensors.iter().map(|modality| requirement(policy, *modality)));
        Cow::Owned(adjusted)
    }

    /// Raises a verdict to the tier of the outstanding controls: a clean scan does not replace them.
    pub(crate) fn with_outstanding_controls(&self, mut verdict: Verdict) -> Verdict {
        let Some(RequiredControls { controls, hold }) = self.required_controls() else {
            return verdict;
        };
        for (due, code, tier) in [
            (hold, FindingCode::OnHold, Tier::Exam),
            (controls.examine, FindingCode::SelectedForExamination, Tier::Exam),
            (controls.review, FindingCode::SelectedForCheck, Tier::Review),
        ] {
            if due {
                verdict.reasons.retain(|reason| *reason != Reason::NothingAgainst);
                // Evidence-based reasons of the same tier come first, because they show the officer where to look.
                let index = verdict.reasons.partition_point(|reason| reason.tier() >= tier);
                verdict.reasons.insert(index, Reason::Found { code, tier });
                verdict.tier = verdict.tier.max(tier);
            }
        }
        verdict
    }

    /// Returns the tier of a conclusion's verdict, ignoring a hold that has since been lifted.
    pub fn tier_without_lifted_hold(&self, verdict: &Verdict) -> Tier {
        let is_hold = |reason: &Reason| {
            matches!(
                reason,
                Reason::Found {
                    code: FindingCode::OnHold,
                    ..
                }
            )
        };
        if self.targeting.hold.is_some() || !verdict.reasons.iter().any(is_hold) {
            return verdict.tier;
        }
        let others = verdict.reasons.iter().filter(|reason| !is_hold(reason));
        others.map(Reason::tier).fold(Tier::Release, Tier::max)
    }

    /// Returns whether the stage results solely from the selection, a hold or a scan, with no lane or officer involved.
    pub fn is_decided_without_lane_or_officer(&self) -> bool {
        (self.targeting.selection.is_some() || self.is_unannounced() || self.waived_scan().is_some())
            && matches!(self.stage, Stage::Released | Stage::UnderReview | Stage::Held)
            && self.conclusion.is_none()
            && self.passes.0 == 0
            && self.adjudications.is_empty()
            && self.targeting.examinations.is_empty()
    }

    /// Returns this container's probability of being examined, in millionths, for inverse probability weighting of its
    /// outcome.
    ///
    /// A container held because of its scan would be examined whenever scanned, so its probability of a scan counts as
    /// its probability of an examination. As an approximation, an officer's referral after a review is also treated as
    /// certain. Only the random sample gives estimates free of such assumptions.
    pub fn examination_ppm(&self) -> u32 {
        let Some(selection) = &self.targeting.selection else {
            return CERTAIN_PPM;
        };
        let evidence_tier = self
            .conclusion
            .as_ref()
            .map(|conclusion| conclusion.verdict.without_outstanding_controls().tier);
        let held_by_scan = evidence_tier == Some(Tier::Exam);
        let is_radiation_alarm = |reason: &Reason| {
            matches!(
                reason,
                Reason::Score {
                    family: ThreatFamily::Nuclear,
                    tier: Tier::Exam,
                    ..
                } | Reason::Found {
                    code: FindingCode::NeutronAlarm,
                    ..
                }
            )
        };
        // If every container passes a portal, a radiation alarm is independent of the selection.
        let mut reasons = self
            .conclusion
            .iter()
            .flat_map(|conclusion| &conclusion.verdict.reasons);
        if selection.passive.contains(&Modality::Radiation) && reasons.any(is_radiation_alarm) {
            return CERTAIN_PPM;
        }
        let referred_by_officer =
            self.targeting.examination_has_finds().is_some() && selection.drawn_channel() != Some(Channel::Examination);
        match held_by_scan || referred_by_officer {
            true if selection.controls.scan => selection.scan_ppm.max(selection.examine_ppm),
            true => CERTAIN_PPM,
            false => selection.examine_ppm,
        }
    }
}

impl Verdict {
    /// Returns the verdict on the evidence alone, without holds and outstanding controls.
    #[must_use]
    pub fn without_outstanding_controls(&self) -> Self {
        use FindingCode::{OnHold, ReleaseBlocked, SelectedForCheck, SelectedForExamination};
        let mut verdict = self.clone();
        verdict.reasons.retain(|reason| {
            !matches!(
                reason,
                Reason::Found {
                    code: OnHold | ReleaseBlocked | SelectedForCheck | SelectedForExamination,
                    ..
                }
            )
        });
        if verdict.reasons.is_empty() {
            verdict.reasons.push(Reason::NothingAgainst);
        }
        verdict.tier = verdict.reasons[0].tier();
        verdict
    }
}

/// Builds the requirement for a selected sensor from the policy's settings. If the policy has none, missing evidence
/// leads to a review.
fn requirement(policy: &Policy, modality: Modality) -> Requirement {
    let configured = policy.required.iter().find(|required| required.modality == modality);
    Requirement {
        modality,
        scope: Scope::Every,
        degraded_is_enough: configured.is_none_or(|required| required.degraded_is_enough),
        otherwise: configured.map_or(Tier::Review, |required| required.otherwise),
    }
}
