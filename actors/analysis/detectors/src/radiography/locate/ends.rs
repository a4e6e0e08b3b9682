//! Analyses the ends of a container: their lean (deviation from the vertical), corner posts and doors.

use std::ops::Range;

use super::roof::{Roof, regression};
use super::{ContainerBody, Frame, MAX_AIR_MASS, Raster, Side, mm_to_cells, quantile, sample_columns};

/// The minimum length obscured by the doors, front wall and corner posts at each end.
pub(in crate::radiography) const END_FRAME_MIN_MM: f64 = 120.0;
/// The maximum length that is obscured at each end.
const END_FRAME_MAX_MM: f64 = 300.0;
/// A post's minimum areal mass in excess of the walls, in g/cm².
const MIN_POST_EXCESS: f32 = 4.0;
/// Doors with their frame and bars are at least this many times as heavy as a front wall.
const DOOR_RATIO: f32 = 1.5;
/// The search radius for tracing a leaning end.
const LEAN_SEARCH_MM: f64 = 300.0;
/// The fraction of the height below the roof that is normally free of cargo.
const HEADROOM_SHARE: f64 = 0.15;

/// Returns the rightward shift of the ends in columns per row. Returns 0 unless the roof is tilted and the ends lean
/// accordingly.
pub(super) fn estimate_lean(raster: &Raster, frame: Frame, columns: &Range<usize>, rows: usize) -> f64 {
    if frame.is_level() {
        return 0.0;
    }
    let radius = mm_to_cells(LEAN_SEARCH_MM, raster.cell_mm().0);
    let fit_end_lean = |columns_outwards: Vec<usize>| {
        let edge = |row| {
            let is_air = |column: &&usize| {
                frame
                    .areal_mass(raster, **column, row)
                    .is_some_and(|areal_mass| areal_mass < MAX_AIR_MASS)
            };
            Some((row as f64, *columns_outwards.iter().find(is_air)? as f64))
        };
        let points: Vec<_> = (0..rows * 3 / 4).filter_map(edge).collect();
        regression(&points)
            .filter(|_| points.len() * 2 > rows)
            .map(|(_, lean)| lean)
    };
    let left = fit_end_lean(
        (columns.start.saturating_sub(radius)..columns.start + radius)
            .rev()
            .collect(),
    );
    let right = fit_end_lean((columns.end - radius..columns.end + radius).collect());
    let lean = match (left, right) {
        (Some(left), Some(right)) => left.midpoint(right),
        (one, other) => one.or(other).unwrap_or(0.0),
    };
    // In a rotated container, lean and roof slope have opposite signs.
    if lean * frame.slope < 0.0 { lean } else { 0.0 }
}

/// Detects corner posts. Unlike cargo, a post spans the full height from roof to floor.
pub(super) struct PostDetector<'a> {
    raster: &'a Raster,
    frame: Frame,
    roof: &'a Roof,
    rows: usize,
    /// The walls' areal mass in g/cm², estimated from the lightest part of a typical column.
    wall_mass: f32,
}

impl<'a> PostDetector<'a> {
    pub(super) fn new(raster: &'a Raster, frame: Frame, roof: &'a Roof, rows: usize) -> Option<Self> {
        let posts = Self {
            raster,
            frame,
            roof,
            rows,
            wall_mass: 0.0,
        };
        let lightest = sample_columns(&roof.columns)
            .step_by(4)
            .filter_map(|column| posts.lightest_mass(column));
        Some(Self {
            wall_mass: quantile(lightest, 0.5)?,
            ..posts
        })
    }

    fn lightest_mass(&self, column: usize) -> Option<f32> {
        let rows = (0..self.rows).step_by(2);
        quantile(
            rows.filter_map(|row| self.frame.areal_mass(self.raster, column, row)),
            0.05,
        )
    }

    fn has_post(&self, side: Side, depth: usize) -> bool {
        self.lightest_mass(column_at_depth(&self.roof.columns, side, depth))
            .is_some_and(|areal_mass| areal_mass > self.wall_mass + MIN_POST_EXCESS)
    }

    /// Returns whether the left and right ends each have a post.
    pub(super) fn posts_at_ends(&self) -> [bool; 2] {
        let max_depth = mm_to_cells(END_FRAME_MAX_MM, self.raster.cell_mm().0);
        [Side::Left, Side::Right].map(|side| (0..max_depth).any(|depth| self.has_post(side, depth)))
    }

    /// Returns whether the column just past the maximum post depth is free of anything that looks like a post. This
    /// distinguishes a post from a tall stack cut by the image's edge.
    pub(super) fn is_clear_behind(&self, side: Side) -> bool {
        !self.has_post(side, mm_to_cells(END_FRAME_MAX_MM, self.raster.cell_mm().0))
    }

    /// Returns the columns between the posts.
    pub(super) fn interior(&self) -> Range<usize> {
        let (columns, cell_mm) = (&self.roof.columns, self.raster.cell_mm().0);
        let (min_depth, max_depth) = (
            (END_FRAME_MIN_MM / cell_mm).ceil() as usize,
            mm_to_cells(END_FRAME_MAX_MM, cell_mm),
        );
        let depth = |side| {
            min_depth
                + (min_depth..max_depth)
                    .take_while(|depth| self.has_post(side, *depth))
                    .count()
        };
        // The last column received may be mid-container, so only trim if the end or its post is visible.
        let has_right_end = self.roof.ends_visible[1] || (0..min_depth).any(|depth| self.has_post(Side::Right, depth));
        columns.start + depth(Side::Left)..columns.end - if has_right_end { depth(Side::Right) } else { 0 }
    }
}

/// Returns the container's front, which is lighter than the end with the doors. Returns `None` unless the difference is
/// clear.
pub(super) fn end_opposite_doors(raster: &Raster, body: &ContainerBody) -> Option<Side> {
    let depth = mm_to_cells(END_FRAME_MAX_MM, raster.cell_mm().0);
    let end_frame_mass = |side| -> Option<f32> {
        let interior_mass = headroom_mass(raster, body, side, depth)?;
        (0..depth)
            .map(|depth| Some((headroom_mass(raster, body, side, depth)? - interior_mass).max(0.0)))
            .sum()
    };
    let (left, right) = (end_frame_mass(Side::Left)?, end_frame_mass(Side::Right)?);
    let is_conclusive =
        body.complete && left.max(right) > DOOR_RATIO * left.min(right) + MIN_POST_EXCESS * depth as f32;
    is_conclusive.then_some(if left < right { Side::Left } else { Side::Right })
}

/// Returns the areal mass just below the roof, `depth` columns from an end, in g/cm².
pub(super) fn headroom_mass(raster: &Raster, body: &ContainerBody, side: Side, depth: usize) -> Option<f32> {
    let column = column_at_depth(&body.columns, side, depth);
    let rows = 0..(HEADROOM_SHARE * body.rows as f64) as usize;
    quantile(rows.filter_map(|row| body.frame.areal_mass(raster, column, row)), 0.4)
}

/// Returns the column that is `depth` columns inside an end.
pub(super) fn column_at_depth(columns: &Range<usize>, side: Side, depth: usize) -> usize {
    match side {
        Side::Left => columns.start + depth,
        Side::Right => columns.end - 1 - depth,
    }
}
