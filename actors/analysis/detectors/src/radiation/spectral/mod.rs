//! Identifies nuclides in a portal's gamma spectra and computes the weight of evidence for nuclear material.
//!
//! - [`nuclides`]: published gamma lines and the class of each nuclide
//! - [`response`], [`templates`]: computed (not measured) detector spectra of each nuclide behind several shieldings
//! - [`grid`], [`rebinning`]: map spectra with any calibration onto common bins
//! - [`slices`]: one-second spectra and the background
//! - [`fit`]: the likelihood of background plus templates, with nuisance parameters for template errors
//! - [`explain`]: the class, nuclides and weight of the best fit
//! - [`goods`]: naturally radioactive goods
//!
//! During a pass, the weight is provisional and no nuclides are reported. Afterwards, the summed spectrum is fitted at
//! the best-matching gain. Up to two anomalous four-second windows are also fitted, because a source that passes
//! quickly is diluted in the sum. The likelihood is penalised for the number of candidate windows, so a longer pass
//! does not inflate the evidence.

mod attenuation;
mod background;
mod continuum;
mod emission;
pub mod explain;
mod findings;
pub mod fit;
mod gain;
pub mod goods;
pub mod grid;
mod library;
mod model;
pub mod nuclides;
mod peak;
mod pile_up;
mod profile;
pub mod rebinning;
pub mod response;
mod screening;
mod search;
pub mod slices;
mod spectrometer;
pub mod templates;
mod transport;

use std::sync::OnceLock;

use portcullis_domain::detail::Detail;
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily, Weights};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::RadiationSample;

use super::counting::{CountAnalysis, ScoredCounts};
use super::{BackgroundOrigin, Progress, SampleCounts};
use crate::interpretation::{Interpretation, WEIGHT_CAP, milli_decibans};
use explain::{Explanation, UNEXPLAINED_LOG_RATIO};
use gain::GainCorrectedExplanation;
use nuclides::NuclideClass;
use profile::WINDOW_SECONDS;
use response::Detector;
use slices::{Slice, SpectralBackground};
use spectrometer::Spectrometer;
use templates::Templates;

/// Name and version of this interpreter.
pub const VERSION: &str = "radiation-spectral/3";

/// The default expected length of a pass, in seconds.
pub const PLANNED_SECONDS: usize = 16;
/// Minimum length of a slice, and thus the shortest interval between fits, in microseconds.
const SECOND_US: u64 = 1_000_000;
/// The assumed sample rate.
const SAMPLES_PER_SECOND: usize = 4;
/// Without a measured background, this many seconds from one end of the pass are used instead.
const FALLBACK_BACKGROUND_SECONDS: usize = 2;
/// Limit on stored one-second slices. Older slices only contribute to the summed spectrum.
const MAX_STORED_SECONDS: usize = 240;
/// Below this live-time fraction, counts are too distorted for `DetectionCapability::Clear`.
const MIN_CLEAR_LIVE_FRACTION: f64 = 0.5;
/// The portal is occupied while counts differ from the background by this fraction and by three standard deviations.
const OCCUPANCY_THRESHOLD: f64 = 0.05;
/// Neutron evidence above which an alarm is reported: the natural log of 1,000 to 1.
const NEUTRON_ALARM_THRESHOLD: f64 = 6.9;
/// During a pass, the spectrum is refitted whenever the count rate has grown by this factor.
const REFIT_RATE_FACTOR: f64 = 1.5;

/// Returns the templates for a detector type at its nominal resolution. They are computed once per process.
pub fn templates_of(detector: &Detector) -> &'static Templates {
    static CACHE: [OnceLock<Templates>; Detector::ALL.len()] = [const { OnceLock::new() }; Detector::ALL.len()];
    let kind = Detector::ALL
        .iter()
        .position(|kind| kind.name == detector.name)
        .unwrap_or(0);
    CACHE[kind].get_or_init(|| Templates::new(Detector::ALL[kind]))
}

/// The interval during which the count rate indicates a vehicle in the portal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Occupancy {
    /// The first occupied second, counting from 1.
    pub first: usize,
    /// The last occupied second.
    pub last: usize,
}

/// Interprets the spectra of a pass incrementally, as samples arrive.
#[derive(Debug, Clone)]
pub struct SpectralInterpreter {
    /// The commodity heading of the declared goods and the reason for their natural radioactivity, if they have any.
    radioactive_goods: Option<(&'static str, &'static str)>,
    planned_seconds: usize,
    background: Option<SpectralBackground>,
    /// `None` until the first spectrum arrives.
    spectrometer: Option<Spectrometer>,
    current_slice: Option<Slice>,
    slices: Vec<Slice>,
    total: Option<Slice>,
    /// The count rate of the window used in the latest provisional fit.
    last_fit_cps: f64,
    best_explanation: Option<GainCorrectedExplanation>,
    /// Set if natural nuclides were identified, but the count rate peaks like a point source.
    is_point_source: bool,
    neutrons: CountAnalysis,
    finished: bool,
}

