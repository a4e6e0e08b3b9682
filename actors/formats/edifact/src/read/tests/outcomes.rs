//! Tests for messages with the test flag, rejected messages, amendments and movement reports.

use super::unread_content::parties;
use super::vessels::read_at_rotterdam;
use super::*;
use crate::interchange::MessageFunction;

fn skip_reasons(message: &Message) -> Vec<SkipReason> {
    message.skipped.iter().map(|skipped| skipped.reason.clone()).collect()
}

#[test]
fn test_messages_are_skipped_without_hiding_real_messages() {
    let flagged = SAMPLE
        .replace("0800+1001", "0800+1001++++++1")
        .replace("0042+9", "0042+1");
    for test in [flagged, SAMPLE.replace("0042+9", "0042+53")] {
        let mixed = format!("{test}{SAMPLE}");
        let parsed = try_read(&mixed).unwrap().messages;
        assert_eq!(
            (parsed[0].function, parsed[0].items.len(), parsed[1].items.len()),
            (MessageFunction::Original, 0, 2)
        );
        assert_eq!(skip_reasons(&parsed[0]), [SkipReason::Test, SkipReason::Test]);
        for file in [
            &test,
            &test[..200],
            &test.replace("CUSCAR", "IFTSTA"),
            &test.replace("SEL+", "S+"),
        ] {
            assert!(is_test(file.as_bytes()), "{file}");
        }
        for file in [
            SAMPLE,
            "",
            &mixed,
            &mixed.replace("SEL+", "S+"),
            &format!("{SAMPLE}{test}"),
        ] {
            assert!(!is_test(file.as_bytes()), "{file}");
        }
    }
}

#[test]
fn invalid_message_is_rejected_without_affecting_others() {
    for (kind, body, expected_error, containers) in [
        ("CUSCAR", "BGM+85+M+27'EQD+CN+A1'", "function \"27\"", 1),
        ("CODECO", "BGM+12+M+5'EQD+CN+A1'", "a CODECO needs", 1),
        ("IFTSTA", "BGM+23+M+1'RFF+EQ:A1'EQD+CN+A1'SGP+B2'", "type IFTSTA", 2),
        ("CUSCAR", "BGM+85+M+33'NAD+CN+++ONE'", "must name the containers", 0),
        ("CUSCAR", "BGM+85+M+4'CNI+1'GID+1'", "must name the containers", 0),
        (
            "CUSCAR",
            "BGM+85+M+2'CNI+1'GID+1'CNI+2'GID+1'SGP+A1'",
            "must name the containers",
            1,
        ),
    ] {
        let file = enveloped(kind, body);
        let error = try_read(&file).unwrap_err().to_string();
        assert!(error.contains(expected_error), "{error}");
        let parsed = try_read(format!("{file}{SAMPLE}{file}")).unwrap().messages;
        assert_eq!(
            (parsed[0].function, parsed[0].items.len(), parsed[1].items.len()),
            (MessageFunction::Original, 0, 2)
        );
        assert_eq!(parsed[0].refusal.as_ref(), Some(&error));
        assert_eq!(skip_reasons(&parsed[0]), vec![SkipReason::Invalid(error); containers]);
    }
}

#[test]
fn amendment_removes_only_listed_items() {
    for (body, function) in [
        ("33'EQD+CN+A1'", MessageFunction::Add),
        ("4'EQD+CN+A1'CNI+1'GID+1'SGP+B2'", MessageFunction::Add),
        ("4'EQD+CN+A1++++4'CNI+1'GID+1'SGP+B2'", MessageFunction::Change),
    ] {
        assert_eq!(
            message("CUSCAR", &format!("BGM+85+M+{body}")).function,
            function,
            "{body}"
        );
    }
    for (body, bills) in [
        ("3'EQD+CN+A1'", &[][..]),
        ("1'EQD+CN+A1'CNI+1+EXL100'", &[]),
        (
            "40'EQD+CN+A1'CNI+1+EXL100'RFF+BM:H101'CNI+2+EXL200'",
            &["EXL200", "H101"],
        ),
    ] {
        let item = message("CUSCAR", &format!("BGM+85+M+{body}")).items.remove(0);
        assert_eq!(item.action, Action::Cancel);
        assert_eq!(Vec::from_iter(item.bills.iter().map(|bill| bill.as_str())), bills);
    }
}

