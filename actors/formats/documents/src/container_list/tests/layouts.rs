//! Tests the spreadsheet layouts that forwarders use.

use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::{PartyDetails, PartyRole, Personal};
use portcullis_domain::routing::Direction;
use proptest::test_runner::RngSeed;

use super::*;
use crate::table::test_workbook::workbook_with_parts;

pub(super) const A: &str = "MSKU1234565";
pub(super) const B: &str = "CBHU6192031";
const PARTY_NAME: &str = "Zarvenko Shipping LLC";

/// Builds sheet XML from lines of `|`-separated cells. `24.5@2` is a number with style 2, and a line that starts with
/// `~` is hidden.
pub(super) fn sheet(text: &str, merged_ranges: &[&str]) -> String {
    let mut xml = "<sheetData>".to_owned();
    for (row, line) in text.lines().zip(1..) {
        xml += &format!("<row r='{line}' hidden='{}'>", row.starts_with('~'));
        for (at, text) in row.trim_start_matches('~').split('|').enumerate() {
            let at = format!("{}{line}", column_letters(at));
            let (number, style) = text.split_once('@').unwrap_or((text, "0"));
            xml += &match number.parse::<f64>() {
                Ok(_) => format!("<c r='{at}' s='{style}'><v>{number}</v></c>"),
                Err(_) if text.starts_with('=') => format!("<c r='{at}'><f>A1</f><v/></c>"),
                Err(_) => format!("<c r='{at}' t='inlineStr'><is><t>{text}</t></is></c>"),
            };
        }
        xml += "</row>";
    }
    let merged_ranges = String::from_iter(merged_ranges.iter().map(|range| format!("<mergeCell ref='{range}'/>")));
    format!("{xml}</sheetData><mergeCells>{merged_ranges}</mergeCells>")
}

pub(super) fn xlsx(text: &str, merged: &[&str]) -> Vec<u8> {
    workbook_with_parts(&[sheet(text, merged)], &[], &[])
}

pub(super) fn containers(bytes: impl AsRef<[u8]>) -> Vec<DeclaredContainer> {
    let list = read(bytes.as_ref(), || [0; 16]).unwrap_or_else(|error| panic!("{error}"));
    list.rows.into_iter().map(|row| row.container.unwrap()).collect()
}

pub(super) fn parties(container: &DeclaredContainer) -> Vec<(PartyRole, &str)> {
    let parties = container.manifest.parties.iter().map(|party| match &party.identity {
        Personal::Open { value, .. } => (party.role, value.as_str()),
        Personal::Sealed(_) => unreachable!(),
    });
    parties.collect()
}

pub(super) fn has_unread_text(container: &DeclaredContainer) -> bool {
    container
        .findings
        .iter()
        .any(|finding| finding.code == FindingCode::TextUnread)
}

fn gross_and_net_kg(container: &DeclaredContainer) -> [Option<u64>; 2] {
    let item = &container.manifest.goods[0];
    [item.gross_mass_g, item.net_mass_g].map(|grams| grams.map(|grams| grams / 1_000))
}

#[test]
fn reads_visible_sheets_and_reports_hidden_sheets() {
    let first = sheet(&format!("Container|Goods\n{A}|Tiles"), &[]);
    let second = sheet(&format!("Consignee|Cntr No\n{PARTY_NAME}|{B}"), &[]);
    let both = containers(workbook_with_parts(&[first.clone(), second.clone()], &[], &[]));
    assert_eq!(
        (both.len(), parties(&both[1])),
        (2, vec![(PartyRole::Consignee, PARTY_NAME)])
    );

    let list = read(
        &workbook_with_parts(&[first.clone(), second.clone()], &[1], &[]),
        || [0; 16],
    )
    .unwrap();
    let only = list.rows[0].container.as_ref().unwrap();
    assert_eq!(
        (list.rows.len(), only.equipment.as_str(), has_unread_text(only)),
        (1, B, false)
    );
    assert!(list.findings[0].to_string().contains("sheet 1 \"S1\": it is hidden"));

    let visible = sheet(&format!("Container|Goods\n{A}|Tiles\n{B}|Tea"), &[]);
    let all = containers(workbook_with_parts(&[second, visible], &[1], &[]));
    assert_eq!([has_unread_text(&all[0]), has_unread_text(&all[1])], [false, true]);
    let error = read(&workbook_with_parts(&[first], &[1], &[]), || [0; 16]).unwrap_err();
    assert!(error.to_string().contains("hidden sheet"));
}

