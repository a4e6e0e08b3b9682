//! Converts magnetic profiles into weights of evidence for weapons and undeclared goods.
//!
//! # Model
//! Sensors beside the lane measure the field while the container passes. Preprocessing removes the common mode (the
//! Earth's field and its drift) and each sensor's offset. It also removes the tractor, the chassis and the container's
//! own steel, which have known positions but unknown moments. The residual is attributed to dipoles in the load. Each
//! hypothesis has a prior on their presence and strength:
//! - *as declared*: ferrous goods may contain any amount of iron. Non-ferrous loads occasionally include a forgotten
//!   tool, pallet nails, a drum, or an unevenly magnetised part of the container.
//! - *weapons*: three in ten look like an ordinary load. The rest have 3 to 100 A m2, since a rifle has between a few
//!   tenths and a few A m2 and weapons are shipped in crates.
//! - *undeclared goods*: four in ten are ferrous or have ferrous packaging.
//!
//! # Method
//! For a dipole at a fixed position with a normally distributed moment, the likelihood ratio has a closed form. The
//! ratio is averaged rather than maximised over positions, so its expected value without a dipole is 1.
//!
//! A fraction of the vehicle's field is treated as extra noise. If the residual after fitting the vehicle and the
//! dipoles exceeds the noise, log-likelihoods are divided by the misfit, which is the ratio of the residual power to
//! the noise power. If ferrous goods are declared, the weights are always zero.

mod anderson;
mod dipole;
mod drift;
mod goods;
mod gradient;
mod nuisance;
mod refine;
mod solve;
mod vehicle;

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::MagneticProfile;

use crate::interpretation::{Interpretation, WEIGHT_CAP, log_sum_exp, milli_decibans};
use dipole::Fit;
use goods::ExpectedIron;
use gradient::Gradient;

/// Name and version of this interpreter.
pub const VERSION: &str = "magnetometer-dipoles/2";

/// Per-axis standard deviations of the moment for the components of the mixture prior, in A m2.
const MOMENT_SCALES: [f64; 6] = [1.0, 3.0, 10.0, 30.0, 100.0, 300.0];
/// The result is `Degraded` if the detection limit exceeds this at more than a tenth of the positions. In A m2.
const DEGRADED_DETECTION_LIMIT: f64 = 3.0;
/// The result is inconclusive (`Shielded`) if the detection limit exceeds this at half of the positions. In A m2.
const BLIND_DETECTION_LIMIT: f64 = 30.0;
/// The smallest moment that gets a finding, in A m2. Weaker dipoles are not reported, because unmodelled container
/// steel can be as strong.
const MIN_REPORTED_MOMENT: f64 = 5.0;
/// Fraction of the container that must pass the sensors for a `Clear` result.
const MIN_CLEAR_COVERAGE: f64 = 0.95;
/// Below this fraction, the result is `Shielded` and has zero weights.
const MIN_USABLE_COVERAGE: f64 = 0.5;

/// The probability of a dipole at each of [`MOMENT_SCALES`]. The remainder is the probability of no dipole.
type ScalePrior = [f64; MOMENT_SCALES.len()];

/// Declared goods with negligible iron.
const NEGLIGIBLE_IRON_PRIOR: ScalePrior = [0.20, 0.15, 0.07, 0.02, 0.01, 0.002];
/// Declared goods with a moderate amount of iron.
const MODERATE_IRON_PRIOR: ScalePrior = [0.20, 0.20, 0.20, 0.15, 0.10, 0.05];
/// Magnetically detectable weapons.
const WEAPONS_PRIOR: ScalePrior = [0.0, 0.20, 0.35, 0.30, 0.13, 0.02];
/// Undeclared ferrous goods.
const UNDECLARED_IRON_PRIOR: ScalePrior = [0.0, 0.10, 0.20, 0.30, 0.25, 0.15];
/// Fraction of weapons shipments that look like an ordinary load.
const WEAPONS_UNDETECTABLE_FRACTION: f64 = 0.3;
/// Fraction of shipments with undeclared goods that look like an ordinary load.
const UNDECLARED_UNDETECTABLE_FRACTION: f64 = 0.6;

