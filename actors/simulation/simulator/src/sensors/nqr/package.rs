//! Simulates the NQR check of an unloaded package in an examination shed, which uses more carriers and more time than a
//! lane's check.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::reading::NqrWaveform;

use super::{CarrierSettings, CoilLoad, PICOVOLTS_PER_MOLE, SETTINGS, Sensitivity, Substance, record_waveform};
use crate::noise::SeededRng;
use crate::plan::Visit;

/// Time over which echo trains are averaged at each carrier.
const AVERAGING_TIME_S: f64 = 10.0;

const fn setting(carrier_hz: u32, spacing_us: u32, echoes: u32, window_samples: usize) -> CarrierSettings {
    CarrierSettings {
        carrier_hz,
        spacing_us,
        echoes,
        window_samples,
    }
}

/// Spectrometer settings, each with the longest published relaxation time (T1) of its target substances, in seconds.
/// Echo trains are 3 × T1 apart.
const PACKAGE_SETTINGS: [(CarrierSettings, f64); 7] = [
    (SETTINGS[0], 0.0111),
    (SETTINGS[1], 32.0),
    (SETTINGS[2], 16.6),
    (setting(3_817_000, 1_000, 256, 64), 0.16),
    (setting(3_718_000, 1_000, 256, 64), 0.075),
    (setting(806_000, 1_200, 32, 32), 0.7),
    (setting(2_530_000, 400, 32, 16), 0.057),
];

/// A package placed in the NQR coil.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Package {
    /// Substances and their masses in kilograms.
    pub contents: Vec<(Substance, f64)>,
    /// Whether the package is enclosed in metal, such as a tin.
    pub in_metal: bool,
}

impl Package {
    /// Returns the package that an examiner unloads from a container. It holds narcotics if the container conceals any.
    ///
    /// Assumptions: such a package holds 5 to 30 kg of narcotics. 80 % of loads are cocaine hydrochloride, 10 % are
    /// cocaine base and 10 % have no resonance line. 20 % of packages are enclosed in metal, and 5 % of packages
    /// without narcotics hold a harmless substance with a resonance line near that of a threat.
    pub fn unloaded_from(seed: u64, visit: &Visit) -> Self {
        let mut rng = SeededRng::for_port(seed, &format!("package of {}", visit.equipment));
        let (kg, in_metal) = (rng.log_uniform(5.0, 30.0), rng.chance(200));
        let mut hidden = visit.truth.concealed.iter();
        let content = match hidden.find(|item| item.family == ThreatFamily::Narcotics) {
            Some(hidden) => {
                let substance = match rng.below(10) {
                    0 => None,
                    1 => Some(Substance::CocaineBase),
                    _ => Some(Substance::CocaineHydrochloride),
                };
                substance.map(|substance| (substance, kg.min(hidden.mass_g as f64 / 1_000.0)))
            }
            None if rng.chance(50) => rng.pick(&Substance::LOOK_ALIKES, |_| 1).map(|item| (*item, kg)),
            None => None,
        };
        Self {
            contents: Vec::from_iter(content),
            in_metal,
        }
    }

    /// Returns one reading for each of the seven carriers. `seed` and `label` determine the temperature (5 to 35 °C),
    /// the variation of the resonance lines between production batches, and all noise.
    pub fn readings(&self, seed: u64, label: &str) -> Vec<NqrWaveform> {
        let mut rng = SeededRng::for_port(seed, &format!("check of {label}"));
        let (kelvin, unshielded_relative_q) = (rng.range(278.0, 308.0), rng.range(0.85, 0.97));
        let unshielded = self.contents.iter().filter(|_| !self.in_metal);
        let load = CoilLoad {
            lines: unshielded
                .flat_map(|(substance, kg)| substance.random_batch_lines(*kg, &mut rng))
                .collect(),
            kelvin,
            relative_q_factor: if self.in_metal {
                0.4 * unshielded_relative_q
            } else {
                unshielded_relative_q
            },
        };
        let reading = |(setting, t1_s): &(CarrierSettings, f64)| {
            let train_s = f64::from(setting.echoes * setting.spacing_us) * 1e-6;
            let sensitivity = Sensitivity {
                // At a fixed Q factor, the signal grows with the square of the frequency and thermal noise with its
                // square root.
                picovolts_per_mole: PICOVOLTS_PER_MOLE * libm::pow(f64::from(setting.carrier_hz) / 3.41e6, 1.5),
                averaged_trains: libm::floor(AVERAGING_TIME_S / (train_s + 3.0 * t1_s)).max(1.0),
            };
            record_waveform(setting, sensitivity, &load, &mut rng)
        };
        PACKAGE_SETTINGS.iter().map(reading).collect()
    }
}
