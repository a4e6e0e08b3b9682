//! Computes the axle loads of an articulated truck from the balance of moments.
//!
//! A two-axle tractor pulls a three-axle chassis. The load rests on the kingpin and the trailer axles, and the kingpin
//! rests on the tractor's axles. Lengths are in metres, masses in kilograms.

use crate::noise::SeededRng;
use crate::plan::Visit;

const TRACTOR_WHEELBASE_M: f64 = 3.75;
/// Distance of the kingpin ahead of the tractor's rear axle.
const KING_PIN_LEAD_M: f64 = 0.6;
/// The tractor's share of the vehicle mass.
const TRACTOR_SHARE: f64 = 0.56;
/// The share of the tractor's mass that rests on its front axle.
const TRACTOR_FRONT_SHARE: f64 = 0.7;
/// Measured from the road. Determines the load transfer under braking.
const CENTRE_OF_MASS_HEIGHT_M: f64 = 1.9;
/// Standard deviation of the truck's braking or acceleration on the weighbridge, in m/s².
const BRAKING_SD_M_S2: f64 = 0.12;
const GRAVITY_M_S2: f64 = 9.81;
/// Share of containers that are loaded unevenly.
const UNEVEN_LOAD_PERMILLE: u32 = 60;

/// Chassis geometry relative to the kingpin.
struct Chassis {
    /// Distance from the kingpin to the middle trailer axle.
    wheelbase_m: f64,
    /// Distance of the container's front ahead of the kingpin; negative if behind.
    front_overhang_m: f64,
}

/// Returns the loads on the five axles, from front to rear.
pub(super) fn axle_loads_kg(visit: &Visit, rng: &mut SeededRng) -> [f64; 5] {
    let length_m = f64::from(visit.truck.box_to_mm.saturating_sub(visit.truck.box_from_mm)) / 1_000.0;
    let chassis = if length_m < 9.0 {
        Chassis {
            wheelbase_m: rng.range(4.3, 5.2),
            front_overhang_m: rng.range(-0.4, 0.1),
        }
    } else {
        Chassis {
            wheelbase_m: rng.range(7.7, 8.4),
            front_overhang_m: rng.range(0.8, 1.2),
        }
    };
    let vehicle = visit.truck.mass_g as f64 / 1_000.0;
    let (tractor, trailer) = (vehicle * TRACTOR_SHARE, vehicle * (1.0 - TRACTOR_SHARE));
    let behind_pin = |behind_box_front_m: f64| behind_box_front_m - chassis.front_overhang_m;
    let mut loads = vec![
        (trailer, 0.68 * chassis.wheelbase_m),
        (visit.truth.tare_mass_g as f64 / 1_000.0, behind_pin(length_m / 2.0)),
    ];
    let concealed: f64 = visit.truth.concealed.iter().map(|c| c.mass_g as f64 / 1_000.0).sum();
    let goods = (visit.truth.true_mass_g as f64 / 1_000.0 - concealed).max(0.0);
    let relative_offset_sd = if rng.chance(UNEVEN_LOAD_PERMILLE) { 0.12 } else { 0.035 };
    let goods_centre_m = length_m * (0.5 + (relative_offset_sd * rng.normal()).clamp(-0.3, 0.3));
    loads.push((goods, behind_pin(goods_centre_m)));
    // Hastily hidden contraband lies just inside the doors.
    let concealed_position_m = if rng.chance(500) {
        length_m - 0.8
    } else {
        rng.range(0.8, length_m - 0.8)
    };
    loads.push((concealed, behind_pin(concealed_position_m)));
    let static_trailer_axles_kg: f64 = loads
        .iter()
        .map(|(kg, behind_pin_m)| kg * behind_pin_m / chassis.wheelbase_m)
        .sum();
    let total_kg: f64 = loads.iter().map(|(kg, _)| kg).sum();
    // Braking presses the front down and lifts the rear.
    let braking = BRAKING_SD_M_S2 * rng.normal() / GRAVITY_M_S2;
    let load_transfer_kg = total_kg * braking * CENTRE_OF_MASS_HEIGHT_M / chassis.wheelbase_m;
    let (rear, king_pin_kg) = (
        static_trailer_axles_kg - load_transfer_kg,
        total_kg - static_trailer_axles_kg + load_transfer_kg,
    );
    let front = tractor * TRACTOR_FRONT_SHARE + king_pin_kg * KING_PIN_LEAD_M / TRACTOR_WHEELBASE_M;
    let drive_axle_kg = tractor + king_pin_kg - front;
    // The suspension distributes the load slightly unevenly over the three trailer axles.
    let imbalance = 0.02 * rng.normal();
    let trailer_axle_load = |relative_excess: f64| rear * (1.0 + relative_excess) / 3.0;
    [
        front,
        drive_axle_kg,
        trailer_axle_load(imbalance),
        trailer_axle_load(0.0),
        trailer_axle_load(-imbalance),
    ]
    .map(|kg| kg.max(0.0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{PortOptions, PortPlan};

    #[test]
    fn axle_loads_sum_to_gross_mass_and_every_axle_is_loaded() {
        let plan = PortPlan::new(3, 400, PortOptions::for_terminal("T").unwrap());
        let mut rng = SeededRng::for_visit(3, "test", 0);
        for visit in plan.visits() {
            let loads = axle_loads_kg(visit, &mut rng);
            let truth = &visit.truth;
            let gross = (truth.true_mass_g + truth.tare_mass_g + visit.truck.mass_g) as f64 / 1_000.0;
            assert!((loads.iter().sum::<f64>() - gross).abs() < 1.0, "{loads:?} of {gross}");
            assert!(loads.iter().all(|kg| *kg > 500.0), "{loads:?}");
        }
    }
}
