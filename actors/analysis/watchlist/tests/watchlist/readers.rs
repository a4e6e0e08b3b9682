//! Tests of parsing each format and rejecting damaged files.

use portcullis_watchlist::{Format, ListError, MAX_FILE_BYTES, Watchlist, read_list, read_lists, suspicious_shrinkage};

use crate::fixtures::*;

/// Formats each entry as one line. `~` marks a weak alias.
fn summary(list: &Watchlist) -> Vec<String> {
    let entries = list.entries.iter().map(|entry| {
        let names = entry
            .names
            .iter()
            .map(|name| format!("{}{}", if name.weak { "~" } else { "" }, name.text));
        let identifiers = entry.identifiers.iter().map(|id| format!("{:?} {}", id.kind, id.value));
        let parts = Vec::from_iter(names.chain(identifiers).chain(entry.programmes.iter().cloned()));
        format!("{} {}: {}", entry.id, entry.kind, parts.join("|"))
    });
    entries.collect()
}

fn read(text: &str) -> Watchlist {
    read_list(text.as_bytes()).unwrap()
}

fn read_error(bytes: impl AsRef<[u8]>) -> String {
    read_list(bytes.as_ref()).unwrap_err().to_string()
}

#[test]
fn ofac_csv_is_joined_with_its_alias_file_in_either_order() {
    let mut files = [("sdn.csv", OFAC_CSV.as_bytes()), ("alt.csv", OFAC_ALIASES.as_bytes())];
    let lists = read_lists(&files).unwrap();
    files.reverse();
    assert_eq!(read_lists(&files).unwrap(), lists);
    let [(file, list)] = lists.as_slice() else {
        panic!("{lists:?}")
    };
    assert_eq!(
        summary(list),
        [
            "1 organisation: ZARVENKO SHIPPING LLC|~ZARVO|BRELLIK MARINE|Registration HE143000|Tax 7700123|Other ZARVCY2N|ALPHA|BETA",
            "2 person: TOLVANE, Mirko|Passport X1234567|ALPHA",
            "3 vessel: QUILLON STAR|QUILLON MOON|Other 9ZZZ7|Imo 9000003|BETA",
        ]
    );
    assert!(file == "sdn.csv" && list.warnings.is_empty() && list.aliases_sha256.is_some());
    assert!(read(OFAC_CSV).warnings[0].contains("alt.csv"));
    assert_eq!(
        read_lists(&files[..1]).unwrap_err().error,
        ListError::AliasesWithoutList
    );
}

#[test]
fn official_formats_are_detected_with_their_dates_aliases_and_identifiers() {
    let cases: [(&str, Format, &[&str]); 7] = [
        (
            UK_CSV,
            Format::UkCsv,
            &[
                "EXA1 organisation: ZARVENKO LLC|~Zarvo|Зарвенко|Registration 1020001|Registration 7700123|ALPHA",
                "EXA2 person: Mirko Andrev TOLVANE|Passport X1234567|ALPHA",
                "EXA3 vessel: QUILLON STAR|Imo 9000003|BETA",
            ],
        ),
        (
            UK_XML,
            Format::UkXml,
            &["EXA2 person: Mirko TOLVANE|Tolvo|Passport X1234567|ALPHA"],
        ),
        (
            OFAC_XML,
            Format::OfacXml,
            &["2 person: Mirko TOLVANE|~Tolvo|Passport X1234567|ALPHA"],
        ),
        (
            UN_XML,
            Format::UnXml,
            &[
                "XXi.001 person: MIRKO TOLVANE|~Tolvo|Passport X1234567|ALPHA",
                "XXe.001 organisation: ZARVENKO & SONS|Imo 5000001",
            ],
        ),
        (
            EU_XML,
            Format::EuXml,
            &["EU.1.1 organisation: ООО Зарвенко|~Zarvo|Registration 123456|ALPHA"],
        ),
        (
            EU_CSV,
            Format::EuCsv,
            &["EU.1.1 organisation: ООО Зарвенко|Zarvo|Registration 123456|ALPHA"],
        ),
        (
            OPEN_SANCTIONS,
            Format::OpenSanctionsCsv,
            &["NK-1 vessel: Quillon Star|Quillon Moon|Quillon; Sun|Imo 9000003|Other 12345678|ALPHA|BETA"],
        ),
    ];
    for (text, format, entries) in cases {
        let list = read(text);
        assert_eq!((list.format, list.published.as_deref()), (format, Some("2026-03-04")));
        assert_eq!(summary(&list), entries);
        assert_eq!(list.warnings, [""; 0]);
    }
}

#[test]
fn us_screening_list_is_parsed_without_successor_clauses() {
    assert_eq!(
        summary(&read(US_CSV)),
        [
            "7 organisation: Zarvenko LLC|Brellik Marine|Quillon Lines|Tax 7700123|ALPHA|Example List",
            "8 party: Vantrel Company|Example List"
        ]
    );
}

