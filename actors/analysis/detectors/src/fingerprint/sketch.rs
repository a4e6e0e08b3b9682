//! Samples an image's texture on grids that are aligned with its container. See `docs/adr/scans.md`.
//!
//! The grids need edges that a copy reproduces to a fraction of a pixel, but that need not be the true ones. The
//! outline of `radiography` is the opposite: it finds the true floor, on cells that move with the image's borders.

use std::ops::Range;

use portcullis_domain::scan::{ImageSketch, SketchRow};

/// The number of cells in a row of a grid. Cells are twice as wide as high.
const COLUMNS: usize = 64;
/// Limits a sketch to 480 bytes.
const BLOCK_ROWS_MAX: usize = 20;
/// Grids cover at most this share of the rows below the roof. The chassis is left out, because it carries many
/// containers.
const HEIGHT_SHARE_MAX: f64 = 0.7;
/// Anything that transmits less than this share of the open beam belongs to the vehicle.
const WALL_TRANSMISSION: f64 = 0.95;
/// Columns at the borders with less than this share of the open beam were recorded while the beam was off.
const BEAM_OFF_TRANSMISSION: f64 = 0.1;
/// Smaller coefficients count as no texture, as a share of the open beam: a fiftieth of an 8-bit grey level.
const TEXTURE_MIN: f64 = 8e-5;
/// Smaller images and containers have less than one pixel for each cell.
const SIDE_MIN: usize = COLUMNS;

/// Returns the sketch of a row-major image, or `None` if it shows no roof and end of a container, or has no texture.
pub(super) fn compute(width: usize, height: usize, pixels: &[u16]) -> Option<ImageSketch> {
    if width < SIDE_MIN || height < SIDE_MIN {
        return None;
    }
    let image = Image { width, height, pixels };
    let body = Body::locate(&image)?;
    let whole = body
        .left
        .zip(body.right)
        .and_then(|(left, right)| image.sample(&body, left, (right - left) / COLUMNS as f64));
    // A crop may remove the end that is nearer to a border. The second grid starts at the other end, and takes its
    // scale from the image's height, rounded to a power of two. The factor keeps usual heights away from a step.
    let cell_width = f64::from(1_u32 << (height * 9 / 8).ilog2()) / 32.0;
    let start = match body.is_nearer_to_right {
        true => body.left,
        false => body.right.map(|right| right - cell_width * COLUMNS as f64),
    };
    let from_end = start.and_then(|start| image.sample(&body, start, cell_width));
    ImageSketch::new(vec![whole.unwrap_or_default(), from_end.unwrap_or_default()])
}

struct Image<'a> {
    width: usize,
    height: usize,
    pixels: &'a [u16],
}

/// The container, or both containers of a trailer.
struct Body {
    columns: Range<usize>,
    /// The outer edges of the end posts, in pixels. `None` if that end is outside the image.
    left: Option<f64>,
    right: Option<f64>,
    /// Whether less air remains at the right than at the left.
    is_nearer_to_right: bool,
    /// The pixel value of the open beam.
    air: f64,
}

impl Body {
    /// Finds the longest runs of attenuating columns in the upper part of the image.
    fn locate(image: &Image<'_>) -> Option<Self> {
        let profile = image.column_means(image.height / 5..image.height * 2 / 5);
        let air = profile.iter().copied().fold(0.0, f64::max);
        let means = image.column_means(0..image.height);
        let is_exposed = |mean: &f64| *mean > BEAM_OFF_TRANSMISSION * air;
        let exposed = means.iter().position(is_exposed)?..means.iter().rposition(is_exposed)? + 1;
        let mut runs = Vec::<Range<usize>>::new();
        for column in exposed.clone().filter(|at| profile[*at] < WALL_TRANSMISSION * air) {
            match runs.last_mut() {
                Some(run) if run.end == column => run.end += 1,
                _ => runs.push(column..column + 1),
            }
        }
        let longest = runs.iter().map(|run| run.len()).max()?;
        runs.retain(|run| 5 * run.len() >= 3 * longest);
        let columns = runs.first()?.start..runs.last()?.end;
        if columns.len() < SIDE_MIN {
            return None;
        }
        // Takes the profile from the last column of air inwards, and returns where it is halfway down to the post.
        let edge = |inwards: Vec<f64>| {
            let level = (air + inwards.iter().copied().fold(air, f64::min)) / 2.0;
            let first_dark = inwards.iter().position(|value| *value < level)?;
            crossing(&inwards, first_dark, level)
        };
        let reach = columns.len() / 40;
        let (before, after) = (columns.start.saturating_sub(1), (columns.end + 1).min(image.width));
        let left = edge(profile[before..columns.start + reach].to_vec());
        let right = edge(profile[columns.end - reach..after].iter().rev().copied().collect());
        let (air_left, air_right) = (columns.start - exposed.start, exposed.end - columns.end);
        Some(Self {
            left: left.filter(|_| air_left > 0).map(|offset| before as f64 + offset),
            right: right.filter(|_| air_right > 0).map(|offset| after as f64 - offset),
            is_nearer_to_right: air_right < air_left,
            columns,
            air,
        })
    }
}

