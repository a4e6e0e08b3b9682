//! Tests for pending records, which are stored in a lane's inbox but not yet interpreted.

use portcullis_domain::codec::from_bytes;
use portcullis_domain::id::ClusterId;
use portcullis_ledger::Ledger;

use super::*;

const SUSPICIOUS_LOAD: Load = Load {
    is_naturally_radioactive: false,
    vendor_alarm: None,
    clues: None,
    image_weight: Some(CONTRABAND),
    has_radiation_source: false,
    is_overweight: false,
    excess_kg: None,
    is_opaque: false,
    is_image_defective: false,
    failed_sensor: None,
    camera_reads: &[],
};

impl Site {
    fn store_in_inbox(&mut self, sensor: Modality, numbers: &[&str], load: Load) -> Scan {
        self.lanes_are_stalled = true;
        let scan = self.write_record(sensor, numbers, self.now, load);
        self.lanes_are_stalled = false;
        scan
    }
}

#[test]
fn pending_record_delays_release_on_documents_and_raises_alarm_when_overdue() {
    for_each_transport(FILES_ONLY, |site| {
        site.enable_gate_scanning();
        site.store_in_inbox(Radiography, &[CONTAINER], SUSPICIOUS_LOAD);
        site.declare_default_cargo(CONTAINER);
        site.advance(3 * MINUTE_MS);
        assert_eq!(
            (site.stage(CONTAINER), alarms(site)),
            (Stage::Profiled, vec!["scanner:radiography-11".to_owned()])
        );
        let remove = ExternalBody::Scan(ScanCommand::Remove(scanner_name(LANE, Radiography)));
        assert_eq!(site.external("ana", remove), Err(RefusalReason::LaneBusy));
        site.assert_consistent();
        site.drain_inboxes();
        site.run_actors();
        // `clearances` lists the updates sent to the terminal, where `true` means that the container may leave.
        assert_eq!(
            (site.clearances(CONTAINER), site.cases_awaiting_officer()),
            (vec![false], vec![CONTAINER.to_owned()])
        );
    });
}

/// After a restore from backup, releases are frozen while the gateways deliver their records again.
#[test]
fn freeze_waits_for_gateway_with_pending_record() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    site.store_in_inbox(Radiography, &[CONTAINER], SUSPICIOUS_LOAD);
    site.ledger = site.ledger.clone_for_restore();
    let (cluster, until) = (ClusterId([2; 16]), site.ledger.now());
    site.cluster(ClusterCommand::RestoreFrozen { cluster, until }).unwrap();
    for (sensor, is_awaited) in [(Radiography, true), (Weighbridge, false)] {
        let scanner = scanner_name(LANE, sensor);
        let heartbeat = ClusterCommand::ScannerHeartbeat {
            scanner: scanner.clone(),
            valid_ms: MINUTE_MS,
            folder_readable: true,
            delivered_until: Some(site.ledger.now()),
        };
        site.cluster(heartbeat).unwrap();
        assert_eq!(site.ledger.awaits_gateway(&scanner), is_awaited);
    }
}

#[test]
fn pending_record_delays_conclusion() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    for sensor in SENSORS {
        site.write_record(sensor, &[CONTAINER], site.now, Load::default());
    }
    site.store_in_inbox(Weighbridge, &[CONTAINER], Load::default());
    let no = site.case(CONTAINER).no;
    assert_eq!(site.conclude(no).unwrap_err().reason, RefusalReason::EvidenceChanged);
    site.drain_inboxes();
    site.run_actors();
    assert!(site.may_leave(CONTAINER));
}

#[test]
fn clear_verdict_releases_only_if_pending_record_is_clean() {
    for is_overweight in [false, true] {
        for_each_transport(FILES_ONLY, |site| {
            site.declare_default_cargo(CONTAINER);
            site.drive(CONTAINER);
            site.store_in_inbox(
                Weighbridge,
                &[CONTAINER],
                Load {
                    is_overweight,
                    ..Load::default()
                },
            );
            site.review_image(Clear);
            assert!(!site.may_leave(CONTAINER));
            site.drain_inboxes();
            assert_eq!(site.clearances(CONTAINER).contains(&true), !is_overweight);
        });
    }
}

#[test]
fn pending_record_blocks_release_by_officer() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    site.drive_with(
        &[CONTAINER],
        Load {
            is_overweight: true,
            ..Load::default()
        },
    );
    site.store_in_inbox(Radiography, &[CONTAINER], Load::default());
    assert_eq!(
        site.release("ana", CONTAINER, false),
        Err(RefusalReason::ControlOutstanding)
    );
    site.drain_inboxes();
    site.release("ana", CONTAINER, false).unwrap();
}

