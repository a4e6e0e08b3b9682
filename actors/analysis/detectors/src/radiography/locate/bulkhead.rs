//! Locates the bulkhead, the wall between a reefer's refrigeration unit and its cargo space, in a side view. Centimetre
//! precision is needed, because the adjacent air duct is only a few cells wide.
//!
//! Only the upper half of the unit is used, because contraband in the duct can hide the gap between machinery and load.
//! An evaporator fan motor distinguishes a unit from doors and goods. The motor's position also shows where to expect
//! the bulkhead, even if a change in the truck's speed has stretched the image.

use std::ops::Range;

use super::{ContainerBody, Raster, Side};
use crate::radiography::anomaly::field::{Field, IntegralImage, Window, quantile};

/// Column width of the resampled picture. All depths in this module count such columns from the container's end.
const COLUMN_MM: f64 = 10.0;
const PICTURE_COLUMNS: usize = 100;
/// A unit's maximum lean: the horizontal offset between its top and bottom, in columns.
const LEAN_MAX: usize = 12;
/// The height that stays in place when the lean is corrected, as a fraction of the distance from roof to floor.
const PIVOT: f32 = 0.25;
/// The depths searched for the unit's vertical metal sheets, from which the lean is estimated.
const SHEET_DEPTHS: Range<usize> = 25..65;
/// The depths searched for the fan motor.
const MOTOR_DEPTHS: Range<usize> = 14..42;
/// The depths searched for the bulkhead if no fan motor is clearly visible.
const BULKHEAD_DEPTHS: Range<usize> = 36..64;
/// The minimum and maximum ratio of the bulkhead's depth to the motor's.
const DEPTH_RATIO: (f32, f32) = (1.45, 2.3);
/// The vertical extent of the plenum, the air chamber above the fans. Heights run from 0 at the roof to 1 at the floor.
const PLENUM_HEIGHTS: Range<f32> = 0.04..0.14;
/// The vertical extent of the fans.
const FAN_HEIGHTS: Range<f32> = 0.08..0.42;
/// The vertical extent of the evaporator, as the diverging X-ray beam projects it.
pub(in crate::radiography) const EVAPORATOR_HEIGHTS: Range<f32> = 0.3..0.48;
/// Contrasts are differences of `ln(areal mass + LOG_OFFSET)`, which makes them insensitive to the grey scale. The
/// offset is in g/cm².
const LOG_OFFSET: f32 = 4.0;
/// Masses above this value in g/cm² appear black and are clipped.
const MAX_AREAL_MASS: f32 = 120.0;
/// Masses below this value in g/cm² are too light to be part of a unit.
const MIN_UNIT_MASS: f32 = 10.0;
/// The fan motor contrast required to accept a unit if no reefer is declared.
const EVIDENT_MOTOR_CONTRAST: f32 = 0.5;
/// The contrast of the bulkhead's edge that is also required if no reefer is declared.
const EVIDENT_EDGE_CONTRAST: f32 = 0.45;
/// In a declared reefer, this fan motor contrast is enough to accept a unit.
const LIKELY_MOTOR_CONTRAST: f32 = 0.35;
/// In a declared reefer, this contrast of the bulkhead's edge can make up for a faint motor.
const LIKELY_EDGE_CONTRAST: f32 = 0.6;
/// The maximum mass ratio of evaporator to plenum. Goods with empty space above them have a higher ratio.
const MAX_PLENUM_RATIO: f32 = 6.0;
/// The minimum mass ratio of evaporator to plenum. Prevents mistaking an object near the gusset (corner plate) of an
/// unrefrigerated container for a fan.
const MIN_PLENUM_RATIO: f32 = 1.5;
/// Mass normally falls behind the bulkhead, but rises where the load touches it. This is the weight of a rise relative
/// to a fall.
const RISING_EDGE_WEIGHT: f32 = 0.7;

/// A located bulkhead, with a picture of the reefer unit.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct Bulkhead {
    /// Areal mass by depth and row in g/cm², corrected for lean.
    pub(crate) picture: Field,
    /// The bulkhead's column in `picture`.
    pub(crate) depth: usize,
    side: Side,
    /// The position of the container's end, measured from the image's first column.
    end_mm: f64,
    lean: f32,
    motor_contrast: f32,
    edge_contrast: f32,
}

