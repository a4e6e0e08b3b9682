use portcullis_detectors::DeclaredContainer;
use portcullis_detectors::radiography::ImageScoring;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::Manifest;
use portcullis_test_support::read_external_xz;
use proptest::prelude::*;

use super::*;
use crate::recording::Recording;
use crate::{device_file, sensor_evidence, with_sample_numbers};

const WEIGHBRIDGE_MAPPING: &str =
    "time = 'time'\ntime_zone = 'UTC'\ncontainers = ['box*']\ngross_mass = 'Größe (kg)'\nmass_unit = 'kg'\n";
const TICKETS: &str = "Tickets\n\nTIME;Box;größe (KG);Note\n2026-03-01 12:00;MSKU1234565;31000,4;\"a;\n\"\"b\"\"\"\n;;;\n\
                       2026-03-01 12:02;NOREAD;24 500;\n";
const NOON: &str = "2026-03-01T12:00:00Z";

fn unix_ms(time: &str) -> u64 {
    time.parse::<jiff::Timestamp>().unwrap().as_millisecond() as u64
}

fn read_in_chunks(bytes: &[u8], name: &str, mapping: &str, modified: &str, chunk: usize) -> Option<Vec<LogRecord>> {
    let mut reader = LogReader::recognise(bytes, name, Some(&Mapping::parse(mapping).unwrap()))?;
    bytes.chunks(chunk).for_each(|chunk| reader.push(chunk));
    Some(
        [
            reader.take_records(unix_ms(modified)),
            reader.unfinished_records(unix_ms(modified)),
        ]
        .concat(),
    )
}

fn read(bytes: impl AsRef<[u8]>, mapping: &str) -> Vec<LogRecord> {
    read_in_chunks(bytes.as_ref(), "log", mapping, NOON, 7).unwrap()
}

fn pass_lines(time: &str, tag: &str) -> String {
    format!(
        "GB,400,400,400,400,{time}.000\r\nGS,80,81,79,78,{time}.200\r\n{tag},82,80,77,80,{time}.400\r\nGX,1,0,0,0,{time}.600\r\n"
    )
}

fn evidence(pass: &LogRecord) -> Evidence {
    let readings = Recording::read(&pass.files()[0].content).unwrap().into_readings();
    let declared = DeclaredContainer {
        manifest: &Manifest::default(),
        equipment: &EquipmentId::new("MSKU1234565").unwrap(),
    };
    sensor_evidence(
        Modality::Radiation,
        with_sample_numbers(&readings),
        declared,
        &ImageScoring::default(),
        Timestamp(1),
    )
    .unwrap()
}

fn codes(pass: &LogRecord) -> Vec<FindingCode> {
    evidence(pass).findings.iter().map(|item| item.finding.code).collect()
}

/// Returns the content of the record's normalised file or, if there is none, its problems.
fn measurement_or_problems(record: &Record) -> String {
    match record.measurements.first() {
        Some(file) => String::from_utf8(file.content.clone()).unwrap(),
        None => record.problems.join("; "),
    }
}

#[test]
fn findings_match_recorded_alarms_with_or_without_dates() {
    for (name, date, has_alarm) in [("S2-C0-NONE", "2016-05-31", false), ("S2-C3-NORM2", "2016-06-01", true)] {
        let Some(text) = read_external_xz(&format!("portal-rapiscan/{name}.csv.xz")) else {
            return;
        };
        let passes = read(&text, "");
        let undated = text
            .replace(&format!("{date} "), "")
            .replace(" -07", "")
            .replace(':', "-");
        let undated = format!("SG1,002000,000050,05,10,04.0,P,00-00-00.000\r\n{undated}");
        let undated = read_in_chunks(undated.as_bytes(), date, "time_zone = 'America/Los_Angeles'", NOON, 999).unwrap();
        assert_eq!((passes.len(), undated.len()), (25, 25));
        for (pass, undated) in passes.iter().zip(undated) {
            assert!(pass.files()[0] == undated.files()[0], "line {}", pass.line);
            assert_eq!(
                (!pass.record.alarms.is_empty(), pass.record.problems.len()),
                (has_alarm, 0)
            );
            let (mut found, evidence) = (codes(pass), evidence(pass));
            found.retain(|code| *code != FindingCode::BackgroundSuppressed);
            let expected = [FindingCode::GammaAlarm, FindingCode::GammaUnexplained];
            assert_eq!(
                found,
                if has_alarm { &expected[..] } else { &[] },
                "{:?}",
                evidence.findings
            );
            assert_eq!(evidence.final_step().unwrap().ability, DetectionCapability::Clear);
        }
    }
}

