//! Property tests of the ledger's and fusion's invariants over generated command histories.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::audit::{Audit, Promise};
use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::command::{Command, CommandBody};
use portcullis_domain::drift::ChartKey;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::fusion::Case;
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::inspection::Stage;
use portcullis_domain::ledger::{ANSWERS_KEPT_MS, Ledger};
use portcullis_domain::merkle::{leaf_hash, root_of};
use portcullis_domain::outcome::{Applied, Outcome, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::rebuilding::rebuild;
use proptest::prelude::*;

use crate::history::{History, histories};
use crate::parts::Parts;

fn cases(count: u32) -> ProptestConfig {
    ProptestConfig {
        cases: count,
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

fn leaf(bytes: &[u8]) -> Leaf {
    from_bytes(bytes).expect("a leaf of the log decodes")
}

fn replayed(leaves: &[Vec<u8>]) -> Ledger {
    let mut ledger = Ledger::new();
    for bytes in leaves {
        ledger.replay(leaf(bytes));
    }
    ledger
}

proptest! {
    #![proptest_config(cases(128))]

    #[test]
    fn a_snapshot_and_the_rest_of_the_commands_lead_where_all_commands_lead(
        history in histories(160), cut in any::<prop::sample::Index>(),
    ) {
        let cut = cut.index(history.turns.len());
        let bytes = to_bytes(&history.turns[cut].after);
        let mut ledger: Ledger = from_bytes(&bytes).unwrap();
        prop_assert_eq!(&ledger, &history.turns[cut].after);
        prop_assert_eq!(&to_bytes(&ledger), &bytes);
        for turn in &history.turns[cut + 1..] {
            prop_assert_eq!(&ledger.apply(turn.command.clone()), &turn.application);
        }
        let end = history.end();
        prop_assert_eq!(ledger.log().root(), end.log().root());
        prop_assert_eq!(to_bytes(&ledger), to_bytes(&end));
        prop_assert_eq!(ledger, end);
    }

    #[test]
    fn the_same_commands_read_back_from_their_bytes_lead_to_the_same_ledger(history in histories(160)) {
        let mut ledger = Ledger::new();
        for command in history.commands() {
            let again: Command = from_bytes(&to_bytes(command)).unwrap();
            prop_assert_eq!(&again, command);
            ledger.apply(again);
        }
        prop_assert_eq!(ledger, history.end());
    }

    #[test]
    fn commands_that_come_together_do_what_each_does_alone(
        history in histories(160), together in prop::collection::vec(1usize..20, 1..8),
    ) {
        let mut ledger = Ledger::new();
        let mut turns = history.turns.iter();
        for count in together.into_iter().cycle() {
            let some: Vec<_> = turns.by_ref().take(count).collect();
            if some.is_empty() {
                break;
            }
            let commands = some.iter().map(|turn| turn.command.clone()).collect();
            let (outcomes, leaves) = ledger.apply_all(commands);
            prop_assert!(outcomes.iter().eq(some.iter().map(|turn| &turn.application.outcome)));
            let alone = some.iter().flat_map(|turn| turn.application.clone().into_entries());
            prop_assert!(leaves.iter().eq(alone.map(|entry| entry.bytes)));
        }
        prop_assert_eq!(ledger, history.end());
    }

    #[test]
    fn the_decision_log_alone_rebuilds_the_port(history in histories(160)) {
        let leaves = history.leaves();
        let end = history.end();
        prop_assert_eq!(leaves.len() as u64, end.log().size());
        prop_assert_eq!(root_of(leaves.iter().map(|bytes| leaf_hash(bytes))), end.log().root());
        for bytes in &leaves {
            prop_assert_eq!(&leaf(bytes).bytes(), bytes);
        }
        let rebuilt = Parts::of(&replayed(&leaves));
        prop_assert_eq!(rebuilt.substance, Parts::of(&end).substance);
    }

    #[test]
    fn an_audit_finds_nothing_wherever_it_begins_but_a_conclusion_that_is_repeated(
        history in histories(200), from in any::<prop::sample::Index>(),
    ) {
        let leaves: Vec<Leaf> = history.leaves().iter().map(|bytes| leaf(bytes)).collect();
        for from in [0, from.index(leaves.len())] {
            let mut audit = Audit::default();
            for (entry, leaf) in (0..).zip(&leaves).skip(from) {
                audit.follow(entry, leaf);
            }
            prop_assert_eq!(audit.breaches(), []);
            if let Some(again) = leaves[from..].iter().find(|leaf| leaf.event.kind() == "concluded") {
                audit.follow(leaves.len() as u64, again);
                prop_assert_eq!(audit.breaches()[0].promise, Promise::OneConclusion);
            }
        }
    }

    #[test]
    fn one_inspection_has_at_most_one_conclusion_and_keeps_it(history in histories(200)) {
        let mut concluded = BTreeSet::new();
        for bytes in history.leaves() {
            if let Event::Concluded { inspection, .. } = leaf(&bytes).event {
                prop_assert!(concluded.insert(inspection), "{inspection} was concluded twice");
            }
        }
        for turn in &history.turns {
            for case in turn.before.inspections_from(InspectionNo(0)) {
                if let (Some(conclusion), Some(now)) = (&case.conclusion, turn.after.inspection(case.no)) {
                    prop_assert_eq!(now.conclusion.as_ref(), Some(conclusion));
                }
            }
        }
    }

    #[test]
    fn a_repeated_request_gets_its_first_answer_or_none(history in histories(200)) {
        let mut first: BTreeMap<_, (Vec<u8>, Outcome, u64)> = BTreeMap::new();
        // The closing time of each inspection.
        let mut closed: BTreeMap<InspectionNo, u64> = BTreeMap::new();
        for turn in &history.turns {
            let now = turn.after.now().0;
            let entries = turn.application.clone().into_entries();
            closed.extend(entries.filter_map(|entry| Some((entry.leaf().event.closes()?, now))));
            let CommandBody::External(command) = &turn.command.body else { continue };
            let key = (command.source.clone(), command.request.clone());
            let body = to_bytes(&command.body);
            let answer = &turn.application.outcome;
            if answer.refusal().map(|refusal| refusal.reason) == Some(RefusalReason::VersionNotActive) {
                // `VersionNotActive` refusals are not cached as the request's response.
                prop_assert!(!first.contains_key(&key));
                continue;
            }
            let Some((asked, answered, at)) = first.get(&key) else {
                first.insert(key, (body, answer.clone(), now));
                continue;
            };
            prop_assert_eq!(asked, &body);
            prop_assert!(turn.application.entry.is_none(), "a repeated request had an effect");
            let kept_from = match answered {
                Outcome::Applied(Applied { answer, .. }) if let Some((inspection, _)) = answer.announced() => {
                    closed.get(&inspection).copied()
                }
                _ => Some(*at),
            };
            let expired = answer.refusal().map(|refusal| refusal.reason) == Some(RefusalReason::RequestExpired);
            match kept_from {
                // Eviction may be late, but never early.
                Some(from) if now - from > ANSWERS_KEPT_MS => prop_assert!(expired || answer == answered),
                _ => prop_assert_eq!(answered, answer),
            }
        }
    }

    #[test]
    fn a_container_is_on_one_lane_at_most_and_both_sides_agree(history in histories(200)) {
        for turn in &history.turns {
            let ledger = &turn.after;
            let mut open = BTreeSet::new();
            for case in ledger.inspections_from(InspectionNo(0)) {
                prop_assert!(case.is_open(), "{} is closed and still in memory", case.no);
                prop_assert!(open.insert(case.equipment.clone()), "{} is open twice", case.equipment);
                let found = ledger.open_inspection(&case.equipment).map(|case| case.no);
                prop_assert_eq!(found, Some(case.no));
                for (id, lane) in ledger.lanes() {
                    prop_assert_eq!(lane.next == Some(case.no), case.stage == Stage::Assigned { lane: id });
                    prop_assert_eq!(lane.current == Some(case.no), case.stage == Stage::InPass { lane: id });
                }
            }
            for (_, lane) in ledger.lanes() {
                for no in [lane.next, lane.current].into_iter().flatten() {
                    prop_assert!(ledger.inspection(no).is_some(), "{no} is on a lane and unknown");
                }
            }
        }
    }

    #[test]
    fn an_actor_that_lost_its_placement_changes_nothing(history in histories(200)) {
        for turn in &history.turns {
            let CommandBody::Actor(command) = &turn.command.body else { continue };
            let home = turn.before.placement(&command.key);
            if home.is_some_and(|home| home.live && home.epoch == command.epoch) {
                continue;
            }
            let reason = turn.application.outcome.refusal().map(|refusal| refusal.reason);
            // The version check runs before fencing.
            let early = turn.command.body.needs().number() > turn.before.version().max(1);
            let refusal = if early { RefusalReason::VersionNotActive } else { RefusalReason::Fenced };
            prop_assert_eq!(reason, Some(refusal));
            let (before, after) = (Parts::of(&turn.before), Parts::of(&turn.after));
            prop_assert_eq!(after.fenced, before.fenced + u64::from(!early));
            prop_assert_eq!(after.substance, before.substance);
            prop_assert_eq!(after.sequences, before.sequences);
            prop_assert_eq!(after.personal, before.personal);
            prop_assert_eq!(after.sealed, before.sealed);
            prop_assert_eq!(after.models, before.models);
        }
    }

    #[test]
    fn what_appends_no_leaf_changes_only_numbers_time_and_remembered_answers(history in histories(160)) {
        for turn in &history.turns {
            if turn.application.entry.is_some() {
                continue;
            }
            let (before, after) = (Parts::of(&turn.before), Parts::of(&turn.after));
            prop_assert_eq!(after.substance, before.substance);
            prop_assert_eq!(after.personal, before.personal);
            prop_assert_eq!(after.sealed, before.sealed);
            prop_assert_eq!(after.models, before.models);
            let fenced = turn
                .application
                .outcome
                .refusal()
                .is_some_and(|refusal| refusal.reason == RefusalReason::Fenced);
            prop_assert_eq!(after.fenced, before.fenced + u64::from(fenced));
            match &turn.command.body {
                CommandBody::Actor(command) => {
                    for (key, window) in &before.sequences {
                        prop_assert!(*key == command.key || after.sequences.get(key) == Some(window));
                    }
                }
                _ => prop_assert_eq!(after.sequences, before.sequences),
            }
        }
    }

    #[test]
    fn answers_are_forgotten_after_their_time_and_never_before(history in histories(160)) {
        for turn in &history.turns {
            let (before, after) = (Parts::of(&turn.before), Parts::of(&turn.after));
            let horizon = after.now.0.saturating_sub(ANSWERS_KEPT_MS);
            // Each command evicts at most the 64 oldest responses.
            let old = before.expiring.iter().filter(|(at, _)| at.0 < horizon).take(64);
            let forgotten: BTreeSet<_> = old.map(|(_, key)| *key).collect();
            for (key, answer) in &before.answers {
                prop_assert_eq!(after.answers.get(key), (!forgotten.contains(key)).then_some(answer));
            }
            let spent: BTreeSet<_> = before.spent.keys().copied().chain(forgotten).collect();
            prop_assert_eq!(after.spent.keys().copied().collect::<BTreeSet<_>>(), spent);
            prop_assert!(after.expiring.is_sorted_by_key(|(at, _)| *at));
        }
    }

    #[test]
    fn a_closed_inspection_is_rebuilt_from_its_log_entries_byte_for_byte(history in histories(200)) {
        let mut about: BTreeMap<InspectionNo, Vec<(EntryNo, Leaf)>> = BTreeMap::new();
        let mut closed = 0;
        for turn in &history.turns {
            let Some(entry) = &turn.application.entry else { continue };
            let leaf = entry.leaf();
            if let Event::Departed { inspection, .. } | Event::Withdrawn { inspection, .. } = &leaf.event {
                let withdrawn = matches!(leaf.event, Event::Withdrawn { .. });
                let last = turn.before.inspection(*inspection).expect("it was open");
                let rebuilt = rebuild(about[inspection].clone()).unwrap();
                prop_assert_eq!(to_bytes(&rebuilt), to_bytes(last));
                about.get_mut(inspection).unwrap().push((entry.no, leaf.clone()));
                let rebuilt = rebuild(about[inspection].clone()).unwrap();
                let mut departed = (**last).clone();
                departed.version = leaf.number;
                departed.stage = if withdrawn { Stage::Withdrawn } else { Stage::Departed };
                departed.departed_at = (!withdrawn).then_some(leaf.at);
                // A pending four-eyes ruling is discarded when the case closes.
                (departed.attention.awaited, departed.attention.facts) = (None, None);
                prop_assert_eq!(rebuilt, departed);
                prop_assert!(turn.after.inspection(*inspection).is_none());
                prop_assert!(turn.after.personal(*inspection).is_empty());
                closed += u64::from(!withdrawn);
                continue;
            }
            for entry in turn.application.clone().into_entries() {
                for no in entry.leaf().event.subjects().inspections {
                    about.entry(no).or_default().push((entry.no, entry.leaf()));
                }
                if let Event::VisitClosed { inspection, .. } = entry.leaf().event {
                    prop_assert_eq!(rebuild(about[&inspection].clone()).unwrap().stage, Stage::Departed);
                    prop_assert!(turn.after.inspection(inspection).is_none());
                    closed += 1;
                }
            }
        }
        prop_assert_eq!(history.end().closed_count(), closed);
    }

    #[test]
    fn entries_that_are_not_the_course_of_one_inspection_are_refused_and_never_panic(
        history in histories(120), pick in prop::collection::vec(any::<prop::sample::Index>(), 0..6),
    ) {
        let leaves = history.leaves();
        let picked: Vec<_> = pick
            .iter()
            .map(|index| index.index(leaves.len()))
            .map(|at| (EntryNo(at as u64), leaf(&leaves[at])))
            .collect();
        let ascending = picked.is_sorted_by(|(one, _), (next, _)| one < next);
        if let Ok(case) = rebuild(picked.clone()) {
            let opens = matches!(picked[0].1.event, Event::Announced { .. });
            prop_assert!(ascending && opens);
            prop_assert!(picked.iter().all(|(_, leaf)| leaf.event.subjects().inspections.contains(&case.no)));
        }
    }

    #[test]
    fn numbers_count_every_command_and_time_never_goes_back(history in histories(160)) {
        let mut last: Option<Leaf> = None;
        for turn in &history.turns {
            // `reported` and `visit_closed` entries follow their command, each with its own command number.
            let mut entries = Vec::from_iter(turn.application.clone().into_entries());
            let mut further = 0;
            while let Some(one) = entries.pop_if(|last| matches!(last.leaf().event.kind(), "reported" | "visit_closed")) {
                prop_assert_eq!(one.leaf().number.0 + further, turn.after.number().0);
                further += 1;
            }
            prop_assert_eq!(turn.after.number().0, turn.before.number().0 + 1 + further);
            prop_assert_eq!(turn.after.now(), turn.before.now().max(turn.command.at));
            let Some((entry, alarms)) = entries.split_first() else {
                prop_assert_eq!(turn.after.log() == turn.before.log(), further == 0);
                continue;
            };
            prop_assert_eq!(entry.no.0, turn.before.log().size());
            prop_assert_eq!(turn.after.log().size(), entry.no.0 + 1 + turn.application.alarms.len() as u64);
            let leaf = entry.leaf();
            prop_assert_eq!(leaf.number.0 + further, turn.after.number().0);
            prop_assert_eq!(leaf.at, turn.after.now());
            if let Some(last) = &last {
                prop_assert!(last.number < leaf.number && last.at <= leaf.at);
            }
            let Outcome::Applied(applied) = &turn.application.outcome else {
                return Err(TestCaseError::fail("a refused command appended a leaf"));
            };
            prop_assert_eq!(applied.entry, Some(entry.no));
            // Drift alarms follow their conclusion and share its command number. No other entries share a number.
            for (next, alarm) in (entry.no.0 + 1..).zip(alarms) {
                let leaf_of_alarm = alarm.leaf();
                prop_assert_eq!(alarm.no.0, next);
                prop_assert_eq!((leaf_of_alarm.number, leaf_of_alarm.at), (leaf.number, leaf.at));
                prop_assert_eq!((leaf.event.kind(), leaf_of_alarm.event.kind()), ("concluded", "drift_alarmed"));
            }
            last = Some(leaf);
        }
    }

    #[test]
    fn every_conclusion_is_derived_again_from_the_log_alone(history in histories(200)) {
        let leaves: Vec<_> = history.leaves().iter().map(|bytes| leaf(bytes)).collect();
        prop_assert_eq!(crate::replay::rederive(&leaves), Ok(()));
        let mut auditor = Ledger::new();
        for bytes in history.leaves() {
            let leaf = leaf(&bytes);
            if let Event::Concluded { inspection, policy, evidence, verdict, .. } = &leaf.event {
                let case = auditor.inspection(*inspection).expect("it was announced in the log");
                let (active, _) = auditor.policy().expect("a policy is in the log");
                prop_assert_eq!(*policy, active);
                prop_assert_eq!(evidence, &case.evidence_set());
                let rules = auditor.policy_of(policy).expect("the policy is in the log");
                let derived = auditor.fusion_rule().judge(rules, &Case {
                    manifest: &case.manifest,
                    evidence: &case.evidence_at(evidence),
                    passes: case.passes.0,
                    now: leaf.at,
                    adrift: &auditor.charts().adrift(),
                    findings: &case.findings,
                });
                prop_assert_eq!(&derived, &verdict.without_outstanding());
                let open = case.findings.iter().any(|one| matches!(one.code.as_str(), "LEFT_UNRELEASED" | "TEXT_UNREAD" | "PLAN_DIFFERS"));
                prop_assert_eq!(derived != *verdict, open && derived.tier == Tier::Release, "the release gate");
                if verdict.tier == Tier::Release {
                    for chart in auditor.charts().adrift() {
                        let rests = case.evidence_at(evidence).iter().any(|one| {
                            one.at(verdict.at_sample).is_some()
                                && one.readings.as_ref().is_some_and(|range| ChartKey::Device(range.device.clone()) == chart)
                        });
                        prop_assert!(!rests && matches!(chart, ChartKey::Device(_)), "released despite drift in {chart}");
                    }
                    for required in portcullis_domain::fusion::required_of(rules, &case.manifest) {
                        let seen = case.evidence_at(evidence).iter().any(|one| one.modality == required.modality);
                        prop_assert!(seen, "released without {}", required.modality);
                    }
                }
            }
            auditor.replay(leaf);
        }
    }

    #[test]
    fn a_container_leaves_only_when_it_was_released_or_seized(history in histories(200)) {
        let mut auditor = Ledger::new();
        for bytes in history.leaves() {
            let leaf = leaf(&bytes);
            if let Event::Departed { inspection, .. } = &leaf.event {
                let case = auditor.inspection(*inspection).expect("it was announced in the log");
                prop_assert!(matches!(case.stage, Stage::Released | Stage::Seized));
                let concluded = case.conclusion.as_ref().map(|conclusion| conclusion.verdict.tier);
                let by_officer = !case.adjudications.is_empty();
                prop_assert!(concluded == Some(Tier::Release) || by_officer);
            }
            auditor.replay(leaf);
        }
    }

    #[test]
    fn followers_that_read_changes_from_their_cursor_miss_nothing(
        history in histories(160), every in 1_usize..20,
    ) {
        let mut seen: BTreeMap<InspectionNo, _> = BTreeMap::new();
        let mut cursor = Ledger::new().number();
        let stops = history.turns.iter().skip(every).step_by(every).chain(history.turns.last());
        for turn in stops {
            for case in turn.after.changed_since(cursor) {
                seen.insert(case.no, case.clone());
            }
            seen.retain(|no, _| turn.after.inspection(*no).is_some());
            cursor = turn.after.number();
        }
        let all: Vec<_> = history.end().inspections_from(InspectionNo(0)).cloned().collect();
        prop_assert_eq!(seen.into_values().collect::<Vec<_>>(), all);
    }
}

#[test]
fn histories_reach_every_stage_and_most_refusals() {
    // Guards against a generator that only ever reaches the early stages.
    use proptest::strategy::ValueTree as _;
    use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};
    let rng = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let mut runner = TestRunner::new_with_rng(ProptestConfig::default(), rng);
    let mut events = BTreeMap::new();
    let mut refusals = BTreeMap::new();
    for _ in 0..60 {
        let history: History = histories(200).new_tree(&mut runner).unwrap().current();
        for turn in &history.turns {
            for entry in turn.application.clone().into_entries() {
                *events.entry(entry.leaf().event.kind()).or_insert(0) += 1;
            }
            if let Some(refusal) = turn.application.outcome.refusal() {
                *refusals.entry(refusal.reason).or_insert(0) += 1;
            }
        }
    }
    for kind in [
        "profiled",
        "enqueued",
        "assigned",
        "pass_started",
        "evidence_recorded",
        "aborted",
        "concluded",
        "evidence_after_conclusion",
        "adjudicated",
        "reserved",
        "ruling_sealed",
        "rulings_differ",
        "ruled",
        "departed",
        "announced_again",
        "lane_closed",
        "policy_adopted",
        "node_down",
        "drift_alarmed",
        "chart_reset",
    ] {
        assert!(events.contains_key(kind), "no history has {kind}: {events:?}");
    }
    for reason in [
        RefusalReason::Fenced,
        RefusalReason::StalePlan,
        RefusalReason::LaneBusy,
        RefusalReason::WrongStage,
        RefusalReason::WrongPass,
        RefusalReason::ReadingReplayed,
        RefusalReason::AlreadyConcluded,
        RefusalReason::EvidenceChanged,
        RefusalReason::VerdictDiffers,
        RefusalReason::PolicyChanged,
        RefusalReason::StaleEpoch,
        RefusalReason::StaleBoot,
        RefusalReason::RequestExpired,
        RefusalReason::LaneUnable,
        RefusalReason::LaneClosed,
        RefusalReason::UnknownChart,
        RefusalReason::UnknownModel,
    ] {
        assert!(
            refusals.contains_key(&reason),
            "no history triggers {reason}: {refusals:?}"
        );
    }
}
