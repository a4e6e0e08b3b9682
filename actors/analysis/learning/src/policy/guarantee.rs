//! Bounds the miss rate by conformal risk control.

use serde::Serialize;

use crate::binormal::positives_needed;

/// Counts and weights of one family's threats, and of those that were missed.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub(super) struct MissCounts {
    positives: u64,
    missed: u64,
    weight: f64,
    weight_missed: f64,
    max_weight: f64,
}

impl MissCounts {
    pub(super) fn add(&mut self, missed: bool, weight: f64) {
        self.positives += 1;
        self.weight += weight;
        self.max_weight = self.max_weight.max(weight);
        if missed {
            self.missed += 1;
            self.weight_missed += weight;
        }
    }
}

/// A bound on the expected miss rate for containers that are statistically exchangeable with the samples. With n
/// threats ("positives") in the samples, the bound is (missed + 1) / (n + 1) (arXiv 2208.02814). For weighted samples,
/// the counts become sums of weights. The added 1, which stands for a future container (the test point), becomes the
/// largest weight (weighted exchangeability, arXiv 1904.06019).
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Guarantee {
    /// Number of threats in the held-out samples.
    pub positives: u64,
    /// Number of those threats that were released.
    pub missed: u64,
    /// Upper bound on the expected miss rate.
    pub bound: f64,
    /// The target miss rate.
    pub alpha: f64,
    /// Whether `bound` meets the target.
    pub holds: bool,
    /// Minimum number of equally weighted positives needed to guarantee `alpha`.
    pub positives_needed: u64,
    /// Whether the sample is large enough to meet the target if no threat is missed.
    pub enough: bool,
}

impl Guarantee {
    pub(super) fn new(counts: &MissCounts, alpha: f64) -> Self {
        // With no positives, the bound is 1.
        let test_point_weight = if counts.positives == 0 { 1.0 } else { counts.max_weight };
        let rate = |missed: f64| (missed + test_point_weight) / (counts.weight + test_point_weight);
        let bound = rate(counts.weight_missed);
        Self {
            positives: counts.positives,
            missed: counts.missed,
            bound,
            alpha,
            // Allow for rounding error in the sums of weights.
            holds: bound <= alpha * (1.0 + 1e-9),
            positives_needed: positives_needed(alpha),
            enough: rate(0.0) <= alpha * (1.0 + 1e-9),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn guarantee(positives: u64, missed: u64) -> Guarantee {
        let mut counts = MissCounts::default();
        (0..positives).for_each(|index| counts.add(index < missed, 0.3));
        Guarantee::new(&counts, 0.05)
    }

    #[test]
    fn too_few_positives_are_reported_as_insufficient() {
        let few = guarantee(18, 0);
        assert!(!few.holds && !few.enough && few.positives_needed == 19);
        assert!(guarantee(19, 0).holds);
        assert!(!guarantee(200, 10).holds && guarantee(200, 9).holds);
        assert_eq!(guarantee(0, 0).bound, 1.0);
    }

    #[test]
    fn misses_count_by_sample_weight() {
        let mut counts = MissCounts::default();
        (0..200).for_each(|_| counts.add(false, 1.0));
        assert!(Guarantee::new(&counts, 0.05).holds);
        counts.add(true, 50.0);
        let guarantee = Guarantee::new(&counts, 0.05);
        assert!((guarantee.bound - 100.0 / 300.0).abs() < 1e-12);
        assert!(!guarantee.holds && !guarantee.enough && guarantee.missed == 1);
    }
}
