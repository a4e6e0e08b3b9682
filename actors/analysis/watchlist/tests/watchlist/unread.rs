//! Tests that a name anywhere in a file is either screened or reported as unread.

use portcullis_watchlist::{ListError, read_list, read_stored_lists};

use crate::fixtures::*;

/// Substrings that identify metadata columns and elements, which never contain a listed name.
const METADATA_FIELDS: &str = "date type updated strength category quality seen dataset";

/// Returns whether parsing `modified` fails, changes the warnings, or yields a list that contains the injected `word`.
fn is_used_or_reported(original: &[u8], modified: &[u8], word: &str) -> bool {
    let original_warnings = read_list(original).unwrap().warnings;
    read_list(modified).ok().is_none_or(|list| {
        let entries = format!("{:?}", list.entries).to_lowercase();
        list.warnings != original_warnings || entries.contains(&word.to_lowercase())
    })
}

fn is_metadata_field(field: &str) -> bool {
    let field = field.to_lowercase();
    METADATA_FIELDS
        .split(' ')
        .chain(["schema", "count<", "logicalid"])
        .any(|part| field.contains(part))
}

fn random_word(random: &mut Random) -> String {
    let letters = String::from_iter((0..8).map(|_| random.pick(&['K', 'A', 'V', 'O', 'R', 'I'])));
    format!("{letters}7")
}

#[test]
fn name_in_any_table_cell_is_used_or_reported() {
    let mut random = Random(3);
    let local = "Name,Type,Aliases,EORI,Reason,Country\nZarvenko,company,Zarvo,DE123,fraud,DE\n";
    for (text, separator) in [
        (local, ','),
        (UK_CSV, ','),
        (US_CSV, ','),
        (EU_CSV, ';'),
        (OPEN_SANCTIONS, ','),
    ] {
        let mut reader = csv::ReaderBuilder::new();
        let reader = reader.has_headers(false).flexible(true).delimiter(separator as u8);
        let records = reader.from_reader(text.as_bytes()).into_records();
        let rows = Vec::from_iter(records.map(|row| Vec::from_iter(row.unwrap().iter().map(str::to_owned))));
        let header_row = usize::from(text == UK_CSV);
        let width = rows[header_row].len();
        // Inject into each existing column, then into an extra column with an unknown, duplicate or empty header.
        let extra_columns =
            ["Owner", "Other spellings", "", &rows[header_row][width / 2], "Name"].map(|title| (width, title));
        let targets = rows[header_row]
            .iter()
            .map(String::as_str)
            .enumerate()
            .chain(extra_columns);
        for (column, title) in targets.filter(|(_, title)| !is_metadata_field(title)) {
            let (word, mut modified) = (random_word(&mut random), rows.clone());
            if column == width {
                modified[header_row..]
                    .iter_mut()
                    .for_each(|row| row.push(String::new()));
                modified[header_row][column] = title.to_owned();
            }
            modified[header_row + 1 + random.below(rows.len() - header_row - 1)][column].clone_from(&word);
            let lines = modified.iter().map(|row| {
                let cells = row.iter().map(|cell| format!("\"{}\"", cell.replace('"', "\"\"")));
                Vec::from_iter(cells).join(&separator.to_string()) + "\n"
            });
            let csv = String::from_iter(lines);
            assert!(
                is_used_or_reported(text.as_bytes(), csv.as_bytes(), &word),
                "{title}: {csv}"
            );
            if text == local {
                let sheet = Vec::from_iter(modified.iter().map(|row| row.join(","))).join("\n");
                assert!(
                    is_used_or_reported(&workbook(&[local]), &workbook(&[&sheet]), &word),
                    "{sheet}"
                );
            }
        }
    }
    for modified in [
        workbook(&["Kavori\nName\nZarvenko"]),
        workbook(&["Name\nZarvenko,Kavori"]),
        b"Kavori\nName\nZarvenko\n".to_vec(),
    ] {
        assert!(is_used_or_reported(b"Name\nZarvenko\n", &modified, "Kavori"));
    }
}

#[test]
fn name_in_unknown_or_repeated_element_is_used_or_reported() {
    let mut random = Random(5);
    for text in [OFAC_XML, UN_XML, EU_XML, UK_XML] {
        for (offset, _) in text.match_indices("</") {
            let (word, end) = (random_word(&mut random), offset + text[offset..].find('>').unwrap() + 1);
            let name = &text[offset + 2..end - 1];
            let mut injections = vec![(offset, "Other")];
            injections
                .extend((name.to_lowercase().contains("name") && !is_metadata_field(name)).then_some((end, name)));
            for (offset, name) in injections {
                let modified = format!("{}<{name}>{word}</{name}>{}", &text[..offset], &text[offset..]);
                assert!(
                    is_used_or_reported(text.as_bytes(), modified.as_bytes(), &word),
                    "{modified}"
                );
            }
        }
    }
}

#[test]
fn unread_names_are_refused_unless_the_list_is_already_stored() {
    for text in [
        "Name,Other spellings\nZarvenko,Sarwenko\n",
        "Name,Name 2\nZarvenko,Shipping\n",
        "Name,A.K.A. (Russian)\nZarvenko,Зарвенко\n",
        "Designee,Passport\nMirko Tolvane,X1234567\n",
        "Unique ID,Name 6,Name 1,IMO number\nEXA3,,,9000003\n",
    ] {
        assert!(
            matches!(read_list(text.as_bytes()), Err(ListError::UnreadNames(_))),
            "{text}"
        );
        let stored = read_stored_lists(&[("list.csv", text.as_bytes())]).unwrap();
        assert!(stored[0].1.entries.len() == 1 && !stored[0].1.warnings.is_empty());
    }
    let short_rows = b"source,programs,name,alt_names\nExample,ALPHA,Zarvenko\n";
    assert_eq!(
        read_stored_lists(&[("list.csv", short_rows)]).unwrap()[0]
            .1
            .name_count(),
        1
    );
    for text in [
        "EORI,Comment\nDE123,undervaluation\n",
        "Name,Alias 1,Alias 2,List name\nZarvenko,Zarvo,Brellik,local\n",
    ] {
        assert!(read_list(text.as_bytes()).is_ok(), "{text}");
    }
}
