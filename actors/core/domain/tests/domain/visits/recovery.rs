//! Tests that a restored cluster blocks all releases until two officers confirm the recovery.
//!
//! This period is the freeze. During it, the ledger keeps a numbered checklist of recovery entries, one for each thing
//! that may have been lost since the backup. The officers must resolve or accept every entry.

use portcullis_domain::command::RecoveryCommand;
use portcullis_domain::id::{BootId, ClusterId, NodeId};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::recovery::{EntryState, Lost};
use portcullis_domain::report::ReportKind;
use portcullis_domain::ruling::PENDING_RULING_TTL_MS;
use portcullis_ledger::audit::Audit;

use super::reports::{move_report, port_with_import, report_command, submit_move, with_move_time};
use super::*;

pub(super) fn restore(port: &mut Port) {
    let cluster = ClusterId([port.ledger.cluster().unwrap().0[0] + 1; 16]);
    port.ledger = port.ledger.clone_for_restore();
    assert!(port.ledger.is_frozen(), "must be frozen before the first command");
    let until = port.ledger.now();
    port.cluster(ClusterCommand::RestoreFrozen { cluster, until }).unwrap();
}

/// Creates a restored port. Recovery entry 1 waits for the terminal to report its losses, and is already resolved.
pub(super) fn restored_port(version: Version) -> Port {
    let mut port = port_with_import(version);
    restore(&mut port);
    report_lost(&mut port, &[]);
    port
}

fn report_lost(port: &mut Port, lost: &[Lost]) {
    let command = RecoveryCommand::Report {
        terminal: "north".parse().ok(),
        lost: lost.to_vec(),
        complete: true,
    };
    port.external("edi", ExternalBody::Recovery(command)).unwrap();
}

/// Places holds for the given recovery entries. An empty list lets the ledger choose the entries that need a hold.
fn reinstate_holds(port: &mut Port, entries: &[u16]) -> CommandResult {
    port.external(
        "ana",
        ExternalBody::Recovery(RecoveryCommand::PlaceHolds(entries.to_vec())),
    )
}

pub(super) fn confirm_recovery(port: &mut Port, officer: &str, accepted: &[u16]) -> CommandResult {
    let (reason, accepted) = ("compared".to_owned(), accepted.to_vec());
    port.external(
        officer,
        ExternalBody::Recovery(RecoveryCommand::Confirm { reason, accepted }),
    )
}

fn confirm_with_two_officers(port: &mut Port, accepted: &[u16]) {
    assert_eq!(confirm_recovery(port, "ana", accepted), Ok(Answer::AwaitsOfficer));
    assert_eq!(confirm_recovery(port, "ben", accepted), Ok(Answer::Done));
}

fn may_leave(port: &Port, container: &str) -> bool {
    port.ledger.may_leave(&port.case(container))
}

fn entry_states(port: &Port) -> Vec<EntryState> {
    port.ledger.recovery_entries().map(|(_, _, state)| state).collect()
}

#[test]
fn old_and_new_releases_wait_for_two_officers_whatever_the_version_of_the_backup() {
    for &version in Version::ALL.iter().filter(|version| **version >= Version::V3) {
        let mut port = Port::at_version(version, Some(SelectionPolicy::with_budget(0)));
        assert_eq!(send(&mut port, CONTAINER, cuscar("M1", COFFEE, 12)), Stage::Released);
        restore(&mut port);
        // `clearance_change` is `Some(true)` if the event lets the container leave, and `Some(false)` if it tells the
        // terminal that the container must stay.
        assert_eq!(port.leaves.last().unwrap().event.clearance_change(), Some(false));
        assert_eq!(
            confirm_recovery(&mut port, "ana", &[]),
            Err(RefusalReason::ControlOutstanding)
        );
        report_lost(&mut port, &[]);
        send(&mut port, CONTAINER_2, manifest("1"));
        assert_eq!(confirm_recovery(&mut port, "ana", &[]), Ok(Answer::AwaitsOfficer));
        assert_eq!(confirm_recovery(&mut port, "ana", &[]), Err(RefusalReason::OwnRuling));
        for container in [CONTAINER, CONTAINER_2] {
            assert_eq!(blockers(&port, container), [Blocker::Frozen]);
            assert_eq!(
                port.ledger.inspection_for_clients(&port.case(container)).stage,
                Stage::UnderReview
            );
            assert_eq!(port.depart(container), Err(RefusalReason::NotReleased));
        }
        assert_eq!(alarms(&port), ["recovery:frozen"]);
        port.assert_consistent();
        confirm_recovery(&mut port, "ben", &[]).unwrap();
        assert!(
            port.leaves
                .iter()
                .rev()
                .take(2)
                .all(|leaf| leaf.event.clearance_change() == Some(true))
        );
        assert!(may_leave(&port, CONTAINER_2) && port.depart(CONTAINER).is_ok() && alarms(&port).is_empty());
        port.assert_consistent();
    }
}

