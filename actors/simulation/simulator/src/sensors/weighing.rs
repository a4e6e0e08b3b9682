//! Simulates the weighbridge, a weigh-in-motion axle scale.

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::Weighing;

use super::axles;
use crate::noise::SeededRng;
use crate::plan::Visit;

const RESOLUTION_KG: f64 = 20.0;
/// Share of weighings in which the vehicle's unladen mass is registered.
const VEHICLE_KNOWN_PERMILLE: u32 = 930;
/// Share of weighings that report an uncertainty.
const SIGMA_STATED_PERMILLE: u32 = 900;
/// Standard deviation of the vehicle's mass from its registered value, due to fuel, driver and belongings.
const VEHICLE_MASS_SD_KG: f64 = 90.0;
/// Share of weighings in which one axle reads zero because of a sensor failure.
const AXLE_DEAD_PERMILLE: u32 = 2;

pub(super) fn weigh(seed: u64, visit: &Visit) -> Weighing {
    let mut rng = SeededRng::for_reading(seed, &visit.equipment, Modality::Weighbridge, SampleNo(1));
    let truth = &visit.truth;
    let gross_kg = (truth.true_mass_g + truth.tare_mass_g + visit.truck.mass_g) as f64 / 1_000.0;
    // One driver in a hundred does not slow down for the scale.
    let speed_mm_s = if rng.chance(10) {
        rng.between(5_000, 12_000)
    } else {
        u64::from(visit.truck.speed_mm_s)
    } as u32;
    let sigma = relative_sigma(speed_mm_s);
    let measure =
        |rng: &mut SeededRng, kg: f64| libm::round(kg * (1.0 + sigma * rng.normal()) / RESOLUTION_KG) * RESOLUTION_KG;
    let gross_mass_kg = measure(&mut rng, gross_kg);
    let vehicle_kg = visit.truck.mass_g as f64 / 1_000.0 + VEHICLE_MASS_SD_KG * rng.normal();
    let vehicle_known = rng.chance(VEHICLE_KNOWN_PERMILLE);
    let sigma_stated = rng.chance(SIGMA_STATED_PERMILLE);
    // Every axle shares the relative error of the gross mass and also has an independent error.
    let error_factor = gross_mass_kg / gross_kg;
    let mut load_rng = SeededRng::for_pass(seed, &visit.equipment, Modality::Weighbridge);
    let mut axles_kg: Vec<u32> = axles::axle_loads_kg(visit, &mut load_rng)
        .into_iter()
        .map(|kg| {
            let axle_kg = kg * error_factor * (1.0 + 0.9 * sigma * load_rng.normal());
            (libm::round(axle_kg / RESOLUTION_KG) * RESOLUTION_KG).max(0.0) as u32
        })
        .collect();
    if load_rng.chance(AXLE_DEAD_PERMILLE) {
        let dead = load_rng.below(axles_kg.len() as u64) as usize;
        if let Some(axle) = axles_kg.get_mut(dead) {
            *axle = 0;
        }
    }
    Weighing {
        gross_mass_kg: gross_mass_kg as i64,
        vehicle_mass_kg: vehicle_known.then(|| libm::round(vehicle_kg / 10.0) as i64 * 10),
        sigma_kg: sigma_stated.then(|| libm::ceil(sigma * gross_mass_kg) as u32),
        speed_mm_s,
        axles_kg,
    }
}

/// Returns the standard deviation relative to the mass, interpolated linearly by speed.
///
/// Published 95 % limits are 0.2 to 0.5 % at 2 to 5 km/h, 1 to 2 % at 10 to 30 km/h and 6 % at road speed. The standard
/// deviation is half the limit.
fn relative_sigma(speed_mm_s: u32) -> f64 {
    const POINTS: [(f64, f64); 5] = [
        (560.0, 0.001),
        (1_390.0, 0.002_5),
        (2_780.0, 0.005),
        (8_330.0, 0.01),
        (22_000.0, 0.03),
    ];
    let speed = f64::from(speed_mm_s);
    if speed <= POINTS[0].0 {
        return POINTS[0].1;
    }
    POINTS
        .windows(2)
        .find(|pair| speed <= pair[1].0)
        .map_or(POINTS[4].1, |pair| {
            let fraction = (speed - pair[0].0) / (pair[1].0 - pair[0].0);
            pair[0].1 + (pair[1].1 - pair[0].1) * fraction
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weighing_error_grows_with_speed() {
        let sigmas = [0, 560, 1_000, 1_390, 2_780, 8_330, 22_000, 40_000].map(relative_sigma);
        assert!(sigmas.is_sorted(), "{sigmas:?}");
        assert_eq!(sigmas[0], 0.001);
        assert_eq!(sigmas[4], 0.005);
        assert_eq!(sigmas[7], 0.03);
    }
}
