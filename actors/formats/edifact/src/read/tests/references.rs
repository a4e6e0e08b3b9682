//! Tests that every identifier and repeated value is attached to the containers that it applies to.

use portcullis_domain::routing::{Details, REFERENCES_MAX};

use super::routing::summary;
use super::unread_content::has_unread;
use super::*;

fn cuscar(body: &str) -> Vec<Item> {
    message("CUSCAR:D:95B:UN:SMDG20", &format!("BGM+85+M+9'{body}")).items
}

fn details(item: &Item) -> &Details {
    &manifest(item).routing.details
}

#[test]
fn container_gets_references_only_from_its_segment_groups() {
    let items = cuscar(
        "RFF+ZZZ:HEAD01'DTM+137:202603010800:203'EQD+CN+MSKU1234565'SEL+SEAL01'RFF+BN:BOOK01'\
         CNI+1'RFF+ZZZ:BOTH01'RFF+BH:HOUSE1'RFF+ZZZ:FIRST1'GID+1'MEA+AAE+G+KGM:12000.50'SGP+MSKU1234565'CST++690721'\
         RFF+BH:HOUSE2'GID+1'FTX+AAA+++TILES, ORDER2'SGP+B2'CNI+2'GID+1'SGP+C3'",
    );
    assert_eq!(details(&items[0]).references, ["BOOK01", "BOTH01", "FIRST1", "HEAD01"]);
    assert_eq!(details(&items[1]).references, ["BOTH01", "HEAD01", "ORDER2"]);
    assert_eq!(details(&items[2]).references, ["HEAD01"]);
    let report = message(
        "CODECO",
        "BGM+34+G+9'GID+1'FTX+AAA+++ORDER2'SGP+B2'EQD+CN+A1'EQD+CN+B2'",
    );
    assert_eq!(
        [0, 1].map(|index| details(&report.items[index]).references.len()),
        [0, 1]
    );
}

#[test]
fn personal_identifiers_are_never_stored_as_references() {
    for field in [
        "NAD+CN+",
        "NAD+CA+",
        "NAD+CN+X'RFF+ZZZ:",
        "RFF+VA:",
        "CTA+IC+",
        "COM+",
        "PCI+24+",
        "FTX+AAI+++",
        "FTX+HAN+++",
        "TDT+1++3+++++",
    ] {
        // Gate-in and gate-out.
        for bgm_code in [34, 36] {
            let interchange = try_read(enveloped(
                "CODECO",
                &format!("BGM+{bgm_code}+G+9'EQD+CN+A1'{field}AB123456'"),
            ))
            .unwrap();
            let item = &interchange.messages[0].items[0];
            let screening_texts = item.asides.iter().map(|text| text.value.as_str());
            let values = item
                .action
                .parties()
                .iter()
                .map(parties::identity_text)
                .chain(screening_texts);
            assert_eq!(values.filter(|value| *value == "AB123456").count(), 1, "{field}");
            assert_eq!(*details(item), Details::default(), "{field}");
            assert!(interchange.names.iter().any(|name| name == "AB123456"), "{field}");
        }
    }
}

#[test]
fn oversized_or_misplaced_values_are_reported_as_unread() {
    let is_unread = |body: &str| has_unread(&cuscar(&format!("EQD+CN+A1'{body}"))[0].findings);
    for (field, limit) in [("RFF+ZZZ:ORDER", REFERENCES_MAX), ("RFF+VM:V", 32)] {
        let segments = |count| String::from_iter((0..count).map(|index| format!("{field}{index}'")));
        assert_eq!(
            [limit, limit + 1].map(|count| is_unread(&segments(count))),
            [false, true]
        );
    }
    assert!(is_unread(&format!("TDT+10++1+++++:::{}'", "N".repeat(129))));
    assert!(is_unread("CNI+1'DGS+IMD+7+2915'GID+1'"));
}

#[test]
fn vessels_and_masses_are_read_under_any_qualifier_or_reported() {
    let items = cuscar(
        "TDT+11+V1+1+++++9000003:146::STAR'RFF+VM:ZZ1'CNI+1'TDT+10+++++++:::MOON'GID+1'MEA+AAI++K:12000'SGP+A1'\
         CNI+2'GID+1'MEA+ZZZ++TON:12'SGP+B2'",
    );
    assert_eq!(details(&items[0]).vessels, ["9000003", "MOON", "STAR", "ZZ1"]);
    assert_eq!(summary(&items[0]), "None in STAR V1 > ");
    assert_eq!(manifest(&items[0]).declared_mass_g(), Some(12_000_000));
    assert_eq!(
        finding_codes(&items[1].findings),
        ["ELEMENT_MISSING EQD", "ELEMENT_UNUSED MEA+ZZZ"]
    );
}

