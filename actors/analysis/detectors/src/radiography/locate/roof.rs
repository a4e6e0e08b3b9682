//! Traces the upper edge of the vehicle's silhouette (the skyline), and finds container roofs as its straight segments.

use std::ops::Range;

use super::{Frame, LENGTH_MIN_MM, MAX_AIR_MASS, Raster, mm_to_cells, quantile, sample_columns};

/// The silhouette starts at the first vertical run of this many non-air cells.
const SOLID_ROWS: usize = 3;
/// A column counts as tall if its top is at most this far down, on a scale from 0 at the highest roof to 1 at the
/// bottom of the image.
const TALL_COLUMN_THRESHOLD: f32 = 0.35;
/// A roof's maximum deviation from a straight line. Allows for sag and protruding corner castings.
const LINE_TOLERANCE_ROWS: f64 = 2.2;
/// The maximum roof slope, in rows per column.
const SLOPE_MAX: f64 = 0.12;
/// About this many points are sampled, and each pair defines a candidate line.
const TRIAL_POINTS: usize = 12;
/// Dents up to this length do not interrupt a roof.
const MAX_DENT_MM: f64 = 150.0;
/// The maximum thickness of the roof and its rail.
const THICKNESS_MAX_MM: f64 = 180.0;
/// The roof and its rail must exceed the mass of the rows below by this much, in g/cm².
const MIN_RAIL_CONTRAST: f32 = 1.0;
/// The minimum combined length of two containers on one chassis.
const TWINS_MIN_MM: f64 = 7_500.0;
/// The maximum distance of the joint between two containers from the middle, as a fraction of their combined length.
const JOINT_OFF_CENTRE: f64 = 0.05;
/// Corner castings (the steel blocks at a container's corners) are heavier than the roof rail by this factor, and the
/// gap between them is lighter by the same factor.
const CASTING_RATIO: f32 = 2.2;
/// The combined length of two adjacent castings and the gap between them.
const JOINT_MM: std::ops::RangeInclusive<f64> = 150.0..=800.0;

/// The beam was off if every cell in a column appears to exceed this mass, in g/cm².
const BEAM_OFF_MASS: f32 = 90.0;

/// The top of the silhouette in one column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Top {
    /// The column was not received, or the beam was off.
    Missing,
    /// The column contains only air.
    Air,
    Row(usize),
}

/// The upper edge of the silhouette.
pub(super) struct Skyline {
    tops: Vec<Top>,
    /// A column is tall if its top is at or above this row.
    tall_row: usize,
}

/// A straight run of the skyline.
#[derive(Debug, Clone)]
pub(super) struct Roof {
    /// Row 0 is the top of the roof.
    pub(super) frame: Frame,
    pub(super) columns: Range<usize>,
    /// Whether the image extends beyond the left and right ends.
    pub(super) ends_visible: [bool; 2],
}

impl Skyline {
    pub(super) fn trace(raster: &Raster) -> Self {
        let top = |column| {
            let (mut has_data, mut first, mut solid_rows) = (false, 0, 0);
            for row in 0..raster.rows() {
                let Some(areal_mass) = raster.areal_mass(column, row) else {
                    continue;
                };
                has_data = true;
                first = if solid_rows == 0 { row } else { first };
                solid_rows = if areal_mass < MAX_AIR_MASS { 0 } else { solid_rows + 1 };
                if solid_rows == SOLID_ROWS {
                    return Top::Row(first);
                }
            }
            if has_data { Top::Air } else { Top::Missing }
        };
        let mut skyline = Self {
            tops: (0..raster.columns()).map(top).collect(),
            tall_row: 0,
        };
        skyline.discard_beam_off_columns(raster, 0..raster.columns());
        skyline.discard_beam_off_columns(raster, (0..raster.columns()).rev());
        // Skip the highest columns: aerials and exhaust pipes are higher than any roof, but narrow.
        let rows = (0..raster.columns()).filter_map(|column| skyline.top_row(column));
        let mut rows: Vec<usize> = rows.collect();
        rows.sort_unstable();
        let highest = rows
            .get(mm_to_cells(LENGTH_MIN_MM / 2.0, raster.cell_mm().0))
            .map_or(0, |row| *row);
        skyline.tall_row = highest + (TALL_COLUMN_THRESHOLD * (raster.rows() - highest) as f32) as usize;
        skyline
    }

