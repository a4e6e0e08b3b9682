//! Simulates the magnetometer arch: eight total-field sensors on two posts, one on each side of the lane.
//!
//! Iron is modelled as many small magnetic dipoles, and each sensor measures the magnitude of the vector sum of all
//! fields. The moment of goods depends on their commodity code. The container is a set of panels, and the tractor is a
//! few large dipoles.

use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{MagneticProfile, MagneticSensor};

use crate::noise::SeededRng;
use crate::plan::Visit;

/// The Earth's magnetic field at the port along each lane axis, in picotesla.
const EARTH_FIELD_PT: [f64; 3] = [17_500_000.0, 3_000_000.0, -45_500_000.0];
/// Lateral offsets of the posts from the lane's centre line.
const POST_OFFSETS_MM: [i32; 2] = [-2_150, 2_150];
const SENSOR_HEIGHTS_MM: [i32; 4] = [900, 1_900, 2_900, 3_900];
/// Noise per sample. Higher than the sensors' own noise because trucks shake the ground.
const NOISE_PT: f64 = 300.0;
/// Distance that the container travels between samples.
const STEP_MM: i32 = 110;
/// Distance sampled before the container reaches the posts and after it clears them.
const MARGIN_MM: i32 = 1_800;
/// Height of the container's floor above the road.
const FLOOR_M: f64 = 1.25;
/// Inner height of the container.
const HEIGHT_M: f64 = 2.4;
/// Half the inner width of the container.
const HALF_WIDTH_M: f64 = 1.1;
/// Magnetic moment of weapons or machinery in the Earth's field, including the remanence of iron parts, in A·m²/kg.
const WEAPON_MOMENT_PER_KG: f64 = 0.05;

/// A piece of iron. Its position is in metres behind the container's front, to the left and above the road. Its moment
/// is in A·m².
#[derive(Debug, Clone, Copy)]
struct Dipole {
    position: [f64; 3],
    moment: [f64; 3],
}

/// Returns a moment along the Earth's field plus a remanent component in a random direction.
fn random_moment(rng: &mut SeededRng, magnitude: f64, remanent: f64) -> [f64; 3] {
    let strength = libm::sqrt(
        EARTH_FIELD_PT
            .iter()
            .map(|component| component * component)
            .sum::<f64>(),
    );
    EARTH_FIELD_PT.map(|component| magnitude * (component / strength + remanent * rng.normal()))
}

/// Returns the magnetic moment of goods with this commodity code, in A·m²/kg.
fn goods_moment_per_kg(code: &str) -> f64 {
    match code.get(..2) {
        Some("72" | "73" | "82") => 0.06,
        Some("84" | "86" | "87" | "93") => 0.04,
        Some("85" | "94" | "40") => 0.004,
        Some("95" | "83") => 0.001,
        _ => 0.0,
    }
}

