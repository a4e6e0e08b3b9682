//! Parses the UK Sanctions List, as CSV or XML.

use std::collections::BTreeMap;

use portcullis_documents::xml::Element;

use super::table::{Header, Table};
use super::{DateOrder, ParsedList, check_limit, identifiers, iso_date};
use crate::error::ListError;
use crate::list::{Entry, EntryKind, Format, MAX_ENTRIES};

/// Given names come first; the sixth part is the surname, or the whole name of an entity or ship.
const NAME_COLUMNS: [&str; 6] = ["name1", "name2", "name3", "name4", "name5", "name6"];
const NAME_ELEMENTS: [&str; 6] = ["Name1", "Name2", "Name3", "Name4", "Name5", "Name6"];
/// The label, CSV column and XML element of each kind of identifier.
const IDENTIFIER_FIELDS: [(&str, &str, &str); 5] = [
    ("passport", "passportnumber", "PassportNumber"),
    ("id", "nationalidentifiernumber", "NationalIdentifierNumber"),
    (
        "registration",
        "businessregistrationnumbers",
        "BusinessRegistrationNumber",
    ),
    ("imo", "imonumber", "IMONumber"),
    ("id", "hullidentificationnumberhin", "HullIdentificationNumber"),
];
/// The columns that are parsed, followed by those that are safe to ignore because they never name the listed party.
pub(super) const KNOWN_COLUMNS: &str = "uniqueid name1 name2 name3 name4 name5 name6 nametype aliasstrength namenonlatinscript \
    regimename designationtype individualentityship addressline* addresspostalcode addresscountry nationalityies \
    currentbelievedflagofship passportnumber nationalidentifiernumber businessregistrationnumbers imonumber \
    hullidentificationnumberhin \
    lastupdated ofsigroupid unreferencenumber title nonlatinscript* designationsource sanctionsimposed otherinformation \
    ukstatementofreasons phonenumber website emailaddress datedesignated dob nationalidentifieradditionalinformation \
    passportadditionalinformation position gender townofbirth countryofbirth typeofentity subsidiaries parentcompany \
    currentowneroperators previousowneroperators previousflags typeofship tonnageofship lengthofship yearbuilt";
/// The XML elements that are parsed only once per parent.
pub(super) const SINGLETON_ELEMENTS: &str = "Name1 Name2 Name3 Name4 Name5 Name6";
pub(super) const KNOWN_ELEMENTS: &str = "DateGenerated UniqueID NameType AliasStrength NameNonLatinScript RegimeName \
    IndividualEntityShip AddressLine1 AddressLine2 AddressLine3 AddressLine4 AddressLine5 AddressLine6 AddressPostalCode \
    AddressCountry Nationality CurrentBelievedFlagOfShip PassportNumber NationalIdentifierNumber BusinessRegistrationNumber \
    IMONumber HullIdentificationNumber \
    LastUpdated DateDesignated OFSIGroupID UNReferenceNumber NonLatinScriptType NonLatinScriptLanguage Title DesignationSource \
    SanctionsImposed OtherInformation UKStatementofReasons PhoneNumber EmailAddress Website DOB Position Gender TownOfBirth \
    CountryOfBirth PassportAdditionalInformation NationalIdentifierAdditionalInformation TypeOfEntity Subsidiary ParentCompany \
    CurrentOwnerOperator PreviousOwnerOperator PreviousFlag TypeOfShip TonnageOfShip LengthOfShip YearBuilt";

pub(super) fn matches_header(header: &Header) -> bool {
    ["uniqueid", "name1", "name6"]
        .iter()
        .all(|name| header.position(&[name]).is_some())
}

