//! Tests of multi-value, blank and unreadable cells in every format.

use portcullis_watchlist::{DEFAULT_THRESHOLD, Index, ListError, read_list, read_stored_lists};

use crate::fixtures::*;

/// Returns a list with this name and identifier in each format that has an identifier field.
fn in_every_format(name: &str, number: &str) -> [String; 9] {
    [
        format!("Name,Tax ID\n\"{name}\",\"{number}\"\n"),
        format!("Unique ID,Name 6,Name 1,Business registration number (s)\n1,\"{name}\",,\"{number}\"\n"),
        format!("source,programs,name,alt_names,ids\nA,B,\"{name}\",,\"{number}\"\n"),
        format!("id,schema,name,aliases,identifiers\n1,Company,\"{name}\",,\"{number}\"\n"),
        format!("Entity_LogicalId;NameAlias_WholeName;Identification_Number\n1;\"{name}\";\"{number}\"\n"),
        EU_XML.replace("ООО Зарвенко", name).replace("12-3456", number),
        UK_XML.replace("Tolvo", name).replace("X1234567", number),
        UN_XML.replace("ZARVENKO &amp; SONS", name).replace("X1234567", number),
        OFAC_XML
            .replace("weak", "strong")
            .replace("Tolvo", name)
            .replace("X1234567", number),
    ]
}

fn index(text: impl AsRef<[u8]>) -> Index {
    Index::new(vec![read_list(text.as_ref()).unwrap()])
}

fn score(index: &Index, name: &str) -> Option<u8> {
    index
        .check_name(name, DEFAULT_THRESHOLD)
        .unwrap()
        .first()
        .map(|hit| hit.score)
}

#[test]
fn all_identifiers_in_a_field_are_extracted() {
    for (field, numbers) in [
        ("INN: 7700000016 OGRN: 1027700000019", "7700000016 1027700000019"),
        ("Tax ID No. 7700000023 (Russia)", "7700000023"),
        ("7700000030 - TIN", "7700000030"),
        ("ИНН7700000030", "7700000030"),
        ("XYZ 7700000030 QRS 1027700000019", "7700000030 1027700000019"),
        (
            "7700000016XYZ: 102 770 000 00 19Utopia KPP – 770000001",
            "7700000016 1027700000019 770000001",
        ),
        (
            "190000004 (Utopia), 7700000016/770000001",
            "190000004 7700000016 770000001",
        ),
        (
            "7700000016 7700000023 and No.7700000030",
            "7700000016 7700000023 7700000030",
        ),
        ("Court of Milden HRB 13000; VAT - DE 250000047", "HRB13000 DE250000047"),
        (
            "UID – CHE-100.000.148 (formerly 91000300MA5XX80Y1Q)",
            "CHE100000148 91000300MA5XX80Y1Q",
        ),
        ("X1234567 issued 01 Jan 2020 SWIFT: ZARVCYNN", "X1234567 ZARVCYNN"),
    ] {
        for text in in_every_format("Zarvenko", field) {
            let index = index(&text);
            for number in numbers.split(' ') {
                assert_eq!(index.check_identifier(number).unwrap().len(), 1, "{number} in {text}");
            }
            assert_eq!(index.check_identifier("2020").unwrap(), []);
        }
    }
    let index = index("IMO,Container\n9000003 9000015,FLDU 000050 4 MSKU 123456 5\n");
    for number in ["9000003", "9000015", "FLDU0000504", "MSKU1234565"] {
        assert_eq!(index.check_identifier(number).unwrap().len(), 1, "{number}");
    }
}

