//! Limits the time and memory spent decoding the images of one record.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;

use crate::scan_file::dimensions;

/// The total pixel limit per record. Enough for one image of the maximum size, or four images of 20 megapixels.
const RECORD_PIXELS_MAX: u64 = 80_000_000;

/// Counts the pixels that are decoded for one record.
#[derive(Debug, Default)]
pub struct DecodeBudget {
    pixels_used: u64,
}

impl DecodeBudget {
    /// Charges the pixel count in the file's header to the budget. A file without a valid header costs nothing, because
    /// decoding it fails immediately.
    ///
    /// # Errors
    /// Fails if the file exceeds the remaining budget. The caller must then not decode it.
    pub fn charge(&mut self, file: &[u8]) -> Result<(), String> {
        self.charge_typed(file).map_err(|error| error.to_string())
    }

    pub(super) fn charge_typed(&mut self, file: &[u8]) -> Result<(), Detail> {
        let pixels = dimensions(file).map_or(0, |(width, height)| u64::from(width) * u64::from(height));
        if self.pixels_used + pixels > RECORD_PIXELS_MAX {
            let limit = RECORD_PIXELS_MAX / 1_000_000;
            return Err(detail!("image-record-too-large", limit));
        }
        self.pixels_used += pixels;
        Ok(())
    }
}
