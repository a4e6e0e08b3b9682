//! Transmission images to mass and anomalies, strip by strip, and what a vendor's recognition makes of the same image.
//!
//! # Where the container is
//! Strips are corrected and binned (`raster`, `dead_rows`), the container is found among cab and chassis (`locate`), and its
//! interior is made level (`grid`).
//!
//! # What is weighed
//! - **Mass.** Transmission becomes areal mass (`beam`), the walls of the container are taken off (`load`), and what is left
//!   is compared with the declared mass: a weight for undeclared goods.
//! - **Anomalies.** What differs from its surroundings (`anomaly`) beyond what the declared goods explain (`goods`) weighs for
//!   narcotics and explosives (an image cannot tell one organic block from another), weapons if it is dense, and nuclear
//!   material if it is thick enough for a shield.
//! - **Silhouettes** of the size and thickness of a body (`body`) weigh for people, in free space and among goods.
//! - **The air duct** of a reefer (`assess/duct`) weighs for narcotics if a slab fills it.
//! - **Recognition** of a third party (`report`). It looks at the same image and shares its errors, so the greater of both
//!   weights counts and not their sum.
//!
//! # Learned
//! A model that was learned from images whose content is known (`model`) takes the place of these rules, once all of the load was
//! seen. Where it abstains, or no container is found, rules weigh. A model that was trained on one site's own scans (`site`) searches for
//! objects itself, and compares the look of the load (`signature`) with the declared goods.
//!
//! # Seeing
//! What has not been before the beam was not seen, so the view is shielded until the pass has ended. It stays so if less than
//! half of the container came, if the beam did not get through more than a quarter of what came, if the whole image lacks an
//! end of it, or if neither the image nor the scanner says where the container is.
//! It is degraded if any noticeable part is missing or dark, if no container is found
//! in the stated rows, or if its length does not fit the declared one (`quality`).
//!
//! # Limits
//! Rays are taken as level: what they are longer at the edges of the fan is part of the stated error
//! of 4 to 8 % for the mass. Scatter is not corrected. Goods are taken to be made of what their HS chapter is mostly made of.

mod anomaly;
mod appearance;
mod assess;
mod beam;
mod body;
mod dead_rows;
mod features;
mod goods;
mod grid;
mod load;
mod locate;
mod model;
mod outline;
mod quality;
mod raster;
mod report;
mod signature;
mod site;
mod size_type;
mod sorted_blocks;
mod sorted_window;
mod weigh;

use std::sync::Arc;

use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{ImageStrip, ThreatReport};

pub use beam::ENDPOINTS_KEV;
pub use features::{Look, TRAITS};
use goods::Declared;
use grid::Grid;
use load::Load;
pub use model::{Customary, ImageModel, ImageParts, Looks, ViewParts, Way};
pub use outline::{Bounds, Corners, Outline};
use raster::Taken;
pub use raster::{HEIGHT_MAX_UM, LENGTH_MAX_UM, PITCH_UM};
pub use signature::{COMPONENTS, Signature};
pub use site::candidates::{Candidate, FEATURES};
pub use site::goods_match::{GoodsMatch, HEADING_MIN, REFERENCES_MAX, declared_heading};
pub use site::structure::{Structure, StructurePicture};
pub use site::{Classifier, Line, SiteParts};
pub use size_type::SizeType;

/// Name and version of this interpreter.
pub const VERSION: &str = "radiography-areal/5";
/// Name and version of weighing with a learned model; a digest of which model follows.
const LEARNED_VERSION: &str = "radiography-learned/4";

/// Threat reports of one pass that are taken in; later ones are left out.
pub const REPORTS_MAX: usize = 16;

/// With less of the load seen than this, the view is shielded, and with less than [`COVERAGE_CLEAR`] it is degraded.
const COVERAGE_MIN: f64 = 0.5;
const COVERAGE_CLEAR: f64 = 0.93;
/// With more of the load dark than this, the view is shielded, and with more than [`DARK_CLEAR`] it is degraded.
const DARK_MAX: f64 = 0.25;
const DARK_CLEAR: f64 = 0.01;
/// An image is weighed again after so many millimetres.
const STRIDE_MM: f64 = 500.0;

/// From where an image is taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum View {
    /// From the side: rows from the roof down.
    #[default]
    Side,
    /// From above: rows from the left wall to the right one, as seen by the driver.
    Above,
}