impl Image<'_> {
    fn row(&self, row: usize) -> &[u16] {
        &self.pixels[row * self.width..][..self.width]
    }

    fn column_means(&self, rows: Range<usize>) -> Vec<f64> {
        self.means_between(rows.start as f64, rows.end as f64)
    }

    /// Returns each column's mean between two fractional rows.
    fn means_between(&self, top: f64, bottom: f64) -> Vec<f64> {
        let mut means = vec![0.0; self.width];
        for (row, weight) in overlaps(top, bottom, self.height) {
            for (mean, pixel) in means.iter_mut().zip(self.row(row)) {
                *mean += weight * f64::from(*pixel);
            }
        }
        means
    }

    /// Returns the fractional row at which the image turns dark for good. Single faulty rows above it are ignored.
    fn roof(&self, left: f64, right: f64) -> Option<f64> {
        let weights = Vec::from_iter(overlaps(left, right, self.width));
        let row_mean = |row: usize| {
            let pixels = self.row(row);
            let weighted = weights
                .iter()
                .map(|(column, weight)| weight * f64::from(pixels[*column]));
            weighted.sum::<f64>()
        };
        let profile = Vec::from_iter((0..self.height * 2 / 5).map(row_mean));
        let level = WALL_TRANSMISSION * profile.iter().copied().fold(0.0, f64::max);
        let is_edge = |rows: &[f64]| rows[0] >= level && rows[1..].iter().all(|value| *value < level);
        let last_bright = profile.windows(self.height / 50 + 1).position(is_edge)?;
        crossing(&profile, last_bright + 1, level)
    }

    /// Samples the grid that starts at the roof and at the fractional column `left`.
    fn sample(&self, body: &Body, left: f64, cell_width: f64) -> Option<Vec<SketchRow>> {
        let edge = |column: usize| left + cell_width * column as f64;
        let first = body.left.unwrap_or(body.columns.start as f64);
        let last = body.right.unwrap_or(body.columns.end as f64);
        let roof = self.roof(edge(0).max(first), edge(COLUMNS).min(last))?;
        let cells = |row: usize| -> [f64; COLUMNS] {
            let top = roof + cell_width / 2.0 * row as f64;
            let means = self.means_between(top, top + cell_width / 2.0);
            std::array::from_fn(|column| {
                let weights = overlaps(edge(column), edge(column + 1), self.width);
                weights.map(|(at, weight)| weight * means[at]).sum()
            })
        };
        let block_rows = (HEIGHT_SHARE_MAX * (self.height as f64 - roof) / cell_width) as usize;
        let coefficients = Vec::from_iter((0..block_rows.min(BLOCK_ROWS_MAX)).map(|row| -> [f64; COLUMNS / 2] {
            let (upper, lower) = (cells(2 * row), cells(2 * row + 1));
            std::array::from_fn(|block| {
                let at = 2 * block;
                match first <= edge(at + 1) && edge(at + 1) <= last {
                    true => ((upper[at] - lower[at]) - (upper[at + 1] - lower[at + 1])) / body.air,
                    false => 0.0,
                }
            })
        }));
        quantise(&coefficients)
    }
}

