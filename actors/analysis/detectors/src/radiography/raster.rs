//! Bins the strips (groups of pixel columns) that an X-ray scanner sends into cells of about 3 cm. This resolves all
//! objects of interest, and bounds the size regardless of pixel pitch. A strip may include readings with the beam off
//! (dark reference) and with nothing in the beam (air reference, or open beam), against which its pixels are
//! calibrated. A pixel's transmission value is called a level. Levels are corrected for dead rows and beam drift, and
//! then converted to areal mass.

use std::borrow::Cow;
use std::ops::{Range, RangeInclusive};

use multiversion::multiversion;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::reading::{EnergyImage, ImageStrip, RowRange, TRANSMISSION_FULL};

use super::beam::{Beam, ENDPOINTS_KEV, PENETRATION_LIMIT};
use super::dead_rows::{DeadRows, RowExtremes};

/// The target cell size, in micrometres.
const CELL_UM: u32 = 30_000;
/// The image is also kept in fine columns, narrower than cells, to resolve a reefer unit's metal sheets. This is their
/// minimum width, in micrometres.
const MIN_FINE_COLUMN_UM: u32 = 4_000;
/// The supported pixel pitch, in micrometres. Finer scanners do not exist, and coarser ones cannot resolve objects of
/// interest.
pub const PITCH_UM: RangeInclusive<u32> = 1_000..=50_000;
/// The maximum image length, in micrometres: the longest road vehicle plus a margin.
pub const LENGTH_MAX_UM: u64 = 30_000_000;
/// The maximum image height, in micrometres: the height of a portal.
pub const HEIGHT_MAX_UM: u64 = 8_000_000;
/// Runs of consecutive dead rows are interpolated up to this height, in micrometres.
const MAX_INTERPOLATED_UM: u32 = 60_000;
/// Runs of up to this many dead rows are interpolated even if they are taller than `MAX_INTERPOLATED_UM`.
const INTERPOLATED_ROWS: u32 = 3;
/// The minimum and maximum number of air rows at the top that are used to correct beam drift.
const AIR_ROWS: RangeInclusive<usize> = 4..=32;
/// This many rows above the reported container rows are never used as air.
const AIR_MARGIN: usize = 2;
/// The air region ends at a row that differs from the top rows by more than this fraction.
const AIR_SPREAD: f64 = 0.06;
/// Larger relative changes in beam intensity are not corrected.
const BEAM_CHANGE_MAX: f64 = 0.2;
/// The level of [`PENETRATION_LIMIT`].
const DARK_LEVEL: u16 = (PENETRATION_LIMIT * TRANSMISSION_FULL as f64 + 0.5) as u16;
/// An image is coarsely quantised if its lowest non-zero level is in this range. 8-bit images have steps of 235 or
/// more.
const COARSE_STEP: RangeInclusive<u16> = 2 * DARK_LEVEL..=480;
/// The sampling stride for counting distinct pixel values.
const VALUE_SAMPLE_STRIDE: usize = 13;

/// The properties that all strips of an image must share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Geometry {
    height: u32,
    column_um: u32,
    row_um: u32,
    container_rows: Option<RowRange>,
    endpoints_kev: [u32; 2],
    /// 1 or 2.
    energies: usize,
}

impl Geometry {
    fn from_strip(strip: &ImageStrip) -> Result<Self, Detail> {
        let pitches = [strip.column_um, strip.row_um];
        if !pitches.iter().all(|pitch| PITCH_UM.contains(pitch)) {
            return Err(detail!(
                "strip-pixel-size-unsupported",
                column_um = strip.column_um,
                row_um = strip.row_um,
                min_um = PITCH_UM.start(),
                max_um = PITCH_UM.end()
            ));
        }
        if u64::from(strip.height) * u64::from(strip.row_um) > HEIGHT_MAX_UM {
            return Err(detail!("strip-too-high", rows = strip.height));
        }
        let rows = strip
            .container_rows
            .map_or((0, strip.height), |rows| (rows.first, rows.end));
        if rows.0 >= rows.1 || rows.1 > strip.height {
            return Err(detail!(
                "strip-container-rows-invalid",
                first = rows.0,
                end = rows.1,
                rows = strip.height
            ));
        }
        let mut endpoints_kev = [0; 2];
        if strip.energies.is_empty() || strip.energies.len() > endpoints_kev.len() {
            return Err(detail!("strip-energy-count-unsupported", count = strip.energies.len()));
        }
        for (endpoint, energy) in endpoints_kev.iter_mut().zip(&strip.energies) {
            *endpoint = energy.endpoint_kev;
            if !ENDPOINTS_KEV.contains(endpoint) {
                return Err(detail!(
                    "strip-energy-unsupported",
                    energy_kev = energy.endpoint_kev,
                    min_kev = ENDPOINTS_KEV.start(),
                    max_kev = ENDPOINTS_KEV.end()
                ));
            }
        }
        Ok(Self {
            height: strip.height,
            column_um: strip.column_um,
            row_um: strip.row_um,
            container_rows: strip.container_rows,
            endpoints_kev,
            energies: strip.energies.len(),
        })
    }

