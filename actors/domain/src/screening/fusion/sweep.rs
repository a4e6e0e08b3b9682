//! Incremental, sample-by-sample scoring. Used throughout a pass and again for its verdict.
//!
//! Each source has a cursor into its steps. A source is rescored only when it has a new step, or when another source of
//! its modality reports for the first time. The sums are then adjusted by the difference. The scores are bit-identical
//! to those of [`super::contributions`].

use super::{calibrated, summands};
use crate::base::id::SampleNo;
use crate::screening::policy::Policy;
use crate::sensing::evidence::{Evidence, Step, Weights};

/// A cursor over one source's steps.
struct Course<'a> {
    evidence: &'a Evidence,
    permille: i32,
    /// The weights of a custom sensor kind, which replace those of its steps.
    calibrated: Option<Weights>,
    /// The number of steps consumed.
    spoken: usize,
    /// The number of sources with this modality that have reported.
    sharing: usize,
    adds: Weights,
}

/// The cursors of all sources, advanced to the same sample.
pub(super) struct Sweep<'a> {
    priors: Weights,
    courses: Vec<Course<'a>>,
    /// The [`step_key`] of each cursor's next step. Stored contiguously because they are scanned at every sample.
    turns: Vec<u64>,
    /// The minimum of `next_keys`.
    earliest: u64,
    /// Each family's prior plus contributions, with wrapping arithmetic. Equal to the scores while `bounded` is true.
    sums: Weights,
    /// The largest magnitude of a prior or contribution that cannot overflow 32 bits in any summation order.
    bound: u32,
    /// Whether all terms so far have been within `bound`.
    bounded: bool,
}

/// The key of an exhausted cursor. Sorts after all other keys.
const DONE: u64 = u64::MAX;

/// Packs the sample into the high 32 bits and the cursor index into the low 32 bits. The minimum key then identifies
/// the next cursor without unpredictable branches.
fn turn(sample: SampleNo, at: usize) -> u64 {
    (u64::from(sample.0) << 32) | u64::from(u32::try_from(at).unwrap_or(u32::MAX))
}

impl<'a> Sweep<'a> {
    /// Creates a sweep positioned before the first sample.
    pub(super) fn new(policy: &Policy, evidence: &[&'a Evidence]) -> Self {
        let course = |evidence: &&'a Evidence| Course {
            evidence,
            permille: policy.permille(evidence.modality),
            calibrated: calibrated(policy, evidence),
            spoken: 0,
            sharing: 0,
            adds: Weights::ZERO,
        };
        let courses: Vec<Course<'a>> = evidence.iter().filter(|one| policy.accepts(one)).map(course).collect();
        let priors = super::priors(policy);
        let turns: Vec<u64> = courses.iter().enumerate().map(|(at, course)| course.turn(at)).collect();
        let terms = u32::try_from(courses.len()).unwrap_or(u32::MAX).saturating_add(1);
        let bound = i32::MAX.unsigned_abs() / terms;
        Self {
            priors,
            earliest: turns.iter().copied().min().unwrap_or(DONE),
            turns,
            courses,
            sums: priors,
            bound,
            bounded: within(priors, bound),
        }
    }

    /// Advances to `sample`, which must not precede the current position.
    pub(super) fn go_to(&mut self, sample: SampleNo) {
        while let Some(next) = self.next_sample().filter(|next| *next <= sample) {
            let at = (self.earliest & u64::from(u32::MAX)) as usize;
            let Some(course) = self.courses.get_mut(at) else { return };
            let first = course.spoken == 0;
            course.spoken += 1;
            // Only the last step up to `sample` matters, so skip the others.
            while next < sample && course.coming().is_some_and(|coming| coming <= sample) {
                course.spoken += 1;
            }
            if let Some(turn) = self.turns.get_mut(at) {
                *turn = course.turn(at);
            }
            if first {
                self.share(at);
            } else {
                self.bounded &= course.weigh(&mut self.sums, self.bound);
            }
            self.earliest = self.turns.iter().copied().min().unwrap_or(DONE);
        }
    }

    /// Recomputes the average over a modality after the source at `index` reports for the first time.
    fn share(&mut self, at: usize) {
        let Some(modality) = self.courses.get(at).map(|course| course.evidence.modality) else {
            return;
        };
        let of_modality = |course: &&mut Course<'_>| course.evidence.modality == modality && course.spoken > 0;
        let sharing = self.courses.iter_mut().filter(of_modality).count();
        for course in self.courses.iter_mut().filter(of_modality) {
            course.sharing = sharing;
            self.bounded &= course.weigh(&mut self.sums, self.bound);
        }
    }

    /// Returns the next sample at which any source has a step.
    pub(super) fn next_sample(&self) -> Option<SampleNo> {
        let sample = u32::try_from(self.earliest >> 32).ok().map(SampleNo);
        sample.filter(|_| self.earliest != DONE)
    }

    /// The fused scores.
    pub(super) fn scores(&self) -> Weights {
        if self.bounded {
            return self.sums;
        }
        // The sums may overflow 32 bits, so recompute them in source order: saturating addition is not associative.
        let mut scores = self.priors;
        for course in self.courses.iter().filter(|course| course.spoken > 0) {
            for (score, adds) in scores.0.iter_mut().zip(course.adds.0) {
                *score = score.saturating_add(adds);
            }
        }
        scores
    }

    /// Returns each source that has reported, with its latest step.
    pub(super) fn spoken(&self) -> impl Iterator<Item = (&'a Evidence, &'a Step)> {
        self.courses
            .iter()
            .filter_map(|course| Some((course.evidence, course.last()?)))
    }
}

impl<'a> Course<'a> {
    /// Returns the sample of the next step.
    fn coming(&self) -> Option<SampleNo> {
        self.evidence.steps.get(self.spoken).map(|step| step.sample)
    }

    /// Returns the key of the next step, given this cursor's `index`.
    fn turn(&self, at: usize) -> u64 {
        self.coming().map_or(DONE, |sample| turn(sample, at))
    }

    fn last(&self) -> Option<&'a Step> {
        self.spoken
            .checked_sub(1)
            .and_then(|last| self.evidence.steps.get(last))
    }

    /// Scores the latest step and adjusts `sums` by the difference. Returns whether all terms are within `bound`.
    fn weigh(&mut self, sums: &mut Weights, bound: u32) -> bool {
        let Some(step) = self.last() else { return true };
        let adds = summands(self.permille, self.calibrated.unwrap_or(step.weights), self.sharing);
        for ((sum, new), old) in sums.0.iter_mut().zip(adds.0).zip(self.adds.0) {
            // Wrapping is harmless: `sums` is not read once it could exceed 32 bits.
            *sum = sum.wrapping_add(new).wrapping_sub(old);
        }
        self.adds = adds;
        within(adds, bound)
    }
}

fn within(weights: Weights, bound: u32) -> bool {
    weights
        .0
        .iter()
        .fold(true, |within, weight| within & (weight.unsigned_abs() <= bound))
}
