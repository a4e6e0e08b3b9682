//! Tests that a suspicious scan result, or the requirement for a scan, is never lost.

use portcullis_domain::command::VisitCommand;
use portcullis_domain::explanation::Control;
use portcullis_domain::id::ClusterId;

use super::*;

fn selective(version: Version) -> Port {
    port(version, Some(SelectionPolicy::with_budget(0)))
}

fn with_alarm(mut scan: Scan) -> Scan {
    scan.findings
        .push(Finding::new(FindingCode::RecognitionAlarm, "record", "ARD"));
    scan
}

/// Revises the first record with a clean image of `container`, and detaches the record from any other container.
fn rewrite(port: &mut Port, image: u8, container: &str) {
    let (id, revision) = (record(port, 1, container).id, Digest([9; 32]));
    let update = Scan {
        id,
        revision,
        ..record(port, image, container)
    };
    submit(port, &update, CLEAN);
    for (inspection, equipment) in port.ledger.misattached(id, &[update.named]) {
        command(
            port,
            ScanCommand::Detach {
                inspection,
                equipment,
                scan: id,
            },
        );
    }
}

#[apply(from_v5!)]
fn the_next_visit_inherits_the_suspicion_of_a_closed_one(version: Version) {
    for (weight, stage) in [(CLEAN, Stage::UnderReview), (CONTRABAND, Stage::Held)] {
        for announced in [false, true] {
            let mut port = selective(version);
            if announced {
                declare(&mut port, BOX, "M");
                settle(&mut port, BOX);
            }
            let flagged = with_alarm(record(&port, 1, BOX));
            submit(&mut port, &flagged, weight);
            let (inspection, reason) = (port.case(BOX).no, "not in the yard".to_owned());
            port.external("ana", ExternalBody::Visit(VisitCommand::Close { inspection, reason }))
                .unwrap();
            declare(&mut port, BOX, "M");
            assert_eq!(settle(&mut port, BOX), stage);
            port.check();
        }
    }
}

#[apply(from_v5!)]
fn a_vendors_alarm_outlasts_an_update_and_follows_a_corrected_number(version: Version) {
    for first in [BOX, MISREAD, SECOND] {
        let mut port = port(version, None);
        declare(&mut port, BOX, "M");
        let flagged = with_alarm(record(&port, 1, first));
        submit(&mut port, &flagged, CLEAN);
        rewrite(&mut port, 1, BOX);
        assert_eq!(settle(&mut port, BOX), Stage::UnderReview);
        assert_eq!(port.case(BOX).scans[0].scan.findings, flagged.findings);
        assert_eq!(port.ledger.inspections_from(InspectionNo(0)).count(), 1);
        port.check();
    }
}

#[apply(from_v5!)]
fn a_suspicious_image_stays_with_an_officer_when_an_update_replaces_it(version: Version) {
    for (first, control) in [(BOX, Control::ScanRevised), (MISREAD, Control::Unidentified)] {
        let mut port = selective(version);
        declare(&mut port, BOX, "M");
        settle(&mut port, BOX);
        scan(&mut port, 1, first, CONTRABAND);
        rewrite(&mut port, 2, BOX);
        let case = port.case(first);
        assert_ne!(
            headline(&case, None, Reader::Public).control,
            Some(Control::ScanRevised)
        );
        assert_eq!(
            (case.stage, headline(&case, None, Reader::Customs).control),
            (Stage::Held, Some(control))
        );
        port.check();
    }
}

#[apply(from_v5!)]
fn a_suspicious_scan_with_a_misread_number_raises_an_alarm_and_offers_a_container_that_has_left(version: Version) {
    let mut port = released(version, BOX);
    let right = port.case(BOX).no;
    scan(&mut port, 2, MISREAD, CONTRABAND);
    assert_eq!(alarms(&mut port), [format!("scan:{MISREAD}")]);
    assert_eq!(port.stage(BOX) == Stage::Released, version < Version::V6);
    if version >= Version::V6 {
        port.rule(BOX, Ruling::Release).unwrap();
    }
    port.depart(BOX).unwrap();
    assert_eq!(
        port.ledger.scan_candidates(&port.case(MISREAD)),
        [(right, id(BOX), Some(1))]
    );
}

#[apply(from_v5!)]
fn a_referral_needs_a_scan_that_was_captured_after_it(version: Version) {
    let mut port = selective(version);
    declare(&mut port, BOX, "M");
    scan(&mut port, 1, BOX, CLEAN);
    assert_eq!(settle(&mut port, BOX), Stage::Released);
    let buffered = record(&port, 2, BOX);
    port.wait(HOUR_MS);
    port.refer(BOX, Channel::Scan).unwrap();
    submit(&mut port, &buffered, CLEAN);
    assert_eq!(settle(&mut port, BOX), Stage::Queued);
    scan(&mut port, 3, BOX, CLEAN);
    // A later selection does not invalidate the scan.
    port.wait(HOUR_MS);
    declare(&mut port, BOX, "N");
    assert_eq!(settle(&mut port, BOX), Stage::Released);
    port.check();
}