/// Scores a magnetic profile against the declared goods.
pub fn interpret(profile: &MagneticProfile, manifest: &Manifest) -> Interpretation {
    let inconclusive = |code, field: &str, reason: Detail| Interpretation {
        weights: Weights::ZERO,
        ability: DetectionCapability::Shielded,
        findings: vec![Finding::typed(code, field, reason)],
    };
    let preprocessed = match Gradient::new(profile) {
        Ok(preprocessed) => preprocessed,
        Err((field, reason)) => return inconclusive(FindingCode::MagneticUnusable, field, reason),
    };
    if preprocessed.coverage < MIN_USABLE_COVERAGE {
        let reason = detail!(
            "magnetic-coverage-low",
            percent = Value::fixed(100.0 * preprocessed.coverage, 0)
        );
        return inconclusive(FindingCode::MagneticIncomplete, "positions_mm", reason);
    }
    let mut findings = Vec::new();
    let mut ability = DetectionCapability::Clear;
    if preprocessed.coverage < MIN_CLEAR_COVERAGE || preprocessed.sensors.len() < 2 {
        let detail = detail!(
            "magnetic-coverage-partial",
            percent = Value::fixed(100.0 * preprocessed.coverage, 0),
            sensors = preprocessed.sensors.len()
        );
        findings.push(Finding::typed(FindingCode::MagneticIncomplete, "sensors", detail));
        ability = DetectionCapability::Degraded;
    }
    let candidates = dipole::candidates(&preprocessed);
    let fits: Vec<Fit> = candidates.iter().map(dipole::Candidate::fit).collect();
    let (dipoles, residual) = dipole::find_dipoles(&preprocessed, &candidates);
    let misfit = residual.misfit().max(1.0);
    let mut detection_limits: Vec<f64> = fits.iter().map(|fit| fit.detection_limit(misfit)).collect();
    detection_limits.sort_by(f64::total_cmp);
    let decile = |tenths: usize| {
        detection_limits
            .get(detection_limits.len() * tenths / 10)
            .copied()
            .unwrap_or(f64::INFINITY)
    };
    for (tenths, threshold) in [(5, BLIND_DETECTION_LIMIT), (9, DEGRADED_DETECTION_LIMIT)] {
        let limit = decile(tenths);
        if limit <= threshold {
            continue;
        }
        let detail = if limit.is_finite() {
            detail!(
                "magnetic-noise-high",
                percent = 100 - 10 * tenths,
                moment_a_m2 = Value::fixed(limit, 0)
            )
        } else {
            detail!("magnetic-masked-by-vehicle", percent = 100 - 10 * tenths)
        };
        if tenths == 5 {
            return inconclusive(FindingCode::MagneticBlind, "sensors", detail);
        }
        findings.push(Finding::typed(FindingCode::MagneticBlind, "sensors", detail));
        ability = DetectionCapability::Degraded;
    }
    let expected_iron = goods::expected_iron(manifest);
    let code = if expected_iron == ExpectedIron::Unlimited {
        FindingCode::MagneticExplained
    } else {
        FindingCode::MagneticDipole
    };
    // A signal in only one sensor is an electrical spike or an object in the next lane.
    let reported = dipoles
        .iter()
        .filter(|dipole| !dipole.is_single_sensor && dipole.magnitude() >= MIN_REPORTED_MOMENT);
    for (number, dipole) in reported.enumerate() {
        let [from_front, across, height] = dipole.position;
        let side = if across < 0.0 {
            detail!("magnetic-side-right")
        } else {
            detail!("magnetic-side-left")
        };
        let detail = detail!(
            "magnetic-dipole",
            moment_a_m2 = Value::fixed(dipole.magnitude(), 1),
            from_front_m = Value::fixed(from_front, 1),
            from_centre_m = Value::fixed(across.abs(), 1),
            side,
            height_m = Value::fixed(height, 1),
            power = Value::fixed(dipole.power, 0)
        );
        findings.push(Finding::typed(code, format!("dipole {}", number + 1), detail));
    }
    Interpretation {
        weights: threat_weights(expected_iron, &log_ratios_by_scale(&fits, misfit)),
        ability,
        findings,
    }
}

/// Returns, for each scale, the natural-log likelihood ratio of a dipole at any position versus none.
fn log_ratios_by_scale(fits: &[Fit], misfit: f64) -> [f64; MOMENT_SCALES.len()] {
    MOMENT_SCALES.map(|scale| {
        let by_position: Vec<f64> = fits.iter().map(|fit| fit.log_likelihood_ratio(scale, misfit)).collect();
        log_sum_exp(&by_position) - (fits.len().max(1) as f64).ln()
    })
}

fn threat_weights(expected_iron: ExpectedIron, ratios: &[f64; MOMENT_SCALES.len()]) -> Weights {
    let declared_prior = match expected_iron {
        ExpectedIron::Negligible => NEGLIGIBLE_IRON_PRIOR,
        ExpectedIron::Moderate => MODERATE_IRON_PRIOR,
        ExpectedIron::Unlimited => return Weights::ZERO,
    };
    let log_mixture = |prior: ScalePrior| {
        let no_dipole = 1.0 - prior.iter().sum::<f64>();
        let mut terms = vec![no_dipole.max(0.0).ln()];
        terms.extend(
            prior
                .iter()
                .zip(ratios)
                .map(|(probability, ratio)| probability.ln() + ratio),
        );
        log_sum_exp(&terms)
    };
    let declared_log_ratio = log_mixture(declared_prior);
    let threat_weight = |undetectable: f64, prior: ScalePrior| {
        let ratio = log_sum_exp(&[
            undetectable.ln() + declared_log_ratio,
            (1.0 - undetectable).ln() + log_mixture(prior),
        ]) - declared_log_ratio;
        milli_decibans(ratio, -WEIGHT_CAP, WEIGHT_CAP)
    };
    Weights::ZERO
        .with_weight(
            ThreatFamily::Weapons,
            threat_weight(WEAPONS_UNDETECTABLE_FRACTION, WEAPONS_PRIOR),
        )
        .with_weight(
            ThreatFamily::Undeclared,
            threat_weight(UNDECLARED_UNDETECTABLE_FRACTION, UNDECLARED_IRON_PRIOR),
        )
}

#[cfg(test)]
mod tests;
