//! Makes an image file fit a size limit without changing the pixels that are analysed.

use std::io::Write as _;

use flate2::Compression;
use flate2::write::GzEncoder;
use image::codecs::png::{CompressionType, FilterType, PngEncoder};
use image::{ExtendedColorType, ImageEncoder as _};
use portcullis_domain::finding::Finding;

use super::Scan;
use super::decode::GZIP_MAGIC;

const CHUNK_BYTES: usize = 1 << 20;

/// Returns a file name suffix and the new content, or `None` if the file cannot be made to fit.
pub(crate) fn shrink(file: &[u8], bytes_max: usize) -> Option<(&'static str, Vec<u8>)> {
    let fits = |content: &Vec<u8>| content.len() <= bytes_max;
    let lossless = gzipped(file, bytes_max).filter(fits).map(|content| (".gz", content));
    lossless.or_else(|| Some((".binned.png", binned(file).filter(fits)?)))
}

pub(crate) fn lost_findings(file: &[u8], shrunk: &[u8]) -> Vec<Finding> {
    let mut findings = Vec::new();
    if !shrunk.starts_with(&GZIP_MAGIC) {
        _ = Scan::decode(file, &mut findings);
    }
    findings
}

fn gzipped(file: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::new(2));
    for chunk in file.chunks(CHUNK_BYTES) {
        if file.starts_with(&GZIP_MAGIC) || encoder.get_ref().len() > bytes_max {
            return None;
        }
        encoder.write_all(chunk).ok()?;
    }
    encoder.finish().ok()
}

/// Re-encodes the image as PNG. The analysis downsamples (bins) a large image by averaging blocks of pixels. Filling
/// each block with its mean therefore leaves the analysed pixels the same, and compresses better. The dimensions and
/// pixel size are unchanged.
fn binned(file: &[u8]) -> Option<Vec<u8>> {
    let (scan, (width, height)) = Scan::decode(file, &mut Vec::new()).ok()?;
    // Re-encoding a damaged file would hide the damage.
    if scan.defect.is_some() {
        return None;
    }
    let binned_index = |index: u32, size: u32| (index / scan.binning).min(size - 1) as usize;
    let mut samples = Vec::with_capacity(2 * width as usize * height as usize);
    for row in (0..height).map(|index| scan.row(binned_index(index, scan.height))) {
        (0..width).for_each(|index| samples.extend(row[binned_index(index, scan.width)].to_ne_bytes()));
    }
    let mut png = Vec::new();
    let encoder = PngEncoder::new_with_quality(&mut png, CompressionType::Level(2), FilterType::Paeth);
    encoder
        .write_image(&samples, width, height, ExtendedColorType::L16)
        .ok()?;
    Some(png)
}
