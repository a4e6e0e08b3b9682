//! The search for every line of a table in one echo train, and whose line a signal is.

use super::FALSE_ALARM;
use super::interference::Interference;
use super::line_table::LineTable;
use super::lines::Line;
use super::statistic::{Filter, Fit};
use super::train::Train;
use crate::interpretation::log_sum;

/// The masses that are looked for, kilograms, each as likely as the others.
const MASSES_KG: [f64; 5] = [0.5, 1.0, 2.0, 4.0, 8.0];
/// Steps of the search, as a share of what can be told apart.
const SEARCH_STEP: f64 = 0.4;
/// A score worth asking whether it comes from a tone.
const SCORE_NOTICED: f64 = 4.0;
/// With a larger share of a window unseen, finding nothing in it sets no limit.
const UNCOVERED_MAX: f64 = 0.1;
/// Another substance takes a signal only if it explains more by so many times the noise. In doubt, both are named.
const CLEARLY_BETTER: f64 = 3.0;

/// All lines that may stand in the band of one reading.
pub(super) struct Searches {
    pub(super) lines: Vec<Search>,
    /// Frequencies at which a threat was looked for.
    pub(super) places: usize,
    /// The score above which a line is named.
    pub(super) threshold: f64,
    echoes: usize,
}

/// What one line in one reading amounts to.
pub(super) struct Search {
    /// Index in the table.
    pub(super) substance: usize,
    pub(super) seen: Seen,
    /// Natural log of the mean likelihood ratio over all places.
    pub(super) log_ratio: f64,
    /// Score that one kilogram would have on average; it rises with the square of the mass.
    pub(super) score_per_kg2: f64,
    /// Frequencies that were left out, hertz.
    pub(super) left_out: Vec<f64>,
    places: usize,
    covered: bool,
    resolution_hz: f64,
    /// The fits that no interference explains.
    fits: Vec<Fit>,
}

/// What stands in the window of a line.
#[derive(Debug, Clone, Copy)]
pub(super) enum Seen {
    Nothing,
    Line(Fit),
    /// A signal that belongs to the substance with this index, and could hide the line.
    MaskedBy(usize),
}

impl Searches {
    pub(super) fn of(train: &Train, table: &LineTable) -> Self {
        let interference = Interference::find(train);
        let (mut lines, mut places) = (Vec::new(), 0);
        for (index, substance) in table.substances.iter().enumerate() {
            for line in &substance.lines {
                if let Some(search) = search(train, index, line, &interference) {
                    places += if substance.family.is_some() { search.places } else { 0 };
                    lines.push(search);
                }
            }
        }
        let tested = match places {
            0 => lines.iter().map(|search| search.places).sum(),
            places => places,
        };
        let threshold = (tested.max(1) as f64 / FALSE_ALARM).ln();
        let seen: Vec<Seen> = lines
            .iter()
            .map(|search| search.attribute(&lines, threshold, train.rate_hz))
            .collect();
        for (search, seen) in lines.iter_mut().zip(seen) {
            search.seen = seen;
        }
        Self {
            lines,
            places,
            threshold,
            echoes: train.echoes.len(),
        }
    }

    /// The mass that would have been named nine times in ten, kilograms; none if part of the window was not seen.
    pub(super) fn limit_kg(&self, search: &Search) -> Option<f64> {
        /// z(0.9) / sqrt(2): the root of the ratio of line to noise is about normal with variance 1/2.
        const NINE_IN_TEN: f64 = 0.91;
        let left_over = self.echoes.saturating_sub(2) as f64;
        let ratio = left_over * (self.threshold / left_over).exp_m1();
        let kg = (ratio.sqrt() + NINE_IN_TEN) / search.score_per_kg2.sqrt();
        (search.covered && kg.is_finite()).then_some(kg)
    }
}

