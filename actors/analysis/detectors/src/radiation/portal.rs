//! Selects the analysis for a radiation portal: spectral if its detectors resolve peaks, and gross counts otherwise.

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

/// Interprets a pass incrementally, for any type of portal.
#[derive(Debug, Clone)]
pub enum PortalInterpreter {
    /// Uses gross counts and energy windows.
    Counts(Box<RadiationInterpreter>),
    /// Uses spectra.
    Spectra(Box<SpectralInterpreter>),
    /// Uses gross counts for the plastic panels and spectra for the spectrometers.
    Hybrid(Box<RadiationInterpreter>, Box<SpectralInterpreter>),
}

impl PortalInterpreter {
    /// Starts a pass, inferring the portal type from the detectors in the `first` sample. `backgrounds` are samples of
    /// the empty portal, and may be empty.
    pub fn new(first: &RadiationSample, backgrounds: &[RadiationSample], manifest: &Manifest) -> Self {
        let count_interpreter = |backgrounds: &[RadiationSample]| {
            Box::new(RadiationInterpreter::with_backgrounds(
                backgrounds,
                manifest,
                PLANNED_SAMPLES,
            ))
        };
        let Some(detector) = detector_of(&select_group(first, DetectorGroup::Spectrometers)) else {
            return Self::Counts(count_interpreter(backgrounds));
        };
        let backgrounds_for = |group| -> Vec<RadiationSample> {
            backgrounds
                .iter()
                .map(|sample| select_group(sample, group).into_owned())
                .collect()
        };
        let background = SpectralBackground::measured(&detector, &backgrounds_for(DetectorGroup::Spectrometers));
        let spectra = Box::new(SpectralInterpreter::new(background, Some(manifest), PLANNED_SECONDS));
        match first
            .detectors
            .iter()
            .any(|counts| is_plastic(counts) || has_counts_only(counts))
        {
            true => Self::Hybrid(count_interpreter(&backgrounds_for(DetectorGroup::Plastic)), spectra),
            false => Self::Spectra(spectra),
        }
    }

    /// Adds a sample and returns the cumulative result.
    pub fn push(&mut self, sample: &RadiationSample) -> Interpretation {
        match self {
            Self::Counts(counts) => interpretation(counts.push(sample), counts.findings()),
            Self::Spectra(spectra) => interpretation(
                spectra.push(&select_group(sample, DetectorGroup::Spectrometers)),
                spectra.findings(),
            ),
            Self::Hybrid(counts, spectra) => {
                counts.push(&select_group(sample, DetectorGroup::Plastic));
                interpretation(
                    spectra.push(&select_group(sample, DetectorGroup::Spectrometers)),
                    spectra.findings(),
                )
            }
        }
    }

    /// Ends the pass and returns the final result.
    pub fn finish(&mut self) -> Interpretation {
        match self {
            Self::Counts(counts) => interpretation(counts.finish(), counts.findings()),
            Self::Spectra(spectra) => interpretation(spectra.finish(), spectra.findings()),
            Self::Hybrid(counts, spectra) => select_hybrid_result(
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

/// Chooses between the results of the plastic panels and the spectrometers. The panels' result is used only if it has
/// an unexplained alarm and the higher weight, and the spectrometers identified no nuclide.
fn select_hybrid_result(panels: Interpretation, spectra: Interpretation) -> Interpretation {
    let has_finding = |result: &Interpretation, code| result.findings.iter().any(|finding| finding.code == code);
    let weight = |result: &Interpretation| result.weights.for_family(ThreatFamily::Nuclear);
    let unidentified =
        has_finding(&panels, FindingCode::GammaUnexplained) && !has_finding(&spectra, FindingCode::NuclideFound);
    if unidentified && weight(&panels) > weight(&spectra) {
        panels
    } else {
        spectra
    }
}

/// A group of gamma detectors. Neutron detectors and counts-only detectors belong to both groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DetectorGroup {
    Plastic,
    Spectrometers,
}

/// Returns whether this is a gamma detector that resolves no photopeaks, so nuclide templates do not apply.
fn is_plastic(detector: &DetectorCounts) -> bool {
    let windowed = match &detector.spectrum {
        Some(spectrum) => (1..=WINDOW_CHANNELS_MAX).contains(&spectrum.counts.len()),
        None => !detector.windows.is_empty(),
    };
    detector.kind == RadiationKind::Gamma && (windowed || detector.description.material == Some(DetectorMaterial::Pvt))
}

/// Returns whether this is a gamma detector with no energy data: a simple counter, or a spectrometer whose spectrum is
/// missing.
fn has_counts_only(detector: &DetectorCounts) -> bool {
    detector.kind == RadiationKind::Gamma && detector.spectrum.is_none() && detector.windows.is_empty()
}

fn select_group(sample: &RadiationSample, group: DetectorGroup) -> Cow<'_, RadiationSample> {
    let belongs = |detector: &&DetectorCounts| {
        detector.kind == RadiationKind::Neutron
            || has_counts_only(detector)
            || is_plastic(detector) == (group == DetectorGroup::Plastic)
    };
    if sample.detectors.iter().all(|detector| belongs(&detector)) {
        return Cow::Borrowed(sample);
    }
    Cow::Owned(RadiationSample {
        real_time_us: sample.real_time_us,
        detectors: sample.detectors.iter().filter(belongs).cloned().collect(),
    })
}