#[test]
fn movement_reports_include_time_and_container_details() {
    // The BGM codes mean gate-in, gate-out, discharge and loading.
    for (kind, bgm_code) in [("CODECO", 109), ("CODECO", 111), ("COARRI", 44), ("COARRI", 46)] {
        let body = format!(
            "BGM+{bgm_code}+R+9'TDT+20+V1+1+++++ZZ1'EQD+CN+A1+22G1+++5'DTM+203:197001010001:203'LOC+11+KPNAM'\
             MEA+AAE+G+KGM:12300'SEL+S1'FTX+AAA+++TEA'NAD+CN+++ONE'"
        );
        let item = read_at_rotterdam(kind, &body).items.remove(0);
        let plan = manifest(&item);
        assert_eq!(
            (item.moved.unwrap().local_ms, plan.gross_mass_g),
            (60_000, Some(10_000_000))
        );
        assert_eq!(
            [&plan.seals[0], &plan.goods[0].description, &plan.routing.discharge_port],
            ["S1", "TEA", "KPNAM"]
        );
        assert_eq!(parties(&item), ["Consignee ONE"]);
        assert_eq!(item.findings, []);
        assert_eq!(matches!(item.action, Action::GateOut(_)), bgm_code == 111);
        assert_eq!(
            (plan.parties.is_empty(), plan.routing.outbound.is_some()),
            (bgm_code == 111, matches!(bgm_code, 109 | 46))
        );
    }
    let resealed = message("CODECO", "BGM+999+R+9'EQD+CN+A1'SEL+S2'");
    assert!(matches!(&resealed.items[0].action, Action::StatusChanged(updated) if updated.seals == ["S2"]));
}

#[test]
fn master_bill_applies_to_following_consignments_and_routing_omits_licence_plates() {
    let consignment = |n| format!("CNI+{n}'RFF+MB:EXL260000{n}'CNI+1{n}'GID+1'FTX+AAA+++TEA'SGP+A{n}'");
    let body = format!(
        "BGM+85+M+9'TDT+30+++31++++AB123CD'EQD+CN+A1'EQD+CN+A2'{}{}",
        consignment(1),
        consignment(2)
    );
    let parsed = message("CUSCAR", &body);
    let routing = format!("{:?}", parsed.items[1].action.manifest().unwrap().routing);
    assert_eq!(
        ["EXL2600002", "EXL2600001", "AB123CD"].map(|reference| routing.contains(reference)),
        [true, false, false]
    );
}

#[test]
fn empty_container_reports_mass_well_above_its_tare() {
    for (suffix, expected_load_g) in [
        ("4500", None),
        ("24300", Some(22_000_000)),
        ("8000'EQA+CN+B2'EQA+CN+C3", None),
    ] {
        let parsed = message(
            "CODECO",
            &format!("BGM+36+R+9'EQD+CN+A1+22G1+++4'MEA+AAE+G+KGM:{suffix}'"),
        );
        let plan = manifest(&parsed.items[0]);
        assert_eq!((plan.empty, plan.gross_mass_g), (true, expected_load_g));
    }
}

#[test]
fn a_move_counts_for_every_unit_that_it_names() {
    for (kind, code) in [("CODECO", 34), ("CODECO", 36), ("COARRI", 98), ("COARRI", 270)] {
        let units = "EQD+CN+A1+22G1+++4'DTM+7:202603011100:203'EQA+CN+B2'EQA+CH+CHASSIS7'EQA+CN+C3'EQD+CN+C3+22G1+++4'";
        let items = message(kind, &format!("BGM+{code}+R+9'{units}")).items;
        let numbers = Vec::from_iter(items.iter().map(|item| item.equipment.as_str()));
        assert_eq!(numbers, ["A1", "C3", "B2"], "{code}");
        let [base, attached] = [0, 2].map(|at| (std::mem::discriminant(&items[at].action), items[at].moved));
        assert!(base == attached && base.1.is_some() && manifest(&items[2]).empty);
    }
}

#[test]
fn goods_on_pallets_or_blocks_are_no_container() {
    for (equipment, is_container) in [("BL+LOT40017", false), ("PA+P17", false), ("BL+MSKU1234565", true)] {
        let number = &equipment[3..];
        let body = format!("BGM+85+M+9'EQD+{equipment}'CNI+1+B1'GID+1'FTX+AAA+++COFFEE'SGP+{number}+200'");
        let parsed = message("CUSCAR", &body);
        assert_eq!(parsed.items.len(), usize::from(is_container), "{equipment}");
    }
}

#[test]
fn movement_uses_the_most_specific_location() {
    for (kind, bgm_code) in [("CODECO", 34), ("CODECO", 36), ("COARRI", 44), ("COARRI", 46)] {
        for (header, container_segments, is_here) in [
            ("LOC+175+BRSSZ'", "", false),
            ("LOC+165+NLRTM'", "TDT+1++3'LOC+165+BRSSZ:139:6'", false),
            ("LOC+165+BRSSZ'", "LOC+175+GATE 12'", false),
            ("LOC+165+BRSSZ'", "LOC+175+NLRTM'", true),
            ("", "LOC+165+DELTA:TER:ZZZ'LOC+9+BRSSZ'", true),
        ] {
            let parsed = read_at_rotterdam(
                kind,
                &format!("BGM+{bgm_code}+R+9'{header}EQD+CN+A1'{container_segments}"),
            );
            let expected = Vec::from_iter((!is_here).then(|| SkipReason::Elsewhere("BRSSZ".to_owned())));
            assert_eq!(
                skip_reasons(&parsed),
                expected,
                "{bgm_code} {header} {container_segments}"
            );
        }
    }
}
