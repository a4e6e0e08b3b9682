//! Tests for files of the ASYCUDA customs system and custom XML or JSON layouts.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::routing::Direction;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::published::load_test_file;
use super::unread_content::has_unread;
use super::*;
use crate::{Format, Layout};

const XML: &str = include_str!("asycuda.xml");
const JSON: &str = r#"{"call": "12W", "berth": "North quay", "bills": [{"id": "B1001", "receiver": "Acme Ltd", "boxes": [
    {"id": "MSKU1234565", "cargo": [{"text": "Tea", "kg": 1.5e3}, {"text": "Cups", "kg": 500}]},
    {"id": "CSQU3054383", "cargo": [{"text": "Rice", "kg": "900,5"}]}]}]}"#;
const BILL: &str = "EXL2600777";
const NAME: &str = "Quillfeather Trading";

/// Returns the example layout from the manual.
fn custom_layout() -> &'static str {
    let page = include_str!("../../../../../../docs/reference/layouts.md");
    page.split("```").nth(1).unwrap().trim_start_matches("toml")
}

fn read_with_layout(layout: &str, bytes: impl AsRef<[u8]>) -> Result<Message, String> {
    let layout = (!layout.is_empty()).then(|| Layout::parse(layout.as_bytes()));
    let layout = layout.transpose().map_err(|error| error.to_string())?;
    let parsed = read_structured(bytes.as_ref(), layout.as_ref(), None, &ReadOptions::default(), || {
        [7; 16]
    });
    parsed
        .map(|mut parsed| parsed.messages.remove(0))
        .map_err(|error| error.to_string())
}

fn masses(message: &Message) -> Vec<Option<u64>> {
    message
        .items
        .iter()
        .map(|item| manifest(item).declared_mass_g())
        .collect()
}

fn has_unread_text(message: &Message) -> bool {
    has_unread(&message.findings) || message.items.iter().any(|item| has_unread(&item.findings))
}

/// Splits the XML into the text before the bills, the bills, and the text after them.
fn split_bills(xml: &str) -> (&str, Vec<&str>, &str) {
    let (head, rest) = xml.split_at(xml.find("<Bol_segment>").unwrap_or(0));
    let mut bills = Vec::from_iter(rest.split_inclusive("</Bol_segment>"));
    let tail = bills.pop().unwrap();
    (head, bills, tail)
}

#[test]
fn samples_parse_to_expected_values() {
    for folder in ["asycuda-manifest", "asycuda-sad"] {
        let Some(expected) = load_test_file(&format!("{folder}/expected.csv")) else {
            return;
        };
        for row in String::from_utf8(expected).unwrap().lines().skip(1) {
            let cells = Vec::from_iter(row.split(','));
            let [file, container, bill, master, kg, packages, un_number] = cells[..] else {
                panic!("{row}")
            };
            let parsed = read_with_layout("", load_test_file(&format!("{folder}/{file}")).unwrap()).unwrap();
            assert!(!has_unread_text(&parsed) && parsed.skipped.is_empty(), "{parsed:?}");
            let parsed_manifest = manifest(
                parsed
                    .items
                    .iter()
                    .find(|item| item.equipment.as_str() == container)
                    .unwrap(),
            );
            let is_house = |number: &str| {
                parsed_manifest
                    .routing
                    .bills
                    .iter()
                    .find(|listed| listed.number.as_str() == number)
                    .map(|listed| listed.house)
            };
            assert_eq!(
                (is_house(bill), is_house(master).is_none()),
                (Some(!master.is_empty()), master.is_empty()),
                "{row}"
            );
            let belongs_to_bill = |index: &usize| {
                parsed_manifest
                    .routing
                    .details
                    .goods_bills
                    .get(*index)
                    .is_none_or(|goods_bill| goods_bill.as_ref().unwrap().as_str() == bill)
            };
            let goods = Vec::from_iter(
                (0..parsed_manifest.goods.len())
                    .filter(belongs_to_bill)
                    .map(|index| &parsed_manifest.goods[index]),
            );
            let grams: Option<u64> = goods.iter().map(|item| item.gross_mass_g).sum();
            assert_eq!(grams, kg.parse::<f64>().ok().map(|kg| (kg * 1e3) as u64), "{row}");
            assert_eq!(
                goods.iter().filter_map(|item| item.packages).sum::<u32>().to_string(),
                packages,
                "{row}"
            );
            assert_eq!(
                goods.iter().find_map(|item| item.dangerous_goods),
                un_number.parse::<u16>().ok(),
                "{row}"
            );
            assert_eq!(parsed_manifest.empty, kg == "0", "{row}");
        }
    }
}

