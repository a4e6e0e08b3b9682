//! One radiation portal: interpreted by its spectra if its detectors resolve peaks, else by its counts.

use std::borrow::Cow;

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{DetectorCounts, DetectorMaterial, RadiationKind, RadiationSample};

use super::gross::WINDOW_CHANNELS_MAX;
use super::spectral::slices::{SpectralBackground, detector_of};
use super::spectral::{self, PLANNED_SECONDS, SpectralInterpreter};
use super::{PLANNED_SAMPLES, Progress, RadiationInterpreter};
use crate::interpretation::Interpretation;

/// Interprets a pass of a portal of any kind while it happens.
#[derive(Debug, Clone)]
pub enum PortalInterpreter {
    /// By gross counts and energy windows.
    Counts(Box<RadiationInterpreter>),
    /// By spectra.
    Spectra(Box<SpectralInterpreter>),
    /// Plastic panels by their counts, and the spectrometers beside them by their spectra.
    Hybrid(Box<RadiationInterpreter>, Box<SpectralInterpreter>),
}

impl PortalInterpreter {
    /// Starts a pass whose first sample is `first`: its detectors say which kind of portal this is. `backgrounds` were
    /// measured without a vehicle; may be empty.
    pub fn new(first: &RadiationSample, backgrounds: &[RadiationSample], manifest: &Manifest) -> Self {
        let by_counts = |backgrounds: &[RadiationSample]| {
            Box::new(RadiationInterpreter::with_backgrounds(
                backgrounds,
                manifest,
                PLANNED_SAMPLES,
            ))
        };
        let Some(detector) = detector_of(&part(first, Part::Spectrometers)) else {
            return Self::Counts(by_counts(backgrounds));
        };
        let of = |wanted| -> Vec<RadiationSample> {
            backgrounds
                .iter()
                .map(|sample| part(sample, wanted).into_owned())
                .collect()
        };
        let background = SpectralBackground::measured(&detector, &of(Part::Spectrometers));
        let spectra = Box::new(SpectralInterpreter::new(background, Some(manifest), PLANNED_SECONDS));
        match first
            .detectors
            .iter()
            .any(|one| is_plastic(one) || has_counts_only(one))
        {
            true => Self::Hybrid(by_counts(&of(Part::Plastic)), spectra),
            false => Self::Spectra(spectra),
        }
    }

    /// Takes the next sample.
    pub fn push(&mut self, sample: &RadiationSample) -> Interpretation {
        match self {
            Self::Counts(counts) => interpretation(counts.push(sample), counts.findings()),
            Self::Spectra(spectra) => {
                interpretation(spectra.push(&part(sample, Part::Spectrometers)), spectra.findings())
            }
            Self::Hybrid(counts, spectra) => {
                counts.push(&part(sample, Part::Plastic));
                interpretation(spectra.push(&part(sample, Part::Spectrometers)), spectra.findings())
            }
        }
    }

    /// The vehicle is through.
    pub fn finish(&mut self) -> Interpretation {
        match self {
            Self::Counts(counts) => interpretation(counts.finish(), counts.findings()),
            Self::Spectra(spectra) => interpretation(spectra.finish(), spectra.findings()),
            Self::Hybrid(counts, spectra) => combined(
                interpretation(counts.finish(), counts.findings()),
                interpretation(spectra.finish(), spectra.findings()),
            ),
        }
    }

    /// Name and version of the interpreter.
    pub fn version(&self) -> &'static str {
        match self {
            Self::Counts(_) => super::VERSION,
            Self::Spectra(_) | Self::Hybrid(..) => spectral::VERSION,
        }
    }
}

fn interpretation(progress: Progress, findings: Vec<Finding>) -> Interpretation {
    Interpretation {
        weights: progress.weights,
        ability: progress.ability,
        findings,
    }
}

/// The spectra decide, unless the panels alarm at something that the spectra do not identify.
fn combined(panels: Interpretation, spectra: Interpretation) -> Interpretation {
    let has = |found: &Interpretation, code| found.findings.iter().any(|finding| finding.code == code);
    let weight = |found: &Interpretation| found.weights.of(ThreatFamily::Nuclear);
    let unidentified = has(&panels, FindingCode::GammaUnexplained) && !has(&spectra, FindingCode::NuclideFound);
    if unidentified && weight(&panels) > weight(&spectra) {
        panels
    } else {
        spectra
    }
}

/// The gamma detectors of one kind; neutron detectors and plain counters belong to both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Plastic,
    Spectrometers,
}

/// Whether a gamma detector shows no photopeaks, so that no nuclide's template fits it.
fn is_plastic(detector: &DetectorCounts) -> bool {
    let windowed = match &detector.spectrum {
        Some(spectrum) => (1..=WINDOW_CHANNELS_MAX).contains(&spectrum.counts.len()),
        None => !detector.windows.is_empty(),
    };
    detector.kind == RadiationKind::Gamma && (windowed || detector.description.material == Some(DetectorMaterial::Pvt))
}

/// A gamma detector without a spectrum: a counter, or a spectrometer whose spectrum is missing.
fn has_counts_only(detector: &DetectorCounts) -> bool {
    detector.kind == RadiationKind::Gamma && detector.spectrum.is_none() && detector.windows.is_empty()
}

fn part(sample: &RadiationSample, wanted: Part) -> Cow<'_, RadiationSample> {
    let belongs = |detector: &&DetectorCounts| {
        detector.kind == RadiationKind::Neutron
            || has_counts_only(detector)
            || is_plastic(detector) == (wanted == Part::Plastic)
    };
    if sample.detectors.iter().all(|detector| belongs(&detector)) {
        return Cow::Borrowed(sample);
    }
    Cow::Owned(RadiationSample {
        real_time_us: sample.real_time_us,
        detectors: sample.detectors.iter().filter(belongs).cloned().collect(),
    })
}
