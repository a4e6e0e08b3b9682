//! Derives evidence of undeclared goods from the measured versus declared mass and from the load's position.
//!
//! # Mass model
//! The mass of the goods is the scale reading minus the tractor, chassis and empty container. The error is Gaussian,
//! with the standard deviation reported by the scale or else derived from the speed (`scale`).
//! - *As declared*: most declarations are correct within a few percent (France tolerates 5 % for the verified gross
//!   mass), some are far off (up to 20 % of containers were misdeclared before verification became mandatory), and a
//!   few are clerical errors.
//! - *Undeclared goods*: a third of cases are too light to detect, and half add 50 kg to 12 t (log-uniform). In the
//!   rest, goods were removed or substituted and the load is underweight.
//!
//! No scale can detect 50 kg in 14 t, so the weight of evidence is then close to zero. A difference beyond the model's
//! range is clamped to that range and never counts as evidence of compliance. An impossible declared mass or tare is
//! ignored, because it must be in another unit of measurement or covers a whole consignment.
//!
//! A mass that is declared only for several containers together is an upper bound. A load above it is compared with it.
//! A load within it is no evidence either way, and the ledger adds it to those of the other containers.
//!
//! # Axles
//! If the axle loads add up to the gross mass, they give the load's position. A heavy end is weak evidence of
//! undeclared goods (`axles`). Exceeding a legal limit or the container's rating produces a finding for the officer,
//! but is not evidence of a threat.

mod axles;
mod mass;
mod scale;

use portcullis_documents::tare;
use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::Weighing;

use self::axles::{AxleCheck, AxleLoads, ChassisGeometry};
use self::scale::{Tare, container_tare, sigma_kg, speed_kmh, vehicle_tare};
use crate::interpretation::{Interpretation, WEIGHT_CAP, milli_decibans};

pub(crate) use self::mass::log_likelihood_ratio;
pub use self::scale::SPEED_MAX_KMH;

/// Name and version of this interpreter.
pub const VERSION: &str = "weighbridge-gaussian/4";

/// Maximum plausible gross mass of a truck on a port lane.
pub const GROSS_MAX_KG: i64 = 80_000;
/// The mass of tractor and chassis if a weighing gives neither that mass nor the axles.
pub const ASSUMED_VEHICLE_KG: u32 = 15_000;

/// Gross mass rating of most containers (ISO 668, amendment 1 of 2005).
const RATING_USUAL_KG: f64 = 30_480.0;
/// Maximum gross mass rating of any container (ISO 668, amendment 2 of 2016).
const RATING_MAX_KG: f64 = 36_000.0;
/// Assumed standard deviation due to wood, lashings and water left in an empty container.
const DUNNAGE_SIGMA_KG: f64 = 80.0;

