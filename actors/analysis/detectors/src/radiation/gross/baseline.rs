//! The empty-lane background, per panel and per energy band.

use std::collections::BTreeMap;

use super::slice::{TimeSlice, add_bands};
use crate::radiation::Rate;
use crate::radiation::background::MEASURED_SYSTEMATIC_ERROR;

/// Maximum fraction of the background that a vehicle can block. This blocking is called shadowing.
pub(super) const SHADOW_MAX: f64 = 0.5;
/// Maximum ratio of the true background to the rate at the ends of a pass, where the vehicle is already close.
const ENDS_CEILING: f64 = 1.25;
/// The ends of a pass are its leading and its trailing samples. Each end covers this fraction of the pass, and lasts at
/// least one second.
const END_FRACTION: f64 = 0.1;

/// Count rates without a vehicle.
#[derive(Debug, Clone)]
pub(super) struct Baseline {
    /// Counts and live time in seconds, for each panel with non-zero counts.
    panels: BTreeMap<String, (f64, f64)>,
    /// Mean counts per second per panel.
    mean_cps: f64,
    /// Counts by energy band.
    pub(super) bands: Vec<f64>,
    /// Relative Poisson variance of the total rate.
    pub(super) variance: f64,
    /// Upper bound on the true background, as a multiple of these rates. Equals 1 for a measured background.
    pub(super) ceiling: f64,
}

impl Baseline {
    /// Builds a baseline from empty-lane samples. Returns `None` if they have no counts.
    pub(super) fn measured(slices: &[TimeSlice]) -> Option<Self> {
        let mut panels: BTreeMap<String, (f64, f64)> = BTreeMap::new();
        let mut bands = Vec::new();
        for slice in slices {
            for panel in &slice.panels {
                let (counts, live_s) = panels.entry(panel.name.clone()).or_default();
                *counts += panel.counts;
                *live_s += panel.live_s;
            }
            add_bands(&mut bands, &slice.bands);
        }
        panels.retain(|_, (counts, _)| *counts > 0.0);
        let (counts, live_s) = panels
            .values()
            .fold((0.0, 0.0), |sum, totals| (sum.0 + totals.0, sum.1 + totals.1));
        (counts > 0.0).then(|| Self {
            panels,
            mean_cps: counts / live_s,
            bands,
            variance: 1.0 / counts,
            ceiling: 1.0,
        })
    }

    /// Builds a baseline from the measured total rate of all panels.
    pub(super) fn from_rate(rate: Rate) -> Self {
        Self {
            panels: BTreeMap::new(),
            mean_cps: rate.cps / f64::from(rate.detectors.max(1)),
            bands: Vec::new(),
            variance: (rate.relative_sigma.powi(2) - MEASURED_SYSTEMATIC_ERROR.powi(2)).max(0.0),
            ceiling: 1.0,
        }
    }

    /// Estimates a baseline from the less shadowed end of a pass. If the ends differ by more than shadowing can
    /// explain, the higher one contains a source. The lower end is then used, assuming maximum shadowing.
    pub(super) fn from_ends(slices: &[TimeSlice]) -> Option<Self> {
        let [first, last] = pass_ends(slices)?.map(Self::measured);
        let max_shadow_ceiling = 1.0 / (1.0 - SHADOW_MAX);
        let (first, last) = match (first, last) {
            (Some(first), Some(last)) => (first, last),
            // An end without counts means that the detectors dropped out. Use the other end, because without a baseline
            // no alarm could be raised.
            (first, last) => {
                return Some(Self {
                    ceiling: max_shadow_ceiling,
                    ..first.or(last)?
                });
            }
        };
        let (low, high) = if first.mean_cps < last.mean_cps {
            (first, last)
        } else {
            (last, first)
        };
        let (end, ceiling) = match low.mean_cps >= (1.0 - SHADOW_MAX) * high.mean_cps {
            true => (high, ENDS_CEILING),
            false => (low, max_shadow_ceiling),
        };
        Some(Self { ceiling, ..end })
    }

    /// Returns the background counts recorded for `panel`, or `None` if it has no individual baseline.
    pub(super) fn counts_of(&self, panel: &str) -> Option<f64> {
        self.panels.get(panel).map(|(counts, _)| *counts)
    }

    /// Returns the background of `panel` in counts per second, or the mean for an unknown panel.
    pub(super) fn cps_of(&self, panel: &str) -> f64 {
        self.panels
            .get(panel)
            .map_or(self.mean_cps, |(counts, live_s)| counts / live_s)
    }
}

/// Returns the leading and trailing samples of a pass, or `None` if it has fewer than two.
pub(super) fn pass_ends(slices: &[TimeSlice]) -> Option<[&[TimeSlice]; 2]> {
    let seconds: f64 = slices.iter().map(|slice| slice.real_s).sum();
    let samples = (END_FRACTION.max(1.0 / seconds) * slices.len() as f64).round() as usize;
    let samples = samples.max(1).min(slices.len() / 2);
    (samples > 0).then(|| [slices.split_at(samples).0, slices.split_at(slices.len() - samples).1])
}
