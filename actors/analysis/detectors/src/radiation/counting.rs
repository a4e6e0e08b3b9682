//! Compares the counts of a pass with the background. If no background was measured, it is estimated from the pass.

use super::scan::{Hypotheses, WindowScan};
use super::{Background, SampleCounts};

/// Maximum number of samples buffered to estimate the background.
pub(super) const BACKGROUND_SAMPLES_MAX: usize = 240;

/// Selects the counts that contribute evidence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ScoredCounts {
    /// Gamma and neutron counts.
    Both,
    /// Neutrons only. Gamma counts are still used to decide whether the start or the end of the pass gives the
    /// background.
    Neutrons,
}

/// Running analysis of the samples so far, against the current background estimate.
#[derive(Debug, Clone)]
pub(super) struct CountAnalysis {
    scored: ScoredCounts,
    planned_samples: usize,
    measured: Option<Background>,
    /// Samples buffered to estimate the background. `None` if the measured background is sufficient.
    pub(super) buffered: Option<Vec<SampleCounts>>,
    pub(super) background: Option<Background>,
    pub(super) stats: CountStats,
}

/// Statistics accumulated against one background estimate.
#[derive(Debug, Clone)]
pub(super) struct CountStats {
    pub(super) gamma: Option<WindowScan>,
    pub(super) neutron: Option<WindowScan>,
    pub(super) samples: usize,
    pub(super) gamma_seen: bool,
    pub(super) neutron_seen: bool,
    pub(super) min_live_fraction: f64,
    /// The number of detectors in a sample and the number in the background, if they differ.
    pub(super) detector_count_mismatch: Option<(u16, u16)>,
}

impl CountAnalysis {
    /// Creates an empty analysis. Rates missing from `measured` are estimated from the pass.
    pub(super) fn new(measured: Option<Background>, planned_samples: usize, scored: ScoredCounts) -> Self {
        let has_all_needed_rates = measured.is_some_and(|measured| {
            measured.neutron.is_some() && (scored == ScoredCounts::Neutrons || measured.gamma.is_some())
        });
        Self {
            scored,
            planned_samples,
            measured,
            buffered: (!has_all_needed_rates).then(Vec::new),
            background: measured,
            stats: CountStats::new(measured.as_ref(), planned_samples, scored),
        }
    }

    /// Adds a sample.
    pub(super) fn push(&mut self, counts: SampleCounts) {
        if let Some(samples) = self
            .buffered
            .as_mut()
            .filter(|samples| samples.len() < BACKGROUND_SAMPLES_MAX)
        {
            samples.push(counts);
            let estimated = Background::from_quiet_counts(samples);
            let background = match (self.measured, estimated) {
                (Some(measured), Some(estimated)) => Some(Background {
                    gamma: measured.gamma.or(estimated.gamma),
                    neutron: measured.neutron.or(estimated.neutron),
                    origin: measured.origin,
                }),
                (measured, estimated) => measured.or(estimated),
            };
            // Replay the earlier samples only if the estimate changed. The estimate comes from the first or the last
            // samples, whichever have the lower rate. It is stable while the first samples have the lower rate.
            if background != self.background {
                self.stats = CountStats::new(background.as_ref(), self.planned_samples, self.scored);
                let (_, earlier) = samples.split_last().unwrap_or((&counts, &[]));
                for sample in earlier {
                    self.stats.push(sample, background.as_ref());
                }
                self.background = background;
            }
        }
        self.stats.push(&counts, self.background.as_ref());
    }

    /// Returns the measured neutron background, in counts per second.
    pub(super) fn measured_neutron_cps(&self) -> Option<f64> {
        self.measured?.neutron.map(|rate| rate.cps)
    }

    /// Returns the neutron background estimated from the pass, in counts per second, or `None` if one was measured.
    pub(super) fn estimated_neutron_cps(&self) -> Option<f64> {
        let estimated = self.background?.neutron?;
        self.measured_neutron_cps().is_none().then_some(estimated.cps)
    }
}

impl CountStats {
    fn new(background: Option<&Background>, planned_samples: usize, scored: ScoredCounts) -> Self {
        let gamma = background.and_then(|background| background.gamma);
        let neutron = background.and_then(|background| background.neutron);
        Self {
            gamma: gamma
                .filter(|_| scored == ScoredCounts::Both)
                .map(|rate| WindowScan::new(Hypotheses::gamma(), rate, planned_samples)),
            neutron: neutron.map(|rate| WindowScan::new(Hypotheses::neutron(rate.cps), rate, planned_samples)),
            samples: 0,
            gamma_seen: false,
            neutron_seen: false,
            min_live_fraction: 1.0,
            detector_count_mismatch: None,
        }
    }

    fn push(&mut self, sample: &SampleCounts, background: Option<&Background>) {
        self.samples += 1;
        let SampleCounts { gamma, neutron } = *sample;
        self.gamma_seen |= gamma.is_some();
        self.neutron_seen |= neutron.is_some();
        let rates = (
            background.and_then(|background| background.gamma),
            background.and_then(|background| background.neutron),
        );
        for (counts, rate, scan) in [(gamma, rates.0, &mut self.gamma), (neutron, rates.1, &mut self.neutron)] {
            let Some(counts) = counts else { continue };
            let live_fraction = counts.live_us as f64 / counts.real_us.max(1) as f64;
            self.min_live_fraction = self.min_live_fraction.min(live_fraction);
            if let Some(rate) = rate.filter(|rate| rate.detectors != counts.detectors) {
                self.detector_count_mismatch = Some((counts.detectors, rate.detectors));
            }
            if let Some(scan) = scan {
                scan.push(&counts);
            }
        }
    }
}