#[test]
fn merged_cells_apply_to_each_row_and_a_merged_mass_counts_once() {
    let text = format!("B/L No|Consignee|Goods|Container No|Gross weight\nBL1|{PARTY_NAME}|Pumps|{A}|9000\n|||{B}");
    for container in containers(xlsx(&text, &["A2:A3", "B2:B3", "C2:C3", "E2:E3"])) {
        assert_eq!(parties(&container), [(PartyRole::Consignee, PARTY_NAME)]);
        assert_eq!(
            (
                container.manifest.goods[0].description.as_str(),
                gross_and_net_kg(&container)[0]
            ),
            ("Pumps", None)
        );
        assert_eq!(
            (
                container.manifest.routing.bills.len(),
                container.manifest.mass_bound_g()
            ),
            (1, Some(9_000_000))
        );
    }
    let container = &containers(xlsx(
        &format!("Container|Goods|Weight\n{A}|Pumps|9000\n|Valves"),
        &["A2:A3", "C2:C3"],
    ))[0];
    assert_eq!(
        (container.manifest.goods.len(), container.manifest.declared_mass_g()),
        (2, Some(9_000_000))
    );
}

#[test]
fn reads_unit_from_header_cell_number_format_or_title() {
    for text in [
        "Container No|Goods|Weight\n||Net|Gross\n#|Pumps|8000|24500",
        "Container No|Goods|Weight (t)\n||Net|Gross\n#|Pumps|8|24.5",
        "||Weight (t)\nContainer No|Goods|Net|Gross\n#|Pumps|8|24.5",
        "Container|Goods|Net|Gross\nNo.||(MT)|t\n#|Pumps|8|24.5",
        "Container|Goods|Weight\n||Net|Gross\n||kg|t\n#|Pumps|8000|24.5",
        "Container|Goods|N.W.(KGS)|G.W.(KGS)\n#|Pumps|8000|24.5 t",
        "Container|Goods|Net|Gross\n#|Pumps|8000@3|24.5@2",
        "Container|Goods|Net|Gross|Unit\n#|Pumps|8|24.5|MT",
        "Container|Goods|Net (kg)|Gross (t)\n|-|kg|t\n#|Pumps|8000|24.5",
        "Details||Weight (t)\nContainer|Goods|Net|Gross\n#|Pumps|8|24.5",
        "All weights in tonnes\nContainer|Goods|Net|Gross\n#|Pumps|8|24.5",
    ] {
        let container = &containers(xlsx(&text.replace('#', A), &[]))[0];
        assert_eq!(
            (gross_and_net_kg(container), &container.findings[..]),
            ([Some(24_500), Some(8_000)], &[][..]),
            "{text}"
        );
    }
    let container = &containers(xlsx(&format!("Container|Goods|Weight\n||tons\n{A}|Pumps|24.5"), &[]))[0];
    assert_eq!(
        (gross_and_net_kg(container)[0], container.findings[0].code),
        (None, FindingCode::ElementUnused)
    );
}

#[test]
fn title_block_supplies_vessel_bill_and_parties() {
    let text = format!(
        "Packing list\nVessel:|EXAMPLE STAR|Listed by:|BOX\nShipper: {PARTY_NAME}||B/L No.|X-10\n\nContainer No.|F/E|ISO|Commodity\n\
         {A}|F|40HC|Felt\nShipper:|Other Ltd\n{B}|F|22G1|Tea"
    );
    let all = containers(xlsx(&text, &[]));
    let routing = &all[0].manifest.routing;
    assert_eq!(routing.inbound.as_ref().unwrap().vessel_name.as_str(), "EXAMPLE STAR");
    assert_eq!(
        (
            routing.bills[0].number.as_str(),
            routing.full,
            all[0].manifest.size_type.as_str()
        ),
        ("X10", true, "45G1")
    );
    assert_eq!(
        [parties(&all[0])[0], parties(&all[1])[0]],
        [PARTY_NAME, "Other Ltd"].map(|name| (PartyRole::Consignor, name))
    );
    assert!(!all.iter().any(has_unread_text));
}

