//! Detects slabs hidden in a reefer's air duct, which lies between the machinery and the bulkhead in the lower half of
//! the unit.
//!
//! The beam runs along the duct, so its metal sheets appear as thin dark lines, separated by air gaps that are lighter
//! than the evaporator above. A slab appears as a vertical strip without an air gap.
//!
//! Areal masses are relative to the evaporator, which cancels the grey scale. Depths are relative to the bulkhead,
//! which cancels the truck's speed. Heights run from 0 at the roof to 1 at the floor.

use std::ops::Range;

use super::machinery::Block;
use crate::radiography::anomaly::field::{Window, quantile};
use crate::radiography::locate::{Bulkhead, EVAPORATOR_HEIGHTS, scale_range};

/// Strip width relative to the unit's depth. About 4 cm: wider than a sheet, narrower than a slab.
const STRIP_WIDTH: f32 = 0.085;
/// The maximum mass of a strip in an empty duct, by starting depth. Pipes and the machinery wall lie in front of the
/// duct.
const BASELINE_BY_DEPTH: [(f32, f32); 3] = [(0.64, 1.45), (0.74, 1.05), (0.84, 0.88)];
/// Added to the baseline by height, because the fan beam projects the evaporator and floor onto the duct.
const CORRECTION_BY_HEIGHT: [(f32, f32); 5] = [(0.5, 0.35), (0.67, 0.15), (0.78, -0.1), (0.9, -0.05), (1.0, 0.3)];
/// The depths that a compressor fills, the depth that it may extend to, and the maximum mass of that extension relative
/// to the compressor.
const COMPRESSOR_LIMITS: (Range<f32>, f32, f32) = (0.42..0.58, 0.84, 1.15);
/// Up to this depth and height, the beam may project the motor of the far fan onto the duct.
const FAN_MOTOR_EXTENT: (f32, f32) = (0.72, 0.58);
/// The depth from which a strip may be the bulkhead itself, and its maximum mass relative to the same strip at
/// evaporator height.
const BULKHEAD_LIMITS: (f32, f32) = (0.88, 1.3);
/// A row contains cargo if it exceeds this mass throughout this depth range.
const CARGO_CRITERIA: (f32, Range<f32>) = (0.8, 1.2..1.33);
/// Height and mass limits for recognising the trailer. Between this height and the floor, anything lighter than this
/// mass behind the bulkhead is the trailer's floor or side guide, which also overlaps the duct.
const TRAILER_LIMITS: (f32, f32) = (0.8, 1.2);
/// The mass that cargo adds to a strip, by depth, because trucks are never exactly perpendicular to the beam. Beyond
/// the last depth, cargo hides the strip.
const CARGO_OVERLAP: [(f32, f32); 3] = [(0.8, 0.05), (0.86, 0.15), (0.9, 1.0)];
/// Each row's excess is clamped to this range, so that a gap between bricks or one dense fitting cannot dominate.
const ROW_EXCESS_RANGE: (f32, f32) = (-0.3, 0.6);
/// A shorter run may be a valve or bracket, so its score is scaled down in proportion.
const MAX_FITTING_HEIGHT_MM: f64 = 270.0;
/// Maps a score to a natural-log likelihood ratio. Chosen so that the shipped policy holds a container from a score of
/// about 55.
const LOG_RATIO_BY_SCORE: [(f32, f32); 3] = [(35.0, 0.0), (55.0, 2.8), (200.0, 5.3)];

/// An object that fills part of the duct.
pub(super) struct Slab {
    pub(super) block: Block,
    /// Natural-log likelihood ratio for narcotics.
    pub(super) log_ratio: f64,
}

impl Slab {
    /// Returns the best slab, or `None` if the duct appears empty.
    pub(super) fn find(unit: &Bulkhead, row_mm: f64) -> Option<Self> {
        let (picture, evaporator) = (&unit.picture, unit.evaporator_mass());
        let width = ((STRIP_WIDTH * unit.depth as f32).round() as usize).max(3);
        let relative_min = |columns: Range<usize>, row: usize| picture.row_min(columns, row) / evaporator;
        let mass_behind =
            Vec::from_iter((0..picture.rows).map(|row| relative_min(scale_range(CARGO_CRITERIA.1, unit.depth), row)));
        let walls = quantile(&mut mass_behind.clone(), 0.1);
        let excess = |column: usize, row: usize, above: f32| {
            let (depth, height) = (column as f32 / unit.depth as f32, row as f32 / picture.rows as f32);
            if depth < FAN_MOTOR_EXTENT.0 && height < FAN_MOTOR_EXTENT.1 {
                return ROW_EXCESS_RANGE.0;
            }
            let mut baseline = interpolate(&BASELINE_BY_DEPTH, depth) + interpolate(&CORRECTION_BY_HEIGHT, height);
            if height > TRAILER_LIMITS.0 && mass_behind[row] < TRAILER_LIMITS.1 {
                baseline += mass_behind[row] - walls;
            }
            if mass_behind[row] > CARGO_CRITERIA.0 {
                if depth > CARGO_OVERLAP[2].0 {
                    return ROW_EXCESS_RANGE.0;
                }
                baseline += interpolate(&CARGO_OVERLAP, depth);
            }
            if depth < COMPRESSOR_LIMITS.1 {
                baseline =
                    baseline.max(COMPRESSOR_LIMITS.2 * relative_min(scale_range(COMPRESSOR_LIMITS.0, unit.depth), row));
            } else if depth >= BULKHEAD_LIMITS.0 {
                baseline = baseline.max(BULKHEAD_LIMITS.1 * above);
            }
            (relative_min(column..column + width, row) - baseline).clamp(ROW_EXCESS_RANGE.0, ROW_EXCESS_RANGE.1)
        };
        let strips = scale_range(BASELINE_BY_DEPTH[0].0..1.02, unit.depth).map(|column| {
            let above =
                scale_range(EVAPORATOR_HEIGHTS, picture.rows).map(|row| relative_min(column..column + width, row));
            let above = quantile(&mut above.collect::<Vec<_>>(), 0.5);
            let (sum, rows) = max_sum_run(scale_range(CORRECTION_BY_HEIGHT[0].0..1.0, picture.rows), |row| {
                excess(column, row, above)
            });
            let columns = column..column + width;
            let height_factor = (rows.len() as f64 * row_mm / MAX_FITTING_HEIGHT_MM).min(1.0);
            (sum * (height_factor * row_mm) as f32, Window { columns, rows })
        });
        let strips = Vec::from_iter(strips);
        let (score, best) = strips.iter().max_by(|a, b| a.0.total_cmp(&b.0))?;
        let parts = strips.iter().filter(|(other, _)| 3.0 * other > *score);
        let outline = parts.fold(best.clone(), |outline, (_, part)| outline.union(part));
        let mut cells = Vec::from_iter(best.cells().map(|(column, row)| picture.at(column, row)));
        (*score > LOG_RATIO_BY_SCORE[0].0).then(|| Self {
            block: Block {
                bounds_mm: unit.bounds_mm(&outline, row_mm),
                // An empty duct has about half the areal mass of the evaporator.
                areal_mass: quantile(&mut cells, 0.5) - evaporator / 2.0,
            },
            log_ratio: f64::from(interpolate(&LOG_RATIO_BY_SCORE, *score)),
        })
    }
}

/// The run of rows with the greatest sum (Kadane's algorithm).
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
