//! Tests that every identifier, commodity code and UN number in a declaration is screened for its container.

use super::parties_and_unread_text::{containers, has_unread_text, parties};
use super::*;
use crate::test_identifiers::{self, is_screened};

#[test]
fn extra_codes_and_un_numbers_do_not_change_the_mass() {
    for (code, number) in [
        ("18040000</ID><ID>93063000", "1203</UNDGID><UNDGID>2915"),
        ("18040000 / 93063000", "UN1203, UN2915"),
    ] {
        let container = containers(&VALID_XML.replace("18040000", code).replace("1203", number)).remove(0);
        let items = container
            .manifest
            .goods
            .iter()
            .map(|item| (item.sequence, item.commodity_code.as_str(), item.dangerous_goods));
        assert_eq!(
            Vec::from_iter(items),
            [
                (1, "18040000", Some(2915)),
                (2, "93063000", None),
                (3, "18040000", Some(1203))
            ]
        );
        assert_eq!(
            (container.manifest.declared_mass_g(), has_unread_text(&container)),
            (Some(15_500), false)
        );
    }
    for from in ["18040000", "1203"] {
        for (to, expect_unread) in [("29l5", true), ("n/a", false), ("-", false)] {
            assert_eq!(
                has_unread_text(&containers(&VALID_XML.replace(from, to))[0]),
                expect_unread,
                "{to}"
            );
        }
    }
}

#[test]
fn containers_seals_and_bills_in_one_element_are_split() {
    let bills = "<TransportContractDocument><ID>EXL2600124/EXL2600125</ID></TransportContractDocument></Consignment>";
    let text = VALID_XML
        .replace("CBHU6192031", "CBHU6192031, MSKU1234565")
        .replace("S1", "S1 / S2");
    let parsed = containers(&text.replace("</Consignment>", bills));
    let counts = parsed
        .iter()
        .map(|container| (container.manifest.seals.len(), container.manifest.routing.bills.len()));
    assert_eq!(Vec::from_iter(counts), [(2, 2); 2]);
}

#[test]
fn personal_identifiers_become_parties_not_references() {
    let added = "<Importer><ID>GB123456789000</ID><Communication><ID>5550123</ID></Communication></Importer>\
        <UCR><ID>6GB123456789000-1</ID></UCR><PreviousDocument><ID>EXL2600124</ID></PreviousDocument>\
        <ArrivalTransportMeans><ID>AB123CD</ID><IdentificationTypeCode>30</IdentificationTypeCode></ArrivalTransportMeans>\
        <DepartureTransportMeans><ID>9074729</ID><Name>Star</Name><ModeCode>1</ModeCode></DepartureTransportMeans></Consignment>";
    let container = containers(&VALID_XML.replace("</Consignment>", added)).remove(0);
    assert_eq!(container.manifest.routing.details.references, ["9074729", "EXL2600124"]);
    assert_eq!(container.manifest.routing.details.vessels, ["9074729", "Star"]);
    assert_eq!(
        parties(&container)[2..],
        ["Other 5550123", "Other 6GB123456789000-1", "Other AB123CD"]
    );
}

fn assert_screened_in_every_element(text: &str, values: &[String]) {
    let ends_inside_comment = |before: &str| before.rfind("<!--") > before.rfind("-->");
    for (end, _) in text
        .match_indices("</")
        .filter(|(at, _)| !ends_inside_comment(&text[..*at]))
    {
        let (start, name) = (
            text[..end].rfind('>').unwrap() + 1,
            text[end..].split('>').next().unwrap(),
        );
        let is_quantity = [
            "Measure",
            "Amount",
            "Quantity",
            "RateNumeric",
            "DateTime",
            "DateTimeString",
        ]
        .iter()
        .any(|kind| name.ends_with(kind));
        for value in values
            .iter()
            .filter(|value| !is_quantity || value.parse::<u32>().is_err())
        {
            let modified = [&text[..start], value, &text[end..]].concat();
            for container in read(modified.as_bytes())
                .iter()
                .flat_map(|parsed| parsed.containers(|| [0; 16]))
            {
                assert!(
                    container.equipment.as_str() == value || is_screened(&container, value),
                    "{value} before {name} at byte {end}"
                );
            }
        }
    }
}

proptest! {
    #![proptest_config(test_identifiers::config())]

    #[test]
    fn an_identifier_in_any_element_is_screened(values in test_identifiers::values()) {
        assert_screened_in_every_element(VALID_XML, &values);
    }

    #[test]
    fn an_identifier_in_any_element_of_a_public_declaration_is_screened(values in test_identifiers::values()) {
        for file in test_data::list("wco-dm/declarations") {
            assert_screened_in_every_element(&String::from_utf8_lossy(&test_data::load(&file).unwrap()), &values[2..]);
        }
    }
}