#[test]
fn suspicious_pending_record_raises_alarm_if_visit_has_ended() {
    for is_withdrawn in [false, true] {
        let mut site = Site::without_image_review();
        site.declare_default_cargo(CONTAINER);
        if !is_withdrawn {
            site.drive(CONTAINER);
        }
        site.store_in_inbox(Radiography, &[CONTAINER], SUSPICIOUS_LOAD);
        if is_withdrawn {
            site.withdraw(CONTAINER)
        } else {
            site.depart(CONTAINER)
        }
        .unwrap();
        site.drain_inboxes();
        // The `late` alarm reports a suspicion that arose after the visit had ended.
        assert_eq!(alarms(&mut site), [format!("late:{CONTAINER}")]);
        site.assert_consistent();
    }
}

#[test]
fn join_waits_for_pending_record_that_may_identify_another_truck() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    site.write_record(Radiography, &[CONTAINER], site.now, Load::default());
    site.write_record(Radiation, &[], site.now, Load::default());
    site.store_in_inbox(Radiography, &[OTHER_CONTAINER], Load::default());
    site.advance(2 * MINUTE_MS);
    assert_eq!(site.case(CONTAINER).scans.len(), 1);
}

#[test]
fn revisions_are_interpreted_once_in_order_and_can_correct_container_number() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    site.lanes_are_stalled = true;
    let first = site.write_record(Radiography, &[MISREAD], site.now, Load::default());
    let second = Scan {
        revision: Digest([2; 32]),
        ..first.clone()
    };
    for (scan, number) in [(&first, MISREAD), (&second, CONTAINER), (&second, CONTAINER)] {
        site.submit(scan, &[number]);
    }
    assert_eq!(site.ledger.lanes_with_records().count(), 2);
    let [task] = Vec::from_iter(site.ledger.records_to_interpret(LANE))
        .try_into()
        .unwrap();
    assert_eq!(site.interpret(LANES[1], task), Err(RefusalReason::StalePlan));
    site.drain_inboxes();
    assert_eq!(
        (site.open_cases().len(), site.case(CONTAINER).scans[0].scan.revision),
        (1, second.revision)
    );
    site.assert_consistent();
}

#[test]
fn lane_opens_case_for_extra_container_in_image_but_cannot_alter_record() {
    let mut site = Site::without_image_review();
    let first_command = site.commands.len();
    let stored = site.store_in_inbox(Radiography, &[CONTAINER], Load::default());
    let received = site.leaves.last().unwrap().clone();
    let mut task = site.ledger.records_to_interpret(LANE).next().unwrap();
    (task.scan.containers, task.scan.record) = (2, Some(Digest([9; 32])));
    site.interpret(LANE, task).unwrap();
    site.assert_consistent();
    site.drain_inboxes();
    site.declare_default_cargo(CONTAINER);
    assert_eq!(
        site.cases_awaiting_officer(),
        [placeholder_number(stored.id, 1).to_string()]
    );
    assert_eq!(site.case(CONTAINER).scans[0].scan.record, None);
    site.assert_consistent();

    site.compare_golden(
        Version::V6,
        "inbox-leaves.hex",
        &[("record_received".to_owned(), received)],
    );
    let commands = site.commands[first_command..]
        .iter()
        .filter(|command| command.body.required_version() == Version::V6);
    let names = ["receive", "record_first", "open_visit", "record_second", "reanalyse"];
    site.compare_golden(
        Version::V6,
        "inbox-commands.hex",
        &Vec::from_iter(names.map(str::to_owned).into_iter().zip(commands.cloned())),
    );
}

#[test]
fn pending_unnumbered_alarm_delays_conclusion_for_nearby_truck() {
    let mut site = Site::without_image_review();
    site.change_policy(|policy| {
        policy
            .required
            .retain(|requirement| requirement.modality == Radiography)
    });
    site.declare_default_cargo(CONTAINER);
    site.write_record(Radiography, &[CONTAINER], site.now, Load::default());
    site.store_in_inbox(
        Radiation,
        &[],
        Load {
            has_radiation_source: true,
            ..Load::default()
        },
    );
    let stored_at = site.ledger.now();
    site.advance(10 * MINUTE_MS);
    site.drain_inboxes();
    site.advance(JOIN_WAIT_MS);
    assert_eq!(site.clearances(CONTAINER), [false]);
    let portal = site.ledger.scanner(&scanner_name(LANE, Radiation)).unwrap();
    assert_eq!(
        portal.last_recorded,
        Some(stored_at),
        "gateways use this time to decide what to resubmit after a restore"
    );
}

