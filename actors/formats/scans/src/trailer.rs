//! Splits the image of a trailer with two containers into one part per container.

use std::ops::Range;

use portcullis_detectors::radiography::RadiographyInterpreter;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{ImageStrip, TRANSMISSION_FULL};

/// Returns the column ranges of the `[left, right]` containers, or `None` unless the image shows exactly two.
pub(crate) fn container_columns(strips: &[ImageStrip]) -> Option<[Range<u32>; 2]> {
    let mut interpreter = RadiographyInterpreter::new();
    for strip in strips {
        interpreter.push_strip(strip);
    }
    interpreter.finish();
    let outline = interpreter.outline(&Manifest::default())?;
    // Take the corners at which the left and the right container face each other.
    let [[_, left_top, left_bottom, _], [right_top, _, _, right_bottom]] = outline.boxes[..] else {
        return None;
    };
    let boundary = (left_top.0 + left_bottom.0 + right_top.0 + right_bottom.0).div_ceil(4);
    Some([0..boundary, boundary..u32::MAX])
}

/// Replaces the columns outside `range` with air. Unlike cropping, this preserves column indices.
pub(crate) fn mask_outside(mut strips: Vec<ImageStrip>, range: &Range<u32>) -> Vec<ImageStrip> {
    for strip in &mut strips {
        for energy in &mut strip.energies {
            let columns = (strip.first_column..).zip(energy.pixels.chunks_mut(strip.height as usize));
            for (_, pixels) in columns.filter(|(column, _)| !range.contains(column)) {
                pixels.fill(TRANSMISSION_FULL);
            }
        }
    }
    strips
}
