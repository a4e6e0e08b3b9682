//! Tests how each message type is interpreted.

use portcullis_domain::manifest::{PartyRole, Personal};

use super::*;
use crate::interchange::{MessageFunction, SkipReason};

const CUSCAR: &str = "CUSCAR:D:95B:UN";

/// Writes the stowage cell of a container with its port of discharge.
type CellFormatter<'a> = &'a dyn Fn(&'static str, &'static str) -> String;

fn parties(item: &Item) -> Vec<(PartyRole, &str)> {
    let parties = manifest(item).parties.iter();
    parties
        .map(|party| match &party.identity {
            Personal::Open { value, .. } => (party.role, value.as_str()),
            Personal::Sealed(_) => panic!("sealed"),
        })
        .collect()
}

fn goods(item: &Item) -> Vec<(&str, Option<u64>)> {
    let goods = manifest(item).goods.iter();
    goods
        .map(|item| (item.description.as_str(), item.gross_mass_g.map(|grams| grams / 1_000)))
        .collect()
}

#[test]
fn tare_is_subtracted_if_gross_equals_tare_plus_net() {
    for (gross, expected) in [(21_900, 18_000_000), (18_600, 18_600_000)] {
        let text = format!(
            "UNH+1+{CUSCAR}'BGM+85+M1+9'EQD+CN+MSKU1234565'MEA+AAE+G+KGM:{gross}'MEA+AAE+T+KGM:3900'MEA+AAE+N+KGM:18000'\
             CNI+1'GID+1'FTX+AAA+++Tea'SGP+MSKU1234565'UNT+11+1'"
        );
        let message = try_read(text.as_str()).unwrap().messages.remove(0);
        assert_eq!(manifest(&message.items[0]).declared_mass_g(), Some(expected));
    }
}

#[test]
fn a_manifest_gives_each_container_its_goods_and_parties() {
    let message = try_read(SAMPLE).unwrap().messages.remove(0);
    assert_eq!(
        (message.target_document_number(), message.voyage.as_deref()),
        ("MAN-0042", Some("ZZ1234/042W"))
    );
    let [coffee, ethanol] = message.items.as_slice() else {
        panic!("{message:?}")
    };
    assert_eq!(goods(coffee), [("Green coffee: arabica, in bags", Some(12_000))]);
    assert_eq!(
        parties(coffee),
        [
            (PartyRole::Carrier, "EXL"),
            (PartyRole::Consignor, "Cafés Exemplo Ltda"),
            (PartyRole::Consignee, "NL000000001"),
            (PartyRole::Consignee, "Example Roasters BV"),
        ]
    );
    let (coffee, ethanol) = (manifest(coffee), &manifest(ethanol).goods[0]);
    assert_eq!(
        (coffee.size_type.as_str(), coffee.dispatch_country.as_str()),
        ("45G1", "BR")
    );
    assert_eq!(coffee.seals, ["EX100231"]);
    assert_eq!(coffee.document.as_ref().unwrap().format, "edifact/cuscar/d95b");
    assert_eq!(
        (
            ethanol.commodity_code.as_str(),
            ethanol.dangerous_goods,
            ethanol.packages
        ),
        ("220710", Some(1170), Some(40))
    );
}

#[test]
fn container_combines_its_consignments_and_split_goods_use_only_per_container_masses() {
    let message = message(
        CUSCAR,
        "BGM+85+M+9'EQD+CN+A1'EQD+CN+B2'\
         CNI+1'RFF+BM:1'NAD+CN+++ONE'GID+1'FTX+AAA+++TEA'MEA+AAE+G+KGM:900'SGP+A1'SGP+B2'\
         GID+2'FTX+AAA+++RICE'MEA+AAE+G+KGM:30'SGP+A1'MEA+AAE+G+KGM:10'SGP+B2'MEA+AAE+G+KGM:20'\
         RFF+BM:2'NAD+CN+++TWO'GID+1'FTX+AAA+++SALT'MEA+WT++LBR:1000'SGP+b 2'\
         CNI+2+EXL300'NAD+CN+++THREE'GID+1'FTX+AAA+++A CRANE'",
    );
    assert_eq!(goods(&message.items[0]), [("TEA", None), ("RICE", Some(10))]);
    assert_eq!(
        goods(&message.items[1]),
        [("TEA", None), ("RICE", Some(20)), ("SALT", Some(453))]
    );
    assert_eq!(parties(&message.items[0]), [(PartyRole::Consignee, "ONE")]);
    assert_eq!(
        parties(&message.items[1]),
        [(PartyRole::Consignee, "ONE"), (PartyRole::Consignee, "TWO")]
    );
    assert_eq!(finding_codes(&message.items[0].findings), ["SHARED_MANIFEST SGP"]);
    assert!(message.items[2].equipment.is_for_bill(), "the crane is in no container");
}

