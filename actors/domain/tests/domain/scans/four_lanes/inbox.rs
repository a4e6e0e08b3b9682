//! Tests for pending records, which are stored in a lane's inbox but not yet interpreted.

use portcullis_domain::codec::from_bytes;
use portcullis_domain::id::ClusterId;
use portcullis_domain::ledger::Ledger;

use super::*;

const SUSPECT: Load = Load {
    object: Some(CONTRABAND),
    has_source: false,
    is_overweight: false,
    is_image_defective: false,
    lost: None,
};

impl Site {
    fn store(&mut self, sensor: Modality, numbers: &[&str], load: Load) -> Scan {
        self.lanes_are_stalled = true;
        let scan = self.write(sensor, numbers, self.now, load);
        self.lanes_are_stalled = false;
        scan
    }
}

#[test]
fn a_waiting_record_delays_a_release_on_documents_and_raises_an_alarm_if_it_stays() {
    over(FILES, |site| {
        site.scan_at_the_gate();
        site.store(Radiography, &[BOX], SUSPECT);
        site.land(BOX);
        site.advance(3 * MINUTE_MS);
        assert_eq!(
            (site.stage(BOX), alarms(site)),
            (Stage::Profiled, vec!["scanner:radiography-11".to_owned()])
        );
        let remove = ExternalBody::Scan(ScanCommand::Remove(scanner_name(LANE, Radiography)));
        assert_eq!(site.external("ana", remove), Err(RefusalReason::LaneBusy));
        site.check();
        site.empty_inboxes();
        site.run_actors();
        assert_eq!(
            (site.clearances(BOX), site.officers_cases()),
            (vec![false], vec![BOX.to_owned()])
        );
    });
}

#[test]
fn a_freeze_awaits_a_gateway_while_its_scanner_has_a_waiting_record() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.store(Radiography, &[BOX], SUSPECT);
    site.ledger = site.ledger.detached();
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
fn a_waiting_record_delays_a_conclusion() {
    let mut site = Site::unattended();
    site.land(BOX);
    for sensor in SENSORS {
        site.write(sensor, &[BOX], site.now, Load::default());
    }
    site.store(Weighbridge, &[BOX], Load::default());
    let no = site.case(BOX).no;
    assert_eq!(site.conclude(no).unwrap_err().reason, RefusalReason::EvidenceChanged);
    site.empty_inboxes();
    site.run_actors();
    assert!(site.may_leave(BOX));
}

#[test]
fn a_clear_verdict_releases_only_once_a_waiting_record_is_found_clean() {
    for is_overweight in [false, true] {
        over(FILES, |site| {
            site.land(BOX);
            site.drive(BOX);
            site.store(
                Weighbridge,
                &[BOX],
                Load {
                    is_overweight,
                    ..Load::default()
                },
            );
            site.read(Clear);
            assert!(!site.may_leave(BOX));
            site.empty_inboxes();
            assert_eq!(site.clearances(BOX).contains(&true), !is_overweight);
        });
    }
}

#[test]
fn an_officer_cannot_release_past_a_waiting_record() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.drive_with(
        &[BOX],
        Load {
            is_overweight: true,
            ..Load::default()
        },
    );
    site.store(Radiography, &[BOX], Load::default());
    assert_eq!(site.release("ana", BOX, false), Err(RefusalReason::ControlOutstanding));
    site.empty_inboxes();
    site.release("ana", BOX, false).unwrap();
}

#[test]
fn a_suspicious_record_whose_visit_ends_while_it_waits_raises_an_alarm() {
    for is_withdrawn in [false, true] {
        let mut site = Site::unattended();
        site.land(BOX);
        if !is_withdrawn {
            site.drive(BOX);
        }
        site.store(Radiography, &[BOX], SUSPECT);
        if is_withdrawn {
            site.withdraw(BOX)
        } else {
            site.depart(BOX)
        }
        .unwrap();
        site.empty_inboxes();
        assert_eq!(alarms(&mut site), [format!("late:{BOX}")]);
        site.check();
    }
}

#[test]
fn a_join_waits_for_a_stored_record_that_may_name_another_truck() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.write(Radiography, &[BOX], site.now, Load::default());
    site.write(Radiation, &[], site.now, Load::default());
    site.store(Radiography, &[SECOND], Load::default());
    site.advance(2 * MINUTE_MS);
    assert_eq!(site.case(BOX).scans.len(), 1);
}

#[test]
fn revisions_are_interpreted_once_and_in_order_and_the_last_one_corrects_the_number() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.lanes_are_stalled = true;
    let first = site.write(Radiography, &[MISREAD], site.now, Load::default());
    let second = Scan {
        revision: Digest([2; 32]),
        ..first.clone()
    };
    for (scan, number) in [(&first, MISREAD), (&second, BOX), (&second, BOX)] {
        site.submit(scan, &[number]);
    }
    assert_eq!(site.ledger.lanes_with_records().count(), 2);
    let [task] = Vec::from_iter(site.ledger.records_due(LANE)).try_into().unwrap();
    assert_eq!(site.interpret(LANES[1], task), Err(RefusalReason::StalePlan));
    site.empty_inboxes();
    assert_eq!(
        (site.open_cases().len(), site.case(BOX).scans[0].scan.revision),
        (1, second.revision)
    );
    site.check();
}

