//! Searches an echo train for every line in a table, and attributes signals to substances.

use super::FALSE_ALARM_PROBABILITY;
use super::interference::Interference;
use super::line_table::LineTable;
use super::lines::ResonanceLine;
use super::statistic::{Fit, MatchedFilter};
use super::train::EchoTrain;
use crate::interpretation::log_sum_exp;

/// Candidate threat masses, all equally likely.
const MASSES_KG: [f64; 5] = [0.5, 1.0, 2.0, 4.0, 8.0];
/// Frequency step of the search, as a fraction of the filter's resolution.
const SEARCH_STEP: f64 = 0.4;
/// Fits above this score are checked for being an interfering tone.
const TONE_CHECK_SCORE: f64 = 4.0;
/// No detection limit is reported if a larger fraction of the window was not searched.
const UNSEARCHED_FRACTION_MAX: f64 = 0.1;
/// A signal is attributed to leakage from another substance only if that leakage could exceed the signal's power by
/// this multiple of the noise power. Otherwise both substances are reported.
const MASKING_MARGIN: f64 = 3.0;

/// Search results for all lines that can fall within the band of one reading.
pub(super) struct SearchResults {
    pub(super) lines: Vec<LineSearch>,
    /// The number of frequencies searched for threat substances.
    pub(super) frequency_count: usize,
    /// The score above which a line counts as detected.
    pub(super) threshold: f64,
    echoes: usize,
}

/// The search result for one line in one reading.
pub(super) struct LineSearch {
    /// Index of the line's substance in the line table.
    pub(super) substance: usize,
    pub(super) signal: Signal,
    /// Natural log of the likelihood ratio averaged over the line's window.
    pub(super) log_ratio: f64,
    /// Expected score for one kilogram. The score grows with the square of the mass.
    pub(super) score_per_kg2: f64,
    /// Frequencies excluded because of interference or a failed fit.
    pub(super) excluded_hz: Vec<f64>,
    frequency_count: usize,
    is_window_covered: bool,
    resolution_hz: f64,
    /// The fits that remain after excluding interference.
    fits: Vec<Fit>,
}

/// The signal found in a line's frequency window.
#[derive(Debug, Clone, Copy)]
pub(super) enum Signal {
    Nothing,
    Line(Fit),
    /// A signal that belongs to the substance with this index, and could hide the line.
    MaskedBy(usize),
}

impl SearchResults {
    pub(super) fn compute(train: &EchoTrain, table: &LineTable) -> Self {
        let interference = Interference::find(train);
        let (mut lines, mut frequency_count) = (Vec::new(), 0);
        for (index, substance) in table.substances.iter().enumerate() {
            for line in &substance.lines {
                if let Some(search) = search_line(train, index, line, &interference) {
                    frequency_count += if substance.family.is_some() {
                        search.frequency_count
                    } else {
                        0
                    };
                    lines.push(search);
                }
            }
        }
        let tested = match frequency_count {
            0 => lines.iter().map(|search| search.frequency_count).sum(),
            frequency_count => frequency_count,
        };
        let threshold = (tested.max(1) as f64 / FALSE_ALARM_PROBABILITY).ln();
        let signal: Vec<Signal> = lines
            .iter()
            .map(|search| search.attribute_signal(&lines, threshold, train.rate_hz))
            .collect();
        for (search, signal) in lines.iter_mut().zip(signal) {
            search.signal = signal;
        }
        Self {
            lines,
            frequency_count,
            threshold,
            echoes: train.echoes.len(),
        }
    }

    /// Returns the mass detectable with 90 % probability, in kilograms, or `None` if too little of the window was
    /// searched.
    pub(super) fn detection_limit_kg(&self, search: &LineSearch) -> Option<f64> {
        /// The 90th percentile of the standard normal distribution, divided by sqrt(2). The divisor is needed because
        /// the square root of the signal-to-noise ratio is approximately normal with variance 1/2.
        const MARGIN_90_PERCENT: f64 = 0.91;
        let degrees_of_freedom = self.echoes.saturating_sub(2) as f64;
        let ratio = degrees_of_freedom * (self.threshold / degrees_of_freedom).exp_m1();
        let kg = (ratio.sqrt() + MARGIN_90_PERCENT) / search.score_per_kg2.sqrt();
        (search.is_window_covered && kg.is_finite()).then_some(kg)
    }
}