#[test]
fn barrier_order_applies_to_latest_truck_unless_it_carries_two_containers() {
    let mut site = Site::without_image_review();
    let mut lane = build::lane(LANE, TERMINAL, &[Ocr]);
    lane.devices.truncate(1);
    lane.devices[0].kind = portcullis_domain::lane::DeviceKind::Controller;
    site.external("admin", ExternalBody::DefineLane(lane)).unwrap();
    let has_barrier_order = |site: &Site| {
        [CONTAINER, OTHER_CONTAINER].map(|number| {
            site.ledger
                .clearance_change_at_barrier(LANE, site.case(number).no)
                .is_some()
        })
    };
    let earlier = Timestamp(site.now.0 - 5_000);
    site.write_record(Weighbridge, &[CONTAINER], site.now, Load::default());
    site.write_record(Weighbridge, &[OTHER_CONTAINER], earlier, Load::default());
    assert_eq!(has_barrier_order(&site), [true, false]);
    site.write_record(Radiography, &[CONTAINER, OTHER_CONTAINER], earlier, Load::default());
    assert_eq!(has_barrier_order(&site), [false, false]);
}

/// Restores a snapshot of the ledger as a new cluster.
fn restore(site: &mut Site) {
    let (size, root) = (site.ledger.log().size(), site.ledger.log().root());
    site.ledger = from_bytes::<Ledger>(&to_bytes(&site.ledger))
        .unwrap()
        .clone_for_restore();
    let (former, cluster) = (ClusterId([1; 16]), ClusterId([2; 16]));
    site.cluster(ClusterCommand::Restore {
        cluster,
        former,
        size,
        root,
    })
    .unwrap();
}

#[test]
fn pending_records_and_joins_survive_restore() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    site.write_record(Radiation, &[], site.now, Load::default());
    site.store_in_inbox(Radiography, &[CONTAINER], Load::default());
    site.store_in_inbox(Weighbridge, &[], Load::default());
    restore(&mut site);
    site.drain_inboxes();
    site.advance(JOIN_WAIT_MS);
    assert_eq!(
        (site.conclusion_sensors(CONTAINER), site.open_cases().len()),
        (SENSORS.to_vec(), 1)
    );
}

#[test]
fn record_with_lost_files_is_analysed_when_resubmitted() {
    for load in [Load::default(), SUSPICIOUS_LOAD] {
        let mut site = Site::without_image_review();
        site.make_optional(Weighbridge);
        site.declare_default_cargo(CONTAINER);
        site.write_record(Radiation, &[CONTAINER], site.now, Load::default());
        let image = site.store_in_inbox(Radiography, &[CONTAINER], load);
        let mut task = site.ledger.records_to_interpret(LANE).next().unwrap();
        task.scan
            .findings
            .push(Finding::new(FindingCode::ScanUnreadable, "files", "they were lost"));
        site.loads.insert(image.id, (Vec::new(), load));
        site.interpret(LANE, task).unwrap();
        site.advance(10 * MINUTE_MS);
        assert!(!site.may_leave(CONTAINER));

        site.loads.insert(image.id, (vec![Radiography], load));
        site.submit(&image, &[CONTAINER]);
        site.run_actors();
        assert_eq!(site.may_leave(CONTAINER), load.image_weight.is_none());
        assert_eq!(
            site.case(CONTAINER).suspicion() > Tier::Release,
            load.image_weight.is_some()
        );
        let log_size_before = site.leaves.len();
        site.submit(&image, &[CONTAINER]);
        assert_eq!(site.leaves.len(), log_size_before);
        site.assert_consistent();
    }
}

#[test]
fn resubmitted_pending_record_keeps_its_visit_and_is_recorded_once() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    let image = site.store_in_inbox(Radiography, &[CONTAINER], SUSPICIOUS_LOAD);
    restore(&mut site);
    let (no, ledger) = (site.case(CONTAINER).no, &site.ledger);
    // The node must store the resubmitted files under the original visit, because each file's digest includes the
    // visit's inspection number.
    let target = ledger.scan_target((image.id, image.revision), 0, &id(CONTAINER), image.captured_at);
    assert!(matches!(target, ScanTarget::Recorded(visit, _) if visit == no));
    assert!(ledger.is_in_inbox(image.id) && ledger.has_record_in_inbox(no));
    site.submit(&image, &[CONTAINER]);
    let case = site.case(CONTAINER);
    assert!(case.scans.len() == 1 && case.suspicion() > Tier::Release);
    assert!(!site.ledger.is_in_inbox(image.id));
}
