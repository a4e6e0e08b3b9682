//! Tracks the detector's gain: the ratio of a gamma line's apparent energy to its true energy. Photomultiplier gain
//! drifts with temperature by a few percent over a day.
//!
//! The K-40 line in the background gives the calibration error at the time of the background measurement. To correct
//! for further drift, the background and templates are shifted to match the pass. The counts measured during the pass
//! are not resampled for this correction.

use super::background::SpectralBackground;
use super::explain::{Explanation, Search};
use super::fit::Observation;
use super::grid::cumulative_sums;
use super::model::Calibration;
use super::response::Detector;
use super::screening::Residuals;
use super::slices::Slice;

const POTASSIUM_KEV: f64 = 1_460.82;
const LANTHANUM_KEV: f64 = 1_435.8;
/// If no detector type is declared, a potassium line wider than this may come from a lanthanum bromide detector.
const LANTHANUM_FWHM_KEV: f64 = 25.0;
/// Maximum relative deviation from the nominal gain that is searched.
const GAIN_SEARCH_RANGE: f64 = 0.07;
/// Standard deviation of a gain that has drifted.
const DRIFT_DEVIATION: f64 = 0.03;
/// Prior probability that the gain has drifted by more than the fit itself can correct.
const P_DRIFTED: f64 = 0.1;
/// Above this ratio of total to background counts, the background's lines no longer indicate the gain.
const SOURCE_DOMINANCE_RATIO: f64 = 3.0;
/// Minimum significance of the potassium line.
const DETECTION_SIGMAS: f64 = 6.0;
/// Candidate full widths at half maximum (FWHM) for the potassium line.
const WIDTHS_KEV: [f64; 12] = [2.5, 3.5, 5.0, 7.0, 10.0, 14.0, 20.0, 28.0, 40.0, 56.0, 75.0, 100.0];

/// The position and width of the K-40 line in a background spectrum.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct PotassiumLine {
    kev: f64,
    fwhm_kev: f64,
}

impl PotassiumLine {
    /// Locates the line with top-hat filters of several widths. Returns `None` if it is not significant.
    pub(super) fn find(background: &SpectralBackground) -> Option<Self> {
        let (grid, slice) = background.fine_spectrum();
        let prefix_sums = cumulative_sums(&slice.counts);
        let counts_below = |kev: f64| {
            let position = grid.position(kev);
            let bin = Some(position as usize).filter(|bin| (slice.first..slice.end).contains(bin))?;
            Some(prefix_sums.get(bin)? + slice.counts.get(bin)? * position.fract())
        };
        let significance = |line: Self| {
            let counts_within = |widths: f64| {
                Some(
                    counts_below(line.kev + widths * line.fwhm_kev)? - counts_below(line.kev - widths * line.fwhm_kev)?,
                )
            };
            let (centre, with_flanks) = (counts_within(0.7)?, counts_within(1.4)?);
            Some(((2.0 * centre - with_flanks) / libm::sqrt(with_flanks.max(1.0)), line))
        };
        let best_for_width = |fwhm_kev: f64| {
            let step = fwhm_kev / 8.0;
            let steps = (GAIN_SEARCH_RANGE * POTASSIUM_KEV / step) as i32;
            let lines = (-steps..=steps).map(|number| Self {
                kev: POTASSIUM_KEV + f64::from(number) * step,
                fwhm_kev,
            });
            lines.filter_map(significance).max_by(|a, b| a.0.total_cmp(&b.0))
        };
        let lines: Vec<(f64, Self)> = WIDTHS_KEV.into_iter().filter_map(best_for_width).collect();
        let highest = lines.iter().map(|(significance, _)| *significance).fold(0.0, f64::max);
        // Over a low continuum, wider filters score just as well, so take the narrowest one that is close to the best.
        let (_, line) = lines
            .into_iter()
            .find(|(significance, _)| *significance > 0.8 * highest)?;
        (highest > DETECTION_SIGMAS).then_some(line)
    }

    /// Returns the implied detector resolution, as the FWHM at 662 keV.
    pub(super) fn fwhm_662_kev(&self) -> f64 {
        self.fwhm_kev * libm::sqrt(661.66 / POTASSIUM_KEV)
    }

    /// Returns the implied gain, or 1 if the line's width and neighbouring lines can explain its offset.
    pub(super) fn gain(&self, declared: Option<&Detector>) -> f64 {
        // Lanthanum bromide has an intrinsic line just below the potassium line, and cannot resolve the two.
        let may_be_lanthanum = declared.map_or(self.fwhm_kev > LANTHANUM_FWHM_KEV, |detector| {
            detector.name == Detector::LABR3.name
        });
        let (lowest, slack) = (
            if may_be_lanthanum { LANTHANUM_KEV } else { POTASSIUM_KEV },
            0.35 * self.fwhm_kev,
        );
        if (lowest - slack..=POTASSIUM_KEV + slack).contains(&self.kev) {
            1.0
        } else {
            self.kev / POTASSIUM_KEV
        }
    }
}

