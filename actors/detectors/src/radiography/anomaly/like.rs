//! What each column should look like, judging by the most similar columns elsewhere in the load.
//!
//! Loads repeat along the container, so drums, domed bags, coils, roof rails and soft upper edges all have their like. A hidden
//! object has none and stays in the residual. Stacks of the same goods differ in height, so from the side columns are compared
//! a second time, stretched to a common height, and each keeps the prediction that fits it clearly better.

use multiversion::multiversion;

use super::field::{Field, quantile};
use super::scene::Scene;
use crate::radiography::View;
use crate::radiography::sorted_window::SortedWindow;

/// A nearer column may show the same object, millimetres.
const APART_MM: f64 = 600.0;
/// Each stretch of this length gives at most one like, so that one other object cannot outvote the goods, millimetres.
const STRETCH_MM: f64 = 360.0;
/// The fewest and the most likes of a column.
const LIKES: (usize, usize) = (2, 5);
/// A like differs at most this many times as much as the best one, plus [`NOISE`].
const WORSE_MAX: f32 = 2.0;
/// g/cm² in each cell.
const NOISE: f32 = 0.5;
/// A column with less has no stack whose height could be told, g/cm².
const STACK_MIN: f32 = 15.0;
/// Stretching also explains part of an object on top of the goods, so it must leave less than this share of the misfit.
const STRETCHED_MISFIT_MAX: f32 = 0.5;
/// Columns on each side that take part in that choice.
const VOTERS: usize = 2;

/// The mass that is expected in each cell.
pub(super) fn expected(scene: &Scene) -> Field {
    let mass = &scene.mass;
    let mut level = from_likes(mass, scene);
    if scene.view == View::Above {
        return level;
    }
    let tops: Vec<Option<f32>> = (0..mass.columns).map(|column| top(mass.column(column))).collect();
    let mut known: Vec<f32> = tops.iter().flatten().copied().collect();
    if known.is_empty() {
        return level;
    }
    let common = quantile(&mut known, 0.5);
    let own = |column: usize| tops[column].unwrap_or(common);
    let aligned = mass.with(|column, row| stretched(mass.column(column), own(column), common, row));
    let aligned = from_likes(&aligned, scene);
    let by_height = mass.with(|column, row| stretched(aligned.column(column), common, own(column), row));
    let gains: Vec<f32> = (0..mass.columns)
        .map(|column| {
            let misfit = |expected: &Field| distance(mass.column(column), expected.column(column));
            STRETCHED_MISFIT_MAX * misfit(&level) - misfit(&by_height)
        })
        .collect();
    let gain = |column: Option<usize>| column.and_then(|at| gains.get(at).copied()).unwrap_or(f32::NAN);
    let mut votes = SortedWindow::default();
    (0..VOTERS).for_each(|column| votes.replace(f32::NAN, gain(Some(column))));
    for (column, cells) in level.values.chunks_mut(mass.rows).enumerate() {
        votes.replace(gain(column.checked_sub(VOTERS + 1)), gain(Some(column + VOTERS)));
        if votes.median().is_some_and(|gain| gain > 0.0) {
            cells.copy_from_slice(by_height.column(column));
        }
    }
    level
}

/// For each column the median of its likes; itself in a load that is too short to have any.
fn from_likes(mass: &Field, scene: &Scene) -> Field {
    let (apart, _) = scene.cells((APART_MM, 0.0));
    let (stretch, _) = scene.cells((STRETCH_MM, 0.0));
    let stretches = mass.columns.div_ceil(stretch);
    let mut nearest = nearest(mass, apart, stretch);
    let mut expected = mass.clone();
    for (cells, likes) in expected.values.chunks_mut(mass.rows).zip(nearest.chunks_mut(stretches)) {
        likes.sort_by(|a, b| a.0.total_cmp(&b.0));
        let limit = WORSE_MAX * likes[0].0 + NOISE * mass.rows as f32;
        let found = likes.iter().take(LIKES.1).filter(|(distance, _)| distance.is_finite());
        let good = found
            .enumerate()
            .filter(|(rank, like)| *rank < LIKES.0 || like.0 <= limit);
        let mut likes: Vec<Vec<f32>> = good.map(|(_, like)| mass.column(like.1).to_vec()).collect();
        if likes.is_empty() {
            continue;
        }
        sort_cellwise(&mut likes);
        let middle = likes[(likes.len() - 1) / 2].iter().zip(&likes[likes.len() / 2]);
        for (cell, (low, high)) in cells.iter_mut().zip(middle) {
            *cell = 0.5 * (low + high);
        }
    }
    expected
}

/// For each column and each stretch, the distance of the nearest column there, and that column.
#[multiversion(targets("x86_64+avx2"))]
fn nearest(mass: &Field, apart: usize, stretch: usize) -> Vec<(f32, usize)> {
    let stretches = mass.columns.div_ceil(stretch);
    let columns: Vec<(usize, &[f32])> = (0..mass.columns).map(|at| (at / stretch, mass.column(at))).collect();
    let mut nearest = vec![(f32::INFINITY, 0); mass.columns * stretches];
    for one in 0..columns.len() {
        for other in one + apart..columns.len() {
            let distance = distance(columns[one].1, columns[other].1);
            let mut offer = |column: usize, like: usize| {
                let best = &mut nearest[column * stretches + columns[like].0];
                if distance < best.0 {
                    *best = (distance, like);
                }
            };
            offer(one, other);
            offer(other, one);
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

/// Sum of absolute differences, in lanes that the compiler vectorises.
#[inline(always)]
fn distance(one: &[f32], other: &[f32]) -> f32 {
    const LANES: usize = 8;
    let other = &other[..one.len()];
    let (mut sums, mut at) = ([0.0; LANES], 0);
    while at + LANES <= one.len() {
        let (one, other) = (&one[at..at + LANES], &other[at..at + LANES]);
        for lane in 0..LANES {
            sums[lane] += (one[lane] - other[lane]).abs();
        }
        at += LANES;
    }
    let mut sum = ((sums[0] + sums[4]) + (sums[1] + sums[5])) + ((sums[2] + sums[6]) + (sums[3] + sums[7]));
    for rest in at..one.len() {
        sum += (one[rest] - other[rest]).abs();
    }
    sum
}

/// The row at which a column first reaches half the mass of its stack; none without a stack, or without room above and below.
fn top(column: &[f32]) -> Option<f32> {
    let full = quantile(&mut column.to_vec(), 0.9);
    let row = column.iter().position(|mass| *mass >= full / 2.0)?;
    if full < STACK_MIN || row == 0 || row + 2 >= column.len() {
        return None;
    }
    Some(row as f32 - (column[row] - full / 2.0) / (column[row] - column[row - 1]))
}

/// A cell of a column whose top is moved from one row to another while the floor stays.
fn stretched(column: &[f32], from: f32, to: f32, row: usize) -> f32 {
    let (row, floor) = (row as f32, (column.len() - 1) as f32);
    let scale = if row < to { 1.0 } else { (floor - from) / (floor - to) };
    let source = (from + (row - to) * scale).clamp(0.0, floor);
    let above = source as usize;
    let below = (above + 1).min(column.len() - 1);
    column[above] + (column[below] - column[above]) * (source - above as f32)
}
