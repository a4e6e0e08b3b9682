//! Greedy search for the nuclides in a spectrum. Adds one at a time while the penalised log-likelihood improves.

use super::fit::{Fit, Observation};
use super::nuclides::{Nuclide, NuclideClass};
use super::screening::{Candidate, Residuals, best_by};

/// The number of candidates fitted for the first nuclide, for each of the two screening scores.
const TRIED_FIRST: usize = 8;
/// Like `FIRST_CANDIDATES`, for each additional nuclide.
const TRIED_FURTHER: usize = 3;
/// A candidate for the first nuclide is only fitted above this estimated log-likelihood improvement.
const PROMISING: f64 = 3.0;
/// Above this log-likelihood improvement, a source is clearly present and candidates are rescored more accurately.
const EVIDENT: f64 = 8.0;
/// The maximum number of templates in a fit.
const SOURCES_MAX: usize = 6;
/// Log-likelihood penalty for a second template of the same nuclide. Sources are rarely shielded evenly.
const SECOND_TEMPLATE: f64 = 3.0;
/// Reduced penalty for an additional mineral nuclide, since these usually occur together.
const NATURAL_COMPANION: f64 = 1.5;
/// The nuclides found in rock, clay and products made from them.
const MINERAL: [&str; 3] = ["K40", "Ra226", "Th232"];

