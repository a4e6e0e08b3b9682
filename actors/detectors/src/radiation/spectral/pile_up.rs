//! Estimates pulse pile-up: at very high rates, two photons are recorded as a single event with their summed energy
//! (Knoll, Radiation Detection and Measurement, ch. 17).

use std::ops::Range;

use super::grid::Grid;

/// Pile-up is only modelled if the counts exceed the background by this factor.
const MIN_BACKGROUND_RATIO: f64 = 200.0;
/// A bin only constrains the amount of pile-up if its share of the sum spectrum exceeds this fraction of a uniform
/// share.
const MIN_RELATIVE_SHARE: f64 = 0.05;

/// Returns whether the counts are so far above the background that pile-up may distort the spectrum.
pub(super) fn is_high_rate(counts: &[f64], background: &[f64], bins: &Range<usize>) -> bool {
    counts[bins.clone()].iter().sum::<f64>() > MIN_BACKGROUND_RATIO * background[bins.clone()].iter().sum::<f64>()
}

/// Estimates pile-up counts per bin: the spectrum's self-convolution, scaled as high as the net counts of the
/// informative bins allow.
pub(super) fn estimate(grid: &Grid, counts: &[f64], background: &[f64], bins: &Range<usize>) -> Vec<f64> {
    let mut sums = vec![0.0; counts.len()];
    let gross: f64 = counts[bins.clone()].iter().sum();
    if !is_high_rate(counts, background, bins) {
        return sums;
    }
    let shares: Vec<(f64, f64)> = grid
        .centres_kev()
        .zip(counts)
        .map(|(kev, counts)| (kev, counts / gross))
        .collect();
    for (kev, share) in &shares[bins.clone()] {
        for (other_kev, other_share) in &shares[bins.clone()] {
            // Spread between the two nearest bins, which keeps the sums smooth.
            let position = (grid.position(kev + other_kev) - 0.5).max(0.0);
            let parts = [1.0 - position.fract(), position.fract()];
            for (sum, part) in sums.iter_mut().skip(position as usize).zip(parts) {
                *sum += share * other_share * part;
            }
        }
    }
    let informative_bins = bins
        .clone()
        .filter(|bin| sums[*bin] > MIN_RELATIVE_SHARE / bins.len() as f64);
    let upper_bounds = informative_bins.map(|bin| (counts[bin] - background[bin]).max(0.0) / sums[bin]);
    let amount = upper_bounds.reduce(f64::min).unwrap_or(0.0);
    sums.into_iter().map(|share| amount * share).collect()
}
