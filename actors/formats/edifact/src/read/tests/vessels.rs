//! Tests for loading and discharge reports, arrival times, and cargo bound for other ports.

use super::*;
use crate::interchange::SkipReason;

const NOON_MS: u64 = 1_772_366_400_000;
const VESSEL_SEGMENT: &str = "TDT+20+V1+1++EXL:172+++ZZ1234:103'";

pub(super) fn read_at_rotterdam(identifier: &str, body: &str) -> Message {
    let options = ReadOptions {
        ports: vec!["NLRTM".parse().unwrap()],
    };
    let mut interchange = read(enveloped(identifier, body).as_bytes(), &options, || [0; 16]).unwrap();
    interchange.messages.remove(0)
}

#[test]
fn vessel_report_yields_loading_or_discharge_and_skips_restows() {
    let moves = "EQD+CN+A1+22G1++2+5'DTM+203:202603011200:203'MEA+AAE+G+KGM:12300'\
                 EQD+CN+B2+22G1++4+5'EQD+CN+C3+22G1++5+5'EQD+CN+D4+22G1++14+5'EQD+CN+E5+22G1++7+5'";
    for identifier in ["COARRI:D:95B:UN:ITG12", "COARRI:D:00B:UN:SMDG20"] {
        for document_code in [46, 122, 270, 44, 98, 119] {
            let report = read_at_rotterdam(identifier, &format!("BGM+{document_code}+R+9'{VESSEL_SEGMENT}{moves}"));
            let [item] = report.items.as_slice() else {
                panic!("{report:?}")
            };
            match (&item.action, document_code) {
                (Action::Loaded(moved), 46 | 122 | 270) => assert_eq!(moved.at.unwrap().local_ms, NOON_MS),
                (Action::Discharged(plan), 44 | 98 | 119) => assert_eq!(plan.gross_mass_g, Some(10_000_000)),
                other => panic!("{other:?}"),
            }
            let reasons: Vec<SkipReason> = report.skipped.into_iter().map(|skipped| skipped.reason).collect();
            assert_eq!(
                reasons[..3],
                [SkipReason::Restow, SkipReason::Restow, SkipReason::Restow]
            );
            assert_eq!(reasons[3..], [SkipReason::Shortlanded]);
        }
    }
}

#[test]
fn a_vessel_report_of_an_unknown_kind_is_refused_and_one_from_another_port_skipped() {
    const COARRI: &str = "COARRI:D:95B:UN";
    for (head, expected_error) in [("BGM+117+R+9'", "\"117\""), ("BGM+46+R+9'FTX+OSI++D'", "FTX+OSI")] {
        let error = try_read(enveloped(COARRI, &format!("{head}EQD+CN+A1'"))).unwrap_err();
        assert!(error.to_string().contains(expected_error), "{error}");
    }
    let read_loading_report =
        |ports: &str| read_at_rotterdam(COARRI, &format!("BGM+270+R+9'{VESSEL_SEGMENT}{ports}EQD+CN+A1'"));
    let foreign = read_loading_report("LOC+9+CNSHA'LOC+11+NLRTM'");
    assert_eq!(foreign.skipped[0].reason, SkipReason::Elsewhere("CNSHA".to_owned()));
    assert!(read_loading_report("LOC+11+NLRTM'").items.is_empty());
    assert_eq!(read_loading_report("LOC+9+NLRTM'LOC+11+CNSHA'").items.len(), 1);
}

#[test]
fn arrival_time_is_used_only_for_inbound_calls_at_this_port() {
    const ETA: &str = "DTM+132:202603011200:203'";
    const ATA: &str = "DTM+178:202603011300:203'";
    for (message_type, document_code, transport, expected) in [
        ("CUSCAR", 85, format!("LOC+60+NLRTM'{ETA}"), Some(NOON_MS)),
        ("CUSCAR", 85, ETA.to_owned(), Some(NOON_MS)),
        (
            "CUSCAR",
            85,
            format!("LOC+60+NLRTM'{ETA}{ATA}"),
            Some(NOON_MS + 3_600_000),
        ),
        (
            "CUSCAR",
            85,
            format!("LOC+9+BRSSZ'{ATA}LOC+60+NLRTM'{ETA}"),
            Some(NOON_MS),
        ),
        ("CUSCAR", 85, format!("LOC+60+DEHAM'{ETA}"), None),
        ("CUSCAR", 85, format!("{ETA}LOC+60+DEHAM'"), None),
        ("CUSCAR", 85, format!("LOC+9+NLRTM'{ETA}"), None),
        ("CUSCAR", 85, format!("TDT+30'{ETA}"), None),
        (
            "BAPLIE",
            658,
            format!("LOC+5+GBFXT'LOC+61+NLRTM'{ATA}{ETA}"),
            Some(NOON_MS),
        ),
        ("BAPLIE", 658, format!("LOC+5+GBFXT'LOC+61+BEANR'{ETA}"), None),
        ("COPRAR", 43, format!("LOC+11+NLRTM'{ETA}"), Some(NOON_MS)),
        ("COPRAR", 45, format!("LOC+9+NLRTM'{ETA}"), None),
    ] {
        let body = format!("BGM+{document_code}+M+9'{VESSEL_SEGMENT}{transport}EQD+CN+A1'");
        let arrival = read_at_rotterdam(&format!("{message_type}:D:95B:UN"), &body).items[0].arrival;
        assert_eq!(arrival.map(|at| at.local_ms), expected, "{message_type} {body}");
    }
}

#[test]
fn a_manifest_skips_a_container_only_if_all_its_cargo_is_for_other_ports() {
    for (header, consignments, is_kept) in [
        ("LOC+60+NLRTM'", &["LOC+11+DEHAM'"][..], false),
        ("LOC+11+DEHAM'", &[""], false),
        ("LOC+9+NLRTM'", &["LOC+9+BRSSZ'LOC+11+DEHAM'"], false),
        ("", &[""], true),
        ("", &["LOC+11+HAM'"], true),
        ("", &["LOC+11+ROTTERDAM'"], true),
        ("LOC+11+DEHAM'", &["LOC+11+NLRTM'"], true),
        ("LOC+11+NLRTM'LOC+11+DEHAM'", &[""], true),
        ("", &["LOC+11+DEHAM'", "LOC+11+NLRTM'"], true),
        ("", &["LOC+11+DEHAM'", ""], true),
        ("", &["LOC+13+NLRTM'LOC+11+DEHAM'"], true),
        ("", &["LOC+9+NLRTM'LOC+11+USNYC'"], true),
        ("LOC+9+NLRTM'", &["LOC+11+USNYC'"], true),
    ] {
        let bills = consignments.iter().map(|ports| format!("CNI+1'{ports}GID+1'SGP+A1'"));
        let body = format!(
            "BGM+85+M+9'{VESSEL_SEGMENT}{header}EQD+CN+A1'{}",
            String::from_iter(bills)
        );
        let manifest = read_at_rotterdam("CUSCAR:D:95B:UN", &body);
        let skipped: Vec<SkipReason> = manifest.skipped.into_iter().map(|entry| entry.reason).collect();
        let expected = Vec::from_iter((!is_kept).then(|| SkipReason::OtherPort("DEHAM".to_owned())));
        assert_eq!(
            (manifest.items.len(), skipped),
            (usize::from(is_kept), expected),
            "{body}"
        );
        assert_eq!(message("CUSCAR:D:95B:UN", &body).items.len(), 1, "no ports: {body}");
    }
}
