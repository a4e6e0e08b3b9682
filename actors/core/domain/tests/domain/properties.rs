//! Property tests of the ledger's and fusion's invariants over generated command histories.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::command::{Command, CommandBody};
use portcullis_domain::drift::ChartKey;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::fusion::FusionCase;
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::inspection::Stage;
use portcullis_domain::merkle::{leaf_hash, root_of};
use portcullis_domain::outcome::{Applied, Outcome, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::rebuilding::rebuild;
use portcullis_ledger::audit::{Audit, AuditInvariant};
use portcullis_ledger::{Ledger, RESPONSE_RETENTION_MS};
use proptest::prelude::*;

use crate::history::{History, histories};
use crate::snapshot_fields::SnapshotFields;

fn config_with_cases(count: u32) -> ProptestConfig {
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
    #![proptest_config(config_with_cases(128))]

    #[test]
    fn resuming_from_snapshot_matches_uninterrupted_run(
        history in histories(160), snapshot_index in any::<prop::sample::Index>(),
    ) {
        let snapshot_index = snapshot_index.index(history.transitions.len());
        let bytes = to_bytes(&history.transitions[snapshot_index].after);
        let mut ledger: Ledger = from_bytes(&bytes).unwrap();
        prop_assert_eq!(&ledger, &history.transitions[snapshot_index].after);
        prop_assert_eq!(&to_bytes(&ledger), &bytes);
        for transition in &history.transitions[snapshot_index + 1..] {
            prop_assert_eq!(&ledger.apply(transition.command.clone()), &transition.result);
        }
        let final_ledger = history.final_ledger();
        prop_assert_eq!(ledger.log().root(), final_ledger.log().root());
        prop_assert_eq!(to_bytes(&ledger), to_bytes(&final_ledger));
        prop_assert_eq!(ledger, final_ledger);
    }

    #[test]
    fn decoded_commands_produce_the_same_ledger(history in histories(160)) {
        let mut ledger = Ledger::new();
        for command in history.commands() {
            let decoded: Command = from_bytes(&to_bytes(command)).unwrap();
            prop_assert_eq!(&decoded, command);
            ledger.apply(decoded);
        }
        prop_assert_eq!(ledger, history.final_ledger());
    }

    #[test]
    fn batch_apply_matches_sequential_apply(
        history in histories(160), batch_sizes in prop::collection::vec(1usize..20, 1..8),
    ) {
        let mut ledger = Ledger::new();
        let mut transitions = history.transitions.iter();
        for count in batch_sizes.into_iter().cycle() {
            let batch: Vec<_> = transitions.by_ref().take(count).collect();
            if batch.is_empty() {
                break;
            }
            let commands = batch.iter().map(|transition| transition.command.clone()).collect();
            let (outcomes, leaves) = ledger.apply_all(commands);
            prop_assert!(outcomes.iter().eq(batch.iter().map(|transition| &transition.result.outcome)));
            let sequential = batch.iter().flat_map(|transition| transition.result.clone().into_entries());
            prop_assert!(leaves.iter().eq(sequential.map(|entry| entry.bytes)));
        }
        prop_assert_eq!(ledger, history.final_ledger());
    }

    #[test]
    fn replaying_the_log_rebuilds_the_state(history in histories(160)) {
        let leaves = history.leaves();
        let final_ledger = history.final_ledger();
        prop_assert_eq!(leaves.len() as u64, final_ledger.log().size());
        prop_assert_eq!(root_of(leaves.iter().map(|bytes| leaf_hash(bytes))), final_ledger.log().root());
        for bytes in &leaves {
            prop_assert_eq!(&leaf(bytes).bytes(), bytes);
        }
        let rebuilt = SnapshotFields::from_ledger(&replayed(&leaves));
        prop_assert_eq!(rebuilt.replayable, SnapshotFields::from_ledger(&final_ledger).replayable);
    }

    #[test]
    fn audit_passes_from_any_entry_and_detects_duplicate_conclusion(
        history in histories(200), from in any::<prop::sample::Index>(),
    ) {
        let leaves: Vec<Leaf> = history.leaves().iter().map(|bytes| leaf(bytes)).collect();
        for from in [0, from.index(leaves.len())] {
            let mut audit = Audit::default();
            for (entry, leaf) in (0..).zip(&leaves).skip(from) {
                audit.check_entry(entry, leaf);
            }
            prop_assert_eq!(audit.violations(), []);
            if let Some(duplicate) = leaves[from..].iter().find(|leaf| leaf.event.kind() == "concluded") {
                audit.check_entry(leaves.len() as u64, duplicate);
                // `promise` is the violated invariant.
                prop_assert_eq!(audit.violations()[0].promise, AuditInvariant::OneConclusion);
            }
        }
    }

    #[test]
    fn conclusions_are_unique_and_immutable(history in histories(200)) {
        let mut concluded = BTreeSet::new();
        for bytes in history.leaves() {
            if let Event::Concluded { inspection, .. } = leaf(&bytes).event {
                prop_assert!(concluded.insert(inspection), "{inspection} was concluded twice");
            }
        }
        for transition in &history.transitions {
            for case in transition.before.inspections_from(InspectionNo(0)) {
                if let (Some(conclusion), Some(updated)) = (&case.conclusion, transition.after.inspection(case.no)) {
                    prop_assert_eq!(updated.conclusion.as_ref(), Some(conclusion));
                }
            }
        }
    }

    #[test]
    fn retried_request_returns_original_response_or_expires(history in histories(200)) {
        let mut first_attempts: BTreeMap<_, (Vec<u8>, Outcome, u64)> = BTreeMap::new();
        // The closing time of each inspection.
        let mut closed_at: BTreeMap<InspectionNo, u64> = BTreeMap::new();
        for transition in &history.transitions {
            let now = transition.after.now().0;
            let entries = transition.result.clone().into_entries();
            closed_at.extend(entries.filter_map(|entry| Some((entry.leaf().event.closed_inspection()?, now))));
            let CommandBody::External(command) = &transition.command.body else { continue };
            let key = (command.source.clone(), command.request.clone());
            let body = to_bytes(&command.body);
            let answer = &transition.result.outcome;
            if answer.refusal().map(|refusal| refusal.reason) == Some(RefusalReason::VersionNotActive) {
                // `VersionNotActive` refusals are not cached as the request's response.
                prop_assert!(!first_attempts.contains_key(&key));
                continue;
            }
            let Some((first_body, first_outcome, at)) = first_attempts.get(&key) else {
                first_attempts.insert(key, (body, answer.clone(), now));
                continue;
            };
            prop_assert_eq!(first_body, &body);
            prop_assert!(transition.result.entry.is_none(), "a repeated request had an effect");
            let ttl_start = match first_outcome {
                Outcome::Applied(Applied { answer, .. }) => match answer.announced() {
                    Some((inspection, _)) => closed_at.get(&inspection).copied(),
                    None => Some(*at),
                },
                _ => Some(*at),
            };
            let expired = answer.refusal().map(|refusal| refusal.reason) == Some(RefusalReason::RequestExpired);
            match ttl_start {
                // Eviction may be late, but never early.
                Some(from) if now - from > RESPONSE_RETENTION_MS => prop_assert!(expired || answer == first_outcome),
                _ => prop_assert_eq!(first_outcome, answer),
            }
        }
    }

    #[test]
    fn lane_state_and_container_stages_are_consistent(history in histories(200)) {
        for transition in &history.transitions {
            let ledger = &transition.after;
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
    fn fenced_actor_commands_have_no_effect(history in histories(200)) {
        for transition in &history.transitions {
            let CommandBody::Actor(command) = &transition.command.body else { continue };
            let placement = transition.before.placement(&command.key);
            if placement.is_some_and(|placement| placement.live && placement.epoch == command.epoch) {
                continue;
            }
            let reason = transition.result.outcome.refusal().map(|refusal| refusal.reason);
            // The version check runs before fencing.
            let needs_upgrade = transition.command.body.required_version().number() > transition.before.version().max(1);
            let refusal = if needs_upgrade { RefusalReason::VersionNotActive } else { RefusalReason::Fenced };
            prop_assert_eq!(reason, Some(refusal));
            let (before, after) = (SnapshotFields::from_ledger(&transition.before), SnapshotFields::from_ledger(&transition.after));
            prop_assert_eq!(after.fenced_count, before.fenced_count + u64::from(!needs_upgrade));
            prop_assert_eq!(after.replayable, before.replayable);
            prop_assert_eq!(after.sequences, before.sequences);
            prop_assert_eq!(after.personal, before.personal);
            prop_assert_eq!(after.sealed_rulings, before.sealed_rulings);
            prop_assert_eq!(after.models, before.models);
        }
    }

    #[test]
    fn unlogged_commands_change_only_counters_time_and_response_caches(history in histories(160)) {
        for transition in &history.transitions {
            if transition.result.entry.is_some() {
                continue;
            }
            let (before, after) = (SnapshotFields::from_ledger(&transition.before), SnapshotFields::from_ledger(&transition.after));
            prop_assert_eq!(after.replayable, before.replayable);
            prop_assert_eq!(after.personal, before.personal);
            prop_assert_eq!(after.sealed_rulings, before.sealed_rulings);
            prop_assert_eq!(after.models, before.models);
            let fenced = transition
                .result
                .outcome
                .refusal()
                .is_some_and(|refusal| refusal.reason == RefusalReason::Fenced);
            prop_assert_eq!(after.fenced_count, before.fenced_count + u64::from(fenced));
            match &transition.command.body {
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
    fn cached_responses_are_evicted_only_after_their_ttl(history in histories(160)) {
        for transition in &history.transitions {
            let (before, after) = (SnapshotFields::from_ledger(&transition.before), SnapshotFields::from_ledger(&transition.after));
            let expiry_cutoff = after.now.0.saturating_sub(RESPONSE_RETENTION_MS);
            // Each command evicts at most the 64 oldest responses.
            let old = before.response_expiry_queue.iter().filter(|(at, _)| at.0 < expiry_cutoff).take(64);
            let evicted: BTreeSet<_> = old.map(|(_, key)| *key).collect();
            for (key, answer) in &before.responses {
                prop_assert_eq!(after.responses.get(key), (!evicted.contains(key)).then_some(answer));
            }
            let expired: BTreeSet<_> = before.expired_requests.keys().copied().chain(evicted).collect();
            prop_assert_eq!(after.expired_requests.keys().copied().collect::<BTreeSet<_>>(), expired);
            prop_assert!(after.response_expiry_queue.is_sorted_by_key(|(at, _)| *at));
        }
    }

    #[test]
    fn a_closed_inspection_is_rebuilt_from_its_log_entries_byte_for_byte(history in histories(200)) {
        let mut entries_by_case: BTreeMap<InspectionNo, Vec<(EntryNo, Leaf)>> = BTreeMap::new();
        let mut departure_count = 0;
        for transition in &history.transitions {
            let Some(entry) = &transition.result.entry else { continue };
            let leaf = entry.leaf();
            if let Event::Departed { inspection, .. } | Event::Withdrawn { inspection, .. } = &leaf.event {
                let withdrawn = matches!(leaf.event, Event::Withdrawn { .. });
                let before_closing = transition.before.inspection(*inspection).expect("it was open");
                let rebuilt = rebuild(entries_by_case[inspection].clone()).unwrap();
                prop_assert_eq!(to_bytes(&rebuilt), to_bytes(before_closing));
                entries_by_case.get_mut(inspection).unwrap().push((entry.no, leaf.clone()));
                let rebuilt = rebuild(entries_by_case[inspection].clone()).unwrap();
                let mut departed = (**before_closing).clone();
                departed.version = leaf.number;
                departed.stage = if withdrawn { Stage::Withdrawn } else { Stage::Departed };
                departed.departed_at = (!withdrawn).then_some(leaf.at);
                // Closing a case discards any ruling that awaits a second officer (`awaited`). It also resets the
                // record of the last command that changed the case's facts (`facts`).
                (departed.attention.awaited, departed.attention.facts) = (None, None);
                prop_assert_eq!(rebuilt, departed);
                prop_assert!(transition.after.inspection(*inspection).is_none());
                prop_assert!(transition.after.legacy_parties(*inspection).is_empty());
                departure_count += u64::from(!withdrawn);
                continue;
            }
            for entry in transition.result.clone().into_entries() {
                for no in entry.leaf().event.subjects().inspections {
                    entries_by_case.entry(no).or_default().push((entry.no, entry.leaf()));
                }
                if let Event::VisitClosed { inspection, .. } = entry.leaf().event {
                    prop_assert_eq!(rebuild(entries_by_case[&inspection].clone()).unwrap().stage, Stage::Departed);
                    prop_assert!(transition.after.inspection(inspection).is_none());
                    departure_count += 1;
                }
            }
        }
        prop_assert_eq!(history.final_ledger().closed_count(), departure_count);
    }

    #[test]
    fn rebuild_rejects_inconsistent_entries_without_panicking(
        history in histories(120), pick in prop::collection::vec(any::<prop::sample::Index>(), 0..6),
    ) {
        let leaves = history.leaves();
        let picked: Vec<_> = pick
            .iter()
            .map(|index| index.index(leaves.len()))
            .map(|at| (EntryNo(at as u64), leaf(&leaves[at])))
            .collect();
        let ascending = picked.is_sorted_by(|(previous, _), (next, _)| previous < next);
        if let Ok(case) = rebuild(picked.clone()) {
            let starts_with_announcement = matches!(picked[0].1.event, Event::Announced { .. });
            prop_assert!(ascending && starts_with_announcement);
            prop_assert!(picked.iter().all(|(_, leaf)| leaf.event.subjects().inspections.contains(&case.no)));
        }
    }

    #[test]
    fn command_numbers_are_consecutive_and_time_is_monotonic(history in histories(160)) {
        let mut last: Option<Leaf> = None;
        for transition in &history.transitions {
            // A command can append `reported` and `visit_closed` entries after its main entry. Each of these follow-up
            // entries uses a command number of its own.
            let mut entries = Vec::from_iter(transition.result.clone().into_entries());
            let mut follow_ups = 0;
            while let Some(follow_up) = entries.pop_if(|last| matches!(last.leaf().event.kind(), "reported" | "visit_closed")) {
                prop_assert_eq!(follow_up.leaf().number.0 + follow_ups, transition.after.last_command_no().0);
                follow_ups += 1;
            }
            prop_assert_eq!(transition.after.last_command_no().0, transition.before.last_command_no().0 + 1 + follow_ups);
            prop_assert_eq!(transition.after.now(), transition.before.now().max(transition.command.at));
            let Some((entry, alarms)) = entries.split_first() else {
                prop_assert_eq!(transition.after.log() == transition.before.log(), follow_ups == 0);
                continue;
            };
            prop_assert_eq!(entry.no.0, transition.before.log().size());
            prop_assert_eq!(transition.after.log().size(), entry.no.0 + 1 + transition.result.alarms.len() as u64);
            let leaf = entry.leaf();
            prop_assert_eq!(leaf.number.0 + follow_ups, transition.after.last_command_no().0);
            prop_assert_eq!(leaf.at, transition.after.now());
            if let Some(last) = &last {
                prop_assert!(last.number < leaf.number && last.at <= leaf.at);
            }
            let Outcome::Applied(applied) = &transition.result.outcome else {
                return Err(TestCaseError::fail("a refused command appended a leaf"));
            };
            prop_assert_eq!(applied.entry, Some(entry.no));
            // Drift alarms follow their conclusion and share its command number. No other entries share a number.
            for (next, alarm) in (entry.no.0 + 1..).zip(alarms) {
                let alarm_leaf = alarm.leaf();
                prop_assert_eq!(alarm.no.0, next);
                prop_assert_eq!((alarm_leaf.number, alarm_leaf.at), (leaf.number, leaf.at));
                prop_assert_eq!((leaf.event.kind(), alarm_leaf.event.kind()), ("concluded", "drift_alarmed"));
            }
            last = Some(leaf);
        }
    }

    #[test]
    fn conclusions_are_reproducible_from_the_log(history in histories(200)) {
        let leaves: Vec<_> = history.leaves().iter().map(|bytes| leaf(bytes)).collect();
        prop_assert_eq!(crate::replay::verify_by_replay(&leaves), Ok(()));
        let mut auditor = Ledger::new();
        for bytes in history.leaves() {
            let leaf = leaf(&bytes);
            if let Event::Concluded { inspection, policy, evidence, verdict, .. } = &leaf.event {
                let case = auditor.inspection(*inspection).expect("it was announced in the log");
                let (active, _) = auditor.policy().expect("a policy is in the log");
                prop_assert_eq!(*policy, active);
                prop_assert_eq!(evidence, &case.evidence_set());
                let active_policy = auditor.policy_by_digest(policy).expect("the policy is in the log");
                let mut derived = auditor.fusion_rule().judge(active_policy, &FusionCase {
                    manifest: &case.manifest,
                    evidence: &case.evidence_at(evidence),
                    passes: case.passes.0,
                    now: leaf.at,
                    adrift: &auditor.drift_charts().drifting(),
                    findings: &case.findings,
                });
                // Gaps come from the lane's devices, not from fusion.
                derived.gaps.clone_from(&verdict.gaps);
                prop_assert_eq!(&derived, &verdict.without_outstanding_controls());
                let is_blocked = case.findings.iter()
                    .any(|item| matches!(item.code.as_str(), "LEFT_UNRELEASED" | "TEXT_UNREAD" | "PLAN_DIFFERS"));
                prop_assert_eq!(derived != *verdict, is_blocked && derived.tier == Tier::Release, "the release gate");
                if verdict.tier == Tier::Release {
                    for chart in auditor.drift_charts().drifting() {
                        let uses_device = case.evidence_at(evidence).iter().any(|item| {
                            item.step_at(verdict.at_sample).is_some()
                                && item.readings.as_ref()
                                    .is_some_and(|range| ChartKey::Device(range.device.clone()) == chart)
                        });
                        prop_assert!(!uses_device && matches!(chart, ChartKey::Device(_)), "released despite drift in {chart}");
                    }
                    for required in portcullis_domain::fusion::applicable_requirements(active_policy, &case.manifest) {
                        let seen = case.evidence_at(evidence).iter().any(|item| item.modality == required.modality);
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
    fn polling_changed_since_misses_no_update(
        history in histories(160), poll_interval in 1_usize..20,
    ) {
        let mut seen: BTreeMap<InspectionNo, _> = BTreeMap::new();
        let mut cursor = Ledger::new().last_command_no();
        let polls = history.transitions.iter().skip(poll_interval).step_by(poll_interval).chain(history.transitions.last());
        for transition in polls {
            for case in transition.after.changed_since(cursor) {
                seen.insert(case.no, case.clone());
            }
            seen.retain(|no, _| transition.after.inspection(*no).is_some());
            cursor = transition.after.last_command_no();
        }
        let all: Vec<_> = history.final_ledger().inspections_from(InspectionNo(0)).cloned().collect();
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
        for transition in &history.transitions {
            for entry in transition.result.clone().into_entries() {
                *events.entry(entry.leaf().event.kind()).or_insert(0) += 1;
            }
            if let Some(refusal) = transition.result.outcome.refusal() {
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
