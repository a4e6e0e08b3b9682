//! Links master bills to their house bills, so that consolidated cargo is counted once.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::manifest::Manifest;
use portcullis_domain::routing::BillNo;

use super::bills::BillEntry;
use crate::error::ReadError;
use crate::limits::{Budget, ENTRY_OVERHEAD_BYTES};

#[derive(Default)]
pub(super) struct Consolidation {
    /// The master of each house bill.
    masters: BTreeMap<BillNo, BillNo>,
    /// The bills that are marked as awaiting house bills.
    awaiting_house_bills: BTreeSet<BillNo>,
}

impl Consolidation {
    /// Links house bills to their masters. A bill without containers inherits them from its master or, failing that,
    /// from its house bills.
    ///
    /// `master` is the document-level master bill of a file of house bills. Such a file may arrive before the manifest,
    /// and a master bill may have several such files.
    pub(super) fn link(
        bills: &mut [BillEntry<'_>],
        master: Option<BillNo>,
        budget: &mut Budget,
    ) -> Result<Self, ReadError> {
        let mut linked = Self::default();
        linked.awaiting_house_bills.extend(master);
        let mut containers: BTreeMap<BillNo, BTreeSet<usize>> = BTreeMap::new();
        for bill in bills.iter() {
            linked.masters.extend(bill.number.clone().zip(bill.master.clone()));
            linked
                .awaiting_house_bills
                .extend(bill.number.clone().filter(|_| bill.awaits_house_bills));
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
                budget.manifest_bytes.add(related.len() * ENTRY_OVERHEAD_BYTES)?;
                bill.consignment.equipment.clone_from(related);
            }
        }
        Ok(linked)
    }

    /// Marks the masters that await house bills, and corrects the gross mass for cargo declared on both a master and
    /// its house bills.
    pub(super) fn apply(&self, manifest: &mut Manifest) {
        for number in Vec::from_iter(
            manifest
                .routing
                .bills
                .iter()
                .filter_map(|bill| self.awaiting_house_bills.get(&bill.number)),
        ) {
            manifest.routing.await_house_bills(number);
        }
        let mut mass_by_bill: BTreeMap<&BillNo, u64> = BTreeMap::new();
        let mut house_mass_by_master: BTreeMap<&BillNo, u64> = BTreeMap::new();
        for (bill, item) in manifest.routing.details.goods_bills.iter().zip(&manifest.goods) {
            let Some(bill) = bill else { continue };
            let house_mass = self
                .masters
                .get(bill)
                .map(|master| house_mass_by_master.entry(master).or_default());
            for sum in house_mass.into_iter().chain([mass_by_bill.entry(bill).or_default()]) {
                *sum = sum.saturating_add(item.gross_mass_g.unwrap_or(0));
            }
        }
        // Only the total is corrected. The ledger needs the master's own quantities to see whether house bills are missing.
        let overlaps = house_mass_by_master
            .into_iter()
            .filter_map(|(master, grams)| Some(grams.min(*mass_by_bill.get(master)?)));
        let counted_twice = overlaps.fold(0, u64::saturating_add);
        if counted_twice > 0 {
            manifest.gross_mass_g = manifest.declared_mass_g().map(|sum| sum.saturating_sub(counted_twice));
        }
    }
}
