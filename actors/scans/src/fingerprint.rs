//! A perceptual hash of an X-ray image. `docs/adr/scans.md` has the measurement.

use portcullis_domain::scan::Fingerprint;

use crate::scan_file::Scan;

const COLUMNS: usize = 64;
const ROWS: usize = 32;

/// The signs of the diagonal Haar coefficients of the middle half of the rows. Roofs, floors and posts, which all containers share,
/// cancel out. None for an image with too little structure to tell it from others.
pub(crate) fn of(scan: &Scan) -> Option<Fingerprint> {
    let (width, height) = (scan.width as usize, scan.height as usize);
    let (top, rows) = (height / 4, height / 2);
    if width < COLUMNS || rows < ROWS {
        return None;
    }
    let mean = |row: usize, column: usize| {
        let lines = top + row * rows / ROWS..top + (row + 1) * rows / ROWS;
        let span = column * width / COLUMNS..(column + 1) * width / COLUMNS;
        let count = lines.len() * span.len();
        let pixels = lines.flat_map(|line| &scan.pixels[line * width..][span.clone()]);
        pixels.map(|pixel| u64::from(*pixel)).sum::<u64>() as f64 / count as f64
    };
    let mut bits = [0_u8; 64];
    for bit in 0..ROWS * COLUMNS / 4 {
        let (row, column) = (bit / (COLUMNS / 2) * 2, bit % (COLUMNS / 2) * 2);
        let detail = (mean(row, column) - mean(row + 1, column)) - (mean(row, column + 1) - mean(row + 1, column + 1));
        bits[bit / 8] |= u8::from(detail > 0.0) << (bit % 8);
    }
    // Where saturated air ties the cells, as in a noiseless empty container, different images would share their zeros.
    let ones: u32 = bits.iter().map(|byte| byte.count_ones()).sum();
    (ones >= 160).then_some(Fingerprint(bits))
}
