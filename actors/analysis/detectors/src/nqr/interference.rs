//! Detects narrowband interference from radio transmitters and machinery, using the noise reference: a recording made
//! before the first pulse, which contains no resonance signal.

use super::complex::{Complex, dot};
use super::train::EchoTrain;

/// Maximum length of each segment that the reference is split into.
const SEGMENT_SAMPLES_MAX: usize = 256;
/// Minimum height of a peak above the local noise floor, in standard deviations of the averaged spectrum.
const PEAK_THRESHOLD_SIGMAS: f64 = 7.0;
/// Number of bins on each side whose median gives the local noise floor.
const NEIGHBOUR_BINS: usize = 12;

/// The frequencies affected by narrowband interference.
#[derive(Debug, Default)]
pub(super) struct Interference {
    /// Centre frequency of each affected bin, in hertz.
    pub(super) hertz: Vec<f64>,
    /// Half-width of the excluded band around each affected bin.
    half_width_hz: f64,
}

impl Interference {
    /// Finds narrow peaks in the noise reference of `train`. Averages the power spectra of its segments and compares
    /// each bin with the median of its neighbours. A Hann window limits leakage from strong peaks.
    pub(super) fn find(train: &EchoTrain) -> Self {
        let segment_len = train.reference.len().min(SEGMENT_SAMPLES_MAX);
        if segment_len < 32 {
            return Self::default();
        }
        let taper: Vec<f64> = (0..segment_len)
            .map(|sample| {
                let phase = std::f64::consts::TAU * (sample as f64 + 0.5) / segment_len as f64;
                0.5 - 0.5 * phase.cos()
            })
            .collect();
        let segments: Vec<&[Complex]> = train.reference.chunks_exact(segment_len).collect();
        let spectrum: Vec<f64> = (0..segment_len)
            .map(|bin| {
                let phase_step = -std::f64::consts::TAU * bin as f64 / segment_len as f64;
                let wave: Vec<Complex> = taper
                    .iter()
                    .enumerate()
                    .map(|(sample, taper)| Complex::from_phase(phase_step * sample as f64).scale(*taper))
                    .collect();
                segments.iter().map(|samples| dot(samples, &wave).power()).sum::<f64>()
            })
            .collect();
        let threshold_factor = 1.0 + PEAK_THRESHOLD_SIGMAS / (segments.len() as f64).sqrt();
        let bin_hz = train.rate_hz / segment_len as f64;
        let mut found = Self {
            hertz: Vec::new(),
            half_width_hz: 2.0 * bin_hz,
        };
        for (bin, power) in spectrum.iter().enumerate() {
            let mut neighbours: Vec<f64> = (1..=NEIGHBOUR_BINS)
                .flat_map(|offset| [(bin + offset) % segment_len, (bin + segment_len - offset) % segment_len])
                .map(|bin| spectrum[bin])
                .collect();
            neighbours.sort_by(f64::total_cmp);
            let noise_floor = neighbours[NEIGHBOUR_BINS];
            // With few segments the powers are nearly exponential, so their median can be as low as ln 2 times the
            // mean.
            if *power > threshold_factor * noise_floor / std::f64::consts::LN_2 && noise_floor > 0.0 {
                let signed_bin = if bin > segment_len / 2 {
                    bin as f64 - segment_len as f64
                } else {
                    bin as f64
                };
                found.hertz.push(train.carrier_hz + signed_bin * bin_hz);
            }
        }
        found
    }

    /// Returns whether interference affects the frequency `hertz`.
    pub(super) fn affects(&self, hertz: f64) -> bool {
        self.hertz
            .iter()
            .any(|centre| (centre - hertz).abs() <= self.half_width_hz)
    }
}
