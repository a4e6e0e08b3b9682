//! What a detector makes of photons: peaks, Compton continuum, escape.

use portcullis_domain::reading::{DetectorDescription, DetectorMaterial};

use super::attenuation::{self, ELECTRON_KEV, GERMANIUM, Material, SODIUM_IODIDE};
use super::grid::Grid;

/// Intervals of the smooth corrections: each spans a factor of 1.4 in energy.
pub(super) const INTERVALS: usize = 12;

/// A kind of gamma detector.
///
/// The model is a slab: what is absorbed follows from thickness and cross-sections, not from measured efficiencies. Only
/// shapes are needed, because the strength of every template is fitted.
#[derive(Debug, Clone, Copy)]
pub struct Detector {
    /// Its name, such as `NaI(Tl)`.
    pub name: &'static str,
    /// Full width at half maximum at 661.66 keV, keV.
    pub fwhm_662_kev: f64,
    /// Part of the width squared that does not grow with energy, keV².
    pub noise_kev2: f64,
    /// Bins that resolve it: two or three for each width.
    pub bins: usize,
    /// Into how many intervals the energy range is divided for smooth corrections; each stays wider than a peak.
    pub continua: usize,
    material: Material,
    /// Mean path of a photon through it, g/cm².
    depth: f64,
}

impl Detector {
    /// A sodium iodide log of 5 cm: 7 % at 662 keV (Knoll, Radiation Detection and Measurement, ch. 10).
    pub const NAI: Self = Self {
        name: "NaI(Tl)",
        fwhm_662_kev: 46.3,
        noise_kev2: 4.0,
        bins: 128,
        continua: INTERVALS,
        material: SODIUM_IODIDE,
        depth: 5.08 * 3.67,
    };

    /// A coaxial germanium crystal of 50 %: 1.5 keV at 662 keV (Knoll, ch. 12). The grid is coarser than its peaks;
    /// 512 bins keep neighbouring lines apart at a portal's counts.
    pub const HPGE: Self = Self {
        name: "HPGe",
        fwhm_662_kev: 1.5,
        noise_kev2: 0.8,
        bins: 512,
        continua: INTERVALS,
        material: GERMANIUM,
        depth: 6.0 * 5.32,
    };

    /// Caesium iodide of 2.5 cm, read by photodiodes: 8 % at 662 keV (Knoll, ch. 8).
    pub const CSI: Self = Self {
        name: "CsI(Tl)",
        fwhm_662_kev: 53.0,
        noise_kev2: 36.0,
        depth: 2.54 * 4.51,
        ..Self::NAI
    };

    /// Lanthanum bromide of 3.8 cm: 3 % at 662 keV (Knoll, ch. 8).
    pub const LABR3: Self = Self {
        name: "LaBr3",
        fwhm_662_kev: 20.0,
        bins: 256,
        depth: 3.81 * 5.08,
        ..Self::NAI
    };

    /// Cadmium zinc telluride of 1.5 cm: 1.5 % at 662 keV, between pixelated and coplanar-grid crystals (Knoll, ch. 13).
    pub const CZT: Self = Self {
        name: "CZT",
        fwhm_662_kev: 10.0,
        noise_kev2: 12.0,
        bins: 384,
        depth: 1.5 * 5.8,
        ..Self::NAI
    };

    /// Every kind that has templates.
    pub const ALL: [Self; 5] = [Self::NAI, Self::CSI, Self::LABR3, Self::CZT, Self::HPGE];

    /// The detector that a device or file declares; none if it declares nothing, or plastic, which shows no peaks.
    pub fn declared(description: &DetectorDescription) -> Option<Self> {
        /// Resolutions outside of this are mistakes, keV at 662 keV.
        const PLAUSIBLE: std::ops::RangeInclusive<f64> = 0.5..=130.0;
        let fwhm = description.fwhm_662_kev.filter(|fwhm| PLAUSIBLE.contains(fwhm));
        let kind = match description.material {
            Some(DetectorMaterial::Pvt) => return None,
            Some(DetectorMaterial::NaI) => Self::NAI,
            Some(DetectorMaterial::CsI) => Self::CSI,
            Some(DetectorMaterial::LaBr3) => Self::LABR3,
            Some(DetectorMaterial::Czt) => Self::CZT,
            Some(DetectorMaterial::HpGe) => Self::HPGE,
            None => Self::of_resolution(fwhm?),
        };
        let fwhm_662_kev = fwhm.unwrap_or(kind.fwhm_662_kev);
        Some(Self { fwhm_662_kev, ..kind })
    }

