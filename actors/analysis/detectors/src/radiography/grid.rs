//! Rectifies the located container into a level grid of cells between its roof and floor.
//!
//! Columns have the same indices as in the whole image, and are empty outside the containers. If no container is found,
//! the image is only cropped to the rows that the scanner reports.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use portcullis_domain::detail::Detail;
use portcullis_domain::reading::ImageStrip;

use super::View;
use super::beam::Beam;
use super::dead_rows;
use super::locate::{ContainerBody, Frame, Vehicle};
use super::outline::Corners;
use super::raster::{Cell, PushOutcome, Raster};

/// The image received so far, with a lazily rectified view of the container.
#[derive(Debug, Clone)]
pub(super) struct Grid {
    raster: Arc<Raster>,
    view: View,
    /// No more strips are expected.
    finished: bool,
    /// Computed lazily, and reset whenever a strip is added.
    vehicle: OnceLock<Option<Vehicle>>,
    /// Computed lazily and reset like `vehicle`. Cached separately, because the container's outline can be found
    /// without rectifying the image.
    rectified: OnceLock<Rectified>,
}

#[derive(Debug, Clone)]
struct Rectified {
    rows: usize,
    /// In column-major order, top to bottom.
    cells: Vec<Option<Cell>>,
}

/// Counts of total and dead pixel rows across the container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RowCounts {
    pub(super) total: usize,
    pub(super) interpolated: usize,
    /// Dead rows in runs that are too long to interpolate.
    pub(super) lost: usize,
}

impl Rectified {
    fn new(raster: &Raster, vehicle: Option<&Vehicle>) -> Self {
        let parts: Vec<(Frame, Range<usize>, usize)> = match vehicle.map(|vehicle| vehicle.bodies.as_slice()) {
            Some([a, b]) => vec![
                (a.frame, a.columns.start..a.interior.end, a.rows),
                (b.frame, b.interior.start..b.columns.end, b.rows),
            ],
            Some([body, ..]) => vec![(body.frame, body.columns.clone(), body.rows)],
            Some([]) | None => {
                let rows = fallback_rows(raster);
                vec![(Frame::level(rows.start), 0..raster.columns(), rows.len())]
            }
        };
        let rows = parts.iter().map(|(_, _, rows)| *rows).max().unwrap_or(0);
        let mut cells = vec![None; raster.columns() * rows];
        for (frame, columns, height) in parts {
            for column in columns {
                for (row, cell) in cells[column * rows..][..height].iter_mut().enumerate() {
                    *cell = sample(raster, frame, column, row);
                }
            }
        }
        Self { rows, cells }
    }
}

fn fallback_rows(raster: &Raster) -> Range<usize> {
    raster.reported_rows().unwrap_or(0..raster.rows())
}

/// Samples a cell in `frame` coordinates by bilinear interpolation.
fn sample(raster: &Raster, frame: Frame, column: usize, row: usize) -> Option<Cell> {
    let (x, y) = frame.image_position(column as f64, row as f64);
    if frame.is_level() {
        return raster.cell(column, y as usize);
    }
    let (x, y) = (x.max(0.0), y.max(0.0));
    let nearest = raster.cell((x + 0.5) as usize, (y + 0.5) as usize)?;
    let (left, top) = (x as usize, y as usize);
    let (right_share, lower_share) = ((x - left as f64) as f32, (y - top as f64) as f32);
    let at = |column, row| raster.cell(column, row).unwrap_or(nearest).areal_mass;
    let lerp = |a: [f32; 2], b: [f32; 2], share: f32| [a[0] + share * (b[0] - a[0]), a[1] + share * (b[1] - a[1])];
    let lerp_row = |row| lerp(at(left, row), at(left + 1, row), right_share);
    let areal_mass = lerp(lerp_row(top), lerp_row(top + 1), lower_share);
    Some(Cell { areal_mass, ..nearest })
}

impl Grid {
    /// Creates an empty grid with the geometry of `strip`. The caller must still push the strip.
    pub(super) fn new(strip: &ImageStrip, view: View) -> Result<Self, Detail> {
        Ok(Self {
            raster: Arc::new(Raster::new(strip)?),
            view,
            finished: false,
            vehicle: OnceLock::new(),
            rectified: OnceLock::new(),
        })
    }

    /// Adds a strip, skipping columns that were already received.
    pub(super) fn push(&mut self, strip: &ImageStrip) -> PushOutcome {
        self.vehicle.take();
        self.rectified.take();
        Arc::make_mut(&mut self.raster).push(strip)
    }

    /// Records that no more strips are expected.
    pub(super) fn finish(&mut self) {
        self.finished = true;
    }

    pub(super) fn is_finished(&self) -> bool {
        self.finished
    }

    #[inline]
    fn rectified(&self) -> &Rectified {
        self.rectified
            .get_or_init(|| Rectified::new(&self.raster, self.vehicle()))
    }

    /// Returns a separate grid for each container, from left to right, if there are exactly two.
    pub(super) fn split_twins(&self) -> Option<[Self; 2]> {
        let vehicle = self.vehicle()?;
        let [left, right] = vehicle.bodies.as_slice() else {
            return None;
        };
        Some([left, right].map(|body| Self {
            raster: Arc::clone(&self.raster),
            vehicle: vehicle.with_single_container(body, &self.raster, self.view).into(),
            rectified: OnceLock::new(),
            ..*self
        }))
    }

