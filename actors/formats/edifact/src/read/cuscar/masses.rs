//! Reconciles the masses of a consignment, of its goods items, and of their shares in each container.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::routing::BillNo;

use super::{Consignment, ContainerLoad};
use crate::read::equipment::Equipment;
use crate::read::goods::{Goods, sum_if_known};

/// Equal shares above this mass are a repeated total, because ordinary containers hold less.
const SHARE_MAX_G: u64 = 45_000_000;

/// The mass of each bill over all its containers, and that of the whole message.
pub(super) struct TotalMasses {
    by_bill: BTreeMap<BillNo, Option<u64>>,
    /// For a bill without a mass, the total of all bills under its CNI.
    by_group: BTreeMap<BillNo, Option<u64>>,
    message_g: Option<u64>,
}

/// Returns the mass that all of several `shares` state, if it is really their total.
fn repeated_total(shares: impl Iterator<Item = Option<u64>>, total_g: Option<u64>) -> Option<u64> {
    let shares: Vec<u64> = shares.collect::<Option<_>>()?;
    let &[first, _, ..] = shares.as_slice() else {
        return None;
    };
    let is_total = total_g.map_or(first > SHARE_MAX_G, |total| total.abs_diff(first) <= total / 100);
    (first > 0 && is_total && shares.iter().all(|share| *share == first)).then_some(first)
}

/// Takes a total that is repeated for each container as the mass of `goods`.
fn merge_repeated_shares(goods: &mut Goods, consignment_g: Option<u64>) {
    let shares = goods.placements.iter().map(|placement| placement.gross_mass_g);
    if goods.container_count() > 1
        && let Some(total) = repeated_total(shares, goods.item.gross_mass_g.or(consignment_g))
    {
        goods.clear_masses();
        goods.item.gross_mass_g = Some(total);
    }
}

impl Consignment {
    /// Counts repeated totals once, and fills in the missing masses of a single goods item. Adds a finding if the total
    /// differs from the sum of the items by more than 1%.
    pub(super) fn reconcile_masses(&mut self) {
        merge_repeated_shares(&mut self.summary, None);
        // The shares add up to the total only if every container has one.
        self.containers()
            .into_iter()
            .for_each(|index| self.summary.add_reference(index));
        let stated_g = self.summary.mass_g();
        let total_g = stated_g.filter(|_| !self.total_spans_bills);
        for goods in &mut self.goods {
            merge_repeated_shares(goods, total_g);
        }
        if total_g.is_some() && repeated_total(self.goods.iter().map(Goods::mass_g), total_g).is_some() {
            self.goods.iter_mut().for_each(Goods::clear_masses);
        }
        if let ([only], false) = (&mut self.goods[..], self.total_spans_bills) {
            only.item.gross_mass_g = only.stated_mass_g().or(total_g);
            only.item.net_mass_g = only.item.net_mass_g.or(self.summary.item.net_mass_g);
        }
        let sum_g = sum_if_known(self.goods.iter().map(Goods::mass_g));
        let is_unused = match (stated_g, sum_g) {
            (Some(stated), Some(sum)) => {
                stated.abs_diff(sum) > stated / 100 && !(self.total_spans_bills && sum < stated)
            }
            (stated, _) => stated.is_some() && self.total_spans_bills,
        };
        if is_unused {
            let detail = detail!("edifact-consignment-mass-differs");
            self.notes.add_finding(FindingCode::ElementUnused, "MEA", detail);
        }
        self.shared_mass_g = self.shared_mass_g.or(sum_g).or(total_g);
    }

    /// Discards the cargo mass of the consignment's containers if each merely repeats the consignment's total.
    pub(super) fn discard_repeated_container_masses(&mut self, equipment: &mut [Equipment], loads: &[ContainerLoad]) {
        let own_mass = |index: usize| {
            equipment[index]
                .cargo_g
                .filter(|_| loads[index].consignments.len() == 1)
        };
        if let Some(total) = repeated_total(self.containers().into_iter().map(own_mass), self.shared_mass_g) {
            self.shared_mass_g = Some(total);
            self.containers()
                .into_iter()
                .for_each(|index| equipment[index].cargo_g = None);
        }
    }

