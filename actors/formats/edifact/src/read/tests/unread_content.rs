//! Tests that no input is silently dropped: parties are read in full, and unread content is reported on the affected
//! containers.

use portcullis_domain::manifest::PARTIES_MAX;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

const CUSCAR: &str = "CUSCAR:D:95B:UN";
const BAPLIE: &str = "BAPLIE:D:95B:UN";

pub(super) fn parties(item: &Item) -> Vec<String> {
    let parties = item.action.parties().iter();
    parties
        .map(|party| {
            format!(
                "{:?} {}",
                party.role,
                parties::identity_text(party).replace('\u{1f}', "|")
            )
        })
        .collect()
}

pub(super) fn has_unread(findings: &[Finding]) -> bool {
    findings.iter().any(|finding| finding.code == FindingCode::TextUnread)
}

fn consignment(segments: &str) -> Item {
    message(CUSCAR, &format!("BGM+85+M+9'EQD+CN+A1'CNI+1'{segments}GID+1'SGP+A1'"))
        .items
        .remove(0)
}

#[test]
fn party_includes_role_full_name_and_address() {
    for (nad, expected) in [
        (
            "CN+++OSTRAVA::BRELLIK MARINE SERVICES CORP.+1 DOCK ROAD+SANTOS+++BR",
            &["Consignee OSTRAVA BRELLIK MARINE SERVICES CORP.|1 DOCK ROAD, SANTOS|BR"][..],
        ),
        ("MF+++A:B*C:D:E:F:1", &["Manufacturer A B*C D E F"]),
        ("N1++OSTRAVA:BRELLIK:SANTOS", &["Notify OSTRAVA BRELLIK SANTOS"]),
        ("DP+3946:160:87+ONE+TWO", &["Other 3946", "Other TWO", "Other ONE"]),
        ("UD++++C/O ZARVENKO", &["Other C/O ZARVENKO"]),
        (
            "BY+++LIMITED LIABILITY COMPANY ZARVENKOS:TOOLS",
            &[
                "Buyer LIMITED LIABILITY COMPANY ZARVENKOSTOOLS",
                "Buyer LIMITED LIABILITY COMPANY ZARVENKOS TOOLS",
            ],
        ),
    ] {
        let item = consignment(&format!("NAD+{nad}'"));
        assert_eq!(
            (parties(&item), item.findings),
            (Vec::from_iter(expected.iter().map(|party| (*party).to_owned())), vec![])
        );
    }
}

#[test]
fn consignment_mass_is_used_or_reported() {
    let (pumps, tea_with_mass) = (
        "GID+1'FTX+AAA+++PUMPS'SGP+A1'",
        "GID+1'FTX+AAA+++TEA'MEA+AAE+G+KGM:9000'SGP+A1'",
    );
    for (goods, grams, is_reported) in [
        (pumps.to_owned(), Some(18_000_000), false),
        (tea_with_mass.repeat(2), Some(18_000_000), false),
        (tea_with_mass.to_owned(), Some(9_000_000), true),
        (pumps.repeat(2), Some(18_000_000), false),
        (format!("{pumps}RFF+BM:B200'{pumps}"), None, true),
    ] {
        let body = format!("BGM+85+M+9'EQD+CN+A1'CNI+1+X'MEA+AAE+G+KGM:18000'{goods}");
        let item = message(CUSCAR, &body).items.remove(0);
        let reported = finding_codes(&item.findings).contains(&"ELEMENT_UNUSED MEA".to_owned());
        assert_eq!(
            (manifest(&item).declared_mass_g(), reported),
            (grams, is_reported),
            "{goods}"
        );
    }
}

#[test]
fn excess_parties_and_truncated_text_are_reported_as_unread() {
    let party_segments = |count: usize| String::from_iter((0..count).map(|index| format!("NAD+N1+++P{index}'")));
    assert!(!has_unread(&consignment(&party_segments(PARTIES_MAX)).findings));
    let long = "WORD ".repeat(120);
    let noise = String::from_iter((0..300).map(|index| format!("ZZZ+{index}'")));
    for segments in [
        party_segments(PARTIES_MAX + 1),
        format!("{noise}NAD+CN+++{long}'"),
        format!("EQD+CN+A1'FTX+AAA+++{}'", long.repeat(7)),
    ] {
        assert!(has_unread(&consignment(&segments).findings), "{segments}");
    }
}

