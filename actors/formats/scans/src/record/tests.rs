use std::path::PathBuf;

use portcullis_test_support::Missing;
use proptest::prelude::*;

use super::*;

/// A record in the built-in `DataForm` layout. Each `ATR` element is the result of an automatic threat recognition
/// algorithm.
const DATA_FORM: &str = r#"<DataForm><TruckId>7</TruckId><Date>2026-03-01T12:00:00Z</Date>
<Vehicle><PlateNumber>HH-A 1</PlateNumber><ContainerId>MSKU1234565</ContainerId><ContainerId/></Vehicle>
<Operation Type="3"><Login>ana</Login><Verdict>0</Verdict></Operation>
<Resource Type="img" IsPreview="false">a.jpg</Resource><Resource Type="img" IsPreview="true">b.jpg</Resource>
<Resource Type="img">a.Img</Resource><Resource Type="snap" IsDeleted="true">gone.jpg</Resource>
<ATR ATRType="A"><Status>Failure</Status><Result>None</Result></ATR>
<ATR ATRType="B"><Status>Success</Status><Result>Alarm</Result></ATR></DataForm>"#;
const NOON_MS: u64 = 1_772_366_400_000;

fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

#[test]
fn data_form_separates_failures_from_alarms_and_previews_from_scans() {
    let expected = Record {
        id: Some("7".to_owned()),
        captured_at_ms: Some(NOON_MS),
        containers: strings(&["MSKU1234565"]),
        plates: strings(&["HH-A 1"]),
        staff: strings(&["ana"]),
        files: vec![
            ("a.jpg".to_owned(), FileKind::Image),
            ("a.Img".to_owned(), FileKind::Raw),
            ("b.jpg".to_owned(), FileKind::Photo),
        ],
        alarms: strings(&["ATRType B"]),
        failures: strings(&["ATRType A"]),
        ..Record::default()
    };
    let utf16 = [0xfeff].into_iter().chain(DATA_FORM.encode_utf16());
    for bytes in [DATA_FORM.into(), Vec::from_iter(utf16.flat_map(u16::to_be_bytes))] {
        assert_eq!(Record::read(&bytes, None).as_ref(), Ok(&expected));
    }
}

#[test]
fn parses_times_containers_and_images_of_real_records() {
    let dir = PathBuf::from(std::env::var_os("PORTCULLIS_TEST_DATA").unwrap_or_default()).join("scanner-xml");
    let Ok(expected) = std::fs::read_to_string(dir.join("expected.csv")) else {
        return Missing::OutsideData.skip("scanner-xml/expected.csv");
    };
    let mut failures = 0;
    for row in expected.lines().skip(1) {
        let [file, _, _, time, containers, image] = Vec::from_iter(row.trim().split(','))[..] else {
            panic!("{row}");
        };
        let record = Record::read(&std::fs::read(dir.join(file)).unwrap(), None).unwrap();
        let time = time.parse::<jiff::Timestamp>().unwrap().as_millisecond() as u64;
        let bytes = std::fs::read(dir.join(file)).unwrap();
        let salvaged = Record::salvage(&bytes[..bytes.len() - 6], None, &RecordError::UnknownLayout);
        assert_eq!(
            (&salvaged.id, &salvaged.files, &salvaged.alarms, &salvaged.plates),
            (&record.id, &record.files, &record.alarms, &record.plates)
        );
        let images = record.files.iter().filter(|(_, kind)| *kind == FileKind::Image);
        assert_eq!(Vec::from_iter(images.map(|(name, _)| name.as_str())), [image]);
        assert_eq!(
            (record.captured_at_ms, &*record.containers.join(" ")),
            (Some(time), containers)
        );
        assert_eq!((record.alarms, record.problems), (vec![], vec![]), "{file}");
        failures += record.failures.len();
    }
    assert_eq!((expected.lines().count(), failures), (17, 16));
}

#[test]
fn a_mapping_reads_json_with_a_local_time() {
    let mapping = r#"
        time = "scan/at"
        time_format = "%d.%m.%Y %H:%M"
        containers = ["scan/units/no"]
        images = ["//file[view=side]/path"]
        files = ["//file/path"]
        alarms = ["scan/threat[.=true]"]"#;
    let json =
        br#"{"scan": {"at": "01.03.2026 13:00", "threat": true, "units": [{"no": "A1"}, {"no": null}, {"no": "B2"}],
        "file": [{"view": "SIDE", "path": "x.tif"}, {"path": "x.n42"}]}}"#;
    let read = |mapping: &str| Record::read(json, Some(&Mapping::parse(mapping).unwrap())).unwrap();
    let record = read(&format!("time_zone = 'Europe/Berlin'\n{mapping}"));
    assert_eq!(record.captured_at_ms, Some(NOON_MS));
    assert_eq!(
        (record.containers, record.alarms),
        (strings(&["A1", "B2"]), strings(&["threat true"]))
    );
    let kinds = Vec::from_iter(record.files.iter().map(|(_, kind)| *kind));
    assert_eq!(kinds, [FileKind::Image, FileKind::Portal]);
    assert_eq!(
        read(mapping).problems,
        ["the capture time has no zone; set time_zone in the mapping"]
    );
    assert_eq!(Record::read(json, None), Err(RecordError::UnknownLayout));
}

