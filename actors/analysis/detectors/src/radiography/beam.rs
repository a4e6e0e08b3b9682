//! Converts between areal mass and the transmission of a bremsstrahlung beam.
//!
//! # Model
//! - The spectrum is Kramers' law of a thick target: photons N(E) in proportion to (E0 - E) / E up to
//!   the endpoint E0 (H. A. Kramers, Phil. Mag. 46 (1923) 836), filtered by the target itself, taken as 3 mm of
//!   tungsten.
//! - Detectors integrate energy. Their scintillator, 25 mm of cadmium tungstate, attenuates nearly like tungsten.
//! - Narrow-beam geometry: scattered photons are not detected. Collimated detector lines meet this to within about 1 %.
//! - Mass attenuation coefficients come from NIST (J. H. Hubbell and S. M. Seltzer, NISTIR 5632; XCOM), with log-log
//!   interpolation.
//!
//! Summing over the spectrum accounts for beam hardening, so no effective energy is assumed.

use std::borrow::Cow;
use std::sync::OnceLock;

use portcullis_domain::reading::TRANSMISSION_FULL;

/// Mass cannot be measured below this transmission, which is about 28 cm of steel at 6 MV.
pub(super) const PENETRATION_LIMIT: f64 = 4e-4;

/// The supported range of endpoint energies (a beam's highest photon energy), in keV.
pub const ENDPOINTS_KEV: std::ops::RangeInclusive<u32> = 2_000..=10_000;

const TABLE_LEN: usize = 17;
const ENERGIES_MEV: [f64; TABLE_LEN] = [
    0.15, 0.2, 0.3, 0.4, 0.5, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0,
];
/// This and the following tables are mass attenuation coefficients at `ENERGIES_MEV`, in cm²/g.
const WATER: [f64; TABLE_LEN] = [
    0.1505, 0.1370, 0.1186, 0.1061, 0.09687, 0.08956, 0.07865, 0.07072, 0.06323, 0.05754, 0.04942, 0.03969, 0.03403,
    0.03031, 0.02770, 0.02429, 0.02219,
];
const CARBON: [f64; TABLE_LEN] = [
    0.1347, 0.1229, 0.1066, 0.09546, 0.08715, 0.08058, 0.07076, 0.06361, 0.05690, 0.05179, 0.04442, 0.03562, 0.03047,
    0.02708, 0.02469, 0.02154, 0.01959,
];
const ALUMINIUM: [f64; TABLE_LEN] = [
    0.1378, 0.1223, 0.1042, 0.09276, 0.08445, 0.07802, 0.06841, 0.06146, 0.05496, 0.05006, 0.04324, 0.03541, 0.03106,
    0.02836, 0.02655, 0.02437, 0.02318,
];
const IRON: [f64; TABLE_LEN] = [
    0.1964, 0.1460, 0.1099, 0.09400, 0.08414, 0.07704, 0.06699, 0.05995, 0.05350, 0.04883, 0.04265, 0.03621, 0.03312,
    0.03146, 0.03057, 0.02991, 0.02994,
];
const TUNGSTEN: [f64; TABLE_LEN] = [
    1.581, 0.7844, 0.3238, 0.1925, 0.1378, 0.1093, 0.08066, 0.06618, 0.05577, 0.05000, 0.04433, 0.04075, 0.04038,
    0.04103, 0.04210, 0.04472, 0.04747,
];

/// Half the target's thickness (3 mm of tungsten), in g/cm².
const TARGET_THICKNESS: f64 = 5.8;
/// 25 mm of cadmium tungstate, in g/cm².
const SCINTILLATOR_THICKNESS: f64 = 19.8;
const ENERGY_BINS: u32 = 64;
/// Curves are tabulated up to this areal mass, in steps of 1 g/cm².
const MAX_AREAL_MASS: u16 = 420;

/// The material classes that the beam can distinguish.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Material {
    /// Dry plants, paper, textiles and sugar. Modelled as the mean of water and carbon, which is accurate to 1 %.
    Cellulose,
    /// Water, wet food, plastics.
    Water,
    /// Minerals and light metals, modelled as aluminium.
    Mineral,
    /// Iron and similar metals.
    Iron,
}

