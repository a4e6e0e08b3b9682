//! The gamma counts of one sample, by panel and by energy band.

use portcullis_domain::reading::{DetectorCounts, RadiationKind, RadiationSample};

/// A spectrum of up to this many channels is a set of energy windows.
pub(in crate::radiation) const WINDOW_CHANNELS_MAX: usize = 16;
/// A longer one is summed into this many bands, each twice as wide as the one below. Plastic has no peaks to resolve.
const SPECTRUM_BANDS: u32 = 6;
/// Windows that begin above this energy leave the low energies out, keV.
const LOW_ENERGY_KEV: f64 = 100.0;

/// One sample.
#[derive(Debug, Clone)]
pub(super) struct Slice {
    pub(super) real_s: f64,
    pub(super) panels: Vec<Panel>,
    /// Counts of all panels by energy, lowest first; empty if they are not told apart.
    pub(super) bands: Vec<f64>,
}

/// What one panel counted.
#[derive(Debug, Clone)]
pub(super) struct Panel {
    pub(super) name: String,
    pub(super) counts: f64,
    pub(super) live_s: f64,
}

impl Slice {
    pub(super) fn of(sample: &RadiationSample) -> Self {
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
                // A panel that counted was live, whatever it reports. Real time can only understate its rate.
                (0, 1..) => real_s,
                (live_us, _) => live_us as f64 / 1e6,
            };
            if live_s > 0.0 {
                slice.panels.push(Panel {
                    name: detector.name.clone(),
                    counts: detector.counts as f64,
                    live_s,
                });
                add_bands(&mut slice.bands, &bands_of(detector));
            }
        }
        slice
    }

    /// Counts a second of all panels together.
    pub(super) fn cps(&self) -> f64 {
        self.panels.iter().map(|panel| panel.counts / panel.live_s).sum()
    }
}

/// Adds bands to a sum. The first set the layout; those of another layout are left out.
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
        let outside = (detector.counts as f64 - bands.iter().sum::<f64>()).max(0.0);
        let below = lowest.range_kev.is_some_and(|(start, _)| start > LOW_ENERGY_KEV);
        bands.insert(if below { 0 } else { bands.len() }, outside);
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
