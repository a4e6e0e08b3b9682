//! The release gate (P19): no code path releases a container with an unresolved blocker, regardless of the order of its
//! documents.

use macro_rules_attribute::apply;
use portcullis_domain::access::{Grant, Role};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::audit::{Audit, Promise};
use portcullis_domain::command::{ExternalBody, Revision, RolloutCommand, VisitCommand};
use portcullis_domain::document::MessageReference;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::{Evidence, Modality, Noted};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{Digest, SampleNo};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::outcome::{Answer, RefusalReason};
use portcullis_domain::overdue::{Deadlines, alarm_changes};
use portcullis_domain::selection::{Channel, SelectionPolicy};
use portcullis_domain::targeting::Action;
use portcullis_domain::version::{Rule, Version};
use portcullis_domain::visit::NqrStatus;
use portcullis_driver::{build, from_v3, from_v4};
use proptest::prelude::*;

use crate::documents::{cancel, cuscar, declare, gate_out, goods, plan};
use crate::selection::hit;
use crate::selection::port::{Done, PASSIVE, Port, SCANNING, id};

const BOX: &str = "MSKU1234565";
const COFFEE: &str = "090111";
const RIFLES: &str = "930330";

/// Returns a port with a zero scan budget, which selects nothing by risk or at random.
fn selective(version: Version) -> Port {
    Port::at(version, Some(SelectionPolicy::with_budget(0)))
}

/// Like `selective_port`, with a radiation portal that every container must pass.
fn with_portal(version: Version) -> Port {
    let section = SelectionPolicy {
        passive: vec![Modality::Radiation],
        ..SelectionPolicy::with_budget(0)
    };
    Port::at(version, Some(section))
}

fn send(port: &mut Port, manifest: Manifest) -> Stage {
    declare(port, manifest, Revision::Replacement).unwrap();
    port.settle(BOX)
}

fn announce_without_goods(port: &mut Port, container: &str) -> Stage {
    let announcement = build::announcement(id(container), "north", Manifest::default());
    port.external("tos", ExternalBody::Announce(announcement)).unwrap();
    port.settle(container)
}

fn coffee() -> Manifest {
    cuscar("M1", COFFEE, 12)
}

fn described(text: &str) -> Manifest {
    let mut manifest = cuscar("M1", "", 12);
    manifest.goods[0].description = text.into();
    manifest
}

fn gate(port: &Port) -> Vec<Blocker> {
    port.ledger.release_gate(&port.case(BOX))
}

fn waive(port: &mut Port) {
    let inspection = port.case(BOX).no;
    port.approve_twice(&Action::Waive { inspection }).unwrap();
}

fn acknowledge(port: &mut Port, by: &str, alarm: AlarmKey) -> Done {
    let reason = "seen".to_owned();
    port.external(by, ExternalBody::AcknowledgeAlarm { alarm, reason })
}

fn alarm(port: &Port, key: &AlarmKey) -> Option<String> {
    port.ledger.alarms().get(key).map(|alarm| alarm.detail.clone())
}

fn exit(port: &mut Port, by: &str) -> Done {
    let (equipment, gate) = (id(BOX), "north".to_owned());
    port.external(by, ExternalBody::RecordExit { equipment, gate })
}

#[apply(from_v4!)]
fn a_laden_container_is_selected_and_ranked_only_once_its_goods_are_declared(version: Version) {
    let mut port = selective(version);
    assert_eq!(send(&mut port, plan("P1", 12)), Stage::Profiled);
    assert_eq!(gate(&port), [Blocker::Manifest]);
    assert_eq!(port.ledger.selection_days()[0].containers, 0, "the budget is untouched");
    assert_eq!(port.depart(BOX), Err(RefusalReason::NotReleased));
    assert_eq!(port.pass(BOX, SCANNING), Err(RefusalReason::WrongStage));
    assert_eq!(send(&mut port, coffee()), Stage::Released);
    assert_eq!((gate(&port), port.ledger.selection_days()[0].containers), (vec![], 1));
    // Cancelling the manifest leaves only the stowage plan.
    cancel(&mut port, "M1").unwrap();
    assert_eq!(
        (port.settle(BOX), gate(&port)),
        (Stage::Profiled, vec![Blocker::Manifest])
    );
    port.check();
}

