//! Evaluates radiation detection and nuclide identification by resampling reference spectra to the duration of a lane
//! pass.
//!
//! Each row of the input table is a long measurement that includes background. Poisson counts for a pass of a few
//! seconds are drawn from its rates and compared with a background sampled for [`Settings::background_seconds`]. The
//! detection threshold is set on one set of resampled backgrounds, and the false alarm rate is measured on another. The
//! nuclide templates used for identification are not fitted to the table, so every row is test data.

pub mod spectra;

use std::collections::BTreeMap;

use portcullis_detectors::radiation::BackgroundOrigin;
use portcullis_detectors::radiation::spectral::explain::{Explanation, explain};
use portcullis_detectors::radiation::spectral::fit::Observation;
use portcullis_detectors::radiation::spectral::grid::channel_edges;
use portcullis_detectors::radiation::spectral::nuclides::NuclideClass;
use portcullis_detectors::radiation::spectral::response::Detector;
use portcullis_detectors::radiation::spectral::slices::{Slice, SpectralBackground};
use portcullis_detectors::radiation::spectral::templates::Templates;
use portcullis_detectors::radiation::spectral::templates_of;
use serde::Serialize;
use thiserror::Error;

use crate::Estimate;
use crate::noise::SeededRng;
use spectra::{BACKGROUND, ReferenceSpectrum, SpectraError};

/// Settings for a radiation evaluation.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Settings {
    /// Live time of a pass, in seconds.
    pub seconds: f64,
    /// Number of passes per spectrum.
    pub trials: u32,
    /// The random seed.
    pub seed: u64,
    /// Target alarm rate on background-only passes.
    pub false_alarm_rate: f64,
    /// Duration of the background measurement, in seconds.
    pub background_seconds: f64,
    /// Channel width of the input spectra, in keV. The first channel starts at 0.
    pub kev_per_channel: f64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            seconds: 5.0,
            trials: 200,
            seed: 1,
            false_alarm_rate: 0.01,
            background_seconds: 300.0,
            kev_per_channel: 3.0,
        }
    }
}

/// An error that prevents a radiation evaluation.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RadiationError {
    /// The table of spectra is invalid.
    #[error(transparent)]
    Spectra(#[from] SpectraError),
    /// A setting is out of range.
    #[error("{field} is invalid: {why}")]
    Setting {
        /// The setting's name.
        field: &'static str,
        /// A description of the valid range.
        why: &'static str,
    },
    /// A spectrum is unusable, for example because it cannot be rebinned to the energy grid.
    #[error("spectrum {name}: {why}; correct the row or kev_per_channel")]
    Row {
        /// The row's name.
        name: String,
        /// A description of the problem.
        why: String,
    },
}

/// Results for one reference spectrum.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SpectrumReport {
    /// The row's name.
    pub name: String,
    /// The true nuclide class, or `None` for nuclides without templates.
    pub class: Option<&'static str>,
    /// Count rate above background, in counts per second.
    pub excess_cps: f64,
    /// The fraction of passes that raised an alarm.
    pub detected: Estimate,
    /// The fraction of passes assigned to the correct class.
    pub right_class: Option<Estimate>,
    /// The fraction of passes in which the correct nuclide was identified.
    pub named: Option<Estimate>,
    /// Mean weight of evidence for nuclear material, in milli-decibans.
    pub weight_mean: f64,
}

/// One row of the confusion matrix.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ConfusionRow {
    /// Number of spectra of this class.
    pub spectra: u64,
    /// Number of passes sampled from those spectra.
    pub passes: u64,
    /// The fraction of passes that raised an alarm.
    pub detected: Estimate,
    /// The fraction of passes assigned to each class.
    pub called: BTreeMap<&'static str, Estimate>,
}

/// Detection and identification performance.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct RadiationReport {
    /// Duration of a pass, in seconds.
    pub seconds: f64,
    /// Number of passes per spectrum.
    pub trials: u32,
    /// The seed.
    pub seed: u64,
    /// The target false alarm rate.
    pub false_alarm_rate: f64,
    /// The false alarm rate on background passes that were not used to set the threshold.
    pub false_alarms: Estimate,
    /// The alarm threshold, as the natural log of the likelihood ratio.
    pub threshold: f64,
    /// The alarm rate for sources in the nuclide library.
    pub detection: Estimate,
    /// The confusion matrix, keyed by true class. Covers the library's nuclides and the background.
    pub confusion: BTreeMap<&'static str, ConfusionRow>,
    /// Classification results for nuclides that have no template.
    pub outside_library: ConfusionRow,
    /// Results for each input spectrum.
    pub spectra: Vec<SpectrumReport>,
}

