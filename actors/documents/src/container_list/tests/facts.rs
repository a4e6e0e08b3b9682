//! Tests multi-value cells, lots, terminal exports, and content that could conceal cargo.

use super::layouts::{A, B, book, containers, is_unread, sheet};
use super::*;
use crate::table::test_workbook::package;

fn one(text: &str) -> DeclaredContainer {
    containers(text.replace('#', A)).remove(0)
}

fn kilograms(one: &DeclaredContainer) -> Option<u64> {
    one.manifest.declared_mass_g().map(|grams| grams / 1_000)
}

#[test]
fn bills_and_seals_are_split() {
    let read = one("Container|B/L|Seal|B/L 2\n#|EXL2600124 / EXL2600125|EX1001 EX1002|EXLU 626 550 0153");
    let bills = Vec::from_iter(read.manifest.routing.bills.iter().map(|bill| bill.number.as_str()));
    assert_eq!(bills, ["EXL2600124", "EXL2600125", "EXLU6265500153"]);
    assert_eq!(read.manifest.seals, ["EX1001", "EX1002"]);
    assert_eq!(read.findings, []);
}

#[test]
fn every_code_and_un_number_is_kept_and_the_mass_stays() {
    for (headers, cells, wanted, unread) in [
        ("UN", "UN3480, UN2915", "3480 2915", false),
        ("UN", "3480/2915", "3480 2915", false),
        ("UN", "UN 3480 class 9 & UN-0012 (1.4S)", "3480 12", false),
        ("UN No 1|UN No 2|Dangerous goods", "3480|2915|Y", "3480 2915", false),
        ("UN", "3480 29l5", "3480", true),
        ("UN", "34802915", "", true),
        ("Dangerous goods", "Y", "", true),
        ("UN|UN|UN|HS|HS", "n/a|non-DG|0|-|NA", "", false),
        ("HS", "950699, 930630", "950699 930630", false),
        ("HS", "950699 930630", "950699 930630", false),
        ("HS", "9506 99 9306 30", "950699 930630", false),
        ("HS", "9506.99.6080 9306.30.4110", "9506996080 9306304110", false),
        ("HS", "9506/9306", "9506 9306", false),
        ("HS", "90111 90210", "090111 090210", false),
        ("HS", "9506 99 6080", "9506996080", false),
        ("HS", "9506.00", "950600", false),
        ("HS|HS", "950699|930630", "950699 930630", false),
        ("HS", "950699/30", "950699", true),
        ("HS", "9.31E+09", "", true),
    ] {
        let read = one(&format!("Container|Goods|Weight|{headers}\n#|Parts|9000|{cells}"));
        let code = |item: &portcullis_domain::manifest::GoodsItem| {
            item.dangerous_goods
                .map_or_else(|| item.commodity_code.to_string(), |number| number.to_string())
        };
        let found = Vec::from_iter(read.manifest.goods.iter().map(code)).join(" ");
        assert_eq!(
            (found.as_str(), is_unread(&read), kilograms(&read)),
            (wanted, unread, Some(9_000)),
            "{cells}"
        );
    }
}

#[test]
fn a_row_with_several_containers_applies_to_each_without_its_mass() {
    for separator in [" / ", ", ", " ", " and "] {
        let all = containers(format!(
            "Container|Goods|Weight\n{A}{separator}{B}|Tea|9000\n|Rifles|500\nTotal: 2 containers||9500"
        ));
        assert_eq!(Vec::from_iter(all.iter().map(|one| one.equipment.as_str())), [A, B]);
        for one in all {
            assert_eq!(one.manifest.goods[0].description, "Tea Rifles");
            assert_eq!((kilograms(&one), is_unread(&one)), (None, false));
        }
    }
}

#[test]
fn lots_add_up_and_a_repeated_mass_does_not() {
    for (text, wanted) in [
        ("Weight\n#|9000\n#|4000", 13_000),
        ("Weight|Goods\n#|9000|Tea\n#|4000|", 13_000),
        ("Weight|Goods\n#|9000|Tea\n#|9000|", 9_000),
        ("Weight|Lot\n#|9000|1\n#|9000|2", 18_000),
        ("Weight|Consignee\n#|9000|One\n#|9000|Two", 18_000),
        ("Weight|B/L\n#|9000|EXL100\n#|9000|EXL200", 18_000),
        ("Weight|Seal\n#|9000|S1\n#|9000|S2", 9_000),
        ("Weight|Goods\n#|22000|Tea\n#|22000|Rice", 22_000),
        ("VGM|Tare|Lot\n#|12000|4000|1\n#|12000|4000|2", 8_000),
        (
            "Container gross weight|Tare|Goods\n#|12000|4000|Tea\n#|12000|4000|Rice",
            8_000,
        ),
    ] {
        assert_eq!(kilograms(&one(&format!("Container|{text}"))), Some(wanted), "{text}");
    }
}

