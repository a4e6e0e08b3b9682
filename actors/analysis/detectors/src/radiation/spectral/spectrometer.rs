//! Determines the type and calibration of a portal's gamma detectors, and fits their spectra.

use portcullis_domain::reading::RadiationSample;

use super::fit::Observation;
use super::gain::{self, GainCorrectedExplanation, PotassiumLine};
use super::model::Calibration;
use super::nuclides::NuclideClass;
use super::response::Detector;
use super::slices::{self, Slice, SpectralBackground, SpectrumReader};
use super::{background, explain, templates_of};

/// Natural nuclides need this many times more evidence if the background has less live time than the spectrum. If a
/// short background measurement happens to be too low, the remaining counts look like natural nuclides in the cargo.
const SHORT_BACKGROUND_ODDS: usize = 100;
/// Relative uncertainty of a continuum that was estimated from the spectrum itself.
const CONTINUUM_DEVIATION: f64 = 0.1;

/// A portal's gamma detectors, characterised from their first spectrum and the background.
#[derive(Debug, Clone)]
pub(super) struct Spectrometer {
    pub(super) detector: Detector,
    /// Whether the device declared its detector type. Otherwise the type was inferred from the spectra.
    pub(super) declared: bool,
    /// The gain when the background was measured.
    gain: f64,
    pub(super) reader: SpectrumReader,
}

impl Spectrometer {
    pub(super) fn from_first_sample(first: &RadiationSample, background: Option<&SpectralBackground>) -> Option<Self> {
        let (mut detector, declared) = slices::first_detector(first)?;
        let potassium = background.and_then(PotassiumLine::find);
        if let Some(line) = potassium.filter(|_| !declared) {
            detector = Detector::from_resolution(line.fwhm_662_kev());
        }
        Some(Self {
            detector,
            declared,
            gain: potassium.map_or(1.0, |line| line.gain(declared.then_some(&detector))),
            reader: SpectrumReader::new(templates_of(&detector).grid.clone()),
        })
    }

    fn calibration(&self) -> Calibration {
        Calibration {
            detector: self.detector,
            declared: self.declared,
            gain: self.gain,
            channel_kev: self.reader.channel_kev,
        }
    }

    /// Fits a slice against a background. `norm_declared` means that the declared goods are naturally occurring
    /// radioactive material (NORM). `trials` is the number of slices from which this slice was selected. More trials
    /// require more evidence, to correct for multiple comparisons.
    pub(super) fn explain(
        &self,
        slice: &Slice,
        background: &SpectralBackground,
        norm_declared: bool,
        trials: usize,
    ) -> Option<GainCorrectedExplanation> {
        let bins = background.common_bins(slice);
        if bins.is_empty() || slice.live_s <= 0.0 {
            return None;
        }
        let (expected, variance) = background.expected(slice);
        let observation = Observation::new(templates_of(&self.detector), bins, &slice.counts, &expected, &variance);
        let explain = |trials| {
            gain::explain(
                &observation,
                (background, slice),
                self.calibration(),
                norm_declared,
                trials,
            )
        };
        let result = explain(trials);
        let short_background = background.fine_spectrum().1.live_s < slice.live_s;
        let found_natural_nuclide = result
            .explanation
            .nuclides
            .iter()
            .any(|nuclide| nuclide.class == NuclideClass::Norm);
        Some(if short_background && found_natural_nuclide {
            explain(trials.saturating_mul(SHORT_BACKGROUND_ODDS))
        } else {
            result
        })
    }

    /// Fits only the peaks of a slice. Returns `None` unless they indicate a non-natural source.
    pub(super) fn explain_peaks(&self, slice: &Slice) -> Option<GainCorrectedExplanation> {
        let (templates, calibration) = (templates_of(&self.detector), self.calibration());
        let continuum = background::estimate_continuum(slice, calibration.peak_bins(&templates.grid));
        let variance = continuum
            .iter()
            .map(|counts| 0.5 * counts + libm::pow(CONTINUUM_DEVIATION * counts, 2.0));
        let variance: Vec<f64> = variance.collect();
        let observation = Observation::new(templates, slice.first..slice.end, &slice.counts, &continuum, &variance);
        let explanation = explain::explain_peaks(&observation.with_calibration(calibration, &continuum))?;
        Some(GainCorrectedExplanation { explanation, gain: 1.0 })
    }
}
