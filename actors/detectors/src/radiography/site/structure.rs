//! Extracts pictures of standard container parts from a scan, normalised to a fixed size and orientation.

use portcullis_domain::codec::{Canonical, CodecError, Reader};

use crate::radiography::anomaly::field::{Field, Window, quantile};
use crate::radiography::anomaly::greys::Greys;
use crate::radiography::grid::Grid;
use crate::radiography::load::Load;
use crate::radiography::locate::{Body, Side};

/// Columns run across the part: inwards from the outer end, or downwards from just above the floor.
pub(super) const COLUMNS: usize = 26;
const COLUMN_MM: f64 = 30.0;
/// Rows run along the part: from roof to floor, or from end to end.
pub(super) const ROWS: usize = 80;
/// Number of columns that show an end wall or a floor. The trailer obscures anything further below the floor.
const WALL_DEPTH: usize = 18;
const FLOOR_DEPTH: usize = 8;
/// Number of columns by which a floor picture extends above the floor's upper edge.
const ABOVE_FLOOR: f64 = 2.0;
/// Search radius around the nominal floor edge in cells, and the rise in areal mass that marks the edge in g/cm².
const EDGE: (usize, f32) = (6, 5.0);
/// Radius, in rows, of the median filter that stops the floor edge from following a package.
const EDGE_REACH: usize = 7;
/// Quantile of the areal mass along a floor cell, low enough to exclude the cross members.
const BETWEEN_MEMBERS: f32 = 0.3;

/// A container part that a site model compares with the same part of compliant containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Structure {
    /// The refrigeration unit of a reefer.
    ReeferUnit,
    /// The floor of an empty container, with the space between its cross members.
    Floor,
    /// The front wall or the doors of an empty container.
    EndWall,
}

impl Structure {
    pub(in crate::radiography) const ALL: [Self; 3] = [Self::ReeferUnit, Self::Floor, Self::EndWall];

    /// Returns the display name.
    pub fn name(self) -> &'static str {
        match self {
            Self::ReeferUnit => "reefer unit",
            Self::Floor => "floor",
            Self::EndWall => "end wall",
        }
    }
}

/// The side view of a structure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StructurePicture {
    pub(in crate::radiography) structure: Structure,
    /// Areal mass in g/cm², in column-major order.
    cells: Box<[u8; COLUMNS * ROWS]>,
    /// Number of columns that show the structure. The rest show the load or the trailer.
    depth: u8,
}

/// The location of a structure in the scan grid.
pub(in crate::radiography) struct Mounting<'a> {
    pub(in crate::radiography) structure: Structure,
    grid: &'a Grid,
    body: &'a Body,
    along: Along,
    /// Number of picture columns that show the structure.
    depth: usize,
}

enum Along {
    End(Side),
    /// Holds the grid row of the floor edge for each picture row.
    Floor(Vec<f32>),
}

impl<'a> Mounting<'a> {
    /// Locates the visible structures: the reefer unit and, if the container is `empty`, the floors and end walls.
    pub(in crate::radiography) fn all(grid: &'a Grid, load: &Load, empty: bool) -> Vec<Self> {
        let mut all = Vec::from_iter(Self::of_unit(grid, load));
        let bodies = grid.vehicle().into_iter().flat_map(|vehicle| &vehicle.bodies);
        for body in bodies.filter(|body| empty && body.whole && body.rows > 2 * EDGE.0) {
            let part = |structure, along, depth| Self {
                structure,
                grid,
                body,
                along,
                depth,
            };
            let has_unit = |side: &Side| {
                let at_side = |(first, _): (usize, usize)| (first < load.columns.0) == (*side == Side::Left);
                load.machinery
                    .is_some_and(|unit| body.columns.contains(&unit.0) && at_side(unit))
            };
            let walls = [Side::Left, Side::Right].into_iter().filter(|side| !has_unit(side));
            all.extend(walls.map(|side| part(Structure::EndWall, Along::End(side), WALL_DEPTH)));
            all.push(part(
                Structure::Floor,
                Along::Floor(floor_edge(grid, body)),
                FLOOR_DEPTH,
            ));
        }
        all
    }

    /// Returns `None` if there is no reefer unit or its outer end is outside the image.
    fn of_unit(grid: &'a Grid, load: &Load) -> Option<Self> {
        let (first, end) = load.machinery?;
        let body = grid.body_at(first as f64)?;
        let (side, cells) = if first < load.columns.0 {
            (Side::Left, end.checked_sub(body.columns.start)?)
        } else {
            (Side::Right, body.columns.end.checked_sub(first)?)
        };
        let seen = body.whole || body.posts[usize::from(side == Side::Right)];
        (seen && body.rows > 0).then_some(Self {
            structure: Structure::ReeferUnit,
            grid,
            body,
            along: Along::End(side),
            depth: ((cells as f64 * grid.cell_mm().0 / COLUMN_MM) as usize).min(COLUMNS),
        })
    }