/// Accumulated counts for a group of spectra.
#[derive(Debug, Default)]
struct Tally {
    spectra: u64,
    passes: u64,
    detected: u64,
    predicted: BTreeMap<&'static str, u64>,
}

impl Tally {
    fn row(&self) -> ConfusionRow {
        let predicted = self
            .predicted
            .iter()
            .map(|(class, hits)| (*class, Estimate::from_counts(*hits, self.passes)));
        ConfusionRow {
            spectra: self.spectra,
            passes: self.passes,
            detected: Estimate::from_counts(self.detected, self.passes),
            called: predicted.collect(),
        }
    }
}

/// Samples passes from reference spectra and runs nuclide identification on them.
struct Evaluator<'s> {
    settings: &'s Settings,
    templates: &'static Templates,
    background: SpectralBackground,
}

/// Samples passes from the spectra in `csv` and reports how they are detected and classified. `progress` receives the
/// number of completed steps and the total.
///
/// # Errors
/// Fails if the table or a setting is invalid. The [`RadiationError`] identifies the line and column, or the setting.
pub fn evaluate(
    csv: &(impl AsRef<[u8]> + ?Sized),
    settings: &Settings,
    progress: &dyn Fn(u64, u64),
) -> Result<RadiationReport, RadiationError> {
    check(settings)?;
    let spectra = spectra::read(csv)?;
    let detector = Detector::from_channel_width(settings.kev_per_channel);
    let background_spectrum = spectra
        .iter()
        .find(|spectrum| spectrum.name == BACKGROUND)
        .ok_or(SpectraError::Missing { what: BACKGROUND })?;
    let templates = templates_of(&detector);
    let mut rng = SeededRng::new(settings.seed, 0);
    let slice = sample_counts(
        templates,
        settings,
        background_spectrum,
        settings.background_seconds,
        &mut rng,
    )?;
    let background =
        SpectralBackground::from_slice(slice, None, BackgroundOrigin::Measured).ok_or_else(|| RadiationError::Row {
            name: BACKGROUND.to_owned(),
            why: "it has no counts".to_owned(),
        })?;
    let evaluator = Evaluator {
        settings,
        templates,
        background,
    };
    let total_steps = spectra.len() as u64 + 1;
    let threshold = evaluator.threshold(background_spectrum)?;
    progress(1, total_steps);

    let mut tallies: BTreeMap<&'static str, Tally> = BTreeMap::new();
    let mut outside_library = Tally::default();
    let mut reports = Vec::new();
    for (index, spectrum) in spectra.iter().enumerate() {
        let class = spectrum.class();
        let tally = match class {
            Some(class) => tallies.entry(class.as_str()).or_default(),
            None => &mut outside_library,
        };
        let mut rng = SeededRng::new(settings.seed, 2 + index as u64);
        reports.push(evaluator.evaluate_spectrum(spectrum, background_spectrum, threshold, tally, &mut rng)?);
        progress(index as u64 + 2, total_steps);
    }
    let (mut hits, mut passes) = (0, 0);
    for (class, tally) in &tallies {
        if *class != NuclideClass::Background.as_str() {
            hits += tally.detected;
            passes += tally.passes;
        }
    }
    let confusion: BTreeMap<_, _> = tallies.iter().map(|(class, tally)| (*class, tally.row())).collect();
    let false_alarms = confusion
        .get(NuclideClass::Background.as_str())
        .map_or_else(|| Estimate::from_counts(0, 0), |row| row.detected);
    Ok(RadiationReport {
        seconds: settings.seconds,
        trials: settings.trials,
        seed: settings.seed,
        false_alarm_rate: settings.false_alarm_rate,
        false_alarms,
        threshold,
        detection: Estimate::from_counts(hits, passes),
        confusion,
        outside_library: outside_library.row(),
        spectra: reports,
    })
}

fn check(settings: &Settings) -> Result<(), RadiationError> {
    let positive = |value: f64| value.is_finite() && value > 0.0;
    let invalid = |field, reason| Err(RadiationError::Setting { field, why: reason });
    if !positive(settings.seconds) || settings.seconds > 3_600.0 {
        return invalid("seconds", "must be greater than 0 and at most 3600");
    }
    if settings.trials == 0 || settings.trials > 1_000_000 {
        return invalid("trials", "must be from 1 to 1000000");
    }
    if !(settings.false_alarm_rate > 0.0 && settings.false_alarm_rate < 1.0) {
        return invalid("false_alarm_rate", "must be greater than 0 and less than 1");
    }
    if !positive(settings.background_seconds) || settings.background_seconds > 1e6 {
        return invalid("background_seconds", "must be greater than 0 and at most 1000000");
    }
    if !positive(settings.kev_per_channel) {
        return invalid("kev_per_channel", "must be the channel width in keV, greater than 0");
    }
    Ok(())
}

