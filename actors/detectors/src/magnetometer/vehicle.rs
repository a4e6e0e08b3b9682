//! Models the iron of the vehicle and the container as dipoles with known positions and unknown moments.

use super::gradient::Gradient;
use super::nuisance::Columns;

/// Returns the sensor response columns for each of the vehicle's iron parts.
pub(super) fn response_columns(gradient: &Gradient) -> Vec<Columns> {
    /// Heights above the road. The engine is at chassis height.
    const CHASSIS_HEIGHT_M: f64 = 1.0;
    const MID_HEIGHT_M: f64 = 2.5;
    const ROOF_HEIGHT_M: f64 = 3.8;
    /// Number of dipoles used to model the floor, the roof and each wall.
    const SEGMENTS: u32 = 24;
    let mut columns = Vec::new();
    for position in [
        [-3.0, 0.0, CHASSIS_HEIGHT_M],
        [-1.5, 0.0, CHASSIS_HEIGHT_M],
        [0.0, 0.0, MID_HEIGHT_M],
        [gradient.length, 0.0, MID_HEIGHT_M],
        [gradient.length + 0.5, 0.0, CHASSIS_HEIGHT_M],
    ] {
        columns.push(gradient.dipole_response(position));
    }
    for (across, height) in [
        (0.0, CHASSIS_HEIGHT_M),
        (-1.2, MID_HEIGHT_M),
        (1.2, MID_HEIGHT_M),
        (0.0, ROOF_HEIGHT_M),
    ] {
        let from_front = |segment: u32| gradient.length * (f64::from(segment) + 0.5) / f64::from(SEGMENTS);
        let mut side: Columns = gradient.dipole_response([from_front(0), across, height]);
        for segment in 1..SEGMENTS {
            let dipole = gradient.dipole_response([from_front(segment), across, height]);
            for (sums, values) in side.iter_mut().flatten().zip(dipole.iter().flatten()) {
                *sums += values;
            }
        }
        columns.push(side);
    }
    columns
}
