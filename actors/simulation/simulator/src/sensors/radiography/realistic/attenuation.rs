//! Converts the areal density along a ray to transmission.
//!
//! Beam hardening (low energies being absorbed first) is modelled for one reference material, which makes up most of
//! the load. Other materials are converted to the mass of reference material with the same absorption at a typical
//! thickness.

use crate::sensors::radiography::View;
use crate::sensors::radiography::material::{Material, Spectrum};

/// Size of the lookup table. At areal densities beyond its end, only scatter reaches the detector.
const TABLE_ENTRIES: usize = 1_024;
const ENTRIES_PER_G_CM2: f32 = 2.0;
/// Areal density at which materials are compared.
const TYPICAL_G_CM2: f64 = 50.0;

pub(super) struct Attenuation {
    /// Transmission of the reference material, and the difference to the next entry for interpolation.
    table: Box<[[f32; 2]; TABLE_ENTRIES]>,
    /// For each material, the grams of reference material that absorb as much as one gram of it.
    equivalents: Vec<(Material, f64)>,
}

impl Attenuation {
    pub(super) fn new(view: View, reference: Material, materials: impl Iterator<Item = Material>) -> Self {
        let spectrum = Spectrum::new(f64::from(view.endpoint_kev()) / 1_000.0);
        let absorbance = |material| {
            let bins = spectrum.attenuation(material).into_iter().zip(spectrum.share);
            -libm::log(bins.map(|(mu, share)| share * libm::exp(-mu * TYPICAL_G_CM2)).sum())
        };
        let mut equivalents: Vec<(Material, f64)> = Vec::new();
        for material in materials {
            if equivalents.iter().all(|(known, _)| *known != material) {
                equivalents.push((material, absorbance(material) / absorbance(reference)));
            }
        }
        let step_transmissions = spectrum
            .attenuation(reference)
            .map(|mu| libm::exp(-mu / f64::from(ENTRIES_PER_G_CM2)));
        let mut remaining = spectrum.share;
        let table = Box::new(std::array::from_fn(|_| {
            let transmission: f64 = remaining.iter().sum();
            remaining
                .iter_mut()
                .zip(step_transmissions)
                .for_each(|(remaining, step)| *remaining *= step);
            [
                transmission as f32,
                (remaining.iter().sum::<f64>() - transmission) as f32,
            ]
        }));
        Self { table, equivalents }
    }

    /// Returns the grams of reference material that absorb as much as one gram of `material`.
    pub(super) fn equivalent_mass(&self, material: Material) -> f64 {
        self.equivalents
            .iter()
            .find(|(known, _)| *known == material)
            .map_or(1.0, |(_, grams)| *grams)
    }

    /// Converts areal densities of the reference material, in g/cm², to transmissions in place.
    pub(super) fn convert_to_transmission(&self, rays: &mut [f32]) {
        for ray in rays {
            let position = (*ray * ENTRIES_PER_G_CM2).clamp(0.0, (TABLE_ENTRIES - 1) as f32);
            let entry = position as u16;
            let [transmission, delta] = self.table[usize::from(entry) % TABLE_ENTRIES];
            *ray = transmission + delta * (position - f32::from(entry));
        }
    }
}
