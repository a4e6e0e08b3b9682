//! The matched filter, detection statistic and likelihood ratio for one resonance line at one frequency.
//!
//! # Model
//! A line at offset d from the carrier adds `A exp(-e T / T2e) exp(-pi w |t|) exp(i 2 pi d t)` to echo e at time t.
//! Here t is measured from the echo's centre, w is the line width, T the echo spacing and A an unknown complex
//! amplitude. This is the echo train model of Somasundaram et al., IEEE Trans. Geosci. Remote Sens. 45 (2007) 925.
//!
//! A matched filter reduces each echo to one complex number. The component common to all echoes is then removed. It
//! contains the ringing of the coil and container, and any carrier that is synchronous with the pulses. The line's
//! decay is fitted to the remainder.
//!
//! Noise is estimated from the residual *at the same frequency*. Coloured noise therefore needs no model, and
//! asynchronous interference only raises the estimate. The drawback is that a train shorter than T2e cannot detect the
//! line.
//!
//! Let F be the ratio of line power to noise power, and m = echoes - 2. In pure Gaussian noise of any level, F follows
//! the F(2, 2m) distribution, so the score S = m ln(1 + F/m) is exponential with mean 1.

use super::complex::{Complex, dot};
use super::lines::ResonanceLine;
use super::train::EchoTrain;

/// The tone search first sums adjacent echoes into at most this many blocks.
const TONE_BLOCKS_MAX: usize = 512;

/// The fit of one line at one frequency.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Fit {
    /// The fitted frequency.
    pub(super) hertz: f64,
    /// The detection statistic. In pure noise it is exponential with mean 1.
    pub(super) score: f64,
    /// Expected increase in the score for a first-echo amplitude of one picovolt.
    pub(super) gain: f64,
    /// Power explained by the line, in square picovolts. Unlike the score, it is comparable between strong signals.
    pub(super) power: f64,
    /// Expected contribution of noise to `power`.
    pub(super) noise: f64,
}

/// The matched filter for one line in one echo train.
#[derive(Debug)]
pub(super) struct MatchedFilter<'a> {
    train: &'a EchoTrain,
    line: &'a ResonanceLine,
    /// The expected decay at each echo, with the mean subtracted.
    decay: Vec<f64>,
    decay_power: f64,
}

/// The filter's output for each echo, and its response to an echo of unit amplitude (`shape_power`).
pub(super) struct FilterOutput {
    pub(super) echoes: Vec<Complex>,
    shape_power: f64,
}

impl<'a> MatchedFilter<'a> {
    pub(super) fn new(train: &'a EchoTrain, line: &'a ResonanceLine) -> Self {
        let echoes = train.echoes.len();
        let mut decay: Vec<f64> = (0..echoes)
            .map(|echo| (-(echo as f64) * train.spacing_s / line.decay_s).exp())
            .collect();
        let mean = decay.iter().sum::<f64>() / echoes.max(1) as f64;
        for value in &mut decay {
            *value -= mean;
        }
        let decay_power = decay.iter().map(|value| value * value).sum();
        Self {
            train,
            line,
            decay,
            decay_power,
        }
    }

    /// Returns the frequency resolution.
    pub(super) fn resolution_hz(&self) -> f64 {
        self.line.width_hz.max(1.0 / self.train.window_s())
    }

    /// Correlates each echo with the line's echo shape at frequency `hertz`.
    pub(super) fn apply(&self, hertz: f64) -> FilterOutput {
        use std::f64::consts::{PI, TAU};
        let offset = hertz - self.train.carrier_hz;
        let mut shape_power = 0.0;
        let shape: Vec<Complex> = self
            .train
            .times
            .iter()
            .map(|time| {
                let envelope = (-PI * self.line.width_hz * time.abs()).exp();
                shape_power += envelope * envelope;
                Complex::from_phase(-TAU * offset * time).scale(envelope)
            })
            .collect();
        FilterOutput {
            echoes: self.train.echoes.iter().map(|echo| dot(echo, &shape)).collect(),
            shape_power,
        }
    }

    /// Fits the line at frequency `hertz`. Returns `None` if the noise cannot be estimated, as with a dead receiver.
    pub(super) fn fit(&self, hertz: f64) -> Option<Fit> {
        let filtered = self.apply(hertz);
        let degrees_of_freedom = self.decay.len().checked_sub(2).filter(|left| *left > 0)? as f64;
        let (line_power, power, centred_power) = self.decompose_power(&filtered);
        let noise = (centred_power - line_power) / degrees_of_freedom;
        // A residual this small is rounding error, not noise.
        if noise.is_nan() || noise <= power * 1e-12 {
            return None;
        }
        Some(Fit {
            hertz,
            score: degrees_of_freedom * (line_power / noise / degrees_of_freedom).ln_1p(),
            gain: self.decay_power * filtered.shape_power / noise,
            power: line_power,
            noise,
        })
    }