impl LineSearch {
    /// Decides whether a signal belongs to this line or is leakage from another substance.
    ///
    /// A strong line has skirts: tails that extend to nearby frequencies. They decay from echo to echo like the line
    /// itself, so they can be mistaken for neighbouring lines. Their power falls at least with the square of the
    /// frequency distance. Only a signal above that bound is attributed to this line.
    fn attribute_signal(&self, all_searches: &[Self], threshold: f64, rate_hz: f64) -> Signal {
        let others = all_searches.iter().filter(|other| other.substance != self.substance);
        let peaks: Vec<(&Self, Fit)> = others
            .filter_map(|other| Some((other, strongest(other.fits_above(threshold))?)))
            .collect();
        let masked_by = |fit: &Fit| {
            let covers = |(other, peak): &&(&Self, Fit)| {
                // Frequencies wrap around at the band edges because of aliasing.
                let distance = (peak.hertz - fit.hertz).abs();
                let distance = distance.min(rate_hz - distance);
                let skirt = (self.resolution_hz.max(other.resolution_hz) / distance)
                    .powi(2)
                    .min(1.0);
                fit.power + MASKING_MARGIN * peak.noise < skirt * peak.power
            };
            let covering = peaks.iter().filter(covers);
            let strongest = covering.max_by(|a, b| a.1.power.total_cmp(&b.1.power));
            strongest.map(|(other, _)| other.substance)
        };
        match strongest(self.fits_above(threshold).filter(|fit| masked_by(fit).is_none())) {
            Some(own) => Signal::Line(own),
            None => strongest(self.fits_above(threshold))
                .and_then(|fit| masked_by(&fit))
                .map_or(Signal::Nothing, Signal::MaskedBy),
        }
    }

    fn fits_above(&self, threshold: f64) -> impl Iterator<Item = Fit> {
        self.fits.iter().copied().filter(move |fit| fit.score > threshold)
    }
}

fn strongest(fits: impl Iterator<Item = Fit>) -> Option<Fit> {
    fits.max_by(|a, b| a.power.total_cmp(&b.power))
}

/// Searches the part of the line's window that lies within the receiver's band. Returns `None` if they do not overlap.
fn search_line(
    train: &EchoTrain,
    substance: usize,
    line: &ResonanceLine,
    interference: &Interference,
) -> Option<LineSearch> {
    /// The largest usable offset from the carrier, as a fraction of the sample rate. The receiver's filters roll off
    /// beyond this.
    const USABLE_HALF_BAND: f64 = 0.45;
    let (low, high) = line.frequency_window(train.kelvin);
    let from = low.max(train.carrier_hz - USABLE_HALF_BAND * train.rate_hz);
    let to = high.min(train.carrier_hz + USABLE_HALF_BAND * train.rate_hz);
    if from > to || train.times.is_empty() {
        return None;
    }
    let filter = MatchedFilter::new(train, line);
    // A tone leaks into the whole band except at the filter's narrow nulls. Use finer steps to find those nulls.
    let step_factor = if interference.hertz.is_empty() { 1.0 } else { 0.5 };
    let step = step_factor * SEARCH_STEP * filter.resolution_hz();
    // Frequencies outside the band are not searched. They enter the mean with a neutral ratio of 1.
    let out_of_band_steps = ((high - low - (to - from)) / step).floor().max(0.0) as usize;
    let in_band_steps = ((to - from) / step).floor() as usize + 1;
    let mut excluded_hz = Vec::new();
    let mut fits = Vec::with_capacity(in_band_steps);
    for index in 0..in_band_steps {
        let hertz = from + index as f64 * step;
        match filter.fit(hertz) {
            Some(fit) if !interference.affects(hertz) => fits.push(fit),
            _ => excluded_hz.push(hertz),
        }
    }
    // A strong tone leaks into the whole window, so this loop may remove every fit.
    while let Some(best) =
        highest_scoring(&fits).filter(|best| best.score > TONE_CHECK_SCORE && filter.is_tone(best.hertz))
    {
        fits.retain(|fit| {
            let near_tone = (fit.hertz - best.hertz).abs() <= 2.0 * filter.resolution_hz();
            if near_tone {
                excluded_hz.push(fit.hertz);
            }
            !near_tone
        });
    }
    // The first echo arrives one echo spacing after the excitation, so correct for the decay until then.
    let picovolts_per_kg = line.moles_per_kg * train.picovolts_per_mole * (-train.spacing_s / line.decay_s).exp();
    let amplitude = |kg: f64| kg * picovolts_per_kg;
    let mut ratios: Vec<f64> = fits
        .iter()
        .flat_map(|fit| MASSES_KG.map(|kg| fit.log_ratio(amplitude(kg)) - (MASSES_KG.len() as f64).ln()))
        .collect();
    let unsearched = excluded_hz.len() + out_of_band_steps;
    if unsearched > 0 {
        ratios.push((unsearched as f64).ln());
    }
    let mut gains: Vec<f64> = fits.iter().map(|fit| fit.gain).collect();
    gains.sort_by(f64::total_cmp);
    let gain = gains.get(gains.len() / 2).copied().unwrap_or(0.0);
    Some(LineSearch {
        log_ratio: log_sum_exp(&ratios) - ((in_band_steps + out_of_band_steps) as f64).ln(),
        substance,
        signal: Signal::Nothing,
        frequency_count: in_band_steps,
        is_window_covered: unsearched as f64 <= UNSEARCHED_FRACTION_MAX * (in_band_steps + out_of_band_steps) as f64,
        score_per_kg2: gain * picovolts_per_kg * picovolts_per_kg,
        resolution_hz: filter.resolution_hz(),
        fits,
        excluded_hz,
    })
}

fn highest_scoring(fits: &[Fit]) -> Option<Fit> {
    fits.iter().copied().max_by(|a, b| a.score.total_cmp(&b.score))
}
