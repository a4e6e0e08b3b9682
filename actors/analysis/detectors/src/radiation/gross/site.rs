//! A simulated radiation portal with plastic scintillator panels, based on one day of real data: four panels, 1,650
//! gamma and 2.6 neutron counts per second, 0.2 s samples, and vehicles that block 37 % of the background (22 to 49 %
//! from the 5th to the 95th percentile).
//!
//! The rest is assumed: the vehicles' structure, a background error of 1.5 %, a variance of 1.2 times Poisson, and the
//! energy windows and their drift.

use portcullis_domain::reading::{
    DetectorCounts, DetectorDescription, DetectorMaterial, EnergyWindow, RadiationKind, RadiationSample, Spectrum,
};

use crate::test_noise::TestRng;

const GAMMA_CPS: f64 = 1_650.0;
const NEUTRON_CPS: f64 = 2.6;
/// Each panel's fraction of the background, and the relative depth of the vehicle's shadow (the background that it
/// blocks) on that panel. Wheels and chassis shadow the lower panels more.
const PANELS: [(f64, f64); 4] = [(0.27, 1.1), (0.22, 0.9), (0.28, 1.1), (0.23, 0.9)];
const OVERDISPERSION: f64 = 0.2;
const WINDOWS_KEV: [(f64, f64); 4] = [(20.0, 180.0), (180.0, 560.0), (560.0, 1_120.0), (1_120.0, 3_000.0)];

/// Fraction of the counts in each of the four energy windows.
pub(super) type WindowFractions = [f64; 4];
const BACKGROUND: WindowFractions = [0.55, 0.29, 0.12, 0.04];
pub(super) const POTASSIUM: WindowFractions = [0.45, 0.28, 0.20, 0.07];
pub(super) const URANIUM_235: WindowFractions = [0.96, 0.035, 0.005, 0.0];
pub(super) const CAESIUM: WindowFractions = [0.55, 0.44, 0.01, 0.0];
pub(super) const COBALT: WindowFractions = [0.38, 0.30, 0.30, 0.02];

/// The energy information that the panels report in addition to total counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PanelOutput {
    Gross,
    Windows,
    Spectra,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Site {
    pub(super) sample_s: f64,
    pub(super) output: PanelOutput,
    /// Duration of the background measurement in seconds, or 0 for none.
    pub(super) background_s: f64,
}

pub(super) const BASE_SITE: Site = Site {
    sample_s: 0.2,
    output: PanelOutput::Gross,
    background_s: 30.0,
};

/// A simulated radiation source.
#[derive(Debug, Clone, Copy)]
pub(super) struct Source {
    /// Peak count rate, as a multiple of the background.
    pub(super) strength: f64,
    pub(super) energies: WindowFractions,
    /// Fraction of the counts that each panel receives.
    pub(super) panels: [f64; 4],
    /// Whether the source fills the container. Otherwise it is a point source, with a full width at half maximum of 2.2
    /// s.
    pub(super) extended: bool,
    /// Peak neutron counts per second.
    pub(super) neutron_cps: f64,
}

impl Source {
    pub(super) fn point(strength: f64, energies: WindowFractions) -> Self {
        Self {
            strength,
            energies,
            panels: [0.25; 4],
            extended: false,
            neutron_cps: 0.0,
        }
    }

    pub(super) fn load(strength: f64, energies: WindowFractions) -> Self {
        Self {
            panels: [0.3, 0.2, 0.3, 0.2],
            extended: true,
            ..Self::point(strength, energies)
        }
    }
}

/// A tractor with either a 40-foot container in three sections of different density, or a 20-foot container at the
/// rear. Positions are in metres from the front.
struct Vehicle {
    /// Each section's start, end, and fraction of the background blocked.
    parts: Vec<(f64, f64, f64)>,
    cargo: (f64, f64),
    point_source_position: f64,
    speed_m_s: f64,
}

const LENGTH_M: f64 = 17.0;
/// The record begins and ends this far from the vehicle.
const MARGIN_M: f64 = 1.5;

impl Vehicle {
    fn random(rng: &mut TestRng, full_length: bool) -> Self {
        let shadow_depth = (0.37 + 0.082 * rng.normal()).clamp(0.15, 0.52);
        let mut between = |low: f64, high: f64| low + (high - low) * rng.uniform();
        let mut parts = vec![
            (0.0, 3.2, shadow_depth * between(0.5, 0.95)),
            (3.2, 4.8, shadow_depth * between(0.1, 0.4)),
        ];
        let cargo = if full_length || between(0.0, 1.0) < 0.7 {
            let thirds = [(4.8, 8.9), (8.9, 12.9), (12.9, LENGTH_M)];
            parts.extend(thirds.map(|(from, to)| (from, to, shadow_depth * between(0.8, 1.1))));
            (4.8, LENGTH_M)
        } else {
            parts.extend([
                (4.8, 10.9, shadow_depth * between(0.1, 0.3)),
                (10.9, LENGTH_M, shadow_depth * 1.05),
            ]);
            (10.9, LENGTH_M)
        };
        Self {
            parts,
            cargo,
            point_source_position: between(cargo.0 + 1.5, cargo.1 - 1.5),
            speed_m_s: between(1.2, 2.6),
        }
    }

    fn shadow(&self, position: f64) -> f64 {
        self.parts
            .iter()
            .map(|(from, to, shadow_depth)| shadow_depth * fraction_in_view(position, *from, *to))
            .sum()
    }