#[test]
fn addresses_and_countries_are_deduplicated() {
    let address =
        "<addressList><address><address1>1 Dock Road</address1><country>Utopia</country></address></addressList>";
    for (text, address, country) in [
        (UK_CSV, "1 Dock Road, Utopia", "Utopia"),
        (US_CSV, "1 Dock Road, Santos, BR", "BR"),
        (
            &OFAC_XML.replace("<idList>", &format!("{address}<idList>")),
            "1 Dock Road",
            "Utopia",
        ),
        (
            "Name,Street,City,Country\nZarvenko,1 Dock Road,Santos,BR\n",
            "1 Dock Road, Santos",
            "BR",
        ),
    ] {
        let entry = &read(text).entries[0];
        assert_eq!(
            (entry.addresses.join("|"), entry.countries.join("|")),
            (address.into(), country.into())
        );
    }
}

#[test]
fn errors_identify_unsupported_ofac_files() {
    assert!(
        read_error("9001,11,\"1 Dock Road\",\"Santos\",\"Brazil\",-0- \n")
            .contains("address file (add.csv), which is not needed")
    );
    let advanced = read_error("<Sanctions><DistinctParties/></Sanctions>");
    assert!(advanced.contains("advanced") && advanced.contains("download sdn.xml"));
}

#[test]
fn number_formatting_is_stripped_from_identifiers() {
    for number in [
        "9000003.0",
        "9000003,00",
        "9,000,003",
        "9.000.003",
        "9.000003E+06",
        "9000003.0, 9000003",
    ] {
        let list = read(&format!("Name;IMO\nQuillon;{number}\n"));
        assert_eq!(summary(&list), ["line 2 vessel: Quillon|Imo 9000003"], "{number}");
        assert_eq!(list.warnings, [""; 0]);
    }
    assert!(read("Name,Tax ID\nZarvenko,1.02E+12\n").warnings[0].contains("rounded"));
}

