//! What became of each container of an exercise.

use portcullis_proto::v1 as pb;
use portcullis_simulator::Visit;
use serde_json::json;

use crate::cli::{Column, GlobalOptions, print_document};

/// What was hidden in a container, what the engine proposed, and what officers decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) container: String,
    /// Something is hidden that should be found.
    threat: bool,
    /// What is really in it.
    truth: String,
    /// Its inspection, once it is announced.
    pub(super) case: Option<u64>,
    /// Not specified as long as the engine has not concluded.
    pub(crate) proposed: pb::Tier,
    /// How often the one ruling of a simulated officer took effect.
    pub(crate) ruling_counted: Option<usize>,
    /// Its case was ended, by whomever.
    ended: bool,
    /// What each officer decided, in order.
    decided: Vec<(String, pb::Ruling)>,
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
        self.ended = matches!(case.stage(), pb::Stage::Departed | pb::Stage::Withdrawn);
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
    fn is_right(&self) -> Option<bool> {
        let released = match self.decided.last() {
            Some((_, ruling)) => *ruling == pb::Ruling::Release,
            None if self.proposed == pb::Tier::Release => true,
            None => return None,
        };
        Some(released != self.threat)
    }

    fn decisions(&self) -> String {
        let each = self
            .decided
            .iter()
            .map(|(by, ruling)| format!("{}: {}", by, word(*ruling)));
        each.collect::<Vec<_>>().join(", ")
    }
}

fn word(ruling: pb::Ruling) -> &'static str {
    match ruling {
        pb::Ruling::Release => "release",
        pb::Ruling::Hold => "hold",
        pb::Ruling::Seize => "seize",
        pb::Ruling::Unspecified => "",
    }
}

fn proposed(tier: pb::Tier) -> &'static str {
    match tier {
        pb::Tier::Release => "release",
        pb::Tier::Review => "review",
        pb::Tier::Exam => "exam",
        pb::Tier::Unspecified => "",
    }
}

/// Prints what became of all that was announced.
pub(super) fn print(global: &GlobalOptions, outcomes: &[Outcome]) -> anyhow::Result<()> {
    let came = || outcomes.iter().filter(|outcome| outcome.case.is_some());
    let count = |right: bool| came().filter(|one| one.is_right() == Some(right)).count();
    let (right, wrong) = (count(true), count(false));
    print_document(
        global,
        || {
            let rows = came().map(|one| {
                json!({
                    "container": one.container, "inspection": one.case, "threat": one.threat, "truth": one.truth, "proposed": proposed(one.proposed),
                    "decided": one.decided.iter().map(|(by, ruling)| json!({ "by": by, "ruling": word(*ruling) })).collect::<Vec<_>>(),
                    "right": one.is_right(),
                })
            });
            json!({ "containers": rows.collect::<Vec<_>>(), "right": right, "wrong": wrong })
        },
        |screen| {
            let rows = came().map(|one| {
                let ended = match one.is_right() {
                    Some(true) => "right",
                    Some(false) => "wrong",
                    None => "not decided",
                };
                vec![
                    one.container.clone(),
                    one.truth.clone(),
                    proposed(one.proposed).to_owned(),
                    one.decisions(),
                    ended.to_owned(),
                ]
            });
            let columns = ["CONTAINER", "WHAT WAS IN IT", "PROPOSED", "DECIDED", "ENDED"].map(Column::key);
            let table = screen.table(&columns, rows.collect());
            format!(
                "{table}\n{}",
                screen.paragraph(&format!("{right} ended right, {wrong} wrong."))
            )
        },
    )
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
