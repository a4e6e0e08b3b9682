//! Finds the blank columns on either side of the vehicle: air, and the black bands recorded while the beam is off.

use std::ops::Range;

use portcullis_detectors::radiography::LENGTH_MAX_UM;
use portcullis_domain::reading::TRANSMISSION_FULL;

use super::Scan;

/// Brighter pixels count as air.
const AIR_THRESHOLD: u16 = TRANSMISSION_FULL / 4 * 3;
/// Darker pixels count as recorded while the beam was off.
const BEAM_OFF_THRESHOLD: u16 = TRANSMISSION_FULL / 10;
/// A blank column may have one faulty pixel per this many rows.
const ROWS_PER_FAULTY_PIXEL: usize = 50;
/// The width of air to leave on each side of the vehicle when cropping.
const AIR_MARGIN_UM: u32 = 300_000;

impl Scan {
    /// Returns the columns to analyse. If the image exceeds the maximum length, blank columns are cropped, starting on
    /// the right to preserve column indices where possible.
    pub(super) fn analysed_columns(&self, column_um: u32) -> Range<usize> {
        let (width, column_um) = (self.width as usize, column_um.max(1));
        let excess = width.saturating_sub((LENGTH_MAX_UM / u64::from(column_um)) as usize);
        if excess == 0 {
            return 0..width;
        }
        let margin_columns = (AIR_MARGIN_UM / column_um) as usize;
        let right = self
            .blank_width((0..width).rev())
            .saturating_sub(margin_columns)
            .min(excess);
        let left = self
            .blank_width(0..width)
            .saturating_sub(margin_columns)
            .min(excess - right);
        left..width - right
    }

    /// Counts the columns between the black bands. Returns at least 1.
    pub(super) fn exposed_width(&self) -> u32 {
        let columns = 0..self.width as usize;
        let bands = self.black_band_width(columns.clone()) + self.black_band_width(columns.rev());
        self.width.saturating_sub(bands as u32).max(1)
    }

    /// Counts the blank columns from an edge inwards: first a black band, then air.
    fn blank_width(&self, columns_from_edge: impl Iterator<Item = usize> + Clone) -> usize {
        let band = self.black_band_width(columns_from_edge.clone());
        let is_air = |column: &usize| self.column_mostly_matches(*column, |pixel| pixel > AIR_THRESHOLD);
        band + columns_from_edge.skip(band).take_while(is_air).count()
    }

    /// Counts the black columns from an edge inwards, plus the two columns in which the beam ramps up.
    fn black_band_width(&self, columns_from_edge: impl Iterator<Item = usize>) -> usize {
        match columns_from_edge
            .take_while(|column| self.column_mostly_matches(*column, |pixel| pixel < BEAM_OFF_THRESHOLD))
            .count()
        {
            0 => 0,
            black => black + 2,
        }
    }

    fn column_mostly_matches(&self, column: usize, predicate: fn(u16) -> bool) -> bool {
        let pixels = self.pixels[column..].iter().step_by(self.width as usize);
        pixels.filter(|pixel| !predicate(**pixel)).count() * ROWS_PER_FAULTY_PIXEL <= self.height as usize
    }
}