/// Reduces coefficients to their signs and strength classes. Returns `None` if none has any texture.
fn quantise(coefficients: &[[f64; COLUMNS / 2]]) -> Option<Vec<SketchRow>> {
    let magnitudes = coefficients.iter().flatten().map(|value| value.abs());
    let mut magnitudes = Vec::from_iter(magnitudes.filter(|value| *value > TEXTURE_MIN));
    magnitudes.sort_by(f64::total_cmp);
    let median = *magnitudes.get(magnitudes.len() / 2)?;
    let quantise_row = |values: &[f64; COLUMNS / 2]| {
        let mut row = SketchRow::default();
        for (bit, value) in values.iter().enumerate().filter(|(_, value)| value.abs() > TEXTURE_MIN) {
            row.textured |= 1 << bit;
            row.positive |= u32::from(*value > 0.0) << bit;
            row.faint |= u32::from(value.abs() <= median) << bit;
        }
        row
    };
    Some(coefficients.iter().map(quantise_row).collect())
}

/// Returns the pixels below `count` that a fractional interval touches, each with its share of the interval.
fn overlaps(from: f64, to: f64, count: usize) -> impl Iterator<Item = (usize, f64)> {
    (from as usize..(to.ceil() as usize).min(count))
        .map(move |at| (at, (to.min(at as f64 + 1.0) - from.max(at as f64)) / (to - from)))
}

/// Interpolates where a profile falls to `level` before its entry `first_dark`. Entry 0 spans 0.0 to 1.0.
fn crossing(profile: &[f64], first_dark: usize, level: f64) -> Option<f64> {
    let (bright, dark) = (profile[first_dark.checked_sub(1)?], profile[first_dark]);
    Some(first_dark as f64 - 0.5 + (bright - level) / (bright - dark))
}

#[cfg(test)]
mod tests {
    use super::*;

    const WIDTH: usize = 900;
    const HEIGHT: usize = 300;

    /// Returns the rows of an empty container that starts 12 columns from the left. Only its noise depends on `seed`.
    fn empty_container(seed: u64) -> Vec<Vec<u16>> {
        let mut state = seed;
        let mut pixel = |x: usize, y: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let level = match (x, y) {
                (..12 | 812.., _) | (_, ..20) => 58_000,
                (..22 | 802.., _) | (_, 230..) => 20_000,
                _ => 50_000 + 600 * (x / 9 % 2) as u16,
            };
            level + (state >> 54) as u16
        };
        Vec::from_iter((0..HEIGHT).map(|y| Vec::from_iter((0..WIDTH).map(|x| pixel(x, y)))))
    }

    fn sketch(rows: &[Vec<u16>]) -> ImageSketch {
        compute(rows[0].len(), rows.len(), &rows.concat()).unwrap()
    }

    #[test]
    fn cropped_halved_and_mirrored_copies_match() {
        let rows = empty_container(1);
        let cropped = |left: usize| Vec::from_iter(rows[5..290].iter().map(|row| row[left..880].to_vec()));
        let halve = |pair: &[Vec<u16>]| {
            let mean = |x: usize| pair[0][x] / 4 + pair[0][x + 1] / 4 + pair[1][x] / 4 + pair[1][x + 1] / 4;
            Vec::from_iter((0..WIDTH).step_by(2).map(mean))
        };
        let copies = [
            ("cropped", cropped(7)),
            ("without an end", cropped(30)),
            ("halved", rows.chunks(2).map(halve).collect()),
            (
                "mirrored",
                rows.iter().map(|row| row.iter().rev().copied().collect()).collect(),
            ),
        ];
        for (name, copy) in copies {
            assert!(sketch(&rows).matches(&sketch(&copy)), "{name}");
        }
    }

    #[test]
    fn identical_empty_containers_in_the_same_place_are_no_copies() {
        let sketches = Vec::from_iter((1..=12).map(|seed| sketch(&empty_container(seed))));
        for (index, one) in sketches.iter().enumerate() {
            assert!(!sketches[..index].iter().any(|other| other.matches(one)), "{index}");
        }
    }

    #[test]
    fn blank_and_tiny_images_have_no_sketch() {
        for (width, height, level) in [(400, 200, 0), (400, 200, 60_000), (3, 2, 100), (0, 0, 0)] {
            assert_eq!(compute(width, height, &vec![level; width * height]), None);
        }
    }
}
