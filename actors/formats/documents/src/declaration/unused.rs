//! Classifies the elements and attributes that the parser did not use. The rules follow naming conventions, so repeated
//! elements and those from unknown national profiles are reported too.

use crate::goods_codes::is_placeholder_code;
use crate::unread::{Relevance, is_phrase};
use crate::xml::Element;

/// In the WCO Data Model, an element's name ends in the type of its value. These suffixes mark masses, sizes, money,
/// counts and times.
const VALUE_SUFFIXES: [&str; 5] = ["Measure", "Amount", "Quantity", "RateNumeric", "DateTime"];
/// Suffixes of codes, positions and references. Such elements are irrelevant unless they hold a phrase or are repeated.
const CODE_SUFFIXES: [&str; 4] = ["Code", "Numeric", "Indicator", "ID"];
/// Name suffixes of groups that describe a place, a vehicle or a telephone number. Text nested in such a group is
/// irrelevant too, but parties and quantities are not.
const IRRELEVANT_GROUPS: [&str; 5] = ["Location", "Office", "TradeTerms", "TransportMeans", "Communication"];
/// Elements that describe the message or the packing.
const IRRELEVANT_ELEMENTS: [&str; 6] = [
    "WCOTypeName",
    "ResponsibleAgencyName",
    "AgencyAssignedCustomizationName",
    "FunctionalDefinition",
    "PackingMaterialDescription",
    "IssueLocationID",
];
/// Name prefixes of attributes that only describe a value's format.
const FORMAT_ATTRIBUTE_PREFIXES: [&str; 9] = [
    "unit",
    "currency",
    "format",
    "language",
    "list",
    "scheme",
    "schemaLocation",
    "noNamespace",
    "nil",
];

fn ends_with_any(name: &str, suffixes: &[&str]) -> bool {
    suffixes.iter().any(|suffix| name.ends_with(suffix))
}

pub(super) fn is_irrelevant_group(name: &str) -> bool {
    ends_with_any(name, &IRRELEVANT_GROUPS)
}

/// Returns whether `name` is the child that holds the value of a `DateTime` parent.
fn is_time_text(parent: &str, name: &str) -> bool {
    parent.ends_with("DateTime") && name.starts_with("DateTime")
}

/// Returns whether an element is a mass, amount, count or time, based on its name and text.
pub(super) fn is_quantity(parent: &str, element: &Element<'_>) -> bool {
    (ends_with_any(element.name, &VALUE_SUFFIXES) || is_time_text(parent, element.name))
        && !element
            .trimmed_text()
            .contains(|c: char| c.is_alphabetic() && !matches!(c, 'T' | 'Z'))
}

/// Classifies an unused element's text. `repeated` is true if the previous sibling has the same name but different
/// text.
pub(super) fn element_relevance(
    parent: &str,
    element: &Element<'_>,
    in_irrelevant_group: bool,
    repeated: bool,
) -> Relevance {
    let (name, text) = (element.name, element.trimmed_text());
    let describes_goods = match parent {
        "Classification" | "ExportCountry" | "Seal" => name == "ID",
        "TransportEquipment" => matches!(name, "ID" | "CharacteristicCode"),
        "DangerousGoods" => name == "UNDGID",
        "Origin" => name == "CountryCode",
        _ => false,
    };
    let is_value = describes_goods || ends_with_any(name, &VALUE_SUFFIXES) || is_time_text(parent, name);
    let is_code = ends_with_any(name, &CODE_SUFFIXES);
    if IRRELEVANT_ELEMENTS.contains(&name) || (in_irrelevant_group && !is_value) {
        Relevance::Irrelevant
    } else if !is_value && !is_code {
        Relevance::of_unknown_field(text)
    } else if is_phrase(text) || (name == "UNDGID" && !is_placeholder_code(text)) {
        Relevance::Text
    } else if is_value || repeated {
        Relevance::Value
    } else {
        Relevance::Irrelevant
    }
}

pub(super) fn attribute_relevance(name: &str, value: &str) -> Relevance {
    match value.trim().is_empty()
        || FORMAT_ATTRIBUTE_PREFIXES
            .iter()
            .any(|prefix| name.to_lowercase().starts_with(&prefix.to_lowercase()))
    {
        true => Relevance::Irrelevant,
        false => Relevance::of_unknown_field(value),
    }
}