    /// Returns the pixel row boundaries of the cell rows, from 0 to the image height. They are aligned with the
    /// reported container rows.
    fn row_edges(&self, step: usize) -> Vec<usize> {
        let height = self.height as usize;
        let reported = self.container_rows;
        let (first, end) = reported.map_or((0, height), |rows| (rows.first as usize, rows.end as usize));
        let mut edges = vec![0];
        edges.extend((first % step..end).step_by(step));
        edges.extend((end..height).step_by(step));
        edges.push(height);
        edges.dedup();
        edges
    }
}

/// Sums over the pixels of a cell.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct CellSums {
    /// Cellulose-equivalent areal mass at each energy, in g/cm².
    areal_mass: [f32; 2],
    pixels: u16,
    /// Pixels below the penetration limit at every energy.
    dark: u16,
}

/// Adjacent rows of cells that are equally high and contain no lost pixel row (a dead row that could not be
/// interpolated).
struct RowRun {
    cell_rows: Range<usize>,
    /// Pixel rows in each cell.
    height: usize,
}

/// The measurements of one cell.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Cell {
    /// Mean cellulose-equivalent areal mass at each energy, in g/cm².
    pub(super) areal_mass: [f32; 2],
    pub(super) area_cm2: f32,
    /// The beam did not penetrate the cell.
    pub(super) dark: bool,
}

/// The result of adding a strip.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PushOutcome {
    /// The strip follows the previous strip and has only new columns.
    InOrder,
    /// The strip does not start where the previous strip ended, or repeats columns.
    OutOfOrder,
    /// The strip is unusable, for the given reason.
    Rejected(Detail),
}

/// The binned, uncropped image received so far.
#[derive(Debug, Clone)]
pub(super) struct Raster {
    geometry: Geometry,
    beams: Vec<Cow<'static, Beam>>,
    /// The width and height of a full cell, in pixels.
    cell_pixels: (usize, usize),
    row_edges: Vec<usize>,
    /// In column-major order, top to bottom.
    sums: Vec<CellSums>,
    /// Derived from `sums`.
    cells: Vec<Option<Cell>>,
    /// Mean areal mass at the first energy per fine column and cell row, in g/cm². Zero where no data was received.
    fine_mass: Vec<f32>,
    /// Whether each pixel column has been received.
    column_received: Vec<bool>,
    next_column: u32,
    columns_planned: Option<u32>,
    /// Pixel columns whose top rows were uniform like air, but too far from open beam for drift correction.
    uncorrected_pixel_columns: Vec<usize>,
    extremes: RowExtremes,
    /// Rows whose references showed no beam in at least one strip.
    reported_dead: Vec<bool>,
    dead_rows: DeadRows,
    /// The lowest non-zero level of any pixel.
    min_signal: u16,
    /// A bitset of the sampled pixel values. Updates stop once more than 256 distinct values have been seen.
    seen_values: Vec<u64>,
    distinct_values: usize,
}

