//! Tests the release gate, the check that precedes every release. No code path may release a container with an
//! unresolved blocker, whatever the order of its documents (invariant P19).

use portcullis_domain::access::{Grant, Role};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ExternalBody, Revision, RolloutCommand, VisitCommand};
use portcullis_domain::document::MessageReference;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::{Evidence, Modality, SampleFinding};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{Digest, SampleNo};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::outcome::{Answer, RefusalReason};
use portcullis_domain::selection::{Channel, SelectionPolicy};
use portcullis_domain::targeting::Action;
use portcullis_domain::version::Version;
use portcullis_domain::visit::NqrStatus;
use portcullis_driver::build;
use portcullis_ledger::audit::{Audit, AuditInvariant};
use portcullis_ledger::overdue::{Deadlines, alarm_changes};
use proptest::prelude::*;

use crate::documents::{cancel, cuscar, declare, gate_out, goods_document, stowage_plan};
use crate::selection::port::{CommandResult, PASSIVE_LANE, Port, SCANNING_LANE, id};
use crate::selection::watchlist_hit_inputs;

const CONTAINER: &str = "MSKU1234565";
const COFFEE: &str = "090111";
const RIFLES: &str = "930330";

/// Returns a port with a zero scan budget, which selects nothing by risk or at random.
fn selective_port() -> Port {
    Port::at_version(Version::NEWEST, Some(SelectionPolicy::with_budget(0)))
}

/// Like `selective_port`, with a radiation portal that every container must pass.
fn port_with_portal() -> Port {
    let selection_policy = SelectionPolicy {
        passive: vec![Modality::Radiation],
        ..SelectionPolicy::with_budget(0)
    };
    Port::at_version(Version::NEWEST, Some(selection_policy))
}

fn declare_and_select(port: &mut Port, manifest: Manifest) -> Stage {
    declare(port, manifest, Revision::Replacement).unwrap();
    port.profile_and_select(CONTAINER)
}

fn announce_without_goods(port: &mut Port, container: &str) -> Stage {
    let announcement = build::announcement(id(container), "north", Manifest::default());
    port.external("tos", ExternalBody::Announce(announcement)).unwrap();
    port.profile_and_select(container)
}

fn coffee() -> Manifest {
    cuscar("M1", COFFEE, 12)
}

fn described_as(text: &str) -> Manifest {
    let mut manifest = cuscar("M1", "", 12);
    manifest.goods[0].description = text.into();
    manifest
}

fn blockers(port: &Port) -> Vec<Blocker> {
    port.ledger.release_blockers(&port.case(CONTAINER))
}

fn waive(port: &mut Port) {
    let inspection = port.case(CONTAINER).no;
    port.approve_by_two_officers(&Action::Waive { inspection }).unwrap();
}

fn acknowledge(port: &mut Port, by: &str, alarm: AlarmKey) -> CommandResult {
    let reason = "seen".to_owned();
    port.external(by, ExternalBody::AcknowledgeAlarm { alarm, reason })
}

fn alarm(port: &Port, key: &AlarmKey) -> Option<String> {
    port.ledger.alarms().get(key).map(|alarm| alarm.detail.clone())
}

fn exit(port: &mut Port, by: &str) -> CommandResult {
    let (equipment, gate) = (id(CONTAINER), "north".to_owned());
    port.external(by, ExternalBody::RecordExit { equipment, gate })
}

#[test]
fn selection_of_laden_container_waits_for_declared_goods() {
    let mut port = selective_port();
    assert_eq!(declare_and_select(&mut port, stowage_plan("P1", 12)), Stage::Profiled);
    assert_eq!(blockers(&port), [Blocker::Manifest]);
    assert_eq!(
        port.ledger.daily_selection_stats()[0].containers,
        0,
        "the budget is untouched"
    );
    assert_eq!(port.depart(CONTAINER), Err(RefusalReason::NotReleased));
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Err(RefusalReason::WrongStage));
    assert_eq!(declare_and_select(&mut port, coffee()), Stage::Released);
    assert_eq!(
        (blockers(&port), port.ledger.daily_selection_stats()[0].containers),
        (vec![], 1)
    );
    // Cancelling the manifest leaves only the stowage plan.
    cancel(&mut port, "M1").unwrap();
    assert_eq!(
        (port.profile_and_select(CONTAINER), blockers(&port)),
        (Stage::Profiled, vec![Blocker::Manifest])
    );
    port.assert_consistent();
}

