//! Parses the EU financial sanctions file, version 1.1, as XML or CSV.

use std::collections::BTreeMap;

use portcullis_documents::xml::Element;

use super::table::Table;
use super::{DateOrder, ParsedList, check_limit, identifiers, iso_date};
use crate::error::ListError;
use crate::list::{Entry, EntryKind, Format, MAX_ENTRIES};

/// The column that identifies the CSV format.
pub(super) const NAME_COLUMN: &str = "namealiaswholename";
/// The columns that are parsed, followed by those that are safe to ignore because they contain no names.
pub(super) const KNOWN_COLUMNS: &str = "namealiaswholename namealiasfirstname namealiasmiddlename namealiaslastname namealiasstrong \
    filegenerationdate entity* identification* address* citizenship* \
    birthdate* namealiasnamelanguage namealiasgender namealiastitle namealiasfunction namealiaslogicalid namealiasregulation* \
    namealiasremark";
/// The XML elements that contain text. All other data is in attributes.
pub(super) const KNOWN_ELEMENTS: &str = "remark publicationUrl";

pub(super) fn read_xml(root: &Element<'_>) -> ParsedList {
    ParsedList::new(
        Format::EuXml,
        root.attribute("generationDate")
            .and_then(|date| iso_date(date, DateOrder::DayFirst)),
        root.children("sanctionEntity").map(xml_entry).collect(),
    )
}

fn xml_entry(element: &Element<'_>) -> Entry {
    let reference = element.attribute("euReferenceNumber").filter(|id| !id.is_empty());
    let mut entry = Entry::new(
        reference.or(element.attribute("logicalId")).unwrap_or_default(),
        EntryKind::Party,
    );
    for child in &element.children {
        let value = |name| child.attribute(name).unwrap_or_default();
        match child.name {
            "subjectType" => entry.kind = EntryKind::from_label(value("code")).unwrap_or(EntryKind::Party),
            "regulation" => entry.add_programme(value("programme")),
            "nameAlias" => {
                let parts = ["firstName", "middleName", "lastName"].map(value).join(" ");
                let whole_name = Some(value("wholeName")).filter(|name| !name.is_empty());
                entry.add_name(whole_name.unwrap_or(&parts), value("strong") == "false");
            }
            "identification" => {
                identifiers::add_from_field(&mut entry, value("identificationTypeCode"), value("number"))
            }
            "address" => {
                entry.add_address(["street", "poBox", "zipCode", "city", "region"].map(value));
                entry.add_country(value("countryDescription"));
            }
            "citizenship" => entry.add_country(value("countryDescription")),
            "remark" => identifiers::add_imo_numbers(&mut entry, child.trimmed_text()),
            _ => {}
        }
    }
    entry
}

/// Parses the CSV format, in which each row holds one name, address or document of an entity.
pub(super) fn read_csv(table: &Table<'_>) -> Result<ParsedList, ListError> {
    let [
        date,
        logical_id,
        reference,
        kind,
        programme,
        remark,
        name,
        strong,
        number,
        number_type,
    ] = [
        "filegenerationdate",
        "entitylogicalid",
        "entityeureferencenumber",
        "entitysubjecttype",
        "entityregulationprogramme",
        "entityremark",
        NAME_COLUMN,
        "namealiasstrong",
        "identificationnumber",
        "identificationtypecode",
    ]
    .map(|name| table.header.position(&[name]));
    let column = |name| table.header.position(&[name]);
    let parts = ["namealiasfirstname", "namealiasmiddlename", "namealiaslastname"].map(column);
    let address = [
        "addressstreet",
        "addresspobox",
        "addresszipcode",
        "addresscity",
        "addressregion",
    ]
    .map(column);
    let countries = ["addresscountrydescription", "citizenshipcountrydescription"].map(column);
    let (mut entries, mut entry_index_by_id, mut published) = (Vec::new(), BTreeMap::new(), None);
    for row in table.full_width_rows() {
        let row = row?;
        let id = [reference, logical_id]
            .into_iter()
            .map(|column| row.get(column))
            .find(|id| !id.is_empty());
        let is_nameless = parts.iter().chain([&name]).all(|index| row.get(*index).is_empty());
        let id = id.or(is_nameless.then_some(""));
        let id = id.ok_or_else(|| row.error("Entity_LogicalId is missing; download the file again".to_owned()))?;
        published = published.or_else(|| iso_date(row.get(date), DateOrder::DayFirst));
        let position = *entry_index_by_id.entry(id.to_owned()).or_insert_with(|| {
            entries.push(Entry::new(
                id,
                EntryKind::from_label(row.get(kind)).unwrap_or(EntryKind::Party),
            ));
            entries.len() - 1
        });
        check_limit(entries.len(), MAX_ENTRIES, "entries")?;
        let entry = &mut entries[position];
        let (whole_name, parts) = (row.get(name), parts.map(|index| row.get(index)).join(" "));
        entry.add_address(address.map(|index| row.get(index)));
        countries.iter().for_each(|index| entry.add_country(row.get(*index)));
        entry.add_name(
            if whole_name.is_empty() { &parts } else { whole_name },
            row.get(strong).eq_ignore_ascii_case("false"),
        );
        entry.add_programme(row.get(programme));
        identifiers::add_from_field(entry, row.get(number_type), row.get(number));
        identifiers::add_imo_numbers(entry, row.get(remark));
    }
    Ok(ParsedList::new(Format::EuCsv, published, entries))
}
