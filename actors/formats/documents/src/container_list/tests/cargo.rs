//! Tests multi-value cells, lots, terminal exports, and content that could conceal cargo.

use super::layouts::{A, B, containers, has_unread_text, sheet, xlsx};
use super::*;
use crate::table::test_workbook::workbook_with_parts;

/// Parses a list in which `#` stands for the container number `A`, and returns its first container.
fn first_container(text: &str) -> DeclaredContainer {
    containers(text.replace('#', A)).remove(0)
}

fn kilograms(container: &DeclaredContainer) -> Option<u64> {
    container.manifest.declared_mass_g().map(|grams| grams / 1_000)
}

#[test]
fn bills_and_seals_are_split() {
    let container =
        first_container("Container|B/L|Seal|B/L 2\n#|EXL2600124 / EXL2600125|EX1001 EX1002|EXLU 626 550 0153");
    let bills = Vec::from_iter(container.manifest.routing.bills.iter().map(|bill| bill.number.as_str()));
    assert_eq!(bills, ["EXL2600124", "EXL2600125", "EXLU6265500153"]);
    assert_eq!(container.manifest.seals, ["EX1001", "EX1002"]);
    assert_eq!(container.findings, []);
}

#[test]
fn keeps_all_hs_codes_and_un_numbers_without_changing_mass() {
    for (headers, cells, expected, expect_unread) in [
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
        let container = first_container(&format!("Container|Goods|Weight|{headers}\n#|Parts|9000|{cells}"));
        let code = |item: &portcullis_domain::manifest::GoodsItem| {
            item.dangerous_goods
                .map_or_else(|| item.commodity_code.to_string(), |number| number.to_string())
        };
        let found = Vec::from_iter(container.manifest.goods.iter().map(code)).join(" ");
        assert_eq!(
            (found.as_str(), has_unread_text(&container), kilograms(&container)),
            (expected, expect_unread, Some(9_000)),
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
        assert_eq!(
            Vec::from_iter(all.iter().map(|container| container.equipment.as_str())),
            [A, B]
        );
        for container in all {
            assert_eq!(container.manifest.goods[0].description, "Tea Rifles");
            assert_eq!((kilograms(&container), has_unread_text(&container)), (None, false));
        }
    }
}

#[test]
fn sums_lots_but_counts_repeated_mass_once() {
    for (text, expected) in [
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
        assert_eq!(
            kilograms(&first_container(&format!("Container|{text}"))),
            Some(expected),
            "{text}"
        );
    }
}

#[test]
fn gross_tare_and_net_are_checked_against_each_other() {
    let (corrected, inconsistent) = (Some(FindingCode::ValueSpelling), Some(FindingCode::MassInconsistent));
    for (rows, expected, finding) in [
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
        let container = first_container(&format!("Container|Goods|Gross|Tare|Net{vgm}\n#|{rows}"));
        let found = container
            .findings
            .iter()
            .find(|finding| finding.field.ends_with(" mass"));
        assert_eq!(
            (
                kilograms(&container),
                found.map(|finding| finding.code),
                has_unread_text(&container)
            ),
            (Some(expected), finding, false),
            "{rows}"
        );
        let items = container.manifest.goods.iter().filter_map(|item| item.gross_mass_g);
        assert!(items.sum::<u64>() <= expected * 1_000, "{rows}");
    }
}

#[test]
fn terminal_export_weight_includes_tare() {
    let bytes = xlsx(
        &format!(
            "Units\nUnit Nbr|Type ISO|Category|T-State|Line Op|Seal Nbr1|Weight (kg)|Frght Kind\n\
         {A}|45G1|Import|Yard|EXL|EX1001|22400|FCL\n{B}|45G1|Import|Yard|EXL||3940|Empty\nCSQU3054383|45G1|||||24000|Empty"
        ),
        &[],
    );
    let all = containers(&bytes);
    let summaries = all.iter().map(|container| {
        (
            kilograms(container),
            container.manifest.empty,
            container.findings.len(),
            has_unread_text(container),
        )
    });
    assert_eq!(
        Vec::from_iter(summaries),
        [
            (Some(18_500), false, 0, false),
            (None, true, 0, false),
            (None, true, 1, true)
        ]
    );
    let list = read(&bytes, || [0; 16]).unwrap();
    let mapping = Mapping::read(Mapping::template(&list.columns).as_bytes()).unwrap();
    assert_eq!(read_with_mapping(&bytes, &mapping, || [0; 16]).unwrap(), list);
}

#[test]
fn excess_total_or_implausible_unitless_mass_requires_review() {
    for (text, expect_unread) in [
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
        assert_eq!(
            has_unread_text(&first_container(&format!("Container|{text}"))),
            expect_unread,
            "{text}"
        );
    }
}

#[test]
fn picture_requires_review_unless_it_is_a_logo() {
    let table = sheet(&format!("\n\nContainer|Goods\n{A}|Tea\n{B}|Rice"), &[]);
    let relationships = "<Relationships><Relationship Id='b' Type='x/drawing' Target='/xl/d.xml'/></Relationships>";
    for (sheet_number, first_row, extent_xml, expect_unread) in [
        (1, 0, "<to><row>1</row></to>", [false, false]),
        (1, 0, "<ext cy='600000'/>", [false, false]),
        (1, 0, "<ext cy='6000000'/>", [true, true]),
        (1, 0, "<to><row>4</row></to>", [true, true]),
        (1, 4, "<to><row>4</row></to>", [false, true]),
        (1, 7, "<to><row>20</row></to>", [true, true]),
        (2, 0, "<to><row>1</row></to>", [true, true]),
    ] {
        let drawing = format!("<twoCellAnchor><from><row>{first_row}</row></from>{extent_xml}<pic/></twoCellAnchor>");
        let path = format!("xl/worksheets/_rels/{sheet_number}.xml.rels");
        let all = containers(workbook_with_parts(
            &[table.clone(), sheet("", &[])],
            &[],
            &[(&path, relationships), ("xl/d.xml", &drawing)],
        ));
        assert_eq!(
            Vec::from_iter(all.iter().map(has_unread_text)),
            expect_unread,
            "{drawing}"
        );
    }
}