impl Raster {
    /// Creates an empty raster with the geometry of `strip`. The caller must still push the strip.
    pub(super) fn new(strip: &ImageStrip) -> Result<Self, Detail> {
        let geometry = Geometry::from_strip(strip)?;
        let beams = geometry.endpoints_kev[..geometry.energies]
            .iter()
            .filter_map(|endpoint| Beam::for_endpoint(*endpoint))
            .collect();
        let pixels_per_cell = |pitch: u32| ((CELL_UM + pitch / 2) / pitch).max(1) as usize;
        let cell_pixels = (pixels_per_cell(geometry.column_um), pixels_per_cell(geometry.row_um));
        Ok(Self {
            geometry,
            beams,
            cell_pixels,
            row_edges: geometry.row_edges(cell_pixels.1),
            sums: Vec::new(),
            cells: Vec::new(),
            fine_mass: Vec::new(),
            column_received: Vec::new(),
            next_column: strip.first_column,
            columns_planned: None,
            uncorrected_pixel_columns: Vec::new(),
            extremes: RowExtremes::new(strip.height as usize),
            reported_dead: vec![false; strip.height as usize],
            dead_rows: DeadRows::default(),
            min_signal: u16::MAX,
            seen_values: vec![0; (1 << 16) / 64],
            distinct_values: 0,
        })
    }

    /// Adds a strip, skipping columns that were already received.
    pub(super) fn push(&mut self, strip: &ImageStrip) -> PushOutcome {
        if let Err(reason) = self.check(strip) {
            return PushOutcome::Rejected(reason);
        }
        let (first, rows) = (strip.first_column as usize, strip.height as usize);
        let end = first + strip.width as usize;
        if self.column_received.len() < end {
            self.column_received.resize(end, false);
            let cells = end.div_ceil(self.cell_pixels.0) * self.rows();
            self.sums.resize(cells, CellSums::default());
            self.cells.resize(cells, None);
            self.fine_mass
                .resize(end.div_ceil(self.pixels_per_fine_column()) * self.rows(), 0.0);
        }
        self.count_distinct_values(&strip.energies[0].pixels);
        let step_before = self.coarse_step();
        let mut levels_by_energy: Vec<Vec<u16>> = strip
            .energies
            .iter()
            .map(|energy| self.pixels_to_levels(energy))
            .collect();
        self.find_dead_rows(&levels_by_energy[0]);
        let runs = self.row_runs();
        let mut repeated = false;
        for column in first..end {
            if std::mem::replace(&mut self.column_received[column], true) {
                repeated = true;
                continue;
            }
            let pixel_range = (column - first) * rows..(column - first + 1) * rows;
            let mut corrected = true;
            for levels in &mut levels_by_energy {
                self.dead_rows.interpolate(&mut levels[pixel_range.clone()]);
                corrected &= self.correct_drift(&mut levels[pixel_range.clone()]);
            }
            self.uncorrected_pixel_columns.extend((!corrected).then_some(column));
            let (low_energy, high_energy) = (
                &levels_by_energy[0][pixel_range.clone()],
                levels_by_energy.get(1).map(|levels| &levels[pixel_range]),
            );
            for run in &runs {
                self.bin_column(column, run, low_energy, high_energy);
            }
        }
        let changed_cells = if self.coarse_step() == step_before {
            first / self.cell_pixels.0 * self.rows()..end.div_ceil(self.cell_pixels.0) * self.rows()
        } else {
            0..self.cells.len()
        };
        for at in changed_cells {
            self.cells[at] = self.cell_from_sums(self.sums[at]);
        }
        self.columns_planned = strip.columns_planned.or(self.columns_planned);
        let in_order = strip.first_column == self.next_column && !repeated;
        self.next_column = strip.first_column + strip.width;
        if in_order {
            PushOutcome::InOrder
        } else {
            PushOutcome::OutOfOrder
        }
    }

    fn check(&self, strip: &ImageStrip) -> Result<(), Detail> {
        if Geometry::from_strip(strip)? != self.geometry {
            return Err(detail!("strip-geometry-differs"));
        }
        let pixels = u64::from(strip.width) * u64::from(strip.height);
        if strip.width == 0 || strip.energies.iter().any(|energy| energy.pixels.len() as u64 != pixels) {
            return Err(detail!(
                "strip-pixel-count-wrong",
                columns = strip.width,
                rows = strip.height
            ));
        }
        let end = u64::from(strip.first_column) + u64::from(strip.width);
        if end * u64::from(strip.column_um) > LENGTH_MAX_UM {
            return Err(detail!("strip-beyond-vehicle", column = end));
        }
        let rows = strip.height as usize;
        let mut references = strip.energies.iter().filter_map(|energy| energy.references.as_ref());
        if references.any(|references| references.dark.len() != rows || references.air.len() != rows) {
            return Err(detail!("strip-references-mismatch", rows));
        }
        Ok(())
    }

