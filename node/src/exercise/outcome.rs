//! The outcome of each container in an exercise.

use portcullis_proto::v1 as pb;
use portcullis_simulator::Visit;

/// A container's true contents, the engine's recommendation and the officers' rulings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) container: String,
    /// Whether the container conceals a threat.
    pub(crate) has_threat: bool,
    /// A summary of the true contents.
    pub(crate) true_contents: String,
    /// The inspection number, once the container is announced.
    pub(crate) case: Option<u64>,
    /// The engine's recommendation, or `Unspecified` until there is a conclusion.
    pub(crate) recommendation: pb::Tier,
    /// How many times the simulated officer's ruling was applied. Should be exactly once.
    pub(crate) ruling_apply_count: Option<usize>,
    /// Whether the case has departed, been withdrawn or been closed.
    ended: bool,
    /// Each officer's name and ruling, in order.
    pub(crate) rulings: Vec<(String, pb::Ruling)>,
}

impl Outcome {
    pub(super) fn for_visit(visit: &Visit) -> Self {
        Self {
            container: visit.equipment.to_string(),
            has_threat: !visit.truth.is_compliant(),
            true_contents: visit.truth.summary(),
            case: None,
            recommendation: pb::Tier::Unspecified,
            ruling_apply_count: None,
            ended: false,
            rulings: Vec::new(),
        }
    }

    pub(super) fn update(&mut self, case: &pb::Inspection) {
        self.recommendation = case
            .conclusion
            .as_ref()
            .map_or(pb::Tier::Unspecified, pb::Conclusion::tier);
        self.ended = matches!(
            case.stage(),
            pb::Stage::Departed | pb::Stage::Withdrawn | pb::Stage::Closed
        );
        let rulings = case
            .adjudications
            .iter()
            .map(|adjudication| (adjudication.by.clone(), adjudication.ruling()));
        self.rulings = rulings.collect();
    }

    pub(super) fn is_concluded(&self) -> bool {
        self.recommendation != pb::Tier::Unspecified
    }

    /// Returns whether the container needs no further decision.
    pub(super) fn is_finished(&self) -> bool {
        self.ended || self.recommendation == pb::Tier::Release || !self.rulings.is_empty()
    }

    /// Returns whether the decision matches the true contents, or `None` if there is no decision yet.
    pub(crate) fn is_correct(&self) -> Option<bool> {
        let released = match self.rulings.last() {
            Some((_, ruling)) => *ruling == pb::Ruling::Release,
            None if self.recommendation == pb::Tier::Release => true,
            None => return None,
        };
        Some(released != self.has_threat)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releasing_a_threat_is_incorrect() {
        let mut outcome = Outcome {
            container: "MSKU1234565".to_owned(),
            has_threat: true,
            true_contents: "weapons (20 kg)".to_owned(),
            case: Some(7),
            recommendation: pb::Tier::Exam,
            ruling_apply_count: None,
            ended: false,
            rulings: Vec::new(),
        };
        assert_eq!((outcome.is_finished(), outcome.is_correct()), (false, None));
        outcome.rulings = vec![("person/ana".to_owned(), pb::Ruling::Release)];
        assert_eq!((outcome.is_finished(), outcome.is_correct()), (true, Some(false)));
        outcome.rulings.push(("person/ben".to_owned(), pb::Ruling::Seize));
        assert_eq!(outcome.is_correct(), Some(true));
        (outcome.rulings, outcome.recommendation) = (Vec::new(), pb::Tier::Release);
        assert_eq!((outcome.is_finished(), outcome.is_correct()), (true, Some(false)));
    }
}