    /// Marks the black band at one image edge as missing, including its transition column. Scanners record such bands
    /// while the beam is off. `columns_inwards` iterates over the columns from that edge.
    fn discard_beam_off_columns(&mut self, raster: &Raster, columns_inwards: impl Iterator<Item = usize> + Clone) {
        let is_off = |column: &usize| {
            (0..raster.rows()).all(|row| {
                raster
                    .areal_mass(*column, row)
                    .is_none_or(|areal_mass| areal_mass > BEAM_OFF_MASS)
            })
        };
        let mut band_width = columns_inwards.clone().take_while(is_off).count();
        let mut reaches_top_row = columns_inwards
            .clone()
            .skip(band_width)
            .map(|column| self.tops[column] == Top::Row(0));
        band_width += usize::from((reaches_top_row.next(), reaches_top_row.next()) == (Some(true), Some(false)));
        columns_inwards
            .take(band_width)
            .for_each(|column| self.tops[column] = Top::Missing);
    }

    /// Returns whether `columns` show nothing, not even a chassis.
    pub(super) fn is_blank(&self, mut columns: Range<usize>) -> bool {
        columns.all(|column| self.top_row(column).is_none())
    }

    /// The row at which the silhouette begins in a column.
    pub(super) fn top_row(&self, column: usize) -> Option<usize> {
        match self.tops.get(column)? {
            Top::Row(row) => Some(*row),
            Top::Air | Top::Missing => None,
        }
    }

    fn top_if_tall(&self, column: usize) -> Option<usize> {
        self.top_row(column).filter(|row| *row <= self.tall_row)
    }

    /// Counts the columns that are as tall as a container or cab.
    pub(super) fn count_tall_columns(&self, columns: Range<usize>) -> usize {
        columns.filter_map(|column| self.top_if_tall(column)).count()
    }

    /// All roofs that are long enough for a container.
    pub(super) fn roofs(&self, raster: &Raster) -> Vec<Roof> {
        let min_columns = mm_to_cells(LENGTH_MIN_MM, raster.cell_mm().0);
        let mut pending = Vec::new();
        let mut first = 0;
        for end in 0..=self.tops.len() {
            if self.top_if_tall(end).is_none() && self.tops.get(end) != Some(&Top::Missing) {
                pending.push(first..end);
                first = end + 1;
            }
        }
        let mut roofs = Vec::new();
        while let Some(span) = pending.pop() {
            if span.len() < min_columns {
                continue;
            }
            let Some(roof) = self.roof_within(&span, mm_to_cells(MAX_DENT_MM, raster.cell_mm().0)) else {
                continue;
            };
            if roof.columns.len() >= min_columns {
                pending.extend([span.start..roof.columns.start, roof.columns.end..span.end]);
                roofs.push(roof);
            }
        }
        roofs
    }

    /// Returns the longest straight segment in `span`. Objects above the line do not interrupt it.
    fn roof_within(&self, span: &Range<usize>, max_dent: usize) -> Option<Roof> {
        let line = self.best_line(span)?;
        let (mut longest, mut run_start, mut dent_columns) = (0..0, None::<usize>, 0);
        for (column, row) in span.clone().filter_map(|column| Some((column, self.top_row(column)?))) {
            let offset = row as f64 - line.image_position(column as f64, 0.0).1;
            if offset > LINE_TOLERANCE_ROWS {
                dent_columns += 1;
                run_start = run_start.filter(|_| dent_columns <= max_dent);
            } else if offset >= -LINE_TOLERANCE_ROWS {
                dent_columns = 0;
                let first = *run_start.get_or_insert(column);
                if column + 1 - first > longest.len() {
                    longest = first..column + 1;
                }
            }
        }
        let has_data = |column: Option<usize>| {
            column
                .and_then(|at| self.tops.get(at))
                .is_some_and(|top| *top != Top::Missing)
        };
        Some(Roof {
            frame: self.refine_line(&longest, line)?,
            ends_visible: [has_data(longest.start.checked_sub(1)), has_data(Some(longest.end))],
            columns: longest,
        })
    }

    fn points(&self, columns: impl Iterator<Item = usize>) -> Vec<(f64, f64)> {
        let point = |column| Some((column as f64, self.top_row(column)? as f64));
        columns.filter_map(point).collect()
    }

    /// Picks the candidate line with the lowest total error, and refines it by least squares. Each point's error is
    /// capped, so that outliers have little effect.
    fn best_line(&self, span: &Range<usize>) -> Option<Frame> {
        let points = self.points(sample_columns(span));
        let trials: Vec<_> = points.iter().step_by((points.len() / TRIAL_POINTS).max(1)).collect();
        let pairs = (0..trials.len()).flat_map(|second| (0..second).map(move |first| (first, second)));
        let lines = pairs.map(|(first, second)| {
            let ((x0, y0), (x1, y1)) = (trials[first], trials[second]);
            let slope = (y1 - y0) / (x1 - x0);
            Frame {
                top: y0 - slope * x0,
                slope,
                lean: 0.0,
            }
        });
        let misfit = |line: &Frame| -> f64 {
            let error = |(x, y): &(f64, f64)| (y - line.image_position(*x, 0.0).1).abs().min(LINE_TOLERANCE_ROWS);
            points.iter().map(error).sum()
        };
        let scored = lines
            .filter(|line| line.slope.abs() <= SLOPE_MAX)
            .map(|line| (misfit(&line), line));
        self.refine_line(span, scored.min_by(|a, b| a.0.total_cmp(&b.0))?.1)
    }

