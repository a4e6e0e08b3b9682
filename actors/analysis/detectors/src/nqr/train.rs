//! Validates an NQR echo train, converts it to picovolts and trims the coil's ringing.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::reading::{Iq, NQR_SAMPLES_MAX, NqrWaveform};

use super::complex::Complex;

/// Fewer echoes cannot distinguish a decaying signal from a constant one.
const ECHOES_MIN: usize = 16;
/// Supported number of samples per acquisition window.
const WINDOW_SAMPLES: std::ops::RangeInclusive<usize> = 16..=512;

/// A validated echo train.
#[derive(Debug)]
pub(super) struct EchoTrain {
    pub(super) carrier_hz: f64,
    pub(super) rate_hz: f64,
    /// Time between echoes, in seconds.
    pub(super) spacing_s: f64,
    pub(super) kelvin: Option<f64>,
    /// First-echo amplitude per mole of nuclei, corrected for the coil's current load.
    pub(super) picovolts_per_mole: f64,
    /// The coil's quality factor, as a fraction of the empty coil's.
    pub(super) relative_quality: f64,
    /// Time of each sample that remains after trimming, in seconds from the echo's centre.
    pub(super) times: Vec<f64>,
    /// The echoes, in picovolts. Each has the same length as `times`.
    pub(super) echoes: Vec<Vec<Complex>>,
    /// The noise reference, recorded without excitation, in picovolts.
    pub(super) reference: Vec<Complex>,
    /// Fraction of each window that was trimmed because of coil ringing.
    pub(super) ringing_fraction: f64,
}

impl EchoTrain {
    /// Validates a reading and converts it to picovolts.
    ///
    /// # Errors
    /// Fails if a field is invalid, returning its name and the reason.
    pub(super) fn new(waveform: &NqrWaveform) -> Result<Self, (&'static str, Detail)> {
        let check_range = |field: &'static str, value: u32, low: u32, high: u32| {
            if (low..=high).contains(&value) {
                Ok(f64::from(value))
            } else {
                Err((field, detail!("nqr-value-out-of-range", value, min = low, max = high)))
            }
        };
        let carrier_hz = check_range("carrier_hz", waveform.carrier_hz, 10_000, 100_000_000)?;
        let rate_hz = check_range("sample_rate_hz", waveform.sample_rate_hz, 1_000, 10_000_000)?;
        let picovolts_per_count =
            check_range("femtovolts_per_count", waveform.femtovolts_per_count, 1, u32::MAX)? / 1_000.0;
        let spacing_s = check_range("echo_spacing_us", waveform.echo_spacing_us, 20, 1_000_000)? * 1e-6;
        let empty_quality = check_range("quality_factor_empty", waveform.quality_factor_empty, 1, 100_000)?;
        let loaded_quality = check_range("quality_factor", waveform.quality_factor, 1, 100_000)?;
        let per_mole = check_range("picovolts_per_mole", waveform.picovolts_per_mole, 1, u32::MAX)?;
        let kelvin = waveform
            .goods_temperature_mk
            .map(|millikelvin| check_range("goods_temperature_mk", millikelvin, 200_000, 400_000))
            .transpose()?
            .map(|millikelvin| millikelvin / 1_000.0);
        let relative_quality = loaded_quality / empty_quality;
        if relative_quality > 1.25 {
            let reason = detail!(
                "nqr-quality-factor-implausible",
                loaded = Value::number(loaded_quality),
                empty = Value::number(empty_quality)
            );
            return Err(("quality_factor", reason));
        }
        let samples = waveform.echo_train.len();
        if samples.saturating_add(waveform.reference.len()) > NQR_SAMPLES_MAX {
            return Err(("echo_train", detail!("nqr-samples-too-many", limit = NQR_SAMPLES_MAX)));
        }
        let count = waveform.echoes as usize;
        if count < ECHOES_MIN || !samples.is_multiple_of(count) {
            let reason = detail!("nqr-windows-uneven", samples, windows = count, min_windows = ECHOES_MIN);
            return Err(("echoes", reason));
        }
        let length = samples / count;
        if !WINDOW_SAMPLES.contains(&length) {
            let (low, high) = (WINDOW_SAMPLES.start(), WINDOW_SAMPLES.end());
            return Err((
                "echo_train",
                detail!("nqr-window-length-unsupported", samples = length, min = low, max = high),
            ));
        }
        let start_s = f64::from(waveform.window_start_us) * 1e-6;
        let end_s = start_s + (length - 1) as f64 / rate_hz;
        let middle_s = spacing_s / 2.0;
        if start_s >= middle_s || end_s <= middle_s || end_s > spacing_s {
            let reason = detail!(
                "nqr-windows-miss-echoes",
                start_s = Value::number(start_s),
                end_s = Value::number(end_s),
                spacing_s = Value::number(spacing_s)
            );
            return Err(("window_start_us", reason));
        }
        let to_picovolts = |samples: &[Iq]| -> Vec<Complex> {
            let to_picovolts = |sample: &Iq| Complex {
                re: f64::from(sample.i) * picovolts_per_count,
                im: f64::from(sample.q) * picovolts_per_count,
            };
            samples.iter().map(to_picovolts).collect()
        };
        let mut echoes: Vec<Vec<Complex>> = waveform.echo_train.chunks(length).map(to_picovolts).collect();
        let mut times: Vec<f64> = (0..length)
            .map(|sample| start_s + sample as f64 / rate_hz - middle_s)
            .collect();
        let cut = ringing_samples(&echoes, loaded_quality, carrier_hz, rate_hz).min(length);
        times.drain(..cut);
        for echo in &mut echoes {
            echo.drain(..cut);
        }
        Ok(Self {
            carrier_hz,
            rate_hz,
            spacing_s,
            kelvin,
            picovolts_per_mole: per_mole * relative_quality,
            relative_quality,
            times,
            echoes,
            reference: to_picovolts(&waveform.reference),
            ringing_fraction: cut as f64 / length as f64,
        })
    }

    /// Returns the duration of a trimmed window, in seconds.
    pub(super) fn window_s(&self) -> f64 {
        self.times.len() as f64 / self.rate_hz
    }
}

