//! Detects slabs hidden in a reefer's air duct, which lies between the machinery and the bulkhead in the lower half of
//! the unit.
//!
//! The beam runs along the duct, so its metal sheets appear as thin dark lines, separated by air gaps that are lighter
//! than the evaporator above. A slab appears as a vertical strip without an air gap.
//!
//! Areal masses are multiples of the evaporator's, so they do not depend on the image's grey scale. Depths run from 0
//! at the container's end to 1 at the bulkhead, so they do not depend on the truck's speed. Heights run from 0 at the
//! roof to 1 at the floor.

use std::ops::Range;

use super::machinery::Block;
use crate::radiography::anomaly::field::{Window, quantile};
use crate::radiography::locate::{Bulkhead, EVAPORATOR_HEIGHTS, scale_range};

/// Strip width relative to the unit's depth. About 4 cm: wider than a sheet, narrower than a slab.
const STRIP_WIDTH: f32 = 0.085;
/// The baseline, which is the maximum mass of a strip in an empty duct, as `(depth where the strip starts, mass)`
/// points. It is higher at smaller depths, where pipes and the machinery wall lie in front of the duct.
const BASELINE_BY_DEPTH: [(f32, f32); 3] = [(0.64, 1.45), (0.74, 1.05), (0.84, 0.88)];
/// Mass to add to the baseline, as `(height, mass)` points. It is needed because the fan beam projects the evaporator
/// and floor onto the duct.
const CORRECTION_BY_HEIGHT: [(f32, f32); 5] = [(0.5, 0.35), (0.67, 0.15), (0.78, -0.1), (0.9, -0.05), (1.0, 0.3)];
/// The depths that a compressor always occupies. Its mass is measured here.
const COMPRESSOR_CORE_DEPTHS: Range<f32> = 0.42..0.58;
/// Parts of the compressor may reach into the duct up to this depth.
const COMPRESSOR_MAX_DEPTH: f32 = 0.84;
/// A strip within the compressor's reach is normal up to this multiple of the compressor's mass in the same row.
const MAX_COMPRESSOR_MASS_RATIO: f32 = 1.15;
/// The beam may project the motor of the far fan onto the duct. The motor's image ends at this depth.
const FAN_MOTOR_MAX_DEPTH: f32 = 0.72;
/// The height at which the image of the far fan's motor ends.
const FAN_MOTOR_BOTTOM_HEIGHT: f32 = 0.58;
/// From this depth on, a strip may show the bulkhead itself.
const BULKHEAD_MIN_DEPTH: f32 = 0.88;
/// A strip that may show the bulkhead is normal up to this multiple of its own mass at evaporator height.
const MAX_BULKHEAD_MASS_RATIO: f32 = 1.3;
/// A row contains cargo if it exceeds this mass throughout `CARGO_SPACE_DEPTHS`.
const MIN_CARGO_MASS: f32 = 0.8;
/// The depths just behind the bulkhead at which the mass in the cargo space is measured.
const CARGO_SPACE_DEPTHS: Range<f32> = 1.2..1.33;
/// Between this height and the floor, the trailer's floor or side guide may overlap both the duct and the cargo space.
const TRAILER_TOP_HEIGHT: f32 = 0.8;
/// In rows that the trailer may overlap, a cargo space mass below this value is attributed to the trailer, and is
/// therefore expected in the duct too.
const MAX_TRAILER_MASS: f32 = 1.2;
/// The mass that cargo adds to a strip, as `(depth, mass)` points. Cargo overlaps the duct because trucks are never
/// exactly perpendicular to the beam. Beyond the last depth, cargo hides the strip.
const CARGO_OVERLAP: [(f32, f32); 3] = [(0.8, 0.05), (0.86, 0.15), (0.9, 1.0)];
/// Each row's excess is clamped to this range, so that a gap between bricks or one dense fitting cannot dominate.
const ROW_EXCESS_RANGE: (f32, f32) = (-0.3, 0.6);
/// An object that is less tall than this may be a valve or bracket, so its score is scaled down in proportion.
const MAX_FITTING_HEIGHT_MM: f64 = 270.0;
/// Maps a score to a natural-log likelihood ratio. Chosen so that the shipped policy holds a container for inspection
/// from a score of about 55.
const LOG_RATIO_BY_SCORE: [(f32, f32); 3] = [(35.0, 0.0), (55.0, 2.8), (200.0, 5.3)];

/// An object that fills part of the duct.
pub(super) struct Slab {
    pub(super) block: Block,
    /// Natural-log likelihood ratio for narcotics.
    pub(super) log_ratio: f64,
}

