//! Tests the layouts of published manifests, and the preview of columns.

use portcullis_domain::manifest::{PartyDetails, PartyRole};
use proptest::test_runner::RngSeed;

use super::layouts::{A, B, containers, has_unread_text, parties};
use super::*;

/// Returns each container's own mass and its bound, in kilograms.
fn masses(text: &str) -> Vec<[Option<u64>; 2]> {
    let masses = |manifest: &Manifest| [manifest.declared_mass_g(), manifest.mass_bound_g()];
    containers(text)
        .iter()
        .map(|container| masses(&container.manifest).map(|grams| Some(grams? / 1_000)))
        .collect()
}

fn bill(number: u32, kilograms: u32) -> String {
    format!("TSTU{number}0001,EXL{number},Tea,{kilograms}\nTSTU{number}0002,EXL{number},Tea,{kilograms}\n")
}

#[test]
fn a_bills_mass_counts_once_and_equal_loads_stay() {
    let list = format!(
        "Container,B/L,Goods,Weight (kg)\n{}{A},EXL9,Tea,500\n{A},EXL9,Rice,500\n",
        bill(100, 20_000)
    );
    let honest = [[Some(20_000), None], [Some(20_000), None], [Some(1_000), None]];
    assert_eq!(masses(&list), honest);
    let list = list + &bill(200, 46_000);
    assert_eq!(masses(&list), [&honest[..], &[[None, Some(46_000)]; 2]].concat());
    let list = list + &bill(300, 50_000);
    assert_eq!(masses(&list)[1..3], [[None, Some(20_000)], [Some(500), None]]);
    assert_eq!(masses(&format!("{list}{B},EXL8,Tea,1\n{B},EXL8,Rice,2"))[..3], honest);
}

#[test]
fn a_mass_for_several_containers_bounds_each() {
    for text in [
        format!("B/L weight\n{}", bill(100, 8_000)),
        format!("Weight\n{A} {B},EXL100,Tea,8000"),
    ] {
        assert_eq!(masses(&format!("Container,B/L,Goods,{text}")), [[None, Some(8_000)]; 2]);
    }
    let mixed = format!(
        "Container,B/L,Goods,B/L weight,Weight\n{A},EXL100,Tea,30000,9000\n{B},EXL100,Tea,30000,\n\
         TSTU1000001,EXL100,Empty,30000,"
    );
    assert_eq!(
        masses(&mixed),
        [[Some(9_000), None], [None, Some(30_000)], [None, None]]
    );
    assert!(!containers(mixed).iter().any(has_unread_text));
    let maybe_pounds = containers(format!("Container,B/L,Goods,Weight\n{}", bill(100, 52_000)));
    assert!(maybe_pounds.iter().all(has_unread_text));
}

#[test]
fn one_fact_may_have_two_columns() {
    let with_tonnes = |tonnes| {
        containers(format!(
            "Container,VESSEL_CODE,VESSEL_NAME,Goods,Weight (t),Weight (kg),Origin code,Origin\n\
             {A},9074729,STAR,Tea,{tonnes},19240,CN,China"
        ))
        .remove(0)
    };
    let container = with_tonnes("19.2");
    let call = container.manifest.routing.inbound.as_ref().unwrap();
    assert_eq!(
        (call.vessel_id.as_str(), call.vessel_name.as_str()),
        ("9074729", "STAR")
    );
    assert_eq!(
        (container.manifest.declared_mass_g(), container.findings),
        (Some(19_240_000), vec![])
    );
    let conflict = with_tonnes("8");
    assert_eq!(
        (conflict.manifest.declared_mass_g(), conflict.findings[0].code),
        (None, FindingCode::CheckValueUnreadable)
    );
}

#[test]
fn cargo_without_a_container_belongs_to_its_bill() {
    let all = containers(format!(
        "Container,B/L,Goods,harmonized_number,Weight,UOM\n{A},EXL100,Chairs,93,900,kg\n\
         No container,EXL200,Fuel,271019,163000,kg\n{B},EXL300,Tea,,900,kg"
    ));
    assert_eq!(
        (
            all[0].manifest.goods.len(),
            all[0].manifest.goods[0].commodity_code.as_str()
        ),
        (1, "")
    );
    assert_eq!(all[0].findings[0].code, FindingCode::ValueUnreadable);
    assert!(all[1].equipment.is_for_bill());
    assert_eq!(all[1].manifest.joined_bill().unwrap().as_str(), "EXL200");
    assert_eq!(all[1].manifest.goods[0].commodity_code, "271019");
}

#[test]
fn a_refused_list_has_a_preview_whose_choices_make_it_readable() {
    let text = format!("Lista\nKontti;Weight;Weight;Consignee\n{A};9000;8000;One");
    assert!(read(text.as_bytes(), || [0; 16]).is_err());
    let columns = preview_columns(text.as_bytes(), &Mapping::default());
    assert_eq!(
        Vec::from_iter(
            columns
                .iter()
                .map(|column| (&*column.name, &*column.sample, &*column.meaning))
        ),
        [
            ("Kontti", A, "unread"),
            ("column B", "9000", "gross mass"),
            ("column C", "8000", "gross mass"),
            ("Consignee", "One", "consignee")
        ]
    );
    let mapping =
        Mapping::read(Mapping::to_csv([("Kontti", "container"), ("column C", "gross mass")]).as_bytes()).unwrap();
    let list = read_with_mapping(text.as_bytes(), &mapping, || [0; 16]).unwrap();
    assert_eq!(
        list.rows[0].container.as_ref().unwrap().manifest.gross_mass_g,
        Some(8_000_000)
    );
}