impl Material {
    pub(super) const ALL: [Self; 4] = [Self::Cellulose, Self::Water, Self::Mineral, Self::Iron];

    /// Returns the mass attenuation coefficient, in cm²/g.
    fn attenuation(self, mev: f64) -> f64 {
        match self {
            Self::Cellulose => f64::midpoint(interpolate(&WATER, mev), interpolate(&CARBON, mev)),
            Self::Water => interpolate(&WATER, mev),
            Self::Mineral => interpolate(&ALUMINIUM, mev),
            Self::Iron => interpolate(&IRON, mev),
        }
    }
}

/// Interpolates a table on a log-log scale. The result is constant outside the table's range.
fn interpolate(values: &[f64; TABLE_LEN], mev: f64) -> f64 {
    let upper_index = ENERGIES_MEV.partition_point(|energy| *energy < mev);
    match upper_index {
        0 => values[0],
        TABLE_LEN => values[TABLE_LEN - 1],
        _ => {
            let fraction = (mev / ENERGIES_MEV[upper_index - 1]).ln()
                / (ENERGIES_MEV[upper_index] / ENERGIES_MEV[upper_index - 1]).ln();
            values[upper_index - 1] * (values[upper_index] / values[upper_index - 1]).powf(fraction)
        }
    }
}

/// An invertible table of transmission against areal mass, for one material and endpoint.
#[derive(Debug, Clone)]
struct TransmissionCurve {
    /// Natural log of the transmission at 0, 1, 2, ... g/cm². Strictly decreasing.
    log_transmissions: Vec<f64>,
}

impl TransmissionCurve {
    fn new(spectrum: &[(f64, f64)], material: Material) -> Self {
        let attenuation: Vec<(f64, f64)> = spectrum
            .iter()
            .map(|(mev, weight)| (material.attenuation(*mev), *weight))
            .collect();
        let total: f64 = spectrum.iter().map(|(_, weight)| weight).sum();
        let log_transmissions = (0..=MAX_AREAL_MASS)
            .map(|mass| {
                let transmitted: f64 = attenuation
                    .iter()
                    .map(|(coefficient, weight)| weight * (-coefficient * f64::from(mass)).exp())
                    .sum();
                (transmitted / total).ln()
            })
            .collect();
        Self { log_transmissions }
    }

    /// Converts a log transmission to areal mass in g/cm². The mass is negative if the transmission exceeds that of the
    /// unobstructed beam.
    fn mass(&self, log_transmission: f64) -> f64 {
        self.interpolate_mass(self.first_below(log_transmission), log_transmission)
    }

    /// Returns the index of the first entry that is at most `log_transmission`.
    fn first_below(&self, log_transmission: f64) -> usize {
        self.log_transmissions
            .partition_point(|value| *value > log_transmission)
    }

    /// Like [`TransmissionCurve::mass`], with a precomputed [`TransmissionCurve::first_below`].
    fn interpolate_mass(&self, first_below: usize, log_transmission: f64) -> f64 {
        let upper_index = first_below.clamp(1, self.log_transmissions.len() - 1);
        let (low, high) = (
            self.log_transmissions[upper_index - 1],
            self.log_transmissions[upper_index],
        );
        ((upper_index - 1) as f64 + (low - log_transmission) / (low - high)).min(f64::from(MAX_AREAL_MASS))
    }

    /// Returns the log transmission of an areal mass, extrapolating linearly below 0.
    fn log_transmission(&self, mass: f64) -> f64 {
        let at = (mass.max(0.0) as usize).min(self.log_transmissions.len() - 2);
        self.log_transmissions[at] + (self.log_transmissions[at + 1] - self.log_transmissions[at]) * (mass - at as f64)
    }
}

