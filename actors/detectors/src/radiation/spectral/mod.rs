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
//! the best-matching gain. So are up to two anomalous four-second windows, because summing dilutes a passing source.
//! The likelihood is penalised for the number of candidate windows, so a longer pass does not inflate the evidence.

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

use portcullis_domain::evidence::{Ability, ThreatFamily, Weights};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::RadiationSample;

use super::counting::{Counting, Weighed};
use super::{Origin, Progress, SampleCounts};
use crate::interpretation::{Interpretation, WEIGHT_CAP, milli_decibans};
use explain::{Explanation, UNEXPLAINED};
use gain::Tracked;
use nuclides::NuclideClass;
use profile::WINDOW;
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
const SAMPLES_A_SECOND: usize = 4;
/// Without a measured background, this many seconds from one end of the pass are used instead.
const END_SECONDS: usize = 2;
/// Limit on stored one-second slices. Older slices only contribute to the summed spectrum.
const SECONDS_MAX: usize = 240;
/// Below this live-time fraction, counts are too distorted for `Ability::Clear`.
const LIVE_SHARE_CLEAR: f64 = 0.5;
/// The portal is occupied while counts differ from the background by this fraction and by three standard deviations.
const OCCUPIED_SHARE: f64 = 0.05;
/// Neutron evidence above which an alarm is reported: the natural log of 1,000 to 1.
const NEUTRON_ALARM: f64 = 6.9;
/// During a pass, the spectrum is refitted whenever the count rate has grown by this factor.
const GROWN: f64 = 1.5;

/// Returns the templates for a detector type at its nominal resolution. They are computed once per process.
pub fn templates_of(detector: &Detector) -> &'static Templates {
    static MADE: [OnceLock<Templates>; Detector::ALL.len()] = [const { OnceLock::new() }; Detector::ALL.len()];
    let kind = Detector::ALL
        .iter()
        .position(|kind| kind.name == detector.name)
        .unwrap_or(0);
    MADE[kind].get_or_init(|| Templates::new(Detector::ALL[kind]))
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
    goods: Option<(&'static str, &'static str)>,
    planned: usize,
    background: Option<SpectralBackground>,
    /// `None` until the first spectrum arrives.
    spectrometer: Option<Spectrometer>,
    current: Option<Slice>,
    seconds: Vec<Slice>,
    total: Option<Slice>,
    /// The count rate of the window used in the latest provisional fit.
    explained_cps: f64,
    best: Option<Tracked>,
    /// Set if natural nuclides were identified, but the count rate peaks like a point source.
    point: bool,
    neutrons: Counting,
    passed: bool,
}

impl SpectralInterpreter {
    /// Starts a pass with an expected length of `planned_seconds`. `manifest` is checked for naturally radioactive
    /// goods.
    ///
    /// If `background` is `None`, the quieter end of the pass is used instead. This produces a finding, and the weight
    /// is then never negative.
    pub fn new(background: Option<SpectralBackground>, manifest: Option<&Manifest>, planned_seconds: usize) -> Self {
        let gross = background.as_ref().and_then(SpectralBackground::gross).copied();
        let planned_samples = planned_seconds.saturating_mul(SAMPLES_A_SECOND);
        Self {
            goods: manifest.and_then(goods::radiating),
            planned: planned_seconds,
            background,
            spectrometer: None,
            current: None,
            seconds: Vec::new(),
            total: None,
            explained_cps: 0.0,
            best: None,
            point: false,
            neutrons: Counting::new(gross, planned_samples, Weighed::Neutrons),
            passed: false,
        }
    }

    /// Processes the next sample and returns the provisional weights.
    pub fn push(&mut self, sample: &RadiationSample) -> Progress {
        self.neutrons.push(SampleCounts::of(sample));
        if self.spectrometer.is_none() {
            self.spectrometer = Spectrometer::of(sample, self.background.as_ref());
            if let Some(spectrometer) = &self.spectrometer {
                self.background = self
                    .background
                    .take()
                    .and_then(|known| known.regridded(spectrometer.detector.bins));
            }
        }
        if let Some(spectrometer) = &mut self.spectrometer {
            let current = self
                .current
                .get_or_insert_with(|| Slice::empty(spectrometer.detector.bins));
            spectrometer.reader.read(sample, current);
            if current.real_us >= SECOND_US {
                self.end_second();
                self.look_ahead();
            }
        }
        self.progress()
    }

    /// Ends the pass and returns the final weights.
    pub fn finish(&mut self) -> Progress {
        self.end_second();
        self.passed = true;
        if !self.background_measured() {
            self.background = self.quieter_end().or(self.background.take());
        }
        self.best = self.verdict();
        let natural = self
            .explanation()
            .is_some_and(|best| best.nuclides.iter().any(|named| named.class == NuclideClass::Norm));
        self.point = natural
            && self
                .background
                .as_ref()
                .is_some_and(|known| profile::shows_point(&self.seconds, known));
        self.progress()
    }

    fn end_second(&mut self) {
        let Some(second) = self.current.take().filter(|second| second.live_s > 0.0) else {
            return;
        };
        self.total
            .get_or_insert_with(|| Slice::empty(second.counts.len()))
            .add(&second);
        if self.seconds.len() >= SECONDS_MAX {
            self.seconds.remove(0);
        }
        self.seconds.push(second);
        if self.background.is_none() && self.seconds.len() == END_SECONDS {
            self.background = pass_background(&self.seconds);
        }
    }

