//! Interprets X-ray transmission images, received strip by strip. Estimates the load's mass, detects anomalies and
//! merges in vendor threat reports.
//!
//! # Locating the container
//! Strips are corrected and binned (`raster`, `dead_rows`), the container is separated from the cab and chassis
//! (`locate`), and its interior is rectified (`grid`).
//!
//! # Evidence
//! - **Mass.** Transmission is converted to areal mass (`beam`), and the container's walls are subtracted (`load`). A
//!   difference from the declared mass is evidence of undeclared goods.
//! - **Anomalies.** A region that differs from its surroundings (`anomaly`) more than the declared goods explain
//!   (`goods`) is evidence of both narcotics and explosives, since an image cannot distinguish organic materials. It
//!   also indicates weapons if it is dense, and nuclear material if it is thick enough to be a shield.
//! - **Silhouettes** with the size and thickness of a body (`silhouette`) are evidence of people, in free space or
//!   among goods.
//! - **A slab in a reefer's air duct** (`assess/duct`) is evidence of narcotics.
//! - **Vendor threat recognition** (`report`) uses the same image, so its errors are correlated with ours. The higher
//!   of the two weights is used, rather than their sum.
//!
//! # Trained models
//! A model trained on labelled images (`model`) replaces these rules once the whole load has been imaged. The rules
//! still apply if the model abstains or no container is found. A model trained on one site's scans (`site`) runs its
//! own object search, and compares the load's appearance (`signature`) with the declared goods.
//!
//! # Image quality
//! Each result has a detection capability, which states how well the load could be observed. It is `Shielded`
//! (inconclusive) until the pass ends. It remains so if less than half the container was scanned, more than a quarter
//! of the scanned area is unpenetrated, the finished image lacks an end or rows of the container, or neither the image
//! nor the scanner locates the container.
//!
//! The detection capability is `Degraded` if a noticeable part is missing or dark, no container is found in the rows
//! where the scanner reports one, or its length does not match the declaration (see `quality`).
//!
//! # Limits
//! Rays are treated as horizontal. Their longer paths at the edges of the fan are included in the mass error of 4 to 8
//! %. Scatter is not corrected. Goods are assumed to consist of the predominant material of their category
//! (Harmonised System chapter).

mod anomaly;
mod appearance;
mod assess;
mod beam;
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
mod rules;
mod signature;
mod silhouette;
mod site;
mod size_type;
mod sorted_blocks;
mod sorted_window;

use std::sync::Arc;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{ImageStrip, ThreatReport};

pub use beam::ENDPOINTS_KEV;
pub use features::{ImageFeatures, LOAD_TRAIT_COUNT};
use goods::DeclaredGoods;
use grid::Grid;
use load::Load;
pub use model::{ConcealmentMethod, GoodsBaseline, ImageModel, ImageModelParts, TraitStats, ViewParameters};
pub use outline::{Bounds, Corners, Outline};
pub use quality::describe_other_length;
use raster::PushOutcome;
pub use raster::{HEIGHT_MAX_UM, LENGTH_MAX_UM, PITCH_UM};
pub use signature::{LoadSignature, SIGNATURE_COMPONENTS};
pub use site::candidates::{CANDIDATE_FEATURE_COUNT, Candidate};
pub use site::goods_match::{GoodsMatcher, MAX_REFERENCE_SCANS, MIN_SCANS_PER_HEADING, declared_heading};
pub use site::structure::{Structure, StructurePicture};
pub use site::{Classifier, LinearMap, SiteModelParts};
pub use size_type::SizeType;

/// Name and version of this interpreter.
pub const VERSION: &str = "radiography-areal/7";
/// Name and version when a trained model is used. The model's digest is appended.
const MODEL_VERSION: &str = "radiography-learned/5";

/// The maximum number of threat reports per pass. Further reports are ignored.
pub const REPORTS_MAX: usize = 16;

/// The image is inconclusive if less than this fraction of the load was scanned.
const MIN_USABLE_COVERAGE: f64 = 0.5;
/// The image is degraded if less than this fraction of the load was scanned.
const MIN_CLEAR_COVERAGE: f64 = 0.93;
/// The image is inconclusive if the beam failed to penetrate more than this fraction of the load.
const MAX_USABLE_DARK_FRACTION: f64 = 0.25;
/// The image is degraded if the beam failed to penetrate more than this fraction of the load.
const MAX_CLEAR_DARK_FRACTION: f64 = 0.01;
/// `push_strip` requests a new interpretation each time the image grows by this length.
const UPDATE_INTERVAL_MM: f64 = 500.0;

/// The direction from which an image is taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum View {
    /// From the side: rows from the roof down.
    #[default]
    Side,
    /// From above: rows from the left wall to the right one, as seen by the driver.
    Above,
}

