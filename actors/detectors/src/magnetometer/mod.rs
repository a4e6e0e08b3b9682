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
//! dipoles exceeds the noise, log-likelihoods are divided by that misfit. If ferrous goods are declared, the weights
//! are always zero.

mod anderson;
mod dipole;
mod goods;
mod gradient;
mod nuisance;
mod refine;
mod solve;
mod vehicle;
mod wander;

use portcullis_domain::evidence::{Ability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::MagneticProfile;

use crate::interpretation::{Interpretation, WEIGHT_CAP, log_sum, milli_decibans};
use dipole::Fit;
use goods::Explains;
use gradient::Gradient;

/// Name and version of this interpreter.
pub const VERSION: &str = "magnetometer-dipoles/2";

/// Per-axis standard deviations of the moment for the components of the mixture prior, in A m2.
const SCALES: [f64; 6] = [1.0, 3.0, 10.0, 30.0, 100.0, 300.0];
/// The result is `Degraded` if the detection limit exceeds this at more than a tenth of the positions. In A m2.
const BLUR_DEGRADED: f64 = 3.0;
/// The result is `Shielded` if the detection limit exceeds this at half of the positions. In A m2.
const BLUR_BLIND: f64 = 30.0;
/// In A m2. Weaker dipoles are not reported, because unmodelled container steel can be as strong.
const MOMENT_LEAST: f64 = 5.0;
/// Fraction of the container that must pass the sensors for a `Clear` result.
const COVERED_CLEAR: f64 = 0.95;
/// Below this fraction, the result is `Shielded` and has zero weights.
const COVERED_LEAST: f64 = 0.5;

/// The probability of a dipole at each of [`SCALES`]. The remainder is the probability of no dipole.
type Shares = [f64; SCALES.len()];

/// Declared goods with negligible iron.
const PLAIN: Shares = [0.20, 0.15, 0.07, 0.02, 0.01, 0.002];
/// Declared goods with a moderate amount of iron.
const SOME_IRON: Shares = [0.20, 0.20, 0.20, 0.15, 0.10, 0.05];
/// Magnetically detectable weapons.
const WEAPONS: Shares = [0.0, 0.20, 0.35, 0.30, 0.13, 0.02];
/// Undeclared ferrous goods.
const UNDECLARED_IRON: Shares = [0.0, 0.10, 0.20, 0.30, 0.25, 0.15];
/// Fractions of weapons and of undeclared goods that look like an ordinary load.
const WEAPONS_HIDDEN: f64 = 0.3;
const UNDECLARED_OTHER: f64 = 0.6;

/// Scores a magnetic profile against the declared goods.
pub fn interpret(profile: &MagneticProfile, manifest: &Manifest) -> Interpretation {
    let shielded = |code, field: &str, why: String| Interpretation {
        weights: Weights::ZERO,
        ability: Ability::Shielded,
        findings: vec![Finding::new(code, field, why)],
    };
    let gradient = match Gradient::new(profile) {
        Ok(gradient) => gradient,
        Err((field, why)) => return shielded(FindingCode::MagneticUnusable, field, why),
    };
    if gradient.covered < COVERED_LEAST {
        let why = format!("{:.0} % of the container passed the sensors", 100.0 * gradient.covered);
        return shielded(FindingCode::MagneticIncomplete, "positions_mm", why);
    }
    let mut findings = Vec::new();
    let mut ability = Ability::Clear;
    if gradient.covered < COVERED_CLEAR || gradient.rows.len() < 2 {
        let detail = format!(
            "{:.0} % of the container passed {} sensors",
            100.0 * gradient.covered,
            gradient.rows.len()
        );
        findings.push(Finding::new(FindingCode::MagneticIncomplete, "sensors", detail));
        ability = Ability::Degraded;
    }
    let candidates = dipole::candidates(&gradient);
    let fits: Vec<Fit> = candidates.iter().map(dipole::Candidate::fit).collect();
    let (found, rest) = dipole::find(&gradient, &candidates);
    let misfit = rest.misfit().max(1.0);
    let mut blurs: Vec<f64> = fits.iter().map(|fit| fit.blur(misfit)).collect();
    blurs.sort_by(f64::total_cmp);
    let blur_in = |tenths: usize| blurs.get(blurs.len() * tenths / 10).copied().unwrap_or(f64::INFINITY);
    for (tenths, least) in [(5, BLUR_BLIND), (9, BLUR_DEGRADED)] {
        let blur = blur_in(tenths);
        if blur <= least {
            continue;
        }
        let detail = if blur.is_finite() {
            format!(
                "in {} % of the container, a dipole of {blur:.0} A m2 does not exceed the noise",
                100 - 10 * tenths
            )
        } else {
            format!(
                "in {} % of the container, the vehicle masks any signal",
                100 - 10 * tenths
            )
        };
        if tenths == 5 {
            return shielded(FindingCode::MagneticBlind, "sensors", detail);
        }
        findings.push(Finding::new(FindingCode::MagneticBlind, "sensors", detail));
        ability = Ability::Degraded;
    }
    let explains = goods::explained(manifest);
    let code = if explains == Explains::Everything {
        FindingCode::MagneticExplained
    } else {
        FindingCode::MagneticDipole
    };
    // A signal in only one sensor is an electrical spike or an object in the next lane.
    let counted = found
        .iter()
        .filter(|dipole| !dipole.one_row && dipole.size() >= MOMENT_LEAST);
    for (number, dipole) in counted.enumerate() {
        let [behind, across, height] = dipole.place;
        let side = if across < 0.0 { "right" } else { "left" };
        let detail = format!(
            "{:.1} A m2, {behind:.1} m from the front, {:.1} m {side} of centre, {height:.1} m up, power {:.0}",
            dipole.size(),
            across.abs(),
            dipole.power
        );
        findings.push(Finding::new(code, format!("dipole {}", number + 1), detail));
    }
    Interpretation {
        weights: weigh(explains, &ratios(&fits, misfit)),
        ability,
        findings,
    }
}

/// Returns, for each scale, the natural-log likelihood ratio of a dipole at any position versus none.
fn ratios(fits: &[Fit], misfit: f64) -> [f64; SCALES.len()] {
    SCALES.map(|scale| {
        let at_places: Vec<f64> = fits.iter().map(|fit| fit.log_ratio(scale, misfit)).collect();
        log_sum(&at_places) - (fits.len().max(1) as f64).ln()
    })
}

fn weigh(explains: Explains, ratios: &[f64; SCALES.len()]) -> Weights {
    let usual = match explains {
        Explains::Nothing => PLAIN,
        Explains::Some => SOME_IRON,
        Explains::Everything => return Weights::ZERO,
    };
    let of = |shares: Shares| {
        let none = 1.0 - shares.iter().sum::<f64>();
        let mut terms = vec![none.max(0.0).ln()];
        terms.extend(shares.iter().zip(ratios).map(|(share, ratio)| share.ln() + ratio));
        log_sum(&terms)
    };
    let usual = of(usual);
    let against = |hidden: f64, shares: Shares| {
        let ratio = log_sum(&[hidden.ln() + usual, (1.0 - hidden).ln() + of(shares)]) - usual;
        milli_decibans(ratio, -WEIGHT_CAP, WEIGHT_CAP)
    };
    Weights::ZERO
        .with(ThreatFamily::Weapons, against(WEAPONS_HIDDEN, WEAPONS))
        .with(ThreatFamily::Undeclared, against(UNDECLARED_OTHER, UNDECLARED_IRON))
}

#[cfg(test)]
mod tests;