/// Compares a weighing with what the manifest declares.
pub fn interpret(weighing: &Weighing, manifest: &Manifest) -> Interpretation {
    let mut findings = Vec::new();
    if let Some(reason) = invalid_reason(weighing) {
        findings.push(Finding::typed(FindingCode::WeighingImpossible, "gross_mass_kg", reason));
        return Interpretation {
            weights: Weights::ZERO,
            // `Shielded` means inconclusive.
            ability: DetectionCapability::Shielded,
            findings,
        };
    }
    let mut ability = DetectionCapability::Clear;
    let speed = speed_kmh(weighing);
    if speed > SPEED_MAX_KMH {
        let detail = detail!(
            "weighing-too-fast",
            speed_kmh = Value::fixed(speed, 0),
            limit_kmh = Value::fixed(SPEED_MAX_KMH, 0)
        );
        findings.push(Finding::typed(FindingCode::WeighingTooFast, "speed_mm_s", detail));
        ability = DetectionCapability::Degraded;
    }
    let (axle_loads, extra_sigma_kg, axle_finding) = assess_axles(AxleCheck::from_weighing(weighing));
    if let Some(axle_finding) = axle_finding {
        findings.push(axle_finding);
        ability = DetectionCapability::Degraded;
    }
    if let Some(detail) = axle_loads.as_ref().and_then(AxleLoads::describe_overload) {
        findings.push(Finding::typed(FindingCode::AxleOverloaded, "axles_kg", detail));
    }
    let (vehicle, container) = (vehicle_tare(weighing), container_tare(manifest));
    let container_gross_sigma = sigma_kg(weighing).hypot(vehicle.sigma_kg).hypot(extra_sigma_kg);
    let container_gross_kg = weighing.gross_mass_kg as f64 - vehicle.kg;
    findings.extend(check_container_rating(container_gross_kg, container_gross_sigma));
    let goods_kg = container_gross_kg - container.kg;
    let dunnage_sigma_kg = if manifest.empty { DUNNAGE_SIGMA_KG } else { 0.0 };
    let sigma = container_gross_sigma.hypot(container.sigma_kg).hypot(dunnage_sigma_kg);
    let bound_g = manifest.mass_bound_g().filter(|_| manifest.declared_mass_g().is_none());
    let declared_kg = match bound_g.map_or_else(
        || declared_kg(manifest),
        |grams| exceeded_bound_kg(grams, goods_kg, sigma),
    ) {
        Ok(kg) => kg,
        Err(finding) => {
            findings.push(finding);
            return Interpretation {
                weights: Weights::ZERO,
                ability: DetectionCapability::Degraded,
                findings,
            };
        }
    };
    if let Some(grams) = manifest.tare_mass_g.filter(|grams| !tare::is_plausible(*grams)) {
        let detail = detail!(
            "weighing-tare-implausible",
            tare_kg = grams / 1_000,
            assumed_kg = Value::fixed(container.kg, 0)
        );
        // "Not weighed" means that the input was not used as evidence. It does not refer to the scale.
        findings.push(Finding::typed(FindingCode::InputNotWeighed, "tare_mass_g", detail));
    }
    if weighing.vehicle_mass_kg.is_none() {
        let axles = weighing.axles_kg.len();
        let detail = detail!(
            "weighing-vehicle-mass-assumed",
            axles,
            assumed_kg = Value::fixed(vehicle.kg, 0)
        );
        findings.push(Finding::typed(FindingCode::ElementMissing, "vehicle_mass_kg", detail));
        ability = DetectionCapability::Degraded;
    }
    let mismatch = mass_mismatch(goods_kg, declared_kg, sigma).map(|finding| match bound_g {
        Some(_) => Finding::typed(
            finding.code,
            "gross_mass_g",
            detail!("weighing-over-bill", comparison = finding.to_detail()),
        ),
        None => finding,
    });
    let excess = goods_kg - declared_kg;
    let clamped_excess = mass::clamp_to_model_range(excess, declared_kg);
    let mass_log_ratio = match mismatch.is_some() && clamped_excess != excess {
        true => log_likelihood_ratio(clamped_excess, declared_kg, sigma).max(0.0),
        false => log_likelihood_ratio(excess, declared_kg, sigma),
    };
    findings.extend(mismatch);
    let (position_log_ratio, finding) = assess_position(axle_loads.as_ref(), goods_kg, container, manifest);
    findings.extend(finding);
    let weight = milli_decibans(mass_log_ratio + position_log_ratio, -WEIGHT_CAP, WEIGHT_CAP);
    Interpretation {
        weights: Weights::ZERO.with_weight(ThreatFamily::Undeclared, weight),
        ability,
        findings,
    }
}

/// Returns the container tare subtracted from a weighing, in grams: the declared tare, or else the typical one for its
/// length.
pub fn tare_g(manifest: &Manifest) -> u64 {
    tare::estimate(manifest).mass_g
}

/// Returns the declared mass of the goods, or a finding that explains why it is unusable.
fn declared_kg(manifest: &Manifest) -> Result<f64, Finding> {
    let detail = match manifest.declared_mass_g().map(|grams| grams as f64 / 1_000.0) {
        Some(kg) if kg > GROSS_MAX_KG as f64 => {
            detail!("weighing-declared-mass-implausible", declared_kg = Value::fixed(kg, 0))
        }
        Some(kg) if kg > 0.0 => return Ok(kg),
        _ if manifest.empty => return Ok(0.0),
        _ => detail!("weighing-declared-mass-missing"),
    };
    Err(Finding::typed(FindingCode::MassUnknown, "gross_mass_g", detail))
}

/// Returns the bound if the goods exceed it, or else a finding that records their mass.
fn exceeded_bound_kg(bound_g: u64, goods_kg: f64, sigma: f64) -> Result<f64, Finding> {
    let bound_kg = bound_g as f64 / 1_000.0;
    if goods_kg > bound_kg && mass_mismatch(goods_kg, bound_kg, sigma).is_some() {
        return Ok(bound_kg);
    }
    let [measured_kg, sigma_kg, bound_kg] = [goods_kg.max(0.0), sigma, bound_kg].map(|kg| Value::fixed(kg, 0));
    let detail = detail!("weighing-within-bill", measured_kg, sigma_kg, bound_kg);
    Err(Finding::typed(FindingCode::MassUnknown, "gross_mass_g", detail))
}