    /// Converts pixels to transmission levels, where 0 is dark and [`TRANSMISSION_FULL`] is open beam.
    fn pixels_to_levels(&mut self, energy: &EnergyImage) -> Vec<u16> {
        let mut levels = energy.pixels.clone();
        if let Some(references) = &energy.references {
            let open_beam_signal = references.air.iter().zip(&references.dark);
            let open_beam_signal = open_beam_signal.map(|(air, dark)| air.saturating_sub(*dark));
            let mut gains = Vec::with_capacity(references.air.len());
            for (open_beam_signal, dead) in open_beam_signal.zip(&mut self.reported_dead) {
                *dead |= open_beam_signal == 0;
                gains.push(if open_beam_signal == 0 {
                    0.0
                } else {
                    1.0 / f64::from(open_beam_signal)
                });
            }
            for column in levels.chunks_exact_mut(gains.len()) {
                apply_references(column, &references.dark, &gains);
            }
        }
        self.min_signal = self.min_signal.min(min_signal(&levels));
        levels
    }

    fn count_distinct_values(&mut self, pixels: &[u16]) {
        for pixel in pixels.iter().step_by(VALUE_SAMPLE_STRIDE) {
            if !self.fits_in_8_bits() {
                return;
            }
            let (word, bit) = (&mut self.seen_values[usize::from(pixel / 64)], 1 << (pixel % 64));
            if *word & bit == 0 {
                *word |= bit;
                self.distinct_values += 1;
            }
        }
    }

    /// Returns whether the distinct pixel values fit in 8 bits.
    pub(super) fn fits_in_8_bits(&self) -> bool {
        self.distinct_values <= 256
    }

    /// Returns whether the distinct pixel values fit in 8 bits and use most of that range.
    pub(super) fn spans_8_bit_range(&self) -> bool {
        self.fits_in_8_bits() && self.distinct_values > 200
    }

    fn find_dead_rows(&mut self, levels: &[u16]) {
        let mut dead = self.reported_dead.clone();
        self.extremes.observe(levels);
        let max_run = (MAX_INTERPOLATED_UM / self.geometry.row_um).max(INTERPOLATED_ROWS) as usize;
        self.extremes.mark_dead(max_run, &mut dead);
        self.dead_rows = DeadRows::from_flags(&dead, max_run);
    }

    /// Scales a column so that the air at its top reads as open beam. Returns `false` if the drift is too large to
    /// correct.
    fn correct_drift(&self, levels: &mut [u16]) -> bool {
        let reported = self.geometry.container_rows;
        let air_end_row = reported.map_or(levels.len(), |rows| (rows.first as usize).saturating_sub(AIR_MARGIN));
        let lost_top_rows = self.dead_rows.lost.first().filter(|run| run.start == 0);
        let top_levels = levels
            .get(lost_top_rows.map_or(0, |run| run.end)..air_end_row)
            .unwrap_or_default();
        match air_level(top_levels) {
            Some(air) if (air / f64::from(TRANSMISSION_FULL) - 1.0).abs() > BEAM_CHANGE_MAX => return false,
            Some(air) if air != f64::from(TRANSMISSION_FULL) => scale(levels, 1.0 / air),
            _ => {}
        }
        true
    }

    fn row_runs(&self) -> Vec<RowRun> {
        let mut runs: Vec<RowRun> = Vec::new();
        for (row, edges) in self.row_edges.windows(2).enumerate() {
            let (height, lost) = (edges[1] - edges[0], &self.dead_rows.lost);
            if lost.iter().any(|rows| rows.start < edges[1] && edges[0] < rows.end) {
                continue;
            }
            match runs.last_mut() {
                Some(run) if run.cell_rows.end == row && run.height == height => run.cell_rows.end += 1,
                _ => runs.push(RowRun {
                    cell_rows: row..row + 1,
                    height,
                }),
            }
        }
        runs
    }

