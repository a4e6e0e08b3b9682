//! Distributes a manifest's goods to its containers. Goods that name no container count for every container that could
//! hold them.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{GOODS_ITEMS_MAX, GoodsItem, Party};
use portcullis_domain::routing::BillNo;

use super::{Consignment, ContainerLoad, Cuscar};
use crate::error::ReadError;
use crate::interchange::MessageFunction;
use crate::limits::{Budget, ENTRY_OVERHEAD_BYTES};
use crate::read::goods::{Placement, sum_if_known};
use crate::read::header::Header;
use crate::read::notes::Notes;
use crate::read::parties::identity_text;
use crate::read::references::References;

/// The maximum number of unplaced goods items times the containers of the message, up to which the items are copied.
const UNPLACED_COPIES_MAX: usize = 10_000;

impl ContainerLoad {
    fn add(&mut self, items: &[GoodsItem], bill: Option<BillNo>, budget: &mut Budget) -> Result<(), ReadError> {
        for item in items {
            budget
                .manifest_bytes
                .add(ENTRY_OVERHEAD_BYTES + item.description.len())?;
        }
        self.goods.extend_from_slice(items);
        self.bills.resize(self.goods.len(), bill);
        Ok(())
    }
}

impl Cuscar {
    /// Returns the load of each piece of equipment.
    pub(super) fn distribute_goods(
        &mut self,
        header: &mut Header<'_>,
        budget: &mut Budget,
    ) -> Result<Vec<ContainerLoad>, ReadError> {
        if !self.consignments.iter().any(Consignment::has_container)
            && (self.equipment.len() == 1 || self.consignments.len() == 1)
        {
            let is_full = |index: &usize| !self.equipment[*index].empty && self.equipment[*index].id().is_ok();
            let full: BTreeSet<usize> = (0..self.equipment.len()).filter(is_full).collect();
            self.consignments
                .iter_mut()
                .for_each(|entry| entry.equipment.clone_from(&full));
        }
        self.consignments.iter_mut().for_each(Consignment::complete_bills);
        self.place_by_bill(header, budget)?;
        self.share_master_data(&mut header.notes, budget)?;
        let mut loads: Vec<ContainerLoad> = self.equipment.iter().map(|_| ContainerLoad::default()).collect();
        for index in 0..self.consignments.len() {
            self.distribute_consignment(index, &mut loads, budget)?;
        }
        let mut consignment_notes = Vec::new();
        for consignment in &mut self.consignments {
            consignment.discard_repeated_container_masses(&mut self.equipment, &loads);
            consignment_notes.push(consignment.notes.take_group_notes());
            if !consignment.goods.is_empty() && !consignment.has_container() && !loads.is_empty() {
                header.notes.add_finding(
                    FindingCode::ElementUnused,
                    "GID",
                    detail!("edifact-unplaced-goods-ignored"),
                );
            }
        }
        for (equipment, load) in self.equipment.iter_mut().zip(&loads) {
            for index in &load.consignments {
                let consignment = &self.consignments[*index];
                let master = consignment
                    .master
                    .filter(|master| !consignment.has_traders() && !load.consignments.contains(master));
                if let Some(master) = master {
                    equipment.notes.merge_texts(&consignment_notes[master], budget)?;
                }
                equipment.notes.merge(&consignment_notes[*index], budget)?;
            }
        }
        Ok(loads)
    }

    /// Returns the index of the placeholder for the containers of `bill`, which the ledger resolves.
    pub(super) fn bill_equipment(
        &mut self,
        bill: &BillNo,
        segment: usize,
        budget: &mut Budget,
    ) -> Result<usize, ReadError> {
        let index = self.find_or_add_equipment(EquipmentId::for_bill(bill).as_str(), segment, budget)?;
        self.equipment[index].joined_bill = Some(bill.clone());
        Ok(index)
    }

