//! Simulates the nuclear quadrupole resonance (NQR) station: a coil and a spin-locking spectrometer that steps through
//! carrier frequencies.
//!
//! Resonance lines are the published values with a random error per batch. The echo shape follows from a Gaussian
//! spread of temperatures and crystal defects. The model includes interference from broadcasts and switching power
//! supplies, coil ringing, and the drop in Q factor near metal.

mod package;
mod substances;

use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{Iq, NqrWaveform};

use crate::noise::{Normal, SeededRng};
use crate::plan::Visit;
use crate::truth::GroundTruth;
use substances::ResonanceLine;

pub use package::Package;
pub use substances::Substance;

/// The coil's access to the goods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CoilAccess {
    /// The container is closed, and its steel walls block the signal.
    Shut,
    /// The doors are open, and the coil reaches the first rows of packages.
    DoorsOpen,
    /// The packages have been unloaded.
    TakenOut,
}

/// Spectrometer parameters for one carrier frequency.
#[derive(Debug, Clone, Copy)]
struct CarrierSettings {
    carrier_hz: u32,
    /// Time between successive echoes.
    spacing_us: u32,
    echoes: u32,
    /// Number of samples in each echo window.
    window_samples: usize,
}

const SETTINGS: [CarrierSettings; 3] = [
    CarrierSettings {
        carrier_hz: 3_410_000,
        spacing_us: 600,
        echoes: 64,
        window_samples: 48,
    },
    CarrierSettings {
        carrier_hz: 862_000,
        spacing_us: 1_500,
        echoes: 192,
        window_samples: 96,
    },
    CarrierSettings {
        carrier_hz: 424_000,
        spacing_us: 5_000,
        echoes: 240,
        window_samples: 192,
    },
];

/// Number of carrier frequencies that the station measures.
pub const CARRIER_COUNT: u32 = SETTINGS.len() as u32;

const SAMPLE_RATE_HZ: f64 = 100_000.0;
/// Number of samples recorded before the first pulse.
const REFERENCE_SAMPLES: usize = 2_048;
const FEMTOVOLTS_PER_COUNT: u32 = 250;
const EMPTY_COIL_Q_FACTOR: f64 = 120.0;
/// Maximum offset from the carrier at which a line is still received.
const HALF_BANDWIDTH_HZ: f64 = 45_000.0;
/// First-echo amplitude per mole of one resonant site, in the empty coil at 3.41 MHz. A site is a position of a nucleus
/// in the crystal, and has its own resonance lines.
const PICOVOLTS_PER_MOLE: f64 = 400.0;
/// Coil and receiver noise in each of I and Q, in picovolts, over a bandwidth equal to the sample rate.
const NOISE_PV: f64 = 900.0;

/// Kinds of hidden explosives.
const EXPLOSIVES: [Substance; 4] = [
    Substance::Rdx,
    Substance::Tnt,
    Substance::Petn,
    Substance::AmmoniumNitrate,
];

/// The material within range of the coil.
struct CoilLoad {
    /// Resonance lines, each with the mass of its substance within range, in kilograms.
    lines: Vec<(ResonanceLine, f64)>,
    kelvin: f64,
    relative_q_factor: f64,
}

/// The station's sensitivity at one setting.
#[derive(Debug, Clone, Copy)]
struct Sensitivity {
    /// First-echo amplitude per mole of one resonant site in the empty coil, in picovolts.
    picovolts_per_mole: f64,
    /// Number of echo trains averaged into one reading.
    averaged_trains: f64,
}

fn coil_load(seed: u64, visit: &Visit, access: CoilAccess) -> CoilLoad {
    let mut rng = SeededRng::for_pass(seed, &visit.equipment, Modality::Nqr);
    let kelvin = rng.range(278.0, 308.0);
    let kind = rng.below(EXPLOSIVES.len() as u64) as usize;
    let reach_roll = rng.unit();
    let shielded = rng.chance(200);
    let q_factor_roll = rng.unit();
    let hidden_kg = hidden_explosives_kg(&visit.truth);
    let (fraction_in_range, unshielded_relative_q) = match access {
        CoilAccess::Shut => (0.0, 0.05 + 0.10 * q_factor_roll),
        CoilAccess::DoorsOpen => (0.1 * reach_roll, 0.45 + 0.30 * q_factor_roll),
        CoilAccess::TakenOut => (0.2 + 0.6 * reach_roll, 0.85 + 0.12 * q_factor_roll),
    };
    // One time in five, a tin box shields the explosives.
    let kg = if shielded {
        0.0
    } else {
        (hidden_kg * fraction_in_range).min(10.0)
    };
    CoilLoad {
        lines: EXPLOSIVES[kind].random_batch_lines(kg, &mut rng),
        kelvin,
        relative_q_factor: if shielded && access == CoilAccess::TakenOut {
            unshielded_relative_q * 0.4
        } else {
            unshielded_relative_q
        },
    }
}