#[test]
fn the_lane_opens_a_case_for_a_container_that_only_the_image_shows_and_cannot_alter_the_record() {
    let mut site = Site::unattended();
    let first_command = site.commands.len();
    let stored = site.store(Radiography, &[BOX], Load::default());
    let received = site.leaves.last().unwrap().clone();
    let mut task = site.ledger.records_due(LANE).next().unwrap();
    (task.scan.containers, task.scan.record) = (2, Some(Digest([9; 32])));
    site.interpret(LANE, task).unwrap();
    site.check();
    site.empty_inboxes();
    site.land(BOX);
    assert_eq!(site.officers_cases(), [placeholder(stored.id, 1).to_string()]);
    assert_eq!(site.case(BOX).scans[0].scan.record, None);
    site.check();

    site.compare_golden(
        Version::V6,
        "inbox-leaves.hex",
        &[("record_received".to_owned(), received)],
    );
    let commands = site.commands[first_command..]
        .iter()
        .filter(|one| one.body.needs() == Version::V6);
    let names = ["receive", "record_first", "open_visit", "record_second", "reanalyse"];
    site.compare_golden(
        Version::V6,
        "inbox-commands.hex",
        &Vec::from_iter(names.map(str::to_owned).into_iter().zip(commands.cloned())),
    );
}

#[test]
fn a_waiting_alarm_without_a_number_delays_the_conclusion_of_the_truck_beside_it() {
    let mut site = Site::unattended();
    site.change_policy(|policy| policy.required.retain(|one| one.modality == Radiography));
    site.land(BOX);
    site.write(Radiography, &[BOX], site.now, Load::default());
    site.store(
        Radiation,
        &[],
        Load {
            has_source: true,
            ..Load::default()
        },
    );
    let stored_at = site.ledger.now();
    site.advance(10 * MINUTE_MS);
    site.empty_inboxes();
    site.advance(JOIN_MS);
    assert_eq!(site.clearances(BOX), [false]);
    let portal = site.ledger.scanner(&scanner_name(LANE, Radiation)).unwrap();
    assert_eq!(
        portal.last_recorded,
        Some(stored_at),
        "gateways use this time to decide what to resubmit after a restore"
    );
}

#[test]
fn the_barrier_follows_the_latest_truck_unless_that_carries_two_containers() {
    let mut site = Site::unattended();
    let mut lane = build::lane(LANE, TERMINAL, &[Ocr]);
    lane.devices.truncate(1);
    lane.devices[0].kind = portcullis_domain::lane::DeviceKind::Controller;
    site.external("admin", ExternalBody::DefineLane(lane)).unwrap();
    let has_order = |site: &Site| {
        [BOX, SECOND].map(|one| {
            site.ledger
                .clearance_change_at_barrier(LANE, site.case(one).no)
                .is_some()
        })
    };
    let earlier = Timestamp(site.now.0 - 5_000);
    site.write(Weighbridge, &[BOX], site.now, Load::default());
    site.write(Weighbridge, &[SECOND], earlier, Load::default());
    assert_eq!(has_order(&site), [true, false]);
    site.write(Radiography, &[BOX, SECOND], earlier, Load::default());
    assert_eq!(has_order(&site), [false, false]);
}

/// Restores a snapshot of the ledger as a new cluster.
fn restore(site: &mut Site) {
    let (size, root) = (site.ledger.log().size(), site.ledger.log().root());
    site.ledger = from_bytes::<Ledger>(&to_bytes(&site.ledger)).unwrap().detached();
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
fn waiting_records_and_an_open_join_survive_a_restore() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.write(Radiation, &[], site.now, Load::default());
    site.store(Radiography, &[BOX], Load::default());
    site.store(Weighbridge, &[], Load::default());
    restore(&mut site);
    site.empty_inboxes();
    site.advance(JOIN_MS);
    assert_eq!((site.weighed(BOX), site.open_cases().len()), (SENSORS.to_vec(), 1));
}

#[test]
fn a_record_whose_files_were_lost_counts_when_it_is_submitted_again() {
    for load in [Load::default(), SUSPECT] {
        let mut site = Site::unattended();
        site.land(BOX);
        site.write(Radiation, &[BOX], site.now, Load::default());
        let image = site.store(Radiography, &[BOX], load);
        let mut task = site.ledger.records_due(LANE).next().unwrap();
        task.scan
            .findings
            .push(Finding::new(FindingCode::ScanUnreadable, "files", "they were lost"));
        site.loads.insert(image.id, (Vec::new(), load));
        site.interpret(LANE, task).unwrap();
        site.advance(10 * MINUTE_MS);
        assert!(!site.may_leave(BOX));

        site.loads.insert(image.id, (vec![Radiography], load));
        site.submit(&image, &[BOX]);
        site.run_actors();
        assert_eq!(site.may_leave(BOX), load.object.is_none());
        assert_eq!(site.case(BOX).suspicion() > Tier::Release, load.object.is_some());
        let entries = site.leaves.len();
        site.submit(&image, &[BOX]);
        assert_eq!(site.leaves.len(), entries);
        site.check();
    }
}

#[test]
fn a_record_that_is_submitted_again_while_it_waits_keeps_its_visit_and_counts_once() {
    let mut site = Site::unattended();
    site.land(BOX);
    let image = site.store(Radiography, &[BOX], SUSPECT);
    restore(&mut site);
    let (no, ledger) = (site.case(BOX).no, &site.ledger);
    // The node must store the files under the same visit, because their digests include its number.
    let target = ledger.scan_target((image.id, image.revision), 0, &id(BOX), image.captured_at);
    assert!(matches!(target, ScanTarget::Recorded(visit, _) if visit == no));
    assert!(ledger.is_in_inbox(image.id) && ledger.has_record_in_inbox(no));
    site.submit(&image, &[BOX]);
    let case = site.case(BOX);
    assert!(case.scans.len() == 1 && case.suspicion() > Tier::Release);
    assert!(!site.ledger.is_in_inbox(image.id));
}