#[test]
fn every_name_in_a_field_is_found() {
    let names = ["Vantrel Holding Limited", "Brellik Petroleum Co., Ltd."];
    for template in [
        "1 (f.k.a. 2)",
        "1 (a.k.a., Orvex Works (OWS), 2)",
        "1 [aka Orvex; 2]",
        "1 (ex-2)",
        "1 (2)",
        "1, f.k.a., 2",
        "1 D/B/A 2",
        "1 entity: 2 (BPC)",
        "1 (Vantrel).  Affiliated Entity:  2",
        "1 (VHL 7). Subordinate Institution - 2",
        "1 (VHL), and subordinate entity 2",
        "1, 2",
        "1 or 2",
        "1/2",
        "1 (Utopian entity); 2 (Milden",
    ] {
        for text in in_every_format(&template.replace('1', names[0]).replace('2', names[1]), "") {
            let index = index(&text);
            assert_eq!(names.map(|name| score(&index, name)), [Some(100); 2], "{text}");
        }
    }
    for text in in_every_format("Korvath Supercomputing Center Milden (KSCC-MD)", "") {
        let index = index(&text);
        assert_eq!(score(&index, "Korvath Supercomputing Center Milden"), Some(100));
        assert_eq!(score(&index, "KSCC-MD"), Some(80));
    }
}

#[test]
fn place_in_listed_name_does_not_match_an_address() {
    for name in [
        "Vantrel (Porto Milden)",
        "Vantrel (Porto Milden) Ltd",
        "Vantrel Bank, Porto Milden",
        "Vantrel Ltd, Orvex Ltd, Porto Milden",
    ] {
        for text in in_every_format(name, "") {
            assert_eq!(
                score(&index(&text), "Honest Bakery, 1 Dock Road, Porto Milden"),
                None,
                "{text}"
            );
        }
    }
}

#[test]
fn us_list_splits_aliases_at_commas_except_after_a_surname() {
    let list = |aliases: &str| {
        index(format!(
            "source,programs,name,alt_names\nState,A,Ostrava,\"{aliases}\"\n"
        ))
    };
    let many_aliases =
        list(&"Tessaly Paint, Harnok Co., Ltd., Orvex Company or Zarvo Co, and Milden Gaman, ".repeat(20));
    for name in [
        "Tessaly Paint",
        "Harnok Co Ltd",
        "Orvex Company",
        "Zarvo Co",
        "Milden Gaman",
    ] {
        assert_eq!(score(&many_aliases, name), Some(100), "{name}");
    }
    let branches = list("Zarvo Works, Beijing, Ningbo Research Institute, Orvex Co., Ltd. Porto Milden Branch");
    for name in [
        "Beijing 3D Honest Tiles",
        "Honest Ningbo Research Institute",
        "Honest Cocoa Ltd Porto Milden Branch",
    ] {
        assert_eq!(score(&branches, name), None, "{name}");
    }
    assert_eq!(score(&list("TOLVANE, Mirko"), "Mirko"), None);
}

#[test]
fn blank_entry_is_skipped_with_a_warning() {
    for (original, text) in [
        (US_CSV, format!("{US_CSV}9,Example List,,,,,,\n")),
        (UK_CSV, format!("{UK_CSV}12/01/2026,,,,,,,,,,,,,,\n")),
        (EU_CSV, format!("{EU_CSV}04/03/2026;;;;;;;\n")),
        (OPEN_SANCTIONS, format!("{OPEN_SANCTIONS}NK-2,,,,,,,\n")),
        (UN_XML, UN_XML.replace("<ENTITIES>", "<ENTITIES><ENTITY/>")),
        (OFAC_XML, OFAC_XML.replace("</sdnList>", "<sdnEntry/></sdnList>")),
    ] {
        let list = read_list(text.as_bytes()).unwrap();
        assert_eq!(list.entries, read_list(original.as_bytes()).unwrap().entries);
        assert!(list.warnings[0].contains("no name and no identifier: 1;"), "{text}");
    }
}

#[test]
fn unknown_layout_is_rejected_unless_its_name_column_is_recognised() {
    let table = "type,caption,imo,risk,aliases\nORGANIZATION,Zarvenko LLC,IMO5000001,sanction,Zarvo\n";
    assert_eq!(score(&index(table), "Zarvenko LLC"), Some(100));
    let table = table.replace("caption", "label");
    for bytes in [workbook(&["Name\nBrellik", &table]), table.into_bytes()] {
        assert!(matches!(read_list(&bytes), Err(ListError::UnreadNames(reason)) if reason.contains("\"label\"")));
        assert!(read_stored_lists(&[("list", &bytes)]).is_ok());
    }
}