/// Parses the CSV format, in which an entry has one row for each combination of its names, addresses and other details.
pub(super) fn read_csv(table: &Table<'_>) -> Result<ParsedList, ListError> {
    let column = |name| table.header.position(&[name]);
    let [id, name_type, strength, non_latin, regime] = [
        "uniqueid",
        "nametype",
        "aliasstrength",
        "namenonlatinscript",
        "regimename",
    ]
    .map(column);
    let kind = table.header.position(&["designationtype", "individualentityship"]);
    let (names, numbers) = (
        NAME_COLUMNS.map(column),
        IDENTIFIER_FIELDS.map(|(label, name, _)| (label, column(name))),
    );
    let countries = ["addresscountry", "nationalityies", "currentbelievedflagofship"].map(column);
    let address = (0..table.header.names.len()).filter(|index| table.header.names[*index].starts_with("address"));
    let address = Vec::from_iter(address);
    let (mut entries, mut entry_index_by_id) = (Vec::new(), BTreeMap::new());
    for row in table.full_width_rows() {
        let row = row?;
        if row.get(id).is_empty()
            && names
                .iter()
                .chain([&non_latin])
                .any(|index| !row.get(*index).is_empty())
        {
            return Err(row.error("Unique ID is missing; download the file again".to_owned()));
        }
        let position = *entry_index_by_id.entry(row.get(id).to_owned()).or_insert_with(|| {
            let kind = EntryKind::from_label(row.get(kind)).unwrap_or(EntryKind::Party);
            entries.push(Entry::new(row.get(id), kind));
            entries.len() - 1
        });
        check_limit(entries.len(), MAX_ENTRIES, "entries")?;
        let entry = &mut entries[position];
        add_name(
            entry,
            names.map(|index| row.get(index)),
            row.get(name_type),
            row.get(strength),
        );
        entry.add_name(row.get(non_latin), false);
        entry.add_programme(row.get(regime));
        entry.add_address(address.iter().map(|index| row.get(*index)));
        countries.iter().for_each(|index| entry.add_country(row.get(*index)));
        numbers
            .iter()
            .for_each(|(label, index)| add_identifiers(entry, label, row.get(*index)));
    }
    let title = table.text.lines().next().unwrap_or_default();
    let published = title.split_once("Report Date:").and_then(|(_, date)| report_date(date));
    Ok(ParsedList::new(Format::UkCsv, published, entries))
}

/// Converts a date such as `13-Feb-2026` to `YYYY-MM-DD`.
fn report_date(text: &str) -> Option<String> {
    let mut parts = text
        .split(|c: char| !c.is_alphanumeric())
        .filter(|part| !part.is_empty());
    let (day, month, year) = (parts.next()?, parts.next()?, parts.next()?);
    let mut months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(' ');
    let month = 1 + months.position(|name| month.starts_with(name))?;
    iso_date(&format!("{day}/{month}/{year}"), DateOrder::DayFirst)
}

pub(super) fn read_xml(root: &Element<'_>) -> ParsedList {
    let published = root.text_at(&["DateGenerated"]);
    let entries = root
        .self_and_descendants()
        .filter(|element| element.name == "Designation");
    let published = published.and_then(|date| iso_date(date, DateOrder::DayFirst));
    ParsedList::new(Format::UkXml, published, entries.map(xml_entry).collect())
}

fn xml_entry(element: &Element<'_>) -> Entry {
    let kind = element
        .text_at(&["IndividualEntityShip"])
        .and_then(EntryKind::from_label);
    let id = element.text_at(&["UniqueID"]).unwrap_or_default();
    let mut entry = Entry::new(id, kind.unwrap_or(EntryKind::Party));
    for item in element.self_and_descendants() {
        let text = |name| item.text_at(&[name]).unwrap_or_default();
        match item.name {
            "Name" => add_name(
                &mut entry,
                NAME_ELEMENTS.map(text),
                text("NameType"),
                text("AliasStrength"),
            ),
            "NameNonLatinScript" => entry.add_name(item.trimmed_text(), false),
            "RegimeName" => entry.add_programme(item.trimmed_text()),
            "Address" => entry.add_address(item.children.iter().map(Element::trimmed_text)),
            "AddressCountry" | "Nationality" | "CurrentBelievedFlagOfShip" => entry.add_country(item.trimmed_text()),
            other => {
                let numbers = IDENTIFIER_FIELDS.iter().filter(|(.., name)| *name == other);
                numbers.for_each(|(label, ..)| add_identifiers(&mut entry, label, item.trimmed_text()));
            }
        }
    }
    entry
}

fn add_name(entry: &mut Entry, parts: [&str; 6], name_type: &str, strength: &str) {
    let count_before = entry.names.len();
    entry.add_name(&parts.join(" "), strength.to_lowercase().starts_with("low"));
    if name_type.eq_ignore_ascii_case("primary name") && entry.names.len() > count_before {
        entry.names.swap(0, count_before);
    }
}

/// Adds the identifiers in `field`. A field with neither digits nor a bank identifier code (BIC) is a remark, such as
/// "UNKNOWN", and is skipped.
fn add_identifiers(entry: &mut Entry, label: &str, field: &str) {
    if field.contains(char::is_numeric) || field.contains("SWIFT") || field.contains("BIC") {
        identifiers::add_from_field(entry, label, field);
    }
}