    /// Returns the power of the decaying line, the total power, and the total minus the constant component.
    fn decompose_power(&self, filtered: &FilterOutput) -> (f64, f64, f64) {
        let (mut projection, mut sum, mut power) = (Complex::ZERO, Complex::ZERO, 0.0);
        for (decay, echo) in self.decay.iter().zip(&filtered.echoes) {
            projection += echo.scale(*decay);
            sum += *echo;
            power += echo.power();
        }
        let shape = filtered.shape_power;
        let constant = sum.power() / (self.decay.len() as f64 * shape);
        let line_power = projection.power() / (self.decay_power * shape);
        (line_power, power / shape, power / shape - constant)
    }

    /// Returns whether a steady tone fits the echoes at `hertz` better than a decaying line, which rules out a
    /// resonance.
    pub(super) fn is_tone(&self, hertz: f64) -> bool {
        let echoes = self.apply(hertz).echoes;
        // Only a tone whose phase changes slowly between echoes can resemble a line, and summing adjacent echoes
        // preserves such tones.
        let sums: Vec<Complex> = echoes
            .chunks(echoes.len().div_ceil(TONE_BLOCKS_MAX).max(1))
            .map(|block| block.iter().fold(Complex::ZERO, |sum, echo| sum + *echo))
            .collect();
        // A tone's phase advances by a constant angle per echo.
        let tone_power = |angle: f64| {
            let rotation = Complex::from_phase(-angle);
            let (mut phase, mut sum) = (Complex { re: 1.0, im: 0.0 }, Complex::ZERO);
            for echo in &sums {
                sum += *echo * phase;
                phase = phase * rotation;
            }
            sum.power() / echoes.len() as f64
        };
        let mut step = std::f64::consts::PI / sums.len() as f64;
        let mut best = (0..2 * sums.len())
            .map(|number| step * number as f64)
            .map(|angle| (tone_power(angle), angle))
            .fold((0.0, 0.0), |best, other| if other.0 > best.0 { other } else { best });
        for _ in 0..4 {
            step /= 2.0;
            for angle in [best.1 - step, best.1 + step] {
                let power = tone_power(angle);
                if power > best.0 {
                    best = (power, angle);
                }
            }
        }
        let (mut projection, mut power) = (Complex::ZERO, 0.0);
        for (number, echo) in echoes.iter().enumerate() {
            let decay = (-(number as f64) * self.train.spacing_s / self.line.decay_s).exp();
            projection += echo.scale(decay);
            power += decay * decay;
        }
        best.0 > projection.power() / power
    }
}

impl Fit {
    /// Returns the natural log-likelihood ratio of a line with this amplitude and unknown phase, against noise. The
    /// ratio is exp(-L) I0(2 sqrt(L S)), where L is the expected increase in the score S.
    pub(super) fn log_ratio(&self, picovolts: f64) -> f64 {
        let expected_increase = self.gain * picovolts * picovolts;
        log_bessel_i0(2.0 * (expected_increase * self.score.max(0.0)).sqrt()) - expected_increase
    }
}

/// ln of the modified Bessel function I0 (Abramowitz and Stegun 9.8.1 and 9.8.2; error below 2e-7).
fn log_bessel_i0(x: f64) -> f64 {
    let horner = |t: f64, coefficients: &[f64]| coefficients.iter().rev().fold(0.0, |sum, c| sum * t + c);
    if x < 3.75 {
        let t = (x / 3.75).powi(2);
        horner(
            t,
            &[
                1.0,
                3.515_622_9,
                3.089_942_4,
                1.206_749_2,
                0.265_973_2,
                0.036_076_8,
                0.004_581_3,
            ],
        )
        .ln()
    } else {
        let t = 3.75 / x;
        let polynomial = horner(
            t,
            &[
                0.398_942_28,
                0.013_285_92,
                0.002_253_19,
                -0.001_575_65,
                0.009_162_81,
                -0.020_577_06,
                0.026_355_37,
                -0.016_476_33,
                0.003_923_77,
            ],
        );
        x - 0.5 * x.ln() + polynomial.ln()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bessel_agrees_with_its_series() {
        for x in [0.0_f64, 0.3, 1.0, 3.7, 3.8, 9.0, 30.0] {
            let (mut term, mut sum) = (1.0, 1.0);
            for k in 1..200 {
                term *= (x / 2.0 / f64::from(k)).powi(2);
                sum += term;
            }
            assert!((log_bessel_i0(x) - f64::ln(sum)).abs() < 1e-6, "{x}");
        }
    }

    #[test]
    fn in_noise_alone_the_mean_likelihood_ratio_is_one() {
        // In pure noise the score is exponential. Integrate numerically over that distribution.
        let step = 1e-3;
        for expected_increase in [0.5, 2.0, 5.0] {
            let mean: f64 = (0..60_000)
                .map(|number| {
                    let score = (f64::from(number) + 0.5) * step;
                    let fit = Fit {
                        hertz: 0.0,
                        score,
                        gain: expected_increase,
                        power: score,
                        noise: 1.0,
                    };
                    (fit.log_ratio(1.0) - score).exp() * step
                })
                .sum();
            assert!((mean - 1.0).abs() < 1e-3, "{expected_increase}: {mean}");
        }
    }
}
