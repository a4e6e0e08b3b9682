//! Patch matching: compares a window and its surroundings with every other position at the same height.
//!
//! If the surroundings match but the window does not, an object has been added.

use multiversion::multiversion;

use crate::radiography::anomaly::field::{Field, Window};

/// Number of features returned by [`RowMajorField::compare`].
pub(super) const MATCHES: usize = 10;
/// Sample positions inside the window, as fractions of its size. Two more samples lie outside it on each side.
const INSIDE: [f32; 4] = [0.14, 0.38, 0.62, 0.86];
/// Vertical offsets at which a match is tried.
const LIFTS: [isize; 3] = [-2, 0, 2];
/// Number of times the edge column is repeated on each side.
const PADDING: usize = 16;
/// Number of best matches of the surrounding ring that the window is compared with.
const ASKED: usize = 3;
/// Added to the denominator of difference ratios, in g/cm².
const NOISE: f32 = 1.0;

/// A row-major copy of a field, so that a patch slides along contiguous memory.
pub(super) struct Rows {
    columns: usize,
    rows: usize,
    values: Vec<f32>,
}

/// One point of a patch. `column` is relative to the window's padded left edge.
struct Sample {
    column: usize,
    row: isize,
    value: f32,
    inside: bool,
}

/// First column and row shift of a match.
type Place = (usize, isize);

impl Rows {
    pub(super) fn of(field: &Field) -> Self {
        let padded = |row| {
            let columns = 0..field.columns + 2 * PADDING;
            columns.map(move |column| field.at(column.saturating_sub(PADDING).min(field.columns - 1), row))
        };
        Self {
            columns: field.columns,
            rows: field.rows,
            values: (0..field.rows).flat_map(padded).collect(),
        }
    }

    fn row(&self, row: isize) -> &[f32] {
        let width = self.columns + 2 * PADDING;
        &self.values[(row.max(0) as usize).min(self.rows - 1) * width..][..width]
    }

    fn samples(&self, window: &Window) -> Vec<Sample> {
        let offsets = |length: usize| {
            let far = (length as isize / 2).clamp(4, 9);
            let near = (far / 2).max(2);
            let last = length as isize - 1;
            let inside = INSIDE.map(|share| ((share * length as f32) as isize, true));
            let outside = [-far, -near, last + near, last + far].map(|offset| (offset, false));
            inside.into_iter().chain(outside)
        };
        let sample = |(along, within): (isize, bool), (down, level): (isize, bool)| {
            let (column, row) = (PADDING.saturating_add_signed(along), window.rows.start as isize + down);
            Sample {
                column,
                row,
                value: self.row(row)[window.columns.start + column],
                inside: within && level,
            }
        };
        let (mut samples, downs) = (Vec::with_capacity(64), Vec::from_iter(offsets(window.rows.len())));
        for along in offsets(window.columns.len()) {
            samples.extend(downs.iter().map(|down| sample(along, *down)));
        }
        samples
    }

    /// Returns features that compare a window with the best match of its whole patch and the best matches of its
    /// surroundings. Skips positions within `min_gap` columns of the window.
    pub(super) fn compare(&self, window: &Window, apart: usize) -> [f32; MATCHES] {
        let samples = self.samples(window);
        let inner = (INSIDE.len() * INSIDE.len()) as f32;
        let outer = samples.len() as f32 - inner;
        let places = self.columns + 1 - window.columns.len();
        // The best row shift for each start column, matching on the surroundings and on the whole patch.
        let mut by_ring = vec![(f32::INFINITY, 0); places];
        let mut by_all = by_ring.clone();
        for lift in LIFTS {
            let [ring, inside] = distances(self, &samples, lift, places);
            let far = (0..places).filter(|at| at.abs_diff(window.columns.start) >= window.columns.len() + apart);
            for at in far {
                let ring = ring[at] / outer;
                for (best, distance) in [(&mut by_ring[at], ring), (&mut by_all[at], ring + inside[at] / inner)] {
                    *best = if distance < best.0 { (distance, lift) } else { *best };
                }
            }
        }
        let Some(twin) = take_best(&mut by_all, 0) else {
            return [0.0; MATCHES];
        };
        let twin = self.difference(&samples, twin);
        let asked = (0..ASKED).map_while(|_| take_best(&mut by_ring, window.columns.len().max(apart)));
        let mut asked: Vec<Difference> = asked.map(|place| self.difference(&samples, place)).collect();
        let ring = asked.iter().map(|one| one.ring).sum::<f32>() / asked.len().max(1) as f32;
        asked.sort_by(|a, b| a.excess.total_cmp(&b.excess));
        let (least, median) = (
            asked.first().unwrap_or(&twin),
            asked.get(asked.len() / 2).unwrap_or(&twin),
        );
        [
            twin.excess,
            twin.low,
            twin.ring,
            twin.excess / (twin.ring + NOISE),
            (twin.excess - twin.offset) / (twin.ring + NOISE),
            least.excess,
            median.excess - median.offset,
            median.low / (ring + NOISE),
            median.excess / (ring + NOISE),
            ring,
        ]
    }

    fn difference(&self, samples: &[Sample], (column, lift): Place) -> Difference {
        let of = |inside: bool| {
            let chosen = samples.iter().filter(|sample| sample.inside == inside);
            let mut all: Vec<f32> = chosen
                .map(|sample| sample.value - self.row(sample.row + lift)[column + sample.column])
                .collect();
            all.sort_unstable_by(f32::total_cmp);
            all
        };
        let (inside, ring) = (of(true), of(false));
        Difference {
            excess: inside.iter().sum::<f32>() / inside.len() as f32,
            low: inside[inside.len() / 4],
            ring: ring.iter().map(|one| one.abs()).sum::<f32>() / ring.len() as f32,
            offset: ring[ring.len() / 2],
        }
    }
}

/// The difference between two patches, in g/cm².
struct Difference {
    /// Mean difference inside the window.
    excess: f32,
    low: f32,
    /// Mean absolute difference in the surrounding ring.
    ring: f32,
    offset: f32,
}

/// Returns the position with the smallest distance, and excludes it and all others within `radius` from later calls.
fn take_best(distances: &mut [(f32, isize)], reach: usize) -> Option<Place> {
    let all = distances.iter().copied().enumerate();
    let (column, (distance, lift)) = all.min_by(|a, b| a.1.0.total_cmp(&b.1.0))?;
    let end = (column + reach + 1).min(distances.len());
    distances[column.saturating_sub(reach)..end].fill((f32::INFINITY, 0));
    distance.is_finite().then_some((column, lift))
}

/// Returns the sums of absolute differences around and inside the window, for each start column.
#[multiversion(targets("x86_64+avx2"))]
fn distances(rows: &Rows, samples: &[Sample], lift: isize, places: usize) -> [Vec<f32>; 2] {
    let mut sums = [vec![0.0; places], vec![0.0; places]];
    for sample in samples {
        let others = &rows.row(sample.row + lift)[sample.column..];
        for (sum, other) in sums[usize::from(sample.inside)].iter_mut().zip(others) {
            *sum += (sample.value - other).abs();
        }
    }
    sums
}
