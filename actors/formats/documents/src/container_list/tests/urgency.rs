use jiff::tz::{TimeZone, offset};
use portcullis_domain::finding::FindingCode;

use crate::container_list::{ListEntry, read};

fn entry(headers: &str, rows: &[&str]) -> ListEntry {
    let rows = String::from_iter(rows.iter().map(|cells| format!("MSKU1234565;{cells}\n")));
    let list = read(format!("Container;{headers}\n{rows}").as_bytes(), || [0; 16]).unwrap();
    assert_eq!(list.findings, [], "{headers}");
    list.rows.into_iter().next().unwrap()
}

/// Returns the deadline in UTC, for a port that is two hours ahead of it.
fn deadline(entry: &ListEntry) -> Option<String> {
    let at = entry.urgency.due_at(&TimeZone::fixed(offset(2)))?;
    Some(jiff::Timestamp::from_millisecond(at.0 as i64).unwrap().to_string())
}

#[test]
fn priority_and_deadline_are_read_in_every_language() {
    for headers in [
        "Priority;Appointment",
        "Prio;Deadline",
        "PRIORITY;Due",
        "Priorité;Rendez-vous",
        "Prioridad;Fecha límite",
        "Prioridade;Agendamento",
        "Priorität;Abholtermin",
        "الأولوية;الموعد النهائي",
    ] {
        let entry = entry(headers, &["5;13/03/2027 14:30"]);
        assert_eq!(entry.urgency.priority, Some(5), "{headers}");
        assert_eq!(deadline(&entry).unwrap(), "2027-03-13T12:30:00Z", "{headers}");
        assert_eq!(entry.container.unwrap().findings, []);
    }
}

#[test]
fn a_deadline_is_local_unless_it_has_an_offset_and_a_date_lasts_all_day() {
    for (cell, expected) in [
        ("2027-03-01T14:30Z", "2027-03-01T14:30:00Z"),
        ("2027-03-01 14:30-05:00", "2027-03-01T19:30:00Z"),
        ("2027-03-01 00h00", "2027-02-28T22:00:00Z"),
        ("2027-03-01", "2027-03-01T22:00:00Z"),
        ("46447.5", "2027-03-01T10:00:00Z"),
    ] {
        assert_eq!(deadline(&entry("Due", &[cell])).unwrap(), expected, "{cell}");
    }
}

#[test]
fn the_highest_priority_and_earliest_deadline_of_a_container_count() {
    let rows = ["tea;7;2027-03-01 12:00;2027-03-01 11:00Z", "rice;2;2027-03-02 08:00;"];
    let entry = entry("Goods;Priority;Appointment;Deadline", &rows);
    assert_eq!(entry.urgency.priority, Some(7));
    assert_eq!(deadline(&entry).unwrap(), "2027-03-01T10:00:00Z");
}

#[test]
fn a_bad_cell_names_its_column_and_cause_and_does_not_stop_the_container() {
    for (header, cell, cause) in [
        ("Priority", "urgent", "a whole number from 0 to 255"),
        ("Priority", "256", "a whole number from 0 to 255"),
        ("Priority", "-1", "a whole number from 0 to 255"),
        ("Appointment", "14:30", "a date such as"),
        ("Appointment", "01/03/2027 14:30", "whether day or month comes first"),
    ] {
        let entry = entry(header, &[cell]);
        assert_eq!(entry.urgency, Default::default(), "{cell}");
        let findings = entry.container.unwrap().findings;
        let [finding] = &findings[..] else {
            panic!("{cell}: {findings:?}")
        };
        assert_eq!(
            (finding.code, finding.field.as_str()),
            (FindingCode::ValueUnreadable, header)
        );
        assert!(finding.detail.contains(cause), "{finding:?}");
    }
}
