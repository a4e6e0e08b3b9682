//! Cargo that a document declares for a bill of lading, without naming a container.
//!
//! Readers announce it under a placeholder id, so that it is screened, sealed, revised and cancelled like a container.
//! The ledger opens no visit for it, and gives each container of the bill a *joined copy* instead.

use crate::base::id::Digest;
use crate::freight::consignments::has_house_bill;
use crate::freight::equipment::{EQUIPMENT_ID_MAX, EquipmentId};
use crate::freight::house_bills::masses_by_bill;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{GoodsItem, Manifest};
use crate::freight::routing::{BillLink, BillNo};

const PLACEHOLDER_PREFIX: &str = "BILL";

impl EquipmentId {
    /// Returns the placeholder for the containers of a bill.
    pub fn for_bill(bill: &BillNo) -> Self {
        let id = format!("{PLACEHOLDER_PREFIX}{}", Digest::of(bill.as_str().as_bytes()));
        Self::new(&id[..EQUIPMENT_ID_MAX]).expect("the id has only letters and digits")
    }

    /// Returns whether the id has the form that [`Self::for_bill`] gives.
    pub fn is_for_bill(&self) -> bool {
        self.as_str().len() == EQUIPMENT_ID_MAX && self.as_str().starts_with(PLACEHOLDER_PREFIX)
    }
}

impl Manifest {
    /// Declares the cargo for every container of `bill`. Requires cluster version 7.
    pub fn join_by_bill(&mut self, bill: BillNo) {
        self.routing.details.link = Some(Box::new(BillLink {
            bill,
            terminal_only: false,
            names: None,
        }));
    }

    /// Returns the bill that connects this document with its containers, if it names none itself.
    pub fn joined_bill(&self) -> Option<&BillNo> {
        self.routing.details.link.as_ref().map(|link| &link.bill)
    }

    /// Returns the goods except those that may be in another container. Only these may explain a measurement.
    pub fn certain_goods(&self) -> impl Iterator<Item = &GoodsItem> + Clone {
        let possible = &self.routing.details.possible_goods;
        self.goods.iter().filter(move |item| !possible.contains(&item.sequence))
    }

    /// Turns the quantities into totals for all containers, because each container's part is unknown.
    pub fn spread_over_containers(&mut self) {
        for (bill, mass_g) in masses_by_bill(self).filter(|(_, mass_g)| *mass_g > 0) {
            self.share_mass(Some(bill), mass_g);
        }
        self.clear_masses();
        // The packages of house bills show whether they account for their master.
        if !has_house_bill(self) {
            self.goods.iter_mut().for_each(|item| item.packages = None);
        }
    }
}

/// Returns the documents that name the container, if there are also joined copies.
pub(super) fn without_joined(declarations: &[PackedManifest]) -> Option<Vec<PackedManifest>> {
    let own = declarations.iter().filter(|document| document.joined_bill().is_none());
    (1..declarations.len())
        .contains(&own.clone().count())
        .then(|| own.cloned().collect())
}

/// Marks the items of `merged` that none of its `documents` is certain of, and numbers them after the others.
pub(crate) fn mark_possible_goods(merged: &mut PackedManifest, documents: &[PackedManifest]) {
    if documents.len() < 2
        || documents
            .iter()
            .all(|document| document.routing.details.possible_goods.is_empty())
    {
        return;
    }
    let certain = Vec::from_iter(documents.iter().flat_map(|document| document.certain_goods()));
    let last = certain.iter().map(|item| item.sequence).max().unwrap_or(0);
    let mut possible = Vec::new();
    for item in &mut merged.goods {
        if !certain.contains(&&*item) {
            item.sequence = last.saturating_add(item.sequence.max(1));
            possible.push(item.sequence);
        }
    }
    merged.routing.details.possible_goods = possible;
}
