//! Recognises a mass that belongs to a whole bill of lading, although it stands in the rows of its containers.
//!
//! Equal masses alone prove nothing, because one bill's containers are often loaded alike. A repeated mass is the bill's
//! if no container could hold it, or if other bills show that the whole list is written that way.

use std::collections::BTreeMap;

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::routing::BillNo;

use super::amounts::Mass;
use super::{CellPosition, Field, ManifestDraft, Notation};
use crate::container_list::mass_columns::{MassColumns, common_value};
use crate::container_list::masses::PAYLOAD_MAX_G;
use crate::unread::Relevance;

/// An assumed bound on the payload of a flat rack or platform.
const PLATFORM_PAYLOAD_MAX_G: u64 = 60_000_000;
/// Up to this mass, a number without a unit may be one container's load in pounds.
const UNITLESS_PAYLOAD_MAX_G: u64 = 80_000_000;

/// The masses in one manifest's rows that may be those of its bill, in grams.
#[derive(Default)]
pub(super) struct BillMasses {
    gross: Vec<u64>,
    /// From a column that is headed as the bill's mass.
    stated: Vec<(u64, CellPosition)>,
    /// From cells that cover several containers, each with the line where the cell starts.
    shared: Vec<(u64, CellPosition, u64)>,
}

impl BillMasses {
    pub(super) fn add(&mut self, gross: Option<(u64, CellPosition)>, stated: Option<(u64, CellPosition)>) {
        self.gross.extend(gross.map(|(grams, _)| grams));
        self.stated.extend(stated);
    }
}

/// The manifests of one bill.
type BillDrafts<'a> = [&'a mut ManifestDraft];

fn gross_masses(drafts: &BillDrafts<'_>) -> impl Iterator<Item = u64> {
    drafts.iter().flat_map(|draft| &draft.bill_masses.gross).copied()
}

/// Returns the gross mass if there are several, and all are equal.
fn repeated_mass(drafts: &BillDrafts<'_>) -> Option<u64> {
    gross_masses(drafts).nth(1).and(common_value(gross_masses(drafts)))
}

/// Returns the only mass that several containers state, if it is too much for any of them.
fn excessive_mass(drafts: &BillDrafts<'_>) -> Option<u64> {
    common_value(gross_masses(drafts))
        .filter(|grams| drafts.len() > 1 && drafts.iter().all(|draft| *grams > draft.payload_max_g()))
}

/// Returns the mass that the list states for the containers together.
fn stated_mass(drafts: &BillDrafts<'_>) -> Option<u64> {
    let masses = || drafts.iter().map(|draft| &draft.bill_masses);
    let stated = common_value(masses().flat_map(|masses| &masses.stated).map(|(grams, _)| *grams));
    let cells = masses().flat_map(|masses| &masses.shared);
    let cells = BTreeMap::from_iter(cells.map(|(grams, (sheet, ..), line)| ((sheet, line), *grams)));
    let shared = (drafts.len() > 1 && masses().all(|masses| !masses.shared.is_empty())).then(|| cells.values().sum());
    stated.or(shared.filter(|_| gross_masses(drafts).next().is_none()))
}

/// Counts each bill's mass once. Call after all rows are read.
pub(in crate::container_list) fn resolve_bill_masses<'a>(drafts: impl Iterator<Item = &'a mut ManifestDraft>) {
    let mut bills = BTreeMap::<_, Vec<_>>::new();
    for draft in drafts {
        for (_, position) in &draft.bill_masses.stated {
            draft.usage.register(*position, Relevance::Value);
        }
        if let Some(bill) = draft.own_bill() {
            // Two forwarders may use the same house bill number under different masters.
            bills
                .entry((bill, draft.manifest.routing.bills.clone()))
                .or_default()
                .push(draft);
        }
    }
    let excessive_count = bills.values().filter_map(|drafts| excessive_mass(drafts)).count();
    let varying = bills
        .values()
        .filter(|drafts| gross_masses(drafts).min() != gross_masses(drafts).max());
    // A single bill may be a typing error, and each bill with varying masses is evidence to the contrary.
    let list_repeats_masses = excessive_count > 1 + varying.count();
    for ((bill, _), drafts) in bills {
        let stated = stated_mass(&drafts);
        let repeated = repeated_mass(&drafts)
            .filter(|_| list_repeats_masses)
            .or_else(|| excessive_mass(&drafts));
        let Some(grams) = repeated.or(stated).filter(|grams| *grams > 0) else {
            continue;
        };
        let (count, are_all_empty) = (drafts.len() as u64, drafts.iter().all(|draft| draft.is_empty()));
        for draft in drafts
            .into_iter()
            .filter(|draft| repeated.is_some() || draft.listed_mass_g() == 0)
        {
            draft.remove_row_masses();
            // An empty container's share shows whether it is too heavy to be empty.
            if count == 1 || are_all_empty {
                draft.manifest.gross_mass_g = Some(grams / count);
            } else if !draft.is_empty() {
                draft.manifest.share_mass(Some(bill.clone()), grams);
            }
        }
    }
}

impl ManifestDraft {
    /// Records a mass whose cell starts in `first_line` and also covers other containers.
    pub(in crate::container_list) fn add_shared_mass(
        &mut self,
        field: &Field<'_>,
        first_line: u64,
        row: &[Field<'_>],
        notation: Notation,
    ) {
        let grams = Mass::parse(field, row, notation).ok().and_then(|mass| mass.grams);
        self.bill_masses
            .shared
            .extend(grams.map(|grams| (grams, field.position, first_line)));
    }

    /// Returns the only house bill, or else the only bill.
    fn own_bill(&self) -> Option<BillNo> {
        let bills = &self.manifest.routing.bills;
        let has_house_bill = bills.iter().any(|bill| bill.house);
        let mut own = bills.iter().filter(|bill| bill.house == has_house_bill);
        own.next()
            .filter(|_| own.next().is_none())
            .map(|bill| bill.number.clone())
    }

    fn payload_max_g(&self) -> u64 {
        match self.codes[0].as_deref().and_then(|size_type| size_type.get(2..)) {
            _ if self.masses.largest_unitless.is_some() => UNITLESS_PAYLOAD_MAX_G,
            Some(kind) if kind.starts_with('P') || kind == "FR" => PLATFORM_PAYLOAD_MAX_G,
            _ => PAYLOAD_MAX_G,
        }
    }

    /// Removes the masses that the bill's mass replaces.
    fn remove_row_masses(&mut self) {
        let BillMasses { gross, stated, shared } = std::mem::take(&mut self.bill_masses);
        for position in stated.iter().map(|cell| cell.1).chain(shared.iter().map(|cell| cell.1)) {
            self.usage.mark_used(&position);
        }
        if !gross.is_empty() {
            for item in self.manifest.goods.iter_mut().chain(&mut self.extra_items) {
                (item.gross_mass_g, item.net_mass_g) = (None, None);
            }
            self.masses.clear_lots();
            self.masses.largest_unitless = None;
            self.mass_columns = MassColumns::default();
            self.add_finding(FindingCode::CountedOnce, "gross mass", detail!("list-mass-of-bill"));
        }
    }
}
