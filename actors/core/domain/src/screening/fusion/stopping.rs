//! Early stopping: decides when a pass may end and which samples are scored.

use super::sweep::Sweep;
use super::{FusionCase, Verdict, applicable_requirements, meets_requirement, rescan_settings, verdict_at};
use crate::base::id::SampleNo;
use crate::base::version::Rule;
use crate::screening::policy::{EarlyStopping, Policy};
use crate::sensing::evidence::{Evidence, Weights};

/// The rule for stopping and scoring a pass. A conclusion is always recomputed under the rule of its original cluster
/// version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FusionRule {
    /// Cluster versions 1 and 2: a high score for a single threat family stops the pass, and later samples are ignored.
    UpToFirstStop,
    /// From cluster version 3: a pass stops only when radiation and imaging are complete and every family's score is
    /// decisive. All recorded samples are scored, including those that arrived after the stop.
    AllEvidence,
    /// From cluster version 4: as [`Self::AllEvidence`], and an inspection is released only through the release gate.
    Gated,
    /// From cluster version 8: as [`Self::Gated`], and a failed check needs an officer.
    Checked,
}

/// Judges a finished pass under [`FusionRule::UpToFirstStop`], the rule of cluster versions 1 and 2.
pub fn judge(policy: &Policy, case: &FusionCase<'_>) -> Verdict {
    FusionRule::UpToFirstStop.judge(policy, case)
}

/// Returns the sample at which a pass stops under [`FusionRule::UpToFirstStop`], the rule of cluster versions 1 and 2.
pub fn first_stop(policy: &Policy, case: &FusionCase<'_>, through: SampleNo) -> Option<SampleNo> {
    FusionRule::UpToFirstStop.first_stop(policy, case, through)
}

impl FusionRule {
    /// The rule of a cluster version.
    pub fn of_version(version: u32) -> Self {
        let is_active = |rule: Rule| version >= rule.since().number();
        if is_active(Rule::FailedChecksStop) {
            Self::Checked
        } else if is_active(Rule::ReleasesAreGated) {
            Self::Gated
        } else if is_active(Rule::AllEvidenceIsWeighed) {
            Self::AllEvidence
        } else {
            Self::UpToFirstStop
        }
    }

    /// Judges a finished pass.
    pub fn judge(self, policy: &Policy, case: &FusionCase<'_>) -> Verdict {
        let end = self.last_sample(case.evidence.iter().copied());
        // Early stopping does not apply after a rescan: the first pass and the rescan number their samples
        // independently, and a rescan always runs to completion.
        if rescan_settings(policy, case).is_some() {
            return verdict_at(policy, case, end, false);
        }
        match self {
            Self::UpToFirstStop => {
                // Evidence has a step only at the samples where it changed. If a pass stopped at the minimum sample
                // count, its last step may be earlier, so search at least up to that count.
                let through = match end {
                    SampleNo(0) => end,
                    end => end.max(SampleNo(policy.stopping.least_samples)),
                };
                let stop = self.first_stop(policy, case, through);
                verdict_at(policy, case, stop.unwrap_or(end), stop.is_some())
            }
            Self::AllEvidence | Self::Gated | Self::Checked => {
                let stopped = end > self.earliest_stop(policy, case) && {
                    let mut sweep = Sweep::new(policy, case.evidence);
                    sweep.advance_to(end);
                    self.can_stop(policy, case, &StopThresholds::of(policy), &sweep)
                };
                verdict_at(policy, case, end, stopped)
            }
        }
    }

    /// Given the evidence of a full pass, returns the verdict that a lane would have reached by stopping at the first
    /// possible sample, without any delay. Used for training and evaluation.
    pub fn simulate(self, policy: &Policy, case: &FusionCase<'_>) -> Verdict {
        let end = self.last_sample(case.evidence.iter().copied());
        let stop = match rescan_settings(policy, case) {
            Some(_) => None,
            None => self.first_stop(policy, case, end).filter(|stop| *stop < end),
        };
        verdict_at(policy, case, stop.unwrap_or(end), stop.is_some())
    }

