//! Computes the fused score of each threat family incrementally, sample by sample. Used while a container passes
//! through a lane, and again for the verdict on that pass.
//!
//! Each source (a sensor or the manifest) reports a list of steps, and each step holds its cumulative weights up to one
//! sample. The sweep has one cursor per source. A source is rescored only when it has a new step, or when another
//! source of its modality reports for the first time. The running sums are then adjusted by the change in that source's
//! contribution. The scores are bit-identical to those of [`super::contributions`].

use super::{calibrated_weights, score_terms};
use crate::base::id::SampleNo;
use crate::screening::policy::Policy;
use crate::sensing::evidence::{Evidence, Step, Weights};

/// A cursor over one source's steps.
struct SourceCursor<'a> {
    evidence: &'a Evidence,
    coefficient_permille: i32,
    /// The weights of a custom sensor kind, which replace those of its steps.
    calibrated: Option<Weights>,
    /// The number of steps consumed.
    consumed: usize,
    /// The number of sources with this modality that have reported.
    source_count: usize,
    contribution: Weights,
}

/// The cursors of all sources, advanced to the same sample.
pub(super) struct Sweep<'a> {
    priors: Weights,
    cursors: Vec<SourceCursor<'a>>,
    /// The [`step_key`] of each cursor's next step. Stored contiguously because they are scanned at every sample.
    next_keys: Vec<u64>,
    /// The minimum of `next_keys`.
    min_key: u64,
    /// Each family's prior plus contributions, with wrapping arithmetic. Equal to the scores while `all_terms_bounded`
    /// is true.
    sums: Weights,
    /// If no term (a prior or a contribution) exceeds this magnitude, the sums cannot overflow 32 bits, whatever the
    /// order of summation.
    bound: u32,
    /// Whether all terms so far have been within `bound`.
    all_terms_bounded: bool,
}

/// The key of an exhausted cursor. Sorts after all other keys.
const EXHAUSTED_KEY: u64 = u64::MAX;

/// Packs the sample into the high 32 bits and the cursor index into the low 32 bits. The minimum key then identifies
/// the next cursor without unpredictable branches.
fn step_key(sample: SampleNo, index: usize) -> u64 {
    (u64::from(sample.0) << 32) | u64::from(u32::try_from(index).unwrap_or(u32::MAX))
}

impl<'a> Sweep<'a> {
    /// Creates a sweep positioned before the first sample.
    pub(super) fn new(policy: &Policy, evidence: &[&'a Evidence]) -> Self {
        let cursor = |evidence: &&'a Evidence| SourceCursor {
            evidence,
            coefficient_permille: policy.coefficient_permille(evidence.modality),
            calibrated: calibrated_weights(policy, evidence),
            consumed: 0,
            source_count: 0,
            contribution: Weights::ZERO,
        };
        let cursors: Vec<SourceCursor<'a>> = evidence
            .iter()
            .filter(|source| policy.accepts_evidence(source))
            .map(cursor)
            .collect();
        let priors = super::priors(policy);
        let next_keys: Vec<u64> = cursors
            .iter()
            .enumerate()
            .map(|(index, cursor)| cursor.next_key(index))
            .collect();
        let term_count = u32::try_from(cursors.len()).unwrap_or(u32::MAX).saturating_add(1);
        let bound = i32::MAX.unsigned_abs() / term_count;
        Self {
            priors,
            min_key: next_keys.iter().copied().min().unwrap_or(EXHAUSTED_KEY),
            next_keys,
            cursors,
            sums: priors,
            bound,
            all_terms_bounded: all_within_bound(priors, bound),
        }
    }

