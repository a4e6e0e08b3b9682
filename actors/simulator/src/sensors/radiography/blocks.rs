//! Block cargo: flat, axis-aligned rectangles in a parallel beam, always by the same scanner.
//!
//! From above, the chassis under the floor is left out.

mod stowage;

use std::ops::Range;

use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{EnergyImage, ImageStrip, References, RowRange};

use self::stowage::{DEPTH_CM, Ray, Stowage};
use super::matter::{BINS, Matter, STEEL, Spectrum};
use super::{View, references};
use crate::noise::{Noise, Normal};
use crate::plan::Visit;

/// Distance of two pixels at the object plane, millimetres.
const PIXEL_MM: f64 = 8.0;
/// The beam is on from this far in front of the box to this far behind it, millimetres.
const AIR_MM: f64 = 304.0;
/// Rows of air above the roof, rows of the roof, and rows of the floor.
const AIR_ROWS: u32 = 30;
const ROOF_ROWS: u32 = 3;
const FLOOR_ROWS: u32 = 6;
/// Quanta that one pixel counts in open beam.
const OPEN_QUANTA: f64 = 400_000.0;
/// Noise of the electronics, in quanta. Where so few arrive that their number is not normal, it drowns them.
const ELECTRONIC_QUANTA: f64 = 24.0;
/// Scattered quanta that reach a pixel: of all that come through to its column, and of the open beam.
const SCATTER_OF_COLUMN: f64 = 2e-4;
const SCATTER_OF_BEAM: f64 = 1e-5;
/// The beam wanders by this much, and forgets it over some fifty columns.
const BEAM_DRIFT: f64 = 0.01;
const BEAM_MEMORY: f64 = 0.98;

/// The image of one container: what is the same for all its strips is worked out once.
pub(crate) struct BlockScan<'a> {
    view: View,
    seed: u64,
    visit: &'a Visit,
    stowage: Stowage,
    /// Rows of the load.
    load_rows: u32,
    references: References,
    film: Film,
}

impl<'a> BlockScan<'a> {
    pub(crate) fn of(seed: u64, visit: &'a Visit, view: View) -> Self {
        let stowage = Stowage::of(seed, visit);
        let across_mm = match view {
            View::Side => stowage.height_mm,
            View::Above => DEPTH_CM * 10.0,
        };
        let load_rows = libm::floor(across_mm / PIXEL_MM) as u32;
        Self {
            view,
            seed,
            visit,
            load_rows,
            references: references(seed, view, AIR_ROWS + ROOF_ROWS + load_rows + FLOOR_ROWS),
            film: Film::new(Spectrum::new(f64::from(view.endpoint_kev()) / 1_000.0)),
            stowage,
        }
    }

    /// The columns that pass the beam in one second; none while no part of the image is before it.
    pub(crate) fn strip(&mut self, sample: SampleNo) -> Option<ImageStrip> {
        let Self { visit, stowage, .. } = self;
        let column_of = |front_mm: f64| {
            let in_image = front_mm - f64::from(visit.truck.box_from_mm) + AIR_MM;
            (in_image.clamp(0.0, stowage.length_mm + 2.0 * AIR_MM) / PIXEL_MM) as u32
        };
        let half_mm = f64::from(visit.truck.speed_mm_s) / 2.0;
        let front_mm = visit.truck.front_mm(sample.0);
        let (first_column, end_column) = (column_of(front_mm - half_mm), column_of(front_mm + half_mm));
        let width = end_column.checked_sub(first_column).filter(|width| *width > 0)?;
        Some(ImageStrip {
            first_column,
            columns_planned: Some(((stowage.length_mm + 2.0 * AIR_MM) / PIXEL_MM) as u32),
            width,
            height: self.references.dark.len() as u32,
            column_um: (PIXEL_MM * 1_000.0) as u32,
            row_um: (PIXEL_MM * 1_000.0) as u32,
            container_rows: Some(RowRange {
                first: AIR_ROWS + ROOF_ROWS,
                end: AIR_ROWS + ROOF_ROWS + self.load_rows,
            }),
            energies: vec![EnergyImage {
                endpoint_kev: self.view.endpoint_kev(),
                pixels: self.pixels(sample, first_column..end_column),
                references: Some(self.references.clone()),
            }],
        })
    }

