//! The policy section that selects containers for scanning.

use super::ODDS_LIMIT;
use super::check::{CheckResult, invalid_field};
use crate::base::codec::canonical;
use crate::sensing::evidence::Modality;

/// A probability of 1, in millionths.
pub const CERTAIN_PPM: u32 = 1_000_000;
/// The weight of the base rate in a trader's estimated find rate, as a number of examinations.
const PRIOR_EXAMINATIONS: u64 = 4;
/// The largest weight of a trader's history, in milli-decibans.
const HISTORY_WEIGHT_MAX: i64 = 15_000;

/// How containers are selected. Shares are in millionths of all containers, and risks in milli-decibans above the base rate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SelectionPolicy {
    /// The share that is scanned, including the two random samples below. Mandatory selections do not count against
    /// this budget.
    pub budget_ppm: u32,
    /// The share randomly sampled for a scan.
    pub random_scan_ppm: u32,
    /// The additional share randomly sampled for both a scan and an examination.
    pub random_examination_ppm: u32,
    /// Sensors that measure every container regardless of selection, such as a radiation portal. Sorted.
    pub passive: Vec<Modality>,
    /// The risk at or above which a document check is mandatory.
    pub check_from: Option<i32>,
    /// The risk at or above which a scan is mandatory.
    pub scan_from: Option<i32>,
    /// The risk at or above which an examination is mandatory.
    pub examine_from: Option<i32>,
    /// The share of examinations that find something, against which a trader's record is compared.
    pub find_rate_ppm: u32,
    /// The coefficient for a trader's history, in thousandths; 0 ignores the history.
    pub history_permille: u32,
}

canonical!(struct SelectionPolicy {
    budget_ppm, random_scan_ppm, random_examination_ppm, passive, check_from, scan_from, examine_from, find_rate_ppm,
    history_permille
});

/// The earlier visits of a trader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TraderHistory {
    /// The total number of visits.
    pub visits: u32,
    /// The number of visits with an examination record.
    pub examined: u32,
    /// The number of visits with a find.
    pub found: u32,
}

canonical!(struct TraderHistory { visits, examined, found });

impl SelectionPolicy {
    /// Creates a section that spends a tenth of the budget on random scans and another tenth on random examinations.
    pub fn with_budget(budget_ppm: u32) -> Self {
        Self {
            budget_ppm,
            random_scan_ppm: budget_ppm / 10,
            random_examination_ppm: budget_ppm / 10,
            passive: Vec::new(),
            check_from: None,
            scan_from: None,
            examine_from: None,
            find_rate_ppm: 100_000,
            history_permille: 1000,
        }
    }

    /// Returns the total share that is sampled at random, for a scan alone or for a scan and an examination.
    pub fn random_ppm(&self) -> u32 {
        self.random_scan_ppm.saturating_add(self.random_examination_ppm)
    }

    /// Returns the risk added by a trader's history. The trader's find rate is estimated with a beta-binomial model,
    /// and the risk is the log odds ratio of that estimate to the base rate.
    pub fn history_weight(&self, history: TraderHistory) -> i32 {
        let million = u64::from(CERTAIN_PPM);
        let base_rate_ppm = u64::from(self.find_rate_ppm).clamp(1, million - 1);
        let found = u64::from(history.found.min(history.examined));
        let clean = u64::from(history.examined) - found;
        let log_ratio_to_prior = |count: u64, prior_share_ppm: u64| {
            let prior = PRIOR_EXAMINATIONS * prior_share_ppm;
            milli_decibans(count * million + prior) - milli_decibans(prior)
        };
        let weight = (log_ratio_to_prior(found, base_rate_ppm) - log_ratio_to_prior(clean, million - base_rate_ppm))
            .clamp(-HISTORY_WEIGHT_MAX, HISTORY_WEIGHT_MAX);
        i32::try_from(weight * i64::from(self.history_permille) / 1000).unwrap_or(0)
    }

    pub(super) fn check(&self) -> CheckResult {
        if self.budget_ppm > CERTAIN_PPM {
            return invalid_field("selection.budget", detail!("value-above-100-percent"));
        }
        if self.random_ppm() > self.budget_ppm {
            let reason = detail!("policy-samples-exceed-budget");
            return invalid_field("selection.random_scan", reason);
        }
        if !self.passive.is_sorted_by(|a, b| a < b) || self.passive.iter().any(|sensor| !sensor.is_measured()) {
            return invalid_field("selection.passive", detail!("policy-passive-sensors-invalid"));
        }
        for (name, risk) in [
            ("check_from", self.check_from),
            ("scan_from", self.scan_from),
            ("examine_from", self.examine_from),
        ] {
            if risk.is_some_and(|risk| risk.unsigned_abs() > ODDS_LIMIT) {
                return invalid_field(
                    format!("selection.{name}"),
                    detail!("policy-threshold-range", max = ODDS_LIMIT),
                );
            }
        }
        if !(1..CERTAIN_PPM).contains(&self.find_rate_ppm) {
            return invalid_field("selection.find_rate", detail!("policy-find-rate-range"));
        }
        if self.history_permille > 2000 {
            return invalid_field("selection.history", detail!("policy-history-range"));
        }
        Ok(())
    }
}

/// 10,000 log10(value) of a positive value, in integers.
fn milli_decibans(value: u64) -> i64 {
    const FRACTION_BITS: u32 = 16;
    let integer_log2 = value.ilog2();
    // The mantissa is a fixed-point number in [1, 2) with 62 fractional bits. Each squaring yields one more bit of the
    // logarithm.
    let mut mantissa = (u128::from(value) << 62) >> integer_log2;
    let mut log2 = i64::from(integer_log2);
    for _ in 0..FRACTION_BITS {
        mantissa = (mantissa * mantissa) >> 62;
        let bit = mantissa >> 63 > 0;
        mantissa >>= u32::from(bit);
        log2 = 2 * log2 + i64::from(bit);
    }
    (log2 * 30_103 / 10) >> FRACTION_BITS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_raise_a_traders_risk_and_clean_examinations_lower_it() {
        let policy = SelectionPolicy::with_budget(50_000);
        let weight = |examined, found| {
            policy.history_weight(TraderHistory {
                visits: examined,
                examined,
                found,
            })
        };
        assert_eq!(weight(0, 0), 0);
        // 10 log10(1.4 / 0.4) and 10 log10(3.6 / 13.6).
        assert!((weight(1, 1) - 5441).abs() <= 2, "{}", weight(1, 1));
        assert!((weight(10, 0) + 5772).abs() <= 2, "{}", weight(10, 0));
        assert_eq!(weight(u32::MAX, u32::MAX), 15_000);
    }
}
