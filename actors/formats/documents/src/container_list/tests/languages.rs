//! Tests that a list means the same in every language.

use std::sync::LazyLock;

use portcullis_domain::manifest::PartyRole;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;
use unicode_normalization::UnicodeNormalization as _;

use super::layouts::{A, B, containers, has_unread_text, parties, xlsx};
use super::*;
use crate::{country, vocabulary};

static SPELLINGS: LazyLock<Vec<vocabulary::Spelling>> = LazyLock::new(|| vocabulary::spellings().collect());
const LANGUAGES: [&str; 6] = ["en", "fr", "es", "pt", "de", "ar"];

fn meaning(header: &str) -> String {
    ColumnMeaning::from_header(header)
        .unwrap_or(ColumnMeaning::UNKNOWN)
        .to_string()
}

#[test]
fn reads_a_french_list_with_its_total() {
    let all = containers(format!(
        "Liste des conteneurs\nN° Conteneur;N° BL;Plein/Vide;Désignation;Pays d’origine;Destinataire;Poids brut (kg)\n\
         {B};EXL100;V;Conteneur vide;;Ligne Exemple;\n{A};EXL200;P;Café vert;Thaïlande;Société Exemple;19 200\n\
         ;;;Total général;;;19 200"
    ));
    assert!(all[0].manifest.empty && all[0].manifest.goods.is_empty());
    let full = &all[1].manifest;
    assert_eq!(
        (full.goods.len(), full.goods[0].origin.as_str(), full.declared_mass_g()),
        (1, "TH", Some(19_200_000))
    );
    assert_eq!(parties(&all[1]), [(PartyRole::Consignee, "Société Exemple")]);
    assert!(all.iter().all(|container| container.findings.is_empty()));
}

#[test]
fn headers_are_recognised_as_offices_write_them() {
    let mut wrong = Vec::new();
    for (expected, headers) in [
        (
            "container",
            "N° de conteneur|NUM_TC|N.º do contentor|Nro. Contenedor|Container-Nr.|رقم الحاويه|Conteneur / Container No.",
        ),
        (
            "bill of lading",
            "N° B/L|Nº de BL|Konnossementnummer|رقم بوليصة الشحن|master_bol_number",
        ),
        ("seal", "N° Scellé 2|Plombennummer|N° de plomb|seal_number_1"),
        (
            "gross mass (t)",
            "Poids brut en tonnes|Peso (toneladas métricas)|Gewicht brutto in t|الوزن بالطن",
        ),
        (
            "gross mass (kg)",
            "Poids total (kg)|Kilos brutos|الـوزن الاجمالى (كجم)|Poids brut / Gross weight (kg)",
        ),
        ("net mass", "Net weight الوزن الصافي|PESO LIQUIDO"),
        (
            "consignee",
            "EMPFAENGER|Nom et adresse du destinataire|اسم المرسل اليه|Name des Empfängers",
        ),
        (
            "consignee address",
            "Empfängeradresse|Dirección del consignatario|عنوان المرسل إليه|ConsigneeAddress1",
        ),
        (
            "importer country",
            "Pays de l'importateur|País do importador|importer_country_code",
        ),
        ("address", "Address line 1|Adresse"),
        (
            "ignore codes",
            "Nombre de conteneurs|Number of containers|N° de facture|N°",
        ),
        ("unread", "Code marchandise|Poids (quintaux)|الوزن (قنطار)|Item name"),
    ] {
        wrong.extend(
            headers
                .split('|')
                .map(|header| (header, meaning(header)))
                .filter(|(_, found)| found != expected),
        );
    }
    assert_eq!(wrong, []);
}

#[test]
fn no_spelling_has_two_meanings() {
    let wrong = vocabulary::spellings().filter(|spelling| match spelling.term.split_once('.') {
        Some(("country", code)) => country::lookup(spelling.text) != Some(code),
        Some(("party", role)) => meaning(spelling.text) != role,
        Some(("column", _)) => Column::from_spelling(spelling.text).is_none(),
        Some((group @ ("unit" | "direction"), member)) => vocabulary::find(group, spelling.text) != Some(member),
        _ => false,
    });
    assert_eq!(Vec::from_iter(wrong.map(|spelling| (spelling.term, spelling.text))), []);
    for name in Mapping::meanings() {
        assert_eq!(meaning(&name), name);
    }
}

