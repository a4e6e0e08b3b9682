//! Splits and merges documents by consignment, to apply change messages and to avoid counting the same load twice.

use std::collections::BTreeSet;

use crate::freight::declarations::together;
use crate::freight::document::DocumentKind;
use crate::freight::house_bills::mass_by_bill;
use crate::freight::manifest::Manifest;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::BillNo;

/// Returns the bills that identify a document's consignments. A master bill is ignored if there are house bills.
pub(crate) fn own_bills(document: &Manifest) -> BTreeSet<&BillNo> {
    let routing = &document.routing;
    let of_goods = BTreeSet::from_iter(routing.details.goods_bills.iter().flatten());
    if !of_goods.is_empty() {
        return of_goods;
    }
    let house = has_house_bill(document);
    let own = routing.bills.iter().filter(|bill| bill.house == house);
    own.map(|bill| &bill.number).collect()
}

pub(crate) fn has_house_bill(document: &Manifest) -> bool {
    document.routing.bills.iter().any(|bill| bill.house)
}

/// Returns the bill of each goods item, if known.
pub(super) fn goods_bills(document: &Manifest) -> Vec<Option<BillNo>> {
    let (stated, own) = (&document.routing.details.goods_bills, own_bills(document));
    match stated.len() == document.goods.len() {
        true => stated.clone(),
        false => vec![own.first().copied().filter(|_| own.len() == 1).cloned(); document.goods.len()],
    }
}

/// Returns `document` without the `named` consignments, or `None` if it has no others. Parties and goods of unknown
/// consignment are retained.
pub(crate) fn without(document: &Manifest, named: &BTreeSet<&BillNo>) -> Option<Manifest> {
    let spellings = BTreeSet::from_iter(named.iter().flat_map(|bill| bill.spellings()));
    let is_named = |bill: &BillNo| spellings.contains(bill) || bill.spellings().any(|one| named.contains(&one));
    let own = own_bills(document);
    if own.iter().all(|bill| is_named(bill)) || (named.is_empty() && own.len() == 1) {
        return None;
    }
    let mut rest = document.clone();
    let each = document.goods.iter().cloned().zip(goods_bills(document));
    (rest.goods, rest.routing.details.goods_bills) =
        each.filter(|(_, bill)| !bill.as_ref().is_some_and(is_named)).unzip();
    if rest.goods.len() < document.goods.len() {
        rest.gross_mass_g = None;
        rest.routing.bills.retain(|bill| !is_named(&bill.number));
    }
    Some(rest)
}

/// Merges the consignments of both documents under the reference of `new`. The result is not truncated to any size
/// limit.
pub(crate) fn joined(earlier: &PackedManifest, new: &PackedManifest) -> PackedManifest {
    let mut all = together(&[earlier.clone(), new.clone()]);
    all.document.clone_from(&new.document);
    if new.goods.is_empty() {
        (all.gross_mass_g, all.empty) = (new.gross_mass_g.or(earlier.gross_mass_g), earlier.empty);
    }
    all.routing = new.routing.clone();
    all.routing.fill_gaps(&earlier.routing);
    (all.parties, all.seals) = (union(&earlier.parties, &new.parties), union(&earlier.seals, &new.seals));
    let (details, old) = (&mut all.routing.details, &earlier.routing.details);
    details.references.extend_from_slice(&old.references);
    details.references.sort_unstable();
    details.references.dedup();
    details.vessels = union(&old.vessels, &details.vessels);
    details.goods_bills = [goods_bills(earlier), goods_bills(new)].concat();
    all
}

fn union<T: Clone + PartialEq>(first: &[T], second: &[T]) -> Vec<T> {
    let further = second.iter().filter(|one| !first.contains(one));
    first.iter().chain(further).cloned().collect()
}

/// Merges declarations, counting the mass of each load once. A master bill and its house bills describe the same goods,
/// as do the two legs of a transhipment.
pub(crate) fn as_one_load(declarations: &[PackedManifest]) -> PackedManifest {
    let mut all = together(declarations);
    let view = |one: &PackedManifest| (DocumentKind::of(one), one.routing.is_outbound());
    let has_inbound = declarations.iter().any(|one| one.routing.inbound.is_some());
    let views = BTreeSet::from_iter(declarations.iter().map(view));
    let masses = views.into_iter().filter_map(|(kind, outbound)| {
        let belongs = |one: &&PackedManifest| view(one).0 == kind && (view(one).1 == outbound || !has_inbound);
        let leg = Vec::from_iter(declarations.iter().filter(belongs));
        let mass = mass_of_leg(leg.iter().copied()).filter(|_| kind != DocumentKind::Plan)?;
        Some(mass_by_bill(&leg).map_or(mass, |by_bill| by_bill.min(mass)))
    });
    if let Some(mass) = masses.max().filter(|mass| Some(*mass) != all.declared_mass_g()) {
        all.gross_mass_g = Some(mass);
    }
    all
}

fn mass_of_leg<'a>(documents: impl Iterator<Item = &'a PackedManifest>) -> Option<u64> {
    let (houses, masters): (Vec<_>, Vec<_>) = documents.partition(|one| has_house_bill(one));
    let declared = masters.iter().flat_map(|one| &one.routing.bills);
    let declared = BTreeSet::from_iter(declared.flat_map(|bill| bill.number.spellings()));
    let (covered, separate): (Vec<_>, Vec<_>) = houses.into_iter().partition(|house| {
        let above = house.routing.bills.iter().filter(|bill| !bill.house);
        let mut above = above.flat_map(|bill| bill.number.spellings()).peekable();
        above.peek().is_none() || above.any(|bill| declared.contains(&bill))
    });
    let sum = |each: &[&PackedManifest]| {
        each.iter()
            .try_fold(0_u64, |sum, one| sum.checked_add(one.declared_mass_g()?))
    };
    let shared = match (sum(&masters), sum(&covered)) {
        (None, Some(0)) | (Some(0), None) => None,
        (master, house) => master.max(house),
    };
    shared?.checked_add(sum(&separate)?)
}
