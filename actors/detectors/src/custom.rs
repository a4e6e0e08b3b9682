//! Scores of a custom sensor. The policy, not the interpreter, turns them into weights.

use portcullis_domain::evidence::{Ability, Score, Weights};
use portcullis_domain::reading::ScoreReading;

use crate::Interpretation;

/// The highest score and the worst quality of a pass: a later clean reading never cancels an alarm or a fault.
#[derive(Debug, Clone, Default)]
pub struct ScoreInterpreter {
    highest: Option<Score>,
    worst: Option<Ability>,
}

impl ScoreInterpreter {
    /// Takes a reading.
    pub fn push(&mut self, reading: &ScoreReading) -> Interpretation {
        self.highest = self.highest.max(reading.score);
        self.worst = self.worst.max(Some(reading.ability));
        Interpretation {
            weights: Weights::ZERO,
            ability: self.worst.unwrap_or(reading.ability),
            findings: Vec::new(),
        }
    }

    /// The highest score so far.
    pub fn score(&self) -> Option<Score> {
        self.highest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clean_reading_cancels_neither_an_alarm_nor_a_fault() {
        let mut interpreter = ScoreInterpreter::default();
        let mut push = |score: Option<i64>, ability| {
            let score = score.map(Score);
            interpreter.push(&ScoreReading { score, ability }).ability
        };
        assert_eq!(push(Some(900), Ability::Clear), Ability::Clear);
        assert_eq!(push(None, Ability::Shielded), Ability::Shielded);
        assert_eq!(push(Some(-5), Ability::Clear), Ability::Shielded);
        assert_eq!(interpreter.score(), Some(Score(900)));
    }
}
