//! Records in a verdict which sensors were due and delivered nothing usable (from cluster version 7).

use super::NotMadeReason;
use crate::base::codec::{Canonical, CodecError, Reader};
use crate::base::finding::FindingCode;
use crate::base::id::{DeviceId, LaneId};
use crate::screening::fusion::{Reason, Verdict};
use crate::screening::images::is_defective;
use crate::screening::inspection::{Inspection, Ruling, Stage};
use crate::sensing::evidence::{DetectionCapability, Modality};

/// Findings that attribute an inconclusive measurement to the load.
const OPAQUE_LOAD_FINDINGS: [FindingCode; 4] = [
    FindingCode::NotPenetrated,
    FindingCode::NqrMetalLoad,
    FindingCode::NqrBlind,
    FindingCode::MagneticBlind,
];

/// A sensor that was due, but contributed no usable evidence to a verdict. Another record may supply it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gap {
    /// The kind of sensor.
    pub modality: Modality,
    /// Whether the container has to be scanned again for it. Always false in the verdict on a single scan.
    pub required: bool,
    /// Whether the container stays until the sensor has measured it, although the policy does not require it. Never
    /// true together with `required`, or before cluster version 8.
    pub due: bool,
    /// The lane and device that should have supplied it, if known.
    pub source: Option<(LaneId, DeviceId)>,
}

/// Takes the place of `required`, which is stored as 0 or 1.
const DUE_TAG: u8 = 2;

impl Canonical for Gap {
    fn put(&self, out: &mut Vec<u8>) {
        self.modality.put(out);
        out.push(if self.due { DUE_TAG } else { self.required.into() });
        self.source.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let (modality, tag) = (Canonical::take(from)?, u8::take(from)?);
        if tag > DUE_TAG {
            return Err(CodecError::UnknownTag { what: "gap", tag });
        }
        Ok(Self {
            modality,
            required: tag == 1,
            due: tag == DUE_TAG,
            source: Canonical::take(from)?,
        })
    }
}

impl Verdict {
    /// Sets the gaps of a conclusion. A due sensor among them blocks its release.
    pub fn set_conclusion_gaps(&mut self, gaps: Vec<Gap>) {
        if gaps.iter().any(|gap| gap.due) {
            self.block_release();
        }
        self.gaps = gaps;
    }
}

impl Reason {
    /// Returns the required sensor whose evidence is missing, inconclusive or stale.
    pub(crate) fn unmet_sensor(&self) -> Option<Modality> {
        match *self {
            Self::Missing { modality, .. } | Self::NotSeen { modality, .. } | Self::Stale { modality, .. } => {
                Some(modality)
            }
            _ => None,
        }
    }
}

impl Inspection {
    /// Returns why the evidence at `position` could not have shown a threat, or `None` if it is conclusive.
    pub(super) fn limitation_of(&self, position: u32) -> Option<NotMadeReason> {
        let recorded = &self.evidence[position as usize];
        let evidence = &*recorded.evidence;
        if evidence
            .final_step()
            .is_some_and(|step| step.ability != DetectionCapability::Shielded)
        {
            return None;
        }
        let scan = self.scans.iter().find(|item| item.pass == recorded.pass);
        let has_finding = |code| {
            evidence.findings.iter().any(|item| item.finding.code == code)
                || scan.is_some_and(|item| item.scan.has_finding(code))
        };
        let is_load_opaque = match evidence.modality {
            Modality::Radiation | Modality::Weighbridge | Modality::Ocr => false,
            _ => evidence.findings.is_empty() || OPAQUE_LOAD_FINDINGS.into_iter().any(has_finding),
        };
        Some(
            if has_finding(FindingCode::DeviceFault) || has_finding(FindingCode::DeviceLost) {
                NotMadeReason::DeviceFault
            } else if is_load_opaque && !is_defective(evidence) && !has_finding(FindingCode::ColumnsMissing) {
                NotMadeReason::Inconclusive
            } else {
                NotMadeReason::Unreadable
            },
        )
    }

    /// Returns whether the evidence at `position` is inconclusive for another reason than the load.
    pub(crate) fn is_faulty_evidence(&self, position: u32) -> bool {
        self.limitation_of(position)
            .is_some_and(NotMadeReason::is_caused_by_lane)
    }

    /// Returns the gaps of a verdict on `evidence`. `due` lists the sensors of the lane.
    pub fn find_gaps(&self, verdict: &Verdict, evidence: &[u32], due: Vec<Gap>) -> Vec<Gap> {
        let of_sensor = |sensor: Modality| {
            let positions = evidence.iter().copied();
            positions.filter(move |position| self.evidence[*position as usize].evidence.modality == sensor)
        };
        let is_lacking = |sensor| of_sensor(sensor).all(|position| self.is_faulty_evidence(position));
        let required = Vec::from_iter(verdict.reasons.iter().filter_map(|reason| {
            let sensor = reason.unmet_sensor().filter(|sensor| sensor.is_measured())?;
            (!matches!(reason, Reason::NotSeen { .. }) || is_lacking(sensor)).then_some(sensor)
        }));
        // A pass that stops early skips these slow sensors on purpose.
        let is_skipped = |sensor| verdict.stopped && matches!(sensor, Modality::Nqr | Modality::Trace);
        let mut gaps = due;
        gaps.retain_mut(|gap| {
            gap.required = required.contains(&gap.modality);
            gap.due &= !gap.required && self.is_unmeasured(gap.modality);
            gap.required || (is_lacking(gap.modality) && !is_skipped(gap.modality))
        });
        for modality in required {
            if gaps.iter().all(|gap| gap.modality != modality) {
                gaps.push(Gap {
                    modality,
                    required: true,
                    due: false,
                    source: None,
                });
            }
        }
        gaps
    }

    /// Returns the required sensors that the conclusion lacked.
    pub fn required_gaps(&self) -> impl Iterator<Item = Modality> {
        let gaps = self.conclusion.iter().flat_map(|item| &item.verdict.gaps);
        gaps.filter(|gap| gap.required).map(|gap| gap.modality)
    }

    /// Returns whether the conclusion lacked a required sensor, and no scan, examination or waiver has made up for it.
    pub fn has_open_gaps(&self) -> bool {
        self.required_gaps()
            .any(|sensor| !self.is_replaced_by_examination(sensor))
            && self.visit.lane_work.completion.is_none()
            && self.must_complete_checks()
    }

    /// Returns whether an examination has made up for the check by `sensor`. An examination measures no radiation.
    pub(super) fn is_replaced_by_examination(&self, sensor: Modality) -> bool {
        sensor != Modality::Radiation && !self.targeting.examinations.is_empty()
    }

    /// Returns whether the container is stopped after its conclusion, and no release by officers has waived its checks.
    pub(super) fn must_complete_checks(&self) -> bool {
        let Some(conclusion) = self.conclusion.as_ref().filter(|_| !self.is_exercise()) else {
            return false;
        };
        let last_ruling = self.adjudications.last();
        let is_waived = last_ruling.is_some_and(|last| last.ruling == Ruling::Release && last.at > conclusion.at);
        matches!(self.stage, Stage::UnderReview | Stage::Held) && !is_waived
    }
}
