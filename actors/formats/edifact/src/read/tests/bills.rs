//! Tests which containers get a bill's goods, masses and ports.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::routing::summary;
use super::unread_content::{has_unread, parties};
use super::vessels::read_at_rotterdam;
use super::*;

const HEADER: &str = "BGM+785+M+9'TDT+20+V1+1+++++:::STAR'LOC+11+NLRTM'EQD+CN+A1'EQD+CN+B2'";
const TEA: &str = "CNI+1+EXL100'GID+1'FTX+AAA+++Tea'MEA+AAE+G+KGM:1000'SGP+A1'";
const RIFLES: &str = "GID+1'FTX+AAA+++Rifles'MEA+AAE+G+KGM:9000'";

fn items(kind: &str, body: &str) -> Vec<Item> {
    read_at_rotterdam(kind, &format!("{HEADER}{body}")).items
}

/// Formats each container's mass in kilograms, with `<` before a bound.
fn masses(items: &[Item]) -> String {
    let mass = |item| match (manifest(item).declared_mass_g(), manifest(item).mass_bound_g()) {
        (Some(grams), _) => (grams / 1_000).to_string(),
        (None, Some(grams)) => format!("<{}", grams / 1_000),
        (None, None) => "?".to_owned(),
    };
    Vec::from_iter(items.iter().map(mass)).join(" ")
}

#[test]
fn an_item_with_its_own_bill_reaches_the_container_that_it_names() {
    let body =
        format!("{TEA}CNI+2+EXL200'{RIFLES}RFF+EQ:A1'RFF+BM:H201'SGP+A1+5'GID+2'FTX+AAA+++Salt'RFF+BH:H202'SGP+B2'");
    let found = items("IFCSUM", &body);
    assert_eq!(Vec::from_iter(found.iter().map(goods_text)), ["Tea|Rifles", "Salt"]);
    assert_eq!(masses(&found), "10000 ?");
    assert!(summary(&found[0]).ends_with(" EXL100,EXL200,H201*") && summary(&found[1]).ends_with(" EXL200,H202*"));
    let deleted = message("IFCSUM", &format!("BGM+785+M+3'{body}"));
    assert_eq!(deleted.items[1].bills, ["H202".parse().unwrap()]);
}

#[test]
fn other_legs_do_not_replace_the_sea_leg() {
    for (leg, loading, dispatch) in [
        ("TDT+10+007N+1'LOC+9+UYMVD'LOC+11+BRSSZ'", "", "UY"),
        ("TDT+30++3'LOC+9+NLRTM'LOC+11+DEDUI'", "", ""),
        ("TDT+30++8'LOC+9+NLRTM'LOC+11+DEDUI'", "", ""),
        ("TDT+20+OTHER+1'LOC+9+CNSHA'LOC+11+ESALG'", "CNSHA", "CN"),
    ] {
        for kind in ["IFCSUM", "CUSCAR"] {
            let item = items(kind, &format!("CNI+1'{leg}GID+1'SGP+A1'")).remove(0);
            assert_eq!(
                summary(&item),
                format!("Some(Import) in STAR V1 {loading}>NLRTM "),
                "{leg}"
            );
            assert_eq!(
                (item.equipment.as_str(), manifest(&item).dispatch_country.as_str()),
                ("A1", dispatch)
            );
        }
    }
}

#[test]
fn cargo_is_kept_if_any_leg_calls_here() {
    for (legs, expected) in [
        (
            "TDT+20'LOC+9+CNSHA'LOC+11+ESALG'TDT+30++1'LOC+9+ESALG'LOC+11+NLRTM'",
            "Some(Import) CNSHA>NLRTM ",
        ),
        (
            "TDT+10++1'LOC+9+NLRTM'LOC+11+ESALG'TDT+20'LOC+9+ESALG'LOC+11+CNSHA'",
            "Some(Export) NLRTM>CNSHA ",
        ),
        (
            "TDT+10++8'LOC+9+DEDUI'LOC+11+NLRTM'TDT+20'LOC+9+NLRTM'LOC+11+CNSHA'",
            "Some(Export) NLRTM>CNSHA ",
        ),
        (
            "TDT+20'LOC+9+CNSHA'LOC+11+BEANR'TDT+30++3'LOC+11+NLRTM'",
            "None CNSHA>BEANR ",
        ),
        ("TDT+20'LOC+9+CNSHA'LOC+11+BEANR'TDT+30++3'LOC+11+DEDUI'", ""),
    ] {
        let parsed = read_at_rotterdam("IFTMCS", &format!("BGM+705+M+9'{legs}GID+1'SGP+A1'"));
        assert_eq!(String::from_iter(parsed.items.iter().map(summary)), expected, "{legs}");
    }
}

