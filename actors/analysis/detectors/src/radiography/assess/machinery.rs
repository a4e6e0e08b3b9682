//! Searches the reefer unit, a known hiding place, separately from the load.
//!
//! The unit cannot be predicted from other columns, and it is full of dense parts. Those parts are either small (fan
//! motors, compressor) or light (coils, ducts), whereas packets fill a cavity across the container's width. This module
//! therefore measures the thickest solid block the size of a few packets. It needs absolute thickness, so it skips
//! images with an unknown grey scale.

use crate::radiography::View;
use crate::radiography::anomaly::field::{Window, quantile};
use crate::radiography::anomaly::greys::GreyDepth;
use crate::radiography::anomaly::scene::Scene;
use crate::radiography::grid::Grid;
use crate::radiography::load::Load;

/// Width and height of the block, chosen to be larger than a fan motor.
const BLOCK_MM: (f64, f64) = (210.0, 150.0);
/// A block's thickness is this quantile of its cells.
const THICKNESS_QUANTILE: f32 = 0.15;
/// The extent of the container's frame from the top and bottom edges.
const FRAME_MM: f64 = 150.0;
/// Upper bound on a normal evaporator section, in g/cm². Its coil, viewed lengthwise, has about 50.
const MAX_EVAPORATOR_MASS: f32 = 65.0;

/// A solid block in the unit.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct Block {
    /// Left, top, width and height, relative to the grid's origin.
    pub(crate) bounds_mm: [f64; 4],
    /// Cellulose-equivalent areal mass, in g/cm².
    pub(crate) areal_mass: f32,
}

impl Block {
    pub(super) fn kg(&self) -> f64 {
        f64::from(self.areal_mass) * self.bounds_mm[2] * self.bounds_mm[3] / 100_000.0
    }
}

/// The thickest block in each half of the unit.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct Machinery {
    /// In the upper half, behind the access panels.
    pub(crate) evaporator: Block,
    /// In the lower half, with the condenser.
    pub(crate) compressor: Block,
}

impl Machinery {
    /// Measures the reefer unit. Returns `None` if there is no unit, or the image is not a raw side view.
    pub(crate) fn measure(grid: &Grid, load: &Load, cargo: &Scene) -> Option<Self> {
        let columns = load
            .reefer_unit_columns
            .filter(|_| cargo.view == View::Side && cargo.grey_depth == GreyDepth::Fine)?;
        let unit = Scene::from_columns(grid, load, cargo.view, cargo.grey_depth, columns)?;
        let (size, (_, frame)) = (unit.mm_to_cells(BLOCK_MM), unit.mm_to_cells((0.0, FRAME_MM)));
        let thickest = |top: usize, bottom: usize| {
            let corners = Window {
                columns: 0..(unit.mass.columns + 1).saturating_sub(size.0),
                rows: top..(bottom + 1).saturating_sub(size.1),
            };
            let blocks = corners.cells().map(|corner| {
                let window = Window::new(corner, size);
                let mut cells: Vec<f32> = window.cells().map(|(column, row)| unit.mass.at(column, row)).collect();
                Block {
                    bounds_mm: unit.bounds_mm(&window),
                    areal_mass: quantile(&mut cells, THICKNESS_QUANTILE),
                }
            });
            blocks.max_by(|a, b| a.areal_mass.total_cmp(&b.areal_mass))
        };
        let rows = unit.mass.rows;
        Some(Self {
            evaporator: thickest(frame, rows / 2)?,
            compressor: thickest(rows / 2, rows.saturating_sub(frame))?,
        })
    }

    /// Returns the evaporator block if it is suspiciously thick. The compressor section is not checked, because thick
    /// blocks are normal there.
    pub(crate) fn suspected_packets(&self) -> Option<&Block> {
        Some(&self.evaporator).filter(|block| block.areal_mass > MAX_EVAPORATOR_MASS)
    }

    /// Returns the thicker of the two blocks.
    pub(crate) fn thickest_block(&self) -> &Block {
        if self.compressor.areal_mass > self.evaporator.areal_mass {
            &self.compressor
        } else {
            &self.evaporator
        }
    }
}
