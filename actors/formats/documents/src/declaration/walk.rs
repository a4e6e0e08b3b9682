//! Traverses all elements once, collecting parties, bills of lading and references at any depth and reporting unused
//! content.

use std::collections::BTreeSet;

use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::Finding;
use portcullis_domain::manifest::{PARTIES_MAX, PartyDetails, PartyRole};

use super::reader::Reader;
use super::references::{self, PartyNumbers};
use super::values::normalised;
use super::{ScopedDetails, excerpt, unused};
use crate::multi_value;
use crate::unread::{self, Relevance, UsageTracker};
use crate::xml::Element;

/// An element's byte offset, the parent's name, and the element or attribute name.
type Location<'e> = (usize, &'e str, &'e str);

/// Free-text elements that often mention a party, and are therefore screened as parties.
const REMARK_ELEMENTS: [&str; 3] = ["StatementDescription", "MarksNumbersID", "Content"];

/// The data collected for one scope: either all containers or a subset.
#[derive(Default)]
struct Scope<'e> {
    details: ScopedDetails,
    seen_parties: BTreeSet<(PartyRole, String)>,
    unused_text: UsageTracker<Location<'e>>,
}

pub(super) struct Walker<'r, 'e> {
    reader: &'r mut Reader,
    current_scope: Scope<'e>,
    unused_values: UsageTracker<Location<'e>>,
    finished_scopes: Vec<ScopedDetails>,
    party_numbers: PartyNumbers,
    /// The offsets of elements already included in a party.
    party_offsets: BTreeSet<usize>,
    /// True while visiting a party, an address or a vehicle.
    in_personal_group: bool,
}

fn role_of(name: &str) -> Option<PartyRole> {
    Some(match name {
        "Importer" => PartyRole::Importer,
        "Exporter" => PartyRole::Exporter,
        "Declarant" => PartyRole::Declarant,
        "Agent" => PartyRole::Agent,
        "Carrier" => PartyRole::Carrier,
        "Consignor" => PartyRole::Consignor,
        "Consignee" | "UltimateConsignee" => PartyRole::Consignee,
        "NotifyParty" => PartyRole::Notify,
        "Manufacturer" | "Producer" => PartyRole::Manufacturer,
        "Buyer" => PartyRole::Buyer,
        "Seller" | "Supplier" => PartyRole::Seller,
        "AuthorisationHolder" | "Payer" | "Surety" | "Submitter" | "Consolidator" => PartyRole::Other,
        _ if name.ends_with("Party") => PartyRole::Other,
        _ => return None,
    })
}

fn findings(tracker: &UsageTracker<Location<'_>>) -> Vec<Finding> {
    tracker.typed_findings(|(offset, parent, name)| {
        (
            format!("{}/{}", excerpt(parent), excerpt(name)),
            detail!("declaration-position-element", offset_bytes = offset),
        )
    })
}

impl Scope<'_> {
    fn finish(mut self) -> ScopedDetails {
        let details = &mut self.details;
        details.findings.extend(findings(&self.unused_text));
        details.parties.sort_by_key(|(role, _)| *role);
        // Retain one party beyond the limit, so that the overflow is reported later.
        details.parties.truncate(PARTIES_MAX + 1);
        self.details
    }
}

impl<'r, 'e> Walker<'r, 'e> {
    /// Returns the details shared by all containers, and the container-specific details. `root` is the declaration or
    /// its enclosing `MetaData`.
    pub(super) fn run(
        reader: &'r mut Reader,
        root: &'e Element<'e>,
        declaration: &'e Element<'e>,
    ) -> (ScopedDetails, Vec<ScopedDetails>) {
        let mut walker = Self {
            reader,
            current_scope: Scope::default(),
            unused_values: UsageTracker::default(),
            finished_scopes: Vec::new(),
            party_numbers: PartyNumbers::new(
                root.self_and_descendants()
                    .filter(|element| role_of(element.name).is_some()),
            ),
            party_offsets: BTreeSet::new(),
            in_personal_group: false,
        };
        // Add these parties first. The first party of a role is hashed into the declaration's reference, so the order
        // must be stable across releases.
        let shipment = declaration.child("GoodsShipment");
        let parents = [
            shipment,
            Some(declaration),
            shipment.and_then(|goods_shipment| goods_shipment.child("Consignment")),
        ];
        for party in parents.into_iter().flatten().flat_map(|parent| &parent.children) {
            if let Some(role) = role_of(party.name) {
                walker.read_party(party, role, true);
            }
        }
        walker.visit("", root, false, false);
        let mut shared = walker.current_scope.finish();
        shared.findings.extend(findings(&walker.unused_values));
        (shared, walker.finished_scopes)
    }