fn hidden_explosives_kg(truth: &GroundTruth) -> f64 {
    let explosives = truth
        .concealed
        .iter()
        .filter(|hidden| hidden.family == ThreatFamily::Explosives);
    explosives.map(|hidden| hidden.mass_g as f64 / 1_000.0).sum()
}

/// Simulates one excitation. `sample` selects the carrier, counting from 1.
pub(super) fn excite(seed: u64, visit: &Visit, access: CoilAccess, sample: SampleNo) -> Option<NqrWaveform> {
    let setting = SETTINGS.get(sample.0.checked_sub(1)? as usize)?;
    let load = coil_load(seed, visit, access);
    let mut rng = SeededRng::for_reading(seed, &visit.equipment, Modality::Nqr, sample);
    let sensitivity = Sensitivity {
        picovolts_per_mole: PICOVOLTS_PER_MOLE * libm::sqrt(f64::from(setting.carrier_hz) / 3.41e6),
        averaged_trains: 1.0,
    };
    Some(record_waveform(setting, sensitivity, &load, &mut rng))
}

fn record_waveform(
    setting: &CarrierSettings,
    sensitivity: Sensitivity,
    load: &CoilLoad,
    rng: &mut SeededRng,
) -> NqrWaveform {
    let carrier = f64::from(setting.carrier_hz);
    let q_factor = EMPTY_COIL_Q_FACTOR * load.relative_q_factor;
    let per_mole = sensitivity.picovolts_per_mole;
    // Averaging suppresses signals that are not coherent with the pulses.
    let noise_scale = 1.0 / libm::sqrt(sensitivity.averaged_trains);
    let spacing_s = f64::from(setting.spacing_us) * 1e-6;
    let start_us =
        (setting.spacing_us / 2).saturating_sub((setting.window_samples as f64 / SAMPLE_RATE_HZ * 5e5) as u32);
    let start_s = f64::from(start_us) * 1e-6;
    let interference = Interference::random(rng, noise_scale);
    let phase = rng.range(0.0, std::f64::consts::TAU);
    let ringing_pv = rng.log_uniform(1e4, 1e7);
    let ringing_s = q_factor / (std::f64::consts::PI * carrier);
    // Coil ringing and echo shapes are the same in every window, so compute them once.
    let time_after_pulse = |index: usize| start_s + index as f64 / SAMPLE_RATE_HZ;
    let ringing: Vec<f64> = (0..setting.window_samples)
        .map(|index| ringing_pv * libm::exp(-time_after_pulse(index) / ringing_s))
        .collect();
    let responses: Vec<SiteResponse> = load
        .lines
        .iter()
        .filter(|(line, _)| (line.frequency_hz(load.kelvin) - carrier).abs() <= HALF_BANDWIDTH_HZ)
        .map(|(line, kg)| {
            let decay_s = line.decay_ms * 1e-3;
            // The first echo comes one spacing after the excitation.
            let amplitude =
                per_mole * load.relative_q_factor * line.moles_per_kg * kg * libm::exp(-spacing_s / decay_s);
            let angular_offset = std::f64::consts::TAU * (line.frequency_hz(load.kelvin) - carrier);
            let from_middle = (0..setting.window_samples).map(|index| time_after_pulse(index) - spacing_s / 2.0);
            SiteResponse {
                decay_s,
                echo: from_middle
                    .map(|time| echo(time, line.width_hz, amplitude, phase + angular_offset * time))
                    .collect(),
            }
        })
        .collect();
    let mut receiver = Receiver {
        normal: Normal::new(),
        noise_pv: NOISE_PV * noise_scale,
        filtered_noise: [0.0; 2],
    };
    let mut window = interference.window(-0.05, REFERENCE_SAMPLES);
    let reference = window.iter().map(|signal| receiver.digitise(rng, *signal)).collect();
    let mut echo_train = Vec::with_capacity(setting.echoes as usize * setting.window_samples);
    for echo in 0..setting.echoes {
        let pulse_time_s = f64::from(echo) * spacing_s;
        window = interference.window(pulse_time_s + start_s, setting.window_samples);
        for (signal, ringing) in window.iter_mut().zip(&ringing) {
            signal[0] += ringing;
        }
        for response in &responses {
            let decay = libm::exp(-pulse_time_s / response.decay_s);
            for (signal, echo) in window.iter_mut().zip(&response.echo) {
                signal[0] += decay * echo[0];
                signal[1] += decay * echo[1];
            }
        }
        echo_train.extend(window.iter().map(|signal| receiver.digitise(rng, *signal)));
    }
    let measured_mk = (load.kelvin + 1.5 * rng.normal()) * 1_000.0;
    NqrWaveform {
        carrier_hz: setting.carrier_hz,
        sample_rate_hz: SAMPLE_RATE_HZ as u32,
        femtovolts_per_count: FEMTOVOLTS_PER_COUNT,
        echoes: setting.echoes,
        echo_spacing_us: setting.spacing_us,
        window_start_us: start_us,
        goods_temperature_mk: rng.chance(700).then_some(measured_mk as u32),
        quality_factor: libm::round(q_factor).max(1.0) as u32,
        quality_factor_empty: EMPTY_COIL_Q_FACTOR as u32,
        picovolts_per_mole: per_mole as u32,
        echo_train,
        reference,
    }
}