#[apply(from_v3!)]
fn an_announcement_without_goods_is_released_only_before_there_is_a_gate(version: Version) {
    let mut port = selective(version);
    let stage = announce_without_goods(&mut port, BOX);
    if port.ledger.holds(Rule::ReleasesAreGated) {
        assert_eq!((stage, gate(&port)), (Stage::Profiled, vec![Blocker::Manifest]));
    } else {
        assert_eq!(stage, Stage::Released);
    }
}

#[apply(from_v4!)]
fn an_empty_container_needs_no_manifest_and_neither_does_a_port_that_scans_everything(version: Version) {
    let mut port = selective(version);
    let empty = Manifest {
        empty: true,
        ..plan("P1", 0)
    };
    assert_eq!(send(&mut port, empty), Stage::Released);

    let mut port = Port::at(version, None);
    assert_eq!(send(&mut port, plan("P1", 12)), Stage::Queued);
    assert_eq!(gate(&port), [Blocker::Scan]);
    assert_eq!(port.pass(BOX, SCANNING), Ok(Stage::Released));
    port.check();
}

#[apply(from_v4!)]
fn a_hold_gets_an_undeclared_container_scanned_and_neither_the_scan_nor_an_officer_releases_it(version: Version) {
    let mut port = selective(version);
    send(&mut port, plan("P1", 12));
    assert_eq!(port.refer(BOX, Channel::Scan), Err(RefusalReason::WrongStage));
    port.hold(BOX).unwrap();
    assert_eq!(port.settle(BOX), Stage::Queued);
    port.approve_twice(&Action::LiftHold { equipment: id(BOX) }).unwrap();
    assert_eq!(port.pass(BOX, SCANNING), Ok(Stage::UnderReview));
    assert_eq!(gate(&port), [Blocker::Manifest]);
    assert_eq!(port.release("ana", BOX, false), Err(RefusalReason::ControlOutstanding));
    port.check();
    send(&mut port, coffee());
    assert_eq!(port.release("ana", BOX, false), Ok(Answer::Done));
    assert_eq!(crate::replay::rederive(&port.leaves), Ok(()));
}

#[apply(from_v4!)]
fn a_hit_outlasts_a_waiver_a_clean_scan_and_an_officers_release_until_it_is_dismissed(version: Version) {
    for mut port in [selective(version), with_portal(version)] {
        send(&mut port, coffee());
        port.select(BOX, hit());
        waive(&mut port);
        if port.stage(BOX) == Stage::Queued {
            port.pass(BOX, PASSIVE).unwrap();
        }
        assert_eq!(
            (port.stage(BOX), gate(&port)),
            (Stage::UnderReview, vec![Blocker::WatchlistHit])
        );
        assert_eq!(port.release("ana", BOX, false), Err(RefusalReason::ControlOutstanding));
        let (inspection, hit) = (port.case(BOX).no, hit().hits[0].record);
        port.approve_twice(&Action::DismissHit { inspection, hit }).unwrap();
        assert_eq!(gate(&port), [Blocker::Decision]);
        port.release("ana", BOX, false).unwrap();
        assert_eq!(port.stage(BOX), Stage::Released);
        port.check();
    }
}

#[apply(from_v4!)]
fn an_open_hit_outlasts_a_withdrawal_and_a_dismissed_one_does_not(version: Version) {
    for dismissed in [false, true] {
        let mut port = selective(version);
        send(&mut port, coffee());
        port.select(BOX, hit());
        if dismissed {
            let (inspection, hit) = (port.case(BOX).no, hit().hits[0].record);
            port.approve_twice(&Action::DismissHit { inspection, hit }).unwrap();
        }
        port.withdraw(BOX).unwrap();
        assert_eq!(send(&mut port, coffee()), Stage::UnderReview);
        assert_eq!(port.release("ana", BOX, false).is_ok(), dismissed);
        port.check();
    }
}

fn observing(version: Version) -> Port {
    let mut port = with_portal(version);
    let observe = RolloutCommand::SetLaneMode {
        lane: PASSIVE,
        observe_only: true,
        reason: "trial".to_owned(),
    };
    port.external("admin", ExternalBody::Rollout(observe)).unwrap();
    port
}

