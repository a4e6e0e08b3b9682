//! Turns spectral fits into a source class, identified nuclides and a weight for nuclear material.
//!
//! The weight depends only on the identified nuclides. Half of all illicit nuclear material is assumed to be
//! undetectable, so a clean spectrum is only weak evidence against it. If the best fit is overdispersed, all
//! log-likelihood differences are divided by its misfit (quasi-likelihood: Burnham and Anderson, Model Selection and
//! Multimodel Inference, 2002, ch. 2.5).

use std::f64::consts::LN_10;

use super::fit::{Fit, Observation, half_deviance};
use super::nuclides::NuclideClass;
use crate::interpretation::{WEIGHT_CAP, log_sum, milli_decibans};

/// The log-likelihood improvement required to identify an additional nuclide. Noise rarely reaches it, even over
/// hundreds of templates.
pub const PRICE: f64 = 9.0;
/// Minimum natural log-likelihood ratio of a gamma alarm with no benign explanation: 13 decibans.
pub(super) const UNEXPLAINED: f64 = 1.3 * LN_10;
/// The log Bayes factor above which a gamma alarm is raised.
const ALARM: f64 = 4.0;
/// The sum of the prior odds of all nuclides, with odds of 1 for a common nuclide.
const PRIOR_MASS: f64 = 40.0;
/// Maximum number of top candidates that are refitted with every shielding.
const LEADERS: usize = 5;
/// A candidate is refined only if it trails the best score by less than this margin plus a fraction of the best score's
/// lead over the background.
const BEHIND: f64 = 10.0;
const BEHIND_SHARE: f64 = 0.15;
/// A benign explanation with a higher misfit is rejected, and the source is classified as unknown.
const MISFIT_UNKNOWN: f64 = 3.0;
/// The log-likelihood at which a peak is significant. Such a peak in the residual also rules out a benign explanation.
const PEAK_UNKNOWN: f64 = 20.0;
/// Natural log of the odds by which harmless explanations must beat all others.
const CONVINCING: f64 = 2.5;
/// The per-nuclide penalty when there is no background and identification relies on peaks alone.
const PRICE_BY_PEAKS: f64 = 25.0;
/// Log prior bonus for naturally occurring radioactive material (NORM) if such goods are declared.
const NORM_DECLARED: f64 = 4.0;
/// Log prior bonus for NORM if no such goods are declared.
const NORM_UNDECLARED: f64 = 1.0;
/// Log prior bonus for uranium. Its spectrum is mostly continuum, and a miss costs more than a false identification.
const URANIUM_FAVOUR: f64 = 1.5;
/// Log prior penalty for other special nuclear material, which is rarer than the industrial sources that it resembles.
const TRANSURANIC_RARITY: f64 = 1.0;
/// Likelihood ratio of undeclared natural radioactivity as a mask for nuclear material, against benign cargo.
const NORM_UNDECLARED_RATIO: f64 = 3.0;
/// Fraction of illicit nuclear material that a portal cannot detect.
const HIDDEN: f64 = 0.5;
/// Approximate fraction of weakly indicated sources that are illicit nuclear material.
const VISIBLE_ODDS: f64 = 0.35;
/// Maximum natural log-likelihood ratio without an alarm: 3 decibans.
const QUIET_MAX: f64 = 0.3 * LN_10;

/// A nuclide identified in a spectrum.
#[derive(Debug, Clone, PartialEq)]
pub struct Named {
    /// The nuclide's name, such as `Cs137`.
    pub nuclide: &'static str,
    /// The nuclide's class.
    pub class: NuclideClass,
    /// The counts attributed to the nuclide, summed over its templates.
    pub counts: f64,
}

/// The result of analysing a spectrum.
#[derive(Debug, Clone, PartialEq)]
pub struct Explanation {
    /// Special nuclear or industrial if any such nuclide is identified, and otherwise the class of the nuclide with the
    /// most counts.
    pub class: NuclideClass,
    /// The identified nuclides, in descending order of counts.
    pub nuclides: Vec<Named>,
    /// The fitted background, as a fraction of the expected background.
    pub background_scale: f64,
    /// Natural log of the Bayes factor, any source against background alone.
    pub evidence: f64,
    /// Weighted deviance per degree of freedom.
    pub misfit: f64,
    /// Natural log-likelihood ratio of illicit nuclear material against none.
    pub log_ratio: f64,
    /// Whether much of the excess is a continuum that the benign nuclides' lines do not support. If so, the class is
    /// unknown.
    pub bare_continuum: bool,
}

