//! Checks container number validation against public ISO 6346 test vectors, both real and synthetic.

use std::path::PathBuf;

use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::FindingCode;
use proptest::prelude::*;

/// Loads the test vectors, or returns `None` if the public test data is unavailable.
fn vectors() -> Option<String> {
    let folder = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
    let path = folder.map(|folder| folder.join("refs/iso6346-vectors.csv"));
    let text = path.as_ref().and_then(|path| std::fs::read_to_string(path).ok());
    if text.is_none() {
        portcullis_test_support::Missing::OutsideData.skip("refs/iso6346-vectors.csv");
    }
    text
}

#[test]
fn validation_matches_test_vectors() {
    let Some(text) = vectors() else { return };
    let mut lines = text.lines();
    assert_eq!(
        lines.next(),
        Some("id,remainder_mod11,expected_check_digit,check_ok,category_ok,note")
    );
    let mut count = 0;
    for line in lines {
        let [id, remainder, digit, check_ok, category_ok, _note] = line.splitn(6, ',').collect::<Vec<_>>()[..] else {
            panic!("{line:?} does not have six columns");
        };
        let digit: u8 = digit.parse().unwrap();
        assert_eq!(remainder.parse::<u8>().unwrap() % 10, digit, "{id}");
        let equipment = EquipmentId::new(id).unwrap();
        let Iso6346::Number { expected, found, .. } = Iso6346::parse(equipment.as_str()) else {
            panic!("{id} should parse as a container number");
        };
        assert_eq!(expected, digit, "{id}");
        assert_eq!(found == Some(expected), check_ok == "1", "{id}");
        let codes: Vec<_> = equipment.findings().into_iter().map(|finding| finding.code).collect();
        assert_eq!(codes.contains(&FindingCode::CheckDigitWrong), check_ok == "0", "{id}");
        assert_eq!(
            codes.contains(&FindingCode::EquipmentCategory),
            category_ok == "0",
            "{id}"
        );
        count += 1;
    }
    assert!(count >= 20, "only {count} numbers are listed");
}

#[test]
fn missing_check_digit_finding_reports_expected_digit() {
    let Some(text) = vectors() else { return };
    for line in text.lines().skip(1) {
        let mut columns = line.split(',');
        let (id, digit) = (columns.next().unwrap(), columns.nth(1).unwrap());
        let findings = EquipmentId::new(&id[..10]).unwrap().findings();
        let missing = findings
            .iter()
            .find(|finding| finding.code == FindingCode::CheckDigitMissing)
            .unwrap();
        assert!(missing.detail.ends_with(&format!("{digit} is expected")), "{missing}");
    }
}

proptest! {
    #[test]
    fn id_encodes_and_sorts_like_its_string(text in "[A-Z0-9]{1,17}", other_text in "[A-Z0-9]{1,17}") {
        let id = EquipmentId::new(&text).unwrap();
        prop_assert_eq!(id.as_str(), &text);
        prop_assert_eq!(to_bytes(&id), to_bytes(&text));
        let decoded: EquipmentId = from_bytes(&to_bytes(&text)).unwrap();
        prop_assert_eq!(&decoded, &id);
        prop_assert_eq!(id.cmp(&EquipmentId::new(&other_text).unwrap()), text.cmp(&other_text));
        let longer = format!("{text}{other_text}");
        prop_assert_eq!(EquipmentId::new(&longer).is_ok(), longer.len() <= 17);
        let lower = text.to_lowercase();
        prop_assert_eq!(from_bytes::<EquipmentId>(&to_bytes(&lower)).is_err(), lower != text);
    }
}

#[test]
fn a_number_is_found_without_its_check_digit_and_after_any_typing_error_that_makes_it_invalid() {
    let right = EquipmentId::new("MSKU1234565").unwrap();
    assert_eq!(
        EquipmentId::new("MSKU 123456").unwrap().completed(),
        Some(right.clone())
    );
    assert_eq!((right.completed(), right.corrections()), (None, Vec::new()));
    for (at, typed) in (0..11).flat_map(|at| ['7', 'O'].map(|typed| (at, typed))) {
        let mut text = right.to_string();
        text.replace_range(at..=at, &typed.to_string());
        let mistyped = EquipmentId::new(&text).unwrap();
        assert!(
            mistyped.findings().is_empty() || mistyped.corrections().contains(&right),
            "{text}"
        );
    }
}