#[test]
fn gross_tare_and_net_are_checked_against_each_other() {
    let (corrected, inconsistent) = (Some(FindingCode::ValueSpelling), Some(FindingCode::MassInconsistent));
    for (rows, wanted, finding) in [
        ("Tea|21900|3900|18000", 18_000, corrected),
        ("|21900|3900|18000", 18_000, corrected),
        ("Tea|22.0 t|3.9 t|18.0 t", 18_000, corrected),
        ("Tea|11900|3900|5000\n#|Rice|11900|3900|3000", 8_000, corrected),
        ("Tea|11900|3900|5000\n#|Rice|||3000", 8_000, corrected),
        ("Tea|11900|3900|8000\n#|Rice|11900|3900|8000", 8_000, corrected),
        ("Tea|8900|3900|5000\n#|Rice|6900|3900|3000", 8_000, corrected),
        ("Tea|8900|3900|5000\n#|Rice|3000||3000", 8_000, corrected),
        ("Tea|21900|3900|17000|21900", 18_000, corrected),
        ("Tea|21900|3900|18000|25800", 21_900, None),
        ("Tea|18600|3900|18000", 18_600, None),
        ("Tea|18300|300|18000", 18_300, None),
        ("Tea|21900||18000", 21_900, None),
        ("Tea|9000|3900|18000", 9_000, inconsistent),
    ] {
        let vgm = if rows.split('|').count() == 5 { "|VGM" } else { "" };
        let read = one(&format!("Container|Goods|Gross|Tare|Net{vgm}\n#|{rows}"));
        let found = read.findings.iter().find(|finding| finding.field.ends_with(" mass"));
        assert_eq!(
            (kilograms(&read), found.map(|finding| finding.code), is_unread(&read)),
            (Some(wanted), finding, false),
            "{rows}"
        );
        let items = read.manifest.goods.iter().filter_map(|item| item.gross_mass_g);
        assert!(items.sum::<u64>() <= wanted * 1_000, "{rows}");
    }
}

#[test]
fn a_terminals_weight_includes_the_tare() {
    let bytes = book(
        &format!(
            "Units\nUnit Nbr|Type ISO|Category|T-State|Line Op|Seal Nbr1|Weight (kg)|Frght Kind\n\
         {A}|45G1|Import|Yard|EXL|EX1001|22400|FCL\n{B}|45G1|Import|Yard|EXL||3940|Empty\nCSQU3054383|45G1|||||24000|Empty"
        ),
        &[],
    );
    let all = containers(&bytes);
    let facts = all
        .iter()
        .map(|one| (kilograms(one), one.manifest.empty, one.findings.len(), is_unread(one)));
    assert_eq!(
        Vec::from_iter(facts),
        [
            (Some(18_500), false, 0, false),
            (None, true, 0, false),
            (None, true, 1, true)
        ]
    );
    let list = read(&bytes, || [0; 16]).unwrap();
    let mapping = Mapping::read(Mapping::template(&list.columns).as_bytes()).unwrap();
    assert_eq!(read_mapped(&bytes, &mapping, || [0; 16]).unwrap(), list);
}

#[test]
fn a_total_above_the_rows_and_an_implausible_mass_without_a_unit_are_unread() {
    for (text, unread) in [
        ("Weight\n#|9000\nTotal|9000", false),
        ("Weight\n#|9000\nTotal|12000", true),
        ("Weight\n#|9000\n#|9000\nTotal|9000", false),
        ("Weight\n#|9000\nSubtotal|9000\nCBHU6192031|500\nSubtotal|700", false),
        ("Weight\n#|9000\nSubtotal|9000\nGrand total|9700", true),
        ("Weight\n#|24.5", true),
        ("Weight\n#|52000", true),
        ("Weight\n#|0", false),
        ("Weight (kg)\n#|24.5", false),
        ("Weight\n#|24.5\nAll weights in kg", false),
        ("Weight|HBL\n#|24.5|H100\n#|8000|H200", false),
    ] {
        assert_eq!(is_unread(&one(&format!("Container|{text}"))), unread, "{text}");
    }
}

#[test]
fn a_picture_is_unread_unless_it_is_a_logo() {
    let table = sheet(&format!("\n\nContainer|Goods\n{A}|Tea\n{B}|Rice"), &[]);
    let related = "<Relationships><Relationship Id='b' Type='x/drawing' Target='/xl/d.xml'/></Relationships>";
    for (on, from, end, unread) in [
        (1, 0, "<to><row>1</row></to>", [false, false]),
        (1, 0, "<ext cy='600000'/>", [false, false]),
        (1, 0, "<ext cy='6000000'/>", [true, true]),
        (1, 0, "<to><row>4</row></to>", [true, true]),
        (1, 4, "<to><row>4</row></to>", [false, true]),
        (1, 7, "<to><row>20</row></to>", [true, true]),
        (2, 0, "<to><row>1</row></to>", [true, true]),
    ] {
        let drawing = format!("<twoCellAnchor><from><row>{from}</row></from>{end}<pic/></twoCellAnchor>");
        let path = format!("xl/worksheets/_rels/{on}.xml.rels");
        let all = containers(package(
            &[table.clone(), sheet("", &[])],
            &[],
            &[(&path, related), ("xl/d.xml", &drawing)],
        ));
        assert_eq!(Vec::from_iter(all.iter().map(is_unread)), unread, "{drawing}");
    }
}
