mod cargo;
mod languages;
mod layouts;
mod publishers;
mod references;
mod urgency;

use portcullis_domain::document::DocumentKind;
use portcullis_domain::manifest::Manifest;
use proptest::prelude::*;

use super::*;

const VALID_LIST: &str = "Container,Size type,Goods,HS code,Gross mass (kg),Consignee,Seal\n\
    MSKU1234565,45G1,Café beans,090111,12000.5,Nordlicht GmbH,S1\n\
    MSKU1234565,45G1,Cocoa,180400,800,Nordlicht GmbH,S1\n\
    CBHU6192031,22G1,,,9000,,\n";

/// Parses a list and strips the document metadata, which depends on the file's bytes.
fn manifests(bytes: &[u8]) -> Vec<(String, Manifest)> {
    let list = read(bytes, || [0; 16]).unwrap_or_else(|error| panic!("{error}"));
    let containers = list.rows.into_iter().map(|row| row.container.unwrap());
    let without_document = |container: DeclaredContainer| {
        (
            container.equipment.to_string(),
            Manifest {
                document: None,
                ..container.manifest
            },
        )
    };
    containers.map(without_document).collect()
}

fn parse_error(text: &str) -> String {
    read(text.as_bytes(), || [0; 16]).unwrap_err().to_string()
}

#[test]
fn merges_rows_by_container_and_treats_row_without_goods_as_load_plan() {
    let list = read(VALID_LIST.as_bytes(), || [0; 16]).unwrap();
    let [with_goods, without_goods] = [0, 1].map(|at| list.rows[at].container.clone().unwrap().manifest);
    assert_eq!(
        (with_goods.goods.len(), with_goods.declared_mass_g()),
        (2, Some(12_800_500))
    );
    assert_eq!(
        (
            with_goods.parties.len(),
            with_goods.seals.len(),
            with_goods.size_type.as_str()
        ),
        (1, 1, "45G1")
    );
    assert_eq!(
        (
            without_goods.goods.len(),
            without_goods.gross_mass_g,
            without_goods.empty
        ),
        (0, Some(9_000_000), false)
    );
    assert_eq!(
        [&with_goods, &without_goods].map(DocumentKind::of),
        [DocumentKind::List, DocumentKind::Plan]
    );
    assert_eq!((list.rows[1].line, list.findings.len()), (4, 0));
}

#[test]
fn other_spellings_separators_and_encodings_give_the_same_containers() {
    let german = "\u{feff}Discharge list;;\r\n\r\nCONTAINER NO.;ISO;Cargo description;hs_code;Weight in t;Cnee;Seal #\r\n\
        msku 123456-5;45g1;Cafe\u{301} beans;90111;12,0005;Nordlicht GmbH;S1\r\n\
        MSKU1234565;45G1;Cocoa;1804.00;800 kg;Nordlicht GmbH;S1\r\n\
        CBHU6192031;22G1;-;;9;n/a;\r\nTotal;;;;21,8;;\r\n";
    let utf16: Vec<u8> = format!("\u{feff}{}", VALID_LIST.replace(',', "\t"))
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    for bytes in [german.as_bytes(), &utf16] {
        assert_eq!(manifests(bytes), manifests(VALID_LIST.as_bytes()));
    }
}

#[test]
fn vgm_gives_cargo_mass_only_if_tare_is_known() {
    let all = manifests(b"Container,VGM,Tare\nMSKU1234565,24000,3800\nCBHU6192031,24000,\n");
    assert_eq!([all[0].1.gross_mass_g, all[1].1.gross_mass_g], [Some(20_200_000), None]);
}

#[test]
fn bad_cells_and_unknown_columns_are_reported_without_their_text() {
    let text = b"Container,Weight,Handler\nMSKU1234565,Ana Ruiz,Ben Okafor\nsee note,1,\n";
    let list = read(text, || [0; 16]).unwrap();
    let container = list.rows[0].container.as_ref().unwrap();
    assert_eq!(container.manifest.gross_mass_g, None);
    assert_eq!(
        container.findings.last().unwrap().to_string(),
        "CHECK_VALUE_UNREADABLE Weight: the mass reads \"A…R…\" (ignored: it is not a mass of up to 200 t)"
    );
    assert_eq!(list.rows[1].container, Err("see note".to_owned()));
    assert_eq!(list.findings[0].field, "Handler");
    assert!(list.names.contains("Ben Okafor"));
}

