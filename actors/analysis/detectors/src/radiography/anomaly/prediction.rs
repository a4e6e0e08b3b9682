//! Predicts each column from the most similar columns (its matches) elsewhere in the load.
//!
//! Loads repeat along the container, so drums, domed bags, coils, roof rails and soft upper edges all have matches. A
//! hidden object has no match, so it stands out when the prediction is subtracted from the image. Stacks of the same
//! goods differ in height, so side views are matched a second time with all columns stretched to a common height. That
//! prediction is used where it fits clearly better.

use multiversion::multiversion;

use super::field::{Field, quantile};
use super::scene::Scene;
use crate::radiography::View;
use crate::radiography::sorted_window::SortedWindow;

/// A match must be at least this far from the column that it predicts. A closer column may show the same object.
const MIN_SEPARATION_MM: f64 = 600.0;
/// Each segment of this length supplies at most one match, so that a second hidden object cannot dominate the median.
const SEGMENT_MM: f64 = 360.0;
/// This many of a column's best matches are used however dissimilar they are.
const MIN_MATCHES: usize = 2;
/// The maximum number of matches per column.
const MAX_MATCHES: usize = 5;
/// Further matches are only used if their dissimilarity is at most this multiple of the best match's, plus
/// [`NOISE_TOLERANCE`] for each cell.
const MAX_DISSIMILARITY_RATIO: f32 = 2.0;
/// Noise tolerance per cell, in g/cm².
const NOISE_TOLERANCE: f32 = 0.5;
/// The minimum areal mass for measuring a stack's height, in g/cm².
const MIN_STACK_MASS: f32 = 15.0;
/// The stretched prediction is only used if its error is below this fraction of the unstretched prediction's error. It
/// has to be clearly better, because stretching also hides part of an object that lies on top of the goods.
const STRETCHED_MISFIT_MAX: f32 = 0.5;
/// Radius of the median filter that chooses between the two predictions, in columns.
const VOTE_RADIUS: usize = 2;

/// Returns the predicted mass of each cell.
pub(super) fn predict_mass(scene: &Scene) -> Field {
    let mass = &scene.mass;
    let mut prediction = median_of_matches(mass, scene);
    if scene.view == View::Above {
        return prediction;
    }
    let tops: Vec<Option<f32>> = (0..mass.columns).map(|column| stack_top(mass.column(column))).collect();
    let mut valid_tops: Vec<f32> = tops.iter().flatten().copied().collect();
    if valid_tops.is_empty() {
        return prediction;
    }
    let median_top = quantile(&mut valid_tops, 0.5);
    let column_top = |column: usize| tops[column].unwrap_or(median_top);
    let aligned =
        mass.map_cells(|column, row| sample_stretched(mass.column(column), column_top(column), median_top, row));
    let aligned = median_of_matches(&aligned, scene);
    let height_adjusted =
        mass.map_cells(|column, row| sample_stretched(aligned.column(column), median_top, column_top(column), row));
    let stretch_benefits: Vec<f32> = (0..mass.columns)
        .map(|column| {
            let misfit = |expected: &Field| dissimilarity(mass.column(column), expected.column(column));
            STRETCHED_MISFIT_MAX * misfit(&prediction) - misfit(&height_adjusted)
        })
        .collect();
    let benefit = |column: Option<usize>| {
        column
            .and_then(|at| stretch_benefits.get(at).copied())
            .unwrap_or(f32::NAN)
    };
    let mut votes = SortedWindow::default();
    (0..VOTE_RADIUS).for_each(|column| votes.replace(f32::NAN, benefit(Some(column))));
    for (column, cells) in prediction.values.chunks_mut(mass.rows).enumerate() {
        votes.replace(
            benefit(column.checked_sub(VOTE_RADIUS + 1)),
            benefit(Some(column + VOTE_RADIUS)),
        );
        if votes.median().is_some_and(|benefit| benefit > 0.0) {
            cells.copy_from_slice(height_adjusted.column(column));
        }
    }
    prediction
}

