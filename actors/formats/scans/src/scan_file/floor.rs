//! Detects an image that was cropped above the container's floor. Such an image would otherwise be scaled as if it
//! showed the container's whole height.

use std::ops::Range;

use portcullis_detectors::Trajectory;
use portcullis_detectors::radiography::Corners;
use portcullis_domain::reading::TRANSMISSION_FULL;

use super::{Defect, Geometry, OutlineCache, Scan, ScanError};

/// The walls of an empty container transmit less than this.
const AIR_TRANSMISSION_MIN: f64 = 0.96;
/// A row is below the container if this share of it is air. Each of 169 real scans has a row with 0.15.
const AIR_SHARE_MIN: f64 = 0.04;
const CHASSIS_TRANSMISSION_MAX: f64 = 0.7;

impl Scan {
    /// Like [`Self::read`], but an image that ends above the container's floor is also inconclusive.
    ///
    /// # Errors
    /// Fails if [`Self::read`] does.
    pub fn read_requiring_floor(file: &[u8]) -> Result<Self, ScanError> {
        let mut scan = Self::read(file)?;
        scan.require_floor(file, &OutlineCache::default());
        Ok(scan)
    }

    /// Marks the image as defective unless it shows air under a container, or a chassis that extends beyond one. The
    /// scan must have been read from `file`.
    pub(crate) fn require_floor(&mut self, file: &[u8], outlines: &OutlineCache) {
        let pitch = self.rough_pitch();
        let outline = outlines.locate(self, &Geometry::default(), pitch);
        let boxes = outline.map(|outline| outline.boxes).unwrap_or_default();
        let first_column = self.analysed_columns(pitch.column_um).start;
        if self.defect.is_none()
            && !boxes.is_empty()
            && !boxes.iter().any(|corners| self.shows_underside(corners, first_column))
        {
            self.defect = Some(Defect::MissingFloor);
            self.add_finding(file, Trajectory::unusable_image(Defect::MissingFloor.to_string()));
        }
    }

    fn shows_underside(&self, [roof, _, right, left]: &Corners, first_column: usize) -> bool {
        let middle_row = (roof.1.midpoint(left.1)).min(self.height - 1) as usize;
        // Higher rows are left out, because a faulty detector row can be as bright as air.
        let first_row = left.1.min(self.height * 7 / 8) as usize;
        let [left, right] = [left, right].map(|corner| first_column + corner.0 as usize);
        let margin = left.abs_diff(right) / 40 + 1;
        let share_above = |transmission: f64, row: usize, columns: &Range<usize>| {
            let pixels = self.row(row).get(columns.clone()).unwrap_or_default().iter();
            let level = transmission * f64::from(TRANSMISSION_FULL);
            pixels.filter(|pixel| f64::from(**pixel) > level).count() as f64 / columns.len().max(1) as f64
        };
        let under = left + 3 * margin..right.saturating_sub(3 * margin);
        let beside = [
            left.saturating_sub(2 * margin)..left.saturating_sub(margin),
            right + margin..right + 2 * margin,
        ];
        (first_row..self.height as usize).rev().any(|row| {
            let has_chassis = |columns: &Range<usize>| {
                share_above(AIR_TRANSMISSION_MIN, middle_row, columns) > 0.5
                    && share_above(CHASSIS_TRANSMISSION_MAX, row, columns) < 0.1
            };
            share_above(AIR_TRANSMISSION_MIN, row, &under) >= AIR_SHARE_MIN || beside.iter().any(has_chassis)
        })
    }
}