fn vehicle_dipoles(seed: u64, visit: &Visit) -> Vec<Dipole> {
    let mut rng = SeededRng::for_pass(seed, &visit.equipment, Modality::Magnetometer);
    let length = container_length_m(visit);
    let mut dipoles = Vec::new();
    // The tractor's engine, axles and fifth wheel, ahead of the container.
    for (behind_front_m, height, moment_magnitude) in [(-3.6, 1.1, 160.0), (-2.6, 0.9, 120.0), (-1.4, 0.9, 80.0)] {
        let position = [behind_front_m + rng.range(-0.2, 0.2), 0.0, height];
        let moment = random_moment(&mut rng, moment_magnitude, 0.3);
        dipoles.push(Dipole { position, moment });
    }
    let frame_moment = random_moment(&mut rng, 120.0, 0.2);
    // Floor, roof and wall panels have a common magnetisation, with a small variation from bending.
    let panels = 30_u32;
    let wall_moment = random_moment(&mut rng, 110.0, 0.2);
    for number in 0..panels {
        let behind_front_m = length * (f64::from(number) + 0.5) / f64::from(panels);
        let share = 1.0 / f64::from(panels);
        dipoles.push(Dipole {
            position: [behind_front_m, 0.0, 0.95],
            moment: frame_moment.map(|component| component * share),
        });
        for (across, height) in [
            (-HALF_WIDTH_M - 0.1, FLOOR_M + 1.2),
            (HALF_WIDTH_M + 0.1, FLOOR_M + 1.2),
            (0.0, FLOOR_M + HEIGHT_M + 0.1),
        ] {
            let variation = 0.03 * rng.normal();
            dipoles.push(Dipole {
                position: [behind_front_m, across, height],
                moment: wall_moment.map(|component| component * share / 3.0 * (1.0 + variation)),
            });
        }
    }
    let random_position = |rng: &mut SeededRng, min_height: f64| {
        [
            rng.range(0.8, (length - 0.8).max(0.9)),
            rng.range(-0.8, 0.8),
            FLOOR_M + rng.range(min_height, 1.8),
        ]
    };
    for item in &visit.announcement.manifest.goods {
        let kg = item.gross_mass_g.unwrap_or(0) as f64 / 1_000.0;
        let moment_magnitude = kg * goods_moment_per_kg(&item.commodity_code);
        if moment_magnitude > 0.0 {
            for _ in 0..20 {
                let position = random_position(&mut rng, 0.2);
                let moment = random_moment(&mut rng, moment_magnitude / 20.0, 0.5);
                dipoles.push(Dipole { position, moment });
            }
        }
    }
    for hidden in &visit.truth.concealed {
        let kg = hidden.mass_g as f64 / 1_000.0;
        let iron_fraction = match hidden.family {
            ThreatFamily::Weapons => 0.7,
            ThreatFamily::Nuclear => 0.1,
            ThreatFamily::Undeclared if rng.chance(300) => 0.5,
            _ => 0.0,
        };
        if iron_fraction > 0.0 {
            let position = random_position(&mut rng, 0.1);
            let moment = random_moment(&mut rng, kg * iron_fraction * WEAPON_MOMENT_PER_KG, 0.8);
            dipoles.push(Dipole { position, moment });
        }
    }
    dipoles
}

fn container_length_m(visit: &Visit) -> f64 {
    f64::from(visit.truck.box_to_mm.saturating_sub(visit.truck.box_from_mm)) / 1_000.0
}

/// Simulates the magnetic profile of one pass.
pub(super) fn simulate_profile(seed: u64, visit: &Visit) -> MagneticProfile {
    let poles: Vec<Pole> = vehicle_dipoles(seed, visit).iter().flat_map(Dipole::poles).collect();
    let mut rng = SeededRng::for_reading(seed, &visit.equipment, Modality::Magnetometer, SampleNo(1));
    let box_length_mm = visit.truck.box_to_mm.saturating_sub(visit.truck.box_from_mm);
    let steps = (box_length_mm as i32 + 2 * MARGIN_MM) / STEP_MM;
    let positions_mm: Vec<i32> = (0..=steps).map(|step| step * STEP_MM - MARGIN_MM).collect();
    let front_positions_m: Vec<f64> = positions_mm.iter().map(|mm| f64::from(*mm) / 1_000.0).collect();
    // Trains and cranes cause drift that is common to all sensors.
    let mut wander = 0.0;
    let drift: Vec<f64> = positions_mm
        .iter()
        .map(|_| {
            wander = 0.97 * wander + 1_500.0 * rng.normal();
            wander
        })
        .collect();
    let mut sensors = Vec::new();
    for y_mm in POST_OFFSETS_MM {
        for z_mm in SENSOR_HEIGHTS_MM {
            let offset = 30_000.0 * rng.normal();
            let sensor = [f64::from(y_mm) / 1_000.0, f64::from(z_mm) / 1_000.0];
            let field_pt = field_magnitudes(sensor, &front_positions_m, &poles)
                .iter()
                .zip(&drift)
                .map(|(magnitude, drift)| {
                    let value = magnitude + offset + drift + NOISE_PT * rng.normal();
                    libm::round(value) as i64
                })
                .collect();
            sensors.push(MagneticSensor {
                x_mm: 0,
                y_mm,
                z_mm,
                noise_pt: NOISE_PT as u32,
                field_pt,
            });
        }
    }
    MagneticProfile {
        earth_pt: EARTH_FIELD_PT.map(|component| component as i32),
        box_length_mm,
        positions_mm,
        sensors,
    }
}

