//! Decides which of a bill's goods a container certainly holds, may hold, or does not hold.

use std::collections::BTreeSet;

use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::manifest::packed::PackedManifest;

use super::bills::{BillCargo, COMPARED_VISITS_MAX};
use crate::ledger::Ledger;

fn heading(item: &GoodsItem) -> Option<&str> {
    item.commodity_code.as_str().get(..4)
}

fn headings(documents: &[PackedManifest]) -> BTreeSet<Option<&str>> {
    documents
        .iter()
        .flat_map(|document| document.certain_goods())
        .map(heading)
        .collect()
}

pub(super) fn is_certain(copy: &PackedManifest) -> bool {
    copy.certain_goods().next().is_some()
}

impl BillCargo {
    fn on_bill<'a>(&self, documents: impl Iterator<Item = &'a PackedManifest>) -> Vec<PackedManifest> {
        documents
            .filter(|document| !document.empty && self.is_on_bill(document))
            .cloned()
            .collect()
    }

    pub(super) fn copy_in<'a>(&self, documents: &'a [PackedManifest]) -> Option<&'a PackedManifest> {
        documents.iter().find(|document| self.is_source_of(document))
    }
}

impl Ledger {
    /// Returns the joined copy for a container that has `documents`.
    pub(super) fn copy_for(
        &self,
        cargo: &BillCargo,
        container: &EquipmentId,
        documents: &[PackedManifest],
    ) -> PackedManifest {
        let (mut copy, earlier) = (cargo.joined_copy(), cargo.copy_in(documents));
        let own = cargo.on_bill(documents.iter());
        let others = || self.other_containers(cargo, container);
        let (bound_g, cargo_g) = (
            own.iter().filter_map(|document| document.mass_bound_g()).max(),
            copy.mass_bound_g(),
        );
        let is_whole_bill = || {
            let mass_g = |load: &[PackedManifest]| load.iter().filter_map(|document| document.declared_mass_g()).max();
            let sum_g = || others().try_fold(mass_g(&own)?, |sum, other| sum.checked_add(mass_g(&other)?));
            cargo_g.is_some_and(|grams| {
                bound_g
                    .or_else(sum_g)
                    .is_some_and(|bill_g| grams >= bill_g - bill_g / 100)
            })
        };
        let is_one_kind = copy
            .goods
            .windows(2)
            .all(|pair| heading(&pair[0]).is_some() && heading(&pair[0]) == heading(&pair[1]));

        // A declaration's item is left out if the carrier lists its heading only for other containers. One that the
        // container already has stays, because its removal would look like an amendment.
        let mut here = headings(&own);
        if DocumentKind::of(&copy) == DocumentKind::Declaration && !here.is_empty() && !here.contains(&None) {
            here.extend(earlier.iter().flat_map(|old| &old.goods).map(heading).chain([None]));
            if copy.goods.iter().any(|item| !here.contains(&heading(item))) {
                let other_documents = Vec::from_iter(others().flatten());
                let elsewhere = &headings(&other_documents) - &here;
                let kept = Vec::from_iter(
                    copy.goods
                        .iter()
                        .filter(|item| !elsewhere.contains(&heading(item)))
                        .cloned(),
                );
                if kept.len() < copy.goods.len() && !(kept.is_empty() && is_whole_bill()) {
                    copy.goods = kept;
                    copy.routing.details.goods_bills.clear();
                }
            }
        }

        let shows_no_others = |document: &PackedManifest| match document.joined_bill() {
            Some(_) => is_certain(document),
            None => document.routing.details.shared_masses.is_empty(),
        };
        let is_only_container = || own.iter().all(shows_no_others) && others().next().is_none();
        let fills_every_container = || is_one_kind && own.iter().any(is_certain) && is_whole_bill();
        // The register forgets containers that have left, which must not make the goods certain.
        let was_possible = earlier.is_some_and(|old| !is_certain(old) && old.goods == copy.goods);
        if was_possible || !(is_only_container() || fills_every_container()) {
            copy.routing.details.possible_goods = copy.goods.iter().map(|item| item.sequence).collect();
        }
        copy
    }

    /// Returns, for each other laden container of the cargo's bill, the documents that put it on the bill.
    fn other_containers<'a>(
        &'a self,
        cargo: &'a BillCargo,
        container: &'a EquipmentId,
    ) -> impl Iterator<Item = Vec<PackedManifest>> {
        let visits = self.reconciliation.bills.visits_of(&cargo.bill);
        visits
            .filter(move |(_, visit)| visit.equipment != *container)
            .filter_map(move |(no, visit)| {
                if let Some(case) = self.cases.get(no) {
                    return Some(cargo.on_bill(case.accepted_documents()));
                }
                let ended = self
                    .ended_visits(&visit.equipment)
                    .find(|ended| ended.inspection == no)?;
                Some(cargo.on_bill(ended.declarations.iter()))
            })
            .filter(|documents| !documents.is_empty())
            .take(COMPARED_VISITS_MAX)
    }

    /// Returns the visits that counted as certain to hold cargo which may now be in visit `no`.
    pub(super) fn visits_losing_certainty(&self, no: InspectionNo) -> BTreeSet<InspectionNo> {
        let mut visits = BTreeSet::new();
        for cargo in self.reconciliation.bills.cargo_for(no) {
            let holds = |case: &Inspection| cargo.copy_in(case.individual_declarations()).is_some_and(is_certain);
            if self.cases.get(no).is_some_and(|case| !holds(case)) {
                let others = self.open_visits_with(cargo).filter(|case| case.no != no);
                visits.extend(others.take_while(|case| holds(case)).map(|case| case.no));
            }
        }
        visits
    }
}