#[test]
fn all_bills_are_kept_and_linked_to_their_goods() {
    for (body, bills, goods_bills) in [
        ("EXL100'RFF+BM:EXL100'GID+1'", "EXL100", ""),
        (
            "EXL100'RFF+BM:H101'GID+1'RFF+BM:H102'GID+1'",
            "EXL100,H101*,H102*",
            "H101 H102",
        ),
        ("FWD100'RFF+MB:M100'GID+1'", "FWD100*,M100", "FWD100"),
        ("EXL100200'RFF+BM:100200'GID+1'", "100200,EXL100200", "100200"),
        (
            "'RFF+BM:EXL100, EXL200'GID+1'SGP+A1'RFF+BM:EXL300'",
            "EXL100,EXL200,EXL300",
            "EXL100",
        ),
    ] {
        let item = cuscar(&format!("EQD+CN+A1'CNI+1+{body}")).remove(0);
        assert_eq!(summary(&item), format!("None > {bills}"));
        let found = details(&item)
            .goods_bills
            .iter()
            .map(|bill| bill.as_ref().unwrap().as_str());
        assert_eq!(Vec::from_iter(found).join(" "), goods_bills);
    }
}

#[test]
fn additional_codes_and_origins_become_goods_items_without_mass() {
    for repeated in [
        "CST++690721'CST++930630'",
        "CST++690721+930630'",
        "RFF+HS:6907.21 9306.30'",
        "PIA+5+690721:HS+930630:HS'",
    ] {
        let items = cuscar(&format!(
            "EQD+CN+A1'GID+1'MEA+WT++KGM:50'LOC+27+CN'LOC+27+KP'DGS+IMD++UN3480/2915'{repeated}"
        ));
        let parsed = manifest(&items[0]);
        let goods = parsed.goods.iter().map(|item| {
            format!(
                "{} {} {}",
                item.commodity_code,
                item.dangerous_goods.unwrap(),
                item.origin
            )
        });
        assert_eq!(
            Vec::from_iter(goods),
            ["690721 3480 CN", "690721 2915 CN", "930630 3480 CN", "690721 3480 KP"]
        );
        assert_eq!(parsed.declared_mass_g(), Some(50_000));
    }
}

#[test]
fn repeated_entries_for_a_container_are_merged() {
    let listing = |n, port| {
        format!(
            "EQD+CN+A1+22G1'RFF+BM:B10{n}'RFF+BN:BOOK0{n}'LOC+11+{port}'MEA+WT++KGM:12300'SEL+S{n}'DGS+IMD++117{n}'NAD+CN+P{n}'"
        )
    };
    let read_with_second_port = |port| {
        message(
            "COPRAR",
            &[listing(1, "AEJEA"), listing(2, port), listing(1, "AEJEA")].concat(),
        )
        .items
        .remove(0)
    };
    let item = read_with_second_port("AEJEA");
    let plan = manifest(&item);
    assert_eq!(summary(&item), "None >AEJEA B101,B102");
    assert_eq!(plan.seals, ["S1", "S2"]);
    assert_eq!(details(&item).references, ["BOOK01", "BOOK02"]);
    assert_eq!(
        (plan.goods.len(), plan.parties.len(), plan.declared_mass_g()),
        (2, 2, Some(10_000_000))
    );
    assert!(item.findings.is_empty() && has_unread(&read_with_second_port("KPNAM").findings));
}

#[test]
fn code_list_names_are_not_treated_as_free_text() {
    let plan = message(
        "BAPLIE:D:13B:UN:SMDG31",
        "BGM+658+P++38'NAD+WZ+T1:TERMINALS:306'TDT+20+V1+++EXL:LINES:306'LOC+147+0200688:9711:5'EQD+CN+A1'\
         NAD+CF+EXL:LINES:306'NAD+ZZZ+EXL:LINES'GDS+1:CARGO:306'",
    );
    let item = &plan.items[0];
    assert_eq!((&plan.findings, &item.findings), (&vec![], &vec![]));
    assert!(plan.asides.is_empty() && item.asides.is_empty() && manifest(item).parties.is_empty());
    let item = cuscar("EQD+CN+A1'DGS+IMD++1170'ATT+26+PSN:DGATT:306+:::ETHANOL'CNI+1'NAD+CN+X:EORI:5'").remove(0);
    assert!(!has_unread(&item.findings));
    assert_eq!(
        [manifest(&item).goods[0].description.as_str(), &item.asides[0].value],
        ["ETHANOL", "EORI"]
    );
}