impl Search {
    /// A strong line has skirts that decay as it does, and so pass for lines of its neighbours. Their power falls at least with the
    /// square of the distance, so only what stands above that is this line's own.
    fn attribute(&self, all: &[Self], threshold: f64, rate_hz: f64) -> Seen {
        let others = all.iter().filter(|other| other.substance != self.substance);
        let peaks: Vec<(&Self, Fit)> = others
            .filter_map(|other| Some((other, strongest(other.above(threshold))?)))
            .collect();
        let masked_by = |fit: &Fit| {
            let covers = |(other, peak): &&(&Self, Fit)| {
                // Sampling joins the two ends of the band.
                let apart = (peak.hertz - fit.hertz).abs();
                let apart = apart.min(rate_hz - apart);
                let skirt = (self.resolution_hz.max(other.resolution_hz) / apart).powi(2).min(1.0);
                fit.power + CLEARLY_BETTER * peak.noise < skirt * peak.power
            };
            let covering = peaks.iter().filter(covers);
            let strongest = covering.max_by(|a, b| a.1.power.total_cmp(&b.1.power));
            strongest.map(|(other, _)| other.substance)
        };
        match strongest(self.above(threshold).filter(|fit| masked_by(fit).is_none())) {
            Some(own) => Seen::Line(own),
            None => strongest(self.above(threshold))
                .and_then(|fit| masked_by(&fit))
                .map_or(Seen::Nothing, Seen::MaskedBy),
        }
    }

    fn above(&self, threshold: f64) -> impl Iterator<Item = Fit> {
        self.fits.iter().copied().filter(move |fit| fit.score > threshold)
    }
}

fn strongest(fits: impl Iterator<Item = Fit>) -> Option<Fit> {
    fits.max_by(|a, b| a.power.total_cmp(&b.power))
}

/// Looks for a line wherever it may stand within the band of the receiver; none if it cannot stand there.
fn search(train: &Train, substance: usize, line: &Line, interference: &Interference) -> Option<Search> {
    /// The outermost part of the band is behind the slopes of the receiver's filters.
    const BAND: f64 = 0.45;
    let (low, high) = line.window(train.kelvin);
    let from = low.max(train.carrier_hz - BAND * train.rate_hz);
    let to = high.min(train.carrier_hz + BAND * train.rate_hz);
    if from > to || train.times.is_empty() {
        return None;
    }
    let filter = Filter::new(train, line);
    // A tone leaks into the whole band, except at the narrow nulls of the filter, which finer steps find.
    let finer = if interference.hertz.is_empty() { 1.0 } else { 0.5 };
    let step = finer * SEARCH_STEP * filter.resolution_hz();
    // Places outside the band were not looked at: they are in the mean, and say nothing.
    let outside = ((high - low - (to - from)) / step).floor().max(0.0) as usize;
    let inside = ((to - from) / step).floor() as usize + 1;
    let mut left_out = Vec::new();
    let mut fits = Vec::with_capacity(inside);
    for place in 0..inside {
        let hertz = from + place as f64 * step;
        match filter.fit(hertz) {
            Some(fit) if !interference.spoils(hertz) => fits.push(fit),
            _ => left_out.push(hertz),
        }
    }
    // A strong tone leaks into the whole window, so this may go on until nothing is left of it.
    while let Some(best) = best(&fits).filter(|best| best.score > SCORE_NOTICED && filter.is_tone(best.hertz)) {
        fits.retain(|fit| {
            let spoiled = (fit.hertz - best.hertz).abs() <= 2.0 * filter.resolution_hz();
            if spoiled {
                left_out.push(fit.hertz);
            }
            !spoiled
        });
    }
    // The first echo comes one spacing after the excitation, which is late for a line that decays fast.
    let per_kg = line.moles_per_kg * train.picovolts_per_mole * (-train.spacing_s / line.decay_s).exp();
    let amplitude = |kg: f64| kg * per_kg;
    let mut ratios: Vec<f64> = fits
        .iter()
        .flat_map(|fit| MASSES_KG.map(|kg| fit.log_ratio(amplitude(kg)) - (MASSES_KG.len() as f64).ln()))
        .collect();
    let silent = left_out.len() + outside;
    if silent > 0 {
        ratios.push((silent as f64).ln());
    }
    let mut gains: Vec<f64> = fits.iter().map(|fit| fit.gain).collect();
    gains.sort_by(f64::total_cmp);
    let gain = gains.get(gains.len() / 2).copied().unwrap_or(0.0);
    Some(Search {
        log_ratio: log_sum(&ratios) - ((inside + outside) as f64).ln(),
        substance,
        seen: Seen::Nothing,
        places: inside,
        covered: silent as f64 <= UNCOVERED_MAX * (inside + outside) as f64,
        score_per_kg2: gain * per_kg * per_kg,
        resolution_hz: filter.resolution_hz(),
        fits,
        left_out,
    })
}

fn best(fits: &[Fit]) -> Option<Fit> {
    fits.iter().copied().max_by(|a, b| a.score.total_cmp(&b.score))
}
