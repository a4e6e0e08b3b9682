//! Master bills and their house bills.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::routing::BillNo;

use super::bills::BillEntry;
use super::cargo::total;
use crate::error::ReadError;
use crate::limits::{Budget, ENTRY_BYTES};

#[derive(Default)]
pub(super) struct Consolidation {
    /// The master of each house bill.
    masters: BTreeMap<BillNo, BillNo>,
    /// The bills that are marked as awaiting house bills.
    awaiting: BTreeSet<BillNo>,
}

impl Consolidation {
    /// Also gives a bill without containers those of its master, or else of its house bills.
    pub(super) fn link(bills: &mut [BillEntry<'_>], budget: &mut Budget) -> Result<Self, ReadError> {
        let mut linked = Self::default();
        let mut containers: BTreeMap<BillNo, BTreeSet<usize>> = BTreeMap::new();
        for bill in bills.iter() {
            linked.masters.extend(bill.number.clone().zip(bill.master.clone()));
            linked
                .awaiting
                .extend(bill.number.clone().filter(|_| bill.awaits_houses));
            for number in bill.number.iter().chain(&bill.master) {
                containers
                    .entry(number.clone())
                    .or_default()
                    .extend(&bill.consignment.equipment);
            }
        }
        for bill in bills.iter_mut().filter(|bill| bill.consignment.equipment.is_empty()) {
            if let Some(related) = bill
                .master
                .as_ref()
                .or(bill.number.as_ref())
                .and_then(|number| containers.get(number))
            {
                budget.manifest_bytes.add(related.len() * ENTRY_BYTES)?;
                bill.consignment.equipment.clone_from(related);
            }
        }
        Ok(linked)
    }

    /// Marks the masters that wait, and counts cargo once that both a master and its house bills declare.
    pub(super) fn apply(&self, manifest: &mut Manifest) {
        for number in Vec::from_iter(
            manifest
                .routing
                .bills
                .iter()
                .filter_map(|bill| self.awaiting.get(&bill.number)),
        ) {
            manifest.routing.await_house_bills(number);
        }
        let mut own: BTreeMap<&BillNo, Vec<usize>> = BTreeMap::new();
        let mut of_houses: BTreeMap<&BillNo, Vec<GoodsItem>> = BTreeMap::new();
        for (at, (bill, item)) in manifest
            .routing
            .details
            .goods_bills
            .iter()
            .zip(&manifest.goods)
            .enumerate()
        {
            let Some(bill) = bill else { continue };
            own.entry(bill).or_default().push(at);
            if let Some(master) = self.masters.get(bill) {
                of_houses.entry(master).or_default().push(item.clone());
            }
        }
        let mut counted_twice = 0_u64;
        for (master, houses) in of_houses {
            let Some(positions) = own.get(master) else { continue };
            let stated = total(positions.iter().map(|at| manifest.goods[*at].gross_mass_g));
            match stated.zip(total(houses.iter().map(|item| item.gross_mass_g))) {
                Some((stated, of_houses)) if of_houses >= stated - stated / 100 => {
                    for at in positions {
                        let item = &mut manifest.goods[*at];
                        (item.gross_mass_g, item.net_mass_g, item.packages) = (Some(0), None, Some(0));
                    }
                }
                // The master keeps its quantities, by which the ledger sees that house bills are missing.
                Some((_, of_houses)) => counted_twice = counted_twice.saturating_add(of_houses),
                None => {}
            }
        }
        if counted_twice > 0 {
            manifest.gross_mass_g = manifest.declared_mass_g().map(|sum| sum.saturating_sub(counted_twice));
        }
    }
}
