//! Two containers on one trailer: each one's part of the image.

use portcullis_detectors::radiography::RadiographyInterpreter;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{ImageStrip, TRANSMISSION_FULL};

/// The image once with only the left container, and once with only the right one; none unless it shows two. The other one is
/// replaced by air, so places keep their columns.
pub(crate) fn parts(strips: &[ImageStrip]) -> Option<[Vec<ImageStrip>; 2]> {
    let mut interpreter = RadiographyInterpreter::new();
    for strip in strips {
        interpreter.push_strip(strip);
    }
    interpreter.finish();
    let outline = interpreter.outline(&Manifest::default())?;
    let [[_, left_top, left_bottom, _], [right_top, _, _, right_bottom]] = outline.boxes[..] else {
        return None;
    };
    let joint = (left_top.0 + left_bottom.0 + right_top.0 + right_bottom.0).div_ceil(4);
    Some([only(strips, 0..joint), only(strips, joint..u32::MAX)])
}

fn only(strips: &[ImageStrip], kept: std::ops::Range<u32>) -> Vec<ImageStrip> {
    let mut strips = strips.to_vec();
    for strip in &mut strips {
        for energy in &mut strip.energies {
            let columns = (strip.first_column..).zip(energy.pixels.chunks_mut(strip.height as usize));
            for (_, pixels) in columns.filter(|(column, _)| !kept.contains(column)) {
                pixels.fill(TRANSMISSION_FULL);
            }
        }
    }
    strips
}