    /// Visits `element` and its descendants. The XML parser's depth limit bounds the recursion.
    fn visit(&mut self, parent: &'e str, element: &'e Element<'e>, in_irrelevant_group: bool, repeated: bool) {
        let scope_containers = self.reader.scopes.remove(&element.offset);
        let outer_scope = scope_containers
            .is_some()
            .then(|| std::mem::take(&mut self.current_scope));
        let role = role_of(element.name);
        let in_irrelevant_group = role.is_none() && (in_irrelevant_group || unused::is_irrelevant_group(element.name));
        // Traders sometimes put free text in a document's `ID`.
        let is_reference = element.name == "ID" && parent.ends_with("Document");
        if let Some(role) = role {
            self.read_party(element, role, true);
        } else if REMARK_ELEMENTS.contains(&element.name) || (is_reference && unread::is_phrase(element.trimmed_text()))
        {
            self.read_remark(element);
        } else if !in_irrelevant_group && element.name != "Commodity" && element.child("Name").is_some() {
            self.read_party(element, PartyRole::Other, false);
        }
        if element.name.ends_with("Document") {
            self.read_bills(element);
        }
        let was_personal = self.in_personal_group;
        self.in_personal_group |= role.is_some() || references::is_personal_group(element);
        self.collect_identifiers(parent, element);
        if self.reader.unparsed_code_offsets.contains(&element.offset) {
            self.register_unused((element.offset, parent, element.name), Relevance::Text);
        } else if !element.trimmed_text().is_empty() && !self.reader.is_used(element) {
            let relevance = unused::element_relevance(parent, element, in_irrelevant_group, repeated);
            self.register_unused((element.offset, parent, element.name), relevance);
        }
        for (name, value) in &element.attributes {
            self.register_unused(
                (element.offset, element.name, name),
                unused::attribute_relevance(name, value),
            );
        }
        let mut previous: Option<&Element<'_>> = None;
        for child in &element.children {
            let repeated = previous
                .is_some_and(|previous| previous.name == child.name && previous.trimmed_text() != child.trimmed_text());
            self.visit(element.name, child, in_irrelevant_group, repeated);
            previous = Some(child);
        }
        self.in_personal_group = was_personal;
        if let Some((equipment, outer_scope)) = scope_containers.zip(outer_scope) {
            let found = std::mem::replace(&mut self.current_scope, outer_scope).finish();
            if found != ScopedDetails::default() {
                self.finished_scopes.push(ScopedDetails { equipment, ..found });
            }
        }
    }

    /// Collects vessel names, and the references in any element that was not parsed as something else.
    fn collect_identifiers(&mut self, parent: &str, element: &Element<'_>) {
        let (identifiers, text) = (&mut self.current_scope.details.identifiers, element.trimmed_text());
        if references::is_vessel(element) {
            let names = element.children("ID").chain(element.children("Name"));
            names.for_each(|name| identifiers.add_vessel(name.trimmed_text()));
        }
        for (name, value) in &element.attributes {
            if unused::attribute_relevance(name, value) != Relevance::Irrelevant {
                identifiers.add(value, |_| true);
            }
        }
        let is_read = || self.reader.is_used(element) && !self.reader.unparsed_code_offsets.contains(&element.offset);
        let is_parsed = match (parent, element.name) {
            ("TransportEquipment", "ID") => {
                is_read() && (EquipmentId::new(text).is_ok() || multi_value::split_containers(text).is_some())
            }
            ("Classification", "ID") => {
                is_read() && !text.contains(char::is_alphabetic) && multi_value::digit_count(text).is_multiple_of(2)
            }
            (_, "UNDGID") => is_read(),
            _ => unused::is_quantity(parent, element),
        };
        if !is_parsed && !self.party_offsets.contains(&element.offset) {
            identifiers.add(text, |keys| {
                self.in_personal_group
                    || !references::is_non_personal(parent, element.name)
                    || self.party_numbers.occur_in(keys)
            });
        }
    }

