//! Detects image regions with no data, such as the zeros left by an unfinished copy.
//!
//! A real scan line through a vehicle is never uniform, so uniform lines indicate a gap. The exceptions are saturated
//! air, borders and single dead rows.

use std::ops::Range;

use super::overlays::Edge;
use super::{AIR_BRIGHTNESS_RATIO_MIN, Scan};

/// The fewest uniform rows that count as a gap. The interpreter treats fewer rows as dead detectors and interpolates
/// them.
const GAP_ROWS_MIN: usize = 3;
/// The fraction of the height at the top that shows no cargo and may contain a border or caption bar.
const TOP_BORDER_FRACTION: f64 = 0.03;
/// The fraction of the height at the bottom that shows no cargo and may contain a border or caption bar.
const BOTTOM_BORDER_FRACTION: f64 = 0.125;
/// A white band at the top that covers at most this fraction of the height is a margin rather than a gap, even if the
/// vehicle ends abruptly at the band.
const TOP_MARGIN_FRACTION_MAX: f64 = 0.33;
/// Like `TOP_MARGIN_FRACTION_MAX`, for a white band at the bottom.
const BOTTOM_MARGIN_FRACTION_MAX: f64 = 0.17;
/// The minimum width of a `(dark, white)` column gap, as a fraction of the image width. The white limit is higher to
/// allow for the air between two containers.
const GAP_WIDTH_FRACTIONS_MIN: (f64, f64) = (0.01, 0.03);
/// The minimum width of a black rectangle that counts as a missing tile.
const TILE_COLUMNS_MIN: usize = 48;
/// The minimum height of a black rectangle that counts as a missing tile.
const TILE_ROWS_MIN: usize = 16;
/// The rows next to a gap may be partly written, up to the height of a JPEG macroblock.
const PARTIAL_ROWS_MAX: usize = 16;

impl Scan {
    pub(super) fn row(&self, index: usize) -> &[u16] {
        &self.pixels[index * self.width as usize..][..self.width as usize]
    }

    fn column(&self, index: usize) -> impl ExactSizeIterator<Item = &u16> {
        self.pixels[index..].iter().step_by(self.width as usize)
    }

    /// Returns the bands of rows without data. If `is_damaged` is set, a dark band at the bottom counts as missing data
    /// instead of a border.
    pub(super) fn missing_rows(&self, air_level: u16, is_damaged: bool) -> Vec<Range<usize>> {
        let height = self.height as usize;
        let rows_for_fraction = |share: f64| (share * height as f64) as usize;
        let is_blank = |index: usize| is_uniform(self.row(index).iter());
        let crosses_vehicle = |index: usize| covered_share(self.row(index.min(height - 1)).iter(), air_level) >= 0.25;
        let is_in_caption = |band: &Range<usize>| {
            let top = self.bar_thickness(Edge::Bottom).map(|thickness| height - thickness);
            top.is_some_and(|top| band.start >= top && !(top + 1..height).all(is_blank))
        };
        let mut bands = runs(height, is_blank);
        bands.retain(|band| band.len() >= GAP_ROWS_MIN && band.end > rows_for_fraction(TOP_BORDER_FRACTION));
        bands.retain(|band| {
            let (level, above) = (self.row(band.start)[0], band.start.saturating_sub(2));
            if is_air(level, air_level) {
                return match (band.start == 0, band.end == height) {
                    (true, _) => {
                        band.len() > rows_for_fraction(TOP_MARGIN_FRACTION_MAX) && crosses_vehicle(band.end + 1)
                    }
                    (_, true) => band.len() > rows_for_fraction(BOTTOM_MARGIN_FRACTION_MAX) && crosses_vehicle(above),
                    _ => {
                        let is_inside = above > rows_for_fraction(TOP_BORDER_FRACTION)
                            && band.start < height - rows_for_fraction(BOTTOM_BORDER_FRACTION);
                        is_inside && crosses_vehicle(above) && crosses_vehicle(band.end + 1)
                    }
                };
            }
            // A border starts at a row boundary, whereas an interrupted copy can stop mid-row.
            let zeros_at_end = |index: usize| self.row(index).iter().rev().take_while(|pixel| **pixel == 0).count();
            let starts_mid_row =
                band.end == height && zeros_at_end(above + 1) >= zeros_at_end(above) + TILE_COLUMNS_MIN;
            is_damaged
                || starts_mid_row
                || (band.start < height - rows_for_fraction(BOTTOM_BORDER_FRACTION) && !is_in_caption(band))
        });
        bands
    }

