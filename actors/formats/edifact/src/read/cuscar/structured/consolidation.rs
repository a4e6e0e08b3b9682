//! Links master bills to their house bills, so that consolidated cargo is counted once.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::routing::BillNo;

use super::bills::BillEntry;
use super::{Reader, StructuredError};
use crate::error::ReadError;
use crate::limits::{Budget, ENTRY_OVERHEAD_BYTES};

#[derive(Default)]
pub(super) struct Consolidation {
    /// The master of each house bill.
    masters: BTreeMap<BillNo, BillNo>,
    /// The bills that are marked as awaiting house bills.
    awaiting_house_bills: BTreeSet<BillNo>,
}

impl Reader<'_> {
    /// Assigns the goods of a declaration without containers to `container`, or else to their bills.
    pub(super) fn place_declaration(
        &mut self,
        bills: &mut [BillEntry<'_>],
        container: Option<&EquipmentId>,
    ) -> Result<(), StructuredError> {
        for bill in bills {
            if let Some(container) = container {
                bill.consignment
                    .equipment
                    .insert(self.container_index(container.as_str())?);
                continue;
            }
            for goods in &mut bill.cargo.goods {
                if let Some(number) = bill
                    .master
                    .as_ref()
                    .or(goods.line.bill.as_ref())
                    .or(bill.number.as_ref())
                {
                    goods.containers.insert(self.placeholder_index(number)?);
                    bill.consignment.equipment.extend(&goods.containers);
                }
            }
            if bill.consignment.equipment.is_empty() {
                let reason = "the declaration names no container and no bill of lading; add one of them";
                return Err(StructuredError(reason.to_owned()));
            }
        }
        Ok(())
    }

    /// Links the bills within the file. One whose containers only another file can list gets a placeholder.
    pub(super) fn link_bills(&mut self, bills: &mut [BillEntry<'_>]) -> Result<Consolidation, ReadError> {
        let has_containers = |bill: &BillEntry<'_>| !bill.consignment.equipment.is_empty();
        let placed = BTreeSet::from_iter(
            bills
                .iter()
                .filter(|bill| has_containers(bill))
                .filter_map(|bill| bill.number.clone()),
        );
        let lacks_master =
            Vec::from_iter(bills.iter().map(|bill| {
                !has_containers(bill) && bill.master.as_ref().is_some_and(|master| !placed.contains(master))
            }));
        let linked = Consolidation::link(bills, self.document.bill_number("master"), &mut self.budget)?;
        for (bill, lacks_master) in bills.iter_mut().zip(lacks_master) {
            if (lacks_master || !has_containers(bill))
                && let Some(number) = bill.master.as_ref().or(bill.number.as_ref())
            {
                bill.consignment.equipment.insert(self.placeholder_index(number)?);
            }
        }
        Ok(linked)
    }

    fn placeholder_index(&mut self, bill: &BillNo) -> Result<usize, ReadError> {
        let position = self.cuscar.equipment.len() + 1;
        self.cuscar.bill_equipment(bill, position, &mut self.budget)
    }
}

impl Consolidation {
    /// Links house bills to their masters. A bill without containers inherits them from its master or, failing that,
    /// from its house bills.
    ///
    /// `master` is the document-level master bill of a file of house bills. Such a file may arrive before the manifest,
    /// and a master bill may have several such files.
    fn link(bills: &mut [BillEntry<'_>], master: Option<BillNo>, budget: &mut Budget) -> Result<Self, ReadError> {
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
