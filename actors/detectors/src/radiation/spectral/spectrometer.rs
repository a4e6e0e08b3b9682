//! The gamma detectors of a portal: their kind, their calibration, and what a spectrum of theirs shows.

use portcullis_domain::reading::RadiationSample;

use super::fit::Observation;
use super::gain::{self, Potassium, Tracked};
use super::model::Calibration;
use super::nuclides::NuclideClass;
use super::response::Detector;
use super::slices::{self, Reader, Slice, SpectralBackground};
use super::{background, explain, templates_of};

/// How much more evidence natural nuclides need against a background that was counted for less time than the spectrum: what
/// such a background lacks by chance looks like them.
const BRIEF_BACKGROUND_ODDS: usize = 100;
/// Relative uncertainty of a continuum that was estimated from the spectrum itself.
const CONTINUUM_DEVIATION: f64 = 0.1;

/// The gamma detectors of a portal, as their first spectrum and the background show them.
#[derive(Debug, Clone)]
pub(super) struct Spectrometer {
    pub(super) detector: Detector,
    pub(super) declared: bool,
    /// The gain when the background was measured.
    gain: f64,
    pub(super) reader: Reader,
}

impl Spectrometer {
    pub(super) fn of(first: &RadiationSample, background: Option<&SpectralBackground>) -> Option<Self> {
        let (mut detector, declared) = slices::first_detector(first)?;
        let potassium = background.and_then(Potassium::of);
        if let Some(line) = potassium.filter(|_| !declared) {
            detector = Detector::of_resolution(line.fwhm_662_kev());
        }
        Some(Self {
            detector,
            declared,
            gain: potassium.map_or(1.0, |line| line.gain(declared.then_some(&detector))),
            reader: Reader::new(templates_of(&detector).grid.clone()),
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

    /// Explains a slice against a background.
    pub(super) fn explain(
        &self,
        slice: &Slice,
        background: &SpectralBackground,
        norm_declared: bool,
        looks: usize,
    ) -> Option<Tracked> {
        let bins = background.common(slice);
        if bins.is_empty() || slice.live_s <= 0.0 {
            return None;
        }
        let (expected, variance) = background.expected(slice);
        let observation = Observation::new(templates_of(&self.detector), bins, &slice.counts, &expected, &variance);
        let explain = |looks| {
            gain::explain(
                &observation,
                (background, slice),
                self.calibration(),
                norm_declared,
                looks,
            )
        };
        let found = explain(looks);
        let brief = background.fine().1.live_s < slice.live_s;
        let natural = found
            .explanation
            .nuclides
            .iter()
            .any(|named| named.class == NuclideClass::Norm);
        Some(if brief && natural {
            explain(looks.saturating_mul(BRIEF_BACKGROUND_ODDS))
        } else {
            found
        })
    }

    /// Explains a slice by its peaks alone; none unless they show a source that is not natural.
    pub(super) fn explain_peaks(&self, slice: &Slice) -> Option<Tracked> {
        let (templates, calibration) = (templates_of(&self.detector), self.calibration());
        let continuum = background::continuum(slice, calibration.peak_bins(&templates.grid));
        let variance = continuum
            .iter()
            .map(|counts| 0.5 * counts + libm::pow(CONTINUUM_DEVIATION * counts, 2.0));
        let variance: Vec<f64> = variance.collect();
        let observation = Observation::new(templates, slice.first..slice.end, &slice.counts, &continuum, &variance);
        let explanation = explain::explain_peaks(&observation.calibrated(calibration, &continuum))?;
        Some(Tracked { explanation, gain: 1.0 })
    }
}