    /// Column after column, each from the top down.
    fn pixels(&mut self, sample: SampleNo, columns: Range<u32>) -> Vec<u16> {
        let mut noise = Noise::of_reading(self.seed, &self.visit.equipment, self.view.modality(), sample);
        let normal = Normal::new();
        let references = &self.references;
        let height = references.dark.len();
        // Where the beam has wandered to by now must not depend on the samples before: it starts anew at each.
        let mut drift = noise.normal();
        let mut pixels = Vec::with_capacity(columns.len() * height);
        let mut through = Vec::with_capacity(height);
        for column in columns {
            drift = BEAM_MEMORY * drift + libm::sqrt(1.0 - BEAM_MEMORY * BEAM_MEMORY) * noise.normal();
            let beam = 1.0 + BEAM_DRIFT * drift.clamp(-3.5, 3.5);
            let x_mm = (f64::from(column) + 0.5) * PIXEL_MM - AIR_MM;
            let section = self.stowage.section(x_mm);
            through.clear();
            through.resize(AIR_ROWS as usize, 1.0);
            for row in 0..height as u32 - AIR_ROWS {
                let in_load_mm = (f64::from(row) - f64::from(ROOF_ROWS) + 0.5) * PIXEL_MM;
                let ray = match self.view {
                    View::Side => section.ray(self.stowage.height_mm - in_load_mm),
                    View::Above => section.ray_down(in_load_mm),
                };
                through.push(self.film.transmission(&ray));
            }
            let mean = through.iter().sum::<f64>() / height as f64;
            let scattered = SCATTER_OF_COLUMN * mean + SCATTER_OF_BEAM;
            // Most pixels see what the one above them sees: the same signal with the same deviation, as shares of open beam.
            let (mut seen, mut signal, mut deviation) = (f64::NAN, 0.0, 0.0);
            for (transmission, (dark, air)) in through.iter().zip(references.dark.iter().zip(&references.air)) {
                if seen != *transmission {
                    seen = *transmission;
                    signal = beam * (transmission + scattered);
                    let variance = OPEN_QUANTA * signal + ELECTRONIC_QUANTA * ELECTRONIC_QUANTA;
                    deviation = libm::sqrt(variance) / OPEN_QUANTA;
                }
                let dark = f64::from(*dark);
                let units = dark + (f64::from(*air) - dark) * (signal + deviation * normal.draw(&mut noise));
                // Cutting off half a unit more is rounding, and no number is beyond the ends.
                pixels.push((units + 0.5) as u16);
            }
        }
        pixels
    }
}

/// Transmission of rays. Neighbours meet mostly the same, so what was met last is kept at hand.
struct Film {
    spectrum: Spectrum,
    steel: [f64; BINS],
    goods: (Matter, [f64; BINS]),
    hidden: (Matter, [f64; BINS]),
    last: Option<(Ray, f64)>,
}

impl Film {
    fn new(spectrum: Spectrum) -> Self {
        let steel = spectrum.attenuation(STEEL);
        Self {
            spectrum,
            steel,
            goods: (STEEL, steel),
            hidden: (STEEL, steel),
            last: None,
        }
    }

    fn transmission(&mut self, ray: &Ray) -> f64 {
        if let Some((_, through)) = self.last.filter(|(met, _)| met == ray) {
            return through;
        }
        // Where there is nothing, it does not matter of what.
        if ray.goods.1 > 0.0 && ray.goods.0 != self.goods.0 {
            self.goods = (ray.goods.0, self.spectrum.attenuation(ray.goods.0));
        }
        if ray.hidden.1 > 0.0 && ray.hidden.0 != self.hidden.0 {
            self.hidden = (ray.hidden.0, self.spectrum.attenuation(ray.hidden.0));
        }
        let through = (0..BINS)
            .map(|bin| {
                let depth =
                    self.steel[bin] * ray.steel + self.goods.1[bin] * ray.goods.1 + self.hidden.1[bin] * ray.hidden.1;
                self.spectrum.share[bin] * libm::exp(-depth)
            })
            .sum();
        self.last = Some((*ray, through));
        through
    }
}
