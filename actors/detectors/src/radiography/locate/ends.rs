//! Analyses the ends of a container: their lean, corner posts and doors.

use std::ops::Range;

use super::roof::{Roof, regression};
use super::{AIR_MAX, Body, Frame, Raster, Side, cells, quantile, sampled};

/// The minimum length obscured by the doors, front wall and corner posts at each end. `END_MAX_MM` is the maximum.
pub(in crate::radiography) const END_MM: f64 = 120.0;
const END_MAX_MM: f64 = 300.0;
/// A post's minimum areal mass in excess of the walls, in g/cm².
const POST_MIN: f32 = 4.0;
/// Doors with their frame and bars are at least this many times as heavy as a front wall.
const DOOR_RATIO: f32 = 1.5;
/// The search radius for tracing a leaning end.
const LEAN_REACH_MM: f64 = 300.0;
/// The fraction of the height below the roof that is normally free of cargo.
const HEADROOM_SHARE: f64 = 0.15;

/// Returns the rightward shift of the ends in columns per row. Returns 0 unless the roof is tilted and the ends lean
/// accordingly.
pub(super) fn lean(raster: &Raster, frame: Frame, columns: &Range<usize>, rows: usize) -> f64 {
    if frame.is_level() {
        return 0.0;
    }
    let reach = cells(LEAN_REACH_MM, raster.cell_mm().0);
    let of_end = |outwards: Vec<usize>| {
        let edge = |row| {
            let is_air = |column: &&usize| frame.areal(raster, **column, row).is_some_and(|areal| areal < AIR_MAX);
            Some((row as f64, *outwards.iter().find(is_air)? as f64))
        };
        let points: Vec<_> = (0..rows * 3 / 4).filter_map(edge).collect();
        regression(&points)
            .filter(|_| points.len() * 2 > rows)
            .map(|(_, lean)| lean)
    };
    let left = of_end(
        (columns.start.saturating_sub(reach)..columns.start + reach)
            .rev()
            .collect(),
    );
    let right = of_end((columns.end - reach..columns.end + reach).collect());
    let lean = match (left, right) {
        (Some(left), Some(right)) => left.midpoint(right),
        (one, other) => one.or(other).unwrap_or(0.0),
    };
    // In a rotated container, lean and roof slope have opposite signs.
    if lean * frame.slope < 0.0 { lean } else { 0.0 }
}

/// Detects corner posts. Unlike cargo, a post spans the full height from roof to floor.
pub(super) struct Posts<'a> {
    raster: &'a Raster,
    frame: Frame,
    roof: &'a Roof,
    rows: usize,
    /// The walls' areal mass in g/cm², estimated from the lightest part of a typical column.
    walls: f32,
}

impl<'a> Posts<'a> {
    pub(super) fn of(raster: &'a Raster, frame: Frame, roof: &'a Roof, rows: usize) -> Option<Self> {
        let posts = Self {
            raster,
            frame,
            roof,
            rows,
            walls: 0.0,
        };
        let lightest = sampled(&roof.columns)
            .step_by(4)
            .filter_map(|column| posts.lightest(column));
        Some(Self {
            walls: quantile(lightest, 0.5)?,
            ..posts
        })
    }

    fn lightest(&self, column: usize) -> Option<f32> {
        let rows = (0..self.rows).step_by(2);
        quantile(rows.filter_map(|row| self.frame.areal(self.raster, column, row)), 0.05)
    }

    fn is_at(&self, side: Side, depth: usize) -> bool {
        self.lightest(inward(&self.roof.columns, side, depth))
            .is_some_and(|areal| areal > self.walls + POST_MIN)
    }

    /// Returns whether the left and right ends each have a post.
    pub(super) fn at_ends(&self) -> [bool; 2] {
        let most = cells(END_MAX_MM, self.raster.cell_mm().0);
        [Side::Left, Side::Right].map(|side| (0..most).any(|depth| self.is_at(side, depth)))
    }

    /// Returns whether the column just past the maximum post depth is clear. This distinguishes a post from a tall
    /// stack cut by the image's edge.
    pub(super) fn is_bare_behind(&self, side: Side) -> bool {
        !self.is_at(side, cells(END_MAX_MM, self.raster.cell_mm().0))
    }

    /// Returns the columns between the posts.
    pub(super) fn interior(&self) -> Range<usize> {
        let (columns, cell_mm) = (&self.roof.columns, self.raster.cell_mm().0);
        let (least, most) = ((END_MM / cell_mm).ceil() as usize, cells(END_MAX_MM, cell_mm));
        let depth = |side| least + (least..most).take_while(|depth| self.is_at(side, *depth)).count();
        // The last column received may be mid-container, so only trim if the end or its post is visible.
        let right = self.roof.ends_seen[1] || (0..least).any(|depth| self.is_at(Side::Right, depth));
        columns.start + depth(Side::Left)..columns.end - if right { depth(Side::Right) } else { 0 }
    }
}

/// Returns the front end, if its frame is clearly lighter than the other end, which has the doors.
pub(super) fn away_from_doors(raster: &Raster, body: &Body) -> Option<Side> {
    let depth = cells(END_MAX_MM, raster.cell_mm().0);
    let mass = |side| -> Option<f32> {
        let behind = headroom(raster, body, side, depth)?;
        (0..depth)
            .map(|depth| Some((headroom(raster, body, side, depth)? - behind).max(0.0)))
            .sum()
    };
    let (left, right) = (mass(Side::Left)?, mass(Side::Right)?);
    let clear = body.whole && left.max(right) > DOOR_RATIO * left.min(right) + POST_MIN * depth as f32;
    clear.then_some(if left < right { Side::Left } else { Side::Right })
}

/// Returns the areal mass just below the roof, `depth` columns from an end, in g/cm².
pub(super) fn headroom(raster: &Raster, body: &Body, side: Side, depth: usize) -> Option<f32> {
    let column = inward(&body.columns, side, depth);
    let rows = 0..(HEADROOM_SHARE * body.rows as f64) as usize;
    quantile(rows.filter_map(|row| body.frame.areal(raster, column, row)), 0.4)
}

/// Returns the column that is `depth` columns inside an end.
pub(super) fn inward(columns: &Range<usize>, side: Side, depth: usize) -> usize {
    match side {
        Side::Left => columns.start + depth,
        Side::Right => columns.end - 1 - depth,
    }
}
