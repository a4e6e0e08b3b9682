//! Renders block cargo: flat, axis-aligned rectangles in a parallel beam, with fixed scanner parameters.
//!
//! The top view omits the chassis under the floor.

mod stowage;

use std::ops::Range;

use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{EnergyImage, FlatFieldCalibration, ImageStrip, RowRange};

use self::stowage::{DEPTH_CM, Ray, Stowage};
use super::material::{ENERGY_BINS, Material, STEEL, Spectrum};
use super::{View, references};
use crate::noise::{Normal, SeededRng};
use crate::plan::Visit;

/// Pixel pitch at the object plane.
const PIXEL_MM: f64 = 8.0;
/// Distance scanned in front of and behind the container.
const AIR_MARGIN_MM: f64 = 304.0;
/// Image rows of air above the container's roof.
const AIR_ROWS: u32 = 30;
const ROOF_ROWS: u32 = 3;
const FLOOR_ROWS: u32 = 6;
/// Photons per pixel in the unattenuated beam.
const OPEN_BEAM_PHOTONS: f64 = 400_000.0;
/// Standard deviation of the electronic noise. Photon noise is approximated as Gaussian. That is inaccurate at low
/// photon counts, but there the electronic noise dominates anyway.
const ELECTRONIC_NOISE_PHOTONS: f64 = 24.0;
/// Load-dependent scatter per pixel, as a fraction of the column's mean transmission.
const COLUMN_SCATTER_FRACTION: f64 = 2e-4;
/// Load-independent scatter per pixel, as a fraction of the unattenuated beam.
const BEAM_SCATTER_FRACTION: f64 = 1e-5;
/// Relative standard deviation of the beam intensity.
const BEAM_DRIFT: f64 = 0.01;
/// Correlation of the drift between adjacent columns. The drift decorrelates over about 50 columns.
const BEAM_AUTOCORRELATION: f64 = 0.98;

/// Renders one container's image. Holds the precomputed state that all strips share.
pub(crate) struct BlockScan<'a> {
    view: View,
    seed: u64,
    visit: &'a Visit,
    stowage: Stowage,
    /// Number of image rows in the cargo space.
    load_rows: u32,
    references: FlatFieldCalibration,
    transmission_cache: TransmissionCache,
}

