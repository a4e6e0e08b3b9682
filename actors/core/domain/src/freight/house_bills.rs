//! Checks whether a container's house bills add up to its consolidated master bills.
//!
//! A consolidated master bill is a carrier's bill of lading that covers several consignments. Each consignment has a
//! forwarder's house bill.

use std::collections::{BTreeMap, BTreeSet};

use crate::freight::consignments::{consignment_bills, goods_bills, has_house_bill, without_consignments};
use crate::freight::declarations::declares_goods;
use crate::freight::document::DocumentKind;
use crate::freight::manifest::Manifest;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::{BillNo, Direction};

/// The words with which carriers describe a master bill whose goods only the house bills name. "Consolidated" alone is
/// also part of companies' names.
const GROUPAGE_PHRASES: [&str; 14] = [
    "consolidated cargo",
    "consolidated goods",
    "consolidated shipment",
    "consolidated container",
    "consolidation cargo",
    "consol cargo",
    "groupage",
    "grupaje",
    "carga consolidada",
    "sammelgut",
    "sammelladung",
    "per house bill",
    "per house bills",
    "per attached house",
];

/// Returns the master bills in a carrier's manifest or list whose goods are described as groupage.
pub(crate) fn groupage_bills(document: &Manifest) -> BTreeSet<BillNo> {
    let is_carriers = matches!(
        DocumentKind::of(document),
        DocumentKind::CargoManifest | DocumentKind::List
    );
    // Forwarders send house bills only to the port of import.
    let is_passing = document.routing.direction == Some(Direction::Transhipment) || document.routing.is_outbound();
    if !is_carriers || is_passing || document.routing.bills.is_empty() || has_house_bill(document) {
        return BTreeSet::new();
    }
    let items = document.goods.iter().zip(goods_bills(document));
    let groupage = items.filter(|(item, _)| describes_groupage(&item.description));
    groupage.filter_map(|(_, bill)| bill).collect()
}

fn describes_groupage(description: &str) -> bool {
    let words = description
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty());
    let text = format!(" {} ", Vec::from_iter(words).join(" ").to_ascii_lowercase());
    GROUPAGE_PHRASES
        .iter()
        .any(|phrase| text.contains(&format!(" {phrase} ")))
}

/// Makes the container of a groupage master wait for its house bills.
pub fn mark_groupage(document: &mut PackedManifest) {
    for bill in groupage_bills(document) {
        document.routing.await_house_bills(&bill);
    }
}

/// An amount of goods. Zero means unknown.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Quantity {
    mass_g: u64,
    packages: u64,
}

impl Quantity {
    fn plus(self, other: &Self) -> Self {
        Self {
            mass_g: self.mass_g.saturating_add(other.mass_g),
            packages: self.packages.saturating_add(other.packages),
        }
    }

    /// Returns whether this total of house bills accounts for `master`. A master bill may count pallets where house
    /// bills count cartons, so the masses are compared if both are known. The package counts then only set the
    /// tolerance. If either mass is unknown, the package counts decide.
    fn covers(self, master: Self) -> bool {
        let has_all_packages = self.packages >= master.packages;
        if self.mass_g == 0 || master.mass_g == 0 {
            return has_all_packages && (master.packages > 0 || master.mass_g == 0);
        }
        let tolerance_g = match self.packages {
            1.. if self.packages == master.packages => master.mass_g / 10,
            1.. if !has_all_packages => 0,
            _ => master.mass_g / 100,
        };
        self.mass_g >= master.mass_g - tolerance_g
    }
}

type QuantityByBill = BTreeMap<BillNo, Quantity>;

