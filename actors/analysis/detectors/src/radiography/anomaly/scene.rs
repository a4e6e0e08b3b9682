//! Prepares the input of the anomaly search: the load's areal mass, with the walls subtracted and narrow gaps filled.

use portcullis_domain::manifest::Manifest;

use super::field::{Field, Window};
use super::greys::GreyDepth;
use crate::radiography::View;
use crate::radiography::grid::Grid;
use crate::radiography::load::Load;
use crate::radiography::outline::Bounds;
use crate::radiography::size_type::SizeType;

/// Half the maximum width of a gap between pallets, drums or bales.
const HALF_GAP_MM: f64 = 60.0;
/// The depth of a reefer's refrigeration unit, beyond the steel frame at the container's end.
const REEFER_UNIT_DEPTH_MM: f64 = 450.0;

/// The cargo space as a grid of cells.
pub(in crate::radiography) struct Scene {
    /// Cellulose-equivalent areal mass of the goods, in g/cm².
    pub(crate) mass: Field,
    /// `mass` before gaps were filled.
    pub(crate) mass_with_gaps: Field,
    pub(crate) grey_depth: GreyDepth,
    pub(crate) view: View,
    /// The minimum areal mass that counts as goods, in g/cm².
    pub(crate) goods_threshold: f32,
    /// Each column's distance from the nearest end of its container, in columns.
    pub(crate) distance_to_end: Vec<usize>,
    /// The grid column at which the scene starts.
    first_column: usize,
    cell_mm: (f64, f64),
}

impl Scene {
    /// Extracts the cargo space. Returns `None` if it has no cells.
    pub(crate) fn new(
        grid: &Grid,
        load: &Load,
        view: View,
        grey_depth: GreyDepth,
        manifest: &Manifest,
    ) -> Option<Self> {
        // If a declared reefer unit was not located, it could be at either end, so trim both.
        let unit_missing =
            load.reefer_unit_columns.is_none() && SizeType(&manifest.size_type).is_reefer() == Some(true);
        let trim = if unit_missing {
            (REEFER_UNIT_DEPTH_MM / grid.cell_mm().0) as usize
        } else {
            0
        };
        let columns = (load.columns.0 + trim, load.columns.1.saturating_sub(trim));
        let mut scene = Self::from_columns(grid, load, view, grey_depth, columns)?;
        scene.mass = scene.mass.close_rows(scene.mm_to_cells((HALF_GAP_MM, 0.0)).0);
        Some(scene)
    }

    /// Extracts a range of grid columns without filling gaps between goods.
    pub(crate) fn from_columns(
        grid: &Grid,
        load: &Load,
        view: View,
        grey_depth: GreyDepth,
        (first_column, end): (usize, usize),
    ) -> Option<Self> {
        let (_, rows) = grid.size();
        if first_column >= end || rows == 0 {
            return None;
        }
        let mass = Field::from_fn(end - first_column, rows, |column, row| {
            let areal_mass = grid.areal_mass(first_column + column, row, 0);
            areal_mass.map_or(f32::NAN, |areal_mass| {
                (grey_depth.stabilise(areal_mass) - load.wall_mass) as f32
            })
        });
        let distance_to_end = |column: usize| {
            let interior = grid
                .body_at(column as f64)
                .map_or(first_column..end, |body| body.interior.clone());
            let distance_to_start = column.saturating_sub(interior.start.max(first_column));
            distance_to_start.min(interior.end.min(end).saturating_sub(column + 1))
        };
        let mass = mass.fill_missing();
        Some(Self {
            distance_to_end: (first_column..end).map(distance_to_end).collect(),
            mass_with_gaps: mass.clone(),
            mass,
            grey_depth,
            view,
            goods_threshold: load.goods_threshold as f32,
            first_column,
            cell_mm: grid.cell_mm(),
        })
    }

    /// Converts a width and height to cells, with a minimum of 1 each.
    pub(crate) fn mm_to_cells(&self, (width_mm, height_mm): (f64, f64)) -> (usize, usize) {
        let cells = |mm: f64, cell: f64| ((mm / cell).round() as usize).max(1);
        (cells(width_mm, self.cell_mm.0), cells(height_mm, self.cell_mm.1))
    }

    pub(crate) fn cell_cm2(&self) -> f64 {
        self.cell_mm.0 * self.cell_mm.1 / 100.0
    }

    /// Returns a window's left, top, width and height in millimetres, relative to the grid's origin.
    pub(crate) fn bounds_mm(&self, window: &Window) -> [f64; 4] {
        [
            (self.first_column + window.columns.start) as f64 * self.cell_mm.0,
            window.rows.start as f64 * self.cell_mm.1,
            window.columns.len() as f64 * self.cell_mm.0,
            window.rows.len() as f64 * self.cell_mm.1,
        ]
    }

    /// Returns a window's bounding box in image pixels.
    pub(crate) fn pixel_bounds(&self, grid: &Grid, window: &Window) -> Bounds {
        let (left, right) = (
            self.first_column + window.columns.start,
            self.first_column + window.columns.end,
        );
        let [top_left, top_right, bottom_right, bottom_left] =
            grid.pixel_corners([left, window.rows.start, right, window.rows.end].map(|cells| cells as f64));
        [
            top_left.0.min(bottom_left.0),
            top_left.1.min(top_right.1),
            top_right.0.max(bottom_right.0),
            bottom_right.1.max(bottom_left.1),
        ]
    }

    /// Returns whether the beam failed to penetrate a cell.
    pub(crate) fn is_dark(&self, grid: &Grid, (column, row): (usize, usize)) -> bool {
        grid.is_dark(self.first_column + column, row)
    }
}
