//! Simulates the X-ray portals: a 6 MV beam from the side or a 9 MV beam from above, with a detector line opposite the
//! source.

mod blocks;
mod material;
mod packing;
mod realistic;

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{FlatFieldCalibration, ImageStrip};

use self::blocks::BlockScan;
pub(crate) use self::realistic::RealisticScan;
pub use self::realistic::{ExportedImage, HiddenObject, PixelBox, ScanCondition, ScanTruth};
use crate::noise::SeededRng;
use crate::plan::Visit;

/// Detector signal of the unattenuated beam, in raw units above the dark level.
const OPEN_BEAM_UNITS: f64 = 50_000.0;
const DARK_UNITS: f64 = 900.0;

/// How cargo is rendered in X-ray images.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum CargoModel {
    /// Realistically stowed loads in a container on a truck, with a fan beam and variation between scanners.
    #[default]
    Realistic,
    /// Flat rectangles in a parallel beam, without a vehicle: for comparison and quick tests.
    Blocks,
}

/// The viewing direction of an X-ray portal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum View {
    Side,
    Above,
}

impl View {
    fn modality(self) -> Modality {
        match self {
            Self::Side => Modality::Radiography,
            Self::Above => Modality::RadiographyAbove,
        }
    }

    fn endpoint_kev(self) -> u32 {
        match self {
            Self::Side => 6_000,
            Self::Above => 9_000,
        }
    }

    /// Returns the RNG label for the detectors' reference levels.
    fn reference_rng_label(self) -> &'static str {
        match self {
            Self::Side => "x-ray detectors",
            Self::Above => "x-ray detectors below",
        }
    }
}

/// One container's X-ray image, rendered in strips.
pub(crate) enum Radiograph<'a> {
    Realistic(Box<RealisticScan<'a>>),
    Blocks(Box<BlockScan<'a>>),
}

impl<'a> Radiograph<'a> {
    pub(crate) fn new(
        seed: u64,
        visit: &'a Visit,
        view: View,
        cargo: CargoModel,
        condition: Option<ScanCondition>,
    ) -> Self {
        match cargo {
            CargoModel::Realistic => Self::Realistic(Box::new(RealisticScan::new(seed, visit, view, condition))),
            CargoModel::Blocks => Self::Blocks(Box::new(BlockScan::new(seed, visit, view))),
        }
    }

    /// Returns the columns scanned during a one-second sample, or `None` if no part of the image is in the beam.
    pub(crate) fn strip(&mut self, sample: SampleNo) -> Option<ImageStrip> {
        match self {
            Self::Realistic(scan) => scan.strip(sample),
            Self::Blocks(scan) => scan.strip(sample),
        }
    }
}

/// Returns the reference levels with the beam off (`dark`) and with nothing in the beam (`air`), which vary slightly
/// between detectors. They represent a long measurement, so they have no counting noise.
fn references(seed: u64, view: View, rows: u32) -> FlatFieldCalibration {
    let mut rng = SeededRng::for_port(seed, view.reference_rng_label());
    let mut references = FlatFieldCalibration::default();
    for _ in 0..rows {
        let dark = DARK_UNITS + 30.0 * rng.normal();
        references.dark.push(libm::round(dark) as u16);
        let open_beam = OPEN_BEAM_UNITS * (1.0 + 0.04 * rng.normal().clamp(-3.0, 3.0));
        references.air.push(libm::round(dark + open_beam) as u16);
    }
    references
}
