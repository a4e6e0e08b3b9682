//! Analyses the time profile of a pass: finds anomalous windows and distinguishes point sources from distributed loads.

use super::background::SpectralBackground;
use super::slices::Slice;

/// The time that a point source takes to pass the detectors.
pub(super) const WINDOW_SECONDS: usize = 4;
/// Windows are compared in energy bands that each span `1 / BANDS` of the bins and overlap by half.
const BANDS: usize = 16;
/// A window is anomalous if a band has an excess of more than this many standard deviations.
const MIN_EXCESS_SIGMAS: f64 = 3.5;
/// Limit on the ratio of a profile's widths at 80 % and 20 % of its height. A point source has a Lorentzian profile
/// with a ratio of 1/4. The shortest load, in a 20-foot container, has more than 1/3.
const MAX_POINT_WIDTH_RATIO: f64 = 0.3;
/// A profile's shape is only evaluated above this height, in standard deviations.
const MIN_HEIGHT_SIGMAS: f64 = 25.0;

/// Sums the slices, or returns `None` if there are none.
pub(super) fn sum<'s>(slices: impl IntoIterator<Item = &'s Slice>) -> Option<Slice> {
    let mut slices = slices.into_iter();
    let mut sum = slices.next()?.clone();
    slices.for_each(|second| sum.add(second));
    Some(sum)
}

/// Returns up to two windows worth fitting separately: the window that differs most from the background, and the window
/// that differs most from any mix of the background and the whole pass. A constant source yields no windows, so it is
/// fitted once, with all counts.
pub(super) fn anomalous_windows(seconds: &[Slice], whole_pass: &Slice, background: &SpectralBackground) -> Vec<Slice> {
    if seconds.len() < 2 * WINDOW_SECONDS {
        return Vec::new();
    }
    let windows: Vec<Slice> = seconds.windows(WINDOW_SECONDS).filter_map(sum).collect();
    let bands = |counts: &[f64]| bands(counts.get(background.common_bins(whole_pass)).unwrap_or_default());
    let whole_bands = bands(&whole_pass.counts);
    let background_bands = bands(&background.expected(whole_pass).0);
    let excess = |slice: &Slice, share_of_whole: f64| {
        let (counts, share) = (bands(&slice.counts), slice.live_s / whole_pass.live_s);
        let mixed = background_bands.iter().zip(&whole_bands);
        let expected: Vec<f64> = mixed
            .map(|(background, whole_pass)| background + share_of_whole * (whole_pass - background))
            .collect();
        // A vehicle can suppress the background, but never raise it.
        let scale = counts.iter().sum::<f64>() / expected.iter().sum::<f64>().max(1.0);
        let scale = if share_of_whole > 0.0 { scale } else { scale.min(share) };
        let deviations = counts
            .iter()
            .zip(&expected)
            .map(|(counts, expected)| 2.0 * (libm::sqrt(*counts) - libm::sqrt(scale * expected)));
        deviations.fold(0.0, f64::max)
    };
    let best_window = |score: &dyn Fn(&Slice) -> f64, threshold: f64| {
        let best = windows.iter().map(score).enumerate().max_by(|a, b| a.1.total_cmp(&b.1));
        best.filter(|(_, score)| *score > threshold).map(|(first, _)| first)
    };
    let strongest = best_window(
        &|window| excess(window, 0.0),
        MIN_EXCESS_SIGMAS.max(excess(whole_pass, 0.0)),
    );
    let dissimilarity = |window: &Slice| {
        [0.5, 1.0, 1.5, 2.0, 3.0]
            .map(|share| excess(window, share))
            .into_iter()
            .fold(excess(window, 0.0), f64::min)
    };
    let outlier = best_window(&dissimilarity, MIN_EXCESS_SIGMAS)
        .filter(|outlier| strongest.is_none_or(|first| first.abs_diff(*outlier) > 1));
    strongest
        .into_iter()
        .chain(outlier)
        .filter_map(|first| windows.get(first).cloned())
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
pub(super) fn has_point_source(seconds: &[Slice], background: &SpectralBackground) -> bool {
    let net: Vec<f64> = seconds.iter().map(|second| second.cps() - background.cps()).collect();
    // A median-of-three filter removes single-sample bursts.
    let median = |three: &[f64]| three[0].max(three[1]).min(three[0].min(three[1]).max(three[2]));
    let net: Vec<f64> = net.windows(3).map(median).collect();
    let height = net.iter().copied().fold(0.0, f64::max);
    let live_s = seconds.iter().map(|second| second.live_s).sum::<f64>() / seconds.len().max(1) as f64;
    let deviation = libm::sqrt((height + background.cps()) / live_s);
    let width = |share: f64| net.iter().filter(|net| **net > share * height).count() as f64;
    height > MIN_HEIGHT_SIGMAS * deviation && width(0.8) < MAX_POINT_WIDTH_RATIO * width(0.2)
}