/// One site's echo after the first pulse, and its decay time over the echo train.
struct SiteResponse {
    decay_s: f64,
    /// The I/Q samples of one window, in picovolts.
    echo: Vec<[f64; 2]>,
}

/// Returns the I/Q value of an echo at an offset from its centre. The spread over crystals and temperatures makes the
/// envelope Gaussian.
fn echo(from_middle_s: f64, width_hz: f64, picovolts: f64, angle: f64) -> [f64; 2] {
    /// Full width at half maximum of a Gaussian, in standard deviations.
    const FWHM_SIGMAS: f64 = 2.355;
    let spread = std::f64::consts::TAU * width_hz / FWHM_SIGMAS * from_middle_s;
    let amplitude = picovolts * libm::exp(-0.5 * spread * spread);
    [amplitude * libm::cos(angle), amplitude * libm::sin(angle)]
}

/// Adds receiver noise and digitises the signal. The noise is slightly stronger near the carrier, where the coil is
/// tuned.
struct Receiver {
    normal: Normal,
    noise_pv: f64,
    filtered_noise: [f64; 2],
}

impl Receiver {
    fn digitise(&mut self, rng: &mut SeededRng, picovolts: [f64; 2]) -> Iq {
        for part in &mut self.filtered_noise {
            *part = 0.25 * *part + self.noise_pv * self.normal.draw(rng);
        }
        let to_counts = |value: f64| {
            let counts = value * (1_000.0 / f64::from(FEMTOVOLTS_PER_COUNT));
            (counts + libm::copysign(0.5, counts)) as i32
        };
        Iq {
            i: to_counts(self.filtered_noise[0] + picovolts[0]),
            q: to_counts(self.filtered_noise[1] + picovolts[1]),
        }
    }
}

/// Radio interference from transmitters and power supplies. Each tone has its own offset from the carrier and a slight
/// amplitude modulation.
struct Interference(Vec<Tone>);

#[derive(Debug, Clone, Copy)]
struct Tone {
    offset_hz: f64,
    picovolts: f64,
    phase: f64,
    modulation_hz: f64,
}

impl Interference {
    fn random(rng: &mut SeededRng, strength: f64) -> Self {
        let tones = rng.below(4);
        let tone = |_| Tone {
            offset_hz: rng.range(-40_000.0, 40_000.0),
            picovolts: strength * rng.log_uniform(100.0, 20_000.0),
            phase: rng.range(0.0, std::f64::consts::TAU),
            modulation_hz: rng.range(20.0, 400.0),
        };
        Self((0..tones).map(tone).collect())
    }

    /// Returns the I/Q samples of a window that starts at `from_s`, in picovolts.
    fn window(&self, from_s: f64, samples: usize) -> Vec<[f64; 2]> {
        let mut signal = vec![[0.0; 2]; samples];
        for tone in &self.0 {
            let mut modulation = Phasor::new(0.0, tone.modulation_hz, from_s);
            let mut wave = Phasor::new(tone.phase, tone.offset_hz, from_s);
            for signal in &mut signal {
                let strength = tone.picovolts * (1.0 + 0.3 * modulation.current[1]);
                signal[0] += strength * wave.current[0];
                signal[1] += strength * wave.current[1];
                modulation.advance();
                wave.advance();
            }
        }
        signal
    }
}

/// Cosine and sine of an angle that advances by a fixed step per sample. The accumulated rounding error stays far below
/// one count over thousands of steps.
struct Phasor {
    current: [f64; 2],
    step: [f64; 2],
}

impl Phasor {
    fn new(phase: f64, hertz: f64, from_s: f64) -> Self {
        let (angle, step) = (
            phase + std::f64::consts::TAU * hertz * from_s,
            std::f64::consts::TAU * hertz / SAMPLE_RATE_HZ,
        );
        Self {
            current: [libm::cos(angle), libm::sin(angle)],
            step: [libm::cos(step), libm::sin(step)],
        }
    }

    fn advance(&mut self) {
        let ([cos, sin], [step_cos, step_sin]) = (self.current, self.step);
        self.current = [cos * step_cos - sin * step_sin, cos * step_sin + sin * step_cos];
    }
}