impl Explanation {
    /// Returns the weight for nuclear material, in milli-decibans.
    pub fn weight(&self) -> i32 {
        milli_decibans(self.log_ratio, -WEIGHT_CAP, WEIGHT_CAP)
    }

    /// Returns whether the spectrum raises a gamma alarm.
    pub fn alarms(&self) -> bool {
        self.class != NuclideClass::Background
    }

    /// Returns whether `nuclide` was identified.
    pub fn names(&self, nuclide: &str) -> bool {
        self.nuclides.iter().any(|named| named.nuclide == nuclide)
    }

    /// Returns a one-line summary of the nuclides and their counts.
    pub fn summary(&self) -> String {
        let names: Vec<String> = self
            .nuclides
            .iter()
            .map(|named| format!("{} {:.0} counts", named.nuclide, named.counts))
            .collect();
        names.join(", ")
    }
}

/// Identifies the sources in `observation`. Set `norm_declared` if the declared goods are naturally radioactive.
/// `trials` is the number of observations of the pass from which this one was selected, and corrects for multiple
/// comparisons.
pub fn explain(observation: &Observation<'_>, norm_declared: bool, looks: usize) -> Explanation {
    let search = Search::of(observation, norm_declared);
    search.explanation(search.background.log_likelihood, looks)
}

/// Identifies sources when the only background estimate is the continuum under the spectrum's own peaks. Natural
/// nuclides are omitted, since they may come from the surroundings. Returns `None` if nothing else is identified.
pub(super) fn explain_peaks(observation: &Observation<'_>) -> Option<Explanation> {
    let natural = observation.mineral(&observation.background());
    let price = PRICE_BY_PEAKS;
    let mut search = Search::of(observation, false);
    search.best = observation.pruned(observation.explain(&search.best, price, |_| true), price);
    let temper = search.temper();
    let wins = (observation.net(&search.best, price) - observation.net(&natural, price)) / temper;
    let mut explanation = search.explanation(natural.log_likelihood, 1);
    explanation.nuclides.retain(|named| named.class != NuclideClass::Norm);
    explanation.class = class_of(&explanation.nuclides);
    explanation.background_scale = 1.0;
    explanation.bare_continuum = false;
    if explanation.class.is_harmless() {
        explanation.log_ratio = 0.0;
    }
    (wins > price && explanation.alarms() && search.shows_peak()).then_some(explanation)
}

/// The candidate fits for one observation.
pub(super) struct Search<'o> {
    observation: &'o Observation<'o>,
    norm_declared: bool,
    pub(super) background: Fit,
    /// Fits of a single nuclide, or of the natural nuclides together, best first.
    firsts: Vec<Fit>,
    best: Fit,
}

impl<'o> Search<'o> {
    pub(super) fn of(observation: &'o Observation<'o>, norm_declared: bool) -> Self {
        let background = observation.background();
        let mut search = Self {
            observation,
            norm_declared,
            firsts: observation.extensions(&background, |_| true),
            best: background.clone(),
            background,
        };
        if !search.firsts.is_empty() {
            search.firsts.push(observation.mineral(&search.background));
            search.firsts.retain(|fit| !fit.sources.is_empty());
            search.rank();
            if search.score() > search.background.log_likelihood + ALARM {
                search.refine();
            }
        }
        search
    }

    fn rank(&mut self) {
        let mut firsts = std::mem::take(&mut self.firsts);
        firsts.sort_by(|a, b| self.score_of(b).total_cmp(&self.score_of(a)));
        self.best = firsts.first().unwrap_or(&self.background).clone();
        self.firsts = firsts;
    }

