//! Converts transmissions to pixels. Models dose, noise, scatter, pulse jitter, dead rows and the scanner's output
//! format.

use portcullis_domain::reading::{FlatFieldCalibration, TRANSMISSION_FULL};

use super::conditions::Conditions;
use crate::noise::{SeededRng, fill_normal};
use crate::plan::Visit;
use crate::sensors::radiography::{View, references};

/// Load-independent scatter per pixel, as a fraction of the open (unattenuated) beam.
const BEAM_SCATTER_FRACTION: f32 = 1e-5;
/// Relative standard deviation of the beam intensity.
const BEAM_DRIFT: f64 = 0.006;
/// Correlation of the drift between adjacent columns. The drift decorrelates over about 50 columns.
const BEAM_AUTOCORRELATION: f64 = 0.98;
/// White in an 8-bit image.
const WHITE: f32 = 255.0;

/// The pixel format that a scanner sends.
enum OutputFormat {
    Raw(FlatFieldCalibration),
    Corrected,
    EightBit,
}

/// The source and the detectors of one scanner.
pub(super) struct Detector {
    output: OutputFormat,
    /// Variance of a pixel in the open beam due to photon noise, with the open beam normalised to 1.
    photon_variance: f32,
    /// Variance of a pixel due to electronic noise, on the same scale.
    electronic_variance: f32,
    /// Scatter per pixel, as a fraction of the column's mean transmission.
    scatter: f32,
    /// Relative standard deviation of the intensity between pulses.
    pulse_jitter: f64,
    /// The true dark level of each row. The open beam adds `gain` to this level.
    dark: Vec<f32>,
    gain: Vec<f32>,
    dead_rows: Vec<u32>,
}

impl Detector {
    pub(super) fn random(seed: u64, visit: &Visit, view: View, rows: usize, conditions: Conditions) -> Self {
        let mut rng = SeededRng::for_pass(seed, &visit.equipment, view.modality());
        let photons = rng.log_uniform(120_000.0, 1_000_000.0);
        let electronic_sd = rng.range(12.0, 36.0) / photons;
        let (scatter, pulse_jitter) = (rng.log_uniform(1e-4, 8e-4), rng.log_uniform(0.001, 0.03));
        let (raw, gain_error) = (rng.chance(600), rng.log_uniform(0.0005, 0.004));
        let output = match (conditions.eight_bit, raw) {
            (true, _) => OutputFormat::EightBit,
            (false, true) => OutputFormat::Raw(references(seed, view, rows as u32)),
            (false, false) => OutputFormat::Corrected,
        };
        let (dark, mut gain): (Vec<f32>, Vec<f32>) = match &output {
            OutputFormat::Raw(FlatFieldCalibration { dark, air }) => dark
                .iter()
                .zip(air)
                .map(|(dark, air)| (f32::from(*dark), f32::from(air - dark)))
                .unzip(),
            OutputFormat::Corrected => (vec![0.0; rows], vec![f32::from(TRANSMISSION_FULL); rows]),
            OutputFormat::EightBit => (vec![0.0; rows], vec![WHITE; rows]),
        };
        // Gains have drifted since they were calibrated, which leaves faint horizontal streaks.
        gain.iter_mut()
            .for_each(|gain| *gain *= (1.0 + gain_error * rng.normal()) as f32);
        let dead_rows = if conditions.dead_rows {
            random_dead_rows(&mut rng, rows)
        } else {
            Vec::new()
        };
        dead_rows.iter().for_each(|row| gain[*row as usize] = 0.0);
        Self {
            output,
            photon_variance: (1.0 / photons) as f32,
            electronic_variance: (electronic_sd * electronic_sd) as f32,
            scatter: scatter as f32,
            // Pixel correction in the scanner also removes most of the pulse jitter.
            pulse_jitter: if raw && !conditions.eight_bit {
                pulse_jitter
            } else {
                pulse_jitter / 3.0
            },
            dark,
            gain,
            dead_rows,
        }
    }

