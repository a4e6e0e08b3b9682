//! Models the gamma response of a sodium iodide detector as a probability distribution over energy.
//!
//! Lines and intensities are published nuclear data (IAEA Live Chart of Nuclides); this copy is used only by the
//! simulator. The response is simple: a full-energy peak of 7.5 % width at 662 keV, a flat Compton continuum up to the
//! Compton edge, and down-scatter from the surroundings. Attenuation combines a photoelectric power law with the
//! Klein-Nishina formula. Proportions and thicknesses are assumptions.

use std::sync::OnceLock;

use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::Spectrum;

use crate::noise::SeededRng;
use crate::truth::{RadiationSource, Shielding, SourceKind};

/// Bin width of the internal energy grid.
const BIN_KEV: f64 = 3.0;
const ENERGY_BINS: usize = 1_024;
/// The electronics ignore pulses below this energy.
const THRESHOLD_KEV: f64 = 30.0;
/// Number of channels in a reported spectrum.
const CHANNELS: usize = 512;
/// Rest energy of the electron.
const ELECTRON_KEV: f64 = 511.0;

/// A gamma emitter: a nuclide, a decay series or the natural background.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Emitter {
    NaturalBackground,
    Potassium40,
    ThoriumSeries,
    RadiumSeries,
    Technetium99m,
    Fluorine18,
    Iodine131,
    Thallium201,
    Caesium137,
    Cobalt60,
    Iridium192,
    Americium241,
    EnrichedUranium,
    Plutonium,
}

const EMITTER_COUNT: usize = Emitter::Plutonium as usize + 1;
const SHIELDING_COUNT: usize = 4;

/// Energy in keV and relative intensity.
type Line = (f64, f64);

const POTASSIUM: &[Line] = &[(1_460.8, 10.7)];
const THORIUM: &[Line] = &[
    (77.1, 17.0),
    (238.6, 43.6),
    (338.3, 11.3),
    (583.2, 30.6),
    (727.3, 6.7),
    (860.6, 4.5),
    (911.2, 25.8),
    (969.0, 15.8),
    (1_588.2, 3.2),
    (2_614.5, 35.8),
];
const RADIUM: &[Line] = &[
    (77.1, 17.0),
    (186.2, 3.6),
    (242.0, 7.3),
    (295.2, 18.4),
    (351.9, 35.6),
    (609.3, 45.5),
    (768.4, 4.9),
    (934.1, 3.1),
    (1_120.3, 14.9),
    (1_238.1, 5.8),
    (1_377.7, 4.0),
    (1_764.5, 15.3),
    (2_204.2, 4.9),
];

