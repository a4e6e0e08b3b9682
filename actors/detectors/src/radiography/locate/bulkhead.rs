//! Locates a reefer unit's bulkhead in a side view. Centimetre precision is needed, because the adjacent air duct is
//! only a few cells wide.
//!
//! Only the upper half of the unit is used, because contraband in the duct can hide the gap between machinery and load.
//! An evaporator fan motor distinguishes a unit from doors and goods. Its position also gives the scale if the truck
//! changed speed.

use std::ops::Range;

use super::{Body, Raster, Side};
use crate::radiography::anomaly::field::{Field, Sums, Window, quantile};

/// Column width of the resampled picture. All depths in this module count such columns from the container's end.
const COLUMN_MM: f64 = 10.0;
const DEPTH: usize = 100;
/// A unit's maximum lean from roof to floor, in columns. `PIVOT` is the centre of rotation, as a fraction of the
/// height.
const LEAN_MAX: usize = 12;
const PIVOT: f32 = 0.25;
/// Search ranges for the metal sheets (used to estimate the lean), the fan motor and the bulkhead.
const SHEETS: Range<usize> = 25..65;
const MOTOR: Range<usize> = 14..42;
const BULKHEAD: Range<usize> = 36..64;
/// The minimum and maximum ratio of the bulkhead's depth to the motor's.
const BEHIND_MOTOR: (f32, f32) = (1.45, 2.3);
/// Vertical extents of the plenum, the fans and the evaporator's fan-beam projection, as fractions of the height from
/// the roof.
const PLENUM: Range<f32> = 0.04..0.14;
const FANS: Range<f32> = 0.08..0.42;
pub(in crate::radiography) const EVAPORATOR: Range<f32> = 0.3..0.48;
/// Contrasts are differences of `ln(areal mass + LOG_OFFSET)`, which makes them insensitive to the grey scale. In
/// g/cm².
const OFFSET: f32 = 4.0;
/// Higher masses appear black and are clipped. Masses below `MIN_UNIT_AREAL` are not part of a unit. Both are in g/cm².
const BLACK: f32 = 120.0;
const UNIT_MIN: f32 = 10.0;
/// Thresholds for the `(motor, bulkhead)` contrasts. An undeclared unit must reach both of these. A declared reefer
/// only needs one of `LIKELY_CONTRASTS`.
const EVIDENT: (f32, f32) = (0.5, 0.45);
const LIKELY: (f32, f32) = (0.35, 0.6);
/// The maximum mass ratio of evaporator to plenum. Goods with empty space above them have a higher ratio.
const OVER_PLENUM_MAX: f32 = 6.0;
/// The minimum mass ratio of evaporator to plenum. Prevents mistaking an object near a dry container's gusset for a
/// fan.
const OVER_PLENUM_MIN: f32 = 1.5;
/// The relative weight of a rising edge, which occurs where the load touches the bulkhead.
const RISE: f32 = 0.7;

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
    motor: f32,
    edge: f32,
}

impl Bulkhead {
    /// Locates the bulkhead at `side`. Returns `None` if that end does not resemble a reefer unit.
    pub(super) fn find(raster: &Raster, body: &Body, side: Side) -> Option<Self> {
        let cell_mm = raster.cell_mm().0;
        let end_mm = match side {
            Side::Left => body.columns.start as f64 * cell_mm,
            Side::Right => body.columns.end as f64 * cell_mm,
        };
        let leaning = Field::from_fn(DEPTH + 2 * LEAN_MAX, body.rows.max(1), |column, row| {
            let middle_mm = at_depth(end_mm, side, column as f64 + 0.5 - LEAN_MAX as f64);
            let (x, y) = body.frame.in_image(middle_mm / cell_mm, row as f64);
            raster.fine_areal(x * cell_mm, COLUMN_MM, (y + 0.5) as usize).min(BLACK)
        });
        let logs = leaning.with(|column, row| libm::logf(leaning.at(column, row).max(0.0) + OFFSET));
        let lean = lean_of(&logs);
        let logs = upright(&logs, lean);
        let (motor, motor_depth) = motor(&logs, raster.cell_mm().1)?;
        let depths = if motor >= LIKELY.0 {
            let [from, to] = [BEHIND_MOTOR.0, BEHIND_MOTOR.1].map(|times| (times * motor_depth as f32) as usize);
            from..to.min(DEPTH * 3 / 4)
        } else {
            BULKHEAD
        };
        let edges = depths.map(|depth| (edge(&logs, depth), depth));
        let (edge, depth) = edges.max_by(|a, b| a.0.total_cmp(&b.0))?;
        let found = Self {
            picture: upright(&leaning, lean),
            depth,
            side,
            end_mm,
            lean,
            motor,
            edge,
        };
        (motor >= LIKELY.0 || (edge >= LIKELY.1 && found.is_airy())).then_some(found)
    }

    /// Returns whether the evidence is strong enough to accept an undeclared reefer unit.
    pub(super) fn is_evident(&self) -> bool {
        self.motor >= EVIDENT.0
            && self.edge >= EVIDENT.1
            && self.is_airy()
            && self.over_duct() >= OVER_PLENUM_MIN * self.plenum()
    }

    /// Returns the score used to choose between the container's two ends. Higher is better.
    pub(super) fn contrast(&self) -> f32 {
        self.motor + self.edge
    }

