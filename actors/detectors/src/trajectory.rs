//! What a source knows as a pass goes on: interpretations, sample by sample, as the steps and findings of evidence.

use portcullis_domain::evidence::{Ability, EVIDENCE_FINDINGS_MAX, Noted, STEPS_MAX, Step, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::SampleNo;

use crate::Interpretation;

/// The field of a finding about a whole image file.
const IMAGE_FILE: &str = "file";

/// Knowledge as it grows, within what one piece of evidence may have.
#[derive(Debug, Clone)]
pub struct Trajectory {
    steps: Vec<Step>,
    steps_max: usize,
    findings: Vec<Noted>,
    finding_bytes_left: usize,
    is_unusable: bool,
}

impl Default for Trajectory {
    /// As much as evidence may have at most.
    fn default() -> Self {
        Self::new(STEPS_MAX, usize::MAX)
    }
}

impl Trajectory {
    /// Nothing yet. At most so many steps, and so many bytes of findings.
    pub fn new(steps_max: usize, finding_bytes: usize) -> Self {
        Self {
            steps: Vec::new(),
            steps_max: steps_max.min(STEPS_MAX),
            findings: Vec::new(),
            finding_bytes_left: finding_bytes,
            is_unusable: false,
        }
    }

    /// Returns the finding for an image file that could have failed to show a threat. Once it is noted, all further steps are
    /// shielded, and keep only the weights that point to a threat.
    pub fn unusable_image(detail: String) -> Finding {
        Finding::new(FindingCode::ImageUnusable, IMAGE_FILE, detail)
    }

    /// Notes a finding, known from a sample on. One of the same code and field is noted once. At the limits, a finding that can
    /// decide a case displaces the latest remarks on data quality; any other is dropped.
    pub fn note(&mut self, sample: SampleNo, finding: Finding) {
        self.is_unusable |= finding.code == FindingCode::ImageUnusable && finding.field == IMAGE_FILE;
        let known = |noted: &Noted| noted.finding.code == finding.code && noted.finding.field == finding.field;
        if self.findings.iter().any(known) {
            return;
        }
        while self.findings.len() >= EVIDENCE_FINDINGS_MAX || bytes_of(&finding) > self.finding_bytes_left {
            let lesser = self
                .findings
                .iter()
                .enumerate()
                .rev()
                .min_by_key(|(_, noted)| importance(&noted.finding));
            let Some((at, _)) = lesser.filter(|(_, noted)| importance(&noted.finding) < importance(&finding)) else {
                return;
            };
            self.finding_bytes_left += bytes_of(&self.findings.remove(at).finding);
        }
        self.finding_bytes_left -= bytes_of(&finding);
        self.findings.push(Noted { sample, finding });
    }

    /// Takes in what everything up to a sample means. `at_best` is the ability that is claimed at most, for a view that is in
    /// doubt for other reasons.
    pub fn learn(&mut self, sample: SampleNo, known: Interpretation, at_best: Ability) {
        for finding in known.findings {
            self.note(sample, finding);
        }
        let mut step = Step {
            sample,
            ability: known.ability.max(at_best),
            weights: known.weights,
        };
        if self.is_unusable {
            step.ability = Ability::Shielded;
            step.weights = Weights(step.weights.0.map(|weight| weight.max(0)));
        }
        let full = self.steps.len() >= self.steps_max;
        match self.steps.last_mut() {
            Some(last) if (last.ability, last.weights) == (step.ability, step.weights) => {}
            Some(last) if last.sample >= sample => {
                *last = Step {
                    sample: last.sample,
                    ..step
                }
            }
            // The trajectory has a limit; from there on only its end moves.
            Some(last) if full => *last = step,
            _ => self.steps.push(step),
        }
    }

    /// What is known by now; none before anything was seen.
    pub fn latest(&self) -> Option<&Step> {
        self.steps.last()
    }

    /// Steps with strictly ascending samples.
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Findings in the order in which they were noted.
    pub fn findings(&self) -> &[Noted] {
        &self.findings
    }
}

/// Sample, code and two lengths besides the texts.
fn bytes_of(finding: &Finding) -> usize {
    finding.field.len() + finding.detail.len() + 13
}

fn importance(finding: &Finding) -> u8 {
    use FindingCode as F;
    match finding.code {
        F::GammaUnexplained | F::NeutronAlarm | F::LoadInEmpty | F::ReadingRefused => 2,
        code => u8::from(code.is_about_the_container()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remarks_on_a_sloppy_file_cannot_crowd_out_an_alarm() {
        for mut known in [Trajectory::default(), Trajectory::new(10, 500)] {
            for element in 0..100 {
                known.note(
                    SampleNo(0),
                    Finding::new(FindingCode::ElementUnused, element.to_string(), "odd"),
                );
            }
            let alarm = Finding::new(FindingCode::GammaUnexplained, "gamma", "x".repeat(200));
            known.note(SampleNo(9), alarm.clone());
            assert_eq!(known.findings().last().unwrap().finding, alarm);
            assert_eq!(known.findings()[0].finding.field, "0");
            assert!(known.findings().len() <= EVIDENCE_FINDINGS_MAX);
        }
    }
}
