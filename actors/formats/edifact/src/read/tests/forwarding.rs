//! Tests for the freight forwarding messages IFCSUM (consolidation summary) and IFTMCS (bill of lading).

use portcullis_domain::document::DocumentKind;

use super::published::load_test_file;
use super::*;

#[test]
fn samples_parse_to_expected_values() {
    let Some(expected) = load_test_file("edifact-ifcsum/expected.csv") else {
        return;
    };
    let mut rows = Vec::new();
    for name in ["ifcsum", "iftmcs"] {
        let bytes = load_test_file(&format!("edifact-ifcsum/{name}.edi")).unwrap();
        let message = try_read(bytes).unwrap().messages.remove(0);
        assert_eq!(message.type_name(), name.to_uppercase());
        for item in &message.items {
            let parsed = manifest(item);
            assert_eq!(DocumentKind::of(parsed), DocumentKind::CargoManifest);
            assert_eq!(finding_codes(&item.findings), [""; 0]);
            assert_eq!((parsed.goods.len(), parsed.routing.bills.len()), (1, 1));
            rows.push(format!(
                "{name}.edi,{},{},,{},{},{}",
                item.equipment,
                parsed.routing.bills[0].number,
                parsed.declared_mass_g().unwrap() / 1000,
                parsed.goods[0].packages.unwrap(),
                parsed.goods[0]
                    .dangerous_goods
                    .map(|number| number.to_string())
                    .unwrap_or_default(),
            ));
        }
    }
    assert_eq!(
        rows,
        Vec::from_iter(std::str::from_utf8(&expected).unwrap().lines().skip(1))
    );
}

#[test]
fn dangerous_goods_sgp_segments_do_not_change_the_mass() {
    let placement = |kg: u32| format!("SGP+MSKU1234565+40'MEA+AAE+G+KGM:{kg}'");
    let (full_mass, partial_mass, other_container) = (placement(12_000), placement(500), "SGP+CSQU3054383+1'");
    for name in ["CUSCAR", "IFCSUM", "IFTMCS"] {
        let read_item = |groups: &str| {
            let body = format!("BGM+785+M1+9'GID+1+40'MEA+AAE+G+KGM:12000'{groups}");
            message(&format!("{name}:D:99B:UN"), &body).items.remove(0)
        };
        for groups in [
            format!("{full_mass}DGS+IMD+3+1170'{full_mass}"),
            format!("{full_mass}{other_container}DGS+IMD+3+1170'{full_mass}{other_container}"),
            format!("DGS+IMD+3+1170'{full_mass}DGS+IMD+3+1263'{full_mass}"),
            format!("SGP+MSKU1234565+40'DGS+IMD+3+1170'{partial_mass}"),
            format!("DGS+IMD+3+1170'{partial_mass}"),
        ] {
            assert_eq!(
                manifest(&read_item(&groups)).declared_mass_g(),
                Some(12_000_000),
                "{groups}"
            );
        }
        assert!(finding_codes(&read_item(&full_mass.repeat(2)).findings).contains(&"COUNT_DIFFERS SGP".to_owned()));
    }
}

#[test]
fn eqd_after_the_goods_is_recognised_and_gets_only_its_own_bill() {
    let goods = "BGM+785+M1+9'CNI+1+BILL001'GID+1'SGP+MSKU1234565'CNI+2+BILL002'GID+1'SGP+CSQU3054383'";
    let parsed = message("IFCSUM:D:99B:UN", &format!("{goods}EQD+CN+MSKU1234565+22G1'"));
    let lacks_eqd =
        |index: usize| finding_codes(&parsed.items[index].findings).contains(&"ELEMENT_MISSING EQD".to_owned());
    assert!(!lacks_eqd(0) && lacks_eqd(1));
    assert_eq!(manifest(&parsed.items[0]).routing.bills.len(), 1);
}

#[test]
fn iftmcs_document_number_is_the_default_bill_number() {
    let parsed = message("IFTMCS:D:99B:UN", "BGM+705+BILL001+9'GID+1'EQD+CN+MSKU1234565'");
    assert!(manifest(&parsed.items[0]).routing.has_bill(&"BILL001".parse().unwrap()));
}