    /// Refits the top candidates with every shielding, then adds further nuclides to the best one.
    fn refine(&mut self) {
        let observation = self.observation;
        let least = self.score() - BEHIND - BEHIND_SHARE * (self.score() - self.background.log_likelihood);
        let mut firsts: Vec<Fit> = Vec::new();
        for fit in std::mem::take(&mut self.firsts) {
            if firsts
                .iter()
                .all(|other| observation.nuclides(other) != observation.nuclides(&fit))
            {
                let leads = firsts.len() < LEADERS && self.score_of(&fit) > least;
                firsts.push(if leads {
                    observation.mixed(observation.relaxed(&fit))
                } else {
                    fit
                });
            }
        }
        self.firsts = firsts;
        self.rank();
        // Try special nuclear material first, because a benign source may have been added to mask it.
        if !self.has(&self.best, NuclideClass::SpecialNuclear) {
            self.best = observation.explain(&self.best, self.price(), |class| class == NuclideClass::SpecialNuclear);
        }
        self.best = observation.explain(&self.best, self.price(), |_| true);
    }

    /// Returns the best fit's log-likelihood plus its log prior odds.
    pub(super) fn score(&self) -> f64 {
        self.score_of(&self.best)
    }

    fn score_of(&self, fit: &Fit) -> f64 {
        let mut classes = fit
            .sources
            .iter()
            .map(|(template, _)| self.observation.templates().class(*template));
        let natural = !fit.sources.is_empty() && classes.all(|class| class == NuclideClass::Norm);
        let favour = match (natural, self.norm_declared) {
            (true, true) => NORM_DECLARED,
            (true, false) => NORM_UNDECLARED,
            _ if self.observation.nuclides(fit).iter().any(|name| name.starts_with('U')) => URANIUM_FAVOUR,
            _ if self.has(fit, NuclideClass::SpecialNuclear) => -TRANSURANIC_RARITY,
            _ => 0.0,
        };
        self.observation.net(fit, PRICE) + favour
    }

    fn temper(&self) -> f64 {
        self.observation.misfit(&self.best).max(1.0)
    }

    fn price(&self) -> f64 {
        PRICE * self.temper()
    }

    fn has(&self, fit: &Fit, class: NuclideClass) -> bool {
        fit.sources
            .iter()
            .any(|(template, _)| self.observation.templates().class(*template) == class)
    }

    /// Builds the final result. `background` is the log-likelihood of the background-only hypothesis.
    pub(super) fn explanation(&self, background: f64, looks: usize) -> Explanation {
        let misfit = self.observation.misfit(&self.best);
        let temper = self.temper();
        let over_background = |fit: &Fit| (self.score_of(fit) - background) / temper;
        let mut odds: Vec<f64> = self.firsts.iter().skip(1).map(over_background).collect();
        odds.push(over_background(&self.best));
        let evidence = log_sum(&odds) - libm::log(PRIOR_MASS * looks.max(1) as f64);
        let alarms = evidence > ALARM;
        let shown = if alarms { &self.best } else { &self.background };
        let nuclides = named(self.observation, shown);
        let mut class = class_of(&nuclides);
        let seems_harmless = alarms && class.is_harmless();
        let bare_continuum = seems_harmless && self.observation.has_bare_continuum(shown, class == NuclideClass::Norm);
        if bare_continuum || (seems_harmless && !self.convinces(&nuclides)) {
            class = NuclideClass::Unknown;
        }
        let log_ratio = match class {
            NuclideClass::Background => {
                libm::log(HIDDEN + (1.0 - HIDDEN) * VISIBLE_ODDS * libm::exp(evidence)).min(QUIET_MAX)
            }
            NuclideClass::Norm | NuclideClass::Medical => self.harmless_ratio(&nuclides),
            NuclideClass::Industrial | NuclideClass::Unknown => UNEXPLAINED,
            NuclideClass::SpecialNuclear => UNEXPLAINED + self.special_margin(background).max(0.0) / temper,
        };
        Explanation {
            class,
            background_scale: shown.scale,
            nuclides,
            evidence,
            misfit,
            log_ratio,
            bare_continuum,
        }
    }

