//! The geometry of a scanner: a point source, and rows of detectors that are evenly spaced in the object plane.
//!
//! Objects closer to the source are magnified. The top of a load therefore projects as a ramp rather than a step, and
//! the roof as a band from the near rail down to the far rail.

use super::scene::Scene;
use super::solid::{CrossSection, Span};
use super::vehicle::CAB_TOP_MM;
use crate::noise::SeededRng;
use crate::sensors::radiography::View;

/// Thinner solids are treated as sheet metal.
const MAX_SHEET_THICKNESS_MM: f64 = 4.0;

pub(super) struct FanBeam {
    view: View,
    /// Distance from the source to the object plane, which runs through the container's centre.
    distance: f64,
    /// Source position along the detector line: its height in the side view, its lateral offset in the top view.
    source: f64,
    /// The x and y coordinates of the container's centre.
    centre: (f64, f64),
    /// Slope of the image: rise per unit of length.
    tilt: f64,
    /// The upper edge of the image in the object plane.
    top: f64,
    row_mm: f64,
    /// Path length of each row's ray, in centimetres per millimetre of depth.
    obliquity: Vec<f64>,
}

impl FanBeam {
    pub(super) fn random(rng: &mut SeededRng, view: View, scene: &Scene, row_mm: f64) -> Self {
        let placement = match view {
            View::Side => (rng.log_uniform(4_400.0, 7_500.0), rng.range(-450.0, 450.0)),
            View::Above => (rng.range(6_000.0, 9_000.0), rng.range(-250.0, 250.0)),
        };
        Self::with_source(rng, view, scene, row_mm, placement)
    }

    /// Creates a beam whose source is `distance` from the object plane and at position `source` along the detector
    /// line.
    pub(super) fn with_source(
        rng: &mut SeededRng,
        view: View,
        scene: &Scene,
        row_mm: f64,
        (distance, source): (f64, f64),
    ) -> Self {
        let tilt_degrees = (0.7 * rng.normal()).clamp(-2.0, 2.0) * if view == View::Side { 1.0 } else { 0.4 };
        let outline = scene.container.outline();
        let mut beam = Self {
            view,
            distance,
            source,
            centre: (outline.x.middle(), outline.y.middle()),
            tilt: libm::tan(tilt_degrees.to_radians()),
            top: 0.0,
            row_mm,
            obliquity: Vec::new(),
        };
        // Size the image to fit the container and a cab at either end of the scan, plus an air margin and a random part
        // of the chassis.
        let tallest = CrossSection {
            y: outline.y.hull((0.0..CAB_TOP_MM).into()),
            z: outline.z,
        };
        let content_rows = beam
            .projected_rows(scene.scanned_span.from, tallest)
            .hull(beam.projected_rows(scene.scanned_span.to, tallest));
        let air_margin_mm = rng.range(120.0, 350.0);
        let bottom_margin_mm = if view == View::Side {
            rng.range(250.0, 1_000.0)
        } else {
            air_margin_mm
        };
        beam.top = air_margin_mm - content_rows.from * row_mm;
        let rows = (content_rows.length() + (air_margin_mm + bottom_margin_mm) / row_mm) as usize;
        beam.obliquity = (0..rows)
            .map(|row| libm::hypot(1.0, (beam.top - (row as f64 + 0.5) * row_mm - source) / distance) / 10.0)
            .collect();
        beam
    }

    pub(super) fn rows(&self) -> usize {
        self.obliquity.len()
    }

    /// Returns the row pitch in the object plane.
    pub(super) fn row_mm(&self) -> f64 {
        self.row_mm
    }

    /// Returns the image's downward slope, in rows per millimetre of length.
    pub(super) fn slope_rows_per_mm(&self) -> f64 {
        -self.tilt / self.row_mm
    }

    /// Returns the rows onto which a cross-section at `x` projects.
    pub(super) fn projected_rows(&self, x: f64, section: CrossSection) -> Span {
        let ([upper, lower], _) = self.edges(self.perpendicular_row(x), section);
        upper.hull(lower)
    }

