//! The background that spectra are compared with.

use std::ops::Range;

use portcullis_domain::reading::RadiationSample;

use super::super::{Background, Origin};
use super::grid::{Grid, cumulative};
use super::response::Detector;
use super::slices::{Reader, Slice};

/// Bins in which a measured background is kept: a multiple of those of every detector.
const FINE_BINS: usize = 3_072;
/// A bin of a background that holds so many counts is known by itself; fewer are seen together with their neighbours.
const ENOUGH: f64 = 10.0;
/// What the neighbours say about such a bin is worth so many counts of its own.
const NEIGHBOURS: f64 = 5.0;
/// How far neighbours may be away, as one part in so many of the grid.
const REACH: usize = 16;
/// Nothing counted is no rate of nothing (Jeffreys).
const UNSEEN: f64 = 0.5;

/// Spectrum of an empty portal.
#[derive(Debug, Clone, PartialEq)]
pub struct SpectralBackground {
    /// The counts it is made of.
    slice: Slice,
    /// Counts by bin and second of live time of one detector.
    rates: Vec<f64>,
    /// The same counts on a grid that is fine enough to shift peaks on.
    fine: (Grid, Slice),
    /// Gross counts, of which the neutrons are used.
    gross: Option<Background>,
    origin: Origin,
}

impl SpectralBackground {
    /// The background that samples of an empty portal show to a kind of detector; none without a usable spectrum.
    pub fn measured<'s>(
        detector: &Detector,
        samples: impl IntoIterator<Item = &'s RadiationSample> + Clone,
    ) -> Option<Self> {
        let mut fine = Slice::empty(FINE_BINS);
        let mut reader = Reader::new(Grid::new(FINE_BINS));
        for sample in samples.clone() {
            reader.read(sample, &mut fine);
        }
        Self::of(fine, Background::measured(samples), Origin::Measured)?.regridded(detector.bins)
    }

    /// The same background on a grid of so many bins; none if it covers none of them.
    pub(super) fn regridded(self, bins: usize) -> Option<Self> {
        let (grid, fine) = &self.fine;
        let slice = Slice {
            counts: Grid::new(bins).resampled(grid, &fine.counts, 1.0),
            first: (fine.first.min(grid.bins()) * bins).div_ceil(grid.bins()),
            end: fine.end.min(grid.bins()) * bins / grid.bins(),
            ..*fine
        };
        let coarse = Self::of(slice, self.gross, self.origin)?;
        Some(Self {
            fine: self.fine,
            ..coarse
        })
    }

    /// The background that counts on the grid show; none without counts or live time.
    pub fn of(slice: Slice, gross: Option<Background>, origin: Origin) -> Option<Self> {
        let sum: f64 = slice.counts.iter().sum();
        if !(slice.live_s > 0.0 && sum > 0.0 && sum.is_finite() && slice.first < slice.end) {
            return None;
        }
        let rates = means(&slice).into_iter().map(|mean| mean / slice.live_s).collect();
        Some(Self {
            rates,
            fine: (Grid::new(slice.counts.len()), slice.clone()),
            slice,
            gross,
            origin,
        })
    }

    /// How many bins it has.
    pub fn bins(&self) -> usize {
        self.rates.len()
    }

    /// Counts expected in a slice, by bin, and the variance of that from counting the background. Errors of neighbours that
    /// were seen together add up over a wide template as those of single bins do.
    pub fn expected(&self, slice: &Slice) -> (Vec<f64>, Vec<f64>) {
        let expected: Vec<f64> = self.rates.iter().map(|rate| rate * slice.live_s).collect();
        let share = slice.live_s / self.slice.live_s * self.doubt();
        let variance = expected.iter().map(|expected| expected * share).collect();
        (expected, variance)
    }

    /// Counts expected in a slice on this grid if the gain has changed by a factor since the background was measured.
    pub(super) fn expected_at(&self, grid: &Grid, slice: &Slice, gain: f64) -> Vec<f64> {
        let (fine_grid, fine) = &self.fine;
        let mut shifted = Slice {
            counts: grid.resampled(fine_grid, &fine.counts, gain),
            ..self.slice
        };
        // What would come from beyond the calibrated range is taken to be as it was.
        let known = fine_grid
            .edges_kev()
            .get(fine.first)
            .zip(fine_grid.edges_kev().get(fine.end));
        let edges = grid.edges_kev().iter().zip(grid.edges_kev().iter().skip(1));
        for ((counts, before), (low, high)) in shifted.counts.iter_mut().zip(&self.slice.counts).zip(edges) {
            if known.is_none_or(|(from, to)| (fine.first > 0 && low / gain < *from) || high / gain > *to) {
                *counts = *before;
            }
        }
        let share = slice.live_s / self.slice.live_s;
        means(&shifted).into_iter().map(|counts| counts * share).collect()
    }

    /// Its counts as finely as they are known, with their grid.
    pub(super) fn fine(&self) -> &(Grid, Slice) {
        &self.fine
    }

    /// How much less a background is known than counting alone would let it be. In one of a few seconds most bins are made out with
    /// the help of their neighbours, and what is wrong with those is wrong with all of them; out of a pass it is the quieter of two ends,
    /// chosen for being low.
    fn doubt(&self) -> f64 {
        /// Seconds from which on a background gets to stand by itself.
        const BRIEF: f64 = 10.0;
        const OF_A_MOMENT: f64 = 3.0;
        1.0 + (OF_A_MOMENT - 1.0) * (BRIEF / self.slice.live_s).min(1.0)
    }

    /// The bins that both cover.
    pub fn common(&self, slice: &Slice) -> std::ops::Range<usize> {
        self.slice.first.max(slice.first)..self.slice.end.min(slice.end)
    }

    /// Counts by second of live time of one detector.
    pub fn cps(&self) -> f64 {
        self.slice.cps()
    }

    /// How well its rate is known, as a share of it.
    pub fn relative_deviation(&self) -> f64 {
        self.slice.relative_deviation()
    }

    /// Where it comes from.
    pub fn origin(&self) -> Origin {
        self.origin
    }

    /// Gross counts, if they are known.
    pub fn gross(&self) -> Option<&Background> {
        self.gross.as_ref()
    }
}

