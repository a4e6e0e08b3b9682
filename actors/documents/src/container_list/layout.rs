//! Locates the tables in a sheet, parses their possibly multi-row headers, and assigns a meaning to each column.

use std::ops::Range;

use csv::StringRecord;

use super::ListError;
use super::columns::{Column, Meaning, among, letters, unit, words};
use super::mapping::{Mapping, key};
use super::notes::unit_in;
use super::values::{container, is_placeholder, numbers_in, trimmed};
use crate::several;
use crate::table::{Sheet, shortened};

/// Maximum number of columns in a table.
const COLUMNS_MAX: usize = 256;

/// A table header. The table extends to the next header.
pub(super) struct Header {
    /// Indices of the header's rows in `Sheet::rows`.
    pub(super) rows: Range<usize>,
    pub(super) line: u64,
    /// The name and meaning of each column.
    pub(super) columns: Vec<(String, Meaning)>,
    /// Index of the container column.
    pub(super) container: usize,
}

pub(super) fn cell(row: &StringRecord, column: usize) -> &str {
    trimmed(row.get(column).unwrap_or_default())
}

/// Returns the non-empty cells with their column indices.
pub(super) fn filled(row: &StringRecord) -> impl Iterator<Item = (usize, &str)> {
    row.iter().map(trimmed).enumerate().filter(|(_, text)| !text.is_empty())
}

/// If the row could be a header, returns its count of recognised names and the indices of its container columns.
fn candidate(row: &StringRecord, mapping: &Mapping) -> Option<(usize, Vec<usize>)> {
    let (mut known, mut containers) = (0, Vec::new());
    for (at, text) in filled(row).take(COLUMNS_MAX) {
        let meaning = by_letter(mapping, at).or_else(|| mapping.meaning(text));
        known += usize::from(meaning.is_some());
        containers.extend(meaning.filter(|one| one.column == Column::Container).map(|_| at));
    }
    let is_data = || filled(row).any(|(_, text)| numbers_in(text).next().is_some());
    (!containers.is_empty() && !is_data()).then_some((known, containers))
}

fn by_letter(mapping: &Mapping, at: usize) -> Option<Meaning> {
    let entry = mapping.entries.get(&key(&format!("column {}", letters(at))));
    entry.map(|(meaning, _)| *meaning)
}

/// Returns each header's row index and count of recognised names. If several candidates precede a container number, the
/// one with the highest count wins.
pub(super) fn header_rows(sheet: &Sheet, mapping: &Mapping) -> Vec<(usize, usize)> {
    let (mut found, mut current) = (Vec::new(), Vec::new());
    let mut pending: Option<(usize, usize, Vec<usize>)> = None;
    for (at, (_, row)) in sheet.rows.iter().enumerate() {
        let has_number = |columns: &[usize]| {
            let mut cells = columns.iter().map(|at| cell(row, *at));
            cells.any(|text| container(text).is_some() || several::containers(text).is_some())
        };
        if let Some((at, known, columns)) = pending.take_if(|(.., columns)| has_number(columns)) {
            found.push((at, known));
            current = columns;
        } else if has_number(&current) {
            pending = None;
        } else if let Some((known, columns)) = candidate(row, mapping)
            && (found.is_empty() || known > 1 || filled(row).count() == 1)
            && pending.as_ref().is_none_or(|(_, best, _)| known >= *best)
        {
            pending = Some((at, known, columns));
        }
    }
    // Also accept a table whose container numbers are all missing or invalid.
    found.extend(
        pending
            .filter(|(at, known, _)| *known > 1 || *at == 0)
            .map(|(at, known, _)| (at, known)),
    );
    found
}

/// Parses all headers of a sheet, in order.
pub(super) fn headers(sheet: &Sheet, mapping: &Mapping) -> Result<Vec<Header>, ListError> {
    let mut headers: Vec<Header> = Vec::new();
    for (at, _) in header_rows(sheet, mapping) {
        let free = headers.last().map_or(0, |header| header.rows.end);
        if at >= free {
            headers.push(header(sheet, at, free, mapping)?);
        }
    }
    Ok(headers)
}