    /// Returns the first sample, up to `through`, at which the pass may stop. The caller must ensure that every source
    /// has reported up to `through`, and that sources which [scan the container's
    /// length](crate::evidence::Modality::needs_full_pass) have finished.
    pub fn first_stop(self, policy: &Policy, case: &FusionCase<'_>, through: SampleNo) -> Option<SampleNo> {
        let min_sample = self.earliest_stop(policy, case);
        let thresholds = StopThresholds::of(policy);
        let mut sweep = Sweep::new(policy, case.evidence);
        let mut next = Some(min_sample);
        if min_sample == SampleNo(0) {
            // Nothing is judged before the first sample.
            sweep.advance_to(min_sample);
            next = sweep.next_sample();
        }
        while let Some(sample) = next.filter(|sample| *sample <= through) {
            sweep.advance_to(sample);
            if self.can_stop(policy, case, &thresholds, &sweep) {
                return Some(sample);
            }
            next = sweep.next_sample();
        }
        None
    }

    /// Returns the last sample that added information.
    fn last_sample<'a>(self, evidence: impl Iterator<Item = &'a Evidence>) -> SampleNo {
        let ends = evidence.filter_map(|source| {
            let step = source.final_step().map(|step| step.sample);
            match self {
                Self::UpToFirstStop => step,
                Self::AllEvidence | Self::Gated | Self::Checked => {
                    step.max(source.findings.iter().map(|finding| finding.sample).max())
                }
            }
        });
        ends.max().unwrap_or(SampleNo(0))
    }

    /// Returns the earliest sample at which the pass may stop.
    fn earliest_stop(self, policy: &Policy, case: &FusionCase<'_>) -> SampleNo {
        let min_sample = SampleNo(policy.stopping.least_samples);
        let full_pass_sources = case
            .evidence
            .iter()
            .copied()
            .filter(|source| source.modality.needs_full_pass());
        match self {
            Self::UpToFirstStop => min_sample,
            Self::AllEvidence | Self::Gated | Self::Checked => min_sample.max(self.last_sample(full_pass_sources)),
        }
    }

    fn can_stop(self, policy: &Policy, case: &FusionCase<'_>, thresholds: &StopThresholds, sweep: &Sweep<'_>) -> bool {
        let (any_reached_exam, all_decisive) = thresholds.reached(sweep.scores());
        if any_reached_exam && self == Self::UpToFirstStop {
            return true;
        }
        // Staleness is checked in the final verdict. Here each required source only needs a usable measurement.
        all_decisive
            && applicable_requirements(policy, case.manifest).all(|requirement| {
                sweep
                    .latest_steps()
                    .filter(|(evidence, _)| evidence.modality == requirement.modality)
                    .any(|(_, step)| meets_requirement(requirement, step.ability))
            })
    }
}

/// The score thresholds for stopping, indexed by family. Computed once per pass.
struct StopThresholds {
    /// At or above this score, the container is examined regardless of later samples.
    exam: [i64; 6],
    /// At or below this score, later samples are unlikely to change the result.
    release: [i64; 6],
}

impl StopThresholds {
    fn of(policy: &Policy) -> Self {
        let mut thresholds = Self {
            exam: [i64::MAX; 6],
            release: [i64::MAX; 6],
        };
        let EarlyStopping {
            exam_margin,
            release_margin,
            ..
        } = policy.stopping;
        for rule in &policy.families {
            let exam = &mut thresholds.exam[rule.family.index()];
            *exam = (i64::from(rule.exam) + i64::from(exam_margin)).min(*exam);
            let release = &mut thresholds.release[rule.family.index()];
            // Do not release early at a score that may call for a rescan. `look_again` has the rescan settings, and
            // `from` is the lowest such score.
            let lowest_threshold = policy
                .look_again
                .map_or(rule.review, |rescan| rescan.from.min(rule.review));
            *release = (i64::from(lowest_threshold) - i64::from(release_margin)).min(*release);
        }
        thresholds
    }

    /// Returns whether any score has reached its exam threshold, and whether every score has reached one of its two
    /// thresholds.
    fn reached(&self, scores: Weights) -> (bool, bool) {
        let thresholds = self.exam.iter().zip(self.release);
        // Branchless, because an early exit would be unpredictable.
        scores
            .0
            .iter()
            .zip(thresholds)
            .fold((false, true), |(any_exam, all_decisive), (score, (exam, release))| {
                let score = i64::from(*score);
                (
                    any_exam | (score >= *exam),
                    all_decisive & ((score >= *exam) | (score <= release)),
                )
            })
    }
}