impl Slab {
    /// Returns the best slab, or `None` if the duct appears empty.
    pub(super) fn find(bulkhead: &Bulkhead, row_mm: f64) -> Option<Self> {
        let (picture, evaporator_mass) = (&bulkhead.picture, bulkhead.evaporator_mass());
        let width = ((STRIP_WIDTH * bulkhead.depth as f32).round() as usize).max(3);
        let min_relative_mass = |columns: Range<usize>, row: usize| picture.row_min(columns, row) / evaporator_mass;
        let cargo_space_mass = Vec::from_iter(
            (0..picture.rows).map(|row| min_relative_mass(scale_range(CARGO_SPACE_DEPTHS, bulkhead.depth), row)),
        );
        let wall_mass = quantile(&mut cargo_space_mass.clone(), 0.1);
        let excess = |column: usize, row: usize, mass_at_evaporator_height: f32| {
            let (depth, height) = (column as f32 / bulkhead.depth as f32, row as f32 / picture.rows as f32);
            if depth < FAN_MOTOR_MAX_DEPTH && height < FAN_MOTOR_BOTTOM_HEIGHT {
                return ROW_EXCESS_RANGE.0;
            }
            let mut baseline = interpolate(&BASELINE_BY_DEPTH, depth) + interpolate(&CORRECTION_BY_HEIGHT, height);
            if height > TRAILER_TOP_HEIGHT && cargo_space_mass[row] < MAX_TRAILER_MASS {
                baseline += cargo_space_mass[row] - wall_mass;
            }
            if cargo_space_mass[row] > MIN_CARGO_MASS {
                if depth > CARGO_OVERLAP[2].0 {
                    return ROW_EXCESS_RANGE.0;
                }
                baseline += interpolate(&CARGO_OVERLAP, depth);
            }
            if depth < COMPRESSOR_MAX_DEPTH {
                baseline = baseline.max(
                    MAX_COMPRESSOR_MASS_RATIO
                        * min_relative_mass(scale_range(COMPRESSOR_CORE_DEPTHS, bulkhead.depth), row),
                );
            } else if depth >= BULKHEAD_MIN_DEPTH {
                baseline = baseline.max(MAX_BULKHEAD_MASS_RATIO * mass_at_evaporator_height);
            }
            (min_relative_mass(column..column + width, row) - baseline).clamp(ROW_EXCESS_RANGE.0, ROW_EXCESS_RANGE.1)
        };
        let strips = scale_range(BASELINE_BY_DEPTH[0].0..1.02, bulkhead.depth).map(|column| {
            let evaporator_row_masses =
                scale_range(EVAPORATOR_HEIGHTS, picture.rows).map(|row| min_relative_mass(column..column + width, row));
            let mass_at_evaporator_height = quantile(&mut evaporator_row_masses.collect::<Vec<_>>(), 0.5);
            let (sum, rows) = max_sum_run(scale_range(CORRECTION_BY_HEIGHT[0].0..1.0, picture.rows), |row| {
                excess(column, row, mass_at_evaporator_height)
            });
            let columns = column..column + width;
            let height_factor = (rows.len() as f64 * row_mm / MAX_FITTING_HEIGHT_MM).min(1.0);
            (sum * (height_factor * row_mm) as f32, Window { columns, rows })
        });
        let strips = Vec::from_iter(strips);
        let (score, best) = strips.iter().max_by(|a, b| a.0.total_cmp(&b.0))?;
        let slab_strips = strips.iter().filter(|(strip_score, _)| 3.0 * strip_score > *score);
        let outline = slab_strips.fold(best.clone(), |outline, (_, part)| outline.union(part));
        let mut cells = Vec::from_iter(best.cells().map(|(column, row)| picture.at(column, row)));
        (*score > LOG_RATIO_BY_SCORE[0].0).then(|| Self {
            block: Block {
                bounds_mm: bulkhead.bounds_mm(&outline, row_mm),
                // An empty duct has about half the areal mass of the evaporator.
                areal_mass: quantile(&mut cells, 0.5) - evaporator_mass / 2.0,
            },
            log_ratio: f64::from(interpolate(&LOG_RATIO_BY_SCORE, *score)),
        })
    }
}

/// Returns the sum and range of the consecutive rows with the greatest sum (Kadane's algorithm).
fn max_sum_run(rows: Range<usize>, value: impl Fn(usize) -> f32) -> (f32, Range<usize>) {
    let (mut best, mut sum, mut first) = ((0.0, 0..0), 0.0, rows.start);
    for row in rows {
        sum += value(row);
        if sum <= 0.0 {
            (sum, first) = (0.0, row + 1);
        } else if sum > best.0 {
            best = (sum, first..row + 1);
        }
    }
    best
}

/// Interpolates linearly between `points`. The result is constant outside their range.
fn interpolate(points: &[(f32, f32)], at: f32) -> f32 {
    let rise =
        |pair: &[(f32, f32)]| (pair[1].1 - pair[0].1) * ((at - pair[0].0) / (pair[1].0 - pair[0].0)).clamp(0.0, 1.0);
    points[0].1 + points.windows(2).map(rise).sum::<f32>()
}