fn header(sheet: &Sheet, at: usize, free: usize, mapping: &Mapping) -> Result<Header, ListError> {
    let (line, row) = &sheet.rows[at];
    let texts = |row: &StringRecord| {
        let text = |text: &str| Vec::from_iter(trimmed(text).split_whitespace()).join(" ");
        Vec::from_iter(row.iter().take(COLUMNS_MAX).map(text))
    };
    let (mut names, mut rows) = (texts(row), at..at + 1);
    if at > free {
        let upper = &sheet.rows[at - 1].1;
        let (joined, _) = join(&texts(upper), &names, mapping);
        // The row above joins the header only if each of its cells qualifies the column below. Otherwise it is a title.
        let qualifies = |(at, text): (usize, &str)| {
            let both = joined.get(at).filter(|name| name.contains(text) && **name != text);
            !text.ends_with(':') && both.is_some_and(|name| mapping.meaning(name).is_some())
        };
        if filled(upper).all(qualifies) {
            (names, rows.start) = (joined, at - 1);
        } else {
            // Even in a title row, keep "Net" or a unit above a mass column.
            let is_mass = |name: &str| mapping.meaning(name).is_some_and(|one| one.column.is_mass());
            let masses = names
                .iter_mut()
                .zip(joined)
                .filter(|(own, both)| is_mass(own) && is_mass(both));
            masses.for_each(|(own, both)| *own = both);
        }
    }
    for (_, lower) in sheet.rows.iter().skip(at + 1).take(2) {
        let (joined, known) = join(&names, &texts(lower), mapping);
        let is_value =
            |(_, text): (usize, &str)| text.contains(':') || text.bytes().filter(u8::is_ascii_digit).count() > 1;
        let has_unit = filled(lower).any(|(at, text)| {
            let meaning = names.get(at).and_then(|name| mapping.meaning(name));
            unit(text).is_some() && meaning.is_some_and(|one| one.column.is_mass())
        });
        let is_understood = known > 0 && (has_unit || 2 * known >= filled(lower).count());
        if !is_understood || filled(lower).any(is_value) || lower.len() > COLUMNS_MAX {
            break;
        }
        (names, rows.end) = (joined, rows.end + 1);
    }
    if filled(row).any(|(at, _)| at >= COLUMNS_MAX) {
        return Err(ListError::Limit {
            what: "columns",
            limit: COLUMNS_MAX,
        });
    }
    // In a terminal operating system's export, weights include the container's tare.
    let of_terminal = names
        .iter()
        .any(|name| among("unitnbr frghtkind freightkind lineop tstate", &words(name).concat()));
    let meaning = |(at, name): (usize, String)| {
        let named = mapping.meaning(&name).map(|mut one| {
            let is_of_cargo = || mapping.entries.contains_key(&key(&name)) || name.to_lowercase().contains("cargo");
            if of_terminal && one.column == Column::Gross && !is_of_cargo() {
                one.column = Column::WithTare;
            }
            one
        });
        let meaning = by_letter(mapping, at).or(named);
        (name, meaning.unwrap_or(Meaning::UNKNOWN))
    };
    let mut columns: Vec<_> = names.into_iter().enumerate().map(meaning).collect();
    settle(&mut columns)?;
    let container = columns.iter().position(|(_, one)| one.column == Column::Container);
    let why = "the rows of the header leave no container column; write the header in one row";
    let container = container.ok_or_else(|| ListError::layout(sheet, *line, why))?;
    Ok(Header {
        rows,
        line: *line,
        columns,
        container,
    })
}

/// Merges two header rows. Returns the combined names and the count of recognised cells in the lower row. An upper cell
/// spans the empty cells to its right.
fn join(upper: &[String], lower: &[String], mapping: &Mapping) -> (Vec<String>, usize) {
    let (mut names, mut known, mut span) = (Vec::new(), 0, "");
    let is_known = |name: &str| mapping.meaning(name).is_some();
    for at in 0..upper.len().max(lower.len()) {
        let [top, low] = [upper, lower].map(|row| row.get(at).map_or("", String::as_str));
        if !top.is_empty() || low.is_empty() {
            span = top;
        }
        let both = format!("{span} {low}").trim().to_owned();
        let is_mass = |name: &str| mapping.meaning(name).is_some_and(|one| one.column.is_mass());
        let is_group = among("container cargo goods", span.trim_end_matches(" details"));
        let name = match () {
            () if is_placeholder(low) || top == low => top.to_owned(),
            () if unit(low).is_some() && mapping.meaning(top).is_some_and(|one| one.grams == unit(low)) => {
                top.to_owned()
            }
            () if is_known(&both) || (!top.is_empty() && !is_group) => both,
            // The spanning header may contain the mass unit.
            () if is_mass(low)
                && (unit_in(span).is_some()
                    || words(span)
                        .iter()
                        .any(|word| unit(word).is_some() || among("ton tons", word))) =>
            {
                both
            }
            () if is_known(low) || top.is_empty() => low.to_owned(),
            () => both,
        };
        let is_unit = unit(low).is_some()
            || among("ton tons cbm m3", &words(low).concat())
            || (is_mass(top) && words(low).len() == 1 && !is_placeholder(low));
        known += usize::from(!low.is_empty() && (is_unit || is_known(&name)));
        names.push(name);
    }
    (names, known)
}

/// Resolves columns whose meaning depends on other columns, and rejects duplicate meanings.
fn settle(columns: &mut [(String, Meaning)]) -> Result<(), ListError> {
    let is_weak = |name: &str| among("unit box", &words(name).concat());
    let has_strong = columns
        .iter()
        .any(|(name, one)| one.column == Column::Container && !is_weak(name));
    let is_master = |name: &str| key(name).starts_with('m');
    let has_master = columns
        .iter()
        .any(|(name, one)| one.column == Column::Bill && is_master(name));
    let has_house = columns.iter().any(|(_, one)| one.column == Column::HouseBill);
    let is_plain_bill = |name: &str| key(name).starts_with('b');
    let mut party = None;
    for (name, Meaning { column, .. }) in columns.iter_mut() {
        *column = match *column {
            Column::Container if has_strong && words(name) == ["unit"] => Column::MassUnit,
            Column::Container if has_strong && is_weak(name) => Column::Unknown,
            Column::Bill if has_master && !has_house && is_plain_bill(name) => Column::HouseBill,
            Column::Address(None) if party.is_some() => Column::Address(party),
            Column::Country(None) if party.is_some() => Column::Country(party),
            column => column,
        };
        party = column.role();
    }
    for (at, (name, meaning)) in columns.iter().enumerate() {
        let mut earlier = columns[..at].iter().filter(|_| !meaning.column.may_repeat());
        // These may repeat under different names, such as ETA and ATA, or IMO number and call sign.
        let has_kinds = matches!(meaning.column, Column::Eta | Column::Etd | Column::Imo);
        if let Some((first, _)) =
            earlier.find(|(other, one)| one.column == meaning.column && (!has_kinds || key(other) == key(name)))
        {
            return Err(ListError::Twice(shortened(first), shortened(name)));
        }
    }
    Ok(())
}
