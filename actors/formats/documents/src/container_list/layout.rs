//! Locates the tables in a sheet, parses their possibly multi-row headers, and assigns a meaning to each column.

use portcullis_domain::detail;
use std::ops::Range;

use csv::StringRecord;

use super::ListError;
use super::basic_headers::is_basic;
use super::columns::{Column, ColumnMeaning, column_letters, contains_word, parse_mass_unit};
use super::mapping::{Mapping, header_key};
use super::notes::parse_unit_note;
use super::values::{find_container_numbers, is_amount, is_placeholder, parse_container_number, trimmed};
use crate::multi_value;
use crate::table::{Sheet, excerpt};
use crate::vocabulary::{self, words};

/// Maximum number of columns in a table.
const COLUMNS_MAX: usize = 256;

/// A table header. The table extends to the next header.
pub(super) struct Header {
    /// Indices of the header's rows in `Sheet::rows`.
    pub(super) rows: Range<usize>,
    pub(super) line: u64,
    /// The name and meaning of each column.
    pub(super) columns: Vec<(String, ColumnMeaning)>,
    pub(super) container_column: usize,
}

pub(super) fn cell(row: &StringRecord, column: usize) -> &str {
    trimmed(row.get(column).unwrap_or_default())
}

/// Returns the non-empty cells with their column indices.
pub(super) fn non_empty_cells(row: &StringRecord) -> impl Iterator<Item = (usize, &str)> {
    row.iter().map(trimmed).enumerate().filter(|(_, text)| !text.is_empty())
}

/// If the row could be a header, returns its count of recognised names and the indices of its container columns.
fn header_candidate(row: &StringRecord, mapping: &Mapping) -> Option<(usize, Vec<usize>)> {
    if row.iter().any(|text| find_container_numbers(text).next().is_some()) {
        return None;
    }
    let (mut recognised_count, mut container_columns) = (0, Vec::new());
    for (index, text) in non_empty_cells(row).take(COLUMNS_MAX) {
        let meaning = meaning_by_letter(mapping, index).or_else(|| mapping.meaning(text));
        recognised_count += usize::from(meaning.is_some());
        container_columns.extend(
            meaning
                .filter(|matched| matched.column == Column::Container)
                .map(|_| index),
        );
    }
    (!container_columns.is_empty()).then_some((recognised_count, container_columns))
}

/// Detects a row of cargo or totals that happens to contain header words, such as "Unit" and "Kilograms".
fn is_mostly_data(row: &StringRecord, recognised_count: usize) -> bool {
    2 * recognised_count <= non_empty_cells(row).count()
        && row
            .iter()
            .any(|text| multi_value::digit_count(text) > 2 && is_amount(text))
}

fn meaning_by_letter(mapping: &Mapping, index: usize) -> Option<ColumnMeaning> {
    let entry = mapping
        .entries
        .get(&header_key(&format!("column {}", column_letters(index))));
    entry.map(|(meaning, _)| *meaning)
}

/// Returns each header's row index and its count of recognised column names. If several possible header rows precede a
/// container row, the row with the most recognised names is the header.
pub(super) fn header_rows(sheet: &Sheet, mapping: &Mapping) -> Vec<(usize, usize)> {
    let (mut found, mut container_columns) = (Vec::new(), Vec::new());
    let mut best_candidate: Option<(usize, usize, Vec<usize>)> = None;
    for (index, (_, row)) in sheet.rows.iter().enumerate() {
        let has_container_number = |columns: &[usize]| {
            let mut cells = columns.iter().map(|index| cell(row, *index));
            cells.any(|text| {
                parse_container_number(text).is_some() || multi_value::split_container_parts(text).is_some()
            })
        };
        if let Some((index, recognised_count, columns)) =
            best_candidate.take_if(|(.., columns)| has_container_number(columns))
        {
            found.push((index, recognised_count));
            container_columns = columns;
        } else if has_container_number(&container_columns) {
            best_candidate = None;
        } else if let Some((recognised_count, columns)) = header_candidate(row, mapping)
            && (found.is_empty() || recognised_count > 1 || non_empty_cells(row).count() == 1)
            && (found.is_empty() || !is_mostly_data(row, recognised_count))
            && best_candidate
                .as_ref()
                .is_none_or(|(_, best_count, _)| recognised_count >= *best_count)
        {
            best_candidate = Some((index, recognised_count, columns));
        }
    }
    // Also accept a table whose container numbers are all missing or invalid.
    found.extend(
        best_candidate
            .filter(|(index, recognised_count, _)| *recognised_count > 1 || *index == 0)
            .map(|(index, recognised_count, _)| (index, recognised_count)),
    );
    found
}