#[test]
fn unread_text_is_reported_only_on_affected_containers() {
    // The digits 0 to 3 before a tag mark where unread text is inserted. Each row lists whether it is then reported on
    // the message and on containers A1, B2 and C3.
    let template = "BGM+85+M+9'0EQD+CN+A1'1EQD+CN+B2'EQD+CN+C3'CNI+1'GID+1'SGP+A1'CNI+2'2GID+1'SGP+B2'GID+2'3SGP+C3'";
    for (position, expected) in [
        [true, false, false, false],
        [false, true, false, false],
        [false, false, true, true],
        [false, false, false, true],
    ]
    .into_iter()
    .enumerate()
    {
        let body = (0..4).fold(template.to_owned(), |body, index| {
            body.replace(
                &format!("'{index}"),
                if index == position { "'IMD+F++:::RIFLES'" } else { "'" },
            )
        });
        let parsed = message(CUSCAR, &body);
        let finding_lists = [&parsed.findings]
            .into_iter()
            .chain(parsed.items.iter().map(|item| &item.findings));
        assert_eq!(
            Vec::from_iter(finding_lists.map(|findings| has_unread(findings))),
            expected,
            "{body}"
        );
    }
}

#[test]
fn plan_keeps_cargo_descriptions_and_traders_but_omits_routine_parties() {
    let cell = |text, id, fullness_code| {
        format!("LOC+147+1'FTX+AAA+++{text}'EQD+CN+{id}+45G1+++{fullness_code}'NAD+CA+EXL:172:20'")
    };
    let cells = [
        cell("USED CARS", "A1", 5),
        cell("EMPTY", "B2", 4),
        cell("RIFLES", "C3", 4),
        cell("TEA", "A1", 5),
    ];
    let parsed = message(BAPLIE, &format!("BGM++P+9'{}", cells.concat()));
    let cargo = parsed.items.iter().map(|item| {
        let plan = manifest(item);
        (
            plan.goods.first().map(|goods| goods.description.as_str()),
            plan.empty,
            plan.parties.len(),
            has_unread(&item.findings),
        )
    });
    assert_eq!(
        Vec::from_iter(cargo),
        [
            (Some("USED CARS TEA"), false, 0, false),
            (None, true, 0, false),
            (Some("RIFLES"), false, 0, false)
        ]
    );
    let gate_report = message(
        "CODECO:D:95B:UN",
        "BGM+34+G+9'GID+1'FTX+AAA+++TEA'SGP+B2'EQD+CN+A1'NAD+CZ+++ONE'EQD+CN+B2'",
    );
    assert_eq!(
        (
            parties(&gate_report.items[0]),
            manifest(&gate_report.items[0]).goods.len()
        ),
        (vec!["Consignor ONE".to_owned()], 0)
    );
    assert_eq!(manifest(&gate_report.items[1]).goods[0].description, "TEA");
}

#[test]
fn routine_parties_instructions_and_labels_are_stored_outside_the_manifest() {
    let texts = |screening_texts: &[crate::ScreeningText]| {
        Vec::from_iter(
            screening_texts
                .iter()
                .map(|text| format!("{:?} {}", text.role, text.value)),
        )
    };
    let plan = message(
        BAPLIE,
        "BGM++P+9'TDT+20+V1+++EXL:172:20:EXAMPLE LINE'LOC+147+1'EQD+CN+A1'NAD+CA+ZVK:172:20++ZARVENKO:SHIPPING'\
         LOC+147+2'EQD+CN+B2'NAD+CA+EXL:172:20'",
    );
    // `asides` holds the texts that are only checked against watch lists.
    assert_eq!(texts(&plan.asides), ["Some(Carrier) EXAMPLE LINE"]);
    assert_eq!(texts(&plan.items[0].asides), ["Some(Carrier) ZARVENKO SHIPPING"]);
    assert!(plan.items[1].asides.is_empty());
    let item = consignment("FTX+HAN+++DELIVER TO ZARVENKO'GID+1+2:CT:::CRATES OF BRELLIK'SGP+A1'");
    assert_eq!(
        texts(&item.asides),
        ["None CRATES OF BRELLIK", "None DELIVER TO ZARVENKO"]
    );
}

