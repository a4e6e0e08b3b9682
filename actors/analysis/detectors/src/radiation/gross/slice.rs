//! The gamma counts of one sample, by panel and by energy band.

use portcullis_domain::reading::{DetectorCounts, RadiationKind, RadiationSample};

/// A spectrum with at most this many channels is treated as a set of energy windows.
pub(in crate::radiation) const WINDOW_CHANNELS_MAX: usize = 16;
/// Longer spectra are summed into this many bands by repeatedly halving the channel range. Such coarse bands are
/// enough, because plastic scintillators cannot resolve peaks.
const SPECTRUM_BANDS: u32 = 6;
/// If the lowest window starts above this energy, counts outside the windows are assumed to be low-energy.
const LOW_ENERGY_KEV: f64 = 100.0;

/// The gamma counts of one sample.
#[derive(Debug, Clone)]
pub(super) struct TimeSlice {
    pub(super) real_s: f64,
    pub(super) panels: Vec<PanelCounts>,
    /// Total counts per energy band, lowest first. Empty if there is no energy information.
    pub(super) bands: Vec<f64>,
}

/// One panel's counts in a sample.
#[derive(Debug, Clone)]
pub(super) struct PanelCounts {
    pub(super) name: String,
    pub(super) counts: f64,
    pub(super) live_s: f64,
}

impl TimeSlice {
    pub(super) fn from_sample(sample: &RadiationSample) -> Self {
        let real_s = sample.real_time_us as f64 / 1e6;
        let mut slice = Self {
            real_s,
            panels: Vec::new(),
            bands: Vec::new(),
        };
        for detector in sample
            .detectors
            .iter()
            .filter(|detector| detector.kind == RadiationKind::Gamma)
        {
            let live_s = match (detector.live_time_us, detector.counts) {
                // A panel with counts cannot have zero live time. Fall back to real time, which can only understate the
                // rate.
                (0, 1..) => real_s,
                (live_us, _) => live_us as f64 / 1e6,
            };
            if live_s > 0.0 {
                slice.panels.push(PanelCounts {
                    name: detector.name.clone(),
                    counts: detector.counts as f64,
                    live_s,
                });
                add_bands(&mut slice.bands, &bands_of(detector));
            }
        }
        slice
    }

    /// Returns the total counts per second of all panels.
    pub(super) fn cps(&self) -> f64 {
        self.panels.iter().map(|panel| panel.counts / panel.live_s).sum()
    }
}

/// Adds `bands` to `sum` element-wise. An empty `sum` adopts their layout. Bands with a different layout are ignored.
pub(super) fn add_bands(sum: &mut Vec<f64>, bands: &[f64]) {
    if sum.is_empty() {
        sum.extend(bands);
    } else if sum.len() == bands.len() {
        sum.iter_mut().zip(bands).for_each(|(sum, counts)| *sum += counts);
    }
}

fn bands_of(detector: &DetectorCounts) -> Vec<f64> {
    if let Some(lowest) = detector.windows.first() {
        let mut bands: Vec<f64> = detector.windows.iter().map(|window| window.counts as f64).collect();
        let counts_outside_windows = (detector.counts as f64 - bands.iter().sum::<f64>()).max(0.0);
        let are_low_energy = lowest.range_kev.is_some_and(|(start, _)| start > LOW_ENERGY_KEV);
        bands.insert(if are_low_energy { 0 } else { bands.len() }, counts_outside_windows);
        return bands;
    }
    let mut channels = detector.spectrum.as_ref().map_or(&[][..], |spectrum| &spectrum.counts);
    let sum = |channels: &[u32]| channels.iter().copied().map(f64::from).sum();
    if channels.len() <= WINDOW_CHANNELS_MAX {
        return channels.chunks(1).map(sum).collect();
    }
    let mut bands = Vec::new();
    for _ in 1..SPECTRUM_BANDS {
        let (lower, upper) = channels.split_at(channels.len() / 2);
        bands.push(sum(upper));
        channels = lower;
    }
    bands.push(sum(channels));
    bands.reverse();
    bands
}
