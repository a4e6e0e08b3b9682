use portcullis_domain::manifest::Manifest;

use crate::{ReadOptions, read_structured};

fn read(xml: &str) -> Vec<Manifest> {
    let parsed = read_structured(xml.as_bytes(), None, None, &ReadOptions::default(), || [0; 16]).unwrap();
    Vec::from_iter(
        parsed.messages[0]
            .items
            .iter()
            .filter_map(|item| item.action.manifest().cloned()),
    )
}

const VOYAGE: &str = "<Customs_office_code>P1</Customs_office_code><Voyage_number>7</Voyage_number>\
                      <Date_of_departure>2026-03-01</Date_of_departure>";

/// Returns a bill for 21 t, with one container for each of `weights`.
fn bill(number: &str, weights: &[&str]) -> String {
    let containers = ["MSKU1234565", "CSQU3054383"].iter().zip(weights).map(|(id, kg)| {
        format!("<ctn_segment><Ctn_reference>{id}</Ctn_reference><Goods_weight>{kg}</Goods_weight></ctn_segment>")
    });
    format!(
        "<Bol_segment><Bol_id><Bol_reference>{number}</Bol_reference></Bol_id>{}<Goods_segment>\
         <Gross_mass>21000</Gross_mass><Goods_description>Tea</Goods_description></Goods_segment></Bol_segment>",
        String::from_iter(containers)
    )
}

#[test]
fn a_containers_mass_is_its_own_or_is_limited_by_the_bill() {
    for (weights, declared_t, bound_t) in [
        (&["3000", "18000"][..], Some(3), None),
        (&["", ""], None, Some(21)),
        (&["21000", "21000"], None, Some(21)),
        (&["2250", "3900"], None, Some(21)),
        (&["2250"], Some(21), None),
        (&["12000"], Some(12), None),
    ] {
        let bill = bill("LINE260001", weights);
        let first = &read(&format!(
            "<Awmds><General_segment><General_segment_id>{VOYAGE}</General_segment_id></General_segment>{bill}</Awmds>"
        ))[0];
        let tonnes = [first.declared_mass_g(), first.mass_bound_g()].map(|mass| mass.map(|grams| grams / 1_000_000));
        assert_eq!(tonnes, [declared_t, bound_t], "{weights:?}");
    }
}

#[test]
fn a_house_bill_without_containers_is_for_all_those_of_its_master() {
    for sibling in [String::new(), bill("HOUSE1", &["21000"])] {
        let manifests = read(&format!(
            "<Awbolds><Master_bol>{VOYAGE}<Reference_number>LINE260001</Reference_number></Master_bol>{sibling}{}</Awbolds>",
            bill("HOUSE2", &[])
        ));
        let house = manifests.last().unwrap();
        assert_eq!(
            (house.joined_bill().unwrap().as_str(), house.goods.len()),
            ("LINE260001", 1)
        );
        assert_eq!(house.declared_mass_g().or(house.mass_bound_g()), Some(21_000_000));
    }
}

#[test]
fn each_item_of_a_declaration_goes_to_its_bill_or_else_to_all() {
    let items = [("LINE260001", "Tea"), ("LINE260002", "Rice"), ("", "Cups")].map(|(bill, goods)| {
        format!(
            "<Item><Goods_description><Commercial_Description>{goods}</Commercial_Description></Goods_description>\
             <Previous_doc><Summary_declaration>{bill}</Summary_declaration></Previous_doc></Item>"
        )
    });
    let manifests = read(&format!("<ASYCUDA>{}</ASYCUDA>", items.concat()));
    let summary = manifests
        .iter()
        .map(|manifest| (manifest.joined_bill().unwrap().as_str(), manifest.goods.len()));
    assert_eq!(Vec::from_iter(summary), [("LINE260001", 2), ("LINE260002", 2)]);
}