    /// Converts picture coordinates to grid coordinates, both in cells.
    fn in_grid(&self, column: f64, row: f64) -> (f64, f64) {
        let (Body { columns, rows, .. }, (width, height)) = (self.body, self.grid.cell_mm());
        let (inwards, down) = (column * COLUMN_MM / width, row * *rows as f64 / ROWS as f64);
        match &self.along {
            Along::End(Side::Left) => (columns.start as f64 + inwards, down),
            Along::End(Side::Right) => (columns.end as f64 - inwards, down),
            Along::Floor(edge) => (
                columns.start as f64 + row * columns.len() as f64 / ROWS as f64,
                f64::from(edge[(row as usize).min(ROWS - 1)]) + (column - ABOVE_FLOOR) * COLUMN_MM / height,
            ),
        }
    }

    pub(in crate::radiography) fn picture(&self, greys: Greys) -> StructurePicture {
        let field = Field::from_fn(COLUMNS, ROWS, |column, row| {
            let (x, y) = self.in_grid(column as f64 + 0.5, row as f64 + 0.5);
            let areal = match self.along {
                Along::End(_) => self.grid.areal(x as usize, y as usize, 0),
                Along::Floor(_) => between_members(self.grid, self.body, row, y as usize).map(f64::from),
            };
            areal.map_or(f32::NAN, |areal| greys.visible(areal) as f32)
        });
        let field = match self.along {
            Along::End(_) => field.filled(),
            Along::Floor(_) => without_side_guides(&field.filled()),
        };
        let mut cells = Box::new([0; COLUMNS * ROWS]);
        for (cell, areal) in cells.iter_mut().zip(field.values) {
            *cell = areal.round() as u8;
        }
        StructurePicture {
            structure: self.structure,
            cells,
            depth: self.depth as u8,
        }
    }

    /// Returns the left, top, width and height of a picture window, in millimetres relative to the first grid cell.
    pub(in crate::radiography) fn bounds_mm(&self, window: &Window) -> [f64; 4] {
        let (one, top) = self.in_grid(window.columns.start as f64, window.rows.start as f64);
        let (other, bottom) = self.in_grid(window.columns.end as f64, window.rows.end as f64);
        let (width, height) = self.grid.cell_mm();
        [
            one.min(other) * width,
            top.min(bottom) * height,
            (one - other).abs() * width,
            (bottom - top).abs() * height,
        ]
    }
}

/// Returns the areal mass of a grid `row` within one lengthwise `slice` of the floor, excluding cross members.
fn between_members(grid: &Grid, body: &Body, slice: usize, row: usize) -> Option<f32> {
    let border = |slice: usize| body.columns.start + slice * body.columns.len() / ROWS;
    let columns = border(slice)..border(slice + 1).max(border(slice) + 1);
    let mut cells = Vec::from_iter(columns.filter_map(|column| grid.areal_of(body, column, row)));
    (!cells.is_empty()).then(|| quantile(&mut cells, BETWEEN_MEMBERS))
}

/// Subtracts objects that also appear above the floor. They are either beside the container or in the cargo space,
/// which is searched separately.
fn without_side_guides(floor: &Field) -> Field {
    let bare = quantile(&mut floor.column(0).to_vec(), 0.5);
    floor.with(|column, row| floor.at(column, row) - (floor.at(0, row) - bare).max(0.0))
}

/// Traces the floor's upper edge, which is not level because floors sag and trucks pitch during the scan.
fn floor_edge(grid: &Grid, body: &Body) -> Vec<f32> {
    let first = body.rows - EDGE.0;
    let found = |slice: usize| {
        let at = |row| between_members(grid, body, slice, row);
        let walls = at(first - EDGE.0)?;
        (first..body.rows + EDGE.0).find(|row| at(*row).is_some_and(|areal| areal >= walls + EDGE.1))
    };
    let rough = Vec::from_iter((0..ROWS).map(|slice| found(slice).unwrap_or(body.rows) as f32));
    let around = |slice: usize| &rough[slice.saturating_sub(EDGE_REACH)..(slice + EDGE_REACH + 1).min(ROWS)];
    Vec::from_iter((0..ROWS).map(|slice| quantile(&mut around(slice).to_vec(), 0.5)))
}

impl StructurePicture {
    /// Returns the number of columns that show the structure.
    pub(super) fn depth(&self) -> usize {
        usize::from(self.depth).min(COLUMNS)
    }

    /// Returns a cell's areal mass in g/cm², clamping the coordinates to the picture.
    #[inline]
    pub(super) fn at(&self, column: usize, row: usize) -> f32 {
        f32::from(self.cells[column.min(COLUMNS - 1) * ROWS + row.min(ROWS - 1)])
    }

    /// Returns a copy with the rows in reverse order.
    pub(super) fn reversed(&self) -> Self {
        let mut reversed = self.clone();
        reversed.cells.chunks_exact_mut(ROWS).for_each(<[u8]>::reverse);
        reversed
    }
}

impl Canonical for Structure {
    fn put(&self, out: &mut Vec<u8>) {
        (*self as u8).put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let number = u8::take(from)?;
        Self::ALL
            .get(usize::from(number))
            .copied()
            .ok_or_else(|| CodecError::Invalid {
                what: "image model",
                why: format!("part {number} of a container is unknown: retrain the model"),
            })
    }
}

impl Canonical for StructurePicture {
    fn put(&self, out: &mut Vec<u8>) {
        self.structure.put(out);
        (*self.cells).put(out);
        self.depth.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            structure: Structure::take(from)?,
            cells: Box::new(Canonical::take(from)?),
            depth: u8::take(from)?,
        })
    }
}