    /// Gives a consignment without containers those that the message lists for its bill, or else a placeholder.
    fn place_by_bill(&mut self, header: &Header<'_>, budget: &mut Budget) -> Result<(), ReadError> {
        let lists_equipment = !self.equipment.is_empty();
        let is_unplaced = |index: &usize| {
            let consignment = &self.consignments[*index];
            let names_only_bills = !lists_equipment && header.message.function != MessageFunction::Cancel;
            (names_only_bills || !consignment.goods.is_empty())
                && !consignment.has_container()
                && !consignment.is_trailing_bill()
        };
        let unplaced = Vec::from_iter((0..self.consignments.len()).filter(is_unplaced));
        if unplaced.is_empty() {
            return Ok(());
        }
        let mut by_bill = BTreeMap::<BillNo, BTreeSet<usize>>::new();
        for (index, equipment) in self.equipment.iter().enumerate() {
            equipment
                .bills
                .most_specific()
                .for_each(|bill| by_bill.entry(bill).or_default().extend([index]));
        }
        for consignment in &self.consignments {
            if let Some(bill) = consignment
                .bills
                .most_specific()
                .next()
                .filter(|_| consignment.has_container())
            {
                by_bill.entry(bill).or_default().extend(consignment.containers());
            }
        }
        for index in unplaced {
            let consignment = &self.consignments[index];
            let item_bills = consignment
                .goods
                .iter()
                .map(|goods| &goods.bills)
                .filter(|bills| bills.len() > 0);
            let masters = item_bills
                .chain([&consignment.bills])
                .filter_map(|bills| bills.master_above(&header.bills));
            let masters = BTreeSet::from_iter(masters);
            let listed = consignment.bills.most_specific().find_map(|bill| by_bill.get(&bill));
            if let Some(containers) = listed {
                budget.manifest_bytes.add(containers.len() * ENTRY_OVERHEAD_BYTES)?;
                self.consignments[index].equipment.clone_from(containers);
                continue;
            }
            self.consignments[index].is_unplaced = true;
            for bill in masters {
                let placeholder = self.bill_equipment(&bill, header.message.segment, budget)?;
                self.consignments[index].equipment.insert(placeholder);
            }
        }
        Ok(())
    }

    /// Spreads the data of each consignment that has neither goods nor containers, because it may be the master bill of
    /// the following ones.
    fn share_master_data(&mut self, notes: &mut Notes, budget: &mut Budget) -> Result<(), ReadError> {
        let last_placed = self.consignments.iter().rposition(Consignment::has_container);
        let (mut master_references, mut follows_master) = (References::default(), false);
        for (index, consignment) in self.consignments.iter_mut().enumerate() {
            consignment
                .notes
                .extend(std::mem::take(&mut consignment.summary.notes).finish());
            if consignment.has_container() {
                follows_master = false;
                consignment.notes.merge_references(&master_references, budget)?;
            } else if consignment.goods.is_empty() {
                self.parties.append(&mut consignment.parties);
                self.parties.append(&mut consignment.remarks);
                self.summary.take_descriptions(&mut consignment.summary);
                let shared = consignment.notes.take_group_notes();
                notes.merge_texts(&shared, budget)?;
                if !std::mem::replace(&mut follows_master, true) {
                    master_references = References::default();
                }
                match last_placed > Some(index) {
                    true => master_references.extend(&shared.references),
                    false => notes.merge_references(&shared.references, budget)?,
                }
            }
        }
        Ok(())
    }