fn quantities_by_bill(document: &Manifest) -> QuantityByBill {
    let mut by_bill = QuantityByBill::new();
    for (item, bill) in document.goods.iter().zip(goods_bills(document)) {
        let Some(bill) = bill else { continue };
        let sum = by_bill.entry(bill).or_default();
        *sum = sum.plus(&Quantity {
            mass_g: item.gross_mass_g.unwrap_or(0),
            packages: item.packages.map_or(0, u64::from),
        });
    }
    if by_bill.len() == 1 {
        for only in by_bill.values_mut().filter(|only| only.mass_g == 0) {
            only.mass_g = document.gross_mass_g.unwrap_or(0);
        }
    }
    by_bill
}

/// Returns each bill's mass in grams, or zero if it is unknown.
pub(super) fn masses_by_bill(document: &Manifest) -> impl Iterator<Item = (BillNo, u64)> + use<> {
    let quantities = quantities_by_bill(document).into_iter();
    quantities.map(|(bill, quantity)| (bill, quantity.mass_g))
}

/// Like [`quantities_by_bill`]. With `whole_bills`, a shared mass stands for its bill.
fn comparable_quantities(document: &Manifest, whole_bills: bool) -> QuantityByBill {
    let mut by_bill = quantities_by_bill(document);
    for shared in document.routing.details.shared_masses.iter().filter(|_| whole_bills) {
        if let Some(quantity) = shared.bill.as_ref().and_then(|bill| by_bill.get_mut(bill)) {
            quantity.mass_g = shared.mass_g;
        }
    }
    by_bill
}

fn house_bills(document: &Manifest) -> BTreeSet<&BillNo> {
    let houses = document.routing.bills.iter().filter(|bill| bill.house);
    houses.map(|bill| &bill.number).collect()
}

/// Records the largest quantity seen for `bill`, so that a bill in several documents counts once.
fn record_max(by_bill: &mut QuantityByBill, bill: &BillNo, quantity: Quantity) {
    let known = by_bill.entry(bill.clone()).or_default();
    *known = quantity.max(*known);
}

/// Returns whether a master bill appears only as a reference from its house bills, which leaves its parties and total
/// unknown.
fn is_master_absent(masters: &QuantityByBill, declarations: &[PackedManifest]) -> bool {
    let mut described_bills = BTreeSet::new();
    for document in declarations {
        let kind = DocumentKind::of(document);
        if document.is_consolidated() || matches!(kind, DocumentKind::CargoManifest | DocumentKind::List) {
            described_bills.extend(consignment_bills(document).into_iter().flat_map(BillNo::spellings));
        }
    }
    !masters
        .keys()
        .all(|master| master.spellings().any(|spelling| described_bills.contains(&spelling)))
}

/// Returns whether a container has a consolidated bill whose house bills are missing or do not add up to it.
///
/// Documents do not record which house bill belongs to which master. Each master must therefore appear in a document
/// with house bills, and only the totals are compared.
pub fn are_missing(declarations: &[PackedManifest]) -> bool {
    let mut masters = QuantityByBill::new();
    for document in declarations.iter().filter(|item| item.is_consolidated()) {
        if !document.empty && document.routing.direction != Some(Direction::RemainingOnBoard) {
            // House bills that name no container must account for the whole master, not just this container's part.
            let mut houses = declarations.iter().filter(|item| has_house_bill(item));
            let quantities = comparable_quantities(document, houses.all(|item| item.joined_bill().is_some()));
            for bill in document.routing.consolidated_bills() {
                record_max(&mut masters, &bill, quantities.get(&bill).copied().unwrap_or_default());
            }
        }
    }
    if masters.is_empty() {
        return false;
    }
    let (mut houses, mut referenced_masters) = (QuantityByBill::new(), BTreeSet::new());
    for document in declarations.iter().filter(|item| declares_goods(item)) {
        let mut quantities = comparable_quantities(document, document.joined_bill().is_some());
        let document_houses = house_bills(document);
        quantities.retain(|bill, _| document_houses.contains(bill));
        let bills = BTreeSet::from_iter(document.routing.bills.iter().flat_map(|bill| bill.number.spellings()));
        let document_masters = Vec::from_iter(masters.keys().filter(|master| {
            master.spellings().any(|item| bills.contains(&item)) && quantities.keys().any(|house| house != *master)
        }));
        for (bill, quantity) in quantities.iter().filter(|_| !document_masters.is_empty()) {
            record_max(&mut houses, bill, *quantity);
        }
        referenced_masters.extend(document_masters);
    }
    let total = |all: &QuantityByBill| all.values().fold(Quantity::default(), Quantity::plus);
    referenced_masters.len() < masters.len()
        || !total(&houses).covers(total(&masters))
        || is_master_absent(&masters, declarations)
}

