//! The mass of a container's cargo, from rows that each state a lot or repeat the whole.

use std::collections::BTreeSet;

use portcullis_domain::manifest::Manifest;

use super::columns::{Column, among, words};
use super::draft::{At, Field};
use crate::tare;

/// More than a standard container may carry, grams.
const PAYLOAD_MAX_G: u64 = 36_000_000;
/// A load without a unit that is heavier may be in pounds, and one of up to a thousandth of it in tonnes.
const PLAUSIBLE_MAX_G: u64 = 45_000_000;
/// By so much an empty reefer, tank or flat rack may exceed the usual tare, grams.
const TARE_MARGIN_G: u64 = 3_000_000;

#[derive(Default)]
pub(super) struct Masses {
    /// The mass of each row without goods, and the cells that tell it from another lot.
    lots: BTreeSet<(u64, Vec<String>)>,
    /// The sheet of the lots. Another one repeats them.
    sheet: Option<usize>,
    repeats: bool,
    /// The mass with the tare.
    pub(super) with_tare: Option<u64>,
    /// The largest gross mass for which no unit is stated.
    pub(super) without_unit: Option<(u64, At)>,
}

/// The one mass that all rows state, if no container could carry their sum.
fn repeated(masses: &[u64]) -> Option<u64> {
    let (first, rest) = masses.split_first().filter(|(_, rest)| !rest.is_empty())?;
    (rest.iter().all(|mass| mass == first) && masses.iter().sum::<u64>() > PAYLOAD_MAX_G).then_some(*first)
}

impl Masses {
    /// Adds a row without goods. Returns false if it is left out although it repeats no lot.
    pub(super) fn add_lot(&mut self, grams: u64, sheet: usize, row: &[Field<'_>]) -> bool {
        if *self.sheet.get_or_insert(sheet) != sheet {
            return self
                .lots
                .range((grams, Vec::new())..(grams + 1, Vec::new()))
                .next()
                .is_some();
        }
        let of_lot = row.iter().filter(|field| match field.meaning.column {
            Column::Party(_)
            | Column::Packages
            | Column::Net
            | Column::Reference
            | Column::Bill
            | Column::HouseBill => true,
            Column::Codes | Column::Unknown => words(field.header)
                .iter()
                .any(|word| among("lot batch item order po invoice booking", word)),
            _ => false,
        });
        self.repeats |= !self
            .lots
            .insert((grams, of_lot.map(|field| field.text.to_owned()).collect()));
        true
    }

    /// The sum of what the rows state.
    pub(super) fn stated(&self, manifest: &Manifest) -> u64 {
        let items = manifest.goods.iter().filter_map(|item| item.gross_mass_g);
        items
            .chain(self.lots.iter().map(|lot| lot.0))
            .chain(self.with_tare)
            .chain(manifest.gross_mass_g)
            .sum()
    }

    /// The cell of a mass that is hardly in kilograms, given what all manifests of the container state.
    pub(super) fn doubtful(&self, stated: u64) -> Option<At> {
        let (largest, at) = self.without_unit.filter(|(grams, _)| *grams > 0)?;
        (largest > PLAUSIBLE_MAX_G || stated <= PLAUSIBLE_MAX_G / 1_000).then_some(at)
    }

    /// Whether a container weighs too much to be empty, even if its mass includes the tare.
    pub(super) fn is_laden(&self, manifest: &Manifest) -> bool {
        self.with_tare.max(manifest.gross_mass_g) > Some(tare::estimate(manifest).mass_g + TARE_MARGIN_G)
    }

    /// Sets the mass of the cargo. Returns whether a repeated mass was counted once.
    pub(super) fn settle(&self, manifest: &mut Manifest, is_empty: bool) -> bool {
        let lots = Vec::from_iter(self.lots.iter().map(|lot| lot.0));
        let items = Vec::from_iter(manifest.goods.iter().filter_map(|item| item.gross_mass_g));
        let (of_lots, of_items) = (repeated(&lots), repeated(&items));
        if of_items.is_some() {
            manifest.goods.iter_mut().for_each(|item| item.gross_mass_g = None);
        }
        let sum = lots.into_iter().reduce(u64::saturating_add);
        // Rows without goods state the total of those with goods, unless they are clearly less.
        let of_goods = of_items.unwrap_or_else(|| items.iter().sum());
        let sum = sum.map(|sum| if sum < of_goods / 100 * 95 { sum + of_goods } else { sum });
        manifest.gross_mass_g = manifest.gross_mass_g.or(of_lots).or(sum).or(of_items);
        if manifest.declared_mass_g().is_none() && !is_empty {
            let tare = tare::estimate(manifest).mass_g;
            manifest.gross_mass_g = self
                .with_tare
                .filter(|grams| *grams > 0)
                .map(|grams| grams.saturating_sub(tare));
        }
        self.repeats || of_lots.or(of_items).is_some()
    }
}
