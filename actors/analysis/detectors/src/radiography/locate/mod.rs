//! Finds the container in an image of a whole vehicle.
//!
//! 1. **Roof** (`roof`). Traces the upper edge of the vehicle's silhouette. A long, straight segment is a container's
//!    roof, and gives its ends and tilt. A cab is too short to qualify, and a chassis too low.
//! 2. **Floor** (`floor`). Finds the row where even the lightest columns turn dark. Under a dense load, estimates it
//!    from the chassis.
//! 3. **Ends** (`ends`, `reefer`, `bulkhead`). Trims the corner posts and doors, and searches for a refrigeration unit
//!    behind them.
//!
//! The declaration is not used. The rows reported by the scanner are only a hint for the floor. Limits in millimetres
//! are loose, so the pixel size only needs to be roughly right.

mod bulkhead;
mod ends;
mod floor;
mod reefer;
mod roof;

use std::ops::Range;

pub(super) use bulkhead::{Bulkhead, EVAPORATOR_HEIGHTS, scale_range};
pub(super) use ends::END_FRAME_MIN_MM;
pub(super) use floor::FloorSource;
pub(super) use reefer::ReeferUnit;

use super::View;
use super::raster::Raster;
use ends::PostDetector;
use roof::{Roof, Skyline};

/// Areal mass below this value in g/cm² counts as air. It is a third of the walls' mass.
const MAX_AIR_MASS: f32 = 1.0;
/// The minimum container length: shorter than a 10-foot container, but longer than a cab's roof.
const LENGTH_MIN_MM: f64 = 2_700.0;
/// A roof with at least this fraction of the longest roof's length is a second container (a twin).
const MIN_TWIN_LENGTH_RATIO: f64 = 0.7;
/// The maximum height difference between twin roofs. A high cube is 305 mm taller than a standard container.
const MAX_TWIN_HEIGHT_DIFF_MM: f64 = 400.0;
/// The minimum length of a cab.
const CAB_MIN_MM: f64 = 900.0;
/// Profiles along the container are taken from about this many columns.
const SAMPLED_COLUMNS: usize = 96;

/// An end of the image or of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Left,
    Right,
}

/// A coordinate system in which a container is level and upright. Columns match the image's at roof height, and rows
/// count down from the roof.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Frame {
    /// The image row of the frame's origin.
    top: f64,
    /// The roof's downward slope, in rows per column.
    slope: f64,
    /// The rightward shift of the ends, in columns per row.
    lean: f64,
}

impl Frame {
    /// Returns an untilted frame that starts at image row `top`.
    pub(super) fn level(top: usize) -> Self {
        Self {
            top: top as f64,
            slope: 0.0,
            lean: 0.0,
        }
    }

    pub(super) fn is_level(&self) -> bool {
        self.slope == 0.0
    }

    /// Converts frame coordinates to an image `(column, row)`.
    #[inline]
    pub(super) fn image_position(&self, column: f64, row: f64) -> (f64, f64) {
        (column + self.lean * row, self.top + self.slope * column + row)
    }

    /// Samples the areal mass at frame coordinates, using the nearest image cell.
    #[inline]
    fn areal_mass(&self, raster: &Raster, column: usize, row: usize) -> Option<f32> {
        let (x, y) = self.image_position(column as f64, row as f64);
        if x < -0.5 || y < -0.5 {
            return None;
        }
        raster.areal_mass((x + 0.5) as usize, (y + 0.5) as usize)
    }

    /// Returns the frame shifted down by `rows`.
    fn lowered(self, rows: usize) -> Self {
        Self {
            top: self.top + rows as f64,
            ..self
        }
    }
}

/// The geometry of one located container, in cells.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ContainerBody {
    /// Row 0 is just below the roof.
    pub(super) frame: Frame,
    /// The container's full length.
    pub(super) columns: Range<usize>,
    /// `columns` without the corner posts and doors.
    pub(super) interior: Range<usize>,
    /// Whether both ends are visible, so the length is known.
    pub(super) complete: bool,
    /// Whether a corner post is visible at the left and right ends.
    pub(super) posts: [bool; 2],
    /// The roof's thickness. These rows lie above `frame`.
    pub(super) roof_rows: usize,
    /// The interior height, from below the roof to the floor.
    pub(super) rows: usize,
    pub(super) floor_source: FloorSource,
}

/// The containers, cab and refrigeration unit located in an image.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Vehicle {
    /// One or two containers, from left to right.
    pub(super) bodies: Vec<ContainerBody>,
    /// A possible refrigeration unit at one of the outer ends.
    pub(super) reefer_unit: Option<ReeferUnit>,
    /// The end with the cab, or else the end opposite the doors. `None` if neither is visible.
    pub(super) front: Option<Side>,
    /// The end with the truck's cab, if it is visible.
    cab: Option<Side>,
}

