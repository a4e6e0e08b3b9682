//! Checks item by item whether the declarations, or the outbound manifests, account for the carrier's goods.

use std::collections::BTreeSet;

use super::TextReading;
use crate::base::detail::{Detail, Value};
use crate::freight::declarations::declares_goods;
use crate::freight::document::DocumentKind;
use crate::freight::goods_text::{GoodsText, intake, singular};
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{GoodsItem, Manifest};
use crate::freight::routing::BillNo;

/// Lighter goods cannot be told from the difference between two senders' totals, in grams.
const OMITTED_MASS_MIN_G: u64 = 200_000;

/// The carrier's goods that other documents of the same cargo do not confirm.
#[derive(Default)]
pub struct Coverage {
    /// Whether an item matches by neither heading nor words. It may still be the same goods, described differently.
    pub(crate) has_unmatched_item: bool,
    /// Whether such an item's mass is missing from the declarations too, so that no other wording explains it.
    pub has_omitted_item: bool,
    /// Describes the controlled goods that no reading of the other documents includes.
    pub(super) omissions: Vec<Detail>,
}

impl Coverage {
    /// Compares the carrier's goods with the visit's other documents.
    pub fn of(documents: &[PackedManifest], reading: TextReading) -> Self {
        let mut coverage = Self::default();
        if documents.len() < 2 {
            return coverage;
        }
        let (mut declared, mut carried, mut inbound, mut outbound) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for document in documents.iter().filter(|document| declares_goods(document)) {
            match DocumentKind::of(document) {
                DocumentKind::Declaration => declared.push(document),
                DocumentKind::List => carried.push(document),
                DocumentKind::CargoManifest => {
                    carried.push(document);
                    if document.routing.is_outbound() {
                        outbound.push(document);
                    } else if document.routing.inbound.is_some() {
                        inbound.push(document);
                    }
                }
                _ => {}
            }
        }
        let is_declared = |manifest: &Manifest, index| declared.iter().any(|other| covers_item(other, manifest, index));
        coverage.has_omitted_item = coverage.compare(&carried, &declared, reading, is_declared);
        coverage.compare(&inbound, &outbound, reading, |_, _| true);
        coverage
    }

    /// Looks for the items of `carried` in `stated`. `is_due` selects them by their document and index. Returns whether
    /// `stated` lacks some of them, and at least half of their mass.
    fn compare(
        &mut self,
        carried: &[&PackedManifest],
        stated: &[&PackedManifest],
        reading: TextReading,
        is_due: impl Fn(&Manifest, usize) -> bool,
    ) -> bool {
        if carried.is_empty() || stated.is_empty() {
            return false;
        }
        let stated_g = stated
            .iter()
            .try_fold(0_u64, |sum, document| sum.checked_add(document.declared_mass_g()?))
            .filter(|sum| *sum > 0);
        let mut lacks_mass = false;
        let stated = Vec::from_iter(stated.iter().map(|document| intake::with_codes(document)));
        let items = || stated.iter().flat_map(|document| &document.goods);
        let headings = BTreeSet::from_iter(items().filter_map(heading));
        let chapters = BTreeSet::from_iter(items().flat_map(|item| reading.controlled_chapters(item)));
        let stated_words = BTreeSet::from_iter(items().flat_map(words));
        let is_fully_coded =
            !headings.is_empty() && items().all(|item| heading(item).is_some() || words(item).is_empty());
        let mut omitted = BTreeSet::new();
        for manifest in carried.iter().map(|document| intake::with_codes(document)) {
            let (mut matched_g, mut unmatched_g) = (0_u64, 0_u64);
            for (_, item) in manifest
                .goods
                .iter()
                .enumerate()
                .filter(|(index, _)| is_due(&manifest, *index))
            {
                let (own, words) = (heading(item), words(item));
                let has_same_heading = own.is_some_and(|own| {
                    headings
                        .iter()
                        .any(|known| own.starts_with(known) || known.starts_with(own))
                });
                let has_same_words =
                    words.is_subset(&stated_words) && (own.is_none() || !(is_fully_coded || words.is_empty()));
                let is_matched = has_same_heading || has_same_words;
                self.has_unmatched_item |= !is_matched;
                let sum_g = if is_matched { &mut matched_g } else { &mut unmatched_g };
                *sum_g = sum_g.saturating_add(item.gross_mass_g.unwrap_or(0));
                omitted.extend(&reading.controlled_chapters(item) - &chapters);
            }
            lacks_mass |= unmatched_g >= OMITTED_MASS_MIN_G
                && stated_g.is_some_and(|stated_g| stated_g.saturating_sub(matched_g) <= unmatched_g / 2);
        }
        self.has_unmatched_item |= !omitted.is_empty();
        if is_fully_coded && !omitted.is_empty() {
            self.omissions.push(detail!(
                "goods-controlled-omitted",
                chapters = Value::list(", ", &omitted)
            ));
        }
        lacks_mass
    }
}

/// Returns whether `declaration` should list the manifest's item at `index`, because it is not for another consignment.
fn covers_item(declaration: &Manifest, manifest: &Manifest, index: usize) -> bool {
    let (declared, carried) = (&declaration.routing, &manifest.routing);
    let is_named = |bill: &BillNo| declared.bills.iter().any(|named| named.number.is_compatible_with(bill));
    let bills = &carried.details.goods_bills;
    match bills.get(index) {
        Some(Some(bill)) if bills.iter().flatten().any(is_named) => is_named(bill),
        _ => declared.bills.is_empty() || carried.bills.is_empty() || declared.shares_bill(carried),
    }
}

/// Returns the item's HS heading or, if it has only that, its chapter.
fn heading(item: &GoodsItem) -> Option<&str> {
    let code = item.commodity_code.as_str();
    code.get(..4)
        .filter(|heading| !heading.ends_with("00"))
        .or(code.get(..2))
}

fn words(item: &GoodsItem) -> BTreeSet<String> {
    GoodsText::read(&item.description).words().map(singular).collect()
}