#[test]
fn reads_published_us_manifests_unchanged() {
    let Some(bytes) = crate::test_data::load("manifests-real/ams-joined.csv") else {
        return;
    };
    let all = containers(&bytes);
    let rows = Vec::from_iter(csv::Reader::from_reader(&bytes[..]).into_records().map(Result::unwrap));
    for row in &rows {
        let bills = BTreeSet::from_iter(
            [(&row[1], false), (&row[2], true)]
                .into_iter()
                .filter(|bill| !bill.0.is_empty()),
        );
        let of_bill = Vec::from_iter(all.iter().filter(|container| {
            bills
                == container
                    .manifest
                    .routing
                    .bills
                    .iter()
                    .map(|bill| (bill.number.as_str(), bill.house))
                    .collect()
        }));
        let container = of_bill
            .iter()
            .find(|container| &row[0] == "NC" || container.equipment.as_str() == &row[0])
            .unwrap();
        let manifest = &container.manifest;
        let unit = if &row[7] == "Pounds" { 453.592_37 } else { 1e3 };
        let grams = Some((row[6].parse::<f64>().unwrap() * unit).round() as u64);
        assert_eq!(
            (manifest.declared_mass_g(), manifest.mass_bound_g()),
            if of_bill.len() > 1 {
                (None, grams)
            } else {
                (grams, None)
            },
            "{row:?}"
        );
        assert!(
            values::is_placeholder(&row[3])
                || manifest
                    .goods
                    .iter()
                    .any(|item| item.description == values::one_line(&row[3]).as_str()),
            "{row:?}"
        );
        assert!(manifest.goods.iter().all(|item| item.commodity_code.is_empty()));
        for (role, column) in [
            (PartyRole::Consignor, 8),
            (PartyRole::Consignee, 10),
            (PartyRole::Notify, 12),
        ] {
            let [name, address] = [column, column + 1].map(|column| values::one_line(&row[column]));
            if ![&name, &address]
                .iter()
                .any(|text| values::is_placeholder(text) || text.starts_with("SAME"))
            {
                let value = PartyDetails {
                    name: &name,
                    address: &address,
                    country: "",
                }
                .to_value();
                assert!(parties(container).contains(&(role, &value)), "{row:?}");
            }
        }
        assert!(!has_unread_text(container), "{row:?}");
    }
    let ids = all
        .iter()
        .map(|container| &container.equipment)
        .filter(|id| !id.is_for_bill());
    assert_eq!(BTreeSet::from_iter(ids).len(), 198);
    let mapping = Mapping::read(&crate::test_data::load("manifests-real/mapping.csv").unwrap()).unwrap();
    assert_eq!(
        read_with_mapping(&bytes, &mapping, || [0; 16]).unwrap().rows.len(),
        all.len()
    );
}

#[test]
fn tables_of_random_words_are_refused_or_give_valid_manifests() {
    check_random_cases(24);
}

#[test]
#[ignore = "slow: algorithms"]
fn tables_of_random_words_are_refused_or_give_valid_manifests_in_many_cases() {
    check_random_cases(256);
}

fn check_random_cases(cases: u32) {
    let config = ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(7),
        ..ProptestConfig::default()
    };
    proptest!(config, |(
        headers in prop::sample::subsequence(Mapping::meanings(), 4),
        rows in prop::collection::vec((
            "TSTU000000[1-3]|TSTU0000001 TSTU0000004|NC|Summe|",
            "EXL10[01]|EXL100 EXL101|",
            "[12]000|99000|999999999|٩٠٠٠ طن|",
            prop::collection::vec(prop_oneof![
                prop::sample::select(Vec::from_iter(crate::vocabulary::spellings())).prop_map(|word| word.text.to_owned()),
                "\\PC{0,6}|[0-9٠-٩²½ ]{0,9}|",
            ], 4),
        ), 1..6)
    )| {
        let rows = rows.iter().map(|(id, bill, mass, cells)| format!("\n{id}\t{bill}\t{mass}\t{}", cells.join("\t")));
        let text = format!("Conteneur\tBL\tPoids\t{}{}", headers.join("\t"), String::from_iter(rows));
        preview_columns(text.as_bytes(), &Mapping::default());
        for row in read(text.as_bytes(), || [0; 16]).into_iter().flat_map(|list| list.rows) {
            for container in row.container.iter() {
                prop_assert!(container.manifest.check().is_ok(), "{text}");
                prop_assert_eq!(container.equipment.is_for_bill(), container.manifest.joined_bill().is_some());
            }
        }
    });
}
