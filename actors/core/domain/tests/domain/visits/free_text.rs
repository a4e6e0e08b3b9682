//! Tests that rules read facts: no sentence in a gate's name or in a reason changes a decision.

use portcullis_domain::codec::from_bytes;
use portcullis_domain::report::ReportKind::GateOut;
use portcullis_domain::targeting::Action;

use super::reports::{move_report, port_with_import, report_command, with_move_time};
use super::*;

fn exit_through(port: &mut Port, container: &str, gate: &str) -> CommandResult {
    let (equipment, gate) = (id(container), gate.to_owned());
    port.external("gate", ExternalBody::RecordExit { equipment, gate })
}

fn exit_count(port: &Port) -> usize {
    let is_exit = |leaf: &&Leaf| matches!(leaf.event, Event::LeftUnreleased { .. });
    port.leaves.iter().filter(is_exit).count()
}

fn port_with_review(version: Version) -> Port {
    let mut port = port_without_scan_budget(version);
    send(&mut port, CONTAINER, manifest("1"));
    port.refer(CONTAINER, Channel::Scan).unwrap();
    port.pass(CONTAINER, SCANNING_LANE).unwrap();
    assert_eq!(send(&mut port, CONTAINER, stowage_plan("P", 20)), Stage::UnderReview);
    port
}

#[test]
fn an_exit_spends_the_release_whatever_its_gate_is_called() {
    let mut port = port_with_review(Version::NEWEST);
    exit_through(&mut port, CONTAINER, "(not reported; guard saw it)").unwrap();
    port.release_fully(CONTAINER);
    let second = exit_through(&mut port, CONTAINER, "north");
    assert!(matches!(second, Ok(Answer::Exit { free: false, .. })), "{second:?}");
    port.assert_consistent();
}

#[test]
fn only_a_recent_exit_through_the_same_gate_is_a_duplicate() {
    // The second container has no inspection.
    for container in [CONTAINER, CONTAINER_2] {
        let mut port = port_with_review(Version::NEWEST);
        let reports = [
            (0, "north"),
            (0, "north"),
            (0, "south"),
            (0, "north"),
            (0, ""),
            (0, ""),
            (2, "south"),
        ];
        let counts = reports.map(|(hours, gate)| {
            port.wait(hours * HOUR_MS);
            exit_through(&mut port, container, gate).unwrap();
            exit_count(&port)
        });
        assert_eq!(counts, [1, 1, 2, 2, 3, 3, 4]);
        port.assert_consistent();
    }
}

#[test]
fn each_exit_after_an_ended_visit_renews_the_alarm() {
    let mut port = port_with_import(Version::NEWEST);
    for _ in 0..3 {
        port.wait(DAY_MS);
        let report = with_move_time(port.now, move_report());
        port.external("tos", report_command(CONTAINER, "north", GateOut, report))
            .unwrap();
    }
    let alarm = port.ledger.alarms().get(&AlarmKey::Exit(id(CONTAINER))).unwrap();
    assert_eq!(alarm.times, 2);
}

#[test]
fn an_upgrade_keeps_old_causes_and_types_new_ones() {
    let mut port = port_with_review(Version::V6);
    exit_through(&mut port, CONTAINER, "north").unwrap();
    port.depart(CONTAINER).unwrap_err();
    port.assert_consistent();

    port.external("admin", ExternalBody::FinishUpgrade { version: Version::V7 })
        .unwrap();
    exit_through(&mut port, CONTAINER, "south").unwrap();
    let alarm = port.ledger.alarms().get(&AlarmKey::Exit(id(CONTAINER))).unwrap();
    let subject = format!("{CONTAINER} ({})", port.case(CONTAINER).no);
    assert_eq!(
        alarm.detail,
        format!(
            "{subject} left while under review; gate south. Earlier: {subject} left and is under_review; gate north"
        )
    );
    assert_eq!(from_bytes(&to_bytes(alarm)).as_ref(), Ok(alarm));
    // The old cause has no time, so its exit is recorded once more.
    for _ in 0..3 {
        exit_through(&mut port, CONTAINER, "north").unwrap();
    }
    assert_eq!(exit_count(&port), 3);
    port.assert_consistent();
}

