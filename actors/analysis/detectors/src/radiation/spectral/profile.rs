//! Analyses how the counts change while a vehicle passes the detectors: finds anomalous time windows and distinguishes
//! point sources from distributed loads.

use super::background::SpectralBackground;
use super::slices::Slice;

/// The time that a point source takes to pass the detectors.
pub(super) const WINDOW_SECONDS: usize = 4;
/// Windows are compared in energy bands that each span `1 / BANDS` of the bins and overlap by half.
const BANDS: usize = 16;
/// A window is anomalous if a band has an excess of more than this many standard deviations.
const MIN_EXCESS_SIGMAS: f64 = 3.5;
/// The profile (count rate over time) indicates a point source if its width at 80 % of its height, divided by its width
/// at 20 %, is below this ratio. A point source has a Lorentzian profile with a ratio of 1/4. The shortest load, in a
/// 20-foot container, has a ratio above 1/3.
const MAX_POINT_WIDTH_RATIO: f64 = 0.3;
/// A profile's shape is only evaluated above this height, in standard deviations.
const MIN_HEIGHT_SIGMAS: f64 = 25.0;

/// Sums the slices, or returns `None` if there are none.
pub(super) fn sum<'s>(slices: impl IntoIterator<Item = &'s Slice>) -> Option<Slice> {
    let mut slices = slices.into_iter();
    let mut sum = slices.next()?.clone();
    slices.for_each(|slice| sum.add(slice));
    Some(sum)
}

/// Returns up to two windows worth fitting separately: the window that differs most from the background, and the window
/// that differs most from any mix of the background and the whole pass. A constant source yields no windows, so it is
/// fitted once, with all counts.
pub(super) fn anomalous_windows(
    one_second_slices: &[Slice],
    whole_pass: &Slice,
    background: &SpectralBackground,
) -> Vec<Slice> {
    if one_second_slices.len() < 2 * WINDOW_SECONDS {
        return Vec::new();
    }
    let windows: Vec<Slice> = one_second_slices.windows(WINDOW_SECONDS).filter_map(sum).collect();
    let bands = |counts: &[f64]| bands(counts.get(background.common_bins(whole_pass)).unwrap_or_default());
    let whole_bands = bands(&whole_pass.counts);
    let background_bands = bands(&background.expected(whole_pass).0);
    // Returns the largest excess of any band over the expected spectrum. A `source_strength` of 0 expects only the
    // background, and 1 expects the spectrum of the whole pass.
    let max_excess_sigmas = |slice: &Slice, source_strength: f64| {
        let (counts, live_time_fraction) = (bands(&slice.counts), slice.live_s / whole_pass.live_s);
        let mixed = background_bands.iter().zip(&whole_bands);
        let expected: Vec<f64> = mixed
            .map(|(background, whole_pass)| background + source_strength * (whole_pass - background))
            .collect();
        // A vehicle can suppress the background, but never raise it.
        let scale = counts.iter().sum::<f64>() / expected.iter().sum::<f64>().max(1.0);
        let scale = if source_strength > 0.0 {
            scale
        } else {
            scale.min(live_time_fraction)
        };
        let deviations = counts
            .iter()
            .zip(&expected)
            .map(|(counts, expected)| 2.0 * (libm::sqrt(*counts) - libm::sqrt(scale * expected)));
        deviations.fold(0.0, f64::max)
    };
    let best_window = |score: &dyn Fn(&Slice) -> f64, threshold: f64| {
        let best = windows.iter().map(score).enumerate().max_by(|a, b| a.1.total_cmp(&b.1));
        best.filter(|(_, score)| *score > threshold)
            .map(|(start_second, _)| start_second)
    };
    let strongest = best_window(
        &|window| max_excess_sigmas(window, 0.0),
        MIN_EXCESS_SIGMAS.max(max_excess_sigmas(whole_pass, 0.0)),
    );
    let dissimilarity = |window: &Slice| {
        [0.5, 1.0, 1.5, 2.0, 3.0]
            .map(|source_strength| max_excess_sigmas(window, source_strength))
            .into_iter()
            .fold(max_excess_sigmas(window, 0.0), f64::min)
    };
    let outlier = best_window(&dissimilarity, MIN_EXCESS_SIGMAS)
        .filter(|outlier| strongest.is_none_or(|start_second| start_second.abs_diff(*outlier) > 1));
    strongest
        .into_iter()
        .chain(outlier)
        .filter_map(|start_second| windows.get(start_second).cloned())
        .collect()
}

/// Sums counts into overlapping bands.
fn bands(counts: &[f64]) -> Vec<f64> {
    let halves: Vec<f64> = counts
        .chunks(counts.len().div_ceil(2 * BANDS).max(1))
        .map(|bins| bins.iter().sum())
        .collect();
    halves.windows(2).map(|halves| halves.iter().sum()).collect()
}

/// Returns whether the count rate peaks sharply enough to indicate a point source, alone or within a radioactive load.
pub(super) fn has_point_source(one_second_slices: &[Slice], background: &SpectralBackground) -> bool {
    let net_cps: Vec<f64> = one_second_slices
        .iter()
        .map(|slice| slice.cps() - background.cps())
        .collect();
    // A median-of-three filter removes single-sample bursts.
    let median = |three: &[f64]| three[0].max(three[1]).min(three[0].min(three[1]).max(three[2]));
    let net_cps: Vec<f64> = net_cps.windows(3).map(median).collect();
    let height = net_cps.iter().copied().fold(0.0, f64::max);
    let live_s =
        one_second_slices.iter().map(|slice| slice.live_s).sum::<f64>() / one_second_slices.len().max(1) as f64;
    let deviation = libm::sqrt((height + background.cps()) / live_s);
    let width_at = |height_fraction: f64| {
        net_cps
            .iter()
            .filter(|net_cps| **net_cps > height_fraction * height)
            .count() as f64
    };
    height > MIN_HEIGHT_SIGMAS * deviation && width_at(0.8) < MAX_POINT_WIDTH_RATIO * width_at(0.2)
}
