//! Invariant P8: reproducibility. Every decision can be recomputed from the log alone, bit for bit: a conclusion from
//! its evidence and policy, and a selection from its inputs. Every leaf round-trips to the same bytes. The log's
//! timestamps determine the age of evidence, so they never go backwards. The only exception is a reset after a skewed
//! clock has put them far ahead.

use portcullis_domain::codec::to_bytes;
use portcullis_domain::event::Event;
use portcullis_ledger::LOG_TIME_RESET_THRESHOLD_MS;

use super::{DecodedLog, LogReplay, Violations};

pub(super) fn check(log: &DecodedLog, replayed: &LogReplay) -> Violations {
    let mut violations = Violations::new("P8");
    for (entry, reason) in &log.unreadable {
        violations.add(format!("entry {entry} cannot be read: {reason}"));
    }
    for pair in log.leaves.windows(2) {
        let ((_, before), (entry, leaf)) = (&pair[0], &pair[1]);
        // Drift alarms have the same command number as the conclusion that raised them. A canary's rollback has the
        // same number as the assessment that caused it.
        let is_follow_up = matches!(
            (&before.event, &leaf.event),
            (
                Event::Concluded { .. } | Event::Observed { .. } | Event::DriftAlarmed { .. },
                Event::DriftAlarmed { .. } | Event::RolloutStopped { .. }
            ) | (Event::CanaryAssessed { .. }, Event::CanaryRolledBack { .. })
        );
        let is_new_command = leaf.number > before.number && !matches!(leaf.event, Event::DriftAlarmed { .. });
        let backwards_ms = before.at.millis_since(leaf.at);
        if (1..=LOG_TIME_RESET_THRESHOLD_MS).contains(&backwards_ms)
            || !(is_new_command || is_follow_up && leaf.number == before.number)
        {
            violations.add(format!(
                "entry {entry} is command {} at {}, after command {} at {}",
                leaf.number.0, leaf.at.0, before.number.0, before.at.0
            ));
        }
    }
    for (entry, leaf) in &log.leaves {
        let original = usize::try_from(*entry).ok().and_then(|index| log.bytes.get(index));
        if original != Some(&leaf.bytes()) {
            violations.add(format!("entry {entry}'s bytes change when it is re-encoded"));
        }
    }
    let conclusions_without_inspection = &replayed.unfounded;
    for (entry, inspection) in conclusions_without_inspection {
        violations.add(format!("entry {entry} concludes {inspection}, which is not open"));
    }
    let irreproducible_selections = &replayed.underived;
    for (entry, inspection) in irreproducible_selections {
        violations.add(format!(
            "entry {entry} selects {inspection} inconsistently with its inputs"
        ));
    }
    for (entry, reason) in &replayed.false_alarms {
        violations.add(format!("entry {entry} {reason}"));
    }
    for conclusion in &replayed.judged {
        let Some(leaf) = log.leaf(conclusion.entry) else {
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
        let entry = conclusion.entry;
        if conclusion.active != Some(*policy) {
            violations.add(format!(
                "entry {entry} concludes {inspection} by {policy}, which was not active"
            ));
        }
        let active_policy_nuclear_tier = conclusion.nuclear;
        if conclusion.case.nuclear_tier(verdict) < active_policy_nuclear_tier {
            violations.add(format!(
                "entry {entry} lets a canary lower {inspection}, which the active policy holds as nuclear"
            ));
        }
        if *equipment != conclusion.case.equipment || *evidence != conclusion.case.evidence_set() {
            violations.add(format!(
                "entry {entry} concludes {inspection} from {evidence:?}, not the recorded evidence"
            ));
            continue;
        }
        let Some(policy) = &conclusion.policy else {
            violations.add(format!(
                "entry {entry} concludes {inspection} by a policy that the log does not have"
            ));
            continue;
        };
        let drifting_charts = &conclusion.adrift;
        let mut recomputed =
            conclusion
                .case
                .compute_verdict(conclusion.rule, policy, evidence, leaf.at, drifting_charts);
        // Gaps come from the lane's devices, not from fusion. The log's replay derives them again.
        recomputed.set_conclusion_gaps(verdict.gaps.clone());
        if to_bytes(&recomputed) != to_bytes(verdict) {
            violations.add(format!(
                "entry {entry} records {} for {inspection} with {:?}; deriving it again gives {} with {:?}",
                verdict.tier, verdict.scores, recomputed.tier, recomputed.scores
            ));
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use portcullis_domain::drift::{ChartKey, DriftAlarm, Trend};
    use portcullis_domain::evidence::ThreatFamily;
    use portcullis_domain::id::{InspectionNo, Timestamp};
    use portcullis_domain::inspection::Stage;
    use portcullis_domain::policy::Policy;
    use portcullis_domain::selection::{Controls, Selection, TraderHistory};

    use super::super::{Evidence, fixture};
    use super::*;

    fn run_check(evidence: &Evidence) -> Vec<String> {
        let log = DecodedLog::from_evidence(evidence);
        fixture::messages(check(&log, &LogReplay::from_log(&log)))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(run_check(&fixture::clean_run()), [""; 0]);
    }

    #[test]
    fn detects_irreproducible_verdict() {
        let mut run = fixture::clean_run();
        fixture::edit_event(&mut run, fixture::first_conclusion_entry(), |event| {
            let Event::Concluded { verdict, .. } = event else {
                panic!("expected a conclusion")
            };
            let score = verdict.scores.for_family(ThreatFamily::Nuclear);
            verdict.scores = verdict.scores.with_weight(ThreatFamily::Nuclear, score + 1);
        });
        assert!(run_check(&run)[0].contains("deriving it again gives"));
    }

    #[test]
    fn detects_evidence_changed_after_the_conclusion() {
        let run = fixture::run_with_edited_evidence(|pieces| {
            for step in &mut pieces[0].steps {
                step.weights = step.weights.with_weight(ThreatFamily::Nuclear, 60_000);
            }
        });
        assert!(run_check(&run)[0].contains("deriving it again gives"));
    }

    #[test]
    fn detects_wrong_evidence_set_policy_or_inspection() {
        let mut run = fixture::clean_run();
        fixture::edit_event(&mut run, fixture::first_conclusion_entry(), |event| {
            let Event::Concluded { evidence, .. } = event else {
                panic!("expected a conclusion")
            };
            evidence.pop();
        });
        assert!(run_check(&run)[0].contains("not the recorded evidence"));
        let mut run = fixture::clean_run();
        fixture::edit_event(&mut run, fixture::first_conclusion_entry(), |event| {
            let Event::Concluded { policy, .. } = event else {
                panic!("expected a conclusion")
            };
            let mut other = Policy::initial();
            other.name = "other".to_owned();
            *policy = other.digest();
        });
        assert!(run_check(&run)[0].contains("which was not active"));
        let mut run = fixture::clean_run();
        fixture::edit_event(&mut run, fixture::first_conclusion_entry(), |event| {
            let Event::Concluded { inspection, .. } = event else {
                panic!("expected a conclusion")
            };
            *inspection = InspectionNo(5000);
        });
        assert!(run_check(&run)[0].contains("which is not open"));
    }

    #[test]
    fn detects_out_of_order_leaves() {
        let mut run = fixture::clean_run();
        let conclusion = fixture::first_conclusion_entry();
        for log in run.logs.values_mut() {
            log.swap(conclusion - 1, conclusion);
        }
        let violations = run_check(&run);
        assert!(
            violations.iter().any(|message| message.contains("after command")),
            "{violations:?}"
        );
    }

    #[test]
    fn detects_spurious_drift_alarm() {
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
        let violations = run_check(&fixture::run_with_events(vec![Event::DriftAlarmed { alarm }]));
        assert!(
            violations.iter().any(|message| message.contains("no chart raises")),
            "{violations:?}"
        );
    }

    #[test]
    fn detects_irreproducible_selection() {
        let mut run = fixture::clean_run();
        let (inspection, equipment) = (
            run.history.orders[0].inspection,
            run.history.orders[0].equipment.clone(),
        );
        let selection = Selection {
            controls: Controls::default(),
            passive: Vec::new(),
            grounds: Vec::new(),
            risk: 0,
            indicators: Vec::new(),
            history: TraderHistory::default(),
            draw: None,
            scan_ppm: 0,
            examine_ppm: 0,
            policy: Policy::initial().digest(),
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
        fixture::insert_event(&mut run, fixture::first_conclusion_entry() as u64, selected);
        let violations = run_check(&run);
        assert!(
            violations
                .iter()
                .any(|message| message.contains("inconsistently with its inputs")),
            "{violations:?}"
        );
    }

    #[test]
    fn detects_undecodable_leaf() {
        let mut run = fixture::clean_run();
        for log in run.logs.values_mut() {
            log[5] = vec![1, 2, 3];
        }
        assert!(run_check(&run)[0].contains("entry 5 cannot be read"));
    }
}