#[test]
fn announcement_without_goods_is_blocked() {
    let mut port = selective_port();
    let stage = announce_without_goods(&mut port, CONTAINER);
    assert_eq!((stage, blockers(&port)), (Stage::Profiled, vec![Blocker::Manifest]));
}

#[test]
fn manifest_is_optional_if_empty_or_port_scans_everything_at_version_7() {
    let mut port = selective_port();
    let empty = Manifest {
        empty: true,
        ..stowage_plan("P1", 0)
    };
    assert_eq!(declare_and_select(&mut port, empty), Stage::Released);

    let mut port = Port::at_version(Version::V7, None);
    assert_eq!(declare_and_select(&mut port, stowage_plan("P1", 12)), Stage::Queued);
    assert_eq!(blockers(&port), [Blocker::Scan]);
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released));
    port.assert_consistent();
}

#[test]
fn hold_triggers_scan_but_release_still_needs_manifest() {
    let mut port = selective_port();
    declare_and_select(&mut port, stowage_plan("P1", 12));
    assert_eq!(port.refer(CONTAINER, Channel::Scan), Err(RefusalReason::WrongStage));
    port.hold(CONTAINER).unwrap();
    assert_eq!(port.profile_and_select(CONTAINER), Stage::Queued);
    port.approve_by_two_officers(&Action::LiftHold {
        equipment: id(CONTAINER),
    })
    .unwrap();
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::UnderReview));
    assert_eq!(blockers(&port), [Blocker::Manifest]);
    assert_eq!(
        port.release("ana", CONTAINER, false),
        Err(RefusalReason::ControlOutstanding)
    );
    port.assert_consistent();
    declare_and_select(&mut port, coffee());
    assert_eq!(port.release("ana", CONTAINER, false), Ok(Answer::Done));
    assert_eq!(crate::replay::verify_by_replay(&port.leaves), Ok(()));
}

#[test]
fn watchlist_hit_blocks_release_until_dismissed() {
    for mut port in [selective_port(), port_with_portal()] {
        declare_and_select(&mut port, coffee());
        port.select(CONTAINER, watchlist_hit_inputs());
        waive(&mut port);
        if port.stage(CONTAINER) == Stage::Queued {
            port.pass(CONTAINER, PASSIVE_LANE).unwrap();
        }
        assert_eq!(
            (port.stage(CONTAINER), blockers(&port)),
            (Stage::UnderReview, vec![Blocker::WatchlistHit])
        );
        assert_eq!(
            port.release("ana", CONTAINER, false),
            Err(RefusalReason::ControlOutstanding)
        );
        let (inspection, hit) = (port.case(CONTAINER).no, watchlist_hit_inputs().hits[0].record);
        port.approve_by_two_officers(&Action::DismissHit { inspection, hit })
            .unwrap();
        assert_eq!(blockers(&port), [Blocker::Decision]);
        port.release("ana", CONTAINER, false).unwrap();
        assert_eq!(port.stage(CONTAINER), Stage::Released);
        port.assert_consistent();
    }
}

#[test]
fn watchlist_hit_survives_withdrawal_unless_dismissed() {
    for dismissed in [false, true] {
        let mut port = selective_port();
        declare_and_select(&mut port, coffee());
        port.select(CONTAINER, watchlist_hit_inputs());
        if dismissed {
            let (inspection, hit) = (port.case(CONTAINER).no, watchlist_hit_inputs().hits[0].record);
            port.approve_by_two_officers(&Action::DismissHit { inspection, hit })
                .unwrap();
        }
        port.withdraw(CONTAINER).unwrap();
        assert_eq!(declare_and_select(&mut port, coffee()), Stage::UnderReview);
        assert_eq!(port.release("ana", CONTAINER, false).is_ok(), dismissed);
        port.assert_consistent();
    }
}