#[test]
fn a_status_letter_needs_its_language() {
    for (header, text, expected) in [
        ("P/V", "V", Some(true)),
        ("Voll/Leer", "V", Some(false)),
        ("Lleno/Vacío", "L", Some(false)),
        ("Status", "V", None),
        ("Status", "Vide", Some(true)),
        ("Plein", "non", Some(true)),
        ("Plein/vide", "non", None),
        ("FCL/LCL", "N", None),
    ] {
        assert_eq!(values::parse_empty_status(text, header), expected, "{header} {text}");
    }
}

#[test]
fn country_codes_are_not_placeholders() {
    for (text, code) in [
        ("NA", "NA"),
        ("SN", "SN"),
        ("SO", "SO"),
        ("s/o", ""),
        ("Chine (CN)", "CN"),
        ("Trinidad & Tobago", "TT"),
        ("Congo", ""),
        ("China / Iran", ""),
    ] {
        let all = containers(format!("Container,Goods,Origin\n{A},Tea,{text}"));
        assert_eq!(all[0].manifest.goods[0].origin, code, "{text}");
    }
}

#[test]
fn notes_and_references_to_other_parties_are_understood() {
    for (note, same) in [
        ("Poids exprimés en tonnes", "Idem destinataire"),
        ("Pesos en toneladas", "Igual al consignatario"),
        ("Alle Gewichte in Tonnen", "wie Empfänger"),
        ("الأوزان بالطن", "نفس المرسل إليه"),
    ] {
        let all = containers(format!(
            "{note}\nContainer,Goods,Weight,Consignee,Notify\n{A},Tea,12,One,{same}"
        ));
        assert_eq!(all[0].manifest.declared_mass_g(), Some(12_000_000), "{note}");
        assert!(parties(&all[0]).contains(&(PartyRole::Notify, "One")), "{same}");
    }
}

#[test]
fn a_row_that_equals_the_sum_above_is_never_read_in_silence() {
    for (row, kilograms, needs_review) in [
        (";Yhteensä;17000;", 8_000, true),
        ("合计;;17000;", 8_000, false),
        (";Rifles;17000;", 8_000, true),
        (";Pumps;17000;", 8_000, true),
        (";Rifles;17000;930330", 25_000, false),
    ] {
        let all = containers(format!(
            "Container;Goods;Weight;HS\n{B};Tiles;9000;\n{A};Pumps;8000;\n{row}"
        ));
        assert_eq!(
            (all[1].manifest.declared_mass_g(), has_unread_text(&all[1])),
            (Some(kilograms * 1_000), needs_review),
            "{row}"
        );
        assert!(all[1].findings.iter().any(|finding| finding.field == "total"), "{row}");
    }
    let own_number = containers(format!(
        "Container;Goods;Weight\n{B};Tea;4000\n{B};Rice;5000\n{A};Oats;9000"
    ));
    assert_eq!(
        (own_number[1].manifest.declared_mass_g(), own_number[1].findings.len()),
        (Some(9_000_000), 0)
    );
    let equal_items = containers(format!("Container;Goods;Weight\n{A};Tea;4000\n;Rice;4000"));
    assert_eq!(
        (equal_items[0].manifest.declared_mass_g(), equal_items[0].findings.len()),
        (Some(8_000_000), 1)
    );
}

#[test]
fn a_possible_total_of_one_row_needs_an_officer() {
    for (row, needs_review) in [
        (";Yhteensä;4000;;", true),
        (";Razem;4000;10;", true),
        (";;4000;10;Toplam", true),
        (";Yhteensä;4000;10;yksi kontti", true),
        (";Rice;4000;25;", false),
        (";Tea;4000;10;", false),
    ] {
        let all = containers(format!(
            "Container;Goods;Weight;Packages;Remarks\n{A};Tea;4000;10;\n{row}\n{B};Tea;5000;10;\n{}",
            row.replace("4000", "5000")
        ));
        assert_eq!(
            Vec::from_iter(all.iter().map(has_unread_text)),
            [needs_review; 2],
            "{row}"
        );
    }
}

#[test]
fn a_mapping_can_ignore_all_but_the_basic_headers() {
    let ignoring = |header: &str| Mapping::read(format!("Column,Meaning\n{header},ignore").as_bytes());
    for header in [
        "Destinataire",
        "Hazmat",
        "SCAC",
        "Name of shipper",
        "Consignee DUNS",
        "Products",
    ] {
        let text = format!("Container,Goods,{header}\n{A},Tea,Other");
        let list = read_with_mapping(text.as_bytes(), &ignoring(header).unwrap(), || [0; 16]).unwrap();
        assert_eq!((list.columns[2].meaning.as_str(), list.findings.len()), ("ignore", 1));
    }
    for header in [
        "ConsigneeName",
        "Notify party 2",
        "Empfänger",
        "HS code",
        "Shipper name and address",
    ] {
        assert!(ignoring(header).is_err(), "{header}");
    }
}

