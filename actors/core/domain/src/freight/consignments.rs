//! Splits and merges documents by consignment, to apply change messages and to avoid counting the same load twice.
//!
//! A consignment is the goods under one bill of lading. A carrier's *master* bill can cover several forwarders' *house*
//! bills.

use std::collections::{BTreeMap, BTreeSet};

use crate::freight::bill_cargo::{mark_possible_goods, without_joined};
use crate::freight::declarations::merge_declarations;
use crate::freight::document::DocumentKind;
use crate::freight::house_bills::mass_by_bill;
use crate::freight::manifest::Manifest;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::BillNo;

/// The field of the `SAME_LOAD` finding which says that documents repeat a consignment.
pub const REPEATED_BILL_FIELD: &str = "bill";

/// Returns the bills that identify a document's consignments. A master bill is ignored if there are house bills.
pub fn consignment_bills(document: &Manifest) -> BTreeSet<&BillNo> {
    let routing = &document.routing;
    let item_bills = BTreeSet::from_iter(routing.details.goods_bills.iter().flatten());
    if !item_bills.is_empty() {
        return item_bills;
    }
    let has_house_bills = has_house_bill(document);
    let own_bills = routing.bills.iter().filter(|bill| bill.house == has_house_bills);
    own_bills.map(|bill| &bill.number).collect()
}

/// Whether the document names a house bill of lading.
pub fn has_house_bill(document: &Manifest) -> bool {
    document.routing.bills.iter().any(|bill| bill.house)
}

/// Returns the bill of each goods item, if known.
pub(super) fn goods_bills(document: &Manifest) -> Vec<Option<BillNo>> {
    let (stated_bills, own_bills) = (&document.routing.details.goods_bills, consignment_bills(document));
    match stated_bills.len() == document.goods.len() {
        true => stated_bills.clone(),
        false => vec![own_bills.first().copied().filter(|_| own_bills.len() == 1).cloned(); document.goods.len()],
    }
}

/// Returns `document` without the `excluded` consignments, or `None` if it has no others. All parties are retained, and
/// so are goods whose consignment is unknown.
pub fn without_consignments(document: &Manifest, excluded: &BTreeSet<&BillNo>) -> Option<Manifest> {
    let spellings = BTreeSet::from_iter(excluded.iter().flat_map(|bill| bill.spellings()));
    let is_excluded =
        |bill: &BillNo| spellings.contains(bill) || bill.spellings().any(|spelling| excluded.contains(&spelling));
    let own_bills = consignment_bills(document);
    if own_bills.iter().all(|bill| is_excluded(bill)) || (excluded.is_empty() && own_bills.len() == 1) {
        return None;
    }
    let mut rest = document.clone();
    let items = document.goods.iter().cloned().zip(goods_bills(document));
    (rest.goods, rest.routing.details.goods_bills) = items
        .filter(|(_, bill)| !bill.as_ref().is_some_and(is_excluded))
        .unzip();
    if rest.goods.len() < document.goods.len() {
        rest.gross_mass_g = None;
        rest.routing.bills.retain(|bill| !is_excluded(&bill.number));
        rest.routing
            .details
            .shared_masses
            .retain(|mass| !mass.bill.as_ref().is_some_and(is_excluded));
    }
    Some(rest)
}

/// Merges the consignments of both documents under the reference of `new`. The result is not truncated to any size
/// limit.
pub fn merge_consignments(earlier: &PackedManifest, new: &PackedManifest) -> PackedManifest {
    let both = [earlier.clone(), new.clone()];
    let mut merged = merge_declarations(&both);
    merged.document.clone_from(&new.document);
    if new.goods.is_empty() {
        (merged.gross_mass_g, merged.empty) = (new.gross_mass_g.or(earlier.gross_mass_g), earlier.empty);
    }
    merged.routing = new.routing.clone();
    merged.routing.fill_gaps(&earlier.routing);
    (merged.parties, merged.seals) = (union(&earlier.parties, &new.parties), union(&earlier.seals, &new.seals));
    let (details, old) = (&mut merged.routing.details, &earlier.routing.details);
    details.references.extend_from_slice(&old.references);
    details.references.sort_unstable();
    details.references.dedup();
    details.vessels = union(&old.vessels, &details.vessels);
    details.goods_bills = [goods_bills(earlier), goods_bills(new)].concat();
    // A total no longer holds if the other document has further goods under it.
    let still_whole = |own: &Manifest, other: &Manifest| {
        let others = BTreeSet::from_iter(goods_bills(other));
        let mut masses = own.routing.details.shared_masses.clone();
        masses.retain(|mass| others.is_empty() || (mass.bill.is_some() && !others.contains(&mass.bill)));
        masses
    };
    details.shared_masses = [still_whole(earlier, new), still_whole(new, earlier)].concat();
    mark_possible_goods(&mut merged, &both);
    merged
}

fn union<T: Clone + PartialEq>(first: &[T], second: &[T]) -> Vec<T> {
    let further = second.iter().filter(|item| !first.contains(item));
    first.iter().chain(further).cloned().collect()
}