    /// Advances to `sample`, which must not precede the current position.
    pub(super) fn advance_to(&mut self, sample: SampleNo) {
        while let Some(next) = self.next_sample().filter(|next| *next <= sample) {
            let index = (self.min_key & u64::from(u32::MAX)) as usize;
            let Some(cursor) = self.cursors.get_mut(index) else {
                return;
            };
            let is_first_step = cursor.consumed == 0;
            cursor.consumed += 1;
            // Only the last step up to `sample` matters, so skip the others.
            while next < sample && cursor.next_sample().is_some_and(|upcoming| upcoming <= sample) {
                cursor.consumed += 1;
            }
            if let Some(key) = self.next_keys.get_mut(index) {
                *key = cursor.next_key(index);
            }
            if is_first_step {
                self.rescore_modality(index);
            } else {
                self.all_terms_bounded &= cursor.rescore(&mut self.sums, self.bound);
            }
            self.min_key = self.next_keys.iter().copied().min().unwrap_or(EXHAUSTED_KEY);
        }
    }

    /// Recomputes the average over a modality after the source at `index` reports for the first time.
    fn rescore_modality(&mut self, index: usize) {
        let Some(modality) = self.cursors.get(index).map(|cursor| cursor.evidence.modality) else {
            return;
        };
        let has_reported_modality =
            |cursor: &&mut SourceCursor<'_>| cursor.evidence.modality == modality && cursor.consumed > 0;
        let source_count = self.cursors.iter_mut().filter(has_reported_modality).count();
        for cursor in self.cursors.iter_mut().filter(has_reported_modality) {
            cursor.source_count = source_count;
            self.all_terms_bounded &= cursor.rescore(&mut self.sums, self.bound);
        }
    }

    /// Returns the next sample at which any source has a step.
    pub(super) fn next_sample(&self) -> Option<SampleNo> {
        let sample = u32::try_from(self.min_key >> 32).ok().map(SampleNo);
        sample.filter(|_| self.min_key != EXHAUSTED_KEY)
    }

    /// The fused scores.
    pub(super) fn scores(&self) -> Weights {
        if self.all_terms_bounded {
            return self.sums;
        }
        // The sums may overflow 32 bits, so recompute them in source order: saturating addition is not associative.
        let mut scores = self.priors;
        for cursor in self.cursors.iter().filter(|cursor| cursor.consumed > 0) {
            for (score, contribution) in scores.0.iter_mut().zip(cursor.contribution.0) {
                *score = score.saturating_add(contribution);
            }
        }
        scores
    }

    /// Returns each source that has reported, with its latest step.
    pub(super) fn latest_steps(&self) -> impl Iterator<Item = (&'a Evidence, &'a Step)> {
        self.cursors
            .iter()
            .filter_map(|cursor| Some((cursor.evidence, cursor.latest_step()?)))
    }
}

impl<'a> SourceCursor<'a> {
    /// Returns the sample of the next step.
    fn next_sample(&self) -> Option<SampleNo> {
        self.evidence.steps.get(self.consumed).map(|step| step.sample)
    }

    /// Returns the key of the next step, given this cursor's `index`.
    fn next_key(&self, index: usize) -> u64 {
        self.next_sample()
            .map_or(EXHAUSTED_KEY, |sample| step_key(sample, index))
    }

    fn latest_step(&self) -> Option<&'a Step> {
        self.consumed
            .checked_sub(1)
            .and_then(|last| self.evidence.steps.get(last))
    }

    /// Scores the latest step and adjusts `sums` by the change in this source's contribution. Returns whether all terms
    /// are within `bound`.
    fn rescore(&mut self, sums: &mut Weights, bound: u32) -> bool {
        let Some(step) = self.latest_step() else { return true };
        let contribution = score_terms(
            self.coefficient_permille,
            self.calibrated.unwrap_or(step.weights),
            self.source_count,
        );
        for ((sum, new), old) in sums.0.iter_mut().zip(contribution.0).zip(self.contribution.0) {
            // Wrapping is harmless: `sums` is not read once it could exceed 32 bits.
            *sum = sum.wrapping_add(new).wrapping_sub(old);
        }
        self.contribution = contribution;
        all_within_bound(contribution, bound)
    }
}

fn all_within_bound(weights: Weights, bound: u32) -> bool {
    weights
        .0
        .iter()
        .fold(true, |within, weight| within & (weight.unsigned_abs() <= bound))
}
