//! A two-dimensional array of cells, with the image operations used by the anomaly search.

use std::ops::Range;

/// A non-empty array of values in column-major order. Row 0 is at the top.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct Field {
    pub(crate) columns: usize,
    pub(crate) rows: usize,
    pub(crate) values: Vec<f32>,
}

/// A rectangle of cells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::radiography) struct Window {
    pub(crate) columns: Range<usize>,
    pub(crate) rows: Range<usize>,
}

impl Window {
    pub(crate) fn new((column, row): (usize, usize), (width, height): (usize, usize)) -> Self {
        Self {
            columns: column..column + width,
            rows: row..row + height,
        }
    }

    /// Iterates over the `(column, row)` of each cell.
    #[inline]
    pub(crate) fn cells(&self) -> impl Iterator<Item = (usize, usize)> + use<> {
        let rows = self.rows.clone();
        let columns = self.columns.clone();
        columns.flat_map(move |column| rows.clone().map(move |row| (column, row)))
    }

    /// Returns the window expanded by `margin` cells on each side and clipped to the field.
    pub(crate) fn grown(&self, margin: usize, within: &Field) -> Self {
        let grow = |range: &Range<usize>, end: usize| range.start.saturating_sub(margin)..(range.end + margin).min(end);
        Self {
            columns: grow(&self.columns, within.columns),
            rows: grow(&self.rows, within.rows),
        }
    }

    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        let intersect = |a: &Range<usize>, b: &Range<usize>| a.start < b.end && b.start < a.end;
        intersect(&self.columns, &other.columns) && intersect(&self.rows, &other.rows)
    }

    /// Returns the central cell as a 1×1 window.
    pub(crate) fn centre_cell(&self) -> Self {
        Self::new(
            (
                self.columns.start.midpoint(self.columns.end),
                self.rows.start.midpoint(self.rows.end),
            ),
            (1, 1),
        )
    }

    /// Returns the bounding box of both windows.
    pub(crate) fn union(&self, other: &Self) -> Self {
        let join = |a: &Range<usize>, b: &Range<usize>| a.start.min(b.start)..a.end.max(b.end);
        Self {
            columns: join(&self.columns, &other.columns),
            rows: join(&self.rows, &other.rows),
        }
    }
}

/// A 4-connected set of cells.
pub(in crate::radiography) struct Region {
    pub(crate) cells: Vec<(usize, usize)>,
    pub(crate) bounds: Window,
}

impl Field {
    pub(crate) fn from_fn(columns: usize, rows: usize, value: impl Fn(usize, usize) -> f32) -> Self {
        let mut values = Vec::with_capacity(columns * rows);
        for column in 0..columns {
            values.extend((0..rows).map(|row| value(column, row)));
        }
        Self { columns, rows, values }
    }

    /// Builds a field of the same size from `value(column, row)`.
    pub(crate) fn map_cells(&self, value: impl Fn(usize, usize) -> f32) -> Self {
        Self::from_fn(self.columns, self.rows, value)
    }

    pub(crate) fn transposed(&self) -> Self {
        Self::from_fn(self.rows, self.columns, |row, column| self.at(column, row))
    }

    pub(crate) fn bounds(&self) -> Window {
        Window::new((0, 0), (self.columns, self.rows))
    }

    #[inline]
    pub(crate) fn at(&self, column: usize, row: usize) -> f32 {
        self.values[column * self.rows + row]
    }

    #[inline]
    pub(crate) fn column(&self, column: usize) -> &[f32] {
        &self.values[column * self.rows..][..self.rows]
    }

    /// Returns the minimum of `row` over `columns`.
    #[inline]
    pub(crate) fn row_min(&self, columns: Range<usize>, row: usize) -> f32 {
        columns.map(|column| self.at(column, row)).fold(f32::MAX, f32::min)
    }

    /// Replaces NaN cells (dead rows and missing columns) with the nearest valid cell. The directions are tried in the
    /// order above, below, left, right.
    pub(crate) fn fill_missing(mut self) -> Self {
        for column in self.values.chunks_mut(self.rows) {
            let mut last_valid = column.iter().copied().find(|value| !value.is_nan()).unwrap_or(f32::NAN);
            for value in column {
                last_valid = if value.is_nan() { last_valid } else { *value };
                *value = last_valid;
            }
        }
        let first = (0..self.columns).find(|column| !self.at(*column, 0).is_nan());
        let Some(mut last_valid) = first else {
            return self.map_cells(|_, _| 0.0);
        };
        for column in 0..self.columns {
            if self.at(column, 0).is_nan() {
                let source = last_valid * self.rows..(last_valid + 1) * self.rows;
                self.values.copy_within(source, column * self.rows);
            } else {
                last_valid = column;
            }
        }
        self
    }

