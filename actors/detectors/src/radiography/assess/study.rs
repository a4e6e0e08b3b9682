//! Everything that is measured in the image of a load, once, for rules and model alike.

use portcullis_domain::manifest::Manifest;

use super::empty::Contents;
use super::machinery::Machinery;
use crate::radiography::View;
use crate::radiography::anomaly::field::Field;
use crate::radiography::anomaly::greys::Greys;
use crate::radiography::anomaly::scene::Scene;
use crate::radiography::anomaly::{self, Outliers};
use crate::radiography::goods::{Declared, Order};
use crate::radiography::grid::Grid;
use crate::radiography::load::Load;
use crate::radiography::weigh::Mass;

/// The measurements of one image.
pub(in crate::radiography) struct Study<'a> {
    pub(crate) grid: &'a Grid,
    pub(crate) load: &'a Load,
    pub(crate) manifest: &'a Manifest,
    pub(crate) order: Order,
    pub(crate) scene: Scene,
    /// What the most similar columns do not explain, g/cm².
    pub(crate) residual: Field,
    pub(crate) outliers: Outliers,
    /// The mass against the declared one; none unless goods and their mass are declared and the image gives a mass to compare.
    pub(crate) mass: Option<Mass>,
    /// What is in it, if it is declared empty and its rows are known.
    pub(crate) contents: Option<Contents>,
    pub(crate) machinery: Option<Machinery>,
}

impl<'a> Study<'a> {
    /// None if the load has no cell.
    pub(crate) fn of(
        grid: &'a Grid,
        load: &'a Load,
        view: View,
        greys: Greys,
        manifest: &'a Manifest,
        declared: &Declared,
    ) -> Option<Self> {
        let scene = Scene::of(grid, load, view, greys, manifest)?;
        let residual = anomaly::residual(&scene);
        let declared_kg = declared_kg(manifest).filter(|_| load.mass_comparable);
        Some(Self {
            grid,
            load,
            manifest,
            order: declared.order,
            outliers: anomaly::find(grid, &scene, &residual, declared.order),
            residual,
            mass: declared_kg.map(|kg| Mass::of(load, scene.greys, kg)),
            contents: (manifest.empty && grid.outlined()).then(|| Contents::of(&scene, load)),
            machinery: Machinery::of(grid, load, &scene),
            scene,
        })
    }

    /// Share of the load that the beam reached and got through.
    pub(crate) fn seen(&self) -> f64 {
        self.load.coverage * (1.0 - self.load.dark_share)
    }
}

/// The declared mass of the goods; none if there are none, or if it is missing. Goods of no mass are a missing mass.
pub(super) fn declared_kg(manifest: &Manifest) -> Option<f64> {
    let grams = manifest
        .declared_mass_g()
        .filter(|grams| *grams > 0 && !manifest.empty)?;
    Some(grams as f64 / 1_000.0)
}