    /// The kind whose usual resolution is nearest to this full width at half maximum at 662 keV.
    pub fn of_resolution(fwhm_662_kev: f64) -> Self {
        match fwhm_662_kev {
            ..4.0 => Self::HPGE,
            ..14.0 => Self::CZT,
            ..31.0 => Self::LABR3,
            _ => Self::NAI,
        }
    }

    /// A guess between sodium iodide and germanium from the width of a channel: scintillators seldom have channels of half
    /// a keV, or germanium wider ones.
    pub fn of_channel_width(kev: f64) -> Self {
        if kev < 0.75 { Self::HPGE } else { Self::NAI }
    }

    /// Full width at half maximum of a peak, keV: noise and a part that grows like the square root of the energy.
    pub fn fwhm_kev(&self, kev: f64) -> f64 {
        let growing = (self.fwhm_662_kev * self.fwhm_662_kev - self.noise_kev2).max(0.0);
        libm::sqrt(self.noise_kev2 + growing * kev / 661.66)
    }

    /// Share of photons that interact at all.
    fn interacting(&self, kev: f64) -> f64 {
        1.0 - libm::exp(-self.material.total(kev) * self.depth)
    }

    /// Share of scattered photons that interact again before they leave, half the depth on.
    fn again(&self, kev: f64) -> f64 {
        1.0 - libm::exp(-self.material.total(kev) * self.depth * 0.5)
    }

    /// Of the photons that interact, the share that leaves everything: at once, or after scatterings.
    fn full(&self, kev: f64, depth: u32) -> f64 {
        let absorbed = 1.0 - self.material.scattering(kev) / self.material.total(kev);
        if depth == 0 {
            return absorbed;
        }
        let scattered = kev - mean_transfer(kev);
        absorbed + (1.0 - absorbed) * self.again(scattered) * self.full(scattered, depth - 1)
    }

    /// What the detector shows of one photon: its peaks by energy and counts, and the Compton continuum, not yet broadened.
    pub(super) fn deposit(&self, grid: &Grid, kev: f64) -> (Vec<(f64, f64)>, Vec<f64>) {
        let seen = self.interacting(kev);
        let full = self.full(kev, 6);
        let once = (1.0 - self.again(kev - mean_transfer(kev))).min(1.0 - full);
        let several = (1.0 - full - once).max(0.0);
        let mut peaks = vec![(kev, seen * full)];
        if kev > 2.0 * ELECTRON_KEV + 500.0 {
            // Pairs: one or both annihilation quanta leave. Pairs are what the total has beyond scattering up there.
            let pairs = 1.0 - self.material.scattering(kev) / self.material.total(kev);
            let leaves = 1.0 - self.again(ELECTRON_KEV);
            peaks.push((kev - ELECTRON_KEV, seen * pairs * leaves * (1.0 - leaves)));
            peaks.push((kev - 2.0 * ELECTRON_KEV, seen * pairs * leaves * leaves * 0.5));
        }
        let mut continuum = vec![0.0; grid.bins()];
        let total = attenuation::klein_nishina_total(kev);
        let edge = attenuation::compton_edge(kev);
        let pairs = grid.edges_kev().iter().zip(grid.edges_kev().iter().skip(1));
        for ((low, high), bin) in pairs.zip(continuum.iter_mut()) {
            if *low >= kev {
                break;
            }
            let to = high.min(edge);
            if *low < to {
                let middle = 0.5 * (low + to);
                *bin += seen * once * attenuation::klein_nishina(kev, middle) / total * (to - low);
            }
            // Several scatterings fill what is between the middle of the continuum and the peak.
            let from = low.max(0.5 * edge);
            let to = high.min(kev);
            if from < to {
                *bin += seen * several * (to - from) / (kev - 0.5 * edge);
            }
        }
        (peaks, continuum)
    }

    /// Standard deviation of a peak, keV.
    pub(super) fn sigma_kev(&self, kev: f64) -> f64 {
        self.fwhm_kev(kev) / 2.354_82
    }
}

/// Mean energy that a scattering gives to the electron, keV, to a few percent: half the edge, less for hard photons.
fn mean_transfer(kev: f64) -> f64 {
    let a = kev / ELECTRON_KEV;
    kev * a / (1.0 + 2.0 * a) * (1.0 + 0.15 * a / (1.0 + a))
}
