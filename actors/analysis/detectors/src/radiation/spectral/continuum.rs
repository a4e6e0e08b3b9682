//! Detects fits in which benign nuclides wrongly account for the continuum (the smooth, peakless part of the spectrum)
//! of another source.
//!
//! A fit can scale and reshape a template's scatter component, so a heavily shielded natural nuclide can mimic the
//! bremsstrahlung of a beta emitter. Only its gamma lines prove that the nuclide is present. The thresholds are
//! empirical: see `docs/adr/radiation.md`.

use super::fit::{Fit, Observation};
use super::model::BACKGROUND_PARAMETERS;
use super::templates::Shielding;
use crate::linear_algebra::{Cholesky, weighted_dot};

/// Minimum fraction of the excess (the counts above the background) that the lines of natural nuclides must account
/// for. Small crystals and bulk loads scatter up to three times as much as the templates.
const LINE_FRACTION_MIN: f64 = 0.33;
/// A fitted continuum above this fraction of the excess is too large to be an error in the templates' scatter.
const CONTINUUM_FRACTION_MIN: f64 = 0.45;
/// If the fitted nuclides are natural, an added continuum must improve the log-likelihood by this much.
const MIN_IMPROVEMENT_NATURAL: f64 = 2.0;
/// The improvement required if the fitted nuclides are medical. It is higher, because many of them are beta emitters
/// themselves.
const MIN_IMPROVEMENT_MEDICAL: f64 = 15.0;
/// With these shieldings, Sr-90 gives a low-, a medium- and a high-energy continuum. The fit reshapes them to match
/// other beta emitters.
const CONTINUUM_SHIELDINGS: [Shielding; 3] = [Shielding::None, Shielding::Steel, Shielding::Holder];
/// Lower bound on a bin's expected counts, so that a nearly empty bin does not get a huge weight.
const EXPECTED_MIN: f64 = 0.05;
/// Keeps the normal equations solvable if a triangular basis function lies outside the calibrated bins.
const RIDGE: f64 = 1e-12;

impl Observation<'_> {
    /// Returns whether much of the excess in `fit` is a continuum that its nuclides' lines do not support.
    pub(super) fn has_unexplained_continuum(&self, fit: &Fit, is_natural: bool) -> bool {
        // A fitted nuclide without gamma lines always counts as unexplained. For example, Y-90 is medical, but looks
        // exactly like its parent Sr-90, which is an industrial source.
        let mut nuclides = fit
            .sources
            .iter()
            .filter_map(|(template, _)| self.templates().nuclide(*template));
        let (min_fraction, min_improvement) = if is_natural {
            (LINE_FRACTION_MIN, MIN_IMPROVEMENT_NATURAL)
        } else {
            (0.0, MIN_IMPROVEMENT_MEDICAL)
        };
        // True if the lines are weak or absent, even though the measurement is precise enough to detect them.
        let lines_too_weak = |(fraction, deviation): (f64, f64)| {
            fraction < f64::max(min_fraction, 2.0 * deviation) && fraction + 2.0 * deviation < 1.0
        };
        nuclides.any(|nuclide| nuclide.lines.is_empty())
            || self.line_fraction(fit).is_some_and(lines_too_weak)
            || self.prefers_continuum(fit, min_improvement)
    }

    /// Returns the fraction of the excess that the nuclides explain when scaled by their lines alone, and its standard
    /// deviation. Fits their templates plus a free smooth continuum by weighted least squares.
    fn line_fraction(&self, fit: &Fit) -> Option<(f64, f64)> {
        let mut nuclide_spectrum = vec![0.0; self.counts.len()];
        for (template, counts) in &fit.sources {
            let contribution = self.model.uncorrected_spectrum(*template, *counts, &fit.parameters);
            nuclide_spectrum
                .iter_mut()
                .zip(contribution)
                .for_each(|(sum, contribution)| *sum += contribution);
        }
        let background = self.model.predict(&[], &fit.parameters[..BACKGROUND_PARAMETERS]).counts;
        let excess = Vec::from_iter(
            self.counts
                .iter()
                .zip(background)
                .map(|(counts, background)| counts - background),
        );
        let weights = Vec::from_iter(
            self.bin_weights
                .iter()
                .zip(&fit.expected)
                .map(|(weight, expected)| weight / expected.max(EXPECTED_MIN)),
        );
        let triangles = self.templates().continua.iter().map(|(_, shape)| shape);
        let columns = Vec::from_iter(triangles.chain([&nuclide_spectrum]));
        let products =
            |vector: &[f64]| Vec::from_iter(columns.iter().map(|column| weighted_dot(&weights, column, vector)));
        let rows = columns.iter().enumerate().map(|(index, column)| {
            let mut row = products(column);
            row.truncate(index + 1);
            row[index] += RIDGE;
            row
        });
        let normal_equations = Cholesky::factor(rows.collect())?;
        let total = |spectrum: &[f64]| spectrum[self.bins.clone()].iter().sum::<f64>();
        let scale = total(&nuclide_spectrum) / total(&excess).max(1.0);
        // The last pivot is the inverse standard deviation of the last unknown.
        Some((
            scale * normal_equations.solve(&products(&excess)).last()?,
            scale / normal_equations.rows().last()?.last()?,
        ))
    }

    /// Returns whether an added beta emitter accounts for much of the excess and raises the log-likelihood by more than
    /// `min_improvement`.
    fn prefers_continuum(&self, fit: &Fit, min_improvement: f64) -> bool {
        let templates = self.templates();
        let total = |fit: &Fit| fit.corrected_counts.iter().sum::<f64>();
        let fit_with = |continuum: usize| {
            let halved = fit
                .sources
                .iter()
                .zip(&fit.corrected_counts)
                .map(|((template, counts), corrected)| (*template, 0.5 * counts.min(*corrected)));
            self.fit(fit.scale, halved.chain([(continuum, 0.5 * total(fit))]).collect())
        };
        let continua = templates
            .for_nuclide("Sr90")
            .filter(|index| CONTINUUM_SHIELDINGS.contains(&templates.templates[*index].shielding));
        let best = continua
            .map(fit_with)
            .max_by(|a, b| a.log_likelihood.total_cmp(&b.log_likelihood));
        best.is_some_and(|best| {
            best.log_likelihood > fit.log_likelihood + min_improvement
                && best
                    .corrected_counts
                    .last()
                    .is_some_and(|added| *added > CONTINUUM_FRACTION_MIN * total(&best))
        })
    }
}