    /// Adds one pixel column to the cells of `run`. `low_energy` and `high_energy` are its levels at each energy.
    fn bin_column(&mut self, column: usize, run: &RowRun, low_energy: &[u16], high_energy: Option<&[u16]>) {
        // A constant height unrolls the loops over a cell's few pixels. These heights cover pixels of 3 to 12 mm.
        macro_rules! unrolled_for {
            ($($height:literal)*) => {
                match run.height {
                    $($height => self.bin_rows(column, &run.cell_rows, $height, low_energy, high_energy),)*
                    height => self.bin_rows(column, &run.cell_rows, height, low_energy, high_energy),
                }
            };
        }
        unrolled_for!(3 4 5 6 7 8 9 10);
    }

    #[inline(always)]
    fn bin_rows(
        &mut self,
        column: usize,
        cell_rows: &Range<usize>,
        height: usize,
        low_energy: &[u16],
        high_energy: Option<&[u16]>,
    ) {
        let (rows, fine_pixels, top) = (
            self.rows(),
            self.pixels_per_fine_column(),
            self.row_edges[cell_rows.start],
        );
        let fine = &mut self.fine_mass[column / fine_pixels * rows..][cell_rows.clone()];
        let cells = &mut self.sums[column / self.cell_pixels.0 * rows..][cell_rows.clone()];
        let (beam, fine_area): (&Beam, _) = (&self.beams[0], (height * fine_pixels) as f32);
        let high_energy: Option<(&[u16], &Beam)> = high_energy.zip(self.beams.get(1).map(AsRef::as_ref));
        for (row, cell) in cells.iter_mut().enumerate() {
            let first = top + row * height;
            let low_energy = &low_energy[first..][..height];
            let sum = beam.cellulose_mass_sum(low_energy);
            cell.pixels += height as u16;
            cell.areal_mass[0] += sum;
            fine[row] += sum / fine_area;
            cell.dark += match high_energy {
                None => count_dark(low_energy, low_energy),
                Some((high_energy, beam)) => {
                    let high_energy = &high_energy[first..][..height];
                    cell.areal_mass[1] += beam.cellulose_mass_sum(high_energy);
                    count_dark(low_energy, high_energy)
                }
            };
        }
    }

    /// The level of one grey step, if the image is coarsely quantised.
    fn coarse_step(&self) -> Option<u16> {
        Some(self.min_signal).filter(|step| COARSE_STEP.contains(step))
    }

    /// Converts sums to a cell. Returns `None` if too few of its pixels have arrived.
    ///
    /// A cell is dark if most of its pixels are below the penetration limit. In a coarsely quantised image, a zero
    /// pixel only means less than half a grey step, which is several times that limit. Such pixels are treated as half
    /// a step, and a cell is only dark if all its pixels are zero.
    fn cell_from_sums(&self, sums: CellSums) -> Option<Cell> {
        // Require only a quarter of a full cell, because edge cells are partial.
        if usize::from(sums.pixels) * 4 < self.cell_pixels.0 * self.cell_pixels.1 {
            return None;
        }
        let (mut mass, mut dark) = (sums.areal_mass, sums.dark * 2 > sums.pixels);
        if sums.dark > 0
            && let Some(step) = self.coarse_step()
        {
            for (sum, beam) in mass.iter_mut().zip(&self.beams) {
                *sum -= f32::from(sums.dark) * (beam.cellulose_mass(0) - beam.cellulose_mass(step / 2));
            }
            dark = sums.dark == sums.pixels;
        }
        let pixels = f32::from(sums.pixels);
        Some(Cell {
            areal_mass: [mass[0] / pixels, mass[1] / pixels],
            area_cm2: pixels * self.geometry.column_um as f32 * self.geometry.row_um as f32 * 1e-8,
            dark,
        })
    }

    /// Returns a cell, or `None` if too few of its pixels have arrived.
    #[inline]
    pub(super) fn cell(&self, column: usize, row: usize) -> Option<Cell> {
        let rows = self.rows();
        if row < rows {
            *self.cells.get(column * rows + row)?
        } else {
            None
        }
    }

    /// Returns a cell's mean cellulose-equivalent areal mass at the first energy, in g/cm².
    #[inline]
    pub(super) fn areal_mass(&self, column: usize, row: usize) -> Option<f32> {
        Some(self.cell(column, row)?.areal_mass[0])
    }

