//! Parses result lists, which record what the port's existing screening process decided. Each row has a container, an
//! outcome (released, stopped, or something found) and an optional date.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::rollout::{REFERENCE_RESULTS_MAX, ReferenceOutcome, RowProblem};

use super::columns::{Column, ColumnMeaning, contains_word, words};
use super::dates;
use crate::table::{Table, TableError};

const FILE_BYTES_MAX: usize = 1 << 20;
const CELL_CHARS_MAX: usize = 40;
const DAY_MS: u64 = 24 * 3600 * 1000;
/// A result dated more than this many days after a scan probably belongs to a visit unknown to the cluster.
const DAYS_AFTER_SCAN_MAX: u64 = 14;
const OUTCOMES: [(ReferenceOutcome, &str); 3] = [
    (
        ReferenceOutcome::Released,
        "released release clear cleared freigegeben freigabe",
    ),
    (
        ReferenceOutcome::Stopped,
        "stopped held hold examined nothingfound angehalten beschaut ohnefund",
    ),
    (ReferenceOutcome::Found, "found find seized fund beschlagnahmt"),
];

/// A row of a result list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResultRow {
    /// 1-based line number.
    pub line: u64,
    /// The container, result and date as written, truncated.
    pub cells: [String; 3],
    /// The parsed values.
    pub parsed: Result<ListedResult, RowProblem>,
}

/// The values of a valid row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedResult {
    /// The container number.
    pub equipment: EquipmentId,
    /// The outcome of the port's existing process.
    pub outcome: ReferenceOutcome,
    /// The local date, in days since 1970.
    day: Option<u64>,
}

impl ListedResult {
    /// Selects the container's port visit that this result refers to. If the row has a date, this is the last visit
    /// scanned on or before that date. Without a date, there must be only one visit. `visits` pairs each visit with its
    /// local scan time, in milliseconds since 1970.
    ///
    /// # Errors
    /// Fails unless exactly one visit matches.
    pub fn select_visit(&self, visits: &[(InspectionNo, u64)]) -> Result<InspectionNo, RowProblem> {
        let age_days = |local_ms: u64| match self.day {
            Some(day) => day
                .checked_sub(local_ms / DAY_MS)
                .filter(|age_days| *age_days <= DAYS_AFTER_SCAN_MAX),
            None => Some(0),
        };
        let min_age_days = visits
            .iter()
            .filter_map(|(_, scanned_at)| age_days(*scanned_at))
            .min()
            .ok_or(RowProblem::NoVisit)?;
        match Vec::from_iter(
            visits
                .iter()
                .filter(|(_, scanned_at)| age_days(*scanned_at) == Some(min_age_days)),
        )[..]
        {
            [(inspection, _)] => Ok(*inspection),
            _ => Err(RowProblem::SeveralVisits),
        }
    }
}

/// Reads a CSV file or an Excel workbook.
///
/// # Errors
/// Fails with a user-facing message if the file is not a table with the required columns or exceeds a limit.
pub fn read(bytes: &[u8]) -> Result<Vec<ResultRow>, String> {
    if bytes.len() > FILE_BYTES_MAX {
        return Err("the file is larger than 1 MiB; split it".to_owned());
    }
    let table = Table::read(bytes, &["Result"]).or_else(|english_error| {
        Table::read(bytes, &["Ergebnis"]).map_err(|german_error| match german_error {
            TableError::Header { .. } | TableError::Column { .. } | TableError::SheetColumn { .. } => {
                english_error.to_string()
            }
            other => other.to_string(),
        })
    })?;
    let find_column = |title: &str, matches: fn(&str) -> bool| {
        let mut found = (0..table.header().len()).filter(|index| matches(&table.header()[*index]));
        match (found.next(), found.next()) {
            (first, None) => Ok(first),
            _ => Err(format!("several columns could be the {title}; keep only one")),
        }
    };
    let columns = [
        find_column("container", |name| {
            ColumnMeaning::from_header(name).is_some_and(|meaning| meaning.column == Column::Container)
        })?,
        find_column("result", |name| contains_word("result ergebnis", &words(name).concat()))?,
        find_column("date", |name| {
            words(name)
                .iter()
                .any(|word| contains_word("date datum scandate scandatum", word))
        })?,
    ];
    if columns[0].is_none() {
        return Err("there is no column Container; add it to the header".to_owned());
    }
    let count = table.rows().count();
    if !(1..=REFERENCE_RESULTS_MAX).contains(&count) {
        return Err(format!(
            "the list has {count} rows; send 1 to {REFERENCE_RESULTS_MAX} at a time"
        ));
    }
    let date_orders = Vec::from_iter(
        table
            .rows()
            .filter_map(|row| dates::infer_day_first(row.text(columns[2]?))),
    );
    let day_first = date_orders
        .first()
        .copied()
        .filter(|first| !date_orders.contains(&!*first));
    let rows = table.rows().map(|row| {
        let cells = columns.map(|index| index.map_or("", |index| row.text(index)));
        ResultRow {
            line: row.line,
            cells: cells.map(|text| text.chars().take(CELL_CHARS_MAX).collect()),
            parsed: parse(cells, day_first),
        }
    });
    Ok(rows.collect())
}