#[test]
fn a_cluster_that_meets_its_successor_releases_nothing_until_that_has_stopped_and_two_officers_confirm() {
    let meet_successor = |port: &mut Port| {
        let replaced_at = port.ledger.now();
        port.cluster(ClusterCommand::FreezeReplaced { replaced_at })
    };
    assert!(meet_successor(&mut Port::at_version(Version::V7, None)).is_err());
    let replaced_at = portcullis_domain::id::Timestamp(0);
    assert_eq!(to_bytes(&ClusterCommand::FreezeReplaced { replaced_at })[0], 83);

    let mut port = Port::at_version(Version::NEWEST, Some(SelectionPolicy::with_budget(0)));
    assert_eq!(send(&mut port, CONTAINER, cuscar("M1", COFFEE, 12)), Stage::Released);
    let (node, _) = port.ledger.nodes().find(|(_, record)| record.up).unwrap();
    let alarm = AlarmKey::Split(node);
    let cause = portcullis_domain::detail!("other-cluster-met", node, peer = NodeId(9));
    port.cluster(ClusterCommand::raise_alarm(alarm.clone(), cause)).unwrap();
    meet_successor(&mut port).unwrap();
    assert_eq!(port.leaves.last().unwrap().event.clearance_change(), Some(false));
    assert_eq!(blockers(&port, CONTAINER), [Blocker::Frozen]);
    assert_eq!(port.ledger.former_clusters().count(), 0);
    let log_size = port.leaves.len();
    meet_successor(&mut port).unwrap();
    assert_eq!(port.leaves.len(), log_size, "a second node meets it");
    port.assert_consistent();

    assert_eq!(
        confirm_recovery(&mut port, "ana", &[1, 2]),
        Err(RefusalReason::WrongStage)
    );
    port.cluster(ClusterCommand::ClearAlarm { alarm }).unwrap();
    confirm_with_two_officers(&mut port, &[1, 2]);
    assert!(may_leave(&port, CONTAINER));
    port.assert_consistent();
}

#[test]
fn lost_holds_are_reinstated_including_on_bills_and_unknown_containers() {
    let mut port = restored_port(Version::NEWEST);
    // Referring the container for examination now does not resolve the entry for its lost review, which is reported
    // next.
    port.refer(CONTAINER, Channel::Examination).unwrap();
    report_lost(
        &mut port,
        &[
            Lost::Review(id(CONTAINER)),
            Lost::hold(id(CONTAINER_2)),
            Lost::Hold(stop_key(Agency::Police, "B-9")),
        ],
    );
    assert_eq!(
        confirm_recovery(&mut port, "ana", &[2, 3]),
        Err(RefusalReason::ControlOutstanding)
    );
    assert_eq!(reinstate_holds(&mut port, &[2, 5]), Err(RefusalReason::InvalidArgument));
    reinstate_holds(&mut port, &[3]).unwrap();
    assert_eq!(
        entry_states(&port),
        [
            EntryState::Resolved,
            EntryState::Open,
            EntryState::Resolved,
            EntryState::Open
        ]
    );
    reinstate_holds(&mut port, &[]).unwrap();
    confirm_with_two_officers(&mut port, &[]);
    send(&mut port, CONTAINER_2, manifest("1"));
    assert!(
        blockers(&port, CONTAINER).contains(&Blocker::Hold) && blockers(&port, CONTAINER_2).contains(&Blocker::Hold)
    );
    assert_eq!(
        port.ledger.agency_holds().next().unwrap().stop.key,
        stop_key(Agency::Customs, "B-9")
    );
    port.assert_consistent();
}