/// One pole of a [`Dipole`], in the same coordinates. `strength` is its field at one metre, in picotesla.
#[derive(Debug, Clone, Copy)]
struct Pole {
    position: [f64; 3],
    strength: f64,
}

impl Dipole {
    /// Splits the dipole into two opposite poles 10 cm apart. Yields nothing if the moment is zero.
    fn poles(&self) -> impl Iterator<Item = Pole> + use<> {
        const POLE_SEPARATION_M: f64 = 0.1;
        let Self { position, moment } = *self;
        let moment_magnitude = libm::sqrt(moment.iter().map(|component| component * component).sum::<f64>());
        let ends = [-0.5, 0.5].into_iter().filter(move |_| moment_magnitude > 0.0);
        ends.map(move |end| Pole {
            position: std::array::from_fn(|axis| {
                position[axis]
                    + end * POLE_SEPARATION_M * moment[axis] / moment_magnitude * CONTAINER_TO_LANE_SIGNS[axis]
            }),
            strength: 1e5 * 2.0 * end * moment_magnitude / POLE_SEPARATION_M,
        })
    }
}

/// Returns the field magnitude at a sensor, in picotesla, for each position of the container's front in `fronts`.
///
/// `sensor` is the lateral offset and height. The field is the Earth's field plus the inverse-square field of every
/// pole.
fn field_magnitudes(sensor: [f64; 2], fronts: &[f64], poles: &[Pole]) -> Vec<f64> {
    let mut field = vec![EARTH_FIELD_PT; fronts.len()];
    for pole in poles {
        let across = sensor[0] - pole.position[1];
        let above = sensor[1] - pole.position[2];
        for (field, front) in field.iter_mut().zip(fronts) {
            // The container's x axis points against the direction of travel.
            let along = pole.position[0] - front;
            let distance_squared = along * along + across * across + above * above;
            let strength = pole.strength / (distance_squared * libm::sqrt(distance_squared));
            field[0] += strength * along;
            field[1] += strength * across;
            field[2] += strength * above;
        }
    }
    let magnitude = |field: [f64; 3]| libm::sqrt(field.iter().map(|component| component * component).sum::<f64>());
    field.into_iter().map(magnitude).collect()
}

/// Signs that convert container axes, where x runs from front to rear, to lane axes.
const CONTAINER_TO_LANE_SIGNS: [f64; 3] = [-1.0, 1.0, 1.0];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pole_pair_approximates_dipole_field() {
        let dipole = Dipole {
            position: [5.0, 0.0, 2.0],
            moment: [0.0, 0.0, 10.0],
        };
        // The on-axis dipole field is 2·(μ0/4π)·m/r³. It points up, so it weakens the Earth's downward component.
        let poles: Vec<Pole> = dipole.poles().collect();
        let field_above = field_magnitudes([0.0, 4.0], &[5.0], &poles)[0];
        let expected = libm::sqrt(
            EARTH_FIELD_PT[0] * EARTH_FIELD_PT[0]
                + EARTH_FIELD_PT[1] * EARTH_FIELD_PT[1]
                + (EARTH_FIELD_PT[2] + 1e5 * 2.0 * 10.0 / 8.0) * (EARTH_FIELD_PT[2] + 1e5 * 2.0 * 10.0 / 8.0),
        );
        assert!((field_above - expected).abs() < 2_000.0, "{field_above} {expected}");
    }
}
