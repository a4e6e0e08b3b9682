//! Source injection: adds the counts of a simulated point source to a threat-free radiation portal pass.
//!
//! For spectrometers, the injected spectrum is the same template that is later used to identify the nuclide, so the
//! results are optimistic. For plastic scintillator panels, it is a sum of flat Compton continua. Counts have Poisson
//! noise; dead time and pile-up are not modelled.

use portcullis_detectors::radiation::spectral::response::Detector;
use portcullis_detectors::radiation::spectral::templates::{Shielding, Template};
use portcullis_detectors::radiation::spectral::templates_of;
use portcullis_domain::reading::{DetectorCounts, DetectorMaterial, RadiationKind, ReadingContent, Spectrum};

use crate::noise::SeededRng;

/// The nuclides to inject, by their names in the nuclide library.
pub(super) const NUCLIDES: [&str; 4] = ["U235", "Pu239", "Cs137", "Co60"];
/// Peak count rates of a source, as multiples of the mean rate of the pass.
pub(super) const STRENGTHS: [f64; 5] = [0.1, 0.25, 0.5, 1.0, 2.0];

/// Half width at half maximum of a passing source's count rate, in seconds.
const HALF_WIDTH_S: f64 = 1.1;
/// A spectrum with at most this many channels is treated as a set of energy windows.
const WINDOW_CHANNELS_MAX: usize = 16;
const ELECTRON_REST_ENERGY_KEV: f64 = 511.0;

/// Returns a copy of `pass` with a source injected at a random position in its middle third.
pub(super) fn inject(
    pass: &[ReadingContent],
    nuclide: &str,
    strength: f64,
    rng: &mut SeededRng,
) -> Vec<ReadingContent> {
    let mut injected = pass.to_vec();
    let mut samples: Vec<_> = injected
        .iter_mut()
        .filter_map(|content| match content {
            ReadingContent::Radiation(sample) => Some(sample),
            _ => None,
        })
        .collect();
    let seconds = |us: u64| us as f64 / 1e6;
    let pass_duration_s: f64 = samples.iter().map(|sample| seconds(sample.real_time_us)).sum();
    let (mut counts, mut gamma_detector_seconds) = (0.0, 0.0);
    for sample in &samples {
        for detector in sample
            .detectors
            .iter()
            .filter(|panel| panel.kind == RadiationKind::Gamma)
        {
            counts += detector.counts as f64;
            gamma_detector_seconds += seconds(sample.real_time_us);
        }
    }
    let peak_cps = strength * counts / f64::max(gamma_detector_seconds, 1e-6);
    let closest_approach_s = pass_duration_s * (1.0 + rng.unit()) / 3.0;
    // The rate falls with the square of the distance: a Lorentzian in time, whose integral is an arc tangent.
    let cumulative_counts =
        |at_s: f64| peak_cps * HALF_WIDTH_S * libm::atan((at_s - closest_approach_s) / HALF_WIDTH_S);
    let mut start_s = 0.0;
    for sample in &mut samples {
        let end_s = start_s + seconds(sample.real_time_us);
        for detector in sample
            .detectors
            .iter_mut()
            .filter(|panel| panel.kind == RadiationKind::Gamma)
        {
            add_counts(
                detector,
                nuclide,
                cumulative_counts(end_s) - cumulative_counts(start_s),
                rng,
            );
        }
        start_s = end_s;
    }
    injected
}

fn add_counts(detector: &mut DetectorCounts, nuclide: &str, expected: f64, rng: &mut SeededRng) {
    let energy_cdf = response_cdf(detector, nuclide);
    let mut sample_counts = |share: f64| rng.poisson(expected * share.max(0.0)) as u64;
    let mut added = None;
    if let Some(spectrum) = &mut detector.spectrum {
        let edges: Vec<f64> = (0..=spectrum.counts.len())
            .map(|channel| energy_cdf(edge_kev(spectrum, channel)))
            .collect();
        let calibrated = edges.first() < edges.last();
        let total = spectrum
            .counts
            .iter()
            .map(|counts| f64::from(*counts))
            .sum::<f64>()
            .max(1.0);
        for (counts, edges) in spectrum.counts.iter_mut().zip(edges.windows(2)) {
            // Without an energy calibration, distribute the counts in proportion to the background.
            let extra = sample_counts(if calibrated {
                edges[1] - edges[0]
            } else {
                f64::from(*counts) / total
            });
            *counts = counts.saturating_add(u32::try_from(extra).unwrap_or(u32::MAX));
            *added.get_or_insert(0) += extra;
        }
    }
    let total = detector
        .windows
        .iter()
        .map(|entry| entry.counts as f64)
        .sum::<f64>()
        .max(1.0);
    let mut added_to_windows = None;
    for window in &mut detector.windows {
        let background_share = window.counts as f64 / total;
        let extra = sample_counts(
            window
                .range_kev
                .map_or(background_share, |(low, high)| energy_cdf(high) - energy_cdf(low)),
        );
        window.counts = window.counts.saturating_add(extra);
        *added_to_windows.get_or_insert(0) += extra;
    }
    let added = added.or(added_to_windows).unwrap_or_else(|| sample_counts(1.0));
    detector.counts = detector.counts.saturating_add(added);
}