impl Emitter {
    fn lines(self) -> &'static [Line] {
        match self {
            Self::NaturalBackground => &[],
            Self::Potassium40 => POTASSIUM,
            Self::ThoriumSeries => THORIUM,
            Self::RadiumSeries => RADIUM,
            Self::Technetium99m => &[(140.5, 89.0)],
            Self::Fluorine18 => &[(511.0, 193.0)],
            Self::Iodine131 => &[(80.2, 2.6), (284.3, 6.1), (364.5, 81.5), (637.0, 7.2), (722.9, 1.8)],
            Self::Thallium201 => &[(70.8, 73.0), (80.3, 20.0), (135.3, 2.6), (167.4, 10.0)],
            Self::Caesium137 => &[(32.0, 5.6), (661.7, 85.1)],
            Self::Cobalt60 => &[(1_173.2, 99.9), (1_332.5, 100.0)],
            Self::Iridium192 => &[
                (296.0, 28.7),
                (308.5, 29.7),
                (316.5, 82.8),
                (468.1, 47.8),
                (604.4, 8.2),
                (612.5, 5.3),
            ],
            Self::Americium241 => &[(59.5, 35.9)],
            Self::EnrichedUranium => &[
                (93.4, 5.8),
                (143.8, 11.0),
                (163.4, 5.1),
                (185.7, 57.2),
                (205.3, 5.0),
                (1_001.0, 0.05),
            ],
            // Weapons-grade plutonium, a few years old, in its cladding. Intensities are per 10^5 decays of 239Pu.
            Self::Plutonium => &[
                (59.5, 4.0),
                (101.0, 10.0),
                (129.3, 6.3),
                (203.5, 0.57),
                (332.4, 0.6),
                (345.0, 0.56),
                (375.0, 1.55),
                (413.7, 1.47),
                (451.5, 0.19),
                (662.4, 0.1),
                (722.0, 0.06),
            ],
        }
    }

    /// Picks the emitters of a source, each with its share of the counts.
    pub(super) fn mixture_for_source(
        source: &RadiationSource,
        manifest: &Manifest,
        rng: &mut SeededRng,
    ) -> Vec<(Self, f64)> {
        let pure = |emitter| vec![(emitter, 1.0)];
        match source.kind {
            SourceKind::NaturalGoods => natural_mixture(manifest),
            SourceKind::Medical => pure(match rng.below(20) {
                0..=9 => Self::Technetium99m,
                10..=13 => Self::Fluorine18,
                14..=16 => Self::Iodine131,
                _ => Self::Thallium201,
            }),
            SourceKind::Industrial if source.neutron_milli_cps > 0 => pure(Self::Americium241),
            SourceKind::Industrial => pure(match rng.below(10) {
                0..=4 => Self::Caesium137,
                5..=7 => Self::Cobalt60,
                _ => Self::Iridium192,
            }),
            SourceKind::SpecialNuclear if source.neutron_milli_cps > 1_000 => pure(Self::Plutonium),
            SourceKind::SpecialNuclear => pure(Self::EnrichedUranium),
        }
    }
}

/// Returns the shares of potassium, thorium and radium in naturally radioactive goods.
fn natural_mixture(manifest: &Manifest) -> Vec<(Emitter, f64)> {
    let has_code_prefix = |prefix: &str| {
        manifest
            .goods
            .iter()
            .any(|item| item.commodity_code.starts_with(prefix))
    };
    let [potassium, thorium, radium] = if has_code_prefix("3104") {
        [1.0, 0.0, 0.0]
    } else if has_code_prefix("2615") || has_code_prefix("6902") {
        [0.02, 0.45, 0.53]
    } else if ["25", "68", "69"].into_iter().any(has_code_prefix) {
        [0.3, 0.38, 0.32]
    } else {
        // Plants: fruit, vegetables, tobacco.
        [1.0, 0.0, 0.0]
    };
    vec![
        (Emitter::Potassium40, potassium),
        (Emitter::ThoriumSeries, thorium),
        (Emitter::RadiumSeries, radium),
    ]
}

/// A detector's linear energy calibration.
#[derive(Debug, Clone, Copy)]
pub(super) struct EnergyScale {
    /// Lower edge of the first channel.
    pub(super) offset_kev: f64,
    /// Width of a channel.
    pub(super) gain_kev: f64,
}

impl EnergyScale {
    fn channel(&self, energy_kev: f64) -> usize {
        (((energy_kev - self.offset_kev) / self.gain_kev).max(0.0) as usize).min(CHANNELS - 1)
    }

    fn spectrum(self, counts: Vec<u32>) -> Spectrum {
        Spectrum {
            calibration_kev: vec![self.offset_kev, self.gain_kev],
            counts,
        }
    }
}

/// The probability distribution of counts over energy.
#[derive(Debug)]
pub(super) struct SpectralShape {
    /// Cumulative share of the counts at the end of each bin; the last value is 1.
    cumulative: Vec<f64>,
}