impl Bulkhead {
    /// Locates the bulkhead at `side`. Returns `None` if that end does not resemble a reefer unit.
    pub(super) fn find(raster: &Raster, body: &ContainerBody, side: Side) -> Option<Self> {
        let cell_mm = raster.cell_mm().0;
        let end_mm = match side {
            Side::Left => body.columns.start as f64 * cell_mm,
            Side::Right => body.columns.end as f64 * cell_mm,
        };
        let leaning = Field::from_fn(PICTURE_COLUMNS + 2 * LEAN_MAX, body.rows.max(1), |column, row| {
            let middle_mm = depth_to_mm(end_mm, side, column as f64 + 0.5 - LEAN_MAX as f64);
            let (x, y) = body.frame.image_position(middle_mm / cell_mm, row as f64);
            raster
                .fine_areal_mass(x * cell_mm, COLUMN_MM, (y + 0.5) as usize)
                .min(MAX_AREAL_MASS)
        });
        let log_mass = leaning.map_cells(|column, row| libm::logf(leaning.at(column, row).max(0.0) + LOG_OFFSET));
        let lean = estimate_lean(&log_mass);
        let log_mass = deskew(&log_mass, lean);
        let (motor_contrast, motor_depth) = find_motor(&log_mass, raster.cell_mm().1)?;
        let depths = if motor_contrast >= LIKELY_MOTOR_CONTRAST {
            let [from, to] = [DEPTH_RATIO.0, DEPTH_RATIO.1].map(|ratio| (ratio * motor_depth as f32) as usize);
            from..to.min(PICTURE_COLUMNS * 3 / 4)
        } else {
            BULKHEAD_DEPTHS
        };
        let edges = depths.map(|depth| (edge_strength(&log_mass, depth), depth));
        let (edge_contrast, depth) = edges.max_by(|a, b| a.0.total_cmp(&b.0))?;
        let found = Self {
            picture: deskew(&leaning, lean),
            depth,
            side,
            end_mm,
            lean,
            motor_contrast,
            edge_contrast,
        };
        (motor_contrast >= LIKELY_MOTOR_CONTRAST
            || (edge_contrast >= LIKELY_EDGE_CONTRAST && found.has_plausible_core_mass()))
        .then_some(found)
    }

    /// Returns whether the evidence is strong enough to accept an undeclared reefer unit.
    pub(super) fn is_evident(&self) -> bool {
        self.motor_contrast >= EVIDENT_MOTOR_CONTRAST
            && self.edge_contrast >= EVIDENT_EDGE_CONTRAST
            && self.has_plausible_core_mass()
            && self.mass_above_duct() >= MIN_PLENUM_RATIO * self.plenum_mass()
    }

    /// Returns the score used to choose between the container's two ends. Higher is better.
    pub(super) fn contrast(&self) -> f32 {
        self.motor_contrast + self.edge_contrast
    }

    pub(super) fn depth_mm(&self) -> f64 {
        self.depth as f64 * COLUMN_MM
    }

    fn has_plausible_core_mass(&self) -> bool {
        self.core_mass() <= MAX_PLENUM_RATIO * self.plenum_mass()
    }

    fn plenum_mass(&self) -> f32 {
        self.median(0.65..0.9, PLENUM_HEIGHTS)
    }

    fn mass_above_duct(&self) -> f32 {
        self.median(0.72..0.95, EVAPORATOR_HEIGHTS)
    }

    /// Returns the evaporator's mass halfway between the container's end and the bulkhead.
    fn core_mass(&self) -> f32 {
        self.median(0.35..0.65, EVAPORATOR_HEIGHTS)
    }

    /// Returns the areal mass of the evaporator above the duct, in g/cm². The value is bounded using neighbouring
    /// parts, so that hidden packets cannot inflate it.
    pub(crate) fn evaporator_mass(&self) -> f32 {
        let capped = self.mass_above_duct().min(3.0 * self.plenum_mass());
        capped
            .max(0.6 * self.core_mass().min(MAX_PLENUM_RATIO * self.plenum_mass()))
            .max(MIN_UNIT_MASS)
    }

    /// Returns the median mass of a region given in fractions of the unit's depth and height.
    fn median(&self, depths: Range<f32>, heights: Range<f32>) -> f32 {
        let part = Window {
            columns: scale_range(depths, self.depth),
            rows: scale_range(heights, self.picture.rows),
        };
        let cells = part.cells().map(|(column, row)| self.picture.at(column, row));
        quantile(&mut cells.collect::<Vec<_>>(), 0.5)
    }

    /// Returns a picture window's left, top, width and height, relative to the grid's origin.
    pub(crate) fn bounds_mm(&self, Window { columns, rows }: &Window, row_mm: f64) -> [f64; 4] {
        let shift = shift(self.lean, rows.start.midpoint(rows.end), self.picture.rows) as f64 - LEAN_MAX as f64;
        let [from, to] = [columns.start, columns.end].map(|at| depth_to_mm(self.end_mm, self.side, at as f64 + shift));
        [
            from.min(to),
            rows.start as f64 * row_mm,
            (to - from).abs(),
            rows.len() as f64 * row_mm,
        ]
    }
}

