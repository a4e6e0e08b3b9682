//! Computes the measurements of a load's image once, for use by both the rules and the model.

use portcullis_domain::manifest::Manifest;

use super::empty::Contents;
use super::machinery::Machinery;
use crate::radiography::View;
use crate::radiography::anomaly::field::Field;
use crate::radiography::anomaly::greys::GreyDepth;
use crate::radiography::anomaly::scene::Scene;
use crate::radiography::anomaly::{self, AnomalyResults};
use crate::radiography::goods::{DeclaredGoods, Packing};
use crate::radiography::grid::Grid;
use crate::radiography::load::Load;
use crate::radiography::rules::MassComparison;

/// The measurements of one image.
pub(in crate::radiography) struct ImageAnalysis<'a> {
    pub(crate) grid: &'a Grid,
    pub(crate) load: &'a Load,
    pub(crate) manifest: &'a Manifest,
    pub(crate) packing: Packing,
    pub(crate) scene: Scene,
    /// Areal mass minus its prediction from similar columns, in g/cm².
    pub(crate) residual: Field,
    pub(crate) search_results: AnomalyResults,
    /// Measured versus declared mass. `None` unless a mass of goods is declared and the image yields a comparable mass.
    pub(crate) mass_comparison: Option<MassComparison>,
    /// Goods found in a supposedly empty container. `None` unless the container is declared empty and was located in
    /// the image.
    pub(crate) contents: Option<Contents>,
    /// Measurements of the refrigeration unit, if there is one and it could be measured.
    pub(crate) machinery: Option<Machinery>,
}

impl<'a> ImageAnalysis<'a> {
    /// Measures the load. Returns `None` if it has no cells.
    pub(crate) fn new(
        grid: &'a Grid,
        load: &'a Load,
        view: View,
        grey_depth: GreyDepth,
        manifest: &'a Manifest,
        declared: &DeclaredGoods,
    ) -> Option<Self> {
        let scene = Scene::new(grid, load, view, grey_depth, manifest)?;
        let residual = anomaly::residual(&scene);
        Some(Self {
            grid,
            load,
            manifest,
            packing: declared.packing,
            search_results: anomaly::find(grid, &scene, &residual, declared.packing),
            residual,
            mass_comparison: compare_mass(load, scene.grey_depth, manifest),
            contents: (manifest.empty && grid.is_located()).then(|| Contents::measure(&scene, load)),
            machinery: Machinery::measure(grid, load, &scene),
            scene,
        })
    }

    /// Returns the fraction of the load that was both scanned and penetrated.
    pub(crate) fn visible_fraction(&self) -> f64 {
        self.load.coverage * (1.0 - self.load.dark_fraction)
    }
}

/// Returns the declared mass of the goods, or `None` if it is missing or zero, or the container is declared empty.
pub(super) fn declared_kg(manifest: &Manifest) -> Option<f64> {
    let grams = manifest
        .declared_mass_g()
        .filter(|grams| *grams > 0 && !manifest.empty)?;
    Some(grams as f64 / 1_000.0)
}

/// Compares the load with its declared mass, or else with a bill's mass that it exceeds.
fn compare_mass(load: &Load, grey_depth: GreyDepth, manifest: &Manifest) -> Option<MassComparison> {
    match declared_kg(manifest) {
        _ if !load.mass_comparable => None,
        Some(kg) => Some(MassComparison::new(load, grey_depth, kg)),
        None => {
            let bound = MassComparison::new(load, grey_depth, manifest.mass_bound_g()? as f64 / 1_000.0);
            (bound.excess_kg > 0.0 && bound.is_significant()).then_some(bound)
        }
    }
}
