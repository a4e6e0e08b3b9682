//! The reefer unit, a region of its own and a known hiding place.
//!
//! A unit has no like in the image, and it is full of dense parts. But those are small (fan motors, the compressor) or light (coils,
//! ducts), while packets fill a cavity across the width of the container. So what is measured is the thickest solid block of the size of
//! a few packets. That is an absolute thickness, which a picture of unknown grey scale does not give.

use crate::radiography::View;
use crate::radiography::anomaly::field::{Window, quantile};
use crate::radiography::anomaly::greys::Greys;
use crate::radiography::anomaly::scene::Scene;
use crate::radiography::grid::Grid;
use crate::radiography::load::Load;

/// Width and height of the block, millimetres: more than a fan motor.
const BLOCK_MM: (f64, f64) = (210.0, 150.0);
/// A block is as thick as all but this share of its cells.
const THINNER: f32 = 0.15;
/// The frame of the container reaches this far from the upper and lower edges, millimetres.
const FRAME_MM: f64 = 150.0;
/// The evaporator section is thinner than this, g/cm²: its coil, seen along its length, is some 50.
const EVAPORATOR_MAX: f32 = 65.0;

/// A solid block in the unit.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct Block {
    /// Left, top, width and height, millimetres from the first cell of the grid.
    pub(crate) bounds_mm: [f64; 4],
    /// Areal mass as cellulose, g/cm².
    pub(crate) areal: f32,
}

impl Block {
    pub(super) fn kg(&self) -> f64 {
        f64::from(self.areal) * self.bounds_mm[2] * self.bounds_mm[3] / 100_000.0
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
    /// None without a unit, or if the image cannot tell what is in it.
    pub(crate) fn of(grid: &Grid, load: &Load, cargo: &Scene) -> Option<Self> {
        let columns = load
            .machinery
            .filter(|_| cargo.view == View::Side && cargo.greys == Greys::Fine)?;
        let unit = Scene::of_columns(grid, load, cargo.view, cargo.greys, columns)?;
        let (size, (_, frame)) = (unit.cells(BLOCK_MM), unit.cells((0.0, FRAME_MM)));
        let thickest = |top: usize, bottom: usize| {
            let corners = Window {
                columns: 0..(unit.mass.columns + 1).saturating_sub(size.0),
                rows: top..(bottom + 1).saturating_sub(size.1),
            };
            let blocks = corners.cells().map(|corner| {
                let window = Window::at(corner, size);
                let mut cells: Vec<f32> = window.cells().map(|(column, row)| unit.mass.at(column, row)).collect();
                Block {
                    bounds_mm: unit.bounds_mm(&window),
                    areal: quantile(&mut cells, THINNER),
                }
            });
            blocks.max_by(|a, b| a.areal.total_cmp(&b.areal))
        };
        let rows = unit.mass.rows;
        Some(Self {
            evaporator: thickest(frame, rows / 2)?,
            compressor: thickest(rows / 2, rows.saturating_sub(frame))?,
        })
    }

    /// A block that is too thick for the evaporator section. The compressor section has such blocks of its own.
    pub(crate) fn packets(&self) -> Option<&Block> {
        Some(&self.evaporator).filter(|block| block.areal > EVAPORATOR_MAX)
    }

    /// The thicker of both blocks.
    pub(crate) fn thickest(&self) -> &Block {
        if self.compressor.areal > self.evaporator.areal {
            &self.compressor
        } else {
            &self.evaporator
        }
    }
}
