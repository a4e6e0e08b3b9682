//! Converts the areal density along a ray to transmission.
//!
//! Beam hardening is modelled for one reference material, which makes up most of the load. Other materials are
//! converted to the mass of reference material with the same absorption at a typical thickness.

use crate::sensors::radiography::View;
use crate::sensors::radiography::matter::{Matter, Spectrum};

/// Size of the lookup table. At areal densities beyond its end, only scatter reaches the detector.
const ENTRIES: usize = 1_024;
const PER_GRAM: f32 = 2.0;
/// Areal density at which materials are compared.
const USUAL: f64 = 50.0;

pub(super) struct Attenuation {
    /// Transmission of the reference material, and the difference to the next entry for interpolation.
    table: Box<[[f32; 2]; ENTRIES]>,
    equivalents: Vec<(Matter, f64)>,
}

impl Attenuation {
    pub(super) fn new(view: View, reference: Matter, matters: impl Iterator<Item = Matter>) -> Self {
        let spectrum = Spectrum::new(f64::from(view.endpoint_kev()) / 1_000.0);
        let absorbance = |matter| {
            let bins = spectrum.attenuation(matter).into_iter().zip(spectrum.share);
            -libm::log(bins.map(|(mu, share)| share * libm::exp(-mu * USUAL)).sum())
        };
        let mut equivalents: Vec<(Matter, f64)> = Vec::new();
        for matter in matters {
            if equivalents.iter().all(|(known, _)| *known != matter) {
                equivalents.push((matter, absorbance(matter) / absorbance(reference)));
            }
        }
        let steps = spectrum
            .attenuation(reference)
            .map(|mu| libm::exp(-mu / f64::from(PER_GRAM)));
        let mut left = spectrum.share;
        let table = Box::new(std::array::from_fn(|_| {
            let here: f64 = left.iter().sum();
            left.iter_mut().zip(steps).for_each(|(left, step)| *left *= step);
            [here as f32, (left.iter().sum::<f64>() - here) as f32]
        }));
        Self { table, equivalents }
    }

    /// Returns the grams of reference material that absorb as much as one gram of `material`.
    pub(super) fn equivalent(&self, matter: Matter) -> f64 {
        self.equivalents
            .iter()
            .find(|(known, _)| *known == matter)
            .map_or(1.0, |(_, grams)| *grams)
    }

    /// Converts areal densities of the reference material, in g/cm², to transmissions in place.
    pub(super) fn transmit(&self, rays: &mut [f32]) {
        for ray in rays {
            let at = (*ray * PER_GRAM).clamp(0.0, (ENTRIES - 1) as f32);
            let entry = at as u16;
            let [here, change] = self.table[usize::from(entry) % ENTRIES];
            *ray = here + change * (at - f32::from(entry));
        }
    }
}