#[test]
fn plain_list_parses_identically_across_encodings_and_separators() {
    let expected = [
        "line 2 organisation: Zärvenko, Sons|Zarvo|Brellik|Eori DE123|fraud",
        "line 3 vessel: Quillon Star|Imo 9000003",
        "line 4 container: Container FLDU0000504|tip-off",
    ];
    let separated = |separator: &str| {
        PLAIN_CSV
            .replace(';', "|")
            .replace(',', separator)
            .replacen(&format!("{separator} S"), ", S", 1)
    };
    for text in [
        PLAIN_CSV.to_owned(),
        separated(";"),
        separated("\t"),
        PLAIN_CSV.replace('\n', "\r\n"),
        PLAIN_CSV.replace('\n', "\r"),
    ] {
        let utf16: Vec<u8> = format!("\u{feff}{text}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        let windows_1252: Vec<u8> = text.chars().map(|c| c as u8).collect();
        for bytes in [text.as_bytes(), &utf16, &windows_1252] {
            assert_eq!(summary(&read_list(bytes).unwrap()), expected, "{text}");
        }
        assert!(read_list(&windows_1252).unwrap().warnings[0].contains("Windows-1252"));
    }
    assert!(read_error(b"Name\n\xc7\xe0\xf0\xe2\xe5\xed\xea\xee\n").contains("save it as UTF-8"));
}

#[test]
fn turkish_or_czech_code_page_is_refused_unless_already_stored() {
    let bytes = b"Name\nI\xfe\xfdk Y\xfdlmaz\n";
    assert!(read_error(bytes).contains("save it as UTF-8"));
    assert!(read_error(b"Name\nJan Dvo\xf8\xe1k\n").contains("save it as UTF-8"));
    let stored = portcullis_watchlist::read_stored_lists(&[("own.csv", bytes)]).unwrap();
    assert_eq!(summary(&stored[0].1), ["line 2 party: Iþýk Yýlmaz"]);
}

#[test]
fn windows_1252_is_read_with_a_warning_whatever_its_letters() {
    for bytes in [
        &b"Name\nSpedition \x84Nordlicht\x93\n"[..],
        b"Name\nPi\xe8ces Tolvane\n",
    ] {
        assert!(read_list(bytes).unwrap().warnings[0].contains("Windows-1252"));
    }
}

#[test]
fn utf_8_declared_as_latin_1_is_refused_unless_already_stored() {
    let xml = "<?xml version='1.0' encoding='ISO-8859-1'?><CONSOLIDATED_LIST><ENTITIES><ENTITY><DATAID>1</DATAID>\
               <FIRST_NAME>Müller</FIRST_NAME></ENTITY></ENTITIES></CONSOLIDATED_LIST>";
    assert!(read_error(xml.as_bytes()).contains("declares another encoding"));
    let stored = portcullis_watchlist::read_stored_lists(&[("un.xml", xml.as_bytes())]).unwrap();
    assert_eq!(stored[0].1.entries[0].names[0].text, "MÃ¼ller");
}

#[test]
fn plain_list_supports_title_row_single_column_and_kind_column() {
    assert_eq!(
        summary(&read("Tip-offs\n\nNAME\nZarvenko, Inc.")),
        ["line 4 party: Zarvenko, Inc."]
    );
    assert_eq!(
        summary(&read("Ref;Type;Name\nA;Container;FLDU0000504\nB;ship;Quillon\n")),
        ["A container: Container FLDU0000504", "B vessel: Quillon"]
    );
    assert_eq!(
        summary(&read("First name,Surname\nMirko,Tolvane\n")),
        ["line 2 person: Mirko Tolvane"]
    );
}

#[test]
fn ignored_columns_skipped_rows_and_malformed_numbers_are_reported() {
    let warnings = read("Container,Colour\nFLDU00005,red\n,blue\n").warnings.join("\n");
    for part in [
        "ignored columns: \"Colour\"",
        "line 2: the container number",
        "line 3 was skipped",
    ] {
        assert!(warnings.contains(part), "{warnings}");
    }
}

#[test]
fn total_rows_and_colour_codes_produce_warnings() {
    assert!(read("Name\nZarvenko\nTotal\n").warnings[0].contains("if it is a total"));
    assert!(read("Name\n\u{1b}[31mZarvenko\u{1b}[0m\n").warnings[0].contains("colour codes"));
}

#[test]
fn every_sheet_of_a_workbook_is_read() {
    let bytes = workbook(&["Title\nName,VAT\nZarvenko,DE1", "Notes", "Ship,IMO\nQuillon,9000003"]);
    let list = read_list(&bytes).unwrap();
    assert_eq!(
        summary(&list),
        [
            "sheet \"S1\", row 3 party: Zarvenko|Tax DE1",
            "sheet \"S3\", row 2 vessel: Quillon|Imo 9000003"
        ]
    );
    assert!(list.warnings[0].contains("\"S2\" was skipped"));
    assert!(read_error(&bytes[..bytes.len() - 30]).contains("truncated or damaged"));
    assert!(read_error(workbook(&["Notes"])).contains("no sheet has"));
}

#[test]
fn digest_is_sha256_of_the_file() {
    assert_eq!(
        read("Name\nZarvenko\n").sha256,
        "bbd47ceb79ebff07b1fcc640c03b4a56d9b9231d0b755a81669bb3461eb63dfe"
    );
}

#[test]
fn empty_unsupported_and_oversized_files_fail_with_a_cause() {
    for text in [
        "",
        " \r\n",
        "\u{feff}",
        "\u{1a}",
        "Name,IMO\n",
        "<export/>",
        "<CONSOLIDATED_LIST/>",
    ] {
        assert_eq!(read_list(text.as_bytes()), Err(ListError::Empty), "{text:?}");
    }
    for (text, cause) in [
        ("<!DOCTYPE html><html>Sign in</html>", "HTML page"),
        ("%PDF-1.7\n", "PDF"),
        ("<Invoice/>", "root element is \"Invoice\""),
        ("Colour,Size\nred,1\n", "no header was found"),
        (
            "Name,IMO\nZarvenko, Inc.,9000003\n",
            "line 2: expected 2 columns and found 3",
        ),
        ("Name,IMO\n\"Zarvenko,\nQuillon,\n", "quote opened in line 2"),
        ("Name,IMO\nZarvenko,\nQuil", "truncated: the last row (line 3)"),
        (&OFAC_XML.replace(">1<", ">2<"), "declares 2 entries and contains 1"),
        (&format!("Name\n{}\n", "x".repeat(1_001)), "longer than 1000"),
    ] {
        assert!(read_error(text).contains(cause), "{}", read_error(text));
    }
    assert!(read_error(vec![0; MAX_FILE_BYTES + 1]).contains("more than 134217728 bytes"));
}

#[test]
fn truncated_official_files_are_always_detected() {
    for text in [OFAC_CSV, OFAC_XML, UN_XML, EU_XML, EU_CSV, OPEN_SANCTIONS] {
        let complete = [read(text)];
        for length in 0..text.len() {
            if let Ok(truncated) = read_list(&text.as_bytes()[..length]) {
                let warned = truncated.truncation_warning().is_some();
                assert!(
                    warned || suspicious_shrinkage(&complete, &[truncated]).is_some(),
                    "{length} bytes of {text}"
                );
            }
        }
    }
    assert!(read_error(&UN_XML[..200]).contains("the file is truncated"));
}

#[test]
fn shrinking_by_over_ten_percent_is_suspicious() {
    let list = |entries: usize| [read(&format!("Name\n{}", "Zarvenko\n".repeat(entries)))];
    assert_eq!(suspicious_shrinkage(&list(100), &list(90)), None);
    assert_eq!(suspicious_shrinkage(&list(100), &list(200)), None);
    let message = suspicious_shrinkage(&list(100), &list(89)).unwrap().to_string();
    assert!(message.contains("89 entries and the old one has 100"));

    // A large file does not hide the loss in a small one.
    let [large] = list(1000);
    let (complete, mut truncated) = (read(UN_XML), read(UN_XML));
    truncated.entries.pop();
    assert!(suspicious_shrinkage(&[large.clone(), complete], &[large, truncated]).is_some());
}

#[test]
fn errors_have_message_ids() {
    let (file, error) = ("sdn.csv".to_owned(), ListError::Empty);
    let detail = portcullis_watchlist::FileError { file, error }.detail();
    assert_eq!(detail.id(), "watch-file-error");
    assert!(detail.find("watch-file-empty").is_some());
}