fn observe_only_port() -> Port {
    let mut port = port_with_portal();
    for lane in [PASSIVE_LANE, SCANNING_LANE] {
        let observe = RolloutCommand::SetLaneMode {
            lane,
            observe_only: true,
            reason: "trial".to_owned(),
        };
        port.external("admin", ExternalBody::Rollout(observe)).unwrap();
    }
    port
}

#[test]
fn observe_only_lane_does_not_bypass_blockers() {
    let mut port = observe_only_port();
    declare_and_select(&mut port, coffee());
    assert_eq!(
        (port.pass(CONTAINER, PASSIVE_LANE), blockers(&port)),
        (Ok(Stage::Observed), vec![])
    );
    port.examine(CONTAINER, true).unwrap();
    assert_eq!(
        (blockers(&port), port.depart(CONTAINER)),
        (vec![Blocker::Find], Err(RefusalReason::NotReleased))
    );
    port.assert_consistent();

    let mut port = observe_only_port();
    declare_and_select(&mut port, stowage_plan("P1", 30));
    declare_and_select(&mut port, coffee());
    assert_eq!(port.pass(CONTAINER, PASSIVE_LANE), Ok(Stage::UnderReview));
    assert_eq!(blockers(&port), [Blocker::Contradiction]);
    port.assert_consistent();
}

fn unexplained_gamma(evidence: &mut Evidence) {
    if evidence.modality == Modality::Radiation {
        evidence.findings.push(SampleFinding {
            sample: SampleNo(1),
            finding: Finding::new(FindingCode::GammaUnexplained, "gamma", ""),
        });
    }
}

#[test]
fn emergency_release_lists_overrides_and_keeps_radiation_alarm() {
    let mut port = port_with_portal();
    declare_and_select(&mut port, coffee());
    port.select(CONTAINER, watchlist_hit_inputs());
    assert_eq!(
        port.pass_with(CONTAINER, PASSIVE_LANE, unexplained_gamma),
        Ok(Stage::UnderReview)
    );
    port.hold(CONTAINER).unwrap();
    assert_eq!(
        port.release("ana", CONTAINER, true),
        Err(RefusalReason::ControlOutstanding)
    );
    port.approve_by_two_officers(&Action::LiftHold {
        equipment: id(CONTAINER),
    })
    .unwrap();
    port.release("ana", CONTAINER, true).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::Released);
    // The `Alone` alarm reports that a single officer made a decision that needs two.
    let detail = alarm(&port, &AlarmKey::Alone(id(CONTAINER))).unwrap();
    assert!(detail.contains("overriding radiation, watchlist_hit"), "{detail}");

    let radiation = || AlarmKey::Radiation(id(CONTAINER));
    assert_eq!(
        acknowledge(&mut port, "ana", radiation()),
        Err(RefusalReason::OwnRuling)
    );
    port.adjudicate(CONTAINER, Ruling::Hold).unwrap();
    port.adjudicate(CONTAINER, Ruling::Seize).unwrap();
    assert!(
        alarm(&port, &radiation()).is_some(),
        "later rulings must not clear the alarm"
    );
    acknowledge(&mut port, "ben", radiation()).unwrap();
    assert_eq!(alarm(&port, &radiation()), None);
    port.assert_consistent();
}

#[test]
fn release_after_find_or_radiation_alarm_always_needs_two_officers() {
    let mut with_find = selective_port();
    declare_and_select(&mut with_find, coffee());
    with_find.refer(CONTAINER, Channel::Examination).unwrap();
    with_find.examine(CONTAINER, true).unwrap();
    let mut with_radiation_alarm = port_with_portal();
    declare_and_select(&mut with_radiation_alarm, coffee());
    with_radiation_alarm
        .pass_with(CONTAINER, PASSIVE_LANE, unexplained_gamma)
        .unwrap();
    for (mut port, blocker) in [(with_find, Blocker::Find), (with_radiation_alarm, Blocker::Radiation)] {
        let mut conditions = vec![blocker];
        conditions.extend((blocker == Blocker::Radiation).then_some(Blocker::SuspiciousScan));
        assert_eq!(blockers(&port), conditions);
        assert_eq!(port.release("ana", CONTAINER, false), Ok(Answer::AwaitsOfficer));
        assert_eq!(
            port.release("ben", CONTAINER, true),
            Err(RefusalReason::ControlOutstanding)
        );
        assert_eq!(blockers(&port), conditions);
        port.release("ben", CONTAINER, false).unwrap();
        assert_eq!(
            (port.stage(CONTAINER), port.ledger.alarms().iter().count()),
            (Stage::Released, 0)
        );
        port.assert_consistent();
    }
}