#[test]
fn first_confirmation_is_voided_by_new_entry_timeout_or_another_restore() {
    let mut port = restored_port(Version::NEWEST);
    confirm_recovery(&mut port, "ana", &[]).unwrap();
    report_lost(&mut port, &[Lost::hold(id(CONTAINER))]);
    assert_eq!(
        confirm_recovery(&mut port, "ben", &[]),
        Err(RefusalReason::ControlOutstanding)
    );
    assert_eq!(confirm_recovery(&mut port, "ben", &[2]), Ok(Answer::AwaitsOfficer));
    port.wait(PENDING_RULING_TTL_MS);
    assert_eq!(confirm_recovery(&mut port, "eva", &[2]), Ok(Answer::AwaitsOfficer));
    restore(&mut port);
    report_lost(&mut port, &[]);
    assert_eq!(entry_states(&port), [EntryState::Resolved, EntryState::Open]);
    confirm_with_two_officers(&mut port, &[2]);
    report_lost(&mut port, &[Lost::hold(id(CONTAINER))]);
    assert_eq!(
        (entry_states(&port), may_leave(&port, CONTAINER)),
        (vec![EntryState::Resolved, EntryState::Accepted], true)
    );
    assert_eq!(
        Vec::from_iter(port.ledger.former_clusters().map(|(id, ..)| id.0[0])),
        [1, 2]
    );
    port.assert_consistent();
}

#[test]
fn recovery_waits_for_gateway_and_late_report_stops_containers_immediately() {
    let mut port = port_with_import(Version::NEWEST);
    let (terminal, log_size) = ("north".parse().unwrap(), Some(1));
    visit_command(&mut port, "edi", VisitCommand::ConfirmDelivery { terminal, log_size }).unwrap();
    restore(&mut port);
    assert_eq!(
        confirm_recovery(&mut port, "ana", &[]),
        Err(RefusalReason::ControlOutstanding)
    );
    confirm_with_two_officers(&mut port, &[1]);
    report_lost(&mut port, &[Lost::hold(id(CONTAINER))]);
    assert_eq!(port.stage(CONTAINER), Stage::Held);
    assert_eq!(alarms(&port), ["recovery:late-report"]);
    restore(&mut port);
    report_lost(&mut port, &[]);
    assert_eq!(entry_states(&port), [EntryState::Resolved]);
    port.assert_consistent();
}

#[test]
fn a_gate_out_during_the_freeze_raises_an_alarm_even_with_a_permit() {
    let mut port = port_with_import(Version::NEWEST);
    permit_move(&mut port, false).unwrap();
    restore(&mut port);
    report_lost(&mut port, &[]);
    assert_eq!(permit_move(&mut port, false), Err(RefusalReason::ControlOutstanding));
    assert!(matches!(
        submit_move(&mut port, ReportKind::GateOut, move_report()),
        // `free` is whether the container was cleared to leave.
        Answer::Exit { free: false, .. }
    ));
    confirm_with_two_officers(&mut port, &[2]);
    assert_eq!(alarms(&port), [format!("exit:{CONTAINER}")]);
    assert_eq!(blockers(&port, CONTAINER), [Blocker::UnreleasedExit]);
    port.assert_consistent();
}

#[test]
fn resent_gate_out_from_before_restore_ends_visit_unless_a_hold_was_lost() {
    let bill = StopTarget::Bill(
        port_with_import(Version::NEWEST).case(CONTAINER).routing().bills[0]
            .number
            .clone(),
    );
    let [other, own] = [CONTAINER_2, CONTAINER].map(|container| StopTarget::Container(id(container)));
    for (target, stays_open) in [(other, false), (own, true), (bill, true)] {
        let alarm = if stays_open {
            format!("exit:{CONTAINER}")
        } else {
            "recovery:exits".to_owned()
        };
        let mut port = port_with_import(Version::NEWEST);
        let exit = report_command(
            CONTAINER,
            "north",
            ReportKind::GateOut,
            with_move_time(port.ledger.now(), move_report()),
        );
        restore(&mut port);
        report_lost(
            &mut port,
            &[Lost::Hold(StopKey {
                target,
                agency: Agency::Customs,
            })],
        );
        port.external("tos", exit).unwrap();
        assert!(alarms(&port).contains(&alarm));
        assert_eq!(port.ledger.open_inspection(&id(CONTAINER)).is_some(), stays_open);
        port.assert_consistent();
    }
}