    pub(super) fn depth_mm(&self) -> f64 {
        self.depth as f64 * COLUMN_MM
    }

    fn is_airy(&self) -> bool {
        self.core() <= OVER_PLENUM_MAX * self.plenum()
    }

    fn plenum(&self) -> f32 {
        self.median(0.65..0.9, PLENUM)
    }

    fn over_duct(&self) -> f32 {
        self.median(0.72..0.95, EVAPORATOR)
    }

    fn core(&self) -> f32 {
        self.median(0.35..0.65, EVAPORATOR)
    }

    /// Returns the areal mass of the evaporator above the duct, in g/cm². The value is bounded using neighbouring
    /// parts, so that hidden packets cannot inflate it.
    pub(crate) fn evaporator(&self) -> f32 {
        let own = self.over_duct().min(3.0 * self.plenum());
        own.max(0.6 * self.core().min(OVER_PLENUM_MAX * self.plenum()))
            .max(UNIT_MIN)
    }

    /// Returns the median mass of a region given in fractions of the unit's depth and height.
    fn median(&self, depths: Range<f32>, heights: Range<f32>) -> f32 {
        let part = Window {
            columns: shares(depths, self.depth),
            rows: shares(heights, self.picture.rows),
        };
        let cells = part.cells().map(|(column, row)| self.picture.at(column, row));
        quantile(&mut cells.collect::<Vec<_>>(), 0.5)
    }

    /// Returns a picture window's left, top, width and height, relative to the grid's origin.
    pub(crate) fn bounds_mm(&self, Window { columns, rows }: &Window, row_mm: f64) -> [f64; 4] {
        let shift = shift(self.lean, rows.start.midpoint(rows.end), self.picture.rows) as f64 - LEAN_MAX as f64;
        let [from, to] = [columns.start, columns.end].map(|at| at_depth(self.end_mm, self.side, at as f64 + shift));
        [
            from.min(to),
            rows.start as f64 * row_mm,
            (to - from).abs(),
            rows.len() as f64 * row_mm,
        ]
    }
}

/// Converts a range of fractions of `len` to a range of indices.
pub(in crate::radiography) fn shares(shares: Range<f32>, of: usize) -> Range<usize> {
    (shares.start * of as f32) as usize..(shares.end * of as f32) as usize
}

fn at_depth(end_mm: f64, side: Side, depth: f64) -> f64 {
    match side {
        Side::Left => end_mm + depth * COLUMN_MM,
        Side::Right => end_mm - depth * COLUMN_MM,
    }
}

/// Returns the column offset that corrects `row` for the lean.
fn shift(lean: f32, row: usize, rows: usize) -> usize {
    (LEAN_MAX as f32 + lean * (row as f32 / rows as f32 - PIVOT) + 0.5) as usize
}

fn upright(leaning: &Field, lean: f32) -> Field {
    let shifts = Vec::from_iter((0..leaning.rows).map(|row| shift(lean, row, leaning.rows)));
    Field::from_fn(DEPTH, leaning.rows, |depth, row| leaning.at(depth + shifts[row], row))
}

/// Returns the lean that gives the sharpest summed profile of the sheet edges.
fn lean_of(logs: &Field) -> f32 {
    let by_rows = logs.transposed();
    let sharpness = |lean: f32| -> f32 {
        let mut profile = [0.0_f32; SHEETS.end - SHEETS.start];
        for row in shares(0.0..0.9, logs.rows) {
            let sheets = &by_rows.column(row)[SHEETS.start + shift(lean, row, logs.rows)..];
            profile.iter_mut().zip(sheets).for_each(|(sum, own)| *sum += own);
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
fn motor(logs: &Field, row_mm: f64) -> Option<(f32, usize)> {
    let (sums, height) = (Sums::of(logs), super::cells(90.0, row_mm));
    let (beside, above) = (8, super::cells(150.0, row_mm));
    let spot = |depth: usize, row: usize| sums.mean(&Window::at((depth - 2, row), (5, height)));
    let fans = Window {
        columns: MOTOR,
        rows: shares(FANS, logs.rows),
    };
    let contrasts = fans.cells().map(|(depth, row)| {
        let along = spot(depth - beside, row).max(spot(depth + beside, row));
        let down = spot(depth, row.saturating_sub(above)).max(spot(depth, row + above));
        (spot(depth, row) - along.max(down), depth)
    });
    contrasts.max_by(|a, b| a.0.total_cmp(&b.0))
}

/// Returns the mean edge strength at `depth` in the upper half. The edge either falls to free space or rises to a load.
fn edge(logs: &Field, depth: usize) -> f32 {
    let (rows, unit_min) = (
        shares(PLENUM.start..EVAPORATOR.end, logs.rows),
        libm::logf(UNIT_MIN + OFFSET),
    );
    let step = |row: usize| {
        let mean =
            |columns: Range<usize>| columns.clone().map(|at| logs.at(at, row)).sum::<f32>() / columns.len() as f32;
        let fall = mean(depth - 2..depth + 1) - logs.least(depth + 2..depth + 5, row);
        let rise = logs.least(depth + 1..depth + 8, row) - mean(depth - 6..depth - 1);
        let touches = logs.least(depth - 6..depth + 1, row) > unit_min;
        fall.max(if touches { RISE * rise } else { 0.0 }).max(0.0)
    };
    rows.clone().map(step).sum::<f32>() / rows.len().max(1) as f32
}