/// Counts of a background as they would be on average, by bin: where a bin holds few, its neighbours speak too.
fn means(slice: &Slice) -> Vec<f64> {
    let covered = slice.first..slice.end.min(slice.counts.len());
    let before = cumulative(&slice.counts);
    let between = |bins: &Range<usize>| match (before.get(bins.start), before.get(bins.end)) {
        (Some(start), Some(end)) => end - start,
        _ => 0.0,
    };
    let reach = slice.counts.len() / REACH;
    let mean = |(bin, own): (usize, &f64)| {
        if *own >= ENOUGH || !covered.contains(&bin) {
            return *own;
        }
        let around = |reach: usize| bin.saturating_sub(reach).max(covered.start)..(bin + reach + 1).min(covered.end);
        let mut bins = around(1);
        for reach in 2..=reach {
            if between(&bins) >= ENOUGH {
                break;
            }
            bins = around(reach);
        }
        let neighbours = (between(&bins) + UNSEEN) / bins.len() as f64;
        // A gamma distribution with the neighbours' mean, made narrower by the bin's own counts.
        (own + NEIGHBOURS) / (1.0 + NEIGHBOURS / neighbours)
    };
    slice.counts.iter().enumerate().map(mean).collect()
}

/// The continuum under the peaks of a spectrum, which are so many bins wide at half their height: statistics-sensitive
/// non-linear iterative peak clipping (Ryan et al., Nucl. Instrum. Methods B 34 (1988) 396).
pub(super) fn continuum(slice: &Slice, peak_bins: usize) -> Vec<f64> {
    let covered = slice.first..slice.end.min(slice.counts.len());
    let mut roots: Vec<f64> = means(slice).into_iter().map(libm::sqrt).collect();
    for reach in (1..=peak_bins + 1).rev() {
        let before = roots.clone();
        for bin in covered.clone() {
            let reach = reach.min(bin - covered.start).min(covered.end - 1 - bin);
            roots[bin] = before[bin].min(0.5 * (before[bin - reach] + before[bin + reach]));
        }
    }
    // Clipping follows the troughs of the noise, which is half a unit high after the root.
    roots.into_iter().map(|root| root * root + 0.5 * root).collect()
}