    /// Returns the first band of columns without data that has the vehicle on both sides.
    pub(super) fn missing_columns(&self, air_level: u16) -> Option<Range<usize>> {
        let width = self.width as usize;
        let bands = runs(width, |index| is_uniform(self.column(index)));
        bands
            .into_iter()
            .filter(|band| band.start > 0 && band.end < width)
            .find(|band| {
                let (dark, white) = GAP_WIDTH_FRACTIONS_MIN;
                let share_min = if is_air(self.pixels[band.start], air_level) {
                    white
                } else {
                    dark
                };
                // A column through a container is mostly darker than air, but has some air at the top. If it has no air
                // at all, it is dark because the beam was weak.
                let crosses_vehicle = |index: usize| (0.5..1.0).contains(&covered_share(self.column(index), air_level));
                band.len() as f64 >= share_min * width as f64
                    && crosses_vehicle(band.start - 1)
                    && crosses_vehicle(band.end)
            })
    }

    /// Finds a black rectangle whose top edge and corner are too sharp to come from an X-ray beam. Returns its
    /// `(column, row)`.
    pub(super) fn missing_tile(&self, air_level: u16) -> Option<(usize, usize)> {
        let (width, height) = (self.width as usize, self.height as usize);
        let tile_width_min = TILE_COLUMNS_MIN.max(width / 32);
        let end = height.saturating_sub(TILE_ROWS_MIN.max((BOTTOM_BORDER_FRACTION * height as f64) as usize));
        (GAP_ROWS_MIN..end).find_map(|row| {
            let is_top_edge = |column: usize| {
                let is_cargo = |pixel: u16| pixel > air_level / 8 && !is_air(pixel, air_level);
                (row..row + TILE_ROWS_MIN).all(|below| self.pixels[below * width + column] == 0)
                    && (row - GAP_ROWS_MIN..row).all(|above| is_cargo(self.pixels[above * width + column]))
            };
            (0..width).step_by(tile_width_min).find(|column| is_top_edge(*column))?;
            let is_bright_beside_tile = |column: usize| {
                (row..row + TILE_ROWS_MIN)
                    .all(|below| self.row(below).get(column).is_some_and(|pixel| *pixel > air_level / 8))
            };
            let has_corner = |edge: &Range<usize>| {
                is_bright_beside_tile(edge.start.saturating_sub(1)) || is_bright_beside_tile(edge.end)
            };
            let edge = runs(width, is_top_edge)
                .into_iter()
                .find(|edge| edge.len() >= tile_width_min && has_corner(edge))?;
            Some((edge.start, row))
        })
    }

    /// Interpolates missing rows so that they do not look like cargo. Uses the brightest nearby pixels to avoid copying
    /// dark rails.
    pub(super) fn fill_rows(&mut self, gap: &Range<usize>, is_compressed: bool) {
        let (width, height) = (self.width as usize, self.height as usize);
        let partial_rows = if is_compressed { PARTIAL_ROWS_MAX } else { 1 };
        let (start, end) = (gap.start.saturating_sub(partial_rows), (gap.end + 1).min(height));
        let search_rows = height.div_ceil(32).min(gap.len());
        for column in 0..width {
            let brightest = |rows: Range<usize>| rows.map(|row| usize::from(self.pixels[row * width + column])).max();
            let (above, below) = (
                brightest(start.saturating_sub(search_rows)..start),
                brightest(end..(end + search_rows).min(height)),
            );
            let Some((above, below)) = above.or(below).zip(below.or(above)) else {
                return;
            };
            for row in start..end {
                self.pixels[row * width + column] =
                    ((above * (end - row) + below * (row - start)) / (end - start)) as u16;
            }
        }
    }
}

pub(super) fn is_air(pixel: u16, air_level: u16) -> bool {
    f64::from(pixel) >= AIR_BRIGHTNESS_RATIO_MIN * f64::from(air_level)
}

fn is_uniform<'a>(mut line: impl Iterator<Item = &'a u16>) -> bool {
    let first = line.next();
    line.all(|pixel| Some(pixel) == first)
}

/// Returns the share of the pixels that are darker than air.
pub(super) fn covered_share<'a>(pixels: impl ExactSizeIterator<Item = &'a u16>, air_level: u16) -> f64 {
    let count = pixels.len().max(1);
    pixels.filter(|pixel| !is_air(**pixel, air_level)).count() as f64 / count as f64
}

/// Returns the maximal runs of indices in `0..count` that satisfy `predicate`.
fn runs(count: usize, predicate: impl Fn(usize) -> bool) -> Vec<Range<usize>> {
    let mut found: Vec<Range<usize>> = Vec::new();
    for index in (0..count).filter(|index| predicate(*index)) {
        match found.last_mut() {
            Some(last) if last.end == index => last.end += 1,
            _ => found.push(index..index + 1),
        }
    }
    found
}
