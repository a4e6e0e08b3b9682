//! Estimates with confidence intervals, and proportions of weighted samples.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::policy::Tier;
use serde::Serialize;

/// The normal quantile z(0.975), for two-sided 95 % intervals.
pub(crate) const Z_95: f64 = 1.959_963_984_540_054;

/// A point estimate with its 95 % confidence interval.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Estimate {
    /// The point estimate, or 0 for an empty sample.
    pub value: f64,
    /// Lower end of the interval.
    pub low: f64,
    /// Upper end of the interval.
    pub high: f64,
}

impl Estimate {
    /// Estimates `hits / trials` with the Wilson interval (J. Am. Stat. Assoc. 22 (1927) 209). With no trials, the
    /// interval is 0 to 1.
    pub fn from_counts(hits: u64, trials: u64) -> Self {
        Self::wilson(hits as f64 / (trials as f64).max(1.0), trials as f64)
    }

    /// Estimates `hits / trials` with the exact Clopper-Pearson interval (Biometrika 26 (1934) 404), which is valid
    /// even for small counts.
    pub fn exact(hits: u64, trials: u64) -> Self {
        let hits = hits.min(trials);
        Self {
            value: hits as f64 / (trials as f64).max(1.0),
            low: 1.0 - exact_upper_bound(trials - hits, trials),
            high: exact_upper_bound(hits, trials),
        }
    }

    fn wilson(share: f64, trials: f64) -> Self {
        if trials <= 0.0 {
            return Self {
                value: 0.0,
                low: 0.0,
                high: 1.0,
            };
        }
        let z2 = Z_95 * Z_95 / trials;
        let middle = (share + z2 / 2.0) / (1.0 + z2);
        let half_width = libm::sqrt(share * (1.0 - share) * z2 + z2 * z2 / 4.0) / (1.0 + z2);
        Self {
            value: share,
            // At proportions of 0 and 1, one bound equals the proportion. Clamping removes the rounding error.
            low: (middle - half_width).clamp(0.0, share),
            high: (middle + half_width).clamp(share, 1.0),
        }
    }

    /// Returns whether at least one of the two estimates lies within the other's interval.
    pub fn agrees_with(&self, other: &Self) -> bool {
        (self.low..=self.high).contains(&other.value) || (other.low..=other.high).contains(&self.value)
    }
}

/// Returns the hit probability at which there is a 2.5 % chance of observing `hits` or fewer hits in `trials` trials.
fn exact_upper_bound(hits: u64, trials: u64) -> f64 {
    if hits == trials {
        return 1.0;
    }
    let (mut low, mut high) = (0.0, 1.0);
    for _ in 0..50 {
        let share = f64::midpoint(low, high);
        let mut log_term = trials as f64 * libm::log1p(-share);
        let mut cumulative = libm::exp(log_term);
        for count in 1..=hits {
            log_term += libm::log((trials - count + 1) as f64 / count as f64 * share / (1.0 - share));
            cumulative += libm::exp(log_term);
        }
        *(if cumulative > 0.025 { &mut low } else { &mut high }) = share;
    }
    high
}

/// Accumulates a weighted proportion.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Proportion {
    hit_weight: f64,
    total_weight: f64,
    squared_weights: f64,
}

impl Proportion {
    pub(crate) fn add(&mut self, hit: bool, weight: f64) {
        self.hit_weight += if hit { weight } else { 0.0 };
        self.total_weight += weight;
        self.squared_weights += weight * weight;
    }

    pub(crate) fn value(&self) -> f64 {
        if self.total_weight > 0.0 {
            self.hit_weight / self.total_weight
        } else {
            0.0
        }
    }

    /// Returns Kish's effective sample size: (sum w)^2 / sum w^2.
    pub(crate) fn effective_sample_size(&self) -> f64 {
        if self.total_weight > 0.0 {
            self.total_weight * self.total_weight / self.squared_weights
        } else {
            0.0
        }
    }

    /// Returns the proportion with a Wilson interval based on the effective sample size.
    pub(crate) fn estimate(&self) -> Estimate {
        match self.total_weight > 0.0 {
            true => Estimate::wilson(self.value(), self.effective_sample_size()),
            false => Estimate::wilson(0.0, 0.0),
        }
    }
}

/// Accumulates error rates by comparing verdicts with the ground truth.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ErrorRates {
    pub(crate) missed: Proportion,
    pub(crate) false_review: Proportion,
    pub(crate) false_exam: Proportion,
    /// Positive predictive value: the fraction of held containers that carry a threat.
    pub(crate) ppv: Proportion,
}

impl ErrorRates {
    pub(crate) fn add(&mut self, threat: Option<ThreatFamily>, weight: f64, tier: Tier) {
        if threat.is_some() {
            self.missed.add(tier == Tier::Release, weight);
        } else {
            self.false_review.add(tier == Tier::Review, weight);
            self.false_exam.add(tier == Tier::Exam, weight);
        }
        if tier != Tier::Release {
            self.ppv.add(threat.is_some(), weight);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exact_intervals_match_clopper_pearson() {
        for (hits, trials, expected) in [
            (10, 100, "0.0490 0.1762"),
            (0, 10, "0.0000 0.3085"),
            (10, 10, "0.6915 1.0000"),
            (0, 0, "0.0000 1.0000"),
        ] {
            let rate = Estimate::exact(hits, trials);
            assert_eq!(format!("{:.4} {:.4}", rate.low, rate.high), expected);
        }
    }

    #[test]
    fn weighted_interval_matches_wilson_and_widens_with_uneven_weights() {
        let mut even = Proportion::default();
        let mut uneven = Proportion::default();
        for trial in 0..100 {
            even.add(trial < 10, 2.0);
            uneven.add(trial < 10, if trial % 10 == 0 { 9.1 } else { 0.1 });
        }
        let rate = even.estimate();
        // Wilson, 10 of 100: 0.0552 to 0.1744.
        assert_eq!(format!("{:.4} {:.4}", rate.low, rate.high), "0.0552 0.1744");
        let wider = uneven.estimate();
        assert!(wider.high - wider.low > 2.0 * (rate.high - rate.low));
        assert_eq!(Proportion::default().estimate().high, 1.0);
    }
}
