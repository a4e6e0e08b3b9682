//! Tests parsing of a container's direction, vessel calls, ports, bills of lading and collector (the haulier, driver
//! and vehicle that pick it up).

use portcullis_domain::routing::ArrivalMode;
use portcullis_domain::visit::IdentityCheck;

use super::unread_content::parties;
use super::vessels::read_at_rotterdam;
use super::*;

const VESSEL: &str = "TDT+20+V1+1++EXL:172+++9000003:146::STAR'";

/// Formats an item's direction, vessel calls, ports and bills. House bills are marked with `*`.
pub(super) fn summary(item: &Item) -> String {
    let routing = &manifest(item).routing;
    let calls = [("in", &routing.inbound), ("out", &routing.outbound)];
    let calls = calls.map(|(label, call)| call.as_ref().map(|call| format!("{label} {call} ")).unwrap_or_default());
    let bills = routing
        .bills
        .iter()
        .map(|bill| format!("{}{}", bill.number, if bill.house { "*" } else { "" }));
    let (direction, from, to) = (routing.direction, &routing.loading_port, &routing.discharge_port);
    format!(
        "{direction:?} {}{from}>{to} {}",
        calls.concat(),
        Vec::from_iter(bills).join(",")
    )
}

#[test]
fn direction_uses_configured_ports_and_falls_back_to_message_codes() {
    for (kind, bgm_code, ports, status, expected_at_rotterdam, expected_without_port) in [
        (
            "CUSCAR",
            85,
            "LOC+9+BRSSZ'LOC+11+NLRTM'",
            "",
            "Some(Import) in",
            "None in",
        ),
        (
            "CUSCAR",
            85,
            "LOC+9+BRSSZ'LOC+11+NLRTM'",
            "2",
            "Some(Import) in",
            "Some(Export) out",
        ),
        (
            "CUSCAR",
            85,
            "LOC+9+NLRTM'LOC+11+USNYC'",
            "",
            "Some(Export) out",
            "None in",
        ),
        (
            "CUSCAR",
            85,
            "LOC+5+NLRTM'LOC+11+USNYC'",
            "",
            "Some(Export) out",
            "None in",
        ),
        ("CUSCAR", 833, "", "", "Some(Export) out", "Some(Export) out"),
        (
            "CUSCAR",
            85,
            "LOC+13+NLRTM'LOC+11+USNYC'",
            "",
            "Some(Transhipment) in",
            "None in",
        ),
        (
            "COPRAR",
            45,
            "LOC+9+NLRTM'LOC+11+USNYC'",
            "6",
            "Some(Transhipment) out",
            "Some(Transhipment) out",
        ),
        (
            "COPRAR",
            45,
            "LOC+9+BRSSZ'LOC+11+NLRTM'",
            "2",
            "Some(Import) in",
            "Some(Export) out",
        ),
        ("COPRAR", 43, "", "", "Some(Import) in", "Some(Import) in"),
        ("BAPLIE", 658, "", "2", "None in", "None in"),
        ("COARRI", 98, "", "", "Some(Import) in", "Some(Import) in"),
        ("CODECO", 34, "", "", "Some(Export) out", "Some(Export) out"),
        ("CODECO", 34, "", "3", "Some(Import) in", "Some(Import) in"),
    ] {
        let (kind, body) = (
            format!("{kind}:D:95B:UN"),
            format!("BGM+{bgm_code}+M+9'{VESSEL}{ports}EQD+CN+A1+++{status}+5'"),
        );
        for (parsed, expected) in [
            (read_at_rotterdam(&kind, &body), expected_at_rotterdam),
            (message(&kind, &body), expected_without_port),
        ] {
            let found = summary(&parsed.items[0]);
            assert!(
                found.starts_with(&format!("{expected} STAR V1 ")),
                "{kind} {body}: {found}"
            );
            let routing = &manifest(&parsed.items[0]).routing;
            let arrived = [(98, ArrivalMode::Discharge), (34, ArrivalMode::GateIn)]
                .into_iter()
                .find(|(code, _)| *code == bgm_code);
            assert_eq!((routing.full, routing.arrived), (true, arrived.map(|(_, mode)| mode)));
        }
    }
}