    /// Returns whether benign nuclides explain the alarm: they fit well, leave no residual peak, and clearly beat all
    /// other sources.
    fn convinces(&self, nuclides: &[Named]) -> bool {
        let temper = self.temper();
        let fits = temper <= MISFIT_UNKNOWN && self.peak_left() <= PEAK_UNKNOWN * temper;
        let odds = |harmless: bool| {
            let all = std::iter::once(&self.best).chain(self.firsts.iter().skip(1));
            let of_kind = all.filter(|fit| class_of(&named(self.observation, fit)).is_harmless() == harmless);
            log_sum(&of_kind.map(|fit| self.score_of(fit) / temper).collect::<Vec<f64>>())
        };
        // Th-228 without its parent Th-232 is also the only visible signature of shielded U-233, from its U-232
        // impurity.
        let uranium_232 = !self.norm_declared && nuclides.first().is_some_and(|named| named.nuclide == "Th228");
        // Natural goods are never this intense, but pile-up can make other sources resemble them.
        let too_intense = self.observation.outshines && nuclides.iter().any(|named| named.class == NuclideClass::Norm);
        fits && !uranium_232 && !too_intense && odds(true) - odds(false) > CONVINCING
    }

    /// Returns the log-likelihood ratio for benign nuclides. It grows with their fraction of the total counts, since a
    /// stronger source can mask more.
    fn harmless_ratio(&self, nuclides: &[Named]) -> f64 {
        let counts: f64 = nuclides.iter().map(|named| named.counts).sum();
        let masked = (counts / self.observation.gross().max(1.0)).min(1.0);
        let natural = nuclides.iter().any(|named| named.class == NuclideClass::Norm);
        let cover = if natural && !self.norm_declared {
            NORM_UNDECLARED_RATIO
        } else {
            1.0
        };
        libm::log(cover * (HIDDEN + (1.0 - HIDDEN) * masked * masked))
    }

    /// Returns the score margin of the best fit over all fits without special nuclear material.
    fn special_margin(&self, background: f64) -> f64 {
        let templates = self.observation.templates();
        let mut rest = self.best.sources.clone();
        rest.retain(|(template, _)| templates.class(*template) != NuclideClass::SpecialNuclear);
        let rest = self.observation.refit(&self.best, rest);
        let others = self
            .firsts
            .iter()
            .chain([&rest])
            .filter(|fit| !self.has(fit, NuclideClass::SpecialNuclear));
        self.score() - others.map(|fit| self.score_of(fit)).fold(background, f64::max)
    }

    /// Returns the log-likelihood of the strongest peak in the best fit's residual.
    fn peak_left(&self) -> f64 {
        highest_peak(self.observation, &self.best.expected)
    }

    /// Returns whether any peak is significantly above the background.
    fn shows_peak(&self) -> bool {
        highest_peak(self.observation, &self.observation.model.background) > PEAK_UNKNOWN
    }
}

/// Returns the log-likelihood of the largest excess over `expected` in any window of one peak width.
fn highest_peak(observation: &Observation<'_>, expected: &[f64]) -> f64 {
    let bins = observation.counts.iter().zip(expected).zip(&observation.worth);
    let weighted: Vec<(f64, f64)> = bins
        .map(|((counts, expected), worth)| (worth * counts, worth * expected))
        .collect();
    let excess = |bins: &[(f64, f64)]| {
        let (counts, expected) = bins.iter().fold((0.0, 0.0), |sum, bin| (sum.0 + bin.0, sum.1 + bin.1));
        if counts > expected {
            half_deviance(counts, expected)
        } else {
            0.0
        }
    };
    weighted
        .windows(observation.peak_bins())
        .map(excess)
        .fold(0.0, f64::max)
}

fn named(observation: &Observation<'_>, fit: &Fit) -> Vec<Named> {
    let mut nuclides: Vec<Named> = Vec::new();
    for ((template, _), counts) in fit.sources.iter().zip(&fit.seen) {
        let Some(template) = observation.templates().templates.get(*template) else {
            continue;
        };
        match nuclides.iter_mut().find(|named| named.nuclide == template.nuclide.name) {
            Some(named) => named.counts += counts,
            None => nuclides.push(Named {
                nuclide: template.nuclide.name,
                class: template.nuclide.class,
                counts: *counts,
            }),
        }
    }
    nuclides.sort_by(|a, b| b.counts.total_cmp(&a.counts));
    nuclides
}

fn class_of(nuclides: &[Named]) -> NuclideClass {
    let classes = nuclides.iter().map(|named| named.class);
    let threat = classes.clone().filter(|class| !class.is_harmless()).max();
    threat
        .or(classes.into_iter().next())
        .unwrap_or(NuclideClass::Background)
}