#[test]
fn goods_without_sgp_are_assigned_if_the_container_is_unambiguous() {
    for body in [
        "EQD+CN+A1'CNI+1'GID+1'",
        "CNI+1'RFF+AAQ:A1'GID+1'",
        "CNI+1'EQD+CN+A1'GID+1'",
        "CNI+1'GID+1'SGP+A1'",
    ] {
        let message = message(CUSCAR, &format!("BGM+85+M+9'{body}FTX+AAA+++TEA'"));
        assert_eq!(
            (message.items[0].equipment.as_str(), goods(&message.items[0])),
            ("A1", vec![("TEA", None)]),
            "{body}"
        );
    }
}

#[test]
fn every_un_number_of_a_goods_item_is_kept_and_its_mass_is_counted_once() {
    let body = "BGM+85+M+9'EQD+CN+A1'CNI+1'GID+1'MEA+AAE+G+KGM:50'DGS+IMD+3+1170'MEA+AAE+G+KGM:1'DGS+IMD+8+1789'";
    let message = message(CUSCAR, body);
    let manifest = manifest(&message.items[0]);
    let numbers: Vec<_> = manifest.goods.iter().map(|item| item.dangerous_goods).collect();
    assert_eq!(
        (numbers, manifest.declared_mass_g()),
        (vec![Some(1170), Some(1789)], Some(50_000))
    );
}

#[test]
fn all_baplie_versions_yield_the_containers_for_this_port() {
    let baplie_1_cell =
        |id, port| format!("LOC+147+1'MEA+WT++KGM:12300'LOC+6+CNSHA'LOC+12+{port}'EQD+CN+{id}+22G1+++5'");
    let baplie_2_cell =
        |id, port| format!("LOC+147+1'MEA+VGM++KGM:12300'LOC+9+CNSHA'LOC+11+{port}'EQD+CN+{id}+22G1+++5'");
    let baplie_3_cell = |id, port| {
        format!("LOC+147+1'EQD+CN+{id}:6346:5+22G1:6346:5+++5'MEA+AAE+AET+KGM:12300'LOC+9+CNSHA'LOC+11+{port}'CNT+8:1'")
    };
    let versions: [(&str, CellFormatter); 3] = [
        ("1:911:UN:SMDG15", &baplie_1_cell),
        ("D:95B:UN:SMDG22", &baplie_2_cell),
        ("D:13B:UN:SMDG31", &baplie_3_cell),
    ];
    let options = ReadOptions {
        ports: vec!["nl rtm".parse().unwrap()],
    };
    for (directory, cell) in versions {
        let cells = [
            cell("A1", "NLRTM"),
            cell("B2", "DEHAM"),
            "LOC+147+2'".to_owned(),
            cell("C3", ""),
        ]
        .concat();
        let file = enveloped(&format!("BAPLIE:{directory}"), &format!("BGM++P+9'{cells}"));
        let message = read(file.as_bytes(), &options, || [0; 16]).unwrap().messages.remove(0);
        let ids: Vec<&str> = message.items.iter().map(|item| item.equipment.as_str()).collect();
        assert_eq!(ids, ["A1", "C3"], "{directory}");
        assert_eq!(message.skipped[0].reason, SkipReason::OtherPort("DEHAM".to_owned()));
        assert_eq!(finding_codes(&message.items[1].findings), ["ELEMENT_MISSING LOC"]);
        let Action::Plan(plan) = &message.items[0].action else {
            panic!("{message:?}")
        };
        assert_eq!(
            (plan.gross_mass_g, plan.dispatch_country.as_str()),
            (Some(10_000_000), "CN"),
            "less 2,300 kg of tare"
        );
    }
}

#[test]
fn coprar_prefers_verified_mass_and_isolates_errors_per_container() {
    let message = message(
        "COPRAR:D:00B:UN",
        "BGM+43+O+9'EQD+CN+A1+45G1+++5'MEA+AAE+VGM+KGM:14000'MEA+AAE+G+KGM:9000'MEA+AAE+T+KGM:4000'\
         EQD+CN+A1'EQD+CN+Ä'EQD+BB+CRANE'EQD+CN+B2+22G1+++4'MEA+AAE+G+KGM:2200'EQD+CN+C3'MEA+AAE+G+KGM:1.234.5'CNT+16:9'",
    );
    let masses: Vec<_> = message
        .items
        .iter()
        .map(|item| (manifest(item).gross_mass_g, manifest(item).empty))
        .collect();
    assert_eq!(masses, [(Some(10_000_000), false), (None, true), (None, false)]);
    assert_eq!(
        finding_codes(&message.items[2].findings),
        ["CHECK_VALUE_UNREADABLE MEA"]
    );
    assert!(matches!(message.skipped[0].reason, SkipReason::Invalid(_)));
    assert_eq!(message.skipped[1].reason, SkipReason::NotAContainer("BB".to_owned()));
    assert_eq!(
        finding_codes(&message.findings),
        ["COUNT_DIFFERS CNT", "COUNTED_ONCE EQD"]
    );
}