/// Returns the number of samples to trim from the start of each window because of coil ringing.
///
/// The voltage of a coil with quality factor Q decays with time constant Q / (pi f). Ringing is identical after each
/// pulse, so it shows in the mean of the echoes. The noise of that mean is estimated from the second half of the
/// window. Samples are trimmed until the ringing falls to half that noise.
fn ringing_samples(echoes: &[Vec<Complex>], quality: f64, carrier_hz: f64, rate_hz: f64) -> usize {
    const THRESHOLD_SIGMAS: f64 = 5.0;
    let count = echoes.len() as f64;
    let length = echoes.first().map_or(0, Vec::len);
    let mean = |sample: usize| {
        let mut sum = Complex::ZERO;
        for echo in echoes {
            sum += echo[sample];
        }
        sum.scale(1.0 / count)
    };
    let second_half = length / 2..length;
    let mut spread = 0.0;
    for sample in second_half.clone() {
        let mean = mean(sample);
        spread += echoes.iter().map(|echo| (echo[sample] - mean).power()).sum::<f64>();
    }
    let noise = (spread / (second_half.len() as f64 * (count - 1.0) * count)).sqrt();
    let initial_amplitude = (0..length.min(4))
        .map(|sample| mean(sample).power().sqrt())
        .fold(0.0, f64::max);
    if noise.is_nan() || initial_amplitude <= THRESHOLD_SIGMAS * noise || noise <= 0.0 {
        return 0;
    }
    let decay_s = quality / (std::f64::consts::PI * carrier_hz);
    let seconds = decay_s * (initial_amplitude / (0.5 * noise)).ln();
    (seconds * rate_hz).ceil().clamp(0.0, length as f64) as usize
}