fn edge_kev(spectrum: &Spectrum, channel: usize) -> f64 {
    let coefficients = spectrum.calibration_kev.iter().rev();
    coefficients.fold(0.0, |sum, coefficient| sum * channel as f64 + coefficient)
}

/// Returns a function that maps an energy in keV to the fraction of the source's counts that the detector records below
/// that energy.
fn response_cdf(detector: &DetectorCounts, nuclide: &str) -> Box<dyn Fn(f64) -> f64> {
    let spectrometer = detector
        .spectrum
        .as_ref()
        .filter(|spectrum| spectrum.counts.len() > WINDOW_CHANNELS_MAX)
        .filter(|_| detector.description.material != Some(DetectorMaterial::Pvt))
        .map(|spectrum| {
            let width =
                (edge_kev(spectrum, spectrum.counts.len()) - edge_kev(spectrum, 0)) / spectrum.counts.len() as f64;
            Detector::from_description(&detector.description).unwrap_or(Detector::from_channel_width(width))
        });
    let templates = templates_of(&spectrometer.unwrap_or(Detector::NAI));
    let is_match = |candidate: &&Template| candidate.nuclide.name == nuclide && candidate.shielding == Shielding::Plate;
    let Some(template) = templates.templates.iter().find(is_match) else {
        return Box::new(|_| 0.0);
    };
    if spectrometer.is_none() {
        // Gamma lines below 100 keV are absorbed by the container.
        let lines = template.nuclide.lines.iter().filter(|(kev, _)| *kev >= 100.0);
        let total: f64 = lines.clone().map(|(_, intensity)| intensity).sum();
        let compton_edge = |kev: f64| kev * 2.0 * kev / (ELECTRON_REST_ENERGY_KEV + 2.0 * kev);
        return Box::new(move |limit_kev| {
            let shares = lines
                .clone()
                .map(|(kev, intensity)| intensity * (limit_kev / compton_edge(*kev)).clamp(0.0, 1.0));
            shares.sum::<f64>() / total
        });
    }
    let edges = templates.grid.edges_kev();
    let cumulative: Vec<f64> = template
        .shape
        .iter()
        .scan(0.0, |sum, share| Some(std::mem::replace(sum, *sum + share)))
        .collect();
    Box::new(move |kev| match edges.partition_point(|edge| *edge <= kev) {
        0 => 0.0,
        upper if upper == edges.len() => 1.0,
        upper => {
            let fraction_of_bin = (kev - edges[upper - 1]) / (edges[upper] - edges[upper - 1]);
            cumulative[upper - 1] + fraction_of_bin * template.shape[upper - 1]
        }
    })
}

#[cfg(test)]
mod tests {
    use portcullis_detectors::LearnedModels;
    use portcullis_domain::evidence::Modality;
    use portcullis_domain::id::Timestamp;
    use portcullis_domain::policy::Policy;

    use super::*;
    use crate::recording::Recording;
    use crate::screening::{ScreeningInput, screen};

    #[test]
    fn strong_source_is_identified_and_zero_strength_changes_nothing() {
        let clean_pass = Recording::read(include_bytes!("../../../../../docs/samples/quiet.n42")).unwrap();
        let clean_pass = clean_pass.into_readings();
        let rng = &mut SeededRng::new(1, 1);
        assert_eq!(inject(&clean_pass, "Cs137", 0.0, rng), clean_pass);
        for nuclide in NUCLIDES {
            let input = ScreeningInput {
                sensors: vec![(Modality::Radiation, inject(&clean_pass, nuclide, 2.0, rng))],
                ..ScreeningInput::default()
            };
            let screened = screen(&Policy::initial(), &LearnedModels::none(), &input, Timestamp::ZERO);
            let findings = &screened.evidence[0].findings;
            assert!(
                findings.iter().any(|entry| entry.finding.detail.contains(nuclide)),
                "{nuclide}: {findings:?}"
            );
        }
    }
}