    /// Returns the row whose ray is perpendicular to the object plane.
    fn perpendicular_row(&self, x: f64) -> f64 {
        (self.top - self.source) / self.row_mm + self.slope_rows_per_mm() * (x - self.centre.0)
    }

    /// Returns the row spans of a cross-section's upper and lower edges, and its depth along the beam.
    #[inline]
    fn edges(&self, perpendicular_row: f64, section: CrossSection) -> ([Span; 2], f64) {
        let (across, depth) = match self.view {
            View::Side => (section.y, section.z),
            View::Above => (
                section.z,
                (self.centre.1 - section.y.to..self.centre.1 - section.y.from).into(),
            ),
        };
        let scale = self.distance / self.row_mm;
        let (near_rows_per_mm, far_rows_per_mm) =
            (scale / (self.distance + depth.from), scale / (self.distance + depth.to));
        // An edge spreads over more rows the further it is offset from the source. Use the same offset for both faces
        // of a thin sheet; otherwise its projected band would darken towards one end.
        let is_sheet = across.length() < MAX_SHEET_THICKNESS_MM;
        let edge = |position: f64| {
            let offset_from_source = if is_sheet { across.from } else { position } - self.source;
            Span::around(
                perpendicular_row - (position - self.source) * (near_rows_per_mm + far_rows_per_mm) / 2.0,
                offset_from_source.abs() * (near_rows_per_mm - far_rows_per_mm),
            )
        };
        ([edge(across.to), edge(across.from)], depth.length())
    }

    pub(super) fn projection(&self) -> Projection<'_> {
        Projection {
            beam: self,
            perpendicular_row: 0.0,
            slope_changes: vec![0.0; self.rows() + 1],
        }
    }
}

/// Accumulates the areal density along the rays of one column.
///
/// A rectangle projects as a rising ramp and a falling ramp. Only the slope changes are recorded, then integrated twice
/// at the end, so the cost of a rectangle is independent of the number of rows it covers.
pub(super) struct Projection<'a> {
    beam: &'a FanBeam,
    perpendicular_row: f64,
    /// Second differences from row to row.
    slope_changes: Vec<f64>,
}

impl Projection<'_> {
    /// Starts the column at `x`.
    pub(super) fn begin(&mut self, x: f64) {
        // Each row is sampled at its centre.
        self.perpendicular_row = self.beam.perpendicular_row(x) - 0.5;
        self.slope_changes.fill(0.0);
    }

    /// Adds a cross-section with `density` in g/cm³.
    #[inline]
    pub(super) fn add(&mut self, section: CrossSection, density: f64) {
        let ([upper, lower], depth) = self.beam.edges(self.perpendicular_row, section);
        self.add_ramp(upper, density * depth);
        self.add_ramp(lower, -density * depth);
    }

    #[inline]
    fn add_ramp(&mut self, rows: Span, rise: f64) {
        // The focal spot and the size of a detector blur even a sharp edge.
        const BLUR_ROWS: f64 = 1.2;
        let rows = rows.widened(BLUR_ROWS / 2.0);
        let slope = rise / rows.length();
        self.add_slope_change(rows.from, slope);
        self.add_slope_change(rows.to, -slope);
    }

    #[inline]
    fn add_slope_change(&mut self, row: f64, slope: f64) {
        // `row` is fractional, so split the change between the next two rows. If `row` is above the image, `next`
        // saturates at 0 and the weights fall outside 0..1. That extrapolates the ramp, which is exact because the ramp
        // is a straight line.
        let next = (row + 1.0) as u32;
        if let Some([first, second]) = self.slope_changes.get_mut(next as usize..next as usize + 2) {
            let first_weight = f64::from(next) - row;
            *first += slope * first_weight;
            *second += slope * (1.0 - first_weight);
        }
    }

    /// Writes the areal density along each ray, in g/cm².
    pub(super) fn finish(&self, areal_density: &mut [f32]) {
        let (mut slope, mut sum) = (0.0, 0.0);
        for ((areal_density, slope_change), obliquity) in areal_density
            .iter_mut()
            .zip(&self.slope_changes)
            .zip(&self.beam.obliquity)
        {
            slope += slope_change;
            sum += slope;
            *areal_density = (sum * obliquity) as f32;
        }
    }
}