#[test]
fn a_mass_at_any_level_is_kept_and_counted_once() {
    // `=` stands for a gross mass.
    for (kind, body, expected) in [
        ("IFCSUM", "CNT+7:8000:KGM'GID+1'SGP+A1'", "8000 ?"),
        ("IFCSUM", "CNT+7:8:TNE'GID+1'SGP+A1'GID+2'SGP+A1'", "8000 ?"),
        ("IFCSUM", "CNT+7:8000'GID+1'SGP+A1'GID+2'SGP+B2'", "<8000 <8000"),
        ("IFCSUM", "SGP+A1'=3000'SGP+B2'=5000'GID+1'", "3000 5000"),
        ("IFCSUM", "SGP+A1'=3000'SGP+B2'=5000'GID+1'GID+2'", "3000 5000"),
        ("IFCSUM", "SGP+A1'=3000'SGP+B2'=5000'", "3000 5000"),
        ("IFCSUM", "SGP+A1'=3000'GID+1'SGP+A1'SGP+B2'", "3000 ?"),
        ("IFCSUM", "GID+1'PCI+24'=10'PCI+24'=20'TPL+1'=30'SGP+A1'", "30 ?"),
        (
            "IFCSUM",
            "GID+1'=8000'SGP+A1'SGP+B2'CNI+2+EXL200'GID+1'=500'SGP+B2'",
            "<8000 <8500",
        ),
        ("IFCSUM", "GID+1'=8000'SGP+A1'=4000'SGP+B2'=4000'", "4000 4000"),
        ("IFCSUM", "GID+1'SGP+A1'=8000'SGP+B2'=8000'", "8000 8000"),
        ("IFCSUM", "GID+1'=8000'SGP+A1'=8000'SGP+B2'=8000'", "<8000 <8000"),
        ("IFCSUM", "GID+1'SGP+A1'=50000'SGP+B2'=50000'", "<50000 <50000"),
        ("IFCSUM", "SGP+A1'=8000'SGP+B2'=8000'CNT+7:8000'GID+1'", "<8000 <8000"),
        ("IFCSUM", "GID+1'=8000'EQD+CN+A1'=8000'EQD+CN+B2'=8000'", "<8000 <8000"),
        (
            "CUSCAR",
            "CNT+7:8000'GID+1'=8000'SGP+A1'GID+2'=8000'SGP+B2'",
            "<8000 <8000",
        ),
        (
            "CUSCAR",
            "CNT+7:80'RFF+BH:H101'CNT+7:30'GID+1'SGP+A1'RFF+BH:H102'CNT+7:50'GID+1'SGP+B2'",
            "30 50",
        ),
        (
            "CUSCAR",
            "CNT+7:80'RFF+BH:H101'GID+1'SGP+A1'RFF+BH:H102'GID+1'SGP+B2'",
            "<80 <80",
        ),
        (
            "CUSCAR",
            "RFF+BH:H101'CNT+7:30'GID+1'SGP+A1'RFF+BH:H102'GID+1'SGP+B2'",
            "30 ?",
        ),
    ] {
        let body = format!("CNI+1+EXL100'{}", body.replace('=', "MEA+AAE+G+KGM:"));
        assert_eq!(masses(&items(kind, &body)), expected, "{body}");
    }
    for number in ["EXL100", "M"] {
        let bill = message(
            "IFTMCS",
            &format!("BGM+705+{number}+9'FTX+AAA+++Tea'CNT+7:8000'EQD+CN+A1'EQD+CN+B2'"),
        );
        assert_eq!(
            [masses(&bill.items), goods_text(&bill.items[1])],
            ["<8000 <8000", "Tea"]
        );
    }
}