/// Parses all headers of a sheet, in order.
pub(super) fn headers(sheet: &Sheet, mapping: &Mapping) -> Result<Vec<Header>, ListError> {
    let mut headers: Vec<Header> = Vec::new();
    for (index, _) in header_rows(sheet, mapping) {
        let previous_end = headers.last().map_or(0, |header| header.rows.end);
        if index >= previous_end {
            headers.push(parse_header(sheet, index, previous_end, mapping)?);
        }
    }
    Ok(headers)
}

fn parse_header(sheet: &Sheet, index: usize, previous_end: usize, mapping: &Mapping) -> Result<Header, ListError> {
    let (line, row) = &sheet.rows[index];
    if non_empty_cells(row).any(|(index, _)| index >= COLUMNS_MAX) {
        return Err(ListError::Limit {
            what: "columns",
            limit: COLUMNS_MAX,
        });
    }
    let (rows, columns) = parse_columns(sheet, index, previous_end, mapping);
    reject_duplicates(&columns)?;
    let container = columns
        .iter()
        .position(|(_, matched)| matched.column == Column::Container);
    let reason = detail!("reader-phrase-header-rows").to_phrase();
    let container = container.ok_or_else(|| ListError::layout(sheet, *line, reason))?;
    Ok(Header {
        rows,
        line: *line,
        columns,
        container_column: container,
    })
}

/// Returns the rows of the header around the row at `index`, and each column's name and meaning.
pub(super) fn parse_columns(
    sheet: &Sheet,
    index: usize,
    previous_end: usize,
    mapping: &Mapping,
) -> (Range<usize>, Vec<(String, ColumnMeaning)>) {
    let (_, row) = &sheet.rows[index];
    let texts = |row: &StringRecord| {
        let text = |text: &str| Vec::from_iter(trimmed(text).split_whitespace()).join(" ");
        Vec::from_iter(row.iter().take(COLUMNS_MAX).map(text))
    };
    let (mut names, mut rows) = (texts(row), index..index + 1);
    if index > previous_end {
        let upper = &sheet.rows[index - 1].1;
        let (joined, _) = merge_header_rows(&texts(upper), &names, mapping);
        // The row above is part of the header only if each of its cells combines with the cell below into a known
        // column name, such as "Gross" above "Weight". Otherwise that row is a title.
        let forms_known_name = |(index, text): (usize, &str)| {
            let combined = joined.get(index).filter(|name| name.contains(text) && **name != text);
            !text.ends_with(':') && combined.is_some_and(|name| mapping.meaning(name).is_some())
        };
        if non_empty_cells(upper).all(forms_known_name) {
            (names, rows.start) = (joined, index - 1);
        } else {
            // Even in a title row, keep "Net" or a unit above a mass column.
            let is_mass = |name: &str| mapping.meaning(name).is_some_and(|matched| matched.column.is_mass());
            let masses = names
                .iter_mut()
                .zip(joined)
                .filter(|(current, combined)| is_mass(current) && is_mass(combined));
            masses.for_each(|(current, combined)| *current = combined);
        }
    }
    for (_, lower) in sheet.rows.iter().skip(index + 1).take(2) {
        let (joined, recognised_count) = merge_header_rows(&names, &texts(lower), mapping);
        let is_value = |(_, text): (usize, &str)| text.contains(':') || text.matches(char::is_numeric).count() > 1;
        let has_unit = non_empty_cells(lower).any(|(index, text)| {
            let meaning = names.get(index).and_then(|name| mapping.meaning(name));
            parse_mass_unit(text).is_some() && meaning.is_some_and(|matched| matched.column.is_mass())
        });
        let is_recognised =
            recognised_count > 0 && (has_unit || 2 * recognised_count >= non_empty_cells(lower).count());
        if !is_recognised || non_empty_cells(lower).any(is_value) || lower.len() > COLUMNS_MAX {
            break;
        }
        (names, rows.end) = (joined, rows.end + 1);
    }
    // In a terminal operating system's export, weights include the container's tare.
    let is_terminal_export = names.iter().any(|name| vocabulary::is("header.terminal", name));
    let meaning = |(index, name): (usize, String)| {
        let meaning_by_name = mapping.meaning(&name).map(|mut matched| {
            let is_cargo_mass =
                || mapping.entries.contains_key(&header_key(&name)) || name.to_lowercase().contains("cargo");
            if is_terminal_export && matched.column == Column::Gross && !is_cargo_mass() {
                matched.column = Column::GrossWithTare;
            }
            matched
        });
        let meaning = meaning_by_letter(mapping, index).or(meaning_by_name);
        (name, meaning.unwrap_or(ColumnMeaning::UNKNOWN))
    };
    let mut columns: Vec<_> = names.into_iter().enumerate().map(meaning).collect();
    disambiguate_columns(&mut columns);
    resolve_duplicates(&mut columns, mapping);
    (rows, columns)
}