    fn pixels_per_fine_column(&self) -> usize {
        MIN_FINE_COLUMN_UM.div_ceil(self.geometry.column_um) as usize
    }

    /// Returns the mean areal mass of a narrow segment of a cell row, in g/cm². Positions outside the image count as
    /// air.
    #[inline]
    pub(super) fn fine_areal_mass(&self, middle_mm: f64, width_mm: f64, row: usize) -> f32 {
        let (rows, fine_mm) = (self.rows(), self.pixels_per_fine_column() as f64 * self.column_mm());
        if middle_mm < 0.0 || row >= rows {
            return 0.0;
        }
        let mass_at = |mm: f64| {
            self.fine_mass
                .get((mm / fine_mm) as usize * rows + row)
                .map_or(0.0, |mass| *mass)
        };
        mass_at(middle_mm - width_mm / 4.0).midpoint(mass_at(middle_mm + width_mm / 4.0))
    }

    pub(super) fn beam(&self, energy: usize) -> Option<&Beam> {
        self.beams.get(energy).map(AsRef::as_ref)
    }

    /// Returns the number of cell columns.
    pub(super) fn columns(&self) -> usize {
        self.cells.len() / self.rows()
    }

    /// Returns the number of cell rows.
    #[inline]
    pub(super) fn rows(&self) -> usize {
        self.row_edges.len() - 1
    }

    /// Returns the width and height of a cell.
    pub(super) fn cell_mm(&self) -> (f64, f64) {
        (
            self.cell_pixels.0 as f64 * self.column_mm(),
            self.cell_pixels.1 as f64 * f64::from(self.geometry.row_um) / 1_000.0,
        )
    }

    /// Returns the horizontal pixel pitch.
    pub(super) fn column_mm(&self) -> f64 {
        f64::from(self.geometry.column_um) / 1_000.0
    }

    /// Returns the container rows reported by the scanner, in cells.
    pub(super) fn reported_rows(&self) -> Option<Range<usize>> {
        let cell_row = |row: u32| self.row_edges.partition_point(|edge| *edge < row as usize);
        let rows = self.geometry.container_rows?;
        Some(cell_row(rows.first)..cell_row(rows.end))
    }

    /// Converts cell coordinates to the nearest pixel corner, clamped to the image.
    pub(super) fn cell_to_pixel(&self, column: f64, row: f64) -> (u32, u32) {
        let row = row.clamp(0.0, self.rows() as f64);
        let cell_row = (row as usize).min(self.rows() - 1);
        let (top, bottom) = (self.row_edges[cell_row] as f64, self.row_edges[cell_row + 1] as f64);
        let column = (column * self.cell_pixels.0 as f64).min(self.column_received.len() as f64);
        let row = top + (row - cell_row as f64) * (bottom - top);
        (column.round() as u32, row.round() as u32)
    }

    /// Returns the number of pixel columns received.
    pub(super) fn columns_received(&self) -> usize {
        self.column_received.iter().filter(|received| **received).count()
    }

    /// Returns the fraction of the planned columns received, or `None` if the scanner reports no planned length.
    pub(super) fn fraction_received(&self) -> Option<f64> {
        let planned = self.columns_planned.filter(|planned| *planned > 0)?;
        Some(self.columns_received() as f64 / f64::from(planned))
    }

    /// Whether columns between the first and the last are missing.
    pub(super) fn has_column_gap(&self) -> bool {
        let first = self.column_received.iter().position(|received| *received);
        first.is_some_and(|first| self.column_received[first..].iter().any(|received| !received))
    }

    /// Returns the cell column of each pixel column whose beam drift could not be corrected.
    pub(super) fn uncorrected_columns(&self) -> impl Iterator<Item = usize> {
        self.uncorrected_pixel_columns
            .iter()
            .map(|column| column / self.cell_pixels.0)
    }

    /// The number of pixel rows of air above the container that drift correction needs.
    pub(super) const MIN_HEADROOM_ROWS: u32 = *AIR_ROWS.start() as u32 + AIR_MARGIN as u32;

    pub(super) fn dead_rows(&self) -> &DeadRows {
        &self.dead_rows
    }
}

