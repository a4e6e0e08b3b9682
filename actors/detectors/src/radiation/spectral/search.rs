//! The search for the nuclides that explain a spectrum: one after the other, each as long as it pays for itself.

use super::fit::{Fit, Observation};
use super::nuclides::{Nuclide, NuclideClass};
use super::screening::{Candidate, Residuals, best_by};

/// How many nuclides are fitted as the first of an explanation, by each of the two scores of the screening.
const TRIED_FIRST: usize = 8;
/// The same for each further nuclide.
const TRIED_FURTHER: usize = 3;
/// A first template that promises less log-likelihood is not fitted.
const PROMISING: f64 = 3.0;
/// From this log-likelihood on a source is evident, and worth a closer screening.
const EVIDENT: f64 = 8.0;
/// How many templates an explanation may have.
const SOURCES_MAX: usize = 6;
/// What a second template of a named nuclide must win: sources are seldom shielded evenly.
const SECOND_TEMPLATE: f64 = 3.0;
/// What a natural nuclide must win beside another: they mostly come together.
const NATURAL_COMPANION: f64 = 1.5;
/// The nuclides of rock, clay and all that is made of them.
const MINERAL: [&str; 3] = ["K40", "Ra226", "Th232"];

impl Observation<'_> {
    /// The best explanation that adds one nuclide of an allowed class, by one of its templates.
    pub fn extended(&self, fit: &Fit, allowed: impl Fn(NuclideClass) -> bool) -> Option<Fit> {
        let fits = self.extensions(fit, allowed).into_iter();
        fits.max_by(|a, b| self.net(a, 0.0).total_cmp(&self.net(b, 0.0)))
    }

    /// A fit with one nuclide more, for each of the most promising ones.
    pub(super) fn extensions(&self, fit: &Fit, allowed: impl Fn(NuclideClass) -> bool) -> Vec<Fit> {
        let known = self.nuclides(fit);
        // Beside another source, a nuclide without lines would only stand in for scatter.
        let allowed = |nuclide: &Nuclide| {
            allowed(nuclide.class) && !known.contains(&nuclide.name) && (known.is_empty() || !nuclide.lines.is_empty())
        };
        let residuals = Residuals::of(self, fit);
        let mut candidates = residuals.candidates(allowed);
        if known.is_empty() && candidates.iter().any(|one| one.by_shape > EVIDENT) {
            residuals.rescore(&mut candidates);
        }
        // The nuisance parameters of a source have taken up part of any other, so that its score understates it.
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

    /// Potassium, radium and thorium together, as goods of mineral origin show them.
    pub(super) fn mineral(&self, background: &Fit) -> Fit {
        let candidates = Residuals::of(self, background).candidates(|nuclide| MINERAL.contains(&nuclide.name));
        let best = best_by(self, &candidates, |one| one.by_shape);
        let sources = best
            .iter()
            .filter(|one| one.by_shape > 0.0)
            .map(|one| (one.template, one.counts / best.len() as f64));
        self.fit(background.scale.min(1.0), sources.collect())
    }

    /// Frees the geometry of the nuclide that was added last: the best of its forms and shieldings takes its place.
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

    /// Adds a second template of a nuclide that is named already, if that pays.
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

    /// Adds nuclides of allowed classes as long as each wins more than `price`, then takes out those that no longer do.
    pub fn explain(&self, start: &Fit, price: f64, allowed: impl Fn(NuclideClass) -> bool) -> Fit {
        self.explain_from(start, self.extended(start, &allowed), price, allowed)
    }

    /// The same, if the best explanation with one nuclide more is known already.
    pub fn explain_from(
        &self,
        start: &Fit,
        first: Option<Fit>,
        price: f64,
        allowed: impl Fn(NuclideClass) -> bool,
    ) -> Fit {
        let mut best = start.clone();
        let mut next = first;
        // Another shielding may still win what is missing.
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

    /// Takes out nuclides that win less than `price`, the least first, until one is left.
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

    /// The log-likelihood of a fit, less the rarity of its templates and `price` for each nuclide after the first.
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