#[test]
fn fumigation_instruction_is_attached_only_to_its_container() {
    for (segment, text) in [
        ("HAN+FUM:::", "FUMIGATED"),
        ("HAN+:::", "PH3 TREATED"),
        ("FTX+HAN+++", "PH3"),
    ] {
        let plan = message(
            BAPLIE,
            &format!("BGM++P+9'LOC+147+1'EQD+CN+A1'{segment}{text}'LOC+147+2'EQD+CN+B2'"),
        );
        assert!(
            plan.items[0]
                .asides
                .iter()
                .any(|screening_text| screening_text.value == text),
            "{segment}{text}"
        );
        assert!(plan.asides.is_empty() && plan.items[1].asides.is_empty());
    }
}

#[test]
fn house_bills_inherit_master_bill_parties() {
    let parsed = message(
        CUSCAR,
        "BGM+85+M+9'CNI+1'RFF+MB:M100'NAD+CZ+++MASTER'RFF+BH:H100'NAD+CN+++ONE'GID+1'SGP+A1'\
         RFF+BH:H200'NAD+CN+++TWO'GID+1'SGP+B2'RFF+MB:M200'NAD+CN+++THREE'GID+1'SGP+C3'",
    );
    assert_eq!(parties(&parsed.items[1]), ["Consignor MASTER", "Consignee TWO"]);
    assert_eq!(parties(&parsed.items[2]), ["Consignee THREE"]);
}

#[test]
fn the_control_totals_of_a_manifest_are_checked() {
    for (total, differs) in [("16:1", false), ("16:2", true), ("10:1", false), ("10:3", true)] {
        let parsed = message(CUSCAR, &format!("BGM+85+M+9'EQD+CN+A1'CNT+{total}'CNI+1'GID+1'SGP+A1'"));
        assert_eq!(
            finding_codes(&parsed.findings) == ["COUNT_DIFFERS CNT"],
            differs,
            "{total}"
        );
    }
}

#[test]
fn every_character_set_of_the_syntax_is_decoded_or_reported() {
    use encoding_rs as sets;
    let file = |set: &str, name: &str| SAMPLE.replace("UNOC", set).replace("Cafés Exemplo Ltda", name);
    for (set, encoding, name) in [
        ("UNOC", sets::WINDOWS_1252, "Müller"),
        ("UNOD", sets::ISO_8859_2, "Łódź"),
        ("UNOE", sets::ISO_8859_5, "Пример"),
        ("UNOF", sets::ISO_8859_7, "Πειραιάς"),
        ("UNOG", sets::ISO_8859_3, "Ħamrun"),
        ("UNOH", sets::ISO_8859_4, "Rīga"),
        ("UNOI", sets::ISO_8859_6, "شركة"),
        ("UNOJ", sets::ISO_8859_8, "חיפה"),
        ("UNOK", sets::WINDOWS_1254, "Şişli"),
        ("UNOL", sets::ISO_8859_15, "Bœuf et Cœur SARL"),
        ("UNOX", sets::ISO_2022_JP, "商事"),
        ("KECA", sets::EUC_KR, "부산"),
    ] {
        let parsed = try_read(encoding.encode(&file(set, name)).0).unwrap();
        assert!(
            parsed.names.iter().any(|decoded| decoded == name) && parsed.findings.is_empty(),
            "{set}: {:?}",
            parsed.names
        );
    }
    let read_as_latin1 = |text: String| try_read(sets::WINDOWS_1252.encode(&text).0);
    assert!(has_unread(&read_as_latin1(file("UNOZ", "Müller")).unwrap().findings));
    assert!(matches!(
        read_as_latin1(file("UNOC", "Müller") + &file("UNOE", "ÿ")),
        Err(ReadError::Encoding(_))
    ));
}