/// Converts a range of fractions of `len` to a range of indices.
pub(in crate::radiography) fn scale_range(shares: Range<f32>, len: usize) -> Range<usize> {
    (shares.start * len as f32) as usize..(shares.end * len as f32) as usize
}

fn depth_to_mm(end_mm: f64, side: Side, depth: f64) -> f64 {
    match side {
        Side::Left => end_mm + depth * COLUMN_MM,
        Side::Right => end_mm - depth * COLUMN_MM,
    }
}

/// Returns the column offset that corrects `row` for the lean.
fn shift(lean: f32, row: usize, rows: usize) -> usize {
    (LEAN_MAX as f32 + lean * (row as f32 / rows as f32 - PIVOT) + 0.5) as usize
}

fn deskew(leaning: &Field, lean: f32) -> Field {
    let shifts = Vec::from_iter((0..leaning.rows).map(|row| shift(lean, row, leaning.rows)));
    Field::from_fn(PICTURE_COLUMNS, leaning.rows, |depth, row| {
        leaning.at(depth + shifts[row], row)
    })
}

/// Returns the lean that gives the sharpest summed profile of the sheet edges.
fn estimate_lean(log_mass: &Field) -> f32 {
    let by_rows = log_mass.transposed();
    let sharpness = |lean: f32| -> f32 {
        let mut profile = [0.0_f32; SHEET_DEPTHS.end - SHEET_DEPTHS.start];
        for row in scale_range(0.0..0.9, log_mass.rows) {
            let sheets = &by_rows.column(row)[SHEET_DEPTHS.start + shift(lean, row, log_mass.rows)..];
            profile.iter_mut().zip(sheets).for_each(|(sum, value)| *sum += value);
        }
        profile.windows(3).map(|near| (near[2] - near[0]).powi(2)).sum()
    };
    let leans = (0..=2 * LEAN_MAX).map(|step| step as f32 - LEAN_MAX as f32);
    let sharpest = leans
        .map(|lean| (sharpness(lean), lean))
        .max_by(|a, b| a.0.total_cmp(&b.0));
    sharpest.map_or(0.0, |(_, lean)| lean)
}

/// Finds the spot in the fan region with the highest contrast to all four sides. Returns its contrast and depth.
fn find_motor(log_mass: &Field, row_mm: f64) -> Option<(f32, usize)> {
    let (sums, height) = (IntegralImage::new(log_mass), super::mm_to_cells(90.0, row_mm));
    let (column_offset, row_offset) = (8, super::mm_to_cells(150.0, row_mm));
    let patch_mean = |depth: usize, row: usize| sums.mean(&Window::new((depth - 2, row), (5, height)));
    let fans = Window {
        columns: MOTOR_DEPTHS,
        rows: scale_range(FAN_HEIGHTS, log_mass.rows),
    };
    let contrasts = fans.cells().map(|(depth, row)| {
        let horizontal = patch_mean(depth - column_offset, row).max(patch_mean(depth + column_offset, row));
        let vertical = patch_mean(depth, row.saturating_sub(row_offset)).max(patch_mean(depth, row + row_offset));
        (patch_mean(depth, row) - horizontal.max(vertical), depth)
    });
    contrasts.max_by(|a, b| a.0.total_cmp(&b.0))
}

/// Returns the mean edge strength at `depth` in the upper half. Behind the edge, the mass either falls (free space) or
/// rises (a load).
fn edge_strength(log_mass: &Field, depth: usize) -> f32 {
    let (rows, min_unit_log_mass) = (
        scale_range(PLENUM_HEIGHTS.start..EVAPORATOR_HEIGHTS.end, log_mass.rows),
        libm::logf(MIN_UNIT_MASS + LOG_OFFSET),
    );
    let step = |row: usize| {
        let mean =
            |columns: Range<usize>| columns.clone().map(|at| log_mass.at(at, row)).sum::<f32>() / columns.len() as f32;
        let fall = mean(depth - 2..depth + 1) - log_mass.row_min(depth + 2..depth + 5, row);
        let rise = log_mass.row_min(depth + 1..depth + 8, row) - mean(depth - 6..depth - 1);
        let adjoins_unit = log_mass.row_min(depth - 6..depth + 1, row) > min_unit_log_mass;
        fall.max(if adjoins_unit { RISING_EDGE_WEIGHT * rise } else { 0.0 })
            .max(0.0)
    };
    rows.clone().map(step).sum::<f32>() / rows.len().max(1) as f32
}