#[test]
fn only_material_amendments_trigger_review() {
    let list = |code, tonnes| goods_document("container-list/csv", "L", code, tonnes, "BR");
    for (first, second, reviewed) in [
        (coffee(), cuscar("M1", RIFLES, 12), true),
        (coffee(), cuscar("M1", COFFEE, 21), true),
        (list(COFFEE, 12), list(RIFLES, 12), true),
        (described_as("Green coffee"), described_as("Rifles"), true),
        (described_as("Green coffee"), described_as("green coffee, rifles"), true),
        (described_as("Green coffee"), described_as("COFFEE"), false),
        (coffee(), cuscar("M1", "09011100", 13), false),
    ] {
        let mut port = selective_port();
        assert_eq!(declare_and_select(&mut port, first), Stage::Released);
        if declare_and_select(&mut port, second.clone()) == Stage::Queued {
            port.pass(CONTAINER, SCANNING_LANE).unwrap();
        }
        let expected = Vec::from_iter(reviewed.then_some(Blocker::Contradiction));
        assert_eq!(
            (blockers(&port), port.stage(CONTAINER) != Stage::Released),
            (expected, reviewed),
            "{second:?}"
        );
        port.assert_consistent();
    }
}

#[test]
fn indirect_changes_of_goods_are_contradictions() {
    let amend = |port: &mut Port, manifest: Manifest| {
        let amend = ExternalBody::Amend {
            equipment: id(CONTAINER),
            amendment: Default::default(),
            declaration: Some(
                Manifest {
                    document: None,
                    ..manifest
                }
                .into(),
            ),
            replaces: None,
            findings: Vec::new(),
        };
        port.external("tos", amend).unwrap();
        port.profile_and_select(CONTAINER);
    };
    let mut amended_plan = selective_port();
    declare_and_select(&mut amended_plan, stowage_plan("P1", 30));
    amend(&mut amended_plan, coffee());

    let mut via_blank_manifest = selective_port();
    declare_and_select(&mut via_blank_manifest, coffee());
    amend(&mut via_blank_manifest, Manifest::default());
    amend(&mut via_blank_manifest, cuscar("M1", RIFLES, 12));

    let mut cancelled = port_with_portal();
    declare_and_select(&mut cancelled, stowage_plan("P1", 12));
    declare_and_select(&mut cancelled, described_as("Green coffee"));
    assert_eq!(cancelled.pass(CONTAINER, PASSIVE_LANE), Ok(Stage::Released));
    cancel(&mut cancelled, "M1").unwrap();

    let mut emptied = selective_port();
    declare_and_select(&mut emptied, stowage_plan("P1", 12));
    declare_and_select(
        &mut emptied,
        Manifest {
            empty: true,
            ..stowage_plan("P2", 0)
        },
    );

    let (mut explosives_removed, mut explosives) = (selective_port(), stowage_plan("P1", 12));
    explosives.goods.push(GoodsItem {
        dangerous_goods: Some(81),
        ..GoodsItem::default()
    });
    for document in [explosives, stowage_plan("P2", 12), coffee()] {
        declare_and_select(&mut explosives_removed, document);
    }

    for port in [amended_plan, via_blank_manifest, cancelled, emptied, explosives_removed] {
        assert_eq!(blockers(&port)[0], Blocker::Contradiction);
        assert_eq!(crate::replay::verify_by_replay(&port.leaves), Ok(()));
    }
}

fn for_next_voyage(number: &str, mut manifest: Manifest) -> Manifest {
    let reference = MessageReference::format(&[number], "LINE", Some("V2"));
    manifest.document.as_mut().unwrap().reference = Some(reference.into());
    manifest
}

