//! Models the iron of the vehicle and the container as dipoles with known positions and unknown moments.

use super::gradient::Gradient;
use super::nuisance::Columns;

/// Returns, for each of the vehicle's iron parts, the sensors' response to a unit moment along each axis.
pub(super) fn response_columns(profile: &Gradient) -> Vec<Columns> {
    /// Height of the chassis and the engine. All heights are measured from the road.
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
        [profile.length, 0.0, MID_HEIGHT_M],
        [profile.length + 0.5, 0.0, CHASSIS_HEIGHT_M],
    ] {
        columns.push(profile.dipole_response(position));
    }
    for (across, height) in [
        (0.0, CHASSIS_HEIGHT_M),
        (-1.2, MID_HEIGHT_M),
        (1.2, MID_HEIGHT_M),
        (0.0, ROOF_HEIGHT_M),
    ] {
        let from_front = |segment: u32| profile.length * (f64::from(segment) + 0.5) / f64::from(SEGMENTS);
        let mut panel_response: Columns = profile.dipole_response([from_front(0), across, height]);
        for segment in 1..SEGMENTS {
            let dipole = profile.dipole_response([from_front(segment), across, height]);
            for (sums, values) in panel_response.iter_mut().flatten().zip(dipole.iter().flatten()) {
                *sums += values;
            }
        }
        columns.push(panel_response);
    }
    columns
}