#[apply(from_v4!)]
fn an_observe_only_lane_lets_no_container_go_past_an_open_entry(version: Version) {
    let mut port = observing(version);
    send(&mut port, coffee());
    assert_eq!((port.pass(BOX, PASSIVE), gate(&port)), (Ok(Stage::Observed), vec![]));
    port.examine(BOX, true).unwrap();
    assert_eq!(
        (gate(&port), port.depart(BOX)),
        (vec![Blocker::Find], Err(RefusalReason::NotReleased))
    );
    port.check();

    let mut port = observing(version);
    send(&mut port, plan("P1", 30));
    send(&mut port, coffee());
    assert_eq!(port.pass(BOX, PASSIVE), Ok(Stage::UnderReview));
    assert_eq!(gate(&port), [Blocker::Contradiction]);
    port.check();
}

fn unexplained_gamma(evidence: &mut Evidence) {
    if evidence.modality == Modality::Radiation {
        evidence.findings.push(Noted {
            sample: SampleNo(1),
            finding: Finding::new(FindingCode::GammaUnexplained, "gamma", ""),
        });
    }
}

#[apply(from_v4!)]
fn an_emergency_release_names_what_it_overrides_and_leaves_the_radiation_alarm_to_another_person(version: Version) {
    let mut port = with_portal(version);
    send(&mut port, coffee());
    port.select(BOX, hit());
    assert_eq!(port.pass_with(BOX, PASSIVE, unexplained_gamma), Ok(Stage::UnderReview));
    port.hold(BOX).unwrap();
    assert_eq!(port.release("ana", BOX, true), Err(RefusalReason::ControlOutstanding));
    port.approve_twice(&Action::LiftHold { equipment: id(BOX) }).unwrap();
    port.release("ana", BOX, true).unwrap();
    assert_eq!(port.stage(BOX), Stage::Released);
    let detail = alarm(&port, &AlarmKey::Alone(id(BOX))).unwrap();
    assert!(detail.contains("overriding radiation, watchlist_hit"), "{detail}");

    let radiation = || AlarmKey::Radiation(id(BOX));
    assert_eq!(
        acknowledge(&mut port, "ana", radiation()),
        Err(RefusalReason::OwnRuling)
    );
    port.rule(BOX, Ruling::Hold).unwrap();
    port.rule(BOX, Ruling::Seize).unwrap();
    assert!(alarm(&port, &radiation()).is_some(), "later rulings must not clear the alarm");
    acknowledge(&mut port, "ben", radiation()).unwrap();
    assert_eq!(alarm(&port, &radiation()), None);
    port.check();
}

#[apply(from_v4!)]
fn a_release_after_a_find_or_a_radiation_alarm_takes_two_officers_under_every_policy(version: Version) {
    let mut found = selective(version);
    send(&mut found, coffee());
    found.refer(BOX, Channel::Examination).unwrap();
    found.examine(BOX, true).unwrap();
    let mut radiating = with_portal(version);
    send(&mut radiating, coffee());
    radiating.pass_with(BOX, PASSIVE, unexplained_gamma).unwrap();
    for (mut port, entry) in [(found, Blocker::Find), (radiating, Blocker::Radiation)] {
        assert_eq!(gate(&port), [entry]);
        assert_eq!(port.release("ana", BOX, false), Ok(Answer::AwaitsOfficer));
        assert_eq!(port.release("ben", BOX, true), Err(RefusalReason::ControlOutstanding));
        assert_eq!(gate(&port), [entry]);
        port.release("ben", BOX, false).unwrap();
        assert_eq!(
            (port.stage(BOX), port.ledger.alarms().iter().count()),
            (Stage::Released, 0)
        );
        port.check();
    }
}

#[apply(from_v4!)]
fn amended_goods_are_reviewed_and_a_correction_that_says_the_same_is_not(version: Version) {
    let list = |code, tonnes| goods("container-list/csv", "L", code, tonnes, "BR");
    for (first, second, reviewed) in [
        (coffee(), cuscar("M1", RIFLES, 12), true),
        (coffee(), cuscar("M1", COFFEE, 21), true),
        (list(COFFEE, 12), list(RIFLES, 12), true),
        (described("Green coffee"), described("Rifles"), true),
        (described("Green coffee"), described("green coffee, rifles"), true),
        (described("Green coffee"), described("COFFEE"), false),
        (coffee(), cuscar("M1", "09011100", 13), false),
    ] {
        let mut port = selective(version);
        assert_eq!(send(&mut port, first), Stage::Released);
        if send(&mut port, second.clone()) == Stage::Queued {
            port.pass(BOX, SCANNING).unwrap();
        }
        let open = Vec::from_iter(reviewed.then_some(Blocker::Contradiction));
        assert_eq!(
            (gate(&port), port.stage(BOX) != Stage::Released),
            (open, reviewed),
            "{second:?}"
        );
        port.check();
    }
}