    /// Returns the dark and air references if the scanner sends raw pixels.
    pub(super) fn references(&self) -> Option<FlatFieldCalibration> {
        match &self.output {
            OutputFormat::Raw(references) => Some(references.clone()),
            OutputFormat::Corrected | OutputFormat::EightBit => None,
        }
    }

    pub(super) fn dead_rows(&self) -> &[u32] {
        &self.dead_rows
    }

    /// Starts a strip with capacity for `columns` columns.
    pub(super) fn start_exposure(&self, mut rng: SeededRng, columns: usize) -> Exposure<'_> {
        Exposure {
            detector: self,
            // The drift restarts with each sample, so that a sample does not depend on earlier ones.
            drift: rng.normal(),
            rng,
            column_buffer: vec![0.0; self.gain.len()],
            pixels: Vec::with_capacity(columns * self.gain.len()),
        }
    }
}

/// Picks one to four dead rows, sometimes adjacent, and returns them sorted.
fn random_dead_rows(rng: &mut SeededRng, rows: usize) -> Vec<u32> {
    let mut dead: Vec<u32> = Vec::new();
    for _ in 0..rng.between(1, 4) {
        let neighbour = dead
            .last()
            .and_then(|last| last.checked_sub(1))
            .filter(|_| rng.chance(300));
        dead.push(neighbour.unwrap_or_else(|| rng.below(rows as u64) as u32));
    }
    dead.sort_unstable();
    dead.dedup();
    dead
}

/// Accumulates the pixels of one strip.
pub(super) struct Exposure<'a> {
    detector: &'a Detector,
    rng: SeededRng,
    drift: f64,
    /// Scratch buffer for one column: filled with noise, then overwritten with the rows' signals.
    column_buffer: Vec<f32>,
    pixels: Vec<u16>,
}

impl Exposure<'_> {
    /// Appends the pixels of one pulse, given the transmission of each row.
    pub(super) fn read_column(&mut self, transmission: &[f32]) {
        let Self {
            detector,
            rng,
            column_buffer,
            ..
        } = self;
        self.drift = BEAM_AUTOCORRELATION * self.drift
            + (1.0 - BEAM_AUTOCORRELATION * BEAM_AUTOCORRELATION).sqrt() * rng.normal();
        let pulse = detector.pulse_jitter * rng.normal().clamp(-2.5, 2.5);
        let beam = (1.0 + BEAM_DRIFT * self.drift.clamp(-2.5, 2.5) + pulse) as f32;
        // Sampling every eighth row estimates the mean transmission well enough.
        let mean = transmission.iter().step_by(8).sum::<f32>() / transmission.len().div_ceil(8) as f32;
        let scattered = detector.scatter * mean + BEAM_SCATTER_FRACTION;
        fill_normal(rng, column_buffer);
        let rows = detector.dark.iter().zip(&detector.gain);
        for ((value, transmission), (dark, gain)) in column_buffer.iter_mut().zip(transmission).zip(rows) {
            let signal = beam * (transmission + scattered);
            let deviation = (detector.photon_variance * signal + detector.electronic_variance).sqrt();
            *value = dark + gain * (signal + deviation * *value);
        }
        match detector.output {
            OutputFormat::EightBit => {
                let grey =
                    |value: &f32| f32::from(round_to_u16(value.min(WHITE))) * (f32::from(TRANSMISSION_FULL) / WHITE);
                self.pixels.extend(column_buffer.iter().map(grey).map(round_to_u16));
            }
            OutputFormat::Raw(_) | OutputFormat::Corrected => {
                self.pixels.extend(column_buffer.iter().copied().map(round_to_u16))
            }
        }
    }

    pub(super) fn into_pixels(self) -> Vec<u16> {
        self.pixels
    }
}

/// Rounds to the nearest `u16`. Adding 2²³ puts the integer in the float's low bits, which vectorises better than a
/// cast.
fn round_to_u16(value: f32) -> u16 {
    const ROUNDING_BIAS: f32 = 8_388_608.0;
    (value.clamp(0.0, f32::from(u16::MAX)) + ROUNDING_BIAS).to_bits() as u16
}