    /// Morphological closing along the rows: fills valleys up to `2 * radius` cells wide.
    pub(crate) fn close_rows(&self, radius: usize) -> Self {
        self.filter_rows(radius, f32::max).filter_rows(radius, f32::min)
    }

    /// Morphological opening along the rows: removes peaks up to `2 * radius` cells wide.
    pub(crate) fn open_rows(&self, radius: usize) -> Self {
        self.filter_rows(radius, f32::min).filter_rows(radius, f32::max)
    }

    fn filter_rows(&self, radius: usize, combine: impl Fn(f32, f32) -> f32) -> Self {
        let (mut filtered, mut covered) = (self.clone(), 0);
        // Each pass combines three spans from the previous pass, which roughly triples the covered radius.
        while covered < radius {
            let (previous, step) = (filtered.clone(), (2 * covered + 1).min(radius - covered));
            for (column, target) in filtered.values.chunks_mut(self.rows).enumerate() {
                for other in [column.saturating_sub(step), (column + step).min(self.columns - 1)] {
                    for (target, other) in target.iter_mut().zip(previous.column(other)) {
                        *target = combine(*target, *other);
                    }
                }
            }
            covered += step;
        }
        filtered
    }

    /// A noise-tolerant morphological opening. Returns the regions covered by windows of `size` in which nearly all
    /// cells satisfy `predicate`.
    pub(crate) fn solid_regions(&self, size: (usize, usize), predicate: impl Fn(usize, usize) -> bool) -> Vec<Region> {
        const MIN_FILL: f32 = 0.92;
        let sums = IntegralImage::new(&self.map_cells(|column, row| f32::from(u8::from(predicate(column, row)))));
        // Each window is identified by its top-left corner.
        let corner_limits = (
            (self.columns + 1).saturating_sub(size.0),
            (self.rows + 1).saturating_sub(size.1),
        );
        let solid_window_corners = IntegralImage::new(&self.map_cells(|column, row| {
            let inside = column < corner_limits.0 && row < corner_limits.1;
            f32::from(u8::from(
                inside && sums.mean(&Window::new((column, row), size)) >= MIN_FILL,
            ))
        }));
        let covered = |column: usize, row: usize| {
            let covering_window_corners = Window {
                columns: (column + 1).saturating_sub(size.0)..column + 1,
                rows: (row + 1).saturating_sub(size.1)..row + 1,
            };
            solid_window_corners.mean(&covering_window_corners) > 0.0
        };
        connected_regions(&self.bounds(), covered)
    }
}

/// Returns the connected components of the cells in `within` that satisfy `predicate`.
pub(in crate::radiography) fn connected_regions(
    within: &Window,
    predicate: impl Fn(usize, usize) -> bool,
) -> Vec<Region> {
    let mut unvisited: Vec<bool> = within.cells().map(|(column, row)| predicate(column, row)).collect();
    let mut try_visit = |(column, row): (usize, usize)| {
        within.columns.contains(&column)
            && within.rows.contains(&row)
            && std::mem::take(
                &mut unvisited[(column - within.columns.start) * within.rows.len() + row - within.rows.start],
            )
    };
    let mut found = Vec::new();
    for start in within.cells() {
        if !try_visit(start) {
            continue;
        }
        let (mut cells, mut bounds, mut next) = (vec![start], Window::new(start, (1, 1)), 0);
        while let Some((column, row)) = cells.get(next).copied() {
            next += 1;
            bounds = bounds.union(&Window::new((column, row), (1, 1)));
            let neighbours = [
                (column.wrapping_sub(1), row),
                (column + 1, row),
                (column, row.wrapping_sub(1)),
                (column, row + 1),
            ];
            cells.extend(neighbours.into_iter().filter(|cell| try_visit(*cell)));
        }
        found.push(Region { cells, bounds });
    }
    found
}

/// A summed-area table: the mean of any window in constant time.
pub(in crate::radiography) struct IntegralImage {
    columns: usize,
    rows: usize,
    sums: Vec<f64>,
}

impl IntegralImage {
    pub(crate) fn new(field: &Field) -> Self {
        let height = field.rows + 1;
        let mut sums = vec![0.0; (field.columns + 1) * height];
        for column in 0..field.columns {
            let mut column_sum = 0.0;
            for (row, value) in field.column(column).iter().enumerate() {
                column_sum += f64::from(*value);
                sums[(column + 1) * height + row + 1] = sums[column * height + row + 1] + column_sum;
            }
        }
        Self {
            columns: field.columns,
            rows: field.rows,
            sums,
        }
    }