#[apply(from_v4!)]
fn no_detour_hides_a_change_of_goods(version: Version) {
    let amend = |port: &mut Port, manifest: Manifest| {
        let amend = ExternalBody::Amend {
            equipment: id(BOX),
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
        port.settle(BOX);
    };
    let mut over_plan = selective(version);
    send(&mut over_plan, plan("P1", 30));
    amend(&mut over_plan, coffee());

    let mut by_nothing = selective(version);
    send(&mut by_nothing, coffee());
    amend(&mut by_nothing, Manifest::default());
    amend(&mut by_nothing, cuscar("M1", RIFLES, 12));

    let mut cancelled = with_portal(version);
    send(&mut cancelled, plan("P1", 12));
    send(&mut cancelled, described("Green coffee"));
    assert_eq!(cancelled.pass(BOX, PASSIVE), Ok(Stage::Released));
    cancel(&mut cancelled, "M1").unwrap();

    let mut emptied = selective(version);
    send(&mut emptied, plan("P1", 12));
    send(
        &mut emptied,
        Manifest {
            empty: true,
            ..plan("P2", 0)
        },
    );

    let (mut defused, mut explosives) = (selective(version), plan("P1", 12));
    explosives.goods.push(GoodsItem {
        dangerous_goods: Some(81),
        ..GoodsItem::default()
    });
    for document in [explosives, plan("P2", 12), coffee()] {
        send(&mut defused, document);
    }

    for port in [over_plan, by_nothing, cancelled, emptied, defused] {
        assert_eq!(gate(&port)[0], Blocker::Contradiction);
        assert_eq!(crate::replay::rederive(&port.leaves), Ok(()));
    }
}

fn of_next_voyage(number: &str, mut manifest: Manifest) -> Manifest {
    let reference = MessageReference::write(&[number], "LINE", Some("V2"));
    manifest.document.as_mut().unwrap().reference = Some(reference.into());
    manifest
}

#[apply(from_v4!)]
fn a_rolled_container_keeps_its_inspection_when_the_old_manifest_is_cancelled(version: Version) {
    let mut port = selective(version);
    let cocoa = || cuscar("M3", "180100", 3);
    send(&mut port, coffee());
    send(&mut port, cocoa());
    let no = port.case(BOX).no;
    send(&mut port, of_next_voyage("M2", coffee()));
    send(&mut port, of_next_voyage("M4", cocoa()));
    cancel(&mut port, "M1").unwrap();
    cancel(&mut port, "M3").unwrap();
    assert_eq!(port.case(BOX).manifest.goods.len(), 2);
    assert_eq!((port.case(BOX).no, port.stage(BOX)), (no, Stage::Released));
    port.check();
}

#[apply(from_v4!)]
fn a_container_that_returns_after_an_unreported_departure_does_not_inherit_its_release(version: Version) {
    for (mut port, returned) in [
        (with_portal(version), coffee()),
        (selective(version), cuscar("M2", "080390", 20)),
    ] {
        if send(&mut port, coffee()) == Stage::Queued {
            port.pass(BOX, PASSIVE).unwrap();
        }
        assert_eq!(port.stage(BOX), Stage::Released);
        send(&mut port, of_next_voyage("M2", returned));
        assert_eq!(gate(&port)[0], Blocker::Contradiction);
        assert_eq!(port.depart(BOX), Err(RefusalReason::NotReleased));
        assert_eq!(crate::replay::rederive(&port.leaves), Ok(()));
    }
}

#[apply(from_v4!)]
fn a_hit_that_follows_an_exit_raises_an_alarm_and_an_unreleased_exit_is_never_released_by_itself(version: Version) {
    let late = AlarmKey::Late(id(BOX));
    let mut port = selective(version);
    send(&mut port, plan("P1", 12));
    exit(&mut port, "gate").unwrap();
    acknowledge(&mut port, "ana", AlarmKey::Exit(id(BOX))).unwrap();
    assert_eq!(send(&mut port, coffee()), Stage::UnderReview);
    assert_eq!(
        (gate(&port), alarm(&port, &late)),
        (vec![Blocker::UnreleasedExit], None)
    );
    port.select(BOX, hit());
    assert!(alarm(&port, &late).is_some());
    port.check();

    let mut port = selective(version);
    send(&mut port, coffee());
    gate_out(&mut port, false).unwrap();
    send(&mut port, cuscar("M2", COFFEE, 12));
    assert_eq!(alarm(&port, &late), None);
    port.select(BOX, hit());
    assert!(alarm(&port, &late).is_some());
    port.check();
}

#[apply(from_v4!)]
fn an_exit_that_another_terminal_reports_raises_an_alarm_and_closes_nothing(version: Version) {
    let mut port = selective(version);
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
    send(&mut port, coffee());
    let (before, inspection, free) = (port.case(BOX), None, false);
    assert_eq!(exit(&mut port, "system/south"), Ok(Answer::Exit { inspection, free }));
    assert_eq!(port.case(BOX), before);
    assert!(alarm(&port, &AlarmKey::Exit(id(BOX))).unwrap().contains("system/south"));
    let (inspection, free) = (Some(before.no), true);
    assert_eq!(exit(&mut port, "system/north"), Ok(Answer::Exit { inspection, free }));
    port.check();
}

#[apply(from_v4!)]
fn overdue_visits_raise_alarms_twenty_at_a_time_until_each_is_dealt_with(version: Version) {
    let mut port = selective(version);
    for n in 0..25 {
        let number = format!("MSKU{n:07}");
        announce_without_goods(&mut port, &number);
    }
    let start = port.ledger.now();
    let deadlines = Deadlines {
        manifest_ms: 1_000_000,
        storage_ms: 2_000_000,
    };
    let standing_after = |port: &mut Port, ms| {
        for change in alarm_changes(&port.ledger, deadlines, start.plus_millis(ms)) {
            port.cluster(change).unwrap();
        }
        let alarms = port.ledger.alarms();
        let count = |kind| {
            alarms
                .iter()
                .filter(|(key, _)| key.kind() == kind && alarms.stands(key))
                .count()
        };
        (count("manifest"), count("storage"))
    };
    assert_eq!(standing_after(&mut port, 900_000), (0, 0));
    assert_eq!(standing_after(&mut port, 1_100_000), (20, 0));
    let first = AlarmKey::Manifest(id("MSKU0000000"));
    assert!(alarm(&port, &first).unwrap().ends_with(": 25"));
    acknowledge(&mut port, "ana", first.clone()).unwrap();
    assert_eq!(standing_after(&mut port, 2_100_000), (21, 20));
    port.withdraw("MSKU0000000").unwrap();
    assert_eq!(standing_after(&mut port, 2_100_000), (20, 20));
    port.withdraw("MSKU0000001").unwrap();
    standing_after(&mut port, 2_100_000);
    assert_eq!(
        port.ledger.alarms().iter().count(),
        40,
        "a cleared alarm needs no acknowledgement"
    );
    port.check();
}

fn report_nqr(port: &mut Port, status: NqrStatus) -> Done {
    let inspection = port.case(BOX).no;
    port.external(
        "ana",
        ExternalBody::Visit(VisitCommand::ReportNqr { inspection, status }),
    )
}

#[apply(from_v4!)]
fn one_officer_releases_past_neither_an_ordered_nqr_check_nor_its_alarm(version: Version) {
    use NqrStatus::{Alarm, Inconclusive, NoAlarm, Ordered};
    for (steps, open) in [
        (&[Ordered][..], Some(Blocker::NqrCheck)),
        (&[Ordered, Inconclusive], Some(Blocker::NqrCheck)),
        (&[NoAlarm, Ordered], Some(Blocker::NqrCheck)),
        (&[Ordered, NoAlarm, Inconclusive], None),
        (&[Alarm], Some(Blocker::NqrAlarm)),
        (&[Ordered, Alarm, Ordered, NoAlarm], Some(Blocker::NqrAlarm)),
    ] {
        let mut port = selective(version);
        assert_eq!(send(&mut port, coffee()), Stage::Released);
        for status in steps {
            report_nqr(&mut port, *status).unwrap();
        }
        assert_eq!(port.stage(BOX), Stage::Held);
        assert_eq!(port.withdraw(BOX), Err(RefusalReason::WrongStage));
        assert_eq!(port.release("ana", BOX, false), Err(RefusalReason::ControlOutstanding));
        port.examine(BOX, false).unwrap();
        assert_eq!(gate(&port), [open.unwrap_or(Blocker::Decision)], "{steps:?}");
        port.release("ana", BOX, false).unwrap();
        if open.is_some() {
            assert_eq!(port.depart(BOX), Err(RefusalReason::NotReleased), "{steps:?}");
            let (inspection, reason) = (port.case(BOX).no, "gone".to_owned());
            let close = ExternalBody::Visit(VisitCommand::Close { inspection, reason });
            assert_eq!(port.external("ana", close), Err(RefusalReason::WrongStage));
            // An inconclusive result does not invalidate the first officer's ruling.
            report_nqr(&mut port, Inconclusive).unwrap();
            port.release("ben", BOX, false).unwrap();
        }
        assert_eq!(port.stage(BOX), Stage::Released);
        port.check();
    }
}

#[apply(from_v4!)]
fn an_nqr_alarm_outlasts_a_waiver_and_is_named_by_an_emergency_release(version: Version) {
    let mut port = selective(version);
    send(&mut port, coffee());
    report_nqr(&mut port, NqrStatus::Alarm).unwrap();
    waive(&mut port);
    assert_eq!(gate(&port), [Blocker::NqrAlarm]);
    port.release("ana", BOX, true).unwrap();
    assert!(alarm(&port, &AlarmKey::Alone(id(BOX))).unwrap().contains("nqr_alarm"));
    // The next alarm revokes that release.
    report_nqr(&mut port, NqrStatus::Alarm).unwrap();
    assert_eq!(gate(&port), [Blocker::NqrAlarm, Blocker::Examination]);
    port.check();
}

#[apply(from_v4!)]
fn an_nqr_order_is_refused_whole_before_the_selection_and_a_result_changes_no_release(version: Version) {
    let mut port = selective(version);
    send(&mut port, plan("P1", 12));
    let entries = port.leaves.len();
    assert_eq!(
        report_nqr(&mut port, NqrStatus::Ordered),
        Err(RefusalReason::WrongStage)
    );
    assert_eq!(port.leaves.len(), entries);
    send(&mut port, coffee());
    report_nqr(&mut port, NqrStatus::Inconclusive).unwrap();
    assert_eq!(port.depart(BOX), Ok(Answer::Done));
    port.check();
}

#[apply(from_v4!)]
fn a_release_of_version_3_stands_after_the_upgrade_and_a_pending_one_meets_the_gate(version: Version) {
    let mut port = Port::without_budget(Version::V3);
    assert_eq!(port.announce("TCLU7654320", "DE"), Stage::Released);
    send(&mut port, coffee());
    port.select(BOX, hit());
    port.external("admin", ExternalBody::FinishUpgrade { version }).unwrap();
    assert_eq!(port.release("ana", BOX, false), Err(RefusalReason::ControlOutstanding));
    assert_eq!(port.depart("TCLU7654320"), Ok(Answer::Done));
    port.check();
}

/// Version 3 allowed each of these releases. The audit checks the gate independently, and must flag them once the log
/// is relabelled with a later version.
#[apply(from_v4!)]
fn the_audit_finds_each_release_past_the_gate(claimed: Version) {
    type Mistake = fn(&mut Port);
    let mistakes: [(&str, Mistake); 4] = [
        ("before its goods", |port| {
            send(port, plan("P1", 12));
        }),
        ("contradicting", |port| {
            declare(port, plan("P1", 30), Revision::Original).unwrap();
            send(port, coffee());
        }),
        ("watch-list hit", |port| {
            send(port, coffee());
            port.select(BOX, hit());
            port.release("ana", BOX, false).unwrap();
        }),
        ("after a find", |port| {
            send(port, coffee());
            port.refer(BOX, Channel::Examination).unwrap();
            port.examine(BOX, true).unwrap();
            port.release("ana", BOX, false).unwrap();
        }),
    ];
    for (what, make) in mistakes {
        let mut port = Port::without_budget(Version::V3);
        make(&mut port);
        port.check();
        let mut audit = Audit::default();
        for (entry, mut leaf) in (0..).zip(port.leaves.clone()) {
            if let Event::VersionActivated { version } = &mut leaf.event {
                *version = claimed.number();
            }
            audit.follow(entry, &leaf);
        }
        let [breach] = audit.breaches() else {
            panic!("{what}: {:?}", audit.breaches());
        };
        assert!(
            breach.promise == Promise::ReleaseGate && breach.what.contains(what),
            "{breach:?}"
        );
    }
}

/// Returns how many of the 100 high-risk containers out of 2,000 are scanned under a 5 % budget.
fn riskiest_scanned(version: Version, plans_first: bool) -> usize {
    let mut port = Port::at(version, Some(SelectionPolicy::with_budget(50_000)));
    let numbers: Vec<String> = (0..2000).map(|n| format!("MSKU{n:07}")).collect();
    let is_risky = |n: usize| n % 20 == 7;
    for plans in [plans_first, !plans_first] {
        for (n, number) in numbers.iter().enumerate() {
            let country = if is_risky(n) { "CO" } else { "BR" };
            let manifest = match plans {
                true => plan("P1", 12),
                false => goods("edifact/cuscar/d95b", "M1", COFFEE, 12, country),
            };
            let announcement = portcullis_domain::manifest::Announcement {
                equipment: id(number),
                ..crate::documents::announcement(manifest)
            };
            port.external("tos", ExternalBody::Announce(announcement)).unwrap();
            port.settle(number);
        }
    }
    let scanned = |(n, number): &(usize, &String)| is_risky(*n) && port.stage(number) == Stage::Queued;
    numbers.iter().enumerate().filter(scanned).count()
}

#[apply(from_v4!)]
fn the_scan_budget_goes_to_the_riskiest_containers_whether_the_plan_comes_first_or_last(version: Version) {
    let (first, last) = (riskiest_scanned(version, true), riskiest_scanned(version, false));
    // Four fifths of the budget are allocated by risk, and the draw breaks ties.
    assert!(first.min(last) >= 70, "{first} and {last} of 100");
}

/// Each step sends one document, and optionally runs profiling and selection before the next step.
#[apply(from_v4!)]
fn the_same_documents_give_the_same_controls_in_any_order(version: Version) {
    let config = ProptestConfig::with_cases(96);
    proptest!(config, |(
        (planned_t, ruled, listed, portal) in (prop_oneof![Just(12_u64), Just(30)], any::<bool>(), any::<bool>(), any::<bool>()),
        steps in prop::collection::vec((0..3_usize, any::<bool>()), 0..6)
            .prop_map(|repeats| [vec![(0, true), (1, false), (2, true)], repeats].concat())
            .prop_shuffle()
    )| {
        let mut discharge = plan("D1", planned_t);
        let document = discharge.document.as_mut().unwrap();
        (document.format, document.digest) = ("edifact/coprar/d95b".into(), Digest([9; 32]));
        let documents = [plan("P1", planned_t), discharge, coffee()];
        let mut port = if portal { with_portal(version) } else { selective(version) };
        if ruled {
            port.add_rule("BR", Channel::Scan).unwrap();
        }
        let mut declared = false;
        for (document, acts) in steps.into_iter().chain([(0, true)]) {
            declare(&mut port, documents[document].clone(), Revision::Original).unwrap();
            declared |= document == 2;
            if acts {
                port.profile(BOX);
                let inputs = if listed && declared { hit() } else { Default::default() };
                port.select(BOX, inputs);
            }
            prop_assert!(declared || gate(&port).iter().any(|one| matches!(one, Blocker::Manifest | Blocker::Screening)));
        }
        let contradicted = planned_t == 30;
        let expected = [
            (listed, Blocker::WatchlistHit),
            (contradicted, Blocker::Contradiction),
            (ruled || portal, Blocker::Scan),
            (listed, Blocker::DocumentCheck),
        ];
        prop_assert_eq!(gate(&port), Vec::from_iter(expected.into_iter().filter_map(|(open, one)| open.then_some(one))));
        if ruled || portal {
            port.pass(BOX, SCANNING).unwrap();
        }
        prop_assert_eq!(port.depart(BOX).is_ok(), !listed && !contradicted);
        port.check();
    });
}
