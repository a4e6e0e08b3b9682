//! Patch matching: compares a patch, which is a window plus the ring of cells around it, with every other position at
//! the same height.
//!
//! If the surroundings match but the window does not, an object has been added.

use multiversion::multiversion;

use crate::radiography::anomaly::field::{Field, Window};

/// Number of features returned by [`RowMajorField::match_features`].
pub(super) const MATCH_FEATURES: usize = 10;
/// Sample positions inside the window, as fractions of its size. Two more samples lie outside it on each side.
const INNER_SAMPLE_POSITIONS: [f32; 4] = [0.14, 0.38, 0.62, 0.86];
/// Vertical offsets at which a match is tried.
const ROW_SHIFTS: [isize; 3] = [-2, 0, 2];
/// Number of times the edge column is repeated on each side.
const PADDING: usize = 16;
/// The window is compared with this many positions, chosen for how well their rings match the window's ring.
const RING_MATCHES: usize = 3;
/// Added to the denominator of difference ratios, in g/cm².
const NOISE_FLOOR: f32 = 1.0;

/// A row-major copy of a field, so that a patch slides along contiguous memory.
pub(super) struct RowMajorField {
    columns: usize,
    rows: usize,
    values: Vec<f32>,
}

/// One point of a patch. `column` counts from `PADDING` columns left of the window.
struct Sample {
    column: usize,
    row: isize,
    value: f32,
    inside: bool,
}

/// First column and row shift of a match.
type MatchPosition = (usize, isize);

impl RowMajorField {
    pub(super) fn from_field(field: &Field) -> Self {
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
            let inside = INNER_SAMPLE_POSITIONS.map(|share| ((share * length as f32) as isize, true));
            let outside = [-far, -near, last + near, last + far].map(|offset| (offset, false));
            inside.into_iter().chain(outside)
        };
        let sample = |(dx, inside_x): (isize, bool), (dy, inside_y): (isize, bool)| {
            let (column, row) = (PADDING.saturating_add_signed(dx), window.rows.start as isize + dy);
            Sample {
                column,
                row,
                value: self.row(row)[window.columns.start + column],
                inside: inside_x && inside_y,
            }
        };
        let (mut samples, row_offsets) = (Vec::with_capacity(64), Vec::from_iter(offsets(window.rows.len())));
        for dx in offsets(window.columns.len()) {
            samples.extend(row_offsets.iter().map(|dy| sample(dx, *dy)));
        }
        samples
    }

    /// Returns features that compare a window with the best match of its whole patch and the best matches of its
    /// surroundings. Skips positions within `min_gap` columns of the window.
    pub(super) fn match_features(&self, window: &Window, min_gap: usize) -> [f32; MATCH_FEATURES] {
        let samples = self.samples(window);
        let inner_samples = (INNER_SAMPLE_POSITIONS.len() * INNER_SAMPLE_POSITIONS.len()) as f32;
        let ring_samples = samples.len() as f32 - inner_samples;
        let positions = self.columns + 1 - window.columns.len();
        // For each start column, the smallest distance and the row shift that gives it. `by_ring` only compares the
        // rings, and `by_patch` compares the whole patches.
        let mut by_ring = vec![(f32::INFINITY, 0); positions];
        let mut by_patch = by_ring.clone();
        for shift in ROW_SHIFTS {
            let [ring_sums, inside_sums] = distances(self, &samples, shift, positions);
            let distant_positions =
                (0..positions).filter(|at| at.abs_diff(window.columns.start) >= window.columns.len() + min_gap);
            for at in distant_positions {
                let ring_error = ring_sums[at] / ring_samples;
                for (best, distance) in [
                    (&mut by_ring[at], ring_error),
                    (&mut by_patch[at], ring_error + inside_sums[at] / inner_samples),
                ] {
                    *best = if distance < best.0 { (distance, shift) } else { *best };
                }
            }
        }
        let Some(best_match) = take_best(&mut by_patch, 0) else {
            return [0.0; MATCH_FEATURES];
        };
        let best_match = self.difference(&samples, best_match);
        let ring_matches = (0..RING_MATCHES).map_while(|_| take_best(&mut by_ring, window.columns.len().max(min_gap)));
        let mut ring_matches: Vec<Difference> = ring_matches
            .map(|position| self.difference(&samples, position))
            .collect();
        let ring_error =
            ring_matches.iter().map(|difference| difference.ring_error).sum::<f32>() / ring_matches.len().max(1) as f32;
        ring_matches.sort_by(|a, b| a.excess.total_cmp(&b.excess));
        let (lowest_excess_match, median_match) = (
            ring_matches.first().unwrap_or(&best_match),
            ring_matches.get(ring_matches.len() / 2).unwrap_or(&best_match),
        );
        [
            best_match.excess,
            best_match.lower_quartile_excess,
            best_match.ring_error,
            best_match.excess / (best_match.ring_error + NOISE_FLOOR),
            (best_match.excess - best_match.ring_median) / (best_match.ring_error + NOISE_FLOOR),
            lowest_excess_match.excess,
            median_match.excess - median_match.ring_median,
            median_match.lower_quartile_excess / (ring_error + NOISE_FLOOR),
            median_match.excess / (ring_error + NOISE_FLOOR),
            ring_error,
        ]
    }

    fn difference(&self, samples: &[Sample], (column, shift): MatchPosition) -> Difference {
        let sorted_differences = |inside: bool| {
            let chosen = samples.iter().filter(|sample| sample.inside == inside);
            let mut differences: Vec<f32> = chosen
                .map(|sample| sample.value - self.row(sample.row + shift)[column + sample.column])
                .collect();
            differences.sort_unstable_by(f32::total_cmp);
            differences
        };
        let (inside, ring) = (sorted_differences(true), sorted_differences(false));
        Difference {
            excess: inside.iter().sum::<f32>() / inside.len() as f32,
            lower_quartile_excess: inside[inside.len() / 4],
            ring_error: ring.iter().map(|difference| difference.abs()).sum::<f32>() / ring.len() as f32,
            ring_median: ring[ring.len() / 2],
        }
    }
}

/// The difference between two patches, in g/cm².
struct Difference {
    /// Mean difference inside the window.
    excess: f32,
    lower_quartile_excess: f32,
    /// Mean absolute difference in the surrounding ring.
    ring_error: f32,
    ring_median: f32,
}

/// Returns the position with the smallest distance, and excludes it and all others within `radius` from later calls.
fn take_best(distances: &mut [(f32, isize)], radius: usize) -> Option<MatchPosition> {
    let all = distances.iter().copied().enumerate();
    let (column, (distance, shift)) = all.min_by(|a, b| a.1.0.total_cmp(&b.1.0))?;
    let end = (column + radius + 1).min(distances.len());
    distances[column.saturating_sub(radius)..end].fill((f32::INFINITY, 0));
    distance.is_finite().then_some((column, shift))
}

/// Returns the sums of absolute differences around and inside the window, for each start column.
#[multiversion(targets("x86_64+avx2"))]
fn distances(rows: &RowMajorField, samples: &[Sample], row_shift: isize, positions: usize) -> [Vec<f32>; 2] {
    let mut sums = [vec![0.0; positions], vec![0.0; positions]];
    for sample in samples {
        let others = &rows.row(sample.row + row_shift)[sample.column..];
        for (sum, other) in sums[usize::from(sample.inside)].iter_mut().zip(others) {
            *sum += (sample.value - other).abs();
        }
    }
    sums
}
