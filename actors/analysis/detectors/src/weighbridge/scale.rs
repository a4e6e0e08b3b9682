//! The scale's accuracy, and the tares subtracted from its reading: tractor, chassis and container.

use portcullis_documents::tare;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::Weighing;

/// Weighings above this speed are too inaccurate to be of much use.
pub const SPEED_MAX_KMH: f64 = 30.0;

/// The relative error of the gross mass that 95 % of weighings stay within, as `(speed in km/h, error)` points. Each
/// point assumes a scale designed for that speed, and speeds in between are interpolated linearly. The limits are OIML
/// R 134-1 accuracy classes 0.2 (static), 0.5 (walking pace), 1 (10 km/h) and 2 (30 km/h). The 6 % at road speed lies
/// between COST 323 classes A(5) and B+(7).
///
/// Braking and acceleration shift load between axles and bounce the body. They are not modelled because readings do not
/// report them.
const ERROR_LIMITS: [(f64, f64); 5] = [(0.0, 0.002), (5.0, 0.005), (10.0, 0.01), (30.0, 0.02), (80.0, 0.06)];

/// Ratio of axle error to gross mass error. COST 323 allows 8 % for an axle where it allows 5 % for the vehicle.
pub(super) const AXLE_ERROR_FACTOR: f64 = 1.6;

/// A mass to subtract from the reading, with its standard deviation.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Tare {
    pub(super) kg: f64,
    pub(super) sigma_kg: f64,
}

pub(super) fn speed_kmh(weighing: &Weighing) -> f64 {
    f64::from(weighing.speed_mm_s) * 0.0036
}

/// Returns the relative standard deviation of the gross mass at a speed: half the 95 % error limit.
pub(super) fn relative_sigma(kmh: f64) -> f64 {
    let [.., (_, largest_error)] = ERROR_LIMITS;
    ERROR_LIMITS
        .windows(2)
        .find_map(|pair| match pair {
            [(from, low), (to, high)] if kmh <= *to => Some(low + (high - low) * (kmh - from) / (to - from)),
            _ => None,
        })
        .unwrap_or(largest_error)
        / 2.0
}

/// Returns the standard deviation reported by the scale, or else one derived from the speed.
pub(super) fn sigma_kg(weighing: &Weighing) -> f64 {
    weighing.sigma_kg.map_or(
        relative_sigma(speed_kmh(weighing)) * weighing.gross_mass_kg as f64,
        f64::from,
    )
}

/// Estimates the mass of tractor and chassis from the axle count. The assumed values follow manufacturers' data sheets:
/// two-axle tractors weigh 7 to 8.5 t, three-axle tractors 9 to 10 t, and container chassis 4 to 6 t.
pub(super) fn typical_vehicle_tare(axles: usize) -> Tare {
    let (kg, sigma_kg) = match axles {
        3 => (11_000.0, 1_200.0),
        4 => (12_500.0, 1_100.0),
        5 => (14_200.0, 1_000.0),
        6 => (16_200.0, 1_200.0),
        _ => (f64::from(super::ASSUMED_VEHICLE_KG), 1_500.0),
    };
    Tare { kg, sigma_kg }
}

/// Returns the mass of tractor and chassis. If it is reported, the remaining error is mostly fuel and the driver.
pub(super) fn vehicle_tare(weighing: &Weighing) -> Tare {
    weighing
        .vehicle_mass_kg
        .map_or(typical_vehicle_tare(weighing.axles_kg.len()), |kg| Tare {
            kg: kg as f64,
            sigma_kg: 150.0,
        })
}

/// Returns the declared container tare, or else the typical one for its length.
pub(super) fn container_tare(manifest: &Manifest) -> Tare {
    let estimate = tare::estimate(manifest);
    Tare {
        kg: estimate.mass_g as f64 / 1_000.0,
        sigma_kg: estimate.sigma_g as f64 / 1_000.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_grows_with_speed() {
        let sigmas = [0.0, 2.0, 5.0, 10.0, 30.0, 80.0, 120.0].map(relative_sigma);
        assert!(sigmas.is_sorted(), "{sigmas:?}");
        assert_eq!(
            [sigmas[0], sigmas[2], sigmas[3], sigmas[4], sigmas[6]],
            [0.001, 0.0025, 0.005, 0.01, 0.03]
        );
    }

    #[test]
    fn more_axles_mean_a_heavier_vehicle() {
        let masses = [3, 4, 5, 6].map(|axles| typical_vehicle_tare(axles).kg);
        assert!(masses.is_sorted());
    }
}
