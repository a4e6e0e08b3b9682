//! Perceptual hashing of X-ray images, from files or strips. See `docs/adr/scans.md` for accuracy measurements.

use portcullis_domain::id::Digest;
use portcullis_domain::reading::ImageStrip;
use portcullis_domain::scan::Fingerprint;

use crate::algorithm::PIXELS_MAX;
use crate::algorithm::image::{copy_pixels, is_complete};

/// Width of the grid of cells to which an image is reduced.
const COLUMNS: usize = 64;
/// Height of that grid.
const ROWS: usize = 32;

/// Returns the perceptual hash of a row-major image, falling back to an exact hash of its pixels.
///
/// # Panics
/// May panic if there are fewer than `width * height` pixels.
pub fn of_pixels(width: usize, height: usize, pixels: &[u16]) -> Fingerprint {
    let bytes = || Vec::from_iter(pixels.iter().flat_map(|pixel| pixel.to_le_bytes()));
    perceptual(width, height, pixels).unwrap_or_else(|| exact(Digest::of(&bytes())))
}

/// Returns the fingerprint that the highest-energy image would have as a file, or `None` if it is too small to show a
/// container. Malformed strips are skipped, so that one of them cannot hide a copy.
pub fn of_strips(strips: &[ImageStrip]) -> Option<Fingerprint> {
    let end = |strip: &ImageStrip| strip.first_column as usize + strip.width as usize;
    let valid = strips.iter().filter(|strip| {
        let height = strip.height as usize;
        is_complete(strip) && height >= ROWS && end(strip).saturating_mul(height) <= PIXELS_MAX
    });
    let height = valid.clone().next()?.height as usize;
    let valid = valid.filter(|strip| strip.height as usize == height);
    let width = valid.clone().map(end).max().filter(|width| *width >= COLUMNS)?;
    let mut pixels = vec![0; width * height];
    for strip in valid.rev() {
        copy_pixels(strip, strip.energies.last()?, &mut pixels, width);
    }
    Some(of_pixels(width, height, &pixels))
}

/// Returns a fingerprint that matches only fingerprints built from the same digest.
pub fn exact(digest: Digest) -> Fingerprint {
    let halves = [digest.0, Digest::of(&digest.0).0];
    Fingerprint(std::array::from_fn(|index| halves.as_flattened()[index]))
}

/// Reduces the middle half of the image's rows to a grid, and stores one bit per 2x2 block of cells: the sign of its
/// diagonal Haar coefficient. That coefficient ignores horizontal and vertical lines, such as the roofs, floors and
/// posts that all containers have. Returns `None` if the image has too little structure to be distinctive.
fn perceptual(width: usize, height: usize, pixels: &[u16]) -> Option<Fingerprint> {
    let (top, rows) = (height / 4, height / 2);
    if width < COLUMNS || rows < ROWS {
        return None;
    }
    let cell_mean = |row: usize, column: usize| {
        let lines = top + row * rows / ROWS..top + (row + 1) * rows / ROWS;
        let edge = |column: usize| column * width / COLUMNS;
        // Cell boundaries and the tie-breaking below are left-right symmetric, so the hash of a mirrored image can be
        // derived from the original's hash.
        let span = match column < COLUMNS / 2 {
            true => edge(column)..edge(column + 1),
            false => width - edge(COLUMNS - column)..width - edge(COLUMNS - column - 1),
        };
        let count = lines.len() * span.len();
        let pixels = lines.flat_map(|line| &pixels[line * width..][span.clone()]);
        pixels.map(|pixel| u64::from(*pixel)).sum::<u64>() as f64 / count as f64
    };
    let (mut bits, mut nonzero_coefficients) = ([0_u8; 64], 0);
    for bit in 0..ROWS * COLUMNS / 4 {
        let (row, column) = (bit / (COLUMNS / 2) * 2, bit % (COLUMNS / 2) * 2);
        let coefficient = (cell_mean(row, column) - cell_mean(row + 1, column))
            - (cell_mean(row, column + 1) - cell_mean(row + 1, column + 1));
        bits[bit / 8] |= u8::from(coefficient > 0.0 || (coefficient == 0.0 && column >= COLUMNS / 2)) << (bit % 8);
        nonzero_coefficients += u32::from(coefficient != 0.0);
    }
    // Uniformly white areas, as in a noiseless image of an empty container, give zero coefficients. With too many
    // zeros, different images would get similar hashes.
    (nonzero_coefficients >= 320).then_some(Fingerprint(bits))
}