#[test]
fn uses_bill_as_reference_and_recognises_packing_list_headers() {
    let container = &containers(format!(
        "Container number;Bill of lading;Shipping line;Reference\n{A};BL1;EXLU;order 17"
    ))[0];
    assert_eq!(
        (
            container.manifest.document.as_ref().unwrap().reference.as_deref(),
            has_unread_text(container)
        ),
        (Some("BL1"), false)
    );
    let container = &containers(format!(
        "Container No.,Description,CTNS,G.W.(KGS),N.W.(KGS),Consignee,Address,Country,Notify Party\n\
         {A},Chairs,100,9000,8000,TO ORDER,1 Quay,Germany,{PARTY_NAME}"
    ))[0];
    assert_eq!(
        (gross_and_net_kg(container), container.manifest.goods[0].packages),
        ([Some(9_000), Some(8_000)], Some(100))
    );
    let consignee = PartyDetails {
        name: "TO ORDER",
        address: "1 Quay",
        country: "DE",
    }
    .to_value();
    assert_eq!(
        parties(container),
        [
            (PartyRole::Consignee, consignee.as_str()),
            (PartyRole::Notify, PARTY_NAME)
        ]
    );
    assert_eq!(container.findings, []);
}

#[test]
fn sums_continuation_and_ditto_rows_but_not_totals() {
    let all = containers(format!(
        "Container,Goods,Weight,Consignee\r\n{A},Pumps,100,OSTRAVA\r\n,and parts,,BRELLIK MARINE\r\n,Valves,50,\r\n\
         {A},Subtotal,150,\r\n{A} Total,,150,\r\n{B},Tea,7,Total Energies\r\n-do-,Rice,3,ditto\r\n,Grand total,160,\r\n"
    ));
    assert_eq!(
        Vec::from_iter(all.iter().map(|container| container.manifest.declared_mass_g())),
        [Some(150_000), Some(10_000)]
    );
    assert_eq!(all[0].manifest.goods[0].description.as_str(), "Pumps and parts");
    assert!(parties(&all[0]).contains(&(PartyRole::Consignee, "OSTRAVA BRELLIK MARINE")));
    assert_eq!(parties(&all[1]), [(PartyRole::Consignee, "Total Energies")]);
}

#[test]
fn totals_are_compared_with_the_rows_above() {
    let rows = format!("Container|Goods|Weight|Packages\n{A}|Tea|9000|10\n{B}|Rice|2 t|5\n|Oats|520|1\n");
    for (totals, mismatched_quantity) in [
        ("Total: 2 containers||11520|16", None),
        ("Subtotal||2520|6\n|Grand total|11.5 t|16 CTNS", None),
        ("Total||2520|16", Some("gross mass")),
        ("Total||11520 lb|16", Some("gross mass")),
        ("Total||11520|17", Some("number of packages")),
        ("Total containers: 3|||", Some("number of containers")),
    ] {
        let text = format!("{rows}{totals}");
        for bytes in [xlsx(&text, &[]), text.replace('|', ",").into_bytes()] {
            let list = read(&bytes, || [0; 16]).unwrap();
            for findings in [&list.findings, &list.rows[0].container.as_ref().unwrap().findings] {
                let found = Vec::from_iter(
                    findings
                        .iter()
                        .filter(|finding| finding.code == FindingCode::CountDiffers),
                );
                assert_eq!(
                    found.len(),
                    usize::from(mismatched_quantity.is_some()),
                    "{totals}: {found:?}"
                );
                assert!(
                    mismatched_quantity.is_none_or(|what| found[0].detail.contains(what)),
                    "{found:?}"
                );
            }
        }
    }
}

