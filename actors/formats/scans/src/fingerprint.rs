//! Fingerprints of scanner files.

pub(crate) use portcullis_detectors::fingerprint::exact;
use portcullis_detectors::fingerprint::{of_pixels, sketch_of_pixels};
use portcullis_domain::scan::{Fingerprint, ImageSketch};

use crate::scan_file::Scan;

pub(crate) fn compute(scan: &Scan) -> Fingerprint {
    of_pixels(scan.width as usize, scan.height as usize, &scan.pixels)
}

pub(crate) fn sketch(scan: &Scan) -> Option<ImageSketch> {
    sketch_of_pixels(scan.width as usize, scan.height as usize, &scan.pixels)
}

#[cfg(test)]
mod tests {
    use portcullis_detectors::fingerprint::{of_strips, sketch_of_strips};
    use portcullis_domain::reading::ImageStrip;

    use super::*;
    use crate::scan_file::Geometry;

    #[test]
    fn strips_have_the_fingerprint_of_their_file() {
        let scan = Scan::read(include_bytes!("../../../../docs/samples/honest.png")).unwrap();
        let mut strips = scan.strips(&Geometry::default()).unwrap();
        assert_eq!(of_strips(&strips), Some(compute(&scan)));
        assert_eq!(sketch_of_strips(&strips), Some(sketch(&scan).unwrap()));
        let out_of_range = ImageStrip {
            first_column: u32::MAX,
            ..strips[0].clone()
        };
        strips.extend([out_of_range, ImageStrip::default()]);
        strips.reverse();
        assert_eq!(of_strips(&strips), Some(compute(&scan)));
        assert_eq!(of_strips(&strips[..2]), None);
    }
}
