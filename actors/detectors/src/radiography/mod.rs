//! Transmission images to mass and anomalies, strip by strip, and what a vendor's recognition makes of the same image.
//!
//! # What is weighed
//! - **Mass.** Transmission becomes areal mass (`beam`), the walls of the container are taken off (`load`), and what is left
//!   is compared with the declared mass: a weight for undeclared goods.
//! - **Anomalies.** What differs from its surroundings (`anomaly`) beyond what the declared goods explain (`goods`) weighs for
//!   narcotics and explosives (an image cannot tell one organic block from another), weapons if it is denser than the goods
//!   of its stack.
//! - **Silhouettes** of the size and thickness of a body (`body`) weigh for people, in free space and among goods.
//! - **Recognition** of a third party (`report`). It looks at the same image and shares its errors, so the greater of both
//!   weights counts and not their sum.
//!
//! # Learned
//! A model that was learned from images whose content is known (`model`) takes the place of these rules, once all of the load was
//! seen. Before that, and for a scanner that does not show which rows are the load, rules weigh.
//!
//! # Seeing
//! What has not been before the beam was not seen, so the view is shielded until the pass has ended. It stays so if less than
//! half of the container came, or if the beam did not get through more than a quarter of what came; it is degraded if any
//! noticeable part is missing or dark, or the rows that show the load are not known.
//!
//! # Limits
//! Rays are taken as level: what they are longer at the edges of the fan is part of the stated error
//! of 4 to 8 % for the mass. Scatter is not corrected. Goods are taken to be made of what their HS chapter is mostly made of.

mod anomaly;
mod appearance;
mod assess;
mod beam;
mod body;
mod goods;
mod grid;
mod load;
mod look;
mod model;
mod outline;
mod report;
mod sorted_blocks;
mod sorted_window;
mod weigh;

use std::sync::Arc;

use portcullis_domain::evidence::Ability;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{ImageStrip, ThreatReport};

use goods::Declared;
use grid::{Grid, Taken};
use load::Load;
pub use look::{Look, TRAITS};
pub use model::{Customary, ImageModel, ImageParts, Looks, ViewParts, Way};
pub use outline::{Corners, Outline};

/// Name and version of this interpreter.
pub const VERSION: &str = "radiography-areal/2";
/// Name and version of weighing with a learned model; a digest of which model follows.
const LEARNED_VERSION: &str = "radiography-learned/1";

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
            None => match Grid::new(strip) {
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
        let seen = grid.columns_seen();
        let grown_mm = seen.saturating_sub(self.weighed_columns) as f64 * grid.column_mm();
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
    }

    /// The mass of the load in what was seen, with its standard deviation, kilograms; none before a load was seen, or if the
    /// rows that show it are not known.
    pub fn goods_kg(&self, manifest: &Manifest) -> Option<(f64, f64)> {
        let grid = self.grid.as_ref().filter(|grid| grid.outlined())?;
        let load = Load::find(grid, self.view, manifest, &Declared::of(manifest))?;
        Some((load.goods_kg, load.sigma_kg))
    }

    /// Where the container is in the image; none if it was not located.
    pub fn outline(&self, manifest: &Manifest) -> Option<Outline> {
        let grid = self.grid.as_ref().filter(|grid| grid.outlined())?;
        let load = Load::find(grid, self.view, manifest, &Declared::of(manifest))?;
        let corners = |(from, to): (usize, usize)| {
            let (left, right, rows) = (from as f64, to as f64, grid.size().1 as f64);
            [(left, 0.0), (right, 0.0), (right, rows), (left, rows)].map(|(column, row)| grid.pixel(column, row))
        };
        Some(Outline {
            boxes: vec![corners(load.columns)],
            reefer_unit: load.machinery.map(corners),
        })
    }

    /// The pass is over and showed all of the load: what a learned model may be asked about.
    fn saw_all(&self, grid: &Grid, load: &Load) -> bool {
        self.passed && grid.outlined() && load.coverage >= COVERAGE_CLEAR
    }

    fn ability(&self, grid: &Grid, load: &Load) -> Ability {
        if !self.passed || load.coverage < COVERAGE_MIN || load.dark_share > DARK_MAX {
            return Ability::Shielded;
        }
        let clear = load.coverage >= COVERAGE_CLEAR
            && load.length_known
            && load.dark_share <= DARK_CLEAR
            && grid.outlined()
            && !grid.has_hole()
            && grid.unsteady_columns == 0
            && grid.dead_rows == 0
            && self.strips_refused == 0
            && self.strips_disordered == 0;
        if clear { Ability::Clear } else { Ability::Degraded }
    }

    fn note_quality(&self, grid: &Grid, load: &Load, findings: &mut Vec<Finding>) {
        let mut note = |code, field: &str, detail: String| findings.push(Finding::new(code, field, detail));
        if grid.has_hole() || load.coverage < COVERAGE_CLEAR {
            let detail = format!("{:.0} % of the load was before the beam", load.coverage * 100.0);
            note(FindingCode::ColumnsMissing, "image", detail);
        }
        if self.strips_disordered > 0 {
            let detail = format!(
                "{} strips did not begin where the last one ended",
                self.strips_disordered
            );
            note(FindingCode::ColumnsDisordered, "first_column", detail);
        }
        if !grid.outlined() {
            let detail = "the mass cannot be compared: chassis and floor may be in the image".to_owned();
            note(FindingCode::OutlineUnknown, "container_rows", detail);
        }
        if grid.unsteady_columns > 0 {
            let detail = format!("in {} columns", grid.unsteady_columns);
            note(FindingCode::BeamUnsteady, "image", detail);
        }
        if grid.dead_rows > 0 {
            let detail = format!("the references of {} rows show no beam", grid.dead_rows);
            note(FindingCode::ImageUnusable, "references", detail);
        }
        if load.dark_share > DARK_CLEAR {
            let detail = format!("{:.0} % of what was seen of the load", load.dark_share * 100.0);
            note(FindingCode::NotPenetrated, "image", detail);
        }
    }
}

#[cfg(test)]
mod tests;