impl SpectralShape {
    /// Returns the spectral shape of `emitter` behind `shielding`, computed once per process.
    pub(super) fn cached(emitter: Emitter, shielding: Shielding) -> &'static Self {
        static SHAPES: [[OnceLock<SpectralShape>; SHIELDING_COUNT]; EMITTER_COUNT] =
            [const { [const { OnceLock::new() }; SHIELDING_COUNT] }; EMITTER_COUNT];
        let (emitter_index, shielding_index) = (emitter as usize, shielding as usize);
        SHAPES[emitter_index][shielding_index].get_or_init(|| {
            Self::from_bins(&match emitter {
                Emitter::NaturalBackground => background_bins(),
                _ => broadened(&response(emitter.lines(), shielding)),
            })
        })
    }

    fn from_bins(bins: &[f64]) -> Self {
        let above_threshold = |index: usize| (index as f64 + 0.5) * BIN_KEV >= THRESHOLD_KEV;
        let sum: f64 = bins
            .iter()
            .enumerate()
            .filter(|(i, _)| above_threshold(*i))
            .map(|(_, s)| s)
            .sum();
        let mut running_sum = 0.0;
        let cumulative = bins
            .iter()
            .enumerate()
            .map(|(index, bin)| {
                if above_threshold(index) {
                    running_sum += bin / sum;
                }
                running_sum
            })
            .collect();
        Self { cumulative }
    }

    fn draw_kev(&self, rng: &mut SeededRng) -> f64 {
        let quantile = rng.unit();
        let bin = self
            .cumulative
            .partition_point(|share| *share <= quantile)
            .min(ENERGY_BINS - 1);
        (bin as f64 + rng.unit()) * BIN_KEV
    }

    /// Returns the share of counts between two energies.
    fn share_between(&self, from_kev: f64, to_kev: f64) -> f64 {
        self.share_below(to_kev) - self.share_below(from_kev)
    }

    fn share_below(&self, kev: f64) -> f64 {
        let position = (kev / BIN_KEV).clamp(0.0, ENERGY_BINS as f64);
        let bin = position as usize;
        let before = bin
            .checked_sub(1)
            .and_then(|i| self.cumulative.get(i))
            .copied()
            .unwrap_or(0.0);
        let after = self.cumulative.get(bin).copied().unwrap_or(1.0);
        before + (after - before) * (position - bin as f64)
    }
}

/// Draws a spectrum of exactly `counts` counts from `mixture`, sampling the energy of each count.
pub(super) fn sample_spectrum(
    rng: &mut SeededRng,
    mixture: &[(f64, &SpectralShape)],
    counts: u64,
    scale: EnergyScale,
) -> Spectrum {
    let total: f64 = mixture.iter().map(|(rate, _)| rate).sum();
    let mut channels = vec![0_u32; CHANNELS];
    for _ in 0..counts {
        let mut remaining = rng.unit() * total;
        let shape = mixture.iter().find(|(rate, _)| {
            remaining -= rate;
            remaining < 0.0
        });
        let Some((_, shape)) = shape.or(mixture.last()) else {
            break;
        };
        let channel = scale.channel(shape.draw_kev(rng));
        if let Some(count) = channels.get_mut(channel) {
            *count += 1;
        }
    }
    scale.spectrum(channels)
}

/// Draws the spectrum of a long measurement with one Poisson draw per channel. `mean` is the expected total count.
pub(super) fn poisson_spectrum(rng: &mut SeededRng, shape: &SpectralShape, mean: f64, scale: EnergyScale) -> Spectrum {
    let channels = (0..CHANNELS)
        .map(|channel| {
            let from = scale.offset_kev + channel as f64 * scale.gain_kev;
            rng.poisson(mean * shape.share_between(from.max(0.0), from + scale.gain_kev)) as u32
        })
        .collect();
    scale.spectrum(channels)
}

/// Returns the spectrum of an empty portal: mostly scattered radiation from potassium, thorium and radium in the ground
/// and concrete.
fn background_bins() -> Vec<f64> {
    let normalised = |bins: Vec<f64>, share: f64| -> Vec<f64> {
        let sum: f64 = bins.iter().sum();
        bins.into_iter().map(|bin| bin * share / sum).collect()
    };
    let energy = |index: usize| (index as f64 + 0.5) * BIN_KEV;
    let scattered = |index: usize| {
        let kev = energy(index);
        0.7 * (kev / 80.0) * (kev / 80.0) * libm::exp(-kev / 55.0) / 2.1 + 0.3 * libm::exp(-kev / 400.0) / 5.0
    };
    let parts = [
        normalised((0..ENERGY_BINS).map(scattered).collect(), 0.62),
        normalised(broadened(&response(POTASSIUM, Shielding::None)), 0.15),
        normalised(broadened(&response(THORIUM, Shielding::None)), 0.12),
        normalised(broadened(&response(RADIUM, Shielding::None)), 0.11),
    ];
    (0..ENERGY_BINS)
        .map(|index| parts.iter().filter_map(|part| part.get(index)).sum())
        .collect()
}

