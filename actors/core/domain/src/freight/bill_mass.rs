//! Declared masses that are not those of one container: a bill's total, and a mass that no container can hold.

use std::collections::BTreeSet;

use crate::base::finding::{Finding, FindingCode};
use crate::freight::consignments::{consignment_bills, goods_bills, merge_as_one_load};
use crate::freight::document::DocumentKind;
use crate::freight::manifest::Manifest;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::{BillNo, SharedMass};

/// A quarter above the highest rating in ISO 668, so that an overloaded container keeps its mass.
const CARGO_MAX_G: u64 = 45_000_000;
/// Flat racks and platforms are built for heavier loads. The value is an assumption.
const PLATFORM_CARGO_MAX_G: u64 = 60_000_000;

impl Manifest {
    /// Records that the goods of `bill` weigh `mass_g` in all their containers together. Without a bill, the mass is
    /// that of all goods in the document. Stored from cluster version 7.
    pub fn share_mass(&mut self, bill: Option<BillNo>, mass_g: u64) {
        let masses = &mut self.routing.details.shared_masses;
        masses.retain(|known| known.bill != bill);
        masses.extend((mass_g > 0).then_some(SharedMass { bill, mass_g }));
    }

    /// Returns the most that the goods can weigh, in grams, if some have only a [shared mass](Self::share_mass) and
    /// the others have their own.
    pub fn mass_bound_g(&self) -> Option<u64> {
        let shared = &self.routing.details.shared_masses;
        if shared.is_empty() || self.empty {
            return None;
        } else if let Some(whole) = shared.iter().find(|mass| mass.bill.is_none()) {
            return Some(whole.mass_g);
        }
        let mut shared_bills = BTreeSet::from_iter(shared.iter().map(|mass| mass.bill.as_ref()));
        // If every bill has a total, it does not matter which of them an item belongs to.
        if consignment_bills(self)
            .into_iter()
            .all(|bill| shared_bills.contains(&Some(bill)))
        {
            shared_bills.insert(None);
        }
        let items = self.goods.iter().zip(goods_bills(self));
        let others = items.filter(|(_, bill)| !shared_bills.contains(&bill.as_ref()));
        others
            .map(|(item, _)| item.gross_mass_g)
            .chain(shared.iter().map(|mass| Some(mass.mass_g)))
            .try_fold(0_u64, |sum, mass| sum.checked_add(mass?))
    }

    /// Removes the masses of the goods if no container can hold them, and returns the finding that says so.
    pub fn discard_impossible_mass(&mut self) -> Option<Finding> {
        let finding = self.impossible_mass_finding()?;
        self.clear_masses();
        Some(finding)
    }

    /// Returns a finding if a declared mass exceeds what such a container can carry.
    pub fn impossible_mass_finding(&self) -> Option<Finding> {
        let max_g = match self.size_type.get(2..) {
            Some(kind) if kind.starts_with('P') || kind == "FR" => PLATFORM_CARGO_MAX_G,
            _ => CARGO_MAX_G,
        };
        let item_masses = self.goods.iter().filter_map(|item| item.gross_mass_g);
        let mass_g = self
            .gross_mass_g
            .unwrap_or_else(|| item_masses.fold(0, u64::saturating_add));
        // Any load in an empty container is a contradiction, which must stay visible.
        (mass_g > max_g && !self.empty && self.joined_bill().is_none()).then(|| {
            let detail = detail!(
                "declared-mass-impossible",
                mass_kg = mass_g / 1_000,
                max_kg = max_g / 1_000
            );
            Finding::typed(FindingCode::MassImpossible, "gross_mass_g", detail)
        })
    }

    /// Removes every declared mass.
    pub fn clear_masses(&mut self) {
        self.gross_mass_g = None;
        for item in &mut self.goods {
            (item.gross_mass_g, item.net_mass_g) = (None, None);
        }
    }
}

impl PackedManifest {
    /// Returns whether the document has a shared mass or possible goods, or names only a bill. These require cluster
    /// version 7.
    pub(crate) fn spans_containers(&self) -> bool {
        self.has_details()
            && (self.joined_bill().is_some()
                || !self.routing.details.shared_masses.is_empty()
                || !self.routing.details.possible_goods.is_empty())
    }
}

/// Returns the bound on the load that the documents describe together, if one of them has a shared mass.
pub(super) fn merged_bound_g(declarations: &[PackedManifest]) -> Option<u64> {
    let own = declarations
        .iter()
        .filter(|document| document.joined_bill().is_none() && DocumentKind::of(document) != DocumentKind::Plan);
    own.clone().find_map(|document| document.mass_bound_g())?;
    let at_most = own.cloned().map(|mut document| {
        document.gross_mass_g = document.declared_mass_g().or_else(|| document.mass_bound_g());
        document.routing.details.shared_masses.clear();
        document
    });
    merge_as_one_load(&Vec::from_iter(at_most)).declared_mass_g()
}