impl Observation<'_> {
    /// Returns the best fit that adds one template of a new nuclide from an allowed class.
    pub fn extended(&self, fit: &Fit, allowed: impl Fn(NuclideClass) -> bool) -> Option<Fit> {
        let fits = self.extensions(fit, allowed).into_iter();
        fits.max_by(|a, b| self.net(a, 0.0).total_cmp(&self.net(b, 0.0)))
    }

    /// Returns one fit per shortlisted candidate, each adding a nuclide to `fit`.
    pub(super) fn extensions(&self, fit: &Fit, allowed: impl Fn(NuclideClass) -> bool) -> Vec<Fit> {
        let known = self.nuclides(fit);
        // Alongside another source, a nuclide without lines would merely fit that source's scatter.
        let allowed = |nuclide: &Nuclide| {
            allowed(nuclide.class) && !known.contains(&nuclide.name) && (known.is_empty() || !nuclide.lines.is_empty())
        };
        let residuals = Residuals::of(self, fit);
        let mut candidates = residuals.candidates(allowed);
        if known.is_empty() && candidates.iter().any(|one| one.by_shape > EVIDENT) {
            residuals.rescore(&mut candidates);
        }
        // The nuisance parameters have already absorbed part of any further source, so its score is an underestimate.
        let (tried, promising) = if known.is_empty() {
            (TRIED_FIRST, PROMISING)
        } else {
            (TRIED_FURTHER, 0.0)
        };
        let mut chosen: Vec<Candidate> = Vec::new();
        let scores: [fn(&Candidate) -> f64; 2] = [|one| one.by_shape, |one| one.by_peaks];
        for score in scores {
            let net = |one: &Candidate| score(one) - self.templates().rarity(one.template);
            for candidate in best_by(self, &candidates, net).into_iter().take(tried) {
                if net(&candidate) > promising && chosen.iter().all(|other| other.template != candidate.template) {
                    chosen.push(candidate);
                }
            }
        }
        chosen.iter().map(|candidate| self.with(fit, candidate)).collect()
    }

    fn with(&self, fit: &Fit, candidate: &Candidate) -> Fit {
        let mut sources = fit.sources.clone();
        if sources.is_empty() {
            return self.fit(fit.scale.min(1.0), vec![(candidate.template, candidate.counts)]);
        }
        sources.push((candidate.template, candidate.counts));
        self.refit(fit, sources)
    }

    /// Fits potassium, radium and thorium together, as found in mineral goods.
    pub(super) fn mineral(&self, background: &Fit) -> Fit {
        let candidates = Residuals::of(self, background).candidates(|nuclide| MINERAL.contains(&nuclide.name));
        let best = best_by(self, &candidates, |one| one.by_shape);
        let sources = best
            .iter()
            .filter(|one| one.by_shape > 0.0)
            .map(|one| (one.template, one.counts / best.len() as f64));
        self.fit(background.scale.min(1.0), sources.collect())
    }

    /// Tries every form and shielding of the most recently added nuclide, and returns the best fit.
    pub fn relaxed(&self, fit: &Fit) -> Fit {
        let mut best = fit.clone();
        let Some(((own, counts), others)) = fit.sources.split_last() else {
            return best;
        };
        let name = self.templates().nuclide(*own).map_or("", |nuclide| nuclide.name);
        for template in self.templates().of_nuclide(name).filter(|template| template != own) {
            let sources = others.iter().copied().chain([(template, *counts)]).collect();
            let other = if others.is_empty() {
                self.fit(fit.scale, sources)
            } else {
                self.refit(fit, sources)
            };
            if self.net(&other, 0.0) > self.net(&best, 0.0) {
                best = other;
            }
        }
        best
    }

    /// Adds a second template of an already fitted nuclide if that improves the penalised log-likelihood.
    pub(super) fn mixed(&self, fit: Fit) -> Fit {
        if fit.sources.len() >= SOURCES_MAX {
            return fit;
        }
        let known = self.nuclides(&fit);
        let mut candidates = Residuals::of(self, &fit).candidates(|nuclide| known.contains(&nuclide.name));
        candidates.retain(|one| {
            one.by_shape.max(one.by_peaks) > 1.0 && fit.sources.iter().all(|(own, _)| *own != one.template)
        });
        candidates.sort_by(|a, b| (b.by_shape + b.by_peaks).total_cmp(&(a.by_shape + a.by_peaks)));
        let fits = candidates.iter().take(2).map(|candidate| self.with(&fit, candidate));
        let best = fits.max_by(|a, b| self.net(a, 0.0).total_cmp(&self.net(b, 0.0)));
        best.filter(|best| self.net(best, 0.0) > self.net(&fit, 0.0))
            .unwrap_or(fit)
    }

    /// Adds nuclides from allowed classes while each improves the log-likelihood by more than `penalty`, then prunes
    /// any that have become redundant.
    pub fn explain(&self, start: &Fit, price: f64, allowed: impl Fn(NuclideClass) -> bool) -> Fit {
        self.explain_from(start, self.extended(start, &allowed), price, allowed)
    }

    /// Like `explain`, but takes the precomputed best extension of `start` as `first`.
    pub fn explain_from(
        &self,
        start: &Fit,
        first: Option<Fit>,
        price: f64,
        allowed: impl Fn(NuclideClass) -> bool,
    ) -> Fit {
        let mut best = start.clone();
        let mut next = first;
        // Apply only half the penalty at first, since a different shielding may make up the difference.
        while let Some(found) = next.filter(|found| self.net(found, 0.5 * price) > self.net(&best, 0.5 * price)) {
            let found = self.relaxed(&found);
            if found.sources.len() > SOURCES_MAX || self.net(&found, price) <= self.net(&best, price) {
                break;
            }
            best = found;
            next = self.extended(&best, &allowed);
        }
        self.pruned(best, price)
    }

    /// Removes nuclides that improve the log-likelihood by less than `penalty`, weakest first. Never removes the last
    /// nuclide.
    pub fn pruned(&self, mut fit: Fit, price: f64) -> Fit {
        while self.nuclides(&fit).len() > 1 {
            let without = self.nuclides(&fit).into_iter().map(|name| self.without(&fit, name));
            match without.max_by(|a, b| self.net(a, price).total_cmp(&self.net(b, price))) {
                Some(without) if self.net(&without, price) >= self.net(&fit, price) => fit = without,
                _ => break,
            }
        }
        fit
    }

    fn without(&self, fit: &Fit, name: &str) -> Fit {
        let mut sources = fit.sources.clone();
        sources.retain(|(template, _)| {
            self.templates()
                .nuclide(*template)
                .is_some_and(|nuclide| nuclide.name != name)
        });
        self.refit(fit, sources)
    }

    /// Returns the log-likelihood minus each template's rarity and `penalty` for each nuclide after the first.
    pub(super) fn net(&self, fit: &Fit, price: f64) -> f64 {
        let mineral = |nuclide: &Nuclide| MINERAL.contains(&nuclide.name);
        let mut paid: Vec<&Nuclide> = Vec::new();
        let mut cost = 0.0;
        for (template, _) in &fit.sources {
            let Some(nuclide) = self.templates().nuclide(*template) else {
                continue;
            };
            let rarity = self.templates().rarity(*template);
            cost += if paid.iter().any(|other| other.name == nuclide.name) {
                rarity.max(SECOND_TEMPLATE)
            } else if mineral(nuclide) && paid.iter().any(|other| mineral(other)) {
                rarity + NATURAL_COMPANION.min(price)
            } else {
                rarity + if paid.is_empty() { 0.0 } else { price }
            };
            paid.push(nuclide);
        }
        fit.log_likelihood - self.doubt * cost
    }
}