/// Predicts each column as the median of its matches. Columns without a match, as in a very short load, are left
/// unchanged.
fn median_of_matches(mass: &Field, scene: &Scene) -> Field {
    let (min_separation, _) = scene.mm_to_cells((MIN_SEPARATION_MM, 0.0));
    let (segment_len, _) = scene.mm_to_cells((SEGMENT_MM, 0.0));
    let segments = mass.columns.div_ceil(segment_len);
    let mut nearest = best_matches(mass, min_separation, segment_len);
    let mut expected = mass.clone();
    for (cells, matches) in expected.values.chunks_mut(mass.rows).zip(nearest.chunks_mut(segments)) {
        matches.sort_by(|a, b| a.0.total_cmp(&b.0));
        let limit = MAX_DISSIMILARITY_RATIO * matches[0].0 + NOISE_TOLERANCE * mass.rows as f32;
        let found = matches
            .iter()
            .take(MAX_MATCHES)
            .filter(|(dissimilarity, _)| dissimilarity.is_finite());
        let accepted = found
            .enumerate()
            .filter(|(rank, entry)| *rank < MIN_MATCHES || entry.0 <= limit);
        let mut matches: Vec<Vec<f32>> = accepted.map(|(_, entry)| mass.column(entry.1).to_vec()).collect();
        if matches.is_empty() {
            continue;
        }
        sort_cellwise(&mut matches);
        let middle = matches[(matches.len() - 1) / 2].iter().zip(&matches[matches.len() / 2]);
        for (cell, (low, high)) in cells.iter_mut().zip(middle) {
            *cell = 0.5 * (low + high);
        }
    }
    expected
}

/// Returns the `(dissimilarity, column index)` of each column's best match in each segment.
#[multiversion(targets("x86_64+avx2"))]
fn best_matches(mass: &Field, min_separation: usize, segment_len: usize) -> Vec<(f32, usize)> {
    let segments = mass.columns.div_ceil(segment_len);
    let columns: Vec<(usize, &[f32])> = (0..mass.columns)
        .map(|at| (at / segment_len, mass.column(at)))
        .collect();
    let mut nearest = vec![(f32::INFINITY, 0); mass.columns * segments];
    for left in 0..columns.len() {
        for right in left + min_separation..columns.len() {
            let dissimilarity = dissimilarity(columns[left].1, columns[right].1);
            let mut update_best = |column: usize, candidate: usize| {
                let best = &mut nearest[column * segments + columns[candidate].0];
                if dissimilarity < best.0 {
                    *best = (dissimilarity, candidate);
                }
            };
            update_best(left, right);
            update_best(right, left);
        }
    }
    nearest
}

/// Sorts the values of each row across a few columns, all rows at once.
fn sort_cellwise(columns: &mut [Vec<f32>]) {
    for next in 1..columns.len() {
        let (sorted, rest) = columns.split_at_mut(next);
        for column in sorted {
            for (low, high) in column.iter_mut().zip(&mut rest[0]) {
                (*low, *high) = (low.min(*high), low.max(*high));
            }
        }
    }
}

/// Returns the sum of absolute differences. Independent accumulators let the compiler vectorise the loop.
#[inline(always)]
fn dissimilarity(left: &[f32], right: &[f32]) -> f32 {
    const LANES: usize = 8;
    let right = &right[..left.len()];
    let (mut sums, mut at) = ([0.0; LANES], 0);
    while at + LANES <= left.len() {
        let (left, right) = (&left[at..at + LANES], &right[at..at + LANES]);
        for lane in 0..LANES {
            sums[lane] += (left[lane] - right[lane]).abs();
        }
        at += LANES;
    }
    let mut sum = ((sums[0] + sums[4]) + (sums[1] + sums[5])) + ((sums[2] + sums[6]) + (sums[3] + sums[7]));
    for rest in at..left.len() {
        sum += (left[rest] - right[rest]).abs();
    }
    sum
}

/// Returns the fractional row where a column first reaches half its stack's mass. Returns `None` if there is no stack,
/// or the row is at the top or bottom edge.
fn stack_top(column: &[f32]) -> Option<f32> {
    let stack_mass = quantile(&mut column.to_vec(), 0.9);
    let row = column.iter().position(|mass| *mass >= stack_mass / 2.0)?;
    if stack_mass < MIN_STACK_MASS || row == 0 || row + 2 >= column.len() {
        return None;
    }
    Some(row as f32 - (column[row] - stack_mass / 2.0) / (column[row] - column[row - 1]))
}

/// Samples `row` of a column rescaled so that the stack's top moves from row `from` to row `to`, with the floor fixed.
fn sample_stretched(column: &[f32], from: f32, to: f32, row: usize) -> f32 {
    let (row, floor) = (row as f32, (column.len() - 1) as f32);
    let scale = if row < to { 1.0 } else { (floor - from) / (floor - to) };
    let source = (from + (row - to) * scale).clamp(0.0, floor);
    let above = source as usize;
    let below = (above + 1).min(column.len() - 1);
    column[above] + (column[below] - column[above]) * (source - above as f32)
}
