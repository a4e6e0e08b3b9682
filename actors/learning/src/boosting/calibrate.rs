//! Platt scaling: converts scores to calibrated log-odds, with a slope and offset fitted on held-out outcomes.

/// Maps a score to `offset + slope * score`. Input and output are natural log-odds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Calibration {
    pub(crate) slope: f64,
    pub(crate) offset: f64,
}

impl Calibration {
    pub(crate) const NONE: Self = Self {
        slope: 1.0,
        offset: 0.0,
    };

    /// Fits the slope and offset by Newton's method on the logistic loss. A weak prior around a slope of 1 keeps the
    /// fit finite when the classes are perfectly separable.
    ///
    /// The slope is clamped to 0.25..=2, which preserves the ranking and limits overconfidence on small samples.
    /// `margins` are each row's prior log-odds and are not rescaled.
    pub(crate) fn fit(scores: &[f64], margins: &[f64], outcomes: &[bool], sampling: &[f64]) -> Self {
        let mut at = Self::NONE;
        for _ in 0..50 {
            let mut gradient = [at.slope - 1.0, 0.0];
            let mut curvature = [1.0, 0.0, 1e-6];
            for (((score, margin), outcome), times) in scores.iter().zip(margins).zip(outcomes).zip(sampling) {
                let probability = 1.0 / (1.0 + libm::exp(-(margin + at.offset + at.slope * score)));
                let error = times * (probability - f64::from(u8::from(*outcome)));
                let weight = times * probability * (1.0 - probability);
                gradient[0] += error * score;
                gradient[1] += error;
                curvature[0] += weight * score * score;
                curvature[1] += weight * score;
                curvature[2] += weight;
            }
            let determinant = curvature[0] * curvature[2] - curvature[1] * curvature[1];
            if determinant <= 0.0 {
                break;
            }
            let step = [
                (curvature[2] * gradient[0] - curvature[1] * gradient[1]) / determinant,
                (curvature[0] * gradient[1] - curvature[1] * gradient[0]) / determinant,
            ];
            at.slope = (at.slope - step[0]).clamp(0.25, 2.0);
            at.offset = (at.offset - step[1]).clamp(-20.0, 20.0);
            if step.iter().all(|step| step.abs() < 1e-10) {
                break;
            }
        }
        at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scores_that_claim_too_much_are_drawn_in() {
        // Scores of 2 and -2 imply odds of 7.4, but are right only three times in four, which is odds of 3.
        let scores: Vec<f64> = (0..4000).map(|i| if i < 2000 { 2.0 } else { -2.0 }).collect();
        let outcomes: Vec<bool> = (0..4000).map(|i| (i < 2000) == (i % 4 != 0)).collect();
        let fitted = Calibration::fit(&scores, &[0.0; 4000], &outcomes, &[1.0; 4000]);
        assert!((fitted.slope - libm::log(3.0) / 2.0).abs() < 0.001, "{fitted:?}");
        assert!(fitted.offset.abs() < 0.001, "{fitted:?}");
    }

    #[test]
    fn scores_that_separate_the_outcomes_stay_finite() {
        let scores = [-1.0, -1.0, 1.0, 1.0];
        let fitted = Calibration::fit(&scores, &[0.0; 4], &[false, false, true, true], &[1.0; 4]);
        assert!(fitted.slope <= 2.0 && fitted.offset.is_finite(), "{fitted:?}");
    }
}
