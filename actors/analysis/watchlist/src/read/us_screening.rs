//! Parses the US Consolidated Screening List, `consolidated.csv`.

use super::cell_names::{CommaMode, add_split_names, is_surname_first};
use super::table::{Header, Table};
use super::{DateOrder, ParsedList, check_limit, identifiers, iso_date};
use crate::error::ListError;
use crate::list::{Entry, EntryKind, Format, MAX_ENTRIES, MAX_NAME_CHARS};

/// The columns that are parsed, followed by those that are safe to ignore because they never name the listed party.
pub(super) const KNOWN_COLUMNS: &str = "id source entitynumber type programs name altnames ids callsign addresses citizenships \
    nationalities vesselflag \
    title federalregisternotice startdate enddate standardorder licenserequirement licensepolicy vesseltype grosstonnage \
    grossregisteredtonnage vesselowner remarks sourcelisturl datesofbirth placesofbirth sourceinformationurl";

pub(super) fn matches_header(header: &Header) -> bool {
    let has = |names: &[&str]| header.position(names).is_some();
    has(&["source"]) && has(&["programs"]) && has(&["name"]) && has(&["altnames", "entitynumber"])
}

pub(super) fn read(table: &Table<'_>) -> Result<ParsedList, ListError> {
    let column = |name| table.header.position(&[name]);
    let [source, kind, programmes, name, aliases] = ["source", "type", "programs", "name", "altnames"].map(column);
    let [numbers, call_sign, addresses] = ["ids", "callsign", "addresses"].map(column);
    let references = ["id", "entitynumber", "name"].map(column);
    let countries = ["citizenships", "nationalities", "vesselflag"].map(column);
    let mut entries = Vec::new();
    for row in table.full_width_rows() {
        let row = row?;
        let values = |column| row.get(column).split(';').map(str::trim);
        let id = references.iter().map(|index| row.get(*index)).find(|id| !id.is_empty());
        let kind = EntryKind::from_label(row.get(kind)).unwrap_or(EntryKind::Party);
        let mut entry = Entry::new(id.unwrap_or_default(), kind);
        values(name).for_each(|name| entry.add_name(strip_successor_clause(name), false));
        // The Treasury always separates aliases with semicolons; other agencies may use commas.
        let may_be_list = !row.get(source).contains("Treasury");
        for alias in values(aliases).map(strip_successor_clause) {
            let is_list = may_be_list
                && !is_surname_first(alias)
                && add_split_names(&mut entry, alias, false, CommaMode::Separator) > 1;
            if !is_list || alias.chars().count() <= MAX_NAME_CHARS {
                entry.add_name(alias, false);
            }
        }
        values(programmes)
            .chain([row.get(source)])
            .for_each(|value| entry.add_programme(value));
        values(numbers).for_each(|number| add_identifier(&mut entry, number));
        identifiers::add_from_field(&mut entry, "call sign", row.get(call_sign));
        for address in values(addresses) {
            entry.add_address([address]);
            let country = address.rsplit(',').next().map(str::trim);
            entry.add_country(country.filter(|code| code.len() == 2).unwrap_or_default());
        }
        countries
            .into_iter()
            .flat_map(values)
            .for_each(|value| entry.add_country(value));
        entry.shrink_to_fit();
        entries.push(entry);
        check_limit(entries.len(), MAX_ENTRIES, "entries")?;
    }
    Ok(ParsedList::new(Format::UsScreeningCsv, None, entries))
}

/// Removes a clause such as "and any successor, sub-unit, or subsidiary thereof", which the State Department appends to
/// names.
fn strip_successor_clause(name: &str) -> &str {
    let lower = name.to_ascii_lowercase();
    let clauses = [
        "and any successor",
        "and its successor",
        "and all successor",
        "and its sub-unit",
        "and its subunit",
        "and its subsidiaries",
    ];
    let end = clauses.iter().filter_map(|clause| lower.find(clause)).min();
    name[..end.unwrap_or(name.len())].trim_end_matches([' ', ','])
}

/// Adds the identifier from a comma-separated list of a document's type, number, country and dates.
fn add_identifier(entry: &mut Entry, text: &str) {
    let parts = text.split(',').map(str::trim);
    let is_value = |part: &&str| match part.contains(|c: char| c.is_ascii_digit()) {
        true => iso_date(part, DateOrder::MonthFirst).is_none(),
        false => text.contains("SWIFT") && part.bytes().all(|byte| byte.is_ascii_uppercase()),
    };
    let (values, labels): (Vec<&str>, Vec<&str>) = parts.partition(is_value);
    let label = Some(labels.join(" ")).filter(|label| !label.is_empty());
    let label = label.as_deref().unwrap_or(text);
    if !identifiers::is_non_identifier_label(text) {
        values
            .iter()
            .for_each(|value| identifiers::add_from_field(entry, label, value));
    }
}