#[test]
fn preserves_counts_and_distinguishes_neutron_source_from_rounded_background() {
    for (neutrons, per_second, has_alarm) in [("NS,1,1,0,1", 3, false), ("NA,12,14,16,18", 60, true)] {
        let lines_of_one_second = format!("{neutrons},10:00:01\n{}", "GS,70,70,70,70,10:00:01\n".repeat(5));
        let text = format!(
            "NB,0,0,0,0,10:00:00\nGB,350,350,350,350,10:00:00\n{}GX\n",
            lines_of_one_second.repeat(8)
        );
        let pass = &read(text, "")[0];
        let samples = Recording::read(&pass.files()[0].content).unwrap().samples;
        let total: u64 = samples
            .iter()
            .flat_map(|sample| &sample.detectors)
            .map(|detector| detector.counts)
            .sum();
        assert_eq!(total, 8 * (1400 + per_second));
        assert_eq!(
            codes(pass),
            Vec::from_iter(has_alarm.then_some(FindingCode::NeutronAlarm))
        );
        assert_eq!(pass.record.alarms == ["the portal's neutron alarm"], has_alarm);
    }
}

#[test]
fn infers_dates_across_midnight_and_end_of_daylight_saving() {
    let midnight = (
        ["23-59-50", "00-00-10"],
        ["2026-03-01T22:59:50.2Z", "2026-03-01T23:00:10.2Z"],
    );
    let autumn = (
        ["02-59-00", "02-01-00"],
        ["2026-10-25T00:59:00.2Z", "2026-10-25T01:01:00.2Z"],
    );
    for (name, modified, (times, expected)) in [
        ("L1_2026-03-01.txt", "2026-09-09T00:00Z", midnight),
        ("L1_2026-03-02.txt", "2026-03-01T23:01Z", midnight),
        ("today.txt", "2026-03-01T22:58Z", midnight),
        ("today.txt", "2026-03-02T15:00Z", midnight),
        ("20261025.txt", "2026-12-01T00:00Z", autumn),
    ] {
        let text = times.map(|time| pass_lines(time, "GS")).concat();
        let passes = read_in_chunks(text.as_bytes(), name, "time_zone = 'Europe/Berlin'", modified, 9).unwrap();
        let found = Vec::from_iter(passes.iter().map(|pass| pass.record.captured_at_ms.unwrap()));
        assert_eq!(found, expected.map(unix_ms), "{name} {modified}");
    }
}

#[test]
fn truncated_pass_keeps_its_alarm_and_id() {
    let text = pass_lines("10-00-00", "GA");
    let whole = read(&text, "").remove(0).record;
    for end in text.find("GA").unwrap() + 2..text.len() {
        for (rest, count) in [(String::new(), 1), (pass_lines("10-05-00", "GS"), 2)] {
            let passes = read(format!("{}{rest}", &text[..end]), "");
            assert_eq!(passes.len(), count, "{end}");
            assert_eq!(
                (&passes[0].record.id, &passes[0].record.alarms),
                (&whole.id, &whole.alarms),
                "{end}"
            );
        }
    }
    assert_eq!(read(text.replace("\r\nGA", "GA"), "")[0].record.alarms, whole.alarms);
}

#[test]
fn a_pass_that_never_ends_is_delivered_in_parts() {
    let text =
        String::from_iter((0..800).map(|index| format!("GA,9,9,9,9,10:{:02}:{:02}\n", index / 300, index / 5 % 60)));
    let mut reader = LogReader::recognise(text.as_bytes(), "log", None).unwrap();
    reader.push(text.as_bytes());
    let parts = reader.take_records(unix_ms(NOON));
    assert!(parts.len() == 2 && parts.iter().all(|part| part.record.alarms.len() == 1));
    assert!(reader.assumes_utc());
    assert_eq!(
        (parts[1].record.span.before_ms, parts[1].record.span.after_ms),
        (72_000, 71_000)
    );
}