/// Returns the crystal's response to `lines` behind `shielding`, assuming perfect energy resolution.
fn response(lines: &[Line], shielding: Shielding) -> Vec<f64> {
    let mut bins = vec![0.0; ENERGY_BINS];
    for (energy, intensity) in lines.iter().copied() {
        let (transmitted, scattering) = transmission(energy, shielding);
        // The crystal stops fewer photons at higher energies.
        let efficiency = 1.0 / (1.0 + energy / 2_500.0);
        let peak_fraction = 1.0 / (1.0 + libm::pow(energy / 760.0, 1.3));
        let counts = intensity * transmitted * efficiency;
        add_uniform(
            &mut bins,
            energy - BIN_KEV / 2.0,
            energy + BIN_KEV / 2.0,
            counts * peak_fraction,
        );
        let alpha = 2.0 * energy / ELECTRON_KEV;
        let compton_edge = energy * alpha / (1.0 + alpha);
        add_uniform(&mut bins, 0.0, compton_edge, 0.85 * counts * (1.0 - peak_fraction));
        add_uniform(&mut bins, compton_edge, energy, 0.15 * counts * (1.0 - peak_fraction));
        let backscatter = energy / (1.0 + alpha);
        add_uniform(&mut bins, backscatter, energy, counts * (0.25 + scattering));
    }
    bins
}

/// Spreads counts evenly over a range of energies.
fn add_uniform(bins: &mut [f64], from_kev: f64, to_kev: f64, counts: f64) {
    let width = to_kev - from_kev;
    if width <= 0.0 {
        return;
    }
    for (index, bin) in bins.iter_mut().enumerate() {
        let low = index as f64 * BIN_KEV;
        let overlap = to_kev.min(low + BIN_KEV) - from_kev.max(low);
        if overlap > 0.0 {
            *bin += counts * overlap / width;
        }
    }
}

/// Blurs a spectrum with the detector's Gaussian energy resolution.
fn broadened(bins: &[f64]) -> Vec<f64> {
    let mut out = vec![0.0; ENERGY_BINS];
    for (index, counts) in bins.iter().enumerate().filter(|(_, counts)| **counts > 0.0) {
        let energy = (index as f64 + 0.5) * BIN_KEV;
        let sigma = 0.075 * 661.7 * libm::sqrt(energy / 661.7) / 2.355;
        let radius_bins = (4.0 * sigma / BIN_KEV) as usize + 1;
        let range = index.saturating_sub(radius_bins)..=(index + radius_bins).min(ENERGY_BINS - 1);
        let weight = |neighbour: usize| {
            let offset = (neighbour as f64 - index as f64) * BIN_KEV / sigma;
            libm::exp(-0.5 * offset * offset)
        };
        let sum: f64 = range.clone().map(weight).sum();
        for neighbour in range {
            if let Some(bin) = out.get_mut(neighbour) {
                *bin += counts * weight(neighbour) / sum;
            }
        }
    }
    out
}

/// Returns the unscattered transmission and the number of scattered photons per transmitted photon.
fn transmission(energy_kev: f64, shielding: Shielding) -> (f64, f64) {
    // Areal densities in g/cm2: first the steel of the container wall and of anything in front of it, then the
    // shielding.
    let layers: &[(Metal, f64)] = match shielding {
        Shielding::None => &[(Metal::Iron, 2.5)],
        Shielding::DenseCargo => &[(Metal::Iron, 22.0)],
        Shielding::Lead => &[(Metal::Iron, 2.5), (Metal::Lead, 40.0)],
        Shielding::LeadAndPolyethylene => &[(Metal::Iron, 12.0), (Metal::Lead, 45.0)],
    };
    let (mut optical_depth, mut compton_depth) = (0.0, 0.0);
    for (metal, thickness) in layers {
        let compton = metal.electrons_per_nucleon() * 0.602_2 * klein_nishina_barn(energy_kev);
        optical_depth += thickness * (metal.photoelectric(energy_kev) + compton);
        compton_depth += thickness * compton;
    }
    (libm::exp(-optical_depth), 0.5 * compton_depth.min(6.0))
}