/// Returns a workbook with one entry, whose second column contains `cell`.
fn workbook_with_cell(header: &str, cell: &str) -> Vec<u8> {
    let text = |cell_ref: &str, text: &str| format!(r#"<c r="{cell_ref}" t="inlineStr"><is><t>{text}</t></is></c>"#);
    let (header, name) = (text("A1", "Name") + &text("B1", header), text("A2", "Zarvenko"));
    workbook_of_xml(&[format!(r#"<row r="1">{header}</row><row r="2">{name}<c r="B2" {cell}</c></row>"#).into_bytes()])
}

#[test]
fn unreadable_name_or_identifier_cell_is_rejected() {
    for cell in [
        "><f>C2</f>",
        "><f>C2</f><v/>",
        "><f>C2</f><v>0</v>",
        "t='str'><f>C2</f>",
        "t='e'><v>#REF!</v>",
        "s='3'><v>43832</v>",
    ] {
        for header in ["Company", "Alias", "VAT"] {
            let bytes = workbook_with_cell(header, cell);
            let error = read_list(&bytes).unwrap_err().to_string();
            assert!(
                error.starts_with(&format!("line 2: sheet \"S1\", column \"{header}\"")),
                "{error}"
            );
            assert_eq!(read_stored_lists(&[("list", &bytes)]).unwrap()[0].1.warnings, [error]);
        }
        assert_eq!(read_list(&workbook_with_cell("Date", cell)).unwrap().warnings, [""; 0]);
    }
    assert!(read_list(&workbook_with_cell("Alias", "t='str'><f>C2</f><v></v>")).is_ok());
    assert!(matches!(
        read_list(b"Name,VAT\n#N/A,DE123\n"),
        Err(ListError::Row { line: 2, .. })
    ));
}

#[test]
fn workbook_number_format_is_applied() {
    for (style, value) in [
        (0, "270000011"),
        (1, "0270000011"),
        (2, "BE0270000011"),
        (4, "270000011"),
    ] {
        let list = read_list(&workbook_with_cell("VAT", &format!("s='{style}'><v>270000011</v>"))).unwrap();
        assert_eq!(list.entries[0].identifiers[0].value, value);
    }
    assert!(
        read_list(&workbook_with_cell("VAT", "><v>9.13E+17</v>"))
            .unwrap()
            .warnings[0]
            .contains("over 15 digits")
    );
}

#[test]
fn any_mix_of_separators_parses() {
    let pieces = [
        "(", ")", "（", "）", ",", "、", " ", "/", ";", " or ", " and ", " aka ", "Ltd", "Zarvo", "ЖЖ", "1234567", "٣",
        ".", "株", ":",
    ];
    let mut random = Random(13);
    for _ in 0..3_000 {
        let cell = String::from_iter((0..random.below(14)).map(|_| random.pick(&pieces)));
        assert!(
            read_list(format!("Name,Alias,VAT\n\"A{cell}\",\"{cell}\",\"{cell}\"\n").as_bytes()).is_ok(),
            "{cell}"
        );
    }
}

#[test]
fn an_editors_words_are_no_part_of_a_name() {
    for listed in [
        "So-called Kremnitsa Steel Works",
        "so called “Kremnitsa Steel Works”",
        "Kremnitsa Steel Works (self‐proclaimed)",
        "Sogenannte Kremnitsa Steel Works",
    ] {
        for text in in_every_format(listed, "X1234567") {
            assert_eq!(score(&index(&text), "Kremnitsa Steel Works"), Some(100), "{text}");
        }
    }
}

#[test]
fn a_listed_container_is_found_without_its_check_digit_or_with_one_wrong_character() {
    for (listed, is_hit) in [
        ("MSKU123456", true),
        ("MSKU1234765", true),
        ("MSKU12345G5", true),
        ("MSKU1237765", false),
    ] {
        let index = index(format!("Container\n{listed}\n"));
        assert_eq!(
            index.check_identifier("MSKU1234565").unwrap().len(),
            usize::from(is_hit),
            "{listed}"
        );
    }
}