#[test]
fn a_table_is_read_in_any_encoding_and_with_any_separator() {
    let utf16 = || [0xfeff].into_iter().chain(TICKETS.encode_utf16());
    let variants: [Vec<u8>; 9] = [
        TICKETS.into(),
        TICKETS.trim_end().into(),
        format!("\u{feff}{}", TICKETS.replace('\n', "\r\n")).into(),
        TICKETS.replace('\n', "\r").replace(';', "\t").into(),
        TICKETS.replace(',', ".").replace(';', ", ").into(),
        TICKETS.replace(';', "|").into(),
        TICKETS.chars().map(|latin| latin as u8).collect(),
        utf16().flat_map(u16::to_le_bytes).collect(),
        utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for bytes in variants {
        let rows = read(bytes, WEIGHBRIDGE_MAPPING);
        let found = rows.iter().map(|row| {
            format!(
                "{} {:?} {}",
                row.line,
                row.record.containers,
                measurement_or_problems(&row.record)
            )
        });
        assert_eq!(
            Vec::from_iter(found),
            [r#"4 ["MSKU1234565"] {"gross_kg":31000}"#, r#"7 [] {"gross_kg":24500}"#]
        );
        assert_eq!(rows[0].record.captured_at_ms, Some(unix_ms(NOON)));
    }
}

#[test]
fn mass_is_parsed_or_rejected_without_affecting_next_row() {
    for (cell, setting, expected) in [
        ("24.500", "", "is ambiguous"),
        ("24,500", "", "is ambiguous"),
        ("24.500", "decimal_mark = ','", ":24500}"),
        ("24.500", "decimal_mark = '.'", "not between 1 and 200 t"),
        ("24,5 t", "", ":24500}"),
        ("54013 LBS", "", ":24500}"),
        ("-24500", "", "not between"),
        ("NaN", "", "not a number"),
        ("", "", "no gross mass"),
        ("24;500", "", "has 4 values"),
        ("\"24500", "", "within quotes"),
    ] {
        let rows = read(
            format!("time;box;Größe (kg)\n{NOON};;{cell}\n{NOON};;30000\n"),
            &format!("{WEIGHBRIDGE_MAPPING}{setting}"),
        );
        assert!(
            measurement_or_problems(&rows[0].record).contains(expected),
            "{cell}: {rows:?}"
        );
        assert_eq!(measurement_or_problems(&rows[1].record), r#"{"gross_kg":30000}"#);
    }
}

#[test]
fn row_ids_are_unique_and_stable_across_corrections() {
    let rows = |kg: u32| {
        read(
            format!("no,time,box,Größe (kg)\n7,{NOON},,{kg}\n7,{NOON},,9000\n"),
            &format!("{WEIGHBRIDGE_MAPPING}id = 'no'"),
        )
    };
    let (before, after) = (rows(30_000), rows(31_000));
    assert!(before[0].record.id == after[0].record.id && before[0].digest() != after[0].digest());
    assert_ne!(before[0].record.id, before[1].record.id);
}

#[test]
fn camera_records_normalise_identically_from_csv_xml_and_json() {
    let text = "camera = true\ntime = '//at'\ncontainers = ['//no']";
    let document = |document: String| Record::read(document.as_bytes(), Some(&Mapping::parse(text).unwrap())).unwrap();
    for (number, expected) in [
        ("msku 123456-5", r#"{"numbers":["MSKU1234565"]}"#),
        ("NO READ", r#"{"numbers":[]}"#),
    ] {
        let records = [
            read(format!("at,no\n{NOON},{number}\n"), text).remove(0).record,
            document(format!("<r><at>{NOON}</at><no>{number}</no></r>")),
            document(format!(r#"{{"at": "{NOON}", "no": "{number}"}}"#)),
        ];
        assert_eq!(records.each_ref().map(measurement_or_problems), [expected; 3]);
    }
    let list = document(format!(
        r#"{{"reads": [{{"at": "{NOON}"}}, {{"at": "2026-03-01T13:00Z"}}]}}"#
    ));
    assert!(measurement_or_problems(&list).contains("several times"));
}

#[test]
fn time_without_seconds_stands_for_its_minute() {
    for (time, format, after_ms) in [
        ("2026-03-01 12:00", "", 60_000),
        ("2026-03-01T12:00+01:00", "", 60_000),
        ("2026-03-01 12:00:00", "", 0),
        ("12:00 PM 03/01/26", "time_format = '%I:%M %p %m/%d/%y'", 60_000),
        ("01.03.26 12:00:00", "time_format = '%d.%m.%y %T'", 0),
        ("1772366400", "time_format = '%s'", 0),
    ] {
        let rows = read(
            format!("time;box;Größe (kg)\n{time};;30000\n"),
            &format!("{WEIGHBRIDGE_MAPPING}{format}"),
        );
        assert_eq!(
            (rows[0].record.span.after_ms, rows[0].record.problems.len()),
            (after_ms, 0),
            "{time}"
        );
    }
}

#[test]
fn unreadable_vehicle_mass_keeps_the_gross_mass_and_totals_are_skipped() {
    let text = format!(
        "firm;time;box;Größe (kg);tare\nTotal SA;{NOON};;39900;14000 kg KEYED\nTOTAL;;;39900;14000\n;Grand total:;;39900\n"
    );
    let mut rows = read(text, &format!("{WEIGHBRIDGE_MAPPING}vehicle_mass = 'tare'"));
    assert_eq!(rows.len(), 1);
    assert_eq!(measurement_or_problems(&rows[0].record), r#"{"gross_kg":39900}"#);
    assert!(rows[0].record.problems[0].starts_with("the vehicle mass is not a number"));
    let digest = rows[0].digest();
    rows[0].record.measurements.clear();
    assert_eq!(rows[0].digest(), digest);
}

#[test]
fn number_in_several_fields_is_one_container() {
    for (cells, expected) in [
        ("TSTU,5600011,,", "TSTU5600011"),
        ("TST,U,560001,1", "TSTU5600011"),
        ("TSTU,5600011,TSTU,56000?7", "TSTU5600011 TSTU56000?7"),
        ("TSTU5600011,TSTU5600011,NOREAD,", "TSTU5600011 NOREAD"),
    ] {
        let rows = read(
            format!("at,a,b,c,d\n{NOON},{cells}\n"),
            "camera = true\ntime = 'at'\ncontainers = ['a', 'b', 'c', 'd']",
        );
        assert_eq!(rows[0].record.containers.join(" "), expected);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn fuzzed_log_yields_same_valid_records_for_any_chunk_size(
        is_table in any::<bool>(),
        chunk_size in 1..40_usize,
        edits in prop::collection::vec((any::<prop::sample::Index>(), 0..6_usize, "[-+,;:.\"\r\n GANXZTe0-9é\\x00]{0,5}"), 1..6),
    ) {
        let portal = pass_lines("23-59-59", "GA") + &pass_lines("9999-12-30 00:00:09", "NA");
        let mut bytes: Vec<u8> = if is_table { TICKETS.into() } else { portal.into() };
        for (at, removed, inserted) in edits {
            let at = at.index(bytes.len());
            bytes.splice(at..(at + removed).min(bytes.len()), inserted.bytes());
        }
        let records = read_in_chunks(&bytes, "log", WEIGHBRIDGE_MAPPING, NOON, chunk_size);
        prop_assert_eq!(&records, &read_in_chunks(&bytes, "log", WEIGHBRIDGE_MAPPING, NOON, bytes.len()));
        for entry in records.unwrap_or_default() {
            let is_reported = !entry.record.problems.is_empty() || !entry.record.alarms.is_empty();
            let is_readable = match entry.record.measurements.first() {
                Some(file) => device_file::read(file.kind, &file.content).is_ok(),
                None => Recording::read(&entry.files()[0].content).is_ok(),
            };
            prop_assert!(is_readable || is_reported, "{:?}", entry);
        }
    }
}

const SCALE: &str = "id = 'Ticket'\ntime = 'Time'\ntime_zone = 'UTC'\ncontainers = ['Container']\nplates = ['Plate']\n\
                     gross_mass = 'Gross'\nmass_unit = 'kg'\n";

#[test]
fn totals_are_skipped_in_any_language_and_trucks_never() {
    for (last_rows, trucks) in [
        ("TOTAL;;;;60900;", 0),
        ("Yhteensä;;;;60900;", 0),
        (";;;;60,9 t", 0),
        ("المجموع;;;;٦٠٩٠٠;", 0),
        ("Total (2);2026-03-01 18:00;;;60900;", 0),
        ("Total;;;;99000;", 0),
        (
            "Razem;;;;60900;\n3;;;;20000;\n4;;;;21000;\nRazem;;;;41000;\nRazem;;;;101900;",
            2,
        ),
        ("3;;;;150000;\n3;2026-03-01 18:00;;;210900;", 1),
        ("Razem;;;;60900;\n3;;;;20000;\nRazem;;;;20000;\nRazem;;;;80900;", 1),
        ("3;;;;60900;", 1),
        (";2026-03-01 12:09;;;60900;Total", 1),
        (";1?:09;;;60900;Total", 1),
        ("Total;;TSTU5600011;;60900;", 1),
        (";;;SUM 123;60900;", 1),
        (";;;;25000;Total SA", 1),
        (";;;;31000;", 1),
    ] {
        let text = format!("Ticket;Time;Container;Plate;Gross;Firm\n1;{NOON};;;29900;\n2;{NOON};;;31000;\n{last_rows}");
        assert_eq!(read(text, SCALE).len(), 2 + trucks, "{last_rows}");
    }
}

#[test]
fn a_voided_ticket_has_no_weighing() {
    let mapping = format!("{SCALE}voided = ['Status[.=VOID]']");
    let rows = ["41200,VOID", "29900,OK", "29800,"].map(|cells| format!("1,2026-03-01 12:00:00,,X1,{cells}\n"));
    let records = read(
        format!("Ticket,Time,Container,Plate,Gross,Status\n{}", rows.concat()),
        &mapping,
    );
    let results = Vec::from_iter(records.iter().map(|item| measurement_or_problems(&item.record)));
    assert!(results[0].contains("voided"), "{results:?}");
    assert_eq!(results[1..], [r#"{"gross_kg":29900}"#, r#"{"gross_kg":29800}"#]);
}

#[test]
fn one_mapping_reads_tickets_in_every_language() {
    for text in [
        "N° de ticket;Date et heure;N° Conteneur;Immatriculation;Poids brut (kg)\n1;1 mars 2026 12h00;TSTU5600011;X1;29 900",
        "Boleta;Fecha y hora;Contenedor;Placa;Peso bruto\n1;1 de marzo de 2026 12:00;TSTU5600011;X1;29,9 toneladas",
        "Talão;Data/Hora;Contêiner;Matrícula;Bruto\n1;01-mar-2026 12:00;TSTU5600011;X1;29900 quilos",
        "Wiegeschein-Nr.;Zeit;Container;Kennzeichen;Brutto\n1;1. März 2026 12:00;TSTU5600011;X1;29900",
        "رقم التذكرة;الوقت;رقم الحاوية;رقم اللوحة;الوزن القائم\n١;٢٠٢٦/٠٣/٠١ ١٢:٠٠ م;TSTU٥٦٠٠٠١١;X1;٢٩٬٩٠٠ كغ",
    ] {
        let record = read(text, SCALE).remove(0).record;
        assert_eq!(measurement_or_problems(&record), r#"{"gross_kg":29900}"#, "{text}");
        assert_eq!(
            (record.captured_at_ms, record.span.after_ms),
            (Some(unix_ms(NOON)), 60_000),
            "{text}"
        );
        assert_eq!(
            [record.containers, record.plates].concat(),
            ["TSTU5600011", "X1"],
            "{text}"
        );
    }
    for masses in ["Brut (lb)", "Brut;Poids brut", "Poids net"] {
        let header = format!("Ticket;Heure;Conteneur;{masses}\n");
        assert_eq!(read_in_chunks(header.as_bytes(), "log", SCALE, NOON, 7), None);
    }
}

#[test]
fn ambiguous_ticket_date_needs_the_date_order() {
    let record = |date: &str, setting: &str| {
        read(
            format!("Ticket;Time;Container;Gross\n1;{date} 12:00;;29900\n"),
            &format!("{SCALE}{setting}"),
        )
        .remove(0)
        .record
    };
    for (date, setting) in [
        ("01/03/2026", "date_order = 'day-first'"),
        ("3/1/26", "date_order = 'month-first'"),
    ] {
        assert_eq!(record(date, setting).captured_at_ms, Some(unix_ms(NOON)));
    }
    assert!(record("01/03/2026", "").problems[0].contains("set date_order"));
    assert_eq!(record("26/03/01", "").captured_at_ms, None);
    for setting in ["date_order = 'dmy'", "date_order = 'day-first'\ntime_format = '%s'"] {
        assert!(
            Mapping::parse(&format!("{SCALE}{setting}"))
                .unwrap_err()
                .starts_with("date_order")
        );
    }
}