#[test]
fn lane_epoch_after_restore_exceeds_all_epochs_of_former_cluster() {
    let place_lane = |port: &mut Port| {
        let key = ActorKey::Lane(SCANNING_LANE);
        let epoch = |port: &Port| port.ledger.placement(&ActorKey::Lane(SCANNING_LANE)).unwrap().epoch;
        let (expect, node, boot) = (epoch(port), NodeId(1), BootId(1));
        port.cluster(ClusterCommand::Place {
            key,
            expect,
            node,
            boot,
        })
        .unwrap();
        epoch(port)
    };
    let (mut former_port, mut port) = (port_with_import(Version::NEWEST), restored_port(Version::NEWEST));
    let highest_former_epoch = (0..100).map(|_| place_lane(&mut former_port)).max();
    assert!(Some(place_lane(&mut port)) > highest_former_epoch);
    port.assert_consistent();
}

#[test]
fn an_audit_finds_a_departure_during_the_freeze_and_a_confirmation_by_one_officer() {
    let mut port = restored_port(Version::NEWEST);
    confirm_recovery(&mut port, "ana", &[]).unwrap();
    let departure = Event::Departed {
        inspection: port.case(CONTAINER).no,
        equipment: id(CONTAINER),
    };
    let self_confirmed = Event::RecoveryConfirmed {
        reason: "again".to_owned(),
        accepted: Vec::new(),
        // The first confirming officer. She is also the author of the forged entry.
        first: "ana".parse().ok(),
    };
    for (event, expected_violation) in [
        (departure, "while releases are frozen"),
        (self_confirmed, "without two officers"),
    ] {
        let (mut leaves, mut audit) = (port.leaves.clone(), Audit::default());
        let mut forged = Leaf {
            event,
            ..leaves.last().unwrap().clone()
        };
        forged.number.0 += 1;
        leaves.push(forged);
        (0..)
            .zip(&leaves)
            .for_each(|(entry, leaf)| audit.check_entry(entry, leaf));
        assert!(audit.violations()[0].what.contains(expected_violation));
        assert!(
            crate::replay::verify_by_replay(&leaves)
                .unwrap_err()
                .contains("the rules refuse it")
        );
    }
}

/// Only binaries that predate cluster version 5 send `ClusterCommand::Restore`.
#[test]
fn log_with_legacy_restore_rederives_without_freeze() {
    let mut port = port_without_scan_budget(Version::V4);
    send(&mut port, CONTAINER, manifest("1"));
    let (size, root) = (port.ledger.log().size(), port.ledger.log().root());
    let (former, cluster) = (ClusterId([1; 16]), ClusterId([2; 16]));
    port.ledger = port.ledger.clone_for_restore();
    port.cluster(ClusterCommand::Restore {
        cluster,
        former,
        size,
        root,
    })
    .unwrap();
    port.depart(CONTAINER).unwrap();
    port.assert_consistent();
}

#[test]
fn recovery_encodings_are_stable() {
    for version in [Version::V5, Version::NEWEST] {
        let mut port = restored_port(version);
        let first_command = port.commands.len() - 2;
        report_lost(
            &mut port,
            &[
                Lost::change("a rule".to_owned()),
                Lost::hold(id(CONTAINER_2)),
                Lost::Review(id(CONTAINER_3)),
            ],
        );
        reinstate_holds(&mut port, &[3, 4]).unwrap();
        confirm_with_two_officers(&mut port, &[2]);
        let recovery_leaves = port
            .leaves
            .iter()
            .filter(|leaf| (163..=167).contains(&to_bytes(&leaf.event)[0]));
        let leaves = Vec::from_iter(
            recovery_leaves.map(|leaf| (format!("{}-{}", leaf.event.kind(), leaf.number.0), leaf.clone())),
        );
        port.compare_golden(Version::V5, "recovery-leaves.hex", &leaves);
        let names = (1..).map(|index: u32| index.to_string());
        port.compare_golden(
            Version::V5,
            "recovery-commands.hex",
            &Vec::from_iter(names.zip(port.commands[first_command..].to_vec())),
        );
        for (name, leaf) in &leaves {
            assert_strict_decoding::<Leaf>(name, &leaf.bytes());
        }
    }
}

#[test]
fn confirming_recovery_does_not_reinstate_release_consumed_by_exit() {
    let mut port = super::releases::port_with_early_exit(Version::NEWEST);
    restore(&mut port);
    report_lost(&mut port, &[]);
    port.release_fully(CONTAINER);
    confirm_with_two_officers(&mut port, &[]);
    assert!(port.depart(CONTAINER).is_err());
    port.assert_consistent();
}
