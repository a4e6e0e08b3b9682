//! Merges the tables that a command prints into one CSV document (RFC 4180).

use std::cell::RefCell;

/// A function that quotes a field and prevents spreadsheet formula injection.
pub type Escape = fn(&str) -> String;

/// The rows collected so far. Columns with the same title are merged across tables.
#[derive(Default)]
struct Sheet {
    titles: Vec<String>,
    rows: Vec<Vec<String>>,
}

thread_local! {
    // `Layout::table` adds its rows here. `Layout` is `Copy`, so it cannot accumulate the rows itself.
    static SHEET: RefCell<Sheet> = RefCell::default();
}

/// Adds a table to the document that [`collect`] is building.
pub(crate) fn add_table(titles: &[&str], rows: Vec<Vec<String>>) {
    SHEET.with_borrow_mut(|sheet| {
        let mut column_indices = Vec::new();
        for title in titles {
            let title = title.to_lowercase().replace(' ', "_");
            let existing = sheet.titles.iter().position(|existing| *existing == title);
            column_indices.push(existing.unwrap_or(sheet.titles.len()));
            sheet.titles.extend(existing.is_none().then_some(title));
        }
        for row in rows {
            let mut cells = vec![String::new(); sheet.titles.len()];
            column_indices
                .iter()
                .zip(row)
                .for_each(|(index, cell)| cells[*index] = cell);
            sheet.rows.push(cells);
        }
    });
}

/// Runs `print`. Returns the tables that it added, as CSV, and the text that it returned.
pub(crate) fn collect(escape: Escape, print: impl FnOnce() -> String) -> (String, String) {
    let text = print();
    let Sheet { titles, rows } = SHEET.take();
    let format_field = |cell: Option<&String>| match cell.map(String::as_str) {
        None | Some("" | "-") => String::new(),
        Some(number) if number.parse::<f64>().is_ok_and(f64::is_finite) && !number.starts_with('+') => {
            number.to_owned()
        }
        Some(text) => escape(text),
    };
    let format_line = |row: &Vec<String>| {
        Vec::from_iter((0..titles.len()).map(|index| format_field(row.get(index)))).join(",") + "\r\n"
    };
    let csv = String::from_iter([&titles].into_iter().chain(&rows).map(format_line));
    // Excel needs a byte order mark to detect UTF-8.
    let bom = if csv.is_ascii() { "" } else { "\u{feff}" };
    (format!("{bom}{csv}"), text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_share_a_header_and_only_text_is_escaped() {
        let (csv, text) = collect(
            |text| format!("<{text}>"),
            || {
                add_table(&["A B", "C"], vec![vec!["-1+1".to_owned(), "-2.5".to_owned()]]);
                add_table(&["D", "A B"], vec![vec!["é".to_owned(), "-".to_owned()]]);
                "a note".to_owned()
            },
        );
        assert_eq!(csv, "\u{feff}<a_b>,<c>,<d>\r\n<-1+1>,-2.5,\r\n,,<é>\r\n");
        assert_eq!(text, "a note");
    }
}