fn parse([container, result, date]: [&str; 3], day_first: Option<bool>) -> Result<ListedResult, RowProblem> {
    let word = words(result).concat();
    let outcome = OUTCOMES.into_iter().find(|(_, names)| contains_word(names, &word));
    // Dates with dots always start with the day.
    let is_day_first = dates::infer_day_first(date)
        .or(day_first)
        .or(date.contains('.').then_some(true));
    let timestamp = dates::parse(date, is_day_first.unwrap_or(true))
        .filter(|timestamp| is_day_first.is_some() || dates::parse(date, false) == Some(*timestamp));
    Ok(ListedResult {
        equipment: EquipmentId::new(container).map_err(|_| RowProblem::Container)?,
        outcome: outcome.ok_or(RowProblem::Outcome)?.0,
        day: match date {
            "" => None,
            _ => Some(timestamp.ok_or(RowProblem::Date)?.0 / DAY_MS),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_row(text: &str) -> Result<ListedResult, RowProblem> {
        read(text.as_bytes()).unwrap().remove(0).parsed
    }

    fn row(cells: &str) -> Result<ListedResult, RowProblem> {
        first_row(&format!("Container,Result,Date\n{cells}\n"))
    }

    #[test]
    fn accepts_alternative_spellings_and_reports_invalid_cells() {
        let clean = row("MSKU1234565,stopped,2027-02-01").unwrap();
        let german = "\u{feff}Datum;ERGEBNIS;Containernummer\r\n01.02.2027;Ohne Fund;msku 123456-5\r\n";
        assert_eq!(first_row(german), Ok(clean.clone()));
        assert_eq!(
            row("MSKU1234565,Held,02/01/2027\nTCLU7654320,found,02/13/2027"),
            Ok(clean)
        );
        assert_eq!(row("MSKU1234565,held,02/01/2027"), Err(RowProblem::Date));
        assert_eq!(row("MSKU1234565,not found,"), Err(RowProblem::Outcome));
        assert_eq!(row(",found,"), Err(RowProblem::Container));
        assert!(read(b"Result,Date\nfound,\n").unwrap_err().contains("Container"));
        let long = format!("Container,Result\n{}", "MSKU1234565,found\n".repeat(1001));
        assert!(read(long.as_bytes()).unwrap_err().contains("1001 rows"));
    }

    #[test]
    fn date_selects_visit_of_returning_container() {
        let visits = [(1, "2027-02-01 23:00"), (2, "2027-02-05 08:00")]
            .map(|(no, at)| (InspectionNo(no), dates::parse(at, true).unwrap().0));
        for (date, expected) in [
            ("2027-01-31", Err(RowProblem::NoVisit)),
            ("2027-02-04", Ok(InspectionNo(1))),
            ("2027-02-05", Ok(InspectionNo(2))),
            ("2027-03-05", Err(RowProblem::NoVisit)),
            ("", Err(RowProblem::SeveralVisits)),
        ] {
            assert_eq!(
                row(&format!("MSKU1234565,found,{date}")).unwrap().select_visit(&visits),
                expected,
                "{date}"
            );
        }
    }
}
