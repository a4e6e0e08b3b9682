//! The X-ray portals: a beam of 6 MV from one side, or of 9 MV from above, and a line of detectors on the other side.

mod blocks;
mod matter;
mod packing;
mod realistic;

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{ImageStrip, References};

use self::blocks::BlockScan;
pub(crate) use self::realistic::Scan;
pub use self::realistic::{Condition, Export, HiddenObject, PixelBox, ScanTruth};
use crate::noise::Noise;
use crate::plan::Visit;

/// What the electronics make of open beam.
const OPEN_UNITS: f64 = 50_000.0;
const DARK_UNITS: f64 = 900.0;

/// How cargo is drawn in X-ray images.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Cargo {
    /// Loads as they are really stowed, in a container on a truck, seen through a fan beam by scanners that differ.
    #[default]
    Realistic,
    /// Flat rectangles in a parallel beam, without a vehicle: for comparison and quick tests.
    Blocks,
}

/// From where a portal looks.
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

    /// The noise of the detectors' references is drawn under this name.
    fn detectors(self) -> &'static str {
        match self {
            Self::Side => "x-ray detectors",
            Self::Above => "x-ray detectors below",
        }
    }
}

/// The image of one container, to be had strip by strip.
pub(crate) enum Radiograph<'a> {
    Realistic(Box<Scan<'a>>),
    Blocks(Box<BlockScan<'a>>),
}

impl<'a> Radiograph<'a> {
    pub(crate) fn of(seed: u64, visit: &'a Visit, view: View, cargo: Cargo, condition: Option<Condition>) -> Self {
        match cargo {
            Cargo::Realistic => Self::Realistic(Box::new(Scan::of(seed, visit, view, condition))),
            Cargo::Blocks => Self::Blocks(Box::new(BlockScan::of(seed, visit, view))),
        }
    }

    /// The columns that pass the beam in one second; none while no part of the image is before it.
    pub(crate) fn strip(&mut self, sample: SampleNo) -> Option<ImageStrip> {
        match self {
            Self::Realistic(scan) => scan.strip(sample),
            Self::Blocks(scan) => scan.strip(sample),
        }
    }
}

/// What the detectors read without beam and without vehicle; no two are quite alike. Measured long, so without noise.
fn references(seed: u64, view: View, rows: u32) -> References {
    let mut noise = Noise::of_port(seed, view.detectors());
    let mut references = References::default();
    for _ in 0..rows {
        let dark = DARK_UNITS + 30.0 * noise.normal();
        references.dark.push(libm::round(dark) as u16);
        let open = OPEN_UNITS * (1.0 + 0.04 * noise.normal().clamp(-3.0, 3.0));
        references.air.push(libm::round(dark + open) as u16);
    }
    references
}