impl Vehicle {
    /// Locates the vehicle. Returns `None` if the image shows no container.
    pub(super) fn locate(raster: &Raster, view: View) -> Option<Self> {
        let skyline = Skyline::trace(raster);
        let mut roofs = skyline.roofs(raster);
        roofs.sort_by_key(|roof| std::cmp::Reverse(roof.columns.len()));
        let longest = roofs.first()?.clone();
        roofs.retain(|roof| {
            roof.columns.len() as f64 >= MIN_TWIN_LENGTH_RATIO * longest.columns.len() as f64
                || (view == View::Side && is_short_twin(roof, &longest, raster, &skyline))
        });
        roofs.truncate(2);
        // In a top view, goods against the wall resemble corner castings, so containers are only split at an air gap.
        if view == View::Side
            && let [roof] = roofs.as_slice()
            && let Some(twins) = roof.split_at_joint(raster)
        {
            roofs = twins.to_vec();
        }
        roofs.sort_by_key(|roof| roof.columns.start);
        let combined_columns = roofs.first()?.columns.start..roofs.last()?.columns.end;
        let bodies = roofs
            .iter()
            .filter_map(|roof| ContainerBody::from_roof(roof, &combined_columns, raster, &skyline, view));
        let mut bodies: Vec<ContainerBody> = bodies.collect();
        if let (View::Side, [left, right]) = (view, bodies.as_mut_slice()) {
            floor::align_with_twin(raster, left, right);
            floor::align_with_twin(raster, right, left);
        }
        let (first, last) = (bodies.first()?, bodies.last()?);
        let tall_length_mm = |columns| skyline.count_tall_columns(columns) as f64 * raster.cell_mm().0;
        let (left, right) = (
            tall_length_mm(0..first.columns.start),
            tall_length_mm(last.columns.end..raster.columns()),
        );
        let cab = (left.max(right) >= CAB_MIN_MM).then_some(if left >= right { Side::Left } else { Side::Right });
        Self::from_bodies(bodies, cab, raster, view)
    }

    /// Returns this vehicle with `body` as its only container.
    pub(super) fn with_single_container(&self, body: &ContainerBody, raster: &Raster, view: View) -> Option<Self> {
        Self::from_bodies(vec![body.clone()], self.cab, raster, view)
    }

    fn from_bodies(bodies: Vec<ContainerBody>, cab: Option<Side>, raster: &Raster, view: View) -> Option<Self> {
        let (first, last) = (bodies.first()?, bodies.last()?);
        let front = match view {
            View::Side => cab.or_else(|| ends::end_opposite_doors(raster, first)),
            View::Above => cab,
        };
        Some(Self {
            reefer_unit: ReeferUnit::find(raster, [first, last], cab, view)
                .or_else(|| Some(ReeferUnit::at_default_position(raster, [first, last], front?))),
            front,
            cab,
            bodies,
        })
    }
}

/// Returns whether `roof` is a second container, which looks short because the truck changed speed or the image cuts it
/// off. To rule out a cab, the roof must match the height of `other` and have a corner post at each visible end.
fn is_short_twin(roof: &Roof, other: &Roof, raster: &Raster, skyline: &Skyline) -> bool {
    let facing_end_column = if roof.columns.start < other.columns.start {
        roof.columns.end
    } else {
        roof.columns.start
    };
    let [own_row, other_row] = [roof, other].map(|roof| roof.frame.image_position(facing_end_column as f64, 0.0).1);
    let combined_columns = roof.columns.start.min(other.columns.start)..roof.columns.end.max(other.columns.end);
    (own_row - other_row).abs() * raster.cell_mm().1 <= MAX_TWIN_HEIGHT_DIFF_MM
        && ContainerBody::from_roof(roof, &combined_columns, raster, skyline, View::Side)
            .is_some_and(|body| body.posts == roof.ends_visible)
}

impl ContainerBody {
    fn from_roof(
        roof: &Roof,
        combined_columns: &Range<usize>,
        raster: &Raster,
        skyline: &Skyline,
        view: View,
    ) -> Option<Self> {
        // A shape with no air around it only counts as a container if the scanner reports which rows the container
        // occupies.
        if !roof.has_air_above() && !roof.ends_visible.contains(&true) && raster.reported_rows().is_none() {
            return None;
        }
        let roof_rows = roof.thickness(raster);
        let frame = roof.frame.lowered(roof_rows);
        let (rows, floor_source) = floor::find(raster, skyline, frame, &roof.columns, combined_columns, view)?;
        let frame = Frame {
            lean: ends::estimate_lean(raster, frame, &roof.columns, rows),
            ..frame
        };
        let ends = PostDetector::new(raster, frame, roof, rows)?;
        let posts = ends.posts_at_ends();
        // A cropped image padded with white appears to have air beyond the cut, but has no post or chassis there.
        let columns_beyond_end = [
            0..roof.columns.start.saturating_sub(1),
            roof.columns.end + 1..raster.columns(),
        ];
        let is_padded = |end: usize| {
            view == View::Side && !posts[end] && posts[1 - end] && skyline.is_blank(columns_beyond_end[end].clone())
        };
        // The beam may switch on just as the first corner post reaches it. The container is then complete, although no
        // air is visible before it.
        let starts_at_post = view == View::Side
            && roof.ends_visible == [false, true]
            && posts == [true; 2]
            && ends.is_clear_behind(Side::Left);
        Some(Self {
            frame,
            columns: roof.columns.clone(),
            interior: ends.interior(),
            complete: starts_at_post || (roof.ends_visible == [true; 2] && !is_padded(0) && !is_padded(1)),
            posts,
            roof_rows,
            rows,
            floor_source,
        })
    }
}

/// Returns an evenly spaced subset of `columns`.
fn sample_columns(columns: &Range<usize>) -> impl Iterator<Item = usize> + Clone + use<> {
    columns.clone().step_by((columns.len() / SAMPLED_COLUMNS).max(1))
}

/// Returns the quantile at `fraction`, or `None` if there are no values.
fn quantile(values: impl Iterator<Item = f32>, fraction: f32) -> Option<f32> {
    let mut values: Vec<f32> = values.collect();
    let index = (values.len().checked_sub(1)? as f32 * fraction).round() as usize;
    Some(*values.select_nth_unstable_by(index, f32::total_cmp).1)
}

/// Converts a length to the nearest number of cells, with a minimum of 1.
fn mm_to_cells(length_mm: f64, cell_mm: f64) -> usize {
    ((length_mm / cell_mm).round() as usize).max(1)
}

#[cfg(test)]
mod tests;