    /// Fits the latest window if the count rate has grown, so that a strong source counts even if the pass never ends.
    fn look_ahead(&mut self) {
        let Some(window) = profile::sum(self.seconds.iter().rev().take(WINDOW)) else {
            return;
        };
        if window.cps() <= GROWN * self.explained_cps {
            return;
        }
        let Some(found) = self.explain(&window, self.planned) else {
            return;
        };
        self.explained_cps = window.cps();
        if self
            .explanation()
            .is_none_or(|best| found.explanation.log_ratio > best.log_ratio)
        {
            self.best = Some(found);
        }
    }

    fn explain(&self, slice: &Slice, looks: usize) -> Option<Tracked> {
        let spectrometer = self.spectrometer.as_ref()?;
        spectrometer.explain(slice, self.background.as_ref()?, self.goods.is_some(), looks)
    }

    fn background_measured(&self) -> bool {
        self.background
            .as_ref()
            .is_some_and(|known| known.origin() == Origin::Measured)
    }

    fn quieter_end(&self) -> Option<SpectralBackground> {
        let ends = [self.seconds.first_chunk::<END_SECONDS>(), self.seconds.last_chunk()];
        let ends = ends.into_iter().flatten().filter_map(|end| pass_background(end));
        ends.min_by(|a, b| a.cps().total_cmp(&b.cps()))
    }

    /// Returns the most alarming explanation among those of the whole pass and its anomalous windows.
    fn verdict(&self) -> Option<Tracked> {
        let whole = self.total.as_ref()?;
        let mut found = Vec::from_iter(self.explain(whole, 1));
        if let Some(background) = &self.background {
            let windows = profile::windows(&self.seconds, whole, background);
            found.extend(
                windows
                    .iter()
                    .filter_map(|window| self.explain(window, self.seconds.len() / 2)),
            );
        }
        // A background estimated from the pass includes any constant source, so search for peaks as well.
        let harmless = found.iter().all(|one| one.explanation.class.is_harmless());
        if harmless && !self.background_measured() {
            found.extend(self.spectrometer.as_ref()?.explain_peaks(whole));
        }
        let rank = |one: &Tracked| {
            let class = one.explanation.class;
            (!class.is_harmless(), one.explanation.alarms(), one.explanation.evidence)
        };
        found
            .into_iter()
            .reduce(|best, next| if rank(&next) > rank(&best) { next } else { best })
    }

    /// Describes the peak neutron counts if the evidence exceeds the alarm threshold.
    fn neutron_alarm(&self) -> Option<String> {
        let scan = self.neutrons.view.neutron.as_ref()?;
        (scan.evidence() > NEUTRON_ALARM).then(|| scan.highest())
    }

    /// Returns whether there is a gamma alarm without a harmless explanation.
    fn unexplained(&self) -> bool {
        self.point || self.explanation().is_some_and(|best| !best.class.is_harmless())
    }

    /// Returns the weights and ability for the samples so far.
    pub fn progress(&self) -> Progress {
        let neutrons = &self.neutrons.view;
        let neutron = neutrons
            .neutron
            .as_ref()
            .map_or(0, |scan| milli_decibans(scan.log_ratio(), -WEIGHT_CAP, WEIGHT_CAP));
        let gamma = self.explanation().map_or(0, Explanation::weight);
        let both = gamma.saturating_add(neutron).clamp(-WEIGHT_CAP, WEIGHT_CAP);
        let weight = if self.unexplained() {
            // The absence of neutrons must not weaken a gamma alarm.
            both.max(gamma).max(milli_decibans(UNEXPLAINED, 0, WEIGHT_CAP))
        } else if self.background_measured() {
            both
        } else if self.explanation().is_some_and(Explanation::alarms) || self.neutron_alarm().is_some() {
            both.max(0)
        } else {
            // With an estimated background, only alarms carry weight.
            0
        };
        let reader = self.spectrometer.as_ref().map(|spectrometer| &spectrometer.reader);
        let used = reader.is_some_and(|reader| reader.used > 0 && reader.blindness().is_none());
        let clear = self.best.is_some()
            && self.background_measured()
            && self.neutrons.neutrons_measured().is_some() == neutrons.neutron_seen
            && reader.is_some_and(|reader| reader.refused == 0 && reader.live_share_min >= LIVE_SHARE_CLEAR);
        Progress {
            weights: Weights::ZERO.with(ThreatFamily::Nuclear, weight),
            ability: match (self.passed && used, clear) {
                (false, _) => Ability::Shielded,
                (true, true) => Ability::Clear,
                (true, false) => Ability::Degraded,
            },
        }
    }

    /// Returns the weights, ability and findings of the pass.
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
        self.best.as_ref().map(|best| &best.explanation)
    }

    /// The background in use.
    pub fn background(&self) -> Option<&SpectralBackground> {
        self.background.as_ref()
    }

    /// Returns the number of stored one-second slices.
    pub fn seconds(&self) -> usize {
        self.seconds.len()
    }

    /// Estimates when the vehicle was in the portal. A source raises the count rate above the background, and the
    /// vehicle's shielding lowers it.
    pub fn occupancy(&self) -> Option<Occupancy> {
        let background = self.background.as_ref()?;
        let known = background.relative_deviation();
        let occupied = |slice: &Slice| {
            let expected = background.cps() * slice.live_s;
            let off = (slice.counts.iter().sum::<f64>() - expected).abs();
            let deviation = libm::hypot(libm::sqrt(expected), known * expected);
            off > OCCUPIED_SHARE * expected && off > 3.0 * deviation
        };
        let first = self.seconds.iter().position(occupied)?;
        let last = self.seconds.iter().rposition(occupied)?;
        Some(Occupancy {
            first: first + 1,
            last: last + 1,
        })
    }
}

/// Estimates a background from slices of the pass itself.
fn pass_background(seconds: &[Slice]) -> Option<SpectralBackground> {
    SpectralBackground::of(profile::sum(seconds)?, None, Origin::Pass)
}

#[cfg(test)]
pub(super) mod tests;
