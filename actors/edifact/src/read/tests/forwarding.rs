//! Tests for the forwarding messages IFCSUM and IFTMCS.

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
            let read = manifest(item);
            assert_eq!(DocumentKind::of(read), DocumentKind::CargoManifest);
            assert_eq!(finding_codes(&item.findings), [""; 0]);
            assert_eq!((read.goods.len(), read.routing.bills.len()), (1, 1));
            rows.push(format!(
                "{name}.edi,{},{},,{},{},{}",
                item.equipment,
                read.routing.bills[0].number,
                read.declared_mass_g().unwrap() / 1000,
                read.goods[0].packages.unwrap(),
                read.goods[0]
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
    let placed = |kg: u32| format!("SGP+MSKU1234565+40'MEA+AAE+G+KGM:{kg}'");
    let (all, part, other) = (placed(12_000), placed(500), "SGP+CSQU3054383+1'");
    for name in ["CUSCAR", "IFCSUM", "IFTMCS"] {
        let read = |groups: &str| {
            let body = format!("BGM+785+M1+9'GID+1+40'MEA+AAE+G+KGM:12000'{groups}");
            message(&format!("{name}:D:99B:UN"), &body).items.remove(0)
        };
        for groups in [
            format!("{all}DGS+IMD+3+1170'{all}"),
            format!("{all}{other}DGS+IMD+3+1170'{all}{other}"),
            format!("DGS+IMD+3+1170'{all}DGS+IMD+3+1263'{all}"),
            format!("SGP+MSKU1234565+40'DGS+IMD+3+1170'{part}"),
            format!("DGS+IMD+3+1170'{part}"),
        ] {
            assert_eq!(manifest(&read(&groups)).declared_mass_g(), Some(12_000_000), "{groups}");
        }
        assert!(finding_codes(&read(&all.repeat(2)).findings).contains(&"COUNT_DIFFERS SGP".to_owned()));
    }
}

#[test]
fn eqd_after_the_goods_is_recognised_and_gets_only_its_own_bill() {
    let goods = "BGM+785+M1+9'CNI+1+BILL001'GID+1'SGP+MSKU1234565'CNI+2+BILL002'GID+1'SGP+CSQU3054383'";
    let read = message("IFCSUM:D:99B:UN", &format!("{goods}EQD+CN+MSKU1234565+22G1'"));
    let is_missing =
        |index: usize| finding_codes(&read.items[index].findings).contains(&"ELEMENT_MISSING EQD".to_owned());
    assert!(!is_missing(0) && is_missing(1));
    assert_eq!(manifest(&read.items[0]).routing.bills.len(), 1);
}

#[test]
fn iftmcs_document_number_is_the_default_bill_number() {
    let read = message("IFTMCS:D:99B:UN", "BGM+705+BILL001+9'GID+1'EQD+CN+MSKU1234565'");
    assert!(manifest(&read.items[0]).routing.has_bill(&"BILL001".parse().unwrap()));
}