/// Lookup tables for a beam with a given endpoint energy, including the detector response.
#[derive(Debug, Clone)]
pub(super) struct Beam {
    curves: [TransmissionCurve; 4],
    /// The cellulose-equivalent areal mass of each corrected pixel value, in g/cm².
    mass_by_level: Vec<f32>,
    /// Starting points for searching `curves`. Entry `[material][n]` is the first index at which that material
    /// transmits no more than `n` g/cm² of cellulose does.
    index_by_cellulose_mass: [Vec<usize>; 4],
}

impl Beam {
    /// Returns the beam for an endpoint, or `None` outside [`ENDPOINTS_KEV`]. Multiples of 500 keV are cached per
    /// process.
    pub(super) fn for_endpoint(endpoint_kev: u32) -> Option<Cow<'static, Self>> {
        const STEP_KEV: u32 = 500;
        const SLOTS: usize = (*ENDPOINTS_KEV.end() / STEP_KEV) as usize + 1;
        static CACHE: [OnceLock<Beam>; SLOTS] = [const { OnceLock::new() }; SLOTS];
        ENDPOINTS_KEV
            .contains(&endpoint_kev)
            .then(|| match endpoint_kev % STEP_KEV {
                0 => Cow::Borrowed(CACHE[(endpoint_kev / STEP_KEV) as usize].get_or_init(|| Self::new(endpoint_kev))),
                _ => Cow::Owned(Self::new(endpoint_kev)),
            })
    }

    fn new(endpoint_kev: u32) -> Self {
        let endpoint = f64::from(endpoint_kev) / 1_000.0;
        let lowest = ENERGIES_MEV[0];
        let width = (endpoint - lowest) / f64::from(ENERGY_BINS);
        let spectrum: Vec<(f64, f64)> = (0..ENERGY_BINS)
            .map(|bin| {
                let mev = lowest + (f64::from(bin) + 0.5) * width;
                let tungsten = interpolate(&TUNGSTEN, mev);
                let absorbed = 1.0 - (-tungsten * SCINTILLATOR_THICKNESS).exp();
                // The photon count (E0 - E) / E, weighted by the energy E.
                (mev, (endpoint - mev) * (-tungsten * TARGET_THICKNESS).exp() * absorbed)
            })
            .collect();
        let curves = Material::ALL.map(|material| TransmissionCurve::new(&spectrum, material));
        let mass_by_level = (0..=u16::MAX)
            .map(|pixel| {
                let transmission = f64::from(pixel) / f64::from(TRANSMISSION_FULL);
                curves[0].mass(transmission.max(PENETRATION_LIMIT).ln()) as f32
            })
            .collect();
        let index_by_cellulose_mass = curves.each_ref().map(|curve| {
            let cellulose = curves[0].log_transmissions.iter();
            cellulose
                .map(|log_transmission| curve.first_below(*log_transmission))
                .collect()
        });
        Self {
            curves,
            mass_by_level,
            index_by_cellulose_mass,
        }
    }

    /// Converts a transmission to the nearest pixel value. Ties round up, and NaN becomes 0.
    #[inline(always)]
    pub(super) fn pixel_level(transmission: f64) -> u16 {
        /// Adding 2^52 rounds a smaller value to an integer, which ends up in the low mantissa bits.
        const ROUNDING_BIAS: f64 = (1_u64 << 52) as f64;
        let pixel = (transmission * f64::from(TRANSMISSION_FULL))
            .max(0.0)
            .min(f64::from(u16::MAX));
        // `nearest` rounds ties to even. `tie_correction` adds 1 if that rounded a tie down.
        let nearest = (pixel + ROUNDING_BIAS) - ROUNDING_BIAS;
        let tie_correction = if pixel - nearest >= 0.5 { 1.0 } else { 0.0 };
        (nearest + tie_correction + ROUNDING_BIAS).to_bits() as u16
    }

    /// Returns the cellulose-equivalent areal mass for a [`Beam::pixel_level`], in g/cm².
    #[inline]
    pub(super) fn cellulose_mass(&self, level: u16) -> f32 {
        self.mass_by_level[usize::from(level)]
    }

    /// The sum of [`Beam::cellulose_mass`] over these levels, added in order.
    #[inline(always)]
    pub(super) fn cellulose_mass_sum(&self, levels: &[u16]) -> f32 {
        // One bounds check instead of one for each level.
        let (mass_by_level, mut sum) = (&self.mass_by_level[..1 << 16], 0.0);
        for level in levels {
            sum += mass_by_level[usize::from(*level)];
        }
        sum
    }

    /// Converts an areal mass of cellulose to the mass of `material` with the same transmission, in g/cm².
    pub(super) fn cellulose_to_material(&self, cellulose: f64, material: Material) -> f64 {
        match material {
            Material::Cellulose => cellulose,
            _ => {
                let log_transmission = self.curves[0].log_transmission(cellulose);
                let curve = &self.curves[material as usize];
                // The entry sought is only a step or two past the precomputed index, so search linearly.
                let index = (cellulose.max(0.0) as usize).min(usize::from(MAX_AREAL_MASS));
                let from = self.index_by_cellulose_mass[material as usize][index];
                let steps = curve.log_transmissions[from..]
                    .iter()
                    .take_while(|value| **value > log_transmission)
                    .count();
                curve.interpolate_mass(from + steps, log_transmission)
            }
        }
    }

    /// Converts an areal mass of `material` to the mass of cellulose with the same transmission, in g/cm².
    pub(super) fn material_to_cellulose(&self, mass: f64, material: Material) -> f64 {
        self.curves[0].mass(self.curves[material as usize].log_transmission(mass))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mass_round_trips_and_beam_hardens() {
        for endpoint in [2_000, 6_000, 7_500, 9_000, 10_000] {
            let beam = Beam::for_endpoint(endpoint).unwrap();
            for material in Material::ALL {
                let curve = &beam.curves[material as usize];
                assert!(curve.log_transmissions.is_sorted_by(|a, b| a > b));
                for mass in [0.0, 0.4, 7.3, 55.5, 180.0] {
                    assert!((curve.mass(curve.log_transmission(mass)) - mass).abs() < 1e-9);
                }
                // Attenuation per gram decreases with depth.
                assert!(
                    curve.log_transmission(1.0).abs()
                        > (curve.log_transmission(100.0) - curve.log_transmission(99.0)).abs()
                );
            }
        }
        assert!(Beam::for_endpoint(160).is_none() && Beam::for_endpoint(15_000).is_none());
    }

    #[test]
    fn steel_tenth_value_layer_is_slightly_below_broad_beam_value() {
        // Broad-beam tenth-value layers of steel, which include scatter: 10 cm at 6 MV, 11 cm at 10 MV (NCRP 151).
        for (endpoint, broad_cm) in [(6_000, 10.0), (10_000, 11.0)] {
            let beam = Beam::for_endpoint(endpoint).unwrap();
            let steel = &beam.curves[Material::Iron as usize];
            let tenth_cm = (steel.mass(steel.log_transmission(80.0) - 10.0_f64.ln()) - 80.0) / 7.86;
            assert!(
                (0.75 * broad_cm..broad_cm).contains(&tenth_cm),
                "{endpoint}: {tenth_cm}"
            );
        }
    }

    #[test]
    fn any_transmission_maps_to_a_finite_mass() {
        let beam = Beam::for_endpoint(6_000).unwrap();
        for transmission in [-1.0, 0.0, 1e-9, 2.0, f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
            assert!(beam.cellulose_mass(Beam::pixel_level(transmission)).is_finite());
        }
        assert!(beam.cellulose_mass(Beam::pixel_level(1.0)).abs() < 1e-6);
        assert!(beam.cellulose_mass(Beam::pixel_level(1.05)) < 0.0);
        // The first two cases are rounding ties: 937.5 and 2,812.5.
        for (transmission, level) in [(1.0 / 64.0, 938), (3.0 / 64.0, 2_813), (1.09, 65_400), (1.2, u16::MAX)] {
            assert_eq!(Beam::pixel_level(transmission), level, "{transmission}");
        }
    }
}