/// Merges declarations, counting the mass of each load once. A master bill and its house bills describe the same goods,
/// as do the two legs of a transhipment.
pub fn merge_as_one_load(declarations: &[PackedManifest]) -> PackedManifest {
    let mut merged = merge_declarations(declarations);
    let own = without_joined(declarations);
    let declarations = own.as_deref().unwrap_or(declarations);
    let group_key = |document: &PackedManifest| (DocumentKind::of(document), document.routing.is_outbound());
    let has_inbound = declarations.iter().any(|document| document.routing.inbound.is_some());
    let groups = BTreeSet::from_iter(declarations.iter().map(group_key));
    let masses = groups.into_iter().filter_map(|(kind, outbound)| {
        let is_in_group = |document: &&PackedManifest| {
            group_key(document).0 == kind && (group_key(document).1 == outbound || !has_inbound)
        };
        let leg_documents = Vec::from_iter(declarations.iter().filter(is_in_group));
        let mass = mass_of_leg(leg_documents.iter().copied()).filter(|_| kind != DocumentKind::Plan)?;
        Some(mass_by_bill(&leg_documents).map_or(mass, |by_bill| by_bill.min(mass)))
    });
    if let Some(mass) = masses.max().filter(|mass| Some(*mass) != merged.declared_mass_g()) {
        merged.gross_mass_g = Some(mass);
    }
    merged
}

/// Like [`merge_as_one_load`]. With `counts_once`, a consignment that several of the carrier's documents repeat adds its
/// mass only once.
pub(crate) fn merge_load(declarations: &[PackedManifest], counts_once: bool) -> PackedManifest {
    let mut merged = merge_as_one_load(declarations);
    if let Some(distinct) = counts_once.then(|| without_repeats(declarations)).flatten() {
        let load = merge_as_one_load(&distinct);
        merged.gross_mass_g = load.declared_mass_g();
        let shared_masses = load.routing.details.shared_masses.clone();
        merged.routing.details.shared_masses = shared_masses;
    }
    merged
}

/// Returns the documents without the consignments that an earlier one has too, or `None` if there are none.
pub fn without_repeats(declarations: &[PackedManifest]) -> Option<Vec<PackedManifest>> {
    if declarations.len() < 2 {
        return None;
    }
    let (mut seen, mut distinct, mut has_repeat) = (Vec::<Consignment<'_>>::new(), Vec::new(), false);
    for document in declarations {
        let own = Consignment::all_of(document);
        let repeated = own.iter().filter(|new| seen.iter().any(|known| new.repeats(known)));
        let repeated = BTreeSet::from_iter(repeated.map(|consignment| &consignment.bill));
        has_repeat |= !repeated.is_empty();
        distinct.extend(match repeated.is_empty() {
            true => Some(document.clone()),
            false => without_consignments(document, &repeated).map(PackedManifest::from),
        });
        seen.extend(own);
    }
    has_repeat.then_some(distinct)
}

/// The goods under one bill in a carrier's document, apart from their wording.
struct Consignment<'a> {
    bill: BillNo,
    /// The document's kind, and whether it is for the outbound leg.
    origin: (DocumentKind, bool),
    mass_g: Option<u64>,
    headings: BTreeSet<&'a str>,
}

impl<'a> Consignment<'a> {
    fn all_of(document: &'a PackedManifest) -> Vec<Self> {
        let origin = (DocumentKind::of(document), document.routing.is_outbound());
        if !matches!(origin.0, DocumentKind::CargoManifest | DocumentKind::List) || document.joined_bill().is_some() {
            return Vec::new();
        }
        let (mut by_bill, items) = (BTreeMap::new(), document.goods.iter().zip(goods_bills(document)));
        for (item, bill) in items.filter_map(|(item, bill)| Some((item, bill?))) {
            let consignment = by_bill.entry(bill.clone()).or_insert(Self {
                bill,
                origin,
                mass_g: Some(0),
                headings: BTreeSet::new(),
            });
            let masses = consignment.mass_g.zip(item.gross_mass_g);
            consignment.mass_g = masses.map(|(sum, own)| sum.saturating_add(own));
            consignment.headings.extend(item.commodity_code.as_str().get(..4));
        }
        let mut all = Vec::from_iter(by_bill.into_values());
        if let [only] = &mut all[..] {
            only.mass_g = document.declared_mass_g().or_else(|| document.mass_bound_g());
        }
        all
    }

    fn repeats(&self, known: &Self) -> bool {
        let are_coded = !self.headings.is_empty() && !known.headings.is_empty();
        self.mass_g.is_some()
            && (self.origin, self.mass_g) == (known.origin, known.mass_g)
            && self.bill.is_compatible_with(&known.bill)
            && !(are_coded && self.headings.is_disjoint(&known.headings))
    }
}

/// Returns the mass in grams that the documents of one leg (inbound or outbound) declare. The declared master bills and
/// the house bills under them count once, with the larger of the two totals. House bills under any other master bill
/// are added.
fn mass_of_leg<'a>(documents: impl Iterator<Item = &'a PackedManifest>) -> Option<u64> {
    let (houses, masters): (Vec<_>, Vec<_>) = documents.partition(|document| has_house_bill(document));
    let declared_masters = masters.iter().flat_map(|document| &document.routing.bills);
    let declared_masters = BTreeSet::from_iter(declared_masters.flat_map(|bill| bill.number.spellings()));
    let (covered_houses, separate_houses): (Vec<_>, Vec<_>) = houses.into_iter().partition(|house| {
        let master_bills = house.routing.bills.iter().filter(|bill| !bill.house);
        let mut master_bills = master_bills.flat_map(|bill| bill.number.spellings()).peekable();
        master_bills.peek().is_none() || master_bills.any(|bill| declared_masters.contains(&bill))
    });
    let sum = |group: &[&PackedManifest]| {
        group
            .iter()
            .try_fold(0_u64, |sum, document| sum.checked_add(document.declared_mass_g()?))
    };
    let overlapping_mass = match (sum(&masters), sum(&covered_houses)) {
        (None, Some(0)) | (Some(0), None) => None,
        (master, house) => master.max(house),
    };
    overlapping_mass?.checked_add(sum(&separate_houses)?)
}
