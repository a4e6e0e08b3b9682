//! The empty lane as each panel and each energy band sees it.

use std::collections::BTreeMap;

use super::slice::{Slice, add_bands};
use crate::radiation::Rate;
use crate::radiation::background::SYSTEMATIC;

/// The most of the background that a vehicle shadows.
pub(super) const SHADOW_MAX: f64 = 0.5;
/// The empty lane may count this many times as much as the ends of a pass, at which the vehicle is already near.
const ENDS_CEILING: f64 = 1.25;
/// An end is this share of a pass, and at least a second.
const END_SHARE: f64 = 0.1;

/// Count rates without a vehicle.
#[derive(Debug, Clone)]
pub(super) struct Baseline {
    /// Counts and live seconds of each panel that counted anything.
    panels: BTreeMap<String, (f64, f64)>,
    /// Counts a second of an average panel.
    mean_cps: f64,
    /// Counts by energy band.
    pub(super) bands: Vec<f64>,
    /// Relative variance of the rate of all panels together, from counting.
    pub(super) variance: f64,
    /// The highest level that an empty lane may have, as a multiple of these rates: 1 if they were measured.
    pub(super) ceiling: f64,
}

impl Baseline {
    /// From samples of the empty lane; none if nothing was counted.
    pub(super) fn measured(slices: &[Slice]) -> Option<Self> {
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
            .fold((0.0, 0.0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
        (counts > 0.0).then(|| Self {
            panels,
            mean_cps: counts / live_s,
            bands,
            variance: 1.0 / counts,
            ceiling: 1.0,
        })
    }

    /// From the measured rate of all panels together.
    pub(super) fn of_rate(rate: Rate) -> Self {
        Self {
            panels: BTreeMap::new(),
            mean_cps: rate.cps / f64::from(rate.detectors.max(1)),
            bands: Vec::new(),
            variance: (rate.relative_sigma.powi(2) - SYSTEMATIC.powi(2)).max(0.0),
            ceiling: 1.0,
        }
    }

    /// From the less shadowed end of a pass. An end that is higher than shadowing allows has a source in it: then the other
    /// end is taken, as if in the deepest shadow.
    pub(super) fn from_ends(slices: &[Slice]) -> Option<Self> {
        let [first, last] = ends(slices)?.map(Self::measured);
        let deepest = 1.0 / (1.0 - SHADOW_MAX);
        let (first, last) = match (first, last) {
            (Some(first), Some(last)) => (first, last),
            // An end without counts is a dropout, and must not switch the alarms off.
            (first, last) => {
                return Some(Self {
                    ceiling: deepest,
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
            false => (low, deepest),
        };
        Some(Self { ceiling, ..end })
    }

    /// The counts that a panel's own rate rests on; none if it has no rate of its own.
    pub(super) fn counts_of(&self, panel: &str) -> Option<f64> {
        self.panels.get(panel).map(|(counts, _)| *counts)
    }

    /// Counts a second of a panel; those of an average one if it is not known by name.
    pub(super) fn cps_of(&self, panel: &str) -> f64 {
        self.panels
            .get(panel)
            .map_or(self.mean_cps, |(counts, live_s)| counts / live_s)
    }
}

/// The first and the last samples of a pass; none if it has a single one.
pub(super) fn ends(slices: &[Slice]) -> Option<[&[Slice]; 2]> {
    let seconds: f64 = slices.iter().map(|slice| slice.real_s).sum();
    let samples = (END_SHARE.max(1.0 / seconds) * slices.len() as f64).round() as usize;
    let samples = samples.max(1).min(slices.len() / 2);
    (samples > 0).then(|| [slices.split_at(samples).0, slices.split_at(slices.len() - samples).1])
}