    fn relative_intensity(&self, source: &Source, position: f64) -> f64 {
        match source.extended {
            true => fraction_in_view(position, self.cargo.0, self.cargo.1),
            false => 0.5_f64.powf(((position - self.point_source_position) / self.speed_m_s / 1.1).powi(2)),
        }
    }
}

/// Returns the fraction of the panels' field of view filled by the vehicle section `from..to`.
fn fraction_in_view(position: f64, from: f64, to: f64) -> f64 {
    (((position - from) / 1.5).tanh() - ((position - to) / 1.5).tanh()) / 2.0
}

/// One vehicle's record.
pub(super) struct Pass {
    pub(super) background: Vec<RadiationSample>,
    pub(super) samples: Vec<RadiationSample>,
}

impl Site {
    /// Simulates one pass. Vehicles with an extended source always carry a 40-foot container.
    pub(super) fn simulate_pass(&self, seed: u64, sources: &[Source]) -> Pass {
        let rng = &mut TestRng(seed);
        let vehicle = Vehicle::random(rng, sources.iter().any(|source| source.extended));
        let (drift, tilt) = (1.0 + 0.015 * rng.normal(), 0.02 * rng.normal());
        let empty_lane = |panel: usize| BACKGROUND.map(|fraction| GAMMA_CPS * PANELS[panel].0 * fraction);
        let background = self.sample(rng, self.background_s, empty_lane, NEUTRON_CPS);
        let count = (LENGTH_M + 2.0 * MARGIN_M) / vehicle.speed_m_s / self.sample_s;
        let samples = (0..count.round() as usize).map(|index| {
            let position = (index as f64 + 0.5) * self.sample_s * vehicle.speed_m_s - MARGIN_M;
            let rates = |panel: usize| {
                let shadow = vehicle.shadow(position) * PANELS[panel].1;
                std::array::from_fn(|window| {
                    // Counts move between energy windows, because the gain drifts and because cargo scatters photons to
                    // lower energies.
                    let softening = (tilt + 0.05 * shadow) * (0.7 - window as f64);
                    let source_rate = |source: &Source| {
                        source.strength
                            * vehicle.relative_intensity(source, position)
                            * source.panels[panel]
                            * source.energies[window]
                    };
                    empty_lane(panel)[window] * drift * (1.0 - shadow) * (1.0 + softening)
                        + GAMMA_CPS * sources.iter().map(source_rate).sum::<f64>()
                })
            };
            let neutrons = sources
                .iter()
                .map(|source| source.neutron_cps * vehicle.relative_intensity(source, position));
            self.sample(rng, self.sample_s, rates, NEUTRON_CPS + neutrons.sum::<f64>())
        });
        Pass {
            samples: samples.collect(),
            background: Some(background)
                .filter(|_| self.background_s > 0.0)
                .into_iter()
                .collect(),
        }
    }

    fn sample(
        &self,
        rng: &mut TestRng,
        seconds: f64,
        rates: impl Fn(usize) -> [f64; 4],
        neutron_cps: f64,
    ) -> RadiationSample {
        let time_us = (seconds * 1e6).round() as u64;
        let detector = |name: String, kind, counts| DetectorCounts {
            name,
            kind,
            live_time_us: time_us,
            counts,
            spectrum: None,
            windows: Vec::new(),
            description: DetectorDescription::default(),
        };
        let mut detectors = vec![detector(
            "N".to_owned(),
            RadiationKind::Neutron,
            rng.poisson(neutron_cps * seconds),
        )];
        for panel in 0..PANELS.len() {
            let counts = rates(panel).map(|cps| {
                let mean = cps * seconds;
                let scattered = mean + (OVERDISPERSION * mean).sqrt() * rng.normal();
                rng.poisson(scattered.max(0.0))
            });
            let mut gamma = detector(format!("G{panel}"), RadiationKind::Gamma, counts.iter().sum());
            gamma.description.material = Some(DetectorMaterial::Pvt);
            match self.output {
                PanelOutput::Gross => {}
                PanelOutput::Windows => {
                    let window = |(range, counts)| EnergyWindow {
                        range_kev: Some(range),
                        counts,
                    };
                    gamma.windows = WINDOWS_KEV.into_iter().zip(counts).map(window).collect();
                }
                PanelOutput::Spectra => gamma.spectrum = Some(spectrum(counts)),
            }
            detectors.push(gamma);
        }
        RadiationSample {
            real_time_us: time_us,
            detectors,
        }
    }
}

/// Builds a 128-channel spectrum, with each window's counts in the channel at the window's centre.
fn spectrum(windows: [u64; 4]) -> Spectrum {
    const CHANNEL_KEV: f64 = 24.0;
    let mut counts = vec![0; 128];
    for ((low, high), window) in WINDOWS_KEV.into_iter().zip(windows) {
        counts[(low.midpoint(high) / CHANNEL_KEV) as usize] = u32::try_from(window).unwrap();
    }
    Spectrum {
        calibration_kev: vec![0.0, CHANNEL_KEV],
        counts,
    }
}

impl Pass {
    /// Returns whether a conventional monitor would alarm: a one-second total five standard deviations above the
    /// measured background.
    pub(super) fn has_five_sigma_alarm(&self) -> bool {
        let gamma = |sample: &RadiationSample| {
            sample.detectors[1..]
                .iter()
                .map(|panel| panel.counts as f64)
                .sum::<f64>()
        };
        let cps = gamma(&self.background[0]) * 1e6 / self.background[0].real_time_us as f64;
        let mut seconds = self
            .samples
            .windows((1_000_000 / self.samples[0].real_time_us) as usize);
        seconds.any(|second| second.iter().map(gamma).sum::<f64>() >= cps + 5.0 * cps.sqrt())
    }
}