#[test]
fn amendments_carry_their_function_and_original_reference() {
    use MessageFunction::{Add, Cancel, Change, Delete, Original, Replace};
    for (code, function) in [
        ("9", Original),
        ("5", Replace),
        ("4", Change),
        ("2", Add),
        ("3", Delete),
        ("40", Delete),
        ("1", Cancel),
    ] {
        for identifier in [CUSCAR, "COPRAR:D:95B:UN"] {
            let message = message(identifier, &format!("BGM+85+NEW+{code}'RFF+ACW:OLD'EQD+CN+A1'GID+1'"));
            assert_eq!(message.function, function);
            assert_eq!(
                message.target_document_number(),
                if function == Original { "NEW" } else { "OLD" }
            );
            assert_eq!(
                message.items[0].action == Action::Cancel,
                matches!(function, Delete | Cancel)
            );
        }
    }
    assert_eq!(message(CUSCAR, "BGM+85+OLD+1'").findings, []);
    assert_eq!(
        message("BAPLIE:D:13B:UN", "BGM+659+P+5'").function,
        Change,
        "a partial plan cancels nothing"
    );
}

#[test]
fn gate_report_requires_a_direction() {
    let report = |document_code: &str, time: &str| {
        enveloped(
            "CODECO:D:95B:UN",
            &format!("BGM+{document_code}+G+9'EQD+CN+A1+22G1+++4'DTM+7:{time}'"),
        )
    };
    let action = |document_code, time| {
        try_read(report(document_code, time))
            .unwrap()
            .messages
            .remove(0)
            .items
            .remove(0)
            .action
    };
    const NOON: u64 = 1_772_366_400_000;
    for (time, utc) in [
        ("202603011200:203", None),
        ("2603011200:201", None),
        ("202603011200?+02:303", Some(NOON - 7_200_000)),
    ] {
        let Action::GateOut(gate_move) = action("36", time) else {
            panic!("{time}")
        };
        let at = gate_move.at.unwrap();
        assert_eq!((at.local_ms, at.utc_ms(), gate_move.empty), (NOON, utc, true), "{time}");
    }
    assert!(matches!(action("34", "202600011200:203"), Action::GateIn(moved) if moved.at.is_none()));
    assert!(matches!(
        try_read(report("998", "")),
        Err(ReadError::Ambiguous { segment: 3, .. })
    ));
}

#[test]
fn consignment_error_is_reported_only_on_its_containers() {
    for (goods, expected) in [
        ("GID+1'MEA+AAE+G+KGM:0'", "MASS_ZERO MEA"),
        ("MEA+AAE+G+KGM:0'GID+1'", "MASS_ZERO MEA"),
        ("GID+1'MOA+40:12'", "VALUE_UNREADABLE MOA"),
        ("GID+1'CST+1+7'", "COMMODITY_CODE_ODD CST"),
    ] {
        let body = format!(
            "BGM+85+M+9'EQD+CN+MSKU1234565'EQD+CN+CSQU3054383'CNI+1'{goods}SGP+MSKU1234565'CNI+2'GID+1'SGP+CSQU3054383'"
        );
        let message = message(CUSCAR, &body);
        let finding_lists = [
            &message.items[0].findings,
            &message.items[1].findings,
            &message.findings,
        ];
        assert_eq!(
            finding_lists.map(|findings| finding_codes(findings).iter().any(|code| code == expected)),
            [true, false, false],
            "{goods}"
        );
    }
}

#[test]
fn only_an_unknown_full_or_empty_indicator_is_unreadable() {
    for (indicator, is_unreadable) in [("", false), ("4", false), ("5", false), ("V", true)] {
        let message = message(CUSCAR, &format!("BGM+85+M+9'EQD+CN+MSKU1234565+22G1+++{indicator}'"));
        let codes = finding_codes(&message.items[0].findings);
        assert_eq!(
            codes.iter().any(|code| code == "CHECK_VALUE_UNREADABLE EQD"),
            is_unreadable,
            "{indicator}"
        );
    }
}