#[test]
fn invalid_mapping_error_explains_the_problem() {
    for (text, expected) in [
        ("container = ['a']", "unknown field `container`"),
        ("id = '/DataForm/TruckId'", "it starts below the root"),
        ("id = 'a[b]'", "is not a path"),
        ("id = '../a'", "is not a path"),
        ("time = 'a'\ntime_zone = 'Mars'", "\"Mars\" is unknown"),
        ("time_format = '%s'", "need the key time"),
        ("id = 'a/text()'", "is not a path"),
        ("gross_mass = 'a'", "needs the key mass_unit"),
        ("vehicle_mass = 'a'", "need the key gross_mass"),
        ("camera = true", "needs the key containers"),
        ("encoding = 'morse'", "give a code page"),
    ] {
        let error = Mapping::parse(text).unwrap_err();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn finds_numbers_in_file_names_with_any_separator() {
    let numbers_in = |name| container_numbers_in(name).join(" ");
    assert_eq!(numbers_in("20260301msku1234565.jpg"), "MSKU1234565");
    assert_eq!(
        numbers_in("MSKU 123456-5_TSTU1000019_01.tif"),
        "MSKU1234565 TSTU1000019"
    );
    assert_eq!(
        [
            numbers_in("MSKU123456.jpg"),
            numbers_in("MENU20260301.jpg"),
            numbers_in("é")
        ],
        ["", "", ""]
    );
}

#[test]
fn wildcard_matches_any_characters() {
    let hits = ["a*", "*B", "*", "a*b", "*a*b*"].map(|pattern| glob_matches(pattern, "Ab"));
    let misses = ["a", "ab*b", "*b*a*", ""].map(|pattern| glob_matches(pattern, "Ab"));
    assert_eq!((hits, misses), ([true; 5], [false; 4]));
}

#[test]
fn rejects_oversized_or_truncated_record() {
    assert_eq!(
        Record::read(&vec![b' '; RECORD_BYTES_MAX + 1], None),
        Err(RecordError::TooLarge)
    );
    for end in 0..DATA_FORM.len() {
        let read = Record::read(&DATA_FORM.as_bytes()[..end], None);
        assert!(matches!(read, Err(RecordError::Malformed(_))), "{end}: {read:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn fuzzed_record_yields_plausible_values_or_error(
        json in any::<bool>(),
        edits in prop::collection::vec((any::<prop::sample::Index>(), 0..6_usize, "[<>/\"=&;{}\\[\\]:, a1é\\x00]{0,4}"), 1..4),
    ) {
        let mut bytes: Vec<u8> = if json { r#"{"a": [[{"ContainerId": "MSKU1234565"}], 1.5, null]}"# } else { DATA_FORM }.into();
        for (at, removed, inserted) in edits {
            let at = at.index(bytes.len());
            bytes.splice(at..(at + removed).min(bytes.len()), inserted.bytes());
        }
        let mapping = Mapping::parse("containers = ['//*//ContainerId']\ntime = '//Date'").unwrap();
        let salvaged = Record::salvage(&bytes, Some(&mapping), &RecordError::UnknownLayout);
        prop_assert!(salvaged.containers.is_empty());
        if let Ok(record) = Record::read(&bytes, json.then_some(&mapping)) {
            prop_assert!(record.containers.iter().all(|number| !number.is_empty() && number.len() < bytes.len()));
            prop_assert_eq!(record.captured_at_ms.is_some(), record.problems.is_empty());
        }
    }

    #[test]
    fn fuzzed_path_is_rejected_or_selects_only_nodes_with_text(path in "[/@*.\\[\\]=!aé ']{0,12}") {
        if let Ok(path) = Path::try_from(path) {
            let root = tree::read(DATA_FORM.as_bytes()).unwrap();
            prop_assert!(path.select(&root).iter().all(|node| !node.text.is_empty()));
        }
    }
}

#[test]
fn finds_dates_in_file_names_and_ignores_serial_numbers() {
    let noon_of_2_march = Some(1_772_452_800_000);
    for name in [
        "MSKU1234565_20260301_20110501.jpg",
        "2026-03-01T10.png",
        "a 2026_03_01.tif",
        "20260301120000.jpg",
    ] {
        assert_eq!(end_of_date_in(name), noon_of_2_march, "{name}");
    }
    for name in [
        "MSKU2010011.jpg",
        "MSKU 201001 1.jpg",
        "5e20100101.jpg",
        "20261301.jpg",
        "20ééé",
    ] {
        assert_eq!(end_of_date_in(name), None, "{name}");
    }
}

#[test]
fn two_numbers_in_one_field_are_two_containers() {
    let text = "<manifest><attribute name='Container1'>MSKU1234565 / csqu 305438-3</attribute></manifest>";
    assert_eq!(
        Record::read(text.as_bytes(), None).unwrap().containers,
        ["MSKU1234565", "CSQU3054383"]
    );
}

fn read_with_mapping(text: &str, mapping: &str) -> Record {
    Record::read(text.as_bytes(), Some(&Mapping::parse(mapping).unwrap())).unwrap()
}

#[test]
fn mapping_extends_matching_built_in_layout() {
    let with_local_time = DATA_FORM.replace("12:00:00Z", "13:00:00");
    for keys in [
        "",
        "time = 'Date'\ncontainers = ['//ContainerId']",
        "time = 'At'\ntime_format = '%s'\nstaff = ['//Login']",
    ] {
        let record = read_with_mapping(&with_local_time, &format!("time_zone = 'Europe/Berlin'\n{keys}"));
        assert_eq!(
            Ok(Record {
                unmatched_paths: None,
                ..record
            }),
            Record::read(DATA_FORM.as_bytes(), None)
        );
    }
    assert_eq!(
        read_with_mapping(DATA_FORM, "alarms = ['TruckId']").alarms,
        ["TruckId 7", "ATRType B"]
    );
}

#[test]
fn path_may_include_root_and_is_unmatched_only_if_elements_are_missing() {
    let record = read_with_mapping(
        "<Scan><Result>ALERT</Result><Plate/><Tests><One>1</One></Tests><File type='x'>a.jpg</File></Scan>",
        "alarms = ['Scan/Result[.=ALERT]', 'Result[.=HIGH]', 'Reslt', 'Result[@level=1]', 'Tests']
         plates = ['Plate']
         images = ['File[@type=y]']",
    );
    assert_eq!(record.alarms, ["Result ALERT"]);
    assert_eq!(
        record.unmatched_paths.unwrap(),
        [
            "images: File[@type=y]",
            "alarms: Reslt",
            "alarms: Result[@level=1]",
            "alarms: Tests"
        ]
    );
}

#[test]
fn numbers_come_from_container_field_and_others_are_only_mentions() {
    for field in [
        "MSKU1234565 45G1",
        "MSKU123456545G1",
        "40HC msku 123.456-5",
        "No: MSKU123456-5 (empty)",
    ] {
        assert_eq!(parse_container_field(field.to_owned()), ["MSKU1234565"], "{field}");
    }
    assert_eq!(
        parse_container_field("MSKU1234565/CSQU30?4383".to_owned()),
        ["MSKU1234565", "CSQU30?4383"]
    );
    let record = read_with_mapping(
        "<a><No>ERRO</No><Note>after MSKU1234565</Note></a>",
        "containers = ['No']",
    );
    assert_eq!(
        (record.containers, record.mentioned),
        (strings(&["ERRO"]), strings(&["MSKU1234565"]))
    );
}

#[test]
fn date_falls_back_to_directory_names() {
    for path in [
        "2025/11/30/a.jpg",
        "lane 1/2025/1130/7/a.jpg",
        "202511/30/a.jpg",
        "2025-11/30/a.jpg",
        "20251130/a.jpg",
        "30.11.2025/a.jpg",
        "a_11-30-2025.jpg",
        "2025/11/a.jpg",
        "2024/1/2/a_20251130.jpg",
    ] {
        assert_eq!(end_of_date_in(path), end_of_date_in("20251130"), "{path}");
    }
    assert_eq!(end_of_date_in("01-02-2026/a.jpg"), end_of_date_in("20260201"));
    for path in ["2025/1/a.jpg", "2025/11.jpg", "MSKU2010011/1/a.jpg", "a_2011_1_2.jpg"] {
        assert_eq!(end_of_date_in(path), None, "{path}");
    }
}

#[test]
fn csv_rows_yield_plates_and_malformed_row_yields_mentioned_number() {
    let table = b"At,Unit,Plate,Mass,Result\n2026-03-01T12:00:00Z,,HH-A 1,21000,ALERT\nx,MSKU1234565\n";
    for device in ["camera = true", "gross_mass = 'Mass'\nmass_unit = 'kg'"] {
        let keys = "time = 'At'\ncontainers = ['Unit']\nplates = ['Plate']\nalarms = ['Result[.=ALERT]']";
        let mapping = Mapping::parse(&format!("{keys}\n{device}")).unwrap();
        let mut reader = LogReader::recognise(table, "a.csv", Some(&mapping)).unwrap();
        reader.push(table);
        let rows = reader.take_records(NOON_MS);
        assert_eq!(rows[0].record.plates, ["HH-A 1"]);
        assert_eq!(rows[0].record.alarms, ["Result ALERT"]);
        assert_eq!(rows[1].record.mentioned, ["MSKU1234565"]);
    }
}