const BODIES: [(&str, &str); 5] = [
    (
        CUSCAR,
        "BGM+85+M+9'DTM+137:202603010800:203'TDT+20+V1+1'EQD+CN+A1+45G1+++5'MEA+AAE+VGM+KGM:9000'SEL+S1'CNI+1'RFF+BM:B100'NAD+CN+++ONE'GID+1+2:CT'FTX+AAA+++TEA'MEA+AAE+G+KGM:900'MOA+40:10:EUR'PCI+24'SGP+A1'DGS+IMD+3+1170'CST++220710'",
    ),
    (
        BAPLIE,
        "BGM++P+9'TDT+20+V1'LOC+147+1'GDS+00'MEA+WT++KGM:9000'EQD+CN+A1+45G1+++5'EQA+CH+1'NAD+CA+EXL'DGS+IMD+3+1170'FTX+AAD+++ETHANOL'",
    ),
    (
        "COPRAR:D:00B:UN",
        "BGM+45+O+9'NAD+CA+EXL'CTA+IC'EQD+CN+A1+45G1+++5'RFF+BN:1'MEA+AAE+G+KGM:9000'TMP+2+5:CEL'FTX+HAN+++1'",
    ),
    (
        "CODECO:D:95B:UN",
        "BGM+36+G+9'GID+1'EQD+CN+A1'DTM+7:202603010800:203'TDT+1++3'NAD+DR+++JO'",
    ),
    ("COARRI:D:95B:UN", "BGM+98+R+9'TDT+20+V1'EQD+CN+A1'MEA+AAE+G+KGM:9000'"),
];

/// Returns whether the changed message is rejected, has more findings than the original, or contains `value` after
/// parsing.
fn is_used_or_reported(kind: &str, original: &str, changed: &str, value: &str) -> bool {
    let problem_count = |message: &Message| {
        message.findings.len()
            + message.skipped.len()
            + message.items.iter().map(|item| item.findings.len()).sum::<usize>()
    };
    try_read(enveloped(kind, changed)).map_or(true, |parsed| {
        let parsed = &parsed.messages[0];
        problem_count(parsed) > problem_count(&message(kind, original))
            || format!("{parsed:?}").replace(' ', "").contains(&value.replace(' ', ""))
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn injected_name_or_second_value_is_used_or_reported(name in "[A-Z]{4,7} [A-Z]{4,7}", number in 7_001..7_999_u32) {
        for (kind, body) in BODIES {
            let segments = Vec::from_iter(body.split_terminator('\''));
            for (at, segment) in segments.iter().enumerate() {
                let replace_segment = |new: &str| [&segments[..at], &[new], &segments[at + 1..], &[""]].concat().join("'");
                for added in ["NAD+ZZZ+++", "NAD+CA+++", "FTX+AAA+++", "FTX+AAI+++", "FTX+HAN+++", "PCI+24+", "CTA+IC+:", "IMD+F++:::", "RFF+ZZZ:"] {
                    let changed = replace_segment(&format!("{segment}'{added}{name}"));
                    prop_assert!(is_used_or_reported(kind, body, &changed, &name), "{changed}");
                }
                if let Some((head, _)) = segment.rsplit_once("KGM:") {
                    let changed = replace_segment(&format!("{segment}'{head}KGM:{number}"));
                    prop_assert!(is_used_or_reported(kind, body, &changed, &number.to_string()), "{changed}");
                }
                for (element, component) in (1..11).flat_map(|element| (0..7).map(move |component| (element, component))) {
                    // The reader deliberately ignores locations and the vessels of other transport stages.
                    if segment.starts_with("LOC") || (segment.starts_with("TDT") && element == 8) {
                        continue;
                    }
                    let mut elements = Vec::from_iter(segment.split('+').map(|parts| Vec::from_iter(parts.split(':'))));
                    elements.resize(11, Vec::new());
                    elements[element].resize(7, "");
                    elements[element][component] = &name;
                    let changed = replace_segment(&Vec::from_iter(elements.iter().map(|parts| parts.join(":"))).join("+"));
                    prop_assert!(is_used_or_reported(kind, body, &changed, &name), "{changed}");
                }
            }
        }
    }
}