#[test]
fn only_cargo_that_stays_on_board_is_skipped() {
    let read_at_port = |port: &str, file: &str| {
        let options = ReadOptions {
            ports: vec![port.parse().unwrap()],
        };
        let bytes = load_test_file(&format!("asycuda-manifest/{file}-manifest.xml"))?;
        read_structured(&bytes, None, None, &options, || [7; 16])
            .unwrap()
            .messages
            .pop()
    };
    let Some(parsed) = read_at_port("BBBGI", "barbados-1") else {
        return;
    };
    assert_eq!(
        (parsed.items.len(), parsed.skipped[0].written.as_str()),
        (7, "EXLU1000058")
    );
    assert_eq!(manifest(&parsed.items[3]).routing.consolidated_bills().count(), 1);
    assert_eq!(
        manifest(&parsed.items[4]).routing.direction,
        Some(Direction::Transhipment)
    );
    assert!(parsed.items[6].equipment.is_for_bill() && parsed.findings.is_empty());
    assert_eq!(read_at_port("BDCGP", "bangladesh").unwrap().items.len(), 3);
}

#[test]
fn cargo_for_this_port_is_kept_when_the_vessel_sails_on() {
    let onward = "<Load_unload_place><Place_of_destination_code>DEHAM</Place_of_destination_code></Load_unload_place>";
    let xml = XML.replace("<General_segment>", &format!("<General_segment>{onward}"));
    let options = ReadOptions {
        ports: vec!["NLRTM".parse().unwrap()],
    };
    for (destination, kept) in [("NLRTM", 1), ("DEHAM", 0)] {
        let xml = xml.replace("DEDUI", destination);
        let parsed = read_structured(xml.as_bytes(), None, None, &options, || [7; 16]).unwrap();
        assert_eq!(parsed.messages[0].items.len(), kept, "{destination}");
    }
}

#[test]
fn house_bill_is_consolidated_only_if_it_has_a_master_type() {
    for (master, code, consolidated) in [("", "HSB", 1), ("M1001", "HSB", 0), ("M1001", "MSB", 1)] {
        let elements = format!(
            "<Master_bol_ref_number>{master}</Master_bol_ref_number></Bol_id><Consolidated_Cargo>1</Consolidated_Cargo>"
        );
        let parsed = read_with_layout("", XML.replace("710", code).replace("</Bol_id>", &elements)).unwrap();
        assert_eq!(
            manifest(&parsed.items[0]).routing.consolidated_bills().count(),
            consolidated,
            "{master} {code}"
        );
    }
}

#[test]
fn house_bill_file_marks_its_master_as_consolidated() {
    let master = "<Awbolds><Master_bol><Reference_number>M1001</Reference_number></Master_bol>";
    let parsed = read_with_layout("", XML.replace("<Awmds>", master).replace("Awmds", "Awbolds")).unwrap();
    let marked = manifest(&parsed.items[0]).routing.consolidated_bills();
    assert_eq!(Vec::from_iter(marked.map(|bill| bill.to_string())), ["M1001"]);
}

#[test]
fn a_placeholder_is_not_announced_as_a_container() {
    for placeholder in ["NONE", "UNKNOWN", "00000000000"] {
        let parsed = read_with_layout("", XML.replace("MSKU1234565", placeholder)).unwrap();
        assert_eq!((parsed.items.len(), parsed.skipped.len()), (0, 1), "{placeholder}");
    }
}