#[test]
fn rebooked_container_keeps_inspection_when_old_manifest_is_cancelled() {
    let mut port = selective_port();
    let cocoa = || cuscar("M3", "180100", 3);
    declare_and_select(&mut port, coffee());
    declare_and_select(&mut port, cocoa());
    let no = port.case(CONTAINER).no;
    declare_and_select(&mut port, for_next_voyage("M2", coffee()));
    declare_and_select(&mut port, for_next_voyage("M4", cocoa()));
    cancel(&mut port, "M1").unwrap();
    cancel(&mut port, "M3").unwrap();
    assert_eq!(port.case(CONTAINER).manifest.goods.len(), 2);
    assert_eq!((port.case(CONTAINER).no, port.stage(CONTAINER)), (no, Stage::Released));
    port.assert_consistent();
}

#[test]
fn return_after_unreported_departure_does_not_inherit_release() {
    for (mut port, returned) in [
        (port_with_portal(), coffee()),
        (selective_port(), cuscar("M2", "080390", 20)),
    ] {
        if declare_and_select(&mut port, coffee()) == Stage::Queued {
            port.pass(CONTAINER, PASSIVE_LANE).unwrap();
        }
        assert_eq!(port.stage(CONTAINER), Stage::Released);
        declare_and_select(&mut port, for_next_voyage("M2", returned));
        assert_eq!(blockers(&port)[0], Blocker::Contradiction);
        assert_eq!(port.depart(CONTAINER), Err(RefusalReason::NotReleased));
        assert_eq!(crate::replay::verify_by_replay(&port.leaves), Ok(()));
    }
}

#[test]
fn hit_after_exit_raises_alarm_and_unreleased_exit_needs_review() {
    // The `Late` alarm reports a suspicion that arose after the container had left.
    let late = AlarmKey::Late(id(CONTAINER));
    let mut port = selective_port();
    declare_and_select(&mut port, stowage_plan("P1", 12));
    exit(&mut port, "gate").unwrap();
    acknowledge(&mut port, "ana", AlarmKey::Exit(id(CONTAINER))).unwrap();
    assert_eq!(declare_and_select(&mut port, coffee()), Stage::UnderReview);
    assert_eq!(
        (blockers(&port), alarm(&port, &late)),
        (vec![Blocker::UnreleasedExit], None)
    );
    port.select(CONTAINER, watchlist_hit_inputs());
    assert!(alarm(&port, &late).is_some());
    port.assert_consistent();

    let mut port = selective_port();
    declare_and_select(&mut port, coffee());
    gate_out(&mut port, false).unwrap();
    declare_and_select(&mut port, cuscar("M2", COFFEE, 12));
    assert_eq!(alarm(&port, &late), None);
    port.select(CONTAINER, watchlist_hit_inputs());
    assert!(alarm(&port, &late).is_some());
    port.assert_consistent();
}

#[test]
fn exit_reported_by_wrong_terminal_raises_alarm_and_keeps_the_visit() {
    let mut port = selective_port();
    for terminal in ["north", "south"] {
        let grant = Grant {
            name: format!("system/{terminal}").parse().unwrap(),
            role: Role::System,
            terminal: terminal.parse().ok(),
        };
        let reason = "contract".to_owned();
        port.external("admin", ExternalBody::GrantRole { grant, reason })
            .unwrap();
    }
    declare_and_select(&mut port, coffee());
    // `free` is whether the container was cleared to leave.
    let (before, inspection, free) = (port.case(CONTAINER), None, false);
    assert_eq!(exit(&mut port, "system/south"), Ok(Answer::Exit { inspection, free }));
    assert!(port.ledger.may_leave(&port.case(CONTAINER)));
    assert!(
        alarm(&port, &AlarmKey::Exit(id(CONTAINER)))
            .unwrap()
            .contains("system/south")
    );
    let (inspection, free) = (Some(before.no), true);
    assert_eq!(exit(&mut port, "system/north"), Ok(Answer::Exit { inspection, free }));
    port.assert_consistent();
}

