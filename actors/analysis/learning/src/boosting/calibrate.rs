//! Platt scaling: converts scores to calibrated log-odds, with a slope and offset fitted on held-out outcomes.

/// Maps a score to `offset + slope * score`. Input and output are natural log-odds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Calibration {
    pub(crate) slope: f64,
    pub(crate) offset: f64,
}

impl Calibration {
    pub(crate) const IDENTITY: Self = Self {
        slope: 1.0,
        offset: 0.0,
    };

    /// Fits the slope and offset by Newton's method on the logistic loss. A weak prior around a slope of 1 keeps the
    /// fit finite when the classes are perfectly separable.
    ///
    /// The slope is clamped to 0.25..=2, which preserves the ranking and limits overconfidence on small samples.
    /// `margins` are each row's prior log-odds and are not rescaled.
    pub(crate) fn fit(scores: &[f64], margins: &[f64], outcomes: &[bool], sample_weights: &[f64]) -> Self {
        let mut fitted = Self::IDENTITY;
        for _ in 0..50 {
            let mut gradient = [fitted.slope - 1.0, 0.0];
            // The distinct entries of the symmetric 2 x 2 matrix: slope-slope, slope-offset and offset-offset.
            let mut hessian = [1.0, 0.0, 1e-6];
            for (((score, margin), outcome), sample_weight) in
                scores.iter().zip(margins).zip(outcomes).zip(sample_weights)
            {
                let probability = 1.0 / (1.0 + libm::exp(-(margin + fitted.offset + fitted.slope * score)));
                let error = sample_weight * (probability - f64::from(u8::from(*outcome)));
                let weight = sample_weight * probability * (1.0 - probability);
                gradient[0] += error * score;
                gradient[1] += error;
                hessian[0] += weight * score * score;
                hessian[1] += weight * score;
                hessian[2] += weight;
            }
            let determinant = hessian[0] * hessian[2] - hessian[1] * hessian[1];
            if determinant <= 0.0 {
                break;
            }
            let step = [
                (hessian[2] * gradient[0] - hessian[1] * gradient[1]) / determinant,
                (hessian[0] * gradient[1] - hessian[1] * gradient[0]) / determinant,
            ];
            fitted.slope = (fitted.slope - step[0]).clamp(0.25, 2.0);
            fitted.offset = (fitted.offset - step[1]).clamp(-20.0, 20.0);
            if step.iter().all(|step| step.abs() < 1e-10) {
                break;
            }
        }
        fitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overconfident_scores_are_scaled_down() {
        // Scores of 2 and -2 imply odds of 7.4, but are right only three times in four, which is odds of 3.
        let scores: Vec<f64> = (0..4000).map(|i| if i < 2000 { 2.0 } else { -2.0 }).collect();
        let outcomes: Vec<bool> = (0..4000).map(|i| (i < 2000) == (i % 4 != 0)).collect();
        let fitted = Calibration::fit(&scores, &[0.0; 4000], &outcomes, &[1.0; 4000]);
        assert!((fitted.slope - libm::log(3.0) / 2.0).abs() < 0.001, "{fitted:?}");
        assert!(fitted.offset.abs() < 0.001, "{fitted:?}");
    }

    #[test]
    fn fit_is_finite_for_separable_classes() {
        let scores = [-1.0, -1.0, 1.0, 1.0];
        let fitted = Calibration::fit(&scores, &[0.0; 4], &[false, false, true, true], &[1.0; 4]);
        assert!(fitted.slope <= 2.0 && fitted.offset.is_finite(), "{fitted:?}");
    }
}
