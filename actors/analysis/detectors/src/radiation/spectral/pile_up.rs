//! Estimates pulse pile-up: at very high rates, two photons are recorded as a single event with their summed energy
//! (Knoll, Radiation Detection and Measurement, ch. 17).

use std::ops::Range;

use super::grid::Grid;

/// Pile-up is only modelled if the counts exceed the background by this factor.
const MIN_BACKGROUND_RATIO: f64 = 200.0;
/// Bins that would receive almost no pile-up say nothing about its amount. A bin is only informative if its share of
/// all pile-up events exceeds `MIN_RELATIVE_SHARE / number of bins`.
const MIN_RELATIVE_SHARE: f64 = 0.05;

/// Returns whether the counts are so far above the background that pile-up may distort the spectrum.
pub(super) fn is_high_rate(counts: &[f64], background: &[f64], bins: &Range<usize>) -> bool {
    counts[bins.clone()].iter().sum::<f64>() > MIN_BACKGROUND_RATIO * background[bins.clone()].iter().sum::<f64>()
}

/// Estimates the pile-up counts in each bin. Their shape is the spectrum convolved with itself. That shape is scaled up
/// until, in one of the informative bins, it accounts for all counts above the background.
pub(super) fn estimate(grid: &Grid, counts: &[f64], background: &[f64], bins: &Range<usize>) -> Vec<f64> {
    let mut pile_up_shape = vec![0.0; counts.len()];
    let total_counts: f64 = counts[bins.clone()].iter().sum();
    if !is_high_rate(counts, background, bins) {
        return pile_up_shape;
    }
    let shares: Vec<(f64, f64)> = grid
        .centres_kev()
        .zip(counts)
        .map(|(kev, counts)| (kev, counts / total_counts))
        .collect();
    for (kev, share) in &shares[bins.clone()] {
        for (other_kev, other_share) in &shares[bins.clone()] {
            // Split the summed event between the two nearest bins, which keeps the shape smooth.
            let position = (grid.position(kev + other_kev) - 0.5).max(0.0);
            let parts = [1.0 - position.fract(), position.fract()];
            for (sum, part) in pile_up_shape.iter_mut().skip(position as usize).zip(parts) {
                *sum += share * other_share * part;
            }
        }
    }
    let informative_bins = bins
        .clone()
        .filter(|bin| pile_up_shape[*bin] > MIN_RELATIVE_SHARE / bins.len() as f64);
    let upper_bounds = informative_bins.map(|bin| (counts[bin] - background[bin]).max(0.0) / pile_up_shape[bin]);
    let pile_up_counts = upper_bounds.reduce(f64::min).unwrap_or(0.0);
    pile_up_shape.into_iter().map(|share| pile_up_counts * share).collect()
}
