//! Parses the UN Security Council consolidated list.

use portcullis_documents::xml::Element;

use super::{DateOrder, ParsedList, identifiers, iso_date};
use crate::list::{Entry, EntryKind, Format};

/// The XML elements that are parsed only once per parent.
pub(super) const SINGLETON_ELEMENTS: &str = "FIRST_NAME SECOND_NAME THIRD_NAME FOURTH_NAME ALIAS_NAME NUMBER";
/// The remaining parsed elements, followed by those that are safe to ignore because they contain no names.
pub(super) const KNOWN_ELEMENTS: &str = "REFERENCE_NUMBER DATAID NAME_ORIGINAL_SCRIPT QUALITY TYPE_OF_DOCUMENT UN_LIST_TYPE COMMENTS1 \
    STREET ZIP_CODE CITY STATE_PROVINCE COUNTRY VALUE \
    CITY_OF_BIRTH CITY_OF_ISSUE COUNTRY_OF_BIRTH COUNTRY_OF_ISSUE DATE DATE_OF_BIRTH DATE_OF_ISSUE FROM_YEAR GENDER \
    ISSUING_COUNTRY LISTED_ON NOTE TO_YEAR TYPE_OF_DATE TYPE_OF_DOCUMENT2 VERSIONNUM YEAR SUBMITTED_BY HAS_INTERPOL_LINK \
    INTERPOL_LINK";

pub(super) fn read(root: &Element<'_>) -> ParsedList {
    let entries = root
        .children
        .iter()
        .flat_map(|group| &group.children)
        .filter_map(|element| match element.name {
            "INDIVIDUAL" => Some(parse_entry(element, EntryKind::Person)),
            "ENTITY" => Some(parse_entry(element, EntryKind::Organisation)),
            _ => None,
        });
    ParsedList::new(
        Format::UnXml,
        root.attribute("dateGenerated")
            .and_then(|date| iso_date(date, DateOrder::DayFirst)),
        entries.collect(),
    )
}

fn parse_entry(element: &Element<'_>, kind: EntryKind) -> Entry {
    let id = element.text_at(&["REFERENCE_NUMBER"]).or(element.text_at(&["DATAID"]));
    let mut entry = Entry::new(id.unwrap_or_default(), kind);
    let parts = ["FIRST_NAME", "SECOND_NAME", "THIRD_NAME", "FOURTH_NAME"];
    entry.add_name(
        &parts.map(|part| element.text_at(&[part]).unwrap_or_default()).join(" "),
        false,
    );
    for child in &element.children {
        let text = |name| child.text_at(&[name]).unwrap_or_default();
        match child.name {
            "NAME_ORIGINAL_SCRIPT" => entry.add_name(child.trimmed_text(), false),
            "INDIVIDUAL_ALIAS" | "ENTITY_ALIAS" => {
                add_alias(
                    &mut entry,
                    text("ALIAS_NAME"),
                    text("QUALITY").eq_ignore_ascii_case("low"),
                );
            }
            "INDIVIDUAL_DOCUMENT" => identifiers::add_from_field(&mut entry, text("TYPE_OF_DOCUMENT"), text("NUMBER")),
            "INDIVIDUAL_ADDRESS" | "ENTITY_ADDRESS" => {
                entry.add_address(["STREET", "ZIP_CODE", "CITY", "STATE_PROVINCE"].map(text));
                entry.add_country(text("COUNTRY"));
            }
            "NATIONALITY" => child
                .children
                .iter()
                .for_each(|country| entry.add_country(country.trimmed_text())),
            "UN_LIST_TYPE" => entry.add_programme(child.trimmed_text()),
            "COMMENTS1" => identifiers::add_imo_numbers(&mut entry, child.trimmed_text()),
            _ => {}
        }
    }
    entry
}

/// Adds the names in an alias field. The field can hold several semicolon-separated names, followed by a note or
/// alternative spellings in parentheses.
fn add_alias(entry: &mut Entry, field: &str, weak: bool) {
    let parts = field
        .trim_end_matches(',')
        .strip_suffix(')')
        .and_then(|field| field.split_once('('));
    let (names, note) = parts.unwrap_or((field, ""));
    for name in names.split(';') {
        entry.add_name(name, weak);
    }
    // Skip notes such as "birth name", which start in lower case. A single word is added as a weak alias, because it is
    // only an abbreviation or a variant of one part of the name.
    for name in note
        .split(';')
        .map(str::trim)
        .filter(|name| !name.starts_with(char::is_lowercase))
    {
        entry.add_name(name, weak || !name.contains(' '));
    }
}
