//! Aggregates the scores and gas concentrations from a custom sensor. The policy later converts them into weights of
//! evidence.

use portcullis_domain::air::CarbonDioxideResult;
use portcullis_domain::detail;
use portcullis_domain::detail::Value;
use portcullis_domain::evidence::{DetectionCapability, Score, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gas::{GASES_MAX, GasReading};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::ScoreReading;

use crate::Interpretation;

/// Tracks the highest score and the worst detection capability in a pass, so that a later clean reading never cancels
/// an alarm or a fault.
#[derive(Debug, Clone, Default)]
pub struct ScoreInterpreter {
    highest_score: Option<Score>,
    worst_capability: Option<DetectionCapability>,
    /// The worst reading of each gas.
    pub(crate) gases: Vec<GasReading>,
}

impl ScoreInterpreter {
    /// Adds a reading and returns the interpretation of the pass so far.
    pub fn push(&mut self, reading: &ScoreReading) -> Interpretation {
        self.highest_score = self.highest_score.max(reading.score);
        self.worst_capability = self.worst_capability.max(Some(reading.ability));
        Interpretation {
            weights: Weights::ZERO,
            ability: self.worst_capability.unwrap_or(reading.ability),
            findings: Vec::new(),
        }
    }

    /// Adds an analysis of container air. The score is the excess carbon dioxide not explained by the declared goods,
    /// in ppm.
    pub(crate) fn push_gases(&mut self, gases: &[GasReading], manifest: &Manifest) -> Interpretation {
        let (mut findings, mut ability) = (Vec::new(), DetectionCapability::Clear);
        for reading in gases {
            match self.gases.iter().position(|known| known.gas == reading.gas) {
                Some(index) => self.gases[index] = self.gases[index].worse(*reading),
                None if self.gases.len() < GASES_MAX => self.gases.push(*reading),
                None => {
                    ability = DetectionCapability::Degraded;
                    let detail = detail!("gas-too-many", limit = GASES_MAX, gas = reading.gas);
                    findings.push(Finding::typed(FindingCode::ElementUnused, "gases", detail));
                }
            }
        }
        let carbon_dioxide = CarbonDioxideResult::assess(&self.gases, manifest);
        let score = carbon_dioxide.excess();
        if let Some(excess) = score.filter(|_| carbon_dioxide.suggests_people()) {
            let detail = detail!("gas-carbon-dioxide-high", excess_ppm = Value::fixed(excess.to_f64(), 0));
            findings.push(Finding::typed(FindingCode::CarbonDioxideHigh, "people", detail));
        }
        if carbon_dioxide == CarbonDioxideResult::Explained {
            // The declared goods explain the carbon dioxide, so it cannot show whether people are inside. An earlier
            // sample at the outdoor level may have scored zero. Drop that score, because it would count as evidence
            // that nobody is inside.
            self.highest_score.take_if(|earlier| earlier.0 == 0);
        }
        Interpretation {
            findings,
            ..self.push(&ScoreReading { score, ability })
        }
    }

    /// The highest score so far.
    pub fn score(&self) -> Option<Score> {
        self.highest_score
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_worst_reading_per_gas_and_scores_carbon_dioxide() {
        let air = |ppm: [f64; 2]| {
            [("CO2", ppm[0]), ("O2", ppm[1])].map(|(gas, ppm)| GasReading {
                gas: gas.parse().unwrap(),
                concentration: Score::from_f64(ppm).ok(),
                detection_limit: Score(1),
                over_range: false,
            })
        };
        let mut interpreter = ScoreInterpreter::default();
        let mut push = |ppm| interpreter.push_gases(&air(ppm), &Manifest::default()).findings;
        assert_eq!(push([600.0, 190_000.0]), []);
        assert_eq!(push([3_450.0, 205_000.0])[0].code, FindingCode::CarbonDioxideHigh);
        push([420.0, 209_000.0]);
        assert_eq!(interpreter.gases, air([3_450.0, 190_000.0]));
        assert_eq!(interpreter.score(), Score::from_f64(3_000.0).ok());
    }

    #[test]
    fn a_clean_reading_cancels_neither_an_alarm_nor_a_fault() {
        let mut interpreter = ScoreInterpreter::default();
        let mut push = |score: Option<i64>, ability| {
            let score = score.map(Score);
            interpreter.push(&ScoreReading { score, ability }).ability
        };
        assert_eq!(push(Some(900), DetectionCapability::Clear), DetectionCapability::Clear);
        // `Shielded` marks an inconclusive reading, here a sensor fault.
        assert_eq!(push(None, DetectionCapability::Shielded), DetectionCapability::Shielded);
        assert_eq!(
            push(Some(-5), DetectionCapability::Clear),
            DetectionCapability::Shielded
        );
        assert_eq!(interpreter.score(), Some(Score(900)));
    }
}
