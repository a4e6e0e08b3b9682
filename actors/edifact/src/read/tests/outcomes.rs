//! Tests for messages with the test flag, rejected messages, amendments and movement reports.

use super::accounting::parties;
use super::vessels::at_rotterdam;
use super::*;
use crate::interchange::Function;

fn reasons(message: &Message) -> Vec<SkipReason> {
    message.skipped.iter().map(|one| one.reason.clone()).collect()
}

#[test]
fn a_test_has_no_effect_and_hides_no_real_message() {
    let flagged = SAMPLE
        .replace("0800+1001", "0800+1001++++++1")
        .replace("0042+9", "0042+1");
    for test in [flagged, SAMPLE.replace("0042+9", "0042+53")] {
        let mixed = format!("{test}{SAMPLE}");
        let read = try_read(&mixed).unwrap().messages;
        assert_eq!(
            (read[0].function, read[0].items.len(), read[1].items.len()),
            (Function::Original, 0, 2)
        );
        assert_eq!(reasons(&read[0]), [SkipReason::Test, SkipReason::Test]);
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
fn a_message_that_cannot_be_understood_is_refused_alone() {
    for (kind, body, named, containers) in [
        ("CUSCAR", "BGM+85+M+27'EQD+CN+A1'", "function \"27\"", 1),
        ("CODECO", "BGM+12+M+5'EQD+CN+A1'", "a CODECO needs", 1),
        ("IFTSTA", "BGM+23+M+1'RFF+EQ:A1'EQD+CN+A1'SGP+B2'", "type IFTSTA", 2),
        ("CUSCAR", "BGM+85+M+33'NAD+CN+++ONE'", "must name the containers", 0),
        (
            "CUSCAR",
            "BGM+85+M+4'CNI+1'RFF+BM:B100'GID+1'",
            "must name the containers",
            0,
        ),
        (
            "CUSCAR",
            "BGM+85+M+2'CNI+1'GID+1'CNI+2'GID+1'SGP+A1'",
            "must name the containers",
            1,
        ),
    ] {
        let file = enveloped(kind, body);
        let why = try_read(&file).unwrap_err().to_string();
        assert!(why.contains(named), "{why}");
        let read = try_read(format!("{file}{SAMPLE}{file}")).unwrap().messages;
        assert_eq!(
            (read[0].function, read[0].items.len(), read[1].items.len()),
            (Function::Original, 0, 2)
        );
        assert_eq!(read[0].refusal.as_ref(), Some(&why));
        assert_eq!(reasons(&read[0]), vec![SkipReason::Invalid(why); containers]);
    }
}

#[test]
fn an_amendment_takes_out_only_what_it_names() {
    for (body, function) in [
        ("33'EQD+CN+A1'", Function::Add),
        ("4'EQD+CN+A1'CNI+1'GID+1'SGP+B2'", Function::Add),
        ("4'EQD+CN+A1++++4'CNI+1'GID+1'SGP+B2'", Function::Change),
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
fn every_move_has_its_time_and_what_the_terminal_saw() {
    for (kind, name) in [("CODECO", 109), ("CODECO", 111), ("COARRI", 44), ("COARRI", 46)] {
        let body = format!(
            "BGM+{name}+R+9'TDT+20+V1+1+++++ZZ1'EQD+CN+A1+22G1+++5'DTM+203:197001010001:203'LOC+11+KPNAM'\
             MEA+AAE+G+KGM:12300'SEL+S1'FTX+AAA+++TEA'NAD+CN+++ONE'"
        );
        let item = at_rotterdam(kind, &body).items.remove(0);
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
        assert_eq!(matches!(item.action, Action::GateOut(_)), name == 111);
        assert_eq!(
            (plan.parties.is_empty(), plan.routing.outbound.is_some()),
            (name == 111, matches!(name, 109 | 46))
        );
    }
    let resealed = message("CODECO", "BGM+999+R+9'EQD+CN+A1'SEL+S2'");
    assert!(matches!(&resealed.items[0].action, Action::StatusChanged(now) if now.seals == ["S2"]));
}

#[test]
fn a_master_bill_concerns_the_consignments_that_follow_it_and_a_plate_is_no_reference() {
    let lot = |n| format!("CNI+{n}'RFF+MB:EXL260000{n}'CNI+1{n}'GID+1'FTX+AAA+++TEA'SGP+A{n}'");
    let body = format!(
        "BGM+85+M+9'TDT+30+++31++++AB123CD'EQD+CN+A1'EQD+CN+A2'{}{}",
        lot(1),
        lot(2)
    );
    let read = message("CUSCAR", &body);
    let routing = format!("{:?}", read.items[1].action.manifest().unwrap().routing);
    assert_eq!(
        ["EXL2600002", "EXL2600001", "AB123CD"].map(|one| routing.contains(one)),
        [true, false, false]
    );
}

#[test]
fn an_empty_container_keeps_a_mass_that_its_tare_cannot_explain() {
    for (more, load) in [
        ("4500", None),
        ("24300", Some(22_000_000)),
        ("8000'EQA+CN+B2'EQA+CN+C3", None),
    ] {
        let read = message(
            "CODECO",
            &format!("BGM+36+R+9'EQD+CN+A1+22G1+++4'MEA+AAE+G+KGM:{more}'"),
        );
        let plan = manifest(&read.items[0]);
        assert_eq!((plan.empty, plan.gross_mass_g), (true, load));
    }
}

#[test]
fn the_most_specific_place_says_where_a_move_was() {
    for (kind, name) in [("CODECO", 34), ("CODECO", 36), ("COARRI", 44), ("COARRI", 46)] {
        for (header, own, is_here) in [
            ("LOC+175+BRSSZ'", "", false),
            ("LOC+165+NLRTM'", "TDT+1++3'LOC+165+BRSSZ:139:6'", false),
            ("LOC+165+BRSSZ'", "LOC+175+GATE 12'", false),
            ("LOC+165+BRSSZ'", "LOC+175+NLRTM'", true),
            ("", "LOC+165+DELTA:TER:ZZZ'LOC+9+BRSSZ'", true),
        ] {
            let read = at_rotterdam(kind, &format!("BGM+{name}+R+9'{header}EQD+CN+A1'{own}"));
            let expected = Vec::from_iter((!is_here).then(|| SkipReason::Elsewhere("BRSSZ".to_owned())));
            assert_eq!(reasons(&read), expected, "{name} {header} {own}");
        }
    }
}
