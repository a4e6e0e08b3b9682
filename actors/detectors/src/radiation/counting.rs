//! Compares the counts of a pass with the background. If no background was measured, it is estimated from the pass.

use super::scan::{Hypotheses, Scan};
use super::{Background, SampleCounts};

/// Maximum number of samples buffered to estimate the background.
pub(super) const SEARCH_SAMPLES: usize = 240;

/// Selects the counts that contribute evidence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Weighed {
    /// Gamma and neutron counts.
    Both,
    /// Neutrons only. Gamma counts are still used to pick the quieter end of the pass.
    Neutrons,
}

/// Running analysis of the samples so far, against the current background estimate.
#[derive(Debug, Clone)]
pub(super) struct Counting {
    weighed: Weighed,
    planned: usize,
    measured: Option<Background>,
    /// Samples buffered to estimate the background. `None` if the measured background is sufficient.
    pub(super) searched: Option<Vec<SampleCounts>>,
    pub(super) background: Option<Background>,
    pub(super) view: View,
}

/// Statistics accumulated against one background estimate.
#[derive(Debug, Clone)]
pub(super) struct View {
    pub(super) gamma: Option<Scan>,
    pub(super) neutron: Option<Scan>,
    pub(super) samples: usize,
    pub(super) gamma_seen: bool,
    pub(super) neutron_seen: bool,
    pub(super) live_share_min: f64,
    pub(super) detectors_differ: Option<(u16, u16)>,
}

impl Counting {
    /// Creates an empty analysis. Rates missing from `measured` are estimated from the pass.
    pub(super) fn new(measured: Option<Background>, planned: usize, weighed: Weighed) -> Self {
        let complete = measured.is_some_and(|measured| {
            measured.neutron.is_some() && (weighed == Weighed::Neutrons || measured.gamma.is_some())
        });
        Self {
            weighed,
            planned,
            measured,
            searched: (!complete).then(Vec::new),
            background: measured,
            view: View::new(measured.as_ref(), planned, weighed),
        }
    }

    /// Adds a sample.
    pub(super) fn push(&mut self, counted: SampleCounts) {
        if let Some(samples) = self.searched.as_mut().filter(|samples| samples.len() < SEARCH_SAMPLES) {
            samples.push(counted);
            let found = Background::from_quiet_counts(samples);
            let background = match (self.measured, found) {
                (Some(measured), Some(found)) => Some(Background {
                    gamma: measured.gamma.or(found.gamma),
                    neutron: measured.neutron.or(found.neutron),
                    origin: measured.origin,
                }),
                (measured, found) => measured.or(found),
            };
            // Replay the earlier samples only if the estimate changed. It is stable while the start of the pass is the
            // quieter end.
            if background != self.background {
                self.view = View::new(background.as_ref(), self.planned, self.weighed);
                let (_, before) = samples.split_last().unwrap_or((&counted, &[]));
                for sample in before {
                    self.view.push(sample, background.as_ref());
                }
                self.background = background;
            }
        }
        self.view.push(&counted, self.background.as_ref());
    }

    /// Returns the measured neutron background, in counts per second.
    pub(super) fn neutrons_measured(&self) -> Option<f64> {
        self.measured?.neutron.map(|rate| rate.cps)
    }

    /// Returns the neutron background estimated from the pass, in counts per second, or `None` if one was measured.
    pub(super) fn neutrons_from_pass(&self) -> Option<f64> {
        let found = self.background?.neutron?;
        self.neutrons_measured().is_none().then_some(found.cps)
    }
}

impl View {
    fn new(background: Option<&Background>, planned: usize, weighed: Weighed) -> Self {
        let gamma = background.and_then(|background| background.gamma);
        let neutron = background.and_then(|background| background.neutron);
        Self {
            gamma: gamma
                .filter(|_| weighed == Weighed::Both)
                .map(|rate| Scan::new(Hypotheses::gamma(), rate, planned)),
            neutron: neutron.map(|rate| Scan::new(Hypotheses::neutron(rate.cps), rate, planned)),
            samples: 0,
            gamma_seen: false,
            neutron_seen: false,
            live_share_min: 1.0,
            detectors_differ: None,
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
        for (counted, rate, scan) in [(gamma, rates.0, &mut self.gamma), (neutron, rates.1, &mut self.neutron)] {
            let Some(counted) = counted else { continue };
            let share = counted.live_us as f64 / counted.real_us.max(1) as f64;
            self.live_share_min = self.live_share_min.min(share);
            if let Some(rate) = rate.filter(|rate| rate.detectors != counted.detectors) {
                self.detectors_differ = Some((counted.detectors, rate.detectors));
            }
            if let Some(scan) = scan {
                scan.push(&counted);
            }
        }
    }
}