    /// Columns and rows of the field.
    pub(crate) fn size(&self) -> (usize, usize) {
        (self.columns, self.rows)
    }

    /// Returns, for each row boundary, the sum of the cells above it and left of `column`. The first entry is 0.
    #[inline(always)]
    pub(crate) fn prefix_sums(&self, column: usize) -> &[f64] {
        &self.sums[column * (self.rows + 1)..][..=self.rows]
    }

    /// Returns the mean of `window` clipped to the field, or NaN if that is empty.
    #[inline]
    pub(crate) fn mean(&self, window: &Window) -> f32 {
        let (left, right) = (window.columns.start, window.columns.end.min(self.columns));
        let (top, bottom) = (window.rows.start, window.rows.end.min(self.rows));
        if left >= right || top >= bottom {
            return f32::NAN;
        }
        let at = |column: usize, row: usize| self.sums[column * (self.rows + 1) + row];
        let sum = at(right, bottom) + at(left, top) - at(left, bottom) - at(right, top);
        sum as f32 / ((right - left) * (bottom - top)) as f32
    }

    /// Returns the running sums for `rows`, clipped to the field.
    pub(crate) fn band(&self, rows: &Range<usize>) -> Band {
        let (top, bottom) = (rows.start.min(self.rows), rows.end.min(self.rows));
        let columns = self.sums.chunks(self.rows + 1);
        Band(
            columns
                .map(|sums| (sums[bottom] - sums[top]) as f32 / (bottom - top) as f32)
                .collect(),
        )
    }
}

/// Running sums along a range of rows. Faster than [`IntegralImage`] for many windows at the same height.
pub(in crate::radiography) struct Band(Vec<f32>);

impl Band {
    /// Returns the mean of `columns` clipped to the field, or NaN if that is empty.
    #[inline(always)]
    pub(crate) fn mean(&self, columns: &Range<usize>) -> f32 {
        let last = self.0.len() - 1;
        let (left, right) = (columns.start.min(last), columns.end.min(last));
        (self.0[right] - self.0[left]) / (right - left) as f32
    }
}

/// Returns the ranges of `depth` cells on both sides of `range`, at a distance of `gap` cells.
#[inline(always)]
pub(in crate::radiography) fn flanks(range: &Range<usize>, gap: usize, depth: usize) -> [Range<usize>; 2] {
    [
        range.start.saturating_sub(gap + depth)..range.start.saturating_sub(gap),
        range.end + gap..range.end + gap + depth,
    ]
}

/// Returns the quantile at `fraction`, or 0 if `values` is empty. Reorders `values`.
pub(in crate::radiography) fn quantile(values: &mut [f32], fraction: f32) -> f32 {
    if values.is_empty() {
        return 0.0;
    }
    let index = ((values.len() as f32 * fraction) as usize).min(values.len() - 1);
    *values.select_nth_unstable_by(index, f32::total_cmp).1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closing_fills_only_narrow_gaps() {
        let line = [9., 9., 0., 0., 9., 9., 0., 0., 0., 0., 7., 0., 0., 0., 0.];
        let closed = Field::from_fn(line.len(), 1, |column, _| line[column]).close_rows(1);
        assert_eq!(
            closed.values,
            [9., 9., 9., 9., 9., 9., 0., 0., 0., 0., 7., 0., 0., 0., 0.]
        );
    }

    #[test]
    fn dead_rows_and_missing_columns_are_filled_from_their_neighbours() {
        let field = Field::from_fn(3, 3, |column, row| match (column, row) {
            (0, _) | (_, 1) => f32::NAN,
            _ => (10 * column + row) as f32,
        });
        assert_eq!(
            field.fill_missing().values,
            [10., 10., 12., 10., 10., 12., 20., 20., 22.]
        );
    }

    #[test]
    fn an_opening_keeps_blocks_and_drops_lines() {
        let block = Window::new((4, 3), (5, 4));
        let predicate = |column, row| row == 9 || (block.columns.contains(&column) && block.rows.contains(&row));
        let found = Field::from_fn(20, 12, |_, _| 0.0).solid_regions((3, 3), predicate);
        let found: Vec<_> = found
            .iter()
            .map(|region| (&region.bounds, region.cells.len()))
            .collect();
        assert_eq!(found, [(&block, 20)]);
    }
}
