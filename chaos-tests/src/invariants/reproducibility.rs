//! P8: reproducibility. Every decision can be recomputed from the log alone, bit for bit: a conclusion from its
//! evidence and policy, and a selection from its inputs. Every leaf round-trips to the same bytes. Log time, which
//! determines ages, is monotonic, unless a skewed clock had put it far ahead.

use portcullis_domain::codec::to_bytes;
use portcullis_domain::event::Event;
use portcullis_domain::ledger::TIME_AHEAD_MS;

use super::{Record, Replayed, Violations};

pub(super) fn check(record: &Record, replayed: &Replayed) -> Violations {
    let mut found = Violations::of("P8");
    for (entry, why) in &record.unreadable {
        found.add(format!("entry {entry} cannot be read: {why}"));
    }
    for pair in record.leaves.windows(2) {
        let ((_, before), (entry, leaf)) = (&pair[0], &pair[1]);
        // Alarms share the command number of the conclusion that raised them, and a rollback shares that of its
        // assessment.
        let raised = matches!(
            (&before.event, &leaf.event),
            (
                Event::Concluded { .. } | Event::Observed { .. } | Event::DriftAlarmed { .. },
                Event::DriftAlarmed { .. } | Event::RolloutStopped { .. }
            ) | (Event::CanaryAssessed { .. }, Event::CanaryRolledBack { .. })
        );
        let next = leaf.number > before.number && !matches!(leaf.event, Event::DriftAlarmed { .. });
        let back = before.at.millis_since(leaf.at);
        if (1..=TIME_AHEAD_MS).contains(&back) || !(next || raised && leaf.number == before.number) {
            found.add(format!(
                "entry {entry} is command {} at {}, after command {} at {}",
                leaf.number.0, leaf.at.0, before.number.0, before.at.0
            ));
        }
    }
    for (entry, leaf) in &record.leaves {
        let kept = usize::try_from(*entry).ok().and_then(|at| record.bytes.get(at));
        if kept != Some(&leaf.bytes()) {
            found.add(format!("entry {entry}'s bytes change when it is re-encoded"));
        }
    }
    for (entry, inspection) in &replayed.unfounded {
        found.add(format!("entry {entry} concludes {inspection}, which is not open"));
    }
    for (entry, inspection) in &replayed.underived {
        found.add(format!(
            "entry {entry} selects {inspection} inconsistently with its inputs"
        ));
    }
    for (entry, why) in &replayed.false_alarms {
        found.add(format!("entry {entry} {why}"));
    }
    for judged in &replayed.judged {
        let Some(leaf) = record.leaf(judged.entry) else {
            continue;
        };
        let (Event::Concluded {
            inspection,
            equipment,
            policy,
            evidence,
            verdict,
        }
        | Event::Observed {
            inspection,
            equipment,
            policy,
            evidence,
            verdict,
        }) = &leaf.event
        else {
            continue;
        };
        let entry = judged.entry;
        if judged.active != Some(*policy) {
            found.add(format!(
                "entry {entry} concludes {inspection} by {policy}, which was not active"
            ));
        }
        if judged.case.nuclear_tier(verdict) < judged.nuclear {
            found.add(format!(
                "entry {entry} lets a canary lower {inspection}, which the active policy holds as nuclear"
            ));
        }
        if *equipment != judged.case.equipment || *evidence != judged.case.evidence_set() {
            found.add(format!(
                "entry {entry} concludes {inspection} from {evidence:?}, not the recorded evidence"
            ));
            continue;
        }
        let Some(policy) = &judged.policy else {
            found.add(format!(
                "entry {entry} concludes {inspection} by a policy that the log does not have"
            ));
            continue;
        };
        let again = judged
            .case
            .judged_by(judged.rule, policy, evidence, leaf.at, &judged.adrift);
        if to_bytes(&again) != to_bytes(verdict) {
            found.add(format!(
                "entry {entry} records {} for {inspection} with {:?}; deriving it again gives {} with {:?}",
                verdict.tier, verdict.scores, again.tier, again.scores
            ));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use portcullis_domain::drift::{ChartKey, DriftAlarm, Trend};
    use portcullis_domain::evidence::ThreatFamily;
    use portcullis_domain::id::{InspectionNo, Timestamp};
    use portcullis_domain::inspection::Stage;
    use portcullis_domain::policy::Policy;
    use portcullis_domain::selection::{Controls, History, Selection};

    use super::super::{Evidence, sample};
    use super::*;

    fn judged(evidence: &Evidence) -> Vec<String> {
        let record = Record::of(evidence);
        sample::messages(check(&record, &Replayed::of(&record)))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(judged(&sample::run()), [""; 0]);
    }

    #[test]
    fn a_verdict_that_cannot_be_derived_again_is_found() {
        let mut run = sample::run();
        sample::change(&mut run, sample::conclusion(), |event| {
            let Event::Concluded { verdict, .. } = event else {
                panic!("expected a conclusion")
            };
            let score = verdict.scores.of(ThreatFamily::Nuclear);
            verdict.scores = verdict.scores.with(ThreatFamily::Nuclear, score + 1);
        });
        assert!(judged(&run)[0].contains("deriving it again gives"));
    }

    #[test]
    fn evidence_that_was_changed_after_the_conclusion_is_found() {
        let run = sample::with_evidence(|pieces| {
            for step in &mut pieces[0].steps {
                step.weights = step.weights.with(ThreatFamily::Nuclear, 60_000);
            }
        });
        assert!(judged(&run)[0].contains("deriving it again gives"));
    }

    #[test]
    fn another_set_another_policy_and_another_inspection_are_found() {
        let mut run = sample::run();
        sample::change(&mut run, sample::conclusion(), |event| {
            let Event::Concluded { evidence, .. } = event else {
                panic!("expected a conclusion")
            };
            evidence.pop();
        });
        assert!(judged(&run)[0].contains("not the recorded evidence"));
        let mut run = sample::run();
        sample::change(&mut run, sample::conclusion(), |event| {
            let Event::Concluded { policy, .. } = event else {
                panic!("expected a conclusion")
            };
            let mut other = Policy::first();
            other.name = "other".to_owned();
            *policy = other.digest();
        });
        assert!(judged(&run)[0].contains("which was not active"));
        let mut run = sample::run();
        sample::change(&mut run, sample::conclusion(), |event| {
            let Event::Concluded { inspection, .. } = event else {
                panic!("expected a conclusion")
            };
            *inspection = InspectionNo(5000);
        });
        assert!(judged(&run)[0].contains("which is not open"));
    }

    #[test]
    fn a_leaf_that_is_older_than_the_one_before_it_is_found() {
        let mut run = sample::run();
        let (at, conclusion) = (sample::conclusion(), sample::conclusion());
        for log in run.logs.values_mut() {
            log.swap(at - 1, conclusion);
        }
        let found = judged(&run);
        assert!(found.iter().any(|what| what.contains("after command")), "{found:?}");
    }

    #[test]
    fn an_alarm_that_no_chart_raises_is_found() {
        let alarm = DriftAlarm {
            chart: ChartKey::Declarations,
            trend: Trend::Rises,
            lane: None,
            modality: None,
            after: 100,
            run: 10,
            since: Timestamp(1),
            inspection: InspectionNo(1),
        };
        let found = judged(&sample::and_then(vec![Event::DriftAlarmed { alarm }]));
        assert!(found.iter().any(|what| what.contains("no chart raises")), "{found:?}");
    }

    #[test]
    fn a_selection_that_its_inputs_do_not_give_is_found() {
        let mut run = sample::run();
        let (inspection, equipment) = (
            run.history.orders[0].inspection,
            run.history.orders[0].equipment.clone(),
        );
        let selection = Selection {
            controls: Controls::default(),
            passive: Vec::new(),
            grounds: Vec::new(),
            risk: 0,
            history: History::default(),
            draw: None,
            scan_ppm: 0,
            examine_ppm: 0,
            policy: Policy::first().digest(),
        };
        let selected = Event::Selected {
            inspection,
            equipment,
            selection: selection.into(),
            added: Controls::default(),
            stage: Stage::Released,
            hold: None,
            reason: String::new(),
        };
        sample::insert(&mut run, sample::conclusion() as u64, selected);
        let found = judged(&run);
        assert!(
            found.iter().any(|what| what.contains("inconsistently with its inputs")),
            "{found:?}"
        );
    }

    #[test]
    fn a_leaf_that_says_nothing_is_found() {
        let mut run = sample::run();
        for log in run.logs.values_mut() {
            log[5] = vec![1, 2, 3];
        }
        assert!(judged(&run)[0].contains("entry 5 cannot be read"));
    }
}