#[apply(from_v5!)]
fn an_old_image_stays_old_under_a_new_date_but_its_contraband_holds_the_container(version: Version) {
    for (weight, stage) in [(CLEAN, Stage::Queued), (CONTRABAND, Stage::Held)] {
        let mut port = port(version, None);
        declare(&mut port, BOX, "M");
        let mut old = record(&port, 1, BOX);
        old.captured_at.0 -= 72 * HOUR_MS;
        submit(&mut port, &old, weight);
        let mut again = Scan {
            fingerprint: old.fingerprint,
            ..record(&port, 2, BOX)
        };
        again.fingerprint.as_mut().unwrap().0[0] ^= 0xff;
        let touched = Scan {
            revision: Digest([9; 32]),
            ..record(&port, 1, BOX)
        };
        submit(&mut port, &touched, weight);
        submit(&mut port, &again, weight);
        assert_eq!(
            port.ledger
                .alarms()
                .get(&"record:north-1".parse().unwrap())
                .unwrap()
                .times,
            1
        );
        assert_eq!(settle(&mut port, BOX), stage);
        port.check();
    }
}

#[apply(from_v5!)]
fn contraband_in_a_copied_image_does_not_use_up_the_selection(version: Version) {
    let mut port = released(version, SECOND);
    declare(&mut port, BOX, "M");
    let copy = Scan {
        fingerprint: record(&port, 1, BOX).fingerprint,
        ..record(&port, 2, BOX)
    };
    submit(&mut port, &copy, CONTRABAND);
    assert_eq!(
        (settle(&mut port, BOX), alarms(&mut port)),
        (Stage::Queued, vec![format!("scan:{BOX}")])
    );
}

#[apply(from_v5!)]
fn a_restored_cluster_remembers_how_far_each_scanner_had_come(version: Version) {
    let mut port = released(version, BOX);
    let scanner = |port: &Port| port.ledger.scanners().next().unwrap().clone();
    let (last, size, root) = (
        scanner(&port).last_recorded.unwrap(),
        port.ledger.log().size(),
        port.ledger.log().root(),
    );
    port.ledger = port.ledger.detached();
    let (former, cluster) = (ClusterId([1; 16]), ClusterId([2; 16]));
    port.cluster(ClusterCommand::Restore {
        cluster,
        former,
        size,
        root,
    })
    .unwrap();
    scan(&mut port, 2, BOX, CLEAN);
    assert_eq!(scanner(&port).restored_until, Some(last));
}

#[apply(from_v5!)]
fn a_suspicious_scan_cancels_a_permit_in_an_entry_that_terminals_get(version: Version) {
    let mut port = released(version, BOX);
    let permit = VisitCommand::PermitMove {
        inspection: port.case(BOX).no,
        destination: "south".parse().unwrap(),
        within_ms: 3_600_000,
        returns: false,
        reason: "transfer".to_owned(),
    };
    port.external("ana", ExternalBody::Visit(permit)).unwrap();
    scan(&mut port, 2, BOX, CLEAN);
    assert!(port.case(BOX).visit.permit.is_some());
    let suspicious = with_alarm(record(&port, 3, BOX));
    submit(&mut port, &suspicious, CLEAN);
    let cancellations = port
        .leaves
        .iter()
        .filter(|leaf| leaf.event.kind() == "permit_cancelled");
    assert_eq!(cancellations.count(), usize::from(version >= Version::V6));
    port.check();
}

#[apply(from_v5!)]
fn a_container_that_is_brought_back_keeps_its_visit_only_with_a_new_scan(version: Version) {
    for is_scanned in [false, true] {
        let mut port = released(version, BOX);
        let suspicious = with_alarm(record(&port, 2, BOX));
        submit(&mut port, &suspicious, CLEAN);
        let (equipment, gate) = (id(BOX), "road".to_owned());
        port.external("gate", ExternalBody::RecordExit { equipment, gate })
            .unwrap();
        port.wait(3_600_000);
        let arrival = VisitCommand::RecordArrival {
            equipment: id(BOX),
            terminal: port.case(BOX).terminal.clone(),
            mode: portcullis_domain::routing::ArrivalMode::GateIn,
        };
        port.external("gate", ExternalBody::Visit(arrival)).unwrap();
        if is_scanned {
            scan(&mut port, 3, BOX, CLEAN);
        }
        port.rule(BOX, Ruling::Release).unwrap();
        assert_eq!(port.depart(BOX).is_ok(), is_scanned || version < Version::V6);
        port.check();
    }
}

#[test]
fn a_clean_view_counts_only_once_the_other_view_of_its_record_is_delivered() {
    use portcullis_domain::scan::{FileKind, ScanFile};
    let mut port = port(Version::NEWEST, None);
    declare(&mut port, BOX, "M");
    for (second, stage) in [(None, Stage::Queued), (Some(Digest([2; 32])), Stage::Released)] {
        let files = [Some(Digest([1; 32])), second].map(|stored| ScanFile {
            kind: FileKind::Image,
            size: 9,
            stored,
        });
        let scan = Scan {
            revision: Digest::of(&to_bytes(&second)),
            files: files.to_vec(),
            ..record(&port, 1, BOX)
        };
        submit(&mut port, &scan, CLEAN);
        assert_eq!(settle(&mut port, BOX), stage);
    }
}
