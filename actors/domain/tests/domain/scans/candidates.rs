//! An unidentified scan blocks the release of its candidate containers until it is assigned to a container.

use portcullis_domain::scan::placeholder;
use portcullis_driver::from_v6;

use super::*;

/// Differs from `MISREAD` in its check digit.
fn similar() -> String {
    let mut numbers = (0..10).map(|digit| format!("MSKU128456{digit}"));
    numbers.find(|number| id(number).findings().is_empty()).unwrap()
}

fn add_clean(port: &mut Port, number: u8, container: &str) -> Stage {
    declare(port, container, container);
    scan(port, number, container, CLEAN);
    settle(port, container)
}

/// Returns a record that has no container number but mentions `CONTAINER` in its text.
fn mentioning(port: &Port, is_damaged: bool) -> Scan {
    let mut scan = record(port, 9, BOX);
    scan.named = placeholder(scan.id, 0);
    scan.findings = vec![Finding::new(FindingCode::NumberMentioned, "record", BOX)];
    scan.findings
        .extend(is_damaged.then(|| Finding::new(FindingCode::RecordDamaged, "record", "")));
    scan
}

fn detach(port: &mut Port, scan: &Scan) {
    let (inspection, equipment) = (port.case(scan.named.as_str()).no, scan.named.clone());
    command(
        port,
        ScanCommand::Detach {
            inspection,
            equipment,
            scan: scan.id,
        },
    );
}

fn assign(port: &mut Port, scan: &Scan, container: &str, weight: i32) {
    record_with(port, port.case(container).no, container, scan, weight);
    detach(port, scan);
}

#[apply(from_v6!)]
fn similar_numbers_are_stopped_and_the_assignment_frees_the_others(version: Version) {
    for is_announced_later in [false, true] {
        let (mut port, similar) = (released(version, BOX), similar());
        let misread = record(&port, 9, MISREAD);
        if is_announced_later {
            submit(&mut port, &misread, CONTRABAND);
        }
        add_clean(&mut port, 2, &similar);
        add_clean(&mut port, 3, SECOND);
        submit(&mut port, &misread, CONTRABAND);
        let stages = |port: &Port| [BOX, &similar, SECOND].map(|container| port.stage(container));
        assert_eq!(stages(&port), [Stage::UnderReview, Stage::UnderReview, Stage::Released]);
        port.check();

        assign(&mut port, &misread, BOX, CONTRABAND);
        assert_eq!(stages(&port), [Stage::Held, Stage::Released, Stage::Released]);
        assert_eq!(port.leaves.last().unwrap().event.clearance(), Some(true));
        port.check();
    }
}

#[apply(from_v6!)]
fn a_mentioned_number_stops_only_for_a_suspicion_or_a_damaged_record(version: Version) {
    for (weight, is_damaged, stage) in [
        (CLEAN, false, Stage::Released),
        (CLEAN, true, Stage::UnderReview),
        (CONTRABAND, false, Stage::UnderReview),
    ] {
        let mut port = released(version, BOX);
        let scan = mentioning(&port, is_damaged);
        submit(&mut port, &scan, weight);
        assert_eq!(port.stage(BOX), stage);
        let offered = port.ledger.scan_candidates(&port.case(scan.named.as_str()));
        assert_eq!(offered, [(port.case(BOX).no, id(BOX), Some(0))]);
        port.check();
    }
}

#[apply(from_v6!)]
fn a_mentioned_number_never_releases_and_a_damaged_record_never_counts(version: Version) {
    for (is_damaged, stage) in [(false, Stage::Released), (true, Stage::Queued)] {
        let mut port = port(version, None);
        declare(&mut port, BOX, "M");
        let scan = mentioning(&port, is_damaged);
        submit(&mut port, &scan, CLEAN);
        assert_eq!(settle(&mut port, BOX), Stage::Queued);
        assign(&mut port, &scan, BOX, CLEAN);
        assert_eq!(settle(&mut port, BOX), stage);
        port.check();
    }
}

#[apply(from_v6!)]
fn a_repaired_record_frees_its_container_without_an_officer(version: Version) {
    let mut port = released(version, BOX);
    let damaged = mentioning(&port, true);
    submit(&mut port, &damaged, CLEAN);
    let repaired = Scan {
        revision: Digest([7; 32]),
        ..record(&port, 9, BOX)
    };
    submit(&mut port, &repaired, CLEAN);
    detach(&mut port, &damaged);
    assert_eq!(port.stage(BOX), Stage::Released);
    port.check();
}

#[apply(from_v6!)]
fn rewriting_the_record_with_a_clean_image_frees_no_candidate(version: Version) {
    let mut port = released(version, BOX);
    let misread = record(&port, 9, MISREAD);
    submit(&mut port, &misread, CONTRABAND);
    let replaced = Scan {
        id: misread.id,
        ..record(&port, 8, SECOND)
    };
    submit(&mut port, &replaced, CLEAN);
    detach(&mut port, &misread);
    assert_eq!(gate(&port, BOX), [Blocker::SuspiciousScan]);
    port.check();
}

#[apply(from_v6!)]
fn only_the_five_closest_numbers_are_stopped(version: Version) {
    let mut port = port(version, None);
    let fleet = Vec::from_iter((0..6).map(|digit| format!("MSKU12845{digit}0")));
    for container in fleet.iter().map(String::as_str).chain([BOX]) {
        declare(&mut port, container, container);
    }
    scan(&mut port, 9, MISREAD, CONTRABAND);
    let is_stopped = |container: &str| gate(&port, container).contains(&Blocker::SuspiciousScan);
    assert!(is_stopped(BOX));
    assert_eq!(fleet.iter().filter(|container| is_stopped(container)).count(), 4);
}

#[apply(from_v6!)]
fn a_damaged_record_stops_the_released_container_that_it_names(version: Version) {
    let mut port = released(version, BOX);
    let damaged = Scan {
        named: id(BOX),
        ..mentioning(&port, true)
    };
    submit(&mut port, &damaged, CLEAN);
    assert_eq!(gate(&port, BOX), [Blocker::SuspiciousScan]);
    port.check();
}

#[apply(from_v6!)]
fn assigning_the_scan_to_none_of_its_candidates_raises_an_alarm(version: Version) {
    let mut port = released(version, BOX);
    add_clean(&mut port, 3, SECOND);
    let misread = record(&port, 9, MISREAD);
    submit(&mut port, &misread, CONTRABAND);
    assign(&mut port, &misread, SECOND, CONTRABAND);
    assert!(alarms(&mut port).contains(&format!("alone:{SECOND}")));
}

#[apply(from_v6!)]
fn a_similar_number_that_is_still_at_sea_is_not_stopped(version: Version) {
    let mut port = port(version, None);
    let announcement = Announcement {
        ready_at: Some(port.now.plus_millis(7 * 24 * HOUR_MS)),
        ..build::announcement(id(BOX), "north", cuscar("M", "090111", 12))
    };
    port.external("tos", ExternalBody::Announce(announcement)).unwrap();
    scan(&mut port, 9, MISREAD, CONTRABAND);
    assert_eq!(port.case(BOX).scans, []);
}