impl SpectralInterpreter {
    /// Starts a pass with an expected length of `planned_seconds`. `manifest` is checked for naturally radioactive
    /// goods.
    ///
    /// If `background` is `None`, the quieter end of the pass is used instead. This produces a finding, and the weight
    /// is then never negative.
    pub fn new(background: Option<SpectralBackground>, manifest: Option<&Manifest>, planned_seconds: usize) -> Self {
        let gross = background
            .as_ref()
            .and_then(SpectralBackground::gross_background)
            .copied();
        let planned_samples = planned_seconds.saturating_mul(SAMPLES_PER_SECOND);
        Self {
            radioactive_goods: manifest.and_then(goods::find_radioactive_goods),
            planned_seconds,
            background,
            spectrometer: None,
            current_slice: None,
            slices: Vec::new(),
            total: None,
            last_fit_cps: 0.0,
            best_explanation: None,
            is_point_source: false,
            neutrons: CountAnalysis::new(gross, planned_samples, ScoredCounts::Neutrons),
            finished: false,
        }
    }

    /// Processes the next sample and returns the provisional weights.
    pub fn push(&mut self, sample: &RadiationSample) -> Progress {
        self.neutrons.push(SampleCounts::from_sample(sample));
        if self.spectrometer.is_none() {
            self.spectrometer = Spectrometer::from_first_sample(sample, self.background.as_ref());
            if let Some(spectrometer) = &self.spectrometer {
                self.background = self
                    .background
                    .take()
                    .and_then(|background| background.regridded(spectrometer.detector.bins));
            }
        }
        if let Some(spectrometer) = &mut self.spectrometer {
            let current = self
                .current_slice
                .get_or_insert_with(|| Slice::empty(spectrometer.detector.bins));
            spectrometer.reader.read(sample, current);
            if current.real_us >= SECOND_US {
                self.finish_slice();
                self.update_provisional_fit();
            }
        }
        self.progress()
    }

    /// Ends the pass and returns the final weights.
    pub fn finish(&mut self) -> Progress {
        self.finish_slice();
        self.finished = true;
        if !self.background_measured() {
            self.background = self.background_from_quieter_end().or(self.background.take());
        }
        self.best_explanation = self.final_explanation();
        let has_natural_nuclide = self
            .explanation()
            .is_some_and(|best| best.nuclides.iter().any(|nuclide| nuclide.class == NuclideClass::Norm));
        self.is_point_source = has_natural_nuclide
            && self
                .background
                .as_ref()
                .is_some_and(|background| profile::has_point_source(&self.slices, background));
        self.progress()
    }

    fn finish_slice(&mut self) {
        let Some(slice) = self.current_slice.take().filter(|slice| slice.live_s > 0.0) else {
            return;
        };
        self.total
            .get_or_insert_with(|| Slice::empty(slice.counts.len()))
            .add(&slice);
        if self.slices.len() >= MAX_STORED_SECONDS {
            self.slices.remove(0);
        }
        self.slices.push(slice);
        if self.background.is_none() && self.slices.len() == FALLBACK_BACKGROUND_SECONDS {
            self.background = background_from_pass(&self.slices);
        }
    }

    /// Fits the latest window if the count rate has grown, so that a strong source counts even if the pass never ends.
    fn update_provisional_fit(&mut self) {
        let Some(window) = profile::sum(self.slices.iter().rev().take(WINDOW_SECONDS)) else {
            return;
        };
        if window.cps() <= REFIT_RATE_FACTOR * self.last_fit_cps {
            return;
        }
        let Some(candidate) = self.explain(&window, self.planned_seconds) else {
            return;
        };
        self.last_fit_cps = window.cps();
        if self
            .explanation()
            .is_none_or(|best| candidate.explanation.log_ratio > best.log_ratio)
        {
            self.best_explanation = Some(candidate);
        }
    }

    fn explain(&self, slice: &Slice, trials: usize) -> Option<GainCorrectedExplanation> {
        let spectrometer = self.spectrometer.as_ref()?;
        spectrometer.explain(
            slice,
            self.background.as_ref()?,
            self.radioactive_goods.is_some(),
            trials,
        )
    }

    fn background_measured(&self) -> bool {
        self.background
            .as_ref()
            .is_some_and(|background| background.origin() == BackgroundOrigin::Measured)
    }

    fn background_from_quieter_end(&self) -> Option<SpectralBackground> {
        let ends = [
            self.slices.first_chunk::<FALLBACK_BACKGROUND_SECONDS>(),
            self.slices.last_chunk(),
        ];
        let ends = ends.into_iter().flatten().filter_map(|end| background_from_pass(end));
        ends.min_by(|a, b| a.cps().total_cmp(&b.cps()))
    }

