//! Detects 8-bit images and models their quantisation. Near black, one grey level spans a large mass: levels 1 and 2
//! are 20 g/cm² apart.

use crate::radiography::grid::Grid;
use crate::radiography::load::Load;

/// The transmission step between grey levels.
const GREY_STEP: f64 = 1.0 / 255.0;
/// Mass attenuation of goods in a hardened 6 to 9 MV beam, in cm²/g.
const ATTENUATION: f64 = 0.033;
/// Grey levels that rounding and JPEG compression make indistinguishable from black.
const BLACK_LEVELS: f64 = 2.0;
/// Neighbouring cells count as equal if they differ by less than this mass, in g/cm².
const EQUALITY_TOLERANCE: f64 = 2e-5;
/// Unequal neighbouring cells count as a noisy pair if they differ by less than this mass, in g/cm².
const MAX_NOISE: f64 = 1.0;
/// Cells up to this mass in g/cm² are ignored, because air may be clipped to white at any bit depth.
const MAX_AIR_MASS: f32 = 1.0;
/// An image counts as quantised if equal and noisy pairs each exceed this fraction of all neighbouring pairs.
const MIN_PAIR_FRACTION: f64 = 0.015;

/// The grey-level resolution of an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::radiography) enum GreyDepth {
    /// Raw data: noise spans many levels.
    Fine,
    /// An 8-bit image exported for display, with an unknown grey-scale mapping.
    Coarse,
}

impl GreyDepth {
    /// Infers the grey depth from the image, because image strips do not state it. Quantisation shows up as equal
    /// neighbours where noise would make them differ.
    pub(crate) fn detect(grid: &Grid, load: &Load) -> Self {
        // Check the pixel values first, because a cluttered load has few equal neighbours.
        if grid.raster().spans_8_bit_range() {
            return Self::Coarse;
        }
        let (mut pairs, mut equal_pairs, mut noisy_pairs) = (0.0, 0.0, 0.0);
        // Use the unrectified image, because interpolation hides quantisation.
        let raster = grid.raster();
        for column in (load.columns.0..load.columns.1).step_by(5) {
            let penetrated_mass = |row: usize| Some(raster.cell(column, row).filter(|cell| !cell.dark)?.areal_mass[0]);
            let masses: Vec<f32> = (0..raster.rows())
                .filter_map(penetrated_mass)
                .filter(|mass| *mass > MAX_AIR_MASS)
                .collect();
            for difference in masses.windows(2).map(|pair| f64::from((pair[1] - pair[0]).abs())) {
                pairs += 1.0;
                equal_pairs += f64::from(difference < EQUALITY_TOLERANCE);
                noisy_pairs += f64::from((EQUALITY_TOLERANCE..MAX_NOISE).contains(&difference));
            }
        }
        if f64::min(equal_pairs, noisy_pairs) > MIN_PAIR_FRACTION * pairs {
            Self::Coarse
        } else {
            Self::Fine
        }
    }

    /// Like `detect`, but treats every image with 8-bit values as coarse. `detect` classifies some of those images as
    /// fine, and a model trained on the site's own scans would then take them for images from a different scanner.
    pub(crate) fn detect_for_site_model(grid: &Grid, load: &Load) -> Self {
        if grid.raster().fits_in_8_bits() {
            Self::Coarse
        } else {
            Self::detect(grid, load)
        }
    }

    /// Compresses areal mass near black, to bound the effect of one grey level (a variance-stabilising transform).
    pub(crate) fn stabilise(self, areal_mass: f64) -> f64 {
        match self {
            Self::Fine => areal_mass,
            Self::Coarse => -libm::log(libm::exp(-ATTENUATION * areal_mass) + BLACK_LEVELS * GREY_STEP) / ATTENUATION,
        }
    }

    /// Returns the size of one grey level at the given stabilised mass, in g/cm².
    pub(crate) fn quantisation_step(self, stabilised: f32) -> f32 {
        match self {
            Self::Fine => 0.0,
            Self::Coarse => (GREY_STEP / ATTENUATION) as f32 * libm::expf(ATTENUATION as f32 * stabilised),
        }
    }
}
