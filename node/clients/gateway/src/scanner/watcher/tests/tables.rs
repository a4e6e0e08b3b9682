//! Workbooks and archives of tickets in a watched folder.

#[path = "../../../../../../../actors/formats/documents/src/table/test_workbook.rs"]
mod test_workbook;

use self::test_workbook::workbook;
use super::*;

const SCALE: &str = "time = 'Time'\ntime_zone = 'UTC'\ngross_mass = 'Gross'\nmass_unit = 'kg'";
const NOON_MS: u64 = 1_772_366_400_000;

/// Builds a workbook for the sample mapping, with date and time cells, a total and a sheet of notes.
fn tickets(count: u32) -> Vec<u8> {
    let text = |text: &str| format!("<c t='inlineStr'><is><t>{text}</t></is></c>");
    let header = ["Ticket", "Date", "Time", "Gross (kg)", "Container", "Vehicle (kg)"]
        .map(text)
        .concat();
    let rows = String::from_iter((1..=count).map(|ticket| {
        let time = f64::from(13 * 3600 + 10 * ticket) / 86_400.0;
        format!(
            "<row><c><v>{ticket}</v></c><c s='1'><v>46082</v></c><c s='1'><v>{time}</v></c><c><v>29900</v></c></row>"
        )
    }));
    let total = format!("<row>{}<c/><c/><c><v>{}</v></c></row>", text("Total"), 29_900 * count);
    workbook(&[
        &format!("<row r='3'>{header}</row>{rows}{total}"),
        &format!("<row>{}</row>", text("Notes")),
    ])
}

#[test]
fn a_workbook_that_is_saved_again_delivers_each_ticket_once() {
    let mut fixture = Fixture::new(MAPPING, 0);
    for count in 1..=2 {
        fs::write(fixture.scanner.folder.join("day.xlsx"), tickets(count)).unwrap();
        assert_eq!(fixture.poll()[0].name(), format!("day.xlsx:{}", 3 + count));
        let [record] = fixture.deliver().try_into().unwrap();
        assert_eq!(
            (record.captured_at_ms, record.problems.len()),
            (NOON_MS + u64::from(count) * 10_000, 0)
        );
        assert!(
            record
                .files
                .iter()
                .any(|file| file.content[..] == br#"{"gross_kg":29900}"#[..])
        );
    }
    fixture.restart();
    assert!(fixture.poll().is_empty() && fixture.folder.unread_to_report == 0);
}

#[test]
fn a_partly_written_workbook_is_reported_and_read_when_complete() {
    let (mut fixture, bytes) = (Fixture::new(MAPPING, 0), tickets(2));
    fixture.append("day.xlsx", &bytes[..500]);
    assert!(fixture.poll().is_empty() && fixture.folder.unread_to_report == 1);
    fixture.append("day.xlsx", &bytes[500..]);
    assert_eq!(fixture.deliver().len(), 2);
}

#[test]
fn an_archive_that_is_still_being_copied_is_left_out_in_any_order() {
    let (old, recent) = ("2020-01-01 10:00:00,20000\n", "2026-03-01 12:00:01,29900\n");
    for rows in [old.repeat(3_000) + recent, recent.to_owned() + &old.repeat(3_000)] {
        let mut fixture = Fixture::new(SCALE, NOON_MS);
        fixture.append("all.csv", "Time,Gross\n");
        fixture.poll();
        fixture.append("all.csv", rows);
        assert_eq!(fixture.deliver().len(), 1);
        fixture.append("all.csv", "2001-01-01 00:00:00,31000\n");
        assert_eq!(fixture.deliver().len(), 1, "a truck after a reset of the clock");
    }
}