#[test]
fn goods_beside_the_word_total_are_read_or_reported() {
    let with_row = |row: &str| containers(format!("Container,Goods,Consignee\n{A},Tea,Nordlicht\n{row}\n")).remove(0);
    assert_eq!(
        with_row(",Rifles,Total SA").manifest.goods[0].description.as_str(),
        "Tea Rifles"
    );
    assert!(has_unread_text(&with_row("Total,Rifles,")));
    assert!(!has_unread_text(&with_row("Total,Tea,")) && !has_unread_text(&with_row("Total,20 pallets,")));
}

#[test]
fn ambiguous_layouts_are_rejected_with_reason() {
    for (text, cause) in [
        (format!("Container,Goods\n{A},ditto"), "line 2: a ditto mark"),
        (
            format!("Container,ISO,Goods\n{A},22G1,tea\n,45G1,rifles"),
            "line 3 has goods",
        ),
        (
            format!("Container,Goods\n{A},\"\n{B},\"\n"),
            "line 2 has a quotation mark",
        ),
        (
            format!("Container,Goods\n{A},tea\nShipper: X\n{B},tea\nShipper: Y"),
            "line 5: this label",
        ),
    ] {
        assert!(parse_error(&text).contains(cause), "{}", parse_error(&text));
    }
}

#[test]
fn customer_is_a_party_but_list_title_is_not() {
    let all = containers(format!(
        "Containers for scanning, 30 December 2026;;\nContainer;Goods;Customer\n{A};Pumps;Nordlicht"
    ));
    assert_eq!(parties(&all[0]), [(PartyRole::Other, "Nordlicht")]);
}

#[test]
fn a_remark_is_screened_but_declares_no_goods() {
    let all = containers(format!("Container,Goods,Remarks\n{A},Pumps,with rifles\n{B},,keep dry"));
    assert_eq!(all[0].manifest.goods[0].description.as_str(), "Pumps");
    assert_eq!(parties(&all[0]), [(PartyRole::Other, "with rifles")]);
    for rest in [
        format!("Marks: {PARTY_NAME}"),
        format!("\nAttention: {A} is for {PARTY_NAME}"),
        format!(",Marks: {PARTY_NAME}"),
    ] {
        let container = &containers(format!("Container,Goods\n{A},Pumps\n{rest}"))[0];
        assert_eq!(container.manifest.goods[0].description.as_str(), "Pumps");
        assert!(
            matches!(parties(container)[..], [(PartyRole::Other, name)] if name.contains(PARTY_NAME)),
            "{rest}"
        );
    }
    assert_eq!(
        (all[1].manifest.goods.len(), parties(&all[1])),
        (0, vec![(PartyRole::Other, "keep dry")])
    );
}

#[test]
fn comments_text_boxes_hidden_rows_and_uncalculated_formulas_are_not_lost() {
    let text = format!("Container|Consignee\n{A}|X\n{B}|=\n~CSQU3054383|Y");
    let relationships = "<Relationships><Relationship Id='a' Type='x/comments' Target='../c.xml'/>\
        <Relationship Id='b' Type='x/drawing' Target='/xl/d.xml'/></Relationships>";
    let parts = [
        ("xl/worksheets/_rels/1.xml.rels", relationships),
        (
            "xl/c.xml",
            "<comments><comment ref='B2'><text><t>really Z</t></text></comment></comments>",
        ),
        (
            "xl/d.xml",
            "<x:txBody><a:p><a:t>Smith &amp; Sons</a:t></a:p></x:txBody>",
        ),
    ];
    let all = containers(workbook_with_parts(&[sheet(&text, &[])], &[], &parts));
    assert_eq!(Vec::from_iter(all.iter().map(has_unread_text)), [true, true, false]);
    assert_eq!(
        parties(&all[2]),
        [(PartyRole::Consignee, "Y"), (PartyRole::Other, "Smith & Sons")]
    );
    assert_eq!(all[2].findings[0].detail, "a hidden row was read");
}