    /// Returns the most alarming explanation among those of the whole pass and its anomalous windows.
    fn final_explanation(&self) -> Option<GainCorrectedExplanation> {
        let whole_pass = self.total.as_ref()?;
        let mut candidates = Vec::from_iter(self.explain(whole_pass, 1));
        if let Some(background) = &self.background {
            let windows = profile::anomalous_windows(&self.slices, whole_pass, background);
            candidates.extend(
                windows
                    .iter()
                    .filter_map(|window| self.explain(window, self.slices.len() / 2)),
            );
        }
        // A background estimated from the pass includes any source that was in view throughout, and so hides it. Search
        // for the peaks of such a source as well.
        let harmless = candidates
            .iter()
            .all(|candidate| candidate.explanation.class.is_harmless());
        if harmless && !self.background_measured() {
            candidates.extend(self.spectrometer.as_ref()?.explain_peaks(whole_pass));
        }
        let rank = |candidate: &GainCorrectedExplanation| {
            let class = candidate.explanation.class;
            (
                !class.is_harmless(),
                candidate.explanation.raises_alarm(),
                candidate.explanation.evidence,
            )
        };
        candidates
            .into_iter()
            .reduce(|best, next| if rank(&next) > rank(&best) { next } else { best })
    }

    /// Describes the peak neutron counts if the evidence exceeds the alarm threshold.
    fn neutron_alarm(&self) -> Option<Detail> {
        let scan = self.neutrons.stats.neutron.as_ref()?;
        (scan.any_source_log_ratio() > NEUTRON_ALARM_THRESHOLD).then(|| scan.describe_peak())
    }

    /// Returns whether there is a gamma alarm without a harmless explanation.
    fn has_unexplained_alarm(&self) -> bool {
        self.is_point_source || self.explanation().is_some_and(|best| !best.class.is_harmless())
    }

    /// Returns the weights and the detection capability for the samples so far. The result is inconclusive (`Shielded`)
    /// until the pass ends, or if there are no usable spectra.
    pub fn progress(&self) -> Progress {
        let neutrons = &self.neutrons.stats;
        let neutron = neutrons
            .neutron
            .as_ref()
            .map_or(0, |scan| milli_decibans(scan.log_ratio(), -WEIGHT_CAP, WEIGHT_CAP));
        let gamma = self.explanation().map_or(0, Explanation::weight);
        let combined = gamma.saturating_add(neutron).clamp(-WEIGHT_CAP, WEIGHT_CAP);
        let weight = if self.has_unexplained_alarm() {
            // The absence of neutrons must not weaken a gamma alarm.
            combined
                .max(gamma)
                .max(milli_decibans(UNEXPLAINED_LOG_RATIO, 0, WEIGHT_CAP))
        } else if self.background_measured() {
            combined
        } else if self.explanation().is_some_and(Explanation::raises_alarm) || self.neutron_alarm().is_some() {
            combined.max(0)
        } else {
            // With an estimated background, only alarms carry weight.
            0
        };
        let reader = self.spectrometer.as_ref().map(|spectrometer| &spectrometer.reader);
        let has_usable_spectra = reader.is_some_and(|reader| reader.accepted > 0 && reader.blind_reason().is_none());
        let clear = self.best_explanation.is_some()
            && self.background_measured()
            && self.neutrons.measured_neutron_cps().is_some() == neutrons.neutron_seen
            && reader
                .is_some_and(|reader| reader.rejected == 0 && reader.min_live_time_fraction >= MIN_CLEAR_LIVE_FRACTION);
        Progress {
            weights: Weights::ZERO.with_weight(ThreatFamily::Nuclear, weight),
            ability: match (self.finished && has_usable_spectra, clear) {
                (false, _) => DetectionCapability::Shielded,
                (true, true) => DetectionCapability::Clear,
                (true, false) => DetectionCapability::Degraded,
            },
        }
    }

    /// Returns the weights, detection capability and findings of the pass.
    pub fn interpretation(&self) -> Interpretation {
        let progress = self.progress();
        Interpretation {
            weights: progress.weights,
            ability: progress.ability,
            findings: self.findings(),
        }
    }

    /// The best explanation so far.
    pub fn explanation(&self) -> Option<&Explanation> {
        self.best_explanation.as_ref().map(|best| &best.explanation)
    }

    /// The background in use.
    pub fn background(&self) -> Option<&SpectralBackground> {
        self.background.as_ref()
    }

    /// Returns the number of stored one-second slices.
    pub fn seconds(&self) -> usize {
        self.slices.len()
    }

    /// Estimates when the vehicle was in the portal. A source raises the count rate above the background, and the
    /// vehicle's shielding lowers it.
    pub fn occupancy(&self) -> Option<Occupancy> {
        let background = self.background.as_ref()?;
        let relative_deviation = background.relative_deviation();
        let occupied = |slice: &Slice| {
            let expected = background.cps() * slice.live_s;
            let difference = (slice.counts.iter().sum::<f64>() - expected).abs();
            let deviation = libm::hypot(libm::sqrt(expected), relative_deviation * expected);
            difference > OCCUPANCY_THRESHOLD * expected && difference > 3.0 * deviation
        };
        let first = self.slices.iter().position(occupied)?;
        let last = self.slices.iter().rposition(occupied)?;
        Some(Occupancy {
            first: first + 1,
            last: last + 1,
        })
    }
}

/// Estimates a background from slices of the pass itself.
fn background_from_pass(slices: &[Slice]) -> Option<SpectralBackground> {
    SpectralBackground::from_slice(profile::sum(slices)?, None, BackgroundOrigin::Pass)
}

#[cfg(test)]
pub(super) mod tests;