#[test]
fn rejects_ambiguous_empty_and_oversized_lists() {
    assert!(
        parse_error("Container;Weight\nMSKU1234565;12.500\n")
            .starts_with("line 2, column \"Weight\": \"12.500\" may have")
    );
    assert!(parse_error("Container,Goods\nMSKU1234565,tea\n\n,rifles\n").starts_with("line 4 has goods"));
    assert!(parse_error("Container,Weight,Gross mass\nMSKU1234565,1,2\n").contains("mean the same"));
    assert!(parse_error("Container,Goods\n").contains("no container"));
    assert!(parse_error("Name,Goods\nx,tea\n").contains("no header with the columns \"Container\""));
    assert!(parse_error(&format!("Container\n{}", "A1234\n".repeat(ROWS_MAX + 1))).contains("more than 250000 rows"));
}

#[test]
fn a_list_is_refused_at_the_container_that_exceeds_the_limit() {
    let rows = String::from_iter((0..CONTAINERS_MAX).map(|serial| format!("TSTU{serial:07},tea\n")));
    let full = format!("Container,Goods\n{rows}TSTU0000000,coffee\n");
    assert_eq!(read(full.as_bytes(), || [0; 16]).unwrap().rows.len(), CONTAINERS_MAX);
    // The last row would be refused for another reason if it were read.
    assert_eq!(
        parse_error(&format!("{full}MSKU1234565,tea\n\n,rifles\n")),
        "the list has more than 25000 containers; split it"
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn corrupted_list_is_rejected_or_gives_valid_manifests(
        edits in prop::collection::vec((0..VALID_LIST.len(), 0_usize..12, "[,;\t\n\"]|[0-9.,eE-]{0,22}|\\PC{0,4}|é{600}| ?(kg|t|lbs)|VGM|Tare|UN|Empty|NC|N° BL|Poids BL|Total général|الوزن|[٠-٩٫٬]{1,6}"), 1..5),
    ) {
        let mut bytes = VALID_LIST.as_bytes().to_vec();
        for (at, length, text) in edits {
            let at = at.min(bytes.len());
            bytes.splice(at..(at + length).min(bytes.len()), text.into_bytes());
        }
        for row in read(&bytes, || [0; 16]).into_iter().flat_map(|list| list.rows) {
            prop_assert!(row.container.iter().all(|container| container.manifest.check().is_ok()));
        }
    }
}

#[test]
fn an_unreadable_status_is_quoted() {
    let list = read(b"Container,Full/empty\nMSKU1234565,Tyhja\n", || [0; 16]).unwrap();
    let container = list.rows[0].container.as_ref().unwrap();
    assert_eq!(
        container.findings.last().unwrap().to_string(),
        "CHECK_VALUE_UNREADABLE Full/empty: the status reads \"Tyhja\" (ignored: it is not full or empty)"
    );
}

#[test]
fn a_destroyed_cell_is_unreadable_rather_than_absent() {
    for (cells, code) in [
        ("#REF!,900,BL1001", "CHECK_VALUE_UNREADABLE"),
        ("????,900,BL1001", "CHECK_VALUE_UNREADABLE"),
        ("Full,#DIV/0!,BL1001", "CHECK_VALUE_UNREADABLE"),
        ("Full,900,#REF!", "TEXT_UNREAD"),
    ] {
        let text = format!("Container,Full/empty,Weight,Bill of lading\nMSKU1234565,{cells}\n");
        let list = read(text.as_bytes(), || [0; 16]).unwrap();
        let findings = &list.rows[0].container.as_ref().unwrap().findings;
        assert!(
            findings.iter().any(|finding| finding.code.as_str() == code),
            "{cells}: {findings:?}"
        );
    }
}

#[test]
fn a_name_of_question_marks_is_unread() {
    let list = read(b"Container,Consignee\nMSKU1234565,?????? ????\n", || [0; 16]).unwrap();
    let findings = &list.rows[0].container.as_ref().unwrap().findings;
    assert!(findings.iter().any(|finding| finding.code.as_str() == "TEXT_UNREAD"));
}

#[test]
fn errors_have_message_ids() {
    let detail = super::ListError::Limit { what: "rows", limit: 5 }.detail();
    assert_eq!(detail.id(), "list-limit");
    assert!(detail.find("reader-phrase-rows").is_some());
    assert_eq!(detail.to_string(), "the list has more than 5 rows; split it");
}