#[test]
fn a_flood_of_exits_hides_neither_the_first_nor_the_last() {
    let mut port = port_with_review(Version::NEWEST);
    for gate in 0..300 {
        exit_through(&mut port, CONTAINER, &format!("<{gate}>")).unwrap();
    }
    let alarm = port.ledger.alarms().get(&AlarmKey::Exit(id(CONTAINER))).unwrap();
    assert!(alarm.detail.contains("<299>. Earlier: (more in the log)") && alarm.detail.ends_with("<0>"));
    assert!(to_bytes(alarm).len() < 3000);
    assert_eq!((exit_count(&port), port.case(CONTAINER).findings.len()), (300, 200));
}

/// Returns the catalogues' sentences, old and new, whose ids start with one of `prefixes`.
fn sentences(prefixes: &[&str]) -> Vec<String> {
    let files = [
        include_str!("../../../texts/en/visits.ftl"),
        include_str!("../../../texts/en/control.ftl"),
        include_str!("../../../texts/legacy/visits.ftl"),
        include_str!("../../../texts/legacy/control.ftl"),
    ];
    let entries = files
        .into_iter()
        .flat_map(str::lines)
        .filter_map(|line| line.split_once(" = "));
    let entries = entries.filter(|(id, _)| prefixes.iter().any(|prefix| id.starts_with(prefix)));
    let texts = entries.map(|(_, text)| text.replace("{ $container }", CONTAINER));
    texts.chain(["seizure reversed: in error".to_owned()]).collect()
}

const STEP_KINDS: u8 = 12;

/// Runs a story whose gates and reasons are `texts`. Returns everything that was decided after each step.
fn decisions(version: Version, steps: &[(u8, usize)], texts: &[String]) -> Vec<String> {
    let mut port = port_with_review(version);
    let inspection = port.case(CONTAINER).no;
    let run = |&(kind, text): &(u8, usize)| {
        let reason = texts[text].clone();
        let alarm = AlarmKey::Exit(id(CONTAINER));
        let result = match kind {
            0..=2 => exit_through(&mut port, CONTAINER, &reason),
            3 => exit_through(&mut port, CONTAINER_2, &reason),
            4..=7 => {
                let ruling = [Ruling::Release, Ruling::Release, Ruling::Hold, Ruling::Seize][usize::from(kind - 4)];
                port.external(
                    "ana",
                    ExternalBody::Adjudicate {
                        inspection,
                        ruling,
                        reason,
                    },
                )
            }
            8 => port.external("sam", ExternalBody::AcknowledgeAlarm { alarm, reason }),
            9 => port.external("sam", ExternalBody::AuthorizeRemoval { inspection, reason }),
            10 => {
                let action = Action::ReverseSeizure { inspection };
                port.approve("eva", &action).and_then(|_| port.approve("finn", &action))
            }
            _ => {
                port.wait(2 * HOUR_MS);
                Ok(Answer::Done)
            }
        };
        let case = port.rebuild_from_log(inspection);
        let reversals = Vec::from_iter((0..case.adjudications.len()).map(|index| case.is_seizure_reversal(index)));
        let events = Vec::from_iter(port.leaves.iter().map(|leaf| leaf.event.kind()));
        let alarms = Vec::from_iter(port.ledger.alarms().iter().map(|(key, alarm)| (key, alarm.times)));
        let gate = port
            .ledger
            .open_inspection(&id(CONTAINER))
            .map(|_| blockers(&port, CONTAINER));
        format!("{:?}", (result, case.stage, gate, reversals, alarms, events))
    };
    steps.iter().map(run).collect()
}

fn texts_change_a_decision(version: Version, steps: &[(u8, usize)], texts: &[String]) -> bool {
    let neutral = ["first", "second", "third"].map(str::to_owned);
    decisions(version, steps, texts) != decisions(version, steps, &neutral)
}

#[test]
fn the_comparison_finds_the_fault_of_version_6() {
    let texts = sentences(&["gate-unreported"]);
    assert!(texts_change_a_decision(Version::V6, &[(0, 0), (4, 0)], &texts));
}

proptest! {
    #[test]
    fn the_products_own_sentences_change_no_decision(
        steps in prop::collection::vec((0..STEP_KINDS, 0..3_usize), 1..10),
        texts in [&["gate-"][..], &["exit-", "left-", "alarm-"], &[""]].map(|prefixes| prop::sample::select(sentences(prefixes))),
    ) {
        prop_assume!(BTreeSet::from_iter(&texts).len() == texts.len());
        prop_assert!(!texts_change_a_decision(Version::NEWEST, &steps, &texts));
    }
}