impl View {
    /// Returns the words that say where rows are measured from, as in "0.60 m below the roof".
    pub(crate) fn row_origin(self) -> Detail {
        match self {
            Self::Side => detail!("image-origin-roof"),
            Self::Above => detail!("image-origin-left-wall"),
        }
    }
}

/// The method used to score images.
#[derive(Debug, Clone, Default)]
pub enum ImageScoring {
    /// The built-in rules.
    #[default]
    Rules,
    /// A trained model.
    Learned(Arc<ImageModel>),
    /// The built-in rules, as a fallback because this node cannot read the policy's model.
    Unreadable,
}

/// Accumulates the strips of one pass and interprets the image.
#[derive(Debug, Clone, Default)]
pub struct RadiographyInterpreter {
    view: View,
    grid: Option<Grid>,
    reports: Vec<ThreatReport>,
    /// The number of columns received when image growth last triggered an update.
    columns_at_last_update: usize,
    strips_rejected: u32,
    first_rejection: Option<Detail>,
    strips_out_of_order: u32,
    finished: bool,
    scoring: ImageScoring,
    /// Overrides `VERSION` when a trained model is used.
    version: Option<String>,
}

impl RadiographyInterpreter {
    /// Creates a rule-based interpreter for side views.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a rule-based interpreter for the given view.
    #[must_use]
    pub fn for_view(view: View) -> Self {
        Self {
            view,
            ..Self::default()
        }
    }

    /// Sets the scoring method.
    #[must_use]
    pub fn with_scoring(mut self, scoring: ImageScoring) -> Self {
        self.version = match &scoring {
            ImageScoring::Learned(model) => {
                let digest = model.digest().to_string();
                Some(format!("{MODEL_VERSION}:{}", digest.get(..16).unwrap_or(&digest)))
            }
            ImageScoring::Rules | ImageScoring::Unreadable => None,
        };
        self.scoring = scoring;
        self
    }

    /// Returns the name and version of the scoring method.
    pub fn version(&self) -> &str {
        self.version.as_deref().unwrap_or(VERSION)
    }

    /// Adds a strip. Returns `true` if the caller should interpret again: after the first accepted or first rejected
    /// strip, and whenever the image has grown enough.
    pub fn push_strip(&mut self, strip: &ImageStrip) -> bool {
        let outcome = match &mut self.grid {
            Some(grid) => grid.push(strip),
            None => match Grid::new(strip, self.view) {
                Ok(mut grid) => {
                    let outcome = grid.push(strip);
                    // A rejected first strip must not determine the geometry for later strips.
                    if !matches!(outcome, PushOutcome::Rejected(_)) {
                        self.grid = Some(grid);
                    }
                    outcome
                }
                Err(reason) => PushOutcome::Rejected(reason),
            },
        };
        match outcome {
            PushOutcome::InOrder => {}
            PushOutcome::OutOfOrder => self.strips_out_of_order += 1,
            PushOutcome::Rejected(reason) => {
                self.strips_rejected += 1;
                self.first_rejection.get_or_insert(reason);
                return self.strips_rejected == 1;
            }
        }
        let Some(grid) = &self.grid else { return false };
        let received = grid.raster().columns_received();
        let grown_mm = received.saturating_sub(self.columns_at_last_update) as f64 * grid.raster().column_mm();
        let update_due = self.columns_at_last_update == 0 || grown_mm >= UPDATE_INTERVAL_MM;
        if update_due {
            self.columns_at_last_update = received;
        }
        update_due
    }

    /// Adds a vendor's threat report for the image.
    pub fn push_report(&mut self, report: &ThreatReport) {
        if self.reports.len() < REPORTS_MAX {
            self.reports.push(report.clone());
        }
    }

    /// Ends the pass, after which the image can be assessed.
    pub fn finish(&mut self) {
        self.finished = true;
        if let Some(grid) = &mut self.grid {
            grid.finish();
        }
    }

    /// Returns `true` if no strip was rejected.
    pub fn all_strips_accepted(&self) -> bool {
        self.strips_rejected == 0
    }

    /// Returns the mass of the imaged load and its standard deviation, in kilograms, or `None` if the container was not
    /// located.
    pub fn goods_kg(&self, manifest: &Manifest) -> Option<(f64, f64)> {
        let grid = self.grid.as_ref().filter(|grid| grid.is_located())?;
        let load = Load::find(grid, self.view, manifest, &DeclaredGoods::from_manifest(manifest))?;
        Some((load.goods_kg, load.sigma_kg))
    }

    /// Returns the container's position in the image, or `None` if it was not located.
    pub fn outline(&self, manifest: &Manifest) -> Option<Outline> {
        load::outline(self.grid.as_ref()?, manifest)
    }
}

#[cfg(test)]
mod tests;