    #[inline]
    fn cell(&self, column: usize, row: usize) -> Option<&Cell> {
        let Rectified { rows, cells } = self.rectified();
        cells.get(column * rows + row)?.as_ref()
    }

    /// Returns the unrectified image.
    pub(super) fn raster(&self) -> &Raster {
        &self.raster
    }

    /// Returns the located vehicle, or `None` if no container was found.
    pub(super) fn vehicle(&self) -> Option<&Vehicle> {
        self.vehicle
            .get_or_init(|| Vehicle::locate(&self.raster, self.view))
            .as_ref()
    }

    /// Whether the container was located.
    pub(super) fn is_located(&self) -> bool {
        self.vehicle().is_some()
    }

    pub(super) fn beam(&self, energy_index: usize) -> Option<&Beam> {
        self.raster.beam(energy_index)
    }

    /// Returns `(columns, rows)` in cells.
    pub(super) fn size(&self) -> (usize, usize) {
        (self.raster.columns(), self.rectified().rows)
    }

    /// Returns the width and height of a cell.
    pub(super) fn cell_mm(&self) -> (f64, f64) {
        self.raster.cell_mm()
    }

    /// Returns a cell's mean cellulose-equivalent areal mass in g/cm², or `None` if too few of its pixels have arrived.
    #[inline]
    pub(super) fn areal_mass(&self, column: usize, row: usize, energy_index: usize) -> Option<f64> {
        self.cell(column, row)
            .map(|cell| f64::from(cell.areal_mass[energy_index]))
    }

    /// Like `areal_mass`, but in the coordinate system of `body`. `row` may be below the floor.
    pub(super) fn areal_mass_in_body(&self, body: &ContainerBody, column: usize, row: usize) -> Option<f32> {
        sample(&self.raster, body.frame, column, row).map(|cell| cell.areal_mass[0])
    }

    /// Returns the imaged area of a cell.
    #[inline]
    pub(super) fn area_cm2(&self, column: usize, row: usize) -> f64 {
        self.cell(column, row).map_or(0.0, |cell| f64::from(cell.area_cm2))
    }

    /// Returns whether the beam failed to penetrate a cell.
    #[inline]
    pub(super) fn is_dark(&self, column: usize, row: usize) -> bool {
        self.cell(column, row).is_some_and(|cell| cell.dark)
    }

    /// Returns the first container that ends after `column`, or else the last container.
    pub(super) fn body_at(&self, column: f64) -> Option<&ContainerBody> {
        let bodies = &self.vehicle()?.bodies;
        let containing = bodies.iter().find(|body| column < body.columns.end as f64);
        containing.or(bodies.last())
    }

    /// Maps a rectangle of the grid to its corners in image pixels.
    pub(super) fn pixel_corners(&self, [left, top, right, bottom]: [f64; 4]) -> Corners {
        let body = self.body_at(left.midpoint(right));
        let frame = body.map_or_else(|| Frame::level(fallback_rows(&self.raster).start), |body| body.frame);
        [(left, top), (right, top), (right, bottom), (left, bottom)].map(|(column, row)| {
            let (x, y) = frame.image_position(column, row);
            self.raster.cell_to_pixel(x, y)
        })
    }

    /// Returns the pixel corners of a container's `columns`, from roof to floor.
    pub(super) fn span_corners(&self, columns: &Range<usize>) -> Corners {
        let rows = self.body_at(columns.start as f64).map_or(0, |body| body.rows);
        self.pixel_corners([columns.start, 0, columns.end, rows].map(|cells| cells as f64))
    }

    /// Counts the container's pixel columns in which the beam intensity changed too much to be corrected.
    pub(super) fn count_unsteady_columns(&self) -> usize {
        let bodies = self.vehicle().map(|vehicle| &vehicle.bodies);
        let has_air_above_roof = |column: &usize| {
            let at = *column as f64;
            let in_container = bodies.is_none_or(|bodies| bodies.iter().any(|body| body.columns.contains(column)));
            in_container && self.roof_row(at) >= Raster::MIN_HEADROOM_ROWS
        };
        self.raster.uncorrected_columns().filter(has_air_above_roof).count()
    }

    /// The pixel row of the top of the roof in a column.
    fn roof_row(&self, column: f64) -> u32 {
        let roof_rows = self.body_at(column).map_or(0, |body| body.roof_rows);
        self.pixel_corners([column, -(roof_rows as f64), column, 0.0])[0].1
    }

    /// Counts the total and dead pixel rows that cross the given grid columns.
    pub(super) fn row_counts(&self, (from, to): (usize, usize)) -> RowCounts {
        let [top_left, top_right, bottom_right, bottom_left] =
            self.pixel_corners([from as f64, 0.0, to as f64, self.size().1 as f64]);
        let rows = top_left.1.min(top_right.1) as usize..bottom_right.1.max(bottom_left.1) as usize;
        let dead = self.raster.dead_rows();
        RowCounts {
            total: rows.len(),
            interpolated: dead_rows::count_within(&dead.interpolated, &rows),
            lost: dead_rows::count_within(&dead.lost, &rows),
        }
    }
}