    fn register_unused(&mut self, location: Location<'e>, relevance: Relevance) {
        match relevance {
            Relevance::Text => self.current_scope.unused_text.register(location, relevance),
            _ => self.unused_values.register(location, relevance),
        }
    }

    /// Adds a party's identifiers, then its name, each as a separate entry. The identifiers come first because the
    /// first entry is used to identify the trader. The name is needed because most watch lists have only names.
    fn read_party(&mut self, element: &'e Element<'e>, role: PartyRole, include_ids: bool) {
        let mut consume_part = |part: &'e Element<'e>| {
            self.party_offsets.insert(part.offset);
            self.reader.consume_text(part)
        };
        let ids = element
            .children("ID")
            .filter(|_| include_ids)
            .filter_map(&mut consume_part);
        let mut names: Vec<String> = ids.map(normalised).collect();
        let lines = std::iter::once(element).chain(element.children("Name"));
        let name = Vec::from_iter(lines.filter_map(&mut consume_part)).join(" ");
        names.extend((!name.is_empty()).then(|| normalised(&name)));
        let (mut lines, mut country) = (Vec::new(), String::new());
        for part in element
            .children("Address")
            .flat_map(Element::self_and_descendants)
            .filter(|part| part.name != "TypeCode")
        {
            match consume_part(part) {
                Some(code) if part.name == "CountryCode" && country.is_empty() && code.len() == 2 => {
                    country = code.to_ascii_uppercase();
                }
                line => lines.extend(line),
            }
        }
        let mut address = normalised(&lines.join(", "));
        let name_for_address = names.pop().unwrap_or_else(|| std::mem::take(&mut address));
        for name in &names {
            self.add_party(
                role,
                PartyDetails {
                    name,
                    ..PartyDetails::default()
                },
                element.name,
            );
        }
        self.add_party(
            role,
            PartyDetails {
                name: &name_for_address,
                address: &address,
                country: &country,
            },
            element.name,
        );
    }

    fn read_remark(&mut self, element: &'e Element<'e>) {
        let text = self.reader.consume_text(element).unwrap_or_default();
        // Some statements consist only of "importer" or "exporter", to indicate which party is the declarant. They name
        // nobody, so they need no screening.
        let is_role = ["importer", "exporter"]
            .iter()
            .any(|role| text.eq_ignore_ascii_case(role));
        if unread::words(text).next().is_some() && !is_role {
            self.party_offsets.insert(element.offset);
            self.add_party(
                PartyRole::Other,
                PartyDetails {
                    name: &normalised(text),
                    ..PartyDetails::default()
                },
                element.name,
            );
        }
    }

    fn add_party(&mut self, role: PartyRole, party: PartyDetails<'_>, field: &str) {
        let (value, is_complete) = unread::encode_party(party);
        let Scope {
            details, seen_parties, ..
        } = &mut self.current_scope;
        if !is_complete && details.findings.is_empty() {
            details.findings.push(unread::truncation_finding(&excerpt(field)));
        }
        if !party.name.is_empty() && seen_parties.insert((role, value.clone())) {
            details.parties.push((role, value));
        }
    }

    /// Adds the bills of lading in a transport document. Type codes follow UN/EDIFACT code list 1001, with or without
    /// the EU's `N` prefix.
    fn read_bills(&mut self, document: &'e Element<'e>) {
        let is_house_bill = match document.text_at(&["TypeCode"]).map(|code| code.trim_start_matches('N')) {
            Some("703" | "714") => true,
            Some("704" | "705" | "706" | "707" | "710") => false,
            None if document.name == "TransportContractDocument" => false,
            _ => return,
        };
        for id in document.children("ID") {
            for bill in multi_value::split_numbers(id.trimmed_text())
                .iter()
                .filter_map(|number| unread::parse_bill(number, is_house_bill))
            {
                self.reader.mark_used(id);
                self.current_scope.details.bills.push(bill);
            }
        }
    }
}
