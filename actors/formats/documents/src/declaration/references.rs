//! Classifies the references in a declaration as personal or non-personal data.

use std::collections::BTreeSet;

use portcullis_domain::routing::search_key;
use portcullis_domain::text::Text;

use crate::xml::Element;

/// Name suffixes of the groups whose codes and ids identify cargo, documents or places.
const CARGO_GROUP_SUFFIXES: [&str; 19] = [
    "MetaData",
    "Declaration",
    "Shipment",
    "Consignment",
    "Item",
    "Commodity",
    "Classification",
    "DangerousGoods",
    "Packaging",
    "Equipment",
    "Seal",
    "Document",
    "UCR",
    "Invoice",
    "Location",
    "Office",
    "Warehouse",
    "DutyTaxFee",
    "TransportMeans",
];
/// Children of cargo groups that do not identify a person.
const NON_PERSONAL_ELEMENTS: [&str; 8] = [
    "ID",
    "Name",
    "MarksNumbersID",
    "JourneyID",
    "QuotaOrderID",
    "UNDGID",
    "Description",
    "CargoDescription",
];
/// Number of leading digits of a party's number that are enough to identify the party.
const ID_PREFIX_LEN: usize = 8;

/// Returns whether `element` describes a vessel. Identification types 10 and 11 are sea-going vessels, 80 and 81 are
/// barges, and modes 1 and 8 are transport by water.
pub(super) fn is_vessel(element: &Element<'_>) -> bool {
    element.name.ends_with("TransportMeans")
        && match element.text_at(&["IdentificationTypeCode"]) {
            Some(kind) => matches!(kind, "10" | "11" | "80" | "81"),
            None => matches!(element.text_at(&["ModeCode"]), Some("1" | "8")),
        }
}

/// Returns whether a non-party group may hold personal data, such as contact details or a vehicle's licence plate.
pub(super) fn is_personal_group(element: &Element<'_>) -> bool {
    matches!(element.name, "Contact" | "Communication" | "Address")
        || (element.name.ends_with("TransportMeans") && !is_vessel(element))
}

/// Returns whether an element is known not to identify a person.
pub(super) fn is_non_personal(parent: &str, name: &str) -> bool {
    CARGO_GROUP_SUFFIXES.iter().any(|suffix| parent.ends_with(suffix))
        && (NON_PERSONAL_ELEMENTS.contains(&name) || name.ends_with("Code") || name.ends_with("ReferenceID"))
}

/// Prefixes of the parties' identification numbers. Consignment, authorisation and guarantee references often embed
/// these numbers.
pub(super) struct PartyNumbers(BTreeSet<Vec<u8>>);

impl PartyNumbers {
    pub(super) fn new<'e>(parties: impl Iterator<Item = &'e Element<'e>>) -> Self {
        let keys = parties
            .flat_map(|party| party.children("ID"))
            .map(|id| search_key(id.trimmed_text()));
        let id_prefix = |key: String| {
            let digits = key.trim_start_matches(char::is_alphabetic);
            let part = if digits.len() >= ID_PREFIX_LEN { digits } else { &key };
            Vec::from_iter(part.bytes().take(ID_PREFIX_LEN))
        };
        Self(keys.map(id_prefix).collect())
    }

    /// Returns whether any of the normalised references in `keys` embeds the number of a party or another trader.
    pub(super) fn occur_in(&self, keys: &[Text]) -> bool {
        let mut parts = keys
            .iter()
            .flat_map(|key| key.as_bytes().windows(ID_PREFIX_LEN).chain([key.as_bytes()]));
        // A unique consignment reference (UCR) is a year digit, a country code and a trader's number. That trader need
        // not be a listed party.
        let is_ucr = |key: &Text| {
            key.as_bytes().get(..3 + ID_PREFIX_LEN).is_some_and(|start| {
                (0..)
                    .zip(start)
                    .all(|(index, byte)| byte.is_ascii_digit() != matches!(index, 1 | 2))
            })
        };
        keys.iter().any(is_ucr) || parts.any(|part| self.0.contains(part))
    }
}
