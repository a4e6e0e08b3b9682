//! What is in a container that is declared empty.
//!
//! The mass of the whole image tells little: walls differ, the fan beam shows roof and floor as bands, and the grey scale may be
//! unknown. But all of that is the same along the container. So a load is what stands out from its own row, or a band of rows
//! that is thicker than any roof or floor.

use crate::radiography::View;
use crate::radiography::anomaly::field::{Window, quantile};
use crate::radiography::anomaly::greys::Greys;
use crate::radiography::anomaly::scene::Scene;
use crate::radiography::load::Load;

/// Share of a row that is taken to be free of goods.
const FREE: f32 = 0.15;
/// Gussets, door gear and the baffle plate of a reefer reach this far from the ends, millimetres.
const ENDS_MM: f64 = 330.0;
/// Rails, fork pockets and the gooseneck tunnel reach this far from the upper and lower edges, millimetres.
const RAILS_MM: f64 = 210.0;
/// The fan beam spreads the floor over this height at most, millimetres.
const FLOOR_MM: f64 = 450.0;
/// Least excess of goods over the empty container, g/cm², and their least width and height, millimetres.
const GOODS: (f32, f64) = (8.0, 150.0);
/// The same where the frame of the container is in the way.
const GOODS_ON_FRAME: (f32, f64) = (50.0, 90.0);
/// Walls exceed their nominal mass by less, whatever the grey scale, g/cm².
const WALLS_EXCESS_MAX: f32 = 12.0;
/// The floor and the frame that are in view weigh less, kilograms.
const FLOOR_KG: f64 = 700.0;
/// Less is dunnage, or an object for the anomaly search, kilograms.
const LOAD_MIN_KG: f64 = 100.0;

/// Goods in a container that should have none.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct Contents {
    /// As cellulose, kilograms.
    pub(crate) kg: f64,
    /// The outline of the largest part; none if there is nothing.
    pub(crate) largest: Option<Window>,
}

impl Contents {
    pub(crate) fn of(scene: &Scene, load: &Load) -> Self {
        let mass = &scene.mass;
        let bare = bare_rows(scene);
        let (ends, rails) = scene.cells((ENDS_MM, RAILS_MM));
        let excess = |column: usize, row: usize| mass.at(column, row) - bare[row];
        let (thin, thick) = ((GOODS.1, GOODS.1), (2.0 * GOODS.1, GOODS_ON_FRAME.1));
        let between_ends = |column: usize| scene.from_end[column] >= ends;
        let mut parts = mass.solid_regions(scene.cells(thin), |column, row| {
            between_ends(column) && row >= rails && row + rails < mass.rows && excess(column, row) > GOODS.0
        });
        parts.extend(mass.solid_regions(scene.cells(thick), |column, row| {
            between_ends(column) && row + rails >= mass.rows && excess(column, row) > GOODS_ON_FRAME.0
        }));
        let cells = parts.iter().flat_map(|part| &part.cells);
        let sum: f32 = cells.map(|&(column, row)| excess(column, row)).sum();
        // A thin layer over all of the floor has no shape of its own, but a raw image gives its mass.
        let certain = scene.greys == Greys::Fine && load.goods_kg > FLOOR_KG + 4.0 * load.sigma_kg;
        let by_mass = if certain { load.goods_kg } else { 0.0 };
        Self {
            kg: (f64::from(sum) * scene.cell_cm2() / 1_000.0).max(by_mass),
            largest: parts
                .into_iter()
                .max_by_key(|part| part.cells.len())
                .map(|part| part.bounds),
        }
    }

    pub(crate) fn is_load(&self) -> bool {
        self.kg >= LOAD_MIN_KG
    }
}

/// The mass of the empty container in each row, g/cm² beyond its nominal walls.
fn bare_rows(scene: &Scene) -> Vec<f32> {
    let mass = &scene.mass;
    let row_level = |row: usize| {
        let mut cells: Vec<f32> = (0..mass.columns).map(|column| mass.at(column, row)).collect();
        quantile(&mut cells, FREE)
    };
    let levels: Vec<f32> = (0..mass.rows).map(row_level).collect();
    let walls = quantile(&mut levels.clone(), FREE).min(WALLS_EXCESS_MAX);
    let (_, floor) = scene.cells((0.0, FLOOR_MM));
    let bare = |(row, level): (usize, &f32)| {
        let on_floor = scene.view == View::Side && row + floor >= mass.rows;
        let band_max = if on_floor { GOODS_ON_FRAME.0 } else { GOODS.0 };
        if *level > walls + band_max { walls } else { *level }
    };
    levels.iter().enumerate().map(bare).collect()
}
