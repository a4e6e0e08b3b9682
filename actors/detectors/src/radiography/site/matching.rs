//! Patch matching: a window and its surroundings are compared with every other place at the same height.
//!
//! Where the surroundings match and the window does not, something was added.

use multiversion::multiversion;

use crate::radiography::anomaly::field::{Field, Window};

/// Features of [`Rows::compare`].
pub(super) const MATCHES: usize = 10;
/// Where a patch is sampled, as shares of the window; the first and the last two lie outside it.
const INSIDE: [f32; 4] = [0.14, 0.38, 0.62, 0.86];
/// Rows that a match may lie higher or lower.
const LIFTS: [isize; 3] = [-2, 0, 2];
/// Columns that repeat the edge on each side.
const PADDING: usize = 16;
/// Matches by the surroundings that are asked.
const ASKED: usize = 3;
/// Differences are compared with each other after adding this, g/cm².
const NOISE: f32 = 1.0;

/// A field row after row, so that a patch slides along contiguous memory.
pub(super) struct Rows {
    columns: usize,
    rows: usize,
    values: Vec<f32>,
}

/// A point of a patch: its column from the padded left edge of the window, its row, and its value.
struct Sample {
    column: usize,
    row: isize,
    value: f32,
    inside: bool,
}

/// Another place: its first column, and by how many rows it is shifted.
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

    /// How a window differs from the place that matches all of its patch best, and from those that match its surroundings
    /// best. Places within `apart` columns of it are left out.
    pub(super) fn compare(&self, window: &Window, apart: usize) -> [f32; MATCHES] {
        let samples = self.samples(window);
        let inner = (INSIDE.len() * INSIDE.len()) as f32;
        let outer = samples.len() as f32 - inner;
        let places = self.columns + 1 - window.columns.len();
        // For each first column, the best lift by the surroundings and by the whole patch.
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

/// A patch less another one, g/cm².
struct Difference {
    /// Mean and lower quartile in the window.
    excess: f32,
    low: f32,
    /// Mean size and median around it.
    ring: f32,
    offset: f32,
}

/// The place with the least distance, which is struck out with those within `reach` of it.
fn take_best(distances: &mut [(f32, isize)], reach: usize) -> Option<Place> {
    let all = distances.iter().copied().enumerate();
    let (column, (distance, lift)) = all.min_by(|a, b| a.1.0.total_cmp(&b.1.0))?;
    let end = (column + reach + 1).min(distances.len());
    distances[column.saturating_sub(reach)..end].fill((f32::INFINITY, 0));
    distance.is_finite().then_some((column, lift))
}

/// Sums of absolute differences around the window and in it, for each first column.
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
