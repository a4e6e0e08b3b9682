//! Computes the X-ray attenuation of a material from its composition.
//!
//! Compton scattering uses the Klein-Nishina formula. Pair production is a power of ln(energy / threshold), fitted to
//! the part of the published total attenuation that the other effects leave unexplained, for carbon, iron and lead from
//! 2 to 10 MeV. The photoelectric effect is a power law. The result is within about 3 % of published totals for light
//! elements and iron, and 8 % for lead. The interpreters use tables instead.

use crate::noise::SeededRng;

/// The properties of a material that determine its X-ray attenuation.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Material {
    /// Mass-weighted mean of Z/A (atomic number over atomic mass), which scales Compton scattering.
    pub(super) z_over_a: f64,
    /// Mass-weighted mean of Z²/A, which scales pair production.
    pub(super) z_squared_over_a: f64,
}

const fn material(z_over_a: f64, z_squared_over_a: f64) -> Material {
    Material {
        z_over_a,
        z_squared_over_a,
    }
}

pub(super) const CELLULOSE: Material = material(0.530, 3.37);
pub(super) const POLYMER: Material = material(0.560, 2.80);
pub(super) const WATER_RICH: Material = material(0.551, 3.60);
pub(super) const BOTTLES: Material = material(0.535, 4.20);
pub(super) const SILICATE: Material = material(0.499, 5.40);
pub(super) const POTASH: Material = material(0.486, 8.70);
pub(super) const ZIRCON: Material = material(0.460, 11.2);
pub(super) const ALUMINIUM: Material = material(0.482, 6.26);
pub(super) const MACHINES: Material = material(0.490, 8.50);
pub(super) const STEEL: Material = material(0.4656, 12.1);
pub(super) const LEAD: Material = material(0.3958, 32.0);
/// Cocaine hydrochloride; explosives are similar.
pub(super) const POWDER: Material = material(0.525, 3.60);

/// Number of discrete energies that approximate the beam.
pub(super) const ENERGY_BINS: usize = 12;

/// A beam spectrum: discrete energies in MeV and their shares of the signal.
#[derive(Debug, Clone, Copy)]
pub(super) struct Spectrum {
    mev: [f64; ENERGY_BINS],
    pub(super) share: [f64; ENERGY_BINS],
}

impl Spectrum {
    /// Builds a spectrum that falls linearly to the endpoint, with low energies filtered out. It is weighted for a
    /// scintillator that misses about 40 % of high-energy photons and few low-energy photons.
    pub(super) fn new(endpoint_mev: f64) -> Self {
        let mut mev = [0.0; ENERGY_BINS];
        let mut share = [0.0; ENERGY_BINS];
        for (bin, (mev, share)) in mev.iter_mut().zip(&mut share).enumerate() {
            *mev = endpoint_mev * (bin as f64 + 0.5) / ENERGY_BINS as f64;
            *share =
                (1.0 - *mev / endpoint_mev) * (1.0 - libm::exp(-*mev / 0.45)) * (0.55 + 0.25 * libm::exp(-*mev / 0.8));
        }
        let total: f64 = share.iter().sum();
        Self {
            mev,
            share: share.map(|share| share / total),
        }
    }

    /// Returns the mass attenuation coefficient at each energy, in cm²/g.
    pub(super) fn attenuation(&self, material: Material) -> [f64; ENERGY_BINS] {
        self.mev.map(|mev| material.attenuation(mev))
    }
}

impl Material {
    /// Returns this material with a small random change in composition, as between manufacturers.
    pub(super) fn with_random_variation(self, rng: &mut SeededRng) -> Self {
        let z_squared_over_a = self.z_squared_over_a * (1.0 + 0.04 * rng.normal().clamp(-2.5, 2.5));
        Self {
            z_squared_over_a,
            ..self
        }
    }

    fn attenuation(self, mev: f64) -> f64 {
        /// Avogadro's number times a barn.
        const AVOGADRO_BARN: f64 = 0.602_214;
        let compton = AVOGADRO_BARN * self.z_over_a * klein_nishina(mev);
        let pair_production = if mev > 1.022 {
            2.82e-4 * self.z_squared_over_a * libm::pow(libm::log(mev / 1.022), 1.9)
        } else {
            0.0
        };
        let photoelectric = 0.0108 * libm::pow(0.3 / mev, 2.9) * libm::pow(self.z_squared_over_a / 12.1, 2.6);
        compton + pair_production + photoelectric
    }
}

/// Returns the cross-section of one electron in barns, integrated over all angles (O. Klein and Y. Nishina, 1929).
fn klein_nishina(mev: f64) -> f64 {
    /// 2π times the square of the classical electron radius, in barns.
    const SCALE: f64 = 0.498_93;
    let k = mev / 0.510_999;
    let log = libm::log(1.0 + 2.0 * k);
    let one_plus_2k = 1.0 + 2.0 * k;
    SCALE
        * ((1.0 + k) / (k * k) * (2.0 * (1.0 + k) / one_plus_2k - log / k) + log / (2.0 * k)
            - (1.0 + 3.0 * k) / (one_plus_2k * one_plus_2k))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attenuation_is_close_to_published_totals() {
        // NIST XCOM values in cm²/g. Cellulose is computed from its elements.
        for (material, mev, published, tolerance) in [
            (CELLULOSE, 1.0, 0.0673, 0.03),
            (CELLULOSE, 5.0, 0.02884, 0.03),
            (STEEL, 1.0, 0.05995, 0.03),
            (STEEL, 2.0, 0.04265, 0.03),
            (STEEL, 5.0, 0.03146, 0.03),
            (STEEL, 8.0, 0.02991, 0.03),
            (ALUMINIUM, 3.0, 0.03541, 0.03),
            (LEAD, 5.0, 0.04272, 0.06),
        ] {
            let computed = material.attenuation(mev);
            assert!(
                (computed / published - 1.0).abs() < tolerance,
                "{material:?} at {mev}: {computed}"
            );
        }
    }
}
