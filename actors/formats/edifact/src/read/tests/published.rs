//! Tests against published third-party files. Expected values come from each file's description or from inspecting the
//! file.

use std::path::PathBuf;

use portcullis_test_support::Missing;

use super::*;

/// Loads a file from `PORTCULLIS_TEST_DATA` and removes its test indicator, if any.
pub(super) fn load_test_file(path: &str) -> Option<Vec<u8>> {
    let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
    let bytes = root.and_then(|root| std::fs::read(root.join(path)).ok());
    if bytes.is_none() {
        Missing::OutsideData.skip(path);
    }
    bytes.map(|bytes| match is_test(&bytes) {
        true => String::from_utf8(bytes)
            .unwrap()
            .replacen("++++++1'", "'", 1)
            .into_bytes(),
        false => bytes,
    })
}

#[test]
fn published_files_parse_with_expected_findings() {
    for (path, containers, first_container, goods_kg, expected_finding) in [
        ("edifact/d04b_baplie.edi", 1, "CONTAINER", Some(20_700), None),
        (
            "edifact/d95b_coprar.edi",
            1,
            "MSTI6415664",
            Some(7_840),
            Some("COUNT_DIFFERS CNT"),
        ),
        (
            "edifact-more/baplie_smdg15.edi",
            9_995,
            "GOKU1002566",
            Some(19_370),
            None,
        ),
        ("edifact-more/baplie_smdg20.edi", 1, "TOLU2566410", Some(6_600), None),
        (
            "edifact-more/baplie_smdg22.edi",
            609,
            "LMCU1049946",
            None,
            Some("COUNT_DIFFERS UNT"),
        ),
        ("edifact-more/coprar_smdg16.edi", 1, "CBHU1234567", Some(9_195), None),
        (
            "edifact-more/cuscar_d99a.edi",
            2,
            "XXXX8896514",
            Some(10_062),
            Some("ELEMENT_MISPLACED FTX"),
        ),
    ] {
        let Some(bytes) = load_test_file(path) else { return };
        let messages = try_read(bytes)
            .unwrap_or_else(|error| panic!("{path}: {error}"))
            .messages;
        let items: Vec<&Item> = messages.iter().flat_map(|message| &message.items).collect();
        let mass = manifest(items[0]).declared_mass_g().map(|grams| grams / 1_000);
        assert_eq!(
            (items.len(), items[0].equipment.as_str(), mass),
            (containers, first_container, goods_kg),
            "{path}"
        );
        let found = finding_codes(&messages[0].findings);
        assert!(
            expected_finding.map_or(found.is_empty(), |expected_finding| found
                .iter()
                .any(|code| code == expected_finding)),
            "{path}: {found:?}"
        );
    }
}

#[test]
fn gate_reports_acknowledgements_and_unsupported_types_are_distinguished() {
    let files = [
        "edifact-more/codeco_d95b.edi",
        "edifact-more/aperak_rejected.edi",
        "edifact/d00b_iftsta.edi",
    ];
    let [Some(codeco), Some(aperak), Some(iftsta)] = files.map(load_test_file) else {
        return;
    };
    assert!(matches!(
        try_read(&codeco).unwrap().messages[0].items[0].action,
        Action::GateIn(_)
    ));
    assert_eq!(
        (read_receipt(&aperak), read_receipt(&codeco)),
        (Some(Receipt { rejected: true }), None)
    );
    assert!(matches!(
        try_read(iftsta),
        Err(ReadError::Unsupported { segment: 2, .. })
    ));
}

#[test]
fn published_files_have_expected_routing_and_no_unread_text() {
    for (path, expected) in [
        ("edifact/d04b_baplie.edi", "None in MEAN TRANS RFN234 > "),
        (
            "edifact/d95b_coprar.edi",
            "Some(Transhipment) out HELLO WORLD 123W AEJEA>INNSA ",
        ),
        ("edifact-more/baplie_smdg15.edi", "None in EMMA AF123 AUTSV>CAHAL "),
        (
            "edifact-more/baplie_smdg20.edi",
            "None in DLHV VOYAGENO123 EGPSD>ITSPE ",
        ),
        (
            "edifact-more/baplie_smdg22.edi",
            "Some(Transhipment) in X-PRESS EUPHRATES 0133 AEKHL>BHBAH ",
        ),
        ("edifact-more/codeco_d95b.edi", "Some(Export) > "),
        (
            "edifact-more/coprar_smdg16.edi",
            "Some(Export) out NOE VESSEL 0002W ITGOA>HKHKG ",
        ),
        ("edifact-more/cuscar_d99a.edi", "None CNYTN> "),
    ] {
        let Some(bytes) = load_test_file(path) else { return };
        let interchange = try_read(bytes).unwrap();
        assert_eq!(routing::summary(&interchange.messages[0].items[0]), expected, "{path}");
        for message in &interchange.messages {
            let item_findings = message.items.iter().flat_map(|item| &item.findings);
            let mut all = interchange
                .findings
                .iter()
                .chain(&message.findings)
                .chain(item_findings);
            assert_eq!(
                all.find(|finding| finding.code == FindingCode::TextUnread),
                None,
                "{path}"
            );
            let is_plan = message.message_type != MessageType::Cuscar;
            assert!(
                !is_plan || message.items.iter().all(|item| manifest(item).parties.is_empty()),
                "{path}"
            );
        }
    }
}

#[test]
fn a_published_manifest_of_blocks_has_no_container() {
    let Some(bytes) = load_test_file("edifact-more/cuscar_d95b.edi") else {
        return;
    };
    let message = try_read(bytes).unwrap().messages.remove(0);
    let skipped = Vec::from_iter(message.skipped.iter().map(|unit| unit.written.as_str()));
    assert_eq!((message.items.len(), skipped), (0, vec!["EQ123456"]));
}