fn invalid_reason(weighing: &Weighing) -> Option<Detail> {
    let gross = weighing.gross_mass_kg;
    if gross <= 0 || gross > GROSS_MAX_KG {
        return Some(detail!(
            "weighing-gross-out-of-range",
            gross_kg = gross,
            max_kg = GROSS_MAX_KG
        ));
    }
    match weighing.vehicle_mass_kg {
        Some(vehicle) if vehicle < 0 || vehicle > gross => Some(detail!(
            "weighing-vehicle-mass-inconsistent",
            vehicle_kg = vehicle,
            gross_kg = gross
        )),
        _ => None,
    }
}

/// Returns the usable axle loads, the extra uncertainty of the gross mass in kilograms, and a finding if the loads are
/// invalid.
fn assess_axles(axles: AxleCheck) -> (Option<AxleLoads>, f64, Option<Finding>) {
    match axles {
        AxleCheck::None => (None, 0.0, None),
        AxleCheck::Consistent(loads) => (Some(loads), 0.0, None),
        AxleCheck::Implausible(detail) => {
            let finding = Finding::typed(FindingCode::AxleSilent, "axles_kg", detail);
            (None, 0.0, Some(finding))
        }
        AxleCheck::SumMismatch(difference_kg) => {
            let detail = detail!(
                "weighing-axle-sum-differs",
                difference_kg = Value::signed(difference_kg, 0)
            );
            let finding = Finding::typed(FindingCode::AxlesDiffer, "axles_kg", detail);
            // Either the sum or the gross mass could be the wrong value.
            (None, difference_kg.abs() / 2.0, Some(finding))
        }
    }
}

fn check_container_rating(container_gross_kg: f64, sigma: f64) -> Option<Finding> {
    let lower_bound = container_gross_kg - 2.0 * sigma;
    let gross_kg = Value::fixed(container_gross_kg, 0);
    let detail = if lower_bound > RATING_MAX_KG {
        detail!(
            "weighing-over-maximum-rating",
            gross_kg,
            rating_kg = Value::fixed(RATING_MAX_KG, 0)
        )
    } else if lower_bound > RATING_USUAL_KG {
        detail!(
            "weighing-over-usual-rating",
            gross_kg,
            rating_kg = Value::fixed(RATING_USUAL_KG, 0)
        )
    } else {
        return None;
    };
    Some(Finding::typed(FindingCode::MassOverRating, "gross_mass_kg", detail))
}

fn mass_mismatch(goods_kg: f64, declared_kg: f64, sigma: f64) -> Option<Finding> {
    let excess = goods_kg - declared_kg;
    let tolerance = (3.0 * sigma).max(0.05 * declared_kg);
    let code = if excess > tolerance {
        FindingCode::MassOverDeclared
    } else if excess < -tolerance {
        FindingCode::MassUnderDeclared
    } else {
        return None;
    };
    let detail = detail!(
        "weighing-mass-differs",
        measured_kg = Value::fixed(goods_kg, 0),
        declared_kg = Value::fixed(declared_kg, 0),
        sigma_kg = Value::fixed(sigma, 0)
    );
    Some(Finding::typed(code, "gross_mass_g", detail))
}

/// Returns the natural-log likelihood ratio of the load's position, and a finding if it is far off centre.
fn assess_position(
    loads: Option<&AxleLoads>,
    goods_kg: f64,
    container: Tare,
    manifest: &Manifest,
) -> (f64, Option<Finding>) {
    let geometry = ChassisGeometry::for_size_type(&manifest.size_type);
    let Some((loads, geometry)) = loads.zip(geometry).filter(|_| !manifest.empty) else {
        return (0.0, None);
    };
    let Some(offset) = loads.load_offset(goods_kg, container, geometry) else {
        return (0.0, None);
    };
    let finding = offset.is_uneven(geometry).then(|| {
        let (offset_m, sigma_m) = (Value::fixed(offset.metres.abs(), 1), Value::fixed(offset.sigma_m, 1));
        let detail = if offset.metres > 0.0 {
            detail!("weighing-load-towards-doors", offset_m, sigma_m)
        } else {
            detail!("weighing-load-towards-front", offset_m, sigma_m)
        };
        Finding::typed(FindingCode::LoadUneven, "axles_kg", detail)
    });
    (offset.log_ratio(geometry), finding)
}

#[cfg(test)]
mod tests;
