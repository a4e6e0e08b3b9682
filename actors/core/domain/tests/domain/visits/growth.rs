//! Tests that the snapshot stops growing under steady traffic, and that compressed history decides as before.

use std::collections::BTreeMap;

use portcullis_domain::codec::from_bytes;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::report::ReportKind::GateOut;
use portcullis_ledger::Ledger;

use super::reports::{RIFLES, house_manifest, move_report, report_command, with_goods, with_move_time, with_seal};
use super::*;
use crate::scans;

const VISITS_PER_DAY: u32 = 24;

fn sizes(port: &Port) -> BTreeMap<&'static str, usize> {
    BTreeMap::from_iter(port.ledger.snapshot_sizes())
}

fn counts(port: &Port) -> BTreeMap<&'static str, usize> {
    BTreeMap::from_iter(port.ledger.memory_parts())
}

fn container(number: u32) -> String {
    let mut candidates = (0..10).map(|check_digit| format!("TSTU{number:06}{check_digit}"));
    candidates.find(|text| id(text).findings().is_empty()).unwrap()
}

/// Returns a manifest with the container's own bill, seal and consignee.
fn cargo(voyage: &str, container: &str) -> Manifest {
    let mut cargo = with_seal(&container[5..], manifest(voyage));
    cargo.routing.bills[0].number = format!("B-{}", &container[4..]).parse().unwrap();
    cargo.parties = vec![party(PartyRole::Consignee, container)];
    cargo
}

fn gate_out(port: &mut Port, container: &str) {
    let exit = with_move_time(port.ledger.now(), move_report());
    port.external("tos", report_command(container, "north", GateOut, exit))
        .unwrap();
}

fn import(port: &mut Port, voyage: &str, container: &str) {
    send(port, container, cargo(voyage, container));
    send(port, container, discharge(voyage));
    gate_out(port, container);
}

fn declare_rifles(port: &mut Port, voyage: &str, container: &str) {
    let rifles = with_goods(RIFLES, 12, cargo(voyage, container));
    port.external("tos", declaration(container, "north", rifles)).unwrap();
}

/// Runs one vessel call, in which half of the visits each take a different unusual course.
fn run_day(port: &mut Port, day: u8) {
    let voyage = &(1000 + u32::from(day)).to_string();
    for course in 0..VISITS_PER_DAY {
        port.wait(DAY_MS / u64::from(VISITS_PER_DAY));
        let container = &container(u32::from(day) * VISITS_PER_DAY + course);
        let declared = cargo(voyage, container);
        let bill = declared.routing.bills[0].number.clone();
        if course < 2 {
            let (containers, confirmed) = (vec![id(container)], true);
            port.targeting("kim", TargetingCommand::OrderScans { containers, confirmed })
                .unwrap();
        } else if course < 4 {
            let mut house = house_manifest(voyage, &format!("H{container}"), COFFEE, 6);
            house.routing.bills[0].number = bill.clone();
            house.join_by_bill(bill.clone());
            let placeholder = EquipmentId::for_bill(&bill);
            port.external("forwarder", declaration(placeholder.as_str(), "north", house))
                .unwrap();
        }
        // The container of this order or house bill never comes.
        if course == 0 || course == 2 {
            continue;
        }
        send(port, container, declared.clone());
        if course == 4 || course == 5 {
            port.withdraw(container).unwrap();
            if course == 4 {
                continue;
            }
            send(port, container, declared);
        }
        send(port, container, discharge(voyage));
        let inspection = port.case(container).no;
        match course {
            1 => _ = port.pass(container, SCANNING_LANE).unwrap(),
            6 => scans::scan(port, day, container, scans::CLEAN),
            7 => {
                let (target, agency) = (StopTarget::Bill(bill), Agency::Police);
                let key = StopKey { target, agency };
                place_stop(port, "eva", &key).unwrap();
                lift_with_two_officers(port, &key);
            }
            8 => {
                port.refer(container, Channel::Examination).unwrap();
                port.examine(container, true).unwrap();
                port.adjudicate(container, Ruling::Seize).unwrap();
                let reason = "to the depot".to_owned();
                port.external("ben", ExternalBody::AuthorizeRemoval { inspection, reason })
                    .unwrap();
            }
            9 => {
                let reason = "gate-out lost".to_owned();
                visit_command(port, "ana", VisitCommand::Close { inspection, reason }).unwrap();
                continue;
            }
            _ => {}
        }
        gate_out(port, container);
        match course {
            10 => declare_rifles(port, voyage, container),
            11 => gate_out(port, container),
            _ => {}
        }
        assert_eq!(port.ledger.open_inspection(&id(container)), None, "course {course}");
    }
    for alarm in Vec::from_iter(port.ledger.alarms().iter().map(|(key, _)| key.clone())) {
        let reason = "followed up".to_owned();
        port.external("finn", ExternalBody::AcknowledgeAlarm { alarm, reason })
            .unwrap();
    }
}