#[test]
fn vessel_call_uses_only_times_at_this_port() {
    let time = |qualifier: u8, hour: u8| format!("DTM+{qualifier}:19700101{hour:02}00:203'");
    let (early_departure, arrival, late_departure) = (time(133, 1), time(132, 5), time(133, 9));
    for (kind, bgm_code, transport, expected) in [
        (
            "CUSCAR",
            85,
            format!("LOC+9+BRSSZ'{early_departure}LOC+11+NLRTM'{arrival}{late_departure}"),
            [Some(5), Some(9)],
        ),
        (
            "CUSCAR",
            85,
            format!("LOC+9+BRSSZ'LOC+11+NLRTM'{early_departure}{arrival}"),
            [Some(5), None],
        ),
        (
            "CUSCAR",
            85,
            format!("LOC+9+NLRTM'{early_departure}LOC+11+USNYC'{arrival}"),
            [None, Some(1)],
        ),
        (
            "BAPLIE",
            658,
            format!("LOC+5+GBFXT'LOC+61+NLRTM'{early_departure}{arrival}"),
            [Some(5), None],
        ),
        (
            "COPRAR",
            45,
            format!("LOC+9+NLRTM'{arrival}{late_departure}"),
            [Some(5), Some(9)],
        ),
    ] {
        let parsed = read_at_rotterdam(
            &format!("{kind}:D:95B:UN"),
            &format!("BGM+{bgm_code}+M+9'{VESSEL}{transport}EQD+CN+A1'"),
        );
        let call = manifest(&parsed.items[0]).routing.call().unwrap();
        assert_eq!(
            [call.arrives_at, call.departs_at].map(|at| at.map(|at| at.0 / 3_600_000)),
            expected,
            "{transport}"
        );
        assert_eq!(call.vessel_id, "9000003");
    }
}

#[test]
fn container_gets_consignment_bills_except_placeholders() {
    let body = "BGM+85+M+9'CNI+1'RFF+BM:M100'RFF+BH:H101'GID+1'SGP+A1'RFF+BH:H102'GID+1'SGP+B2'\
                CNI+2+EXL-200'GID+1'SGP+B2'CNI+3+3'RFF+BM:1'RFF+BM:TBA'GID+1'SGP+C3'";
    let found = Vec::from_iter(message("CUSCAR:D:95B:UN", body).items.iter().map(summary));
    assert_eq!(found, ["None > H101*,M100", "None > EXL200,H102*,M100", "None > "]);
}

#[test]
fn collector_is_recorded_on_gate_out_but_not_on_gate_in() {
    let body = |bgm_code, check| {
        format!(
            "BGM+{bgm_code}+G+9'NAD+MS+T1'EQD+CN+A1'FTX+ZZZ++IDC+{check}'TDT+1++3+31+:::Fast Haulage+++AB-12-CD'\
             NAD+DR+++Jo Driver'NAD+CF+EXL'EQD+CN+B2'"
        )
    };
    for (check, expected) in [
        ("PASSED", IdentityCheck::Passed),
        ("failed", IdentityCheck::Failed),
        ("MAYBE", IdentityCheck::Failed),
    ] {
        let parsed = try_read(enveloped("CODECO:D:95B:UN", &body(36, check))).unwrap();
        let items = &parsed.messages[0].items;
        assert_eq!(
            parties(&items[0]),
            ["Haulier Fast Haulage", "Driver Jo Driver", "Vehicle AB-12-CD"]
        );
        assert!(matches!(&items[0].action, Action::GateOut(out) if out.collector.identity_check == expected));
        assert!(matches!(&items[1].action, Action::GateOut(out) if out.collector == Default::default()));
        assert!(
            parsed.names.iter().any(|stored| stored == "AB-12-CD"),
            "erasure must be able to find the original file"
        );
    }
    let gate_in = message("CODECO:D:95B:UN", &body(34, "FAILED")).items.remove(0);
    assert_eq!(parties(&gate_in), [""; 0]);
    assert_eq!(
        finding_codes(&gate_in.findings),
        [
            "ELEMENT_UNUSED FTX+ZZZ",
            "ELEMENT_UNUSED NAD+DR",
            "ELEMENT_UNUSED TDT+1"
        ]
    );
}