impl View {
    /// What the distance of a row is counted from.
    fn rows_from(self) -> &'static str {
        match self {
            Self::Side => "below the roof",
            Self::Above => "from the left wall",
        }
    }
}

/// What weighs images.
#[derive(Debug, Clone, Default)]
pub enum ImageWeighing {
    /// Rules.
    #[default]
    Rules,
    /// A model that was learned.
    Learned(Arc<ImageModel>),
    /// Rules, because the model that the policy names cannot be read here.
    Unreadable,
}

/// Interprets an image while it grows.
#[derive(Debug, Clone, Default)]
pub struct RadiographyInterpreter {
    view: View,
    grid: Option<Grid>,
    reports: Vec<ThreatReport>,
    /// Columns that had come when the image was last found worth weighing.
    weighed_columns: usize,
    strips_refused: u32,
    why_refused: Option<String>,
    strips_disordered: u32,
    passed: bool,
    weighing: ImageWeighing,
    /// Name and version, if a model weighs.
    version: Option<String>,
}

impl RadiographyInterpreter {
    /// Nothing seen yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// The same for images that are taken from there.
    #[must_use]
    pub fn seen_from(view: View) -> Self {
        Self {
            view,
            ..Self::default()
        }
    }

    /// Has images weighed so.
    #[must_use]
    pub fn weighed_by(mut self, weighing: ImageWeighing) -> Self {
        self.version = match &weighing {
            ImageWeighing::Learned(model) => {
                let digest = model.digest().to_string();
                Some(format!("{LEARNED_VERSION}:{}", digest.get(..16).unwrap_or(&digest)))
            }
            ImageWeighing::Rules | ImageWeighing::Unreadable => None,
        };
        self.weighing = weighing;
        self
    }

    /// Name and version of what weighs.
    pub fn version(&self) -> &str {
        self.version.as_deref().unwrap_or(VERSION)
    }

    /// Takes columns in. True if enough has come since the last time to be worth weighing.
    pub fn push_strip(&mut self, strip: &ImageStrip) -> bool {
        let taken = match &mut self.grid {
            Some(grid) => grid.push(strip),
            None => match Grid::new(strip, self.view) {
                Ok(mut grid) => {
                    let taken = grid.push(strip);
                    // A first strip of no use must not fix what all others have to look like.
                    if !matches!(taken, Taken::Refused(_)) {
                        self.grid = Some(grid);
                    }
                    taken
                }
                Err(why) => Taken::Refused(why),
            },
        };
        match taken {
            Taken::InOrder => {}
            Taken::OutOfOrder => self.strips_disordered += 1,
            Taken::Refused(why) => {
                self.strips_refused += 1;
                self.why_refused.get_or_insert(why);
                return self.strips_refused == 1;
            }
        }
        let Some(grid) = &self.grid else { return false };
        let seen = grid.raster().columns_seen();
        let grown_mm = seen.saturating_sub(self.weighed_columns) as f64 * grid.raster().column_mm();
        let worth = self.weighed_columns == 0 || grown_mm >= STRIDE_MM;
        if worth {
            self.weighed_columns = seen;
        }
        worth
    }

    /// Takes in what a vendor's recognition says about the image.
    pub fn push_report(&mut self, report: &ThreatReport) {
        if self.reports.len() < REPORTS_MAX {
            self.reports.push(report.clone());
        }
    }

    /// The vehicle is through: what is known now is about all of it.
    pub fn finish(&mut self) {
        self.passed = true;
        if let Some(grid) = &mut self.grid {
            grid.finish();
        }
    }

    /// Whether the strips form one image: none was rejected.
    pub fn took_all_strips(&self) -> bool {
        self.strips_refused == 0
    }

    /// The mass of the load in what was seen, with its standard deviation, kilograms; none unless the container was
    /// located.
    pub fn goods_kg(&self, manifest: &Manifest) -> Option<(f64, f64)> {
        let grid = self.grid.as_ref().filter(|grid| grid.outlined())?;
        let load = Load::find(grid, self.view, manifest, &Declared::of(manifest))?;
        Some((load.goods_kg, load.sigma_kg))
    }

    /// Where the container is in the image; none if it was not located.
    pub fn outline(&self, manifest: &Manifest) -> Option<Outline> {
        load::outline(self.grid.as_ref()?, manifest)
    }
}

#[cfg(test)]
mod tests;