#[test]
fn goods_without_a_container_count_for_those_of_their_bill() {
    for before in ["", "CNI+2+EXL100'"] {
        let found = items("CUSCAR", &format!("{TEA}{before}{RIFLES}"));
        assert_eq!(Vec::from_iter(found.iter().map(goods_text)), ["Tea|Rifles", ""]);
        assert!(found.iter().all(|item| item.findings.is_empty()));
    }
}

#[test]
fn goods_without_a_container_or_bill_are_not_certain() {
    let found = items("CUSCAR", &format!("{TEA}CNI+2'{RIFLES}"));
    assert_eq!(goods_text(&found[0]), "Tea|Rifles");
    let certain = manifest(&found[0])
        .certain_goods()
        .map(|item| item.description.as_str());
    assert_eq!(Vec::from_iter(certain), ["Tea"]);
}

#[test]
fn an_unplaced_consignment_counts_for_laden_containers_without_goods() {
    let found = items(
        "CUSCAR",
        &format!("{TEA}CNI+2+EXL200'LOC+11+DEHAM'NAD+CN+++ONE'{RIFLES}"),
    );
    assert_eq!(
        Vec::from_iter(found.iter().map(goods_text)),
        ["Tea", "Rifles", "Rifles"]
    );
    assert_eq!(
        [&masses(&found), &parties(&found[1])[0]],
        ["1000 ? 9000", "Consignee ONE"]
    );
    assert!(has_unread(&found[1].findings) && !has_unread(&found[0].findings));
}

#[test]
fn a_consignment_without_container_or_bill_counts_for_every_laden_container() {
    let found = items("CUSCAR", &format!("EQD+CN+B2++++4'{TEA}CNI+2'NAD+CN+++ONE'{RIFLES}"));
    assert_eq!(Vec::from_iter(found.iter().map(goods_text)), ["Tea|Rifles", ""]);
    assert_eq!([&masses(&found), &parties(&found[0])[0]], ["1000 ?", "Consignee ONE"]);
    assert!(found.iter().all(|item| item.findings.is_empty()));
    assert!(has_unread(
        &items("CUSCAR", &format!("{TEA}CNI+2'{}", RIFLES.repeat(500)))[0].findings
    ));
}

#[test]
fn a_house_bill_without_containers_is_declared_for_its_master() {
    for (kind, start) in [("CUSCAR", "CNI+1'"), ("IFCSUM", "CNI+1'"), ("IFTMCS", "")] {
        for function in [9, 5, 4, 2, 3, 1] {
            let body = format!("BGM+785+M+{function}'{start}RFF+MB:EXL100'RFF+BH:H101'NAD+CN+++ONE'{RIFLES}");
            let found = message(kind, &body).items;
            assert!(found.len() == 1 && found[0].equipment.is_for_bill(), "{kind} {body}");
            if matches!(function, 3 | 1) {
                assert_eq!(found[0].action, Action::Cancel);
                continue;
            }
            assert_eq!(manifest(&found[0]).joined_bill().unwrap().as_str(), "EXL100");
            assert_eq!(
                [goods_text(&found[0]), masses(&found), parties(&found[0]).concat()],
                ["Rifles", "9000", "Consignee ONE"]
            );
        }
    }
}

const SEGMENTS: &str = "CNI+1 CNI+2+EXL200 GID+1 SGP+A1 SGP+B2+4 RFF+EQ:B2 RFF+BM:EXL200 RFF+BH:H201 RFF+MB:EXL300 \
    EQD+CN+B2+20 MEA+AAE+G+KGM:50000 CNT+7:50000 FTX+AAA+++Salt DGS+IMD+3+1170 PCI+24 TPL+1 TCC+1 NAD+CN+X AUT+1 \
    TDT+30++3'LOC+11+DEDUI";

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn goods_reach_their_container_whatever_surrounds_them(
        kind in prop::sample::select(vec!["CUSCAR", "IFCSUM", "IFTMCS"]),
        around in prop::array::uniform2(prop::collection::vec(prop::sample::select(Vec::from_iter(SEGMENTS.split(' '))), 1..14)),
    ) {
        let found = items(kind, &format!("{}'{RIFLES}SGP+A1'{}'", around[0].join("'"), around[1].join("'")));
        prop_assert!(found[0].equipment.as_str() == "A1" && goods_text(&found[0]).contains("Rifles"));
        prop_assert!(found.iter().all(|item| manifest(item).check().is_ok()));
    }
}