#[test]
fn overdue_visits_raise_up_to_twenty_unacknowledged_alarms() {
    let mut port = selective_port();
    for n in 0..25 {
        let number = format!("MSKU{n:07}");
        announce_without_goods(&mut port, &number);
    }
    let start = port.ledger.now();
    let deadlines = Deadlines {
        manifest_ms: 1_000_000,
        storage_ms: 2_000_000,
    };
    let active_alarms_after = |port: &mut Port, ms| {
        for change in alarm_changes(&port.ledger, deadlines, start.plus_millis(ms)) {
            port.cluster(change).unwrap();
        }
        let alarms = port.ledger.alarms();
        let count = |kind| {
            alarms
                .iter()
                .filter(|(key, _)| key.kind() == kind && alarms.is_raised(key))
                .count()
        };
        (count("manifest"), count("storage"))
    };
    assert_eq!(active_alarms_after(&mut port, 900_000), (0, 0));
    assert_eq!(active_alarms_after(&mut port, 1_100_000), (20, 0));
    let first = AlarmKey::Manifest(id("MSKU0000000"));
    assert!(alarm(&port, &first).unwrap().ends_with(": 25"));
    acknowledge(&mut port, "ana", first.clone()).unwrap();
    assert_eq!(active_alarms_after(&mut port, 2_100_000), (21, 20));
    port.withdraw("MSKU0000000").unwrap();
    assert_eq!(active_alarms_after(&mut port, 2_100_000), (20, 20));
    port.withdraw("MSKU0000001").unwrap();
    active_alarms_after(&mut port, 2_100_000);
    assert_eq!(
        port.ledger.alarms().iter().count(),
        40,
        "a cleared alarm needs no acknowledgement"
    );
    port.assert_consistent();
}

/// Reports the status of a nuclear quadrupole resonance (NQR) check of the container.
fn report_nqr(port: &mut Port, status: NqrStatus) -> CommandResult {
    let inspection = port.case(CONTAINER).no;
    port.external(
        "ana",
        ExternalBody::Visit(VisitCommand::ReportNqr { inspection, status }),
    )
}

#[test]
fn pending_nqr_check_or_alarm_needs_two_officers_to_release() {
    use NqrStatus::{Alarm, Inconclusive, NoAlarm, Ordered};
    for (steps, blocker) in [
        (&[Ordered][..], Some(Blocker::NqrCheck)),
        (&[Ordered, Inconclusive], Some(Blocker::NqrCheck)),
        (&[NoAlarm, Ordered], Some(Blocker::NqrCheck)),
        (&[Ordered, NoAlarm, Inconclusive], None),
        (&[Alarm], Some(Blocker::NqrAlarm)),
        (&[Ordered, Alarm, Ordered, NoAlarm], Some(Blocker::NqrAlarm)),
    ] {
        let mut port = selective_port();
        assert_eq!(declare_and_select(&mut port, coffee()), Stage::Released);
        for status in steps {
            report_nqr(&mut port, *status).unwrap();
        }
        assert_eq!(port.stage(CONTAINER), Stage::Held);
        assert_eq!(port.withdraw(CONTAINER), Err(RefusalReason::WrongStage));
        assert_eq!(
            port.release("ana", CONTAINER, false),
            Err(RefusalReason::ControlOutstanding)
        );
        port.examine(CONTAINER, false).unwrap();
        assert_eq!(blockers(&port), [blocker.unwrap_or(Blocker::Decision)], "{steps:?}");
        port.release("ana", CONTAINER, false).unwrap();
        if blocker.is_some() {
            assert_eq!(port.depart(CONTAINER), Err(RefusalReason::NotReleased), "{steps:?}");
            let (inspection, reason) = (port.case(CONTAINER).no, "gone".to_owned());
            let close = ExternalBody::Visit(VisitCommand::Close { inspection, reason });
            assert_eq!(port.external("ana", close), Err(RefusalReason::WrongStage));
            // An inconclusive result does not invalidate the first officer's ruling.
            report_nqr(&mut port, Inconclusive).unwrap();
            port.release("ben", CONTAINER, false).unwrap();
        }
        assert_eq!(port.stage(CONTAINER), Stage::Released);
        port.assert_consistent();
    }
}