impl Evaluator<'_> {
    /// Returns how many background passes are needed to resolve the target false alarm rate. This many passes set the
    /// threshold, and as many new ones test it.
    fn background_passes(&self) -> u64 {
        let needed = (20.0 / self.settings.false_alarm_rate).min(100_000.0) as u64;
        needed.max(u64::from(self.settings.trials))
    }

    /// Returns the log-likelihood ratio that background passes exceed at the target false alarm rate.
    fn threshold(&self, background_spectrum: &ReferenceSpectrum) -> Result<f64, RadiationError> {
        let mut rng = SeededRng::new(self.settings.seed, 1);
        let mut log_ratios = Vec::new();
        for _ in 0..self.background_passes() {
            log_ratios.push(self.simulate_pass(background_spectrum, &mut rng)?.evidence);
        }
        log_ratios.sort_by(f64::total_cmp);
        let allowed_false_alarms = (self.settings.false_alarm_rate * log_ratios.len() as f64) as usize;
        let index = log_ratios.len().saturating_sub(allowed_false_alarms + 1);
        Ok(log_ratios.get(index).copied().unwrap_or(0.0))
    }

    fn simulate_pass(&self, spectrum: &ReferenceSpectrum, rng: &mut SeededRng) -> Result<Explanation, RadiationError> {
        let slice = sample_counts(self.templates, self.settings, spectrum, self.settings.seconds, rng)?;
        let (expected, variance) = self.background.expected(&slice);
        let bins = self.background.common_bins(&slice);
        let observation = Observation::new(self.templates, bins, &slice.counts, &expected, &variance);
        let (natural_radioactivity_declared, observations_per_pass) = (false, 1);
        Ok(explain(
            &observation,
            natural_radioactivity_declared,
            observations_per_pass,
        ))
    }

    fn evaluate_spectrum(
        &self,
        spectrum: &ReferenceSpectrum,
        background_spectrum: &ReferenceSpectrum,
        threshold: f64,
        tally: &mut Tally,
        rng: &mut SeededRng,
    ) -> Result<SpectrumReport, RadiationError> {
        let class = spectrum.class();
        let passes = if class == Some(NuclideClass::Background) {
            self.background_passes()
        } else {
            u64::from(self.settings.trials)
        };
        let (mut detected, mut correct_class, mut identified, mut weight_sum) = (0, 0, 0, 0.0);
        for _ in 0..passes {
            let explanation = self.simulate_pass(spectrum, rng)?;
            detected += u64::from(explanation.evidence > threshold);
            *tally.predicted.entry(explanation.class.as_str()).or_default() += 1;
            correct_class += u64::from(Some(explanation.class) == class);
            identified += u64::from(
                spectrum
                    .nuclide()
                    .is_some_and(|nuclide| explanation.identifies(nuclide.name)),
            );
            weight_sum += f64::from(explanation.weight());
        }
        tally.spectra += 1;
        tally.passes += passes;
        tally.detected += detected;
        let cps = |spectrum: &ReferenceSpectrum| spectrum.counts.iter().sum::<f64>() / spectrum.live_s;
        Ok(SpectrumReport {
            name: spectrum.name.clone(),
            class: class.map(NuclideClass::as_str),
            excess_cps: cps(spectrum) - cps(background_spectrum),
            detected: Estimate::from_counts(detected, passes),
            right_class: class.map(|_| Estimate::from_counts(correct_class, passes)),
            named: spectrum.nuclide().map(|_| Estimate::from_counts(identified, passes)),
            weight_mean: weight_sum / passes as f64,
        })
    }
}

/// Samples Poisson counts from a spectrum for `seconds`, and rebins them to the templates' energy grid.
fn sample_counts(
    templates: &Templates,
    settings: &Settings,
    spectrum: &ReferenceSpectrum,
    seconds: f64,
    rng: &mut SeededRng,
) -> Result<Slice, RadiationError> {
    let row_error = |finding: portcullis_domain::finding::Finding| RadiationError::Row {
        name: spectrum.name.clone(),
        why: finding.to_string(),
    };
    let edges = channel_edges(&[0.0, settings.kev_per_channel], spectrum.counts.len()).map_err(row_error)?;
    let duration_ratio = seconds / spectrum.live_s;
    let counts: Vec<f64> = spectrum
        .counts
        .iter()
        .map(|counts| rng.poisson(counts * duration_ratio))
        .collect();
    let binned = templates.grid.rebin(&edges, &counts).map_err(row_error)?;
    Ok(Slice {
        counts: binned.counts,
        live_s: seconds,
        real_us: (seconds * 1e6) as u64,
        first: binned.first,
        end: binned.end,
    })
}

#[cfg(test)]
mod tests;