#[test]
fn the_zero_that_an_uncalculated_workbook_saves_for_a_formula_is_no_value() {
    let book = |calculation: &str| {
        format!(
            r#"<workbook xmlns:r="r"><sheets><sheet name="S1" sheetId="1" r:id="r1"/></sheets>{calculation}</workbook>"#
        )
    };
    let text = format!("Container|Goods|Consignee|Gross mass (kg)\n{A}|Coffee|=|12000\n{B}|Coffee|X|=");
    let rows = [sheet(&text, &[]).replace("<v/>", "<v>0</v>")];
    let read = |book: &str| containers(workbook_with_parts(&rows, &[], &[("xl/workbook.xml", book)]));

    let all = read(&book(r#"<calcPr fullCalcOnLoad="1"/>"#));
    assert_eq!(Vec::from_iter(all.iter().map(has_unread_text)), [true, true]);
    assert_eq!((parties(&all[0]), all[1].manifest.declared_mass_g()), (vec![], None));
    assert_eq!(read(&book(""))[1].manifest.declared_mass_g(), Some(0));
}

#[test]
fn a_cut_off_number_is_reported_and_the_others_of_its_cell_are_read() {
    for (cell, position) in [
        (format!("{A} {B} CSQU305"), 2),
        (format!("{A}/CSQU305/{B}"), 1),
        (format!("CSQU305 {A} {B}"), 0),
    ] {
        let text = format!("Container;Goods;Consignee\n{cell};Coffee;{PARTY_NAME}\n");
        let mut rows = read(text.as_bytes(), || [0; 16]).unwrap().rows;
        let error = rows.remove(position).container.unwrap_err().to_string();
        assert!(error.contains("CSQU305") && !error.contains(A), "{error}");
        let read = rows.into_iter().map(|row| row.container.unwrap());
        let read = read.filter(|item| !has_unread_text(item));
        let read = Vec::from_iter(read.map(|item| format!("{} {:?}", item.equipment, parties(&item))));
        assert_eq!(
            read,
            [A, B].map(|number| format!("{number} [(Consignee, {PARTY_NAME:?})]"))
        );
    }
}

#[test]
fn text_that_an_export_writes_as_a_formula_is_read_plainly() {
    let header = "Container,Seal,Goods,Gross mass (kg)";
    let plain = manifests(format!("{header}\n{A},0012345,Green coffee,12000\n").as_bytes());
    for row in [
        format!(r#"="{A}",="0012345",="Green coffee",="12000""#),
        format!(r#""=""{A}""","=""0012345""",Green coffee,12000"#),
    ] {
        assert_eq!(manifests(format!("{header}\n{row}\n").as_bytes()), plain, "{row}");
    }
}

#[test]
fn parses_routing_and_treats_export_vessel_call_as_outbound() {
    let all = containers(format!(
        "Container,Vessel/Voyage,IMO No,ETA,ETD,Direction,POL,POD,MBL,HBL\n\
         {A},NORDIC STAR V.042W,IMO 9074729,01/03/2027,13/02/2027,Import,CNSHA,Rotterdam (NLRTM),M-10,H-10\n\
         {B},NORDIC STAR / 043E,,,1 Mar 2027,EXP,NL RTM,Tokyo,,"
    ));
    let (import, export) = (&all[0].manifest.routing, &all[1].manifest.routing);
    let (call, march_first) = (import.inbound.as_ref().unwrap(), Some(Timestamp(1_803_859_200_000)));
    assert_eq!(
        (call.to_string().as_str(), call.vessel_id.as_str()),
        ("NORDIC STAR 042W", "9074729")
    );
    assert_eq!(
        (call.arrives_at, call.departs_at, import.discharge_port.as_str()),
        (march_first, None, "NLRTM")
    );
    assert_eq!(
        Vec::from_iter(import.bills.iter().map(|bill| (bill.number.as_str(), bill.house))),
        [("H10", true), ("M10", false)]
    );
    assert_eq!((export.direction, &export.inbound), (Some(Direction::Export), &None));
    assert_eq!(
        (
            export.outbound.as_ref().unwrap().departs_at,
            export.discharge_port.as_str()
        ),
        (march_first, "")
    );

    let arrival = |text: &str| containers(format!("Container;Voyage;ETA\n{A};1W;{text}")).remove(0);
    for text in [
        "2027-03-01",
        "2027-03-01T01:00:00+01:00",
        "March 1st, 2027 12:00 AM",
        "01-Mar-27",
        "20270301",
        "46447",
    ] {
        assert_eq!(
            arrival(text).manifest.routing.inbound.unwrap().arrives_at,
            march_first,
            "{text}"
        );
    }
    let unclear = arrival("01/03/2027");
    assert!(
        unclear.manifest.routing.inbound.unwrap().arrives_at.is_none()
            && unclear.findings[0].detail.contains("day or month")
    );
}

#[test]
fn mapping_resolves_custom_headers_and_template_round_trips() {
    let text = format!("Kiste,Partner,Last,Intern,\n{A},{PARTY_NAME},24.5,abc,Tea");
    let mapping = "Column,Meaning\nKiste,container\npartner,notify\nLast,gross mass (t)\nIntern,ignore\ncolumn E,goods";
    let read_with =
        |mapping: &str| read_with_mapping(text.as_bytes(), &Mapping::read(mapping.as_bytes()).unwrap(), || [0; 16]);
    let list = read_with(mapping).unwrap();
    let container = list.rows[0].container.as_ref().unwrap();
    assert_eq!(
        (
            parties(container),
            gross_and_net_kg(container)[0],
            has_unread_text(container)
        ),
        (vec![(PartyRole::Notify, PARTY_NAME)], Some(24_500), false)
    );
    assert_eq!(
        list.findings[0].to_string(),
        "ELEMENT_UNUSED Intern: the mapping ignores the column"
    );
    assert_eq!(read_with(&Mapping::template(&list.columns)).unwrap(), list);
    for bad in ["X,colour", "Consignee,ignore", "X,goods\nx,seal", ""] {
        assert!(
            Mapping::read(format!("Column,Meaning\n{bad}").as_bytes()).is_err(),
            "{bad}"
        );
    }
    let other = Mapping::read(b"Column,Meaning\nX,goods").unwrap();
    assert_eq!(
        read_with_mapping(VALID_LIST.as_bytes(), &other, || [0; 16]),
        Err(ListError::MappingUnused)
    );
}

#[test]
fn a_labelled_party_among_the_goods_belongs_to_the_container_above() {
    for rows in [
        format!("Pumps\n,Notify: {PARTY_NAME}"),
        format!("\"Pumps\nNotify party: {PARTY_NAME}\""),
    ] {
        let all = containers(format!("Container,Description\n{A},{rows}\n{B},Tea"));
        assert_eq!(all[0].manifest.goods[0].description.as_str(), "Pumps");
        assert_eq!(
            (parties(&all[0]), parties(&all[1])),
            (vec![(PartyRole::Notify, PARTY_NAME)], vec![])
        );
        assert_eq!(all[0].findings, []);
    }
    for rows in [
        format!("Pumps\n,Notify:\n,{PARTY_NAME}"),
        "\"Pumps\nNotify: X\nRifles\"".to_owned(),
    ] {
        assert!(
            has_unread_text(&containers(format!("Container,Description\n{A},{rows}"))[0]),
            "{rows}"
        );
    }
}

#[test]
fn phrases_and_placeholders_are_neither_bills_nor_references() {
    for (text, expect_unread) in [
        ("Ref: Mr John Smith\nContainer,Goods\n#,Tea", true),
        ("Container,Ref\n#,Mr Smith", true),
        ("Container,B/L\n#,to order of John Smith", true),
        ("Container,HBL\n#,John Smith 123", true),
        ("Container,B/L\n#,1", false),
        ("Container,B/L\n#,000", false),
        ("Container,B/L\n#,PENDING", false),
    ] {
        let container = &containers(text.replace('#', A))[0];
        let reference = &container.manifest.document.as_ref().unwrap().reference;
        assert_eq!(
            (reference, container.manifest.routing.bills.len()),
            (&None, 0),
            "{text}"
        );
        assert_eq!(
            (container.findings.len(), has_unread_text(container)),
            (1, expect_unread),
            "{text}"
        );
    }
}

#[test]
fn mass_defaults_to_kilograms_only_if_no_unit_is_given() {
    for (text, kilograms) in [
        ("Weight|Weight Unit\n#|24.5|Tonnen", Some(24_500)),
        ("Weight|Weight Unit\n#|24.5|TO", None),
        ("Weight (kg)|Weight Unit\n#|24.5|Ton(s)", None),
        ("Weight (kg)|UOM\n#|24500|PCS", Some(24_500)),
        ("G.W.(吨)\n#|24.5", Some(24_500)),
        ("Weight (т)\n#|24.5", Some(24_500)),
        ("Weight (トン)\n#|24.5", None),
        ("毛重 G.W.\n#|24500", Some(24_500)),
        ("Weight\n||TO\n#|24.5", None),
        ("Weight\n#|24.5\nAll weights in tonnes", Some(24_500)),
        ("Weight\n#|24.5\n|All weights in tonnes", Some(24_500)),
        ("Weight\n#|24.5\nNote: weights are shown in metric tons", Some(24_500)),
        ("Weight\n#|24.5\nAll weights in TO", None),
        ("Weight\n#|24500\nTotal weight (t)||24.5", Some(24_500)),
    ] {
        let text = format!("Container|Goods|{}", text.replace('#', &format!("{A}|Pumps")));
        let container = &containers(xlsx(&text, &[]))[0];
        assert_eq!(
            (
                gross_and_net_kg(container)[0],
                container.manifest.goods[0].description.as_str()
            ),
            (kilograms, "Pumps"),
            "{text}"
        );
        assert_eq!(container.findings.is_empty(), kilograms.is_some(), "{text}");
    }
    let table = format!("Container|Goods|Weight\n{A}|Pumps|24.5");
    let with_cover = workbook_with_parts(&[sheet("All weights in tonnes", &[]), sheet(&table, &[])], &[], &[]);
    assert_eq!(gross_and_net_kg(&containers(with_cover)[0])[0], Some(24_500));
    let conflicting = xlsx(&format!("Weights in kg\n{table}\nWeights in tonnes"), &[]);
    assert_eq!(gross_and_net_kg(&containers(conflicting)[0])[0], None);
}

#[test]
fn code_column_reports_words_but_not_codes() {
    for (header, text, expect_unread) in [
        ("Item", "Centrifuge rotors", true),
        ("Order", "Tea", true),
        ("Packaging", "Drums of acetone", true),
        ("Handler", "Zarvenko1", true),
        ("Item", "12", false),
        ("Packaging", "Wooden cases", false),
        ("Invoice", "INV-2027-1", false),
        ("Booking Ref", "MAEU123456", false),
        ("Job", "HLCUSHA2701234", false),
    ] {
        let container = &containers(format!("Container,{header}\n{A},{text}"))[0];
        assert_eq!(has_unread_text(container), expect_unread, "{text}");
    }
}

#[test]
fn related_columns_are_not_duplicates() {
    let container = &containers(format!(
        "Container,Call sign,IMO,ETA,ATA,ETD,ATD,MBL,B/L\n{A},OXAB2,9074729,2027-02-27,2027-03-01,2027-03-01,,M100,H100"
    ))[0];
    let (routing, march_first) = (&container.manifest.routing, Some(Timestamp(1_803_859_200_000)));
    let call = routing.inbound.as_ref().unwrap();
    assert_eq!(
        (call.vessel_id.as_str(), call.arrives_at, call.departs_at),
        ("9074729", march_first, march_first)
    );
    let bills = Vec::from_iter(routing.bills.iter().map(|bill| (bill.number.as_str(), bill.house)));
    assert_eq!(
        (bills, has_unread_text(container)),
        (vec![("H100", true), ("M100", false)], false)
    );
}

#[test]
fn notify_party_marked_same_copies_consignee() {
    for same in ["SAME", "Same as above", "SAME AS CONSIGNEE", "same as cnee."] {
        let all = containers(format!("Container,Consignee,Notify\n{A},One,{same}\n{B},Two,{same}"));
        for (container, name) in all.iter().zip(["One", "Two"]) {
            assert_eq!(
                parties(container),
                [(PartyRole::Consignee, name), (PartyRole::Notify, name)]
            );
            assert_eq!(container.findings, []);
        }
    }
}

#[test]
fn too_many_labels_and_notes_are_rejected() {
    let titles = "Shipper: a\n".repeat(600) + &"Shipper address: b\n".repeat(600);
    assert!(parse_error(&format!("{titles}Container,Goods\n{A},Tea")).contains("more than 1000 labelled values"));
    let note = format!("{}{}", format!("{B} ").repeat(3_000), ",word".repeat(200));
    assert!(parse_error(&format!("{note}\nContainer,Goods\n{A},Tea")).contains("more than 500000 notes"));
}

pub(super) const HEADER: &str = "Container|ISO|F/E|Seal|Ref|B/L|Goods|Remarks|HS code|UN|Packages|Origin|Dispatch country|Gross|Net|Tare|\
    Unit|Vessel|IMO|Voyage|ETA|Direction|POL|POD|Shipper|Address|Country|Handler|";
pub(super) const ROW: &str =
    "|45G1|F|S1|R1|BL1|Tea||090210||5|CN|CN|900|800|3900|kg|STAR|9074729|1W|2027-03-01|import|CNSHA|NLRTM|X|Y|CN||";

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, rng_seed: RngSeed::Fixed(57), ..ProptestConfig::default() })]

    /// Puts a party name into one cell. Line 0 is a title, line 1 the header, and lines 2 and 4 are containers. Line 3
    /// and the footer in line 5 may be read as continuing the container above. Line 6 is on a second visible sheet, and
    /// line 7 on a hidden sheet.
    #[test]
    fn a_name_in_any_cell_is_used_or_reported(line in 0_usize..8, column in 0_usize..29, workbook: bool) {
        let blank = "|".repeat(28);
        let mut lines = [&blank, HEADER, &format!("{A}{ROW}"), &blank, &format!("{B}{ROW}"), &blank, &blank, &blank].map(str::to_owned);
        let mut cells: Vec<&str> = lines[line].split('|').collect();
        cells[column] = PARTY_NAME;
        lines[line] = cells.join("|");
        let bytes = match workbook || line > 5 {
            true => workbook_with_parts(&[&lines[..6].join("\n"), &lines[6], &lines[7]].map(|text| sheet(text, &[])), &[3], &[]),
            false => lines.join("\n").into_bytes(),
        };
        // Rejecting the file also counts as reporting, because the sender sees the error.
        let Ok(list) = read(&bytes, || [0; 16]) else {
            prop_assert!(column == 0 || line == 3 || line == 5);
            return Ok(());
        };
        let affected = list.rows.iter().filter(|row| !matches!((line, row.line), (2 | 3, 5) | (4 | 5, 3)));
        for container in affected.filter_map(|row| row.container.as_ref().ok()) {
            let is_used = format!("{:?}", container.manifest).contains(PARTY_NAME);
            let is_header = line == 1 && list.findings.iter().any(|finding| finding.field == PARTY_NAME);
            prop_assert!(is_used || is_header || has_unread_text(container), "{container:?}");
            prop_assert!(container.findings.iter().all(|finding| !finding.to_string().contains("Zarvenko")));
        }
    }
}

#[test]
fn a_second_value_in_any_column_is_used_or_reported() {
    let second = "|22G1|E|S2|R2|BL2|Rice|dry|100630|1203|6|IN|IN|901|801|2200|t|MOON|9176187|2W|2027-04-01|export|INBOM|DEHAM|P|Q|IN|7|8";
    let with_row = |row: &str| containers(format!("{HEADER}\n{A}{ROW}\n{A}{row}"));
    for (index, value) in second.split('|').enumerate().skip(1) {
        let mut cells: Vec<&str> = ROW.split('|').collect();
        cells[index] = value;
        let without_document = |all: Vec<DeclaredContainer>| {
            Vec::from_iter(all.into_iter().map(|container| {
                (
                    container.findings,
                    Manifest {
                        document: None,
                        ..container.manifest
                    },
                )
            }))
        };
        let (changed, column) = (
            without_document(with_row(&cells.join("|"))),
            format!("column {}", column_letters(index)),
        );
        let is_reported = changed[0].0.iter().any(|finding| finding.field == column);
        assert!(is_reported || changed != without_document(with_row(ROW)), "{value}");
    }
}