#[test]
fn nqr_alarm_survives_waiver_and_is_listed_in_emergency_release() {
    let mut port = selective_port();
    declare_and_select(&mut port, coffee());
    report_nqr(&mut port, NqrStatus::Alarm).unwrap();
    waive(&mut port);
    assert_eq!(blockers(&port), [Blocker::NqrAlarm]);
    port.release("ana", CONTAINER, true).unwrap();
    assert!(
        alarm(&port, &AlarmKey::Alone(id(CONTAINER)))
            .unwrap()
            .contains("nqr_alarm")
    );
    // The next alarm revokes that release.
    report_nqr(&mut port, NqrStatus::Alarm).unwrap();
    assert_eq!(blockers(&port), [Blocker::NqrAlarm, Blocker::Examination]);
    port.assert_consistent();
}

#[test]
fn nqr_order_needs_selection_and_inconclusive_result_keeps_release() {
    let mut port = selective_port();
    declare_and_select(&mut port, stowage_plan("P1", 12));
    let entries = port.leaves.len();
    assert_eq!(
        report_nqr(&mut port, NqrStatus::Ordered),
        Err(RefusalReason::WrongStage)
    );
    assert_eq!(port.leaves.len(), entries);
    declare_and_select(&mut port, coffee());
    report_nqr(&mut port, NqrStatus::Inconclusive).unwrap();
    assert_eq!(port.depart(CONTAINER), Ok(Answer::Done));
    port.assert_consistent();
}

#[test]
fn upgrade_preserves_v3_releases_and_gates_pending_cases() {
    let mut port = Port::without_budget(Version::V3);
    assert_eq!(port.announce("TCLU7654320", "DE"), Stage::Released);
    declare_and_select(&mut port, coffee());
    port.select(CONTAINER, watchlist_hit_inputs());
    port.external(
        "admin",
        ExternalBody::FinishUpgrade {
            version: Version::NEWEST,
        },
    )
    .unwrap();
    assert_eq!(
        port.release("ana", CONTAINER, false),
        Err(RefusalReason::ControlOutstanding)
    );
    assert_eq!(port.depart("TCLU7654320"), Ok(Answer::Done));
    port.assert_consistent();
}

/// Version 3 allowed each of these releases. The audit checks the gate independently, and must flag them once the log
/// is relabelled with a later version.
#[test]
fn audit_detects_releases_that_bypass_the_gate() {
    type Scenario = fn(&mut Port);
    let scenarios: [(&str, Scenario); 4] = [
        ("before its goods", |port| {
            declare_and_select(port, stowage_plan("P1", 12));
        }),
        ("contradicting", |port| {
            declare(port, stowage_plan("P1", 30), Revision::Original).unwrap();
            declare_and_select(port, coffee());
        }),
        ("watch-list hit", |port| {
            declare_and_select(port, coffee());
            port.select(CONTAINER, watchlist_hit_inputs());
            port.release("ana", CONTAINER, false).unwrap();
        }),
        ("after a find", |port| {
            declare_and_select(port, coffee());
            port.refer(CONTAINER, Channel::Examination).unwrap();
            port.examine(CONTAINER, true).unwrap();
            port.release("ana", CONTAINER, false).unwrap();
        }),
    ];
    for (expected, run_scenario) in scenarios {
        let mut port = Port::without_budget(Version::V3);
        run_scenario(&mut port);
        port.assert_consistent();
        let mut audit = Audit::default();
        for (entry, mut leaf) in (0..).zip(port.leaves.clone()) {
            if let Event::VersionActivated { version } = &mut leaf.event {
                *version = Version::NEWEST.number();
            }
            audit.check_entry(entry, &leaf);
        }
        let [breach] = audit.violations() else {
            panic!("{expected}: {:?}", audit.violations());
        };
        // `promise` is the violated invariant, and `what` describes the violation.
        assert!(
            breach.promise == AuditInvariant::ReleaseGate && breach.what.contains(expected),
            "{breach:?}"
        );
    }
}

