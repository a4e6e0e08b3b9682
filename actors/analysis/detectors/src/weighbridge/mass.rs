//! The likelihood model for the difference between measured and declared mass.

use crate::interpretation::log_sum_exp;

/// Modelled range of the mass added by undeclared goods.
const ADDED_KG: (f64, f64) = (50.0, 12_000.0);
/// Modelled range of the missing share of the declared mass.
const MISSING_SHARE: (f64, f64) = (0.05, 0.9);

/// Clamps `excess`, in kilograms, to the range that the model covers.
pub(super) fn clamp_to_model_range(excess: f64, declared_kg: f64) -> f64 {
    excess.clamp(-MISSING_SHARE.1 * declared_kg, ADDED_KG.1)
}

/// Returns the natural-log likelihood ratio for undeclared goods, given the `excess` over the declared mass. Any
/// detector that measures mass can call this with its own `sigma`. All arguments are in kilograms.
pub(crate) fn log_likelihood_ratio(excess: f64, declared_kg: f64, sigma: f64) -> f64 {
    /// Clerical errors are modelled as uniform over this range.
    const CLERICAL_ERROR_RANGE_KG: f64 = 40_000.0;
    const STEPS: u32 = 24;
    let gaussian_log_density = |mean: f64, sigma: f64| {
        -0.5 * ((excess - mean) / sigma).powi(2) - sigma.ln() - 0.5 * std::f64::consts::TAU.ln()
    };
    // Most compliant declarations are accurate, some are rough or far off, and a few are clerical errors.
    let compliant_log_density = log_sum_exp(&[
        f64::ln(0.80) + gaussian_log_density(0.0, sigma.hypot(0.015 * declared_kg)),
        f64::ln(0.15) + gaussian_log_density(0.0, sigma.hypot(0.05 * declared_kg)),
        f64::ln(0.045) + gaussian_log_density(0.0, sigma.hypot(0.20 * declared_kg)),
        f64::ln(0.005) - CLERICAL_ERROR_RANGE_KG.ln(),
    ]);
    let narrow_sigma = sigma.hypot(0.015 * declared_kg);
    let log_step_weight = -f64::from(STEPS).ln();
    // Undeclared goods leave the mass unchanged (35 %), add mass (50 %) or reduce it (15 %).
    let mut threat_terms = vec![f64::ln(0.35) + compliant_log_density];
    for step in 0..STEPS {
        let fraction = f64::from(step) / f64::from(STEPS - 1);
        let added = ADDED_KG.0 * ((ADDED_KG.1 / ADDED_KG.0).ln() * fraction).exp();
        threat_terms.push(f64::ln(0.5) + log_step_weight + gaussian_log_density(added, narrow_sigma));
        let missing = declared_kg * (MISSING_SHARE.0 + (MISSING_SHARE.1 - MISSING_SHARE.0) * fraction);
        threat_terms.push(f64::ln(0.15) + log_step_weight + gaussian_log_density(-missing, narrow_sigma));
    }
    log_sum_exp(&threat_terms) - compliant_log_density
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_mass_difference_indicates_undeclared_goods() {
        let ratio = |excess| log_likelihood_ratio(excess, 14_000.0, 200.0);
        assert!((ratio(0.0) - ratio(50.0)).abs() < 0.05);
        assert!(ratio(0.0) < 0.0 && ratio(5_000.0) > 1.0 && ratio(-5_000.0) > 0.0);
    }
}
