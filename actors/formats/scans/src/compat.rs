//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use portcullis_detectors::radiography::RadiographyInterpreter;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::ImageStrip;

use crate::noise::SeededRng;
use crate::originals::Originals;
use crate::projection::{Canvas, Imprint, Shape};
use crate::record::{LogReader, LogRecord};
use crate::recording::{Background, Recording, RecordingError};
use crate::scan_file::Scan;

#[doc(hidden)]
pub use crate::{evidence_from_trajectory as evidence_of, with_sample_numbers as numbered};

#[doc(hidden)]
impl Originals {
    pub fn forget_order(&mut self) {
        self.set_order_unknown()
    }
}

#[doc(hidden)]
impl<'a> Canvas<'a> {
    pub fn of(strips: &'a [ImageStrip], interpreter: &RadiographyInterpreter, manifest: &Manifest) -> Option<Self> {
        Self::from_scan(strips, interpreter, manifest)
    }
    pub fn place(&self, rng: &mut SeededRng) -> (f64, f64) {
        self.random_position(rng)
    }
    pub fn place_in_load(&self, rng: &mut SeededRng) -> (f64, f64) {
        self.random_position_in_load(rng)
    }
    pub fn add(
        &self,
        strips: &mut [ImageStrip],
        shape: Shape,
        (centre_x, centre_y): (f64, f64),
        rng: &mut SeededRng,
    ) -> Option<Imprint> {
        self.add_object(strips, shape, (centre_x, centre_y), rng)
    }
}

#[doc(hidden)]
impl LogReader {
    pub fn take(&mut self, modified_ms: u64) -> Vec<LogRecord> {
        self.take_records(modified_ms)
    }
}

#[doc(hidden)]
impl Recording {
    pub fn against(self, background: Background) -> Result<Self, RecordingError> {
        self.with_background(background)
    }
}

#[doc(hidden)]
impl Scan {
    pub fn in_strips(&self, [left, top, right, bottom]: [u32; 4], column_um: u32) -> Option<[u32; 4]> {
        self.to_strip_coordinates([left, top, right, bottom], column_um)
    }
}
