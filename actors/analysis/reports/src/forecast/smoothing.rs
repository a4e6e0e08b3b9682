//! Forecasts a seasonal count series with a weighted ensemble of Holt-Winters models and conformal prediction
//! intervals.

use libm::{ceil, sqrt};

/// Smoothing factors for the level. The ensemble has one model per combination with `SEASON_WEIGHTS`.
const LEVEL_WEIGHTS: [f64; 5] = [0.01, 0.05, 0.2, 0.4, 0.7];
/// Smoothing factors for the seasonal indices.
const SEASON_WEIGHTS: [f64; 2] = [0.1, 0.3];
/// A model's ensemble weight is proportional to `(discounted absolute error + 1)^-SHARPNESS`.
const SHARPNESS: i32 = 20;
/// A model's accumulated error is multiplied by this factor at every step, so that old errors count less.
const ERROR_DISCOUNT: f64 = 0.98;
/// Keeps the level positive through a run of zeros.
const LEVEL_MIN: f64 = 1e-3;
/// Minimum number of past errors needed for a 95 % interval.
pub(super) const ERRORS_MIN: usize = 20;
/// Maximum number of recent errors used for an interval.
const ERRORS_MAX: usize = 200;

/// Multiplicative Holt-Winters without trend, in error-correction form so that a season may contain zeros.
struct Model {
    level_weight: f64,
    season_weight: f64,
    level: f64,
    /// Seasonal indices, normalised to a mean of 1.
    indices: Vec<f64>,
    error: f64,
}

/// A forecast with its 95 % prediction interval.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Prediction {
    /// The point forecast.
    pub value: f64,
    /// The lower and the upper bound.
    pub interval: (f64, f64),
}

impl Model {
    fn forecast(&self, step: usize) -> f64 {
        self.level * self.indices[step % self.indices.len()]
    }

    fn observe(&mut self, step: usize, value: f64) {
        let season_length = self.indices.len();
        self.level = (self.level + self.level_weight * (value - self.forecast(step))).max(LEVEL_MIN);
        // During the first few seasons, each index is the unweighted mean of its observations.
        let weight = self.season_weight.max(1.0 / (step / season_length + 1) as f64);
        let index = &mut self.indices[step % season_length];
        *index += weight * (value / self.level - *index);
        let mean = self.indices.iter().sum::<f64>() / season_length as f64;
        if mean > f64::EPSILON {
            self.indices.iter_mut().for_each(|index| *index /= mean);
            self.level *= mean;
        }
    }
}

/// Returns `values.len() + ahead` rolling forecasts, where entry `i` uses only `values[..=i - ahead]`. Early entries
/// are `None`, because the first season is needed to initialise the models.
pub(super) fn rolling_forecasts(values: &[f64], season_length: usize, ahead: usize) -> Vec<Option<f64>> {
    let mut forecasts = vec![None; values.len() + ahead];
    let Some(first_season) = values.get(..season_length) else {
        return forecasts;
    };
    let level = (first_season.iter().sum::<f64>() / season_length as f64).max(LEVEL_MIN);
    let pairs = LEVEL_WEIGHTS
        .iter()
        .flat_map(|for_level| SEASON_WEIGHTS.map(|for_season| (*for_level, for_season)));
    let models = pairs.map(|(level_weight, season_weight)| Model {
        level_weight,
        season_weight,
        level,
        indices: first_season.iter().map(|value| value / level).collect(),
        error: 0.0,
    });
    let mut models: Vec<Model> = models.collect();
    let mut model_forecasts: Vec<Vec<f64>> = vec![Vec::new(); forecasts.len()];
    for (step, value) in values.iter().enumerate().skip(season_length - 1) {
        for (model, predicted) in models.iter_mut().zip(&model_forecasts[step]) {
            model.error = ERROR_DISCOUNT * model.error + (predicted - value).abs();
        }
        if step >= season_length {
            models.iter_mut().for_each(|model| model.observe(step, *value));
        }
        let lowest_error = models.iter().map(|model| model.error).fold(f64::INFINITY, f64::min);
        let weight = |model: &Model| libm::pow((lowest_error + 1.0) / (model.error + 1.0), SHARPNESS.into());
        let predicted: Vec<f64> = models.iter().map(|model| model.forecast(step + ahead)).collect();
        let sum: f64 = models
            .iter()
            .zip(&predicted)
            .map(|(model, forecast)| weight(model) * forecast)
            .sum();
        forecasts[step + ahead] = Some(sum / models.iter().map(weight).sum::<f64>());
        model_forecasts[step + ahead] = predicted;
    }
    forecasts
}

/// Returns the expected error scale of a forecast: Poisson noise plus uncertainty in the level.
pub(super) fn error_scale(forecast: f64) -> f64 {
    sqrt(forecast + 1.0) + 0.05 * forecast
}

/// Adds a conformal prediction interval (Lei et al., 2018) to `value`. `errors` are past absolute errors, each divided
/// by its own error scale, oldest first.
pub(super) fn with_conformal_interval(value: f64, scale: f64, errors: &[f64]) -> Option<Prediction> {
    if errors.len() < ERRORS_MIN {
        return None;
    }
    let mut latest = errors[errors.len().saturating_sub(ERRORS_MAX)..].to_vec();
    latest.sort_unstable_by(f64::total_cmp);
    let rank = ceil(0.95 * (latest.len() + 1) as f64) as usize;
    let half_width = scale * latest[rank.min(latest.len()) - 1];
    let interval = ((value - half_width).max(0.0), value + half_width);
    Some(Prediction { value, interval })
}

/// Forecasts the next value of a series with period `season_length`, ignoring leading zeros. Returns `None` if the
/// history is too short.
pub fn forecast_next(values: &[f64], season_length: usize) -> Option<Prediction> {
    let values = &values[values.iter().position(|value| *value > 0.0)?..];
    let forecasts = rolling_forecasts(values, season_length.max(1), 1);
    let errors = forecasts.iter().zip(values);
    let errors = errors.filter_map(|(past, value)| past.map(|past| (past - value).abs() / error_scale(past)));
    let value = forecasts[values.len()]?;
    with_conformal_interval(value, error_scale(value), &errors.collect::<Vec<_>>())
}