#[test]
fn a_declaration_needs_its_items_and_a_container_or_bill() {
    let Some(header) = load_test_file("asycuda-sad/jamaica-header-only.xml") else {
        return;
    };
    assert!(read_with_layout("", header).unwrap_err().contains("0 of 8 goods items"));
    let bytes = load_test_file("asycuda-sad/bill-only.xml").unwrap();
    assert!(read_with_layout("", &bytes).unwrap().items[0].equipment.is_for_bill());
    let without_bill = String::from_utf8_lossy(&bytes).replace("Summary_declaration", "Other");
    assert!(
        read_with_layout("", without_bill)
            .unwrap_err()
            .contains("no container and no bill")
    );
    let container = EquipmentId::new("EXLU1000084").unwrap();
    let parsed = read_structured(&bytes, None, Some(&container), &ReadOptions::default(), || [7; 16]).unwrap();
    assert_eq!(masses(&parsed.messages[0]), [Some(24_000_000)]);
}

#[test]
fn encoding_line_ends_letter_case_and_decimal_sign_do_not_change_the_result() {
    let parse_manifest = |bytes: &[u8]| {
        assert_eq!(Format::detect(bytes, &[]), Format::Structured);
        let parsed = read_with_layout("", bytes).unwrap();
        assert!(
            parsed.findings.is_empty() && parsed.items[0].findings.is_empty(),
            "{parsed:?}"
        );
        Manifest {
            document: None,
            ..manifest(&parsed.items[0]).clone()
        }
    };
    let lower_tags = XML.split_inclusive(['<', '>']).map(|part| {
        if part.ends_with('>') {
            part.to_lowercase()
        } else {
            part.to_owned()
        }
    });
    let variants: [Vec<u8>; 6] = [
        XML.replace('\n', "\r\n").into(),
        XML.replace("19200.5", "19.200,5").into(),
        XML.replace("19200.5", "1.92005E4").into(),
        String::from_iter(lower_tags).into(),
        XML.replace("UTF-8", "ISO-8859-1").chars().map(|c| c as u8).collect(),
        format!("\u{feff}{XML}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect(),
    ];
    for variant in variants {
        assert_eq!(parse_manifest(&variant), parse_manifest(XML.as_bytes()));
    }
    let with_mass = |mass: &str| read_with_layout("", XML.replace("19200.5", mass)).unwrap();
    assert_eq!(masses(&with_mass("74.796")), [Some(74_796)]);
    let ambiguous = with_mass("74,796");
    assert_eq!(masses(&ambiguous), [None]);
    assert!(ambiguous.items[0].findings[0].detail.contains("decimal"));
}

#[test]
fn neither_a_tare_nor_house_bills_add_to_the_mass() {
    let with_tare = XML
        .replacen("19200.5", "21400", 1)
        .replace("Goods_weight", "Gross_weight");
    assert_eq!(masses(&read_with_layout("", with_tare).unwrap()), [Some(19_200_500)]);
    let (head, bills, tail) = split_bills(XML);
    for mass in ["19200.5", "4000"] {
        let house = bills[0].replace("SSZ260412", "H1001").replace("19200.5", mass).replace(
            "</Bol_id>",
            "<Master_bol_ref_number>SSZ260412</Master_bol_ref_number></Bol_id>",
        );
        let parsed = read_with_layout("", format!("{head}{}{house}{tail}", bills[0])).unwrap();
        assert_eq!(masses(&parsed), [Some(19_200_500)]);
    }
}

#[test]
fn custom_layouts_read_json_and_national_xml_elements() {
    let parsed = read_with_layout(custom_layout(), JSON).unwrap();
    assert_eq!(masses(&parsed), [Some(2_000_000), Some(900_500)]);
    assert!(!has_unread_text(&parsed));
    assert!(has_unread_text(
        &read_with_layout(custom_layout(), JSON.replace("receiver", "buyer")).unwrap()
    ));
    let national = XML.replace("ctn_segment", "Box");
    assert_eq!(
        read_with_layout("", &national).unwrap().skipped[0].written,
        "MSKU1234565"
    );
    let parsed = read_with_layout("name = 'own'\nextends = 'asycuda'\ncontainer.each = 'Box'", national).unwrap();
    assert_eq!(masses(&parsed), [Some(19_200_500)]);
}

#[test]
fn a_bill_that_is_repeated_for_a_container_is_reported() {
    let (head, bills, tail) = split_bills(XML);
    for (second, is_reported) in [
        (bills[0].to_owned(), true),
        (bills[0].replace("SSZ260412", "SSZ260413"), false),
        (bills[0].replace("MSKU1234565", "CSQU3054383"), false),
        (bills[0].replace("19200.5", "400"), false),
    ] {
        let parsed = read_with_layout("", format!("{head}{}{second}{tail}", bills[0])).unwrap();
        let mut findings = parsed.items.iter().flat_map(|item| &item.findings);
        assert_eq!(
            findings.any(|finding| finding.detail.contains("is repeated")),
            is_reported,
            "{second}"
        );
    }
}

#[test]
fn unused_boolean_is_a_non_blocking_finding() {
    for (value, code) in [
        ("true", "ELEMENT_UNUSED paid"),
        ("false", "ELEMENT_UNUSED paid"),
        ("\"True Arms\"", "TEXT_UNREAD paid"),
    ] {
        let json = JSON.replace("\"receiver\"", &format!("\"paid\": {value}, \"receiver\""));
        let parsed = read_with_layout(custom_layout(), json).unwrap();
        assert_eq!(finding_codes(&parsed.items[0].findings), [code]);
    }
}

#[test]
fn errors_include_the_cause() {
    let too_large = format!("{XML}{}", " ".repeat(BYTES_MAX));
    for (result, cause) in [
        (read_with_layout("", JSON), "send a layout"),
        (read_with_layout(custom_layout(), XML), "root Awmds"),
        (
            read_with_layout(&custom_layout().replace("mass =", "weight ="), JSON),
            "[goods] has no key \"weight\"",
        ),
        (
            read_with_layout(&custom_layout().replace("\"kg\"", "\"kg[\""), JSON),
            "is not a path",
        ),
        (read_with_layout("", XML.replace("12W", "")), "Voyage_number"),
        (
            read_with_layout("", XML.replace("Bol_segment", "Bill")),
            "no bill in Bol_segment",
        ),
        (read_with_layout("", XML.replace("</Awmds>", "")), "truncated"),
        (read_with_layout("", too_large), "32 MiB"),
    ] {
        let error = result.unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

/// Returns whether holds and watch lists can match `value` on at least one container, or unread text forces an
/// officer's review.
fn reaches_screening(value: &str, message: &Message) -> bool {
    let has_value = |item: &Item| {
        let parsed_manifest = manifest(item);
        let mut texts = Vec::from_iter(parsed_manifest.parties.iter().map(parties::identity_text));
        texts.extend(
            message
                .asides
                .iter()
                .chain(&item.asides)
                .map(|entry| entry.value.as_str()),
        );
        texts.extend(
            parsed_manifest
                .routing
                .details
                .references
                .iter()
                .chain(&parsed_manifest.seals)
                .map(|text| text.as_str()),
        );
        texts.extend(parsed_manifest.routing.bills.iter().map(|bill| bill.number.as_str()));
        texts.extend(
            parsed_manifest
                .goods
                .iter()
                .map(|goods| goods.description.as_str())
                .filter(|_| value == NAME),
        );
        item.equipment.as_str() == value || texts.iter().any(|text| text.contains(value))
    };
    has_unread_text(message)
        || message.items.iter().any(has_value)
        || message.skipped.iter().any(|skipped| skipped.written == value)
}

/// Injects a bill number and a name into each element, both as its text and as a new child, and asserts that they reach
/// screening.
fn assert_injections_are_screened(xml: &str) {
    assert!(!reaches_screening(BILL, &read_with_layout("", xml).unwrap()));
    for (end, _) in xml.match_indices("</") {
        let start = xml[..end].rfind('>').unwrap() + 1;
        for value in [BILL, NAME] {
            for injected in [value.to_owned(), format!("{}<New>{value}</New>", &xml[start..end])] {
                let file = format!("{}{injected}{}", &xml[..start], &xml[end..]);
                assert!(
                    reaches_screening(value, &read_with_layout("", &file).unwrap()),
                    "{file}"
                );
            }
        }
    }
}

#[test]
fn bill_or_name_injected_into_any_element_is_screened_or_reported() {
    assert_injections_are_screened(XML);
    for old in ["12W", "North quay", "B1001", "Acme Ltd", "MSKU1234565", "Tea", "900,5"] {
        for value in [BILL, NAME] {
            assert!(
                reaches_screening(
                    value,
                    &read_with_layout(custom_layout(), JSON.replace(old, value)).unwrap()
                ),
                "{old}"
            );
        }
    }
}

#[test]
#[ignore = "slow: integrations"]
fn bill_or_name_injected_into_samples_is_screened_or_reported() {
    let text = |path: &str| load_test_file(path).map(|bytes| String::from_utf8(bytes).unwrap());
    let Some(declaration) = text("asycuda-sad/two-containers.xml") else {
        return;
    };
    assert_injections_are_screened(&declaration);
    for (file, bill) in [
        ("barbados-1-manifest", 2),
        ("barbados-1-manifest", 7),
        ("barbados-2-houses", 0),
        ("bangladesh-manifest", 2),
        ("maldives-manifest", 0),
    ] {
        let xml = text(&format!("asycuda-manifest/{file}.xml")).unwrap();
        let (head, bills, tail) = split_bills(&xml);
        assert_injections_are_screened(&[head, bills[bill], tail].concat());
    }
}

#[test]
#[ignore = "slow: integrations"]
fn limits_allow_ten_thousand_single_container_bills() {
    let Some(bytes) = load_test_file("asycuda-manifest/barbados-3-append.xml") else {
        return;
    };
    let xml = String::from_utf8(bytes).unwrap().replace('\n', "\r\n");
    let (head, bills, tail) = split_bills(&xml);
    let bill = |number: u32| {
        bills[0]
            .replace("1000084", &format!("{number:07}"))
            .replace("260009", &format!("{number:06}"))
    };
    let parsed = read_with_layout("", format!("{head}{}{tail}", String::from_iter((0..10_000).map(bill)))).unwrap();
    assert_eq!(masses(&parsed), vec![Some(24_000_000); 10_000]);
}

/// Replaces, repeats or removes the pieces between delimiters. Each edit is `(index, choice, value)`. A `choice` below
/// 50 overwrites a piece with zero to two copies of another piece. Any other `choice` overwrites a value with `value`.
fn mutated(text: &str, edits: &[(usize, usize, String)]) -> String {
    let delimiters = ['<', '>', '"', '\n'];
    let mut pieces = Vec::from_iter(text.split_inclusive(delimiters).map(str::to_owned));
    for (index, choice, value) in edits {
        // Mostly mutate values, so that most files stay well-formed.
        let Some(index) =
            (index % pieces.len()..pieces.len()).find(|index| *choice < 50 || pieces[*index].ends_with(['<', '"']))
        else {
            continue;
        };
        pieces[index] = match *choice < 50 {
            true => pieces[choice % pieces.len()].repeat(choice % 3),
            false => format!("{value}{}", pieces[index].chars().last().unwrap()),
        };
    }
    pieces.concat()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn damaged_files_and_layouts_are_refused_or_give_valid_manifests(
        edits in prop::collection::vec((0..1000_usize, 0..1000_usize, "[-+0-9.,:ETZ*/é ]{0,14}|[aé ]{600}|9{13}|MTY|711"), 1..6),
    ) {
        let results = [
            read_with_layout("", mutated(XML, &edits)),
            read_with_layout(custom_layout(), mutated(JSON, &edits)),
            read_with_layout(&mutated(custom_layout(), &edits), JSON),
        ];
        for item in results.iter().flatten().flat_map(|message| &message.items) {
            prop_assert!(manifest(item).check().is_ok());
        }
    }
}

#[test]
fn an_unreadable_status_or_mass_is_quoted() {
    for (old, new, is_full) in [(">FCL<", "Vide", false), (">19200.5<", "l92OO", true)] {
        let message = read_with_layout("", XML.replace(old, &format!(">{new}<"))).unwrap();
        let item = &message.items[0];
        let mut unreadable = item
            .findings
            .iter()
            .filter(|finding| finding.code.as_str() == "CHECK_VALUE_UNREADABLE");
        assert!(
            unreadable.any(|finding| finding.detail.contains(new)),
            "{:?}",
            item.findings
        );
        assert_eq!((manifest(item).empty, manifest(item).routing.full), (false, is_full));
    }
}
