//! Perceptual hashing of X-ray images. See `docs/adr/scans.md` for accuracy measurements.

use portcullis_domain::id::Digest;
use portcullis_domain::scan::Fingerprint;

use crate::scan_file::Scan;

const COLUMNS: usize = 64;
const ROWS: usize = 32;

/// Returns the perceptual hash of `scan`, falling back to an exact hash of its pixels.
pub(crate) fn compute(scan: &Scan) -> Fingerprint {
    let bytes = || Vec::from_iter(scan.pixels.iter().flat_map(|pixel| pixel.to_le_bytes()));
    perceptual(scan).unwrap_or_else(|| exact(Digest::of(&bytes())))
}

/// Returns a fingerprint that matches only fingerprints built from the same digest.
pub(crate) fn exact(digest: Digest) -> Fingerprint {
    let halves = [digest.0, Digest::of(&digest.0).0];
    Fingerprint(std::array::from_fn(|index| halves.as_flattened()[index]))
}

/// Hashes the signs of the diagonal Haar coefficients of the middle half of the rows. Roofs, floors and posts, which
/// all containers share, cancel out. Returns `None` if the image has too little structure to be distinctive.
fn perceptual(scan: &Scan) -> Option<Fingerprint> {
    let (width, height) = (scan.width as usize, scan.height as usize);
    let (top, rows) = (height / 4, height / 2);
    if width < COLUMNS || rows < ROWS {
        return None;
    }
    let mean = |row: usize, column: usize| {
        let lines = top + row * rows / ROWS..top + (row + 1) * rows / ROWS;
        let edge = |column: usize| column * width / COLUMNS;
        // Cell boundaries and the tie-breaking below are left-right symmetric, so the hash of a mirrored image can be
        // derived from the original's hash.
        let span = match column < COLUMNS / 2 {
            true => edge(column)..edge(column + 1),
            false => width - edge(COLUMNS - column)..width - edge(COLUMNS - column - 1),
        };
        let count = lines.len() * span.len();
        let pixels = lines.flat_map(|line| &scan.pixels[line * width..][span.clone()]);
        pixels.map(|pixel| u64::from(*pixel)).sum::<u64>() as f64 / count as f64
    };
    let (mut bits, mut nonzero_coefficients) = ([0_u8; 64], 0);
    for bit in 0..ROWS * COLUMNS / 4 {
        let (row, column) = (bit / (COLUMNS / 2) * 2, bit % (COLUMNS / 2) * 2);
        let detail = (mean(row, column) - mean(row + 1, column)) - (mean(row, column + 1) - mean(row + 1, column + 1));
        bits[bit / 8] |= u8::from(detail > 0.0 || (detail == 0.0 && column >= COLUMNS / 2)) << (bit % 8);
        nonzero_coefficients += u32::from(detail != 0.0);
    }
    // Saturated air, as in a noiseless empty container, gives zero coefficients. With too many of them, different
    // images would get similar hashes.
    (nonzero_coefficients >= 320).then_some(Fingerprint(bits))
}