#[derive(Debug, Clone, Copy)]
enum Metal {
    Iron,
    Lead,
}

impl Metal {
    /// Returns Z/A.
    fn electrons_per_nucleon(self) -> f64 {
        match self {
            Self::Iron => 0.466,
            Self::Lead => 0.396,
        }
    }

    /// Returns the photoelectric attenuation in cm2/g, from power laws fitted to NIST values at 60 to 200 keV.
    fn photoelectric(self, energy_kev: f64) -> f64 {
        let ratio = 100.0 / energy_kev;
        match self {
            Self::Iron => 0.22 * libm::pow(ratio, 3.0),
            // Below the K edge at 88 keV, K-shell electrons do not contribute.
            Self::Lead => 5.3 * libm::pow(ratio, 2.6) * if energy_kev < 88.0 { 0.25 } else { 1.0 },
        }
    }
}

/// Returns the total Compton cross-section of an electron, in barns.
fn klein_nishina_barn(energy_kev: f64) -> f64 {
    // 2 pi r_e^2.
    const SCALE: f64 = 0.498_9;
    let k = energy_kev / ELECTRON_KEV;
    let one_plus_2k = 1.0 + 2.0 * k;
    let log = libm::log(one_plus_2k);
    SCALE
        * ((1.0 + k) / (k * k) * (2.0 * (1.0 + k) / one_plus_2k - log / k) + log / (2.0 * k)
            - (1.0 + 3.0 * k) / (one_plus_2k * one_plus_2k))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attenuation_is_close_to_nist_tables() {
        // NIST: iron at 662 keV 0.0735 cm2/g, lead at 200 keV 0.999, at 1 MeV 0.0710.
        let attenuation = |metal: Metal, kev: f64| {
            metal.photoelectric(kev) + metal.electrons_per_nucleon() * 0.602_2 * klein_nishina_barn(kev)
        };
        for (metal, kev, published) in [
            (Metal::Iron, 662.0, 0.0735),
            (Metal::Iron, 100.0, 0.372),
            (Metal::Lead, 200.0, 0.999),
            (Metal::Lead, 1_000.0, 0.071),
        ] {
            let computed = attenuation(metal, kev);
            assert!(
                (computed / published - 1.0).abs() < 0.15,
                "{metal:?} {kev}: {computed} {published}"
            );
        }
    }

    #[test]
    fn peak_is_at_line_energy_and_lead_absorbs_low_energies() {
        let caesium = SpectralShape::cached(Emitter::Caesium137, Shielding::None);
        assert!(caesium.share_between(600.0, 720.0) > 0.3);
        assert!(caesium.share_between(720.0, 3_000.0) < 0.02);
        assert!((caesium.share_below(3_072.0) - 1.0).abs() < 1e-9);
        let high_energy_share =
            |shielding| SpectralShape::cached(Emitter::RadiumSeries, shielding).share_between(1_000.0, 3_000.0);
        assert!(high_energy_share(Shielding::Lead) > 1.5 * high_energy_share(Shielding::None));
    }

    #[test]
    fn every_count_is_in_the_spectrum() {
        let mut rng = SeededRng::for_port(1, "test");
        let scale = EnergyScale {
            offset_kev: 0.0,
            gain_kev: 6.0,
        };
        let background = SpectralShape::cached(Emitter::NaturalBackground, Shielding::None);
        let cobalt = SpectralShape::cached(Emitter::Cobalt60, Shielding::None);
        let drawn = sample_spectrum(&mut rng, &[(400.0, background), (100.0, cobalt)], 5_000, scale);
        assert_eq!(drawn.counts.iter().sum::<u32>(), 5_000);
        let long_measurement = poisson_spectrum(&mut rng, background, 1e6, scale);
        let sum = f64::from(long_measurement.counts.iter().sum::<u32>());
        assert!((sum - 1e6).abs() < 5_000.0, "{sum}");
    }
}