impl<'a> BlockScan<'a> {
    pub(crate) fn new(seed: u64, visit: &'a Visit, view: View) -> Self {
        let stowage = Stowage::new(seed, visit);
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
            transmission_cache: TransmissionCache::new(Spectrum::new(f64::from(view.endpoint_kev()) / 1_000.0)),
            stowage,
        }
    }

    /// Returns the columns scanned during a one-second sample, or `None` if no part of the image is in the beam.
    pub(crate) fn strip(&mut self, sample: SampleNo) -> Option<ImageStrip> {
        let Self { visit, stowage, .. } = self;
        let column_of = |front_mm: f64| {
            let in_image = front_mm - f64::from(visit.truck.box_from_mm) + AIR_MARGIN_MM;
            (in_image.clamp(0.0, stowage.length_mm + 2.0 * AIR_MARGIN_MM) / PIXEL_MM) as u32
        };
        let half_sample_travel_mm = f64::from(visit.truck.speed_mm_s) / 2.0;
        let front_mm = visit.truck.bumper_position_mm(sample.0);
        let (first_column, end_column) = (
            column_of(front_mm - half_sample_travel_mm),
            column_of(front_mm + half_sample_travel_mm),
        );
        let width = end_column.checked_sub(first_column).filter(|width| *width > 0)?;
        Some(ImageStrip {
            first_column,
            columns_planned: Some(((stowage.length_mm + 2.0 * AIR_MARGIN_MM) / PIXEL_MM) as u32),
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

    /// Renders `columns` in column-major order, top row first.
    fn pixels(&mut self, sample: SampleNo, columns: Range<u32>) -> Vec<u16> {
        let mut rng = SeededRng::for_reading(self.seed, &self.visit.equipment, self.view.modality(), sample);
        let normal = Normal::new();
        let references = &self.references;
        let height = references.dark.len();
        // The drift restarts with each sample, so that a sample does not depend on earlier ones.
        let mut drift = rng.normal();
        let mut pixels = Vec::with_capacity(columns.len() * height);
        let mut transmissions = Vec::with_capacity(height);
        for column in columns {
            drift = BEAM_AUTOCORRELATION * drift
                + libm::sqrt(1.0 - BEAM_AUTOCORRELATION * BEAM_AUTOCORRELATION) * rng.normal();
            let beam = 1.0 + BEAM_DRIFT * drift.clamp(-3.5, 3.5);
            let x_mm = (f64::from(column) + 0.5) * PIXEL_MM - AIR_MARGIN_MM;
            let section = self.stowage.section(x_mm);
            transmissions.clear();
            transmissions.resize(AIR_ROWS as usize, 1.0);
            for row in 0..height as u32 - AIR_ROWS {
                let in_load_mm = (f64::from(row) - f64::from(ROOF_ROWS) + 0.5) * PIXEL_MM;
                let ray = match self.view {
                    View::Side => section.horizontal_ray(self.stowage.height_mm - in_load_mm),
                    View::Above => section.vertical_ray(in_load_mm),
                };
                transmissions.push(self.transmission_cache.transmission(&ray));
            }
            let mean = transmissions.iter().sum::<f64>() / height as f64;
            let scattered = COLUMN_SCATTER_FRACTION * mean + BEAM_SCATTER_FRACTION;
            // Most pixels have the same transmission as the pixel above, so reuse its signal and standard deviation.
            // Both are fractions of the open beam.
            let (mut last_transmission, mut signal, mut deviation) = (f64::NAN, 0.0, 0.0);
            for (transmission, (dark, air)) in transmissions.iter().zip(references.dark.iter().zip(&references.air)) {
                if last_transmission != *transmission {
                    last_transmission = *transmission;
                    signal = beam * (transmission + scattered);
                    let variance = OPEN_BEAM_PHOTONS * signal + ELECTRONIC_NOISE_PHOTONS * ELECTRONIC_NOISE_PHOTONS;
                    deviation = libm::sqrt(variance) / OPEN_BEAM_PHOTONS;
                }
                let dark = f64::from(*dark);
                let raw_level = dark + (f64::from(*air) - dark) * (signal + deviation * normal.draw(&mut rng));
                // Adding 0.5 rounds to nearest, and the cast saturates.
                pixels.push((raw_level + 0.5) as u16);
            }
        }
        pixels
    }
}

/// Computes ray transmission. Caches the last result and attenuation coefficients, because adjacent rays mostly cross
/// the same materials.
struct TransmissionCache {
    spectrum: Spectrum,
    steel: [f64; ENERGY_BINS],
    goods: (Material, [f64; ENERGY_BINS]),
    contraband: (Material, [f64; ENERGY_BINS]),
    last: Option<(Ray, f64)>,
}

impl TransmissionCache {
    fn new(spectrum: Spectrum) -> Self {
        let steel = spectrum.attenuation(STEEL);
        Self {
            spectrum,
            steel,
            goods: (STEEL, steel),
            contraband: (STEEL, steel),
            last: None,
        }
    }

    fn transmission(&mut self, ray: &Ray) -> f64 {
        if let Some((_, transmission)) = self.last.filter(|(last_ray, _)| last_ray == ray) {
            return transmission;
        }
        // The material is irrelevant at zero thickness, so skip the update.
        if ray.goods.1 > 0.0 && ray.goods.0 != self.goods.0 {
            self.goods = (ray.goods.0, self.spectrum.attenuation(ray.goods.0));
        }
        if ray.contraband.1 > 0.0 && ray.contraband.0 != self.contraband.0 {
            self.contraband = (ray.contraband.0, self.spectrum.attenuation(ray.contraband.0));
        }
        let transmission = (0..ENERGY_BINS)
            .map(|bin| {
                let optical_depth = self.steel[bin] * ray.steel
                    + self.goods.1[bin] * ray.goods.1
                    + self.contraband.1[bin] * ray.contraband.1;
                self.spectrum.share[bin] * libm::exp(-optical_depth)
            })
            .sum();
        self.last = Some((*ray, transmission));
        transmission
    }
}