    fn distribute_consignment(
        &mut self,
        index: usize,
        loads: &mut [ContainerLoad],
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        let consignment = &mut self.consignments[index];
        consignment.describe_only_item();
        consignment.reconcile_masses();
        let (containers, stated_masses) = (consignment.containers(), consignment.container_masses());
        let default_placements = Vec::from_iter(containers.iter().copied().map(Placement::new));
        let first_items = Vec::from_iter(containers.iter().map(|container| loads[*container].goods.len()));
        let has_one_item = consignment.goods.len() == 1;
        for position in 0..consignment.goods.len() {
            let bill = consignment.bill_of(&consignment.goods[position]);
            let goods = &mut consignment.goods[position];
            goods.check_placements();
            let shared = goods.notes.take_group_notes();
            let placements = if goods.placements.is_empty() {
                &default_placements
            } else {
                &goods.placements
            };
            for placement in placements {
                let notes = &mut self.equipment[placement.equipment].notes;
                notes.merge(&shared, budget)?;
                let mut item = goods.per_container(*placement, placements.len());
                let stated_g = stated_masses.get(&placement.equipment).copied();
                if has_one_item && goods.container_count() == goods.placements.len() {
                    item.gross_mass_g = item.gross_mass_g.or(stated_g);
                }
                if item.gross_mass_g.or(stated_g).is_none() && goods.item.gross_mass_g.is_some() {
                    let detail = detail!("edifact-goods-shared", containers = placements.len());
                    notes.add_finding(FindingCode::SharedManifest, "SGP", detail);
                }
                let load = &mut loads[placement.equipment];
                load.items.push((index, position));
                load.add(&goods.with_extra_items(item), bill.clone(), budget)?;
            }
        }
        let summary_items = consignment.summary.described_items();
        for (container, first_item) in containers.into_iter().zip(first_items) {
            let (load, stated_g) = (&mut loads[container], stated_masses.get(&container).copied());
            load.consignments.insert(index);
            if load.goods.len() == first_item {
                load.undescribed_g = load
                    .undescribed_g
                    .into_iter()
                    .chain(stated_g)
                    .reduce(u64::saturating_add);
                continue;
            }
            let items_g = sum_if_known(load.goods[first_item..].iter().map(|item| item.gross_mass_g));
            load.masses_g.push(items_g.or(stated_g));
            load.add(&summary_items, load.bills[first_item].clone(), budget)?;
        }
        Ok(())
    }

    /// Adds the goods that the header describes, and unplaced consignments. One with a bill is joined by the ledger, and
    /// may otherwise be only in a laden container without goods. One without a bill may be in any laden container.
    pub(super) fn add_possible_goods(
        &mut self,
        loads: &mut [ContainerLoad],
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        let summary_items = self.summary.described_items();
        let unplaced = self.consignments.iter().filter(|consignment| consignment.is_unplaced);
        let without_bill = unplaced.clone().filter(|consignment| !consignment.has_container());
        let (beside_goods, alone) = (possible_cargo(without_bill, Some(0)), possible_cargo(unplaced, None));
        let all_are_empty = self.equipment.iter().all(|equipment| equipment.empty);
        let items_max = (UNPLACED_COPIES_MAX / loads.len().max(1)).min(GOODS_ITEMS_MAX / 2);
        for (equipment, load) in self.equipment.iter_mut().zip(loads) {
            let has_goods = !load.goods.is_empty();
            let is_candidate = equipment.joined_bill.is_none() && (has_goods || !equipment.empty);
            let (items, parties) = if has_goods { &beside_goods } else { &alone };
            let is_copied = items.len() <= items_max;
            let lacks_summary = !has_goods && !summary_items.is_empty() && (is_candidate || all_are_empty);
            if lacks_summary || (is_candidate && !items.is_empty() && !(has_goods && is_copied)) {
                let detail = detail!("edifact-unplaced-goods-unscreened");
                equipment.notes.add_finding(FindingCode::TextUnread, "GID", detail);
            }
            if has_goods {
                load.add(&summary_items, load.bills[0].clone(), budget)?;
            }
            if is_candidate && is_copied {
                // The copies have no entry in `bills`, and so take no part in a shared mass.
                let own_count = load.bills.len();
                load.add(items, None, budget)?;
                load.bills.truncate(own_count);
                load.possible_count = items.len();
                for party in parties {
                    budget
                        .manifest_bytes
                        .add(ENTRY_OVERHEAD_BYTES + identity_text(party).len())?;
                    equipment.parties.push((*party).clone());
                }
            }
        }
        Ok(())
    }
}

/// Returns the parties of `consignments`, and their goods with `gross_mass_g` in place of all quantities.
fn possible_cargo<'a>(
    consignments: impl Iterator<Item = &'a Consignment>,
    gross_mass_g: Option<u64>,
) -> (Vec<GoodsItem>, Vec<&'a Party>) {
    let (mut items, mut parties) = (Vec::new(), Vec::new());
    for consignment in consignments {
        parties.extend(consignment.parties.iter().chain(&consignment.remarks));
        for goods in &consignment.goods {
            parties.extend(&goods.remarks);
            if items.len() <= GOODS_ITEMS_MAX {
                let item = GoodsItem {
                    gross_mass_g,
                    net_mass_g: None,
                    packages: None,
                    amount: None,
                    ..goods.item.clone()
                };
                items.extend(goods.with_extra_items(item));
            }
        }
    }
    (items, parties)
}