/// Returns the load's mass without double-counting bills that appear in several formats, or in the same document as
/// their house bills.
///
/// Returns `None` unless some document has one of the manifest formats that cluster version 6 introduced, and all goods
/// have a bill and a mass.
pub(super) fn mass_by_bill(documents: &[&PackedManifest]) -> Option<u64> {
    if !documents.iter().any(|manifest| manifest.has_manifest_format()) {
        return None;
    }
    let (mut by_bill, mut masters, mut houses) = (QuantityByBill::new(), BTreeSet::new(), BTreeSet::new());
    for document in documents {
        let has_masses = !document.goods.is_empty() && document.goods.iter().all(|item| item.gross_mass_g.is_some());
        if !has_masses || goods_bills(document).contains(&None) {
            return None;
        }
        let (quantities, document_houses) = (quantities_by_bill(document), house_bills(document));
        for (bill, quantity) in &quantities {
            record_max(&mut by_bill, bill, *quantity);
        }
        if !document_houses.is_empty() {
            let master_candidates = Vec::from_iter(document.routing.bills.iter().filter(|bill| !bill.house));
            let definite_masters = master_candidates
                .iter()
                .filter(|bill| master_candidates.len() == 1 || !quantities.contains_key(&bill.number));
            masters.extend(definite_masters.map(|bill| bill.number.clone()));
            masters.extend(document.routing.consolidated_bills());
            houses.extend(document_houses.into_iter().cloned());
        }
    }
    let sum = |bills: &BTreeSet<BillNo>| {
        bills
            .iter()
            .try_fold(0_u64, |sum, bill| sum.checked_add(by_bill.get(bill)?.mass_g))
    };
    let counted_twice = sum(&masters)?.min(sum(&(&houses - &masters))?);
    by_bill
        .values()
        .fold(Quantity::default(), Quantity::plus)
        .mass_g
        .checked_sub(counted_twice)
}

/// Splits a new version of a manifest into the existing consignments and the added house bills. Returns `None` if no
/// house bills were added.
///
/// House bills can arrive in several files under one reference. An added house bill counts as a new declaration, not as
/// an amendment.
pub(crate) fn split_added(new: &PackedManifest, old: &Manifest) -> Option<(Manifest, Manifest)> {
    if !new.has_manifest_format() {
        return None;
    }
    let (old_bills, new_bills) = (consignment_bills(old), consignment_bills(new));
    let added = &(&new_bills - &old_bills) & &house_bills(new);
    if added.is_empty() || !old_bills.is_subset(&new_bills) {
        return None;
    }
    without_consignments(new, &added).zip(without_consignments(new, &(&new_bills - &added)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn house_bills_cover_a_master_by_mass_and_packages() {
        for (houses, master, expected) in [
            ((9000, 10), (9000, 130), true),
            ((8500, 130), (9000, 130), true),
            ((8990, 129), (9000, 130), false),
            ((8990, 0), (9000, 0), true),
            ((5200, 80), (9000, 1), false),
            ((0, 130), (9000, 130), true),
            ((5200, 80), (0, 130), false),
            ((0, 80), (9000, 0), false),
            ((0, 0), (0, 0), true),
        ] {
            let [houses, master] = [houses, master].map(|(mass_g, packages)| Quantity { mass_g, packages });
            assert_eq!(houses.covers(master), expected, "{houses:?} {master:?}");
        }
    }
}