    /// Returns the mass that the consignment as a whole has in each container, where it is stated.
    pub(super) fn container_masses(&self) -> BTreeMap<usize, u64> {
        let placements = self.summary.placements.iter();
        let mut masses = BTreeMap::<usize, u64>::new();
        for (index, grams) in placements.filter_map(|placement| Some((placement.equipment, placement.gross_mass_g?))) {
            let sum = masses.entry(index).or_default();
            *sum = sum.saturating_add(grams);
        }
        if let (&[only], Some(total)) = (Vec::from_iter(self.containers()).as_slice(), self.shared_mass_g) {
            masses.entry(only).or_insert(total);
        }
        masses
    }
}

impl TotalMasses {
    pub(super) fn new(consignments: &[Consignment]) -> Self {
        let laden = consignments.iter().filter(|consignment| !consignment.goods.is_empty());
        let mut by_bill = BTreeMap::new();
        for consignment in laden.clone() {
            let mut masses = Vec::from_iter(
                consignment
                    .goods
                    .iter()
                    .map(|goods| (consignment.bill_of(goods), goods.mass_g())),
            );
            if masses.iter().all(|(bill, _)| *bill == masses[0].0) {
                masses = vec![(masses[0].0.take(), consignment.shared_mass_g)];
            }
            for (bill, grams) in masses.into_iter().filter_map(|(bill, grams)| Some((bill?, grams))) {
                let sum = by_bill.entry(bill).or_insert(Some(0));
                *sum = sum_if_known([*sum, grams].into_iter());
            }
        }
        let message_g = sum_if_known(laden.map(|consignment| consignment.shared_mass_g));
        let mut by_group = BTreeMap::new();
        for group in consignments.chunk_by(|_, next| next.has_previous_bill) {
            // If later bills have totals too, the first may be only that of the first bill.
            let is_total =
                !group[0].total_follows_bill && group[1..].iter().all(|next| next.summary.mass_g().is_none());
            let total_g = group[0]
                .summary
                .item
                .gross_mass_g
                .filter(|_| is_total && (group.len() > 1 || !group[0].total_spans_bills));
            let bills = group
                .iter()
                .flat_map(|part| part.goods.iter().filter_map(move |goods| part.bill_of(goods)));
            for bill in BTreeSet::from_iter(bills) {
                let sum = by_group.entry(bill).or_insert(Some(0));
                *sum = sum_if_known([*sum, total_g].into_iter());
            }
        }
        Self {
            by_bill,
            by_group,
            message_g,
        }
    }

    /// Gives a manifest without a mass the totals that bound it. `bills` has the bill of each goods item.
    pub(super) fn bound(&self, manifest: &mut Manifest, bills: &[Option<BillNo>], is_container: bool) {
        if manifest.declared_mass_g().is_some() || bills.is_empty() {
            return;
        }
        let items = manifest.goods.iter().zip(bills);
        let unweighed = BTreeSet::from_iter(
            items
                .filter(|(item, _)| item.gross_mass_g.is_none())
                .map(|(_, bill)| bill),
        );
        let totals_or = |fallback: &BTreeMap<BillNo, Option<u64>>| -> Option<Vec<_>> {
            let total_g = |bill: &BillNo| self.by_bill.get(bill)?.or_else(|| *fallback.get(bill)?);
            unweighed
                .iter()
                .map(|&bill| Some((bill.clone(), total_g(bill.as_ref()?)?)))
                .collect()
        };
        let totals = totals_or(&BTreeMap::new())
            .or(self.message_g.map(|grams| vec![(None, grams)]))
            // Cargo without a container would seem to account for the other bills too.
            .or_else(|| totals_or(&self.by_group).filter(|_| is_container));
        for (bill, grams) in totals.into_iter().flatten() {
            manifest.share_mass(bill, grams);
        }
    }
}