#[test]
fn a_basic_header_wins_over_its_translation() {
    for header in ["Poids (kg)", "Navire", "Name of vessel", "Contentor", "Einheit"] {
        let all = containers(format!(
            "{header},Container No.,Vessel,Goods,Weight (kg)\nKT,{A},STAR,Tea,4000"
        ));
        assert_eq!(all[0].manifest.declared_mass_g(), Some(4_000_000), "{header}");
    }
}

#[test]
fn a_company_named_like_a_header_is_screened() {
    for name in ["State Bank", "Global Shipping Line", "Banco del País"] {
        for title in [name, &format!("Shipper:,{name}")] {
            let all = containers(format!("{title}\nContainer,Goods\n{A},Tea"));
            assert_eq!(parties(&all[0])[0].1, name);
        }
    }
}

/// Replaces each `<term>` with one of its spellings, and writes each `<number>` in the language's digits.
fn translate(template: &str, language: &str, mut choose: impl FnMut(Vec<&str>) -> String) -> String {
    let parts = template
        .split(['<', '>'])
        .enumerate()
        .map(|(index, part)| match part.parse::<u32>() {
            _ if index % 2 == 0 => part.to_owned(),
            Ok(_) if language == "ar" => part
                .chars()
                .filter_map(|c| char::from_u32(0x660 + c.to_digit(10)?))
                .collect(),
            Ok(_) => part.to_owned(),
            Err(_) => {
                let all = SPELLINGS
                    .iter()
                    .filter(|spelling| spelling.language == language && spelling.term == part);
                // A terminal's headers change what the weight means.
                choose(
                    all.map(|spelling| spelling.text)
                        .filter(|text| !vocabulary::is("header.terminal", text))
                        .collect(),
                )
            }
        });
    parts.collect()
}

#[test]
fn language_changes_nothing() {
    check_random_cases(10);
}

#[test]
#[ignore = "slow: algorithms"]
fn language_changes_nothing_in_many_cases() {
    check_random_cases(200);
}

fn check_random_cases(cases: u32) {
    let config = ProptestConfig {
        cases,
        max_shrink_iters: 0,
        rng_seed: RngSeed::Fixed(6),
        ..ProptestConfig::default()
    };
    proptest!(config, |(
        language in prop::sample::select(&LANGUAGES[..]),
        choices in prop::collection::vec((any::<Index>(), 0..3), 40),
        country in any::<Index>(),
        mass in 100..30_000,
        workbook in any::<bool>()
    )| {
        let terms = SPELLINGS.iter().map(|spelling| spelling.term);
        let country = *country.get(&Vec::from_iter(terms.filter(|term| term.starts_with("country."))));
        let template = format!(
            "<column.container>|<column.bill>|<column.house-bill>|<column.status>|<column.goods>|<column.hs-code>|\
             <column.un-number>|<column.origin>|<column.gross> (<unit.kg>)|<column.packages>|<party.consignee>|\
             <column.address>|<party.consignor>|<column.direction>|<column.vessel>|<column.seal>\n\
             {A}|EXL100|H100|<status.full>|Tea|<180400>|<no>|<{country}>|<{mass}>|<12> <word.package>|One|1 Quay|Two|\
             <direction.import>|STAR|S100\n\
             {B}|EXL200||<status.empty>|<empty-container>||||||<ditto>||<placeholder>|<direction.export>|STAR|\n\
             ||||<total>||||<{mass}> <unit.kg>|<12>||||||"
        );
        let english = translate(&template, "en", |spellings| spellings[0].to_owned());
        let mut choices = choices.into_iter();
        let translated = translate(&template, language, |spellings| {
            let (index, style) = choices.next().unwrap();
            let text = *index.get(&spellings);
            match style {
                0 => text.to_owned(),
                1 => text.to_uppercase(),
                _ => text.nfd().collect(),
            }
        });
        let bytes = if workbook { xlsx(&translated, &[]) } else { translated.clone().into_bytes() };
        prop_assert_eq!(manifests(&bytes), manifests(english.as_bytes()), "{}", translated);
        let findings = |bytes: &[u8]| Vec::from_iter(containers(bytes).into_iter().map(|container| container.findings));
        prop_assert_eq!(findings(&bytes), findings(english.as_bytes()), "{}", translated);
    });
}