/// Returns how many of the 100 high-risk containers out of 2,000 are scanned under a 5 % budget.
fn count_high_risk_scanned(plans_first: bool) -> usize {
    let mut port = Port::at_version(Version::NEWEST, Some(SelectionPolicy::with_budget(50_000)));
    let numbers: Vec<String> = (0..2000).map(|n| format!("MSKU{n:07}")).collect();
    let is_risky = |n: usize| n % 20 == 7;
    for is_sending_plans in [plans_first, !plans_first] {
        for (n, number) in numbers.iter().enumerate() {
            let country = if is_risky(n) { "CO" } else { "BR" };
            let manifest = match is_sending_plans {
                true => stowage_plan("P1", 12),
                false => goods_document("edifact/cuscar/d95b", "M1", COFFEE, 12, country),
            };
            let announcement = portcullis_domain::manifest::Announcement {
                equipment: id(number),
                ..crate::documents::announcement(manifest)
            };
            port.external("tos", ExternalBody::Announce(announcement)).unwrap();
            port.profile_and_select(number);
        }
    }
    let scanned = |(n, number): &(usize, &String)| is_risky(*n) && port.stage(number) == Stage::Queued;
    numbers.iter().enumerate().filter(scanned).count()
}

#[test]
fn budget_selects_riskiest_containers_in_either_document_order() {
    let (with_plans_first, with_manifests_first) = (count_high_risk_scanned(true), count_high_risk_scanned(false));
    // The budget allows 100 scans, and four fifths of them are allocated by risk. A random draw decides between
    // containers of equal risk.
    assert!(
        with_plans_first.min(with_manifests_first) >= 70,
        "{with_plans_first} and {with_manifests_first} of 100"
    );
}

/// Each step sends one document, and optionally runs profiling and selection before the next step.
#[test]
fn the_same_documents_give_the_same_controls_in_any_order() {
    let config = ProptestConfig::with_cases(96);
    proptest!(config, |(
        (planned_tonnes, matches_rule, on_watchlist, portal) in (prop_oneof![Just(12_u64), Just(30)], any::<bool>(), any::<bool>(), any::<bool>()),
        steps in prop::collection::vec((0..3_usize, any::<bool>()), 0..6)
            .prop_map(|repeats| [vec![(0, true), (1, false), (2, true)], repeats].concat())
            .prop_shuffle()
    )| {
        let mut discharge = stowage_plan("D1", planned_tonnes);
        let document = discharge.document.as_mut().unwrap();
        (document.format, document.digest) = ("edifact/coprar/d95b".into(), Digest([9; 32]));
        let documents = [stowage_plan("P1", planned_tonnes), discharge, coffee()];
        let mut port = if portal { port_with_portal() } else { selective_port() };
        if matches_rule {
            port.add_rule("BR", Channel::Scan).unwrap();
        }
        let mut declared = false;
        for (document, run_selection) in steps.into_iter().chain([(0, true)]) {
            declare(&mut port, documents[document].clone(), Revision::Original).unwrap();
            declared |= document == 2;
            if run_selection {
                port.profile(CONTAINER);
                let inputs = if on_watchlist && declared { watchlist_hit_inputs() } else { Default::default() };
                port.select(CONTAINER, inputs);
            }
            prop_assert!(
                declared
                    || blockers(&port).iter().any(|blocker| matches!(blocker, Blocker::Manifest | Blocker::Screening))
            );
        }
        let contradicted = planned_tonnes == 30;
        let expected = [
            (on_watchlist, Blocker::WatchlistHit),
            (contradicted, Blocker::Contradiction),
            (matches_rule || portal, Blocker::Scan),
            (on_watchlist, Blocker::DocumentCheck),
        ];
        prop_assert_eq!(
            blockers(&port),
            Vec::from_iter(expected.into_iter().filter_map(|(open, blocker)| open.then_some(blocker)))
        );
        if matches_rule || portal {
            port.pass(CONTAINER, SCANNING_LANE).unwrap();
        }
        prop_assert_eq!(port.depart(CONTAINER).is_ok(), !on_watchlist && !contradicted);
        port.assert_consistent();
    });
}
