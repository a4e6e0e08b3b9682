//! Integrates Gaussian peaks over the bins of the energy grid.

use std::sync::LazyLock;

use super::grid::Grid;

/// Peaks are truncated at this many standard deviations from the centre.
const REACH: f64 = 4.5;
/// Resolution of the lookup table.
const STEPS: f64 = 64.0;

/// The standard normal CDF and PDF, tabulated from `-CUTOFF_SIGMAS` to `CUTOFF_SIGMAS`.
static NORMAL: LazyLock<Vec<(f64, f64)>> = LazyLock::new(|| {
    let at = |step: usize| {
        let z = step as f64 / STEPS - REACH;
        let density = libm::exp(-0.5 * z * z) / libm::sqrt(std::f64::consts::TAU);
        (0.5 * libm::erfc(-z / std::f64::consts::SQRT_2), density)
    };
    (0..=(2.0 * REACH * STEPS) as usize).map(at).collect()
});

/// The contribution of a unit-area peak to one bin.
#[derive(Debug, Clone, Copy)]
pub(super) struct Share {
    pub(super) bin: usize,
    pub(super) counts: f64,
    /// Derivative of the counts with respect to the peak's centre in keV.
    pub(super) by_centre: f64,
    /// Derivative of the counts with respect to the log of the peak's width.
    pub(super) by_width: f64,
}

/// Returns each bin's share of a peak with centre `kev` and standard deviation `sigma`, in keV.
pub(super) fn shares(grid: &Grid, kev: f64, sigma: f64) -> impl Iterator<Item = Share> + '_ {
    let table = NORMAL.as_slice();
    let at = move |edge: &f64| {
        let z = ((edge - kev) / sigma).clamp(-REACH, REACH);
        let place = (z + REACH) * STEPS;
        let step = (place as usize).min(table.len() - 2);
        let (low, high, part) = (table[step], table[step + 1], place - step as f64);
        (z, low.0 + part * (high.0 - low.0), low.1 + part * (high.1 - low.1))
    };
    let first = grid.position(kev - REACH * sigma) as usize;
    let last = grid.position(kev + REACH * sigma) as usize;
    let mut edges = grid.edges_kev().iter().skip(first).map(at);
    let mut low = edges.next().unwrap_or_default();
    (first..=last).zip(edges).map(move |(bin, high)| {
        let low = std::mem::replace(&mut low, high);
        Share {
            bin,
            counts: high.1 - low.1,
            by_centre: (low.2 - high.2) / sigma,
            by_width: low.0 * low.2 - high.0 * high.2,
        }
    })
}

/// Adds a peak with area `counts` to `spectrum`.
pub(super) fn add(grid: &Grid, kev: f64, sigma: f64, counts: f64, spectrum: &mut [f64]) {
    for share in shares(grid, kev, sigma) {
        if let Some(bin) = spectrum.get_mut(share.bin) {
            *bin += counts * share.counts;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peak_keeps_its_counts_and_its_derivatives_are_those_of_its_shape() {
        let grid = Grid::new(128);
        let spectrum = |kev: f64, sigma: f64| {
            let mut spectrum = vec![0.0; grid.bins()];
            add(&grid, kev, sigma, 1.0, &mut spectrum);
            spectrum
        };
        let (here, moved, wider) = (spectrum(662.0, 20.0), spectrum(662.2, 20.0), spectrum(662.0, 20.2));
        assert!((here.iter().sum::<f64>() - 1.0).abs() < 1e-4);
        for share in shares(&grid, 662.0, 20.0) {
            assert!(((moved[share.bin] - here[share.bin]) / 0.2 - share.by_centre).abs() < 5e-4);
            assert!(((wider[share.bin] - here[share.bin]) / 0.01 - share.by_width).abs() < 2e-2);
        }
    }
}