/// An explanation, with the gain at which it was found.
#[derive(Debug, Clone)]
pub(super) struct GainCorrectedExplanation {
    pub(super) explanation: Explanation,
    /// Ratio of a line's apparent energy to its true energy.
    pub(super) gain: f64,
}

/// A candidate gain for the pass.
struct GainHypothesis<'t> {
    observation: Observation<'t>,
    /// Natural log of the prior odds of this gain, against no drift.
    log_prior: f64,
}

/// Identifies the sources in `slice` at the best-fitting gain. `calibration` is the one that applied when the
/// background was measured, and `observation` is built from `slice`. `norm_declared` is set if the declared goods are
/// naturally occurring radioactive material (NORM).
pub(super) fn explain(
    observation: &Observation<'_>,
    (background, slice): (&SpectralBackground, &Slice),
    calibration: Calibration,
    norm_declared: bool,
    trials: usize,
) -> GainCorrectedExplanation {
    let step = calibration.gain_deviation();
    let log_prior = |drift: f64| {
        let density = P_DRIFTED * 2.0 * step / (DRIFT_DEVIATION * libm::sqrt(std::f64::consts::TAU));
        if drift == 0.0 {
            0.0
        } else {
            libm::log(density) - 0.5 * (drift / DRIFT_DEVIATION) * (drift / DRIFT_DEVIATION)
        }
    };
    let expected = |drift: f64| background.expected_at_gain(&observation.templates().grid, slice, 1.0 + drift);
    let hypothesis_at = |drift: f64| GainHypothesis {
        observation: observation.with_calibration(
            Calibration {
                gain: calibration.gain * (1.0 + drift),
                ..calibration
            },
            &expected(drift),
        ),
        log_prior: log_prior(drift),
    };
    let steps = (GAIN_SEARCH_RANGE / step) as i32;
    let best_drift = |score: &dyn Fn(f64) -> f64| {
        let drifts = (-steps..=steps).map(|number| f64::from(number) * step);
        let scored = drifts.map(|drift| (score(drift) + log_prior(drift), drift));
        scored
            .max_by(|a, b| a.0.total_cmp(&b.0))
            .map_or(0.0, |(_, drift)| drift)
    };

    // Estimate the drift from the background's lines if the source is weak, and from the source's lines if it is
    // strong.
    let no_drift = hypothesis_at(0.0);
    let residuals = Residuals::new(&no_drift.observation, &no_drift.observation.fit_background());
    let source_dominates =
        observation.gross_counts() > SOURCE_DOMINANCE_RATIO * observation.model.background.iter().sum::<f64>();
    let drift_from_background = if source_dominates {
        0.0
    } else {
        best_drift(&|drift| observation.likelihood_of_shape(&expected(drift)))
    };
    let drift_from_source = if residuals.has_peaks() {
        best_drift(&|drift| residuals.best_peak_score(calibration.gain * (1.0 + drift)))
    } else {
        0.0
    };
    // The fit itself can correct a drift of one step.
    let mut drifts = vec![
        drift_from_background,
        if drift_from_source.abs() > 1.5 * step {
            drift_from_source
        } else {
            0.0
        },
    ];
    drifts.dedup();
    drifts.retain(|drift| *drift != 0.0);
    let drifted: Vec<GainHypothesis<'_>> = drifts.into_iter().map(hypothesis_at).collect();

    let search = |hypothesis| -> (&GainHypothesis<'_>, Search<'_>) {
        let hypothesis: &GainHypothesis<'_> = hypothesis;
        (hypothesis, Search::run(&hypothesis.observation, norm_declared))
    };
    let (no_drift, drifted): (_, Vec<_>) = (search(&no_drift), drifted.iter().map(search).collect());
    let best_by = |score: &dyn Fn(&Search<'_>) -> f64| {
        let posterior = |(hypothesis, search): &(&GainHypothesis<'_>, Search<'_>)| score(search) + hypothesis.log_prior;
        drifted.iter().fold(
            &no_drift,
            |best, next| if posterior(next) > posterior(best) { next } else { best },
        )
    };
    let (background_hypothesis, without_source) = best_by(&|search| search.background.log_likelihood);
    let (source_hypothesis, with_source) = best_by(&|search| search.score());
    // A shifted spectrum is caused by drift more often than by a source, so the background-only hypothesis gets only
    // half the drift penalty.
    let background_score =
        without_source.background.log_likelihood + 0.5 * background_hypothesis.log_prior - source_hypothesis.log_prior;
    let explanation = with_source.explanation(background_score, trials);
    let chosen = if explanation.raises_alarm() {
        source_hypothesis
    } else {
        background_hypothesis
    };
    GainCorrectedExplanation {
        explanation,
        gain: chosen.observation.model.calibration.gain,
    }
}
