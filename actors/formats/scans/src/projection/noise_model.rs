//! Estimates a scan's noise and quantisation from its own pixels.
//!
//! Simply multiplying a pixel by an object's transmission leaves two artefacts. The noise shrinks in proportion to the
//! signal, whereas real detector noise shrinks more slowly. And the product falls between the grey levels of an 8-bit
//! image. A classifier would learn to recognise these artefacts instead of the object.

use portcullis_domain::reading::ImageStrip;

use super::reference_levels;
use crate::noise::SeededRng;

/// Noise is measured separately for each octave, which is the range of signal values between two powers of two.
const OCTAVES: usize = 17;
/// The minimum number of 2x2 pixel blocks needed to measure an octave's noise.
const BLOCKS_PER_OCTAVE_MIN: usize = 30;
/// The number of 2x2 pixel blocks that sampling aims for in each octave.
const BLOCKS_PER_OCTAVE_TARGET: usize = 2_000;
/// The fraction of the pixel differences that is kept. The largest differences are discarded, because they come from
/// edges rather than noise.
const KEPT_FRACTION: f64 = 0.8;
/// For normally distributed noise, the variance of the kept differences divided by the true variance.
const KEPT_VARIANCE_RATIO: f64 = 0.438;
/// An image with at most this many distinct values is assumed to be quantised to 8 bits.
const EIGHT_BIT_LEVELS: usize = 256;
/// In a 16-bit image, a signal below this value is treated as black.
const BLACK_LEVEL: f64 = 24.0;

/// The noise and quantisation of a scan at one beam energy.
pub(super) struct NoiseModel {
    /// The spacing between adjacent grey levels, in pixel values.
    step: f64,
    /// The pixel variance for each octave of the signal.
    variances: [f64; OCTAVES],
}

impl NoiseModel {
    pub(super) fn estimate(strips: &[ImageStrip], energy: usize) -> Self {
        let mut value_occurs = vec![false; 1 << 16];
        let mut squared_differences: [Vec<f64>; OCTAVES] = Default::default();
        let pixels: usize = strips.iter().map(|strip| strip.energies[energy].pixels.len()).sum();
        let stride = 2 * (pixels / (BLOCKS_PER_OCTAVE_TARGET * OCTAVES * 4)).max(1);
        for strip in strips {
            let (image, height) = (&strip.energies[energy], strip.height as usize);
            image
                .pixels
                .iter()
                .for_each(|pixel| value_occurs[usize::from(*pixel)] = true);
            let corners = (0..image.pixels.len().saturating_sub(height + 1)).step_by(stride + 1);
            for index in corners.filter(|index| index % height + 1 < height) {
                let [a, b, c, d] = [0, 1, height, height + 1].map(|offset| f64::from(image.pixels[index + offset]));
                let dark = reference_levels(image, index % height)
                    .0
                    .midpoint(reference_levels(image, index % height + 1).0);
                // Stripes along rows and columns cancel in this difference.
                squared_differences[octave((a + b + c + d) / 4.0 - dark)].push((a - b - c + d) * (a - b - c + d) / 4.0);
            }
        }
        let measured = squared_differences.map(|mut squared_differences| {
            squared_differences.sort_unstable_by(f64::total_cmp);
            let kept = &squared_differences[..(KEPT_FRACTION * squared_differences.len() as f64) as usize];
            (squared_differences.len() >= BLOCKS_PER_OCTAVE_MIN)
                .then(|| kept.iter().sum::<f64>() / kept.len() as f64 / KEPT_VARIANCE_RATIO)
        });
        // Noise grows with the signal. If an octave has more variance than a brighter octave, the excess is texture in
        // the cargo, so cap the variance. Below the darkest measured octave, assume photon noise, whose variance halves
        // with each octave.
        let mut variances = [0.0; OCTAVES];
        let mut brighter: Option<f64> = None;
        for (variance, measured) in variances.iter_mut().zip(measured).rev() {
            let estimate = match (measured, brighter) {
                (Some(measured), Some(brighter)) if brighter > 0.0 => Some(measured.min(brighter)),
                (Some(measured), _) => Some(measured),
                (None, brighter) => brighter.map(|brighter| brighter / 2.0),
            };
            (*variance, brighter) = (estimate.unwrap_or(0.0), estimate);
        }
        Self {
            step: quantisation_step(&value_occurs),
            variances,
        }
    }

    /// Returns the value of `pixel` behind an object with the given `transmission`, with realistic noise and
    /// quantisation.
    pub(super) fn attenuate(&self, pixel: u16, dark: f64, transmission: f64, rng: &mut SeededRng) -> u16 {
        let signal = f64::from(pixel) - dark;
        let current_variance =
            transmission * transmission * self.variances[octave(signal)] + self.step * self.step / 12.0;
        let missing_variance = self.variances[octave(transmission * signal)] - current_variance;
        let added_noise = if missing_variance > 0.0 && transmission < 1.0 {
            missing_variance.sqrt() * rng.normal()
        } else {
            0.0
        };
        let level = ((dark + transmission * signal + added_noise) / self.step + 0.5) as u32;
        (f64::from(level) * self.step + 0.5) as u16
    }

    /// Returns `ln(before / after)` for the signals above `dark`. Near black, the grey levels are too coarse to give a
    /// meaningful ratio, so an offset is added to both signals to damp it.
    pub(super) fn log_ratio(&self, before: u16, after: u16, dark: f64) -> f64 {
        let offset_signal = |pixel: u16| (f64::from(pixel) - dark).max(0.0) + BLACK_LEVEL.max(2.0 * self.step);
        libm::log(offset_signal(before) / offset_signal(after))
    }
}

fn octave(signal: f64) -> usize {
    (u16::BITS - (signal as u16).leading_zeros()) as usize
}

/// Estimates the spacing of the grey levels present in the image.
fn quantisation_step(value_occurs: &[bool]) -> f64 {
    // The highest value may be clipped.
    let levels: Vec<f64> = (1..u16::MAX)
        .filter(|value| value_occurs[usize::from(*value)])
        .map(f64::from)
        .collect();
    let gaps = levels.windows(2).map(|pair| pair[1] - pair[0]);
    let Some(min_gap) = gaps
        .reduce(f64::min)
        .filter(|min_gap| levels.len() <= EIGHT_BIT_LEVELS && *min_gap <= 2.0 * EIGHT_BIT_LEVELS as f64)
    else {
        return 1.0;
    };
    // Levels are rounded multiples of the step, so each higher level refines the estimate.
    levels
        .iter()
        .fold(min_gap, |step, level| level / (level / step).round().max(1.0))
}
