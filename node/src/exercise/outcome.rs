//! What became of each container of an exercise.

use portcullis_proto::v1 as pb;
use portcullis_simulator::Visit;

/// What was hidden in a container, what the engine proposed, and what officers decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) container: String,
    /// Something is hidden that should be found.
    pub(crate) threat: bool,
    /// What is really in it.
    pub(crate) truth: String,
    /// Its inspection, once it is announced.
    pub(crate) case: Option<u64>,
    /// Not specified as long as the engine has not concluded.
    pub(crate) proposed: pb::Tier,
    /// How often the one ruling of a simulated officer took effect.
    pub(crate) ruling_counted: Option<usize>,
    /// Its case was ended, by whomever.
    ended: bool,
    /// What each officer decided, in order.
    pub(crate) decided: Vec<(String, pb::Ruling)>,
}

impl Outcome {
    pub(super) fn of(visit: &Visit) -> Self {
        Self {
            container: visit.equipment.to_string(),
            threat: !visit.truth.is_honest(),
            truth: visit.truth.summary(),
            case: None,
            proposed: pb::Tier::Unspecified,
            ruling_counted: None,
            ended: false,
            decided: Vec::new(),
        }
    }

    pub(super) fn take_in(&mut self, case: &pb::Inspection) {
        self.proposed = case
            .conclusion
            .as_ref()
            .map_or(pb::Tier::Unspecified, pb::Conclusion::tier);
        self.ended = matches!(
            case.stage(),
            pb::Stage::Departed | pb::Stage::Withdrawn | pb::Stage::Closed
        );
        let decided = case.adjudications.iter().map(|one| (one.by.clone(), one.ruling()));
        self.decided = decided.collect();
    }

    /// The engine has said what it proposes.
    pub(super) fn is_concluded(&self) -> bool {
        self.proposed != pb::Tier::Unspecified
    }

    /// Nobody has anything to decide about it any more.
    pub(super) fn is_over(&self) -> bool {
        self.ended || self.proposed == pb::Tier::Release || !self.decided.is_empty()
    }

    /// Whether it ended as it should have; none as long as it has not ended.
    pub(crate) fn is_right(&self) -> Option<bool> {
        let released = match self.decided.last() {
            Some((_, ruling)) => *ruling == pb::Ruling::Release,
            None if self.proposed == pb::Tier::Release => true,
            None => return None,
        };
        Some(released != self.threat)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exercise_is_right_when_only_honest_containers_go() {
        let mut one = Outcome {
            container: "MSKU1234565".to_owned(),
            threat: true,
            truth: "weapons (20 kg)".to_owned(),
            case: Some(7),
            proposed: pb::Tier::Exam,
            ruling_counted: None,
            ended: false,
            decided: Vec::new(),
        };
        assert_eq!((one.is_over(), one.is_right()), (false, None));
        one.decided = vec![("person/ana".to_owned(), pb::Ruling::Release)];
        assert_eq!((one.is_over(), one.is_right()), (true, Some(false)));
        one.decided.push(("person/ben".to_owned(), pb::Ruling::Seize));
        assert_eq!(one.is_right(), Some(true));
        (one.decided, one.proposed) = (Vec::new(), pb::Tier::Release);
        assert_eq!((one.is_over(), one.is_right()), (true, Some(false)));
    }
}
