//! Records how a detector's evidence develops while a container passes it. Changes in the weights or the data quality
//! become steps, and the findings of all samples are collected.

use portcullis_domain::detail;
use portcullis_domain::detail::{Value, legacy};
use portcullis_domain::evidence::{
    DetectionCapability, EVIDENCE_FINDINGS_MAX, STEPS_MAX, SampleFinding, Step, Weights,
};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::SampleNo;

use crate::Interpretation;

/// The value of `Finding::field` for a finding about a whole image file.
const IMAGE_FILE: &str = "file";

/// The history of a detector's interpretations, bounded by the size limits of one evidence record.
#[derive(Debug, Clone)]
pub struct Trajectory {
    steps: Vec<Step>,
    steps_max: usize,
    findings: Vec<SampleFinding>,
    finding_bytes_left: usize,
    is_unusable: bool,
}

impl Default for Trajectory {
    /// Uses the largest limits that an evidence record allows.
    fn default() -> Self {
        Self::new(STEPS_MAX, usize::MAX)
    }
}

impl Trajectory {
    /// Creates an empty trajectory limited to `steps_max` steps and `finding_bytes` bytes of findings.
    pub fn new(steps_max: usize, finding_bytes: usize) -> Self {
        Self {
            steps: Vec::new(),
            steps_max: steps_max.min(STEPS_MAX),
            findings: Vec::new(),
            finding_bytes_left: finding_bytes,
            is_unusable: false,
        }
    }

    /// Returns the finding for an image file with a defect that could hide a threat. Once the finding is recorded, all
    /// later steps are inconclusive (`Shielded`), and their negative weights are replaced by zero.
    pub fn unusable_image(detail: String) -> Finding {
        Finding::typed(
            FindingCode::ImageUnusable,
            IMAGE_FILE,
            detail!("image-file-defective", cause = Value::Text(detail.into())),
        )
    }

    /// Records a finding first observed at `sample`, deduplicated by code and field, and a camera's read also by its
    /// text. If the size limits leave no room, the least important findings are evicted, newest first. For example, an
    /// alarm evicts data quality notes. The new finding is dropped if there is nothing less important to evict.
    pub fn add_finding(&mut self, sample: SampleNo, finding: Finding) {
        self.is_unusable |= finding.marks_defective_image() || finding.code == FindingCode::DeviceFault;
        let is_duplicate = |existing: &SampleFinding| match finding.code {
            FindingCode::OcrMismatch | FindingCode::OcrUncertain => existing.finding == finding,
            code => existing.finding.code == code && existing.finding.field == finding.field,
        };
        if self.findings.iter().any(is_duplicate) {
            return;
        }
        while self.findings.len() >= EVIDENCE_FINDINGS_MAX || encoded_len(&finding) > self.finding_bytes_left {
            let least_important = self
                .findings
                .iter()
                .enumerate()
                .rev()
                .min_by_key(|(_, existing)| importance(&existing.finding));
            let Some((index, _)) =
                least_important.filter(|(_, existing)| importance(&existing.finding) < importance(&finding))
            else {
                return;
            };
            self.finding_bytes_left += encoded_len(&self.findings.remove(index).finding);
        }
        self.finding_bytes_left -= encoded_len(&finding);
        self.findings.push(SampleFinding { sample, finding });
    }

    /// Records the interpretation of all data up to `sample`. `quality_cap` caps the reported data quality, for
    /// callers with other reasons to doubt the data.
    pub fn record(&mut self, sample: SampleNo, interpretation: Interpretation, quality_cap: DetectionCapability) {
        for finding in interpretation.findings {
            self.add_finding(sample, finding);
        }
        let mut step = Step {
            sample,
            // Qualities are ordered from best to worst, so `max` picks the worse one.
            ability: interpretation.ability.max(quality_cap),
            weights: interpretation.weights,
        };
        if self.is_unusable {
            step.ability = DetectionCapability::Shielded;
            step.weights = Weights(step.weights.0.map(|weight| weight.max(0)));
        }
        let at_step_limit = self.steps.len() >= self.steps_max;
        match self.steps.last_mut() {
            Some(last) if (last.ability, last.weights) == (step.ability, step.weights) => {}
            Some(last) if last.sample >= sample => {
                *last = Step {
                    sample: last.sample,
                    ..step
                }
            }
            // At the step limit, overwrite the last step.
            Some(last) if at_step_limit => *last = step,
            _ => self.steps.push(step),
        }
    }

    /// Returns the latest step, if any.
    pub fn latest(&self) -> Option<&Step> {
        self.steps.last()
    }

    /// Returns the steps in strictly ascending sample order.
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Returns the findings in the order they were recorded.
    pub fn findings(&self) -> &[SampleFinding] {
        &self.findings
    }
}

/// Returns a finding's encoded size as text: its two strings plus the sample number, code and two length prefixes. The
/// ledger stores findings as text if their typed form does not fit in a log entry.
fn encoded_len(finding: &Finding) -> usize {
    finding.field.len() + legacy::downgraded(finding).detail.len() + 13
}

fn importance(finding: &Finding) -> u8 {
    use FindingCode as F;
    match finding.code {
        F::GammaUnexplained | F::NeutronAlarm | F::LoadInEmpty | F::ReadingRefused | F::DeviceFault => 2,
        code => u8::from(code.is_about_the_container()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_quality_findings_cannot_crowd_out_an_alarm() {
        for mut trajectory in [Trajectory::default(), Trajectory::new(10, 500)] {
            for element in 0..100 {
                trajectory.add_finding(
                    SampleNo(0),
                    Finding::new(FindingCode::ElementUnused, element.to_string(), "odd"),
                );
            }
            let alarm = Finding::new(FindingCode::GammaUnexplained, "gamma", "x".repeat(200));
            trajectory.add_finding(SampleNo(9), alarm.clone());
            assert_eq!(trajectory.findings().last().unwrap().finding, alarm);
            assert_eq!(trajectory.findings()[0].finding.field, "0");
            assert!(trajectory.findings().len() <= EVIDENCE_FINDINGS_MAX);
        }
    }
}