/// Counts the pixels that are dark at both energies.
#[inline(always)]
fn count_dark(low_energy: &[u16], high_energy: &[u16]) -> u16 {
    let mut count = 0;
    for (at, level) in low_energy.iter().enumerate() {
        count += u16::from(high_energy[at].max(*level) < DARK_LEVEL);
    }
    count
}

/// Returns the mean level of the uniform rows at the top of a column, or `None` if there are too few of them to be air.
fn air_level(top: &[u16]) -> Option<f64> {
    let mut first: [u16; 3] = *top.first_chunk()?;
    first.sort_unstable();
    let reference = f64::from(first[1]);
    let is_near_reference = |level: &&u16| (f64::from(**level) - reference).abs() <= AIR_SPREAD * reference;
    let rows = top.iter().take(*AIR_ROWS.end()).take_while(is_near_reference).count();
    let sum: u32 = top[..rows].iter().map(|level| u32::from(*level)).sum();
    AIR_ROWS.contains(&rows).then(|| f64::from(sum) / rows as f64)
}

#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
fn apply_references(pixels: &mut [u16], dark: &[u16], gains: &[f64]) {
    for ((pixel, dark), gain) in pixels.iter_mut().zip(dark).zip(gains) {
        *pixel = Beam::pixel_level(f64::from(pixel.saturating_sub(*dark)) * gain);
    }
}

/// Replaces each level with the level for a transmission of `level * gain`.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
fn scale(levels: &mut [u16], gain: f64) {
    for level in levels {
        *level = Beam::pixel_level(f64::from(*level) * gain);
    }
}

/// Returns the lowest non-zero level.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
fn min_signal(levels: &[u16]) -> u16 {
    // Subtracting 1 wraps 0 to `u16::MAX`, so the minimum ignores zeros.
    let min_minus_one = levels
        .iter()
        .fold(u16::MAX, |least, level| least.min(level.wrapping_sub(1)));
    min_minus_one.saturating_add(1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn scaling_by_open_beam_is_identity() {
        let mut levels = Vec::from_iter(0..=u16::MAX);
        scale(&mut levels, 1.0 / f64::from(TRANSMISSION_FULL));
        assert!(levels.into_iter().eq(0..=u16::MAX));
    }

    proptest! {
        #[test]
        fn binning_matches_naive_per_cell_sums(
            levels in prop::collection::vec(prop::collection::vec(prop_oneof![0..2 * DARK_LEVEL, any::<u16>()], 100), 1..=2),
            cell_height in 1_u32..14,
            (first, end) in (0_u32..30, 60_u32..=100),
            lost in (0_usize..150).prop_map(|row| row..row + 9),
        ) {
            let energy = |(pixels, endpoint_kev)| EnergyImage { endpoint_kev, references: None, pixels };
            let mut raster = Raster::new(&ImageStrip {
                first_column: 0,
                columns_planned: None,
                width: 1,
                height: 100,
                column_um: MIN_FINE_COLUMN_UM / 2,
                row_um: CELL_UM / cell_height,
                container_rows: Some(RowRange { first, end }),
                energies: levels.iter().cloned().zip([6_000, 9_000]).map(energy).collect(),
            }).unwrap();
            (raster.sums, raster.fine_mass) = (vec![CellSums::default(); raster.rows()], vec![0.0; raster.rows()]);
            raster.dead_rows.lost.push(lost.clone());
            for run in raster.row_runs() {
                raster.bin_column(0, &run, &levels[0], levels.get(1).map(Vec::as_slice));
            }
            for (cell, edges) in raster.row_edges.windows(2).enumerate() {
                let (rows, mut expected) = (edges[0]..edges[1], CellSums::default());
                let is_lost = rows.clone().any(|row| lost.contains(&row));
                for row in rows.clone().filter(|_| !is_lost) {
                    expected.pixels += 1;
                    expected.dark += u16::from(levels.iter().all(|levels| levels[row] < DARK_LEVEL));
                    for (energy, levels) in levels.iter().enumerate() {
                        expected.areal_mass[energy] += raster.beams[energy].cellulose_mass(levels[row]);
                    }
                }
                prop_assert_eq!(raster.sums[cell], expected);
                prop_assert_eq!(raster.fine_mass[cell], expected.areal_mass[0] / (2 * rows.len()) as f32);
            }
        }
    }
}