#[test]
fn after_the_longest_window_only_request_ids_and_the_capped_scan_index_grow() {
    let mut port = scans::port(Version::NEWEST, Some(SelectionPolicy::with_budget(0)));
    // The longest window is 90 days. Some parts are pruned in batches, so the peaks are compared.
    let [(early, early_counts), (late, late_counts)] = [0..130, 130..210].map(|days| {
        let mut peaks = sizes(&port);
        for day in days {
            run_day(&mut port, day);
            for (part, size) in sizes(&port) {
                peaks.insert(part, size.max(peaks[part]));
            }
        }
        (peaks, counts(&port))
    });
    for (part, size) in &late {
        let new_items = || late_counts[part] - early_counts[part];
        let allowance = match *part {
            "request_ids" => 16 * new_items(),
            "scans" => 400 * new_items(),
            // Less than one container number a day.
            _ => 600,
        };
        assert!(
            *size <= early[part] + allowance,
            "{part} grows: {early:?}, then {late:?}"
        );
    }
    let snapshot = to_bytes(&port.ledger);
    assert_eq!(sizes(&port).values().sum::<usize>(), snapshot.len());
    assert!(from_bytes::<Ledger>(&snapshot).unwrap() == port.ledger);
}

#[test]
fn ended_visits_take_less_than_a_third_of_their_size_in_version_6() {
    let [plain, compressed] = [Version::V6, Version::V7].map(|version| {
        let mut port = port_without_scan_budget(version);
        for number in 0..200 {
            port.wait(HOUR_MS / 3);
            import(&mut port, &(1 + number % 3).to_string(), &container(number));
        }
        sizes(&port)["ended_visits"]
    });
    assert!(compressed * 3 < plain, "{compressed} against {plain} bytes");
}

#[test]
fn a_late_document_is_compared_after_the_first_visit_of_its_vessel_has_expired() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    import(&mut port, "1", CONTAINER);
    port.wait(60_000);
    import(&mut port, "1", CONTAINER_2);
    port.wait(30 * DAY_MS - 30_000);
    import(&mut port, "2", CONTAINER_3);
    assert_eq!(counts(&port)["ended_visits"], 2);
    declare_rifles(&mut port, "1", CONTAINER_2);
    assert_eq!(alarms(&port), [format!("late:{CONTAINER_2}")]);
    port.assert_consistent();
}

#[test]
fn a_late_document_is_compared_with_a_visit_that_ended_before_the_upgrade() {
    let mut port = port_without_scan_budget(Version::V6);
    import(&mut port, "1", CONTAINER);
    port.external("admin", ExternalBody::FinishUpgrade { version: Version::V7 })
        .unwrap();
    import(&mut port, "1", CONTAINER_2);
    for container in [CONTAINER, CONTAINER_2] {
        declare_rifles(&mut port, "1", container);
        assert!(alarms(&port).contains(&format!("late:{container}")));
    }
    port.assert_consistent();
}

#[test]
fn a_visit_that_ended_under_a_wrong_clock_does_not_stop_expiry() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    port.wait(1000 * DAY_MS);
    import(&mut port, "1", CONTAINER);
    port.now.0 -= 1000 * DAY_MS;
    import(&mut port, "2", CONTAINER_2);
    port.wait(31 * DAY_MS);
    import(&mut port, "3", CONTAINER_3);
    assert_eq!((counts(&port)["bills"], counts(&port)["ended_visits"]), (1, 1));
}
