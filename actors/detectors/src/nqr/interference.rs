//! Detects narrowband interference from radio transmitters and machinery, using the signal-free noise reference.

use super::complex::{Complex, dot};
use super::train::Train;

/// Maximum length of each segment that the reference is split into.
const PIECE: usize = 256;
/// Minimum height of a peak above the local noise floor, in standard deviations of the averaged spectrum.
const STANDS_OUT: f64 = 7.0;
/// Number of bins on each side whose median gives the local noise floor.
const SURROUNDINGS: usize = 12;

/// The frequencies affected by narrowband interference.
#[derive(Debug, Default)]
pub(super) struct Interference {
    /// Centre frequency of each affected bin, in hertz.
    pub(super) hertz: Vec<f64>,
    /// Half-width of the excluded band around each affected bin.
    reach: f64,
}

impl Interference {
    /// Finds narrow peaks in the noise reference of `train`. Averages the power spectra of its segments and compares
    /// each bin with the median of its neighbours. A Hann window limits leakage from strong peaks.
    pub(super) fn find(train: &Train) -> Self {
        let piece = train.reference.len().min(PIECE);
        if piece < 32 {
            return Self::default();
        }
        let taper: Vec<f64> = (0..piece)
            .map(|sample| {
                let phase = std::f64::consts::TAU * (sample as f64 + 0.5) / piece as f64;
                0.5 - 0.5 * phase.cos()
            })
            .collect();
        let pieces: Vec<&[Complex]> = train.reference.chunks_exact(piece).collect();
        let spectrum: Vec<f64> = (0..piece)
            .map(|bin| {
                let turn = -std::f64::consts::TAU * bin as f64 / piece as f64;
                let wave: Vec<Complex> = taper
                    .iter()
                    .enumerate()
                    .map(|(sample, taper)| Complex::turn(turn * sample as f64).times(*taper))
                    .collect();
                pieces.iter().map(|piece| dot(piece, &wave).power()).sum::<f64>()
            })
            .collect();
        let factor = 1.0 + STANDS_OUT / (pieces.len() as f64).sqrt();
        let bin_hz = train.rate_hz / piece as f64;
        let mut found = Self {
            hertz: Vec::new(),
            reach: 2.0 * bin_hz,
        };
        for (bin, power) in spectrum.iter().enumerate() {
            let mut around: Vec<f64> = (1..=SURROUNDINGS)
                .flat_map(|away| [(bin + away) % piece, (bin + piece - away) % piece])
                .map(|bin| spectrum[bin])
                .collect();
            around.sort_by(f64::total_cmp);
            let level = around[SURROUNDINGS];
            // With few segments the powers are nearly exponential, so their median can be as low as ln 2 times the
            // mean.
            if *power > factor * level / std::f64::consts::LN_2 && level > 0.0 {
                let signed = if bin > piece / 2 {
                    bin as f64 - piece as f64
                } else {
                    bin as f64
                };
                found.hertz.push(train.carrier_hz + signed * bin_hz);
            }
        }
        found
    }

    /// Returns whether interference affects the frequency `hertz`.
    pub(super) fn spoils(&self, hertz: f64) -> bool {
        self.hertz.iter().any(|spoiled| (spoiled - hertz).abs() <= self.reach)
    }
}
