//! Integrates Gaussian peaks over the bins of the energy grid.

use std::sync::LazyLock;

use super::grid::Grid;

/// Peaks are truncated at this many standard deviations from the centre.
const CUTOFF_SIGMAS: f64 = 4.5;
/// Resolution of the lookup table.
const STEPS_PER_SIGMA: f64 = 64.0;

/// The standard normal CDF and PDF, tabulated from `-CUTOFF_SIGMAS` to `CUTOFF_SIGMAS`.
static NORMAL_TABLE: LazyLock<Vec<(f64, f64)>> = LazyLock::new(|| {
    let cdf_and_pdf = |step: usize| {
        let z = step as f64 / STEPS_PER_SIGMA - CUTOFF_SIGMAS;
        let density = libm::exp(-0.5 * z * z) / libm::sqrt(std::f64::consts::TAU);
        (0.5 * libm::erfc(-z / std::f64::consts::SQRT_2), density)
    };
    (0..=(2.0 * CUTOFF_SIGMAS * STEPS_PER_SIGMA) as usize)
        .map(cdf_and_pdf)
        .collect()
});

/// The contribution of a unit-area peak to one bin.
#[derive(Debug, Clone, Copy)]
pub(super) struct BinShare {
    pub(super) bin: usize,
    pub(super) counts: f64,
    /// Derivative of the counts with respect to the peak's centre in keV.
    pub(super) centre_derivative: f64,
    /// Derivative of the counts with respect to the log of the peak's width.
    pub(super) width_derivative: f64,
}

/// Returns each bin's share of a peak with centre `kev` and standard deviation `sigma`, in keV.
pub(super) fn bin_shares(grid: &Grid, kev: f64, sigma: f64) -> impl Iterator<Item = BinShare> + '_ {
    let table = NORMAL_TABLE.as_slice();
    let z_cdf_and_pdf_at = move |edge: &f64| {
        let z = ((edge - kev) / sigma).clamp(-CUTOFF_SIGMAS, CUTOFF_SIGMAS);
        let position = (z + CUTOFF_SIGMAS) * STEPS_PER_SIGMA;
        let step = (position as usize).min(table.len() - 2);
        let (low, high, fraction) = (table[step], table[step + 1], position - step as f64);
        (
            z,
            low.0 + fraction * (high.0 - low.0),
            low.1 + fraction * (high.1 - low.1),
        )
    };
    let first = grid.position(kev - CUTOFF_SIGMAS * sigma) as usize;
    let last = grid.position(kev + CUTOFF_SIGMAS * sigma) as usize;
    let mut edges = grid.edges_kev().iter().skip(first).map(z_cdf_and_pdf_at);
    let mut low = edges.next().unwrap_or_default();
    (first..=last).zip(edges).map(move |(bin, high)| {
        let low = std::mem::replace(&mut low, high);
        BinShare {
            bin,
            counts: high.1 - low.1,
            centre_derivative: (low.2 - high.2) / sigma,
            width_derivative: low.0 * low.2 - high.0 * high.2,
        }
    })
}

/// Adds a peak with area `counts` to `spectrum`.
pub(super) fn add(grid: &Grid, kev: f64, sigma: f64, counts: f64, spectrum: &mut [f64]) {
    for share in bin_shares(grid, kev, sigma) {
        if let Some(bin) = spectrum.get_mut(share.bin) {
            *bin += counts * share.counts;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peak_has_unit_area_and_derivatives_match_finite_differences() {
        let grid = Grid::new(128);
        let spectrum = |kev: f64, sigma: f64| {
            let mut spectrum = vec![0.0; grid.bins()];
            add(&grid, kev, sigma, 1.0, &mut spectrum);
            spectrum
        };
        let (base, moved, wider) = (spectrum(662.0, 20.0), spectrum(662.2, 20.0), spectrum(662.0, 20.2));
        assert!((base.iter().sum::<f64>() - 1.0).abs() < 1e-4);
        for share in bin_shares(&grid, 662.0, 20.0) {
            assert!(((moved[share.bin] - base[share.bin]) / 0.2 - share.centre_derivative).abs() < 5e-4);
            assert!(((wider[share.bin] - base[share.bin]) / 0.01 - share.width_derivative).abs() < 2e-2);
        }
    }
}
