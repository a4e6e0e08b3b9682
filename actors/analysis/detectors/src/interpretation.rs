//! The output of an interpreter, and helpers for converting likelihood ratios into weights.

use portcullis_domain::detail::Value;
use portcullis_domain::evidence::{DetectionCapability, Weights};
use portcullis_domain::finding::{DETAIL_MAX, Finding};

/// Maximum absolute weight that any interpreter in this crate gives a threat family, in milli-decibans: a likelihood
/// ratio of 10,000. The models are simple, so larger values would only reflect model error. The ledger, which records
/// the evidence, accepts larger weights to allow for better characterised sensors.
pub const WEIGHT_CAP: i32 = 40_000;

/// The assessment of one container by one source of evidence, such as a sensor or the manifest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interpretation {
    /// Weight of evidence for each threat family, in milli-decibans.
    pub weights: Weights,
    /// How well the source could observe the load.
    pub ability: DetectionCapability,
    /// Quality findings.
    pub findings: Vec<Finding>,
}

/// Converts a natural-log likelihood ratio to milli-decibans (10,000 log10 LR), rounded half away from zero and clamped
/// to `low..=high`.
///
/// This is the boundary between floating-point and integer arithmetic. `ln` and `exp` may differ in the last bit
/// between platforms, so a weight may differ by one milli-deciban. That is harmless: only the receiving lane interprets
/// a reading, and replicas use the recorded weight.
pub(crate) fn milli_decibans(log_ratio: f64, low: i32, high: i32) -> i32 {
    if log_ratio.is_nan() {
        return 0;
    }
    let weight = (log_ratio * 10_000.0 * std::f64::consts::LOG10_E).round();
    weight.clamp(f64::from(low), f64::from(high)) as i32
}

/// Computes `ln(sum(exp(term)))` without overflow.
pub(crate) fn log_sum_exp(terms: &[f64]) -> f64 {
    let largest = terms.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    if !largest.is_finite() {
        return largest;
    }
    largest + terms.iter().map(|term| (term - largest).exp()).sum::<f64>().ln()
}

/// Lists as many names as a finding's text can show, so that a long list does not exceed the size limit of its facts.
pub(crate) fn leading_names(names: impl IntoIterator<Item = impl ToString>) -> Value {
    let mut len = 0;
    Value::names(names.into_iter().map(|name| name.to_string()).take_while(|name| {
        let is_shown = len < DETAIL_MAX + ", ".len();
        len += name.len() + ", ".len();
        is_shown
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weights_are_rounded_half_away_from_zero_and_capped() {
        let ten = 10.0_f64.ln();
        assert_eq!(milli_decibans(ten, -40_000, 40_000), 10_000);
        assert_eq!(milli_decibans(-ten / 2.0, -40_000, 40_000), -5_000);
        assert_eq!(milli_decibans(1e9, -40_000, 15_000), 15_000);
        assert_eq!(milli_decibans(f64::NEG_INFINITY, -40_000, 15_000), -40_000);
        assert_eq!(milli_decibans(f64::NAN, -40_000, 15_000), 0);
    }
}
