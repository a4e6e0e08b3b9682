//! Parses the OpenSanctions `targets.simple.csv` format.

use super::table::{Header, Table};
use super::{DateOrder, ParsedList, check_limit, identifiers, iso_date};
use crate::error::ListError;
use crate::list::{Entry, EntryKind, Format, MAX_ENTRIES};

/// The columns that are parsed, followed by those that are safe to ignore because they contain no names.
pub(super) const KNOWN_COLUMNS: &str = "id schema name aliases identifiers programids dataset lastseen addresses countries \
    birthdate sanctions phones emails firstseen lastchange";

pub(super) fn matches_header(header: &Header) -> bool {
    ["id", "schema", "name", "aliases"]
        .iter()
        .all(|name| header.position(&[name]).is_some())
}

/// Parses the table. The format has no publication date, so the latest `last_seen`, which is the export date, is used
/// instead.
pub(super) fn read(table: &Table<'_>) -> Result<ParsedList, ListError> {
    let [id, schema, name, aliases, numbers, programmes, dataset, last_seen] = [
        "id",
        "schema",
        "name",
        "aliases",
        "identifiers",
        "programids",
        "dataset",
        "lastseen",
    ]
    .map(|name| table.header.position(&[name]));
    let [addresses, countries] = ["addresses", "countries"].map(|name| table.header.position(&[name]));
    let (mut entries, mut published) = (Vec::new(), None);
    for row in table.full_width_rows() {
        let row = row?;
        let mut entry = Entry::new(
            row.get(id),
            EntryKind::from_label(row.get(schema)).unwrap_or(EntryKind::Party),
        );
        entry.add_name(row.get(name), false);
        for alias in split_values(row.get(aliases)) {
            entry.add_name(&alias, false);
        }
        for number in split_values(row.get(numbers)) {
            identifiers::add_from_field(&mut entry, "", &number);
        }
        split_values(row.get(addresses))
            .iter()
            .for_each(|value| entry.add_address([value.as_str()]));
        split_values(row.get(countries))
            .iter()
            .for_each(|value| entry.add_country(value));
        let programmes_cell = Some(row.get(programmes)).filter(|cell| !cell.is_empty());
        for programme in split_values(programmes_cell.unwrap_or(row.get(dataset))) {
            entry.add_programme(&programme);
        }
        published = published.max(iso_date(row.get(last_seen), DateOrder::DayFirst));
        entry.shrink_to_fit();
        entries.push(entry);
        check_limit(entries.len(), MAX_ENTRIES, "entries")?;
    }
    Ok(ParsedList::new(Format::OpenSanctionsCsv, published, entries))
}

/// Splits a multi-value cell, which is itself a semicolon-separated CSV row.
fn split_values(cell: &str) -> Vec<String> {
    if !cell.contains('"') {
        return cell.split(';').map(str::to_owned).collect();
    }
    let mut builder = csv::ReaderBuilder::new();
    let reader = builder
        .has_headers(false)
        .flexible(true)
        .delimiter(b';')
        .from_reader(cell.as_bytes());
    let records = reader.into_records().map_while(Result::ok);
    records
        .flat_map(|record| Vec::from_iter(record.iter().map(str::to_owned)))
        .collect()
}
