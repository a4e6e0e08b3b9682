//! Models the iron of the vehicle and the container as dipoles with known positions and unknown moments.

use super::gradient::Gradient;
use super::nuisance::Columns;

/// Returns the sensor response columns for each of the vehicle's iron parts.
pub(super) fn columns(gradient: &Gradient) -> Vec<Columns> {
    /// Heights above the road. The engine is at chassis height.
    const LOW: f64 = 1.0;
    const MIDDLE: f64 = 2.5;
    const ROOF: f64 = 3.8;
    /// Number of dipoles used to model the floor, the roof and each wall.
    const PARTS: u32 = 24;
    let mut columns = Vec::new();
    for place in [
        [-3.0, 0.0, LOW],
        [-1.5, 0.0, LOW],
        [0.0, 0.0, MIDDLE],
        [gradient.length, 0.0, MIDDLE],
        [gradient.length + 0.5, 0.0, LOW],
    ] {
        columns.push(gradient.dipole(place));
    }
    for (across, height) in [(0.0, LOW), (-1.2, MIDDLE), (1.2, MIDDLE), (0.0, ROOF)] {
        let along = |part: u32| gradient.length * (f64::from(part) + 0.5) / f64::from(PARTS);
        let mut side: Columns = gradient.dipole([along(0), across, height]);
        for part in 1..PARTS {
            let dipole = gradient.dipole([along(part), across, height]);
            for (sums, values) in side.iter_mut().flatten().zip(dipole.iter().flatten()) {
                *sums += values;
            }
        }
        columns.push(side);
    }
    columns
}