/// Merges two header rows. Returns the combined names and the count of recognised cells in the lower row. An upper cell
/// spans the empty cells to its right.
fn merge_header_rows(upper: &[String], lower: &[String], mapping: &Mapping) -> (Vec<String>, usize) {
    let (mut names, mut recognised_count, mut spanning_text) = (Vec::new(), 0, "");
    let is_known = |name: &str| mapping.meaning(name).is_some();
    for index in 0..upper.len().max(lower.len()) {
        let [top, bottom] = [upper, lower].map(|row| row.get(index).map_or("", String::as_str));
        if !top.is_empty() || bottom.is_empty() {
            spanning_text = top;
        }
        let combined = format!("{spanning_text} {bottom}").trim().to_owned();
        let is_mass = |name: &str| mapping.meaning(name).is_some_and(|meaning| meaning.column.is_mass());
        let is_group_heading = vocabulary::is_any(
            &["column.container", "column.goods"],
            spanning_text.trim_end_matches(" details"),
        );
        let name = match () {
            () if is_placeholder(bottom) || top == bottom => top.to_owned(),
            () if parse_mass_unit(bottom).is_some()
                && mapping
                    .meaning(top)
                    .is_some_and(|meaning| meaning.grams_per_unit == parse_mass_unit(bottom)) =>
            {
                top.to_owned()
            }
            () if is_known(&combined) || (!top.is_empty() && !is_group_heading) => combined,
            // The spanning header may contain the mass unit.
            () if is_mass(bottom)
                && (parse_unit_note(spanning_text).is_some()
                    || words(spanning_text)
                        .iter()
                        .any(|word| parse_mass_unit(word).is_some() || contains_word("ton tons", word))) =>
            {
                combined
            }
            () if is_known(bottom) || top.is_empty() => bottom.to_owned(),
            () => combined,
        };
        let is_unit = parse_mass_unit(bottom).is_some()
            || contains_word("ton tons cbm m3", &words(bottom).concat())
            || (is_mass(top) && words(bottom).len() == 1 && !is_placeholder(bottom));
        recognised_count += usize::from(!bottom.is_empty() && (is_unit || is_known(&name)));
        names.push(name);
    }
    (names, recognised_count)
}

