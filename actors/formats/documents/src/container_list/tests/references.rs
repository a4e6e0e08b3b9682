//! Tests that every identifier in a list is screened for its container, and that personal identifiers stay out of the
//! decision log.

use portcullis_domain::routing::REFERENCES_MAX;

use super::layouts::{A, B, HEADER, ROW, containers, has_unread_text, parties, sheet};
use super::*;
use crate::table::test_workbook::workbook_with_parts;
use crate::test_identifiers::{self, is_screened};

#[test]
fn references_exclude_parsed_stored_and_personal_values() {
    let container = containers(format!(
        "List JOB77001\nTel:|5550199\nContainer|B/L|Seal|HS|Weight|Date|Booking|Phone|Plate|Remarks|Importer|Vessel|IMO|Call sign\n\
         {A}|EXL2600124|EX100231|690721|12000.55|2027-03-01|BK-445566|5550123|AB123CD|7700000016|GB123456789|STAR|9074729|OXAB2\n\
         Total||||12000.55"
    )).remove(0);
    let details = &container.manifest.routing.details;
    assert_eq!(
        details.references,
        ["445566", "9074729", "BK445566", "JOB77001", "LISTJOB77001"]
    );
    assert_eq!(details.vessels, ["9074729", "OXAB2", "STAR"]);
    let values = Vec::from_iter(parties(&container).into_iter().map(|party| party.1));
    assert_eq!(values, ["GB123456789", "5550123", "5550199", "7700000016", "AB123CD"]);
    assert!(!has_unread_text(&container));
}

#[test]
fn identifiers_are_flagged_unread_only_above_the_limit() {
    for (header, count, expect_unread) in [
        ("Booking", REFERENCES_MAX, false),
        ("Booking", REFERENCES_MAX + 1, true),
        ("Other", 900, false),
    ] {
        let rows = String::from_iter((0..count).map(|index| format!("{A},X{index:06}\n")));
        let container = containers(format!("Container,{header}\n{rows}")).remove(0);
        assert_eq!(
            (has_unread_text(&container), container.manifest.check()),
            (expect_unread, Ok(()))
        );
        assert!(is_screened(&container, "X000899"));
    }
}

proptest! {
    #![proptest_config(test_identifiers::config())]

    /// Puts an identifier into each cell in turn. Line 0 is a title, line 3 lies between the two containers, and line 5
    /// is a footer. Line 6 is on a second sheet, and line 7 on a hidden third sheet.
    #[test]
    fn an_identifier_in_any_cell_is_screened(values in test_identifiers::values()) {
        let (blank, header) = ("|".repeat(32), format!("{HEADER}|Booking|Date|Phone|Stowage"));
        let rows = [A, B].map(|id| format!("{id}{ROW}||||"));
        for (line, column) in (0..8).flat_map(|line| (0..33).map(move |column| (line, column))) {
            for value in &values {
                let mut lines = [&blank, &header, &rows[0], &blank, &rows[1], &blank, &blank, &blank].map(String::clone);
                let mut cells = Vec::from_iter(lines[line].split('|'));
                cells[column] = value;
                lines[line] = cells.join("|");
                let bytes = match line > 5 {
                    true => workbook_with_parts(&[&lines[..6].join("\n"), &lines[6], &lines[7]].map(|text| sheet(text, &[])), &[3], &[]),
                    false => lines.join("\n").into_bytes(),
                };
                let Ok(list) = read(&bytes, || [0; 16]) else {
                    prop_assert!(column == 0 || line == 1, "line {line}, column {column}");
                    continue;
                };
                // In the container column, the identifier yields its own entry: either a container or a rejected row.
                if column == 0 && (2..6).contains(&line) {
                    prop_assert!(list.rows.iter().any(|row| row.line == line as u64 + 1));
                    continue;
                }
                for row in list.rows.iter().filter(|row| !matches!((line, row.line), (2 | 3, 5) | (4 | 5, 3))) {
                    let Ok(container) = &row.container else { prop_assert_eq!((line, column), (1, 0)); continue; };
                    let is_parsed = container.manifest.goods.iter().any(|item| {
                        item.commodity_code.strip_prefix('0') == Some(value) || item.packages.is_some_and(|count| count.to_string() == *value)
                    });
                    prop_assert!(is_parsed || is_screened(container, value), "{value} in line {line}, column {column}");
                }
            }
        }
    }
}