    /// Fits a least-squares line to the points close to `initial`. Snaps to level if the total rise is under one row.
    fn refine_line(&self, columns: &Range<usize>, initial: Frame) -> Option<Frame> {
        let mut points = self.points(columns.clone());
        points.retain(|(x, y)| (y - initial.image_position(*x, 0.0).1).abs() <= LINE_TOLERANCE_ROWS);
        let (top, slope) = regression(&points)?;
        if slope.abs() * (columns.len() as f64) < 1.0 {
            let row = quantile(points.iter().map(|(_, y)| *y as f32), 0.5)?;
            return Some(Frame::level(row as usize));
        }
        Some(Frame { top, slope, lean: 0.0 })
    }
}

/// Returns the intercept and slope of the least-squares line, or `None` unless at least two x values differ.
pub(super) fn regression(points: &[(f64, f64)]) -> Option<(f64, f64)> {
    let mean = |coordinate: fn(&(f64, f64)) -> f64| points.iter().map(coordinate).sum::<f64>() / points.len() as f64;
    let (mean_x, mean_y) = (mean(|point| point.0), mean(|point| point.1));
    let (xx, xy) = points.iter().fold((0.0, 0.0), |(xx, xy), (x, y)| {
        (xx + (x - mean_x) * (x - mean_x), xy + (x - mean_x) * (y - mean_y))
    });
    (xx > 0.0).then(|| (mean_y - xy / xx * mean_x, xy / xx))
}

impl Roof {
    pub(super) fn has_air_above(&self) -> bool {
        let row = |column: usize| self.frame.image_position(column as f64, 0.0).1;
        row(self.columns.start).max(row(self.columns.end)) >= 1.0
    }

    /// Returns the thickness of the roof and its rail, in rows.
    pub(super) fn thickness(&self, raster: &Raster) -> usize {
        let row_mass = |row| {
            let masses = sample_columns(&self.columns).filter_map(|column| self.frame.areal_mass(raster, column, row));
            quantile(masses, 0.75)
        };
        let profile: Vec<f32> = (0..=mm_to_cells(THICKNESS_MAX_MM, raster.cell_mm().1))
            .map_while(row_mass)
            .collect();
        let is_roof = |row: &usize| {
            profile[row + 1..]
                .iter()
                .any(|mass_below| profile[*row] > mass_below + MIN_RAIL_CONTRAST + 0.1 * mass_below)
        };
        let rows = (0..profile.len()).rfind(is_roof).map_or(0, |row| row + 1);
        // Add a row if the roof is tilted, because its edge cuts through cells and interpolation reads the row above.
        rows + usize::from(!self.frame.is_level())
    }

    /// Splits the roof in two if corner castings meet near its middle. This handles two containers with no visible air
    /// gap.
    pub(super) fn split_at_joint(&self, raster: &Raster) -> Option<[Self; 2]> {
        let (Range { start, end }, cell_mm) = (self.columns.clone(), raster.cell_mm().0);
        if self.columns.len() < mm_to_cells(TWINS_MIN_MM, cell_mm) {
            return None;
        }
        let rail_mass = |column| {
            (0..2)
                .filter_map(|row| self.frame.areal_mass(raster, column, row))
                .reduce(f32::max)
        };
        let median_rail = quantile(sample_columns(&self.columns).filter_map(rail_mass), 0.5)?;
        let is_outlier =
            |rail_mass: f32| rail_mass > CASTING_RATIO * median_rail || rail_mass * CASTING_RATIO < median_rail;
        let (middle, radius) = (
            start.midpoint(end),
            (JOINT_OFF_CENTRE * self.columns.len() as f64) as usize,
        );
        let joint: Vec<usize> = (middle - radius..middle + radius)
            .filter(|column| rail_mass(*column).is_some_and(is_outlier))
            .collect();
        let (first, last) = (*joint.first()?, *joint.last()?);
        let is_plausible_joint =
            joint.len() * 2 > last - first && JOINT_MM.contains(&((last + 1 - first) as f64 * cell_mm));
        let split = first.midpoint(last + 1);
        let part = |columns, ends_visible| Self {
            frame: self.frame,
            columns,
            ends_visible,
        };
        is_plausible_joint.then(|| {
            [
                part(start..split, [self.ends_visible[0], true]),
                part(split..end, [true, self.ends_visible[1]]),
            ]
        })
    }
}