/// Resolves columns whose meaning depends on other columns.
fn disambiguate_columns(columns: &mut [(String, ColumnMeaning)]) {
    let is_ambiguous = |name: &str| vocabulary::is_any(&["header.unit", "header.box"], name);
    let is_code = |name: &str| vocabulary::mentions("word.number", name) || header_key(name).ends_with("code");
    let has_vessel_name = columns
        .iter()
        .any(|(name, candidate)| candidate.column == Column::Vessel && !is_code(name));
    let has_unit = columns
        .iter()
        .any(|(_, candidate)| candidate.column == Column::MassUnit);
    // "Einheit" or "Unité" is often the unit of a quantity, so it counts only if a mass needs a unit.
    let lacks_unit = columns
        .iter()
        .any(|(_, candidate)| candidate.column.is_mass() && candidate.grams_per_unit.is_none());
    let is_mass_unit = |name: &str| vocabulary::is("header.unit", name) && (lacks_unit || is_basic(name));
    let has_explicit_container = columns
        .iter()
        .any(|(name, candidate)| candidate.column == Column::Container && !is_ambiguous(name));
    let is_master = |name: &str| header_key(name).starts_with('m') || vocabulary::mentions("word.master", name);
    let has_master_bill = columns
        .iter()
        .any(|(name, candidate)| candidate.column == Column::Bill && is_master(name));
    let has_house_bill = columns
        .iter()
        .any(|(_, candidate)| candidate.column == Column::HouseBill);
    let is_plain_bill = |name: &str| !is_master(name) && !vocabulary::mentions("word.ocean", name);
    let mut preceding_role = None;
    for (name, ColumnMeaning { column, .. }) in columns.iter_mut() {
        *column = match *column {
            Column::Container if has_explicit_container && !has_unit && is_mass_unit(name) => Column::MassUnit,
            Column::Vessel if has_vessel_name && is_code(name) => Column::Imo,
            Column::Container if has_explicit_container && is_ambiguous(name) => Column::Unknown,
            Column::Bill if has_master_bill && !has_house_bill && is_plain_bill(name) => Column::HouseBill,
            Column::Address(None) if preceding_role.is_some() => Column::Address(preceding_role),
            Column::Country(None) if preceding_role.is_some() => Column::Country(preceding_role),
            column => column,
        };
        preceding_role = column.role();
    }
}

/// Returns whether two columns compete for a meaning that a row can have only once.
fn are_duplicates((name, meaning): &(String, ColumnMeaning), (other_name, other): &(String, ColumnMeaning)) -> bool {
    use Column::{Direction, DischargePort, Dispatch, Eta, Etd, Imo, LoadingPort, Origin, Reference, Voyage};
    // These may repeat under different names, such as ETA and ATA, or a port's code and its name.
    let has_variants = matches!(
        meaning.column,
        Direction | DischargePort | Dispatch | Eta | Etd | Imo | LoadingPort | Origin | Reference | Voyage
    );
    meaning == other && !meaning.column.may_repeat() && (!has_variants || header_key(name) == header_key(other_name))
}

/// Leaves a column unread if the mapping, or else a basic header, gives its meaning to another.
fn resolve_duplicates(columns: &mut [(String, ColumnMeaning)], mapping: &Mapping) {
    let ranks = Vec::from_iter(columns.iter().enumerate().map(|(index, (name, meaning))| {
        if mapping.entries.contains_key(&header_key(name)) || meaning_by_letter(mapping, index).is_some() {
            2
        } else {
            u8::from(!meaning.column.may_repeat() && is_basic(name))
        }
    }));
    for (index, rank) in ranks.iter().enumerate() {
        let mut others = columns.iter().zip(&ranks);
        if others.any(|(other, other_rank)| other_rank > rank && are_duplicates(&columns[index], other)) {
            columns[index].1 = ColumnMeaning::UNKNOWN;
        }
    }
}

fn reject_duplicates(columns: &[(String, ColumnMeaning)]) -> Result<(), ListError> {
    for (index, column) in columns.iter().enumerate() {
        if let Some((first, _)) = columns[..index].iter().find(|other| are_duplicates(column, other)) {
            return Err(ListError::Twice(excerpt(first), excerpt(&column.0)));
        }
    }
    Ok(())
}
